/* Blocking calls from plain threads: see call.h.
 *
 * The thread spins for spin_us while its replies tend to arrive that soon (spin_backoff.h). It then sleeps on a futex
 * word in the message. If the caller gives up at its deadline, the replying thread drops the caller's reference. */
#include "actor/runtime/call/call.h"

#include <linux/futex.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/spin_backoff.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"

/* Values of message->thread, which starts at 0. */
enum { CALL_THREAD_SPINS, CALL_THREAD_SLEEPS, CALL_THREAD_ANSWERED, CALL_THREAD_GAVE_UP };

static _Thread_local struct spin_backoff call_thread_spins;

void call_thread_wake(struct runtime *rt, struct worker *w, struct message *m)
{
    /* Release: publishes the reply. The message may be reused after the exchange; a spurious wake-up is harmless. */
    uint32_t before = atomic_exchange_explicit(&m->thread, CALL_THREAD_ANSWERED, memory_order_acq_rel);
    if (before == CALL_THREAD_GAVE_UP)
        message_unref(rt, w, m);
    else if (before == CALL_THREAD_SLEEPS)
        syscall(SYS_futex, &m->thread, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

/* Polls for the reply for a microsecond or two, about as long as the sched_yield that follows. */
static bool call_thread_answered_soon(struct message *m)
{
    for (unsigned turn = 0; turn < SPIN_TURNS; turn++) {
        if (atomic_load_explicit(&m->thread, memory_order_relaxed) == CALL_THREAD_ANSWERED)
            return true;
        spin_pause();
    }
    return false;
}

static void call_thread_spin(const struct runtime *rt, struct message *m)
{
    const uint64_t until_ns = min_u64(clock_now_ns() + rt->options.spin_us * UINT64_C(1000), m->deadline_ns - 1);
    bool is_answered;
    while (!(is_answered = call_thread_answered_soon(m)) && clock_now_ns() < until_ns)
        sched_yield();
    call_thread_spins = spin_backoff_after_spin(call_thread_spins, is_answered);
}

/* Sleeps until the reply. Returns false at the deadline, after which this thread must not touch the message. */
static bool call_thread_wait(struct runtime *rt, const struct route *r)
{
    struct message *m = r->message;
    uint32_t state;
    for (uint64_t until_ns = m->deadline_ns != 0 ? m->deadline_ns : UINT64_MAX;;) {
        /* Acquire: pairs with call_thread_wake, so that the reply is visible. */
        state = atomic_load_explicit(&m->thread, memory_order_acquire);
        if (state == CALL_THREAD_ANSWERED)
            return true;
        const bool is_late = clock_now_ns() >= until_ns;
        if (is_late && dispatch_is_offer(r)) {
            ticket_fail(rt, NULL, m, MESH_ETIMEOUT, (mesh_term){0});
            until_ns = UINT64_MAX; /* too late to give up: another thread is already writing the reply */
            continue;
        }
        if (is_late) {
            perturb();
            return atomic_exchange_explicit(&m->thread, CALL_THREAD_GAVE_UP, memory_order_acq_rel) ==
                   CALL_THREAD_ANSWERED;
        }
        if (state == CALL_THREAD_SLEEPS) {
            wait_on_word(&m->thread, CALL_THREAD_SLEEPS, until_ns);
        } else {
            atomic_compare_exchange_strong_explicit(&m->thread, &state, CALL_THREAD_SLEEPS, memory_order_relaxed,
                                                    memory_order_relaxed);
        }
    }
}

static int call_thread_finish(struct runtime *rt, const struct route *r, bool wants_spin, mesh_result *result)
{
    struct message *m = r->message;
    const bool skips_spin = wants_spin && call_thread_spins.skips > 0;
    if (wants_spin && !skips_spin)
        call_thread_spin(rt, m);
    bool answered = call_thread_wait(rt, r);
    int rc = answered ? m->error : MESH_ETIMEOUT; /* the callee may notice the timeout first */
    if (rc == MESH_ETIMEOUT && r->class != NULL)
        stats_note(rt, NULL, class_index_of(r->class), COUNT_TIMEOUTS);
    if (!answered) {
        dispatch_abandon(rt, NULL, r);
        return rc;
    }
    const uint64_t took_ns = clock_now_ns() - m->since_ns;
    if (skips_spin)
        call_thread_spins = spin_backoff_after_skip(call_thread_spins, took_ns, rt->options.spin_us);
    if (r->class != NULL)
        stats_note_call(rt, m->class_index, took_ns);
    if (rc != MESH_OK && m->reply.data == NULL) {
        message_unref(rt, NULL, m);
        return rc;
    }
    result_read(rt, m, result);
    result_hold(rt, m, r->class);
    return rc;
}

static int call_thread_end(struct runtime *rt, const struct route *r, int rc)
{
    if (rc != MESH_OK && r->origin != ROUTE_FROM_NODE)
        stats_note_error(rt, NULL, r->class, rc);
    class_release(r->class);
    return rc;
}

static int call_thread_send(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, struct route *r)
{
    int rc = dispatch_make(rt, NULL, d, false, r);
    if (rc != MESH_OK)
        return rc;
    struct message *m = r->message;
    tracing_attach(m, tracing_here());
    m->waiter = WAITER_THREAD;
    m->since_ns = clock_now_ns();
    m->deadline_ns = dispatch_deadline_ns(m->since_ns, d->timeout_ms, latest_ns);
    atomic_store_explicit(&m->refs, 2, memory_order_relaxed);
    ticket_open(m);
    class_hold(r->class); /* keep the class alive, since the route may outlive the message */
    rc = dispatch_send(rt, NULL, NULL, r);
    if (rc == MESH_OK)
        return rc;
    stats_note_refused(rt, NULL, r->class, rc);
    message_put(&rt->messages, NULL, m);
    return call_thread_end(rt, r, rc);
}

/* rt->callers keeps the node alive during a call, because the reply is written to the node's memory. */
int call_thread_send_ahead(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, struct route *r)
{
    /* Sequentially consistent: either runtime_stop sees this caller, or this caller sees `stopping`. */
    atomic_fetch_add_explicit(&rt->callers, 1, memory_order_seq_cst);
    const int rc = atomic_load_explicit(&rt->stopping, memory_order_seq_cst) ? MESH_ESTOPPING
                                                                             : call_thread_send(rt, d, latest_ns, r);
    if (rc != MESH_OK)
        atomic_fetch_sub_explicit(&rt->callers, 1, memory_order_release);
    return rc;
}

static int call_thread_await(struct runtime *rt, const struct route *r, bool wants_spin, mesh_result *result)
{
    const int rc = call_thread_end(rt, r, call_thread_finish(rt, r, wants_spin, result));
    atomic_fetch_sub_explicit(&rt->callers, 1, memory_order_release);
    return rc;
}

int call_thread_await_sent(struct runtime *rt, const struct route *r, mesh_result *result)
{
    return call_thread_await(rt, r, false, result);
}

int call_in_thread(struct runtime *rt, const struct dispatch *d, uint64_t latest_ns, mesh_result *result)
{
    struct route r;
    /* Do not spin if all workers sleep: the one that is woken may need this core. */
    const bool wants_spin =
        rt->options.spin_us > 0 && atomic_load_explicit(&rt->sleepers, memory_order_relaxed) < rt->worker_count;
    const int rc = call_thread_send_ahead(rt, d, latest_ns, &r);
    return rc == MESH_OK ? call_thread_await(rt, &r, wants_spin, result) : rc;
}
