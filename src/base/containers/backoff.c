/* Restart back-off: counts the crashes of each process id, and delays the next start of one that keeps crashing. */
#include "base/containers/backoff.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/durations.h"
#include "base/util/retry_policy.h"

void backoff_init(struct backoff *b, struct siphash_key key)
{
    *b = (struct backoff){.key = key};
    b->entries = must_calloc(BACKOFF_ENTRIES, sizeof *b->entries);
    b->culprit_ids = must_calloc(BACKOFF_CULPRITS, sizeof *b->culprit_ids);
}

void backoff_fini(struct backoff *b)
{
    free(b->culprit_ids);
    free(b->entries);
}

static uint64_t backoff_hash_of(const struct backoff *b, uint32_t class_index, mesh_bytes id)
{
    struct siphash_key key = b->key;
    key.k1 ^= class_index;
    return siphash13(key, id.data, id.len) | 1; /* never 0, which marks an unused entry */
}

/* Returns the entry with this hash or, if there is none, the oldest of its set. The caller holds the lock. */
static struct backoff_entry *backoff_find(struct backoff *b, uint64_t hash)
{
    struct backoff_entry *set = &b->entries[(hash >> 1) % (BACKOFF_ENTRIES / BACKOFF_WAYS) * BACKOFF_WAYS], *e = set;
    for (int i = 1; i < BACKOFF_WAYS && e->hash != hash; i++)
        if (set[i].hash == hash || set[i].last_ns < e->last_ns)
            e = &set[i];
    return e;
}

/* Records a crash in the list of ids that crashed recently. A new id takes the first unused entry, or evicts the
 * oldest. The caller holds the lock. */
static void backoff_record_culprit(struct backoff *b, uint64_t hash, uint32_t class_index, mesh_bytes id,
                                   uint64_t now_ns)
{
    struct backoff_culprit *all = b->culprits;
    size_t at = 0;
    for (size_t i = 1; i < BACKOFF_CULPRITS && all[at].hash != hash; i++)
        if (all[i].hash == hash || all[i].last_ns < all[at].last_ns)
            at = i;
    if (all[at].hash != hash) {
        all[at] = (struct backoff_culprit){.hash = hash, .class_index = class_index, .id_len = id.len};
        memcpy(b->culprit_ids[at], id.data, id.len);
    }
    all[at].crashes++;
    all[at].last_ns = now_ns;
}

bool backoff_culprit_at(struct backoff *b, size_t index, struct backoff_culprit *culprit, char id[MESH_ID_MAX])
{
    spin_lock(&b->lock);
    const bool used = index < BACKOFF_CULPRITS && b->culprits[index].crashes > 0;
    if (used) {
        *culprit = b->culprits[index];
        memcpy(id, b->culprit_ids[index], culprit->id_len);
    }
    spin_unlock(&b->lock);
    return used;
}

static uint64_t backoff_delay_of(const struct backoff_entry *e)
{
    static const struct retry_policy retry = {.first_ms = BACKOFF_FIRST_NS / NS_PER_MS,
                                              .max_ms = BACKOFF_MAX_NS / NS_PER_MS};
    return e->crashes > BACKOFF_FREE ? retry_delay_ms(&retry, e->crashes - BACKOFF_FREE, 0) * NS_PER_MS : 0;
}

/* Counts a crash of an id. max_crashes caps the count of consecutive crashes, and thus the delay. */
static void backoff_count(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns, uint32_t max_crashes)
{
    uint64_t hash = backoff_hash_of(b, class_index, id);
    spin_lock(&b->lock);
    struct backoff_entry *e = backoff_find(b, hash);
    if (e->hash != hash)
        *e = (struct backoff_entry){.hash = hash, .class_index = class_index};
    /* If the previous crash was more than `window` ago, the count starts again at 1. One worker's clock can lag behind
     * another's by the duration of a handler, so now_ns is raised to at least the time of the previous crash. */
    uint64_t window = BACKOFF_WINDOW_NS + (e->crashes > BACKOFF_FREE ? BACKOFF_MAX_NS : 0);
    if (now_ns < e->last_ns)
        now_ns = e->last_ns;
    e->crashes = now_ns - e->last_ns > window ? 1 : e->crashes + 1;
    e->crashes = e->crashes < max_crashes ? e->crashes : max_crashes;
    e->last_ns = now_ns;
    const uint64_t until_ns = now_ns + backoff_delay_of(e);
    if (until_ns > atomic_load_explicit(&b->until_ns, memory_order_relaxed))
        atomic_store_explicit(&b->until_ns, until_ns, memory_order_relaxed);
    backoff_record_culprit(b, hash, class_index, id, now_ns);
    spin_unlock(&b->lock);
    atomic_fetch_add_explicit(&b->noted, 1, memory_order_relaxed);
}

void backoff_note(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns)
{
    backoff_count(b, class_index, id, now_ns, UINT32_MAX);
}

void backoff_note_unloaded(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns)
{
    backoff_count(b, class_index, id, now_ns, BACKOFF_FREE + 2); /* caps the delay at twice the first one */
}

bool backoff_refuses(struct backoff *b, uint32_t class_index, mesh_bytes id, uint64_t now_ns)
{
    if (now_ns >= atomic_load_explicit(&b->until_ns, memory_order_relaxed))
        return false;
    uint64_t hash = backoff_hash_of(b, class_index, id);
    spin_lock(&b->lock);
    const struct backoff_entry *e = backoff_find(b, hash);
    /* The first BACKOFF_FREE crashes must never refuse a start, even if now_ns lags behind last_ns. */
    const bool refuses = e->hash == hash && e->crashes > BACKOFF_FREE && now_ns < e->last_ns + backoff_delay_of(e);
    spin_unlock(&b->lock);
    return refuses;
}

void backoff_forget(struct backoff *b, uint32_t class_index, mesh_bytes id)
{
    uint64_t hash = backoff_hash_of(b, class_index, id);
    spin_lock(&b->lock);
    struct backoff_entry *e = backoff_find(b, hash);
    if (e->hash == hash)
        *e = (struct backoff_entry){0};
    spin_unlock(&b->lock);
}

void backoff_forget_class(struct backoff *b, uint32_t class_index)
{
    if (atomic_load_explicit(&b->noted, memory_order_relaxed) == 0)
        return;
    spin_lock(&b->lock);
    for (size_t i = 0; i < BACKOFF_ENTRIES; i++)
        if (b->entries[i].hash != 0 && b->entries[i].class_index == class_index)
            b->entries[i] = (struct backoff_entry){0};
    size_t kept = 0; /* the used entries of `culprits` must stay at the front of the array */
    for (size_t i = 0; i < BACKOFF_CULPRITS; i++)
        if (b->culprits[i].crashes > 0 && b->culprits[i].class_index != class_index) {
            memmove(b->culprit_ids[kept], b->culprit_ids[i], b->culprits[i].id_len);
            b->culprits[kept++] = b->culprits[i];
        }
    memset(b->culprits + kept, 0, (BACKOFF_CULPRITS - kept) * sizeof *b->culprits);
    spin_unlock(&b->lock);
}
