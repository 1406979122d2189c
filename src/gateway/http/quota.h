/* The admission of public requests by fair shares (shares.h) of a port's connections and of its memory for bodies.
 *
 * A request counts against its tenant until its call and its response have both ended. It counts half once its client
 * no longer waits, since it then needs no connection. All functions are thread-safe. */
#ifndef GATEWAY_HTTP_QUOTA_H
#define GATEWAY_HTTP_QUOTA_H

#include <pthread.h>

#include "gateway/http/shares.h"

struct quota {
    pthread_mutex_t lock; /* a leaf; also guards the tickets */
    struct shares requests, bodies;
};

/* What one request has taken. It starts as zero. */
struct quota_ticket {
    struct share *request, *body;
    size_t halves, body_bytes;
};

/* The reserve for bodies is as large as their capacity. */
void quota_init(struct quota *q, size_t requests, size_t reserve, size_t body_bytes);
void quota_fini(struct quota *q);

/* Count a request, and further bytes of its body. Return false if the tenant has used up its share. */
bool quota_enter(struct quota *q, struct quota_ticket *ticket, mesh_bytes tenant);
bool quota_add_body(struct quota *q, struct quota_ticket *ticket, mesh_bytes tenant, size_t bytes);

/* Makes a request count half, unless it has left. Returns true if its tenant has many others. May be repeated. */
bool quota_halve(struct quota *q, struct quota_ticket *ticket);

/* Gives back all that a request has taken. May be repeated. */
void quota_leave(struct quota *q, struct quota_ticket *ticket);

/* Returns the number of requests beyond each tenant's first. */
size_t quota_surplus(struct quota *q);

/* Returns true if a request of the anonymous clients, or else the first one of a subject, would be admitted. */
bool quota_is_open(struct quota *q, bool is_anonymous);

#endif
