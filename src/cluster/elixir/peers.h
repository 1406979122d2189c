/* Capability exchange with nodes that run Elixir Mesh 0.1.4. A state machine without I/O: events and the time go in,
 * and rpcs come out. node/otp/elixir.c drives it under one lock.
 *
 * Each Elixir Mesh node keeps a table of all nodes' capabilities, set by update_capabilities_from_remote(Node,
 * Capabilities), where the last update wins. It sends a new node its whole table, if that node has the process
 * Mesh.Cluster.Capabilities within two seconds. This node therefore works as follows:
 *
 * - It probes each connected BEAM node for that process, backing off to five seconds, since Elixir Mesh may start much
 *   later. A message from the peer shortens the wait. It sends no probes while it knows of no capability.
 * - It reads the peer's `config :mesh`, which determines placement, before announcing anything or using the peer's
 *   capabilities.
 * - It announces only its own capabilities, and again at each change. An update costs the peer a pass over all shards.
 * - It accepts a second-hand update only about a connected node that has not sent its own on this connection.
 * - Updates get lost and overwritten, so it reads each peer's table again and again, and repairs it (checkup.c).
 *
 * An Elixir node routes by a new table at once, but starts the owner processes of its new shards only afterwards, and
 * calls fail in between. So before this node announces that it has gained or lost a shared capability, it *prepares*
 * the peers by starting those owners. It never uses the rebalancing mode, in which an Elixir node refuses every call.
 *
 * Memory is bounded: a peer has at most ELIXIR_CAPABILITIES_MAX names, one awaited call, and three of its answers. */
#ifndef CLUSTER_ELIXIR_PEERS_H
#define CLUSTER_ELIXIR_PEERS_H

#include "cluster/elixir/read.h"

/* An rpc to a peer. Its pointers are valid only during the callback. */
struct elixir_call {
    mesh_bytes peer;
    uint32_t number; /* identifies the call in elixir_handle_reply; never 0 */
    const char *module, *function;
    mesh_term args;
};

/* Callbacks, which must not call back into the state machine. */
struct elixir_ops {
    /* Starts a call. Its result, if any, is passed to elixir_handle_reply. */
    void (*call)(void *context, const struct elixir_call *call);
    /* Replaces a peer's capabilities. shards is the result of elixir_read_settings. */
    void (*capabilities)(void *context, mesh_bytes peer, const struct elixir_names *names, uint32_t shards);
    /* Reports that the cluster has stopped changing for a peer with these capabilities, so its actors must be looked up
     * again. An actor that restarts while it is being stopped can drop out of the peer's table, and live on beside its
     * successor. */
    void (*settled)(void *context, const struct elixir_names *names);
};

/* The nodes, sorted by name, of a capability in which this node is active. */
struct elixir_view {
    const char *capability;
    const char *const *nodes;
    size_t count;
};

enum elixir_note_kind {
    ELIXIR_NOTE_FAILED,      /* a call of `function` has failed with `text`, which is empty after a timeout */
    ELIXIR_NOTE_UNANNOUNCED, /* the peer has not announced its registration of the capability in `text` */
    ELIXIR_NOTE_DIFFERS,     /* the peer's view of the capability in `text` has differed from ours for a while */
    ELIXIR_NOTE_AGREES,      /* the peer's view no longer differs from this node's */
};

/* An event to be logged. */
struct elixir_note {
    enum elixir_note_kind kind;
    char peer[ELIXIR_NAME_MAX_BYTES + 1];
    const char *function;
    char text[ELIXIR_NAME_MAX_BYTES + 1];
};

struct elixir_counts {
    uint64_t announced;   /* the number of updates that peers have accepted */
    uint64_t corrections; /* the number of accepted updates that corrected a wrong entry */
    uint64_t failed;      /* the number of failed calls */
    uint64_t stale;       /* the number of updates that this node has ignored */
    uint64_t differing;   /* a gauge: peers whose view differed from this node's at their last check-up */
};

struct elixir;

struct elixir *elixir_create(const char *self, const struct elixir_ops *ops, void *context);
void elixir_destroy(struct elixir *e); /* NULL is allowed */

/* ---- events; now_ms is positive, and never decreases ---- */

/* A visible BEAM node has connected (report it before its first message), or disconnected. */
void elixir_peer_up(struct elixir *e, mesh_bytes peer, uint64_t now_ms);
void elixir_peer_down(struct elixir *e, mesh_bytes peer, uint64_t now_ms);

/* Node `from`, of any kind, has reported the capabilities of node `origin`. */
void elixir_update(struct elixir *e, mesh_bytes from, mesh_bytes origin, const struct elixir_names *names,
                   uint64_t now_ms);

/* A node has looked up our Mesh.Cluster.Capabilities process, so it is about to send its table. */
void elixir_handle_lookup(struct elixir *e, mesh_bytes from, uint64_t now_ms);

/* Reports that a node has begun to register a capability. If the registration fails, that node announces nothing. */
void elixir_handle_registration(struct elixir *e, mesh_bytes from, uint64_t now_ms);

/* Replaces this node's capabilities with a copy of views. Names have at most ELIXIR_NAME_MAX_BYTES. knows_any says that
 * some node has a capability; this node then grants that capability's shards according to its own view. A change of
 * c_peers, the number of linked C nodes, makes this node stop the peers' misplaced actors, because a joining node
 * routes by a partial view until it has all links. */
void elixir_set_own(struct elixir *e, const struct elixir_view *views, size_t count, bool knows_any, uint32_t c_peers,
                    uint64_t now_ms);

/* Delivers the result of a call: its return value if `ok`, and otherwise its error. Unknown numbers are ignored. */
void elixir_handle_reply(struct elixir *e, uint32_t number, bool ok, mesh_term value, uint64_t now_ms);

/* Handles timeouts, and starts the calls that are due. Call it about every 100 ms. */
void elixir_tick(struct elixir *e, uint64_t now_ms);

/* ---- queries ---- */

bool elixir_has_peers(const struct elixir *e);

/* Returns a peer's shard count, or ELIXIR_SHARDS if it is unknown or unsupported. */
uint32_t elixir_shards_of(const struct elixir *e, mesh_bytes peer);

/* Returns whether a peer's view of a capability differed from this node's at its last check-up. */
bool elixir_differs(const struct elixir *e, mesh_bytes capability);

/* Returns the name of a peer that may still send requests to this node, or count on it in a registration; or NULL if
 * the node can leave without failing either. The name is valid until the next event. */
const char *elixir_find_dependent(const struct elixir *e);

/* Takes the oldest note, or returns false. New notes are dropped while the queue is full. */
bool elixir_take_note(struct elixir *e, struct elixir_note *note);

const struct elixir_counts *elixir_count(const struct elixir *e);

#endif
