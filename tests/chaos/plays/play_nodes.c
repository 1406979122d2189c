/* Chaos scenarios in which nodes are killed or paused. See plays.h. */
#include "plays.h"

bool play_kill(struct run *r)
{
    bool done = true;
    while (r->step < r->steps && done) {
        const size_t i = play_next_node(r);
        run_change_from(r, CHANGE_LOSS, i, fleet_kill(&r->fleet, i));
        run_wait(r, PLAY_DOWN_MS);
        done = play_start_node(r, i);
    }
    return done;
}

/* Simulates the removal of a container: the node's connections close, and dials to its address get no answer. */
bool play_silent(struct run *r)
{
    while (r->step < r->steps) {
        const size_t i = play_next_node(r);
        if (!play_drop_inbound(r, i))
            return false;
        run_change_from(r, CHANGE_LOSS, i, fleet_kill(&r->fleet, i));
        play_watch(r, false);
        run_settled(r);
    }
    return true;
}

bool play_stop(struct run *r)
{
    while (r->step < r->steps) {
        const size_t i = play_next_node(r);
        run_change(r, CHANGE_LOSS, i);
        fleet_pause(&r->fleet, i);
        play_sustain_fault(r);
        fleet_resume(&r->fleet, i);
        play_recover(r);
    }
    return true;
}
