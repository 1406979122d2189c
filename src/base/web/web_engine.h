/* Concurrent HTTP transfers on one thread, over libcurl's multi interface.
 *
 * A transfer is one request. The engine repeats it only if HTTP/2 says that the server has not processed it. It follows
 * no redirect, and always verifies certificates. Queues, retries and limits on concurrency are the caller's. */
#ifndef BASE_WEB_WEB_ENGINE_H
#define BASE_WEB_WEB_ENGINE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct web_engine;
struct web_job;
struct web_ranges;
struct web_transfer;

enum { WEB_HEAD_BYTES_MAX = 64 << 10 }; /* the limit on the total size of a response's headers */

/* How a request reaches its server. Each pointer may be NULL. */
struct web_route {
    const char *ca_file;              /* a file of CA certificates that replaces the system's */
    const char *cert_file, *key_file; /* the client's certificate and key */
    /* If true, the request connects only to addresses that web_address_is_allowed accepts with `allowed`, ignores proxy
     * variables, and shares no connection with a trusted route. */
    bool is_untrusted;
    const struct web_ranges *allowed;
};

/* An HTTP request, whose fields the caller has validated. The memory that they point to must last until on_end. */
struct web_request {
    const char *method, *url;
    mesh_term headers; /* a list of {Name, Value}, which are binaries */
    mesh_bytes body;   /* the request's body; it is not sent with the method HEAD */
    struct web_route route;
    uint32_t timeout_ms; /* the time limit for the whole transfer; must not be 0 */
    uint32_t silence_ms; /* the longest time without traffic, not counting pauses; must not be 0 */
    bool allows_http2;   /* allows HTTP/2 over TLS; unsuitable for a stream, as libcurl may buffer in a pause */
};

enum web_error {
    WEB_OK,             /* the response is complete, with any status */
    WEB_ERROR_CONNECT,  /* the name was not resolved, or no connection was made; nothing was sent */
    WEB_ERROR_TLS,      /* a certificate was refused or is unreadable; nothing was sent */
    WEB_ERROR_ADDRESS,  /* an untrusted route has led to an address that is not allowed; nothing was sent */
    WEB_ERROR_TIMEOUT,  /* timeout_ms or silence_ms has passed */
    WEB_ERROR_BROKEN,   /* the connection has ended early, or the response is malformed */
    WEB_ERROR_TOO_BIG,  /* the response's headers exceed WEB_HEAD_BYTES_MAX */
    WEB_ERROR_CANCELLED /* web_engine_cancel or web_engine_destroy has ended the transfer */
};

struct web_end {
    enum web_error error;
    const char *detail; /* a constant text for people, without any part of the request; "" for WEB_OK */
};

/* These callbacks run on the engine's thread without its lock, and must not block. They may call the functions below,
 * except web_engine_destroy. The arguments are valid during the call. */
struct web_callbacks {
    /* Called at most once, with the final response's status and headers: a list of {Name, Value} in their order, with
     * names in lower case. retry_after_ms is from Retry-After, or 0. */
    void (*on_head)(struct web_transfer *t, unsigned status, mesh_term headers, uint64_t retry_after_ms);
    /* Receives the next bytes of the decoded body. Returning false refuses them, and pauses until web_engine_resume. */
    bool (*on_data)(struct web_transfer *t, mesh_bytes data);
    /* Is called exactly once, and last. Afterwards only web_engine_cancel and web_engine_resume still access *t. */
    void (*on_end)(struct web_transfer *t, const struct web_end *end);
};

/* One request with its callbacks. The caller owns the struct. */
struct web_transfer {
    struct web_request request;
    const struct web_callbacks *callbacks;
    struct web_job *job; /* private to the engine; must be NULL when the transfer is started */
};

/* Loads libcurl, and starts the engine's thread. Copies agent, the default User-Agent. MESH_ESYSTEM sets *why. */
int web_engine_create(const char *agent, struct web_engine **engine, mesh_reason *why);

/* Ends the open transfers with WEB_ERROR_CANCELLED, and joins the thread. */
void web_engine_destroy(void *engine);

/* These are thread-safe, take only a leaf lock, and run no callback themselves. Every failure is reported through
 * on_end. A transfer is started once; cancelling or resuming it does nothing before that or after its end. A resume
 * that races with the on_data call that pauses is not lost. `engine` is untyped so that tests can replace it. */
void web_engine_start(void *engine, struct web_transfer *t);
void web_engine_cancel(void *engine, struct web_transfer *t);
void web_engine_resume(void *engine, struct web_transfer *t);

#endif
