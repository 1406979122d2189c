/* Checks of the files that a node's settings name. */
#ifndef CLI_CONFIG_FILES_H
#define CLI_CONFIG_FILES_H

#include "cli/config/resolve.h"

/* Prints every problem to stderr, and returns false if one would keep the node from starting. Such a problem is
 * labelled an error if `strict` is set; all others are warnings. */
bool files_check(const struct resolved *r, const struct command *command, bool strict);

#endif
