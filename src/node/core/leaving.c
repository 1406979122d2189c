/* Makes a draining or stopping node wait until its states, replies and casts are delivered (moved by drain.c). */
#include "node/core/leaving.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "actor/runtime/routing/closing.h"
#include "base/util/clock.h"
#include "base/util/defs/drain_times.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/reason.h"
#include "base/util/threads/wait.h"
#include "net/remote/remote.h"
#include "node/core/calls/callables.h"
#include "node/core/drain.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"

enum {
    LEAVING_POLL_MS = 10,
    LEAVING_CLAIMS_MS = 250,
    LEAVING_SUSPENDED_MS = 250, /* how long suspended handlers delay a stop (leaving_finish_mailboxes) */
};

/* ---- Phases ---- */

/* Whether a stop may move from `phase` to `next`. A thread may begin a stop at any time, and a phase may be entered
 * again. */
static bool leaving_may_enter(const struct mesh_node *node, enum node_phase phase, enum node_phase next)
{
    const bool may_skip = node->membership == NULL && (next == NODE_REPLYING || next == NODE_ENDING_PROCESSES);
    return next == NODE_STOP_BEGUN || next == phase || next == phase + 1 || (may_skip && next == phase + 2);
}

/* Whether the lower layers have set the flags that a stop needs when it enters `next`. */
static bool leaving_has_flags_for(const struct runtime *rt, enum node_phase next)
{
    const bool needs_stopping = next == NODE_SENDING_CASTS || next == NODE_SENDING_OUTPUT;
    return atomic_load_explicit(&rt->discards.has_stop, memory_order_relaxed) &&
           (next == NODE_STOP_BEGUN || state_stop_began_ns(rt) != 0) &&
           (!needs_stopping || atomic_load_explicit(&rt->stopping, memory_order_relaxed));
}

/* Advances the phase to `next`, unless the node has reached it already. Several threads may do so at once: the one that
 * stops the node, those in mesh_node_begin_stop, and those of the emergency drain, which may skip phases. */
static void leaving_set_phase(struct mesh_node *node, enum node_phase next)
{
    struct runtime *rt = &node->runtime;
    enum node_phase phase = atomic_load_explicit(&node->phase, memory_order_seq_cst);
    assert(crash_has_happened(rt) || leaving_may_enter(node, phase, next));
    assert(crash_has_happened(rt) || leaving_has_flags_for(rt, next));
    while (phase < next && !atomic_compare_exchange_weak_explicit(&node->phase, &phase, next, memory_order_seq_cst,
                                                                  memory_order_seq_cst))
        ;
}

/* ---- What the node owes ---- */

bool leaving_begin_rpc(struct mesh_node *node)
{
    /* Sequentially consistent: either leaving_count_rpc sees this call, or this thread sees NODE_REPLYING. */
    atomic_fetch_add_explicit(&node->rpc_calls, 1, memory_order_seq_cst);
    if (!node_has_reached(node, NODE_REPLYING))
        return true;
    leaving_end_rpc(node);
    return false;
}

void leaving_end_rpc(struct mesh_node *node)
{
    atomic_fetch_sub_explicit(&node->rpc_calls, 1, memory_order_seq_cst);
}

static uint32_t leaving_count_rpc(struct mesh_node *node)
{
    return node_has_reached(node, NODE_REPLYING) ? atomic_load_explicit(&node->rpc_calls, memory_order_seq_cst) : 0;
}

/* The kinds of work that a leaving node waits for, in order. Work of one kind can cause work of the later kinds. */
enum owed_kind {
    /* OWED_ALL_STATES also includes the states that wait for lost peers. Both kinds are read in one count, because a
     * peer could return between two separate counts. */
    OWED_ALL_STATES,
    OWED_STATES,
    OWED_SAVES,
    OWED_REPLIES,
    OWED_CASTS,
    OWED_BYTES,
    OWED_CONFIRMATION,
    OWED_ELIXIR,
    OWED_KINDS
};

struct owed {
    enum owed_kind kind;
    uint64_t count;
    char peer[MESH_NAME_SIZE]; /* one of the peers to which the work is owed, or empty */
};

static const char *const leaving_kind_names[OWED_KINDS] = {[OWED_ALL_STATES] = "states",
                                                           [OWED_STATES] = "states",
                                                           [OWED_SAVES] = "saves",
                                                           [OWED_REPLIES] = "replies",
                                                           [OWED_CASTS] = "casts",
                                                           [OWED_BYTES] = "bytes",
                                                           [OWED_CONFIRMATION] = "confirmations",
                                                           [OWED_ELIXIR] = "Elixir Mesh nodes"};

/* Counts the states that have yet to be saved here. Returns 0 during a stop with a built-in store, which has its own
 * deadline and needs no peer. Arriving snapshots are read first, because a failed one moves to the unsaved count. */
static uint64_t leaving_count_saves(struct runtime *rt)
{
    const uint64_t stop_ns = state_stop_began_ns(rt);
    if (stop_ns != 0 && store_of(&rt->state->store) != NULL)
        return 0;
    const bool retries = stop_ns == 0 || clock_now_ns() < stop_ns + rt->options.drain_ms * NS_PER_MS;
    const uint64_t arrivals = atomic_load(&rt->state->arrivals.count);
    return arrivals + (retries && unsaved_has_any(rt) ? atomic_load(&rt->state->unsaved.count) : 0);
}

/* Counts the replies that the node owes. A drained node still serves remote clients, so their calls count only once it
 * refuses new ones. Forwarded calls count for at most drain_time_replies_ns. Requires the lock. */
static uint64_t leaving_count_replies(struct membership *m)
{
    const uint64_t since_ns = max_u64(m->drain.progress_ns, state_stop_began_ns(m->runtime));
    const uint64_t overdue_ns = since_ns + drain_time_replies_ns(m->runtime->options.drain_ms);
    uint64_t count = leaving_count_rpc(m->node);
    uint16_t slot = 0;
    if (clock_now_ns() < overdue_ns)
        for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
            count += pending_count_forwarded(calls);
    return count;
}

/* Whether to keep waiting for an Elixir Mesh node. Logs a warning when the time is up. */
static bool leaving_awaits_elixir(struct membership *m, char peer[MESH_NAME_SIZE])
{
    if (m->transport.ops->has_dependent == NULL || !m->transport.ops->has_dependent(m->transport.context, peer))
        return false;
    pthread_mutex_lock(&m->lock);
    const bool waits = clock_now_ns() < m->drain.progress_ns + drain_time_elixir_ns(m->runtime->options.drain_ms);
    pthread_mutex_unlock(&m->lock);
    if (!waits)
        log_write(&m->runtime->log, MESH_LOG_WARN, "Elixir Mesh node has not confirmed the drain",
                  log_name("peer", mesh_str(peer)));
    return waits;
}

static uint64_t leaving_count(struct membership *m, enum owed_kind kind, char peer[MESH_NAME_SIZE])
{
    uint64_t count;
    if (kind == OWED_SAVES)
        return leaving_count_saves(m->runtime);
    if (kind == OWED_ELIXIR)
        return leaving_awaits_elixir(m, peer);
    if (kind == OWED_BYTES)
        return drain_count_untaken(m, peer);
    pthread_mutex_lock(&m->lock);
    if (kind == OWED_ALL_STATES)
        count = max_u64(drain_count_states(m), drain_count_stranded(m, peer));
    else if (kind == OWED_STATES)
        count = drain_count_states(m);
    else if (kind == OWED_REPLIES)
        count = leaving_count_replies(m);
    else if (kind == OWED_CASTS)
        count = request_count_unsettled(m);
    else
        count = m->drain.confirmed ? 0 : max_u64(membership_count_unconfirmed(m, UINT64_MAX, peer), 1);
    pthread_mutex_unlock(&m->lock);
    return count;
}

/* Waits until no work of the kinds `first` to `last` remains, until_ns passes, or the membership closes. Returns the
 * first kind that remains, with its count, or a count of 0. */
static struct owed leaving_await(struct membership *m, enum owed_kind first, enum owed_kind last, uint64_t until_ns)
{
    for (bool waits = true;;) {
        struct owed rest = {.kind = first};
        while ((rest.count = leaving_count(m, rest.kind, rest.peer)) == 0 && rest.kind < last)
            rest.kind++;
        if (rest.count == 0 || !waits || clock_now_ns() >= until_ns)
            return rest;
        pthread_mutex_lock(&m->lock);
        (void)wait_for_change(&m->changed, &m->lock, min_u64(until_ns, clock_now_ns() + LEAVING_POLL_MS * NS_PER_MS));
        waits = !m->closed;
        pthread_mutex_unlock(&m->lock);
    }
}

/* ---- Drains ---- */

/* Waits up to drain_ms for a lost peer to take the states that a complete drain has left. Returns false if there are no
 * such states. */
static bool leaving_await_lost_peer(struct membership *m, uint64_t until_ns)
{
    char peer[MESH_NAME_SIZE];
    pthread_mutex_lock(&m->lock);
    const bool waits = drain_count_stranded(m, peer) > 0;
    pthread_mutex_unlock(&m->lock);
    if (waits)
        (void)leaving_await(m, OWED_ALL_STATES, OWED_ALL_STATES,
                            min_u64(until_ns, clock_now_ns() + m->runtime->options.drain_ms * NS_PER_MS));
    return waits;
}

int leaving_drain(struct mesh_node *node, uint32_t timeout_ms, bool is_forced, mesh_reason *why)
{
    static const char continues[] = "the handover is not complete; the drain continues, waiting for";
    struct membership *m = node->membership;
    char busy[DRAIN_BUSY_SIZE];
    membership_drain(m);
    const uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    struct owed rest = leaving_await(m, OWED_STATES, OWED_KINDS - 1, until_ns);
    if (rest.count == 0 && !is_forced && leaving_await_lost_peer(m, until_ns))
        rest = leaving_await(m, OWED_STATES, OWED_KINDS - 1, until_ns);
    if (rest.count > 0 && why != NULL && drain_name_busy(&node->runtime, busy)[0] != '\0')
        return reason_set(why, MESH_ETIMEOUT, "%s %s", continues, busy);
    if (rest.count > 0)
        return reason_set(why, MESH_ETIMEOUT, "%s %s: %" PRIu64 "%s%s", continues, leaving_kind_names[rest.kind],
                          rest.count, rest.peer[0] != '\0' ? ", of " : "", rest.peer);
    return drain_check(m, is_forced, why);
}

/* ---- Stops ---- */

void leaving_begin_stop(struct mesh_node *node)
{
    struct runtime *rt = &node->runtime;
    if (!atomic_exchange_explicit(&rt->discards.has_stop, true, memory_order_relaxed)) {
        discard_open_account(rt, &rt->discards.stop);
        runtime_count_leaving(rt, 1);
    }
    state_begin_stop(rt);
    leaving_set_phase(node, NODE_STOP_BEGUN);
}

/* Moves the stop's deadline to at least ms from now, and returns it. */
static uint64_t leaving_allow(struct mesh_node *node, uint64_t ms)
{
    node->stop_deadline_ns = max_u64(node->stop_deadline_ns, clock_now_ns() + ms * NS_PER_MS);
    return node->stop_deadline_ns;
}

/* Sleeps until until_ns. It needs a loop, because in the test kit a wait can end before the clock has advanced. */
static void leaving_sleep_until(uint64_t until_ns)
{
    for (uint64_t now_ns; (now_ns = clock_now_ns()) < until_ns;)
        wait_ns(until_ns - now_ns);
}

static void leaving_await_poll(uint64_t since_ns)
{
    leaving_sleep_until(clock_now_ns() + drain_poll_interval_ns(since_ns));
}

/* Waits for the processes that a drain does not move: supervised ones, or all of them on a standalone node. Handlers
 * suspended in a call get only a short wait, because they may be waiting for the thread that stops the node. */
static void leaving_finish_mailboxes(struct mesh_node *node)
{
    struct runtime *rt = &node->runtime;
    uint64_t fewest = UINT64_MAX, handled = 0, progress_ns = 0, until_ns = drain_is_end_of_test() ? 0 : UINT64_MAX;
    for (uint64_t ran_ns = clock_now_ns(); clock_now_ns() < until_ns; leaving_await_poll(progress_ns)) {
        const struct closing_work work = drain_find_work(node);
        const uint64_t now_ns = clock_now_ns();
        if (work.running || work.handled != handled || atomic_load_explicit(&rt->blocking, memory_order_relaxed) > 0)
            ran_ns = now_ns;
        if (!work.running && (!work.suspended || now_ns - ran_ns >= LEAVING_SUSPENDED_MS * NS_PER_MS))
            return;
        handled = work.handled;
        if (work.queued < fewest) {
            fewest = work.queued;
            progress_ns = now_ns;
            until_ns = now_ns + drain_time_late_ns(state_stop_wait_ms(rt));
        }
    }
}

static uint64_t leaving_allow_step(struct mesh_node *node)
{
    return leaving_allow(node, drain_time_last_step_ms(state_stop_wait_ms(&node->runtime)));
}

/* Whether casts from peers may still be in flight at the stop's deadline. If all shards and states have left, but the
 * drain has not asked the peers for a confirmation yet, this asks for one and waits briefly. */
static bool leaving_is_unconfirmed(struct membership *m)
{
    struct cluster_stats stats;
    pthread_mutex_lock(&m->lock);
    cluster_read_stats(m->cluster, &stats);
    const bool needs_confirmation = m->stats.links > 0 && !m->drain.confirmed && !drain_is_last(m);
    const bool may_ask = !m->drained && stats.held + stats.releasing + stats.handoffs_queued == 0;
    pthread_mutex_unlock(&m->lock);
    return needs_confirmation && !(may_ask && membership_confirm(m, leaving_allow_step(m->node)));
}

bool leaving_is_alone(struct mesh_node *node)
{
    mesh_names *own = NULL;
    bool is_alone = capabilities_names(&node->capabilities, &own) == MESH_OK && own->count > 0;
    for (size_t i = 0; is_alone && i < own->count; i++)
        is_alone = !membership_has_taker(node->membership, own->name[i]);
    free(own);
    return is_alone;
}

/* If this node is alone, waits briefly to take over the shards of peers that just left. A drain would prevent it. */
static void leaving_await_claims(struct mesh_node *node)
{
    struct membership *m = node->membership;
    const uint64_t began_ns = clock_now_ns();
    for (; clock_now_ns() < began_ns + LEAVING_CLAIMS_MS * NS_PER_MS; leaving_await_poll(began_ns)) {
        struct cluster_stats stats;
        pthread_mutex_lock(&m->lock);
        cluster_read_stats(m->cluster, &stats);
        const bool may_gain = !m->draining && stats.held > 0 && (!stats.synced || stats.claiming > 0);
        pthread_mutex_unlock(&m->lock);
        if (!may_gain || drain_is_end_of_test() || !leaving_is_alone(node))
            return;
    }
}

/* Waits for all kinds of work from `first` on, until the stop's deadline, which moves while the hand-off progresses. */
static struct owed leaving_await_handoff(struct mesh_node *node, enum owed_kind first)
{
    struct membership *m = node->membership;
    struct owed rest;
    do {
        rest = leaving_await(m, first, OWED_KINDS - 1, node->stop_deadline_ns);
        pthread_mutex_lock(&m->lock);
        m->drain.has_backlog |= rest.kind == OWED_CONFIRMATION; /* large casts may be delaying the confirmation */
        pthread_mutex_unlock(&m->lock);
        node->stop_deadline_ns = max_u64(node->stop_deadline_ns, drain_extension_ns(m));
    } while (rest.count > 0 && clock_now_ns() < node->stop_deadline_ns && !crash_has_happened(&node->runtime));
    return rest;
}

/* Waits for the hand-off, and returns the work that remains. The wait for lost peers counts from the beginning of the
 * stop, since a drain may have waited for them already. The other work gets its full time after that. */
static struct owed leaving_finish_handoff(struct mesh_node *node)
{
    const uint64_t wait_ns = state_stop_wait_ms(&node->runtime) * NS_PER_MS, until_ns = clock_now_ns() + wait_ns;
    node->stop_deadline_ns = max_u64(node->stop_deadline_ns, state_stop_began_ns(&node->runtime) + wait_ns);
    struct owed rest = leaving_await_handoff(node, OWED_ALL_STATES);
    node->stop_deadline_ns = max_u64(node->stop_deadline_ns, until_ns);
    if (rest.count > 0 && (rest = leaving_await_handoff(node, OWED_STATES)).count > 0)
        return rest;
    rest = leaving_await(node->membership, OWED_ALL_STATES, OWED_ALL_STATES, 0);
    leaving_finish_mailboxes(node);
    return rest;
}

static void leaving_hand_over(struct mesh_node *node)
{
    struct membership *m = node->membership;
    char busy[DRAIN_BUSY_SIZE];
    leaving_await_claims(node);
    membership_drain(m);
    pthread_mutex_lock(&m->lock);
    stragglers_end_by(m, clock_now_ns() + drain_time_stragglers_ns(state_stop_wait_ms(&node->runtime)));
    pthread_mutex_unlock(&m->lock);
    const struct owed rest = leaving_finish_handoff(node);
    if (rest.count > 0)
        log_write(&node->runtime.log, MESH_LOG_WARN, "stopping before handover is complete",
                  log_number("drain_ms", node->runtime.options.drain_ms),
                  log_bytes("busy", mesh_str(drain_name_busy(&node->runtime, busy))),
                  log_bytes("awaits", mesh_str(leaving_kind_names[rest.kind])),
                  log_number("count", (int64_t)rest.count), log_name("peer", mesh_str(rest.peer)));
    node->is_unconfirmed = leaving_is_unconfirmed(m);
}

void leaving_finish_replies(struct mesh_node *node, uint64_t until_ns)
{
    leaving_set_phase(node, NODE_REPLYING);
    for (const uint64_t began_ns = clock_now_ns();
         callables_finish(node->callables) + leaving_count_rpc(node) > 0 && clock_now_ns() < until_ns;)
        leaving_await_poll(began_ns);
    if (node->membership != NULL)
        (void)leaving_await(node->membership, OWED_REPLIES, OWED_REPLIES, until_ns);
    /* membership_close and callables_close count the other lost replies. */
    const uint32_t pending = leaving_count_rpc(node);
    for (uint32_t i = 0; i < pending; i++)
        discard(&node->runtime, NULL, DISCARD_REPLY, DISCARD_INTERRUPTED);
    if (pending > 0)
        log_write(&node->runtime.log, MESH_LOG_WARN, "stopping with rpc calls still pending",
                  log_number("drain_ms", node->runtime.options.drain_ms));
}

/* This must be a stop's last step: the node now ignores peers' `redirect` messages, which a pending call may need. */
uint64_t leaving_finish_casts(struct mesh_node *node, uint64_t until_ns)
{
    struct membership *m = node->membership;
    atomic_store_explicit(&node->runtime.stopping, true, memory_order_seq_cst);
    pthread_mutex_lock(&m->lock);
    leaving_set_phase(node, NODE_SENDING_CASTS);
    stragglers_end_by(m, 0);
    pthread_mutex_unlock(&m->lock);
    return leaving_await(m, OWED_CASTS, OWED_CASTS, until_ns).count; /* membership_close counts these as lost */
}

static void leaving_finish_standalone(struct mesh_node *node)
{
    for (struct capability *cap = node->runtime.capabilities; cap != NULL; cap = cap->next)
        closing_set(cap, true);
    leaving_finish_mailboxes(node);
    /* A hidden node has no membership, but it may owe replies. */
    leaving_finish_replies(node, leaving_allow(node, state_stop_wait_ms(&node->runtime)));
}

static void leaving_finish_in_cluster(struct mesh_node *node)
{
    leaving_hand_over(node);
    /* Only now tell remote clients to use another node. Earlier, their new casts could overtake those waiting here. */
    leaving_set_phase(node, NODE_ENDING_LEASES);
    if (node->remote != NULL)
        leaving_sleep_until(remote_end_leases(node->remote));
    leaving_finish_replies(node, leaving_allow_step(node));
    crash_await_end(&node->runtime); /* after a fatal signal, the emergency drain closes the membership itself */
    /* Casts to new Elixir actors go only as fast as the peer takes them. No more are accepted now, so keep waiting as
     * long as their number falls. */
    uint64_t before = leaving_finish_casts(node, 0), rest = leaving_finish_casts(node, leaving_allow_step(node));
    while (rest > 0 && rest < before) {
        before = rest;
        rest = leaving_finish_casts(node, leaving_allow(node, state_stop_wait_ms(&node->runtime)));
    }
    membership_close(node->membership);
}

void leaving_finish_work(struct mesh_node *node)
{
    if (node_has_reached(node, NODE_ENDING_PROCESSES))
        return;
    leaving_set_phase(node, NODE_FINISHING_WORK);
    if (node->membership != NULL)
        leaving_finish_in_cluster(node);
    else
        leaving_finish_standalone(node);
    leaving_set_phase(node, NODE_ENDING_PROCESSES);
}

/* Enters the last phase, in which the runner gets no more events, and waits until the runner has ended. */
static void leaving_enter_last_phase(struct mesh_node *node)
{
    struct membership *m = node->membership;
    if (m == NULL) {
        leaving_set_phase(node, NODE_SENDING_OUTPUT);
        return;
    }
    pthread_mutex_lock(&m->lock);
    leaving_set_phase(node, NODE_SENDING_OUTPUT);
    pthread_mutex_unlock(&m->lock);
    membership_end(m);
}

uint64_t leaving_finish_output(struct mesh_node *node)
{
    struct runtime *rt = &node->runtime;
    const struct transport *transport = &node->transport;
    char peer[MESH_NAME_SIZE] = "";
    const uint64_t until_ns = leaving_allow(node, DRAIN_TIME_LAST_STEP_MAX_MS);
    leaving_enter_last_phase(node);
    const uint64_t bytes = transport->ops != NULL ? transport->ops->stop(transport->context, until_ns, peer) : 0;
    const uint64_t casts = discard_losses(rt, &rt->discards.stop, DISCARD_CAST);
    const uint64_t replies = discard_losses(rt, &rt->discards.stop, DISCARD_REPLY);
    const uint64_t messages = casts + replies + (bytes > 0);
    if (messages > 0 && !drain_is_end_of_test())
        log_write(&rt->log, MESH_LOG_ERROR, "stopping with undelivered messages", log_number("casts", (int64_t)casts),
                  log_number("replies", (int64_t)replies), log_number("bytes", (int64_t)bytes),
                  log_name("peer", mesh_str(peer)), log_number("drain_ms", rt->options.drain_ms));
    return messages;
}
