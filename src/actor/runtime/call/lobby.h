/* Lobbies: the offers (offer.h) that wait for room in a process's mailbox, oldest first.
 *
 * An offer waits outside the mailbox, so it takes no place from a call, and delays none. To *admit* it is to push its
 * cast and answer its sender. That happens when the process suspends, ends its turn, or has taken a quarter of its
 * mailbox. So room is never left unused for long, and yet a fast process does not wake a sender for each message.
 *
 * Waiting senders keep a mailbox full, so two rules share it with other messages. Those may exceed max_mailbox by a
 * quarter. And however full they keep it, one offer is admitted for every two messages that the process takes.
 *
 * A lobby exists only while it has senders, and is guarded by the lock of its process's stripe in the id table. */
#ifndef ACTOR_RUNTIME_CALL_LOBBY_H
#define ACTOR_RUNTIME_CALL_LOBBY_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/message/message.h"
#include "base/util/list.h"

struct actor;
struct id_table_stripe;
struct lobby;
struct runtime;
struct worker;

/* A sender's place in a lobby, on the sender's stack. It outlasts an offer that times out. Zero it before use. */
struct lobby_place {
    /* NULL unless the sender must call lobby_leave. The stripe's lock guards the other fields. */
    struct id_table_stripe *stripe;
    struct lobby *lobby; /* NULL once the place is in no lobby */
    struct list link;
    struct message *offer; /* holds a reference while `lobby` is set */
};

/* A worker's postponed admission. Worker's thread only. */
struct lobby_callback {
    struct deferred item; /* must be first */
    uint32_t slot;        /* the process's slot in the pid table */
    bool is_queued;
};

/* In the functions below, w is the running worker or NULL, and the caller holds no lock unless the comment says so. */

/* ---- For senders ---- */

/* Notes that a sender has found the mailbox full, and is about to wait. Under the stripe lock. */
void lobby_announce(struct actor *a);

/* Puts an offer into the lobby of the process with this number, and consumes it unless it fails. A place that is there
 * already keeps its rank. Errors: MESH_ENOPROCESS (cast again at once), MESH_ECYCLE, MESH_EBUSY (the node is full),
 * MESH_ENOMEM. The offer is answered with MESH_OK if its cast was sent, and otherwise with one of these errors. */
int lobby_enter(struct runtime *rt, struct worker *w, uint64_t number, struct lobby_place *place,
                struct message *offer);

/* Gives up a place whose offer has been answered or has failed. */
void lobby_leave(struct runtime *rt, struct lobby_place *place);

/* Whether a message that does not wait may enter a full mailbox of `queued` messages. Under the stripe lock. */
bool lobby_leaves_room(const struct actor *a, uint32_t queued);

/* ---- For the owner of a process that has ACTOR_HAS_OFFERS ---- */

/* Admits the offers that fit, now or soon. Call it after taking a message. */
void lobby_note_room(struct worker *w, struct actor *a);

/* Makes all waiting senders cast again. */
void lobby_dismiss(struct runtime *rt, struct worker *w, struct actor *a);

/* The two halves of lobby_dismiss. lobby_empty runs under the stripe lock, and returns the offers to answer. */
struct message *lobby_empty(struct runtime *rt, struct worker *w, struct actor *a);
void lobby_answer(struct runtime *rt, struct worker *w, struct message *offers);

/* Returns a new reference to the first offer that `matches`, or NULL. `matches` runs under the stripe lock. */
struct message *lobby_find(struct runtime *rt, struct actor *a, bool (*matches)(struct message *m, const void *key),
                           const void *key);

#endif
