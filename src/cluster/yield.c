/* Shards that are left to a node which asks nobody, before this node sees that they are its own.
 *
 * Mesh 0.1.4 has the old owner stop its actors first, and tells its new capabilities last. In between, this node's view
 * still names itself: it would claim at once what it has given up, and start the processes again. So a shard that was
 * given up is marked, until the view changes (it then names whoever is to have it) or a time is over: the other's
 * registration has failed half way, and somebody has to serve. The view may also change for another reason: then the
 * shard is claimed a little early, as if nobody had asked, and given away again when the other has spoken. */
#include "cluster/busy.h"
#include "cluster/state.h"

static bool cluster_yield_is_named(const uint64_t *bits, uint32_t shards, uint32_t shard)
{
    return shard < shards && bit_get(bits, shard);
}

void cluster_yield(struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards, uint64_t until_ms)
{
    struct cluster_cap *cap = capability_find(c, capability);
    struct shards given = {NULL, 0, 0};
    if (cap != NULL)
        views_refresh(c, cap);
    if (cap == NULL || cap->shards != shards)
        return; /* not the capability that the other knows */
    views_rows(cap);
    for (uint32_t s = 0; s < cap->row_count; s++) {
        if (!cluster_yield_is_named(bits, shards, s))
            continue;
        if (cap->rows[s].state == ROW_HELD) {
            grants_release(c, cap, s, NOBODY, 0);
            shards_push(&given, s);
        }
        cap->rows[s].flags |= ROW_YIELDED;
    }
    action_send_set(c, NOBODY, OP_YIELD, cap,
                    &given); /* whoever is to have them next need not take this node for the holder */
    shards_fini(&given);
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

bool cluster_vacant(const struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || cap->shards != shards)
        return true; /* nothing was given up, so nothing is waited for */
    for (uint32_t s = 0; s < cap->row_count; s++)
        if (cluster_yield_is_named(bits, shards, s) &&
            (cap->rows[s].state == ROW_HELD || cap->rows[s].state == ROW_RELEASING))
            return false;
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            if (b->out && cluster_yield_is_named(bits, shards, b->shard))
                return false;
    return true;
}

void yield_end(struct cluster_cap *cap)
{
    if (cap->yield_ms == 0)
        return;
    cap->yield_ms = 0;
    for (uint32_t s = 0; s < cap->row_count; s++)
        cap->rows[s].flags &= (uint8_t)~ROW_YIELDED;
    cap->replan = true;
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
