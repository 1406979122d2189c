/* Adoption of the snapshots that other nodes hand over: the actions CLUSTER_ADOPT and CLUSTER_CONFLICT.
 *
 * A node without a store saves a snapshot in its memory at once. With a store, actor/state/arrivals.h saves it in the
 * background, and the acknowledgement waits for the save. If there are two states, the later one is saved. If the
 * module has a `conflict` callback, the other state waits in the cluster until its process can merge it. */

#include "node/core/adoption.h"

#include <stdlib.h>

#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/state/awake.h"
#include "actor/state/merge.h"
#include "actor/state/state.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "node/core/actions.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/runner.h"

static mesh_bytes adoption_sender(const struct membership *m, const struct node_link *link)
{
    return mesh_str(link != NULL ? link->self.node : m->runtime->name);
}

static struct saved_state adoption_state(const struct cluster_action *a)
{
    if (a->state.stateless)
        return (struct saved_state){.version.epoch = a->state.epoch, .ties = a->state.ties, .awake = true};
    return (struct saved_state){
        .version = {.epoch = a->state.epoch, .changed = state_changed_of_age(a->state.age_ms), .exact = a->state.exact},
        .snapshot = {.data = a->state.snapshot.data, .len = a->state.snapshot.len},
        .ties = a->state.ties,
        .awake = a->state.awake,
        .deleted = a->state.deleted,
        .has_checkpoint = a->state.has_checkpoint};
}

static bool adoption_has_snapshot(const struct cluster_action *a)
{
    return !a->state.deleted && !a->state.stateless;
}

/* ---- Saving ---- */

struct adoption {
    struct arrival arrival; /* must be the first field */
    struct membership *m;
    struct block *block; /* with a store: owns the bytes of the id and the snapshot */
    struct action_names names;
    uint32_t shard;
    bool merges;      /* the module's `conflict` callback must receive the state that loses */
    bool is_conflict; /* true for CLUSTER_CONFLICT: the saved state is not an earlier version of the received one */
};

static bool adoption_init(struct adoption *adoption, struct membership *m, const struct cluster_action *a)
{
    struct arrival *arrival = &adoption->arrival;
    *adoption = (struct adoption){
        .arrival.state = adoption_state(a), .m = m, .shard = a->key.shard, .is_conflict = a->kind == CLUSTER_CONFLICT};
    if (!action_store_key(&a->key, &adoption->names, &arrival->key))
        return false;
    adoption->merges = merge_is_wanted(m->runtime, &arrival->key, &arrival->state);
    return true;
}

static void adoption_report_failure(const struct adoption *adoption, int rc)
{
    struct membership *m = adoption->m;
    const mesh_store_key *key = &adoption->arrival.key;
    state_count_failure(m->runtime, key);
    discard(m->runtime, NULL, DISCARD_STATE, rc == MESH_EMOVED ? DISCARD_CONFLICT : DISCARD_NOT_SAVED);
    log_limited(&m->runtime->log, &m->actions.adopt_limit, clock_now_ns(), MESH_LOG_WARN,
                "cannot store migrated snapshot", log_name("capability", mesh_str(key->capability)),
                log_bytes("module", mesh_str(key->module)), log_bytes("id", key->id),
                log_name("error", mesh_str(mesh_error_name(rc))));
}

/* Queues a state in the cluster until its process can merge it. Returns false if it cannot be queued. */
static bool adoption_queue(const struct adoption *adoption, const struct saved_state *saved)
{
    struct membership *m = adoption->m;
    const mesh_store_key *of = &adoption->arrival.key;
    const struct cluster_key key = {mesh_str(of->capability), mesh_str(of->module), of->id, adoption->shard};
    const struct cluster_state state = action_state_of(saved);
    pthread_mutex_lock(&m->lock);
    membership_update_clocks(m);
    const bool queued = !m->closed && (adoption->is_conflict ? cluster_delay_conflict(m->cluster, &key, &state)
                                                             : cluster_queue_conflict(m->cluster, &key, &state));
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
    return queued;
}

/* Compares the received state with the saved one, and saves the later. If the module merges conflicts, the other state
 * is queued for a merge. Once queued, it is not reported as an error or in *conflict. */
static int adoption_save_winner(const struct adoption *adoption, bool *conflict)
{
    struct runtime *rt = adoption->m->runtime;
    const mesh_store_key *key = &adoption->arrival.key;
    const struct saved_state *state = &adoption->arrival.state;
    LOCAL_BUF(saved);
    const int read_rc = adoption->merges && adoption->is_conflict ? state_read(rt, key, &saved) : MESH_ENOPROCESS;
    const bool is_unread = read_rc != MESH_OK && read_rc != MESH_ENOPROCESS;
    if (is_unread && adoption_queue(adoption, state))
        return MESH_OK;
    const int rc =
        rt->kinds.snapshots->in_memory ? state_adopt(rt, key, state, conflict) : state_store_adopt(rt, key, state);
    *conflict = *conflict || (is_unread && rc == MESH_OK); /* the save may have replaced an unmerged state */
    const struct saved_state previous = merge_loser_of(mesh_buf_term(&saved));
    const bool has_replaced = rc == MESH_OK && read_rc == MESH_OK && !saved_snapshots_equal(&previous, state);
    if (!has_replaced && !(rc == MESH_EMOVED && adoption->merges))
        return rc;
    *conflict = !adoption_queue(adoption, has_replaced ? &previous : state);
    return *conflict ? rc : MESH_OK;
}

/* ---- With a store ---- */

static void adoption_save_arrival(struct arrival *arrival)
{
    const struct adoption *adoption = (struct adoption *)arrival;
    bool conflict = false;
    const int rc = adoption_save_winner(adoption, &conflict);
    if (rc != MESH_OK || conflict)
        adoption_report_failure(adoption, conflict ? MESH_EMOVED : rc);
}

static void adoption_free(struct arrival *arrival)
{
    struct adoption *adoption = (struct adoption *)arrival;
    block_release(adoption->block);
    free(adoption);
}

static void adoption_save_in_store(struct membership *m, const struct cluster_action *a)
{
    struct adoption *adoption = must_malloc(sizeof *adoption);
    if (!adoption_init(adoption, m, a)) {
        free(adoption);
        return;
    }
    adoption->block = block_hold(a->block);
    adoption->arrival.save = adoption_save_arrival;
    adoption->arrival.done = adoption_free;
    arrivals_save(m->runtime, &adoption->arrival);
}

struct adoption_ack {
    struct node_link *link;
    struct block *block;
};

/* Whether the node has left the cluster with unsaved snapshots. If so it sends no acks, so peers keep their copies. */
static bool adoption_may_lose_snapshots(struct membership *m)
{
    const struct runtime *rt = m->runtime;
    if (atomic_load_explicit(&rt->state->unsaved.count, memory_order_relaxed) == 0 &&
        discard_losses(rt, &rt->discards.stop, DISCARD_STATE) == 0)
        return false;
    pthread_mutex_lock(&m->lock);
    const bool closed = m->closed;
    pthread_mutex_unlock(&m->lock);
    return closed;
}

static void adoption_send_ack(void *arg)
{
    struct adoption_ack *ack = arg;
    if (!adoption_may_lose_snapshots(ack->link->m))
        action_send_message(ack->link, ack->block);
    block_release(ack->block);
    link_drop(ack->link);
    free(ack);
}

void adoption_acknowledge(struct membership *m, const struct cluster_action *a, struct node_link *link)
{
    struct adoption_ack *ack = must_calloc(1, sizeof *ack);
    *ack = (struct adoption_ack){link_hold(link), block_hold(a->block)};
    arrivals_call_after(m->runtime, NULL, adoption_send_ack, ack);
}

/* ---- The actions ---- */

static void adoption_save_in_memory(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    struct adoption adoption;
    bool conflict = false;
    if (!adoption_init(&adoption, m, a))
        return;
    const int rc = adoption_save_winner(&adoption, &conflict);
    if (link != NULL && rc != MESH_OK && rc != MESH_EMOVED)
        link_announce_drop(link);
    if (conflict)
        merge_log(m->runtime, &adoption.arrival.key, adoption_sender(m, link), rc == MESH_OK);
    else if (rc != MESH_OK)
        adoption_report_failure(&adoption, rc);
}

/* Saves the snapshot, unless a newer one is saved, and restarts an `.awake` process. */
static void adoption_save(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    if (!m->runtime->kinds.snapshots->in_memory)
        adoption_save_in_store(m, a);
    else if (!a->state.deleted) /* a deletion applies only to a store, and this node has none */
        adoption_save_in_memory(m, a, link);
    struct capability *cap = a->state.awake ? action_capability(m, a->capability) : NULL;
    if (cap != NULL && a->shard < cap->shards)
        awake_start(m->runtime, cap, a->shard); /* a busy process's state may arrive later than its shard */
}

/* Queues a snapshot for a merge if its process has another state in memory and a `conflict` callback. Returns whether
 * it was queued. */
static bool adoption_queue_merge(struct membership *m, const struct cluster_action *a)
{
    const struct saved_state saved = adoption_state(a);
    struct action_names names;
    mesh_store_key key;
    if (!action_store_key(&a->key, &names, &key) || !merge_is_required(m->runtime, &key, &saved))
        return false;
    pthread_mutex_lock(&m->lock);
    const bool queued = !m->closed && cluster_queue_conflict(m->cluster, &a->key, &a->state);
    pthread_mutex_unlock(&m->lock);
    return queued;
}

void adoption_perform(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    if (!adoption_has_snapshot(a) || !adoption_queue_merge(m, a))
        adoption_save(m, a, link);
}

/* Whether the received state must go to its process: one that is running, or passivated with a conflict callback. */
static bool adoption_needs_process(struct membership *m, const struct cluster_action *a, const mesh_store_key *key,
                                   const struct saved_state *saved)
{
    struct capability *cap = action_capability(m, a->capability);
    struct class *class;
    if (cap == NULL || a->shard >= cap->shards ||
        runtime_class_here(m->runtime, key->module, key->capability, &class) != MESH_OK)
        return false;
    return shard_has_process(cap, a->shard, key) ||
           (adoption_has_snapshot(a) && merge_needs_process(m->runtime, class, key, saved));
}

void adoption_resolve_conflict(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    const struct saved_state saved = adoption_state(a);
    struct action_names names;
    mesh_store_key key;
    pthread_mutex_lock(&m->lock);
    m->stats.conflicts++;
    pthread_mutex_unlock(&m->lock);
    if (!action_store_key(&a->key, &names, &key))
        return;
    /* A running process is not sent a deletion, which it survives, or a beacon (a note that it should be running). */
    if (!adoption_needs_process(m, a, &key, &saved) ||
        (adoption_has_snapshot(a) && merge_send(m->runtime, &key, &saved, adoption_sender(m, link)) != MESH_OK))
        adoption_save(m, a, link);
}
