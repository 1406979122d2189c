/* Live clients: browsers and apps that reach a process through a gateway (docs/live.md). This is the handler's side;
 * mesh/endpoint.h is the gateway's.
 *
 *     message                                 handler       when
 *     {:join, client, params}                 handle_call   a client asks to join
 *     {:event, client, name, payload}         handle_call   a client that has joined pushes an event
 *     {:left, client}                         handle_info   a join has ended
 *     {:request, client, name, payload}       handle_call   a public POST, which needs no join
 *
 * `name` is a binary. `params` and `payload` are plain JSON, in which strings and keys are binaries. The payload of a
 * binary frame is {:binary, bytes}, in both directions. `client` is %{id: id, subject: subject, claims: claims}.
 *
 *     reply                                   to a join     to an event or a request
 *     {:ok, value}                            accepts it    value
 *     {:error, reason}, :error                refuses it    a refusal
 *     {:error, status, reason}                refuses it    a refusal with an HTTP status of 400 to 599
 *     any other term                          refuses it    the term, or nil for :ok
 *
 * A join belongs to one life of the process. The client hears each message that is sent after the reply, once and in
 * order, or else is told that its join is lost, and joins again. If the reply comes from outside the process's own
 * handlers, the client hears everything since the join's handler returned. A process with clients is not passivated.
 *
 * {:left, client} follows each join that the handler has seen and has not refused with a reply: when the client leaves,
 * is ejected or loses its gateway, and when the join times out. It does not come when the process itself ends, so keep
 * nothing about clients in the saved state.
 *
 * If a join or a request starts an id that has no saved state, and is refused, the process ends and saves nothing.
 *
 * If the module sets `presence`, each client gets the event "presence_state" after the reply to its join, and then
 * batches of changes as "presence_diff". They show the subject, id and presence metadata of each accepted client.
 *
 * Call the functions that take `self` only from that process's handlers. */
#ifndef MESH_CLIENTS_H
#define MESH_CLIENTS_H

#include <mesh/call.h>
#include <mesh/format.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MESH_EVENT_MAX = 255 /* maximum length of an event's name, in bytes */ };

/* The limits on what a join carries. Sizes are those of the encoded terms. */
enum {
    MESH_CLIENT_DATA_MAX_BYTES = 16384,
    MESH_PRESENCE_MAX_BYTES = 1024,
    MESH_PRESENCE_MAX_ELEMENTS = 48 /* maximum elements, counting the map and all its keys and values */
};

/* A client, as a handler sees it. The views are valid until the handler returns. */
typedef struct mesh_client {
    uint64_t id;        /* identifies the join, and is below 2^53; 0 in a request */
    mesh_bytes subject; /* the subject of the client's token; empty if the client is anonymous (nil in the term) */
    mesh_term claims;   /* all claims of the token: a map with binary keys */
} mesh_client;

/* Reads the `client` of a message. Thread-safe.
 * Errors: MESH_EINVAL (NULL), MESH_ENOMATCH (the term is no client). */
MESH_API int mesh_client_read(mesh_term term, mesh_client *client);

/* Lists the clients whose joins the calling process has accepted, oldest first. Sets *count to their total number, and
 * writes up to max of them to clients, which may be NULL if max is 0. Counting alone takes constant time.
 * Errors: MESH_EINVAL (NULL). */
MESH_API int mesh_clients(mesh_process *self, mesh_client *clients, size_t max, size_t *count);

/* Looks up a client whose join is accepted or not yet answered.
 * Errors: MESH_EINVAL (NULL), MESH_ENOPROCESS (there is no such client). */
MESH_API int mesh_client_find(mesh_process *self, uint64_t id, mesh_client *client);

/* Sends an event to all clients of the calling process, if it has any. The message goes once to each gateway. A durable
 * process sends it when the handler's state is saved. Clients that it cannot reach are told that their joins are lost.
 * name: 1 to MESH_EVENT_MAX bytes of UTF-8 that begin with neither "phx_" nor "chan_reply_".
 * payload: nil if data is NULL.
 * Errors, after which nothing was sent: MESH_EINVAL (NULL), MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
MESH_API int mesh_broadcast(mesh_process *self, const char *name, mesh_term payload);

/* Sends an event to one client, in order with the broadcasts. If its join is not yet answered, the client gets the
 * event after the reply that accepts it. Errors: those of mesh_broadcast, and MESH_ENOPROCESS (there is no such client;
 * it may have just left). */
MESH_API int mesh_client_send(mesh_process *self, uint64_t id, const char *name, mesh_term payload);

/* Ends a client's join, after the messages that were sent to it. The client does not join again by itself. It is
 * removed from the list at once, and {:left, client} follows. A join that is not yet answered is refused. Errors:
 * MESH_EINVAL (NULL), MESH_ENOPROCESS (there is no such client). */
MESH_API int mesh_client_eject(mesh_process *self, uint64_t id);

/* Attaches a copy of a term to a join, in place of any earlier one. No client sees it, and it is not saved. It lasts as
 * long as the join, also through a reload. The join may still be unanswered. A term whose data is NULL removes it.
 * Errors, which change nothing: MESH_EINVAL (NULL), MESH_EBADTERM, MESH_ENOMEM, MESH_ENOPROCESS (there is no such
 * client), MESH_ETOOBIG (refuse the client if it has chosen the value). */
MESH_API int mesh_client_set_data(mesh_process *self, uint64_t id, mesh_term data);

/* Like mesh_client_set_data, for the join's presence metadata: a map that all clients see while the module has
 * `presence`. Its keys phx_ref and phx_ref_prev are not sent. Also MESH_EINVAL if the term is no map. */
MESH_API int mesh_client_set_presence(mesh_process *self, uint64_t id, mesh_term metadata);

/* These read what was attached, or nil, up to and including the handler of the client's {:left, client}. The view is
 * valid until the handler returns or replaces the term.
 * Errors: MESH_EINVAL (NULL), MESH_ENOPROCESS (there is no such client). */
MESH_API int mesh_client_data(mesh_process *self, uint64_t id, mesh_term *data);
MESH_API int mesh_client_presence(mesh_process *self, uint64_t id, mesh_term *metadata);

/* The functions behind mesh_broadcastf and mesh_client_sendf: see mesh/messages.h. */
MESH_API int mesh_broadcastf_args(struct mesh_pattern *site, mesh_process *self, const char *name, const char *pattern,
                                  const mesh_arg *args, size_t count);
MESH_API int mesh_client_sendf_args(struct mesh_pattern *site, mesh_process *self, uint64_t id, const char *name,
                                    const char *pattern, const mesh_arg *args, size_t count);

#ifdef __cplusplus
}
#endif

#pragma GCC system_header /* see mesh/format.h */

/* int mesh_broadcastf(mesh_process *self, const char *name, const char *pattern, …): see mesh_broadcast. */
#define mesh_broadcastf(self, name, ...)                                                                               \
    MESH_FORMAT_(mesh_broadcastf_args, 2, (mesh_process *, const char *), void *, (self, name), __VA_ARGS__)

/* int mesh_client_sendf(mesh_process *self, uint64_t id, const char *name, const char *pattern, …): see
 * mesh_client_send. */
#define mesh_client_sendf(self, id, name, ...)                                                                         \
    MESH_FORMAT_(mesh_client_sendf_args, 3, (mesh_process *, uint64_t, const char *), void *, (self, id, name),        \
                 __VA_ARGS__)

#endif
