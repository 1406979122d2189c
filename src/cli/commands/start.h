/* What verbs have in common that are a node: run and shell.
 *
 * Each function but start_options returns an exit code, and tells on stderr in the verb's name what is wrong. */
#ifndef CLI_COMMANDS_START_H
#define CLI_COMMANDS_START_H

#include <mesh.h>

#include "cli/config/resolve.h"

/* Reads the words of a verb that takes settings only, --config among them, and has begin make a node of them. */
int start_verb(struct args *args, const struct verb *verb, int (*begin)(const struct resolved *r));

/* Tells on stderr what does not work, and why; what: may be "". Returns EXIT_FAILED. */
int start_fail(const struct verb *verb, const char *what, const char *why);

/* Opens the store of the settings; *store is NULL if they name none. */
int start_store(const struct resolved *r, const struct verb *verb, mesh_store **store);

/* Closes it, when the node has stopped. Returns code, or what is wrong now. */
int start_close_store(mesh_store *store, const struct verb *verb, int code);

/* The options of a node; r needs to outlive its start, and store the node. */
mesh_node_options start_options(const struct resolved *r, const mesh_store *store);

/* Has the node export its spans, if the settings name a collector. */
int start_traces(mesh_node *node, const struct settings *s, const struct verb *verb);

/* Loads the modules of shared objects. */
int start_modules(mesh_node *node, const struct settings *s, const struct verb *verb);

/* Joins the cluster, as the settings say. */
int start_join(mesh_node *node, const struct resolved *r, const struct verb *verb);

/* Registers the capabilities of the settings. */
int start_capabilities(mesh_node *node, const struct settings *s, const struct verb *verb);

#endif
