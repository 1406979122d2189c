/* Tests of durable processes across nodes: non-durable processes return posts, and calls that wait for a store leave
 * capacity for other calls. */
#include "support/net/memnet.h"

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/store/fake.h"

enum { SHARDS = 64 };

static struct gate returned = GATE_INIT;
static char reason[32];

static int payer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request to = {.module = "Agent", .capability = "test", .id = mesh_str("y")};
    (void)state;
    int rc = mesh_match(message, ":post") == MESH_OK ? mesh_postf(self, &to, ":hello") : MESH_OK;
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int payer_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes why;
    (void)self;
    (void)state;
    int rc = mesh_match(message, "{:returned, ~a, {\"test\", \"Agent\", \"y\"}, :hello}", &why);
    if (rc == MESH_OK)
        snprintf(reason, sizeof reason, "%.*s", (int)why.len, (const char *)why.data);
    gate_add(&returned);
    return rc;
}

static const mesh_module payer = {.size = sizeof payer,
                                  .name = "Payer",
                                  .handle_call = payer_call,
                                  .handle_info = payer_info,
                                  .snapshot = snapshot_nil,
                                  .restore = ignore_term,
                                  .durable = true};

static void ask(mesh_node *node, const char *what)
{
    mesh_result result;
    const mesh_request r = {.module = "Payer", .capability = "bank", .id = mesh_str("x"), .timeout_ms = PATIENCE_MS};
    mesh_buf message;
    parse_new(&message, what);
    struct mesh_request full = r;
    full.payload = mesh_buf_term(&message);
    assert_int_equal(mesh_call(node, &full, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
}

TEST(a_non_durable_process_returns_a_post)
{
    struct fake fake;
    script_reset();
    struct memnet *net = memnet_create();
    fake_init(&fake);
    struct store *store = fake_open(&fake, false);
    mesh_node *a = memnet_node(net, 0, NULL, 0), *b = memnet_node(net, 1, "test", SHARDS);
    a->runtime.durable->store = store;
    assert_int_equal(mesh_register_module(a, &payer), MESH_OK);
    serve_shards(a, "bank", SHARDS);
    memnet_link(net, a, b);
    memnet_await_held(b, SHARDS);
    memnet_await_held(a, SHARDS);
    memnet_await_nodes(a, "test", 1);
    ask(a, ":post");
    assert_true(durable_has_peers(&a->durable, mesh_str("test")));
    assert_false(durable_has_peers(&a->durable, mesh_str("bank")));
    gate_await(&returned, 1);
    assert_string_equal(reason, "not_durable");
    assert_int_equal(memnet_posts(net), 1);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    memnet_destroy(net);
    store_close(store, PATIENCE_MS);
    fake_fini(&fake);
}

/* ---- A stalled disk ---- */

struct answers {
    struct gate ok, busy, other;
};

static void count_answer(void *context, int error, const mesh_result *result)
{
    struct answers *a = context;
    (void)result;
    gate_add(error == MESH_OK ? &a->ok : error == MESH_EBUSY ? &a->busy : &a->other);
}

TEST(test_durable_calls_leave_capacity)
{
    enum { MOST = 8, SHARE = MOST / 2 - 1 /* The last slot is left to the node's other capability. */ };
    struct fake fake;
    struct answers answers = {GATE_INIT, GATE_INIT, GATE_INIT};
    char id[16];
    script_reset();
    struct memnet *net = memnet_create();
    fake_init(&fake);
    struct store *store = fake_open(&fake, false);
    mesh_node *a = memnet_node(net, 0, NULL, 0), *b = memnet_node(net, 1, NULL, 0);
    /* The store is set before the first capability, whose shards make the node read it. */
    b->runtime.durable->store = store;
    serve_shards(b, "test", SHARDS);
    assert_int_equal(mesh_register_module(b, &payer), MESH_OK);
    serve_shards(b, "bank", SHARDS);
    a->membership->max_requests = b->membership->max_requests = MOST;
    memnet_link(net, a, b);
    memnet_await_held(b, 2 * SHARDS);
    memnet_await_nodes(a, "test", 1);
    memnet_await_nodes(a, "bank", 1);
    fake_hold(&fake, true);
    for (int i = 0; i < MOST; i++) {
        snprintf(id, sizeof id, "%d", i);
        const mesh_request r = {.module = "Payer", .capability = "bank", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
        assert_int_equal(mesh_call_async(a, &r, count_answer, &answers), MESH_OK);
    }
    gate_await(&answers.busy, MOST - SHARE);
    for (int i = 1; i <= 2 * MOST; i++)
        assert_int_equal(act_number(a, "x", act_add, NULL), i);
    assert_int_equal(gate_count(&answers.ok), 0);
    fake_hold(&fake, false);
    gate_await(&answers.ok, SHARE);
    for (int i = 0; i < MOST; i++)
        ask(a, "nil");
    assert_int_equal(gate_count(&answers.busy), MOST - SHARE);
    assert_int_equal(gate_count(&answers.other), 0);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    memnet_destroy(net);
    store_close(store, PATIENCE_MS);
    fake_fini(&fake);
}
