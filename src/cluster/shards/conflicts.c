/* Conflicting snapshots, queued until their process can merge them with its module's `conflict` callback.
 *
 * Two states of a process can reach a node where the process cannot run: the shard is still being claimed or was just
 * released, or the process is busy elsewhere. The runtime stores one state per process, so the other waits here. It is
 * delivered as soon as the process can run, or moves on with the shard. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/log/limits.h"
#include "cluster/shards/migration.h"
#include "cluster/shards/state.h"

enum { CONFLICTS_MAX_BYTES = 64 << 20 }; /* the most bytes of queued snapshots for each capability */
enum { CONFLICTS_RETRY_MS = 1000 };

bool cluster_queue_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap == NULL || cap->record_count != cap->own.shards || key->shard >= cap->record_count)
        return false;
    if (cap->conflicts == NULL)
        cap->conflicts = must_calloc(1, sizeof *cap->conflicts + cap->record_count * sizeof(struct migration *));
    if (cap->conflicts->bytes >= CONFLICTS_MAX_BYTES) {
        limit_reached(c->config.limits, LIMIT_CONFLICT_BYTES);
        return false;
    }
    struct migration *p = migration_create(c, cap, key, state);
    p->next = cap->conflicts->of_shard[key->shard];
    cap->conflicts->of_shard[key->shard] = p;
    cap->conflicts->bytes += migration_cost(p);
    duplicates_forget(cap, key, state, NO_MEMBER); /* else delivery would drop it as a duplicate */
    handoff_flag_orphans(cap, key->shard);
    c->dirty = true;
    return true;
}

bool cluster_delay_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    if (!cluster_queue_conflict(c, key, state))
        return false;
    capability_find(c, key->capability)->conflicts->of_shard[key->shard]->due_ms = c->now_ms + CONFLICTS_RETRY_MS;
    return true;
}

void cluster_requeue_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap != NULL && !cluster_queue_conflict(c, key, state))
        handoff_store(c, cap, SELF, key, state);
}

static void conflicts_drop(struct conflicts *conflicts, struct migration **at)
{
    struct migration *p = *at;
    *at = p->next;
    assert(conflicts->bytes >= migration_cost(p));
    conflicts->bytes -= migration_cost(p);
    free(p);
}

static void conflicts_deliver(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    for (struct migration **at = &cap->conflicts->of_shard[shard]; *at != NULL;) {
        const struct cluster_key key = migration_key(*at);
        const struct cluster_state state = migration_state(c, *at);
        const bool is_early = c->now_ms < (*at)->due_ms;
        if (is_early)
            wake_by(c, (*at)->due_ms);
        if (is_early || busy_source(cap, &key) != NO_MEMBER) {
            at = &(*at)->next;
            continue;
        }
        handoff_accept(c, cap, SELF, &key, &state, false);
        conflicts_drop(cap->conflicts, at);
    }
}

void conflicts_run(struct cluster *c, struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->conflicts != NULL && s < cap->record_count; s++)
        if (cap->records[s].state == SHARD_HELD)
            conflicts_deliver(c, cap, s);
    if (cap->conflicts != NULL && cap->conflicts->bytes == 0)
        conflicts_fini(cap);
}

void conflicts_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    const uint16_t to = cap->records[shard].promise;
    assert(cap->records[shard].state == SHARD_RELEASING);
    if (cap->conflicts == NULL)
        return;
    for (struct migration **at = &cap->conflicts->of_shard[shard]; *at != NULL;) {
        const struct cluster_key key = migration_key(*at);
        const struct cluster_state state = migration_state(c, *at);
        orphans_copy(c, cap, &key, &state);
        if (is_ready(c, to)) {
            handoff_add(c, cap, &key, &state, to);
            conflicts_drop(cap->conflicts, at);
        } else {
            handoff_flag_orphans(cap, shard);
            at = &(*at)->next;
        }
    }
}

void conflicts_outdate(const struct cluster *c, struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->conflicts != NULL && s < cap->record_count; s++)
        for (struct migration *p = cap->conflicts->of_shard[s]; p != NULL; p = p->next)
            migration_outdate(c, p);
}

void conflicts_flush(struct cluster *c, struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->conflicts != NULL && s < cap->record_count; s++)
        for (const struct migration *p = cap->conflicts->of_shard[s]; p != NULL; p = p->next) {
            const struct cluster_key key = migration_key(p);
            const struct cluster_state state = migration_state(c, p);
            action_snapshot(c, CLUSTER_ADOPT, SELF, &key, &state);
        }
    conflicts_fini(cap);
}

bool cluster_has_conflicts(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (c->capabilities[i]->conflicts != NULL && c->capabilities[i]->conflicts->bytes > 0)
            return true;
    return false;
}

void conflicts_fini(struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->conflicts != NULL && s < cap->record_count; s++)
        while (cap->conflicts->of_shard[s] != NULL)
            conflicts_drop(cap->conflicts, &cap->conflicts->of_shard[s]);
    assert(cap->conflicts == NULL || cap->conflicts->bytes == 0);
    free(cap->conflicts);
    cap->conflicts = NULL;
}
