/* Incremental jobs over many processes, and the passivation scan: see sweep.h.
 *
 * A cursor moves over the shards of all capabilities, and sends MESSAGE_PASSIVATE to idle processes. The message
 * carries the time of last use that the scan saw. A process that has been used since then ignores it. */
#include "actor/runtime/process/sweep.h"

#include <assert.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/trim.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/minmax.h"

enum {
    SWEEP_SHARDS = 512, /* shards that the cursor scans per turn */
    SWEEP_CHUNK = 8,    /* the most processes that are collected each time a shard is locked */
    SWEEP_STEPS = 64,   /* the most job steps in one turn */
    SWEEP_AHEAD = 4,    /* the sweep pauses once the run queues hold this many entries per worker */
};

#define TURN_NS UINT64_C(10000000)        /* the pause between two turns of a scan */
#define ROUND_NS UINT64_C(1000000000)     /* the pause between scans while none is needed */
#define SWEEP_PAUSE_NS UINT64_C(50000)    /* the pause while the run queues are full */
#define SWEEP_FORCED_NS UINT64_C(1000000) /* a job takes a step this often even if the run queues stay full */

/* ---- Jobs ---- */

static bool sweep_has_room(struct runtime *rt)
{
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        waiting += runq_count(&rt->workers[i].queue);
    return waiting < SWEEP_AHEAD * rt->worker_count;
}

/* Whether every worker has dequeued all the work that it had after the previous step. */
static bool sweep_chunk_has_run(struct runtime *rt)
{
    for (uint32_t i = 0; i < rt->worker_count; i++)
        if (!runq_has_passed(&rt->workers[i].queue, rt->workers[i].sweep.queue_position))
            return false;
    return true;
}

/* Whether worker 0 may queue more processes: its run queue is short, or it has dequeued the previous ones. */
static bool sweep_has_room_here(struct worker *w)
{
    return runq_count(&w->queue) < SWEEP_AHEAD * w->runtime->worker_count ||
           runq_has_passed(&w->queue, w->sweep.queue_position);
}

static void sweep_begin(struct worker *w, struct poll_callback *e)
{
    (void)e;
    spin_lock(&w->sweep.lock);
    w->sweep.wake_pending = false;
    spin_unlock(&w->sweep.lock);
    w->sweep_ns = sweep_turn(w);
}

void sweep_init(struct sweep *s)
{
    s->last = s->last_urgent = &s->first;
    s->begin.run = sweep_begin;
}

void sweep_wake(struct worker *w)
{
    spin_lock(&w->sweep.lock);
    bool notify = !w->sweep.wake_pending;
    w->sweep.wake_pending = true;
    spin_unlock(&w->sweep.lock);
    if (notify)
        worker_defer_to_poll(w, &w->sweep.begin);
}

bool sweep_has_jobs(struct sweep *s)
{
    spin_lock(&s->lock);
    bool has = s->first != NULL;
    spin_unlock(&s->lock);
    return has;
}

/* Queues a job before (if `first`) or after the other jobs of the same urgency. */
static void sweep_put(struct sweep *s, struct sweep_job *job, bool first)
{
    spin_lock(&s->lock);
    assert((s->first == NULL) == (s->last == &s->first));
    struct sweep_job **front = job->urgent ? &s->first : s->last_urgent,
                     **back = job->urgent ? s->last_urgent : s->last;
    struct sweep_job **at = first ? front : back;
    job->next = *at;
    *at = job;
    if (at == s->last)
        s->last = &job->next;
    if (job->urgent && at == s->last_urgent)
        s->last_urgent = &job->next;
    spin_unlock(&s->lock);
}

void sweep_start(struct runtime *rt, struct sweep_job *job)
{
    struct worker *w = &rt->workers[0];
    if (job->urgent || !sweep_has_jobs(&w->sweep))
        while (sweep_has_room(rt))
            if (job->step(rt, NULL, job))
                return;
    sweep_put(&w->sweep, job, false);
    sweep_wake(w);
}

static struct sweep_job *sweep_take(struct sweep *s)
{
    spin_lock(&s->lock);
    struct sweep_job *job = s->first;
    if (job != NULL)
        s->first = job->next;
    if (job != NULL && s->last_urgent == &job->next)
        s->last_urgent = &s->first;
    if (s->first == NULL)
        s->last = &s->first;
    spin_unlock(&s->lock);
    return job;
}

/* Runs one step of the first job. Returns false if there is no job, or the run queues are too full. */
static bool sweep_step(struct worker *w)
{
    struct sweep_job *job = sweep_take(&w->sweep);
    if (job == NULL)
        return false;
    struct runtime *rt = w->runtime;
    const bool is_forced = w->now_ns >= w->sweep.forced_ns && (!job->runs_handlers || sweep_chunk_has_run(rt));
    const bool may = is_forced || (job->here ? sweep_has_room_here(w) : sweep_has_room(rt));
    if (!may || !job->step(rt, w, job))
        sweep_put(&w->sweep, job, true);
    if (may) {
        w->sweep.forced_ns = w->now_ns + SWEEP_FORCED_NS;
        for (uint32_t i = 0; i < rt->worker_count; i++)
            rt->workers[i].sweep.queue_position = runq_position(&rt->workers[i].queue);
    }
    return may;
}

/* Advances the jobs, and returns when to continue; UINT64_MAX if none is left. */
static uint64_t sweep_jobs(struct worker *w)
{
    int steps = 0;
    while (steps < SWEEP_STEPS && sweep_step(w))
        steps++;
    if (!sweep_has_jobs(&w->sweep))
        return UINT64_MAX;
    /* Poll again at once, even if the run queue is full: a timed sleep in libuv would last at least a millisecond. */
    if (steps > 0 || runq_count(&w->queue) > 0)
        sweep_wake(w);
    return w->now_ns + SWEEP_PAUSE_NS;
}

/* ---- Passivation ---- */

struct sweep_candidate {
    uint64_t number;
    uint32_t last_use, limit; /* the process has timed out if it has been idle since before the tick `limit` */
};

/* Collects up to SWEEP_CHUNK processes of a shard, from index *place on, whose idle timeout has passed. */
static uint32_t sweep_collect(struct capability *cap, uint32_t shard, uint32_t *place, uint32_t now_tick,
                              struct sweep_candidate *found)
{
    uint32_t n = 0;
    struct local_shard *local = shard_lock(cap, shard);
    for (; *place < local->count && n < SWEEP_CHUNK; (*place)++) {
        struct actor *a = local->actors[*place];
        uint32_t used = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        uint32_t idle = a->class->idle_timeout_ms;
        uint32_t limit = now_tick - (uint32_t)((uint64_t)idle * 1000000 >> TICK_SHIFT);
        if (idle == MESH_NEVER || actor_has_listeners(a))
            continue;
        if (atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_IDLE &&
            (int32_t)(limit - shard_idle_since(a, used)) > 0)
            found[n++] = (struct sweep_candidate){actor_number(a), used, limit};
    }
    spin_unlock(&local->lock);
    return n;
}

/* Asks the idle processes of the cursor's shard to passivate. Returns false if a full run queue has interrupted it. */
static bool sweep_shard(struct runtime *rt, struct worker *w, uint32_t now_tick)
{
    struct sweep_candidate found[SWEEP_CHUNK];
    uint32_t n;
    do {
        if (!sweep_has_room_here(w))
            return false;
        n = sweep_collect(w->sweep.capability, w->sweep.shard, &w->sweep.place, now_tick, found);
        for (uint32_t i = 0; i < n; i++) {
            struct signal signal = {
                .kind = MESSAGE_PASSIVATE, .idle_tick = found[i].limit, .last_use = found[i].last_use};
            signal_push(rt, w, found[i].number, &signal);
        }
        if (n > 0)
            w->sweep.queue_position = runq_position(&w->queue);
    } while (n == SWEEP_CHUNK);
    return true;
}

static void sweep_go_to(struct worker *w, struct capability *cap, uint32_t shard)
{
    w->sweep.capability = cap;
    w->sweep.shard = shard;
    w->sweep.place = 0;
}

static uint64_t sweep_advance_cursor(struct worker *w)
{
    struct runtime *rt = w->runtime;
    if (!atomic_load_explicit(&rt->passivates, memory_order_relaxed))
        return w->now_ns + ROUND_NS;
    uint32_t now_tick = (uint32_t)(w->now_ns >> TICK_SHIFT);
    if (w->sweep.capability == NULL)
        sweep_go_to(w, rt->capabilities, 0);
    for (int local_shards = 0; local_shards < SWEEP_SHARDS; local_shards++) {
        struct capability *cap = w->sweep.capability;
        if (cap == NULL)
            return w->now_ns + ROUND_NS;
        if (w->sweep.shard == cap->shards || cap->supervised) {
            sweep_go_to(w, cap->next, 0);
            if (w->sweep.capability == NULL)
                return w->now_ns + atomic_load_explicit(&rt->round_ns, memory_order_relaxed);
            continue;
        }
        if (!sweep_shard(rt, w, now_tick)) {
            sweep_wake(w);
            return w->now_ns;
        }
        sweep_go_to(w, cap, w->sweep.shard + 1);
    }
    return w->now_ns + TURN_NS;
}

uint64_t sweep_turn(struct worker *w)
{
    assert(w->index == 0);
    const uint64_t round_ns = pressure_turn(w), jobs_ns = min_u64(sweep_jobs(w), round_ns);
    if (w->now_ns >= w->sweep.cursor_ns)
        w->sweep.cursor_ns = sweep_advance_cursor(w);
    const uint64_t trim_ns = trim_turn(w), next_ns = jobs_ns < trim_ns ? jobs_ns : trim_ns;
    return next_ns < w->sweep.cursor_ns ? next_ns : w->sweep.cursor_ns;
}

bool sweep_is_needed(struct worker *w)
{
    const struct runtime *rt = w->runtime;
    return atomic_load_explicit(&rt->passivates, memory_order_relaxed) || sweep_has_jobs(&w->sweep) ||
           rt->pressure.measure != NULL;
}
