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
struct abroad;
struct groups;
struct membership;
struct membership_options;
struct past;

struct mesh_node {
    struct runtime runtime;
    struct capabilities capabilities;
    struct transport transport;    /* stopped and destroyed with the node */
    struct membership *membership; /* NULL: the node is in no cluster. Constant from the first call on */
    struct abroad *abroad;         /* NULL: nothing is known of other nodes' processes. Set by whoever made it, before
                                        the first process; the node destroys it, when nobody delivers to it any more */
    struct groups *groups;         /* processes that others reach together */
    struct exports *exports;       /* functions that other nodes may call */
    struct rights *rights;         /* NULL: every node may do everything. Constant from the first link on */
    struct past *past;             /* its numbers of the last hour */
    _Atomic(struct exporter *) exporter; /* of spans; NULL: there is none. Set once */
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

/* Stops a node and frees it. MESH_ESTUCK: a handler does not end; nothing is freed, and this may be called again. */
int node_destroy(struct mesh_node *node);

#endif
