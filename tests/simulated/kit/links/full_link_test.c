/* Tests every way of sending in bulk against a link that is too slow for it: the send queue has its bound, a refusal is
 * counted, calls and signals pass meanwhile, and the link recovers. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "net/distribution/outbox.h"
#include "support/fixtures/setup.h"
#include "support/kit/throttle.h"
#include "support/limits.h"
#include "support/logged.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum {
    LIMIT_BYTES = 256 << 10, /* the limit of the queue for small messages, and of that for large ones */
    BYTES_PER_S = 3 * LIMIT_BYTES,
    BURST_BYTES = 3 * OUTBOX_ACCEPTED_FACTOR * LIMIT_BYTES,
    SMALL = 10000,
    ALMOST_LARGE = FRAME_PIECE_BYTES - 16, /* a size that counts as large only when the envelope is added */
    LARGE = 100000,
    SETTLE_MS = 6000,
};

enum way { PUBLISH, SEND, GROUP_SEND, CAST_BY_PID, CAST_BY_NAME, CAST_BY_ID, WAYS };

static struct run {
    mesh_node *sender, *receiver;
    mesh_pid pid; /* the pid of the receiving process */
    enum way way;
    uint32_t bytes;
    uint32_t accepted, refused, received, last, exits, posts, failed_posts;
} run;

static const uint8_t zeros[LARGE];
static const mesh_request to_receiver = {.capability = "far", .module = "Plain", .id = {"r", 1}};

/* ---- Senders and the receiver ---- */

static int send_numbered(uint32_t number)
{
    const mesh_bytes body = {zeros, run.bytes};
    const mesh_server server = run.way == CAST_BY_PID ? mesh_server_pid(&run.pid) : mesh_server_named("r", "b@h");
    switch (run.way) {
    case PUBLISH:
        return mesh_publishf(run.sender, mesh_str("topic"), "{~u, ~b}", number, body);
    case SEND:
        return mesh_sendf(run.sender, &run.pid, "{~u, ~b}", number, body);
    case GROUP_SEND:
        return mesh_group_sendf(run.sender, NULL, mesh_constant(":group"), "{~u, ~b}", number, body);
    case CAST_BY_ID:
        return mesh_castf(run.sender, &to_receiver, "{~u, ~b}", number, body);
    default:
        return mesh_gen_castf(run.sender, &server, "{~u, ~b}", number, body);
    }
}

static void send_some(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const int rc = send_numbered(run.accepted + 1);
        assert_true(rc == MESH_OK || rc == MESH_EBUSY);
        run.accepted += rc == MESH_OK;
        run.refused += rc == MESH_EBUSY;
    }
}

static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint32_t count;
    (void)state;
    if (mesh_match(message, ":listen") == MESH_OK) {
        mesh_self(self, &run.pid);
        mesh_trap_exits(self, true);
        OK(mesh_register_name(run.receiver, "r", &run.pid));
        OK(mesh_subscribe(self, mesh_str("topic")));
        OK(mesh_group_join(self, NULL, mesh_constant(":group")));
    }
    if (mesh_match(message, "{:send, ~u}", &count) == MESH_OK)
        send_some(count);
    if (mesh_match(message, ":post") == MESH_OK)
        OK(mesh_postf(self, &(mesh_request){.capability = "near", .module = "Durable", .id = mesh_str("p")},
                      ":publish"));
    if (mesh_match(message, "{:broadcast, ~u}", &count) == MESH_OK)
        while (count-- > 0)
            OK(mesh_broadcastf(self, "event", "~b", ((mesh_bytes){zeros, SMALL})));
    return mesh_replyf(from, "{:ok, nil}");
}

static int on_message(mesh_process *self, void *state, mesh_term message)
{
    uint32_t number;
    (void)self, (void)state;
    if (mesh_match(message, ":publish") == MESH_OK) {
        const int rc = mesh_publishf(run.sender, mesh_str("local"), "nil");
        run.posts += rc == MESH_OK;
        run.failed_posts += rc != MESH_OK;
        return rc;
    }
    run.exits += mesh_match(message, "{:EXIT, _, :test}") == MESH_OK;
    if (mesh_match(message, "{~u, _}", &number) == MESH_OK) {
        assert_true(number > run.last);
        run.last = number;
        run.received++;
    }
    return MESH_OK;
}

static void ask_to_send(const char *module, uint32_t count)
{
    const mesh_request to = {.capability = "near", .module = module, .id = mesh_str("s")};
    mesh_result result;
    OK(mesh_callf(run.sender, &to, &result, "{:send, ~u}", count));
    mesh_result_release(&result);
}

/* ---- Nodes ---- */

static mesh_node *start_node(const char *name, const char *capability)
{
    static const mesh_field fields[] = {{0}};
    mesh_module module = {.size = sizeof module,
                          .name = "Plain",
                          .handle_call = on_call,
                          .handle_cast = on_message,
                          .handle_info = on_message,
                          .post_attempts = 2};
    mesh_node *node =
        new_joined_node((mesh_node_options){.name = name, .log = logged_sink, .store = mesh_test_store()});
    OK(mesh_register_module(node, &module));
    module.name = "Durable";
    module.durable = true;
    module.fields = fields;
    OK(mesh_register_module(node, &module));
    serve_shards(node, capability, 1);
    return node;
}

static void begin(enum way way, uint32_t bytes)
{
    size_t members = 0;
    run = (struct run){.way = way, .bytes = bytes};
    logged_clear();
    mesh_test_begin(1);
    throttle_links(BYTES_PER_S, LIMIT_BYTES);
    run.sender = start_node("a@h", "near");
    run.receiver = start_node("b@h", "far");
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(mesh_test_call(run.sender, "far", "Plain", "r", ":listen"), "{:ok, nil}");
    OK(mesh_group_members(run.sender, NULL, mesh_constant(":group"), NULL, 0, &members));
    assert_int_equal(members, 1);
    mesh_test_advance(SETTLE_MS);
}

/* ---- Checks ---- */

static void count_answer(void *answers, int error, const mesh_result *result)
{
    (void)result;
    *(uint32_t *)answers += error == MESH_OK;
}

/* These calls and signals all enter the link while it is full. For the call in the opposite direction, the reply
 * does. */
static void expect_calls_and_signals_to_pass(void)
{
    const mesh_server server = mesh_server_pid(&run.pid);
    const mesh_request back = {.capability = "near", .module = "Plain", .id = mesh_str("other")};
    const mesh_bytes body = {zeros, run.bytes};
    uint32_t answers = 0;
    mesh_result result;
    OK(mesh_exit(run.sender, &run.pid, mesh_constant(":test")));
    OK(mesh_call_async(run.receiver, &back, count_answer, &answers));
    OK(mesh_call_asyncf(run.sender, &to_receiver, count_answer, &answers, "~b", body));
    OK(mesh_gen_callf(run.sender, &server, 0, &result, "~b", body));
    mesh_result_release(&result);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(answers, 2);
    assert_int_equal(run.exits, 1);
}

static void expect_recovery(void)
{
    const uint32_t received = run.received;
    send_some(1);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(run.received, received + 1);
    record_recovery("send_queue");
}

/* ---- Tests ---- */

static void play_refused_burst(enum way way, uint32_t bytes, bool in_handler)
{
    const uint32_t limit_bytes = in_handler && way != CAST_BY_ID ? 2 * LIMIT_BYTES : LIMIT_BYTES;
    begin(way, bytes);
    if (in_handler)
        ask_to_send("Plain", 3 * LIMIT_BYTES / bytes);
    else
        send_some(3 * LIMIT_BYTES / bytes);
    assert_in_range(run.accepted, limit_bytes / bytes, limit_bytes / bytes + 1);
    /* A cast by id is refused by the outbox itself, and the test kit's links do not count such refusals. */
    if (way != CAST_BY_ID)
        assert_int_equal(times_reached(run.sender, "send_queue"), run.refused);
    expect_calls_and_signals_to_pass();
    assert_int_equal(run.received, run.accepted);
    expect_recovery();
    mesh_test_end();
}

TEST(a_burst_is_refused_at_the_limit)
{
    for (enum way way = 0; way < WAYS; way++) {
        play_refused_burst(way, SMALL, false);
        play_refused_burst(way, SMALL, true);
        play_refused_burst(way, ALMOST_LARGE, false);
        play_refused_burst(way, LARGE, false);
    }
}

TEST(a_durable_step_is_refused_while_the_link_is_full)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin(way, SMALL);
        ask_to_send("Durable", 3 * LIMIT_BYTES / SMALL);
        assert_int_equal(run.refused, 0);
        ask_to_send("Durable", 1);
        assert_int_equal(run.refused, 1);
        expect_calls_and_signals_to_pass();
        assert_int_equal(run.received, run.accepted);
        mesh_test_end();
    }
}

TEST(a_burst_of_casts_does_not_keep_handlers_from_publishing)
{
    begin(CAST_BY_ID, SMALL);
    send_some(3 * LIMIT_BYTES / SMALL);
    assert_string_equal(mesh_test_call(run.sender, "near", "Durable", "s", ":post"), "{:ok, nil}");
    mesh_test_settle();
    assert_true(run.refused > 0 && run.posts == 1 && run.failed_posts == 0);
    mesh_test_end();
}

TEST(a_full_link_uses_up_no_attempts_of_a_post)
{
    begin(SEND, SMALL);
    ask_to_send("Durable", 6 * LIMIT_BYTES / SMALL);
    assert_string_equal(mesh_test_call(run.sender, "near", "Durable", "s", ":post"), "{:ok, nil}");
    mesh_test_advance(SETTLE_MS);
    assert_true(run.failed_posts > 2 && run.posts == 1);
    mesh_test_end();
}

TEST(the_output_of_a_huge_step_arrives)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin(way, SMALL);
        ask_to_send("Durable", BURST_BYTES / SMALL);
        ask_to_send("Durable", 1);
        mesh_test_advance(UINT64_C(2) * SETTLE_MS);
        assert_int_equal(run.accepted, BURST_BYTES / SMALL);
        assert_int_equal(run.received, run.accepted);
        assert_int_equal(times_reached(run.sender, "send_queue"), 1);
        expect_recovery();
        mesh_test_end();
    }
}

TEST(a_client_that_misses_a_broadcast_is_told)
{
    const mesh_request room = {.capability = "near", .module = "Plain", .id = mesh_str("room")};
    mesh_result result;
    uint32_t events = 0;
    begin(SEND, SMALL);
    mesh_test_client *client = mesh_test_connect(run.receiver, "ada", NULL);
    assert_string_equal(mesh_test_client_join(client, "near", "Plain", "room", "nil"), "{:ok, nil}");
    OK(mesh_callf(run.sender, &room, &result, "{:broadcast, ~u}", BURST_BYTES / SMALL));
    mesh_result_release(&result);
    expect_calls_and_signals_to_pass();
    for (const char *event; (event = mesh_test_client_next(client)) == NULL || strcmp(event, ":lost") != 0; events++)
        assert_non_null(event);
    assert_in_range(events * SMALL, LIMIT_BYTES, OUTBOX_ACCEPTED_FACTOR * LIMIT_BYTES + SMALL);
    assert_true(times_reached(run.sender, "endpoint_queue") > 0);
    mesh_test_end();
}

/* A call that times out stays in the send queue, so such calls can fill it. */
TEST(calls_by_pid_have_a_bound_of_their_own)
{
    const mesh_bytes body = {zeros, SMALL};
    mesh_result result;
    uint32_t sent = 0;
    begin(SEND, SMALL);
    const mesh_server server = mesh_server_pid(&run.pid);
    mesh_test_cut_one_way(run.sender, run.receiver);
    while (sent < BURST_BYTES / SMALL && mesh_gen_callf(run.sender, &server, 1, &result, "~b", body) == MESH_ETIMEOUT)
        sent++;
    assert_in_range(sent * SMALL, LIMIT_BYTES, 2 * LIMIT_BYTES + SMALL);
    assert_int_equal(times_reached(run.sender, "send_queue"), 1);
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    expect_calls_and_signals_to_pass();
    mesh_test_end();
}
