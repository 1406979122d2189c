/* Absent classes and the table of their indexes: see absent.h. */
#include "actor/runtime/routing/absent.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/hash_table.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"

enum {
    ABSENT_SLOTS_MAX = CLASS_INDEXES - CLASS_UNLISTED - 1,
    ABSENT_SLOTS_KEPT = 64, /* no slot is reused before this many exist, so that old statistics stay readable */
    ABSENT_PROBES = 16,     /* slots examined for reuse before a new one is taken */
};

/* The capability and module to which a class index is assigned. */
struct absent_slot {
    struct hash_node hashed; /* must be first */
    const struct module *module;
    uint32_t index;
    uint64_t uses; /* counts the classes that ever used the slot, to detect a use while the lock was released */
    _Atomic uint32_t classes; /* counts the slot's live classes. Incremented under the lock; decremented with release */
    char capability[MESH_NAME_SIZE];
};

struct absent_errors {
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
    uint64_t counts[MESH_ERROR_SLOTS];
};

struct absent_table {
    pthread_mutex_t lock; /* a leaf lock; guards the table and its slots */
    struct hash_table by_name;
    uint32_t count, cursor;
    struct absent_slot *slots[ABSENT_SLOTS_MAX];
    struct absent_errors *errors[ABSENT_ERRORS_MAX]; /* used in order from index 0; entries are never removed */
};

struct absent_object {
    struct class class;    /* must be first */
    _Atomic uint64_t refs; /* the reference count, including the references in `stock` */
    /* The worker that owns `stock`, or NULL. Relaxed: a worker only compares this with itself, and no other thread
     * stores that worker here. */
    _Atomic(const struct worker *) keeper;
    uint64_t stock;           /* references that the keeper took in advance, and has not used yet */
    struct absent_slot *slot; /* the slot that has the class's index; NULL for CLASS_UNLISTED */
    struct module module;     /* `module` and `capability` are placeholders that have only a name */
    struct capability capability;
    char names[];
};

struct absent_table *absent_create(void)
{
    struct absent_table *table = must_calloc(1, sizeof *table);
    pthread_mutex_init(&table->lock, NULL);
    return table;
}

void absent_destroy(struct absent_table *table)
{
    for (uint32_t i = 0; i < table->count; i++)
        free(table->slots[i]);
    for (uint32_t i = 0; i < ABSENT_ERRORS_MAX; i++)
        free(table->errors[i]);
    hash_table_fini(&table->by_name, NULL);
    pthread_mutex_destroy(&table->lock);
    free(table);
}

/* ---- Slots; the caller holds the lock ---- */

static struct absent_slot *absent_find(struct absent_table *table, uint64_t hash, const struct absent_names *names)
{
    for (struct hash_node *n = hash_table_find(&table->by_name, hash); n != NULL; n = hash_table_find_next(n)) {
        struct absent_slot *slot = (struct absent_slot *)n;
        if (slot->module == names->module && strcmp(slot->capability, names->capability_name) == 0)
            return slot;
    }
    return NULL;
}

/* Whether any node has the capability. Drops the table's lock for the query, so name must not point into a slot. */
static bool absent_exists(struct runtime *rt, const char *name)
{
    pthread_mutex_unlock(&rt->absent->lock);
    const bool exists = rt->routing.has_capability != NULL && rt->routing.has_capability(rt->routing.context, name);
    pthread_mutex_lock(&rt->absent->lock);
    return exists;
}

/* Whether a slot may be reused: no class uses it, and no node has its capability. Its cached routes have then expired,
 * and no new route can be cached. Temporarily drops the table's lock. */
static bool absent_is_stale(struct runtime *rt, const struct absent_slot *slot)
{
    char name[MESH_NAME_SIZE];
    const uint64_t uses = slot->uses;
    memcpy(name, slot->capability, sizeof name);
    const bool is_unused = atomic_load_explicit(&slot->classes, memory_order_acquire) == 0;
    return is_unused && !absent_exists(rt, name) && slot->uses == uses;
}

static struct absent_slot *absent_find_stale(struct runtime *rt)
{
    struct absent_table *table = rt->absent;
    for (int i = 0; table->count >= ABSENT_SLOTS_KEPT && i < ABSENT_PROBES; i++) {
        struct absent_slot *slot = table->slots[table->cursor++ % table->count];
        if (absent_is_stale(rt, slot))
            return slot;
    }
    return NULL;
}

/* Assigns a slot to the names, or returns NULL if all are in use. Temporarily drops the table's lock. */
static struct absent_slot *absent_assign(struct runtime *rt, uint64_t hash, const struct absent_names *names)
{
    struct absent_table *table = rt->absent;
    struct absent_slot *slot = absent_find_stale(rt), *other = absent_find(table, hash, names);
    if (other != NULL)
        return other;
    if (slot != NULL) {
        hash_table_remove(&table->by_name, &slot->hashed);
        stats_move(rt, slot->index, CLASS_UNLISTED);
    } else if (table->count < ABSENT_SLOTS_MAX) {
        slot = table->slots[table->count] = must_calloc(1, sizeof *slot);
        slot->index = CLASS_UNLISTED + ++table->count;
    } else {
        limit_reached(rt->limits, LIMIT_REMOTE_CLASSES);
        return NULL;
    }
    slot->hashed.hash = hash;
    slot->module = names->module;
    memcpy(slot->capability, names->capability_name, strlen(names->capability_name) + 1);
    hash_table_must_add(&table->by_name, &slot->hashed);
    return slot;
}

/* ---- Classes ---- */

/* Finds or assigns the slot for the names, and counts one more class in it. NULL: the names get no slot. */
static struct absent_slot *absent_acquire_slot(struct runtime *rt, const struct absent_names *names)
{
    const uint64_t hash = siphash13(rt->key, names->capability_name, strlen(names->capability_name)) +
                          (names->module != NULL ? names->module->index + 1 : 0);
    pthread_mutex_lock(&rt->absent->lock);
    struct absent_slot *slot = absent_find(rt->absent, hash, names);
    if (slot == NULL && absent_exists(rt, names->capability_name))
        slot = absent_assign(rt, hash, names);
    if (slot != NULL) {
        slot->uses++;
        atomic_fetch_add_explicit(&slot->classes, 1, memory_order_relaxed);
    }
    pthread_mutex_unlock(&rt->absent->lock);
    return slot;
}

struct class *absent_class(struct runtime *rt, const struct absent_names *names)
{
    const size_t module_len = strlen(names->module_name), capability_len = strlen(names->capability_name);
    struct absent_object *o = must_calloc(1, sizeof *o + module_len + 1 + capability_len + 1);
    struct class *c = &o->class;
    atomic_init(&o->refs, 1);
    o->slot = absent_acquire_slot(rt, names);
    o->module.ops.name = memcpy(o->names, names->module_name, module_len + 1);
    o->capability.name = memcpy(o->names + module_len + 1, names->capability_name, capability_len + 1);
    c->module = names->module != NULL ? names->module : &o->module;
    c->capability = names->capability != NULL ? names->capability : &o->capability;
    c->module_name = (mesh_bytes){o->module.ops.name, module_len};
    c->capability_name = (mesh_bytes){o->capability.name, capability_len};
    atomic_init(&c->index, o->slot != NULL ? o->slot->index : CLASS_UNLISTED);
    c->absent = true;
    c->state_ops = rt->kinds.none;
    return c;
}

static OFF_PATH void absent_drop(struct absent_object *o, uint64_t refs)
{
    /* Acquire-release, so that all accesses through other references happen before the free. */
    if (atomic_fetch_sub_explicit(&o->refs, refs, memory_order_acq_rel) > refs)
        return;
    if (o->slot != NULL)
        atomic_fetch_sub_explicit(&o->slot->classes, 1, memory_order_release);
    free(o);
}

ON_PATH void absent_count(const struct worker *w, const struct class *class, int change)
{
    struct absent_object *o = (struct absent_object *)class;
    if (w != NULL && atomic_load_explicit(&o->keeper, memory_order_relaxed) == w)
        o->stock -= (uint64_t)change;
    else if (change > 0)
        atomic_fetch_add_explicit(&o->refs, 1, memory_order_relaxed);
    else
        absent_drop(o, 1);
}

void class_set_keeper(const struct class *class, const struct worker *w)
{
    struct absent_object *o = (struct absent_object *)class;
    if (class == NULL || !class->absent)
        return;
    atomic_store_explicit(&o->keeper, w, memory_order_relaxed);
    if (w != NULL)
        atomic_fetch_add_explicit(&o->refs, o->stock = UINT64_C(1) << 62, memory_order_relaxed);
    else
        absent_drop(o, o->stock);
}

uint32_t absent_each_index(struct runtime *rt, const char *capability, const struct module *module,
                           void (*visit)(struct runtime *rt, void *context, uint32_t index), void *context)
{
    struct absent_table *table = rt->absent;
    uint32_t count = capability == NULL && module == NULL;
    pthread_mutex_lock(&table->lock);
    if (count > 0)
        visit(rt, context, CLASS_UNLISTED);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct absent_slot *slot = table->slots[i];
        if ((capability == NULL || strcmp(slot->capability, capability) == 0) &&
            (module == NULL || slot->module == module)) {
            visit(rt, context, slot->index);
            count++;
        }
    }
    pthread_mutex_unlock(&table->lock);
    return count;
}

/* ---- Errors ---- */

/* Finds or adds the counts of a class's names. NULL: the table is full. */
static struct absent_errors *absent_errors_of(struct absent_table *table, const struct class *class)
{
    const char *capability = class->capability->name, *module = class->module->ops.name;
    for (uint32_t i = 0; i < ABSENT_ERRORS_MAX; i++) {
        struct absent_errors *e = table->errors[i];
        if (e == NULL) {
            e = table->errors[i] = must_calloc(1, sizeof *e);
            snprintf(e->capability, sizeof e->capability, "%s", capability);
            snprintf(e->module, sizeof e->module, "%s", module);
        }
        if (strcmp(e->capability, capability) == 0 && strcmp(e->module, module) == 0)
            return e;
    }
    return NULL;
}

bool absent_count_error(struct runtime *rt, const struct class *class, int error)
{
    if (class_index_of(class) == CLASS_UNLISTED || error == MESH_ENOMODULE)
        return false;
    pthread_mutex_lock(&rt->absent->lock);
    struct absent_errors *e = absent_errors_of(rt->absent, class);
    if (e != NULL)
        e->counts[error]++;
    pthread_mutex_unlock(&rt->absent->lock);
    return e != NULL;
}

void absent_each_errors(struct runtime *rt,
                        void (*visit)(void *context, const char *capability, const char *module,
                                      const uint64_t *errors),
                        void *context)
{
    struct absent_table *table = rt->absent;
    pthread_mutex_lock(&table->lock);
    for (uint32_t i = 0; i < ABSENT_ERRORS_MAX && table->errors[i] != NULL; i++)
        visit(context, table->errors[i]->capability, table->errors[i]->module, table->errors[i]->counts);
    pthread_mutex_unlock(&table->lock);
}
