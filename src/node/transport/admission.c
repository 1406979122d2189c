/* Tracks which configured peers refuse a starting node, and reports that to the membership, the log and the peers. */
#include "node/transport/admission.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/reason.h"
#include "node/core/membership.h"
#include "node/transport/join.h"

enum { ADMISSION_LOG_MS = 60000 };

struct admission_peer {
    struct admission_peer *next;
    bool refuses;
    bool known;               /* a dial has shown whether it is running */
    struct net_reason reason; /* of the last refusal */
    uint64_t down_ms;         /* the first dial since then that found the peer down; 0: none */
    char name[];
};

void admission_init(struct admission *a, const mesh_cluster_options *options)
{
    *a = (struct admission){.ignores_refusals = options->serve_when_refused || options->hidden,
                            .boot_ms = options->boot_ms != 0 ? options->boot_ms : CLUSTER_BOOT_MS};
}

void admission_fini(struct admission *a)
{
    while (a->peers != NULL) {
        struct admission_peer *next = a->peers->next;
        free(a->peers);
        a->peers = next;
    }
}

static bool admission_is_pending(const struct admission *a)
{
    return a->state == CLUSTER_BOOTING || a->state == CLUSTER_BARRED;
}

static struct admission_peer **admission_find(struct admission *a, const char *name)
{
    struct admission_peer **at = &a->peers;
    while (*at != NULL && strcmp((*at)->name, name) != 0)
        at = &(*at)->next;
    return at;
}

void admission_add_peer(struct join *j, const char *name)
{
    struct admission *a = &j->admission;
    struct admission_peer **at = admission_find(a, name);
    if (*at != NULL || a->ignores_refusals || !admission_is_pending(a))
        return;
    const size_t size = strlen(name) + 1;
    *at = must_calloc(1, sizeof **at + size);
    memcpy((*at)->name, name, size);
    net_ask_for_standing(j->net, true);
}

void admission_remove_peer(struct join *j, const char *name)
{
    struct admission_peer **at = admission_find(&j->admission, name), *peer = *at;
    if (peer == NULL)
        return;
    *at = peer->next;
    free(peer);
}

/* The current refusals. */
struct admission_summary {
    uint64_t count;
    const struct admission_peer *worst; /* an established peer if there is one; NULL if count is 0 */
};

static struct admission_summary admission_summarize(struct join *j)
{
    struct admission_summary s = {0, NULL};
    for (struct admission_peer *peer = j->admission.peers; peer != NULL; peer = peer->next) {
        struct net_link *link = peer->refuses ? net_find(j->net, mesh_str(peer->name)) : NULL;
        if (link != NULL) {
            peer->refuses = false;
            net_link_release(link);
        }
        s.count += peer->refuses;
        if (peer->refuses && (s.worst == NULL || peer->reason.standing == HANDSHAKE_ESTABLISHED))
            s.worst = peer;
    }
    return s;
}

static bool admission_has_established_link(struct join *j)
{
    bool found = false;
    pthread_mutex_lock(&j->lock);
    for (const struct join_peer *p = j->peers; p != NULL && !found; p = p->next)
        found = p->visible && net_link_origin_of(p->link).standing == HANDSHAKE_ESTABLISHED;
    pthread_mutex_unlock(&j->lock);
    return found;
}

static enum cluster_refusal admission_refusal_of(struct join *j, struct admission_summary s)
{
    if (!j->discovered && atomic_load_explicit(&j->admission.met_outcast, memory_order_relaxed))
        return CLUSTER_REFUSED_BY_CLUSTER;
    if (s.worst == NULL)
        return CLUSTER_NOT_REFUSED;
    return s.worst->reason.standing == HANDSHAKE_ESTABLISHED && !admission_has_established_link(j)
               ? CLUSTER_REFUSED_BY_CLUSTER
               : CLUSTER_REFUSED_BY_NODE;
}

static enum cluster_admission admission_report(struct join *j, struct admission_summary s)
{
    struct membership_refusal cause = {.peers = s.count};
    if (s.worst != NULL)
        reason_fail(&cause.why, "%s refuses this node: %s", s.worst->name, net_reason_text(&s.worst->reason));
    return membership_set_refusal(j->node->membership, admission_refusal_of(j, s), &cause);
}

static void admission_on_barred(struct join *j, struct admission_summary s, uint64_t now_ms)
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
                  log_name("peer", mesh_str(s.worst->name)),
                  log_bytes("why", mesh_str(net_reason_text(&s.worst->reason))));
    }
}

static enum handshake_standing admission_standing_of(const struct admission *a, uint64_t now_ms)
{
    if (a->state == CLUSTER_BARRED && now_ms - a->barred_ms >= a->boot_ms)
        return HANDSHAKE_OUTCAST;
    return a->state == CLUSTER_ESTABLISHED ? HANDSHAKE_ESTABLISHED : HANDSHAKE_NEWCOMER;
}

void admission_tick(struct join *j)
{
    struct admission *a = &j->admission;
    if (j->node->membership == NULL || a->state == CLUSTER_ESTABLISHED)
        return;
    const uint64_t now_ms = clock_now_ms();
    const struct admission_summary s = admission_summarize(j);
    const enum cluster_admission state = admission_report(j, s);
    if (state == CLUSTER_BARRED)
        admission_on_barred(j, s, now_ms);
    else if (a->state == CLUSTER_BARRED)
        log_text(&j->node->runtime.log, MESH_LOG_INFO, "refusal ended; starting to serve");
    a->state = state;
    net_set_standing(j->net, admission_standing_of(a, now_ms));
    if (state == CLUSTER_ESTABLISHED) {
        admission_fini(a);
        net_ask_for_standing(j->net, false);
    }
}

void admission_on_link_up(struct join *j, const struct net_link *link)
{
    if (j->admission.ignores_refusals || net_link_origin_of(link).standing != HANDSHAKE_OUTCAST)
        return;
    atomic_store_explicit(&j->admission.met_outcast, true, memory_order_relaxed);
    (void)membership_set_refusal(j->node->membership, CLUSTER_REFUSED_BY_CLUSTER, NULL); /* until the next tick */
}

/* Whether a dial shows that the peer is not running. Silence does not: the peer may be serving behind a partition. */
static bool admission_shows_down(const struct net_reason *reason)
{
    return reason->why == NET_HOST || reason->why == NET_UNKNOWN || reason->why == NET_UNRESOLVED ||
           reason->why == NET_UNREACHED || (reason->why == NET_HANDSHAKE && !reason->mismatch);
}

void admission_on_dial_failed(struct join *j, const char *name, const struct net_reason *reason)
{
    struct admission *a = &j->admission;
    struct admission_peer *peer = *admission_find(a, name);
    if (peer == NULL)
        return;
    if (!peer->known && reason->mismatch && reason->standing == HANDSHAKE_ESTABLISHED && j->node->membership != NULL)
        membership_revoke_boot(j->node->membership);
    peer->known |=
        reason->mismatch || (admission_shows_down(reason) && reason->why != NET_HANDSHAKE && !reason->no_route);
    if (reason->mismatch) {
        peer->refuses |= reason->standing != HANDSHAKE_OUTCAST;
        peer->reason = *reason;
        peer->down_ms = 0;
    } else if (peer->refuses && admission_shows_down(reason)) {
        const uint64_t now_ms = clock_now_ms();
        peer->down_ms = peer->down_ms != 0 ? peer->down_ms : now_ms;
        peer->refuses = now_ms - peer->down_ms < a->boot_ms;
    }
    if (reason->mismatch) /* at once, because the node may be about to boot */
        admission_tick(j);
}
