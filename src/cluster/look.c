/* Read-only queries of the cluster state machine, for routing and inspection. See cluster.h. */
#include <stdlib.h>

#include "cluster/busy.h"
#include "cluster/state.h"

mesh_bytes cluster_capability_name(const struct cluster *c, uint32_t index, bool *exists)
{
    *exists = index < c->capability_count;
    return *exists && c->capabilities[index]->any ? capability_name(c->capabilities[index]) : (mesh_bytes){NULL, 0};
}

bool cluster_knows(const struct cluster *c, uint16_t peer, enum cluster_knowledge what)
{
    return linked(c, peer) && (c->members[peer].knows & what) != 0;
}

bool cluster_chases(const struct cluster *c, uint16_t peer)
{
    return linked(c, peer) && c->members[peer].shift_ms != INT64_MAX; /* its hello had `now` */
}

bool cluster_asks(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return (cap != NULL && shard < cap->row_count && cap->rows[shard].flags & ROW_WAITS) ||
           !cluster_routes_alike(c, capability, shard);
}

bool cluster_releases(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return cap != NULL && shard < cap->row_count && cap->rows[shard].state == ROW_RELEASING;
}

bool cluster_lists(const struct cluster *c, mesh_bytes capability, uint16_t peer)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return cap != NULL && linked(c, peer) && views_listed(c, cap, peer);
}

uint64_t cluster_start_epoch(const struct cluster *c, const struct cluster_key *key)
{
    const struct cluster_cap *cap = capability_find(c, key->capability);
    const bool held = cap != NULL && key->shard < cap->row_count && cap->rows[key->shard].state == ROW_HELD;
    return held && busy_where(cap, key) == NOBODY ? cap->rows[key->shard].epoch : 0;
}

bool cluster_routes_alike(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || cap->busy_in + cap->busy_out == 0)
        return true;
    const struct busy *b = cap->busy[shard % BUSY_BUCKETS];
    while (b != NULL && b->shard != shard)
        b = b->next;
    return b == NULL;
}

bool cluster_see(struct cluster *c, mesh_bytes capability, struct cluster_sight *sight)
{
    struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL)
        return false;
    views_refresh(c, cap);
    if (!cap->any)
        return false;
    bool own = cap->registered && !cap->excluded;
    *sight = (struct cluster_sight){.strategy = cap->strategy,
                                    .place = own ? cap->own.place : NULL,
                                    .context = own ? cap->own.context : NULL,
                                    .shards = cap->shards,
                                    .nodes = cap->node_count,
                                    .held = cap->held,
                                    .disagree = cap->disagree};
    return true;
}

static int cluster_look_compare(const void *a, const void *b)
{
    return compare_names(*(const mesh_bytes *)a, *(const mesh_bytes *)b);
}

uint32_t cluster_nodes(struct cluster *c, mesh_bytes capability, mesh_bytes *names)
{
    struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL)
        return 0;
    views_refresh(c, cap);
    for (uint32_t i = 0; i < cap->node_count; i++)
        names[i] = member_name(c, cap->nodes[i]);
    if (cap->node_count > 0)
        qsort(names, cap->node_count, sizeof *names, cluster_look_compare);
    return cap->node_count;
}

/* Indexed by the other node's slot; the last element counts unknown nodes. */
struct cluster_look_sums {
    uint32_t in[CLUSTER_MEMBERS_MAX + 1], out[CLUSTER_MEMBERS_MAX + 1];
};

static void cluster_look_add_up(const struct cluster_cap *cap, struct cluster_look_sums *sums)
{
    memset(sums, 0, sizeof *sums);
    for (uint32_t shard = 0; shard < cap->row_count; shard++) {
        const struct cluster_row *row = &cap->rows[shard];
        uint16_t other = row->promise < CLUSTER_MEMBERS_MAX ? row->promise : CLUSTER_MEMBERS_MAX;
        sums->in[other] += row->state == ROW_CLAIMING;
        sums->out[other] += row->state == ROW_RELEASING;
    }
}

static mesh_bytes cluster_look_name_or_none(const struct cluster *c, uint16_t slot)
{
    return slot < c->member_count && c->members[slot].name != NULL ? member_name(c, slot) : (mesh_bytes){NULL, 0};
}

uint32_t cluster_moves(const struct cluster *c, struct cluster_move *moves, uint32_t max)
{
    struct cluster_look_sums *sums = must_calloc(1, sizeof *sums);
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        if (cap->claiming + cap->releasing == 0)
            continue;
        const mesh_bytes name = capability_name(cap), self = member_name(c, SELF);
        cluster_look_add_up(cap, sums);
        for (uint32_t slot = 0; slot <= CLUSTER_MEMBERS_MAX; slot++) {
            const mesh_bytes other = cluster_look_name_or_none(c, (uint16_t)slot);
            if (sums->in[slot] > 0 && count < max)
                moves[count++] = (struct cluster_move){name, other, self, sums->in[slot]};
            if (sums->out[slot] > 0 && count < max)
                moves[count++] = (struct cluster_move){name, self, other, sums->out[slot]};
        }
    }
    free(sums);
    return count;
}
