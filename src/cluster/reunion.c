/* Partition heal: pauses a shard until its holder has received the snapshots that other nodes have of it (rule 9).
 *
 * During a partition, each side may take over the other's shards. When they reconnect, one holder keeps a shard (rule
 * 6), and the other hands over its snapshots as in any move. The keeper serves nothing of the shard until then: a call
 * could otherwise change a stale state, which would then win as the later change. If the keeper must yield to a third
 * node meanwhile, its grant waits for those snapshots too.
 *
 * The wait for a peer ends with the grant that follows its last snapshot, with its link, or after claim_ms without
 * progress, since a peer that has handed the shard to a third node may send nothing. */
#include <assert.h>
#include <stdlib.h>

#include "cluster/state.h"

bool reunion_await(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct cluster_row *row = &cap->rows[shard];
    assert(row->state == ROW_HELD && met(c, peer));
    if (rule_off(c, RULE_REUNION))
        return true;
    const bool added = peer_set_add(&cap->reunions, peer, shard, cap->row_count);
    reunion_progress(c, cap, peer);
    if (!added)
        return false;
    if (!(row->flags & ROW_WAITS))
        action_shard(c, CLUSTER_PAUSE, cap, shard, row->epoch);
    row->flags |= ROW_WAITS;
    return true;
}

bool reunion_is_pending(const struct cluster_cap *cap)
{
    for (const struct peer_set *r = cap->reunions; r != NULL; r = r->next)
        if (r->count > 0)
            return true;
    return false;
}

bool reunion_awaits(const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct peer_set *r = cap->reunions; r != NULL; r = r->next)
        if (bit_get(r->bits, shard))
            return true;
    return false;
}

/* Once no peer is awaited, renews the hold under an epoch above the peers' epochs, or completes the release. */
static void reunion_end_shard(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    struct cluster_row *row = &cap->rows[shard];
    if (!(row->flags & ROW_WAITS) || reunion_awaits(cap, shard))
        return;
    row->flags &= (uint8_t)~ROW_WAITS;
    cap->notify = true; /* claims were refused meanwhile */
    c->dirty = true;
    if (row->state == ROW_RELEASING) {
        cluster_released(c, capability_name(cap), shard);
        return;
    }
    assert(row->state == ROW_HELD);
    row->epoch = cluster_clock(c);
    action_shard(c, CLUSTER_HOLD, cap, shard, row->epoch);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static void reunion_come(struct cluster *c, struct cluster_cap *cap, struct peer_set *r, uint32_t shard)
{
    if (!bit_get(r->bits, shard))
        return;
    bit_clear(r->bits, shard);
    assert(r->count > 0);
    r->count--;
    reunion_end_shard(c, cap, shard);
}

void reunion_granted(struct cluster *c, struct cluster_cap *cap, uint16_t peer, const struct shards *set)
{
    struct peer_set **at = peer_set_find(&cap->reunions, peer);
    if (*at == NULL)
        return;
    (*at)->progress_ms = c->now_ms;
    for (uint32_t i = 0; i < set->count; i++)
        reunion_come(c, cap, *at, set->at[i]);
    if ((*at)->count == 0)
        peer_set_remove(at);
}

void reunion_progress(struct cluster *c, struct cluster_cap *cap, uint16_t peer)
{
    struct peer_set *r = *peer_set_find(&cap->reunions, peer);
    if (r != NULL)
        r->progress_ms = c->now_ms;
}

static void reunion_end(struct cluster *c, struct cluster_cap *cap, struct peer_set **at)
{
    for (uint32_t s = 0; (*at)->count > 0 && s < cap->row_count; s++)
        reunion_come(c, cap, *at, s);
    peer_set_remove(at);
}

void reunion_link_down(struct cluster *c, uint16_t peer)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct peer_set **at = peer_set_find(&c->capabilities[i]->reunions, peer);
        if (*at != NULL)
            reunion_end(c, c->capabilities[i], at);
    }
}

void reunion_forget(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct peer_set *r = *peer_set_find(&cap->reunions, peer);
    if (r != NULL)
        reunion_come(c, cap, r, shard);
}

void reunion_run(struct cluster *c, struct cluster_cap *cap)
{
    for (struct peer_set **at = &cap->reunions; *at != NULL;) {
        const uint64_t late_ms = (*at)->progress_ms + c->config.claim_ms;
        if ((*at)->count == 0 || c->now_ms >= late_ms) {
            reunion_end(c, cap, at);
            continue;
        }
        wake_by(c, late_ms);
        at = &(*at)->next;
    }
}

void reunion_fini(struct cluster_cap *cap)
{
    while (cap->reunions != NULL)
        peer_set_remove(&cap->reunions);
}
