/* Chaos scenarios with planned changes, in which no call may fail: nodes join, drain and restart. See plays.h. */
#include "plays.h"

enum {
    LATE_MS = 4000, /* how long a starting node's discovery gets no answer */
    FAST_S = 20,    /* how far the clock is ahead; longer than a restart takes */
    SLOW_S = 3600,
};

bool play_join(struct run *r)
{
    bool done = true;
    for (size_t i = play_first_node(r); i < r->fleet.count && done; i++) {
        if (r->fleet.nodes[i].pid != 0)
            continue;
        r->step++;
        done = play_start_node(r, i);
    }
    return done;
}

bool play_drain(struct run *r)
{
    for (size_t i = r->fleet.count - 1; r->step < r->steps; i--) {
        r->step++;
        play_drain_node(r, i);
    }
    return true;
}

static bool restart(struct run *r, size_t node)
{
    play_drain_node(r, node);
    return play_start_node(r, node);
}

bool play_rolling(struct run *r)
{
    bool done = true;
    while (r->step < r->steps && done)
        done = restart(r, play_next_node(r));
    return done;
}

/* All nodes but one leave. The last one must refuse to be drained, and keep serving. Then the others return. */
bool play_last(struct run *r)
{
    const size_t first = play_first_node(r);
    for (size_t i = r->fleet.count - 1; i > first; i--) {
        r->step++;
        play_drain_node(r, i);
    }
    if (fleet_drain_by_command(&r->fleet, first) != 1) {
        fprintf(stderr, "chaos: the last node has not refused to be drained\n");
        return false;
    }
    run_wait(r, 1000);
    return play_join(r);
}

/* A node restarts, and its packets are dropped for a while. It must not start to serve on its own. */
bool play_late(struct run *r)
{
    bool done = true;
    while (r->step < r->steps && done) {
        const size_t i = play_next_node(r);
        play_drain_node(r, i);
        for (size_t other = 0; other < r->fleet.count; other++)
            done &= stage_cut(&r->stage, 1u << r->fleet.nodes[i].machine, r->fleet.nodes[other].machine);
        run_change(r, CHANGE_JOIN, i);
        done = done && fleet_launch(&r->fleet, i);
        run_wait(r, LATE_MS);
        done = stage_heal(&r->stage) && done && fleet_await(&r->fleet, i, PLAY_READY_MS);
        play_settle(r);
        run_settled(r);
    }
    return done;
}

/* The first node saves under a clock that is ahead, is corrected, and restarts. Then it saves and restarts under a
 * clock that is behind. */
bool play_clock(struct run *r)
{
    const size_t node = play_first_node(r);
    r->step++;
    bool done = fleet_set_clock(&r->fleet, node, FAST_S);
    play_checkpoint(r);
    done = done && fleet_set_clock(&r->fleet, node, 0);
    run_wait(r, 1000);
    done = done && restart(r, node);
    r->step++;
    done = done && fleet_set_clock(&r->fleet, node, -SLOW_S);
    play_checkpoint(r);
    return done && restart(r, node);
}
