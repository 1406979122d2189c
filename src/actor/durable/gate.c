/* The lifetime and invariants of an output gate, and the start of its steps: see gate.h. gate_save.c ends a step, and
 * gate_output.c holds its output back. */
#include "actor/durable/gate.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/agenda.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate_output.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/posts/cast_outbox.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/durable/tables/overlay.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/placement/phash2.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"

/* ---- Steps ---- */

int gate_begin(struct gate *g, struct worker *w)
{
    path_fetch_lines(g, 6);
    spin_lock(&g->lock);
    int refused = g->refused;
    if (refused == MESH_OK) {
        assert(g->current.first == NULL);
        g->running = true;
        atomic_store_explicit(&g->has_replied, false, memory_order_relaxed);
        /* After an abort the number stays, because gate_reply must still recognise the calls of the aborted step. */
        g->step += !g->is_aborted;
        g->worker = (uint16_t)w->index;
    }
    spin_unlock(&g->lock);
    return refused;
}

bool gate_runs_step(struct gate *g, uint64_t step)
{
    spin_lock(&g->lock);
    const bool runs = g->running && g->step == step;
    spin_unlock(&g->lock);
    return runs;
}

int gate_refusal(struct gate *g)
{
    spin_lock(&g->lock);
    const int refused = g->refused;
    spin_unlock(&g->lock);
    return refused;
}

bool gate_is_stale(struct gate *g)
{
    return gate_refusal(g) != MESH_OK;
}

bool gate_is_busy(struct gate *g)
{
    spin_lock(&g->lock);
    bool busy = g->active_save != NULL || g->emit_scheduled;
    spin_unlock(&g->lock);
    return busy;
}

/* ---- Creation and references ---- */

/* Adds a gate to the list that durable_check visits, or removes it. */
static OFF_PATH void gate_set_listed(struct gate *g, bool listed)
{
    struct durable *durable = g->runtime->durable;
    spin_lock(&durable->gates_lock);
    if (listed)
        list_append(&durable->gates, &g->in_node);
    else
        list_unlink(&g->in_node);
    durable->gate_count += listed ? 1 : UINT32_MAX;
    spin_unlock(&durable->gates_lock);
}

int gate_create(struct runtime *rt, const mesh_store_key *key, struct gate **gate)
{
    const size_t capability = strlen(key->capability), module = strlen(key->module);
    struct gate *g = calloc(1, sizeof *g + capability + module + key->id.len);
    if (g == NULL)
        return MESH_ENOMEM;
    memcpy(g->names, key->capability, capability);
    memcpy(g->names + capability, key->module, module);
    memcpy(g->names + capability + module, key->id.data, key->id.len);
    g->refs = 1;
    g->runtime = rt;
    gate_list_init(&g->current);
    gate_list_init(&g->queued);
    gate_list_init(&g->in_flight);
    gate_list_init(&g->ready);
    gate_list_init(&g->failed);
    const uint64_t number = atomic_fetch_add_explicit(&rt->durable->activations, 1, memory_order_relaxed);
    /* The id of the activation is random, because the node's key is. */
    g->version.activation = siphash13(rt->key, &number, sizeof number);
    g->capability_len = (uint8_t)capability;
    g->module_len = (uint8_t)module;
    g->id_len = (uint16_t)key->id.len;
    g->shard = (uint16_t)(phash2_binary(key->id) % STORE_SHARDS);
    if (rt->simulation != NULL)
        gate_set_listed(g, true);
    *gate = g;
    return MESH_OK;
}

struct store_id gate_id(const struct gate *g)
{
    const char *module = g->names + g->capability_len, *id = module + g->module_len;
    return (struct store_id){{g->names, g->capability_len}, {module, g->module_len}, {id, g->id_len}};
}

struct rows *gate_rows(struct gate *g)
{
    if (g->rows != NULL)
        return g->rows;
    struct rows *rows = rows_create(g->runtime->key);
    spin_lock(&g->lock);
    g->rows = rows;
    spin_unlock(&g->lock);
    return rows;
}

void gate_hold(struct gate *g)
{
    atomic_fetch_add_explicit(&g->refs, 1, memory_order_relaxed);
}

void gate_release(struct gate *g)
{
    if (atomic_fetch_sub_explicit(&g->refs, 1, memory_order_acq_rel) > 1)
        return;
    assert(g->active_save == NULL && g->current.first == NULL && g->ready.first == NULL && g->failed.first == NULL);
    if (g->runtime->simulation != NULL)
        gate_set_listed(g, false);
    free(g->process.dormant_state);
    free((void *)g->process.state_copy.data);
    free(g->permanent_error);
    rows_free(g->rows);
    overlay_free(g->overlay);
    posts_free(g->process.posts);
    cast_outbox_release(g->outbox);
    keys_free(g->process.keys);
    free(g);
}

/* ---- Lookups ----
 *
 * The gate's part in rows that are loaded on demand: the overlay of tables, and the versions that lookups see. Runs in
 * a step, on the process's coroutine. */

struct overlay *gate_overlay(struct gate *g, uint64_t generation)
{
    if (g->overlay != NULL)
        return g->overlay;
    struct overlay *overlay = overlay_create(&g->runtime->durable->cache, generation);
    spin_lock(&g->lock);
    g->overlay = overlay;
    spin_unlock(&g->lock);
    return overlay;
}

bool gate_has_table_changes(const struct gate *g)
{
    return g->overlay != NULL && g->overlay->batch_bytes > 0;
}

size_t gate_unsaved_table_bytes(struct gate *g)
{
    spin_lock(&g->lock);
    const size_t bytes = g->overlay->queued_bytes + g->overlay->in_flight_bytes;
    spin_unlock(&g->lock);
    return bytes;
}

void gate_note_lookup(struct gate *g, struct store_version version)
{
    if (version.count == 0 || version.activation == g->version.activation ||
        store_version_same(version, g->process.loaded))
        return;
    spin_lock(&g->lock);
    g->saw_other_save = true;
    spin_unlock(&g->lock);
}

struct gate_history gate_read_history(struct gate *g)
{
    struct gate_history history = {.is_shared = store_is_shared(g->runtime->durable->store)};
    spin_lock(&g->lock);
    history.confirmed = g->active_save != NULL ? g->active_save->save.expected : g->stored;
    history.deletes = g->deletes || g->stored.count == 0;
    spin_unlock(&g->lock);
    return history;
}

/* This check is stricter than gate_note_lookup, because a handler acts on the rows at once. An older version means that
 * the store has failed over, and a missing one that another node has deleted the process. */
bool gate_is_current(struct gate *g, const struct gate_history *before, struct store_version version)
{
    const bool is_later = version.activation == g->version.activation && version.count > before->confirmed.count;
    const bool is_own =
        is_later || store_version_same(version, before->confirmed) || (version.count == 0 && before->deletes);
    const bool is_checked = before->is_shared && store_is_shared(g->runtime->durable->store);
    spin_lock(&g->lock);
    g->saw_other_save = g->saw_other_save || (is_checked && !is_own);
    const bool is_current = !g->saw_other_save && g->refused == MESH_OK;
    spin_unlock(&g->lock);
    return is_current;
}

/* ---- Invariants ----
 *
 * The test kit checks a gate's invariants after every step, and only its nodes keep a list of all gates. One check
 * visits up to 64 gates, in rotation. */

enum { GATE_CHECKS_MAX = 64 };

static bool gate_list_is_valid(const struct gate_list *list)
{
    struct deferred *const *at = &list->first;
    while (*at != NULL)
        at = &(*at)->next;
    return at == list->last && (list->first != NULL || list->bytes == 0);
}

/* Returns the text of an invariant that the gate violates, or NULL. The gate's lock is held. */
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

/* Checks a gate's overlay, and adds its bytes to *unsaved and *cached. The gate's lock is held. */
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

/* Compares the usage of a gate's capability with the sum over all gates. Only the test kit's thread changes either. */
static const char *gate_check_usage(const struct durable *durable, const struct gate *of)
{
    const struct usage *usage = of->class->capability->usage;
    int64_t bytes = 0;
    uint32_t saves = 0;
    LIST_FOR_EACH (const struct gate, g, &durable->gates, in_node) {
        if (g->class->capability->usage != usage)
            continue;
        bytes += g->shared_bytes;
        saves += g->active_save != NULL && g->active_save->is_shared;
    }
    const bool agrees = (uint64_t)bytes == atomic_load_explicit(&usage->unsaved_bytes, memory_order_relaxed) &&
                        saves == atomic_load_explicit(&usage->saves, memory_order_relaxed);
    return agrees ? NULL : "gate: a capability's unsaved bytes or saves differ from those of its gates";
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
        const int64_t before = unsaved;
        unsaved += (int64_t)(g->queued.bytes + g->in_flight.bytes + g->ready.bytes + g->failed.bytes);
        if (violated == NULL && g->overlay != NULL)
            violated = gate_check_overlay(g, &unsaved, &cached);
        if (violated == NULL && (g->shared_bytes < 0 || g->shared_bytes > unsaved - before))
            violated = "gate: more bytes count for the capability than are unsaved";
        spin_unlock(&g->lock);
        if (violated == NULL)
            violated = agenda_check(g);
        if (violated == NULL && i == 0 && durable->gate_count <= GATE_CHECKS_MAX)
            violated = gate_check_usage(durable, g);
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
