/* The opening handshake of a WebSocket (RFC 6455, 4.2), as Phoenix clients send it. Pure functions of the request. */
#ifndef GATEWAY_WEBSOCKET_HANDSHAKE_H
#define GATEWAY_WEBSOCKET_HANDSHAKE_H

#include "gateway/http/request.h"
#include "gateway/routes/reply.h"
#include "gateway/websocket/message.h"

enum { WS_HANDSHAKE_HEADERS_SIZE = 192 };

/* Validates the request. Writes the header lines of the response 101 as a string, or returns false with a refusal. */
bool ws_handshake_answer(const struct http_request *request, char headers[WS_HANDSHAKE_HEADERS_SIZE],
                         struct http_refusal *refusal);

/* Returns the version that the parameter `vsn` names, if it is present and supported. */
enum ws_version ws_handshake_version(const struct http_request *request);

/* Copies the client's token, as a string, from the first of these that is present: the subprotocol
 * base64url.bearer.phx.BASE64, the parameter `token`, and Authorization: Bearer. Without a token, it is "". Returns
 * false if the token is badly encoded, contains NUL or does not fit. */
bool ws_handshake_token(const struct http_request *request, char *token, size_t size);

/* Whether the request has no Origin, or comes from a page of its own Host or, at any port, of one of the names. */
bool ws_handshake_is_same_origin(const struct http_request *request, const char *const *names, size_t count);

/* Whether the Origin only repeats the server's address, as Python's websocket-client does, and names no page. DNS
 * rebinding gives a page such an origin too, but a page cannot remove User-Agent from a handshake. */
bool ws_handshake_is_from_program(const struct http_request *request);

/* Decodes the query parameter `subject`, without a NUL; *len is 0 if there is none. Returns false if it is malformed or
 * too long. */
bool ws_handshake_subject(const struct http_request *request, char *subject, size_t size, size_t *len);

#endif
