/* Lanes limit the requests of a service. Absolute URLs have a lane for each origin, and then share a second one.
 *
 * A lane has two *pools* of places. A transfer needs a place in the first to be open. A saved fetch needs one in the
 * second before it is claimed, and keeps it until its transfer ends. That pool is twice as large: the next requests are
 * ready when a transfer ends, but a kill costs few attempts.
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

/* A request for a place in one pool of a lane, and then of the shared lane. */
struct lanes_ticket {
    struct list link;           /* in the queue of a pool; then in the list `granted`, which is the owner's */
    struct transfer_lane *lane; /* the ticket has a reference */
    uint32_t bytes;             /* that it takes in the pool of claims */
    uint8_t pool;               /* enum lanes_pool */
    uint8_t places;             /* the number of lanes in which it has one */
    bool is_queued;
    bool is_due_work; /* it takes turns with the other tickets, so that a backlog does not delay callers */
};

/* Returns a reference to a lane, which it creates if necessary. */
struct transfer_lane *lanes_find(struct fetches *f, const struct services_lane *wanted);
void lanes_hold(struct transfer_lane *lane);
void lanes_release(struct fetches *f, struct transfer_lane *lane);

/* The name of its service, or its origin. Needs no lock. */
const char *lanes_name(const struct transfer_lane *lane);

/* Count the bytes of a transfer that is not saved. False: a lane is full. An empty lane takes any size. */
bool lanes_charge(const struct fetches *f, struct transfer_lane *lane, size_t bytes, bool is_retry);
void lanes_discharge(struct transfer_lane *lane, size_t bytes);

/* Takes the places that a ticket still needs. It ends up in the queue of a pool, or in `granted`. */
void lanes_advance(struct fetches *f, struct lanes_ticket *ticket, struct list *granted);

/* Takes a ticket out of its list, and passes its places on. `granted` gets the tickets that then have all theirs. */
void lanes_leave(struct fetches *f, struct lanes_ticket *ticket, struct list *granted);

/* Changes the bytes of a ticket, even beyond the limit. */
void lanes_resize(struct lanes_ticket *ticket, size_t bytes);

#endif
