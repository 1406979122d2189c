/* OTP's global_name_server: cluster-wide names and locks, protocol version 8 (OTP 25 and later; the algorithms are
 * described in lib/kernel/src/global.erl). Every visible node must take part, because its peers request locks from it,
 * wait for its replies without a timeout, and learn from it which nodes it knows.
 *
 *    two nodes connect      init_connect, init_connect_ack: each side starts a session with its own tag
 *                           lock_set: both hold the lock `global` on all nodes that either knows
 *                           exchange: each side's names; the node with the lower name resolves clashes
 *                           resolved: the resulting operations, and each side's known nodes
 *                           new_nodes to the previously known nodes, in_sync to the newly known nodes
 *    session tags mismatch  cancel_connect: the session restarts
 *    names, locks           gen_calls register, unregister, set_lock, del_lock from the lock's acquirer
 *    a connection is lost   lost_connection, remove_connection: all nodes disconnect from the lost node, so that
 *                           partitions never overlap. C nodes are exempt (global.c)
 *
 * Like a BEAM, this node shows three pids: the registered server, the locker, which holds the lock for one session at a
 * time, and the registrar, which issues this node's requests. A lock is released when the pid that requested it exits.
 *
 * No peer may block on this node forever: a step that takes longer than GLOBAL_STEP_MS is abandoned, and a peer that
 * waits for it is disconnected. All tables are bounded; excess entries are rejected and counted.
 *
 * Owned and driven by struct system (system.h). See service.h for threading and actions. */
#ifndef NET_OTP_GLOBAL_H
#define NET_OTP_GLOBAL_H

#include "net/otp/service.h"

#define GLOBAL_VERSION 8
#define GLOBAL_STEP_MS 15000
#define GLOBAL_CLASH_MS 5000 /* how long to wait for another node to resolve a name clash */
#define GLOBAL_NAMES_MAX 16384
#define GLOBAL_LOCKS_MAX 4096
#define GLOBAL_ACQUIRERS_MAX 64 /* the most processes that hold one lock */
#define GLOBAL_PEERS_MAX 4096
#define GLOBAL_REQUESTS_MAX 256 /* the most local requests that may be pending */
#define GLOBAL_WHEREIS_MAX 256  /* the most whereis queries that may wait while the names are locked */
#define GLOBAL_LOST_MAX 1024    /* the most notices of lost connections that are remembered */
#define GLOBAL_LOST_MS UINT64_C(3600000)

struct global_config {
    const struct service *service;
    uint64_t server, locker, registrar; /* the local pids, as numbers, of the server's three processes */
    uint32_t ref_word; /* the third id word of the server's references, which sets them apart from all others */
    uint64_t seed;     /* seeds the random delays; tests use a fixed value */
    bool overlapping;  /* OTP's prevent_overlapping_partitions is off */

    /* Delivers an exit signal (CONTROL_EXIT2) or message (CONTROL_SEND) to a local process that lost its name. */
    bool (*deliver)(void *context, mesh_bytes self, const struct control *signal);

    /* Returns whether the local process with this number is alive. Peers may refer to dead processes. */
    bool (*alive)(void *context, uint64_t number);

    /* Returns whether access rules protect a local process from the node `rival`. The callback may be NULL. */
    bool (*is_protected)(void *context, uint64_t number, mesh_bytes rival);

    /* Called when a local request completes; yes means that it succeeded. */
    void (*done)(void *context, uint64_t token, bool yes);
    void *context;
};

struct global; /* defined in global_state.h */

/* Copies the config; the objects it points to must outlive the result. Free with global_destroy. */
struct global *global_create(const struct global_config *config);
void global_destroy(struct global *g);

/* Report that a visible node has connected or disconnected. is_mesh says that the peer is a C node. global_peer_down
 * also reports a failed attempt to connect. */
void global_peer_up(struct global *g, mesh_bytes peer, bool is_mesh, uint64_t now_ms);
void global_peer_down(struct global *g, mesh_bytes peer, uint64_t now_ms);

/* Monitors the named processes of a newly connected node, visible or hidden. */
void global_monitor_names(struct global *g, mesh_bytes peer);

/* Handles a message to the name global_name_server or to one of the three pids. */
void global_message(struct global *g, mesh_bytes peer, mesh_term message, uint64_t now_ms);

/* Handles a CONTROL_DOWN, which reports the exit of a process that holds a name or a lock. */
void global_monitor_down(struct global *g, const struct control *down, uint64_t now_ms);

/* Runs timeouts and retries. Call about every 100 ms. */
void global_tick(struct global *g, uint64_t now_ms);

/* Removes the names of a local process that exited. */
void global_process_exited(struct global *g, uint64_t number);

/* Call before the node closes its connections. Afterwards nothing new starts, pending requests never complete, and lost
 * connections are not announced, since that would make the peers disconnect from each other. */
void global_shutdown(struct global *g);

/* Local requests. On MESH_OK, `done` is called with the nonzero token, possibly before the function returns. Errors:
 * MESH_EBUSY (too many requests or names), MESH_ENOMEM. Terms are copied.
 *
 * A name change waits until the names of all connected nodes are known, or for GLOBAL_STEP_MS.
 *
 * global_register registers a local or remote pid on all nodes. It fails if the name is taken or the pid has another
 * name. When partitions merge, a name clash kills the process on the node with the greater name, as with
 * global:register_name/2. */
int global_register(struct global *g, mesh_term name, mesh_term pid, uint64_t token, uint64_t now_ms);
int global_unregister(struct global *g, mesh_term name, uint64_t token, uint64_t now_ms);

/* Cancels a name change that has not been applied; `done` is not called. Returns false if there is no such request. It
 * also returns false if the change is already applied locally, and `done` then follows when all nodes have it. */
bool global_cancel(struct global *g, uint64_t token, uint64_t now_ms);

/* Looks up a name. *pid is a view that is valid until the next event. */
bool global_whereis(const struct global *g, mesh_term name, mesh_term *pid);

/* Implements global:resolve_it/4: resolves a name clash between the pids a and b, and appends the winner or the atom
 * none. It supports the methods of OTP's global. With any other method, both processes lose the name. If the
 * method has a winner, that is b if it is local and protected from the node of a. */
int global_resolve(struct global *g, mesh_term method, mesh_term name, mesh_term a, mesh_term b, mesh_buf *winner);

/* Returns whether a node is connected and visible. A hidden node may take locks, but shares no names. */
bool global_is_member(const struct global *g, mesh_bytes peer);

/* Returns whether there are peers, each has reported its known nodes, and all of those are connected. */
bool global_is_fully_connected(const struct global *g);

#endif
