/* Tests of the handler that adds headers to each attempt of a saved fetch. */
#include "simulated/kit/outside/fetcher.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/fetch_record.h"
#include "actor/fetch/transfer.h"
#include "base/util/bytes.h"
#include "node/core/node.h"
#include "support/logged.h"

static struct {
    unsigned runs, failures, claims;
    uint32_t members; /* the number of elements in the tuple of the last saved fetch record */
    const char *then; /* what the handler does next: "cancel", "replace", "forget", "retry" or "call" */
    char key[64];
} signer;

static int act(mesh_process *self, const char *action)
{
    mesh_fetch_request other = {.size = sizeof other, .service = "api", .url = "/other", .replace = true};
    const mesh_request keeper = {.capability = "shop", .module = "Plain", .id = mesh_str("keeper")};
    mesh_result reply;
    if (strcmp(action, "call") == 0) {
        const int rc = mesh_callf(mesh_process_node(self), &keeper, &reply, "{:block, 3000}");
        mesh_result_release(&reply);
        return rc;
    }
    return strcmp(action, "cancel") == 0    ? mesh_cancel_fetch(self, "a")
           : strcmp(action, "replace") == 0 ? mesh_fetch(self, "a", &other, NULL)
           : strcmp(action, "forget") == 0  ? mesh_forget(self)
                                            : mesh_retry_after(self, 30000);
}

static int sign(mesh_process *self, mesh_term info)
{
    unsigned number;
    mesh_bytes key;
    char value[64];
    signer.runs++;
    assert_int_equal(mesh_match(info,
                                "{_, _, %{number: ~u, key: ~b, method: \"POST\", url: \"/pay\", body: \"{}\"}, :sign}",
                                &number, &key),
                     MESH_OK);
    bytes_to_text(signer.key, key);
    snprintf(value, sizeof value, "signed %u at %" PRIu64, number, mesh_now_ms());
    assert_int_equal(mesh_attempt_header(self, "X-Signature", "replaced"), MESH_OK);
    assert_int_equal(mesh_attempt_header(self, "x-signature", value), MESH_OK);
    if (signer.failures > 0) {
        signer.failures--;
        return MESH_ECRASHED;
    }
    const char *action = signer.then;
    signer.then = NULL;
    return action != NULL ? act(self, action) : MESH_OK;
}

static void inspect_save(struct fake *database, const struct store_save *save)
{
    (void)database;
    for (const struct store_row *row = save->rows; row < save->rows + save->row_count; row++) {
        mesh_reader r = mesh_reader_of((mesh_term){.data = row->value.data, .len = row->value.len});
        assert_true(row->value.len == 0 || memmem(row->value.data, row->value.len, "signed", 6) == NULL);
        if (row->part == STORE_FETCH && row->value.data != NULL)
            assert_int_equal(mesh_read_tuple(&r, &signer.members), MESH_OK);
    }
}

static void begin(uint32_t max_transfers)
{
    static const mesh_fetch_header headers[] = {{"X-SIGNATURE", "stale"}, {"X-Order", "7"}, {0}};
    scene_begin(NULL);
    scene.module = "Saved";
    scene.max_transfers = max_transfers;
    scene.node = scene_add_node("a@test");
    scene.on_attempt = sign;
    scene.database.on_save = inspect_save;
    scene.request.headers = headers;
    scene.request.body = mesh_str("{}");
    scene.request.attempt_message = mesh_constant(":sign");
    memset(&signer, 0, sizeof signer);
}

static mesh_test_fetch *await_signed(unsigned number, uint64_t max_age_ms)
{
    mesh_test_fetch *request = await_request(700000);
    char prefix[32];
    const size_t len = (size_t)snprintf(prefix, sizeof prefix, "signed %u at ", number);
    assert_memory_equal(header_of(request, "x-signature"), prefix, len);
    assert_in_range(mesh_now_ms() - strtoull(header_of(request, "x-signature") + len, NULL, 10), 0, max_age_ms);
    assert_string_equal(header_of(request, "idempotency-key"), signer.key);
    assert_string_equal(header_of(request, "x-order"), "7");
    return request;
}

static void end(void)
{
    mesh_test_advance(10000);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH) + scene.node->runtime.fetches.context->lanes.count, 0);
    scene_end();
}

TEST(each_attempt_is_signed_anew_and_no_header_is_saved)
{
    begin(0);
    scene.request.retry_ms = 100000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_signed(1, 10), 503, "");
    (void)await_signed(2, 10);
    scene_restart();
    respond(await_signed(3, 10), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 3");
    assert_int_equal(signer.runs, 3);
    end();
}

TEST(only_a_request_that_needs_the_handler_has_the_longer_record)
{
    begin(0);
    scene.failing = "done";
    scene.failures = 1;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_signed(1, 10);
    assert_int_equal(signer.members, 22);
    respond(request, 200, "");
    assert_int_equal(signer.members, 21); /* The record of the fetch's outcome is shorter. */
    scene.request.attempt_message = (mesh_term){0};
    assert_string_equal(ask("{:fetch, \"b\"}"), ":ok");
    request = await_request(0);
    assert_string_equal(header_of(request, "x-signature"), "stale");
    assert_int_equal(signer.members, 21);
    respond(request, 200, "");
    end();
}

TEST(a_fetch_is_signed_only_once_it_has_a_place)
{
    begin(1);
    assert_string_equal(ask("{:many, 5}"), ":ok");
    mesh_test_fetch *first = await_request(10);
    mesh_test_advance(50000);
    assert_int_equal(signer.runs, 2);
    respond(first, 200, "");
    for (int i = 0; i < 4; i++)
        respond(await_request(10), 200, "");
    assert_int_equal(signer.runs, 5);
    end();
}

static void count_claims(struct fake *database, const struct store_save *save)
{
    struct fetch_record record;
    (void)database;
    for (const struct store_row *row = save->rows; row < save->rows + save->row_count; row++)
        if (row->part == STORE_FETCH && row->value.data != NULL && fetch_record_decode(row->value, &record) == MESH_OK)
            signer.claims += record.is_claimed ? 1U : 0U;
}

static void fetch_twice(mesh_process *self)
{
    const mesh_fetch_request other = {
        .size = sizeof other, .service = "api", .url = "/other", .message = scene.request.message};
    assert_int_equal(mesh_fetch(self, "x", &other, NULL), MESH_OK);
    assert_int_equal(mesh_fetch(self, "y", &other, NULL), MESH_OK);
}

TEST(a_restore_does_not_take_the_place_of_the_fetch_that_it_runs_for)
{
    begin(1);
    scene.database.on_save = count_claims;
    scene.on_restore = fetch_twice;
    assert_string_equal(ask("{:fetch, \"a\", :stop}"), ":ok");
    mesh_test_advance(5000);
    assert_int_equal(signer.claims, 2);
    for (int i = 0; i < 3; i++)
        respond(await_request(10), 200, "");
    end();
}

TEST(headers_that_have_waited_for_long_are_set_again)
{
    begin(1);
    scene.request.attempts = 1;
    scene.request.timeout_ms = 3600000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *first = await_signed(1, 10);
    assert_string_equal(ask("{:fetch, \"b\"}"), ":ok");
    mesh_test_advance(600000);
    respond(first, 200, "");
    respond(await_signed(1, 10), 200, "");
    end();
}

TEST(the_handler_may_call_another_process)
{
    begin(0);
    signer.then = "call";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_signed(1, 3010), 200, "");
    end();
}

TEST(a_failed_handler_sends_nothing_and_uses_up_no_attempt)
{
    begin(0);
    scene.request.attempts = 1;
    signer.failures = 2;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_signed(1, 10), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_int_equal(scene_stats().failed_attempts, 2);
    end();
}

TEST(a_handler_that_keeps_failing_makes_the_fetch_unavailable)
{
    begin(0);
    signer.failures = 100;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_advance(60000);
    assert_string_equal(heard(), "done 0 unavailable after 0");
    assert_int_equal(signer.runs, 3);
    assert_logged("WARN fetch failed *unavailable*");
    end();
}

TEST(the_handler_may_postpone_its_attempt)
{
    begin(0);
    signer.then = "retry";
    const uint64_t began_ms = mesh_test_now_ms();
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_signed(1, 10), 200, "");
    assert_in_range(mesh_test_now_ms() - began_ms, 30000, 30100);
    end();
}

TEST(the_handler_may_end_its_fetch)
{
    const char *const actions[] = {"cancel", "forget", "replace"};
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++) {
        begin(0);
        signer.then = actions[i];
        assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
        if (strcmp(actions[i], "replace") == 0) {
            const mesh_test_fetch *request = await_request(10);
            assert_string_equal(request->url, "https://api.test/v1/other");
            assert_string_equal(header_of(request, "x-signature"), "");
            assert_string_equal(ask("{:cancel, \"a\"}"), ":ok");
        }
        end();
    }
}

static void stop(mesh_process *self)
{
    signer.runs++;
    assert_int_equal(mesh_stop(self, (mesh_term){0}), MESH_OK);
}

static int stop_instead_of_signing(mesh_process *self, mesh_term info)
{
    (void)info;
    stop(self);
    return MESH_OK;
}

TEST(a_process_that_keeps_stopping_only_delays_its_fetch)
{
    for (int in_restore = 0; in_restore < 2; in_restore++) {
        begin(0);
        scene.on_attempt = in_restore ? sign : stop_instead_of_signing;
        scene.on_restore = in_restore ? stop : NULL;
        assert_string_equal(ask("{:fetch, \"a\", :stop}"), ":ok");
        mesh_test_advance(60000);
        assert_in_range(signer.runs, 1, 40);
        assert_logged("WARN cannot send a saved fetch; it waits *stops*");
        scene.on_attempt = sign;
        scene.on_restore = NULL;
        respond(await_signed(1, 10), 200, "");
        end();
    }
}

static int set_bad_headers(mesh_process *self, mesh_term info)
{
    static char large[40000];
    (void)info;
    memset(large, 'x', sizeof large - 1);
    assert_int_equal(mesh_attempt_header(self, "X-Token", "a\r\nHost: b"), MESH_EBADHEADER);
    assert_int_equal(mesh_attempt_header(self, "Content-Length", "0"), MESH_EBADHEADER);
    assert_int_equal(mesh_attempt_header(self, "X-Token", large), MESH_EBADHEADER);
    assert_int_equal(mesh_attempt_header(self, NULL, ""), MESH_EINVAL);
    return mesh_attempt_header(self, "Authorization", "mine");
}

static void set_header_in_restore(mesh_process *self)
{
    assert_int_equal(mesh_attempt_header(self, "X-Token", "a"), MESH_ECONTEXT);
}

TEST(bad_uses_get_named_errors)
{
    begin(0);
    scene.on_attempt = set_bad_headers;
    scene.on_restore = set_header_in_restore;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    assert_string_equal(header_of(await_request(10), "x-token"), "");
    assert_logged("WARN fetch refused *X-Token*line break*");
    scene_restart();
    assert_string_equal(header_of(await_request(3000), "authorization"), "Bearer " SECRET);
    scene.module = "Plain";
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_ENOTDURABLE");
    scene_end();
}
