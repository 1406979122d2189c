/* Definitions of the chaos scenarios and of the guarantees that each one checks. */
#ifndef CHAOS_SCENARIOS_H
#define CHAOS_SCENARIOS_H

#include "run.h"

/* In all of them: every call has an outcome, no update runs twice, no refused update takes effect, no answer
 * contradicts the lives, no program ends by itself, and nothing is doubled from 5 s after a fault on. */
struct guarantees {
    bool none_missing;     /* no update that was acknowledged is missing afterwards, whatever has failed */
    bool none_failed;      /* no call fails; and the same */
    bool never_doubled;    /* also in the 5 s after it */
    bool linearizable;     /* reads and updates are those of a single counter */
    bool casts_in_order;   /* the load casts, and no cast overtakes another */
    bool checkpoints_stay; /* no answer falls behind a checkpoint */
    bool never_superseded; /* no process answers after its successor has answered an update */
    bool prompt; /* from 5 s after a fault on, every call is served or refused within 2 s, and at the end served */
    bool minority_refuses;   /* while nodes are cut from each other, those that are too few refuse */
    double moved_ratio_max;  /* 0: not promised */
    double outage_ms_max;    /* of 99 in 100; 0: not promised */
    uint32_t service_ms_max; /* after the promotion of a standby */
};

/* How much of it. */
struct extent {
    size_t nodes;   /* at most */
    size_t started; /* when it begins */
    uint32_t steps;
};

/* Where the states of the accounts are. All nodes share one PostgreSQL. */
enum scenario_store { SCENARIO_IN_MEMORY, SCENARIO_SNAPSHOTS, SCENARIO_DURABLE };

struct scenario {
    const char *name;
    const char *about;
    enum stage_network network;
    enum scenario_store store;
    bool replicated;  /* PostgreSQL has a synchronous standby, and the load has keys, posts and reminders */
    bool pooled;      /* each of these two servers has a pgbouncer */
    bool quick;       /* it has the short phases and the light load of --brief in any case */
    bool hot;         /* the load mostly reads a few ids, and the first side of a partition shares a machine */
    bool steps_clock; /* of the first node */
    bool by_name;     /* it is played only when it is named */
    bool majority;    /* the policy is `majority` of all nodes, not `available` */
    size_t callers;   /* nodes that call: 1 or 2 */
    struct extent whole, brief; /* brief without nodes: it is played whole, and only when it is asked for */
    struct guarantees guarantees;
    bool (*play)(struct run *r); /* under load. False: stderr says why */
};

extern const struct scenario scenarios[];
extern const size_t scenario_count;

/* Plays one. False: the harness itself has failed, and stderr says why. r is to be ended by run_fini in any case. */
bool scenario_play(const struct scenario *s, const struct run_options *options, struct run *r);

#endif
