/* Processes of BEAM nodes as live clients: a gateway on an endpoint (mesh/endpoint.h), whose sockets are pids.
 *
 *      {join, Ref, …}     {ok, Reply} | {error, {refused, Status, Reason}} | {error, Name}
 *      {push, Ref, …}     the same
 *      {leave, Ref}       ok; also as a cast
 *
 * After its reply, the caller of a join receives {mesh_event, Ref, Name, Payload}, and at last
 * {mesh_ended, Ref, ejected | {lost, Name}}. All of these have one sender, so the link keeps their order.
 *
 * The caller chooses Ref, so that it can leave a join whose reply it has missed. The endpoint monitors the caller, and
 * the caller monitors the name `mesh` before it joins. So both sides notice the end of the link, which is the only way
 * to lose a message once it is queued there.
 *
 * A link's thread only queues a request, as a command of the endpoint. Unless noted, the functions run in the
 * endpoint's handler, which owns the joins. The first request opens the endpoint, so other nodes pay nothing. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/live/clients.h"
#include "actor/live/endpoint.h"
#include "actor/live/rooms.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/scheduler/task.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "net/remote/named_request.h"
#include "net/remote/remote_state.h"

/* One join of a remote process. The endpoint's `ended` callback frees it, some time after a leave. */
struct remote_join {
    struct hash_node by_ref, by_monitor; /* by_monitor.hash is the monitor's number itself */
    struct list in_room;
    mesh_endpoint *endpoint;
    mesh_join *handle;          /* NULL once the client has left; the join is then in no table */
    struct incoming_call *call; /* the call that asked to join, until it is answered */
    mesh_term pid, ref;         /* the client's pid and the join's reference; both point into `bytes` */
    uint8_t bytes[];
};

struct remote_join_request {
    struct endpoint_command command; /* must be first */
    struct remote *remote;
    struct incoming_call *call; /* the call to answer; NULL for a cast */
    mesh_term term;             /* an owned copy of the request; `parsed` points into it */
    struct named_request parsed;
    char peer[NAME_MAX_BYTES + 1];
};

/* ---- Joins ---- */

/* Decodes a reference into *ref, and hashes only its words, because its node name has several encodings. */
static uint64_t remote_joins_hash(const struct remote *f, mesh_term term, mesh_ref *ref)
{
    (void)mesh_match(term, "~r", ref);
    return siphash13(f->runtime->key, ref->words, ref->count * sizeof ref->words[0]);
}

/* Finds the join that a request names. A node finds only its own joins, so its rights need no second check. */
static struct remote_join *remote_joins_find(const struct remote_join_request *q)
{
    mesh_ref wanted, ref;
    struct hash_node *n =
        hash_table_find(&q->remote->joins.by_ref, remote_joins_hash(q->remote, q->parsed.ref, &wanted));
    for (; n != NULL; n = hash_table_find_next(n)) {
        struct remote_join *j = container_of(n, struct remote_join, by_ref);
        if (bytes_equal_text(service_node(j->pid), q->peer) && mesh_match(j->ref, "~r", &ref) == MESH_OK &&
            mesh_ref_equal(&ref, &wanted))
            return j;
    }
    return NULL;
}

/* Replies to a join or a push with its outcome. Runs on any thread. */
static void remote_joins_answer(struct incoming_call *call, mesh_outcome outcome)
{
    char name[SERVICE_ERROR_SIZE];
    LOCAL_BUF(value);
    int built;
    if (outcome.error != MESH_OK)
        built = mesh_build(&value, "{:error, ~a}", service_error(outcome.error, name));
    else if (!outcome.refused)
        built = mesh_build(&value, "{:ok, ~t}", outcome.value);
    else if (outcome.status != 0)
        built = mesh_build(&value, "{:error, {:refused, ~u, ~t}}", outcome.status, outcome.value);
    else
        built = mesh_build(&value, "{:error, {:refused, nil, ~t}}", outcome.value);
    remote_answer(call, built, &value);
}

static void remote_joins_demonitor(mesh_endpoint *e, uint64_t number)
{
    mesh_ref monitor;
    runtime_make_ref(e->runtime, number, &monitor);
    (void)signal_demonitor(e->self, &monitor);
}

/* Ends a join without a notice to the client. A join that is not answered yet fails with `outcome`. */
static void remote_joins_leave(struct remote *f, struct remote_join *j, mesh_outcome outcome)
{
    assert(j->handle != NULL);
    if (j->call != NULL)
        remote_joins_answer(j->call, outcome);
    else
        list_unlink(&j->in_room);
    rooms_remove(&f->joins.by_ref, &j->by_ref);
    rooms_remove(&f->joins.by_monitor, &j->by_monitor);
    remote_joins_demonitor(j->endpoint, j->by_monitor.hash);
    endpoint_leave(j->handle);
    j->handle = NULL;
}

/* Ends an accepted join, and tells the client even if the link is full. The client hears that it is ejected if error is
 * MESH_OK, and otherwise that the join is lost. */
static void remote_joins_end(struct remote *f, struct remote_join *j, int error)
{
    char name[SERVICE_ERROR_SIZE];
    LOCAL_BUF(notice);
    const int built = error == MESH_OK
                          ? mesh_build(&notice, "{:mesh_ended, ~t, :ejected}", j->ref)
                          : mesh_build(&notice, "{:mesh_ended, ~t, {:lost, ~a}}", j->ref, service_error(error, name));
    if (built != MESH_OK)
        abort(); /* the notice must not be lost, and only a total lack of memory can prevent so small a message */
    service_send(&f->service, service_node(j->pid), PIDS_MESH, j->pid, MESH_OK, &notice);
    remote_joins_leave(f, j, (mesh_outcome){.error = error});
}

/* ---- Callbacks of the endpoint. A room is the list of its accepted joins ---- */

/* Returns MESH_OK if a message for a client was built and may be sent. */
static int remote_joins_admit(struct remote *f, const struct remote_join *j, int built, const mesh_buf *message)
{
    if (built == MESH_OK && message->len > f->runtime->options.max_message)
        return limit_refuse(f->runtime->limits, LIMIT_ENDPOINT_QUEUE, MESH_ETOOBIG);
    if (built == MESH_OK && !signal_link_admits(f->runtime, service_node(j->pid), message->len, SEND_ACCEPTED))
        return limit_refuse(f->runtime->limits, LIMIT_ENDPOINT_QUEUE, MESH_EBUSY);
    return built;
}

static void remote_joins_on_joined(void *context, void *client, void **room, mesh_term reply)
{
    struct remote *f = context;
    struct remote_join *j = client;
    LOCAL_BUF(value);
    if (*room == NULL)
        list_init(*room = must_calloc(1, sizeof(struct list)));
    if (j->handle == NULL)
        return;
    const int rc = remote_joins_admit(f, j, mesh_build(&value, "{:ok, ~t}", reply), &value);
    if (rc != MESH_OK) {
        remote_joins_leave(f, j, (mesh_outcome){.error = rc});
        return;
    }
    remote_answer(j->call, MESH_OK, &value);
    j->call = NULL;
    list_append(*room, &j->in_room);
}

static void remote_joins_on_message(void *context, void *client, mesh_bytes name, mesh_term payload)
{
    struct remote *f = context;
    struct remote_join *j = client;
    LOCAL_BUF(event);
    if (j->handle == NULL)
        return;
    const int rc =
        remote_joins_admit(f, j, mesh_build(&event, "{:mesh_event, ~t, ~b, ~t}", j->ref, name, payload), &event);
    if (rc == MESH_OK) {
        service_send(&f->service, service_node(j->pid), PIDS_MESH, j->pid, MESH_OK, &event);
    } else {
        atomic_fetch_add_explicit(&clients_of(f->runtime)->lost, 1, memory_order_relaxed);
        remote_joins_end(f, j, rc);
    }
}

static void remote_joins_on_broadcast(void *context, void *room, mesh_bytes name, mesh_term payload)
{
    struct list *members = room;
    LIST_FOR_EACH_SAFE (struct remote_join, j, members, in_room)
        remote_joins_on_message(context, j, name, payload);
}

static void remote_joins_on_ended(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome)
{
    struct remote_join *j = client;
    if (j->handle != NULL && j->call != NULL)
        remote_joins_leave(context, j, *outcome);
    else if (j->handle != NULL)
        remote_joins_end(context, j, how == MESH_JOIN_EJECTED ? MESH_OK : outcome->error);
    free(j);
}

static void remote_joins_on_emptied(void *context, void *room)
{
    (void)context;
    free(room);
}

/* Ends the join of a client that has exited, or whose link has ended. */
static void remote_joins_on_down(void *context, uint64_t monitor)
{
    struct remote *f = context;
    struct hash_node *n = hash_table_find(&f->joins.by_monitor, monitor);
    if (n != NULL)
        remote_joins_leave(f, container_of(n, struct remote_join, by_monitor), (mesh_outcome){.error = MESH_ELOST});
}

/* ---- Requests ---- */

static struct remote_join *remote_joins_create(mesh_endpoint *e, const struct remote_join_request *q)
{
    const mesh_term pid = remote_service_call_of(q->call).from, ref = q->parsed.ref;
    struct remote_join *j = must_calloc(1, sizeof *j + pid.len + ref.len);
    j->by_ref.hash = remote_joins_hash(q->remote, ref, &(mesh_ref){.count = 0});
    j->endpoint = e;
    j->call = q->call;
    j->pid = (mesh_term){.data = memcpy(j->bytes, pid.data, pid.len), .len = pid.len};
    j->ref = (mesh_term){.data = memcpy(j->bytes + pid.len, ref.data, ref.len), .len = ref.len};
    return j;
}

static int remote_joins_add(mesh_endpoint *e, const struct remote_join_request *q)
{
    struct remote *f = q->remote;
    mesh_pid pid;
    mesh_ref monitor;
    if (mesh_match(remote_service_call_of(q->call).from, "~p", &pid) != MESH_OK || strcmp(pid.node, q->peer) != 0)
        return MESH_EINVAL;
    if (f->joins.by_ref.count >= f->limits.joins)
        return limit_refuse(f->runtime->limits, LIMIT_BEAM_JOINS, MESH_ELIMIT);
    if (!signal_link_admits(f->runtime, mesh_str(q->peer), 0, SEND_ACCEPTED))
        return limit_refuse(f->runtime->limits, LIMIT_ENDPOINT_QUEUE, MESH_EBUSY);
    int rc = signal_monitor(e->self, &pid, &monitor);
    if (rc != MESH_OK)
        return rc;
    struct remote_join *j = remote_joins_create(e, q);
    j->by_monitor.hash = runtime_ref_number(f->runtime, &monitor);
    rc = endpoint_join(e, &q->parsed.request, &q->parsed.who, j, &j->handle);
    if (rc != MESH_OK) {
        remote_joins_demonitor(e, j->by_monitor.hash);
        free(j);
        return rc;
    }
    hash_table_must_add(&f->joins.by_ref, &j->by_ref);
    hash_table_must_add(&f->joins.by_monitor, &j->by_monitor);
    assert(f->joins.by_ref.count == f->joins.by_monitor.count);
    return MESH_OK;
}

/* Replies to a push with the process's result. Runs on any worker. */
static void remote_joins_on_pushed(void *context, int error, const mesh_result *result)
{
    remote_joins_answer(context, error == MESH_OK ? clients_read_outcome(result->value)
                                                  : (mesh_outcome){.error = remote_late_error(error)});
}

/* Frees a request, on any thread. Answers its call, unless a join or a push has taken that over (rc is MESH_OK). */
static void remote_joins_finish(struct remote_join_request *q, int rc)
{
    LOCAL_BUF(ok);
    if (q->call != NULL && q->parsed.op == NAMED_LEAVE)
        remote_answer(q->call, mesh_build(&ok, ":ok"), &ok);
    else if (q->call != NULL && rc != MESH_OK)
        remote_joins_answer(q->call, (mesh_outcome){.error = rc});
    atomic_fetch_sub_explicit(&q->remote->joins.queued, 1, memory_order_relaxed);
    mesh_term_release(&q->term);
    free(q);
}

static void remote_joins_run(mesh_endpoint *e, struct endpoint_command *command)
{
    struct remote_join_request *q = (struct remote_join_request *)command;
    const struct named_request *parsed = &q->parsed;
    struct remote_join *j = remote_joins_find(q);
    int rc = MESH_ENOPROCESS;
    if (parsed->op == NAMED_JOIN)
        rc = j == NULL ? remote_joins_add(e, q) : MESH_EEXISTS;
    else if (parsed->op == NAMED_PUSH && j != NULL)
        rc = endpoint_push(j->handle, parsed->name, parsed->request.payload, parsed->request.timeout_ms,
                           remote_joins_on_pushed, q->call);
    else if (j != NULL)
        remote_joins_leave(q->remote, j, (mesh_outcome){.error = MESH_ENOPROCESS});
    remote_joins_finish(q, rc);
}

/* ---- Opening the endpoint, on a link's thread and in a task ---- */

/* Passes the waiting requests to the new endpoint, or fails them with rc if it is NULL. The lock keeps later requests
 * behind them. */
static void remote_joins_end_opening(struct remote_joins *joins, mesh_endpoint *e, int rc)
{
    pthread_mutex_lock(&joins->lock);
    assert(joins->is_opening);
    *joins->last = NULL;
    for (struct endpoint_command *next, *command = joins->waiting; command != NULL; command = next) {
        next = command->next;
        if (e == NULL || !endpoint_submit(e, command))
            remote_joins_finish((struct remote_join_request *)command, e == NULL ? rc : MESH_ESTOPPING);
    }
    joins->last = &joins->waiting;
    joins->endpoint = e;
    joins->is_opening = false;
    pthread_mutex_unlock(&joins->lock);
}

static int remote_joins_open(mesh_node *node, void *context)
{
    struct remote *f = context;
    const mesh_endpoint_options options = {.size = sizeof options,
                                           .context = f,
                                           .joined = remote_joins_on_joined,
                                           .broadcast = remote_joins_on_broadcast,
                                           .message = remote_joins_on_message,
                                           .ended = remote_joins_on_ended,
                                           .emptied = remote_joins_on_emptied};
    mesh_endpoint *e = NULL;
    (void)node;
    if (f->joins.endpoint != NULL) /* the previous endpoint's process has been ended by an exit signal */
        endpoint_close(f->joins.endpoint);
    const int rc = endpoint_open(f->runtime, &options, remote_joins_on_down, &e);
    remote_joins_end_opening(&f->joins, e, rc);
    return MESH_OK;
}

static bool remote_joins_submit(struct remote *f, struct worker *w, struct endpoint_command *command)
{
    struct remote_joins *joins = &f->joins;
    pthread_mutex_lock(&joins->lock);
    const bool is_submitted =
        !joins->is_opening && joins->endpoint != NULL && endpoint_submit_on(joins->endpoint, w, command);
    if (!is_submitted && !joins->is_opening)
        joins->is_opening = task_start_unless_stopping(f->runtime, w, remote_joins_open, f);
    const bool waits = joins->is_opening;
    if (waits) {
        *joins->last = command;
        joins->last = &command->next;
    }
    pthread_mutex_unlock(&joins->lock);
    return is_submitted || waits;
}

/* The limit of the queue leaves room for all calls, which include joins and pushes, and for every client to leave. */
int remote_joins_request(struct remote *f, struct worker *w, mesh_bytes peer, mesh_term request,
                         struct incoming_call *call)
{
    if (atomic_load_explicit(&f->joins.queued, memory_order_relaxed) >= f->limits.calls + f->limits.joins)
        return limit_refuse(f->runtime->limits, LIMIT_BEAM_JOINS, MESH_EBUSY);
    struct remote_join_request *q = must_calloc(1, sizeof *q);
    q->command.run = remote_joins_run;
    q->remote = f;
    q->call = call;
    bytes_to_text(q->peer, peer);
    int rc = mesh_term_keep(request, &q->term);
    if (rc == MESH_OK)
        rc = named_request_parse(q->term, &q->parsed);
    if (rc != MESH_OK) {
        mesh_term_release(&q->term);
        free(q);
        return rc;
    }
    atomic_fetch_add_explicit(&f->joins.queued, 1, memory_order_relaxed);
    if (!remote_joins_submit(f, w, &q->command))
        remote_joins_finish(q, MESH_ESTOPPING);
    return MESH_OK;
}

void remote_joins_init(struct remote *f)
{
    pthread_mutex_init(&f->joins.lock, NULL);
    f->joins.last = &f->joins.waiting;
}

void remote_joins_fini(struct remote *f)
{
    if (f->joins.endpoint != NULL)
        endpoint_close(f->joins.endpoint);
    hash_table_fini(&f->joins.by_ref, NULL);
    hash_table_fini(&f->joins.by_monitor, NULL);
    pthread_mutex_destroy(&f->joins.lock);
}
