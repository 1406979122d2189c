/* The end of a process or task whose code got a fatal signal: see crash_drain.h.
 *
 * The crashed coroutine never continues, so other threads act for it, and run no user code of that process. Its actor
 * stays in the tables: the state and the id may be corrupt, and the core dump should show them. The actor is never
 * released, so it is never scheduled again, and a thread polls its mailbox instead. When its shard moves, it counts as
 * busy, so the other processes are handed over at once. Its own MESSAGE_RELEASE is answered only after the id is blamed
 * and its earlier durable steps are saved, so the next holder knows of both. */
#include "actor/runtime/crash/crash_drain.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/wait_group.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"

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
    log_write(&crash->coroutine->self.runtime->log, MESH_LOG_ERROR, "handler crashed; draining node and exiting",
              log_name("signal", mesh_str(crash->signal)),
              log_name("module", mesh_str(a != NULL ? a->class->module->ops.name : "(task)")),
              log_bytes("id", a != NULL ? (mesh_bytes){actor_id(a), a->id_len} : (mesh_bytes){NULL, 0}));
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

void crash_end_process(void *arg)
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

void crash_limit_repeats(struct runtime *rt, const struct crash *latest)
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
