/* The choice of the connection that a full port closes to admit a new one, so that idle and slow clients cannot lock
 * out the others.
 *
 * A *stranger* is a connection that has shown no valid token, or whose present request counts against no subject. A
 * connection has *hung up* if its client ended its output during a call. That client has probably gone, but TCP does
 * not tell it from one that still reads. Any other connection with an admitted request is in no queue. The order is:
 *
 *    1. those that have hung up, of tenants with many requests
 *    2. the idle ones of a subject that has a quarter of the room, and more than the strangers
 *    3. strangers, unless they are few and young: new clients are strangers too, and must not evict each other
 *    4. idle ones, of the subject with the most connections
 *    5. the others that have hung up
 *
 * The accepting loop evicts the connections of all loops. It only shuts down the socket, and the owner then closes it.
 */
#ifndef GATEWAY_HTTP_EVICTION_H
#define GATEWAY_HTTP_EVICTION_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/util/list.h"
#include "gateway/http/shares.h"
#include "gateway/http/stream.h"

enum {
    EVICTION_GRACE_MS = 1000,
    EVICTION_MAX_SCAN = 1024,   /* idle connections that are compared for one eviction */
    EVICTION_MAX_CLOSING = 256, /* evicted connections that their loops have not closed yet */
};

enum eviction_class {
    EVICTION_EXEMPT,
    EVICTION_STRANGER,
    EVICTION_IDLE,
    EVICTION_HUNG_UP,
    EVICTION_HUNG_UP_MANY,
    EVICTION_CLASSES
};

/* The eviction state of one connection. Set `stream`, and zero the rest. */
struct eviction_entry {
    struct stream *stream;

    /* The lock guards the fields below. The stream's owner may read `class` and `subject` without it, and is_evicted
     * while the entry is exempt. */
    enum eviction_class class;
    struct share *subject; /* the subject of the connection's last valid token, or NULL */
    struct list link;
    uint64_t since_ms;
    bool is_evicted;
};

struct eviction {
    pthread_mutex_t lock;                 /* a leaf lock: no other lock is taken under it */
    struct list queues[EVICTION_CLASSES]; /* the entries of each class, oldest first */
    size_t strangers, closing;
    struct shares subjects; /* the number of connections of each subject */
    void (*abandon)(struct eviction_entry *entry);
    _Atomic uint64_t evicted; /* a relaxed counter */
};

/* `abandon` wakes the owner of an evicted connection that has hung up. It runs under the lock, which keeps the entry
 * alive, so it must take no lock itself. */
void eviction_init(struct eviction *e, void (*abandon)(struct eviction_entry *entry));
void eviction_fini(struct eviction *e);

/* Moves a connection to the end of a queue, unless it is in that queue. Only the stream's thread may call it. */
void eviction_place(struct eviction *e, struct eviction_entry *entry, enum eviction_class class);

/* Sets the subject of a connection, which EVICTION_IDLE requires. Only the stream's thread may call it. */
void eviction_identify(struct eviction *e, struct eviction_entry *entry, mesh_bytes subject);

/* Removes a connection, before its socket is closed or passed on, and decrements *count. */
void eviction_remove(struct eviction *e, struct eviction_entry *entry, atomic_size_t *count);

/* Evicts connections until fewer than `max` of *count remain, as far as it may. Returns how many remain.
 * `room` is the part of `max` that greedy tenants have not taken for pending requests. */
size_t eviction_make_room(struct eviction *e, const atomic_size_t *count, size_t max, size_t room, uint64_t now_ms);

#endif
