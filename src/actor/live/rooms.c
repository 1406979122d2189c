/* The rooms of an endpoint: see rooms.h. */
#include "actor/live/rooms.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/runtime.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/load.h"

enum {
    ROOMS_BATCH_BYTES = 512,     /* the most bytes of ids in one leave call; any node's max_message allows this */
    ROOMS_LEAVES_IN_FLIGHT = 16, /* the most leave calls to one room, so that its mailbox stays open to others */
};

/* ---- Rooms ---- */

struct endpoint_room *rooms_create(mesh_endpoint *e, mesh_bytes capability, mesh_bytes module, mesh_bytes id)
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

struct endpoint_room *rooms_intern(mesh_endpoint *e, struct endpoint_room *made)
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

void rooms_free(struct hash_node *by_address)
{
    struct endpoint_room *room = container_of(by_address, struct endpoint_room, by_address);
    rooms_free_left(room);
    free(room);
}

void rooms_remove(struct hash_table *table, struct hash_node *node)
{
    hash_table_remove(table, node);
    hash_table_shrink(table);
}

void rooms_release(mesh_endpoint *e, struct endpoint_room *room)
{
    if (--room->refs > 0)
        return;
    rooms_remove(&e->rooms, &room->by_address);
    rooms_free(&room->by_address);
}

struct endpoint_room *rooms_of_stream(mesh_endpoint *e, uint64_t stream)
{
    struct hash_node *n = hash_table_find(&e->streams, stream);
    return n != NULL ? container_of(n, struct endpoint_room, by_stream) : NULL;
}

/* ---- Calls ---- */

mesh_request rooms_request_to(const struct endpoint_room *room, mesh_term body, uint32_t timeout_ms)
{
    mesh_request request = {.capability = room->names,
                            .module = room->names + room->module_at,
                            .id = {room->names + room->id_at, (size_t)(room->len - room->id_at)},
                            .payload = body,
                            .timeout_ms = timeout_ms};
    message_mark_from_client(&request);
    return request;
}

int rooms_call_async(struct runtime *rt, const mesh_request *request, mesh_done_fn done, void *context)
{
    const int rc = call_async(rt, request, done, context);
    return rc == MESH_EMOVED ? MESH_ENOCAPABILITY : rc;
}

struct rooms_call *rooms_create_call(mesh_endpoint *e, void (*run)(mesh_endpoint *, struct endpoint_command *))
{
    struct rooms_call *call = must_calloc(1, sizeof *call);
    call->command.run = run;
    call->endpoint = e;
    atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
    return call;
}

void rooms_free_call(struct rooms_call *call)
{
    mesh_term_release(&call->body);
    mesh_term_release(&call->init_arg);
    mesh_term_release(&call->reply);
    endpoint_release(call->endpoint);
    free(call);
}

void rooms_finish_call(mesh_endpoint *e, struct rooms_call *call)
{
    rooms_release(e, call->room);
    rooms_free_call(call);
}

/* Receives the outcome of a call, on any thread, and passes it to the endpoint as a command. */
static void rooms_on_done(void *context, int error, const mesh_result *result)
{
    struct rooms_call *call = context;
    call->error = error == MESH_OK && mesh_term_keep(result->value, &call->reply) != MESH_OK ? MESH_ENOREPLY : error;
    if (!endpoint_submit(call->endpoint, &call->command))
        rooms_free_call(call);
}

void rooms_send(mesh_endpoint *e, struct rooms_call *call, struct endpoint_room *room, int built, mesh_term body)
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

void rooms_add_leave(mesh_endpoint *e, struct endpoint_room *room, uint64_t id)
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

/* Sends one batch of a room's leaves. It takes the newest ids, so that the others need not move in the buffer. */
static void rooms_send_batch(mesh_endpoint *e, struct endpoint_room *room)
{
    const size_t len = room->left->len < ROOMS_BATCH_BYTES ? room->left->len : ROOMS_BATCH_BYTES;
    struct rooms_call *call = rooms_create_call(e, rooms_on_left);
    LOCAL_BUF(body);
    int rc = mesh_build(&body, "{:leave, ~b}", ((mesh_bytes){room->left->data + room->left->len - len, len}));
    if (rc == MESH_OK)
        rc = mesh_term_keep(mesh_buf_term(&body), &call->body);
    if (rc == MESH_OK && (room->left->len -= len) == 0)
        rooms_free_left(room);
    room->leaves_in_flight++;
    rooms_send(e, call, room, rc, call->body);
}

void rooms_send_leaves(mesh_endpoint *e)
{
    LIST_FOR_EACH_SAFE (struct endpoint_room, room, &e->leaving, due) {
        list_unlink(&room->due);
        while (room->left != NULL && room->leaves_in_flight < ROOMS_LEAVES_IN_FLIGHT)
            rooms_send_batch(e, room);
        rooms_release(e, room);
    }
}
