/* Distributed tracing: following a request through handlers and nodes, and exporting the spans.
 *
 * Every thread, handler and task may have a current trace. Its calls, casts and posts propagate that trace, also to
 * other nodes, and tasks, completion callbacks and mesh_blocking functions inherit it. The receiving handler runs in
 * the trace, and its log events carry the trace's id. If the trace is sampled and the node exports spans, the handler
 * is recorded as a span. Traces do not propagate through infos, topics, timers, reminders or mesh_rpc, nor to BEAM
 * nodes.
 *
 * All functions except mesh_trace_export and mesh_trace_check may be called from any thread or handler.
 * Sources: W3C Trace Context, and OpenTelemetry's OTLP/HTTP and environment variables. */
#ifndef MESH_TRACE_H
#define MESH_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/node.h>
#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    MESH_TRACE_SAMPLED = 1,    /* bit in mesh_trace.flags: spans of this trace are recorded */
    MESH_TRACE_TEXT_SIZE = 56, /* buffer size for a traceparent string with its NUL */
};

/* A W3C trace context: a trace and the current span in it. It is a plain value that can be copied and stored. */
typedef struct mesh_trace {
    uint8_t trace_id[16]; /* identifies the trace; all zero for no trace */
    uint8_t span_id[8];   /* the parent of the next spans; all zero for no parent */
    uint8_t flags;
} mesh_trace;

/* Parses the value of a W3C traceparent header into *trace. The format is "00-", 32 digits of trace id, "-", 16 of span
 * id, "-" and 2 of flags, in lower-case hexadecimal. From a later version of the format it reads the same fields,
 * keeping only the flag MESH_TRACE_SAMPLED.
 * Errors: MESH_EINVAL (NULL, another format, or an all-zero id). */
MESH_API int mesh_trace_parse(mesh_bytes traceparent, mesh_trace *trace);

/* Formats a trace context as the value of a W3C traceparent header, for a request to another service.
 * Errors: MESH_EINVAL (NULL, or an all-zero id). */
MESH_API int mesh_trace_format(const mesh_trace *trace, char traceparent[MESH_TRACE_TEXT_SIZE]);

/* Sets the caller's current trace to a copy of *trace; NULL clears it. The setting lasts until the next call, or until
 * the running handler, task, completion callback or mesh_blocking function returns. */
MESH_API void mesh_trace_set(const mesh_trace *trace);

/* Copies the caller's current trace to *trace. In a handler that is recorded as a span, span_id identifies that span.
 * Returns false if there is no current trace or trace is NULL. */
MESH_API bool mesh_trace_get(mesh_trace *trace);

/* Decides at random, at the rate of mesh_trace_options.one_in, whether to trace a request that arrived without a trace.
 * If so, writes a new sampled trace without a parent span to *trace, for mesh_trace_set, and returns true. Always
 * returns false on a node that does not export spans. */
MESH_API bool mesh_trace_sample(mesh_node *node, mesh_trace *trace);

/* ---- Exporting ---- */

/* In both, 0 leaves the choice to the environment. The first value is the default. */
enum mesh_trace_protocol { MESH_TRACE_JSON = 1, MESH_TRACE_PROTOBUF };
enum mesh_trace_compression { MESH_TRACE_UNCOMPRESSED = 1, MESH_TRACE_GZIP };

/* Options for mesh_trace_export. Set size to sizeof(mesh_trace_options). A field left 0 or NULL takes its default. If
 * url is NULL or read_environment is set, OpenTelemetry's environment variable for the field, which
 * docs/reference/traces.md names, overrides that default. Otherwise no such variable is read. */
typedef struct mesh_trace_options {
    size_t size;
    const char *url;     /* the collector's http:// or https:// URL, with the default path /v1/traces; no default */
    const char *service; /* the spans' service.name, at most 255 bytes; default "mesh" */
    /* Extra HTTP headers for the collector, each as "Name: value". The environment adds those with other names. */
    const char *const *headers;
    size_t header_count; /* number of entries in headers, at most 32 */
    /* One in this many reminders and mesh_trace_sample calls is traced; MESH_NEVER: none; default: default_one_in. */
    uint32_t one_in;
    /* maximum queued spans, beyond which new ones are dropped; default 8,192, at most 1,048,576 */
    uint32_t max_waiting;
    uint32_t delay_ms;   /* maximum time in ms that a span waits for its batch to fill; default 1,000 */
    uint32_t timeout_ms; /* time in ms that the collector may take to answer one request; default 10,000 */

    /* PEM files for an https:// URL. */
    const char *ca_file;   /* the CAs that may sign the collector's certificate; default: those of the system */
    const char *cert_file; /* a client certificate, with its intermediates */
    const char *key_file;  /* its private key, without a password; default: the key in cert_file */
    /* Attributes of the resource, each as "key=value". The environment adds those with other keys. */
    const char *const *attributes;
    size_t attribute_count; /* number of entries in attributes, at most 128 */
    enum mesh_trace_protocol protocol;
    enum mesh_trace_compression compression;
    uint32_t max_batch; /* maximum spans in one request; default 512, at most 8,192 and half of max_waiting */
    uint32_t retry_ms;  /* time in ms for which a batch is retried; default 30,000, or timeout_ms if that is more */
    uint32_t default_one_in; /* like one_in, but OTEL_TRACES_SAMPLER overrides it; default: none */
    bool optional;           /* without a URL here or in the environment, export nothing instead of failing */
    bool read_environment;   /* read OpenTelemetry's variables although url is set */
} mesh_trace_options;

/* Starts recording a node's spans and sending them to an OpenTelemetry collector from a background thread. Handlers
 * never wait for the collector. A batch is retried after a transient failure, and spans that the collector does not
 * accept are dropped and counted. mesh_node_stop flushes the remaining spans, for up to 3 s. This function loads
 * libcurl.so.4.
 *
 * An invalid environment variable is logged and ignored. If url is NULL, OTEL_SDK_DISABLED and OTEL_TRACES_EXPORTER can
 * turn the export off; the function then succeeds, and nothing is recorded.
 * options: copied.
 * why: may be NULL; receives an explanation on failure, never with a header's value.
 * Errors: MESH_EINVAL (also: a file is not readable), MESH_EEXISTS (the node already exports), MESH_ECONTEXT (in a
 * handler or task, or on a node of the test kit), MESH_ENOMEM, MESH_ESYSTEM (libcurl is missing, or no thread is
 * available). */
MESH_API int mesh_trace_export(mesh_node *node, const mesh_trace_options *options, mesh_reason *why);

/* Validates the options and the environment as mesh_trace_export would, without a node, libcurl or a connection.
 * warnings: a line "VARIABLE: problem" is appended to it for each variable that would be ignored, with no NUL.
 * why: as for mesh_trace_export.
 * Errors: MESH_EINVAL (NULL, or an invalid option), MESH_ENOMEM. */
MESH_API int mesh_trace_check(const mesh_trace_options *options, mesh_buf *warnings, mesh_reason *why);

/* Statistics of span export; each recorded span is counted in exactly one of waiting, sent and dropped. Set size to
 * sizeof(mesh_trace_stats). */
typedef struct mesh_trace_stats {
    size_t size;
    uint64_t waiting;  /* spans currently queued, including the batch in flight */
    uint64_t sent;     /* spans that the collector accepted */
    uint64_t dropped;  /* spans lost because their batch failed, the collector rejected them, or the queue was full */
    uint64_t rejected; /* those of the dropped spans that the collector rejected in a partial success */
    uint64_t retries;  /* requests that repeated a batch */
} mesh_trace_stats;

/* Reads a node's span export statistics, which are all 0 if it does not export. Set stats->size first.
 * Errors: MESH_EINVAL (NULL, or wrong size field). */
MESH_API int mesh_trace_stats_read(mesh_node *node, mesh_trace_stats *stats);

#ifdef __cplusplus
}
#endif

#endif
