/* Tests of the file store's disk use, memory and work with many ids. */
#include <malloc.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <mesh.h>

#include "base/util/clock.h"
#include "base/util/defs/defaults.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/front.h"
#include "store/page.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000 };

static uint64_t memory_bytes(void)
{
    unsigned long long pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    assert_int_equal(fscanf(file, "%*u %llu", &pages), 1);
    fclose(file);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Waits until the idle store has merged its changes and returned their memory. */
static void await_memory_below(uint64_t limit)
{
    const time_t until = time(NULL) + LONG_MS / 1000;
    while (memory_bytes() >= limit) {
        if (time(NULL) > until)
            fail_msg("%llu bytes, and not %llu", (unsigned long long)memory_bytes(), (unsigned long long)limit);
        usleep(1000);
    }
}

/*
 * Returns the number in the n-th id. A long test run scrambles the numbers, so that each merge touches the whole table.
 */
static unsigned user_of(int n)
{
    return rounds_of(false, true) ? (unsigned)n * 2654435761U % 100000000 : (unsigned)n;
}

/*
 * Commits the saves of all steps. Unlike step_save, this checks the store's invariants only once. The lock holds back
 * the first commit, so that the saves form few commits, however the threads are scheduled.
 */
static void save_all(struct store *store, struct store_step *steps, int count)
{
    struct file *f = store->context;
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < count; i++) {
        steps[i].save.done = ignore_save;
        store_put(store, &steps[i].save);
    }
    pthread_mutex_unlock(&f->lock);
    store_flush(store, LONG_MS);
    for (int i = 0; i < count; i++)
        assert_int_equal(steps[i].save.outcome, MESH_OK);
    step_check(store);
}

/* Saves a state of 100 bytes for each of `count` ids, beginning with the number `from`. */
static void save_many(struct store *store, int from, int count)
{
    static const char value[100] = "";
    static const struct store_row row = {.part = STORE_STATE, .value = {value, sizeof value}};
    static struct store_step steps[1000];
    assert_int_equal(count % 1000, 0);
    for (int i = from; i < from + count; i += 1000) {
        memset(steps, 0, sizeof steps);
        for (int k = 0; k < 1000; k++) {
            snprintf(steps[k].id, sizeof steps[k].id, "user_%08u", user_of(i + k));
            steps[k].save = (struct store_save){
                .of = step_id(steps[k].id), .version = step_version(1), .rows = &row, .row_count = 1};
        }
        save_all(store, steps, 1000);
    }
}

static struct store *open_store(const char *name)
{
    return step_open_store(folder_path(name));
}

static int set_up(void **state)
{
    file_idle_ms = 20;
    return folder_make(state);
}

FIXTURE(set_up, folder_remove)

TEST(an_idle_store_returns_the_memory_of_its_ids)
{
    /* CACHE_BYTES allows for the caches of versions, of the journal and of malloc */
    enum { COUNT = 60000, CACHE_BYTES = 12 << 20 };
    struct store *store = open_store("a.db");
    malloc_trim(0);
    const uint64_t before = memory_bytes();
    save_many(store, 0, COUNT);
    /* The bound is less than the states alone would take. */
    await_memory_below(before + CACHE_BYTES + UINT64_C(100) * COUNT);
    store_close(store, LONG_MS);
    struct stat s;
    assert_int_equal(stat(folder_path("a.db"), &s), 0);
    assert_in_range(s.st_size / COUNT, 100, 400);
}

static size_t allocated_bytes(void)
{
    const struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

static size_t unmerged_bytes(const struct store *store)
{
    struct file *f = store->context;
    pthread_mutex_lock(&f->lock);
    const size_t bytes = unmerged_memory(f->active) + (f->merging != NULL ? unmerged_memory(f->merging) : 0);
    pthread_mutex_unlock(&f->lock);
    return bytes;
}

TEST(the_limit_counts_the_index_and_is_kept)
{
    enum { LIMIT = 4 << 20, COMMIT_BYTES = 1000 * 500, JOURNAL_CACHE_BYTES = 2 << 20 };
    file_idle_ms = LONG_MS;
    struct store *store = open_store("a.db");
    const size_t before = allocated_bytes();
    save_many(store, 0, 30000);
    assert_in_range(allocated_bytes() - before, unmerged_bytes(store) / 2, unmerged_bytes(store) + JOURNAL_CACHE_BYTES);
    store_close(store, LONG_MS);

    store = open_store("b.db");
    store_limit_memory(store, LIMIT);
    for (int i = 0; i < rounds_of(30000, 1000000); i += 1000) {
        save_many(store, i, 1000);
        assert_in_range(unmerged_bytes(store), 0, LIMIT + 2 * COMMIT_BYTES);
    }
    store_close(store, LONG_MS);
}

/* Saves the same 1,000 small states in each round. */
static void save_again(struct store *store, uint64_t round)
{
    enum { COUNT = 1000 };
    static struct store_step steps[COUNT];
    for (int i = 0; i < COUNT; i++) {
        struct store_step *s = &steps[i];
        snprintf(s->id, sizeof s->id, "%d", i);
        snprintf(s->value, sizeof s->value, "%d of %d", (int)round, i);
        s->row = (struct store_row){.part = STORE_STATE, .value = mesh_str(s->value)};
        s->save = (struct store_save){.of = step_id(s->id),
                                      .expected = step_version(round),
                                      .version = step_version(round + 1),
                                      .rows = &s->row,
                                      .row_count = 1};
    }
    save_all(store, steps, COUNT);
}

TEST(saving_the_same_states_again_adds_no_memory)
{
    enum { ROUNDS = 20 };
    file_idle_ms = LONG_MS;
    struct store *store = open_store("a.db");
    const struct file *f = store->context;
    save_again(store, 0);
    const size_t first = unmerged_bytes(store);
    for (uint64_t round = 1; round < ROUNDS; round++)
        save_again(store, round);
    assert_in_range(unmerged_bytes(store), first, first + first / 2); /* only the list of commits grows */
    /* Overwritten saves still count as written, so the store does not seem idle. */
    assert_int_equal(f->written, f->active->bytes);
    step_assert(store, "7", ROUNDS, "19 of 7");
    store_close(store, LONG_MS);
}

/* Saves the same states until a merge is due, and returns the bytes of the commits. */
static uint64_t bytes_until_merge(const char *name, uint64_t max_memory)
{
    struct store *store = open_store(name);
    struct file *f = store->context;
    store_limit_memory(store, max_memory);
    const uint64_t first = f->merged;
    bool merges = false;
    for (uint64_t round = 0; !merges && round < 100; round++) {
        save_again(store, round);
        pthread_mutex_lock(&f->lock);
        merges = f->busy || f->merged != first;
        pthread_mutex_unlock(&f->lock);
    }
    const uint64_t written = f->written;
    store_close(store, LONG_MS);
    return written;
}

TEST(more_memory_allows_a_longer_journal)
{
    enum { MERGE_BYTES = 100000, ROUND_BYTES = 50000 };
    const size_t usual = file_merge_bytes;
    file_idle_ms = LONG_MS;
    file_merge_bytes = MERGE_BYTES;
    const uint64_t half = bytes_until_merge("a.db", DEFAULT_MAX_STORE_MEMORY / 2);
    const uint64_t triple = bytes_until_merge("b.db", (uint64_t)3 * DEFAULT_MAX_STORE_MEMORY);
    file_merge_bytes = usual;
    assert_in_range(half, MERGE_BYTES, MERGE_BYTES + ROUND_BYTES);
    assert_in_range(triple, 3 * MERGE_BYTES, 3 * MERGE_BYTES + ROUND_BYTES);
}

/*
 * Returns whether a store begins a merge at 55 % of its memory limit, if filling that has taken `times` times as long
 * as its last merge. `repeats` is the number of rounds of saves that overwrite each other in the second quarter.
 */
static bool merges_early(const char *name, uint64_t times, uint64_t repeats)
{
    const uint64_t hour_ns = UINT64_C(3600000000000);
    struct store *store = open_store(name);
    struct file *f = store->context;
    save_many(store, 0, 4000);
    store_limit_memory(store, unmerged_bytes(store) * 4);
    save_many(store, 4000, 1000);
    for (uint64_t round = 0; round < repeats; round++)
        save_again(store, round);
    save_many(store, 5000, 2000);
    store_limit_memory(store, unmerged_bytes(store) * 100 / 55);
    pthread_mutex_lock(&f->lock);
    const uint64_t first = f->merged;
    f->merge_took_ns = hour_ns;
    f->merge_began_ns = clock_now_ns() - times * hour_ns;
    pthread_mutex_unlock(&f->lock);
    file_begin_merge(f);
    pthread_mutex_lock(&f->lock);
    const bool merges = f->busy || f->merged != first;
    pthread_mutex_unlock(&f->lock);
    store_close(store, LONG_MS);
    return merges;
}

TEST(a_merge_begins_early_only_if_that_spares_commits_a_delay)
{
    file_idle_ms = LONG_MS;
    assert_false(merges_early("saturated.db", 1, 0));
    assert_true(merges_early("steady.db", 2, 0));
    assert_false(merges_early("light.db", 4, 0));
    assert_false(merges_early("repeating.db", 2, 150));
}

static void start_merge(struct file *f)
{
    pthread_mutex_lock(&f->lock);
    f->wanted = f->active->last;
    pthread_mutex_unlock(&f->lock);
    file_begin_merge(f);
    pthread_mutex_lock(&f->lock);
    while (f->merging == NULL)
        pthread_cond_wait(&f->changed, &f->lock);
    pthread_mutex_unlock(&f->lock);
}

/* Overwrites a state of 1000 bytes that has been saved `times` times before. */
static void save_padded(struct store *store, uint64_t times)
{
    static const char value[1000] = "";
    struct store_step s = {.row = {.part = STORE_STATE, .value = {value, sizeof value}}};
    s.save = (struct store_save){.of = step_id("padded"),
                                 .expected = step_version(times),
                                 .version = step_version(times + 1),
                                 .rows = &s.row,
                                 .row_count = 1};
    save_all(store, &s, 1);
}

TEST(the_journal_is_bounded_while_a_merge_hangs)
{
    enum { LIMIT = 1 << 20, ROUND_BYTES = 50000 };
    sqlite3 *other;
    store_reason why;
    file_idle_ms = LONG_MS;
    struct store *store = open_store("a.db");
    struct file *f = store->context;
    store_limit_memory(store, LIMIT);
    assert_int_equal(sqlite_open(folder_path("a.db"), SQLITE_OPEN_READWRITE, &other, &why), MESH_OK);
    assert_int_equal(sqlite_run(other, "BEGIN IMMEDIATE"), SQLITE_OK);
    uint64_t round = 0;
    save_again(store, round++);
    start_merge(f);
    while (f->written < 4 * LIMIT - ROUND_BYTES / 2)
        save_again(store, round++);
    /* Single saves follow, because a round may form two commits, of which only the first fits. */
    for (uint64_t n = 0; f->written < UINT64_C(5) * LIMIT && file_throttle(f, &why) == MESH_OK; n++)
        save_padded(store, n);
    assert_in_range(f->written, 4 * LIMIT, 4 * LIMIT + 2 * ROUND_BYTES);
    sqlite3_close(other);
    for (const time_t until = time(NULL) + LONG_MS / 1000;
         file_throttle(f, &why) != MESH_OK;) /* waits until the merge ends */
        assert_true(time(NULL) <= until);
    save_again(store, round);
    store_close(store, LONG_MS);
}

TEST(a_stop_saves_while_a_merge_hangs)
{
    sqlite3 *other;
    store_reason why;
    file_idle_ms = LONG_MS;
    struct store *store = open_store("a.db");
    assert_int_equal(sqlite_open(folder_path("a.db"), SQLITE_OPEN_READWRITE, &other, &why), MESH_OK);
    assert_int_equal(sqlite_run(other, "BEGIN IMMEDIATE"), SQLITE_OK);
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    start_merge(store->context);
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    assert_int_equal(step_do(store, "a", 2, "three"), MESH_OK);
    store_limit_memory(store, unmerged_bytes(store) / 2);
    store_begin_stop(store, LONG_MS);
    assert_int_equal(file_throttle(store->context, &why), MESH_OK);
    assert_int_equal(step_do(store, "a", 3, "four"), MESH_OK);
    store_end_stop(store);
    sqlite3_close(other);
    store_close(store, LONG_MS);
}

/* ---- Listings. Their work is counted in comparisons of names. ---- */

enum { FEW = 500, MANY = 10 * FEW, PAGE = 50, GROWTH_MAX = 20 /* n log n grows about 13 times, and n² 100 times */ };

static _Thread_local uint64_t comparisons;

int __real_memcmp(const void *a, const void *b, size_t len);
int __wrap_memcmp(const void *a, const void *b, size_t len);

int __wrap_memcmp(const void *a, const void *b, size_t len)
{
    comparisons++;
    return __real_memcmp(a, b, len);
}

/*
 * Gives each id of a range a state, and a reminder at due_ms plus the id's number. If due_ms is 0, deletes the
 * reminder.
 */
static void save_reminders(struct store *store, int from, int count, uint64_t follows, uint64_t due_ms)
{
    static struct store_step steps[MANY];
    static struct store_row rows[MANY][2];
    for (int i = 0; i < count; i++) {
        rows[i][0] = (struct store_row){.part = STORE_STATE, .value = mesh_str("state")};
        rows[i][1] = (struct store_row){.part = STORE_REMINDER, .name = mesh_str("name")};
        if (due_ms != 0)
            rows[i][1] = (struct store_row){STORE_REMINDER, mesh_str("name"), mesh_str("1"),
                                            due_ms + (uint64_t)from + (uint64_t)i};
        steps[i] = (struct store_step){.outcome = 0};
        snprintf(steps[i].id, sizeof steps[i].id, "%05d", from + i);
        steps[i].save = (struct store_save){.of = step_id(steps[i].id),
                                            .expected = step_version(follows),
                                            .version = step_version(follows + 1),
                                            .rows = rows[i],
                                            .row_count = 2};
    }
    save_all(store, steps, count);
}

/* The cursor of a listing, which must return consecutive numbers. */
struct listed {
    int next;
    char id[16];
    struct store_due last;
};

static void on_due(void *context, const struct store_due *due)
{
    struct listed *listed = context;
    snprintf(listed->id, sizeof listed->id, "%05d", listed->next++);
    assert_true(bytes_equal(due->of.id, mesh_str(listed->id)));
    listed->last = (struct store_due){step_id(listed->id), due->due_ms};
}

static void on_id(void *context, const struct store_id *of)
{
    on_due(context, &(struct store_due){.of = *of});
}

static void list_ids(struct store *store, int count)
{
    const struct store_id like = {.capability = step_id("").capability, .id = mesh_str("")};
    struct listed listed = {0};
    for (int i = 0; i < count; i += PAGE)
        assert_int_equal(store_list_ids(store, &like, i > 0 ? &listed.last.of : NULL, PAGE, on_id, &listed), MESH_OK);
    assert_int_equal(listed.next, count);
}

/* Handles overdue reminders as a node does: lists a page, deletes its reminders, and lists from the beginning again. */
static void fire_reminders(struct store *store, int count)
{
    const struct store_due_query query = {.capability = step_id("").capability, .until_ms = MANY + 1, .limit = PAGE};
    struct listed listed = {0};
    store_reason why;
    for (int i = 0; i < count; i += PAGE) {
        assert_int_equal(file_list_due(store->context, &query, on_due, &listed, &why), MESH_OK);
        const uint64_t listing = comparisons;
        save_reminders(store, i, PAGE, 1, 0);
        comparisons = listing;
    }
    assert_int_equal(listed.next, count);
}

static uint64_t work_of(void (*list)(struct store *store, int count), const char *name, int count)
{
    struct store *store = open_store(name);
    save_reminders(store, 0, count, 0, 1);
    comparisons = 0;
    list(store, count);
    const uint64_t work = comparisons;
    store_close(store, LONG_MS);
    return work;
}

TEST(listing_unmerged_ids_is_linear)
{
    file_idle_ms = LONG_MS;
    const uint64_t few = work_of(list_ids, "a.db", FEW);
    assert_in_range(work_of(list_ids, "b.db", MANY), few + 1, GROWTH_MAX * few);
}

TEST(listing_unmerged_reminders_is_linear)
{
    file_idle_ms = LONG_MS;
    const uint64_t few = work_of(fire_reminders, "a.db", FEW);
    assert_in_range(work_of(fire_reminders, "b.db", MANY), few + 1, GROWTH_MAX * few);
}

/* ---- Queries of the table. Their work is counted in SQLite's instructions. ---- */

static uint64_t count_instructions(struct store *store)
{
    const struct file *f = store->context;
    uint64_t count = 0;
    for (const struct database_reader *reader = f->database.readers; reader != NULL; reader = reader->next)
        for (unsigned i = 0; i < reader->query.count; i++)
            count += (uint64_t)sqlite3_stmt_status(reader->query.statements[i], SQLITE_STMTSTATUS_VM_STEP, true);
    return count;
}

/*
 * Gives the process "p" `count` rows of a part. The first is due at first_ms, and the others at others_ms. Returns the
 * store after all rows are merged.
 */
static struct store *merge_rows(struct store *store, const char *name, uint8_t part, int count, uint64_t first_ms,
                                uint64_t others_ms)
{
    static struct store_row rows[MANY];
    static char names[MANY][16];
    for (int i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "%05d", i);
        rows[i] = (struct store_row){part, mesh_str(names[i]), mesh_str("1"), i == 0 ? first_ms : others_ms};
    }
    const struct store_save save = {
        .of = step_id("p"), .version = step_version(1), .shard = 7, .rows = rows, .row_count = (uint32_t)count};
    step_save(store, &save, MESH_OK);
    store_close(store, LONG_MS);
    store = open_store(name);
    (void)count_instructions(store);
    return store;
}

static uint64_t work_of_listing_posts(const char *name, int count)
{
    struct store *store = merge_rows(open_store(name), name, STORE_POST, count, STORE_DUE_AT_ONCE, STORE_DUE_AT_ONCE);
    struct store_rows_query query = {.part = STORE_POST, .until_ms = STORE_DUE_AT_ONCE, .limit = PAGE};
    struct store_page previous = {0};
    for (int i = 0; i < count; i += PAGE) {
        struct store_page page;
        assert_int_equal(store_list_rows(store, &query, &page), MESH_OK);
        assert_int_equal(page.count, PAGE);
        store_page_fini(&previous);
        previous = page;
        query.after = &page.entries[PAGE - 1];
    }
    store_page_fini(&previous);
    const uint64_t work = count_instructions(store);
    store_close(store, LONG_MS);
    return work;
}

TEST(listing_the_posts_of_one_sender_is_linear)
{
    const uint64_t few = work_of_listing_posts("a.db", FEW);
    assert_in_range(work_of_listing_posts("b.db", MANY), few + 1, GROWTH_MAX * few);
}

static void count_row(void *context, const struct store_row *row)
{
    (void)row;
    ++*(int *)context;
}

/* Returns the work of listing a process's only expired key, among overdue reminders of other processes. */
static uint64_t work_of_expiry(const char *name, int keys, int reminders)
{
    struct store *store = open_store(name);
    const struct store_id of = step_id("p");
    int expired = 0;
    save_reminders(store, 0, reminders, 0, 1);
    store = merge_rows(store, name, STORE_KEY, keys, (uint64_t)reminders / 2, MANY + 1);
    assert_int_equal(store_list_expired(store, &of, MANY, PAGE, &(struct store_cursor){0}, count_row, &expired),
                     MESH_OK);
    assert_int_equal(expired, 1);
    const uint64_t work = count_instructions(store);
    store_close(store, LONG_MS);
    return work;
}

TEST(key_expiry_passes_neither_a_backlog_nor_many_keys)
{
    const uint64_t small = work_of_expiry("a.db", FEW / 2, FEW / 2);
    assert_in_range(work_of_expiry("b.db", FEW / 2, MANY), 1, 2 * small);
    assert_in_range(work_of_expiry("c.db", MANY, PAGE), 1, 2 * small);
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

/* A task that calls the ids of a range, one after the other. */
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

/* Starts a process for each of `count` new ids, and waits until all are passivated. */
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

TEST(passivated_processes_use_no_memory)
{
    enum { COUNT = 15000, ROUNDS = 5 };
    mesh_store *store = NULL;
    assert_int_equal(mesh_store_open(folder_path("b.db"), &store, NULL), MESH_OK);
    const mesh_node_options options = {.store = store, .max_store_memory = 2 << 20};
    mesh_node *node = new_node(options);
    assert_int_equal(((struct file *)store_of(store)->context)->max_memory, options.max_store_memory);
    serve_module(node, &note, "notes");
    for (int i = 0; i < ROUNDS; i++) /* fills the caches of SQLite */
        wake_and_let_sleep(node, i * COUNT / ROUNDS, COUNT / ROUNDS);
    const uint64_t before = memory_bytes();
    for (int i = ROUNDS; i < 2 * ROUNDS; i++)
        wake_and_let_sleep(node, i * COUNT / ROUNDS, COUNT / ROUNDS);
    await_memory_below(before + (uint64_t)NOTE_BYTES * COUNT / 3);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}
