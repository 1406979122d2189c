/* See log_trace.h. */
#include "base/log_trace.h"

#include "base/load.h"
#include "base/log.h"
#include "base/quote.h"

void log_trace_add(mesh_log_event *event, const mesh_trace *trace, struct log_trace_space *space)
{
    size_t count = 0;
    if (trace == NULL || event->count > MESH_LOG_FIELDS_MAX)
        return;
    space->fields[count++] = log_name("trace_id", quote_hex(trace->trace_id, sizeof trace->trace_id, space->trace_id));
    if (load_le64(trace->span_id) != 0)
        space->fields[count++] = log_name("span_id", quote_hex(trace->span_id, sizeof trace->span_id, space->span_id));
    for (size_t i = 0; i < event->count; i++)
        space->fields[count++] = event->fields[i];
    event->fields = space->fields;
    event->count = count;
}
