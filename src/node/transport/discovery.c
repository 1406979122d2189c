/* Node discovery: runs the strategies on worker 0's loop and dials the nodes that they report.
 *
 * A node without peers may claim shards only if no other node holds them. The membership is therefore notified when
 * every strategy has reported and each reported node has been dialled once, successfully or not. If a strategy never
 * reports, as can happen with DNS, the wait times out, because this may be the only node that can serve.
 *
 * In Kubernetes a failed dial proves nothing: a pod that restarts has a new address, and DNS caches the old one, or its
 * absence, for 30 s. So a pod that cannot reach a listed one waits until those answers have expired. The list itself
 * may be as old. With wait_for_dns, a node therefore trusts no list that lacks its own name, and has no timeout for
 * that: the name of a service that does not exist never resolves.
 *
 * Afterwards, the nodes that stay listed and cannot be reached are reported in the node's vitals. */
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/reason.h"

#include "node/core/membership.h"
#include "node/core/vitals.h"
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

static bool join_discovery_is_kubernetes(const struct discovery_strategy *s)
{
    return s == &discovery_kubernetes_dns || s == &discovery_kubernetes_dns_srv;
}

/* Whether all nodes that a strategy reports are meant to be in this cluster. */
static bool join_discovery_is_configured(const struct discovery_strategy *s)
{
    return s == &discovery_epmd || s == &discovery_dns_poll || join_discovery_is_kubernetes(s);
}

static bool join_discovery_has_peers(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    const struct join_peer *p = j->peers;
    while (p != NULL && !p->visible)
        p = p->next;
    pthread_mutex_unlock(&j->lock);
    return p != NULL;
}

/* ---- initial discovery ---- */

enum {
    JOIN_CONNECTED_TICKS = 2,          /* the second tick lets BEAM nodes announce their capabilities */
    JOIN_DISCOVERY_LOG_MS = 5000,      /* delay before the wait is logged */
    JOIN_DISCOVERY_TIMEOUT_MS = 30000, /* maximum wait for discovery */
    JOIN_STALE_PODS_MS = 40000,        /* the same if pods are listed: the DNS cache, and then a retry */
    JOIN_UNLISTED_LOG_MS = 60000,      /* interval of the warning while DNS does not list this node */
};

/* Returns the DNS name whose answer this node waits to be in, or NULL. */
static const char *join_discovery_awaited_name(const struct join *j)
{
    const char *name = NULL;
    for (size_t i = 0; j->waits_for_dns && name == NULL && i < j->strategy_count; i++)
        name = discovery_dns_without_own(j->strategies[i].running);
    return name;
}

/* Returns for how long the listed nodes justify a wait, or 0 if they do not, and describes it in *why. */
static uint32_t join_discovery_patience_ms(struct join *j, mesh_reason *why)
{
    const bool needs_pods = j->waits_for_dns || !join_discovery_has_peers(j);
    uint32_t patience_ms = j->ready_count < j->strategy_count ? JOIN_DISCOVERY_TIMEOUT_MS : 0;
    struct roster_absence absent;
    reason_fail(why, "the node waits for discovery to find its peers");
    for (const struct join_strategy *s = j->strategies; s < j->strategies + j->strategy_count; s++)
        for (size_t cursor = 0; discovery_next_absent(s->running, &cursor, &absent);) {
            if (absent.failure.why == NULL) {
                patience_ms = JOIN_DISCOVERY_TIMEOUT_MS;
            } else if (needs_pods && join_discovery_is_kubernetes(s->ops)) {
                reason_fail(why, "the node waits up to 40 s for the listed pod %s: %s", absent.name,
                            absent.failure.why);
                return JOIN_STALE_PODS_MS;
            }
        }
    return patience_ms;
}

/* Ends the initial discovery if it is complete or has timed out, and otherwise says what it waits for. */
static void join_discovery_check(struct join *j)
{
    if (j->discovered || j->stopped_discovery || j->node->membership == NULL)
        return;
    struct logger *log = &j->node->runtime.log;
    const uint64_t now_ms = clock_now_ms();
    const char *awaited = join_discovery_awaited_name(j);
    mesh_reason why;
    const uint32_t patience_ms = join_discovery_patience_ms(j, &why);
    if (awaited != NULL) {
        j->listed_ms = now_ms;
        reason_fail(&why,
                    "the node waits until DNS lists it under %s (wait-for-dns); if this lasts a minute, check the "
                    "name, selector and publishNotReadyAddresses of that service, and the node's own name",
                    awaited);
    } else if (now_ms - j->listed_ms >= patience_ms) {
        if (patience_ms > 0 && !join_discovery_has_peers(j))
            log_write(log, MESH_LOG_WARN, "discovery timed out; serving without it");
        j->discovered = true;
        membership_on_discovered(j->node->membership);
        return;
    }
    membership_explain_start(j->node->membership, &why);
    if (now_ms < j->wait_log_ms || (awaited == NULL && join_discovery_has_peers(j)))
        return;
    if (now_ms - j->began_ms < JOIN_UNLISTED_LOG_MS)
        log_write(log, MESH_LOG_INFO, "waiting for discovery before serving", log_bytes("why", mesh_str(why.text)));
    else if (awaited != NULL)
        log_write(log, MESH_LOG_WARN, "DNS does not list this node", log_name("name", mesh_str(awaited)));
    j->wait_log_ms = now_ms + JOIN_UNLISTED_LOG_MS;
}

void join_discovery_failed(struct join *j, const char *name, const struct net_reason *reason)
{
    const bool host_answers = reason->why == NET_UNKNOWN || reason->why == NET_HANDSHAKE ||
                              (reason->why == NET_UNREACHED && !reason->no_route);
    const enum roster_answer answer = reason->mismatch ? ROSTER_MISMATCH
                                      : host_answers   ? ROSTER_NO_NODE
                                                       : ROSTER_SILENCE;
    const struct roster_failure failure = {net_reason_text(reason), answer, clock_now_ms()};
    for (size_t i = 0; !j->stopped_discovery && i < j->strategy_count; i++)
        discovery_note_failure(j->strategies[i].running, name, failure);
    join_discovery_check(j);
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

/* ---- missing nodes ---- */

enum {
    JOIN_MISSING_EVERY_MS = 1000,
    JOIN_MISSING_MS = 20000,       /* an ordinary restart is shorter */
    JOIN_MISSING_STALE_MS = 45000, /* DNS and gossip list a node for 30 s after it has gone, and are polled every 5 s */
};

/* Whether an absent node should be in the cluster. Gossip and the listings of epmd also find other clusters' nodes. */
static bool join_discovery_is_missing(const struct discovery_strategy *s, const struct roster_absence *absent,
                                      uint64_t now_ms)
{
    const bool is_configured = join_discovery_is_configured(s);
    const enum roster_answer answer = absent->failure.answer;
    if (!is_configured && !absent->is_trusted && (answer == ROSTER_MISMATCH || s != &discovery_gossip))
        return false;
    const bool is_current =
        s == &discovery_epmd || answer == ROSTER_MISMATCH || (is_configured && answer == ROSTER_NO_NODE);
    return absent->failure.why != NULL &&
           now_ms - absent->failure.at_ms >= (is_current ? JOIN_MISSING_MS : JOIN_MISSING_STALE_MS);
}

static void join_discovery_report_missing(struct join *j, uint64_t now_ms)
{
    struct roster_absence absent;
    mesh_term list;
    LOCAL_ITEMS(missing);
    for (const struct join_strategy *s = j->strategies; s < j->strategies + j->strategy_count; s++)
        for (size_t cursor = 0; missing.count < VITALS_MISSING && discovery_next_absent(s->running, &cursor, &absent);)
            if (join_discovery_is_missing(s->ops, &absent, now_ms))
                ITEMS_ADD(&missing, "%{node: ~s, since_ms: ~u, why: ~s}", absent.name, now_ms - absent.failure.at_ms,
                          absent.failure.why);
    if (items_list(&missing, &list) == MESH_OK) /* otherwise the next tick repeats it */
        vitals_note_missing(j->node->vitals, list);
}

void join_discovery_tick(struct join *j)
{
    if (j->strategy_count == 0 || j->node->membership == NULL)
        return;
    join_discovery_check(j);
    if (j->discovered)
        join_discovery_poll_global(j);
    const uint64_t now_ms = clock_now_ms();
    if (now_ms >= j->missing_due_ms) {
        j->missing_due_ms = now_ms + JOIN_MISSING_EVERY_MS;
        join_discovery_report_missing(j, now_ms);
    }
}

/* ---- strategies ---- */

/* A repeated report does not start a second connection attempt. */
static void join_discovery_on_seen(void *context, const char *node)
{
    const struct join *j = context;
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

static void join_discovery_on_ready(void *context)
{
    struct join *j = context;
    j->ready_count++;
    join_discovery_check(j);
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
                                      .limits = j->node->runtime.limits,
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
    j->began_ms = j->listed_ms = clock_now_ms();
    j->wait_log_ms = j->began_ms + JOIN_DISCOVERY_LOG_MS;
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        rc = join_discovery_start_one(j, &discovery[i], reason);
    j->waits_for_dns = join_discovery_awaited_name(j) != NULL; /* not without a DNS strategy */
    return rc;
}

void join_discovery_stop(struct join *j)
{
    j->stopped_discovery = true;
    for (size_t i = 0; i < j->strategy_count; i++)
        discovery_stop(j->strategies[i].running, join_part_closed, j);
}
