/* Topic subscriptions of local processes, and delivery of published messages to them.
 *
 * Subscribing and unsubscribing take constant time, under a stripe's lock. Delivery copies the subscriber list under
 * that lock and sends without it. A large fan-out from another node is queued for a task, which sends in order, so that
 * the link's worker keeps reading. */
#ifndef NET_GROUPS_TOPICS_H
#define NET_GROUPS_TOPICS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct access;
struct runtime;
struct topics;
struct worker;

enum {
    TOPICS_INLINE_MAX = 512,  /* a larger fan-out from another node goes to the task */
    TOPICS_QUEUE_MAX = 65536, /* the most messages queued for the task; further ones are dropped and logged */
    TOPICS_QUEUE_MAX_BYTES = 256 << 20,
};

struct topics *topics_create(struct runtime *rt);

/* Call after all processes and tasks have ended. */
void topics_destroy(struct topics *t);

/* Subscribe and unsubscribe. Idempotent; only the process itself may call them. Errors: MESH_ENOMEM, MESH_ELIMIT. */
int topics_add(struct topics *t, mesh_bytes topic, uint64_t number);
void topics_remove(struct topics *t, mesh_bytes topic, uint64_t number);

void topics_remove_all(struct topics *t, uint64_t number);

/* The first returns whether a process has subscribed to any topic, and the second whether it has subscribed to this
 * topic. Both are thread-safe. */
bool topics_has_subscriber(struct topics *t, uint64_t number);
bool topics_is_subscribed(struct topics *t, mesh_bytes topic, uint64_t number);

/* Checks whether a topic's local subscribers can take another message, and returns the result of fanout_admit.
 * Thread-safe. */
int topics_admit(struct topics *t, mesh_bytes topic);

/* A publishing peer that may not call every capability. */
struct topics_origin {
    struct access *access;
    mesh_bytes peer;
};

/* Sends an info to the local subscribers that the origin may call, or to all if it is NULL. Call from user code, on any
 * thread. Errors: MESH_ENOMEM. */
int topics_send(struct topics *t, const struct topics_origin *origin, mesh_bytes topic, mesh_term message);

/* Like topics_send, but from inside the runtime on worker w: for messages from peers or released by a gate. */
void topics_deliver(struct topics *t, struct worker *w, const struct topics_origin *origin, mesh_bytes topic,
                    mesh_term message);

#endif
