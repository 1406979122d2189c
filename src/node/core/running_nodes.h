/* The set of this program's running nodes, by address.
 *
 * API functions check it first, so that using a stopped and freed node returns an error instead of crashing. If a new
 * node has the same address, the pointer refers to that node. The set is empty in a forked child, where calls would
 * wait for the parent's threads.
 *
 * A lookup takes no lock and reads one cache line of a set-associative table. If a set is full, further nodes are only
 * counted. While that count is not 0, every address that maps to the set is taken to be running. */
#ifndef NODE_CORE_RUNNING_NODES_H
#define NODE_CORE_RUNNING_NODES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/util/hot_path.h"

struct mesh_node;

enum { RUNNING_SETS = 256, RUNNING_WAYS = 7 };

struct running_set {
    _Alignas(64) _Atomic(const struct mesh_node *) nodes[RUNNING_WAYS];
    _Atomic uint32_t overflow;
};

extern struct running_set running_sets[RUNNING_SETS];

static inline struct running_set *running_set_of(const struct mesh_node *node)
{
    return &running_sets[((uintptr_t)node >> 12) % RUNNING_SETS];
}

/* Whether a node is running. Relaxed: a thread can only have obtained its address after it was added. The first way of
 * a set nearly always has the answer, so running_nodes_is_first tests that alone, and running_nodes_search all. */
bool running_nodes_search(const struct mesh_node *node);

static ON_PATH bool running_nodes_is_first(const struct mesh_node *node)
{
    return __builtin_expect(atomic_load_explicit(&running_set_of(node)->nodes[0], memory_order_relaxed) == node, 1);
}

static ON_PATH bool running_nodes_contains(const struct mesh_node *node)
{
    return running_nodes_is_first(node) || running_nodes_search(node);
}

void running_nodes_add(const struct mesh_node *node);
void running_nodes_remove(const struct mesh_node *node);

/* Empties the set in a forked child, which has none of the nodes' threads. fork calls it, but _Fork does not. */
void running_nodes_clear(void);

#endif
