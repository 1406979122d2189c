/* Copies a file store that another program may be writing, without a lock and without that program's help. A reader
 * that used SQLite would write to the store's side files, and hold up its checkpoints. Runs on the caller's thread.
 *
 * Between checkpoints, only the journal's -wal file changes, and only at its end. If the other files are unchanged
 * while that one is copied, the copies are what a crash would have left, and the usual recovery verifies them. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/minmax.h"
#include "store/file/directory.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"

enum { FILE_REPLICA_PASSES = 16, FILE_REPLICA_ATTEMPTS = 3, FILE_REPLICA_CHUNK_BYTES = 1 << 18 };

static const char *const file_replica_suffixes[] = {
    "", "-journal", "-wal", JOURNAL_SUFFIX, JOURNAL_SUFFIX "-journal", JOURNAL_SUFFIX "-wal"};
enum { FILE_REPLICA_LAST = sizeof file_replica_suffixes / sizeof *file_replica_suffixes - 1 };

/* Reads through SQLite's VFS, because closing a descriptor of our own would drop the locks of a store that this program
 * has open. A file that shrinks or vanishes meanwhile is no error. Sets errno on failure. */
static bool file_replica_read(const char *path, off_t size, FILE *out)
{
    sqlite3_vfs *plain = sqlite3_vfs_find(NULL);
    sqlite3_file *in = must_calloc(1, (size_t)plain->szOsFile);
    uint8_t *chunk = must_calloc(1, FILE_REPLICA_CHUNK_BYTES);
    int rc = plain->xOpen(plain, path, in, SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_READONLY, &(int){0});
    for (off_t at = 0; rc == SQLITE_OK && at < size; at += FILE_REPLICA_CHUNK_BYTES) {
        const size_t len = min_u64((uint64_t)(size - at), FILE_REPLICA_CHUNK_BYTES);
        rc = in->pMethods->xRead(in, chunk, (int)len, at);
        if (rc == SQLITE_OK && fwrite(chunk, len, 1, out) != 1)
            rc = SQLITE_IOERR_WRITE;
    }
    const bool ok = rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ || (rc == SQLITE_CANTOPEN && errno == ENOENT);
    if (in->pMethods != NULL)
        in->pMethods->xClose(in);
    free(chunk);
    free(in);
    return ok;
}

/* Copies one of the store's files, unless its status is still that in *copied. Returns 1 if the file has changed, 0 if
 * not, or -1 with errno set. */
static int file_replica_update(const char *path, const char *copy, size_t which, struct stat *copied)
{
    char from[PATH_MAX + 32], to[PATH_MAX + 32];
    struct stat now = {0};
    snprintf(from, sizeof from, "%s%s", path, file_replica_suffixes[which]);
    snprintf(to, sizeof to, "%s%s", copy, file_replica_suffixes[which]);
    if (stat(from, &now) != 0 && errno != ENOENT)
        return -1;
    if (now.st_ino == copied->st_ino && now.st_size == copied->st_size &&
        now.st_mtim.tv_sec == copied->st_mtim.tv_sec && now.st_mtim.tv_nsec == copied->st_mtim.tv_nsec)
        return 0;
    *copied = now;
    unlink(to);
    char real[PATH_MAX + 1] = ""; /* SQLite's VFS follows no symbolic link, and needs a name that ends in two NULs */
    if (realpath(from, real) == NULL)
        return errno == ENOENT ? 1 : -1;
    FILE *out = directory_create_file(to, NULL, &(store_reason){0}) == MESH_OK ? fopen(to, "r+e") : NULL;
    const bool ok = out != NULL && (now.st_size == 0 || file_replica_read(real, now.st_size, out));
    return out != NULL && fclose(out) == 0 && ok ? 1 : -1;
}

static int file_replica_copy(const char *path, const char *copy, store_reason *why)
{
    struct stat copied[FILE_REPLICA_LAST + 1] = {{0}};
    for (int pass = 0; pass < FILE_REPLICA_PASSES; pass++) {
        int changes = 0;
        for (size_t i = 0; i <= FILE_REPLICA_LAST; i++) {
            if (i == FILE_REPLICA_LAST && changes == 0)
                return MESH_OK;
            const int changed = file_replica_update(path, copy, i, &copied[i]);
            if (changed < 0)
                return store_explain(why, "%s", strerror(errno));
            changes += changed;
        }
    }
    return store_explain(why, "it changes faster than it can be copied: run `mesh backup`, and use the backup");
}

int file_replicate(const char *path, const char *copy, store_reason *why)
{
    if (sqlite_init(why) != MESH_OK)
        return MESH_ESYSTEM;
    char journal[PATH_MAX + 32];
    snprintf(journal, sizeof journal, "%s" JOURNAL_SUFFIX, copy);
    for (int attempt = 1;; attempt++) { /* Try again, since a commit that overtakes the copying looks like damage. */
        void *file;
        directory_remove_database(copy);
        const int failed = file_replica_copy(path, copy, why);
        const int error = failed ? failed : file_engine.open_existing(copy, &file, why);
        if (error == MESH_OK)
            file_engine.close(file);
        directory_remove_database(journal);
        if (failed || error == MESH_OK || attempt == FILE_REPLICA_ATTEMPTS)
            return error;
    }
}
