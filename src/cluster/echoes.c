/* States that have come to this node, and may come again.
 *
 * A process that was inside a handler while its shard moved on twice is named by the node where it runs, and by those
 * that have passed its shard on. Each of them sends what it leaves, at the same moment, but by ways of different
 * lengths. By the second time the process may have gone on here, and its own past would look like the state of another.
 *
 * So what has come of such a process is remembered for a while, by the epoch under which it ran: it runs under another
 * one wherever it goes on. Nodes that are apart may take the same epoch, so a hash of the snapshot goes with it. A
 * state that leaves this node as it came may be sent back, and is forgotten.
 *
 * That would not do where the state was passed on at once. There each node that still owes a copy is remembered: what
 * comes from it next is that copy, and what others send back is not. */
#include <stdlib.h>
#include <string.h>

#include "base/siphash.h"
#include "cluster/state.h"

enum {
    ECHO_ROOM = 1024, /* of one bucket: the oldest make room */
    ECHO_TIMES = 5,   /* claim_ms: a way that takes longer has ended */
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

/* Epoch 0, from a peer: the copy that it owes does not come, whichever that is. */
static bool echo_is(const struct echo *e, const struct cluster_key *key, const struct cluster_state *state,
                    uint16_t from)
{
    if (e->from != from || !echo_is_of(e, key))
        return false;
    if (from != NOBODY)
        return e->epoch == state->epoch || state->epoch == 0;
    return e->epoch == state->epoch && e->hash == echo_hash(state->snapshot);
}

/* The link to this one, or to the end of its chain; NULL: there are none. */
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
