/* The table of running feeds: long-lived calls that stream data to a monitoring tool. */
#include "node/beam_tools/tools_feed.h"

#include "actor/runtime/runtime.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"

enum { FEED_POLL_MS = 100 /* interval of the check for shutdown */ };

void feeds_init(struct feeds *feeds)
{
    *feeds = (struct feeds){.slots = {{0}}};
    wait_init_cond(&feeds->ended);
    pthread_mutex_init(&feeds->lock, NULL);
}

void feeds_fini(struct feeds *feeds)
{
    pthread_cond_destroy(&feeds->ended);
    pthread_mutex_destroy(&feeds->lock);
}

/* Returns the slot with this number, which is a free one for 0, or NULL. Requires the lock. */
static struct feed *feed_find(struct feeds *feeds, uint64_t number)
{
    for (size_t i = 0; i < FEEDS_MAX; i++)
        if (feeds->slots[i].number == number)
            return &feeds->slots[i];
    return NULL;
}

bool feed_open(struct feeds *feeds, uint64_t number, mesh_bytes peer)
{
    pthread_mutex_lock(&feeds->lock);
    struct feed *f = feed_find(feeds, 0);
    if (f != NULL) {
        *f = (struct feed){.number = number};
        bytes_to_text(f->peer, peer);
    }
    pthread_mutex_unlock(&feeds->lock);
    return f != NULL;
}

bool feed_wait(struct feeds *feeds, struct runtime *rt, uint64_t number, uint32_t ms)
{
    const uint64_t until = clock_now_ns() + (uint64_t)ms * 1000000;
    bool running;
    pthread_mutex_lock(&feeds->lock);
    for (;;) {
        const struct feed *f = feed_find(feeds, number);
        const uint64_t now = clock_now_ns(), next = now + (uint64_t)FEED_POLL_MS * 1000000;
        running = f != NULL && !f->ended && !atomic_load_explicit(&rt->stopping, memory_order_relaxed);
        if (!running || now >= until)
            break;
        (void)wait_for_change(&feeds->ended, &feeds->lock, next < until ? next : until);
    }
    pthread_mutex_unlock(&feeds->lock);
    return running;
}

void feed_close(struct feeds *feeds, uint64_t number)
{
    pthread_mutex_lock(&feeds->lock);
    struct feed *f = feed_find(feeds, number);
    if (f != NULL)
        f->number = 0;
    pthread_mutex_unlock(&feeds->lock);
}

void feeds_end(struct feeds *feeds, uint64_t number, mesh_bytes peer)
{
    pthread_mutex_lock(&feeds->lock);
    for (struct feed *f = feeds->slots; f < feeds->slots + FEEDS_MAX; f++)
        if (number != 0 ? f->number == number : bytes_equal_text(peer, f->peer))
            f->ended = true;
    pthread_cond_broadcast(&feeds->ended);
    pthread_mutex_unlock(&feeds->lock);
}
