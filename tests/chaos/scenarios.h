/* Definitions of the chaos scenarios and of the guarantees that each one checks. */
#ifndef CHAOS_SCENARIOS_H
#define CHAOS_SCENARIOS_H

#include "run.h"

/* The optional guarantees of a scenario. Every scenario also guarantees that each call has an outcome, no update runs
 * twice, no refused update takes effect, no answer contradicts the recorded lifetimes, no program ends unasked, and no
 * duplicate process exists from 5 s after a fault on. */
struct guarantees {
    bool none_missing;     /* no acknowledged update is lost, whatever has failed */
    bool none_failed;      /* no call fails, and no acknowledged update is lost */
    bool never_doubled;    /* no duplicate process exists, even in the 5 s after a fault */
    bool linearizable;     /* reads and updates behave like those of a single counter */
    bool casts_in_order;   /* the load casts, and no cast overtakes another */
    bool checkpoints_stay; /* no answer has a value older than a checkpoint */
    bool never_superseded; /* no process answers after its successor has answered an update */
    /* From 5 s after a fault on, every call is served or refused within 2 s. At the end, every call is served. */
    bool prompt;
    bool minority_refuses;   /* during a partition, the nodes of the minority refuse calls */
    double moved_ratio_max;  /* the limit on moves relative to the minimum needed; 0: no limit */
    double outage_ms_max;    /* the limit on the 99th percentile of outages; 0: no limit */
    uint32_t service_ms_max; /* the time allowed to resume service after the promotion of a standby */
};

/* The size of a scenario. */
struct extent {
    size_t nodes;   /* the maximum number of nodes */
    size_t started; /* the nodes that run at the beginning */
    uint32_t steps;
};

/* Where the accounts keep their states. If there is a store, all nodes share one PostgreSQL. */
enum scenario_store { SCENARIO_IN_MEMORY, SCENARIO_SNAPSHOTS, SCENARIO_DURABLE };

struct scenario {
    const char *name;
    const char *about;
    enum stage_network network;
    enum scenario_store store;
    bool replicated;  /* PostgreSQL has a synchronous standby, and the load has keys, posts and reminders */
    bool pooled;      /* the primary and the standby each have a pgbouncer */
    bool quick;       /* always uses the short phases and the light load of --brief */
    bool hot;         /* the load mostly reads a few ids, and the first side of a partition shares a machine */
    bool steps_clock; /* the first node's wall clock is stepped */
    bool by_name;     /* the scenario runs only when it is named on the command line */
    bool majority;    /* the policy is `majority` of all nodes, not `available` */
    size_t callers;   /* the number of calling nodes: 1 or 2 */
    /* The full size, and the size for --brief. If brief.nodes is 0, --brief runs the scenario only on request, and then
     * at full size. */
    struct extent whole, brief;
    struct guarantees guarantees;
    /* Injects the faults while the load runs. On failure, prints the reason and returns false. */
    bool (*play)(struct run *r);
};

extern const struct scenario scenarios[];
extern const size_t scenario_count;

/* Runs a scenario. If the harness itself fails, prints why and returns false. Call run_fini on r in either case. */
bool scenario_play(const struct scenario *s, const struct run_options *options, struct run *r);

#endif
