/* The in-memory snapshot store: its table, and the operations on one shard's snapshots. */
#include "actor/state/snapshots.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/call.h>
#include <mesh/node.h>

#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"

/* The number of stripes in the table. Like its shard, an id's stripe is its phash2 modulo the count. */
enum { SNAPSHOT_STRIPES = 4096, SNAPSHOT_STRIPE_BITS = 12 };

struct snapshot_entry {
    struct id_table_entry entry; /* must be first */
    uint32_t phash2;             /* the id's phash2, all 32 bits */
    uint64_t epoch;
    uint32_t changed; /* the time of the state's last change, in ticks */
    uint32_t len;     /* the length of the snapshot; 0 if the entry holds only the `awake` flag */
    uint16_t id_len;
    uint8_t capability_len, module_len;                         /* the lengths of the names, without their NULs */
    bool awake : 1, exact : 1, adopted : 1, has_checkpoint : 1; /* the flags of struct saved_state and its version */
    bool has_tail : 1;
    char bytes[]; /* the capability and the module, each with a NUL, the id, the term, and the tail with the ties */
};

/* The further fields of an entry that was made with ties or with the `awake` flag. It is not aligned. */
struct snapshot_tail {
    uint64_t wake_ns, ties_len;
};

static size_t snapshots_key_bytes(const struct snapshot_entry *k)
{
    return (size_t)k->capability_len + 1 + k->module_len + 1 + k->id_len;
}

static struct snapshot_tail snapshots_tail_of(const struct snapshot_entry *k)
{
    struct snapshot_tail tail = {0};
    if (k->has_tail)
        memcpy(&tail, k->bytes + snapshots_key_bytes(k) + k->len, sizeof tail);
    return tail;
}

/* Sets the time at which an awake entry's process starts. Does nothing to an entry without a tail. */
static void snapshots_set_wake(struct snapshot_entry *k, uint64_t wake_ns)
{
    if (k->has_tail)
        memcpy(k->bytes + snapshots_key_bytes(k) + k->len + offsetof(struct snapshot_tail, wake_ns), &wake_ns,
               sizeof wake_ns);
}

static mesh_bytes snapshots_ties_of(const struct snapshot_entry *k)
{
    const char *tail = k->bytes + snapshots_key_bytes(k) + k->len;
    return k->has_tail ? (mesh_bytes){tail + sizeof(struct snapshot_tail), snapshots_tail_of(k).ties_len}
                       : (mesh_bytes){0};
}

/* Returns the size of all that follows the key in an entry. */
static size_t snapshots_value_bytes(const struct snapshot_entry *k)
{
    return k->len + (k->has_tail ? sizeof(struct snapshot_tail) + snapshots_tail_of(k).ties_len : 0);
}

static mesh_store_key snapshots_key_of(const struct snapshot_entry *head, const char *bytes)
{
    const char *module = bytes + head->capability_len + 1;
    return (mesh_store_key){.capability = bytes, .module = module, .id = {module + head->module_len + 1, head->id_len}};
}

/* Capability, module and id as one byte string. It is unambiguous, because names contain no NUL. */
struct flat_key {
    char bytes[2 * 256 + 4096];
    size_t capability_len, module_len, id_len, len;
    uint32_t phash2;
    uint64_t hash;
};

/* ---- Entries ---- */

/* The size of an entry's allocation. snapshots_cost adds its share of the table. */
static size_t snapshots_bytes(size_t key_len, size_t len)
{
    return offsetof(struct snapshot_entry, bytes) + key_len + len;
}

static size_t snapshots_cost(const struct snapshot_entry *k)
{
    return snapshots_bytes(snapshots_key_bytes(k), snapshots_value_bytes(k)) + 2 * sizeof(uint64_t);
}

/* Hashes a key. The upper bits select the shard's stripe, and the rest is a keyed hash. */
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
    assert(flat->capability_len + 1 + flat->module_len + 1 + flat->id_len <= sizeof flat->bytes);
    char *module = flat->bytes + flat->capability_len + 1, *id = module + flat->module_len + 1;
    memcpy(flat->bytes, key->capability, flat->capability_len + 1);
    memcpy(module, key->module, flat->module_len + 1);
    memcpy(id, key->id.data, key->id.len);
    flat->len = (size_t)(id - flat->bytes) + key->id.len;
    flat->phash2 = phash2_binary(key->id);
    flat->hash = snapshots_hash(s, flat->phash2, flat->bytes, flat->len);
}

static struct snapshot_entry *snapshots_copy_in(struct snapshots *s, const struct flat_key *flat,
                                                const struct saved_state *state)
{
    const struct snapshot_tail tail = {state->wake_ns, state->ties.len};
    const size_t tail_bytes = state->awake || tail.ties_len > 0 ? sizeof tail + tail.ties_len : 0;
    size_t bytes = snapshots_bytes(flat->len, state->snapshot.len + tail_bytes);
    struct snapshot_entry *fresh = bytes <= SLAB_MAX_BYTES ? slab_get(&s->cells, NULL, bytes) : malloc(bytes);
    if (fresh == NULL)
        return NULL;
    fresh->phash2 = flat->phash2;
    fresh->epoch = state->version.epoch;
    fresh->changed = state->version.changed;
    fresh->len = (uint32_t)state->snapshot.len;
    fresh->id_len = (uint16_t)flat->id_len;
    fresh->capability_len = (uint8_t)flat->capability_len;
    fresh->module_len = (uint8_t)flat->module_len;
    fresh->awake = state->awake;
    fresh->has_checkpoint = state->has_checkpoint;
    fresh->exact = state->version.exact;
    memcpy(fresh->bytes, flat->bytes, flat->len);
    bytes_put((uint8_t *)fresh->bytes + flat->len, state->snapshot.data, state->snapshot.len);
    fresh->has_tail = tail_bytes > 0;
    if (fresh->has_tail) {
        uint8_t *at = (uint8_t *)fresh->bytes + flat->len + fresh->len;
        memcpy(at, &tail, sizeof tail);
        bytes_put(at + sizeof tail, state->ties.data, state->ties.len);
    }
    return fresh;
}

void snapshots_free(struct snapshots *s, struct snapshot_entry *taken)
{
    if (taken == NULL)
        return;
    size_t bytes = snapshots_bytes(snapshots_key_bytes(taken), snapshots_value_bytes(taken));
    if (bytes <= SLAB_MAX_BYTES)
        slab_put(&s->cells, NULL, taken, bytes);
    else
        free(taken);
}

struct saved_state snapshots_view(const struct snapshot_entry *k)
{
    if (k->len == 0)
        return (struct saved_state){.version.epoch = k->epoch, .ties = snapshots_ties_of(k), .awake = true};
    return (struct saved_state){.version = {.epoch = k->epoch, .changed = k->changed, .exact = k->exact},
                                .snapshot = {.data = (const uint8_t *)k->bytes + snapshots_key_bytes(k), .len = k->len},
                                .ties = snapshots_ties_of(k),
                                .awake = k->awake,
                                .has_checkpoint = k->has_checkpoint,
                                .adopted = k->adopted};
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
    for (size_t i = 0; s->created && i < SNAPSHOT_STRIPES; i++) {
        uint32_t cursor = 0;
        for (struct id_table_entry *e; (e = id_table_next(&s->table.stripes[i], &cursor)) != NULL;)
            snapshots_free(s, (struct snapshot_entry *)e);
    }
    if (s->created)
        id_table_fini(&s->table);
    slab_fini(&s->cells);
    slab_fini(&s->arrays);
}

/* Creates the table on first use. */
static int snapshots_ensure_table(struct snapshots *s)
{
    /* Acquire: pairs with the release below. */
    if (atomic_load_explicit(&s->created, memory_order_acquire))
        return MESH_OK;
    int rc = MESH_OK;
    spin_lock(&s->create_lock);
    if (!atomic_load_explicit(&s->created, memory_order_relaxed)) {
        rc = id_table_init(&s->table, SNAPSHOT_STRIPES, &s->arrays);
        atomic_store_explicit(&s->created, rc == MESH_OK, memory_order_release);
    }
    spin_unlock(&s->create_lock);
    return rc;
}

static bool snapshots_key_matches(const struct id_table_entry *entry, const void *key)
{
    const struct snapshot_entry *k = (const struct snapshot_entry *)entry;
    const struct flat_key *want = key;
    return snapshots_key_bytes(k) == want->len && memcmp(k->bytes, want->bytes, want->len) == 0;
}

/* Returns the key's entry, or NULL. The stripe's lock must be held. */
static struct snapshot_entry *snapshots_find(const struct id_table_stripe *stripe, const struct flat_key *flat)
{
    return (struct snapshot_entry *)id_table_find(stripe, flat->hash, snapshots_key_matches, flat);
}

/* ---- Insertion and removal; stripe lock held ---- */

static int snapshots_add(struct snapshots *s, struct id_table_stripe *stripe, uint64_t hash, struct snapshot_entry *k)
{
    int rc = id_table_insert(&s->table, stripe, hash, &k->entry);
    if (rc != MESH_OK)
        return rc;
    atomic_fetch_add_explicit(&s->bytes, snapshots_cost(k), memory_order_relaxed);
    atomic_fetch_add_explicit(&s->awake, k->awake, memory_order_relaxed);
    atomic_fetch_add_explicit(&s->tails, k->has_tail, memory_order_relaxed);
    atomic_fetch_add_explicit(&s->count, 1, memory_order_release);
    return MESH_OK;
}

static void snapshots_set_awake(struct snapshots *s, struct snapshot_entry *k, bool awake)
{
    if (awake && !k->awake)
        atomic_fetch_add_explicit(&s->awake, 1, memory_order_relaxed);
    if (!awake && k->awake)
        atomic_fetch_sub_explicit(&s->awake, 1, memory_order_relaxed);
    k->awake = awake;
}

static void snapshots_remove(struct snapshots *s, struct id_table_stripe *stripe, struct snapshot_entry *k)
{
    id_table_remove(&s->table, stripe, &k->entry);
    assert(atomic_load_explicit(&s->bytes, memory_order_relaxed) >= snapshots_cost(k));
    atomic_fetch_sub_explicit(&s->bytes, snapshots_cost(k), memory_order_relaxed);
    atomic_fetch_sub_explicit(&s->awake, k->awake, memory_order_relaxed);
    atomic_fetch_sub_explicit(&s->tails, k->has_tail, memory_order_relaxed);
    atomic_fetch_sub_explicit(&s->count, 1, memory_order_release);
}

/* ---- Saving ---- */

static bool snapshots_same(const struct snapshot_entry *entry, const struct saved_state *state)
{
    return entry->epoch == state->version.epoch && entry->len == state->snapshot.len &&
           memcmp(entry->bytes + snapshots_key_bytes(entry), state->snapshot.data, entry->len) == 0;
}

/* Whether `state` replaces `old`. A local save (conflict is NULL) needs at least the same epoch. A peer's state must
 * win the comparison of versions. An entry with only the `awake` flag loses to any snapshot. */
static bool snapshots_is_replaced(const struct snapshot_entry *old, const struct saved_state *state, bool *conflict)
{
    if (old->len == 0 || saved_is_beacon(state))
        return old->len == 0;
    if (conflict == NULL)
        return old->epoch <= state->version.epoch;
    const struct saved_state present = snapshots_view(old);
    *conflict = old->changed != 0 && state->version.changed != 0 && !snapshots_same(old, state);
    return state_version_wins(&state->version, &present.version);
}

static int snapshots_put(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state,
                         bool *conflict, struct snapshot_entry **replaced)
{
    struct flat_key flat;
    snapshots_flatten(s, key, &flat);
    int rc = snapshots_ensure_table(s);
    struct snapshot_entry *fresh = rc == MESH_OK ? snapshots_copy_in(s, &flat, state) : NULL, *unused = fresh;
    if (fresh == NULL)
        return MESH_ENOMEM;
    fresh->adopted = conflict != NULL;
    struct id_table_stripe *stripe = id_table_stripe_of(&s->table, flat.hash);
    id_table_lock(stripe);
    struct snapshot_entry *old = snapshots_find(stripe, &flat);
    if (old != NULL && old->awake && fresh->adopted && !fresh->awake) {
        fresh->awake = true;
        snapshots_set_wake(fresh, snapshots_tail_of(old).wake_ns);
    }
    rc = old == NULL || snapshots_is_replaced(old, state, conflict) ? snapshots_add(s, stripe, flat.hash, fresh)
                                                                    : MESH_EMOVED;
    if (rc == MESH_OK) {
        unused = old;
        if (old != NULL)
            snapshots_remove(s, stripe, old);
    } else if (old != NULL && rc == MESH_EMOVED && state->awake) {
        snapshots_set_awake(s, old, true);
        snapshots_set_wake(old, state->wake_ns);
    }
    id_table_unlock(stripe);
    if (rc == MESH_OK && replaced != NULL)
        *replaced = old;
    else
        snapshots_free(s, unused);
    return rc;
}

int snapshots_save(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state,
                   struct snapshot_entry **replaced)
{
    return snapshots_put(s, key, state, NULL, replaced);
}

int snapshots_adopt(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state, bool *conflict)
{
    *conflict = false;
    return snapshots_put(s, key, state, conflict, NULL);
}

/* ---- Lookup ---- */

/* Returns the key's entry with its stripe locked, or NULL with nothing locked. */
static struct snapshot_entry *snapshots_lock(struct snapshots *s, const mesh_store_key *key,
                                             struct id_table_stripe **stripe)
{
    struct flat_key flat;
    if (snapshots_empty(s))
        return NULL;
    snapshots_flatten(s, key, &flat);
    *stripe = id_table_stripe_of(&s->table, flat.hash);
    id_table_lock(*stripe);
    struct snapshot_entry *k = snapshots_find(*stripe, &flat);
    if (k == NULL)
        id_table_unlock(*stripe);
    return k;
}

/* Like snapshots_lock, but ignores an entry that has no snapshot, only the `awake` flag. */
static struct snapshot_entry *snapshots_lock_state(struct snapshots *s, const mesh_store_key *key,
                                                   struct id_table_stripe **stripe)
{
    struct snapshot_entry *k = snapshots_lock(s, key, stripe);
    if (k == NULL || k->len > 0)
        return k;
    id_table_unlock(*stripe);
    return NULL;
}

int snapshots_load(struct snapshots *s, const mesh_store_key *key, mesh_buf *out, uint32_t *changed)
{
    struct id_table_stripe *stripe;
    size_t capacity = out->cap;
    for (;;) {
        struct snapshot_entry *k = snapshots_lock_state(s, key, &stripe);
        if (k == NULL)
            return MESH_ENOPROCESS;
        bool fits = k->len <= capacity; /* if not, grow `out` without the lock, and retry */
        capacity = k->len;
        if (fits) {
            mesh_buf_clear(out);
            mesh_buf_append(out, k->bytes + snapshots_key_bytes(k), k->len);
        }
        if (fits && changed != NULL) {
            *changed = k->changed;
            k->adopted = false;
        }
        id_table_unlock(stripe);
        if (fits)
            return MESH_OK;
        int rc = mesh_buf_reserve(out, capacity);
        if (rc != MESH_OK)
            return rc;
    }
}

bool snapshots_has(struct snapshots *s, const mesh_store_key *key)
{
    struct id_table_stripe *stripe;
    if (snapshots_lock(s, key, &stripe) == NULL)
        return false;
    id_table_unlock(stripe);
    return true;
}

int snapshots_load_ties(struct snapshots *s, const mesh_store_key *key, mesh_buf *out)
{
    struct id_table_stripe *stripe;
    int rc = MESH_OK;
    /* Relaxed order is enough: the caller has seen the entry, or has got the message that the entry has caused. */
    while (rc == MESH_OK && atomic_load_explicit(&s->tails, memory_order_relaxed) > 0) {
        const struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
        if (k == NULL)
            break;
        const mesh_bytes ties = snapshots_ties_of(k);
        const bool fits = ties.len <= out->cap - out->len; /* if not, grow `out` without the lock, and retry */
        if (fits)
            rc = mesh_buf_append(out, ties.data, ties.len);
        id_table_unlock(stripe);
        if (fits)
            break;
        rc = mesh_buf_reserve(out, ties.len);
    }
    return rc;
}

bool snapshots_is_awake(struct snapshots *s, const mesh_store_key *key)
{
    struct id_table_stripe *stripe;
    const struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
    if (k == NULL)
        return false;
    const bool is_awake = k->awake;
    id_table_unlock(stripe);
    return is_awake;
}

bool snapshots_delay_awake(struct snapshots *s, const mesh_store_key *key, uint64_t wake_ns)
{
    struct id_table_stripe *stripe;
    struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
    if (k == NULL)
        return false;
    const bool is_delayed = k->awake && k->has_tail;
    snapshots_set_wake(k, wake_ns);
    id_table_unlock(stripe);
    return is_delayed;
}

bool snapshots_has_other(struct snapshots *s, const mesh_store_key *key, const struct saved_state *state)
{
    struct id_table_stripe *stripe;
    const struct snapshot_entry *k = snapshots_lock_state(s, key, &stripe);
    if (k == NULL)
        return false;
    bool other = !snapshots_same(k, state);
    id_table_unlock(stripe);
    return other;
}

bool snapshots_is_unmerged(struct snapshots *s, const mesh_store_key *key)
{
    struct id_table_stripe *stripe;
    const struct snapshot_entry *k = snapshots_lock_state(s, key, &stripe);
    if (k == NULL)
        return false;
    const bool unmerged = k->adopted && k->changed != STATE_UNCHANGED;
    id_table_unlock(stripe);
    return unmerged;
}

bool snapshots_has_checkpoint(struct snapshots *s, const mesh_store_key *key)
{
    struct id_table_stripe *stripe;
    const struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
    if (k == NULL)
        return false;
    const bool has_checkpoint = k->has_checkpoint;
    id_table_unlock(stripe);
    return has_checkpoint;
}

uint64_t snapshots_epoch_of(struct snapshots *s, const mesh_store_key *key, mesh_term snapshot)
{
    struct id_table_stripe *stripe;
    const struct snapshot_entry *k = snapshots_lock_state(s, key, &stripe);
    if (k == NULL)
        return 0;
    const uint64_t epoch =
        snapshots_same(k, &(struct saved_state){.version.epoch = k->epoch, .snapshot = snapshot}) ? k->epoch : 0;
    id_table_unlock(stripe);
    return epoch;
}

/* ---- Removal ---- */

struct snapshot_entry *snapshots_take(struct snapshots *s, const mesh_store_key *key, struct saved_state *state)
{
    struct id_table_stripe *stripe;
    struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
    if (k == NULL)
        return NULL;
    snapshots_remove(s, stripe, k);
    id_table_unlock(stripe);
    *state = snapshots_view(k);
    return k;
}

int snapshots_forget(struct snapshots *s, const mesh_store_key *key, uint64_t epoch)
{
    struct id_table_stripe *stripe;
    struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
    if (k == NULL)
        return MESH_OK;
    bool newer = k->epoch > epoch;
    if (!newer)
        snapshots_remove(s, stripe, k);
    id_table_unlock(stripe);
    if (!newer)
        snapshots_free(s, k);
    return newer ? MESH_EMOVED : MESH_OK;
}

bool snapshots_clear_awake(struct snapshots *s, const mesh_store_key *key)
{
    struct id_table_stripe *stripe;
    /* Relaxed order is enough: a process that the flag starts has got a message since the flag was counted. */
    if (atomic_load_explicit(&s->awake, memory_order_relaxed) == 0)
        return false;
    struct snapshot_entry *k = snapshots_lock(s, key, &stripe);
    if (k == NULL)
        return false;
    const bool was_awake = k->awake, deletes = k->len == 0;
    if (deletes)
        snapshots_remove(s, stripe, k);
    else
        snapshots_set_awake(s, k, false);
    id_table_unlock(stripe);
    if (deletes)
        snapshots_free(s, k);
    return was_awake;
}

void snapshots_list_prefix(struct snapshots *s, mesh_bytes prefix, size_t max, mesh_buf *keys)
{
    const size_t head = offsetof(struct snapshot_entry, bytes),
                 longest = head + (size_t)2 * MESH_NAME_SIZE + MESH_ID_MAX;
    if (snapshots_empty(s) || mesh_buf_reserve(keys, max * longest) != MESH_OK)
        return;
    for (size_t i = 0; i < SNAPSHOT_STRIPES && max > 0; i++) {
        struct id_table_stripe *stripe = &s->table.stripes[i];
        uint32_t cursor = 0;
        id_table_lock(stripe);
        for (const struct id_table_entry *e; max > 0 && (e = id_table_next(stripe, &cursor)) != NULL;) {
            const struct snapshot_entry *k = (const struct snapshot_entry *)e;
            const char *id = k->bytes + snapshots_key_bytes(k) - k->id_len;
            if (k->id_len < prefix.len || memcmp(id, prefix.data, prefix.len) != 0)
                continue;
            (void)mesh_buf_append(keys, k, head + snapshots_key_bytes(k)); /* cannot fail: the room is reserved */
            max--;
        }
        id_table_unlock(stripe);
    }
}

/* ---- The snapshots of one shard ---- */

/* Selects the entries of a shard, or else the beacons of all shards whose time has come. */
struct snapshots_query {
    const char *capability; /* the shard's capability; NULL to select the due beacons instead */
    uint32_t shard, shards;
    bool awake;               /* select only the shard's beacons that have no time */
    uint64_t now_ns, next_ns; /* next_ns is lowered to the time of any later beacon */
};

static bool snapshots_is_selected(const struct snapshot_entry *k, struct snapshots_query *q)
{
    const uint64_t wake_ns = k->awake ? snapshots_tail_of(k).wake_ns : 0;
    if (q->capability != NULL)
        return k->phash2 % q->shards == q->shard && (!q->awake || (k->awake && wake_ns == 0)) &&
               strcmp(k->bytes, q->capability) == 0;
    if (wake_ns > q->now_ns && wake_ns < q->next_ns)
        q->next_ns = wake_ns;
    return wake_ns != 0 && wake_ns <= q->now_ns;
}

/* Appends the keys of the selected entries in one stripe, each as the entry's header and key. The stripe is locked only
 * while they are copied. */
static void snapshots_list(struct id_table_stripe *stripe, struct snapshots_query *query, mesh_buf *keys)
{
    const size_t before = keys->len;
    size_t need = 0, capacity;
    do {
        capacity = need;
        need = 0;
        keys->len = before;
        if (mesh_buf_reserve(keys, capacity) != MESH_OK)
            return; /* out of memory; the entries that are not listed stay in the table */
        uint32_t cursor = 0;
        id_table_lock(stripe);
        for (struct id_table_entry *e; (e = id_table_next(stripe, &cursor)) != NULL;) {
            const struct snapshot_entry *k = (const struct snapshot_entry *)e;
            if (!snapshots_is_selected(k, query))
                continue;
            size_t bytes = offsetof(struct snapshot_entry, bytes) + snapshots_key_bytes(k);
            need += bytes;
            if (need <= capacity)
                mesh_buf_append(keys, k, bytes);
        }
        id_table_unlock(stripe);
    } while (need > capacity);
}

bool snapshots_next_key(const mesh_buf *keys, size_t *at, mesh_store_key *key)
{
    struct snapshot_entry head;
    if (*at >= keys->len)
        return false;
    const char *capability = (const char *)keys->data + *at + offsetof(struct snapshot_entry, bytes);
    memcpy(&head, keys->data + *at, offsetof(struct snapshot_entry, bytes));
    *at += offsetof(struct snapshot_entry, bytes) + snapshots_key_bytes(&head);
    assert(*at <= keys->len);
    *key = snapshots_key_of(&head, capability);
    return true;
}

static void snapshots_take_listed(struct snapshots *s, const mesh_buf *keys, const struct snapshots_visitor *taker)
{
    mesh_store_key key;
    for (size_t at = 0; snapshots_next_key(keys, &at, &key);) {
        struct saved_state state;
        struct snapshot_entry *k = taker->filter(taker->context, &key) ? snapshots_take(s, &key, &state) : NULL;
        if (k != NULL)
            taker->take(taker->context, &key, &state);
        snapshots_free(s, k);
    }
}

/* The distance between the stripes of one shard: the greatest common divisor of `shards` and SNAPSHOT_STRIPES. */
static uint32_t snapshots_stripe_step(uint32_t shards)
{
    return UINT32_C(1) << __builtin_ctz(shards | SNAPSHOT_STRIPES);
}

void snapshots_take_shard(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards,
                          const struct snapshots_visitor *taker)
{
    if (snapshots_empty(s))
        return;
    LOCAL_BUF(keys);
    uint32_t step = snapshots_stripe_step(shards);
    for (uint32_t stripe = shard % step; stripe < SNAPSHOT_STRIPES; stripe += step) {
        mesh_buf_clear(&keys);
        snapshots_list(&s->table.stripes[stripe], &(struct snapshots_query){capability, shard, shards, .awake = false},
                       &keys);
        snapshots_take_listed(s, &keys, taker);
    }
}

void snapshots_set_changed(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, uint32_t tick)
{
    uint32_t step = snapshots_stripe_step(shards);
    for (uint32_t i = shard % step; !snapshots_empty(s) && i < SNAPSHOT_STRIPES; i += step) {
        struct id_table_stripe *stripe = &s->table.stripes[i];
        uint32_t cursor = 0;
        id_table_lock(stripe);
        for (struct id_table_entry *e; (e = id_table_next(stripe, &cursor)) != NULL;) {
            struct snapshot_entry *k = (struct snapshot_entry *)e;
            if (k->changed != 0 && k->phash2 % shards == shard && strcmp(k->bytes, capability) == 0)
                k->changed = tick;
        }
        id_table_unlock(stripe);
    }
}

void snapshots_list_awake(struct snapshots *s, const char *capability, uint32_t shard, uint32_t shards, mesh_buf *keys)
{
    uint32_t step = snapshots_stripe_step(shards);
    for (uint32_t stripe = shard % step; !snapshots_empty(s) && stripe < SNAPSHOT_STRIPES; stripe += step)
        snapshots_list(&s->table.stripes[stripe], &(struct snapshots_query){capability, shard, shards, .awake = true},
                       keys);
}

uint64_t snapshots_list_due(struct snapshots *s, uint64_t now_ns, mesh_buf *keys)
{
    struct snapshots_query query = {.now_ns = now_ns, .next_ns = UINT64_MAX};
    const bool has_beacons = !snapshots_empty(s) && atomic_load_explicit(&s->awake, memory_order_relaxed) > 0;
    for (uint32_t stripe = 0; has_beacons && stripe < SNAPSHOT_STRIPES; stripe++)
        snapshots_list(&s->table.stripes[stripe], &query, keys);
    return query.next_ns;
}
