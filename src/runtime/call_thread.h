/* Calls from ordinary threads, which block until the outcome. */
#ifndef RUNTIME_CALL_THREAD_H
#define RUNTIME_CALL_THREAD_H

#include <stdint.h>

#include <mesh/call.h>

struct dispatch;
struct message;
struct runtime;
struct worker;

/* Makes a call on a thread that runs no worker of rt, and blocks it. latest_ns: when the call ends at the latest; 0: by
 * its own timeout. Errors of mesh_call; the result is set after MESH_OK, and where an error has a reason. */
int call_in_thread(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, mesh_result *result);

/* The answer to the call of a thread has been written. w: the running worker or NULL. */
void call_thread_wake(struct runtime *rt, struct worker *w, struct message *m);

#endif
