/* Node startup shared by the commands that load modules: turns settings into library calls.
 *
 * Functions that return an exit code print their errors to stderr. */
#ifndef CLI_COMMANDS_START_H
#define CLI_COMMANDS_START_H

#include <limits.h>

#include "cli/commands/invocation.h"

/* The flags that do not correspond to a node setting. */
extern const struct flag start_flags[];

/* Resolves the settings, and warns about likely mistakes. */
int start_check(struct invocation *in);

/* Prints "what: why", or only `why` if `what` is "". Returns EXIT_FAILED. */
int start_fail(const struct command *command, const char *what, const char *why);

/* Turns the results of mesh_node_finish_stop into an exit code. Ends the program if rc is an error. */
int start_report_stop(const struct command *command, int rc, uint64_t unsaved);

/* Closes the store after the node has stopped. Returns `code`, or EXIT_FAILED if only the close failed. */
int start_close_store(mesh_store *store, const struct command *command, int code);

/* An empty store in a temporary folder, for inspecting modules: a durable one loads only into a node with a store. */
struct start_scratch {
    mesh_store *store; /* NULL if it is not open */
    char folder[PATH_MAX];
};

/* Returns an error of mesh/error.h. Call start_close_scratch even on failure; it also accepts a zeroed struct. */
int start_open_scratch(struct start_scratch *s, mesh_reason *reason);
void start_close_scratch(struct start_scratch *s);

/* Builds the node options. `r` must outlive mesh_node_start, and `store` must outlive the node. */
mesh_node_options start_options(const struct resolved *r, const mesh_store *store);

/* Starts the trace exporter if the settings or OpenTelemetry's variables name a collector. */
int start_traces(mesh_node *node, const struct settings *s, const struct command *command);

/* Adds the secrets, the services and the allowed ranges. Call it before any process can run. */
int start_services(mesh_node *node, const struct resolved *r, const struct command *command);

/* Loads the configured shared objects. One that needs a missing store is an error if `skipped` is NULL; otherwise it is
 * skipped, and *skipped is set to its path. */
int start_modules(mesh_node *node, const struct settings *s, const struct command *command, const char **skipped);

/* Joins the cluster, first starting epmd if necessary. */
int start_join(mesh_node *node, const struct resolved *r, const struct command *command);

/* Registers the configured capabilities. */
int start_capabilities(mesh_node *node, const struct settings *s, const struct command *command);

#endif
