/* The capabilities of this node, and the owners of their shards as long as the node is in no cluster.
 *
 * Each capability has a ring, which says who owns which shard: here it names this node for all of them. On a node that
 * is in a cluster the membership decides who holds what, and is asked instead. Calls do not use any of this, since a
 * process that is found needs no ring. Any thread, without a lock of the node. */
#ifndef NODE_CAPABILITIES_H
#define NODE_CAPABILITIES_H

#include <pthread.h>

#include <mesh/node.h>

#include "placement/ring.h"
#include "runtime/runtime.h"

struct capability_entry;
struct membership;

struct capabilities {
    struct runtime *runtime;
    struct membership *membership;    /* NULL: the node is in no cluster, and holds all shards */
    pthread_mutex_t lock;             /* the next; before runtime->lock in the lock order */
    struct capability_entry *entries; /* all that this node has or had, sorted by name */
};

void capabilities_init(struct capabilities *caps, struct runtime *rt);
void capabilities_fini(struct capabilities *caps);

/* Adds capabilities with the same options, in which every default is filled in. keep: one that the node has already may
 * have other options, and stays as it is. MESH_EEXISTS: the node has one with other options; MESH_EINVAL: the strategy
 * refuses them; after both, none was added. MESH_ENOMEM: those before the one that found no memory were added. */
int capabilities_add(struct capabilities *caps, const char *const *names, size_t count,
                     const mesh_capability_options *options, bool keep);

/* Modules were added: other nodes are to know in which store the durable ones are. */
void capabilities_tell_store(struct capabilities *caps);

/* Takes one away, and waits until its idle processes have ended, for drain_ms at most. Nothing happens if the node does
 * not have it. */
int capabilities_remove(struct capabilities *caps, const char *name);

/* Whether the node has one now. */
bool capabilities_has(struct capabilities *caps, const char *name);

/* The names of those that the node has now, sorted. MESH_ENOMEM. */
int capabilities_names(struct capabilities *caps, mesh_names **out);

/* The shard count of one. MESH_ENOCAPABILITY. */
int capabilities_shards(struct capabilities *caps, const char *name, uint32_t *shards);

/* The ring of one, to be released, and its strategy. NULL: the node does not have it. */
struct ring *capabilities_ring(struct capabilities *caps, const char *name, enum mesh_strategy *strategy);

/* The name of a shard's owner. MESH_ENOCAPABILITY, MESH_EINVAL (no such shard), MESH_ETOOBIG. */
int capabilities_owner(struct capabilities *caps, const char *name, uint32_t shard, char *owner, size_t size);

/* Passivates the processes of one that have been idle for idle_ms, and waits for them, for drain_ms at most. *count:
 * how many have ended. MESH_ENOCAPABILITY. */
int capabilities_passivate(struct capabilities *caps, const char *name, uint32_t idle_ms, uint64_t *count);

#endif
