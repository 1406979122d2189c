/* Demo modules of `mesh shell`: Counter, Game, Chat, and MyApp.Counter (the name in Elixir Mesh's README). */
#ifndef CLI_SHELL_MODULES_H
#define CLI_SHELL_MODULES_H

#include <mesh/node.h>

enum { SHELL_MODULES = 4 };
extern const char *const shell_modules[SHELL_MODULES]; /* module names */

/* Registers those whose names are still free. Returns the other errors of mesh_register_module. */
int shell_modules_register(mesh_node *node);

#endif
