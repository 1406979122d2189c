/* Remote function calls from other nodes. A request is parsed into a struct spawn_job, whose form determines how the
 * outcome is encoded. Jobs with deferred outcomes are saved in a table, by token and by calling peer. */
#include "net/otp/spawn.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/wire.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/list.h"
#include "base/util/log/limits.h"
#include "net/otp/erpc.h"

enum form {
    FORM_ERPC,     /* the outcome is sent as a DOWN, in the form that erpc expects */
    FORM_CAST,     /* the outcome is not sent */
    FORM_PROCESS,  /* the outcome is sent as a process's exit, to the monitor or link that the caller asked for */
    FORM_REX_CALL, /* the outcome is sent as the reply to a gen_call */
    FORM_REX_INFO, /* the outcome is sent as the message {rex, Reply} */
};

/* A call from another node. While its function runs, the terms point into the request. A job whose outcome is deferred
 * is saved, and then owns its terms. */
struct spawn_job {
    struct list in;           /* the entry in the list owner->jobs */
    struct spawn_peer *owner; /* the calling peer; set only in a saved job */
    uint64_t token;
    enum form form;
    uint32_t flags; /* CONTROL_SPAWN_LINKED and CONTROL_SPAWN_MONITORED, as the caller requested */
    uint64_t pid;   /* the local pid, as a number, of the spawned process or of the rpc server `rex` */
    uint32_t arity;
    mesh_bytes peer;
    mesh_bytes module;
    mesh_bytes function;
    mesh_term args; /* the arguments; a saved job drops them */
    mesh_term from; /* the caller */
    mesh_term tag;  /* the ReqId of a spawn, or the tag of a gen_call */
    mesh_term res;  /* for FORM_ERPC, the term that the caller expects as the first element of the outcome */
};

struct spawn_peer {
    struct spawn_peer *next;
    struct list jobs; /* newest first */
    uint32_t count;
    char name[NAME_MAX_BYTES + 1];
};

/* ---- tokens ------------------------------------------------------------------------------------------------------ */

/* Returns a token that identifies the next call. It combines an unused index of spawn->jobs and a generation number. */
static uint64_t spawn_job_token(struct spawn *spawn)
{
    while (spawn->free < spawn->cap && spawn->jobs[spawn->free])
        spawn->free++;
    if (spawn->free == spawn->cap)
        ARRAY_MUST_GROW(spawn->jobs, spawn->cap, 64); /* the limit on each peer's deferred calls bounds the growth */
    if (++spawn->last == 0)
        spawn->last = 1;
    return (uint64_t)spawn->last << 32 | spawn->free;
}

/* Returns the saved job with this token, or NULL. */
static struct spawn_job *spawn_job_find(const struct spawn *spawn, uint64_t token)
{
    const uint32_t place = (uint32_t)token;
    struct spawn_job *job = place < spawn->cap ? spawn->jobs[place] : NULL;
    return job && job->token == token ? job : NULL;
}

/* ---- saved jobs -------------------------------------------------------------------------------------------------- */

static struct spawn_peer *spawn_job_peer_find(const struct spawn *spawn, mesh_bytes name)
{
    for (struct spawn_peer *p = spawn->peers; p; p = p->next)
        if (bytes_equal(mesh_str(p->name), name))
            return p;
    return NULL;
}

/* Returns whether the peer has SPAWN_PER_PEER_MAX saved jobs. */
static bool spawn_job_at_limit(const struct spawn *spawn, mesh_bytes name)
{
    const struct spawn_peer *p = spawn_job_peer_find(spawn, name);
    return p && p->count >= SPAWN_PER_PEER_MAX;
}

static struct spawn_peer *spawn_job_peer_make(struct spawn *spawn, mesh_bytes name)
{
    struct spawn_peer *p = spawn_job_peer_find(spawn, name);
    if (p)
        return p;
    p = must_calloc(1, sizeof *p);
    memcpy(p->name, name.data, name.len);
    list_init(&p->jobs);
    p->next = spawn->peers;
    spawn->peers = p;
    return p;
}

static void spawn_job_free(struct spawn_job *job)
{
    mesh_term_release(&job->from);
    mesh_term_release(&job->tag);
    mesh_term_release(&job->res);
    free(job);
}

/* Removes a saved job from the table, and frees it. */
static void spawn_job_remove(struct spawn *spawn, struct spawn_job *job)
{
    const uint32_t place = (uint32_t)job->token;
    assert(spawn->jobs[place] == job);
    list_unlink(&job->in);
    job->owner->count--;
    spawn->jobs[place] = NULL;
    if (place < spawn->free)
        spawn->free = place;
    spawn_job_free(job);
}

/* Replaces a view with a copy. Returns false if out of memory. */
static bool spawn_job_copy_term(mesh_term *term)
{
    mesh_term copy = {NULL, 0, NULL};
    int error = term->len > 0 ? mesh_term_keep(*term, &copy) : MESH_OK;
    *term = copy;
    return error == MESH_OK;
}

/* Saves a deep copy of job. Returns false if out of memory. */
static bool spawn_job_save(struct spawn *spawn, const struct spawn_job *job)
{
    /* The names follow the struct. An atom has at most 1020 bytes. */
    struct spawn_job *copy = must_calloc(1, sizeof *copy + job->module.len + job->function.len);
    uint8_t *names = (uint8_t *)(copy + 1);
    *copy = *job;
    copy->args = (mesh_term){NULL, 0, NULL};
    copy->module = bytes_pack(&names, job->module);
    copy->function = bytes_pack(&names, job->function);
    bool from = spawn_job_copy_term(&copy->from), tag = spawn_job_copy_term(&copy->tag),
         res = spawn_job_copy_term(&copy->res);
    if (!from || !tag || !res) {
        spawn_job_free(copy);
        return false;
    }
    struct spawn_peer *owner = spawn_job_peer_make(spawn, job->peer);
    assert(owner->count < SPAWN_PER_PEER_MAX && spawn->jobs[(uint32_t)copy->token] == NULL);
    copy->owner = owner;
    copy->peer = mesh_str(owner->name);
    list_append(owner->jobs.next, &copy->in);
    owner->count++;
    spawn->jobs[(uint32_t)copy->token] = copy;
    return true;
}

void spawn_peer_down(struct spawn *spawn, mesh_bytes peer)
{
    for (struct spawn_peer **at = &spawn->peers; *at; at = &(*at)->next) {
        struct spawn_peer *p = *at;
        if (bytes_equal(mesh_str(p->name), peer)) {
            *at = p->next;
            LIST_FOR_EACH_SAFE (struct spawn_job, job, &p->jobs, in)
                spawn_job_remove(spawn, job);
            free(p);
            return;
        }
    }
}

void spawn_fini(struct spawn *spawn)
{
    while (spawn->peers)
        spawn_peer_down(spawn, mesh_str(spawn->peers->name));
    spawn_table_fini(&spawn->table);
    free(spawn->jobs);
}

bool spawn_abandon(struct spawn *spawn, mesh_bytes peer, uint64_t pid, mesh_term ref)
{
    const struct spawn_peer *p = spawn_job_peer_find(spawn, peer);
    if (!p)
        return false;
    LIST_FOR_EACH (struct spawn_job, job, &p->jobs, in)
        if (job->flags & CONTROL_SPAWN_MONITORED && job->pid == pid && mesh_term_equal(job->tag, ref)) {
            spawn_job_remove(spawn, job);
            return true;
        }
    return false;
}

/* ---- encoding the outcome ---------------------------------------------------------------------------------------- */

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
    int built = outcome == SPAWN_UNDEF && job->args.len > 0
                    ? mesh_build(&stack, "[{~a, ~a, ~t, []}]", job->module, job->function, job->args)
                    : mesh_build(&stack, "[{~a, ~a, ~u, []}]", job->module, job->function, job->arity);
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
    return spawn_job_find(spawn, token) != NULL;
}

bool spawn_answer(struct spawn *spawn, uint64_t token, enum spawn_outcome outcome, mesh_term result)
{
    struct spawn_job *job = spawn_job_find(spawn, token);
    if (!job)
        return false;
    spawn_job_end(spawn, job, outcome, result);
    spawn_job_remove(spawn, job);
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
    job->token = spawn_job_token(spawn);
    const enum spawn_outcome outcome = spawn_run_function(spawn, job, &result);
    if (outcome != SPAWN_LATER)
        spawn_job_end(spawn, job, outcome, outcome == SPAWN_UNDEF ? (mesh_term){0} : mesh_buf_term(&result));
    else if (!spawn_job_save(spawn, job))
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
        job->module = request->module;
        job->function = request->function;
        job->args = request->message;
        return service_list_length(job->args, &job->arity) && job->arity == request->arity;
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
    } else if (spawn_job_at_limit(spawn, peer)) {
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
    if (!spawn_job_at_limit(spawn, job->peer)) {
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
