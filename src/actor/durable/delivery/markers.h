/* Keeps the marker of an attempt (attempts.h) from counting as a death while its node lives.
 *
 * In a partition, another node may run the same process, find the marker and probe it. That makes this activation
 * stale, so its own save can no longer clear the marker. The node therefore edits the stored row directly: it answers
 * the probes while the handler runs, and withdraws the marker if the attempt's save is refused.
 *
 * A stop is no death either, but its deadline may end the program while the handler runs. So a node that begins to
 * stop clears its markers.
 *
 * The functions run on the process's coroutine. */
#ifndef ACTOR_DURABLE_DELIVERY_MARKERS_H
#define ACTOR_DURABLE_DELIVERY_MARKERS_H

struct coroutine;

/* Begins to look after the marker that the running delivery has committed. */
void marker_begin(struct coroutine *c);

/* Follows the gate_save that ends an attempt. With a shared store, or for a suspect, waits until its marker is gone. */
void marker_end(struct coroutine *c);

#endif
