/* Finding rings of calls: handlers that wait for each other.
 *
 * The handler of a process waits for at most one answer at a time. So from a handler that waits one can go on to the
 * process that it has called, from there to whom that one has called, and so on: a *question* does so, from process to
 * process and from node to node (edge-chasing, after Chandy, Misra and Haas). Where a handler does not wait in a call
 * it ends. If it comes by a wait for the second time, there is a ring; or there was one, or parts of several, since it
 * has seen each wait at another moment. So it goes round in three stages:
 *
 *   SEARCH   until it meets a wait again
 *   COUNT    once round: each call must still be with the process that was called, unanswered. It notes the sum of the
 *            waits, and the youngest call that no handler has begun
 *   CONFIRM  to that call, and once round from there: the same waits, by their sum. A wait has a number that no other
 *            ever has, so each of them has lasted from the one round to the next, and between the two all were there
 *            at once: a ring, which no answer could open any more
 *
 * Then the youngest call is taken back where it stands in the mailbox, in the same step that ends the last round. All
 * questions about a ring choose the same call, so that only one is taken back.
 *
 * A task that a handler has spawned and awaits is one more process in all this.
 *
 * Here is what a question does at one process: a function of what is seen there, without a thread, a clock or a lock.
 * deadlock.h looks, and carries it on. */
#ifndef RUNTIME_PROBE_H
#define RUNTIME_PROBE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    PROBE_CYCLE_MAX = 16384, /* calls in a ring that is found */
    PROBE_SPAN = 64,         /* steps after which the first mark is moved */
};

/* A handler that is suspended in a call. */
struct probe_wait {
    uint64_t pid;      /* the number of its process */
    uint64_t call;     /* that of the call, with its node in it: as in the chain of an envelope */
    uint64_t since_us; /* when it was made, since 1970 by the clock that its node had at the start */
};

enum probe_stage { PROBE_SEARCH, PROBE_COUNT, PROBE_CONFIRM };

struct probe {
    enum probe_stage stage;
    uint32_t left;               /* steps that it may still take */
    uint32_t steps;              /* since the mark; in CONFIRM: since the victim, 0 before it */
    uint32_t span;               /* SEARCH: after so many the mark is moved; CONFIRM: the length of the ring */
    struct probe_wait initiator; /* who asks, … */
    uint64_t node;               /* … on this node, … */
    uint64_t age_us;             /* … having waited for so long */
    struct probe_wait at;        /* followed now: the process that was called by it is looked at next */
    struct probe_wait mark;      /* where the round began */
    struct probe_wait victim;    /* from COUNT on: the youngest call that no handler has begun; pid 0: none */
    uint64_t sum, counted_sum;   /* of the waits of this round, and of the one in COUNT */
};

/* What has become of a call, as it is seen at the process that was called. */
enum probe_call {
    PROBE_GONE,   /* it is not there: answered, or under way, or owed by a handler that has returned */
    PROBE_BEGUN,  /* the handler that waits here handles it */
    PROBE_QUEUED, /* it stands in the mailbox */
};

struct probe_observation {
    bool waits;             /* the handler of the process is suspended in a call, … */
    struct probe_wait wait; /* … this one, … */
    uint64_t node;          /* … on this node, … */
    uint64_t age_us;        /* … for so long */
    enum probe_call call;   /* what has become of chase->at; not looked at in SEARCH */
};

enum probe_next {
    PROBE_END,         /* there is no ring, or another question will find it */
    PROBE_FORWARD,     /* to the process that was called by chase->at */
    PROBE_BREAK_CYCLE, /* chase->at, which stands in this mailbox, closes a ring of chase->span calls */
};

/* Begins a question, by a handler that has waited for age_us. node: a number that stands for its node. */
void probe_begin(struct probe *q, const struct probe_wait *wait, uint64_t node, uint64_t age_us);

/* What becomes of a question at a process. */
enum probe_next probe_step(struct probe *q, const struct probe_observation *seen);

/* Whether the process that was looked at last belongs to the ring that is being confirmed, so that it is to be named.
 */
static inline bool probe_is_in_cycle(const struct probe *q)
{
    return q->stage == PROBE_CONFIRM && q->steps > 0;
}

#endif
