/* Tests of a user-defined placement function in an in-memory cluster: shards, processes and calls follow it, even calls
 * from a node that lacks the function. */
#include "node/core/membership_view.h"
#include "support/net/memnet.h"

#include <stdio.h>

enum { SHARDS = 16, IDS = 40 };

/* Places every fourth shard on the last node, and all others on the first. */
static size_t mostly_first(void *context, uint32_t shard, const mesh_bytes *nodes, size_t count)
{
    (void)context;
    (void)nodes;
    return shard % 4 == 3 ? count - 1 : 0;
}

static const mesh_capability_options placed = {
    .size = sizeof placed, .strategy = MESH_CUSTOM, .shards = SHARDS, .place = mostly_first};

static const char *owner_of(uint32_t shard)
{
    return shard % 4 == 3 ? "n1@test" : "n0@test";
}

/* Calls an id from the node `from`, and checks that the process runs where the placement function has put it. */
static void check_call(mesh_node *from, const char *id)
{
    mesh_buf message;
    mesh_result result;
    mesh_pid self = {0};
    act_message(&message, act_self, &self);
    mesh_request r = act_request(id, &message);
    r.timeout_ms = PATIENCE_MS;
    assert_int_equal(mesh_call(from, &r, &result), MESH_OK);
    assert_string_equal(self.node, owner_of(mesh_phash2(mesh_str(id), SHARDS)));
    mesh_result_release(&result);
    mesh_buf_fini(&message);
}

TEST(test_processes_follow_custom_placement)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[3];
    for (int i = 0; i < 3; i++)
        nodes[i] = memnet_node(net, i, NULL, 0);
    for (int i = 0; i < 2; i++)
        assert_int_equal(mesh_register_capability(nodes[i], "test", &placed), MESH_OK);
    memnet_link(net, nodes[0], nodes[1]);
    memnet_link(net, nodes[0], nodes[2]);
    memnet_link(net, nodes[1], nodes[2]);
    memnet_await_held(nodes[0], SHARDS - SHARDS / 4);
    memnet_await_held(nodes[1], SHARDS / 4);
    memnet_await_linked(nodes[2], 2);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", i);
        for (int from = 0; from < 3; from++)
            check_call(nodes[from], id);
    }
    /* The third node has received the announcements of the holders before the replies. */
    assert_int_equal(membership_await(nodes[2]->membership, 2, PATIENCE_MS), MESH_OK);
    for (uint32_t shard = 0; shard < SHARDS; shard++)
        for (int i = 0; i < 3; i++) {
            char name[MESH_NAME_SIZE];
            assert_int_equal(mesh_owner_node(nodes[i], shard, "test", name, sizeof name), MESH_OK);
            assert_string_equal(name, owner_of(shard));
        }
    mesh_names *names;
    assert_int_equal(mesh_nodes_for(nodes[2], "test", &names), MESH_OK);
    assert_int_equal(names->count, 2);
    mesh_names_free(names);
    assert_int_equal(script_count(&script.inits), IDS);
    for (int i = 3; i-- > 0;)
        assert_int_equal(mesh_node_stop(nodes[i]), MESH_OK);
    memnet_destroy(net);
}
