/* Operations on a whole shard: controls whether processes may start in it, and sends requests to all of them. */
#include "actor/runtime/routing/shard.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

enum { SHARD_CHUNK = 8 };

/* Returns the unaligned address at which an `.awake` process keeps its start time. Written under the shard's lock. */
static char *shard_start_tick(struct actor *a)
{
    return actor_id(a) - a->class->state_ops->extra_bytes - sizeof(uint32_t);
}

void shard_note_start(struct actor *a)
{
    if (!a->class->module->ops.awake)
        return;
    const uint32_t tick = tick_now();
    struct local_shard *local = actor_shard(a);
    spin_lock(&local->lock);
    memcpy(shard_start_tick(a), &tick, sizeof tick);
    spin_unlock(&local->lock);
}

bool shard_has_just_started(struct actor *a)
{
    return memcmp(shard_start_tick(a), &(uint32_t){tick_now()}, sizeof(uint32_t)) == 0;
}

uint32_t shard_idle_since(struct actor *a, uint32_t last_use)
{
    uint32_t started = 0;
    if (last_use == SHARD_USE_OUTDATED)
        last_use = atomic_load_explicit(&a->class->capability->outdated_tick, memory_order_relaxed);
    if (a->class->module->ops.awake)
        memcpy(&started, shard_start_tick(a), sizeof started);
    return started > last_use ? started : last_use;
}

/* Reads up to SHARD_CHUNK processes below *place. Scans run backwards so that they miss no process: when a process ends
 * between two chunks, the last entry of the list takes its place. */
static uint32_t shard_read_members(struct capability *cap, uint32_t shard, uint32_t *place, struct shard_member *seen)
{
    uint32_t n = 0;
    struct local_shard *local = shard_lock(cap, shard);
    if (*place > local->count)
        *place = local->count;
    for (; *place > 0 && n < SHARD_CHUNK; n++) {
        struct actor *a = local->actors[--*place];
        seen[n].number = actor_number(a);
        seen[n].last_use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        seen[n].busy = atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE;
        seen[n].idle_since = seen[n].busy ? 0 : shard_idle_since(a, seen[n].last_use);
        seen[n].has_deferred = actor_has_deferred(a);
        seen[n].has_clients = actor_has_clients(a);
        seen[n].has_transfers = actor_has_transfers(a);
    }
    spin_unlock(&local->lock);
    return n;
}

/* Sets ACTOR_COMPARES on the processes whose kind of state can compare. The caller holds the shard's lock. */
static void shard_mark_for_comparison(struct local_shard *local)
{
    for (uint32_t i = 0; i < local->count; i++)
        if (local->actors[i]->class->state_ops->compare != NULL)
            atomic_fetch_or_explicit(&local->actors[i]->flags, ACTOR_COMPARES, memory_order_relaxed);
}

void shard_compare_with_store(struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    if (local->held && !local->paused) /* for a paused shard, shard_hold does this when the pause ends */
        shard_mark_for_comparison(local);
    spin_unlock(&local->lock);
}

void shard_hold(struct capability *cap, uint32_t shard, uint64_t epoch)
{
    struct local_shard *local = shard_lock(cap, shard);
    local->held = local != &cap->vacant; /* the capability may have been removed meanwhile */
    local->epoch = epoch;
    if (local->paused) /* another node has held the shard too, and may have saved later states */
        shard_mark_for_comparison(local);
    spin_unlock(&local->lock);
}

void shard_set_guarded(struct capability *cap, uint32_t shard, bool guarded)
{
    struct local_shard *local = shard_lock(cap, shard);
    local->guarded = guarded;
    for (uint32_t i = 0; !guarded && local->paused && i < local->count; i++)
        atomic_fetch_and_explicit(&local->actors[i]->flags, (uint16_t)~ACTOR_PAUSED, memory_order_relaxed);
    local->paused = local->paused && guarded;
    spin_unlock(&local->lock);
}

void shard_pause(struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    local->guarded = local->paused = true;
    for (uint32_t i = 0; i < local->count; i++)
        atomic_fetch_or_explicit(&local->actors[i]->flags, ACTOR_PAUSED, memory_order_relaxed);
    spin_unlock(&local->lock);
}

uint32_t shard_count(struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    uint32_t count = local->count;
    spin_unlock(&local->lock);
    return count;
}

bool shard_is_held(struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    const bool held = local->held;
    spin_unlock(&local->lock);
    return held;
}

bool shard_is_free_to_start(struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    const bool is_free = local->held && !local->guarded;
    spin_unlock(&local->lock);
    return is_free;
}

bool shard_has_process(struct capability *cap, uint32_t shard, const mesh_store_key *key)
{
    struct local_shard *local = shard_lock(cap, shard);
    bool found = false;
    for (uint32_t i = 0; i < local->count && !found; i++) {
        struct actor *a = local->actors[i];
        found = a->id_len == key->id.len && memcmp(actor_id(a), key->id.data, a->id_len) == 0 &&
                strcmp(a->class->module->ops.name, key->module) == 0;
    }
    spin_unlock(&local->lock);
    return found;
}

uint64_t shard_end_hold(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    local->held = false;
    if (local->count > 0 && lease_has_expired(&rt->lease, clock_now_ns()))
        lease_supersede(rt, local);
    const uint64_t epoch = local->epoch;
    spin_unlock(&local->lock);
    return epoch;
}

void shard_supersede(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    struct shard_member seen[SHARD_CHUNK];
    struct local_shard *local = shard_lock(cap, shard);
    const bool held = local->held;
    if (!held)
        lease_supersede(rt, local);
    spin_unlock(&local->lock);
    for (uint32_t place = UINT32_MAX, n; !held && (n = shard_read_members(cap, shard, &place, seen)) > 0;)
        for (uint32_t i = 0; i < n; i++)
            if (seen[i].has_deferred) /* the process's move waits for deferred replies that will never be sent */
                (void)signal_send(rt, seen[i].number, &(struct signal){.kind = MESSAGE_EXPIRE_REPLIES});
}

void shard_reset_clients(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    struct shard_member seen[SHARD_CHUNK];
    struct local_shard *local = shard_lock(cap, shard);
    const bool paused = local->paused;
    spin_unlock(&local->lock);
    for (uint32_t place = UINT32_MAX, n; paused && (n = shard_read_members(cap, shard, &place, seen)) > 0;)
        for (uint32_t i = 0; i < n; i++)
            if (seen[i].has_clients)
                (void)signal_send(rt, seen[i].number, &(struct signal){.kind = MESSAGE_CLIENTS, .code = CLIENTS_RESET});
}

/* ---- Scans ---- */

void shard_each_member(struct capability *cap, uint32_t shard,
                       void (*visit)(void *context, const struct shard_member *p), void *context)
{
    struct shard_member seen[SHARD_CHUNK];
    for (uint32_t n, place = UINT32_MAX; (n = shard_read_members(cap, shard, &place, seen)) > 0;)
        for (uint32_t i = 0; i < n; i++)
            visit(context, &seen[i]);
}

void shard_each_remaining(struct capability *cap, void (*visit)(void *context, const struct shard_member *p),
                          void *context)
{
    for (uint32_t shard = 0; shard < cap->shards; shard++)
        if (!shard_is_held(cap, shard))
            shard_each_member(cap, shard, visit, context);
}

static bool shard_scan_step(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    struct shard_scan *scan = (struct shard_scan *)job;
    struct shard_member members[SHARD_CHUNK];
    const uint32_t n = shard_read_members(scan->capability, scan->shard, &scan->place, members);
    uint32_t visited = 0;
    while (visited < n && scan->visit(rt, w, scan, &members[visited]))
        visited++;
    scan->place += n - visited;
    if (visited < n || n == SHARD_CHUNK)
        return false;
    wait_group_done(scan->second, false);
    wait_group_count_scan(scan->group, -1);
    wait_group_done(scan->group, false);
    free(scan);
    return true;
}

void shard_scan_start(struct runtime *rt, const struct shard_scan *scan)
{
    struct shard_scan *copy = must_calloc(1, sizeof *copy);
    *copy = *scan;
    copy->job.step = shard_scan_step;
    copy->job.here = true;
    copy->place = UINT32_MAX;
    wait_group_add(copy->group);
    wait_group_count_scan(copy->group, 1);
    sweep_start(rt, &copy->job);
}

bool shard_request_end(struct runtime *rt, struct worker *w, uint64_t number, struct signal request,
                       struct wait_group *group)
{
    request.context = group;
    wait_group_add(group);
    const int rc = w != NULL ? signal_push(rt, w, number, &request) : signal_send(rt, number, &request);
    if (rc != MESH_OK)
        wait_group_done(group, false);
    return rc == MESH_OK;
}

static bool shard_visit_to_close(struct runtime *rt, struct worker *w, const struct shard_scan *scan,
                                 const struct shard_member *p)
{
    return shard_request_end(rt, w, p->number, (struct signal){.kind = MESSAGE_SHUTDOWN}, p->busy ? NULL : scan->group);
}

void shard_close(struct runtime *rt, struct capability *cap, uint32_t shard, struct wait_group *idle)
{
    const struct shard_scan scan = {.capability = cap, .shard = shard, .group = idle, .visit = shard_visit_to_close};
    shard_end_hold(rt, cap, shard);
    if (shard_count(cap, shard) > 0)
        shard_scan_start(rt, &scan);
}

static bool shard_visit_to_passivate(struct runtime *rt, struct worker *w, const struct shard_scan *scan,
                                     const struct shard_member *p)
{
    if (!p->busy && ticks_between(p->idle_since, scan->now_tick) >= scan->idle_ticks)
        shard_request_end(rt, w, p->number, (struct signal){.kind = MESSAGE_PASSIVATE, .last_use = p->last_use},
                          scan->group);
    return true; /* no need to visit the entry again: a process that has restarted is not idle */
}

void shard_passivate(struct runtime *rt, struct capability *cap, uint32_t shard, uint32_t idle_ms,
                     struct wait_group *group)
{
    const struct shard_scan scan = {.capability = cap,
                                    .shard = shard,
                                    .group = group,
                                    .visit = shard_visit_to_passivate,
                                    .now_tick = tick_now(),
                                    .idle_ticks = (uint32_t)((uint64_t)idle_ms * 1000000 >> TICK_SHIFT)};
    if (shard_count(cap, shard) > 0)
        shard_scan_start(rt, &scan);
}
