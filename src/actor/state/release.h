/* Releasing a shard: its processes end, and their states are passed on for the shard's next holder.
 *
 * A release never waits for a handler. It reports at once which processes are busy, and their states follow when they
 * end. An idle process becomes busy if it takes long to end. The receiving node calls state_adopt. */
#ifndef ACTOR_STATE_RELEASE_H
#define ACTOR_STATE_RELEASE_H

#include "actor/runtime/state_ops.h"
#include "actor/state/saved.h"

struct capability;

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

/* Members of struct state_ops. */
enum fate release_process(struct coroutine *c, struct actor *a, struct message *m, const struct process_ending *e);
void release_refuse(struct runtime *rt, struct worker *w, const struct class *class, struct message *m);

#endif
