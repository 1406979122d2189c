/* Tests of the requests that a node makes before its first discovery has ended. */
#include <stdatomic.h>
#include <stdio.h>

#include "support/net/nodes.h"
#include "support/port.h"

static const char *const seeds[] = {"a@127.0.0.1"};
static const mesh_epmd_list_options list = {.hosts = seeds, .count = 1, .timeout_ms = 20};
static const mesh_discovery by_list = {"epmd", &list};

static mesh_node *start(const char *name, const mesh_discovery *discovery, uint32_t boot_ms)
{
    const mesh_cluster_options o = {.size = sizeof o, .discovery = discovery, .discovery_count = 1, .boot_ms = boot_ms};
    return nodes_start(name, &o, NULL);
}

static int begin(void **state)
{
    (void)state;
    nodes_begin();
    script_reset();
    return 0;
}

FIXTURE(begin, NULL)

static void note_reply(void *context, int error, const mesh_result *result)
{
    int64_t sum = -1;
    if (error == MESH_OK)
        (void)mesh_match(result->value, "~i", &sum);
    atomic_store((_Atomic int64_t *)context, sum);
}

TEST(first_requests_arrive_in_order)
{
    const mesh_local_epmd_options local = {.epmd_port = nodes_epmd_port()};
    const mesh_gossip_options gossip = {.port = free_port(), .multicast_if = "127.0.0.1"};
    const mesh_discovery strategies[] = {{"gossip", &gossip}, by_list, {"local_epmd", &local}};
    mesh_node *a = start("a@127.0.0.1", &strategies[0], 1);
    mesh_buf message;
    nodes_give(&a, 1);
    act_message(&message, act_add, NULL);
    for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
        const char *id = strategies[i].strategy;
        const mesh_request request = act_request(id, &message);
        _Atomic int64_t sum = 0;
        char name[32];
        snprintf(name, sizeof name, "%s@127.0.0.1", id);
        mesh_node *client = start(name, &strategies[i], PATIENCE_MS);
        assert_int_equal(mesh_call_async(client, &request, note_reply, (void *)&sum), MESH_OK);
        assert_int_equal(act_number(client, id, act_add, NULL), 2);
        agent_stop(client);
        assert_int_equal(atomic_load(&sum), 1);
    }
    mesh_buf_fini(&message);
    agent_stop(a);
}

TEST(a_capability_behind_the_listed_node_is_found)
{
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL), *b = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(a, b);
    nodes_give(&b, 1);
    mesh_node *client = start("c@127.0.0.1", &by_list, PATIENCE_MS);
    assert_int_equal(act_number(client, "x", act_add, NULL), 1);
    agent_stop(client);
    agent_stop(b);
    agent_stop(a);
}

/* If a cast waited for discovery in vain, it could only be dropped. One that comes while the runner is busy is still
 * queued. */
TEST(a_cast_is_refused_instead_of_waiting)
{
    mesh_node *client = start("c@127.0.0.1", &by_list, PATIENCE_MS);
    const uint64_t until_ms = mesh_now_ms() + PATIENCE_MS / 2;
    int rc = MESH_OK;
    while (rc == MESH_OK && mesh_now_ms() < until_ms) {
        (void)mesh_wait_for(client, 2, 10);
        rc = act_cast(client, "x", act_add, NULL);
    }
    assert_int_equal(rc, MESH_ENOCAPABILITY);
    agent_stop(client);
}

TEST(requests_keep_their_timeouts)
{
    const mesh_request request = {.capability = "test", .module = "M", .id = mesh_str("x"), .timeout_ms = 20};
    const mesh_query query = {.capability = "test", .module = "M", .tag = "t", .timeout_ms = 20};
    mesh_node *client = start("c@127.0.0.1", &by_list, PATIENCE_MS);
    mesh_result result;
    mesh_found found;
    assert_int_equal(mesh_callf(client, &request, &result, "nil"), MESH_ETIMEOUT);
    mesh_result_release(&result);
    assert_int_equal(mesh_find(client, &query, &found), MESH_ETIMEOUT);
    agent_stop(client);
}

TEST(requests_fail_once_the_discovery_has_ended)
{
    mesh_node *alone = start("a@127.0.0.1", &by_list, 50);
    assert_int_equal(act_call(alone, "x", act_add, NULL, NULL), MESH_ENOCAPABILITY);
    assert_int_equal(act_cast(alone, "x", act_add, NULL), MESH_ENOCAPABILITY);
    mesh_node *client = start("c@127.0.0.1", &by_list, PATIENCE_MS);
    assert_int_equal(act_call(client, "x", act_add, NULL, NULL), MESH_ENOCAPABILITY);
    agent_stop(client);
    agent_stop(alone);
}
