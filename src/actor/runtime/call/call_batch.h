/* Call batch: the calls that a worker's handlers and tasks have made but not yet sent. Only its thread uses it.
 *
 * If several callers are ready, each makes its call before the first is sent. This has three benefits. The callees'
 * memory is prefetched meanwhile. A call costs about one stack switch instead of two. And the calls to one process are
 * handled in one run, so the process moves between cores once for all of them; while another worker runs the process,
 * the batch grows.
 *
 * The clock is read once per batch, and timeouts count from then. A single call is sent at once. If the callers prove
 * slow, each of the next calls reads the clock itself, so that a late batch is sent at once. */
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
    CALL_BATCH_MAX = 64,   /* the largest size, to which a batch may grow while its callee is busy */
    CALL_BATCH_NS = 10000, /* the longest time that a batch waits for more calls */
    CALL_BATCH_EAGER = 64, /* after a slow batch, this many calls each read the clock */

    CALL_BATCH_QUEUED_MAILBOX = 1024, /* the smallest max_mailbox for which an idle durable callee may be queued */
};

struct call_batch {
    uint32_t first, count; /* the occupied range of `ring` */
    uint32_t threshold;    /* the calls are sent when `count` reaches this; 0 while they are being sent */
    uint32_t usual;        /* CALL_BATCH_USUAL, but less in a simulation, which runs one handler at a time */
    uint32_t untimed;      /* how many of the newest calls have no timestamp yet */
    uint32_t eager;        /* how many of the next calls each read the clock, after a slow batch */
    bool last_unhinted;    /* no hint (hints.h) was found for the callee of the newest call */
    uint64_t until_ns;     /* the batch is sent once the clock is seen to have passed this time */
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

/* Sets the start time and the deadline of each batched call that has none yet. */
void call_batch_stamp(struct worker *w);

/* Removes the unsent call of c, which was refused, timed out or was interrupted. */
void call_batch_cancel(struct worker *w, struct coroutine *c);

/* Sends the oldest call of a non-empty batch. An idle callee then runs on the coroutine `self`. If the callee is busy,
 * it may instead send nothing and let the batch grow. */
void call_batch_send_next(struct worker *w, struct coroutine *self);

/* Removes and returns the oldest call if its callee is a; otherwise NULL. The caller owns a, whose mailbox is empty. */
struct message *call_batch_take_for(struct worker *w, struct actor *a);

#endif
