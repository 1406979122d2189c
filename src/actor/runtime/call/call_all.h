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
    /* Sets a validated request, or returns the error of that call. Its id must stay valid until the call is taken. */
    int (*describe)(struct call_all *calls, size_t i, mesh_request *request);
    /* Gets the outcome of each call, as from call_run. The result is released afterwards. */
    void (*take)(struct call_all *calls, size_t i, int error, mesh_result *result);
    /* NULL, or an empty result. It keeps the first answered message instead, to own memory; its value stays nil. */
    mesh_result *holder;
};

/* Makes the calls, in user code on any thread, and returns when all have been taken. Their timeouts begin now. */
void call_all_run(struct runtime *rt, struct call_all *calls);

/* Takes every call with this error, without making it. */
void call_all_fail(struct call_all *calls, int error);

#endif
