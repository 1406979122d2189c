/* Waiting for room: how mesh_cast_wait retries a cast that a limit has refused.
 *
 * The sender waits in a call whose message is an *offer* (MESSAGE_OFFER), so stops, deadlines, limits and deadlock
 * probes treat it like any caller. On a timeout it fails the offer's ticket instead of just leaving, so it always
 * learns whether the cast was sent.
 *
 * Mailboxes. The offer carries the cast, and waits in the process's lobby (lobby.h).
 *
 * Links, and other limits. Nothing signals when these have room. So the sender sleeps, by waiting on an offer that has
 * no receiver, and then retries. Of the senders for one link, only the first retries; it wakes the next.
 *
 * Mailboxes on other nodes. Their senders queue like those for a link, but new credit wakes the first.
 *
 * Run queues. They have no limit, so a sender that never had to wait could start processes faster than they run. After
 * a start into a long queue, it therefore sleeps until a task at the end of the queue wakes it. */
#ifndef ACTOR_RUNTIME_CALL_OFFER_H
#define ACTOR_RUNTIME_CALL_OFFER_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/call/lobby.h"
#include "actor/runtime/routing/route.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

/* The senders on this node that wait for room on a link to a peer, or for credit, oldest first. Those that wait for
 * the same thing form a *line*. */
struct offer_queue {
    struct spin lock; /* a leaf lock; also guards the last three fields of the waiters */
    struct list waiters;
};

/* A sender that waits for room. The struct is on the sender's stack. */
struct offer_waiter {
    const mesh_request *request;
    struct route_obstacle obstacle; /* why the last attempt was refused */
    struct lobby_place place;       /* the sender's place in a lobby, while a mailbox is the obstacle */
    uint32_t offers;                /* the number of the sender's offers to a mailbox that have timed out */
    uint8_t sleeps;                 /* the number of times that the sender has slept while waiting for credit */
    bool yields;                    /* the cast is sent, and the sender waits for the run queue */
    bool sleeps_long;               /* the sender sleeps until the waiter ahead of it leaves, instead of polling */
    uint16_t line;                  /* the route_obstacle.line in which the sender waits, or 0 */
    struct list link;
    bool is_behind;  /* another waiter in the same line is ahead of this one */
    mesh_from sleep; /* the call in which the sender sleeps; ticket_drop on it wakes the sender */
};

/* Implements mesh_cast_wait for validated arguments, in user code on any thread. */
int offer_cast_wait(struct runtime *rt, const mesh_request *request);

/* Makes the first sender in a line (route_obstacle.line) try again now. Call it inside the runtime. */
void offer_wake(struct runtime *rt, uint16_t line);

/* ---- For dispatch.c ---- */

/* Turns a new message, which already has the cast's term, into an offer. Fails with MESH_ENOMEM. */
int offer_make(const struct offer_waiter *waiter, struct message *m);

/* Puts an offer into a lobby, and fails like lobby_enter. If it has no receiver, it starts the sender's sleep instead,
 * or returns MESH_EBUSY if the waiter ahead has already left. Consumes the offer unless it fails. */
int offer_submit(struct runtime *rt, struct worker *w, struct offer_waiter *waiter, struct message *offer);

#endif
