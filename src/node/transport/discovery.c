/* Node discovery: runs the strategies on worker 0's loop and dials the nodes that they report.
 *
 * A node without peers may claim shards only if no other node holds them. The membership is therefore notified when
 * every strategy has reported and each reported node has been dialled once, successfully or not. If a strategy never
 * reports, as can happen with DNS, the wait times out, because this may be the only node that can serve.
 *
 * In Kubernetes a failed dial proves nothing: a pod that restarts has a new address, and DNS caches the old one, or its
 * absence, for 30 s. So a pod that reaches none of the listed ones waits until those answers have expired. */
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"

#include "node/core/membership.h"
#include "node/transport/join.h"

#include "actor/runtime/scheduler/worker.h"

static bool join_discovery_on_connected(void *context, const char *node)
{
    struct join *j = context;
    struct net_link *link = net_find(j->net, mesh_str(node));
    if (link != NULL)
        net_link_release(link);
    return link != NULL;
}

/* ---- initial discovery ---- */

enum {
    JOIN_CONNECTED_TICKS = 2,          /* the second tick lets BEAM nodes announce their capabilities */
    JOIN_DISCOVERY_LOG_MS = 5000,      /* delay before the wait is logged */
    JOIN_DISCOVERY_TIMEOUT_MS = 30000, /* maximum wait for discovery */
    JOIN_STALE_PODS_MS = 40000,        /* the same if pods are listed: the DNS cache, and then a retry */
};

/* A node reported during initial discovery. */
struct discovered_node {
    struct discovered_node *next;
    bool tried; /* the first connection attempt has ended */
    char name[];
};

static void join_discovery_end_wait(struct join *j)
{
    while (j->names != NULL) {
        struct discovered_node *next = j->names->next;
        free(j->names);
        j->names = next;
    }
    j->discovered = true;
}

static struct discovered_node *join_discovery_find_node(const struct join *j, const char *name)
{
    struct discovered_node *n = j->names;
    while (n != NULL && strcmp(n->name, name) != 0)
        n = n->next;
    return n;
}

static void join_discovery_add_node(struct join *j, const char *name)
{
    if (j->discovered || join_discovery_find_node(j, name) != NULL)
        return;
    const size_t size = strlen(name) + 1;
    struct discovered_node *n = must_calloc(1, sizeof *n + size);
    memcpy(n->name, name, size);
    n->next = j->names;
    j->names = n;
}

/* Whether Kubernetes lists other nodes, of which none is connected. */
static bool join_discovery_misses_pods(struct join *j)
{
    bool misses = false;
    for (size_t i = 0; i < j->strategy_count; i++)
        misses |=
            j->strategies[i].ops == &discovery_kubernetes_dns || j->strategies[i].ops == &discovery_kubernetes_dns_srv;
    for (const struct discovered_node *n = j->names; n != NULL && misses; n = n->next)
        misses = !join_discovery_on_connected(j, n->name);
    return misses && j->names != NULL;
}

static void join_discovery_check_done(struct join *j)
{
    const struct discovered_node *n = j->names;
    while (n != NULL && n->tried)
        n = n->next;
    if (j->discovered || n != NULL || j->ready_count < j->strategy_count || join_discovery_misses_pods(j))
        return;
    join_discovery_end_wait(j);
    if (j->node->membership != NULL)
        membership_on_discovered(j->node->membership);
}

void join_discovery_failed(struct join *j, const char *name)
{
    struct discovered_node *n = join_discovery_find_node(j, name);
    if (n == NULL)
        return;
    n->tried = true;
    join_discovery_check_done(j);
}

static bool join_discovery_has_peers(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    const bool any = j->peers != NULL;
    pthread_mutex_unlock(&j->lock);
    return any;
}

/* Marks connected nodes as tried, whichever side dialled. */
static void join_discovery_mark_connected(struct join *j)
{
    for (struct discovered_node *n = j->names; n != NULL; n = n->next)
        n->tried |= join_discovery_on_connected(j, n->name);
}

/* BEAM nodes announce all their peers through global, including C nodes that discovery has not reported. */
static void join_discovery_poll_global(struct join *j)
{
    if (j->connected_ticks == JOIN_CONNECTED_TICKS)
        return;
    pthread_mutex_lock(&j->services_lock);
    const bool whole = global_is_fully_connected(j->system.global);
    pthread_mutex_unlock(&j->services_lock);
    j->connected_ticks = whole ? j->connected_ticks + 1 : 0;
    if (j->connected_ticks == JOIN_CONNECTED_TICKS)
        membership_notify_all_linked(j->node->membership);
}

void join_discovery_tick(struct join *j)
{
    const uint64_t waited_ms = (clock_now_ns() - j->began_ns) / 1000000;
    if (j->strategy_count == 0 || j->node->membership == NULL)
        return;
    join_discovery_mark_connected(j);
    join_discovery_check_done(j);
    if (j->discovered) {
        join_discovery_poll_global(j);
    } else if (waited_ms >= (join_discovery_misses_pods(j) ? JOIN_STALE_PODS_MS : JOIN_DISCOVERY_TIMEOUT_MS)) {
        if (!join_discovery_has_peers(j))
            log_write(&j->node->runtime.log, MESH_LOG_WARN, "discovery timed out; serving without it");
        join_discovery_end_wait(j);
        membership_on_discovered(j->node->membership);
    } else if (waited_ms >= JOIN_DISCOVERY_LOG_MS && !j->wait_logged && !join_discovery_has_peers(j)) {
        j->wait_logged = true;
        log_write(&j->node->runtime.log, MESH_LOG_INFO, "waiting for discovery before serving");
    }
}

/* ---- strategies ---- */

/* A repeated report does not start a second connection attempt. */
static void join_discovery_on_seen(void *context, const char *node)
{
    struct join *j = context;
    join_discovery_add_node(j, node);
    (void)net_dial(j->net, node); /* fails only while the node stops */
}

static void join_discovery_on_configured(void *context, const char *node)
{
    admission_add_peer(context, node);
    join_discovery_on_seen(context, node);
}

static void join_discovery_on_gone(void *context, const char *node)
{
    admission_remove_peer(context, node);
}

/* Whether all nodes that a strategy reports are meant to be in this cluster. */
static bool join_discovery_is_configured(const struct discovery_strategy *s)
{
    return s == &discovery_epmd || s == &discovery_kubernetes_dns || s == &discovery_kubernetes_dns_srv ||
           s == &discovery_dns_poll;
}

static void join_discovery_on_ready(void *context)
{
    struct join *j = context;
    j->ready_count++;
    join_discovery_check_done(j);
}

const void *join_discovery_options(const mesh_discovery *d)
{
    static const union {
        mesh_gossip_options gossip;
        mesh_epmd_list_options epmd;
        mesh_local_epmd_options local_epmd;
        mesh_erlang_hosts_options erlang_hosts;
        mesh_kubernetes_dns_options kubernetes_dns;
        mesh_kubernetes_dns_srv_options kubernetes_dns_srv;
        mesh_dns_poll_options dns_poll;
    } none;
    return d->options != NULL ? d->options : &none;
}

static int join_discovery_start_one(struct join *j, const mesh_discovery *d, mesh_reason *reason)
{
    struct join_strategy *s = &j->strategies[j->strategy_count];
    struct worker *w = &j->node->runtime.workers[0];
    s->ops = discovery_strategy_of(d->strategy);
    const bool configured = join_discovery_is_configured(s->ops);
    const struct discovery_env env = {.loop = &w->loop,
                                      .logger = &j->node->runtime.log,
                                      .node = j->node->runtime.name,
                                      .context = j,
                                      .connected = join_discovery_on_connected,
                                      .seen = configured ? join_discovery_on_configured : join_discovery_on_seen,
                                      .gone = configured ? join_discovery_on_gone : NULL,
                                      .ready = join_discovery_on_ready};
    int rc = s->ops->start(&env, join_discovery_options(d), &s->running, reason);
    if (rc != MESH_OK)
        return rc == MESH_EINVAL ? MESH_EINVAL : MESH_ESYSTEM;
    j->strategy_count++;
    j->parts++;
    return MESH_OK;
}

int join_discovery_start(struct join *j, const mesh_discovery *discovery, size_t count, mesh_reason *reason)
{
    int rc = MESH_OK;
    j->began_ns = clock_now_ns();
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = join_discovery_start_one(j, &discovery[i], reason);
    return rc;
}

void join_discovery_stop(struct join *j)
{
    join_discovery_end_wait(j);
    for (size_t i = 0; i < j->strategy_count; i++)
        discovery_stop(j->strategies[i].running, join_part_closed, j);
}
