/* Partition heal: pauses a shard until its holder has received the snapshots that other nodes have of it (rule 9).
 *
 * During a partition, each side may take over the other's shards. When they reconnect, one holder keeps a shard (rule
 * 6), and the other hands over its snapshots as in any move. The keeper serves nothing of the shard until then: a call
 * could otherwise change a stale state, which would then win as the later change. If the keeper must yield to a third
 * node meanwhile, its grant waits for those snapshots too.
 *
 * The wait for a peer ends with the grant that follows its last snapshot, with its link, or after claim_ms without
 * progress, since a peer that has handed the shard to a third node may send nothing.
 *
 * Links return one by one, and a peer routes to this node as soon as it has its hello. The other holder of a shard may
 * still be unlinked then. So a node that *rejoins* parks the requests for its capabilities until it is linked to its
 * peers' peers (rule 3), whose hellos name the shards to merge. After claim_ms it continues as in any partial
 * partition, but this wait is no reason to refuse a call (partial_may_block). */
#include <assert.h>

#include "cluster/shards/state.h"

bool heal_await(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct shard_record *record = &cap->records[shard];
    assert(record->state == SHARD_HELD && is_ready(c, peer));
    if (rule_off(c, RULE_HEAL))
        return true;
    const bool added = peer_set_add(&cap->heals, peer, shard, cap->record_count);
    (*peer_set_find(&cap->heals, peer))->progress_ms = c->now_ms;
    if (!added)
        return false;
    if (!(record->flags & SHARD_PAUSED))
        action_shard(c, CLUSTER_PAUSE, cap, shard, record->epoch);
    record->flags |= SHARD_PAUSED;
    return true;
}

/* Returns whether this node was alone, or still lacks a serving peer that it lost around since_ms or later. */
static bool heal_was_cut_off(const struct cluster *c, uint64_t since_ms)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (c->members[slot].partition.lost && c->members[slot].down_ms + c->config.join_ms >= since_ms)
            return true;
    return c->peers.ready == 1;
}

void heal_begin_rejoin(struct cluster *c, uint16_t peer)
{
    const struct member *m = &c->members[peer];
    const bool knows_its_peers = m->links.digest == c->links.digest && c->peers.open == 0;
    if (c->rejoin.until_ms != 0 || c->config.majority_of != 0 || rule_off(c, RULE_HEAL) || knows_its_peers ||
        !heal_was_cut_off(c, m->down_ms))
        return;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        if (cap->held > 0) /* a node without shards, such as a starting one, has no stale state */
            c->rejoin.until_ms = c->now_ms + c->config.claim_ms;
        for (uint32_t s = 0; s < cap->record_count; s++)
            if (cap->records[s].state == SHARD_HELD)
                action_shard(c, CLUSTER_PAUSE, cap, s, cap->records[s].epoch);
    }
}

void heal_check_rejoin(struct cluster *c)
{
    if (c->rejoin.until_ms == 0)
        return;
    if (!c->links.synced && c->now_ms < c->rejoin.until_ms) {
        wake_by(c, c->rejoin.until_ms);
        return;
    }
    c->rejoin.until_ms = 0;
    c->rejoin.ended_ms = c->now_ms;
    for (uint32_t i = 0; i < c->capability_count; i++)
        action_shard(c, CLUSTER_WAKE, c->capabilities[i], CLUSTER_ALL, 0);
}

bool heal_is_pending(const struct cluster_cap *cap)
{
    for (const struct peer_set *r = cap->heals; r != NULL; r = r->next)
        if (r->count > 0)
            return true;
    return false;
}

bool heal_awaits(const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct peer_set *r = cap->heals; r != NULL; r = r->next)
        if (bit_get(r->bits, shard))
            return true;
    return false;
}

/* Ends a shard's pause once no peer owes snapshots of it. A held shard resumes under an epoch above the peers' epochs,
 * and a shard that is being released completes its release. */
static void heal_end_shard(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    struct shard_record *record = &cap->records[shard];
    if (!(record->flags & SHARD_PAUSED) || heal_awaits(cap, shard))
        return;
    record->flags &= (uint8_t)~SHARD_PAUSED;
    cap->notify = true; /* peers' claims were refused while the shard was paused */
    c->dirty = true;
    if (record->state == SHARD_RELEASING) {
        cluster_released(c, capability_name(cap), shard);
        return;
    }
    assert(record->state == SHARD_HELD);
    record->epoch = cluster_clock(c);
    action_shard(c, CLUSTER_HOLD, cap, shard, record->epoch);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static void heal_remove_shard(struct cluster *c, struct cluster_cap *cap, struct peer_set *r, uint32_t shard)
{
    if (!bit_get(r->bits, shard))
        return;
    bit_clear(r->bits, shard);
    assert(r->count > 0);
    r->count--;
    heal_end_shard(c, cap, shard);
}

void heal_granted(struct cluster *c, struct cluster_cap *cap, uint16_t peer, const struct shards *set)
{
    struct peer_set **at = peer_set_find(&cap->heals, peer);
    if (*at == NULL)
        return;
    (*at)->progress_ms = c->now_ms;
    for (uint32_t i = 0; i < set->count; i++)
        heal_remove_shard(c, cap, *at, set->at[i]);
    if ((*at)->count == 0)
        peer_set_remove(at);
}

void heal_extend_timeouts(struct cluster *c, uint64_t gap_ms)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (struct peer_set *r = c->capabilities[i]->heals; r != NULL; r = r->next)
            r->progress_ms += gap_ms;
}

static void heal_end(struct cluster *c, struct cluster_cap *cap, struct peer_set **at)
{
    for (uint32_t s = 0; (*at)->count > 0 && s < cap->record_count; s++)
        heal_remove_shard(c, cap, *at, s);
    assert((*at)->count == 0);
    peer_set_remove(at);
}

void heal_link_down(struct cluster *c, uint16_t peer)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct peer_set **at = peer_set_find(&c->capabilities[i]->heals, peer);
        if (*at != NULL)
            heal_end(c, c->capabilities[i], at);
    }
}

void heal_forget(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct peer_set *r = *peer_set_find(&cap->heals, peer);
    if (r != NULL)
        heal_remove_shard(c, cap, r, shard);
}

void heal_run(struct cluster *c, struct cluster_cap *cap)
{
    for (struct peer_set **at = &cap->heals; *at != NULL;) {
        const uint64_t late_ms = progress_deadline_ms(c, (*at)->peer, (*at)->progress_ms);
        if ((*at)->count == 0 || c->now_ms >= late_ms) {
            if ((*at)->count > 0) {
                action_note(c, CLUSTER_NOTE_UNMERGED, (*at)->peer, cap, (*at)->count, "");
                partition_note_overdue(c, (*at)->peer);
            }
            heal_end(c, cap, at);
            continue;
        }
        wake_by(c, late_ms);
        at = &(*at)->next;
    }
}
