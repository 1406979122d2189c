/* Waiting for room: how mesh_cast_wait retries a cast after a full mailbox or a full link to a peer has refused it.
 *
 * The sender waits in a call whose message is an *offer* (MESSAGE_OFFER), so stops, deadlines, limits and deadlock
 * probes treat it like any caller. On a timeout it fails the offer's ticket instead of just leaving, so it always
 * learns whether the cast was sent.
 *
 * Mailboxes. The offer carries the cast, and joins the mailbox beyond max_mailbox. Each time the process has taken a
 * quarter of that many messages, it turns the offers that are now within the limit into casts, and answers them.
 *
 * Links, and other limits. Nothing signals when these have room. So the sender sleeps, by waiting on an offer that has
 * no receiver, and then retries. Of the senders for one link, only the first retries; it wakes the next. */
#ifndef ACTOR_RUNTIME_CALL_OFFER_H
#define ACTOR_RUNTIME_CALL_OFFER_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/routing/route.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

/* The senders on this node that wait for room on a link to a peer, oldest first. */
struct offer_queue {
    struct spin lock; /* a leaf lock; also guards the last three fields of the waiters */
    struct list waiters;
};

/* A sender that waits for room. The struct is on the sender's stack. */
struct offer_waiter {
    const mesh_request *request;
    struct route_obstacle obstacle; /* why the last attempt was refused */
    bool sleeps_long;               /* the sender sleeps until the waiter ahead of it leaves, instead of polling */
    uint16_t peer;                  /* the index of the peer whose link the sender waits for, or 0 */
    struct list link;
    bool is_behind;  /* another waiter for the same peer is ahead of it */
    mesh_from sleep; /* the call in which the sender sleeps; ticket_drop on it wakes the sender */
};

/* Implements mesh_cast_wait for validated arguments, in user code on any thread. */
int offer_cast_wait(struct runtime *rt, const mesh_request *request);

/* ---- For dispatch.c and route.c ---- */

/* Turns a new message, which already has the cast's term, into an offer. Fails with MESH_ENOMEM. */
int offer_make(const struct offer_waiter *waiter, struct message *m);

/* Starts a sender's sleep, and consumes its offer, which has no receiver. If the waiter ahead has already left, it
 * returns MESH_EBUSY instead, and the caller keeps the offer. */
int offer_begin_sleep(struct runtime *rt, struct worker *w, struct offer_waiter *waiter, struct message *offer);

/* Checks whether an offer may be pushed to a, as route_admit does for other messages. */
int offer_admit(struct runtime *rt, struct actor *a, struct message *offer);

/* ---- For the owner of a process ---- */

/* Turns the offers that now fit into casts. Call it after taking an ordinary message, if ACTOR_HAS_OFFERS is set. */
void offer_accept_due(struct worker *w, struct actor *a);

/* Consumes a dequeued offer. Unless its sender has given up, its cast becomes the process's next message. */
void offer_accept_next(struct worker *w, struct actor *a, struct message *offer);

#endif
