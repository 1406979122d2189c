/* Tasks: see task.h. The running task and its awaiter each hold a reference to it. */
#include "actor/runtime/scheduler/task.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/crash/crash_drain.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/running_step.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/leftovers.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/share.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "base/util/threads/wait.h"

enum { TASK_RUNS, TASK_HAS_SLEEPER, TASK_DONE };

struct mesh_task {
    mesh_task_fn fn;
    void *arg;
    struct runtime *runtime;
    struct usage *usage;                 /* the account (usage.h) against which the task counts, or NULL */
    const struct capability *capability; /* the capability in whose lane the task starts (worker_lanes.h), or NULL */
    enum helper_kind helper;
    bool is_counted;        /* the task is counted in runtime->services */
    bool of_handler;        /* spawned by a handler, directly or indirectly, so a handler may await it */
    _Atomic uint32_t where; /* its worker and coroutine, as from waiting_at; 0 until it starts */
    int value;
    _Atomic uint32_t state; /* also the futex word of an awaiting thread */
    _Atomic uint32_t refs;
    struct spin lock;            /* guards waiter, and the change of state to TASK_DONE */
    struct coroutine *waiter;    /* the awaiting handler or task */
    struct deferred item;        /* resumes the waiter on its worker */
    bool delivered;              /* `item` has run. Only the waiter's worker accesses this */
    struct tracing_copy trace;   /* the spawner's trace context */
    struct state_pin *pin;       /* keeps the spawner's state alive until the task ends; may be NULL */
    struct leftovers *leftovers; /* set before TASK_DONE, and taken by the awaiter; may be NULL */
    struct step_mark mark;       /* only the task accesses this after its spawn */
};

void task_drop(struct mesh_task *task)
{
    if (atomic_fetch_sub_explicit(&task->refs, 1, memory_order_acq_rel) > 1)
        return;
    leftovers_free(task->leftovers, false);
    free(task);
}

/* Counts a new task. Returns false instead if the limit on tasks is reached, or its user (may be NULL) has used up its
 * share. */
static bool task_admit(struct runtime *rt, bool is_service, struct usage *usage)
{
    const uint32_t max = rt->options.max_suspended;
    const uint64_t total = atomic_fetch_add_explicit(&rt->tasks, 1, memory_order_relaxed);
    const uint32_t held = usage != NULL ? atomic_fetch_add_explicit(&usage->tasks, 1, memory_order_relaxed) : 0;
    bool has_room = share_has_room(held, total, max);
    if (is_service)
        has_room = atomic_fetch_add_explicit(&rt->services, 1, memory_order_relaxed) < max + TASK_SERVICES_MARGIN;
    if (has_room && !shortage_strikes(SHORTAGE_TASK))
        return true;
    if (usage != NULL)
        atomic_fetch_sub_explicit(&usage->tasks, 1, memory_order_relaxed);
    atomic_fetch_sub_explicit(&rt->services, is_service, memory_order_relaxed);
    atomic_fetch_sub_explicit(&rt->tasks, 1, memory_order_relaxed);
    return false;
}

/* Gives a new task the step_mark of its spawner c, which runs either a durable step or a task that has a mark. */
static void task_set_mark(struct mesh_task *t, const struct coroutine *c, bool has_handle)
{
    assert(c->step == NULL || c->self.actor != NULL);
    if (c->step != NULL)
        coroutine_step_ops(c)->mark_output(c->step, &t->mark);
    else if (c->follows_step)
        t->mark = c->task->mark;
    t->mark.may_be_awaited = t->mark.may_be_awaited && has_handle;
    if (t->mark.gate != NULL)
        t->mark.ops->hold_gate(t->mark.gate);
}

int task_admit_call(struct worker *w, struct coroutine *c, const struct dispatch *call)
{
    struct step_mark *mark = &c->task->mark;
    const int rc = mark->ops->admit_task_call(w, c, mark, call);
    c->follows_step = mark->gate != NULL;
    return rc;
}

static int task_spawn_as(struct runtime *rt, bool is_service, bool may_use_state, mesh_task_fn fn, void *arg,
                         struct mesh_task **task)
{
    const struct coroutine *c = coroutine_here();
    /* A task that a store's callback awaits may start during a stop, and gets the same extra time as that callback. */
    const bool is_of_store = task != NULL && c != NULL && c->self.runtime == rt && c->helper == HELPER_STORE;
    if (atomic_load_explicit(&rt->stopping, memory_order_acquire) && !is_of_store)
        return MESH_ESTOPPING;
    struct usage *usage = is_service || is_of_store ? NULL : usage_of(rt, state_pins_caller());
    if (!task_admit(rt, is_service, usage))
        return limit_refuse(rt->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    scratch_check_leftovers(rt);
    struct mesh_task *t = must_calloc(1, sizeof *t);
    t->helper = is_of_store ? HELPER_STORE : is_service ? HELPER_SERVICE : HELPER_USER;
    t->is_counted = is_service;
    t->usage = usage;
    t->fn = fn;
    t->arg = arg;
    t->runtime = rt;
    t->trace = tracing_keep(tracing_here());
    atomic_init(&t->refs, task != NULL ? 2 : 1);
    if (task != NULL)
        *task = t;
    struct worker *w = worker_enter();
    t->pin = may_use_state ? state_pins_hold(rt) : NULL;
    t->capability = state_pins_capability(t->pin);
    t->of_handler = c != NULL && (c->self.actor != NULL || c->task != NULL);
    if (t->of_handler && t->helper == HELPER_USER && c->self.runtime == rt)
        task_set_mark(t, c, task != NULL);
    worker_queue(rt, w != NULL && w->runtime == rt ? w : NULL, (struct work){.task = t});
    worker_leave(w);
    return MESH_OK;
}

bool task_reserve_wait(struct runtime *rt)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->self.runtime != rt)
        return true;
    struct worker *w = worker_enter();
    const bool has_stack = coroutine_reserve(w);
    worker_leave(w);
    return has_stack;
}

/* mesh_await must never be refused for lack of a coroutine, since the task may use its spawner's variables. So the
 * limit on suspended coroutines is checked here, before the task starts. */
int task_spawn(struct runtime *rt, mesh_task_fn fn, void *arg, struct mesh_task **task)
{
    if (task != NULL && !task_reserve_wait(rt))
        return limit_refuse(rt->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    coroutine_note_effect(coroutine_here());
    return task_spawn_as(rt, false, true, fn, arg, task);
}

int task_spawn_service(struct runtime *rt, mesh_task_fn fn, void *arg, struct mesh_task **task)
{
    coroutine_note_effect(coroutine_here());
    return task_spawn_as(rt, true, true, fn, arg, task);
}

int task_spawn_without_effect(struct runtime *rt, mesh_task_fn fn, void *arg, struct mesh_task **task)
{
    return task_spawn_as(rt, task_helper_kind() == HELPER_SERVICE, false, fn, arg, task);
}

static struct mesh_task *task_create_detached(struct runtime *rt, enum helper_kind helper, mesh_task_fn fn, void *arg)
{
    struct mesh_task *t = must_calloc(1, sizeof *t);
    t->helper = helper;
    atomic_fetch_add_explicit(&rt->tasks, 1, memory_order_relaxed);
    t->fn = fn;
    t->arg = arg;
    t->runtime = rt;
    atomic_init(&t->refs, 1);
    return t;
}

void task_start_as(struct runtime *rt, struct worker *w, enum helper_kind helper, mesh_task_fn fn, void *arg)
{
    worker_queue(rt, w, (struct work){.task = task_create_detached(rt, helper, fn, arg)});
}

void task_start_behind(struct runtime *rt, struct worker *w, const struct capability *capability, mesh_task_fn fn,
                       void *arg)
{
    struct mesh_task *t = task_create_detached(rt, HELPER_SERVICE, fn, arg);
    t->capability = capability;
    worker_queue(rt, w, (struct work){.task = t});
}

void task_start_on(struct runtime *rt, struct worker *w, mesh_task_fn fn, void *arg)
{
    task_start_as(rt, w, HELPER_SERVICE, fn, arg);
}

/* The task is counted before `stopping` is read. Shutdown sets `stopping` before it reads the count. So no task can
 * start after shutdown has finished waiting for tasks. */
bool task_start_unless_stopping(struct runtime *rt, struct worker *w, mesh_task_fn fn, void *arg)
{
    atomic_fetch_add_explicit(&rt->tasks, 1, memory_order_seq_cst);
    const bool starts = !atomic_load_explicit(&rt->stopping, memory_order_seq_cst) && !shortage_strikes(SHORTAGE_TASK);
    if (starts)
        task_start_on(rt, w, fn, arg);
    atomic_fetch_sub_explicit(&rt->tasks, 1, memory_order_release);
    return starts;
}

void task_start(struct runtime *rt, mesh_task_fn fn, void *arg)
{
    task_start_on(rt, NULL, fn, arg);
}

const struct capability *task_capability(const struct mesh_task *task)
{
    return task->capability;
}

enum helper_kind task_kind(const struct mesh_task *task)
{
    return task->helper;
}

static void task_awaited(struct worker *w, struct deferred *p)
{
    struct mesh_task *task = container_of(p, struct mesh_task, item);
    task->delivered = true;
    coroutine_resume(w, task->waiter, MESH_OK);
}

void task_run(struct worker *w, struct coroutine *c, struct mesh_task *task)
{
    struct runtime *rt = w->runtime;
    assert(c->helper == HELPER_USER);
    c->helper = (uint8_t)task->helper;
    c->current = NULL;
    c->interrupted = false;
    c->deadline_ns = 0;
    c->task = task->of_handler ? task : NULL;
    c->pin = task->pin;
    c->follows_step = task->mark.gate != NULL;
    atomic_store_explicit(&task->where, waiting_at(w, c), memory_order_release);
    tracing_set(c, tracing_from_copy(&task->trace));
    user_begin(w);
    task->value = task->fn(rt->owner, task->arg);
    w = user_end(c);
    /* With one reference, nobody has a handle. A relaxed load suffices, since a stale count only delays the release. */
    if (atomic_load_explicit(&task->refs, memory_order_relaxed) == 1)
        result_release_tracked(w, c);
    task->leftovers = scratch_hand_over(c);
    c->helper = HELPER_USER;
    if (task->helper != HELPER_USER)
        coroutine_refill_reserve(w);
    if (task->is_counted)
        atomic_fetch_sub_explicit(&rt->services, 1, memory_order_relaxed);
    if (task->usage != NULL)
        atomic_fetch_sub_explicit(&task->usage->tasks, 1, memory_order_relaxed);
    if (c->follows_step)
        task->mark.ops->release_gate(task->mark.gate);
    c->follows_step = false;
    c->task = NULL;
    c->pin = NULL;
    state_pins_release(rt, task->pin);
    tracing_set(c, NULL);
    w->turns += TURNS_MAX;
    worker_clock(w);
    spin_lock(&task->lock);
    struct worker *home = task->waiter != NULL ? task->waiter->worker : NULL;
    uint32_t before = atomic_exchange_explicit(&task->state, TASK_DONE, memory_order_acq_rel);
    spin_unlock(&task->lock);
    if (home != NULL) {
        task->item.deliver = task_awaited;
        worker_defer(home, &task->item); /* the waiter keeps the task alive until this is delivered */
    } else if (before == TASK_HAS_SLEEPER) {
        wait_wake_all(&task->state);
    }
    task_drop(task);
    atomic_fetch_sub_explicit(&rt->tasks, 1, memory_order_release);
}

/* ---- For deadlock.c ---- */

void task_hold(struct mesh_task *task)
{
    atomic_fetch_add_explicit(&task->refs, 1, memory_order_relaxed);
}

uint32_t task_where(struct mesh_task *task)
{
    /* Acquire: pairs with the exchange in task_run. */
    return atomic_load_explicit(&task->state, memory_order_acquire) != TASK_DONE
               ? atomic_load_explicit(&task->where, memory_order_acquire)
               : 0;
}

bool task_is_awaited(struct mesh_task *task, uint64_t number)
{
    spin_lock(&task->lock); /* the waiter must take this lock before it stops waiting */
    const struct coroutine *c = task->waiter;
    const bool is = c != NULL && atomic_load_explicit(&task->state, memory_order_relaxed) != TASK_DONE &&
                    atomic_load_explicit(&c->call_number, memory_order_relaxed) == number;
    spin_unlock(&task->lock);
    return is;
}

bool task_is_overdue(struct mesh_task *task)
{
    bool overdue = false;
    task_hold(task);
    for (int depth = 1; task != NULL; depth++) {
        spin_lock(&task->lock); /* keeps the waiter from leaving while it is read */
        const bool runs = atomic_load_explicit(&task->state, memory_order_relaxed) != TASK_DONE;
        const struct coroutine *c = runs ? task->waiter : NULL;
        struct mesh_task *outer = c != NULL && depth < MESSAGE_CHAIN_MAX ? c->task : NULL;
        overdue = c != NULL && c->self.actor != NULL && actor_is_overdue(c->self.actor);
        if (outer != NULL)
            task_hold(outer);
        spin_unlock(&task->lock);
        task_drop(task);
        task = outer;
    }
    return overdue;
}

/* ---- Awaiting ---- */

static int task_await_in_thread(struct mesh_task *task, uint64_t deadline_ns)
{
    for (;;) {
        uint32_t state = TASK_RUNS;
        atomic_compare_exchange_strong_explicit(&task->state, &state, TASK_HAS_SLEEPER, memory_order_acq_rel,
                                                memory_order_acquire);
        if (state == TASK_DONE)
            return MESH_OK;
        if (deadline_ns != 0 && clock_now_ns() >= deadline_ns)
            return MESH_ETIMEOUT;
        wait_on_word(&task->state, TASK_HAS_SLEEPER, deadline_ns != 0 ? deadline_ns : UINT64_MAX);
    }
}

/* Sets the task's waiter to c (may be NULL), unless the task is done. Returns whether it is done. */
static bool task_set_waiter(struct mesh_task *task, struct coroutine *c)
{
    spin_lock(&task->lock);
    bool done = atomic_load_explicit(&task->state, memory_order_acquire) == TASK_DONE;
    if (!done)
        task->waiter = c;
    spin_unlock(&task->lock);
    return done;
}

/* Marks the process as waiting, and returns true if it must end. Sequentially consistent: pairs with
 * route_interrupt_if_ending. */
static bool task_announce_wait(struct worker *w, struct coroutine *c)
{
    struct actor *a = c->self.actor;
    if (a == NULL)
        return false;
    atomic_store_explicit(&a->waiting, waiting_at(w, c), memory_order_seq_cst);
    perturb();
    return (atomic_load_explicit(&a->flags, memory_order_seq_cst) & ACTOR_ENDING) != 0 && !coroutine_grant_grace(c);
}

static void task_suspend_awaiter(struct worker *w, struct coroutine *c, enum wait_kind wait)
{
    if (c->step != NULL)
        coroutine_step_ops(c)->lend(c->step);
    coroutine_suspend(w, c, wait);
    if (c->step != NULL)
        coroutine_step_ops(c)->take_back(c->step);
}

static int task_await_in_coroutine(struct worker *w, struct coroutine *c, struct mesh_task *task, uint64_t deadline_ns)
{
    struct actor *a = c->self.actor;
    if (c->must_not_suspend)
        return MESH_ECONTEXT;
    if (c->step != NULL)
        (void)coroutine_step_ops(c)->on_suspend(w, c, NULL);
    atomic_store_explicit(&c->call_number, coroutine_next_number(w), memory_order_release);
    if (task_set_waiter(task, c))
        return MESH_OK;
    c->on_task = task;
    coroutine_set_deadline(w, c, deadline_ns);
    int rc = MESH_ESTOPPING;
    if (!task_announce_wait(w, c) || c->interrupted) {
        /* A handler that awaits again after MESH_ESTOPPING needs the task to end, so it is not interrupted twice. */
        task_suspend_awaiter(w, c, c->interrupted ? WAIT_BLOCKING : WAIT_TASK);
        rc = c->outcome;
        coroutine_refill_reserve(w);
    }
    c->interrupted = c->interrupted || rc == MESH_ESTOPPING;
    if (rc != MESH_OK && task_set_waiter(task, NULL)) {
        /* The task has just ended. Its deferred callback must arrive before the task is freed, and may have done so
         * while this coroutine was ready. */
        if (!task->delivered)
            coroutine_suspend_unreserved(w, c);
        rc = MESH_OK;
    }
    if (a != NULL)
        atomic_store_explicit(&a->waiting, 0, memory_order_seq_cst);
    return rc;
}

int task_await(struct mesh_task *task, uint32_t timeout_ms, int *value)
{
    uint64_t deadline_ns =
        timeout_ms == 0 || timeout_ms == MESH_NEVER ? 0 : clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    struct worker *w = coroutine_enter();
    int rc;
    if (w != NULL && w->runtime == task->runtime) {
        rc = task_await_in_coroutine(w, worker_running(w), task, deadline_ns);
        user_begin(w);
    } else {
        if (w != NULL)
            user_begin(w);
        rc = task_await_in_thread(task, deadline_ns);
    }
    if (rc != MESH_OK)
        return rc;
    if (value != NULL)
        *value = task->value;
    if (task->leftovers != NULL)
        scratch_inherit(task->leftovers);
    task->leftovers = NULL;
    task_drop(task);
    return MESH_OK;
}

int task_sleep(uint32_t ms)
{
    struct worker *w = coroutine_enter();
    assert(w != NULL);
    struct coroutine *c = worker_running(w);
    const bool has_stack = coroutine_reserve(w);
    if (has_stack) {
        coroutine_set_deadline(w, c, clock_now_ns() + (uint64_t)ms * 1000000);
        coroutine_suspend(w, c, WAIT_BLOCKING);
    }
    user_begin(w);
    return has_stack ? MESH_OK : limit_refuse(w->runtime->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
}

/* ---- After a fatal signal ---- */

struct task_freeze {
    struct deferred item; /* must be first */
    struct mesh_task *task;
    struct coroutine *frozen;
    _Atomic uint32_t done;
};

/* Keeps the task's waiter from ever resuming. It is marked ready but not queued, so timeouts and interrupts skip it. */
static void task_freeze_on_worker(struct worker *w, struct deferred *p)
{
    struct task_freeze *f = (struct task_freeze *)p;
    spin_lock(&f->task->lock);
    struct coroutine *c = f->task->waiter;
    if (c != NULL && c->worker == w && c->wait != WAIT_NOT && !c->ready) {
        c->ready = true;
        f->frozen = c;
    }
    spin_unlock(&f->task->lock);
    crash_set_flag(&f->done);
}

struct coroutine *task_freeze_waiter(struct mesh_task *task)
{
    struct task_freeze f = {.item.deliver = task_freeze_on_worker, .task = task};
    spin_lock(&task->lock);
    struct worker *home = task->waiter != NULL ? task->waiter->worker : NULL;
    spin_unlock(&task->lock);
    if (home == NULL)
        return NULL;
    worker_defer(home, &f.item);
    (void)crash_await_flag(&f.done, UINT64_MAX); /* no deadline is needed: the program is about to end */
    return f.frozen;
}
