/* Lanes: how the capabilities of a node take turns on a worker, by the time that they use.
 *
 * A *lane* has one capability's work: its part of the run queue, its ready coroutines and its completions. The
 * program's own tasks have a lane too, and so have the node's services. The worker serves the *current* lane as it
 * would serve a whole node, and w->ready and w->completions are that lane's lists. The other lanes with work *wait*.
 *
 * Each lane counts the time that it has used. The worker changes to the waiting lane that has used least, once the
 * current one is WORKER_LANE_SLICE_NS ahead of it. A lane saves up at most WORKER_LANE_CREDIT_NS while it has no work.
 * So a quiet capability runs as soon as the running handler returns or suspends, and busy ones get equal time.
 *
 * A lane whose capability is held (overruns.h) is set aside with its work, and each poll checks whether it may return.
 *
 * A node with one capability uses no lanes, and pays one test wherever they would be consulted. Nor does a simulation
 * use them, because its clock stands still while handlers run.
 *
 * Only the worker's thread calls these functions, outside user code. */
#ifndef ACTOR_RUNTIME_SCHEDULER_WORKER_LANES_H
#define ACTOR_RUNTIME_SCHEDULER_WORKER_LANES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/containers/runq.h"
#include "base/util/hash_table.h"
#include "base/util/tree.h"

struct coroutine;
struct message;
struct route;
struct usage;
struct worker;

enum {
    WORKER_LANE_SLICE_NS = 20000,
    WORKER_LANE_CREDIT_NS = 1000000,
    WORKER_LANE_LOOK_NS = 4000,   /* how often a worker whose current lane has work checks the other lanes for work */
    WORKER_LANE_TURNS_NS = 50000, /* replaces TURNS_NS, since only a poll finds the messages of links and timers */
};

struct worker_lane {
    struct hash_node hashed;   /* in lanes.by_owner; must be first */
    const void *owner;         /* the capability, the runtime for its services, or NULL for the program */
    const struct usage *usage; /* the account of the owner if that is a capability; otherwise NULL */
    uint64_t used_ns;
    struct runq_lane queued;

    /* The remaining fields are unused while the lane is current. */
    bool waits;             /* the lane is in lanes.waiting or lanes.held */
    struct tree_node place; /* the lane's node in the tree lanes.waiting */
    struct worker_lane *next_held;
    struct coroutine *ready, **ready_tail;
    struct message *completions, **completions_tail;
    uint32_t streak;         /* the saved value of worker.streak */
    uint64_t queue_first_ns; /* the time that remained until worker.queue_first_ns when the worker left the lane */
};

/* A zeroed struct uses no lanes. */
struct worker_lanes {
    struct worker_lane *current; /* NULL while the worker uses no lanes */
    bool is_due;                 /* worker_lanes_arrange must run before any further handler */
    uint32_t read_turns;         /* worker.turns when the lanes last read the clock */
    uint64_t look_ns;            /* when to look for the work of other lanes */
    uint64_t since_ns;           /* the time up to which the current lane has been charged; 0 during a poll */
    uint64_t floor_ns;           /* the least used_ns of the lanes that have work. It never decreases */
    struct tree waiting; /* the waiting lanes, ordered by used_ns. A stealing worker may have emptied some of them */
    struct worker_lane *held;
    struct hash_table by_owner;
};

/* Whether a lane other than the current one may have work. */
static inline bool worker_lanes_have_more(const struct worker_lanes *l)
{
    return l->waiting.count > 0 || l->held != NULL;
}

/* Stops charging the current lane, and begins or ends the use of lanes. Call it at the start of each poll. */
void worker_lanes_on_poll(struct worker *w);

/* Frees the lanes that have no work. worker_lanes_fini frees all, when the worker has stopped. */
void worker_lanes_trim(struct worker *w);
void worker_lanes_fini(struct worker *w);

/* Whether the worker must return to coroutine_main before it runs more work of the current lane. */
bool worker_lanes_are_due(struct worker *w);

/* Makes the lane current whose turn it is. Returns false if the worker must first send its batched calls, or poll. */
bool worker_lanes_arrange(struct worker *w);

/* Makes a waiting lane current if it has a ready coroutine. For a worker that has no other coroutine to run on. */
void worker_lanes_find_ready(struct worker *w);

/* Whether the worker has work, but only that of held capabilities. It then naps, since it must not sleep or spin. */
bool worker_lanes_are_all_held(const struct worker *w);

/* Whether a call may run its callee at once, instead of queueing it in the callee's lane. */
bool worker_lanes_allow_direct(struct worker *w, const struct route *r);

/* These append a ready coroutine or a completion to its lane, and return true, unless that is the current lane. Like
 * worker_lanes_arrange, they need a worker that has lanes. */
bool worker_lanes_keep_ready(struct worker *w, struct coroutine *c);
bool worker_lanes_keep_completion(struct worker *w, struct message *m);

#endif
