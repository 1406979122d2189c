/* Rule 12: partial partitions, in which linked nodes are not all linked to each other.
 *
 * A node cannot claim the shards of a holder that it has lost while a common peer still reaches that holder (rule 5).
 * Such a peer is a bridge, and forwards the requests (route.c). Where no route leads to a holder, calls are refused
 * instead of waiting for their deadline. Missing links between nodes that only call a capability block no route.
 *
 * Every node of a partial partition has a peer whose digest differs from its own, so no message is needed to detect
 * one. Digests also differ for a moment whenever a node joins or fails; hence the delays below. */
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    PARTIAL_BRIDGE_PART = 3, /* all peers are assumed to notice a node's failure within join_ms / 3 */
    PARTIAL_WAKE_MS = 250,   /* the time between two attempts to route the waiting requests */
};

bool partial_differs(const struct cluster *c, uint16_t slot)
{
    const struct member *m = is_ready(c, slot) ? &c->members[slot] : NULL;
    return m != NULL && m->links.digest != c->links.digest && m->links.listed == m->links.digest;
}

bool partial_is_bridge(const struct cluster *c, uint16_t slot)
{
    const struct member *m = &c->members[slot];
    for (uint32_t i = 0; partial_differs(c, slot) && i < m->links.missing_count; i++) {
        const struct unlinked_node *s = members_find_unlinked(c, m->links.missing[i]);
        if (s != NULL && c->now_ms >= s->since_ms + c->config.join_ms / PARTIAL_BRIDGE_PART)
            return true;
    }
    return false;
}

uint16_t partial_find_bridge(const struct cluster *c, uint16_t except)
{
    for (uint16_t slot = 1; c->links.unlinked_count > 0 && slot < c->member_count; slot++)
        if (slot != except && partial_is_bridge(c, slot))
            return slot;
    return NO_MEMBER;
}

/* Returns whether the linked nodes that have the capability all have the same links, and hence the same view. */
static bool partial_servers_agree(const struct cluster *c, const struct cluster_cap *cap)
{
    uint64_t agreed = capability_is_registered(cap) ? c->links.digest : 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!is_ready(c, slot) || !views_listed(c, cap, slot))
            continue;
        if (agreed != 0 && c->members[slot].links.digest != agreed)
            return false;
        agreed = c->members[slot].links.digest;
    }
    return true;
}

bool partial_may_block(const struct cluster *c, const struct cluster_request *r)
{
    const struct cluster_cap *cap = capability_find(c, r->key.capability);
    const uint64_t progress_ms = c->rejoin.until_ms != 0 ? c->now_ms : max_u64(c->progress_ms, c->rejoin.ended_ms);
    if (!c->partial.in_effect || cap == NULL || c->now_ms < progress_ms + c->config.claim_ms / 2)
        return false;
    /* A missing link of this node matters only if it serves the capability, or if it forwards a peer's request. */
    if (c->links.unlinked_count > 0 && (capability_is_registered(cap) || r->from != SELF))
        return true;
    return !partial_servers_agree(c, cap) &&
           c->now_ms >= c->links.topology_ms + c->config.join_ms / PARTIAL_BRIDGE_PART;
}

/* Returns a peer whose links have differed from this node's for two thirds of join_ms, with no change on either side,
 * or NO_MEMBER. */
static uint16_t partial_find_lasting(const struct cluster *c)
{
    const uint64_t lasting_ms = 2 * (uint64_t)c->config.join_ms / 3;
    for (uint16_t slot = 1; c->now_ms >= c->links.changed_ms + lasting_ms && slot < c->member_count; slot++)
        if (partial_differs(c, slot) && c->now_ms >= c->members[slot].links.digest_ms + lasting_ms)
            return slot;
    return NO_MEMBER;
}

void partial_reroute_soon(struct cluster *c)
{
    c->dirty |= !c->partial.reroutes;
    c->partial.reroutes = true;
}

void partial_run(struct cluster *c)
{
    const uint16_t peer = c->links.differing > 0 && !c->partial.in_effect ? partial_find_lasting(c) : NO_MEMBER;
    const bool partitioned = c->links.differing > 0 && (c->partial.in_effect || peer != NO_MEMBER);
    if (partitioned != c->partial.in_effect)
        action_note(c, partitioned ? CLUSTER_NOTE_PARTIAL : CLUSTER_NOTE_HEALED, partitioned ? peer : 0, NULL,
                    c->links.differing, "");
    c->partial.in_effect = partitioned;
    if (!c->partial.reroutes && !partitioned && partial_find_bridge(c, NO_MEMBER) == NO_MEMBER)
        return;
    if (c->now_ms < c->partial.reroute_ms) {
        wake_by(c, c->partial.reroute_ms);
        return;
    }
    c->partial.reroutes = false;
    c->partial.reroute_ms = c->now_ms + PARTIAL_WAKE_MS;
    const bool settled = partitioned && c->now_ms >= c->links.topology_ms + c->config.join_ms;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        if (settled)
            claims_drop_blocked(c, c->capabilities[i], c->links.topology_ms);
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
    }
}
