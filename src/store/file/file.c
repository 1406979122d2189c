/* The file store: process state in two SQLite databases, a journal and a table. This file opens, recovers and closes
 * it.
 *
 * Updating a table in place writes a page per state, which is too slow for replies to wait for. So a commit appends one
 * row to the journal. A background thread later merges the journal into the table in large sorted batches, in which
 * many saves of a process collapse into one. Unmerged commits are indexed in memory (unmerged.h), and replayed from the
 * journal after a restart. If merging falls behind, commits wait.
 *
 * Stored format of a store "bank.db". Each database also has a -wal file while it is open.
 *
 *  bank.db           application_id "Mesh", user_version 3 (the format), auto_vacuum FULL: each commit returns the
 *                    free pages to the file system
 *    store           one row:
 *      id            a random number
 *      merged        number of the last merged commit; it starts at random, so that two stores' journals differ
 *      open          not 0: the journal may have unmerged commits; 2 if the last program wrote stamps, otherwise 1
 *      run           a random number of the last program that opened the store
 *      stamp         a random number, new with every transaction
 *      parent        stamp + merged before that transaction
 *    states          the rows of all processes:
 *      capability, module, id, part, name   the key, as in struct store_id and struct store_row
 *      count, life   the process's version in its state row (part 0, empty name), which always exists; otherwise 0
 *      value         NULL in a state row without a state; an integer: the `n` of this row in large_states
 *      due, shard    when the row is due, and the shard of its process; 0, 0: never; see also STORE_DUE_PARKED
 *      sum           checksum of the other columns (database_checksum)
 *                    Three parts are the store's own. Their numbers have 8 bytes, and are little-endian:
 *                    11, with an empty name: the generation; 12: the number of the table with that name; 13: a tag
 *    large_states    n, and the columns of `states`: the whole row, if its value is large
 *    tables          one row for each row of part 12. A rescue can restore either from the other:
 *      number        never used again
 *      capability, module, id, name, generation
 *      count         of its rows in `items`, including those in holes; never 0
 *      sum           table_rows_table_checksum
 *    items           the rows of all tables:
 *      number, key   the key
 *      value         an integer: the `n` of this row in large_items
 *      sum           table_rows_checksum
 *                    Number 0 is the index of tags. Its keys are in tag_key.h, and its values are the generation.
 *    large_items     n, and the columns of `items`, likewise
 *    holes           ranges of `items` that count as deleted, until a sweep has deleted them (table_rows.h):
 *      number, start, stop   the table, which may be gone; its first key; the key before which it ends, or NULL
 *      sum           table_rows_hole_checksum
 *
 *  bank.db.journal   application_id "MesJ", user_version 3
 *    store           one row, which changes at each start and with the first commit of each -wal file:
 *      id, merged    the table's at that time
 *      next_run      the run that the table is about to get, until the first commit of that run; otherwise 0
 *      run, stamp, parent   as above
 *    commits         n, consecutive commit numbers; saves, encoded as in record.h
 *
 * Every page also has a checksum (vfs.h). A row of `states` has all its names, so a rescue needs no other page for it.
 * Runs tie the two databases together, and stamps tie each to its -wal file (file_set.h).
 *
 * Format 2 had only `store` and `states`, with all values in place, and no auto_vacuum. It may lack runs and stamps.
 * Format 1 also lacked `due` and `shard`. Both are upgraded on open (database.c), but commands leave
 * format 2 as it is. A new format takes the next number, and must read all of these.
 *
 * Opening follows this order, so that a crash at any step leaves a store that opens:
 *
 * 1. Verify that the files belong together, without changing any.
 * 2. Lock the journal. For a new one, this writes a page without tables.
 * 3. Create the table if necessary, in one transaction, or upgrade it, by one rename.
 * 4. Create the journal's tables with the table's id, likewise. From now on the journal requires the table.
 *    An older journal is upgraded here, so that a failure in step 3 leaves the store to its earlier version of Mesh.
 * 5. Set the journal's `next_run`. It now matches the table both before and after the next step.
 * 6. Set the table's `run` and `open`, and checkpoint. From now on the table requires the journal.
 *
 * Each database is synced once it has its tables, even if they already existed. A killed program's unsynced commits are
 * still readable from the page cache; without the sync, replies and journal trimming would depend on them. */
#include "store/file/file.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/defs/defaults.h"
#include "base/util/random.h"
#include "base/util/threads/wait.h"
#include "store/file/directory.h"
#include "store/file/file_set.h"
#include "store/file/record.h"
#include "store/file/sqlite/sqlite.h"
#include "store/front.h"

/* ---- Paths ---- */

enum {
    FILE_LINKS_MAX = 40,
    /* The longest suffix that is added to a store's name: ".journal-journal" or "-v3.part-journal". */
    FILE_SUFFIX_BYTES = 16,
};

/* If name is a symbolic link, replaces it with the link's target. */
static bool file_follow_link(char name[PATH_MAX])
{
    char to[PATH_MAX], whole[2 * PATH_MAX];
    const ssize_t len = readlink(name, to, sizeof to - 1);
    if (len <= 0)
        return false;
    to[len] = '\0';
    const char *slash = to[0] != '/' ? strrchr(name, '/') : NULL;
    const int used = snprintf(whole, sizeof whole, "%.*s%s", slash != NULL ? (int)(slash + 1 - name) : 0, name, to);
    if (used >= PATH_MAX)
        return false;
    memcpy(name, whole, (size_t)used + 1);
    return true;
}

/* Resolves the path of a missing file in an existing directory. Sets errno on failure. */
static bool file_resolve_new(const char *name, char path[PATH_MAX])
{
    const char *slash = strrchr(name, '/'), *last = slash != NULL ? slash + 1 : name;
    char folder[PATH_MAX], found[PATH_MAX];
    snprintf(folder, sizeof folder, "%.*s", (int)(last - name), name);
    if (errno != ENOENT || last[0] == '\0' || realpath(folder[0] != '\0' ? folder : ".", found) == NULL)
        return false;
    errno = ENAMETOOLONG;
    return snprintf(path, PATH_MAX, "%s/%s", found, last) < PATH_MAX;
}

int file_resolve(const char *where, char path[PATH_MAX], store_reason *why)
{
    char name[PATH_MAX];
    struct stat s;
    bool found = false;
    errno = ENAMETOOLONG;
    if ((size_t)snprintf(name, sizeof name, "%s", where) < sizeof name) {
        for (int links = 0; !(found = realpath(name, path) != NULL) && errno == ENOENT && links < FILE_LINKS_MAX &&
                            file_follow_link(name);
             links++)
            errno = ENOENT;
        found = found || file_resolve_new(name, path);
    }
    if (found && stat(path, &s) == 0 && !S_ISREG(s.st_mode))
        return store_refuse(
            why, S_ISDIR(s.st_mode) ? "%s is a directory: name a file in it" : "%s is not a regular file", where);
    if (found && (strlen(strrchr(path, '/') + 1) + FILE_SUFFIX_BYTES > NAME_MAX ||
                  strlen(path) + FILE_SUFFIX_BYTES >= (size_t)sqlite3_vfs_find(NULL)->mxPathname)) {
        found = false;
        errno = ENAMETOOLONG;
    }
    if (found)
        return MESH_OK;
    return store_refuse(why, "%s: cannot create a store: %s", where,
                        errno == ENOENT ? "its directory does not exist: create it, or choose another path"
                                        : strerror(errno));
}

bool file_is_source(const char *name, const char *source)
{
    char path[PATH_MAX];
    return file_resolve(name, path, &(store_reason){0}) == MESH_OK && strcmp(path, source) == 0;
}

/* Refuses files that do not belong together. Sets *marked_open if the table's main file has the `open` flag. */
static int file_inspect(const char *path, bool *marked_open, store_reason *why)
{
    struct file_set *set = NULL;
    int error = file_set_open(path, &set, why);
    if (error)
        return error;
    store_reason problem;
    const char *remedy = file_set_verify(set, &problem);
    if (remedy != NULL)
        error = store_explain(why, "%s%s", problem.text, remedy);
    *marked_open = set->table.in_main.open != 0;
    file_set_close(set);
    return error;
}

/* Removes the access of other users to all files of the store, and that of any group that has no access to the table. A
 * missing journal is created with the table's owner and permissions. A mode that cannot be changed is not an error,
 * because some file systems have only one mode. */
static int file_protect(struct file *f, const char *path, store_reason *why)
{
    static const char *const suffixes[] = {
        "", "-wal", "-shm", "-journal", JOURNAL_SUFFIX "-wal", JOURNAL_SUFFIX "-journal", JOURNAL_SUFFIX};
    char name[PATH_MAX + 32];
    struct stat table;
    const struct stat *like = stat(path, &table) == 0 ? &table : NULL;
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        snprintf(name, sizeof name, "%s%s", path, suffixes[i]);
        f->is_exposed |= !directory_restrict_file(name, like);
    }
    return directory_create_file(name, like, why);
}

/* ---- Recovery ---- */

/* Validates an unmerged commit from the journal, and adds it to the in-memory index. */
static int file_replay_commit(void *context, uint64_t number, mesh_bytes commit, store_reason *why)
{
    struct file *f = context;
    const char *wrong = NULL;
    if (number != f->next)
        wrong = "is missing";
    else if (!record_verify_checksum(commit, number) || !record_check(commit))
        wrong = "is damaged";
    if (wrong != NULL)
        return store_explain_as(why, STORE_CAUSE_DAMAGE,
                                "%s: commit %llu %s; run `mesh rescue` to recover the intact data", f->journal.path,
                                (unsigned long long)f->next, wrong);
    uint8_t *own = malloc(commit.len);
    if (own == NULL)
        return store_explain(why, "%s: out of memory", f->journal.path);
    memcpy(own, commit.data, commit.len);
    unmerged_add(f->active, own, commit.len, number, NULL);
    f->next++;
    return MESH_OK;
}

/* Replays the journal, whose store id is `store`, or creates the journal if that is 0. file_inspect cannot see into a
 * database that needs a rollback, so the store id and the commit numbers are compared again here. */
static int file_replay(struct file *f, uint64_t store, store_reason *why)
{
    uint64_t last = 0;
    f->merged = f->database.merged;
    f->next = f->merged + 1;
    if (store == 0 && !f->database.was_open)
        return journal_create(&f->journal, &f->database, why);
    const int error = store != 0 ? journal_last(&f->journal, &last, why) : MESH_OK;
    if (error)
        return error;
    if (store != f->database.store || (last != 0 && last < f->merged))
        return store_explain(why,
                             "%s is empty, stale or from another store: restore the journal of %s, or run `mesh "
                             "rescue` to recover the intact data",
                             f->journal.path, f->database.path);
    return journal_read(&f->journal, f->merged, file_replay_commit, f, why);
}

/* Performs steps 5 and 6 of the opening (see the top of this file). It ends with a checkpoint: until `open` is in the
 * main file, a copy of that file alone would pass for a closed store. */
static int file_begin_run(struct file *f, store_reason *why)
{
    uint64_t run;
    if (random_bytes(&run, sizeof run) != MESH_OK)
        return store_explain(why, "%s: the system has no random numbers", f->database.path);
    run = run >> 2 | UINT64_C(1) << 61;
    int error = journal_announce_run(&f->journal, run, f->merged, why);
    if (error == MESH_OK)
        error = database_set_open(&f->database, run, why);
    if (error)
        return error;
    journal_confirm_run(&f->journal);
    const int rc = database_checkpoint(&f->database);
    return rc == SQLITE_OK || rc == SQLITE_BUSY ? MESH_OK : sqlite_explain(f->database.db, f->database.path, why);
}

static int file_recover(struct file *f, const char *path, uint32_t oldest, store_reason *why)
{
    uint64_t store = 0;
    bool marked_open = false;
    int error = file_inspect(path, &marked_open, why);
    if (error == MESH_OK)
        error = file_protect(f, path, why);
    if (error == MESH_OK)
        error = journal_open(&f->journal, path, &store, why);
    if (error == MESH_OK)
        error = database_open(&f->database, path, oldest, why);
    if (error)
        return error;
    error = file_replay(f, store, why);
    if (error == MESH_OK)
        error = journal_start(&f->journal, &f->database, why);
    /* If a new run cannot be recorded after a crash, the old run continues, so that the store opens on a full disk. */
    if (error == MESH_OK && file_begin_run(f, why) != MESH_OK && !(marked_open && f->database.was_open))
        error = MESH_ESYSTEM;
    if (error)
        database_abandon(&f->database);
    return error;
}

/* ---- Files deleted or moved while open ----
 *
 * Writes to an unlinked file succeed, but are lost when the program exits. So commits verify that the files are still
 * where the next open will look for them. */

uint32_t file_verify_ms = 100;

static const char *const file_suffixes[FILE_PATHS] = {"", "-wal", JOURNAL_SUFFIX, JOURNAL_SUFFIX "-wal"};

static void file_record_paths(struct file *f)
{
    char path[PATH_MAX + 16];
    for (int i = 0; i < FILE_PATHS; i++) {
        snprintf(path, sizeof path, "%s%s", f->database.path, file_suffixes[i]);
        f->has_path[i] = stat(path, &f->paths[i]) == 0;
    }
}

int file_verify_paths(struct file *f, store_reason *why)
{
    const uint64_t now_ns = clock_now_ns();
    if (now_ns - f->verified_ns < file_verify_ms * UINT64_C(1000000))
        return MESH_OK;
    char path[PATH_MAX + 16];
    struct stat s;
    for (int i = 0; i < FILE_PATHS; i++) {
        snprintf(path, sizeof path, "%s%s", f->database.path, file_suffixes[i]);
        if (f->has_path[i] && (stat(path, &s) != 0 || s.st_ino != f->paths[i].st_ino || s.st_dev != f->paths[i].st_dev))
            return store_explain(why,
                                 "%s was deleted or moved while the store is open: restore it, or run `mesh backup` "
                                 "before stopping this node",
                                 path);
    }
    f->verified_ns = now_ns;
    return MESH_OK;
}

/* ---- Opening and closing ---- */

static void file_free(struct file *f)
{
    threads_fini(&f->threads);
    unmerged_free(f->merging);
    unmerged_free(f->active);
    free(f->cache);
    free(f->hashes);
    pthread_mutex_destroy(&f->order_lock);
    pthread_mutex_destroy(&f->lock);
    pthread_cond_destroy(&f->changed);
    free(f);
}

static struct file *file_create(void)
{
    struct file *f = must_calloc(1, sizeof *f);
    /* Four threads: one each for the merge and the wait for idleness, and two that may still be ending. */
    const struct threads_options four = {.name = "mesh-merge", .max = 4};
    threads_init(&f->threads, &four);
    f->max_memory = DEFAULT_MAX_STORE_MEMORY;
    pthread_mutex_init(&f->order_lock, NULL);
    pthread_mutex_init(&f->lock, NULL);
    wait_init_cond(&f->changed);
    random_bytes(&f->key, sizeof f->key);
    f->cache = must_calloc(FILE_CACHE_SETS, sizeof *f->cache); /* pages are faulted in on first use */
    f->active = file_new_unmerged(f);
    return f;
}

/* Opens a store, and upgrades it if its format is below `oldest`. */
static int file_open_from(const char *where, uint32_t oldest, void **context, store_reason *why)
{
    char path[PATH_MAX];
    int error = sqlite_init(why);
    if (error == MESH_OK)
        error = file_resolve(where, path, why);
    if (error)
        return error;
    struct file *f = file_create();
    error = file_recover(f, path, oldest, why);
    if (error) {
        journal_close(&f->journal, false);
        file_free(f);
        return error;
    }
    assert(f->active->last == 0 || f->active->last + 1 == f->next);
    f->sweeps = f->database.has_holes;
    file_record_paths(f);
    file_begin_merge(f);
    *context = f;
    return MESH_OK;
}

static int file_open(const char *where, void **context, store_reason *why)
{
    return file_open_from(where, DATABASE_FORMAT, context, why);
}

/* Opens a store for a `mesh` command, without creating it. Format 2 is not upgraded, because the upgrade is one-way and
 * needs room for a copy. */
static int file_open_existing(const char *where, void **context, store_reason *why)
{
    struct stat s;
    const bool found = stat(where, &s) == 0;
    if (found && (s.st_size > 0 || !S_ISREG(s.st_mode)))
        return file_open_from(where, 2, context, why);
    return store_refuse(why, "%s is not a store: %s", where, found ? "the file is empty" : strerror(errno));
}

/* Whether the table's -wal file still has data. That reveals a failure of SQLite's last checkpoint, which SQLite does
 * not report. */
static bool file_has_wal(const struct file *f)
{
    char name[PATH_MAX + 32];
    struct stat wal;
    snprintf(name, sizeof name, "%s-wal", f->database.path);
    return stat(name, &wal) == 0 && wal.st_size > 0;
}

static void file_close(void *context)
{
    struct file *f = context;
    store_reason why;
    /* If the final merge fails, the next open replays the journal. */
    const bool clean = file_end_merge(f, &why) == MESH_OK && database_set_closed(&f->database, &why) == MESH_OK;
    database_close(&f->database);
    if (clean)
        journal_shrink(&f->journal, f->database.merged);
    journal_close(&f->journal, clean);
    struct store *front = atomic_load_explicit(&f->database.front, memory_order_acquire);
    if (front != NULL)
        front->is_incomplete = !clean || file_has_wal(f);
    file_free(f);
}

/* A file store is open in one place at a time, so any unique number identifies it. */
static void file_describe(const void *context, struct store_info *info)
{
    const struct file *f = context;
    info->identity = store_unique_number();
    info->left_open = f->database.was_open;
    info->is_exposed = f->is_exposed;
    info->upgraded_from = f->database.upgraded_from;
    info->no_tables = f->database.format < DATABASE_FORMAT ? FILE_NO_TABLES : NULL;
}

const struct store_engine file_engine = {.open = file_open,
                                         .open_existing = file_open_existing,
                                         .close = file_close,
                                         .bind = file_bind,
                                         .describe = file_describe,
                                         .commit = file_commit,
                                         .room = file_room_at_full_speed,
                                         .load = file_load,
                                         .find = file_find,
                                         .list_expired = file_list_expired,
                                         .measure_keys = file_measure_keys,
                                         .list_capabilities = file_list_capabilities,
                                         .list_due = file_list_due,
                                         .list_ids = file_list_ids,
                                         .list_rows = file_list_rows,
                                         .read_table = file_read_table,
                                         .count_table = file_count_table,
                                         .list_tables = file_list_tables,
                                         .size_tables = file_size_tables,
                                         .find_tagged = file_find_tagged,
                                         .scan = file_scan,
                                         .settle = file_settle,
                                         .copy = file_copy,
                                         .check = file_check};
