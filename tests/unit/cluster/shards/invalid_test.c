/* Tests of peer messages whose lists have invalid elements, or that concern a capability with other settings. The first
 * kind is rejected and the second is ignored. Neither changes which shards the node holds. */
#include "cluster/shards/state.h"
#include "unit/cluster/shards/pair.h"

#define GAME "clock: 0, seq: 1, mine: 0, capability: \"game\", shards: 16"
#define RESIZED "clock: 0, seq: 1, mine: 0, capability: \"game\", shards: 8"
#define UNKNOWN "clock: 0, seq: 1, mine: 0, capability: \"other\", shards: 16"
#define FIRST_SHARD "set: <<0, 0, 0, 0, 0>>"
#define REST ", 0, 0, 0, 0, 0, 0, 1, :capped, 16}" /* The elements of a table entry that follow its state. */
#define TABLE "table, %{counter: 1000, entries: "

static const char *const rejected[] = {
    TABLE "[{:game, :capped, 16, 1, :active" REST "]}",
    TABLE "[{\"game\", \"capped\", 16, 1, :active" REST "]}",
    TABLE "[{\"game\", :capped, 16, 1, :active, 0, 0, 0, 0, 0, 0, 1, :capped, 0}]}",
    TABLE "[{\"game\", :capped, 16, 1, :active, 0, 0, 0, 0, 0, 0, 1, :capped}]}",
    TABLE "[{\"game\", :capped, 16, 100000, :active" REST "]}",
    TABLE "[{\"new\", :capped, 16, 1, :active" REST ", {\"\", :capped, 16, 1, :active" REST "]}",
    TABLE "[{\"game\", :capped, 16, 1, :active" REST ", {\"game\", :capped, 16, 1, :active" REST "]}",
    TABLE "[{\"game\", :capped, 16, 1, :active" REST " | :improper]}",
    TABLE ":no_list}",
    "list, %{digest: 1, nodes: [{\"c@h\", 1}, {\"\", 1}]}",
    "list, %{digest: 1, nodes: [{\"c@h\", -1}]}",
    "claim, %{clock: 0, seq: 1, capability: \"game\", shards: 0, " FIRST_SHARD "}",
    "claim, %{clock: 0, seq: 4294967296, capability: \"game\", shards: 16, " FIRST_SHARD "}",
    "grant, %{" GAME ", busy: [{16, \"M\", \"a\", \"b@h\"}]}",
    "still, %{" GAME ", busy: [{0, \"M\", \"\", \"b@h\"}]}",
    "fetch, %{" GAME ", busy: [{0, :M, \"a\", \"b@h\"}]}",
    "parcel, %{" GAME ", items: [{16, \"M\", \"a\", 1}]}",
    "parcel, %{" GAME ", items: [{0, \"M\", \"a\", 1, <<104, 2, 97, 1>>, 0}]}",
    "parcel, %{" GAME ", items: [{0, \"M\", \"a\", 1, <<97, 1>>}]}",
    "hello, %{clock: 0, versions: [1], counter: 1000, entries: [], digest: 0, holds: []}",
};

static const char *const ignored[] = {
    "grant, %{" RESIZED ", " FIRST_SHARD "}",
    "hold, %{" RESIZED ", " FIRST_SHARD "}",
    "hold, %{" UNKNOWN ", " FIRST_SHARD "}",
    "yield, %{" RESIZED ", " FIRST_SHARD "}",
    "keep, %{" RESIZED ", " FIRST_SHARD "}",
    "keep, %{" UNKNOWN ", " FIRST_SHARD "}",
    "backs, %{" RESIZED ", " FIRST_SHARD "}",
    "claim, %{" RESIZED ", set: <<0, 0, 0, 0, 7>>}",
    "still, %{" RESIZED ", busy: [{0, \"M\", \"a\", \"b@h\"}]}",
    "parcel, %{" UNKNOWN ", items: [{0, \"M\", \"a\", 1, <<97, 1>>, 0}]}",
    "prove, %{stamp: 1}",
};

static int receive_text(struct pair *p, uint16_t peer, const char *operation_and_fields)
{
    char text[512];
    mesh_buf message;
    mesh_buf_init(&message);
    snprintf(text, sizeof text, "{:mesh, 1, :%s}", operation_and_fields);
    assert_int_equal(mesh_parse(text, strlen(text), &message, NULL), MESH_OK);
    const int error = cluster_receive(p->node[0].cluster, peer, mesh_buf_bytes(&message));
    mesh_buf_fini(&message);
    pair_check(&p->node[0]);
    return error;
}

/* Starts two linked nodes. Node a holds all shards, and node b has no capability. */
static void start(struct pair *p)
{
    pair_init(p, 2);
    pair_link(p, 0, 1);
    pair_register(p, 0);
    pair_wait(p, 100);
    assert_int_equal(pair_stats(p, 0).held, PAIR_SHARDS);
    p->node[0].count = 0;
}

static void expect_no_effect(const char *const *messages, size_t count, int expected)
{
    for (size_t i = 0; i < count; i++) {
        struct pair p;
        mesh_bytes nodes[CLUSTER_MEMBERS_MAX];
        start(&p);
        const int error = receive_text(&p, p.node[0].peer[1], messages[i]);
        pair_wait(&p, 1500);
        size_t effects = 0;
        for (size_t k = 0; k < p.node[0].count; k++)
            effects += p.node[0].seen[k].kind != CLUSTER_SEND;
        if (error != expected || effects > 0 || cluster_nodes(p.node[0].cluster, mesh_str("game"), nodes) != 1)
            fail_msg("%s: %s, and %zu effects", messages[i], mesh_error_name(error), effects);
        assert_int_equal(pair_stats(&p, 0).held, PAIR_SHARDS);
        pair_fini(&p);
    }
}

TEST(invalid_elements_are_rejected)
{
    expect_no_effect(rejected, sizeof rejected / sizeof *rejected, MESH_EBADTERM);
}

TEST(other_settings_are_ignored)
{
    expect_no_effect(ignored, sizeof ignored / sizeof *ignored, MESH_OK);
}

/* If a node of release 0.6 has another placement than the cluster, its entry begins with the cluster's placement. */
TEST(an_entry_has_its_own_placement_last)
{
    struct pair p;
    start(&p);
    assert_int_equal(receive_text(&p, p.node[0].peer[1],
                                  TABLE "[{\"game\", :capped, 16, 1, :excluded, 0, 0, 0, 0, 0, 0, 1, :modulo, 8}]}"),
                     MESH_OK);
    const struct cluster_entry *entry = p.node[0].cluster->members[p.node[0].peer[1]].entries;
    assert_true(entry->strategy == MESH_MODULO && entry->shards == 8 && !entry->leaving);
    pair_fini(&p);
}

TEST(a_link_begins_with_a_valid_hello)
{
    struct pair p;
    uint16_t peer, beam;
    start(&p);
    struct cluster *c = p.node[0].cluster;
    assert_int_equal(cluster_link_up(c, mesh_str("\xff@h"), 1, CLUSTER_C, &peer), MESH_EBADNAME);
    assert_int_equal(cluster_link_up(c, mesh_str("a@h"), 1, CLUSTER_C, &peer), MESH_EEXISTS);
    assert_int_equal(cluster_link_up(c, mesh_str("b@h"), 1, CLUSTER_C, &peer), MESH_EEXISTS);
    assert_int_equal(cluster_link_up(c, mesh_str("beam@h"), 1, CLUSTER_BEAM, &beam), MESH_OK);
    assert_int_equal(cluster_link_up(c, mesh_str("x@h"), 1, CLUSTER_C, &peer), MESH_OK);
    assert_int_equal(receive_text(&p, beam, "probe, %{ask: 1, nonce: 1}"), MESH_EBADTERM);
    assert_int_equal(receive_text(&p, peer, "ack, %{seq: 1}"), MESH_EBADTERM);
    assert_int_equal(
        receive_text(&p, peer,
                     "hello, %{clock: 0, versions: [1], knows: 503, counter: 1, entries: [1], digest: 0, holds: []}"),
        MESH_EBADTERM);
    assert_int_equal(
        receive_text(&p, peer, "hello, %{clock: 0, versions: [:one], counter: 1, entries: [], digest: 0, holds: []}"),
        MESH_OK);
    pair_run(&p);
    assert_non_null(pair_saw(&p, 0, CLUSTER_CLOSE));
    assert_false(is_ready(c, peer));
    pair_fini(&p);
}
