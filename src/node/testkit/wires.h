/* The test kit's simulated network: in-memory links between the nodes of a test, with fault injection.
 *
 * Every pair of joined nodes is linked, and relinked after a link ends, as discovery does in production. Each direction
 * between two nodes is a path, which can be delayed or cut. Packets on a cut path stay queued. After WIRES_SILENCE_MS
 * of silence the link ends on both sides and they are dropped. No new link comes up while either path is cut.
 *
 * Packets are delivered one at a time, in order for each end of a link. If links have a bandwidth, a message first
 * passes a throttle, where others may overtake it. It counts as taken by the peer once it has passed. */
#ifndef NODE_TESTKIT_WIRES_H
#define NODE_TESTKIT_WIRES_H

#include <stdbool.h>
#include <stdint.h>

#include "net/distribution/outbox.h"

enum { WIRES_SILENCE_MS = 3000 }; /* equals NET_PROBE_MS in net/distribution/net.h */

struct mesh_node;
struct wires;

struct wires *wires_create(void);

/* All nodes must have stopped. */
void wires_destroy(struct wires *wires);

typedef void (*wires_take_fn)(void *context, uint8_t kind, mesh_bytes body);

/* The bandwidth of one direction of a link. Mesh's own tests implement it, in tests/support/kit/throttle.c. */
struct wires_throttle {
    struct outbox outbox;
    uint64_t due_ns; /* when the batch in transit has passed; UINT64_MAX if there is none */
    int (*put)(struct wires_throttle *t, uint8_t kind, struct outbox_message m); /* errors as for outbox_put */
    /* Call it from due_ns on. Passes each completed message, valid during the call, to `take`, and starts the next
     * batch. Returns whether a part of a large message has passed. */
    bool (*advance)(struct wires_throttle *t, wires_take_fn take, void *context);
    void (*destroy)(struct wires_throttle *t); /* drops the remaining messages */
};

/* Gives each direction of later links a throttle. */
void wires_set_throttles(struct wires *wires, struct wires_throttle *(*create)(void));

/* Adds a node to the cluster. Returns false if it has joined one, has had a capability, or its name is taken. */
bool wires_join(struct wires *wires, struct mesh_node *node);

/* Returns whether the node has joined and is still running. */
bool wires_has(const struct wires *wires, const struct mesh_node *node);

/* Returns whether a running member still has a link to an earlier node of this name, because a delay or a cut holds up
 * its end. The new link is made after that end. */
bool wires_has_predecessor(const struct wires *wires, const struct mesh_node *node);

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
