/* The saves of a durable process: one in flight, and one queued behind it.
 *
 * A save completes on the store's thread (gate_on_saved), which starts the next save and defers one callback to the
 * process's worker to emit all output that is ready. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/gate_output.h"
#include "actor/durable/rows.h"
#include "actor/durable/tables/overlay.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/stored/awake_beacon.h"
#include "base/containers/buffers.h"
#include "base/term/block.h"
#include "base/term/digest.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "store/subqueues.h"

uint64_t gate_hash(const struct gate *g, mesh_bytes state)
{
    return digest_of(&g->runtime->durable->digest_key, 0, state) | 1;
}

bool gate_has_state(const struct gate *g, mesh_bytes state)
{
    return gate_hash(g, state) == g->hash;
}

void gate_copy_state(struct gate *g, mesh_bytes state)
{
    if (!g->process.copies_state)
        return;
    free((void *)g->process.state_copy.data);
    g->process.state_copy = (mesh_bytes){state.data != NULL ? must_copy(state.data, state.len) : NULL, state.len};
}

void gate_set_loaded(struct gate *g, struct store_version version, mesh_bytes state)
{
    assert(g->active_save == NULL);
    g->stored = g->process.loaded = version;
    g->version.count = version.count;
    g->hash = state.data != NULL ? gate_hash(g, state) : 0;
    g->process.state_bytes = (uint32_t)state.len;
    gate_copy_state(g, state);
}

void gate_set_defaults(struct gate *g, mesh_bytes defaults)
{
    assert(g->hash == 0 && defaults.len > 0);
    g->process.defaults = defaults.data;
    g->hash = gate_hash(g, defaults);
    g->process.state_bytes = (uint32_t)defaults.len;
}

/* ---- Saving ---- */

static void gate_on_saved(struct store_save *save, int outcome);

static struct gate_steps gate_add_steps(struct gate_steps a, struct gate_steps b)
{
    return (struct gate_steps){a.count + b.count, a.casts + b.casts, a.others + b.others, a.message | b.message};
}

static size_t gate_save_size(const struct block *block, size_t state_bytes)
{
    return sizeof(struct gate_save_request) + (block == NULL ? state_bytes : 0);
}

/* Allocates a save for a state; state.data is NULL if there is none. The state is copied, unless it is large and lies
 * in `buffer`. The save then takes the buffer's memory, and leaves it empty. Returns NULL if out of memory. */
static struct gate_save_request *gate_create_save(struct gate *g, mesh_bytes state, mesh_buf *buffer)
{
    enum { GATE_COPIED_BYTES = 1024 };
    const bool takes = buffer != NULL && state.len > GATE_COPIED_BYTES && state.data == buffer->data;
    struct block *block = takes ? block_take_from(buffer) : NULL;
    struct gate_save_request *s = !takes || block != NULL ? buffers_get(gate_save_size(block, state.len)) : NULL;
    if (s == NULL) {
        block_release(block);
        return NULL;
    }
    *s = (struct gate_save_request){.gate = g,
                                    .callback.deliver = gate_on_ready,
                                    .save = {.prefetch = g, .done = gate_on_saved},
                                    .row.part = STORE_STATE,
                                    .block = block};
    if (block != NULL) {
        s->row.value = (mesh_bytes){block->bytes, state.len};
    } else if (state.data != NULL) {
        copy_bytes(s->bytes, state.data, state.len);
        s->row.value = (mesh_bytes){s->bytes, state.len};
    }
    return s;
}

void gate_free_save(struct gate_save_request *s)
{
    if (s == NULL)
        return;
    if (s->block != NULL)
        block_release(s->block);
    buffers_put(s, gate_save_size(s->block, s->row.value.len));
}

/* Makes the queued save the one in flight. Lock held; the caller must call gate_submit after unlocking. */
static void gate_start_save(struct gate *g)
{
    assert(g->active_save == NULL && g->refused == MESH_OK);
    struct gate_save_request *s = g->active_save = g->queued_save;
    g->queued_save = NULL;
    gate_move(&g->in_flight, &g->queued);
    if (g->rows != NULL)
        rows_begin_save(g->rows);
    s->save.of = gate_id(g);
    /* The class's copy of the name is used, because the store finds the lane of neighbouring saves by its address. */
    s->save.of.capability = g->class->capability_name;
    s->save.shard = g->shard;
    /* No stored version has the count INT64_MAX, so the store refuses such a save. */
    s->save.expected = g->saw_other_save ? (struct store_version){.count = INT64_MAX} : g->stored;
    if (g->changes)
        g->stored = g->deletes ? (struct store_version){0} : g->version;
    s->save.version = g->stored;
    s->save.rows = &s->row;
    s->has_rows = g->rows != NULL && !g->deletes;
    s->has_tables = g->overlay != NULL && overlay_begin_save(g->overlay);
    /* A save without rows is a version check or a deletion. */
    s->save.row_count = g->changes && !g->deletes && (s->row.value.data != NULL || g->deletes_state);
    s->row.due_ms |= clock_wall_ms(); /* in a state's row, due_ms holds the time of the save */
    s->steps = g->queued_steps;
    g->queued_steps = (struct gate_steps){0};
    g->changes = false;
    if (usage_is_shared(&g->runtime->usages)) {
        s->is_shared = true;
        atomic_fetch_add_explicit(&g->class->capability->usage->saves, 1, memory_order_relaxed);
    }
    gate_hold(g);
}

/* Passes the save in flight to the store. w is the worker on which the process last ran. */
static void gate_submit(struct gate *g, const struct worker *w)
{
    struct gate_save_request *s = g->active_save;
    struct store_save *save = &s->save;
    const bool forgets = save->version.count == 0 || (save->row_count > 0 && s->row.value.data == NULL);
    if (s->has_rows)
        save->rows = rows_list(g->rows, save->row_count > 0 ? &s->row : NULL, &save->row_count);
    /* A save that deletes the state needs no table rows: it has no generation, and so empties the tables. */
    if (s->has_tables && !forgets)
        s->table_rows = overlay_add_to_save(g->overlay, save);
    store_put_in_subqueue(g->runtime->durable->store, w->index, save);
}

/* Reports a change that the store has given up. */
__attribute__((cold)) static void gate_report_lost(const struct gate *g)
{
    const mesh_store_key key = {g->class->capability->name, g->class->module->ops.name, gate_id(g).id};
    discard_state(g->runtime, DISCARD_NOT_SAVED, &key);
}

/* Counts the steps that a permanent error has discarded, and whose senders get no answer. */
__attribute__((cold)) static void gate_count_discards(const struct gate *g, struct gate_steps steps)
{
    for (uint32_t i = 0; i < steps.casts; i++)
        discard_message(g->runtime, NULL, class_index_of(g->class), DISCARD_CAST, DISCARD_NOT_SAVED);
    if (steps.others > 0)
        gate_report_lost(g);
}

/* Records the permanent error of the save in flight. */
__attribute__((cold)) static void gate_note_permanent_error(struct gate *g, struct gate_steps steps)
{
    struct durable *durable = g->runtime->durable;
    mesh_reason why;
    store_read_permanent_error(durable->store, &why);
    g->permanent_error = must_strdup(why.text);
    stats_note_shared(g->runtime, class_index_of(g->class), COUNT_SAVE_FAILURES);
    rejections_add(&durable->rejections, g->shard, steps.count == 1 ? steps.message : 0, why.text);
}

/* Releases the changes of a save that has ended. If the save was refused, the changes to tables stay in the overlay's
 * log. */
static void gate_release_changes(struct gate *g, struct gate_save_request *s, int outcome)
{
    if (s->has_rows && outcome == MESH_OK)
        rows_end_save(g->rows);
    if (!s->has_tables)
        return;
    free(s->table_rows);
    if (outcome == MESH_OK)
        overlay_on_saved(g->overlay, false);
}

/* Completes the save in flight, and adds its callback to the chain if there is output. */
static void gate_end_save(struct gate_save_request *s, int outcome, struct defer_chain *chain)
{
    struct gate_save_request *lost = NULL;
    const struct store_save *save = &s->save;
    struct gate *g = s->gate;
    gate_release_changes(g, s, outcome);
    if (outcome == MESH_ESYSTEM)
        gate_note_permanent_error(g, s->steps);
    spin_lock(&g->lock);
    assert(g->active_save == s);
    g->active_save = NULL;
    if (s->is_shared)
        atomic_fetch_sub_explicit(&g->class->capability->usage->saves, 1, memory_order_relaxed);
    struct overlay *overlay = g->overlay;
    if (overlay != NULL)
        gate_count_unsaved(g, -(int64_t)overlay_end_save(overlay, outcome != MESH_OK));
    const bool loses = outcome == MESH_ELOST && (g->changes || !store_version_same(save->version, save->expected));
    if (outcome == MESH_OK) {
        gate_move(&g->ready, &g->in_flight);
    } else {
        g->refused = outcome == MESH_ELOST ? MESH_ELOST : MESH_ENOTSAVED;
        gate_move(&g->failed, &g->in_flight);
        gate_move(&g->failed, &g->queued);
        lost = g->queued_save;
        g->queued_save = NULL;
    }
    const bool more = g->queued_save != NULL;
    const bool schedule = !g->emit_scheduled && (g->ready.first != NULL || g->failed.first != NULL);
    if (more)
        gate_start_save(g);
    g->emit_scheduled = g->emit_scheduled || schedule;
    struct worker *w = &g->runtime->workers[g->worker];
    spin_unlock(&g->lock);
    gate_free_save(lost);
    /* Refused rows are released only after the refusal is recorded. Otherwise rows_is_unsaved would report them as
     * saved. */
    if (s->has_rows && outcome != MESH_OK)
        rows_end_save(g->rows);
    if (overlay != NULL && outcome != MESH_OK)
        overlay_on_saved(overlay, true);
    /* No further step can be queued now, so queued_steps is stable. */
    if (outcome == MESH_ESYSTEM)
        gate_count_discards(g, gate_add_steps(s->steps, g->queued_steps));
    if (loses)
        gate_report_lost(g);
    if (more)
        gate_submit(g, w);
    if (schedule) {
        defer_chain_add(chain, w, &s->callback); /* the callback takes over the save and its reference to the gate */
    } else {
        gate_free_save(s);
        gate_release(g);
    }
}

/* Called when a save has ended: on the store's thread, or on any thread if the outcome was withheld. Within a batch,
 * each save passes the chain of worker callbacks to the next, and the last one flushes it. */
static void gate_on_saved(struct store_save *save, int outcome)
{
    struct gate_save_request *s = container_of(save, struct gate_save_request, save);
    const struct durable *durable = s->gate->runtime->durable;
    struct store_save *next = save->next;
    struct defer_chain chain = s->chain;
    s->chain.count = 0; /* this function runs again for a withheld save */
    if (!durable_withholds(durable, save, &outcome))
        gate_end_save(s, outcome, &chain);
    if (next != NULL && next->done == gate_on_saved)
        container_of(next, struct gate_save_request, save)->chain = chain;
    else
        defer_chain_flush(&chain);
}

/* Queues s as the next save. If one is already queued, s replaces it only if `newer`. Returns the unused save for the
 * caller to free, or NULL. Lock held. */
static struct gate_save_request *gate_queue_save(struct gate *g, struct gate_save_request *s, bool newer)
{
    struct gate_save_request *older = g->queued_save;
    if (older != NULL && !newer)
        return s;
    g->queued_save = s;
    return older;
}

/* Queues the changes of the running step under a new version. s has the new state, or none if only rows have changed.
 * Returns like gate_queue_save. Lock held. */
static struct gate_save_request *gate_queue_changes(struct gate *g, struct gate_save_request *s, uint64_t hash,
                                                    bool deletes, struct gate_steps steps)
{
    g->queued_steps = gate_add_steps(g->queued_steps, steps);
    const bool newer = s->row.value.data != NULL || deletes;
    if (newer) {
        g->hash = hash;
        g->process.state_bytes = (uint32_t)s->row.value.len;
        g->deletes = deletes && rows_are_empty(g->rows);
        g->deletes_state = deletes && !g->deletes;
    }
    if (g->rows != NULL)
        rows_end_step(g->rows);
    if (g->overlay != NULL)
        gate_count_unsaved(g, (int64_t)overlay_end_batch(g->overlay));
    g->version.count++;
    if (g->version.count < AWAKE_FIRST_VERSION && g->class != NULL && g->class->module->ops.awake)
        g->version.count = AWAKE_FIRST_VERSION;
    g->changes = true;
    return gate_queue_save(g, s, newer);
}

/* Whether a read-only step needs a version check. A call needs one also if its reply is deferred, since another thread
 * may reply with what this step has read. Lock held. */
static bool gate_needs_version_check(const struct gate *g, const struct gate_step *step)
{
    return (g->current.first != NULL || step->handles_call) && store_is_shared(g->runtime->durable->store);
}

bool gate_would_change(const struct gate *g, const struct gate_step *step)
{
    return step->deletes || rows_are_changed(g->rows) || gate_has_table_changes(g) ||
           (step->state.data != NULL && !gate_has_state(g, step->state));
}

int gate_save(struct gate *g, struct worker *w, const struct gate_step *step)
{
    struct gate_list now;
    gate_list_init(&now);
    const size_t row_bytes = rows_changed_bytes(g->rows);
    const bool changes_rows = row_bytes > 0 || gate_has_table_changes(g);
    /* A default state is written with the first row, because a stored process without a state counts as forgotten. */
    const bool owes_state = changes_rows && g->process.defaults != NULL;
    const mesh_bytes state = owes_state && step->state.data == NULL
                                 ? (mesh_bytes){g->process.defaults, g->process.state_bytes}
                                 : step->state;
    const uint64_t hash = state.data != NULL && !step->deletes ? gate_hash(g, state) : 0;
    const bool has_ties = rows_count(g->rows, STORE_TIE) > 0;
    const bool differs = hash != 0 && (hash != g->hash || owes_state || (has_ties && !g->process.has_ties_note));
    const bool changes = differs || step->deletes || changes_rows;
    struct gate_save_request *s = NULL; /* the save is allocated outside the lock, although it may go unused */
    if (changes || store_is_shared(g->runtime->durable->store)) {
        s = gate_create_save(g, differs ? state : (mesh_bytes){0}, step->buffer);
        if (s == NULL)
            return MESH_ENOMEM;
        s->row.due_ms = has_ties ? STORE_TIES_NOTE : 0;
        if (differs || step->deletes)
            gate_copy_state(g, s->row.value);
    }
    spin_lock(&g->lock);
    const int refused = g->refused;
    const uint64_t effect_step = g->effect_step;
    if (refused == MESH_OK && changes)
        s = gate_queue_changes(g, s, hash, step->deletes || (hash == 0 && g->hash == 0), step->steps);
    else if (refused == MESH_OK && gate_needs_version_check(g, step))
        s = gate_queue_save(g, s, false);
    struct gate_list *tail = refused == MESH_OK ? gate_tail_list(g) : NULL;
    /* The changed rows are counted with the step's output. A step that makes a post or a reminder always has some. */
    if (g->current.first != NULL)
        g->current.bytes += row_bytes;
    if (tail != NULL)
        gate_count_unsaved(g, (int64_t)g->current.bytes);
    gate_move(tail != NULL ? tail : &now, &g->current);
    const bool start = g->queued_save != NULL && g->active_save == NULL;
    if (start)
        gate_start_save(g);
    g->process.receivers = (start && !g->emit_scheduled ? 0 : g->process.receivers) | g->process.current_receivers;
    g->process.current_receivers = 0;
    g->running = step->partial;
    atomic_store_explicit(&g->has_replied, false, memory_order_relaxed);
    spin_unlock(&g->lock);
    gate_free_save(s);
    if (refused == MESH_OK)
        rows_release_removed(g->rows);
    if (start)
        gate_submit(g, w);
    if (differs || step->deletes) {
        g->process.defaults = NULL;
        g->process.has_ties_note = differs && has_ties;
    }
    if (refused != MESH_OK && changes && g->permanent_error != NULL)
        gate_count_discards(g, step->steps);
    if (refused != MESH_OK)
        gate_discard_list(g, w, &now, refused, effect_step);
    else
        gate_emit_list(w, &now);
    return MESH_OK;
}

int gate_save_ahead(struct gate *g, struct worker *w, struct rows *changed)
{
    struct gate_save_request *s = gate_create_save(g, (mesh_bytes){0}, NULL);
    if (s == NULL)
        return MESH_ENOMEM;
    spin_lock(&g->lock);
    const bool start = g->running && g->refused == MESH_OK && g->active_save == NULL;
    if (start) {
        rows_queue(g->rows, changed);
        g->version.count++;
        g->changes = true;
        s = gate_queue_save(g, s, false);
        gate_start_save(g);
    }
    spin_unlock(&g->lock);
    gate_free_save(s);
    if (start)
        gate_submit(g, w);
    return start ? MESH_OK : MESH_EBUSY;
}
