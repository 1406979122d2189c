/* Structured logging: the events that a node passes to the program's log callback.
 *
 * Without a callback (mesh_log_fn), a node writes one line per event to standard error. Message texts are constant and
 * all variable data is in named fields, so that lines can be counted and searched. An event logged within a trace
 * (mesh/trace.h) starts with the fields trace_id and span_id.
 *
 * Without a callback, and with mesh_log_json as the callback, a blocked standard error does not stop the node: lines
 * wait in a bounded queue. Any other callback is called synchronously. */
#ifndef MESH_LOG_H
#define MESH_LOG_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/export.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MESH_LOG_FIELDS_MAX = 16 }; /* maximum fields of a log event, excluding trace_id and span_id */

/* The severity of a log event, most severe first. A node logs the events at or above its configured severity. */
typedef enum mesh_log_level {
    MESH_LOG_ERROR = 1, /* a failure that needs an operator's attention */
    MESH_LOG_WARN,      /* a failure from which the node recovered */
    MESH_LOG_INFO,      /* normal operation */
    MESH_LOG_DEBUG,     /* detail for debugging */
} mesh_log_level;

/* The type of a log field's value. */
typedef enum mesh_log_kind {
    MESH_LOG_NAME,   /* the value is a name in bytes, printed without quotes if possible */
    MESH_LOG_BYTES,  /* the value is arbitrary, possibly untrusted data in bytes, printed in quotes */
    MESH_LOG_NUMBER, /* the value is the integer in number */
} mesh_log_kind;

/* One key-value field of a log event. The key ends with the value's unit, if any ("timeout_ms"). */
typedef struct mesh_log_field {
    const char *key;
    mesh_log_kind kind;
    mesh_bytes bytes; /* the value for MESH_LOG_NAME and MESH_LOG_BYTES; not validated, not NUL-terminated */
    int64_t number;   /* the value for MESH_LOG_NUMBER */
} mesh_log_field;

/* One log event. The event and everything it points to are valid only during the log callback. */
typedef struct mesh_log_event {
    mesh_log_level level;
    uint64_t wall_ms;    /* time of the event in ms since 1970 (UTC) */
    const char *message; /* constant message text; variable data is in fields */
    const mesh_log_field *fields;
    size_t count;
} mesh_log_event;

/* Log callback: receives each log event, with the context that was registered with it. It may run on any thread, and on
 * several concurrently, with no library lock held. It must not call into the node, nor block for long, because it can
 * delay a worker. */
typedef void (*mesh_log_fn)(void *context, const mesh_log_event *event);

/* A log callback that writes each event to standard error as one line of JSON, at most 2,048 bytes long: an object with
 * "time", "level", "msg" and the event's fields. Overlong text is truncated with "...", and a byte that is not valid
 * UTF-8 is written as \xHH. context is ignored. */
MESH_API void mesh_log_json(void *context, const mesh_log_event *event);

#ifdef __cplusplus
}
#endif

#endif
