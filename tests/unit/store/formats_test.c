/* Compatibility tests: file stores written in each stored format (tests/vectors/store) must still open. After a format
 * change, `unit_store_formats write` creates the new format's files in the working directory. Never change the older
 * files. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "unit/check.h"
#include "unit/store/folder.h"
#include "unit/store/steps.h"

enum { LONG_MS = 60000 };

static struct store *open_at(const char *path)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    if (store_open(path, &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    return store;
}

static void save_rows(struct store *store, uint64_t follows, const struct store_row *rows, uint32_t count)
{
    const struct store_save save = {.of = step_id("rows"),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .shard = 77,
                                    .rows = rows,
                                    .row_count = count};
    step_save(store, &save, MESH_OK);
}

/* Some states are in the table, some in the journal, one is in both, and one has gone; likewise other rows. */
static void write_files(const char *path)
{
    static const struct store_row old[] = {{STORE_REMINDER, {"a", 1}, {"1", 1}, 100},
                                           {STORE_REMINDER, {"b", 1}, {"2", 1}, 200}},
                                  new[] = {{STORE_REMINDER, {"a", 1}, {NULL, 0}, 0},
                                           {STORE_POST, {"c", 1}, {"3", 1}, 300},
                                           {STORE_MARK, {"d", 1}, {"4", 1}, 0}};
    const pid_t pid = fork();
    if (pid == 0) {
        struct store *store = open_at(path);
        step_do(store, "table", 0, "one");
        step_do(store, "both", 0, "old");
        step_do(store, "gone", 0, "old");
        save_rows(store, 0, old, 2);
        store_close(store, LONG_MS);
        store = open_at(path);
        step_do(store, "both", 1, "new");
        step_do(store, "journal", 0, "two");
        save_rows(store, 1, new, 3);
        const struct store_save goes = {.of = step_id("gone"), .expected = step_version(1)};
        step_save(store, &goes, MESH_OK);
        kill(getpid(), SIGKILL);
    }
    waitpid(pid, NULL, 0);
}

static void assert_states(struct store *store)
{
    step_assert(store, "table", 1, "one");
    step_assert(store, "both", 2, "new");
    step_assert(store, "journal", 1, "two");
    step_assert(store, "gone", 0, "");
}

static void add_row(void *context, const struct store_row *row)
{
    unsigned *sum = context;
    const unsigned char name = *(const unsigned char *)row->name.data, value = *(const unsigned char *)row->value.data;
    *sum += (name - 'a' + 1U) << (value - '0') * 4;
}

static void keep_due(void *context, const struct store_due *due)
{
    uint64_t *due_ms = context;
    assert_memory_equal(due->of.id.data, "rows", 4);
    *due_ms = due->due_ms;
}

static void assert_rows(struct store *store)
{
    const struct store_id of = step_id("rows");
    struct store_version version;
    unsigned rows = 0;
    uint64_t due_ms = 0, shards[STORE_SHARD_WORDS] = {[1] = 1ULL << 13};
    assert_int_equal(store_load(store, &of, &version, add_row, &rows), MESH_OK);
    assert_int_equal(version.count, 2);
    assert_int_equal(rows, 0x43200);
    assert_int_equal(store_list_due(store, of.capability, shards, 1000, NULL, keep_due, &due_ms), MESH_OK);
    assert_int_equal(due_ms, 200);
}

/* What an older version takes a file for, so that it refuses it. */
static void assert_format(const char *path, int format)
{
    char head[100];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    assert_int_equal(fread(head, sizeof head, 1, file), 1);
    fclose(file);
    assert_int_equal(head[63], format);
}

/* Files of this format open, and are of today's as soon as something is saved. */
static void open_kept(int format)
{
    static const char *const ends[] = {"", "-wal", ".journal", ".journal-wal"};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        char from[256], to[32];
        snprintf(from, sizeof from, "%s/store/%d.db%s", MESH_VECTORS, format, ends[i]);
        snprintf(to, sizeof to, "a.db%s", ends[i]);
        folder_copy(from, folder_path(to));
    }
    assert_format(folder_path("a.db"), format);
    for (int round = 0; round < 2; round++) {
        struct store *store = open_at(folder_path("a.db"));
        assert_format(folder_path("a.db"), 2);
        assert_format(folder_path("a.db.journal"), 2);
        assert_states(store);
        if (format > 1)
            assert_rows(store);
        store_close(store, LONG_MS);
    }
}

static void a_store_of_format_1_opens(void **state)
{
    (void)state;
    static const struct store_row rows[] = {{STORE_REMINDER, {"b", 1}, {"2", 1}, 200},
                                            {STORE_POST, {"c", 1}, {"3", 1}, 300},
                                            {STORE_MARK, {"d", 1}, {"4", 1}, 0}};
    open_kept(1);
    for (int round = 0; round < 2; round++) {
        struct store *store = open_at(folder_path("a.db"));
        if (round == 0) {
            save_rows(store, 0, rows, 1);
            save_rows(store, 1, rows + 1, 2);
        }
        assert_rows(store);
        store_close(store, LONG_MS);
    }
}

static void a_store_of_format_2_opens(void **state)
{
    (void)state;
    open_kept(2);
}

static void a_newly_written_store_opens(void **state)
{
    (void)state;
    write_files(folder_path("a.db"));
    struct store *store = open_at(folder_path("a.db"));
    assert_states(store);
    assert_rows(store);
    store_close(store, LONG_MS);
}

static void copies_have_every_row(void **state)
{
    (void)state;
    struct store_rescued found;
    mesh_reason why;
    write_files(folder_path("a.db"));
    assert_int_equal(store_rescue(folder_path("a.db"), folder_path("b.db"), &found, &why), MESH_OK);
    assert_int_equal(found.damaged_rows + found.damaged_commits, 0);
    struct store *store = open_at(folder_path("b.db"));
    assert_states(store);
    assert_rows(store);
    assert_int_equal(store_copy(store, folder_path("c.db"), &why), MESH_OK);
    store_close(store, LONG_MS);
    store = open_at(folder_path("c.db"));
    assert_states(store);
    assert_rows(store);
    store_close(store, LONG_MS);
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "write") == 0) {
        write_files("new.db");
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_store_of_format_1_opens, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_store_of_format_2_opens, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_newly_written_store_opens, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(copies_have_every_row, folder_make, folder_remove),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
