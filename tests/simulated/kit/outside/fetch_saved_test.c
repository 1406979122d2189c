/* Tests of the fetches of durable processes under kills, crashes, failing handlers and a failing store. */
#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actor/fetch/transfer.h"
#include "actor/runtime/crash/quarantine.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/logged.h"

static void assert_saved(mesh_test_fetch *request, void *context)
{
    (void)request, (void)context;
    assert_true(clock_now_ns() >= scene.database.away_until_ns);
    assert_int_equal(fake_count_due(&scene.database, STORE_FETCH, INT64_MAX), 1);
}

TEST(a_request_is_sent_only_after_its_commit)
{
    const mesh_request to = {.capability = "shop", .module = "Saved", .id = mesh_str("ada")};
    scene_begin("Saved");
    assert_string_equal(ask(":outcomes"), "0");
    scene.database.away_until_ns = clock_now_ns() + UINT64_C(2000000000);
    mesh_test_serve(assert_saved, NULL);
    assert_int_equal(mesh_castf(scene.node, &to, "{:fetch, \"a\"}"), MESH_OK);
    respond(await_request(5000), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    scene_end();
}

TEST(a_step_that_the_store_refuses_sends_nothing)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Saved"), mesh_str("ada")};
    const mesh_request to = {.capability = "shop", .module = "Saved", .id = of.id};
    scene_begin("Saved");
    assert_string_equal(ask(":outcomes"), "0");
    const mesh_term other = mesh_constant("5");
    fake_write(&scene.database, &of, (struct store_version){99, 99}, (mesh_bytes){other.data, other.len});
    assert_int_equal(mesh_castf(scene.node, &to, "{:fetch, \"a\"}"), MESH_OK);
    mesh_test_advance(600000);
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask(":outcomes"), "5");
    scene_end();
}

static bool has_changed_state(struct fake *database, const struct store_save *save)
{
    (void)database;
    return bytes_equal_text(save->of.id, "ada") && save->row_count > 0 && save->rows[0].part == STORE_STATE;
}

TEST(an_outcome_whose_step_cannot_be_saved_becomes_a_dead_letter)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    scene.database.is_poison = has_changed_state;
    respond(await_request(0), 200, "paid");
    for (int hours = 0; hours < 24; hours++)
        mesh_test_advance(3600000);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    assert_int_equal(fake_count_due(&scene.database, STORE_DEAD_LETTER, INT64_MAX), 1);
    scene_end();
}

static bool has_bad_response(struct fake *database, const struct store_save *save)
{
    bool has = has_changed_state(database, save);
    for (uint32_t i = 0; i < save->row_count; i++)
        has |= save->rows[i].value.data != NULL &&
               memmem(save->rows[i].value.data, save->rows[i].value.len, "BAD", 3) != NULL;
    return has;
}

enum { REJECTED_MS = 10 * 60 * 1000 };

static bool has_any_change(struct fake *database, const struct store_save *save)
{
    (void)database;
    return save->row_count > 0;
}

TEST(a_response_outlasts_an_error_that_fails_all_saves_for_a_while)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    scene.database.is_poison = has_any_change;
    respond(request, 200, "paid");
    mesh_test_advance(REJECTED_MS / 2);
    scene.database.is_poison = NULL;
    mesh_test_advance(20000);
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST(a_response_that_cannot_be_saved_counts_as_lost)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    scene.database.is_poison = has_bad_response;
    const uint32_t begun = scene.database.begun;
    respond(await_request(0), 200, "BAD");
    mesh_test_advance(REJECTED_MS - 1000);
    assert_null(mesh_test_next_fetch());
    mesh_test_fetch *again = await_request(20000);
    assert_in_range(scene.database.begun - begun, REJECTED_MS / 5000, REJECTED_MS / 200);
    scene.database.is_poison = NULL;
    respond(again, 200, "paid");
    mesh_test_advance(20000);
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST(a_kill_starts_the_fetch_again_unprompted)
{
    char key[64];
    scene_begin("Saved");
    scene.request.stream = MESH_FETCH_LINES;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    snprintf(key, sizeof key, "%s", header_of(request, "idempotency-key"));
    for (unsigned kills = 0; kills < 4; kills++) { /* A reminder would become a dead letter after fewer kills. */
        scene_restart();
        request = await_request(20000);
        assert_string_equal(header_of(request, "idempotency-key"), key);
    }
    respond(request, 200, "token\n");
    const char *const expected[] = {"start 1", "start 2", "start 3",          "start 4",
                                    "start 5", ": token", "done 200  after 5"};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_string_equal(heard(), expected[i]);
    assert_string_equal(scene.key, key);
    scene_restart();
    mesh_test_advance(600000);
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

/* The output of a step leaves after its save, even if that is only a version check. */
static void assert_save_has_restored_state(struct fake *database, const struct store_save *save)
{
    if (!scene.has_restored || !bytes_equal_text(save->of.id, "ada"))
        return;
    assert_true(save->row_count > 0 && save->rows[0].part == STORE_STATE);
    database->on_save = NULL;
}

/* Simulates a kill of the node: the step is never saved, and nothing runs until the restart. */
static void kill_node(mesh_process *self)
{
    scene.database.dead = true;
    atomic_store(&mesh_process_node(self)->runtime.stopping, true);
}

TEST(a_start_that_kills_its_node_is_given_up)
{
    unsigned deaths = 0;
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 503, "");
    assert_string_equal(heard(), "");
    scene.on_restore = kill_node;
    do {
        mesh_test_crash(scene.node);
        scene.database.dead = false;
        scene.node = scene_add_node("a@test");
        quarantine_note_unclean(&scene.node->runtime);
        for (int seconds = 0; seconds < 90 && !scene.database.dead; seconds++)
            mesh_test_advance(1000);
    } while (scene.database.dead && ++deaths < 5);
    assert_int_equal(deaths, 2);
    assert_logged("ERROR message given up*:fetched*:unknown*its node died*");
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    assert_null(mesh_test_next_fetch());
    scene_end();
}

TEST(a_start_for_a_retry_is_saved_with_its_output)
{
    scene_begin("Saved");
    scene.request.retry_ms = 60000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 503, "");
    scene_restart();
    scene.counts_restores = true;
    scene.database.on_save = assert_save_has_restored_state;
    (void)await_request(70000);
    assert_null(scene.database.on_save);
    scene.counts_restores = false;
    scene_restart();
    assert_string_equal(ask(":outcomes"), "100");
    scene_end();
}

TEST(one_attempt_is_sent_at_most_once)
{
    scene_begin("Saved");
    scene.request.attempts = 1;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    (void)await_request(0);
    scene_restart();
    mesh_test_advance(600000);
    assert_string_equal(heard(), "done 0 unknown after 1");
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST(the_repeat_after_a_kill_outlasts_a_conflict)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    (void)await_request(0);
    scene_restart();
    respond(await_request(2100), 409, "in progress");
    scene_restart();
    respond(await_request(3100), 409, "in progress");
    respond(await_request(4100), 201, "paid");
    assert_string_equal(heard(), "done 201 paid after 4");
    scene_end();
}

TEST(a_crash_uses_up_no_attempt)
{
    scene_begin(NULL);
    scene.module = "Saved";
    scene.max_transfers = 1;
    scene.node = scene_add_node("a@test");
    scene.request.attempts = 1;
    assert_string_equal(ask("{:many, 2}"), ":ok");
    mesh_test_fetch *first = await_request(0);
    assert_string_equal(ask("{:fetch, \"a\", :crash}"), "MESH_ECRASHED");
    mesh_test_advance(3000);
    respond(first, 200, "paid");
    respond(await_request(0), 200, "paid");
    mesh_test_advance(600000);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(scene_stats().failed_fetches, 0);
    assert_string_equal(ask(":outcomes"), "2");
    scene_end();
}

static mesh_test_fetch *begin_with_open_request(void)
{
    scene_begin("Saved");
    scene.request.attempts = 1;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    return await_request(0);
}

static void end_with_response(void)
{
    mesh_test_advance(5000);
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_string_equal(ask(":outcomes"), "1");
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH) + scene.node->runtime.fetches.context->lanes.count, 0);
    scene_end();
}

TEST(an_open_request_outlives_its_activation)
{
    const char *const endings[] = {":crash", ":stop", "{:fetch, \"b\", :crash}", "{:cancel, \"a\", :crash}"};
    for (size_t i = 0; i < 2 * sizeof endings / sizeof *endings; i++) {
        mesh_test_fetch *request = begin_with_open_request();
        for (int times = 0; times < 2; times++) {
            (void)ask(endings[i / 2]);
            mesh_test_advance(i % 2 == 0 ? 0 : 20000);
        }
        respond(request, 200, "paid");
        end_with_response();
    }
}

TEST(a_response_waits_for_a_process_that_cannot_load)
{
    mesh_test_fetch *request = begin_with_open_request();
    scene.database.load_fails = UINT32_MAX;
    assert_string_equal(ask(":crash"), "MESH_ECRASHED");
    mesh_test_advance(1000);
    respond(request, 200, "paid");
    mesh_test_advance(120000);
    scene.database.load_fails = 0;
    end_with_response();
}

/* Another writer, such as an operator's command, makes the save of the outcome fail. */
TEST(a_response_outlives_its_refused_save)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Saved"), mesh_str("ada")};
    const mesh_term zero = mesh_constant("0");
    for (int refetches = 0; refetches < 2; refetches++) {
        mesh_test_fetch *request = begin_with_open_request();
        fake_write(&scene.database, &of, (struct store_version){99, 99}, (mesh_bytes){zero.data, zero.len});
        scene.refetches = refetches;
        respond(request, 200, "paid");
        scene.refetches = false;
        assert_string_equal(heard(), "done 200 paid after 1");
        mesh_test_advance(5000);
        assert_string_equal(heard(), "done 200 paid after 1");
        assert_string_equal(ask(":outcomes"), "1");
        scene_end();
    }
}

TEST(a_request_ends_when_its_crashed_process_has_left)
{
    mesh_test_fetch *request = begin_with_open_request();
    mesh_node *old = scene.node;
    scene.database.load_fails = UINT32_MAX;
    assert_string_equal(ask(":crash"), "MESH_ECRASHED");
    scene.node = scene_add_node("b@test");
    assert_int_equal(mesh_drain(old, 1000), MESH_OK);
    mesh_test_advance(10000);
    assert_false(request->is_open);
    assert_int_equal(old->runtime.fetches.context->lanes.count, 0);
    scene.database.load_fails = 0;
    scene_end();
}

TEST(a_fetch_outlives_a_stop_of_its_process)
{
    scene_begin("Saved");
    scene.request.attempts = 1;
    assert_string_equal(ask("{:fetch, \"a\", :stop}"), ":ok");
    respond(await_request(1100), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    scene_end();
}

TEST(a_forgotten_fetch_delivers_nothing)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    assert_string_equal(ask("{:fetch, \"b\", :forget}"), ":ok");
    respond(request, 200, "paid");
    mesh_test_advance(600000);
    assert_null(mesh_test_next_fetch());
    assert_string_equal(heard(), "");
    assert_int_equal(stored_rows(STORE_FETCH) + stored_rows(STORE_REMINDER), 0);
    scene_end();
}

TEST(only_the_delivery_of_a_failed_outcome_is_retried)
{
    scene_begin("Saved");
    scene.failing = "done";
    scene.failures = 2;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":MESH_EEXISTS");
    scene_restart();
    mesh_test_advance(600000);
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_string_equal(heard(), "");
    assert_null(mesh_test_next_fetch());
    assert_string_equal(ask(":outcomes"), "1");
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST(an_outcome_may_ask_for_a_retry)
{
    scene_begin("Saved");
    scene.retry_ms = 5000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    mesh_test_advance(4990);
    assert_string_equal(heard(), "");
    mesh_test_advance(20);
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_null(mesh_test_next_fetch());
    scene_end();
}

TEST(an_outcome_that_keeps_failing_becomes_a_dead_letter)
{
    scene_begin("Saved");
    scene.failing = "done";
    scene.failures = 3;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "paid");
    mesh_test_advance(600000);
    assert_logged("ERROR message given up; kept as a dead letter * letter=\"{:fetched, *:body => <string>* name=\"a\"");
    assert_string_equal(ask("{:pending, \"a\"}"), "false");
    assert_string_equal(ask(":outcomes"), "0");
    assert_null(mesh_test_next_fetch());
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST(a_request_of_max_message_bytes_has_an_outcome)
{
    void *body = calloc(1, MESH_TERM_MAX_BYTES);
    assert_non_null(body);
    scene_begin("Saved");
    scene.request.body = (mesh_bytes){body, MESH_TERM_MAX_BYTES};
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 200, "stored");
    assert_string_equal(heard(), "done 200 stored after 1");
    scene_end();
    free(body);
}

TEST(a_failed_event_uses_up_an_attempt)
{
    scene_begin("Saved");
    scene.request.stream = MESH_FETCH_LINES;
    scene.request.attempts = 2;
    scene.failing = "bad";
    scene.failures = 2;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_stream(await_request(0), mesh_str("bad\nlost\n"));
    mesh_test_stream(await_request(2100), mesh_str("bad\nlost\n"));
    mesh_test_advance(600000);
    const char *const expected[] = {"start 1", ": bad", "start 2", ": bad", "done 0 unknown after 2", ""};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_string_equal(heard(), expected[i]);
    scene_end();
}

TEST(a_node_without_the_service_keeps_the_fetch)
{
    scene_begin("Saved");
    scene.request.attempts = 2;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 503, "");
    scene.lacks_service = true;
    scene_restart();
    mesh_test_advance(600000);
    assert_logged("WARN cannot send a saved fetch; it waits * fetch=\"a\" why=*api*");
    scene.lacks_service = false;
    scene_restart();
    respond(await_request(61000), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 2");
    scene_end();
}

TEST(a_process_that_cannot_start_sends_nothing)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    respond(await_request(0), 503, "");
    scene.fails_to_restore = true;
    scene_restart();
    mesh_test_advance(60000);
    assert_null(mesh_test_next_fetch());
    assert_in_range(scene_stats().crashes, 1, 60);
    scene.fails_to_restore = false;
    respond(await_request(60000), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 2");
    scene_end();
}

TEST(a_start_leaves_its_pending_fetch_alone)
{
    char key[64];
    scene_begin("Saved");
    scene.fetches_at_start = true;
    assert_string_equal(ask(":outcomes"), "0");
    snprintf(key, sizeof key, "%s", header_of(await_request(0), "idempotency-key"));
    scene_restart();
    assert_string_equal(header_of(await_request(5000), "idempotency-key"), key);
    assert_null(mesh_test_next_fetch());
    scene_end();
}

TEST(a_moving_process_serves_calls_and_saves_their_fetches)
{
    scene_begin("Saved");
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_node *old = scene.node;
    scene.node = scene_add_node("b@test");
    assert_int_equal(mesh_drain(old, 500), MESH_ETIMEOUT);
    const uint64_t asked_ms = mesh_test_now_ms();
    assert_string_equal(ask("{:fetch, \"b\"}"), ":ok");
    assert_int_equal(mesh_test_now_ms(), asked_ms);
    assert_null(mesh_test_next_fetch());
    respond(request, 200, "a");
    respond(await_request(100), 200, "b");
    assert_int_equal(scene_stats().fetch_attempts, 1);
    assert_string_equal(ask(":outcomes"), "2");
    scene_end();
}

static void answer(mesh_test_fetch *request, void *context)
{
    (void)context;
    respond(request, 200, "later");
}

TEST(both_sides_of_a_partition_commit_one_outcome)
{
    scene_begin("Saved");
    mesh_node *other = scene_add_node("b@test");
    mesh_test_advance(3000);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *first = await_request(0);
    mesh_test_cut(scene.node, other);
    mesh_test_fetch *second = await_request(20000);
    respond(first, 200, "first");
    respond(second, 200, "second");
    mesh_test_serve(answer, NULL);
    mesh_test_advance(60000);
    mesh_test_heal();
    mesh_test_advance(600000);
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    assert_string_equal(ask(":outcomes"), "1");
    scene_end();
}

TEST(the_other_side_of_a_partition_lets_a_claim_finish)
{
    scene_begin("Saved");
    mesh_node *other = scene_add_node("b@test");
    mesh_test_advance(3000);
    scene.request.attempts = 1;
    scene.request.retry_ms = 40000;
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    mesh_test_fetch *request = await_request(0);
    mesh_test_cut(scene.node, other);
    mesh_test_advance(15000);
    respond(request, 200, "paid");
    mesh_test_advance(60000);
    assert_string_equal(heard(), "done 200 paid after 1");
    assert_string_equal(heard(), "");
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST(all_fetches_of_a_process_resume)
{
    scene_begin("Saved");
    scene.request.retry_ms = 1;
    assert_string_equal(ask("{:many, 200}"), ":ok");
    mesh_test_settle();
    scene_restart();
    mesh_test_advance(5000);
    assert_int_equal(scene_stats().open_transfers, 200);
    assert_int_equal(scene_stats().fetch_errors, 200);
    scene_end();
}
