/* Endpoints: the gateway's side of live clients (mesh/clients.h), without sockets or JSON. The gateway of `mesh run` is
 * built on this header, and so can a server for another protocol be.
 *
 * An endpoint holds the *joins* of its clients. The joins that one life of a process has accepted form a *room*. The
 * endpoint checks the numbers of the room's messages, and reports everything in one order:
 *
 *     mesh_endpoint_join -> [ joined -> { broadcast | message }... ] -> ended
 *
 * A `broadcast` is for exactly the joins of its room that have had `joined` and have not had `ended`. So a gateway
 * encodes it once, and needs no numbers or buffers. With several event loops, it passes all callbacks for a loop's
 * joins through one FIFO queue, and each loop keeps its own list of the room's members.
 *
 * The callbacks of one endpoint run on the node's workers, one at a time. They must not block or suspend, and may call
 * every function here but mesh_endpoint_open and mesh_endpoint_close. Their terms and bytes are valid until they
 * return; mesh_term_keep keeps a term. A gateway that cannot deliver a message must tell the client that its join is
 * lost.
 *
 * All functions are thread-safe, and only those two wait. Calls that one thread makes for one join take effect in
 * order. The library copies every argument. */
#ifndef MESH_ENDPOINT_H
#define MESH_ENDPOINT_H

#include <mesh/call.h>
#include <mesh/clients.h>

#ifdef __cplusplus
extern "C" {
#endif

/* An endpoint of a node. One endpoint serves a whole gateway. */
typedef struct mesh_endpoint mesh_endpoint;

/* The handle of one join. */
typedef struct mesh_join mesh_join;

/* Why a join has ended. */
typedef enum mesh_join_end {
    MESH_JOIN_REFUSED, /* before `joined`: the handler has refused the join, or the call has failed */
    MESH_JOIN_LEFT,    /* mesh_endpoint_leave was called, before or after `joined` */
    MESH_JOIN_EJECTED, /* mesh_client_eject was called: the client must not join again by itself */
    MESH_JOIN_LOST     /* the client may have missed a message, or the process has ended: it must join again */
} mesh_join_end;

/* The outcome of a join, an event or a request, in the form that a client may see. */
typedef struct mesh_outcome {
    int error;       /* MESH_OK if the handler has replied; otherwise an error of mesh_call, and value is nil */
    bool refused;    /* the reply is a refusal, and value is its reason */
    uint16_t status; /* the HTTP status that the handler chose for its refusal, 400 to 599; otherwise 0 */
    mesh_term value; /* the reply without {:ok, _} or {:error, _} around it; never a crash reason */
} mesh_outcome;

/* The callbacks of an endpoint, all of which are required. `client` is the pointer that was passed to
 * mesh_endpoint_join, and `room` the one that `joined` has stored. */
typedef struct mesh_endpoint_options {
    size_t size;   /* the caller sets this to sizeof(mesh_endpoint_options) */
    void *context; /* first argument of each callback */
    /* The process has accepted the join with {:ok, reply}. *room is NULL for the first join of a room: store the
     * gateway's record of the room there. */
    void (*joined)(void *context, void *client, void **room, mesh_term reply);
    /* An event for all joins of the room. */
    void (*broadcast)(void *context, void *room, mesh_bytes name, mesh_term payload);
    /* An event for one join. */
    void (*message)(void *context, void *client, mesh_bytes name, mesh_term payload);
    /* The last callback for a join, which comes exactly once. For MESH_JOIN_REFUSED, outcome is the refusal or the
     * error. For MESH_JOIN_LOST, its error is MESH_ENOPROCESS (the process has ended or moved), MESH_ELOST (a message
     * or the link was lost) or MESH_ESTOPPING (the endpoint is closing). */
    void (*ended)(void *context, void *client, mesh_join_end how, const mesh_outcome *outcome);
    /* The last callback for a room, after the `ended` of its last join. A later join gets a new room. */
    void (*emptied)(void *context, void *room);
} mesh_endpoint_options;

/* Who a client is. The gateway has verified this. */
typedef struct mesh_identity {
    mesh_bytes subject; /* the client's subject; empty if the client is anonymous */
    mesh_term claims;   /* the client's claims, as a map; an empty map if data is NULL */
} mesh_identity;

/* Opens an endpoint. Call it from a plain thread, after mesh_cluster_join if the node joins a cluster, and close the
 * endpoint before the node is stopped. A node that stops first ends all joins.
 * Errors: MESH_EINVAL (NULL, a wrong size, or a missing callback), MESH_ECONTEXT, MESH_ELIMIT, MESH_ESTOPPING. */
MESH_API int mesh_endpoint_open(mesh_node *node, const mesh_endpoint_options *options, mesh_endpoint **endpoint);

/* Ends all joins, waits for their callbacks, and frees the endpoint with the handles that have not been left. The
 * processes get {:left, client}. Calls of mesh_endpoint_push still complete, possibly later. Call it from a plain
 * thread, when no other thread uses the endpoint or its joins. NULL is ignored. */
MESH_API void mesh_endpoint_close(mesh_endpoint *endpoint);

/* Asks a process to accept a client: calls it with {:join, client, params}, and starts it if necessary. to->payload is
 * `params`, and to->timeout_ms bounds the wait for `joined`, to within a second. *join is set before any callback runs.
 * After MESH_OK, `ended` is called exactly once, and the caller must call mesh_endpoint_leave exactly once, before or
 * after that. `client` must stay valid until `ended`. Without a timeout, an acceptance that is lost on its way
 * gives MESH_ETIMEOUT after 5 s.
 * Errors, after which no callback follows: MESH_EINVAL, MESH_EBADNAME, MESH_EBADID, MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ENOMEM, MESH_ESTOPPING, MESH_EBUSY (65,536 joins of the endpoint are unanswered). `ended` reports all others,
 * among them MESH_ENOCLIENTS (the process lives on an Elixir node). */
MESH_API int mesh_endpoint_join(mesh_endpoint *endpoint, const mesh_request *to, const mesh_identity *who, void *client,
                                mesh_join **join);

/* Ends a join, and releases its handle. If the join has not ended yet, `ended` follows, and other callbacks may precede
 * it. The process gets {:left, client} after the events that were pushed. Never fails. NULL is ignored. */
MESH_API void mesh_endpoint_leave(mesh_join *join);

/* Calls the process of a join with {:event, client, name, payload}, as mesh_call_async does. Read the result with
 * mesh_outcome_of. `done` is not ordered with the endpoint's callbacks. If the join has ended meanwhile, it gets
 * MESH_ENOPROCESS: an event never starts a process, and never reaches another life of it.
 * name: as for mesh_broadcast.
 * timeout_ms: 0 for 5,000.
 * Errors, after which done is not called: those of mesh_call_async, MESH_EBADNAME (name), MESH_ENOPROCESS (the join has
 * not had `joined`, or has ended). */
MESH_API int mesh_endpoint_push(mesh_join *join, mesh_bytes name, mesh_term payload, uint32_t timeout_ms,
                                mesh_done_fn done, void *context);

/* mesh_call_once_async for a key that is the value of an Idempotency-Key header: trailing spaces and enclosing double
 * quotes do not count. */
MESH_API int mesh_http_call_once(mesh_node *node, const mesh_request *request, mesh_bytes key, mesh_done_fn done,
                                 void *context);

/* Calls a process with {:request, client, name, payload}, as mesh_call_async does. It needs no endpoint. to->payload is
 * `payload`. Read the result with mesh_outcome_of.
 * name: as for mesh_broadcast.
 * key: an idempotency key as for mesh_http_call_once, or empty. Each subject has its own keys, apart from those of
 * mesh_call_once. A repeat must have the same name and payload, and may have other claims.
 * Errors, which may also come through done: those of mesh_call_once_async, MESH_EBADNAME (name), MESH_ENOCLIENTS;
 * MESH_EINVAL also for a key without a subject, or if both together are over MESH_PUBLIC_KEY_MAX bytes. */
MESH_API int mesh_public_request(mesh_node *node, const mesh_request *to, const mesh_identity *who, mesh_bytes name,
                                 mesh_bytes key, mesh_done_fn done, void *context);

enum { MESH_PUBLIC_KEY_MAX = MESH_KEY_MAX - 2 /* maximum length of a subject and its idempotency key, in bytes */ };

/* Interprets the arguments of `done` for an event or a request, by the table in mesh/clients.h. The value is a view
 * into the result. */
MESH_API mesh_outcome mesh_outcome_of(int error, const mesh_result *result);

#ifdef __cplusplus
}
#endif

#endif
