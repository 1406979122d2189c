/* Tests of how an operator lists, retries and drops saved fetches. */
#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>
#include <string.h>

#include "actor/durable/delivery/letters.h"
#include "actor/durable/rows.h"
#include "actor/state/stored/store_adapter.h"
#include "node/admin/functions.h"
#include "node/core/node.h"

#define ADA "\"shop\", \"Saved\", \"ada\""

static char reply[4096];

static const char *admin(const char *function, const char *args)
{
    mesh_buf parsed, result;
    mesh_buf_init(&parsed);
    mesh_buf_init(&result);
    mesh_test_settle();
    assert_int_equal(mesh_parse(args, strlen(args), &parsed, NULL), MESH_OK);
    assert_int_equal(functions_call_standalone(scene.node, function, mesh_buf_term(&parsed), &result), MESH_OK);
    (void)mesh_inspect_text(mesh_buf_term(&result), reply, sizeof reply);
    mesh_buf_fini(&result);
    mesh_buf_fini(&parsed);
    return reply;
}

/* Returns the first page of letters. */
static const char *letters(const char *kind, bool in_transit)
{
    char args[128];
    snprintf(args, sizeof args, "[%%{capability: nil, module: nil, id: nil, kind: %s, in_transit: %s}, nil]", kind,
             in_transit ? "true" : "false");
    return admin("letters", args);
}

/* Returns the arguments of an edit of the first letter of a kind. */
static const char *edit_of(const char *action, const char *kind)
{
    static char args[256];
    const char *ref = strstr(letters(kind, true), " ref: ");
    assert_non_null(ref);
    ref += strlen(" ref: ");
    snprintf(args, sizeof args, "[" ADA ", {%s, [%.*s]}, false, 5000]", action, (int)strcspn(ref, "}") + 1, ref);
    return args;
}

static bool may_call(const char *method)
{
    mesh_test_settle();
    return letters_may_call(store_of(scene.options.store), "Saved", mesh_str(method));
}

TEST(an_open_stream_is_shown_but_is_no_letter)
{
    scene_begin("Saved");
    scene.request.stream = MESH_FETCH_LINES;
    scene.request.attempts = 1;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_test_advance(30000);
    assert_contains(
        admin("show", "[" ADA "]"),
        "fetches: [%{attempts: 1, method: \"GET\", name: \"a\", reason: \"\", server: \"api\", status: :sending}]");
    assert_contains(letters("nil", false), "letters: []");
    assert_contains(admin("edit", edit_of(":retry", ":fetch")), "[:sending]");
    respond(request, 200, "");
    assert_string_equal(heard(), "start 1");
    assert_string_equal(heard(), "done 200  after 1");
    assert_contains(admin("show", "[" ADA "]"), "fetches: []");
    scene_end();
}

TEST(a_retry_ends_the_delay_and_keeps_the_key)
{
    char key[64];
    scene_begin("Saved");
    scene.request.retry_ms = 600000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    snprintf(key, sizeof key, "%s", header_of(request, "idempotency-key"));
    respond(request, 503, "");
    assert_contains(letters(":fetch", false), "attempts: 1, capability: \"shop\", id: \"ada\", kind: :fetch");
    assert_contains(reply, "payload: {:fetch, \"GET\", \"api\", :tag}, reason: \"status 503\"");
    assert_contains(reply, "status: :waiting");
    assert_contains(admin("edit", edit_of(":retry", ":fetch")), "[:done]");
    assert_string_equal(header_of(await_request(100), "idempotency-key"), key);
    assert_contains(letters("nil", false), "letters: []");
    scene_end();
}

TEST(a_drop_ends_open_and_unsent_transfers_at_once)
{
    scene_begin(NULL);
    scene.module = "Saved";
    scene.max_transfers = 1;
    scene.node = scene_add_node("a@test");
    assert_string_equal(ask("{:fetch, \"b\"}"), ":ok");
    scene.request.retry_ms = 1; /* This makes the fetch "a" the first in the list. */
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    assert_contains(admin("edit", edit_of(":drop", ":fetch")), "[:done]");
    assert_string_equal(ask("{:pending, \"a\"}"), "false");
    assert_int_equal(scene_stats().waiting_transfers, 0);
    assert_true(request->is_open);
    assert_contains(admin("edit", edit_of(":drop", ":fetch")), "[:done]");
    assert_string_equal(heard(), "");
    assert_false(request->is_open);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH) + stored_rows(STORE_REMINDER), 0);
    scene_end();
}

TEST(a_drop_spares_a_later_fetch_of_the_same_name)
{
    scene_begin("Saved");
    scene.request.replace = true;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    const char *drop = edit_of(":drop", ":fetch");
    mesh_test_advance(10);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    assert_contains(admin("edit", drop), "[:gone]");
    assert_int_equal(stored_rows(STORE_FETCH), 1);
    scene_end();
}

TEST(a_delayed_outcome_is_listed_and_retried)
{
    scene_begin("Saved");
    scene.retry_ms = 600000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    mesh_test_advance(3000);
    assert_contains(letters(":fetch", false), "status: :received");
    assert_contains(reply, "payload: {:fetched, \"a\", %{attempts: 1, body: \"paid\"");
    assert_contains(admin("edit", edit_of(":retry", ":fetch")), "[:done]");
    mesh_test_advance(100);
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST(a_dead_outcome_is_delivered_again_without_a_request)
{
    scene_begin("Saved");
    scene.failing = "done";
    scene.failures = 3;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "paid");
    mesh_test_advance(600000);
    for (int i = 0; i < 3; i++)
        assert_string_equal(heard(), "done 200 paid after 1");
    assert_contains(letters(":dead", false), "payload: {:fetched, \"a\"");
    assert_true(may_call("tag"));
    assert_contains(admin("edit", edit_of(":retry", ":dead")), "[:done]");
    mesh_test_advance(1000);
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_null(mesh_test_next_fetch());
    assert_contains(letters("nil", true), "letters: []");
    assert_false(may_call("tag"));
    scene_end();
}

TEST(a_fetch_may_call_the_methods_of_its_messages)
{
    scene_begin("Saved");
    scene.request.stream = MESH_FETCH_LINES;
    scene.request.start_message = mesh_constant(":reset");
    scene.request.event_message = mesh_constant("{:token, nil}");
    scene.retry_ms = 600000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    assert_true(may_call("tag") && may_call("reset") && may_call("token"));
    assert_false(may_call("fetch"));
    respond(await_request(0), 200, "");
    assert_true(may_call("tag"));
    assert_false(may_call("reset") || may_call("token"));
    scene_end();
}
