/* The `help` and `h NAME` commands of `mesh shell`. */
#ifndef CLI_COMMANDS_SHELL_HELP_H
#define CLI_COMMANDS_SHELL_HELP_H

#include <stdbool.h>

/* Lists all functions and demo modules. */
void help_list(void);

/* Describes a function ("Mesh.call", "Mesh.call/1"), a module's functions ("Mesh") or a demo module ("Counter").
 * Returns false for an unknown name. */
bool help_explain(const char *name);

#endif
