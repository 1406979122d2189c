/* What a process leaves: see kept.h.
 *
 * Epochs are times of this machine's clock. After a restart that clock may be behind, and a store then has snapshots of
 * later epochs than any that this node gives: it would refuse whatever is saved until the clock has caught up. The
 * store does not say what it has, only that it refuses. So when it does, the process looks whether the snapshot there
 * is still the one that it knows. If so no other process has saved since, and the clock is wrong: the node raises its
 * epochs, for good, until the store takes one.
 *
 * Nodes that are cut from each other may both change a process, and save it in the store that they share. The epoch of
 * a hold says whose process is the newer one, and not whose change was the later one. So a state is saved under the
 * time of its last change, if that is later; and one that was only looked at under KEPT_UNCHANGED, which replaces
 * nothing. For a node these times never go back: a step of the clock moves them forward, or not at all. */
#include "runtime/kept.h"

#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "runtime/actor.h"
#include "runtime/process_meet.h"
#include "runtime/process_state.h"
#include "runtime/runtime.h"
#include "runtime/snapshots.h"
#include "runtime/worker.h"

enum { KEPT_UNCHANGED = 1 }; /* an epoch */

enum { KEPT_RAISE_MS = 60000, KEPT_RAISES = 14 /* each four times the one before: up to 127 years */ };

static bool kept_in_memory(const struct runtime *rt)
{
    return rt->store.context == &rt->snapshots;
}

/* ---- What the store has, as far as the process knows: a hash, 0 for nothing ---- */

uint32_t kept_note_bytes(const struct runtime *rt, const struct module *module)
{
    return kept_in_memory(rt) || module->ops.snapshot == NULL ? 0 : sizeof(uint64_t);
}

static uint64_t kept_hash(const struct runtime *rt, mesh_term snapshot)
{
    return snapshot.data != NULL ? siphash13(rt->key, snapshot.data, snapshot.len) | 1 : 0;
}

static void kept_note(const struct runtime *rt, struct actor *a, mesh_term snapshot)
{
    const uint64_t hash = kept_hash(rt, snapshot);
    if (a->class->note_bytes != 0)
        memcpy(actor_id(a) - sizeof hash, &hash, sizeof hash);
}

static uint64_t kept_noted(const struct actor *a)
{
    uint64_t hash = 0;
    if (a->class->note_bytes != 0)
        memcpy(&hash, actor_id((struct actor *)a) - sizeof hash, sizeof hash);
    return hash;
}

/* Whether the store has what this process has loaded or saved last. */
static bool kept_is_known(struct runtime *rt, struct actor *a, const mesh_store_key *key)
{
    const uint64_t known = kept_noted(a);
    mesh_buf there;
    if (known == 0)
        return false;
    mesh_buf_init(&there);
    bool same =
        rt->store.load(rt->store.context, key, &there) == MESH_OK && kept_hash(rt, mesh_buf_term(&there)) == known;
    mesh_buf_fini(&there);
    return same;
}

/* ---- Epochs ---- */

/* How many ms the time since 1970 is ahead of that of ticks. */
static uint64_t kept_ahead_ms(struct runtime *rt)
{
    const uint64_t wall_ms = clock_wall_ms(), now_ms = clock_now_ns() / 1000000;
    const uint64_t ahead_ms = wall_ms > now_ms ? wall_ms - now_ms : 0;
    uint64_t most_ms = atomic_load_explicit(&rt->ahead_ms, memory_order_relaxed);
    while (most_ms < ahead_ms && !atomic_compare_exchange_weak_explicit(&rt->ahead_ms, &most_ms, ahead_ms,
                                                                        memory_order_relaxed, memory_order_relaxed))
        ;
    return most_ms > ahead_ms ? most_ms : ahead_ms;
}

/* Under which a state is saved that was changed at a tick, of a process that ran under the epoch `held`. */
static uint64_t kept_epoch_of(struct runtime *rt, uint64_t held, uint32_t changed)
{
    if (changed <= PROCESS_LONG_AGO)
        return KEPT_UNCHANGED;
    const uint64_t epoch = (kept_ahead_ms(rt) + ((uint64_t)changed << TICK_SHIFT) / 1000000) << 16;
    return epoch > held ? epoch : held;
}

/* The other way round. */
static uint32_t kept_tick_of(struct runtime *rt, uint64_t epoch)
{
    const uint64_t ms = epoch >> 16, ahead_ms = kept_ahead_ms(rt), now = clock_now_ns() >> TICK_SHIFT;
    const uint64_t tick = ms > ahead_ms ? (ms - ahead_ms + 1) * 1000000 >> TICK_SHIFT : 0;
    return (uint32_t)(tick <= PROCESS_LONG_AGO ? PROCESS_LONG_AGO : tick < now ? tick : now);
}

uint64_t kept_epoch(const struct runtime *rt, const struct actor *a)
{
    struct row *row = actor_row(a);
    spin_lock(&row->lock);
    uint64_t epoch = row->epoch;
    spin_unlock(&row->lock);
    uint64_t least = atomic_load_explicit(&rt->least_epoch, memory_order_relaxed);
    return epoch > least ? epoch : least;
}

uint64_t kept_leaving_epoch(struct runtime *rt, uint64_t held, uint32_t changed)
{
    return kept_in_memory(rt) || changed <= PROCESS_LONG_AGO ? held : kept_epoch_of(rt, held, changed);
}

static void kept_raise_epochs(struct runtime *rt, uint64_t least, uint64_t ahead_ms)
{
    uint64_t now = atomic_load_explicit(&rt->least_epoch, memory_order_relaxed);
    while (now < least && !atomic_compare_exchange_weak_explicit(&rt->least_epoch, &now, least, memory_order_relaxed,
                                                                 memory_order_relaxed))
        ;
    if (now < least)
        log_write(&rt->log, MESH_LOG_WARN, "the clock is behind what the store has seen; epochs go on from there",
                  log_number("ahead_ms", (int64_t)ahead_ms));
}

static int kept_save_in_store(struct runtime *rt, struct actor *a, const mesh_store_key *key,
                              const struct remains *left)
{
    const struct mesh_store *store = &rt->store;
    int rc = store->save(store->context, key, left->epoch, left->snapshot);
    if (rc == MESH_EMOVED && left->epoch == KEPT_UNCHANGED)
        return MESH_OK; /* what is there is this very state, or a change */
    if (rc != MESH_EMOVED || !kept_is_known(rt, a, key))
        return rc;
    uint64_t ahead_ms = KEPT_RAISE_MS;
    for (int i = 0; i < KEPT_RAISES && rc == MESH_EMOVED; i++, ahead_ms *= 4) {
        const uint64_t epoch = left->epoch + (ahead_ms << 16);
        rc = store->save(store->context, key, epoch, left->snapshot);
        if (rc == MESH_OK)
            kept_raise_epochs(rt, epoch, ahead_ms);
    }
    return rc;
}

/* ---- Snapshots ---- */

bool kept_is_loaded(const struct runtime *rt, const struct actor *a, mesh_term snapshot)
{
    return kept_noted(a) != 0 && kept_noted(a) == kept_hash(rt, snapshot);
}

uint32_t kept_changed(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = process_key_of(a);
    uint64_t epoch;
    return rt->store.epoch_of != NULL && rt->store.epoch_of(rt->store.context, &key, &epoch) == MESH_OK
               ? kept_tick_of(rt, epoch)
               : PROCESS_LONG_AGO;
}

int kept_load(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed)
{
    const mesh_store_key key = process_key_of(a);
    if (kept_in_memory(rt))
        return snapshots_load_changed(&rt->snapshots, &key, out, changed);
    *changed = PROCESS_LONG_AGO;
    int rc = rt->store.load(rt->store.context, &key, out);
    kept_note(rt, a, rc == MESH_OK ? mesh_buf_term(out) : (mesh_term){0});
    if (rc == MESH_OK && atomic_load_explicit(&rt->apart, memory_order_relaxed) != 0)
        *changed = kept_changed(rt, a);
    return rc;
}

void kept_restored(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = process_key_of(a);
    if (rt->store.restored != NULL)
        rt->store.restored(rt->store.context, &key);
}

int kept_save(struct runtime *rt, struct actor *a, struct remains *left)
{
    const mesh_store_key key = process_key_of(a);
    left->epoch = kept_epoch(rt, a);
    if (kept_in_memory(rt))
        return snapshots_keep(&rt->snapshots, &key, left);
    left->epoch = kept_epoch_of(rt, left->epoch, left->changed);
    int rc = kept_save_in_store(rt, a, &key, left);
    if (rc == MESH_OK)
        kept_note(rt, a, left->snapshot);
    return rc;
}

/* A state that this node has not loaded is not known to be the one before. But none can have been changed in the time
 * to come. */
int kept_adopt(struct runtime *rt, const mesh_store_key *key, const struct remains *left)
{
    const struct mesh_store *store = &rt->store;
    const uint64_t epoch = kept_epoch_of(rt, left->epoch, left->changed);
    const uint32_t now = (uint32_t)(clock_now_ns() >> TICK_SHIFT);
    uint64_t there = 0;
    int rc = store->save(store->context, key, epoch, left->snapshot);
    if (rc != MESH_EMOVED || epoch == KEPT_UNCHANGED || store->epoch_of == NULL ||
        store->epoch_of(store->context, key, &there) != MESH_OK ||
        there < kept_epoch_of(rt, epoch, now) + ((uint64_t)KEPT_RAISE_MS << 16))
        return rc;
    rc = store->save(store->context, key, there, left->snapshot);
    if (rc == MESH_OK)
        kept_raise_epochs(rt, there, (there - epoch) >> 16);
    return rc;
}

/* The store says whose change was the later one: it takes mine, or refuses it. The epoch of the hold does not count: it
 * is a new one since the nodes have met. */
int kept_compare(struct runtime *rt, struct actor *a, const struct remains *mine, mesh_buf *there,
                 struct remains *theirs)
{
    const struct mesh_store *store = &rt->store;
    const mesh_store_key key = process_key_of(a);
    const uint64_t least = atomic_load_explicit(&rt->least_epoch, memory_order_relaxed);
    int rc = store->load(store->context, &key, there);
    if (rc != MESH_OK || kept_hash(rt, mesh_buf_term(there)) == kept_noted(a))
        return rc == MESH_OK ? MESH_ENOPROCESS : rc;
    const uint32_t changed = kept_changed(rt, a);
    rc = store->save(store->context, &key, kept_epoch_of(rt, least, mine->changed), mine->snapshot);
    if (rc != MESH_OK && rc != MESH_EMOVED)
        return rc;
    const bool later = rc == MESH_EMOVED;
    kept_note(rt, a, later ? mesh_buf_term(there) : mine->snapshot);
    *theirs = (struct remains){.changed = changed, .snapshot = mesh_buf_term(there)};
    if (later && changed <= mine->changed)
        theirs->changed = mine->changed + 1;
    else if (!later && changed >= mine->changed)
        theirs->changed = mine->changed > 0 ? mine->changed - 1 : 0;
    return MESH_OK;
}

void kept_forget(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = process_key_of(a);
    const uint32_t now = (uint32_t)(clock_now_ns() >> TICK_SHIFT);
    if (rt->store.forget != NULL)
        rt->store.forget(rt->store.context, &key, kept_epoch_of(rt, kept_epoch(rt, a), now));
    kept_note(rt, a, (mesh_term){0});
}
