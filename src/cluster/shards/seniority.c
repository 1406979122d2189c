/* Seniority: if nodes disagree on a capability's shard count or strategy, those that had it first serve it.
 *
 * A node's seniority is the clock at which its placement was first used. It inherits that of the peers that it agrees
 * with, so a cluster does not become younger when its nodes restart. A node with another placement has none, so it does
 * not become older by waiting. */
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

/* Returns a node's rank for deciding the strategy and shard count; the lowest wins. A node whose store was refused
 * ranks last, so that it cannot exclude a serving node that restarts. */
static uint64_t seniority_rank(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    const struct cluster_entry *e = views_visible(c, cap, slot);
    if (e->since_ms == STORE_REFUSED)
        return UINT64_MAX;
    return slot == SELF ? cap->seniority : e->seniority; /* a hello may have announced a newer value than our entry */
}

static bool seniority_precedes(const struct cluster *c, const struct cluster_cap *cap, uint16_t a, uint16_t b)
{
    const uint64_t of_a = seniority_rank(c, cap, a), of_b = seniority_rank(c, cap, b);
    return of_a != of_b ? of_a < of_b : member_name_precedes(c, a, b);
}

/* Returns the entry of the C node whose strategy and shard count have been in use longest, or NULL. If `like` is not
 * NULL, considers only active nodes with the same shard count and store as that entry. */
static const struct cluster_entry *seniority_find_first(const struct cluster *c, const struct cluster_cap *cap,
                                                        const struct cluster_entry *like)
{
    uint16_t first = NO_MEMBER;
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e == NULL || c->members[slot].kind != CLUSTER_C ||
            (like != NULL && (e->leaving || e->shards != like->shards || e->store != like->store)))
            continue;
        if (first == NO_MEMBER || seniority_precedes(c, cap, slot, first))
            first = slot;
    }
    return first != NO_MEMBER ? views_visible(c, cap, first) : NULL;
}

/* If the most senior node is leaving, an active node with the same shard count and store decides instead, because it
 * can take over all states. */
const struct cluster_entry *seniority_choose(const struct cluster *c, const struct cluster_cap *cap)
{
    const struct cluster_entry *first = seniority_find_first(c, cap, NULL);
    if (first == NULL)
        return NULL;
    const struct cluster_entry *successor = first->leaving ? seniority_find_first(c, cap, first) : NULL;
    return successor != NULL ? successor : first;
}

static uint64_t seniority_next(struct cluster *c, const struct cluster_cap *cap)
{
    if (!cap->view.beam && (cap->own.shards != cap->view.shards || cap->own.strategy != cap->view.strategy))
        return SENIORITY_NONE;
    const struct cluster_entry *chosen = cap->view.beam ? NULL : seniority_choose(c, cap);
    const uint64_t earliest = chosen != NULL ? min_u64(cap->seniority, chosen->seniority) : cap->seniority;
    return earliest != SENIORITY_NONE ? earliest : cluster_clock(c);
}

/* A changed seniority is announced only if it affects the choice of placement, since each `table` goes to all peers. */
bool seniority_update(struct cluster *c, struct cluster_cap *cap)
{
    if (!cap->reviews_seniority)
        return false;
    const struct cluster_entry *announced = views_visible(c, cap, SELF);
    cap->reviews_seniority = false;
    cap->seniority = seniority_next(c, cap);
    return cap->seniority != announced->seniority && (cap->view.disagree || announced->seniority == SENIORITY_NONE);
}
