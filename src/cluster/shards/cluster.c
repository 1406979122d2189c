/* Top level of the cluster state machine (cluster.h): creation, clocks, the order of a run, and message dispatch. */
#include "cluster/shards/cluster.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/minmax.h"
#include "cluster/shards/state.h"

static uint32_t cluster_or_default(uint32_t ms, uint32_t otherwise)
{
    return ms != 0 ? ms : otherwise;
}

struct cluster *cluster_create(const struct cluster_config *config, uint64_t now_ms, uint64_t wall_ms)
{
    struct cluster *c = must_calloc(1, sizeof *c);
    c->config = *config;
    c->config.name = (mesh_bytes){NULL, 0};
    c->config.join_ms = cluster_or_default(config->join_ms, CLUSTER_JOIN_MS);
    c->config.claim_ms = cluster_or_default(config->claim_ms, CLUSTER_CLAIM_MS);
    c->config.window_bytes = cluster_or_default(config->window_bytes, CLUSTER_WINDOW_BYTES);
    c->config.boot_ms = cluster_or_default(config->boot_ms, CLUSTER_BOOT_MS);
    c->config.suspect_ms = cluster_or_default(config->suspect_ms, CLUSTER_SUSPECT_MS);
    c->config.message_bytes = cluster_or_default(config->message_bytes, MESH_TERM_MAX_BYTES);
    c->config.quiet_ms = cluster_or_default(config->quiet_ms, CLUSTER_QUIET_MS);
    c->now_ms = now_ms;
    c->wall_ms = wall_ms;
    c->rings = config->rings != NULL ? config->rings : &c->own_rings;
    c->dirty = true;
    members_init(c, config->name, config->creation);
    return c;
}

void cluster_destroy(struct cluster *c)
{
    if (c == NULL)
        return;
    actions_fini(c);
    handoff_fini(c);
    capabilities_free_all(c);
    members_fini(c);
    rings_fini(&c->own_rings);
    free(c);
}

uint64_t cluster_clock(struct cluster *c)
{
    uint64_t wall = c->wall_ms << 16;
    c->clock = wall > c->clock ? wall : c->clock + 1;
    return c->clock;
}

/* Advances the hybrid clock to a peer's value. Values from INT64_MAX upwards are ignored. */
void cluster_clock_seen(struct cluster *c, uint64_t clock)
{
    if (clock > c->clock && clock < INT64_MAX)
        c->clock = clock;
}

void cluster_begin(struct cluster *c, uint64_t now_ms, uint64_t wall_ms)
{
    assert(now_ms >= c->now_ms);
    uint64_t gap = now_ms - c->now_ms;
    c->now_ms = now_ms;
    c->wall_ms = wall_ms;
    if (gap > c->config.suspect_ms)
        members_suspect(c, gap);
}

void cluster_set_backlog(struct cluster *c, uint64_t age_ms)
{
    c->backlog_ms = age_ms;
}

void cluster_close(struct cluster *c)
{
    c->closed = c->dirty = true;
}

static void cluster_run_capability(struct cluster *c, struct cluster_cap *cap)
{
    for (uint16_t slot = 1; c->closed && slot < c->member_count; slot++)
        handoff_take_back(c, cap, NULL, slot);
    if (c->closed)
        conflicts_flush(c, cap);
    views_refresh(c, cap);
    plan_run(c, cap);
    claims_run(c, cap);
    backing_run(c, cap);
    heal_run(c, cap);
    conflicts_run(c, cap);
    c->dirty |= plan_has_next_batch(cap);
    grants_notify(c, cap);
    handoff_announce_orphans(c, cap);
    progress_run(c, cap);
}

void cluster_run(struct cluster *c)
{
    if (c->now_ms < cluster_wake_ms(c))
        return;
    /* A round may create more work, so it is repeated. Each round completes some work, so a few rounds suffice. */
    for (int round = 0; round < 4 && (round == 0 || c->dirty); round++) {
        c->dirty = false;
        c->wake_ms = UINT64_MAX;
        members_run(c);
        heal_check_rejoin(c);
        fencing_run(c);
        partial_run(c);
        proof_state_run(c);
        outage_run(c);
        capabilities_run(c); /* a changed table is sent before the claims that it causes */
        stamps_run(c);
        for (uint32_t i = 0; i < c->capability_count; i++)
            cluster_run_capability(c, c->capabilities[i]);
        for (uint16_t slot = 1; slot < c->member_count; slot++)
            if (c->members[slot].out.unsent != NULL)
                handoff_run(c, slot);
        for (uint32_t i = 0; i < c->capability_count; i++)
            pacing_run(c, c->capabilities[i]);
    }
    if (c->dirty)
        c->wake_ms = c->now_ms;
    c->idle_ms = c->now_ms + c->config.suspect_ms / 2; /* run even when idle, so as not to suspect a pause */
}

uint64_t cluster_wake_ms(const struct cluster *c)
{
    return c->dirty ? c->now_ms : min_u64(c->wake_ms, c->idle_ms);
}

/* While a peer's links differ from ours, routes can change as time passes (partial.c), so the state is not steady. */
bool cluster_is_steady(const struct cluster *c)
{
    return !c->dirty && c->now_ms < c->wake_ms && c->links.differing == 0 && c->links.unlinked_count == 0;
}

/* Handles a message that carries one set of shards. It is ignored if the sender has another shard count. */
static int cluster_receive_set(struct cluster *c, uint16_t peer, const struct cluster_message *m)
{
    LOCAL_SHARDS(set);
    const bool needs_records = m->op == OP_HOLD || m->op == OP_HURRY || m->op == OP_YIELD;
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    if (cap != NULL && needs_records) {
        views_refresh(c, cap);
        views_records(cap);
    }
    if (!capability_fits(cap, m))
        return MESH_OK;
    if (shards_read(message_bytes(m, F_SET), cap->record_count, &set) != MESH_OK)
        return MESH_EBADTERM;
    if (m->op == OP_HOLD) /* if a claim has timed out, this node may hold the same shards; the merge resolves that */
        capabilities_merge_holds(c, cap, &set, peer, message_number(m, F_CLOCK));
    else if (m->op == OP_HURRY)
        grants_receive_hurry(c, cap, &set, peer);
    else if (m->op == OP_YIELD)
        grants_receive_yield(c, cap, &set, peer);
    else if (m->op == OP_BACKS)
        backing_receive(c, cap, &set, peer);
    else if (m->op == OP_KEEP)
        capabilities_receive_keep(c, cap, &set, peer);
    else
        orphans_await(c, cap, &set, peer);
    return MESH_OK;
}

static int (*const cluster_handlers[OP_COUNT])(struct cluster *c, uint16_t peer, const struct cluster_message *m) = {
    [OP_HELLO] = capabilities_receive_hello,
    [OP_TABLE] = capabilities_receive_table,
    [OP_LINKS] = members_receive_links,
    [OP_LIST] = members_receive_list,
    [OP_CLAIM] = grants_receive_claim,
    [OP_GRANT] = claims_receive_grant,
    [OP_AGAIN] = claims_receive_again,
    [OP_HOLD] = cluster_receive_set,
    [OP_YIELD] = cluster_receive_set,
    [OP_BACKS] = cluster_receive_set,
    [OP_KEEP] = cluster_receive_set,
    [OP_LEFT] = cluster_receive_set,
    [OP_PARCEL] = handoff_receive,
    [OP_FETCH] = busy_receive,
    [OP_STILL] = busy_receive,
    [OP_ACK] = handoff_receive_ack,
    [OP_PROBE] = members_receive_probe,
    [OP_PROVE] = stamps_receive_prove,
    [OP_PROOF] = stamps_receive_proof,
    [OP_PIECE] = handoff_receive_piece,
    [OP_HURRY] = cluster_receive_set,
};

int cluster_receive(struct cluster *c, uint16_t peer, mesh_bytes bytes)
{
    struct cluster_message m;
    if (!linked(c, peer) || c->members[peer].kind != CLUSTER_C)
        return MESH_EBADTERM;
    if (c->members[peer].is_refused)
        return MESH_OK;
    int error = message_read(bytes, &m);
    if (error)
        return error == MESH_ENOMATCH ? MESH_OK : error;
    if (message_has(&m, F_CLOCK))
        cluster_clock_seen(c, message_number(&m, F_CLOCK));
    if (message_has(&m, F_NOW))
        members_update_delay(c, peer, message_number(&m, F_NOW), message_number(&m, F_CLOCK));
    if (m.op == OP_HELLO && m.version != MESSAGE_HELLO_VERSION)
        return MESH_EBADTERM;
    /* Only a probe may precede the hello. A version below the agreed one is valid: the peer may not have our hello. */
    if (m.op != OP_HELLO && m.op != OP_PROBE && (!is_ready(c, peer) || m.version > c->members[peer].version))
        return MESH_EBADTERM;
    if (m.op == OP_CLAIM || m.op == OP_HOLD)
        boot_note_claim(c);
    partition_receive(c, peer, &m);
    return c->closed && (m.op == OP_PARCEL || m.op == OP_PIECE) ? MESH_OK : cluster_handlers[m.op](c, peer, &m);
}

bool cluster_is_serving(const struct cluster *c)
{
    return !c->pause.suspect && c->peers.quorum && !boot_is_revoked(c);
}

uint64_t cluster_epoch(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    bool held = cap != NULL && shard < cap->record_count && cap->records[shard].state == SHARD_HELD;
    return held ? cap->records[shard].epoch : 0;
}

const struct ring *cluster_ring(struct cluster *c, mesh_bytes capability)
{
    struct cluster_cap *cap = capability_find(c, capability);
    return cap != NULL ? views_ring(c, cap) : NULL;
}

mesh_bytes cluster_holder(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || shard >= cap->record_count || cap->records[shard].promise == NO_MEMBER)
        return (mesh_bytes){NULL, 0};
    return member_name(c, cap->records[shard].promise);
}

bool cluster_peer(const struct cluster *c, mesh_bytes name, uint16_t *peer)
{
    uint16_t slot = member_find(c, name);
    if (slot == NO_MEMBER || (slot != SELF && !linked(c, slot)))
        return false;
    *peer = slot;
    return true;
}

mesh_bytes cluster_name(const struct cluster *c, uint16_t peer)
{
    return peer == SELF || linked(c, peer) ? member_name(c, peer) : (mesh_bytes){NULL, 0};
}

void cluster_read_stats(const struct cluster *c, struct cluster_stats *stats)
{
    *stats = (struct cluster_stats){.linked = c->peers.ready,
                                    .synced = c->links.synced,
                                    .joins = origin_is_joining(c),
                                    .boots = boot_delays_service(c),
                                    .claims = c->totals.claims,
                                    .claims_forced = c->totals.claims_forced,
                                    .conflicts = c->totals.conflicts,
                                    .delivered = c->totals.delivered};
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        stats->capabilities += cap->view.any;
        stats->held += cap->held;
        stats->claiming += cap->claiming;
        stats->releasing += cap->releasing;
        stats->awaited += cap->busy_remote;
    }
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        stats->handoffs_queued += c->members[slot].out.count;
}
