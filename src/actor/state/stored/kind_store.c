/* Saved state in a mesh_store: the program's own, or SQLite or PostgreSQL through store_adapter.c.
 *
 * The store refuses a snapshot whose epoch is lower than the one it has, and version.h chooses the epoch. For that,
 * each process records its ancestor: the hash and the epoch of the snapshot that it loaded or saved last. A store
 * without epoch_of only reports that it refuses. If it still has the ancestor then, no other process has saved, and
 * higher epochs are tried until it accepts one.
 *
 * A write that fails in any other way is kept for a retry (unsaved.h), and from then on counts as saved. */
#include <string.h>

#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/merge.h"
#include "actor/state/release.h"
#include "actor/state/state.h"
#include "actor/state/stored/awake_beacon.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "store/store.h"

enum {
    KIND_TIMER_RETRY_MS = 1000,
    KIND_RAISE_MS = 250,    /* the first step above the clock when the stored epoch is unknown */
    KIND_FUTURE_MS = 60000, /* a stored epoch that is this far in the future came from a fast clock */
};

/* ---- The ancestor ---- */

/* The snapshot that a process loaded or saved last. The struct lies unaligned before the actor's id. */
struct ancestor {
    uint64_t hash;  /* the snapshot's merge_hash; 0 if there is no snapshot */
    uint64_t epoch; /* the snapshot's epoch in the store; 0 if unknown */
};

static void kind_set_ancestor(const struct runtime *rt, struct actor *a, mesh_term snapshot, uint64_t epoch)
{
    const struct ancestor ancestor = {merge_hash(rt, snapshot), epoch};
    memcpy(actor_id(a) - sizeof ancestor, &ancestor, sizeof ancestor);
}

static struct ancestor kind_ancestor(struct actor *a)
{
    struct ancestor ancestor;
    memcpy(&ancestor, actor_id(a) - sizeof ancestor, sizeof ancestor);
    return ancestor;
}

static bool kind_is_ancestor(const struct runtime *rt, struct actor *a, mesh_term snapshot)
{
    const uint64_t hash = kind_ancestor(a).hash;
    return hash != 0 && hash == merge_hash(rt, snapshot);
}

/* Adds the ancestor to the version of the process's own state. */
static void kind_add_ancestor(const struct runtime *rt, struct actor *a, struct saved_state *own)
{
    own->version.ancestor_epoch = kind_ancestor(a).epoch;
    own->version.equals_ancestor = kind_is_ancestor(rt, a, own->snapshot);
}

/* ---- Loading ---- */

static int kind_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out, struct store_adapter_extras *extras)
{
    const enum helper_kind before = task_set_helper_kind(HELPER_STORE);
    const int rc = store_adapter_load(&rt->state->store, key, out, extras);
    task_set_helper_kind(before);
    return rc;
}

int state_store_read(struct runtime *rt, const mesh_store_key *key, mesh_buf *out)
{
    return kind_read(rt, key, out, &(struct store_adapter_extras){0});
}

/* Whether the store has the snapshot with this hash. */
static bool kind_store_has(struct runtime *rt, const mesh_store_key *key, uint64_t hash)
{
    if (hash == 0)
        return false;
    LOCAL_BUF(stored);
    return state_store_read(rt, key, &stored) == MESH_OK && merge_hash(rt, mesh_buf_term(&stored)) == hash;
}

/* Returns the epoch of the stored snapshot, and advances the node's clock to it. Returns 0 if the store does not report
 * it. */
static uint64_t kind_stored_epoch(struct runtime *rt, const mesh_store_key *key)
{
    const mesh_store *store = &rt->state->store;
    uint64_t epoch = 0;
    const enum helper_kind before = task_set_helper_kind(HELPER_STORE);
    const bool is_known = store->epoch_of != NULL && store->epoch_of(store->context, key, &epoch) == MESH_OK;
    task_set_helper_kind(before);
    if (!is_known || epoch >= EPOCH_LIMIT)
        return 0;
    epochs_observe_stored(rt, epoch);
    return epoch;
}

/* Loads a process's snapshot. A snapshot that is kept for a retry (unsaved.h) is offered to the store first, since the
 * store may have a later one. After a kept deletion, the ancestor gets the deletion's epoch, so that the next state
 * replaces it. */
static int kind_load(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed)
{
    const mesh_store_key key = state_key_of(a);
    struct unsaved_write last = {0};
    LOCAL_BUF(ties);
    struct store_adapter_extras extras = {.ties = &ties};
    int rc;
    if (unsaved_settle(rt, &key) == MESH_OK || !unsaved_read(rt, &key, out, &ties, &last, &rc)) {
        rc = kind_read(rt, &key, out, &extras);
        last.has_checkpoint = extras.has_checkpoint;
        last.epoch = rc == MESH_OK ? kind_stored_epoch(rt, &key) : 0;
    }
    if (rc == MESH_OK && ties_can_be_saved(rt, a)) /* Otherwise the beacon in memory has brought the ties. */
        ties_load(rt, a, mesh_buf_bytes(&ties), extras.ties_are_outdated);
    const uint64_t epoch = last.epoch;
    actor_set_fact(a, ACTOR_HAS_CHECKPOINT, last.has_checkpoint);
    const bool partitioned = atomic_load_explicit(&rt->partition_tick, memory_order_relaxed) != 0;
    kind_set_ancestor(rt, a, rc == MESH_OK ? mesh_buf_term(out) : (mesh_term){0}, epoch);
    *changed = partitioned ? state_changed_of_epoch(rt, epoch) : STATE_LONG_AGO;
    if (rc == MESH_OK && stray_beacon_is_possible(mesh_buf_term(out), epoch))
        *changed = STATE_UNCHANGED;
    return rc;
}

bool state_store_defer_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    return arrivals_defer_start(c, a, m, fate) || load_slots_defer_start(c, a, m, fate);
}

static void kind_on_restored(struct runtime *rt, struct actor *a)
{
    const mesh_store *store = &rt->state->store;
    const mesh_store_key key = state_key_of(a);
    const enum helper_kind before = task_set_helper_kind(HELPER_STORE);
    if (store->restored != NULL)
        store->restored(store->context, &key);
    task_set_helper_kind(before);
}

/* ---- Saving ---- */

/* A function that writes a snapshot or a deletion to the store. */
typedef int (*kind_write_fn)(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write);

static int kind_prepare_write(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write)
{
    return rt->kinds.before_save != NULL && write->snapshot.data != NULL ? rt->kinds.before_save(rt, key->module)
                                                                         : MESH_OK;
}

static int kind_write_through(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write)
{
    const mesh_store *store = &rt->state->store;
    const enum helper_kind before = task_set_helper_kind(HELPER_STORE);
    const bool forgets = write->snapshot.data == NULL;
    int rc = kind_prepare_write(rt, key, write);
    if (rc == MESH_OK && !forgets)
        rc = store_adapter_save(store, key, runtime_module(rt, key->module), write);
    else if (forgets && store->forget != NULL)
        rc = store->forget(store->context, key, write->epoch);
    task_set_helper_kind(before);
    return forgets && rc == MESH_ENOPROCESS ? MESH_OK : rc;
}

/* Retries a write, in a store group of its own, because the process may be saving its awake beacon meanwhile. */
static int kind_write_again(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write)
{
    struct store *store = store_of(&rt->state->store);
    if (store == NULL)
        return kind_write_through(rt, key, write);
    const int rc = kind_prepare_write(rt, key, write);
    return rc ? rc : store_adapter_retry(store, rt->state->retry_group, key, runtime_module(rt, key->module), write);
}

static bool kind_is_stalled(struct runtime *rt)
{
    struct store *store = store_of(&rt->state->store);
    return store != NULL && store_is_stalled(store);
}

/* Writes to the store, or keeps the write for a retry if that fails. Both outcomes give MESH_OK. */
static int kind_write_or_keep(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write)
{
    int rc = unsaved_replace(rt, key, write);
    if (rc != MESH_ENOPROCESS)
        return rc;
    const uint64_t began_ns = clock_now_ns();
    rc = kind_is_stalled(rt) ? MESH_ETIMEOUT : kind_write_through(rt, key, write);
    return rc == MESH_OK || rc == MESH_EMOVED ? rc : unsaved_keep(rt, key, write, rc, began_ns);
}

/* After a refusal, retries the write with ever higher epochs, at most about 65 times, as long as the store still has
 * the ancestor. The steps grow by only a half, because the clocks of all nodes follow the accepted epoch, and each
 * restart has to exceed it again. */
static int kind_write_higher(struct runtime *rt, const mesh_store_key *key, struct unsaved_write *write,
                             kind_write_fn how)
{
    (void)kind_stored_epoch(rt, key); /* the clock catches up, so that later changes are accepted */
    const uint64_t from = epochs_next(rt);
    int rc = MESH_EMOVED;
    for (uint64_t ahead = 0; rc == MESH_EMOVED && from + ahead < EPOCH_LIMIT;
         ahead += ahead / 2 + (KIND_RAISE_MS << EPOCH_COUNTER_BITS)) {
        if (!kind_store_has(rt, key, write->ancestor_hash))
            break;
        write->epoch = max_u64(from + ahead, epochs_next(rt)); /* another process may have raised the clock */
        rc = how(rt, key, write);
    }
    return rc;
}

int state_store_retry(struct runtime *rt, const mesh_store_key *key, const struct unsaved_write *write)
{
    struct unsaved_write raised = *write;
    int rc = kind_write_again(rt, key, &raised);
    if (rc == MESH_EMOVED && write->epoch > STATE_LOWEST_EPOCH)
        rc = kind_write_higher(rt, key, &raised, kind_write_again);
    if (rc == MESH_OK)
        epochs_observe_stored(rt, raised.epoch);
    const bool is_moved_deletion = write->snapshot.data == NULL && write->ancestor_hash == 0;
    if (rc != MESH_EMOVED || write->epoch <= STATE_LOWEST_EPOCH || is_moved_deletion ||
        kind_store_has(rt, key, merge_hash(rt, write->snapshot)))
        return rc;
    state_count_failure(rt, key);
    discard(rt, NULL, DISCARD_STATE, DISCARD_CONFLICT);
    log_limited(&rt->log, &rt->state->log_failures, clock_now_ns(), MESH_LOG_ERROR,
                "dropping a kept snapshot; the store has a later one", log_name("module", mesh_str(key->module)),
                log_name("capability", mesh_str(key->capability)), log_bytes("id", key->id));
    return rc;
}

/* Replaces the ancestor in the store, raising *epoch as far as that takes. If `state` has no snapshot, deletes the
 * ancestor. Returns MESH_EMOVED if the store has a later state of another activation. */
static int kind_replace(struct runtime *rt, struct actor *a, uint64_t *epoch, const struct saved_state *state)
{
    const mesh_store_key key = state_key_of(a);
    const mesh_term snapshot = state->snapshot;
    struct unsaved_write write = {*epoch, kind_ancestor(a).hash, snapshot, state->has_checkpoint, state->ties};
    /* A retry gives up a write with the lowest epoch, so a changed state must not have it. A state that `restore` has
     * changed would, if the ancestor's epoch is unknown. */
    if (state->version.changed != STATE_UNCHANGED)
        write.epoch = max_u64(write.epoch, STATE_LOWEST_EPOCH + 1);
    int rc = kind_write_or_keep(rt, &key, &write);
    if (rc == MESH_EMOVED && !unsaved_has(rt, &key))
        rc = kind_write_higher(rt, &key, &write, kind_write_or_keep);
    *epoch = write.epoch;
    if (rc == MESH_OK) {
        epochs_observe_stored(rt, *epoch);
        kind_set_ancestor(rt, a, snapshot, *epoch);
    } else if (rc != MESH_EMOVED) { /* the store may have either state, so neither counts as the ancestor */
        kind_set_ancestor(rt, a, (mesh_term){0}, *epoch);
    }
    return rc;
}

/* Whether a built-in store must be written even if it has the state: for the id's first checkpoint, or for ties. */
static bool kind_lacks_extras(struct runtime *rt, const struct actor *a, const struct saved_state *state)
{
    const bool lacks_mark = state->has_checkpoint && !actor_has_fact(a, ACTOR_HAS_CHECKPOINT);
    return (lacks_mark || ties_if_any(a) != NULL) && store_of(&rt->state->store) != NULL;
}

static int kind_put(struct runtime *rt, struct actor *a, struct saved_state *state)
{
    const mesh_store_key key = state_key_of(a);
    const struct state_version *v = &state->version;
    kind_add_ancestor(rt, a, state);
    uint64_t epoch = state_version_store_epoch(rt, v);
    if (v->equals_ancestor) { /* the state is saved or kept already, so a failure loses nothing */
        struct unsaved_write again = {epoch, 0, state->snapshot, state->has_checkpoint, state->ties};
        if (kind_lacks_extras(rt, a, state)) {
            again.epoch = max_u64(epoch, v->ancestor_epoch);
            (void)kind_write_or_keep(rt, &key, &again);
        } else if (!unsaved_has(rt, &key) && !kind_is_stalled(rt)) {
            (void)kind_write_through(rt, &key, &again);
        }
        return MESH_OK;
    }
    const int rc = kind_replace(rt, a, &epoch, state);
    return rc == MESH_EMOVED && v->changed == STATE_UNCHANGED ? MESH_OK : rc;
}

/* Whether no more snapshots can be kept for a retry. A process that need not end then keeps running, so that its state
 * is not lost. */
static bool kind_is_full(struct runtime *rt, const struct actor *a, bool has_timed_out)
{
    (void)has_timed_out;
    const bool full = a->class->module->ops.snapshot != NULL && unsaved_is_full(rt, a->class->capability->usage);
    if (full)
        limit_reached(rt->limits, LIMIT_UNSAVED_SNAPSHOTS);
    return full;
}

static bool kind_save(struct coroutine *c, struct actor *a, bool is_last)
{
    if (is_last || !kind_is_full(c->self.runtime, a, false))
        return state_save(c, a, is_last);
    state_report_failure(c, a, "cannot save snapshot", MESH_ELIMIT);
    return false;
}

static int kind_remove(struct runtime *rt, struct actor *a)
{
    struct saved_state nothing = {.version = {.epoch = state_hold_epoch(a), .changed = tick_now()}};
    if (rt->state->store.forget == NULL)
        return MESH_OK;
    if (actor_is_fresh(a)) { /* a process that has not started has no ancestor yet */
        LOCAL_BUF(stored);
        (void)kind_load(rt, a, &stored, &(uint32_t){0}); /* an unreadable snapshot is deleted too */
    }
    kind_add_ancestor(rt, a, &nothing);
    return kind_replace(rt, a, &(uint64_t){state_version_store_epoch(rt, &nothing.version)}, &nothing);
}

/* ---- Moving to another node ---- */

/* Reads into `rival` a snapshot that another node has saved during a partition. Only the process can tell such a
 * snapshot from its own ancestor. */
static void kind_read_rival(struct runtime *rt, struct actor *a, const struct saved_state *own, mesh_buf *rival)
{
    const mesh_store_key key = state_key_of(a);
    if (atomic_load_explicit(&rt->partition_tick, memory_order_relaxed) == 0 || crash_has_happened(rt) ||
        !merge_is_wanted(rt, &key, own) || kind_is_ancestor(rt, a, own->snapshot))
        return;
    uint8_t space[MESSAGE_INLINE];
    /* The ancestor of a process with a kept snapshot is not the stored one. */
    const int rc = unsaved_has(rt, &key) || kind_is_stalled(rt) ? MESH_ENOTSAVED : state_store_read(rt, &key, rival);
    if (rc != MESH_OK && rc != MESH_ENOPROCESS) {
        discard(rt, NULL, DISCARD_STATE, DISCARD_CONFLICT);
        process_log(rt, MESH_LOG_WARN, "moving state may replace an unmerged one", a,
                    process_atom_term(mesh_error_name(rc), space));
    }
    if (rc != MESH_OK || kind_is_ancestor(rt, a, mesh_buf_term(rival)))
        mesh_buf_clear(rival);
}

/* The receiver cannot tell an ancestor in the store from a later change, so the sender fixes the store epoch. If the
 * ancestor's epoch is unknown, the only way to exceed it is to save the state here. */
static void kind_prepare_move(struct runtime *rt, struct actor *a, struct saved_state *state, mesh_buf *rival)
{
    const mesh_store_key key = state_key_of(a);
    kind_read_rival(rt, a, state, rival);
    const struct ancestor ancestor = kind_ancestor(a);
    const uint32_t changed = state->version.changed;
    uint64_t epoch;
    /* The receiver does not know this build's types. A failure must not keep the state from moving. */
    if (!kind_is_stalled(rt))
        (void)kind_prepare_write(rt, &key, &(struct unsaved_write){.snapshot = state->snapshot});
    const bool is_as_loaded = changed == STATE_LONG_AGO && kind_is_ancestor(rt, a, state->snapshot);
    if (ancestor.epoch == 0 && (changed == STATE_UNCHANGED || is_as_loaded))
        return;
    if (ancestor.epoch == 0 && kind_store_has(rt, &key, ancestor.hash)) {
        epoch = state_version_store_epoch(rt, &state->version);
        (void)kind_replace(rt, a, &epoch, state); /* the receiver saves it again, and reports a failure */
    } else {
        kind_add_ancestor(rt, a, state);
        const bool is_stored = state->version.equals_ancestor && ancestor.epoch != 0;
        epoch = is_stored ? ancestor.epoch : state_version_store_epoch(rt, &state->version);
    }
    state->version = (struct state_version){.epoch = epoch, .changed = changed, .exact = true};
    epochs_observe(rt, epoch);
}

/* Replaces a stored snapshot whose epoch is ahead of both nodes' clocks. No conflicting state was changed in the
 * future, so it is an ancestor, which the sender may have loaded without learning its epoch. */
static int kind_replace_future(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state,
                               uint64_t *epoch)
{
    const uint64_t sender_ms = (state->version.epoch >> EPOCH_COUNTER_BITS) + state_age_ms(state->version.changed);
    const uint64_t future_ms = max_u64(sender_ms, clock_wall_ms()) + KIND_FUTURE_MS;
    *epoch = kind_stored_epoch(rt, key) + 1;
    const struct unsaved_write write = {*epoch, 0, state->snapshot, state->has_checkpoint, state->ties};
    return *epoch >> EPOCH_COUNTER_BITS > future_ms ? kind_write_or_keep(rt, key, &write) : MESH_EMOVED;
}

int state_store_adopt(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state)
{
    uint64_t epoch = state_version_store_epoch(rt, &state->version);
    const struct unsaved_write write = {epoch, 0, state->deleted ? (mesh_term){0} : state->snapshot,
                                        state->has_checkpoint, state->ties};
    int rc = kind_write_or_keep(rt, key, &write);
    if (rc == MESH_EMOVED && !state->version.exact && epoch != STATE_LOWEST_EPOCH)
        rc = kind_replace_future(rt, key, state, &epoch);
    if (rc == MESH_OK)
        epochs_observe(rt, epoch);
    if (rc == MESH_EMOVED && (state->deleted || state->version.changed == STATE_UNCHANGED ||
                              kind_store_has(rt, key, merge_hash(rt, state->snapshot))))
        return MESH_OK; /* no change is lost */
    return rc;
}

bool state_store_beacon(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state)
{
    struct saved_state beacon = saved_beacon(state->version.epoch);
    if (saved_is_beacon(state) || store_of(&rt->state->store) == NULL)
        beacon.ties = state->ties;
    if (state->awake)
        (void)snapshots_adopt(&rt->state->snapshots, key, &beacon, &(bool){false});
    return !saved_is_beacon(state);
}

static int kind_adopt(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, bool *conflict)
{
    *conflict = false; /* the store does not report that it had another state */
    const int rc = state_store_beacon(rt, key, state) ? state_store_adopt(rt, key, state) : MESH_OK;
    if (rc != MESH_OK)
        state_count_failure(rt, key);
    return rc;
}

/* ---- Merging ---- */

static bool kind_prepare_merge(struct runtime *rt, struct actor *a, struct saved_state *own,
                               const struct saved_state *incoming)
{
    if (incoming->version.epoch == STATE_LOWEST_EPOCH && kind_is_ancestor(rt, a, incoming->snapshot))
        return false; /* the sender has only read this state from the store (kind_read_rival) */
    kind_add_ancestor(rt, a, own);
    if (own->version.changed != STATE_LONG_AGO || !own->version.equals_ancestor)
        return true;
    own->version.changed = state_changed_of_epoch(rt, own->version.ancestor_epoch); /* the state was only loaded */
    return !saved_snapshots_equal(own, incoming);
}

/* If the store has the incoming state too, the merged state counts as its descendant. */
static void kind_on_merged(struct runtime *rt, struct actor *a, const struct saved_state *incoming, bool wins)
{
    const mesh_store_key key = state_key_of(a);
    (void)wins;
    if (incoming->version.epoch == STATE_LOWEST_EPOCH && unsaved_has(rt, &key))
        return; /* the kept ancestor is going to replace this loser */
    if (!kind_is_ancestor(rt, a, incoming->snapshot) && kind_store_has(rt, &key, merge_hash(rt, incoming->snapshot)))
        kind_set_ancestor(rt, a, incoming->snapshot, kind_stored_epoch(rt, &key));
}

/* Completes the merge of merge->own with a state that another node has saved, which is loaded into `stored` and `ties`.
 * The store picks the winner: it accepts the own state, or refuses it. MESH_ENOPROCESS: no other node has saved. */
static int kind_let_store_decide(struct runtime *rt, struct actor *a, mesh_buf *stored, mesh_buf *ties,
                                 struct merge *merge)
{
    const mesh_store_key key = state_key_of(a);
    struct saved_state *own = &merge->own;
    int rc = unsaved_settle(rt, &key);
    if (rc != MESH_OK)
        return rc == MESH_ENOPROCESS ? MESH_ESYSTEM : rc;
    struct store_adapter_extras extras = {.ties = ties};
    rc = kind_read(rt, &key, stored, &extras);
    const mesh_term other = mesh_buf_term(stored);
    if (rc != MESH_OK || kind_is_ancestor(rt, a, other))
        return rc == MESH_OK ? MESH_ENOPROCESS : rc;
    own->has_checkpoint = own->has_checkpoint || extras.has_checkpoint;
    /* The version lacks the epoch of the shard's hold, which was renewed when the partition healed. */
    kind_add_ancestor(rt, a, own);
    const uint64_t other_epoch = kind_stored_epoch(rt, &key), epoch = state_version_store_epoch(rt, &own->version);
    const struct unsaved_write write = {epoch, 0, own->snapshot, own->has_checkpoint, own->ties};
    rc = own->snapshot.data != NULL ? kind_write_through(rt, &key, &write) : MESH_EMOVED;
    if (rc != MESH_OK && rc != MESH_EMOVED)
        return rc;
    const bool refused = rc == MESH_EMOVED;
    kind_set_ancestor(rt, a, refused ? other : own->snapshot, refused ? other_epoch : epoch);
    merge->incoming = (struct saved_state){.version.changed = state_changed_of_epoch(rt, other_epoch),
                                           .snapshot = other,
                                           .ties = extras.ties_are_outdated ? (mesh_bytes){0} : mesh_buf_bytes(ties),
                                           .has_checkpoint = extras.has_checkpoint};
    merge->incoming_wins = refused;
    /* A stored state that loses even to one without a dated change has no change to report. */
    merge->is_conflict = own->version.changed > (refused ? STATE_UNCHANGED : STATE_LONG_AGO);
    const bool only_loaded = own->version.changed == STATE_LONG_AGO && saved_snapshots_equal(own, &merge->incoming);
    return only_loaded ? MESH_ENOPROCESS : MESH_OK;
}

/* Merges a state that another node has saved. On MESH_OK, *fate is set, and m is back in the mailbox, unless m itself
 * has brought the same state. */
static int kind_merge_stored(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    struct runtime *rt = c->self.runtime;
    struct merge merge = {.peer = mesh_str("the store")};
    LOCAL_BUF(own);
    LOCAL_BUF(stored);
    LOCAL_BUF(ties);
    (void)merge_take_own(c, a, &own, &merge.own);
    user_begin(c->worker);
    const int rc = kind_let_store_decide(rt, a, &stored, &ties, &merge);
    process_after_user(c);
    if (rc == MESH_OK && merge.is_conflict && merge_message_has(m, &merge.incoming)) {
        *fate = process_after_handler(rt, c, a, m, merge_apply(c, a, m, &merge));
        return MESH_OK;
    }
    struct message *conflict = rc == MESH_OK ? message_get(&rt->messages, worker_messages(c->worker)) : NULL;
    if (conflict != NULL) {
        conflict->kind = MESSAGE_CONFLICT;
        process_put_back(c, a, m);
        *fate = process_after_handler(rt, c, a, conflict, merge_apply(c, a, conflict, &merge));
    }
    return rc == MESH_OK && conflict == NULL ? MESH_ENOMEM : rc;
}

/* Consumes a one-shot timer's message and sets the timer again: the process continues, so no start would renew it. */
static bool kind_postpone_timer(struct coroutine *c, struct message *m)
{
    if (m->kind != MESSAGE_INFO || !m->from_timer || timers_is_tick(m) || !ties_repeat_timer(c, m, KIND_TIMER_RETRY_MS))
        return false;
    message_finish(c->self.runtime, c->worker, m);
    return true;
}

/* Merges the process's state with the stored one before m is handled. If the store cannot be read, requests are
 * refused, since they might run on a losing state. */
static enum fate kind_compare(struct coroutine *c, struct actor *a, struct message *m)
{
    const mesh_module *module = &a->class->module->ops;
    const uint16_t flags = atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_COMPARES, memory_order_relaxed);
    enum fate fate = ACTOR_KEPT;
    int rc = MESH_ENOPROCESS;
    if ((flags & ACTOR_FRESH) == 0 && module->snapshot != NULL && module->restore != NULL)
        rc = kind_merge_stored(c, a, m, &fate);
    if (rc == MESH_OK)
        return fate;
    if (rc == MESH_ENOPROCESS) {
        atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_COMPARES, memory_order_relaxed);
        return process_admit(c->worker, c, a, m);
    }
    atomic_fetch_or_explicit(&a->flags, ACTOR_COMPARES, memory_order_relaxed);
    if (!message_has_trait(m, IS_ORDINARY) || m->kind == MESSAGE_CONFLICT)
        return process_dispatch(c, a, m);
    if (kind_postpone_timer(c, m))
        return ACTOR_KEPT;
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = process_atom_term(mesh_error_name(rc), space);
    tracing_fail(c, MESH_EINIT, reason);
    process_refuse_for(DISCARD_NOT_SAVED, c->worker, a->class, m, MESH_EINIT, reason);
    return ACTOR_KEPT;
}

const struct state_ops state_store_ops = {
    .extra_bytes = sizeof(struct ancestor),
    .defer_start = state_store_defer_start,
    .restore = state_restore,
    .save = kind_save,
    .renew = state_renew,
    .rehearse = state_rehearse,
    .forget = state_forget,
    .is_busy = kind_is_full,
    .release = release_process,
    .refuse = release_refuse,
    .baseline = merge_take_baseline,
    .compare = kind_compare,
    .merge = merge_handle,
    .requeue = merge_requeue,
    .load = kind_load,
    .on_restored = kind_on_restored,
    .put = kind_put,
    .remove = kind_remove,
    .prepare_move = kind_prepare_move,
    .adopt = kind_adopt,
    .prepare_merge = kind_prepare_merge,
    .on_merged = kind_on_merged,
};
