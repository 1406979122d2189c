/* The audience holds the live clients of one activation of a process, and its streams to their gateways (outlet.h). It
 * exists only while the process has clients or watched calls (serve.c), and only the process's owner uses it.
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
    /* The node in by_id, until the client departs. Its hash is the client's id. It must be the first member. */
    struct hash_node hashed;
    struct list link;      /* the link in the audience's list for the client's state */
    struct outlet *outlet; /* the stream to the client's gateway; NULL once the client has departed */
    uint64_t first_held;   /* while the client is pending, the number of the first event that may be held for it */
    /* While the client is pending, the number of the first broadcast that is held for it. It is UINT64_MAX during the
     * handler of the join. */
    uint64_t first_missed;
    struct join_data *data; /* the terms that the process has attached to the join, or NULL */
    /* The client's presence entry while it is joined and the process has presence; otherwise NULL. */
    struct presence_entry *entry;
    uint32_t len;
    uint8_t state;   /* enum audience_state */
    uint8_t bytes[]; /* the term `Client` that the handler gets in this client's messages */
};

struct audience {
    struct hash_table by_id;
    struct list pending, joined, departed; /* the clients in each state, oldest first */
    struct list outlets;
    struct list held; /* the events that are held for pending clients, oldest first */
    /* The client whose {:left, Client} is being delivered, or NULL. It is in no list. */
    struct audience_client *leaving;
    struct presence *presence; /* NULL unless the module uses presence */
    uint64_t next_held;
    uint64_t tick_ns; /* when the next check of the stored version is due (serve.c); 0 if none is */
    size_t held_bytes;
    uint32_t joined_count;
    uint32_t watched; /* the number of watched calls whose outcome the process has not seen yet */
    /* The numbers of reminders and fetches that the process had before the first watched call. */
    uint32_t init_reminders, init_fetches;
    bool scheduled; /* a CLIENTS_DEPARTED is in the mailbox */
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

/* These return the outlet with this stream number or this monitor, or NULL. */
struct outlet *audience_find_stream(const struct actor *a, uint64_t stream);
struct outlet *audience_find_monitor(const struct actor *a, uint64_t monitor);

/* ---- Joining and leaving ---- */

/* Adds a pending client. Errors: MESH_EEXISTS, MESH_ELIMIT, MESH_ENOMEM, and those of outlet_open. */
int audience_add(struct coroutine *c, struct worker *w, uint64_t id, mesh_term term, const mesh_pid *endpoint);

/* Accepts a pending client, and sends it its reply and the events held for it. If the reply was deferred (is_late), the
 * held broadcasts are sent too. */
void audience_accept(struct coroutine *c, struct worker *w, struct audience_client *client, mesh_term reply,
                     bool is_late);

/* Removes a client without telling it. `state` is AUDIENCE_DEPARTED, or AUDIENCE_REFUSED if the process is to get no
 * {:left, Client}. */
void audience_remove(struct coroutine *c, struct worker *w, struct audience_client *client, enum audience_state state);

/* Removes a client, and tells it why: MESH_OK if it is ejected, or an error. */
void audience_end(struct coroutine *c, struct worker *w, struct audience_client *client, int error);

/* Removes the clients of one outlet, or of all if `only` is NULL. With `tells`, they are told that their joins are
 * lost. */
void audience_close(struct coroutine *c, struct worker *w, struct outlet *only, bool tells);

/* Puts a CLIENTS_DEPARTED at the front of the mailbox, if a client has departed or the audience can be freed. */
void audience_schedule(struct coroutine *c, struct worker *w);

/* Handles a CLIENTS_DEPARTED: puts the next {:left, Client} at the front of the mailbox, and frees an empty
 * audience. */
void audience_deliver_left(struct coroutine *c, struct worker *w);

/* ---- The functions of mesh/clients.h, in user code, with validated arguments ---- */

size_t audience_list(const mesh_process *self, mesh_client *clients, size_t max);
int audience_broadcast(mesh_process *self, mesh_bytes name, mesh_term payload);
int audience_send(mesh_process *self, uint64_t id, mesh_bytes name, mesh_term payload);
int audience_eject(mesh_process *self, uint64_t id);

#endif
