/* Decides whether a worker that has run out of work pauses before it looks for more. The functions are pure, and each
 * worker has its own state.
 *
 * If a worker keeps up with a stream of short messages from another core, each message moves its process's cache lines
 * there and back. The sender is then several times slower than if the messages had gathered in the mailboxes. A pause
 * lets them gather, but delays a sender that waits for its answers. So a worker that often runs out of work at a high
 * rate of handlers tries a pause, and continues only while the node runs clearly more handlers per second. After each
 * futile attempt, it waits twice as long for the next. A call or a task ends a pause at once (worker_end_pauses),
 * because the node's rate does not show the delay of a few callers beside the stream. */
#ifndef ACTOR_RUNTIME_SCHEDULER_GATHERING_H
#define ACTOR_RUNTIME_SCHEDULER_GATHERING_H

#include <stdbool.h>
#include <stdint.h>

enum {
    GATHERING_RUNS = 64, /* how often a worker runs out of work before it tries a pause, if no attempt was futile */
    GATHERING_FUTILE_MAX = 10,   /* the most times that GATHERING_RUNS is doubled after futile attempts */
    GATHERING_HANDLER_NS = 2000, /* no attempt is made unless the node runs more than one handler in this time */
    GATHERING_FIRST_NS = 64000,  /* the first pause; the following ones double */
    GATHERING_LAST_NS = 256000,  /* the longest pause */
    GATHERING_PAUSES = 256,      /* after this many pauses, the rate without them is measured again */
    GATHERING_PAID = 4,          /* an attempt is futile if it ends with no more pauses than this */
    /* A pause is worthwhile if the rate exceeds this percentage of the rate without pauses. */
    GATHERING_GAIN_PERCENT = 125,
    /* Below this percentage, the senders are waiting for the worker, and the attempt ends at once. */
    GATHERING_LOSS_PERCENT = 60,
};

/* The state of one worker's attempts to pause. It is initially zeroed. */
struct gathering {
    uint64_t began_ns, began_handled; /* the time and the node's count of handlers when the measurement began */
    double plain_rate;                /* the node's handlers per ns before the attempt */
    uint32_t runs_left; /* how many more times the worker must run out of work before gathering_next is due */
    uint32_t pause_ns;  /* for how long the worker pauses; 0 between attempts */
    uint32_t pauses;
    uint8_t futile;
    bool has_missed; /* the previous pause had the maximum length and brought no gain. One such result may be noise */
};

/* Call it whenever the worker has run handlers and is out of work. Returns whether gathering_next must follow. */
static inline bool gathering_is_due(struct gathering *g)
{
    return g->runs_left == 0 || --g->runs_left == 0;
}

/* Ends a measurement, and begins the next. `handled` counts the handlers of the whole node. */
static inline struct gathering gathering_next(struct gathering g, uint64_t now_ns, uint64_t handled)
{
    const double rate = (double)(handled - g.began_handled) / (double)(now_ns - g.began_ns + 1);
    const bool has_paid = 100 * rate > GATHERING_GAIN_PERCENT * g.plain_rate;
    const bool goes_on = has_paid || (!g.has_missed && 100 * rate > GATHERING_LOSS_PERCENT * g.plain_rate);
    struct gathering next = {.began_ns = now_ns, .began_handled = handled, .futile = g.futile};
    if (g.pause_ns == 0 && rate * GATHERING_HANDLER_NS > 1) {
        next.plain_rate = rate;
        next.pause_ns = GATHERING_FIRST_NS;
    } else if (g.pause_ns != 0 && g.pauses < GATHERING_PAUSES && goes_on) {
        next.plain_rate = g.plain_rate;
        next.pause_ns = g.pause_ns < GATHERING_LAST_NS ? 2 * g.pause_ns : g.pause_ns;
        next.pauses = g.pauses + 1;
        next.has_missed = !has_paid && g.pause_ns == GATHERING_LAST_NS;
    } else {
        if (g.pause_ns != 0)
            next.futile = g.pauses > GATHERING_PAID ? 0 : (uint8_t)(g.futile + (g.futile < GATHERING_FUTILE_MAX));
        next.runs_left = (uint32_t)GATHERING_RUNS << next.futile;
    }
    return next;
}

#endif
