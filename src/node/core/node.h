/* The node object behind mesh_node: a runtime with its capabilities, services and optional cluster membership. */
#ifndef NODE_CORE_NODE_H
#define NODE_CORE_NODE_H

#include <stdbool.h>

#include <mesh/node.h>
#include <mesh/plugin.h>
#include <mesh/reload.h>

#include "actor/durable/durable.h"
#include "actor/live/clients.h"
#include "actor/runtime/runtime.h"
#include "actor/state/state.h"
#include "node/core/capabilities.h"
#include "node/core/leaving.h"
#include "node/core/missing_modules.h"
#include "node/core/transport.h"

struct exporter;
struct callables;
struct remote;
struct groups;
struct letter_census;
struct membership;
struct node_table_access;
struct plugin_set;
struct quarantine_store;
struct stats_history;
struct vitals;

/* The reloading of module files, for mesh_admin. It validates modules as their registration does, so node/api/
 * implements it: the members are mesh_plugin_read, mesh_reload_files_with and mesh_await_reload. */
struct module_file_hooks {
    int (*read)(mesh_node *node, size_t index, mesh_plugin_info *info);
    int (*reload)(mesh_node *node, uint32_t timeout_ms, const mesh_reload_options *options, size_t *changed,
                  mesh_reason *reason);
    int (*await_reload)(mesh_node *node, uint32_t timeout_ms, mesh_reload_report *report);
};

struct mesh_node {
    struct runtime runtime;
    struct state state;
    struct durable durable;
    _Atomic uint64_t warned_tags[64]; /* hashes of the query tags that find_warn has recently warned about; relaxed */
    struct clients clients;
    struct capabilities capabilities;
    struct transport transport; /* stopped and destroyed with the node */
    /* The node's cluster membership, or NULL if it is standalone. It is stored once, when it is complete. It is atomic
     * because health checks may read it during the join. */
    struct membership *_Atomic membership;
    struct remote *remote;         /* messaging with remote pids, or NULL; set before the first process */
    struct groups *groups;         /* process groups and topics */
    struct services *services;     /* the outside services that HTTP fetches may use, and their secrets */
    struct callables *callables;   /* functions that other nodes may call */
    struct rights *rights;         /* the access rules, or NULL for none; immutable from the first link on */
    struct stats_history *history; /* statistics of the last hour */
    struct vitals *vitals;         /* the node's recent trouble, for `mesh doctor` */
    struct letter_census *census;  /* counts of the saved posts, reminders and fetches */
    struct table_census *largest;  /* the store's largest tables */
    struct background letter_count, table_count; /* the jobs that refresh `census` and `largest` */
    struct background probe;                     /* job that probes an idle database, for health checks */
    struct missing_modules missing;
    struct quarantine_store *quarantine_store;
    struct node_table_access *node_table; /* for discovery; NULL unless the store is a database */
    struct plugin_set *plugins;           /* the files of mesh_load_modules */
    struct module_file_hooks files;       /* set by mesh_node_start */
    _Atomic(struct exporter *) exporter;  /* exports trace spans, or NULL; set once */
    _Atomic uint32_t rpc_calls;           /* calls in progress for remote clients (leaving_begin_rpc) */
    _Atomic(enum node_phase) phase;       /* how far the node's stop has come; it only advances */
    uint64_t stop_deadline_ns;            /* the current deadline of the node's stop; only its thread uses it */
    bool is_unconfirmed;                  /* at the stop's deadline, casts from peers may have been in flight */
};

/* Whether the node is in this phase or a later one. Any thread. NODE_SENDING_CASTS and NODE_SENDING_OUTPUT begin under
 * the membership's lock, so the answer for them does not change while that is held. Sequentially consistent: pairs with
 * leaving_set_phase, as leaving_begin_rpc requires. */
static inline bool node_has_reached(const struct mesh_node *n, enum node_phase phase)
{
    return atomic_load_explicit(&n->phase, memory_order_seq_cst) >= phase;
}

/* Returns the exporter of trace spans, or NULL. Any thread. Acquire: pairs with the release in node_export. */
static inline struct exporter *node_exporter(struct mesh_node *of)
{
    return atomic_load_explicit(&of->exporter, memory_order_acquire);
}

#endif
