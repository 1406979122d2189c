/* System tests of the capability protocol between C nodes and Elixir Mesh 0.1.4
 * (tests/system/beam/elixir/mesh_peer.exs). Nodes x and y run Elixir; a and b are C nodes. */
#include "support/net/nodes.h"

#include <poll.h>
#include <stdio.h>

#include "support/net/beam.h"

enum { IDS = 10000, X = 0, Y = 1 };

struct four {
    uint16_t port;
    pid_t epmd;
    struct beam beam[2];
    mesh_node *node[2];
};

static int begin(void **state)
{
    static struct four f;
    const char *const names[] = {"x@127.0.0.1", "y@127.0.0.1"};
    f.port = free_port();
    f.epmd = beam_start_epmd(f.port);
    nodes_use_epmd(f.port);
    beam_start_elixir(f.beam, names, 2, COOKIE, f.port);
    f.node[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    f.node[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    *state = &f;
    return 0;
}

static void stop_node(struct four *f, size_t i)
{
    if (f->node[i] != NULL)
        assert_int_equal(mesh_node_stop(f->node[i]), MESH_OK);
    f->node[i] = NULL;
}

static void stop_beam(struct four *f, size_t i)
{
    if (f->beam[i].pid != 0)
        beam_stop(&f->beam[i]);
    f->beam[i].pid = 0;
}

static int end(void **state)
{
    struct four *f = *state;
    if (f == NULL)
        return 0;
    for (size_t i = 0; i < 2; i++) {
        stop_node(f, i);
        stop_beam(f, i);
    }
    beam_kill_program(f->epmd);
    return 0;
}

/* Writes the first letters of the nodes that have a capability, as a C node sees it. */
static void letters(mesh_node *node, const char *capability, char *text)
{
    mesh_names *names;
    assert_int_equal(mesh_nodes_for(node, capability, &names), MESH_OK);
    for (size_t i = 0; i < names->count; i++)
        *text++ = names->name[i][0];
    *text = '\0';
    mesh_names_free(names);
}

static void await_nodes(mesh_node *node, const char *capability, const char *wanted)
{
    const uint64_t until_ms = beam_now_ms() + BEAM_DEADLINE_MS;
    char text[8];
    for (letters(node, capability, text); strcmp(text, wanted) != 0; letters(node, capability, text)) {
        if (beam_now_ms() > until_ms)
            fail_msg("%s sees %s of %s, wanted %s", mesh_node_name(node), text, capability, wanted);
        poll(NULL, 0, 10);
    }
}

static void await_everywhere(struct four *f, const char *capability, const char *wanted)
{
    char expressions[200], quoted[16];
    snprintf(expressions, sizeof expressions, "Mesh.nodes_for(:%s) |> Enum.map_join(&String.first(to_string(&1)))",
             capability);
    snprintf(quoted, sizeof quoted, "\"%s\"", wanted);
    for (size_t i = 0; i < 2; i++) {
        beam_await(&f->beam[i], expressions, quoted);
        await_nodes(f->node[i], capability, wanted);
    }
}

static void connect_all(struct four *f)
{
    char expressions[64];
    for (size_t i = 0; i < 2; i++)
        for (size_t k = 0; k < 2; k++) {
            snprintf(expressions, sizeof expressions, "Node.ping(:\"%s\")", mesh_node_name(f->node[k]));
            beam_expect(&f->beam[i], expressions, ":pong");
        }
    beam_expect(&f->beam[X], "Node.ping(:\"y@127.0.0.1\")", ":pong");
    nodes_connect(f->node[0], f->node[1]);
}

static void start_mesh(struct four *f, size_t i)
{
    beam_expect(&f->beam[i], "Mesh.Supervisor.start()", ":ok");
}

/* ---- Capability views -------------------------------------------------------------------------------------------- */

/* Writes the first letter of the owner of each of 10,000 ids, as a C node sees it. */
static void owners_in_c(mesh_node *node, const char *capability, char *text)
{
    char id[16], owner[MESH_NAME_SIZE];
    for (int i = 1; i <= IDS; i++) {
        snprintf(id, sizeof id, "id_%d", i);
        assert_int_equal(mesh_owner_node(node, mesh_shard_for(mesh_str(id)), capability, owner, sizeof owner), MESH_OK);
        *text++ = owner[0];
    }
    *text = '\0';
}

/* Like owners_in_c, as an Elixir node sees it. */
static void owners_in_elixir(const struct beam *beam, const char *capability, char *text)
{
    char expressions[256], line[IDS + 8] = "";
    snprintf(
        expressions, sizeof expressions,
        "Enum.map_join(1..%d, fn i -> Mesh.owner_node(Mesh.shard_for(\"id_#{i}\"), :%s) |> elem(1) |> to_string |> "
        "String.first end)",
        IDS, capability);
    beam_send_input(beam, expressions);
    beam_read_result(beam, line, sizeof line);
    assert_int_equal(strlen(line), IDS + 2);
    memcpy(text, line + 1, IDS);
    text[IDS] = '\0';
}

/* Asserts that C and Elixir compute the same checksum of the ids' shards. */
static void shards_agree(struct four *f)
{
    char id[16], wanted[24];
    uint64_t sum = 0;
    for (int i = 1; i <= IDS; i++) {
        snprintf(id, sizeof id, "id_%d", i);
        sum = (sum * 31 + mesh_shard_for(mesh_str(id))) % 1000000007;
    }
    snprintf(wanted, sizeof wanted, "%llu", (unsigned long long)sum);
    for (size_t i = 0; i < 2; i++)
        beam_expect(&f->beam[i],
                    "Enum.reduce(1..10000, 0, &rem(&2 * 31 + Mesh.shard_for(\"id_#{&1}\"), 1_000_000_007))", wanted);
}

static void all_agree(struct four *f, const char *capability)
{
    char first[IDS + 1], other[IDS + 1];
    owners_in_c(f->node[0], capability, first);
    owners_in_c(f->node[1], capability, other);
    assert_string_equal(first, other);
    for (size_t i = 0; i < 2; i++) {
        owners_in_elixir(&f->beam[i], capability, other);
        assert_string_equal(first, other);
    }
}

/* Capabilities are registered before and after connecting, on either side. Mesh starts on y last. */
static void capability_views_agree_on_all_nodes(void **state)
{
    struct four *f = *state;
    start_mesh(f, X);
    beam_expect(&f->beam[X], "Mesh.register_capabilities([:beams, :early])", ":ok");
    assert_int_equal(mesh_register_capability(f->node[0], "early", NULL), MESH_OK);
    connect_all(f);
    assert_int_equal(mesh_register_capability(f->node[0], "late", NULL), MESH_OK);
    assert_int_equal(mesh_register_capability(f->node[1], "late", NULL), MESH_OK);
    assert_int_equal(mesh_register_capability(f->node[0], "native", NULL), MESH_OK);
    assert_int_equal(mesh_register_capability(f->node[1], "native", NULL), MESH_OK);
    beam_await(&f->beam[X], "Mesh.nodes_for(:late)", "[:\"a@127.0.0.1\", :\"b@127.0.0.1\"]");
    start_mesh(f, Y);
    beam_await(&f->beam[Y], "Mesh.nodes_for(:late)", "[:\"a@127.0.0.1\", :\"b@127.0.0.1\"]");
    beam_expect(&f->beam[Y], "Mesh.register_capabilities([:beams, :late])", ":ok");
    /* x must register again for y's sake: 0.1.4 announces capabilities only on nodeup and on registration. */
    beam_expect(&f->beam[X], "Mesh.register_capabilities([:beams, :early])", ":ok");
    await_everywhere(f, "beams", "xy");
    await_everywhere(f, "early", "ax");
    await_everywhere(f, "late", "aby");
    await_everywhere(f, "native", "ab");
    shards_agree(f);
    all_agree(f, "beams");
    all_agree(f, "early");
    all_agree(f, "late");
    beam_await(&f->beam[X], "Mesh.all_capabilities() |> Enum.sort()", "[:beams, :early, :late, :native]");
}

#define CALL_B(module, function, args) ":rpc.call(:\"b@127.0.0.1\", " module ", :" function ", " args ")"
#define CAPABILITIES "Mesh.Cluster.Capabilities"
#define REBALANCING "Mesh.Cluster.Rebalancing"

/* A capability that only C nodes have keeps its own strategy, and all C nodes agree on the owners. */
static void a_native_capability_keeps_its_strategy(void **state)
{
    struct four *f = *state;
    char first[IDS + 1], other[IDS + 1];
    size_t by_modulo = 0;
    owners_in_c(f->node[0], "native", first);
    owners_in_c(f->node[1], "native", other);
    assert_string_equal(first, other);
    owners_in_elixir(&f->beam[X], "native", other);
    for (size_t i = 0; i < IDS; i++)
        by_modulo += first[i] == other[i];
    assert_in_range(by_modulo, IDS / 4, 3 * IDS / 4);
    beam_expect(&f->beam[Y], CALL_B("Mesh", "shard_for", "[\"player_123\"]"), "1187");
    beam_expect(&f->beam[Y],
                "Enum.all?(0..4095, &(" CALL_B("Mesh", "owner_node", "[&1, :native]") " == :rpc.call(:\"a@127.0.0.1\","
                                                                                      " Mesh, :owner_node, [&1, "
                                                                                      ":native])))",
                "true");
    beam_expect(&f->beam[Y], CALL_B("Mesh", "owner_node", "[0, :nowhere]"), "{:error, :no_nodes}");
    beam_expect(&f->beam[Y], CALL_B("Mesh", "all_capabilities", "[]") " |> Enum.sort()",
                "[:beams, :early, :late, :native]");
    beam_expect(&f->beam[Y], CALL_B(CAPABILITIES, "nodes_for", "[:beams]"), "[:\"x@127.0.0.1\", :\"y@127.0.0.1\"]");
}

static void remote_function_arguments_are_validated(void **state)
{
    struct four *f = *state;
    static const char *const bad[] = {
        CALL_B("Process", "whereis", "[\"x\"]"),
        CALL_B(CAPABILITIES, "update_capabilities_from_remote", "[:x@h, :late]"),
        CALL_B(CAPABILITIES, "update_capabilities_from_remote", "[:x@h, [1, 2]]"),
        CALL_B(CAPABILITIES, "nodes_for", "[\"late\"]"),
        CALL_B(REBALANCING, "enter_rebalancing_mode_local", "[:late]"),
        CALL_B(REBALANCING, "exit_rebalancing_mode_local", "[%{}]"),
        CALL_B(REBALANCING, "stop_actors_for_shards_local", "[[{65536, :late}]]"),
        CALL_B(REBALANCING, "stop_actors_for_shards_local", "[[:late], 1]"),
        CALL_B("Mesh", "owner_node", "[4096, :late]"),
        CALL_B("Mesh", "owner_node", "[-1, :late]"),
        CALL_B("Mesh", "shard_for", "[:player]"),
    };
    char expressions[300];
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        snprintf(expressions, sizeof expressions, "match?({:badrpc, {:EXIT, {:badarg, _}}}, %s)", bad[i]);
        beam_expect(&f->beam[X], expressions, "true");
    }
    beam_expect(&f->beam[X], CALL_B("Process", "whereis", "[Mesh.Nowhere]"), "nil");
    beam_expect(&f->beam[X], "is_pid(" CALL_B("Process", "whereis", "[" REBALANCING "]") ")", "true");
    beam_expect(&f->beam[X],
                "ref = Process.monitor(" CALL_B("Process", "whereis", "[" CAPABILITIES "]") "); receive do {:DOWN, "
                                                                                            "^ref, _, _, reason} -> "
                                                                                            "reason after 100 -> "
                                                                                            ":alive end",
                ":alive");
    beam_expect(&f->beam[X], CALL_B("Mesh.Actors.ActorOwnerSupervisor", "sync_shards", "[]"), ":ok");
    beam_expect(&f->beam[X], CALL_B(REBALANCING, "enter_rebalancing_mode_local", "[[:late]]"), ":ok");
    beam_expect(&f->beam[X], CALL_B(REBALANCING, "exit_rebalancing_mode_local", "[[:late]]"), ":ok");
    beam_expect(&f->beam[X], CALL_B(REBALANCING, "stop_actors_for_shards_local", "[[]]"), ":ok");
    beam_expect(&f->beam[X],
                CALL_B(REBALANCING, "stop_actors_for_shards_local", "[for(s <- 0..4095, do: {s, :none}), 1]"), ":ok");
}

/* A third node sends an outdated update. A C node ignores it; a BEAM node accepts it, and is then corrected. */
static void stale_capability_updates_are_corrected(void **state)
{
    struct four *f = *state;
    beam_expect(&f->beam[Y], CALL_B(CAPABILITIES, "update_capabilities_from_remote", "[:\"x@127.0.0.1\", []]"), ":ok");
    beam_expect(&f->beam[Y], CALL_B(CAPABILITIES, "update_capabilities_from_remote", "[:\"a@127.0.0.1\", []]"), ":ok");
    beam_expect(&f->beam[Y], CALL_B(CAPABILITIES, "update_capabilities_from_remote", "[:\"q@127.0.0.1\", [:late]]"),
                ":ok");
    beam_expect(&f->beam[Y],
                ":rpc.call(:\"x@127.0.0.1\", " CAPABILITIES ", :update_capabilities_from_remote, [:\"a@127.0.0.1\", "
                "[:old]])",
                ":ok");
    await_everywhere(f, "early", "ax");
    await_everywhere(f, "late", "aby");
    await_everywhere(f, "old", "");
    mesh_cluster_stats stats = {.size = sizeof stats};
    for (const uint64_t until_ms = beam_now_ms() + BEAM_DEADLINE_MS; stats.retold == 0; poll(NULL, 0, 10)) {
        assert_true(beam_now_ms() < until_ms); /* the correction is counted only once the BEAM node has answered */
        assert_int_equal(mesh_cluster_stats_read(f->node[0], &stats), MESH_OK);
    }
    assert_in_range(stats.retold, 1, 4);
    assert_int_equal(stats.unheeded, 0);
}

static void give_up(mesh_node *node, const char *capability)
{
    assert_int_equal(mesh_unregister_capabilities(node, &capability, 1), MESH_OK);
}

/* Unregistering a node's last capability is announced too. */
static void unregistered_capabilities_are_announced(void **state)
{
    struct four *f = *state;
    give_up(f->node[0], "late");
    await_everywhere(f, "late", "by");
    give_up(f->node[0], "native");
    give_up(f->node[0], "early");
    await_everywhere(f, "native", "b");
    await_everywhere(f, "early", "x");
    /* In 0.1.4, this replaces the node's list. */
    beam_expect(&f->beam[Y], "Mesh.register_capabilities([:beams])", ":ok");
    await_everywhere(f, "late", "b");
    all_agree(f, "late");
}

/* A BEAM node is killed, and a C node is drained and stopped. */
static void departed_nodes_are_removed_from_views(void **state)
{
    struct four *f = *state;
    stop_beam(f, X);
    await_nodes(f->node[0], "beams", "y");
    await_nodes(f->node[1], "beams", "y");
    beam_await(&f->beam[Y], "Mesh.nodes_for(:beams)", "[:\"y@127.0.0.1\"]");
    assert_int_equal(mesh_drain(f->node[1], PATIENCE_MS), MESH_OK);
    beam_expect(&f->beam[Y], "Mesh.nodes_for(:late)", "[]"); /* holds as soon as the drain returns */
    beam_expect(&f->beam[Y], "Enum.sort(Node.list())", "[:\"a@127.0.0.1\", :\"b@127.0.0.1\"]");
    stop_node(f, 1);
    beam_await(&f->beam[Y], "Node.list()", "[:\"a@127.0.0.1\"]");
    await_nodes(f->node[0], "late", "");
}

/* ---- Moving actors ----------------------------------------------------------------------------------------------- */

enum { ACTORS = 300 };

static void call_all(mesh_node *node)
{
    char id[16];
    for (int i = 0; i < ACTORS; i++) {
        snprintf(id, sizeof id, "id_%d", i);
        assert_int_equal(act_call(node, id, act_ok, NULL, NULL), MESH_OK);
    }
}

static int count_owned(mesh_node *node, const char *owner)
{
    char id[16], name[MESH_NAME_SIZE];
    int count = 0;
    for (int i = 0; i < ACTORS; i++) {
        snprintf(id, sizeof id, "id_%d", i);
        assert_int_equal(mesh_owner_node(node, mesh_shard_for(mesh_str(id)), "test", name, sizeof name), MESH_OK);
        count += strcmp(name, owner) == 0;
    }
    return count;
}

/* x registers a's capability. When that returns, a has stopped exactly the actors that now belong to x. */
static void a_beam_takes_shards_of_a_c_node(void **state)
{
    struct four *f = *state;
    script_reset();
    start_mesh(f, X);
    assert_int_equal(mesh_register_capability(f->node[0], "test", NULL), MESH_OK);
    assert_int_equal(mesh_connect(f->node[0], "x@127.0.0.1", PATIENCE_MS), MESH_OK);
    beam_await(&f->beam[X], "Mesh.nodes_for(:test)", "[:\"a@127.0.0.1\"]");
    call_all(f->node[0]);
    const int before = script_count(&script.inits);
    assert_int_equal(before, ACTORS);
    beam_expect(&f->beam[X], "Mesh.register_capabilities([:test])", ":ok");
    const int stopped = script_count(&script.terminates);
    await_nodes(f->node[0], "test", "ax");
    assert_int_equal(stopped, count_owned(f->node[0], "x@127.0.0.1"));
    assert_in_range(stopped, ACTORS / 3, 2 * ACTORS / 3);
    assert_int_equal(script_count(&script.inits), before);
}

#define COUNT_ACTORS "DynamicSupervisor.count_children(Mesh.Actors.ActorSupervisor).active"

/* x runs actors for all ids. When a registers, x stops those that now belong to a. */
static void a_c_node_takes_shards_of_a_beam(void **state)
{
    struct four *f = *state;
    char wanted[80];
    give_up(f->node[0], "test");
    beam_await(&f->beam[X], "Mesh.nodes_for(:test)", "[:\"x@127.0.0.1\"]");
    await_nodes(f->node[0], "test", "x");
    beam_await(&f->beam[X],
               "Enum.count(0..299, fn i -> match?({:ok, _, _}, Mesh.call(%Mesh.Request{module: MyApp.Counter, id: "
               "\"id_#{i}\", payload: :where, capability: :test})) end)",
               "300");
    beam_expect(&f->beam[X], COUNT_ACTORS, "300");
    assert_int_equal(mesh_register_capability(f->node[0], "test", NULL), MESH_OK);
    beam_await(&f->beam[X], "Mesh.nodes_for(:test)", "[:\"a@127.0.0.1\", :\"x@127.0.0.1\"]");
    snprintf(wanted, sizeof wanted, "%d", count_owned(f->node[0], "x@127.0.0.1"));
    beam_await(&f->beam[X], COUNT_ACTORS, wanted);
    beam_expect(&f->beam[X], "Mesh.Cluster.Rebalancing.mode()", ":active");
}

#define STOP(shards)                                                                                                   \
    ":rpc.call(:\"a@127.0.0.1\", " REBALANCING ", :stop_actors_for_shards_local, [for(s <- " shards                    \
    ", do: {s, :slow}), 1])"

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

static int call_slow(mesh_node *node, act_fn fn)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, fn, NULL);
    const mesh_request request = {.capability = "slow",
                                  .module = "Agent",
                                  .id = mesh_str("one"),
                                  .payload = mesh_buf_term(&message),
                                  .timeout_ms = PATIENCE_MS};
    int rc = mesh_call(node, &request, &result);
    if (rc == MESH_OK)
        mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

static void *run_slow(void *node)
{
    return call_slow(node, act_hold) == MESH_OK ? node : NULL;
}

/* A request to stop actors is answered only after the last handler has returned and replied. */
static void a_stop_waits_for_handlers(void **state)
{
    struct four *f = *state;
    pthread_t thread;
    void *answered;
    assert_int_equal(mesh_register_capability(f->node[0], "slow", NULL), MESH_OK);
    beam_await(&f->beam[X], "Mesh.nodes_for(:slow)", "[:\"a@127.0.0.1\"]");
    assert_int_equal(call_slow(f->node[0], act_ok), MESH_OK);
    script_reset();
    atomic_store(&may_end, false);
    assert_int_equal(pthread_create(&thread, NULL, run_slow, f->node[0]), 0);
    gate_await(&held, 1);
    beam_expect(&f->beam[X],
                "stop = Task.async(fn -> " STOP("0..4095") " end); Process.put(:stop, stop); "
                                                           "Task.yield(stop, 400)",
                "nil");
    assert_int_equal(script_count(&script.terminates), 0);
    atomic_store(&may_end, true);
    beam_expect(&f->beam[X], "Task.await(Process.get(:stop))", ":ok");
    assert_int_equal(script_count(&script.terminates), 1);
    assert_int_equal(pthread_join(thread, &answered), 0);
    assert_ptr_equal(answered, f->node[0]);
}

/* The node that requested the shards never confirms that it has them. */
static void call_waits_for_an_unconfirmed_takeover_then_runs_locally(void **state)
{
    struct four *f = *state;
    const uint64_t began_ms = beam_now_ms();
    beam_expect(&f->beam[X], STOP("0..4095"), ":ok");
    assert_int_equal(call_slow(f->node[0], act_ok), MESH_OK);
    assert_in_range(beam_now_ms() - began_ms, 2900, PATIENCE_MS);
}

/* With only BEAM peers, a node does not wait for boot_ms, which here would outlast the call. */
static void a_node_among_beams_serves_at_once(void **state)
{
    struct four *f = *state;
    const mesh_epmd_list_options list = {.hosts = (const char *const[]){"x@127.0.0.1"}, .count = 1};
    const mesh_discovery discovery = {"epmd", &list};
    const mesh_cluster_options options = {
        .size = sizeof options, .discovery = &discovery, .discovery_count = 1, .boot_ms = 10 * PATIENCE_MS};
    stop_node(f, 0);
    stop_node(f, 1);
    stop_beam(f, Y);
    beam_await(&f->beam[X], "Node.list()", "[]");
    f->node[0] = nodes_start("c@127.0.0.1", &options, NULL);
    assert_int_equal(mesh_register_capability(f->node[0], "slow", NULL), MESH_OK);
    assert_int_equal(call_slow(f->node[0], act_ok), MESH_OK);
}

int main(void)
{
    const struct CMUnitTest views[] = {
        cmocka_unit_test(capability_views_agree_on_all_nodes),
        cmocka_unit_test(a_native_capability_keeps_its_strategy),
        cmocka_unit_test(remote_function_arguments_are_validated),
        cmocka_unit_test(stale_capability_updates_are_corrected),
        cmocka_unit_test(unregistered_capabilities_are_announced),
        cmocka_unit_test(departed_nodes_are_removed_from_views),
    };
    const struct CMUnitTest moves[] = {
        cmocka_unit_test(a_beam_takes_shards_of_a_c_node),
        cmocka_unit_test(a_c_node_takes_shards_of_a_beam),
        cmocka_unit_test(a_stop_waits_for_handlers),
        cmocka_unit_test(call_waits_for_an_unconfirmed_takeover_then_runs_locally),
        cmocka_unit_test(a_node_among_beams_serves_at_once),
    };
    beam_require_elixir();
    return cmocka_run_group_tests(views, begin, end) + cmocka_run_group_tests(moves, begin, end);
}
