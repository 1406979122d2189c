/* A node: a runtime with its capabilities, and its part in a cluster. */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include <stdbool.h>

#include <mesh/node.h>

#include "node/capabilities.h"
#include "node/transport.h"
#include "runtime/runtime.h"

struct exporter;
struct exports;
struct remote;
struct groups;
struct membership;
struct membership_options;
struct past;

struct mesh_node {
    struct runtime runtime;
    struct capabilities capabilities;
    struct transport transport;    /* stopped and destroyed with the node */
    struct membership *membership; /* NULL: the node is in no cluster. Constant from the first call on */
    struct remote *remote;         /* NULL: nothing is known of other nodes' processes. Set by whoever made it, before
                                        the first process; the node destroys it, when nobody delivers to it any more */
    struct groups *groups;         /* processes that others reach together */
    struct exports *exports;       /* functions that other nodes may call */
    struct rights *rights;         /* NULL: every node may do everything. Constant from the first link on */
    struct past *past;             /* its numbers of the last hour */
    _Atomic(struct exporter *) exporter; /* of spans; NULL: there is none. Set once */
    _Atomic uint32_t rpc_calls;          /* between node_enter_rpc and node_leave_rpc */
    _Atomic bool refuses_rpc;            /* node_destroy waits for those, or has done so */
    bool left;                           /* node_destroy has drained and closed the membership */
};

/* Makes and starts a node. options: have been checked; where one is 0, the default stands. */
int node_create(const mesh_node_options *options, struct mesh_node **node);

/* Gives a node a transport, which node_destroy stops. That alone does not make it part of a cluster. */
void node_use(struct mesh_node *node, const struct transport *transport);

/* Whether a node can still join a cluster: it has had neither a capability nor a transport. */
bool node_is_alone(struct mesh_node *node);

/* Makes a node part of a cluster, and gives it the transport as node_use does, which is used from here on. Before the
 * first call. MESH_EINVAL: it is not alone. */
int node_join_cluster(struct mesh_node *node, const struct membership_options *options,
                      const struct transport *transport);

/* mesh_trace_export. Errors of exporter_start, and MESH_EEXISTS. */
int node_export(struct mesh_node *node, const mesh_trace_options *options, mesh_reason *why);

/* Any thread. Acquire: pairs with the release in node_export. */
static inline struct exporter *node_exporter(struct mesh_node *of)
{
    return atomic_load_explicit(&of->exporter, memory_order_acquire);
}

/* Bracket a call that this node makes for a remote client, such as `mesh call`. A stop waits for these, for drain_ms at
 * most, before it fails pending calls. False: the node is stopping, and the call must not begin. Any thread. */
bool node_enter_rpc(struct mesh_node *node);
void node_leave_rpc(struct mesh_node *node);

/* Stops a node and frees it. MESH_ESTUCK: a handler does not end; nothing is freed, and this may be called again. */
int node_destroy(struct mesh_node *node);

#endif
