/* Rule 8: when a node with discovery may make its first claim.
 *
 * A node that claims before it has found its cluster starts second copies of the cluster's processes. So it waits for
 * its first links, or long enough to conclude that it is the first node. A peer that refuses the connection proves that
 * it is not, and the node then waits for as long as that lasts. A node that has booted and has had a link is never
 * stopped.
 *
 * Starting nodes that have found each other may all have missed the cluster. So a link ends the wait only if a peer
 * holds or claims a shard. Otherwise the node waits until the dials of all of them have ended without a doubt, and
 * until any running node that lists one of them has had time to dial. A peer that is established knows such nodes
 * already. */
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    BOOT_SETTLE_MS = 100,  /* the first links have settled when no new one has come for this time */
    BOOT_REDIAL_MS = 1200, /* a running node dials the nodes that it lists at least once a second */
    BOOT_BAR_MS = 200,     /* requests wait this long after a refusal, because another peer may accept this node */
};

static bool boot_is_in_doubt(const struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (is_ready(c, slot) && c->members[slot].in_doubt)
            return true;
    return c->in_doubt;
}

/* Returns when the first claim is allowed, as far as is known now, or UINT64_MAX. */
static uint64_t boot_deadline(const struct cluster *c)
{
    const uint64_t settled_ms = min_u64(c->last_link_ms + BOOT_SETTLE_MS, c->first_link_ms + c->config.boot_ms);
    const uint64_t alone_ms = c->discovered_ms + c->config.boot_ms;
    if (c->peer_claims || c->peer_holds)
        return settled_ms;
    if (!c->discovered || boot_is_in_doubt(c))
        return UINT64_MAX;
    const uint64_t redialled_ms = c->met_established ? 0 : min_u64(c->first_link_ms + BOOT_REDIAL_MS, alone_ms);
    return c->ever_linked ? max_u64(settled_ms, redialled_ms) : alone_ms;
}

static bool boot_has_link(const struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (linked(c, slot) && c->members[slot].kind != CLUSTER_HIDDEN)
            return true;
    return false;
}

static bool boot_is_refused(const struct cluster *c)
{
    if (c->refusal == CLUSTER_NOT_REFUSED)
        return false;
    return !boot_has_link(c) || (c->refusal == CLUSTER_REFUSED_BY_CLUSTER && !c->peer_claims);
}

/* Fails the waiting requests once a refusal has lasted. Other dials get up to boot_ms to succeed. */
static void boot_bar(struct cluster *c)
{
    if (c->barred_ms == 0)
        c->barred_ms = c->now_ms + BOOT_BAR_MS;
    const uint64_t due_ms = c->barred_ms + (c->discovered ? 0 : c->config.boot_ms);
    if (c->barred)
        return;
    if (c->now_ms < due_ms) {
        wake_by(c, due_ms);
        return;
    }
    c->barred = true;
    for (uint32_t i = 0; i < c->capability_count; i++)
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
}

static void boot_set_revoked(struct cluster *c, bool revoked)
{
    c->boot_revoked = revoked;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        c->capabilities[i]->replan = true;
        if (revoked)
            busy_supersede(c, c->capabilities[i], NO_MEMBER);
    }
}

void cluster_revoke_boot(struct cluster *c)
{
    if (!c->config.discovery || !c->booted || c->ever_linked || boot_has_link(c))
        return;
    c->booted = false;
    c->refusal = CLUSTER_REFUSED_BY_CLUSTER;
    c->barred = c->dirty = true;
    boot_set_revoked(c, true);
}

void boot_run(struct cluster *c)
{
    if (!boot_is_done(c) && boot_is_refused(c)) {
        boot_bar(c);
        return;
    }
    c->barred = false;
    c->barred_ms = 0;
    if (c->boot_revoked)
        boot_set_revoked(c, false);
    if (!c->config.discovery)
        return;
    c->booted = c->booted || c->now_ms >= boot_deadline(c);
    if (!c->booted)
        wake_by(c, boot_deadline(c));
    c->knows_cluster |= c->booted && c->discovered && c->synced;
}

bool cluster_is_discovering(const struct cluster *c)
{
    return c->open > 0 || (c->config.discovery && !c->knows_cluster && !c->barred);
}

bool boot_is_done(const struct cluster *c)
{
    return !c->config.discovery || c->booted;
}

bool boot_delays_service(const struct cluster *c)
{
    return !boot_is_done(c) && (c->members[SELF].entry_count > 0 || c->barred || c->config.needs_discovered);
}

void cluster_all_linked(struct cluster *c)
{
    c->booted |= !c->ever_linked && !boot_is_refused(c);
    c->dirty = true;
}

void cluster_discovered(struct cluster *c)
{
    c->discovered_ms = c->discovered ? c->discovered_ms : c->now_ms;
    c->dirty |= !c->discovered;
    c->discovered = true;
}

void cluster_met_established(struct cluster *c)
{
    c->dirty |= !c->booted;
    c->met_established = true;
}

void cluster_set_doubt(struct cluster *c, bool is_in_doubt)
{
    if (is_in_doubt != c->in_doubt)
        members_announce(c);
    c->in_doubt = is_in_doubt;
}

void boot_receive_doubt(struct cluster *c, uint16_t slot, bool is_in_doubt)
{
    c->dirty |= !c->booted && is_in_doubt != c->members[slot].in_doubt;
    c->members[slot].in_doubt = is_in_doubt;
}

void cluster_set_refusal(struct cluster *c, enum cluster_refusal refusal)
{
    c->dirty |= refusal != c->refusal;
    c->refusal = refusal;
}

enum cluster_admission cluster_admission_of(const struct cluster *c)
{
    if (!boot_is_done(c))
        return c->barred ? CLUSTER_BARRED : CLUSTER_BOOTING;
    return c->ever_linked ? CLUSTER_ESTABLISHED : CLUSTER_FOUNDER;
}
