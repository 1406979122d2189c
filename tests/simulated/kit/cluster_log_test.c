/* Tests the log messages of nodes in a cluster, with their levels and fields. */
#include "support/agent.h"

#include <inttypes.h>
#include <stdio.h>

#include <mesh_test.h>

#include "actor/runtime/crash/quarantine.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "cluster/shards/state.h"
#include "node/assembly/node.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/store/fake.h"

enum { SETTLE_MS = 6000, SHARDS = 16, DRAIN_MS = 1000 };

static mesh_node *a, *b, *c;
static uint32_t majority_of;

static mesh_node *start(const char *name, const mesh_store *store)
{
    mesh_module agent = agent_module(true);
    agent.durable = store != NULL;
    mesh_node *node =
        new_node((mesh_node_options){.name = name, .store = store, .drain_ms = DRAIN_MS, .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &agent), MESH_OK);
    return node;
}

static void serve(mesh_node *node, uint32_t shards)
{
    serve_shards(node, "test", shards);
}

static mesh_node *join(const char *name, const mesh_store *store)
{
    mesh_node *node = start(name, store);
    assert_true(wires_join(world_wires(world_here(__func__)), node));
    /* The test kit has no option for this setting, which must be made before the node sends its hello. */
    node->membership->cluster->config.majority_of = majority_of;
    mesh_test_settle();
    serve(node, SHARDS);
    return node;
}

static void join_three(void)
{
    a = join("a@test", NULL);
    b = join("b@test", NULL);
    c = join("c@test", NULL);
    mesh_test_advance(SETTLE_MS);
    logged_clear();
}

static void pause_node(mesh_node *node, bool paused)
{
    world_pause(world_here(__func__), node, paused);
}

static int set_up(void **state)
{
    (void)state;
    majority_of = 0;
    logged_clear();
    script_reset();
    mesh_test_begin(0);
    return 0;
}

FIXTURE(set_up, end_test_kit)

/* ---- Settings ---- */

TEST(different_settings_are_logged_until_they_match)
{
    join_three();
    mesh_node *odd = start("d@test", NULL);
    mesh_test_join(odd);
    serve(odd, 2 * SHARDS);
    mesh_test_advance(SETTLE_MS);
    assert_logged("ERROR capability settings differ between nodes peer=d@test capability=test number=16 "
                  "text=\"*set shards to 16*\"");
    assert_logged(
        "ERROR capability settings differ between nodes capability=test number=16 text=\"this node differs*\"");
    assert_int_equal(mesh_node_stop(odd), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_logged("INFO capability settings match again capability=test number=16");
}

TEST(too_many_capabilities_are_logged)
{
    static char texts[MESH_CLUSTER_CAPABILITIES_MAX][8];
    const char *names[MESH_CLUSTER_CAPABILITIES_MAX];
    a = join("a@test", NULL);
    for (int i = 0; i < MESH_CLUSTER_CAPABILITIES_MAX; i++) {
        snprintf(texts[i], sizeof texts[i], "c%d", i);
        names[i] = texts[i];
    }
    assert_error(mesh_register_capabilities(a, names, MESH_CLUSTER_CAPABILITIES_MAX), MESH_ELIMIT);
    assert_logged("ERROR too many capabilities for a cluster node capability=c255 capabilities=257 limit=256");
    mesh_test_advance(10000);
    assert_logged("WARN limit reached limit=capabilities times=1*");
}

/* ---- Partitions and pauses ---- */

static bool reports_partial_partition(mesh_node *node)
{
    bool is_partial;
    LOCAL_BUF(reply);
    assert_int_equal(mesh_rpc(node, mesh_node_name(node), "mesh_admin", "vitals", mesh_constant("[]"), 0, &reply),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "%{partial_partition: ~o}", &is_partial), MESH_OK);
    return is_partial;
}

TEST(a_partial_partition_is_logged_until_it_heals)
{
    join_three();
    mesh_test_cut(a, b);
    mesh_test_advance(UINT64_C(2) * SETTLE_MS);
    assert_logged("WARN partial partition detected peer=?@test number=2");
    assert_logged("WARN peer is linked to other nodes but not to this one peer=a@test");
    assert_logged("WARN peer is linked to other nodes but not to this one peer=b@test");
    assert_true(reports_partial_partition(c));
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_logged("INFO partial partition healed");
    assert_false(reports_partial_partition(c));
}

TEST(the_end_of_a_partition_is_logged)
{
    join_three();
    mesh_test_cut(a, b);
    mesh_test_cut(a, c);
    mesh_test_advance(SETTLE_MS);
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_logged("WARN shards held by two nodes; yielding to peer peer=?@test capability=test number=[1-9]*");
}

TEST(a_minority_refuses_calls_and_says_why)
{
    majority_of = 3;
    join_three();
    const char *id = id_owned_by(a, "test");
    mesh_test_cut(a, b);
    mesh_test_cut(a, c);
    mesh_test_advance(SETTLE_MS);
    assert_logged("ERROR quorum lost; not serving number=3");
    assert_error(act_call(a, id, act_ok, NULL, NULL), MESH_ENOQUORUM);
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_logged("INFO quorum restored number=3");
    assert_int_equal(act_call(a, id, act_ok, NULL, NULL), MESH_OK);
}

TEST(a_client_makes_no_majority)
{
    majority_of = 3;
    join_three();
    mesh_node *client = start("client@test", NULL);
    mesh_test_join(client);
    const char *id = id_owned_by(a, "test");
    assert_int_equal(act_call(client, id, act_ok, NULL, NULL), MESH_OK);
    mesh_test_cut(a, b);
    mesh_test_cut(a, c);
    mesh_test_cut(client, b);
    mesh_test_cut(client, c);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(act_call(b, id, act_ok, NULL, NULL), MESH_OK);
    assert_error(act_call(a, id, act_ok, NULL, NULL), MESH_ENOQUORUM);
    assert_error(act_call(client, id, act_ok, NULL, NULL), MESH_ENOQUORUM);
}

TEST(a_node_with_the_setting_counts_without_a_capability)
{
    majority_of = 3;
    c = start("c@test", NULL);
    mesh_test_join(c);
    c->membership->cluster->config.majority_of = majority_of;
    a = join("a@test", NULL);
    b = join("b@test", NULL);
    mesh_test_advance(SETTLE_MS);
    const char *id = id_owned_by(b, "test");
    mesh_test_crash(b);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(act_call(a, id, act_ok, NULL, NULL), MESH_OK);
}

/* The node a keeps a majority of links, but its only peer has not yet heard which shards it holds. */
TEST(a_lost_lease_is_logged)
{
    majority_of = 3;
    join_three();
    mesh_test_cut(a, c);
    mesh_test_advance(SETTLE_MS);
    mesh_test_heal();
    mesh_test_delay(a, c, 2 * SETTLE_MS);
    mesh_test_advance(100);
    mesh_test_break(a, b);
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    assert_logged("WARN shards released: majority lease lost capability=test number=[1-9]*");
}

TEST(a_pause_is_logged_until_the_peers_answer)
{
    join_three();
    pause_node(a, true);
    mesh_test_advance(2500);
    pause_node(a, false);
    mesh_test_advance(SETTLE_MS);
    assert_logged("WARN node was paused; probing peers before serving number=2???");
    assert_logged("INFO node resumed serving");
}

TEST(an_unanswered_claim_is_logged)
{
    a = join("a@test", NULL);
    b = start("b@test", NULL);
    mesh_test_join(b);
    mesh_test_advance(SETTLE_MS);
    pause_node(a, true);
    serve(b, SHARDS);
    mesh_test_advance(SETTLE_MS);
    pause_node(a, false);
    assert_logged("WARN claim timed out; taking shards without the peer's grant peer=a@test capability=test "
                  "number=[1-9]*");
}

TEST(states_that_do_not_arrive_are_logged)
{
    a = join("a@test", NULL);
    b = join("b@test", NULL);
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
    mesh_test_heal();
    mesh_test_delay(a, b, 100);
    for (int ms = 0; !heal_is_pending(capability_find(a->membership->cluster, mesh_str("test"))); ms++) {
        assert_true(ms < SETTLE_MS);
        mesh_test_advance(1);
    }
    pause_node(b, true);
    mesh_test_advance(SETTLE_MS);
    pause_node(b, false);
    assert_logged("WARN wait for a peer's states timed out; continuing without them peer=b@test capability=test "
                  "number=[1-9]*");
}

TEST(an_unanswered_recall_is_logged)
{
    a = join("a@test", NULL);
    b = start("b@test", NULL);
    mesh_test_join(b);
    mesh_test_advance(SETTLE_MS);
    char id[8];
    for (int i = 0; i < 100; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(act_cast(b, id, act_add, NULL), MESH_OK);
    }
    pause_node(a, true);
    serve(b, SHARDS);
    mesh_test_advance(SETTLE_MS);
    for (int i = 0; i < 100; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(act_cast(b, id, act_add, NULL), MESH_OK);
    }
    mesh_test_advance(SETTLE_MS);
    pause_node(a, false);
    assert_logged("WARN recall timed out; messages may be out of order shards=[1-9]*");
}

TEST(an_unconfirmed_quarantine_is_logged)
{
    struct class *class;
    join_three();
    mesh_test_cut(a, b);
    assert_int_equal(runtime_class_here(&a->runtime, "Agent", "test", &class), MESH_OK);
    quarantine_blame(&a->runtime, class, mesh_str("bad"), 0, "SIGSEGV", 500);
    assert_logged("WARN quarantine is not yet confirmed by all peers and the store waited_ms=500");
}

TEST(a_dropped_cast_is_logged)
{
    join_three();
    const mesh_request to = {.capability = "test", .module = "Nobody", .id = mesh_str(id_owned_by(b, "test"))};
    assert_int_equal(mesh_cast(a, &to), MESH_OK);
    mesh_test_settle();
    assert_logged("WARN cast dropped capability=test module=Nobody error=MESH_ENOMODULE");
}

TEST(an_incomplete_handoff_is_logged)
{
    join_three();
    mesh_test_cut(a, b);
    mesh_test_cut(a, c);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    assert_logged("WARN stopping before handover is complete drain_ms=%d awaits=\"states\" *", DRAIN_MS);
}

/* ---- Stores ---- */

static struct fake fakes[2];
static mesh_store stores[2];

/* Opens two stores on one database. */
static int set_up_stores(void **state)
{
    set_up(state);
    for (int i = 0; i < 2; i++) {
        fake_init(&fakes[i]);
        fakes[i].is_database = true;
        fakes[i].at = i > 0 ? &fakes[0] : NULL;
        stores[i] = store_adapter_of(fake_open(&fakes[i], true));
    }
    return 0;
}

static int tear_down_stores(void **state)
{
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    for (int i = 1; i >= 0; i--) {
        store_close(store_of(&stores[i]), 0);
        fake_fini(&fakes[i]);
    }
    return end_test_kit(state);
}

TEST_WITH(a_wait_for_the_proof_of_a_store_is_logged, set_up_stores, tear_down_stores)
{
    a = join("a@test", &stores[0]);
    mesh_test_advance(SETTLE_MS);
    b = start("b@test", &stores[1]);
    fakes[0].away_until_ns = clock_now_ns() + UINT64_C(2000000) * SETTLE_MS;
    mesh_test_join(b);
    serve(b, SHARDS);
    mesh_test_advance(SETTLE_MS + 1000);
    assert_logged("ERROR store is not proven to be shared; durable processes wait peer=a@test capability=test "
                  "number=5??? text=\"the peer cannot write to its database*\"");
    mesh_test_advance(UINT64_C(3) * SETTLE_MS);
    assert_logged("INFO store is proven to be shared capability=test number=[1-9]*");
    assert_int_equal(mesh_node_stop(b), MESH_OK);
}

/* ---- Peers of other versions: a transport that discards all output, and a test that writes the input ---- */

static struct node_link *old_link;
static bool old_closed;

static int old_send(void *peer, mesh_bytes message, struct block *block, struct send_options options)
{
    (void)peer, (void)message, (void)block, (void)options;
    return MESH_OK;
}

static void old_close(void *peer)
{
    (void)peer;
    old_closed = true;
}

static uint64_t old_stop(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE])
{
    (void)context, (void)until_ns;
    peer[0] = '\0';
    return 0;
}

static void start_alone(struct membership_options options)
{
    static const struct transport_ops ops = {
        .send = old_send, .close = old_close, .release = do_nothing, .stop = old_stop};
    a = start("a@test", NULL);
    assert_int_equal(node_join_cluster(a, &options, &(struct transport){&ops, NULL}), MESH_OK);
    serve_shards(a, "test", SHARDS);
}

/* Links the node to the peer old@test. The peer sends a hello with these versions, features and entries, and another
 * message directly after it. Returns whether the node closed the link. */
static bool greet(const char *versions, unsigned knows, const char *entries)
{
    const mesh_term links = mesh_constant("{:mesh, 1, :links, %{digest: 0}}");
    char text[256];
    mesh_buf hello;
    old_closed = false;
    node_link_up(a, mesh_str("old@test"), 7, CLUSTER_C, &old_closed, &old_link);
    snprintf(text, sizeof text,
             "{:mesh, 1, :hello, %%{clock: 0, versions: %s, knows: %u, counter: 1, entries: %s, digest: 0, holds: []}}",
             versions, knows, entries);
    parse_new(&hello, text);
    assert_int_equal(node_link_message(old_link, NULL, mesh_buf_bytes(&hello)), MESH_OK);
    assert_int_equal(node_link_message(old_link, NULL, (mesh_bytes){links.data, links.len}), MESH_OK);
    mesh_buf_fini(&hello);
    mesh_test_advance(100);
    const bool closed = old_closed;
    node_link_down(old_link, NULL);
    return closed;
}

static bool meet(const char *versions, unsigned knows, const char *entries)
{
    start_alone((struct membership_options){0});
    return greet(versions, knows, entries);
}

TEST(an_incompatible_peer_is_logged_and_disconnected)
{
    assert_true(meet("[99]", 503, "[]"));
    assert_logged("ERROR peer has no compatible protocol version peer=old@test *one release at a time*");
    assert_true(meet("[1]", 503, "[:unreadable]"));
    assert_logged("WARN link is unusable peer=old@test error=MESH_EBADTERM");
}

/* The entries in the peer's hello are too short as well, but the error must name the peer's release as the cause. */
TEST(a_peer_that_lacks_any_feature_is_refused_with_the_remedy)
{
    enum { OF_0_6 = 503 };
    int refusals = 0;
    assert_false(meet("[1]", OF_0_6, "[]"));
    for (unsigned bit = 1; bit < OF_0_6; bit *= 2) {
        if ((OF_0_6 & bit) == 0)
            continue;
        assert_true(meet("[1]", OF_0_6 - bit, "[{\"test\", :capped, 1, 1, :active}]"));
        assert_int_equal(logged_count("ERROR peer has no compatible protocol version peer=old@test "
                                      "*its release is too old; upgrade it to 0.6 first*"),
                         ++refusals);
    }
    assert_int_equal(logged_count("WARN link is unusable *"), 0);
}

static uint32_t held_shards(mesh_node *node)
{
    struct membership_stats stats;
    membership_read_stats(node->membership, &stats);
    return stats.cluster.held;
}

/* The peer serves the ids itself, and is redialled every second. */
TEST(a_starting_node_serves_nothing_while_a_peer_is_too_old)
{
    mesh_health health = {.size = sizeof health};
    start_alone((struct membership_options){.discovery = true});
    membership_set_discovery(a->membership, true, false, "");
    for (int second = 0; second < 30; second++) {
        assert_true(greet("[1]", 7, "[]"));
        mesh_test_advance(900);
        assert_int_equal(held_shards(a), 0);
    }
    assert_int_equal(mesh_health_read(a, &health), MESH_OK);
    assert_int_equal(health.state, MESH_HEALTH_REFUSED);
    assert_non_null(strstr(health.why.text, "old@test runs an incompatible release"));
    assert_int_equal(logged_count("ERROR peer has no compatible protocol version *"), 1);
    mesh_test_advance(10000);
    assert_int_equal(held_shards(a), SHARDS);
}
