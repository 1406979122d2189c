/* Decides whether an idle worker steals short handlers. The functions are pure, and each worker has its own state.
 *
 * Moving a process to another core's cache takes longer than a short handler. That pays if the processes then work
 * apart, and makes a crowd that all talk to each other slower than on one core. Neither the length of a queue nor that
 * of its handlers tells the two apart. So a worker measures: it alternately *helps* and *rests*, and compares how many
 * handlers the whole node runs per second. Each success lengthens the help, and each failure the rest.
 *
 * Stolen work is never handed back. A woken process runs on its sender's worker, so a crowd gathers on one by itself.
 */
#ifndef ACTOR_RUNTIME_SCHEDULER_STEAL_TRIAL_H
#define ACTOR_RUNTIME_SCHEDULER_STEAL_TRIAL_H

#include <stdbool.h>
#include <stdint.h>

enum {
    STEAL_TRIAL_HELP_NS = 500000, /* the shortest period of helping; a positive level doubles it that many times */
    STEAL_TRIAL_REST_NS = 250000, /* the shortest period of rest; a negative level doubles it likewise */
    STEAL_TRIAL_LEVEL_MAX = 5,
    STEAL_TRIAL_LEVEL_MIN = -8,
    /* Helping succeeds if the node runs one more handler for every this many that the helper runs. */
    STEAL_TRIAL_GAIN_PARTS = 4,
};

/* The time, and the numbers of handlers that have run until then. */
struct steal_reading {
    uint64_t at_ns, by_node, by_self;
};

/* The state of one worker's trial. It is initially zeroed. */
struct steal_trial {
    struct steal_reading began; /* when the period began; at_ns is 0 if there is none */
    uint64_t until_ns;          /* steal_trial_next is due from this time on */
    double rested_rate; /* the node's handlers per ns in the rest that preceded this period of helping; 0 if unknown */
    int level;
    bool helps;
};

/* Returns the level after a period of helping. A result that contradicts the earlier ones may be noise, so it only
 * halves the level. */
static inline int steal_trial_level_after(int level, bool has_paid)
{
    if (has_paid ? level < 0 : level > 0)
        return level / 2;
    if (has_paid)
        return level < STEAL_TRIAL_LEVEL_MAX ? level + 1 : level;
    return level - 2 > STEAL_TRIAL_LEVEL_MIN ? level - 2 : STEAL_TRIAL_LEVEL_MIN;
}

/* Ends the current period, and begins the next. If there is no current period, the worker helps at once, unless helping
 * has failed before. */
static inline struct steal_trial steal_trial_next(struct steal_trial t, struct steal_reading now)
{
    const double took_ns = (double)(now.at_ns - t.began.at_ns);
    const double by_node = (double)(now.by_node - t.began.by_node), by_self = (double)(now.by_self - t.began.by_self);
    if (t.helps && t.rested_rate > 0 && by_self > 0)
        t.level =
            steal_trial_level_after(t.level, by_node - t.rested_rate * took_ns > by_self / STEAL_TRIAL_GAIN_PARTS);
    t.rested_rate = t.began.at_ns != 0 && !t.helps ? by_node / took_ns : 0;
    t.helps = t.began.at_ns != 0 ? !t.helps : t.level >= 0;
    t.began = now;
    t.until_ns = now.at_ns + (t.helps ? (uint64_t)STEAL_TRIAL_HELP_NS << (t.level > 0 ? t.level : 0)
                                      : (uint64_t)STEAL_TRIAL_REST_NS << (t.level < 0 ? -t.level : 0));
    return t;
}

/* Discards the current period, because the node was idle during it. */
static inline struct steal_trial steal_trial_interrupt(struct steal_trial t)
{
    return (struct steal_trial){.level = t.level};
}

#endif
