/* Releasing a shard: its processes end, and their states are passed on for the shard's next holder.
 *
 * A release never waits for a handler. It reports at once which processes are busy, and their states follow when they
 * end. An idle process becomes busy if it takes long to end. The receiving node calls state_adopt. */
#ifndef ACTOR_STATE_RELEASE_H
#define ACTOR_STATE_RELEASE_H

#include "actor/runtime/state_ops.h"
#include "actor/state/version.h"
#include "base/util/threads/lock.h"

struct capability;
struct class;
struct runtime;
struct spare;

/* The callbacks of a release. They may run before release_shard returns, or on a worker that holds no lock. They must
 * not block. */
struct release_ops {
    /* Receives the state of a process that has ended, or was passivated in the node's memory. The state is valid during
     * the call. Its snapshot has data NULL if the process leaves none; `awake` may be set even then. */
    void (*snapshot)(void *context, const mesh_store_key *key, const struct saved_state *state);
    /* Reports a process that is in a handler, has deferred replies or fetches, or ends slowly. Its state follows. */
    void (*busy)(void *context, const mesh_store_key *key);
    /* Called when all states except those of busy processes have been passed on. May be NULL. */
    void (*idle)(void *context);
    /* Called last, when the shard has no processes left. */
    void (*finished)(void *context);
};

/* Ends the hold on a shard, and returns at once. Each process ends after the messages in its mailbox. In a cluster the
 * mailboxes close, and later requests are routed by the cluster. Thread-safe. */
void release_shard(struct runtime *rt, struct capability *cap, uint32_t shard, const struct release_ops *ops,
                   void *context);

/* Implements state_kinds.report_busy: reports the process of a release request as busy. */
void release_report_busy(const struct class *class, struct message *request);

/* These implement the operations release and refuse of struct state_ops. */
enum fate release_process(struct coroutine *c, struct actor *a, struct message *m, const struct process_ending *e);
void release_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m);

/* ---- Spare copies ----
 *
 * A crashed node keeps copies of the states that it hands over, and saves them in its store if no peer confirms in
 * time. They are not saved earlier, so that a store which hangs does not delay the hand-off. */

/* The list of copies. It is valid when zeroed, and needs no cleanup, since only a program about to end has copies. */
struct spares {
    struct spin lock; /* a leaf lock; guards the fields below */
    struct spare *first;
    uint32_t tasks; /* the number of tasks that are saving copies */
    bool saving;
};

/* Starts saving the copies, in tasks. Thread-safe. */
void spares_save(struct runtime *rt);

#endif
