/* Calls to many processes at once, which need no stack of their own.
 *
 * The caller *sends ahead* one ordinary call for each request, and then waits for each in turn, as if it had just made
 * it. So deadlines, exit signals, deadlock detection and the order behind a durable step are those of mesh_call. */
#ifndef ACTOR_RUNTIME_CALL_CALL_ALL_H
#define ACTOR_RUNTIME_CALL_CALL_ALL_H

#include "actor/runtime/call/call.h"

/* Both functions run as user code of the caller or of its blocking function, in the order of i. Neither may suspend. */
struct call_all {
    size_t count;
    /* Sets *request to the validated request of call i, or returns that call's error. The request's id must stay valid
     * until `take` has run for the call. */
    int (*describe)(struct call_all *calls, size_t i, mesh_request *request);
    /* Gets the outcome of each call, as from call_run. The result is released afterwards. */
    void (*take)(struct call_all *calls, size_t i, int error, mesh_result *result);
    /* NULL, or an empty result. If set, it keeps the first answered message instead of releasing it, so that it can own
     * memory. Its value stays nil. */
    mesh_result *holder;
};

/* Makes the calls, in user code on any thread, and returns when `take` has run for all of them. Their timeouts begin
 * now. */
void call_all_run(struct runtime *rt, struct call_all *calls);

/* Passes this error to `take` for every call, without making any. */
void call_all_fail(struct call_all *calls, int error);

#endif
