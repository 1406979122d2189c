/* Startup and shutdown of a node: creates the runtime and its services, joins a cluster, drains and stops. */
#include "node/assembly/node.h"

#include <stdlib.h>

#include "actor/durable/delivery/letter_census.h"
#include "actor/durable/tables/table_census.h"
#include "actor/fetch/fetch.h"
#include "actor/fetch/services.h"
#include "actor/fetch/transfers.h"
#include "actor/loader/plugin_set.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/trace/exporter.h"
#include "base/term/pattern.h"
#include "base/util/alloc.h"
#include "base/util/log/log.h"
#include "net/groups/groups.h"
#include "net/remote/remote.h"
#include "node/assembly/emergency.h"
#include "node/assembly/health.h"
#include "node/assembly/stats_history.h"
#include "node/assembly/vitals.h"
#include "node/core/calls/callables.h"
#include "node/core/drain.h"
#include "node/core/leaving.h"
#include "node/core/membership.h"
#include "node/core/rights.h"
#include "node/core/running_nodes.h"
#include "node/storage/node_rows.h"
#include "node/storage/quarantine_store.h"

static void node_free(struct mesh_node *node)
{
    remote_destroy(node->remote);
    groups_destroy(node->groups);
    rights_destroy(node->rights);
    callables_destroy(node->callables);
    transfers_stop(node->runtime.fetches.context);
    runtime_end_threads(&node->runtime); /* a process's last span is recorded after it ends */
    exporter_stop(node_exporter(node));
    state_close(&node->runtime);
    runtime_fini(&node->runtime);
    transfers_destroy(node->runtime.fetches.context);
    services_destroy(node->services);
    quarantine_store_destroy(node->quarantine_store);
    node_rows_destroy(node->node_table);
    durable_fini(&node->durable);
    state_fini(&node->state);
    letter_census_destroy(node->census);
    table_census_destroy(node->largest);
    plugin_set_destroy(node->plugins);
    stats_history_destroy(node->history);
    vitals_destroy(node->vitals);
    capabilities_fini(&node->capabilities);
    if (node->membership != NULL)
        membership_destroy(node->membership);
    free(node);
}

/* Logs to the current handler's node, or to standard error outside a handler. */
static void node_log_pattern_error(const char *pattern, size_t column)
{
    struct logger other;
    const struct thread_slot *thread = thread_slot_current();
    struct logger *log = thread != NULL ? &thread->worker->runtime->log : &other;
    if (thread == NULL)
        log_init(&other, MESH_LOG_WARN, NULL, NULL);
    log_write(
        log, MESH_LOG_WARN, "invalid pattern or mismatched arguments", log_bytes("pattern", mesh_str(pattern)),
        log_number("column", (int64_t)column),
        log_bytes("hint", mesh_str("check the syntax, and give each hole its argument: ~i an integer, ~b mesh_bytes, "
                                   "~s a string; mesh_match takes pointers, and for ~s a char[N] (mesh/pattern.h)")));
}

int node_create(const mesh_node_options *options, struct mesh_node **node)
{
    struct mesh_node *n = must_align(_Alignof(struct mesh_node), sizeof *n);
    int rc = runtime_init(&n->runtime, options);
    n->runtime.owner = n;
    n->runtime.crash.drain = emergency_drain;
    state_init(&n->state, &n->runtime, options->store);
    durable_init(&n->durable, &n->runtime, options->store);
    clients_init(&n->clients, &n->runtime);
    n->services = services_create(&n->runtime.log);
    fetch_init(&n->runtime, n->services);
    n->callables = callables_create(&n->runtime);
    n->groups = groups_create(&n->runtime);
    n->census = letter_census_create();
    n->largest = table_census_create();
    background_init(&n->probe, &n->runtime, &health_probe);
    missing_modules_init(&n->missing, &n->runtime);
    n->plugins = plugin_set_create();
    n->history = stats_history_create(&n->runtime);
    n->vitals = vitals_create(n);
    capabilities_init(&n->capabilities, &n->runtime);
    quarantine_spread_init(n);
    n->node_table = node_rows_create(&n->runtime, n->durable.store);
    if (rc == MESH_OK)
        rc = runtime_start(&n->runtime);
    if (rc != MESH_OK) {
        node_free(n);
        return rc == MESH_ENOMEM ? MESH_ESYSTEM : rc;
    }
    quarantine_store_start(n->quarantine_store);
    running_nodes_add(n);
    pattern_set_error_callback(node_log_pattern_error);
    *node = n;
    return MESH_OK;
}

bool node_can_join(struct mesh_node *node)
{
    pthread_mutex_lock(&node->capabilities.lock);
    bool alone = node->transport.ops == NULL && node->capabilities.entries == NULL;
    pthread_mutex_unlock(&node->capabilities.lock);
    return alone;
}

int node_join_cluster(struct mesh_node *node, const struct membership_options *options,
                      const struct transport *transport)
{
    if (!node_can_join(node))
        return MESH_EINVAL;
    node->transport = *transport;
    node->capabilities.membership = membership_create(node, options, transport);
    return MESH_OK;
}

int node_read_stats(struct mesh_node *node, const char *capability, const char *module, mesh_stats *stats)
{
    const int rc = stats_read(&node->runtime, capability, module, stats);
    if (capability == NULL && module == NULL) {
        stats->processes = clients_count_user_processes(&node->runtime);
        state_read_stats(&node->runtime, stats);
        durable_read_stats(&node->durable, stats);
        clients_read_stats(&node->clients, stats);
        transfers_read_stats(node->runtime.fetches.context, stats);
        quarantine_read_stats(&node->runtime, stats);
    }
    return rc;
}

int node_export(struct mesh_node *node, const mesh_trace_options *options, mesh_reason *why)
{
    struct exporter *exporter, *none = NULL;
    const int rc = exporter_start(options, node->runtime.name, &node->runtime.log, &exporter, why);
    if (rc != MESH_OK || exporter == NULL)
        return rc;
    if (!atomic_compare_exchange_strong_explicit(&node->exporter, &none, exporter, memory_order_release,
                                                 memory_order_relaxed)) {
        exporter_stop(exporter);
        return MESH_EEXISTS;
    }
    atomic_store_explicit(&node->runtime.spans, exporter_spans(exporter), memory_order_release);
    return MESH_OK;
}

void node_tick(struct mesh_node *node, uint64_t now_ns)
{
    stats_history_tick(node->history, now_ns);
    vitals_tick(node->vitals, now_ns);
}

int node_destroy(struct mesh_node *node, uint64_t *unsaved)
{
    struct transport transport = node->transport;
    crash_await_end(&node->runtime);
    leaving_begin_stop(node);
    leaving_finish_work(node);
    remote_close(node->remote);
    int rc = runtime_stop(&node->runtime);
    if (rc == MESH_OK) {
        callables_close(node->callables);
        quarantine_store_stop(node->quarantine_store);
    }
    *unsaved = state_end_stop(&node->runtime, rc == MESH_OK, drain_report(node));
    if (rc != MESH_OK)
        return rc;
    /* The last handlers have sent their replies, and the workers, which the transport needs, still run. */
    *unsaved += leaving_finish_output(node);
    *unsaved += *unsaved == 0 && node->is_unconfirmed; /* lost casts cannot be counted, so report one */
    if (node->membership != NULL)
        membership_unlink(node->membership);
    result_check_released(&node->runtime);
    running_nodes_remove(node);
    node_free(node);
    if (transport.ops != NULL && transport.ops->destroy != NULL)
        transport.ops->destroy(transport.context);
    return MESH_OK;
}
