/* The node object behind mesh_node: a runtime with its capabilities, services and optional cluster membership. */
#ifndef NODE_CORE_NODE_H
#define NODE_CORE_NODE_H

#include <stdbool.h>

#include <mesh/node.h>

#include "actor/durable/durable.h"
#include "actor/live/clients.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "node/core/capabilities.h"
#include "node/core/missing_modules.h"
#include "node/core/transport.h"

struct exporter;
struct exports;
struct remote;
struct groups;
struct letter_census;
struct membership;
struct membership_options;
struct plugin_set;
struct quarantine_store;
struct stats_history;
struct vitals;

struct mesh_node {
    struct runtime runtime;
    struct state state;
    struct durable durable;
    _Atomic uint64_t warned_tags[64]; /* of find_warn; relaxed, since they order nothing */
    struct clients clients;
    struct capabilities capabilities;
    struct transport transport; /* stopped and destroyed with the node */
    /* NULL on a standalone node; immutable from the first call on. Atomic, because health checks may run during the
     * join. It is stored once the membership is complete. */
    struct membership *_Atomic membership;
    struct remote *remote;         /* may be NULL; set before the first process, and destroyed with the node */
    struct groups *groups;         /* process groups and topics */
    struct services *services;     /* that fetches may use, and the secrets */
    struct exports *exports;       /* functions that other nodes may call */
    struct rights *rights;         /* NULL allows everything; immutable from the first link on */
    struct stats_history *history; /* statistics of the last hour */
    struct vitals *vitals;         /* its recent trouble */
    struct letter_census *census;  /* of the store's letters */
    struct table_census *largest;  /* the store's largest tables */
    struct background letter_count, table_count; /* renew those two */
    struct background probe;                     /* of an idle database, for the health */
    struct missing_modules missing;
    struct quarantine_store *quarantine_store;
    struct plugin_set *plugins;          /* the files of mesh_load_modules */
    _Atomic(struct exporter *) exporter; /* of trace spans, or NULL; set once */
    _Atomic uint32_t rpc_calls;          /* between node_enter_rpc and node_leave_rpc */
    _Atomic bool refuses_rpc;            /* node_destroy has begun to wait for rpc_calls */
    uint64_t stop_deadline_ns;           /* of leaving.c, which only the stopping thread uses */
    bool is_unconfirmed;                 /* its peers may still have routed casts to it at that deadline */
    bool left;                           /* node_destroy has called leaving_finish_work */
};

/* Creates and starts a node. The options are already validated; 0 selects a default. */
int node_create(const mesh_node_options *options, struct mesh_node **node);

/* Attaches a transport, which node_destroy stops. This alone does not join a cluster. */
void node_set_transport(struct mesh_node *node, const struct transport *transport);

/* Whether the node can still join a cluster: it has never had a capability or a transport. */
bool node_can_join(struct mesh_node *node);

/* Attaches a transport and joins a cluster, before the first call. Returns MESH_EINVAL unless node_can_join. */
int node_join_cluster(struct mesh_node *node, const struct membership_options *options,
                      const struct transport *transport);

/* Like stats_read. Without a filter, adds the fields that only the whole node has. */
int node_read_stats(struct mesh_node *node, const char *capability, const char *module, mesh_stats *stats);

/* Implements mesh_trace_export. Returns the errors of exporter_start, and MESH_EEXISTS. */
int node_export(struct mesh_node *node, const mesh_trace_options *options, mesh_reason *why);

/* Any thread. Acquire: pairs with the release in node_export. */
static inline struct exporter *node_exporter(struct mesh_node *of)
{
    return atomic_load_explicit(&of->exporter, memory_order_acquire);
}

/* Bracket a call that this node makes for a remote client, such as `mesh call`. A stop waits for these until its
 * deadline, before it fails pending calls. False: the node is stopping, and the call must not begin. Any thread. */
bool node_enter_rpc(struct mesh_node *node);
void node_leave_rpc(struct mesh_node *node);

/* The first rejects new calls of remote clients. From then on, the second returns the number of pending ones. */
void node_refuse_rpc(struct mesh_node *node);
uint32_t node_count_rpc(struct mesh_node *node);

/* Stops and frees a node. On MESH_ESTUCK a handler has not returned: nothing is freed, and the call may be repeated.
 * *unsaved is set in both cases: see mesh_node_finish_stop. */
int node_destroy(struct mesh_node *node, uint64_t *unsaved);

#endif
