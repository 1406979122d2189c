/* Crash-safe directory operations for the file store. Syncing a file does not persist its name, so a power cut can undo
 * any creation, removal or rename since the directory was last synced. Thread-safe; all functions block. */
#ifndef STORE_FILE_DIRECTORY_H
#define STORE_FILE_DIRECTORY_H

#include <stdbool.h>
#include <sys/stat.h>

#include "store/reason.h"

/* Syncs the directory that contains `path`. May return MESH_ESYSTEM. */
int directory_sync(const char *path, store_reason *why);

/* Creates an empty file unless it exists. Other users never have access to it, whatever the umask is. Unless `like` is
 * NULL, the file gets its owner and group as far as this program may set them, and with the group that group's
 * permissions. Does not sync. May return MESH_ESYSTEM. */
int directory_create_file(const char *path, const struct stat *like, store_reason *why);

/* Restricts the permissions of a regular file, if it exists: other users lose all of theirs, and the file's group keeps
 * only those that `like` gives to the same group. `like` may be NULL. Returns false if other users still have access,
 * because the mode cannot be changed. */
bool directory_restrict_file(const char *path, const struct stat *like);

/* Removes a database and its SQLite side files, if they exist. */
void directory_remove_database(const char *path);

/* Creates an empty *draft*, a database that is to be published, and locks it against all other threads and programs. It
 * replaces the draft of a writer that has died. `like` is as for directory_create_file. Returns MESH_EINVAL if another
 * writer has locked the draft. May return MESH_ESYSTEM. On success, directory_end_draft must follow. */
int directory_begin_draft(const char *path, const struct stat *like, int *lock, store_reason *why);

/* Removes a closed draft unless it was published, and releases its lock. */
void directory_end_draft(const char *path, int lock);

/* Atomically renames a complete, synced and closed database to an unused name. On MESH_ESYSTEM, `to` was not created
 * and the caller removes `from`. */
int directory_publish_database(const char *from, const char *to, store_reason *why);

/* Like directory_publish_database, but replaces a closed database whose -wal file is empty. After MESH_ESYSTEM, `to`
 * may be the old database or the new one. */
int directory_replace_database(const char *from, const char *to, store_reason *why);

#endif
