/* Steps that several chaos scenarios share, such as draining a node or waiting for the cluster to settle. See
 * plays.h. */
#include "plays.h"

enum {
    SETTLE_MS = 4500,
    SETTLE_QUICK_MS = 2500,
    FAULT_MS = 10000, /* how long a node is paused, or the cluster is partitioned */
    FAULT_QUICK_MS = 6000,
    WATCHED_MS = 7000,
    WATCHED_QUICK_MS = 3000,
    SAVE_MS = 500, /* the time that the store gets to save a checkpoint */
};

size_t play_first_node(const struct run *r)
{
    size_t i = 0;
    while (r->fleet.nodes[i].here)
        i++;
    return i;
}

size_t play_next_node(struct run *r)
{
    const size_t first = play_first_node(r);
    return first + r->step++ % (r->fleet.count - first);
}

/* ---- time -------------------------------------------------------------------------------------------------------- */

void play_settle(struct run *r)
{
    run_wait(r, r->quick ? SETTLE_QUICK_MS : SETTLE_MS);
}

void play_sustain_fault(struct run *r)
{
    run_wait(r, r->quick ? FAULT_QUICK_MS : FAULT_MS);
}

void play_watch(struct run *r, bool may_double)
{
    run_begin_stable_period(r, PLAY_HEALED_MS)->may_double = may_double;
    run_wait(r, PLAY_HEALED_MS + (r->quick ? WATCHED_QUICK_MS : WATCHED_MS));
    run_end_stable_period(r);
}

void play_recover(struct run *r)
{
    run_settled(r);
    play_watch(r, false);
}

/* ---- nodes ------------------------------------------------------------------------------------------------------- */

void play_drain_node(struct run *r, size_t node)
{
    run_change(r, CHANGE_LEAVE, node);
    fleet_drain(&r->fleet, node);
    play_settle(r);
    run_settled(r);
}

bool play_start_node(struct run *r, size_t node)
{
    run_change(r, CHANGE_JOIN, node);
    if (!fleet_start(&r->fleet, node))
        return false;
    play_settle(r);
    run_settled(r);
    return true;
}

void play_checkpoint(struct run *r)
{
    const struct load *l = &r->load;
    atomic_store(&r->load.checkpoints, true);
    run_wait(r, l->id_count * 1200 / l->options.rate); /* 1.2 rounds, so that every id is called */
    atomic_store(&r->load.checkpoints, false);
    run_wait(r, SAVE_MS);
}

/* ---- the network ------------------------------------------------------------------------------------------------- */

bool play_drop_inbound(struct run *r, size_t node)
{
    return stage_cut(&r->stage, UINT32_MAX, r->fleet.nodes[node].machine);
}

bool play_reset_node(struct run *r, size_t node)
{
    return stage_reset(&r->stage, r->fleet.nodes[node].machine, r->fleet.nodes[node].http.port);
}

static bool is_first_side(const struct run *r, size_t node)
{
    const size_t first = play_first_node(r);
    return node == 0 || (node >= first && node < first + PLAY_FIRST_SIDE_NODES);
}

bool play_cut_sides(struct run *r, bool both_ways)
{
    uint32_t first_side = 0;
    bool done = true;
    for (size_t i = 0; i < r->fleet.count; i++)
        first_side |= (uint32_t)is_first_side(r, i) << r->fleet.nodes[i].machine;
    for (size_t i = 0; i < r->fleet.count; i++) {
        if (is_first_side(r, i))
            done &= stage_cut(&r->stage, ~first_side, r->fleet.nodes[i].machine);
        else if (both_ways)
            done &= stage_cut(&r->stage, first_side, r->fleet.nodes[i].machine);
    }
    return done;
}
