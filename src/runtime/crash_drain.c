/* What becomes of a node when a handler of it crashes, between the report (crash.c) and the end of the program.
 *
 * Memory can no longer be trusted, so the program must end, by the signal and soon. Until then it does what is most
 * likely to work and most missed otherwise: callers are told, and the other processes end in order. The thread that
 * crashed stays in its signal handler, on a stack of its own, and is treated like that of a stuck handler: its worker
 * goes to another thread. It has no lock of the runtime, since it was in the user's code, but may well have the
 * allocator's, or another of the program. So whatever is done here may hang, and it is the thread that crashed that
 * sees to the end: it waits for a limited time, by nothing but a futex, and then lets the signal happen again.
 *
 * In this order: the caller is told, new calls are refused, the worker goes on; then what else the process owed; then
 * the node drains as when it is stopped. A second crash ends the program at once, wherever it is. */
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
    /* Release: pairs with crash_notice; all that this thread wrote is the others' to read. */
    atomic_store_explicit(&crash->thread, thread, memory_order_release);
    for (uint64_t now; (now = clock_now_ns()) < until;) {
        if (atomic_load_explicit(&crash->drained, memory_order_acquire) != 0)
            return;
        uint64_t wait = until - now;
        const struct timespec max = {.tv_sec = (time_t)(wait / 1000000000), .tv_nsec = (long)(wait % 1000000000)};
        syscall(SYS_futex, &crash->drained, FUTEX_WAIT_PRIVATE, 0, &max, NULL, 0);
    }
}

/* The worker goes on without the thread that crashed. No barrier is needed, as when a worker is taken from a thread
 * that runs: this one does not look any more. */
static void crash_drain_replace_thread(struct runtime *rt, struct thread_slot *thread)
{
    thread->watched_reported = true; /* as stuck it is not of interest */
    if (atomic_load_explicit(&thread->taken, memory_order_acquire) == SLOT_TAKEN)
        return; /* it was late already */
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

/* On a thread of the pool, for as long as it takes. */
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
