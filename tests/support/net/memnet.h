/* In-memory transport for tests with several nodes. One thread delivers all messages in order, and links can be cut. */
#ifndef TESTS_UNIT_NODE_MEMNET_H
#define TESTS_UNIT_NODE_MEMNET_H

#include "support/agent.h"

#include "node/core/membership.h"
#include "node/core/node.h"

enum { MEMNET_NODES = 4, MEMNET_QUIET_MS = 30 };

/* The time that nodes started from now on have for their hand-off when they stop. */
extern uint32_t memnet_drain_ms;

struct memnet;

struct memnet *memnet_create(void);
/* Destroys the network. All its nodes must have stopped. */
void memnet_destroy(struct memnet *net);

/* Starts the cluster member n<number>@test, without a log and without links. It has the module Agent with snapshots.
 * Unless `capability` is NULL, it serves that capability with the given number of shards. */
mesh_node *memnet_node(struct memnet *net, int number, const char *capability, uint32_t shards);

/* memnet_link links two nodes. memnet_cut cuts their link, and drops the messages in transit. */
void memnet_link(struct memnet *net, mesh_node *a, mesh_node *b);
void memnet_cut(struct memnet *net, mesh_node *a, mesh_node *b);

/* Sets how many messages may be queued before the network refuses those that it is allowed to refuse. */
void memnet_limit(struct memnet *net, size_t most);

/* Returns the `order` (see transport_ops) of the last request. Messages with another order may overtake it. */
uint64_t memnet_order(struct memnet *net);

/* Suspends or resumes the delivery of all messages. */
void memnet_hold(struct memnet *net, bool held);

/* Returns how many posts have been sent. */
int memnet_posts(struct memnet *net);

/* Delivers a message from a to b that no node would send, and returns b's result for it. */
int memnet_inject(struct memnet *net, mesh_node *a, mesh_node *b, mesh_bytes message);

/* Waits until a node holds `held` shards, over all capabilities, and has no change in progress. */
void memnet_await_held(mesh_node *node, uint32_t held);
/* Waits until a node knows `linked` other nodes and their capabilities. */
void memnet_await_linked(mesh_node *node, uint32_t linked);
void memnet_await(mesh_node *node, bool (*is)(const struct membership_stats *stats, uint64_t n), uint64_t n);
/* Waits until a node sees `count` nodes with the capability. */
void memnet_await_nodes(mesh_node *node, const char *capability, size_t count);
/* Waits until a node keeps `count` snapshots. The last ones come from handlers that had replied but not yet
 * returned. */
void memnet_await_snapshots(mesh_node *node, uint64_t count);
struct membership_stats memnet_read_stats(mesh_node *node);

#endif
