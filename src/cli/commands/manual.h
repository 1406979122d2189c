/* What the shell says about itself: help, and h NAME. */
#ifndef CLI_COMMANDS_MANUAL_H
#define CLI_COMMANDS_MANUAL_H

#include <stdbool.h>

/* Prints what there is. */
void manual_list(void);

/* Prints what a function does, or all of a module: "Mesh.call", "Mesh.call/1", "Mesh"; or what a module to
 * play with knows: "Counter". False: there is none. */
bool manual_explain(const char *name);

#endif
