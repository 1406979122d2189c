/* The live clients on other nodes. Call the functions without the lock of the struct remote. */
#ifndef NET_REMOTE_LIVE_REMOTE_JOINS_H
#define NET_REMOTE_LIVE_REMOTE_JOINS_H

#include <pthread.h>

#include "actor/live/endpoint.h"
#include "base/util/hash_table.h"

struct incoming_call;
struct remote;

struct remote_joins {
    pthread_mutex_t lock;    /* guards the next four fields; no handler takes it */
    mesh_endpoint *endpoint; /* NULL until the first request. While is_opening, only that task uses it */
    bool is_opening;
    struct endpoint_command *waiting, **last; /* the requests that arrived while is_opening */

    _Atomic uint32_t queued;              /* requests that have not run; relaxed */
    struct hash_table by_ref, by_monitor; /* the joins; only the endpoint's process uses these tables */
};

void remote_joins_init(struct remote *f);
void remote_joins_fini(struct remote *f);

/* Starts a valid and authorized join, push or leave. MESH_OK takes over the call, which is NULL for a cast.
 * Errors: MESH_EBUSY, MESH_ENOMEM. */
int remote_joins_request(struct remote *f, struct worker *w, mesh_bytes peer, mesh_term request,
                         struct incoming_call *call);

#endif
