/* A call that may block on a file system, on a thread of its own. Its owner waits only for a limited time, and can
 * abandon it, so that a file system that hangs stops neither the owner nor its end.
 *
 * Embed the struct in a heap object that has all of the call's input and output. One owner at a time calls the
 * functions. They use the real clock and a real thread, so a simulation must not call them. */
#ifndef BASE_UTIL_OS_OFFLOAD_H
#define BASE_UTIL_OS_OFFLOAD_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { OFFLOAD_STALLED_MS = 5000 }; /* a call that takes longer is reported */

#define OFFLOAD_STALLED_TEXT "the file system does not answer"

struct offload {
    void (*run)(struct offload *call);
    void (*discard)(struct offload *call); /* frees an abandoned call, on any thread */

    /* Private. */
    pthread_t thread;
    bool has_thread;
    uint64_t started_ns;
    sem_t ended;
    _Atomic bool is_released; /* by the thread or the owner; whichever is second discards the call */
};

/* Starts `run`. If the system has no thread, it runs here. */
void offload_start(struct offload *call);

/* Waits until `run` has returned, at most until timeout_ms after its start. After true, the object is the caller's. */
bool offload_await(struct offload *call, uint32_t timeout_ms);

bool offload_is_stalled(const struct offload *call);

/* Gives up a call that offload_await has not returned. Waits at most until a second after its start. */
void offload_abandon(struct offload *call);

#endif
