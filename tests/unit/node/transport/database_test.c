/* Tests of what whole nodes on loopback record in their database, and whom they find through it. */
#include "node/transport/junction.h"
#include "support/fixtures/setup.h"
#include "support/net/join.h"
#include "support/net/nodes.h"
#include "support/store/server.h"

enum { A, B, OTHER, NODES };

static mesh_node *nodes[NODES];
static mesh_store *stores[NODES];

static void start(int i, const char *name, mesh_cluster_options options)
{
    const mesh_module module = agent_module(true);
    mesh_reason why;
    assert_int_equal(mesh_store_open(server_address(DATABASE_DIRECT), &stores[i], &why), MESH_OK);
    nodes[i] = new_node((mesh_node_options){.name = name, .workers = 1, .no_spin = true, .store = stores[i]});
    assert_int_equal(mesh_register_module(nodes[i], &module), MESH_OK);
    options.size = sizeof options;
    options.cookie = COOKIE;
    options.epmd_port = nodes_epmd_port();
    assert_int_equal(join_without_daemon(nodes[i], &options, &why), MESH_OK);
}

static void stop(int i)
{
    agent_stop(nodes[i]);
    assert_int_equal(mesh_store_close(stores[i]), MESH_OK);
}

static int start_cluster(void **state)
{
    (void)state;
    nodes_begin();
    start(A, "a@127.0.0.1", (mesh_cluster_options){0});
    start(B, "b@localhost", (mesh_cluster_options){0});
    nodes_await(nodes[A], 1);
    nodes_await(nodes[B], 1);
    return 0;
}

static int stop_cluster(void **state)
{
    (void)state;
    stop(B);
    stop(A);
    return 0;
}

static bool has_row(const char *name)
{
    char query[128];
    snprintf(query, sizeof query, "SELECT count(*) FROM mesh_rows WHERE part = %d AND position('%s' IN value) > 0",
             STORE_NODE, name);
    return strcmp(server_ask(query), "0") != 0;
}

static int reply_with_one(struct scene *s)
{
    return mesh_reply(s->from, mesh_constant("1"));
}

TEST(the_rows_count_as_no_states)
{
    mesh_store_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_store_stats_read(nodes[A], &stats), MESH_OK);
    assert_true(has_row("a@127.0.0.1") && has_row("b@localhost"));
    assert_string_equal(server_ask("SELECT count(state) FROM mesh_states"), "0");
    assert_true(stats.saved + stats.not_saved < stats.commits);
}

TEST(a_tool_records_nothing_and_dials_no_node)
{
    start(OTHER, "tool@127.0.0.1", (mesh_cluster_options){.hidden = true, .unregistered = true});
    assert_int_equal(junction_of(nodes[OTHER])->discovery.strategy_count, 0);
    assert_int_equal(mesh_connect(nodes[OTHER], "a@127.0.0.1", PATIENCE_MS), MESH_OK);
    stop(OTHER);
    assert_false(has_row("tool@"));
}

TEST(a_hidden_node_finds_the_cluster_before_its_first_call)
{
    nodes_give(nodes, 2);
    start(OTHER, "client@127.0.0.1", (mesh_cluster_options){.hidden = true, .boot_ms = PATIENCE_MS});
    assert_int_equal(act_number(nodes[OTHER], "id", reply_with_one, NULL), 1);
    nodes_await(nodes[A], 1);
    stop(OTHER);
}

TEST(a_malformed_row_hides_no_node)
{
    server_ask("INSERT INTO mesh_rows(row, key, part, name, value) SELECT v, key, part, '12345678', v "
               "FROM (SELECT key, part FROM mesh_rows WHERE position('b@localhost' IN value) > 0) r, "
               "unnest(ARRAY['\\x68ff', '\\x6101']::bytea[]) v");
    start(OTHER, "c@127.0.0.1", (mesh_cluster_options){0});
    nodes_await(nodes[OTHER], 2);
    stop(OTHER);
}

int main(void)
{
    if (!server_start()) {
        print_message("skipped: PostgreSQL is not installed\n");
        return 0;
    }
    const int failed = cases_run(start_cluster, stop_cluster);
    server_remove();
    return failed;
}
