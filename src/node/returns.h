#ifndef NODE_RETURNS_H
#define NODE_RETURNS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct link_event;
struct membership;
struct node_link;
struct request;

/* ---- at the receiver of a request ---- */

bool returns_is_recallable(const struct membership *m, const struct request *q);

/* Parks a recallable request that belongs at `peer`, and sends its origin `redirect`. */
void returns_redirect(struct membership *m, struct request *q, uint16_t peer);

/* Moves the parked requests that an EVENT_RECALL covers to its list `returned`. */
void returns_collect(struct membership *m, struct link_event *recall);

/* Makes this node the origin of a dead link's parked casts. The caller must hold a reference to the link. */
void returns_adopt(struct membership *m, struct node_link *link);

/* Sends back and frees the collected requests, then sends `recalled`. Call without the lock. */
void returns_send(struct membership *m, struct link_event *recall);

#endif
