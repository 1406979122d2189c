/* Chaos scenarios with faults of PostgreSQL and of the nodes that share it. See plays.h. */
#include <signal.h>

#include "plays.h"

enum { STORE_AWAY_MS = LOAD_TIMEOUT_MS + 2000, STORE_DELAY_MS = 150 };

/* Stops the server with a signal (database_stop), and restarts it after a while. */
static bool restart_store(struct run *r, int signal, uint32_t away_ms)
{
    database_stop(&r->database, signal);
    run_wait(r, away_ms);
    return database_start(&r->database);
}

/* Terminates all client connections of the server. */
static bool cut_store(struct run *r)
{
    return database_query(&r->database, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity"
                                        " WHERE pid<>pg_backend_pid() AND backend_type='client backend'") != NULL;
}

/* Plays four faults in turn: a clean shutdown of the server, an immediate one, the loss of all its connections, and an
 * outage longer than any timeout. */
bool play_store_away(struct run *r)
{
    while (r->step < r->steps) {
        const uint32_t kind = r->step++ % 4;
        run_change(r, CHANGE_SPLIT, 0);
        if (!(kind == 2 ? cut_store(r) : restart_store(r, kind == 1 ? SIGQUIT : SIGINT, kind == 3 ? STORE_AWAY_MS : 0)))
            return false;
        play_settle(r);
        run_settled(r);
    }
    return true;
}

/* While both sides of a partition serve, the store's connections are cut, the store crashes, and a node is killed. */
bool play_store_storm(struct run *r)
{
    while (r->step < r->steps) {
        const size_t i = play_next_node(r);
        run_change(r, CHANGE_SPLIT, 0);
        if (!play_cut_sides(r, true))
            return false;
        play_settle(r);
        if (!cut_store(r))
            return false;
        run_wait(r, PLAY_DOWN_MS);
        if (!restart_store(r, SIGQUIT, 0))
            return false;
        run_wait(r, PLAY_DOWN_MS);
        fleet_kill(&r->fleet, i);
        if (!stage_heal(&r->stage) || !fleet_start(&r->fleet, i))
            return false;
        play_recover(r);
    }
    return true;
}

/* Both sides of a partition serve the same processes, and the store's answers reach one side late. The other side
 * therefore often commits while an answer of "no change" is still in transit. */
bool play_store_slow(struct run *r)
{
    r->step++;
    run_change(r, CHANGE_SPLIT, 0);
    stage_delay(&r->stage, r->fleet.nodes[0].machine, STORE_DELAY_MS); /* the whole first side runs on this machine */
    if (!play_cut_sides(r, true))
        return false;
    play_settle(r);
    play_sustain_fault(r);
    if (!stage_heal(&r->stage))
        return false;
    run_settled(r);
    run_wait(r, PLAY_HEALED_MS);
    return true;
}

/* Saves a checkpoint of every process, kills and restarts a node, and then partitions the cluster. */
bool play_snapshot_faults(struct run *r)
{
    play_checkpoint(r);
    const size_t i = play_next_node(r);
    run_change_from(r, CHANGE_LOSS, i, fleet_kill(&r->fleet, i));
    run_wait(r, PLAY_DOWN_MS);
    return fleet_start(&r->fleet, i) && play_partition(r);
}

bool play_snapshot_majority(struct run *r)
{
    play_checkpoint(r);
    return play_majority(r);
}
