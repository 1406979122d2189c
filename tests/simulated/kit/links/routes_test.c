/* Tests that a caller keeps its cached routes while the cluster is steady, and follows every change of a holder. */
#include "simulated/kit/diary.h"

#include <stdio.h>
#include <string.h>

#include <mesh.h>

#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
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

/* Lets the cluster settle, and checks that the client's cached routes survive an idle period. Returns the result of
 * count_answers. */
static int count_steady_answers(mesh_node *client, const char *name)
{
    struct membership *m = client->membership;
    mesh_test_advance(SETTLE_MS);
    const int count = count_answers(client, name);
    mesh_test_advance(SETTLE_MS); /* The recalls that those calls have caused end meanwhile. */
    assert_int_equal(count_answers(client, name), count);
    const uint64_t generation = m->route_cache.generation, runs = m->runner.runs;
    mesh_test_advance(IDLE_MS);
    assert_true(m->runner.runs > runs);
    assert_int_equal(m->route_cache.generation, generation);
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

TEST(routes_stay_in_use_while_a_tick_waits_for_its_turn)
{
    mesh_test_begin(1);
    (void)start("a@test", true);
    mesh_node *client = start("client@test", false);
    struct membership *m = client->membership;
    assert_int_equal(count_steady_answers(client, "a@test"), IDS);
    const uint64_t before = route_cache_state(&m->route_cache);
    m->runner.tick.ring(NULL, &m->runner.tick);
    assert_true(before != 0 && route_cache_state(&m->route_cache) == before);
    assert_int_equal(count_answers(client, "a@test"), IDS);
    assert_false(m->runner.is_due);
    mesh_test_end();
}

struct tally {
    int calls, at_home;
};

/* Calls every id from a worker, which remembers whether its last call has left the node. */
static int call_all(mesh_node *node, void *arg)
{
    struct tally *tally = arg;
    for (int i = 0; i < IDS; i++) {
        char id[16];
        mesh_result result;
        snprintf(id, sizeof id, "id%d", i);
        const mesh_request to = {.capability = "wide", .module = "Echo", .id = mesh_str(id)};
        if (mesh_callf(node, &to, &result, ":hello") == MESH_OK) {
            tally->calls++;
            tally->at_home += strcmp(result.pid.node, mesh_node_name(node)) == 0;
        }
        mesh_result_release(&result);
    }
    return MESH_OK;
}

static int count_at_home(mesh_node *node)
{
    struct tally tally = {0};
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(mesh_spawn(node, call_all, &tally, NULL), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(tally.calls, IDS);
    return tally.at_home;
}

TEST(a_worker_that_calls_other_nodes_still_finds_the_shards_of_its_own)
{
    static const mesh_module echo = {.size = sizeof echo, .name = "Echo", .handle_call = reply_with_message};
    mesh_test_begin(1);
    mesh_node *a = start("a@test", false), *b = start("b@test", false);
    serve_module(a, &echo, "wide");
    serve_module(b, &echo, "wide");
    const int at_a = count_at_home(a);
    assert_in_range(at_a, 1, IDS - 1);
    assert_int_equal(count_at_home(b), IDS - at_a);
    assert_int_equal(count_at_home(a), at_a);
    assert_int_equal(mesh_drain(b, SETTLE_MS), MESH_OK);
    assert_int_equal(count_at_home(a), IDS);
    assert_int_equal(count_at_home(b), 0);
    mesh_test_end();
}
