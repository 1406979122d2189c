/* Tests that a node without a store gives up its states silently only if every peer has left in order. Otherwise it
 * waits for its lost peers, and then reports the loss. Node `a` leaves, and each counter starts with a total of 1. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "actor/runtime/scheduler/task.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

enum { DRAIN_MS = 5000, QUICK_MS = 500, DAY_MS = 86400000, IDS = 40, SEEDS = 40 };

static mesh_node *a, *b;

struct counter {
    int total;
};
MESH_FIELDS(counter, total);
MESH_METHODS(counter, "Counter", (int, add, (int)));

int counter_add(struct counter *c, int amount, int *total)
{
    *total = c->total += amount;
    return MESH_OK;
}

MESH_ACTOR(counter);

/* ---- Helpers ---- */

static mesh_node *start_client(const char *name)
{
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &counter_module), MESH_OK);
    return node;
}

static mesh_node *start(const char *name, const char *capability)
{
    mesh_node *node = start_client(name);
    serve_shards(node, capability, 16);
    mesh_test_advance(DRAIN_MS);
    return node;
}

static int add_to_all(mesh_node *node, const char *capability, int amount)
{
    int sum = 0, total = 0;
    for (int i = 0; i < IDS; i++, sum += total) {
        const mesh_request to = {.capability = capability, .module = "Counter", .id = {&i, sizeof i}};
        assert_int_equal(mesh_invoke(node, &to, NULL, counter_add, amount, &total), MESH_OK);
    }
    return sum;
}

/* Stops the node, and asserts how long that takes. Returns the number of losses that the stop reports. */
static uint64_t stop_in(mesh_node *node, uint32_t least_ms, uint32_t most_ms)
{
    const uint64_t began_ms = mesh_test_now_ms();
    uint64_t lost;
    assert_int_equal(mesh_node_finish_stop(node, &lost), MESH_OK);
    assert_in_range(mesh_test_now_ms() - began_ms, least_ms, most_ms);
    return lost;
}

static void expect_stop_as_last(void)
{
    assert_int_equal(stop_in(a, 0, QUICK_MS), 0);
    assert_int_equal(logged_count("ERROR *"), 0);
}

static uint64_t expect_reported_loss(uint32_t wait_ms)
{
    const uint64_t lost = stop_in(a, wait_ms, wait_ms + QUICK_MS);
    assert_in_range(lost, 1, IDS);
    assert_logged("WARN stopping before handover is complete * awaits=\"states\" count=* peer=b@test");
    assert_logged("ERROR state is not handed over module=Counter capability=c *");
    assert_logged("ERROR stopping with unsaved changes changes=%d *", (int)lost);
    return lost;
}

static void expect_handoff(uint32_t outage_ms)
{
    assert_int_equal(stop_in(a, outage_ms, 2 * DRAIN_MS), 0);
    mesh_test_advance(DRAIN_MS);
    assert_int_equal(add_to_all(b, "c", 0), IDS);
}

struct outage {
    struct wires *wires;
    uint32_t ms;
};

static int heal_later(mesh_node *node, void *arg)
{
    const struct outage *outage = arg;
    (void)node;
    assert_int_equal(task_sleep(outage->ms), MESH_OK);
    wires_heal(outage->wires);
    return MESH_OK;
}

/* A task heals the network, because the test's thread waits in a stop or a drain by then. */
static void heal_in(uint32_t ms)
{
    static struct outage outage;
    outage = (struct outage){world_wires(world_here(__func__)), ms};
    assert_int_equal(mesh_spawn(b, heal_later, &outage, NULL), MESH_OK);
}

static void cut_off(void)
{
    mesh_test_cut(a, b);
    mesh_test_advance(DRAIN_MS);
}

static void crash(mesh_node *node)
{
    mesh_test_crash(node);
    mesh_test_advance(DRAIN_MS);
}

static void begin(uint64_t seed)
{
    mesh_test_begin(seed);
    a = start("a@test", "c");
    b = start("b@test", "c");
    assert_int_equal(add_to_all(a, "c", 1), IDS);
    logged_clear();
}

static int set_up(void **state)
{
    (void)state;
    begin(1);
    return 0;
}

FIXTURE(set_up, end_test_kit)

/* ---- A peer is lost ---- */

TEST(a_node_that_is_cut_off_reports_each_lost_state)
{
    cut_off();
    const uint64_t lost = expect_reported_loss(DRAIN_MS);
    assert_int_equal(add_to_all(b, "c", 0), IDS - lost);
}

TEST(a_cut_in_one_direction_is_a_loss_too)
{
    mesh_test_cut_one_way(b, a);
    mesh_test_advance(DRAIN_MS);
    (void)expect_reported_loss(DRAIN_MS);
}

TEST(a_peer_that_is_lost_during_the_stop_gets_twice_the_time)
{
    mesh_test_cut(a, b);
    (void)expect_reported_loss(2 * DRAIN_MS);
}

TEST(a_stop_outlasts_an_earlier_cut)
{
    cut_off();
    heal_in(DRAIN_MS - QUICK_MS);
    expect_handoff(DRAIN_MS - QUICK_MS);
}

TEST(a_stop_outlasts_a_cut_that_begins_with_it)
{
    mesh_test_cut(a, b);
    heal_in(DRAIN_MS * 3 / 2);
    expect_handoff(DRAIN_MS * 3 / 2);
}

TEST(a_drain_waits_for_a_lost_peer)
{
    cut_off();
    assert_int_equal(mesh_drain(a, DAY_MS), MESH_ENOTSAVED);
    heal_in(DRAIN_MS / 2);
    assert_int_equal(mesh_drain(a, DAY_MS), MESH_OK);
    expect_handoff(0);
}

/* `mesh run --http` stops in this order: it begins the stop, drains, and then finishes the stop. */
TEST(a_drain_within_a_stop_does_not_double_the_wait)
{
    cut_off();
    assert_int_equal(mesh_node_begin_stop(a), MESH_OK);
    assert_int_equal(mesh_drain(a, DRAIN_MS), MESH_ENOTSAVED);
    (void)expect_reported_loss(0);
}

TEST(a_peer_that_joins_after_the_drain_is_a_taker_too)
{
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    assert_int_equal(mesh_drain(a, DRAIN_MS), MESH_OK);
    b = start_client("b@test");
    mesh_test_cut_one_way(a, b);
    serve_shards(b, "c", 16);
    mesh_test_advance(QUICK_MS);
    assert_int_equal(expect_reported_loss(2 * DRAIN_MS), IDS);
}

TEST(a_known_node_does_not_replace_a_lost_one)
{
    mesh_node *third = start("c@test", "c");
    crash(b);
    assert_int_equal(mesh_node_stop(third), MESH_OK);
    assert_int_equal(mesh_node_stop(start("c@test", "c")), MESH_OK);
    (void)expect_reported_loss(DRAIN_MS);
}

TEST(only_a_node_with_the_capability_replaces_a_lost_one)
{
    crash(b);
    (void)start("c@test", "other");
    (void)start_client("b@test");
    mesh_test_advance(DRAIN_MS);
    (void)expect_reported_loss(DRAIN_MS);
}

TEST(the_states_of_a_capability_without_peers_are_no_loss)
{
    serve_shards(a, "own", 16);
    assert_int_equal(add_to_all(a, "own", 1), IDS);
    cut_off();
    const uint64_t lost = expect_reported_loss(DRAIN_MS);
    assert_int_equal(add_to_all(b, "c", 0), IDS - lost);
}

/* The seed determines the kind of fault, how long before the stop it begins, and whether it ends before the stop gives
 * up. */
static void play_stop_in_fault(uint64_t random)
{
    const uint64_t fault = random_next(&random) % 4;
    if (fault == 0)
        mesh_test_cut(a, b);
    else if (fault == 3)
        world_pause(world_here(__func__), b, true);
    else
        mesh_test_cut_one_way(fault == 1 ? a : b, fault == 1 ? b : a);
    mesh_test_advance(random_next(&random) % DRAIN_MS);
    if (fault != 3)
        heal_in((uint32_t)(random_next(&random) % (UINT64_C(3) * DRAIN_MS)));
    const uint64_t reported = stop_in(a, 0, 4 * DRAIN_MS);
    world_pause(world_here(__func__), b, false);
    mesh_test_advance(UINT64_C(4) * DRAIN_MS);
    assert_in_range(IDS - add_to_all(b, "c", 0), 0, reported);
}

TEST(each_state_is_kept_or_reported_whenever_a_fault_begins_and_ends)
{
    for (uint64_t seed = 2; seed < 2 + SEEDS; seed++) {
        mesh_test_end();
        begin(seed);
        play_stop_in_fault(seed);
    }
}

/* ---- Cases in which the node need not wait ---- */

TEST(a_linked_peer_takes_the_states_in_place_of_a_lost_one)
{
    crash(start("c@test", "c"));
    const int sum = add_to_all(a, "c", 0);
    assert_int_equal(stop_in(a, 0, QUICK_MS), 0);
    assert_int_equal(add_to_all(b, "c", 0), sum);
}

TEST(a_node_without_states_does_not_wait)
{
    mesh_node *idle = start("c@test", "idle");
    crash(start("d@test", "idle"));
    assert_int_equal(stop_in(idle, 0, QUICK_MS), 0);
}

TEST(a_whole_cluster_stops_at_once)
{
    assert_int_equal(mesh_node_begin_stop(b), MESH_OK);
    membership_drain(b->membership);
    expect_stop_as_last();
    assert_int_equal(stop_in(b, 0, QUICK_MS), 0);
}

TEST(clients_and_nodes_of_other_capabilities_may_be_lost)
{
    mesh_node *client = start_client("client@test");
    crash(start("c@test", "other"));
    crash(client);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    expect_stop_as_last();
}

TEST(a_peer_may_drain_while_it_is_lost)
{
    cut_off();
    assert_int_equal(mesh_drain(b, QUICK_MS), MESH_ENOTSAVED);
    mesh_test_heal();
    mesh_test_advance(DRAIN_MS);
    assert_int_equal(stop_in(b, 0, QUICK_MS), 0);
    assert_int_equal(add_to_all(a, "c", 0), IDS);
    expect_stop_as_last();
}

TEST(a_crashed_peer_may_restart_and_then_leave_in_order)
{
    crash(b);
    assert_int_equal(mesh_node_stop(start("b@test", "c")), MESH_OK);
    expect_stop_as_last();
}

TEST(a_new_node_replaces_a_crashed_peer)
{
    crash(b);
    assert_int_equal(mesh_node_stop(start("c@test", "c")), MESH_OK);
    expect_stop_as_last();
}
