/*
 * Tests of the window of posts in flight, on the test kit's clock. Posts to one receiver share commits without losing
 * their delivery guarantees.
 */
#include "unit/actor/durable/posts_scene.h"

#include "actor/durable/posts/posts_queues.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/routing/absent.h"
#include "base/term/local_buf.h"

enum { POSTS = 300, REPLY_SIZE = 64 };

static int begin_with_small_mailbox(void **state)
{
    (void)state;
    return scene_begin_with(128);
}

/* Sends POSTS posts, and returns the number of commits from the sender's step until the last post is deleted. */
static uint32_t deliver_all(void)
{
    const uint32_t before = fake.commits;
    send_posts("s", POSTS);
    for (int ms = 0; ms < SETTLE_MS && fake_count_due(&fake, STORE_POST, UINT64_MAX) > 0; ms += 10)
        mesh_test_advance(10);
    return fake.commits - before;
}

FIXTURE(scene_begin, scene_end)

/* ---- Sharing commits ---- */

TEST(posts_to_one_receiver_share_commits)
{
    assert_in_range(deliver_all(), 2, 30);
    assert_int_equal(count_handled(), POSTS);
    assert_int_equal(scene.runs, POSTS);
}

TEST(large_posts_share_commits_within_a_bound)
{
    scene.padding = 32768;
    assert_in_range(deliver_all(), 2, 30);
    assert_int_equal(count_handled(), POSTS);
    assert_in_range(scene.most_weight, POSTS_WINDOW_MAX - 5, POSTS_WINDOW_MAX);
}

TEST(a_returned_post_holds_up_its_followers_only_briefly)
{
    scene.poison = POSTS / 2;
    assert_in_range(deliver_all(), 2, 60);
    assert_int_equal(count_handled(), POSTS - 1);
    assert_int_equal(scene.runs, POSTS + 1);
    assert_int_equal(scene.returned, 1);
}

/* ---- After a node has died without a crash report ---- */

static void begin_markers(void)
{
    scene.has_markers = true;
    quarantine_note_unclean(&senders->runtime);
    quarantine_note_unclean(&receivers->runtime);
    mesh_test_advance(1000);
}

TEST(new_posts_need_no_markers)
{
    begin_markers();
    assert_in_range(deliver_all(), 2, 30);
    assert_int_equal(count_handled(), POSTS);
}

TEST(a_post_that_may_have_run_has_a_marker)
{
    begin_markers();
    scene.poison = 2;
    send_posts("s", 3);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(scene.runs, 4);
    assert_int_equal(scene.noted_runs, 1);
}

/* Of the posts that a killed sender leaves, only the one with a saved nonce can have reached a handler. */
TEST(reserved_posts_that_were_never_sent_need_no_markers)
{
    scene.short_lived = true;
    scene.poison = 1;
    assert_int_equal(mesh_node_stop(senders), MESH_OK);
    senders = scene_start_node("c@test", "out", 0);
    begin_markers();
    send_posts("s", 20);
    for (int ms = 0; ms < SETTLE_MS && scene.runs == 0; ms++)
        mesh_test_advance(1);
    mesh_test_crash(senders);
    senders = scene_start_node("d@test", "out", 0);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_handled(), 19);
    assert_int_equal(scene.runs, 21);
    assert_int_equal(scene.noted_runs, 1);
}

/* ---- Callers ---- */

TEST(followers_do_not_delay_the_callers_of_a_slow_receiver)
{
    scene.slow_from = POSTS;
    send_posts("s", 3 * POSTS);
    for (int ms = 0; ms < SETTLE_MS && scene.runs < POSTS; ms++)
        mesh_test_advance(1);
    assert_int_equal(scene.most_weight, POSTS_WINDOW_MAX);
    for (int call = 0; call < 10; call++) {
        const uint64_t began_ms = mesh_test_now_ms();
        assert_true(count_handled() < INT64_C(2) * POSTS);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, 5 * HANDLER_MS);
        mesh_test_advance(70);
    }
    scene.slow_from = 0;
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_handled(), 3 * POSTS);
    /* The retries are those of pipelined posts that the receiver has skipped. */
    assert_in_range(count_retries(), POSTS_WINDOW_MAX / 2, 2 * POSTS);
}

/* ---- The receiver's rule ---- */

static void keep_reply(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    (void)tags;
    assert_int_equal(error, MESH_OK);
    mesh_inspect_text(result->value, context, REPLY_SIZE);
}

/*
 * Queues a post of the sender "x" at the receiver. `reply` has room for REPLY_SIZE bytes. A `predecessor` of 0 sends
 * the post as the head of its queue.
 */
static int offer(void *reply, int number, int predecessor, bool withdrawn)
{
    struct incoming_request request = {
        .id = mesh_str("r"), .once = MESSAGE_ONCE_POST, .done = keep_reply, .context = reply};
    LOCAL_BUF(post);
    assert_int_equal(mesh_build(&post, "{\"out\", \"Sender\", \"x\", ~i, ~o, {~i, nil}, 0, ~i, false}", number,
                                withdrawn, number, predecessor),
                     MESH_OK);
    request.payload = mesh_buf_term(&post);
    assert_int_equal(runtime_class_here(&receivers->runtime, "Receiver", "in", &request.class), MESH_OK);
    return incoming_send_to_id(&receivers->runtime, NULL, &request);
}

static const char *send_copy(int number, int predecessor, bool withdrawn)
{
    static char reply[REPLY_SIZE];
    reply[0] = '\0';
    assert_int_equal(offer(reply, number, predecessor, withdrawn), MESH_OK);
    mesh_test_advance(100);
    return reply;
}

TEST(a_follower_is_handled_only_after_its_predecessor)
{
    assert_string_equal(send_copy(5, 3, false), ":skipped");
    assert_string_equal(send_copy(3, 0, false), ":more");
    assert_string_equal(send_copy(8, 5, false), ":skipped");
    assert_string_equal(send_copy(5, 3, false), ":more");
    assert_string_equal(send_copy(5, 3, false), ":more"); /* a duplicate */
    assert_int_equal(count_handled(), 2);
}

TEST(a_follower_does_not_hide_a_refusal)
{
    assert_string_equal(send_copy(1, 0, false), ":more");
    assert_string_equal(send_copy(2, 1, true), ":refused");
    assert_string_equal(send_copy(3, 2, false), ":skipped");
    assert_string_equal(send_copy(2, 0, false), ":refused");
    assert_string_equal(send_copy(3, 0, false), ":more");
    assert_int_equal(count_handled(), 2);
}

TEST_WITH(posts_take_a_third_of_a_mailbox_at_most, begin_with_small_mailbox, scene_end)
{
    enum { MOST = 128 / 4 + 128 / 16 + 1 };
    char reply[REPLY_SIZE];
    for (int number = 1; number <= MOST; number++)
        assert_int_equal(offer(reply, number, number - 1, false), MESH_OK);
    assert_int_equal(offer(reply, MOST + 1, MOST, false), MESH_EBUSY);
    assert_int_equal(offer(reply, 1, 0, false), MESH_EBUSY);
    assert_int_equal(count_handled(), MOST);
    assert_string_equal(send_copy(MOST + 1, MOST, false), ":more");
}
