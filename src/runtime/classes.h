/* Modules, capabilities, and their pairs: classes.
 *
 * Each is added when it is registered or first called, and stays as long as the node: whoever has found one may keep
 * it. A class of which this node lacks the module or the capability is absent: it stands for the two names, so that
 * other nodes can be called. */
#ifndef RUNTIME_CLASSES_H
#define RUNTIME_CLASSES_H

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
    CLASSES_MAX = 4096,  /* of a node */
    CLASS_BUCKETS = 256, /* of its hash table by names */
    CLASS_CACHE = 64,    /* those that a worker finds without it, by the addresses of the names */
};

struct class_cache_entry {
    const char *module;
    const char *capability;
    struct class *class;
    bool literal; /* what stands at both addresses cannot change, and need not be compared */
};

/* Programs built with an earlier version give a shorter mesh_module: what it lacks is zero. */
enum { MODULE_SIZE_1 = offsetof(mesh_module, durable) };
mesh_module runtime_read_module(const mesh_module *given);

/* All of these: any thread that does not hold runtime->lock. */

/* Adds all modules or none. MESH_EEXISTS: modules[*clash] has the name of another definition; clash may be NULL. */
int runtime_add_modules(struct runtime *rt, const mesh_module *const *modules, size_t count, size_t *clash);

/* Adds a capability whose name is new. MESH_ENOMEM. */
int runtime_add_capability(struct runtime *rt, const char *name, uint32_t shards, struct capability **capability);

/* The class of two names. It may be an absent one, if there is another node to send to; else MESH_ENOMODULE or
 * MESH_ENOCAPABILITY. MESH_ELIMIT: there are CLASSES_MAX. w: the running worker or NULL. */
int runtime_class(struct runtime *rt, struct worker *w, const char *module, const char *capability,
                  struct class **class);

/* The same of names that a peer has sent: never an absent one. */
int runtime_class_here(struct runtime *rt, const char *module, const char *capability, struct class **class);

/* Whether calls to the processes of two names wait for the store of this node. w: as above. */
bool runtime_is_durable(struct runtime *rt, struct worker *w, const char *module, const char *capability);

/* By name; NULL: there is none. */
struct capability *runtime_capability(struct runtime *rt, const char *name);
const struct module *runtime_module(struct runtime *rt, const char *name);

/* Frees all, when nobody uses them any more. */
void classes_fini(struct runtime *rt);

#endif
