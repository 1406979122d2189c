/* Tests of membership when many nodes start at once, with one real node and silent peers. */

#include "cluster/shards/cluster.h"
#include "cluster/shards/message.h"
#include "support/check.h"
#include "unit/cluster/shards/pair.h"

struct alone {
    struct cluster *cluster;
    uint64_t now_ms;
    uint32_t links, claims, asks; /* The numbers of messages of each kind that the node has sent. */
};

static void alone_init(struct alone *a, bool discovery)
{
    const struct cluster_config config = {.name = mesh_str("a@h"), .creation = 1, .discovery = discovery};
    const struct cluster_capability own = {.strategy = MESH_CAPPED, .shards = 64, .weight = 1};
    *a = (struct alone){.now_ms = 100000};
    a->cluster = cluster_create(&config, a->now_ms, a->now_ms);
    assert_int_equal(cluster_register(a->cluster, mesh_str("game"), &own), MESH_OK);
}

static bool says(mesh_bytes message, const char *op)
{
    return memmem(message.data, message.len < 40 ? message.len : 40, op, strlen(op)) != NULL;
}

static bool asks_for_list(mesh_bytes message)
{
    struct cluster_message m;
    return message_read(message, &m) == MESH_OK && m.op == OP_LINKS && message_has(&m, F_ASK);
}

static void alone_pass(struct alone *a, uint32_t ms)
{
    struct cluster_action action;
    for (; ms > 0; ms--) {
        a->now_ms++;
        cluster_begin(a->cluster, a->now_ms, a->now_ms);
        cluster_run(a->cluster);
        while (cluster_next(a->cluster, &action)) {
            a->links += action.kind == CLUSTER_SEND && says(action.message, "links");
            a->asks += action.kind == CLUSTER_SEND && asks_for_list(action.message);
            a->claims += action.kind == CLUSTER_SEND && says(action.message, "claim");
        }
    }
}

static uint16_t alone_link(struct alone *a, uint32_t number)
{
    char name[16];
    uint16_t peer;
    snprintf(name, sizeof name, "n%u@h", (unsigned)number);
    assert_int_equal(cluster_link_up(a->cluster, mesh_str(name), number, CLUSTER_C, &peer), MESH_OK);
    return peer;
}

static bool alone_boots(struct alone *a)
{
    struct cluster_stats stats;
    cluster_read_stats(a->cluster, &stats);
    return stats.boots;
}

/* The number of link announcements grows linearly with the number of peers, not quadratically. */
TEST(link_changes_are_announced_in_batches)
{
    for (uint32_t peers = 20; peers <= 200; peers *= 10) {
        struct alone a;
        alone_init(&a, false);
        for (uint32_t i = 1; i <= peers; i++) {
            alone_link(&a, i + 1);
            alone_pass(&a, 10);
        }
        alone_pass(&a, 3000);
        assert_in_range(a.links, peers, 7 * peers);
        a.links = 0;
        alone_link(&a, peers + 2); /* After a quiet period, a new link is announced promptly. */
        alone_pass(&a, 20);
        assert_int_equal(a.links, peers + 1);
        cluster_destroy(a.cluster);
    }
}

/* Under load, the gaps between joins exceed the shortest batching delay, since each join makes every node notify every
 * other. */
TEST(slow_joins_are_announced_in_batches)
{
    enum { PEERS_BEFORE = 80, JOINS = 30, JOIN_MS = 100 };
    struct alone a;
    alone_init(&a, false);
    for (uint32_t i = 1; i <= PEERS_BEFORE; i++)
        alone_link(&a, i + 1);
    alone_pass(&a, 3000);
    a.links = 0;
    for (uint32_t i = 1; i <= JOINS; i++) {
        alone_link(&a, PEERS_BEFORE + i + 1);
        alone_pass(&a, JOIN_MS);
    }
    assert_in_range(a.links, PEERS_BEFORE, JOINS / 3 * (PEERS_BEFORE + JOINS));
    cluster_destroy(a.cluster);
}

/* A starting node claims once, when all its links are up, and not after each new link. */
TEST(a_node_that_starts_waits_for_its_links)
{
    struct alone a;
    alone_init(&a, true);
    cluster_discovered(a.cluster);
    for (uint32_t i = 1; i <= 30; i++) {
        alone_link(&a, i + 1);
        alone_pass(&a, 50);
        assert_true(alone_boots(&a));
    }
    alone_pass(&a, 50);
    assert_false(alone_boots(&a));
    assert_int_equal(a.claims, 0); /* The peers have sent no hello yet, and may hold all shards. */
    cluster_destroy(a.cluster);
}

static void alone_greet(struct alone *a, uint16_t peer, uint64_t digest)
{
    struct writer w;
    writer_begin(&w, MESSAGE_HELLO_VERSION, OP_HELLO);
    writer_list(&w, F_VERSIONS, 1);
    writer_must(mesh_put_uint(&w.buf, MESSAGE_VERSION));
    writer_must(mesh_put_empty(&w.buf));
    writer_number(&w, F_CLOCK, 1);
    writer_number(&w, F_COUNTER, 1);
    writer_number(&w, F_DIGEST, digest);
    writer_number(&w, F_KNOWS, MESSAGE_KNOWS_REQUIRED);
    writer_list(&w, F_ENTRIES, 0);
    writer_list(&w, F_HOLDS, 0);
    assert_int_equal(cluster_receive(a->cluster, peer, writer_end(&w)), MESH_OK);
    mesh_buf_fini(&w.buf);
}

/* A list of links is costly, since it names every node, and the next new link makes it out of date. */
TEST(a_node_that_gains_links_postpones_its_requests_for_lists)
{
    enum { LINK_MS = 40, EARLY_PEERS = 70, PEERS = 120 };
    struct alone a;
    alone_init(&a, false);
    for (uint32_t i = 1; i <= PEERS; i++) {
        alone_greet(&a, alone_link(&a, i + 1), i); /* No two peers have the same links. */
        alone_pass(&a, LINK_MS);
        if (i == EARLY_PEERS) /* At this point, join_ms has not passed yet. */
            assert_int_equal(a.asks, 0);
    }
    assert_true(a.asks > 0); /* A link that keeps going down and up must not prevent claims for ever. */
    cluster_destroy(a.cluster);
}

/* All peers have the same links, so only a few are asked for the list. While none answers, the others are asked in
 * turn. */
TEST(few_peers_are_asked_for_the_same_list)
{
    struct alone a;
    alone_init(&a, false);
    for (uint32_t i = 0; i < 40; i++)
        alone_greet(&a, alone_link(&a, i + 2), 77);
    for (int ms = 0; ms < 1000 && a.asks == 0; ms++)
        alone_pass(&a, 1);
    assert_int_equal(a.asks, 8);
    alone_pass(&a, 400);
    assert_int_equal(a.asks, 40);
    cluster_destroy(a.cluster);
}

enum { EACH = CLUSTER_ENTRIES_MAX, PEERS = CLUSTER_CAPABILITIES_MAX / EACH + 2 };

static mesh_bytes capability_of(uint32_t peer, uint32_t i, char text[24])
{
    snprintf(text, 24, "c%u_%u", (unsigned)peer, (unsigned)i);
    return mesh_str(text);
}

static void alone_hear(struct alone *a, uint16_t peer, uint32_t number)
{
    static char texts[EACH][24];
    mesh_bytes names[EACH];
    for (uint32_t i = 0; i < EACH; i++)
        names[i] = capability_of(number, i, texts[i]);
    cluster_beam_capabilities(a->cluster, peer, names, EACH, 4096);
    alone_pass(a, 1);
}

static bool alone_knows(struct alone *a, uint32_t number, uint32_t i)
{
    char text[24];
    struct cluster_view sight;
    return cluster_get_view(a->cluster, capability_of(number, i, text), &sight) && sight.nodes == 1;
}

/* Each peer has different capabilities. Those beyond the limit stay unknown until others are gone, with no other
 * effect. */
TEST(capabilities_beyond_the_limit)
{
    struct alone a;
    uint16_t peers[PEERS];
    alone_init(&a, false);
    for (uint32_t p = 0; p < PEERS; p++) {
        char name[16];
        snprintf(name, sizeof name, "n%u@h", (unsigned)p);
        assert_int_equal(cluster_link_up(a.cluster, mesh_str(name), p + 2, CLUSTER_BEAM, &peers[p]), MESH_OK);
        alone_hear(&a, peers[p], p);
    }
    assert_true(alone_knows(&a, 0, 0) && alone_knows(&a, PEERS - 4, EACH - 1));
    assert_false(alone_knows(&a, PEERS - 1, EACH - 1));
    cluster_link_down(a.cluster, peers[0]);
    alone_hear(&a, peers[PEERS - 1], PEERS - 1);
    for (uint32_t i = 0; i < EACH; i++)
        assert_true(alone_knows(&a, PEERS - 1, i) && alone_knows(&a, 1, i) && !alone_knows(&a, 0, i));
    cluster_destroy(a.cluster);
}

TEST(a_beam_node_does_not_inherit_the_hello_of_its_name)
{
    struct pair p;
    uint16_t peer;
    pair_init(&p, 2);
    pair_link(&p, 0, 1);
    struct cluster *c = p.node[0].cluster;
    assert_true(cluster_is_ready(c, p.node[0].peer[1]));
    pair_unlink(&p, 0, 1);
    assert_int_equal(cluster_link_up(c, mesh_str(p.node[1].name), 9, CLUSTER_BEAM, &peer), MESH_OK);
    assert_false(cluster_is_ready(c, peer));
    pair_fini(&p);
}

/* Pods get new names with each deployment, so a long-running node has to reuse the slots of its member table. */
TEST(a_lost_peer_keeps_no_list_of_links)
{
    struct alone a;
    alone_init(&a, false);
    for (uint32_t number = 1; number <= CLUSTER_MEMBERS_MAX; number++) {
        struct writer w;
        const uint16_t peer = alone_link(&a, number);
        alone_greet(&a, peer, 1);
        writer_begin(&w, MESSAGE_VERSION, OP_LIST);
        writer_number(&w, F_DIGEST, 1);
        writer_list(&w, F_NODES, 0);
        assert_int_equal(cluster_receive(a.cluster, peer, writer_end(&w)), MESH_OK);
        mesh_buf_fini(&w.buf);
        cluster_link_down(a.cluster, peer);
    }
    const char *violated = cluster_check(a.cluster);
    cluster_destroy(a.cluster);
    assert_null(violated);
}
