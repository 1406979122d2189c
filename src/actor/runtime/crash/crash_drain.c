/* The handover from crashed threads to the emergency drain: see crash_drain.h.
 *
 * Memory cannot be trusted, so the program must end soon, by the signal. A crashed thread stays in its signal handler,
 * and its worker moves to another thread. It may hold the allocator's lock or one of the program's, so anything that
 * the drain does can hang. That is why the first crashed thread decides when to exit: it waits on a futex for a limited
 * time, then lets the signal recur. Later signals are handled like the first, within the same time. */
#include "actor/runtime/crash/crash_drain.h"

#include <stdlib.h>
#include <unistd.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"

void crash_state_init(struct runtime *rt)
{
    /* Each signal needs four threads: to replace the worker, to end the process, to log, and to blame the id. The other
     * 16 run the steps of the drain. */
    const struct threads_options options = {.name = "mesh", .max = 4 * CRASH_MAX + 16};
    if (rt->options.crash_reports && threads_init(&rt->crash.threads, &options) == MESH_OK)
        rt->crash.crashes = must_calloc(CRASH_MAX, sizeof *rt->crash.crashes);
}

void crash_state_fini(struct runtime *rt)
{
    if (rt->crash.crashes != NULL)
        threads_fini(&rt->crash.threads);
    free(rt->crash.crashes);
}

/* ---- Waiting ---- */

uint64_t crash_deadline_ns(struct runtime *rt, enum crash_deadline which)
{
    const uint64_t drain_ms = rt->options.drain_ms < CRASH_DRAIN_MS ? rt->options.drain_ms : CRASH_DRAIN_MS;
    return atomic_load_explicit(&rt->crash.since_ns, memory_order_relaxed) + drain_ms * (uint64_t)which * 10000;
}

/* Release: pairs with the acquire in crash_await_flag. */
void crash_set_flag(_Atomic uint32_t *flag)
{
    atomic_store_explicit(flag, 1, memory_order_release);
    wait_wake_all(flag);
}

bool crash_await_flag(_Atomic uint32_t *flag, uint64_t until_ns)
{
    while (atomic_load_explicit(flag, memory_order_acquire) == 0) {
        if (clock_now_ns() >= until_ns)
            return false;
        wait_on_word(flag, 0, until_ns);
    }
    return true;
}

/* A function that crash_run_until runs on another thread. It is never freed, because the program is about to end. */
struct crash_job {
    void (*fn)(void *arg);
    void *arg;
    _Atomic uint32_t done;
};

static void crash_run_job(void *arg)
{
    struct crash_job *job = arg;
    job->fn(job->arg);
    crash_set_flag(&job->done);
}

bool crash_run_until(struct runtime *rt, void (*fn)(void *arg), void *arg, uint64_t until_ns)
{
    struct crash_job *job = must_calloc(1, sizeof *job);
    job->fn = fn;
    job->arg = arg;
    if (threads_run(&rt->crash.threads, crash_run_job, job) != MESH_OK)
        crash_run_job(job);
    return crash_await_flag(&job->done, until_ns);
}

bool crash_has_happened(struct runtime *rt)
{
    return atomic_load_explicit(&rt->crash.since_ns, memory_order_relaxed) != 0;
}

void crash_await_end(struct runtime *rt)
{
    while (crash_has_happened(rt))
        pause();
}

/* ---- The crashed thread ---- */

void crash_request_drain(struct coroutine *c, struct thread_slot *thread, const char *signal)
{
    struct runtime *rt = c->self.runtime;
    uint64_t none = 0;
    atomic_compare_exchange_strong_explicit(&rt->crash.since_ns, &none, clock_now_ns(), memory_order_relaxed,
                                            memory_order_relaxed);
    const uint32_t index = atomic_fetch_add_explicit(&rt->crash.count, 1, memory_order_relaxed);
    if (index >= CRASH_MAX)
        return;
    struct crash *crash = &rt->crash.crashes[index];
    crash->coroutine = c;
    crash->thread = thread;
    crash->signal = signal;
    /* Release: pairs with crash_notice, and publishes all of this thread's writes. */
    atomic_store_explicit(&crash->filled, true, memory_order_release);
    watchdog_wake(&rt->watchdog); /* safe in this signal handler: user code never holds the watchdog's lock */
}

void crash_await_drain(struct runtime *rt)
{
    (void)crash_await_flag(&rt->crash.drain_done,
                           crash_deadline_ns(rt, CRASH_FLUSHED) + (uint64_t)CRASH_GRACE_MS * 1000000);
}

/* ---- The watchdog ---- */

/* Moves a crashed thread's worker to a new thread. No membarrier is needed: the old thread never uses it again. */
static void crash_replace_thread(struct runtime *rt, struct thread_slot *thread)
{
    thread->watched_reported = true; /* do not report it as stuck */
    if (atomic_load_explicit(&thread->taken, memory_order_acquire) == SLOT_TAKEN)
        return; /* the watchdog has moved the worker already */
    atomic_store_explicit(&thread->taken, SLOT_TAKEN, memory_order_release);
    if (threads_run(&rt->crash.threads, worker_run, thread->worker) != MESH_OK)
        log_text(&rt->log, MESH_LOG_ERROR, "cannot replace worker thread after handler crash");
}

static void crash_drain(void *arg)
{
    struct runtime *rt = arg;
    /* Let the quarantine of the crashed id finish first. The extra 1 % of the drain is for failing the crashed call. */
    (void)crash_await_flag(&rt->crash.crashes[0].settled, crash_deadline_ns(rt, CRASH_BLAMED + 1));
    rt->crash.drain(rt);
    crash_set_flag(&rt->crash.drain_done);
}

void crash_notice(struct runtime *rt)
{
    struct crash_state *state = &rt->crash;
    while (crash_has_happened(rt) && state->noticed < CRASH_MAX &&
           atomic_load_explicit(&state->crashes[state->noticed].filled, memory_order_acquire)) {
        struct crash *crash = &state->crashes[state->noticed++];
        if (rt->routing.take == NULL) /* a member of a cluster serves until it has handed its processes over */
            atomic_store_explicit(&rt->stopping, true, memory_order_seq_cst);
        crash_limit_repeats(rt, crash);
        if (crash->thread != NULL)
            crash_replace_thread(rt, crash->thread);
        if (threads_run(&state->threads, crash_end_process, crash) != MESH_OK)
            crash_set_flag(&crash->settled);
        if (state->noticed == 1 && threads_run(&state->threads, crash_drain, rt) != MESH_OK)
            crash_drain(rt);
    }
}
