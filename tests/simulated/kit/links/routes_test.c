/* Tests that a caller keeps its cached routes while the cluster is steady, and follows every change of a holder. */
#include "simulated/kit/diary.h"

#include <stdio.h>
#include <string.h>

#include <mesh.h>

#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"

enum { IDS = 32, SETTLE_MS = 15000, IDLE_MS = 30000 };

static mesh_node *start(const char *name, bool serves)
{
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
    if (serves)
        diary_register(node);
    return node;
}

/* Calls every id, and returns how many of them the named node has answered. No call may take a detour. */
static int count_answers(mesh_node *client, const char *name)
{
    int count = 0;
    struct membership_stats before, after;
    membership_read_stats(client->membership, &before);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", i);
        assert_string_equal(ask(client, id, ":hello", 1000), ":hello");
        count += strcmp(answered_by()->node, name) == 0;
    }
    membership_read_stats(client->membership, &after);
    assert_int_equal(after.sent - before.sent, IDS);
    read_diary();
    return count;
}

/* Lets the cluster settle, and then idle with warm routes, which must last. */
static int count_steady_answers(mesh_node *client, const char *name)
{
    struct membership *m = client->membership;
    mesh_test_advance(SETTLE_MS);
    const int count = count_answers(client, name);
    mesh_test_advance(SETTLE_MS); /* the recalls of those calls end */
    assert_int_equal(count_answers(client, name), count);
    const uint64_t generation = m->routes.generation, runs = m->runner.runs;
    mesh_test_advance(IDLE_MS);
    assert_true(m->runner.runs > runs);
    assert_int_equal(m->routes.generation, generation);
    assert_int_equal(count_answers(client, name), count);
    return count;
}

TEST(routes_follow_a_move_a_death_and_a_reconnect)
{
    mesh_test_begin(1);
    mesh_node *a = start("a@test", true), *client = start("client@test", false);
    assert_int_equal(count_steady_answers(client, "a@test"), IDS);

    mesh_node *b = start("b@test", true);
    const int at_b = count_steady_answers(client, "b@test");
    assert_in_range(at_b, 1, IDS - 1);

    mesh_test_cut(b, a);
    mesh_test_cut(b, client);
    assert_int_equal(count_steady_answers(client, "a@test"), IDS);
    mesh_test_heal();
    assert_int_equal(count_steady_answers(client, "b@test"), at_b);

    mesh_test_crash(b);
    assert_int_equal(count_steady_answers(client, "a@test"), IDS);

    start("c@test", true);
    assert_in_range(count_steady_answers(client, "c@test"), 1, IDS - 1);
    assert_int_equal(mesh_drain(a, SETTLE_MS), MESH_OK);
    assert_int_equal(count_steady_answers(client, "c@test"), IDS);
    mesh_test_end();
}
