/* In-memory transport for tests with several nodes. One thread delivers all messages in order, and links can be cut. */
#ifndef TESTS_UNIT_NODE_MEMNET_H
#define TESTS_UNIT_NODE_MEMNET_H

#include "support/agent.h"

#include "node/core/membership.h"
#include "node/core/node.h"

enum { MEMNET_NODES = 4, MEMNET_QUIET_MS = 30 };

/* How long nodes that are started from here on have for handing over when they stop. */
extern uint32_t memnet_drain_ms;

struct memnet;

struct memnet *memnet_create(void);
/* Ends it; every node has stopped before. */
void memnet_destroy(struct memnet *net);

/* A quiet node n<number>@test that is part of the cluster, with the module Agent (snapshots) and, if it is not NULL, a
 * capability of so many shards. It has no link yet. */
mesh_node *memnet_node(struct memnet *net, int number, const char *capability, uint32_t shards);

/* Links two nodes; cuts the link between them, with what is on its way. */
void memnet_link(struct memnet *net, mesh_node *a, mesh_node *b);
void memnet_cut(struct memnet *net, mesh_node *a, mesh_node *b);

/* How many messages may wait before one that need not be taken is refused. */
void memnet_limit(struct memnet *net, size_t most);

/* The order (transport_ops) that the last request had: those of another order may pass it. */
uint64_t memnet_order(struct memnet *net);

/* Nothing is delivered until it is let go again. */
void memnet_hold(struct memnet *net, bool held);

/* Returns how many posts have been sent. */
int memnet_posts(struct memnet *net);

/* A message from a to b that no node would send; what b said to it. */
int memnet_inject(struct memnet *net, mesh_node *a, mesh_node *b, mesh_bytes message);

/* Waits until a node holds so many shards of whatever, and nothing is under way there. */
void memnet_await_held(mesh_node *node, uint32_t held);
/* … until it knows of so many others, and of what they have. */
void memnet_await_linked(mesh_node *node, uint32_t linked);
void memnet_await(mesh_node *node, bool (*is)(const struct membership_stats *stats, uint64_t n), uint64_t n);
/* … until it sees that so many nodes have a capability. */
void memnet_await_nodes(mesh_node *node, const char *capability, size_t count);
/* … until it keeps so many snapshots: the last come from handlers that had answered already, and not returned. */
void memnet_await_snapshots(mesh_node *node, uint64_t count);
struct membership_stats memnet_read_stats(mesh_node *node);

#endif
