/* Lock-free updates of the process-wide set of running nodes, which lets the API reject a stopped node's pointer. */
#include "node/services/live.h"

#include <pthread.h>
#include <string.h>

struct live_set live_sets[LIVE_SETS];

void live_clear(void)
{
    memset(live_sets, 0, sizeof live_sets);
}

static void live_watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, live_clear); /* if out of memory, calls in a child hang */
}

/* Replaces `from` with `to` in a set, where NULL is a free entry. Returns false if `from` is absent. */
static bool live_replace(struct live_set *set, const struct mesh_node *from, const struct mesh_node *to)
{
    for (size_t i = 0; i < LIVE_WAYS; i++) {
        const struct mesh_node *was = from;
        if (atomic_compare_exchange_strong_explicit(&set->nodes[i], &was, to, memory_order_relaxed,
                                                    memory_order_relaxed))
            return true;
    }
    return false;
}

void live_add(const struct mesh_node *node)
{
    static pthread_once_t watched = PTHREAD_ONCE_INIT;
    (void)pthread_once(&watched, live_watch_forks);
    struct live_set *set = live_set_of(node);
    if (!live_replace(set, NULL, node))
        atomic_fetch_add_explicit(&set->overflow, 1, memory_order_relaxed);
}

void live_remove(const struct mesh_node *node)
{
    struct live_set *set = live_set_of(node);
    if (!live_replace(set, node, NULL))
        atomic_fetch_sub_explicit(&set->overflow, 1, memory_order_relaxed);
}
