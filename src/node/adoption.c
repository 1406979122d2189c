/* Adoption of migrated snapshots: see adoption.h.
 *
 * A snapshot must be saved before its shard serves and before the sender gets an acknowledgement, so the runner waits
 * for the store. A handover sends a message or two for each shard, and a commit for each would make it last as many
 * commits as there are processes. So the runner reads ahead in the peer's messages, and saves a batch concurrently. */
#include "node/adoption.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/siphash.h"
#include "node/actions.h"
#include "node/events.h"
#include "node/links.h"
#include "node/membership.h"
#include "runtime/runtime.h"
#include "runtime/shard.h"
#include "runtime/task.h"
#include "state/awake.h"
#include "state/merge.h"
#include "state/state.h"

enum {
    ADOPTION_BATCH = 2048, /* snapshots; the rest stay queued for the next batch */
    ADOPTION_LANES = 512,  /* tasks that save at a time */
};

/* ---- One snapshot ---- */

struct adoption {
    const struct cluster_action *action;
    struct adoption *next; /* in its lane */
    int rc;
    bool conflict; /* see state_adopt */
};

static mesh_bytes adoption_sender(const struct membership *m, const struct node_link *link)
{
    return mesh_str(link != NULL ? link->self.node : m->runtime->name);
}

static struct saved_state adoption_state(const struct cluster_action *a)
{
    return (struct saved_state){
        .version = {.epoch = a->state.epoch, .changed = state_changed_of_age(a->state.age_ms), .exact = a->state.exact},
        .snapshot = {.data = a->state.snapshot.data, .len = a->state.snapshot.len},
        .awake = a->state.awake};
}

/* Saves the snapshot, unless a newer one is saved. Runs on any task. */
static void adoption_save(struct runtime *rt, struct adoption *adoption)
{
    const struct saved_state saved = adoption_state(adoption->action);
    struct action_names names;
    mesh_store_key key;
    if (action_store_key(&adoption->action->key, &names, &key))
        adoption->rc = state_adopt(rt, &key, &saved, &adoption->conflict);
}

/* Logs the outcome of adoption_save, and restarts an `.awake` process. */
static void adoption_finish(struct membership *m, const struct adoption *adoption, const struct node_link *link)
{
    const struct cluster_action *a = adoption->action;
    struct action_names names;
    mesh_store_key key;
    if (adoption->conflict && action_store_key(&a->key, &names, &key))
        merge_log(m->runtime, &key, adoption_sender(m, link), adoption->rc == MESH_OK);
    else if (adoption->rc != MESH_OK)
        log_limited(&m->runtime->log, &m->actions.adopt_limit, clock_now_ns(), MESH_LOG_WARN,
                    "cannot store migrated snapshot", log_name("capability", a->key.capability),
                    log_bytes("module", a->key.module), log_bytes("id", a->key.id),
                    log_name("error", mesh_str(mesh_error_name(adoption->rc))));
    struct capability *cap = a->state.awake ? action_capability(m, a->capability) : NULL;
    if (cap != NULL && a->shard < cap->shards)
        awake_start(m->runtime, cap, a->shard); /* it was busy when the shard moved, so it arrives late */
}

static void adoption_save_alone(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    struct adoption adoption = {.action = a};
    adoption_save(m->runtime, &adoption);
    adoption_finish(m, &adoption, link);
}

/* ---- A batch ---- */

/* The adoptions that one task saves in order. Those of one process share a lane, since it may have only one save in
 * flight. */
struct adoption_lane {
    struct adoption_batch *batch;
    struct adoption *first;
};

struct adoption_batch {
    struct runtime *runtime;
    struct task_job *job;     /* resumes the runner */
    _Atomic uint32_t running; /* lanes, and one for adoption_start_lanes; acq_rel, to publish the outcomes */
    uint32_t count;
    struct adoption_lane lanes[ADOPTION_LANES];
    struct adoption adoptions[ADOPTION_BATCH];
    struct cluster_action actions[ADOPTION_BATCH]; /* each holds a reference to its block */
};

static void adoption_leave(struct adoption_batch *batch)
{
    if (atomic_fetch_sub_explicit(&batch->running, 1, memory_order_acq_rel) == 1)
        task_end(batch->job);
}

static int adoption_run_lane(mesh_node *node, void *arg)
{
    const struct adoption_lane *lane = arg;
    (void)node;
    for (struct adoption *adoption = lane->first; adoption != NULL; adoption = adoption->next)
        adoption_save(lane->batch->runtime, adoption);
    adoption_leave(lane->batch);
    return MESH_OK;
}

static void adoption_start_lanes(void *arg, struct task_job *job)
{
    struct adoption_batch *batch = arg;
    batch->job = job;
    atomic_init(&batch->running, 1);
    for (struct adoption_lane *lane = batch->lanes; lane < batch->lanes + ADOPTION_LANES; lane++) {
        if (lane->first == NULL)
            continue;
        atomic_fetch_add_explicit(&batch->running, 1, memory_order_relaxed);
        task_start(batch->runtime, adoption_run_lane, lane);
    }
    adoption_leave(batch);
}

/* The lanes take at most a quarter of the handlers that may be suspended. */
static void adoption_fill_lanes(struct adoption_batch *batch)
{
    const uint32_t allowed = batch->runtime->options.max_suspended / 4 + 1;
    const uint32_t lanes = allowed < ADOPTION_LANES ? allowed : ADOPTION_LANES;
    for (uint32_t i = 0; i < ADOPTION_LANES; i++)
        batch->lanes[i] = (struct adoption_lane){.batch = batch};
    for (uint32_t i = batch->count; i-- > 0;) {
        const mesh_bytes id = batch->actions[i].key.id;
        struct adoption_lane *lane = &batch->lanes[siphash13(batch->runtime->key, id.data, id.len) % lanes];
        batch->adoptions[i] = (struct adoption){.action = &batch->actions[i], .next = lane->first};
        lane->first = &batch->adoptions[i];
    }
}

static void adoption_save_batch(struct membership *m, const struct cluster_action *first, const struct node_link *link)
{
    struct adoption_batch *batch = must_calloc(1, sizeof *batch);
    struct list applied;
    list_init(&applied);
    batch->runtime = m->runtime;
    batch->actions[0] = *first;
    (void)block_hold(first->block);
    pthread_mutex_lock(&m->lock);
    if (link != NULL)
        event_apply_messages(m, link, ADOPTION_BATCH, &applied);
    batch->count = 1 + cluster_take_adoptions(m->cluster, first->peer, batch->actions + 1, ADOPTION_BATCH - 1);
    pthread_mutex_unlock(&m->lock);
    adoption_fill_lanes(batch);
    const bool saved = batch->count > 1 && task_suspend(adoption_start_lanes, batch) == MESH_OK;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (!saved)
            adoption_save(m->runtime, &batch->adoptions[i]);
        adoption_finish(m, &batch->adoptions[i], link);
        block_release(batch->actions[i].block);
    }
    free(batch);
    event_finish_all(m, &applied);
}

/* ---- The actions ---- */

/* Queues a snapshot whose process has another state in memory, and a `conflict` callback. Returns whether it did. */
static bool adoption_queue_merge(struct membership *m, const struct cluster_action *a)
{
    const struct saved_state saved = adoption_state(a);
    struct action_names names;
    mesh_store_key key;
    if (!action_store_key(&a->key, &names, &key) || !merge_is_required(m->runtime, &key, &saved))
        return false;
    pthread_mutex_lock(&m->lock);
    const bool queued = cluster_queue_conflict(m->cluster, &a->key, &a->state);
    pthread_mutex_unlock(&m->lock);
    return queued;
}

void adoption_perform(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    if (!m->runtime->kinds.snapshots->in_memory)
        adoption_save_batch(m, a, link);
    else if (!adoption_queue_merge(m, a))
        adoption_save_alone(m, a, link);
}

/* Whether a process must merge the received state itself: it is active, or passivated and has a conflict callback. */
static bool adoption_needs_process(struct membership *m, const struct cluster_action *a, const mesh_store_key *key,
                                   const struct saved_state *saved)
{
    struct capability *cap = action_capability(m, a->capability);
    struct class *class;
    if (cap == NULL || a->shard >= cap->shards ||
        runtime_class_here(m->runtime, key->module, key->capability, &class) != MESH_OK)
        return false;
    return shard_has_process(cap, a->shard, key) || merge_needs_process(m->runtime, class, key, saved);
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
    if (!adoption_needs_process(m, a, &key, &saved) ||
        merge_send(m->runtime, &key, &saved, adoption_sender(m, link)) != MESH_OK)
        adoption_save_alone(m, a, link);
}
