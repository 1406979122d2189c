/* State of a running chaos scenario: its network, nodes and load generator, and the timeline of injected changes. */
#ifndef CHAOS_RUN_H
#define CHAOS_RUN_H

#include "cli/text/terminal.h"

#include "fleet.h"
#include "history.h"
#include "load.h"
#include "stage.h"
#include "support/database.h"

enum { RUN_CHANGES_MAX = 256, RUN_FOLDER_SIZE = 256, RUN_EVENT_KINDS_MAX = 16 };

struct run_options {
    const char *program, *module; /* the paths of `mesh` and of the shared object with the accounts */
    const char *durable;          /* the shared object with durable accounts, or NULL to skip their scenarios */
    const char *clock;            /* the library of wall_clock.h, or NULL if no clock is stepped */
    const char *folder;           /* the parent of each scenario's folder */
    bool brief;                   /* use fewer nodes, rounds and ids */
    bool timed;                   /* exceeding a time limit counts as a failure */
};

/* A period without injected changes, which begins at since_ns. The cluster must have settled by from_ns. */
struct stable_period {
    uint64_t since_ns, from_ns, until_ns;
    bool may_double; /* nodes that cannot reach each other may both serve */
};

/* The events of one kind, in a scenario that plays random ones. */
struct event_count {
    const char *name;
    uint32_t played, effective;
    uint32_t promotions, unserved; /* promotions of a standby, and those after which service did not resume in time */
    uint32_t service_ms_max;       /* the longest time from a promotion until every id had answered an update */
};

struct run {
    const struct run_options *options;
    char folder[RUN_FOLDER_SIZE];
    struct stage stage;
    struct fleet fleet;
    struct database database; /* the nodes' store; its folder is "" if there is none */
    struct database standby;  /* the initial standby; its folder is "" if there is none */
    char store[256];          /* the address that names both servers */
    struct load load;
    struct progress progress;
    const char *title;
    bool quick;           /* the phases are shortened */
    uint32_t step, steps; /* the position and length of the progress bar */

    struct change changes[RUN_CHANGES_MAX];
    size_t change_count;
    bool changing; /* the cluster has not yet settled after the last change */
    struct stable_period stable_periods[RUN_CHANGES_MAX];
    size_t stable_period_count;
    struct event_count events[RUN_EVENT_KINDS_MAX];
    size_t event_kinds;
};

/* Returns the value of MESH_TEST_SEED, or 0. */
uint32_t run_seed(void);

/* Returns the number of workers per node. That is MESH_TEST_WORKERS if it is set. Otherwise it cycles through 1, 2, 3,
 * 8 and 32 as `variant` or the seed grows. */
uint32_t run_workers(size_t variant);

/* The steps that set up a run. run_init comes first. run_database starts a database, and run_replicated_database one
 * with a synchronous standby. run_folder prepares the folder once all nodes are added. run_load joins the calling
 * nodes. On failure, each prints the reason and returns false. Call run_fini in either case. */
bool run_init(struct run *r, const struct run_options *options, const char *title, enum stage_network network,
              size_t machines, uint32_t workers);
bool run_database(struct run *r);
bool run_replicated_database(struct run *r, enum database_route way);
bool run_folder(struct run *r);
bool run_load(struct run *r, const struct load_options *load);
void run_fini(struct run *r);

/* Waits for `ms`, and meanwhile shows the progress and checks for nodes that have exited. */
void run_wait(struct run *r, uint32_t ms);

/* Records that a change to `node` begins now, or at from_ns. This ends the previous change. */
void run_change(struct run *r, enum change_kind kind, size_t node);
void run_change_from(struct run *r, enum change_kind kind, size_t node, uint64_t from_ns);

/* Records that the cluster has settled, which ends the last change. */
void run_settled(struct run *r);

/* Begins a stable period. The cluster must be settled from after_ms on, until run_end_stable_period. */
struct stable_period *run_begin_stable_period(struct run *r, uint32_t after_ms);
void run_end_stable_period(struct run *r);

#endif
