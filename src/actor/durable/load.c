/* Loading a durable process from the store and starting its module, and the later lookups of rows that it does not have
 * in memory. Runs on the process's coroutine. */
#include <stdlib.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/saved_casts.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/durable/tie_rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/awake.h"
#include "actor/state/state.h"
#include "actor/state/stored/awake_beacon.h"
#include "actor/state/stored/load_slots.h"
#include "actor/state/stored/store_adapter.h"
#include "base/containers/backoff.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/load.h"
#include "store/reads.h"

#define DURABLE_READ_SLICE_NS UINT64_C(2000000)

/* A load reads this many marks. Any other is looked up when its sender posts again. */
enum { DURABLE_MARKS_LOADED = 16 };

struct durable_query {
    struct gate *gate;
    mesh_buf *state;
    uint64_t saved_ms; /* when the state was saved; 0 unless a durable step has saved it */
    bool only_state;
    int rc;
};

static void durable_on_row(void *context, const struct store_row *row)
{
    struct durable_query *q = context;
    if (q->rc != MESH_OK || (q->only_state && row->part != STORE_STATE))
        return;
    q->saved_ms = row->part == STORE_STATE ? row->due_ms : q->saved_ms;
    if (row->part == STORE_STATE)
        q->rc = mesh_buf_append(q->state, row->value.data, row->value.len);
    else if (row->part == STORE_GENERATION && row->value.len == STORE_GENERATION_BYTES)
        (void)gate_overlay(q->gate, load_le64(row->value.data));
    else
        q->rc = rows_add_loaded(gate_rows(q->gate), row);
}

/* The file store usually responds from memory, so it is queried in place; if it is slow, the worker gets a new thread.
 * A shared store is queried on another thread while the worker continues. */
void durable_read(struct coroutine *c, void (*query)(void *arg), void *arg)
{
    struct runtime *rt = c->self.runtime;
    struct load_slot slot = load_slots_prepare(rt, c, rt->durable->store, false);
    step_begin_load(c);
    /* Under overload, a step waits here for a free load slot. */
    if (!load_slots_try(&slot)) {
        user_begin(c->worker);
        load_slots_await(&slot);
        (void)user_end(c);
    }
    struct worker *w = c->worker;
    /* A scan of tables that has kept its worker for long suspends too. That is cheaper than having the watchdog take
     * the worker over. */
    const bool suspends = store_is_shared(w->runtime->durable->store) ||
                          (c->step->gate->overlay != NULL && clock_now_ns() > w->now_ns + DURABLE_READ_SLICE_NS);
    if (!suspends || task_block(w, c, HELPER_STORE, query, arg) != MESH_OK) {
        user_begin(w);
        query(arg);
        (void)user_end(c);
    }
    load_slots_release(&slot);
    step_end_load(c);
}

/* Runs a read through the store's queue of reads if it has one, as a database does, and otherwise through durable_read.
 * Returns the read's error. */
static int durable_run_read(struct coroutine *c, struct store_read *read)
{
    struct load_slots_reading reading = {c->self.runtime->durable->store, read};
    if (!store_queues_reads(reading.store)) {
        durable_read(c, load_slots_read_now, &reading);
        return read->error;
    }
    step_begin_load(c);
    user_begin(c->worker);
    (void)store_adapter_read(reading.store, read);
    (void)user_end(c);
    step_end_load(c);
    return read->error;
}

int durable_look_up(struct coroutine *c, struct store_read *read)
{
    /* The check of a write must not suspend. It gets here only with a file store. */
    if (c->step->checks_write) {
        user_begin(c->worker);
        (void)store_read_now(c->self.runtime->durable->store, read);
        (void)user_end(c);
    } else {
        (void)durable_run_read(c, read);
    }
    gate_note_lookup(c->step->gate, read->version);
    return read->error;
}

static int durable_read_process(struct coroutine *c, struct durable_query *q, struct store_version *version)
{
    const struct store_id of = gate_id(c->step->gate);
    struct store_read read = {
        .kind = STORE_READ_PROCESS, .of = &of, .marks_max = DURABLE_MARKS_LOADED, .row = durable_on_row, .context = q};
    const int rc = durable_run_read(c, &read);
    *version = read.version;
    return rc != MESH_OK ? rc : q->rc;
}

static void durable_note_load(struct gate *g)
{
    struct durable *durable = g->runtime->durable;
    _Atomic(const struct class *) *loaded = &durable->loaded[class_index_of(g->class) % CLASSES_MAX];
    if (durable->on_first_load == NULL || atomic_load_explicit(loaded, memory_order_relaxed) == g->class)
        return;
    atomic_store_explicit(loaded, g->class, memory_order_relaxed);
    durable->on_first_load(durable->peers_context, g->class->capability_name,
                           module_is_durable_by_default(module_serving(g->class->module)));
}

/* Waits until the store has any unsaved snapshot of the process. A node on which the module is not durable may have
 * handed one over. */
static int durable_settle_snapshot(struct coroutine *c)
{
    const struct class *class = c->step->gate->class;
    const mesh_store_key key = {class->capability->name, class->module->ops.name, gate_id(c->step->gate).id};
    if (!unsaved_has(c->self.runtime, &key))
        return MESH_OK;
    step_begin_load(c);
    user_begin(c->worker);
    const int rc = unsaved_settle(c->self.runtime, &key);
    (void)user_end(c);
    step_end_load(c);
    return rc;
}

static int durable_load_stored(struct coroutine *c, mesh_buf *state)
{
    struct gate *g = c->step->gate;
    struct store_version version;
    struct durable_query q = {.gate = g, .state = state};
    uint32_t orphans = 0;
    durable_note_load(g);
    int rc = durable_settle_snapshot(c);
    if (rc == MESH_OK)
        rc = durable_read_process(c, &q, &version);
    if (rc == MESH_OK)
        rc = rows_drop_outdated(g->rows, &orphans);
    if (orphans > 0)
        log_write(&g->runtime->log, MESH_LOG_INFO, "dropping the fetches and cron reminders of a forgotten process",
                  GATE_LOG_FIELDS(g), log_number("count", orphans));
    if (rc != MESH_OK)
        return rc;
    (void)delivery_drop_stale_rows(g->rows); /* without memory, the next load deletes them */
    g->process.has_ties_note = (q.saved_ms & STORE_TIES_NOTE) != 0;
    g->process.may_be_stray = q.saved_ms == 0 && stray_beacon_is_possible(mesh_buf_term(state), version.count);
    gate_set_loaded(g, version, version.count > 0 && state->len > 0 ? mesh_buf_bytes(state) : (mesh_bytes){0});
    return MESH_OK;
}

/* Reads the state of the process that starts on c. MESH_ENOPROCESS: the store has none. */
static int durable_load(struct coroutine *c, mesh_buf *state)
{
    struct gate *g = c->step->gate;
    const bool has_inherited = g->process.loaded.count > 0;
    const int rc = has_inherited ? mesh_buf_append(state, g->process.state_copy.data, g->process.state_copy.len)
                                 : durable_load_stored(c, state);
    c->load_failed = rc != MESH_OK;
    if (rc != MESH_OK)
        return rc;
    saved_casts_resume(c->step);
    posts_resume(c);
    tie_rows_load(c->self.actor, g);
    const struct fetch_hooks *fetches = &g->runtime->fetches;
    /* The agenda must be settled now if fetches wait for a slot, because no poll would prompt the process to mark their
     * rows. The same holds if a key expires soon: an earlier sweep may have missed it, and the next poll may be too
     * late. */
    const bool has_waiting = fetch_hooks_have_waiters(fetches) && fetches->resume(c);
    if (g->rows != NULL && c->current != NULL && c->current->kind != MESSAGE_DUE)
        g->rows->affects_agenda |= has_waiting || g->rows->expiry_ms < clock_wall_ms() + DUE_POLL_MS;
    return g->hash != 0 ? MESH_OK : MESH_ENOPROCESS;
}

bool durable_read_state(struct coroutine *c, mesh_buf *state)
{
    struct gate *g = c->step->gate;
    struct durable_query q = {.gate = g, .state = state, .only_state = true};
    gate_wait(g, c->worker, c);
    if (g->process.defaults != NULL)
        return !gate_is_stale(g) && mesh_buf_append(state, g->process.defaults, g->process.state_bytes) == MESH_OK;
    if (g->process.copies_state)
        return !gate_is_stale(g) && g->hash != 0 &&
               mesh_buf_append(state, g->process.state_copy.data, g->process.state_copy.len) == MESH_OK;
    if (durable_read_process(c, &q, &(struct store_version){0}) != MESH_OK || !gate_has_state(g, mesh_buf_bytes(state)))
        return false;
    g->process.copies_state = rows_are_many(g->rows);
    gate_copy_state(g, mesh_buf_bytes(state));
    return true;
}

/* ---- The two stages of a start ---- */

bool durable_is_housekeeping(const struct message *m)
{
    return message_has_trait(m, IS_HOUSEKEEPING) || m->once == MESSAGE_ONCE_POST || m->once == MESSAGE_ONCE_KEY;
}

static void durable_make_dormant(struct coroutine *c, struct actor *a, const mesh_buf *state)
{
    struct gate *g = c->step->gate;
    g->process.dormant_state = state != NULL ? must_copy(state->data, state->len) : NULL;
    g->process.dormant_bytes = state != NULL ? (uint32_t)state->len : 0;
    atomic_store_explicit(&a->last_use, (uint32_t)(c->worker->now_ns >> TICK_SHIFT), memory_order_relaxed);
    actor_set_phase(a, PHASE_DORMANT);
}

/* If `discard` is set, the load is only needed for the stored version, so the state may be unreadable. */
int durable_restore(struct coroutine *c, struct actor *a, bool discard)
{
    const bool dormant = !discard && durable_is_housekeeping(c->current);
    LOCAL_BUF(saved);
    atomic_fetch_or_explicit(&a->flags, ACTOR_SLOW, memory_order_relaxed);
    int rc = durable_load(c, &saved);
    /* A MESSAGE_START for a process without a saved state runs no init. */
    const bool is_absent = rc == MESH_ENOPROCESS && !discard && c->current->kind == MESSAGE_START;
    if (is_absent || (dormant && (rc == MESH_OK || rc == MESH_ENOPROCESS))) {
        durable_make_dormant(c, a, rc == MESH_OK ? &saved : NULL);
        rc = MESH_OK;
    } else if (rc == MESH_OK && !discard) {
        rc = stray_beacon_start(c, mesh_buf_term(&saved), c->step->gate->process.may_be_stray);
    } else if (rc != MESH_ENOPROCESS && !discard) {
        process_blame(&c->self, "load", rc, NULL);
    }
    return rc;
}

int durable_start(struct coroutine *c, struct message *m)
{
    struct actor *a = c->self.actor;
    if (!actor_is_dormant(a))
        return MESH_OK;
    const mesh_bytes state = {c->step->gate->process.dormant_state, c->step->gate->process.dormant_bytes};
    actor_set_phase(a, PHASE_RUNNING);
    c->load_failed = false;
    if (ties_if_any(a) != NULL)
        awake_clear(c->self.runtime, a);
    c->current = m;
    c->deadline_ns = message_inherited_deadline_ns(m);
    const mesh_term snapshot = {.data = state.data, .len = state.len};
    const int rc =
        state.data != NULL ? stray_beacon_start(c, snapshot, c->step->gate->process.may_be_stray) : MESH_ENOPROCESS;
    c->refused = rc == MESH_ENOPROCESS ? process_run_init(c, a, m) : rc;
    shard_note_start(a);
    c->current = NULL;
    c->step->gate->process.dormant_state = NULL;
    free((void *)state.data);
    return c->refused == MESH_OK && c->step->void_error == MESH_OK ? MESH_OK : MESH_EINIT;
}

bool durable_is_forgotten(const struct actor *a)
{
    return actor_is_dormant(a) && a->relations->gate->process.dormant_state == NULL;
}

uint32_t durable_start_delay_ms(struct runtime *rt, struct actor *a)
{
    const mesh_bytes id = {actor_id(a), a->id_len};
    const uint64_t remaining_ms = quarantine_look_up(rt, a->class, id, 0).remaining_ms;
    if (remaining_ms > 0)
        return remaining_ms < DURABLE_QUARANTINE_POLL_MS ? (uint32_t)remaining_ms : DURABLE_QUARANTINE_POLL_MS;
    if (!actor_is_dormant(a) || !backoff_refuses(&rt->backoff, class_index_of(a->class), id, clock_now_ns()))
        return 0;
    return DURABLE_BACKOFF_POLL_MS;
}

/* ---- Marks and keys that are not in memory ----
 *
 * The mailbox waits for a lookup, so one round trip for each message would limit a process to a few hundred a second. A
 * database is therefore also asked for the rows that the next messages need. The rows remember those names, so that a
 * row that is absent needs no second query either. Such an absence is as current as a cached row: only another
 * activation can outdate it, and the store then refuses this one's save or version check. */

enum { DURABLE_AHEAD_MAX = 256 }; /* the most messages, and the most names, that a lookup reads ahead */

struct durable_names {
    struct rows *rows;
    enum store_part part;
    int rc; /* the first error of durable_on_named */
    uint32_t count;
    mesh_bytes at[1 + DURABLE_AHEAD_MAX]; /* the names to look up; the running step needs the first */
};

void durable_add_name(struct durable_names *names, mesh_bytes name)
{
    if (names->count > DURABLE_AHEAD_MAX || name.len == 0 || rows_find(names->rows, names->part, name) != NULL ||
        rows_was_looked_up(names->rows, names->part, name))
        return;
    names->at[names->count] = rows_note_looked_up(names->rows, names->part, name);
    names->count += names->at[names->count].data != NULL;
}

/* Collects the names of the rows that the oldest queued calls will need. The inbox has the newest message first, so its
 * messages are moved to the end of `pending`. */
static void durable_collect_names(struct coroutine *c, durable_names_fn ahead, struct durable_names *names)
{
    struct actor *a = c->self.actor;
    if (a->pending == NULL)
        a->pending = actor_take(a);
    struct message *m = a->pending;
    for (uint32_t seen = 0; m != NULL && seen < DURABLE_AHEAD_MAX; seen++, m = message_of_item(m->item.next)) {
        if (m->item.next == NULL)
            m->item.next = (struct deferred *)actor_take(a);
        if (m->kind == MESSAGE_CALL)
            ahead(c->step->gate, m, names);
    }
}

static void durable_on_named(void *context, const struct store_row *row)
{
    struct durable_names *names = context;
    if (names->rc == MESH_OK && rows_find(names->rows, names->part, row->name) == NULL)
        names->rc = rows_add_loaded(names->rows, row);
}

/* Loads the rows of the first `count` names. Sets *found to the number that were looked up, which may be smaller. */
static int durable_query_names(struct coroutine *c, struct durable_names *names, uint32_t count, uint32_t *found)
{
    const struct store_id of = gate_id(c->step->gate);
    const struct store_named_query query = {names->part, names->at, count};
    struct store_read read = {STORE_READ_NAMED, &of, .named = &query, .row = durable_on_named, .context = names};
    names->rc = MESH_OK;
    const int rc = durable_look_up(c, &read) != MESH_OK ? read.error : names->rc;
    *found = rc == MESH_OK && read.count > 0 ? (uint32_t)read.count : 1;
    return rc;
}

int durable_find(struct coroutine *c, enum store_part part, mesh_bytes name, durable_names_fn ahead)
{
    struct durable_names names;
    uint32_t found;
    names.rows = gate_rows(c->step->gate);
    names.part = part;
    names.count = 1;
    names.at[0] = name;
    if (ahead != NULL && c->self.actor != NULL && store_queues_reads(c->self.runtime->durable->store)) {
        rows_forget_looked_up(names.rows, part, (mesh_bytes){0});
        durable_collect_names(c, ahead, &names);
    }
    int rc = durable_query_names(c, &names, names.count, &found);
    for (uint32_t i = found; i < names.count; i++)
        rows_forget_looked_up(names.rows, part, names.at[i]);
    /* Try again with the step's own row alone, since the row of another message may have caused the error. */
    if (rc != MESH_OK && names.count > 1)
        rc = durable_query_names(c, &names, 1, &found);
    return rc;
}
