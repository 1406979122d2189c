/* The test kit's simulated network: in-memory links between the nodes of a test, with fault injection.
 *
 * Every pair of joined nodes is linked, and relinked after a link ends, as discovery does in production. Each direction
 * between two nodes is a path, which can be delayed or cut. Packets on a cut path stay queued. After WIRES_SILENCE_MS
 * of silence the link ends on both sides and they are dropped. No new link comes up while either path is cut.
 *
 * Packets are delivered one at a time, in order for each end of a link. If links have a bandwidth, a message first
 * passes a throttle (throttle.h), where others may overtake it. It counts as taken by the peer once it has passed. */
#ifndef NODE_TESTKIT_WIRES_H
#define NODE_TESTKIT_WIRES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { WIRES_SILENCE_MS = 3000 }; /* equals NET_PROBE_MS in net/distribution/net.h */

struct mesh_node;
struct wires;

struct wires *wires_create(void);

/* All nodes must have stopped. */
void wires_destroy(struct wires *wires);

/* Gives each direction of later links a bandwidth. backlog_bytes limits its queued small messages, and likewise the
 * large ones; 0: as on a real link. */
void wires_set_bandwidth(struct wires *wires, uint64_t bytes_per_s, size_t backlog_bytes);

/* Adds a node to the cluster. Returns false if it has joined one, has had a capability, or its name is taken. */
bool wires_join(struct wires *wires, struct mesh_node *node);

/* Returns whether the node has joined and is still running. */
bool wires_has(const struct wires *wires, const struct mesh_node *node);

/* Blocks all packets in one direction. */
void wires_cut(struct wires *wires, struct mesh_node *from, struct mesh_node *to);

/* Delays later packets in one direction. */
void wires_delay(struct wires *wires, struct mesh_node *from, struct mesh_node *to, uint64_t delay_ns);

/* Ends the link between two nodes immediately, dropping the packets in flight. */
void wires_break(struct wires *wires, struct mesh_node *a, struct mesh_node *b);

/* Removes all cuts and delays. */
void wires_heal(struct wires *wires);

/* Breaks all links of a node and notifies only its peers. */
void wires_crash(struct wires *wires, struct mesh_node *node);

/* Ends all links and prevents new ones. */
void wires_end(struct wires *wires);

/* Delivers one due packet, chosen by `random` (0: the oldest). Returns false if none is due. */
bool wires_step(struct wires *wires, uint64_t now_ns, uint64_t random);

/* Returns the time of the next delivery or link timeout, or UINT64_MAX if none is pending. */
uint64_t wires_next_ns(const struct wires *wires);

#endif
