/* Passes control from crashed threads to the emergency drain, and ends the crashed process: see crash_drain.h.
 *
 * Memory cannot be trusted, so the program must end soon, by the signal. A crashed thread stays in its signal handler,
 * and its worker moves to another thread. It may hold the allocator's lock or one of the program's, so anything that
 * the drain does can hang. That is why the first crashed thread decides when to exit: it waits on a futex for a limited
 * time, then lets the signal recur. Later signals are handled like the first, within the same time. */
#include "actor/runtime/crash/crash_drain.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/wait_group.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"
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
    const uint64_t drain_ms = drain_time_crash_ms(rt->options.drain_ms);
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

/* ---- The end of the process or task that has crashed ----
 *
 * The crashed coroutine never continues, so other threads act for it, and run no user code of that process. Its actor
 * stays in the tables: the state and the id may be corrupt, and the core dump should show them. The actor is never
 * released, so it is never scheduled again, and a thread polls its mailbox instead. When its shard moves, it counts as
 * busy, so the other processes are handed over at once. Its own MESSAGE_RELEASE is answered only after the id is blamed
 * and its earlier durable steps are saved, so the next holder knows of both. */

enum {
    CRASH_POLL_NS = 1000000, /* how often to poll the crashed process's mailbox, or for a crashed task's waiter */
    CRASH_LOG_NS = 20000000, /* how long logging the crash may delay the quarantine of the id */
    CRASH_REPEATS_MAX = 8,   /* after this many crashes, a module's terminate or snapshot is skipped */
};

/* The process or task that has crashed. It lives on the stack of crash_end_process. */
struct crash_victim {
    struct runtime *runtime;
    struct crash *crash;
    struct coroutine *coroutine; /* the crashed coroutine, or the handler that awaits the crashed task */
    mesh_term reason;
    uint64_t report_ns; /* the deadline for telling the peers and the store about the quarantine */
    _Atomic uint32_t ended;
};

static void crash_log(void *arg)
{
    const struct crash *crash = arg;
    struct actor *a = crash->coroutine->self.actor;
    const bool may_lack_state =
        a != NULL && ((uintptr_t)actor_module_state(a) & ACTOR_NO_STATE) != 0 && strcmp(crash->signal, "SIGSEGV") == 0;
    const mesh_log_field fields[] = {
        log_name("signal", mesh_str(crash->signal)),
        log_name("module", mesh_str(a != NULL ? a->class->module->ops.name : "(task)")),
        log_bytes("id", a != NULL ? (mesh_bytes){actor_id(a), a->id_len} : (mesh_bytes){NULL, 0}),
        log_bytes("hint", mesh_str("if the module uses its state, set .fields or .state_size"))};
    log_emit(&crash->coroutine->self.runtime->log, MESH_LOG_ERROR, "handler crashed; draining node and exiting", fields,
             may_lack_state ? 4 : 3);
}

static void crash_blame(void *arg)
{
    const struct crash_victim *v = arg;
    const uint64_t now_ns = clock_now_ns();
    struct actor *a = v->coroutine->self.actor;
    quarantine_blame(v->runtime, a->class, (mesh_bytes){actor_id(a), a->id_len}, v->coroutine->saved_message,
                     v->crash->signal, now_ns < v->report_ns ? (uint32_t)((v->report_ns - now_ns) / 1000000) : 0);
}

/* Removes a crashed task or completion from the counts that a stop waits for. Returns the coroutine that awaits the
 * task, or NULL. That coroutine counts as crashed too, since the task did a part of its work. */
static struct coroutine *crash_end_task(struct crash_victim *v)
{
    const struct coroutine *c = v->coroutine;
    struct coroutine *waiter = NULL;
    atomic_fetch_sub_explicit(c->must_not_suspend ? &v->runtime->async : &v->runtime->tasks, 1, memory_order_release);
    while (c->task != NULL && (waiter = task_freeze_waiter(c->task)) == NULL) {
        /* No coroutine awaits the crashed task yet, and perhaps none ever will, so let the node's shutdown begin. */
        crash_set_flag(&v->crash->settled);
        wait_ns(CRASH_POLL_NS);
    }
    return waiter;
}

/* Fails the calls that the process was handling, and discards the output of its durable step. */
static void crash_fail_calls(const struct crash_victim *v)
{
    struct coroutine *c = v->coroutine;
    if (c->current != NULL)
        ticket_fail(v->runtime, NULL, c->current, MESH_ECRASHED, v->reason);
    if (c->ending != NULL && c->ending->failed != NULL)
        ticket_fail(v->runtime, NULL, c->ending->failed, MESH_ECRASHED, v->reason);
    if (c->step != NULL) {
        c->step->reason = v->reason;
        (void)coroutine_step_ops(c)->fail(c->step, STEP_FATAL_SIGNAL, NULL, MESH_ECRASHED);
    }
}

/* If the process crashed while its shard was moving, reports its end to the move, with its snapshot if it took one. */
static void crash_finish_release(const struct crash_victim *v)
{
    const struct coroutine *c = v->coroutine;
    if (c->current != NULL && c->current->kind == MESSAGE_RELEASE) /* the process crashed while starting */
        process_refuse(v->runtime, NULL, c->self.actor->class, c->current, MESH_ECRASHED, v->reason);
    if (c->ending != NULL && c->ending->before_removal != NULL) {
        c->ending->before_removal(c->ending);
        wait_group_done(c->ending->group, false);
    }
}

/* Waits until the process's earlier steps are saved. Runs as a task, because waiting for the gate needs a coroutine. */
static int crash_flush(mesh_node *node, void *arg)
{
    struct crash_victim *v = arg;
    struct actor *a = v->coroutine->self.actor;
    (void)node;
    if (a->class->state_ops->flush != NULL) {
        struct coroutine *own = worker_running(coroutine_enter());
        (void)a->class->state_ops->flush(own, a);
        user_begin(own->worker);
    }
    crash_set_flag(&v->ended);
    return MESH_OK;
}

/* Refuses all of the process's messages until the program ends: they were not handled, and the id is quarantined. */
_Noreturn static void crash_refuse_messages(const struct crash_victim *v)
{
    struct actor *a = v->coroutine->self.actor;
    for (;;) {
        for (struct message *m; (m = actor_next(a)) != NULL;)
            process_refuse(v->runtime, NULL, a->class, m, m->by_pid ? MESH_ENOPROCESS : MESH_EBACKOFF, v->reason);
        wait_ns(CRASH_POLL_NS);
    }
}

/* Quarantines the crashed process's id, ends the process on behalf of its coroutine, and refuses its messages until the
 * program ends. arg is a struct crash. If a process has crashed, this never returns, so it needs its own thread. */
static void crash_end_process(void *arg)
{
    struct crash *crash = arg;
    struct runtime *rt = crash->coroutine->self.runtime;
    uint8_t space[MESSAGE_INLINE];
    struct crash_victim v = {rt, crash, crash->coroutine, .reason = process_atom_term(crash->signal, space)};
    const uint64_t report_ns = crash_deadline_ns(rt, CRASH_BLAMED) - crash_deadline_ns(rt, 0);
    v.report_ns = clock_now_ns() + report_ns;
    (void)crash_run_until(rt, crash_log, crash, clock_now_ns() + CRASH_LOG_NS);
    if (crash->thread == NULL)
        atomic_fetch_sub_explicit(&rt->blocking, 1, memory_order_release);
    while (v.coroutine != NULL && v.coroutine->self.actor == NULL)
        v.coroutine = crash_end_task(&v);
    if (v.coroutine == NULL) {
        crash_set_flag(&crash->settled);
        return;
    }
    (void)crash_run_until(rt, crash_blame, &v, v.report_ns);
    crash_fail_calls(&v);
    crash_set_flag(&crash->settled);
    task_start(rt, crash_flush, &v);
    (void)crash_await_flag(&v.ended, UINT64_MAX); /* no deadline: the program ends soon anyway */
    process_lost(rt, v.coroutine->self.actor, v.reason);
    crash_finish_release(&v);
    atomic_fetch_add_explicit(&rt->crash.lost, 1, memory_order_release); /* pairs with runtime_is_quiet */
    crash_refuse_messages(&v);
}

/* ---- Callbacks that always crash ---- */

/* Returns the module of a process that crashed while it was ending, or NULL. */
static const struct module *crash_ending_module(const struct crash *crash)
{
    const struct coroutine *c = crash->coroutine;
    return c->self.actor != NULL && c->ending != NULL ? c->self.actor->class->module : NULL;
}

/* Stops calling a module's `terminate` or `snapshot` once it has crashed in several ending processes. Otherwise a
 * callback that always crashes would use up CRASH_MAX, and the states of all other modules with it. Watchdog only. */
static void crash_limit_repeats(struct runtime *rt, const struct crash *latest)
{
    struct module *module = (struct module *)crash_ending_module(latest);
    const bool in_snapshot = latest->coroutine->must_not_suspend;
    uint32_t repeats = 0;
    for (const struct crash *at = rt->crash.crashes; module != NULL && at <= latest; at++)
        repeats += crash_ending_module(at) == module && at->coroutine->must_not_suspend == in_snapshot;
    if (repeats == CRASH_REPEATS_MAX)
        atomic_store_explicit(in_snapshot ? &module->skips_snapshot : &module->skips_terminate, true,
                              memory_order_relaxed);
}

/* ---- The watchdog ---- */

/* Moves a crashed thread's worker to a new thread. No membarrier is needed: the old thread never uses it again. */
static void crash_replace_thread(struct runtime *rt, struct thread_slot *thread)
{
    thread->watched_reported = true; /* do not report the crashed thread as stuck */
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
