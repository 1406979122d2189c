/* The rooms of an endpoint, and its calls to their processes.
 *
 * A room here is an address, with the stream of the life that has accepted its current joins. It keeps the ids that its
 * process must be told have left, and sends them in batches until they are confirmed.
 *
 * Unless noted, the functions run in the endpoint's handler. */
#ifndef ACTOR_LIVE_ROOMS_H
#define ACTOR_LIVE_ROOMS_H

#include "actor/live/endpoint.h"
#include "actor/runtime/metrics/tracing.h"

enum { ROOMS_LEAVES_MAX = 1 << 20 }; /* unconfirmed leaves, at which the endpoint refuses joins */

struct endpoint_room {
    struct hash_node by_address, by_stream, by_monitor; /* the hashes of the last two are the keys */
    struct list joins;                                  /* accepted; the stream is open while there are any */
    struct list due;                                    /* in `leaving` or `retrying`, with a reference */
    void *context;                                      /* the gateway's */
    uint64_t next;                                      /* the number of the stream's next message */
    mesh_term presence; /* owned: the last state that the open stream has sent to keep */
    mesh_buf *left;     /* ids to send, of 8 bytes each; or NULL */
    uint32_t refs;      /* its joins until they are left, and its calls */
    uint16_t leaves_in_flight;
    uint16_t module_at, id_at, len;
    char names[]; /* the capability and the module, each with its NUL, and the id. Constant */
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
    struct tracing_copy trace;       /* of the thread that has asked for a join */
};

/* Any thread. Returns a room that is in no table. */
struct endpoint_room *rooms_create(mesh_endpoint *e, mesh_bytes capability, mesh_bytes module, mesh_bytes id);

/* Returns a reference to the room with the address of `made`, which is consumed. */
struct endpoint_room *rooms_intern(mesh_endpoint *e, struct endpoint_room *made);

void rooms_release(mesh_endpoint *e, struct endpoint_room *room);

/* For hash_table_fini. */
void rooms_free(struct hash_node *by_address);

/* Removes a node from one of the endpoint's tables, and shrinks that. */
void rooms_remove(struct hash_table *table, struct hash_node *node);

/* Returns the room whose open stream this is, or NULL. */
struct endpoint_room *rooms_of_stream(mesh_endpoint *e, uint64_t stream);

/* Any thread. The request points into the room. */
mesh_request rooms_request_to(const struct endpoint_room *room, mesh_term body, uint32_t timeout_ms);

/* Any thread. Like mesh_call_async. */
int rooms_call_async(struct runtime *rt, const mesh_request *request, mesh_done_fn done, void *context);

/* Any thread. The call has a reference to the endpoint. */
struct rooms_call *rooms_create_call(mesh_endpoint *e, void (*run)(mesh_endpoint *, struct endpoint_command *));

/* Any thread. For a call that was not sent. */
void rooms_free_call(struct rooms_call *call);

/* For a call that was sent. */
void rooms_finish_call(mesh_endpoint *e, struct rooms_call *call);

/* The call's command runs once with the outcome. `built` is the result of building the body. */
void rooms_send(mesh_endpoint *e, struct rooms_call *call, struct endpoint_room *room, int built, mesh_term body);

/* Notes that the process must be told that a client has left. */
void rooms_add_leave(mesh_endpoint *e, struct endpoint_room *room, uint64_t id);

/* Sends the leaves of the rooms in e->leaving. Runs in the endpoint's handler. */
void rooms_send_leaves(mesh_endpoint *e);

#endif
