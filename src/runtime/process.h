/* What a process does with the messages that wait for it. Its start and end: process_life.h. */
#ifndef RUNTIME_PROCESS_H
#define RUNTIME_PROCESS_H

#include <stdbool.h>

#include <mesh/bytes.h>

#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/result.h"

/* Handles what waits for an actor: `first` before the rest, if not NULL. On c, the running coroutine, with the run
 * right, which ends here. */
void process_run(struct worker *w, struct coroutine *c, struct actor *a, struct message *first);

/* The rest is for the files process_*.c and the kinds of state (state_ops.h): a is the process that c runs. The worker
 * of c may have changed after each function that runs user code. */

/* Handles one message, and consumes it. False: the actor is gone, or stalled. */
bool process_handle(struct worker *w, struct coroutine *c, struct actor *a, struct message *m);

/* Returns m to the front of the mailbox. */
void process_put_back(struct coroutine *c, struct actor *a, struct message *m);

/* After a message was dropped: removes an actor that has not started and has no other message. False: it is gone. */
bool process_keep_or_remove(struct runtime *rt, struct worker *w, struct actor *a);

/* Runs the handler of a call, a cast or an info with `term`; or `conflict`, with the state that is given up. Returns
 * what it has returned. */
int process_run_handler(struct worker *w, struct coroutine *c, struct actor *a, struct message *m, mesh_term term);

/* Does what the handler of m asked for, and what its result rc stands for. m is consumed. False: the actor is gone. */
bool process_after_handler(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m, int rc);

/* Whether messages wait behind the one that is handled. */
static inline bool process_has_messages(const struct actor *a)
{
    return a->pending != NULL || atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_RUNNING;
}

/* Ends a stretch of user code, and releases what that has left of its results. */
static inline struct worker *process_after_user(struct coroutine *c)
{
    struct worker *w = user_end(c);
    if (c->results != NULL)
        result_release_tracked(w, c);
    return w;
}

#endif
