/* Calls to many processes at once: see call_all.h. */
#include "actor/runtime/call/call_all.h"

#include <stdlib.h>

#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/util/clock.h"
#include "base/util/durations.h"

struct call_all_part {
    int error; /* if this is not MESH_OK, the call was not sent, and has no route */
    struct route route;
};

struct call_all_job {
    struct runtime *runtime;
    struct call_all *calls;
    struct call_all_part *parts;
    struct coroutine *caller; /* NULL: the calls block their thread */
    uint64_t number;          /* identifies the caller's wait; all its calls share this number */
    uint64_t since_ns;
    uint64_t latest_ns; /* the deadline that the calls inherit; 0: none */
};

void call_all_fail(struct call_all *calls, int error)
{
    for (size_t i = 0; i < calls->count; i++)
        calls->take(calls, i, error, &(mesh_result){.value = term_nil()});
}

/* A call may have to wait for its admission, so each gets the time that the earlier ones have left. */
static int call_all_send(struct call_all_job *job, const mesh_request *request, struct route *r)
{
    const uint64_t deadline_ns = dispatch_deadline_ns(job->since_ns, request->timeout_ms, job->latest_ns);
    const uint64_t left_ms = deadline_ns != 0 ? duration_ms_between(clock_now_ns(), deadline_ns) + 1 : MESH_NEVER;
    const struct dispatch d = {.request = request, .timeout_ms = (uint32_t)min_u64(left_ms, MESH_NEVER)};
    if (job->caller != NULL)
        return call_send_ahead(job->caller, &d, deadline_ns, &job->number, r);
    const struct coroutine *blocked = state_pins_caller();
    const int rc = blocked != NULL ? call_admit_blocking(job->runtime, blocked, &d) : MESH_OK;
    return rc == MESH_OK ? call_thread_send_ahead(job->runtime, &d, deadline_ns, r) : rc;
}

static void call_all_take(struct call_all_job *job, size_t i)
{
    struct call_all_part *part = &job->parts[i];
    mesh_result result = {.value = term_nil()}, *holder = job->calls->holder;
    const int rc = part->error != MESH_OK ? part->error
                   : job->caller != NULL  ? call_await_sent(job->caller, job->number, &part->route, &result)
                                          : call_thread_await_sent(job->runtime, &part->route, &result);
    job->calls->take(job->calls, i, rc, &result);
    if (holder != NULL && holder->held == NULL)
        holder->held = result.held;
    else
        result_discard(&result);
}

static void call_all_exchange(void *arg)
{
    struct call_all_job *job = arg;
    struct call_all *calls = job->calls;
    const size_t count = calls->count;
    for (size_t i = 0; i < count; i++) {
        mesh_request request;
        const int rc = calls->describe(calls, i, &request);
        job->parts[i].error = rc == MESH_OK ? call_all_send(job, &request, &job->parts[i].route) : rc;
    }
    for (size_t i = 0; i < count; i++)
        call_all_take(job, i);
}

/* A worker belongs to one node, so a helper thread calls another node of the same program. */
static int call_all_on_helper(struct coroutine *c, struct call_all_job *job)
{
    const mesh_result *holder = job->calls->holder;
    struct worker *w = user_end(c);
    const int rc = call_block_for_other_node(w, c, call_all_exchange, job, &job->latest_ns);
    if (holder != NULL && holder->held != NULL)
        result_track(c, holder->held);
    user_begin(w);
    return rc;
}

void call_all_run(struct runtime *rt, struct call_all *calls)
{
    struct coroutine *c = coroutine_here();
    struct call_all_job job = {.runtime = rt,
                               .calls = calls,
                               .parts = malloc(calls->count * sizeof *job.parts),
                               .caller = c != NULL && c->self.runtime == rt ? c : NULL,
                               .since_ns = clock_now_ns(),
                               .latest_ns = c != NULL ? c->deadline_ns : 0};
    int rc = job.parts != NULL ? MESH_OK : MESH_ENOMEM;
    if (rc == MESH_OK && job.caller != c)
        rc = call_all_on_helper(c, &job);
    else if (rc == MESH_OK)
        call_all_exchange(&job);
    if (rc != MESH_OK)
        call_all_fail(calls, rc);
    free(job.parts);
}
