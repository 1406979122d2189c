/* Tests of the move or stop of a process whose callers wait for its fetches. drain_ms is 5,000. */
#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>
#include <string.h>

#include "actor/durable/delivery/due.h"
#include "actor/runtime/classes.h"
#include "node/core/node.h"
#include "simulated/property/slow_store.h"
#include "support/logged.h"

enum { TURN_MS = 100, RESPONSE_TURNS = 4, OPEN_MAX = 64 };

static mesh_node *old;
static unsigned asked, answered;

static void on_reply(void *context, int error, const mesh_result *result)
{
    (void)context;
    assert_int_equal(error, MESH_OK);
    mesh_bytes summary;
    assert_int_equal(mesh_match(result->value, "~b", &summary), MESH_OK);
    assert_memory_equal(summary.data, "done 200", 8);
    answered++;
}

static void await(const char *name)
{
    const mesh_request to = {.capability = "shop", .module = "Saved", .id = mesh_str(scene.id)};
    asked++;
    assert_int_equal(mesh_call_asyncf(scene.node, &to, on_reply, NULL, "{:await, ~s}", name), MESH_OK);
}

/* Starts the fetch "charge" with a single attempt, and returns its HTTP request. */
static mesh_test_fetch *begin(void)
{
    scene_begin("Saved");
    asked = answered = 0;
    old = scene.node;
    scene.request.attempts = 1;
    assert_string_equal(ask("{:fetch, \"charge\"}"), ":ok");
    return await_request(0);
}

static void begin_move(void)
{
    scene.node = scene_add_node("b@test");
    assert_int_equal(mesh_drain(old, MESH_NO_WAIT), MESH_ETIMEOUT);
    mesh_test_settle();
}

/* Calls ten times a second, while each fetch takes 400 ms. Then waits for the replies. */
static void call_for(unsigned ms)
{
    struct {
        mesh_test_fetch *request;
        unsigned turn;
    } open[OPEN_MAX];
    unsigned first = 0, last = 0;
    for (unsigned turn = 0; turn < ms / TURN_MS || answered < asked; turn++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", asked);
        if (turn < ms / TURN_MS)
            await(name);
        mesh_test_advance(TURN_MS);
        for (; (open[last % OPEN_MAX].request = mesh_test_next_fetch()) != NULL; last++)
            open[last % OPEN_MAX].turn = turn;
        while (first < last && open[first % OPEN_MAX].turn + RESPONSE_TURNS <= turn)
            respond(open[first++ % OPEN_MAX].request, 200, "");
    }
}

static void end(void)
{
    assert_int_equal(mesh_drain(old, MESH_NO_WAIT), MESH_OK);
    assert_string_equal(ask(":node"), ":b@test");
    assert_int_equal(answered, asked);
    scene_end();
}

TEST(overlapping_calls_succeed_and_do_not_prevent_the_move)
{
    for (int is_stream = 0; is_stream < 2; is_stream++) {
        respond(begin(), 200, "");
        scene.request.stream = is_stream ? MESH_FETCH_LINES : MESH_FETCH_WHOLE;
        await("first");
        mesh_test_settle();
        begin_move();
        call_for(3000);
        end();
    }
}

TEST(calls_succeed_while_a_long_request_holds_the_move)
{
    for (int is_stream = 0; is_stream < 2; is_stream++) {
        mesh_test_fetch *charge = begin();
        scene.request.stream = is_stream ? MESH_FETCH_LINES : MESH_FETCH_WHOLE;
        begin_move();
        call_for(20000);
        assert_true(charge->is_open);
        await("charge");
        mesh_test_settle();
        respond(charge, 200, "paid");
        call_for(4000);
        end();
    }
}

TEST(calls_succeed_beyond_the_deadline_of_a_long_request)
{
    const mesh_test_fetch *charge = begin();
    begin_move();
    call_for(30000);
    assert_false(charge->is_open);
    end();
}

TEST(a_reply_may_depend_on_a_fetch_that_the_move_has_withheld)
{
    mesh_test_fetch *charge = begin();
    begin_move();
    assert_string_equal(ask("{:fetch, \"later\"}"), ":ok");
    assert_string_equal(ask("{:remind, 1000}"), ":ok");
    mesh_test_advance(3000);
    assert_null(mesh_test_next_fetch());
    assert_int_equal(scene.reminders, 1);
    await("later");
    respond(await_request(500), 200, "");
    respond(charge, 200, "");
    mesh_test_advance(500);
    end();
}

TEST(a_stream_gets_half_of_the_drain_time)
{
    mesh_test_fetch *charge = begin();
    scene.request.stream = MESH_FETCH_LINES;
    assert_string_equal(ask("{:fetch, \"stream\"}"), ":ok");
    const mesh_test_fetch *stream = await_request(0);
    begin_move();
    mesh_test_advance(2400);
    assert_true(stream->is_open);
    mesh_test_advance(400);
    assert_true(!stream->is_open && charge->is_open);
    respond(charge, 200, "");
    mesh_test_advance(500);
    end();
}

TEST(a_stop_shortens_the_wait_of_a_move)
{
    const mesh_test_fetch *charge = begin();
    begin_move();
    mesh_test_advance(10000);
    assert_true(charge->is_open);
    const uint64_t began_ms = mesh_test_now_ms();
    assert_int_equal(mesh_node_stop(old), MESH_OK);
    assert_in_range(mesh_test_now_ms() - began_ms, 2500, 3200);
    assert_string_equal(heard(), "done 0 unknown after 1");
    scene_end();
}

static uint64_t wake_in_ms;

/* Prolongs the stop until the process "ada" is passivated, and then records the time until its next wake-up. */
static void find_wakeup_of_ada(mesh_process *self)
{
    struct class *class;
    uint64_t now_ms, at_ms;
    (void)self;
    slow_store_wait(1500);
    assert_int_equal(scene_stats().processes, 1);
    assert_int_equal(runtime_class_here(&scene.node->runtime, "Saved", "shop", &class), MESH_OK);
    assert_true(due_find_wakeup(&scene.node->runtime, class, mesh_str("ada"), &now_ms, &at_ms));
    wake_in_ms = at_ms - now_ms;
}

/* A handler may start the process again before the stop ends, and that activation knows of no withheld fetch. */
TEST(a_fetch_that_a_stop_has_withheld_is_scheduled_after_a_passivation)
{
    const mesh_request bob = {.capability = "shop", .module = "Saved", .id = mesh_str("bob")};
    scene_begin(NULL);
    scene.module = "Saved";
    scene.options.idle_timeout_ms = 100;
    scene.node = scene_add_node("a@test");
    assert_string_equal(mesh_test_call(scene.node, "shop", "Saved", "bob", ":outcomes"), "0");
    mesh_test_advance(1000);
    scene.request.attempts = 1;
    scene.request.timeout_ms = 300;
    scene.refetches = true;
    assert_string_equal(ask("{:fetch, \"charge\"}"), ":ok");
    (void)await_request(0);
    scene.on_restore = find_wakeup_of_ada;
    assert_int_equal(mesh_castf(scene.node, &bob, "{:block, 1}"), MESH_OK);
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_in_range(wake_in_ms, 1, 1000);
    assert_null(mesh_test_next_fetch());

    scene.on_restore = NULL;
    scene.refetches = false;
    scene.node = scene_add_node("b@test");
    respond(await_request(100), 200, "");
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

static unsigned requests;

/* Answers all requests except the first, which times out. */
static void answer_from_the_second(mesh_test_fetch *request, void *context)
{
    (void)context;
    if (++requests > 1)
        respond(request, 200, "");
}

/* Starts a node whose service allows one transfer at a time, and therefore two claims. */
static void begin_alone(uint32_t attempts, uint32_t timeout_ms)
{
    scene_begin(NULL);
    asked = answered = requests = 0;
    scene.module = "Saved";
    scene.max_transfers = 1;
    scene.node = scene_add_node("a@test");
    scene.request.attempts = attempts;
    scene.request.timeout_ms = timeout_ms;
    scene.request.retry_ms = 100;
    mesh_test_serve(answer_from_the_second, NULL);
}

TEST(the_last_node_sends_a_waiting_fetch_that_a_reply_needs)
{
    begin_alone(1, 300);
    for (char id[] = "1"; id[0] <= '5'; id[0]++)
        assert_string_equal(mesh_test_call(scene.node, "shop", "Saved", id, "{:fetch, \"a\"}"), ":ok");
    await("charge");
    mesh_test_settle();
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_int_equal(answered, 1);
    scene_end();
}

TEST(the_last_node_retries_a_fetch_that_a_reply_needs)
{
    begin_alone(2, 300);
    await("charge");
    mesh_test_settle();
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_int_equal(answered, 1);
    scene_end();
}

TEST(the_last_node_leaves_the_first_fetch_of_a_process_to_the_next_start)
{
    const mesh_request ada = {.capability = "shop", .module = "Saved", .id = mesh_str("ada")};
    begin_alone(1, 0);
    mesh_test_serve(NULL, NULL);
    assert_int_equal(mesh_castf(scene.node, &ada, "{:block, 3000}"), MESH_OK);
    assert_int_equal(mesh_castf(scene.node, &ada, "{:fetch, \"charge\"}"), MESH_OK);
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_string_equal(heard(), "");
    scene.node = scene_add_node("b@test");
    respond(await_request(100), 200, "paid");
    assert_string_equal(heard(), "done 200 paid after 1");
    scene_end();
}

TEST(the_last_node_sends_the_fetch_of_a_queued_call)
{
    const mesh_request ada = {.capability = "shop", .module = "Saved", .id = mesh_str("ada")};
    begin_alone(2, 300);
    assert_int_equal(mesh_castf(scene.node, &ada, "{:block, 500}"), MESH_OK);
    await("charge");
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_int_equal(answered, 1);
    scene_end();
}

static void await_charge_later(mesh_process *self)
{
    (void)self;
    slow_store_wait(1000);
    await("charge");
}

TEST(the_last_node_sends_a_withheld_fetch_once_a_reply_needs_it)
{
    const mesh_request ada = {.capability = "shop", .module = "Saved", .id = mesh_str("ada")};
    const mesh_request bob = {.capability = "shop", .module = "Saved", .id = mesh_str("bob")};
    begin_alone(2, 300);
    assert_string_equal(mesh_test_call(scene.node, "shop", "Saved", "bob", ":stop"), ":ok");
    scene.on_restore = await_charge_later;
    assert_int_equal(mesh_castf(scene.node, &ada, "{:block, 100}"), MESH_OK);
    assert_int_equal(mesh_castf(scene.node, &ada, "{:fetch, \"charge\"}"), MESH_OK);
    assert_int_equal(mesh_castf(scene.node, &bob, "{:block, 1}"), MESH_OK);
    assert_int_equal(mesh_node_stop(scene.node), MESH_OK);
    assert_int_equal(answered, 1);
    scene_end();
}

TEST(a_plain_process_fetches_while_its_move_waits_for_a_reply)
{
    const mesh_request ada = {.capability = "shop", .module = "Plain", .id = mesh_str("ada"), .timeout_ms = 60000};
    scene_begin("Plain");
    old = scene.node;
    asked = 1;
    answered = 0;
    assert_int_equal(mesh_call_asyncf(old, &ada, on_reply, NULL, "{:await, \"a\"}"), MESH_OK);
    (void)await_request(0);
    assert_string_equal(ask("{:cancel, \"a\"}"), ":ok");
    begin_move();
    mesh_test_advance(5000);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    assert_int_equal(logged_count("*fetch dropped*"), 0);
    respond(await_request(0), 200, "");
    mesh_test_advance(500);
    end();
}
