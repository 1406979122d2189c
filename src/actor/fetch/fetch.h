/* Fetches: named HTTP requests of a process, whose results are its messages. See mesh/fetch.h.
 *
 * A fetch is a record (fetch_record.h), and each attempt a transfer (transfer.h). In a durable process the row of the
 * record is authoritative, and a transfer whose row has changed is dropped (saved.h). Any other process has only the
 * transfer, which a retry replaces with a delayed one. */
#ifndef ACTOR_FETCH_FETCH_H
#define ACTOR_FETCH_FETCH_H

#include "actor/durable/delivery/fetch_record.h"

struct coroutine;
struct message;
struct runtime;
struct services;

enum { FETCHES_MAX = 1000 }; /* the limit on the pending fetches of one process */

/* Installs the fetch hooks in an initialized runtime. Free rt->fetches.context with transfers_destroy. */
void fetch_init(struct runtime *rt, struct services *services);

/* These implement mesh_fetch, mesh_cancel_fetch and mesh_is_fetching. They run as user code, and expect validated names
 * and terms. fetch_start sets the record's key, attempts and since_ms. It explains some errors in `why`. */
int fetch_start(struct coroutine *c, mesh_bytes name, struct fetch_record record, bool replaces, mesh_reason *why);
int fetch_cancel(struct coroutine *c, mesh_bytes name);
bool fetch_is_pending(const struct coroutine *c, mesh_bytes name);

/* Implements mesh_attempt_header. The error MESH_EBADHEADER is explained in `why`. */
int fetch_set_header(struct coroutine *c, mesh_bytes name, mesh_bytes value, mesh_reason *why);

#endif
