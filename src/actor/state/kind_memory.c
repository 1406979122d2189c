/* The default kind of saved state: snapshots in the node's memory (snapshots.h). */
#include "actor/runtime/actor.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/runtime.h"
#include "actor/state/awake.h"
#include "actor/state/merge.h"
#include "actor/state/release.h"
#include "actor/state/state.h"

static bool memory_is_full(const struct runtime *rt)
{
    const uint64_t max = rt->options.max_snapshot_bytes;
    return max != 0 && atomic_load_explicit(&rt->state->snapshots.bytes, memory_order_relaxed) >= max;
}

static bool memory_has_id(struct runtime *rt, const struct class *class, mesh_bytes id)
{
    return snapshots_has(&rt->state->snapshots,
                         &(mesh_store_key){class->capability->name, class->module->ops.name, id});
}

static int memory_load(struct runtime *rt, struct actor *a, mesh_buf *out, uint32_t *changed)
{
    const mesh_store_key key = state_key_of(a);
    const int rc = snapshots_load(&rt->state->snapshots, &key, out, changed);
    actor_set_fact(a, ACTOR_HAS_CHECKPOINT, rc == MESH_OK && snapshots_has_checkpoint(&rt->state->snapshots, &key));
    return rc == MESH_OK ? awake_load_ties(rt, a) : rc;
}

/* Saves a process's snapshot. If that replaces an unmerged snapshot from a peer, the latter is queued for a merge. */
static int memory_put(struct runtime *rt, struct actor *a, struct saved_state *state)
{
    const mesh_store_key key = state_key_of(a);
    struct snapshot_entry *replaced = NULL;
    const int rc = snapshots_save(&rt->state->snapshots, &key, state, &replaced);
    if (replaced == NULL)
        return rc;
    const struct saved_state old = snapshots_view(replaced);
    if (old.adopted && a->class->module->ops.restore != NULL)
        merge_defer(rt, a->class, key.id, state, &old);
    snapshots_free(&rt->state->snapshots, replaced);
    return rc;
}

/* Deletes a process's snapshot. If that is an unmerged snapshot from a peer, its loss is logged as a conflict. */
static int memory_remove(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = state_key_of(a);
    const uint64_t hold = state_hold_epoch(a), next = epochs_next(rt);
    const bool has_started = !actor_is_fresh(a);
    const bool is_conflict = has_started && snapshots_is_unmerged(&rt->state->snapshots, &key);
    const int rc = snapshots_forget(&rt->state->snapshots, &key, hold > next ? hold : next);
    if (rc == MESH_OK && is_conflict)
        merge_log(rt, &key, mesh_str("another node"), false);
    return rc;
}

static int memory_adopt(struct runtime *rt, const mesh_store_key *key, const struct saved_state *state, bool *conflict)
{
    const int rc = snapshots_adopt(&rt->state->snapshots, key, state, conflict);
    return rc == MESH_EMOVED && !*conflict ? MESH_OK : rc; /* losing a duplicate or an unchanged state is no error */
}

/* Returns the epoch of the snapshot that the process has started from, if `snapshot` equals it, and otherwise 0. */
static uint64_t memory_start_epoch(struct runtime *rt, struct actor *a, mesh_term snapshot)
{
    const mesh_store_key key = state_key_of(a);
    if ((atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_SAVED) != 0)
        return 0;
    return snapshots_epoch_of(&rt->state->snapshots, &key, snapshot);
}

static bool memory_prepare_merge(struct runtime *rt, struct actor *a, struct saved_state *own,
                                 const struct saved_state *incoming)
{
    /* Skip a duplicate: a peer sends a snapshot again if the link ended before the acknowledgement. */
    if (incoming->version.epoch != 0 && memory_start_epoch(rt, a, incoming->snapshot) == incoming->version.epoch)
        return false;
    const uint64_t epoch = memory_start_epoch(rt, a, own->snapshot);
    if (epoch != 0)
        own->version.epoch = epoch;
    return true;
}

/* Saves the incoming state if it has won the merge, so that a second copy of it is recognized as a duplicate. */
static void memory_on_merged(struct runtime *rt, struct actor *a, const struct saved_state *incoming, bool wins)
{
    struct saved_state winner = *incoming;
    if (wins)
        (void)memory_put(rt, a, &winner);
}

const struct state_ops state_memory_ops = {
    .in_memory = true,
    .is_full = memory_is_full,
    .has_id = memory_has_id,
    .restore = state_restore,
    .save = state_save,
    .renew = state_renew,
    .rehearse = state_rehearse,
    .forget = state_forget,
    .release = release_process,
    .refuse = release_refuse,
    .baseline = merge_take_baseline,
    .merge = merge_handle,
    .requeue = merge_requeue,
    .load = memory_load,
    .put = memory_put,
    .remove = memory_remove,
    .adopt = memory_adopt,
    .prepare_merge = memory_prepare_merge,
    .on_merged = memory_on_merged,
};
