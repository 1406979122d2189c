/* Tests of certificate-based rights to call and to serve a capability, on every route to a process. */
#include "base/containers/pids.h"
#include "net/otp/global_state.h"
#include "support/logged.h"
#include "support/net/certificates.h"
#include "support/net/nodes.h"
#include "support/record.h"

enum { SERVER, FRIEND, STRANGER, NODES };

static mesh_node *nodes[NODES];

static mesh_node *start(const char *node, const char *certificate, bool ruled)
{
    static const char *const may_call[] = {"test=web", "test=bank"}, *const may_serve[] = {"test=bank"};
    struct net_options files;
    certificates_use(&files, certificate, "ca");
    const mesh_cluster_options o = {.size = sizeof o,
                                    .tls_cert = files.tls_cert,
                                    .tls_key = files.tls_key,
                                    .tls_ca = files.tls_ca,
                                    .may_call = may_call,
                                    .may_call_count = ruled ? 2 : 0,
                                    .may_serve = may_serve,
                                    .may_serve_count = ruled};
    return nodes_start(node, &o, NULL);
}

static int start_all(void **state)
{
    (void)state;
    nodes_begin();
    script_reset();
    nodes[SERVER] = start("server@127.0.0.1", "bank", true);
    nodes[FRIEND] = start("friend@127.0.0.1", "web", true);
    /* With the rules, this node would not allow itself to serve either. */
    nodes[STRANGER] = start("stranger@127.0.0.1", "plain", false);
    nodes_connect(nodes[FRIEND], nodes[SERVER]);
    nodes_connect(nodes[STRANGER], nodes[SERVER]);
    nodes_connect(nodes[STRANGER], nodes[FRIEND]);
    nodes_give(nodes, 1);
    return 0;
}

static int stop_all(void **state)
{
    (void)state;
    for (int i = 0; i < NODES; i++)
        agent_stop(nodes[i]);
    return 0;
}

/* Waits until the node knows that the server has the capability. */
static void await_server(mesh_node *node)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_names *names;
    size_t count = 0;
    while (count == 0 && now_ms() < until_ms) {
        if (mesh_nodes_for(node, "test", &names) != MESH_OK)
            continue;
        count = names->count;
        mesh_names_free(names);
    }
    assert_int_equal(count, 1);
}

TEST(unauthorized_peers_cannot_call)
{
    mesh_pid pid;
    mesh_result result;
    mesh_buf list, value;
    await_server(nodes[FRIEND]);
    await_server(nodes[STRANGER]);
    assert_int_equal(act_number(nodes[FRIEND], "a", act_add, NULL), 1);
    assert_int_equal(act_call(nodes[FRIEND], "a", act_self, &pid, NULL), MESH_OK);
    assert_error(act_call(nodes[STRANGER], "a", act_add, NULL, NULL), MESH_EDENIED);

    /* A call by pid finds no such process, and the server does not make the call on the peer's behalf either. */
    const mesh_server to = mesh_server_pid(&pid);
    assert_int_equal(mesh_gen_call(nodes[STRANGER], &to, (mesh_term){0}, PATIENCE_MS, &result), MESH_ENOPROCESS);
    mesh_buf_init(&list);
    assert_int_equal(mesh_build(&list, "[\"test\", \"Agent\", \"a\", 1, nil, 1000]"), MESH_OK);
    assert_int_equal(
        mesh_rpc(nodes[STRANGER], "server@127.0.0.1", "mesh_admin", "call", mesh_buf_term(&list), PATIENCE_MS, &value),
        MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:error, %{error: :MESH_EDENIED}}"), MESH_OK);
    mesh_buf_fini(&value);
    mesh_buf_fini(&list);
    assert_int_equal(act_number(nodes[FRIEND], "a", act_add, NULL), 2);
}

/* Returns whether an rpc to the server succeeds with {:ok, …}. Otherwise it must be denied. */
static bool server_grants(mesh_node *from, const char *module, const char *function, mesh_term args)
{
    mesh_buf value;
    assert_int_equal(mesh_rpc(from, "server@127.0.0.1", module, function, args, PATIENCE_MS, &value), MESH_OK);
    const mesh_term reply = mesh_buf_term(&value);
    const bool granted = mesh_match(reply, "{:ok, _}") == MESH_OK || mesh_match(reply, "{:ok, _, _}") == MESH_OK;
    assert_true(granted || mesh_match(reply, "{:error, :denied}") == MESH_OK);
    mesh_buf_fini(&value);
    return granted;
}

/* mesh_rpc and rpc:block_call use the server rex instead of erpc. */
TEST(unauthorized_peers_cannot_call_through_rex)
{
    static const char owner[] = "Elixir.Mesh.Actors.ActorOwner";
    mesh_buf add, args, value;
    act_message(&add, act_add, NULL);
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[\"c\", ~t, Agent, :test]", mesh_buf_term(&add)), MESH_OK);
    assert_true(server_grants(nodes[FRIEND], owner, "call", mesh_buf_term(&args)));
    assert_false(server_grants(nodes[STRANGER], owner, "call", mesh_buf_term(&args)));
    assert_int_equal(
        mesh_rpc(nodes[STRANGER], "server@127.0.0.1", owner, "cast", mesh_buf_term(&args), PATIENCE_MS, &value),
        MESH_ECRASHED);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:EXIT, :denied}"), MESH_OK);
    assert_int_equal(act_number(nodes[SERVER], "c", act_add, NULL), 2);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    mesh_buf_fini(&add);
}

TEST(a_child_needs_the_right_to_call_its_node)
{
    const mesh_term args = mesh_constant("[Agent, nil]");
    mesh_buf value;
    assert_false(server_grants(nodes[STRANGER], "mesh", "start_link", args));
    assert_true(server_grants(nodes[FRIEND], "mesh", "start_link", args));

    /* An open capability is not enough on a node that may serve a protected one. */
    assert_int_equal(mesh_register_capability(nodes[SERVER], "unruled", NULL), MESH_OK);
    assert_false(server_grants(nodes[STRANGER], "mesh", "start_link", args));
    assert_int_equal(mesh_unregister_capabilities(nodes[SERVER], (const char *[]){"unruled"}, 1), MESH_OK);

    /* A node without capabilities starts children for peers that may call everything. */
    assert_int_equal(mesh_rpc(nodes[SERVER], "friend@127.0.0.1", "mesh", "start_link", args, PATIENCE_MS, &value),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:ok, _}"), MESH_OK);
    mesh_buf_fini(&value);
    assert_int_equal(mesh_rpc(nodes[STRANGER], "friend@127.0.0.1", "mesh", "start_link", args, PATIENCE_MS, &value),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:error, :denied}"), MESH_OK);
    mesh_buf_fini(&value);

    /* On any other node, an open capability is enough. */
    assert_int_equal(mesh_register_capability(nodes[FRIEND], "unruled", NULL), MESH_OK);
    assert_int_equal(mesh_rpc(nodes[STRANGER], "friend@127.0.0.1", "mesh", "start_link", args, PATIENCE_MS, &value),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:ok, _}"), MESH_OK);
    mesh_buf_fini(&value);
    assert_int_equal(mesh_unregister_capabilities(nodes[FRIEND], (const char *[]){"unruled"}, 1), MESH_OK);
}

static int answer_ok(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context, (void)node, (void)args;
    return mesh_replyf(from, "{:ok, nil}");
}

TEST(exported_functions_need_the_right_to_call_their_node)
{
    mesh_buf value;
    assert_int_equal(mesh_export(nodes[SERVER], "m", "ok", 0, answer_ok, NULL), MESH_OK);
    assert_true(server_grants(nodes[FRIEND], "m", "ok", mesh_constant("[]")));
    assert_int_equal(mesh_rpcf(nodes[STRANGER], "server@127.0.0.1", "m", "ok", PATIENCE_MS, &value, "[]"),
                     MESH_ECRASHED);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:EXIT, :denied}"), MESH_OK);
    mesh_buf_fini(&value);
    assert_logged("WARN peer is not in may-call; delivery withheld peer=stranger@127.0.0.1 capability=mesh_supervised "
                  "item=exported_function total=1");

    assert_int_equal(mesh_export(nodes[FRIEND], "m", "ok", 0, answer_ok, NULL), MESH_OK);
    assert_int_equal(mesh_rpcf(nodes[STRANGER], "friend@127.0.0.1", "m", "ok", PATIENCE_MS, &value, "[]"), MESH_OK);
    mesh_buf_fini(&value);
}

TEST(supervised_processes_need_the_right_to_call_their_node)
{
    const mesh_child child = {.id = "child", .module = "Agent", .name = "child"};
    const mesh_supervisor supervisor = {.size = sizeof supervisor, .children = &child, .count = 1};
    mesh_pid pid;
    mesh_buf ok;
    mesh_result result;
    assert_int_equal(mesh_supervisor_start(nodes[SERVER], &supervisor, &pid), MESH_OK);
    assert_int_equal(mesh_whereis(nodes[SERVER], "child", &pid), MESH_OK);
    const mesh_server to = mesh_server_pid(&pid);
    act_message(&ok, act_ok, NULL);
    assert_int_equal(mesh_gen_call(nodes[FRIEND], &to, mesh_buf_term(&ok), PATIENCE_MS, &result), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_gen_call(nodes[STRANGER], &to, mesh_buf_term(&ok), PATIENCE_MS, &result), MESH_ENOPROCESS);
    mesh_buf_fini(&ok);
}

/* The name `mesh` answers any call, even an unknown one. */
TEST(a_restricted_peer_cannot_direct_a_reply_to_a_protected_process)
{
    mesh_pid pid = {.number = 0}, server;
    mesh_result result;
    assert_int_equal(act_call(nodes[SERVER], "a", act_self, &pid, NULL), MESH_OK);
    const int strays = script_count(&script.strays), infos = script_count(&script.infos);
    server = pid;
    server.number = PIDS_MESH;
    const mesh_server to = mesh_server_pid(&server);
    assert_int_equal(mesh_sendf(nodes[STRANGER], &server, "{:\"$gen_call\", {~p, :tag}, :unknown}", &pid), MESH_OK);
    assert_logged("WARN peer is not in may-call; delivery withheld peer=stranger@* item=call_for_another_node total=1");
    assert_int_equal(mesh_gen_call(nodes[STRANGER], &to, mesh_constant(":unknown"), PATIENCE_MS, &result), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(act_call(nodes[SERVER], "a", act_ok, NULL, NULL), MESH_OK);
    assert_int_equal(script_count(&script.strays) + script_count(&script.infos), strays + infos);

    assert_int_equal(mesh_sendf(nodes[FRIEND], &server, "{:\"$gen_call\", {~p, :tag}, :unknown}", &pid), MESH_OK);
    script_await(&script.infos, infos + 1);
}

/* Asks the server to resolve a clash of its process with one on another node. Returns whether its process wins. */
static bool wins_clash(const mesh_pid *own, const char *rival_node)
{
    mesh_pid rival = {.number = 1, .creation = 1}, winner;
    mesh_buf value;
    snprintf(rival.node, sizeof rival.node, "%s", rival_node);
    assert_int_equal(mesh_rpcf(nodes[FRIEND], own->node, "global", "resolve_it", PATIENCE_MS, &value,
                               "[~t, :named, ~p, ~p]", names_default_method(), &rival, own),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "~p", &winner), MESH_OK);
    mesh_buf_fini(&value);
    return mesh_pid_equal(&winner, own);
}

/* All rival processes are on nodes with lower names, and would win if there were no access rules. */
TEST(a_name_clash_spares_a_protected_process)
{
    mesh_pid pid;
    mesh_node *guest = start("guest@127.0.0.1", "plain", true);
    nodes_connect(guest, nodes[SERVER]);
    assert_int_equal(act_call(nodes[SERVER], "named", act_self, &pid, NULL), MESH_OK);
    assert_int_equal(mesh_register_global(nodes[SERVER], mesh_constant(":named"), &pid, PATIENCE_MS), MESH_OK);
    assert_true(wins_clash(&pid, "guest@127.0.0.1"));
    assert_true(wins_clash(&pid, "absent@127.0.0.1"));
    assert_false(wins_clash(&pid, "friend@127.0.0.1"));
    agent_stop(guest);
    for (int i = 0; i < NODES; i++)
        nodes_await(nodes[i], NODES - 1);
}

static int park_rpc(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    struct parked *parked = context;
    (void)node;
    (void)args;
    parked->from[0] = from;
    gate_add(&parked->gate);
    return MESH_OK;
}

static void *ask_friend(void *answer)
{
    mesh_buf value;
    if (mesh_rpcf(nodes[SERVER], "friend@127.0.0.1", "m", "park", PATIENCE_MS, &value, "[]") == MESH_OK)
        (void)mesh_match(mesh_buf_term(&value), "~i", (int64_t *)answer);
    mesh_buf_fini(&value);
    return NULL;
}

TEST(only_the_called_node_answers_an_rpc)
{
    static struct parked parked = PARKED_INIT;
    pthread_t thread;
    mesh_pid caller = {.number = 0};
    mesh_buf value;
    int64_t answer = 0;
    assert_int_equal(act_call(nodes[SERVER], "a", act_self, &caller, NULL), MESH_OK);
    assert_int_equal(mesh_export(nodes[FRIEND], "m", "park", 0, park_rpc, &parked), MESH_OK);
    assert_int_equal(pthread_create(&thread, NULL, ask_friend, &answer), 0);
    gate_await(&parked.gate, 1);
    for (uint64_t tag = 1; tag <= 64; tag++) {
        caller.number = tag << 32 | PIDS_CALLERS;
        assert_int_equal(mesh_sendf(nodes[STRANGER], &caller, "{~u, 2}", tag), MESH_OK);
    }
    /* When this call returns, the earlier messages have arrived. */
    assert_int_equal(mesh_rpcf(nodes[STRANGER], caller.node, "erlang", "node", PATIENCE_MS, &value, "[]"), MESH_OK);
    mesh_buf_fini(&value);
    assert_int_equal(reply_number(parked.from[0], 1), MESH_OK);
    pthread_join(thread, NULL);
    assert_int_equal(answer, 1);
}

/* Elixir Mesh makes this rpc before it takes over shards. The right to call a capability is not enough for it. */
TEST(unauthorized_peers_cannot_stop_processes)
{
    mesh_buf value;
    assert_int_equal(act_number(nodes[SERVER], "b", act_add, NULL), 1);
    for (int i = FRIEND; i <= STRANGER; i++) {
        assert_int_equal(mesh_rpcf(nodes[i], "server@127.0.0.1", "Elixir.Mesh.Cluster.Rebalancing",
                                   "stop_actors_for_shards_local", PATIENCE_MS, &value, "[[{0, :open}, {~u, :test}]]",
                                   mesh_shard_for(mesh_str("b"))),
                         MESH_OK);
        assert_int_equal(mesh_match(mesh_buf_term(&value), "{:error, :denied}"), MESH_OK);
        mesh_buf_fini(&value);
    }
    assert_int_equal(act_number(nodes[SERVER], "b", act_add, NULL), 2);
}

TEST(unauthorized_servers_are_ignored)
{
    nodes_await(nodes[SERVER], 2);
    assert_int_equal(mesh_register_capability(nodes[FRIEND], "test", NULL), MESH_EDENIED);
    assert_int_equal(mesh_register_capability(nodes[STRANGER], "test", NULL), MESH_OK);
    nodes_await(nodes[SERVER], 1);
    assert_logged("ERROR peer is not authorized to serve its capability; disconnecting peer=%s",
                  mesh_node_name(nodes[STRANGER]));
    nodes_await(nodes[FRIEND], 1);
    assert_int_equal(act_number(nodes[FRIEND], "a", act_add, NULL), 3);
}

TEST(rules_need_valid_syntax_and_tls)
{
    static const char *const rules[] = {"test=web"}, *const wrong[] = {"test="};
    struct net_options files;
    int rc;
    mesh_cluster_options o = {.size = sizeof o, .may_call = rules, .may_call_count = 1};
    agent_stop(nodes_start("x@127.0.0.1", &o, &rc));
    assert_int_equal(rc, MESH_EINVAL);
    certificates_use(&files, "web", "ca");
    o.tls_cert = files.tls_cert;
    o.tls_key = files.tls_key;
    o.tls_ca = files.tls_ca;
    o.may_call = wrong;
    agent_stop(nodes_start("x@127.0.0.1", &o, &rc));
    assert_int_equal(rc, MESH_EINVAL);
}

int main(void)
{
    certificates_begin();
    certificates_authority("ca");
    certificates_named("bank", "127.0.0.1", "bank", "ca", -1, 1);
    certificates_named("web", "127.0.0.1", "web", "ca", -1, 1);
    certificates_host("plain", "127.0.0.1", "ca", -1, 1);
    nodes_log = logged_sink;
    return cases_run(start_all, stop_all);
}
