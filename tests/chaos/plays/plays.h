/* Fault injection for the chaos scenarios: one function per scenario, and the steps that they share.
 *
 * The fleet lists the calling nodes first, then n1, n2, ... Each change is followed by time to settle: shards are
 * rebalanced after the views have been stable for a second, and each process must then be called once to reveal its
 * location. A function that returns false has printed the reason on stderr. Main thread only. */
#ifndef CHAOS_PLAYS_H
#define CHAOS_PLAYS_H

#include "chaos/run.h"

enum {
    PLAY_DOWN_MS = 2000,   /* the time from a kill -9 to the restart */
    PLAY_HEALED_MS = 5000, /* the time that the cluster has to settle after a network change */
    PLAY_READY_MS = 100000,
    PLAY_FIRST_SIDE_NODES = 2,
    PLAY_DELAY_MS = 50, /* the delay of a slow link, in each direction */
};

/* ---- plays.c: shared steps ---- */

/* play_first_node returns the first serving node. play_next_node returns each serving node in turn, and counts one step
 * of the scenario. */
size_t play_first_node(const struct run *r);
size_t play_next_node(struct run *r);

void play_settle(struct run *r);

/* Waits for the duration of a fault. */
void play_sustain_fault(struct run *r);

/* Lets the cluster settle and then observes it, as one stable period. Use play_recover after a fault has ended. */
void play_watch(struct run *r, bool may_double);
void play_recover(struct run *r);

/* Each makes one planned change, and waits for the cluster to settle. */
void play_drain_node(struct run *r, size_t node);
bool play_start_node(struct run *r, size_t node);

/* Drops the packets that reach a node from any other. */
bool play_drop_inbound(struct run *r, size_t node);

bool play_reset_node(struct run *r, size_t node);

/* Partitions the first caller and the first two nodes from the rest. They receive nothing from the rest, and with
 * both_ways the rest receives nothing from them either. */
bool play_cut_sides(struct run *r, bool both_ways);

/* Makes every process save a checkpoint, and waits for the store. */
void play_checkpoint(struct run *r);

/* ---- play_planned.c ---- */

bool play_join(struct run *r);
bool play_drain(struct run *r);
bool play_rolling(struct run *r);
bool play_last(struct run *r);
bool play_late(struct run *r);
bool play_clock(struct run *r);

/* ---- play_nodes.c ---- */

bool play_kill(struct run *r);
bool play_silent(struct run *r);
bool play_stop(struct run *r);

/* ---- play_network.c ---- */

bool play_reset(struct run *r);
bool play_reset_return(struct run *r);
bool play_slow(struct run *r);
bool play_slow_kill(struct run *r);
bool play_partition(struct run *r);
bool play_one_way(struct run *r);
bool play_majority(struct run *r);
bool play_isolated(struct run *r);
bool play_partial(struct run *r);

/* ---- play_store.c ---- */

bool play_store_away(struct run *r);
bool play_store_storm(struct run *r);
bool play_store_slow(struct run *r);
bool play_snapshot_faults(struct run *r);
bool play_snapshot_majority(struct run *r);

/* ---- play_failover.c ---- */

/* Each step of this scenario plays one event of each kind. */
bool play_failover(struct run *r);

#endif
