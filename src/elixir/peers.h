/* What nodes with Mesh 0.1.4 and this node say to each other about capabilities. The logic alone: events and the time
 * go in, calls of functions of those nodes come out; join/elixir.c drives it.
 *
 * In Mesh 0.1.4 every node keeps a table of who has what, told by update_capabilities_from_remote(Node, Capabilities).
 * It tells a node that comes up all that it knows, also of third nodes; it asks for the process
 * Mesh.Cluster.Capabilities first, and gives up after two seconds. Of two updates about one node the later to arrive
 * counts. Hence, here:
 *
 *   - A node is asked for that process as long as it is connected, ever less often: its Mesh may start an hour later.
 *     What it says or asks itself shows it sooner. Nodes without Mesh get one small question every five seconds, and
 *     none while this node has no capability.
 *   - Then it is asked for its `config :mesh`, which says how it places ids. Until that is known it is told nothing,
 * and what it has is not passed on.
 *   - It is told what *this* node has, and again when that changes.
 *   - An update about a node that arrives from another one is taken only until the node has spoken for itself in this
 *     connection; and never about a node that is not connected.
 *   - The others do not do so: a stale update about this node, from a third, may overwrite what it has told. So each is
 *     asked, every second at first and every seven later, who has one of our capabilities (nodes_for), and is told
 * again only if that is wrong: an update costs it a pass over all of its shards.
 *
 * A capability that is registered here and that such nodes have as well moves shards, and this node then does what
 * theirs would, in their order: all of them enter their rebalancing mode, stop the actors of the shards that each
 * loses, sync their shards and leave the mode; then all nodes are told. Each step goes to all nodes at once and takes
 * STEP_MS or STOP_MS at the most. One that does not answer, or says anything but :ok, is counted and noted, and the
 * sequence goes on: at worst an actor lives twice until its node cleans up (it does so every minute). When shards come
 * to this node in another way (a node with the capability appears, or another one ends), the one that had them is asked
 * to stop their actors once it has been told. What a change leaves behind all the same is cleared up a moment after it:
 * checkup.c.
 *
 * Bounded: a node has CAPABILITIES_MAX names, one call to it is open at a time, and the transport bounds the nodes. One
 * lock for all of it; no function fails for lack of memory of its own: a message that cannot be built counts as one
 * that was not answered. */
#ifndef ELIXIR_PEERS_H
#define ELIXIR_PEERS_H

#include "elixir/read.h"

/* A call of a function of a peer: views that end with the call. */
struct elixir_call {
    mesh_bytes peer;
    uint32_t number; /* not 0 */
    const char *module, *function;
    mesh_term args;
};

/* Actions. They only note down what is to be done, and do not come back. */
struct elixir_ops {
    /* Starts a call. Its result comes by elixir_answered, or never. */
    void (*call)(void *context, const struct elixir_call *call);
    /* A peer has these capabilities and no others, each with so many shards: see elixir_read_settings. */
    void (*capabilities)(void *context, mesh_bytes peer, const struct elixir_names *names, uint32_t shards);
};

/* How a capability is placed that this node has, and takes part in: the nodes, in the order of their names. */
struct elixir_view {
    const char *capability;
    const char *const *nodes;
    size_t count;
};

/* Something that an operator should know. */
struct elixir_note {
    char peer[ELIXIR_NAME_MAX_BYTES + 1];
    const char *function; /* of the peer, that failed */
    char why[128];        /* its answer, as text; empty: none in time */
};

struct elixir_counts {
    uint64_t told;   /* updates that peers have taken */
    uint64_t again;  /* of these, because a peer had another one */
    uint64_t rounds; /* registrations of shared capabilities */
    uint64_t failed; /* steps, stops and updates that a peer did not do */
    uint64_t stale;  /* updates that were ignored */
};

struct elixir;

struct elixir *elixir_create(const char *self, const struct elixir_ops *ops, void *context);
void elixir_destroy(struct elixir *e); /* NULL is allowed */

/* ---- events; now_ms never decreases ---- */

/* A visible BEAM node is connected, before anything that it says; and is not any more. */
void elixir_peer_up(struct elixir *e, mesh_bytes peer, uint64_t now_ms);
void elixir_peer_down(struct elixir *e, mesh_bytes peer, uint64_t now_ms);

/* A node, of whatever kind, said what origin has. */
void elixir_update(struct elixir *e, mesh_bytes from, mesh_bytes origin, const struct elixir_names *names,
                   uint64_t now_ms);

/* A node has asked for the process that keeps our capabilities: it is about to tell its own. */
void elixir_asked(struct elixir *e, mesh_bytes from, uint64_t now_ms);

/* All that this node has now; copied. Names of capabilities are not longer than ELIXIR_NAME_MAX_BYTES. */
void elixir_see_own(struct elixir *e, const struct elixir_view *views, size_t count, uint64_t now_ms);

/* The result of a call; ok: value is what the function returned, else why it did not. Unknown numbers are ignored. */
void elixir_answered(struct elixir *e, uint32_t number, bool ok, mesh_term value, uint64_t now_ms);

/* Time has gone on: every 100 ms or so. */
void elixir_tick(struct elixir *e, uint64_t now_ms);

/* ---- looking at it ---- */

/* Whether any peer is there: without one nothing needs to be told. */
bool elixir_has_peers(const struct elixir *e);

/* How many shards a peer counts; ELIXIR_SHARDS unless it has said a number that this node can follow. */
uint32_t elixir_shards_of(const struct elixir *e, mesh_bytes peer);

/* Takes the oldest note; false: there is none. Those that nobody takes are dropped, the latest first. */
bool elixir_take_note(struct elixir *e, struct elixir_note *note);

const struct elixir_counts *elixir_count(const struct elixir *e);

#endif
