/* Tests of topics and groups on four simulated nodes: which processes receive a message, and how many copies cross each
 * link. tests/system/beam/groups_beam_test.c covers BEAM nodes. */
#include "net/groups/groups_state.h"

#include <mesh_test.h>

#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/rounds.h"

enum { NODES = 4, LINKED_MS = 6000 };

static mesh_node *nodes[NODES];
static int heard[NODES], crossed, last;

/* ---- Listeners ---- */

/* Executes one of the commands {:hear, Topic}, {:ignore, Topic}, {:join, Group}, {:leave, Group} and {:say, Topic,
 * N}. */
static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes topic;
    mesh_term group;
    int n;
    (void)state;
    if (mesh_match(message, "{:hear, ~b}", &topic) == MESH_OK)
        return mesh_subscribe(self, topic);
    if (mesh_match(message, "{:ignore, ~b}", &topic) == MESH_OK)
        return mesh_unsubscribe(self, topic);
    if (mesh_match(message, "{:join, ~t}", &group) == MESH_OK)
        return mesh_group_join(self, NULL, group);
    if (mesh_match(message, "{:leave, ~t}", &group) == MESH_OK)
        return mesh_group_leave(self, NULL, group);
    if (mesh_match(message, "{:say, ~b, ~i}", &topic, &n) == MESH_OK)
        return mesh_publishf(mesh_process_node(self), topic, "~i", n);
    return mesh_stop(self, (mesh_term){0});
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    for (int i = 0; i < NODES; i++)
        heard[i] += mesh_process_node(self) == nodes[i];
    if (mesh_match(message, "~i", &last) != MESH_OK)
        last = -1;
    return MESH_OK;
}

static const mesh_module listener = {.size = sizeof listener,
                                     .name = "Listener",
                                     .handle_cast = handle_cast,
                                     .handle_info = handle_info,
                                     .idle_timeout_ms = 10000};

static void ask(mesh_node *node, const char *id, const char *what)
{
    mesh_buf message;
    mesh_request request = {.module = "Listener", .capability = "listeners", .id = mesh_str(id)};
    parse_new(&message, what);
    request.payload = mesh_buf_term(&message);
    assert_int_equal(mesh_cast(node, &request), MESH_OK);
    mesh_buf_fini(&message);
}

/* ---- Nodes ---- */

/* The original transport. One copy serves all nodes, since their transports differ only in their contexts. */
static struct groups_transport line;

/* Counts the published messages that cross a link, and sends them on. */
static int count_crossings(void *context, mesh_bytes peer, const struct control *c, uint64_t sender)
{
    crossed += mesh_match(c->message, "{:forward_to_local, _, _, _}") == MESH_OK;
    return line.send(context, peer, c, sender);
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(1);
    for (int i = 0; i < NODES; i++) {
        char name[16];
        snprintf(name, sizeof name, "%c@test", 'a' + i);
        nodes[i] = new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
        line.send = nodes[i]->groups->transport.send;
        nodes[i]->groups->transport.send = count_crossings;
        serve_module(nodes[i], &listener, "listeners");
    }
    mesh_test_advance(LINKED_MS);
    memset(heard, 0, sizeof heard);
    crossed = 0;
    return 0;
}

FIXTURE(set_up, end_test_kit)

static int heard_by_all(void)
{
    int sum = 0;
    for (int i = 0; i < NODES; i++)
        sum += heard[i];
    return sum;
}

/* ---- Tests ---- */

TEST(a_published_message_crosses_to_each_node_once)
{
    char id[16];
    /* Even in the test's short form, each node has more subscribers than it notifies in one batch. */
    const int subscribers = NODES * rounds_of(600, 25000);
    for (int i = 0; i < subscribers; i++) {
        snprintf(id, sizeof id, "%d", i);
        ask(nodes[0], id, "{:hear, \"prices\"}");
        if (i % 1000 == 0) /* The number of casts in transit is limited. */
            mesh_test_settle();
    }
    ask(nodes[0], "other", "{:hear, \"weather\"}");
    mesh_test_settle();
    assert_int_equal(mesh_publishf(nodes[1], mesh_str("prices"), "~i", 1), MESH_OK);
    mesh_test_settle();
    assert_int_equal(heard_by_all(), subscribers);
    for (int i = 0; i < NODES; i++)
        assert_true(heard[i] > 0);
    assert_int_equal(crossed, NODES - 1);
    for (int i = 2; i <= 10; i++)
        assert_int_equal(mesh_publishf(nodes[1], mesh_str("prices"), "~i", i), MESH_OK);
    mesh_test_settle();
    assert_int_equal(heard_by_all(), 10 * subscribers);
    assert_int_equal(last, 10); /* The messages have arrived in order. */
    assert_int_equal(crossed, 10 * (NODES - 1));
}

TEST(a_subscription_lasts_as_long_as_its_process)
{
    ask(nodes[0], "x", "{:hear, \"t\"}");
    ask(nodes[0], "x", "{:hear, \"t\"}"); /* A second subscription has no effect. */
    mesh_test_advance(60000);             /* A subscriber is not passivated. */
    ask(nodes[0], "y", "{:say, \"t\", 5}");
    mesh_test_settle();
    assert_int_equal(heard_by_all(), 1);
    assert_int_equal(last, 5);
    ask(nodes[0], "x", "{:ignore, \"t\"}");
    ask(nodes[0], "x", "{:ignore, \"t\"}");
    mesh_test_settle();
    ask(nodes[0], "y", "{:say, \"t\", 6}");
    mesh_test_settle();
    assert_int_equal(heard_by_all(), 1);
    mesh_test_advance(60000); /* Without its subscription, the process is passivated. */
    uint64_t processes = 0;
    for (int i = 0; i < NODES; i++) {
        processes += stats_of(nodes[i]).processes;
    }
    assert_int_equal(processes, 0);
    ask(nodes[0], "x", "{:hear, \"t\"}");
    ask(nodes[0], "x", ":stop");
    mesh_test_settle();
    ask(nodes[0], "y", "{:say, \"t\", 7}");
    mesh_test_settle();
    assert_int_equal(heard_by_all(), 1);
}

static size_t members(const mesh_node *node, const char *group)
{
    mesh_buf term;
    size_t count = 0;
    mesh_pid pids[2];
    parse_new(&term, group);
    assert_int_equal(mesh_group_members((mesh_node *)node, NULL, mesh_buf_term(&term), pids, 2, &count), MESH_OK);
    mesh_buf_fini(&term);
    return count;
}

TEST(groups_are_known_on_all_nodes)
{
    char id[8];
    for (int i = 0; i < 8; i++) {
        snprintf(id, sizeof id, "%d", i);
        ask(nodes[0], id, "{:join, {:room, 1}}");
    }
    mesh_test_settle();
    /* This also holds on a node that has never asked about the group before. */
    for (int i = 0; i < NODES; i++)
        assert_int_equal(members(nodes[i], "{:room, 1}"), 8);
    mesh_buf room;
    mesh_buf_init(&room);
    assert_int_equal(mesh_parse("{:room, 1}", 10, &room, NULL), MESH_OK);
    assert_int_equal(mesh_group_send(nodes[3], NULL, mesh_buf_term(&room), (mesh_term){0}), MESH_OK);
    mesh_buf_fini(&room);
    mesh_test_settle();
    assert_int_equal(heard_by_all(), 8);
    ask(nodes[0], "3", "{:leave, {:room, 1}}");
    mesh_test_settle();
    assert_int_equal(members(nodes[0], "{:room, 1}"), 7);
    ask(nodes[0], "3", "{:join, {:room, 1}}");
    mesh_test_settle();
    assert_true(heard[3] > 0);
    mesh_test_crash(nodes[3]);
    mesh_test_settle();
    assert_int_equal(members(nodes[0], "{:room, 1}"), 8 - heard[3]);
    assert_int_equal(members(nodes[1], "{:room, 1}"), 8 - heard[3]);
}

TEST(an_evicted_scope_learns_its_members_again)
{
    const mesh_term group = {.data = (const uint8_t *)"w\1g", .len = 3};
    char scope[16];
    size_t count;
    assert_int_equal(mesh_unregister_capabilities(nodes[0], (const char *[]){"listeners"}, 1), MESH_OK);
    ask(nodes[0], "a", "{:join, :g}");
    mesh_test_settle();
    assert_int_equal(members(nodes[0], ":g"), 1);
    for (int i = 0; i < GROUPS_SCOPES_MAX; i++) {
        snprintf(scope, sizeof scope, "scope_%d", i);
        assert_int_equal(mesh_group_members(nodes[0], scope, group, NULL, 0, &count), MESH_OK);
    }
    assert_int_equal(times_reached(nodes[0], "scopes"), 1);
    assert_true(nodes[1]->groups->scope_count <= 1); /* A peer's queries create no scope on this node. */
    ask(nodes[0], "b", "{:join, :g}");
    mesh_test_settle();
    assert_int_equal(members(nodes[0], ":g"), 2);
    ask(nodes[0], "a", "{:leave, :g}");
    mesh_test_settle();
    assert_int_equal(members(nodes[0], ":g"), 1);
    record_recovery("scopes");
}

TEST(invalid_arguments_are_rejected)
{
    size_t count;
    mesh_buf group;
    char topic[MESH_TOPIC_MAX + 1] = "";
    assert_int_equal(mesh_subscribe(NULL, mesh_str("t")), MESH_EINVAL);
    assert_int_equal(mesh_publish(NULL, mesh_str("t"), (mesh_term){0}), MESH_EINVAL);
    assert_int_equal(mesh_publish(nodes[0], (mesh_bytes){topic, sizeof topic}, (mesh_term){0}), MESH_EINVAL);
    assert_int_equal(mesh_publish(nodes[0], (mesh_bytes){topic, MESH_TOPIC_MAX}, (mesh_term){0}), MESH_OK);
    assert_int_equal(mesh_publish(nodes[0], mesh_str("t"), (mesh_term){(const uint8_t *)"?", 1, NULL}), MESH_EBADTERM);
    assert_int_equal(mesh_group_members(nodes[0], NULL, (mesh_term){0}, NULL, 0, &count), MESH_EINVAL);
    mesh_buf_init(&group);
    assert_int_equal(mesh_parse(":g", 2, &group, NULL), MESH_OK);
    assert_int_equal(mesh_group_members(nodes[0], "", mesh_buf_term(&group), NULL, 0, &count), MESH_EBADNAME);
    assert_int_equal(mesh_group_members(nodes[0], NULL, mesh_buf_term(&group), NULL, 1, &count), MESH_EINVAL);
    mesh_buf_fini(&group);
}
