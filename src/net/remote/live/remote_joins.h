/* Serves processes of other nodes as live clients. Call these functions without holding remote->lock. */
#ifndef NET_REMOTE_LIVE_REMOTE_JOINS_H
#define NET_REMOTE_LIVE_REMOTE_JOINS_H

#include <pthread.h>

#include "actor/live/endpoint.h"
#include "base/util/hash_table.h"

struct incoming_call;
struct remote;

struct remote_joins {
    pthread_mutex_t lock;    /* guards the next four fields; no handler takes it */
    mesh_endpoint *endpoint; /* NULL until the first request. While is_opening, only the opening task uses it */
    bool is_opening;
    struct endpoint_command *waiting, **last; /* the requests that arrived while is_opening */

    _Atomic uint32_t queued;              /* the number of requests that have not run yet; it orders no other data */
    struct hash_table by_ref, by_monitor; /* the joins; only the endpoint's process uses these tables */
};

void remote_joins_init(struct remote *f);
void remote_joins_fini(struct remote *f);

/* Starts a valid and authorized join, push or leave. After MESH_OK this module answers `call`, which is NULL for a
 * cast. Errors: MESH_EBUSY, MESH_ENOMEM. */
int remote_joins_request(struct remote *f, struct worker *w, mesh_bytes peer, mesh_term request,
                         struct incoming_call *call);

#endif
