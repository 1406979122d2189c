/* Calls of handlers and tasks that have been made and not yet sent.
 *
 * Where several callers of a worker are ready, each makes its call before the first is sent; then all are sent in a
 * row. That has three gains. The memory of the callees, which is mostly in the cache of another core or in none, comes
 * meanwhile. Stacks are switched about once for a call, not twice. And calls to one process are handled under one run
 * right, so that the process crosses between cores once for all of them, and no message does: while another worker runs
 * it, this one lets more callers make their calls.
 *
 * The clock is read once for them all, before the first is sent: their time counts from then. A lone call is sent at
 * once. When callers are found to take their time, it is read for each of the next calls, and they are not waited for.
 *
 * The thread of the worker. */
#ifndef RUNTIME_CALL_BATCH_H
#define RUNTIME_CALL_BATCH_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct coroutine;
struct message;
struct worker;

enum {
    CALL_BATCH_USUAL = 4,  /* calls that are made before the first is sent, … */
    CALL_BATCH_MAX = 64,   /* … or up to so many, while their process is busy, … */
    CALL_BATCH_NS = 10000, /* … unless they take longer than this; … */
    CALL_BATCH_EAGER = 64, /* … then so many calls are timed one by one */
};

struct call_batch {
    uint32_t first, count; /* in the ring */
    uint32_t threshold;    /* with so many they are sent; 0: they are being sent */
    uint32_t usual;        /* SENDING_USUAL, but less in a simulation, which shows handlers one at a time */
    uint32_t untimed;      /* the newest calls, whose time has not begun */
    uint32_t eager;        /* how many more are timed at once */
    bool last_unhinted;    /* no hint leads to the process of the newest call */
    uint64_t until_ns;     /* a call that is made after this time is the last one */
    struct coroutine *ring[CALL_BATCH_MAX];
};

void call_batch_init(struct call_batch *s);

/* Whether no further caller may go on before calls have been sent. */
static inline bool call_batch_is_full(const struct call_batch *s)
{
    return s->count >= s->threshold;
}

/* Adds the call of the running coroutine, which suspends next. c->route says where it goes, and is NULL once it has
 * been sent. If it is refused, c goes on with the error. */
void call_batch_add(struct worker *w, struct coroutine *c);

/* Reads the clock, if there are calls whose time has not begun, and gives them their deadlines. */
void call_batch_stamp(struct worker *w);

/* The call of c was not sent, and will not be: it was refused, or came to its end before its turn. */
void call_batch_cancel(struct worker *w, struct coroutine *c);

/* Sends the oldest call, and runs its process on self if that is idle; or decides that more are to be made first. There
 * must be one. */
void call_batch_send_next(struct worker *w, struct coroutine *self);

/* For whoever has the run right of an actor for which nothing waits: the call that is to be sent next, if it is for
 * that actor. It counts as sent. */
struct message *call_batch_take_for(struct worker *w, struct actor *a);

#endif
