/* Conflicting snapshots, queued until their process can merge them with its module's `conflict` callback.
 *
 * Two states of a process can reach a node where the process cannot run: the shard is still being claimed or was just
 * released, or the process is busy elsewhere. The runtime stores one state per process, so the other waits here. It is
 * delivered as soon as the process can run, or moves on with the shard. */
#include <assert.h>
#include <stdlib.h>

#include "cluster/parcel.h"
#include "cluster/state.h"

enum { RIVALS_MAX_BYTES = 64 << 20 }; /* per capability */

bool cluster_rival(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap == NULL || cap->row_count != cap->own.shards || key->shard >= cap->row_count)
        return false;
    if (cap->rivals == NULL)
        cap->rivals = must_calloc(1, sizeof *cap->rivals + cap->row_count * sizeof(struct parcel *));
    if (cap->rivals->bytes >= RIVALS_MAX_BYTES)
        return false;
    struct parcel *p = parcel_of(c, cap, key, state);
    p->next = cap->rivals->of_shard[key->shard];
    cap->rivals->of_shard[key->shard] = p;
    cap->rivals->bytes += parcel_cost(p);
    echoes_forget(cap, key, state, NOBODY); /* its later delivery is no duplicate */
    handoff_note_kept(cap, key->shard);
    c->dirty = true;
    return true;
}

void cluster_unmet(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap != NULL && !cluster_rival(c, key, state))
        handoff_keep(c, cap, SELF, key, state);
}

static void rivals_drop(struct rivals *rivals, struct parcel **at)
{
    struct parcel *p = *at;
    *at = p->next;
    assert(rivals->bytes >= parcel_cost(p));
    rivals->bytes -= parcel_cost(p);
    free(p);
}

static void rivals_meet(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    for (struct parcel **at = &cap->rivals->of_shard[shard]; *at != NULL;) {
        const struct cluster_key key = parcel_key(*at);
        const struct cluster_state state = parcel_state(c, *at);
        if (busy_where(cap, &key) != NOBODY) {
            at = &(*at)->next;
            continue;
        }
        handoff_take(c, cap, SELF, &key, &state, false);
        rivals_drop(cap->rivals, at);
    }
}

void rivals_run(struct cluster *c, struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->rivals != NULL && s < cap->row_count; s++)
        if (cap->rows[s].state == ROW_HELD)
            rivals_meet(c, cap, s);
    if (cap->rivals != NULL && cap->rivals->bytes == 0)
        rivals_fini(cap);
}

void rivals_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    const uint16_t to = cap->rows[shard].promise;
    if (cap->rivals == NULL)
        return;
    for (struct parcel **at = &cap->rivals->of_shard[shard]; *at != NULL;) {
        const struct cluster_key key = parcel_key(*at);
        const struct cluster_state state = parcel_state(c, *at);
        left_copy(c, cap, &key, &state);
        if (met(c, to)) {
            handoff_add(c, cap, &key, &state, to);
            rivals_drop(cap->rivals, at);
        } else {
            handoff_note_kept(cap, shard);
            at = &(*at)->next;
        }
    }
}

void rivals_outdate(const struct cluster *c, struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->rivals != NULL && s < cap->row_count; s++)
        for (struct parcel *p = cap->rivals->of_shard[s]; p != NULL; p = p->next)
            parcel_outdate(c, p);
}

void rivals_end(struct cluster *c, struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->rivals != NULL && s < cap->row_count; s++)
        for (const struct parcel *p = cap->rivals->of_shard[s]; p != NULL; p = p->next) {
            const struct cluster_key key = parcel_key(p);
            const struct cluster_state state = parcel_state(c, p);
            action_snapshot(c, CLUSTER_ADOPT, SELF, &key, &state);
        }
    rivals_fini(cap);
}

void rivals_fini(struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->rivals != NULL && s < cap->row_count; s++)
        while (cap->rivals->of_shard[s] != NULL)
            rivals_drop(cap->rivals, &cap->rivals->of_shard[s]);
    free(cap->rivals);
    cap->rivals = NULL;
}
