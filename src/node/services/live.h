/* The nodes of this program that have not been stopped, by their addresses.
 *
 * A program that uses a node after it was stopped is to get an error, and not to crash; and the memory of the node is
 * gone by then. So the functions of the API first look here. An address that a new node has got again means the new
 * node. In a forked child there is none: whoever called one there would wait for threads that only the parent has.
 *
 * Looking takes no lock, and reads one cache line: the set that the address falls into. If a set is full, the nodes
 * without a place in it are only counted. As long as there is one, every address of that set passes for a live node. */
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
    _Atomic uint32_t more;
};

extern struct live_set live_sets[LIVE_SETS];

static inline struct live_set *live_set_of(const struct mesh_node *node)
{
    return &live_sets[((uintptr_t)node >> 12) % LIVE_SETS];
}

/* Relaxed: a thread that has the address of a node got it after the node was added. */
static inline bool live_has(const struct mesh_node *node)
{
    struct live_set *set = live_set_of(node);
    for (size_t i = 0; i < LIVE_WAYS; i++)
        if (atomic_load_explicit(&set->nodes[i], memory_order_relaxed) == node)
            return true;
    return atomic_load_explicit(&set->more, memory_order_relaxed) > 0;
}

void live_add(const struct mesh_node *node);
void live_remove(const struct mesh_node *node);

#endif
