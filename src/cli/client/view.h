/* Cluster-wide queries of the command line. Its views (gateway/routes/admin_client.h) are sorted by name. */
#ifndef CLI_CLIENT_VIEW_H
#define CLI_CLIENT_VIEW_H

#include "cli/client/client.h"

/* Lists the target and its peers, or only the --store. Returns an exit code. Call view_fini even on failure. */
int view_begin(struct view *view, struct client *c);

/* Builds the list from a reply of mesh_admin:info. Returns false if it is malformed. */
bool view_read(struct view *view, mesh_term info);

/* Returns the node of this name, or NULL. */
struct view_node *view_find(const struct view *view, const char *name);

/* Removes all other nodes. Returns false if none has this name. Call before view_query. */
bool view_keep_only(struct view *view, const char *name);

/* Adds the nodes of `before` that left within the last minute, so that they stay visible. Call before view_query. */
void view_keep_departed(struct view *view, const struct view *before);

/* Copies the node list (empty if allocation fails) for another query. Nodes that failed the previous query are skipped,
 * so that each costs only one timeout. */
void view_copy_nodes(struct view *view, const struct view *previous);

/* Calls a function concurrently on all C nodes and waits for the results. */
void view_query(struct view *view, struct client *c, const char *function, mesh_term args);

/* Prints the error of each node that did not respond. Returns EXIT_FAILED if there is one. */
int view_report_failures(const struct view *view, const struct client *c);

/* Returns true if a node's reply is the error MESH_ENOCAPABILITY. */
bool view_lacks_capability(const mesh_buf *reply);

#endif
