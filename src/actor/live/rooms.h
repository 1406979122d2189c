/* The rooms of an endpoint, and its calls to their processes.
 *
 * A room is an endpoint's record of one process that its clients join. It has the process's address, and the stream of
 * the activation that has accepted the current joins. It also keeps the ids of the clients that have left, and sends
 * them to the process in batches until the process confirms them.
 *
 * Unless noted, the functions run in the endpoint's handler. */
#ifndef ACTOR_LIVE_ROOMS_H
#define ACTOR_LIVE_ROOMS_H

#include "actor/live/endpoint.h"
#include "actor/runtime/metrics/tracing.h"

enum { ROOMS_LEAVES_MAX = 1 << 20 }; /* at this many unconfirmed leaves, the endpoint refuses joins */

struct endpoint_room {
    /* The nodes in the endpoint's three tables. The hashes of the last two are the stream's id and the monitor's
     * number. */
    struct hash_node by_address, by_stream, by_monitor;
    struct list joins;  /* the accepted joins; the stream is open while there are any */
    struct list due;    /* the link in the endpoint's `leaving` or `retrying`, which holds a reference */
    void *context;      /* the gateway's own data for the room */
    uint64_t next;      /* the number of the stream's next message */
    mesh_term presence; /* the last presence state that the open stream has sent for keeping; owned */
    mesh_buf *left;     /* the ids of the leaves that are yet to be sent, 8 bytes each; or NULL */
    uint32_t refs;      /* held by the room's calls, and by its joins until they are left */
    uint16_t leaves_in_flight;
    uint16_t module_at, id_at, len;
    char names[]; /* the capability and the module, each with its NUL, and the id. Constant */
};

/* A call to a room's process. Its outcome comes back as a command. */
struct rooms_call {
    struct endpoint_command command; /* must be the first member */
    mesh_endpoint *endpoint;
    struct endpoint_room *room;
    uint64_t number; /* the id of the joining client, or of the stream or client that is checked */
    mesh_join *join; /* the join that the call is for; valid until the call is sent */
    uint32_t timeout_ms;
    int error;
    mesh_term body, init_arg, reply; /* owned by the call */
    struct tracing_copy trace;       /* the trace context of the thread that has asked for the join */
};

/* Creates a room that is not yet in any table. Runs on any thread. */
struct endpoint_room *rooms_create(mesh_endpoint *e, mesh_bytes capability, mesh_bytes module, mesh_bytes id);

/* Returns a reference to the endpoint's room with the address of `made`. If there is none, `made` becomes that room;
 * otherwise it is freed. */
struct endpoint_room *rooms_intern(mesh_endpoint *e, struct endpoint_room *made);

void rooms_release(mesh_endpoint *e, struct endpoint_room *room);

/* Frees a room, given its node by_address. It serves as the callback of hash_table_fini. */
void rooms_free(struct hash_node *by_address);

/* Removes a node from one of the endpoint's tables, and shrinks the table. */
void rooms_remove(struct hash_table *table, struct hash_node *node);

/* Returns the room whose open stream has this id, or NULL. */
struct endpoint_room *rooms_of_stream(mesh_endpoint *e, uint64_t stream);

/* Returns a request to the room's process, which points into the room. Runs on any thread. */
mesh_request rooms_request_to(const struct endpoint_room *room, mesh_term body, uint32_t timeout_ms);

/* Starts a call like mesh_call_async. Runs on any thread. */
int rooms_call_async(struct runtime *rt, const mesh_request *request, mesh_done_fn done, void *context);

/* Creates a call, which holds a reference to the endpoint. Runs on any thread. */
struct rooms_call *rooms_create_call(mesh_endpoint *e, void (*run)(mesh_endpoint *, struct endpoint_command *));

/* Frees a call that was not sent. Runs on any thread. */
void rooms_free_call(struct rooms_call *call);

/* Frees a call that was sent, and releases its room. */
void rooms_finish_call(mesh_endpoint *e, struct rooms_call *call);

/* Sends a call to the room's process. Its command then runs once with the outcome. `built` is the result of building
 * the body. */
void rooms_send(mesh_endpoint *e, struct rooms_call *call, struct endpoint_room *room, int built, mesh_term body);

/* Notes that the process must be told that a client has left. */
void rooms_add_leave(mesh_endpoint *e, struct endpoint_room *room, uint64_t id);

/* Sends the leaves of the rooms in e->leaving. Runs in the endpoint's handler. */
void rooms_send_leaves(mesh_endpoint *e);

#endif
