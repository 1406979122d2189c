/* Ends the nodes of the product test, and checks what they report: see stops.h. */
#include "simulated/property/product/endings/stops.h"

#include <inttypes.h>

#include <mesh_test.h>

#include "base/util/minmax.h"
#include "node/testkit/world.h"
#include "simulated/property/product/applications/backlog.h"
#include "simulated/property/product/browsers.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/plan.h"

enum { STOP_MAX_MS = 600000, MARKERS_MS = 300000 };
enum { FIRST_COMMITS_MS = 10 }; /* the time until the store knows that a new node holds shards */
enum { NOTICE_MS = 1000 };      /* the time until the peers know of a node's death */

/* Whether a drain or stop that has begun at since_ms has a reason to leave states or replies behind. */
static bool may_fail(const struct node *node, uint64_t since_ms)
{
    return node->has_lost_peers || run.has[FAULT_HASTE] || run_store_was_down(since_ms) ||
           run_was_active(FAULT_SLOW_PROVIDER, since_ms) || run_was_active(FAULT_SHORTAGE, since_ms) ||
           run_was_active(FAULT_BUGS, since_ms);
}

static struct discard_counts count_since(const struct node *node, struct discard_counts before)
{
    const struct discard_counts now = discards_of(node);
    return (struct discard_counts){.lost_states = now.lost_states - before.lost_states,
                                   .lost_casts = now.lost_casts - before.lost_casts,
                                   .lost_replies = now.lost_replies - before.lost_replies,
                                   .conflicts = now.conflicts - before.conflicts};
}

/* After a partition, a process compares its state with the store's only at its next message. That may be its move or
 * its end, however much later, and the state that loses then fails the drain or the stop. */
static uint64_t count_late_conflicts(const struct node *node, struct discard_counts lost)
{
    return !run.has[USES_MEMORY] && nodes_were_split(node->started_ms) ? lost.conflicts : 0;
}

/* ---- Peers ---- */

static uint64_t bit_of(const struct node *node)
{
    return UINT64_C(1) << node->number;
}

void stops_note_peers(void)
{
    const uint64_t since_ms = mesh_test_now_ms() - min_u64(mesh_test_now_ms(), NOTICE_MS);
    uint64_t settled = 0;
    if (nodes_were_split(since_ms) || run_was_active(FAULT_PAUSE, since_ms) || run_was_active(FAULT_SHORTAGE, since_ms))
        return;
    FOR_EACH_NODE (NODE_DRAINING)
        settled |= node->has_registered && node->started_ms < since_ms ? bit_of(node) : 0;
    FOR_EACH_NODE (NODE_DRAINING)
        node->met_peers = settled & bit_of(node) ? settled : 0;
}

/* Returns a peer that could have taken the leaver's states, because it has never begun to leave; or NULL. It also
 * returns NULL if a newer node has left, since that one may have taken them instead. */
static const struct node *find_taker(const struct node *leaver)
{
    const struct node *taker = NULL;
    FOR_EACH_NODE (NODE_KILLED) {
        const bool has_left = node->has_left_before || node->stopping_ms != 0;
        if (leaver->met_peers & bit_of(node))
            taker = node->life == NODE_SERVING && !has_left ? node : taker;
        else if (has_left && bit_of(node) > leaver->met_peers)
            return NULL;
    }
    return taker;
}

/* ---- Drains ---- */

void stops_drain(struct node *node)
{
    run_trace("n%d drains", node->number);
    node->life = NODE_DRAINING;
    node->has_left_before = true;
    node->has_lost_peers = nodes.is_cut || mesh_test_now_ms() < nodes.merged_ms;
    node->draining_ms = mesh_test_now_ms();
    node->before_drain = discards_of(node);
    (void)mesh_drain(node->handle, MESH_NO_WAIT);
}

bool stops_check_drain(struct node *node)
{
    const int rc = mesh_drain(node->handle, MESH_NO_WAIT);
    if (rc != MESH_OK && rc != MESH_ENOTSAVED)
        return false;
    const struct discard_counts lost = count_since(node, node->before_drain);
    const uint64_t explained = lost.lost_casts + count_late_conflicts(node, lost);
    const int running = custody_find_running(node);
    EXPECT(rc != MESH_OK || discards_count_losses(lost) == 0, "the drain of n%d hides a loss", node->number);
    EXPECT(rc != MESH_OK || running < 0, "n%d has drained, but %s still runs there", node->number,
           custody_name(running));
    EXPECT(rc == MESH_OK || (explained > 0 && explained == discards_count_losses(lost)) ||
               may_fail(node, node->draining_ms) || nodes_count(NODE_SERVING) == 0,
           "the drain of n%d fails without a fault", node->number);
    return true;
}

/* ---- Stops ---- */

/* Checks the losses that a stop has reported. Output for a peer that has stopped is tolerated, since that peer does not
 * wait for its replies. If that output held a cast, casts.h notices the loss. */
static void check_report(const struct node *node, struct discard_counts lost, uint64_t reported, bool was_stuck)
{
    const uint64_t since_ms = node->draining_ms != 0 ? node->draining_ms : node->stopping_ms;
    const uint64_t messages = plan_is_smooth() ? lost.lost_casts + node->owes_stopped_peer : node->undelivered;
    EXPECT(reported >= discards_count_losses(lost), "n%d reports %" PRIu64 " of %" PRIu64 " losses", node->number,
           reported, discards_count_losses(lost));
    EXPECT(reported > 0 || was_stuck || node->owed_report[0] == '\0', "n%d reports no loss, although %s", node->number,
           node->owed_report);
    EXPECT(reported > 0 || was_stuck || !run.has[USES_MEMORY] || node->last_snapshots == 0 || find_taker(node) == NULL,
           "n%d gives up %" PRIu64 " states in silence, although n%d has not left", node->number, node->last_snapshots,
           find_taker(node)->number);
    EXPECT((reported <= messages + count_late_conflicts(node, lost) && !was_stuck) || may_fail(node, since_ms),
           "the stop of n%d fails without a fault", node->number);
}

static void stop_node(void *arg)
{
    struct node *node = arg;
    uint64_t reported = 0, stuck = 0;
    bool was_stuck = false;
    /* If it is the last node, its states end with it. */
    const bool may_be_last = run.has[USES_MEMORY] && node->has_lost_peers;
    browsers_close(node);
    const struct discard_counts before = discards_of(node);
    node->has_begun_stop = true;
    while (mesh_node_finish_stop(node->handle, &reported) == MESH_ESTUCK) {
        EXPECT(mesh_test_now_ms() < node->stopping_ms + STOP_MAX_MS, "n%d does not stop", node->number);
        was_stuck = true;
        stuck = max_u64(stuck, reported);
    }
    run_trace("n%d has stopped, with %" PRIu64 " unsaved", node->number, reported);
    node->life = NODE_STOPPED;
    node->stopped_ms = mesh_test_now_ms();
    if (may_be_last)
        custody_on_death(node);
    causes_on_node_end(node);
    const struct discard_counts lost = count_since(node, before);
    check_report(node, lost, reported, was_stuck);
    discards_on_report(max_u64(stuck - min_u64(stuck, lost.lost_states), reported - discards_count_losses(lost)));
    /* A stop that ran out of time cannot count the casts that were still in flight. */
    if ((was_stuck || reported > 0) && node->is_late) {
        casts_on_fault(mesh_test_now_ms() + NOTICE_MS);
        nodes.failed_stop_ms = mesh_test_now_ms();
    }
    history.stops--;
    discards_check_states();
}

void stops_stop(struct node *node)
{
    run_trace("n%d stops", node->number);
    stops_note_peers();
    nodes_note_limits(node);
    backlog_check_resends(node);
    causes_watch_nodes();
    node->life = NODE_STOPPING;
    node->stopping_ms = mesh_test_now_ms();
    node->has_lost_peers |= nodes.is_cut || mesh_test_now_ms() < nodes.merged_ms;
    history.stops++;
    run.occurred[FAULT_HASTE] = run.has[FAULT_HASTE];
    run_spawn(stop_node, node);
}

/* ---- Kills ---- */

void stops_kill(struct node *dead)
{
    run_trace("n%d is killed", dead->number);
    nodes_note_limits(dead);
    (void)discards_of(dead);
    dead->life = NODE_KILLED;
    dead->fake.dead = true;
    nodes.unseen_deaths += nodes_count(NODE_STOPPING) == 0 && mesh_test_now_ms() < dead->started_ms + FIRST_COMMITS_MS;
    nodes.killed_ms = mesh_test_now_ms();
    FOR_EACH_NODE (NODE_STOPPING)
        node->has_lost_peers |= node->life != NODE_SERVING;
    history_on_death(dead->number);
    custody_on_death(dead);
    casts_on_fault(mesh_test_now_ms() + NOTICE_MS);
    causes_on_node_end(dead);
    (void)world_crash(world_require(__func__), dead->handle);
}

/* Mesh promises that a poison message kills at most three nodes. A death does not count if the nodes could not tell it
 * from a partition, or could not record it. */
uint32_t stops_poison_limit(uint64_t since_ms)
{
    return nodes_were_split(since_ms) || run_store_was_down(since_ms) ? 6 : 3 + (nodes.unseen_deaths > 0);
}

/* A node that has read the time of the death from the store compares two wall clocks, so a clock fault may end the
 * period early. */
bool stops_markers_have_ended(const struct node *node)
{
    return mesh_test_now_ms() - nodes.killed_ms >= MARKERS_MS ||
           (run.occurred[FAULT_CLOCK] && node->started_ms >= nodes.killed_ms) ||
           run_was_active(FAULT_CLOCK, nodes.killed_ms);
}
