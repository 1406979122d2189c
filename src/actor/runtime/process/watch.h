/* The accounting around a handler, for process.c: its duration (timing.h), its worker's turns, and the last use of its
 * process. Runs on the coroutine that owns the actor. */
#ifndef ACTOR_RUNTIME_PROCESS_WATCH_H
#define ACTOR_RUNTIME_PROCESS_WATCH_H

#include <stdatomic.h>
#include <stdint.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/metrics/handler_samples.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/timing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/lease.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

/* Returns the time to record as the state's last change after a long handler: normally its end. But if this node was
 * paused meanwhile (lease.h), it is its start, so that the state does not look newer than other nodes' copies. */
__attribute__((unused)) static OFF_PATH uint64_t process_changed_ns(struct runtime *rt, uint64_t began_ns,
                                                                    uint64_t now_ns)
{
    return lease_has_lapsed(&rt->lease, began_ns, now_ns) ? began_ns : now_ns;
}

/* The start of a handler. */
struct process_watch {
    /* The statistics of the handler's worker, to which even an overrunning handler returns. */
    struct class_stats *stats;
    uint64_t began_ns; /* for an untimed handler, the last clock reading before it */
    uint32_t weight;   /* the result of timing_begin, or 0 for an untimed handler */
};

/* Call it before user code runs, because a slow handler may lose the worker that owns the statistics. */
static ON_PATH struct process_watch process_begin_handler(struct worker *w, const struct actor *a)
{
    struct class_stats *stats = worker_stats(w, class_index_of(a->class));
    const uint32_t weight = timing_skips(&stats->handlers) ? 0 : stats_begin_timed(w, &stats->handlers);
    return (struct process_watch){stats, w->now_ns, weight};
}

static ON_PATH void process_note_use(struct actor *a, uint64_t used_ns)
{
    atomic_store_explicit(&a->last_use, (uint32_t)(used_ns >> TICK_SHIFT), memory_order_relaxed);
}

/* Reads the clock after a handler that is timed, or that may have been slow. */
__attribute__((unused)) static OFF_PATH void
process_time_handler(struct worker *w, struct actor *a, struct class_stats *stats, uint64_t began_ns, uint32_t weight)
{
    const uint64_t now_ns = worker_clock(w), took_ns = now_ns - began_ns;
    const uint32_t turns = 1 + (uint32_t)min_u64(took_ns / TURNS_EACH_NS, TURNS_MAX - 1);
    w->turns += turns;
    if (weight != 0)
        stats->turns = turns;
    process_note_use(a, took_ns >> TICK_SHIFT != 0 ? process_changed_ns(w->runtime, began_ns, now_ns) : now_ns);
    weight = timing_end(&stats->handlers, weight, took_ns);
    if (weight != 0)
        handler_sampler_note(&w->sampler, a, weight, took_ns, now_ns);
}

/* Re-enters the runtime and accounts for a handler that has returned rc. The clock is not read after an untimed
 * handler, unless it was seen to advance meanwhile, or the class's last timed handler was slow. */
static ON_PATH int process_end_handler(struct coroutine *c, struct actor *a, struct process_watch watch, int rc)
{
    struct worker *w = process_after_user(c);
    struct timing *timing = &watch.stats->handlers;
    c->self.callback = IN_RUNTIME;
    c->current = NULL;
    w->handled++;
    if (__builtin_expect(watch.weight != 0 || ((w->now_ns - watch.began_ns) | timing->last_ns) >= TIMING_SHORT_NS, 0)) {
        process_time_handler(w, a, watch.stats, watch.began_ns, watch.weight);
        return rc;
    }
    w->clock_is_stale = true;
    w->turns += watch.stats->turns;
    process_note_use(a, watch.began_ns);
    timing_repeat(timing);
    return rc;
}

#endif
