/* Reports missing nodes and other signs that this node is cut off, in the log and in the record that `mesh doctor`
 * reads (node/assembly/vitals.h). It only observes. Runs on worker 0. */
#include "base/term/items.h"
#include "node/assembly/vitals.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/transport/junction.h"

enum {
    SEPARATION_EVERY_MS = 1000,
    SEPARATION_LOG_MS = 60000,
    SEPARATION_RESTART_MS = 20000, /* longer than an ordinary restart, or the startup of a first Kubernetes pod */
    SEPARATION_STALE_MS = 45000,   /* DNS and gossip list a node for 30 s after it has gone, and are polled every 5 s */
    SEPARATION_ALONE_MS = 5000,    /* wait before reporting that the node is alone, since a lost link may return */
    SEPARATION_TWIN_MS = 30000,    /* a node with the same name counts as gone after this much silence */
    SEPARATION_PLAIN_MS = 300000,  /* how long a peer that cannot encrypt is reported; a BEAM node may dial only once */
};

/* Whether a listed node without a link should be in the cluster. Gossip and epmd also list other clusters' nodes. */
static bool separation_is_missing(const struct junction *j, const struct junction_strategy *s,
                                  const struct roster_peer *peer)
{
    const bool is_configured = j->discovery.roster.sources[s->status->source].policy.is_configured;
    const enum dial_verdict verdict = peer->failure.verdict;
    if (!junction_discovery_lacks(j, s, peer) || verdict == DIAL_NO_FAILURE)
        return false;
    if (!peer->is_trusted && (verdict == DIAL_REFUSED || s->ops != &discovery_gossip))
        return false;
    const bool host_answers = verdict == DIAL_DOWN || verdict == DIAL_CLOSED || verdict == DIAL_HUNG;
    const bool is_current = s->ops == &discovery_epmd || s->status->knows_running || verdict == DIAL_REFUSED ||
                            (is_configured && host_answers);
    return clock_now_ms() - peer->failure.since_ms >= (is_current ? SEPARATION_RESTART_MS : SEPARATION_STALE_MS);
}

static void separation_list_missing(const struct junction *j, struct item_list *missing)
{
    const struct junction_discovery *d = &j->discovery;
    for (size_t i = 0; i < d->roster.count && missing->count < VITALS_MISSING; i++) {
        const struct roster_peer *peer = &d->roster.peers[i];
        size_t k = 0;
        while (k < d->strategy_count && !separation_is_missing(j, &d->strategies[k], peer))
            k++;
        if (k < d->strategy_count)
            ITEMS_ADD(missing, "%{node: ~s, since_ms: ~u, why: ~s}", peer->name,
                      clock_now_ms() - peer->failure.since_ms, peer->failure.why);
    }
}

/* Adds a reason why the node is cut off to the report `apart`. Returns whether it is time to log this kind again. */
static bool separation_report(struct junction *j, struct item_list *apart, enum separation_kind kind, const char *name,
                              const char *detail)
{
    static const char *const atoms[SEPARATION_KINDS] = {"no_records", "twin", "alone"};
    const uint64_t now_ms = clock_now_ms();
    ITEMS_ADD(apart, "%{kind: ~a, name: ~s, detail: ~s}", mesh_str(atoms[kind]), name, detail);
    if (now_ms < j->separation.log_ms[kind])
        return false;
    j->separation.log_ms[kind] = now_ms + SEPARATION_LOG_MS;
    return true;
}

static void separation_check_strategy(struct junction *j, const struct junction_strategy *s, struct item_list *apart)
{
    const struct discovery_status *status = s->status;
    struct logger *log = &j->node->runtime.log;
    const char *own = j->node->runtime.name;
    const uint64_t now_ms = clock_now_ms();
    if (status->dns_name != NULL && status->empty_ms != 0 && now_ms - status->empty_ms >= SEPARATION_RESTART_MS &&
        separation_report(j, apart, SEPARATION_NO_RECORDS, status->dns_name, s->ops->name))
        log_write(log, MESH_LOG_WARN, "DNS lists no nodes", log_name("name", mesh_str(status->dns_name)));
    /* Once a peer has accepted this node, an earlier node with the same name must have gone, so older announcements are
     * ignored. If another node with this name is running, it soon announces itself again. */
    if (status->twin_ms > atomic_load_explicit(&j->linked_ms, memory_order_relaxed) &&
        now_ms - status->twin_ms < SEPARATION_TWIN_MS &&
        separation_report(j, apart, SEPARATION_TWIN, own, status->twin))
        log_write(log, MESH_LOG_WARN, "another machine announces this node's name",
                  log_name("address", mesh_str(status->twin)));
}

/* Whether a configured node without a link to this one may be serving too. Two kinds are excluded: a node that says
 * that it is refused itself, and one that left recently but may still be listed in DNS. */
static bool separation_may_serve(const struct junction *j, const struct roster_peer *peer, bool is_running)
{
    const uint64_t now_ms = clock_now_ms();
    const enum dial_verdict verdict = peer->failure.verdict;
    if (peer->is_parted && now_ms - peer->since_ms < SEPARATION_STALE_MS)
        return false;
    return roster_is_expected(&j->discovery.roster, peer, now_ms) && verdict != DIAL_NO_FAILURE &&
           (is_running || !verdict_is_down(verdict)) && now_ms - peer->failure.since_ms >= SEPARATION_ALONE_MS &&
           (verdict != DIAL_REFUSED || (peer->refusal.why != NULL && peer->refusal.serving_state != HANDSHAKE_OUTCAST));
}

static bool separation_serves_alone(struct junction *j)
{
    struct membership_stats stats;
    if (junction_has_visible_peer(j))
        return false;
    membership_read_stats(j->node->membership, &stats);
    return stats.cluster.held > 0;
}

static void separation_check_solitude(struct junction *j, struct item_list *apart)
{
    const struct junction_discovery *d = &j->discovery;
    const char *name = NULL, *why = NULL; /* a node or DNS name that could not be checked, and why */
    for (const struct junction_strategy *s = d->strategies; s < d->strategies + d->strategy_count; s++)
        if (s->status->dns_name != NULL && s->status->is_doubtful && !s->status->has_listed_own) {
            name = s->status->dns_name;
            why = "DNS does not answer";
        }
    const bool knows_running = d->strategy_count == 1 && d->strategies[0].status->knows_running;
    for (size_t i = 0; i < d->roster.count; i++)
        if (separation_may_serve(j, &d->roster.peers[i], knows_running)) {
            name = d->roster.peers[i].name;
            why = d->roster.peers[i].failure.why;
        }
    if (name != NULL && separation_serves_alone(j) && separation_report(j, apart, SEPARATION_ALONE, name, why))
        log_write(&j->node->runtime.log, MESH_LOG_WARN, "serving alone although a listed node may be running",
                  log_name("name", mesh_str(name)), log_bytes("why", mesh_str(why)));
}

/* Warns once if this node serves alone and its loopback name confines gossip to this machine. A copy of the node on
 * another machine can be neither heard nor dialled, so only this warning can reveal that both serve. */
static void separation_check_confinement(struct junction *j, const struct junction_strategy *s)
{
    if (!s->status->is_confined || j->separation.has_logged_confinement || !separation_serves_alone(j))
        return;
    j->separation.has_logged_confinement = true;
    log_write(&j->node->runtime.log, MESH_LOG_WARN, "serving alone; a loopback name keeps gossip within this machine",
              log_name("name", mesh_str(j->node->runtime.name)));
}

/* Reports the nodes that this one has refused. The net has already logged them. */
static void separation_check_outsiders(struct junction *j, struct item_list *apart)
{
    const uint64_t now_ms = clock_now_ms();
    struct net_stats stats;
    net_read_stats(j->net, &stats);
    if (stats.twin.refused_ms != 0 && now_ms - stats.twin.refused_ms < SEPARATION_TWIN_MS)
        ITEMS_ADD(apart, "%{kind: :twin, name: ~s, detail: ~s}", stats.twin.name, stats.twin.address);
    if (stats.plain_peer.refused_ms == 0 || now_ms - stats.plain_peer.refused_ms >= SEPARATION_PLAIN_MS)
        return;
    struct net_link *link = net_find(j->net, mesh_str(stats.plain_peer.name));
    if (link != NULL) /* the peer has been upgraded since */
        net_link_release(link);
    else
        ITEMS_ADD(apart, "%{kind: :plain, name: ~s, detail: ~s}", stats.plain_peer.name, stats.plain_peer.address);
}

void separation_tick(struct junction *j)
{
    const uint64_t now_ms = clock_now_ms();
    if (j->node->membership == NULL || now_ms < j->separation.due_ms)
        return;
    j->separation.due_ms = now_ms + SEPARATION_EVERY_MS;
    mesh_term missing_list, apart_list;
    LOCAL_ITEMS(missing);
    LOCAL_ITEMS(apart);
    separation_list_missing(j, &missing);
    for (size_t i = 0; i < j->discovery.strategy_count; i++) {
        separation_check_strategy(j, &j->discovery.strategies[i], &apart);
        separation_check_confinement(j, &j->discovery.strategies[i]);
    }
    separation_check_solitude(j, &apart);
    separation_check_outsiders(j, &apart);
    if (items_list(&missing, &missing_list) == MESH_OK && items_list(&apart, &apart_list) == MESH_OK)
        vitals_note_separation(j->node->vitals, missing_list, apart_list); /* if out of memory, report next time */
}
