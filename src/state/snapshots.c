/* The in-memory snapshot store: its table, its eviction list, and the operations on one shard's snapshots. */
#include "state/snapshots.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "placement/phash2.h"
#include "state/snapshot_entry.h"

enum { SNAPSHOT_TOLD_S = 60 };

/* Links of the eviction list. They precede the entry, only if there is a limit. */
struct snapshot_order {
    struct snapshot_kept *older, *newer;
};

/* Capability, module and id as one byte string. It is unambiguous, because names contain no NUL. */
struct flat_key {
    char bytes[2 * 256 + 4096];
    size_t capability_len, module_len, id_len, len;
    uint32_t phash2;
    uint64_t hash;
};

/* ---- Entries ---- */

static size_t snapshots_before(const struct snapshots *s)
{
    return s->max_bytes != 0 ? sizeof(struct snapshot_order) : 0;
}

static struct snapshot_order *snapshots_order_of(struct snapshot_kept *k)
{
    return (struct snapshot_order *)(void *)k - 1;
}

/* The size of an entry's allocation. snapshots_cost adds its share of the table. */
static size_t snapshots_bytes(const struct snapshots *s, size_t key_len, size_t len)
{
    return snapshots_before(s) + offsetof(struct snapshot_kept, bytes) + key_len + len;
}

static size_t snapshots_cost(const struct snapshots *s, const struct snapshot_kept *k)
{
    return snapshots_bytes(s, snapshots_key_bytes(k), k->len) + 2 * sizeof(uint64_t);
}

/* The upper bits select the shard's stripe, and the rest is a keyed hash. */
static uint64_t snapshots_hash(const struct snapshots *s, uint32_t phash2, const char *key, size_t len)
{
    return (uint64_t)(phash2 % SNAPSHOT_STRIPES) << (64 - SNAPSHOT_STRIPE_BITS) |
           siphash13(s->key, key, len) >> SNAPSHOT_STRIPE_BITS;
}

static void snapshots_flatten(const struct snapshots *s, const mesh_store_key *key, struct flat_key *flat)
{
    flat->capability_len = strlen(key->capability);
    flat->module_len = strlen(key->module);
    flat->id_len = key->id.len;
    char *module = flat->bytes + flat->capability_len + 1, *id = module + flat->module_len + 1;
    memcpy(flat->bytes, key->capability, flat->capability_len + 1);
    memcpy(module, key->module, flat->module_len + 1);
    memcpy(id, key->id.data, key->id.len);
    flat->len = (size_t)(id - flat->bytes) + key->id.len;
    flat->phash2 = phash2_binary(key->id);
    flat->hash = snapshots_hash(s, flat->phash2, flat->bytes, flat->len);
}

static struct snapshot_kept *snapshots_copy_in(struct snapshots *s, const struct flat_key *flat,
                                               const struct saved_state *left)
{
    size_t bytes = snapshots_bytes(s, flat->len, left->snapshot.len);
    char *cell = bytes <= SLAB_MAX_BYTES ? slab_get(&s->cells, NULL, bytes) : malloc(bytes);
    if (cell == NULL)
        return NULL;
    struct snapshot_kept *fresh = (struct snapshot_kept *)(void *)(cell + snapshots_before(s));
    fresh->phash2 = flat->phash2;
    fresh->epoch = left->version.epoch;
    fresh->changed = left->version.changed;
    fresh->len = (uint32_t)left->snapshot.len;
    fresh->id_len = (uint16_t)flat->id_len;
    fresh->capability_len = (uint8_t)flat->capability_len;
    fresh->module_len = (uint8_t)flat->module_len;
    fresh->awake = left->awake;
    fresh->exact = left->version.exact;
    memcpy(fresh->bytes, flat->bytes, flat->len);
    memcpy(fresh->bytes + flat->len, left->snapshot.data, left->snapshot.len);
    return fresh;
}

void snapshots_free(struct snapshots *s, struct snapshot_kept *taken)
{
    if (taken == NULL)
        return;
    size_t bytes = snapshots_bytes(s, snapshots_key_bytes(taken), taken->len);
    char *cell = (char *)taken - snapshots_before(s);
    if (bytes <= SLAB_MAX_BYTES)
        slab_put(&s->cells, NULL, cell, bytes);
    else
        free(cell); // NOLINT(clang-analyzer-unix.Malloc): snapshots_before is constant
}

static struct saved_state snapshots_view(const struct snapshot_kept *k)
{
    return (struct saved_state){.version = {.epoch = k->epoch, .changed = k->changed, .exact = k->exact},
                                .snapshot = {.data = (const uint8_t *)k->bytes + snapshots_key_bytes(k), .len = k->len},
                                .awake = k->awake,
                                .adopted = k->came};
}

/* ---- The store ---- */

void snapshots_init(struct snapshots *s, struct siphash_key key)
{
    *s = (struct snapshots){.key = key};
    slab_init(&s->cells, 0, sizeof(void *));
    slab_init(&s->arrays, 0, sizeof(void *));
}

void snapshots_fini(struct snapshots *s)
{
    for (size_t i = 0; s->made && i < SNAPSHOT_STRIPES; i++) {
        uint32_t cursor = 0;
        for (struct table_entry *e; (e = table_next(&s->table.stripes[i], &cursor)) != NULL;)
            snapshots_free(s, (struct snapshot_kept *)e);
    }
    if (s->made)
        table_fini(&s->table);
    slab_fini(&s->cells);
    slab_fini(&s->arrays);
}

void snapshots_limit(struct snapshots *s, uint64_t max_bytes, struct logger *log)
{
    s->max_bytes = max_bytes;
    s->log = log;
}

/* Creates the table on first use. */
static int snapshots_begin(struct snapshots *s)
{
    /* Acquire: pairs with the release below. */
    if (atomic_load_explicit(&s->made, memory_order_acquire))
        return MESH_OK;
    int rc = MESH_OK;
    spin_lock(&s->making);
    if (!atomic_load_explicit(&s->made, memory_order_relaxed)) {
        rc = table_init(&s->table, SNAPSHOT_STRIPES, &s->arrays);
        atomic_store_explicit(&s->made, rc == MESH_OK, memory_order_release);
    }
    spin_unlock(&s->making);
    return rc;
}

static bool snapshots_is_wanted(const struct table_entry *entry, const void *key)
{
    const struct snapshot_kept *k = (const struct snapshot_kept *)entry;
    const struct flat_key *want = key;
    return snapshots_key_bytes(k) == want->len && memcmp(k->bytes, want->bytes, want->len) == 0;
}

/* Stripe lock held. */
static struct snapshot_kept *snapshots_find(const struct table_stripe *stripe, const struct flat_key *flat)
{
    return (struct snapshot_kept *)table_find(stripe, flat->hash, snapshots_is_wanted, flat);
}

/* ---- The eviction list; stripe lock and list lock held ---- */

static void snapshots_unlink(struct snapshots *s, struct snapshot_kept *k)
{
    struct snapshot_order *at = snapshots_order_of(k);
    *(at->older != NULL ? &snapshots_order_of(at->older)->newer : &s->oldest) = at->newer;
    *(at->newer != NULL ? &snapshots_order_of(at->newer)->older : &s->newest) = at->older;
}

static void snapshots_link(struct snapshots *s, struct snapshot_kept *k, bool first)
{
    struct snapshot_order *at = snapshots_order_of(k);
    at->older = first ? NULL : s->newest;
    at->newer = first ? s->oldest : NULL;
    *(at->older != NULL ? &snapshots_order_of(at->older)->newer : &s->oldest) = k;
    *(at->newer != NULL ? &snapshots_order_of(at->newer)->older : &s->newest) = k;
}

/* ---- Insertion and removal; stripe lock held ---- */

static int snapshots_add(struct snapshots *s, struct table_stripe *stripe, uint64_t hash, struct snapshot_kept *k)
{
    int rc = table_insert(&s->table, stripe, hash, &k->entry);
    if (rc != MESH_OK)
        return rc;
    if (s->max_bytes != 0) {
        spin_lock(&s->order);
        snapshots_link(s, k, false);
        spin_unlock(&s->order);
    }
    atomic_fetch_add_explicit(&s->bytes, snapshots_cost(s, k), memory_order_relaxed);
    atomic_fetch_add_explicit(&s->awake, k->awake, memory_order_relaxed);
    atomic_fetch_add_explicit(&s->count, 1, memory_order_release);
    return MESH_OK;
}

static void snapshots_count_out(struct snapshots *s, const struct snapshot_kept *k)
{
    atomic_fetch_sub_explicit(&s->bytes, snapshots_cost(s, k), memory_order_relaxed);
    atomic_fetch_sub_explicit(&s->awake, k->awake, memory_order_relaxed);
    atomic_fetch_sub_explicit(&s->count, 1, memory_order_release);
}

static void snapshots_mark(struct snapshots *s, struct snapshot_kept *k, bool awake)
{
    if (awake && !k->awake)
        atomic_fetch_add_explicit(&s->awake, 1, memory_order_relaxed);
    if (!awake && k->awake)
        atomic_fetch_sub_explicit(&s->awake, 1, memory_order_relaxed);
    k->awake = awake;
}

static void snapshots_remove(struct snapshots *s, struct table_stripe *stripe, uint64_t hash, struct snapshot_kept *k)
{
    table_remove(&s->table, stripe, hash, &k->entry);
    if (s->max_bytes != 0) {
        spin_lock(&s->order);
        snapshots_unlink(s, k);
        spin_unlock(&s->order);
    }
    snapshots_count_out(s, k);
}

/* ---- Eviction ---- */

/* Removes the next entry to evict from the table and the list, or returns NULL. This reverses the lock order, so the
 * stripe lock is only tried. */
static struct snapshot_kept *snapshots_take_oldest(struct snapshots *s)
{
    for (;;) {
        spin_lock(&s->order);
        struct snapshot_kept *k = s->oldest;
        bool taken = k == NULL;
        if (k != NULL) {
            uint64_t hash = snapshots_hash(s, k->phash2, k->bytes, snapshots_key_bytes(k));
            struct table_stripe *stripe = table_stripe_of(&s->table, hash);
            taken = spin_trylock(&stripe->lock);
            if (taken) {
                table_remove(&s->table, stripe, hash, &k->entry);
                snapshots_unlink(s, k);
                table_unlock(stripe);
            }
        }
        spin_unlock(&s->order);
        if (taken)
            return k;
        spin_pause();
    }
}

/* Logs evictions, at most once a minute. */
static void snapshots_tell_dropped(struct snapshots *s)
{
    uint64_t now = clock_now_ns(), told = atomic_load_explicit(&s->told_ns, memory_order_relaxed);
    if (s->log == NULL || (told != 0 && now - told < SNAPSHOT_TOLD_S * UINT64_C(1000000000)) ||
        !atomic_compare_exchange_strong_explicit(&s->told_ns, &told, now, memory_order_relaxed, memory_order_relaxed))
        return;
    log_write(s->log, MESH_LOG_WARN, "snapshot memory limit reached; evicting oldest snapshots",
              log_number("dropped", (int64_t)atomic_load_explicit(&s->dropped, memory_order_relaxed)),
              log_number("kept", (int64_t)atomic_load_explicit(&s->count, memory_order_relaxed)),
              log_number("max_snapshot_bytes", (int64_t)s->max_bytes));
}

static void snapshots_keep_limit(struct snapshots *s)
{
    struct snapshot_kept *oldest;
    while (s->max_bytes != 0 && atomic_load_explicit(&s->bytes, memory_order_relaxed) > s->max_bytes &&
           (oldest = snapshots_take_oldest(s)) != NULL) {
        snapshots_count_out(s, oldest);
        snapshots_free(s, oldest);
        atomic_fetch_add_explicit(&s->dropped, 1, memory_order_relaxed);
        snapshots_tell_dropped(s);
    }
}

/* ---- Saving ---- */

static bool snapshots_same(const struct snapshot_kept *kept, const struct saved_state *left)
{
    return kept->epoch == left->version.epoch && kept->len == left->snapshot.len &&
           memcmp(kept->bytes + snapshots_key_bytes(kept), left->snapshot.data, kept->len) == 0;
}

/* Whether `state` replaces `old`. A local save (conflict NULL) needs at least the same epoch; an adopted state must win
 * the comparison of versions. */
static bool snapshots_gives_way(const struct snapshot_kept *old, const struct saved_state *left, bool *both)
{
    if (both == NULL)
        return old->epoch <= left->version.epoch;
    const struct saved_state there = snapshots_view(old);
    *both = old->changed != 0 && left->version.changed != 0 && !snapshots_same(old, left);
    return state_version_wins(&left->version, &there.version);
}

static int snapshots_put(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left, bool *both)
{
    struct flat_key flat;
    snapshots_flatten(s, key, &flat);
    int rc = snapshots_begin(s);
    struct snapshot_kept *fresh = rc == MESH_OK ? snapshots_copy_in(s, &flat, left) : NULL, *gone = fresh;
    if (fresh == NULL)
        return MESH_ENOMEM;
    fresh->came = both != NULL;
    if (s->max_bytes != 0 && snapshots_cost(s, fresh) > s->max_bytes) {
        snapshots_free(s, fresh);
        return MESH_ETOOBIG;
    }
    struct table_stripe *stripe = table_stripe_of(&s->table, flat.hash);
    table_lock(stripe);
    struct snapshot_kept *old = snapshots_find(stripe, &flat);
    rc = old == NULL || snapshots_gives_way(old, left, both) ? snapshots_add(s, stripe, flat.hash, fresh) : MESH_EMOVED;
    if (rc == MESH_OK) {
        gone = old;
        if (old != NULL)
            snapshots_remove(s, stripe, flat.hash, old);
    } else if (old != NULL && rc == MESH_EMOVED && left->awake) {
        snapshots_mark(s, old, true);
    }
    table_unlock(stripe);
    snapshots_free(s, gone);
    snapshots_keep_limit(s);
    return rc;
}

int snapshots_keep(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left)
{
    return snapshots_put(s, key, left, NULL);
}

int snapshots_adopt(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left, bool *both)
{
    *both = false;
    return snapshots_put(s, key, left, both);
}

/* ---- Lookup ---- */

/* Returns the key's entry with its stripe locked, or NULL with nothing locked. */
static struct snapshot_kept *snapshots_lock(struct snapshots *s, const mesh_store_key *key, struct flat_key *flat,
                                            struct table_stripe **stripe)
{
    if (snapshots_empty(s))
        return NULL;
    snapshots_flatten(s, key, flat);
    *stripe = table_stripe_of(&s->table, flat->hash);
    table_lock(*stripe);
    struct snapshot_kept *k = snapshots_find(*stripe, flat);
    if (k == NULL)
        table_unlock(*stripe);
    return k;
}

int snapshots_load(struct snapshots *s, const mesh_store_key *key, mesh_buf *out, uint32_t *changed)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    size_t room = out->cap;
    for (;;) {
        struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
        if (k == NULL)
            return MESH_ENOPROCESS;
        bool fits = k->len <= room; /* else allocate without the lock, and retry */
        room = k->len;
        if (fits) {
            mesh_buf_clear(out);
            mesh_buf_append(out, k->bytes + snapshots_key_bytes(k), k->len);
            *changed = k->changed;
            k->came = false;
        }
        table_unlock(stripe);
        if (fits)
            return MESH_OK;
        int rc = mesh_buf_reserve(out, room);
        if (rc != MESH_OK)
            return rc;
    }
}

bool snapshots_has_other(struct snapshots *s, const mesh_store_key *key, const struct saved_state *left)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    const struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
    if (k == NULL)
        return false;
    bool other = !snapshots_same(k, left);
    table_unlock(stripe);
    return other;
}

uint64_t snapshots_epoch_of(struct snapshots *s, const mesh_store_key *key, mesh_term snapshot)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    const struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
    if (k == NULL)
        return 0;
    const uint64_t epoch =
        snapshots_same(k, &(struct saved_state){.version.epoch = k->epoch, .snapshot = snapshot}) ? k->epoch : 0;
    table_unlock(stripe);
    return epoch;
}

void snapshots_restored(struct snapshots *s, const mesh_store_key *key)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    if (s->max_bytes == 0)
        return;
    struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
    if (k == NULL)
        return;
    spin_lock(&s->order);
    snapshots_unlink(s, k);
    snapshots_link(s, k, true);
    spin_unlock(&s->order);
    table_unlock(stripe);
}

/* ---- Removal ---- */

struct snapshot_kept *snapshots_take(struct snapshots *s, const mesh_store_key *key, struct saved_state *left)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
    if (k == NULL)
        return NULL;
    snapshots_remove(s, stripe, flat.hash, k);
    table_unlock(stripe);
    *left = snapshots_view(k);
    return k;
}

int snapshots_forget(struct snapshots *s, const mesh_store_key *key, uint64_t epoch)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
    if (k == NULL)
        return MESH_OK;
    bool newer = k->epoch > epoch;
    if (!newer)
        snapshots_remove(s, stripe, flat.hash, k);
    table_unlock(stripe);
    if (!newer)
        snapshots_free(s, k);
    return newer ? MESH_EMOVED : MESH_OK;
}

void snapshots_started(struct snapshots *s, const mesh_store_key *key, bool stays)
{
    struct flat_key flat;
    struct table_stripe *stripe;
    struct snapshot_kept *k = snapshots_lock(s, key, &flat, &stripe);
    if (k == NULL)
        return;
    const bool goes = k->awake && !stays;
    if (goes)
        snapshots_remove(s, stripe, flat.hash, k);
    else
        snapshots_mark(s, k, false);
    table_unlock(stripe);
    if (goes)
        snapshots_free(s, k);
}
