/* The exchange between the engine's thread and a process: see transfer.h. */
#include "actor/fetch/transfer.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <mesh/fetch.h>

#include "actor/fetch/transfers.h"
#include "actor/fetch/waiters.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/quote.h"
#include "base/util/reason.h"
#include "base/web/web_url.h"

static struct services_request transfer_request_of(const struct fetch_record *record)
{
    return (struct services_request){record->service, record->method, record->url, record->headers};
}

int transfer_check(struct fetches *f, const struct fetch_record *record, struct services_lane *lane, mesh_reason *why)
{
    const struct services_request request = transfer_request_of(record);
    const int rc = services_check(f->services, &request, lane, why);
    if (rc != MESH_OK || atomic_load_explicit(&f->has_engine, memory_order_acquire))
        return rc;
    return transfers_open_engine(f, why);
}

/* ---- Results and notifications ---- */

/* Sets the transfer's result, unless it already has one. Needs fetches->lock. */
static void transfer_set_result(struct transfer *t, enum fetch_error error, const char *detail)
{
    if (t->has_result)
        return;
    t->has_result = true;
    t->ended_ns = t->has_span ? clock_wall_ns() : 0;
    t->result.error = error;
    t->result.detail = detail;
    t->result.headers = (mesh_term){.data = t->headers.data, .len = t->headers.len};
    if (!t->is_stream)
        t->result.body = (mesh_bytes){t->received.data, t->received.len};
}

/* Releases fetches->lock, and then notifies the process if there is news and no notification is pending. */
static void transfer_unlock(struct transfer *t, struct worker *w, bool has_news)
{
    struct runtime *rt = t->fetches->runtime;
    t->has_news = t->has_news || has_news;
    const uint64_t process = t->process;
    struct message *m = t->has_news ? t->message : NULL;
    if (m != NULL)
        t->message = NULL;
    pthread_mutex_unlock(&t->fetches->lock);
    if (m != NULL && route_to_pid(rt, w, process, m) != MESH_OK)
        message_unref(rt, w, m);
}

void transfer_notify(struct transfer *t, struct worker *w)
{
    pthread_mutex_lock(&t->fetches->lock);
    transfer_unlock(t, w, true);
}

/* ---- The budget for responses ---- */

/* Counts the response as unhandled by its process, or stops counting it. Needs fetches->lock. */
static void transfer_set_unhandled(struct transfer *t, bool is_unhandled)
{
    if (t->responses != NULL)
        *t->responses += (uint32_t)is_unhandled - t->is_unhandled;
    t->is_unhandled = is_unhandled;
}

void transfer_count_in(struct transfer *t, uint32_t *responses)
{
    pthread_mutex_lock(&t->fetches->lock);
    const bool is_unhandled = t->is_unhandled;
    transfer_set_unhandled(t, false);
    t->responses = responses;
    transfer_set_unhandled(t, is_unhandled);
    pthread_mutex_unlock(&t->fetches->lock);
}

/* Charges the node's budget for the bytes that the transfer holds now. This function and the next four need
 * fetches->lock. */
static void transfer_charge(struct transfer *t)
{
    const size_t bytes = t->headers.capacity + t->received.capacity + t->partial_bytes;
    t->fetches->response_bytes += bytes - t->response_bytes;
    t->response_bytes = bytes;
}

static uint64_t *transfer_overdrafts(const struct transfer *t)
{
    return &t->fetches->overdrafts[t->record.service.len == 0];
}

/* Whether a transfer may receive more bytes. If necessary, it is granted an overdraft; the first overdraft is granted
 * whatever its size. A process with an unhandled response gets none, or else a stuck process could collect any number
 * of responses. */
static bool transfer_may_grow(struct transfer *t)
{
    const struct fetches *f = t->fetches;
    uint64_t *granted = transfer_overdrafts(t);
    if (t->has_overdraft || f->response_bytes <= f->response_max ||
        t->received.len + t->partial_bytes < TRANSFER_SMALL_BYTES)
        return true;
    if ((t->responses != NULL && *t->responses > 0) ||
        (*granted > 0 && *granted + t->record.max_body > f->response_max / 4))
        return false;
    *granted += t->record.max_body;
    t->has_overdraft = true;
    return true;
}

static void transfer_end_overdraft(struct transfer *t)
{
    if (t->has_overdraft)
        *transfer_overdrafts(t) -= t->record.max_body;
    t->has_overdraft = false;
}

/* Resumes the starved transfers that may grow again. The limits on open transfers bound their number. */
static void transfer_feed_starved(struct fetches *f)
{
    LIST_FOR_EACH_SAFE (struct transfer, t, &f->starved, starved) {
        if (!transfer_may_grow(t))
            continue;
        list_unlink(&t->starved);
        f->engine.resume(f->engine.context, &t->web);
    }
}

/* ---- Starting ---- */

static void transfer_start_all(struct list *ready, struct worker *w);

/* Closes a transfer and passes its places on. The transfers that can now start are appended to `ready`. Needs
 * fetches->lock. */
static void transfer_close(struct transfer *t, struct list *ready)
{
    t->stage = TRANSFER_CLOSED;
    lanes_leave(t->fetches, &t->open, ready);
    waiters_pass_on(t->fetches, &t->claim);
}

static bool transfer_append(struct transfer_bytes *to, mesh_bytes bytes)
{
    if (bytes.len > to->capacity - to->len) {
        const size_t capacity = max_u64(to->len + bytes.len, to->len + to->len / 2);
        uint8_t *data = realloc(to->data, capacity);
        if (data == NULL)
            return false;
        *to = (struct transfer_bytes){data, to->len, capacity};
    }
    if (bytes.len > 0)
        memcpy(to->data + to->len, bytes.data, bytes.len);
    to->len += bytes.len;
    return true;
}

/* Ends a transfer with FETCH_TOO_BIG, and cancels it in the engine. Needs fetches->lock. */
static void transfer_refuse_size(struct transfer *t, const char *detail)
{
    transfer_set_result(t, FETCH_TOO_BIG, detail);
    if (t->stage == TRANSFER_OPEN)
        t->fetches->engine.cancel(t->fetches->engine.context, &t->web);
}

/* Whether the response is delivered as a stream. A server that does not stream answers a request for events with an
 * ordinary document. */
static bool transfer_is_stream(const struct transfer *t, unsigned status, mesh_term headers)
{
    static const char events[] = "text/event-stream";
    if (t->record.stream == MESH_FETCH_WHOLE || status / 100 != 2)
        return false;
    const mesh_bytes type = web_find_header(headers, "content-type");
    return t->record.stream != MESH_FETCH_EVENTS || type.data == NULL ||
           (type.len >= sizeof events - 1 && strncasecmp(type.data, events, sizeof events - 1) == 0);
}

static void transfer_on_head(struct web_transfer *web, unsigned status, mesh_term headers, uint64_t retry_after_ms)
{
    struct transfer *t = container_of(web, struct transfer, web);
    const bool is_stream = transfer_is_stream(t, status, headers);
    pthread_mutex_lock(&t->fetches->lock);
    if (!t->has_result) {
        t->result.status = status;
        t->result.retry_after_ms = retry_after_ms;
        t->is_stream = is_stream;
        if (!transfer_append(&t->headers, (mesh_bytes){headers.data, headers.len}))
            transfer_refuse_size(t, "out of memory");
    }
    transfer_unlock(t, NULL, t->has_result);
}

static bool transfer_on_data(struct web_transfer *web, mesh_bytes data)
{
    struct transfer *t = container_of(web, struct transfer, web);
    pthread_mutex_lock(&t->fetches->lock);
    const bool is_unread = t->has_result || (t->is_stream && t->received.len >= TRANSFER_BUFFER_BYTES);
    const bool starves = !is_unread && !transfer_may_grow(t), pauses = is_unread || starves;
    t->is_paused = is_unread;
    list_remove(&t->starved);
    if (starves) {
        list_append(&t->fetches->starved, &t->starved);
        limit_reached(t->fetches->runtime->limits, LIMIT_FETCH_RESPONSES);
    }
    if (!pauses && !t->is_stream && data.len > t->record.max_body - t->received.len)
        transfer_refuse_size(t, "the response exceeds max_body");
    else if (!pauses && !transfer_append(&t->received, data))
        transfer_refuse_size(t, "out of memory");
    transfer_charge(t);
    transfer_unlock(t, NULL, !pauses && (t->is_stream || t->has_result));
    return !pauses;
}

static void transfer_on_end(struct web_transfer *web, const struct web_end *end)
{
    static const enum fetch_error errors[] = {[WEB_OK] = FETCH_OK,
                                              [WEB_ERROR_CONNECT] = FETCH_CONNECT,
                                              [WEB_ERROR_TLS] = FETCH_TLS,
                                              [WEB_ERROR_ADDRESS] = FETCH_ADDRESS,
                                              [WEB_ERROR_TIMEOUT] = FETCH_TIMEOUT,
                                              [WEB_ERROR_BROKEN] = FETCH_BROKEN,
                                              [WEB_ERROR_TOO_BIG] = FETCH_TOO_BIG,
                                              [WEB_ERROR_CANCELLED] = FETCH_INTERRUPTED};
    struct transfer *t = container_of(web, struct transfer, web);
    struct list ready;
    list_init(&ready);
    services_release(&t->prepared);
    pthread_mutex_lock(&t->fetches->lock);
    const bool is_news = !t->has_result;
    transfer_set_result(t, errors[end->error], end->detail);
    if (!t->is_stream)
        transfer_set_unhandled(t, is_news);
    transfer_charge(t);
    list_remove(&t->starved);
    transfer_end_overdraft(t);
    transfer_feed_starved(t->fetches);
    t->fetches->open--;
    transfer_close(t, &ready);
    transfer_unlock(t, NULL, is_news);
    transfer_start_all(&ready, NULL);
    transfer_release(t);
}

static mesh_term transfer_headers_of(const struct transfer *t)
{
    return t->own_headers.len > 0 ? t->own_headers : t->record.headers;
}

int transfer_set_header(struct transfer *t, mesh_bytes name, mesh_bytes value, mesh_reason *why)
{
    struct services_request request = transfer_request_of(&t->record);
    struct item_cursor at = items_of(transfer_headers_of(t));
    mesh_bytes other;
    LOCAL_ITEMS(headers);
    for (mesh_term header; items_next(&at, &header);)
        if (mesh_match(header, "{~b, _}", &other) == MESH_OK && !web_token_equal(other, name))
            ITEMS_ADD(&headers, "~t", header);
    ITEMS_ADD(&headers, "{~b, ~b}", name, value);
    int rc = items_list(&headers, &request.headers);
    rc = rc ? rc : services_check(t->fetches->services, &request, &(struct services_lane){0}, why);
    if (rc != MESH_OK)
        return rc;
    free((void *)t->own_headers.data);
    t->headers_ms = clock_now_ms();
    t->own_headers = request.headers;
    t->own_headers.data = (const uint8_t *)must_copy(request.headers.data, request.headers.len);
    return MESH_OK;
}

/* Builds the list of the record's headers and those that the node adds. */
static int transfer_complete_headers(const struct transfer *t, mesh_buf *out)
{
    char key[2 * FETCH_KEY_BYTES], parent[MESH_TRACE_TEXT_SIZE];
    const mesh_term own = transfer_headers_of(t);
    struct item_cursor at = items_of(own);
    LOCAL_ITEMS(headers);
    for (mesh_term header; items_next(&at, &header);)
        ITEMS_ADD(&headers, "~t", header);
    if (web_find_header(own, "idempotency-key").data == NULL)
        ITEMS_ADD(&headers, "{\"Idempotency-Key\", ~b}", quote_hex(t->record.key.data, FETCH_KEY_BYTES, key));
    if (t->record.stream == MESH_FETCH_EVENTS && web_find_header(own, "accept").data == NULL)
        ITEMS_ADD(&headers, "{\"Accept\", \"text/event-stream, */*;q=0.1\"}");
    if (t->record.service.len > 0 && web_find_header(own, "traceparent").data == NULL &&
        mesh_trace_format(&t->trace, parent) == MESH_OK)
        ITEMS_ADD(&headers, "{\"traceparent\", ~s}", (const char *)parent);
    return items_finish(&headers, out);
}

static int transfer_prepare(struct transfer *t, mesh_reason *why)
{
    static const struct web_callbacks callbacks = {transfer_on_head, transfer_on_data, transfer_on_end};
    struct services_request request = transfer_request_of(&t->record);
    LOCAL_BUF(headers);
    int rc = transfer_complete_headers(t, &headers);
    request.headers = mesh_buf_term(&headers);
    rc = rc == MESH_OK ? services_prepare(t->fetches->services, &request, &t->prepared, why)
                       : reason_set(why, rc, "%s", mesh_strerror(rc));
    if (rc != MESH_OK)
        return rc;
    t->web = (struct web_transfer){.request = {.method = t->prepared.method,
                                               .url = t->prepared.url,
                                               .headers = mesh_buf_term(&t->prepared.headers),
                                               .body = t->record.body,
                                               .route = t->prepared.route,
                                               .timeout_ms = (uint32_t)t->record.timeout_ms,
                                               .silence_ms = (uint32_t)t->record.silence_ms,
                                               .allows_http2 = t->record.stream == MESH_FETCH_WHOLE},
                                   .callbacks = &callbacks};
    return MESH_OK;
}

/* Passes a transfer that has its places to the engine. If it cannot start, the transfers that get its places are added
 * to `ready`. */
static void transfer_start(struct transfer *t, struct list *ready, struct worker *w)
{
    struct fetches *f = t->fetches;
    mesh_reason why;
    const bool is_prepared = transfer_prepare(t, &why) == MESH_OK;
    pthread_mutex_lock(&f->lock);
    assert(t->stage == TRANSFER_SUBMITTED && !t->open.is_queued);
    if (t->own_headers.len > 0 && clock_now_ms() > t->headers_ms + TRANSFER_HEADERS_MS)
        transfer_set_result(t, FETCH_INTERRUPTED, "its headers may have expired");
    const bool exceeds_budget = f->response_bytes > f->response_max && t->responses != NULL && *t->responses > 0;
    const bool returns = !t->has_result && exceeds_budget;
    const bool starts = is_prepared && !t->has_result && !returns;
    if (returns) {
        limit_reached(f->runtime->limits, LIMIT_FETCH_RESPONSES);
        transfer_close(t, ready);
        t->stage = TRANSFER_RETURNED;
    } else if (starts) {
        t->stage = TRANSFER_OPEN;
        t->is_sent = true;
        t->sent_ns = t->has_span ? clock_wall_ns() : 0;
        f->open++;
        transfer_hold(t); /* the engine's reference */
        f->engine.start(f->engine.context, &t->web);
    } else {
        if (!t->has_result)
            t->detail = must_strdup(why.text);
        transfer_set_result(t, FETCH_UNAVAILABLE, t->detail);
        transfer_close(t, ready);
    }
    transfer_unlock(t, w, !starts || t->record.stream != MESH_FETCH_WHOLE);
    if (is_prepared && !starts)
        services_release(&t->prepared);
    transfer_release(t);
}

/* Starts the transfers in `ready`. No lock is needed, since that list and its links belong to this thread. */
static void transfer_start_all(struct list *ready, struct worker *w)
{
    while (!list_is_empty(ready)) {
        struct transfer *t = container_of(ready->next, struct transfer, open.link);
        list_unlink(&t->open.link);
        assert(ready->next != &t->open.link);
        transfer_start(t, ready, w);
    }
}

void transfer_submit(struct transfer *t, struct worker *w)
{
    struct fetches *f = t->fetches;
    struct list ready;
    list_init(&ready);
    pthread_mutex_lock(&f->lock);
    assert(t->stage == TRANSFER_NEW || t->stage == TRANSFER_RETURNED);
    if (!t->has_result) {
        t->submitted_ns = t->has_span ? clock_wall_ns() : 0;
        transfer_hold(t); /* this reference lasts until transfer_start returns or the transfer leaves the queue */
        t->stage = TRANSFER_SUBMITTED;
        lanes_advance(f, &t->open, &ready);
    }
    pthread_mutex_unlock(&f->lock);
    transfer_start_all(&ready, w);
}

static void transfer_on_saved(struct worker *w, struct pending_output *out, int outcome)
{
    struct transfer *t = (struct transfer *)out;
    pthread_mutex_lock(&t->fetches->lock);
    t->awaits_save = false;
    if (outcome != MESH_OK)
        transfer_set_result(t, FETCH_INTERRUPTED, "its step was not saved");
    const bool has_result = t->has_result;
    transfer_unlock(t, w, has_result);
    if (!has_result)
        transfer_submit(t, w);
    transfer_release(t);
}

void transfer_await_save(struct transfer *t, struct gate *g)
{
    pthread_mutex_lock(&t->fetches->lock);
    assert(!t->awaits_save);
    t->awaits_save = true;
    pthread_mutex_unlock(&t->fetches->lock);
    t->output.emit = transfer_on_saved;
    transfer_hold(t);
    gate_add_output(g, &t->output, t->bytes);
}

/* ---- For the process ---- */

static struct message *transfer_address(const struct transfer *t, struct message *m)
{
    m->kind = MESSAGE_FETCH;
    m->transfer = t->number;
    m->subject = t->hashed.hash;
    return m;
}

int transfer_create(struct fetches *f, const struct services_lane *lane, uint64_t process, mesh_bytes name,
                    const struct fetch_record *record, enum transfer_kind kind, struct transfer **transfer)
{
    LOCAL_BUF(value);
    int rc = fetch_record_encode(record, &value);
    if (rc != MESH_OK)
        return rc;
    struct transfer *t = malloc(sizeof *t + name.len + value.len);
    struct message *m = t != NULL ? message_get(&f->runtime->messages, NULL) : NULL;
    if (m == NULL) {
        free(t);
        return MESH_ENOMEM;
    }
    *t = (struct transfer){.refs = 1,
                           .fetches = f,
                           .process = process,
                           .number = runtime_ref(f->runtime),
                           .bytes = sizeof *t + name.len + value.len,
                           .is_saved = kind == TRANSFER_SAVED,
                           .claim.pool = LANES_CLAIMS,
                           .hashed.hash = siphash13(f->runtime->key, name.data, name.len)};
    uint8_t *to = t->encoded;
    t->name = bytes_pack(&to, name);
    rc = fetch_record_read(bytes_pack(&to, mesh_buf_bytes(&value)), &t->record);
    assert(rc == MESH_OK);
    t->message = transfer_address(t, m);
    pthread_mutex_lock(&f->lock);
    t->open.lane = t->claim.lane = lanes_find(f, lane);
    const bool has_room = t->is_saved || lanes_charge(f, t->open.lane, t->bytes, kind == TRANSFER_RETRY);
    if (!has_room)
        lanes_release(f, t->open.lane);
    pthread_mutex_unlock(&f->lock);
    if (!has_room) {
        message_unref(f->runtime, NULL, m);
        free(t);
        return limit_refuse(f->runtime->limits, LIMIT_FETCH_BYTES, MESH_ELIMIT);
    }
    *transfer = t;
    return rc;
}

/* The former activation may still have the transfer's old message, which transfer_continue then drops. */
int transfer_set_process(struct transfer *t, uint64_t process)
{
    struct runtime *rt = t->fetches->runtime;
    struct message *m = process != 0 ? message_get(&rt->messages, NULL) : NULL;
    if (m == NULL && process != 0)
        return MESH_ENOMEM;
    pthread_mutex_lock(&t->fetches->lock);
    struct message *former = t->message;
    t->message = m != NULL ? transfer_address(t, m) : NULL;
    t->process = process;
    transfer_unlock(t, NULL, t->has_result);
    if (former != NULL)
        message_unref(rt, NULL, former);
    return MESH_OK;
}

mesh_bytes transfer_encoded_record(const struct transfer *t)
{
    return (mesh_bytes){t->encoded + t->name.len, t->bytes - sizeof *t - t->name.len};
}

void transfer_hold(struct transfer *t)
{
    atomic_fetch_add_explicit(&t->refs, 1, memory_order_relaxed);
}

/* The decrement acquires and releases, so that the thread that frees the transfer sees what the others have written. */
void transfer_release(struct transfer *t)
{
    if (atomic_fetch_sub_explicit(&t->refs, 1, memory_order_acq_rel) > 1)
        return;
    pthread_mutex_lock(&t->fetches->lock);
    assert(t->open.places == 0);
    waiters_pass_on(t->fetches, &t->claim); /* a transfer that was never submitted still has its claim's places */
    t->fetches->response_bytes -= t->response_bytes;
    transfer_feed_starved(t->fetches);
    if (!t->is_saved)
        lanes_discharge(t->open.lane, t->bytes);
    lanes_release(t->fetches, t->open.lane);
    pthread_mutex_unlock(&t->fetches->lock);
    if (t->message != NULL)
        message_unref(t->fetches->runtime, NULL, t->message);
    web_stream_destroy(t->stream);
    free(t->taken.data);
    free(t->received.data);
    free(t->headers.data);
    free((void *)t->own_headers.data);
    free(t->detail);
    free(t);
}

/* Ends the delivery of a stream's events with an error, which replaces a successful result. Needs fetches->lock. */
static void transfer_end_stream(struct transfer *t, enum fetch_error error, const char *detail)
{
    t->has_result = t->has_result && t->result.error != FETCH_OK;
    transfer_set_result(t, error, detail);
    t->is_stream = false;
}

bool transfer_interrupt(struct transfer *t, bool if_unsent)
{
    static const char detail[] = "its process has moved or stopped";
    struct fetches *f = t->fetches;
    struct list ready;
    list_init(&ready);
    pthread_mutex_lock(&f->lock);
    const bool is_sent = t->is_sent, was_waiting = t->open.is_queued;
    if (!is_sent || !if_unsent) {
        if (t->is_stream)
            transfer_end_stream(t, FETCH_INTERRUPTED, detail);
        transfer_set_result(t, FETCH_INTERRUPTED, detail);
        if (t->stage == TRANSFER_OPEN)
            f->engine.cancel(f->engine.context, &t->web);
    }
    if (was_waiting)
        transfer_close(t, &ready);
    pthread_mutex_unlock(&f->lock);
    transfer_start_all(&ready, NULL);
    if (was_waiting)
        transfer_release(t);
    return is_sent;
}

void transfer_abandon(struct transfer *t)
{
    if (t == NULL)
        return;
    (void)transfer_interrupt(t, false);
    transfer_release(t);
}

/* Takes the bytes that have arrived, once the earlier ones are read. Needs fetches->lock. */
static void transfer_take(struct transfer *t)
{
    if (t->unread.len > 0)
        return;
    assert(t->taken.data == NULL);
    t->taken = t->received;
    t->received = (struct transfer_bytes){0};
    t->unread = (mesh_bytes){t->taken.data, t->taken.len};
    if (t->is_paused && t->stage == TRANSFER_OPEN)
        t->fetches->engine.resume(t->fetches->engine.context, &t->web);
    t->is_paused = false;
}

/* Records the size of the incomplete event. An overdraft is for one event, and ends with it. Needs fetches->lock. */
static void transfer_note_partial(struct transfer *t, size_t bytes)
{
    const bool was_large = t->partial_bytes > bytes && (t->has_overdraft || t->partial_bytes >= TRANSFER_BUFFER_BYTES);
    t->partial_bytes = bytes;
    transfer_charge(t);
    if (!was_large)
        return;
    transfer_end_overdraft(t);
    transfer_feed_starved(t->fetches);
}

/* Reads the next event of a stream. It is called with fetches->lock held, and releases the lock while it parses. */
static bool transfer_read_event(struct transfer *t, struct web_event *event)
{
    transfer_take(t);
    const bool is_drained = t->has_result && t->received.len == 0;
    const bool is_last = is_drained && t->result.error == FETCH_OK;
    pthread_mutex_unlock(&t->fetches->lock);
    if (t->stream == NULL)
        t->stream = web_stream_create((enum web_framing)t->record.stream, t->record.max_body);
    const enum web_stream_result read = web_stream_next(t->stream, &t->unread, is_last, event);
    pthread_mutex_lock(&t->fetches->lock);
    transfer_note_partial(t, read == WEB_STREAM_EMPTY ? web_stream_buffered(t->stream) : 0);
    if (read == WEB_STREAM_TOO_BIG) {
        transfer_end_stream(t, FETCH_TOO_BIG, "an event exceeds max_body");
        transfer_refuse_size(t, "");
    } else if (read == WEB_STREAM_CUT) {
        transfer_end_stream(t, FETCH_BROKEN, "the stream has ended within an event");
    } else if (read == WEB_STREAM_EMPTY && is_drained) {
        t->is_stream = false;
    }
    if (read != WEB_STREAM_EVENT)
        return false;
    /* Servers send events without content to keep a stream alive, or to end it. */
    const bool has_content = event->data.len > 0 && !bytes_equal_text(event->data, "[DONE]");
    if (bytes_equal_text(event->name, "error") || has_content)
        t->ends_in_error = bytes_equal_text(event->name, "error");
    return true;
}

enum transfer_news transfer_poll(struct transfer *t, struct web_event *event)
{
    _Static_assert((int)MESH_FETCH_EVENTS == WEB_STREAM_EVENTS && (int)MESH_FETCH_LINES == WEB_STREAM_LINES &&
                       (int)MESH_FETCH_CHUNKS == WEB_STREAM_CHUNKS,
                   "a record's stream is a framing");
    enum transfer_news news = TRANSFER_NOTHING;
    pthread_mutex_lock(&t->fetches->lock);
    if (t->awaits_save) {
        news = TRANSFER_UNSAVED;
    } else if (t->is_sent && !t->is_announced && t->record.stream != MESH_FETCH_WHOLE) {
        t->is_announced = true;
        news = TRANSFER_STARTED;
    } else if (t->is_stream && transfer_read_event(t, event)) {
        news = TRANSFER_EVENT;
    } else if (t->has_result && !t->is_stream) {
        news = TRANSFER_ENDED;
        transfer_set_unhandled(t, false);
        if (t->result.error == FETCH_OK && (t->has_skipped || t->ends_in_error))
            t->result.detail = t->has_skipped ? "an event was skipped" : "the last event is an error";
    }
    t->has_news = news != TRANSFER_ENDED && !t->awaits_save &&
                  (t->has_result || (t->is_stream && t->unread.len + t->received.len > 0));
    const bool has_returned = t->stage == TRANSFER_RETURNED && !t->has_result;
    pthread_mutex_unlock(&t->fetches->lock);
    if (has_returned)
        transfer_submit(t, NULL);
    return news;
}

/* Also frees the bytes that are fully read, so that an idle stream keeps no buffer. */
void transfer_continue(struct transfer *t, struct worker *w, struct message *m)
{
    if (t->taken.data != NULL && t->unread.len == 0) {
        free(t->taken.data);
        t->taken = (struct transfer_bytes){0};
    }
    pthread_mutex_lock(&t->fetches->lock);
    const bool is_current = m->pid == t->process;
    t->message = is_current ? m : t->message;
    transfer_unlock(t, w, false);
    if (!is_current)
        message_unref(t->fetches->runtime, w, m);
}
