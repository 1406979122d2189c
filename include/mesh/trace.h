/* Traces: which handlers a request has led to, on which nodes, and how long each of them took.
 *
 * Every thread, handler and task has a current trace, or none. Its calls, casts and posts take that along, also to
 * other nodes; tasks, completions and the functions of mesh_blocking inherit it. The handler of such a message runs in
 * the trace, and what is logged meanwhile names it. If the trace is sampled and the node exports, the handler becomes a
 * span. A trace does not go with infos, topics, timers, reminders and mesh_rpc, nor to BEAM nodes.
 *
 * All functions but mesh_trace_export may be called anywhere.
 * Sources: W3C Trace Context, and OTLP/HTTP with JSON of OpenTelemetry. */
#ifndef MESH_TRACE_H
#define MESH_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    MESH_TRACE_SAMPLED = 1,    /* a bit of flags: spans are recorded */
    MESH_TRACE_TEXT_SIZE = 56, /* bytes of a traceparent and its NUL */
};

/* A place in a trace. A plain value, which may be copied and kept. */
typedef struct mesh_trace {
    uint8_t trace_id[16]; /* all zero: no trace */
    uint8_t span_id[8];   /* the parent of the spans that follow; all zero: they have none */
    uint8_t flags;
} mesh_trace;

/* Reads the value of a traceparent header: "00-", 32 digits of the trace, "-", 16 of the span, "-", 2 of flags, all in
 * lower-case hexadecimal. Of a later version it reads these fields, and of its flags MESH_TRACE_SAMPLED.
 * Errors: MESH_EINVAL (NULL, another form, an id of zeros). */
MESH_API int mesh_trace_parse(mesh_bytes traceparent, mesh_trace *trace);

/* Writes such a value, for a request to another service. Errors: MESH_EINVAL (NULL, an id of zeros). */
MESH_API int mesh_trace_format(const mesh_trace *trace, char traceparent[MESH_TRACE_TEXT_SIZE]);

/* Makes a copy of trace the current one; NULL: there is none. It holds until the next such call, or until the handler,
 * task, completion or function of mesh_blocking returns. */
MESH_API void mesh_trace_set(const mesh_trace *trace);

/* Writes the current trace; in a handler that becomes a span, span_id is that span's. False: there is none, or trace is
 * NULL. */
MESH_API bool mesh_trace_get(mesh_trace *trace);

/* For a request that comes without a trace: decides by chance whether it gets one (one_in, below), and then writes a
 * new trace, sampled and without a span, for mesh_trace_set. Always false on a node that does not export. */
MESH_API bool mesh_trace_sample(mesh_node *node, mesh_trace *trace);

/* ---- Exporting ---- */

/* Where spans go. Set size to its sizeof; a field left 0 or NULL takes the default beside it. */
typedef struct mesh_trace_options {
    size_t size;
    const char *url;            /* of the collector, http:// or https://; without a path it is /v1/traces. Needed */
    const char *service;        /* service.name of the spans, at most 255 bytes; default "mesh" */
    const char *const *headers; /* sent with each batch, each as "Name: value" */
    size_t header_count;        /* at most 16 */
    uint32_t one_in;            /* mesh_trace_sample begins a trace for one in so many requests; default: for none */
    uint32_t max_waiting;       /* spans that wait to be sent; more are dropped. Default 8,192; at most 1,048,576 */
    uint32_t delay_ms;          /* how long a span waits for its batch of 512 to fill; default 1,000 */
    uint32_t timeout_ms;        /* how long the collector may take for a batch; default 10,000 */
} mesh_trace_options;

/* Has a node record spans from now on, and send them from a thread of its own. No handler waits for the collector: what
 * that does not take is dropped and counted. mesh_node_stop sends what is left, and gives up after 2 to 3 s.
 * options: copied. why: may be NULL; gets the reason of an error. It needs libcurl.so.4, which is loaded here.
 * Errors: MESH_EINVAL, MESH_EEXISTS (the node exports already), MESH_ECONTEXT (in a handler or task; a node of
 * mesh_test.h), MESH_ENOMEM, MESH_ESYSTEM (no libcurl, no thread). */
MESH_API int mesh_trace_export(mesh_node *node, const mesh_trace_options *options, mesh_reason *why);

/* What has become of a node's spans: each is counted in one of the three. Set size to its sizeof. */
typedef struct mesh_trace_stats {
    size_t size;
    uint64_t waiting; /* now, the batch that is under way included */
    uint64_t sent;    /* in batches that the collector has answered with a status of 2xx */
    uint64_t dropped; /* in other batches, or because too many waited */
} mesh_trace_stats;

/* All are 0 on a node that does not export. Errors: MESH_EINVAL. */
MESH_API int mesh_trace_stats_read(mesh_node *node, mesh_trace_stats *stats);

#ifdef __cplusplus
}
#endif

#endif
