/* Sending on links to other nodes, from any thread. A sender appends to the outbox under the link's lock, or to its
 * worker's *pack*, a private buffer that later moves into the outbox as a whole. The sender then schedules a flush on
 * the link's worker, unless one is pending. */

#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "base/util/threads/wait.h"
#include "net/distribution/net_io.h"

/* A wake-up cannot be lost. A waiter increments room_waiters and then checks for room under link->lock, so the relaxed
 * load sees every waiter that checked before the change. A waiter also holds room_lock until it sleeps. */
void link_notify_room(struct net_link *link)
{
    if (atomic_load_explicit(&link->room_waiters, memory_order_relaxed) == 0)
        return;
    pthread_mutex_lock(&link->room_lock);
    pthread_cond_broadcast(&link->room);
    pthread_mutex_unlock(&link->room_lock);
}

void link_update_takes_packs(struct net_link *link)
{
    const bool takes = !link->outbox_closed && outbox_takes_packs(&link->outbox);
    if (takes != atomic_load_explicit(&link->takes_packs, memory_order_relaxed))
        atomic_store_explicit(&link->takes_packs, takes, memory_order_relaxed);
}

void link_close_outbox(struct net_link *link)
{
    link->outbox_closed = true;
    atomic_store_explicit(&link->takes_packs, false, memory_order_relaxed);
}

/* Releases link->lock. With new output, it then schedules a flush, unless one is pending. */
static void net_link_unlock(struct net_link *link, bool has_output)
{
    const bool enqueue = has_output && !link->flush_queued;
    link->flush_queued |= has_output;
    link_update_takes_packs(link);
    spin_unlock(&link->lock);
    if (!enqueue)
        return;
    net_link_hold(link);
    worker_defer_to_poll(link->part->worker, &link->flush);
}

void link_schedule_flush(struct net_link *link)
{
    spin_lock(&link->lock);
    net_link_unlock(link, true);
}

static int net_link_put(struct net_link *link, const struct outbox_message *m)
{
    spin_lock(&link->lock);
    const int error = link->outbox_closed ? MESH_ESTOPPED : outbox_put(&link->outbox, m);
    net_link_unlock(link, error == MESH_OK);
    if (error == MESH_EBUSY)
        limit_reached(link->net->runtime->limits, LIMIT_SEND_QUEUE);
    return error;
}

ON_PATH uint8_t *net_reserve(struct net_link *link, const struct worker *w, size_t len, struct spin **lock)
{
    /* A pack that has a chunk is already scheduled to move into the outbox. */
    if (w != NULL && w != link->part->worker) {
        *lock = NULL;
        return atomic_load_explicit(&link->takes_packs, memory_order_relaxed)
                   ? outbox_pack_reserve(&link->packs[w->index].pack, len)
                   : NULL;
    }
    *lock = &link->lock;
    spin_lock(&link->lock);
    uint8_t *to = link->flush_queued && !link->outbox_closed ? outbox_reserve_frame(&link->outbox, len) : NULL;
    if (to == NULL)
        spin_unlock(&link->lock);
    return to;
}

static void net_link_put_pack(struct net_link *link, struct outbox_pack *pack)
{
    if (pack->chunk == NULL)
        return;
    spin_lock(&link->lock);
    if (!link->outbox_closed)
        outbox_put_pack(&link->outbox, pack);
    net_link_unlock(link, !link->outbox_closed);
    outbox_pack_fini(pack); /* drops the messages if the link has ended */
}

void link_run_pack(struct worker *w, struct poll_callback *e)
{
    struct net_pack *p = container_of(e, struct net_pack, deferred);
    struct net_link *link = p->link;
    (void)w;
    p->queued = false;
    net_link_put_pack(link, &p->pack);
    net_link_release(link);
}

int net_send_packed(struct net_link *link, struct worker *w, const struct outbox_message *m)
{
    struct net_pack *p = &link->packs[w->index];
    if (!atomic_load_explicit(&link->takes_packs, memory_order_relaxed)) { /* an ended link also takes this branch */
        net_link_put_pack(link, &p->pack);
        return net_link_put(link, m);
    }
    if (w == link->part->worker)
        return net_link_put(link, m);
    if (!outbox_pack_add(&p->pack, m)) {
        net_link_put_pack(link, &p->pack); /* enqueue the earlier messages first, to keep the order */
        if (!outbox_pack_add(&p->pack, m))
            return net_link_put(link, m);
    }
    if (!p->queued) {
        p->queued = true;
        net_link_hold(link);
        worker_defer_to_poll(w, &p->deferred);
    }
    return MESH_OK;
}

struct net_link_waiter {
    struct net_link *link;
    const struct outbox_message *m;
    uint64_t until_ns;
};

bool net_admit(struct net_link *link, size_t bytes, enum send_rank rank)
{
    spin_lock(&link->lock);
    const bool is_admitted = link->outbox_closed || outbox_admit(&link->outbox, bytes, rank);
    spin_unlock(&link->lock);
    return is_admitted;
}

/* Waits until the outbox has room or the time is up. Runs on a thread that may block. */
static void net_link_await_room(void *arg)
{
    struct net_link_waiter *a = arg;
    struct net_link *link = a->link;
    int error = 0;
    pthread_mutex_lock(&link->room_lock);
    atomic_fetch_add_explicit(&link->room_waiters, 1, memory_order_relaxed); /* net_admit's lock makes this visible */
    while (error == 0 && !net_admit(link, a->m->control.len + a->m->message.len, a->m->rank))
        error = wait_for_change(&link->room, &link->room_lock, a->until_ns);
    atomic_fetch_sub_explicit(&link->room_waiters, 1, memory_order_relaxed);
    pthread_mutex_unlock(&link->room_lock);
}

static OFF_PATH int net_send_when_room(struct net_link *link, const struct outbox_message *m, uint32_t wait_ms)
{
    int error;
    const uint64_t until_ns = clock_now_ns() + (uint64_t)wait_ms * 1000000;
    struct net_link_waiter a = {.link = link, .m = m, .until_ns = until_ns};
    do { /* another sender may take the room first */
        error = task_blocking(link->net->runtime, net_link_await_room, &a);
        if (error == MESH_OK)
            error = net_link_put(link, m);
    } while (error == MESH_EBUSY && clock_now_ns() < until_ns);
    return error;
}

ON_PATH int net_send(struct net_link *link, const struct outbox_message *m, uint32_t wait_ms)
{
    const int error = net_link_put(link, m);
    return error != MESH_EBUSY || wait_ms == 0 ? error : net_send_when_room(link, m, wait_ms);
}
