/* A wait for operations on other threads, which the waiter may abandon.
 *
 * A completion is a member of the heap object that receives the results. The waiter and each pending operation have a
 * reference, and the last one destroys the object, so a late operation still has a place to write to. Thread-safe. */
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

/* Creates a reference for the waiter, and one for each of the `pending` operations. */
void completion_init(struct completion *c, size_t pending, void (*destroy)(void *object), void *object);

/* Ends an operation, also one that could not be started, and releases its reference. */
void completion_finish(struct completion *c);

/* Returns true once all operations have ended, whose writes are then visible, or false at until_ns (see wait.h). */
bool completion_wait(struct completion *c, uint64_t until_ns);

/* Add and drop a reference. The waiter drops its own when it has read the results, or gives up. */
void completion_hold(struct completion *c);
void completion_release(struct completion *c);

#endif
