/* The counters and log messages of fetches. They name the service or the origin, but no path, header or body, which may
 * be private. The functions that take a coroutine run on that of the process, and the first two of them
 * inside the runtime. */
#ifndef ACTOR_FETCH_REPORT_H
#define ACTOR_FETCH_REPORT_H

#include "actor/durable/delivery/fetch_record.h"

struct actor;
struct coroutine;
struct fetches;
struct runtime;

/* An attempt has ended. is_last: its result is the outcome. */
void fetch_report_attempt(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                          const struct fetch_result *result, bool is_last);

/* This node cannot attempt a saved fetch. */
void fetch_report_held(struct coroutine *c, mesh_bytes name, const char *why);

/* mesh_fetch has refused a request. A handler that fails with the error reports only its code. */
void fetch_report_refused(struct coroutine *c, mesh_bytes name, const char *why);

/* A fetch gets no outcome, because its process has to end or is superseded. */
void fetch_report_dropped(struct runtime *rt, struct actor *a, mesh_bytes name);

/* Builds [%{server, capability, module, why, attempts, errors, streak}], as in struct fetch_server. A server is listed
 * for a minute after its last error, or for 15 minutes while no attempt succeeds. It is "" for the fetches that this
 * node cannot attempt. Any thread. Errors: MESH_ENOMEM. */
int fetch_report_servers(struct fetches *fetches, uint64_t now_ns, mesh_buf *out);

#endif
