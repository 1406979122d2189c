/* HTTP error responses: the status code for each library error, and the JSON body that describes it. Thread-safe. */
#ifndef GATEWAY_ROUTES_REPLY_H
#define GATEWAY_ROUTES_REPLY_H

#include <mesh/error.h>
#include <mesh/term.h>

/* An error response. name is a library error ("MESH_EBUSY") or an HTTP-only error ("HTTP_METHOD"). */
struct http_refusal {
    unsigned status;
    const char *name;
    mesh_reason message;
};

/* Initializes a refusal. The name is not copied. */
void refusal_make(struct http_refusal *refusal, unsigned status, const char *name, const char *message);

/* Initializes a refusal from a library error. A NULL or empty message selects mesh_strerror. */
void refusal_set(struct http_refusal *refusal, int error, const char *message);

/* The path to which phoenix.js switches permanently if it has longPollFallbackMs and one WebSocket fails. */
#define HTTP_LONG_POLL_PATH "/socket/longpoll"

/* Initializes the refusal of that path. Its JSON repeats the message as "status": phoenix.js ignores all else, but
 * throws an exception that quotes an unknown status. */
void refusal_make_long_poll(struct http_refusal *refusal);

/* Appends {"error": ..., "message": ..., "reason": ...}. The reason is omitted if it is empty or cannot be encoded. */
int refusal_write(const struct http_refusal *refusal, mesh_term reason, bool is_plain, mesh_buf *out);

#endif
