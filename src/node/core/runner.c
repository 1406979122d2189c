/* Main loop of the task that drives the cluster state machine, and its timer. Each step handles one action, event or
 * request: it is chosen under the membership's lock, and executed without it. */
#include "node/core/runner.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/beam/beam.h"
#include "node/core/actions.h"
#include "node/core/calls/recalls.h"
#include "node/core/calls/request_routing.h"
#include "node/core/calls/requests.h"
#include "node/core/events.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

/* How long a sender waits for the runner to catch up. It is short, because the sender may be a worker with other work,
 * or hold a lock that the log's sink needs. Even so, it slows each thread enough for the queue to shrink. */
enum { RUNNER_PATIENCE_MS = 1 };

enum { RUNNER_BATCH_NS = 2000000 }; /* the longest that cluster_run is postponed to batch queued messages */

/* ---- one step ---- */

enum runner_step_kind { RUNNER_STEP_ACTION, RUNNER_STEP_EVENT, RUNNER_STEP_REQUEST };

struct runner_step {
    enum runner_step_kind kind;
    bool acting; /* the cluster has run, and may have more actions */
    struct cluster_action action;
    struct node_link *link; /* reference to the action's peer, or NULL */
    struct link_event *event;
    struct request *request;
    struct request_decision decision;
    bool counted; /* keep the request counted in requests->waiting, under `hash`, until this step is done */
    uint32_t hash;
};

static void runner_take_action(struct membership *m, struct runner_step *step)
{
    const struct cluster_action *a = &step->action;
    struct node_link *link = m->links[a->peer];
    m->runner.changed = true;
    step->kind = RUNNER_STEP_ACTION;
    step->link = link != NULL ? link_hold(link) : NULL;
    if (m->closed && !action_outlasts_close(m, a))
        step->action.kind = CLUSTER_WAKE; /* turns the action into a no-op: a closed node has nothing to wake */
    if (a->kind == CLUSTER_HOLD)
        recalls_on_hold(m, a->capability, a->shard);
    if (a->kind == CLUSTER_WAKE || a->kind == CLUSTER_HOLD)
        request_wake(m, a->capability, a->shard);
}

/* Dequeues the first item. Returns false if there is none. */
static bool runner_take_item(struct membership *m, struct runner_step *step)
{
    struct runner_item *item = (struct runner_item *)m->runner.queue.next;
    if (!m->closed)
        action_settle(m);
    if (list_is_empty(&m->runner.queue))
        return false;
    if (item->kind == RUNNER_EVENT) {
        step->kind = RUNNER_STEP_EVENT;
        step->event = (struct link_event *)item;
        list_remove(&item->in);
        event_apply(m, step->event);
    } else {
        step->kind = RUNNER_STEP_REQUEST;
        step->request = (struct request *)item;
        step->counted = step->request->counted;
        step->hash = step->request->hash;
        if (step->counted)
            request_count_waiting(m, step->hash, true);
        request_delist(m, step->request);
        request_decide(m, step->request, &step->decision);
        step->decision.by_runner = true;
    }
    return true;
}

/* In the test kit, verifies the cluster's invariants after each event. */
static void runner_check_cluster(const struct membership *m)
{
    const char *violated = m->runtime->simulation != NULL && m->runner.needs_run ? cluster_check(m->cluster) : NULL;
    if (violated != NULL) {
        fprintf(stderr, "mesh: violated invariant: %s\n", violated);
        abort();
    }
}

/* Whether to postpone cluster_run, so that one run covers several queued messages. A run visits every capability. */
static bool runner_defers_run(const struct membership *m)
{
    const struct runner_item *item = (const struct runner_item *)m->runner.queue.next;
    return !list_is_empty(&m->runner.queue) && item->kind == RUNNER_EVENT &&
           ((const struct link_event *)item)->kind == EVENT_MESSAGE &&
           m->updated_ns < m->runner.ran_ns + RUNNER_BATCH_NS;
}

/* Tells each pending-call table whether its peer has several capabilities, which then share it. */
static void runner_note_shared_peers(struct membership *m)
{
    uint16_t slot = 0;
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;) {
        const bool is_shared =
            m->links[calls->slot] != NULL && cluster_count_peer_capabilities(m->cluster, calls->slot) > 1;
        if (is_shared != atomic_load_explicit(&calls->is_shared, memory_order_relaxed))
            atomic_store_explicit(&calls->is_shared, is_shared, memory_order_relaxed);
    }
}

static void runner_run_cluster(struct membership *m)
{
    runner_check_cluster(m);
    m->runner.changed |= m->runner.needs_run;
    m->runner.needs_run = false;
    membership_refresh(m);
    store_proof_before_run(m);
    elsewhere_before_run(m);
    m->runner.changed |= !cluster_is_steady(m->cluster);
    if (!runner_defers_run(m)) {
        m->runner.ran_ns = m->updated_ns;
        m->runner.runs++;
        m->actions.cluster_ran = true;
        cluster_run(m->cluster);
        runner_note_shared_peers(m);
    }
    store_proof_after_run(m);
    if (m->requests.awaits_discovery && !cluster_is_discovering(m->cluster)) {
        m->requests.awaits_discovery = false;
        request_wake(m, (mesh_bytes){NULL, 0}, CLUSTER_ALL);
    }
    membership_update_lease(m, false); /* before the actions, which may release shards */
    membership_observe_clock(m, cluster_clock(m->cluster));
    epochs_observe(m->runtime, membership_clock(m));
}

/* Chooses the next step: the cluster's actions first, then the queue. Returns false if there is none. Requires the
 * lock. */
static bool runner_decide(struct membership *m, struct runner_step *step)
{
    assert(m->runner.running);
    while (!step->acting || !cluster_next(m->cluster, &step->action)) {
        const bool is_due = !runner_defers_run(m) && cluster_wake_ms(m->cluster) <= clock_boot_ms();
        step->acting = !node_has_reached(m->node, NODE_SENDING_OUTPUT) && (m->runner.needs_run || is_due);
        if (!step->acting) { /* these waits must end in time even if the queue is never empty */
            stragglers_run(m);
            barrier_run(m);
            step->acting = !node_has_reached(m->node, NODE_SENDING_OUTPUT) && m->runner.needs_run;
        }
        if (!step->acting)
            return runner_take_item(m, step);
        runner_run_cluster(m);
    }
    runner_take_action(m, step);
    return true;
}

/* Executes the step that runner_decide has chosen. Call without the lock. */
static void runner_execute(struct membership *m, struct runner_step *step)
{
    int rc = MESH_OK;
    switch (step->kind) {
    case RUNNER_STEP_ACTION:
        action_perform(m, &step->action, step->link);
        link_drop(step->link);
        break;
    case RUNNER_STEP_EVENT:
        event_finish(m, step->event);
        break;
    case RUNNER_STEP_REQUEST:
        rc = request_execute(m, NULL, step->request, &step->decision);
        if (rc != MESH_OK)
            request_end(m, NULL, step->request, rc);
        if (step->counted)
            request_count_waiting(m, step->hash, false);
        break;
    }
}

/* ---- the task ---- */

/* Sets the runner's timer to the earliest deadline of all the work that it oversees. Requires the lock. */
static void runner_set_tick(struct membership *m)
{
    const uint64_t now_ms = clock_boot_ms(), wake_ms = cluster_wake_ms(m->cluster);
    uint16_t slot = 0;
    runner_wake_at(m, wheel_next_ns(&m->requests.deadlines));
    runner_wake_at(m, yields_due_ns(m));
    runner_wake_at(m, m->recalls.due_ns);
    runner_wake_at(m, m->stragglers.due_ns);
    runner_wake_at(m, barrier_due_ns(m));
    runner_wake_at(m, drain_due_ns(m));
    for (struct pending_calls *calls; (calls = pending_tables_next(&m->pending, &slot)) != NULL;)
        runner_wake_at(m, pending_due_ns(calls));
    if (wake_ms != UINT64_MAX)
        runner_wake_at(m, clock_now_ns() + (wake_ms > now_ms ? wake_ms - now_ms : 0) * 1000000);
}

/* Records whether the runner is routing requests. Senders wait for it only during that time. Requires the lock. */
static void runner_set_routing(struct membership *m, bool routes)
{
    m->runner.router = routes ? thread_slot_current() : NULL;
    if (!routes && m->runner.waiters > 0)
        pthread_cond_broadcast(&m->changed);
}

void runner_await_routing(struct membership *m)
{
    struct runner *runner = &m->runner;
    if (runner->router == NULL || runner->router == thread_slot_current())
        return;
    const uint64_t until_ns = clock_now_ns() + runner->patience_ms * NS_PER_MS;
    runner->waiters++;
    while (runner->router != NULL && wait_for_change(&m->changed, &m->lock, until_ns) == 0)
        ;
    runner->waiters--;
}

/* Restarts the runner if work has arrived. Otherwise opens the route cache, and sets the timer to at most next_ns. */
static void runner_end(struct membership *m, uint64_t next_ns)
{
    struct runner *runner = &m->runner;
    pthread_mutex_lock(&m->lock);
    assert(runner->running);
    assert(route_cache_state(&m->route_cache) == 0);
    runner->running = false;
    runner->router = NULL;
    if (runner->needs_run || m->barrier.has_news || !list_is_empty(&runner->queue)) {
        runner_wake(m);
    } else if (!node_has_reached(m->node, NODE_SENDING_OUTPUT)) {
        assert(runner->events == 0);
        runner_set_tick(m);
        runner_wake_at(m, next_ns);
        if (!m->closed)
            route_cache_open(&m->route_cache, runner->changed,
                             cluster_is_serving(m->cluster) && !m->actions.has_paused);
        runner->changed = false;
    }
    pthread_cond_broadcast(&m->changed);
    pthread_mutex_unlock(&m->lock);
}

static int runner_work(mesh_node *node, void *arg)
{
    struct membership *m = arg;
    struct runner_step step = {.acting = false};
    struct list expired, yields;
    uint32_t unanswered = 0;
    bool more;
    (void)node;
    list_init(&expired);
    list_init(&yields);
    do {
        pthread_mutex_lock(&m->lock);
        more = runner_decide(m, &step);
        runner_set_routing(m, !more || step.kind == RUNNER_STEP_REQUEST);
        if (!more) {
            request_collect_expired(m, clock_now_ns(), &expired);
            yields_collect(m, false, &yields);
            unanswered = recalls_run(m, clock_now_ns());
        }
        const bool polls = m->draining && !step.acting && drain_due_ns(m) <= clock_now_ns();
        pthread_mutex_unlock(&m->lock);
        if (more)
            runner_execute(m, &step);
        barrier_log(m);
        if (polls)
            drain_poll(m);
    } while (more);
    request_end_all(m, &expired, MESH_ETIMEOUT);
    yields_end(m, &yields);
    if (unanswered > 0)
        log_limited(&m->runtime->log, &m->recalls.log_limit, clock_now_ns(), MESH_LOG_WARN,
                    "recall timed out; messages may be out of order", log_number("shards", unanswered));
    runner_end(m, beam_resume(m, clock_now_ns()));
    return MESH_OK;
}

static bool runner_may_begin(const struct membership *m)
{
    return !m->runner.running && !(node_has_reached(m->node, NODE_SENDING_OUTPUT) && list_is_empty(&m->runner.queue));
}

/* Makes the runner active if it may begin, and returns whether the caller must then run it. Requires the lock. */
static bool runner_begin(struct membership *m)
{
    if (!runner_may_begin(m))
        return false;
    m->runner.running = true;
    route_cache_close(&m->route_cache);
    return true;
}

void runner_wake(struct membership *m)
{
    if (runner_begin(m))
        task_start(m->runtime, runner_work, m);
}

void runner_wake_for_cluster(struct membership *m)
{
    m->runner.needs_run = true;
    runner_wake(m);
}

/* ---- the tick ---- */

static int runner_work_when_due(mesh_node *node, void *arg)
{
    struct membership *m = arg;
    pthread_mutex_lock(&m->lock);
    m->runner.is_due = false;
    const bool begins = runner_begin(m);
    if (!begins)
        pthread_cond_broadcast(&m->changed);
    pthread_mutex_unlock(&m->lock);
    return begins ? runner_work(node, m) : MESH_OK;
}

static void runner_on_tick(struct worker *w, struct alarm *tick)
{
    struct membership *m = container_of(tick, struct membership, runner.tick);
    (void)w;
    pthread_mutex_lock(&m->lock);
    if (!m->runner.is_due && runner_may_begin(m)) {
        m->runner.is_due = true;
        task_start(m->runtime, runner_work_when_due, m);
    }
    pthread_mutex_unlock(&m->lock);
}

void runner_wake_at(struct membership *m, uint64_t at_ns)
{
    alarm_set(m->runtime, &m->runner.tick, at_ns);
}

void runner_init(struct runner *runner)
{
    runner->patience_ms = RUNNER_PATIENCE_MS;
    list_init(&runner->queue);
    alarm_init(&runner->tick, runner_on_tick);
}
