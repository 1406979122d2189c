/* A node among other nodes: joining a cluster, who is in it, leaving, and calling functions of other nodes.
 *
 * Nodes speak the Erlang distribution protocol: BEAM nodes take part, and see this node as a visible one. Nothing else
 * of the API changes when a node has joined: mesh_call and mesh_cast go to wherever the process is.
 *
 * Functions may be called from any thread and inside handlers, where those that wait suspend, unless they say
 * otherwise. */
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

/* How a node takes part. Set size to sizeof(mesh_cluster_options); a field left 0 or NULL takes the default beside it.
 * Nodes of one cluster agree on cookie, net_ticktime_ms, no_epmd and majority_of. */
typedef struct mesh_cluster_options {
    size_t size;
    const char *cookie; /* the secret that all nodes share; needed */
    bool hidden;        /* only asks others: holds no shard, is no member, and is not among nodes() of BEAM nodes */

    uint16_t port;      /* to listen on; default: any that is free */
    const char *listen; /* an IPv4 or IPv6 address to listen on; default: all of this machine's, and for a node named by
                           a loopback address, as a@127.0.0.1, that one */
    bool no_epmd;       /* neither registers with epmd nor asks it: others are dialled at dial_port */
    uint16_t dial_port; /* with no_epmd, the port that others listen on; default: port */
    bool unregistered;  /* asks epmd for others, and is not known to it itself: nobody can connect to this node */
    bool no_epmd_start; /* fail when no epmd runs on this machine, rather than start one in this program */
    uint16_t epmd_port; /* default: that of ERL_EPMD_PORT, else 4369 */

    uint32_t net_ticktime_ms; /* a node that was silent for so long is gone; default 60,000; at least 1,000 */

    const mesh_discovery *discovery; /* discovery_count strategies */
    size_t discovery_count;

    uint32_t majority_of; /* 0: a node that does not answer is done without after claim_ms (policy `available`);
                             n: shards are served only among a majority of n nodes */
    uint32_t join_ms;     /* a node that others are linked to counts as down when it stays unreachable for so long;
                             default 3,000 */
    uint32_t claim_ms;    /* how long a node that is linked may take to hand a shard over; default 2,000 */
    uint32_t boot_ms;     /* a node with discovery serves nothing before its first link, or this after discovery has
                             said for the first time who is there; default 3,000 */
    uint32_t quiet_ms;    /* shards move to better places when nothing has changed for so long; default 1,000 */
    uint32_t suspect_ms;  /* a node that stood still for so long asks its links before it serves; default 1,000 */

    /* TLS with all other nodes, as BEAM nodes speak it with -proto_dist inet_tls: all three or none. They are files in
     * PEM, read anew when they change; docs/security.md says more. */
    const char *tls_cert; /* of this node: for the host in its name */
    const char *tls_key;  /* to that, without a password */
    const char *tls_ca;   /* who signs the certificates of the cluster */

    /* Which nodes may call a capability, and which may serve it: "CAPABILITY=NAME" for each name of which one has to be
     * in their certificates. Capabilities that are not named are everybody's. All nodes ought to have the same. */
    const char *const *may_call;
    size_t may_call_count;
    const char *const *may_serve;
    size_t may_serve_count;

    /* As prevent_overlapping_partitions false of BEAM nodes: a link between two others that breaks is their own affair.
     * The same on all nodes: those that prevent it part with the ones that do not. */
    bool overlapping_partitions;

    /* The Phoenix.PubSub that shares its topics with this node, such as "Shop.PubSub": mesh/groups.h. Nodes in C hear
     * each other whatever it is. Default: Mesh.PubSub */
    const char *pubsub;
} mesh_cluster_options;

/* So many capabilities may a node in a cluster have; one more is MESH_ELIMIT, and the log names it. A cluster may have
 * any number that people reach: 16,384. */
#define MESH_CLUSTER_CAPABILITIES_MAX 256

/* Makes a running node part of a cluster: listens, registers with epmd, starts discovery. Returns when others can
 * connect; whom it finds comes later: mesh_wait_for.
 * Before the node's first capability and first call, once. In a plain thread (else MESH_ECONTEXT). The options are
 * copied; those of an earlier version of this struct have the defaults for what came later. reason: may be NULL; says
 * what is wrong.
 * Errors: MESH_EINVAL (an option, or the node is part of a cluster, or has or had a capability), MESH_EBADNAME (the
 * node's name is not alive@host), MESH_EEXISTS (epmd knows another node of this name), MESH_ESYSTEM (the port, epmd, or
 * a socket of a strategy). The node is then still one of its own. */
MESH_API int mesh_cluster_join(mesh_node *node, const mesh_cluster_options *options, mesh_reason *reason);

/* Connects to a node, once, and waits until it is connected; timeout_ms 0: does not wait. For nodes that ought to stay
 * connected use discovery. Errors: MESH_EINVAL (not part of a cluster), MESH_EBADNAME, MESH_ETIMEOUT, MESH_ELOST (it
 * cannot be reached, or refuses: the log says why), MESH_ESTOPPING. In Elixir: Node.connect/1. */
MESH_API int mesh_connect(mesh_node *node, const char *name, uint32_t timeout_ms);

/* Ends the connection to a node, soon. Discovery may connect it again. Errors: MESH_EINVAL, MESH_ENOPROCESS (it is not
 * connected). In Elixir: Node.disconnect/1. */
MESH_API int mesh_disconnect(mesh_node *node, const char *name);

/* The nodes that are connected now, without this one; the caller frees them with mesh_names_free. hidden: also the
 * hidden ones. Errors: MESH_EINVAL. In Elixir: Node.list/0. */
MESH_API int mesh_nodes(mesh_node *node, bool hidden, mesh_names **names);

/* Waits until count visible nodes, this one included, are connected, and no shard of theirs is under way to this one.
 * timeout_ms: MESH_NEVER: without end. Errors: MESH_EINVAL, MESH_ETIMEOUT, MESH_ESTOPPING. */
MESH_API int mesh_wait_for(mesh_node *node, uint32_t count, uint32_t timeout_ms);

/* Hands every shard of this node over to others, with what its processes leave, and waits for that. Calls go on
 * meanwhile, and nothing is claimed any more. A stop of the node begins with the same. Errors: MESH_EINVAL,
 * MESH_ETIMEOUT (it goes on). */
MESH_API int mesh_drain(mesh_node *node, uint32_t timeout_ms);

/* Calls a function of another node, as rpc:call/5 does, and waits for its value. args: a list. A node may call itself,
 * and has what others can call of it. One that is in no cluster has only those functions of mesh_admin that need none,
 * and timeout_ms does not apply.
 * value: set after MESH_OK, and after MESH_ECRASHED to the reason of {badrpc, Reason}; the caller frees it with
 * mesh_buf_fini, in every case but MESH_EINVAL.
 * Errors: MESH_EINVAL, MESH_EBADNAME, MESH_EBADTERM (args), MESH_ELOST (no connection, or it broke), MESH_ETIMEOUT,
 * MESH_ECRASHED (there is no such function, it may not be called, or it failed), MESH_EBUSY, MESH_ESTOPPING. */
MESH_API int mesh_rpc(mesh_node *node, const char *target, const char *module, const char *function, mesh_term args,
                      uint32_t timeout_ms, mesh_buf *value);

/* ---- Functions for other nodes ---- */

/* A function that other nodes may call. It runs in a task of the node (mesh/process.h): it may call, wait and block
 * like a handler, and several of its calls may run at once. args is the list of its arguments, valid until it returns;
 * small integers may stand in it as an old-style string, which mesh_match and mesh_read_int read alike.
 *
 * from is answered by mesh_reply, in the function or later, from any thread, or ended by mesh_from_drop. The function
 * returns MESH_OK; or an error, which ends the call unless it has been answered. The caller then gets:
 *
 *                                 :rpc.call                                     :erpc.call
 *   mesh_reply(from, value)       value                                         value
 *   an error                      {:badrpc, {:EXIT, {Error, Stack}}}            error Error
 *   mesh_from_drop, node stops    {:badrpc, {:EXIT, :noreply}}                  exit :noreply
 *
 * Error is the name of the error in lower case, without MESH_E: :inval for MESH_EINVAL. There is no timeout here: a
 * caller has its own. When it has given up, or its node is gone, the answer is dropped.
 * docs/elixir.md has an example. */
typedef int (*mesh_export_fn)(void *context, mesh_node *node, mesh_from from, mesh_term args);

/* Lets other nodes call fn by rpc and erpc, as Module:Function/Arity. Elixir's MyApp.Pricing is "Elixir.MyApp.Pricing".
 * Before or after joining; the names are copied. Calls begin while this function runs, and until mesh_unexport, for as
 * long as context has to be there.
 * Errors: MESH_EINVAL (NULL, or an arity over 255), MESH_EBADNAME (as mesh_put_atom), MESH_EEXISTS (one of these names
 * and this arity is exported, or the module is one that the node itself answers for: mesh, mesh_admin, global,
 * Elixir.Mesh and what is below it, …), MESH_ELIMIT (4,096 different ones were exported). Any thread. In Elixir: a
 * function of a module. */
MESH_API int mesh_export(mesh_node *node, const char *module, const char *function, uint32_t arity, mesh_export_fn fn,
                         void *context);

/* Takes it back: from here on it is undef, as what never was. Waits until no call of it runs any more, at most
 * timeout_ms (0: does not wait; MESH_NEVER: without end), so that context may go; calls that are answered later are not
 * waited for. Errors: MESH_EINVAL, MESH_ENOMODULE (it is not exported), MESH_ETIMEOUT (it is undef, and calls of it
 * still run: also when this is called by the function itself). */
MESH_API int mesh_unexport(mesh_node *node, const char *module, const char *function, uint32_t arity,
                           uint32_t timeout_ms);

/* Numbers of a node's part in the cluster: counters since it joined, and what is there now. */
typedef struct mesh_cluster_stats {
    size_t size; /* sizeof(mesh_cluster_stats), set by the caller */

    /* Now */
    uint64_t nodes;    /* connected visible nodes */
    uint64_t held;     /* shards that this node holds */
    uint64_t claiming; /* shards that it has asked for */
    uint64_t leaving;  /* shards that it hands over */
    uint64_t waiting;  /* requests that wait for a shard, or for the answer of another node */

    /* Since it joined */
    uint64_t sent;        /* requests given to other nodes */
    uint64_t served;      /* requests of other nodes that processes of this one got */
    uint64_t moved;       /* answers that another node was to be asked */
    uint64_t lost;        /* calls whose connection broke */
    uint64_t dropped;     /* casts that found nowhere to go in time, or no room */
    uint64_t forced;      /* shards taken without the answer of a node that did not give one */
    uint64_t conflicts;   /* states that came for a shard which is held here: one of two stays */
    uint64_t bytes_in;    /* of all connections */
    uint64_t bytes_out;   /* likewise */
    uint64_t connections; /* made */
    uint64_t refused;     /* connections that were refused or ended for what came on them */
    uint64_t unheeded;    /* what nodes with Elixir Mesh were asked for when shards moved, and did not do */
    uint64_t retold;      /* to such nodes what this one has, since they had heard otherwise */

    /* Now */
    uint64_t drained; /* 0: the node serves; 1: it hands everything over (mesh_drain); 2: it has, and nothing is left */
} mesh_cluster_stats;

/* Reads them; programs built with an earlier version of this struct get what that has. Errors: MESH_EINVAL (NULL, wrong
 * size, not part of a cluster). */
MESH_API int mesh_cluster_stats_read(mesh_node *node, mesh_cluster_stats *stats);

#ifdef __cplusplus
}
#endif

#endif
