/* Backlogs of posts: they drain with few commits and few resends, and the receiver's callers are served meanwhile. */
#include "unit/actor/durable/posts_scene.h"

#include <stdio.h>

#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_queues.h"
#include "actor/durable/posts/posts_throttle.h"
#include "support/fixtures/setup.h"

enum {
    SENDERS = 300,
    MAILBOX = 128,
    OUTAGE_MS = 20000,
    CALL_MS = 400, /* the limit for one call: two rounds of posts, including their last handlers and commits */
};

static int begin_with_small_mailbox(void **state)
{
    (void)state;
    return scene_begin_with(MAILBOX);
}

static uint32_t count_waiting(void)
{
    return fake_count_due(&fake, STORE_POST, UINT64_MAX);
}

static void on_posted(void *context, int error, const mesh_result *result)
{
    (void)result;
    assert_int_equal(error, MESH_OK);
    --*(int *)context;
}

/* Makes `count` senders post at the same time, `each` times per sender. */
static void post_from(int count, int each)
{
    int open = count;
    for (int i = 0; i < count; i++) {
        char id[16];
        snprintf(id, sizeof id, "s%d", i);
        const mesh_request to = {.capability = "out", .module = "Sender", .id = mesh_str(id)};
        assert_int_equal(mesh_call_asyncf(senders, &to, on_posted, &open, "~i", each), MESH_OK);
    }
    for (int ms = 0; ms < SETTLE_MS && open > 0; ms++)
        mesh_test_advance(1);
    assert_int_equal(open, 0);
}

/*
 * Kills the receiver's node. Only its successor learns of the death, because the senders' node shares no capability
 * with it.
 */
static void kill_receivers(void)
{
    mesh_test_crash(receivers);
    mesh_test_advance(5000);
    scene.has_markers = true;
}

/* Calls the receiver until no post is left. Returns how long that has taken. */
static uint64_t call_while_draining(void)
{
    const uint64_t began_ms = mesh_test_now_ms();
    while (count_waiting() > 0) {
        const uint64_t called_ms = mesh_test_now_ms();
        (void)count_handled();
        assert_in_range(mesh_test_now_ms() - called_ms, 0, CALL_MS);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, SETTLE_MS);
        mesh_test_advance(70);
    }
    assert_int_equal(atomic_load(&senders->durable.throttles.count), 0);
    return mesh_test_now_ms() - began_ms;
}

/* ---- An absent receiver ---- */

static void expect_shared_commits(int count, int each)
{
    kill_receivers();
    post_from(count, each);
    mesh_test_advance(OUTAGE_MS);
    const uint32_t commits = fake.commits;
    receivers = scene_start_node("c@test", "in", 0);
    mesh_test_advance(5000);
    assert_int_equal(count_waiting(), 0);
    assert_int_equal(scene.noted_runs, 0);
    assert_in_range(fake.commits - commits, 1, (uint32_t)(count * each / 10));
    assert_int_equal(count_handled(), count * each);
}

FIXTURE(scene_begin, scene_end)

TEST(posts_that_have_waited_for_a_killed_node_share_commits)
{
    expect_shared_commits(2 * SENDERS, 1);
    assert_in_range(count_retries(), 1, 2 * 2 * SENDERS);
}

TEST(so_do_those_of_one_sender)
{
    expect_shared_commits(1, SENDERS);
}

TEST(so_do_those_of_senders_with_an_idle_timeout)
{
    scene.idle_timeout_ms = 2000;
    assert_int_equal(mesh_node_stop(senders), MESH_OK);
    senders = scene_start_node("d@test", "out", 0);
    expect_shared_commits(2 * SENDERS, 1);
    mesh_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_stats_read(senders, "out", "Sender", &stats), MESH_OK);
    assert_int_equal(stats.processes, 0);
}

TEST(a_post_that_was_running_at_the_kill_has_a_marker_after_its_wait)
{
    scene.slow_from = 1;
    send_posts("running", 1);
    for (int ms = 0; ms < SETTLE_MS && scene.runs == 0; ms++)
        mesh_test_advance(1);
    kill_receivers();
    scene.slow_from = 0;
    post_from(20, 1);
    mesh_test_advance(OUTAGE_MS);
    receivers = scene_start_node("c@test", "in", 0);
    mesh_test_advance(5000);
    assert_int_equal(count_handled(), 21);
    assert_int_equal(scene.noted_runs, 1);
}

TEST(a_post_that_the_throttle_holds_back_is_reported_as_waiting)
{
    kill_receivers();
    post_from(SENDERS, 1);
    mesh_test_advance(3000);
    assert_int_equal(fake_count_due(&fake, STORE_ATTEMPT, UINT64_MAX), SENDERS);
    receivers = scene_start_node("c@test", "in", 0);
    mesh_test_advance(5000);
    assert_int_equal(fake_count_due(&fake, STORE_ATTEMPT, UINT64_MAX), 0);
}

/* Ninety of the hundred senders hang, so nearly every permission to resend goes to a sender that cannot use it. */
TEST(senders_that_hang_do_not_hold_up_the_others)
{
    kill_receivers();
    post_from(100, 1);
    mesh_test_advance(OUTAGE_MS);
    for (int i = 0; i < 90; i++) {
        char id[16];
        snprintf(id, sizeof id, "s%d", i);
        const mesh_request to = {.capability = "out", .module = "Sender", .id = mesh_str(id)};
        assert_int_equal(mesh_castf(senders, &to, "~i", SETTLE_MS), MESH_OK);
    }
    receivers = scene_start_node("c@test", "in", 0);
    mesh_test_advance(15000);
    assert_int_equal(count_handled(), 10);
    mesh_test_advance(2 * (uint64_t)SETTLE_MS);
    assert_int_equal(count_handled(), 100);
}

/*
 * The only reservation belongs to a sender that is not running. That sender cannot start, because the sender that waits
 * for the reservation fills their shard.
 */
TEST(a_waiting_sender_makes_room_in_a_full_shard)
{
    const uint32_t reservations_max = posts_reservations_max;
    scene.short_lived = true;
    scene.idle_timeout_ms = 1000;
    assert_int_equal(mesh_node_stop(senders), MESH_OK);
    senders = scene_start_node("c@test", "out", 0);
    posts_reservations_max = 1;
    send_posts("holder", 1);
    mesh_test_advance(3); /* the sender's request for a reservation has arrived, but is not saved yet */
    mesh_test_crash(senders);
    senders = scene_start_node("d@test", "other", 0);
    senders->runtime.options.max_shard = 0; /* so that the test decides which sender starts */
    serve_shards(senders, "out", 1);
    mesh_test_advance(5000);
    senders->runtime.options.max_shard = 1;
    send_posts("waiter", 1);
    assert_int_equal(scene.runs, 0);
    mesh_test_advance(SETTLE_MS);
    posts_reservations_max = reservations_max;
    assert_int_equal(scene.runs, 2);
}

/* ---- An overloaded receiver ---- */

static void expect_paced_drain(void)
{
    scene.slow_from = 1;
    post_from(SENDERS, 1);
    assert_in_range(call_while_draining(), 1, SENDERS * HANDLER_MS * 5 / 4);
    assert_int_equal(count_handled(), SENDERS);
    assert_in_range(count_retries(), 1, 3 * SENDERS);
}

TEST(many_senders_do_not_delay_the_callers_of_a_slow_receiver)
{
    expect_paced_drain();
}

TEST_WITH(nor_do_short_lived_ones, begin_with_small_mailbox, scene_end)
{
    scene.short_lived = true;
    assert_int_equal(mesh_node_stop(senders), MESH_OK);
    senders = scene_start_node("d@test", "out", 0);
    expect_paced_drain();
}

/* Any of these posts may have killed the node, so each is handled with a "started" marker. */
TEST(nor_do_the_posts_that_a_killed_node_has_left)
{
    kill_receivers();
    post_from(2 * SENDERS, 1);
    mesh_test_crash(senders);
    receivers = scene_start_node("c@test", "in", MAILBOX);
    senders = scene_start_node("d@test", "out", 0);
    assert_true(count_waiting() > 0);
    (void)call_while_draining();
    assert_int_equal(scene.noted_runs, 2 * SENDERS);
    assert_in_range(count_retries(), 1, 3 * 2 * SENDERS);
}

/* Each failed handler ends the receiver's activation, so the receiver has to start again. */
TEST(nor_do_posts_whose_handler_fails)
{
    scene.poison = 1;
    post_from(SENDERS, 1);
    (void)call_while_draining();
    assert_int_equal(scene.returned, SENDERS);
    assert_int_equal(scene.runs, 2 * SENDERS);
}

/* ---- A receiver that its callers keep busy ---- */

static struct {
    uint32_t calls, stop_every;
    bool is_running;
} load;

static void call_again(void *context, int error, const mesh_result *result)
{
    const mesh_request to = {.capability = "in", .module = "Receiver", .id = mesh_str("r")};
    (void)context, (void)result;
    assert_int_equal(error, MESH_OK);
    const char *message = ++load.calls % load.stop_every == 0 ? "stop" : "slow";
    if (load.is_running)
        assert_int_equal(mesh_call_asyncf(receivers, &to, call_again, NULL, "~a", message), MESH_OK);
}

/* Each caller has one call in the mailbox at any time, so a message waits for all of them. */
static void expect_posts_beside(uint32_t callers, uint32_t stop_every, int posts, uint32_t passes)
{
    load.calls = 0, load.stop_every = stop_every, load.is_running = true;
    for (uint32_t i = 0; i < callers; i++)
        call_again(NULL, MESH_OK, NULL);
    mesh_test_advance(3000);
    post_from(posts, 1);
    mesh_test_advance(passes * callers * HANDLER_MS + 100);
    const uint32_t runs = scene.runs;
    load.is_running = false;
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(runs, posts);
}

TEST_WITH(callers_that_fill_a_quarter_of_the_mailbox_do_not_starve_posts, begin_with_small_mailbox, scene_end)
{
    expect_posts_beside(MAILBOX / 3, UINT32_MAX, 50, 8);
}

TEST(nor_do_callers_that_keep_ending_the_activation)
{
    expect_posts_beside(10, 5, 1, 2);
}

/* ---- The senders are killed too, so they do not know which posts they have sent ---- */

enum { BACKLOG = 1000 };

/* Kills and restarts both nodes. Returns the number of commits before the restart. */
static uint32_t kill_and_restart_both(void)
{
    mesh_test_crash(senders);
    mesh_test_crash(receivers);
    const uint32_t commits = fake.commits;
    scene.has_markers = true, scene.is_dying = false, scene.retry_ms = 0;
    receivers = scene_start_node("b@test", "in", 0);
    senders = scene_start_node("a@test", "out", 0);
    return commits;
}

static void expect_few_commits_after_kill(int64_t handled)
{
    const uint32_t commits = kill_and_restart_both();
    mesh_test_advance(OUTAGE_MS);
    assert_int_equal(count_handled(), handled);
    assert_in_range(scene.noted_runs, 0, 1);
    assert_in_range(fake.commits - commits, 1, 200);
}

TEST(the_first_posts_of_a_sender_need_one_marker)
{
    kill_receivers();
    receivers = scene_start_node("c@test", "other", 0);
    send_posts("s", BACKLOG);
    expect_few_commits_after_kill(BACKLOG);
}

TEST(so_do_those_behind_a_delayed_post)
{
    send_posts("s", 1);
    mesh_test_advance(1000);
    scene.retry_ms = 100;
    send_posts("s", BACKLOG);
    mesh_test_advance(1000);
    expect_few_commits_after_kill(1 + BACKLOG);
}

TEST(posts_whose_delay_outlasts_the_kill_need_none)
{
    scene.retry_ms = 4000;
    post_from(SENDERS, 1);
    mesh_test_advance(1000);
    expect_few_commits_after_kill(SENDERS);
}

/* Returns whether the fatal post has run again before the backlog was gone. */
static bool await_death(void)
{
    for (int ms = 0; ms < SETTLE_MS && !scene.is_dying && count_waiting() > 0; ms += 4)
        mesh_test_advance(4);
    return scene.is_dying;
}

TEST(a_kill_during_the_delivery_costs_markers_for_one_window)
{
    scene.fatal = 50;
    send_posts("s", BACKLOG);
    assert_true(await_death());
    scene.fatal = 0;
    (void)kill_and_restart_both();
    mesh_test_advance(OUTAGE_MS);
    assert_int_equal(count_handled(), BACKLOG);
    assert_int_equal(scene.noted_runs, 1 + POSTS_WINDOW_MAX);
}

static void expect_three_deaths(int64_t fatal)
{
    uint32_t deaths = 0;
    scene.fatal = scene.poison = fatal;
    for (; await_death() && deaths < 5; deaths++)
        (void)kill_and_restart_both();
    assert_int_equal(deaths, 3);
    assert_int_equal(scene.returned, 1);
}

TEST(a_post_that_kills_nodes_is_found_far_behind_the_last_save)
{
    send_posts("s", 400);
    expect_three_deaths(380);
    assert_int_equal(count_handled(), 399);
}

TEST(so_is_one_that_had_been_delayed)
{
    scene.retry_ms = 4000;
    send_posts("s", 3);
    mesh_test_advance(1000);
    scene.retry_ms = 0;
    expect_three_deaths(1);
    assert_int_equal(count_handled(), 2);
}

TEST(neighbours_that_each_meet_one_death_are_not_given_up)
{
    send_posts("s", 20);
    scene.fatal = 10;
    while (await_death()) {
        scene.fatal = scene.fatal < 14 ? scene.fatal + 1 : 0;
        (void)kill_and_restart_both();
    }
    assert_int_equal(count_handled(), 20);
}
