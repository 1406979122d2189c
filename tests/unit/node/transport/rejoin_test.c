/* Tests of which links return among whole nodes that do not list each other. */
#include <sched.h>

#include "node/transport/junction.h"
#include "support/fixtures/setup.h"
#include "support/net/nodes.h"

enum { A, B, C, NODES };

static mesh_node *nodes[NODES];

/* Starts three nodes. Nodes b and c know only a, and find each other through it. */
static int start_nodes(void **state)
{
    static const char *const names[NODES] = {"a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"};
    (void)state;
    nodes_begin();
    for (int i = 0; i < NODES; i++)
        nodes[i] = nodes_start(names[i], NULL, NULL);
    for (int i = B; i < NODES; i++)
        assert_int_equal(mesh_connect(nodes[i], names[A], PATIENCE_MS), MESH_OK);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(mesh_wait_for(nodes[i], NODES, PATIENCE_MS), MESH_OK);
    return 0;
}

static int stop_nodes(void **state)
{
    (void)state;
    for (int i = NODES; i-- > 0;)
        agent_stop(nodes[i]);
    return 0;
}

FIXTURE(start_nodes, stop_nodes)

static uint64_t count_connections(int i)
{
    return cluster_stats_of(nodes[i]).connections;
}

/* Ends a link as after an error, and waits until it has been replaced. */
static void lose_link(int from, int to)
{
    const uint64_t before = count_connections(from), until_ms = now_ms() + PATIENCE_MS;
    struct net_link *link = net_find(junction_of(nodes[from])->net, mesh_str(mesh_node_name(nodes[to])));
    assert_non_null(link);
    net_abort(link);
    net_link_release(link);
    while (count_connections(from) == before) {
        assert_true(now_ms() < until_ms);
        (void)mesh_wait_for(nodes[from], NODES + 1, 10);
    }
}

TEST(a_lost_link_returns)
{
    lose_link(B, C);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(mesh_wait_for(nodes[i], NODES, PATIENCE_MS), MESH_OK);
}

/* Waits until `global` has announced all nodes, since a late announcement causes a dial. It relies on three orders: a
 * name change waits for the node's exchanges, a call from a follows a's announcements, and a failed dial follows the
 * queued dials. */
static void await_name_exchange(void)
{
    for (int i = NODES; i-- > 0;)
        assert_int_equal(mesh_unregister_global(nodes[i], mesh_constant(":none"), PATIENCE_MS), MESH_ENOPROCESS);
    for (int i = B; i < NODES; i++) {
        mesh_buf name;
        mesh_buf_init(&name);
        assert_int_equal(
            mesh_rpc(nodes[A], mesh_node_name(nodes[i]), "erlang", "node", mesh_constant("[]"), PATIENCE_MS, &name),
            MESH_OK);
        mesh_buf_fini(&name);
        assert_int_equal(mesh_connect(nodes[i], "absent@127.0.0.1", PATIENCE_MS), MESH_ELOST);
    }
}

/* Node a keeps introducing b and c to each other, which would otherwise cause a dial within a second. */
TEST(disconnected_nodes_stay_apart_until_they_are_connected)
{
    await_name_exchange();
    assert_int_equal(mesh_disconnect(nodes[B], mesh_node_name(nodes[C])), MESH_OK);
    nodes_await(nodes[C], 1);
    const uint64_t before = count_connections(C), until_ms = now_ms() + PATIENCE_MS;
    /* The membership notices the end of the link a little later. */
    for (; mesh_wait_for(nodes[C], NODES, 0) == MESH_OK; sched_yield())
        assert_true(now_ms() < until_ms);
    assert_int_equal(mesh_wait_for(nodes[C], NODES, 2000), MESH_ETIMEOUT);
    assert_int_equal(count_connections(C), before);
    assert_int_equal(mesh_connect(nodes[C], mesh_node_name(nodes[B]), PATIENCE_MS), MESH_OK);
    lose_link(C, B);
}

/* Restarts c with one peer in its list. */
static void restart_c(const char *listed)
{
    const mesh_epmd_list_options list = {.hosts = &listed, .count = 1};
    const mesh_discovery discovery = {"epmd", &list};
    agent_stop(nodes[C]);
    nodes_await(nodes[B], 1);
    nodes[C] = nodes_start(
        "c@127.0.0.1",
        &(mesh_cluster_options){.size = sizeof(mesh_cluster_options), .discovery = &discovery, .discovery_count = 1},
        NULL);
}

TEST(a_node_that_restarts_while_its_seed_is_down_rejoins)
{
    restart_c("down@127.0.0.1");
    for (int i = 0; i < NODES; i++)
        assert_int_equal(mesh_wait_for(nodes[i], NODES, PATIENCE_MS), MESH_OK);
}

TEST(a_name_that_passes_to_another_cluster_stays_there)
{
    mesh_node *others[] = {nodes_start("x@127.0.0.1", NULL, NULL), nodes_start("y@127.0.0.1", NULL, NULL)};
    nodes_connect(others[0], others[1]);
    /* During this wait, x updates its serving state. */
    assert_int_equal(mesh_wait_for(others[0], 3, 3 * JUNCTION_TICK_MS), MESH_ETIMEOUT);
    restart_c("x@127.0.0.1");
    nodes_await(others[0], 2);
    assert_int_equal(mesh_wait_for(others[0], 4, 2000), MESH_ETIMEOUT); /* Nodes a and b dial c during this wait. */
    agent_stop(others[0]);
    agent_stop(others[1]);
}
