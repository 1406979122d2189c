/* Keeps a starting node from serving until discovery has shown whether other nodes are running. */
#include "node/transport/start_wait.h"

#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "net/discovery/gossip.h"
#include "node/core/membership.h"
#include "node/transport/junction.h"

enum {
    /* All known nodes must stay linked for this many ticks. The second tick lets BEAM nodes announce capabilities. */
    START_CONNECTED_TICKS = 2,
    START_LOG_MS = 5000,                   /* delay before the wait is logged */
    START_TIMEOUT_MS = 30000,              /* maximum wait, unless boot_ms is set */
    START_FIRST_ROUND_MS = 5000,           /* the least time for the first queries and dials, whatever boot_ms is */
    START_STALE_PODS_MS = 40000,           /* the longest wait for listed pods: DNS cache lifetime plus one retry */
    START_UNLISTED_LOG_MS = 60000,         /* interval of the warning while DNS does not list this node */
    START_REPAIR_MS = 2 * ROSTER_RETRY_MS, /* extra wait after an inconclusive dial or query, so others can dial in */
};

/* The reasons why a starting node does not serve yet. */
struct start_obstacles {
    const char *unlisting; /* the DNS name that must list this node and does not yet, or NULL */
    bool is_pending;       /* a first query or a first dial has not ended yet */
    bool is_doubtful;
    bool lacks_pod;
    mesh_reason why;
};

void start_wait_begin(struct junction *j, const mesh_cluster_options *options)
{
    const struct junction_discovery *d = &j->discovery;
    const uint64_t now_ms = clock_now_ms();
    j->start = (struct start_wait){.timeout_ms = options->boot_ms != 0 ? options->boot_ms : START_TIMEOUT_MS,
                                   .began_ms = now_ms,
                                   .listed_ms = now_ms,
                                   .log_ms = now_ms + START_LOG_MS};
    for (size_t i = 0; i < d->strategy_count; i++)
        j->start.needs_own_name |= options->wait_for_dns && d->strategies[i].status->dns_name != NULL;
}

static void start_wait_survey_names(struct junction *j, const struct junction_strategy *s, struct start_obstacles *o)
{
    const struct roster *r = &j->discovery.roster;
    const bool needs_pods = discovery_is_kubernetes(s) && !j->start.is_discovered &&
                            (j->start.needs_own_name || !junction_has_visible_peer(j));
    for (const struct roster_peer *peer = r->peers; peer < r->peers + r->count; peer++) {
        if (!junction_discovery_lacks(j, s, peer))
            continue;
        const bool is_doubtful = verdict_is_doubtful(peer->failure.verdict);
        o->is_pending |= peer->failure.verdict == DIAL_NO_FAILURE;
        o->is_doubtful |= is_doubtful;
        if (needs_pods && peer->failure.verdict != DIAL_NO_FAILURE) {
            o->lacks_pod = true;
            reason_fail(&o->why, "the node waits up to 40 s for the listed pod %s: %s", peer->name, peer->failure.why);
        } else if (is_doubtful && !o->lacks_pod) {
            reason_fail(&o->why, "the node waits for %s, which may be running: %s", peer->name, peer->failure.why);
        }
    }
}

static void start_wait_survey(struct junction *j, struct start_obstacles *o)
{
    const struct junction_discovery *d = &j->discovery;
    *o = (struct start_obstacles){.why = {"the node waits for discovery to find its peers"}};
    for (const struct junction_strategy *s = d->strategies; s < d->strategies + d->strategy_count; s++) {
        const bool has_twin = s->status->twin_ms != 0 && clock_now_ms() <= s->status->twin_ms + GOSSIP_EVERY_MS;
        o->is_pending |= s->status->is_pending;
        o->is_doubtful |= s->status->is_doubtful || has_twin;
        if (has_twin)
            reason_fail(&o->why, "the node waits, because %s announces this node's name", s->status->twin);
        if (j->start.needs_own_name && o->unlisting == NULL && !s->status->has_listed_own)
            o->unlisting = s->status->dns_name;
        start_wait_survey_names(j, s, o);
    }
    if (o->unlisting != NULL)
        reason_fail(&o->why,
                    "the node waits until DNS lists it under %s (wait-for-dns); if this lasts a minute, check the "
                    "name, selector and publishNotReadyAddresses of that service, and the node's own name",
                    o->unlisting);
}

static void start_wait_log(struct junction *j, const struct start_obstacles *o, uint64_t now_ms)
{
    struct start_wait *w = &j->start;
    struct logger *log = &j->node->runtime.log;
    if (now_ms < w->log_ms || (o->unlisting == NULL && junction_has_visible_peer(j)))
        return;
    if (now_ms - w->began_ms < START_UNLISTED_LOG_MS)
        log_write(log, MESH_LOG_INFO, "waiting for discovery before serving", log_bytes("why", mesh_str(o->why.text)));
    else if (o->unlisting != NULL)
        log_write(log, MESH_LOG_WARN, "DNS does not list this node", log_name("name", mesh_str(o->unlisting)));
    w->log_ms = now_ms + START_UNLISTED_LOG_MS;
}

/* Whether the node uses discovery and is still starting, or the cluster has yet to be told that the wait is over. */
static bool start_wait_is_open(const struct junction *j)
{
    return j->discovery.strategy_count > 0 && j->node->membership != NULL &&
           (admission_is_pending(&j->admission) || !j->start.is_discovered || j->start.is_in_doubt);
}

void start_wait_check(struct junction *j)
{
    struct start_wait *w = &j->start;
    struct start_obstacles o;
    if (!start_wait_is_open(j))
        return;
    const uint64_t now_ms = clock_now_ms();
    start_wait_survey(j, &o);
    w->listed_ms = o.unlisting != NULL ? now_ms : w->listed_ms;
    w->doubted_ms = o.is_doubtful ? now_ms : w->doubted_ms;
    const uint64_t waited_ms = now_ms - w->listed_ms;
    const bool awaits_round = o.is_pending && waited_ms < max_u64(w->timeout_ms, START_FIRST_ROUND_MS);
    const bool awaits_pods = o.unlisting != NULL || (o.lacks_pod && waited_ms < START_STALE_PODS_MS);
    const bool awaits_proof =
        w->doubted_ms != 0 && now_ms < w->doubted_ms + START_REPAIR_MS && waited_ms < w->timeout_ms;
    const bool is_discovered = w->is_discovered || !(awaits_round || awaits_pods);
    const bool is_in_doubt = admission_is_pending(&j->admission) && (awaits_round || awaits_proof);
    const bool waits = !is_discovered || is_in_doubt, has_waited = !w->is_discovered || w->is_in_doubt;
    if (waits)
        start_wait_log(j, &o, now_ms);
    else if (has_waited && (o.is_pending || o.is_doubtful || o.lacks_pod) && !junction_has_visible_peer(j))
        log_text(&j->node->runtime.log, MESH_LOG_WARN, "discovery timed out; serving without it");
    if (waits || has_waited)
        membership_set_discovery(j->node->membership, is_discovered, is_in_doubt, waits ? o.why.text : "");
    w->is_discovered = is_discovered;
    w->is_in_doubt = is_in_doubt;
}

/* Tells the cluster when all nodes known to `global` are linked. BEAM nodes list even their C peers in `global`. */
static void start_wait_poll_global(struct junction *j)
{
    struct start_wait *w = &j->start;
    pthread_mutex_lock(&j->services_lock);
    const bool whole = global_is_fully_connected(j->system.global);
    pthread_mutex_unlock(&j->services_lock);
    w->connected_ticks = whole ? w->connected_ticks + 1 : 0;
    if (w->connected_ticks == START_CONNECTED_TICKS)
        membership_notify_all_linked(j->node->membership);
}

void start_wait_tick(struct junction *j)
{
    const struct start_wait *w = &j->start;
    start_wait_check(j);
    if (w->is_discovered && !w->is_in_doubt && w->connected_ticks < START_CONNECTED_TICKS)
        start_wait_poll_global(j);
}
