/* Tests that a client's values crash no typed method, and that refused clients do not fill the store. */
#include <stdio.h>

#include <mesh/endpoint.h>
#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/limits.h"
#include "support/public_room.h"

#define REFUSAL(status, name) "{:error, " #status ", %{reason: \"" name "\"}}"
#define TOO_BIG REFUSAL(413, "MESH_ETOOBIG")
#define DONE "{:ok, nil}"

static mesh_store *store;
static mesh_node *node;
static mesh_test_client *ada, *eve;
static char too_long[6000]; /* A string that is too long, including its quotes. */

static int start(bool reloadable)
{
    memset(too_long, 'm', sizeof too_long - 1);
    too_long[0] = too_long[sizeof too_long - 2] = '"';
    mesh_test_begin(1);
    store = mesh_test_store();
    node = public_room_start(store, reloadable);
    ada = mesh_test_connect(node, "ada", NULL);
    eve = mesh_test_connect(node, "eve", NULL);
    assert_string_equal(mesh_test_client_join(ada, "app", "Room", "den", NULL), DONE);
    return 0;
}

static int set_up(void **state)
{
    (void)state;
    return start(false);
}

static int set_up_reloadable(void **state)
{
    (void)state;
    return start(true);
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_end();
    return public_room_crashes != 0;
}

FIXTURE(set_up, tear_down)

static const char *request(const char *id, const char *name, const char *payload, const char *key)
{
    return mesh_test_client_request(eve, "app", "Room", id, name, payload, key);
}

static const char *new_key(void)
{
    static char key[16];
    static unsigned count;
    snprintf(key, sizeof key, "key%u", count++);
    return key;
}

enum { ROOM_ROWS = 3 }; /* A room has rows for its state, its timer, and its restart after a kill. */

static size_t rows_of(const char *id)
{
    mesh_test_settle();
    return public_room_rows(store, "Room", mesh_str(id));
}

TEST(a_key_that_cannot_exist_is_not_found)
{
    assert_string_equal(request("den", "put", "\"a\"", NULL), DONE);
    assert_string_equal(request("den", "put", "\"z\"", NULL), DONE);
    assert_string_equal(request("den", "look", too_long, NULL), "{:ok, [0, 0, 1, 1, 0, 0, 1, 0, 0, 1]}");
    assert_string_equal(request("den", "put", "\"mm\"", NULL), DONE);
    assert_string_equal(request("den", "erase", too_long, NULL), DONE);
    assert_string_equal(request("den", "look", too_long, NULL), "{:ok, [0, 0, 2, 0, 0, 0, 2, 0, 1, 0]}");
}

TEST_RUNS(a_failed_step_is_undone_and_others_keep_their_joins, RUN("", set_up, tear_down, NULL),
          RUN("", set_up_reloadable, tear_down, NULL))
{
    static const char *const cases[][3] = {{"put", too_long, TOO_BIG},
                                           {"order", too_long, TOO_BIG},
                                           {"echo", too_long, TOO_BIG},
                                           {"at", too_long, REFUSAL(404, "MESH_ENOROW")},
                                           {"call", "\"den\"", REFUSAL(400, "MESH_ECYCLE")},
                                           {"call", too_long, REFUSAL(400, "MESH_EBADID")},
                                           {"forward", too_long, REFUSAL(500, "MESH_ECRASHED")},
                                           {"forward", "\"refused\"", REFUSAL(400, "refused")},
                                           {"name", "<<255>>", REFUSAL(400, "MESH_EBADNAME")},
                                           {"name", "<<0>>", REFUSAL(400, "MESH_EBADNAME")},
                                           {"delay", "9223372036854775807", REFUSAL(400, "MESH_EINVAL")},
                                           {"take", "0", REFUSAL(400, "MESH_EINVAL")},
                                           {"seat_at", "0", REFUSAL(400, "bad_result")}};
    mesh_test_client *banker = mesh_test_connect(node, "bob", NULL);
    assert_string_equal(mesh_test_client_join(banker, "app", "Room", "bank", NULL), DONE);
    assert_string_equal(mesh_test_client_push(ada, "put", "\"a\""), DONE);
    assert_string_equal(mesh_test_client_next(ada), "{\"put\", 1}");
    assert_string_equal(mesh_test_client_join(eve, "app", "Room", "den", too_long), TOO_BIG);
    assert_string_equal(mesh_test_client_join(eve, "app", "Room", "den", NULL), DONE);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(mesh_test_client_push(eve, cases[i][0], cases[i][1]), cases[i][2]);
        assert_string_equal(request("den", cases[i][0], cases[i][1], new_key()), cases[i][2]);
        assert_string_equal(mesh_test_call(node, "app", "Room", "den", ":dump"), "\"{1, 1, :aisle, 0, 1, [1]}\"");
        assert_null(mesh_test_client_next(ada));
    }
    mesh_test_advance(20000);
    assert_int_equal(public_room_charges, 0);
    assert_int_equal(public_room_ticks, 1);
    assert_null(mesh_test_client_next(banker));
    assert_string_equal(mesh_test_client_push(eve, "put", "\"b\""), DONE);
    assert_string_equal(mesh_test_client_next(ada), "{\"put\", 2}");
    assert_string_equal(mesh_test_client_push(eve, "order", "\"b\""), DONE);
    mesh_test_advance(2000);
    assert_int_equal(public_room_charges, 4);
    assert_string_equal(mesh_test_client_next(eve), "{\"put\", 2}");
    assert_string_equal(mesh_test_client_push(eve, "note", too_long), TOO_BIG);
    /* The client is dropped, together with the data that the failed step had set for it. */
    assert_string_equal(mesh_test_client_next(eve), ":lost");
    assert_null(mesh_test_client_next(ada));
}

TEST_RUNS(an_unchanged_state_keeps_what_is_not_saved, RUN("", set_up, tear_down, NULL),
          RUN("", set_up_reloadable, tear_down, NULL))
{
    const mesh_request wait = {
        .capability = "app", .module = "Room", .id = mesh_str("den"), .payload = mesh_constant(":wait")};
    assert_int_equal(mesh_call_async(node, &wait, ignore_result, NULL), MESH_OK);
    mesh_test_settle();
    assert_string_equal(request("den", "claim", too_long, NULL), TOO_BIG);
    assert_string_equal(request("den", "claim", too_long, new_key()), TOO_BIG);
    assert_null(mesh_test_client_next(ada));
    assert_string_equal(mesh_test_call(node, "app", "Room", "den", ":is_awaited"), "true");
    /* This method changes only an unsaved member. */
    assert_string_equal(request("den", "count", too_long, NULL), TOO_BIG);
    assert_string_equal(mesh_test_call(node, "app", "Room", "den", ":dump"), "\"{0, 1, :aisle, 0, 0, []}\"");
}

TEST_RUNS(a_task_cannot_write_to_the_restored_state, RUN("", set_up, tear_down, NULL),
          RUN("", set_up_reloadable, tear_down, NULL))
{
    assert_string_equal(mesh_test_call(node, "app", "Room", "den", ":start_task"), ":ok");
    assert_string_equal(request("den", "put", too_long, NULL), TOO_BIG);
    mesh_test_settle();
    assert_string_equal(request("den", "put", "\"a\"", NULL), DONE);
    mesh_test_advance(60000);
    assert_string_equal(mesh_test_call(node, "app", "Room", "den", ":dump"), "\"{1, 1, :aisle, 0, 1, [1]}\"");
}

TEST(a_temporary_failure_does_not_use_up_its_key)
{
    assert_string_equal(request("den", "forward", too_long, "key"), REFUSAL(500, "MESH_ECRASHED"));
    assert_int_equal(rows_of("den"), ROOM_ROWS);
    assert_string_equal(request("den", "ask", NULL, "key"), REFUSAL(500, "MESH_ENOREPLY"));
    for (int i = 0; i < 2; i++)
        assert_string_equal(request("den", "ask", NULL, "key"), DONE);
    assert_int_equal(public_room_charges, 2);
}

TEST(a_non_durable_process_survives_a_bad_value)
{
    assert_string_equal(mesh_test_client_join(ada, "app", "Lobby", "hall", NULL), DONE);
    assert_string_equal(mesh_test_client_push(ada, "seat_at", "0"), REFUSAL(400, "bad_result"));
    assert_string_equal(mesh_test_client_push(ada, "seat_at", "2"), "{:ok, :window}");
    assert_string_equal(mesh_test_client_join(eve, "app", "Lobby", "hall", NULL), DONE);
    assert_string_equal(mesh_test_client_push(ada, "invite", "\"a\""), "{:ok, 1}");
    assert_string_equal(mesh_test_client_push(eve, "invite", too_long), TOO_BIG);
    assert_string_equal(mesh_test_client_push(eve, "invite", "\"hall\""), REFUSAL(400, "MESH_ECYCLE"));
    memcpy(too_long + 4200, "\"", 2);
    assert_string_equal(mesh_test_client_push(eve, "invite", too_long), REFUSAL(400, "MESH_EBADID"));
    assert_string_equal(request("den", "relay", too_long, NULL), REFUSAL(500, "MESH_ECRASHED"));
    assert_string_equal(mesh_test_client_push(ada, "invite", "\"a\""), "{:ok, 2}");

    /* The state also survives if the process has no clients. */
    mesh_test_client_leave(ada);
    mesh_test_client_leave(eve);
    (void)request("den", "relay", too_long, NULL);
    assert_int_equal(public_room_crashes, 0);
    mesh_test_advance(60000);
    assert_string_equal(mesh_test_client_join(ada, "app", "Lobby", "hall", NULL), DONE);
    assert_string_equal(mesh_test_client_push(ada, "invite", "\"a\""), "{:ok, 3}");
}

TEST(refusals_without_an_effect_store_nothing)
{
    static const char *const cases[][2] = {
        {"nosuch", "1"}, {"put", "1"}, {"deny", "false"}, {"put", too_long}, {"take", "0"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_memory_equal(request("den", cases[i][0], cases[i][1], new_key()), "{:error, 4", 10);
        assert_memory_equal(request("new", cases[i][0], cases[i][1], new_key()), "{:error, 4", 10);
        assert_int_equal(rows_of("den"), ROOM_ROWS);
        assert_int_equal(rows_of("new"), 0);
    }
    assert_string_equal(request("new", "defer", NULL, new_key()), "{:error, 403, \"later\"}");
    assert_int_equal(rows_of("new"), 0);
    assert_string_equal(mesh_test_client_request(eve, "app", "Lobby", "checkpoint", "deny", "true", NULL),
                        "{:error, 403, 1}");
    mesh_test_advance(1000);
    assert_int_equal(public_room_rows(store, "Lobby", mesh_str("checkpoint")), 0);
}

TEST(a_refusal_with_an_effect_runs_once)
{
    for (int i = 0; i < 2; i++) {
        assert_string_equal(request("den", "deny", "true", "counted"), "{:error, 403, 1}");
        assert_string_equal(request("den", "buy", too_long, "running"), TOO_BIG);
    }
    mesh_test_client_leave(ada);
    assert_int_equal(mesh_passivate(node, "app", 0, &(uint64_t){0}), MESH_OK);
    for (int i = 0; i < 2; i++)
        assert_string_equal(request("den", "buy", too_long, "starting"), TOO_BIG);
    assert_int_equal(public_room_charges, 2);
    assert_string_equal(mesh_test_call(node, "app", "Room", "den", ":dump"), "\"{1, 1, :aisle, 0, 0, []}\"");
}

TEST(stored_refusals_are_limited_for_each_subject)
{
    const char *const later = "{:error, 403, \"later\"}";
    for (int i = 0; i < 100; i++)
        assert_string_equal(request("den", "defer", NULL, i == 0 ? "first" : new_key()), later);
    assert_string_equal(request("den", "defer", NULL, new_key()), "MESH_EBUSY");
    assert_int_equal(times_reached(node, "refused_keys"), 1);
    assert_string_equal(request("den", "defer", NULL, "first"), later);
    assert_string_equal(mesh_test_client_request(ada, "app", "Room", "den", "defer", NULL, "first"), later);
    mesh_test_advance(60000);
    assert_string_equal(request("den", "put", "\"a\"", new_key()), DONE);
    for (int i = 0; i < 3; i++)
        assert_string_equal(request("den", "defer", NULL, new_key()), later);
    record_recovery("refused_keys");
}

TEST(dropped_requests_count_as_refusals)
{
    for (int i = 0; i < 100; i++)
        assert_string_equal(request("den", "ignore", NULL, new_key()), "MESH_ENOREPLY");
    assert_string_equal(request("den", "ignore", NULL, new_key()), "MESH_EBUSY");
}

TEST(a_failed_step_erases_no_state_that_has_had_an_effect)
{
    assert_string_equal(request("new", "apply", "\"refused\"", NULL), REFUSAL(400, "refused"));
    assert_string_equal(request("den", "apply", "\"refused\"", NULL), REFUSAL(400, "refused"));
    assert_string_equal(request("poster", "apply", "\"refused\"", NULL), REFUSAL(400, "refused"));
    assert_string_equal(request("unsure", "apply", too_long, NULL), REFUSAL(500, "MESH_ECRASHED"));
    static const char *const kept[] = {"new", "den", "poster", "unsure"};
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        assert_string_equal(mesh_test_call(node, "app", "Room", kept[i], ":dump"), "\"{1, 1, :aisle, 0, 0, [1]}\"");
}

TEST(a_deferred_request_leaves_a_state_only_if_a_failure_drops_it)
{
    const mesh_request to = {.capability = "app", .module = "Room", .id = mesh_str("new")};
    const mesh_identity who = {.subject = mesh_str("eve")};
    for (int changes = 0; changes < 2; changes++) {
        assert_int_equal(
            mesh_public_request(node, &to, &who, mesh_str("ignore"), mesh_str(new_key()), ignore_result, NULL),
            MESH_OK);
        assert_int_not_equal(rows_of("new"), 0);
        assert_string_equal(request("new", changes ? "buy" : "claim", too_long, new_key()), TOO_BIG);
        mesh_test_advance(1000);
        assert_int_equal(rows_of("new") > 0, changes);
    }
}
