/* Copies a file store that another program may be writing, without a lock and without that program's help. A reader of
 * SQLite would write to the store's side files, and hold up its checkpoints. Runs on the caller's thread.
 *
 * Between checkpoints, only the journal's -wal file changes, and only at its end. If the other files are unchanged
 * while that one is copied, the copies are what a crash would have left, and the usual recovery verifies them. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "store/file/directory.h"
#include "store/file/file.h"

enum { FILE_REPLICA_PASSES = 16, FILE_REPLICA_ATTEMPTS = 3, FILE_REPLICA_CHUNK_BYTES = 1 << 30 };

static const char *const file_replica_suffixes[] = {
    "", "-journal", "-wal", JOURNAL_SUFFIX, JOURNAL_SUFFIX "-journal", JOURNAL_SUFFIX "-wal"};
enum { FILE_REPLICA_LAST = sizeof file_replica_suffixes / sizeof *file_replica_suffixes - 1 };

/* Copies one file unless it is still as in *copied. Returns 1 if it has changed, 0 if not, or -1 with errno. */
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
    const int in = open(from, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (in < 0)
        return errno == ENOENT ? 1 : -1;
    const int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t sent = out < 0 ? -1 : 1;
    while (sent > 0)
        sent = sendfile(out, in, NULL, FILE_REPLICA_CHUNK_BYTES);
    close(in);
    return out < 0 || close(out) != 0 || sent < 0 ? -1 : 1;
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
    char journal[PATH_MAX + 32];
    snprintf(journal, sizeof journal, "%s" JOURNAL_SUFFIX, copy);
    for (int attempt = 1;; attempt++) { /* a commit that overtakes the copying looks like damage */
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
