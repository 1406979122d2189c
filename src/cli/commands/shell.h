/* The parts of `mesh shell` besides its loop: help, completion, and calls that Ctrl-C can interrupt. */
#ifndef CLI_COMMANDS_SHELL_H
#define CLI_COMMANDS_SHELL_H

#include "cli/config/resolve.h"
#include "cli/shell/complete.h"
#include "cli/shell/functions.h"

/* Lists all functions and demo modules. */
void help_list(void);

/* Describes a function ("Mesh.call", "Mesh.call/1"), a module's functions ("Mesh") or a demo module ("Counter").
 * Returns false for an unknown name. */
bool help_explain(const char *name);

/* Source of the completions from outside the session: modules, capabilities, and connected or local nodes. */
struct completer {
    mesh_node *node;
    const char **modules;
    size_t module_count;
    bool use_epmd;
    uint16_t epmd_port; /* 0 for the default */
};

/* Initializes a completer. `node` must have been started from `r`, and must outlive the completer. */
void completer_init(struct completer *completer, mesh_node *node, const struct resolved *r);
void completer_fini(struct completer *completer);

/* Collects the current names, querying the local epmd, and calls shell_complete. */
void completer_complete(const struct completer *completer, const struct shell_session *session, struct shell_tree *tree,
                        const char *text, size_t len, struct shell_candidates *out);

/* Like shell_function_run, but returns MESH_ETIMEOUT immediately on Ctrl-C or a termination signal. The function keeps
 * running and its result is discarded. Requires signals_begin. */
int interrupt_run(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
                  struct shell_call_error *call_error);

#endif
