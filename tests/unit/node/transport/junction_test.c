/* Tests of joining a cluster: node lists, remote calls, rejected joins, and cleanup on leaving. */
#include "support/net/nodes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/net/join.h"
#include "support/port.h"
#include "support/record.h"

enum { IDS = 200 };

/* Increments each agent through a node. Returns how many of them run on that node. */
static int count_all(mesh_node *node, int64_t expected)
{
    mesh_buf message;
    int here = 0;
    act_message(&message, act_add, NULL);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        int64_t n;
        mesh_result result;
        snprintf(id, sizeof id, "a%d", i);
        const mesh_request request = act_request(id, &message);
        assert_int_equal(mesh_call(node, &request, &result), MESH_OK);
        assert_int_equal(mesh_match(result.value, "~i", &n), MESH_OK);
        assert_int_equal(n, expected);
        here += strcmp(result.pid.node, mesh_node_name(node)) == 0;
        mesh_result_release(&result);
    }
    mesh_buf_fini(&message);
    return here;
}

TEST(two_nodes_share_shards)
{
    mesh_node *nodes[2];
    nodes_begin();
    script_reset();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(nodes[0], nodes[1]);
    nodes_give(nodes, 2);

    int here = count_all(nodes[0], 1);
    assert_true(here > IDS / 4 && here < IDS * 3 / 4);
    assert_int_equal(count_all(nodes[1], 2), IDS - here);
    assert_int_equal(script_count(&script.inits), IDS);

    mesh_names *names;
    assert_int_equal(mesh_nodes(nodes[0], false, &names), MESH_OK);
    assert_int_equal(names->count, 1);
    assert_string_equal(names->name[0], "b@127.0.0.1");
    mesh_names_free(names);
    assert_int_equal(mesh_nodes_for(nodes[1], "test", &names), MESH_OK);
    assert_int_equal(names->count, 2);
    mesh_names_free(names);

    mesh_cluster_stats stats = cluster_stats_of(nodes[0]);
    assert_int_equal(stats.nodes, 1);
    assert_int_equal(stats.sent, IDS - here);
    assert_int_equal(stats.served, here);
    assert_int_equal(stats.connections, 1);
    assert_true(stats.bytes_in > 0 && stats.bytes_out > 0);
    assert_int_equal(stats.certificate_expires_ms, 0);

    /* When one node stops, the states of its processes move to the other. */
    agent_stop(nodes[1]);
    assert_int_equal(count_all(nodes[0], 3), IDS);
    agent_stop(nodes[0]);
}

static int note_own_pid(struct scene *s)
{
    static mesh_pid pid;
    mesh_self(s->self, &pid);
    return mesh_register_name(s->node, "child", &pid);
}

TEST(pids_from_before_the_join_stay_valid)
{
    const mesh_module module = agent_module(false);
    const mesh_child child = {.id = "child", .module = "Agent"};
    mesh_pid supervisor, before, after;
    nodes_begin();
    script_reset();
    script.on_init = note_own_pid;
    mesh_node *node = new_node((mesh_node_options){.name = "a@127.0.0.1", .log_level = MESH_LOG_ERROR});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    const mesh_supervisor tree = {.size = sizeof tree, .children = &child, .count = 1};
    assert_int_equal(mesh_supervisor_start(node, &tree, &supervisor), MESH_OK);
    assert_int_equal(mesh_whereis(node, "child", &before), MESH_OK);

    const mesh_cluster_options cluster = {.size = sizeof cluster, .cookie = COOKIE, .epmd_port = nodes_epmd_port()};
    assert_int_equal(join_without_daemon(node, &cluster, NULL), MESH_OK);
    assert_int_equal(mesh_whereis(node, "child", &after), MESH_OK);
    assert_true(mesh_pid_equal(&before, &after));
    mesh_node *peer = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(peer, node);
    assert_int_equal(mesh_send(peer, &before, mesh_constant(":hello")), MESH_OK);
    script_await(&script.infos, 1);
    assert_int_equal(mesh_supervisor_stop(node, &supervisor, PATIENCE_MS), MESH_OK);
    agent_stop(peer);
    agent_stop(node);
}

TEST(large_messages_are_delivered)
{
    enum { LARGE = 3 << 20 };
    mesh_node *nodes[2];
    nodes_begin();
    script_reset();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(nodes[0], nodes[1]);
    nodes_give(nodes, 2);
    char *bytes = calloc(1, LARGE);
    assert_non_null(bytes);
    memset(bytes, 'x', LARGE);
    mesh_buf act, message;
    mesh_bytes binary;
    act_message(&act, act_echo, NULL);
    assert_int_equal(mesh_match(mesh_buf_term(&act), "~b", &binary), MESH_OK);
    memcpy(bytes, binary.data, binary.len);
    mesh_buf_init(&message);
    binary = (mesh_bytes){bytes, LARGE};
    assert_int_equal(mesh_build(&message, "~b", binary), MESH_OK);
    int crossed = 0;
    for (int i = 0; i < 8; i++) {
        char id[16];
        mesh_result result;
        snprintf(id, sizeof id, "l%d", i);
        mesh_request request = act_request(id, &message);
        request.timeout_ms = PATIENCE_MS;
        assert_int_equal(mesh_call(nodes[0], &request, &result), MESH_OK);
        assert_int_equal(result.value.len, message.len);
        assert_memory_equal(result.value.data, message.data, message.len);
        crossed += strcmp(result.pid.node, "b@127.0.0.1") == 0;
        mesh_result_release(&result);
    }
    assert_true(crossed > 0);
    mesh_buf_fini(&act);
    mesh_buf_fini(&message);
    free(bytes);
    agent_stop(nodes[0]);
    agent_stop(nodes[1]);
}

static int act_answer_large(struct scene *s)
{
    mesh_buf reply;
    mesh_bytes bytes = {calloc(1, 2 << 20), 2 << 20};
    mesh_buf_init(&reply);
    int rc = mesh_build(&reply, "~b", bytes);
    rc = rc ? rc : mesh_reply(s->from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    free((void *)(uintptr_t)bytes.data);
    return rc;
}

/* A message over either node's limit is refused, its caller gets an error, and the link stays up. */
TEST(an_oversized_message_fails_only_its_call)
{
    enum { LARGE = 2 << 20 };
    mesh_node *nodes[2];
    mesh_result result;
    nodes_begin();
    script_reset();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes_limit(1 << 20);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_limit(64 << 20);
    nodes_connect(nodes[0], nodes[1]);
    nodes_give(nodes, 2);
    mesh_buf message;
    mesh_buf_init(&message);
    const mesh_bytes bytes = {calloc(1, LARGE), LARGE};
    assert_int_equal(mesh_build(&message, "~b", bytes), MESH_OK);
    bool refused = false, failed = false;
    for (int i = 0; i < IDS; i++) {
        char id[16];
        mesh_pid pid;
        snprintf(id, sizeof id, "l%d", i);
        assert_int_equal(act_call(nodes[0], id, act_self, &pid, NULL), MESH_OK);
        const bool on_b = strcmp(pid.node, "b@127.0.0.1") == 0;
        if (on_b && !refused) {
            const mesh_request request = act_request(id, &message);
            assert_int_equal(mesh_call(nodes[0], &request, &result), MESH_ETOOBIG);
            assert_int_equal(mesh_cast(nodes[0], &request), MESH_OK); /* The cast is accepted, but lost. */
            refused = true;
        } else if (!on_b && !failed) {
            /* The call is handled, but its reply is too large. */
            assert_int_equal(act_call(nodes[1], id, act_answer_large, NULL, NULL), MESH_ENOREPLY);
            failed = true;
        }
        assert_int_equal(act_number(nodes[0], id, act_add, NULL), 1);
    }
    assert_true(refused && failed);
    mesh_cluster_stats stats = cluster_stats_of(nodes[0]);
    assert_int_equal(stats.connections, 1);
    assert_int_equal(stats.lost, 0);
    free((void *)(uintptr_t)bytes.data);
    mesh_buf_fini(&message);
    agent_stop(nodes[0]);
    agent_stop(nodes[1]);
}

enum { SMALL_LIMIT = 32768 };

static const uint8_t zeros[4 * SMALL_LIMIT];
static const mesh_bytes oversized = {zeros, sizeof zeros};

/* Connects two nodes, of which b has SMALL_LIMIT as its max_message and serves the capability. */
static void start_limited_pair(mesh_node **a, uint32_t limit_of_a, mesh_node **b)
{
    nodes_begin();
    script_reset();
    nodes_limit(limit_of_a);
    *a = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes_limit(SMALL_LIMIT);
    *b = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_limit(64 << 20);
    nodes_give(b, 1);
    nodes_connect(*a, *b);
}

/* Calls sys:get_state on b, which must fail with :toobig and leave the link up. */
static void expect_toobig(mesh_node *a, const mesh_buf *args)
{
    mesh_buf value;
    mesh_cluster_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_rpc(a, "b@127.0.0.1", "sys", "get_state", mesh_buf_term(args), PATIENCE_MS, &value),
                     MESH_ECRASHED);
    assert_int_equal(mesh_match(mesh_buf_term(&value), ":toobig"), MESH_OK);
    mesh_buf_fini(&value);
    assert_int_equal(act_number(a, "next", act_add, NULL), 1);
    assert_int_equal(mesh_cluster_stats_read(a, &stats), MESH_OK);
    assert_int_equal(stats.connections, 1);
}

static int put_oversized_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    (void)state;
    return mesh_put_binary(out, oversized);
}

TEST(an_oversized_reply_of_rex_fails_only_its_call)
{
    mesh_module module = agent_module(true);
    mesh_node *a, *b;
    mesh_buf message;
    mesh_result result;
    start_limited_pair(&a, SMALL_LIMIT, &b);
    module.name = "Large";
    module.snapshot = put_oversized_snapshot;
    assert_int_equal(mesh_register_module(b, &module), MESH_OK);
    act_message(&message, act_add, NULL);
    mesh_request request = act_request("large", &message);
    request.module = module.name;
    assert_int_equal(mesh_call(b, &request, &result), MESH_OK);
    mesh_buf_clear(&message);
    assert_int_equal(mesh_build(&message, "[~p]", &result.pid), MESH_OK);
    expect_toobig(a, &message);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    agent_stop(a);
    agent_stop(b);
}

TEST(an_oversized_rpc_is_answered)
{
    mesh_node *a, *b;
    mesh_buf args;
    start_limited_pair(&a, 1 << 20, &b);
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[~b]", oversized), MESH_OK);
    expect_toobig(a, &args);
    mesh_buf_fini(&args);
    agent_stop(a);
    agent_stop(b);
}

/* Each call in this test arrives after the preceding message, and so shows that the message has been counted. */
TEST(oversized_casts_and_infos_are_counted)
{
    mesh_node *a, *b;
    mesh_buf message;
    mesh_result result;
    mesh_pid pid;
    start_limited_pair(&a, 1 << 20, &b);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "~b", oversized), MESH_OK);
    const mesh_request request = act_request("x", &message);
    assert_int_equal(mesh_call(a, &request, &result), MESH_ETOOBIG);
    assert_int_equal(mesh_cast(a, &request), MESH_OK);
    assert_int_equal(act_call(a, "x", act_self, &pid, NULL), MESH_OK);
    assert_int_equal(stats_of(b).dropped, 1);
    const mesh_server server = {.pid = &pid};
    assert_int_equal(mesh_gen_cast(a, &server, request.payload), MESH_OK);
    assert_int_equal(mesh_send(a, &pid, request.payload), MESH_OK);
    assert_int_equal(mesh_gen_call(a, &server, request.payload, PATIENCE_MS, &result), MESH_ECRASHED);
    mesh_result_release(&result);
    assert_int_equal(stats_of(b).dropped, 3);
    mesh_buf_fini(&message);
    agent_stop(a);
    agent_stop(b);
}

TEST(an_oversized_call_to_the_longest_id_keeps_the_link)
{
    static char id[MESH_ID_MAX + 1];
    mesh_node *a, *b;
    mesh_buf message;
    mesh_result result;
    start_limited_pair(&a, 1 << 20, &b);
    memset(id, 'x', MESH_ID_MAX);
    mesh_buf_init(&message);
    assert_int_equal(mesh_put_binary(&message, oversized), MESH_OK);
    const mesh_request request = act_request(id, &message);
    assert_int_equal(mesh_call(a, &request, &result), MESH_ETOOBIG);
    mesh_buf_fini(&message);
    agent_stop(a);
    agent_stop(b);
}

TEST(a_failed_join_leaves_the_node_unchanged)
{
    int rc;
    mesh_reason reason;
    nodes_begin();
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL);

    mesh_node *again = nodes_start("a@127.0.0.1", NULL, &rc);
    assert_int_equal(rc, MESH_EEXISTS);
    assert_int_equal(mesh_register_capability(again, "test", NULL), MESH_OK);
    assert_int_equal(act_number(again, "x", act_add, NULL), 1);
    const mesh_cluster_options late = {.size = sizeof late, .cookie = COOKIE};
    assert_int_equal(mesh_cluster_join(again, &late, &reason), MESH_EINVAL);
    agent_stop(again);

    const mesh_discovery nonsense = {"nonsense", NULL};
    mesh_node *b = nodes_start(
        "b@127.0.0.1", &(mesh_cluster_options){.size = sizeof late, .discovery = &nonsense, .discovery_count = 1}, &rc);
    assert_int_equal(rc, MESH_EINVAL);
    const mesh_gossip_options elsewhere = {.multicast_if = "192.0.2.1"}; /* This is not a local address. */
    const mesh_discovery gossip = {"gossip", &elsewhere};
    const mesh_cluster_options fails = {.size = sizeof fails,
                                        .cookie = COOKIE,
                                        .no_epmd = true,
                                        .port = 0,
                                        .dial_port = 4,
                                        .discovery = &gossip,
                                        .discovery_count = 1};
    assert_error(mesh_cluster_join(b, &fails, &reason), MESH_ESYSTEM);
    assert_non_null(strstr(reason.text, "gossip"));
    const mesh_cluster_options no_cookie = {.size = sizeof no_cookie};
    assert_int_equal(mesh_cluster_join(b, &no_cookie, &reason), MESH_EINVAL);
    assert_non_null(strstr(reason.text, "cookie"));
    assert_int_equal(mesh_wait_for(b, 1, 0), MESH_EINVAL);
    agent_stop(b);

    mesh_node *c = nodes_start("c@127.0.0.1", &(mesh_cluster_options){.size = sizeof late, .cookie = "other"}, NULL);
    assert_error(mesh_connect(c, "a@127.0.0.1", PATIENCE_MS), MESH_ELOST);
    assert_int_equal(mesh_connect(c, "nobody@127.0.0.1", PATIENCE_MS), MESH_ELOST);
    assert_int_equal(mesh_connect(c, "nobody", PATIENCE_MS), MESH_EBADNAME);
    assert_int_equal(mesh_disconnect(c, "a@127.0.0.1"), MESH_ENOPROCESS);
    assert_int_equal(mesh_wait_for(c, 2, 1), MESH_ETIMEOUT);
    agent_stop(c);
    agent_stop(a);
}

static bool answers_at(const char *address, uint16_t port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    assert_int_equal(inet_pton(AF_INET, address, &at.sin_addr), 1);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    const bool open = connect(fd, (const struct sockaddr *)&at, sizeof at) == 0;
    close(fd);
    return open;
}

/* A name on localhost or a loopback address can be dialled only locally, so by default the node listens only there. */
TEST(a_node_on_loopback_listens_there)
{
    static const struct {
        const char *name, *listen;
        bool is_everywhere;
    } cases[] = {{"a@127.0.0.1", NULL, false},      {"a@localhost", NULL, false},
                 {"a@LocalHost.", NULL, false},     {"a@localhost.localdomain", NULL, false},
                 {"a@game.localhost", NULL, false}, {"a@127.0.0.1", "0.0.0.0", true},
                 {"a@localhost", "0.0.0.0", true},  {"a@notlocalhost", NULL, true},
                 {"a@localhost.test", NULL, true},  {"a@127.0.0.1.test", NULL, true}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const mesh_cluster_options cluster = {.size = sizeof cluster,
                                              .cookie = "long enough for any address",
                                              .no_epmd = true,
                                              .port = free_port(),
                                              .listen = cases[i].listen};
        mesh_node *node = new_node((mesh_node_options){.name = cases[i].name, .workers = 1});
        assert_int_equal(mesh_cluster_join(node, &cluster, NULL), MESH_OK);
        assert_true(answers_at("127.0.0.1", cluster.port));
        assert_int_equal(answers_at("127.0.0.2", cluster.port), cases[i].is_everywhere);
        mesh_node_stop(node);
    }
}

/* A registration that exceeds the limit is refused as a whole, and changes nothing. */
TEST(capabilities_per_node_are_bounded)
{
    enum { MOST = MESH_CLUSTER_CAPABILITIES_MAX };
    static char texts[MOST + 1][8];
    const char *names[MOST + 1];
    const mesh_capability_options small = {.size = sizeof small, .shards = 1};
    mesh_names *all;
    nodes_begin();
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL);
    for (int i = 0; i <= MOST; i++) {
        snprintf(texts[i], sizeof texts[i], "c%d", i);
        names[i] = texts[i];
    }
    assert_int_equal(mesh_register_capabilities(a, names, MOST + 1), MESH_ELIMIT);
    assert_int_equal(mesh_all_capabilities(a, &all), MESH_OK);
    assert_int_equal(all->count, 0);
    mesh_names_free(all);
    for (int i = 0; i < MOST; i++)
        assert_int_equal(mesh_register_capability(a, names[i], &small), MESH_OK);
    assert_int_equal(mesh_register_capability(a, names[MOST], &small), MESH_ELIMIT);
    assert_int_equal(times_reached(a, "capabilities"), 2);
    /* This capability is already registered. */
    assert_int_equal(mesh_register_capability(a, names[0], &small), MESH_OK);
    assert_int_equal(mesh_unregister_capabilities(a, names, 1), MESH_OK);
    assert_int_equal(mesh_register_capability(a, names[MOST], &small), MESH_OK);
    record_recovery("capabilities");
    agent_stop(a);
}

TEST(remote_functions_are_called)
{
    mesh_buf args, value;
    nodes_begin();
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL);
    mesh_node *ask = nodes_start("ask@127.0.0.1",
                                 &(mesh_cluster_options){.size = sizeof(mesh_cluster_options), .hidden = true}, NULL);
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[1]"), MESH_OK);
    assert_int_equal(mesh_rpc(ask, "a@127.0.0.1", "lists", "nothing", mesh_buf_term(&args), PATIENCE_MS, &value),
                     MESH_ECRASHED);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:EXIT, {:undef, _}}"), MESH_OK);
    mesh_buf_fini(&value);
    assert_int_equal(mesh_rpc(ask, "no@127.0.0.1", "lists", "nothing", mesh_buf_term(&args), PATIENCE_MS, &value),
                     MESH_ELOST);
    mesh_buf_fini(&value);
    mesh_names *names;
    assert_int_equal(mesh_nodes(a, false, &names), MESH_OK);
    assert_int_equal(names->count, 0);
    mesh_names_free(names);
    assert_int_equal(mesh_nodes(a, true, &names), MESH_OK);
    assert_int_equal(names->count, 1);
    mesh_names_free(names);
    mesh_buf_fini(&args);
    agent_stop(ask);
    agent_stop(a);
}

static int twice(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    int64_t n;
    mesh_buf reply;
    (void)context;
    (void)node;
    if (mesh_match(args, "[~i]", &n) != MESH_OK)
        return MESH_EINVAL;
    mesh_buf_init(&reply);
    int rc = mesh_build(&reply, "~i", 2 * n);
    rc = rc ? rc : mesh_reply(from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    return rc;
}

/* A node can call the same functions on itself as its peers can: exported and built-in ones. */
TEST(a_node_calls_itself)
{
    static const char self[] = "a@127.0.0.1";
    mesh_buf args, value;
    int64_t n = 0;
    nodes_begin();
    mesh_node *a = nodes_start(self, NULL, NULL);
    assert_int_equal(mesh_export(a, "numbers", "twice", 1, twice, NULL), MESH_OK);
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[21]"), MESH_OK);
    assert_int_equal(mesh_rpc(a, self, "numbers", "twice", mesh_buf_term(&args), PATIENCE_MS, &value), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "~i", &n), MESH_OK);
    assert_int_equal(n, 42);
    mesh_buf_fini(&value);
    assert_int_equal(mesh_rpc(a, self, "numbers", "thrice", mesh_buf_term(&args), PATIENCE_MS, &value), MESH_ECRASHED);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{:EXIT, {:undef, _}}"), MESH_OK);
    mesh_buf_fini(&value);
    assert_int_equal(mesh_build(&args, "[]"), MESH_OK);
    assert_int_equal(mesh_rpc(a, self, "mesh_admin", "info", mesh_buf_term(&args), PATIENCE_MS, &value), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "%{name: \"a@127.0.0.1\"}"), MESH_OK);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    agent_stop(a);
}

/* An exported function that never replies. */
static int keep_silent(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)node;
    (void)from;
    (void)args;
    gate_add(context);
    return MESH_OK;
}

static int ask_in_vain(mesh_node *node, void *arg)
{
    mesh_buf args, value;
    int *rc = arg;
    mesh_buf_init(&args);
    mesh_build(&args, "[]");
    *rc = mesh_rpc(node, "b@127.0.0.1", "numbers", "none", mesh_buf_term(&args), 10 * PATIENCE_MS, &value);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    return MESH_OK;
}

/* A stop does not wait for other nodes' replies: their callers get MESH_ESTOPPING. */
TEST(stopping_fails_pending_rpcs)
{
    struct gate asked = GATE_INIT;
    int rc = MESH_OK;
    nodes_begin();
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL), *b = nodes_start("b@127.0.0.1", NULL, NULL);
    assert_int_equal(mesh_export(b, "numbers", "none", 0, keep_silent, &asked), MESH_OK);
    assert_int_equal(mesh_spawn(a, ask_in_vain, &rc, NULL), MESH_OK);
    gate_await(&asked, 1);
    agent_stop(a);
    assert_int_equal(rc, MESH_ESTOPPING);
    uint64_t lost = 1;
    assert_int_equal(mesh_node_finish_stop(b, &lost), MESH_OK);
    assert_int_equal(lost, 0); /* The pending call's caller has disconnected. */
    script_reset();
}

TEST(a_cast_to_the_name_mesh_ends_no_link)
{
    const mesh_server library = mesh_server_named("mesh", "b@127.0.0.1");
    mesh_node *nodes[2];
    nodes_begin();
    script_reset();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(nodes[0], nodes[1]);
    nodes_give(nodes, 2);
    const int here = count_all(nodes[0], 1);
    assert_int_equal(mesh_gen_cast(nodes[0], &library, (mesh_term){0}), MESH_OK);
    assert_int_equal(count_all(nodes[0], 2), here);
    agent_stop(nodes[0]);
    agent_stop(nodes[1]);
}

TEST(discovery_connects_and_reconnects)
{
    static const char *const hosts[] = {"a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"};
    const mesh_epmd_list_options list = {.hosts = hosts, .count = 3, .timeout_ms = 50};
    const mesh_discovery epmd = {"epmd", &list};
    const mesh_cluster_options options = {.size = sizeof options, .discovery = &epmd, .discovery_count = 1};
    mesh_node *nodes[3];
    nodes_begin();
    script_reset();
    for (int i = 0; i < 3; i++)
        nodes[i] = nodes_start(hosts[i], &options, NULL);
    for (int i = 0; i < 3; i++)
        nodes_await(nodes[i], 2);
    nodes_give(nodes, 3);
    int here = count_all(nodes[2], 1);
    assert_true(here > IDS / 6 && here < IDS / 2);

    assert_int_equal(mesh_disconnect(nodes[0], hosts[1]), MESH_OK);
    nodes_await(nodes[0], 2);
    agent_stop(nodes[2]);
    nodes_await(nodes[0], 1);
    nodes[2] = nodes_start(hosts[2], &options, NULL);
    nodes_await(nodes[0], 2);
    nodes_await(nodes[1], 2);
    for (int i = 0; i < 3; i++)
        agent_stop(nodes[i]);
}
