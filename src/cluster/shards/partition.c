/* Decides whether this node is in a partition: another node may have states of the processes that run here.
 *
 * During a partition the runtime distinguishes reads from changes, at the cost of a snapshot per process. Otherwise a
 * process that starts from `init` and is only read would have the later change, and replace the real state. A partition
 * lasts while
 *
 * - a peer that served is lost;
 * - a peer is overdue: a wait between it and this node has timed out, although the link is up;
 * - a peer reports a lost node, which this one may never have met;
 * - a peer's peer is unreachable, and counts as down;
 * - the node has states, and finds an older cluster (origin.c).
 *
 * States may still be under way when the last cause ends, and no message marks their end. So the partition continues
 * until no hand-off has made progress for PARTITION_LINGER_TIMEOUTS * claim_ms. A grant starts the same period at the
 * claimer, since late states follow their shard. */
#include <assert.h>

#include "cluster/shards/state.h"

enum { PARTITION_LINGER_TIMEOUTS = 30 };

static void partition_linger(struct cluster *c)
{
    c->partition.healed_ms = c->now_ms + (uint64_t)PARTITION_LINGER_TIMEOUTS * c->config.claim_ms;
}

void partition_assume(struct cluster *c)
{
    if (cluster_partitioned_ms(c) == 0)
        c->partition.began_ms = c->now_ms;
    partition_linger(c);
}

/* Sets or clears one cause of a partition (a member's flag `overdue` or `has_lost`), and updates their count. */
static void partition_set_cause(struct cluster *c, bool *cause, bool holds)
{
    if (*cause == holds)
        return;
    assert(holds || c->partition.causes > 0);
    *cause = holds;
    c->partition.causes += holds ? 1 : -1U;
    partition_linger(c);
}

uint64_t cluster_partitioned_ms(const struct cluster *c)
{
    return c->partition.lost > 0 || c->partition.causes > 0 || c->now_ms < c->partition.healed_ms
               ? c->partition.began_ms
               : 0;
}

uint64_t cluster_lost_ms(const struct cluster *c)
{
    return c->partition.lost_ms;
}

void partition_note_overdue(struct cluster *c, uint16_t slot)
{
    if (!c->members[slot].partition.overdue)
        c->partition.began_ms = c->now_ms;
    partition_set_cause(c, &c->members[slot].partition.overdue, true);
}

void partition_prolong(struct cluster *c)
{
    if (c->now_ms < c->partition.healed_ms)
        partition_linger(c);
}

void partition_receive(struct cluster *c, uint16_t slot, const struct cluster_message *msg)
{
    struct member *m = &c->members[slot];
    const bool has_lost = message_number(msg, F_LOST) > 0;
    m->partition.heard_ms = c->now_ms;
    partition_set_cause(c, &m->partition.overdue, false);
    if (has_lost || message_number(msg, F_SPLIT) == 1)
        partition_assume(c);
    if (msg->op == OP_LINKS)
        partition_set_cause(c, &m->partition.has_lost, has_lost);
}

void partition_link_down(struct cluster *c, uint16_t slot)
{
    struct member *m = &c->members[slot];
    assert(linked(c, slot));
    partition_set_cause(c, &m->partition.overdue, false);
    partition_set_cause(c, &m->partition.has_lost, false);
    if (m->link == LINK_OPEN || (partial_differs(c, slot) && m->links.missing_count > 0))
        partition_assume(c); /* the peer may have run processes, or was the route to nodes that do */
    if (!cluster_peer_serves(c, slot))
        return;
    c->partition.lost += !m->partition.lost;
    fencing_peer_lost(c);
    m->partition.lost = true;
    c->partition.began_ms = c->partition.lost_ms = c->now_ms;
    for (uint32_t i = 0; i < m->entry_count; i++)
        m->entries[i].capability->follows_loss |= !capability_is_registered(m->entries[i].capability);
}

void partition_forget(struct cluster *c, uint16_t slot)
{
    c->partition.lost -= c->members[slot].partition.lost;
    c->members[slot].partition.lost = false;
}

void partition_peer_ready(struct cluster *c, uint16_t slot)
{
    if (!c->members[slot].partition.lost)
        return;
    assert(c->partition.lost > 0);
    c->members[slot].partition.lost = false;
    fencing_peer_returned(c);
    partition_linger(c);
    if (--c->partition.lost == 0)
        members_announce(c);
}
