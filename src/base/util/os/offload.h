/* Runs a call that may block on a file system on a thread of its own. The owner waits only for a limited time, and can
 * abandon the call, so that a hanging file system neither blocks the owner nor delays its shutdown.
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

enum { OFFLOAD_STALLED_MS = 5000 }; /* a call that takes longer counts as stalled */

#define OFFLOAD_STALLED_TEXT "the file system does not answer"

struct offload {
    void (*run)(struct offload *call);
    void (*discard)(struct offload *call); /* frees an abandoned call, on any thread */

    /* The fields below are private to offload.c. */
    pthread_t thread;
    bool has_thread;
    uint64_t started_ns;
    sem_t ended;
    _Atomic bool is_released; /* set by the thread when it ends and by offload_abandon; the later one frees the call */
};

/* Starts call->run on a new thread. If no thread can be created, runs it on the calling thread. */
void offload_start(struct offload *call);

/* Waits for call->run to end, until at most timeout_ms after its start. If it returns true, the call has ended and
 * belongs to the caller again. */
bool offload_await(struct offload *call, uint32_t timeout_ms);

bool offload_is_stalled(const struct offload *call);

/* Abandons a call for which offload_await has not returned true; call->discard frees it once it has ended. It first
 * waits for the call, until at most a second after its start. */
void offload_abandon(struct offload *call);

#endif
