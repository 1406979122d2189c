/* The set of this program's running nodes, by address.
 *
 * API functions check it first, so that using a stopped and freed node returns an error instead of crashing. A reused
 * address means the new node. The set is empty in a forked child, where calls would wait for the parent's threads.
 *
 * A lookup takes no lock and reads one cache line of a set-associative table. Nodes that overflow a set are only
 * counted, and while that count is nonzero, every address of that set is accepted. */
#ifndef NODE_SERVICES_LIVE_H
#define NODE_SERVICES_LIVE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct mesh_node;

enum { LIVE_SETS = 256, LIVE_WAYS = 7 };

struct live_set {
    _Alignas(64) _Atomic(const struct mesh_node *) nodes[LIVE_WAYS];
    _Atomic uint32_t overflow;
};

extern struct live_set live_sets[LIVE_SETS];

static inline struct live_set *live_set_of(const struct mesh_node *node)
{
    return &live_sets[((uintptr_t)node >> 12) % LIVE_SETS];
}

/* Relaxed: a thread can only have obtained a node's address after the node was added. */
static inline bool live_contains(const struct mesh_node *node)
{
    struct live_set *set = live_set_of(node);
    for (size_t i = 0; i < LIVE_WAYS; i++)
        if (atomic_load_explicit(&set->nodes[i], memory_order_relaxed) == node)
            return true;
    return atomic_load_explicit(&set->overflow, memory_order_relaxed) > 0;
}

void live_add(const struct mesh_node *node);
void live_remove(const struct mesh_node *node);

/* Empties the set in a forked child, which has none of the nodes' threads. fork calls it, but _Fork does not. */
void live_clear(void);

#endif
