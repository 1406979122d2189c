/* Test fixture that runs several nodes in one program, connected by loopback sockets and a private epmd port. */
#ifndef TESTS_UNIT_JOIN_NODES_H
#define TESTS_UNIT_JOIN_NODES_H

#include "support/agent.h"

#define COOKIE "mesh"

/* The log sink of the nodes that are started from now on. If it is NULL, they log nothing. */
extern mesh_log_fn nodes_log;

/* The option `reloadable` of nodes that are started from here on. */
extern bool nodes_are_reloadable;

/* Chooses an epmd port for the nodes that are started from here on; one of them will serve it. */
void nodes_begin(void);

/* Like nodes_begin, but uses an epmd that is already running. */
void nodes_use_epmd(uint16_t port);

uint16_t nodes_epmd_port(void);

/* Sets max_message for the nodes that are started from now on. The default is 64 MiB. */
void nodes_limit(uint32_t limit);

/* Starts a node and joins the cluster. `options` may be NULL; its cookie, epmd_port and listen are filled in. The
 * result of mesh_cluster_join is stored in *rc. If rc is NULL, the join must succeed. */
mesh_node *nodes_start(const char *name, const mesh_cluster_options *options, int *rc);

/* Connects a to b, and waits until both report the connection and have no change in progress. */
void nodes_connect(mesh_node *a, mesh_node *b);

/* Registers the capability "test" on the nodes. Waits until each sees it on all, and has no change in progress. */
void nodes_give(mesh_node **nodes, size_t count);

/* Waits until `count` visible nodes are connected to the node. */
void nodes_await(mesh_node *node, size_t count);

#endif
