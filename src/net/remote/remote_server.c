/* Incoming gen_server and sys requests from other nodes, to local processes and to the registered name `mesh`.
 *
 * A reply is sent by the thread that produces it, so it precedes the DOWN of a process that replies and exits. As in
 * OTP, a failed call to a process gets no reply: the caller's monitor reports the exit, or fires by itself if a
 * living process refuses or drops the call. The name `mesh` replies to every call, and to sys requests with an error:
 *
 *      {call, …}             {ok, Pid, Reply} | {error, Reason}; see named_request.h
 *      {cast, …}             sent as a cast; no reply, so a failure is logged
 *      lease                 ok | {error, stopping}; after ok, a stop accepts requests for REMOTE_LEASE_MS
 *      join, push, leave     see remote_joins.c
 *      {find, Query}         {ok, Page} | {error, Reason}
 *      {find_here, Query}    the same from a C node; it is not forwarded. */
#include <stdlib.h>
#include <string.h>

#include "actor/durable/durable.h"
#include "actor/durable/keys/keys.h"
#include "actor/live/clients.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/half_quota.h"
#include "base/util/log/limits.h"
#include "net/remote/named_request.h"
#include "net/remote/remote_state.h"

enum { REMOTE_LOGS_PER_SECOND = 5, REMOTE_LEASE_MS = 1000 };

struct incoming_call {
    struct remote *remote;
    uint64_t number;  /* the local pid, as a number, from which the reply is sent */
    bool plain_state; /* the reply omits the {ok, _} around the state, as sys expects before OTP 26.1 */
    bool durable;     /* the call counts against the quota of calls to durable processes */
    bool delays_stop; /* ops.enter_call has admitted the call, so a stop waits for it */
    size_t from_len, tag_len;
    uint8_t bytes[]; /* the caller's encoded pid, followed by the call's tag */
};

static void remote_server_on_disconnect(void *context, mesh_bytes peer)
{
    struct remote *f = context;
    (void)peer; /* this runs when a reply cannot be encoded for lack of memory; the caller will time out */
    discard_message(f->runtime, NULL, CLASS_UNLISTED, DISCARD_REPLY, DISCARD_LIMIT);
}

/* Sends a reply built by service_reply. The caller can be local, if its request was forwarded. */
static void remote_server_on_send(void *context, mesh_bytes peer, const struct control *message)
{
    struct remote *f = context;
    uint64_t sender = 0, to;
    service_is_own(&f->service, message->from, &sender);
    if (!bytes_equal(peer, service_self(&f->service)))
        f->ops.send(f->context, peer, message, sender); /* a reply never requests a connection */
    else if (service_is_own(&f->service, message->to, &to) && !pids_is_remote(to))
        signal_push(f->runtime, NULL, to, &(struct signal){.kind = MESSAGE_INFO, .term = message->message});
}

static const struct service_actions remote_server_actions = {.send = remote_server_on_send,
                                                             .disconnect = remote_server_on_disconnect};

void remote_server_init(struct remote *f)
{
    f->service = (struct service){.actions = &remote_server_actions, .context = f, .creation = f->runtime->creation};
    memcpy(f->service.self, f->runtime->name, f->runtime->name_size);
    f->log_dropped.per_second = f->log_misplaced.per_second = REMOTE_LOGS_PER_SECOND;
}

static void remote_server_reply(struct remote *f, uint64_t from, const struct service_call *call, int built,
                                const mesh_buf *value)
{
    service_reply(&f->service, service_node(call->from), from, call, built, value);
}

static void remote_uncount_incoming(struct remote *f, bool durable)
{
    atomic_fetch_sub_explicit(&f->calls, 1, memory_order_relaxed);
    if (durable)
        half_quota_release(&f->durable);
}

/* Records an incoming call. Returns NULL if out of memory, or if too many calls are in flight. */
static struct incoming_call *remote_create_incoming(struct remote *f, uint64_t number, bool durable,
                                                    const struct service_call *call)
{
    struct incoming_call *a = NULL;
    if (durable && !half_quota_acquire(&f->durable, f->limits.calls)) {
        limit_reached(f->runtime->limits, LIMIT_INCOMING_CALLS);
        return NULL;
    }
    if (atomic_fetch_add_explicit(&f->calls, 1, memory_order_relaxed) < f->limits.calls)
        a = malloc(sizeof *a + call->from.len + call->tag.len);
    else
        limit_reached(f->runtime->limits, LIMIT_INCOMING_CALLS);
    if (a == NULL) {
        remote_uncount_incoming(f, durable);
        return NULL;
    }
    *a = (struct incoming_call){
        .remote = f, .number = number, .durable = durable, .from_len = call->from.len, .tag_len = call->tag.len};
    memcpy(a->bytes, call->from.data, call->from.len);
    memcpy(a->bytes + call->from.len, call->tag.data, call->tag.len);
    return a;
}

static void remote_free_incoming(struct incoming_call *a)
{
    remote_uncount_incoming(a->remote, a->durable);
    if (a->delays_stop)
        a->remote->ops.leave_call(a->remote->context);
    free(a);
}

struct service_call remote_service_call_of(const struct incoming_call *a)
{
    return (struct service_call){.from = {a->bytes, a->from_len, NULL},
                                 .tag = {a->bytes + a->from_len, a->tag_len, NULL}};
}

/* ---- requests to a process ---- */

/* sys:get_state expects {ok, State} since OTP 26.1, and the bare State before. Only the request's alias reveals the
 * version: it has five words in newer releases and three in older ones. */
static bool remote_expects_plain_state(const struct service_call *call)
{
    mesh_ref alias;
    return mesh_match(call->tag, "[:alias | ~r]", &alias) != MESH_OK || alias.count <= 3;
}

/* Fails a remote call whose target process lives on. For other errors the process exits, and the caller's monitor
 * reports that. :mesh_cycle reaches only C nodes, because only they take part in deadlock detection. */
static void remote_fail_call(struct remote *f, struct worker *w, const struct service_call *call, int error,
                             mesh_term detail)
{
    LOCAL_BUF(reason);
    int built;
    if (error == MESH_EBUSY)
        built = mesh_build(&reason, ":system_limit");
    else if (error == MESH_ENOREPLY)
        built = mesh_build(&reason, ":noreply");
    else if (error == MESH_ENOPROCESS) /* the process is about to end, and the call may be repeated */
        built = mesh_build(&reason, ":noproc");
    else if (error == MESH_ECYCLE)
        built = mesh_build(&reason, "{:mesh_cycle, ~t}", detail);
    else if (error == MESH_ECRASHED || error == MESH_EINIT)
        built = mesh_put_term(&reason, detail);
    else
        return;
    if (built == MESH_OK) /* without memory for the reason, the caller times out */
        remote_reject_call(f, w, call, mesh_buf_term(&reason));
}

/* Sends a process's reply or failure to the remote caller. Runs inside the runtime, on the thread that replies. */
static void remote_on_process_reply(void *context, int error, const mesh_result *result)
{
    struct incoming_call *a = context;
    const struct service_call call = remote_service_call_of(a);
    if (error == MESH_OK) {
        mesh_term answer = result->value;
        if (a->plain_state)
            mesh_match(result->value, "{:ok, ~t}", &answer);
        answer.owner = result->value.owner;
        service_reply_term(&a->remote->service, service_node(call.from), a->number, &call, answer);
    } else if (route_is_alive(a->remote->runtime, a->number)) {
        remote_fail_call(a->remote, NULL, &call, error, result->value);
    }
    remote_free_incoming(a);
}

static bool remote_server_is_durable(struct remote *f, uint64_t number)
{
    struct process_info info;
    return f->runtime->durable->store != NULL && route_inspect(f->runtime, number, &info, NULL) && info.class->durable;
}

static int remote_call_process(struct remote *f, struct worker *w, uint64_t number, enum message_kind kind,
                               const struct service_call *call, const mesh_trace *trace)
{
    const bool durable = kind == MESSAGE_CALL && remote_server_is_durable(f, number);
    struct incoming_call *a = remote_create_incoming(f, number, durable, call);
    if (a == NULL)
        return MESH_EBUSY;
    a->plain_state = kind == MESSAGE_SYSTEM && remote_expects_plain_state(call);
    struct signal signal = {.kind = kind, .context = a, .term = call->request, .trace = trace};
    remote_attach_monitor(f, call, &signal);
    int rc = incoming_send_to_pid(f->runtime, w, number, &signal, remote_on_process_reply);
    if (rc != MESH_OK)
        remote_free_incoming(a);
    return rc;
}

bool remote_serve_process(struct remote *f, struct worker *w, uint64_t number, mesh_term message,
                          const mesh_trace *trace)
{
    struct service_call call;
    struct signal signal = {.kind = MESSAGE_INFO, .is_accepted = true, .term = message};
    int rc;
    const bool is_call = service_is_call(message, &call);
    if (is_call || service_is_system(message, &call)) {
        rc = remote_call_process(f, w, number, is_call ? MESSAGE_CALL : MESSAGE_SYSTEM, &call, is_call ? trace : NULL);
        if (rc != MESH_OK)
            remote_fail_call(f, w, &call, rc, term_nil());
    } else {
        if (mesh_match(message, "{:\"$gen_cast\", ~t}", &signal.term) == MESH_OK) {
            signal.kind = MESSAGE_CAST;
            signal.trace = trace;
            signal.term.owner = message.owner;
        }
        rc = signal_push(f->runtime, w, number, &signal);
        if (rc != MESH_OK && rc != MESH_ENOPROCESS)
            remote_discard(f->runtime, message, discard_cause_of(rc));
    }
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        clients_on_dropped(f->runtime, w, number, message);
    return rc != MESH_ENOPROCESS;
}

/* ---- requests to the name `mesh` ---- */

/* Encodes {error, Name} with the error's name in lower case, or {error, {Name, Reason}} if it has a reason. */
static int remote_put_error(mesh_buf *out, int error, mesh_term reason)
{
    char name[SERVICE_ERROR_SIZE];
    const mesh_bytes atom = service_error(error, name);
    if (error == MESH_ECRASHED || error == MESH_EINIT)
        return mesh_build(out, "{:error, {~a, ~t}}", atom, reason);
    return mesh_build(out, "{:error, ~a}", atom);
}

void remote_answer(struct incoming_call *a, int built, const mesh_buf *value)
{
    const struct service_call call = remote_service_call_of(a);
    remote_server_reply(a->remote, PIDS_MESH, &call, built, value);
    remote_free_incoming(a);
}

static void remote_on_mesh_reply(void *context, int error, const mesh_result *result)
{
    LOCAL_BUF(value);
    int built = error == MESH_OK ? mesh_build(&value, "{:ok, ~p, ~t}", &result->pid, result->value)
                                 : remote_put_error(&value, remote_late_error(error), result->value);
    remote_answer(context, built, &value);
}

static void remote_on_found(void *context, int error, const mesh_result *result)
{
    LOCAL_BUF(value);
    const int built = error == MESH_OK ? mesh_build(&value, "{:ok, ~t}", result->value)
                                       : remote_put_error(&value, error, (mesh_term){0});
    remote_answer(context, built, &value);
}

/* Starts a query by tag, or returns MESH_ENOMATCH for any other request. It checks the peer's right to the first
 * capability only, because the query decoder rejects a query that names two. */
static int remote_find(struct remote *f, mesh_bytes peer, const struct service_call *call)
{
    mesh_term query;
    mesh_bytes capability;
    const bool forwards = mesh_match(call->request, "{:find, ~t}", &query) == MESH_OK;
    if (f->ops.find == NULL || (!forwards && mesh_match(call->request, "{:find_here, ~t}", &query) != MESH_OK))
        return MESH_ENOMATCH;
    if (mesh_match(query, "%{capability: ~b}", &capability) != MESH_OK &&
        mesh_match(query, "%{capability: ~a}", &capability) != MESH_OK)
        return MESH_EINVAL;
    if (f->ops.may_call != NULL && !f->ops.may_call(f->context, peer, capability))
        return MESH_EDENIED;
    struct incoming_call *a = remote_create_incoming(f, PIDS_MESH, true, call);
    if (a == NULL)
        return MESH_EBUSY;
    const int rc = f->ops.find(f->runtime, query, forwards, remote_on_found, a);
    if (rc != MESH_OK)
        remote_free_incoming(a);
    return rc;
}

/* Calls a method on behalf of a client, as a gateway does for a public request. */
static int remote_call_as_client(struct remote *f, struct worker *w, const struct named_request *parsed,
                                 struct incoming_call *a)
{
    mesh_request to = parsed->request;
    mesh_bytes name;
    struct keys_request made;
    LOCAL_BUF(argument);
    int rc = named_request_split_method(to.payload, &name, &argument);
    if (rc != MESH_OK)
        return rc;
    to.payload = mesh_buf_term(&argument);
    rc = clients_make_request(f->runtime, &to, &parsed->who, name, parsed->key, &made);
    if (rc == MESH_OK)
        rc = call_async_on(f->runtime, w, &made.request, parsed->trace, remote_on_mesh_reply, a);
    mesh_buf_fini(&made.body);
    return rc;
}

static int remote_begin_call(struct remote *f, struct worker *w, const struct named_request *parsed,
                             struct incoming_call *a)
{
    if (named_request_has_client(parsed))
        return remote_call_as_client(f, w, parsed, a);
    if (parsed->key.data == NULL)
        return call_async_on(f->runtime, w, &parsed->request, parsed->trace, remote_on_mesh_reply, a);
    struct keys_request keyed;
    int rc = keys_make_request(&parsed->request, parsed->key, &keyed);
    if (rc == MESH_OK)
        rc = call_async_on(f->runtime, w, &keyed.request, parsed->trace, remote_on_mesh_reply, a);
    mesh_buf_fini(&keyed.body);
    return rc;
}

/* Whether a call has put its idempotency key into the init_arg, and its module is durable and ignores init_arg. */
static bool remote_refuses_key(struct remote *f, const struct named_request *parsed)
{
    const struct module *m = parsed->is_misplaced_key ? runtime_module(f->runtime, parsed->module) : NULL;
    const mesh_module *declared = m != NULL ? &module_serving(m)->declared : NULL;
    return declared != NULL && declared->durable && (declared->init == NULL || declared->ignores_init_arg);
}

/* Warns of an init_arg that looks like options. Returns MESH_EINVAL if it has an idempotency key and the module takes
 * no init_arg, because a retry would then be saved twice. */
static int remote_check_init_arg(struct remote *f, mesh_bytes peer, const struct named_request *parsed)
{
    if (parsed->misplaced.len == 0)
        return MESH_OK;
    log_limited(&f->runtime->log, &f->log_misplaced, clock_now_ns(), MESH_LOG_WARN, "options in the place of init_arg",
                log_name("peer", peer), log_name("module", mesh_str(parsed->module)),
                log_name("option", parsed->misplaced));
    return remote_refuses_key(f, parsed) ? MESH_EINVAL : MESH_OK;
}

/* Checks that the peer may make a request, and checks its init_arg. A push or a leave passes: its join was checked. */
static int remote_admit(struct remote *f, mesh_bytes peer, const struct named_request *parsed)
{
    if (parsed->op == NAMED_PUSH || parsed->op == NAMED_LEAVE)
        return MESH_OK;
    if (f->ops.may_call != NULL && !f->ops.may_call(f->context, peer, mesh_str(parsed->capability)))
        return MESH_EDENIED;
    return remote_check_init_arg(f, peer, parsed);
}

/* Starts a call, a join, a push or a leave. If it returns MESH_OK, the reply is sent when the request ends. */
static int remote_begin_request(struct remote *f, struct worker *w, mesh_bytes peer, const struct service_call *call,
                                const struct named_request *parsed)
{
    int rc = remote_admit(f, peer, parsed);
    if (rc != MESH_OK)
        return rc;
    const bool durable =
        parsed->op == NAMED_PUSH || /* a push counts as durable, because its target is not known here */
        (parsed->op != NAMED_LEAVE && runtime_is_durable(f->runtime, parsed->module, parsed->capability));
    struct incoming_call *a = remote_create_incoming(f, PIDS_MESH, durable, call);
    if (a == NULL)
        return MESH_EBUSY;
    const bool must_enter = f->ops.enter_call != NULL && (parsed->op == NAMED_CALL || parsed->op == NAMED_PUSH);
    a->delays_stop = must_enter && f->ops.enter_call(f->context);
    if (must_enter && !a->delays_stop)
        rc = MESH_ESTOPPING;
    else if (parsed->op == NAMED_CALL)
        rc = remote_begin_call(f, w, parsed, a);
    else
        rc = remote_joins_request(f, w, peer, call->request, a);
    if (rc != MESH_OK)
        remote_free_incoming(a);
    return rc;
}

/* Grants a lease: a promise to accept the client's requests for REMOTE_LEASE_MS. A client that sends only under a lease
 * switches to another node before this one stops, and so never has to guess whether a request was handled. */
static int remote_grant_lease(struct remote *f, const struct service_call *call)
{
    pthread_mutex_lock(&f->lock);
    const bool refuses = f->refuses_leases;
    if (!refuses)
        f->leased_until_ns = clock_now_ns() + REMOTE_LEASE_MS * NS_PER_MS;
    pthread_mutex_unlock(&f->lock);
    if (refuses)
        return MESH_ESTOPPING;
    LOCAL_BUF(value);
    remote_server_reply(f, PIDS_MESH, call, mesh_build(&value, ":ok"), &value);
    return MESH_OK;
}

uint64_t remote_end_leases(struct remote *f)
{
    pthread_mutex_lock(&f->lock);
    f->refuses_leases = true;
    const uint64_t until_ns = f->leased_until_ns;
    pthread_mutex_unlock(&f->lock);
    return until_ns;
}

static void remote_call_mesh(struct remote *f, struct worker *w, mesh_bytes peer, const struct service_call *call)
{
    struct named_request parsed;
    LOCAL_BUF(value);
    int rc = named_request_parse(call->request, &parsed);
    if (rc == MESH_ENOMATCH)
        rc = mesh_match(call->request, ":lease") == MESH_OK ? remote_grant_lease(f, call) : remote_find(f, peer, call);
    else if (parsed.op == NAMED_CAST)
        rc = MESH_ENOMATCH;
    else if (rc == MESH_OK)
        rc = remote_begin_request(f, w, peer, call, &parsed);
    if (rc == MESH_OK)
        return;
    int built;
    if (rc == MESH_EINVAL && parsed.bad_option.len > 0)
        built = mesh_build(&value, "{:error, {:bad_option, ~t}}", parsed.bad_option);
    else if (rc == MESH_EINVAL && remote_refuses_key(f, &parsed))
        built = mesh_build(&value, "{:error, {:misplaced_option, :key}}");
    else
        built = remote_put_error(&value, rc, (mesh_term){0});
    remote_server_reply(f, PIDS_MESH, call, built, &value);
}

/* Counts and logs a dropped message whose sender gets no reply. The log omits the content, which may be private. */
static void remote_report_dropped(struct remote *f, mesh_bytes peer, const struct named_request *parsed, int error)
{
    struct runtime *rt = f->runtime;
    mesh_bytes option = {"", 0};
    if (parsed->bad_option.len > 0)
        (void)mesh_match(parsed->bad_option, "~a", &option);
    discard_message(rt, NULL, CLASS_UNLISTED, DISCARD_CAST, discard_cause_of(error));
    log_limited(&rt->log, &f->log_dropped, clock_now_ns(), MESH_LOG_WARN, "message to the server mesh dropped",
                log_name("peer", peer), log_name("error", mesh_str(mesh_error_name(error))),
                log_name("capability", mesh_str(parsed->capability)), log_name("module", mesh_str(parsed->module)),
                log_name("option", option));
}

static void remote_cast_mesh(struct remote *f, struct worker *w, mesh_bytes peer, mesh_term message)
{
    struct named_request parsed;
    mesh_term request = term_nil();
    (void)mesh_match(message, "{:\"$gen_cast\", ~t}", &request);
    int rc = named_request_parse(request, &parsed);
    if (parsed.op != NAMED_CAST && parsed.op != NAMED_LEAVE)
        rc = MESH_ENOMATCH;
    if (rc == MESH_OK)
        rc = remote_admit(f, peer, &parsed);
    if (rc == MESH_OK && parsed.op == NAMED_LEAVE)
        rc = remote_joins_request(f, w, peer, request, NULL);
    else if (rc == MESH_OK)
        rc = call_cast_traced(f->runtime, w, &parsed.request, parsed.trace);
    if (rc != MESH_OK)
        remote_report_dropped(f, peer, &parsed, rc == MESH_EMOVED ? MESH_ENOCAPABILITY : rc);
}

void remote_serve_mesh(struct remote *f, struct worker *w, mesh_bytes peer, mesh_term message)
{
    struct service_call call;
    if (service_is_call(message, &call)) {
        remote_call_mesh(f, w, peer, &call);
    } else if (service_is_system(message, &call)) {
        LOCAL_BUF(value);
        const int built = mesh_build(&value, "{:error, {:unknown_system_msg, ~t}}", call.request);
        remote_server_reply(f, PIDS_MESH, &call, built, &value);
    } else {
        remote_cast_mesh(f, w, peer, message);
    }
}
