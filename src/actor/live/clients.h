/* Live clients: processes that push to the clients of gateways (mesh/clients.h, mesh/endpoint.h).
 *
 *     endpoint.c, joins.c, rooms.c    the gateway's side: a hidden process that checks numbers and runs the callbacks
 *     serve.c, audience.c, outlet.c   the process's side: its calls, its list of clients, and its streams
 *     join_data.c, presence.c         what the process attaches to joins, and what the clients see of each other
 *     hook_terms.c                    the requests and replies of hooks, which are served like public requests
 *
 * An endpoint calls a process by id, with MESSAGE_FROM_CLIENT. The process answers through a *stream* of numbered
 * messages to the endpoint's pid, and each side monitors the other. docs/internals/protocol.md has the messages.
 *
 * The acceptance of a join is itself a message of the stream. So it has an exact place among the events, and the
 * endpoint buffers nothing. Every way to lose a message ends in MESH_JOIN_LOST:
 *
 *     the process ends, or the link does    the endpoint's monitor fires
 *     the link ended before that monitor    the process has closed the stream, which the endpoint's `check` finds
 *     a send fails, or the link is full     the process closes the stream, with a notice that a full link takes
 *     a durable step is discarded           the process is woken, finds its gate stale, and ends
 *     the endpoint's node drops a message   clients_on_dropped
 *     another node has run the same id      a reset, before the states are merged and when the shard has healed
 *     it still does, and has saved a step   a periodic version check is refused (serve.c)
 *     anything else                         the next number does not fit */
#ifndef ACTOR_LIVE_CLIENTS_H
#define ACTOR_LIVE_CLIENTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/endpoint.h>
#include <mesh/http.h>
#include <mesh/stats.h>

#include "base/util/list.h"
#include "base/util/threads/lock.h"

#define ENDPOINT_MODULE "mesh_endpoint"

struct class;
struct keys_request;
struct runtime;
struct worker;

enum {
    CLIENTS_MAX = 1 << 20,            /* the limit on the clients of one process */
    CLIENTS_UNANSWERED_MAX = 1 << 16, /* the limit on the unanswered joins of one endpoint */
    CLIENTS_HELD_MAX_BYTES = 4 << 20, /* the limit on the events that one process holds for its unanswered joins */
    CLIENTS_QUEUED_MAX = 1 << 18,     /* the limit on the messages in the mailbox of an endpoint */
    CLIENTS_TURN_CELLS = 256,
};

/* Client ids begin above this number, because a room on a node of 0.6 sends its whole presence at each join of a
 * client with a lower id. */
#define CLIENTS_FIRST_ID (UINT64_C(3) << 51)

/* A node's state for live clients. The counters use relaxed order. */
struct clients {
    uint32_t max_clients, max_unanswered; /* CLIENTS_MAX and CLIENTS_UNANSWERED_MAX, except in tests */
    struct spin lock;                     /* a leaf lock; guards `endpoints`, and each endpoint's gaps and more_gaps */
    struct list endpoints;
    _Atomic uint64_t joins, messages, lost;
    /* The number of endpoints between their init and terminate. It is relaxed, since it orders nothing. */
    _Atomic uint32_t running_endpoints;
    /* Counts of recent mailbox reorderings and of each subject's requests: see turns.c. */
    _Atomic uint64_t turns[CLIENTS_TURN_CELLS];
    atomic_bool has_subjects; /* a client with a subject has called a process of this node */
};

/* Installs the runtime's hooks. */
void clients_init(struct clients *clients, struct runtime *rt);

struct clients *clients_of(const struct runtime *rt);

void clients_read_stats(const struct clients *clients, mesh_stats *stats);

/* Endpoints are the only processes that Mesh starts for itself. Reports for operators omit them. */
bool clients_is_endpoint(const struct class *class);

/* Returns the number of live processes (runtime_live), not counting the endpoints. Thread-safe. */
uint64_t clients_count_user_processes(struct runtime *rt);

/* Reports that a message to the local process `number` was dropped. Does nothing unless that is an endpoint. The
 * message may be truncated. Runs on any thread. `w` is the running worker, which the caller has entered, or NULL. */
void clients_on_dropped(struct runtime *rt, struct worker *w, uint64_t number, mesh_term message);

/* ---- Terms ---- */

/* Appends the term `Client` that a handler gets in a client's messages. `who` must be valid. Errors: MESH_ENOMEM,
 * MESH_ETOOBIG. */
int clients_put_client(mesh_buf *out, uint64_t id, const mesh_identity *who);

/* Whether an event or a request may have this name. */
bool clients_is_event_name(mesh_bytes name);

/* Builds a public request from validated arguments; to->payload is its payload, and `key` may be empty. The caller
 * frees made->body, even after an error. Errors: MESH_ENOMEM, MESH_ETOOBIG, MESH_EINVAL (the key has no subject, or
 * both together are over MESH_PUBLIC_KEY_MAX bytes). */
int clients_make_request(const struct runtime *rt, const mesh_request *to, const mesh_identity *who, mesh_bytes name,
                         mesh_bytes key, struct keys_request *made);

/* Implements mesh_client_read. */
int clients_read_client(mesh_term term, mesh_client *client);

/* Interprets the reply to an event or a request. The outcome's value points into the reply. */
mesh_outcome clients_read_outcome(mesh_term reply);

/* Whether a reply accepts a join. If so, sets *value to the reply's value, which points into the reply. */
bool clients_is_acceptance(mesh_term reply, mesh_term *value);

/* Whether a valid term is a tuple of this arity that begins with the atom `tag`. If so, *r is at its second element. */
bool clients_open_tuple(mesh_term term, const char *tag, uint32_t arity, mesh_reader *r);

/* Returns the rest of a tuple from clients_open_tuple, when r is at its last element. Unlike matching a pattern, this
 * does not walk a large payload. */
static inline mesh_term clients_last_element(const mesh_reader *r)
{
    return (mesh_term){.data = r->at, .len = (size_t)(r->end - r->at)};
}

/* Checks that a term which the library has wrapped is within the node's limits. Errors: MESH_ETOOBIG, MESH_ENOMEM. */
int clients_check_size(const struct runtime *rt, mesh_term term);

#endif
