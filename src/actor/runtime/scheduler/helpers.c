/* Helper threads, with a limit and a queue for each kind of blocking work: see helpers.h.
 *
 * Every job passes through its queue, and a thread serves that queue until it is empty. While jobs wait, a tick on
 * worker 0 asks the system for threads again, and refuses the jobs that have waited too long. */
#include "actor/runtime/scheduler/helpers.h"

#include <assert.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"

enum {
    HELPERS_TICK_MS = 100,
    HELPERS_STALE_MS = 5000, /* the wait after which a client's call has usually timed out */
    HELPERS_NODE_MAX = 256,  /* the most threads for service tasks, and likewise for background jobs */
    HELPERS_KEPT = 2,        /* idle threads that the node keeps, in case the system refuses new ones */
};

/* ---- The queue ---- */

/* Returns the oldest job, or NULL. Lock held. */
static struct helper_job *helpers_first(const struct helper_share *share)
{
    struct fair_item *item = fair_queue_oldest(&share->queue);
    assert(share->active <= share->max);
    return item != NULL ? container_of(item, struct helper_job, item) : NULL;
}

static void helpers_serve(void *arg)
{
    struct helper_share *share = arg;
    spin_lock(&share->lock);
    for (struct fair_item *item; (item = fair_queue_pop(&share->queue)) != NULL;) {
        const struct helper_job *job = container_of(item, struct helper_job, item);
        spin_unlock(&share->lock);
        job->run(job->arg);
        spin_lock(&share->lock);
    }
    assert(share->active > 0);
    share->active--;
    spin_unlock(&share->lock);
}

/* Starts another thread for one kind of work. Returns false if that kind has its maximum, or the system refuses. */
static bool helpers_add_thread(struct helper_share *share)
{
    spin_lock(&share->lock);
    const bool has_room = share->active < share->max;
    share->active += has_room;
    spin_unlock(&share->lock);
    if (!has_room || threads_run(share->pool, helpers_serve, share) == MESH_OK)
        return has_room;
    spin_lock(&share->lock);
    share->active--;
    spin_unlock(&share->lock);
    return false;
}

/* Refuses the jobs that were submitted at or before by_ns. */
static void helpers_refuse(struct helper_share *share, uint64_t by_ns)
{
    spin_lock(&share->lock);
    for (struct helper_job *job; (job = helpers_first(share)) != NULL && job->since_ns <= by_ns;) {
        (void)fair_queue_pop_oldest(&share->queue);
        spin_unlock(&share->lock);
        job->refuse(job->arg);
        spin_lock(&share->lock);
    }
    spin_unlock(&share->lock);
}

/* ---- The tick ---- */

static void helpers_request_tick(struct runtime *rt)
{
    alarm_set(rt, &rt->helpers.tick, clock_now_ns() + HELPERS_TICK_MS * NS_PER_MS);
}

static uint64_t helpers_max_wait_ns(const struct runtime *rt, enum helper_kind kind, bool has_threads)
{
    const uint64_t ms = has_threads ? HELPERS_WAIT_MS : HELPERS_WAIT_THREADLESS_MS;
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return min_u64(ms, rt->options.drain_ms / 2) * NS_PER_MS;
    return kind == HELPER_BACKGROUND ? UINT64_MAX : ms * NS_PER_MS;
}

static void helpers_retry(struct runtime *rt, enum helper_kind kind, uint64_t now_ns)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    spin_lock(&share->lock);
    const uint32_t queued = share->queue.count, active = share->active;
    spin_unlock(&share->lock);
    uint32_t added = 0;
    while (added < queued && helpers_add_thread(share))
        added++;
    if (added == queued)
        return;
    helpers_refuse(share, now_ns - min_u64(now_ns, helpers_max_wait_ns(rt, kind, active + added > 0)));
    helpers_request_tick(rt);
}

static void helpers_on_tick(struct worker *w, struct alarm *tick)
{
    (void)tick;
    for (enum helper_kind kind = 0; kind < HELPER_KINDS; kind++)
        helpers_retry(w->runtime, kind, w->now_ns);
}

/* ---- Jobs ---- */

void helpers_submit(struct runtime *rt, enum helper_kind kind, struct helper_job *job)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    assert(job->run != NULL && job->refuse != NULL);
    if (rt->simulation != NULL && !rt->simulation->bounds_pools) {
        rt->simulation->run(rt->simulation, job->run, job->arg);
        return;
    }
    job->since_ns = clock_now_ns();
    spin_lock(&share->lock);
    fair_queue_push(&share->queue, &job->item);
    spin_unlock(&share->lock);
    if (helpers_add_thread(share))
        return;
    limit_reached(rt->limits, LIMIT_THREADS);
    helpers_request_tick(rt);
}

/* Once jobs have waited for HELPERS_STALE_MS, one client may occupy at most as many coroutines as remain free. */
bool helpers_is_crowded_by(struct runtime *rt, enum helper_kind kind, uint64_t tenant)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    spin_lock(&share->lock);
    const uint32_t held = fair_queue_held(&share->queue, tenant), used = share->active + share->queue.count;
    spin_unlock(&share->lock);
    return held > 0 && used + held >= rt->options.max_suspended && helpers_waited_ms(rt, kind) >= HELPERS_STALE_MS;
}

uint64_t helpers_waited_ms(struct runtime *rt, enum helper_kind kind)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    spin_lock(&share->lock);
    const struct helper_job *job = helpers_first(share);
    const uint64_t waited_ns = job != NULL ? clock_now_ns() - job->since_ns : 0;
    spin_unlock(&share->lock);
    return waited_ns / NS_PER_MS;
}

/* ---- Start and end ---- */

void helpers_init(struct runtime *rt)
{
    const uint32_t max = rt->options.max_threads;
    struct threads *user = &rt->helpers.user_threads;
    rt->helpers = (struct helpers){
        .shares[HELPER_USER] = {.pool = user, .max = max},
        .shares[HELPER_WAIT] = {.pool = user, .max = max},
        .shares[HELPER_STORE] = {.pool = &rt->threads, .max = max + rt->options.workers},
        .shares[HELPER_SERVICE] = {.pool = &rt->threads, .max = HELPERS_NODE_MAX},
        .shares[HELPER_BACKGROUND] = {.pool = &rt->threads, .max = HELPERS_NODE_MAX},
    };
    alarm_init(&rt->helpers.tick, helpers_on_tick);
    /* These calls cannot fail. The pools need no maximum, because every share that uses them has its own. */
    (void)threads_init(user, &(struct threads_options){.name = "mesh", .max = SIZE_MAX});
    (void)threads_init(&rt->threads, &(struct threads_options){.name = "mesh", .max = SIZE_MAX, .keep = HELPERS_KEPT});
}

void helpers_fini(struct runtime *rt)
{
    threads_fini(&rt->helpers.user_threads);
    threads_fini(&rt->threads);
    for (enum helper_kind kind = 0; kind < HELPER_KINDS; kind++)
        assert(rt->helpers.shares[kind].active == 0 && rt->helpers.shares[kind].queue.count == 0);
}
