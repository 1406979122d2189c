/* Emergency drain of a node after a fatal signal in a handler, between the report (crash.c) and the exit.
 *
 * Memory cannot be trusted, so the program must end soon, by the signal. Until then, callers are notified and the other
 * processes end in order. The crashed thread stays in its signal handler, and its worker moves to another thread. It
 * holds no runtime lock, but may hold the allocator's or one of the program's, so the drain can hang. That is why the
 * crashed thread decides when to exit: it waits on a futex for a limited time, then lets the signal recur.
 *
 * The order is: refuse new calls, fail the current call, move the worker, fail the process's other calls, and drain as
 * for a stop. A second crash ends the program at once. */
#include "runtime/crash_drain.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/message.h"
#include "runtime/process_activation.h"
#include "runtime/runtime.h"
#include "runtime/thread_slot.h"
#include "runtime/ticket.h"
#include "runtime/worker.h"

static uint32_t crash_drain_ms(const struct runtime *rt)
{
    return rt->options.drain_ms < CRASH_DRAIN_MS ? rt->options.drain_ms : CRASH_DRAIN_MS;
}

void crash_await_drain(struct thread_slot *thread, const char *signal)
{
    struct runtime *rt = thread->worker->runtime;
    struct crash_state *crash = &rt->crash;
    uint64_t until = clock_now_ns() + (uint64_t)(crash_drain_ms(rt) + CRASH_GRACE_MS) * 1000000;
    crash->signal = signal;
    /* Release: pairs with crash_notice, and publishes all of this thread's writes. */
    atomic_store_explicit(&crash->thread, thread, memory_order_release);
    for (uint64_t now; (now = clock_now_ns()) < until;) {
        if (atomic_load_explicit(&crash->drained, memory_order_acquire) != 0)
            return;
        uint64_t wait = until - now;
        const struct timespec max = {.tv_sec = (time_t)(wait / 1000000000), .tv_nsec = (long)(wait % 1000000000)};
        syscall(SYS_futex, &crash->drained, FUTEX_WAIT_PRIVATE, 0, &max, NULL, 0);
    }
}

/* Moves the worker to another thread. No membarrier is needed, because the crashed thread never re-enters. */
static void crash_drain_replace_thread(struct runtime *rt, struct thread_slot *thread)
{
    thread->watched_reported = true; /* do not report it as stuck */
    if (atomic_load_explicit(&thread->taken, memory_order_acquire) == SLOT_TAKEN)
        return; /* the watchdog has moved the worker already */
    atomic_store_explicit(&thread->taken, SLOT_TAKEN, memory_order_release);
    if (threads_run(&rt->threads, worker_run, thread->worker) != MESH_OK)
        log_text(&rt->log, MESH_LOG_ERROR, "cannot replace worker thread after handler crash");
}

static void crash_drain_log_crash(struct runtime *rt, const struct crash_state *crash, struct actor *a)
{
    log_write(&rt->log, MESH_LOG_ERROR, "handler crashed; draining node and exiting",
              log_name("signal", mesh_str(crash->signal)),
              log_name("module", mesh_str(a != NULL ? a->class->module->ops.name : "(task)")),
              log_bytes("id", a != NULL ? (mesh_bytes){actor_id(a), a->id_len} : (mesh_bytes){NULL, 0}));
}

/* Runs on a pool thread. */
static void crash_drain(void *arg)
{
    struct runtime *rt = arg;
    struct crash_state *crash = &rt->crash;
    struct coroutine *c = atomic_load_explicit(&crash->thread, memory_order_acquire)->running;
    uint8_t space[MESSAGE_INLINE];
    process_lost(rt, c, process_atom_term(crash->signal, space));
    crash_drain_log_crash(rt, crash, c->self.actor);
    runtime_drain_except(rt, c, crash_drain_ms(rt));
    atomic_store_explicit(&crash->drained, 1, memory_order_release);
    syscall(SYS_futex, &crash->drained, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

void crash_notice(struct runtime *rt)
{
    struct crash_state *crash = &rt->crash;
    struct thread_slot *thread = atomic_load_explicit(&crash->thread, memory_order_acquire);
    if (thread == NULL || crash->noticed)
        return;
    uint8_t space[MESSAGE_INLINE];
    struct message *m = thread->running->current;
    crash->noticed = true;
    atomic_store_explicit(&rt->stopping, true, memory_order_seq_cst);
    if (m != NULL)
        ticket_fail(rt, NULL, m, MESH_ECRASHED, process_atom_term(crash->signal, space));
    crash_drain_replace_thread(rt, thread);
    if (threads_run(&rt->threads, crash_drain, rt) != MESH_OK)
        crash_drain(rt);
}

void crash_await_end(struct runtime *rt)
{
    while (atomic_load_explicit(&rt->crash.thread, memory_order_acquire) != NULL)
        pause();
}
