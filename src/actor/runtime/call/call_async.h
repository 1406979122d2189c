/* Asynchronous calls (mesh_call_async). The callback runs on the call's *home* worker, which is the caller's worker. If
 * the caller is a plain thread, the home is the worker chosen for the callee, so that only one worker is woken. */
#ifndef ACTOR_RUNTIME_CALL_CALL_ASYNC_H
#define ACTOR_RUNTIME_CALL_CALL_ASYNC_H

#include <mesh/call.h>
#include <mesh/trace.h>

struct coroutine;
struct message;
struct runtime;
struct worker;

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

#endif
