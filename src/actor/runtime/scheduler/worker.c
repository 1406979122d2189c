/* The main loop of a worker: polling, spinning and sleeping. See worker.h for the design.
 *
 * An idle worker spins for spin_us before it blocks, because a reply to a sleeping thread takes twice as long. Only one
 * worker of a node spins, plus those that read connections. They do so only after worker_expect_more, and only while
 * spinning pays (spin_backoff.h). A worker then sets `sleeping`, checks once more for work, and blocks on a futex, or
 * in its libuv loop if that has active handles. worker_queue.c has the waking side. While other workers have work that
 * it may want to steal later, it sleeps for at most NAP_NS. A worker that keeps up with a fast stream of messages
 * pauses instead, so that they gather (gathering.h). */
#include "actor/runtime/scheduler/worker.h"

#include <sched.h>
#include <stdlib.h>

#include "actor/runtime/message/timers.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/sleepers.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "base/containers/buffers.h"
#include "base/containers/context.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/descriptors.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/threads.h"
#include "base/util/threads/wait.h"

enum {
    CACHE_RETAINED_MAX = 32,
    WORKER_STACKLESS_NAP_NS = 100000, /* the sleep while no coroutine is free; short, as nothing can interrupt it */
    WORKER_RETRY_NS = 10000000,       /* the delay before a retry, after a lack of coroutines or messages */
    WORKER_PAUSE_NS = 1000000,        /* a deep sleep of this length ends a trial of stealing */
    WORKER_THEFT_TURNS = 2048,        /* runq_allow_private's argument for each worker, as a barrier interrupts all */
};

#define WORKER_TRIM_STACKS_NS UINT64_C(1000000000)

/* Whether there is work outside the run queues. */
static bool worker_has_events(const struct worker *w)
{
    return w->ready != NULL || w->call_batch.count > 0 || w->completions != NULL || w->poll_callbacks != NULL ||
           atomic_load_explicit(&w->inbound, memory_order_seq_cst) != NULL ||
           atomic_load_explicit(&w->runtime->ending, memory_order_seq_cst);
}

static bool worker_has_own_work(const struct worker *w)
{
    return worker_has_events(w) || runq_count(&w->queue) > 0;
}

static bool worker_has_work(struct worker *w)
{
    return worker_has_own_work(w) || worker_find_victim(w);
}

/* Whether there is work for a coroutine, as opposed to work for the poll. */
static bool worker_has_runnable(struct worker *w)
{
    return w->ready != NULL || w->completions != NULL || runq_count(&w->queue) > 0;
}

/* ---- Cached coroutines: they count against the limit of the whole node ---- */

/* Returns how many coroutines a worker may cache. The node's limit leaves room for these on top of max_suspended. */
static uint32_t worker_cache_share(const struct runtime *rt)
{
    return (uint32_t)min_u64(1 + rt->options.max_threads / rt->worker_count, CACHE_RETAINED_MAX);
}

/* Shrinks the worker's cache of coroutines once three quarters of the node's limit are in use. Only a worker that never
 * sleeps needs this, since every worker shrinks its cache before it sleeps. */
static OFF_PATH void worker_return_surplus(struct worker *w)
{
    struct runtime *rt = w->runtime;
    if (w->cached <= worker_cache_share(rt))
        return;
    if (atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed) > rt->coroutine_max - rt->coroutine_max / 4)
        coroutine_cache_trim(w, worker_cache_share(rt));
}

void worker_trim(struct worker *w)
{
    coroutine_cache_trim(w, 1); /* else each stack keeps the pages of its deepest call for ever */
    coroutine_trim_stacks(w);
    message_cache_flush(&w->runtime->messages, &w->messages);
    slab_cache_flush(&w->runtime->cells, &w->cells);
    runq_trim(&w->queue);
    classes_clear_cache(w);
}

/* Trims the idle stacks if that is due. It happens a second after coroutines have run, so that a handler that always
 * needs a deep stack rarely has to fault its pages in again. A simulation never trims. */
static void worker_trim_stacks(struct worker *w)
{
    if (w->now_ns < w->trim_stacks_ns)
        return;
    w->trim_stacks_ns = UINT64_MAX;
    coroutine_trim_stacks(w);
}

/* ---- Polling and sleeping ---- */

static void worker_fire_deadlines(struct worker *w)
{
    if (w->deadlines.count == 0)
        return;
    wheel_advance(&w->deadlines, w->now_ns);
    for (struct timer *t; (t = wheel_pop(&w->deadlines)) != NULL;) {
        struct deadline *d = (struct deadline *)t;
        d->expired(w, d);
    }
}

/* Resets the budget of work until the next poll, and protects this worker's queue from stealing for STEAL_NS. */
static void worker_begin_turns(struct worker *w)
{
    atomic_store_explicit(&w->busy_ns, worker_clock(w) + STEAL_NS, memory_order_relaxed);
    w->poll_ns = w->now_ns + TURNS_NS;
    w->turns = 0;
}

/* Runs the libuv callbacks that are due. The worker's own handles are unreferenced, so the loop is skipped unless an
 * upper layer has a request, or an active or closing handle, on it. */
static void worker_poll_loop(struct worker *w)
{
    if (uv_loop_alive(&w->loop))
        uv_run(&w->loop, UV_RUN_NOWAIT);
}

static void worker_poll_once(struct worker *w)
{
    cycles_sync(&w->clock);
    atomic_store_explicit(&w->busy_ns, worker_clock(w) + POLL_NS, memory_order_relaxed);
    atomic_store_explicit(&w->handled_at_poll, w->handled, memory_order_relaxed);
    w->polls = true;
    if (atomic_load_explicit(&w->inbound, memory_order_relaxed) != NULL) {
        worker_expect_more(w);
        worker_deliver(w);
    }
    if (w->now_ns >= w->arm_ns || w->runtime->simulation != NULL) {
        coroutine_arm_waits(w);
        worker_return_surplus(w);
    }
    if (w->now_ns >= w->sampler.period_end_ns)
        handler_sampler_begin_period(&w->sampler, w->now_ns);
    worker_fire_deadlines(w);
    if (w->unscheduled != NULL)
        timers_retry_signals(w);
    if (atomic_load_explicit(&w->timer_count, memory_order_relaxed) > 0)
        timers_fire(w, wheel_advance);
    if (w->index == 0 && w->now_ns >= w->sweep_ns)
        w->sweep_ns = sweep_turn(w);
    worker_run_poll_callbacks(w);
    worker_poll_loop(w);
    w->polls = false;
    worker_begin_turns(w);
}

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

/* ---- Idling ---- */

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

static bool worker_is_stackless(const struct worker *w)
{
    return atomic_load_explicit(&w->stackless_ns, memory_order_relaxed) != 0;
}

/* Returns when to retry what has failed for lack of a coroutine or a message; UINT64_MAX if nothing has. */
static uint64_t worker_retry_ns(const struct worker *w)
{
    return worker_is_stackless(w) || w->unscheduled != NULL ? w->now_ns + WORKER_RETRY_NS : UINT64_MAX;
}

static uint64_t worker_next_event_ns(struct worker *w)
{
    uint64_t next = min_u64(min_u64(wheel_next_ns(&w->deadlines), timers_next_ns(w)), worker_retry_ns(w));
    if (w->index == 0 && w->sweep_ns < next)
        next = w->sweep_ns;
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

static void worker_block(struct worker *w)
{
    struct runtime *rt = w->runtime;
    atomic_store_explicit(&w->stackless_ns, 0, memory_order_relaxed); /* others may have stolen the waiting work */
    coroutine_cache_trim(w, worker_cache_share(rt));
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
    if (w->trial.until_ns != 0 && !w->naps && worker_clock(w) - began_ns >= WORKER_PAUSE_NS)
        w->trial = steal_trial_interrupt(w->trial);
}

/* Lets messages gather, if that makes the node faster (gathering.h). A worker that has connections never pauses. */
static void worker_gather(struct worker *w)
{
    struct runtime *rt = w->runtime;
    if (rt->options.spin_us == 0 || uv_loop_alive(&w->loop) || !gathering_is_due(&w->gathering))
        return;
    w->gathering = gathering_next(w->gathering, worker_clock(w), worker_count_handled(rt));
    if (w->gathering.pause_ns == 0)
        return;
    const uint64_t until_ns = min_u64(w->now_ns + w->gathering.pause_ns, worker_next_event_ns(w));
    const bool alone = worker_begin_spin(w);
    atomic_store_explicit(&w->busy_ns, until_ns + STEAL_NS, memory_order_relaxed);
    while (!worker_has_events(w) && worker_clock(w) < until_ns)
        sched_yield();
    if (alone)
        atomic_store_explicit(&rt->polling, 0, memory_order_seq_cst);
    worker_poll_once(w);
}

static void worker_idle(struct worker *w)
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

/* ---- The loop ---- */

static void worker_hand_back(struct worker *w, struct deferred *p)
{
    struct coroutine *c = container_of(p, struct coroutine, back);
    c->next = NULL;
    *w->ready_tail = c;
    w->ready_tail = &c->next;
}

/* Records that the worker's work has to wait until a coroutine is free, and naps. */
static OFF_PATH void worker_await_stack(struct worker *w)
{
    if (!worker_is_stackless(w)) {
        atomic_store_explicit(&w->stackless_ns, w->now_ns, memory_order_relaxed);
        limit_reached(w->runtime->limits, LIMIT_SUSPENDED);
    }
    if (w->runtime->simulation == NULL)
        wait_ns(WORKER_STACKLESS_NAP_NS);
}

/* Runs coroutines until they are idle or a poll is due. Returns false if another thread has taken the worker. */
static bool worker_run_coroutines(struct worker *w, struct thread_slot *thread)
{
    const bool steals = !worker_has_own_work(w);
    struct coroutine *c = w->min_streak != 0 ? coroutine_get(w) : NULL;
    if (c == NULL)
        c = coroutine_take_ready(w);
    if (c == NULL)
        c = coroutine_get(w);
    if (c == NULL) {
        worker_await_stack(w);
        return true;
    }
    atomic_store_explicit(&w->stackless_ns, 0, memory_order_relaxed);
    if (steals) /* only with a coroutine, or the stolen work could not run */
        worker_steal(w);
    watchdog_notice(&w->runtime->watchdog);
    __atomic_store_n(&thread->running, c, __ATOMIC_RELAXED);
    context_switch(&thread->base, &c->context, NULL);
    struct coroutine *late = thread->returned;
    if (late == NULL)
        return true;
    thread->returned = NULL;
    late->back.deliver = worker_hand_back;
    worker_defer(w, &late->back);
    return false;
}

/* Keeps resumed handlers, which normally run first, from starving the run queue with long computations. After handlers
 * have run for TURNS_NS without a poll, the run queue gets priority for the next TURNS_NS. */
static void worker_share_time(struct worker *w)
{
    if (w->min_streak == 0 && w->now_ns >= w->poll_ns)
        w->queue_first_ns = w->now_ns + TURNS_NS;
    w->min_streak = w->now_ns < w->queue_first_ns && runq_count(&w->queue) > 0 ? STREAK_MAX : 0;
    if (w->streak < w->min_streak)
        w->streak = w->min_streak;
}

/* Polls for duration_ns without starting handlers, to keep links and timers going on overloaded CPUs (watchdog.h). */
static void worker_poll_for(struct worker *w, uint64_t duration_ns)
{
    for (const uint64_t until_ns = clock_now_ns() + duration_ns; clock_now_ns() < until_ns;) {
        worker_poll_once(w);
        wait_ns(WATCHDOG_PACE_NS / 2);
    }
}

void worker_run(void *arg)
{
    struct worker *w = arg;
    struct runtime *rt = w->runtime;
    struct thread_slot *thread = thread_slot_acquire(rt, w);
    bool own = true, has_run = false;
    threads_set_worker(true);
    buffers_open_cache();
    if (!rt->watchdog.only_reports)
        runq_allow_private(&w->queue, WORKER_THEFT_TURNS * rt->worker_count);
    worker_poll_for(w, watchdog_note_takeover(&rt->watchdog, w));
    while (own && !atomic_load_explicit(&rt->ending, memory_order_acquire)) {
        worker_poll_once(w);
        worker_trim_stacks(w);
        runq_share_if_unused(&w->queue); /* lets other workers sleep deeply */
        if (has_run && !worker_has_work(w))
            worker_gather(w);
        has_run = false;
        if (!worker_has_work(w)) {
            worker_idle(w);
            if (!worker_has_runnable(w))
                continue;
            worker_begin_turns(w); /* the worker has just polled while idle, so skip another poll */
        }
        worker_expect_more(w);
        if (w->trim_stacks_ns == UINT64_MAX)
            w->trim_stacks_ns = w->now_ns + WORKER_TRIM_STACKS_NS;
        atomic_fetch_add_explicit(&thread->turn, 1, memory_order_relaxed);
        own = worker_run_coroutines(w, thread);
        has_run = true;
        if (own)
            worker_share_time(w);
    }
    buffers_close_cache();
    threads_set_worker(false);
    thread_slot_release(thread);
}

/* ---- In a simulation ---- */

enum worker_turn_result worker_turn(struct worker *w, uint64_t any)
{
    if (worker_is_stackless(w) && clock_now_ns() < worker_retry_ns(w))
        return TURN_IDLE; /* simulates the sleep in worker_await_stack */
    struct thread_slot *thread = thread_slot_acquire(w->runtime, w);
    thread->has_run_user_code = false;
    bool busy = worker_has_work(w);
    worker_poll_once(w);
    /* Tests need timers to fire at the exact nanosecond, not at the wheel's granularity. */
    wheel_advance_exactly(&w->deadlines, w->now_ns);
    worker_fire_deadlines(w);
    timers_fire(w, wheel_advance_exactly);
    if (worker_has_work(w) || worker_is_stackless(w)) {
        runq_choose_next(&w->queue, any);
        w->turns = POLL_TURNS - 1;
        worker_run_coroutines(w, thread);
        busy = true;
    }
    if (w->runtime->simulation->bounds_pools)
        coroutine_cache_trim(w, 1); /* empty the cache, so that each wait needs a new stack and can fail */
    limits_report(w->runtime->limits, &w->runtime->log, w->now_ns); /* a simulation has no watchdog */
    discards_report(w->runtime, w->now_ns);
    log_report(&w->runtime->log, w->now_ns);
    const bool user = thread->has_run_user_code;
    thread_slot_release(thread);
    return user ? TURN_USER : busy ? TURN_INNER : TURN_IDLE;
}

uint64_t worker_next_ns(struct worker *w)
{
    if (worker_is_stackless(w))
        return worker_retry_ns(w);
    const uint64_t timer = min_u64(wheel_first_ns(&w->timers), wheel_first_ns(&w->far_timers));
    const uint64_t next = min_u64(min_u64(wheel_first_ns(&w->deadlines), timer), worker_retry_ns(w));
    return sweep_is_needed(w) && w->sweep_ns < next ? w->sweep_ns : next;
}

/* ---- Start and end. A library thread opens and closes the loop: descriptors_init_loop says why ---- */

struct worker_opening {
    struct worker *worker;
    int error; /* a libuv error code */
};

static void worker_open_loop(void *arg)
{
    struct worker_opening *opening = arg;
    struct worker *w = opening->worker;
    opening->error = descriptors_init_loop(&w->loop);
    if (opening->error != 0)
        return;
    opening->error = uv_async_init(&w->loop, &w->async, NULL);
    if (opening->error != 0) {
        uv_loop_close(&w->loop);
        return;
    }
    uv_timer_init(&w->loop, &w->alarm);
    uv_prepare_init(&w->loop, &w->prepare);
    w->prepare.data = w;
    uv_unref((uv_handle_t *)&w->async);
    uv_unref((uv_handle_t *)&w->alarm);
    uv_unref((uv_handle_t *)&w->prepare);
}

static void worker_close_loop(void *arg)
{
    struct worker *w = arg;
    uv_close((uv_handle_t *)&w->async, NULL);
    uv_close((uv_handle_t *)&w->alarm, NULL);
    uv_close((uv_handle_t *)&w->prepare, NULL);
    uv_run(&w->loop, UV_RUN_DEFAULT);
    uv_loop_close(&w->loop);
}

int worker_init(struct worker *w, struct runtime *rt, uint32_t index)
{
    w->runtime = rt;
    w->index = index;
    w->trim_stacks_ns = UINT64_MAX;
    w->ready_tail = &w->ready;
    list_init(&w->waiting);
    w->completions_tail = &w->completions;
    w->poll_callbacks_tail = &w->poll_callbacks;
    w->stats = must_calloc(CLASS_INDEXES, sizeof *w->stats);
    w->batch = simulation_here() == NULL ? ACTOR_BATCH : 1;
    w->batch_ns = simulation_here() == NULL ? ACTOR_BATCH_NS : 0;
    call_batch_init(&w->call_batch);
    cycles_init(&w->clock);
    worker_clock(w);
    wheel_init(&w->deadlines, WHEEL_COARSE, w->now_ns);
    wheel_init(&w->timers, WHEEL_FINE, w->now_ns);
    wheel_init(&w->far_timers, WHEEL_COARSE, w->now_ns);
    sweep_init(&w->sweep);
    handler_sampler_init(&w->sampler, siphash13(rt->key, &index, sizeof index), w->now_ns);
    struct worker_opening opening = {.worker = w};
    threads_call(worker_open_loop, &opening);
    if (opening.error != 0) {
        log_write(&rt->log, MESH_LOG_ERROR, "cannot create worker event loop", log_number("workers", rt->worker_count),
                  log_bytes("why", mesh_str(descriptors_explain(opening.error).text)));
        return MESH_ESYSTEM;
    }
    w->ready_to_fini = true;
    return coroutine_reserve(w) ? MESH_OK : MESH_ESYSTEM;
}

void worker_fini(struct worker *w)
{
    if (!w->ready_to_fini) {
        free(w->stats);
        return;
    }
    worker_deliver(w); /* late replies may still be queued, and hold memory */
    worker_run_poll_callbacks(w);
    coroutine_cache_trim(w, 0);
    classes_clear_cache(w);
    message_cache_flush(&w->runtime->messages, &w->messages);
    slab_cache_flush(&w->runtime->cells, &w->cells);
    threads_call(worker_close_loop, w);
    runq_fini(&w->queue);
    handler_sampler_fini(&w->sampler);
    for (uint32_t i = 0; i < CLASS_INDEXES; i++)
        free(atomic_load_explicit(&w->stats[i], memory_order_relaxed));
    free(w->stats);
}

struct class_stats *worker_stats_slow(struct worker *w, uint32_t class_index)
{
    struct class_stats *s = must_calloc(1, sizeof *s);
    atomic_store_explicit(&w->stats[class_index], s, memory_order_release);
    return s;
}
