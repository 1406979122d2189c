/* The deadlines of a handover, and its losses: see handover.h. */
#include "node/core/handover.h"

#include <stdio.h>

#include "actor/runtime/routing/overdue.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/util/quote.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "node/core/adoption.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

#define HANDOVER_POLL_NS UINT64_C(100000000)
#define HANDOVER_DEPENDENTS_POLL_NS UINT64_C(10000000)

void handover_begin(struct membership *m)
{
    m->handover = (struct handover){.began_ns = clock_now_ns(), .partitioned_ms = cluster_partitioned_ms(m->cluster)};
    for (struct capability *cap = m->runtime->capabilities; cap != NULL; cap = cap->next)
        for (uint16_t peer = 1; peer < CLUSTER_MEMBERS_MAX && !m->handover.has_taker; peer++)
            m->handover.has_taker = m->links[peer] != NULL && m->links[peer]->kind == CLUSTER_C &&
                                    cluster_peer_has(m->cluster, mesh_str(cap->name), peer);
}

/* ---- Deadlines ---- */

static uint64_t handover_patience_ns(const struct membership *m)
{
    return m->runtime->options.drain_ms * UINT64_C(1000000) * OVERDUE_HANDLER_DRAINS;
}

/* Returns when every busy process is overdue, because the node ends soon; or UINT64_MAX. The last fifth of drain_ms is
 * for their states to leave. Requires the lock. */
static uint64_t handover_deadline_ns(const struct membership *m)
{
    struct runtime *rt = m->runtime;
    const uint64_t stop_ns = state_stop_began_ns(rt), drain_ns = rt->options.drain_ms * UINT64_C(1000000);
    const uint64_t crash_ns = crash_has_happened(rt) ? crash_deadline_ns(rt, CRASH_HANDED_OVER) : UINT64_MAX;
    return stop_ns != 0 ? min_u64(crash_ns, max_u64(stop_ns, m->handover.began_ns) + drain_ns / 5 * 4) : crash_ns;
}

uint64_t handover_due_ns(const struct membership *m)
{
    if (!m->draining || m->drained)
        return UINT64_MAX;
    const uint64_t first_ns = min_u64(handover_deadline_ns(m), m->handover.began_ns + handover_patience_ns(m));
    return max_u64(first_ns, m->handover.polled_ns + HANDOVER_POLL_NS);
}

void handover_poll(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    m->handover.polled_ns = clock_now_ns();
    const bool ends = m->handover.polled_ns >= handover_deadline_ns(m);
    pthread_mutex_unlock(&m->lock);
    overdue_interrupt(m->runtime, ends ? 0 : handover_patience_ns(m));
}

/* A frozen Elixir node gets three fifths of drain_ms, so that a stop has time left for its other steps. */
bool handover_await_dependents(struct membership *m, uint64_t until_ns)
{
    char peer[MESH_NAME_SIZE];
    pthread_mutex_lock(&m->lock);
    const uint64_t overdue_ns = m->handover.began_ns + m->runtime->options.drain_ms * UINT64_C(1000000) / 5 * 3;
    pthread_mutex_unlock(&m->lock);
    while (m->transport.ops->has_dependent != NULL && m->transport.ops->has_dependent(m->transport.context, peer)) {
        const uint64_t now_ns = clock_now_ns();
        if (now_ns >= overdue_ns) {
            log_write(&m->runtime->log, MESH_LOG_WARN, "Elixir Mesh node has not confirmed the drain",
                      log_name("peer", mesh_str(peer)));
            break;
        }
        if (now_ns >= until_ns)
            return false;
        wait_ns(HANDOVER_DEPENDENTS_POLL_NS);
    }
    return true;
}

/* Returns the approximate number of states in memory that a peer has yet to take. */
static uint64_t handover_count_remaining(struct membership *m)
{
    struct runtime *rt = m->runtime;
    struct cluster_stats stats;
    pthread_mutex_lock(&m->lock);
    const bool waits = m->handover.has_taker && !m->drained && rt->kinds.snapshots->in_memory;
    cluster_read_stats(m->cluster, &stats);
    pthread_mutex_unlock(&m->lock);
    const uint64_t passivated = atomic_load_explicit(&rt->state->snapshots.count, memory_order_relaxed);
    return waits ? runtime_live(rt) + passivated + stats.handoffs_queued : 0;
}

bool handover_finish(struct membership *m)
{
    /* Blocked handlers get a second round, unless the program has spent the first since mesh_node_begin_stop. */
    const uint64_t second_ns = state_stop_began_ns(m->runtime) + m->runtime->options.drain_ms * UINT64_C(1000000);
    uint64_t before, remaining = clock_now_ns() < second_ns ? UINT64_MAX : handover_count_remaining(m);
    do {
        if (membership_drain(m, state_stop_wait_ms(m->runtime)))
            return true;
        before = remaining;
        remaining = handover_count_remaining(m);
    } while (remaining > 0 && remaining < before);
    return false;
}

/* ---- Busy processes ---- */

struct handover_busy {
    struct runtime *runtime;
    char *text;
    size_t len, omitted;
};

static void handover_add_busy(void *context, const struct shard_member *p)
{
    enum { SHOWN_ID_BYTES = 64, ROOM = HANDOVER_BUSY_SIZE - sizeof ", and 18446744073709551615 more" };
    struct handover_busy *busy = context;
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
        busy->len += (size_t)snprintf(busy->text + busy->len, HANDOVER_BUSY_SIZE - busy->len, "%s", name);
}

const char *handover_name_busy(struct runtime *rt, char text[HANDOVER_BUSY_SIZE])
{
    struct handover_busy busy = {.runtime = rt, .text = text};
    text[0] = '\0';
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        shard_each_remaining(cap, handover_add_busy, &busy);
    if (busy.omitted > 0)
        snprintf(text + busy.len, HANDOVER_BUSY_SIZE - busy.len, ", and %zu more", busy.omitted);
    return text;
}

/* ---- Losses ---- */

struct handover_losses {
    struct runtime *runtime;
    uint64_t running, ended;
};

static void handover_log_loss(struct runtime *rt, mesh_bytes capability, mesh_bytes module, mesh_bytes id)
{
    log_limited(&rt->log, &rt->state->log_lost, clock_now_ns(), MESH_LOG_ERROR, "state is not handed over",
                log_name("module", module), log_name("capability", capability), log_bytes("id", id));
}

/* A process that got a fatal signal is not alive, and its id may be corrupt. */
static void handover_report_running(void *context, const struct shard_member *p)
{
    struct handover_losses *losses = context;
    char id[MESH_ID_MAX];
    struct process_info info;
    if (!route_is_alive(losses->runtime, p->number) || !route_inspect(losses->runtime, p->number, &info, id) ||
        info.class->state_ops->put == NULL)
        return;
    handover_log_loss(losses->runtime, info.class->capability_name, info.class->module_name,
                      (mesh_bytes){id, info.id_len});
    losses->running++;
}

static bool handover_has_ended(void *context, const mesh_store_key *key)
{
    struct runtime *rt = ((struct handover_losses *)context)->runtime;
    struct class *class;
    return runtime_class_here(rt, key->module, key->capability, &class) != MESH_OK ||
           route_number(rt, class, key->id) == 0;
}

static void handover_report_ended(void *context, const mesh_store_key *key, const struct saved_state *state)
{
    struct handover_losses *losses = context;
    (void)state;
    handover_log_loss(losses->runtime, mesh_str(key->capability), mesh_str(key->module), key->id);
    losses->ended++;
}

/* Reports the snapshots that no peer has acknowledged. */
static void handover_report_undelivered(struct membership *m, struct handover_losses *losses)
{
    struct cluster_action a;
    for (bool more = true; more;) {
        pthread_mutex_lock(&m->lock);
        more = adoption_take_undelivered(m, &a);
        pthread_mutex_unlock(&m->lock);
        if (more)
            handover_log_loss(m->runtime, a.key.capability, a.key.module, a.key.id);
        losses->ended += more;
    }
}

/* A drain also ends when the node loses its last peer. But the last node of a cluster is expected to lose the states in
 * its memory, and so is every node at the end of a test. */
static bool handover_has_failed(struct membership *m)
{
    const struct simulation *simulation = simulation_here();
    if (simulation != NULL && simulation->is_ending)
        return false;
    pthread_mutex_lock(&m->lock);
    const bool failed =
        m->handover.has_taker && (!m->drained || cluster_partitioned_ms(m->cluster) > m->handover.partitioned_ms);
    pthread_mutex_unlock(&m->lock);
    return failed;
}

uint64_t handover_report(struct mesh_node *node)
{
    struct runtime *rt = &node->runtime;
    struct handover_losses losses = {.runtime = rt};
    const struct snapshots_visitor visitor = {handover_has_ended, handover_report_ended, &losses};
    const bool in_memory = rt->kinds.snapshots->in_memory;
    if (in_memory && (node->membership == NULL || !handover_has_failed(node->membership)))
        return 0;
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next) {
        shard_each_remaining(cap, handover_report_running, &losses);
        if (in_memory) /* as one shard of one */
            snapshots_take_shard(&rt->state->snapshots, cap->name, 0, 1, &visitor);
    }
    if (in_memory)
        handover_report_undelivered(node->membership, &losses);
    atomic_fetch_add_explicit(&rt->state->lost, losses.ended, memory_order_relaxed);
    return losses.running;
}
