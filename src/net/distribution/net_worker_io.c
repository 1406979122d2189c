/* Per-worker state of a node's connections: the worker's list of links, and the timer that sends ticks (keep-alives)
 * and detects silent peers. All nodes align this timer to the wall clock, so their ticks arrive together and wake an
 * idle node once instead of once per peer. */
#include <assert.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/minmax.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"

enum {
    NET_CLOSE_CHECK_MS = 10,
    NET_STALL_TWELFTHS = 5, /* a link is stalled after this many twelfths of its silence limit: 1.25 s of 3 s */
};

/* A C node may be silent for less time than a BEAM node, because its shards are unavailable until its failure is
 * detected. */
uint32_t net_worker_silence_ms(const struct net_link *link)
{
    const struct net_options *o = &link->net->options;
    return link->flags & DIST_MESH ? o->probe_ms : o->ticktime_ms;
}

static uint32_t net_worker_interval_ms(const struct net_worker *part)
{
    const uint32_t ms = part->net->options.probe_ms / 4; /* probe_ms <= ticktime_ms, so this suits BEAM links too */
    return ms > 0 ? ms : 1;
}

/* Sends a keep-alive if one is due, four times per silence limit. A resumable link sends an acknowledgement instead.
 * Busy links send them too: a program built on OTP's ei library writes only to answer them. */
static void net_worker_tick_link(struct net_link *link, uint64_t now_ms)
{
    if (now_ms + net_worker_interval_ms(link->part) / 2 < link->ticked_ms + net_worker_silence_ms(link) / 4)
        return; /* the next timer run is closer to the due time */
    link->ticked_ms = now_ms;
    spin_lock(&link->lock);
    if (link->resumable)
        link->ack_due = true;
    else
        outbox_put_raw(&link->outbox, (mesh_bytes){FRAME_TICK_BYTES, 4});
    spin_unlock(&link->lock);
    link_flush(link);
}

/* Whether the peer has been silent for too long. It reads first, because after a pause of this process the peer's data
 * may still be in the socket. */
static bool net_worker_link_is_silent(struct net_link *link, uint64_t now_ms)
{
    return now_ms - link->received_ms >= net_worker_silence_ms(link) && !link_read_some(link) &&
           link->phase != LINK_ENDED;
}

/* Whether a link has missed a tick and a new connection may help, because TCP's growing waits between retransmissions
 * prolong an outage. If TCP is not retransmitting, the peer is only slow or paused, and dials would add to its load.
 * Behind a proxy the two cases look alike. A connection that stalls right after a resume is not replaced again: the
 * path carries handshakes but no data, as with a wrong MTU, and the link must end. */
static bool net_worker_link_is_stalled(const struct net_link *link, uint64_t now_ms)
{
    return link->resumable && link_is_connected(link) &&
           now_ms - link->received_ms >= (uint64_t)net_worker_silence_ms(link) * NET_STALL_TWELFTHS / 12 &&
           link_heard_ms(link) >= link->resumed_ms + net_worker_interval_ms(link->part) / 2 &&
           (link->relayed || socket_is_retransmitting(link->channel.fd));
}

/* Returns whether the tick timer is late. That means that this process was paused, perhaps with the whole machine and
 * the peers on it. */
static bool net_worker_is_late(const struct net_worker *part, uint64_t now_ms)
{
    return now_ms - part->checked_ms >= 2 * (uint64_t)net_worker_interval_ms(part);
}

bool net_worker_was_paused(const struct net_link *link)
{
    const struct net_worker *part = link->part;
    uv_update_time(&part->worker->loop);
    const uint64_t now_ms = uv_now(&part->worker->loop);
    return net_worker_is_late(part, now_ms) ||
           (part->woken_ms != 0 && now_ms - part->woken_ms < net_worker_silence_ms(link));
}

/* Keeps the time for which this process was paused from counting as silence of the peers. */
static void net_worker_discount_pause(struct net_worker *part, uint64_t now_ms)
{
    const uint64_t late_ms = now_ms - part->checked_ms;
    const bool late = net_worker_is_late(part, now_ms);
    part->checked_ms = now_ms;
    if (!late)
        return;
    part->woken_ms = now_ms;
    LIST_FOR_EACH (struct net_link, link, &part->links, in_part)
        link->received_ms = min_u64(link->received_ms + late_ms - net_worker_interval_ms(part), now_ms);
}

static void net_worker_on_tick(uv_timer_t *timer);

/* Arms the tick timer for the next wall-clock multiple of its interval, skipping one that is less than half an interval
 * away. While the node stops, the timer fires sooner. */
void net_worker_arm_timer(struct net_worker *part)
{
    const uint64_t interval_ms = net_worker_interval_ms(part), left_ms = interval_ms - clock_wall_ms() % interval_ms;
    const uint64_t aligned_ms = left_ms > interval_ms / 2 ? left_ms : left_ms + interval_ms;
    uv_timer_start(&part->tick, net_worker_on_tick, net_is_stopping(part->net) ? NET_CLOSE_CHECK_MS : aligned_ms, 0);
}

static void net_worker_on_tick(uv_timer_t *timer)
{
    struct net_worker *part = timer->data;
    const uint64_t now_ms = uv_now(&part->worker->loop);
    net_worker_arm_timer(part); /* this comes first, because ending the last link stops the timer */
    net_worker_discount_pause(part, now_ms);
    LIST_FOR_EACH_SAFE (struct net_link, link, &part->links, in_part) {
        net_link_hold(link); /* an ended link may be freed at any moment */
        link_measure_taken(link);
        if (net_worker_link_is_silent(link, now_ms))
            link_end(link, NET_SILENT, REFUSAL_NONE);
        else if (link->phase == LINK_CLOSING && link_may_close(link, now_ms))
            link_end(link, NET_STOPPING, REFUSAL_NONE);
        else if (link->phase != LINK_ENDED)
            net_worker_tick_link(link, now_ms);
        if (link->phase != LINK_ENDED && net_worker_link_is_stalled(link, now_ms))
            resume_notify_stalled(link);
        net_link_release(link);
    }
}

void net_worker_add_link(struct net_link *link)
{
    struct net_worker *part = link->part;
    assert(link->phase == LINK_CREATED && link->in_part.next == NULL);
    if (list_is_empty(&part->links)) {
        part->checked_ms = uv_now(&part->worker->loop);
        net_worker_arm_timer(part);
    }
    list_append(&part->links, &link->in_part);
}

void net_worker_remove_link(struct net_link *link)
{
    struct net_worker *part = link->part;
    list_unlink(&link->in_part);
    if (list_is_empty(&part->links))
        uv_timer_stop(&part->tick);
}

static void net_worker_open(struct worker *w, struct poll_callback *e)
{
    struct net_worker *part = container_of(e, struct net_worker, open);
    uv_timer_init(&w->loop, &part->tick);
    uv_timer_init(&w->loop, &part->pause);
    part->tick.data = part->pause.data = part;
}

static void net_worker_on_closed(uv_handle_t *handle)
{
    struct net_worker *part = handle->data;
    struct net *net = part->net;
    /* Acquire-release: the last worker sees that all others have finished with their parts. */
    if (atomic_fetch_sub_explicit(&net->open_parts, 1, memory_order_acq_rel) > 1)
        return;
    pthread_mutex_lock(&net->lock);
    net->stopped = true;
    pthread_cond_broadcast(&net->changed);
    pthread_mutex_unlock(&net->lock);
}

static void net_worker_on_pause_closed(uv_handle_t *handle)
{
    struct net_worker *part = handle->data;
    uv_close((uv_handle_t *)&part->tick, net_worker_on_closed);
}

static void net_worker_close(struct worker *w, struct poll_callback *e)
{
    struct net_worker *part = container_of(e, struct net_worker, close);
    (void)w;
    assert(list_is_empty(&part->links));
    uv_close((uv_handle_t *)&part->pause, net_worker_on_pause_closed);
}

void net_worker_init(struct net_worker *part, struct net *net, struct worker *w)
{
    part->net = net;
    part->worker = w;
    list_init(&part->links);
    part->buffer = must_calloc(1, NET_BUFFER_BYTES);
    part->open.run = net_worker_open;
    part->close.run = net_worker_close;
}
