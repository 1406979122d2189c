/* Tests of the file store: recovery after kills, backups, invalid paths, deleted files and locking. */
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "store/file/database/database.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/file/sqlite/vfs.h"
#include "store/front.h"
#include "store/page.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/files.h"
#include "support/rounds.h"
#include "support/shortage.h"
#include "support/store/folder.h"
#include "support/store/steps.h"
#include "unit/store/common.h"

enum { LONG_MS = 60000 };

static struct store *open_file(void)
{
    return step_open_store(folder_path("a.db"));
}

/* Asserts that opening a store fails, with a reason that contains `words`. */
static void assert_refused(const char *path, const char *words)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_int_not_equal(store_open(path, &store, &why), MESH_OK);
    assert_contains(why.text, words);
}

/* ---- The program is killed ---- */

/* Runs fn on the store in a child process, which is killed when fn returns. */
static void in_killed_program(void (*fn)(struct store *store))
{
    const pid_t pid = fork();
    if (pid == 0) {
        fn(open_file());
        kill(getpid(), SIGKILL);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

static uint64_t saves_before_kill;

static void save_ten_ids(struct store *store)
{
    for (uint64_t i = 0; i < 100; i++) {
        char id[16], value[16];
        snprintf(id, sizeof id, "%d", (int)(i % 10));
        snprintf(value, sizeof value, "%d", (int)(saves_before_kill + i));
        if (step_do(store, id, (saves_before_kill + i) / 10, value) != MESH_OK)
            _exit(1);
    }
}

static void acknowledged_saves_survive_a_kill(void **state)
{
    (void)state;
    for (saves_before_kill = 0; saves_before_kill < 500; saves_before_kill += 100) {
        in_killed_program(save_ten_ids);
        struct store *store = open_file();
        for (int i = 0; i < 10; i++) {
            char id[16], value[16];
            snprintf(id, sizeof id, "%d", i);
            snprintf(value, sizeof value, "%d", (int)saves_before_kill + 90 + i);
            step_assert(store, id, (saves_before_kill + 100) / 10, value);
        }
        store_close(store, LONG_MS);
    }
}

/*
 * SAVERS threads save without end, each to its own processes. They record the confirmed saves in shared memory, where
 * the parent process reads them.
 */
enum { SAVERS = 4, IDS = 50, VALUE_BYTES = 20000 };

static struct saved {
    _Atomic uint64_t confirmed[SAVERS * IDS]; /* for each process, the version count of its last confirmed save */
    _Atomic uint64_t all;
} * saved;

struct saver {
    struct store *store;
    int first;
};

static void *save_without_end(void *arg)
{
    const struct saver *saver = arg;
    char *value = calloc(1, VALUE_BYTES);
    for (int i = saver->first;; i = i + 1 < saver->first + IDS ? i + 1 : saver->first) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const uint64_t before = saved->confirmed[i];
        memcpy(value, &(uint64_t){before + 1}, sizeof before);
        const struct store_row row = {.part = STORE_STATE, .value = {value, VALUE_BYTES}};
        const struct store_save save = {.of = step_id(id),
                                        .expected = step_version(before),
                                        .version = step_version(before + 1),
                                        .rows = &row,
                                        .row_count = 1};
        step_save(saver->store, &save, MESH_OK);
        saved->confirmed[i] = before + 1;
        saved->all++;
    }
    return NULL;
}

static void save_by_threads(void)
{
    static struct saver savers[SAVERS];
    struct store *store = open_file();
    for (int i = 0; i < SAVERS; i++) {
        pthread_t thread;
        savers[i] = (struct saver){store, i * IDS};
        pthread_create(&thread, NULL, save_without_end, &savers[i]);
    }
    pause();
}

static void keep_count(void *context, const struct store_row *row)
{
    assert_int_equal(row->value.len, VALUE_BYTES);
    memcpy(context, row->value.data, sizeof(uint64_t));
}

/* Asserts that the store has each process's confirmed saves, and at most one more, which was in progress. */
static void assert_saved(struct store *store)
{
    for (int i = 0; i < SAVERS * IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const struct store_id of = step_id(id);
        struct store_version version;
        uint64_t count = 0;
        assert_int_equal(store_load(store, &of, &version, keep_count, &count), MESH_OK);
        assert_int_equal(version.count, count);
        assert_in_range(count, saved->confirmed[i], saved->confirmed[i] + 1);
        saved->confirmed[i] = count;
    }
}

static void a_kill_at_any_moment_loses_nothing(void **state)
{
    (void)state;
    saved = mmap(NULL, sizeof *saved, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(saved, MAP_FAILED);
    const size_t usual = file_merge_bytes;
    const uint64_t part = (uint64_t)rounds_of(10, 1);
    file_merge_bytes /= part;
    uint64_t random = 1;
    for (int round = 0; round < rounds_of(2, 5); round++) {
        random = random * 6364136223846793005 + 1442695040888963407;
        /* The child is killed after a random number of further saves, up to about the size of one merge. */
        const uint64_t until = saved->all + (random >> 33) % 3000 / part;
        const pid_t pid = fork();
        if (pid == 0)
            save_by_threads();
        while (saved->all < until && waitpid(pid, NULL, WNOHANG) == 0)
            sched_yield();
        kill(pid, SIGKILL);
        int status;
        assert_int_equal(waitpid(pid, &status, 0), pid);
        struct store *store = open_file();
        assert_saved(store);
        store_close(store, LONG_MS);
    }
    file_merge_bytes = usual;
    munmap(saved, sizeof *saved);
}

/* ---- Copies ---- */

/* Makes numbered saves one after the other, so that a test can detect a gap in a copy of the store. */
static void *save_in_order(void *arg)
{
    struct store *store = arg;
    for (uint64_t n = 0; n < (uint64_t)rounds_of(1500, 6000); n++) {
        char id[16], value[16];
        snprintf(id, sizeof id, "%d", (int)(n % IDS));
        snprintf(value, sizeof value, "%d", (int)n);
        assert_int_equal(step_do(store, id, n / IDS, value), MESH_OK);
        saved->all = n + 1;
    }
    return NULL;
}

/* Returns how many saves of save_in_order a store has, and asserts that there is no gap among them. */
static uint64_t count_in_order(const char *path)
{
    struct store *store = step_open_store(path);
    uint64_t counts[IDS], all = 0;
    for (uint64_t i = 0; i < IDS; i++) {
        char id[16], value[16];
        snprintf(id, sizeof id, "%d", (int)i);
        const struct store_id of = step_id(id);
        struct store_version version;
        assert_int_equal(store_load(store, &of, &version, ignore_row, NULL), MESH_OK);
        all += counts[i] = version.count;
        snprintf(value, sizeof value, "%d", (int)((version.count - 1) * IDS + i));
        step_assert(store, id, version.count, version.count != 0 ? value : "");
    }
    for (uint64_t i = 0; i < IDS; i++)
        assert_int_equal(counts[i], (all + IDS - 1 - i) / IDS);
    store_close(store, LONG_MS);
    return all;
}

static void a_backup_is_a_consistent_snapshot(void **state)
{
    (void)state;
    const size_t usual = file_merge_bytes;
    file_merge_bytes = 10000; /* makes the store merge into its table all the time */
    saved = calloc(1, sizeof *saved);
    struct store *store = open_file();
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, save_in_order, store), 0);
    mesh_reason why = {""};
    for (int i = 0; i < rounds_of(5, 20); i++) {
        const uint64_t before = saved->all;
        if (store_copy(store, folder_path("copy.db"), &why) != MESH_OK)
            fail_msg("%s", why.text);
        const uint64_t after = saved->all;
        assert_in_range(count_in_order(folder_path("copy.db")), before, after + 1);
        assert_int_equal(store_copy(store, folder_path("copy.db"), &why), MESH_EINVAL);
        unlink(folder_path("copy.db"));
        unlink(folder_path("copy.db.journal"));
    }
    pthread_join(thread, NULL);
    store_close(store, LONG_MS);
    assert_int_equal(count_in_order(folder_path("a.db")), rounds_of(1500, 6000));
    free(saved);
    file_merge_bytes = usual;
}

/* ---- Many marks of one process ---- */

enum { MARKS = 3000 };

struct loaded {
    int marks, keys;
    bool more;
};

static void count_loaded(void *context, const struct store_row *row)
{
    struct loaded *loaded = context;
    loaded->marks += row->part == STORE_MARK;
    loaded->keys += row->part == STORE_KEY;
    loaded->more = loaded->more || row->part == STORE_MORE_MARKS;
}

static void save_marks(struct store *store, uint64_t follows, char names[MARKS][8], const char *value)
{
    static struct store_row rows[MARKS + 1];
    for (int i = 0; i < MARKS; i++)
        rows[i] = (struct store_row){.part = STORE_MARK, .name = mesh_str(names[i]), .value = mesh_str(value)};
    rows[MARKS] = (struct store_row){.part = STORE_KEY, .name = mesh_str("key"), .value = mesh_str(value)};
    const uint32_t count = follows == 0 ? MARKS + 1 : MARKS / 2;
    const struct store_save save = {.of = step_id("landlord"),
                                    .expected = step_version(follows),
                                    .version = step_version(follows + 1),
                                    .rows = rows,
                                    .row_count = count};
    step_save(store, &save, MESH_OK);
}

static void keep_text(void *context, const struct store_row *row)
{
    snprintf(context, 8, "%.*s", (int)row->value.len, (const char *)row->value.data);
}

static void not_all_marks_are_loaded_and_each_is_found(void **state)
{
    static char names[MARKS][8];
    (void)state;
    for (int i = 0; i < MARKS; i++)
        snprintf(names[i], sizeof names[i], "%d", i);
    struct store *store = open_file();
    save_marks(store, 0, names, "one");
    /* Merges these marks into the table; the next save overwrites half of them in the journal. */
    store_close(store, LONG_MS);
    store = open_file();
    save_marks(store, 1, names, "two");
    const struct store_id of = step_id("landlord");
    struct store_version version;
    struct loaded loaded = {0};
    assert_int_equal(store_load(store, &of, &version, count_loaded, &loaded), MESH_OK);
    assert_int_equal(version.count, 2);
    assert_int_equal(loaded.keys, 1);
    assert_true(loaded.more);
    assert_in_range(loaded.marks, STORE_MARKS_LOADED, MARKS - 1);
    for (int i = 0; i <= MARKS; i++) {
        const mesh_bytes name = mesh_str(i < MARKS ? names[i] : "nobody");
        char value[8] = "";
        assert_int_equal(store_find(store, &of, STORE_MARK, name, NULL, keep_text, value), MESH_OK);
        assert_string_equal(value, i < MARKS / 2 ? "two" : i < MARKS ? "one" : "");
    }
    store_close(store, LONG_MS);
}

static void many_deleted_keys_trigger_a_merge(void **state)
{
    static struct store_row rows[FILE_MERGE_DELETIONS];
    struct store_save save = {
        .of = step_id("a"), .version = step_version(1), .rows = rows, .row_count = FILE_MERGE_DELETIONS};
    store_reason why;
    void *context;
    (void)state;
    for (int i = 0; i < FILE_MERGE_DELETIONS; i++)
        rows[i] = (struct store_row){.part = STORE_KEY, .name = mesh_str("key")};
    assert_int_equal(file_engine.open(folder_path("a.db"), &context, &why), MESH_OK);
    assert_int_equal(file_engine.commit(context, &save, false, &why), MESH_OK);
    struct file *f = context;
    pthread_mutex_lock(&f->lock);
    const bool merges = f->busy || f->active->last == 0;
    pthread_mutex_unlock(&f->lock);
    file_engine.close(context);
    assert_true(merges);
}

/* ---- Paths at which a store cannot be opened ---- */

static void a_foreign_file_is_not_modified(void **state)
{
    (void)state;
    static const char text[] = "name,amount\nada,12\n";
    const char *path = folder_path("table.csv");
    write_text_to(path, text);
    assert_refused(path, "not a Mesh store");
    char found[64] = "";
    FILE *file = fopen(path, "rb");
    assert_int_equal(fread(found, 1, sizeof found, file), sizeof text - 1);
    fclose(file);
    assert_string_equal(found, text);
    struct stat s;
    assert_int_not_equal(stat(folder_path("table.csv.journal"), &s), 0);
}

static void a_database_of_another_program_is_left_alone(void **state)
{
    (void)state;
    char head[4096] = "SQLite format 3";
    const char *path = folder_path("music.db");
    FILE *file = fopen(path, "wb");
    assert_int_equal(fwrite(head, sizeof head, 1, file), 1);
    fclose(file);
    assert_refused(path, "music.db: not a Mesh store");
}

/* Opens a store as an unprivileged user, and returns whether that is refused with a reason that contains `words`. */
static bool is_refused_to_others(const char *path, const char *words)
{
    const pid_t pid = fork();
    if (pid == 0) {
        struct store *store = NULL;
        mesh_reason why = {""};
        if (getuid() == 0 && setuid(65534) != 0)
            _exit(2);
        const bool refused = store_open(path, &store, &why) == MESH_ESYSTEM && strstr(why.text, words) != NULL;
        if (!refused)
            fprintf(stderr, "\"%s\" lacks \"%s\"\n", why.text, words);
        _exit(!refused);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status == 0;
}

static void missing_write_permission_is_reported(void **state)
{
    (void)state;
    assert_refused(folder_path("none/a.db"),
                   "none/a.db: cannot create a store: its directory does not exist: create it");
    assert_refused(folder_path(""), "is a directory: name a file in it");
    store_close(open_file(), LONG_MS);
    assert_int_equal(chmod(folder_path(""), 0555), 0);
    assert_true(is_refused_to_others(folder_path("new.db"), "new.db"));
    assert_true(is_refused_to_others(folder_path("new.db"), "its directory exists and is writable"));
    assert_int_equal(chmod(folder_path("a.db"), 0444), 0);
    assert_int_equal(chmod(folder_path("a.db.journal"), 0444), 0);
    assert_true(is_refused_to_others(folder_path("a.db"), "check the permissions of the file and its directory"));
    assert_int_equal(chmod(folder_path(""), 0755), 0);
}

static void a_path_that_is_not_a_file_is_rejected(void **state)
{
    (void)state;
    char name[300];
    assert_refused("/dev/null", "/dev/null is not a regular file");
    assert_int_equal(mkfifo(folder_path("pipe"), 0600), 0);
    assert_refused(folder_path("pipe"), "pipe is not a regular file");
    for (size_t len = 240; len < sizeof name; len += 10) { /* the journal's name is longer than that of the store */
        memset(name, 'n', len);
        name[len] = '\0';
        assert_refused(folder_path(name), "cannot create a store: File name too long");
    }
    name[239] = '\0';
    struct store *store = NULL;
    assert_int_equal(store_open(folder_path(name), &store, &(mesh_reason){""}), MESH_OK);
    store_close(store, LONG_MS);
}

/* The path is a symbolic link to a file that the first program creates. Both names must lead to the same store. */
static void symbolic_links_are_resolved(void **state)
{
    (void)state;
    struct stat s;
    assert_int_equal(symlink("to.db", folder_path("a.db")), 0);
    assert_int_equal(symlink("real.db", folder_path("to.db")), 0);
    saves_before_kill = 0;
    in_killed_program(save_ten_ids);
    assert_int_equal(stat(folder_path("real.db.journal"), &s), 0);
    assert_int_not_equal(stat(folder_path("a.db.journal"), &s), 0);
    struct store *store = NULL;
    assert_int_equal(store_open(folder_path("real.db"), &store, &(mesh_reason){""}), MESH_OK);
    step_assert(store, "0", 10, "90");
    assert_refused(folder_path("a.db"), "already open");
    store_close(store, LONG_MS);
    assert_int_equal(symlink("round.db", folder_path("round.db")), 0);
    assert_refused(folder_path("round.db"), "round.db: cannot create a store");
}

/* ---- Files that are removed while they are open ---- */

/* Waits until a save fails, and returns why. */
static const char *await_failure(struct store *store)
{
    static struct store_health health;
    do {
        sched_yield();
        store_read_health(store, &health);
    } while (health.failing_since_ms == 0);
    return health.why.text;
}

static void saves_fail_while_a_file_is_missing(void **state)
{
    (void)state;
    static const char *const names[] = {"a.db", "a.db-wal", "a.db.journal", "a.db.journal-wal"};
    struct store *store = open_file();
    uint64_t count = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct store_step step;
        assert_int_equal(step_do(store, "a", count++, "before"), MESH_OK);
        assert_int_equal(rename(folder_path(names[i]), folder_path("elsewhere")), 0);
        step_begin(store, &step, "a", count++, "away");
        const char *why = await_failure(store);
        assert_contains(why, folder_path(names[i]));
        assert_contains(why, "was deleted or moved while the store is open: restore it");
        assert_int_equal(rename(folder_path("elsewhere"), folder_path(names[i])), 0);
        assert_int_equal(step_await(&step), MESH_OK);
    }
    store_close(store, LONG_MS);
    store = open_file();
    step_assert(store, "a", count, "away");
    store_close(store, LONG_MS);
}

/* The deleted files of an open store cannot be put back, but the store can still be copied. */
static void a_deleted_store_can_be_backed_up(void **state)
{
    (void)state;
    static const char *const names[] = {"a.db", "a.db-wal", "a.db-shm", "a.db.journal", "a.db.journal-wal"};
    struct store *store = open_file();
    mesh_reason why = {""};
    assert_int_equal(step_do(store, "old", 0, "one"), MESH_OK);
    store_close(store, LONG_MS);
    store = open_file();
    assert_int_equal(step_do(store, "new", 0, "two"), MESH_OK);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unlink(folder_path(names[i]));
    struct store_step step;
    step_begin(store, &step, "new", 1, "three");
    assert_contains(await_failure(store), "run `mesh backup` before stopping");
    if (store_copy(store, folder_path("copy.db"), &why) != MESH_OK)
        fail_msg("%s", why.text);
    store_close(store, 0);
    assert_int_equal(step_await(&step), MESH_ELOST);
    assert_int_equal(store_open(folder_path("copy.db"), &store, &why), MESH_OK);
    step_assert(store, "old", 1, "one");
    step_assert(store, "new", 1, "two");
    store_close(store, LONG_MS);
}

/* By default, the system would end the program with SIGXFSZ. */
static void a_file_size_limit_acts_like_a_full_disk(void **state)
{
    (void)state;
    const pid_t pid = fork();
    if (pid == 0) {
        struct store *store = open_file();
        const struct rlimit few = {20000, RLIM_INFINITY}, all = {RLIM_INFINITY, RLIM_INFINITY};
        static char large[5000000];
        const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
        struct store_step step = {.save = {.of = step_id("large"), .version = {1, 1}, .rows = &row, .row_count = 1}};
        setrlimit(RLIMIT_FSIZE, &few);
        step_begin_save(store, &step);
        assert_contains(await_failure(store), "raise `ulimit -f`");
        setrlimit(RLIMIT_FSIZE, &all);
        const int outcome = step_await(&step);
        store_close(store, LONG_MS);
        _exit(outcome != MESH_OK);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

/* SQLite's length limit is lowered so far that even the valid saves do not all fit into one commit. */
static void a_save_that_is_too_large_fails_alone(void **state)
{
    static struct store_step steps[100];
    static char large[2000];
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    mesh_reason why;
    (void)state;
    struct store *store = open_file();
    sqlite3_limit(((struct file *)store->context)->journal.db, SQLITE_LIMIT_LENGTH, 1000);
    for (int i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        steps[i].save = (struct store_save){.of = step_id("large"), .version = {1, 1}, .rows = &row, .row_count = 1};
        if (i == 42)
            step_begin_save(store, &steps[i]);
        else
            step_begin(store, &steps[i], id, 0, "new");
    }
    for (int i = 0; i < 100; i++)
        assert_int_equal(step_await(&steps[i]), i == 42 ? MESH_ESYSTEM : MESH_OK);
    store_read_permanent_error(store, &why);
    assert_contains(why.text, "too large");
    store_close(store, LONG_MS);
    store = open_file();
    step_assert(store, "large", 0, "");
    step_assert(store, "43", 1, "new");
    store_close(store, LONG_MS);
}

static int (*open_in_vfs)(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out_flags);

static int open_unless_temporary(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    file->pMethods = NULL;
    return name != NULL ? open_in_vfs(vfs, name, file, flags, out_flags) : SQLITE_CANTOPEN;
}

static void a_merge_needs_no_temporary_directory(void **state)
{
    static struct store_row rows[1000];
    static char value[1000];
    (void)state;
    for (size_t i = 0; i < 1000; i++)
        rows[i] = (struct store_row){STORE_REMINDER, {value, 1 + i}, {value, sizeof value}, 1};
    struct store *store = open_file();
    step_save(store, &(struct store_save){.of = step_id("a"), .version = {1, 1}, .rows = rows, .row_count = 1000},
              MESH_OK);
    store_close(store, LONG_MS);
    sqlite3_vfs *vfs = sqlite3_vfs_find(VFS_NAME);
    open_in_vfs = vfs->xOpen;
    vfs->xOpen = open_unless_temporary;
    store = open_file();
    step_save(store, &(struct store_save){.of = step_id("a"), .expected = {1, 1}}, MESH_OK);
    const int error = store_close_or_abandon(store, LONG_MS);
    vfs->xOpen = open_in_vfs;
    assert_int_equal(error, MESH_OK);
}

/* The table is large, so that one limit on the file size fails the merge, and the other only the merge's checkpoint. */
static void a_close_reports_that_the_main_file_is_incomplete(void **state)
{
    static char large[500000];
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    const rlim_t limits[] = {RLIM_INFINITY, 800000, 200000};
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        struct store *store = open_file();
        const struct store_id of = step_id(&"abc"[i]);
        step_save(store, &(struct store_save){.of = of, .version = {1, 1}, .rows = &row, .row_count = 1}, MESH_OK);
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){limits[i], RLIM_INFINITY});
        const int error = store_close_or_abandon(store, LONG_MS);
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){RLIM_INFINITY, RLIM_INFINITY});
        assert_int_equal(error, i == 0 ? MESH_OK : MESH_ESYSTEM);
    }
}

static void a_file_size_limit_fails_a_rescue(void **state)
{
    (void)state;
    store_close(open_file(), LONG_MS);
    const pid_t pid = fork();
    if (pid == 0) {
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){20000, RLIM_INFINITY});
        const int error = store_rescue(folder_path("a.db"), folder_path("new.db"), &(struct store_rescued){0}, NULL);
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){RLIM_INFINITY, RLIM_INFINITY});
        _exit(error != MESH_ESYSTEM);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    assert_int_equal(access(folder_path("new.db.part"), F_OK), -1);
}

static bool ends_soon(struct store_step *step)
{
    const struct timespec until = {.tv_sec = time(NULL) + 1, .tv_nsec = 100000000};
    return sem_timedwait(&step->done, &until) == 0 && sem_post(&step->done) == 0;
}

/*
 * Opens the store, saves, makes a backup and closes, with only `spare` free descriptors. If the save has to wait, the
 * usual limit is restored, and the save must then succeed. Returns whether the backup was made.
 */
static bool use_store(int spare, uint64_t *saves)
{
    struct store *store;
    struct store_step step;
    mesh_reason why = {""};
    const rlim_t usual = shortage_leave_descriptors(spare);
    int error = store_open(folder_path("a.db"), &store, &why);
    if (error == MESH_OK) {
        step_begin(store, &step, "a", (*saves)++, "kept");
        const bool is_saved = ends_soon(&step);
        if (!is_saved)
            shortage_limit_descriptors(usual);
        assert_int_equal(step_await(&step), MESH_OK);
        error = is_saved ? store_copy(store, folder_path("copy.db"), &why) : MESH_ESYSTEM;
        store_close(store, LONG_MS);
    }
    shortage_limit_descriptors(usual);
    assert_int_equal(access(folder_path("copy.db"), F_OK) == 0, error == MESH_OK);
    return error == MESH_OK;
}

static void assert_saves(const char *name, uint64_t saves)
{
    struct store *store;
    assert_int_equal(store_open(folder_path(name), &store, &(mesh_reason){""}), MESH_OK);
    step_assert(store, "a", saves, saves > 0 ? "kept" : "");
    store_close(store, LONG_MS);
}

static void a_shortage_of_descriptors_loses_nothing(void **state)
{
    uint64_t saves = 0;
    (void)state;
    assert_saves("a.db", saves);
    for (int spare = 0, done = false; !done; spare++) {
        assert_true(spare < 64);
        done = use_store(spare, &saves);
        assert_saves("a.db", saves);
    }
    assert_saves("copy.db", saves);
}

static void a_shortage_of_threads_loses_nothing(void **state)
{
    uint64_t saves = 0;
    (void)state;
    for (uint32_t n = 0, occurred = true; occurred; n++) {
        struct shortage shortage = {.kind = SHORTAGE_THREAD, .first = n, .count = SHORTAGE_LASTING};
        unlink(folder_path("copy.db"));
        shortage_begin(&shortage);
        (void)use_store(64, &saves);
        occurred = shortage_end(&shortage);
        assert_saves("a.db", saves);
    }
    assert_true(saves > 0);
}

/* A nightly job makes a backup, reads it, and moves it away. */
static void a_backup_replaces_the_empty_journal_of_an_earlier_one(void **state)
{
    (void)state;
    struct store *store = open_file();
    for (uint64_t night = 1; night <= 2; night++) {
        assert_int_equal(step_do(store, "a", night - 1, "kept"), MESH_OK);
        assert_int_equal(store_copy(store, folder_path("copy.db"), NULL), MESH_OK);
        assert_saves("copy.db", night);
        assert_int_equal(unlink(folder_path("copy.db")), 0);
    }
    store_close(store, LONG_MS);
    assert_int_equal(store_rescue(folder_path("a.db"), folder_path("copy.db"), &(struct store_rescued){0}, NULL),
                     MESH_OK);
    assert_saves("copy.db", 2);
}

/* A program that fails while it creates a store can leave a blank journal behind. */
static void a_blank_journal_does_not_prevent_a_backup(void **state)
{
    (void)state;
    struct store *store = open_file();
    assert_int_equal(step_do(store, "a", 0, "kept"), MESH_OK);
    assert_int_equal(fclose(fopen(folder_path("copy.db.journal"), "w")), 0);
    assert_int_equal(store_copy(store, folder_path("copy.db"), NULL), MESH_OK);
    store_close(store, LONG_MS);
    assert_saves("copy.db", 1);
}

/* The commits in that journal may be the only copy of a store's last changes. */
static void a_copy_is_refused_beside_a_journal_with_commits(void **state)
{
    (void)state;
    struct store *store = open_file();
    mesh_reason why = {""};
    assert_int_equal(step_do(store, "a", 0, "kept"), MESH_OK);
    store_close(store, LONG_MS);
    folder_copy(folder_path("a.db.journal"), folder_path("copy.db.journal"));
    assert_int_equal(store_rescue(folder_path("a.db"), folder_path("copy.db"), &(struct store_rescued){0}, &why),
                     MESH_EINVAL);
    assert_contains(why.text, "copy.db.journal is left from another store");
    store = open_file();
    assert_int_equal(store_copy(store, folder_path("copy.db"), NULL), MESH_EINVAL);
    store_close(store, LONG_MS);
    assert_int_equal(access(folder_path("copy.db"), F_OK), -1);
    assert_int_equal(access(folder_path("copy.db.journal"), F_OK), 0);
}

static void the_name_of_a_copy_is_not_a_uri(void **state)
{
    (void)state;
    char before[PATH_MAX];
    struct store *store = open_file();
    assert_int_equal(step_do(store, "a", 0, "kept"), MESH_OK);
    assert_non_null(getcwd(before, sizeof before));
    assert_int_equal(chdir(folder_path(".")), 0);
    assert_int_equal(store_copy(store, "file:copy.db", NULL), MESH_OK);
    store_close(store, LONG_MS);
    assert_int_equal(store_rescue("a.db", "file:rescued.db", &(struct store_rescued){0}, NULL), MESH_OK);
    assert_int_equal(chdir(before), 0);
    assert_saves("file:copy.db", 1);
    assert_saves("file:rescued.db", 1);
}

static void a_store_cannot_be_opened_twice(void **state)
{
    (void)state;
    struct store *store = open_file();
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    assert_refused(folder_path("a.db"), "a.db is already open");
    const pid_t pid = fork();
    if (pid == 0) {
        struct store *second = NULL;
        mesh_reason why = {""};
        _exit(store_open(folder_path("a.db"), &second, &why) == MESH_OK || strstr(why.text, "already open") == NULL);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    /* The store is still locked after all these attempts. */
    assert_refused(folder_path("a.db"), "a.db is already open");
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    store_close(store, LONG_MS);
    store = open_file();
    step_assert(store, "a", 2, "two");
    store_close(store, LONG_MS);
}

/* Closing any descriptor of a file drops the program's POSIX locks on it. */
static void reading_an_open_store_keeps_its_locks(void **state)
{
    (void)state;
    struct store *store = open_file(), *copy = NULL;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    assert_int_equal(store_open_unchanged(folder_path("a.db"), &copy, &(mesh_reason){""}), MESH_OK);
    store_close(copy, LONG_MS);
    static const char *const names[] = {"a.db", "a.db.journal"};
    for (int i = 0; i < 2; i++) {
        struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
        const int fd = open(folder_path(names[i]), O_RDWR | O_CLOEXEC);
        assert_int_equal(fcntl(fd, F_OFD_GETLK, &lock), 0);
        assert_int_not_equal(lock.l_type, F_UNLCK);
        close(fd);
    }
    store_close(store, LONG_MS);
}

static uint64_t usual_sweep_bytes;

/* Disables sweeps, so that the rows of each deleted range and generation stay in the database as a hole. */
static int keep_holes(void **state)
{
    usual_sweep_bytes = database_sweep_bytes;
    database_sweep_bytes = 0;
    return folder_make(state);
}

static int sweep_slowly(void **state)
{
    const int error = keep_holes(state);
    database_sweep_bytes = 1;
    return error;
}

static int stop_keeping_holes(void **state)
{
    database_sweep_bytes = usual_sweep_bytes;
    return folder_remove(state);
}

/* ---- Listings during commits ---- */

enum { LISTED = 500, REWRITTEN = 20 };

static struct store_save listed[LISTED];
static _Atomic int rewritten, listings;

/* Saves at most one process per listing, beginning with those that a listing reaches last. */
static void *rewrite_listed(void *file)
{
    for (; rewritten < REWRITTEN; rewritten++) {
        for (const int before = listings; listings == before;)
            sched_yield();
        struct store_save *save = &listed[LISTED - 1 - rewritten];
        save->next = NULL;
        save->expected = step_version(1);
        save->version = step_version(2);
        (void)file_commit(file, save, false, &(store_reason){0});
    }
    return NULL;
}

static void count_listed(void *context, const struct store_id *of)
{
    (void)of;
    ++*(uint32_t *)context;
}

static uint32_t count_ids(void *file)
{
    const struct store_id like = step_id("");
    const struct store_ids_query query = {.like = &like, .limit = LISTED};
    uint32_t count = 0;
    return file_list_ids(file, &query, count_listed, &count, &(store_reason){0}) == MESH_OK ? count : 0;
}

static uint32_t count_posts(void *file)
{
    const struct store_rows_query query = {.part = STORE_POST, .until_ms = UINT64_MAX, .limit = LISTED};
    struct store_page page;
    const int error = store_page_fill(&file_engine, file, &query, &page, &(store_reason){0});
    const uint32_t count = error == MESH_OK ? page.count : 0;
    store_page_fini(&page);
    return count;
}

static void count_listed_due(void *context, const struct store_due *due)
{
    count_listed(context, &due->of);
}

static uint32_t count_due(void *file)
{
    const struct store_due_query query = {
        .capability = step_id("").capability, .until_ms = STORE_DUE_AT_ONCE, .limit = LISTED};
    uint32_t count = 0;
    return file_list_due(file, &query, count_listed_due, &count, &(store_reason){0}) == MESH_OK ? count : 0;
}

static void assert_complete_during_commits(uint32_t (*count)(void *file))
{
    static char ids[LISTED][16];
    const struct store_row rows[] = {{.part = STORE_STATE, .value = mesh_str("state")},
                                     {STORE_POST, mesh_str("1"), mesh_str("post"), STORE_DUE_AT_ONCE}};
    store_reason why = {0};
    void *file = NULL;
    pthread_t writer;
    for (int i = 0; i < LISTED; i++) {
        snprintf(ids[i], sizeof ids[i], "%03d", i);
        listed[i] = (struct store_save){.next = i + 1 < LISTED ? &listed[i + 1] : NULL,
                                        .of = step_id(ids[i]),
                                        .version = step_version(1),
                                        .rows = rows,
                                        .row_count = 2};
    }
    assert_int_equal(file_engine.open(folder_path("a.db"), &file, &why), MESH_OK);
    assert_int_equal(file_commit(file, listed, false, &why), MESH_OK);
    assert_int_equal(file_settle(file, &why), MESH_OK);
    rewritten = 0;
    assert_int_equal(pthread_create(&writer, NULL, rewrite_listed, file), 0);
    int incomplete = 0;
    for (; rewritten < REWRITTEN; listings++)
        incomplete += count(file) != LISTED;
    pthread_join(writer, NULL);
    file_engine.close(file);
    assert_int_equal(incomplete, 0);
}

static void a_commit_hides_no_id_from_a_listing(void **state)
{
    (void)state;
    assert_complete_during_commits(count_ids);
}

static void a_commit_hides_no_row_from_a_listing(void **state)
{
    (void)state;
    assert_complete_during_commits(count_posts);
}

static void a_commit_hides_no_due_work_from_a_listing(void **state)
{
    (void)state;
    assert_complete_during_commits(count_due);
}

int main(void)
{
    file_verify_ms = 0;
    store_stall_ms = UINT32_MAX; /* a slow commit must not be mistaken for the failure that a test waits for */
    common_open = open_file;
    const struct CMUnitTest tests[] = {
        COMMON_TESTS(folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(common_known_times_are_skipped, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(many_deleted_keys_trigger_a_merge, folder_make, folder_remove),
        COMMON_KEY_TESTS(folder_make, folder_remove),
        COMMON_LIST_TESTS(folder_make, folder_remove),
        COMMON_ROW_TESTS(folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_commit_hides_no_id_from_a_listing, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_commit_hides_no_row_from_a_listing, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_commit_hides_no_due_work_from_a_listing, folder_make, folder_remove),
        COMMON_TABLE_TESTS(folder_make, folder_remove),
        COMMON_TABLE_TESTS(keep_holes, stop_keeping_holes),
        cmocka_unit_test_setup_teardown(common_tables_follow_a_model, sweep_slowly, stop_keeping_holes),
        cmocka_unit_test_setup_teardown(acknowledged_saves_survive_a_kill, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_kill_at_any_moment_loses_nothing, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_backup_is_a_consistent_snapshot, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(not_all_marks_are_loaded_and_each_is_found, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_foreign_file_is_not_modified, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_database_of_another_program_is_left_alone, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(missing_write_permission_is_reported, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_path_that_is_not_a_file_is_rejected, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(symbolic_links_are_resolved, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(saves_fail_while_a_file_is_missing, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_deleted_store_can_be_backed_up, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_backup_replaces_the_empty_journal_of_an_earlier_one, folder_make,
                                        folder_remove),
        cmocka_unit_test_setup_teardown(a_blank_journal_does_not_prevent_a_backup, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_copy_is_refused_beside_a_journal_with_commits, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(the_name_of_a_copy_is_not_a_uri, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_file_size_limit_acts_like_a_full_disk, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_save_that_is_too_large_fails_alone, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_merge_needs_no_temporary_directory, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_close_reports_that_the_main_file_is_incomplete, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_file_size_limit_fails_a_rescue, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_shortage_of_descriptors_loses_nothing, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_shortage_of_threads_loses_nothing, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(a_store_cannot_be_opened_twice, folder_make, folder_remove),
        cmocka_unit_test_setup_teardown(reading_an_open_store_keeps_its_locks, folder_make, folder_remove),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
