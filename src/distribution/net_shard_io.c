/* Per-worker state of a node's connections: the worker's list of links, and the timer that sends ticks (keep-alives)
 * and detects silent peers. All nodes align this timer to the wall clock, so their ticks arrive together and wake an
 * idle node once instead of once per peer. */
#include <assert.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/container_of.h"
#include "distribution/flags.h"
#include "distribution/net_io.h"
#include "runtime/worker.h"

/* Mesh nodes have the shorter limit, because a failed node's shards are unavailable until the failure is detected. */
uint32_t net_shard_silence_ms(const struct net_link *link)
{
    const struct net_options *o = &link->net->options;
    return link->flags & DIST_MESH ? o->probe_ms : o->ticktime_ms;
}

static uint32_t net_shard_interval_ms(const struct net_shard *shard)
{
    const uint32_t ms = shard->net->options.probe_ms / 4; /* probe_ms is the shorter limit */
    return ms > 0 ? ms : 1;
}

/* Four times per silence limit, sends a tick if the link is idle. A resumable link gets an acknowledgement every time:
 * skipping one could leave it silent for half the limit, after which the peer treats a reset as the link's end. */
static void net_shard_tick_link(struct net_link *link, uint64_t now_ms)
{
    if (now_ms + net_shard_interval_ms(link->shard) / 2 < link->ticked_ms + net_shard_silence_ms(link) / 4)
        return; /* the next timer run is closer to the due time */
    bool idle = !link->wrote && link->batch.at == link->batch.count;
    link->wrote = false;
    link->ticked_ms = now_ms;
    if (!idle && !link->lasts)
        return;
    spin_lock(&link->lock);
    if (link->lasts)
        link->tells = true;
    else if (outbox_is_empty(&link->outbox))
        outbox_put_raw(&link->outbox, (mesh_bytes){FRAME_TICK_BYTES, 4});
    spin_unlock(&link->lock);
    link_flush(link);
    link->wrote = false; /* the tick itself does not count as traffic */
}

/* Reads once before deciding: after this process was paused, the peer's data may still be in the socket. */
static bool net_shard_link_is_silent(struct net_link *link, uint64_t now_ms)
{
    if (now_ms - link->heard_ms < net_shard_silence_ms(link))
        return false;
    if (link_read_some(link))
        return false;
    return !link->ended;
}

/* A late timer means that this process was paused, perhaps with the whole machine and the peers on it. That time does
 * not count as silence. */
static void net_shard_excuse(struct net_shard *shard, uint64_t now_ms)
{
    const uint64_t late_ms = now_ms - shard->looked_ms;
    shard->looked_ms = now_ms;
    if (late_ms < 2 * (uint64_t)net_shard_interval_ms(shard))
        return;
    for (struct net_link *link = shard->links; link != NULL; link = link->shard_next) {
        const uint64_t heard_ms = link->heard_ms + late_ms - net_shard_interval_ms(shard);
        link->heard_ms = heard_ms < now_ms ? heard_ms : now_ms;
    }
}

static void net_shard_on_tick(uv_timer_t *timer);

/* Arms the timer for the next aligned moment that is at least half an interval away. */
static void net_shard_sleep(struct net_shard *shard)
{
    const uint64_t interval_ms = net_shard_interval_ms(shard), left_ms = interval_ms - clock_wall_ms() % interval_ms;
    uv_timer_start(&shard->tick, net_shard_on_tick, left_ms > interval_ms / 2 ? left_ms : left_ms + interval_ms, 0);
}

static void net_shard_on_tick(uv_timer_t *timer)
{
    struct net_shard *shard = timer->data;
    struct net_link *next;
    const uint64_t now_ms = uv_now(&shard->worker->loop);
    net_shard_sleep(shard); /* first, because ending the last link stops the timer */
    net_shard_excuse(shard, now_ms);
    spares_look(&shard->spares);
    for (struct net_link *link = shard->links; link != NULL; link = next) {
        next = link->shard_next;
        if (net_shard_link_is_silent(link, now_ms))
            link_end(link, NET_SILENT, REFUSAL_NONE);
        else if (link->leaving_ms != 0 && now_ms - link->leaving_ms >= NET_LEAVE_MS)
            link_end(link, link->end_why, REFUSAL_NONE);
        else if (!link->ended)
            net_shard_tick_link(link, now_ms);
    }
}

void net_shard_enter(struct net_link *link)
{
    struct net_shard *shard = link->shard;
    link->shard_next = shard->links;
    if (shard->links != NULL) {
        shard->links->shard_prev = link;
    } else {
        shard->looked_ms = uv_now(&shard->worker->loop);
        net_shard_sleep(shard);
    }
    shard->links = link;
}

void net_shard_leave(struct net_link *link)
{
    struct net_shard *shard = link->shard;
    *(link->shard_prev ? &link->shard_prev->shard_next : &shard->links) = link->shard_next;
    if (link->shard_next != NULL)
        link->shard_next->shard_prev = link->shard_prev;
    if (shard->links == NULL)
        uv_timer_stop(&shard->tick);
}

static void net_shard_open(struct worker *w, struct errand *e)
{
    struct net_shard *shard = container_of(e, struct net_shard, open);
    uv_timer_init(&w->loop, &shard->tick);
    uv_timer_init(&w->loop, &shard->pause);
    shard->tick.data = shard->pause.data = shard;
}

static void net_shard_on_closed(uv_handle_t *handle)
{
    struct net_shard *shard = handle->data;
    struct net *net = shard->net;
    /* Acquire-release: the last worker sees that all others have finished with their parts. */
    if (atomic_fetch_sub_explicit(&net->open_shards, 1, memory_order_acq_rel) > 1)
        return;
    pthread_mutex_lock(&net->lock);
    net->stopped = true;
    pthread_cond_broadcast(&net->changed);
    pthread_mutex_unlock(&net->lock);
}

static void net_shard_on_pause_closed(uv_handle_t *handle)
{
    struct net_shard *shard = handle->data;
    uv_close((uv_handle_t *)&shard->tick, net_shard_on_closed);
}

static void net_shard_close(struct worker *w, struct errand *e)
{
    struct net_shard *shard = container_of(e, struct net_shard, close);
    (void)w;
    assert(shard->links == NULL);
    uv_close((uv_handle_t *)&shard->pause, net_shard_on_pause_closed);
}

void shard_init(struct net_shard *shard, struct net *net, struct worker *w)
{
    shard->net = net;
    shard->worker = w;
    shard->buffer = must_calloc(1, NET_BUFFER_BYTES);
    shard->open.run = net_shard_open;
    shard->close.run = net_shard_close;
}
