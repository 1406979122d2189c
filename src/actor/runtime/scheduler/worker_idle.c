/* Spinning, sleeping and pausing of a worker: see worker_idle.h. */
#include "actor/runtime/scheduler/worker_idle.h"

#include <sched.h>

#include "actor/runtime/message/timers.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/gathering.h"
#include "actor/runtime/scheduler/sleepers.h"
#include "actor/runtime/scheduler/spin_backoff.h"
#include "actor/runtime/scheduler/steal_trial.h"
#include "base/containers/wheel.h"
#include "base/util/minmax.h"
#include "base/util/threads/perturb.h"
#include "base/util/threads/wait.h"

enum {
    WORKER_LONG_SLEEP_NS = 1000000, /* a deep sleep of this length ends a trial of stealing */
    WORKER_FEW_WAITS = 16,          /* setting and removing this many timers costs less than a wake-up */
};

/* ---- Connections on which replies arrive ---- */

void worker_add_stream(struct worker *w, struct reply_stream *s)
{
    s->next = w->streams;
    w->streams = s;
    atomic_fetch_add_explicit(&w->stream_count, 1, memory_order_relaxed);
}

void worker_remove_stream(struct worker *w, struct reply_stream *s)
{
    struct reply_stream **at = &w->streams;
    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    atomic_fetch_sub_explicit(&w->stream_count, 1, memory_order_relaxed);
}

/* Tries to read the reply connections directly, which is faster than polling the loop first if there are only a few. */
static void worker_poll_streams(struct worker *w)
{
    const uint32_t count = atomic_load_explicit(&w->stream_count, memory_order_relaxed);
    if (count == 0 || count > STREAMS_TRIED) {
        worker_poll_loop(w);
        return;
    }
    for (struct reply_stream *s = w->streams, *next; s != NULL; s = next) {
        next = s->next;
        s->read(s);
    }
}

/* ---- Spinning ---- */

/* Makes w the node's spinning worker, which gets the messages of plain threads. Returns false if there is one. */
static bool worker_begin_spin(struct worker *w)
{
    uint32_t none = 0;
    return atomic_compare_exchange_strong_explicit(&w->runtime->polling, &none, w->index + 1, memory_order_seq_cst,
                                                   memory_order_relaxed);
}

static void worker_spin_for_work(struct worker *w)
{
    struct runtime *rt = w->runtime;
    const bool alone = worker_begin_spin(w);
    if (!alone && w->streams == NULL)
        return;
    uint64_t until = worker_clock(w) + (uint64_t)rt->options.spin_us * 1000;
    w->polls = true;
    bool has_work;
    while (!(has_work = worker_has_work(w)) && worker_clock(w) < until) {
        sched_yield();
        worker_poll_streams(w);
    }
    w->polls = false;
    /* A spin also counts as a success if it has read a reply that was meant for another worker. */
    w->spins = spin_backoff_after_spin(w->spins, has_work || w->expects_more);
    if (alone)
        atomic_store_explicit(&rt->polling, 0, memory_order_seq_cst);
}

/* ---- Sleeping ---- */

static uint64_t worker_next_event_ns(struct worker *w)
{
    uint64_t next = min_u64(min_u64(wheel_next_ns(&w->deadlines), timers_next_ns(w)), worker_retry_ns(w));
    if (w->index == 0 && w->sweep_ns < next)
        next = w->sweep_ns;
    if (w->noted != NULL && w->arm_ns < next)
        next = w->arm_ns;
    return w->trim_stacks_ns < next ? w->trim_stacks_ns : next;
}

/* Returns when a worker that is about to block must wake: 0 if it has work, UINT64_MAX if nothing is scheduled. */
static uint64_t worker_wake_ns(struct worker *w)
{
    if (worker_has_work(w))
        return 0;
    const uint64_t next = worker_next_event_ns(w), nap_end_ns = w->now_ns + NAP_NS;
    return (w->naps || worker_must_watch(w)) && nap_end_ns < next ? nap_end_ns : next;
}

static void worker_sleep_on_futex(struct worker *w)
{
    const uint64_t until_ns = worker_wake_ns(w);
    if (until_ns != 0)
        wait_on_word(&w->sleeping, WORKER_ON_FUTEX, until_ns);
}

static void worker_on_alarm(uv_timer_t *alarm)
{
    (void)alarm;
}

/* Sets how long the loop blocks, just before it does. It cannot be set earlier, because libuv before 1.45 runs due
 * timers and then blocks: the alarm could already have fired, and work queued by those timers would have to wait. */
static void worker_set_alarm(uv_prepare_t *prepare)
{
    struct worker *w = prepare->data;
    const uint64_t until_ns = worker_wake_ns(w), now_ns = worker_clock(w);
    if (until_ns <= now_ns) {
        uv_stop(&w->loop);
    } else if (until_ns != UINT64_MAX) {
        uv_update_time(&w->loop);
        uv_timer_start(&w->alarm, worker_on_alarm, (until_ns - now_ns + 999999) / 1000000, 0);
    }
}

static void worker_sleep_in_loop(struct worker *w)
{
    uv_prepare_start(&w->prepare, worker_set_alarm);
    uv_run(&w->loop, UV_RUN_ONCE);
    uv_prepare_stop(&w->prepare);
    uv_timer_stop(&w->alarm);
}

/* A worker that is about to sleep gives up its spare coroutines, which also sets the timers of all waits. But many
 * callers that await another node let their worker sleep after each batch of replies, and would all get a timer for
 * every call. That worker instead wakes in time to set the timers that are still needed. */
static void worker_tidy_coroutines(struct worker *w)
{
    const uint32_t share = coroutine_cache_share(w->runtime);
    if (w->cached > share || atomic_load_explicit(&w->suspended, memory_order_relaxed) <= WORKER_FEW_WAITS)
        coroutine_cache_trim(w, share);
}

static void worker_block(struct worker *w)
{
    struct runtime *rt = w->runtime;
    atomic_store_explicit(&w->stackless_ns, 0, memory_order_relaxed); /* others may have stolen the waiting work */
    worker_tidy_coroutines(w);
    const bool in_loop = uv_loop_alive(&w->loop);
    const uint64_t began_ns = w->now_ns;
    w->naps = worker_must_watch(w);
    atomic_store_explicit(&w->sleeping, in_loop ? WORKER_IN_LOOP : WORKER_ON_FUTEX, memory_order_seq_cst);
    perturb();
    sleepers_add(&rt->asleep, w->index, !w->naps);
    if (!w->naps)
        atomic_fetch_add_explicit(&rt->sleepers, 1, memory_order_seq_cst);
    runq_share(&w->queue);
    if (in_loop)
        worker_sleep_in_loop(w);
    else
        worker_sleep_on_futex(w);
    atomic_store_explicit(&w->sleeping, WORKER_AWAKE, memory_order_seq_cst);
    sleepers_remove(&rt->asleep, w->index);
    if (!w->naps)
        atomic_fetch_sub_explicit(&rt->sleepers, 1, memory_order_seq_cst);
    if (w->trial.until_ns != 0 && !w->naps && worker_clock(w) - began_ns >= WORKER_LONG_SLEEP_NS)
        w->trial = steal_trial_interrupt(w->trial);
}

void worker_idle(struct worker *w)
{
    const uint32_t spin_us = w->runtime->options.spin_us;
    const bool wants_spin = spin_us > 0 && w->expects_more, skips_spin = wants_spin && w->spins.skips > 0;
    const uint64_t began_ns = w->now_ns;
    w->expects_more = false;
    if (wants_spin && !skips_spin)
        worker_spin_for_work(w);
    if (!worker_has_work(w))
        worker_block(w);
    if (skips_spin)
        w->spins = spin_backoff_after_skip(w->spins, worker_clock(w) - began_ns, spin_us);
}

/* ---- Pausing ---- */

bool worker_gather(struct worker *w)
{
    struct runtime *rt = w->runtime;
    if (rt->options.spin_us == 0 || uv_loop_alive(&w->loop) || !gathering_is_due(&w->gathering))
        return false;
    w->gathering = gathering_next(w->gathering, worker_clock(w), worker_count_handled(rt));
    if (w->gathering.pause_ns == 0)
        return false;
    const uint64_t until_ns = min_u64(w->now_ns + w->gathering.pause_ns, worker_next_event_ns(w));
    atomic_store_explicit(&rt->gathers, true, memory_order_relaxed);
    const bool alone = worker_begin_spin(w);
    atomic_store_explicit(&w->busy_ns, until_ns + STEAL_NS, memory_order_relaxed);
    while (atomic_load_explicit(&rt->gathers, memory_order_relaxed) && !worker_has_events(w) &&
           worker_clock(w) < until_ns)
        sched_yield();
    if (alone) {
        atomic_store_explicit(&rt->polling, 0, memory_order_seq_cst);
        /* During the pause, the other workers have woken no helper, and this one has not stolen. */
        if (worker_must_watch(w))
            worker_wake_one(rt);
    }
    return true;
}
