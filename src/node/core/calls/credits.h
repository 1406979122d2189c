/* Credits: the flow control that slows a node's senders down to the speed of a receiver on another node.
 *
 * Casts and infos normally need no credit, and cost one test here. When a receiver is crowded, its node sends `credit`
 * (crowds.h). Each new message to it then takes one credit, and gets MESH_EBUSY if there is none, as at a local
 * mailbox. Calls, other receivers and the accepted messages of this node are not affected.
 *
 * An account ends when the peer says so, or with its link. A link loses no message while it lasts, so no sender can
 * wait for a credit that was lost. All functions are thread-safe, and must be called without a lock. */
#ifndef NODE_CORE_CALLS_CREDITS_H
#define NODE_CORE_CALLS_CREDITS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"

struct call_server;
struct membership;
struct node_link;
struct request;
struct route;

/* The most receivers for which a node gives credit, not counting one account for each link as a whole. It is therefore
 * also the most accounts that one peer can open on this node. */
enum { CREDITS_RECEIVERS_MAX = 4096 };

/* This node's accounts of credit from its peers. Their number is in runtime->routing.accounts. */
struct credits {
    struct spin lock;             /* a leaf lock; guards the table, and node_link.accounts */
    struct hash_table accounts;   /* the accounts, by receiver; two peers may each have one for an id that is moving */
    _Atomic uint32_t whole_links; /* the number of accounts with CREDIT_KEY_ALL. Relaxed; also read without the lock */
};

/* Handles a peer's message if it is a `credit`. Returns the errors of credit_message_read, such as MESH_ENOMATCH. */
int credits_receive(struct node_link *from, mesh_bytes bytes);

/* Ends the accounts of a link, after its last message. */
void credits_end_link(struct node_link *link);

void credits_fini(struct credits *credits);

/* Takes the credit for a new local cast by id. MESH_EBUSY: there is none, and r->obstacle is set unless it is NULL. */
int credits_take(struct membership *m, const struct route *r);

/* Implements routing.take_credit: takes the credit for a message to a pid or a registered name. */
int credits_take_for_server(void *context, const struct call_server *to);

/* Takes the credit to forward a peer's cast. MESH_EBUSY: there is no credit. That is not counted as a reached limit. */
int credits_take_to_forward(struct node_link *to, const struct request *q);

#endif
