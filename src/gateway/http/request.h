/* Incremental parser of one HTTP/1 request (RFC 9112), on llhttp. It does no I/O, keeps only the target and the headers
 * that the server uses, unless it is asked for the whole head, and passes the body on in pieces. */
#ifndef GATEWAY_HTTP_REQUEST_H
#define GATEWAY_HTTP_REQUEST_H

#include <llhttp.h>

#include <mesh/term.h>

enum { HTTP_REQUEST_MAX_HEAD_BYTES = 32768 /* the limit for the request line and the headers together */ };

enum http_request_method {
    HTTP_REQUEST_OTHER,
    HTTP_REQUEST_GET,
    HTTP_REQUEST_HEAD,
    HTTP_REQUEST_POST,
    HTTP_REQUEST_OPTIONS
};

enum http_request_header {
    HEADER_AUTHORIZATION,
    HEADER_CONTENT_ENCODING,
    HEADER_CONTENT_TYPE,
    HEADER_EXPECT,
    HEADER_HOST,
    HEADER_IDEMPOTENCY_KEY, /* keeps its trailing blanks, which are part of the keys that earlier releases stored */
    HEADER_MESH_TIMEOUT_MS,
    HEADER_ORIGIN,
    HEADER_SEC_FETCH_SITE,
    HEADER_SEC_WEBSOCKET_KEY,
    HEADER_SEC_WEBSOCKET_PROTOCOL,
    HEADER_SEC_WEBSOCKET_VERSION,
    HEADER_TRACEPARENT,
    HEADER_TRANSFER_ENCODING,
    HEADER_UPGRADE,
    HEADER_COUNT
};

enum http_request_event {
    HTTP_REQUEST_NEEDS_INPUT,
    HTTP_REQUEST_HAS_HEAD,
    HTTP_REQUEST_IS_COMPLETE,
    HTTP_REQUEST_IS_INVALID, /* `fault` says why; the end of the request is unknown */
};

struct http_request_fault {
    unsigned status;
    const char *name, *message;
};

/* Receives a borrowed piece of the body. */
typedef void (*http_request_body_fn)(void *context, mesh_bytes piece);

struct http_request {
    enum http_request_method method; /* set as soon as it is known */

    /* Set with HTTP_REQUEST_HAS_HEAD. The strings belong to the request, and are not decoded. Repeated lines of
     * Sec-WebSocket-Protocol are joined with commas. */
    const char *path, *query; /* query is "" if there is none */
    /* The first value of each header, or NULL. The host of an absolute target replaces that of the Host header. */
    const char *headers[HEADER_COUNT];
    uint64_t length; /* Content-Length, or 0 */
    bool is_http_1_0, keep_alive, expects_continue;
    bool has_user_agent;
    bool wants_upgrade; /* Connection lists "upgrade" */

    const struct http_request_fault *fault;

    bool keeps_head; /* whether to keep the raw head; the caller may set this before the first input */
    char *head;      /* with keeps_head: the request line and the headers as they arrived, head_bytes long */

    /* Private. */
    llhttp_t parser;
    http_request_body_fn on_body;
    void *context;
    enum { HTTP_REQUEST_IN_METHOD, HTTP_REQUEST_IN_TARGET, HTTP_REQUEST_IN_HEADERS, HTTP_REQUEST_IN_BODY } part;
    enum http_request_event event;
    size_t head_bytes, minor_at;    /* the length of the head so far, and the offset of the version's last digit */
    char last;                      /* the last byte of the head that was given to llhttp */
    uint16_t at[HEADER_COUNT];      /* the offset of each header's value in `text`, or 0 if it is absent */
    size_t field_at, text_len;      /* the current header's offset, and the used part of text */
    enum http_request_header field; /* the header being read, or HEADER_COUNT if it is dropped */
    char *text, short_text[512];    /* the target and the header values, each followed by NUL */
};

void http_request_init(struct http_request *r, http_request_body_fn on_body, void *context);
void http_request_fini(struct http_request *r);

/* Consumes input up to the next event. Call it again, also with empty input, after HTTP_REQUEST_HAS_HEAD, and never
 * after the last two events. input->data must not be NULL. A failed allocation aborts. */
enum http_request_event http_request_parse(struct http_request *r, mesh_bytes *input);

#endif
