/* Purging the states of shards that BEAM nodes have taken over.
 *
 * State does not cross languages, so a snapshot is outdated as soon as a BEAM node may have run its process. Such a
 * shard is *ceded*: once its processes have ended here, it is released a second time, and that release discards its
 * snapshots in memory and in the store. No claim is opened or granted during a release, so the shard cannot return
 * before they are gone. A yield alone cedes nothing, since the BEAM node's registration may still fail (yield.c).
 *
 * The store may be shared, so a shard is never purged while a C node may hold it. */
#include "cluster/shards/state.h"

/* Whether BEAM nodes have served all shards until now: this node is about to claim its first, and no peer has any. */
static bool cession_is_total(const struct cluster_cap *cap)
{
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (cap->records[s].state != SHARD_FREE || cap->records[s].promise != NO_MEMBER)
            return false;
    return true;
}

static bool cession_is_of_beam(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    if (views_is_closed(cap))
        return true;
    const uint16_t owner = views_owner(c, cap, shard);
    return owner != NO_MEMBER && c->members[owner].kind == CLUSTER_BEAM;
}

void cession_run(struct cluster *c, struct cluster_cap *cap)
{
    const bool has_store = cap->own.store != 0;
    const bool knows_holders = c->synced && boot_is_done(c) && c->quorum && !c->suspect;
    const bool enters = has_store && knows_holders && !cap->has_entered;
    cap->has_entered = cap->has_entered || enters;
    if (!cap->beam || cap->own.shards == 0 || !c->quorum)
        return;
    views_records(cap);
    const bool is_total = enters && cession_is_total(cap);
    for (uint32_t s = 0; s < cap->record_count; s++) {
        struct shard_record *record = &cap->records[s];
        const bool may_have_states =
            record->flags & SHARD_ORPHANS || (has_store && knows_holders && !(record->flags & SHARD_CEDED));
        if (record->state != SHARD_FREE || record->promise != NO_MEMBER || !may_have_states ||
            !(is_total || cession_is_of_beam(c, cap, s)))
            continue;
        grants_purge(c, cap, s);
        record->flags |= SHARD_CEDED;
    }
}
