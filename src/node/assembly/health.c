/* Decides whether a node can serve calls.
 *
 * Each check looks at one part of the node, and the first that finds a fault names the state. A cause is checked before
 * its effects: for example, a node without a majority has no lease either. */
#include "node/assembly/health.h"

#include <inttypes.h>

#include "actor/durable/delivery/due.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/reason.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "store/store.h"

enum { HEALTH_PROBE_MS = 1000, HEALTH_STALLED_MS = 30000 };

static enum mesh_health_state health_explain(enum mesh_health_state state, mesh_reason *why, const char *text)
{
    reason_fail(why, "%s", text);
    return state;
}

/* This check comes first because it takes no lock; a crashed thread might hold one that the others need. */
static enum mesh_health_state health_check_crash(struct mesh_node *node, mesh_reason *why)
{
    if (!crash_has_happened(&node->runtime))
        return MESH_HEALTH_SERVING;
    return health_explain(MESH_HEALTH_CRASHED, why, "user code has caused a fatal signal; the node drains and ends");
}

static enum mesh_health_state health_check_drain(struct mesh_node *node, mesh_reason *why)
{
    struct membership *m = node->membership;
    bool draining = state_stop_began_ns(&node->runtime) != 0, drained = false;
    if (m != NULL) {
        pthread_mutex_lock(&m->lock);
        draining = draining || m->draining || m->closed;
        drained = m->drained;
        pthread_mutex_unlock(&m->lock);
    }
    if (drained)
        return health_explain(MESH_HEALTH_DRAINED, why, "the node has handed all its shards over");
    return draining ? health_explain(MESH_HEALTH_DRAINING, why, "the node drains or stops") : MESH_HEALTH_SERVING;
}

static enum mesh_health_state health_check_refusal(struct mesh_node *node, mesh_reason *why)
{
    if (node->membership == NULL)
        return MESH_HEALTH_SERVING;
    const struct membership_refusal refusal = membership_read_refusal(node->membership);
    return refusal.peers > 0 ? health_explain(MESH_HEALTH_REFUSED, why, refusal.why.text) : MESH_HEALTH_SERVING;
}

/* Checks whether the cluster lets the node serve. The caller holds the membership's lock. */
static enum mesh_health_state health_judge_cluster(const struct membership *m, const struct cluster_health *c,
                                                   mesh_reason *why)
{
    if (c->boots)
        return health_explain(MESH_HEALTH_STARTING, why,
                              m->start_wait.text[0] != '\0' ? m->start_wait.text
                                                            : "the node waits for discovery to find its peers");
    if (!c->quorum) {
        reason_fail(why, "this node and its peers are %" PRIu32 " of %" PRIu32 " nodes, and a majority is %" PRIu32,
                    c->nodes, c->majority_of, c->majority_of / 2 + 1);
        return MESH_HEALTH_NO_MAJORITY;
    }
    if (c->excluded.len == 0)
        return MESH_HEALTH_SERVING;
    reason_fail(why, "this node serves none of the capability %.*s, because %s; the log says what to set",
                (int)c->excluded.len, (const char *)c->excluded.data,
                c->for_beam    ? "a BEAM node has it too, and it is durable here"
                : c->for_store ? "its store is not that of the other nodes"
                               : "its shard count or strategy is not that of the other nodes");
    return MESH_HEALTH_EXCLUDED;
}

static enum mesh_health_state health_check_cluster(struct mesh_node *node, mesh_reason *why)
{
    struct membership *m = node->membership;
    struct cluster_health cluster;
    if (m == NULL)
        return MESH_HEALTH_SERVING;
    pthread_mutex_lock(&m->lock);
    cluster_read_health(m->cluster, &cluster);
    const enum mesh_health_state state = health_judge_cluster(m, &cluster, why);
    pthread_mutex_unlock(&m->lock);
    return state;
}

static enum mesh_health_state health_check_lease(struct mesh_node *node, mesh_reason *why)
{
    if (!lease_has_expired(&node->runtime.lease, clock_now_ns()))
        return MESH_HEALTH_SERVING;
    return health_explain(MESH_HEALTH_LEASE_EXPIRED, why, "the node was paused, and waits for its peers to answer");
}

/* If the node has ceded shards, says so in `why`, before the store's own reason. The shards stay ceded for longer than
 * the store's failure lasts. */
static enum mesh_health_state health_add_ceded(struct membership *m, enum mesh_health_state state, mesh_reason *why)
{
    struct cluster_health c;
    pthread_mutex_lock(&m->lock);
    cluster_read_health(m->cluster, &c);
    if (c.ceded.len > 0) {
        const mesh_reason cause = state != MESH_HEALTH_SERVING ? *why : (mesh_reason){""};
        reason_fail(why, "other nodes serve its shards of %.*s until its store has worked for %" PRIu64 " s%s%s",
                    (int)c.ceded.len, (const char *)c.ceded.data, c.hold_ms / 1000, cause.text[0] != '\0' ? ": " : "",
                    cause.text);
    }
    pthread_mutex_unlock(&m->lock);
    return c.ceded.len > 0 && state == MESH_HEALTH_SERVING ? MESH_HEALTH_STORE_FAILING : state;
}

static enum mesh_health_state health_check_store(struct mesh_node *node, mesh_reason *why)
{
    static const enum mesh_health_state states[] = {
        [STORE_UNTROUBLED] = MESH_HEALTH_SERVING,    [STORE_UNREACHABLE] = MESH_HEALTH_STORE_UNREACHABLE,
        [STORE_FULL] = MESH_HEALTH_STORE_FULL,       [STORE_FAILING] = MESH_HEALTH_STORE_FAILING,
        [STORE_STALLED] = MESH_HEALTH_STORE_STALLED,
    };
    struct store *store = node->durable.store;
    if (store == NULL)
        return MESH_HEALTH_SERVING;
    if (store_is_database(store))
        (void)background_refresh(&node->probe, HEALTH_PROBE_MS);
    const enum mesh_health_state state = states[store_read_condition(store, why)];
    return node->membership != NULL ? health_add_ceded(node->membership, state, why) : state;
}

/* Checks for unsaved snapshots. This also notices the failures of a store that the program implements. */
static enum mesh_health_state health_check_snapshots(struct mesh_node *node, mesh_reason *why)
{
    int error = MESH_OK;
    if (unsaved_oldest_ms(&node->runtime, &error) == 0)
        return MESH_HEALTH_SERVING;
    reason_fail(why, "snapshots are kept for a retry after %s", mesh_error_name(error));
    return MESH_HEALTH_STORE_FAILING;
}

static enum mesh_health_state health_check_proof(struct mesh_node *node, mesh_reason *why)
{
    struct store_health store = {0};
    if (node->membership != NULL)
        store_proof_add_health(node->membership, &store);
    return store.failing_since_ms != 0 ? health_explain(MESH_HEALTH_STORE_UNPROVEN, why, store.why.text)
                                       : MESH_HEALTH_SERVING;
}

static enum mesh_health_state health_check_progress(struct mesh_node *node, mesh_reason *why)
{
    struct runtime *rt = &node->runtime;
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        const uint64_t since_ns = atomic_load_explicit(&rt->workers[i].stackless_ns, memory_order_relaxed);
        if (since_ns != 0 && clock_now_ns() >= since_ns + HEALTH_STALLED_MS * NS_PER_MS)
            return health_explain(MESH_HEALTH_STALLED, why, "a worker has no stack on which to run handlers");
    }
    if (atomic_load_explicit(&rt->watchdog.blocked_ns, memory_order_relaxed) >= HEALTH_STALLED_MS * NS_PER_MS)
        return health_explain(MESH_HEALTH_STALLED, why, "a stuck handler blocks a worker, which has no spare thread");
    if (helpers_waited_ms(rt, HELPER_BACKGROUND) >= HEALTH_STALLED_MS)
        return health_explain(MESH_HEALTH_STALLED, why, "the system refuses a thread for the node's background work");
    if (due_behind_ms(rt) >= HEALTH_STALLED_MS)
        return health_explain(MESH_HEALTH_STALLED, why, "the search for due reminders and posts fails or hangs");
    return MESH_HEALTH_SERVING;
}

enum mesh_health_state health_decide(struct mesh_node *node, mesh_reason *why)
{
    static enum mesh_health_state (*const checks[])(struct mesh_node *, mesh_reason *) = {
        health_check_crash, health_check_drain,     health_check_refusal, health_check_cluster,  health_check_lease,
        health_check_store, health_check_snapshots, health_check_proof,   health_check_progress,
    };
    enum mesh_health_state state = MESH_HEALTH_SERVING;
    for (size_t i = 0; i < sizeof checks / sizeof *checks && state == MESH_HEALTH_SERVING; i++)
        state = checks[i](node, why);
    return state;
}

static int health_probe_store(struct background *job)
{
    return store_probe(job->runtime->durable->store);
}

const struct background_type health_probe = {"store probe", health_probe_store, .serves_stop = true};

const char *health_name(enum mesh_health_state state)
{
    static const char *const names[] = {
        [MESH_HEALTH_SERVING] = "serving",
        [MESH_HEALTH_STARTING] = "starting",
        [MESH_HEALTH_DRAINING] = "draining",
        [MESH_HEALTH_DRAINED] = "drained",
        [MESH_HEALTH_CRASHED] = "crashed",
        [MESH_HEALTH_NO_MAJORITY] = "no_majority",
        [MESH_HEALTH_LEASE_EXPIRED] = "lease_expired",
        [MESH_HEALTH_EXCLUDED] = "excluded",
        [MESH_HEALTH_STORE_UNPROVEN] = "store_unproven",
        [MESH_HEALTH_STORE_STALLED] = "store_stalled",
        [MESH_HEALTH_STORE_UNREACHABLE] = "store_unreachable",
        [MESH_HEALTH_STORE_FULL] = "store_full",
        [MESH_HEALTH_STORE_FAILING] = "store_failing",
        [MESH_HEALTH_REFUSED] = "refused",
        [MESH_HEALTH_STALLED] = "stalled",
    };
    return (size_t)state < sizeof names / sizeof *names ? names[state] : NULL;
}
