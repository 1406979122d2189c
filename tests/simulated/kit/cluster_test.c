/* Tests of the test kit's simulated cluster: routing, delays, cuts, broken links and crashes. */
#include "simulated/kit/diary.h"

#include <stdio.h>
#include <string.h>

#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "support/fixtures/setup.h"

enum { NODES = 3, MOVED_MS = 6000 /* the time until each node has its share of the shards */ };

static mesh_node *nodes[NODES];

static mesh_node *start(int number)
{
    char name[16];
    snprintf(name, sizeof name, "%c@test", 'a' + number);
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
    diary_register(node);
    return node;
}

static void begin(uint64_t seed)
{
    mesh_test_begin(seed);
    for (int i = 0; i < NODES; i++)
        nodes[i] = start(i);
    mesh_test_advance(MOVED_MS);
}

static int set_up(void **state)
{
    (void)state;
    begin(0);
    return 0;
}

FIXTURE(set_up, diary_end)

/* Returns an id that the ring assigns to the node. */
static const char *id_on(const mesh_node *node)
{
    static char ids[NODES][16];
    char owner[MESH_NAME_SIZE];
    char *id = ids[node == nodes[0] ? 0 : node == nodes[1] ? 1 : 2];
    for (int i = 0;; i++) {
        snprintf(id, sizeof ids[0], "%d", i);
        assert_int_equal(mesh_owner_node(nodes[0], mesh_shard_for(mesh_str(id)), "diary", owner, sizeof owner),
                         MESH_OK);
        if (strcmp(owner, mesh_node_name(node)) == 0)
            return id;
    }
}

TEST(calls_go_to_where_the_process_is)
{
    for (int i = 0; i < NODES; i++) {
        const char *id = id_on(nodes[i]);
        for (int k = 0; k < NODES; k++)
            assert_string_equal(ask(nodes[k], id, ":hello", 0), ":hello");
    }
}

TEST(a_message_is_delayed_by_its_path)
{
    const char *id = id_on(nodes[1]);
    const uint64_t began = mesh_test_now_ms();
    mesh_test_delay(nodes[0], nodes[1], 200);
    mesh_test_delay(nodes[1], nodes[0], 30);
    assert_string_equal(ask(nodes[0], id, ":hello", 0), ":hello");
    assert_int_equal(mesh_test_now_ms(), began + 230);
    assert_string_equal(ask(nodes[0], id, ":hello", 100), "MESH_ETIMEOUT");
    assert_string_equal(ask(nodes[2], id, ":hello", 100), ":hello");
}

TEST(messages_in_flight_are_lost_with_the_link)
{
    const char *id = id_on(nodes[1]);
    mesh_test_delay(nodes[0], nodes[1], 200);
    tell(nodes[0], id, ":lost");
    mesh_test_advance(100);
    mesh_test_break(nodes[0], nodes[1]);
    mesh_test_advance(1000);
    expect_diary("");
    assert_string_equal(ask(nodes[0], id, ":hello", 0), ":hello"); /* This call uses a new link. */
}

TEST(a_node_that_stops_hands_its_processes_over)
{
    const char *id = id_on(nodes[2]);
    assert_string_equal(ask(nodes[0], id, ":hello", 0), ":hello");
    assert_int_equal(mesh_node_stop(nodes[2]), MESH_OK);
    read_diary();
    assert_string_equal(ask(nodes[0], id, ":hello", 0), ":hello");
    assert_non_null(strstr(read_diary(), "restored 1"));
}

/* A call that arrives too late for a leaving process is forwarded to its new node. The stop waits for that call,
 * however long it takes there. */
TEST(a_stopping_node_waits_for_forwarded_requests)
{
    char first[64], late[96];
    const char *id = id_on(nodes[2]), *here = id_on(nodes[0]), *silent = id_on(nodes[1]);
    snprintf(first, sizeof first, "{:ask, \"%s\", :silence, 500}", silent);
    snprintf(late, sizeof late, "{:after, 100, {:ask, \"%s\", {:ask, \"%s\", :silence, 1000}}}", id, silent);
    tell(nodes[0], here, late);
    tell(nodes[0], id, first);
    mesh_test_settle();
    assert_int_equal(mesh_node_stop(nodes[2]), MESH_OK);
    mesh_test_advance(2000);
    const char *diary = read_diary();
    assert_non_null(strstr(diary, "restored 1"));
    assert_null(strstr(diary, "MESH_ESTOPPING"));
    snprintf(late, sizeof late, "%s@%d {:ask", here, MOVED_MS + 1500);
    assert_non_null(strstr(diary, late)); /* The caller has received its answer. */
}

/* Calls a process, and returns the name of the node on which it has answered. */
static const char *who_answers(mesh_node *node, const char *id)
{
    assert_string_equal(ask(node, id, ":hello", 0), ":hello");
    return answered_by()->node;
}

TEST(both_sides_of_a_cut_serve_and_one_process_survives)
{
    const char *id = id_on(nodes[2]);
    assert_string_equal(who_answers(nodes[0], id), "c@test");
    const uint64_t cut_ms = mesh_test_now_ms();
    mesh_test_cut(nodes[0], nodes[2]);
    mesh_test_cut(nodes[1], nodes[2]);
    assert_string_equal(ask(nodes[0], id, ":hello", 0), "MESH_ELOST");
    assert_int_equal(mesh_test_now_ms(), cut_ms + 3000);
    assert_string_not_equal(who_answers(nodes[0], id), "c@test");
    assert_string_equal(who_answers(nodes[2], id), "c@test");
    mesh_test_heal();
    mesh_test_advance(MOVED_MS);
    assert_string_equal(who_answers(nodes[0], id), "c@test");
    assert_string_equal(who_answers(nodes[2], id), "c@test");
}

TEST(a_cut_in_one_direction_ends_the_link_too)
{
    const char *id = id_on(nodes[1]);
    const uint64_t cut_ms = mesh_test_now_ms();
    mesh_test_cut_one_way(nodes[1], nodes[0]);
    /* The request arrives, but its reply does not. */
    assert_string_equal(ask(nodes[0], id, ":hello", 0), "MESH_ELOST");
    assert_int_equal(mesh_test_now_ms(), cut_ms + 3000);
    assert_non_null(strstr(read_diary(), ":hello"));
}

TEST(a_link_dropped_by_one_side_ends_on_the_other)
{
    const char *id = id_on(nodes[1]);
    mesh_test_cut_one_way(nodes[1], nodes[0]);
    mesh_test_advance(2000);
    mesh_test_cut_one_way(nodes[0], nodes[1]);
    mesh_test_advance(2000); /* The first node's link has now timed out, but the second node's has not. */
    mesh_test_heal();
    mesh_test_advance(MOVED_MS);
    assert_string_equal(who_answers(nodes[0], id), "b@test");
    assert_string_equal(who_answers(nodes[1], id), "b@test");
}

TEST(a_cut_that_is_healed_in_time_only_delays)
{
    const char *id = id_on(nodes[1]);
    mesh_test_cut(nodes[0], nodes[1]);
    tell(nodes[0], id, ":late");
    mesh_test_advance(2000);
    expect_diary("");
    mesh_test_heal();
    mesh_test_settle();
    assert_non_null(strstr(read_diary(), ":late"));
}

TEST(a_pid_is_reached_wherever_it_is)
{
    assert_string_equal(who_answers(nodes[0], id_on(nodes[1])), "b@test");
    const mesh_pid pid = *answered_by();
    read_diary();
    write_to(nodes[0], &pid, ":by_pid");
    mesh_test_settle();
    assert_non_null(strstr(read_diary(), ":by_pid"));
    mesh_test_cut(nodes[0], nodes[1]);
    mesh_test_advance(3000);
    write_to(nodes[0], &pid, ":lost"); /* The send needs a new link, which the cut prevents. */
    mesh_test_settle();
    mesh_test_heal();
    mesh_test_settle();
    write_to(nodes[0], &pid, ":again");
    mesh_test_settle();
    const char *diary = read_diary();
    assert_null(strstr(diary, ":lost"));
    assert_non_null(strstr(diary, ":again"));
}

TEST(peers_take_over_from_a_crashed_node)
{
    char watch[64];
    const char *id = id_on(nodes[2]), *watcher = id_on(nodes[0]);
    snprintf(watch, sizeof watch, "{:watch, \"%s\"}", id);
    assert_string_equal(ask(nodes[0], watcher, watch, 0), watch);
    mesh_test_crash(nodes[2]);
    read_diary();
    assert_string_not_equal(who_answers(nodes[0], id), "c@test");
    const char *diary = read_diary();
    assert_non_null(strstr(diary, "DOWN :noconnection"));
    assert_null(strstr(diary, "restored")); /* The crashed node has left no snapshot. */

    nodes[2] = start(2);
    mesh_test_advance(MOVED_MS);
    assert_string_equal(who_answers(nodes[0], id), "c@test");
}

/* ---- Partial partitions ---- */

static mesh_node *start_client(int number)
{
    char name[32];
    snprintf(name, sizeof name, "client%d@test", number);
    return new_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
}

static void assert_all_answer(mesh_node *node)
{
    for (char id[] = "a"; id[0] <= 'z'; id[0]++)
        assert_string_equal(ask(node, id, ":hello", 100), ":hello");
    read_diary();
}

/* Only the bridge gets a link to the client, which leaves before the others have asked for the bridge's list. */
TEST(a_bridge_still_forwards_after_a_short_visit)
{
    mesh_node *client = start_client(0);
    mesh_test_cut(nodes[0], nodes[1]);
    mesh_test_advance(2 * (uint64_t)MOVED_MS);
    assert_all_answer(nodes[0]);
    /* Unlike mesh_test_join, this does not run the steps that create the client's links. */
    assert_true(wires_join(world_wires(world_here(__func__)), client));
    mesh_test_cut(client, nodes[0]);
    mesh_test_cut(client, nodes[1]);
    mesh_test_advance(80);
    mesh_test_crash(client);
    mesh_test_advance(MOVED_MS);
    assert_all_answer(nodes[0]);
}

TEST(new_links_do_not_prolong_the_wait_for_an_unreachable_node)
{
    mesh_node *client = start_client(0);
    mesh_test_join(client);
    mesh_test_cut(nodes[0], client);
    mesh_test_advance(2 * (uint64_t)MOVED_MS);
    mesh_test_crash(nodes[2]);
    for (int i = 1; i <= 3; i++) {
        mesh_test_join(start_client(i));
        mesh_test_advance(2000);
    }
    assert_all_answer(nodes[1]);
}

/* ---- Random faults ---- */

/* Plays faults and messages in an order that the seed determines, and copies the resulting diary to `diary`. */
static void play(uint64_t seed, char *diary, size_t size)
{
    uint64_t random = seed;
    begin(seed);
    for (int turn = 0; turn < 30; turn++) {
        char id[8];
        random = random * 6364136223846793005U + 1442695040888963407U;
        mesh_node *a = nodes[(random >> 33) % NODES], *b = nodes[((random >> 33) + 1 + (random >> 40) % 2) % NODES];
        snprintf(id, sizeof id, "p%d", (int)(random >> 45) % 6);
        switch ((random >> 50) % 8) {
        case 0:
            mesh_test_break(a, b);
            break;
        case 1:
            mesh_test_cut(a, b);
            break;
        case 2:
            mesh_test_heal();
            break;
        case 3:
            mesh_test_delay(a, b, (uint32_t)(random >> 55) % 100);
            break;
        default:
            tell(a, id, ":hello");
            break;
        }
        mesh_test_advance((random >> 35) % 300);
    }
    mesh_test_heal();
    mesh_test_advance(MOVED_MS);
    snprintf(diary, size, "%s", read_diary());
    for (int i = 0; i < 6; i++) {
        char id[8], first[MESH_NAME_SIZE];
        snprintf(id, sizeof id, "p%d", i);
        snprintf(first, sizeof first, "%s", who_answers(nodes[0], id));
        for (int k = 1; k < NODES; k++)
            assert_string_equal(who_answers(nodes[k], id), first);
    }
    mesh_test_end();
    read_diary();
}

TEST_WITH(a_seed_always_gives_the_same_events, NULL, NULL)
{
    static char first[16384], again[16384];
    for (uint64_t seed = 1; seed <= 5; seed++) {
        play(seed, first, sizeof first);
        play(seed, again, sizeof again);
        assert_string_equal(first, again);
    }
}

static void restart_and_reach_a_peer(void)
{
    mesh_names *names;
    (void)mesh_node_stop(nodes[1]); /* Behind a cut, the stop may report a loss. */
    nodes[1] = start(1);
    assert_int_equal(mesh_nodes_for(nodes[1], "diary", &names), MESH_OK);
    assert_int_equal(names->count, NODES);
    mesh_names_free(names);
}

TEST(a_restarted_node_is_linked_although_its_last_link_was_delayed_or_cut)
{
    mesh_test_delay(nodes[1], nodes[0], 5);
    restart_and_reach_a_peer();
    mesh_test_cut_one_way(nodes[1], nodes[0]);
    restart_and_reach_a_peer();
}
