/* Background thread that sends a node's trace spans to an OpenTelemetry collector in batches. */
#ifndef ACTOR_TRACE_EXPORTER_H
#define ACTOR_TRACE_EXPORTER_H

#include <mesh/trace.h>

struct exporter;
struct logger;
struct spans;

/* Reads the options and the environment, and starts the thread. *exporter is NULL if there is nothing to export to.
 * node (the node's name) and log must outlive the exporter. Returns MESH_EINVAL, MESH_ESYSTEM or MESH_ENOMEM, and fills
 * why if there are details. */
int exporter_start(const mesh_trace_options *options, const char *node, struct logger *log, struct exporter **exporter,
                   mesh_reason *why);

/* Flushes queued spans for at most 3 s, and frees the exporter (may be NULL). No thread may still add spans. */
void exporter_stop(struct exporter *exporter);

/* Returns the queue to which spans are added. Thread-safe. */
struct spans *exporter_spans(const struct exporter *exporter);

/* Returns the delay after this many failures in a row. It grows exponentially up to a limit, and `random` adds
 * jitter. */
uint64_t exporter_backoff_ms(unsigned failures, uint64_t random);

#endif
