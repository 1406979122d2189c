/* The opening handshake of a WebSocket. */
#include "gateway/websocket/handshake.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/json/convert.h"
#include "gateway/http/head.h"

enum { WS_HANDSHAKE_KEY_BYTES = 16, WS_HANDSHAKE_KEY_CHARS = 24 };

/* Finds the first item of a list that begins with the prefix, and returns the rest of that item. The result's data is
 * NULL if there is no such item. The list may be NULL. With `whole`, only an item that equals the prefix matches. */
static mesh_bytes ws_handshake_find(const char *list, const char *separators, const char *prefix, bool whole)
{
    const size_t prefix_len = strlen(prefix);
    while (list != NULL && *list != '\0') {
        const size_t len = strcspn(list, separators);
        if (strncasecmp(list, prefix, prefix_len) == 0 && (!whole || len == prefix_len))
            return (mesh_bytes){list + prefix_len, len - prefix_len};
        list += len + strspn(list + len, separators);
    }
    return (mesh_bytes){NULL, 0};
}

static bool ws_handshake_lists(const char *header, const char *item)
{
    return ws_handshake_find(header, ", \t", item, true).data != NULL;
}

static bool ws_handshake_is_key(const char *key)
{
    uint8_t bytes[WS_HANDSHAKE_KEY_CHARS];
    size_t len;
    return key != NULL && strlen(key) == WS_HANDSHAKE_KEY_CHARS && convert_decode_base64(mesh_str(key), bytes, &len) &&
           len == WS_HANDSHAKE_KEY_BYTES;
}

enum ws_version ws_handshake_version(const struct http_request *request)
{
    const char *vsn = ws_handshake_find(request->query, "&", "vsn=", false).data;
    if (vsn == NULL)
        return WS_VERSION_UNKNOWN;
    return strncmp(vsn, "2.", 2) == 0 ? WS_VERSION_2 : strncmp(vsn, "1.", 2) == 0 ? WS_VERSION_1 : WS_VERSION_UNKNOWN;
}

static bool ws_handshake_check(const struct http_request *r, struct http_refusal *refusal)
{
    const char *version = r->headers[HEADER_SEC_WEBSOCKET_VERSION];
    const mesh_bytes vsn = ws_handshake_find(r->query, "&", "vsn=", false);
    if (r->method != HTTP_REQUEST_GET || r->is_http_1_0 || !r->wants_upgrade ||
        !ws_handshake_lists(r->headers[HEADER_UPGRADE], "websocket"))
        refusal_make(
            refusal, 426, "HTTP_UPGRADE",
            "expected GET in HTTP/1.1 with Upgrade: websocket and Connection: Upgrade; a proxy must pass both");
    else if (version == NULL || strcmp(version, "13") != 0)
        refusal_make(refusal, 426, "HTTP_UPGRADE", "expected Sec-WebSocket-Version: 13");
    else if (!ws_handshake_is_key(r->headers[HEADER_SEC_WEBSOCKET_KEY]))
        refusal_make(refusal, 400, "HTTP_UPGRADE", "expected Sec-WebSocket-Key with 16 bytes in base64");
    else if (vsn.data != NULL && ws_handshake_version(r) == WS_VERSION_UNKNOWN)
        refusal_make(refusal, 400, "HTTP_UPGRADE", "expected vsn=2.0.0 or vsn=1.0.0");
    else
        return true;
    return false;
}

bool ws_handshake_answer(const struct http_request *request, char headers[WS_HANDSHAKE_HEADERS_SIZE],
                         struct http_refusal *refusal)
{
    char text[64];
    unsigned char digest[EVP_MAX_MD_SIZE], accept[32];
    unsigned digest_len;
    if (!ws_handshake_check(request, refusal))
        return false;
    snprintf(text, sizeof text, "%.24s258EAFA5-E914-47DA-95CA-C5AB0DC85B11",
             request->headers[HEADER_SEC_WEBSOCKET_KEY]);
    if (EVP_Digest(text, strlen(text), digest, &digest_len, EVP_sha1(), NULL) != 1) {
        refusal_set(refusal, MESH_ESYSTEM, "OpenSSL cannot compute SHA-1");
        return false;
    }
    EVP_EncodeBlock(accept, digest, (int)digest_len);
    snprintf(headers, WS_HANDSHAKE_HEADERS_SIZE, "Upgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n%s", accept,
             ws_handshake_lists(request->headers[HEADER_SEC_WEBSOCKET_PROTOCOL], "phoenix")
                 ? "Sec-WebSocket-Protocol: phoenix\r\n"
                 : "");
    return true;
}

bool ws_handshake_token(const struct http_request *request, char *token, size_t size)
{
    const char *protocols = request->headers[HEADER_SEC_WEBSOCKET_PROTOCOL];
    const char *authorization = request->headers[HEADER_AUTHORIZATION];
    const mesh_bytes protocol = ws_handshake_find(protocols, ", \t", "base64url.bearer.phx.", false);
    const mesh_bytes parameter = ws_handshake_find(request->query, "&", "token=", false);
    size_t len = 0;
    bool ok = true;
    if (protocol.data != NULL) {
        ok = protocol.len * 3 / 4 < size && convert_decode_base64(protocol, (uint8_t *)token, &len);
    } else if (parameter.data != NULL) {
        ok = head_decode(parameter.data, parameter.len, (uint8_t *)token, size - 1, &len) == MESH_OK;
    } else if (authorization != NULL && strncasecmp(authorization, "Bearer ", 7) == 0) {
        len = (size_t)snprintf(token, size, "%s", authorization + 7 + strspn(authorization + 7, " "));
        ok = len < size;
    }
    token[ok ? len : 0] = '\0';
    return ok && strlen(token) == len;
}

bool ws_handshake_subject(const struct http_request *request, char *subject, size_t size, size_t *len)
{
    const mesh_bytes given = ws_handshake_find(request->query, "&", "subject=", false);
    char text[3 * MESH_NAME_SIZE];
    if (given.len > sizeof text)
        return false;
    for (size_t i = 0; i < given.len; i++)
        text[i] = (char)(((const char *)given.data)[i] == '+' ? ' ' : ((const char *)given.data)[i]);
    return head_decode(text, given.len, (uint8_t *)subject, size, len) == MESH_OK;
}

bool ws_handshake_is_same_origin(const struct http_request *request, const char *const *names, size_t count)
{
    const char *origin = request->headers[HEADER_ORIGIN], *host = request->headers[HEADER_HOST];
    if (origin == NULL)
        return true;
    const char *page = strstr(origin, "://");
    return page != NULL && ((host != NULL && strcasecmp(page + 3, host) == 0) || head_is_named(page + 3, names, count));
}

bool ws_handshake_is_from_program(const struct http_request *request)
{
    return request->wants_upgrade && !request->has_user_agent && ws_handshake_is_same_origin(request, NULL, 0);
}
