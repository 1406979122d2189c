/* Blocking functions, and other jobs on another thread for which a coroutine suspends: see task.h. A job lives on the
 * stack of that coroutine, and its end resumes the coroutine through a deferred callback. */
#include "actor/runtime/scheduler/task.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash.h"
#include "actor/runtime/crash/crash_drain.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/running_step.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/log/limits.h"

struct task_job {
    struct deferred item;
    struct coroutine *coroutine;
    struct worker *worker;
    void (*fn)(void *arg);
    void *arg;
    int outcome;
};

static void task_job_done(struct worker *w, struct deferred *p)
{
    struct task_job *job = (struct task_job *)p;
    atomic_fetch_sub_explicit(&w->runtime->blocking, 1, memory_order_release);
    coroutine_resume(w, job->coroutine, MESH_OK);
}

void task_end(struct task_job *job)
{
    worker_defer(job->worker, &job->item); /* the job may be freed from here on */
}

static void task_job_run(void *arg)
{
    struct task_job *job = arg;
    const struct tracing_copy before = tracing_keep(tracing_here()); /* a simulated thread may have its own trace */
    const struct coroutine *outer = state_pins_work_for(job->coroutine);
    tracing_set_here(tracing_of(job->coroutine));
    if (job->worker->runtime->options.crash_reports)
        crash_run_blocking(job->coroutine, job->fn, job->arg);
    else
        job->fn(job->arg);
    tracing_set_here(tracing_from_copy(&before));
    (void)state_pins_work_for(outer);
    task_end(job);
}

static void task_job_refuse(void *arg)
{
    struct task_job *job = arg;
    job->outcome = MESH_ESYSTEM;
    task_end(job);
}

/* Prepares a job for c, which suspends next. Fails with MESH_ECONTEXT or, if `reserves` is set, MESH_ESUSPENDED. */
static int task_job_init(struct task_job *job, struct worker *w, struct coroutine *c, bool reserves)
{
    if (c->must_not_suspend)
        return MESH_ECONTEXT;
    if (c->step != NULL)
        (void)coroutine_step_ops(c)->on_suspend(w, c, NULL);
    if (reserves && !coroutine_reserve(w))
        return limit_refuse(w->runtime->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    *job = (struct task_job){.item.deliver = task_job_done, .coroutine = c, .worker = w};
    atomic_fetch_add_explicit(&w->runtime->blocking, 1, memory_order_relaxed);
    return MESH_OK;
}

/* Suspends c until its job has ended. */
static void task_job_wait(struct worker *w, struct coroutine *c)
{
    struct actor *a = c->self.actor;
    if (a != NULL)
        atomic_store_explicit(&a->waiting, waiting_at(w, c), memory_order_seq_cst);
    coroutine_suspend_unreserved(w, c);
    if (a != NULL)
        atomic_store_explicit(&a->waiting, 0, memory_order_seq_cst);
}

uint64_t task_tenant(const struct coroutine *c)
{
    const struct message *m = c != NULL && c->self.actor != NULL ? c->current : NULL;
    return m != NULL && m->kind == MESSAGE_CALL && m->client ? c->self.runtime->clients.tenant(c->self.actor, m) : 0;
}

int task_block(struct worker *w, struct coroutine *c, enum helper_kind kind, void (*fn)(void *arg), void *arg)
{
    struct task_job job;
    const uint64_t tenant = task_tenant(c);
    struct helper_job queued = {.run = task_job_run, .refuse = task_job_refuse, .arg = &job, .item.tenant = tenant};
    if (kind == HELPER_USER || kind == HELPER_WAIT)
        queued.user = usage_of(w->runtime, c);
    if (tenant != 0 && kind == HELPER_USER && !c->must_not_suspend && helpers_is_crowded_by(w->runtime, kind, &queued))
        return limit_refuse(w->runtime->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    int rc = task_job_init(&job, w, c, kind != HELPER_STORE && kind != HELPER_BACKGROUND);
    if (rc != MESH_OK)
        return rc;
    job.fn = fn;
    job.arg = arg;
    helpers_submit(w->runtime, kind, &queued);
    task_job_wait(w, c);
    return job.outcome;
}

int task_suspend(void (*begin)(void *arg, struct task_job *job), void *arg)
{
    struct task_job job;
    struct worker *w = coroutine_enter();
    if (w == NULL)
        return MESH_ECONTEXT;
    struct coroutine *c = worker_running(w);
    int rc = task_job_init(&job, w, c, false);
    if (rc == MESH_OK) {
        begin(arg, &job);
        task_job_wait(w, c);
    }
    user_begin(w);
    return rc;
}

int task_blocking_as(enum helper_kind kind, void (*fn)(void *arg), void *arg)
{
    struct coroutine *c = coroutine_here();
    if (c == NULL) {
        fn(arg);
        return MESH_OK;
    }
    if (kind == HELPER_USER && !c->must_not_suspend && !task_reserve_wait(c->self.runtime))
        return limit_refuse(c->self.runtime->limits, LIMIT_SUSPENDED, MESH_ESUSPENDED);
    struct worker *w = user_end(c);
    int rc = task_block(w, c, kind, fn, arg);
    user_begin(w);
    return rc;
}

int task_blocking(struct runtime *rt, void (*fn)(void *arg), void *arg)
{
    (void)rt;
    return task_blocking_as(task_helper_kind() == HELPER_SERVICE ? HELPER_SERVICE : HELPER_WAIT, fn, arg);
}

enum helper_kind task_helper_kind(void)
{
    const struct coroutine *c = coroutine_here();
    return c != NULL ? (enum helper_kind)c->helper : HELPER_USER;
}

enum helper_kind task_set_helper_kind(enum helper_kind kind)
{
    const enum helper_kind before = task_helper_kind();
    struct coroutine *c = coroutine_here();
    if (c != NULL)
        c->helper = (uint8_t)kind;
    if (c != NULL && c->current == NULL && kind == HELPER_STORE)
        c->deadline_ns = 0; /* this deadline is left over from an earlier message or callback */
    return before;
}
