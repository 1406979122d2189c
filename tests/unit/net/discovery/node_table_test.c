/* Seeded simulation of nodes that find each other through a node table. Each node has a real source and roster, and its
 * own clock. The table is a model with compare-and-swap, in which a round takes some time. */
#include <stdio.h>

#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "net/discovery/node_table.h"
#include "support/check.h"
#include "support/limits.h"
#include "support/random.h"
#include "support/rounds.h"

enum { NODES_MAX = 40, ROWS_MAX = 3000, STEP_MS = 10 };
#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS UINT64_C(60000)

struct table {
    struct node_row rows[ROWS_MAX];
    uint32_t count;
    uint64_t version;
    bool is_down;
};

struct node {
    char name[16];
    struct roster roster;
    struct source *source; /* The node's discovery source, or NULL unless the node runs. */
    struct node_table_round round;
    struct table *table;
    uint64_t clock_ms; /* The offset of the node's clock from `now_ms`. */
    /* The table version that the running round has read, and the time at which the round ends, or 0 if none runs. */
    uint64_t read_version, round_end_ms;
    uint64_t ready_ms; /* The time at which the source ceased to be pending. */
    int cookie;
    unsigned dials, dialled;
    bool is_cut, was_alone; /* `was_alone` is set if the node became ready with no link and no listed name. */
    struct net_dial_options last_options;
};

static struct node nodes[NODES_MAX];
static struct table production, copy;
static bool links[NODES_MAX][NODES_MAX];
static uint64_t now_ms, seed;

static uint64_t draw(void *context)
{
    (void)context;
    return random_next(&seed);
}

static uint64_t time_of(const struct node *n)
{
    return now_ms + n->clock_ms;
}

static void on_dial(void *context, const char *name, struct net_dial_options options)
{
    struct node *n = context;
    n->dials++;
    n->last_options = options;
    nodes[atoi(name + 1)].dialled++;
}

static struct node *start_with(int i, struct table *table, struct node_table_options options)
{
    struct node *n = &nodes[i];
    *n = (struct node){.table = table, .clock_ms = 1 + draw(NULL) % (1000 * MINUTE_MS)};
    snprintf(n->name, sizeof n->name, "n%d@h", i);
    roster_init(&n->roster,
                &(struct roster_options){n->name, 3000, on_dial, draw, n, limits_create(limits_ignore_wake, NULL)});
    options.round = &n->round;
    n->source = node_table_create(&n->roster, &options);
    return n;
}

static struct node *start_at(int i, struct table *table, const char *address, uint16_t port)
{
    struct node_table_options options = {.own.port = port};
    snprintf(options.own.address, sizeof options.own.address, "%s", address);
    return start_with(i, table, options);
}

static struct node *start(int i)
{
    return start_at(i, &production, "10.0.0.1", (uint16_t)(5000 + i));
}

static void kill_node(int i)
{
    struct node *n = &nodes[i];
    for (int k = 0; k < NODES_MAX; k++) {
        if (links[i][k])
            roster_link_down(&nodes[k].roster, n->name, 1, ROSTER_END_OTHER, time_of(&nodes[k]));
        links[i][k] = links[k][i] = false;
    }
    source_destroy(n->source);
    n->source = NULL;
    free(n->round.rows);
    free(n->roster.options.limits);
    roster_fini(&n->roster);
}

static void delete_row(struct table *t, uint64_t key)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->rows[i].key == key)
            t->rows[i] = t->rows[--t->count];
}

static void begin_round(struct node *n)
{
    n->round.count = (uint32_t)min_u64(n->table->count, NODE_TABLE_ROWS_MAX);
    n->round.rows = realloc(n->round.rows, (n->round.count + 1) * sizeof *n->round.rows);
    assert_non_null(n->round.rows);
    memcpy(n->round.rows, n->table->rows, n->round.count * sizeof *n->round.rows);
    n->read_version = n->table->version;
    n->round_end_ms = now_ms + 1 + draw(NULL) % (UINT64_C(3) * STEP_MS);
}

static void end_round(struct node *n)
{
    struct table *t = n->table;
    const bool conflicts = n->round.renews && n->read_version != t->version;
    n->round.outcome = t->is_down ? MESH_ESYSTEM : conflicts ? MESH_ENOTSAVED : MESH_OK;
    if (n->round.renews && n->round.outcome == MESH_OK) {
        for (uint32_t i = 0; i < n->round.expired_count; i++)
            delete_row(t, n->round.expired[i]);
        delete_row(t, n->round.own.key);
        t->rows[t->count++] = n->round.own;
        t->version++;
    }
    n->round_end_ms = 0;
    node_table_end_round(n->source, time_of(n));
}

static void end_dial(struct node *n, struct node *peer)
{
    if (peer->source == NULL || n->is_cut || peer->is_cut) {
        (void)roster_dial_failed(&n->roster, peer->name, &(struct net_reason){.why = NET_TIMEOUT}, time_of(n));
    } else if (peer->cookie != n->cookie) {
        const struct net_reason reason = {.why = NET_HANDSHAKE, .mismatch = true, .wrong_cookie = true};
        (void)roster_dial_failed(&n->roster, peer->name, &reason, time_of(n));
        n->source->ops->on_wrong_cookie(n->source, peer->name, time_of(n));
    } else {
        links[n - nodes][peer - nodes] = links[peer - nodes][n - nodes] = true;
        roster_link_up(&n->roster, peer->name, time_of(n));
        roster_link_up(&peer->roster, n->name, time_of(peer));
    }
}

static unsigned count_links(int i)
{
    unsigned count = 0;
    for (int k = 0; k < NODES_MAX; k++)
        count += links[i][k];
    return count;
}

static unsigned count_absent(const struct node *n)
{
    unsigned count = 0;
    for (size_t i = 0; i < n->roster.count; i++)
        count += roster_is_expected(&n->roster, &n->roster.peers[i], time_of(n));
    return count;
}

static void step(struct node *n)
{
    struct source_action action;
    if (n->round_end_ms != 0 && n->round_end_ms <= now_ms)
        end_round(n);
    if (source_next(n->source, time_of(n), &action))
        begin_round(n);
    roster_run(&n->roster, time_of(n));
    for (size_t i = 0; i < n->roster.count; i++)
        if (n->roster.peers[i].state == ROSTER_DIALLING)
            end_dial(n, &nodes[atoi(n->roster.peers[i].name + 1)]);
    if (n->ready_ms == 0 && !n->source->status.is_pending) {
        n->ready_ms = now_ms;
        n->was_alone = count_links((int)(n - nodes)) + count_absent(n) == 0;
    }
}

static void pass(uint64_t ms)
{
    for (const uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += STEP_MS)
        for (struct node *n = nodes; n < nodes + NODES_MAX; n++)
            if (n->source != NULL)
                step(n);
}

/* Waits until a node that has just started is no longer pending, and returns how long that took. */
static uint64_t await_ready(const struct node *n)
{
    const uint64_t began_ms = now_ms;
    while (n->ready_ms == 0) {
        assert_true(now_ms < began_ms + MINUTE_MS);
        pass(STEP_MS);
    }
    return n->ready_ms - began_ms;
}

static void start_cluster(int count)
{
    for (int i = 0; i < count; i++)
        start(i);
    pass(5 * SECOND_MS + (uint64_t)count * 400);
    for (int i = 0; i < count; i++)
        assert_int_equal(count_links(i), count - 1);
}

static int reset(void **state)
{
    (void)state;
    for (int i = 0; i < NODES_MAX; i++)
        if (nodes[i].source != NULL)
            kill_node(i);
    memset(nodes, 0, sizeof nodes);
    production.count = copy.count = 0;
    production.version = 0;
    production.is_down = false;
    return 0;
}

FIXTURE(reset, reset)

/* ---- starts ---- */

TEST(nodes_that_start_together_are_never_alone)
{
    for (uint64_t round = 0; round < random_seeds(60); round++) {
        const int count = round == 0 ? NODES_MAX : 2 + (int)(round % 5);
        seed = round + 1;
        start_cluster(count);
        for (int i = 0; i < count; i++)
            assert_true(nodes[i].ready_ms != 0 && !nodes[i].was_alone);
        reset(state);
    }
}

TEST(a_later_node_finds_a_cluster_of_any_size_at_any_time)
{
    for (uint64_t round = 0; round < random_seeds(40); round++) {
        const int count = round == 0 ? NODES_MAX - 1 : 1 + (int)(round % 4);
        seed = round + 1;
        start_cluster(count);
        pass(draw(NULL) % (UINT64_C(2) * NODE_TABLE_HEARTBEAT_MS));
        await_ready(start(count));
        assert_true(count_links(count) > 0);
        reset(state);
    }
}

TEST(a_restart_waits_briefly_and_dials_no_dead_node)
{
    assert_in_range(await_ready(start(0)), NODE_TABLE_GATHER_MS, NODE_TABLE_GATHER_MS + 400);
    kill_node(0);
    assert_in_range(await_ready(start(0)), NODE_TABLE_GATHER_MS, NODE_TABLE_GATHER_MS + 400);
    assert_int_equal(production.count, 1);
    kill_node(0);
    assert_in_range(await_ready(start(1)), NODE_TABLE_WATCH_MS, NODE_TABLE_WATCH_MS + 400);
    assert_true(nodes[1].was_alone && nodes[1].dials == 0);
}

TEST(a_replacement_is_answered_while_the_link_to_its_predecessor_lasts)
{
    start_cluster(2);
    links[1][0] = false; /* Node 0 does not notice that node 1 is killed. */
    kill_node(1);
    start_at(1, &production, "10.0.0.2", 5001)->is_cut = true;
    await_ready(&nodes[1]);
    assert_false(nodes[1].was_alone);
}

TEST(a_dial_has_the_recorded_endpoint)
{
    start_at(0, &production, "10.0.0.7", 4370)->is_cut = true;
    await_ready(start(1));
    assert_string_equal(nodes[1].last_options.endpoint.address, "10.0.0.7");
    assert_int_equal(nodes[1].last_options.endpoint.port, 4370);
}

TEST(a_running_node_that_cannot_be_reached_stays_listed_until_it_ends)
{
    start_cluster(2);
    start(2)->is_cut = true;
    await_ready(&nodes[2]);
    for (int second = 0; second < 100; second++, pass(SECOND_MS))
        assert_int_equal(count_absent(&nodes[2]), 2);
    kill_node(0);
    pass(NODE_TABLE_LISTED_MS + 2 * SECOND_MS);
    assert_int_equal(count_absent(&nodes[2]), 1);
    nodes[2].is_cut = false;
    pass(2 * SECOND_MS);
    assert_true(links[1][2]);
}

TEST(a_start_outwaits_an_outage_of_the_database)
{
    start_cluster(2);
    production.is_down = true;
    start(2);
    pass(UINT64_C(2) * NODE_TABLE_EXPIRY_MS);
    assert_true(nodes[2].source->status.is_pending && nodes[2].source->status.is_doubtful);
    production.is_down = false;
    await_ready(&nodes[2]);
    assert_int_equal(count_links(2), 2);
    assert_int_equal(production.count, 3);
}

/* ---- nodes that must stay apart ---- */

TEST(the_rows_of_a_copy_are_never_dialled)
{
    start_cluster(3);
    copy = production;
    struct node *staging = start_at(3, &copy, "10.0.1.1", 5000);
    /* The copy is refreshed with newer rows while the staging node runs. */
    for (int restores = 0; restores < 3; restores++) {
        pass(NODE_TABLE_HEARTBEAT_MS + 2 * SECOND_MS);
        copy = production;
    }
    pass(UINT64_C(2) * NODE_TABLE_EXPIRY_MS);
    assert_true(staging->was_alone && staging->dials == 0 && staging->dialled == 0);
    assert_int_equal(copy.count, 1);
}

TEST(nodes_with_another_cookie_are_dialled_once_and_keep_their_rows)
{
    start_cluster(2);
    start(2)->cookie = 1;
    start(3)->cookie = 1;
    pass(NODE_TABLE_FOREIGN_MS - MINUTE_MS);
    assert_true(links[2][3] && count_links(2) == 1 && count_absent(&nodes[2]) == 0);
    assert_in_range(nodes[2].dials, 2, 3);
    assert_int_equal(production.count, 4);
}

TEST(a_client_dials_and_is_not_dialled)
{
    start_cluster(2);
    start_at(2, &production, "10.0.0.2", 0);
    start_at(3, &production, "10.0.0.3", 0);
    pass(MINUTE_MS);
    assert_true(links[2][0] && links[2][1] && !links[2][3]);
    assert_int_equal(nodes[2].dialled, 0);
}

TEST(passive_nodes_are_dialled_but_neither_dial_nor_answer_each_other)
{
    for (int i = 0; i < 2; i++)
        start_with(i, &production, (struct node_table_options){.own.port = 5000, .is_passive = true});
    pass(UINT64_C(4) * NODE_TABLE_HEARTBEAT_MS);
    assert_in_range(production.version, 2 * 4, 2 * 5);
    await_ready(start(2));
    assert_true(links[2][0] && links[2][1]);
    assert_int_equal(nodes[0].dials + nodes[1].dials, 0);
}

TEST(a_running_node_with_the_same_name_is_a_twin)
{
    for (int is_elsewhere = 0; is_elsewhere < 2; is_elsewhere++) {
        await_ready(start(0));
        struct node *twin = start_at(1, &production, is_elsewhere ? "10.0.0.2" : "10.0.0.1", 6000);
        memcpy(twin->name, nodes[0].name, sizeof nodes[0].name);
        memcpy(twin->round.own.name, nodes[0].name, sizeof nodes[0].name);
        await_ready(twin);
        assert_true(twin->source->status.twin_ms != 0);
        assert_string_equal(twin->source->status.twin, "10.0.0.1");
        reset(state);
    }
}

/* ---- bounds ---- */

TEST(a_linked_cluster_writes_only_heartbeats)
{
    start_cluster(5);
    const uint64_t before = production.version;
    pass(UINT64_C(10) * NODE_TABLE_HEARTBEAT_MS);
    assert_in_range(production.version - before, 5 * 9, 5 * 10);
}

TEST(the_row_of_a_dead_node_expires)
{
    start_cluster(3);
    kill_node(2);
    pass(NODE_TABLE_EXPIRY_MS + 3 * SECOND_MS);
    assert_int_equal(production.count, 2);
}

TEST(a_crowd_of_dead_rows_is_deleted_soon_and_hides_no_node_for_long)
{
    for (production.count = 0; production.count < ROWS_MAX - NODES_MAX; production.count++)
        production.rows[production.count] = (struct node_row){.key = draw(NULL), .endpoint.port = 1, .name = "n9@h"};
    start(0);
    start(1);
    pass(15 * SECOND_MS);
    assert_true(links[0][1]);
    assert_in_range(production.count, 2, NODE_TABLE_CROWD + 1);
    assert_int_equal(nodes[9].dialled, 0);
    assert_true(times_reached_in(nodes[0].roster.options.limits, "discovered_names") > 0);
}
