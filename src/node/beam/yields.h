/* Hands shards off to a node that takes them without a claim (cluster_yield), as Elixir Mesh 0.1.4 does.
 *
 * The peer requests the shards, and waits until their processes have ended. No local thread blocks for that:
 * progress in a shard starts the runner, which checks the yields before it goes idle. */
#ifndef NODE_BEAM_YIELDS_H
#define NODE_BEAM_YIELDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct list;
struct membership;

/* After a yield, how long this node refrains from claiming the shards, so that the peer can announce the capability. */
enum { YIELD_MS = 3000 };

/* A bitmap of a capability's shards. */
struct yield_shards {
    mesh_bytes capability;
    const uint64_t *bits;
    uint32_t shards;
};

/* Yields shards; copies the sets. After MESH_OK, `done` is called once: when the shards' processes have ended (vacant),
 * on timeout, or when the membership closes. It runs on another thread without a lock, possibly before this returns.
 * After MESH_ESTOPPING it is not called. Any thread, without the lock. */
int yields_begin(struct membership *m, const struct yield_shards *sets, size_t count, uint32_t timeout_ms,
                 void (*done)(void *context, bool vacant), void *context);

/* Moves vacant or expired yields, or all, to `ended`. Call with the lock, once all actions have been executed. */
void yields_collect(struct membership *m, bool all, struct list *ended);

/* Calls each yield's `done`, and frees it. Call without the lock. */
void yields_end(struct membership *m, struct list *ended);

/* Returns the earliest yield's deadline, or UINT64_MAX. Requires the lock. */
uint64_t yields_due_ns(const struct membership *m);

#endif
