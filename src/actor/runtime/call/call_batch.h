/* Call batch: the calls of a worker's handlers and tasks that are made but not yet sent. Worker's thread only.
 *
 * If several callers are ready, each makes its call before the first is sent. This has three benefits. The callees'
 * memory is prefetched meanwhile. A call costs about one stack switch instead of two. And calls to one process are
 * handled under one acquisition, so the process moves between cores once for all of them; while another worker runs it,
 * the batch grows.
 *
 * The clock is read once per batch, and timeouts count from then. A single call is sent at once. If callers turn out to
 * be slow, the next calls each read the clock, and the batch does not wait for more. */
#ifndef ACTOR_RUNTIME_CALL_CALL_BATCH_H
#define ACTOR_RUNTIME_CALL_CALL_BATCH_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct coroutine;
struct message;
struct worker;

enum {
    CALL_BATCH_USUAL = 4,  /* the normal size of a batch */
    CALL_BATCH_MAX = 64,   /* its maximum size, while the target is busy */
    CALL_BATCH_NS = 10000, /* the maximum time to fill it */
    CALL_BATCH_EAGER = 64, /* how many calls are timed individually after a slow batch */

    CALL_BATCH_QUEUED_MAILBOX = 1024, /* the least max_mailbox for which a call may queue: call_batch_is_direct */
};

struct call_batch {
    uint32_t first, count; /* the occupied range of `ring` */
    uint32_t threshold;    /* the count at which calls are sent; 0: sending now */
    uint32_t usual;        /* CALL_BATCH_USUAL, but less in a simulation, which runs one handler at a time */
    uint32_t untimed;      /* how many of the newest calls have no timestamp yet */
    uint32_t eager;        /* remaining calls to time individually */
    bool last_unhinted;    /* the newest call has no hint */
    uint64_t until_ns;     /* a call after this time closes the batch */
    struct coroutine *ring[CALL_BATCH_MAX];
};

void call_batch_init(struct call_batch *s);

/* Whether calls must be sent before another caller resumes. */
static inline bool call_batch_is_full(const struct call_batch *s)
{
    return s->count >= s->threshold;
}

/* Adds the call of the running coroutine, which suspends next. c->route is its destination, and becomes NULL when it is
 * sent. If the call is refused, c resumes with the error. */
void call_batch_add(struct worker *w, struct coroutine *c);

/* Gives the untimed calls their start times and deadlines. */
void call_batch_stamp(struct worker *w);

/* Removes the unsent call of c, which was refused, timed out or was interrupted. */
void call_batch_cancel(struct worker *w, struct coroutine *c);

/* Sends the oldest call and runs its process on `self` if that is idle, or grows the (non-empty) batch. */
void call_batch_send_next(struct worker *w, struct coroutine *self);

/* Takes the oldest call if it is for a, or returns NULL. The caller owns a, whose mailbox is empty. */
struct message *call_batch_take_for(struct worker *w, struct actor *a);

#endif
