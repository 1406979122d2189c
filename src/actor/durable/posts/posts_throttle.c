/* The throttles of the posts to absent or overloaded receivers: see posts_throttle.h. */
#include "actor/durable/posts/posts_throttle.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/durable/posts/posts.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    /* The queues that are released for each answer of an overloaded receiver, which then refuses one of them at
     * most. */
    POSTS_RELEASES_BUSY = 2,
    POSTS_RELEASES_MAX = 8,    /* the queues released for each answer of a receiver that has been absent */
    POSTS_PROBE_MS = 50,       /* the interval between two probes grows by this for each other waiter */
    POSTS_PROBE_MAX_MS = 1000, /* the longest interval between two probes */
    POSTS_PAUSES_EACH_MS = 2,  /* this many long pauses end in each millisecond, however many queues wait */
};

struct posts_throttle {
    struct hash_node hashed;
    struct list waiters;
    uint32_t count, checks; /* the number of waiters, and of the heads that it has held back */
    int error;              /* the error of the last copy that the receiver has not taken */
    uint64_t quiet_ns;      /* when it last released a queue or allowed a probe */
};

/* ---- Lock held ---- */

static struct posts_throttle *posts_throttle_find(const struct posts_throttles *all, uint64_t receiver)
{
    struct hash_node *node = hash_table_find(&all->table, receiver);
    return node != NULL ? container_of(node, struct posts_throttle, hashed) : NULL;
}

/* Inserts a waiter before `next`, which is another waiter's link or the head of the list. */
static void posts_throttle_insert(struct posts_throttle *t, struct posts_waiter *waiter, struct list *next)
{
    assert(waiter->throttle == NULL);
    list_append(next, &waiter->link);
    waiter->throttle = t;
    t->count++;
}

/* Removes a waiter, and frees its throttle with the last one. */
static void posts_throttle_remove(struct posts_throttles *all, struct posts_waiter *waiter)
{
    struct posts_throttle *t = waiter->throttle;
    if (t == NULL)
        return;
    list_unlink(&waiter->link);
    waiter->throttle = NULL;
    if (--t->count > 0)
        return;
    assert(list_is_empty(&t->waiters));
    hash_table_remove(&all->table, &t->hashed);
    hash_table_shrink(&all->table);
    atomic_store_explicit(&all->count, all->table.count, memory_order_relaxed);
    free(t);
}

static bool posts_throttle_may_probe(const struct posts_throttle *t, const struct posts_waiter *waiter, uint64_t now_ns)
{
    const uint64_t others = t->count - (waiter->throttle != NULL);
    return others == 0 || now_ns >= t->quiet_ns + min_u64(others * POSTS_PROBE_MS, POSTS_PROBE_MAX_MS) * NS_PER_MS;
}

/* ---- Waiting ---- */

struct posts_hold posts_throttle_admit(struct posts_throttles *all, struct worker *w, struct posts_waiter *waiter)
{
    struct posts_hold hold = {MESH_OK, 0};
    if (atomic_load_explicit(&all->count, memory_order_relaxed) == 0)
        return hold;
    const uint64_t now_ns = worker_clock(w);
    spin_lock(&all->lock);
    struct posts_throttle *t = posts_throttle_find(all, waiter->receiver);
    if (t != NULL && posts_throttle_may_probe(t, waiter, now_ns)) {
        t->quiet_ns = now_ns;
        posts_throttle_remove(all, waiter);
    } else if (t != NULL) {
        if (waiter->throttle == NULL)
            posts_throttle_insert(t, waiter, &t->waiters);
        hold = (struct posts_hold){t->error, t->checks++ % t->count / POSTS_PAUSES_EACH_MS};
    }
    spin_unlock(&all->lock);
    return hold;
}

void posts_throttle_on_refusal(struct posts_throttles *all, struct worker *w, struct posts_waiter *waiter, int error)
{
    assert(error != MESH_OK);
    const uint64_t now_ns = worker_clock(w);
    spin_lock(&all->lock);
    struct posts_throttle *t = posts_throttle_find(all, waiter->receiver);
    if (t == NULL) {
        t = must_calloc(1, sizeof *t);
        *t = (struct posts_throttle){.hashed.hash = waiter->receiver, .quiet_ns = now_ns};
        list_init(&t->waiters);
        hash_table_must_add(&all->table, &t->hashed);
        atomic_store_explicit(&all->count, all->table.count, memory_order_relaxed);
    }
    t->error = error;
    posts_throttle_insert(t, waiter, t->waiters.next);
    spin_unlock(&all->lock);
}

void posts_throttle_on_answer(struct posts_throttles *all, struct worker *w, uint64_t receiver)
{
    uint64_t processes[POSTS_RELEASES_MAX];
    uint32_t count = 0;
    if (atomic_load_explicit(&all->count, memory_order_relaxed) == 0)
        return;
    const uint64_t now_ns = worker_clock(w);
    spin_lock(&all->lock);
    struct posts_throttle *t = posts_throttle_find(all, receiver);
    if (t != NULL) {
        t->quiet_ns = now_ns;
        count = (uint32_t)min_u64(t->count, t->error == MESH_EBUSY ? POSTS_RELEASES_BUSY : POSTS_RELEASES_MAX);
    }
    for (uint32_t i = 0; i < count; i++) {
        struct posts_waiter *waiter = container_of(t->waiters.next, struct posts_waiter, link);
        processes[i] = waiter->process;
        posts_throttle_remove(all, waiter);
    }
    spin_unlock(&all->lock);
    const struct signal signal = {.kind = MESSAGE_POSTS, .event = POSTS_RELEASED, .subject = receiver};
    /* If the signal is lost, the queue ends its pause itself. */
    for (uint32_t i = 0; i < count; i++)
        (void)signal_push(w->runtime, w, processes[i], &signal);
}

void posts_throttle_leave(struct posts_throttles *all, struct posts_waiter *waiter)
{
    spin_lock(&all->lock);
    posts_throttle_remove(all, waiter);
    spin_unlock(&all->lock);
}

void posts_throttles_fini(struct posts_throttles *all)
{
    assert(all->table.count == 0);
    hash_table_fini(&all->table, NULL);
}
