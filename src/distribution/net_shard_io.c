/* A worker's part of the net: its links in a list, and the timer that sees to it that something is written to each of
 * them, and that none is silent for too long.
 *
 * All nodes look at the same moments of the wall clock. So the ticks of all peers come together, and an idle node is
 * woken once by them, not once by each. */
#include <assert.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/container_of.h"
#include "distribution/flags.h"
#include "distribution/net_io.h"
#include "runtime/worker.h"

/* ---- ticks ------------------------------------------------------------------------------------------------------- */

/* How long a peer may be silent. A node of this kind ticks more often, since its shards wait for others to serve. */
uint32_t net_shard_silence_ms(const struct net_link *link)
{
    const struct net_options *o = &link->net->options;
    return link->flags & DIST_MESH ? o->probe_ms : o->ticktime_ms;
}

static uint32_t net_shard_interval_ms(const struct net_shard *shard)
{
    const uint32_t ms = shard->net->options.probe_ms / 4; /* the shorter of the two times */
    return ms > 0 ? ms : 1;
}

/* A tick, if nothing has been written since the last look and nothing waits to be: four times in the time of silence.
 * A link that lasts gets an acknowledgement at every look: a skipped one could leave it silent for half of that time,
 * after which the peer takes a reset for the link's end. */
static void net_shard_tick_link(struct net_link *link, uint64_t now_ms)
{
    if (now_ms + net_shard_interval_ms(link->shard) / 2 < link->ticked_ms + net_shard_silence_ms(link) / 4)
        return; /* the next look is not nearer */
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
    link->wrote = false; /* it counts for this look, not for the next */
}

/* After a time in which this process did not run, what has come meanwhile is still in the socket. */
static bool net_shard_link_is_silent(struct net_link *link, uint64_t now_ms)
{
    if (now_ms - link->heard_ms < net_shard_silence_ms(link))
        return false;
    if (link_read_some(link))
        return false;
    return !link->ended;
}

/* A look that comes late: this process did not run, and perhaps the whole machine did not, so that nobody on it could
 * say anything. That time is no silence of the peers. */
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

/* Until the next moment at which all look; not the one that is nearly there. */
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
    net_shard_sleep(shard); /* first: the last link that ends stops the timer */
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

/* ---- from the first to the last moment --------------------------------------------------------------------------- */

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
    /* Acquire-release: what each worker did with its part is over when the last one says so. */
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
