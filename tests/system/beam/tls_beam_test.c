/* System tests of TLS between C nodes and a real BEAM with -proto_dist inet_tls. A BEAM without TLS must be
 * rejected. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/net/beam.h"
#include "support/net/certificates.h"
#include "support/net/nodes.h"

#define C_NODE "c@127.0.0.1"
#define D_NODE "d@127.0.0.1"
#define BEAM "tls@127.0.0.1"
#define PLAIN "plain@127.0.0.1"

static struct beam beam, plain;
static mesh_node *c, *d;

static mesh_cluster_options with_tls(void)
{
    static const char *const may_call[] = {"test=bank"};
    static struct net_options files;
    certificates_use(&files, "node", "ca");
    return (mesh_cluster_options){.size = sizeof(mesh_cluster_options),
                                  .tls_cert = files.tls_cert,
                                  .tls_key = files.tls_key,
                                  .tls_ca = files.tls_ca,
                                  .may_call = may_call,
                                  .may_call_count = 1};
}

/* Configures erl with the same certificate files as the C nodes. It uses TLS 1.3 as a client, and 1.2 as a server. */
static void set_flags_of_erl(const mesh_cluster_options *o)
{
    char path[CERTIFICATES_PATH], flags[CERTIFICATES_PATH + 64];
    FILE *f = fopen(certificates_path("beam.conf", path), "w");
    assert_non_null(f);
    fprintf(f,
            "[{server, [{certfile, \"%s\"}, {keyfile, \"%s\"}, {cacertfile, \"%s\"},"
            " {verify, verify_peer}, {fail_if_no_peer_cert, true}, {versions, ['tlsv1.2']}]},\n"
            " {client, [{certfile, \"%s\"}, {keyfile, \"%s\"}, {cacertfile, \"%s\"}, {verify, verify_peer}, {versions, "
            "['tlsv1.3']}]}].\n",
            o->tls_cert, o->tls_key, o->tls_ca, o->tls_cert, o->tls_key, o->tls_ca);
    fclose(f);
    snprintf(flags, sizeof flags, "-proto_dist inet_tls -ssl_dist_optfile %s", path);
    setenv("ERL_AFLAGS", flags, 1);
}

static int start(void **state)
{
    (void)state;
    const mesh_cluster_options o = with_tls();
    nodes_begin();
    c = nodes_start(C_NODE, &o, NULL);
    d = nodes_start(D_NODE, &o, NULL);
    nodes_connect(c, d);
    set_flags_of_erl(&o);
    beam_start(&beam, "-name", BEAM, COOKIE, nodes_epmd_port());
    unsetenv("ERL_AFLAGS");
    beam_start(&plain, "-name", PLAIN, COOKIE, nodes_epmd_port());
    (void)mesh_connect(c, PLAIN, 0); /* the plain BEAM hangs up after 7 s: see the last test */
    return 0;
}

static int stop(void **state)
{
    (void)state;
    if (c == NULL)
        return 0;
    beam_stop(&plain);
    beam_stop(&beam);
    assert_int_equal(mesh_node_stop(d), MESH_OK);
    assert_int_equal(mesh_node_stop(c), MESH_OK);
    return 0;
}

/* Calls a function on the BEAM, and asserts that its result matches the pattern. */
static void assert_called(mesh_node *node, const char *module, const char *function, const char *args,
                          const char *pattern)
{
    mesh_buf list, value;
    mesh_buf_init(&list);
    assert_int_equal(mesh_build(&list, args), MESH_OK);
    const int rc = mesh_rpc(node, BEAM, module, function, mesh_buf_term(&list), BEAM_DEADLINE_MS, &value);
    if (rc != MESH_OK)
        fail_msg("%s:%s: %s", module, function, mesh_error_name(rc));
    assert_int_equal(mesh_match(mesh_buf_term(&value), pattern), MESH_OK);
    mesh_buf_fini(&value);
    mesh_buf_fini(&list);
}

static int echo(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_reader r = mesh_reader_of(args);
    uint32_t count;
    mesh_term term;
    (void)context;
    (void)node;
    if (mesh_read_list(&r, &count) != MESH_OK || mesh_read_term(&r, &term) != MESH_OK)
        return MESH_EINVAL;
    return mesh_reply(from, term);
}

TEST(c_nodes_and_a_beam_form_a_tls_cluster)
{
    assert_int_equal(mesh_export(c, "c", "echo", 1, echo, NULL), MESH_OK);
    beam_await(&beam, "net_adm:ping('" C_NODE "')", "pong");            /* the BEAM dials a C node */
    assert_int_equal(mesh_connect(d, BEAM, BEAM_DEADLINE_MS), MESH_OK); /* a C node dials the BEAM */
    beam_await(&beam, "lists:sort(nodes())", "['" C_NODE "','" D_NODE "']");
    assert_called(d, "erlang", "node", "[]", ":\"" BEAM "\"");
    assert_called(c, "lists", "sum", "[[1, 2, 39]]", "42");
    beam_expect(&beam, "B = binary:copy(<<1,2,3>>, 700001), B =:= rpc:call('" C_NODE "', c, echo, [B])", "true");
    beam_expect(&beam, "[I || I <- lists:seq(1, 300), {I} =/= rpc:call('" C_NODE "', c, echo, [{I}])]", "[]");
}

TEST(unauthorized_peer_cannot_call)
{
    static const char *const ways[] = {
        "rpc:call('" C_NODE "', 'Elixir.Mesh.Actors.ActorOwner', call, [<<\"a\">>, hi, 'Elixir.Agent', test])",
        "gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Elixir.Agent', <<\"a\">>, hi})"};
    assert_int_equal(mesh_register_capability(c, "test", NULL), MESH_OK);
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
        beam_expect(&beam, ways[i], "{error,denied}");
    beam_expect(&beam, "{error, #{error := E}} = rpc:call('" C_NODE "', mesh_admin, info, []), E", "'MESH_EDENIED'");
}

/* The BEAM may not call this live process, so it must not be able to see it either. */
TEST(unauthorized_peer_cannot_inspect_processes)
{
    mesh_result result;
    mesh_buf args, value;
    assert_int_equal(act_call(c, "secret", act_add, NULL, &result), MESH_OK);
    mesh_buf_init(&args);
    mesh_buf_init(&value);
    assert_int_equal(mesh_build(&args, "[:secret, ~p]", &result.pid), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_rpc(c, BEAM, "persistent_term", "put", mesh_buf_term(&args), BEAM_DEADLINE_MS, &value),
                     MESH_OK);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    beam_expect(
        &beam,
        "P = persistent_term:get(secret), R = fun(M, F, A) -> rpc:call('" C_NODE "', M, F, A) end, "
        "[R(erlang, processes, []), R(erlang, is_process_alive, [P]), R(erlang, process_info, [P]), "
        "R('Elixir.Phoenix.LiveDashboard.SystemInfo', processes_callback, [<<\"secret\">>, memory, desc, 9, nil]), "
        "element(1, element(2, element(2, R(sys, get_state, [P]))))]",
        "[[],false,undefined,{[],0,#{}},noproc]");
}

static int act_enter(struct scene *s)
{
    int rc = mesh_subscribe(s->self, mesh_str("t"));
    rc = rc ? rc : mesh_group_join(s->self, NULL, mesh_constant(":g"));
    return rc ? rc : act_ok(s);
}

/* Publishes and sends the number of the process's id. */
static int act_announce(struct scene *s)
{
    const int n = agent_number_in_id(s->self);
    int rc = mesh_publishf(s->node, mesh_str("t"), "~i", n);
    rc = rc ? rc : mesh_group_sendf(s->node, NULL, mesh_constant(":g"), "~i", n);
    return rc ? rc : act_ok(s);
}

static void call_open(act_fn act)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act, NULL);
    mesh_request request = act_request("o2", &message);
    request.capability = "open";
    assert_int_equal(mesh_call(c, &request, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
}

/* The BEAM's shell plays the adapter of Phoenix.PubSub. It exchanges messages with an open process, but not with the
 * protected one on the same node. */
TEST(unauthorized_peer_shares_no_topics_or_groups)
{
    size_t count = 0;
    beam_expect(&beam,
                "A = 'Elixir.Mesh.PubSub.Adapter', register(A, self()), pg:start('Elixir.Phoenix.PubSub'), "
                "pg:join('Elixir.Phoenix.PubSub', A, self()), pg:start(pg), pg:join(g, self())",
                "ok");
    assert_int_equal(mesh_register_capability(c, "open", NULL), MESH_OK);
    assert_int_equal(act_call(c, "p1", act_enter, NULL, NULL), MESH_OK);
    call_open(act_enter);
    beam_await(&beam, "length(pg:get_members(g))", "2");
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; count < 3 && keep_polling(until_ms);)
        assert_int_equal(mesh_group_members(c, NULL, mesh_constant(":g"), NULL, 0, &count), MESH_OK);

    assert_int_equal(act_call(c, "p1", act_announce, NULL, NULL), MESH_OK);
    call_open(act_announce);
    beam_expect(&beam,
                "receive {forward_to_local, _, N, _} -> receive M when is_integer(M) -> "
                "{N, M, length(pg:get_members(g))} end end",
                "{2,2,2}");

    script_await(&script.infos, 8);
    beam_expect(&beam, "{'Elixir.Mesh.PubSub.Adapter', '" C_NODE "'} ! {forward_to_local, <<\"t\">>, 3, x}, ok", "ok");
    script_await(&script.infos, 9);
    assert_int_equal(act_call(c, "p1", act_ok, NULL, NULL), MESH_OK);
    call_open(act_ok);
    assert_int_equal(script_count(&script.infos), 9);
}

/* rpc:call of OTP uses a spawn request, which takes another path than mesh_rpc. */
TEST(unauthorized_peer_cannot_call_exported_functions)
{
    static const char *const may_serve[] = {"test=127.0.0.1"};
    mesh_cluster_options o = with_tls();
    o.may_serve = may_serve;
    o.may_serve_count = 1;
    mesh_node *e = nodes_start("e@127.0.0.1", &o, NULL);
    assert_int_equal(mesh_export(e, "c", "echo", 1, echo, NULL), MESH_OK);
    beam_expect(&beam, "rpc:call('e@127.0.0.1', c, echo, [1])", "{badrpc,{'EXIT',denied}}");
    assert_int_equal(mesh_node_stop(e), MESH_OK);
}

TEST(peer_without_tls_is_rejected)
{
    beam_expect(&plain, "net_adm:ping('" C_NODE "')", "pang");
    assert_int_equal(mesh_connect(c, PLAIN, BEAM_DEADLINE_MS), MESH_ELOST);
    beam_expect(&plain, "nodes()", "[]");
}

int main(void)
{
    beam_require();
    certificates_begin();
    certificates_authority("ca");
    certificates_host("node", "127.0.0.1", "ca", -1, 1);
    return cases_run(start, stop);
}
