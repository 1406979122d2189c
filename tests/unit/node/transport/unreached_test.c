/* Tests the stop of a node that has a state in memory, and has never reached the peers that it should have. */
#include <sched.h>
#include <stdio.h>

#include "mock_peer.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/agent.h"
#include "support/fixtures/setup.h"
#include "support/stop.h"

#define LOSS "ERROR state is not handed over *"

static const mesh_epmd_list_options only_peer = {.hosts = (const char *[]){PEER}, .count = 1};

static void start(const mesh_discovery *discovery, uint16_t dial_port)
{
    node_drain_ms = 200;
    node_start(
        (mesh_cluster_options){.discovery = discovery, .discovery_count = 1, .dial_port = dial_port, .boot_ms = 50});
}

static void serve_alone(void)
{
    const mesh_module module = agent_module(true);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "test", 16);
    assert_int_equal(act_number(node, "counter", act_add, NULL), 1);
}

static bool is_last(void)
{
    pthread_mutex_lock(&node->membership->lock);
    const bool is = drain_is_last(node->membership);
    pthread_mutex_unlock(&node->membership->lock);
    return is;
}

static void await_last(bool expected)
{
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; is_last() != expected; sched_yield())
        assert_true(now_ms() < until_ms);
}

/* Starts the node behind a listener that accepts and closes connections, like a proxy during an outage. Returns that
 * listener. */
static int start_behind_proxy(void)
{
    uint16_t port;
    struct link proxy;
    const int listener = link_listen(&port);
    start(&(mesh_discovery){"epmd", &only_peer}, port);
    link_accept(&proxy, listener);
    link_close(&proxy);
    serve_alone();
    await_last(false);
    return listener;
}

TEST(a_listed_peer_that_may_be_running_makes_the_states_a_loss)
{
    const int listener = start_behind_proxy();
    stop_with_retries(node);
    assert_logged(LOSS);
    close(listener);
}

TEST(a_listed_peer_that_is_not_running_does_not_count)
{
    close(start_behind_proxy());
    await_last(true);
    stop_with_retries(node);
    assert_int_equal(logged_count(LOSS), 0);
}

TEST(a_dns_server_that_has_never_answered_makes_the_states_a_loss)
{
    char server[32];
    snprintf(server, sizeof server, "127.0.0.1:%u", free_port());
    const mesh_dns_poll_options dns = {.query = "nodes.test", .node_basename = "app", .server = server};
    start(&(mesh_discovery){"dns_poll", &dns}, 0);
    serve_alone();
    await_last(false);
    stop_with_retries(node);
    assert_logged(LOSS);
}
