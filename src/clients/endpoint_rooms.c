/* The joins and rooms of an endpoint, and its calls to their processes: see endpoint.h.
 *
 * A room here is an address, with the stream of the life that has accepted its current joins. An acceptance from
 * another stream makes those lost. The room keeps the ids that its process must be told have left, and sends them in
 * batches.
 *
 * Unless noted, the functions run in the endpoint's handler. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/container_of.h"
#include "base/limits.h"
#include "base/load.h"
#include "clients/clients.h"
#include "clients/endpoint.h"
#include "runtime/call_async.h"
#include "runtime/dispatch.h"
#include "runtime/runtime.h"
#include "runtime/signals.h"
#include "term/nil.h"

enum {
    ROOMS_BATCH_BYTES = 512,     /* of ids in one leave; any node's max_message allows it */
    ROOMS_LEAVES_IN_FLIGHT = 16, /* calls for one room, so that its mailbox stays open to others */
    ROOMS_LEAVES_MAX = 1 << 20,  /* unconfirmed leaves, at which the endpoint refuses joins */
};

struct endpoint_room {
    struct hash_node by_address, by_stream, by_monitor; /* the hashes of the last two are the keys */
    struct list joins;                                  /* accepted; the stream is open while there are any */
    struct list due;                                    /* in `leaving` or `retrying`, with a reference */
    void *context;                                      /* the gateway's */
    uint64_t next;                                      /* the number of the stream's next message */
    mesh_buf *left;                                     /* ids to send, of 8 bytes each; or NULL */
    uint32_t refs;                                      /* its joins until they are left, and its calls */
    uint16_t leaves_in_flight;
    uint16_t module_at, id_at, len;
    char names[]; /* the capability and the module, each with its NUL, and the id. Constant */
};

enum rooms_join_state { JOIN_PENDING, JOIN_ACCEPTED, JOIN_ENDED };

struct mesh_join {
    struct hash_node hashed; /* first; the hash is the id */
    struct list link;        /* in `pending`, its room or `ended` */
    struct endpoint_command leave;
    mesh_endpoint *endpoint;
    struct endpoint_room *room;
    void *client;
    uint64_t deadline_ns;  /* 0: none */
    _Atomic uint8_t state; /* release; pairs with the acquire in endpoint_push, which then reads `room` */
};

/* A call to a room's process. Its outcome comes back as a command. */
struct rooms_call {
    struct endpoint_command command; /* first */
    mesh_endpoint *endpoint;
    struct endpoint_room *room;
    uint64_t number; /* the id of a join, or what is checked */
    mesh_join *join; /* until the call is sent */
    uint32_t timeout_ms;
    int error;
    mesh_term body, init_arg, reply; /* owned */
};

/* ---- Rooms ---- */

/* Any thread. */
static struct endpoint_room *rooms_create(mesh_endpoint *e, mesh_bytes capability, mesh_bytes module, mesh_bytes id)
{
    const size_t module_at = capability.len + 1, id_at = module_at + module.len + 1, len = id_at + id.len;
    struct endpoint_room *room = must_calloc(1, sizeof *room + len);
    memcpy(room->names, capability.data, capability.len);
    memcpy(room->names + module_at, module.data, module.len);
    memcpy(room->names + id_at, id.data, id.len);
    room->module_at = (uint16_t)module_at;
    room->id_at = (uint16_t)id_at;
    room->len = (uint16_t)len;
    room->by_address.hash = siphash13(e->runtime->key, room->names, len);
    list_init(&room->joins);
    return room;
}

/* Returns a reference to the room with the address of `made`, which is consumed. */
static struct endpoint_room *rooms_intern(mesh_endpoint *e, struct endpoint_room *made)
{
    for (struct hash_node *n = hash_table_find(&e->rooms, made->by_address.hash); n != NULL;
         n = hash_table_find_next(n)) {
        struct endpoint_room *room = container_of(n, struct endpoint_room, by_address);
        if (room->len == made->len && memcmp(room->names, made->names, made->len) == 0) {
            free(made);
            room->refs++;
            return room;
        }
    }
    hash_table_must_add(&e->rooms, &made->by_address);
    made->refs = 1;
    return made;
}

static void rooms_free_left(struct endpoint_room *room)
{
    if (room->left != NULL)
        mesh_buf_fini(room->left);
    free(room->left);
    room->left = NULL;
}

static void rooms_free(struct hash_node *by_address)
{
    struct endpoint_room *room = container_of(by_address, struct endpoint_room, by_address);
    rooms_free_left(room);
    free(room);
}

static void rooms_remove(struct hash_table *table, struct hash_node *node)
{
    hash_table_remove(table, node);
    hash_table_shrink(table);
}

static void rooms_release(mesh_endpoint *e, struct endpoint_room *room)
{
    if (--room->refs > 0)
        return;
    rooms_remove(&e->rooms, &room->by_address);
    rooms_free(&room->by_address);
}

static struct endpoint_room *rooms_of_stream(mesh_endpoint *e, uint64_t stream)
{
    struct hash_node *n = hash_table_find(&e->streams, stream);
    return n != NULL ? container_of(n, struct endpoint_room, by_stream) : NULL;
}

/* ---- Calls ---- */

/* Any thread. */
static mesh_request rooms_request_to(const struct endpoint_room *room, mesh_term body, uint32_t timeout_ms)
{
    return (mesh_request){.capability = room->names,
                          .module = room->names + room->module_at,
                          .id = {room->names + room->id_at, (size_t)(room->len - room->id_at)},
                          .payload = body,
                          .timeout_ms = timeout_ms,
                          .reserved = MESSAGE_FROM_CLIENT};
}

/* Any thread. */
static int rooms_call_async(struct runtime *rt, const mesh_request *request, mesh_done_fn done, void *context)
{
    const int rc = call_async(rt, request, done, context);
    return rc == MESH_EMOVED ? MESH_ENOCAPABILITY : rc;
}

/* Any thread. */
static struct rooms_call *rooms_create_call(mesh_endpoint *e, void (*run)(mesh_endpoint *, struct endpoint_command *))
{
    struct rooms_call *call = must_calloc(1, sizeof *call);
    call->command.run = run;
    call->endpoint = e;
    atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
    return call;
}

/* Any thread. */
static void rooms_free_call(struct rooms_call *call)
{
    mesh_term_release(&call->body);
    mesh_term_release(&call->init_arg);
    mesh_term_release(&call->reply);
    endpoint_release(call->endpoint);
    free(call);
}

static void rooms_finish_call(mesh_endpoint *e, struct rooms_call *call)
{
    rooms_release(e, call->room);
    rooms_free_call(call);
}

/* Any thread. */
static void rooms_on_done(void *context, int error, const mesh_result *result)
{
    struct rooms_call *call = context;
    call->error = error == MESH_OK && mesh_term_keep(result->value, &call->reply) != MESH_OK ? MESH_ENOREPLY : error;
    if (!endpoint_submit(call->endpoint, &call->command))
        rooms_free_call(call);
}

/* The call's command runs once with the outcome. `built` is the result of building the body. */
static void rooms_send(mesh_endpoint *e, struct rooms_call *call, struct endpoint_room *room, int built, mesh_term body)
{
    mesh_request request = rooms_request_to(room, body, call->timeout_ms);
    request.init_arg = call->init_arg;
    call->room = room;
    room->refs++;
    const int rc = built == MESH_OK ? rooms_call_async(e->runtime, &request, rooms_on_done, call) : built;
    if (rc != MESH_OK)
        rooms_on_done(call, rc, NULL);
}

/* ---- Leaves ---- */

static void rooms_schedule(struct list *list, struct endpoint_room *room)
{
    if (room->due.next != NULL || room->left == NULL)
        return;
    list_append(list, &room->due);
    room->refs++;
}

static void rooms_add_leaves(mesh_endpoint *e, struct endpoint_room *room, mesh_bytes ids)
{
    if (room->left == NULL)
        mesh_buf_init(room->left = must_calloc(1, sizeof *room->left));
    if (mesh_buf_append(room->left, ids.data, ids.len) == MESH_OK)
        e->leaves += ids.len / sizeof(uint64_t);
}

static void rooms_add_leave(mesh_endpoint *e, struct endpoint_room *room, uint64_t id)
{
    uint8_t bytes[sizeof id];
    store_le64(bytes, id);
    rooms_add_leaves(e, room, (mesh_bytes){bytes, sizeof bytes});
    rooms_schedule(&e->leaving, room);
}

/* Whether the process may still run and list the clients after a leave has failed with this error. */
static bool rooms_must_retry(int error)
{
    return error == MESH_EBUSY || error == MESH_ETIMEOUT || error == MESH_ELOST || error == MESH_ENOQUORUM ||
           error == MESH_ENOMEM;
}

static void rooms_on_left(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    mesh_bytes ids = {NULL, 0};
    (void)mesh_match(call->body, "{:leave, ~b}", &ids);
    e->leaves -= ids.len / sizeof(uint64_t);
    call->room->leaves_in_flight--;
    if (rooms_must_retry(call->error))
        rooms_add_leaves(e, call->room, ids);
    rooms_schedule(rooms_must_retry(call->error) ? &e->retrying : &e->leaving, call->room);
    rooms_finish_call(e, call);
}

/* Sends the newest ids first, because taking them moves no others. */
static void rooms_send_batch(mesh_endpoint *e, struct endpoint_room *room)
{
    const size_t len = room->left->len < ROOMS_BATCH_BYTES ? room->left->len : ROOMS_BATCH_BYTES;
    struct rooms_call *call = rooms_create_call(e, rooms_on_left);
    mesh_buf body;
    mesh_buf_init(&body);
    int rc = mesh_build(&body, "{:leave, ~b}", ((mesh_bytes){room->left->data + room->left->len - len, len}));
    if (rc == MESH_OK)
        rc = mesh_term_keep(mesh_buf_term(&body), &call->body);
    if (rc == MESH_OK && (room->left->len -= len) == 0)
        rooms_free_left(room);
    room->leaves_in_flight++;
    rooms_send(e, call, room, rc, call->body);
    mesh_buf_fini(&body);
}

void rooms_send_leaves(mesh_endpoint *e)
{
    while (!list_is_empty(&e->leaving)) {
        struct endpoint_room *room = container_of(e->leaving.next, struct endpoint_room, due);
        list_unlink(&room->due);
        while (room->left != NULL && room->leaves_in_flight < ROOMS_LEAVES_IN_FLIGHT)
            rooms_send_batch(e, room);
        rooms_release(e, room);
    }
}

/* ---- The end of joins ---- */

static mesh_join *rooms_find_join(mesh_endpoint *e, uint64_t id)
{
    return (mesh_join *)hash_table_find(&e->joins, id);
}

static bool rooms_is_in_state(const mesh_join *join, enum rooms_join_state state)
{
    return join != NULL && atomic_load_explicit(&join->state, memory_order_acquire) == state;
}

static void rooms_close_stream(mesh_endpoint *e, struct endpoint_room *room)
{
    mesh_ref monitor;
    runtime_make_ref(e->runtime, room->by_monitor.hash, &monitor);
    (void)signal_demonitor(e->self, &monitor);
    rooms_remove(&e->streams, &room->by_stream);
    rooms_remove(&e->monitors, &room->by_monitor);
    e->options.emptied(e->options.context, room->context);
    room->context = NULL;
}

/* is_listed: the process may list the client, and must be told. */
static void rooms_end_join(mesh_endpoint *e, mesh_join *join, mesh_join_end how, mesh_outcome outcome, bool is_listed)
{
    const bool was_accepted = rooms_is_in_state(join, JOIN_ACCEPTED);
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
        rooms_close_stream(e, join->room);
}

static mesh_outcome rooms_failure(int error)
{
    return (mesh_outcome){.error = error, .value = term_nil()};
}

static void rooms_lose_all(mesh_endpoint *e, struct list *joins, int error)
{
    while (!list_is_empty(joins))
        rooms_end_join(e, container_of(joins->next, mesh_join, link), MESH_JOIN_LOST, rooms_failure(error), true);
}

static void rooms_lose_streams(mesh_endpoint *e, int error)
{
    for (struct hash_node *n = NULL; (n = hash_table_iterate(&e->rooms, n)) != NULL;)
        rooms_lose_all(e, &container_of(n, struct endpoint_room, by_address)->joins, error);
}

void rooms_on_gap(mesh_endpoint *e, uint64_t stream)
{
    struct endpoint_room *room = rooms_of_stream(e, stream);
    if (stream == 0)
        rooms_lose_streams(e, MESH_ELOST);
    else if (room != NULL)
        rooms_lose_all(e, &room->joins, MESH_ELOST);
}

void rooms_on_tick(mesh_endpoint *e)
{
    const uint64_t now_ns = clock_now_ns();
    for (struct list *next, *link = e->pending.next; link != &e->pending; link = next) {
        mesh_join *join = container_of(link, mesh_join, link);
        next = link->next;
        if (join->deadline_ns != 0 && join->deadline_ns < now_ns)
            rooms_end_join(e, join, MESH_JOIN_REFUSED, rooms_failure(MESH_ETIMEOUT), true);
    }
    list_prepend_all(&e->leaving, &e->retrying);
}

void rooms_end_all(mesh_endpoint *e)
{
    rooms_lose_all(e, &e->pending, MESH_ESTOPPING);
    rooms_lose_streams(e, MESH_ESTOPPING);
}

void rooms_fini(mesh_endpoint *e)
{
    for (struct list *next, *link = e->ended.next; link != &e->ended; link = next) {
        next = link->next;
        free(container_of(link, mesh_join, link));
    }
    hash_table_fini(&e->joins, NULL);
    hash_table_fini(&e->streams, NULL);
    hash_table_fini(&e->monitors, NULL);
    hash_table_fini(&e->rooms, rooms_free);
}

/* ---- The stream ---- */

static void rooms_on_checked(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    mesh_join *join = rooms_find_join(e, call->number);
    if (call->error != MESH_OK && rooms_is_in_state(join, JOIN_PENDING))
        rooms_end_join(e, join, MESH_JOIN_REFUSED, rooms_failure(call->error), true);
    else if (call->error != MESH_OK)
        rooms_on_gap(e, call->number);
    rooms_finish_call(e, call);
}

/* Asks the process whether it still has the stream or the client with this number. */
static void rooms_check(mesh_endpoint *e, struct endpoint_room *room, uint64_t number)
{
    struct rooms_call *call = rooms_create_call(e, rooms_on_checked);
    mesh_buf body;
    mesh_buf_init(&body);
    call->number = number;
    const int rc = mesh_build(&body, "{:check, ~u}", call->number);
    rooms_send(e, call, room, rc, mesh_buf_term(&body));
    mesh_buf_fini(&body);
}

static int rooms_open_stream(mesh_endpoint *e, struct endpoint_room *room, uint64_t stream, const mesh_pid *process)
{
    mesh_ref monitor;
    rooms_lose_all(e, &room->joins, MESH_ENOPROCESS);
    const int rc = signal_monitor(e->self, process, &monitor);
    if (rc != MESH_OK)
        return rc;
    room->by_stream.hash = stream;
    room->by_monitor.hash = runtime_ref_number(e->runtime, &monitor);
    hash_table_must_add(&e->streams, &room->by_stream);
    hash_table_must_add(&e->monitors, &room->by_monitor);
    if (runtime_number(e->runtime, process) == 0) /* the link may have ended before there was a monitor */
        rooms_check(e, room, stream);
    return MESH_OK;
}

/* The join has been given up, and its leave may have overtaken it. */
static void rooms_leave_again(mesh_endpoint *e, uint64_t id, mesh_term address)
{
    mesh_bytes capability, module, name;
    if (mesh_match(address, "{~b, ~b, ~b}", &capability, &module, &name) != MESH_OK ||
        capability.len >= MESH_NAME_SIZE || module.len >= MESH_NAME_SIZE || name.len - 1 >= MESH_ID_MAX)
        return;
    struct endpoint_room *room = rooms_intern(e, rooms_create(e, capability, module, name));
    rooms_add_leave(e, room, id);
    rooms_release(e, room);
}

/* A stream opens at the number of any acceptance, since nobody here needs the earlier messages. */
static void rooms_on_joined(mesh_endpoint *e, uint64_t stream, uint64_t number, mesh_term body)
{
    uint64_t id;
    mesh_pid process;
    mesh_term address, reply;
    if (mesh_match(body, "{:joined, ~u, ~p, ~t, ~t}", &id, &process, &address, &reply) != MESH_OK)
        return;
    mesh_join *join = rooms_find_join(e, id);
    const struct endpoint_room *open = rooms_of_stream(e, stream);
    if (join == NULL)
        rooms_leave_again(e, id, address);
    if (!rooms_is_in_state(join, JOIN_PENDING) || (open != NULL && open != join->room))
        return;
    const int rc = open == NULL ? rooms_open_stream(e, join->room, stream, &process) : MESH_OK;
    if (rc != MESH_OK) {
        rooms_end_join(e, join, MESH_JOIN_REFUSED, rooms_failure(rc), true);
        return;
    }
    join->room->next = number + 1;
    list_unlink(&join->link);
    list_append(&join->room->joins, &join->link);
    atomic_store_explicit(&join->state, JOIN_ACCEPTED, memory_order_release);
    atomic_fetch_sub_explicit(&e->unanswered, 1, memory_order_relaxed);
    e->options.joined(e->options.context, join->client, &join->room->context, reply);
}

/* room: that of the stream, or NULL. */
static void rooms_on_event(mesh_endpoint *e, struct endpoint_room *room, uint64_t id, mesh_bytes name,
                           mesh_term payload)
{
    const mesh_join *join = id != 0 ? rooms_find_join(e, id) : NULL;
    if (room == NULL || (id != 0 && (!rooms_is_in_state(join, JOIN_ACCEPTED) || join->room != room)))
        return;
    atomic_fetch_add_explicit(&clients_of(e->runtime)->messages, 1, memory_order_relaxed);
    if (join != NULL)
        e->options.message(e->options.context, join->client, name, payload);
    else
        e->options.broadcast(e->options.context, room->context, name, payload);
}

static void rooms_on_ended(mesh_endpoint *e, struct endpoint_room *room, uint64_t id, int error)
{
    mesh_join *join = rooms_find_join(e, id);
    mesh_outcome outcome = rooms_failure(error);
    outcome.refused = error == MESH_OK && rooms_is_in_state(join, JOIN_PENDING);
    if (id == 0 && room != NULL)
        rooms_lose_all(e, &room->joins, MESH_ELOST);
    else if (rooms_is_in_state(join, JOIN_PENDING))
        rooms_end_join(e, join, MESH_JOIN_REFUSED, outcome, false);
    else if (join != NULL)
        rooms_end_join(e, join, error == MESH_OK ? MESH_JOIN_EJECTED : MESH_JOIN_LOST, outcome, false);
}

static void rooms_on_down(mesh_endpoint *e, mesh_term message)
{
    mesh_ref monitor;
    mesh_term reason;
    if (mesh_match(message, "{:DOWN, ~r, :process, _, ~t}", &monitor, &reason) != MESH_OK)
        return;
    struct hash_node *n = hash_table_find(&e->monitors, runtime_ref_number(e->runtime, &monitor));
    if (n != NULL)
        rooms_lose_all(e, &container_of(n, struct endpoint_room, by_monitor)->joins,
                       mesh_match(reason, ":noconnection") == MESH_OK ? MESH_ELOST : MESH_ENOPROCESS);
}

void rooms_on_message(mesh_endpoint *e, mesh_term message)
{
    uint64_t stream, number, id;
    mesh_term body, payload;
    mesh_bytes name;
    int error;
    if (mesh_match(message, "{~u, ~u, ~t}", &stream, &number, &body) != MESH_OK || stream == 0) {
        rooms_on_down(e, message);
        return;
    }
    struct endpoint_room *room = rooms_of_stream(e, stream);
    if (room != NULL && room->next++ != number) {
        rooms_lose_all(e, &room->joins, MESH_ELOST);
        room = NULL;
    }
    if (mesh_match(body, "{:event, ~u, ~b, ~t}", &id, &name, &payload) == MESH_OK)
        rooms_on_event(e, room, id, name, payload);
    else if (mesh_match(body, "{:ended, ~u, ~i}", &id, &error) == MESH_OK)
        rooms_on_ended(e, room, id, error);
    else
        rooms_on_joined(e, stream, number, body);
}

/* ---- Joining, pushing and leaving ---- */

/* An acceptance comes through the stream, so the call matters only if it is refused or fails. */
static void rooms_on_answered(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    mesh_join *join = rooms_find_join(e, call->number);
    mesh_term value = term_nil();
    if (rooms_is_in_state(join, JOIN_PENDING) && call->error != MESH_OK) {
        const bool is_unknown =
            call->error == MESH_ETIMEOUT || call->error == MESH_ELOST || call->error == MESH_ENOREPLY;
        rooms_end_join(e, join, MESH_JOIN_REFUSED, rooms_failure(call->error), is_unknown);
    } else if (rooms_is_in_state(join, JOIN_PENDING) && !clients_is_acceptance(call->reply, &value)) {
        mesh_outcome refusal = clients_read_outcome(call->reply);
        refusal.refused = true;
        rooms_end_join(e, join, MESH_JOIN_REFUSED, refusal, false);
    } else if (rooms_is_in_state(join, JOIN_PENDING) && mesh_match(value, ":late") == MESH_OK) {
        rooms_check(e, call->room, call->number);
    }
    rooms_finish_call(e, call);
}

static void rooms_on_join(mesh_endpoint *e, struct endpoint_command *command)
{
    struct rooms_call *call = (struct rooms_call *)command;
    mesh_join *join = call->join;
    int rc = e->is_closing ? MESH_ESTOPPING : MESH_OK;
    join->room = rooms_intern(e, join->room);
    hash_table_must_add(&e->joins, &join->hashed);
    list_append(&e->pending, &join->link);
    if (rc == MESH_OK)
        rooms_send_leaves(e); /* a client that joins again is seen to leave first */
    if (e->leaves >= ROOMS_LEAVES_MAX)
        rc = limit_refuse(e->runtime->limits, LIMIT_UNANSWERED_JOINS, MESH_EBUSY);
    call->command.run = rooms_on_answered;
    rooms_send(e, call, join->room, rc, call->body);
}

static void rooms_on_leave(mesh_endpoint *e, struct endpoint_command *command)
{
    mesh_join *join = container_of(command, mesh_join, leave);
    if (!rooms_is_in_state(join, JOIN_ENDED))
        rooms_end_join(e, join, MESH_JOIN_LEFT, rooms_failure(MESH_OK), true);
    list_unlink(&join->link);
    rooms_release(e, join->room);
    free(join);
}

/* Any thread. */
static int rooms_build_join(struct rooms_call *call, const mesh_request *to, const mesh_identity *who)
{
    mesh_buf client, body;
    mesh_buf_init(&client);
    mesh_buf_init(&body);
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
    mesh_buf_fini(&client);
    mesh_buf_fini(&body);
    return rc;
}

/* Any thread. *join is set first, because a callback may run before this returns. */
static int rooms_submit_join(struct rooms_call *call, const mesh_request *to, void *client, mesh_join **join)
{
    mesh_endpoint *e = call->endpoint;
    mesh_join *before = *join, *made = must_calloc(1, sizeof *made);
    made->hashed.hash = call->number;
    made->leave.run = rooms_on_leave;
    made->endpoint = e;
    made->room = rooms_create(e, mesh_str(to->capability), mesh_str(to->module), to->id);
    made->client = client;
    made->deadline_ns = dispatch_deadline_ns(clock_now_ns(), to->timeout_ms, 0);
    call->timeout_ms = to->timeout_ms;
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
    struct rooms_call *call = rooms_create_call(e, rooms_on_join);
    int rc = MESH_OK;
    call->number = atomic_fetch_add_explicit(&e->last_id, 1, memory_order_relaxed) + 1;
    if (atomic_fetch_add_explicit(&e->unanswered, 1, memory_order_relaxed) >= clients_of(e->runtime)->max_unanswered)
        rc = limit_refuse(e->runtime->limits, LIMIT_UNANSWERED_JOINS, MESH_EBUSY);
    if (rc == MESH_OK)
        rc = rooms_build_join(call, to, who);
    if (rc == MESH_OK)
        rc = rooms_submit_join(call, to, client, join);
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
    mesh_buf body;
    if (!rooms_is_in_state(join, JOIN_ACCEPTED))
        return MESH_ENOPROCESS;
    mesh_buf_init(&body);
    int rc = mesh_build(&body, "{:event, ~u, ~b, ~t}", join->hashed.hash, name, payload);
    if (rc == MESH_OK)
        rc = clients_check_size(rt, mesh_buf_term(&body));
    if (rc == MESH_OK) {
        const mesh_request request = rooms_request_to(join->room, mesh_buf_term(&body), timeout_ms);
        rc = rooms_call_async(rt, &request, done, context);
    }
    mesh_buf_fini(&body);
    return rc;
}

/* After the endpoint has closed, endpoint_close frees the join. */
void endpoint_leave(mesh_join *join)
{
    (void)endpoint_submit(join->endpoint, &join->leave);
}

mesh_endpoint *endpoint_of(const mesh_join *join)
{
    return join->endpoint;
}
