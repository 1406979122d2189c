/* Execution of the cluster state machine's actions (struct cluster_action) on this node: holding and releasing shards,
 * sending messages and logging. Snapshots that arrive go to adoption.c. Runs on the runner task (runner.h). */
#include "node/core/actions.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/due.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/awake.h"
#include "actor/state/merge.h"
#include "actor/state/release.h"
#include "base/placement/phash2.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "node/assembly/vitals.h"
#include "node/core/adoption.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/runner.h"
#include "node/storage/quarantine_store.h"

/* ---- releasing ---- */

enum { ACTION_GATHER_NS = 2000000 }; /* how long a release collects snapshots before the cluster sends them */

/* Context for the callbacks of release_shard. */
struct action_releasing {
    struct membership *m;
    struct capability *capability;
    uint32_t shard;
};

static struct cluster_key action_key(const struct action_releasing *r, const mesh_store_key *key)
{
    return (struct cluster_key){mesh_str(key->capability), mesh_str(key->module), key->id, r->shard};
}

static void action_on_busy(void *context, const mesh_store_key *key)
{
    const struct action_releasing *r = context;
    const struct cluster_key k = action_key(r, key);
    pthread_mutex_lock(&r->m->lock);
    cluster_busy(r->m->cluster, &k);
    pthread_mutex_unlock(&r->m->lock);
}

_Static_assert(STATE_AGE_UNCHANGED == CLUSTER_UNCHANGED && STATE_AGE_LONG_AGO == CLUSTER_ANCIENT, "the same ages");

struct cluster_state action_state_of(const struct saved_state *saved)
{
    const mesh_term snapshot = saved_is_beacon(saved) ? term_nil() : saved->snapshot;
    return (struct cluster_state){.epoch = saved->version.epoch,
                                  .age_ms = state_age_ms(saved->version.changed),
                                  .snapshot = {snapshot.data, snapshot.len},
                                  .ties = saved->ties,
                                  .awake = saved->awake,
                                  .stateless = saved_is_beacon(saved),
                                  .exact = saved->version.exact,
                                  .deleted = saved->deleted,
                                  .has_checkpoint = saved->has_checkpoint};
}

static void action_on_snapshot(void *context, const mesh_store_key *key, const struct saved_state *saved)
{
    const struct action_releasing *r = context;
    const struct cluster_key k = action_key(r, key);
    const struct cluster_state state = action_state_of(saved);
    pthread_mutex_lock(&r->m->lock);
    membership_update_clocks(r->m);
    if (cluster_snapshot(r->m->cluster, &k, &state))
        runner_wake_for_cluster(r->m);
    else /* wake later to batch snapshots: running the cluster costs more than ending a process */
        runner_wake_at(r->m, clock_now_ns() + ACTION_GATHER_NS);
    pthread_mutex_unlock(&r->m->lock);
}

static void action_on_released(void *context)
{
    const struct action_releasing *r = context;
    pthread_mutex_lock(&r->m->lock);
    cluster_released(r->m->cluster, mesh_str(r->capability->name), r->shard);
    assert(r->m->actions.releasing > 0);
    r->m->actions.releasing--;
    runner_wake_for_cluster(r->m);
    pthread_mutex_unlock(&r->m->lock);
}

static const struct release_ops action_releasing_ops = {
    .snapshot = action_on_snapshot, .busy = action_on_busy, .idle = action_on_released, .finished = free};

struct capability *action_capability(struct membership *m, mesh_bytes name)
{
    char text[MESH_NAME_SIZE];
    struct capability *last = m->actions.last;
    if (last != NULL && bytes_equal_text(name, last->name))
        return last; /* capabilities live as long as the node */
    if (name.len >= sizeof text)
        return NULL;
    bytes_to_text(text, name);
    return m->actions.last = runtime_capability(m->runtime, text);
}

static bool action_has_ended(void *context, const mesh_store_key *key)
{
    struct capability *cap = ((const struct action_releasing *)context)->capability;
    return !shard_has_process(cap, phash2_range(key->id, cap->shards), key);
}

/* Hands over the states stored here for a shard of a peer whose shard count, `shards`, differs from this node's. */
static void action_release_foreign(struct membership *m, struct capability *cap, uint32_t shard, uint32_t shards)
{
    struct action_releasing r = {m, cap, shard};
    const struct snapshots_visitor taker = {action_has_ended, action_on_snapshot, &r};
    snapshots_take_shard(&m->runtime->state->snapshots, cap->name, shard, shards, &taker);
    unsaved_take_shard(m->runtime, cap->name, shard, shards, &taker);
}

static void action_report_released(struct membership *m, mesh_bytes capability, uint32_t shard)
{
    pthread_mutex_lock(&m->lock);
    cluster_released(m->cluster, capability, shard);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

static void action_on_wiped(const struct wipe_request *r)
{
    action_report_released(r->context, mesh_str(r->capability->name), r->shard);
}

static void action_release(struct membership *m, const struct cluster_action *a)
{
    struct capability *cap = action_capability(m, a->capability);
    if (cap != NULL && a->wipes) {
        wipe_shard(m->runtime,
                   &(struct wipe_request){cap, a->shard, (uint32_t)a->number, a->epoch, action_on_wiped, m});
        return;
    }
    if (cap == NULL || a->number != cap->shards) { /* the shard has no process here */
        if (cap != NULL)
            action_release_foreign(m, cap, a->shard, (uint32_t)a->number);
        action_report_released(m, a->capability, a->shard);
        return;
    }
    pthread_mutex_lock(&m->lock);
    m->actions.releasing++;
    pthread_mutex_unlock(&m->lock);
    struct action_releasing *r = must_calloc(1, sizeof *r);
    *r = (struct action_releasing){m, cap, a->shard};
    release_shard(m->runtime, cap, a->shard, &action_releasing_ops, r);
}

/* ---- holding ---- */

/* Records a guarded shard (starts in it need a check with the cluster), so that action_settle can lift the guard. */
static void action_add_guarded(struct membership *m, struct capability *cap, uint32_t shard, bool is_paused)
{
    pthread_mutex_lock(&m->lock);
    if (m->actions.guarded_count == m->actions.guarded_capacity)
        ARRAY_MUST_GROW(m->actions.guarded, m->actions.guarded_capacity, 64);
    m->actions.guarded[m->actions.guarded_count++] = (struct guarded_shard){cap, shard, is_paused};
    m->actions.has_paused |= is_paused;
    pthread_mutex_unlock(&m->lock);
}

/* Makes this node the holder of a shard. Until all actions have run, a process starts there only after a check with the
 * cluster, because it is not yet known whether that process is still busy on another node. */
static void action_hold(struct membership *m, const struct cluster_action *a)
{
    struct capability *cap = action_capability(m, a->capability);
    if (cap == NULL || a->shard >= cap->shards)
        return; /* the nodes disagree about the shard count, which is already logged */
    quarantine_store_on_hold(m->node->quarantine_store, cap, a->follows_loss);
    missing_modules_on_hold(&m->node->missing);
    shard_set_guarded(cap, a->shard, true);
    shard_hold(cap, a->shard, a->epoch);
    action_add_guarded(m, cap, a->shard, false);
}

/* Raises a capability's fencing tokens. After a peer is lost, also compares the shards with the store: the peer may
 * have saved states while it was cut off, and it will not report them if it has restarted. */
static void action_renew(struct membership *m, const struct cluster_action *a)
{
    struct capability *cap = action_capability(m, a->capability);
    if (cap == NULL)
        return;
    epochs_renew_tokens(cap, a->epoch);
    for (uint32_t shard = 0; a->follows_loss && shard < cap->shards; shard++)
        shard_compare_with_store(cap, shard);
}

/* Tells the runtime when a network partition began. The runtime then records each process's state before its next use.
 * The time is rounded up to the next tick, so that uses later in the current tick count too. */
static void action_update_partition(struct membership *m)
{
    const uint64_t partitioned_ms = cluster_partitioned_ms(m->cluster);
    if (partitioned_ms == m->actions.partitioned_ms)
        return;
    m->actions.partitioned_ms = partitioned_ms;
    atomic_store_explicit(&m->runtime->partition_tick, partitioned_ms != 0 ? tick_now() + 1 : 0, memory_order_relaxed);
}

static void action_unguard_shards(struct membership *m)
{
    uint32_t remaining = 0;
    m->actions.has_paused = false;
    for (uint32_t i = 0; i < m->actions.guarded_count; i++) {
        struct guarded_shard *at = &m->actions.guarded[i];
        if (cluster_needs_routing(m->cluster, mesh_str(at->capability->name), at->shard)) {
            m->actions.guarded[remaining++] = *at;
            m->actions.has_paused |= at->is_paused;
        } else {
            shard_reset_clients(m->runtime, at->capability, at->shard);
            shard_set_guarded(at->capability, at->shard, false);
            awake_start(m->runtime, at->capability, at->shard);
        }
    }
    if (remaining < m->actions.guarded_count)
        due_poll_soon(m->runtime);
    m->actions.guarded_count = remaining;
}

void action_settle(struct membership *m)
{
    action_update_partition(m);
    if (m->actions.cluster_ran) /* otherwise each queued request would scan all guarded shards */
        action_unguard_shards(m);
    m->actions.cluster_ran = false;
    membership_update_lease(m, true);
}

/* ---- snapshots and conflicts ---- */

void action_on_unmerged(void *context, const struct class *class, mesh_bytes id, const struct saved_state *saved)
{
    struct membership *m = context;
    const struct cluster_key key = {mesh_str(class->capability->name), mesh_str(class->module->ops.name), id,
                                    phash2_range(id, class->capability->shards)};
    const struct cluster_state state = action_state_of(saved);
    pthread_mutex_lock(&m->lock);
    membership_update_clocks(m);
    cluster_requeue_conflict(m->cluster, &key, &state);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

/* Stops the handling of messages in a shard, until the cluster lets the shard resume. */
static void action_pause(struct membership *m, const struct cluster_action *a)
{
    struct capability *cap = action_capability(m, a->capability);
    if (cap == NULL || a->shard >= cap->shards)
        return;
    shard_pause(cap, a->shard);
    action_add_guarded(m, cap, a->shard, true);
}

static void action_apply_to_shard(struct membership *m, const struct cluster_action *a,
                                  void (*apply)(struct runtime *rt, struct capability *cap, uint32_t shard))
{
    struct capability *cap = action_capability(m, a->capability);
    if (cap != NULL && a->shard < cap->shards)
        apply(m->runtime, cap, a->shard);
}

bool action_store_key(const struct cluster_key *key, struct action_names *names, mesh_store_key *out)
{
    if (key->capability.len >= MESH_NAME_SIZE || key->module.len >= MESH_NAME_SIZE)
        return false;
    bytes_to_text(names->capability, key->capability);
    bytes_to_text(names->module, key->module);
    *out = (mesh_store_key){.capability = names->capability, .module = names->module, .id = key->id};
    return true;
}

/* Handles the news that a process is busy on another node: pauses its shard if the process also runs here. The shard is
 * guarded first (starts need a check with the cluster), so the process cannot start unnoticed meanwhile. */
static void action_absent(struct membership *m, const struct cluster_action *a)
{
    struct action_names names;
    mesh_store_key key;
    struct capability *cap = action_capability(m, a->capability);
    if (cap == NULL || a->shard >= cap->shards || !action_store_key(&a->key, &names, &key))
        return;
    shard_set_guarded(cap, a->shard, true);
    const bool runs_here = shard_has_process(cap, a->shard, &key);
    action_add_guarded(m, cap, a->shard, runs_here);
    if (!runs_here)
        return;
    shard_pause(cap, a->shard);
    pthread_mutex_lock(&m->lock);
    cluster_report_local(m->cluster, &a->key);
    pthread_mutex_unlock(&m->lock);
}

/* ---- logging ---- */

static const struct {
    mesh_log_level level;
    const char *text;
} action_notes[] = {
    [CLUSTER_NOTE_FORCED] = {MESH_LOG_WARN, "claim timed out; taking shards without the peer's grant"},
    [CLUSTER_NOTE_UNREACHABLE] = {MESH_LOG_WARN, "peer is linked to other nodes but not to this one"},
    [CLUSTER_NOTE_DISAGREE] = {MESH_LOG_ERROR, "capability settings differ between nodes"},
    [CLUSTER_NOTE_AGREE] = {MESH_LOG_INFO, "capability settings match again"},
    [CLUSTER_NOTE_CONFLICT] = {MESH_LOG_WARN, "shards held by two nodes; yielding to peer"},
    [CLUSTER_NOTE_VERSION] = {MESH_LOG_ERROR, "peer has no compatible protocol version"},
    [CLUSTER_NOTE_QUORUM_LOST] = {MESH_LOG_ERROR, "quorum lost; not serving"},
    [CLUSTER_NOTE_QUORUM] = {MESH_LOG_INFO, "quorum restored"},
    [CLUSTER_NOTE_SUSPECT] = {MESH_LOG_WARN, "node was paused; probing peers before serving"},
    [CLUSTER_NOTE_UNBACKED] = {MESH_LOG_WARN, "shards released: majority lease lost"},
    [CLUSTER_NOTE_PARTIAL] = {MESH_LOG_WARN, "partial partition detected"},
    [CLUSTER_NOTE_HEALED] = {MESH_LOG_INFO, "partial partition healed"},
    [CLUSTER_NOTE_SERVING] = {MESH_LOG_INFO, "node resumed serving"},
    [CLUSTER_NOTE_PROVING] = {MESH_LOG_ERROR, "store is not proven to be shared; durable processes wait"},
    [CLUSTER_NOTE_PROVEN] = {MESH_LOG_INFO, "store is proven to be shared"},
    [CLUSTER_NOTE_UNMERGED] = {MESH_LOG_WARN, "wait for a peer's states timed out; continuing without them"},
    [CLUSTER_NOTE_CEDED] = {MESH_LOG_ERROR, "store fails here but not on a peer; giving up shards"},
    [CLUSTER_NOTE_RETURNED] = {MESH_LOG_INFO, "taking shards again after a store failure"},
};

static void action_log(struct membership *m, const struct cluster_action *a, const struct node_link *link)
{
    mesh_bytes peer = link != NULL ? mesh_str(link->self.node) : mesh_str(""), text = a->text;
    assert((size_t)a->note < sizeof action_notes / sizeof *action_notes && action_notes[a->note].text != NULL);
    if (a->note == CLUSTER_NOTE_UNREACHABLE) { /* there is no link, so the text names the node */
        peer = a->text;
        text = mesh_str("");
    }
    log_write(&m->runtime->log, action_notes[a->note].level, action_notes[a->note].text, log_name("peer", peer),
              log_name("capability", a->capability),
              log_unused_if(a->number == 0, log_number("number", (int64_t)a->number)), log_bytes("text", text));
}

void action_send_message(const struct node_link *link, struct block *block)
{
    const struct transport_ops *ops = link->m->transport.ops;
    if (ops->send(link->peer, (mesh_bytes){block->bytes, block->len}, block,
                  (struct send_options){.rank = SEND_FORCED, .urgent = true}) != MESH_OK)
        ops->close(link->peer);
}

/* After a fatal signal, a node with a store accepts no snapshots from peers. It saves the copies that it has kept of
 * its own states instead (struct spares in release.h). */
bool action_outlasts_close(const struct membership *m, const struct cluster_action *a)
{
    if (a->kind == CLUSTER_ADOPT || a->kind == CLUSTER_CONFLICT)
        return m->runtime->kinds.snapshots->in_memory || !crash_has_happened(m->runtime);
    return a->kind == CLUSTER_SEND || a->kind == CLUSTER_CLOSE;
}

void action_perform(struct membership *m, const struct cluster_action *a, struct node_link *link)
{
    switch (a->kind) {
    case CLUSTER_SEND:
        if (link != NULL && a->acknowledges)
            adoption_acknowledge(m, a, link);
        else if (link != NULL)
            action_send_message(link, a->block);
        break;
    case CLUSTER_HOLD:
        action_hold(m, a);
        break;
    case CLUSTER_RENEW:
        action_renew(m, a);
        break;
    case CLUSTER_PAUSE:
        action_pause(m, a);
        break;
    case CLUSTER_SUPERSEDE:
        action_apply_to_shard(m, a, shard_supersede);
        break;
    case CLUSTER_OUTDATE: /* an older cluster also holds this shard, so its states outrank the local ones */
        action_apply_to_shard(m, a, merge_outdate);
        break;
    case CLUSTER_RELEASE:
        action_release(m, a);
        break;
    case CLUSTER_ADOPT:
        adoption_perform(m, a, link);
        break;
    case CLUSTER_CONFLICT:
        adoption_resolve_conflict(m, a, link);
        break;
    case CLUSTER_BUSY_ELSEWHERE:
        action_absent(m, a);
        break;
    case CLUSTER_STAMP:
        store_proof_access(m, a->number);
        break;
    case CLUSTER_TRUST:
        store_proof_release(m);
        break;
    case CLUSTER_GIVE_UP:
        store_proof_give_up(m, a->capability);
        break;
    case CLUSTER_ELSEWHERE:
        elsewhere_record(m, a->capability, a->text);
        break;
    case CLUSTER_CLOSE:
        if (link != NULL)
            m->transport.ops->close(link->peer);
        break;
    case CLUSTER_DIAL:
        if (m->transport.ops->introduce != NULL)
            m->transport.ops->introduce(m->transport.context, a->text, (uint32_t)a->number);
        break;
    case CLUSTER_LOG:
        action_log(m, a, link);
        if (a->note == CLUSTER_NOTE_PARTIAL || a->note == CLUSTER_NOTE_HEALED)
            vitals_note_partition(m->node->vitals, a->note == CLUSTER_NOTE_PARTIAL);
        break;
    case CLUSTER_DRAINED:
        drain_on_drained(m);
        break;
    case CLUSTER_WAKE:
        break; /* nothing to do: runner_take_action has already woken the parked requests */
    }
}
