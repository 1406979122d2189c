/* Tests that saved fetches which wait for a free transfer cost nothing, lose no attempt, and delay no other work. */
#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>
#include <string.h>

#include "actor/durable/delivery/due.h"
#include "actor/fetch/waiters.h"
#include "node/core/node.h"
#include "support/limits.h"

enum { HOUR_MS = 3600 * 1000, PLACES = 2, CLAIMS = 2 * PLACES };

static unsigned served;

static void answer(mesh_test_fetch *request, void *context)
{
    (void)context;
    served++;
    respond(request, 200, "");
}

static void begin(uint32_t idle_timeout_ms, uint64_t max_processes)
{
    scene_begin(NULL);
    scene.module = "Saved";
    scene.max_transfers = PLACES;
    scene.options.idle_timeout_ms = idle_timeout_ms;
    scene.options.max_processes = max_processes;
    scene.node = scene_add_node("a@test");
    scene.request.attempts = 1;
    scene.request.timeout_ms = 10 * HOUR_MS;
    served = 0;
}

/* Sends a command to each process whose id is a number from `first` to `last`. */
static void ask_each(unsigned first, unsigned last, const char *command)
{
    static char id[16];
    scene.id = id;
    for (unsigned i = first; i <= last; i++) {
        snprintf(id, sizeof id, "%u", i);
        assert_string_equal(ask(command), ":ok");
    }
    mesh_test_settle();
}

/* Answers the open requests, and all later ones. */
static void serve_all(void)
{
    mesh_test_serve(answer, NULL);
    for (mesh_test_fetch *open; (open = mesh_test_next_fetch()) != NULL;)
        if (open->is_open)
            answer(open, NULL);
    mesh_test_settle();
}

/* Asserts that a save is only a version check, which a poll of the store causes in the processes that have claims. */
static void assert_is_check_of_claim(struct fake *database, const struct store_save *save)
{
    (void)database;
    assert_int_equal(save->row_count, 0);
    assert_true(save->of.id.len == 1 && *(const char *)save->of.id.data <= '0' + CLAIMS);
}

TEST(waiting_takes_no_saves_loads_or_processes)
{
    begin(1000, 20);
    ask_each(1, 200, "{:fetch, \"a\"}");
    mesh_test_advance(60000);
    const uint32_t loads = scene.database.loads;
    scene.database.on_save = assert_is_check_of_claim;
    mesh_test_advance(HOUR_MS);
    scene.database.on_save = NULL;
    assert_int_equal(scene.database.loads, loads);
    assert_int_equal(scene_stats().processes, CLAIMS);
    assert_int_equal(scene_stats().waiting_transfers, 200 - PLACES);
    serve_all();
    assert_int_equal(served, 200);
    assert_int_equal(stored_rows(STORE_FETCH) + scene_stats().waiting_transfers, 0);
    scene_end();
}

TEST(a_kill_costs_only_the_claims)
{
    begin(0, 0);
    ask_each(1, 10, "{:many, 10}");
    assert_true(mesh_test_next_fetch() != NULL && mesh_test_next_fetch() != NULL);
    scene_restart();
    serve_all();
    mesh_test_advance(5000);
    assert_int_equal(served, 100 - CLAIMS);
    assert_int_equal(scene_stats().failed_fetches, CLAIMS);
    assert_int_equal(stored_rows(STORE_FETCH), 0);
    scene_end();
}

TEST(a_kill_costs_only_the_claims_of_all_origins)
{
    enum { ORIGINS = 2 * TRANSFER_UNTRUSTED_MAX + 30 };
    char url[32];
    begin(0, 0);
    scene.request.service = NULL;
    scene.request.url = url;
    for (unsigned i = 0; i < ORIGINS; i++) {
        snprintf(url, sizeof url, "http://c%u.test/", i);
        ask_each(i, i, "{:fetch, \"a\"}");
    }
    while (mesh_test_next_fetch() != NULL)
        ;
    scene_restart();
    serve_all();
    mesh_test_advance(5000);
    assert_int_equal(served, 30);
    scene_end();
}

/* A poll of the store sees only the earliest row of a process, which here is its fetch and not its reminder. */
TEST(reminders_fire_on_time_behind_a_waiting_fetch)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        begin(1000, 0);
        ask_each(1, 30, "{:fetch, \"a\"}");
        ask_each(11, 15, "{:remind, 20000}");
        ask_each(16, 20, "{:remind, 600000}");
        if (restarts)
            scene_restart();
        mesh_test_advance(700000);
        assert_int_equal(scene.reminders, 10);
        assert_in_range(scene.late_ms, 0, 50);
        scene_end();
    }
}

/* The scheduler lists the processes by the times of their fetches, which say nothing about the times of their
 * reminders. */
TEST(a_full_scheduler_delays_no_reminder_of_a_waiter)
{
    const uint32_t usual = due_items_max;
    begin(1000, 0);
    ask_each(1, CLAIMS, "{:fetch, \"a\"}");
    for (unsigned i = 10; i < 20; i++) {
        ask_each(i, i, "{:fetch, \"a\"}");
        ask_each(i, i, i < 19 ? "{:remind, 89000}" : "{:remind, 65000}");
        mesh_test_advance(1);
    }
    due_items_max = 2 * CLAIMS;
    mesh_test_advance(200000);
    due_items_max = usual;
    assert_int_equal(scene.reminders, 10);
    assert_in_range(scene.late_ms, 0, 2000);
    scene_end();
}

TEST(a_call_that_loads_a_waiter_loses_neither_its_fetch_nor_its_reminder)
{
    begin(1000, 0);
    ask_each(1, 6, "{:many, 3}");
    mesh_test_advance(10000);
    ask_each(6, 6, "{:remind, 300000}");
    mesh_test_advance(400000);
    assert_int_equal(scene.reminders, 1);
    assert_in_range(scene.late_ms, 0, 50);
    assert_int_equal(scene_stats().waiting_transfers, 18 - PLACES);
    serve_all();
    assert_int_equal(served, 18);
    scene_end();
}

/* Returns how many requests precede the one for this path. */
static unsigned count_before(const char *path)
{
    for (unsigned count = 0;; count++) {
        mesh_test_fetch *request = await_request(UINT64_C(2) * WAITERS_OFFER_MS);
        if (strstr(request->url, path) != NULL)
            return count;
        respond(request, 200, "");
    }
}

TEST(the_fetch_of_a_call_passes_a_backlog_of_due_work)
{
    begin(0, 0);
    scene.reminder_fetches = true;
    ask_each(1, 100, "{:remind, 100}");
    mesh_test_advance(200);
    scene.request.url = "/urgent";
    ask_each(0, 0, "{:fetch, \"a\"}");
    assert_in_range(count_before("/urgent"), 0, CLAIMS + 1);
    scene_end();
}

TEST(processes_take_turns)
{
    begin(0, 0);
    ask_each(1, 1, "{:many, 100}");
    scene.request.url = "/second";
    ask_each(2, 2, "{:fetch, \"a\"}");
    assert_in_range(count_before("/second"), 0, CLAIMS + 1);
    scene_end();
}

TEST(a_full_lane_delays_no_other_fetch_of_the_process)
{
    begin(0, 0);
    ask_each(1, 1, "{:many, 10}");
    assert_true(mesh_test_next_fetch() != NULL && mesh_test_next_fetch() != NULL);
    scene.request.service = "other";
    scene.request.attempts = 2;
    ask_each(1, 1, "{:fetch, \"a\"}");
    respond(await_request(0), 503, "");
    respond(await_request(1100), 200, "other");
    assert_string_equal(heard(), "done 200 other after 2");
    scene_end();
}

TEST(blocked_processes_pass_their_offers_on)
{
    begin(0, 0);
    ask_each(1, 3 * CLAIMS, "{:fetch, \"a\"}");
    for (unsigned i = CLAIMS + 1; i <= 2 * CLAIMS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%u", i);
        const mesh_request to = {.capability = "shop", .module = "Saved", .id = mesh_str(id)};
        assert_int_equal(mesh_castf(scene.node, &to, "{:block, 60000}"), MESH_OK);
    }
    serve_all();
    mesh_test_advance(WAITERS_OFFER_MS + 100);
    assert_int_equal(served, 2 * CLAIMS);
    mesh_test_advance(60000);
    assert_int_equal(served, 3 * CLAIMS);
    scene_end();
}

TEST(a_refused_save_hides_no_stored_reminder)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Saved"), mesh_str("5")};
    const mesh_request to = {.capability = "shop", .module = "Saved", .id = of.id};
    const mesh_term zero = mesh_constant("0");
    begin(0, 0);
    ask_each(1, 5, "{:fetch, \"a\"}");
    ask_each(5, 5, "{:remind, 600000}");
    mesh_test_advance(60000);
    fake_write(&scene.database, &of, (struct store_version){99, 99}, (mesh_bytes){zero.data, zero.len});
    assert_int_equal(mesh_castf(scene.node, &to, "{:remind, 30000000}"), MESH_OK);
    mesh_test_advance(600000);
    assert_int_equal(scene.reminders, 1);
    assert_in_range(scene.late_ms, 0, 50);
    scene_end();
}

TEST(a_reminder_from_the_other_side_of_a_partition_fires)
{
    begin(1000, 0);
    mesh_node *first = scene.node, *second = scene_add_node("b@test");
    mesh_test_advance(3000);
    ask_each(1, 40, "{:fetch, \"a\"}");
    mesh_test_cut(first, second);
    mesh_test_advance(30000);
    scene.node = second;
    ask_each(21, 40, "{:remind, 600000}");
    mesh_test_crash(second);
    scene.node = first;
    mesh_test_advance(601000);
    assert_int_equal(scene.reminders, 20);
    scene_end();
}

TEST(cancelled_fetches_hold_up_nothing)
{
    begin(0, 0);
    ask_each(1, 40, "{:fetch, \"a\"}");
    ask_each(5, 20, "{:cancel, \"a\"}");
    ask_each(21, 39, ":forget");
    serve_all();
    assert_int_equal(served, CLAIMS + 1);
    assert_int_equal(scene.node->runtime.fetches.context->waiters.count, 0);
    scene_end();
}

TEST(waiting_fetches_follow_their_shards)
{
    begin(1000, 0);
    ask_each(1, 60, "{:fetch, \"a\"}");
    mesh_test_advance(5000);
    (void)scene_add_node("b@test");
    mesh_test_advance(3000);
    serve_all();
    mesh_test_advance(3000);
    assert_int_equal(served, 60);
    assert_int_equal(scene.node->runtime.fetches.context->lanes.count, 0);
    scene_end();
}

TEST(beyond_the_limit_of_waiters_a_fetch_is_postponed)
{
    begin(0, 0);
    scene.node->runtime.fetches.context->waiters_max = 3;
    ask_each(1, 10, "{:fetch, \"a\"}");
    assert_int_equal(times_reached(scene.node, "fetch_waiters"), 10 - CLAIMS - 3);
    serve_all();
    mesh_test_advance(2000);
    assert_int_equal(served, 10);
    record_recovery("fetch_waiters");
    scene_end();
}

/* If each fetch reloaded the process's rows, or went through them in several steps, its cost would grow with the number
 * of fetches. */
TEST(many_fetches_of_one_process_take_a_few_commits_each)
{
    begin(1000, 0);
    ask_each(1, 1, "{:many, 300}");
    const uint32_t commits = scene.database.commits, loads = scene.database.loads;
    serve_all();
    assert_int_equal(served, 300);
    assert_in_range(scene.database.commits - commits, 1, 3 * 300);
    assert_int_equal(scene.database.loads, loads);
    scene_end();
}
