/* Timing of handlers and calls, which counts every event but reads the clock only for a sample of the short ones.
 *
 * A reading of the clock takes a tenth or more of the time of a short message. So while the events of a class on a
 * worker are frequent and short, only one in TIMING_MEAN_GAP is *timed*. Each of the others enters the histogram with
 * the duration of the latest timed one, so the count is exact at all times. The estimate is unbiased, because the gap
 * after a timed event is drawn before its duration is known. Gaps are random, so no periodic workload is favoured.
 * Events that overlap, as the calls of many callers do, count as short if they follow each other that closely.
 *
 * Events from TIMING_EXACT_NS on are not estimated. The watchdog makes every busy worker read its clock at least that
 * often (SLOT_TICK), so such an event shows when it ends. It is recorded once, and stands in for no other.
 *
 * Only the worker's thread uses these functions. */
#ifndef ACTOR_RUNTIME_METRICS_TIMING_H
#define ACTOR_RUNTIME_METRICS_TIMING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/util/histogram.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

enum {
    TIMING_MEAN_GAP = 32,
    TIMING_BRIEF_NS = 1 << 14,   /* longer events get shorter gaps, so that a gap lasts at most 1 ms */
    TIMING_SHORT_NS = 1 << 16,   /* an event is short below this duration; a power of two */
    TIMING_FREQUENT_NS = 125000, /* events are frequent while they begin closer together than this, on average */
    TIMING_STREAK = 64,          /* how many timed events in a row must be frequent and short before any is skipped */
    TIMING_EXACT_NS = 4000000,
};

/* A zeroed struct is empty. */
struct timing {
    int32_t skip;      /* the number of untimed events before the next timed one */
    uint32_t bucket;   /* the histogram's bucket of last_ns */
    uint64_t last_ns;  /* the duration of the latest timed event below TIMING_EXACT_NS */
    uint64_t began_ns; /* when the latest timed event began */
    uint32_t weight;   /* the number of events that the latest timed one stands for */
    uint32_t streak;   /* the consecutive timed events that were frequent and short, up to TIMING_STREAK */
    struct histogram histogram;
};

/* Whether the event that begins is untimed. If not, timing_begin must follow. */
static ON_PATH bool timing_skips(struct timing *t)
{
    return __builtin_expect(--t->skip >= 0, 1);
}

/* Begins a timed event, and returns the number of events that it stands for. random: a number below
 * 2 * TIMING_MEAN_GAP - 1, or 0 to time the next event too. */
static inline uint32_t timing_begin(struct timing *t, uint64_t now_ns, uint32_t random)
{
    const uint64_t apart_ns = (now_ns - t->began_ns) / max_u64(t->weight, 1);
    const uint64_t share_ns = min_u64(t->last_ns, apart_ns); /* less than last_ns if events overlap */
    t->streak =
        apart_ns < TIMING_FREQUENT_NS && share_ns < TIMING_SHORT_NS ? t->streak + (t->streak < TIMING_STREAK) : 0;
    t->skip = t->streak == TIMING_STREAK ? (int32_t)(random / (uint32_t)(1 + share_ns / TIMING_BRIEF_NS)) : 0;
    t->began_ns = now_ns;
    t->weight = 1 + (uint32_t)t->skip;
    return t->weight;
}

/* Ends an untimed event that is not known to have taken TIMING_EXACT_NS. */
static ON_PATH void timing_repeat(struct timing *t)
{
    path_add(&t->histogram.counts[t->bucket], 1);
    path_add(&t->histogram.sum_ns, t->last_ns);
}

/* Ends an event of a known duration. weight is the result of timing_begin, or 0 if the event is untimed. Returns the
 * number of events that this duration stands for, which may be 0. */
static inline uint32_t timing_end(struct timing *t, uint32_t weight, uint64_t took_ns)
{
    if (took_ns >= TIMING_EXACT_NS) {
        histogram_add(&t->histogram, took_ns);
        t->streak = 0;
        return 1;
    }
    if (weight == 0) {
        timing_repeat(t);
        return 0;
    }
    t->bucket = (uint32_t)histogram_add(&t->histogram, took_ns);
    t->last_ns = took_ns;
    return weight;
}

#endif
