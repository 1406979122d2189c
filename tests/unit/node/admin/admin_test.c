/* Tests of mesh_admin functions called by another node over sockets. */
#include "support/net/nodes.h"

/* Calls mesh_admin:`function` on the node `to`. Both the arguments and the reply are terms in text form. */
static int admin_call(mesh_node *from, const char *to, const char *function, const char *args, char *reply, size_t size)
{
    mesh_buf list, value;
    mesh_buf_init(&list);
    mesh_buf_init(&value);
    assert_int_equal(mesh_parse(args, strlen(args), &list, NULL), MESH_OK);
    int rc = mesh_rpc(from, to, "mesh_admin", function, mesh_buf_term(&list), PATIENCE_MS, &value);
    mesh_inspect_text(mesh_buf_term(&value), reply, size);
    mesh_buf_fini(&value);
    mesh_buf_fini(&list);
    return rc;
}

/* Starts a hidden node, like that of an operator's tool, which makes calls but is not a member of the cluster. */
static mesh_node *start_asker(void)
{
    const mesh_cluster_options hidden = {.size = sizeof hidden, .hidden = true};
    return nodes_start("asker@127.0.0.1", &hidden, NULL);
}

TEST(a_hidden_node_can_call)
{
    mesh_node *nodes[2];
    char reply[1024];
    nodes_begin();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(nodes[0], nodes[1]);
    nodes_give(nodes, 2);
    mesh_node *requester = start_asker();

    assert_int_equal(admin_call(requester, "a@127.0.0.1", "info", "[]", reply, sizeof reply), MESH_OK);
    assert_non_null(strstr(reply, "name: \"a@127.0.0.1\""));
    /* The list of peers does not include the hidden node. */
    assert_non_null(strstr(reply, "kind: :c, name: \"b@127.0.0.1\"}]"));
    assert_int_equal(admin_call(requester, "b@127.0.0.1", "capabilities", "[]", reply, sizeof reply), MESH_OK);
    assert_non_null(strstr(reply, "name: \"test\", nodes: 2"));

    /* The next calls get a deferred reply and an exception. */
    assert_int_equal(admin_call(requester, "a@127.0.0.1", "ring", "[\"nowhere\"]", reply, sizeof reply), MESH_OK);
    assert_non_null(strstr(reply, "{:error, %{error: :MESH_ENOCAPABILITY"));
    assert_int_equal(admin_call(requester, "a@127.0.0.1", "ring", "[1]", reply, sizeof reply), MESH_ECRASHED);
    assert_non_null(strstr(reply, "badarg"));
    assert_int_equal(admin_call(requester, "a@127.0.0.1", "halt", "[]", reply, sizeof reply), MESH_ECRASHED);
    assert_non_null(strstr(reply, "undef"));

    assert_int_equal(admin_call(requester, "a@127.0.0.1", "drain", "[60000]", reply, sizeof reply), MESH_OK);
    assert_string_equal(reply, ":ok");
    assert_int_equal(admin_call(requester, "a@127.0.0.1", "progress", "[]", reply, sizeof reply), MESH_OK);
    assert_string_equal(reply, "%{claiming: 0, drained: true, draining: true, held: 0, leaving: 0}");

    assert_int_equal(mesh_node_stop(requester), MESH_OK);
    assert_int_equal(mesh_node_stop(nodes[1]), MESH_OK);
    assert_int_equal(mesh_node_stop(nodes[0]), MESH_OK);
}

TEST(a_hidden_node_has_no_functions)
{
    char reply[256];
    nodes_begin();
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL), *requester = start_asker();
    assert_int_equal(admin_call(a, "asker@127.0.0.1", "info", "[]", reply, sizeof reply), MESH_ECRASHED);
    assert_non_null(strstr(reply, "undef"));
    assert_int_equal(mesh_node_stop(requester), MESH_OK);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
}

/* The calling node or the called node stops while replies are still pending. */
TEST(nodes_stop_during_pending_calls)
{
    const mesh_term none = {(const uint8_t *)"j", 1, NULL};
    mesh_buf value;
    nodes_begin();
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL), *requester = start_asker();
    mesh_buf_init(&value);
    assert_int_equal(mesh_connect(requester, "a@127.0.0.1", PATIENCE_MS), MESH_OK);
    for (int i = 0; i < 20; i++) {
        mesh_buf_clear(&value);
        int rc = mesh_rpc(requester, "a@127.0.0.1", "mesh_admin", "waits", none, 1, &value);
        assert_true(rc == MESH_OK || rc == MESH_ETIMEOUT);
    }
    mesh_buf_fini(&value);
    assert_int_equal(mesh_node_stop(requester), MESH_OK);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
}
