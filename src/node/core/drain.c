/* Drives a drain: the runner task polls here to track progress, enforce deadlines and report lost states. */
#include "node/core/drain.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/overdue.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/quote.h"
#include "base/util/reason.h"
#include "base/util/threads/simulation.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

enum {
    DRAIN_POLL_MAX_MS = 100,
    DRAIN_ROUNDS_MAX = 8, /* limit on confirmation rounds: a node that relays for peers never goes quiet */
};

bool drain_is_end_of_test(void)
{
    const struct simulation *simulation = simulation_here();
    return simulation != NULL && simulation->is_ending;
}

/* The number of the node's capabilities that another node also serves (`shared`), and the shards held here. */
struct drain_survey {
    uint32_t shared;
    uint32_t shared_shards, sole_shards; /* held shards of the shared capabilities, and of all others */
};

/* Counts the capabilities that other nodes also serve, and the shards held here. Also closes the capabilities that only
 * this node serves, so they get no new work, and reopens the others. Requires the lock. */
static struct drain_survey drain_take_survey(struct membership *m)
{
    struct drain_survey survey = {0, 0, 0};
    for (struct capability *cap = m->runtime->capabilities; cap != NULL; cap = cap->next) {
        struct cluster_view view = {0};
        (void)cluster_get_view(m->cluster, mesh_str(cap->name), &view);
        closing_set(cap, view.nodes == 0 && !m->drained);
        survey.shared += view.nodes > 0;
        *(view.nodes > 0 ? &survey.shared_shards : &survey.sole_shards) += view.held;
    }
    return survey;
}

void drain_begin(struct membership *m)
{
    struct runtime *rt = m->runtime;
    assert(!m->draining && !m->drained);
    runtime_count_leaving(rt, 1);
    cluster_keep_unclaimed(m->cluster, true);
    discard_open_account(rt, &rt->discards.drain);
    m->drain = (struct drain_progress){.lost_ms = cluster_lost_ms(m->cluster),
                                       .shared = drain_take_survey(m).shared,
                                       .progress_ns = clock_now_ns(),
                                       .states = UINT64_MAX,
                                       .shards = UINT64_MAX,
                                       .queued = UINT64_MAX};
}

void drain_cancel(struct membership *m)
{
    for (struct capability *cap = m->runtime->capabilities; cap != NULL; cap = cap->next)
        closing_set(cap, false);
    runtime_count_leaving(m->runtime, -1);
}

/* ---- The peers that can take this node's states (takers); with the lock ---- */

static bool drain_is_complete(struct membership *m)
{
    return m->drained && cluster_is_drained(m->cluster);
}

bool drain_is_last(struct membership *m)
{
    for (const struct capability *cap = m->runtime->capabilities; cap != NULL; cap = cap->next)
        if (cluster_takers_of(m->cluster, mesh_str(cap->name)).kind != CLUSTER_NO_TAKER)
            return false;
    return true;
}

/* Whether a peer should still get the states that a capability has here. */
static bool drain_owes_states(struct membership *m, const struct capability *cap)
{
    const struct cluster_takers takers = cluster_takers_of(m->cluster, mesh_str(cap->name));
    return takers.kind == CLUSTER_LOST_TAKER || (takers.kind == CLUSTER_LINKED_TAKER && !drain_is_complete(m));
}

uint64_t drain_count_stranded(struct membership *m, char peer[MESH_NAME_SIZE])
{
    const struct runtime *rt = m->runtime;
    if (!rt->kinds.snapshots->in_memory || drain_is_end_of_test())
        return 0;
    for (const struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next) {
        const struct cluster_takers takers = cluster_takers_of(m->cluster, mesh_str(cap->name));
        if (!takers.has_orphans)
            continue;
        bytes_to_text(peer, takers.lost);
        /* The runner may have yet to store the states that the cluster has taken back. */
        return max_u64(atomic_load_explicit(&rt->state->snapshots.count, memory_order_relaxed), m->runner.running);
    }
    return 0;
}

/* Whether a peer that can take the states in memory is linked now, or was linked during the drain. */
static bool drain_has_recent_taker(struct membership *m)
{
    const bool has_lost_peer = cluster_lost_ms(m->cluster) > m->drain.lost_ms;
    for (const struct capability *cap = m->runtime->capabilities; cap != NULL; cap = cap->next) {
        const struct cluster_takers takers = cluster_takers_of(m->cluster, mesh_str(cap->name));
        const bool is_recent =
            takers.kind == CLUSTER_LINKED_TAKER || (takers.kind == CLUSTER_LOST_TAKER && has_lost_peer);
        if (is_recent && (takers.has_orphans || !drain_is_complete(m)))
            return true;
    }
    return false;
}

/* ---- Progress and deadlines ---- */

uint64_t drain_count_states(struct membership *m)
{
    struct cluster_stats stats;
    if (drain_is_complete(m))
        return 0;
    cluster_read_stats(m->cluster, &stats);
    const uint64_t passivated = atomic_load_explicit(&m->runtime->state->snapshots.count, memory_order_relaxed);
    return max_u64(runtime_live(m->runtime) + passivated + stats.handoffs_queued, 1);
}

uint64_t drain_count_untaken(struct membership *m, char peer[MESH_NAME_SIZE])
{
    const struct transport *transport = &m->transport;
    const uint64_t bytes =
        transport->ops->count_untaken != NULL ? transport->ops->count_untaken(transport->context, peer) : 0;
    pthread_mutex_lock(&m->lock);
    if (bytes < m->drain.untaken)
        m->drain.taken_ns = clock_now_ns();
    m->drain.untaken = bytes;
    pthread_mutex_unlock(&m->lock);
    return bytes;
}

/* Records the time if a peer has received a state or a part of one, or if fewer states or shards remain to be moved.
 * Shards are counted too, because new processes keep starting in unmoved shards, so the number of states may not fall.
 * Requires the lock. */
static void drain_note_progress(struct membership *m, struct drain_survey survey)
{
    struct drain_progress *h = &m->drain;
    const uint64_t states = drain_count_states(m);
    struct cluster_stats stats;
    cluster_read_stats(m->cluster, &stats);
    if (survey.shared > 0 && (stats.delivered > h->delivered || states < h->states || survey.shared_shards < h->shards))
        h->progress_ns = clock_now_ns();
    h->progress_ns = max_u64(h->progress_ns, barrier_progress_ns(m)); /* the states wait for bytes in transit */
    h->delivered = stats.delivered;
    h->states = survey.shared_shards < h->shards ? states : min_u64(h->states, states);
    h->shards = min_u64(h->shards, survey.shared_shards);
}

uint64_t drain_extension_ns(struct membership *m)
{
    struct runtime *rt = m->runtime;
    const uint32_t wait_ms = state_stop_wait_ms(rt);
    const uint64_t wait_ns = wait_ms * NS_PER_MS;
    pthread_mutex_lock(&m->lock);
    if (m->draining)
        drain_note_progress(m, drain_take_survey(m));
    const bool has_only_copy = rt->kinds.snapshots->in_memory && drain_has_recent_taker(m);
    uint64_t until_ns = m->drain.progress_ns + wait_ns;
    /* This extension is capped, so that a very slow reader cannot delay the stop for ever. */
    if (m->drain.taken_ns != 0)
        until_ns = max_u64(until_ns,
                           min_u64(m->drain.taken_ns + wait_ns, m->drain.progress_ns + RECALL_BACKLOG_MS * NS_PER_MS));
    if (m->drain.has_backlog)
        until_ns = max_u64(until_ns, recalls_backlog_deadline_ns(m, m->drain.progress_ns, wait_ms));
    pthread_mutex_unlock(&m->lock);
    return has_only_copy ? max_u64(until_ns, state_stop_began_ns(rt) + drain_time_only_copy_ns(wait_ms)) : until_ns;
}

/* Whether the hand-off has stalled for drain_time_late_ns. Requires the lock. */
static bool drain_is_late(const struct membership *m)
{
    const uint64_t since_ns = max_u64(state_stop_began_ns(m->runtime), m->drain.progress_ns);
    return clock_now_ns() >= since_ns + drain_time_late_ns(m->runtime->options.drain_ms);
}

static void drain_interrupt_overdue(struct membership *m)
{
    struct runtime *rt = m->runtime;
    const uint64_t patience_ns = drain_time_handler_ns(rt->options.drain_ms), now_ns = clock_now_ns();
    pthread_mutex_lock(&m->lock);
    if ((state_stop_began_ns(rt) != 0 && drain_is_late(m)) ||
        (crash_has_happened(rt) && now_ns >= crash_deadline_ns(rt, CRASH_HANDED_OVER)))
        m->drain.interrupts = true;
    const bool all = m->drain.interrupts, any = now_ns >= m->drain.progress_ns + patience_ns;
    pthread_mutex_unlock(&m->lock);
    if (all || any)
        overdue_interrupt(rt, all ? 0 : patience_ns);
}

/* ---- Polls ---- */

struct closing_work drain_find_work(struct mesh_node *node)
{
    const bool saves = durable_unsaved_bytes(&node->durable) > 0;
    struct closing_work work = closing_find_work(&node->runtime);
    work.running = work.running || saves || durable_unsaved_bytes(&node->durable) > 0;
    return work;
}

/* Releases the shards that no other node can take, once the peers' last requests have arrived and all work is done. */
static void drain_poll_closing(struct membership *m, struct drain_survey survey)
{
    char peer[MESH_NAME_SIZE];
    pthread_mutex_lock(&m->lock);
    const bool has_asked = m->drain.closes;
    m->drain.closes = true;
    pthread_mutex_unlock(&m->lock);
    if (!has_asked)
        (void)membership_send_syncs(m);
    pthread_mutex_lock(&m->lock);
    const bool expects_work = m->requests.count > 0 || membership_count_unconfirmed(m, UINT64_MAX, peer) > 0;
    pthread_mutex_unlock(&m->lock);
    const struct closing_work work =
        survey.shared_shards == 0 ? drain_find_work(m->node) : (struct closing_work){.running = true};
    const bool is_done = !expects_work && !work.running && !work.suspended && !work.deferred;
    pthread_mutex_lock(&m->lock);
    if (survey.shared_shards == 0 && work.queued + m->requests.count < m->drain.queued) {
        m->drain.queued = work.queued + m->requests.count;
        m->drain.progress_ns = clock_now_ns();
    }
    if (is_done || drain_is_late(m) || crash_has_happened(m->runtime)) {
        cluster_keep_unclaimed(m->cluster, false);
        runner_wake_for_cluster(m);
    }
    pthread_mutex_unlock(&m->lock);
}

/* Returns the total of requests received from peers. Requires the lock. */
static uint64_t drain_count_received(struct membership *m)
{
    uint64_t received = m->stats.received;
    uint16_t slot = 0;
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
        received += atomic_load_explicit(&calls->received, memory_order_relaxed);
    return received;
}

/* Asks the peers to confirm all messages so far, and repeats that until no request arrives during a round trip. */
static void drain_poll_confirmation(struct membership *m)
{
    struct drain_progress *h = &m->drain;
    char peer[MESH_NAME_SIZE];
    pthread_mutex_lock(&m->lock);
    bool asks = membership_count_unconfirmed(m, UINT64_MAX, peer) == 0 && request_count_unsettled(m) == 0;
    if (asks) {
        const uint64_t received = drain_count_received(m);
        h->confirmed = h->rounds > 0 && (received == h->received || h->rounds == DRAIN_ROUNDS_MAX);
        h->received = received;
        h->rounds++;
        asks = !h->confirmed;
        h->confirmed = h->confirmed || m->stats.links == 0;
    }
    pthread_mutex_unlock(&m->lock);
    if (asks && m->transport.ops->mark_output != NULL)
        m->transport.ops->mark_output(m->transport.context);
    if (asks)
        (void)membership_send_syncs(m);
}

uint64_t drain_poll_interval_ns(uint64_t since_ns)
{
    return min_u64(NS_PER_MS + (clock_now_ns() - since_ns) / 4, DRAIN_POLL_MAX_MS * NS_PER_MS);
}

uint64_t drain_due_ns(const struct membership *m)
{
    return m->draining && !m->closed && !m->drain.confirmed ? m->drain.poll_ns : UINT64_MAX;
}

void drain_poll(struct membership *m)
{
    struct drain_survey survey = {0, 0, 0};
    pthread_mutex_lock(&m->lock);
    const bool draining = m->draining, drained = m->drained;
    if (draining)
        survey = drain_take_survey(m);
    drain_note_progress(m, survey);
    m->drain.poll_ns = clock_now_ns() + drain_poll_interval_ns(m->drain.progress_ns);
    pthread_mutex_unlock(&m->lock);
    if (survey.sole_shards > 0)
        drain_poll_closing(m, survey);
    if (drained)
        drain_poll_confirmation(m);
    else if (draining)
        drain_interrupt_overdue(m);
}

void drain_on_drained(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    m->drained = m->draining;
    m->drain.poll_ns = m->drain.progress_ns = clock_now_ns();
    pthread_mutex_unlock(&m->lock);
}

/* ---- Busy processes ---- */

struct drain_busy {
    struct runtime *runtime;
    char *text;
    size_t len, omitted;
};

static void drain_add_busy(void *context, const struct shard_member *p)
{
    enum { SHOWN_ID_BYTES = 64, ROOM = DRAIN_BUSY_SIZE - sizeof ", and 18446744073709551615 more" };
    struct drain_busy *busy = context;
    char id[MESH_ID_MAX], quoted[SHOWN_ID_BYTES], name[ROOM];
    struct process_info info;
    if (!(p->busy || p->has_deferred) || !route_is_alive(busy->runtime, p->number) ||
        !route_inspect(busy->runtime, p->number, &info, id))
        return;
    const int quoted_len = (int)quote_json((mesh_bytes){id, info.id_len}, quoted, sizeof quoted);
    const size_t len = (size_t)snprintf(name, sizeof name, "%s%.40s %.40s %.*s", busy->len > 0 ? ", " : "",
                                        info.class->capability->name, info.class->module->ops.name, quoted_len, quoted);
    if (busy->len + len > ROOM)
        busy->omitted++;
    else
        busy->len += (size_t)snprintf(busy->text + busy->len, DRAIN_BUSY_SIZE - busy->len, "%s", name);
}

const char *drain_name_busy(struct runtime *rt, char text[DRAIN_BUSY_SIZE])
{
    struct drain_busy busy = {.runtime = rt, .text = text};
    text[0] = '\0';
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        shard_each_remaining(cap, drain_add_busy, &busy);
    if (busy.omitted > 0)
        snprintf(text + busy.len, DRAIN_BUSY_SIZE - busy.len, ", and %zu more", busy.omitted);
    return text;
}

/* ---- Losses ---- */

/* If a capability's other nodes are gone, its states are kept in memory in case one of those nodes returns. */
int drain_check(struct membership *m, bool is_forced, mesh_reason *why)
{
    struct runtime *rt = m->runtime;
    char peer[MESH_NAME_SIZE];
    pthread_mutex_lock(&m->lock);
    const bool lacks_taker = m->draining && (drain_take_survey(m).shared < m->drain.shared ||
                                             (!is_forced && drain_count_stranded(m, peer) > 0));
    const bool has_conflicts = cluster_has_conflicts(m->cluster);
    pthread_mutex_unlock(&m->lock);
    const uint64_t kept = atomic_load_explicit(&rt->state->snapshots.count, memory_order_relaxed);
    const uint64_t lost = discard_losses(rt, &rt->discards.drain, DISCARD_STATE);
    const uint64_t casts = discard_losses(rt, &rt->discards.drain, DISCARD_CAST);
    const uint64_t replies = discard_losses(rt, &rt->discards.drain, DISCARD_REPLY);
    if (lacks_taker && kept > 0 && rt->kinds.snapshots->in_memory)
        return reason_set(why, MESH_ENOTSAVED,
                          "states that no node is left to take: %" PRIu64 "; a stop would lose them", kept);
    if (has_conflicts && !rt->kinds.snapshots->in_memory)
        return reason_set(why, MESH_ENOTSAVED, "conflicting states are not merged yet; a stop would lose them");
    if (lost > 0)
        return reason_set(why, MESH_ENOTSAVED,
                          "states that were not handed over: %" PRIu64 "; the node's log names them", lost);
    if (casts > 0)
        return reason_set(why, MESH_ENOTSAVED, "casts that were dropped: %" PRIu64 "; the node's log has the reason",
                          casts);
    return replies > 0 ? reason_set(why, MESH_ENOTSAVED, "replies that were given up: %" PRIu64, replies) : MESH_OK;
}

struct drain_losses {
    struct runtime *runtime;
    uint64_t pending; /* logged states that may still be saved */
};

static void drain_log_loss(struct runtime *rt, mesh_bytes capability, mesh_bytes module, mesh_bytes id)
{
    log_limited(&rt->log, &rt->discards.log_states, clock_now_ns(), MESH_LOG_ERROR, "state is not handed over",
                log_name("module", module), log_name("capability", capability), log_bytes("id", id));
}

/* Logs the state of a running process as lost. Skips a dead process, since a fatal signal may have corrupted its id. */
static void drain_report_running(void *context, const struct shard_member *p)
{
    struct drain_losses *losses = context;
    char id[MESH_ID_MAX];
    struct process_info info;
    if (!route_is_alive(losses->runtime, p->number) || !route_inspect(losses->runtime, p->number, &info, id) ||
        info.class->state_ops->put == NULL)
        return;
    drain_log_loss(losses->runtime, info.class->capability_name, info.class->module_name,
                   (mesh_bytes){id, info.id_len});
    losses->pending++;
}

/* Logs the states that the cluster still has. The runner takes them back, but it may lag on a busy node. */
static void drain_report_moving(struct membership *m, struct drain_losses *losses)
{
    LOCAL_ITEMS(keys);
    mesh_term list, key;
    mesh_bytes capability, module, id;
    pthread_mutex_lock(&m->lock);
    cluster_list_pending_states(m->cluster, &keys);
    pthread_mutex_unlock(&m->lock);
    losses->pending += keys.count;
    if (items_list(&keys, &list) != MESH_OK)
        return;
    for (struct item_cursor at = items_of(list); items_next(&at, &key);)
        if (mesh_match(key, "{~b, ~b, ~b}", &capability, &module, &id) == MESH_OK)
            drain_log_loss(losses->runtime, capability, module, id);
}

static bool drain_has_ended(void *context, const mesh_store_key *key)
{
    struct runtime *rt = ((struct drain_losses *)context)->runtime;
    struct class *class;
    return runtime_class_here(rt, key->module, key->capability, &class) != MESH_OK ||
           route_number(rt, class, key->id) == 0;
}

static void drain_report_ended(void *context, const mesh_store_key *key, const struct saved_state *state)
{
    struct drain_losses *losses = context;
    (void)state;
    drain_log_loss(losses->runtime, mesh_str(key->capability), mesh_str(key->module), key->id);
    discard(losses->runtime, NULL, DISCARD_STATE, DISCARD_NOT_HANDED_OVER);
}

/* Whether the states that a capability leaves behind are a loss. Those in memory are expected to end with the last
 * node, and with a test. */
static bool drain_has_failed(struct mesh_node *node, const struct capability *cap)
{
    struct membership *m = node->membership;
    if (!node->runtime.kinds.snapshots->in_memory)
        return true;
    if (m == NULL || drain_is_end_of_test())
        return false;
    pthread_mutex_lock(&m->lock);
    const bool owes = drain_owes_states(m, cap);
    pthread_mutex_unlock(&m->lock);
    return owes;
}

uint64_t drain_report(struct mesh_node *node)
{
    struct runtime *rt = &node->runtime;
    struct drain_losses losses = {.runtime = rt};
    const struct snapshots_visitor visitor = {drain_has_ended, drain_report_ended, &losses};
    const bool in_memory = rt->kinds.snapshots->in_memory;
    bool has_failed = !in_memory;
    /* A state passes through these places in this order, so one that moves meanwhile is not missed. */
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next) {
        if (!drain_has_failed(node, cap))
            continue;
        has_failed = true;
        shard_each_remaining(cap, drain_report_running, &losses);
    }
    /* A crash saves its own copies. */
    if (has_failed && node->membership != NULL && (in_memory || !crash_has_happened(rt)))
        drain_report_moving(node->membership, &losses);
    for (struct capability *cap = rt->capabilities; in_memory && cap != NULL; cap = cap->next)
        if (drain_has_failed(node, cap))
            /* Shard 0 of 1 selects all snapshots. */
            snapshots_take_shard(&rt->state->snapshots, cap->name, 0, 1, &visitor);
    return losses.pending;
}
