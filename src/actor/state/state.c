/* Saving and restoring snapshots, independent of where they are kept: see state.h. */
#include "actor/state/state.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "actor/runtime/call/ticket.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/process_replace.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "actor/runtime/typed/salvage.h"
#include "actor/state/awake.h"
#include "actor/state/merge.h"
#include "actor/state/stored/awake_beacon.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/term/snapshot.h"
#include "base/util/clock.h"
#include "base/util/defs/defaults.h"
#include "base/util/log/limits.h"
#include "store/store.h"

/* ---- The node ---- */

static bool state_delays_stop(struct runtime *rt)
{
    struct store *store = store_of(&rt->state->store);
    return unsaved_delays_stop(rt) || (store != NULL && store_delays_stop(store));
}

static const struct state_ops state_none_ops = {
    .release = release_process, .refuse = release_refuse, .merge = merge_handle, .requeue = merge_requeue};

/* Queries the database as soon as the node begins to stop. If the database hangs or fails, the store's time limit
 * (drain_ms) then runs while the shards are handed over, instead of starting only at the first save afterwards. */
static int state_probe_store(struct background *job)
{
    struct runtime *rt = job->runtime;
    struct store *store = store_of(&rt->state->store); /* NULL once the test kit has killed the node */
    if (store == NULL || store_has_given_up(store))
        return MESH_OK;
    const int rc = store_probe(store);
    const struct store_id absent = {mesh_str(""), mesh_str("system"), mesh_str("stop")};
    if (rc == MESH_OK && runtime_live(rt) > 0 && !atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        (void)store_adapter_confirm(store, &absent, (struct store_version){0}, 0);
    return rc;
}

static const struct background_type state_stop_probe = {"stop probe", state_probe_store, .retry = {.first_ms = 100}};

void state_init(struct state *state, struct runtime *rt, const mesh_store *store)
{
    *state = (struct state){.log_conflicts = LOG_LIMIT(10),
                            .log_failures = LOG_LIMIT(10),
                            .log_large = LOG_LIMIT(10),
                            .log_awake = LOG_LIMIT(10)};
    background_init(&state->alarms, rt, &awake_alarms);
    background_init(&state->stop_probe, rt, &state_stop_probe);
    unsaved_init(&state->unsaved);
    state->unsaved.max_bytes = pressure_fit(&rt->pressure, UNSAVED_MAX_BYTES);
    arrivals_init(&state->arrivals);
    wipes_init(&state->wipes, rt);
    snapshots_init(&state->snapshots, rt->key);
    if (store != NULL)
        state->store = *store;
    if (store_of(store) != NULL) {
        store_attach(store_of(store), &rt->log);
        store_limit_batches(store_of(store), pressure_fit(&rt->pressure, UINT64_C(16) * STORE_BATCH_BYTES) / 16);
        const uint64_t fitting = pressure_fit(&rt->pressure, DEFAULT_MAX_STORE_MEMORY);
        if (rt->options.max_store_memory != 0 || fitting < DEFAULT_MAX_STORE_MEMORY)
            store_limit_memory(store_of(store),
                               rt->options.max_store_memory != 0 ? rt->options.max_store_memory : fitting);
        state->retry_group = store_new_group(store_of(store));
    }
    rt->state = state;
    rt->kinds.delays_stop = state_delays_stop;
    rt->kinds.report_busy = release_report_busy;
    rt->kinds.begin_awake = awake_beacon_on_start;
    rt->kinds.end_awake = awake_beacon_on_end;
    rt->kinds.none = &state_none_ops;
    rt->kinds.snapshots = store != NULL ? &state_store_ops : &state_memory_ops;
}

void state_close(struct runtime *rt)
{
    struct store *store = store_of(&rt->state->store);
    if (store == NULL)
        return;
    if (state_stop_began_ns(rt) != 0)
        store_end_stop(store);
    store_detach(store, &rt->log);
}

void state_fini(struct state *state)
{
    snapshots_fini(&state->snapshots);
    unsaved_fini(&state->unsaved);
    wipes_fini(&state->wipes);
    arrivals_fini(&state->arrivals);
}

void state_read_stats(const struct runtime *rt, mesh_stats *stats)
{
    const struct snapshots *s = &rt->state->snapshots;
    stats->snapshots = atomic_load_explicit(&s->count, memory_order_relaxed);
    stats->snapshot_bytes = atomic_load_explicit(&s->bytes, memory_order_relaxed);
    stats->unsaved_snapshots = atomic_load_explicit(&rt->state->unsaved.count, memory_order_relaxed);
}

void state_read_health(struct runtime *rt, struct store *store, struct store_health *health)
{
    int error = MESH_OK;
    store_read_health(store, health);
    const uint64_t kept_ms = unsaved_oldest_ms(rt, &error);
    if (kept_ms > health->oldest_unsaved_ms)
        health->oldest_unsaved_ms = kept_ms;
    if (kept_ms != 0 && health->failing_since_ms == 0) {
        health->failing_since_ms = clock_wall_ms() - kept_ms;
        snprintf(health->why.text, sizeof health->why.text, "%" PRIu64 " snapshots are kept for a retry after %s",
                 atomic_load_explicit(&rt->state->unsaved.count, memory_order_relaxed), mesh_error_name(error));
    }
}

int state_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out)
{
    int rc;
    if (rt->kinds.snapshots->in_memory)
        return snapshots_load(&rt->state->snapshots, key, out, NULL);
    return unsaved_read(rt, key, out, NULL, &(struct unsaved_write){0}, &rc) ? rc : state_store_read(rt, key, out);
}

int state_adopt(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, bool *conflict)
{
    return rt->kinds.snapshots->adopt(rt, key, state, conflict);
}

void state_count_failure(struct runtime *rt, const mesh_store_key *key)
{
    struct class *class;
    if (runtime_class_here(rt, key->module, key->capability, &class) == MESH_OK)
        stats_note_shared(rt, class_index_of(class), COUNT_SAVE_FAILURES);
}

/* ---- The stop ---- */

uint64_t state_stop_began_ns(const struct runtime *rt)
{
    return atomic_load_explicit(&rt->state->stop_ns, memory_order_relaxed);
}

void state_begin_stop(struct runtime *rt)
{
    struct store *store = store_of(&rt->state->store);
    uint64_t none = 0;
    if (!atomic_compare_exchange_strong_explicit(&rt->state->stop_ns, &none, clock_now_ns() | 1, memory_order_relaxed,
                                                 memory_order_relaxed) ||
        store == NULL)
        return;
    store_begin_stop(store, rt->options.drain_ms);
    if (store_is_database(store))
        background_request(&rt->state->stop_probe, 0);
}

uint32_t state_stop_wait_ms(const struct runtime *rt)
{
    enum { STATE_OVERDUE_WAIT_MS = 250 };
    const struct store *store = store_of(&rt->state->store);
    if (store == NULL || !store_is_database(store))
        return rt->options.drain_ms;
    const uint64_t now_ns = clock_now_ns(), give_up_ns = store_give_up_ns(store);
    const uint64_t ms = (give_up_ns > now_ns ? (give_up_ns - now_ns) / 1000000 : 0) + STATE_OVERDUE_WAIT_MS;
    return ms < rt->options.drain_ms ? (uint32_t)ms : rt->options.drain_ms;
}

uint64_t state_end_stop(struct runtime *rt, bool stopped, uint64_t pending)
{
    struct store *store = store_of(&rt->state->store);
    struct store_health health = {0};
    if (store != NULL && stopped) {
        store_await_stop(store);
    } else if (store != NULL) {
        store_end_stop(store);
        store_read_health(store, &health);
    }
    if (!stopped)
        atomic_store_explicit(&rt->state->stop_ns, 0, memory_order_relaxed);
    const uint64_t unsaved = discard_losses(rt, &rt->discards.stop, DISCARD_STATE) + health.waiting + pending +
                             atomic_load_explicit(&rt->state->unsaved.count, memory_order_relaxed);
    if (unsaved > 0)
        log_write(&rt->log, MESH_LOG_ERROR, "stopping with unsaved changes", log_number("changes", (int64_t)unsaved),
                  log_number("drain_ms", rt->options.drain_ms));
    return unsaved;
}

/* ---- A process ---- */

mesh_store_key state_key_of(struct actor *a)
{
    return (mesh_store_key){
        .capability = a->class->capability->name, .module = a->class->module->ops.name, .id = {actor_id(a), a->id_len}};
}

uint64_t state_hold_epoch(const struct actor *a)
{
    struct local_shard *local = actor_shard(a);
    spin_lock(&local->lock);
    const uint64_t epoch = local->epoch;
    spin_unlock(&local->lock);
    return epoch;
}

int state_check_snapshot(const struct runtime *rt, const mesh_buf *snapshot)
{
    const bool is_sound = snapshot->sound == ~snapshot->len && snapshot->len <= MESH_SNAPSHOT_MAX_BYTES;
    return is_sound && !rt->options.check_read_only ? MESH_OK : term_check_snapshot(mesh_buf_bytes(snapshot));
}

int state_restore(struct coroutine *c, struct actor *a, bool discard)
{
    const struct state_ops *kind = a->class->state_ops;
    const mesh_module *module = &a->class->module->ops;
    if (discard || module->restore == NULL)
        return MESH_ENOPROCESS;
    uint32_t changed;
    LOCAL_BUF(saved);
    user_begin(c->worker);
    int rc = kind->load(c->self.runtime, a, &saved, &changed);
    (void)process_after_user(c);
    const mesh_term snapshot = mesh_buf_term(&saved);
    if (rc == MESH_OK)
        rc = stray_beacon_start(c, snapshot, changed == STATE_UNCHANGED && stray_beacon_is_possible(snapshot, 0));
    else if (rc != MESH_ENOPROCESS)
        process_blame(&c->self, "load", rc, NULL);
    if (rc != MESH_OK)
        return rc == MESH_ENOPROCESS ? rc : MESH_EINIT;
    if (kind->on_restored != NULL) {
        user_begin(c->worker);
        kind->on_restored(c->self.runtime, a);
        (void)process_after_user(c);
    }
    atomic_store_explicit(&a->last_use, changed, memory_order_relaxed);
    return MESH_OK;
}

void state_report_reason(struct coroutine *c, struct actor *a, const char *text, mesh_term reason)
{
    stats_count(worker_stats(c->worker, class_index_of(a->class)), COUNT_SAVE_FAILURES);
    process_log(c->self.runtime, MESH_LOG_ERROR, text, a, reason);
}

void state_report_failure(struct coroutine *c, struct actor *a, const char *text, int rc)
{
    uint8_t space[MESSAGE_INLINE];
    state_report_reason(c, a, text, process_atom_term(mesh_error_name(rc), space));
}

bool state_check_size(struct runtime *rt, struct actor *a, size_t bytes)
{
    const uint32_t limit = rt->options.max_state;
    if (__builtin_expect(bytes <= limit / 2, 1))
        return true;
    struct relations *relations = relations_of(a);
    if (!relations->is_large) {
        const mesh_store_key key = state_key_of(a);
        log_limited(&rt->log, &rt->state->log_large, clock_now_ns(), MESH_LOG_WARN, "state is over half of max_state",
                    log_name("module", mesh_str(key.module)), log_name("capability", mesh_str(key.capability)),
                    log_bytes("id", key.id), log_number("bytes", (int64_t)bytes), log_number("max_state", limit));
    }
    relations->is_large = true;
    if (bytes > limit)
        limit_reached(rt->limits, LIMIT_STATE);
    return bytes <= limit;
}

mesh_term state_size_reason(size_t bytes, uint32_t limit, uint8_t space[MESSAGE_INLINE])
{
    LOCAL_BUF(reason);
    const int rc = mesh_build(&reason, "{:max_state, ~u, ~u}", (uint64_t)bytes, limit);
    const size_t len = reason.len;
    assert(rc == MESH_OK && len <= MESSAGE_INLINE); /* the term fits the local buffer, so nothing can fail */
    memcpy(space, reason.data, len);
    return (mesh_term){.data = space, .len = len};
}

int state_add_ties(struct actor *a, mesh_buf *out, struct saved_state *state)
{
    if (!ties_exist(a) || a->class->durable)
        return MESH_OK;
    LOCAL_BUF(series);
    const size_t len = out->len;
    int rc = ties_encode(a, &series);
    rc = rc ? rc : mesh_buf_append(out, series.data, series.len);
    if (state->snapshot.data != NULL)
        state->snapshot.data = out->data;
    state->ties = (mesh_bytes){out->data + len, out->len - len};
    return rc;
}

static bool state_has_snapshots(const struct actor *a)
{
    return a->class->state_ops->put != NULL && a->class->module->ops.snapshot != NULL;
}

/* Takes a valid snapshot, or logs why it cannot. An activation's last snapshot may exceed max_state, or lose its
 * invalid fields, since the state is in memory already and has no other copy. A stop ends the ties. */
static bool state_take(struct coroutine *c, struct actor *a, bool is_last, mesh_buf *out, struct saved_state *state)
{
    struct runtime *rt = c->self.runtime;
    const uint32_t limit = is_last ? MESH_SNAPSHOT_MAX_BYTES : rt->options.max_state;
    int rc = callback_snapshot(c, out);
    if (rc == MESH_OK)
        rc = state_check_snapshot(rt, out);
    if (rc != MESH_OK && is_last)
        rc = salvage_snapshot(c, rc, out);
    if ((rc == MESH_OK || rc == MESH_ETOOBIG) && !state_check_size(rt, a, out->len) && out->len > limit) {
        uint8_t space[MESSAGE_INLINE];
        state_report_reason(c, a, "cannot save snapshot", state_size_reason(out->len, limit, space));
        return false;
    }
    if (rc == MESH_OK) {
        *state = merge_describe(rt, a, mesh_buf_term(out));
        rc = c->self.requests.stop && c->ending == NULL ? MESH_OK : state_add_ties(a, out, state);
    }
    if (rc != MESH_OK) {
        *state = (struct saved_state){0};
        state_report_failure(c, a, "cannot save snapshot", rc);
    }
    return rc == MESH_OK;
}

bool state_take_for_move(struct coroutine *c, struct actor *a, mesh_buf *out, struct saved_state *state)
{
    if (!state_has_snapshots(a))
        return false;
    const bool taken = state_take(c, a, true, out, state);
    if (!taken)
        ending_discard_state(c, DISCARD_NOT_HANDED_OVER);
    return taken;
}

/* Saves a process's state. Returns whether it is saved, kept for a retry, or superseded by a later one. */
static bool state_put(struct coroutine *c, struct actor *a, struct saved_state *state)
{
    assert(state->snapshot.data != NULL && !a->class->durable);
    state->version.epoch = state_hold_epoch(a);
    state->has_checkpoint = state->has_checkpoint || c->self.requests.checkpoint;
    user_begin(c->worker);
    const int rc = a->class->state_ops->put(c->self.runtime, a, state);
    process_after_user(c);
    if (rc == MESH_OK) {
        atomic_fetch_or_explicit(&a->flags, ACTOR_SAVED, memory_order_relaxed);
        actor_set_fact(a, ACTOR_HAS_CHECKPOINT, state->has_checkpoint);
    } else {
        state_report_failure(c, a, "cannot save snapshot", rc);
    }
    c->self.is_settled = rc == MESH_OK;
    if (rc == MESH_EMOVED)
        ending_discard_state(c, DISCARD_CONFLICT);
    return rc == MESH_OK || rc == MESH_EMOVED;
}

bool state_save(struct coroutine *c, struct actor *a, bool is_last)
{
    struct saved_state state;
    if (!state_has_snapshots(a))
        return true;
    LOCAL_BUF(out);
    const bool saved = state_take(c, a, is_last, &out, &state) && state_put(c, a, &state);
    if (!saved && is_last)
        ending_discard_state(c, DISCARD_NOT_SAVED);
    return saved;
}

void state_drop_saved_ties(struct coroutine *c, struct actor *a, bool drops_all)
{
    const bool is_settled = c->self.is_settled;
    struct saved_state state = {0};
    LOCAL_BUF(out);
    ties_stop(c, false);
    user_begin(c->worker);
    int rc = a->class->state_ops->load(c->self.runtime, a, &out, &state.version.changed);
    (void)process_after_user(c);
    if (rc == MESH_OK && ties_exist(a)) {
        state.snapshot = mesh_buf_term(&out);
        state.has_checkpoint = actor_has_fact(a, ACTOR_HAS_CHECKPOINT);
        if (drops_all)
            ties_stop(c, false);
        else
            ties_drop_crashed(a);
        if ((rc = state_add_ties(a, &out, &state)) == MESH_OK)
            (void)state_put(c, a, &state);
    }
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        state_report_failure(c, a, "cannot save snapshot", rc);
    c->self.is_settled = is_settled;
}

/* For strict tests: passivates and restores a process before it handles m. The snapshot is not saved. */
enum fate state_rehearse(struct coroutine *c, struct actor *a, struct message *m)
{
    const uint16_t has_saved = atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_SAVED;
    struct saved_state state;
    LOCAL_BUF(out);
    if (!state_take(c, a, false, &out, &state))
        return process_dispatch(c, a, m);
    c->self.is_settled = true;
    actor_put_first(a, m);
    (void)process_end_passivated(c);
    m = actor_next(a);
    const int rc = process_start(c, a, m, &state.snapshot);
    if (rc != MESH_OK) { /* the process ends for real, so its state must be saved */
        (void)state_put(c, a, &state);
        return process_fail_start(c, m, rc);
    }
    atomic_fetch_or_explicit(&a->flags, has_saved, memory_order_relaxed);
    atomic_store_explicit(&a->last_use, state.version.changed, memory_order_relaxed);
    return process_dispatch(c, a, m);
}

enum fate state_renew(struct coroutine *c, struct actor *a)
{
    struct saved_state state;
    LOCAL_BUF(out);
    if (!state_take(c, a, true, &out, &state))
        return ACTOR_KEPT;
    const int rc = process_replace_state(c, state.snapshot, REPLACE_UNDO, NULL);
    if (!c->self.is_terminated) { /* a reloadable process keeps its old state if restore fails */
        if (rc != MESH_OK)
            process_log(c->self.runtime, MESH_LOG_WARN, "process failed to start", a, payload_term(&c->self.reason));
        return ACTOR_KEPT;
    }
    if (!state_put(c, a, &state))
        ending_discard_state(c, DISCARD_NOT_SAVED);
    c->refused = rc;
    return process_fail_start(c, NULL, MESH_EINIT);
}

bool state_may_delete(const struct runtime *rt, const struct actor *a)
{
    return !state_has_snapshots(a) || a->class->state_ops->in_memory || rt->state->store.forget != NULL;
}

/* Returns the error for the caller of call_forget, given the result rc of the deletion. */
static int state_forget_error(const struct runtime *rt, const struct actor *a, int rc)
{
    if (!state_may_delete(rt, a))
        return MESH_EINVAL;
    return rc == MESH_EMOVED ? MESH_ENOTSAVED : rc == MESH_ENOPROCESS ? MESH_OK : rc;
}

void state_forget(struct coroutine *c, struct actor *a, struct message *request)
{
    const bool only_stops = request == NULL && !c->self.requests.forget;
    if (a->class->module->ops.snapshot == NULL || (only_stops && actor_has_fact(a, ACTOR_HAS_CHECKPOINT)))
        return;
    user_begin(c->worker);
    const int rc = a->class->state_ops->remove(c->self.runtime, a);
    process_after_user(c);
    if (rc != MESH_OK && rc != MESH_ENOPROCESS)
        state_report_failure(c, a, "cannot delete snapshot", rc);
    const int error = request != NULL ? state_forget_error(c->self.runtime, a, rc) : MESH_OK;
    if (error != MESH_OK)
        ticket_fail(c->self.runtime, c->worker, request, error, (mesh_term){0});
}
