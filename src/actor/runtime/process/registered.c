/* Registered names, in a hash table under one lock: see registered.h. */
#include "actor/runtime/process/registered.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/routing/hints.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"

enum { REGISTERED_PURGE_MIN = 512, REGISTERED_PURGES_PER_SECOND = 8 };

struct registered_name {
    struct hash_node hashed; /* must be first */
    uint64_t number;
    size_t len;
    char text[];
};

void registered_init(struct registered *names)
{
    memset(names, 0, sizeof *names);
    names->purges = (struct log_limit)LOG_LIMIT(REGISTERED_PURGES_PER_SECOND);
    pthread_mutex_init(&names->lock, NULL);
}

static void registered_free(struct hash_node *node)
{
    free(node);
}

void registered_fini(struct registered *names)
{
    hash_table_fini(&names->table, registered_free);
    pthread_mutex_destroy(&names->lock);
}

/* ---- Recent names ---- */

struct registered_key {
    uint64_t words[REGISTERED_RECENT_WORDS];
};

/* Returns the place of a name's copy, and sets *key. Returns NULL if the name is too long for one. */
static struct registered_recent *registered_recent_of(struct registered *names, mesh_bytes name,
                                                      struct registered_key *key)
{
    if (name.len >= sizeof *key)
        return NULL;
    *key = (struct registered_key){0};
    copy_few(key, name.data, name.len);
    ((uint8_t *)key)[sizeof *key - 1] = (uint8_t)name.len;
    return &names->recent[(hint_hash_id(0, name) >> 32) % REGISTERED_RECENT];
}

/* Returns the number in the copy of a name, or 0. */
static uint64_t registered_recall(struct registered *names, mesh_bytes name)
{
    struct registered_key key;
    const struct registered_recent *r = registered_recent_of(names, name, &key);
    if (r == NULL)
        return 0;
    const uint64_t version = atomic_load_explicit(&r->version, memory_order_acquire);
    const uint64_t number = atomic_load_explicit(&r->number, memory_order_acquire);
    uint64_t differences = version & 1;
    for (size_t i = 0; i < REGISTERED_RECENT_WORDS; i++)
        differences |= atomic_load_explicit(&r->words[i], memory_order_acquire) ^ key.words[i];
    return differences == 0 && atomic_load_explicit(&r->version, memory_order_relaxed) == version ? number : 0;
}

/* Writes the copy of a name, or empties it if number is 0. The caller holds the lock. */
static void registered_remember(struct registered *names, mesh_bytes name, uint64_t number)
{
    struct registered_key key;
    struct registered_recent *r = registered_recent_of(names, name, &key);
    if (r == NULL)
        return;
    const uint64_t version = atomic_load_explicit(&r->version, memory_order_relaxed);
    atomic_store_explicit(&r->version, version + 1, memory_order_relaxed);
    atomic_store_explicit(&r->number, number, memory_order_release);
    for (size_t i = 0; i < REGISTERED_RECENT_WORDS; i++)
        atomic_store_explicit(&r->words[i], key.words[i], memory_order_release);
    atomic_store_explicit(&r->version, version + 2, memory_order_release);
}

/* ---- The table ---- */

/* Returns the entry of a name, even if its process has ended, or NULL. The caller holds the lock. */
static struct registered_name *registered_lookup(struct runtime *rt, mesh_bytes name)
{
    const uint64_t hash = siphash13(rt->key, name.data, name.len);
    for (struct hash_node *n = hash_table_find(&rt->registered.table, hash); n != NULL; n = hash_table_find_next(n)) {
        struct registered_name *entry = (struct registered_name *)n;
        if (bytes_equal((mesh_bytes){entry->text, entry->len}, name))
            return entry;
    }
    return NULL;
}

static void registered_delete(struct runtime *rt, struct registered_name *entry)
{
    registered_remember(&rt->registered, (mesh_bytes){entry->text, entry->len}, 0);
    pids_unhold(&rt->pids, entry->number);
    hash_table_remove(&rt->registered.table, &entry->hashed);
    free(entry);
}

static void registered_forget_dead(struct runtime *rt)
{
    for (struct hash_node *next, *n = hash_table_iterate(&rt->registered.table, NULL); n != NULL; n = next) {
        next = hash_table_iterate(&rt->registered.table, n);
        if (!route_is_alive(rt, ((struct registered_name *)n)->number))
            registered_delete(rt, (struct registered_name *)n);
    }
    hash_table_shrink(&rt->registered.table);
    rt->registered.purged_count = rt->registered.table.count;
}

static bool registered_is_purge_due(struct registered *names)
{
    if (names->table.count == REGISTERED_MAX)
        return log_limit_pass(&names->purges, clock_now_ns());
    return names->table.count >= REGISTERED_PURGE_MIN && names->table.count >= 2 * names->purged_count;
}

/* Adds a name, unless a live process has it or the table is full. The caller holds the lock. */
static int registered_put(struct runtime *rt, mesh_bytes name, uint64_t number)
{
    struct registered_name *old = registered_lookup(rt, name);
    if (old != NULL && route_is_alive(rt, old->number))
        return MESH_EEXISTS;
    if (old != NULL)
        registered_delete(rt, old);
    if (!route_is_alive(rt, number))
        return MESH_ENOPROCESS;
    if (registered_is_purge_due(&rt->registered))
        registered_forget_dead(rt);
    if (rt->registered.table.count == REGISTERED_MAX)
        return limit_refuse(rt->limits, LIMIT_REGISTERED_NAMES, MESH_ELIMIT);
    struct registered_name *n = must_calloc(1, sizeof *n + name.len);
    n->number = number;
    n->len = name.len;
    memcpy(n->text, name.data, name.len);
    n->hashed.hash = siphash13(rt->key, name.data, name.len);
    hash_table_must_add(&rt->registered.table, &n->hashed);
    pids_hold(&rt->pids, number);
    return MESH_OK;
}

int registered_add(struct runtime *rt, mesh_bytes name, uint64_t number)
{
    pthread_mutex_lock(&rt->registered.lock);
    int rc = registered_put(rt, name, number);
    pthread_mutex_unlock(&rt->registered.lock);
    return rc;
}

int registered_remove(struct runtime *rt, mesh_bytes name)
{
    pthread_mutex_lock(&rt->registered.lock);
    struct registered_name *old = registered_lookup(rt, name);
    bool lives = old != NULL && route_is_alive(rt, old->number);
    if (old != NULL)
        registered_delete(rt, old);
    pthread_mutex_unlock(&rt->registered.lock);
    return lives ? MESH_OK : MESH_ENOPROCESS;
}

uint64_t registered_find(struct runtime *rt, mesh_bytes name)
{
    uint64_t number = registered_recall(&rt->registered, name);
    if (number != 0 && route_is_alive(rt, number))
        return number;
    pthread_mutex_lock(&rt->registered.lock);
    const struct registered_name *n = registered_lookup(rt, name);
    number = n != NULL && route_is_alive(rt, n->number) ? n->number : 0;
    if (number != 0)
        registered_remember(&rt->registered, name, number);
    pthread_mutex_unlock(&rt->registered.lock);
    return number;
}

void registered_each(struct runtime *rt, void (*visit)(void *context, mesh_bytes name, uint64_t number), void *context)
{
    pthread_mutex_lock(&rt->registered.lock);
    for (const struct hash_node *at = NULL; (at = hash_table_iterate(&rt->registered.table, at)) != NULL;) {
        const struct registered_name *n = (const struct registered_name *)at;
        visit(context, (mesh_bytes){n->text, n->len}, n->number);
    }
    pthread_mutex_unlock(&rt->registered.lock);
}
