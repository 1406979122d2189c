/* The job runner for slow mesh_admin functions, and the jobs call and cast. A job works on a copy of the arguments and
 * passes its outcome to the services. Jobs are never cancelled; the outcome is discarded if the caller is gone. */
#include "node/admin/jobs.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/keys/keys.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/scheduler/task.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/half_quota.h"
#include "base/util/log/limits.h"
#include "node/admin/arguments.h"
#include "node/core/leaving.h"
#include "node/core/membership_view.h"

struct jobs_job {
    struct functions *f;
    uint64_t token;
    struct spawn_function function; /* used if work is NULL; its names may have been freed */
    mesh_bytes module, name;        /* copies of the function's names, stored after the arguments */
    admin_fn *work;
    bool uses_store; /* counted in f->store_jobs */
    enum spawn_outcome outcome;
    mesh_buf result;
    size_t args_len;
    uint8_t args[];
};

/* ---- outcomes ---------------------------------------------------------------------------------------------------- */

static enum spawn_outcome jobs_raise(const char *atom, mesh_buf *result)
{
    mesh_buf_clear(result);
    (void)mesh_put_atom(result, mesh_str(atom)); /* a short atom fits the buffer's inline storage */
    return SPAWN_ERROR;
}

enum spawn_outcome outcome_badarg(mesh_buf *result)
{
    return jobs_raise("badarg", result);
}

enum spawn_outcome outcome_of(int built, mesh_buf *result)
{
    return built == MESH_OK ? SPAWN_RETURN : jobs_raise("system_limit", result);
}

enum spawn_outcome outcome_node(const char *node, mesh_buf *result)
{
    return OUTCOME_BUILD(result, "{:ok, %{node: ~s}}", node);
}

enum spawn_outcome outcome_with_reason(int error, const char *text, mesh_term reason, mesh_buf *result)
{
    return OUTCOME_BUILD(result, "{:error, %{error: ~a, text: ~s, reason: ~t}}", mesh_error_name(error),
                         text != NULL ? text : mesh_strerror(error), reason.len > 0 ? reason : term_nil());
}

enum spawn_outcome outcome_failed(int error, const char *text, mesh_buf *result)
{
    return outcome_with_reason(error, text, term_nil(), result);
}

enum spawn_outcome outcome_no_store(mesh_buf *result)
{
    return outcome_failed(MESH_ENOSTORE, "this node was started without a store", result);
}

enum spawn_outcome outcome_of_store(int error, mesh_buf *result)
{
    const char *text = error == MESH_ETIMEOUT || error == MESH_ELOST
                           ? "the change is not confirmed, and may still be saved"
                       : error == MESH_ENOTSAVED ? "the process kept changing; nothing was saved"
                       : error == MESH_ESYSTEM   ? "the store cannot be read or written"
                       : error == MESH_ECRASHED  ? "the process or its save has failed; the node's log has the cause"
                                                 : NULL;
    return outcome_failed(error, text, result);
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static void jobs_release_slot(struct functions *f, bool uses_store)
{
    if (uses_store)
        half_quota_release(&f->store_jobs);
    atomic_fetch_sub_explicit(&f->jobs, 1, memory_order_relaxed);
}

static void jobs_end(struct jobs_job *job)
{
    struct functions *f = job->f;
    if (job->outcome != SPAWN_LATER)
        f->answer(f->context, job->token, job->outcome, mesh_buf_term(&job->result));
    mesh_buf_fini(&job->result);
    if (job->work != NULL)
        jobs_release_slot(f, job->uses_store);
    free(job);
}

static int jobs_run(mesh_node *node, void *arg)
{
    struct jobs_job *job = arg;
    (void)node;
    job->outcome = job->work(job->f, (mesh_term){.data = job->args, .len = job->args_len}, &job->result);
    jobs_end(job);
    return MESH_OK;
}

static void jobs_run_blocking(void *arg)
{
    struct jobs_job *job = arg;
    struct runtime *rt = &job->f->node->runtime;
    (void)jobs_run(job->f->node, job);
    /* Release: a stopping runtime that sees the decrement also sees that the job is freed. */
    atomic_fetch_sub_explicit(&rt->blocking, 1, memory_order_release);
}

/* A blocking job counts as a mesh_blocking call, so that stopping the node waits for it. */
static int jobs_run_on_thread(struct runtime *rt, struct jobs_job *job)
{
    atomic_fetch_add_explicit(&rt->blocking, 1, memory_order_relaxed);
    if (threads_run(&rt->threads, jobs_run_blocking, job) == MESH_OK)
        return MESH_OK;
    atomic_fetch_sub_explicit(&rt->blocking, 1, memory_order_release);
    return limit_refuse(rt->limits, LIMIT_THREADS, MESH_ESYSTEM);
}

static struct jobs_job *jobs_make(struct functions *f, const struct spawn_call *call, admin_fn *work, bool uses_store)
{
    struct jobs_job *job = malloc(sizeof *job + call->args.len + call->module.len + call->function.len);
    if (job == NULL)
        return NULL;
    *job = (struct jobs_job){
        .f = f, .token = call->token, .work = work, .uses_store = uses_store, .args_len = call->args.len};
    mesh_buf_init(&job->result);
    memcpy(job->args, call->args.data, call->args.len);
    uint8_t *names = job->args + job->args_len;
    job->module = bytes_pack(&names, call->module);
    job->name = bytes_pack(&names, call->function);
    return job;
}

/* Runs task_fn in a task. If that is NULL, the job blocks, and runs on a helper thread. */
static enum spawn_outcome jobs_begin(struct functions *f, struct jobs_job *job, mesh_task_fn task_fn, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    /* Sequentially consistent with runtime_stop: either that sees this caller and waits, or this sees `stopping`. */
    atomic_fetch_add_explicit(&rt->callers, 1, memory_order_seq_cst);
    int rc = atomic_load_explicit(&rt->stopping, memory_order_seq_cst) ? MESH_ESTOPPING : MESH_OK;
    if (rc == MESH_OK && task_fn == NULL)
        rc = jobs_run_on_thread(rt, job);
    else if (rc == MESH_OK)
        task_start(rt, task_fn, job);
    atomic_fetch_sub_explicit(&rt->callers, 1, memory_order_release);
    if (rc == MESH_OK)
        return SPAWN_LATER;
    free(job);
    return rc == MESH_ESTOPPING ? outcome_failed(rc, NULL, result) : outcome_of(rc, result);
}

enum spawn_outcome job_start(struct functions *f, const struct spawn_call *call, unsigned flags, admin_fn *work,
                             mesh_buf *result)
{
    const bool uses_store = (flags & ADMIN_USES_STORE) != 0;
    if (uses_store && !half_quota_acquire(&f->store_jobs, FUNCTIONS_JOBS_MAX))
        return outcome_failed(limit_refuse(f->node->runtime.limits, LIMIT_INCOMING_CALLS, MESH_EBUSY), NULL, result);
    /* Relaxed: the counter publishes no other data. */
    const bool has_slot = atomic_fetch_add_explicit(&f->jobs, 1, memory_order_relaxed) < FUNCTIONS_JOBS_MAX;
    struct jobs_job *job = has_slot ? jobs_make(f, call, work, uses_store) : NULL;
    if (!has_slot)
        limit_reached(f->node->runtime.limits, LIMIT_INCOMING_CALLS);
    const mesh_task_fn task_fn = (flags & ADMIN_IN_TASK) != 0 ? jobs_run : NULL;
    const enum spawn_outcome outcome =
        job != NULL ? jobs_begin(f, job, task_fn, result) : outcome_of(MESH_ELIMIT, result);
    if (outcome != SPAWN_LATER)
        jobs_release_slot(f, uses_store);
    return outcome;
}

/* ---- call and cast ----------------------------------------------------------------------------------------------- */

/* Builds the request of a call or a cast. Its capability must exist in the cluster, because each new pair of a module
 * and a capability costs memory until the node stops. */
static int jobs_make_request(struct functions *f, const struct request_arguments *a, mesh_request *request)
{
    uint32_t shards;
    *request = (mesh_request){.module = a->module.text,
                              .id = a->id,
                              .payload = a->payload,
                              .capability = a->capability.text,
                              .init_arg = a->init_arg,
                              .timeout_ms = a->timeout_ms};
    return membership_shards(f->node->membership, a->capability.text, &shards);
}

/* Makes the call. Calls to durable processes count against the quota of store jobs. */
static int jobs_call(struct functions *f, const mesh_request *request, mesh_result *answer)
{
    struct runtime *rt = &f->node->runtime;
    const bool durable = runtime_is_durable(rt, request->module, request->capability);
    int rc = MESH_ESTOPPING;
    if (durable && !half_quota_acquire(&f->store_jobs, FUNCTIONS_JOBS_MAX))
        return limit_refuse(rt->limits, LIMIT_INCOMING_CALLS, MESH_EBUSY);
    if (leaving_begin_rpc(f->node)) {
        rc = call_run(rt, request, answer);
        leaving_end_rpc(f->node);
    }
    if (durable)
        half_quota_release(&f->store_jobs);
    return rc;
}

/* Serves `mesh call --as` like a public request. A node that has no live clients gets an ordinary call. */
static int jobs_call_as_client(struct functions *f, const mesh_request *request, mesh_result *answer)
{
    mesh_request of_client = *request;
    message_mark_from_client(&of_client);
    const int rc = jobs_call(f, &of_client, answer);
    if (rc != MESH_ENOCLIENTS)
        return rc;
    result_release(answer);
    return jobs_call(f, request, answer);
}

enum spawn_outcome admin_send_call(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct request_arguments a;
    mesh_request request;
    mesh_result answer = {.value = term_nil()};
    mesh_bytes name;
    if (!arguments_request(args, true, &a))
        return outcome_badarg(result);
    int rc = jobs_make_request(f, &a, &request);
    if (rc != MESH_OK)
        return outcome_failed(rc, NULL, result);
    struct keys_request keyed = {.request = request};
    mesh_buf_init(&keyed.body);
    if (a.key.len > 0)
        rc = keys_make_request(&request, a.key, &keyed);
    if (rc == MESH_OK &&
        mesh_match(request.payload, "{:request, %{id: 0, subject: _, claims: _}, ~b, _}", &name) == MESH_OK)
        rc = jobs_call_as_client(f, &keyed.request, &answer);
    else if (rc == MESH_OK)
        rc = jobs_call(f, &keyed.request, &answer);
    mesh_buf_fini(&keyed.body);
    enum spawn_outcome outcome = rc == MESH_OK ? OUTCOME_BUILD(result, "{:ok, %{node: ~s, value: ~t}}",
                                                               (const char *)answer.pid.node, answer.value)
                                               : outcome_with_reason(rc, NULL, answer.value, result);
    result_release(&answer);
    return outcome;
}

enum spawn_outcome admin_send_cast(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct request_arguments a;
    mesh_request request;
    if (!arguments_request(args, false, &a))
        return outcome_badarg(result);
    int rc = jobs_make_request(f, &a, &request);
    if (rc == MESH_OK)
        rc = call_cast(&f->node->runtime, &request, NULL);
    return rc == MESH_OK ? OUTCOME_BUILD(result, ":ok") : outcome_failed(rc, NULL, result);
}

/* ---- unlocked functions ------------------------------------------------------------------------------------------ */

static int jobs_run_unlocked(mesh_node *node, void *arg)
{
    struct jobs_job *job = arg;
    const struct spawn_call call = {.module = job->module,
                                    .function = job->name,
                                    .args = {.data = job->args, .len = job->args_len},
                                    .arity = job->function.arity,
                                    .token = job->token,
                                    .requester = &job->f->requester};
    (void)node;
    job->outcome = job->function.run(job->function.context, &call, &job->result);
    jobs_end(job);
    return MESH_OK;
}

/* The number of these jobs is bounded by the per-peer limit on deferred calls, not by FUNCTIONS_JOBS_MAX. */
enum spawn_outcome job_defer(struct functions *f, const struct spawn_function *function, const struct spawn_call *call,
                             mesh_buf *result)
{
    struct jobs_job *job = jobs_make(f, call, NULL, false);
    if (job == NULL)
        return outcome_of(MESH_ENOMEM, result);
    job->function = *function;
    return jobs_begin(f, job, jobs_run_unlocked, result);
}
