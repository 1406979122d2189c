/* A message of the log that is written in a trace names it: trace_id and span_id are its first fields, so that they
 * stay when a long line is cut. */
#ifndef BASE_LOG_TRACE_H
#define BASE_LOG_TRACE_H

#include <mesh/log.h>
#include <mesh/trace.h>

/* What the fields of such a message are in. */
struct log_trace_space {
    mesh_log_field fields[2 + MESH_LOG_FIELDS_MAX];
    char trace_id[32], span_id[16];
};

/* Puts them before the fields of an event, which then points into space. trace NULL: nothing happens. */
void log_trace_add(mesh_log_event *event, const mesh_trace *trace, struct log_trace_space *space);

#endif
