/* Tests that the latest state of each process survives the healing of a partition. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/routing/shard.h"
#include "base/placement/phash2.h"
#include "cluster/shards/state.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"

enum { CUT_MS = 5000, MOVED_MS = 6000, SLOW_MS = 2000, IDS = 30 };

static int count(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *n = state, more;
    int rc = mesh_match(message, "~i", &more);
    (void)self;
    if (rc != MESH_OK)
        return rc;
    *n += more;
    mesh_buf reply;
    mesh_buf_init(&reply);
    mesh_build(&reply, "~i", *n);
    rc = mesh_reply(from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    return rc;
}

/* Merges two conflicting states by adding them up, instead of keeping the later one. */
static int conflict(mesh_process *self, void *state, mesh_term other)
{
    int64_t n;
    (void)self;
    int rc = mesh_match(other, "~i", &n);
    *(int64_t *)state += rc == MESH_OK ? n : 0;
    return rc;
}

static const mesh_module counter = {.size = sizeof counter,
                                    .name = "Counter",
                                    .state_size = sizeof(int64_t),
                                    .handle_call = count,
                                    .snapshot = snapshot_int64,
                                    .restore = restore_int64};

static mesh_node *nodes[2];
static const mesh_store *store;
static int logged;

static void note_log(void *context, const mesh_log_event *event)
{
    (void)context;
    logged += strcmp(event->message, "conflicting process states; keeping the later change") == 0;
}

static mesh_node *join(const char *name, const mesh_module *module)
{
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log = note_log, .store = store});
    assert_int_equal(mesh_register_module(node, module), MESH_OK);
    return node;
}

static void serve(mesh_node *node, uint32_t shards)
{
    serve_shards(node, "math", shards);
}

static mesh_node *start(const char *name, const mesh_module *module)
{
    mesh_node *node = join(name, module);
    serve(node, MESH_DEFAULT_SHARDS);
    return node;
}

static void begin(const mesh_module *module)
{
    mesh_test_begin(0);
    nodes[0] = start("a@test", module);
    nodes[1] = start("b@test", module);
    mesh_test_advance(MOVED_MS);
    logged = 0;
}

static int64_t add(mesh_node *node, int id, int more)
{
    char name[16];
    int64_t n = -1;
    mesh_buf message;
    mesh_result result = {0};
    snprintf(name, sizeof name, "id%d", id);
    mesh_buf_init(&message);
    mesh_build(&message, "~i", more);
    const mesh_request request = {
        .module = "Counter", .capability = "math", .id = mesh_str(name), .payload = mesh_buf_term(&message)};
    assert_int_equal(mesh_call(node, &request, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &n), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return n;
}

static void cut(void)
{
    mesh_test_cut(nodes[0], nodes[1]);
    mesh_test_advance(CUT_MS);
}

static void heal(void)
{
    mesh_test_heal();
    mesh_test_advance(MOVED_MS);
}

/* One side counts all ids up to 5, regardless of which node held them before the cut. */
TEST(a_change_on_one_side_survives)
{
    for (int side = 0; side < 2; side++) {
        begin(&counter);
        cut();
        for (int id = 0; id < IDS; id++)
            for (int i = 1; i <= 5; i++)
                assert_int_equal(add(nodes[side], id, 1), i);
        heal();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[id % 2], id, 1), 6);
        assert_int_equal(logged, 0);
        mesh_test_end();
    }
}

/* A passivated state counts like that of a running process. A read of a newly started process on the other side does
 * not count as a later change. */
TEST(a_read_is_not_a_change)
{
    for (int side = 0; side < 2; side++) {
        begin(&counter);
        cut();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[side], id, 5), 5);
        assert_int_equal(mesh_passivate(nodes[side], "math", 0, NULL), MESH_OK);
        mesh_test_advance(1000);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[1 - side], id, 0), 0);
        heal();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[id % 2], id, 1), 6);
        assert_int_equal(logged, 0);
        mesh_test_end();
    }
}

/* Node c calls while the slow link between a and b carries the states of the shards that both have held. */
TEST(a_call_from_a_third_node_waits_for_the_later_state)
{
    enum { DELAY_MS = 200 };
    for (int side = 0; side < 2; side++) {
        begin(&counter);
        mesh_node *third = start("c@test", &counter);
        mesh_test_advance(MOVED_MS);
        mesh_test_cut(nodes[0], third);
        cut();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[1 - side], id, 1), 1);
        mesh_test_advance(SLOW_MS);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[side], id, 1000), 1000);
        mesh_test_heal();
        mesh_test_delay(nodes[0], nodes[1], DELAY_MS);
        mesh_test_delay(nodes[1], nodes[0], DELAY_MS);
        mesh_test_advance(DELAY_MS * 3 / 2);
        for (int id = 0; id < IDS; id++) {
            char name[16];
            snprintf(name, sizeof name, "id%d", id);
            const mesh_request to = {
                .module = "Counter", .capability = "math", .id = mesh_str(name), .payload = mesh_constant("1")};
            assert_int_equal(mesh_call_async(third, &to, ignore_result, NULL), MESH_OK);
        }
        mesh_test_advance(MOVED_MS);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(third, id, 0), 1001);
        mesh_test_end();
    }
}

/* Adds 1 to each counter, without waiting: by a cast for odd ids, and by a call for the others. */
static void send_increments(mesh_node *node)
{
    for (int id = 0; id < IDS; id++) {
        char name[16];
        snprintf(name, sizeof name, "id%d", id);
        const mesh_request to = {
            .module = "Counter", .capability = "math", .id = mesh_str(name), .payload = mesh_constant("1")};
        assert_int_equal(id % 2 ? mesh_cast(node, &to) : mesh_call_async(node, &to, ignore_result, NULL), MESH_OK);
    }
}

/* A partition of the nodes a, b, c and so on into two sides. Side a has stale counters, and side b has added 1,000 to
 * each. */
struct split {
    mesh_node *all[5];
    int count;
    /* Each node's side, 'a' or 'b'. A node with 'n' is new, and joins side b during the partition. */
    const char *sides;
};

static void split_cut(const struct split *s, bool spares_a_and_c)
{
    for (int i = 0; i < s->count; i++)
        for (int j = 0; j < s->count; j++)
            if (s->sides[i] == 'a' && s->sides[j] != 'a' && s->all[j] != NULL && !(spares_a_and_c && i == 0 && j == 2))
                mesh_test_cut(s->all[i], s->all[j]);
}

static struct split split_begin(const char *sides, bool c_serves)
{
    static const char *const names[] = {"a@test", "b@test", "c@test", "d@test", "e@test"};
    static mesh_module module;
    struct split s = {.count = (int)strlen(sides), .sides = sides};
    module = counter;
    module.handle_cast = increment_int64;
    mesh_test_begin(0);
    for (int i = 0; i < s.count; i++)
        if (sides[i] != 'n')
            s.all[i] = i != 2 || c_serves ? start(names[i], &module) : join(names[i], &module);
    mesh_test_advance(MOVED_MS);
    split_cut(&s, false);
    mesh_test_advance(CUT_MS);
    if (sides[1] == 'n') {
        s.all[1] = new_node((mesh_node_options){.name = names[1], .log = note_log});
        assert_true(wires_join(world_wires(world_here(__func__)), s.all[1]));
        split_cut(&s, false);
        mesh_test_settle();
        assert_int_equal(mesh_register_module(s.all[1], &module), MESH_OK);
        serve(s.all[1], MESH_DEFAULT_SHARDS);
        mesh_test_advance(MOVED_MS);
    }
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(s.all[0], id, 1), 1);
    mesh_test_advance(SLOW_MS);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(s.all[1], id, 1000), 1000);
    mesh_test_advance(SLOW_MS);
    return s;
}

static void split_link_a_and_c(const struct split *s)
{
    mesh_test_heal();
    split_cut(s, true);
    mesh_test_advance(1);
}

static void split_end(const struct split *s, int64_t expected)
{
    heal();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(s->all[id % s->count], id, 0), expected);
    mesh_test_end();
}

/* The link between the nodes a and c returns a second before the others. Meanwhile, requests are made on a, b and c. */
TEST(requests_wait_until_the_two_holders_have_met)
{
    static const struct {
        const char *sides;
        bool c_serves;
    } cases[] = {{"abb", true}, {"abb", false}, {"anb", true}, {"abbab", true}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct split s = split_begin(cases[i].sides, cases[i].c_serves);
        split_link_a_and_c(&s);
        for (int from = 0; from < 3; from++)
            send_increments(s.all[from]);
        mesh_test_advance(1000);
        split_end(&s, 1003);
    }
}

/* All links return at once, but the hello from b to a is late. */
TEST(requests_wait_for_the_hello_of_the_other_holder)
{
    const struct split s = split_begin("abb", true);
    mesh_test_heal();
    mesh_test_delay(s.all[1], s.all[0], 200);
    mesh_test_advance(1);
    send_increments(s.all[2]);
    mesh_test_advance(1000);
    split_end(&s, 1001);
}

TEST(holders_that_never_meet_serve_after_a_deadline)
{
    const struct split s = split_begin("abb", true);
    split_link_a_and_c(&s);
    const uint64_t began_ms = mesh_test_now_ms();
    for (int id = 0; id < IDS; id++)
        add(s.all[2], id, 0);
    assert_in_range(mesh_test_now_ms() - began_ms, CLUSTER_CLAIM_MS - 100, CLUSTER_CLAIM_MS + 100);
    split_end(&s, 1000);
}

/* A killed node stays lost, and for a while a starting node has different links than its peers. Neither may be taken
 * for a healing partition. */
TEST(a_start_after_a_kill_delays_no_call)
{
    /* The first name is that of a killed node, and the second is new. */
    static const char *const names[] = {"d@test", "e@test"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        begin(&counter);
        mesh_test_crash(start("c@test", &counter));
        mesh_test_crash(start("d@test", &counter));
        mesh_test_advance(MOVED_MS);
        mesh_node *late = new_node((mesh_node_options){.name = names[i]});
        assert_true(wires_join(world_wires(world_here(__func__)), late));
        mesh_test_cut(late, nodes[1]);
        mesh_test_advance(1);
        const uint64_t began_ms = mesh_test_now_ms();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[0], id, 1), 1);
        assert_int_equal(mesh_test_now_ms(), began_ms);
        mesh_test_end();
    }
}

static int find_held_id(mesh_node *node)
{
    struct capability *cap = runtime_capability(&node->runtime, "math");
    for (int id = 0; id < IDS; id++) {
        char name[16];
        snprintf(name, sizeof name, "id%d", id);
        if (shard_is_held(cap, phash2_range(mesh_str(name), cap->shards)))
            return id;
    }
    fail();
    return -1;
}

/* Node c reaches a, but not b. It forwards a call to a at once, unless it has held shards of its own before. */
TEST(a_starting_node_forwards_calls_while_it_lacks_a_link)
{
    for (int held = 0; held < 2; held++) {
        begin(&counter);
        mesh_node *late = new_node((mesh_node_options){.name = "c@test"});
        assert_int_equal(mesh_register_module(late, &counter), MESH_OK);
        assert_true(wires_join(world_wires(world_here(__func__)), late));
        mesh_test_cut(late, nodes[1]);
        if (!held)
            mesh_test_advance(1);
        serve(late, MESH_DEFAULT_SHARDS);
        mesh_test_advance(1);
        const uint64_t began_ms = mesh_test_now_ms();
        assert_int_equal(add(late, find_held_id(nodes[0]), 1), 1);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, held ? CLUSTER_CLAIM_MS : 0);
        mesh_test_end();
    }
}

/* Leaves two clients linked only to the node a, which creates a partial partition. */
static void split_cut_clients(const struct split *s, mesh_node *const clients[2])
{
    mesh_test_cut(clients[0], clients[1]);
    for (int i = 0; i < 2; i++)
        for (int j = 1; j < s->count; j++)
            mesh_test_cut(clients[i], s->all[j]);
}

TEST(a_partial_partition_refuses_no_call_that_waits_for_links)
{
    const struct split s = split_begin("abb", true);
    mesh_node *const clients[2] = {new_node((mesh_node_options){.name = "x@test"}),
                                   new_node((mesh_node_options){.name = "y@test"})};
    for (int i = 0; i < 2; i++)
        assert_true(wires_join(world_wires(world_here(__func__)), clients[i]));
    split_cut_clients(&s, clients);
    mesh_test_advance(MOVED_MS);
    mesh_test_heal();
    split_cut(&s, true);
    split_cut_clients(&s, clients);
    mesh_test_advance(1);
    add(s.all[0], find_held_id(s.all[0]), 0);
    mesh_test_end();
}

/* Node a resumes after its links have ended, and reaches c a second before b. */
TEST(a_resumed_node_waits_until_it_has_met_the_other_holder)
{
    mesh_module module = counter;
    module.handle_cast = increment_int64;
    begin(&module);
    const struct split s = {{nodes[0], nodes[1], start("c@test", &module)}, 3, "abb"};
    mesh_test_advance(MOVED_MS);
    world_pause(world_here(__func__), nodes[0], true);
    split_cut(&s, false);
    mesh_test_advance(CUT_MS);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[1], id, 1000), 1000);
    mesh_test_advance(SLOW_MS);
    world_pause(world_here(__func__), nodes[0], false);
    split_link_a_and_c(&s);
    send_increments(s.all[2]);
    mesh_test_advance(1000);
    split_end(&s, 1001);
}

/* Two nodes that both reach a third are not partitioned. The third node forwards their calls without retries, and no
 * state diverges. */
TEST(a_third_node_bridges_a_cut)
{
    begin(&counter);
    mesh_node *const all[] = {nodes[0], nodes[1], start("c@test", &counter)};
    mesh_test_advance(MOVED_MS);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(all[2], id, 1), 1);
    cut();
    const uint64_t began_ms = mesh_test_now_ms();
    for (int from = 0; from < 3; from++)
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(all[from], id, 1), 2 + from);
    assert_int_equal(mesh_test_now_ms(), began_ms);
    heal();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(all[id % 3], id, 1), 5);
    assert_int_equal(logged, 0);
    mesh_test_end();
}

/* The client counts as an older cluster. Meeting it marks the server's states as outdated, but must not make their
 * processes count as idle. */
TEST(an_older_client_ends_no_active_process)
{
    enum { IDLE_MS = 60000, LONGER_MS = 2 * IDLE_MS };
    mesh_module module = counter;
    module.snapshot = NULL;
    module.restore = NULL;
    module.idle_timeout_ms = IDLE_MS;
    mesh_test_begin(0);
    mesh_node *client = join("client@test", &module);
    mesh_test_advance(LONGER_MS);
    mesh_node *server = new_node((mesh_node_options){.name = "a@test"});
    assert_true(wires_join(world_wires(world_here(__func__)), server));
    mesh_test_cut(client, server);
    assert_int_equal(mesh_register_module(server, &module), MESH_OK);
    serve(server, 8);
    mesh_test_advance(CUT_MS);
    for (int id = 0; id < 2; id++)
        assert_int_equal(add(server, id, 1), 1);
    heal();
    assert_int_equal(add(server, 0, 1), 2);
    mesh_test_advance(LONGER_MS);
    assert_int_equal(add(server, 1, 1), 1);
    mesh_test_end();
}

static int passivations;

static void count_passivation(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)state;
    passivations += mesh_match(reason, ":passivate") == MESH_OK;
}

/* One side has changed the counters long ago, and the other keeps reading them. */
TEST(a_process_in_use_is_not_idle_after_an_old_change_has_replaced_its_state)
{
    enum { IDLE_MS = 30000, READS = 4 };
    mesh_module module = counter;
    module.idle_timeout_ms = IDLE_MS;
    module.terminate = count_passivation;
    begin(&module);
    cut();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[0], id, 5), 5);
    for (int read = 0; read < READS; read++) {
        mesh_test_advance(IDLE_MS / 2);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[1], id, 0), 0);
    }
    passivations = 0;
    heal();
    assert_int_equal(passivations, 0);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[id % 2], id, 1), 6);
    mesh_test_end();
}

/* Both sides have changed each counter, and have passivated it. The later change must win even if the other side's
 * process is the newer one, which began when its node took the shard over after the cut. */
TEST(the_later_of_two_passivated_states_wins)
{
    for (int side = 0; side < 2; side++) {
        begin(&counter);
        cut();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[1 - side], id, 5), 5);
        mesh_test_advance(2000);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[side], id, 7), 7);
        for (int i = 0; i < 2; i++)
            assert_int_equal(mesh_passivate(nodes[i], "math", 0, NULL), MESH_OK);
        heal();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[id % 2], id, 1), 8);
        mesh_test_end();
    }
}

/* A read of a process from before the cut does not count as a change either. Its state and the later one have diverged,
 * which is logged. */
TEST(an_old_state_does_not_replace_a_later_one)
{
    begin(&counter);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[0], id, 100), 100);
    cut();
    /* Each id now has two processes: one from before the cut, and a new one that lacks the earlier state. */
    for (int id = 0; id < IDS; id++) {
        assert_int_equal(add(nodes[0], id, 0) + add(nodes[1], id, 0), 100);
        mesh_node *fresh = add(nodes[0], id, 0) == 0 ? nodes[0] : nodes[1];
        assert_int_equal(add(fresh, id, 5), 5);
    }
    mesh_test_advance(1000);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[0], id, 0) + add(nodes[1], id, 0), 105);
    heal();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[id % 2], id, 1), 6);
    assert_in_range(logged, 1, IDS);
    mesh_test_end();
}

/* The links are slow. A call that arrives while the other side's state is in transit waits for that state, even if the
 * process is already running here. */
TEST(a_call_waits_for_the_conflicting_state)
{
    int waited = 0;
    begin(&counter);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[0], id, 100), 100);
    cut();
    for (int id = 0; id < IDS; id++)
        if (add(nodes[1], id, 0) == 0)
            assert_int_equal(add(nodes[1], id, 5), 5);
    mesh_test_advance(2000);
    mesh_test_heal();
    mesh_test_delay(nodes[0], nodes[1], 100);
    mesh_test_delay(nodes[1], nodes[0], 100);
    for (int id = 0; id < IDS; id++) {
        const uint64_t began_ms = mesh_test_now_ms();
        int64_t n = add(nodes[0], id, 1);
        if (mesh_test_now_ms() > began_ms && n != 101) {
            assert_int_equal(n, 6);
            waited++;
        }
        mesh_test_advance(20);
    }
    assert_true(waited > 0);
    mesh_test_end();
}

/* Acts as a runner that is busy with earlier messages: the cluster's clock advances, and new messages are queued. */
static void occupy_runner(struct membership *m, uint32_t ms)
{
    assert_false(m->runner.running);
    m->runner.running = true;
    for (uint32_t passed = 0; passed < ms; passed += 100) {
        mesh_test_advance(100);
        membership_refresh(m);
    }
    m->runner.running = false;
    runner_wake_for_cluster(m);
}

static bool has_claims(const struct cluster_cap *cap)
{
    return cap->claims != NULL;
}

/* Each counter is 5 on the second node. As soon as the first node waits for some of these states, it casts to all
 * counters, and its runner becomes busy. */
static void expect_states_despite_backlog(bool (*waits)(const struct cluster_cap *))
{
    struct membership *m = nodes[0]->membership;
    mesh_test_delay(nodes[0], nodes[1], 100);
    mesh_test_delay(nodes[1], nodes[0], 100);
    for (int ms = 0; !waits(capability_find(m->cluster, mesh_str("math"))); ms++) {
        assert_true(ms < MOVED_MS);
        mesh_test_advance(1);
    }
    for (int id = 0; id < IDS; id++) {
        char name[16];
        snprintf(name, sizeof name, "id%d", id);
        const mesh_request request = {.module = "Counter", .capability = "math", .id = mesh_str(name)};
        assert_int_equal(mesh_cast(nodes[0], &request), MESH_OK);
    }
    mesh_test_advance(1);
    occupy_runner(m, CLUSTER_CLAIM_MS + 500);
    mesh_test_advance(MOVED_MS);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[0], id, 0), 6);
    mesh_test_end();
}

TEST(a_backlog_does_not_time_out_a_heal)
{
    mesh_module module = counter;
    module.handle_cast = increment_int64;
    begin(&module);
    cut();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[1], id, 5), 5);
    mesh_test_heal();
    expect_states_despite_backlog(heal_is_pending);
}

TEST(a_backlog_does_not_time_out_a_claim)
{
    mesh_module module = counter;
    module.handle_cast = increment_int64;
    mesh_test_begin(0);
    nodes[1] = start("b@test", &module);
    mesh_test_advance(MOVED_MS);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[1], id, 5), 5);
    nodes[0] = start("a@test", &module);
    expect_states_despite_backlog(has_claims);
}

static const mesh_module sink = {.size = sizeof sink, .name = "Sink", .handle_call = never_reply};

static void offer_sink(mesh_node *node)
{
    serve_module(node, &sink, "sink");
}

static void cast(mesh_node *node, int id)
{
    char name[16];
    snprintf(name, sizeof name, "id%d", id);
    const mesh_request request = {.module = "Counter", .capability = "math", .id = mesh_str(name)};
    assert_int_equal(mesh_cast(node, &request), MESH_OK);
}

static int crash_later(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request request = {.module = "Sink", .capability = "sink", .id = mesh_str("s"), .timeout_ms = CUT_MS};
    mesh_result result;
    (void)state, (void)message;
    return mesh_call(mesh_process_node(self), &request, &result);
}

/* The other side's state waits in the mailbox of a process, whose handler then fails. */
TEST(a_crash_does_not_lose_the_conflicting_state)
{
    mesh_module fragile = counter;
    fragile.handle_cast = crash_later;
    begin(&fragile);
    offer_sink(nodes[0]);
    cut();
    for (int id = 0; id < IDS; id++) {
        cast(nodes[0], id);
        assert_int_equal(add(nodes[1], id, 5), 5);
    }
    heal();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[id % 2], id, 1), 6);
    mesh_test_end();
}

static void take_away(mesh_node *node)
{
    const char *name = "math";
    assert_int_equal(mesh_unregister_capabilities(node, &name, 1), MESH_OK);
}

static int add_and_checkpoint_later(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request request = {.module = "Sink", .capability = "sink", .id = mesh_str("s"), .timeout_ms = SLOW_MS};
    mesh_result result;
    (void)message;
    assert_int_equal(mesh_call(mesh_process_node(self), &request, &result), MESH_ETIMEOUT);
    *(int64_t *)state += 3;
    mesh_checkpoint(self);
    return MESH_OK;
}

/* A process is busy on node a when the cut heals. Its shard returns to a with the state from b, which is stored beside
 * the process's own. The process then makes a checkpoint and stays busy. If `leaves` is set, the shard moves on to b
 * before that checkpoint. */
static void checkpoint_beside_a_conflicting_state(bool merges, bool leaves)
{
    enum { FEW_IDS = 8 }; /* So few ids stay below the rate limit of the log. */
    mesh_module slow = counter;
    slow.handle_cast = add_and_checkpoint_later;
    slow.conflict = merges ? conflict : NULL;
    begin(&slow);
    offer_sink(nodes[0]);
    cut();
    for (int id = 0; id < FEW_IDS; id++)
        assert_int_equal(add(nodes[1], id, 40), 40);
    mesh_test_advance(SLOW_MS);
    for (int i = 0; i < 2 * FEW_IDS; i++)
        cast(nodes[0], i / 2);
    mesh_test_heal();
    mesh_test_advance(SLOW_MS / 4);
    take_away(nodes[1]);
    mesh_test_advance(SLOW_MS / 4);
    if (leaves) {
        assert_int_equal(mesh_register_capability(nodes[1], "math", NULL), MESH_OK);
        take_away(nodes[0]);
    }
    mesh_test_advance(SLOW_MS); /* The processes are now in their second handler, for which the reads must wait. */
    for (int id = 0; id < FEW_IDS; id++)
        assert_int_equal(add(nodes[1], id, 0), merges ? 46 : 6);
    mesh_test_advance(MOVED_MS);
    assert_int_equal(logged, merges ? 0 : FEW_IDS);
    mesh_test_end();
}

TEST(a_checkpoint_does_not_lose_the_conflicting_state)
{
    for (int i = 0; i < 4; i++)
        checkpoint_beside_a_conflicting_state(i % 2 == 0, i >= 2);
}

/* The link ends before the old holder gets the acknowledgement of its states, so it sends them again. */
TEST(a_duplicate_snapshot_is_not_a_conflict)
{
    mesh_module merging = counter;
    merging.conflict = conflict;
    begin(&merging);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[0], id, 5), 5);
    mesh_test_delay(nodes[1], nodes[0], 400);
    take_away(nodes[0]);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[1], id, 1), 6);
    mesh_test_break(nodes[0], nodes[1]);
    heal();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[1], id, 0), 6);
    mesh_test_end();
}

/* ---- A store of the program's own, which both nodes use ---- */

static struct shelf {
    uint64_t epoch; /* 0 if the shelf is empty */
    uint8_t bytes[16];
    size_t len;
} shelves[IDS];

static struct shelf *shelf_of(const mesh_store_key *key)
{
    char id[8] = {0};
    memcpy(id, (const char *)key->id.data + 2, key->id.len - 2);
    return &shelves[atoi(id)];
}

static int shelf_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    struct shelf *s = shelf_of(key);
    (void)context;
    if (s->epoch > epoch)
        return MESH_EMOVED;
    s->epoch = epoch;
    s->len = saved.len;
    memcpy(s->bytes, saved.data, saved.len);
    return MESH_OK;
}

static int shelf_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    const struct shelf *s = shelf_of(key);
    (void)context;
    return s->epoch == 0 ? MESH_ENOPROCESS : mesh_buf_append(out, s->bytes, s->len);
}

static int shelf_epoch_of(void *context, const mesh_store_key *key, uint64_t *epoch)
{
    (void)context;
    *epoch = shelf_of(key)->epoch;
    return *epoch == 0 ? MESH_ENOPROCESS : MESH_OK;
}

/* One side adds 5, and two seconds later the side `later` adds 7 without knowing of that. The bits of `sleeping` say
 * which sides then passivate, and thereby save: bit 0 is the later side, which goes first, and bit 1 the other. If
 * `look` is set, the later side then reads its counters again, which loads any that it has passivated. */
static void change_on_both_sides(const mesh_store *shared, int later, int sleeping, bool look)
{
    memset(shelves, 0, sizeof shelves);
    store = shared;
    begin(&counter);
    cut();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[1 - later], id, 5), 5);
    mesh_test_advance(2000);
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[later], id, 7), 7);
    mesh_test_advance(2000);
    for (int i = 0; i < 2; i++)
        if (sleeping >> i & 1)
            assert_int_equal(mesh_passivate(nodes[i == 0 ? later : 1 - later], "math", 0, NULL), MESH_OK);
    for (int id = 0; look && id < IDS; id++)
        assert_int_equal(add(nodes[later], id, 0), 7);
    heal();
    for (int id = 0; id < IDS; id++)
        assert_int_equal(add(nodes[id % 2], id, 1), 8);
    /* The conflict is logged, unless both sides have passivated, in which case only the store has seen both states. */
    assert_true(sleeping == 3 || logged > 0);
    mesh_test_end();
    store = NULL;
}

static const mesh_store now = {.size = sizeof now, .save = shelf_save, .load = shelf_load, .epoch_of = shelf_epoch_of};
static const mesh_store first = {.size = sizeof first, .save = shelf_save, .load = shelf_load};

/* The states are kept in the nodes' memory, or in a store. With a store, the running process finds the state that the
 * other side has saved. */
TEST(a_module_can_merge_both)
{
    const mesh_store *const stores[] = {NULL, &now, &first};
    mesh_module merging = counter;
    merging.conflict = conflict;
    for (int i = 0; i < 6; i++) {
        memset(shelves, 0, sizeof shelves);
        store = stores[i / 2];
        begin(&merging);
        cut();
        for (int id = 0; id < IDS; id++) {
            assert_int_equal(add(nodes[0], id, 3), 3);
            assert_int_equal(add(nodes[1], id, 40), 40);
        }
        assert_int_equal(mesh_passivate(nodes[i % 2], "math", 0, NULL), MESH_OK);
        heal();
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(nodes[id % 2], id, 0), 43);
        assert_int_equal(logged, 0);
        mesh_test_end();
    }
    store = NULL;
}

TEST(the_later_change_wins_in_a_store)
{
    for (int later = 0; later < 2; later++)
        for (int sleeping = rounds_of(later, 0); sleeping < 4; sleeping += rounds_of(2, 1)) {
            change_on_both_sides(&now, later, sleeping, false);
            change_on_both_sides(&now, later, sleeping, true);
            change_on_both_sides(&first, later, sleeping, false);
        }
}

/* Counts the casts that arrive in order. */
static int count_in_order(mesh_process *self, void *state, mesh_term message)
{
    int64_t *n = state, number;
    (void)self;
    assert_int_equal(mesh_match(message, "~i", &number), MESH_OK);
    *n += number == *n;
    return MESH_OK;
}

static int end_pause(mesh_node *node, void *shard)
{
    shard_set_guarded(node->runtime.capabilities, *(const uint32_t *)shard, false);
    return MESH_OK;
}

/* The pause of a merge ends after the process has passed its first message to the cluster. */
TEST(queued_casts_keep_their_order_in_a_pause)
{
    enum { BURST = 10 };
    const mesh_request request = {.module = "Counter", .capability = "math", .id = mesh_str("id0")};
    mesh_module ordered = counter;
    ordered.handle_cast = count_in_order;
    mesh_test_begin(0);
    nodes[0] = start("a@test", &ordered);
    assert_int_equal(add(nodes[0], 0, 0), 0);
    mesh_test_advance(MOVED_MS);
    for (int number = 0; number < BURST; number++)
        assert_int_equal(mesh_castf(nodes[0], &request, "~i", number), MESH_OK);
    struct capability *math = nodes[0]->runtime.capabilities;
    uint32_t shard = phash2_range(request.id, math->shards);
    shard_pause(math, shard);
    assert_int_equal(mesh_spawn(nodes[0], end_pause, &shard, NULL), MESH_OK);
    mesh_test_settle();
    assert_int_equal(add(nodes[0], 0, 0), BURST);
    mesh_test_end();
}

static const uint32_t shard_counts[][2] = {{16, 64}, {64, 16}, {7, 10}};

TEST(a_heal_merges_states_across_shard_counts)
{
    for (size_t i = 0; i < sizeof shard_counts / sizeof *shard_counts; i++) {
        mesh_test_begin(i);
        mesh_node *a = join("a@test", &counter), *b = join("b@test", &counter);
        mesh_test_cut(a, b);
        mesh_test_advance(CUT_MS);
        serve(a, shard_counts[i][0]);
        mesh_test_advance(100);
        serve(b, shard_counts[i][1]);
        for (int id = 0; id < IDS; id++)
            add(b, id, 2);
        mesh_test_advance(SLOW_MS);
        for (int id = 0; id < IDS / 2; id++)
            add(a, id, 1);
        mesh_test_heal();
        mesh_test_advance(MOVED_MS);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(a, id, 0), id < IDS / 2 ? 1 : 2);
        mesh_test_end();
    }
}

/* While b hands shards to c, one of these two meets the senior node a long before the other does. */
TEST(a_handoff_survives_a_change_of_the_shard_count)
{
    for (size_t i = 0; i < 4; i++) {
        mesh_test_begin(i);
        mesh_node *a = join("a@test", &counter), *b = join("b@test", &counter), *c = join("c@test", &counter);
        mesh_test_cut(a, b);
        mesh_test_cut(a, c);
        mesh_test_advance(CUT_MS);
        serve(a, shard_counts[i / 2][0]);
        mesh_test_advance(100);
        serve(b, shard_counts[i / 2][1]);
        for (int id = 0; id < IDS; id++)
            add(b, id, 1);
        mesh_test_delay(b, c, 200);
        serve(c, shard_counts[i / 2][1]);
        mesh_test_advance(1100);
        mesh_test_heal();
        mesh_test_delay(a, i % 2 ? b : c, 500);
        mesh_test_advance(MOVED_MS);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(a, id, 0), 1);
        mesh_test_end();
    }
}

static void leave_to_another_shard_count(bool stops)
{
    for (size_t i = 0; i < sizeof shard_counts / sizeof *shard_counts; i++) {
        mesh_test_begin(i);
        mesh_node *a = join("a@test", &counter), *b = join("b@test", &counter);
        serve(a, shard_counts[i][0]);
        mesh_test_advance(100);
        serve(b, shard_counts[i][1]);
        for (int id = 0; id < IDS; id++)
            add(a, id, 1);
        assert_int_equal(stops ? mesh_node_stop(a) : mesh_unregister_capabilities(a, &(const char *){"math"}, 1),
                         MESH_OK);
        mesh_test_advance(MOVED_MS);
        for (int id = 0; id < IDS; id++)
            assert_int_equal(add(b, id, 0), 1);
        mesh_test_end();
    }
}

TEST(an_unregistration_moves_states_across_shard_counts)
{
    leave_to_another_shard_count(false);
}

TEST(a_stop_moves_states_across_shard_counts)
{
    leave_to_another_shard_count(true);
}
