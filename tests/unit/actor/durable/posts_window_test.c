/* The window of posts on the test kit's clock: posts to one receiver share commits, and keep their promises. */
#include "support/check.h"

#include <stdio.h>
#include <string.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/gate.h"
#include "actor/durable/posts/posts_window.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "base/term/local_buf.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "support/store/fake.h"

enum { POSTS = 300, HANDLER_MS = 50, SETTLE_MS = 120000, REPLY_SIZE = 64 };

static struct {
    int64_t poison;    /* the number of a post whose handler always fails */
    int64_t slow_from; /* the first post whose handler takes HANDLER_MS, or 0 */
    uint32_t padding;  /* bytes in each post */
    bool short_lived;  /* the setting of the modules of new nodes */
    bool has_markers;  /* new nodes know of an unclean end */
    uint32_t runs, noted_runs, returned;
    uint32_t most_weight; /* of the senders' node, in any handler */
} scene;

static struct fake fake;
static struct store *store;
static mesh_node *senders, *receivers;

/* ---- A sender numbers its posts. A receiver's state is the number of posts that it has handled ---- */

static int sender_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    static const char padding[32768];
    const mesh_request to = {.capability = "in", .module = "Receiver", .id = mesh_str("r")};
    int64_t *last = state, count;
    int rc = mesh_match(message, "~i", &count);
    for (; rc == MESH_OK && count > 0; count--)
        rc = mesh_postf(self, &to, "{~i, ~b}", ++*last, ((mesh_bytes){padding, scene.padding}));
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int sender_info(mesh_process *self, void *state, mesh_term message)
{
    int64_t number;
    (void)self, (void)state;
    assert_int_equal(mesh_match(message, "{:returned, :crashed, _, {~i, _}}", &number), MESH_OK);
    assert_int_equal(number, scene.poison);
    scene.returned++;
    return MESH_OK;
}

static int receiver_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", *(int64_t *)state);
}

static int receiver_cast(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request silent = {.capability = "in", .module = "Silent", .id = mesh_str("s"), .timeout_ms = HANDLER_MS};
    const uint32_t weight = atomic_load(&senders->durable.posts_weight);
    mesh_result result;
    int64_t number;
    assert_int_equal(mesh_match(message, "{~i, _}", &number), MESH_OK);
    scene.runs++;
    scene.noted_runs += self->coroutine->step->delivery->attempt.history.started;
    scene.most_weight = weight > scene.most_weight ? weight : scene.most_weight;
    if (scene.slow_from != 0 && number >= scene.slow_from)
        assert_int_equal(mesh_call(mesh_process_node(self), &silent, &result), MESH_ETIMEOUT);
    ++*(int64_t *)state;
    return number == scene.poison ? MESH_EINVAL : MESH_OK;
}

static int never_reply(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    return MESH_OK;
}

static int save_number(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~i", *(const int64_t *)state);
}

static int restore_number(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "~i", (int64_t *)state);
}

/* ---- Fixture: the senders and the receiver are on different nodes ---- */

static void ignore_log(void *context, const mesh_log_event *event)
{
    (void)context, (void)event;
}

static mesh_node *start(const char *name, const char *capability, uint32_t max_mailbox)
{
    const mesh_node_options options = {
        .size = sizeof options, .name = name, .log = ignore_log, .max_mailbox = max_mailbox};
    const mesh_module silent = {.size = sizeof silent, .name = "Silent", .handle_call = never_reply};
    mesh_module module = {.size = sizeof module,
                          .name = "Sender",
                          .state_size = sizeof(int64_t),
                          .handle_call = sender_call,
                          .handle_info = sender_info,
                          .snapshot = save_number,
                          .restore = restore_number,
                          .durable = true,
                          .short_lived = scene.short_lived,
                          .post_attempts = 2};
    mesh_node *node;
    assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
    node->durable.store = store;
    if (scene.has_markers)
        quarantine_note_unclean(&node->runtime);
    mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &silent), MESH_OK);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    module.name = "Receiver", module.handle_call = receiver_call, module.handle_cast = receiver_cast;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_register_capability(node, capability, NULL), MESH_OK);
    mesh_test_advance(5000);
    return node;
}

static bool reach_distant_store(struct fake *f)
{
    (void)f;
    if (thread_slot_current() == NULL) /* a worker must not wait */
        wait_ns(5 * NS_PER_MS);
    return true;
}

static int begin_with(uint32_t receivers_mailbox)
{
    memset(&scene, 0, sizeof scene);
    mesh_test_begin(1);
    world_model_threads(world_here(__func__));
    fake_init(&fake);
    fake.reach = reach_distant_store;
    store = fake_open(&fake, true);
    senders = start("a@test", "out", 0);
    receivers = start("b@test", "in", receivers_mailbox);
    return 0;
}

static int begin(void **state)
{
    (void)state;
    return begin_with(0);
}

static int begin_with_small_mailbox(void **state)
{
    (void)state;
    return begin_with(128);
}

static int end(void **state)
{
    (void)state;
    assert_int_equal(atomic_load(&senders->durable.posts_weight), 0);
    assert_int_equal(fake_count_due(&fake, STORE_POST, UINT64_MAX), 0);
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    return 0;
}

static void send_posts(const char *id, int count)
{
    const mesh_request to = {.capability = "out", .module = "Sender", .id = mesh_str(id)};
    mesh_result result;
    assert_int_equal(mesh_callf(senders, &to, &result, "~i", count), MESH_OK);
    mesh_result_release(&result);
}

static int64_t count_handled(void)
{
    const mesh_request to = {.capability = "in", .module = "Receiver", .id = mesh_str("r"), .timeout_ms = SETTLE_MS};
    mesh_result result;
    int64_t count;
    assert_int_equal(mesh_call(receivers, &to, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &count), MESH_OK);
    mesh_result_release(&result);
    return count;
}

/* Returns the commits from the sender's step until the last post is deleted. */
static uint32_t deliver_all(void)
{
    const uint32_t before = fake.commits;
    send_posts("s", POSTS);
    for (int ms = 0; ms < SETTLE_MS && fake_count_due(&fake, STORE_POST, UINT64_MAX) > 0; ms += 10)
        mesh_test_advance(10);
    return fake.commits - before;
}

/* ---- Sharing commits ---- */

static void posts_to_one_receiver_share_commits(void **state)
{
    (void)state;
    assert_in_range(deliver_all(), 2, 30);
    assert_int_equal(count_handled(), POSTS);
    assert_int_equal(scene.runs, POSTS);
}

static void large_posts_share_commits_within_a_bound(void **state)
{
    (void)state;
    scene.padding = 32768;
    assert_in_range(deliver_all(), 2, 30);
    assert_int_equal(count_handled(), POSTS);
    assert_in_range(scene.most_weight, POSTS_WINDOW_MAX - 5, POSTS_WINDOW_MAX);
}

static void a_returned_post_holds_up_its_followers_only_briefly(void **state)
{
    (void)state;
    scene.poison = POSTS / 2;
    assert_in_range(deliver_all(), 2, 60);
    assert_int_equal(count_handled(), POSTS - 1);
    assert_int_equal(scene.runs, POSTS + 1);
    assert_int_equal(scene.returned, 1);
}

static void a_receiver_without_a_window_gets_no_followers(void **state)
{
    (void)state;
    receivers->durable.posts_window = 0;
    assert_true(deliver_all() >= POSTS);
    assert_int_equal(count_handled(), POSTS);
    assert_int_equal(scene.most_weight, 0);
}

/* ---- After a death without a report ---- */

static void begin_markers(void)
{
    scene.has_markers = true;
    quarantine_note_unclean(&senders->runtime);
    quarantine_note_unclean(&receivers->runtime);
    mesh_test_advance(1000);
}

static void new_posts_need_no_markers(void **state)
{
    (void)state;
    begin_markers();
    assert_in_range(deliver_all(), 2, 30);
    assert_int_equal(count_handled(), POSTS);
}

static void a_post_that_may_have_run_has_a_marker(void **state)
{
    (void)state;
    begin_markers();
    scene.poison = 2;
    send_posts("s", 3);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(scene.runs, 4);
    assert_int_equal(scene.noted_runs, 1);
}

/* Of the posts that a killed sender leaves, only the one with a saved nonce can have reached a handler. */
static void reserved_posts_that_were_never_sent_need_no_markers(void **state)
{
    (void)state;
    scene.short_lived = true;
    scene.poison = 1;
    assert_int_equal(mesh_node_stop(senders), MESH_OK);
    senders = start("c@test", "out", 0);
    begin_markers();
    send_posts("s", 20);
    for (int ms = 0; ms < SETTLE_MS && scene.runs == 0; ms++)
        mesh_test_advance(1);
    mesh_test_crash(senders);
    senders = start("d@test", "out", 0);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_handled(), 19);
    assert_int_equal(scene.runs, 21);
    assert_int_equal(scene.noted_runs, 1);
}

static void a_receiver_without_a_window_gets_a_plain_copy_of_a_new_post(void **state)
{
    (void)state;
    receivers->durable.posts_window = 0;
    begin_markers();
    send_posts("s", 3);
    mesh_test_advance(1000);
    assert_int_equal(count_handled(), 3);
    assert_int_equal(scene.noted_runs, 3);
}

/* ---- Callers ---- */

static void followers_do_not_delay_the_callers_of_a_slow_receiver(void **state)
{
    (void)state;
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
    mesh_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_stats_read(senders, NULL, NULL, &stats), MESH_OK);
    assert_in_range(stats.post_retries, POSTS_WINDOW_MAX / 2, 2 * POSTS); /* the skipped followers */
}

/* ---- The receiver's rule ---- */

static void keep_reply(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    (void)tags;
    assert_int_equal(error, MESH_OK);
    mesh_inspect_text(result->value, context, REPLY_SIZE);
}

/* Queues a post of the sender "x". reply: REPLY_SIZE bytes. predecessor 0: as the head of its queue. */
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

static void a_follower_is_handled_only_after_its_predecessor(void **state)
{
    (void)state;
    assert_string_equal(send_copy(5, 3, false), ":skipped");
    assert_string_equal(send_copy(3, 0, false), ":more");
    assert_string_equal(send_copy(8, 5, false), ":skipped");
    assert_string_equal(send_copy(5, 3, false), ":more");
    assert_string_equal(send_copy(5, 3, false), ":more"); /* a duplicate */
    assert_int_equal(count_handled(), 2);
}

static void a_follower_does_not_hide_a_refusal(void **state)
{
    (void)state;
    assert_string_equal(send_copy(1, 0, false), ":more");
    assert_string_equal(send_copy(2, 1, true), ":refused");
    assert_string_equal(send_copy(3, 2, false), ":skipped");
    assert_string_equal(send_copy(2, 0, false), ":refused");
    assert_string_equal(send_copy(3, 0, false), ":more");
    assert_int_equal(count_handled(), 2);
}

static void followers_take_a_quarter_of_a_mailbox_at_most(void **state)
{
    char reply[REPLY_SIZE];
    (void)state;
    for (int number = 1; number <= 32; number++)
        assert_int_equal(offer(reply, number, number - 1, false), MESH_OK);
    assert_int_equal(offer(reply, 33, 32, false), MESH_EBUSY);
    assert_int_equal(offer(reply, 1, 0, false), MESH_OK);
    assert_int_equal(count_handled(), 32);
    assert_string_equal(send_copy(33, 32, false), ":more");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(posts_to_one_receiver_share_commits),
        TEST(large_posts_share_commits_within_a_bound),
        TEST(a_returned_post_holds_up_its_followers_only_briefly),
        TEST(a_receiver_without_a_window_gets_no_followers),
        TEST(new_posts_need_no_markers),
        TEST(a_post_that_may_have_run_has_a_marker),
        TEST(reserved_posts_that_were_never_sent_need_no_markers),
        TEST(a_receiver_without_a_window_gets_a_plain_copy_of_a_new_post),
        TEST(followers_do_not_delay_the_callers_of_a_slow_receiver),
        TEST(a_follower_is_handled_only_after_its_predecessor),
        TEST(a_follower_does_not_hide_a_refusal),
        cmocka_unit_test_setup_teardown(followers_take_a_quarter_of_a_mailbox_at_most, begin_with_small_mailbox, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
