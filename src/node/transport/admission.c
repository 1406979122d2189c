/* Keeps a starting node from serving while configured peers refuse it, and until discovery has shown whether other
 * nodes are running. Reports that to the membership, the log and the peers. */
#include "node/transport/admission.h"

#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "net/discovery/gossip.h"
#include "node/core/membership.h"
#include "node/transport/junction.h"

enum { ADMISSION_LOG_MS = 60000 };

void admission_init(struct admission *a, const mesh_cluster_options *options)
{
    *a = (struct admission){.ignores_refusals = options->serve_when_refused || options->hidden,
                            .boot_ms = options->boot_ms != 0 ? options->boot_ms : CLUSTER_BOOT_MS};
}

void admission_begin(struct junction *j)
{
    const struct roster *r = &j->discovery.roster;
    for (size_t source = 0; source < r->source_count; source++)
        if (r->sources[source].policy.is_configured && !j->admission.ignores_refusals)
            net_ask_for_serving_state(j->net, true);
    net_set_joining(j->net, j->discovery.strategy_count > 0 && !j->hidden);
}

/* A summary of the configured peers that refuse this node now. */
struct admission_summary {
    uint64_t count;
    const struct roster_peer *worst; /* a refusing peer, from an established cluster if possible; or NULL */
    bool overrules;
};

static struct admission_summary admission_summarize(const struct junction *j)
{
    const struct roster *r = &j->discovery.roster;
    const uint64_t now_ms = clock_now_ms();
    struct admission_summary s = {0, NULL, false};
    for (size_t i = 0; i < r->count && !j->admission.ignores_refusals; i++) {
        const struct roster_peer *peer = &r->peers[i];
        if (peer->refusal.why == NULL ||
            !(peer->refusal.is_binding ? roster_is_absent : roster_is_expected)(r, peer, now_ms))
            continue;
        s.count++;
        s.overrules |= peer->refusal.overrules;
        if (s.worst == NULL || peer->refusal.serving_state == HANDSHAKE_ESTABLISHED)
            s.worst = peer;
    }
    return s;
}

static bool admission_is_established(const struct junction_peer *p)
{
    return p->visible && net_link_origin_of(p->link).serving_state == HANDSHAKE_ESTABLISHED;
}

static enum cluster_refusal admission_refusal_of(struct junction *j, struct admission_summary s)
{
    if (!j->start.is_discovered && atomic_load_explicit(&j->admission.met_outcast, memory_order_relaxed))
        return CLUSTER_REFUSED_BY_CLUSTER;
    if (s.worst == NULL)
        return CLUSTER_NOT_REFUSED;
    return s.worst->refusal.serving_state == HANDSHAKE_ESTABLISHED &&
                   junction_count_peers(j, admission_is_established) == 0
               ? CLUSTER_REFUSED_BY_CLUSTER
               : CLUSTER_REFUSED_BY_NODE;
}

static void admission_on_barred(struct junction *j, struct admission_summary s, uint64_t now_ms)
{
    struct admission *a = &j->admission;
    if (a->state != CLUSTER_BARRED) {
        a->barred_ms = now_ms;
        a->log_due_ms = 0;
    }
    if (s.worst == NULL) /* the refusal has just ended, or discovery has not answered */
        return;
    if (now_ms >= a->log_due_ms) {
        a->log_due_ms = now_ms + ADMISSION_LOG_MS;
        log_write(&j->node->runtime.log, MESH_LOG_ERROR, "refused by a configured peer; not serving",
                  log_name("peer", mesh_str(s.worst->name)), log_bytes("why", mesh_str(s.worst->refusal.why)));
    }
}

static enum serving_state admission_serving_state_of(const struct admission *a, uint64_t now_ms)
{
    if (a->state == CLUSTER_BARRED && now_ms - a->barred_ms >= a->boot_ms)
        return HANDSHAKE_OUTCAST;
    return a->state == CLUSTER_ESTABLISHED ? HANDSHAKE_ESTABLISHED : HANDSHAKE_NEWCOMER;
}

/* Whether the node's own discovery may yet lead it to a cluster, or has just done so. */
static bool admission_is_joining(struct junction *j)
{
    return j->discovery.strategy_count > 0 && admission_is_pending(&j->admission) &&
           (!j->start.is_discovered || junction_count_peers(j, admission_is_established) > 0);
}

void admission_tick(struct junction *j)
{
    struct admission *a = &j->admission;
    if (j->node->membership == NULL || a->state == CLUSTER_ESTABLISHED)
        return;
    const uint64_t now_ms = clock_now_ms();
    const struct admission_summary s = admission_summarize(j);
    if (s.overrules && a->state != CLUSTER_BARRED)
        membership_revoke_boot(j->node->membership);
    struct membership_refusal cause = {.peers = s.count};
    if (s.worst != NULL)
        reason_fail(&cause.why, "%s refuses this node: %s", s.worst->name, s.worst->refusal.why);
    const enum cluster_admission state =
        membership_set_refusal(j->node->membership, admission_refusal_of(j, s), &cause);
    if (state == CLUSTER_BARRED)
        admission_on_barred(j, s, now_ms);
    else if (a->state == CLUSTER_BARRED)
        log_text(&j->node->runtime.log, MESH_LOG_INFO, "refusal ended; starting to serve");
    a->state = state;
    net_set_serving_state(j->net, admission_serving_state_of(a, now_ms));
    net_set_joining(j->net, admission_is_joining(j));
    if (state == CLUSTER_ESTABLISHED)
        net_ask_for_serving_state(j->net, false);
}

void admission_on_link_up(struct junction *j, const struct net_link *link)
{
    if (net_link_origin_of(link).serving_state == HANDSHAKE_ESTABLISHED)
        membership_note_established(j->node->membership);
    if (j->admission.ignores_refusals || net_link_origin_of(link).serving_state != HANDSHAKE_OUTCAST)
        return;
    atomic_store_explicit(&j->admission.met_outcast, true, memory_order_relaxed);
    /* Keep the node from booting until the next admission_tick recomputes the refusal. */
    (void)membership_set_refusal(j->node->membership, CLUSTER_REFUSED_BY_CLUSTER, NULL);
}

/* ---- the wait for discovery ---- */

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
    bool knows_running; /* a source knows which nodes run, so the node need not wait to be dialled */
    mesh_reason why;
};

void admission_begin_wait(struct junction *j, const mesh_cluster_options *options)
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

static void admission_survey_names(struct junction *j, const struct junction_strategy *s, struct start_obstacles *o)
{
    const struct roster *r = &j->discovery.roster;
    const bool needs_pods = discovery_is_kubernetes(s) && !j->start.is_discovered &&
                            (j->start.needs_own_name || !junction_has_visible_peer(j));
    for (const struct roster_peer *peer = r->peers; peer < r->peers + r->count; peer++) {
        if (!junction_discovery_lacks(j, s, peer))
            continue;
        const enum dial_verdict verdict = peer->failure.verdict;
        const bool is_unreached = verdict != DIAL_NO_FAILURE && verdict != DIAL_REFUSED;
        const bool is_doubtful = s->status->knows_running ? is_unreached : verdict_is_doubtful(verdict);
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

/* Delays the start after this node has refused a peer that cannot encrypt. A peer that hears this node's gossip dials
 * at once, but may announce itself only GOSSIP_EVERY_MS later. This node must not serve before it has heard that
 * announcement, and has been refused by the peer. */
static void admission_survey_plain_peer(struct junction *j, struct start_obstacles *o)
{
    struct net_stats stats;
    net_read_stats(j->net, &stats);
    const struct net_outsider *peer = &stats.plain_peer;
    if (j->admission.ignores_refusals || peer->refused_ms == 0 || clock_now_ms() > peer->refused_ms + GOSSIP_EVERY_MS)
        return;
    o->is_doubtful = true;
    reason_fail(&o->why, "the node waits, because %s has dialled it and needs allow-plain", peer->name);
}

static void admission_survey(struct junction *j, struct start_obstacles *o)
{
    const struct junction_discovery *d = &j->discovery;
    *o = (struct start_obstacles){.why = {"the node waits for discovery to find its peers"}};
    for (const struct junction_strategy *s = d->strategies; s < d->strategies + d->strategy_count; s++) {
        const bool has_twin = s->status->twin_ms != 0 && clock_now_ms() <= s->status->twin_ms + GOSSIP_EVERY_MS;
        o->is_pending |= s->status->is_pending;
        o->knows_running |= s->status->knows_running;
        o->is_doubtful |= s->status->is_doubtful || has_twin;
        if (has_twin)
            reason_fail(&o->why, "the node waits, because %s announces this node's name", s->status->twin);
        if (s->ops == &discovery_gossip)
            admission_survey_plain_peer(j, o);
        if (j->start.needs_own_name && o->unlisting == NULL && !s->status->has_listed_own)
            o->unlisting = s->status->dns_name;
        admission_survey_names(j, s, o);
    }
    if (o->unlisting != NULL)
        reason_fail(&o->why,
                    "the node waits until DNS lists it under %s (wait-for-dns); if this lasts a minute, check the "
                    "name, selector and publishNotReadyAddresses of that service, and the node's own name",
                    o->unlisting);
}

static void admission_log_wait(struct junction *j, const struct start_obstacles *o, uint64_t now_ms)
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
static bool admission_is_wait_open(const struct junction *j)
{
    return j->discovery.strategy_count > 0 && j->node->membership != NULL &&
           (admission_is_pending(&j->admission) || !j->start.is_discovered || j->start.is_in_doubt);
}

void admission_check_wait(struct junction *j)
{
    struct start_wait *w = &j->start;
    struct start_obstacles o;
    if (!admission_is_wait_open(j))
        return;
    const uint64_t now_ms = clock_now_ms();
    admission_survey(j, &o);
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
        admission_log_wait(j, &o, now_ms);
    else if (has_waited && (o.is_pending || o.is_doubtful || o.lacks_pod) && !junction_has_visible_peer(j))
        log_text(&j->node->runtime.log, MESH_LOG_WARN, "discovery timed out; serving without it");
    if (waits || has_waited)
        membership_set_discovery(j->node->membership, is_discovered, is_in_doubt, waits ? o.why.text : "");
    if (has_waited && !waits && o.knows_running && !junction_has_visible_peer(j))
        membership_notify_all_linked(j->node->membership);
    w->is_discovered = is_discovered;
    w->is_in_doubt = is_in_doubt;
}

void admission_tick_wait(struct junction *j)
{
    struct start_wait *w = &j->start;
    admission_check_wait(j);
    if (!w->is_discovered || w->is_in_doubt || w->connected_ticks >= START_CONNECTED_TICKS)
        return;
    /* Tell the cluster when all nodes known to `global` are linked. BEAM nodes list even their C peers in `global`. */
    pthread_mutex_lock(&j->services_lock);
    const bool whole = global_is_fully_connected(j->system.global);
    pthread_mutex_unlock(&j->services_lock);
    w->connected_ticks = whole ? w->connected_ticks + 1 : 0;
    if (w->connected_ticks == START_CONNECTED_TICKS)
        membership_notify_all_linked(j->node->membership);
}
