/* Tests of damaged file stores: damage is reported and never served, and `mesh rescue` recovers the rest. */
#include <assert.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/file/file.h"
#include "store/file/journal.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"
#include "store/scan.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, IDS = 60, SAVES = 300, SECTOR = 512 };

static const char *const files[] = {"a.db", "a.db-wal", "a.db.journal", "a.db.journal-wal"};

static int try_open(struct store **store)
{
    mesh_reason why = {""};
    const int error = store_open(folder_path("a.db"), store, &why);
    assert_true(error == MESH_OK || strstr(why.text, "a.db") != NULL);
    return error;
}

/* Makes the n-th save. The saves go to the IDS processes in turn. */
static void save_nth(struct store *store, int n)
{
    char id[16], value[32];
    snprintf(id, sizeof id, "%d", n % IDS);
    snprintf(value, sizeof value, "value %d", n);
    if (step_do(store, id, (uint64_t)(n / IDS), value) != MESH_OK)
        abort();
}

/*
 * Makes a store in a child process, which closes it cleanly after `in_order` saves, and is killed after the last save.
 * Copies of its files are kept with the suffix ".kept".
 */
static void make_store(int in_order)
{
    const pid_t pid = fork();
    if (pid == 0) {
        struct store *store;
        if (try_open(&store) != MESH_OK)
            abort();
        for (int n = 0; n < SAVES; n++) {
            if (n == in_order) {
                store_close(store, LONG_MS);
                if (try_open(&store) != MESH_OK)
                    abort();
            }
            save_nth(store, n);
        }
        if (in_order == SAVES)
            store_close(store, LONG_MS);
        kill(getpid(), SIGKILL);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char kept[64];
        snprintf(kept, sizeof kept, "%s.kept", files[i]);
        folder_copy(folder_path(files[i]), folder_path(kept));
    }
}

static void bring_back(void)
{
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char kept[64];
        snprintf(kept, sizeof kept, "%s.kept", files[i]);
        folder_copy(folder_path(kept), folder_path(files[i]));
    }
    unlink(folder_path("a.db-shm"));
}

struct found {
    char value[64];
};

static void keep_value(void *context, const struct store_row *row)
{
    struct found *found = context;
    snprintf(found->value, sizeof found->value, "%.*s", (int)row->value.len, (const char *)row->value.data);
}

/*
 * Loads all processes, and asserts that each load that succeeds returns the last save. Returns the number of failed
 * loads.
 */
static int look_at_all(struct store *store)
{
    int unread = 0;
    for (int i = 0; i < IDS; i++) {
        char id[16], value[32];
        snprintf(id, sizeof id, "%d", i);
        const struct store_id of = step_id(id);
        struct store_version version;
        struct found found = {""};
        if (store_load(store, &of, &version, keep_value, &found) != MESH_OK) {
            unread++;
            continue;
        }
        snprintf(value, sizeof value, "value %d", SAVES - IDS + i);
        assert_string_equal(found.value, value);
        assert_int_equal(version.count, SAVES / IDS);
    }
    return unread;
}

static uint64_t size_of(const char *path)
{
    struct stat s;
    return stat(path, &s) == 0 && s.st_size > 0 ? (uint64_t)s.st_size : 1;
}

static void flip_bit(const char *path, long offset, int bit)
{
    FILE *file = fopen(path, "r+b");
    assert_non_null(file);
    fseek(file, offset, SEEK_SET);
    const int byte = fgetc(file);
    fseek(file, offset, SEEK_SET);
    fputc(byte ^ 1 << bit, file);
    fclose(file);
}

/*
 * Flips one random bit in a fresh copy of a file, `times` times. Counts how often the store is refused, and how often
 * loads fail.
 */
static void flip_bits(const char *name, int times, int *refused, int *unread)
{
    uint64_t random = 7;
    for (int i = 0; i < times; i++) {
        bring_back();
        random = random * 6364136223846793005 + 1442695040888963407;
        flip_bit(folder_path(name), (long)((random >> 20) % size_of(folder_path(name))), (int)(random >> 60) % 8);
        struct store *store;
        if (try_open(&store) != MESH_OK) {
            ++*refused;
            continue;
        }
        *unread += look_at_all(store) > 0;
        store_close(store, 0);
    }
}

FIXTURE(folder_make, folder_remove)

TEST(a_bit_in_the_table_is_found)
{
    const int flips = rounds_of(30, 400);
    int refused = 0, unread = 0;
    make_store(SAVES);
    flip_bits("a.db", flips, &refused, &unread);
    assert_true(refused + unread > flips / 4); /* the other flips have hit the empty b-trees for processes' tables */
}

TEST(a_bit_in_the_journal_is_found)
{
    const int flips = rounds_of(30, 400);
    int refused = 0, unread = 0;
    make_store(0);
    flip_bits("a.db.journal-wal", flips, &refused, &unread);
    assert_int_equal(unread, 0);
    assert_true(refused > flips / 2);
}

/* Returns the length of a file without its trailing zeros. */
static long used_of(const char *path)
{
    FILE *file = fopen(path, "rb");
    long used = 0;
    assert_non_null(file);
    for (long byte, read = 1; (byte = getc_unlocked(file)) != EOF; read++)
        if (byte != 0)
            used = read;
    fclose(file);
    return used;
}

/*
 * Rescues the store, which must recover every state that the damage has not hit. Returns the number of missing states.
 */
static int rescue(void)
{
    struct store_rescued found;
    mesh_reason why = {""};
    if (store_rescue(folder_path("a.db"), folder_path("new.db"), &found, &why) != MESH_OK)
        fail_msg("%s", why.text);
    struct store *store = NULL;
    if (store_open(folder_path("new.db"), &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    int missing = 0;
    for (int k = 0; k < IDS; k++) {
        char id[16], value[32];
        snprintf(id, sizeof id, "%d", k);
        const struct store_id of = step_id(id);
        struct store_version version;
        struct found state = {""};
        assert_int_equal(store_load(store, &of, &version, keep_value, &state), MESH_OK);
        missing += version.count != SAVES / IDS;
        snprintf(value, sizeof value, "value %d", ((int)version.count - 1) * IDS + k);
        if (version.count != 0) /* a rescued state must be one that was really saved */
            assert_string_equal(state.value, value);
    }
    assert_in_range(missing, 0, 1);
    assert_true(missing == 0 || found.damaged_rows + found.damaged_commits > 0);
    store_close(store, LONG_MS);
    unlink(folder_path("new.db"));
    unlink(folder_path("new.db.journal"));
    return missing;
}

/*
 * SQLite by itself would silently restart a -wal file whose header is damaged, and drop a last commit whose checksum is
 * wrong.
 */
TEST(a_bit_at_either_end_of_the_journal_is_found)
{
    enum { HEAD = 32, FRAME = 24 + 4096 };
    make_store(0);
    const long last = HEAD + (used_of(folder_path("a.db.journal-wal")) - HEAD - 1) / FRAME * FRAME;
    for (long at = 0; at < last + FRAME; at += at >= last + 24 ? rounds_of(999, 99) : rounds_of(4, 1)) {
        at = at == HEAD ? last : at;
        struct store *store;
        bring_back();
        flip_bit(folder_path("a.db.journal-wal"), at, (int)(at % 8));
        if (try_open(&store) == MESH_OK)
            fail_msg("a wrong bit in byte %ld is not noticed", at);
        if (at < HEAD)
            assert_int_equal(rescue(), 0);
    }
}

/* The end of the journal is cut off, as after a crash. The store then lacks the last saves, and nothing else. */
TEST(a_truncated_journal_opens)
{
    enum { START_BYTES = 32 + 24 + 4096 }; /* the header, and the frame that is synced before the store is open */
    make_store(0);
    const uint64_t size = size_of(folder_path("a.db.journal-wal"));
    /* No crash leaves the file empty, so that is refused. */
    assert_int_equal(truncate(folder_path("a.db.journal-wal"), 0), 0);
    assert_int_equal(try_open(&(struct store *){NULL}), MESH_ESYSTEM);
    for (uint64_t left = START_BYTES; left <= size; left += size / (uint64_t)rounds_of(11, 97) + 1) {
        bring_back();
        assert_int_equal(truncate(folder_path("a.db.journal-wal"), (off_t)left), 0);
        struct store *store = step_open_store(folder_path("a.db"));
        uint64_t counts[IDS], all = 0;
        for (int i = 0; i < IDS; i++) {
            char id[16];
            snprintf(id, sizeof id, "%d", i);
            const struct store_id of = step_id(id);
            struct store_version version;
            struct found found = {""};
            assert_int_equal(store_load(store, &of, &version, keep_value, &found), MESH_OK);
            all += counts[i] = version.count;
        }
        for (uint64_t i = 0; i < IDS; i++)
            assert_int_equal(counts[i], (all + IDS - 1 - i) / IDS);
        assert_true(left < size || all == SAVES);
        store_close(store, LONG_MS);
    }
}

static void rescue_after_flips(const char *name, int times)
{
    uint64_t random = 11;
    for (int i = 0; i < times; i++) {
        bring_back();
        random = random * 6364136223846793005 + 1442695040888963407;
        flip_bit(folder_path(name), (long)((random >> 20) % size_of(folder_path(name))), (int)(random >> 60) % 8);
        (void)rescue();
    }
}

TEST(rescue_recovers_intact_commits)
{
    make_store(0);
    rescue_after_flips("a.db.journal-wal", rounds_of(6, 100));
}

TEST(rescue_recovers_intact_rows)
{
    make_store(SAVES);
    rescue_after_flips("a.db", rounds_of(6, 100));
}

/* ---- Files that do not belong together ---- */

static void assert_refused(const char *words)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_int_equal(store_open(folder_path("a.db"), &store, &why), MESH_ESYSTEM);
    assert_contains(why.text, words);
}

TEST(one_file_without_the_other_is_refused)
{
    make_store(0);
    unlink(folder_path("a.db.journal"));
    assert_refused("a.db.journal is missing");
    bring_back();
    unlink(folder_path("a.db"));
    assert_refused("a.db is missing");
    bring_back();
    struct store *store;
    mesh_reason why;
    assert_int_equal(store_open(folder_path("b.db"), &store, &why), MESH_OK);
    store_close(store, LONG_MS);
    unlink(folder_path("a.db.journal-wal"));
    assert_refused("a.db.journal-wal is missing: restore it");
    assert_refused("a.db.journal-wal is missing: restore it"); /* the first attempt has not created the file */
    folder_copy(folder_path("b.db.journal"), folder_path("a.db.journal"));
    folder_copy("/dev/null", folder_path("a.db.journal-wal"));
    assert_refused("another store");
    bring_back(); /* the refused attempts have not harmed the store */
    assert_int_equal(try_open(&store), MESH_OK);
    assert_int_equal(look_at_all(store), 0);
    store_close(store, LONG_MS);
    unlink(folder_path("a.db.journal")); /* a store that was closed cleanly needs no journal */
    assert_int_equal(try_open(&store), MESH_OK);
    assert_int_equal(look_at_all(store), 0);
    store_close(store, LONG_MS);
}

/* The journal gets the -wal file of another store. That file is intact, and as long as the right one. */
TEST(a_journal_of_two_stores_is_refused)
{
    make_store(0);
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        unlink(folder_path(files[i]));
    unlink(folder_path("a.db-shm"));
    folder_copy(folder_path("a.db.journal-wal.kept"), folder_path("other-wal"));
    make_store(0);
    folder_copy(folder_path("other-wal"), folder_path("a.db.journal-wal"));
    assert_refused("a.db.journal");
    bring_back();
    struct store *store;
    assert_int_equal(try_open(&store), MESH_OK);
    assert_int_equal(look_at_all(store), 0);
    store_close(store, LONG_MS);
}

static void run_sql(const char *name, const char *statements)
{
    sqlite3 *db = NULL;
    assert_int_equal(sqlite_open(folder_path(name), SQLITE_OPEN_READWRITE, &db, &(store_reason){0}), MESH_OK);
    assert_int_equal(sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL), SQLITE_OK);
    assert_int_equal(sqlite_run(db, statements), SQLITE_OK);
    sqlite3_close(db);
}

static uint64_t count_damaged_commits(void)
{
    struct store_rescued found;
    mesh_reason why = {""};
    if (store_rescue(folder_path("a.db"), folder_path("new.db"), &found, &why) != MESH_OK)
        fail_msg("%s", why.text);
    unlink(folder_path("new.db"));
    return found.damaged_commits;
}

TEST(rescue_counts_missing_commits)
{
    make_store(0);
    assert_int_equal(count_damaged_commits(), 0);
    run_sql("a.db.journal", "DELETE FROM commits WHERE n<(SELECT min(n)+19 FROM commits) OR"
                            " n=(SELECT max(n)-1 FROM commits)");
    assert_refused("is missing");
    assert_int_equal(count_damaged_commits(), 20);
    bring_back();
    run_sql("a.db", "UPDATE store SET merged=merged+1000");
    assert_refused("is older than");
    assert_int_equal(count_damaged_commits(), 1);
    bring_back();
    unlink(folder_path("a.db.journal-wal"));
    assert_int_equal(count_damaged_commits(), 1);
    unlink(folder_path("a.db.journal"));
    assert_int_equal(count_damaged_commits(), 1);
}

/* A store with a missing file is refused even if its journal looks as if its creation had been interrupted. */
TEST(a_lost_file_is_not_taken_for_an_interrupted_creation)
{
    make_store(0);
    run_sql("a.db.journal", "PRAGMA journal_mode=DELETE");
    unlink(folder_path("a.db"));
    assert_refused("a.db is missing");
    bring_back();
    unlink(folder_path("a.db.journal-wal"));
    folder_copy("/dev/null", folder_path("a.db.journal"));
    run_sql("a.db.journal", "BEGIN EXCLUSIVE; COMMIT");
    assert_true(size_of(folder_path("a.db.journal")) > 1);
    assert_refused("a.db.journal is missing");
    bring_back(); /* keeps only the two main files, as a copy with cp would */
    unlink(folder_path("a.db-wal"));
    unlink(folder_path("a.db.journal-wal"));
    assert_refused("a.db.journal-wal is missing");
}

/* Changes a database through the store's own VFS, so that the checksums of its pages hold. */
static void edit_database(const char *name, const char *statements)
{
    sqlite3 *db;
    store_reason why = {0};
    assert_int_equal(sqlite_init(&why), MESH_OK);
    assert_int_equal(sqlite_open(folder_path(name), SQLITE_OPEN_READWRITE, &db, &why), MESH_OK);
    assert_int_equal(sqlite_run(db, statements), SQLITE_OK);
    sqlite3_close(db);
}

static int ignore_scanned(void *context, const struct store_scanned *scanned)
{
    (void)context, (void)scanned;
    return MESH_OK;
}

/* The edit simulates a row that was damaged in memory, before its page was written. */
TEST(a_damaged_row_in_an_intact_page_is_not_served)
{
    struct store *store;
    mesh_reason why = {""};
    make_store(SAVES);
    edit_database("a.db", "UPDATE states SET value=CAST('other' AS BLOB) WHERE id=CAST('7' AS BLOB)");
    assert_int_equal(try_open(&store), MESH_OK);
    assert_int_equal(look_at_all(store), 1);
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, ignore_scanned, NULL, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "wrong checksum; run `mesh rescue`"));
    store_close(store, LONG_MS);
}

/* Leaves a closed store in which the page of the process "42", and of a few others, is damaged. */
static void make_store_with_damaged_page(void)
{
    static char file[1 << 20], value[200];
    const struct store_row row = {.part = STORE_STATE, .value = {value, sizeof value}};
    struct store *store;
    assert_int_equal(try_open(&store), MESH_OK);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        memset(value, i == 42 ? '!' : '.', sizeof value);
        step_save(store,
                  &(struct store_save){.of = step_id(id), .version = step_version(1), .rows = &row, .row_count = 1},
                  MESH_OK);
    }
    store_close(store, LONG_MS);
    FILE *stream = fopen(folder_path("a.db"), "rb");
    assert_non_null(stream);
    const char *found = memmem(file, fread(file, 1, sizeof file, stream), "!!!!!!!!", 8);
    fclose(stream);
    assert_non_null(found);
    flip_bit(folder_path("a.db"), found - file, 0);
}

TEST(damage_fails_only_the_saves_of_its_page)
{
    static struct store_step steps[IDS];
    struct store *store;
    mesh_reason why;
    int failed = 0;
    make_store_with_damaged_page();
    assert_int_equal(try_open(&store), MESH_OK);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &steps[i], id, 1, "new");
    }
    for (int i = 0; i < IDS; i++)
        failed += step_await(&steps[i]) != MESH_OK;
    assert_int_equal(steps[42].outcome, MESH_ESYSTEM);
    assert_in_range(failed, 1, IDS / 3);
    step_assert(store, "7", 2, "new");
    store_read_permanent_error(store, &why);
    assert_non_null(strstr(why.text, "damaged"));
    store_close(store, LONG_MS);
}

/* A save reads no page of a table's rows, so it is acknowledged despite the damage. The merge must then not drop it. */
TEST(damage_that_only_a_merge_meets_loses_no_save)
{
    const struct store_row rows[] = {{STORE_STATE, mesh_str(""), mesh_str("new"), 0},
                                     {STORE_TABLE_ROW, {"t\0k", 3}, mesh_str("v"), 0}};
    const struct store_save save = {.of = step_id("7"),
                                    .expected = step_version(SAVES / IDS),
                                    .version = step_version(SAVES / IDS + 1),
                                    .rows = rows,
                                    .row_count = 2,
                                    .generation = 1};
    struct store *store;
    struct store_rescued found;
    mesh_reason why = {""};
    make_store(SAVES);
    flip_bit(folder_path("a.db"), (DATABASE_ROOT_ITEMS - 1) * VFS_PAGE_BYTES + 100, 0);
    assert_int_equal(try_open(&store), MESH_OK);
    step_save(store, &save, MESH_OK);
    assert_int_equal(store_settle(store, &why), MESH_ESYSTEM);
    assert_contains(why.text, "run `mesh rescue`");
    assert_int_equal(store_close_or_abandon(store, LONG_MS), MESH_ESYSTEM);
    assert_int_equal(store_rescue(folder_path("a.db"), folder_path("b.db"), &found, &why), MESH_OK);
    store = step_open_store(folder_path("b.db"));
    struct found row = {""};
    assert_int_equal(store_find(store, &save.of, STORE_STATE, mesh_str(""), NULL, keep_value, &row), MESH_OK);
    assert_string_equal(row.value, "new");
    store_close(store, LONG_MS);
}

/* Opens the engine, and tries to commit the batch once. That attempt fails when it writes to the journal. */
static struct file *fail_first_write(struct store_save *batch)
{
    void *engine = NULL;
    store_reason why = {0};
    make_store_with_damaged_page();
    assert_int_equal(file_engine.open(folder_path("a.db"), &engine, &why), MESH_OK);
    struct file *f = engine;
    assert_int_equal(sqlite_run(f->journal.db, "PRAGMA query_only=1"), SQLITE_OK);
    assert_int_equal(file_commit(f, batch, false, &why), MESH_ESYSTEM);
    assert_int_equal(sqlite_run(f->journal.db, "PRAGMA query_only=0"), SQLITE_OK);
    return f;
}

TEST(damage_does_not_stop_the_retry_of_a_failed_write)
{
    struct store_save sound = {.of = step_id("7"), .expected = step_version(1), .version = step_version(2)};
    struct store_save damaged = {
        .next = &sound, .of = step_id("42"), .expected = step_version(1), .version = step_version(2)};
    struct file *f = fail_first_write(&damaged);
    const int error = file_commit(f, &damaged, true, &(store_reason){0});
    file_engine.close(f);
    assert_int_equal(error, MESH_OK);
    assert_int_equal(damaged.outcome, MESH_ESYSTEM);
    assert_int_equal(sound.outcome, MESH_OK);
}

/*
 * The test changes the save's id to simulate damage that appears between two attempts. An attempt can fail after its
 * write has succeeded, so the journal may already have the save.
 */
TEST(a_save_that_the_journal_may_have_is_not_failed_for_damage)
{
    struct store_save save = {.of = step_id("7"), .expected = step_version(1), .version = step_version(2)};
    struct file *f = fail_first_write(&save);
    f->journal.failed = false;
    save.of = step_id("42");
    for (int i = 0; i < 2; i++)
        assert_int_equal(file_commit(f, &save, true, &(store_reason){0}), MESH_ESYSTEM);
    file_engine.close(f);
}

TEST(a_side_file_that_cannot_be_read_is_not_taken_for_absent)
{
    make_store(SAVES);
    assert_int_equal(symlink("a.db-wal", folder_path("a.db-wal")), 0);
    assert_refused("a.db-wal cannot be read");
}

TEST(a_newer_format_is_refused)
{
    make_store(SAVES);
    flip_bit(folder_path("a.db"), 63, 2); /* changes the format number from 3 to 7 */
    assert_refused("newer version of Mesh");
}

/* SQLite reads overflow pages in parts since version 3.45. The test does so itself, to fail with any version. */
TEST(a_read_of_any_size_verifies_its_pages)
{
    enum { PAGE = VFS_PAGE_BYTES, DAMAGED = 3 * PAGE };
    static const struct {
        int offset, len;
    } reads[] = {{DAMAGED, 4}, {DAMAGED, PAGE - VFS_SUM_BYTES}, {DAMAGED + 3000, 10}, {DAMAGED - PAGE, 2 * PAGE}};
    uint8_t pages[DAMAGED + PAGE], part[2 * PAGE];
    sqlite3 *db = NULL;
    make_store(SAVES);
    assert_int_equal(sqlite_init(&(store_reason){0}), MESH_OK);
    assert_int_equal(sqlite_open(folder_path("a.db"), SQLITE_OPEN_READWRITE, &db, &(store_reason){0}), MESH_OK);
    sqlite3_file *file = sqlite_main_file(db);
    for (int at = 0; at <= DAMAGED; at += PAGE)
        assert_int_equal(file->pMethods->xRead(file, pages + at, PAGE, at), SQLITE_OK);
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
        const uint8_t *intact = &pages[DAMAGED + 2000], flipped = *intact ^ 1;
        assert_int_equal(file->pMethods->xWrite(file, &flipped, 1, intact - pages), SQLITE_OK);
        assert_int_equal(file->pMethods->xRead(file, part, reads[i].len, reads[i].offset), SQLITE_IOERR_DATA);
        assert_int_equal(file->pMethods->xWrite(file, intact, 1, intact - pages), SQLITE_OK);
        assert_int_equal(file->pMethods->xRead(file, part, reads[i].len, reads[i].offset), SQLITE_OK);
        assert_memory_equal(part, pages + reads[i].offset, (size_t)reads[i].len);
    }
    sqlite3_close(db);
}

TEST(a_backup_names_the_damaged_store)
{
    struct store *store;
    mesh_reason why = {""};
    make_store(SAVES);
    flip_bit(folder_path("a.db"), (long)size_of(folder_path("a.db")) - 100, 0);
    assert_int_equal(try_open(&store), MESH_OK);
    assert_int_equal(store_copy(store, folder_path("copy.db"), &why), MESH_ESYSTEM);
    store_close(store, LONG_MS);
    assert_non_null(strstr(why.text, "/a.db: the file is damaged"));
}

static void zero_sector(const char *name, long offset)
{
    FILE *file = fopen(folder_path(name), "r+b");
    assert_non_null(file);
    assert_int_equal(fseek(file, offset, SEEK_SET), 0);
    assert_int_equal(fwrite((char[SECTOR]){0}, SECTOR, 1, file), 1);
    assert_int_equal(fclose(file), 0);
}

/*
 * The last sector of a page holds its checksum. With that sector zeroed, the page looks as if another program had
 * written it.
 */
TEST(a_zeroed_sector_hides_no_state)
{
    int unread = 0;
    make_store(SAVES);
    for (long end = (long)size_of(folder_path("a.db")); end > 0; end -= VFS_PAGE_BYTES) {
        struct store *store;
        bring_back();
        zero_sector("a.db", end - SECTOR);
        if (try_open(&store) != MESH_OK)
            continue;
        unread += look_at_all(store);
        store_close(store, 0);
    }
    assert_true(unread > 0);
}

/* SQLite notices only the loss of whole pages, and fills a partial one with zeros. */
TEST(a_truncated_page_is_refused)
{
    make_store(SAVES);
    assert_int_equal(truncate(folder_path("a.db"), (off_t)size_of(folder_path("a.db")) - 20), 0);
    assert_refused("a.db is damaged: its end is missing");
    (void)rescue();
}

TEST(intact_pages_may_lack_checksums_and_end_in_zeros)
{
    uint8_t page[VFS_PAGE_BYTES];
    make_store(SAVES);
    edit_database("a.db", "PRAGMA secure_delete=FAST; DELETE FROM states WHERE id<CAST('3' AS BLOB);"
                          "CREATE TABLE zeros(value); INSERT INTO zeros VALUES(zeroblob(900)), (zeroblob(9000))");
    FILE *file = fopen(folder_path("a.db"), "rb");
    assert_non_null(file);
    while (fread(page, sizeof page, 1, file) == 1) {
        memset(page + VFS_PAGE_BYTES - VFS_SUM_BYTES, 0, VFS_SUM_BYTES);
        assert_int_equal(vfs_verify_page(page, 0), VFS_PAGE_UNCHECKED);
    }
    fclose(file);
}

/*
 * An overflow page begins with the number of the next page. In a file beyond 128 GiB, the first byte of that number can
 * equal the type of a b-tree page.
 */
TEST_WITH(an_overflow_page_of_a_huge_file_may_end_in_zeros, NULL, NULL)
{
    uint64_t random = 1;
    for (unsigned i = 0; i < 4096; i++) {
        uint8_t page[VFS_PAGE_BYTES] = {(uint8_t)(i / 256), 0, 0, (uint8_t)i};
        for (size_t at = 4; at < VFS_PAGE_BYTES / 2; at++) {
            random = random * 48271 % INT32_MAX;
            page[at] = (uint8_t)random;
        }
        assert_int_equal(vfs_verify_page(page, 0), VFS_PAGE_UNCHECKED);
    }
}

/* The zeroed first sector held the salts of both the -wal file's header and its first frame. */
TEST(rescue_recovers_the_commits_after_a_zeroed_header)
{
    make_store(0);
    zero_sector("a.db.journal-wal", 0);
    assert_refused("a.db.journal-wal");
    assert_int_equal(rescue(), 0);
}

/* ---- Damage near the end of the journal ---- */

enum { WAL_FRAME = 24 + VFS_PAGE_BYTES, LAST_SAVES = 8 };

/* Leaves the files of a store that was killed after saving a state of this size several times. Sets ends[n] to the
 * size of the journal's -wal file after n + 1 saves. */
static void make_killed_store(size_t state_bytes, long ends[LAST_SAVES])
{
    static char value[5 * VFS_PAGE_BYTES];
    const struct store_row row = {.part = STORE_STATE, .value = {memset(value, 'x', state_bytes), state_bytes}};
    struct store *store;
    file_idle_ms = LONG_MS; /* keeps merges from changing the files while they are copied */
    assert_int_equal(store_open(folder_path("live.db"), &store, &(mesh_reason){""}), MESH_OK);
    for (uint64_t n = 0; n < LAST_SAVES; n++) {
        const struct store_save save = {.of = step_id("a"),
                                        .expected = step_version(n),
                                        .version = step_version(n + 1),
                                        .rows = &row,
                                        .row_count = 1};
        step_save(store, &save, MESH_OK);
        ends[n] = (long)size_of(folder_path("live.db.journal-wal"));
    }
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char live[64], kept[64];
        snprintf(live, sizeof live, "live%s", files[i] + 1);
        snprintf(kept, sizeof kept, "%s.kept", files[i]);
        folder_copy(folder_path(live), folder_path(kept));
    }
    store_close(store, LONG_MS);
}

/* Restores the killed store, and overwrites a part of the journal's -wal file. */
static void overwrite_journal(long from, long to, int byte)
{
    bring_back();
    FILE *file = fopen(folder_path("a.db.journal-wal"), "r+b");
    assert_non_null(file);
    assert_int_equal(fseek(file, from, SEEK_SET), 0);
    for (long at = from; at < to; at++)
        putc_unlocked(byte, file);
    assert_int_equal(fclose(file), 0);
}

static uint64_t count_saves_in(const char *name)
{
    struct store *store;
    struct store_version version;
    const struct store_id of = step_id("a");
    mesh_reason why = {""};
    if (store_open(folder_path(name), &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    assert_int_equal(store_load(store, &of, &version, keep_value, &(struct found){""}), MESH_OK);
    store_close(store, 0);
    return version.count;
}

/*
 * Asserts that damage before the last commit is detected, since a commit that has a successor must have been complete.
 * The damage spares the last page of the last commit.
 */
static void assert_damage_is_found(size_t state_bytes)
{
    static const long sizes[] = {SECTOR, 4096, 8192};
    long ends[LAST_SAVES];
    make_killed_store(state_bytes, ends);
    const long last = ends[LAST_SAVES - 2], end = ends[LAST_SAVES - 1];
    for (long header = last - 3L * WAL_FRAME; header < last; header += WAL_FRAME)
        for (size_t i = 0; i < 2 * sizeof sizes / sizeof *sizes; i++) {
            const long size = sizes[i / 2], from = header / size * size;
            if (from + size > end - WAL_FRAME)
                continue;
            overwrite_journal(from, from + size, i % 2 == 0 ? 0 : 0xa5);
            assert_refused("a.db.journal-wal: the file is damaged");
            if (header == last - WAL_FRAME && i == 0)
                assert_true(count_damaged_commits() > 0);
        }
}

TEST(damage_before_a_small_last_commit_is_found)
{
    assert_damage_is_found(10);
}

TEST(damage_before_a_large_last_commit_is_found)
{
    assert_damage_is_found((size_t)2 * VFS_PAGE_BYTES);
}

/* Without the lost header, the remaining frame headers look like those of a single torn commit. */
TEST(rescue_recovers_the_commit_after_a_lost_frame_header)
{
    long ends[LAST_SAVES];
    make_killed_store(10, ends);
    overwrite_journal(ends[LAST_SAVES - 2] - WAL_FRAME, ends[LAST_SAVES - 2] - VFS_PAGE_BYTES, 0);
    assert_refused("a.db.journal-wal: the file is damaged");
    assert_int_equal(store_rescue(folder_path("a.db"), folder_path("new.db"), &(struct store_rescued){0}, NULL),
                     MESH_OK);
    assert_int_equal(count_saves_in("new.db"), LAST_SAVES);
}

/* Only the end of the last page shows that the commit before it was complete. */
TEST(damage_across_the_last_two_commits_is_found)
{
    long ends[LAST_SAVES];
    make_killed_store(10, ends);
    overwrite_journal(ends[LAST_SAVES - 2] - SECTOR, ends[LAST_SAVES - 1] - SECTOR, 0);
    assert_refused("a.db.journal-wal: the file is damaged");
}

TEST(a_last_commit_may_lack_any_sector)
{
    long ends[LAST_SAVES];
    make_killed_store(VFS_PAGE_BYTES, ends);
    const long last = ends[LAST_SAVES - 2], end = ends[LAST_SAVES - 1];
    for (long from = last; from < end; from += rounds_of(WAL_FRAME / 2, SECTOR)) {
        overwrite_journal(from, from + SECTOR < end ? from + SECTOR : end, 0);
        assert_in_range(count_saves_in("a.db"), LAST_SAVES - 1, LAST_SAVES);
    }
}

/*
 * A sector boundary splits this frame's header just before its salts. The sector before the boundary still has the
 * fields of an older frame.
 */
TEST(an_old_commit_field_in_a_torn_header_ends_no_commit)
{
    enum { HEADER = 32 + 41 * WAL_FRAME, SALTS = HEADER + 8 };
    static_assert(SALTS % SECTOR == 0, "the header is split");
    long ends[LAST_SAVES];
    make_killed_store((size_t)5 * VFS_PAGE_BYTES, ends);
    uint64_t saves = 0;
    while (saves < LAST_SAVES - 1 && ends[saves] <= HEADER)
        saves++;
    assert_true(ends[saves] > HEADER + WAL_FRAME);
    overwrite_journal(HEADER, SALTS, 3);
    assert_int_equal(truncate(folder_path("a.db.journal-wal"), ends[saves]), 0);
    assert_int_equal(count_saves_in("a.db"), saves);
}

int main(void)
{
    journal_preallocate_bytes = 0; /* a flipped bit in preallocated space would test nothing */
    return cases_run(NULL, NULL);
}
