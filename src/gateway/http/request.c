/* Parser of one HTTP request. llhttp checks the version, the headers and the framing of the body.
 *
 * The method and the target are read here, because llhttp refuses methods that it does not know, and unescaped UTF-8 in
 * an id. The head reaches llhttp line by line, so that all its versions accept a bare LF and refuse folded lines. */
#include "gateway/http/request.h"

#include <assert.h>
#include <stdlib.h>
#include <strings.h>

#include "base/util/alloc.h"
#include "base/util/utf8.h"

static const struct http_request_fault
    http_request_bad_line = {400, "HTTP_SYNTAX", "expected a request line such as GET /health HTTP/1.1"},
    http_request_bad_header = {400, "HTTP_SYNTAX", "a header is malformed"},
    http_request_bad_host = {400, "HTTP_SYNTAX", "expected one Host header, with a name or an address"},
    http_request_bad_length =
        {400, "HTTP_SYNTAX",
         "expected one Content-Length with a number, or else Transfer-Encoding: chunked in HTTP/1.1"},
    http_request_bad_chunk = {400, "HTTP_SYNTAX", "the chunked body is malformed"},
    http_request_long_target = {414, "HTTP_HEAD", "the request line is over 32768 bytes"},
    http_request_long_head = {431, "HTTP_HEAD", "the request line and headers are over 32768 bytes"},
    http_request_bad_coding = {501, "HTTP_ENCODING", "expected no Transfer-Encoding other than chunked"},
    http_request_bad_version = {505, "HTTP_VERSION", "expected HTTP/1.1 or HTTP/1.0"};

#define HTTP_REQUEST_NAME(text)                                                                                        \
    {                                                                                                                  \
        text, sizeof(text) - 1                                                                                         \
    }

static const mesh_bytes http_request_header_names[HEADER_COUNT] = {
    [HEADER_AUTHORIZATION] = HTTP_REQUEST_NAME("Authorization"),
    [HEADER_CONTENT_ENCODING] = HTTP_REQUEST_NAME("Content-Encoding"),
    [HEADER_CONTENT_TYPE] = HTTP_REQUEST_NAME("Content-Type"),
    [HEADER_EXPECT] = HTTP_REQUEST_NAME("Expect"),
    [HEADER_HOST] = HTTP_REQUEST_NAME("Host"),
    [HEADER_IDEMPOTENCY_KEY] = HTTP_REQUEST_NAME("Idempotency-Key"),
    [HEADER_MESH_TIMEOUT_MS] = HTTP_REQUEST_NAME("Mesh-Timeout-Ms"),
    [HEADER_ORIGIN] = HTTP_REQUEST_NAME("Origin"),
    [HEADER_SEC_FETCH_SITE] = HTTP_REQUEST_NAME("Sec-Fetch-Site"),
    [HEADER_SEC_WEBSOCKET_KEY] = HTTP_REQUEST_NAME("Sec-WebSocket-Key"),
    [HEADER_SEC_WEBSOCKET_PROTOCOL] = HTTP_REQUEST_NAME("Sec-WebSocket-Protocol"),
    [HEADER_SEC_WEBSOCKET_VERSION] = HTTP_REQUEST_NAME("Sec-WebSocket-Version"),
    [HEADER_TRACEPARENT] = HTTP_REQUEST_NAME("traceparent"),
    [HEADER_TRANSFER_ENCODING] = HTTP_REQUEST_NAME("Transfer-Encoding"),
    [HEADER_UPGRADE] = HTTP_REQUEST_NAME("Upgrade"),
};

/* Records the first fault. Returns the result with which a callback stops llhttp. */
static int http_request_fail(struct http_request *r, const struct http_request_fault *fault)
{
    if (r->fault == NULL)
        r->fault = fault;
    r->event = HTTP_REQUEST_IS_INVALID;
    return -1;
}

static void http_request_grow(struct http_request *r)
{
    r->text = must_malloc(HTTP_REQUEST_MAX_HEAD_BYTES);
    memcpy(r->text, r->short_text, r->text_len);
}

/* Appends to r->text. That never gets longer than the head, because each NUL in it replaces a separator. */
static inline void http_request_append(struct http_request *r, const char *text, size_t len)
{
    assert(r->text_len + len <= HTTP_REQUEST_MAX_HEAD_BYTES);
    if (r->text_len + len > sizeof r->short_text && r->text == r->short_text)
        http_request_grow(r);
    memcpy(r->text + r->text_len, text, len);
    r->text_len += len;
}

/* ---- The complete head ---- */

/* Checks for the characters of RFC 3986, 3.2.2 and 3.2.3. */
static bool http_request_is_host(const char *host)
{
    while (*host != '\0' && (utf8_is_ascii_alnum(*host) || strchr(".:-[]_~%!$&'()*+,;=", *host) != NULL))
        host++;
    return *host == '\0';
}

/* Splits the target in place. The authority of an absolute target moves over the scheme, to make room for its NUL. */
static void http_request_split_target(struct http_request *r)
{
    char *target = r->text, *query = strchr(target, '?');
    if (query != NULL)
        *query = '\0';
    r->query = query != NULL ? query + 1 : "";
    r->path = target;
    if (target[0] == '/' || (strncasecmp(target, "http://", 7) != 0 && strncasecmp(target, "https://", 8) != 0))
        return;
    const char *authority = strchr(target, '/') + 2;
    const size_t len = strcspn(authority, "/");
    r->path = authority[len] == '/' ? authority + len : "/";
    memmove(target, authority, len);
    target[len] = '\0';
    r->headers[HEADER_HOST] = target;
    if (len == 0 || !http_request_is_host(target))
        http_request_fail(r, &http_request_bad_line);
}

static void http_request_check_coding(struct http_request *r)
{
    const char *coding = r->headers[HEADER_TRANSFER_ENCODING];
    if (coding == NULL)
        return;
    if (r->is_http_1_0 || (r->parser.flags & F_CHUNKED) == 0 || (r->parser.flags & F_CONTENT_LENGTH) != 0)
        http_request_fail(r, &http_request_bad_length);
    else if (strcasecmp(coding, "chunked") != 0)
        http_request_fail(r, &http_request_bad_coding);
}

static int http_request_on_head(llhttp_t *parser)
{
    struct http_request *r = parser->data;
    for (size_t i = 0; i < HEADER_COUNT; i++)
        r->headers[i] = r->at[i] != 0 ? r->text + r->at[i] : NULL;
    const char *host = r->headers[HEADER_HOST], *expect = r->headers[HEADER_EXPECT];
    r->part = HTTP_REQUEST_IN_BODY;
    r->event = HTTP_REQUEST_HAS_HEAD;
    r->length = parser->content_length;
    r->is_http_1_0 = parser->http_minor == 0;
    r->keep_alive = llhttp_should_keep_alive(parser) != 0 && (parser->flags & F_CONNECTION_CLOSE) == 0;
    r->wants_upgrade = (parser->flags & F_CONNECTION_UPGRADE) != 0;
    r->expects_continue = expect != NULL && !r->is_http_1_0 && strcasecmp(expect, "100-continue") == 0 &&
                          (r->length > 0 || (parser->flags & F_CHUNKED) != 0);
    if (parser->http_major != 1)
        http_request_fail(r, parser->http_major == 0 ? &http_request_bad_line : &http_request_bad_version);
    if (host != NULL ? !http_request_is_host(host) : !r->is_http_1_0)
        http_request_fail(r, &http_request_bad_host);
    http_request_check_coding(r);
    http_request_split_target(r);
    return r->fault == NULL ? HPE_PAUSED : -1;
}

/* ---- Other callbacks of llhttp. Trailers arrive as headers, and are ignored. ---- */

static int http_request_on_name(llhttp_t *parser, const char *text, size_t len)
{
    struct http_request *r = parser->data;
    if (r->part == HTTP_REQUEST_IN_HEADERS)
        http_request_append(r, text, len);
    return 0;
}

/* Continues the value of an earlier header (RFC 9110, 5.3), which first moves to the end of the text. */
static void http_request_continue_list(struct http_request *r, enum http_request_header h)
{
    const size_t at = r->at[h], size = strlen(r->text + at) + 1;
    r->field = h;
    r->field_at = r->text_len - size;
    if (at < r->field_at) {
        char *value = must_strdup(r->text + at);
        memmove(r->text + at, r->text + at + size, r->field_at - at);
        memcpy(r->text + r->field_at, value, size);
        free(value);
        for (size_t i = 0; i < HEADER_COUNT; i++)
            r->at[i] = (uint16_t)(r->at[i] > at ? r->at[i] - size : r->at[i]);
    }
    r->text[r->text_len - 1] = ',';
}

static int http_request_on_name_end(llhttp_t *parser)
{
    struct http_request *r = parser->data;
    const size_t len = r->text_len - r->field_at;
    if (r->part != HTTP_REQUEST_IN_HEADERS)
        return 0;
    r->text_len = r->field_at;
    const char *name = r->text + r->field_at;
    if (len == strlen("User-Agent") && (name[0] == 'U' || name[0] == 'u') && strncasecmp("User-Agent", name, len) == 0)
        r->has_user_agent = true;
#pragma GCC unroll 32 /* turns the lengths into constants */
    for (enum http_request_header h = 0; h < HEADER_COUNT; h++) {
        if (http_request_header_names[h].len != len || strncasecmp(http_request_header_names[h].data, name, len) != 0)
            continue;
        if (r->at[h] == 0)
            r->field = h;
        else if (h == HEADER_SEC_WEBSOCKET_PROTOCOL)
            http_request_continue_list(r, h);
        else if (h == HEADER_HOST || h == HEADER_TRANSFER_ENCODING)
            return http_request_fail(r, h == HEADER_HOST ? &http_request_bad_host : &http_request_bad_length);
        break;
    }
    return 0;
}

static int http_request_on_value(llhttp_t *parser, const char *text, size_t len)
{
    struct http_request *r = parser->data;
    if (r->field != HEADER_COUNT)
        http_request_append(r, text, len);
    return 0;
}

static int http_request_on_value_end(llhttp_t *parser)
{
    struct http_request *r = parser->data;
    if (r->field == HEADER_COUNT)
        return 0;
    while (r->field != HEADER_IDEMPOTENCY_KEY && r->text_len > r->field_at &&
           (r->text[r->text_len - 1] == ' ' || r->text[r->text_len - 1] == '\t'))
        r->text_len--;
    http_request_append(r, "", 1);
    r->at[r->field] = (uint16_t)r->field_at;
    r->field_at = r->text_len;
    r->field = HEADER_COUNT;
    return 0;
}

static int http_request_on_body(llhttp_t *parser, const char *data, size_t len)
{
    struct http_request *r = parser->data;
    if (len > 0)
        r->on_body(r->context, (mesh_bytes){data, len});
    return 0;
}

static int http_request_on_end(llhttp_t *parser)
{
    struct http_request *r = parser->data;
    r->event = HTTP_REQUEST_IS_COMPLETE;
    return HPE_PAUSED;
}

static const llhttp_settings_t http_request_callbacks = {.on_header_field = http_request_on_name,
                                                         .on_header_field_complete = http_request_on_name_end,
                                                         .on_header_value = http_request_on_value,
                                                         .on_header_value_complete = http_request_on_value_end,
                                                         .on_headers_complete = http_request_on_head,
                                                         .on_body = http_request_on_body,
                                                         .on_message_complete = http_request_on_end};

/* ---- Input. Each function returns the number of bytes that it has consumed. ---- */

static const struct http_request_fault *http_request_fault_of(const struct http_request *r, llhttp_errno_t error)
{
    if (error == HPE_INVALID_CONTENT_LENGTH || error == HPE_UNEXPECTED_CONTENT_LENGTH ||
        error == HPE_INVALID_TRANSFER_ENCODING)
        return &http_request_bad_length;
    if (error == HPE_INVALID_VERSION && r->parser.http_major > 1)
        return &http_request_bad_version;
    if (error == HPE_INVALID_VERSION || error == HPE_INVALID_CONSTANT)
        return &http_request_bad_line;
    return r->part == HTTP_REQUEST_IN_BODY ? &http_request_bad_chunk : &http_request_bad_header;
}

static size_t http_request_execute(struct http_request *r, const char *text, size_t len)
{
    const llhttp_errno_t error = llhttp_execute(&r->parser, text, len);
    if (error == HPE_PAUSED) {
        llhttp_resume(&r->parser);
        return (size_t)(llhttp_get_error_pos(&r->parser) - text);
    }
    if (error != HPE_OK)
        http_request_fail(r, http_request_fault_of(r, error));
    return len;
}

static size_t http_request_read_method(struct http_request *r, const char *text, size_t len)
{
    size_t n = 0;
    while (n < len && (utf8_is_ascii_alnum(text[n]) || (text[n] > ' ' && strchr("!#$%&'*+-.^_`|~", text[n]))))
        n++;
    http_request_append(r, text, n);
    if (n == len)
        return n;
    if (text[n] != ' ' || r->text_len == 0)
        http_request_fail(r, &http_request_bad_line);
    http_request_append(r, "", 1);
    r->method = strcmp(r->text, "POST") == 0      ? HTTP_REQUEST_POST
                : strcmp(r->text, "GET") == 0     ? HTTP_REQUEST_GET
                : strcmp(r->text, "HEAD") == 0    ? HTTP_REQUEST_HEAD
                : strcmp(r->text, "OPTIONS") == 0 ? HTTP_REQUEST_OPTIONS
                                                  : HTTP_REQUEST_OTHER;
    r->text_len = 0;
    r->part = HTTP_REQUEST_IN_TARGET;
    return n + 1;
}

static size_t http_request_read_target(struct http_request *r, const char *text, size_t len)
{
    static const char substitute[] = "PUT / "; /* llhttp accepts this method with no protocol but HTTP */
    size_t n = 0;
    while (n < len && (unsigned char)text[n] > ' ' && text[n] != 0x7F)
        n++;
    http_request_append(r, text, n);
    if (n == len)
        return n;
    if (text[n] != ' ' || r->text_len == 0)
        http_request_fail(r, &http_request_bad_line);
    http_request_append(r, "", 1);
    r->field_at = r->text_len;
    r->minor_at = r->head_bytes + n + sizeof " HTTP/1." - 1;
    r->part = HTTP_REQUEST_IN_HEADERS;
    http_request_execute(r, substitute, sizeof substitute - 1);
    return n + 1;
}

/* Reads up to the end of a line. */
static size_t http_request_read_line(struct http_request *r, const char *text, size_t len)
{
    const char *end = memchr(text, '\n', len);
    const size_t n = end != NULL ? (size_t)(end - text) + 1 : len;
    const char *cr = memchr(text, '\r', n);
    if ((r->last == '\n' && (text[0] == ' ' || text[0] == '\t')) || (r->last == '\r' && text[0] != '\n') ||
        (cr != NULL && cr + 1 < text + n && cr[1] != '\n')) {
        http_request_fail(r, &http_request_bad_header);
    } else if (end == NULL || cr != NULL || r->last == '\r') {
        http_request_execute(r, text, n);
    } else {
        http_request_execute(r, text, n - 1);
        http_request_execute(r, "\r\n", 2);
    }
    r->last = text[n - 1];
    return n;
}

/* A minor version above 1 is read as 1 (RFC 9110, 2.5), since llhttp refuses it. */
static size_t http_request_read_headers(struct http_request *r, const char *text, size_t len)
{
    const size_t at = r->minor_at - r->head_bytes; /* wraps around once the version has passed */
    if (at >= len || text[at] < '2' || text[at] > '9')
        return http_request_read_line(r, text, len);
    return at > 0 ? http_request_read_line(r, text, at) : http_request_read_line(r, "1", 1);
}

static size_t http_request_read_head(struct http_request *r, const char *text, size_t len)
{
    const size_t room = HTTP_REQUEST_MAX_HEAD_BYTES - r->head_bytes;
    if (room == 0) {
        http_request_fail(r, r->part == HTTP_REQUEST_IN_HEADERS ? &http_request_long_head : &http_request_long_target);
        return 0;
    }
    len = len < room ? len : room;
    const size_t n = r->part == HTTP_REQUEST_IN_METHOD   ? http_request_read_method(r, text, len)
                     : r->part == HTTP_REQUEST_IN_TARGET ? http_request_read_target(r, text, len)
                                                         : http_request_read_headers(r, text, len);
    if (r->keeps_head && r->head == NULL)
        r->head = must_malloc(HTTP_REQUEST_MAX_HEAD_BYTES);
    if (r->keeps_head)
        memcpy(r->head + r->head_bytes, text, n);
    r->head_bytes += n;
    return n;
}

enum http_request_event http_request_parse(struct http_request *r, mesh_bytes *input)
{
    const char *text = input->data;
    size_t n = 0;
    r->event = HTTP_REQUEST_NEEDS_INPUT;
    if (r->part == HTTP_REQUEST_IN_BODY)
        n = http_request_execute(r, text, input->len);
    while (n < input->len && r->event == HTTP_REQUEST_NEEDS_INPUT)
        n += http_request_read_head(r, text + n, input->len - n);
    *input = (mesh_bytes){text + n, input->len - n};
    return r->event;
}

void http_request_init(struct http_request *r, http_request_body_fn on_body, void *context)
{
    memset(r, 0, offsetof(struct http_request, short_text));
    llhttp_init(&r->parser, HTTP_REQUEST, &http_request_callbacks);
    r->parser.data = r;
    r->on_body = on_body;
    r->context = context;
    r->text = r->short_text;
    r->field = HEADER_COUNT;
}

void http_request_fini(struct http_request *r)
{
    if (r->text != r->short_text)
        free(r->text);
    free(r->head);
}
