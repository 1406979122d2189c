/* The thread that takes the spans of a node to their collector, batch by batch. */
#ifndef TRACE_EXPORTER_H
#define TRACE_EXPORTER_H

#include <mesh/trace.h>

struct exporter;
struct logger;
struct spans;

/* Checks the options and starts the thread. node (its name) and log outlive the exporter. MESH_EINVAL, MESH_ESYSTEM,
 * MESH_ENOMEM; why is written where there is more to say than the error does. */
int exporter_start(const mesh_trace_options *options, const char *node, struct logger *log, struct exporter **exporter,
                   mesh_reason *why);

/* Sends what is left, for 3 s at most, and frees everything. Nobody adds spans any more. NULL is allowed. */
void exporter_stop(struct exporter *exporter);

/* Where spans are to be added. Any thread. */
struct spans *exporter_spans(const struct exporter *exporter);

/* mesh_trace_sample. Any thread. */
bool exporter_sample(const struct exporter *exporter, mesh_trace *trace);

#endif
