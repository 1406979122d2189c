/* Rebalancing policy: decides which shards this node claims and when, and which it releases without a claim.
 *
 * Shards without a live holder are claimed at once. Other shards move when the view has been stable for quiet_ms (or
 * after ten times that), so ten joining nodes cause one rebalancing instead of ten; flap damping (members/table.c) may
 * delay it further. The old holder serves meanwhile. Such shards are claimed in batches, which limits how many are
 * taken by force if a claim times out.
 *
 * The shards of a leaving node are claimed at once, and it paces their release (pacing.c). */
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    QUIET_TIMES = 10, /* rebalancing waits at most this many times quiet_ms for the nodes to stop changing */
    MOVES_MAX = 128,
    MOVES_LOW_WATER = 64, /* the next batch starts when at most this many shards are being claimed */
};

static bool plan_may_hold(const struct cluster *c, const struct cluster_cap *cap)
{
    return cap->registration == REGISTRATION_ACTIVE && !cap->view.excluded && c->peers.quorum && !boot_is_revoked(c);
}

/* Returns the earliest time at which this node may claim shards that a live peer still holds. */
static uint64_t plan_move_time(const struct cluster *c, const struct cluster_cap *cap)
{
    uint64_t quiet = cap->view.changed_ms + c->config.quiet_ms;
    uint64_t latest = cap->view.unsettled_ms + QUIET_TIMES * (uint64_t)c->config.quiet_ms;
    return max_u64(min_u64(quiet, latest), cap->view.damped_ms);
}

static void plan_collect_wanted(struct cluster *c, struct cluster_cap *cap, struct shards *set)
{
    const struct ring *ring = views_ring(c, cap);
    uint64_t move_ms = plan_move_time(c, cap);
    bool waits = false;
    cap->move_ms = UINT64_MAX;
    cap->moves_pending = false;
    if (ring == NULL || cap->view.my_index == UINT32_MAX)
        return;
    views_records(cap);
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        if (ring_owner(ring, s) != cap->view.my_index || record->state != SHARD_FREE || record->flags & SHARD_YIELDED)
            continue;
        const bool settled = linked(c, record->promise) && bit_get(cap->view.active, record->promise);
        if (settled && c->now_ms < move_ms)
            waits = true;
        else if (settled && cap->claiming + set->count >= MOVES_MAX)
            cap->moves_pending = true;
        else
            shards_push(set, s);
    }
    if (waits)
        cap->move_ms = move_ms;
}

/* Releases held shards that no peer will claim: the capability or the quorum is gone, or a BEAM node owns them. */
static void plan_release_unclaimed(struct cluster *c, struct cluster_cap *cap)
{
    LOCAL_SHARDS(given);
    const bool is_gone = cap->view.node_count == 0 && !(capability_rejoins(cap) && c->keeps_unclaimed);
    bool end = is_gone || !c->peers.quorum || boot_is_revoked(c) || views_is_closed(cap);
    for (uint32_t s = 0; (end || cap->view.beam) && cap->held > 0 && s < cap->record_count; s++) {
        if (cap->records[s].state != SHARD_HELD)
            continue;
        uint16_t owner = end ? NO_MEMBER : views_owner(c, cap, s);
        if (end || (owner != NO_MEMBER && owner != SELF && c->members[owner].kind == CLUSTER_BEAM))
            shards_push(&given, s);
    }
    if (given.count > 0)
        grants_give_up(c, cap, &given); /* records no promise, because a BEAM node would never end one */
}

void plan_review_all(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        c->capabilities[i]->replan = true;
}

bool plan_has_next_batch(const struct cluster_cap *cap)
{
    return cap->moves_pending && cap->claiming <= MOVES_LOW_WATER;
}

void plan_run(struct cluster *c, struct cluster_cap *cap)
{
    yield_run(c, cap);
    if (plan_has_next_batch(cap)) {
        cap->moves_pending = false;
        cap->replan = true;
    }
    if (!cap->replan && c->now_ms < cap->move_ms) {
        wake_by(c, cap->move_ms);
        return;
    }
    if (!cap->view.any) {
        cap->replan = false;
        return;
    }
    claims_drop(c, cap, plan_may_hold(c, cap));
    plan_release_unclaimed(c, cap);
    const bool may_open = yield_wipe(c, cap);
    cap->move_ms = UINT64_MAX;
    if (!plan_may_hold(c, cap)) {
        cap->replan = false;
        return;
    }
    if (!members_may_claim(c) || !may_open)
        return; /* replan stays set for the next run */
    cap->replan = false;
    LOCAL_SHARDS(set);
    plan_collect_wanted(c, cap, &set);
    if (set.count > 0)
        claims_open(c, cap, &set);
    wake_by(c, cap->move_ms);
}
