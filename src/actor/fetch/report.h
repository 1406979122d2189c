/* The counters and log messages of fetches. They name the service or the origin, but no path, header or body, which may
 * be private. The functions that take a coroutine run on the process's coroutine. fetch_report_attempt and
 * fetch_report_held run inside the runtime, not as user code. */
#ifndef ACTOR_FETCH_REPORT_H
#define ACTOR_FETCH_REPORT_H

#include "actor/durable/delivery/fetch_record.h"

struct actor;
struct coroutine;
struct fetches;
struct runtime;

/* Counts an attempt that has ended, and logs it if it has failed. is_last says that no retry follows. */
void fetch_report_attempt(struct coroutine *c, mesh_bytes name, const struct fetch_record *record,
                          const struct fetch_result *result, bool is_last);

/* Reports that this node cannot attempt a saved fetch, which therefore waits. */
void fetch_report_held(struct coroutine *c, mesh_bytes name, const char *why);

/* Logs why mesh_fetch has refused a request, since a handler that fails with the error reports only its code. */
void fetch_report_refused(struct coroutine *c, mesh_bytes name, const char *why);

/* Logs that a fetch gets no outcome, because its process has to end or is superseded. */
void fetch_report_dropped(struct runtime *rt, struct actor *a, mesh_bytes name);

/* Builds [%{server, capability, module, why, attempts, errors, streak}], as in struct fetch_server. A server is listed
 * for a minute after its last error, or for 15 minutes while no attempt succeeds. The fetches that this node cannot
 * attempt are listed under the server "". Thread-safe. Errors: MESH_ENOMEM. */
int fetch_report_servers(struct fetches *fetches, uint64_t now_ns, mesh_buf *out);

#endif
