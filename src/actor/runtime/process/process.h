/* The message loop of a process. For its start and end, see process_activation.h. */
#ifndef ACTOR_RUNTIME_PROCESS_PROCESS_H
#define ACTOR_RUNTIME_PROCESS_PROCESS_H

#include <stdbool.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/scheduler/coroutine.h"

/* Handles an actor's messages on the running coroutine c, beginning with `first` (may be NULL). The caller owns the
 * actor, and has lost ownership on return. */
void process_run(struct worker *w, struct coroutine *c, struct actor *a, struct message *first);

/* Whether the MESSAGE_EXIT m tells a of the *orderly* end of a linked process, which means that this process has only
 * moved, was passivated or rolled back, or that its node has stopped. :noproc counts too, since a new link may have
 * just missed such an end. An orderly end does not interrupt a's handler. Any thread. */
bool process_exit_is_orderly(const struct actor *a, const struct message *m);

/* Returns the cause for which the MESSAGE_EXIT m ends the process a. Owner only. */
enum ending_cause process_exit_cause(struct actor *a, const struct message *m);

/* Whether the MESSAGE_EXIT m has come over a link that a still has, or that could not be made. Owner only. */
bool process_exit_is_linked(const struct actor *a, const struct message *m);

/* Returns the first queued exit signal that will end the process, or NULL. Owner only. */
const struct message *process_find_exit(struct actor *a);

/* Returns the exit reason of a process that the MESSAGE_EXIT m ends. */
mesh_term process_exit_reason(const struct message *m, uint8_t space[MESSAGE_INLINE]);

/* Whether an exit reason is :normal, :shutdown or {:shutdown, _}. */
bool process_reason_is_normal(mesh_term reason);

/* The remaining functions are for process_*.c and the implementations of state_ops.h. In each, a is the process that c
 * runs. Read c->worker again after any function that runs user code. */

/* Consumes m: refuses, reroutes or delays it, or else dispatches it (within a step, if the process is durable). */
enum fate process_admit(struct worker *w, struct coroutine *c, struct actor *a, struct message *m);

/* Starts the process if necessary, and handles and consumes a message that was admitted. */
enum fate process_dispatch(struct coroutine *c, struct actor *a, struct message *m);

/* Returns m to the front of the mailbox. */
void process_put_back(struct coroutine *c, struct actor *a, struct message *m);

/* Removes the actor if it has not started and has no more messages. Call it after dropping a message. */
enum fate process_keep_or_remove(struct runtime *rt, struct worker *w, struct actor *a);

/* Runs the handler for m (a call, cast, info or conflict), passing `term` as the message, and returns its result. */
int process_run_handler(struct worker *w, struct coroutine *c, struct actor *a, struct message *m, mesh_term term);

/* Runs handle_call for a live client's call m, with the term that client_hooks.run has built from it. */
int process_run_client_call(struct coroutine *c, struct actor *a, struct message *m, mesh_term term);

/* Acts on the handler's result rc and on its requests, and consumes m. */
enum fate process_after_handler(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m, int rc);

/* Handles and consumes a signal, which is any message without the trait IS_ORDINARY. */
enum fate process_handle_signal(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                                struct message *m);

/* Applies the link and monitor changes that are queued at an ending process, so that the right processes are notified
 * of its end. Other messages stay queued, in order. fails_calls is set if the queued calls are about to fail. */
void process_take_relations(struct runtime *rt, struct worker *w, struct actor *a, bool fails_calls);

static ON_PATH bool process_has_messages(const struct actor *a)
{
    return a->pending != NULL || atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_RUNNING;
}

/* Re-enters the runtime after user code, and frees the call results and scratch memory that the code has left. */
static ON_PATH struct worker *process_after_user(struct coroutine *c)
{
    struct worker *w = user_end(c);
    if (((uintptr_t)c->results | (uintptr_t)c->scratch) != 0)
        result_release_tracked(w, c);
    return w;
}

/* Whether a process may be passivated. Set has_timed_out if the only reason is its idle timeout. Owner only. */
bool process_is_idle(struct runtime *rt, struct actor *a, bool has_timed_out);

#endif
