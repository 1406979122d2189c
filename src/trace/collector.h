/* HTTP connection to an OpenTelemetry collector, for one POST at a time. Not thread-safe unless noted. */
#ifndef TRACE_COLLECTOR_H
#define TRACE_COLLECTOR_H

#include <mesh/trace.h>

struct collector;

/* Validates and copies url, headers and timeout_ms, without connecting. MESH_EINVAL and MESH_ESYSTEM fill why;
 * MESH_ENOMEM does not. */
int collector_create(const mesh_trace_options *options, struct collector **collector, mesh_reason *why);
void collector_destroy(struct collector *collector);

/* Posts a JSON body and waits for the response. Returns false and fills why unless the status is 2xx. */
bool collector_post(struct collector *collector, mesh_bytes body, mesh_reason *why);

/* Sets the clock_now_ns time at which posts fail. A post in flight notices within a second. Thread-safe. */
void collector_set_deadline(struct collector *collector, uint64_t deadline_ns);
bool collector_is_expired(struct collector *collector);

#endif
