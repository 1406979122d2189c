/* Functions of the shell that Ctrl-C ends the wait for. */
#ifndef CLI_COMMANDS_INTERRUPT_H
#define CLI_COMMANDS_INTERRUPT_H

#include "shell/functions.h"

/* Runs f like shell_function_run, but returns MESH_ETIMEOUT at once when somebody presses Ctrl-C, or a signal is to end
 * the program. What f has begun goes on then; nobody learns its outcome. Signals are those of cli/text/signals.h, which
 * has begun; what is not Ctrl-C is left to be read there. */
int interrupt_run(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
                  struct shell_refusal *refusal);

#endif
