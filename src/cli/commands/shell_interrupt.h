/* Runs a built-in function of the shell so that Ctrl-C can interrupt the wait for its result. */
#ifndef CLI_COMMANDS_SHELL_INTERRUPT_H
#define CLI_COMMANDS_SHELL_INTERRUPT_H

#include "cli/shell/functions.h"

/* Like shell_function_run, but returns MESH_ETIMEOUT immediately on Ctrl-C or a termination signal. The function keeps
 * running and its result is discarded. Requires signals_begin. */
int interrupt_run(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
                  struct shell_call_error *call_error);

#endif
