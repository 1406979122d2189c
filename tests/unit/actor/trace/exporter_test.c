/* Tests of mesh_trace_export: invalid options, sampling, and unreachable or silent collectors.
 * tests/system/cli/cli_traces_test.py checks the data that a collector receives, and cli_otlp_test.py the protocol. */
#include "support/port.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actor/trace/exporter.h"
#include "actor/trace/spans.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "support/courier.h"
#include "support/fixtures/setup.h"

static mesh_node *node;
static uint16_t port; /* a port on which nothing listens */
static char url[32];

static int set_up(void **state)
{
    (void)state;
    port = free_port();
    snprintf(url, sizeof url, "http://127.0.0.1:%u", port);
    node = new_node((mesh_node_options){.workers = 2, .log_level = MESH_LOG_ERROR});
    assert_int_equal(mesh_register_module(node, &courier_module), MESH_OK);
    return mesh_register_capability(node, "near", NULL);
}

static int tear_down(void **state)
{
    (void)state;
    return mesh_node_stop(node);
}

FIXTURE(set_up, tear_down)

static int begin_export(mesh_trace_options options, mesh_reason *why)
{
    options.size = sizeof options;
    return mesh_trace_export(node, &options, why);
}

static void make_spans(int count)
{
    const mesh_request to = {.capability = "near", .module = "Courier", .id = mesh_str("x")};
    mesh_trace_set(&(mesh_trace){{1}, {2}, MESH_TRACE_SAMPLED});
    for (int i = 0; i < count; i++)
        assert_int_equal(mesh_cast(node, &to), MESH_OK);
    mesh_trace_set(NULL);
}

static mesh_trace_stats await_dropped(uint64_t count)
{
    mesh_trace_stats stats = {.size = sizeof stats};
    const uint64_t late_ns = clock_now_ns() + UINT64_C(100000000000);
    while (mesh_trace_stats_read(node, &stats) == MESH_OK && stats.dropped < count && clock_now_ns() < late_ns)
        wait_ns(1000000);
    assert_int_equal(stats.dropped, count);
    assert_int_equal(stats.sent, 0);
    return stats;
}

TEST(bad_options_are_refused_with_a_reason)
{
    const char *const two_lines = "Key: a\r\nOther: b", *const no_name = "secret";
    const mesh_trace_options bad[] = {
        {.url = NULL},
        {.url = "127.0.0.1:4318"},
        {.url = "ftp://127.0.0.1"},
        {.url = "http://127.0.0.1:99999"},
        {.url = url, .service = ""},
        {.url = url, .max_waiting = UINT32_MAX},
        {.url = url, .max_batch = 8193},
        {.url = url, .protocol = (enum mesh_trace_protocol)3},
        {.url = url, .ca_file = "/nonexistent"},
        {.url = url, .key_file = "/dev/null"},
        {.url = url, .attributes = &no_name, .attribute_count = 1},
        {.url = url, .header_count = 1},
        {.url = url, .headers = &two_lines, .header_count = 1},
        {.url = url, .headers = &no_name, .header_count = 1},
    };
    mesh_reason why;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(begin_export(bad[i], &why), MESH_EINVAL);
        assert_memory_equal(why.text, "expected ", 9);
    }
    assert_int_equal(mesh_trace_export(node, &(mesh_trace_options){.url = url}, NULL), MESH_EINVAL);
    assert_int_equal(begin_export((mesh_trace_options){.url = url}, NULL), MESH_OK);
    assert_int_equal(begin_export((mesh_trace_options){.url = url}, NULL), MESH_EEXISTS);
}

TEST(without_a_url_an_optional_export_does_nothing)
{
    assert_int_equal(begin_export((mesh_trace_options){.optional = true, .one_in = 1}, NULL), MESH_OK);
    assert_false(mesh_trace_sample(node, &(mesh_trace){.flags = 0}));
}

TEST_WITH(the_back_off_doubles_up_to_a_limit_and_has_jitter, NULL, NULL)
{
    static const uint64_t means_ms[] = {500, 1000, 2000, 4000, 8000, 8000};
    for (unsigned i = 0; i < sizeof means_ms / sizeof *means_ms; i++) {
        assert_int_equal(exporter_backoff_ms(i + 1, 0), means_ms[i] / 2);
        assert_int_equal(exporter_backoff_ms(i + 1, 7999), means_ms[i] * 3 / 2 - 1);
    }
    assert_int_equal(exporter_backoff_ms(UINT32_MAX, 0), 4000);
}

TEST_WITH(a_sampler_without_parents_goes_by_the_trace_id, NULL, NULL)
{
    const mesh_trace low = {.trace_id = {[0] = 0xff, [9] = 0xbf}, .flags = MESH_TRACE_SAMPLED};
    const mesh_trace high = {.trace_id = {[9] = 0xc0}};
    struct spans *spans;
    assert_int_equal(spans_create(1, &spans), MESH_OK);
    assert_true(spans_records(spans, &low) && !spans_records(spans, &high));
    spans_configure(spans, 1, (struct spans_sampler){.share = SPANS_ALL / 4, .ignores_parent = true});
    assert_true(!spans_records(spans, &low) && spans_records(spans, &high));
    spans_destroy(spans);
}

TEST(one_trace_in_n_is_sampled)
{
    mesh_trace trace, last = {.flags = 0};
    int count = 0;
    assert_false(mesh_trace_sample(node, &trace));
    assert_int_equal(begin_export((mesh_trace_options){.url = url, .one_in = 10}, NULL), MESH_OK);
    for (int i = 0; i < 10000; i++) {
        if (!mesh_trace_sample(node, &trace))
            continue;
        assert_memory_not_equal(trace.trace_id, last.trace_id, sizeof trace.trace_id);
        last = trace;
        count++;
    }
    assert_in_range(count, 700, 1300); /* the range is ten standard deviations on each side */
}

TEST(without_a_collector_all_are_dropped_and_counted)
{
    assert_int_equal(
        begin_export((mesh_trace_options){.url = url, .delay_ms = 1, .max_waiting = 2, .retry_ms = 1}, NULL), MESH_OK);
    make_spans(100);
    assert_int_equal(await_dropped(100).waiting, 0);
}

TEST(a_silent_collector_blocks_neither_handlers_nor_shutdown)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(fd, 8), 0);
    assert_int_equal(begin_export((mesh_trace_options){.url = url, .max_waiting = 10, .timeout_ms = MESH_NEVER}, NULL),
                     MESH_OK);
    make_spans(100);
    assert_int_equal(await_dropped(90).waiting, 10);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    node = NULL;
    close(fd);
}

TEST_WITH(batches_keep_the_order_around_the_ring, NULL, NULL)
{
    struct spans *spans;
    const struct span *batch;
    uint64_t added = 0, taken = 0;
    assert_int_equal(spans_create(7, &spans), MESH_OK);
    while (taken < 50) {
        while (added - taken < 7)
            spans_add(spans, &(struct span){.wait_ns = added++});
        /* A full queue returns a batch without waiting. */
        const uint32_t count = spans_await(spans, MESH_NEVER, &batch);
        assert_in_range(count, 1, 4);
        for (uint32_t i = 0; i < count; i++)
            assert_int_equal(batch[i].wait_ns, taken + i);
        spans_done(spans, count, count, 0);
        taken += count;
    }
    assert_int_equal(spans_stats(spans).sent, taken);
    spans_destroy(spans);
}

int main(void)
{
    setenv("no_proxy", "127.0.0.1", 1);
    return cases_run(NULL, NULL);
}
