/* The output of a link, from its outbox until the peer has it. Runs on the link's worker, except for net_count_untaken.
 *
 * The worker flushes at its next poll after a send (net_send_io.c), so everything sent until then shares one writev; an
 * idle worker polls immediately. Output that the socket does not accept waits until it is writable. */
#include <errno.h>

#include "base/util/container_of.h"
#include "net/distribution/net_io.h"

enum { FLUSH_BYTES = 1024 * 1024 }; /* the bytes after which the worker turns to its other work */

/* Enqueues an acknowledgement, so that the peer can free its sent data. Requires link->lock. */
static void net_link_put_ack(struct net_link *link)
{
    uint8_t packet[FRAME_ACK_BYTES];
    link->ack_due = false;
    link->acked = link->reader.received;
    frame_put_ack(packet, link->acked, link->dialler_port);
    outbox_put_raw(&link->outbox, (mesh_bytes){packet, sizeof packet});
}

/* Ends a closing link's output. A resumable link first sends an end packet, or the peer would try to resume it. Returns
 * whether there is such a packet to write. */
static bool net_link_end_output(struct net_link *link)
{
    link_set_traffic(link, TRAFFIC_OUTPUT_ENDED);
    if (link->resumable)
        outbox_begin(&link->batch, frame_end_packet(true));
    return link->resumable;
}

/* Replaces the written batch with the next. Returns false if nothing is pending. */
static bool net_link_next_batch(struct net_link *link)
{
    if (link->traffic == TRAFFIC_OUTPUT_ENDED)
        return false;
    spin_lock(&link->lock);
    bool had = link->batch.count > 0;
    if (link->outbox.owed.batch > 0) {
        outbox_note_written(&link->outbox, channel_offset(&link->channel));
        link->busy_ms = uv_now(&link->part->worker->loop);
    }
    outbox_finish(&link->outbox, &link->batch);
    if (link->ack_due)
        net_link_put_ack(link);
    bool more = link->traffic == TRAFFIC_FLOWING && outbox_fill(&link->outbox, &link->batch);
    link_update_takes_packs(link);
    spin_unlock(&link->lock);
    if (had)
        link_notify_room(link);
    if (link->batch.large != NULL)
        atomic_store_explicit(&link->net->fragment_ns, clock_now_ns(), memory_order_relaxed);
    if (more && link->atoms != NULL)
        outbox_cache_atoms(&link->batch, link->atoms, link->part->buffer);
    return more || (link->phase == LINK_CLOSING && link->traffic == TRAFFIC_FLOWING && net_link_end_output(link));
}

void link_flush(struct net_link *link)
{
    struct outbox_batch *batch = &link->batch;
    if (!link_is_connected(link))
        return;
    size_t written = 0;
    while (written < FLUSH_BYTES) {
        if (batch->at == batch->count && !net_link_next_batch(link)) {
            const bool ends = link->traffic == TRAFFIC_OUTPUT_ENDED;
            if ((ends ? channel_end_output(&link->channel) : channel_flush(&link->channel)) != 0)
                break; /* the next read reports any error */
            link_set_polled(link, UV_READABLE);
            return;
        }
        ssize_t n = channel_write(&link->channel, batch->segments + batch->at, batch->count - batch->at);
        if (n == -EAGAIN)
            break;
        if (n < 0) {
            link_fail(link, (int)n);
            return;
        }
        outbox_advance(batch, (size_t)n);
        written += (size_t)n;
        net_count(&link->net->bytes_out, (uint64_t)n);
    }
    if (written > 0)
        link->busy_ms = uv_now(&link->part->worker->loop);
    link_set_polled(link, UV_READABLE | UV_WRITABLE);
}

void link_run_flush(struct worker *w, struct poll_callback *e)
{
    struct net_link *link = container_of(e, struct net_link, flush);
    (void)w;
    spin_lock(&link->lock);
    const bool measures = link->measure_due;
    link->flush_queued = link->measure_due = false;
    spin_unlock(&link->lock);
    if (link->phase != LINK_ENDED)
        link_flush(link);
    if (measures)
        link_measure_taken(link);
    net_link_release(link);
}

void link_run_end(struct worker *w, struct poll_callback *e)
{
    struct net_link *link = container_of(e, struct net_link, end);
    (void)w;
    if (link->phase != LINK_ENDED && link->end_reason != NET_REPLACED)
        link_flush(link);
    link_end(link, link->end_reason, REFUSAL_NONE);
    net_link_release(link);
}

/* ---- the orderly end of a link when its node stops, and the count of what the peer has not taken ----
 *
 * A byte is *taken* once the peer's host has acknowledged it, which works alike for every kind of peer. Even then the
 * socket must stay open: a closed one answers input with a reset, and a BEAM then discards what it has not read. So a
 * closing link writes its output, ends its half of the stream, and reads until the peer ends the other half. */

/* How long a silent peer gets to read the data that its TCP has acknowledged. It exceeds a C node's tick interval. */
enum { NET_CLOSE_GRACE_MS = 1000 };

void link_measure_taken(struct net_link *link)
{
    if (!link_has_begun_output(link) || link->outbox.owed.written.bytes == 0)
        return;
    const uint64_t offset = channel_taken(&link->channel);
    spin_lock(&link->lock);
    outbox_note_taken(&link->outbox, offset);
    spin_unlock(&link->lock);
    if (link->outbox.owed.written.bytes > 0)
        link->busy_ms = uv_now(&link->part->worker->loop);
}

uint64_t net_count_untaken(struct net_link *link, bool mark)
{
    spin_lock(&link->lock);
    const uint64_t bytes = outbox_count_owed(&link->outbox, mark);
    link->measure_due |= bytes > 0;
    spin_unlock(&link->lock);
    if (bytes > 0)
        link_schedule_flush(link);
    return bytes;
}

uint64_t link_count_lost(struct net_link *link, enum net_end_reason why)
{
    link_measure_taken(link);
    spin_lock(&link->lock);
    const bool is_excused = why != NET_STOPPING && outbox_owes_only_awaited(&link->outbox);
    const uint64_t bytes = is_excused ? 0 : outbox_count_owed(&link->outbox, true);
    spin_unlock(&link->lock);
    return bytes;
}

/* Whether the peer's host has acknowledged every message, and the peer has had time to read them. */
static bool net_link_is_settled(struct net_link *link)
{
    return link_count_lost(link, NET_STOPPING) == 0 &&
           uv_now(&link->part->worker->loop) - link->busy_ms >= NET_CLOSE_GRACE_MS;
}

void link_run_close(struct worker *w, struct poll_callback *e)
{
    struct net_link *link = container_of(e, struct net_link, close);
    uv_update_time(&w->loop);
    spin_lock(&link->lock);
    link_close_outbox(link);
    spin_unlock(&link->lock);
    link_notify_room(link);
    if (link->phase != LINK_ENDED)
        link_set_phase(link, LINK_CLOSING);
    link_flush(link);
    if (link->phase == LINK_ENDED || (!link_is_congested(link) && net_link_is_settled(link)))
        link_end(link, NET_STOPPING, REFUSAL_NONE);
    else
        net_worker_arm_timer(link->part);
    net_link_release(link);
}

bool link_may_close(struct net_link *link, uint64_t now_ms)
{
    return clock_now_ns() >= link->net->stop_until_ns ||
           (net_link_is_settled(link) && now_ms - link->received_ms >= NET_CLOSE_GRACE_MS);
}
