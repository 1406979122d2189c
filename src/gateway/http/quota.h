/* The admission of public requests by fair shares (shares.h) of a port's connections and of its memory for bodies.
 *
 * A request counts against its tenant until its call and its response have both ended. It counts half once its client
 * no longer waits, since it then needs no connection. All functions are thread-safe. */
#ifndef GATEWAY_HTTP_QUOTA_H
#define GATEWAY_HTTP_QUOTA_H

#include <pthread.h>

#include "gateway/http/shares.h"

struct quota {
    pthread_mutex_t lock; /* a leaf lock, which also guards the tickets */
    struct shares requests, bodies;
};

/* The parts of the quota that one request has taken. It starts zeroed. */
struct quota_ticket {
    struct share *request, *body;
    size_t halves, body_bytes;
};

/* Initializes a quota. body_bytes is both the capacity for bodies and the size of their reserve. */
void quota_init(struct quota *q, size_t requests, size_t reserve, size_t body_bytes);
void quota_fini(struct quota *q);

/* quota_enter counts a request, and quota_add_body counts further bytes of its body. Both return false if the tenant
 * has used up its share. */
bool quota_enter(struct quota *q, struct quota_ticket *ticket, mesh_bytes tenant);
bool quota_add_body(struct quota *q, struct quota_ticket *ticket, mesh_bytes tenant, size_t bytes);

/* Makes a request count half, unless it has left the quota. Returns true if its tenant has many other requests. It may
 * be called repeatedly. */
bool quota_halve(struct quota *q, struct quota_ticket *ticket);

/* Gives back all that a request has taken. May be repeated. */
void quota_leave(struct quota *q, struct quota_ticket *ticket);

/* Returns the number of requests beyond each tenant's first. */
size_t quota_surplus(struct quota *q);

/* Returns true if a request of the anonymous clients, or else the first one of a subject, would be admitted. */
bool quota_is_open(struct quota *q, bool is_anonymous);

#endif
