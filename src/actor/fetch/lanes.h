/* Lanes limit the open transfers of a service, and the bytes of all its transfers. Absolute URLs have a lane for each
 * origin, and then share a second one. A transfer that is open has a *place* in each of its lanes.
 *
 * All functions need fetches->lock. `ready` collects the transfers that have got their places, which the caller starts
 * after unlocking. */
#ifndef ACTOR_FETCH_LANES_H
#define ACTOR_FETCH_LANES_H

#include "actor/fetch/transfer.h"

/* Charges t to its lanes, and sets t->lane. False: one is full. An empty lane takes a transfer of any size. */
bool lanes_charge(struct transfer *t, const struct services_lane *wanted, bool is_retry);
void lanes_discharge(struct transfer *t);

/* Takes the places that t still needs. It ends up in the queue of a lane, or in `ready`. */
void lanes_advance(struct transfer *t, struct list *ready);
void lanes_dequeue(struct transfer *t);

/* Passes the places of t on to the transfers that wait for them. */
void lanes_close(struct transfer *t, struct list *ready);

#endif
