/* Two nodes hold the same shard: what happens until one of them has the states of both.
 *
 * While nodes cannot hear each other, each may take what the other holds. When they meet again, one keeps the shard
 * (rule 6) and the other gives way: it hands over all that it has, as for any move. Until that has come, the keeper
 * serves nothing of the shard. Else a call could change a state that is about to be replaced, and the older state would
 * be the one that was changed last.
 *
 * A keeper may have to give way to a third meanwhile. Its grant then waits for what it has asked for: the third would
 * serve without that.
 *
 * One entry for each peer that is awaited, with its shards. It ends with the grant that follows the last parcel, with
 * the link, or when nothing has come for claim_ms: a node that has given the shard to a third has nothing to say. */
#include <stdlib.h>

#include "cluster/state.h"

struct reunion {
    struct reunion *next;
    uint16_t peer;
    uint32_t count;     /* shards that are awaited */
    uint64_t heard_ms;  /* when something came last */
    uint64_t awaited[]; /* one bit a shard */
};

static struct reunion **reunion_with(struct cluster_cap *cap, uint16_t peer)
{
    struct reunion **at = &cap->reunions;
    while (*at != NULL && (*at)->peer != peer)
        at = &(*at)->next;
    return at;
}

static void reunion_drop(struct reunion **at)
{
    struct reunion *ended = *at;
    *at = ended->next;
    free(ended);
}

bool reunion_await(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct reunion **at = reunion_with(cap, peer), *r = *at;
    struct cluster_row *row = &cap->rows[shard];
    if (rule_off(c, RULE_REUNION))
        return true;
    if (r == NULL) {
        r = *at = must_calloc(1, sizeof *r + (cap->row_count + 63) / 64 * sizeof *r->awaited);
        r->peer = peer;
    }
    r->heard_ms = c->now_ms;
    if (bit_get(r->awaited, shard))
        return false;
    bit_set(r->awaited, shard);
    r->count++;
    if (!(row->flags & ROW_WAITS))
        action_shard(c, CLUSTER_PAUSE, cap, shard, row->epoch);
    row->flags |= ROW_WAITS;
    return true;
}

bool reunion_is_pending(const struct cluster_cap *cap)
{
    for (const struct reunion *r = cap->reunions; r != NULL; r = r->next)
        if (r->count > 0)
            return true;
    return false;
}

bool reunion_awaits(const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct reunion *r = cap->reunions; r != NULL; r = r->next)
        if (bit_get(r->awaited, shard))
            return true;
    return false;
}

/* Nobody is awaited any more: a new hold begins, under an epoch greater than those of the others; or a release ends. */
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
    row->epoch = clock_next(c);
    action_shard(c, CLUSTER_HOLD, cap, shard, row->epoch);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static void reunion_come(struct cluster *c, struct cluster_cap *cap, struct reunion *r, uint32_t shard)
{
    if (!bit_get(r->awaited, shard))
        return;
    bit_clear(r->awaited, shard);
    r->count--;
    reunion_end_shard(c, cap, shard);
}

void reunion_granted(struct cluster *c, struct cluster_cap *cap, uint16_t peer, const struct shards *set)
{
    struct reunion **at = reunion_with(cap, peer);
    if (*at == NULL)
        return;
    (*at)->heard_ms = c->now_ms;
    for (uint32_t i = 0; i < set->count; i++)
        reunion_come(c, cap, *at, set->at[i]);
    if ((*at)->count == 0)
        reunion_drop(at);
}

void reunion_progress(struct cluster *c, struct cluster_cap *cap, uint16_t peer)
{
    struct reunion *r = *reunion_with(cap, peer);
    if (r != NULL)
        r->heard_ms = c->now_ms;
}

static void reunion_end(struct cluster *c, struct cluster_cap *cap, struct reunion **at)
{
    for (uint32_t s = 0; (*at)->count > 0 && s < cap->row_count; s++)
        reunion_come(c, cap, *at, s);
    reunion_drop(at);
}

void reunion_link_down(struct cluster *c, uint16_t peer)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct reunion **at = reunion_with(c->capabilities[i], peer);
        if (*at != NULL)
            reunion_end(c, c->capabilities[i], at);
    }
}

void reunion_forget(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct reunion *r = *reunion_with(cap, peer);
    if (r != NULL)
        reunion_come(c, cap, r, shard);
}

void reunion_run(struct cluster *c, struct cluster_cap *cap)
{
    for (struct reunion **at = &cap->reunions; *at != NULL;) {
        const uint64_t late_ms = (*at)->heard_ms + c->config.claim_ms;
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
        reunion_drop(&cap->reunions);
}
