/* Tests of the mesh_admin functions on a cluster with an in-memory transport. */
#include "node/core/membership.h"
#include "support/fixtures/setup.h"
#include "support/net/memnet.h"
#include "support/stop.h"
#include "unit/node/admin/client.h"

enum { SHARDS = 64 };

/* Two nodes with the capability "test". The client calls the functions of node a. */
struct pair {
    struct memnet *net;
    mesh_node *a, *b;
    struct admin_client client;
};

static bool splits(const struct membership_stats *s, uint64_t linked)
{
    return s->cluster.linked == linked && s->cluster.claiming == 0 && s->cluster.releasing == 0 &&
           s->cluster.held > 0 && s->cluster.held < SHARDS && s->cluster.handoffs_queued == 0;
}

static void pair_init(struct pair *p)
{
    p->net = memnet_create();
    p->a = memnet_node(p->net, 0, "test", SHARDS);
    p->b = memnet_node(p->net, 1, NULL, 0);
    memnet_link(p->net, p->a, p->b);
    memnet_await_linked(p->b, 1);
    serve_shards(p->b, "test", SHARDS);
    memnet_await(p->a, splits, 1);
    memnet_await(p->b, splits, 1);
    admin_client_init(&p->client, p->a);
}

static void pair_fini(struct pair *p)
{
    assert_int_equal(mesh_node_stop(p->b), MESH_OK);
    assert_int_equal(mesh_node_stop(p->a), MESH_OK);
    admin_client_fini(&p->client);
    memnet_destroy(p->net);
}

/* ---- reports on the node and the cluster ---- */

TEST(info_reports_links_and_capabilities)
{
    struct pair p;
    mesh_bytes name, version, peer;
    mesh_term capabilities, links;
    uint32_t creation, workers, peer_creation;
    bool draining, drained;
    pair_init(&p);
    mesh_term info = admin_call(&p.client, "info", "[]");
    assert_int_equal(mesh_match(info,
                                "%{name: ~b, creation: ~u, version: ~b, uptime_ms: _, workers: ~u, processes: 0, "
                                "draining: ~o, drained: ~o, capabilities: ~t, links: ~t}",
                                &name, &creation, &version, &workers, &draining, &drained, &capabilities, &links),
                     MESH_OK);
    assert_int_equal(name.len, strlen("n0@test"));
    assert_memory_equal(name.data, "n0@test", name.len);
    assert_int_equal(creation, p.a->runtime.creation);
    assert_int_equal(workers, 2);
    assert_true(version.len >= strlen("0.0.0"));
    assert_false(draining);
    assert_false(drained);
    assert_int_equal(mesh_match(capabilities, "[\"test\"]"), MESH_OK);
    assert_int_equal(mesh_match(links, "[%{name: ~b, creation: ~u, kind: :c}]", &peer, &peer_creation), MESH_OK);
    assert_int_equal(peer_creation, p.b->runtime.creation);
    assert_memory_equal(peer.data, "n1@test", peer.len);
    pair_fini(&p);
}

TEST(capabilities_cover_the_cluster)
{
    struct pair p;
    uint32_t held;
    pair_init(&p);
    serve_shards(p.b, "only_b", 16);
    memnet_await_nodes(p.a, "only_b", 1);
    mesh_term list = admin_call(&p.client, "capabilities", "[]");
    assert_int_equal(mesh_match(list,
                                "[%{name: \"only_b\", shards: 16, strategy: :capped, nodes: 1, held: 0, disagree: "
                                "false}, %{name: \"test\", shards: 64, strategy: :capped, nodes: 2, held: ~u, "
                                "disagree: false}]",
                                &held),
                     MESH_OK);
    assert_int_equal(held, memnet_read_stats(p.a).cluster.held);
    assert_int_equal(mesh_match(list, "[%{registered_by: [_]}, %{registered_by: [_, _]}]"), MESH_OK);
    pair_fini(&p);
}

TEST(ring_reports_each_shard_owner)
{
    struct pair p;
    mesh_bytes owners;
    uint32_t of_a, of_b;
    pair_init(&p);
    mesh_term ring = admin_call(&p.client, "ring", "[\"test\"]");
    assert_int_equal(mesh_match(ring,
                                "%{shards: 64, strategy: :capped, disagree: false, nodes: [%{name: \"n0@test\", "
                                "weight: 1, owned: ~u}, %{name: \"n1@test\", weight: 1, owned: ~u}], owners: ~b}",
                                &of_a, &of_b, &owners),
                     MESH_OK);
    assert_int_equal(of_a + of_b, SHARDS);
    assert_int_equal(owners.len, 2 * SHARDS);
    for (uint32_t s = 0; s < SHARDS; s++) {
        char owner[MESH_NAME_SIZE];
        const uint8_t *index = (const uint8_t *)owners.data + 2 * (size_t)s;
        assert_int_equal(mesh_owner_node(p.a, s, "test", owner, sizeof owner), MESH_OK);
        assert_int_equal(index[0], 0);
        assert_int_equal(index[1], strcmp(owner, "n1@test") == 0);
    }
    admin_call_refused(&p.client, "ring", "[\"nowhere\"]", "MESH_ENOCAPABILITY");
    pair_fini(&p);
}

TEST(leave_previews_shard_moves)
{
    struct pair p;
    uint32_t moved, least, of_a, of_b;
    pair_init(&p);
    mesh_term leave = admin_call(&p.client, "leave", "[:test, \"n0@test\"]");
    assert_int_equal(mesh_match(leave,
                                "%{moved: ~u, least: ~u, nodes: [%{name: \"n0@test\", owned: ~u, after: 0, gains: 0}, "
                                "%{name: \"n1@test\", owned: ~u, after: 64, gains: _}]}",
                                &moved, &least, &of_a, &of_b),
                     MESH_OK);
    assert_int_equal(moved, of_a);
    assert_int_equal(least, of_a);
    assert_int_equal(of_a + of_b, SHARDS);
    admin_call_refused(&p.client, "leave", "[\"test\", \"n7@test\"]", "MESH_EINVAL");
    admin_call_refused(&p.client, "leave", "[\"nowhere\", \"n0@test\"]", "MESH_ENOCAPABILITY");
    serve_shards(p.a, "alone", 8);
    memnet_await_nodes(p.a, "alone", 1);
    admin_call_refused(&p.client, "leave", "[\"alone\", \"n0@test\"]", "MESH_EINVAL");
    pair_fini(&p);
}

TEST(moving_shards_are_listed)
{
    struct pair p;
    pair_init(&p);
    admin_call_expect(&p.client, "moves", "[]", "[]");
    memnet_hold(p.net, true); /* The other node does not answer the claim. */
    serve_shards(p.a, "new", 8);
    const uint64_t until = now_ms() + PATIENCE_MS;
    while (mesh_match(admin_call(&p.client, "moves", "[]"), "[]") == MESH_OK)
        assert_true(now_ms() < until);
    admin_call_expect(&p.client, "moves", "[]", "[%{capability: \"new\", from: nil, shards: 8, to: \"n0@test\"}]");
    memnet_hold(p.net, false);
    pair_fini(&p);
}

/* ---- calls ---- */

/* Builds the arguments of mesh_admin:call for making an agent run `fn`. The message is a binary that holds pointers. */
static void act_args(mesh_buf *out, const char *id, act_fn fn, const void *arg, const char *rest)
{
    mesh_buf message, text;
    mesh_buf_init(&text);
    act_message(&message, fn, arg);
    assert_int_equal(mesh_inspect(mesh_buf_term(&message), &text), MESH_OK);
    mesh_buf_fini(&message);
    char start[64];
    snprintf(start, sizeof start, "[\"test\", :Agent, \"%s\", ", id);
    mesh_buf_init(out);
    assert_int_equal(mesh_buf_append(out, start, strlen(start)), MESH_OK);
    assert_int_equal(mesh_buf_append(out, text.data, text.len), MESH_OK);
    assert_int_equal(mesh_buf_append(out, rest, strlen(rest) + 1), MESH_OK);
    mesh_buf_fini(&text);
}

TEST(calls_are_routed_to_the_process)
{
    struct pair p;
    pair_init(&p);
    for (int i = 0; i < 20; i++) {
        char id[16], owner[MESH_NAME_SIZE], reply[MESH_NAME_SIZE + 64];
        mesh_buf args;
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(mesh_owner_node(p.a, mesh_phash2(mesh_str(id), SHARDS), "test", owner, sizeof owner), MESH_OK);
        act_args(&args, id, act_add, NULL, ", nil, 60000]");
        snprintf(reply, sizeof reply, "{:ok, %%{node: \"%s\", value: 1}}", owner);
        admin_call_expect(&p.client, "call", (const char *)args.data, reply);
        mesh_buf_fini(&args);
    }
    pair_fini(&p);
}

static int crash_later(struct scene *s)
{
    (void)s;
    mesh_buf reason;
    mesh_buf_init(&reason);
    mesh_build(&reason, ":told");
    int rc = mesh_crash(s->self, mesh_buf_term(&reason));
    mesh_buf_fini(&reason);
    return rc;
}

TEST(a_failed_call_reports_its_error)
{
    struct pair p;
    mesh_buf args;
    static struct parked parked = PARKED_INIT;
    pair_init(&p);
    admin_call_refused(&p.client, "call", "[\"nowhere\", \"Agent\", \"x\", nil, nil, 60000]", "MESH_ENOCAPABILITY");
    admin_call_refused(&p.client, "call", "[\"test\", \"Nobody\", \"x\", nil, nil, 60000]", "MESH_ENOMODULE");
    act_args(&args, "x", crash_later, NULL, ", nil, 60000]");
    mesh_term reply = admin_call(&p.client, "call", (const char *)args.data);
    assert_int_equal(mesh_match(reply, "{:error, %{error: :MESH_ECRASHED, text: _, reason: :told}}"), MESH_OK);
    mesh_buf_fini(&args);
    act_args(&args, "y", act_park, &parked, ", nil, 30]");
    admin_call_refused(&p.client, "call", (const char *)args.data, "MESH_ETIMEOUT");
    mesh_buf_fini(&args);
    /* The timed-out call may have expired before it was handled. Once a later call is answered, the gate shows
     * which. */
    act_args(&args, "y", act_add, NULL, ", nil, 60000]");
    admin_call(&p.client, "call", (const char *)args.data);
    if (gate_count(&parked.gate) > 0)
        (void)mesh_from_drop(parked.from[0]);
    mesh_buf_fini(&args);
    pair_fini(&p);
}

static int count_cast(struct scene *s)
{
    gate_add(s->arg);
    return MESH_OK;
}

TEST(a_cast_is_sent)
{
    struct pair p;
    mesh_buf args;
    static struct gate came = GATE_INIT;
    pair_init(&p);
    act_args(&args, "x", count_cast, &came, ", nil]");
    admin_call_expect(&p.client, "cast", (const char *)args.data, ":ok");
    gate_await(&came, 1);
    mesh_buf_fini(&args);
    admin_call_refused(&p.client, "cast", "[\"nowhere\", \"Agent\", \"x\", nil, nil]", "MESH_ENOCAPABILITY");
    pair_fini(&p);
}

/* ---- statistics ---- */

TEST(stats_match_the_node)
{
    struct pair p;
    mesh_buf args;
    uint64_t calls, links, held;
    pair_init(&p);
    const uint32_t here = memnet_read_stats(p.a).cluster.held;
    for (int i = 0; i < 4; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", i);
        act_args(&args, id, act_add, NULL, ", nil, 60000]");
        admin_call(&p.client, "call", (const char *)args.data);
        mesh_buf_fini(&args);
    }
    mesh_term stats = admin_call(&p.client, "stats", "[]");
    assert_int_equal(mesh_match(stats, "%{calls: ~u, call_max_ns: _, crashes: 0, cluster: %{links: ~u, held: ~u}}",
                                &calls, &links, &held),
                     MESH_OK);
    mesh_stats read = {.size = sizeof read};
    assert_int_equal(mesh_stats_read(p.a, NULL, NULL, &read), MESH_OK);
    assert_int_equal(calls, read.calls);
    assert_int_equal(links, 1);
    assert_int_equal(held, here);
    assert_int_equal(mesh_match(stats, "%{call_times: [{_, _} | _]}"), MESH_OK);
    stats = admin_call(&p.client, "stats", "[\"test\"]");
    assert_int_equal(mesh_match(stats, "%{calls: ~u}", &calls), MESH_OK);
    assert_int_equal(calls, read.calls);
    admin_call_refused(&p.client, "stats", "[\"nowhere\"]", "MESH_ENOCAPABILITY");
    pair_fini(&p);
}

/* A handler that makes a call, and waits until the test answers it. */
static int call_and_wait(struct scene *s)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_park, s->arg);
    mesh_request r = act_request("callee", &message);
    r.timeout_ms = PATIENCE_MS;
    int rc = mesh_call(s->node, &r, &result);
    mesh_buf_fini(&message);
    return rc == MESH_OK ? reply_number(s->from, 1) : rc;
}

static void *call_caller(void *arg)
{
    mesh_buf message;
    mesh_result result;
    struct scene *s = arg;
    act_message(&message, call_and_wait, s->arg);
    mesh_request r = act_request("caller", &message);
    r.timeout_ms = PATIENCE_MS;
    int rc = mesh_call(s->node, &r, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return (void *)(intptr_t)rc;
}

TEST(waits_are_listed)
{
    struct memnet *net = memnet_create();
    mesh_node *node = memnet_node(net, 0, "test", SHARDS);
    static struct parked parked = PARKED_INIT;
    struct scene scene = {.node = node, .arg = &parked};
    struct admin_client client;
    pthread_t caller;
    void *rc;
    admin_client_init(&client, node);
    memnet_await_held(node, SHARDS);
    assert_int_equal(pthread_create(&caller, NULL, call_caller, &scene), 0);
    gate_await(&parked.gate, 1);
    mesh_term waits = admin_call(&client, "waits", "[]");
    assert_int_equal(mesh_match(waits, "%{count: 1, waits: [%{module: \"Agent\", id: \"caller\", on: :call, "
                                       "on_module: \"Agent\", on_id: \"callee\", since_ms: _}]}"),
                     MESH_OK);

    /* With this backlog, the process ranks as the busiest, whatever CPU time the others have used. */
    enum { MESSAGES = 4096 };
    for (int i = 0; i < MESSAGES; i++)
        assert_int_equal(act_cast(node, "caller", act_add, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "caller", act_add, NULL), MESH_EBUSY);
    mesh_term busy = admin_call(&client, "busy", "[]"), first;
    mesh_reader r = mesh_reader_of(busy);
    uint32_t count;
    assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
    assert_int_equal(mesh_read_term(&r, &first), MESH_OK);
    assert_int_equal(mesh_match(first, "%{capability: \"test\", module: \"Agent\", id: \"caller\", core_permille: _, "
                                       "mailbox: 4096, max_mailbox: 4096, handler_ms: _, stuck: false}"),
                     MESH_OK);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    pthread_join(caller, &rc);
    assert_int_equal((intptr_t)rc, MESH_OK);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    admin_client_fini(&client);
    memnet_destroy(net);
}

/* ---- drain ---- */

TEST(drain_replies_after_the_handoff)
{
    struct pair p;
    pair_init(&p);
    assert_int_equal(mesh_match(admin_call(&p.client, "progress", "[]"), "%{draining: false, drained: false}"),
                     MESH_OK);
    admin_call_expect(&p.client, "drain", "[60000]", ":ok");
    admin_call_expect(&p.client, "progress", "[]",
                      "%{claiming: 0, drained: true, draining: true, held: 0, leaving: 0}");
    memnet_await_held(p.b, SHARDS);
    admin_call_expect(&p.client, "drain", "[60000]", ":ok");
    pair_fini(&p);
}

TEST(undrain_restores_a_drained_node)
{
    struct pair p;
    pair_init(&p);
    admin_call_expect(&p.client, "drain", "[60000]", ":ok");
    memnet_await_held(p.b, SHARDS);
    admin_call_expect(&p.client, "undrain", "[]", ":ok");
    memnet_await(p.a, splits, 1);
    memnet_await(p.b, splits, 1);
    assert_int_equal(mesh_match(admin_call(&p.client, "progress", "[]"), "%{draining: false, drained: false}"),
                     MESH_OK);
    pair_fini(&p);
}

TEST(the_last_node_is_drained_by_force_only)
{
    struct pair p;
    pair_init(&p);
    assert_int_equal(mesh_drain(p.b, 60000), MESH_OK);
    admin_call_refused(&p.client, "drain", "[60000]", "MESH_ENOCAPABILITY");
    assert_int_equal(mesh_match(admin_call(&p.client, "progress", "[]"), "%{draining: false, drained: false}"),
                     MESH_OK);
    admin_call_expect(&p.client, "drain", "[60000, :force]", ":ok");
    pair_fini(&p);
}

TEST(drain_continues_after_a_timeout)
{
    struct pair p;
    pair_init(&p);
    memnet_hold(p.net, true);
    admin_call_refused(&p.client, "drain", "[20]", "MESH_ETIMEOUT");
    assert_int_equal(mesh_match(admin_call(&p.client, "progress", "[]"), "%{draining: true, drained: false}"), MESH_OK);
    memnet_hold(p.net, false);
    admin_call_expect(&p.client, "drain", "[60000]", ":ok");
    pair_fini(&p);
}

/* ---- stores ---- */

TEST(a_missing_store_is_reported)
{
    struct memnet *net = memnet_create();
    struct admin_client client;
    mesh_node *node = memnet_node(net, 0, "test", SHARDS);
    admin_client_init(&client, node);
    memnet_await_held(node, SHARDS);
    admin_call_refused(&client, "backup", "[\"/nowhere/copy.db\"]", "MESH_ENOSTORE");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    admin_client_fini(&client);
    memnet_destroy(net);
}

/* ---- invalid and excess requests ---- */

TEST(malformed_arguments_are_badarg)
{
    static const char *const bad[][2] = {
        {"ring", "[1]"},
        {"ring", "[\"\"]"},
        {"ring", "[[]]"},
        {"stats", "[%{}]"},
        {"leave", "[\"test\", 1]"},
        {"leave", "[\"te\\0st\", \"n0@test\"]"},
        {"drain", "[0]"},
        {"drain", "[-1]"},
        {"drain", "[3600001]"},
        {"drain", "[:infinity]"},
        {"cast", "[\"test\", \"Agent\", \"\", nil, nil]"},
        {"cast", "[\"test\", 1, \"x\", nil, nil]"},
        {"call", "[\"test\", \"Agent\", \"x\", nil, nil, 0]"},
        {"call", "[\"test\", \"Agent\", \"x\", nil, nil, 1, \"\"]"},
        {"show", "[\"test\", \"Agent\", \"\"]"},
        {"show", "[\"test\", 1, \"x\"]"},
        {"forget", "[\"test\", \"Agent\", \"x\", 0]"},
        {"ids", "[\"test\", nil, nil]"},
        {"ids", "[\"test\", \"\", {\"Agent\", \"\"}]"},
        {"backup", "[\"copy.db\"]"},
        {"backup", "[\"/copy\\0.db\"]"},
        {"call", "[\"test\", \"Agent\", \"x\", nil, nil, nil]"},
    };
    struct memnet *net = memnet_create();
    struct admin_client client;
    mesh_node *node = memnet_node(net, 0, "test", SHARDS);
    admin_client_init(&client, node);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        admin_call_refused(&client, bad[i][0], bad[i][1], "badarg");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    admin_client_fini(&client);
    memnet_destroy(net);
}

TEST(concurrent_jobs_are_bounded)
{
    struct memnet *net = memnet_create();
    struct admin_client client;
    mesh_buf args;
    static struct parked parked = PARKED_INIT;
    memnet_drain_ms = 50; /* The stop need not wait long, since the calls are never answered. */
    mesh_node *node = memnet_node(net, 0, "test", SHARDS);
    memnet_drain_ms = PATIENCE_MS;
    admin_client_init(&client, node);
    memnet_await_held(node, SHARDS);
    act_args(&args, "x", act_park, &parked, ", nil, 60000]");
    for (int i = 0; i < FUNCTIONS_JOBS_MAX; i++)
        assert_true(admin_call_begin(&client, "call", (const char *)args.data));
    admin_call_refused(&client, "call", (const char *)args.data, "system_limit");
    admin_call_refused(&client, "waits", "[]", "system_limit");
    mesh_buf_fini(&args);
    /* Stopping the node answers all pending jobs. */
    stop_with_retries(node);
    gate_await(&client.answers, FUNCTIONS_JOBS_MAX);
    admin_client_fini(&client);
    memnet_destroy(net);
}
