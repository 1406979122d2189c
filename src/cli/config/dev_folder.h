/* The folder .mesh, which `mesh dev` keeps in a project. Its lock admits one `mesh dev`, and tells other commands that
 * the settings beside it lead to a running node. */
#ifndef CLI_CONFIG_DEV_FOLDER_H
#define CLI_CONFIG_DEV_FOLDER_H

#include <limits.h>

#include "cli/config/resolve.h"

#define DEV_FOLDER ".mesh"
#define DEV_FOLDER_SETTINGS DEV_FOLDER "/dev.yml"
#define DEV_FOLDER_NODE "dev@127.0.0.1" /* the node's name, unless the user gives one */
#define DEV_FOLDER_STORE DEV_FOLDER "/store"
#define DEV_FOLDER_DATABASE DEV_FOLDER_STORE "/dev.db"

/* Creates the folder in the working directory if necessary, and locks it until the program ends or calls this again.
 * From then on, commands know the name and the cookie in `r`. */
bool dev_folder_lock(const struct resolved *r, mesh_reason *reason);

/* Returns false if the locked file has been deleted or replaced, as by `git clean`. */
bool dev_folder_is_locked(void);

/* Creates a folder within DEV_FOLDER, or deletes its files. Requires the lock. */
bool dev_folder_clear(const char *folder, mesh_reason *reason);

/* Writes the settings with which a client reaches the node of `r`, readable only by this user. If port is not 0, the
 * node listens there without epmd. Requires the lock. */
bool dev_folder_write_settings(const struct resolved *r, uint16_t port, mesh_reason *reason);

/* Deletes the files that have the cookie, if this program has the lock. */
void dev_folder_remove_settings(void);

enum dev_folder_state { DEV_FOLDER_ABSENT, DEV_FOLDER_STOPPED, DEV_FOLDER_STARTING, DEV_FOLDER_SERVING };

/* Looks for a `mesh dev` of this user in the working directory and above it. If that is running, reads the settings
 * of its node into the empty `s`. The `mesh dev` itself must not call this: it would lose its lock. */
enum dev_folder_state dev_folder_find(struct settings *s);

#endif
