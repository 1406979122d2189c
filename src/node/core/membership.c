/* Lifecycle of a node's cluster membership: joining, capabilities, the serving lease, draining and closing. */
#include "node/core/membership.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/modules.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"
#include "base/util/threads/wait.h"
#include "node/beam/beam.h"
#include "node/core/actions.h"
#include "node/core/calls/probes.h"
#include "node/core/calls/relay.h"
#include "node/core/calls/request_routing.h"
#include "node/core/events.h"
#include "node/core/links.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "node/storage/durable_capabilities.h"

enum { MEMBERSHIP_FRESH_MS = 10 }; /* how long requests may skip the cluster check; capped at suspect_ms / 2 */

void membership_update_lease(struct membership *m, bool settled)
{
    struct runtime *rt = m->runtime;
    const uint64_t until_ns = atomic_load_explicit(&rt->lease.until_ns, memory_order_relaxed);
    const uint64_t needed_ns = m->updated_ns + m->suspect_ns;
    if (m->closed)
        return;
    if (!cluster_is_serving(m->cluster))
        lease_revoke(rt);
    else if (until_ns != LEASE_FOREVER && until_ns >= needed_ns)
        lease_renew(rt, until_ns);
    else if (settled || until_ns != LEASE_REVOKED)
        lease_renew(rt, needed_ns + m->suspect_ns / 8); /* the extra eighth makes renewals rare */
}

void membership_update_clocks(struct membership *m)
{
    m->updated_ns = clock_now_ns(); /* read first, so that any later pause of the node is detected */
    const uint64_t clock = membership_clock(m);
    epochs_observe(m->runtime, clock);
    const uint64_t now_ms = clock_boot_ms();
    cluster_begin(m->cluster, now_ms, epochs_ms_at(m->runtime, m->updated_ns));
    cluster_set_backlog(m->cluster, m->runner.events > 0 ? now_ms - m->runner.events_since_ms : 0);
    cluster_clock_seen(m->cluster, clock);
    cluster_clock_seen(m->cluster, epochs_latest(m->runtime));
    membership_update_lease(m, false);
}

void membership_refresh(struct membership *m)
{
    membership_update_clocks(m);
    atomic_store_explicit(&m->fresh_until_ns, m->updated_ns + m->fresh_ns, memory_order_relaxed);
}

/* ---- joining ---- */

uint64_t membership_hash_node(const char *name, uint32_t creation)
{
    const struct siphash_key no_key = {0, 0};
    const uint64_t both[2] = {siphash24(no_key, name, strlen(name)), creation};
    return siphash24(no_key, both, sizeof both);
}

static bool membership_has_peers(void *context, mesh_bytes capability)
{
    struct membership *m = context;
    bool has = false;
    pthread_mutex_lock(&m->lock);
    for (uint16_t peer = 0; peer < CLUSTER_MEMBERS_MAX && !has; peer++)
        has = m->links[peer] != NULL && cluster_peer_has(m->cluster, capability, peer);
    pthread_mutex_unlock(&m->lock);
    return has;
}

struct membership *membership_create(struct mesh_node *node, const struct membership_options *options,
                                     const struct transport *transport)
{
    struct membership *m = must_calloc(1, sizeof *m);
    struct runtime *rt = &node->runtime;
    const struct cluster_config config = {.name = mesh_str(rt->name),
                                          .creation = rt->creation,
                                          .discovery = options->discovery,
                                          .needs_discovered = options->needs_discovered,
                                          .join_ms = options->join_ms,
                                          .claim_ms = options->claim_ms,
                                          .boot_ms = options->boot_ms,
                                          .suspect_ms = options->suspect_ms,
                                          .quiet_ms = options->quiet_ms,
                                          .majority_of = options->majority_of,
                                          .message_bytes = rt->options.max_message + ENVELOPE_OVERHEAD_BYTES,
                                          .has_barriers = true,
                                          .limits = rt->limits};
    m->node = node;
    m->runtime = rt;
    m->transport = *transport;
    m->self_hash = membership_hash_node(rt->name, rt->creation);
    m->max_requests = options->max_requests != 0 ? options->max_requests : REQUESTS_MAX;
    uint32_t suspect_ms = options->suspect_ms != 0 ? options->suspect_ms : CLUSTER_SUSPECT_MS;
    m->suspect_ns = suspect_ms * UINT64_C(1000000);
    m->fresh_ns = (suspect_ms < 2 * MEMBERSHIP_FRESH_MS ? suspect_ms / 2 : MEMBERSHIP_FRESH_MS) * UINT64_C(1000000);
    m->actions.adopt_limit = (struct log_limit)LOG_LIMIT(10);
    wait_init_cond(&m->changed);
    pthread_mutex_init(&m->lock, NULL);
    list_init(&m->yields);
    runner_init(&m->runner);
    requests_init(&m->requests);
    recalls_init(&m->recalls);
    m->barrier.log_limit = (struct log_limit)LOG_LIMIT(1);
    m->stragglers = (struct stragglers){.due_ns = UINT64_MAX, .last_ns = UINT64_MAX};
    crowds_init(&m->crowds);
    reply_batches_init(&m->replies, rt->worker_count);
    m->beams = beams_create(m, options->max_known);
    m->cluster = cluster_create(&config, clock_boot_ms(), epochs_ms_at(rt, clock_now_ns()));
    node->durable.peers_context = m;
    node->durable.has_peers = membership_has_peers;
    store_proof_init(m);
    elsewhere_init(m);
    durable_capabilities_init(m);
    node->state.requeue = action_on_unmerged;
    rt->routing = (struct routing_hooks){.context = m,
                                         .take = request_route_message,
                                         .reply = relay_on_reply,
                                         .return_call = relay_return_served,
                                         .is_caller_down = relay_is_caller_down,
                                         .admit_cast = request_admit_cast,
                                         .send_probe = probes_send,
                                         .send_server_probe = probes_send_to_server,
                                         .has_waiting = request_has_waiting,
                                         .reopened = request_on_reopened,
                                         .has_capability = membership_has_capability,
                                         .take_credit = credits_take_for_server,
                                         .check_crowd = crowds_check_process,
                                         .hash = m->self_hash};
    node->membership = m;
    pthread_mutex_lock(&m->lock);
    runner_wake(m);
    pthread_mutex_unlock(&m->lock);
    return m;
}

void membership_set_discovery(struct membership *m, bool is_discovered, bool is_in_doubt, const char *why)
{
    pthread_mutex_lock(&m->lock);
    reason_fail(&m->start_wait, "%s", why);
    membership_refresh(m);
    cluster_set_doubt(m->cluster, is_in_doubt);
    if (is_discovered)
        cluster_discovered(m->cluster);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

void membership_set_unreached(struct membership *m, const char *name)
{
    pthread_mutex_lock(&m->lock);
    cluster_set_unreached(m->cluster, name);
    pthread_mutex_unlock(&m->lock);
}

void membership_note_established(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    cluster_met_established(m->cluster);
    pthread_mutex_unlock(&m->lock);
}

void membership_notify_all_linked(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    membership_refresh(m);
    cluster_all_linked(m->cluster);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

enum cluster_admission membership_set_refusal(struct membership *m, enum cluster_refusal refusal,
                                              const struct membership_refusal *cause)
{
    pthread_mutex_lock(&m->lock);
    const enum cluster_admission admission = cluster_admission_of(m->cluster);
    if (admission == CLUSTER_BOOTING || admission == CLUSTER_BARRED) {
        membership_refresh(m);
        cluster_set_refusal(m->cluster, refusal);
        if (cause != NULL)
            m->refusal = *cause;
        runner_wake_for_cluster(m);
    }
    pthread_mutex_unlock(&m->lock);
    return admission;
}

void membership_revoke_boot(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    membership_refresh(m);
    cluster_revoke_boot(m->cluster);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

struct membership_refusal membership_read_refusal(struct membership *m)
{
    struct membership_refusal refusal = {0};
    pthread_mutex_lock(&m->lock);
    if (cluster_admission_of(m->cluster) == CLUSTER_BARRED) {
        const mesh_bytes peer = cluster_incompatible_peer(m->cluster);
        refusal = m->refusal;
        if (peer.data != NULL) {
            refusal.peers++;
            reason_write(&refusal.why,
                         "%.*s runs an incompatible release: upgrade it one release at a time, or stop it",
                         (int)peer.len, (const char *)peer.data);
        }
    }
    pthread_mutex_unlock(&m->lock);
    return refusal;
}

/* ---- peers ---- */

static bool membership_is_peer(const struct node_link *link)
{
    return link != NULL && link->kind == CLUSTER_C && !link->is_down;
}

struct node_link **membership_hold_peers(struct membership *m, size_t *count)
{
    struct node_link **links = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *links);
    *count = 0;
    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < CLUSTER_MEMBERS_MAX; i++)
        if (membership_is_peer(m->links[i]))
            links[(*count)++] = link_hold(m->links[i]);
    pthread_mutex_unlock(&m->lock);
    return links;
}

void membership_drop_peers(struct node_link **links, size_t count)
{
    while (count > 0)
        link_drop(links[--count]);
    free(links);
}

bool membership_has_peer(struct membership *m, uint64_t hash)
{
    bool found = false;
    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < CLUSTER_MEMBERS_MAX && !found; i++)
        found = membership_is_peer(m->links[i]) && m->links[i]->hash == hash;
    pthread_mutex_unlock(&m->lock);
    return found;
}

uint64_t membership_send_syncs(struct membership *m)
{
    size_t count;
    struct node_link **links = membership_hold_peers(m, &count);
    pthread_mutex_lock(&m->lock);
    const uint64_t number = ++m->last_number;
    for (size_t i = 0; i < count; i++)
        links[i]->sync_number = number;
    pthread_mutex_unlock(&m->lock);
    for (size_t i = 0; i < count; i++)
        relay_send_sync(m, links[i], number, false);
    membership_drop_peers(links, count);
    return number;
}

uint32_t membership_count_unconfirmed(const struct membership *m, uint64_t number, char peer[MESH_NAME_SIZE])
{
    uint32_t count = 0;
    for (size_t i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct node_link *link = m->links[i];
        if (membership_is_peer(link) && link->synced < min_u64(link->sync_number, number) && count++ == 0)
            memcpy(peer, link->self.node, MESH_NAME_SIZE);
    }
    return count;
}

bool membership_confirm(struct membership *m, uint64_t until_ns)
{
    const uint64_t number = membership_send_syncs(m);
    char peer[MESH_NAME_SIZE];
    bool confirmed;
    pthread_mutex_lock(&m->lock);
    do
        confirmed = membership_count_unconfirmed(m, number, peer) == 0;
    while (!confirmed && wait_for_change(&m->changed, &m->lock, until_ns) == 0);
    pthread_mutex_unlock(&m->lock);
    return confirmed;
}

/* ---- draining ---- */

void membership_drain(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    membership_refresh(m);
    cluster_drain(m->cluster);
    if (!m->draining)
        drain_begin(m);
    if (drain_is_end_of_test())
        cluster_keep_unclaimed(m->cluster, false);
    m->draining = true;
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
}

int membership_undrain(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    const bool is_ending = state_stop_began_ns(m->runtime) != 0 || crash_has_happened(m->runtime);
    if (m->draining && !is_ending) {
        membership_refresh(m);
        cluster_undrain(m->cluster);
        drain_cancel(m);
        m->draining = false;
        m->drained = false;
        runner_wake_for_cluster(m);
    }
    pthread_mutex_unlock(&m->lock);
    capabilities_announce_store(&m->node->capabilities); /* the modules may have changed during the drain */
    return is_ending ? MESH_ESTOPPING : MESH_OK;
}

/* Fails requests that were sent and may have been handled. Callers on other nodes outlive this one, so they get
 * MESH_ELOST: the outcome is unknown. */
static void membership_end_sent(struct membership *m, struct list *sent)
{
    LIST_FOR_EACH_SAFE (struct request, q, sent, item.in) {
        list_remove(&q->item.in);
        const bool is_forwarded = request_has_remote_caller(q);
        if (is_forwarded)
            discard(m->runtime, NULL, DISCARD_REPLY, DISCARD_INTERRUPTED);
        request_end(m, NULL, q, is_forwarded ? MESH_ELOST : MESH_ESTOPPING);
    }
}

void membership_close(struct membership *m)
{
    struct list sent, waiting, yields;
    list_init(&sent);
    list_init(&waiting);
    list_init(&yields);
    pthread_mutex_lock(&m->lock);
    if (!m->closed && !lease_has_expired(&m->runtime->lease, clock_now_ns()))
        lease_renew(m->runtime, LEASE_FOREVER); /* lets processes finish their mailboxes while the node stops */
    m->closed = true;
    pthread_cond_broadcast(&m->changed);
    route_cache_close(&m->route_cache);
    recalls_close(m);
    request_collect_all(m, &waiting, &sent);
    assert(m->requests.count == 0 && m->requests.parked_count == 0);
    yields_collect(m, true, &yields);
    cluster_close(m->cluster);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
    yields_end(m, &yields);
    store_proof_release(m);
    membership_end_sent(m, &sent);
    request_end_all(m, &waiting, MESH_ESTOPPING);
}

void membership_end(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    assert(m->closed && node_has_reached(m->node, NODE_SENDING_OUTPUT));
    /* The runner empties its queue, and waits for no peer, store or handler. */
    while (m->runner.running || m->runner.is_due)
        (void)wait_for_change(&m->changed, &m->lock, UINT64_MAX);
    assert(list_is_empty(&m->runner.queue));
    pthread_mutex_unlock(&m->lock);
}

void membership_unlink(struct membership *m)
{
    assert(m->closed && node_has_reached(m->node, NODE_SENDING_OUTPUT));
    for (size_t i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        link_drop(m->links[i]);
        m->links[i] = NULL;
    }
    crowds_close(&m->crowds);
    beams_destroy(m->beams);
}

void membership_destroy(struct membership *m)
{
    assert(m->closed);
    cluster_destroy(m->cluster);
    elsewhere_fini(m);
    uint16_t slot = 0;
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
        pending_destroy(calls);
    reply_batches_fini(&m->replies);
    credits_fini(&m->credits);
    crowds_fini(&m->crowds);
    barrier_fini(&m->barrier);
    free(m->actions.guarded);
    pthread_cond_destroy(&m->changed);
    pthread_mutex_destroy(&m->lock);
    free(m);
}

/* ---- capabilities ---- */

/* Whether any module is durable or has snapshots. All modules count, since each may run under any capability. */
static bool membership_saves_states(struct runtime *rt)
{
    const struct module *module = modules_newest(rt);
    while (module != NULL && !module->ops.durable && module->ops.snapshot == NULL)
        module = module->next;
    return module != NULL;
}

int membership_register(struct membership *m, const char *name, const mesh_capability_options *o)
{
    const bool saves = membership_saves_states(m->runtime);
    /* Nodes compare their stores by identity. A custom store has none, so `store` is NULL for it. */
    const struct store *store = saves ? m->node->durable.store : NULL;
    const bool in_memory = saves && store == NULL && m->node->state.store.save == NULL;
    struct cluster_capability capability = {.strategy = o->strategy,
                                            .shards = o->shards,
                                            .weight = o->weight,
                                            .place = o->place,
                                            .context = o->place_context,
                                            .store = store != NULL ? store_identity(store) : 0,
                                            .in_memory = in_memory,
                                            .durable = durable_capabilities_is_all(m->runtime, false),
                                            .durable_by_default = durable_capabilities_is_all(m->runtime, true)};
    struct list applied;
    list_init(&applied);
    pthread_mutex_lock(&m->lock);
    /* Apply pending link events first. Otherwise the node could miss a peer that has this capability, and take the
     * peer's shards without asking it. */
    event_apply_all(m, &applied);
    membership_refresh(m);
    cluster_set_store_name(m->cluster, mesh_str(store != NULL ? store_name(store) : ""));
    elsewhere_describe(m, mesh_str(name), &capability);
    int rc = cluster_register(m->cluster, mesh_str(name), &capability);
    runner_wake_for_cluster(m);
    pthread_mutex_unlock(&m->lock);
    event_finish_all(m, &applied);
    if (rc == MESH_OK && capability.store != 0 && !capability.durable)
        durable_capabilities_search(m, runtime_capability(m->runtime, name));
    return rc;
}

/* Whether a shard of the capability is still held, or any shard is being released. Requires the lock. */
static bool membership_holds_any(struct membership *m, const char *name)
{
    struct capability *cap = runtime_capability(m->runtime, name);
    bool held = m->actions.releasing > 0;
    for (uint32_t s = 0; cap != NULL && s < cap->shards && !held; s++)
        held = shard_is_held(cap, s);
    return held;
}

void membership_unregister(struct membership *m, const char *name, uint32_t timeout_ms)
{
    uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    int rc = 0;
    pthread_mutex_lock(&m->lock);
    membership_refresh(m);
    (void)cluster_unregister(m->cluster, mesh_str(name)); /* fails only if it is not registered */
    runner_wake_for_cluster(m);
    while (!m->closed && rc == 0 && (m->runner.running || membership_holds_any(m, name))) {
        struct cluster_view view;
        if (cluster_get_view(m->cluster, mesh_str(name), &view) && view.held > 0)
            until_ns = max_u64(until_ns, clock_now_ns() + request_extension_ms(m, timeout_ms) * NS_PER_MS);
        rc = wait_for_change(&m->changed, &m->lock, until_ns);
    }
    pthread_mutex_unlock(&m->lock);
}
