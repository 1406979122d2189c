/* Tests of the file store's disk and memory use with many ids. */
#include <malloc.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <mesh.h>

#include "rounds.h"
#include "store/file.h"
#include "unit/check.h"
#include "unit/store/folder.h"
#include "unit/store/steps.h"

enum { LONG_MS = 60000 };

static uint64_t memory_bytes(void)
{
    unsigned long long pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    assert_int_equal(fscanf(file, "%*u %llu", &pages), 1);
    fclose(file);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Waits until what is on its way to the table has left memory, too. */
static void await_memory_below(uint64_t limit)
{
    const time_t until = time(NULL) + LONG_MS / 1000;
    for (malloc_trim(0); memory_bytes() >= limit; malloc_trim(0)) {
        if (time(NULL) > until)
            fail_msg("%llu bytes, and not %llu", (unsigned long long)memory_bytes(), (unsigned long long)limit);
        sched_yield();
    }
}

/* In the long form they come in no order, so that each merge goes all over the table. */
static unsigned user_of(int n)
{
    return rounds_of(false, true) ? (unsigned)n * 2654435761U % 100000000 : (unsigned)n;
}

/* Saves states of 100 bytes for the ids from a number on. */
static void save_many(struct store *store, int from, int count)
{
    static const char value[100] = "";
    static const struct store_row row = {.part = STORE_STATE, .value = {value, sizeof value}};
    static struct step steps[1000];
    assert_int_equal(count % 1000, 0);
    for (int i = from; i < from + count; i += 1000) {
        memset(steps, 0, sizeof steps);
        for (int k = 0; k < 1000; k++) {
            snprintf(steps[k].id, sizeof steps[k].id, "user_%08u", user_of(i + k));
            steps[k].save = (struct store_save){
                .of = step_id(steps[k].id), .version = step_version(1), .rows = &row, .row_count = 1};
            step_begin_save(store, &steps[k]);
        }
        for (int k = 0; k < 1000; k++)
            assert_int_equal(step_end(&steps[k]), MESH_OK);
    }
}

static void many_ids_use_little_space(void **state)
{
    (void)state;
    enum { FIRST = 120000, ALL = 240000 };
    file_merge_bytes = 1 << 20;
    struct store *store = NULL;
    mesh_reason why = {""};
    if (store_open(folder_path("a.db"), &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    save_many(store, 0, FIRST);
    const uint64_t before = memory_bytes();
    save_many(store, FIRST, ALL - FIRST);
    await_memory_below(before + UINT64_C(100) * (ALL - FIRST)); /* less than the states alone */
    store_close(store, LONG_MS);
    struct stat s;
    assert_int_equal(stat(folder_path("a.db"), &s), 0);
    assert_in_range(s.st_size / ALL, 100, 400);
}

/* ---- Processes ---- */

static int note_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char *text = state;
    (void)self;
    (void)message;
    text[0]++;
    return mesh_reply(from, (mesh_term){0});
}

enum { NOTE_BYTES = 1000 };

static int note_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    const mesh_bytes text = {state, NOTE_BYTES};
    return mesh_build(out, "~b", text);
}

static int note_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    mesh_bytes text;
    const int rc = mesh_match(saved, "~b", &text);
    if (rc == MESH_OK)
        memcpy(state, text.data, NOTE_BYTES);
    return rc;
}

static const mesh_module note = {.size = sizeof note,
                                 .name = "Note",
                                 .state_size = NOTE_BYTES,
                                 .handle_call = note_call,
                                 .snapshot = note_snapshot,
                                 .restore = note_restore,
                                 .durable = true};

struct calls {
    int from, to;
};

/* A task: calls one id after the other. */
static int call_each(mesh_node *node, void *arg)
{
    const struct calls *calls = arg;
    int rc = MESH_OK;
    for (int i = calls->from; i < calls->to && rc == MESH_OK; i++) {
        char id[16];
        mesh_result result;
        snprintf(id, sizeof id, "user_%08u", user_of(i));
        const mesh_request to = {.module = "Note", .capability = "notes", .id = mesh_str(id)};
        rc = mesh_call(node, &to, &result);
        mesh_result_release(&result);
    }
    return rc;
}

/* Has processes of new ids live, and fall asleep. */
static void wake_and_let_sleep(mesh_node *node, int from, int count)
{
    enum { TASKS = 500 };
    static struct calls calls[TASKS];
    mesh_task *tasks[TASKS];
    for (int i = 0; i < TASKS; i++) {
        calls[i] = (struct calls){from + count / TASKS * i, from + count / TASKS * (i + 1)};
        assert_int_equal(mesh_spawn(node, call_each, &calls[i], &tasks[i]), MESH_OK);
    }
    for (int i = 0; i < TASKS; i++) {
        int outcome = MESH_EINVAL;
        assert_int_equal(mesh_await(tasks[i], 0, &outcome), MESH_OK);
        assert_int_equal(outcome, MESH_OK);
    }
    for (uint64_t asleep = 0, now = 0; asleep < (uint64_t)count; asleep += now)
        assert_int_equal(mesh_passivate(node, "notes", 0, &now), MESH_OK);
}

static void passivated_processes_use_no_memory(void **state)
{
    (void)state;
    enum { COUNT = 30000, ROUNDS = 10 };
    file_merge_bytes = 1 << 20;
    mesh_store *store = NULL;
    mesh_node *node = NULL;
    assert_int_equal(mesh_store_open(folder_path("b.db"), &store, NULL), MESH_OK);
    const mesh_node_options options = {.size = sizeof options, .store = store};
    assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
    assert_int_equal(mesh_register_module(node, &note), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "notes", NULL), MESH_OK);
    for (int i = 0; i < ROUNDS; i++) /* fills the caches of SQLite */
        wake_and_let_sleep(node, i * COUNT / ROUNDS, COUNT / ROUNDS);
    const uint64_t before = memory_bytes();
    for (int i = ROUNDS; i < 2 * ROUNDS; i++)
        wake_and_let_sleep(node, i * COUNT / ROUNDS, COUNT / ROUNDS);
    await_memory_below(before + (uint64_t)NOTE_BYTES * COUNT / 3);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(many_ids_use_little_space, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(passivated_processes_use_no_memory, folder_make, folder_remove),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
