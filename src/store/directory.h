/* The names of a store's files. A sync of a file does not cover its name, so a power cut can undo any creation, removal
 * or renaming since the last sync of the directory. Any thread; all functions block. */
#ifndef STORE_DIRECTORY_H
#define STORE_DIRECTORY_H

#include <mesh/error.h>

/* Syncs the directory that contains `path`. MESH_ESYSTEM. */
int directory_sync(const char *path, mesh_reason *why);

/* Creates an empty file unless there is one, and syncs its name. MESH_ESYSTEM. */
int directory_create_file(const char *path, mesh_reason *why);

/* Removes a database and the files that SQLite keeps beside it, if they exist. */
void directory_remove_database(const char *path);

/* Renames a complete, synced and closed database to a name that is not in use. After a crash, `to` is the whole
 * database or does not exist. MESH_ESYSTEM: it has not made `to`, and the caller removes `from`. */
int directory_publish_database(const char *from, const char *to, mesh_reason *why);

#endif
