/* Tests of the functions that Mesh 0.1.4 nodes call, including stopping live actors. The caller is a C node. */
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/net/nodes.h"

#include <stdio.h>

#define CAPABILITIES "Elixir.Mesh.Cluster.Capabilities"
#define REBALANCING "Elixir.Mesh.Cluster.Rebalancing"
#define STOP "stop_actors_for_shards_local"

struct two {
    mesh_node *a, *b;
};

static int begin(void **state)
{
    static struct two t;
    nodes_begin();
    t.a = nodes_start("a@127.0.0.1", NULL, NULL);
    t.b = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(t.a, t.b);
    assert_int_equal(mesh_register_capability(t.a, "test", NULL), MESH_OK);
    assert_int_equal(mesh_wait_for(t.a, 2, PATIENCE_MS), MESH_OK);
    *state = &t;
    return 0;
}

static int end(void **state)
{
    const struct two *t = *state;
    assert_int_equal(mesh_node_stop(t->b), MESH_OK);
    assert_int_equal(mesh_node_stop(t->a), MESH_OK);
    return 0;
}

/* Calls a function on node a from node b, and writes the reply to `text`. */
static int call(const struct two *t, const char *module, const char *function, mesh_term args, char *text, size_t size)
{
    mesh_buf value;
    int rc = mesh_rpc(t->b, "a@127.0.0.1", module, function, args, PATIENCE_MS, &value);
    mesh_inspect_text(mesh_buf_term(&value), text, size);
    mesh_buf_fini(&value);
    return rc;
}

static void expect(const struct two *t, const char *module, const char *function, const char *args, const char *reply)
{
    char text[200];
    mesh_buf list;
    parse_new(&list, args);
    assert_int_equal(call(t, module, function, mesh_buf_term(&list), text, sizeof text), MESH_OK);
    assert_string_equal(text, reply);
    mesh_buf_fini(&list);
}

static void refused(const struct two *t, const char *module, const char *function, const char *args)
{
    char text[200];
    mesh_buf list;
    parse_new(&list, args);
    assert_int_equal(call(t, module, function, mesh_buf_term(&list), text, sizeof text), MESH_ECRASHED);
    assert_int_equal(strncmp(text, "{:EXIT, {:badarg, ", 18), 0);
    mesh_buf_fini(&list);
}

TEST(queries_return_node_data)
{
    const struct two *t = *state;
    expect(t, "Elixir.Process", "whereis", "[Mesh.Nowhere]", "nil");
    expect(t, CAPABILITIES, "nodes_for", "[:test]", "[:\"a@127.0.0.1\"]");
    expect(t, CAPABILITIES, "nodes_for", "[:none]", "[]");
    expect(t, CAPABILITIES, "all_capabilities", "[]", "[:test]");
    expect(t, "Elixir.Mesh", "nodes_for", "[:test]", "[:\"a@127.0.0.1\"]");
    expect(t, "Elixir.Mesh", "all_capabilities", "[]", "[:test]");
    expect(t, "Elixir.Mesh", "owner_node", "[4095, :test]", "{:ok, :\"a@127.0.0.1\"}");
    expect(t, "Elixir.Mesh", "owner_node", "[0, :none]", "{:error, :no_nodes}");
    expect(t, "Elixir.Mesh", "shard_for", "[\"player_123\"]", "1187");
    expect(t, REBALANCING, "enter_rebalancing_mode_local", "[[:test]]", ":ok");
    expect(t, REBALANCING, "exit_rebalancing_mode_local", "[[:test]]", ":ok");
    expect(t, "Elixir.Mesh.Actors.ActorOwnerSupervisor", "sync_shards", "[]", ":ok");
}

TEST(bad_arguments_are_rejected)
{
    const struct two *t = *state;
    refused(t, "Elixir.Process", "whereis", "[\"Mesh\"]");
    refused(t, CAPABILITIES, "update_capabilities_from_remote", "[:x@h, :test]");
    refused(t, CAPABILITIES, "nodes_for", "[1]");
    refused(t, "Elixir.Mesh", "owner_node", "[4096, :test]");
    refused(t, "Elixir.Mesh", "owner_node", "[:test, 0]");
    refused(t, "Elixir.Mesh", "shard_for", "[:player]");
    refused(t, REBALANCING, "enter_rebalancing_mode_local", "[:test]");
    refused(t, REBALANCING, STOP, "[[{65536, :test}]]");
    refused(t, REBALANCING, STOP, "[:test, 1]");
}

/* A C node announces its capabilities in its own protocol, so an update about it through this function is ignored. */
TEST(updates_about_c_nodes_are_ignored)
{
    const struct two *t = *state;
    expect(t, CAPABILITIES, "update_capabilities_from_remote", "[:\"b@127.0.0.1\", [:test]]", ":ok");
    expect(t, CAPABILITIES, "update_capabilities_from_remote", "[:\"q@127.0.0.1\", [:test]]", ":ok");
    expect(t, CAPABILITIES, "nodes_for", "[:test]", "[:\"a@127.0.0.1\"]");
}

/* ---- stops ------------------------------------------------------------------------------------------------------- */

enum { ACTORS = 50 };

static int put_shards(mesh_buf *out, uint32_t first, uint32_t step)
{
    int rc = mesh_put_list(out, (MESH_DEFAULT_SHARDS - first + step - 1) / step);
    for (uint32_t s = first; s < MESH_DEFAULT_SHARDS && rc == MESH_OK; s += step) {
        rc = mesh_put_tuple(out, 2);
        rc = rc ? rc : mesh_put_uint(out, s);
        rc = rc ? rc : mesh_put_atom(out, mesh_str("test"));
    }
    return rc ? rc : mesh_put_empty(out);
}

/* Asks node a to stop the actors of every `step`-th shard from `first` on, and returns whether the answer is :ok. Any
 * thread may call it. */
static bool stops(const struct two *t, uint32_t first, uint32_t step)
{
    char text[64] = "";
    mesh_buf list, args;
    mesh_buf_init(&list);
    mesh_buf_init(&args);
    int rc = put_shards(&list, first, step);
    rc = rc ? rc : mesh_build(&args, "[~t, 1]", mesh_buf_term(&list));
    rc = rc ? rc : call(t, REBALANCING, STOP, mesh_buf_term(&args), text, sizeof text);
    mesh_buf_fini(&args);
    mesh_buf_fini(&list);
    return rc == MESH_OK && strcmp(text, ":ok") == 0;
}

/* The actors have ended when the answer comes. The next call to one waits until it is clear that no node takes its
 * shard. */
TEST(actors_of_yielded_shards_stop)
{
    const struct two *t = *state;
    int odd = 0;
    char id[16], first_odd[16] = "";
    script_reset();
    for (int i = 0; i < ACTORS; i++) {
        snprintf(id, sizeof id, "id_%d", i);
        assert_int_equal(act_number(t->a, id, act_add, NULL), 1);
        if (mesh_shard_for(mesh_str(id)) % 2 == 1 && odd++ == 0)
            snprintf(first_odd, sizeof first_odd, "%s", id);
    }
    assert_true(stops(t, 1, 2));
    assert_int_equal(script_count(&script.terminates), odd);
    assert_true(stops(t, 1, 2)); /* The second time, there is nothing left to stop. */
    assert_int_equal(script_count(&script.terminates), odd);
    assert_int_equal(act_number(t->a, first_odd, act_add, NULL), 2); /* The actor is restored from its snapshot. */
}

static atomic_bool may_end;
static struct gate held = GATE_INIT;

static int act_hold(struct scene *s)
{
    const struct timespec moment = {0, 1000000};
    gate_add(&held);
    while (!atomic_load(&may_end))
        nanosleep(&moment, NULL);
    return act_ok(s);
}

static void *run_stop(void *t)
{
    return stops(t, 0, 1) ? t : NULL;
}

static void *run_hold(void *node)
{
    return act_call(node, "one", act_hold, NULL, NULL) == MESH_OK ? node : NULL;
}

static uint64_t count_held(mesh_node *node)
{
    return cluster_stats_of(node).held;
}

/* The stop waits for a running handler, and that handler's caller gets its reply. */
TEST(stop_waits_for_a_running_handler)
{
    struct two *t = *state;
    pthread_t stopper, holder;
    void *stopped, *answered;
    const struct timespec moment = {0, 1000000};
    script_reset();
    atomic_store(&may_end, false);
    assert_int_equal(pthread_create(&holder, NULL, run_hold, t->a), 0);
    gate_await(&held, 1);
    assert_int_equal(pthread_create(&stopper, NULL, run_stop, t), 0);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; count_held(t->a) > 0; nanosleep(&moment, NULL))
        assert_true(now_ms() < until_ms);
    const int before = script_count(&script.terminates);
    atomic_store(&may_end, true);
    assert_int_equal(pthread_join(stopper, &stopped), 0);
    assert_int_equal(pthread_join(holder, &answered), 0);
    assert_ptr_equal(stopped, t);
    assert_ptr_equal(answered, t->a);
    assert_true(script_count(&script.terminates) > before);
    assert_true(stops(t, 0, 1)); /* Now there is nothing left to wait for. */
}

/* The node that joins changes the view, so this one claims shards again while the stop is waiting for the handler. */
TEST(stop_succeeds_although_a_node_joins_meanwhile)
{
    struct two *t = *state;
    pthread_t stopper, holder;
    void *stopped, *answered;
    const struct timespec moment = {0, 1000000};
    atomic_store(&may_end, false);
    assert_int_equal(pthread_create(&holder, NULL, run_hold, t->a), 0);
    gate_await(&held, 2);
    assert_int_equal(pthread_create(&stopper, NULL, run_stop, t), 0);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; count_held(t->a) > 0; nanosleep(&moment, NULL))
        assert_true(now_ms() < until_ms);
    assert_int_equal(mesh_register_capability(t->b, "test", NULL), MESH_OK);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; count_held(t->a) == 0; nanosleep(&moment, NULL))
        assert_true(now_ms() < until_ms);
    atomic_store(&may_end, true);
    assert_int_equal(pthread_join(stopper, &stopped), 0);
    assert_int_equal(pthread_join(holder, &answered), 0);
    assert_ptr_equal(stopped, t);
    assert_ptr_equal(answered, t->a);
}

int main(void)
{
    return cases_run(begin, end);
}
