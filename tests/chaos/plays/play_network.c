/* Chaos scenarios with network faults between running nodes: resets, delays and partitions. See plays.h. */
#include <assert.h>
#include <string.h>

#include "plays.h"

enum {
    RESET_MS = 500,                         /* the time between two resets of connections */
    SLOW_RESET_MS = 20 * PLAY_DELAY_MS,     /* the same on slow links, where resuming takes four round trips */
    SLOW_HANDSHAKE_MS = 12 * PLAY_DELAY_MS, /* the time from a node's start until its slow links are up */
    RELINK_MS = 3000,                       /* the time that two nodes need to find each other again */
    PARTIAL_NODES = 5,
};

/* ---- resets and delay -------------------------------------------------------------------------------------------- */

/* Resets all connections of each node in turn. Every node keeps running. */
static bool reset_in_turn(struct run *r, uint32_t pause_ms)
{
    while (r->step < r->steps) {
        const size_t i = play_next_node(r);
        run_change(r, CHANGE_SPLIT, 0);
        if (!play_reset_node(r, i))
            return false;
        run_wait(r, pause_ms);
    }
    return true;
}

bool play_reset(struct run *r)
{
    return reset_in_turn(r, RESET_MS);
}

static void slow_down(struct run *r)
{
    for (size_t m = 0; m < r->stage.machines; m++)
        stage_delay(&r->stage, m, PLAY_DELAY_MS);
}

/* A node is drained and comes back, and its connections are reset during its handshakes, later in each step. The delay
 * makes the handshakes long enough to be hit. */
bool play_reset_return(struct run *r)
{
    bool done = true;
    slow_down(r);
    while (r->step < r->steps && done) {
        const size_t i = play_next_node(r);
        run_change(r, CHANGE_LEAVE, i);
        fleet_drain(&r->fleet, i);
        run_change(r, CHANGE_JOIN, i);
        done = fleet_launch(&r->fleet, i);
        run_wait(r, SLOW_HANDSHAKE_MS * r->step / r->steps + run_seed() % PLAY_DELAY_MS);
        done = done && play_reset_node(r, i) && fleet_await(&r->fleet, i, PLAY_READY_MS);
        run_wait(r, RESET_MS);
    }
    play_settle(r);
    run_settled(r);
    return done;
}

bool play_slow(struct run *r)
{
    slow_down(r);
    if (!play_join(r))
        return false;
    play_drain_node(r, play_first_node(r));
    return play_start_node(r, play_first_node(r)) && reset_in_turn(r, SLOW_RESET_MS);
}

bool play_slow_kill(struct run *r)
{
    slow_down(r);
    return play_kill(r);
}

/* ---- partitions -------------------------------------------------------------------------------------------------- */

static bool split(struct run *r, bool both_ways)
{
    while (r->step < r->steps) {
        r->step++;
        run_change(r, CHANGE_SPLIT, 0);
        if (!play_cut_sides(r, both_ways))
            return false;
        play_sustain_fault(r);
        if (!stage_heal(&r->stage))
            return false;
        play_recover(r);
    }
    return true;
}

bool play_partition(struct run *r)
{
    return split(r, true);
}

bool play_one_way(struct run *r)
{
    return split(r, false);
}

/* Partitions the cluster. From 5 s after the cut, only one side may serve, and healing the cut must not change that. */
bool play_majority(struct run *r)
{
    while (r->step < r->steps) {
        r->step++;
        run_change(r, CHANGE_SPLIT, 0);
        if (!play_cut_sides(r, true))
            return false;
        run_begin_stable_period(r, PLAY_HEALED_MS);
        play_sustain_fault(r);
        if (!stage_heal(&r->stage))
            return false;
        run_settled(r);
        run_wait(r, PLAY_HEALED_MS);
        if (!r->quick)
            play_settle(r);
        run_end_stable_period(r);
    }
    return true;
}

/* Resets a node's connections, and drops all packets to it. The node must notice that it has no majority. */
bool play_isolated(struct run *r)
{
    const size_t i = play_next_node(r);
    run_change(r, CHANGE_LOSS, i);
    if (!play_drop_inbound(r, i) || !play_reset_node(r, i))
        return false;
    play_watch(r, false);
    if (!stage_heal(&r->stage))
        return false;
    run_settled(r);
    play_settle(r);
    return true;
}

/* ---- partial cuts ------------------------------------------------------------------------------------------------ */

/* Cuts the links between the given pairs of nodes, and heals all others. "12 04" cuts n1 from n2, and the caller (0)
 * from n4. */
static bool cut_pairs(struct run *r, const char *pairs)
{
    uint32_t unheard[PARTIAL_NODES] = {0};
    bool done = true;
    assert(r->fleet.count == PARTIAL_NODES);
    for (size_t at = 0; at < strlen(pairs); at += 3) {
        const int a = pairs[at] - '0', b = pairs[at + 1] - '0';
        unheard[a] |= 1u << r->fleet.nodes[b].machine;
        unheard[b] |= 1u << r->fleet.nodes[a].machine;
    }
    run_change(r, CHANGE_SPLIT, 0);
    for (size_t i = 0; i < PARTIAL_NODES; i++)
        done &= stage_cut(&r->stage, unheard[i], r->fleet.nodes[i].machine);
    return done;
}

/* Plays a sequence of partial cuts without healing in between. A shorter run plays only the last ones. */
bool play_partial(struct run *r)
{
    static const struct {
        const char *pairs;
        bool watched;
    } phases[] = {
        {"12 02 14", true},    /* n2 can take over shards of n1, with the consent of n4 */
        {"12 02", false},      /* n1 reaches n4 again */
        {"12 02 13", true},    /* n1 loses n3, so that n1 and n2 each reach a majority */
        {"13 14 23 24", true}, /* the caller reaches two sides that cannot reach each other */
    };
    const size_t count = sizeof phases / sizeof phases[0];
    assert(r->steps <= count);
    for (size_t i = count - r->steps; i < count; i++) {
        r->step++;
        if (!cut_pairs(r, phases[i].pairs))
            return false;
        if (phases[i].watched)
            play_watch(r, r->fleet.majority_of == 0);
        else
            run_wait(r, RELINK_MS);
    }
    if (!stage_heal(&r->stage))
        return false;
    play_recover(r);
    return true;
}
