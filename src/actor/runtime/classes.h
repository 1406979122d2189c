/* Registry of modules, capabilities and classes. A class is a pair of a module and a capability.
 *
 * Entries are added at registration or the first call and live as long as the node, so pointers to them stay valid. A
 * class is absent if this node lacks its module or capability. It is then not registered here: see absent.h.
 *
 * Calls take no reference to a capability, so a removed capability cannot be freed. It is retired instead: it leaves
 * the lists, and gives up its shard table and its classes' indexes, which are the scarce parts. A stale pointer then
 * finds shards that are not held, and classes with the index CLASS_UNLISTED. Adding the name again revives the same
 * objects. A walk of runtime->capabilities needs no lock, but may see a retired capability, or the same one twice. */
#ifndef ACTOR_RUNTIME_CLASSES_H
#define ACTOR_RUNTIME_CLASSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/module.h>

struct capability;
struct class;
struct module;
struct runtime;
struct worker;

enum {
    CLASSES_MAX = 4096, /* the most classes per node */
    /* The index of all classes that have none of their own; higher indexes are for absent classes. */
    CLASS_UNLISTED = CLASSES_MAX,
    CLASS_INDEXES = 2 * CLASSES_MAX,
    CLASS_BUCKETS = 256, /* buckets of the hash table that finds a class by its names */
    CLASS_CACHE = 64, /* the number of sets in a worker's class cache, which is keyed by the addresses of the names */
};

struct class_cache_entry {
    const char *module;
    const char *capability;
    struct class *class; /* if the class is absent, this entry holds references to it (class_set_keeper) */
    bool literal;        /* both names are string literals, so their text need not be compared */
};

struct class_cache_set {
    _Alignas(64) struct class_cache_entry newer;
    struct class_cache_entry older;
};

/* The functions below are thread-safe. The caller must not hold runtime->lock, unless noted. */

/* Adds a capability whose name is new, or revives a retired one with the same shard count. Fails with MESH_ENOMEM, or
 * with MESH_ELIMIT if its classes would exceed CLASSES_MAX, or the node has too many capability names. */
int runtime_add_capability(struct runtime *rt, const char *name, uint32_t shards, struct capability **capability);

/* Retires a capability, and adds its statistics to those of CLASS_UNLISTED. Returns false if a shard is held or has a
 * process. Call it only if no other node has the capability, because no route to it may stay cached. */
bool runtime_retire_capability(struct runtime *rt, struct capability *capability);

/* The number of classes that count towards CLASSES_MAX. */
uint32_t runtime_classes_listed(struct runtime *rt);

/* Returns the class with this index, or NULL. May also be called under runtime->lock. */
const struct class *runtime_class_at(struct runtime *rt, uint32_t index);

/* Finds or creates a class, which the caller must pass to class_release (absent.h). If the node lacks the module or the
 * capability, a cluster node gets an absent class, and any other MESH_ENOMODULE or MESH_ENOCAPABILITY. MESH_ELIMIT:
 * CLASSES_MAX is reached. w: the running worker or NULL. The caller must hold no lock. */
int runtime_class(struct runtime *rt, struct worker *w, const char *module, const char *capability,
                  struct class **class);

/* Returns a cached class, or NULL. Unlike runtime_class, takes no reference, and an absent class may be outdated. */
struct class *runtime_cached_class(struct runtime *rt, struct worker *w, const char *module, const char *capability);

/* Like runtime_class, for names from a peer: never returns an absent class, so there is nothing to release. */
int runtime_class_here(struct runtime *rt, const char *module, const char *capability, struct class **class);

/* Whether the class is durable on this node. */
bool runtime_is_durable(struct runtime *rt, const char *module, const char *capability);

/* Whether a process of the class that runs this version of its module may be passivated for memory. class->eviction
 * describes only the newest version. */
bool class_evicts_for_memory(const struct class *c, const struct module *version);

/* Looks up a capability by name; NULL if there is none. A retired one is found too. */
struct capability *runtime_capability(struct runtime *rt, const char *name);

/* Empties the class cache of the running worker, or of a stopped one. */
void classes_clear_cache(struct worker *w);

void classes_fini(struct runtime *rt);

/* Applies the limits of a module's new version to its classes. The caller holds runtime->lock. */
void classes_update_limits(struct runtime *rt, const struct module *m);

#endif
