/* The phases of an HTTP connection:
 *
 *    IDLE -> RECEIVING -> [HELD] -> SENDING -> IDLE, closed, upgraded, or LINGERING -> closed
 *
 * Closing a socket with unread input resets it, which can destroy the response. So the body of a rejected request is
 * read and discarded, and a connection whose client may still be sending lingers: it sends the end of its output, and
 * discards input until the client closes (RFC 9112, 9.6). A failed allocation aborts. */
#include "gateway/http/connection.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "gateway/http/loop.h"

enum connection_phase {
    CONNECTION_IDLE,
    CONNECTION_RECEIVING,
    CONNECTION_HELD,
    CONNECTION_SENDING,
    CONNECTION_LINGERING,
};

struct connection {
    struct connections *all;
    struct stream *stream;
    struct http_request *request;             /* NULL while idle or lingering */
    void *exchange;                           /* NULL until the head is complete */
    const struct connection_service *service; /* the service that handles the exchange */
    uint8_t *unread;                          /* pipelined input */
    size_t unread_at, unread_len;
    size_t received;                /* the bytes read since the last request head */
    uint64_t since_ms;              /* the time at which the current phase began */
    connection_upgrade_fn upgraded; /* NULL unless the response is 101 */
    void *upgrade_context;
    struct eviction_entry entry;
    enum connection_phase phase;
    enum peer_user user;
    bool over_limit, used, is_protected;
    bool complete; /* the whole request has been read */
    bool last;     /* the response has Connection: close */
};

static const struct http_request_fault connection_long_body = {413, "MESH_ETOOBIG", "the body is too large"};

static void connection_classify(struct connection *c)
{
    const bool is_idle = c->phase == CONNECTION_IDLE || c->phase == CONNECTION_LINGERING;
    if (c->all->evicts)
        eviction_place(&c->all->eviction, &c->entry,
                       is_idle ? (c->entry.subject != NULL ? EVICTION_IDLE : EVICTION_STRANGER)
                       : c->phase == CONNECTION_HELD || c->is_protected ? EVICTION_EXEMPT
                                                                        : EVICTION_STRANGER);
}

void connection_identify(struct connection *c, mesh_bytes subject)
{
    eviction_identify(&c->all->eviction, &c->entry, subject);
}

void connection_protect(struct connection *c, bool is_protected)
{
    c->is_protected = is_protected;
    connection_classify(c);
}

static void connection_enter(struct connection *c, enum connection_phase phase)
{
    c->phase = phase;
    c->since_ms = stream_now_ms(c->stream);
    stream_pause(c->stream, phase == CONNECTION_HELD || phase == CONNECTION_SENDING);
    connection_classify(c);
}

enum peer_user connection_user(const struct connection *c)
{
    return c->user;
}

struct loop *connection_loop(const struct connection *c)
{
    return stream_loop(c->stream);
}

static void connection_end_request(struct connection *c)
{
    if (c->exchange != NULL)
        c->service->end(c->exchange);
    if (c->request != NULL) {
        http_request_fini(c->request);
        recycler_give(&connection_loop(c)->requests, c->request);
    }
    c->exchange = NULL;
    c->request = NULL;
}

/* ---- Requests ---- */

static void connection_begin_exchange(struct connection *c)
{
    const bool may_be_hook = c->all->hooks != NULL && c->request->fault == NULL && c->user == PEER_USER_ADMITTED;
    const struct connection_service *of_hook = may_be_hook ? c->all->hooks(c->all->context, c->request) : NULL;
    c->service = of_hook != NULL ? of_hook : c->all->service;
    c->exchange = c->service->begin(c->all->context, c, c->request, c->over_limit);
}

static void connection_run(struct connection *c, const struct http_request_fault *fault)
{
    if (c->exchange == NULL)
        connection_begin_exchange(c);
    c->phase = CONNECTION_RECEIVING;
    c->service->run(c->exchange, fault);
    assert(c->phase == CONNECTION_SENDING || (c->phase == CONNECTION_HELD && c->complete));
}

/* Runs the requests of a loop turn together, after all reads. Workers then get their calls in one burst, and do not
 * poll through the reads between them. */
static void connection_yield(struct connection *c)
{
    connection_enter(c, CONNECTION_HELD);
    stream_yield(c->stream);
}

static void connection_on_body(void *context, mesh_bytes piece)
{
    struct connection *c = context;
    c->service->receive(c->exchange, piece);
}

static void connection_on_head(struct connection *c)
{
    connection_begin_exchange(c);
    if (c->request->length > CONNECTION_MAX_BODY_BYTES)
        connection_run(c, &connection_long_body);
    else if (c->request->expects_continue && !c->service->wants_body(c->exchange))
        connection_run(c, NULL);
    else if (c->request->expects_continue)
        stream_write(c->stream, mesh_str("HTTP/1.1 100 Continue\r\n\r\n"));
}

/* Skips the empty lines before a request, which do not end the idle phase. Returns false if nothing follows them. */
static bool connection_begin_request(struct connection *c, mesh_bytes *input)
{
    const char *text = input->data;
    for (; input->len > 0 && (*text == '\r' || *text == '\n'); input->len--)
        input->data = ++text;
    if (input->len == 0)
        return false;
    c->request = recycler_take(&connection_loop(c)->requests, sizeof *c->request);
    http_request_init(c->request, connection_on_body, c);
    c->request->keeps_head = c->all->hooks != NULL;
    c->received = 0;
    c->complete = c->is_protected = false;
    connection_enter(c, CONNECTION_RECEIVING);
    return true;
}

/* Consumes input up to the end of one request. */
static void connection_parse(struct connection *c, mesh_bytes *input)
{
    if (c->phase == CONNECTION_IDLE && !connection_begin_request(c, input))
        return;
    while (c->phase == CONNECTION_RECEIVING) {
        const size_t before = input->len;
        const enum http_request_event event = http_request_parse(c->request, input);
        c->received += c->exchange != NULL ? before - input->len : 0;
        c->complete = event == HTTP_REQUEST_IS_COMPLETE;
        if (event == HTTP_REQUEST_HAS_HEAD)
            connection_on_head(c);
        else if (event == HTTP_REQUEST_IS_INVALID)
            connection_run(c, c->request->fault);
        else if (c->received > CONNECTION_MAX_BODY_BYTES)
            connection_run(c, &connection_long_body);
        else if (event == HTTP_REQUEST_IS_COMPLETE)
            connection_yield(c);
        else
            return;
    }
}

/* ---- Responses. A head is written for every call, so only the date goes through printf, once a second. ---- */

enum { RESPONSE_MAX_BYTES = RESPONSE_MAX_HEADERS_BYTES + 256 };

static const char *connection_reason(unsigned status)
{
    static const struct {
        unsigned status;
        const char *text;
    } reasons[] = {{200, "OK"},
                   {202, "Accepted"},
                   {204, "No Content"},
                   {307, "Temporary Redirect"},
                   {400, "Bad Request"},
                   {401, "Unauthorized"},
                   {403, "Forbidden"},
                   {404, "Not Found"},
                   {405, "Method Not Allowed"},
                   {409, "Conflict"},
                   {413, "Content Too Large"},
                   {414, "URI Too Long"},
                   {415, "Unsupported Media Type"},
                   {421, "Misdirected Request"},
                   {422, "Unprocessable Content"},
                   {426, "Upgrade Required"},
                   {429, "Too Many Requests"},
                   {431, "Request Header Fields Too Large"},
                   {500, "Internal Server Error"},
                   {501, "Not Implemented"},
                   {502, "Bad Gateway"},
                   {503, "Service Unavailable"},
                   {504, "Gateway Timeout"},
                   {505, "HTTP Version Not Supported"}};
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (reasons[i].status == status)
            return reasons[i].text;
    return "";
}

/* Returns the current time for the Date header. It avoids strftime, which would use the program's locale. */
static const char *connection_date(void)
{
    static const char days[][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    static _Thread_local char text[80];
    static _Thread_local time_t written;
    const time_t now = time(NULL);
    struct tm t;
    if (now != written && gmtime_r(&now, &t) != NULL)
        snprintf(text, sizeof text, "%.3s, %02d %.3s %d %02d:%02d:%02d GMT", days[t.tm_wday], t.tm_mday,
                 months[t.tm_mon], t.tm_year + 1900, t.tm_hour, t.tm_min, t.tm_sec);
    written = now;
    return text;
}

static char *connection_put(char *at, const char *text)
{
    return mempcpy(at, text, strlen(text));
}

static char *connection_put_number(char *at, uint64_t number)
{
    char digits[20];
    size_t first = sizeof digits;
    do
        digits[--first] = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    return mempcpy(at, digits + first, sizeof digits - first);
}

/* Writes the status line, the headers with Date, Content-Length, Connection and Keep-Alive, and the empty line. Returns
 * the length. An idle_s of 0 advertises no keep-alive timeout. */
static size_t connection_write_head(const struct connection *c, unsigned status, mesh_bytes headers, size_t length,
                                    uint32_t idle_s, char out[RESPONSE_MAX_BYTES])
{
    assert(headers.len <= RESPONSE_MAX_HEADERS_BYTES);
    char *at = connection_put_number(connection_put(out, "HTTP/1.1 "), status);
    at = connection_put(connection_put(at, " "), connection_reason(status));
    at = connection_put(connection_put(at, "\r\nDate: "), connection_date());
    if (c->last)
        at = connection_put(at, "\r\nConnection: close");
    else if (c->request->is_http_1_0)
        at = connection_put(at, "\r\nConnection: Keep-Alive");
    if (idle_s > 0) /* slightly below the real timeout, so that proxies do not reuse a closing connection */
        at = connection_put_number(connection_put(at, "\r\nKeep-Alive: timeout="), idle_s > 5 ? idle_s - 5 : idle_s);
    at = mempcpy(connection_put(at, "\r\n"), headers.data, headers.len);
    if (response_has_length(status))
        at = connection_put(connection_put_number(connection_put(at, "Content-Length: "), length), "\r\n");
    return (size_t)(connection_put(at, "\r\n") - out);
}

void connection_respond(struct connection *c, unsigned status, mesh_bytes headers, mesh_bytes body)
{
    const struct http_request *r = c->request;
    const bool refuses =
        c->over_limit || !c->complete || atomic_load_explicit(&c->all->reuse, memory_order_relaxed) != CONNECTION_REUSE;
    char head[RESPONSE_MAX_BYTES];
    assert(c->phase == CONNECTION_RECEIVING);
    c->last = refuses || !r->keep_alive;
    size_t len = connection_write_head(c, status, headers, body.len, refuses ? 0 : c->all->idle_s, head);
    if (r->method == HTTP_REQUEST_HEAD)
        body.len = 0;
    const bool fits = len + body.len <= CONNECTION_ONE_PART_BYTES;
    if (fits && body.len > 0) {
        memcpy(head + len, body.data, body.len);
        len += body.len;
    }
    stream_write(c->stream, (mesh_bytes){head, len});
    if (!fits)
        stream_lend(c->stream, body);
    connection_enter(c, CONNECTION_SENDING);
}

void connection_upgrade(struct connection *c, mesh_bytes headers, connection_upgrade_fn upgraded, void *context)
{
    assert(c->phase == CONNECTION_RECEIVING && c->complete);
    c->upgraded = upgraded;
    c->upgrade_context = context;
    stream_write(c->stream, mesh_str("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"));
    stream_write(c->stream, headers);
    stream_write(c->stream, mesh_str("\r\n"));
    connection_enter(c, CONNECTION_SENDING);
}

void connection_hold(struct connection *c)
{
    connection_enter(c, CONNECTION_HELD);
    stream_hold(c->stream);
}

void connection_wake(struct connection *c)
{
    stream_wake(c->stream);
}

void connection_abandon(struct eviction_entry *entry)
{
    const struct connection *c = container_of(entry, struct connection, entry);
    c->service->abandon(c->exchange);
}

static void connection_on_hangup(void *context, bool is_reset)
{
    struct connection *c = context;
    const bool has_many = c->service->hung_up(c->exchange);
    c->is_protected = false;
    if (is_reset)
        connection_abandon(&c->entry);
    else
        eviction_place(&c->all->eviction, &c->entry, has_many ? EVICTION_HUNG_UP_MANY : EVICTION_HUNG_UP);
}

void connection_watch(struct connection *c)
{
    if (c->all->evicts)
        stream_watch(c->stream, connection_on_hangup);
}

/* Ends a connection after its last response. It lingers, unless the whole request has been read and either the
 * connection is over the limit, and must free its slot, or the client has asked for the close, and so sends nothing
 * more. */
static void connection_finish(struct connection *c)
{
    const bool is_quiet = c->complete && c->unread == NULL && (c->over_limit || !c->request->keep_alive);
    connection_end_request(c);
    connection_enter(c, CONNECTION_LINGERING);
    if (is_quiet)
        stream_close(c->stream);
    else
        stream_shutdown(c->stream);
}

/* ---- Events of the stream ---- */

static void connection_on_receive(void *context, mesh_bytes data)
{
    struct connection *c = context;
    assert(c->phase != CONNECTION_HELD && c->phase != CONNECTION_SENDING);
    if (c->phase == CONNECTION_LINGERING)
        c->received += data.len;
    if (data.len == 0 || c->received > CONNECTION_MAX_LINGER_BYTES) {
        stream_close(c->stream);
        return;
    }
    if (c->phase == CONNECTION_LINGERING)
        return;
    assert(c->unread == NULL);
    connection_parse(c, &data);
    if (data.len == 0)
        return;
    c->unread = memcpy(must_malloc(data.len), data.data, data.len);
    c->unread_at = 0;
    c->unread_len = data.len;
}

static void connection_parse_unread(struct connection *c)
{
    mesh_bytes input = {c->unread + c->unread_at, c->unread_len - c->unread_at};
    connection_parse(c, &input);
    c->unread_at = c->unread_len - input.len;
    if (input.len > 0)
        return;
    free(c->unread);
    c->unread = NULL;
}

/* Frees a connection. `stream` is NULL if the stream is closed. */
static void connection_free(struct connection *c, struct stream *stream)
{
    const mesh_bytes unread =
        c->unread != NULL ? (mesh_bytes){c->unread + c->unread_at, c->unread_len - c->unread_at} : mesh_str("");
    /* The connection leaves the eviction queues first, since an eviction uses the exchange. */
    eviction_remove(&c->all->eviction, &c->entry, &c->all->count);
    connection_end_request(c);
    if (c->upgraded != NULL)
        c->upgraded(c->upgrade_context, stream, unread);
    free(c->unread);
    free(c);
}

/* Leaves pipelined input for the loop's next turn. One read has room for a hundred tokens, and all other connections
 * would wait while those are verified. */
static void connection_postpone(struct connection *c)
{
    stream_pause(c->stream, true);
    stream_hold(c->stream);
    stream_wake(c->stream);
}

static void connection_on_sent(void *context)
{
    struct connection *c = context;
    if (c->phase != CONNECTION_SENDING) /* the output was only a 100 Continue */
        return;
    if (c->upgraded != NULL) {
        connection_free(c, c->stream);
        return;
    }
    if (c->last) {
        connection_finish(c);
        return;
    }
    connection_end_request(c);
    c->used = true;
    connection_enter(c, CONNECTION_IDLE);
    if (c->unread == NULL)
        stream_rest(c->stream);
    else if (c->all->evicts)
        connection_postpone(c);
    else
        connection_parse_unread(c);
}

/* The request of an evicted connection does not run, since its client would not learn the outcome. */
static void connection_on_woken(void *context)
{
    struct connection *c = context;
    if (c->phase == CONNECTION_IDLE) {
        stream_pause(c->stream, false);
        connection_parse_unread(c);
        return;
    }
    connection_classify(c); /* the client may have hung up while the request was held */
    if (c->entry.is_evicted)
        stream_close(c->stream);
    else
        connection_run(c, NULL);
}

/* Enforces the timeouts of a connection. A new connection has slow_ms to begin its first request. For a response,
 * slow_ms starts again as long as the client keeps receiving. */
static void connection_on_sweep(void *context)
{
    struct connection *c = context;
    const bool is_idle = c->phase == CONNECTION_IDLE;
    const bool is_busy = is_idle ? !c->used : c->phase != CONNECTION_LINGERING;
    const uint64_t limit_ms = is_busy   ? c->all->slow_ms
                              : is_idle ? c->all->idle_s * UINT64_C(1000)
                                        : CONNECTION_LINGER_MS;
    const bool is_late = c->phase != CONNECTION_HELD && stream_now_ms(c->stream) > c->since_ms + limit_ms;
    if (is_late && c->phase == CONNECTION_SENDING && stream_check_progress(c->stream)) {
        c->since_ms = stream_now_ms(c->stream);
        return;
    }
    if (is_late && is_busy && c->all->on_slow != NULL)
        c->all->on_slow(c->all->context);
    if (is_late || (is_idle && atomic_load_explicit(&c->all->reuse, memory_order_relaxed) == CONNECTION_CLOSE_IDLE))
        stream_close(c->stream);
}

static void connection_on_closed(void *context)
{
    connection_free(context, NULL);
}

void connection_start(struct connections *all, struct stream *stream, bool over_limit, enum peer_user user)
{
    static const struct stream_protocol protocol = {connection_on_receive, connection_on_sent, connection_on_woken,
                                                    connection_on_sweep, connection_on_closed};
    struct connection *c = must_malloc(sizeof *c);
    *c = (struct connection){
        .all = all, .stream = stream, .since_ms = stream_now_ms(stream), .over_limit = over_limit, .user = user};
    c->entry.stream = stream;
    connection_classify(c);
    stream_start(stream, &protocol, c);
}
