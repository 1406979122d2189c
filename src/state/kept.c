/* Saved states: see kept.h.
 *
 * A store refuses a snapshot whose epoch is lower than the one it has. Two rules choose the epoch.
 *
 * A state beats its ancestors, whatever the clocks say. Each process notes the hash and the epoch of the snapshot that
 * it loaded or saved last. A changed state gets a higher epoch than that, and an unchanged one never does, so it cannot
 * replace a descendant either. A store without epoch_of only says that it refuses. If it still has the noted snapshot
 * then, no other process has saved, and higher epochs are tried until it accepts one.
 *
 * Of two states that were changed on both sides of a partition, the later change wins. So the epoch is the time of the
 * last change on the epoch clock (epochs.h), or the epoch of the hold if that is later. */
#include "state/kept.h"

#include <string.h>

#include "base/clock.h"
#include "runtime/actor.h"
#include "runtime/epochs.h"
#include "runtime/runtime.h"
#include "runtime/worker.h"
#include "state/process_meet.h"
#include "state/process_state.h"
#include "state/snapshots.h"

enum {
    KEPT_UNCHANGED = 1,     /* the epoch of a state that is to replace no change */
    KEPT_RAISE_MS = 250,    /* the first step above the clock for an unknown epoch */
    KEPT_FUTURE_MS = 60000, /* a stored epoch that is this far in the future came from a fast clock */
};

static bool kept_in_memory(const struct runtime *rt)
{
    return rt->store.context == &rt->snapshots;
}

static uint64_t kept_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---- The snapshot that the store has, as far as the process knows ---- */

/* Lies unaligned before the actor's id. */
struct kept_note {
    uint64_t hash;  /* 0: there is no snapshot */
    uint64_t epoch; /* 0: unknown */
};

uint32_t kept_note_bytes(const struct runtime *rt, const struct module *module)
{
    return kept_in_memory(rt) || module->ops.snapshot == NULL ? 0 : sizeof(struct kept_note);
}

static uint64_t kept_hash(const struct runtime *rt, mesh_term snapshot)
{
    return snapshot.data != NULL ? siphash13(rt->key, snapshot.data, snapshot.len) | 1 : 0;
}

static void kept_set_note(const struct runtime *rt, struct actor *a, mesh_term snapshot, uint64_t epoch)
{
    const struct kept_note note = {kept_hash(rt, snapshot), epoch};
    if (a->class->note_bytes != 0)
        memcpy(actor_id(a) - sizeof note, &note, sizeof note);
}

static struct kept_note kept_note_of(const struct actor *a)
{
    struct kept_note note = {0, 0};
    if (a->class->note_bytes != 0)
        memcpy(&note, actor_id((struct actor *)a) - sizeof note, sizeof note);
    return note;
}

bool kept_is_loaded(const struct runtime *rt, const struct actor *a, mesh_term snapshot)
{
    const uint64_t hash = kept_note_of(a).hash;
    return hash != 0 && hash == kept_hash(rt, snapshot);
}

/* Whether the store has the snapshot with this hash. */
static bool kept_store_has(struct runtime *rt, const mesh_store_key *key, uint64_t hash)
{
    mesh_buf there;
    if (hash == 0)
        return false;
    mesh_buf_init(&there);
    const bool same =
        rt->store.load(rt->store.context, key, &there) == MESH_OK && kept_hash(rt, mesh_buf_term(&there)) == hash;
    mesh_buf_fini(&there);
    return same;
}

/* ---- Epochs ---- */

/* The epoch of the stored snapshot, to which the clock advances; 0 if the store does not say. */
static uint64_t kept_stored_epoch(struct runtime *rt, const mesh_store_key *key)
{
    uint64_t epoch = 0;
    if (rt->store.epoch_of == NULL || rt->store.epoch_of(rt->store.context, key, &epoch) != MESH_OK ||
        epoch >= EPOCH_LIMIT)
        return 0;
    epochs_observe_stored(rt, epoch);
    return epoch;
}

static uint32_t kept_now_tick(void)
{
    return (uint32_t)(clock_now_ns() >> TICK_SHIFT);
}

/* The epoch of a change at a tick, under a hold with the epoch `held`. */
static uint64_t kept_epoch_at(const struct runtime *rt, uint64_t held, uint32_t changed)
{
    if (changed <= PROCESS_LONG_AGO)
        return KEPT_UNCHANGED;
    return kept_max(held, epochs_ms_at(rt, (uint64_t)changed << TICK_SHIFT) << EPOCH_COUNTER_BITS);
}

/* The inverse. */
static uint32_t kept_tick_of(const struct runtime *rt, uint64_t epoch)
{
    const uint64_t now_ns = clock_now_ns(), now_ms = epochs_ms_at(rt, now_ns), ms = (epoch >> EPOCH_COUNTER_BITS) + 1;
    const uint64_t age_ms = now_ms > ms ? now_ms - ms : 0;
    if (epoch <= KEPT_UNCHANGED || age_ms >= now_ns / 1000000)
        return PROCESS_LONG_AGO;
    return (uint32_t)kept_max(PROCESS_LONG_AGO, (now_ns - age_ms * 1000000) >> TICK_SHIFT);
}

uint32_t kept_changed(const struct runtime *rt, const struct actor *a)
{
    return kept_tick_of(rt, kept_note_of(a).epoch);
}

/* The epoch under which a process's own state is saved. */
static uint64_t kept_epoch_of(const struct runtime *rt, const struct actor *a, uint64_t held,
                              const struct remains *state)
{
    if (kept_is_loaded(rt, a, state->snapshot))
        return KEPT_UNCHANGED;
    return kept_max(kept_epoch_at(rt, held, state->changed), kept_note_of(a).epoch + 1);
}

static uint64_t kept_held_epoch(const struct actor *a)
{
    struct row *row = actor_row(a);
    spin_lock(&row->lock);
    const uint64_t epoch = row->epoch;
    spin_unlock(&row->lock);
    return epoch;
}

/* ---- Writing ---- */

/* Without a snapshot, deletes the stored one. */
static int kept_put(const struct mesh_store *store, const mesh_store_key *key, const struct remains *state)
{
    return state->snapshot.data != NULL ? store->save(store->context, key, state->epoch, state->snapshot)
                                        : store->forget(store->context, key, state->epoch);
}

/* Tries ever higher epochs while the store has the noted snapshot, about 65 at most. The steps grow by only a half,
 * because the clocks of all nodes follow the accepted epoch, and each restart has to exceed it again. */
static int kept_put_higher(struct runtime *rt, const struct actor *a, const mesh_store_key *key, struct remains *state)
{
    const uint64_t from = epochs_next(rt);
    int rc = MESH_EMOVED;
    for (uint64_t ahead = 0; rc == MESH_EMOVED && from + ahead < EPOCH_LIMIT;
         ahead += ahead / 2 + (KEPT_RAISE_MS << EPOCH_COUNTER_BITS)) {
        if (!kept_store_has(rt, key, kept_note_of(a).hash))
            break;
        state->epoch = kept_max(from + ahead, epochs_next(rt)); /* another process may have found it meanwhile */
        rc = kept_put(&rt->store, key, state);
    }
    return rc;
}

/* Replaces the noted snapshot, raising state->epoch as far as that takes. MESH_EMOVED: the store has a later state of
 * another process. */
static int kept_replace(struct runtime *rt, struct actor *a, const mesh_store_key *key, struct remains *state)
{
    int rc = kept_put(&rt->store, key, state);
    if (rc == MESH_EMOVED) {
        (void)kept_stored_epoch(rt, key); /* the clock catches up, so that later changes are accepted */
        rc = kept_put_higher(rt, a, key, state);
    }
    if (rc == MESH_OK) {
        epochs_observe_stored(rt, state->epoch);
        kept_set_note(rt, a, state->snapshot, state->epoch);
    } else if (rc != MESH_EMOVED) { /* the store may have either state, so none counts as unchanged any more */
        kept_set_note(rt, a, (mesh_term){0}, state->epoch);
    }
    return rc;
}

int kept_save(struct runtime *rt, struct actor *a, struct remains *left)
{
    const mesh_store_key key = process_key_of(a);
    left->epoch = kept_held_epoch(a);
    if (kept_in_memory(rt))
        return snapshots_keep(&rt->snapshots, &key, left);
    left->epoch = kept_epoch_of(rt, a, left->epoch, left);
    const bool unchanged = kept_is_loaded(rt, a, left->snapshot);
    const int rc = unchanged ? kept_put(&rt->store, &key, left) : kept_replace(rt, a, &key, left);
    return rc == MESH_EMOVED && (unchanged || left->changed == 0) ? MESH_OK : rc; /* no change is lost */
}

int kept_forget(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = process_key_of(a);
    struct remains nothing = {.epoch = kept_held_epoch(a), .changed = kept_now_tick()};
    if (rt->store.forget == NULL)
        return MESH_OK;
    if (kept_in_memory(rt))
        return snapshots_forget(&rt->snapshots, &key, kept_max(nothing.epoch, epochs_next(rt)));
    if ((atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_FRESH) != 0) { /* it has loaded nothing yet */
        mesh_buf there;
        mesh_buf_init(&there);
        (void)kept_load(rt, a, &there, &(uint32_t){0}); /* an unreadable snapshot is deleted too */
        mesh_buf_fini(&there);
    }
    nothing.epoch = kept_epoch_of(rt, a, nothing.epoch, &nothing);
    return kept_replace(rt, a, &key, &nothing);
}

/* ---- Loading ---- */

int kept_load(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed)
{
    const mesh_store_key key = process_key_of(a);
    if (kept_in_memory(rt))
        return snapshots_load_changed(&rt->snapshots, &key, out, changed);
    const int rc = rt->store.load(rt->store.context, &key, out);
    if (rc == MESH_OK)
        kept_set_note(rt, a, mesh_buf_term(out), kept_stored_epoch(rt, &key));
    else
        kept_set_note(rt, a, (mesh_term){0}, 0);
    *changed = atomic_load_explicit(&rt->apart, memory_order_relaxed) != 0 ? kept_changed(rt, a) : PROCESS_LONG_AGO;
    return rc;
}

void kept_restored(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = process_key_of(a);
    if (rt->store.restored != NULL)
        rt->store.restored(rt->store.context, &key);
}

/* ---- Moving to another node ---- */

/* The receiver cannot tell an ancestor in the store from a later change. If the ancestor's epoch is unknown, the only
 * way to exceed it is to save the state here. */
void kept_leave(struct runtime *rt, struct actor *a, struct remains *left)
{
    const mesh_store_key key = process_key_of(a);
    const struct kept_note note = kept_note_of(a);
    const bool unchanged = kept_is_loaded(rt, a, left->snapshot);
    if (kept_in_memory(rt) || (note.epoch == 0 && left->changed <= PROCESS_LONG_AGO))
        return;
    left->exact = true;
    if (note.epoch == 0 && kept_store_has(rt, &key, note.hash)) {
        left->epoch = kept_epoch_at(rt, left->epoch, left->changed);
        (void)kept_replace(rt, a, &key, left); /* the receiver saves it again, and reports a failure */
    } else {
        left->epoch = unchanged && note.epoch != 0 ? note.epoch : kept_epoch_of(rt, a, left->epoch, left);
    }
    epochs_observe(rt, left->epoch);
}

/* For a sender that leaves the epoch to the receiver, and may have loaded the stored snapshot without noting its epoch.
 * No rival can have been changed in the future, so a snapshot that is ahead of both nodes' clocks is an ancestor. */
static int kept_adopt_inexact(struct runtime *rt, const mesh_store_key *key, struct remains *left)
{
    const uint64_t age_ms = ((uint64_t)(kept_now_tick() - left->changed) << TICK_SHIFT) / 1000000;
    const uint64_t future_ms = kept_max((left->epoch >> EPOCH_COUNTER_BITS) + age_ms, clock_wall_ms()) + KEPT_FUTURE_MS;
    left->epoch = kept_epoch_at(rt, left->epoch, left->changed);
    const int rc = kept_put(&rt->store, key, left);
    if (rc != MESH_EMOVED || left->epoch == KEPT_UNCHANGED)
        return rc;
    left->epoch = kept_stored_epoch(rt, key) + 1;
    return left->epoch >> EPOCH_COUNTER_BITS > future_ms ? kept_put(&rt->store, key, left) : rc;
}

int kept_adopt(struct runtime *rt, const mesh_store_key *key, const struct remains *left)
{
    struct remains state = *left;
    const int rc = state.exact ? kept_put(&rt->store, key, &state) : kept_adopt_inexact(rt, key, &state);
    if (rc == MESH_OK)
        epochs_observe(rt, state.epoch);
    if (rc == MESH_EMOVED && (state.changed == 0 || kept_store_has(rt, key, kept_hash(rt, state.snapshot))))
        return MESH_OK; /* no change is lost */
    return rc;
}

/* ---- Meeting another state ---- */

bool kept_loses_to(const struct runtime *rt, const struct actor *a, const struct remains *mine,
                   const struct remains *theirs)
{
    const uint64_t noted = kept_note_of(a).epoch;
    if (theirs->exact && theirs->epoch <= kept_max(noted, KEPT_UNCHANGED) && mine->changed != 0)
        return false; /* it does not even beat the snapshot that mine descends from */
    if (theirs->exact && noted != 0 && kept_is_loaded(rt, a, mine->snapshot))
        return true;
    return remains_later(theirs, mine);
}

void kept_met(struct runtime *rt, struct actor *a, mesh_term other)
{
    const mesh_store_key key = process_key_of(a);
    if (!kept_in_memory(rt) && !kept_is_loaded(rt, a, other) && kept_store_has(rt, &key, kept_hash(rt, other)))
        kept_set_note(rt, a, other, kept_stored_epoch(rt, &key));
}

/* The store says whose change was the later one: it accepts mine, or refuses it. The epoch of the hold does not count,
 * because it was renewed when the nodes met. */
int kept_compare(struct runtime *rt, struct actor *a, const struct remains *mine, mesh_buf *there,
                 struct remains *theirs)
{
    const struct mesh_store *store = &rt->store;
    const mesh_store_key key = process_key_of(a);
    int rc = store->load(store->context, &key, there);
    if (rc != MESH_OK || kept_is_loaded(rt, a, mesh_buf_term(there)))
        return rc == MESH_OK ? MESH_ENOPROCESS : rc;
    const uint64_t stored = kept_stored_epoch(rt, &key), epoch = kept_epoch_of(rt, a, 0, mine);
    rc = store->save(store->context, &key, epoch, mine->snapshot);
    if (rc != MESH_OK && rc != MESH_EMOVED)
        return rc;
    const bool later = rc == MESH_EMOVED;
    kept_set_note(rt, a, later ? mesh_buf_term(there) : mine->snapshot, later ? stored : epoch);
    *theirs = (struct remains){.changed = kept_tick_of(rt, stored), .snapshot = mesh_buf_term(there)};
    if (later && theirs->changed <= mine->changed)
        theirs->changed = mine->changed + 1;
    else if (!later && theirs->changed >= mine->changed)
        theirs->changed = mine->changed > 0 ? mine->changed - 1 : 0;
    return MESH_OK;
}
