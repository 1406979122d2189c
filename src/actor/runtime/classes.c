/* Registry of capabilities and classes: see classes.h. modules.c has the modules.
 *
 * Lists change under runtime->lock; the class buckets are read without it. Names are usually constants, so each worker
 * caches classes by the addresses of their names. Other threads share one such cache, which has no absent classes. */
#include "actor/runtime/classes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/guard.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/trim.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/slab.h"
#include "base/term/fields/fields.h"
#include "base/util/alloc.h"
#include "base/util/hot_path.h"
#include "base/util/literals.h"
#include "base/util/log/limits.h"

enum { CLASS_CAPABILITY_NAMES_MAX = 1 << 20 }; /* the limit includes retired capabilities, which are never freed */

static struct capability *class_find_capability(struct runtime *rt, const char *name)
{
    struct hash_node *n = hash_table_find(&rt->capabilities_by_name, siphash13(rt->key, name, strlen(name)));
    while (n != NULL && strcmp(((struct capability *)n)->name, name) != 0)
        n = hash_table_find_next(n);
    return (struct capability *)n;
}

static bool class_is_retired(const struct capability *cap)
{
    return atomic_load_explicit(&cap->table, memory_order_relaxed) == NULL;
}

struct capability *runtime_capability(struct runtime *rt, const char *name)
{
    pthread_mutex_lock(&rt->lock);
    struct capability *c = class_find_capability(rt, name);
    pthread_mutex_unlock(&rt->lock);
    return c;
}

/* ---- The indexes and buckets of classes ---- */

const struct class *runtime_class_at(struct runtime *rt, uint32_t index)
{
    /* Acquire: pairs with the release in class_list. */
    return index < CLASSES_MAX ? atomic_load_explicit(&rt->class_by_index[index], memory_order_acquire) : NULL;
}

uint32_t runtime_classes_listed(struct runtime *rt)
{
    pthread_mutex_lock(&rt->lock);
    const uint32_t listed = rt->classes_listed;
    pthread_mutex_unlock(&rt->lock);
    return listed;
}

/* Gives a class the lowest free index, and makes it visible to lookups. The caller holds runtime->lock. */
static void class_list(struct runtime *rt, struct class *c)
{
    _Atomic(struct class *) *bucket = &rt->buckets[c->salt % CLASS_BUCKETS];
    const uint32_t count = atomic_load_explicit(&rt->class_count, memory_order_relaxed);
    uint32_t index = rt->classes_listed++ == count ? count : 0;
    while (runtime_class_at(rt, index) != NULL)
        index++;
    assert(index < CLASSES_MAX);
    atomic_store_explicit(&c->index, index, memory_order_relaxed);
    atomic_store_explicit(&c->next, atomic_load_explicit(bucket, memory_order_relaxed), memory_order_release);
    atomic_store_explicit(&rt->class_by_index[index], c, memory_order_release);
    atomic_store_explicit(&rt->class_count, index < count ? count : index + 1, memory_order_release);
    atomic_store_explicit(bucket, c, memory_order_release);
}

/* Removes a class from the lookup tables. Its `next` stays valid, because a concurrent lookup may have reached it. */
static void class_unlist(struct runtime *rt, struct class *c)
{
    _Atomic(struct class *) *at = &rt->buckets[c->salt % CLASS_BUCKETS];
    while (*at != c)
        at = &atomic_load(at)->next;
    *at = atomic_load(&c->next);
    const uint32_t index = atomic_exchange_explicit(&c->index, CLASS_UNLISTED, memory_order_relaxed);
    assert(index != CLASS_UNLISTED && rt->classes_listed > 0);
    atomic_store_explicit(&rt->class_by_index[index], NULL, memory_order_relaxed);
    rt->classes_listed--;
    stats_move(rt, index, CLASS_UNLISTED);
    backoff_forget_class(&rt->backoff, index);
}

/* ---- Capabilities ---- */

/* Returns a new capability in the retired state. The caller holds runtime->lock. */
static struct capability *class_create_capability(struct runtime *rt, const char *name, uint32_t shards)
{
    struct capability *cap = must_calloc(1, sizeof *cap);
    cap->name = must_strdup(name);
    cap->shards = shards;
    cap->usage = must_align(_Alignof(struct usage), sizeof *cap->usage);
    cap->hashed.hash = siphash13(rt->key, name, strlen(name));
    hash_table_must_add(&rt->capabilities_by_name, &cap->hashed);
    return cap;
}

/* Gives a retired capability a shard table, and lists it and its classes. The caller holds runtime->lock. */
static int class_revive_capability(struct runtime *rt, struct capability *cap)
{
    uint32_t classes = rt->classes_listed;
    for (const struct class *c = cap->classes; c != NULL; c = c->sibling)
        classes++;
    if (classes > CLASSES_MAX)
        return limit_refuse(rt->limits, LIMIT_CLASSES, MESH_ELIMIT);
    const int rc = shard_table_attach(&rt->shard_tables, cap);
    if (rc != MESH_OK)
        return rc;
    for (struct class *c = cap->classes; c != NULL; c = c->sibling)
        class_list(rt, c);
    cap->next = atomic_load(&rt->capabilities);
    rt->capabilities = cap;
    atomic_fetch_add_explicit(&rt->known, 1, memory_order_release);
    return MESH_OK;
}

int runtime_add_capability(struct runtime *rt, const char *name, uint32_t shards, struct capability **capability)
{
    pthread_mutex_lock(&rt->lock);
    struct capability *cap = class_find_capability(rt, name);
    if (cap == NULL && rt->capabilities_by_name.count < CLASS_CAPABILITY_NAMES_MAX)
        cap = class_create_capability(rt, name, shards);
    assert(cap == NULL || (class_is_retired(cap) && cap->shards == shards));
    const int rc =
        cap != NULL ? class_revive_capability(rt, cap) : limit_refuse(rt->limits, LIMIT_CAPABILITY_NAMES, MESH_ELIMIT);
    pthread_mutex_unlock(&rt->lock);
    if (rc == MESH_OK)
        *capability = cap;
    return rc;
}

bool runtime_retire_capability(struct runtime *rt, struct capability *capability)
{
    pthread_mutex_lock(&rt->lock);
    const bool retired = shard_table_detach(&rt->shard_tables, capability);
    if (retired) {
        _Atomic(struct capability *) *at = &rt->capabilities;
        while (*at != capability)
            at = &atomic_load(at)->next;
        *at = atomic_load(&capability->next); /* capability->next stays valid, for concurrent walks of the list */
        for (struct class *c = capability->classes; c != NULL; c = c->sibling)
            class_unlist(rt, c);
    }
    pthread_mutex_unlock(&rt->lock);
    if (retired)
        trim_request(rt); /* clears the workers' caches, so routes are cached anew if a peer adds the capability */
    return retired;
}

/* ---- Classes ---- */

static ON_PATH bool class_is_of(const struct class *c, const char *module, const char *capability)
{
    return strcmp(c->module->ops.name, module) == 0 && strcmp(c->capability->name, capability) == 0;
}

static struct class *class_find(struct runtime *rt, uint64_t hash, const char *module, const char *capability)
{
    /* Acquire: pairs with the release in class_list. */
    struct class *c = atomic_load_explicit(&rt->buckets[hash % CLASS_BUCKETS], memory_order_acquire);
    while (c != NULL && !class_is_of(c, module, capability))
        c = atomic_load_explicit(&c->next, memory_order_acquire);
    return c;
}

/* Computes the offsets within an actor: the struct comes first, then the state, then the id. The state is aligned to 16
 * bytes only if its size is a multiple of 16, because no other type can need that alignment. */
static void class_lay_out(const struct runtime *rt, struct class *c)
{
    const uint32_t size = (uint32_t)c->module->ops.state_size;
    const bool has_no_state = size == 0 && !c->reloadable && !c->is_checked; /* guard bytes explain a write better */
    uint32_t at =
        (uint32_t)(size % 16 != 0 || size == 0 ? sizeof(struct actor) : (sizeof(struct actor) + 15) / 16 * 16);
    c->guard_bytes = has_no_state ? 0 : guard_bytes_after(rt, at + size);
    if (c->reloadable) { /* the state is allocated separately, with its guard bytes, so `size` is 0 */
        at += (uint32_t)sizeof(struct instance);
        c->guard_bytes = 0;
    }
    c->state_at = has_no_state ? at | ACTOR_NO_STATE : at;
    c->id_at = at + size + c->guard_bytes + c->state_ops->extra_bytes;
    if (c->module->ops.awake)
        c->id_at += (uint32_t)sizeof(uint32_t); /* room for the time at which the process started (shard_note_start) */
}

static bool class_has_state(const struct module *m)
{
    const mesh_module *declared = &m->declared;
    if ((declared->traits & MESH_MODULE_CLASS_) == 0)
        return m->ops.state_size > 0;
    return (declared->traits & MESH_MODULE_HAS_STATE_) != 0 || declared->snapshot != NULL || m->has_unsaved;
}

/* Decides when the processes of a class may be passivated. Snapshots that are kept in the node's memory take about as
 * much of it as their processes, so passivating those processes frees none. */
static enum class_eviction class_eviction_of(const struct class *c, const struct module *m)
{
    const mesh_module *ops = &m->ops;
    const bool has_state = class_has_state(m);
    const bool accepts_loss = ops->idle_timeout_ms != 0 ? ops->idle_timeout_ms != MESH_NEVER
                                                        : hazard_is_on_purpose(&m->declared, HAZARD_DISCARDED_STATE);
    const bool is_saved = c->durable || (ops->snapshot != NULL && ops->restore != NULL &&
                                         (ops->fields == NULL || fields_save_something(ops->fields)));
    if (c->capability->supervised || (has_state && !is_saved && !accepts_loss))
        return EVICTS_NEVER;
    const bool keeps_state = !has_state || (is_saved && !m->has_unsaved && !c->state_ops->in_memory);
    return keeps_state && !ops->awake && ops->idle_timeout_ms != MESH_NEVER ? EVICTS_FOR_MEMORY : EVICTS_FOR_PROCESSES;
}

bool class_evicts_for_memory(const struct class *c, const struct module *version)
{
    return class_eviction_of(c, version) == EVICTS_FOR_MEMORY;
}

/* Sets a class's mailbox limit and idle timeout from its module or the node's defaults, and adapts the idle scan. */
static void class_set_limits(struct runtime *rt, struct class *c)
{
    const mesh_module *ops = &versions_latest(c->module)->ops;
    const uint32_t idle_ms = ops->idle_timeout_ms != 0 ? ops->idle_timeout_ms : rt->options.idle_timeout_ms;
    c->max_mailbox = ops->max_mailbox != 0 ? ops->max_mailbox : rt->options.max_mailbox;
    c->eviction = (uint8_t)class_eviction_of(c, versions_latest(c->module));
    c->idle_timeout_ms = idle_ms != 0 && c->eviction != EVICTS_NEVER ? idle_ms : MESH_NEVER;
    if (c->idle_timeout_ms == MESH_NEVER)
        return;
    uint64_t round_ns = (uint64_t)c->idle_timeout_ms * 1000000 / 4;
    if (round_ns < atomic_load_explicit(&rt->round_ns, memory_order_relaxed))
        atomic_store_explicit(&rt->round_ns, round_ns < 20000000 ? 20000000 : round_ns, memory_order_relaxed);
    atomic_store_explicit(&rt->passivates, true, memory_order_relaxed);
}

void classes_update_limits(struct runtime *rt, const struct module *m)
{
    for (struct hash_node *n = NULL; (n = hash_table_iterate(&rt->capabilities_by_name, n)) != NULL;)
        for (struct class *c = ((struct capability *)n)->classes; c != NULL; c = c->sibling)
            if (c->module == m)
                class_set_limits(rt, c);
}

static const struct state_ops *class_state_ops(const struct runtime *rt, const mesh_module *module)
{
    if (module->durable)
        return rt->kinds.durable;
    const bool has_snapshots = module->snapshot != NULL || module->restore != NULL || module->conflict != NULL;
    return has_snapshots ? rt->kinds.snapshots : rt->kinds.none;
}

/* Adds a new class, or returns NULL at CLASSES_MAX. The caller holds runtime->lock. */
static struct class *class_add(struct runtime *rt, uint64_t hash, const struct module *m, struct capability *cap)
{
    if (rt->classes_listed == CLASSES_MAX)
        return NULL;
    struct class *c = must_calloc(1, sizeof *c);
    c->capability = cap;
    c->module = m;
    c->module_name = mesh_str(m->ops.name);
    c->capability_name = mesh_str(cap->name);
    c->salt = hash;
    c->state_ops = cap->supervised ? rt->kinds.none : class_state_ops(rt, &m->ops);
    c->durable = c->state_ops->step != NULL;
    c->reloadable = m->versions != NULL;
    c->is_checked = rt->options.guard_states;
    class_lay_out(rt, c);
    class_set_limits(rt, c);
    c->sibling = cap->classes;
    cap->classes = c;
    class_list(rt, c);
    return c;
}

/* Finds or creates the class for two names. Sets names->module and ->capability if it had to look them up. */
static int class_make(struct runtime *rt, struct absent_names *names, struct class **class)
{
    const char *module = names->module_name, *capability = names->capability_name;
    const uint64_t hash =
        siphash13(rt->key, module, strlen(module)) ^ (siphash13(rt->key, capability, strlen(capability)) << 1);
    *class = class_find(rt, hash, module, capability);
    if (*class != NULL)
        return MESH_OK;
    pthread_mutex_lock(&rt->lock);
    names->module = modules_find(rt, module);
    names->capability = class_find_capability(rt, capability);
    if (names->capability != NULL && class_is_retired(names->capability))
        names->capability = NULL;
    if (names->module != NULL && names->capability != NULL) {
        *class = class_find(rt, hash, module, capability);
        if (*class == NULL)
            *class = class_add(rt, hash, names->module, names->capability);
    }
    pthread_mutex_unlock(&rt->lock);
    if (names->module == NULL)
        return MESH_ENOMODULE;
    if (names->capability == NULL)
        return MESH_ENOCAPABILITY;
    return *class != NULL ? MESH_OK : limit_refuse(rt->limits, LIMIT_CLASSES, MESH_ELIMIT);
}

int runtime_class_here(struct runtime *rt, const char *module, const char *capability, struct class **class)
{
    return class_make(rt, &(struct absent_names){.module_name = module, .capability_name = capability}, class);
}

static bool class_may_be_name(const char *name)
{
    size_t len = strnlen(name, MESH_NAME_SIZE);
    return len > 0 && len < MESH_NAME_SIZE;
}

/* A cached absent class is valid only until the next module or capability is added. */
static ON_PATH bool class_is_current(struct runtime *rt, const struct class *class)
{
    return !class->absent || class->known == atomic_load_explicit(&rt->known, memory_order_acquire);
}

static ON_PATH uint32_t class_cache_index(const char *module, const char *capability)
{
    return (uint32_t)((uintptr_t)module + (uintptr_t)capability * 8) * 0x9e3779b1U / (UINT32_MAX / CLASS_CACHE + 1);
}

/* The slow path of runtime_class: finds or creates the class, and puts it into the calling thread's cache. */
static OFF_PATH int class_look_up(struct runtime *rt, struct worker *w, const char *module, const char *capability,
                                  struct class **class)
{
    const uint32_t known = atomic_load_explicit(&rt->known, memory_order_acquire);
    struct absent_names names = {.module_name = module, .capability_name = capability};
    const int rc = class_make(rt, &names, class);
    if (rc != MESH_OK) {
        const bool is_standalone = rt->routing.take == NULL && rt->routing.forward == NULL;
        if (rc == MESH_ELIMIT || is_standalone || !class_may_be_name(module) || !class_may_be_name(capability))
            return rc;
        *class = absent_class(rt, &names);
        (*class)->known = known;
    }
    /* A class with the index CLASS_UNLISTED is not cached, because its capability may yet appear in the cluster. */
    const uint32_t index = class_cache_index(module, capability);
    if (w == NULL && rc == MESH_OK) {
        atomic_store_explicit(&rt->recent_classes[index], *class, memory_order_release);
    } else if (w != NULL && class_index_of(*class) != CLASS_UNLISTED) {
        struct class_cache_set *set = &w->classes[index];
        class_set_keeper(set->older.class, NULL);
        class_set_keeper(*class, w);
        set->older = set->newer;
        set->newer = (struct class_cache_entry){module, capability, *class,
                                                literals_are_permanent(module) && literals_are_permanent(capability)};
    }
    return MESH_OK;
}

/* Looks in the cache of the threads that run no worker. Acquire: pairs with the release in class_look_up. */
static OFF_PATH struct class *class_find_recent(struct runtime *rt, const char *module, const char *capability)
{
    struct class *c =
        atomic_load_explicit(&rt->recent_classes[class_cache_index(module, capability)], memory_order_acquire);
    return c != NULL && class_index_of(c) != CLASS_UNLISTED && class_is_of(c, module, capability) ? c : NULL;
}

static ON_PATH bool class_has_addresses(const struct class_cache_entry *e, const char *module, const char *capability)
{
    return e->module == module && e->capability == capability;
}

/* Searches both entries of a cache set. Names that are not literals may have changed, so their text is compared. */
static OFF_PATH struct class *class_find_in_set(const struct class_cache_set *set, const char *module,
                                                const char *capability)
{
    const struct class_cache_entry *e = &set->newer;
    if (class_has_addresses(e, module, capability) && class_is_of(e->class, module, capability))
        return e->class;
    e = &set->older;
    return class_has_addresses(e, module, capability) && (e->literal || class_is_of(e->class, module, capability))
               ? e->class
               : NULL;
}

ON_PATH struct class *runtime_cached_class(struct runtime *rt, struct worker *w, const char *module,
                                           const char *capability)
{
    if (w == NULL)
        return class_find_recent(rt, module, capability);
    const struct class_cache_set *set = &w->classes[class_cache_index(module, capability)];
    if (__builtin_expect(!class_has_addresses(&set->newer, module, capability) || !set->newer.literal, 0))
        return class_find_in_set(set, module, capability);
    PATH_ASSUME(set->newer.class != NULL);
    return set->newer.class;
}

ON_PATH int runtime_class(struct runtime *rt, struct worker *w, const char *module, const char *capability,
                          struct class **class)
{
    struct class *cached = runtime_cached_class(rt, w, module, capability);
    if (__builtin_expect(cached == NULL || !class_is_current(rt, cached), 0))
        return class_look_up(rt, w, module, capability, class);
    class_count(w, cached, 1);
    *class = cached;
    return MESH_OK;
}

bool runtime_is_durable(struct runtime *rt, const char *module, const char *capability)
{
    struct class *class;
    return runtime_class_here(rt, module, capability, &class) == MESH_OK && class->durable;
}

void classes_clear_cache(struct worker *w)
{
    for (size_t i = 0; i < CLASS_CACHE; i++) {
        class_set_keeper(w->classes[i].newer.class, NULL);
        class_set_keeper(w->classes[i].older.class, NULL);
    }
    memset(w->classes, 0, sizeof w->classes);
}

static void class_free_capability(struct hash_node *hashed)
{
    struct capability *cap = (struct capability *)hashed;
    for (struct class *next, *c = cap->classes; c != NULL; c = next) {
        next = c->sibling;
        free(c);
    }
    free(cap->table);
    free(cap->usage);
    free(cap->name);
    free(cap);
}

void classes_fini(struct runtime *rt)
{
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        for (uint32_t i = 0; i < cap->shards; i++) {
            const struct local_shard *local = shard_at(cap, i);
            slab_array_put(&rt->arrays, local->actors, local->capacity * sizeof *local->actors);
        }
    hash_table_fini(&rt->capabilities_by_name, class_free_capability);
    shard_table_pool_fini(&rt->shard_tables);
    modules_fini(rt);
    absent_destroy(rt->absent);
}
