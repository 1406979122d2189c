/* Keeps the marker of an attempt (attempts.h) from counting as a death while its node lives. */
#ifndef ACTOR_DURABLE_DELIVERY_MARKERS_H
#define ACTOR_DURABLE_DELIVERY_MARKERS_H

struct coroutine;

/* Begins to answer probes of the marker that the running delivery has committed, and to clear it if the node stops. */
void marker_begin(struct coroutine *c);

/* Call this after the gate_save that ends an attempt. With a shared store, or for a suspect, it waits until the
 * attempt's marker is gone from the store. */
void marker_end(struct coroutine *c);

#endif
