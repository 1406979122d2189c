/* The record of a fetch, and the rule for its retries. All functions are pure.
 *
 * A durable process stores it as a row of the part STORE_FETCH, under the fetch's name. The value is a tuple of the
 * members of struct fetch_record, in their order. attempt_message is left out if it is empty, and conflict_ms is
 * stored as a suffix of `reason`.
 *
 * The row is due when the next attempt may begin, or when `response` is to be delivered. The row of a claimed fetch,
 * whose attempt may be in progress, is due after the delay that would follow its failure. */
#ifndef ACTOR_DURABLE_DELIVERY_FETCH_RECORD_H
#define ACTOR_DURABLE_DELIVERY_FETCH_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/web/web_url.h"

enum {
    FETCH_KEY_BYTES = 16,
    FETCH_ATTEMPTS = 8,
    FETCH_RETRY_MS = 1000,
    FETCH_RETRY_MAX_MS = 3600 * 1000,
    FETCH_RETRY_AFTER_MAX_MS = 24 * 3600 * 1000,
    FETCH_TIMEOUT_MS = 60 * 1000,
    FETCH_STREAM_TIMEOUT_MS = 3600 * 1000,
    FETCH_BODY_BYTES = 4 << 20,
};

/* The bytes and terms are views. Of the terms, only attempt_message may be empty. The members from `stream` on are as
 * in mesh_fetch_request, with the defaults filled in. */
struct fetch_record {
    mesh_bytes key;      /* the random value of the Idempotency-Key header */
    uint64_t attempts;   /* the number of attempts that have been claimed */
    uint64_t is_claimed; /* 1 if the last of those attempts may be in progress, else 0 */
    uint64_t since_ms;   /* the Unix time at which the fetch was created */
    mesh_bytes reason;   /* a text for people that says why the fetch waits; may be empty */
    mesh_term response;  /* the outcome, or nil */
    mesh_bytes service, method, url;
    mesh_term headers;
    mesh_bytes body;
    mesh_bytes trace; /* a mesh_trace, or empty */
    mesh_term message, start_message, event_message;
    uint64_t stream, max_attempts, retry_ms, timeout_ms, silence_ms, max_body;
    mesh_term attempt_message; /* the message for the handler that adds headers to each attempt, or empty */
    uint64_t conflict_ms;      /* the Unix time until which the status 409 is retried, or 0 */
};

/* Appends the stored form. Errors: MESH_ENOMEM, MESH_ETOOBIG. */
int fetch_record_encode(const struct fetch_record *record, mesh_buf *out);

/* fetch_record_read decodes a value that fetch_record_encode has made. fetch_record_decode also validates it, and so
 * accepts any bytes. Errors: MESH_EBADTERM. */
int fetch_record_read(mesh_bytes value, struct fetch_record *record);
int fetch_record_decode(mesh_bytes value, struct fetch_record *record);

bool fetch_record_has_response(const struct fetch_record *record);
const char *fetch_record_status(const struct fetch_record *record); /* "waiting", "sending" or "received" */

/* Returns the name of the record's service or, if it has none, the host of its URL, which is parsed into *url. */
mesh_bytes fetch_record_server(const struct fetch_record *record, struct web_url *url);

/* The messages of a record, each of which may invoke a method. A message that the record lacks is nil or empty. */
enum { FETCH_MESSAGE_COUNT = 4 };
#define FETCH_MESSAGES(r)                                                                                              \
    ((const mesh_term[]){(r)->message, (r)->start_message, (r)->event_message, (r)->attempt_message})

/* Why an attempt has no complete response. */
enum fetch_error {
    FETCH_OK,
    FETCH_CONNECT,
    FETCH_TLS,
    FETCH_ADDRESS,
    FETCH_TIMEOUT,
    FETCH_BROKEN,
    FETCH_TOO_BIG,
    FETCH_INTERRUPTED, /* the process has to end */
    FETCH_UNKNOWN,     /* an activation has ended without saving the result */
    FETCH_UNAVAILABLE, /* this node cannot send the request */
};

struct fetch_result {
    enum fetch_error error;
    const char *detail; /* a description; with FETCH_OK, the reason why a stream is incomplete, or "" */
    unsigned status;    /* the HTTP status if the head of a response has arrived, else 0 */
    mesh_term headers;  /* the headers of the response; may be empty */
    mesh_bytes body;
    uint64_t retry_after_ms;
};

/* Whether another attempt may have a better result. */
bool fetch_result_is_transient(const struct fetch_result *result);

/* Whether the record's last attempt, which has this result at the Unix time now_ms, is followed by another. */
bool fetch_record_retries(const struct fetch_record *record, const struct fetch_result *result, uint64_t now_ms);

/* Writes a result for people, such as "status 503", and returns `text`. */
const char *fetch_result_describe(const struct fetch_result *result, char *text, size_t size);

/* Builds the response map of mesh/fetch.h. Errors: those of mesh_build. */
int fetch_result_build(const struct fetch_result *result, uint64_t attempts, mesh_buf *out);

/* Returns the delay after the record's last attempt. Its jitter is derived from the record's key. */
uint64_t fetch_retry_delay_ms(const struct fetch_record *record, uint64_t retry_after_ms);

/* Notes in the record that a result is retried at the Unix time at_ms. A server that is still working on an attempt of
 * unknown result refuses its repeats with 409, so that status is then retried for timeout_ms. */
void fetch_record_note_retry(struct fetch_record *record, const struct fetch_result *result, uint64_t at_ms);

/* Returns the delay after a result that is retried, and notes that retry. */
uint64_t fetch_record_schedule_retry(struct fetch_record *record, const struct fetch_result *result, uint64_t now_ms);

/* Returns the delay of a fetch that cannot be attempted at present, which grows with its age. */
uint64_t fetch_hold_delay_ms(const struct fetch_record *record, uint64_t now_ms);

#endif
