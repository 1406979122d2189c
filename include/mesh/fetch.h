/* Fetches: HTTP requests that belong to a process, and whose results are messages.
 *
 * The process stays responsive during a fetch. Its handle_info receives, in this order:
 *
 *     {:fetch_attempt, name, attempt, attempt_message}   before each attempt, if the request has that message
 *     {:fetch_started, name, number, start_message}      at each attempt of a stream
 *     {:fetch_event, name, %{data: d, name: n, id: i}, event_message}
 *     {:fetched, name, response, message}                the outcome, once
 *
 * The response is %{status: s, headers: h, body: b, error: e, detail: d, attempts: n}. The headers are a list of {name,
 * value} with names in lower case. If there is no complete response, status is 0, error is an atom, and detail a text
 * for people; otherwise error is nil. Then detail is "", unless a stream is incomplete: its last event is named
 * "error", or an event was skipped.
 *
 * In a durable process a fetch is a saved message: it is saved with the step, sent after the commit, and resumed after
 * a kill or a move. Exactly one outcome is committed. Elsewhere it starts when the handler returns, and ends with the
 * process. docs/reference/fetches.md has the rules.
 *
 * Call these functions only from a handler of the process self, or its init or restore, in the thread that runs it. */
#ifndef MESH_FETCH_H
#define MESH_FETCH_H

#include <mesh/process.h>

#ifdef __cplusplus
extern "C" {
#endif

/* How the body of a successful response is delivered. */
typedef enum mesh_fetch_stream {
    MESH_FETCH_WHOLE,  /* as a whole, in the outcome of the fetch */
    MESH_FETCH_EVENTS, /* as server-sent events */
    MESH_FETCH_LINES,  /* as lines without their line breaks, such as those of newline-delimited JSON */
    MESH_FETCH_CHUNKS, /* in chunks, as the bytes arrive */
} mesh_fetch_stream;

typedef struct mesh_fetch_header {
    const char *name, *value;
} mesh_fetch_header;

/* Set size to sizeof(mesh_fetch_request). A field left 0 or NULL takes its default. */
typedef struct mesh_fetch_request {
    size_t size;
    const char *service; /* the name of a service of the node (mesh/services.h); NULL: url is absolute */
    /* For a service, a path with an optional query. An absolute URL is untrusted, and reaches only public addresses. */
    const char *url;
    const char *method;               /* default "POST" if body.data is set, and otherwise "GET" */
    const mesh_fetch_header *headers; /* ended by an entry whose name is NULL */
    const char *content_type;         /* the value of a Content-Type header, which is added to `headers` */
    mesh_bytes body;
    mesh_term message; /* delivered with the outcome; default nil */

    mesh_fetch_stream stream;
    mesh_term start_message, event_message; /* messages for a stream's start and events; default: message */

    uint32_t attempts;   /* maximum attempts; default 8. With 1, the request is sent at most once */
    uint32_t retry_ms;   /* the delay before the second attempt, which then doubles up to an hour; default 1,000 */
    uint32_t timeout_ms; /* time limit of one attempt; default 60,000, or an hour for a stream */
    uint32_t silence_ms; /* longest wait for the next byte; default: timeout_ms, or 60,000 for a stream */
    uint32_t max_body;   /* bytes of a response, or of one event; default 4 MiB, at most half of max_message */
    bool replace;        /* cancels a pending fetch of the same name */

    /* Only in a durable process. Its handler runs before each attempt, and may call mesh_attempt_header. It gets the
     * attempt as %{number: n, key: k, method: m, url: u, body: b}, where k is the Idempotency-Key. Default: none. */
    mesh_term attempt_message;
} mesh_fetch_request;

/* Starts a fetch. In init and restore, a pending fetch of this name continues instead, unless `replace` is set.
 * name: 1 to 255 bytes of UTF-8, delivered as a binary. It is free again in the handler of the outcome.
 * request: copied. why: explains an error; may be NULL.
 * Errors: MESH_EEXISTS (a fetch of this name is pending), MESH_ENOSERVICE, MESH_EBADURL, MESH_EBADHEADER, MESH_EINVAL
 * (NULL, a wrong size field, method or stream, or a value out of range), MESH_ECONTEXT (called from terminate),
 * MESH_ENOTDURABLE (attempt_message), MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG (the request exceeds max_message),
 * MESH_ELIMIT (the process has 1,000 fetches; or it is not durable, and too many wait for the service), MESH_ESYSTEM
 * (libcurl is missing), MESH_ENOMEM. */
MESH_API int mesh_fetch(mesh_process *self, const char *name, const mesh_fetch_request *request, mesh_reason *why);

/* Sets a header of the attempt whose {:fetch_attempt, …} is being handled, such as a signature or a token. It replaces
 * the request's header of that name, but not the service's, and is never saved.
 * Errors: MESH_EINVAL (NULL), MESH_ECONTEXT (another message is being handled), MESH_EBADHEADER, MESH_ENOMEM. */
MESH_API int mesh_attempt_header(mesh_process *self, const char *name, const char *value);

/* Cancels a fetch, which delivers nothing more. Its request may have reached the server. An unknown name is no error.
 * Errors: MESH_EINVAL (NULL), MESH_ECONTEXT (called from terminate), MESH_EBADNAME, MESH_ENOMEM. */
MESH_API int mesh_cancel_fetch(mesh_process *self, const char *name);

/* Whether the process has a pending fetch of this name. False for invalid arguments. */
MESH_API bool mesh_is_fetching(mesh_process *self, const char *name);

#ifdef __cplusplus
}
#endif

#endif
