/*
 * Tests that a file store survives a kill or a power cut at each step of its creation, merges and migration, and a
 * second crash during the next run. It must then open with every save that was *promised*, which means confirmed or
 * returned by a load.
 *
 * Each run is recorded once, and the crashes are computed from its history. Kills are tried at every step. Power cuts
 * and second crashes are a sample, which SEED=n changes.
 */
#include <inttypes.h>
#include <malloc.h>
#include <unistd.h>

#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"
#include "store/file/sqlite/wal.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/disk.h"
#include "support/store/folder.h"
#include "support/store/steps.h"
#include "unit/store/file/workload.h"

/* ---- Crashes ---- */

/*
 * Restores the files as a crash at this step leaves them, and appends the crash to `story`, the text for failure
 * messages. Returns the previous length of `story`.
 */
static size_t restart(const struct history *h, size_t step, uint64_t crash)
{
    const size_t len = strlen(story);
    if (crash == HISTORY_KILL)
        snprintf(story + len, sizeof story - len, "kill at step %zu: ", step);
    else
        snprintf(story + len, sizeof story - len, "power cut %" PRIu64 " at step %zu: ", crash, step);
    disk_restart(h, step, crash);
    return len;
}

static struct history run_after(const struct history *h, size_t step, size_t saves)
{
    return run(history_promised(h, step), saves);
}

static void crash_once(const struct history *h, size_t step, uint64_t crash)
{
    const size_t len = restart(h, step, crash);
    if (is_new_image("a.db", history_promised(h, step))) {
        disk_stop_recording();
        struct history next = run_after(h, step, 0);
        history_fini(&next);
    }
    story[len] = '\0';
}

static uint64_t draw_crash(void)
{
    const uint64_t kind = draw() % 4;
    return kind == 0 ? HISTORY_KILL : kind == 1 ? HISTORY_CUT_ALL : draw() + 1;
}

/*
 * Decides at random whether a case is tried: one in `short_form` in a short test run, and one in `long_form` in a long
 * one.
 */
static bool is_tried(int short_form, int long_form)
{
    return draw() % (uint64_t)rounds_of(short_form, long_form) == 0;
}

/* Returns the step that follows the last promised save of a run. */
static size_t last_promise(const struct history *h)
{
    size_t step = h->count;
    while (h->steps[step - 1].kind != HISTORY_PROMISE)
        step--;
    return step;
}

/*
 * Crashes at a step, runs the store again, and crashes that second run too: by a power cut after its last save, and at
 * a sample of its other steps.
 */
static void crash_twice(const struct history *h, size_t step, uint64_t crash)
{
    const size_t len = restart(h, step, crash);
    struct history next = run_after(h, step, draw() % 3);
    crash_once(&next, last_promise(&next), HISTORY_CUT_ALL);
    for (size_t second = next.first; second <= next.count; second++)
        if (is_tried(400, 12))
            crash_once(&next, second, draw_crash());
    history_fini(&next);
    story[len] = '\0';
}

/*
 * Returns whether a step changes a file. A kill after any other step leaves the same files as a kill one step earlier,
 * only with more of them synced.
 */
static bool changes_files(const struct history_step *step)
{
    return step->kind == HISTORY_NAME || step->kind == HISTORY_WRITE || step->kind == HISTORY_TRUNCATE;
}

/* Tries crashes at each step of a history, and then frees the history. */
static void crash_at_each_step(struct history h)
{
    for (size_t step = h.first + 1; step <= h.count; step++) {
        if (changes_files(&h.steps[step - 1]) || rounds_of(false, true))
            crash_twice(&h, step, HISTORY_KILL);
        if (is_tried(100, 1))
            crash_twice(&h, step, draw() + 1);
        for (int i = 0; i < 6; i++)
            if (is_tried(30, 1))
                crash_once(&h, step, draw() + 1);
    }
    history_fini(&h);
}

/* Tries double crashes at each step after `from`, and then frees the history. A short test run tries only a sample. */
static void crash_at_some_steps(struct history h, size_t from)
{
    for (size_t step = (from > h.first ? from : h.first) + 1; step <= h.count; step++)
        for (int i = 0; i < 3; i++)
            if (is_tried(40, 1))
                crash_twice(&h, step, i == 0 ? HISTORY_KILL : draw_crash());
    history_fini(&h);
}

/* Makes a closed and synced store with this many saves, and begins a new history from there. */
static void prepare_store(size_t saves)
{
    struct history h = run(0, saves);
    history_fini(&h);
    disk_reset();
    disk_promise(saves);
}

FIXTURE(set_up, folder_remove)

TEST(creation_survives_crashes)
{
    crash_at_each_step(run(0, 1));
}

/*
 * SQLite commits the creation of the journal's tables by zeroing the header of a -journal file, which the next start
 * reuses.
 */
TEST(an_unsynced_end_of_the_creation_survives_a_power_cut)
{
    enum { ZEROED_BYTES = 28, REUSE_STEPS = 16 };
    struct history h = run(0, 0);
    size_t step = h.count;
    while (h.steps[step - 1].kind != HISTORY_WRITE || h.steps[step - 1].len != ZEROED_BYTES)
        step--;
    restart(&h, step, HISTORY_KILL);
    struct history next = run_after(&h, step, 0);
    for (size_t second = step; second < step + REUSE_STEPS; second++)
        for (int i = 0; i < rounds_of(20, 200) && next.steps[second].kind == HISTORY_SYNC; i++)
            crash_once(&next, second, draw() + 1);
    history_fini(&next);
    history_fini(&h);
}

TEST(merges_survive_crashes)
{
    prepare_store(1);
    crash_at_each_step(run(1, (size_t)rounds_of(1, 2) * SAVES_PER_MERGE + 2));
}

static void upgrade_with_crashes(const char *vector)
{
    disk_restart(&(struct history){0}, 0, HISTORY_CUT_ALL);
    folder_copy_vector(vector, "a.db");
    has_old_saves = true;
    disk_reset();
    snprintf(story, sizeof story, "%s: ", vector);
    struct history h = run(0, 0);
    for (size_t step = h.first + 1; step <= h.count; step++)
        if (changes_files(&h.steps[step - 1]))
            crash_once(&h, step, HISTORY_KILL);
    crash_at_some_steps(h, 0);
}

TEST(an_upgrade_survives_crashes)
{
    upgrade_with_crashes("2-killed.db");
    if (rounds_of(false, true)) {
        upgrade_with_crashes("2-closed.db");
        upgrade_with_crashes("1.db");
    }
}

TEST(a_command_on_an_older_store_survives_crashes)
{
    folder_copy_vector("2-killed.db", "a.db");
    has_old_saves = keeps_format = true;
    disk_reset();
    crash_at_some_steps(run(0, 1), 0);
}

TEST(the_shrinking_of_the_journal_survives_crashes)
{
    prepare_store(1);
    journal_shrink_bytes = 0;
    const struct history h = run(1, 2);
    crash_at_some_steps(h, last_promise(&h));
}

/* ---- Interrupted commits that resemble damage ---- */

enum { LARGE_BYTES = 40000 };

/* Opens the store, and saves a small state and a large one of a repeated byte. The history ends with the last sync. */
static struct history save_large(const char *id, uint8_t byte, size_t len)
{
    static uint8_t value[LARGE_BYTES];
    const struct store_row row = {.part = STORE_STATE, .value = {memset(value, byte, len), len}};
    struct store_save save = {.of = step_id(id), .version = {1, 1}, .rows = &row, .row_count = 1};
    file_merge_bytes = journal_preallocate_bytes = 2 * sizeof value;
    journal_checkpoint_frames = INT_MAX;
    struct file *f = open_store("a.db");
    save_nth(f, count_saves(f, 0));
    assert_int_equal(file_commit(f, &save, false, &(store_reason){0}), MESH_OK);
    const struct history h = disk_take_history();
    assert_int_equal(h.steps[h.count - 1].kind, HISTORY_SYNC);
    file_engine.close(f);
    return h;
}

/* A page of this state differs from the zeros in the -wal file only by the number of the next page, which may be a
 * single bit. */
TEST(a_kill_within_a_large_commit_is_no_damage)
{
    struct history h = save_large("large", 0, LARGE_BYTES);
    for (size_t step = last_promise(&h); step <= h.count; step++)
        crash_once(&h, step, HISTORY_KILL);
    history_fini(&h);
}

/*
 * Each of two power cuts may leave the end of a commit on disk behind a gap. The second commit is shorter, so it does
 * not overwrite all of the first.
 */
TEST(two_torn_commits_are_no_damage)
{
    struct history first = save_large("long", 'x', LARGE_BYTES);
    for (int i = 0; i < rounds_of(8, 200); i++) {
        const size_t len = restart(&first, first.count - 1, draw() + 1);
        struct history second = save_large("short", 'y', LARGE_BYTES / 2);
        crash_once(&second, second.count - 1, draw() + 1);
        history_fini(&second);
        story[len] = '\0';
    }
    history_fini(&first);
}

static bool writes_bytes(const struct history_step *step, size_t len)
{
    return step->kind == HISTORY_WRITE && step->len == len;
}

/*
 * The first kill may leave WAL frames of a merge. The second may leave the frame header of a new commit in front of
 * them.
 */
TEST(two_interrupted_commits_of_an_older_table_are_no_damage)
{
    folder_copy_vector("2-killed.db", "a.db");
    has_old_saves = keeps_format = true;
    disk_reset();
    struct history first = run(0, 1);
    for (size_t step = first.first + 1; step <= first.count; step++) {
        if (!writes_bytes(&first.steps[step - 1], VFS_PAGE_BYTES))
            continue;
        const size_t len = restart(&first, step, HISTORY_KILL);
        struct history next = run_after(&first, step, 0);
        for (size_t second = next.first + 1; second <= next.count; second++)
            if (writes_bytes(&next.steps[second - 1], WAL_FRAME_BYTES))
                crash_once(&next, second, HISTORY_KILL);
        history_fini(&next);
        story[len] = '\0';
    }
    history_fini(&first);
}

/* ---- Files that the store did not write this way ---- */

static void run_sql(const char *name, const char *statements)
{
    sqlite3 *db = NULL;
    store_reason why = {0};
    assert_int_equal(sqlite_open(folder_path(name), SQLITE_OPEN_READWRITE, &db, &why), MESH_OK);
    assert_int_equal(sqlite_run(db, statements), SQLITE_OK);
    sqlite3_close(db);
}

/* If an earlier version was killed while it created a store, it went on to use a database without a -wal file. */
TEST(a_store_in_rollback_mode_survives_crashes)
{
    struct file *f = open_store("a.db");
    save_nth(f, 0);
    disk_copy_crashed(HISTORY_KILL);
    file_engine.close(f);
    run_sql("b.db", "PRAGMA journal_mode=DELETE");
    run_sql("b.db.journal", "PRAGMA journal_mode=DELETE");
    assert_int_equal(rename(folder_path("b.db"), folder_path("a.db")), 0);
    assert_int_equal(rename(folder_path("b.db.journal"), folder_path("a.db.journal")), 0);
    disk_reset();
    disk_promise(1);
    crash_at_each_step(run(1, 0));
}

/*
 * Kills the run at each step, and inspects the files as the sqlite3 program does, which checkpoints and removes each
 * -wal file. The store must still open afterwards.
 */
static void inspect_at_each_step(const struct history *h)
{
    for (size_t step = h->first + 1; step <= h->count; step++) {
        if (!changes_files(&h->steps[step - 1]) || !is_tried(3, 1))
            continue;
        const size_t len = restart(h, step, HISTORY_KILL);
        const uint64_t which = 1 + draw() % 3;
        if ((which & 1) != 0)
            check_integrity("a.db");
        if ((which & 2) != 0)
            check_integrity("a.db.journal");
        struct history next = run_after(h, step, 1);
        if (is_tried(10, 1))
            crash_once(&next, next.first + draw() % (next.count - next.first), draw_crash());
        history_fini(&next);
        story[len] = '\0';
    }
}

TEST(a_killed_store_opens_after_sqlite3_has_read_it)
{
    struct history first = run(0, SAVES_PER_MERGE + 2);
    inspect_at_each_step(&first);
    disk_restart(&first, last_promise(&first), HISTORY_KILL);
    struct history second = run(SAVES_PER_MERGE + 2, 1);
    inspect_at_each_step(&second);
    history_fini(&first);
    history_fini(&second);
}

/* A copy that is not synced yet arises when a backup is restored with cp. */
TEST(an_unsynced_copy_is_synced_before_it_is_used)
{
    prepare_store(IDS);
    assert_int_equal(rename(folder_path("a.db"), folder_path("b.db")), 0);
    assert_int_equal(unlink(folder_path("a.db.journal")), 0);
    disk_reset();
    folder_copy(folder_path("b.db"), folder_path("a.db"));
    struct history h = run(IDS, 1);
    crash_once(&h, last_promise(&h), HISTORY_CUT_ALL);
    history_fini(&h);
}

/* ---- Syncs that fail ---- */

/* Returns the step that follows the failed sync in a history, or 0 if no sync has failed. */
static size_t failed_sync(const struct history *h)
{
    for (size_t step = h->first; step < h->count; step++)
        if (h->steps[step].kind == HISTORY_FAILED_SYNC)
            return step + 1;
    return 0;
}

/* After a kill at this step, the power is cut just before each sync of the next start. */
static void cut_recovery(const struct history *h, size_t step)
{
    const size_t len = restart(h, step, HISTORY_KILL);
    struct history next = run_after(h, step, 0);
    for (size_t second = next.first; second < last_promise(&next); second++)
        for (int i = 0; i < 6 && next.steps[second].kind == HISTORY_SYNC; i++)
            if (is_tried(100, 1))
                crash_once(&next, second, draw() + 1);
    crash_once(&next, last_promise(&next), HISTORY_CUT_ALL);
    history_fini(&next);
    story[len] = '\0';
}

/* Each sync of a run fails in turn. The program goes on, or is restarted and finds the unsaved writes in the cache. */
TEST(a_failed_sync_survives_crashes)
{
    prepare_store(1);
    struct history start = disk_take_history();
    if (rounds_of(false, true)) /* a long test run also fails the syncs of the creation */
        history_fini(&start);
    bool has_failed = true;
    for (uint32_t spared = 0; has_failed; spared++) {
        disk_restart(&start, start.count, HISTORY_CUT_ALL);
        snprintf(story, sizeof story, "sync %" PRIu32 " fails: ", spared);
        disk.spared = spared;
        disk.sync_fails = 1;
        struct history h = run_after(&start, start.count, SAVES_PER_MERGE + 2);
        has_failed = disk.sync_fails == 0;
        const size_t failed = failed_sync(&h);
        if (failed != 0)
            cut_recovery(&h, failed);
        if (has_failed)
            crash_once(&h, last_promise(&h), HISTORY_CUT_ALL);
        for (size_t step = failed; failed != 0 && step <= h.count; step++)
            if (is_tried(200, 4))
                crash_once(&h, step, draw_crash());
        history_fini(&h);
    }
    history_fini(&start);
}

/* Makes saves from number n on until a merge has happened. Returns the number of the next save. */
static size_t save_and_merge(struct file *f, size_t n)
{
    for (const uint64_t merged = f->merged; f->merged == merged;)
        save_nth(f, n++);
    return n;
}

static struct database_reader *begin_reading(struct file *f)
{
    struct database_reader *reader = database_get_reader(&f->database);
    assert_int_equal(sqlite_run(reader->db, "SELECT count(*) FROM states"), SQLITE_OK);
    return reader;
}

/* SQLite does not sync a checkpoint that a reader cuts short, and does not repeat it if the next sync fails. */
TEST(a_failed_sync_after_a_slow_reader_loses_nothing)
{
    struct file *f = open_store("a.db");
    struct database_reader *reader = begin_reading(f);
    const size_t saves = save_and_merge(f, 0);
    database_put_reader(&f->database, reader);
    /* Merging this empty set changes only the store's own metadata row. */
    struct unmerged *nothing = file_new_unmerged(f);
    store_reason why = {0};
    nothing->last = f->merged - 1;
    reader = begin_reading(f);
    assert_int_equal(database_merge(&f->database, nothing, &why), MESH_OK);
    database_put_reader(&f->database, reader);
    nothing->last = f->merged;
    disk.spared = 2; /* two syncs of the -wal file succeed: that of the commit, and that before the checkpoint */
    disk.sync_fails = 1;
    assert_int_equal(database_merge(&f->database, nothing, &why), MESH_OK);
    assert_int_equal(disk.sync_fails, 0);
    unmerged_free(nothing);
    file_engine.close(f);
    struct history h = run(saves, 0); /* this run syncs the removal of the -wal file */
    crash_once(&h, h.count, HISTORY_CUT_ALL);
    history_fini(&h);
}

/* ---- Backup and rescue ---- */

enum { COPIED_SAVES = SAVES_PER_MERGE + 1 };

/* Checks that the copy is complete. It may be absent only if it was not reported as done. */
static void check_copy(size_t promised)
{
    if (promised == 0 && access(folder_path("a.db"), F_OK) != 0)
        return;
    struct history h = run(COPIED_SAVES, 0);
    history_fini(&h);
}

/*
 * Runs `copy`, which makes a.db, once for each of its writes or syncs. That operation fails, and so do all later ones.
 */
static void fail_copy(int (*copy)(void *from), void *from, _Atomic uint32_t *failures)
{
    const struct history empty = {0};
    bool has_failed = true;
    for (uint32_t spared = 0; has_failed; spared += (uint32_t)rounds_of(2, 1)) {
        disk_restart(&empty, 0, HISTORY_CUT_ALL);
        snprintf(story, sizeof story, "failures after %" PRIu32 ": ", spared);
        disk.spared = spared;
        *failures = UINT32_MAX;
        const int error = copy(from);
        has_failed = *failures != UINT32_MAX;
        assert_int_equal(access(folder_path("a.db"), F_OK) == 0, error == MESH_OK);
        struct history h = disk_take_history();
        disk_restart(&h, h.count, HISTORY_CUT_ALL);
        check_copy(error == MESH_OK ? COPIED_SAVES : 0);
        history_fini(&h);
    }
}

static void interrupt_copy(int (*copy)(void *from), void *from)
{
    disk_reset();
    assert_int_equal(copy(from), MESH_OK);
    disk_promise(COPIED_SAVES);
    struct history h = disk_take_history();
    for (size_t step = h.first; step <= h.count; step++)
        for (int i = 0; i < rounds_of(2, 8); i++) {
            const size_t len = restart(&h, step, i == 0 ? HISTORY_KILL : i == 1 ? HISTORY_CUT_ALL : draw() + 1);
            check_copy(history_promised(&h, step));
            story[len] = '\0';
        }
    history_fini(&h);
    fail_copy(copy, from, &disk.write_fails);
    fail_copy(copy, from, &disk.sync_fails);
}

static int back_up(void *from)
{
    return file_copy(from, folder_path("a.db"), &(store_reason){0});
}

TEST(a_backup_is_complete_or_absent)
{
    struct file *f = open_store("source.db");
    for (size_t n = 0; n < COPIED_SAVES; n++)
        save_nth(f, n);
    interrupt_copy(back_up, f);
    file_engine.close(f);
}

static int rescue(void *from)
{
    (void)from;
    return store_rescue(folder_path("source.db"), folder_path("a.db"), &(struct store_rescued){0}, &(mesh_reason){""});
}

TEST(a_rescued_store_is_complete_or_absent)
{
    struct file *f = open_store("source.db");
    for (size_t n = 0; n < COPIED_SAVES; n++)
        save_nth(f, n);
    file_engine.close(f);
    interrupt_copy(rescue, NULL);
}

int main(void)
{
    mallopt(M_MMAP_THRESHOLD, 1 << 20); /* otherwise calloc clears megabytes each time a store is opened */
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    disk_install();
    return cases_run(NULL, NULL);
}
