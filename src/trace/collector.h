/* The connection to a collector of spans: one POST after the other. One thread at a time, unless something else is
 * said. */
#ifndef TRACE_COLLECTOR_H
#define TRACE_COLLECTOR_H

#include <mesh/trace.h>

struct collector;

/* Checks and copies url, headers and timeout_ms of the options; connects to nothing yet. MESH_EINVAL and MESH_ESYSTEM,
 * with the reason; MESH_ENOMEM. */
int collector_create(const mesh_trace_options *options, struct collector **collector, mesh_reason *why);
void collector_destroy(struct collector *collector);

/* Sends a body of JSON, and waits for the answer. False, with the reason: it has not been taken, or nobody knows. */
bool collector_post(struct collector *collector, mesh_bytes body, mesh_reason *why);

/* Posts fail from this time of clock_now_ns on; one that is under way notices within a second. Any thread. */
void collector_end_at(struct collector *collector, uint64_t end_ns);
bool collector_has_ended(struct collector *collector);

#endif
