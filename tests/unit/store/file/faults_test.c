/* Tests of the file store on a failing disk: no acknowledged save is lost. */
#include <sched.h>
#include <unistd.h>

#include "store/file/file.h"
#include "store/scan.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/disk.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, IDS = 20 };

static int make_disk(void **state)
{
    file_merge_bytes = 2000;            /* a merge begins after about fifty saves */
    journal_preallocate_bytes = 100000; /* less than the size of the buffer `large` */
    const int error = folder_make(state);
    disk_reset();
    return error;
}

FIXTURE(make_disk, folder_remove)

static struct store *open_at(const char *name)
{
    return step_open_store(folder_path(name));
}

static void begin_nth(struct store *store, struct store_step *step, int n)
{
    char id[16], value[32];
    snprintf(id, sizeof id, "%d", n % IDS);
    snprintf(value, sizeof value, "value %d", n);
    step_begin(store, step, id, (uint64_t)(n / IDS), value);
}

static void save_nth(struct store *store, int n)
{
    struct store_step step;
    begin_nth(store, &step, n);
    assert_int_equal(step_await(&step), MESH_OK);
}

static void keep_value(void *context, const struct store_row *row)
{
    snprintf(context, 32, "%.*s", (int)row->value.len, (const char *)row->value.data);
}

/* Asserts that a store has all saves up to some point, and none after it. Returns their number. */
static int count_saves(const char *name)
{
    struct store *store = open_at(name);
    uint64_t counts[IDS];
    int all = 0;
    for (int i = 0; i < IDS; i++) {
        char id[16], value[32] = "", expected[32] = "";
        snprintf(id, sizeof id, "%d", i);
        const struct store_id of = step_id(id);
        struct store_version version;
        assert_int_equal(store_load(store, &of, &version, keep_value, value), MESH_OK);
        counts[i] = version.count;
        all += (int)version.count;
        if (version.count > 0)
            snprintf(expected, sizeof expected, "value %d", ((int)version.count - 1) * IDS + i);
        assert_string_equal(value, expected);
    }
    for (int i = 0; i < IDS; i++)
        assert_int_equal(counts[i], (all + IDS - 1 - i) / IDS);
    store_close(store, LONG_MS);
    return all;
}

TEST(acknowledged_saves_survive_a_power_cut)
{
    struct store *store = open_at("a.db");
    const int saves = rounds_of(150, 600);
    for (int n = 0; n < saves; n++) {
        save_nth(store, n);
        if (n % 7 != 0)
            continue;
        disk_copy_crashed((uint64_t)n % 3 * (uint64_t)n);
        assert_int_equal(count_saves("b.db"), n + 1);
        if (n % 5 == 0) { /* also crashes while the next save is being written */
            struct store_step step;
            begin_nth(store, &step, ++n);
            disk_copy_crashed((uint64_t)n);
            assert_in_range(count_saves("b.db"), n, n + 1);
            assert_int_equal(step_await(&step), MESH_OK);
        }
    }
    store_close(store, LONG_MS);
    disk_copy_crashed(HISTORY_CUT_ALL);
    assert_in_range(count_saves("b.db"), saves, saves + 1);
}

/* Waits until commits have failed this many times, and returns the reason. */
static const char *await_failures(struct store *store, uint64_t failures)
{
    static struct store_health health;
    do {
        sched_yield();
        store_read_health(store, &health);
    } while (health.failures < failures);
    assert_true(health.failing_since_ms > 0);
    return health.why.text;
}

TEST(a_full_disk_only_delays_saves)
{
    struct store *store = open_at("a.db");
    int n = 0;
    for (int round = 1; round <= 3; round++) {
        for (int i = 0; i < 100; i++)
            save_nth(store, n++);
        disk.full = true;
        struct store_step steps[IDS];
        int begun = 0;
        while (begun < IDS) { /* some saves may still fit in the space that the files already have */
            struct store_health health;
            store_read_health(store, &health);
            if (health.failing_since_ms != 0)
                break;
            begin_nth(store, &steps[begun++], n++);
        }
        disk_copy_crashed((uint64_t)round);
        assert_in_range(count_saves("b.db"), n - begun, n);
        disk.full = false;
        for (int i = 0; i < begun; i++)
            assert_int_equal(step_await(&steps[i]), MESH_OK);
        disk_copy_crashed((uint64_t)round);
        assert_int_equal(count_saves("b.db"), n);
    }
    store_close(store, LONG_MS);
}

TEST(the_error_names_the_file_and_a_remedy)
{
    struct store *store = open_at("a.db");
    save_nth(store, 0);
    char large[200000];
    memset(large, 'x', sizeof large);
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    struct store_step step = {.save = {.of = step_id("large"), .version = {1, 1}, .rows = &row, .row_count = 1}};
    disk.full = true;
    step_begin_save(store, &step);
    const char *why = await_failures(store, 2);
    assert_non_null(strstr(why, folder_path("a.db")));
    assert_non_null(strstr(why, "disk is full"));
    disk.full = false;
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(store, LONG_MS);
}

TEST(creation_fails_on_a_full_disk)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    disk.full = true;
    assert_int_equal(store_open(folder_path("a.db"), &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, folder_path("a.db")));
    assert_non_null(strstr(why.text, "disk is full: free some space"));
    disk.full = false;
    store_close(open_at("a.db"), LONG_MS);
}

/* Linux reports a failed sync only once, and from then on treats the pages as written. */
TEST(a_failed_sync_is_not_acknowledged)
{
    struct store *store = open_at("a.db");
    for (int n = 0; n < rounds_of(60, 300); n++) {
        disk.sync_fails = n % 10 == 5 ? 1 + (uint32_t)n % 3 : 0;
        disk.write_fails = n % 10 == 8 ? 1 : 0;
        save_nth(store, n);
        disk.sync_fails = disk.write_fails = 0;
        disk_copy_crashed((uint64_t)(n % 4));
        assert_int_equal(count_saves("b.db"), n + 1);
    }
    store_close(store, LONG_MS);
}

TEST(an_unwritable_store_does_not_open)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    disk.read_only = true;
    assert_int_equal(store_open(folder_path("a.db"), &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, folder_path("a.db")));
    disk.read_only = false;
    store = open_at("a.db");
    save_nth(store, 0);
    store_close(store, LONG_MS);
    disk.read_only = true;
    assert_int_equal(store_open(folder_path("a.db"), &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "not writable"));
    disk.read_only = false;
    assert_int_equal(count_saves("a.db"), 1);
}

/* ---- A disk of limited capacity ---- */

static struct file *open_engine(void)
{
    void *file = NULL;
    store_reason why = {0};
    if (file_engine.open(folder_path("a.db"), &file, &why) != MESH_OK)
        fail_msg("%s", why.text);
    return file;
}

/* Creates or deletes the n-th process, which has a large state. */
static int commit_large(struct file *file, int n, bool deletes, store_reason *why)
{
    static const char large[20000];
    const struct store_row row = {.part = STORE_STATE, .value = {deletes ? NULL : large, deletes ? 0 : sizeof large}};
    char id[16];
    snprintf(id, sizeof id, "%d", n);
    struct store_save save = {.of = step_id(id), .expected = step_version(deletes), .rows = &row, .row_count = 1};
    save.version = step_version(save.expected.count + 1);
    const int error = file_commit(file, &save, false, why);
    return error ? error : save.outcome;
}

TEST(a_store_that_has_filled_its_disk_can_free_space)
{
    const int frames = journal_checkpoint_frames;
    store_reason why = {0};
    int count = 0;
    journal_checkpoint_frames = 20;
    file_merge_bytes = SIZE_MAX;
    disk.capacity = 2 << 20;
    struct file *file = open_engine();
    while (commit_large(file, count, false, &why) == MESH_OK)
        count++;
    assert_non_null(strstr(why.text, "disk is full"));
    file_engine.close(file);

    file = open_engine();
    assert_false(file->database.was_open); /* the last merge had enough room, so the store was closed cleanly */
    for (int n = 0; n < count; n += 2)
        assert_int_equal(commit_large(file, n, true, &why), MESH_OK);
    assert_int_equal(file_settle(file, &why), MESH_OK);
    assert_int_equal(commit_large(file, count, false, &why), MESH_OK);
    file_engine.close(file);
    journal_checkpoint_frames = frames;
}

/* An import flushes each batch, and may add processes without a state. */
TEST(a_flush_does_not_save_into_the_reserve)
{
    const struct store_row rows[] = {{.part = STORE_STATE}, {STORE_MARK, mesh_str("sender"), mesh_str("1"), 0}};
    struct store_step step,
        stateless = {.save = {.of = step_id("x"), .version = step_version(1), .rows = rows, .row_count = 2}};
    struct store *store = open_at("a.db");
    disk.capacity = 200000;
    begin_nth(store, &step, 0);
    store_flush(store, 100);
    assert_int_equal(step_await(&step), MESH_ELOST);
    step_begin_save(store, &stateless);
    store_flush(store, 100);
    assert_int_equal(step_await(&stateless), MESH_ELOST);
    store_close(store, LONG_MS);
}

TEST(a_stop_saves_into_the_reserve)
{
    struct store_step step;
    struct store *store = open_at("a.db");
    disk.capacity = 200000; /* the empty store takes over three quarters of this capacity */
    begin_nth(store, &step, 0);
    assert_non_null(strstr(await_failures(store, 1), "mesh forget"));
    store_close(store, LONG_MS);
    assert_int_equal(step_await(&step), MESH_OK);
}

static const char huge[1 << 20];
static const struct store_row huge_state = {.part = STORE_STATE, .value = {huge, sizeof huge}};

static struct store_save huge_save(void)
{
    return (struct store_save){.of = step_id("huge"), .version = step_version(1), .rows = &huge_state, .row_count = 1};
}

TEST(a_save_that_an_empty_disk_cannot_hold_stops_no_others)
{
    struct store_step steps[IDS], large = {.save = huge_save()};
    mesh_reason why;
    disk.capacity = 2 * sizeof huge;
    struct store *store = open_at("a.db");
    for (int n = 0; n < IDS; n++) {
        if (n == IDS / 2)
            step_begin_save(store, &large);
        begin_nth(store, &steps[n], n);
    }
    store_flush(store, 5000);
    assert_int_equal(step_await(&large), MESH_ESYSTEM);
    for (int n = 0; n < IDS; n++)
        assert_int_equal(step_await(&steps[n]), MESH_OK);
    store_read_permanent_error(store, &why);
    assert_contains(why.text, "too large for this disk");
    store_close(store, LONG_MS);
    assert_int_equal(count_saves("a.db"), IDS);
}

TEST(a_large_save_waits_if_freeing_space_would_help)
{
    struct store_step large = {.save = huge_save()};
    struct file *file = open_engine();
    disk.capacity = 6 * sizeof huge;
    for (int n = 0; n < 50; n++)
        assert_int_equal(commit_large(file, n, false, &(store_reason){0}), MESH_OK);
    file_engine.close(file);
    struct store *store = open_at("a.db");
    step_begin_save(store, &large);
    assert_contains(await_failures(store, 1), "disk is full");
    disk.capacity = 0;
    assert_int_equal(step_await(&large), MESH_OK);
    store_close(store, LONG_MS);
}

TEST(a_save_that_the_journal_may_have_is_not_failed_for_its_size)
{
    struct store_save save = huge_save();
    struct file *file = open_engine();
    disk.sync_fails = 1;
    assert_int_equal(file_commit(file, &save, false, &(store_reason){0}), MESH_ESYSTEM);
    disk.capacity = 2 * sizeof huge;
    assert_int_equal(file_commit(file, &save, true, &(store_reason){0}), MESH_ESYSTEM);
    disk.capacity = 0;
    file_engine.close(file);
}

static int count_scanned(void *context, const struct store_scanned *found)
{
    *(int *)context += found->row.value.data != NULL;
    return MESH_OK;
}

TEST(a_store_is_exported_from_a_disk_without_any_space)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    int count = 0;
    file_merge_bytes = SIZE_MAX;
    struct file *file = open_engine();
    for (int n = 0; n < IDS; n++)
        assert_int_equal(commit_large(file, n, false, &(store_reason){0}), MESH_OK);
    assert_int_equal(commit_large(file, 0, true, &(store_reason){0}), MESH_OK);
    disk.capacity = 1;
    file_engine.close(file);

    setenv("TMPDIR", folder_path("tmp"), 1);
    assert_int_equal(store_open_for_export(folder_path("a.db"), &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "TMPDIR"));
    assert_int_equal(mkdir(folder_path("tmp"), 0700), 0);
    assert_int_equal(store_open_for_export(folder_path("a.db"), &store, &why), MESH_OK);
    unsetenv("TMPDIR");
    assert_int_equal(rmdir(folder_path("tmp")), 0); /* rmdir succeeds only if the export has left no file there */
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, count_scanned, &count, &why), MESH_OK);
    assert_int_equal(count, IDS - 1);
    store_close(store, LONG_MS);
}

int main(void)
{
    store_stall_ms = UINT32_MAX; /* a slow commit must not be mistaken for the failure that a test waits for */
    disk_install();
    return cases_run(NULL, NULL);
}
