/* Injected shortages: a test makes requests for a resource fail, to check that the node recovers.
 *
 * The code that acquires a resource asks shortage_strikes first, and then takes the path of a real failure. */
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

/* Sets the hook of the whole program; NULL removes it. `fails` decides whether a request fails. It runs on the thread
 * of the request, under any lock, and one call at a time. Thread-safe: on return, the previous hook no longer runs. */
void shortage_set_hook(bool (*fails)(void *context, enum shortage_kind kind), void *context);

/* Whether a test makes this request for a resource fail. Thread-safe. Keep it off the hot path of a local call. */
bool shortage_strikes(enum shortage_kind kind);

#endif
