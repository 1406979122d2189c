/* Tests the reports of modules that a node lacks, although its store has their states or its peer serves them. */
#include "node/core/missing_modules.h"

#include "base/util/clock.h"
#include "base/util/durations.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/net/nodes.h"
#include "support/store/folder.h"

#define UNSERVED "WARN store has states that this node does not serve "
#define MISSING "WARN node takes shards without a module that its peers serve there "

static void add_module(mesh_node *node, const char *name, const char *on_purpose)
{
    mesh_module module = agent_module(true);
    module.name = name;
    module.on_purpose = on_purpose;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
}

static int call(mesh_node *node, const char *module, const char *id)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_add, NULL);
    mesh_request request = act_request(id, &message);
    request.module = module;
    const int rc = mesh_call(node, &request, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

/* Runs the planned check at once, and returns the number of reports. */
static size_t check(mesh_node *node)
{
    assert_int_not_equal(atomic_exchange(&node->missing.due_ns, 1), 0);
    background_request(&node->missing.job, 0);
    assert_true(background_await(&node->missing.job, clock_now_ns() + PATIENCE_MS * NS_PER_MS));
    return logged_count(UNSERVED "*") + logged_count(MISSING "*");
}

/* Starts a node. It registers the module after the capability, which is allowed and must not be reported. */
static mesh_node *start(mesh_store *store, const char *capability, const char *on_purpose)
{
    logged_clear();
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .log = logged_sink, .store = store});
    assert_int_equal(mesh_register_capability(node, capability, NULL), MESH_OK);
    add_module(node, "Cart", on_purpose);
    return node;
}

TEST_WITH(states_under_former_names_are_reported, folder_make, folder_remove)
{
    mesh_store *store;
    assert_int_equal(mesh_store_open(folder_path("s.db"), &store, NULL), MESH_OK);
    mesh_node *node = start(store, "test", NULL);
    add_module(node, "Cart2", NULL);
    assert_int_equal(call(node, "Cart", "a"), MESH_OK);
    assert_int_equal(call(node, "Cart2", "b"), MESH_OK);
    assert_int_equal(call(node, "Cart2", "c"), MESH_OK);
    agent_stop(node);

    node = start(store, "test", NULL);
    add_module(node, "Cart2", NULL);
    assert_int_equal(check(node), 0);
    assert_int_equal(mesh_unregister_capabilities(node, (const char *[]){"test"}, 1), MESH_OK);
    assert_int_equal(check(node), 0);
    agent_stop(node);

    node = start(store, "test", "missing_module");
    assert_int_equal(check(node), 1);
    assert_logged(UNSERVED "capability=test module=Cart2 * id=\"b\"");
    agent_stop(node);

    node = start(store, "renamed", NULL);
    assert_int_equal(check(node), 2);
    assert_logged(UNSERVED "capability=test module=Cart * id=\"a\"");
    agent_stop(node);

    node = start(store, "renamed", "unserved_states");
    assert_int_equal(check(node), 0);
    agent_stop(node);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

TEST(a_module_that_a_peer_serves_is_reported)
{
    logged_clear();
    nodes_begin();
    nodes_log = logged_sink;
    mesh_node *nodes[] = {nodes_start("a@127.0.0.1", NULL, NULL), nodes_start("b@127.0.0.1", NULL, NULL)};
    add_module(nodes[0], "Cart", NULL);
    add_module(nodes[0], "Unused", NULL);
    nodes_give(nodes, 1);
    nodes_connect(nodes[0], nodes[1]);
    assert_int_equal(call(nodes[1], "Agent", "a"), MESH_OK);
    assert_int_equal(call(nodes[1], "Cart", "a"), MESH_OK);
    assert_int_equal(call(nodes[0], "Misspelt", "a"), MESH_ENOMODULE);
    nodes_give(nodes, 2);
    assert_logged(MISSING "capability=test module=Cart *");
    assert_int_equal(check(nodes[1]) + check(nodes[0]), 0);

    mesh_node *all[] = {nodes[0], nodes[1], nodes_start("c@127.0.0.1", NULL, NULL)};
    add_module(all[2], "Other", "missing_module");
    nodes_connect(all[2], all[0]);
    nodes_give(all, 3);
    assert_int_equal(check(all[2]), 0);
    for (int i = 2; i >= 0; i--)
        agent_stop(all[i]);
}

int main(void)
{
    script_reset();
    return cases_run(NULL, NULL);
}
