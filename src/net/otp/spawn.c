/* Remote function calls from other nodes. A request is parsed into a struct spawn_job, whose form determines how the
 * outcome is encoded. */
#include <assert.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "net/otp/erpc.h"
#include "net/otp/spawn_job.h"

/* ---- encoding the outcome ---------------------------------------------------------------------------------------- */

/* Appends a BEAM-style stack trace: [{M, F, Args or Arity, []}]. */
static int spawn_put_stack(mesh_buf *out, const struct spawn_job *job, bool with_args)
{
    if (with_args)
        return mesh_build(out, "[{~a, ~a, ~t, []}]", job->module, job->function, job->args);
    return mesh_build(out, "[{~a, ~a, ~u, []}]", job->module, job->function, job->arity);
}

/* Appends the exit reason of a function that was spawned directly, and not through erpc. */
static int spawn_encode_exit(mesh_buf *out, enum spawn_outcome outcome, mesh_term result, mesh_term stack)
{
    switch (outcome) {
    case SPAWN_RETURN:
        return mesh_put_atom(out, mesh_str("normal"));
    case SPAWN_EXIT:
        return mesh_put_term(out, result);
    case SPAWN_THROW:
        return mesh_build(out, "{{:nocatch, ~t}, ~t}", result, stack);
    default:
        return mesh_build(out, "{~t, ~t}", result, stack);
    }
}

static int spawn_encode_rex(mesh_buf *out, enum spawn_outcome outcome, mesh_term result, mesh_term stack)
{
    switch (outcome) {
    case SPAWN_RETURN:
    case SPAWN_THROW:
        return mesh_put_term(out, result);
    case SPAWN_EXIT:
        return mesh_build(out, "{:badrpc, {:EXIT, ~t}}", result);
    default:
        return mesh_build(out, "{:badrpc, {:EXIT, {~t, ~t}}}", result, stack);
    }
}

/* ---- completing a call ------------------------------------------------------------------------------------------- */

static void spawn_send_exit(const struct spawn *spawn, const struct spawn_job *job, int built, const mesh_buf *reason)
{
    const struct service *s = spawn->service;
    LOCAL_BUF(pid);
    if (built == MESH_OK)
        built = service_put_pid(s, &pid, job->pid);
    struct control c = {.from = mesh_buf_term(&pid), .to = job->from, .message = mesh_buf_term(reason)};
    if (built != MESH_OK)
        s->actions->disconnect(s->context, job->peer);
    if (built == MESH_OK && job->flags & CONTROL_SPAWN_LINKED) {
        c.kind = CONTROL_EXIT;
        s->actions->send(s->context, job->peer, &c);
    }
    if (built == MESH_OK && job->flags & CONTROL_SPAWN_MONITORED) {
        c.kind = CONTROL_DOWN;
        c.ref = job->tag;
        s->actions->send(s->context, job->peer, &c);
    }
}

static void spawn_job_end(const struct spawn *spawn, const struct spawn_job *job, enum spawn_outcome outcome,
                          mesh_term result)
{
    assert(outcome != SPAWN_LATER);
    const struct service_call call = {.from = job->from, .tag = job->tag};
    LOCAL_BUF(encoded);
    LOCAL_BUF(stack);
    LOCAL_BUF(reason);
    int built = spawn_put_stack(&stack, job, outcome == SPAWN_UNDEF && job->args.len > 0);
    if (built == MESH_OK && outcome == SPAWN_UNDEF) {
        built = mesh_put_atom(&reason, mesh_str("undef"));
        result = mesh_buf_term(&reason);
    }
    const mesh_term trace = mesh_buf_term(&stack);
    switch (job->form) {
    case FORM_ERPC:
        built = built ? built : erpc_encode_outcome(&encoded, job->res, outcome, result, trace);
        spawn_send_exit(spawn, job, built, &encoded);
        break;
    case FORM_PROCESS:
        built = built ? built : spawn_encode_exit(&encoded, outcome, result, trace);
        spawn_send_exit(spawn, job, built, &encoded);
        break;
    case FORM_REX_CALL:
    case FORM_REX_INFO: /* the call's tag is the atom rex, so the reply is {rex, Reply} */
        built = built ? built : spawn_encode_rex(&encoded, outcome, result, trace);
        service_reply(spawn->service, job->peer, job->pid, &call, built, &encoded);
        break;
    case FORM_CAST:
        break;
    }
}

bool spawn_is_awaited(struct spawn *spawn, uint64_t token)
{
    return job_find(spawn, token) != NULL;
}

bool spawn_answer(struct spawn *spawn, uint64_t token, enum spawn_outcome outcome, mesh_term result)
{
    struct spawn_job *job = job_find(spawn, token);
    if (!job)
        return false;
    spawn_job_end(spawn, job, outcome, result);
    job_remove(spawn, job);
    return true;
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static enum spawn_outcome spawn_run_function(struct spawn *spawn, const struct spawn_job *job, mesh_buf *result)
{
    struct spawn_function f;
    const struct spawn_call c = {.peer = job->peer,
                                 .module = job->module,
                                 .function = job->function,
                                 .args = job->args,
                                 .arity = job->arity,
                                 .token = job->token,
                                 .from = job->from};
    /* The application's functions take precedence over the built-in ones, as they do on the fast path for erpc. */
    if (spawn->unlocked_table && spawn_table_find(spawn->unlocked_table, c.module, c.function, c.arity, &f))
        return spawn->defer(spawn->context, &f, &c, result);
    if (spawn_table_find(&spawn->table, c.module, c.function, c.arity, &f))
        return f.run(f.context, &c, result);
    return SPAWN_UNDEF;
}

/* Runs the job's function and sends the outcome, or saves the job if the outcome is deferred. */
static void spawn_job_run(struct spawn *spawn, struct spawn_job *job)
{
    LOCAL_BUF(result);
    job->token = job_token(spawn);
    const enum spawn_outcome outcome = spawn_run_function(spawn, job, &result);
    if (outcome != SPAWN_LATER)
        spawn_job_end(spawn, job, outcome, outcome == SPAWN_UNDEF ? (mesh_term){0} : mesh_buf_term(&result));
    else if (!job_save(spawn, job))
        spawn->service->actions->disconnect(spawn->service->context, job->peer);
}

/* ---- spawn requests ---------------------------------------------------------------------------------------------- */

/* Returns whether option is a spawn_opt tuning option for memory or scheduling, which can be ignored. */
static bool spawn_is_tuning_option(mesh_term option)
{
    static const char *const names[] = {"priority",      "min_heap_size",      "min_bin_vheap_size", "fullsweep_after",
                                        "max_heap_size", "message_queue_data", "async_dist",         "scheduler"};
    mesh_bytes name;
    if (mesh_match(option, "{~a, _}", &name) != MESH_OK)
        return false;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (bytes_equal(name, mesh_str(names[i])))
            return true;
    return false;
}

static bool spawn_read_options(mesh_term options, uint32_t *flags)
{
    struct item_cursor at = items_of(options);
    for (mesh_term option; items_next(&at, &option);) {
        if (mesh_match(option, ":link") == MESH_OK)
            *flags |= CONTROL_SPAWN_LINKED;
        else if (mesh_match(option, ":monitor") == MESH_OK)
            *flags |= CONTROL_SPAWN_MONITORED;
        else if (!spawn_is_tuning_option(option))
            return false;
    }
    return items_ended(at);
}

/* Sends the reply to a spawn request. result is the new pid or an error atom. */
static void spawn_reply(const struct spawn *spawn, mesh_bytes peer, const struct control *request, uint32_t flags,
                        int built, const mesh_buf *result)
{
    const struct service *s = spawn->service;
    const struct control c = {.kind = CONTROL_SPAWN_REPLY,
                              .ref = request->ref,
                              .to = request->from,
                              .flags = flags,
                              .result = mesh_buf_term(result)};
    service_emit(s, peer, built, &c);
}

static void spawn_refuse(struct spawn *spawn, mesh_bytes peer, const struct control *request, const char *why)
{
    LOCAL_BUF(atom);
    spawn_reply(spawn, peer, request, 0, mesh_put_atom(&atom, mesh_str(why)), &atom);
}

static bool spawn_is_function(const struct control *request, const char *module, const char *function, uint32_t arity)
{
    return request->arity == arity && bytes_equal(request->module, mesh_str(module)) &&
           bytes_equal(request->function, mesh_str(function));
}

/* Parses the function to run: the spawned function itself, or the function that erpc applies. */
static bool spawn_read_target(const struct control *request, struct spawn_job *job)
{
    bool good;
    job->form = job->flags ? FORM_PROCESS : FORM_CAST;
    if (spawn_is_function(request, "erpc", "execute_call", 4)) {
        job->form = FORM_ERPC;
        good = mesh_match(request->message, "[~t, ~a, ~a, ~t]", &job->res, &job->module, &job->function, &job->args) ==
               MESH_OK;
    } else if (spawn_is_function(request, "erpc", "execute_cast", 3)) {
        good = mesh_match(request->message, "[~a, ~a, ~t]", &job->module, &job->function, &job->args) == MESH_OK;
    } else {
        uint32_t count;
        job->module = request->module;
        job->function = request->function;
        job->args = request->message;
        good = service_list_length(request->message, &count) && count == request->arity;
    }
    return good && service_list_length(job->args, &job->arity);
}

void spawn_request(struct spawn *spawn, mesh_bytes peer, const struct control *request)
{
    struct spawn_job job = {.peer = peer, .from = request->from, .tag = request->ref};
    if (!spawn_read_options(request->options, &job.flags)) {
        spawn_refuse(spawn, peer, request, "badopt");
    } else if (!spawn_read_target(request, &job)) {
        spawn_refuse(spawn, peer, request, "badarg");
    } else if (job_at_limit(spawn, peer)) {
        limit_reached(spawn->service->limits, LIMIT_INCOMING_CALLS);
        spawn_refuse(spawn, peer, request, "system_limit");
    } else {
        LOCAL_BUF(pid);
        job.pid = spawn->next_pid(spawn->context);
        spawn_reply(spawn, peer, request, job.flags, service_put_pid(spawn->service, &pid, job.pid), &pid);
        spawn_job_run(spawn, &job);
    }
}

/* ---- rex --------------------------------------------------------------------------------------------------------- */

static bool spawn_read_mfa(mesh_term request, struct spawn_job *job)
{
    return (mesh_match(request, "{:call, ~a, ~a, ~t, _}", &job->module, &job->function, &job->args) == MESH_OK ||
            mesh_match(request, "{:block_call, ~a, ~a, ~t, _}", &job->module, &job->function, &job->args) == MESH_OK ||
            mesh_match(request, "{:cast, ~a, ~a, ~t, _}", &job->module, &job->function, &job->args) == MESH_OK) &&
           service_list_length(job->args, &job->arity);
}

static void spawn_rex_run(struct spawn *spawn, struct spawn_job *job)
{
    if (!job_at_limit(spawn, job->peer)) {
        spawn_job_run(spawn, job);
        return;
    }
    limit_reached(spawn->service->limits, LIMIT_INCOMING_CALLS);
    if (job->form == FORM_CAST)
        return;
    LOCAL_BUF(reply);
    const struct service_call call = {.from = job->from, .tag = job->tag};
    const int built = mesh_build(&reply, "{:badrpc, {:EXIT, :system_limit}}");
    service_reply(spawn->service, job->peer, job->pid, &call, built, &reply);
}

void spawn_rex_call(struct spawn *spawn, mesh_bytes peer, uint64_t rex, const struct service_call *call)
{
    struct spawn_job job = {.form = FORM_REX_CALL, .pid = rex, .peer = peer, .from = call->from, .tag = call->tag};
    if (spawn_read_mfa(call->request, &job))
        spawn_rex_run(spawn, &job);
}

void spawn_rex_cast(struct spawn *spawn, mesh_bytes peer, mesh_term request)
{
    struct spawn_job job = {.form = FORM_CAST, .peer = peer};
    if (spawn_read_mfa(request, &job))
        spawn_rex_run(spawn, &job);
}

void spawn_rex_info(struct spawn *spawn, mesh_bytes peer, uint64_t rex, mesh_term message)
{
    static const uint8_t atom_rex[] = {TAG_SMALL_ATOM_UTF8, 3, 'r', 'e', 'x'};
    struct spawn_job job = {.form = FORM_REX_INFO, .pid = rex, .peer = peer, .tag = {atom_rex, sizeof atom_rex, NULL}};
    mesh_term request;
    if (mesh_match(message, "{~t, ~t}", &job.from, &request) == MESH_OK && service_type(job.from) == MESH_TYPE_PID &&
        spawn_read_mfa(request, &job))
        spawn_rex_run(spawn, &job);
}
