/* Tests of calls and casts by id from a hidden node. */
#include "support/net/nodes.h"

enum { IDS = 20, CASTS = 50 };

static mesh_node *start_hidden(const char *name, const char *peer)
{
    const mesh_epmd_list_options list = {.hosts = &peer, .count = 1};
    const mesh_cluster_options options = {.size = sizeof options,
                                          .hidden = true,
                                          .discovery = &(mesh_discovery){"epmd", &list},
                                          .discovery_count = peer != NULL,
                                          .boot_ms = PATIENCE_MS};
    return nodes_start(name, &options, NULL);
}

static void start_members(mesh_node **members, size_t count)
{
    nodes_begin();
    members[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    if (count > 1) {
        members[1] = nodes_start("b@127.0.0.1", NULL, NULL);
        nodes_connect(members[0], members[1]);
    }
    nodes_give(members, count);
}

TEST(requests_reach_the_processes_of_all_members_in_order)
{
    mesh_node *members[2];
    int on_second = 0;
    start_members(members, 2);
    mesh_node *client = start_hidden("client@127.0.0.1", "a@127.0.0.1");
    for (int i = 0; i < IDS; i++) {
        char id[16];
        mesh_pid pid;
        mesh_result result;
        snprintf(id, sizeof id, "a%d", i);
        assert_int_equal(act_number(client, id, act_add, NULL), 1);
        for (int k = 0; k < CASTS; k++)
            assert_int_equal(act_cast(client, id, act_add, NULL), MESH_OK);
        assert_int_equal(act_number(client, id, act_add, NULL), CASTS + 2);
        assert_int_equal(act_number(members[0], id, act_add, NULL), CASTS + 3);
        assert_int_equal(act_call(client, id, act_self, &pid, &result), MESH_OK);
        assert_true(mesh_pid_equal(&result.pid, &pid));
        on_second += strcmp(pid.node, "b@127.0.0.1") == 0;
        mesh_result_release(&result);
    }
    assert_in_range(on_second, 1, IDS - 1);
    agent_stop(client);
    agent_stop(members[1]);
    agent_stop(members[0]);
}

/* Makes a call, with the idempotency key unless that is NULL. Returns its error, and stores the text of its value. */
static int outcome_of(mesh_node *node, const mesh_request *request, const char *key, char value[256])
{
    mesh_result result;
    const int rc =
        key != NULL ? mesh_call_once(node, request, mesh_str(key), &result) : mesh_call(node, request, &result);
    mesh_inspect_text(result.value, value, 256);
    mesh_result_release(&result);
    return rc;
}

static void assert_outcome(mesh_node *member, mesh_node *client, mesh_request request, const char *key, int error)
{
    char expected[256], value[256];
    assert_int_equal(outcome_of(client, &request, key, value), error);
    request.id = mesh_str("other");
    assert_int_equal(outcome_of(member, &request, key, expected), error);
    assert_string_equal(value, expected);
}

TEST(a_call_has_the_outcome_that_it_has_on_a_member)
{
    mesh_node *member;
    mesh_buf ok, crash;
    struct parked parked = PARKED_INIT;
    start_members(&member, 1);
    mesh_node *client = start_hidden("client@127.0.0.1", "a@127.0.0.1");
    act_message(&ok, act_ok, NULL);
    act_message(&crash, act_crash, NULL);
    mesh_request request = act_request("x", &ok);
    request.init_arg = mesh_constant("7");
    assert_outcome(member, client, request, "key", MESH_ENOTDURABLE);
    char value[256];
    request.id = mesh_str("fresh");
    assert_int_equal(outcome_of(client, &request, NULL, value), MESH_OK);
    assert_int_equal(script.init_arg, 7);
    request.module = "Missing";
    assert_outcome(member, client, request, NULL, MESH_ENOMODULE);
    request = act_request("x", &crash);
    assert_outcome(member, client, request, NULL, MESH_ECRASHED);
    request.capability = "missing";
    assert_outcome(member, client, request, NULL, MESH_ENOCAPABILITY);
    act_abandon(client, "slow", &parked);
    mesh_buf_fini(&ok);
    mesh_buf_fini(&crash);
    agent_stop(client);
    agent_stop(member);
}

TEST(only_a_member_takes_the_requests)
{
    mesh_node *member;
    start_members(&member, 1);
    mesh_node *client = start_hidden("client@127.0.0.1", NULL), *other = start_hidden("other@127.0.0.1", NULL);
    assert_int_equal(mesh_register_capability(client, "test", NULL), MESH_EINVAL);
    assert_int_equal(mesh_connect(client, "other@127.0.0.1", PATIENCE_MS), MESH_OK);
    assert_int_equal(act_cast(client, "x", act_add, NULL), MESH_ENOCAPABILITY);
    assert_int_equal(mesh_connect(client, "a@127.0.0.1", PATIENCE_MS), MESH_OK);
    assert_int_equal(act_number(client, "x", act_add, NULL), 1);
    agent_stop(other);
    agent_stop(client);
    agent_stop(member);
}
