/* A store in a file, by SQLite.
 *
 * A table that is changed in place writes a page for each state, which is too much to wait for. So a commit is one row
 * of a journal, and that is all that answers wait for. The table follows in large merges by another thread, sorted as
 * it is, in which many saves of one process have become one. What the journal has and the table has not is in memory,
 * and found there; after a restart it is read from the journal again. If the table cannot follow, commits wait for it.
 *
 * For a store "bank.db" there are two databases of SQLite, each with its -wal file while it is in use:
 *
 * bank.db           application_id "Mesh", user_version 2 (the format)
 *   store           one row:
 *     id            a random number
 *     merged        the last commit that is in the table; the first number is random, too, so that the journals of
 *                   two stores are told apart
 *     open          1: the journal may have more
 *   states          a row for each part of a process:
 *     capability, module, id, part, name   the key, as struct store_id and struct store_row have them
 *     count, life   the version of the process, in its first row (part 0, name empty), which all have; else 0
 *     value         NULL in a first row without a state
 *     due, shard    when the row is due, and the shard of its process; 0, 0: never
 *     sum           a checksum of all these (states_sum)
 *
 * bank.db.journal   application_id "MesJ", user_version 2
 *   store           one row: id, the same number
 *   commits         a row for each: n, one more with each; saves, whose bytes are in record.h
 *
 * A store is opened in this order, so that a crash at any step leaves one that opens:
 *
 *   1. The journal is locked. If it is new, that writes a page without any table.
 *   2. The table is created, if necessary, in one transaction.
 *   3. The journal gets its tables and the table's id, likewise. From here on it is refused without the table.
 *   4. `open` is set. From here on the table is refused without the journal.
 *
 * Each database is synced as soon as it has its tables, also if it had them before. Commits that a killed program did
 * not sync are still read from the page cache. Without the sync, answers and the removal of merged commits from the
 * journal would depend on them.
 *
 * Format 1 had no rows that are due, and becomes format 2 when it is opened.
 *
 * Each page of both has a checksum of its own (vfs.h). A newer format gets the next number, and reads this one. */
#include "store/file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/wait.h"
#include "store/engine.h"
#include "store/record.h"
#include "store/sqlite.h"

/* ---- What is on the disk ---- */

enum {
    FILE_LINKS_MAX = 40,
    FILE_END_BYTES = 16, /* what SQLite and the journal add to a name: ".journal-journal" */
};

/* If name is a link, what it names takes its place. */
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

/* The path of a file that is not there yet, in a folder that is; else errno says what is wrong. */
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

/* The path without links, so that one file has one journal; the file itself may not be there yet. */
static int file_resolve(const char *where, char path[PATH_MAX], mesh_reason *why)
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
    if (found && stat(path, &s) == 0 && !S_ISREG(s.st_mode)) {
        store_explain(why, S_ISDIR(s.st_mode) ? "%s is a folder: name a file in it" : "%s is no file: name one", where);
        return MESH_EINVAL;
    }
    if (found && (strlen(strrchr(path, '/') + 1) + FILE_END_BYTES > NAME_MAX ||
                  strlen(path) + FILE_END_BYTES >= (size_t)sql.vfs_find(NULL)->mxPathname)) {
        found = false;
        errno = ENAMETOOLONG;
    }
    if (found)
        return MESH_OK;
    store_explain(why, "%s: there can be no store: %s", where,
                  errno == ENOENT ? "its folder is not there: make it, or name another file" : strerror(errno));
    return MESH_EINVAL;
}

static bool file_is_there(const char *path)
{
    struct stat s;
    return stat(path, &s) == 0 && s.st_size > 0;
}

static int file_refuse_without_table(const char *path, const char *journal, mesh_reason *why)
{
    return store_explain(why, "%s is missing, and its journal %s is there: put it back, or take the journal away", path,
                         journal);
}

static int file_refuse_without_journal(const char *path, const char *missing, mesh_reason *why)
{
    return store_explain(why,
                         "%s was not closed in order, and %s is missing: put it back, or have `mesh rescue` make a new "
                         "store without it",
                         path, missing);
}

/* Refuses a store that has lost a file, before opening the journal would create an empty one in its place. A journal
 * that is not in WAL mode may be one whose creation was interrupted: file_open_table decides about that. */
static int file_check_all_there(struct file *f, const char *path, const char *journal, mesh_reason *why)
{
    char wal[PATH_MAX + 24];
    snprintf(wal, sizeof wal, "%s-wal", journal);
    const bool has_journal = file_is_there(journal), needs_wal = has_journal && sqlite_uses_wal(journal);
    if (!file_is_there(path))
        return needs_wal ? file_refuse_without_table(path, journal, why) : MESH_OK;
    if (has_journal && (!needs_wal || access(wal, F_OK) == 0))
        return MESH_OK;
    int error = states_open(&f->states, path, why);
    if (error)
        return error;
    if (f->states.was_open)
        error = file_refuse_without_journal(path, has_journal ? wal : journal, why);
    states_close(&f->states);
    return error;
}

/* ---- What the journal has ---- */

/* A commit that the table lacks. */
static int file_take_commit(void *context, uint64_t number, mesh_bytes commit, mesh_reason *why)
{
    struct file *f = context;
    const char *wrong = NULL;
    if (number != f->next)
        wrong = "is missing";
    else if (!record_is_whole(commit, number) || !record_check(commit))
        wrong = "is damaged";
    if (wrong != NULL)
        return store_explain(why, "%s: commit %llu %s; `mesh rescue` makes a new store of what is whole",
                             f->journal.path, (unsigned long long)f->next, wrong);
    uint8_t *own = malloc(commit.len);
    if (own == NULL)
        return store_explain(why, "%s: there is no memory to read it", f->journal.path);
    memcpy(own, commit.data, commit.len);
    recent_add(f->now, own, commit.len, number, NULL);
    f->next++;
    return MESH_OK;
}

/* The journal is open, and belongs to the store with this number, or is new. */
static int file_open_table(struct file *f, const char *path, uint64_t store, mesh_reason *why)
{
    if (store != 0 && !file_is_there(path))
        return file_refuse_without_table(path, f->journal.path, why);
    int error = states_open(&f->states, path, why);
    if (error)
        return error;
    if (store == 0)
        error = f->states.was_open ? file_refuse_without_journal(path, f->journal.path, why)
                                   : journal_begin(&f->journal, f->states.store, why);
    if (error == MESH_OK && store != 0 && store != f->states.store)
        error = store_explain(why, "%s is the journal of another store, not of %s: put the right one there",
                              f->journal.path, path);
    f->merged = f->states.merged;
    f->next = f->merged + 1;
    uint64_t last = 0;
    if (error == MESH_OK)
        error = journal_last(&f->journal, &last, why);
    if (error == MESH_OK && last != 0 && last < f->merged)
        error = store_explain(why,
                              "%s or its -wal file is older than %s, or of another store: put the right ones there, or "
                              "have `mesh rescue` make a new store without them",
                              f->journal.path, path);
    if (error == MESH_OK)
        error = journal_read(&f->journal, f->merged, file_take_commit, f, why);
    if (error == MESH_OK)
        error = states_mark(&f->states, true, why);
    if (error)
        states_close(&f->states);
    return error;
}

/* ---- Files that go while they are open ----
 *
 * The system goes on to write to them, and says nothing; with the program all is gone. So they must still be where the
 * next program looks for them. */

uint32_t file_look_ms = 100;

static const char *const file_ends[FILE_PLACES] = {"", "-wal", JOURNAL_END, JOURNAL_END "-wal"};

static void file_note_places(struct file *f)
{
    char path[PATH_MAX + 16];
    for (int i = 0; i < FILE_PLACES; i++) {
        snprintf(path, sizeof path, "%s%s", f->states.path, file_ends[i]);
        f->has_place[i] = stat(path, &f->places[i]) == 0;
    }
}

int file_check_places(struct file *f, mesh_reason *why)
{
    const uint64_t now_ns = clock_now_ns();
    if (now_ns - f->looked_ns < file_look_ms * UINT64_C(1000000))
        return MESH_OK;
    char path[PATH_MAX + 16];
    struct stat s;
    for (int i = 0; i < FILE_PLACES; i++) {
        snprintf(path, sizeof path, "%s%s", f->states.path, file_ends[i]);
        if (f->has_place[i] &&
            (stat(path, &s) != 0 || s.st_ino != f->places[i].st_ino || s.st_dev != f->places[i].st_dev))
            return store_explain(why,
                                 "%s was taken away while the store is open: put it back, or have `mesh backup` save "
                                 "what this node has before it is stopped",
                                 path);
    }
    f->looked_ns = now_ns;
    return MESH_OK;
}

/* ---- The engine ---- */

static void file_free(struct file *f)
{
    threads_fini(&f->threads);
    recent_free(f->merging);
    recent_free(f->now);
    latest_fini(&f->latest);
    free(f->hashes);
    pthread_mutex_destroy(&f->lock);
    pthread_cond_destroy(&f->changed);
    free(f);
}

static struct file *file_create(void)
{
    struct file *f = must_calloc(1, sizeof *f);
    const struct threads_options two = {.name = "mesh-merge", .max = 2}; /* one may be about to end */
    threads_init(&f->threads, &two);
    pthread_mutex_init(&f->lock, NULL);
    wait_init_cond(&f->changed);
    random_bytes(&f->key, sizeof f->key);
    latest_init(&f->latest);
    f->now = file_new_recent(f);
    return f;
}

static int file_open(const char *where, void **context, mesh_reason *why)
{
    char path[PATH_MAX], journal[PATH_MAX + 16];
    int error = sqlite_load(why);
    if (error == MESH_OK)
        error = file_resolve(where, path, why);
    if (error)
        return error;
    snprintf(journal, sizeof journal, "%s" JOURNAL_END, path);
    struct file *f = file_create();
    uint64_t store = 0;
    error = file_check_all_there(f, path, journal, why);
    if (error == MESH_OK)
        error = journal_open(&f->journal, path, &store, why);
    if (error == MESH_OK)
        error = file_open_table(f, path, store, why);
    if (error) {
        journal_close(&f->journal, false);
        file_free(f);
        return error;
    }
    journal_reset_wal(&f->journal);
    states_checkpoint(&f->states);
    file_note_places(f);
    file_begin_merge(f);
    *context = f;
    return MESH_OK;
}

static void file_close(void *context)
{
    struct file *f = context;
    mesh_reason why;
    /* If that fails the journal has it, and the next one to open it goes on. */
    const bool in_order = file_end_merge(f, &why) == MESH_OK && states_mark(&f->states, false, &why) == MESH_OK;
    states_close(&f->states);
    journal_close(&f->journal, in_order);
    file_free(f);
}

const struct store_engine file_engine = {.open = file_open,
                                         .close = file_close,
                                         .commit = file_commit,
                                         .load = file_load,
                                         .find = file_find,
                                         .list_due = file_list_due,
                                         .list_ids = file_list_ids,
                                         .copy = file_copy};
