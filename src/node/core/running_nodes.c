/* Lock-free updates of the process-wide set of running nodes, which lets the API reject a stopped node's pointer. */
#include "node/core/running_nodes.h"

#include <pthread.h>
#include <string.h>

struct running_set running_sets[RUNNING_SETS];

bool running_nodes_search(const struct mesh_node *node)
{
    struct running_set *set = running_set_of(node);
    for (size_t i = 0; i < RUNNING_WAYS; i++)
        if (atomic_load_explicit(&set->nodes[i], memory_order_relaxed) == node)
            return true;
    return atomic_load_explicit(&set->overflow, memory_order_relaxed) > 0;
}

void running_nodes_clear(void)
{
    memset(running_sets, 0, sizeof running_sets);
}

static void running_watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, running_nodes_clear); /* on failure, calls in a forked child hang */
}

/* Replaces `from` with `to` in a set, where NULL is a free entry. Returns false if `from` is absent. */
static bool running_replace(struct running_set *set, const struct mesh_node *from, const struct mesh_node *to)
{
    for (size_t i = 0; i < RUNNING_WAYS; i++) {
        const struct mesh_node *was = from;
        if (atomic_compare_exchange_strong_explicit(&set->nodes[i], &was, to, memory_order_relaxed,
                                                    memory_order_relaxed))
            return true;
    }
    return false;
}

void running_nodes_add(const struct mesh_node *node)
{
    static pthread_once_t watched = PTHREAD_ONCE_INIT;
    (void)pthread_once(&watched, running_watch_forks);
    struct running_set *set = running_set_of(node);
    if (!running_replace(set, NULL, node))
        atomic_fetch_add_explicit(&set->overflow, 1, memory_order_relaxed);
}

void running_nodes_remove(const struct mesh_node *node)
{
    struct running_set *set = running_set_of(node);
    if (!running_replace(set, node, NULL))
        atomic_fetch_sub_explicit(&set->overflow, 1, memory_order_relaxed);
}
