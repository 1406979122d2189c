/* Returns: the other side of recalls.h, at the node that a request was sent to.
 *
 * A request is *recallable* if it comes straight from the node where it began, and that node knows recalls. If it
 * cannot be delivered here, it is parked, and later ones for its id are parked behind it. Forwarding it would let the
 * sender's later requests overtake it on a direct route. It leaves when it can be delivered, when it is late, or when
 * its origin recalls it. */
#ifndef NODE_RETURNS_H
#define NODE_RETURNS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct link_event;
struct membership;
struct node_link;
struct request;

/* ---- with the lock ---- */

bool returns_is_recallable(const struct membership *m, const struct request *q);

/* Parks a recallable request that belongs at `peer`, and asks its origin for a recall. */
void returns_redirect(struct membership *m, struct request *q, uint16_t peer);

/* Moves the parked requests that an EVENT_RECALL asks for to its list `returned`. */
void returns_collect(struct membership *m, struct link_event *recall);

/* The link has ended, so its parked casts will not be recalled: this node becomes their origin. The caller has a count
 * of the link. */
void returns_adopt(struct membership *m, struct node_link *link);

/* ---- without the lock ---- */

/* Sends the requests of returns_collect back and frees them, then sends `recalled`. */
void returns_send(struct membership *m, struct link_event *recall);

#endif
