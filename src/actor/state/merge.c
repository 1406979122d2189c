/* Merging two states of one process: see merge.h.
 *
 * The runtime records only when a process last handled a message, and a read must not count as a change. So during a
 * partition, a hash of the snapshot, the *baseline*, is taken before a process's first message, and again at intervals
 * that grow with its size. If the snapshot still has that hash later, all messages since then were reads. */
#include "actor/state/merge.h"

#include <assert.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/process_replace.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/snapshots.h"
#include "actor/state/state.h"
#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

/* ---- The time of the last change ---- */

enum { MERGE_BYTES_PER_TICK = 2048 }; /* the wait between two hashes of a snapshot is one tick per this many bytes */

struct merge_baseline {
    uint64_t hash;
    uint32_t changed; /* the tick of the process's last change, if its snapshot still has that hash */
    uint32_t due;     /* the earliest tick at which to take the next hash, in the same partition */
};

uint64_t merge_hash(const struct runtime *rt, mesh_term snapshot)
{
    return snapshot.data != NULL ? siphash13(rt->key, snapshot.data, snapshot.len) | 1 : 0;
}

struct saved_state merge_describe(const struct runtime *rt, const struct actor *a, mesh_term snapshot)
{
    const struct merge_baseline *baseline = a->relations != NULL && !a->class->durable ? a->relations->baseline : NULL;
    const bool only_read = baseline != NULL && baseline->hash == merge_hash(rt, snapshot);
    const uint32_t used = atomic_load_explicit(&a->last_use, memory_order_relaxed); /* merge_outdate writes it too */
    const uint32_t changed = only_read && baseline->changed < used ? baseline->changed : used;
    const bool has_checkpoint = !a->class->durable && actor_has_fact(a, ACTOR_HAS_CHECKPOINT);
    return (struct saved_state){.version.changed = changed, .snapshot = snapshot, .has_checkpoint = has_checkpoint};
}

static bool merge_baseline_is_recent(const struct runtime *rt, const struct actor *a)
{
    const struct merge_baseline *baseline = a->relations != NULL ? a->relations->baseline : NULL;
    return baseline != NULL && tick_now() < baseline->due &&
           atomic_load_explicit(&a->last_use, memory_order_relaxed) >=
               atomic_load_explicit(&rt->partition_tick, memory_order_relaxed);
}

/* Returns false if the process has no snapshot. */
static bool merge_hash_state(struct coroutine *c, struct actor *a)
{
    LOCAL_BUF(now);
    if (a->class->module->ops.snapshot == NULL || callback_snapshot(c, &now) != MESH_OK)
        return false;
    const struct saved_state own = merge_describe(c->self.runtime, a, mesh_buf_term(&now));
    if (relations_of(a)->baseline == NULL)
        a->relations->baseline = must_malloc(sizeof(struct merge_baseline));
    *a->relations->baseline = (struct merge_baseline){merge_hash(c->self.runtime, own.snapshot), own.version.changed,
                                                      tick_now() + (uint32_t)(now.len / MERGE_BYTES_PER_TICK)};
    return true;
}

void merge_take_baseline(struct coroutine *c, struct actor *a)
{
    if (!merge_baseline_is_recent(c->self.runtime, a))
        (void)merge_hash_state(c, a);
}

/* Records when a state that a merge has restored was changed. If the process was used after that, a baseline holds the
 * time of the change, so that the process does not look idle. */
static void merge_date_state(struct coroutine *c, struct actor *a, uint32_t changed, bool is_restored)
{
    const uint32_t used = atomic_exchange_explicit(&a->last_use, changed, memory_order_relaxed);
    if (is_restored && used > changed && !a->class->durable && merge_hash_state(c, a))
        /* This fails if merge_outdate has run meanwhile, whose time must stay. */
        (void)atomic_compare_exchange_strong_explicit(&a->last_use, &changed, used, memory_order_relaxed,
                                                      memory_order_relaxed);
}

void merge_outdate(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    _Static_assert((int)STATE_LONG_AGO == (int)SHARD_USE_OUTDATED, "shard_idle_since recognises it");
    struct local_shard *local = shard_lock(cap, shard);
    atomic_store_explicit(&cap->outdated_tick, tick_now(), memory_order_relaxed);
    for (uint32_t i = 0; i < local->count; i++)
        atomic_store_explicit(&local->actors[i]->last_use, STATE_LONG_AGO, memory_order_relaxed);
    spin_unlock(&local->lock);
    snapshots_set_changed(&rt->state->snapshots, cap->name, shard, cap->shards, STATE_LONG_AGO);
}

/* ---- MESSAGE_CONFLICT, whose body is {Peer, Epoch, Changed, Exact, HasCheckpoint, Snapshot, Ties} ---- */

bool merge_needs_process(struct runtime *rt, const struct class *class, const mesh_store_key *key,
                         const struct saved_state *state)
{
    const struct state_ops *kind = class->state_ops;
    return module_serving(class->module)->ops.conflict != NULL && kind->load != NULL &&
           (!kind->in_memory || snapshots_has_other(&rt->state->snapshots, key, state));
}

bool merge_is_wanted(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state)
{
    if (state->deleted || state->version.changed == STATE_UNCHANGED)
        return false;
    const struct module *module = runtime_module(rt, key->module);
    return module != NULL && !module->ops.durable && module_serving(module)->ops.conflict != NULL;
}

struct saved_state merge_loser_of(mesh_term snapshot)
{
    return (struct saved_state){.version = {.epoch = STATE_LOWEST_EPOCH, .changed = STATE_LONG_AGO, .exact = true},
                                .snapshot = snapshot};
}

bool merge_is_required(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state)
{
    return rt->kinds.snapshots->in_memory && merge_is_wanted(rt, key, state) &&
           snapshots_has_other(&rt->state->snapshots, key, state);
}

/* Returns the epoch (route.h) that lets a conflict start its process without asking the cluster. The cluster may be
 * holding the shard back until this very state has arrived. */
static uint64_t merge_start_epoch(const struct class *class, mesh_bytes id)
{
    struct local_shard *local = shard_lock(class->capability, phash2_range(id, class->capability->shards));
    const uint64_t epoch = local->held ? local->epoch : 0;
    spin_unlock(&local->lock);
    return epoch;
}

int merge_send(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, mesh_bytes peer)
{
    const struct state_version *v = &state->version;
    struct incoming_request s = {.id = key->id, .kind = MESSAGE_CONFLICT, .origin = ROUTE_FROM_NODE};
    int rc = runtime_class_here(rt, key->module, key->capability, &s.class);
    if (rc != MESH_OK)
        return rc;
    LOCAL_BUF(payload);
    rc = mesh_build(&payload, "{~b, ~u, ~u, ~o, ~o, ~t, ~b}", peer, v->epoch, (uint64_t)v->changed, v->exact,
                    state->has_checkpoint, state->snapshot, state->ties);
    if (rc == MESH_OK) {
        s.payload = mesh_buf_term(&payload);
        s.start_epoch = merge_start_epoch(s.class, key->id);
        rc = incoming_send_to_id(rt, NULL, &s);
    }
    return rc;
}

static int merge_decode(const struct message *m, struct merge *merge)
{
    struct state_version *v = &merge->incoming.version;
    uint64_t changed = 0;
    *merge = (struct merge){0};
    const int rc =
        mesh_match(message_term(m), "{~b, ~u, ~u, ~o, ~o, ~t, ~b}", &merge->peer, &v->epoch, &changed, &v->exact,
                   &merge->incoming.has_checkpoint, &merge->incoming.snapshot, &merge->incoming.ties);
    v->changed = (uint32_t)changed;
    return rc;
}

bool merge_message_has(const struct message *m, const struct saved_state *state)
{
    struct merge merge;
    return m->kind == MESSAGE_CONFLICT && merge_decode(m, &merge) == MESH_OK &&
           saved_snapshots_equal(&merge.incoming, state);
}

void merge_requeue(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m)
{
    struct merge merge;
    if (merge_decode(m, &merge) == MESH_OK)
        rt->state->requeue(rt->routing.context, class, id, &merge.incoming);
}

void merge_defer(struct runtime *rt, const struct class *class, mesh_bytes id, const struct saved_state *kept,
                 const struct saved_state *other)
{
    if (other->version.changed != STATE_UNCHANGED && !saved_snapshots_equal(kept, other) && rt->state->requeue != NULL)
        rt->state->requeue(rt->routing.context, class, id, other);
}

/* ---- The merge ---- */

void merge_log(struct runtime *rt, const mesh_store_key *key, mesh_bytes peer, bool peer_wins)
{
    const mesh_bytes self = mesh_str(rt->name);
    discard(rt, NULL, DISCARD_STATE, DISCARD_CONFLICT);
    log_limited(&rt->log, &rt->state->log_conflicts, clock_now_ns(), MESH_LOG_WARN,
                "conflicting process states; keeping the later change", log_name("stays", peer_wins ? peer : self),
                log_name("dropped", peer_wins ? self : peer), log_name("capability", mesh_str(key->capability)),
                log_name("module", mesh_str(key->module)), log_bytes("id", key->id));
}

int merge_take_own(struct coroutine *c, struct actor *a, mesh_buf *out, struct saved_state *own)
{
    int rc = a->class->module->ops.snapshot != NULL ? callback_snapshot(c, out) : MESH_OK;
    if (rc == MESH_OK)
        *own = merge_describe(c->self.runtime, a, mesh_buf_term(out));
    if (rc == MESH_OK && out->len > 0)
        rc = state_add_ties(a, out, own);
    if (rc != MESH_OK) {
        state_report_failure(c, a, "cannot save snapshot", rc);
        *own = (struct saved_state){0};
    }
    return rc;
}

/* After a failed restore, saves the winning state and requeues the loser, so that the next activation merges them. */
static void merge_postpone(struct coroutine *c, struct actor *a, const struct merge *merge)
{
    const mesh_store_key key = state_key_of(a);
    user_begin(c->worker);
    const int rc = state_adopt(c->self.runtime, &key, &merge->incoming, &(bool){false});
    (void)process_after_user(c);
    if (rc != MESH_OK) {
        state_report_failure(c, a, "cannot save snapshot", rc);
        discard(c->self.runtime, c->worker, DISCARD_STATE, DISCARD_CONFLICT);
    }
    struct saved_state loser = merge->own;
    loser.version.epoch = STATE_LOWEST_EPOCH; /* with the winner's epoch, a store would accept the loser */
    merge_defer(c->self.runtime, a->class, key.id, &merge->incoming, &loser);
}

/* Restores the winning state. A failure leaves the process without a state, so any error counts as a crash. */
static int merge_replace_state(struct coroutine *c, struct actor *a, const struct merge *merge)
{
    const uint32_t own = merge->own.version.changed, incoming = merge->incoming.version.changed;
    ties_merge_winner(c, merge->incoming.ties);
    const int rc = process_replace_state(c, merge->incoming.snapshot, REPLACE_MERGE, NULL);
    shard_note_start(a);
    /* A store without epoch_of gives no time for its state. That state has won, so use the loser's time for it. */
    const bool undated = merge->incoming.version.epoch == 0 && own > incoming;
    merge_date_state(c, a, undated ? own : incoming, rc == MESH_OK);
    if (rc != MESH_OK && merge->own.snapshot.data != NULL && !a->class->durable)
        merge_postpone(c, a, merge);
    return rc == MESH_OK ? MESH_OK : MESH_ECRASHED;
}

int merge_apply(struct coroutine *c, struct actor *a, struct message *m, const struct merge *merge)
{
    const struct state_ops *kind = a->class->state_ops;
    const mesh_store_key key = state_key_of(a);
    assert(m->kind == MESSAGE_CONFLICT && c->self.actor == a);
    assert(!merge->incoming_wins || a->class->module->ops.restore != NULL);
    /* Live clients have missed the events of the partition's other side, so reset them before any new event. */
    if (actor_has_clients(a) && (merge->incoming_wins || merge->is_conflict))
        c->self.runtime->clients.reset(c);
    const int rc = merge->incoming_wins ? merge_replace_state(c, a, merge) : MESH_OK;
    if (merge->incoming.has_checkpoint && !a->class->durable)
        actor_set_fact(a, ACTOR_HAS_CHECKPOINT, true);
    if (rc == MESH_OK && kind->on_merged != NULL) {
        user_begin(c->worker);
        kind->on_merged(c->self.runtime, a, &merge->incoming, merge->incoming_wins);
        process_after_user(c);
    }
    if (rc != MESH_OK || !merge->is_conflict)
        return rc;
    if (!merge->incoming_wins)
        ties_merge_loser(c, merge->incoming.ties);
    if (actor_module(a)->ops.conflict != NULL)
        return process_run_handler(c->worker, c, a, m,
                                   (merge->incoming_wins ? &merge->own : &merge->incoming)->snapshot);
    merge_log(c->self.runtime, &key, merge->peer, merge->incoming_wins);
    return MESH_OK;
}

/* Picks the winner. Returns false if the incoming state is a copy of one that the process has had. */
static bool merge_decide(struct runtime *rt, struct actor *a, struct merge *merge)
{
    const struct state_ops *kind = a->class->state_ops;
    struct state_version *own = &merge->own.version;
    const struct state_version *incoming = &merge->incoming.version;
    own->is_running = true;
    own->epoch = incoming->epoch; /* ignore the shard's epoch in a tie: it grows even if the state is unchanged */
    if (kind->prepare_merge != NULL && !kind->prepare_merge(rt, a, &merge->own, &merge->incoming))
        return false;
    merge->incoming_wins = a->class->module->ops.restore != NULL && state_version_wins(incoming, own);
    merge->is_conflict = (merge->incoming_wins ? own : incoming)->changed != STATE_UNCHANGED;
    return true;
}

enum fate merge_handle(struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = c->self.runtime;
    struct merge merge;
    LOCAL_BUF(own);
    int rc = merge_decode(m, &merge);
    const int snapshot_rc = merge_take_own(c, a, &own, &merge.own);
    if (rc == MESH_OK && a->class->durable) /* abort if the snapshot failed, or the intact saved state would lose */
        rc = snapshot_rc;
    if (rc == MESH_OK && merge_decide(rt, a, &merge))
        rc = merge_apply(c, a, m, &merge);
    return process_after_handler(rt, c, a, m, rc);
}
