/* Duplicate filter for migrating snapshots.
 *
 * If a shard moves twice while a process is inside a handler, its snapshot can arrive by two routes. The process may
 * have resumed here before the second copy arrives, which would then look like a conflicting version.
 *
 * Received snapshots are therefore remembered for a while by their epoch, which changes wherever the process resumes,
 * and by their hash, because partitioned nodes may choose the same epoch. A snapshot that leaves unchanged may
 * legitimately return, so its entry is removed. For a snapshot that was forwarded at once, the filter instead records
 * each peer that still owes a copy, and drops only that peer's next one. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/siphash.h"
#include "cluster/shards/state.h"

enum {
    DUPLICATE_BUCKET_MAX = 1024, /* entries per bucket; the oldest is evicted */
    DUPLICATE_LIFETIME = 5,      /* lifetime of an entry, in units of claim_ms */
};

static bool duplicate_has_key(const struct duplicate *e, const struct cluster_key *key)
{
    return e->shard == key->shard && e->module_len == key->module.len && e->id_len == key->id.len &&
           memcmp(e->bytes, key->module.data, key->module.len) == 0 &&
           memcmp(e->bytes + e->module_len, key->id.data, key->id.len) == 0;
}

static uint64_t duplicate_hash(mesh_bytes snapshot)
{
    return snapshot.len > 0 ? siphash13((struct siphash_key){0, 0}, snapshot.data, snapshot.len) : 0;
}

/* Returns whether a filter entry matches this snapshot. A cancellation (epoch 0) matches any entry for its sender. */
static bool duplicate_matches(const struct duplicate *e, const struct cluster_key *key,
                              const struct cluster_state *state, uint16_t from)
{
    if (e->from != from || !duplicate_has_key(e, key))
        return false;
    if (from != NO_MEMBER)
        return e->epoch == state->epoch || state->epoch == 0;
    return e->epoch == state->epoch && e->hash == duplicate_hash(state->snapshot);
}

/* Looks up an entry. Returns the hash chain's pointer to it (*result is NULL if absent), or NULL without a filter. */
static struct duplicate **duplicate_find(const struct cluster_cap *cap, const struct cluster_key *key,
                                         const struct cluster_state *state, uint16_t from)
{
    if (cap->duplicates == NULL)
        return NULL;
    struct duplicate **at = &cap->duplicates->first[key->shard % DUPLICATE_BUCKETS];
    while (*at != NULL && !duplicate_matches(*at, key, state, from))
        at = &(*at)->next;
    return at;
}

static void duplicate_drop(struct duplicates *duplicates, struct duplicate **at)
{
    struct duplicate *gone = *at;
    assert(duplicates->count[gone->shard % DUPLICATE_BUCKETS] > 0);
    duplicates->count[gone->shard % DUPLICATE_BUCKETS]--;
    *at = gone->next;
    free(gone);
}

bool duplicates_has(const struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state)
{
    struct duplicate **at = duplicate_find(cap, key, state, NO_MEMBER);
    return at != NULL && *at != NULL;
}

uint64_t duplicates_epoch(const struct cluster_cap *cap, const struct cluster_key *key,
                          const struct cluster_state *state)
{
    const struct duplicate *e = cap->duplicates != NULL ? cap->duplicates->first[key->shard % DUPLICATE_BUCKETS] : NULL;
    for (; e != NULL; e = e->next)
        if (e->from == NO_MEMBER && e->epoch < state->epoch && duplicate_has_key(e, key) &&
            e->hash == duplicate_hash(state->snapshot))
            return e->epoch;
    return state->epoch;
}

void duplicates_add(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                    const struct cluster_state *state, uint16_t from)
{
    if (cap->duplicates == NULL)
        cap->duplicates = must_calloc(1, sizeof *cap->duplicates);
    const uint32_t bucket = key->shard % DUPLICATE_BUCKETS;
    struct duplicate **first = &cap->duplicates->first[bucket];
    while (*first != NULL &&
           ((*first)->until_ms <= c->now_ms || cap->duplicates->count[bucket] == DUPLICATE_BUCKET_MAX))
        duplicate_drop(cap->duplicates, first);
    struct duplicate **at = duplicate_find(cap, key, state, from);
    if (*at != NULL)
        return;
    struct duplicate *e = *at = must_calloc(1, sizeof *e + key->module.len + key->id.len);
    e->epoch = state->epoch;
    e->hash = duplicate_hash(state->snapshot);
    e->from = from;
    e->until_ms = c->now_ms + DUPLICATE_LIFETIME * (uint64_t)c->config.claim_ms;
    e->shard = key->shard;
    e->module_len = (uint32_t)key->module.len;
    e->id_len = (uint32_t)key->id.len;
    memcpy(e->bytes, key->module.data, key->module.len);
    memcpy(e->bytes + e->module_len, key->id.data, key->id.len);
    cap->duplicates->count[bucket]++;
}

bool duplicates_forget(struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state,
                       uint16_t from)
{
    struct duplicate **at = duplicate_find(cap, key, state, from);
    const bool there = at != NULL && *at != NULL;
    if (there)
        duplicate_drop(cap->duplicates, at);
    return there;
}

void duplicates_link_down(struct cluster_cap *cap, uint16_t slot)
{
    for (size_t i = 0; cap->duplicates != NULL && i < DUPLICATE_BUCKETS; i++)
        for (struct duplicate **at = &cap->duplicates->first[i]; *at != NULL;) {
            if ((*at)->from == slot)
                duplicate_drop(cap->duplicates, at);
            else
                at = &(*at)->next;
        }
}

void duplicates_fini(struct cluster_cap *cap)
{
    for (size_t i = 0; cap->duplicates != NULL && i < DUPLICATE_BUCKETS; i++)
        while (cap->duplicates->first[i] != NULL)
            duplicate_drop(cap->duplicates, &cap->duplicates->first[i]);
    free(cap->duplicates);
}
