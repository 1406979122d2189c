/* Polls of the store, which refill the scheduler of due work (due.h) for the shards that this node holds.
 *
 * A poll lists the work up to DUE_HORIZON_MS ahead. It starts from the beginning, because a later save may be due
 * earlier. After a full page of overdue work it skips to the recent work, so that a backlog hides nothing that is due
 * now. It also skips the work that a full scheduler refuses. The skipped work is listed afterwards, a page after each
 * poll and whenever the scheduler runs short. That listing keeps its cursor through further polls and refusals, because
 * overdue rows may stay in the store and would keep it at the beginning.
 *
 * The polls and that listing run in one background job, which is retried after a failure. */
#ifndef ACTOR_DURABLE_DELIVERY_DUE_POLLS_H
#define ACTOR_DURABLE_DELIVERY_DUE_POLLS_H

#include "actor/runtime/scheduler/background.h"
#include "store/store.h"

/* The position of a listing. */
struct due_cursor {
    struct capability *capability;
    struct store_due last; /* the last result, whose names are in `names`; its due_ms is 0 if there is none */
    mesh_buf names;
};

/* The due work that no node can do. */
struct due_unserved {
    struct due_orphan *orphans; /* the unserved work, with one entry for each pair of capability and module */
    uint32_t count;
    uint64_t check_ns; /* the earliest time at which the store's capabilities are listed again */
    uint64_t later_ms; /* the Unix time of the next work in a capability that no node has, or UINT64_MAX */
};

/* The state of a node's polls. The atomic flags are sequentially consistent. Each is set before the job or the alarm
 * that clears it is requested. */
struct due_polls {
    struct runtime *runtime; /* constant */
    struct background job;
    struct background scan;  /* the search for posts that an older release saved with a time */
    _Atomic bool needs_poll; /* the next run of `job` polls, even if a backlog is being listed */
    _Atomic bool needs_scan; /* shards have arrived, so a scan follows the next poll */
    _Atomic bool is_paused;  /* the listing of the backlog waits for the scheduler to run short */

    /* Only the running job uses the following members. */
    struct due_unserved unserved;
    struct due_cursor backlog; /* the position in the backlog; its capability is NULL if none is being listed */
    bool repeats_backlog;      /* a poll has skipped work that the cursor may already have passed */
};

/* The struct must be zeroed before due_polls_init. due_polls_fini follows runtime_fini. */
void due_polls_init(struct due_polls *polls, struct runtime *rt);
void due_polls_fini(struct due_polls *polls);

#endif
