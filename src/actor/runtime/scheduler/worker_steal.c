/* Stealing: how an idle worker finds work in the run queues of others. Runs on the idle worker's thread.
 *
 * A worker that has not polled for STEAL_NS is *late*: its handlers are long, or its thread is descheduled. Any of its
 * work may be stolen. From a worker that is not late, only a queue of at least WORKER_STEAL_MIN entries is halved, and
 * only while that makes the node faster (steal_trial.h). So a chain of messages stays on one core.
 *
 * A search looks at a bounded number of workers that are awake, and the next one continues where it has ended. It reads
 * a queue only if it may steal from it, because each reading costs the queue's worker a cache miss. */
#include "actor/runtime/scheduler/worker.h"

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/sleepers.h"
#include "actor/runtime/scheduler/steal_trial.h"
#include "base/util/minmax.h"

enum { WORKER_STEAL_MIN = 2, WORKER_STEAL_MAX = 64, WORKER_SEARCH_MAX = 8 };

uint64_t worker_count_handled(const struct runtime *rt)
{
    uint64_t handled = 0;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        handled += atomic_load_explicit(&rt->workers[i].handled_at_poll, memory_order_relaxed);
    return handled;
}

static bool worker_may_steal_from(struct worker *w, struct worker *other)
{
    if (w->now_ns > atomic_load_explicit(&other->busy_ns, memory_order_relaxed))
        return runq_count(&other->queue) > 0;
    const bool is_due = w->now_ns >= w->trial.until_ns;
    if (!(is_due || w->trial.helps) || w->runtime->simulation != NULL || runq_count(&other->queue) < WORKER_STEAL_MIN)
        return false;
    if (is_due)
        w->trial =
            steal_trial_next(w->trial, (struct steal_reading){w->now_ns, worker_count_handled(w->runtime), w->handled});
    return w->trial.helps;
}

/* Searches the workers from w->victim to `end`, and leaves w->victim at the one that it finds or has not looked at. */
static bool worker_search(struct worker *w, uint32_t end, uint32_t *budget)
{
    struct runtime *rt = w->runtime;
    for (; (w->victim = sleepers_find(&rt->asleep, SLEEPERS_AWAKE, w->victim, end)) < end && *budget > 0; w->victim++) {
        if (w->victim != w->index && worker_may_steal_from(w, &rt->workers[w->victim]))
            return true;
        --*budget;
    }
    return false;
}

bool worker_find_victim(struct worker *w)
{
    const uint32_t first = w->victim, count = w->runtime->worker_count;
    uint32_t budget = WORKER_SEARCH_MAX;
    if (count == 1)
        return false;
    if (worker_search(w, count, &budget))
        return true;
    if (w->victim < count)
        return false;
    w->victim = 0;
    return worker_search(w, first, &budget);
}

OFF_PATH void worker_steal(struct worker *w)
{
    if (!worker_find_victim(w))
        return;
    struct runq *from = &w->runtime->workers[w->victim].queue;
    struct work taken[WORKER_STEAL_MAX];
    const uint32_t count = runq_steal(from, taken, (uint32_t)min_u64((runq_count(from) + 1) / 2, WORKER_STEAL_MAX));
    if (count == 0)
        return;
    runq_push_all(&w->queue, taken, count);
    worker_wake_one(w->runtime);
}

bool worker_must_watch(const struct worker *w)
{
    const struct runtime *rt = w->runtime;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        if (i != w->index && !runq_is_quiet(&rt->workers[i].queue))
            return true;
    return false;
}
