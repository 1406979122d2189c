/* Rule 8: when a node with discovery may make its first claim.
 *
 * A node that claims before it has found its cluster starts second copies of the cluster's processes. So it waits for
 * its first links, or long enough to conclude that it is the first node. A peer that refuses the connection proves that
 * it is not the first, and the node then waits until the refusal ends. A node that has booted and has had a link is
 * never stopped.
 *
 * A peer whose release is incompatible proves the same, and would not learn which shards this node takes. Its link is
 * closed and then redialled, so the node waits until no such hello has come for BOOT_INCOMPATIBLE_MS, even if it has
 * joined other peers.
 *
 * Starting nodes that have found each other may all have missed the cluster. So a link ends the wait only if a peer
 * holds or claims a shard. Otherwise the node waits until none of the starting nodes suspects that an unreached node is
 * running, and until any running node that lists one of them has had time to dial. The second wait is skipped if a peer
 * is CLUSTER_ESTABLISHED, since it already knows such nodes. */
#include <assert.h>

#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    BOOT_SETTLE_MS = 100,  /* the first links count as complete after this long without a new link */
    BOOT_REDIAL_MS = 1200, /* how long to wait to be dialled; a running node dials at least once a second */
    BOOT_BAR_MS = 200,     /* requests wait this long after a refusal, because another peer may accept this node */
    BOOT_INCOMPATIBLE_MS = 10000, /* twice the longest interval between the dials of a known node */
    BOOT_INCOMPATIBLE_LOG_MS = 60000,
};

/* For each phase of the boot, a bit mask of the phases that may follow it. phases.h describes the phases. */
static const unsigned boot_transitions[] = {
    [BOOT_WAITING] = 1U << BOOT_REFUSED | 1U << BOOT_DONE,
    [BOOT_REFUSED] = 1U << BOOT_WAITING | 1U << BOOT_BARRED | 1U << BOOT_DONE,
    [BOOT_BARRED] = 1U << BOOT_WAITING | 1U << BOOT_DONE,
    [BOOT_REVOKED] = 1U << BOOT_WAITING | 1U << BOOT_DONE,
    [BOOT_DONE] = 1U << BOOT_REVOKED,
};

static void boot_set_phase(struct cluster *c, enum boot_phase next)
{
    assert(boot_transitions[c->boot.phase] & 1U << next);
    assert(next == BOOT_DONE || c->config.discovery);
    assert(next != BOOT_REVOKED || !c->peers.ever_linked);
    if (boot_is_revoked(c) || next == BOOT_REVOKED)
        plan_review_all(c);
    c->boot.phase = next;
}

static bool boot_is_in_doubt(const struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (is_ready(c, slot) && c->members[slot].in_doubt)
            return true;
    return c->boot.in_doubt;
}

/* Returns when the first claim is allowed, as far as is known now, or UINT64_MAX. */
static uint64_t boot_deadline(const struct cluster *c)
{
    const uint64_t settled_ms =
        min_u64(c->peers.last_link_ms + BOOT_SETTLE_MS, c->peers.first_link_ms + c->config.boot_ms);
    const uint64_t alone_ms = c->boot.discovered_ms + c->config.boot_ms;
    if (c->boot.peer_claims || c->boot.peer_holds)
        return settled_ms;
    if (!c->boot.discovered || boot_is_in_doubt(c))
        return UINT64_MAX;
    const uint64_t redialled_ms =
        c->boot.met_established ? 0 : min_u64(c->peers.first_link_ms + BOOT_REDIAL_MS, alone_ms);
    return c->peers.ever_linked ? max_u64(settled_ms, redialled_ms) : alone_ms;
}

static bool boot_has_link(const struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (linked(c, slot) && c->members[slot].kind != CLUSTER_HIDDEN)
            return true;
    return false;
}

void boot_refuse_peer(struct cluster *c, uint16_t slot, const char *remedy)
{
    struct incompatible *last = &c->boot.incompatible;
    if (c->now_ms >= last->log_ms) {
        last->log_ms = c->now_ms + BOOT_INCOMPATIBLE_LOG_MS;
        action_note(c, CLUSTER_NOTE_VERSION, slot, NULL, 0, remedy);
    }
    last->slot = slot;
    last->until_ms = c->now_ms + BOOT_INCOMPATIBLE_MS;
    c->members[slot].is_refused = c->dirty = true;
    action_add(c, (struct cluster_action){.kind = CLUSTER_CLOSE, .peer = slot});
}

mesh_bytes cluster_incompatible_peer(const struct cluster *c)
{
    return c->now_ms < c->boot.incompatible.until_ms ? member_name(c, c->boot.incompatible.slot)
                                                     : (mesh_bytes){NULL, 0};
}

static bool boot_is_refused(const struct cluster *c)
{
    if (c->now_ms < c->boot.incompatible.until_ms)
        return true;
    if (c->boot.refusal == CLUSTER_NOT_REFUSED)
        return false;
    return !boot_has_link(c) || (c->boot.refusal == CLUSTER_REFUSED_BY_CLUSTER && !c->boot.peer_claims);
}

/* Makes requests fail once peers have refused this node for BOOT_BAR_MS (plus boot_ms during the first dials). */
static void boot_bar(struct cluster *c)
{
    if (boot_is_barred(c))
        return;
    if (c->boot.phase == BOOT_WAITING) {
        boot_set_phase(c, BOOT_REFUSED);
        c->boot.barred_ms = c->now_ms + BOOT_BAR_MS;
    }
    const uint64_t due_ms = c->boot.barred_ms + (c->boot.discovered ? 0 : c->config.boot_ms);
    if (c->now_ms < due_ms) {
        wake_by(c, due_ms);
        return;
    }
    boot_set_phase(c, BOOT_BARRED);
    for (uint32_t i = 0; i < c->capability_count; i++)
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
}

void cluster_revoke_boot(struct cluster *c)
{
    if (!c->config.discovery || c->boot.phase != BOOT_DONE || c->peers.ever_linked || boot_has_link(c))
        return;
    c->boot.refusal = CLUSTER_REFUSED_BY_CLUSTER;
    c->dirty = true;
    boot_set_phase(c, BOOT_REVOKED);
    for (uint32_t i = 0; i < c->capability_count; i++)
        busy_supersede(c, c->capabilities[i], NO_MEMBER);
}

void boot_run(struct cluster *c)
{
    if (!c->config.discovery)
        return;
    if (c->boot.phase != BOOT_DONE && boot_is_refused(c)) {
        boot_bar(c);
        if (c->now_ms < c->boot.incompatible.until_ms)
            wake_by(c, c->boot.incompatible.until_ms);
        return;
    }
    if (c->boot.phase == BOOT_REFUSED || boot_is_barred(c))
        boot_set_phase(c, BOOT_WAITING);
    if (c->boot.phase == BOOT_WAITING && c->now_ms >= boot_deadline(c))
        boot_set_phase(c, BOOT_DONE);
    if (c->boot.phase == BOOT_WAITING)
        wake_by(c, boot_deadline(c));
    c->boot.knows_cluster |= c->boot.phase == BOOT_DONE && c->boot.discovered && c->links.synced;
}

bool cluster_is_discovering(const struct cluster *c)
{
    return c->peers.open > 0 || (c->config.discovery && !c->boot.knows_cluster && !boot_is_barred(c));
}

bool boot_is_done(const struct cluster *c)
{
    return !c->config.discovery || c->boot.phase == BOOT_DONE;
}

bool boot_delays_service(const struct cluster *c)
{
    return !boot_is_done(c) && (c->members[SELF].entry_count > 0 || boot_is_barred(c) || c->config.needs_discovered);
}

void cluster_all_linked(struct cluster *c)
{
    c->dirty = true;
    if (c->boot.phase != BOOT_DONE && !c->peers.ever_linked && !boot_is_refused(c))
        boot_set_phase(c, BOOT_DONE);
}

void cluster_discovered(struct cluster *c)
{
    c->boot.discovered_ms = c->boot.discovered ? c->boot.discovered_ms : c->now_ms;
    c->dirty |= !c->boot.discovered;
    c->boot.discovered = true;
}

void cluster_met_established(struct cluster *c)
{
    c->dirty |= c->boot.phase != BOOT_DONE;
    c->boot.met_established = true;
}

void cluster_set_doubt(struct cluster *c, bool is_in_doubt)
{
    if (is_in_doubt != c->boot.in_doubt)
        members_announce(c);
    c->boot.in_doubt = is_in_doubt;
}

void boot_receive_doubt(struct cluster *c, uint16_t slot, bool is_in_doubt)
{
    c->dirty |= c->boot.phase != BOOT_DONE && is_in_doubt != c->members[slot].in_doubt;
    c->members[slot].in_doubt = is_in_doubt;
}

void boot_note_holder(struct cluster *c)
{
    c->boot.peer_holds = true;
}

void boot_note_claim(struct cluster *c)
{
    c->dirty |= !c->boot.peer_claims;
    c->boot.peer_claims = true;
}

void cluster_set_refusal(struct cluster *c, enum cluster_refusal refusal)
{
    c->dirty |= refusal != c->boot.refusal;
    c->boot.refusal = refusal;
}

enum cluster_admission cluster_admission_of(const struct cluster *c)
{
    if (!boot_is_done(c))
        return boot_is_barred(c) ? CLUSTER_BARRED : CLUSTER_BOOTING;
    return c->peers.ever_linked ? CLUSTER_ESTABLISHED : CLUSTER_FOUNDER;
}
