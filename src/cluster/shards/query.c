/* Read-only queries of the cluster state machine, for routing and inspection. See cluster.h. */
#include <stdlib.h>

#include "base/util/bytes.h"
#include "cluster/shards/busy.h"
#include "cluster/shards/state.h"

mesh_bytes cluster_capability_name(const struct cluster *c, uint32_t index, bool *exists)
{
    *exists = index < c->capability_count;
    return *exists && c->capabilities[index]->view.any ? capability_name(c->capabilities[index])
                                                       : (mesh_bytes){NULL, 0};
}

bool cluster_is_ready(const struct cluster *c, uint16_t peer)
{
    return is_ready(c, peer);
}

bool cluster_needs_routing(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return (cap != NULL && shard < cap->record_count && cap->records[shard].flags & SHARD_PAUSED) ||
           c->rejoin.until_ms != 0 || !cluster_routes_uniformly(c, capability, shard);
}

bool cluster_is_releasing(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return cap != NULL && shard < cap->record_count && cap->records[shard].state == SHARD_RELEASING;
}

bool cluster_peer_has(const struct cluster *c, mesh_bytes capability, uint16_t peer)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return cap != NULL && linked(c, peer) && views_listed(c, cap, peer);
}

uint32_t cluster_count_peer_capabilities(const struct cluster *c, uint16_t peer)
{
    return c->members[peer].entry_count;
}

bool cluster_has_other_capability(const struct cluster *c, mesh_bytes capability)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (c->capabilities[i]->view.any && !bytes_equal(capability_name(c->capabilities[i]), capability))
            return true;
    return false;
}

mesh_bytes cluster_busy_node(const struct cluster *c, const struct cluster_key *key)
{
    const struct cluster_cap *cap = capability_find(c, key->capability);
    const uint16_t source = cap != NULL ? busy_source(cap, key) : NO_MEMBER;
    if (source == NO_MEMBER || source == SELF)
        return (mesh_bytes){NULL, 0};
    const uint16_t node = (*busy_find(cap, key))->node;
    return member_name(c, is_ready(c, node) ? node : source);
}

uint64_t cluster_start_epoch(const struct cluster *c, const struct cluster_key *key)
{
    const struct cluster_cap *cap = capability_find(c, key->capability);
    const bool held = cap != NULL && key->shard < cap->record_count && cap->records[key->shard].state == SHARD_HELD;
    return held && busy_source(cap, key) == NO_MEMBER ? cap->records[key->shard].epoch : 0;
}

bool cluster_routes_uniformly(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || cap->busy_remote + cap->busy_local == 0)
        return true;
    const struct busy *b = cap->busy[shard % BUSY_BUCKETS];
    while (b != NULL && b->shard != shard)
        b = b->next;
    return b == NULL;
}

bool cluster_get_view(struct cluster *c, mesh_bytes capability, struct cluster_view *view)
{
    const struct cluster_cap *cap = views_find(c, capability);
    if (cap == NULL || !cap->view.any)
        return false;
    bool own = capability_is_registered(cap) && !cap->view.excluded;
    *view = (struct cluster_view){.strategy = cap->view.strategy,
                                  .place = own ? cap->own.place : NULL,
                                  .context = own ? cap->own.context : NULL,
                                  .shards = cap->view.shards,
                                  .nodes = cap->view.node_count,
                                  .held = cap->held,
                                  .disagree = cap->view.disagree,
                                  .digest = cap->view.hash};
    return true;
}

uint32_t cluster_nodes(struct cluster *c, mesh_bytes capability, mesh_bytes *names)
{
    const struct cluster_cap *cap = views_find(c, capability);
    if (cap == NULL)
        return 0;
    for (uint32_t i = 0; i < cap->view.node_count; i++)
        names[i] = member_name(c, cap->view.nodes[i]);
    if (cap->view.node_count > 0)
        qsort(names, cap->view.node_count, sizeof *names, bytes_compare_items);
    return cap->view.node_count;
}

/* Counts of moving shards, indexed by the other node's slot; the last element counts unknown nodes. */
struct cluster_query_sums {
    uint32_t in[CLUSTER_MEMBERS_MAX + 1], out[CLUSTER_MEMBERS_MAX + 1];
};

static void cluster_query_count_moves(const struct cluster_cap *cap, struct cluster_query_sums *sums)
{
    memset(sums, 0, sizeof *sums);
    for (uint32_t shard = 0; shard < cap->record_count; shard++) {
        const struct shard_record *record = &cap->records[shard];
        uint16_t other = record->promise < CLUSTER_MEMBERS_MAX ? record->promise : CLUSTER_MEMBERS_MAX;
        sums->in[other] += record->state == SHARD_CLAIMING;
        sums->out[other] += record->state == SHARD_RELEASING;
    }
}

static mesh_bytes cluster_query_name_or_none(const struct cluster *c, uint16_t slot)
{
    return slot < c->member_count && c->members[slot].name != NULL ? member_name(c, slot) : (mesh_bytes){NULL, 0};
}

uint32_t cluster_moves(const struct cluster *c, struct cluster_move *moves, uint32_t max)
{
    struct cluster_query_sums *sums = must_calloc(1, sizeof *sums);
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        if (cap->claiming + cap->releasing == 0)
            continue;
        const mesh_bytes name = capability_name(cap), self = member_name(c, SELF);
        cluster_query_count_moves(cap, sums);
        for (uint32_t slot = 0; slot <= CLUSTER_MEMBERS_MAX; slot++) {
            const mesh_bytes other = cluster_query_name_or_none(c, (uint16_t)slot);
            if (sums->in[slot] > 0 && count < max)
                moves[count++] = (struct cluster_move){name, other, self, sums->in[slot]};
            if (sums->out[slot] > 0 && count < max)
                moves[count++] = (struct cluster_move){name, self, other, sums->out[slot]};
        }
    }
    free(sums);
    return count;
}

void cluster_read_health(const struct cluster *c, struct cluster_health *health)
{
    *health = (struct cluster_health){.boots = boot_delays_service(c),
                                      .quorum = c->peers.quorum,
                                      .nodes = members_count_voters(c),
                                      .majority_of = c->config.majority_of,
                                      .hold_ms = c->outage.hold_ms};
    for (uint32_t i = 0; i < c->capability_count && health->excluded.len == 0; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        const bool is_refuted = cap->proof.state.status == PROOF_REFUTED;
        if (cap->registration == REGISTRATION_ACTIVE && cap->outage.is_ceded)
            health->ceded = capability_name(cap);
        if (cap->registration != REGISTRATION_ACTIVE || !(cap->view.excluded || is_refuted))
            continue;
        health->excluded = capability_name(cap);
        health->for_beam = cap->refuses;
        health->for_store = is_refuted || views_differs_only_in_store(c, cap, SELF);
    }
}
