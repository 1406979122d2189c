/*
 * Tests that a file store is either complete or refused, whichever of its files are missing, stale or foreign.
 *
 * The files are taken from many moments of four *lineages*: a store, a fork of it, another store and a backup. A
 * combination may open only if one lineage had all its files. It must then have every save that was answered before the
 * newest of those files was written. A refusal changes nothing, and `mesh rescue` gets past it. A long test run tries a
 * third of the combinations in the release build.
 */
#include <dirent.h>
#include <malloc.h>
#include <sched.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/file/sqlite/vfs.h"
#include "store/file/sqlite/wal.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/disk.h"
#include "support/store/folder.h"
#include "unit/store/file/workload.h"

enum { FILES = 4, VERSIONS_MAX = 128, MOMENTS_MAX = 256, FIRST_RUN = SAVES_PER_MERGE + 2 };
enum { ORIGINAL = 1, FORK = 2, OTHER = 4, BACKUP = 8, ANY = 15 }; /* a bit for each lineage */

/* A long test run tries one in LONG_STRIDE combinations. */
#ifdef MESH_PERTURB
enum { LONG_STRIDE = 61 }; /* under a sanitizer */
#else
enum { LONG_STRIDE = 3 };
#endif

static const char *const names[FILES] = {"a.db", "a.db-wal", "a.db.journal", "a.db.journal-wal"};

/* The contents that a file had at some time. Version 0 is the missing file. */
struct version {
    uint8_t *bytes;
    size_t len;
    size_t promised; /* the number of answered saves when the file first had these contents */
    unsigned lineages;
};

struct moment {
    size_t of[FILES]; /* the index of each file's version */
};

static struct version versions[FILES][VERSIONS_MAX];
static size_t version_counts[FILES];
static struct moment moments[MOMENTS_MAX];
static size_t moment_count;

/* ---- Files ---- */

static struct version read_file(const char *name)
{
    struct stat s;
    FILE *file = fopen(folder_path(name), "rb");
    if (file == NULL)
        return (struct version){0};
    assert_int_equal(fstat(fileno(file), &s), 0);
    struct version v = {.bytes = malloc((size_t)s.st_size + 1)};
    v.len = fread(v.bytes, 1, (size_t)s.st_size, file);
    fclose(file);
    return v;
}

static void write_file(const char *name, const struct version *v)
{
    FILE *file = fopen(folder_path(name), "wb");
    assert_non_null(file);
    assert_int_equal(fwrite(v->bytes, 1, v->len, file), v->len);
    assert_int_equal(fclose(file), 0);
}

static bool is_same(const struct version *a, const struct version *b)
{
    return a->bytes == NULL || b->bytes == NULL ? a->bytes == b->bytes
                                                : a->len == b->len && memcmp(a->bytes, b->bytes, a->len) == 0;
}

static void remove_files(void)
{
    DIR *folder = opendir(folder_path(""));
    assert_non_null(folder);
    for (const struct dirent *d; (d = readdir(folder)) != NULL;)
        unlink(folder_path(d->d_name));
    closedir(folder);
}

/* ---- Verdicts ---- */

/* Rescues a.db, and opens the new store. */
static struct file *rescue(uint64_t *damaged)
{
    struct store_rescued found;
    mesh_reason why = {""};
    unlink(folder_path("new.db"));
    unlink(folder_path("new.db.journal"));
    if (store_rescue(folder_path("a.db"), folder_path("new.db"), &found, &why) != MESH_OK)
        fail_msg("%s%s", story, why.text);
    *damaged = found.damaged_rows + found.damaged_commits;
    return open_store("new.db");
}

/*
 * Opens a.db and returns it. If it is refused, asserts that the reason contains `words` and a remedy, and returns NULL.
 */
static struct file *try_open(const char *words)
{
    void *f = NULL;
    store_reason why = {0};
    const uint64_t before = disk_checksum("a");
    if (file_engine.open(folder_path("a.db"), &f, &why) == MESH_OK)
        return f;
    if (strstr(why.text, words) == NULL ||
        (strstr(why.text, ": restore") == NULL && strstr(why.text, ": remove") == NULL))
        fail_msg("%s\"%s\" lacks \"%s\", or a remedy", story, why.text, words);
    if (disk_checksum("a") != before)
        fail_msg("%sthe files have changed: %s", story, why.text);
    return NULL;
}

static void assert_refused(const char *words)
{
    uint64_t damaged;
    assert_null(try_open(words));
    file_engine.close(rescue(&damaged));
    assert_true(damaged > 0);
}

static void assert_opens(size_t saves)
{
    struct file *f = open_store("a.db");
    assert_int_equal(count_saves(f, saves), saves);
    file_engine.close(f);
}

/* ---- All combinations ---- */

static void keep_moment(unsigned lineage, size_t promised)
{
    assert_true(moment_count < MOMENTS_MAX);
    for (size_t i = 0; i < FILES; i++) {
        struct version v = read_file(names[i]);
        size_t n = 0;
        while (n < version_counts[i] && !is_same(&versions[i][n], &v))
            n++;
        assert_true(n < VERSIONS_MAX);
        struct version *kept = &versions[i][n];
        if (n == version_counts[i]) {
            *kept = (struct version){v.bytes, v.len, promised, 0};
            version_counts[i]++;
        } else {
            free(v.bytes);
        }
        kept->promised = v.len == 0 ? 0 : promised < kept->promised ? promised : kept->promised;
        kept->lineages |= v.len == 0 ? ANY : lineage;
        moments[moment_count].of[i] = n;
    }
    moment_count++;
}

/*
 * Records the files as a kill would leave them: after each answered save, after each write to the table, and at the
 * end.
 */
static void keep_moments(struct history h, unsigned lineage)
{
    unsigned table = 0;
    for (size_t step = 1; step <= h.count; step++) {
        const struct history_step *s = &h.steps[step - 1];
        if (s->kind == HISTORY_NAME && strcmp(s->name, "a.db") == 0)
            table = s->file;
        const bool is_table = s->kind == HISTORY_WRITE && s->file == table;
        if (step <= h.first || (s->kind != HISTORY_PROMISE && !is_table && step != h.count))
            continue;
        disk_restart(&h, step, HISTORY_KILL);
        if (access(folder_path("a.db-journal"), F_OK) != 0)
            keep_moment(lineage, history_promised(&h, step));
    }
    history_fini(&h);
}

static void lay_out(const struct moment *m)
{
    remove_files();
    for (size_t i = 0; i < FILES; i++)
        if (m->of[i] != 0)
            write_file(names[i], &versions[i][m->of[i]]);
}

static void continue_from(const struct moment *m, size_t saves, unsigned lineage)
{
    lay_out(m);
    disk_reset();
    disk_promise(FIRST_RUN);
    forked_at = lineage == FORK ? FIRST_RUN : SIZE_MAX;
    keep_moments(run(FIRST_RUN, saves), lineage);
}

static void make_moments(void)
{
    keep_moment(ANY, 0);
    keep_moments(run(0, FIRST_RUN), ORIGINAL | FORK);
    const struct moment closed = moments[moment_count - 1];
    continue_from(&closed, SAVES_PER_MERGE + 1, ORIGINAL);
    disk_stop_recording();
    struct file *f = open_store("a.db");
    assert_int_equal(file_copy(f, folder_path("backup.db"), &(store_reason){0}), MESH_OK);
    file_engine.close(f);
    assert_int_equal(rename(folder_path("backup.db"), folder_path("a.db")), 0);
    assert_int_equal(unlink(folder_path("a.db.journal")), 0);
    keep_moment(BACKUP, FIRST_RUN + SAVES_PER_MERGE + 1);
    continue_from(&closed, 2, FORK);
    remove_files();
    disk_reset();
    forked_at = 0;
    keep_moments(run(0, 1), OTHER);
    disk_stop_recording();
}

static void free_moments(void)
{
    for (size_t i = 0; i < FILES; i++)
        while (version_counts[i] > 0)
            free(versions[i][--version_counts[i]].bytes);
    moment_count = 0;
}

/* Checks that a combination of file versions is complete or refused. Returns whether it opens. */
static bool judge(const struct moment *m, bool rescues)
{
    unsigned lineages = ANY;
    size_t promised = 0;
    for (size_t i = 0; i < FILES; i++) {
        const struct version *v = &versions[i][m->of[i]];
        lineages &= v->lineages;
        promised = v->promised > promised ? v->promised : promised;
    }
    snprintf(story, sizeof story, "versions %zu, %zu, %zu, %zu: ", m->of[0], m->of[1], m->of[2], m->of[3]);
    forked_at = lineages == FORK ? FIRST_RUN : lineages == OTHER ? 0 : SIZE_MAX;
    lay_out(m);
    struct file *f = try_open(folder_path("a.db"));
    if (f == NULL) {
        if (rescues)
            assert_refused("");
        return false;
    }
    if (lineages == 0)
        fail_msg("%sfiles of different stores open together", story);
    count_saves(f, promised);
    file_engine.close(f);
    return true;
}

FIXTURE(set_up, folder_remove)

TEST(every_combination_is_complete_or_refused)
{
    make_moments();
    for (size_t i = 0; i < moment_count; i += (size_t)rounds_of(5, 1))
        assert_true(judge(&moments[i], false));
    /* Pairs the table's half-written main file with its next -wal file, which continues it. */
    for (size_t i = 0; i < moment_count; i++) {
        struct moment m = moments[i];
        m.of[1] = (m.of[1] + 1) % version_counts[1];
        judge(&m, false);
    }
    /* Most combinations are wrong in several ways, so those that are close to a real moment get their own sample. */
    for (int i = 0; i < rounds_scaled(300, 8000, 3); i++) {
        struct moment m = moments[draw() % moment_count];
        const struct moment *other = &moments[draw() % 3 == 0 ? 0 : draw() % moment_count];
        for (uint64_t files = 1 + draw() % 14, n = 0; n < FILES; n++)
            m.of[n] = (files >> n & 1) != 0 ? other->of[n] : m.of[n];
        judge(&m, i % 8 == 0);
    }
    const size_t all = version_counts[0] * version_counts[1] * version_counts[2] * version_counts[3];
    for (size_t n = 0; n < all; n += (size_t)rounds_of(4001, LONG_STRIDE)) {
        struct moment m;
        for (size_t i = 0, rest = n; i < FILES; rest /= version_counts[i++])
            m.of[i] = rest % version_counts[i];
        judge(&m, false);
    }
    free_moments();
}

/* Returns the offset of the last committed page in a -wal file, or 0. */
static size_t find_last_page(const struct version *wal)
{
    struct wal_index index;
    size_t last = 0;
    if (wal->len == 0)
        return 0;
    FILE *file = fmemopen(wal->bytes, wal->len, "rb");
    assert_true(wal_read_index(file, &index));
    for (size_t i = 0; i < index.count; i++)
        last = index.items[i].offset > last ? index.items[i].offset : last;
    free(index.items);
    fclose(file);
    return last;
}

/*
 * A power cut during a merge can leave the same checksum error, so the store opens if it can repeat that merge from the
 * journal.
 */
TEST(a_wrong_bit_in_the_last_merge_loses_nothing)
{
    size_t opened = 0, refused = 0;
    make_moments();
    for (size_t i = 0; i < moment_count; i++) {
        const struct version *wal = &versions[1][moments[i].of[1]];
        const size_t page = find_last_page(wal);
        if (page == 0 || wal->promised == 0)
            continue;
        uint8_t *byte = wal->bytes + page + draw() % VFS_PAGE_BYTES;
        const uint8_t intact = *byte;
        *byte ^= (uint8_t)(1U << draw() % 8);
        if (judge(&moments[i], false))
            opened++;
        else
            refused++;
        *byte = intact;
    }
    assert_true(opened > 0 && refused > 0);
    free_moments();
}

/* ---- Operators' actions ---- */

/* Leaves the files of a store that was closed after FIRST_RUN saves, and killed after `more`. */
static void make_killed_store(size_t more)
{
    struct history h = run(0, FIRST_RUN);
    history_fini(&h);
    disk_reset();
    struct file *f = open_store("a.db");
    assert_int_equal(file_copy(f, folder_path("backup.db"), &(store_reason){0}), MESH_OK);
    for (size_t n = 0; n < more; n++)
        save_nth(f, FIRST_RUN + n);
    h = disk_take_history();
    file_engine.close(f);
    disk_restart(&h, h.count, HISTORY_KILL);
    history_fini(&h);
    disk_stop_recording();
}

TEST(the_two_databases_alone_are_refused)
{
    make_killed_store(1);
    assert_int_equal(unlink(folder_path("a.db-wal")), 0);
    assert_int_equal(unlink(folder_path("a.db.journal-wal")), 0);
    assert_refused("a.db.journal-wal is missing");
    check_integrity("a.db.journal");
    assert_refused("a.db.journal-wal is missing");
    folder_copy("/dev/null", folder_path("a.db.journal-wal"));
    assert_refused("a.db.journal-wal is empty");
    assert_int_equal(unlink(folder_path("a.db.journal")), 0);
    assert_refused("a.db.journal is missing");
}

TEST(a_backup_opens_only_without_the_old_files)
{
    uint64_t damaged;
    make_killed_store(1);
    folder_copy(folder_path("backup.db"), folder_path("a.db"));
    assert_refused("a.db.journal is the journal of another store");
    struct file *f = rescue(&damaged);
    assert_int_equal(count_saves(f, 0), FIRST_RUN);
    file_engine.close(f);
    assert_int_equal(unlink(folder_path("a.db.journal")), 0);
    assert_refused("a.db.journal is missing, but its -wal file has data");
    assert_int_equal(unlink(folder_path("a.db.journal-wal")), 0);
    assert_opens(FIRST_RUN);
}

/* A backup begins by removing its temporary file, which here has the name of the store itself. */
TEST(a_backup_does_not_remove_its_source)
{
    disk_stop_recording();
    struct file *f = open_store("b.part");
    save_nth(f, 0);
    assert_int_equal(file_copy(f, folder_path("b"), &(store_reason){0}), MESH_EINVAL);
    file_engine.close(f);
    f = open_store("b.part");
    count_saves(f, 1);
    file_engine.close(f);
}

/* SQLite would roll back the interrupted first start, and thereby truncate the restored backup to nothing. */
TEST(a_backup_beside_an_interrupted_first_start_is_not_erased)
{
    struct history h = run(0, FIRST_RUN);
    struct file *f = open_store("a.db");
    assert_int_equal(file_copy(f, folder_path("backup.db"), &(store_reason){0}), MESH_OK);
    file_engine.close(f);
    int refusals = 0;
    size_t started = h.first;
    while (h.steps[started].kind != HISTORY_PROMISE)
        started++;
    for (size_t step = h.first; step < started; step += (size_t)rounds_of(2, 1)) {
        snprintf(story, sizeof story, "kill at step %zu: ", step);
        disk_restart(&h, step, HISTORY_KILL);
        folder_copy(folder_path("backup.db"), folder_path("a.db"));
        f = try_open(folder_path("a.db"));
        refusals += f == NULL;
        if (f != NULL) {
            count_saves(f, FIRST_RUN);
            file_engine.close(f);
        }
    }
    assert_true(refusals > 0);
    history_fini(&h);
}

static void lay_out_vector(void)
{
    remove_files();
    folder_copy_vector("2.db", "a.db");
}

TEST(a_store_without_stamps_is_verified_too)
{
    disk_stop_recording();
    has_old_saves = true;
    lay_out_vector();
    check_integrity("a.db");
    check_integrity("a.db.journal");
    struct file *f = open_store("a.db");
    count_saves(f, 0);
    assert_int_equal(file_copy(f, folder_path("backup.db"), &(store_reason){0}), MESH_OK);
    file_engine.close(f);
    const struct version backup = read_file("backup.db");
    lay_out_vector();
    write_file("a.db", &backup);
    free(backup.bytes);
    assert_refused("a.db-wal is from another moment"); /* the -wal file has another format than the backup */
    folder_copy(MESH_VECTORS "/store/2-closed.db", folder_path("a.db"));
    assert_refused("a.db is a backup or from another store");
    lay_out_vector();
    assert_int_equal(unlink(folder_path("a.db.journal-wal")), 0);
    assert_refused("a.db.journal-wal is missing");
}

/* Runs statements as the sqlite3 program does, and returns the open connection. */
static sqlite3 *run_sql(const char *name, const char *statements)
{
    sqlite3 *db = NULL;
    assert_int_equal(sqlite3_open(folder_path(name), &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, statements, NULL, NULL, NULL), SQLITE_OK);
    return db;
}

/* VACUUM removes all page checksums, so their absence does not prove that sqlite3 has checkpointed the -wal file. */
TEST(a_vacuum_does_not_hide_a_lost_wal_file)
{
    disk_stop_recording();
    has_old_saves = true;
    lay_out_vector();
    sqlite3_close(run_sql("a.db.journal", "VACUUM"));
    assert_opens(0);
    lay_out_vector();
    assert_int_equal(unlink(folder_path("a.db.journal-wal")), 0);
    sqlite3_close(run_sql("a.db.journal", "VACUUM"));
    assert_refused("a.db.journal-wal is missing");
}

/*
 * A -wal file without the store's metadata row, such as one from an earlier version of Mesh, has neither a store id nor
 * a stamp to compare.
 */
TEST(a_wal_file_without_the_store_row_is_refused)
{
    make_killed_store(SAVES_PER_MERGE + 2); /* enough saves for a checkpoint of the journal */
    assert_int_equal(unlink(folder_path("a.db.journal-wal")), 0);
    sqlite3 *db = run_sql("a.db.journal", "PRAGMA user_version=3");
    assert_int_equal(sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL), SQLITE_OK);
    sqlite3_close(db);
    assert_refused("a.db.journal-wal is from another moment");
}

static sqlite3 *lock_holder;

static int unlock_instead_of_sleeping(sqlite3_vfs *vfs, int us)
{
    (void)vfs;
    sqlite3_close(lock_holder);
    lock_holder = NULL;
    return us;
}

/* Any SQLite reader holds an exclusive lock while it closes the database. */
TEST(a_start_waits_for_a_reader_of_the_table)
{
    make_killed_store(1);
    lock_holder = run_sql("a.db", "PRAGMA locking_mode=EXCLUSIVE; SELECT id FROM store");
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    const sqlite3_vfs before = *vfs;
    vfs->xSleep = unlock_instead_of_sleeping;
    struct file *f = open_store("a.db");
    vfs->xSleep = before.xSleep;
    assert_null(lock_holder);
    count_saves(f, FIRST_RUN + 1);
    file_engine.close(f);
}

/* ---- Permissions ---- */

static void assert_mode(const char *name, mode_t mode)
{
    struct stat s;
    assert_int_equal(stat(folder_path(name), &s), 0);
    if ((s.st_mode & 0777) != mode)
        fail_msg("%s has the mode %o, not %o", name, s.st_mode & 0777, mode);
}

/* Opens, backs up and rescues a.db, and asserts that all resulting files have this mode. */
static void assert_all_modes(mode_t mode)
{
    uint64_t damaged;
    file_engine.close(rescue(&damaged));
    assert_mode("new.db", mode);
    assert_mode("new.db.journal", mode);
    struct file *f = open_store("a.db");
    for (size_t i = 0; i < FILES; i++)
        assert_mode(names[i], mode);
    assert_mode("a.db-shm", mode);
    assert_int_equal(file_copy(f, folder_path("copy.db"), &(store_reason){0}), MESH_OK);
    assert_mode("copy.db", mode);
    file_engine.close(f);
}

static void make_store_of_mode(mode_t mode)
{
    make_killed_store(1);
    for (size_t i = 0; i < FILES; i++)
        assert_int_equal(chmod(folder_path(names[i]), mode), 0);
}

TEST(a_new_store_is_private_under_any_umask)
{
    const mode_t before = umask(0);
    file_engine.close(open_store("a.db"));
    assert_all_modes(0600);
    umask(before);
}

TEST(a_start_removes_the_access_of_others_and_keeps_that_of_the_group)
{
    make_store_of_mode(0664);
    assert_all_modes(0660);
}

TEST(no_file_is_more_accessible_than_the_table)
{
    make_store_of_mode(0644);
    assert_int_equal(chmod(folder_path("a.db"), 0600), 0);
    assert_all_modes(0600);
}

struct backup_job {
    struct file *file;
    char path[PATH_MAX];
    int error;
};

static void *run_backup(void *arg)
{
    struct backup_job *job = arg;
    job->error = file_copy(job->file, job->path, &(store_reason){0});
    return NULL;
}

TEST(a_backup_in_progress_keeps_its_file)
{
    pthread_t thread;
    store_reason why = {0};
    file_engine.close(open_store("c.db"));
    folder_copy(folder_path("c.db"), folder_path("b.db.part")); /* as an interrupted backup leaves it */
    struct backup_job job = {.file = open_store("a.db")};
    snprintf(job.path, sizeof job.path, "%s", folder_path("b.db"));
    disk.table_hangs = true;
    assert_int_equal(pthread_create(&thread, NULL, run_backup, &job), 0);
    while (disk.hanging == 0)
        sched_yield();
    disk.read_only = true; /* so that a second writer fails instead of hanging too */
    const int second = file_copy(job.file, job.path, &why);
    const int rescue = store_rescue(folder_path("c.db"), job.path, &(struct store_rescued){0}, &(mesh_reason){""});
    disk.read_only = false;
    disk.table_hangs = false;
    pthread_join(thread, NULL);
    assert_int_equal(job.error, MESH_OK);
    assert_true(second == MESH_EINVAL && rescue == MESH_EINVAL);
    assert_non_null(strstr(why.text, "another backup or rescue"));
    file_engine.close(open_store("b.db"));
    file_engine.close(job.file);
}

int main(void)
{
    mallopt(M_MMAP_THRESHOLD, 1 << 20); /* otherwise calloc clears megabytes each time a store is opened */
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    disk_install();
    return cases_run(NULL, NULL);
}
