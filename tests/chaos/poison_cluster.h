/* The nodes of the scenario `poison`: `mesh run` programs that are restarted when they die, as systemd would, and a
 * node of this program that keeps them under load. One thread drives it, by poison_cluster_tick. */
#ifndef CHAOS_POISON_CLUSTER_H
#define CHAOS_POISON_CLUSTER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "run.h"

enum { POISON_COUNTERS = 48, POISON_DEATHS_MAX = 128, POISON_PATIENCE_MS = 120000 };

struct poison_setup {
    const char *name;
    uint32_t nodes; /* a single node uses a file store, and several use PostgreSQL */
    bool crash_reports;
    uint32_t quarantine_ms; /* 0 selects the nodes' default */
    uint32_t restart_ms;
    uint32_t crowd; /* the number of extra idle processes with snapshots, which a crashed node must also hand off */
};

/* The outcomes that the load has observed. */
struct poison_counts {
    uint64_t calls, failed;
    uint64_t lost_durable, lost_plain; /* answered updates that a later reply lacks */
    uint64_t repeated;                 /* surplus updates in a reply, which were applied twice */
};

/* A process that the load calls. It has at most one call in flight. */
struct poison_counter {
    _Atomic bool busy; /* while set, the call's completion callback owns `error` and `value` */
    bool is_new;       /* `error` and `value` have not been counted yet */
    int error;
    int64_t value;
    int64_t known;  /* the value in the latest reply */
    int64_t unsure; /* calls that have failed since that reply, but may have been handled */
};

struct poison_cluster {
    struct run run; /* of its load generator, only the calling node is used */
    struct poison_setup setup;
    char store[RUN_FOLDER_SIZE + 16], quarantine_ms[16];
    const char *flags[5];
    uint64_t restart_ns[FLEET_MAX];   /* when to restart each node that has died */
    uint32_t dead[POISON_DEATHS_MAX]; /* pids of the nodes that have died by a signal */
    size_t death_count;
    struct poison_counter counters[POISON_COUNTERS];
    int64_t crowd_value; /* the expected value of each idle process (setup.crowd) */
    uint64_t turn, tick_ns;
    uint64_t stall_ns; /* the longest time between two ticks */
    struct poison_counts counts;
};

/* Starts the store and the nodes. On failure, prints why and returns false. Call poison_cluster_end in either case. */
bool poison_cluster_begin(struct poison_cluster *c, const struct run_options *options, const struct poison_setup *setup,
                          uint32_t workers);
void poison_cluster_end(struct poison_cluster *c);

/* Sleeps for a moment, continues the load, and restarts the nodes that have died. */
void poison_cluster_tick(struct poison_cluster *c);

/* Ticks until all nodes serve, and every counter has answered since. Returns false after POISON_PATIENCE_MS. */
bool poison_cluster_settle(struct poison_cluster *c);

/* Calls each idle process (setup.crowd) once, and counts the outcomes with those of the load. */
void poison_cluster_call_crowd(struct poison_cluster *c);

/* Calls a Poison process, and ticks until the outcome. Returns the error, and sets *value to the reply. */
int poison_cluster_call(struct poison_cluster *c, const char *id, const char *message, int64_t *value);

/* Returns the number of dead letters of a Poison process, or of any process if id is NULL. Returns -1 if no node
 * answers. */
int poison_cluster_dead_letters(struct poison_cluster *c, const char *id);

/* Returns whether this program or a node has been kept from running for a second or more. */
bool poison_cluster_was_slow(const struct poison_cluster *c);

#endif
