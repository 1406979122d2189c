/* Migrating snapshots (process states in transit between nodes): conversion to and from a process's key and state. */
#include <assert.h>

#include "cluster/shards/migration.h"

#include <string.h>

#include "base/util/bytes.h"

enum { MIGRATION_COST = 64 }; /* overhead per snapshot, in bytes */

struct migration *migration_create(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                                   const struct cluster_state *state)
{
    const mesh_bytes snapshot = state->snapshot;
    struct migration *p = must_calloc(1, sizeof *p + key->module.len + key->id.len + snapshot.len + state->ties.len);
    p->cap = cap;
    p->shard = key->shard;
    p->epoch = state->epoch;
    p->changed_ms =
        state->age_ms >= CLUSTER_UNCHANGED ? MIGRATION_UNCHANGED : (int64_t)c->now_ms - (int64_t)state->age_ms;
    p->module_len = (uint32_t)key->module.len;
    p->id_len = (uint32_t)key->id.len;
    p->snapshot_len = (uint32_t)snapshot.len;
    p->ties_len = (uint32_t)state->ties.len;
    p->awake = state->awake;
    p->stateless = state->stateless;
    p->exact = state->exact;
    p->deleted = state->deleted;
    p->has_checkpoint = state->has_checkpoint;
    memcpy(p->bytes, key->module.data, key->module.len);
    memcpy(p->bytes + p->module_len, key->id.data, key->id.len);
    bytes_put(p->bytes + p->module_len + p->id_len, snapshot.data, snapshot.len);
    bytes_put(p->bytes + p->module_len + p->id_len + p->snapshot_len, state->ties.data, state->ties.len);
    return p;
}

struct cluster_key migration_key(const struct migration *p)
{
    assert(!p->is_grant);
    return (struct cluster_key){
        capability_name(p->cap), {p->bytes, p->module_len}, {p->bytes + p->module_len, p->id_len}, p->shard};
}

struct cluster_state migration_state(const struct cluster *c, const struct migration *p)
{
    return (struct cluster_state){.epoch = p->epoch,
                                  .age_ms = p->changed_ms == MIGRATION_UNCHANGED
                                                ? CLUSTER_UNCHANGED
                                                : (uint64_t)((int64_t)c->now_ms - p->changed_ms),
                                  .snapshot = {p->bytes + p->module_len + p->id_len, p->snapshot_len},
                                  .ties = {p->bytes + p->module_len + p->id_len + p->snapshot_len, p->ties_len},
                                  .awake = p->awake,
                                  .stateless = p->stateless,
                                  .exact = p->exact,
                                  .deleted = p->deleted,
                                  .has_checkpoint = p->has_checkpoint};
}

size_t migration_cost(const struct migration *p)
{
    return MIGRATION_COST + (size_t)p->module_len + p->id_len + p->snapshot_len + p->ties_len;
}

void migration_outdate(const struct cluster *c, struct migration *p)
{
    if (!p->is_grant && p->changed_ms != MIGRATION_UNCHANGED && p->shard < p->cap->record_count &&
        !(p->cap->records[p->shard].flags & SHARD_MIXED))
        p->changed_ms = (int64_t)c->now_ms - CLUSTER_ANCIENT;
}
