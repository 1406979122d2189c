/* The functions of mesh/cluster.h. They validate their arguments and forward to src/node/transport, moving blocking
 * waits to a helper thread when the caller is a handler. */
#include <mesh/cluster.h>

#include <stdio.h>
#include <string.h>

#include <mesh/admin.h>

#include "actor/runtime/scheduler/task.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/reason.h"
#include "net/distribution/codec/names.h"
#include "net/distribution/sockets/credentials_io.h"
#include "net/groups/groups.h"
#include "node/admin/functions.h"
#include "node/api/check.h"
#include "node/api/epmd_daemon.h"
#include "node/assembly/node.h"
#include "node/core/calls/callables.h"
#include "node/core/leaving.h"
#include "node/core/membership_view.h"
#include "node/core/name_list.h"
#include "node/otp/services.h"

enum { API_CLUSTER_TICKTIME_MIN_MS = 1000 };

static int api_cluster_check_options(mesh_node *node, const mesh_cluster_options *o, mesh_reason *reason)
{
    if (o->cookie == NULL || o->cookie[0] == '\0')
        return reason_set(reason, MESH_EINVAL, "cookie: expected the secret that all nodes share");
    if (o->net_ticktime_ms != 0 && o->net_ticktime_ms < API_CLUSTER_TICKTIME_MIN_MS)
        return reason_set(reason, MESH_EINVAL, "net_ticktime_ms: expected 1000 or more");
    if (o->no_epmd && o->dial_port == 0 && o->port == 0)
        return reason_set(reason, MESH_EINVAL, "no_epmd: expected the port that nodes listen on, as port or dial_port");
    if (o->majority_of > CLUSTER_MEMBERS_MAX)
        return reason_set(reason, MESH_EINVAL, "majority_of: expected at most 1024 nodes");
    if (o->pubsub != NULL && !groups_is_pubsub(o->pubsub))
        return reason_set(reason, MESH_EINVAL,
                          "pubsub: expected a name such as Shop.PubSub, of at most 200 characters");
    if (!node_can_join(node))
        return reason_set(reason, MESH_EINVAL, "a node can join only once, and before its first capability");
    if (o->discovery_count > JUNCTION_STRATEGIES_MAX || (o->discovery == NULL && o->discovery_count > 0))
        return reason_set(reason, MESH_EINVAL, "discovery: expected at most 16 strategies");
    for (size_t i = 0; i < o->discovery_count; i++)
        if (o->discovery[i].strategy == NULL)
            return reason_set(reason, MESH_EINVAL, "discovery: expected the name of a strategy");
    return MESH_OK;
}

int mesh_cluster_join(mesh_node *node, const mesh_cluster_options *options, mesh_reason *reason)
{
    mesh_reason ignored;
    mesh_reason *why = reason != NULL ? reason : &ignored;
    why->text[0] = '\0';
    if (is_stopped(node))
        return reason_set(why, MESH_ESTOPPED, "the node has been stopped");
    if (node == NULL || options == NULL)
        return reason_set(why, MESH_EINVAL, "expected a node and options");
    if (options->size != sizeof *options)
        return reason_set(why, MESH_EINVAL, REASON_WRONG_SIZE(mesh_cluster_options));
    if (thread_slot_current() != NULL)
        return reason_set(why, MESH_ECONTEXT, "a handler cannot join a cluster");
    if (node->runtime.simulation != NULL)
        return reason_set(why, MESH_ECONTEXT, "a node of the test kit has no network: use mesh_test_join");
    int rc = api_cluster_check_options(node, options, why);
    if (rc != MESH_OK)
        return rc;
    epmd_daemon_start(options, "mesh");
    return junction_begin(node, options, why);
}

/* ---- TLS files ----
 *
 * They are loaded as by a starting node, and its log messages are returned as one warning. */

/* Appends a message as "MESSAGE: FIELD, FIELD". Numbers are omitted, since they only repeat a time. */
static void api_tls_on_log(void *context, const mesh_log_event *event)
{
    mesh_reason *why = context;
    size_t len = strlen(why->text);
    snprintf(why->text + len, sizeof why->text - len, "%s%s", len > 0 ? "; " : "", event->message);
    for (size_t i = 0; i < event->count; i++) {
        const mesh_log_field *f = &event->fields[i];
        len = strlen(why->text);
        if (f->kind != MESH_LOG_NUMBER)
            snprintf(why->text + len, sizeof why->text - len, "%s %.*s", i == 0 ? ":" : ",", (int)f->bytes.len,
                     (const char *)f->bytes.data);
    }
}

int mesh_check_tls_files(const char *node, const char *cert, const char *key, const char *ca, mesh_reason *why)
{
    const struct credentials_files files = {cert, key, ca};
    struct credentials *credentials = NULL;
    mesh_reason error;
    struct logger logger;
    mesh_reason own;
    why = why != NULL ? why : &own;
    why->text[0] = '\0';
    if (node == NULL || cert == NULL || key == NULL || ca == NULL || !names_valid_node(mesh_str(node)))
        return reason_set(why, MESH_EINVAL, "expected a node's name@host and three paths");
    log_init(&logger, MESH_LOG_WARN, api_tls_on_log, why);
    const int rc = credentials_create(&files, names_host(mesh_str(node)), &logger, (int64_t)(clock_wall_ms() / 1000),
                                      &credentials, &error);
    if (rc != MESH_OK)
        reason_fail(why, "%s", error.text);
    credentials_destroy(credentials);
    return rc;
}

/* ---- Connections and membership ---- */

/* The arguments and result of a blocking operation, which a handler runs on a helper thread. */
struct api_cluster_wait {
    mesh_node *node;
    const char *name;
    uint32_t count, arity, timeout_ms;
    const char *module, *function;
    mesh_term args;
    mesh_buf *value;
    int rc;
};

static int api_cluster_blocking(struct api_cluster_wait *w, void (*fn)(void *arg))
{
    int rc = task_blocking(&w->node->runtime, fn, w);
    return rc == MESH_OK ? w->rc : rc;
}

static int api_cluster_check_peer(const mesh_node *node, const char *name)
{
    if (!is_live(node) || name == NULL || junction_of(node) == NULL)
        return check_error(node);
    return names_valid_node(mesh_str(name)) ? MESH_OK : MESH_EBADNAME;
}

static void api_cluster_run_connect(void *arg)
{
    struct api_cluster_wait *w = arg;
    w->rc = junction_connect(junction_of(w->node), w->name, w->timeout_ms);
}

int mesh_connect(mesh_node *node, const char *name, uint32_t timeout_ms)
{
    struct api_cluster_wait w = {.node = node, .name = name, .timeout_ms = timeout_ms};
    int rc = api_cluster_check_peer(node, name);
    if (rc != MESH_OK)
        return rc;
    return timeout_ms > 0 ? api_cluster_blocking(&w, api_cluster_run_connect)
                          : junction_connect(junction_of(node), name, 0);
}

int mesh_disconnect(mesh_node *node, const char *name)
{
    int rc = api_cluster_check_peer(node, name);
    return rc == MESH_OK ? junction_disconnect(junction_of(node), name) : rc;
}

int mesh_nodes(mesh_node *node, bool hidden, mesh_names **names)
{
    if (!is_live(node) || names == NULL)
        return check_error(node);
    struct junction *j = junction_of(node);
    return j != NULL ? junction_nodes(j, hidden, names) : name_list_create(NULL, 0, names);
}

static void api_cluster_run_wait_for(void *arg)
{
    struct api_cluster_wait *w = arg;
    w->rc = membership_await(w->node->membership, w->count, w->timeout_ms);
}

int mesh_wait_for(mesh_node *node, uint32_t count, uint32_t timeout_ms)
{
    struct api_cluster_wait w = {.node = node, .count = count > 0 ? count - 1 : 0, .timeout_ms = timeout_ms};
    return !is_live(node) || node->membership == NULL ? check_error(node)
                                                      : api_cluster_blocking(&w, api_cluster_run_wait_for);
}

static void api_cluster_run_drain(void *arg)
{
    struct api_cluster_wait *w = arg;
    w->rc = leaving_drain(w->node, w->timeout_ms, false, NULL);
}

int mesh_drain(mesh_node *node, uint32_t timeout_ms)
{
    struct api_cluster_wait w = {.node = node, .timeout_ms = timeout_ms};
    return !is_live(node) || node->membership == NULL ? check_error(node)
                                                      : api_cluster_blocking(&w, api_cluster_run_drain);
}

/* ---- Remote procedure calls ---- */

static void api_cluster_run_rpc(void *arg)
{
    struct api_cluster_wait *w = arg;
    if (junction_of(w->node) == NULL)
        w->rc = functions_call_standalone(w->node, w->function, w->args, w->value);
    else
        w->rc = junction_rpc(junction_of(w->node), w->name, w->module, w->function, w->args, w->timeout_ms, w->value);
}

/* Validates an rpc's target. Outside a cluster, a node may call only its own mesh_admin module. */
static int api_cluster_check_callee(const mesh_node *node, const char *target, const char *module)
{
    const int rc = api_cluster_check_peer(node, target);
    const bool alone = rc == MESH_EINVAL && node != NULL && target != NULL;
    return alone && strcmp(target, node->runtime.name) == 0 && strcmp(module, "mesh_admin") == 0 ? MESH_OK : rc;
}

int mesh_rpc(mesh_node *node, const char *target, const char *module, const char *function, mesh_term args,
             uint32_t timeout_ms, mesh_buf *value)
{
    struct api_cluster_wait w = {.node = node,
                                 .name = target,
                                 .module = module,
                                 .function = function,
                                 .args = args,
                                 .timeout_ms = timeout_ms,
                                 .value = value};
    if (value == NULL)
        return MESH_EINVAL;
    mesh_buf_init(value);
    int rc = module == NULL || function == NULL ? MESH_EINVAL : api_cluster_check_callee(node, target, module);
    if (rc == MESH_OK)
        rc = check_term_argument(&node->runtime, "mesh_rpc", "args", args);
    return rc == MESH_OK ? api_cluster_blocking(&w, api_cluster_run_rpc) : rc;
}

/* ---- Exported functions ---- */

enum { ARITY_MAX = 255 };

static int api_cluster_check_atom(const char *name)
{
    LOCAL_BUF(atom);
    int rc = mesh_put_atom(&atom, mesh_str(name));
    return rc == MESH_EINVAL ? MESH_EBADNAME : rc;
}

static int api_cluster_check_function(const mesh_node *node, const char *module, const char *function, uint32_t arity)
{
    if (!is_live(node) || module == NULL || function == NULL || arity > ARITY_MAX)
        return check_error(node);
    int rc = api_cluster_check_atom(module);
    return rc == MESH_OK ? api_cluster_check_atom(function) : rc;
}

int mesh_export(mesh_node *node, const char *module, const char *function, uint32_t arity, mesh_export_fn fn,
                void *context)
{
    int rc = fn == NULL ? check_error(node) : api_cluster_check_function(node, module, function, arity);
    return rc == MESH_OK ? callables_add(node->callables, module, function, arity, fn, context) : rc;
}

static void api_cluster_run_unexport(void *arg)
{
    struct api_cluster_wait *w = arg;
    w->rc = callables_remove(w->node->callables, w->module, w->function, w->arity, w->timeout_ms);
}

int mesh_unexport(mesh_node *node, const char *module, const char *function, uint32_t arity, uint32_t timeout_ms)
{
    struct api_cluster_wait w = {
        .node = node, .module = module, .function = function, .arity = arity, .timeout_ms = timeout_ms};
    int rc = api_cluster_check_function(node, module, function, arity);
    if (rc != MESH_OK)
        return rc;
    if (timeout_ms > 0)
        return api_cluster_blocking(&w, api_cluster_run_unexport);
    api_cluster_run_unexport(&w);
    return w.rc;
}

int mesh_cluster_stats_read(mesh_node *node, mesh_cluster_stats *stats)
{
    struct junction *j = is_live(node) ? junction_of(node) : NULL;
    if (j == NULL || stats == NULL || stats->size != sizeof *stats)
        return check_error(node);
    junction_stats(j, stats);
    return MESH_OK;
}
