/* Keeps the marker of an attempt (attempts.h) from counting as a death while its node lives. */
#ifndef ACTOR_DURABLE_DELIVERY_MARKERS_H
#define ACTOR_DURABLE_DELIVERY_MARKERS_H

struct coroutine;

/* Begins to look after the marker that the running delivery has committed. */
void marker_begin(struct coroutine *c);

/* Follows the gate_save that ends an attempt. With a shared store, or for a suspect, waits until its marker is gone. */
void marker_end(struct coroutine *c);

#endif
