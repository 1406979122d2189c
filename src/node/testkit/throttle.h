/* One direction of a simulated link that has a bandwidth.
 *
 * Messages pass through the outbox of a real link, so its rules of order and its limits apply. Each of its batches
 * takes the time that its bytes need, and then yields the messages that it completes. Used by the test's thread. */
#ifndef NODE_TESTKIT_THROTTLE_H
#define NODE_TESTKIT_THROTTLE_H

#include "net/distribution/outbox.h"

struct throttle {
    struct outbox outbox;
    struct outbox_batch batch; /* in transit, or empty */
    struct frame_reader reader;
    uint64_t bytes_per_s;
    uint64_t due_ns; /* when the batch has passed; UINT64_MAX if there is none */
};

struct throttle *throttle_create(uint64_t bytes_per_s, const struct outbox_limits *limits);

/* Drops the remaining messages. NULL is ignored. */
void throttle_destroy(struct throttle *t);

/* Errors as for outbox_put. */
int throttle_put(struct throttle *t, const struct outbox_message *m);

/* Call it from due_ns on. Passes each completed message, valid during the call, to `take`, and starts the next batch.
 */
void throttle_advance(struct throttle *t, void (*take)(void *context, mesh_bytes body), void *context);

#endif
