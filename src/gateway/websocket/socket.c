/* One WebSocket: its input, control frames, limits and closing handshake. Runs on the thread of its hub.
 *
 * The server never begins a close with code 1000, after which some clients do not reconnect. Closing a socket with
 * unread input resets it, which can destroy the close frame. A proxy does the same to its client as soon as the
 * server ends its output. So the server discards input up to the client's close frame, only then ends its output, and
 * closes after the client.
 *
 * Output that a client has asked for never closes its socket. It is bounded because a socket with a full queue is not
 * read, and so cannot ask for more. Other output closes the socket when it has outrun the client by a full queue. */
#include <assert.h>
#include <string.h>
#include <time.h>

#include "base/util/alloc.h"
#include "base/util/os/os_clock.h"
#include "gateway/websocket/state.h"

enum {
    WS_SOCKET_CLOSE_MS = 2000,
    WS_SOCKET_SLOW_CLOSE_MS = 10000, /* more time for a client that is still receiving */
    WS_SOCKET_ASKED_MS = 5000,       /* for this long after a call, events count as a part of its answer */
    WS_SOCKET_WAIT_MS = 5000,        /* the longest time that a message waits for room in its window */
    WS_SOCKET_MAX_DISCARDED_BYTES = 16 << 20,
    WS_SOCKET_BURST_S = 2,
    WS_SOCKET_EXCESS_FACTOR = 4, /* the rate of refused frames that is tolerated, as a multiple of the limit */
};

void ws_socket_release(struct ws_socket *s)
{
    if (--s->refs > 0)
        return;
    assert(s->stream == NULL && s->channels == NULL && s->link == NULL);
    if (s->tenant != NULL)
        ws_window_release(s->hub, s->tenant);
    free(s);
}

static bool ws_socket_is_waiting(const struct ws_socket *s)
{
    return s->waiting.next != NULL;
}

/* ---- Closing ---- */

static void ws_socket_end_channels(struct ws_socket *s)
{
    s->phase = WS_CLOSING;
    if (ws_socket_is_waiting(s))
        ws_reader_release(&s->reader);
    list_remove(&s->waiting);
    while (s->channels != NULL)
        ws_channel_detach(s->channels);
}

static void ws_socket_send_close(struct ws_socket *s, mesh_bytes payload)
{
    struct stream_block *frame = ws_hub_frame(s->hub, WS_CLOSE, payload);
    ws_socket_end_channels(s);
    s->expires_ms = ws_hub_now_ms(s->hub) + WS_SOCKET_CLOSE_MS;
    ws_hub_schedule(s, s->expires_ms);
    if (frame == NULL) {
        stream_close(s->stream);
        return;
    }
    s->queued_ms = ws_hub_now_ms(s->hub);
    (void)stream_check_progress(s->stream);
    stream_share(s->stream, frame);
    stream_block_release(frame);
    stream_pause(s->stream, false);
}

void ws_socket_close(struct ws_socket *s, enum ws_close_code code, const char *reason)
{
    uint8_t payload[WS_FRAME_MAX_CONTROL_BYTES] = {(uint8_t)(code >> 8), (uint8_t)code};
    const size_t len = strnlen(reason, sizeof payload - 2);
    memcpy(payload + 2, reason, len);
    if (s->phase != WS_CLOSING)
        ws_socket_send_close(s, (mesh_bytes){payload, 2 + len});
}

static void ws_socket_close_at(struct ws_socket *s, enum ws_limit limit)
{
    ws_limit_reached(s->server, limit);
    ws_socket_close(s, limit == WS_LIMIT_MESSAGE ? WS_CLOSE_TOO_BIG : WS_CLOSE_POLICY, ws_limit_name(limit));
}

static void ws_socket_expire(struct ws_socket *s)
{
    atomic_fetch_add_explicit(&s->server->expired, 1, memory_order_relaxed);
    ws_socket_close(s, WS_CLOSE_POLICY, "token_expired");
}

void ws_socket_shed(struct ws_socket *s)
{
    stream_drop_waiting(s->stream);
    if (s->phase == WS_CLOSING)
        stream_close(s->stream);
    else
        ws_socket_close_at(s, WS_LIMIT_ALL_QUEUES);
}

void ws_socket_evict(struct ws_socket *s)
{
    ws_socket_close_at(s, WS_LIMIT_SOCKETS);
    stream_send_early(s->stream);
    stream_close(s->stream);
}

void ws_socket_finish(struct ws_socket *s)
{
    if (s->phase == WS_CLOSING)
        return;
    s->phase = WS_FINISHING;
    stream_pause(s->stream, true);
    if (s->calls == 0)
        ws_socket_close(s, WS_CLOSE_GOING_AWAY, "the node is stopping");
}

/* ---- Output ---- */

/* The frame at the head of the queue does not count, so that one of any size can be sent, and be followed by others. */
static bool ws_socket_has_room(const struct ws_socket *s, size_t len)
{
    return !stream_has_blocks(s->stream) || stream_lag_bytes(s->stream) + len <= s->server->limits[WS_LIMIT_QUEUE];
}

static bool ws_socket_is_full(const struct ws_socket *s)
{
    return stream_waiting_bytes(s->stream) > s->server->limits[WS_LIMIT_QUEUE];
}

/* Whether output now counts as requested by the client. This is decided by time, because an event does not say which
 * call has caused it, and may follow the reply. */
static bool ws_socket_has_asked(const struct ws_socket *s, uint64_t now_ms)
{
    return s->calls > 0 || now_ms < s->answered_ms + WS_SOCKET_ASKED_MS;
}

/* Closes the socket if its token has expired. */
static inline bool ws_socket_may_send(struct ws_socket *s, uint64_t now_ms)
{
    if (s->phase == WS_CLOSING)
        return false;
    if (now_ms < s->expires_ms)
        return true;
    ws_socket_expire(s);
    return false;
}

static inline void ws_socket_queue(struct ws_socket *s, struct stream_block *frame, uint64_t now_ms)
{
    if (!stream_has_blocks(s->stream))
        s->queued_ms = now_ms;
    stream_share(s->stream, frame);
    ws_hub_count(s->hub, WS_SENT);
}

/* Handles a broadcast for which the socket's queue has no room, usually by closing the socket. Each recent join excuses
 * one such frame: its handler may broadcast the room's state, which the client has then asked for too. */
static void ws_socket_overflow(struct ws_socket *s, struct stream_block *frame, uint64_t now_ms)
{
    stream_send_early(s->stream);
    if (ws_socket_has_room(s, frame->len)) {
        ws_socket_queue(s, frame, now_ms);
    } else if (s->fresh_joins > 0 && now_ms < s->joined_ms + WS_SOCKET_ASKED_MS) {
        s->fresh_joins--;
        ws_socket_queue(s, frame, now_ms);
        stream_lower_lag(s->stream, 0);
    } else {
        ws_socket_close_at(s, WS_LIMIT_QUEUE);
    }
}

void ws_socket_send(struct ws_socket *s, struct stream_block *frame)
{
    const uint64_t now_ms = ws_hub_now_ms(s->hub);
    if (!ws_socket_may_send(s, now_ms))
        return;
    if (ws_socket_has_room(s, frame->len))
        ws_socket_queue(s, frame, now_ms);
    else
        ws_socket_overflow(s, frame, now_ms);
}

void ws_socket_give(struct ws_socket *s, struct stream_block *frame)
{
    const uint64_t now_ms = ws_hub_now_ms(s->hub);
    if (frame == NULL) {
        ws_socket_close(s, WS_CLOSE_INTERNAL, "a message cannot be encoded");
        return;
    }
    if (!ws_socket_has_asked(s, now_ms)) {
        ws_socket_send(s, frame);
    } else if (ws_socket_may_send(s, now_ms)) {
        const size_t lag_bytes = stream_lag_bytes(s->stream);
        ws_socket_queue(s, frame, now_ms);
        stream_lower_lag(s->stream, lag_bytes);
    }
    stream_block_release(frame);
}

void ws_socket_note_join(struct ws_socket *s)
{
    s->joined_ms = ws_hub_now_ms(s->hub);
    s->fresh_joins += s->fresh_joins < s->topics;
}

/* ---- Input ---- */

enum ws_pace { WS_PACE_ALLOWED, WS_PACE_OVER, WS_PACE_FLOOD };

/* Adds a cost to a leaky bucket, which will be empty at *until_ns. Returns false, and adds nothing, if the bucket is
 * full. */
static bool ws_socket_pay(uint64_t *until_ns, uint64_t now_ns, uint64_t cost_ns, uint64_t burst_ns)
{
    if (*until_ns >= now_ns + burst_ns)
        return false;
    *until_ns = (*until_ns > now_ns ? *until_ns : now_ns) + cost_ns;
    return true;
}

/* Charges a frame to the rate. A burst has room for joining all topics at once. Frames over the rate have their own
 * bucket, so that a client that is too fast still gets the rate. */
static enum ws_pace ws_socket_charge(struct ws_socket *s, uint64_t now_ms)
{
    const uint64_t second_ns = 1000000000, now_ns = now_ms * 1000000;
    const uint64_t frame_ns = second_ns / s->server->limits[WS_LIMIT_RATE];
    const uint64_t burst_ns = WS_SOCKET_BURST_S * second_ns + s->server->limits[WS_LIMIT_TOPICS] * frame_ns;
    if (ws_socket_pay(&s->paid_until_ns, now_ns, frame_ns, burst_ns))
        return WS_PACE_ALLOWED;
    if (s->spare_frames > 0) {
        s->spare_frames--;
        return WS_PACE_ALLOWED;
    }
    const bool is_tolerated = ws_socket_pay(&s->excess_until_ns, now_ns, frame_ns / WS_SOCKET_EXCESS_FACTOR,
                                            burst_ns / WS_SOCKET_EXCESS_FACTOR);
    return is_tolerated ? WS_PACE_OVER : WS_PACE_FLOOD;
}

static void ws_socket_on_message(struct ws_socket *s, const struct ws_input *input, enum ws_verdict verdict)
{
    struct ws_message message;
    mesh_reason reason;
    if (s->version == WS_VERSION_UNKNOWN)
        s->version = ws_message_version_of(input->payload);
    if (ws_message_read(s->version, input->opcode, input->payload, &s->hub->input, &message, &reason) == MESH_OK)
        ws_channel_receive(s, &message, verdict);
    else
        ws_socket_close(s, WS_CLOSE_BAD_DATA, reason.text);
}

static void ws_socket_on_input(struct ws_socket *s, const struct ws_input *input)
{
    const uint64_t now_ms = ws_hub_now_ms(s->hub);
    const enum ws_pace pace = ws_socket_charge(s, now_ms);
    enum { WS_INPUTS_PER_COUNT = 16 }; /* inputs are counted in batches, since counting takes a lock */
    ws_hub_count(s->hub, WS_RECEIVED);
    if (++s->inputs % WS_INPUTS_PER_COUNT == 0)
        subjects_count(&s->server->busiest, s->identity->who.subject, WS_INPUTS_PER_COUNT);
    s->is_closed_by_client = input->fault == 0 && input->opcode == WS_CLOSE;
    if (input->fault == WS_CLOSE_TOO_BIG)
        ws_socket_close_at(s, WS_LIMIT_MESSAGE);
    else if (input->fault != 0)
        ws_socket_close(s, input->fault, input->why);
    else if (s->is_closed_by_client)
        ws_socket_send_close(s, input->payload);
    else if (now_ms >= s->expires_ms)
        ws_socket_expire(s);
    else if (pace == WS_PACE_FLOOD)
        ws_socket_close_at(s, WS_LIMIT_RATE);
    else if (input->opcode == WS_PING)
        ws_socket_give(s, ws_hub_frame(s->hub, WS_PONG, input->payload));
    else if (input->opcode != WS_PONG)
        ws_socket_on_message(s, input, pace == WS_PACE_OVER ? WS_REFUSE_RATE : WS_ADMIT);
}

static bool ws_socket_may_read(const struct ws_socket *s)
{
    return s->phase == WS_OPEN && s->calls < s->server->limits[WS_LIMIT_CALLS] && !ws_socket_is_full(s) &&
           !ws_socket_is_waiting(s);
}

static void ws_socket_discard(struct ws_socket *s, mesh_bytes *bytes)
{
    if (!s->has_last_frame && !s->is_closed_by_client && ws_reader_skip(&s->reader, *bytes)) {
        s->has_last_frame = true;
        if (!stream_has_blocks(s->stream))
            stream_shutdown(s->stream);
    }
    s->discarded += bytes->len;
    bytes->len = 0;
    if (s->discarded > WS_SOCKET_MAX_DISCARDED_BYTES)
        stream_close(s->stream);
}

static void ws_socket_begin_wait(struct ws_socket *s, const struct ws_input *input)
{
    s->waiting_opcode = input->opcode;
    s->waiting_payload = input->payload;
    ws_limit_reached(s->server, WS_LIMIT_CALLS);
    ws_hub_schedule(s, 0); /* each sweep checks a socket that waits */
}

/* Consumes input while the socket may start calls, and all input once it is closing. */
static void ws_socket_read(struct ws_socket *s, mesh_bytes *bytes)
{
    struct ws_input input;
    s->heard_ms = ws_hub_now_ms(s->hub); /* a part of a message counts, since the link may be slow */
    s->is_pinged = false;
    while (ws_socket_may_read(s) && ws_reader_read(&s->reader, bytes, s->server->limits[WS_LIMIT_MESSAGE], &input)) {
        ws_socket_on_input(s, &input);
        if (ws_socket_is_waiting(s))
            ws_socket_begin_wait(s, &input);
        else
            ws_reader_release(&s->reader);
        if (s->calls == s->server->limits[WS_LIMIT_CALLS])
            ws_limit_reached(s->server, WS_LIMIT_CALLS);
    }
    if (s->phase == WS_CLOSING)
        ws_socket_discard(s, bytes);
    s->paused_ms = s->phase != WS_CLOSING && !ws_socket_may_read(s) ? s->heard_ms : 0;
    stream_pause(s->stream, s->paused_ms != 0);
}

static void ws_socket_read_unread(struct ws_socket *s)
{
    if (s->unread == NULL)
        return;
    mesh_bytes bytes = {s->unread + s->unread_at, s->unread_len - s->unread_at};
    ws_socket_read(s, &bytes);
    s->unread_at = s->unread_len - (uint32_t)bytes.len;
    if (bytes.len > 0)
        return;
    free(s->unread);
    s->unread = NULL;
}

static void ws_socket_on_receive(void *context, mesh_bytes bytes)
{
    struct ws_socket *s = context;
    if (bytes.len == 0) {
        stream_close(s->stream);
        return;
    }
    if (s->phase == WS_CLOSING)
        ws_socket_read_unread(s);
    ws_socket_read(s, &bytes);
    if (bytes.len == 0)
        return;
    assert(s->unread == NULL);
    s->unread = memcpy(must_malloc(bytes.len), bytes.data, bytes.len);
    s->unread_at = 0;
    s->unread_len = (uint32_t)bytes.len;
}

/* Ends a pause, if its cause is gone. The frames that a client has sent during a long one arrive as a burst. */
static void ws_socket_resume(struct ws_socket *s)
{
    if (!ws_socket_may_read(s))
        return;
    const uint64_t pause_s = (ws_hub_now_ms(s->hub) - s->paused_ms) / 1000;
    if (pause_s > WS_SOCKET_BURST_S)
        s->spare_frames += (pause_s - WS_SOCKET_BURST_S) * s->server->limits[WS_LIMIT_RATE];
    s->paused_ms = 0;
    if (s->unread == NULL)
        stream_pause(s->stream, false);
    else
        ws_socket_read_unread(s);
}

void ws_socket_retry(struct ws_socket *s, enum ws_verdict verdict)
{
    list_unlink(&s->waiting);
    if (s->phase == WS_OPEN && ws_hub_now_ms(s->hub) < s->expires_ms)
        ws_socket_on_message(s, &(struct ws_input){.opcode = s->waiting_opcode, .payload = s->waiting_payload},
                             verdict);
    if (ws_socket_is_waiting(s))
        return;
    ws_reader_release(&s->reader);
    ws_socket_resume(s);
}

void ws_socket_end_call(struct ws_socket *s)
{
    s->calls--;
    s->answered_ms = ws_hub_now_ms(s->hub);
    if (s->phase == WS_FINISHING)
        ws_socket_finish(s);
    else if (s->paused_ms != 0)
        ws_socket_resume(s);
}

/* ---- Deadlines ---- */

static uint64_t ws_socket_join_due_ms(const struct ws_socket *s)
{
    return s->joined_ms != 0 ? UINT64_MAX : s->opened_ms + s->server->limits[WS_LIMIT_JOIN];
}

/* A browser slows down the heartbeats of a hidden tab, but answers pings. So a silent client gets a ping after two
 * thirds of the limit, and has the last third to answer. */
static uint64_t ws_socket_silence_due_ms(const struct ws_socket *s)
{
    const uint64_t limit_ms = s->server->limits[WS_LIMIT_HEARTBEAT];
    return s->heard_ms + (s->is_pinged ? limit_ms / 3 : limit_ms - limit_ms / 3);
}

static void ws_socket_schedule(struct ws_socket *s)
{
    const uint64_t join_ms = ws_socket_join_due_ms(s), silence_ms = ws_socket_silence_due_ms(s);
    const uint64_t due_ms = ws_socket_is_waiting(s) ? 0 : join_ms < silence_ms ? join_ms : silence_ms;
    ws_hub_schedule(s, s->phase == WS_CLOSING || s->expires_ms < due_ms ? s->expires_ms : due_ms);
}

/* Handles a client that has been silent for too long. Silence does not count while the socket waits for its calls,
 * since it is not read then, or while the client is still receiving, since it may not have got the ping yet. */
static void ws_socket_on_silence(struct ws_socket *s, uint64_t now_ms)
{
    const bool is_receiving = stream_check_progress(s->stream), is_full = ws_socket_is_full(s);
    s->heard_ms = now_ms;
    if (s->is_pinged && !is_receiving && (is_full || ws_socket_may_read(s))) {
        ws_socket_close_at(s, is_full ? WS_LIMIT_QUEUE : WS_LIMIT_HEARTBEAT);
        return;
    }
    s->is_pinged = true;
    ws_socket_give(s, ws_hub_frame(s->hub, WS_PING, mesh_str("")));
}

void ws_socket_check(struct ws_socket *s)
{
    const uint64_t now_ms = ws_hub_now_ms(s->hub);
    if (ws_socket_is_waiting(s) && now_ms >= s->paused_ms + WS_SOCKET_WAIT_MS)
        ws_socket_retry(s, WS_REFUSE_WAIT);
    else if (s->paused_ms != 0)
        ws_socket_resume(s); /* broadcasts can keep the queue from ever becoming empty */
    if (s->phase == WS_CLOSING) {
        if (now_ms >= s->expires_ms && stream_check_progress(s->stream))
            s->expires_ms = now_ms + WS_SOCKET_SLOW_CLOSE_MS;
        else if (now_ms >= s->expires_ms)
            stream_close(s->stream);
    } else if (now_ms >= s->expires_ms || (s->identity->is_revoked != NULL && s->identity->is_revoked(s->identity))) {
        ws_socket_expire(s);
    } else if (now_ms >= ws_socket_join_due_ms(s)) {
        ws_socket_close_at(s, WS_LIMIT_JOIN);
    } else if (now_ms >= ws_socket_silence_due_ms(s)) {
        ws_socket_on_silence(s, now_ms);
    }
    ws_socket_schedule(s);
}

/* ---- Lifecycle ---- */

static void ws_socket_on_sent(void *context)
{
    struct ws_socket *s = context;
    if (s->is_closed_by_client)
        stream_close(s->stream);
    else if (s->has_last_frame)
        stream_shutdown(s->stream);
    else if (s->phase == WS_CLOSING)
        ws_socket_read_unread(s);
    else if (s->paused_ms != 0)
        ws_socket_resume(s);
}

static void ws_socket_on_closed(void *context)
{
    struct ws_socket *s = context;
    ws_socket_end_channels(s);
    ws_hub_unschedule(s);
    ws_reader_fini(&s->reader);
    free(s->unread);
    s->unread = NULL;
    s->stream = NULL;
    ws_server_remove(s);
    ws_socket_release(s);
}

/* Converts the token's expiry to the hub's clock. */
static uint64_t ws_socket_expiry_ms(int64_t expires_s, uint64_t now_ms)
{
    const struct timespec now = os_timespec(os_clock_ns(CLOCK_REALTIME));
    if (expires_s != 0 && expires_s <= now.tv_sec)
        return now_ms;
    if (expires_s == 0 || expires_s - now.tv_sec > UINT32_MAX)
        return UINT64_MAX;
    return now_ms + (uint64_t)(expires_s - now.tv_sec) * 1000 - (uint64_t)now.tv_nsec / 1000000;
}

void ws_socket_start(void *context, struct stream *stream, mesh_bytes unread)
{
    static const struct stream_protocol protocol = {
        .receive = ws_socket_on_receive, .sent = ws_socket_on_sent, .closed = ws_socket_on_closed};
    struct ws_socket *s = context;
    if (stream == NULL) {
        ws_socket_on_closed(s);
        return;
    }
    const bool is_served = ws_server_place(s, stream_loop(stream));
    s->stream = stream;
    s->tenant = ws_window_of_tenant(s->hub, s->identity->who.subject);
    s->opened_ms = s->heard_ms = ws_hub_now_ms(s->hub);
    s->expires_ms = ws_socket_expiry_ms(s->identity->expires_s, s->opened_ms);
    stream_switch(stream, &protocol, s);
    stream_pause(stream, false);
    ws_socket_schedule(s);
    if (!is_served)
        ws_socket_finish(s);
    if (unread.len > 0)
        ws_socket_on_receive(s, unread);
}
