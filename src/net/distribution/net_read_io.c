/* The input of a link: reads its connection, delivers the messages, and handles acknowledgements. Runs on the link's
 * worker. Reading never waits for writing, because two nodes with full buffers would deadlock. */
#include <errno.h>

#include "actor/runtime/classes.h"
#include "actor/runtime/process/discard.h"
#include "base/term/local_buf.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "net/distribution/codec/control.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/codec/truncated.h"
#include "net/distribution/net_io.h"

enum {
    READS_PER_POLL = 4,          /* the most reads before the worker turns to its other work */
    ACK_EVERY_BYTES = 64 * 1024, /* an acknowledgement is due after this many received bytes */
    ACK_LARGE_FACTOR = 4         /* within a large message, acknowledgements are this many times rarer */
};

static bool net_link_is_expected(const struct net_link *link, mesh_bytes body)
{
    const mesh_buf *e = &link->expected;
    return e->len > 0 && body.len > e->len && memcmp(body.data, e->data, e->len) == 0;
}

static bool net_link_takes_compact(const struct net_link *link)
{
    return link->flags & DIST_COMPACT && link->expected.len > 0 && link->net->ops->compact != NULL;
}

static bool net_link_is_compact(const struct net_link *link, mesh_bytes body)
{
    return net_link_takes_compact(link) && body.len > 0 && *(const uint8_t *)body.data < DIST_COMPACT_END;
}

/* Reports a message that exceeds a limit. The message is lost, but the link stays up. */
static void net_link_skip_message(struct net_link *link, mesh_bytes prefix, size_t size, enum refusal why)
{
    struct net *net = link->net;
    struct control control;
    const bool is_oversized = why == REFUSAL_TOO_BIG || why == REFUSAL_TERM_LIMITS;
    const mesh_log_field peer = log_bytes("peer", mesh_str(link->peer)), bytes = log_number("bytes", (int64_t)size),
                         cause = log_bytes("why", mesh_str(refusal_text(why)));
    if (is_oversized)
        log_limited(&net->runtime->log, &net->log_skipped, clock_now_ns(), MESH_LOG_WARN, "oversized message skipped",
                    peer, bytes, log_number("max_message", net->runtime->options.max_message), cause);
    else
        log_limited(&net->runtime->log, &net->log_skipped, clock_now_ns(), MESH_LOG_WARN,
                    "message skipped for lack of room", peer, bytes, cause);
    LOCAL_BUF(repaired);
    prefix.len = prefix.len < FRAME_PREFIX_BYTES ? prefix.len : FRAME_PREFIX_BYTES;
    if (net_link_is_compact(link, prefix))
        net->ops->skipped_compact(net->context, link, prefix);
    else if (net->ops->skipped != NULL && truncated_repair(prefix, "toobig", &repaired) == MESH_OK &&
             control_read(mesh_buf_bytes(&repaired), mesh_str(link->peer), &net->terms, &control) == REFUSAL_NONE)
        net->ops->skipped(net->context, link, &control, is_oversized);
    else /* the message's kind is unknown, so count it as a lost cast */
        discard_message(net->runtime, NULL, CLASS_UNLISTED, DISCARD_CAST, DISCARD_LIMIT);
}

static OFF_PATH enum refusal net_link_deliver_term(struct net_link *link, const struct frame *frame)
{
    struct net *net = link->net;
    struct control control;
    if (net_link_is_expected(link, frame->body)) {
        const size_t at = link->expected.len;
        const mesh_bytes message = {(const uint8_t *)frame->body.data + at, frame->body.len - at};
        return net->ops->expected(net->context, link, message, frame->block);
    }
    enum refusal why = control_read(frame->body, mesh_str(link->peer), &net->terms, &control);
    control.message.owner = frame->block;
    if (why == REFUSAL_NONE && control.kind == CONTROL_DEMONITOR)
        read_delay_note_demonitor(&link->read_delay, control.ref);
    if (why == REFUSAL_NONE)
        net->ops->message(net->context, link, &control, frame->block);
    return why;
}

static enum refusal net_link_refusal_of(int error)
{
    return error == MESH_OK ? REFUSAL_NONE : error == MESH_ETOOBIG ? REFUSAL_TOO_BIG : REFUSAL_TERM;
}

static enum refusal net_link_deliver(struct net_link *link, const struct frame *frame)
{
    if (net_link_is_compact(link, frame->body))
        return net_link_refusal_of(link->net->ops->compact(link->user, link->part->worker, frame->body, frame->block));
    return net_link_deliver_term(link, frame);
}

/* Delivers the compact frames at the start of the input, which is the usual input from a C node, and counts them. Stops
 * after one that fails, and returns why the link must end, if it must. */
static PATH_ENTRY OFF_PATH enum refusal net_link_feed_compact(struct net_link *link, mesh_bytes *input, size_t *count)
{
    int (*const deliver)(void *, struct worker *, mesh_bytes, struct block *) = link->net->ops->compact;
    mesh_bytes in = *input, body;
    int rc = MESH_OK;
    while (frame_read_whole(&link->reader, &in, DIST_COMPACT_END, &body) &&
           (rc = deliver(link->user, link->part->worker, body, NULL)) == MESH_OK)
        ++*count;
    *input = in;
    if (rc != MESH_ETOOBIG)
        return net_link_refusal_of(rc);
    net_link_skip_message(link, body, body.len, REFUSAL_TOO_BIG);
    return REFUSAL_NONE;
}

/* Handles an acknowledgement. The first on a new connection sets the offset from which output is resent. */
static enum refusal net_link_on_ack(struct net_link *link, const struct frame *ack)
{
    const bool first = link->traffic == TRAFFIC_AWAITS_ACK;
    bool valid = true;
    spin_lock(&link->lock);
    if (first)
        valid = outbox_rewind(&link->outbox, ack->received);
    else
        outbox_acknowledge(&link->outbox, ack->received);
    link_update_takes_packs(link);
    spin_unlock(&link->lock);
    link_notify_room(link);
    link_close_stalled(link);
    if (ack->port != 0 && link->dialler_port != 0)
        link->relayed = ack->port != link->dialler_port;
    if (first) {
        link_set_traffic(link, TRAFFIC_FLOWING);
        link_schedule_flush(link);
    }
    return valid ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

static bool net_link_needs_ack(const struct net_link *link, bool large)
{
    const uint64_t unacked = link->reader.received - link->acked;
    const uint64_t enough = link->reader.unfinished_count > 0 ? ACK_LARGE_FACTOR * ACK_EVERY_BYTES : ACK_EVERY_BYTES;
    return link->resumable && !link->ack_due && (large || unacked >= enough);
}

size_t link_feed(struct net_link *link, mesh_bytes in)
{
    struct frame frame;
    enum refusal why = REFUSAL_NONE;
    enum frame_event event = FRAME_TICK;
    size_t messages = 0;
    bool large = false;
    worker_clock(link->part->worker); /* one clock read for all this input; call deadlines count from it */
    while (why == REFUSAL_NONE && event != FRAME_END) {
        if (net_link_takes_compact(link) && frame_reader_is_idle(&link->reader) &&
            (why = net_link_feed_compact(link, &in, &messages)) != REFUSAL_NONE)
            break;
        event = frame_read(&link->reader, &in, &frame, &why);
        if (event == FRAME_MORE)
            break;
        if (why == REFUSAL_UNFINISHED)
            limit_reached(link->net->runtime->limits, LIMIT_UNFINISHED_MESSAGES);
        if (event == FRAME_ACK)
            why = net_link_on_ack(link, &frame);
        if (event != FRAME_MESSAGE && event != FRAME_SKIPPED)
            continue; /* a tick, an ack, or an event that ends the loop */
        large |= event == FRAME_SKIPPED || frame.body.len > FRAME_PIECE_BYTES;
        if (event == FRAME_MESSAGE)
            why = net_link_deliver(link, &frame);
        messages += why == REFUSAL_NONE;
        if (event == FRAME_SKIPPED || why == REFUSAL_TOO_BIG || why == REFUSAL_TERM_LIMITS) {
            net_link_skip_message(link, frame.body, event == FRAME_SKIPPED ? frame.size : frame.body.len, why);
            why = REFUSAL_NONE;
        }
    }
    if (link->reader.unfinished_count > 0)
        atomic_store_explicit(&link->net->fragment_ns, link->part->worker->now_ns, memory_order_relaxed);
    link->read_delay.messages += (uint32_t)messages;
    if (messages > 0) {
        worker_expect_more(link->part->worker);
        net_count(&link->net->messages_in, messages);
    }
    if (why != REFUSAL_NONE) {
        net_refused(link->net, mesh_str(link->peer), why);
        link_end(link, NET_REFUSED, why);
    } else if (event == FRAME_END) {
        link->peer_cause = frame.cause;
        link_end(link, NET_CLOSED, REFUSAL_NONE);
    } else if (net_link_needs_ack(link, large)) {
        link->ack_due = true;
        link_schedule_flush(link);
    }
    return messages;
}

uint64_t net_last_fragment_ns(const struct net *net)
{
    return atomic_load_explicit(&net->fragment_ns, memory_order_relaxed);
}

void net_note_slow_reply(struct net_link *link)
{
    atomic_fetch_add_explicit(&link->read_delay.slow_replies, 1, memory_order_relaxed);
}

void net_note_reply_sent(struct net_link *link, mesh_term alias)
{
    read_delay_note_reply(&link->read_delay, alias);
}

static void net_link_on_pause_over(uv_timer_t *timer)
{
    struct net_worker *part = timer->data;
    LIST_FOR_EACH (struct net_link, link, &part->links, in_part) {
        if (!link->paused)
            continue;
        link->paused = false;
        worker_add_stream(part->worker, &link->stream);
        link_set_polled(link, link->polled | UV_READABLE);
    }
}

/* Stops reading the link for a moment. Paused links share one timer, so this link may resume a little early. */
static void net_link_pause_reading(struct net_link *link)
{
    struct net_worker *part = link->part;
    link->paused = true;
    worker_remove_stream(part->worker, &link->stream);
    link_set_polled(link, link->polled);
    if (!uv_is_active((uv_handle_t *)&part->pause))
        uv_timer_start(&part->pause, net_link_on_pause_over, READ_DELAY_MS, 0);
}

/* A packet that spans two reads is copied once more, so a large message is read several fragments at a time. */
static size_t net_link_read_size(const struct net_link *link, size_t allowance)
{
    const size_t min_bytes = channel_read_min_bytes(&link->channel);
    const bool is_large = link->reader.unfinished_count > 0 || link->pace.message_bytes > FRAME_PIECE_BYTES / 2;
    return max_u64(min_bytes, min_u64(allowance, is_large ? NET_BUFFER_BYTES : NET_READ_BYTES));
}

bool link_read_some(struct net_link *link)
{
    struct worker *w = link->part->worker;
    uint8_t *buffer = link->part->buffer;
    size_t allowance = read_pace_allowance(&link->pace, w->now_ns, runq_count(&w->queue));
    bool any = false;
    for (int i = 0; i < READS_PER_POLL && link_is_connected(link); i++) {
        const size_t size = net_link_read_size(link, allowance);
        ssize_t n = channel_read(&link->channel, buffer, size);
        if (n == -EAGAIN)
            break;
        if (n <= 0) {
            link_break(link, n == 0 && !link->is_reset ? NET_CLOSED : NET_BROKEN);
            break;
        }
        any = true;
        link_note_heard(link, uv_now(&w->loop));
        net_count(&link->net->bytes_in, (uint64_t)n);
        const size_t messages = link_feed(link, (mesh_bytes){buffer, (size_t)n});
        read_pace_note(&link->pace, worker_clock(w), (size_t)n, messages);
        allowance -= size < allowance ? size : allowance;
        if (!channel_has_ended(&link->channel) && (allowance == 0 || !channel_has_more(&link->channel, n, size)))
            break;
    }
    return any;
}

void link_read_stream(struct reply_stream *s)
{
    struct net_link *link = container_of(s, struct net_link, stream);
    if (link_read_some(link))
        worker_deliver(link->part->worker); /* runs the callbacks that the messages have deferred */
    if (link_is_connected(link) && channel_has_output(&link->channel)) /* TLS has generated or buffered output */
        link_set_polled(link, link->polled | UV_WRITABLE);
    if (link_is_connected(link) && read_delay_should_pause(&link->read_delay, uv_now(&link->part->worker->loop)))
        net_link_pause_reading(link);
}
