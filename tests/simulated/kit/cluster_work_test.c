/* Tests that the work of a start, a join, a drain and a crash grows no faster than the number of capabilities. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "cluster/shards/state.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"

enum { NODES = 4, SHARDS = 64, FEW = 3, FACTOR = 6, BURST = 100, SETTLE_MS = 6000 };

enum phase { START, JOIN, DRAIN, CRASH, PHASES };

static uint64_t counted; /* the number of ring lookups that count_plans has already counted */

static mesh_node *start(int number)
{
    char name[16];
    snprintf(name, sizeof name, "%c@test", 'a' + number);
    return new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
}

static void register_all(mesh_node *node, unsigned capabilities)
{
    for (unsigned i = 0; i < capabilities; i++) {
        char name[16];
        snprintf(name, sizeof name, "c%u", i);
        serve_shards(node, name, SHARDS);
    }
}

static uint64_t count_held(mesh_node *node)
{
    struct cluster_stats stats;
    cluster_read_stats(node->membership->cluster, &stats);
    return stats.held;
}

/* Lets the shards move. Returns the number of plans that the node has made since the last call. Each plan looks up a
 * ring and visits all shards. */
static uint64_t count_plans(mesh_node *node)
{
    struct rings *rings = node->membership->cluster->rings;
    mesh_test_advance(SETTLE_MS);
    const uint64_t plans = rings->lookups - counted;
    counted = rings->lookups;
    return plans;
}

static void measure(unsigned capabilities, uint64_t plans[PHASES])
{
    mesh_node *nodes[NODES];
    mesh_test_begin(1);
    counted = 0;
    for (int i = 0; i < NODES - 1; i++)
        nodes[i] = start(i);
    for (int i = 0; i < NODES - 1; i++)
        register_all(nodes[i], capabilities);
    plans[START] = count_plans(nodes[0]);
    nodes[3] = start(3);
    register_all(nodes[3], capabilities);
    plans[JOIN] = count_plans(nodes[0]);
    assert_true(count_held(nodes[3]) > 0);
    assert_int_equal(mesh_drain(nodes[1], SETTLE_MS), MESH_OK);
    plans[DRAIN] = count_plans(nodes[0]);
    mesh_test_crash(nodes[2]);
    plans[CRASH] = count_plans(nodes[0]);
    assert_int_equal(count_held(nodes[0]) + count_held(nodes[3]), SHARDS * capabilities);
    mesh_test_end();
}

TEST(plans_grow_with_the_capabilities)
{
    uint64_t few[PHASES], many[PHASES];
    measure(FEW, few);
    measure(FEW * FACTOR, many);
    for (int phase = 0; phase < PHASES; phase++)
        assert_in_range(many[phase], 1, FACTOR * few[phase]);
}

/* Each run of the runner visits every capability, and a socket may deliver one message per capability at once. A run
 * for each message would therefore take quadratic time. */
TEST(a_burst_of_messages_shares_a_run)
{
    const mesh_term again = mesh_constant("{:mesh, 1, :again, %{capability: \"c0\"}}");
    mesh_test_begin(1);
    struct membership *m = start(0)->membership;
    register_all(start(1), 1);
    mesh_test_advance(SETTLE_MS);
    const uint64_t before = m->runner.runs;
    for (int i = 0; i < BURST; i++)
        assert_int_equal(node_link_message(m->links[1], NULL, (mesh_bytes){again.data, again.len}), MESH_OK);
    mesh_test_settle();
    assert_int_equal(m->stats.malformed, 0);
    assert_in_range(m->runner.runs - before, 1, 2);
    mesh_test_end();
}
