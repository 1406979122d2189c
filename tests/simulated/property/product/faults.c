/* Injects the faults of nodes, links, the store, clocks and resources: see faults.h. */
#include "simulated/property/product/faults.h"

#include <mesh_test.h>

#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"
#include "base/util/threads/shortage.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "simulated/property/product/actions.h"
#include "simulated/property/product/applications/backlog.h"
#include "simulated/property/product/applications/team.h"
#include "simulated/property/product/bursts.h"
#include "simulated/property/product/endings/casts.h"
#include "simulated/property/product/endings/custody.h"
#include "simulated/property/product/endings/stops.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/load.h"
#include "simulated/property/product/nodes.h"
#include "store/front.h"

enum {
    FAULTY_STARTS = 10, /* Once this many nodes have started, no fault stops or adds a node. */
    NODES_MAX = 4,
    OUTAGE_MAX_MS = 60000,
    MERGE_MS = 10000,    /* the time after a heal until each process has only one state again */
    RETRY_MAX_MS = 5000, /* the longest time after a fault of the store until the node tries again */
    PAUSE_MAX_MS = 3000,
    SKEW_MS = 3600000,
};

static struct {
    bool is_pausing;
    uint32_t store_delay_ms;
    int unsavable;               /* the process whose saves fail with a permanent error */
    uint64_t unsavable_until_ms; /* the time at which those saves succeed again */
    uint64_t shortage_until_ms;
    uint32_t shortage_kinds, shortage_one_in;
} faults;

/* ---- The store ---- */

static void note_store_fault(enum trait fault, uint64_t ms)
{
    run_note_until(fault, mesh_test_now_ms() + ms + RETRY_MAX_MS);
}

bool faults_store_is_away(const struct node *node)
{
    return mesh_test_now_ms() < node->stalled_until_ms || clock_now_ns() < node->fake.away_until_ns;
}

void faults_on_store_error(void)
{
    note_store_fault(run.has[FAULT_STORE_ERROR] ? FAULT_STORE_ERROR : FAULT_STORE_STALL, 0);
}

/* Delays an operation. One that runs on a worker fails instead, because the kit has no watchdog to move the worker. */
static bool reach_store(struct fake *fake)
{
    const struct node *node = (struct node *)fake;
    if (fake->fail + fake->lose + fake->load_fails + fake->find_fails + fake->read_fails > 0)
        faults_on_store_error();
    if (thread_slot_current() != NULL)
        return mesh_test_now_ms() >= node->stalled_until_ms;
    run_sleep(1 + run_below(1 + faults.store_delay_ms));
    while (mesh_test_now_ms() < node->stalled_until_ms) {
        if (store_ends_wait(fake->front, clock_now_ns()))
            return false;
        run_sleep(250);
        store_inspect(fake->front); /* In a real node, the store's monitor makes this call. */
    }
    return true;
}

static void delay_response(struct fake *fake)
{
    (void)fake;
    if (thread_slot_current() == NULL)
        run_sleep(run_duration(500));
}

/* Whether the store rejects this save with a permanent error. Its steps are then discarded, and count as failed
 * attempts. */
static bool is_unsavable(struct fake *fake, const struct store_save *save)
{
    if (mesh_test_now_ms() >= faults.unsavable_until_ms || save->row_count == 0 ||
        !bytes_equal_text(save->of.capability, CAPABILITY) ||
        *(const char *)save->of.id.data != letter_of(faults.unsavable))
        return false;
    fake->on_refusal(fake, save);
    causes_on_permanent_error(faults.unsavable);
    FOR_EACH_OP ()
        op->failures += op->process == faults.unsavable && op->runs > 0 && op->saves == 0;
    return true;
}

void faults_attach(struct node *node)
{
    node->fake.reach = reach_store;
    node->fake.is_poison = is_unsavable;
    node->fake.meanwhile = delay_response;
}

/* Makes the store hang or refuse for a while, for one node or for all. */
static void lose_store(const struct node *one, bool hangs)
{
    const uint32_t ms = run_duration(OUTAGE_MAX_MS);
    const bool for_all = run_one_in(2);
    FOR_EACH_NODE (NODE_STOPPING) {
        if (node != one && !for_all)
            continue;
        run_trace("n%d: the store %s for %u ms", node->number, hangs ? "hangs" : "refuses", ms);
        note_store_fault(hangs ? FAULT_STORE_STALL : FAULT_STORE_ERROR, ms);
        if (hangs)
            node->stalled_until_ms = mesh_test_now_ms() + ms;
        else
            node->fake.away_until_ns = clock_now_ns() + ms * UINT64_C(1000000);
    }
}

static void disturb_store(struct node *node, enum trait fault)
{
    struct fake *f = &node->fake;
    uint32_t *const errors[] = {&f->fail, &f->lose, &f->load_fails, &f->find_fails, &f->read_fails};
    if (fault == FAULT_SLOW_STORE) {
        faults.store_delay_ms = run_duration(100);
        f->late += run_below(3);
        f->late_reads += run_below(3);
    } else if (fault == FAULT_STORE_STALL || run_one_in(3)) {
        lose_store(node, fault == FAULT_STORE_STALL);
    } else if (run_one_in(3)) {
        const uint32_t ms = run_duration(5000);
        faults.unsavable = (int)run_below(PROCESSES);
        faults.unsavable_until_ms = mesh_test_now_ms() + ms;
        run_trace("[%c] cannot be saved for %u ms", letter_of(faults.unsavable), ms);
        note_store_fault(FAULT_STORE_ERROR, ms);
    } else {
        const uint32_t which = run_below(5);
        run_trace("n%d: the store has errors of kind %u", node->number, which);
        *errors[which] += 1 + run_below(4);
    }
}

/* ---- Links ---- */

/* Tells the model that processes that are not durable may now run twice, until their states merge. answered_test.c
 * checks which state wins. */
static void expect_merges(void)
{
    const uint64_t now_ms = mesh_test_now_ms();
    const bool is_delayed = run_was_active(FAULT_SLOW_PROVIDER, now_ms) || run_store_was_down(now_ms) ||
                            run_was_active(FAULT_SHORTAGE, now_ms);
    nodes.merged_ms =
        max_u64(nodes.merged_ms, now_ms + MERGE_MS + (is_delayed ? SCRIPT_ACTIONS * SLOW_DELAY_MAX_MS : 0));
    custody_on_split();
    casts_on_fault(now_ms + MERGE_MS);
    causes_on_split(mesh_test_now_ms() + MERGE_MS);
    FOR_EACH_NODE (NODE_STOPPING)
        node->has_lost_peers |= node->life != NODE_SERVING;
}

void faults_cut_off(const struct node *one)
{
    run_trace("n%d is on side %d", one->number, one->side);
    FOR_EACH_NODE (NODE_STOPPING) {
        if (node->side != one->side && wires_has(world_wires(world_here(__func__)), node->handle)) {
            mesh_test_cut(one->handle, node->handle);
            run_note(FAULT_PARTITION);
        }
    }
}

void faults_heal_links(void)
{
    /* Sometimes a backlog builds up on both sides before the heal. */
    if (nodes.is_cut && run_one_in(2) && backlog_start())
        mesh_test_advance(run_duration(1000));
    run_trace("the links heal");
    const bool was_cut = nodes.is_cut;
    nodes.is_cut = nodes.is_split = false;
    memset(nodes.cut_links, 0, sizeof nodes.cut_links);
    if (was_cut)
        expect_merges();
    mesh_test_heal();
}

static bool may_add_node(void)
{
    return nodes.started < FAULTY_STARTS && nodes_count(NODE_DRAINING) < NODES_MAX && !run_has_single_node();
}

static void partition(void)
{
    if (nodes.is_split) {
        faults_heal_links();
        return;
    }
    stops_note_peers();
    nodes.is_cut = nodes.is_split = true;
    expect_merges();
    const bool isolates_newcomer = run.has[FAULT_JOIN] && run_one_in(2);
    FOR_EACH_NODE (NODE_STOPPING)
        node->side = !isolates_newcomer && run_one_in(2);
    FOR_EACH_NODE (NODE_DRAINING)
        faults_cut_off(node);
    if (isolates_newcomer && may_add_node())
        nodes_start();
}

static void cut_link(const struct node *from, const struct node *to)
{
    static void (*const cuts[])(mesh_node *, mesh_node *) = {mesh_test_break, mesh_test_cut, mesh_test_cut_one_way};
    static const char *const names[] = {"breaks", "is cut", "is cut one way"};
    const uint32_t how = run_below(3);
    if (nodes.is_cut && run_one_in(2)) {
        faults_heal_links();
        return;
    }
    run_trace("the link from n%d to n%d %s", from->number, to->number, names[how]);
    stops_note_peers();
    nodes.is_cut |= how > 0;
    nodes.cut_links[from->number] |= (uint64_t)(how > 0) << to->number;
    nodes.cut_links[to->number] |= (uint64_t)(how > 0) << from->number;
    expect_merges();
    cuts[how](from->handle, to->handle);
}

/* ---- Resources ---- */

static bool is_short(void *context, enum shortage_kind kind)
{
    (void)context;
    if (mesh_test_now_ms() >= faults.shortage_until_ms || (faults.shortage_kinds >> kind & 1) == 0 ||
        !run_one_in(faults.shortage_one_in))
        return false;
    run_note_until(FAULT_SHORTAGE, faults.shortage_until_ms);
    return true;
}

static void begin_shortage(void)
{
    const uint32_t ms = run_duration(OUTAGE_MAX_MS);
    faults.shortage_until_ms = mesh_test_now_ms() + ms;
    faults.shortage_kinds = run_below(1 << SHORTAGE_KINDS);
    faults.shortage_one_in = 1 + run_below(3);
    run_trace("a shortage of the kinds %#x lasts %u ms", faults.shortage_kinds, ms);
    shortage_set_hook(is_short, NULL);
}

void faults_end_shortage(void)
{
    shortage_set_hook(NULL, NULL);
}

/* ---- Nodes ---- */

/* Pauses a node for a random time. After the longest pauses it has lost its lease, and gives up its running
 * processes. */
static void pause_node(struct node *node)
{
    const uint32_t ms = run_duration(PAUSE_MAX_MS);
    run_trace("n%d is paused for %u ms", node->number, ms);
    stops_note_peers();
    node->paused_ms = mesh_test_now_ms() + ms;
    run_note_until(FAULT_PAUSE, node->paused_ms);
    load_on_pause(node, ms);
    world_pause(world_here(__func__), node->handle, true);
    faults.is_pausing = true;
    mesh_test_advance(ms);
    faults.is_pausing = false;
    world_pause(world_here(__func__), node->handle, false);
}

void faults_on_forced_claim(void)
{
    if (faults.is_pausing || run_was_active(FAULT_SHORTAGE, mesh_test_now_ms())) /* a lack of stacks freezes a node */
        expect_merges();
}

/* Waits until all stops have finished. stops.c checks the deadline of each, so this loop needs none. */
static void await_stops(void)
{
    for (uint64_t ms = 1; history.stops > 0; ms = min_u64(2 * ms, 1000))
        mesh_test_advance(ms);
}

/* Stops every node, a serving one last, and starts one again from the store. */
static void restart_cluster(void)
{
    struct node *last = nodes_pick(NODE_SERVING);
    FOR_EACH_NODE (NODE_DRAINING)
        if (node != last)
            stops_stop(node);
    if (!run.has[FAULT_HASTE])
        await_stops();
    load_surge();
    if (last != NULL && last->life == NODE_SERVING)
        stops_stop(last);
    await_stops();
    nodes_start();
}

static void restart_node(struct node *node)
{
    stops_stop(node);
    await_stops();
    nodes_start();
}

/* Kills, stops, drains or starts a node, as the fault says, and returns whether it did. A seed with only planned
 * changes stops its last serving node only in an outage, when no other node is left to call it. */
static bool change_members(struct node *node, enum trait fault)
{
    if (nodes.started >= FAULTY_STARTS)
        return false;
    team_link();
    if (run.has[USES_ONLY_PLANS])
        load_surge();
    else
        load_give_work(node);
    if (node->life > NODE_DRAINING) /* a poison message has killed it */
        return false;
    const bool has_heir = nodes_count(NODE_SERVING) > (node->life == NODE_SERVING);
    const bool may_stop = has_heir || (!run.has[USES_MEMORY] && !run.has[USES_ONLY_PLANS]);
    if (fault == FAULT_KILL)
        stops_kill(node);
    else if (fault == FAULT_REMOVAL && nodes_count(NODE_STOPPING) == nodes_count(NODE_SERVING))
        nodes_remove_capabilities(node, has_heir && !nodes.is_cut && run_one_in(2));
    else if (fault == FAULT_JOIN && may_add_node())
        nodes_start();
    else if (fault == FAULT_DRAIN && node->life == NODE_SERVING && has_heir)
        stops_drain(node);
    else if (fault == FAULT_OUTAGE && !run.has[USES_MEMORY])
        restart_cluster();
    else if (fault == FAULT_RESTART && may_stop)
        restart_node(node);
    else if ((fault == FAULT_STOP || node->life == NODE_DRAINING) && may_stop)
        stops_stop(node);
    else
        return false;
    return true;
}

/* Returns whether the fault has taken effect already. */
static bool inject(enum trait fault, struct node *node, const struct node *other)
{
    switch (fault) {
    case FAULT_BACKLOG:
        return backlog_start();
    case FAULT_PARTITION:
        partition();
        return false;
    case FAULT_CUT:
        if (node != other)
            cut_link(node, other);
        return node != other;
    case FAULT_SLOW_LINK:
        if (node != other)
            mesh_test_delay(node->handle, other->handle, run_duration(150));
        return node != other;
    case FAULT_BURST:
        return bursts_fill_link(node, other);
    case FAULT_STORE_STALL:
    case FAULT_STORE_ERROR:
    case FAULT_SLOW_STORE:
        if (!run.has[USES_MEMORY])
            disturb_store(node, fault);
        return !run.has[USES_MEMORY];
    case FAULT_CLOCK:
        run_trace("n%d: the clock steps", node->number);
        world_set_skew(world_here(__func__), node->handle, (int64_t)run_below(2 * SKEW_MS) - SKEW_MS);
        return true;
    case FAULT_PAUSE:
        pause_node(node);
        return true;
    case FAULT_SHORTAGE:
        begin_shortage();
        return false;
    default:
        return change_members(node, fault);
    }
}

void faults_inject(void)
{
    const enum trait fault = (enum trait)(FIRST_FAULT + run_below(FAULT_BUGS - FIRST_FAULT));
    struct node *node = nodes_pick(NODE_DRAINING);
    if (node != NULL && run.has[fault] && inject(fault, node, nodes_pick(NODE_DRAINING)))
        run_note(fault);
}

void faults_begin(void)
{
    faults.unsavable_until_ms = faults.store_delay_ms = 0;
}

/* All clocks jump to the latest possible time. Otherwise a reminder that was set by a fast clock would take an hour. */
void faults_skip_time(uint32_t ms)
{
    world_set_skew(world_here(__func__), NULL, (int64_t)SKEW_MS + ms);
    FOR_EACH_NODE (NODE_DRAINING)
        world_set_skew(world_here(__func__), node->handle, (int64_t)SKEW_MS + ms);
}

void faults_end(void)
{
    nodes_add_services();
    faults_end_shortage();
    faults.unsavable_until_ms = faults.store_delay_ms = 0;
    if (run.occurred[FAULT_CLOCK])
        faults_skip_time(0);
    FOR_EACH_NODE (NODE_KILLED) {
        struct fake *f = &node->fake;
        node->stalled_until_ms = f->away_until_ns = 0;
        f->fail = f->lose = f->late = f->late_reads = f->load_fails = f->find_fails = f->read_fails = 0;
    }
}
