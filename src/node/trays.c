/* Double-buffered batches that carry peers' replies from the worker thread that reads a link to the calling worker. */
#include "node/trays.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/container_of.h"
#include "node/links.h"
#include "node/membership.h"
#include "runtime/runtime.h"

/* Precedes each reply's bytes in a batch. */
struct tray_slip {
    struct node_link *link;
    size_t len;
};

/* Swaps the buffers, so that the caller can deliver *len bytes from `out`. by_post: called from the deferred callback,
 * which may now be queued again. Returns false while another thread is still delivering. */
static bool tray_take(struct tray *tray, bool by_post, size_t *len)
{
    spin_lock(&tray->lock);
    /* Acquire: pairs with the release in reply_batch_deliver. */
    const bool is_free = !atomic_load_explicit(&tray->working, memory_order_acquire);
    if (is_free) {
        uint8_t *taken = tray->in;
        tray->in = tray->out;
        tray->out = taken;
        *len = tray->len;
        tray->len = 0;
        tray->posted &= !by_post;
        atomic_store_explicit(&tray->working, true, memory_order_relaxed);
    }
    spin_unlock(&tray->lock);
    return is_free;
}

static void tray_deliver(struct tray *tray, struct worker *w, bool by_post)
{
    size_t len = 0;
    while (!tray_take(tray, by_post, &len)) /* contended only during a flush */
        sched_yield();
    const uint8_t *from = tray->out;
    for (size_t at = 0; at < len;) {
        struct tray_slip slip;
        memcpy(&slip, from + at, sizeof slip);
        at += sizeof slip;
        link_answer(slip.link, w, (mesh_bytes){from + at, slip.len});
        at += slip.len;
    }
    /* Release: pairs with the acquire in reply_batch_take, which then sees the deliveries and may reuse the buffer. */
    atomic_store_explicit(&tray->working, false, memory_order_release);
}

static void tray_on_post(struct worker *w, struct post *p)
{
    tray_deliver(container_of(p, struct tray, post), w, true);
}

void trays_init(struct trays *trays, uint32_t workers)
{
    trays->tray = must_align(_Alignof(struct tray), workers * sizeof *trays->tray);
    trays->count = workers;
    for (uint32_t i = 0; i < workers; i++) {
        trays->tray[i].in = must_calloc(1, TRAY_BYTES);
        trays->tray[i].out = must_calloc(1, TRAY_BYTES);
        trays->tray[i].post.deliver = tray_on_post;
    }
}

void trays_fini(struct trays *trays)
{
    for (uint32_t i = 0; i < trays->count; i++) {
        free(trays->tray[i].in);
        free(trays->tray[i].out);
    }
    free(trays->tray);
}

/* Returns false if the batch is full. Requires the lock. */
static bool tray_put(struct tray *tray, const struct tray_slip *slip, const void *bytes)
{
    if (tray->len + sizeof *slip + slip->len > TRAY_BYTES)
        return false;
    memcpy(tray->in + tray->len, slip, sizeof *slip);
    memcpy(tray->in + tray->len + sizeof *slip, bytes, slip->len);
    tray->len += sizeof *slip + slip->len;
    return true;
}

bool trays_leave(struct node_link *link, const struct worker *w, uint64_t number, mesh_bytes answer)
{
    struct trays *trays = &link->m->trays;
    const uint32_t to = w != NULL ? lane_worker(number) : 0;
    if (to == 0 || to - 1 == w->index || to > trays->count)
        return false;
    struct tray *tray = &trays->tray[to - 1];
    const struct tray_slip slip = {link, answer.len};
    spin_lock(&tray->lock);
    const bool left = tray_put(tray, &slip, answer.data), give = left && !tray->posted;
    tray->posted |= give;
    spin_unlock(&tray->lock);
    if (give)
        worker_post(&w->runtime->workers[to - 1], &tray->post);
    return left;
}

void trays_settle(struct trays *trays, struct worker *w)
{
    for (uint32_t i = 0; i < trays->count; i++)
        tray_deliver(&trays->tray[i], w, false);
}
