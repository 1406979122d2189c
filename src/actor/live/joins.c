/* The joins of an endpoint, and the streams that serve them: see endpoint.h.
 *
 * A room follows one stream at a time. An acceptance from another stream makes its current joins lost.
 *
 * Unless noted, the static functions run in the endpoint's handler. */
#include "actor/live/joins.h"

#include <stdlib.h>

#include "actor/live/clients.h"
#include "actor/live/endpoint.h"
#include "actor/live/rooms.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"

enum { JOINS_ACCEPTANCE_MS = 5000 }; /* the longest time between the reply to a join and its acceptance */

enum joins_state { JOIN_PENDING, JOIN_ACCEPTED, JOIN_ENDED };

struct mesh_join {
    struct hash_node hashed; /* the node in e->joins, whose hash is the client's id; must be the first member */
    struct list link;        /* the link in e->pending, in its room's `joins`, or in e->ended */
    struct endpoint_command leave;
    mesh_endpoint *endpoint;
    struct endpoint_room *room;
    void *client;
    uint64_t deadline_ns; /* when a pending join times out; 0 for never */
    /* An enum joins_state. Its release pairs with the acquire in endpoint_push, which then reads `room`. */
    _Atomic uint8_t state;
};

/* ---- The end of joins ---- */

static mesh_join *joins_find(mesh_endpoint *e, uint64_t id)
{
    return (mesh_join *)hash_table_find(&e->joins, id);
}

static bool joins_is_in_state(const mesh_join *join, enum joins_state state)
{
    return join != NULL && atomic_load_explicit(&join->state, memory_order_acquire) == state;
}

static void joins_close_stream(mesh_endpoint *e, struct endpoint_room *room)
{
    mesh_ref monitor;
    runtime_make_ref(e->runtime, room->by_monitor.hash, &monitor);
    (void)signal_demonitor(e->self, &monitor);
    rooms_remove(&e->streams, &room->by_stream);
    rooms_remove(&e->monitors, &room->by_monitor);
    e->options.emptied(e->options.context, room->context);
    room->context = NULL;
    mesh_term_release(&room->presence);
}

/* Ends a join, and calls the callback `ended`. is_listed says that the process may still list the client, and so must
 * be sent a leave. */
static void joins_end(mesh_endpoint *e, mesh_join *join, mesh_join_end how, mesh_outcome outcome, bool is_listed)
{
    const bool was_accepted = joins_is_in_state(join, JOIN_ACCEPTED);
    atomic_store_explicit(&join->state, JOIN_ENDED, memory_order_release);
    atomic_fetch_sub_explicit(&e->unanswered, !was_accepted, memory_order_relaxed);
    if (how == MESH_JOIN_LOST && !e->is_closing)
        atomic_fetch_add_explicit(&clients_of(e->runtime)->lost, 1, memory_order_relaxed);
    rooms_remove(&e->joins, &join->hashed);
    list_unlink(&join->link);
    list_append(&e->ended, &join->link);
    if (is_listed && !e->is_closing)
        rooms_add_leave(e, join->room, join->hashed.hash);
    e->options.ended(e->options.context, join->client, how, &outcome);
    if (was_accepted && list_is_empty(&join->room->joins))
        joins_close_stream(e, join->room);
}

static mesh_outcome joins_failure(int error)
{
    return (mesh_outcome){.error = error, .value = term_nil()};
}

static void joins_lose_all(mesh_endpoint *e, struct list *joins, int error)
{
    while (!list_is_empty(joins))
        joins_end(e, container_of(joins->next, mesh_join, link), MESH_JOIN_LOST, joins_failure(error), true);
}

static void joins_lose_streams(mesh_endpoint *e, int error)
{
    for (struct hash_node *n = NULL; (n = hash_table_iterate(&e->rooms, n)) != NULL;)
        joins_lose_all(e, &container_of(n, struct endpoint_room, by_address)->joins, error);
}

void joins_on_gap(mesh_endpoint *e, uint64_t stream)
{
    struct endpoint_room *room = rooms_of_stream(e, stream);
    if (stream == 0)
        joins_lose_streams(e, MESH_ELOST);
    else if (room != NULL)
        joins_lose_all(e, &room->joins, MESH_ELOST);
}

void joins_on_tick(mesh_endpoint *e)
{
    const uint64_t now_ns = clock_now_ns();
    LIST_FOR_EACH_SAFE (mesh_join, join, &e->pending, link)
        if (join->deadline_ns != 0 && join->deadline_ns < now_ns)
            joins_end(e, join, MESH_JOIN_REFUSED, joins_failure(MESH_ETIMEOUT), true);
    list_prepend_all(&e->leaving, &e->retrying);
}

void joins_end_all(mesh_endpoint *e)
{
    joins_lose_all(e, &e->pending, MESH_ESTOPPING);
    joins_lose_streams(e, MESH_ESTOPPING);
}

void joins_fini(mesh_endpoint *e)
{
    LIST_FOR_EACH_SAFE (mesh_join, join, &e->ended, link)
        free(join);
    hash_table_fini(&e->joins, NULL);
    hash_table_fini(&e->streams, NULL);
    hash_table_fini(&e->monitors, NULL);
    hash_table_fini(&e->rooms, rooms_free);
}

/* ---- The stream ---- */

static void joins_on_failed_check(mesh_endpoint *e, uint64_t number, int error)
{
    mesh_join *join = joins_find(e, number);
    if (joins_is_in_state(join, JOIN_PENDING))
        joins_end(e, join, MESH_JOIN_REFUSED, joins_failure(error), true);
    else
        joins_on_gap(e, number);
}

/* Handles the outcome of joins_check. As a command, it can overtake the mailbox. So a failure is queued behind the
 * stream's messages, one of which may eject the client. */
static void joins_on_checked(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    LOCAL_BUF(failure);
    if (call->error != MESH_OK &&
        (mesh_build(&failure, "{:failed, ~u, ~i}", call->number, call->error) != MESH_OK ||
         signal_send(e->runtime, e->pid.number,
                     &(struct signal){.kind = MESSAGE_INFO, .term = mesh_buf_term(&failure)}) != MESH_OK))
        joins_on_failed_check(e, call->number, call->error);
    rooms_finish_call(e, call);
}

/* Asks the process whether it still has the stream or the client with this number. */
static void joins_check(mesh_endpoint *e, struct endpoint_room *room, uint64_t number)
{
    struct rooms_call *call = rooms_create_call(e, joins_on_checked);
    LOCAL_BUF(body);
    call->number = number;
    const int rc = mesh_build(&body, "{:check, ~u}", call->number);
    rooms_send(e, call, room, rc, mesh_buf_term(&body));
}

static int joins_open_stream(mesh_endpoint *e, struct endpoint_room *room, uint64_t stream, const mesh_pid *process)
{
    mesh_ref monitor;
    joins_lose_all(e, &room->joins, MESH_ENOPROCESS);
    const int rc = signal_monitor(e->self, process, &monitor);
    if (rc != MESH_OK)
        return rc;
    room->by_stream.hash = stream;
    room->by_monitor.hash = runtime_ref_number(e->runtime, &monitor);
    hash_table_must_add(&e->streams, &room->by_stream);
    hash_table_must_add(&e->monitors, &room->by_monitor);
    if (runtime_number(e->runtime, process) == 0) /* the link may have ended before there was a monitor */
        joins_check(e, room, stream);
    return MESH_OK;
}

/* Sends another leave for a join that was accepted after it was given up, since the first leave may have overtaken the
 * join. */
static void joins_leave_again(mesh_endpoint *e, uint64_t id, mesh_term address)
{
    mesh_bytes capability, module, name;
    if (mesh_match(address, "{~b, ~b, ~b}", &capability, &module, &name) != MESH_OK ||
        capability.len >= MESH_NAME_SIZE || module.len >= MESH_NAME_SIZE || name.len - 1 >= MESH_ID_MAX)
        return;
    struct endpoint_room *room = rooms_intern(e, rooms_create(e, capability, module, name));
    rooms_add_leave(e, room, id);
    rooms_release(e, room);
}

/* Handles the acceptance of a join. It opens the stream whatever its message number is, since no client here needs the
 * earlier messages. */
static void joins_on_joined(mesh_endpoint *e, uint64_t stream, uint64_t number, mesh_term body)
{
    uint64_t id;
    mesh_pid process;
    mesh_term address, reply;
    if (mesh_match(body, "{:joined, ~u, ~p, ~t, ~t}", &id, &process, &address, &reply) != MESH_OK)
        return;
    mesh_join *join = joins_find(e, id);
    const struct endpoint_room *open = rooms_of_stream(e, stream);
    if (join == NULL)
        joins_leave_again(e, id, address);
    if (!joins_is_in_state(join, JOIN_PENDING) || (open != NULL && open != join->room))
        return;
    const int rc = open == NULL ? joins_open_stream(e, join->room, stream, &process) : MESH_OK;
    if (rc != MESH_OK) {
        joins_end(e, join, MESH_JOIN_REFUSED, joins_failure(rc), true);
        return;
    }
    join->room->next = number + 1;
    list_unlink(&join->link);
    list_append(&join->room->joins, &join->link);
    atomic_store_explicit(&join->state, JOIN_ACCEPTED, memory_order_release);
    atomic_fetch_sub_explicit(&e->unanswered, 1, memory_order_relaxed);
    e->options.joined(e->options.context, join->client, &join->room->context, reply);
}

/* Passes an event to the client `id`, or to all if that is 0. `room` is the room of the event's stream, or NULL. */
static void joins_on_event(mesh_endpoint *e, struct endpoint_room *room, uint64_t id, mesh_bytes name,
                           mesh_term payload)
{
    const mesh_join *join = id != 0 ? joins_find(e, id) : NULL;
    if (room == NULL || (id != 0 && (!joins_is_in_state(join, JOIN_ACCEPTED) || join->room != room)))
        return;
    atomic_fetch_add_explicit(&clients_of(e->runtime)->messages, 1, memory_order_relaxed);
    if (join != NULL)
        e->options.message(e->options.context, join->client, name, payload);
    else
        e->options.broadcast(e->options.context, room->context, name, payload);
}

/* Sends presence_state to a client. If state.data is NULL, the state that the room has kept is sent. That state is
 * missing only if all of the room's joins have ended since it arrived. */
static void joins_on_presence(mesh_endpoint *e, struct endpoint_room *room, uint64_t id, mesh_term state)
{
    if (room == NULL)
        return;
    if (state.data != NULL) {
        mesh_term_release(&room->presence);
        (void)mesh_term_keep(state, &room->presence);
    }
    if (room->presence.data != NULL)
        joins_on_event(e, room, id, mesh_str("presence_state"), room->presence);
    else
        joins_lose_all(e, &room->joins, MESH_ELOST);
}

static void joins_on_ended(mesh_endpoint *e, struct endpoint_room *room, uint64_t id, int error)
{
    mesh_join *join = joins_find(e, id);
    mesh_outcome outcome = joins_failure(error);
    outcome.refused = error == MESH_OK && joins_is_in_state(join, JOIN_PENDING);
    if (id == 0 && room != NULL)
        joins_lose_all(e, &room->joins, MESH_ELOST);
    else if (joins_is_in_state(join, JOIN_PENDING))
        joins_end(e, join, MESH_JOIN_REFUSED, outcome, false);
    else if (join != NULL)
        joins_end(e, join, error == MESH_OK ? MESH_JOIN_EJECTED : MESH_JOIN_LOST, outcome, false);
}

static void joins_on_down(mesh_endpoint *e, mesh_term message)
{
    mesh_ref monitor;
    mesh_term reason;
    if (mesh_match(message, "{:DOWN, ~r, :process, _, ~t}", &monitor, &reason) != MESH_OK)
        return;
    const uint64_t number = runtime_ref_number(e->runtime, &monitor);
    struct hash_node *n = hash_table_find(&e->monitors, number);
    if (n != NULL)
        joins_lose_all(e, &container_of(n, struct endpoint_room, by_monitor)->joins,
                       mesh_match(reason, ":noconnection") == MESH_OK ? MESH_ELOST : MESH_ENOPROCESS);
    else if (e->on_down != NULL)
        e->on_down(e->options.context, number);
}

void joins_on_message(mesh_endpoint *e, mesh_term message)
{
    uint64_t stream, number, id;
    mesh_term body, payload;
    mesh_bytes name;
    int error;
    if (mesh_match(message, "{~u, ~u, ~t}", &stream, &number, &body) != MESH_OK || stream == 0) {
        if (mesh_match(message, "{:failed, ~u, ~i}", &number, &error) == MESH_OK)
            joins_on_failed_check(e, number, error);
        else
            joins_on_down(e, message);
        return;
    }
    struct endpoint_room *room = rooms_of_stream(e, stream);
    if (room != NULL && room->next++ != number) {
        joins_lose_all(e, &room->joins, MESH_ELOST);
        room = NULL;
    }
    if (mesh_match(body, "{:event, ~u, ~b, ~t}", &id, &name, &payload) == MESH_OK)
        joins_on_event(e, room, id, name, payload);
    else if (mesh_match(body, "{:ended, ~u, ~i}", &id, &error) == MESH_OK)
        joins_on_ended(e, room, id, error);
    else if (mesh_match(body, "{:presence, ~u, ~t}", &id, &payload) == MESH_OK)
        joins_on_presence(e, room, id, payload);
    else if (mesh_match(body, "{:presence, ~u}", &id) == MESH_OK)
        joins_on_presence(e, room, id, (mesh_term){0});
    else
        joins_on_joined(e, stream, number, body);
}

/* ---- Joining, pushing and leaving ---- */

/* Waits for the stream's message that accepts a join. No later message need reveal its loss, so even a join without a
 * timeout gets a deadline. */
static void joins_await_acceptance(mesh_endpoint *e, mesh_join *join, bool is_late)
{
    if (join->deadline_ns == 0)
        join->deadline_ns = dispatch_deadline_ns(clock_now_ns(), JOINS_ACCEPTANCE_MS, 0);
    if (is_late)
        joins_check(e, join->room, join->hashed.hash);
}

/* Handles the reply to the call for a join. An acceptance comes through the stream, so the reply matters only if the
 * call is refused or fails. */
static void joins_on_answered(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    mesh_join *join = joins_find(e, call->number);
    mesh_term value = term_nil();
    if (joins_is_in_state(join, JOIN_PENDING) && call->error != MESH_OK) {
        const bool is_unknown =
            call->error == MESH_ETIMEOUT || call->error == MESH_ELOST || call->error == MESH_ENOREPLY;
        joins_end(e, join, MESH_JOIN_REFUSED, joins_failure(call->error), is_unknown);
    } else if (joins_is_in_state(join, JOIN_PENDING) && !clients_is_acceptance(call->reply, &value)) {
        mesh_outcome refusal = clients_read_outcome(call->reply);
        refusal.refused = true;
        joins_end(e, join, MESH_JOIN_REFUSED, refusal, false);
    } else if (joins_is_in_state(join, JOIN_PENDING)) {
        joins_await_acceptance(e, join, mesh_match(value, ":late") == MESH_OK);
    }
    rooms_finish_call(e, call);
}

static void joins_on_join(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    mesh_join *join = call->join;
    int rc = e->is_closing ? MESH_ESTOPPING : MESH_OK;
    join->room = rooms_intern(e, join->room);
    hash_table_must_add(&e->joins, &join->hashed);
    list_append(&e->pending, &join->link);
    if (rc == MESH_OK)
        rooms_send_leaves(e); /* so that the process sees a client leave before it joins again */
    if (e->leaves >= ROOMS_LEAVES_MAX)
        rc = limit_refuse(e->runtime->limits, LIMIT_UNANSWERED_JOINS, MESH_EBUSY);
    call->command.run = joins_on_answered;
    tracing_set_here(tracing_from_copy(&call->trace));
    rooms_send(e, call, join->room, rc, call->body);
    tracing_set_here(NULL);
}

static void joins_on_leave(mesh_endpoint *e, struct endpoint_command *command)
{
    mesh_join *join = container_of(command, mesh_join, leave);
    if (!joins_is_in_state(join, JOIN_ENDED))
        joins_end(e, join, MESH_JOIN_LEFT, joins_failure(MESH_OK), true);
    list_unlink(&join->link);
    rooms_release(e, join->room);
    free(join);
}

/* Builds the body of the call for a join. Runs on any thread. */
static int joins_build(struct rooms_call *call, const mesh_request *to, const mesh_identity *who)
{
    LOCAL_BUF(client);
    LOCAL_BUF(body);
    int rc = clients_put_client(&client, call->number, who);
    if (rc == MESH_OK)
        rc = mesh_build(&body, "{:join, ~t, ~t, ~p}", mesh_buf_term(&client), term_or_nil(to->payload),
                        &call->endpoint->pid);
    if (rc == MESH_OK)
        rc = clients_check_size(call->endpoint->runtime, mesh_buf_term(&body));
    if (rc == MESH_OK)
        rc = mesh_term_keep(mesh_buf_term(&body), &call->body);
    if (rc == MESH_OK && to->init_arg.data != NULL)
        rc = mesh_term_keep(to->init_arg, &call->init_arg);
    return rc;
}

/* Creates a join and passes it to the endpoint, on any thread. *join is set first, because a callback may run before
 * this function returns. */
static int joins_submit(struct rooms_call *call, const mesh_request *to, void *client, mesh_join **join)
{
    mesh_endpoint *e = call->endpoint;
    mesh_join *before = *join, *made = must_calloc(1, sizeof *made);
    made->hashed.hash = call->number;
    made->leave.run = joins_on_leave;
    made->endpoint = e;
    made->room = rooms_create(e, mesh_str(to->capability), mesh_str(to->module), to->id);
    made->client = client;
    made->deadline_ns = dispatch_deadline_ns(clock_now_ns(), to->timeout_ms, 0);
    call->timeout_ms = to->timeout_ms;
    call->trace = tracing_keep(tracing_here());
    *join = call->join = made;
    if (endpoint_submit(e, &call->command))
        return MESH_OK;
    *join = before;
    free(made->room);
    free(made);
    return MESH_ESTOPPING;
}

int endpoint_join(mesh_endpoint *e, const mesh_request *to, const mesh_identity *who, void *client, mesh_join **join)
{
    struct rooms_call *call = rooms_create_call(e, joins_on_join);
    int rc = MESH_OK;
    call->number = atomic_fetch_add_explicit(&e->last_id, 1, memory_order_relaxed) + 1;
    if (atomic_fetch_add_explicit(&e->unanswered, 1, memory_order_relaxed) >= clients_of(e->runtime)->max_unanswered)
        rc = limit_refuse(e->runtime->limits, LIMIT_UNANSWERED_JOINS, MESH_EBUSY);
    if (rc == MESH_OK)
        rc = joins_build(call, to, who);
    if (rc == MESH_OK)
        rc = joins_submit(call, to, client, join);
    if (rc != MESH_OK) {
        atomic_fetch_sub_explicit(&e->unanswered, 1, memory_order_relaxed);
        rooms_free_call(call);
    }
    return rc;
}

int endpoint_push(mesh_join *join, mesh_bytes name, mesh_term payload, uint32_t timeout_ms, mesh_done_fn done,
                  void *context)
{
    struct runtime *rt = join->endpoint->runtime;
    if (!joins_is_in_state(join, JOIN_ACCEPTED))
        return MESH_ENOPROCESS;
    LOCAL_BUF(body);
    int rc = mesh_build(&body, "{:event, ~u, ~b, ~t}", join->hashed.hash, name, payload);
    if (rc == MESH_OK)
        rc = clients_check_size(rt, mesh_buf_term(&body));
    if (rc == MESH_OK) {
        const mesh_request request = rooms_request_to(join->room, mesh_buf_term(&body), timeout_ms);
        rc = rooms_call_async(rt, &request, done, context);
    }
    return rc;
}

/* If the endpoint has already closed, the command is not run, and endpoint_close frees the join. */
void endpoint_leave(mesh_join *join)
{
    (void)endpoint_submit(join->endpoint, &join->leave);
}

mesh_endpoint *endpoint_of(const mesh_join *join)
{
    return join->endpoint;
}
