/* Duplicate filter for migrating snapshots.
 *
 * If a shard moves twice while a process is inside a handler, its snapshot can arrive by two routes. The process may
 * have resumed here before the second copy arrives, which would then look like a conflicting version.
 *
 * Received snapshots are therefore remembered for a while by their epoch, which changes wherever the process resumes,
 * and by their hash, because partitioned nodes may choose the same epoch. A snapshot that leaves unchanged may
 * legitimately return, so its entry is removed. For a snapshot that was forwarded at once, the filter instead records
 * each peer that still owes a copy, and drops only that peer's next one. */
#include <stdlib.h>
#include <string.h>

#include "base/siphash.h"
#include "cluster/state.h"

enum {
    ECHO_ROOM = 1024, /* entries per bucket; the oldest is evicted */
    ECHO_TIMES = 5,   /* lifetime of an entry, in units of claim_ms */
};

static bool echo_is_of(const struct echo *e, const struct cluster_key *key)
{
    return e->shard == key->shard && e->module_len == key->module.len && e->id_len == key->id.len &&
           memcmp(e->bytes, key->module.data, key->module.len) == 0 &&
           memcmp(e->bytes + e->module_len, key->id.data, key->id.len) == 0;
}

static uint64_t echo_hash(mesh_bytes snapshot)
{
    return snapshot.len > 0 ? siphash13((struct siphash_key){0, 0}, snapshot.data, snapshot.len) : 0;
}

/* A peer's cancellation (epoch 0) matches any copy that it owes. */
static bool echo_is(const struct echo *e, const struct cluster_key *key, const struct cluster_state *state,
                    uint16_t from)
{
    if (e->from != from || !echo_is_of(e, key))
        return false;
    if (from != NOBODY)
        return e->epoch == state->epoch || state->epoch == 0;
    return e->epoch == state->epoch && e->hash == echo_hash(state->snapshot);
}

/* Returns the link to the entry, or its chain's final NULL link; NULL if the filter is not allocated. */
static struct echo **echo_place(const struct cluster_cap *cap, const struct cluster_key *key,
                                const struct cluster_state *state, uint16_t from)
{
    if (cap->echoes == NULL)
        return NULL;
    struct echo **at = &cap->echoes->first[key->shard % ECHO_BUCKETS];
    while (*at != NULL && !echo_is(*at, key, state, from))
        at = &(*at)->next;
    return at;
}

static void echo_drop(struct echoes *echoes, struct echo **at)
{
    struct echo *gone = *at;
    echoes->count[gone->shard % ECHO_BUCKETS]--;
    *at = gone->next;
    free(gone);
}

bool echoes_has(const struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state)
{
    struct echo **at = echo_place(cap, key, state, NOBODY);
    return at != NULL && *at != NULL;
}

uint64_t echoes_epoch(const struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state)
{
    const struct echo *e = cap->echoes != NULL ? cap->echoes->first[key->shard % ECHO_BUCKETS] : NULL;
    for (; e != NULL; e = e->next)
        if (e->from == NOBODY && e->epoch < state->epoch && echo_is_of(e, key) && e->hash == echo_hash(state->snapshot))
            return e->epoch;
    return state->epoch;
}

void echoes_add(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                const struct cluster_state *state, uint16_t from)
{
    if (cap->echoes == NULL)
        cap->echoes = must_calloc(1, sizeof *cap->echoes);
    const uint32_t bucket = key->shard % ECHO_BUCKETS;
    struct echo **first = &cap->echoes->first[bucket];
    while (*first != NULL && ((*first)->until_ms <= c->now_ms || cap->echoes->count[bucket] == ECHO_ROOM))
        echo_drop(cap->echoes, first);
    struct echo **at = echo_place(cap, key, state, from);
    if (*at != NULL)
        return;
    struct echo *e = *at = must_calloc(1, sizeof *e + key->module.len + key->id.len);
    e->epoch = state->epoch;
    e->hash = echo_hash(state->snapshot);
    e->from = from;
    e->until_ms = c->now_ms + ECHO_TIMES * (uint64_t)c->config.claim_ms;
    e->shard = key->shard;
    e->module_len = (uint32_t)key->module.len;
    e->id_len = (uint32_t)key->id.len;
    memcpy(e->bytes, key->module.data, key->module.len);
    memcpy(e->bytes + e->module_len, key->id.data, key->id.len);
    cap->echoes->count[bucket]++;
}

bool echoes_forget(struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state,
                   uint16_t from)
{
    struct echo **at = echo_place(cap, key, state, from);
    const bool there = at != NULL && *at != NULL;
    if (there)
        echo_drop(cap->echoes, at);
    return there;
}

void echoes_link_down(struct cluster_cap *cap, uint16_t slot)
{
    for (size_t i = 0; cap->echoes != NULL && i < ECHO_BUCKETS; i++)
        for (struct echo **at = &cap->echoes->first[i]; *at != NULL;) {
            if ((*at)->from == slot)
                echo_drop(cap->echoes, at);
            else
                at = &(*at)->next;
        }
}

void echoes_fini(struct cluster_cap *cap)
{
    for (size_t i = 0; cap->echoes != NULL && i < ECHO_BUCKETS; i++)
        while (cap->echoes->first[i] != NULL)
            echo_drop(cap->echoes, &cap->echoes->first[i]);
    free(cap->echoes);
}
