/* The audience: the clients of one life of a process, and its outlets. It exists only while the process has clients or
 * watched calls, and only the process's owner uses it.
 *
 *     pending ---> joined ---> departed ---> freed, when its {:left, Client} is handled
 *         `-----------------------^
 *
 * A client is freed only between handlers, so the views that a handler has obtained stay valid.
 *
 * Events for a pending client are *held* until it is accepted. So are broadcasts while its reply is deferred: a reply
 * from another thread has no place among the events, and counts as made when the join's handler returned.
 *
 * All functions run inside the runtime on c, the process's coroutine. w: the running worker, entered, or NULL. */
#ifndef ACTOR_LIVE_AUDIENCE_H
#define ACTOR_LIVE_AUDIENCE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/clients.h>

#include "base/util/hash_table.h"
#include "base/util/list.h"

struct actor;
struct coroutine;
struct outlet;
struct runtime;
struct worker;

enum audience_state { AUDIENCE_PENDING, AUDIENCE_JOINED, AUDIENCE_DEPARTED, AUDIENCE_REFUSED };

struct audience_client {
    struct hash_node hashed;      /* first; the hash is the id. Not in the table once it has departed */
    struct list link;             /* in the list of its state */
    struct outlet *outlet;        /* NULL once it has departed */
    uint64_t first_held;          /* pending: the number of the first event that may be held for it */
    uint64_t first_missed;        /* pending: likewise, of the first broadcast; UINT64_MAX during the join's handler */
    struct join_data *data;       /* or NULL */
    struct presence_entry *entry; /* while it is joined and the process has presence; otherwise NULL */
    uint32_t len;
    uint8_t state;   /* enum audience_state */
    uint8_t bytes[]; /* the `client` of its messages */
};

struct audience {
    struct hash_table by_id;
    struct list pending, joined, departed; /* oldest first */
    struct list outlets;
    struct list held;                /* oldest first */
    struct audience_client *leaving; /* in no list: its {:left, Client} is being delivered; or NULL */
    struct presence *presence;       /* or NULL */
    uint64_t next_held;
    uint64_t tick_ns; /* of the next CLIENTS_TICK; 0: none */
    size_t held_bytes;
    uint32_t joined_count;
    uint32_t watched;                      /* calls whose outcome the process has not seen yet */
    uint32_t init_reminders, init_fetches; /* their numbers before the first of these calls */
    bool scheduled;                        /* a CLIENTS_DEPARTED is in the mailbox */
};

/* Returns the process's audience, and creates it if necessary. */
struct audience *audience_of(struct actor *a);

/* Frees the audience without notifying its clients or their gateways. The calling thread must own the process. */
void audience_destroy(struct runtime *rt, struct actor *a);

/* Returns a pending or joined client, or NULL. */
struct audience_client *audience_find(const struct actor *a, uint64_t id);

/* Like audience_find, and also returns a client that has departed but is not yet freed. */
const struct audience_client *audience_find_any(const struct actor *a, uint64_t id);

static inline mesh_term audience_term_of(const struct audience_client *client)
{
    return (mesh_term){.data = client->bytes, .len = client->len, .owner = MESH_TERM_SOUND};
}

/* Return the outlet with this stream, or with this monitor; or NULL. */
struct outlet *audience_find_stream(const struct actor *a, uint64_t stream);
struct outlet *audience_find_monitor(const struct actor *a, uint64_t monitor);

/* ---- Joining and leaving ---- */

/* Adds a pending client. Errors: MESH_EEXISTS, MESH_ELIMIT, MESH_ENOMEM, and those of outlet_open. */
int audience_add(struct coroutine *c, struct worker *w, uint64_t id, mesh_term term, const mesh_pid *endpoint);

/* Sends a pending client its reply and its held events. is_late: these include the broadcasts. */
void audience_accept(struct coroutine *c, struct worker *w, struct audience_client *client, mesh_term reply,
                     bool is_late);

/* Removes a client without telling it. state: AUDIENCE_DEPARTED, or AUDIENCE_REFUSED for no {:left, Client}. */
void audience_remove(struct coroutine *c, struct worker *w, struct audience_client *client, enum audience_state state);

/* Removes a client, and tells it why: MESH_OK if it is ejected, or an error. */
void audience_end(struct coroutine *c, struct worker *w, struct audience_client *client, int error);

/* Removes the clients of one outlet, or of all if it is NULL. tells: they are told that their joins are lost. */
void audience_close(struct coroutine *c, struct worker *w, struct outlet *only, bool tells);

/* Puts a CLIENTS_DEPARTED at the front of the mailbox, if a client has departed or the audience can be freed. */
void audience_schedule(struct coroutine *c, struct worker *w);

/* Handles that signal: puts the next {:left, Client} at the front of the mailbox, and frees an empty audience. */
void audience_deliver_left(struct coroutine *c, struct worker *w);

/* ---- The functions of mesh/clients.h, in user code, with validated arguments ---- */

size_t audience_list(const mesh_process *self, mesh_client *clients, size_t max);
int audience_broadcast(mesh_process *self, mesh_bytes name, mesh_term payload);
int audience_send(mesh_process *self, uint64_t id, mesh_bytes name, mesh_term payload);
int audience_eject(mesh_process *self, uint64_t id);

#endif
