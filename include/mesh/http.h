/* HTTP in handlers: hooks, headers and signatures (docs/reference/hooks.md).
 *
 * A *hook* is a path of the public port whose requests go to a process as they came. Each is a call:
 *
 *     mesh_hook_request request;
 *     if (mesh_hook_read(message, &request) == MESH_OK) {
 *         if (mesh_hmac_check(key, mesh_http_header(request.headers, "x-signature"), &request.body, 1) != MESH_OK)
 *             return mesh_hook_reply(from, 401, "bad signature");
 *         return mesh_hook_reply(from, 204, NULL);
 *     }
 *
 * Anybody can send such a request, so the handler must authenticate it. A status of 400 or more is a refusal: if the
 * request has started an id that has no saved state, the process ends and saves nothing.
 *
 * As a term, *headers* are a list of {name, value} in their order. Both are binaries, and the library gives names in
 * lower case. A term whose data is NULL stands for no headers. All functions are thread-safe. */
#ifndef MESH_HTTP_H
#define MESH_HTTP_H

#include <mesh/call.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Headers ---- */

/* Returns a view of the value of the first header with this name, in any case. Its data is NULL if there is none. */
MESH_API mesh_bytes mesh_http_header(mesh_term headers, const char *name);

/* Returns a view of the first item with this name in a header's value, such as "17" for "t" in "t=17,v1=5f". Commas and
 * semicolons separate the items, and quotes have no meaning. Its data is NULL if there is none. */
MESH_API mesh_bytes mesh_http_item(mesh_bytes value, const char *name);

/* ---- Hooks ---- */

enum { MESH_HOOK_HEADERS_MAX_BYTES = 8192 /* limit on a reply's header names and values, plus 4 bytes per header */ };

/* A request to a hook. Nothing in it is decoded, except for the chunks of the body. */
typedef struct mesh_hook_request {
    mesh_bytes method; /* such as "POST" */
    mesh_bytes path;   /* such as "/hooks/pay/ada" */
    mesh_bytes query;  /* without the "?"; empty if there is none */
    mesh_bytes route;  /* the path in the hook's setting, such as "/hooks/pay/{id}" */
    mesh_term headers;
    mesh_bytes body;
} mesh_hook_request;

/* Reads the message of a hook. The fields are views into it. No payload of a live client has this form.
 * Errors: MESH_EINVAL (NULL), MESH_ENOMATCH (it is another message). */
MESH_API int mesh_hook_read(mesh_term message, mesh_hook_request *request);

/* Reply to a hook as mesh_reply does, and with its errors: with a text that may be NULL, or with headers and any body.
 * The sender gets 500 instead unless the status is 200 to 599, and the headers are valid: see mesh_hook_outcome. */
MESH_API int mesh_hook_reply(mesh_from from, int status, const char *text);
MESH_API int mesh_hook_reply_with(mesh_from from, int status, mesh_term headers, mesh_bytes body);

/* ---- Signatures: HMAC-SHA256 (RFC 2104) of the concatenation of `count` pieces ---- */

enum { MESH_HMAC_SIZE = 65 /* holds a signature as text, with its NUL */ };

/* Stands for the two arguments `pieces` and `count` in C, as in MESH_PIECES(timestamp, mesh_str("."), body). */
#define MESH_PIECES(...) (const mesh_bytes[]){__VA_ARGS__}, sizeof((mesh_bytes[]){__VA_ARGS__}) / sizeof(mesh_bytes)

/* Write a signature as lower-case hex, or as base64 with padding.
 * Errors: MESH_EINVAL (NULL, or an empty key), MESH_ESYSTEM (OpenSSL has failed). */
MESH_API int mesh_hmac_hex(mesh_bytes key, char signature[MESH_HMAC_SIZE], const mesh_bytes *pieces, size_t count);
MESH_API int mesh_hmac_base64(mesh_bytes key, char signature[MESH_HMAC_SIZE], const mesh_bytes *pieces, size_t count);

/* Returns MESH_OK if `signatures` has the right signature, in hex or base64. It may be a header's whole value: commas,
 * semicolons and blanks separate its items, and each may have a label, as in "sha256=HEX", "t=17,v1=HEX" and
 * "v1,BASE64". The time that it takes does not depend on the right signature.
 * Errors: MESH_EDENIED (it has not, or is empty), and those of mesh_hmac_hex. */
MESH_API int mesh_hmac_check(mesh_bytes key, mesh_bytes signatures, const mesh_bytes *pieces, size_t count);

/* Decodes base64, such as a key, and appends the bytes to *out. The text may be in either alphabet of RFC 4648, with or
 * without padding, and has no blanks or line breaks. It must not point into *out.
 * Errors: MESH_EINVAL (NULL, or it is not base64), and those of mesh_buf_reserve. */
MESH_API int mesh_base64_decode(mesh_bytes text, mesh_buf *out);

/* ---- For gateways ---- */

/* The outcome of a request to a hook. */
typedef struct mesh_hook_outcome {
    /* MESH_OK, or else an error of mesh_call, or:
     * MESH_ENOCLIENTS (the process lives on an Elixir node),
     * MESH_ENOMATCH (the reply is neither a refusal nor that of a hook with a status of 200 to 599),
     * MESH_EBADHEADER (a name is no token, a value has a control character other than a tab, or they are too large). */
    int error;
    int status; /* the HTTP status; 0 after an error */
    mesh_term headers;
    mesh_bytes body;
    /* The reason of a refusal as in mesh/clients.h, which has no headers or body; else data is NULL. */
    mesh_term reason;
} mesh_hook_outcome;

/* Calls a process with a request, as mesh_call_async does. It copies the request, and ignores to->payload.
 * Errors: those of mesh_call_async, MESH_EBADHEADER (the headers are no such list), MESH_ENOCLIENTS. */
MESH_API int mesh_hook_call(mesh_node *node, const mesh_request *to, const mesh_hook_request *request,
                            mesh_done_fn done, void *context);

/* Interprets the error of that call and, if it is MESH_OK, the value of its result. The fields are views into that. */
MESH_API mesh_hook_outcome mesh_hook_outcome_of(int error, mesh_term reply);

#ifdef __cplusplus
}
#endif

#endif
