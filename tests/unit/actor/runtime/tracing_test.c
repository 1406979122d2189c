/* Tests of trace propagation and spans, on the simulated nodes and clock of mesh_test.h. */
#include "support/check.h"

#include <mesh_test.h>

#include "actor/trace/spans.h"
#include "net/distribution/codec/control.h"
#include "net/distribution/codec/flags.h"
#include "node/core/node.h"
#include "support/courier.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"

#define PARENT "00-01000000000000000000000000000000-0200000000000000"

static const mesh_trace sampled = {{1}, {2}, MESH_TRACE_SAMPLED};
static struct fake fake;
static struct store *store;
static struct spans *spans; /* the queue of spans that all nodes share */
static mesh_node *here;
static struct span seen[SPANS_BATCH];
static uint32_t seen_count;

static mesh_node *start(const char *name, const char *capability)
{
    mesh_node *node = new_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
    node->durable.store = store;
    node->runtime.spans = spans;
    mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &courier_module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &keeper_module), MESH_OK);
    serve_shards(node, capability, 8);
    return node;
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(1);
    fake_init(&fake);
    store = fake_open(&fake, false);
    assert_int_equal(spans_create(2 * SPANS_BATCH, &spans), MESH_OK);
    spans_close(spans); /* once the queue is closed, spans_await never blocks */
    here = start("a@test", "near");
    mesh_test_advance(2000);
    mesh_trace_set(&sampled);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_trace_set(NULL);
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    spans_destroy(spans);
    return 0;
}

FIXTURE(set_up, tear_down)

/* Advances the clock by 100 ms, and takes the new spans. */
static uint32_t collect(void)
{
    const struct span *batch;
    mesh_test_advance(100);
    seen_count = spans_await(spans, 0, &batch);
    memcpy(seen, batch, seen_count * sizeof *seen);
    spans_done(spans, seen_count, seen_count, 0);
    return seen_count;
}

static const struct span *span_of(const char *id)
{
    uint32_t i = 0;
    while (i < seen_count && (seen[i].id_len != strlen(id) || memcmp(seen[i].id, id, strlen(id)) != 0))
        i++;
    assert_true(i < seen_count);
    assert_memory_equal(seen[i].parent.trace_id, sampled.trace_id, sizeof sampled.trace_id);
    return &seen[i];
}

static const char *pass(const char *module, const char *how, const char *capability)
{
    char message[128];
    snprintf(message, sizeof message, "[:%s, \"%s\", \"%s\", \"second\", nil]", how, capability, module);
    return mesh_test_call(here, "near", module, "first", message);
}

static void must_be_a_chain(enum span_kind kind)
{
    assert_int_equal(collect(), 2);
    assert_memory_equal(span_of("first")->parent.span_id, sampled.span_id, 8);
    assert_memory_equal(span_of("second")->parent.span_id, span_of("first")->span_id, 8);
    assert_int_equal(span_of("second")->kind, kind);
    assert_int_equal(span_of("first")->error, MESH_OK);
}

static mesh_request request_to(const char *capability, const char *module, const char *id)
{
    return (mesh_request){.capability = capability, .module = module, .id = mesh_str(id)};
}

TEST(traces_propagate_on_all_paths)
{
    static const struct {
        const char *module, *how;
        enum span_kind kind;
    } ways[] = {{"Courier", "call", SPAN_CALL},     {"Courier", "cast", SPAN_CAST}, {"Courier", "task", SPAN_CAST},
                {"Courier", "blocking", SPAN_CAST}, {"Keeper", "call", SPAN_CALL},  {"Keeper", "cast", SPAN_CAST},
                {"Keeper", "post", SPAN_POST}};
    start("b@test", "far");
    mesh_test_advance(2000);
    for (size_t i = 0; i < 2 * sizeof ways / sizeof *ways; i++) {
        pass(ways[i / 2].module, ways[i / 2].how, i % 2 == 0 ? "near" : "far");
        must_be_a_chain(ways[i / 2].kind);
        assert_int_equal(span_of("first")->started, i == 0 || i == 8);
    }
}

TEST(traces_reach_servers_by_name_and_pid)
{
    start("b@test", "far");
    mesh_test_advance(2000);
    for (int far = 0; far < 2; far++) {
        const mesh_request second = request_to(far ? "far" : "near", "Courier", "second");
        mesh_result result;
        assert_int_equal(mesh_callf(here, &second, &result, ":register"), MESH_OK);
        const mesh_pid pid = result.pid;
        mesh_result_release(&result);
        assert_int_equal(mesh_gen_cast(here, &(mesh_server){.pid = &pid}, (mesh_term){0}), MESH_OK);
        assert_int_equal(collect(), 2);
        pass("Courier", "gen_call", pid.node);
        must_be_a_chain(SPAN_CALL);
        pass("Courier", "gen_cast", pid.node);
        must_be_a_chain(SPAN_CAST);
        pass("Keeper", "gen_cast", pid.node);
        must_be_a_chain(SPAN_CAST);
    }
}

TEST_WITH(a_beam_node_is_sent_no_token, NULL, NULL)
{
    mesh_buf pid, out;
    mesh_bytes rest;
    mesh_buf_init(&pid);
    mesh_buf_init(&out);
    assert_int_equal(mesh_put_pid(&pid, &(mesh_pid){.number = 1, .creation = 4, .node = "a@test"}), MESH_OK);
    const mesh_term term = mesh_buf_term(&pid);
    const struct control send = {.kind = CONTROL_SEND, .from = term, .to = term, .message = term, .trace = &sampled};
    assert_int_equal(control_put(&out, &send, DIST_OFFERED, &rest), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&out), "{22, _, _}"), MESH_OK);
    mesh_buf_fini(&pid);
    mesh_buf_fini(&out);
}

/*
 * While the shards move, requests are parked, passed on, and taken back out of mailboxes. None of that may add a span.
 */
TEST(each_message_has_one_span_while_shards_move)
{
    enum { CASTS = 400 };
    char id[16];
    mesh_node *other = start("b@test", "near");
    mesh_test_delay(here, other, 50);
    mesh_test_delay(other, here, 50);
    for (int i = 0; i < CASTS; i++) {
        snprintf(id, sizeof id, "%d", i % 31);
        const mesh_request to = request_to("near", "Courier", id);
        assert_int_equal(mesh_cast(i % 2 == 0 ? here : other, &to), MESH_OK);
        mesh_test_advance(5);
    }
    mesh_test_advance(1000);
    assert_int_equal(collect(), CASTS);
}

TEST(a_stored_post_keeps_its_trace)
{
    pass("Keeper", "post", "far"); /* no node has this capability yet */
    mesh_trace_set(NULL);
    pass("Keeper", "post", "far");
    assert_int_equal(mesh_node_stop(here), MESH_OK);
    start("b@test", "far");
    here = start("a@test", "near");
    mesh_test_advance(2000);
    assert_string_equal(mesh_test_call(here, "near", "Keeper", "first", "nil"), "\"\"");
    mesh_test_advance(5000);
    must_be_a_chain(SPAN_POST);
}

TEST(a_trace_ends_with_its_message)
{
    pass("Courier", "untraced", "near");
    assert_int_equal(collect(), 1);
    pass("Courier", "task", "near");
    assert_int_equal(collect(), 2);
    mesh_trace_set(&(mesh_trace){.flags = MESH_TRACE_SAMPLED}); /* an invalid trace */
    assert_string_equal(pass("Courier", "call", "near"), "\"\"");
    assert_int_equal(collect(), 0);
}

TEST(a_trace_without_a_span_is_unchanged)
{
    start("b@test", "far");
    mesh_test_advance(2000);
    here->runtime.spans = NULL;
    assert_string_equal(pass("Courier", "call", "far"), "\"" PARENT "-01\"");
    assert_int_equal(collect(), 1);
    assert_memory_equal(span_of("second")->parent.span_id, sampled.span_id, 8);
    mesh_trace_set(&(mesh_trace){{1}, {2}, 0});
    assert_string_equal(mesh_test_call(here, "far", "Courier", "x", "nil"), "\"" PARENT "-00\"");
    assert_int_equal(collect(), 0);
}

static void note_trace(void *context, int error, const mesh_result *result)
{
    (void)error;
    (void)result;
    mesh_trace_get(context);
}

/* The first call occupies the process for 60 ms, and the second times out meanwhile. */
TEST(spans_record_waits_and_timeouts)
{
    mesh_request to = request_to("near", "Courier", "first");
    mesh_trace in_completion = {.flags = 0};
    mesh_node *other = start("b@test", "far");
    mesh_test_advance(2000);
    mesh_test_delay(here, other, 60);
    assert_int_equal(mesh_castf(here, &to, "[:call, \"far\", \"Courier\", \"second\", nil]"), MESH_OK);
    mesh_test_advance(10);
    to.timeout_ms = 20;
    assert_int_equal(mesh_call_async(here, &to, note_trace, &in_completion), MESH_OK);
    mesh_trace_set(NULL);
    assert_int_equal(collect(), 3);
    assert_int_equal((seen[1].end_ns - seen[1].start_ns) / 1000000, 60);
    assert_int_equal(seen[1].wait_ns, 0);
    assert_int_equal(seen[2].wait_ns / 1000000, 50);
    assert_int_equal(seen[2].error, MESH_ETIMEOUT);
    assert_memory_equal(&in_completion, &sampled, sizeof sampled);
}

TEST(spans_record_failures_and_duplicates)
{
    const mesh_request to = request_to("near", "Keeper", "once");
    mesh_result result;
    mesh_test_call(here, "near", "Courier", "first", ":crash");
    mesh_test_call(here, "near", "Courier", "unwilling", "nil");
    assert_int_equal(collect(), 2);
    assert_int_equal(span_of("first")->error, MESH_ECRASHED);
    assert_string_equal(span_of("first")->reason, ":crash");
    assert_int_equal(span_of("unwilling")->error, MESH_EINIT);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(mesh_call_once(here, &to, mesh_str("key"), &result), MESH_OK);
        mesh_result_release(&result);
        assert_int_equal(collect(), 1);
        assert_int_equal(span_of("once")->repeat, i);
    }
}
