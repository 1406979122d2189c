/* The message loop of a process. For its start and end, see process_activation.h. */
#ifndef ACTOR_RUNTIME_PROCESS_PROCESS_H
#define ACTOR_RUNTIME_PROCESS_PROCESS_H

#include <stdbool.h>

#include <mesh/bytes.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/scheduler/coroutine.h"

/* Handles an actor's messages on the running coroutine c, beginning with `first` (may be NULL). The caller owns the
 * actor, and has lost ownership on return. */
void process_run(struct worker *w, struct coroutine *c, struct actor *a, struct message *first);

/* Returns the cause with which the MESSAGE_EXIT m ends a. The end of a linked process is *orderly*, and does not
 * interrupt a, if that process has only moved, been passivated or rolled back, or if its node stops. */
enum ending_cause process_exit_cause(const struct actor *a, const struct message *m);

/* Returns the first queued exit signal that will end the process, or NULL. Owner only. */
const struct message *process_find_exit(struct actor *a);

/* Returns the exit reason of a process that the MESSAGE_EXIT m ends. */
mesh_term process_exit_reason(const struct message *m, uint8_t space[MESSAGE_INLINE]);

/* Whether an exit reason is :normal, :shutdown or {:shutdown, _}. */
bool process_reason_is_normal(mesh_term reason);

/* The rest is for process_*.c and the implementations of state_ops.h. a is the process that c runs. Reload c->worker
 * after any function that runs user code. */

/* Refuses, diverts or delays m, or else dispatches it, in a step if the process is durable. Consumes m. */
enum fate process_admit(struct worker *w, struct coroutine *c, struct actor *a, struct message *m);

/* Starts the process if necessary, and handles and consumes a message that was admitted. */
enum fate process_dispatch(struct coroutine *c, struct actor *a, struct message *m);

/* Returns m to the front of the mailbox. */
void process_put_back(struct coroutine *c, struct actor *a, struct message *m);

/* Removes an actor that has not started and has no messages, after one was dropped. */
enum fate process_keep_or_remove(struct runtime *rt, struct worker *w, struct actor *a);

/* Runs the handler for m (a call, cast, info or conflict), passing `term` as the message, and returns its result. */
int process_run_handler(struct worker *w, struct coroutine *c, struct actor *a, struct message *m, mesh_term term);

/* Runs handle_call for a live client's call m, with the term that client_hooks.run has built from it. */
int process_run_client_call(struct coroutine *c, struct actor *a, struct message *m, mesh_term term);

/* Acts on the handler's result rc and on its requests, and consumes m. */
enum fate process_after_handler(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m, int rc);

/* Handles and consumes a signal (see IS_ORDINARY). */
enum fate process_handle_signal(struct runtime *rt, struct worker *w, struct coroutine *c, struct actor *a,
                                struct message *m);

/* Applies the queued changes to the links and monitors of an ending process, so that exactly the current ones get its
 * reason. The other messages stay in the mailbox, in order. fails_calls: queued calls get it too. Owner only. */
void process_take_relations(struct runtime *rt, struct worker *w, struct actor *a, bool fails_calls);

/* Answers a request of OTP's sys (sys.c). */
void sys_handle(struct mesh_process *self, mesh_from from, mesh_term request);

static inline bool process_has_messages(const struct actor *a)
{
    return a->pending != NULL || atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_RUNNING;
}

/* Re-enters the runtime after user code, and releases the results and the scratch that it left. */
static inline struct worker *process_after_user(struct coroutine *c)
{
    struct worker *w = user_end(c);
    if (((uintptr_t)c->results | (uintptr_t)c->scratch) != 0)
        result_release_tracked(w, c);
    return w;
}

/* Whether a process may be passivated. has_timed_out: as for state_ops.is_busy. Owner only. */
bool process_is_idle(struct runtime *rt, struct actor *a, bool has_timed_out);

#endif
