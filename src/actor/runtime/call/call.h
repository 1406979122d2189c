/* Calls and casts, to a process by id or to a server by pid or name. */
#ifndef ACTOR_RUNTIME_CALL_CALL_H
#define ACTOR_RUNTIME_CALL_CALL_H

#include <stdint.h>

#include <mesh/call.h>
#include <mesh/trace.h>

struct coroutine;
struct dispatch;
struct message;
struct offer_waiter;
struct route;
struct route_obstacle;
struct runtime;
struct worker;

/* The target of a call or cast to a server: a pid, or a name that is registered on another node. */
struct call_server {
    uint64_t number;     /* the number in a local server's pid; 0 if the server is remote */
    const mesh_pid *pid; /* NULL if the server is addressed by name and node */
    mesh_bytes name, node;
    mesh_term message;
    const mesh_trace *trace;     /* the trace context of a cast, or NULL */
    struct offer_waiter *waiter; /* for a cast that waits for room (offer.h); if number is 0, the sender only sleeps */
};

/* Returns the node of a remote server. */
static inline mesh_bytes call_server_node(const struct call_server *to)
{
    return to->pid != NULL ? mesh_str(to->pid->node) : to->node;
}

/* Implements mesh_call for validated arguments, in user code on any thread. Suspends a handler or task, and blocks any
 * other thread. Always sets the result. Fails like mesh_call, or with MESH_EMOVED if the shard is not held. */
int call_run(struct runtime *rt, const mesh_request *request, mesh_result *result);

/* The fast path of call_run, in three inlined steps, so that a typed caller can read the reply without a result.
 *
 * call_find_caller returns the running coroutine, if that is a handler or task of rt that may call without further
 * checks, or else NULL. After a successful worker_enter, call_exchange makes its call; the arguments are those of
 * dispatch_make_call. One of the last two functions then returns to user code. */
struct call_outcome {
    struct coroutine *caller;
    /* The call's message, with the reply and the caller's reference; NULL if the call has ended without an answer. */
    struct message *answer;
    int error;
};

struct coroutine *call_find_caller(const struct runtime *rt);
struct call_outcome call_exchange(struct coroutine *c, const mesh_request *to, const char *module, mesh_term body,
                                  mesh_buf *holder);
int call_end_with_result(struct call_outcome outcome, mesh_result *result); /* returns outcome.error */
void call_end_without_result(struct call_outcome outcome);                  /* requires outcome.answer, and frees it */

/* Starts a process without calling it, and links it to the local process `parent` unless that is 0. start_epoch is
 * as in struct route. The result has the new pid. Otherwise like call_run. */
int call_start(struct runtime *rt, const mesh_request *request, uint64_t start_epoch, uint64_t parent,
               mesh_result *result);

/* Ends the process of an id and deletes its saved state, even an unreadable one, so that the next message runs init. A
 * passivated process is not started, and a durable one keeps what mesh_forget keeps. Besides call_run's errors, it
 * returns MESH_EMOVED (retry at another node), MESH_ENOTSAVED (the state changed meanwhile), or MESH_EINVAL (the module
 * saves no state, or the store has no `forget`). */
int call_forget(struct runtime *rt, const mesh_request *request);

/* Makes a local durable process apply the edit in the payload (actor/durable/delivery/letter_edits.h), without starting
 * its module. Fails like call_forget, or with MESH_ENOTDURABLE. *result must be empty; the caller releases it. */
int call_edit(struct runtime *rt, const mesh_request *request, mesh_result *result);

/* Like call_run, but calls a server by pid or name. timeout_ms has the same meaning as in a mesh_request. */
int call_server_run(struct runtime *rt, const struct call_server *to, uint32_t timeout_ms, mesh_result *result);

/* Runs fn(arg), which calls another node of the program, on a helper thread. Before that, sets *deadline_ns to the
 * deadline that the calls inherit, or 0. Call it inside the runtime. Fails like task_block, or with MESH_ESTOPPING. */
int call_block_for_other_node(struct worker *w, struct coroutine *c, void (*fn)(void *arg), void *arg,
                              uint64_t *deadline_ns);

/* ---- call_ahead.c: calls that are sent ahead ---- */

/* The two halves of a call of the handler or task on c, for call_all.h. Both are called in its user code.
 *
 * call_send_ahead sends a call with this deadline (0: none), and sets *r. Unless it fails, call_await_sent must follow,
 * which ends like call_run. *number is 0 at first, and then shared by all calls that c has sent ahead. */
int call_send_ahead(struct coroutine *c, const struct dispatch *d, uint64_t deadline_ns, uint64_t *number,
                    struct route *r);
int call_await_sent(struct coroutine *c, uint64_t number, const struct route *r, mesh_result *result);

/* ---- call_cast.c: casts ---- */

/* call_cast casts to an id, and call_server_cast to a pid or name. User code on any thread may call them, and they
 * never wait. After an error, *obstacle (may be NULL) tells whether something was full, and what. */
int call_cast(struct runtime *rt, const mesh_request *request, struct route_obstacle *obstacle);
int call_server_cast(struct runtime *rt, const struct call_server *to);

/* Sends an accepted cast (backlog.h) from inside the runtime, so the caller must count an error as a discard. w is the
 * running worker (after worker_enter), or NULL. trace may be NULL. */
int call_cast_traced(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace);

/* Like call_cast_traced, for a durable step that has already asked routing.admit_cast. A full link does not refuse this
 * cast. */
int call_cast_of_step(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace);

/* ---- call_async.c: asynchronous calls (mesh_call_async) ----
 *
 * The callback runs on the call's *home* worker, which is the caller's worker. If the caller is a plain thread, the
 * home is the worker chosen for the callee, so that only one worker is woken. */

/* The most asynchronous calls in flight. Mailboxes do not bound them, because a process may defer its replies. */
enum { CALL_ASYNC_MAX = 1 << 22 };

/* Implements mesh_call_async for validated arguments. After an error, done is not called. */
int call_async(struct runtime *rt, const mesh_request *request, mesh_done_fn done, void *context);
/* Like call_async, from inside the runtime. w is the running worker (after worker_enter); w and trace may be NULL. */
int call_async_on(struct runtime *rt, struct worker *w, const mesh_request *request, const mesh_trace *trace,
                  mesh_done_fn done, void *context);

/* Handles the reply to an asynchronous call, on its home worker. */
void call_async_answered(struct worker *w, struct message *m);

/* Runs the callback of w's oldest completed asynchronous call, on the running coroutine c. */
void call_async_complete(struct worker *w, struct coroutine *c);

/* ---- call_thread.c: calls from plain threads, which block until the outcome ---- */

/* Makes a blocking call from a thread that runs no worker of rt. latest_ns, unless 0, is the latest deadline. Fails
 * like mesh_call. The result is set after MESH_OK, and after errors that have a reason. */
int call_in_thread(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, mesh_result *result);

/* The two halves of call_in_thread. If the first succeeds, the second must follow. */
int call_thread_send_ahead(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, struct route *r);
int call_thread_await_sent(struct runtime *rt, const struct route *r, mesh_result *result);

/* Keeps a call behind the unsent messages of a durable step, and may wait for them. The call is made by the blocking
 * function for which the coroutine `blocked` waits. Errors: MESH_ECONTEXT, MESH_ETIMEOUT. */
int call_admit_blocking(struct runtime *rt, const struct coroutine *blocked, const struct dispatch *d);

/* Wakes the thread that waits for the call m, whose reply has been written. w is the running worker or NULL. */
void call_thread_wake(struct runtime *rt, struct worker *w, struct message *m);

#endif
