/* Invariants of the gates, which queue a durable process's output until its state is saved (gate.h).
 *
 * The test kit checks them after every step, and only its nodes keep a list of all gates. One check visits up to 64
 * gates, in rotation. */
#include "actor/durable/delivery/agenda.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/rows.h"
#include "actor/durable/tables/overlay.h"
#include "base/util/container_of.h"

enum { GATE_CHECKS_MAX = 64 };

static bool gate_list_is_valid(const struct gate_list *list)
{
    struct deferred *const *at = &list->first;
    while (*at != NULL)
        at = &(*at)->next;
    return at == list->last && (list->first != NULL || list->bytes == 0);
}

/* Lock held. */
static const char *gate_check_one(const struct gate *g, bool shared)
{
    const bool refused = g->refused != MESH_OK, saving = g->active_save != NULL, queued = g->queued_save != NULL;
    const bool deleted = g->deletes && g->stored.count == 0;
    if (!gate_list_is_valid(&g->current) || !gate_list_is_valid(&g->queued) || !gate_list_is_valid(&g->in_flight) ||
        !gate_list_is_valid(&g->ready) || !gate_list_is_valid(&g->failed))
        return "gate: a list of output has a wrong tail or size";
    if (queued && !saving)
        return "gate: a save is queued, but none is in flight";
    if ((g->queued.first != NULL && !queued) || (g->in_flight.first != NULL && !saving))
        return "gate: output waits for a save that does not exist";
    if ((g->ready.first != NULL || g->failed.first != NULL) && !g->emit_scheduled)
        return "gate: output is ready, but no worker is going to send it";
    if (refused ? saving : g->failed.first != NULL)
        return "gate: a save follows a refusal, or output has failed without one";
    if (atomic_load_explicit(&g->refs, memory_order_relaxed) < (uint32_t)saving + g->emit_scheduled)
        return "gate: a save or a deferred callback has no reference";
    if (g->effect_step > g->step || (g->deletes && g->deletes_state))
        return "gate: an effect is ahead of the step, or two kinds of deletion are pending";
    if (refused)
        return NULL;
    if (g->changes ? !queued : queued && !shared)
        return "gate: a change has no queued save, or a file store has a version check";
    if (g->rows != NULL && g->rows->queued.first != NULL && !g->changes)
        return "gate: changed rows are not part of the next save";
    if (g->changes ? g->version.count <= g->stored.count : g->version.count != g->stored.count && !deleted)
        return "gate: the version does not count the unsaved changes";
    if (saving && !store_version_same(g->active_save->save.version, g->stored))
        return "gate: the save in flight does not have the last version";
    return NULL;
}

/* The gate's lock is held. Adds the overlay's bytes to the totals. */
static const char *gate_check_overlay(const struct gate *g, int64_t *unsaved, uint64_t *cached)
{
    struct overlay *o = g->overlay;
    if ((o->queued_bytes > 0 && !g->changes) || (o->in_flight_bytes > 0 && g->active_save == NULL))
        return "gate: changes to tables are not part of a save";
    *unsaved += (int64_t)(o->queued_bytes + o->in_flight_bytes);
    spin_lock(&o->lock);
    *cached += o->reported_bytes;
    const char *violated = overlay_check(o);
    spin_unlock(&o->lock);
    return violated;
}

int64_t durable_unsaved_bytes(const struct durable *durable)
{
    int64_t bytes = atomic_load_explicit(&durable->unsaved, memory_order_relaxed);
    for (int i = 0; i < DURABLE_SHARES; i++)
        bytes += atomic_load_explicit(&durable->shares[i].bytes, memory_order_relaxed);
    return bytes;
}

const char *durable_check(struct durable *durable)
{
    const char *violated = NULL;
    int64_t unsaved = 0;
    uint64_t cached = 0;
    spin_lock(&durable->gates_lock);
    for (uint32_t i = 0; i < durable->gate_count && i < GATE_CHECKS_MAX && violated == NULL; i++) {
        struct gate *g = container_of(durable->gates.next, struct gate, in_node);
        list_unlink(&g->in_node);
        list_append(&durable->gates, &g->in_node);
        spin_lock(&g->lock);
        violated = gate_check_one(g, store_is_shared(durable->store));
        unsaved += (int64_t)(g->queued.bytes + g->in_flight.bytes + g->ready.bytes + g->failed.bytes);
        if (violated == NULL && g->overlay != NULL)
            violated = gate_check_overlay(g, &unsaved, &cached);
        spin_unlock(&g->lock);
        if (violated == NULL)
            violated = agenda_check(g);
    }
    const int64_t counted = durable_unsaved_bytes(durable);
    if (violated == NULL && (durable->gate_count <= GATE_CHECKS_MAX ? counted != unsaved : counted < unsaved))
        violated = "gate: the count of unsaved bytes differs from the pending output";
    const uint64_t in_cache = atomic_load_explicit(&durable->cache.bytes, memory_order_relaxed);
    if (violated == NULL && (durable->gate_count <= GATE_CHECKS_MAX ? in_cache != cached : in_cache < cached))
        violated = "gate: the size of the cache differs from that of the overlays";
    spin_unlock(&durable->gates_lock);
    return violated;
}
