/* The demo modules of the shell. */
#ifndef CLI_SHELL_MODULES_H
#define CLI_SHELL_MODULES_H

#include <mesh/node.h>

/* The names of the demo modules: Counter, Game, Chat, and MyApp.Counter (the name in Elixir Mesh's README). */
enum { SHELL_MODULES = 4 };
extern const char *const shell_modules[SHELL_MODULES];

/* Registers the modules whose names are still free. Returns the other errors of mesh_register_module. */
int shell_modules_register(mesh_node *node);

#endif
