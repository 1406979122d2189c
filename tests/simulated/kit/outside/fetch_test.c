/* Tests of the rules that hold for the fetches of all processes. Each test runs with a durable module and with a plain
 * one. */
#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>
#include <string.h>

#include "actor/fetch/transfer.h"
#include "node/core/node.h"
#include "support/limits.h"
#include "support/logged.h"

static bool is_durable(void)
{
    return strcmp(scene.module, "Saved") == 0;
}

#define BOTH RUN(" (durable)", NULL, NULL, "Saved"), RUN(" (plain)", NULL, NULL, "Plain")

TEST_RUNS(a_request_gets_its_service_and_one_outcome, BOTH)
{
    scene_begin(*state);
    scene.request.body = mesh_str("{}");
    scene.request.content_type = "application/json";
    scene.request.headers = (mesh_fetch_header[]){{"X-Order", "7"}, {0}};
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    assert_string_equal(request->method, "POST");
    assert_string_equal(request->url, "https://api.test/v1/pay");
    assert_string_equal(request->body.data, "{}");
    assert_string_equal(header_of(request, "authorization"), "Bearer " SECRET);
    assert_string_equal(header_of(request, "content-type"), "application/json");
    assert_string_equal(header_of(request, "x-order"), "7");
    assert_int_equal(strlen(header_of(request, "idempotency-key")), 32);
    assert_string_equal(ask("{:pending, \"a\"}"), "true");
    assert_int_equal(scene_stats().open_transfers, 1);
    respond(request, 404, "none");
    assert_string_equal(heard(), "done 404 none after 1");
    assert_string_equal(ask("{:pending, \"a\"}"), "false");
    mesh_test_advance(600000);
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask(":outcomes"), "1");
    assert_int_equal(stored_rows(STORE_FETCH) + stored_rows(STORE_REMINDER), 0);
    assert_int_equal(scene_stats().open_transfers + scene_stats().fetch_errors, 0);
    scene_end();
}

TEST_RUNS(a_request_keeps_its_own_idempotency_key, BOTH)
{
    scene_begin(*state);
    scene.request.headers = (mesh_fetch_header[]){{"idempotency-key", "mine"}, {0}};
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    const mesh_test_fetch *request = await_request(0);
    assert_string_equal(request->method, "GET");
    assert_int_equal(mesh_match(request->headers, "[{_, \"mine\"}, {\"Authorization\", _}]"), MESH_OK);
    scene_end();
}

TEST_RUNS(failures_are_retried_with_one_key_and_growing_delays, BOTH)
{
    char key[64];
    scene_begin(*state);
    scene.request.attempts = 7;
    scene.request.timeout_ms = 500;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    snprintf(key, sizeof key, "%s", header_of(request, "idempotency-key"));
    for (unsigned i = 0; i < 6; i++) {
        if (i < 3)
            respond(request, (unsigned[]){408, 429, 503}[i], "");
        else if (i < 5)
            mesh_test_end_fetch(request, i == 3 ? MESH_TEST_REFUSED : MESH_TEST_CUT);
        else
            mesh_test_advance(500);
        const uint64_t failed_ms = mesh_test_now_ms();
        request = await_request((1000U << i) + 20);
        assert_true(mesh_test_now_ms() - failed_ms >= 500U << i);
        assert_string_equal(header_of(request, "idempotency-key"), key);
    }
    assert_string_equal(heard(), "");
    respond(request, 500, "sorry");
    assert_string_equal(heard(), "done 500 sorry after 7");
    assert_logged(
        "INFO attempt of a fetch failed; retrying * fetch=\"a\" server=\"api\" attempts=1 why=\"status 408\"");
    assert_logged("WARN fetch failed * fetch=\"a\" server=\"api\" attempts=7 why=\"status 500\"");
    const mesh_stats stats = scene_stats();
    assert_true(stats.fetch_attempts == 7 && stats.fetch_errors == 7 && stats.failed_fetches == 1);
    scene_end();
}

TEST_RUNS(retry_after_is_obeyed, BOTH)
{
    scene_begin(*state);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_respond(await_request(0), 429, (mesh_fetch_header[]){{"Retry-After", "90"}, {0}}, mesh_str(""));
    mesh_test_advance(89999);
    assert_null(mesh_test_next_fetch());
    respond(await_request(600), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 2");
    scene_end();
}

TEST_RUNS(retry_after_is_obeyed_if_the_body_is_too_big, BOTH)
{
    scene_begin(*state);
    scene.request.max_body = 4;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_respond(await_request(0), 429, (mesh_fetch_header[]){{"Retry-After", "90"}, {0}}, mesh_str("slow down"));
    mesh_test_advance(89999);
    assert_null(mesh_test_next_fetch());
    respond(await_request(600), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 2");
    scene_end();
}

TEST_RUNS(a_conflict_is_retried_only_after_an_unknown_result, BOTH)
{
    scene_begin(*state);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 503, "");
    respond(await_request(1100), 409, "taken");
    assert_string_equal(heard(), "done 409 taken after 2");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_end_fetch(await_request(0), MESH_TEST_CUT);
    respond(await_request(1100), 409, "in progress");
    respond(await_request(2100), 503, "");
    respond(await_request(4100), 409, "in progress");
    respond(await_request(8100), 201, "paid");
    assert_string_equal(heard(), "done 201 paid after 5");
    scene_end();
}

TEST_RUNS(a_conflict_is_retried_for_the_timeout, BOTH)
{
    scene_begin(*state);
    scene.request.timeout_ms = 10000;
    scene.request.attempts = 30;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 504, "");
    respond(await_request(1100), 409, "taken");
    const uint64_t first_ms = mesh_test_now_ms();
    while (strcmp(ask("{:pending, \"a\"}"), "true") == 0)
        respond(await_request(10000), 409, "taken");
    assert_in_range(mesh_test_now_ms() - first_ms, 9980, 10020);
    assert_memory_equal(heard(), "done 409 taken", 14);
    scene_end();
}

TEST_RUNS(each_attempt_of_a_stream_begins_with_a_start, BOTH)
{
    scene_begin(*state);
    scene.request.stream = MESH_FETCH_EVENTS;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_test_stream(request, mesh_str("data: one\n\nevent: usage\ndata: t"));
    mesh_test_stream(request, mesh_str("wo\n\ndata: thr"));
    /* The response ends inside an event, which can happen if the server has sent no length. */
    mesh_test_end_fetch(request, MESH_TEST_COMPLETE);
    request = await_request(1020);
    mesh_test_stream(request, mesh_str("data: again\n\n"));
    mesh_test_advance(60000);
    respond(await_request(2020), 503, "data: no event\n\n");
    mesh_test_respond(await_request(4020), 200, (mesh_fetch_header[]){{"Content-Type", "application/json"}, {0}},
                      mesh_str("{}"));
    const char *const expected[] = {"start 1", "message: one", "usage: two",          "start 2", "message: again",
                                    "start 3", "start 4",      "done 200 {} after 4", ""};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_string_equal(heard(), expected[i]);
    scene_end();
}

TEST_RUNS(lines_and_chunks_arrive_in_order, BOTH)
{
    scene_begin(*state);
    scene.request.stream = MESH_FETCH_LINES;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "a\r\nb");
    scene.request.stream = MESH_FETCH_CHUNKS;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "a\nb");
    const char *const expected[] = {"start 1",          ": a", ": b", "done 200  after 1", "start 1", ": a\nb",
                                    "done 200  after 1"};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_string_equal(heard(), expected[i]);
    scene_end();
}

/* The process takes far longer than silence_ms to handle the stream, and serves calls between its events. */
TEST_RUNS(a_slow_process_pauses_its_transfer, BOTH)
{
    enum { LINES = 200, LINE = 1000 };
    static char text[LINES * LINE];
    scene_begin(NULL);
    scene.module = *state;
    scene.options.max_mailbox = 2;
    scene.node = scene_add_node("a@test");
    scene.request.stream = MESH_FETCH_LINES;
    scene.request.silence_ms = 500;
    scene.event_ms = 100;
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = i % LINE == LINE - 1 ? '\n' : 'x';
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_test_respond(request, 200, NULL, (mesh_bytes){text, sizeof text});
    mesh_test_advance(10000);
    assert_string_equal(ask(":outcomes"), "0");
    assert_true(request->is_open && scene.events < 110);
    mesh_test_advance(11000);
    assert_string_equal(ask(":outcomes"), "1");
    assert_int_equal(scene.event_bytes, LINES * (LINE - 1));
    assert_int_equal(scene_stats().fetch_errors, 0);
    scene_end();
}

TEST_RUNS(an_oversized_response_or_event_is_an_outcome, BOTH)
{
    scene_begin(*state);
    scene.request.max_body = 4;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "1234");
    assert_string_equal(heard(), "done 200 1234 after 1");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "12345");
    assert_string_equal(heard(), "done 0 too_big after 1");
    scene.request.stream = MESH_FETCH_LINES;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_test_stream(request, mesh_str("123\n123\n12345\n1"));
    const char *const expected[] = {"start 1", ": 123", ": 123", "done 0 too_big after 1"};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_string_equal(heard(), expected[i]);
    assert_false(request->is_open);
    scene_end();
}

TEST_RUNS(a_cancelled_or_replaced_fetch_delivers_nothing_more, BOTH)
{
    scene_begin(*state);
    assert_string_equal(ask("{:fetch, \"a\", :cancel}"), ":ok");
    assert_null(mesh_test_next_fetch());
    scene.request.stream = MESH_FETCH_LINES;
    scene.event_ms = 100;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *first = await_request(0);
    mesh_test_stream(first, mesh_str("1\n2\n3\n"));
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EEXISTS");
    scene.request.replace = true;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    const uint64_t events = scene.events;
    mesh_test_fetch *second = await_request(0);
    assert_true(events < 3 && !first->is_open);
    assert_string_equal(ask("{:cancel, \"a\"}"), ":ok");
    respond(second, 200, "4\n");
    mesh_test_advance(600000);
    assert_int_equal(scene.events, events);
    assert_string_equal(ask(":outcomes"), "0");
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST_RUNS(the_outcome_may_reuse_its_name, BOTH)
{
    char key[64];
    scene_begin(*state);
    scene.refetches = true;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    snprintf(key, sizeof key, "%s", header_of(request, "idempotency-key"));
    respond(request, 200, "");
    assert_string_not_equal(header_of(await_request(0), "idempotency-key"), key);
    scene_end();
}

TEST_RUNS(a_failed_handler_sends_nothing, BOTH)
{
    scene_begin(*state);
    assert_string_equal(ask("{:fetch, \"a\", :crash}"), "MESH_ECRASHED");
    mesh_test_advance(600000);
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask("{:pending, \"a\"}"), "false");
    scene_end();
}

TEST_RUNS(bad_requests_get_named_errors, BOTH)
{
    scene_begin(*state);
    const mesh_fetch_request good = scene.request;
    scene.request.service = "nowhere";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_ENOSERVICE");
    assert_non_null(strstr(scene.why.text, "nowhere"));
    assert_logged("WARN fetch refused * fetch=\"a\" why=\"this node has no service nowhere\"");
    scene.request.service = NULL;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EBADURL");
    scene.request = good;
    scene.request.url = "/../admin";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EBADURL");
    scene.request = good;
    scene.request.content_type = "a\r\nb: c";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EBADHEADER");
    scene.request = good;
    scene.request.max_body = UINT32_MAX;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EINVAL");
    scene.request = good;
    scene.request.size = 8;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EINVAL");
    scene.request = good;
    assert_string_equal(ask("{:fetch, \"\"}"), ":MESH_EBADNAME");
    assert_int_equal(mesh_fetch(NULL, "a", &good, NULL), MESH_EINVAL);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST_RUNS(an_open_transfer_prevents_passivation, BOTH)
{
    scene_begin(NULL);
    scene.module = *state;
    scene.options.idle_timeout_ms = 1000;
    scene.node = scene_add_node("a@test");
    scene.request.retry_ms = 100000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_advance(30000);
    assert_int_equal(scene_stats().passivations, 0);
    respond(await_request(0), 503, "");
    mesh_test_advance(30000);
    assert_int_equal(scene_stats().passivations, is_durable());
    respond(await_request(70020), 200, "late");
    assert_string_equal(heard(), "done 200 late after 2");
    mesh_test_advance(30000);
    assert_int_equal(scene_stats().processes, 0);
    scene_end();
}

/* ---- Limits ---- */

TEST_RUNS(excess_transfers_wait_and_delay_no_other_service, BOTH)
{
    scene_begin(NULL);
    scene.module = *state;
    scene.max_transfers = 2;
    scene.node = scene_add_node("a@test");
    assert_string_equal(ask("{:many, 5}"), ":ok");
    mesh_test_fetch *first = await_request(0), *second = await_request(0);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(scene_stats().waiting_transfers, 3);
    assert_int_equal(times_reached(scene.node, "max_transfers"), 3);
    scene.request.service = "other";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "other");
    assert_string_equal(heard(), "done 200 other after 1");
    respond(first, 200, "");
    respond(second, 200, "");
    for (int i = 0; i < 3; i++)
        respond(await_request(0), 200, "");
    assert_string_equal(ask(":outcomes"), "6");
    record_recovery("max_transfers");
    scene_end();
}

TEST_RUNS(each_origin_of_absolute_urls_has_its_own_limit, BOTH)
{
    scene_begin(*state);
    scene.request.service = NULL;
    scene.request.url = "https://slow.test/hook";
    assert_string_equal(ask("{:many, 40}"), ":ok");
    for (int i = 0; i < TRANSFER_ORIGIN_MAX; i++)
        assert_string_equal(header_of(await_request(0), "authorization"), "");
    scene.request.url = "https://fast.test/hook";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    assert_string_equal(await_request(0)->url, "https://fast.test/hook");
    assert_null(mesh_test_next_fetch());
    scene_end();
}

static void answer_at_once(mesh_test_fetch *request, void *count)
{
    ++*(unsigned *)count;
    respond(request, 200, "");
}

TEST_RUNS(a_process_has_at_most_1000_fetches, BOTH)
{
    unsigned served = 0;
    scene_begin(*state);
    mesh_test_serve(answer_at_once, &served);
    assert_string_equal(ask("{:many, 1001}"), ":MESH_ELIMIT");
    assert_int_equal(times_reached(scene.node, "fetches"), 1);
    mesh_test_settle();
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_settle();
    assert_int_equal(served, 1001);
    assert_string_equal(ask(":outcomes"), "1001");
    record_recovery("fetches");
    scene_end();
}

TEST_RUNS(a_full_lane_refuses_plain_fetches_and_holds_saved_ones, BOTH)
{
    scene_begin(*state);
    scene.node->runtime.fetches.context->lane_bytes = 1;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    assert_string_equal(ask("{:fetch, \"b\"}"), is_durable() ? ":ok" : ":MESH_ELIMIT");
    assert_int_equal(times_reached(scene.node, "fetch_bytes"), 1);
    mesh_test_advance(10000);
    mesh_test_fetch *request = await_request(0);
    assert_null(mesh_test_next_fetch());
    respond(request, 200, "a");
    if (!is_durable())
        assert_string_equal(ask("{:fetch, \"b\"}"), ":ok");
    respond(await_request(20000), 200, "b");
    assert_string_equal(heard(), "done 200 a after 1");
    assert_string_equal(heard(), "done 200 b after 1");
    record_recovery("fetch_bytes");
    scene_end();
}

/* Starts fetches whose servers send a large part of the response and then stall. In the end, the servers finish. */
static void stall_large_responses(const char *module, bool is_stream)
{
    enum { FETCHES = 40, PART_BYTES = 400 << 10, BUDGET_BYTES = 2 << 20 };
    static char part[PART_BYTES];
    mesh_test_fetch *requests[FETCHES];
    memset(part, 'x', sizeof part);
    scene_begin(module);
    struct fetches *fetches = scene.node->runtime.fetches.context;
    fetches->response_max = BUDGET_BYTES;
    scene.request.attempts = 1;
    scene.request.max_body = 512 << 10;
    scene.request.stream = is_stream ? MESH_FETCH_LINES : MESH_FETCH_WHOLE;
    assert_string_equal(ask("{:many, 40}"), ":ok");
    for (int i = 0; i < FETCHES; i++)
        requests[i] = await_request(0);
    for (int i = 0; i < FETCHES; i++) {
        mesh_test_stream(requests[i], (mesh_bytes){part, sizeof part});
    }
    mesh_test_advance(1000);
    assert_in_range(fetches->response_bytes, BUDGET_BYTES, BUDGET_BYTES * 3 / 2 + FETCHES * (64 << 10));
    assert_true(times_reached(scene.node, "fetch_responses") > 0);
    scene.id = "bob";
    scene.request.stream = MESH_FETCH_WHOLE;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "small");
    mesh_test_settle();
    assert_int_equal(scene_stats().open_transfers, FETCHES);
    for (int i = 0; i < FETCHES; i++)
        mesh_test_end_fetch(requests[i], MESH_TEST_COMPLETE);
    mesh_test_advance(1000);
    assert_int_equal(scene_stats().open_transfers + scene_stats().fetch_errors + fetches->response_bytes, 0);
    assert_int_equal(scene.event_bytes, is_stream ? FETCHES * PART_BYTES : 0);
    scene_end();
}

TEST_RUNS(responses_count_while_they_arrive, BOTH)
{
    stall_large_responses(*state, false);
}

TEST_RUNS(events_count_while_they_arrive, BOTH)
{
    stall_large_responses(*state, true);
}

TEST_RUNS(unhandled_responses_hold_back_only_their_own_process, BOTH)
{
    const mesh_request to = {.capability = "shop", .module = *state, .id = mesh_str("ada")};
    unsigned served = 0;
    scene_begin(NULL);
    scene.module = *state;
    scene.max_transfers = 2;
    scene.node = scene_add_node("a@test");
    scene.node->runtime.fetches.context->response_max = 1;
    scene.request.attempts = 1;
    assert_string_equal(ask("{:many, 20}"), ":ok");
    mesh_test_fetch *first = await_request(0), *second = await_request(0);
    assert_int_equal(mesh_castf(scene.node, &to, "{:block, 60000}"), MESH_OK);
    mesh_test_settle();
    respond(first, 200, "large");
    respond(second, 200, "large");
    mesh_test_advance(10000);
    assert_null(mesh_test_next_fetch());
    assert_true(times_reached(scene.node, "fetch_responses") > 0);
    scene.id = "bob";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "other");
    assert_string_equal(heard(), "done 200 other after 1");
    mesh_test_serve(answer_at_once, &served);
    mesh_test_advance(60000);
    assert_int_equal(served, 18);
    assert_int_equal(scene_stats().fetch_errors + scene.node->runtime.fetches.context->response_bytes, 0);
    record_recovery("fetch_responses");
    scene_end();
}

/* ---- Moves and stops ---- */

/* Starts a second node as scene.node, and begins to drain the first, on which the process runs. Returns the first
 * node. */
static mesh_node *begin_move(void)
{
    mesh_node *old = scene.node;
    scene.node = scene_add_node("b@test");
    assert_int_equal(mesh_drain(old, MESH_NO_WAIT), MESH_ETIMEOUT);
    mesh_test_settle();
    return old;
}

TEST_RUNS(a_move_waits_for_an_open_transfer, BOTH)
{
    scene_begin(*state);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_node *old = begin_move();
    mesh_test_advance(1900);
    respond(request, 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_int_equal(mesh_drain(old, 50), MESH_OK);
    assert_string_equal(ask(":node"), ":b@test");
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST_RUNS(a_move_interrupts_a_transfer_that_takes_too_long, BOTH)
{
    scene_begin(*state);
    scene.refetches = true;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_node *old = begin_move();
    mesh_test_advance(is_durable() ? 24900 : 1900);
    assert_true(request->is_open);
    assert_int_equal(mesh_drain(old, 600), MESH_OK);
    assert_false(request->is_open);
    if (is_durable()) {
        respond(await_request(1100), 200, "paid");
        assert_string_equal(heard(), "done 200 paid after 2");
    } else {
        assert_string_equal(heard(), "done 0 interrupted after 1");
        assert_logged("WARN fetch dropped; its process is ending * fetch=\"a\"");
        assert_null(mesh_test_next_fetch());
    }
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST_RUNS(an_overdue_process_moves_with_its_outcomes, BOTH)
{
    const mesh_request to = {.capability = "shop", .module = *state, .id = mesh_str("ada")};
    scene_begin(*state);
    scene.request.attempts = 1;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    (void)await_request(0);
    assert_int_equal(mesh_castf(scene.node, &to, "{:block, 40000}"), MESH_OK);
    mesh_test_advance(1);
    assert_int_equal(mesh_drain(begin_move(), 41000), MESH_OK);
    assert_logged("WARN process is overdue*");
    mesh_test_advance(5000);
    assert_string_equal(heard(), is_durable() ? "done 0 unknown after 1" : "done 0 interrupted after 1");
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST_RUNS(a_stop_starts_no_transfer_and_uses_up_no_attempt, BOTH)
{
    scene_begin(NULL);
    scene.module = *state;
    scene.max_transfers = 1;
    scene.node = scene_add_node("a@test");
    scene.request.attempts = 1;
    assert_string_equal(ask("{:many, 2}"), ":ok");
    (void)await_request(0);
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_null(mesh_test_next_fetch());
    if (!is_durable())
        assert_string_equal(heard(), "done 0 interrupted after 0");
    assert_string_equal(heard(), is_durable() ? "done 0 unknown after 1" : "done 0 interrupted after 1");
    scene.node = scene_add_node("a@test");
    if (is_durable()) {
        respond(await_request(2000), 200, "paid");
        assert_string_equal(heard(), "done 200 paid after 1");
    }
    assert_string_equal(ask(":outcomes"), "2");
    scene_end();
}

TEST_RUNS(a_process_that_ends_with_a_linked_one_loses_no_fetch_silently, BOTH)
{
    const mesh_request to = {.capability = "shop", .module = *state, .id = mesh_str("ada")};
    scene_begin(*state);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    scene.id = "bob";
    assert_string_equal(ask(":node"), ":a@test");
    assert_int_equal(mesh_castf(scene.node, &to, "{:link, ~p}", &scene.pid), MESH_OK);
    mesh_test_settle();
    assert_string_equal(ask(":shutdown"), ":ok");
    respond(request, 200, "paid");
    assert_string_equal(heard(), is_durable() ? "done 200 paid after 1" : "");
    assert_int_equal(logged_count("WARN fetch dropped; its process is ending *"), !is_durable());
    scene_end();
}

TEST_RUNS(a_trace_continues_at_the_service, BOTH)
{
    static const char parent[] = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    mesh_trace trace;
    scene_begin(*state);
    assert_int_equal(mesh_trace_parse(mesh_str(parent), &trace), MESH_OK);
    mesh_trace_set(&trace);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    scene.request.service = NULL;
    scene.request.url = "https://customer.test/";
    assert_string_equal(ask("{:fetch, \"b\"}"), ":ok");
    mesh_trace_set(NULL);
    assert_string_equal(header_of(await_request(0), "traceparent"), parent);
    assert_string_equal(header_of(await_request(0), "traceparent"), "");
    scene_end();
}

static void begin_reloadable(const char *module)
{
    scene_begin(NULL);
    scene.module = module;
    scene.options.reloadable = true;
    scene.node = scene_add_node("a@test");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
}

TEST_RUNS(a_process_switches_before_a_queued_outcome, BOTH)
{
    begin_reloadable(*state);
    scene.counts_restores = true;
    mesh_test_fetch *request = await_request(0);
    const mesh_request to = {.capability = "shop", .module = scene.module, .id = mesh_str(scene.id)};
    assert_int_equal(mesh_castf(scene.node, &to, "{:block, 100}"), MESH_OK);
    mesh_test_settle();
    respond(request, 200, "");
    scene_reload();
    mesh_test_advance(200);
    assert_string_equal(heard(), "done 200  after 1");
    assert_int_equal(scene.found_state, 100);
    scene_end();
}

TEST_RUNS(a_refused_restore_sends_nothing_and_keeps_earlier_fetches, BOTH)
{
    begin_reloadable(*state);
    mesh_test_fetch *request = await_request(0);
    scene.fetches_at_start = scene.fails_to_restore = true;
    scene_reload();
    assert_string_equal(ask("{:pending, \"a\"}"), "true");
    mesh_test_advance(5000);
    assert_null(mesh_test_next_fetch());
    respond(request, 200, "");
    assert_string_equal(heard(), "done 200  after 1");
    scene_end();
}
