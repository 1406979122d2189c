/* Helper threads, with a limit and a queue for each kind of blocking work: see helpers.h.
 *
 * Every job passes through its line, and a thread serves the lines until no job may start. While jobs wait, a tick on
 * worker 0 asks the system for threads again, and refuses the jobs that have waited too long. */
#include "actor/runtime/scheduler/helpers.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/share.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/defs/drain_times.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"

enum {
    HELPERS_TICK_MS = 100,
    HELPERS_STALE_MS = 5000, /* the wait after which a client's call has usually timed out */
    HELPERS_NODE_MAX = 256,  /* the most threads for service tasks, and likewise for background jobs */
    HELPERS_KEPT = 2,        /* idle threads that the node keeps, in case the system refuses new ones */
    HELPERS_SCARCE = 16,     /* a kind's threads are scarce once only 1/HELPERS_SCARCE of them are free */
};

/* ---- The lines; under the share's lock ---- */

/* Returns a user's line, or NULL if it has no jobs. */
static struct helper_line *helpers_find_line(struct helper_share *share, const struct usage *user)
{
    if (user == NULL)
        return &share->common;
    return (struct helper_line *)hash_table_find(&share->lines, hash_table_hash_address(user));
}

static struct helper_line *helpers_open_line(struct helper_share *share, const struct usage *user)
{
    struct helper_line *line = helpers_find_line(share, user);
    if (line == NULL) {
        line = must_calloc(1, sizeof *line);
        line->hashed.hash = hash_table_hash_address(user);
        hash_table_must_add(&share->lines, &line->hashed);
    }
    return line;
}

static void helpers_close_line_if_idle(struct helper_share *share, struct helper_line *line)
{
    if (line == &share->common || line->running > 0 || line->queue.count > 0)
        return;
    hash_table_remove(&share->lines, &line->hashed);
    free(line);
}

/* Whether a line that has `held` threads may have another, while all lines together have `total`. A running job cannot
 * be taken back, so by shares alone, four users that arrive one after another would leave no thread. Scarce threads
 * therefore go only to lines that hold a small part of what is free. */
static bool helpers_has_room(const struct helper_share *share, const struct helper_line *line, uint32_t held,
                             uint32_t total)
{
    if (line == &share->common)
        return total < share->max;
    if (!share_has_room(held, total, share->max))
        return false;
    const uint32_t free_threads = share->max - total;
    return free_threads > share->max / HELPERS_SCARCE || (uint64_t)held * SHARE_FACTOR < free_threads;
}

/* Returns the line whose job starts next, or NULL if none may start. */
static struct helper_line *helpers_next_line(struct helper_share *share)
{
    struct helper_line *next = NULL;
    assert(share->running <= share->active && share->active <= share->max);
    LIST_FOR_EACH (struct helper_line, line, &share->waiting, turn) {
        if (line->running == 0)
            return line;
        if ((next == NULL || line->running < next->running) &&
            helpers_has_room(share, line, line->running, share->running))
            next = line;
    }
    return next;
}

/* Returns how many of the waiting jobs may start now. */
static uint32_t helpers_count_startable(struct helper_share *share)
{
    uint32_t total = share->running;
    LIST_FOR_EACH (struct helper_line, line, &share->waiting, turn)
        for (uint32_t i = 0; i < line->queue.count && helpers_has_room(share, line, line->running + i, total); i++)
            total++;
    return total - share->running;
}

/* Returns the oldest waiting job of a line, or NULL. */
static struct helper_job *helpers_oldest(const struct helper_line *line)
{
    struct fair_item *item = fair_queue_oldest(&line->queue);
    return item != NULL ? container_of(item, struct helper_job, item) : NULL;
}

/* Takes a line's next job, which then counts as running, and ends the line's turn. */
static const struct helper_job *helpers_take(struct helper_share *share, struct helper_line *line)
{
    const struct helper_job *job = container_of(fair_queue_pop(&line->queue), struct helper_job, item);
    list_unlink(&line->turn);
    if (line->queue.count > 0)
        list_append(&share->waiting, &line->turn);
    share->queued--;
    share->running++;
    line->running++;
    return job;
}

/* Takes the jobs that were submitted at or before by_ns, and returns them as a list. */
static struct helper_job *helpers_take_stale(struct helper_share *share, uint64_t by_ns)
{
    struct helper_job *stale = NULL, **end = &stale;
    LIST_FOR_EACH_SAFE (struct helper_line, line, &share->waiting, turn) {
        for (struct helper_job *job; (job = helpers_oldest(line)) != NULL && job->since_ns <= by_ns; end = &job->next) {
            (void)fair_queue_pop_oldest(&line->queue);
            share->queued--;
            *end = job;
        }
        if (line->queue.count == 0)
            list_unlink(&line->turn);
        helpers_close_line_if_idle(share, line);
    }
    *end = NULL;
    return stale;
}

/* ---- The threads ---- */

static void helpers_serve(void *arg)
{
    struct helper_share *share = arg;
    spin_lock(&share->lock);
    for (struct helper_line *line; (line = helpers_next_line(share)) != NULL;) {
        const struct helper_job *job = helpers_take(share, line);
        spin_unlock(&share->lock);
        job->run(job->arg);
        spin_lock(&share->lock);
        share->running--;
        line->running--;
        helpers_close_line_if_idle(share, line);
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
    struct helper_job *stale = helpers_take_stale(share, by_ns);
    spin_unlock(&share->lock);
    for (struct helper_job *job; (job = stale) != NULL;) {
        stale = job->next;
        job->refuse(job->arg);
    }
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
        return min_u64(ms, drain_time_helper_ms(rt->options.drain_ms)) * NS_PER_MS;
    return kind == HELPER_BACKGROUND ? UINT64_MAX : ms * NS_PER_MS;
}

static void helpers_retry(struct runtime *rt, enum helper_kind kind, uint64_t now_ns)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    spin_lock(&share->lock);
    const uint32_t queued = share->queued, startable = helpers_count_startable(share), active = share->active;
    spin_unlock(&share->lock);
    uint32_t added = 0;
    while (added < startable && helpers_add_thread(share))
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
    struct helper_line *line = helpers_open_line(share, job->user);
    const bool may_start = helpers_has_room(share, line, line->running + line->queue.count, share->active);
    if (line->queue.count == 0)
        list_append(&share->waiting, &line->turn);
    fair_queue_push(&line->queue, &job->item);
    share->queued++;
    spin_unlock(&share->lock);
    if (may_start && helpers_add_thread(share))
        return;
    limit_reached(rt->limits, LIMIT_THREADS);
    helpers_request_tick(rt);
}

/* Once jobs have waited for HELPERS_STALE_MS, one client may occupy at most as many coroutines as remain free. */
bool helpers_is_crowded_by(struct runtime *rt, enum helper_kind kind, const struct helper_job *job)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    spin_lock(&share->lock);
    const uint32_t used = share->active + share->queued;
    struct helper_line *line = helpers_find_line(share, job->user);
    const uint32_t held = line != NULL ? fair_queue_held(&line->queue, job->item.tenant) : 0;
    spin_unlock(&share->lock);
    return held > 0 && used + held >= rt->options.max_suspended && helpers_waited_ms(rt, kind) >= HELPERS_STALE_MS;
}

uint64_t helpers_waited_ms(struct runtime *rt, enum helper_kind kind)
{
    struct helper_share *share = &rt->helpers.shares[kind];
    uint64_t since_ns = UINT64_MAX;
    spin_lock(&share->lock);
    LIST_FOR_EACH (struct helper_line, line, &share->waiting, turn)
        since_ns = min_u64(since_ns, helpers_oldest(line)->since_ns);
    spin_unlock(&share->lock);
    return since_ns != UINT64_MAX ? (clock_now_ns() - since_ns) / NS_PER_MS : 0;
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
    for (enum helper_kind kind = 0; kind < HELPER_KINDS; kind++)
        list_init(&rt->helpers.shares[kind].waiting);
    alarm_init(&rt->helpers.tick, helpers_on_tick);
    /* These calls cannot fail. The pools need no maximum, because every share that uses them has its own. */
    (void)threads_init(user, &(struct threads_options){.name = "mesh", .max = SIZE_MAX});
    (void)threads_init(&rt->threads, &(struct threads_options){.name = "mesh", .max = SIZE_MAX, .keep = HELPERS_KEPT});
}

void helpers_fini(struct runtime *rt)
{
    threads_fini(&rt->helpers.user_threads);
    threads_fini(&rt->threads);
    for (enum helper_kind kind = 0; kind < HELPER_KINDS; kind++) {
        struct helper_share *share = &rt->helpers.shares[kind];
        assert(share->active == 0 && share->queued == 0 && share->lines.count == 0);
        hash_table_fini(&share->lines, NULL);
    }
}
