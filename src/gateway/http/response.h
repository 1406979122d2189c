/* Formats the head of an HTTP response. Thread-safe. */
#ifndef GATEWAY_HTTP_RESPONSE_H
#define GATEWAY_HTTP_RESPONSE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

enum { RESPONSE_MAX_HEADERS_BYTES = 8448, RESPONSE_MAX_BYTES = RESPONSE_MAX_HEADERS_BYTES + 256 };

struct response {
    unsigned status;
    mesh_bytes headers; /* complete lines, of at most RESPONSE_MAX_HEADERS_BYTES */
    size_t length;      /* of the body */
    uint32_t idle_s;    /* the keep-alive timeout; 0: none is advertised */
    bool closes, to_http_1_0;
};

/* Whether a response has a Content-Length, and may have a body (RFC 9110, 6.4.1 and 8.6). */
static inline bool response_has_length(unsigned status)
{
    return status != 204 && status != 304;
}

/* Writes the status line, the headers with Date, Content-Length, Connection and Keep-Alive, and the empty line. Returns
 * the length. */
size_t response_write_head(const struct response *response, char out[RESPONSE_MAX_BYTES]);

#endif
