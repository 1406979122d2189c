/* Startup and shutdown of a node's cluster support.
 *
 * Startup runs on worker 0 once the node is registered and before any peer can connect. Discovery starts first
 * because it is the only step that can fail. Shutdown stops discovery, then the links, then the services. */
#include "node/transport/junction.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/os/loopback.h"
#include "base/util/threads/wait.h"
#include "net/distribution/sockets/socket_io.h"
#include "net/remote/remote.h"
#include "node/assembly/node.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/rights.h"
#include "node/otp/services.h"

enum {
    DIAL_LOGS_PER_SECOND = 2,
    TOOL_DIAL_LOGS_PER_SECOND = 4096, /* a command-line tool needs every dial failure in its log, and dials rarely */
    JUNCTION_DIAL_POLL_NS = 5000000,  /* interval at which a stop checks the messages that wait for a connection */
    JUNCTION_POLL_MS = 100            /* interval at which waiters check for shutdown */
};

/* The arguments of mesh_cluster_join, valid while it waits. */
struct junction_startup {
    const mesh_cluster_options *options;
    const mesh_buf *files; /* the contents of the files that the discovery strategies use */
    mesh_reason *reason;
};

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

int junction_wait(struct junction *j, uint64_t until_ns)
{
    const uint64_t now_ns = clock_now_ns(), poll_ns = now_ns + (uint64_t)JUNCTION_POLL_MS * 1000000;
    if (j->stopping || atomic_load_explicit(&j->node->runtime.stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    if (now_ns >= until_ns)
        return MESH_ETIMEOUT;
    (void)wait_for_change(&j->changed, &j->lock, poll_ns < until_ns ? poll_ns : until_ns);
    return MESH_OK;
}

/* ---- worker 0's part: the tick and discovery --------------------------------------------------------------------- */

static void junction_on_tick(uv_timer_t *timer)
{
    const struct junction *j = timer->data;
    const uint64_t now_ns = clock_now_ns();
    services_tick(timer->data);
    junction_discovery_tick(timer->data);
    admission_tick(timer->data);
    admission_tick_wait(timer->data);
    separation_tick(timer->data);
    rotation_tick(timer->data, now_ns / 1000000);
    incoming_expire(timer->data, now_ns);
    node_tick(j->node, now_ns);
}

void junction_part_closed(void *context)
{
    struct junction *j = context;
    assert(j->parts > 0);
    if (--j->parts > 0)
        return;
    pthread_mutex_lock(&j->lock);
    j->closed = true;
    pthread_cond_broadcast(&j->changed);
    pthread_mutex_unlock(&j->lock);
}

void junction_handle_closed(uv_handle_t *handle)
{
    junction_part_closed(handle->data);
}

static void junction_run_close(struct worker *w, struct poll_callback *e)
{
    struct junction *j = container_of(e, struct junction, close);
    assert(w->index == 0);
    junction_discovery_stop(j);
    uv_close((uv_handle_t *)&j->tick, junction_handle_closed);
}

static void junction_open_parts(struct junction *j)
{
    struct worker *w = &j->node->runtime.workers[0];
    uv_update_time(&w->loop);
    uv_timer_init(&w->loop, &j->tick);
    j->tick.data = j;
    uv_timer_start(&j->tick, junction_on_tick, JUNCTION_TICK_MS, JUNCTION_TICK_MS);
    j->parts = 1;
}

/* Closes the tick timer and discovery, and waits for both. Call it after junction_open_parts, and not on a worker. */
static void junction_close_parts(struct junction *j)
{
    worker_defer_to_poll(&j->node->runtime.workers[0], &j->close);
    pthread_mutex_lock(&j->lock);
    while (!j->closed)
        pthread_cond_wait(&j->changed, &j->lock);
    pthread_mutex_unlock(&j->lock);
}

/* ---- startup ----------------------------------------------------------------------------------------------------- */

/* The tuple is {REG_SEND, Pid, '', mesh}, which sends to the name `mesh`. */
int junction_put_to_mesh(mesh_buf *out, const char *name, uint32_t creation)
{
    mesh_pid from = {.number = PIDS_MESH, .creation = creation};
    bytes_to_text(from.node, mesh_str(name));
    return mesh_build(out, "{6, ~p, ~a, :mesh}", &from, mesh_str(""));
}

static void junction_become_member(struct junction *j, const mesh_cluster_options *o)
{
    const struct transport transport = {&junction_transport_ops, j};
    const struct membership_options membership = {.discovery = j->discovery.strategy_count > 0,
                                                  .needs_discovered = j->start.needs_own_name,
                                                  .join_ms = o->join_ms,
                                                  .claim_ms = o->claim_ms,
                                                  .boot_ms = o->boot_ms,
                                                  .suspect_ms = o->suspect_ms,
                                                  .quiet_ms = o->quiet_ms,
                                                  .majority_of = o->majority_of};
    if (j->hidden) {
        j->node->transport = transport;
        forwarding_begin(j);
        return;
    }
    node_join_cluster(j->node, &membership, &transport); /* cannot fail: the node was checked to be standalone */
    services_become_visible(j, o->pubsub);
}

static bool junction_is_named(const void *net, mesh_bytes name)
{
    return net_certificate_matches(net, name);
}

int junction_created(void *context, struct net *net)
{
    struct junction *j = context;
    const struct runtime *rt = &j->node->runtime;
    struct junction_startup *b = j->startup;
    j->net = net;
    rights_set_self(j->node->rights, junction_is_named, net);
    junction_open_parts(j);
    const int rc = junction_discovery_start(j, b->options, b->files, b->reason);
    if (rc != MESH_OK)
        return rc;
    admission_begin_wait(j, b->options);
    admission_begin(j);
    if (junction_put_to_mesh(&j->to_mesh, rt->name, rt->creation) != MESH_OK)
        abort(); /* only out of memory, which is fatal here as in must_calloc */
    services_begin(j, rt->creation);
    services_begin_remote(j);
    junction_become_member(j, b->options);
    return MESH_OK;
}

/* Returns the address to listen on, or NULL for all. If the node's host is localhost or a loopback address, no other
 * machine can dial that name, so the default is loopback. */
static const char *junction_listen_of(const mesh_node *node, const mesh_cluster_options *o)
{
    const char *at = strchr(node->runtime.name, '@');
    union socket_address address;
    if (o->listen != NULL || at == NULL || !loopback_is_host(at + 1))
        return o->listen;
    const char *loopback = socket_parse(at + 1, 0, &address) ? at + 1 : loopback_address();
    return loopback != NULL ? loopback : "127.0.0.1";
}

/* Whether only this machine can reach the node. That is not so for a node that listens on loopback but has another host
 * in its name, since other machines reach it through a proxy. */
static bool junction_is_local(const struct net_options *net)
{
    const char *at = strchr(net->name, '@');
    return at != NULL && loopback_is_host(at + 1) && net->listen != NULL && loopback_is_host(net->listen);
}

static bool junction_has_old_cookie(const mesh_cluster_options *o)
{
    return o->old_cookie != NULL && o->old_cookie[0] != '\0' && strcmp(o->old_cookie, o->cookie) != 0;
}

static struct net_options junction_net_options_of(const mesh_node *node, const mesh_cluster_options *o)
{
    const uint32_t max_message = node->runtime.options.max_message + ENVELOPE_OVERHEAD_BYTES;
    return (struct net_options){.name = node->runtime.name,
                                .cookie = mesh_str(o->cookie),
                                .old_cookie = mesh_str(junction_has_old_cookie(o) ? o->old_cookie : ""),
                                .hidden = o->hidden,
                                .port = o->port,
                                .listen = junction_listen_of(node, o),
                                .no_epmd = o->no_epmd,
                                .dial_port = o->dial_port,
                                .unregistered = o->unregistered,
                                .no_epmd_server = o->no_epmd_start,
                                .epmd_port = o->epmd_port,
                                .ticktime_ms = o->net_ticktime_ms,
                                .tls_cert = o->tls_cert,
                                .tls_key = o->tls_key,
                                .tls_ca = o->tls_ca,
                                .allow_plain = o->allow_plain,
                                .receive = {.max_message = max_message},
                                .send = {.max_message = max_message}};
}

static int junction_begin_prepared(struct mesh_node *node, const mesh_cluster_options *options, const mesh_buf files[],
                                   mesh_reason *reason)
{
    if (!rights_create(options, &node->runtime.log, &node->rights, reason))
        return MESH_EINVAL;
    struct junction *j = must_calloc(1, sizeof *j);
    struct junction_startup b = {.options = options, .files = files, .reason = reason};
    const struct net_options net = junction_net_options_of(node, options);
    j->node = node;
    j->hidden = options->hidden;
    j->is_local = junction_is_local(&net);
    j->overlapping = options->overlapping_partitions;
    j->allow_plain = options->allow_plain;
    j->has_old_cookie = junction_has_old_cookie(options);
    admission_init(&j->admission, options);
    j->startup = &b;
    j->close.run = junction_run_close;
    j->log_redial = j->log_elixir = j->log_old_cookie = (struct log_limit)LOG_LIMIT(DIAL_LOGS_PER_SECOND);
    const bool is_tool = discovery_is_for_tool(options);
    j->log_dial = (struct log_limit)LOG_LIMIT(is_tool ? TOOL_DIAL_LOGS_PER_SECOND : DIAL_LOGS_PER_SECOND);
    mesh_buf_init(&j->to_mesh);
    list_init(&j->waiters);
    list_init(&j->calls);
    list_init(&j->name_waiters);
    wait_init_cond(&j->changed);
    pthread_mutex_init(&j->lock, NULL);
    pthread_mutex_init(&j->services_lock, NULL);
    int rc = net_create(&node->runtime, &net, &junction_net_ops, j, &j->net, reason);
    j->startup = NULL;
    if (rc == MESH_OK && j->hidden && j->discovery.strategy_count > 0)
        forwarding_await_entry(j); /* on a member, the first call would wait for discovery too */
    if (rc == MESH_OK)
        return MESH_OK;
    if (j->parts > 0)
        junction_close_parts(j);
    assert(node_can_join(node));
    j->net = NULL;
    junction_destroy(j);
    rights_destroy(node->rights);
    node->rights = NULL;
    return rc;
}

int junction_begin(struct mesh_node *node, const mesh_cluster_options *options, mesh_reason *reason)
{
    mesh_buf files[JUNCTION_STRATEGIES_MAX];
    for (size_t i = 0; i < JUNCTION_STRATEGIES_MAX; i++)
        mesh_buf_init(&files[i]);
    int rc = junction_discovery_prepare(options, files, reason);
    if (rc == MESH_OK)
        rc = junction_begin_prepared(node, options, files, reason);
    for (size_t i = 0; i < JUNCTION_STRATEGIES_MAX; i++)
        mesh_buf_fini(&files[i]);
    return rc;
}

struct junction *junction_of(const struct mesh_node *node)
{
    return node->transport.ops == &junction_transport_ops ? node->transport.context : NULL;
}

/* ---- shutdown ---------------------------------------------------------------------------------------------------- */

uint64_t junction_stop(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE])
{
    struct junction *j = context;
    pthread_mutex_lock(&j->lock);
    assert(!j->stopping);
    j->stopping = true;
    pthread_cond_broadcast(&j->changed);
    pthread_mutex_unlock(&j->lock);
    rpc_fail(j, NULL, MESH_ESTOPPING);
    services_shutdown(j);
    junction_close_parts(j);
    while (remote_count_queued(j->node->remote, (mesh_bytes){NULL, 0}) > 0 && clock_now_ns() < until_ns)
        wait_ns(JUNCTION_DIAL_POLL_NS);
    (void)net_stop(j->net, until_ns); /* mesh_node_stop checked that this is not a worker */
    memcpy(peer, j->lost_peer, MESH_NAME_SIZE);
    return j->lost_bytes;
}

void junction_destroy(void *context)
{
    struct junction *j = context;
    if (j->net != NULL) {
        services_end(j);
        net_destroy(j->net);
    }
    assert(j->peers == NULL && list_is_empty(&j->calls));
    mesh_buf_fini(&j->to_mesh);
    pthread_mutex_destroy(&j->lock);
    pthread_mutex_destroy(&j->services_lock);
    pthread_cond_destroy(&j->changed);
    free(j);
}

/* ---- statistics -------------------------------------------------------------------------------------------------- */

void junction_stats(struct junction *j, mesh_cluster_stats *stats)
{
    struct net_stats n;
    struct membership_stats m = {.links = 0};
    net_read_stats(j->net, &n);
    if (j->node->membership != NULL)
        membership_read_stats(j->node->membership, &m);
    *stats = (mesh_cluster_stats){.size = sizeof *stats,
                                  .nodes = m.links,
                                  .held = m.cluster.held,
                                  .claiming = m.cluster.claiming,
                                  .leaving = m.cluster.releasing,
                                  .waiting = m.requests,
                                  .sent = m.sent,
                                  .served = m.served,
                                  .moved = m.moved,
                                  .lost = m.lost,
                                  .dropped = m.dropped,
                                  .forced = m.cluster.claims_forced,
                                  .conflicts = m.conflicts,
                                  .bytes_in = n.bytes_in,
                                  .bytes_out = n.bytes_out,
                                  .connections = n.ups,
                                  .drained = m.drained ? 2 : m.draining,
                                  .certificate_expires_ms = n.expires_ms[EXPIRY_CERTIFICATE],
                                  .chain_expires_ms = n.expires_ms[EXPIRY_CHAIN],
                                  .ca_expires_ms = n.expires_ms[EXPIRY_CA],
                                  .tls_files_refused = n.tls_files_refused};
    for (size_t i = 0; i < REFUSAL_KINDS; i++)
        stats->refused += n.refusals[i];
    if (j->node->membership != NULL)
        stats->refusing_peers = membership_read_refusal(j->node->membership).peers;
    elixir_read_stats(j, stats);
    rotation_read_stats(j, stats);
}
