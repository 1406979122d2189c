/* Yielding shards to an Elixir Mesh node, which takes them without a claim.
 *
 * Elixir Mesh 0.1.4 first makes the old owner stop its actors, and announces its new capabilities last. In between,
 * this node's view still names itself, so it would claim the shards again at once. Yielded shards are therefore not
 * claimed until the view changes, a BEAM node announces its capabilities or is lost, or a deadline passes. After an
 * unrelated change they are claimed early, and released again when the announcement arrives. */
#include "cluster/shards/busy.h"
#include "cluster/shards/state.h"

static bool cluster_yield_is_named(const uint64_t *bits, uint32_t shards, uint32_t shard)
{
    return shard < shards && bit_get(bits, shard);
}

/* Returns whether shards may go to a BEAM node. They may not if its shard count differs, or if the capability's durable
 * processes exclude BEAM nodes. */
static bool cluster_yield_applies(const struct cluster *c, const struct cluster_cap *cap, uint32_t shards)
{
    return cap != NULL && cap->view.shards == shards && !views_is_durable(c, cap);
}

void cluster_yield(struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards, uint64_t until_ms)
{
    struct cluster_cap *cap = views_find(c, capability);
    LOCAL_SHARDS(given);
    if (!cluster_yield_applies(c, cap, shards))
        return;
    views_records(cap);
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (cluster_yield_is_named(bits, shards, s) && cap->records[s].state == SHARD_HELD)
            shards_push(&given, s);
    grants_give_up(c, cap, &given);
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (cluster_yield_is_named(bits, shards, s))
            cap->records[s].flags |= SHARD_YIELDED;
    cap->yield_ms = until_ms;
    cap->replan = true;
    c->dirty = true;
}

void cluster_yield_until(struct cluster *c, mesh_bytes capability, uint64_t until_ms)
{
    struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || cap->yield_ms == 0)
        return;
    cap->yield_ms = until_ms;
    c->dirty = true;
}

bool cluster_has_yielded(const struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    if (!cluster_yield_applies(c, cap, shards))
        return true; /* nothing was yielded */
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (cluster_yield_is_named(bits, shards, s) && cap->records[s].state == SHARD_RELEASING)
            return false;
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            if (b->local && cluster_yield_is_named(bits, shards, b->shard))
                return false;
    return true;
}

void yield_end(struct cluster_cap *cap)
{
    if (cap->yield_ms == 0)
        return;
    cap->yield_ms = 0;
    for (uint32_t s = 0; s < cap->record_count; s++)
        cap->records[s].flags &= (uint8_t)~SHARD_YIELDED;
    cap->replan = true;
}

void yield_end_all(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        yield_end(c->capabilities[i]);
    c->dirty = true;
}

void yield_run(struct cluster *c, struct cluster_cap *cap)
{
    if (cap->yield_ms == 0)
        return;
    if (c->now_ms >= cap->yield_ms)
        yield_end(cap);
    else
        wake_by(c, cap->yield_ms);
}

/* ---- wiping ----
 *
 * State does not cross languages, so a snapshot is outdated as soon as a BEAM node may have run its process. Such a
 * shard is *wiped*: once its processes have ended here, it is released a second time, and that release discards its
 * snapshots in memory and in the store. No claim is opened or granted during a release, so the shard cannot return
 * before they are gone. A yield alone wipes nothing, since the BEAM node's registration may still fail.
 *
 * The store may be shared, so a shard is never wiped while a C node may hold it. */

/* Returns whether BEAM nodes have served all shards until now. That is so if this node is about to claim its first
 * shard, and no C peer has any. */
static bool yield_is_total(const struct cluster_cap *cap)
{
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (cap->records[s].state != SHARD_FREE || cap->records[s].promise != NO_MEMBER)
            return false;
    return true;
}

static bool yield_is_of_beam(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    if (views_is_closed(cap))
        return true;
    const uint16_t owner = views_owner(c, cap, shard);
    return owner != NO_MEMBER && c->members[owner].kind == CLUSTER_BEAM;
}

/* Returns whether a BEAM node that has just linked may still turn out to have served the capability. */
static bool yield_awaits_beam(struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (linked(c, slot) && c->now_ms < c->members[slot].announces_ms) {
            wake_by(c, c->members[slot].announces_ms);
            return true;
        }
    return false;
}

bool yield_wipe(struct cluster *c, struct cluster_cap *cap)
{
    const bool stores_snapshots = cap->own.store != 0 && !cap->own.durable && !cap->own.durable_by_default;
    const bool knows_holders = c->links.synced && boot_is_done(c) && c->peers.quorum && !c->pause.suspect;
    const bool enters = stores_snapshots && knows_holders && !cap->has_entered;
    if (enters && cap->held == 0 && yield_awaits_beam(c))
        return false;
    cap->has_entered = cap->has_entered || enters;
    if (!cap->view.beam || cap->own.shards == 0 || !c->peers.quorum)
        return true;
    views_records(cap);
    const bool is_total = enters && yield_is_total(cap);
    for (uint32_t s = 0; s < cap->record_count; s++) {
        struct shard_record *record = &cap->records[s];
        const bool may_have_states =
            record->flags & SHARD_ORPHANS || (stores_snapshots && knows_holders && !(record->flags & SHARD_WIPED));
        if (record->state != SHARD_FREE || record->promise != NO_MEMBER || !may_have_states ||
            !(is_total || yield_is_of_beam(c, cap, s)))
            continue;
        grants_wipe(c, cap, s);
        record->flags |= SHARD_WIPED;
    }
    return true;
}
