/* The main loop of a worker, which polls and runs coroutines, and its start and end. See worker.h for the design, and
 * worker_idle.h for a worker without work. */
#include "actor/runtime/scheduler/worker.h"

#include <stdlib.h>

#include "actor/runtime/message/timers.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "actor/runtime/scheduler/worker_idle.h"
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
    /* How long a worker sleeps while its work cannot run; short, since nothing can interrupt this sleep. */
    WORKER_STALLED_NAP_NS = 100000,
    /* The argument of runq_allow_private, per worker, because a barrier interrupts all workers. */
    WORKER_THEFT_TURNS = 2048,
};

#define WORKER_TRIM_STACKS_NS UINT64_C(1000000000)

/* Whether there is work for a coroutine, as opposed to work for the poll. */
static bool worker_has_runnable(struct worker *w)
{
    return w->ready != NULL || w->completions != NULL || worker_lanes_have_more(&w->lanes) || runq_count(&w->queue) > 0;
}

/* ---- Cached coroutines: they count against the limit of the whole node ---- */

/* Shrinks the worker's cache of coroutines once three quarters of the node's limit are in use. Only a worker that never
 * sleeps needs this, since every worker shrinks its cache before it sleeps. */
static OFF_PATH void worker_return_surplus(struct worker *w)
{
    struct runtime *rt = w->runtime;
    if (w->cached <= coroutine_cache_share(rt))
        return;
    if (atomic_load_explicit(&rt->coroutines_live, memory_order_relaxed) > rt->coroutine_max - rt->coroutine_max / 4)
        coroutine_cache_trim(w, coroutine_cache_share(rt));
}

void worker_trim(struct worker *w)
{
    coroutine_cache_trim(w, 1); /* otherwise each stack would keep the pages of its deepest call for ever */
    coroutine_trim_stacks(w);
    message_cache_flush(&w->runtime->messages, &w->messages);
    slab_cache_flush(&w->runtime->cells, &w->cells);
    runq_trim(&w->queue);
    worker_lanes_trim(w);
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

/* ---- Polling ---- */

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

static uint64_t worker_turns_ns(const struct worker *w)
{
    return worker_has_lanes(w) ? WORKER_LANE_TURNS_NS : TURNS_NS;
}

/* Resets the budget of work until the next poll, and protects this worker's queue from stealing for STEAL_NS. A worker
 * with lanes polls more often than that, so it is late (worker_steal.c) if its last turns have run out of time. */
static void worker_begin_turns(struct worker *w)
{
    atomic_store_explicit(&w->busy_ns, worker_clock(w) + (w->is_late ? 0 : STEAL_NS), memory_order_relaxed);
    w->is_late = false;
    w->poll_ns = w->now_ns + worker_turns_ns(w);
    w->turns = 0;
}

static void worker_poll_once(struct worker *w)
{
    cycles_sync(&w->clock);
    atomic_store_explicit(&w->busy_ns, worker_clock(w) + POLL_NS, memory_order_relaxed);
    atomic_store_explicit(&w->handled_at_poll, w->handled, memory_order_relaxed);
    w->polls = true;
    worker_lanes_on_poll(w);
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

/* ---- The loop ---- */

static void worker_hand_back(struct worker *w, struct deferred *p)
{
    coroutine_append_ready(w, container_of(p, struct coroutine, back));
}

/* Records that the worker's work has to wait until a coroutine is free, and naps. */
static OFF_PATH void worker_await_stack(struct worker *w)
{
    if (!worker_is_stackless(w)) {
        atomic_store_explicit(&w->stackless_ns, w->now_ns, memory_order_relaxed);
        limit_reached(w->runtime->limits, LIMIT_SUSPENDED);
    }
    if (w->runtime->simulation == NULL)
        wait_ns(WORKER_STALLED_NAP_NS);
}

/* Runs coroutines until they are idle or a poll is due. Returns false if another thread has taken the worker. */
static bool worker_run_coroutines(struct worker *w, struct thread_slot *thread)
{
    const bool steals = !worker_has_own_work(w);
    struct coroutine *c = w->min_streak != 0 || worker_has_lanes(w) ? coroutine_get(w) : NULL;
    if (c == NULL && w->ready == NULL)
        worker_lanes_find_ready(w);
    if (c == NULL)
        c = coroutine_take_ready(w);
    if (c == NULL)
        c = coroutine_get(w);
    if (c == NULL) {
        worker_await_stack(w);
        return true;
    }
    atomic_store_explicit(&w->stackless_ns, 0, memory_order_relaxed);
    if (steals) /* steal only once there is a coroutine, or the stolen work could not run */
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
        w->queue_first_ns = w->now_ns + worker_turns_ns(w);
    w->is_late = worker_has_lanes(w) && w->now_ns >= w->poll_ns;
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
        if (has_run && !worker_has_work(w) && worker_gather(w))
            worker_poll_once(w);
        has_run = false;
        if (!worker_has_work(w)) {
            worker_idle(w);
            if (!worker_has_runnable(w))
                continue;
            worker_begin_turns(w); /* the worker has just polled while idle, so skip another poll */
        }
        if (worker_lanes_are_all_held(w)) {
            wait_ns(WORKER_STALLED_NAP_NS);
            continue;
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
    worker_lanes_fini(w);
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
