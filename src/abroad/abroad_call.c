/* Incoming gen_server and sys requests from other nodes, to local processes and to the registered name `mesh`.
 *
 * A reply is sent by the thread that produces it, so it precedes the DOWN of a process that replies and exits. As in
 * OTP, a failed call to a process gets no reply: the caller's monitor reports the exit. The name `mesh` replies to
 * every call, and to sys requests with an error:
 *
 *      {call, Capability, Module, Id, Payload [, InitArg]}    {ok, Pid, Reply} | {error, Reason}
 *      {cast, Capability, Module, Id, Payload [, InitArg]}    sent as a cast; no reply */
#include <stdlib.h>
#include <string.h>

#include "abroad/abroad_state.h"

#include "base/half.h"
#include "runtime/actor.h"
#include "runtime/call.h"
#include "runtime/call_async.h"
#include "runtime/classes.h"
#include "runtime/route_pid.h"
#include "runtime/served.h"
#include "runtime/signals.h"
#include "runtime/worker.h"

/* An incoming call in flight. */
struct abroad_call_asked {
    struct abroad *abroad;
    uint64_t number;  /* the process that replies */
    bool plain_state; /* reply with the bare state, for sys before OTP 26.1 */
    bool durable;     /* the process is durable */
    size_t from_len, tag_len;
    uint8_t bytes[]; /* from and tag */
};

static void abroad_call_on_disconnect(void *context, mesh_bytes peer)
{
    (void)peer; /* out of memory: the caller will time out */
    count_dropped(context);
}

/* Sends a reply built by service_reply. The caller can be local, if its request was forwarded. */
static void abroad_call_on_send(void *context, mesh_bytes peer, const struct control *message)
{
    struct abroad *f = context;
    uint64_t sender = 0, to;
    service_is_own(&f->service, message->from, &sender);
    if (!service_same(peer, service_self(&f->service)))
        abroad_send_answer(f, peer, message, sender);
    else if (service_is_own(&f->service, message->to, &to) && !pids_is_abroad(to))
        signal_push(f->runtime, NULL, to, &(struct signal){.kind = MESSAGE_INFO, .term = message->message});
}

static void abroad_call_on_connect(void *context, mesh_bytes peer)
{
    (void)context;
    (void)peer;
}

static const struct service_actions abroad_call_actions = {
    .send = abroad_call_on_send, .connect = abroad_call_on_connect, .disconnect = abroad_call_on_disconnect};

void abroad_call_init(struct abroad *f)
{
    f->service = (struct service){.actions = &abroad_call_actions, .context = f, .creation = f->runtime->creation};
    memcpy(f->service.self, f->runtime->name, f->runtime->name_size);
}

static void abroad_call_reply(struct abroad *f, uint64_t from, const struct service_call *call, int built,
                              mesh_buf *value)
{
    service_reply(&f->service, service_node(call->from), from, call, built, value);
}

static void abroad_call_count_out(struct abroad *f, bool durable)
{
    atomic_fetch_sub_explicit(&f->calls, 1, memory_order_relaxed);
    if (durable)
        half_leave(&f->durable);
}

/* Returns NULL if out of memory, or if too many calls are in flight. */
static struct abroad_call_asked *abroad_call_asked_create(struct abroad *f, uint64_t number, bool durable,
                                                          const struct service_call *call)
{
    struct abroad_call_asked *a = NULL;
    if (durable && !half_enter(&f->durable, f->limits.calls))
        return NULL;
    if (atomic_fetch_add_explicit(&f->calls, 1, memory_order_relaxed) < f->limits.calls)
        a = malloc(sizeof *a + call->from.len + call->tag.len);
    if (a == NULL) {
        abroad_call_count_out(f, durable);
        return NULL;
    }
    *a = (struct abroad_call_asked){
        .abroad = f, .number = number, .durable = durable, .from_len = call->from.len, .tag_len = call->tag.len};
    memcpy(a->bytes, call->from.data, call->from.len);
    memcpy(a->bytes + call->from.len, call->tag.data, call->tag.len);
    return a;
}

static void abroad_call_asked_free(struct abroad_call_asked *a)
{
    abroad_call_count_out(a->abroad, a->durable);
    free(a);
}

static struct service_call abroad_call_of(const struct abroad_call_asked *a)
{
    return (struct service_call){.from = {a->bytes, a->from_len, NULL},
                                 .tag = {a->bytes + a->from_len, a->tag_len, NULL}};
}

/* ---- requests to a process ---- */

/* sys:get_state expects {ok, State} since OTP 26.1, and the bare State before. Only the request's alias reveals the
 * version: it has five words in newer releases and three in older ones. */
static bool abroad_call_asks_for_plain_state(const struct service_call *call)
{
    mesh_ref alias;
    return mesh_match(call->tag, "[:alias | ~r]", &alias) != MESH_OK || alias.count <= 3;
}

/* Reports a call that was cancelled because it closed a deadlock cycle. Only C nodes take part in deadlock probes, so
 * the caller understands this reason. */
static void abroad_call_taken_back(const struct abroad_call_asked *a, mesh_term ring)
{
    struct abroad *f = a->abroad;
    const struct service_call call = abroad_call_of(a);
    mesh_pid pid;
    mesh_buf from, reason;
    mesh_buf_init(&from);
    mesh_buf_init(&reason);
    runtime_pid(f->runtime, a->number, &pid);
    if (mesh_put_pid(&from, &pid) == MESH_OK && mesh_build(&reason, "{:mesh_cycle, ~t}", ring) == MESH_OK) {
        const struct control down = {.kind = CONTROL_DOWN,
                                     .from = mesh_buf_term(&from),
                                     .to = call.from,
                                     .ref = call.tag,
                                     .message = mesh_buf_term(&reason)};
        abroad_send_answer(f, service_node(call.from), &down, a->number); /* if lost, the caller times out */
    }
    mesh_buf_fini(&from);
    mesh_buf_fini(&reason);
}

/* Runs inside the runtime, on the thread that replies. */
static void abroad_call_process_answered(void *context, int error, const mesh_result *result)
{
    struct abroad_call_asked *a = context;
    if (error == MESH_OK) {
        const struct service_call call = abroad_call_of(a);
        mesh_term answer = result->value;
        if (a->plain_state)
            mesh_match(result->value, "{:ok, ~t}", &answer);
        answer.owner = result->value.owner;
        service_answer(&a->abroad->service, service_node(call.from), a->number, &call, answer);
    } else if (error == MESH_ECYCLE) {
        abroad_call_taken_back(a, result->value);
    }
    abroad_call_asked_free(a);
}

static bool abroad_call_is_durable(struct abroad *f, uint64_t number)
{
    struct look look;
    return f->runtime->durable != NULL && route_look(f->runtime, number, &look, NULL) && look.class->durable;
}

static int abroad_call_ask_process(struct abroad *f, struct worker *w, uint64_t number, enum message_kind kind,
                                   const struct service_call *call, const mesh_trace *trace)
{
    const bool durable = kind == MESSAGE_CALL && abroad_call_is_durable(f, number);
    struct abroad_call_asked *a = abroad_call_asked_create(f, number, durable, call);
    if (a == NULL) {
        abroad_refuse_call(f, w, call);
        return MESH_EBUSY;
    }
    a->plain_state = kind == MESSAGE_SYSTEM && abroad_call_asks_for_plain_state(call);
    struct signal signal = {.kind = kind, .context = a, .term = call->request, .trace = trace};
    abroad_find_watcher(f, call, &signal);
    int rc = served_send_to_pid(f->runtime, w, number, &signal, abroad_call_process_answered);
    if (rc != MESH_OK)
        abroad_call_asked_free(a);
    return rc;
}

bool abroad_call_process(struct abroad *f, struct worker *w, uint64_t number, mesh_term message,
                         const mesh_trace *trace)
{
    struct service_call call;
    struct signal signal = {.kind = MESSAGE_INFO, .term = message};
    int rc;
    if (service_is_call(message, &call)) {
        rc = abroad_call_ask_process(f, w, number, MESSAGE_CALL, &call, trace);
    } else if (service_is_system(message, &call)) {
        rc = abroad_call_ask_process(f, w, number, MESSAGE_SYSTEM, &call, NULL);
    } else {
        if (mesh_match(message, "{:\"$gen_cast\", ~t}", &signal.term) == MESH_OK) {
            signal.kind = MESSAGE_CAST;
            signal.trace = trace;
            signal.term.owner = message.owner;
        }
        rc = signal_push(f->runtime, w, number, &signal);
    }
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        count_dropped(f);
    return rc != MESH_ENOPROCESS;
}

/* ---- requests to the name `mesh` ---- */

/* A parsed request, with storage for its names. */
struct abroad_call_wanted {
    char module[MESH_NAME_SIZE], capability[MESH_NAME_SIZE];
    mesh_request request;
};

static int abroad_call_copy_name(mesh_bytes name, char text[MESH_NAME_SIZE])
{
    if (name.len == 0 || name.len >= MESH_NAME_SIZE || memchr(name.data, '\0', name.len) != NULL)
        return MESH_EBADNAME;
    memcpy(text, name.data, name.len);
    text[name.len] = '\0';
    return MESH_OK;
}

/* Strips the "Elixir." that Elixir adds to the atom of a module's name. */
static mesh_bytes abroad_call_without_prefix(mesh_bytes module)
{
    const mesh_bytes prefix = mesh_str("Elixir.");
    if (module.len > prefix.len && memcmp(module.data, prefix.data, prefix.len) == 0)
        return (mesh_bytes){(const char *)module.data + prefix.len, module.len - prefix.len};
    return module;
}

/* Returns MESH_ENOMATCH unless the request is a well-formed `op`. */
static int abroad_call_read_wanted(mesh_term request, const char *op, struct abroad_call_wanted *want)
{
    mesh_bytes name, capability, module;
    mesh_request *r = &want->request;
    *r = (mesh_request){.module = want->module, .capability = want->capability};
    if (mesh_match(request, "{~a, ~a, ~a, ~b, ~t}", &name, &capability, &module, &r->id, &r->payload) != MESH_OK &&
        mesh_match(request, "{~a, ~a, ~a, ~b, ~t, ~t}", &name, &capability, &module, &r->id, &r->payload,
                   &r->init_arg) != MESH_OK)
        return MESH_ENOMATCH;
    if (!service_same(name, mesh_str(op)))
        return MESH_ENOMATCH;
    if (r->id.len == 0 || r->id.len > MESH_ID_MAX)
        return MESH_EBADID;
    int rc = abroad_call_copy_name(capability, want->capability);
    return rc == MESH_OK ? abroad_call_copy_name(abroad_call_without_prefix(module), want->module) : rc;
}

/* Encodes {error, Name} with the error's name in lower case, or {error, {Name, Reason}} if it has a reason. */
static int abroad_call_put_error(mesh_buf *out, int error, mesh_term reason)
{
    char name[SERVICE_ERROR_SIZE];
    const mesh_bytes atom = service_error(error, name);
    if (error == MESH_ECRASHED || error == MESH_EINIT)
        return mesh_build(out, "{:error, {~a, ~t}}", atom, reason);
    return mesh_build(out, "{:error, ~a}", atom);
}

static void abroad_call_mesh_answered(void *context, int error, const mesh_result *result)
{
    struct abroad_call_asked *a = context;
    const struct service_call call = abroad_call_of(a);
    mesh_buf value;
    mesh_buf_init(&value);
    int built = error == MESH_OK ? mesh_build(&value, "{:ok, ~p, ~t}", &result->pid, result->value)
                                 : abroad_call_put_error(&value, error, result->value);
    abroad_call_reply(a->abroad, PIDS_MESH, &call, built, &value);
    abroad_call_asked_free(a);
}

static int abroad_call_judge(const struct abroad *f, mesh_bytes peer, const struct abroad_call_wanted *want)
{
    const bool may = f->ops.may_call == NULL || f->ops.may_call(f->context, peer, mesh_str(want->capability));
    return may ? MESH_OK : MESH_EDENIED;
}

static int abroad_call_ask_mesh(struct abroad *f, struct worker *w, mesh_bytes peer, const struct service_call *call)
{
    struct abroad_call_wanted want;
    int rc = abroad_call_read_wanted(call->request, "call", &want);
    if (rc == MESH_OK)
        rc = abroad_call_judge(f, peer, &want);
    if (rc != MESH_OK)
        return rc;
    const bool durable = runtime_is_durable(f->runtime, w, want.module, want.capability);
    struct abroad_call_asked *a = abroad_call_asked_create(f, PIDS_MESH, durable, call);
    if (a == NULL)
        return MESH_EBUSY;
    rc = call_async_on(f->runtime, w, &want.request, abroad_call_mesh_answered, a);
    if (rc != MESH_OK)
        abroad_call_asked_free(a);
    return rc;
}

void abroad_call_mesh(struct abroad *f, struct worker *w, mesh_bytes peer, mesh_term message)
{
    struct service_call call;
    struct abroad_call_wanted want;
    mesh_term request;
    int rc;
    if (service_is_call(message, &call)) {
        rc = abroad_call_ask_mesh(f, w, peer, &call);
        if (rc != MESH_OK) {
            mesh_buf value;
            mesh_buf_init(&value);
            abroad_call_reply(f, PIDS_MESH, &call, abroad_call_put_error(&value, rc, (mesh_term){0}), &value);
        }
        return;
    }
    if (service_is_system(message, &call)) {
        mesh_buf value;
        mesh_buf_init(&value);
        rc = mesh_build(&value, "{:error, {:unknown_system_msg, ~t}}", call.request);
        abroad_call_reply(f, PIDS_MESH, &call, rc, &value);
        return;
    }
    rc = mesh_match(message, "{:\"$gen_cast\", ~t}", &request);
    if (rc == MESH_OK)
        rc = abroad_call_read_wanted(request, "cast", &want);
    if (rc == MESH_OK)
        rc = abroad_call_judge(f, peer, &want);
    if (rc == MESH_OK)
        rc = call_cast_on(f->runtime, w, &want.request);
    if (rc != MESH_OK)
        count_dropped(f);
}
