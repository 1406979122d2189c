/* Binary form of a trace context (trace id, span id, flags), as sent between nodes and saved with durable messages. */
#ifndef BASE_TERM_TRACEPARENT_H
#define BASE_TERM_TRACEPARENT_H

#include <mesh/trace.h>

_Static_assert(sizeof(mesh_trace) == 25 && _Alignof(mesh_trace) == 1,
               "its bytes are sent to other nodes and stored with posts, and read where they are");

/* Whether a trace id or span id is valid, which means that it is not all zeros. */
static inline bool traceparent_is_id(const uint8_t *id, size_t len)
{
    uint8_t any = 0;
    for (size_t i = 0; i < len; i++)
        any |= id[i];
    return any != 0;
}

static inline mesh_bytes traceparent_bytes(const mesh_trace *trace)
{
    return (mesh_bytes){trace, sizeof *trace};
}

/* Returns the bytes as a trace context without copying, or NULL if they are not a valid one. */
static inline const mesh_trace *traceparent_view(mesh_bytes bytes)
{
    const mesh_trace *trace = bytes.data;
    return bytes.len == sizeof *trace && traceparent_is_id(trace->trace_id, sizeof trace->trace_id) ? trace : NULL;
}

#endif
