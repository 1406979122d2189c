/* Clustering: joining and leaving a cluster, listing its nodes, and remote procedure calls.
 *
 * Nodes speak the Erlang distribution protocol, so BEAM nodes can be members and see this node as a visible one.
 * Joining changes nothing else in the API: mesh_call and mesh_cast reach a process on any node.
 *
 * Unless noted, these functions are thread-safe and allowed in handlers, where they suspend instead of blocking. */
#ifndef MESH_CLUSTER_H
#define MESH_CLUSTER_H

#include <mesh/discovery.h>
#include <mesh/error.h>
#include <mesh/module.h>
#include <mesh/node.h>
#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Options for mesh_cluster_join. Set size to sizeof(mesh_cluster_options). A field left 0 or NULL takes its default.
 * All nodes of a cluster must share a cookie, and use the same net_ticktime_ms, no_epmd and majority_of.
 * Only a client, which has no capability, leaves majority_of at 0; otherwise it counts as one of those nodes. */
typedef struct mesh_cluster_options {
    size_t size;
    /* The shared secret that authenticates nodes; required. Without certificates, it is also the key that encrypts the
     * links between machines. It then needs at least 16 bytes, unless the node listens only on loopback. */
    const char *cookie;
    /* Joins as a client only: the node holds no shards, is not a member, and is not listed by nodes() on BEAM nodes.
     * Its calls and casts by id pass through the C member to which it has been linked longest, and fail with
     * MESH_ENOCAPABILITY while there is none. With discovery, mesh_cluster_join waits up to boot_ms for one. That
     * member logs the casts that it cannot deliver, and calls fail with MESH_ESTOPPING or MESH_ELOST when it stops. */
    bool hidden;

    uint16_t port; /* TCP port to listen on; default: any free port */
    /* IPv4 or IPv6 address to listen on. Default: all of this machine's addresses, or only loopback for a name such as
     * a@localhost or a@127.0.0.1. With that default, such a node gossips only within its machine. */
    const char *listen;
    bool no_epmd;       /* do not use epmd (the Erlang port mapper); dial peers at dial_port */
    uint16_t dial_port; /* the port that peers listen on, if no_epmd is set; default: the value of port */
    bool unregistered;  /* look peers up in epmd but do not register there, so that no peer can dial this node */
    bool no_epmd_start; /* fail if no epmd is running on this machine, instead of starting one */
    uint16_t epmd_port; /* epmd's TCP port; default: ERL_EPMD_PORT, or else 4369 */

    uint32_t net_ticktime_ms; /* silence in ms after which a BEAM node is disconnected; default 60,000, minimum
                               * 1,000. A C node is disconnected after 3,000 ms, or after this time if it is shorter */

    /* Array of discovery_count strategies for finding peers; at most 16. Without any, a node whose store is PostgreSQL
     * finds the other C nodes of that database. */
    const mesh_discovery *discovery;
    size_t discovery_count;

    /* Quorum: with n > 0, the node serves only while it is connected to a majority of n nodes (at most 1,024). Default
     * 0: it always serves, and takes over the shards of a node that has not answered within claim_ms. */
    uint32_t majority_of;
    /* Milliseconds after which a node that peers can reach, but this node cannot, counts as down; default 3,000. */
    uint32_t join_ms;
    uint32_t claim_ms; /* time in ms that a connected node may leave a claim unanswered; default 2,000 */
    /* Startup delay in ms; default 3,000. A node with discovery serves nothing until it has found a serving peer, or
     * this time has passed since it tried every listed node. If set, it also replaces the 30 s for which the node waits
     * while DNS fails or a peer hangs. See docs/reference/starting.md. */
    uint32_t boot_ms;
    uint32_t quiet_ms; /* time in ms without membership changes before shards are rebalanced; default 1,000 */
    /* Length in ms of a pause (such as SIGSTOP) after which this node checks with its peers before it serves again;
     * default 1,000. */
    uint32_t suspect_ms;

    /* PEM files for TLS between nodes, compatible with -proto_dist inet_tls on BEAM nodes. Set all three paths or none.
     * Changed files are reloaded once they pass a test handshake. See docs/reference/tls.md. */
    const char *tls_cert; /* path of this node's certificate, issued for the host in the node's name */
    const char *tls_key;  /* path of the certificate's private key, which must not have a password */
    const char *tls_ca;   /* path of the CA certificate that signs the cluster's certificates */

    /* Access rules for calling (may_call) and serving (may_serve) capabilities, each as "CAPABILITY=NAME". A node is
     * allowed if its TLS certificate contains one of the names listed for the capability. A capability without rules is
     * open to all nodes. Use the same rules on every node. */
    const char *const *may_call;
    size_t may_call_count;
    const char *const *may_serve;
    size_t may_serve_count;

    /* Equivalent to prevent_overlapping_partitions false on BEAM nodes: a broken link between two other nodes causes no
     * further disconnects. Use the same value on all nodes; nodes that prevent overlapping partitions disconnect from
     * nodes that do not. */
    bool overlapping_partitions;

    /* Name of the Phoenix.PubSub whose topics this node shares (mesh/groups.h), such as "Shop.PubSub"; default
     * "Mesh.PubSub". C nodes share their topics with each other regardless of this name. */
    const char *pubsub;

    /* A second cookie, while the cookie is being changed (docs/security.md). Peers may use either, and this node dials
     * with old_cookie when a peer refuses cookie. NULL or "": none. */
    const char *old_cookie;
    /* Also connects to peers that cannot encrypt, such as BEAM nodes and Mesh 0.6 on other machines, and permits a
     * short cookie. With certificates, it also admits peers that have none. Anybody on the path can read such links,
     * and force others to be plain too, so the node logs a warning every minute. */
    bool allow_plain;
    /* Begins to serve even if peers refuse this node's cookie or its use of TLS. By default a refused node waits, and
     * its calls fail with MESH_ENOQUORUM, because it would start second copies of the cluster's processes. Only peers
     * from the "epmd" list and from DNS count, those from the database unless they refuse the cookie, and those that
     * need allow_plain. A node that already serves is never stopped. */
    bool serve_when_refused;
    /* Does not begin to serve apart from the cluster until each DNS strategy has listed this node itself, however long
     * that takes. Set it if DNS lists nodes before they are ready, as a Kubernetes service with
     * publishNotReadyAddresses does: an answer without this node is then outdated, or that of another service. */
    bool wait_for_dns;
} mesh_cluster_options;

/* The maximum number of capabilities of one node in a cluster. Registering another fails with MESH_ELIMIT and is
 * logged. A whole cluster may have 16,384. */
#define MESH_CLUSTER_CAPABILITIES_MAX 256

/* Makes a running node a member of a cluster: starts listening, registers with epmd and starts discovery. Returns as
 * soon as peers can connect. Until the first discovery has ended, calls and queries for an unknown capability
 * wait for it, within their timeouts; before anything else that needs peers, use mesh_wait_for. Call it once, from a
 * plain thread, before the node's first capability and first call.
 * options: copied.
 * reason: may be NULL; receives an explanation on failure.
 * Errors, after which the node continues standalone: MESH_EINVAL (NULL, an invalid option, or the node has already
 * joined or has had a capability), MESH_EBADNAME (the node's name is not name@host), MESH_EEXISTS (another node has
 * this name in epmd), MESH_ECONTEXT (in a handler or task, or on a node of the test kit), MESH_ESYSTEM (the port, epmd
 * or a discovery socket failed). */
MESH_API int mesh_cluster_join(mesh_node *node, const mesh_cluster_options *options, mesh_reason *reason);

/* Makes one attempt to connect to the named node, and waits up to timeout_ms for the connection; with 0 it does not
 * wait. A link between C nodes that fails is restored, also if the peer restarts and has no other peer.
 * Errors: MESH_EINVAL (NULL, or this node is not in a cluster), MESH_EBADNAME, MESH_ETIMEOUT, MESH_ELOST (the peer is
 * unreachable or rejects the connection; the log says why), MESH_ESTOPPING, and those of mesh_blocking.
 * In Elixir: Node.connect/1. */
MESH_API int mesh_connect(mesh_node *node, const char *name, uint32_t timeout_ms);

/* Starts closing the connection to the named node, without waiting. The two nodes stay apart unless the discovery of
 * either lists the other. As in Erlang, a message to the other's pid connects them again, and so may the exchange of
 * global names when any node joins.
 * Errors: MESH_EINVAL (NULL, or this node is not in a cluster), MESH_EBADNAME, MESH_ENOPROCESS (not connected).
 * In Elixir: Node.disconnect/1. */
MESH_API int mesh_disconnect(mesh_node *node, const char *name);

/* Lists the currently connected nodes, excluding this one. The list is empty outside a cluster.
 * hidden: whether to include hidden nodes.
 * names: receives the list, which the caller frees with mesh_names_free.
 * Errors: MESH_EINVAL (NULL), MESH_ENOMEM.
 * In Elixir: Node.list/0. */
MESH_API int mesh_nodes(mesh_node *node, bool hidden, mesh_names **names);

/* Waits up to timeout_ms until count visible nodes, including this one, are connected and no shard is moving to this
 * node. A timeout_ms of 0 only checks; MESH_NEVER waits for almost 25 days.
 * Errors: MESH_EINVAL (NULL, or this node is not in a cluster), MESH_ETIMEOUT, MESH_ESTOPPING, and those of
 * mesh_blocking. */
MESH_API int mesh_wait_for(mesh_node *node, uint32_t count, uint32_t timeout_ms);

/* Hands all of this node's shards, with the snapshots of their processes, over to other nodes, and waits up to
 * timeout_ms for that. Calls continue to be served meanwhile, and the node claims no more shards. mesh_node_stop also
 * drains first. Deferred calls that delay a move for twice drain_ms fail with MESH_ENOREPLY, and the calls of a handler
 * that delays the drain for six times drain_ms return MESH_ESTOPPING.
 * Errors: MESH_EINVAL (NULL, or this node is not in a cluster), MESH_ETIMEOUT (the drain continues), MESH_ENOTSAVED
 * (the drain is complete, but a discard has failed it, or states were not handed over, as when a lost peer has not
 * returned for them within drain_ms), and those of mesh_blocking. */
MESH_API int mesh_drain(mesh_node *node, uint32_t timeout_ms);

/* Calls module:function on the node named target and waits for its return value, like rpc:call/5. A node may call
 * itself, and then reaches the functions that it offers to its peers. Outside a cluster it can call only its own
 * mesh_admin functions that need no cluster, and timeout_ms is ignored.
 * args: the list of arguments.
 * timeout_ms: includes the time to connect. There is no default, so 0 does not wait.
 * value: initialized here, so it must not own memory. Receives the return value or, after MESH_ECRASHED, the Reason of
 * {badrpc, Reason}. The caller frees it with mesh_buf_fini, also after an error.
 * Errors: MESH_EINVAL (NULL, an invalid module or function name, or the call needs a cluster), MESH_EBADNAME (target),
 * MESH_EBADTERM and MESH_ETOOBIG (args), MESH_ELOST (no connection, or it broke), MESH_ETIMEOUT, MESH_ECRASHED (the
 * function is undefined, not allowed, or failed), MESH_EBUSY, MESH_ENOMEM, MESH_ESTOPPING, and those of
 * mesh_blocking. */
MESH_API int mesh_rpc(mesh_node *node, const char *target, const char *module, const char *function, mesh_term args,
                      uint32_t timeout_ms, mesh_buf *value);

/* ---- Exporting functions to other nodes ---- */

/* A function that other nodes can call by rpc; see mesh_export. Each call runs in its own task (mesh/process.h), so the
 * function may suspend like a handler, and several calls may run concurrently.
 *
 * args is the list of arguments, valid until the function returns. A list of small integers may be encoded as an Erlang
 * string, which mesh_match and mesh_read_int read like any list.
 *
 * Answer the call with mesh_reply or mesh_from_drop, in the function or later from any thread. Return MESH_OK, or an
 * error, which fails the call unless it is already answered. The remote caller sees:
 *
 *                                 :rpc.call                                     :erpc.call
 *   mesh_reply(from, value)       value                                         value
 *   an error                      {:badrpc, {:EXIT, {Error, Stack}}}            error Error
 *   mesh_from_drop, node stops    {:badrpc, {:EXIT, :noreply}}                  exit :noreply
 *
 * Error is the error's name in lower case without MESH_E, such as :inval for MESH_EINVAL. Only the caller applies a
 * timeout. If it has timed out or its node is gone, the reply is discarded. docs/elixir.md has an example. */
typedef int (*mesh_export_fn)(void *context, mesh_node *node, mesh_from from, mesh_term args);

/* Makes fn callable from other nodes, by rpc and erpc, as Module:Function/Arity. Write Elixir's MyApp.Pricing as
 * "Elixir.MyApp.Pricing". The names are copied. Calls can start before this function returns, and context must stay
 * valid until mesh_unexport succeeds. Thread-safe; allowed before and after joining a cluster. If may_serve rules name
 * this node, a caller needs the right to call one of their capabilities, and otherwise gets the exit reason :denied.
 * Errors: MESH_EINVAL (NULL, or an arity over 255), MESH_EBADNAME (a name is not a valid atom), MESH_EEXISTS (the
 * function is already exported, or the library implements the module itself: mesh, mesh_admin, global, Elixir.Mesh and
 * its submodules, …), MESH_ELIMIT (4,096 functions are exported). */
MESH_API int mesh_export(mesh_node *node, const char *module, const char *function, uint32_t arity, mesh_export_fn fn,
                         void *context);

/* Withdraws a function exported by mesh_export, so that new calls fail with undef. Then waits up to timeout_ms until
 * its running invocations have returned, after which its context may be freed. Deferred replies are not waited for.
 * timeout_ms: 0 does not wait; MESH_NEVER waits without limit.
 * Errors: MESH_EINVAL, MESH_EBADNAME, MESH_ENOMODULE (not exported), MESH_ETIMEOUT (withdrawn, but still running, as
 * when the function unexports itself), and those of mesh_blocking (not withdrawn). */
MESH_API int mesh_unexport(mesh_node *node, const char *module, const char *function, uint32_t arity,
                           uint32_t timeout_ms);

/* A node's cluster statistics: current gauges, and counters since the node joined. */
typedef struct mesh_cluster_stats {
    size_t size; /* the caller sets this to sizeof(mesh_cluster_stats) */

    /* Gauges: current values. */
    uint64_t nodes;    /* connected visible nodes */
    uint64_t held;     /* shards that this node holds */
    uint64_t claiming; /* shards that this node has requested and not yet received */
    uint64_t leaving;  /* shards that this node is handing over */
    uint64_t waiting;  /* requests waiting for a shard or for another node's reply */

    /* Counters: totals since the node joined. */
    uint64_t sent;        /* requests sent to other nodes */
    uint64_t served;      /* requests from other nodes delivered to local processes */
    uint64_t moved;       /* calls from other nodes answered with a redirect to the shard's holder */
    uint64_t lost;        /* calls that failed because their connection broke */
    uint64_t dropped;     /* casts dropped because no node accepted them in time, or a queue was full */
    uint64_t forced;      /* shards taken over without an answer from an unresponsive node */
    uint64_t conflicts;   /* snapshots received for a shard already held here, so that one of two states was chosen */
    uint64_t bytes_in;    /* bytes received on all connections */
    uint64_t bytes_out;   /* bytes sent on all connections */
    uint64_t connections; /* connections established */
    uint64_t refused;     /* connections rejected, or closed because of invalid input */
    uint64_t unheeded;    /* requests that Elixir Mesh nodes did not carry out */
    uint64_t retold;      /* times this node resent its capabilities to Elixir Mesh nodes that had a different list */

    uint64_t drained; /* drain state (see mesh_drain): 0 serving, 1 draining, 2 fully drained */

    /* When the TLS certificates in use expire, in ms since 1970; 0 if there is no such certificate. */
    uint64_t certificate_expires_ms; /* the expiry of this node's certificate */
    uint64_t chain_expires_ms;       /* the earliest expiry among this node's intermediate certificates */
    uint64_t ca_expires_ms;          /* the expiry of the CA certificate that signs this node's chain */
    uint64_t tls_files_refused;      /* 1 while changed TLS files are refused and the old ones stay in use, else 0 */

    /* The number of peers whose refusal keeps this node from serving (see serve_when_refused), or 0. */
    uint64_t refusing_peers;

    /* For changing the cookie and TLS. Links to hidden nodes count too. */
    uint64_t old_cookie_links;       /* current links that were made with old_cookie */
    uint64_t old_cookie_connections; /* links made with old_cookie since the node joined */
    uint64_t plain_links;            /* current links that only allow_plain admits */
    uint64_t plain_allowed;          /* 1 if allow_plain is set, else 0 */

    uint64_t differing_views; /* Elixir Mesh nodes whose view of a capability differs from this node's */
} mesh_cluster_stats;

/* Reads a node's cluster statistics. Set stats->size first.
 * Errors: MESH_EINVAL (NULL, wrong size field, or the node is not in a cluster). */
MESH_API int mesh_cluster_stats_read(mesh_node *node, mesh_cluster_stats *stats);

#ifdef __cplusplus
}
#endif

#endif
