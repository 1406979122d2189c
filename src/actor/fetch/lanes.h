/* Lanes limit the concurrent HTTP requests to a service. Requests with absolute URLs pass through two lanes: one for
 * their origin, and then one that all origins share.
 *
 * A lane has two *pools* of places. A transfer needs a place in the first pool to be open. A saved fetch needs a place
 * in the second before its attempt is claimed (saved.h), and keeps it until its transfer ends. The second pool is twice
 * as large, so that the next requests are ready when a transfer ends, while a killed node wastes few attempts.
 *
 * All functions need fetches->lock. */
#ifndef ACTOR_FETCH_LANES_H
#define ACTOR_FETCH_LANES_H

#include <stdbool.h>
#include <stddef.h>

#include "actor/fetch/services.h"
#include "base/util/list.h"

struct fetches;
struct transfer_lane;

enum lanes_pool { LANES_OPEN, LANES_CLAIMS, LANES_POOLS };

/* A ticket asks for a place in one pool of a lane and then, for an absolute URL, in that pool of the shared lane. */
struct lanes_ticket {
    /* Links the ticket into a pool's queue while it waits, and then into its owner's list `granted`. */
    struct list link;
    struct transfer_lane *lane; /* the first lane, to which the ticket holds a reference */
    uint32_t bytes;             /* the bytes that the ticket takes up in the pool of claims */
    uint8_t pool;               /* enum lanes_pool */
    uint8_t places;             /* the number of lanes in which the ticket has a place */
    bool is_queued;
    /* Set if no caller has prompted the request. Such tickets take turns with the others, so that a backlog does not
     * delay callers. */
    bool is_due_work;
};

/* Returns a reference to the wanted lane, and creates the lane if necessary. */
struct transfer_lane *lanes_find(struct fetches *f, const struct services_lane *wanted);
void lanes_hold(struct transfer_lane *lane);
void lanes_release(struct fetches *f, struct transfer_lane *lane);

/* Returns the name of the lane's service or origin. Needs no lock. */
const char *lanes_name(const struct transfer_lane *lane);

/* These add and subtract the bytes of a non-durable process's transfer. lanes_charge returns false if a lane is full.
 * An empty lane accepts any size. */
bool lanes_charge(const struct fetches *f, struct transfer_lane *lane, size_t bytes, bool is_retry);
void lanes_discharge(struct transfer_lane *lane, size_t bytes);

/* Takes the places that a ticket still needs. The ticket joins `granted` if it gets them all, or else the queue of a
 * full pool. */
void lanes_advance(struct fetches *f, struct lanes_ticket *ticket, struct list *granted);

/* Takes a ticket out of its list, and gives its places to waiting tickets. Those that then have all their places are
 * appended to `granted`. */
void lanes_leave(struct fetches *f, struct lanes_ticket *ticket, struct list *granted);

/* Changes the bytes that a ticket takes up, even if its pools then exceed their limit. */
void lanes_resize(struct lanes_ticket *ticket, size_t bytes);

#endif
