/* The orderly end of a link when its node stops, and the count of what the peer has not taken. Runs on the link's
 * worker, except for net_count_untaken.
 *
 * A byte is *taken* once the peer's host has acknowledged it, which works alike for every kind of peer. Even then the
 * socket must stay open: a closed one answers input with a reset, and a BEAM then discards what it has not read. So a
 * closing link writes its output, ends its half of the stream, and reads until the peer ends the other half. */
#include "base/util/container_of.h"
#include "net/distribution/net_io.h"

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

uint64_t link_count_owed(struct net_link *link)
{
    link_measure_taken(link);
    spin_lock(&link->lock);
    const uint64_t bytes = outbox_count_owed(&link->outbox, true);
    spin_unlock(&link->lock);
    return bytes;
}

/* Whether the peer's host has acknowledged every message, and the peer has had time to read them. */
static bool net_link_is_settled(struct net_link *link)
{
    return link_count_owed(link) == 0 && uv_now(&link->part->worker->loop) - link->busy_ms >= NET_CLOSE_GRACE_MS;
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
