/* The capabilities (named groups of shards) that this node serves.
 *
 * A standalone node holds all shards, and each capability's ring names only that node. In a cluster, the membership
 * decides the holders. The routing of calls does not use this table. All functions are thread-safe; call them without
 * any of the node's locks. */
#ifndef NODE_CORE_CAPABILITIES_H
#define NODE_CORE_CAPABILITIES_H

#include <pthread.h>

#include <mesh/node.h>

#include "actor/runtime/runtime.h"
#include "base/placement/ring.h"

struct capability_entry;
struct membership;

/* The number of removed capabilities that keep their statistics and memory. Older ones are freed for reuse. */
enum { CAPABILITIES_REMOVED_KEPT = 16 };

struct capabilities {
    struct runtime *runtime;
    struct membership *membership;    /* NULL on a standalone node */
    pthread_mutex_t lock;             /* guards entries; taken before runtime->lock */
    struct capability_entry *entries; /* sorted by name; includes removed capabilities until they are freed */
    uint64_t removals;
};

void capabilities_init(struct capabilities *caps, struct runtime *rt);
void capabilities_fini(struct capabilities *caps);

/* Adds capabilities that share `options`, in which the defaults must be filled in. Errors: MESH_EEXISTS (one exists
 * with other options; `keep` leaves it unchanged instead), MESH_EINVAL (the strategy rejects the options), MESH_EDENIED
 * (this node may not serve one), MESH_ELIMIT (too many for a cluster). These errors add none of the capabilities. After
 * an error of runtime_add_capability, those before the failed one remain. */
int capabilities_add(struct capabilities *caps, const char *const *names, size_t count,
                     const mesh_capability_options *options, bool keep);

/* Announces to the peers where the modules save their states. Call after adding modules. */
void capabilities_announce_store(struct capabilities *caps);

/* Removes a capability if present, and waits for its idle processes to end, or for drain_ms without progress. */
int capabilities_remove(struct capabilities *caps, const char *name);

bool capabilities_has(struct capabilities *caps, const char *name);

/* Returns the sorted names of the current capabilities. Errors: MESH_ENOMEM. */
int capabilities_names(struct capabilities *caps, mesh_names **out);

/* Returns a capability's shard count. Errors: MESH_ENOCAPABILITY. */
int capabilities_shards(struct capabilities *caps, const char *name, uint32_t *shards);

/* Returns a capability's ring, which the caller releases, and its strategy. NULL: the node lacks the capability. */
struct ring *capabilities_ring(struct capabilities *caps, const char *name, enum mesh_strategy *strategy);

/* Copies the name of a shard's owner. Errors: MESH_ENOCAPABILITY, MESH_EINVAL (no such shard), MESH_ETOOBIG. */
int capabilities_owner(struct capabilities *caps, const char *name, uint32_t shard, char *owner, size_t size);

/* Passivates a capability's processes that have been idle for idle_ms, and waits for them to end, or for drain_ms
 * without progress. *count is the number that ended. Errors: MESH_ENOCAPABILITY, MESH_ETIMEOUT. */
int capabilities_passivate(struct capabilities *caps, const char *name, uint32_t idle_ms, uint64_t *count);

#endif
