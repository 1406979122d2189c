/* Tests long mailboxes, whose short messages are packed, and the casts of handlers and tasks to known processes. */
#include "simulated/kit/room/sink.h"

#include "node/core/node.h"
#include "support/fixtures/setup.h"

enum { BURST = 300, HOLD_MS = 500, SEEDS = 4 };

static mesh_node *a, *b;

static void begin(uint64_t seed, uint32_t max_mailbox)
{
    sink_begin(seed, max_mailbox);
    a = sink_node("a@h", "c");
    b = sink_node("b@h", NULL);
    assert_string_equal(mesh_test_call(a, "c", "Sink", "c1", ":listen"), ":ok");
    sink_fill(a, "c1", HOLD_MS, 0);
}

static void ignore_result(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    OK(error);
}

/* Sends the numbers as casts, infos and calls, in runs of the same kind. Some terms are shorter than 64 bytes, and some
 * longer. */
static int send_mixture(mesh_node *node, void *kinds)
{
    static const uint8_t zeros[80];
    const mesh_request to = sink_at("c1");
    for (uint32_t n = 1; n <= BURST; n++) {
        const mesh_bytes body = {zeros, n % 3 == 0 ? 45 + n / 3 % 20 : 0};
        const uint32_t way = n % 50 == 0 ? 2 : n % 37 == 0 ? 3 : n / 7 % 2;
        ((mesh_test_kind *)kinds)[n - 1] = way == 0 ? MESH_TEST_CAST : way == 2 ? MESH_TEST_CALL : MESH_TEST_INFO;
        OK(way == 0   ? mesh_castf(node, &to, "{~u, ~b}", n, body)
           : way == 1 ? mesh_sendf(node, &sink.pid, "{~u, ~b}", n, body)
           : way == 2 ? mesh_call_asyncf(node, &to, ignore_result, NULL, "{~u, ~b}", n, body)
                      : mesh_publishf(node, mesh_str("topic"), "{~u, ~b}", n, body));
    }
    return MESH_OK;
}

TEST(a_mixture_is_listed_and_handled_in_order)
{
    static mesh_test_kind kinds[BURST];
    static mesh_test_message listed[BURST];
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin(seed, 0);
        OK(seed % 2 == 0 ? send_mixture(a, kinds) : mesh_spawn(a, send_mixture, kinds, NULL));
        mesh_test_settle();
        OK(mesh_send_afterf(a, 1, &sink.pid, NULL, "~u", (uint32_t)BURST + 1));
        mesh_test_advance(HOLD_MS / 2);
        sink_cast(a, "c1", "nil");
        OK(mesh_cast(a, &(mesh_request){.capability = "c", .module = "Sink", .id = {"c1", 2}}));
        assert_int_equal(mesh_test_mailbox(a, "c", "Sink", "c1", listed, BURST), BURST + 3);
        for (uint32_t i = 0, n; i < BURST; i++) {
            OK(mesh_match(listed[i].term, "{~u, _}", &n));
            assert_int_equal(n, i + 1);
            assert_int_equal(listed[i].kind, kinds[i]);
        }
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(BURST + 1);
        assert_int_equal(sink.count, BURST + 3);
    }
}

static int cast_until_refused(mesh_node *node, void *count)
{
    const mesh_request to = sink_at("c1");
    int rc;
    while ((rc = mesh_castf(node, &to, "~u", *(uint32_t *)count + 1)) == MESH_OK)
        ++*(uint32_t *)count;
    assert_int_equal(rc, MESH_EBUSY);
    return MESH_OK;
}

static uint32_t fill_from_task(void)
{
    uint32_t count = 0;
    OK(mesh_spawn(a, cast_until_refused, &count, NULL));
    mesh_test_settle();
    return count;
}

TEST(the_limit_of_a_mailbox_is_exact)
{
    static const uint32_t limits[] = {1, 15, 16, 17, 18, 143, 1000};
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        begin(i, limits[i]);
        assert_int_equal(fill_from_task(), limits[i]);
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(limits[i]);
        assert_int_equal(sink.count, limits[i]);
    }
}

TEST(a_packed_cast_takes_a_few_bytes)
{
    enum { CASTS = 8000 };
    begin(1, CASTS);
    const uint64_t before = atomic_load(&a->runtime.messages.taken);
    assert_int_equal(fill_from_task(), CASTS);
    assert_in_range((atomic_load(&a->runtime.messages.taken) - before) * sizeof(struct message), 1, 24 * CASTS);
}

TEST(an_ending_in_a_pack_keeps_or_counts_the_rest)
{
    const mesh_request to = sink_at("c1");
    for (int crashes = 0; crashes < 2; crashes++) {
        begin(1, 0);
        for (uint32_t n = 1; n <= BURST; n++) {
            OK(mesh_castf(a, &to, "~u", n));
            if (n == BURST / 2)
                sink_cast(a, "c1", crashes ? ":crash" : ":stop");
        }
        OK(mesh_sendf(a, &sink.pid, "nil")); /* This message is for the pid, so the next activation must not get it. */
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(crashes ? BURST / 2 : BURST);
        assert_int_equal(sink.count + sink_discarded_casts(a), BURST);
    }
}

enum change { RELOAD, DRAIN, INTERRUPTED_DRAIN, STOP, PARTITION, CHANGES };

TEST(a_packed_backlog_outlasts_a_change)
{
    for (enum change change = 0; change < CHANGES; change++) {
        begin(change, BURST);
        sink.delay_ms = change == INTERRUPTED_DRAIN || change == PARTITION ? 100 : 0;
        assert_int_equal(fill_from_task(), BURST);
        if (change == RELOAD) {
            sink_reload(a);
        } else if (change == PARTITION) {
            mesh_test_cut(a, b);
            mesh_test_advance(UINT64_C(2) * SINK_SETTLE_MS);
            mesh_test_heal();
        } else {
            sink_serve(b, "c");
            OK(change == STOP ? mesh_node_stop(a) : mesh_drain(a, 60000));
        }
        mesh_test_advance(UINT64_C(200) * BURST);
        sink_expect_numbers(BURST);
        assert_int_equal(sink.count, BURST);
    }
}

static int cast_to_first(mesh_node *node, void *arg)
{
    const mesh_request to = sink_at("a1");
    (void)arg;
    OK(mesh_castf(node, &to, "nil"));
    return MESH_OK;
}

/* Starts other processes. This runs in a task, because the memory of an ended process is reused by the same worker. */
static int start_others(mesh_node *node, void *message)
{
    for (int i = 2; i < 10; i++)
        sink_cast(node, (const char[]){'a', (char)('0' + i), '\0'}, message);
    return MESH_OK;
}

TEST(a_cast_does_not_reach_the_next_process_in_the_same_memory)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        begin(1, 0);
        for (int i = 0; i < 2; i++) /* The second cast leaves a hint in the worker's cache. */
            OK(mesh_spawn(a, cast_to_first, NULL, NULL));
        mesh_test_settle();
        sink_cast(a, "a1", ":stop");
        mesh_test_settle();
        OK(mesh_spawn(a, start_others, is_busy ? "{:sleep, 500}" : "{:sleep, 1}", NULL));
        mesh_test_advance(HOLD_MS / 2);
        const uint64_t processes = stats_of(a).processes;
        OK(mesh_spawn(a, cast_to_first, NULL, NULL));
        mesh_test_settle();
        assert_int_equal(sink.count, 3);
        assert_int_equal(stats_of(a).processes, processes + 1);
    }
}

int main(void)
{
    return cases_run(NULL, sink_end);
}
