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
    uint32_t nodes; /* 1 has a file store, and more have PostgreSQL */
    bool crash_reports;
    uint32_t quarantine_ms; /* 0: the default */
    uint32_t restart_ms;
    uint32_t crowd; /* idle processes with snapshots, which a crashed node has to hand over too */
};

/* What the load has seen. */
struct poison_counts {
    uint64_t calls, failed;
    uint64_t lost_durable, lost_plain; /* answered updates that a later reply lacks */
    uint64_t repeated;                 /* updates that a reply has too many of */
};

/* An id of the load, which has one call at a time. */
struct poison_counter {
    _Atomic bool busy; /* the completion owns error and value, and then clears this */
    bool is_new;       /* they have not been counted yet */
    int error;
    int64_t value;
    int64_t known;  /* the value in the latest reply */
    int64_t unsure; /* failed calls since then, which may have been handled */
};

struct poison_cluster {
    struct run run; /* its load only lends the calling node */
    struct poison_setup setup;
    char store[RUN_FOLDER_SIZE + 16], quarantine_ms[16];
    const char *flags[5];
    uint64_t restart_ns[FLEET_MAX];   /* of a node that has died */
    uint32_t dead[POISON_DEATHS_MAX]; /* pids of the nodes that have died by a signal */
    size_t death_count;
    struct poison_counter counters[POISON_COUNTERS];
    int64_t crowd_value; /* of each of its counters */
    uint64_t turn, tick_ns;
    uint64_t stall_ns; /* the longest time between two ticks */
    struct poison_counts counts;
};

/* Starts the store and the nodes. False: stderr says why; poison_cluster_end all the same. */
bool poison_cluster_begin(struct poison_cluster *c, const struct run_options *options, const struct poison_setup *setup,
                          uint32_t workers);
void poison_cluster_end(struct poison_cluster *c);

/* Sleeps for a moment, continues the load, and restarts the nodes that have died. */
void poison_cluster_tick(struct poison_cluster *c);

/* Ticks until all nodes serve, and every counter has answered since. False: not within POISON_PATIENCE_MS. */
bool poison_cluster_settle(struct poison_cluster *c);

/* Calls each process of the crowd once, and counts the outcomes with those of the load. */
void poison_cluster_call_crowd(struct poison_cluster *c);

/* Calls a Poison process, and ticks until the outcome. Returns the error, and sets *value to the reply. */
int poison_cluster_call(struct poison_cluster *c, const char *id, const char *message, int64_t *value);

/* Returns the number of dead letters of a Poison process, or of any process if id is NULL; -1 if no node tells. */
int poison_cluster_dead_letters(struct poison_cluster *c, const char *id);

/* Whether this program or a node has been kept from running for a second or more. */
bool poison_cluster_was_slow(const struct poison_cluster *c);

#endif
