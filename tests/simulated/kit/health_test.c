/* Tests of mesh_health_read on simulated nodes: how a cluster member enters and leaves each state of health. The test
 * of the HTTP server covers the other states of a store, and cli_health_test.sh covers the loss of the majority. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/record.h"
#include "support/store/fake.h"

enum { SETTLE_MS = 10000 };

struct member {
    struct fake fake;
    struct store *front;
    mesh_store store;
    mesh_node *node;
};

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state;
    return mesh_build(out, "1");
}

/* Adds a member to the cluster. It uses the database of the member `shares`, or its own if that is NULL. */
static void join(struct member *m, const char *name, struct member *shares)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Echo",
                                       .durable = true,
                                       .handle_call = reply_with_message,
                                       .snapshot = snapshot,
                                       .restore = ignore_term};
    fake_init(&m->fake);
    m->fake.is_database = true;
    m->fake.at = shares != NULL ? &shares->fake : NULL;
    m->front = fake_open(&m->fake, true);
    m->store = store_adapter_of(m->front);
    m->node = new_joined_node((mesh_node_options){.name = name, .log = ignore_log, .store = &m->store});
    assert_int_equal(mesh_register_module(m->node, &module), MESH_OK);
}

static void serve(struct member *m, uint32_t shards)
{
    serve_shards(m->node, "lab", shards);
    mesh_test_advance(SETTLE_MS);
}

static void start(struct member *m, const char *name, struct member *shares, uint32_t shards)
{
    join(m, name, shares);
    serve(m, shards);
}

static void end(struct member *members, size_t count)
{
    mesh_test_end();
    for (size_t i = 0; i < count; i++)
        store_close(members[i].front, 60000);
    for (size_t i = 0; i < count; i++)
        fake_fini(&members[i].fake);
}

static void expect(const struct member *m, const char *state, const char *why)
{
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(m->node, &health), MESH_OK);
    assert_string_equal(mesh_health_name(health.state), state);
    assert_int_equal(health.why.text[0] == '\0', health.state == MESH_HEALTH_SERVING);
    assert_contains(health.why.text, why);
    signal_record("health", state);
}

TEST(arguments_are_checked)
{
    struct member a;
    mesh_health health = {.size = sizeof health};
    mesh_test_begin(0);
    start(&a, "a@test", NULL, 16);
    assert_int_equal(mesh_health_read(NULL, &health), MESH_EINVAL);
    assert_int_equal(mesh_health_read(a.node, NULL), MESH_EINVAL);
    assert_int_equal(mesh_health_read(a.node, &(mesh_health){.size = 1}), MESH_EINVAL);
    end(&a, 1);
    assert_int_equal(mesh_health_read(a.node, &health), MESH_ESTOPPED);
    assert_null(mesh_health_name((enum mesh_health_state)1000));
}

TEST(a_paused_node_has_no_lease)
{
    struct member m[2];
    mesh_test_begin(0);
    start(&m[0], "a@test", NULL, 16);
    start(&m[1], "b@test", &m[0], 16);
    for (int i = 0; i < 50; i++) { /* An idle node keeps its lease. */
        mesh_test_advance(70);
        expect(&m[0], "serving", "");
    }
    world_pause(world_here(__func__), m[0].node, true);
    mesh_test_advance(1500);
    expect(&m[0], "lease_expired", "paused");
    mesh_test_delay(m[1].node, m[0].node, 200);
    world_pause(world_here(__func__), m[0].node, false);
    mesh_test_advance(100);
    expect(&m[0], "lease_expired", "peers to answer");
    mesh_test_advance(SETTLE_MS);
    expect(&m[0], "serving", "");
    end(m, 2);
}

TEST(a_drain_and_a_stop_are_reported)
{
    struct member m[2];
    mesh_test_begin(0);
    start(&m[0], "a@test", NULL, 16);
    start(&m[1], "b@test", &m[0], 16);
    mesh_test_delay(m[0].node, m[1].node, 200);
    assert_int_equal(mesh_drain(m[0].node, 1), MESH_ETIMEOUT);
    expect(&m[0], "draining", "drains");
    mesh_test_advance(SETTLE_MS);
    expect(&m[0], "drained", "handed");
    expect(&m[1], "serving", "");
    assert_int_equal(mesh_node_begin_stop(m[1].node), MESH_OK);
    expect(&m[1], "draining", "stops");
    end(m, 2);
}

TEST(a_node_with_another_store_is_excluded)
{
    struct member m[2];
    mesh_test_begin(0);
    start(&m[0], "a@test", NULL, 16);
    start(&m[1], "b@test", NULL, 16);
    expect(&m[0], "serving", "");
    expect(&m[1], "excluded", "capability lab, because its store");
    assert_int_equal(mesh_unregister_capabilities(m[1].node, &(const char *){"lab"}, 1), MESH_OK);
    expect(&m[1], "serving", "");
    end(m, 2);
}

TEST(a_node_with_another_shard_count_is_excluded)
{
    struct member m[2];
    mesh_test_begin(0);
    start(&m[0], "a@test", NULL, 16);
    start(&m[1], "b@test", &m[0], 32);
    expect(&m[0], "serving", "");
    expect(&m[1], "excluded", "shard count");
    assert_int_equal(mesh_unregister_capabilities(m[0].node, &(const char *){"lab"}, 1), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    expect(&m[1], "serving", "");
    end(m, 2);
}

TEST(a_database_is_unproven_while_no_peer_answers)
{
    struct member m[2];
    mesh_test_begin(0);
    start(&m[0], "a@test", NULL, 16);
    join(&m[1], "b@test", &m[0]);
    world_pause(world_here(__func__), m[0].node, true);
    serve(&m[1], 16);
    expect(&m[1], "store_unproven", "not proven");
    world_pause(world_here(__func__), m[0].node, false);
    mesh_test_advance(SETTLE_MS);
    expect(&m[0], "serving", "");
    expect(&m[1], "serving", "");
    end(m, 2);
}

TEST(an_idle_database_is_probed_once_a_second)
{
    struct member a;
    mesh_test_begin(0);
    start(&a, "a@test", NULL, 16);
    const uint32_t loads = a.fake.loads;
    fake_set(&a.fake, &a.fake.load_fails, 2);
    expect(&a, "serving", "");
    for (int i = 0; i < 20; i++) {
        mesh_test_advance(90);
        expect(&a, "store_unreachable", "unreadable");
    }
    assert_int_equal(a.fake.loads, loads + 2);
    /* Any successful load makes the node healthy again. */
    assert_string_equal(mesh_test_call(a.node, "lab", "Echo", "x", "1"), "1");
    expect(&a, "serving", "");
    end(&a, 1);
}
