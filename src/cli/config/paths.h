/* Files that settings name. */
#ifndef CLI_CONFIG_PATHS_H
#define CLI_CONFIG_PATHS_H

#include "cli/config/settings.h"

/* Puts the path that is meant in place of each that is written: ~/ is the home of the user, and a relative path in the
 * configuration is looked for beside it first (config: its path, or NULL), so that it means the same from everywhere;
 * what is not there is taken from the working directory. */
void paths_resolve(struct settings *s, const char *config);

#endif
