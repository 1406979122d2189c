/* Tracks which configured peers refuse a starting node, and reports that to the membership, the log and the peers. */
#include "node/transport/admission.h"

#include "base/util/reason.h"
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
            net_ask_for_standing(j->net, true);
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
            !(peer->refusal.is_twin ? roster_is_absent : roster_is_expected)(r, peer, now_ms))
            continue;
        s.count++;
        s.overrules |= peer->refusal.overrules;
        if (s.worst == NULL || peer->refusal.standing == HANDSHAKE_ESTABLISHED)
            s.worst = peer;
    }
    return s;
}

static bool admission_is_established(const struct junction_peer *p)
{
    return p->visible && net_link_origin_of(p->link).standing == HANDSHAKE_ESTABLISHED;
}

static enum cluster_refusal admission_refusal_of(struct junction *j, struct admission_summary s)
{
    if (!j->start.is_discovered && atomic_load_explicit(&j->admission.met_outcast, memory_order_relaxed))
        return CLUSTER_REFUSED_BY_CLUSTER;
    if (s.worst == NULL)
        return CLUSTER_NOT_REFUSED;
    return s.worst->refusal.standing == HANDSHAKE_ESTABLISHED && junction_count_peers(j, admission_is_established) == 0
               ? CLUSTER_REFUSED_BY_CLUSTER
               : CLUSTER_REFUSED_BY_NODE;
}

static enum cluster_admission admission_report(struct junction *j, struct admission_summary s)
{
    struct membership_refusal cause = {.peers = s.count};
    if (s.worst != NULL)
        reason_fail(&cause.why, "%s refuses this node: %s", s.worst->name, s.worst->refusal.why);
    return membership_set_refusal(j->node->membership, admission_refusal_of(j, s), &cause);
}

static void admission_on_barred(struct junction *j, struct admission_summary s, uint64_t now_ms)
{
    struct admission *a = &j->admission;
    const bool begins = a->state != CLUSTER_BARRED;
    if (begins) {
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

static enum handshake_standing admission_standing_of(const struct admission *a, uint64_t now_ms)
{
    if (a->state == CLUSTER_BARRED && now_ms - a->barred_ms >= a->boot_ms)
        return HANDSHAKE_OUTCAST;
    return a->state == CLUSTER_ESTABLISHED ? HANDSHAKE_ESTABLISHED : HANDSHAKE_NEWCOMER;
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
    const enum cluster_admission state = admission_report(j, s);
    if (state == CLUSTER_BARRED)
        admission_on_barred(j, s, now_ms);
    else if (a->state == CLUSTER_BARRED)
        log_text(&j->node->runtime.log, MESH_LOG_INFO, "refusal ended; starting to serve");
    a->state = state;
    net_set_standing(j->net, admission_standing_of(a, now_ms));
    if (state == CLUSTER_ESTABLISHED)
        net_ask_for_standing(j->net, false);
}

void admission_on_link_up(struct junction *j, const struct net_link *link)
{
    if (net_link_origin_of(link).standing == HANDSHAKE_ESTABLISHED)
        membership_note_established(j->node->membership);
    if (j->admission.ignores_refusals || net_link_origin_of(link).standing != HANDSHAKE_OUTCAST)
        return;
    atomic_store_explicit(&j->admission.met_outcast, true, memory_order_relaxed);
    /* Keep the node from booting until the next admission_tick recomputes the refusal. */
    (void)membership_set_refusal(j->node->membership, CLUSTER_REFUSED_BY_CLUSTER, NULL);
}
