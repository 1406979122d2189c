/* The place of a file store that a configuration file names by a relative path.
 *
 * A missing store is created, so its place must not depend on the working directory. It lies in systemd's
 * $STATE_DIRECTORY, or else next to the file. Release 0.6 looked next to the file and then in the working directory,
 * where it also created the store. A store in one of those places is used or reported, but never overlooked. */
#ifndef CLI_CONFIG_STORE_PATH_H
#define CLI_CONFIG_STORE_PATH_H

#include <stdbool.h>

#include <mesh/error.h>

/* Replaces *written, an allocated address from the file `config`, unless it is a database's. It must not be an absolute
 * path. Returns false and fills `why` if the store seems to be in another place. */
bool store_path_resolve(char **written, const char *config, mesh_reason *why);

#endif
