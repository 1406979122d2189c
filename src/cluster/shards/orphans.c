/* Orphaned snapshots: process states stored at a node that does not hold their shard.
 *
 * They arise when a link ends during a hand-off, or a claim completes without this node. A holder that served without
 * them would restart those processes from nothing. So a node announces its orphans with `left`, in its hello and
 * whenever it learns of a holder. The holder pauses the shards and answers `keep`; this node sends the snapshots, and
 * then a grant.
 *
 * Unacknowledged snapshots count as orphans too. A peer that requests a shard in transit to a third node gets copies of
 * the snapshots already queued and of those that follow. */
#include <assert.h>
#include <stdlib.h>

#include "cluster/shards/state.h"

void orphans_collect(const struct cluster *c, const struct cluster_cap *cap, struct shards *set)
{
    uint64_t *bits = handoff_queued_shards(c, cap);
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        if (record->state != SHARD_HELD &&
            (record->flags & SHARD_ORPHANS || record->state == SHARD_RELEASING || bit_get(bits, s)))
            shards_push(set, s);
    }
    free(bits);
}

/* Handles a peer's report that it has snapshots of these shards. Shards held or claimed here then wait for them. */
void orphans_await(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    LOCAL_SHARDS(requested);
    for (uint32_t i = 0; i < set->count; i++) {
        const uint8_t state = cap->records[set->at[i]].state;
        if (state == SHARD_HELD && heal_await(c, cap, set->at[i], slot))
            shards_push(&requested, set->at[i]);
        else if (state == SHARD_CLAIMING)
            claims_request_again(c, cap, set->at[i], slot);
    }
    action_send_set(c, slot, OP_KEEP, cap, &requested);
}

void orphans_send(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    struct shard_record *record = &cap->records[shard];
    const bool moves = record->state == SHARD_RELEASING || record->flags & SHARD_DEFERRED;
    if (moves && record->promise == slot)
        return; /* the release in progress already sends this peer all snapshots */
    if (moves) {
        peer_set_add(&cap->copies, slot, shard, cap->record_count);
        heal_forget(c, cap, shard, slot);
    } else if (record->state == SHARD_CLAIMING && record->flags & SHARD_ORPHANS) {
        record_promise(cap, record, slot); /* send only after our claim ends: it may bring more snapshots */
        record->seq = 0;
        record->epoch = cluster_clock(c);
        record->flags |= SHARD_DEFERRED;
        claims_drop_one(c, cap, shard);
    } else if (record->flags & SHARD_ORPHANS) {
        grants_release(c, cap, shard, slot, 0);
    } else {
        handoff_queue_grant(c, cap, shard, slot, 0);
    }
}

void orphans_copy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                  const struct cluster_state *state)
{
    for (const struct peer_set *l = cap->copies; l != NULL; l = l->next)
        if (bit_get(l->bits, key->shard) && state->snapshot.len > 0)
            handoff_add(c, cap, key, state, l->peer);
}

void orphans_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    assert(cap->records[shard].state == SHARD_FREE);
    for (struct peer_set **at = &cap->copies; *at != NULL;) {
        struct peer_set *l = *at;
        if (bit_get(l->bits, shard)) {
            bit_clear(l->bits, shard);
            l->count--;
            handoff_queue_grant(c, cap, shard, l->peer, 0);
        }
        if (l->count == 0)
            peer_set_remove(at);
        else
            at = &l->next;
    }
}
