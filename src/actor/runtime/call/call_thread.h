/* Synchronous calls from plain threads, which block until the outcome. */
#ifndef ACTOR_RUNTIME_CALL_CALL_THREAD_H
#define ACTOR_RUNTIME_CALL_CALL_THREAD_H

#include <stdint.h>

#include <mesh/call.h>

struct dispatch;
struct message;
struct runtime;
struct worker;

/* Makes a blocking call from a thread that runs no worker of rt. latest_ns, unless 0, is the latest deadline. Fails
 * like mesh_call. The result is set after MESH_OK, and after errors that have a reason. */
int call_in_thread(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, mesh_result *result);

/* Wakes the thread that waits for the call m, whose reply has been written. w is the running worker or NULL. */
void call_thread_wake(struct runtime *rt, struct worker *w, struct message *m);

#endif
