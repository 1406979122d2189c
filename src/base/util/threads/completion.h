/* A wait for operations on other threads, which the waiter may abandon.
 *
 * A completion is a member of the heap object that receives the results. The waiter and each pending operation have a
 * reference, and the last release destroys the object. So a late operation can still write to it. Thread-safe. */
#ifndef BASE_UTIL_THREADS_COMPLETION_H
#define BASE_UTIL_THREADS_COMPLETION_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct completion {
    pthread_mutex_t lock; /* leaf lock for pending and refs */
    pthread_cond_t finished;
    size_t pending, refs;
    void (*destroy)(void *object);
    void *object;
};

/* Initializes a completion, with one reference for the waiter and one for each of the `pending` operations. */
void completion_init(struct completion *c, size_t pending, void (*destroy)(void *object), void *object);

/* Marks one operation as ended, and releases its reference. Call it also for an operation that failed to start. */
void completion_finish(struct completion *c);

/* Waits until all operations have ended, which makes their writes visible. Returns false at the deadline until_ns. */
bool completion_wait(struct completion *c, uint64_t until_ns);

/* These add and drop a reference. The waiter drops its own when it has read the results, or when it gives up. */
void completion_hold(struct completion *c);
void completion_release(struct completion *c);

#endif
