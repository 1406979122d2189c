/* Injected shortages: a test makes requests for a resource fail, to check that the node recovers.
 *
 * Code that acquires a resource calls shortage_strikes first, and treats true like a real failure. */
#ifndef BASE_UTIL_THREADS_SHORTAGE_H
#define BASE_UTIL_THREADS_SHORTAGE_H

#include <stdbool.h>

#include "base/util/os/must_check.h"

enum shortage_kind {
    SHORTAGE_THREAD,
    SHORTAGE_TASK,
    SHORTAGE_STACK,
    SHORTAGE_TIMER,
    SHORTAGE_DESCRIPTOR,
    SHORTAGE_KINDS
};

/* Sets the program-wide hook `fails`, which decides whether a request for a resource fails; NULL removes it. The hook
 * runs on the requesting thread, possibly under any lock, and never concurrently. This function is thread-safe, and
 * when it returns, the previous hook is no longer running. */
void shortage_set_hook(bool (*fails)(void *context, enum shortage_kind kind), void *context);

/* Whether a test makes this request for a resource fail. Thread-safe. Keep it off the hot path of a local call. */
bool shortage_strikes(enum shortage_kind kind);

#endif
