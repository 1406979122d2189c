/* Tests of the bounds on queued messages and timers, and of fan-outs. In the test kit no handler runs until the test
 * says so, which makes every receiver slow. */
#include "support/check.h"

#include <malloc.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/message/timers.h"
#include "base/term/block.h"
#include "base/term/local_buf.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"

enum { RECEIVERS = 100, MAILBOX = 200, BOUND_BYTES = 1 << 20, STALL_MS = 500 };

static mesh_node *node;
static mesh_pid pids[RECEIVERS + 1]; /* the last receiver is in another topic and group */
static int heard, disordered;

static int receiver_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    mesh_bytes topic;
    if (mesh_match(message, ":silence") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "~b", &topic) != MESH_OK)
        return mesh_stop(self, (mesh_term){0});
    assert_int_equal(mesh_subscribe(self, topic), MESH_OK);
    assert_int_equal(mesh_group_join(self, NULL, message), MESH_OK);
    return mesh_reply(from, message);
}

static int stall(void)
{
    const mesh_request to = {.capability = "test", .module = "Receiver", .id = {"silent", 6}, .timeout_ms = STALL_MS};
    mesh_result result;
    assert_int_equal(mesh_callf(node, &to, &result, ":silence"), MESH_ETIMEOUT);
    mesh_result_release(&result);
    return MESH_OK;
}

/* Counts the messages that arrive out of order. The state is the highest number that has arrived. */
static int receiver_info(mesh_process *self, void *state, mesh_term message)
{
    int number;
    if (mesh_match(message, ":crash") == MESH_OK)
        return mesh_crash(self, message);
    if (mesh_match(message, ":stall") == MESH_OK)
        return stall();
    assert_int_equal(mesh_match(message, "{~i, _}", &number), MESH_OK);
    disordered += number < *(int *)state;
    *(int *)state = number;
    heard++;
    return MESH_OK;
}

static int set_up(void **state)
{
    (void)state;
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Receiver",
                                       .state_size = sizeof(int),
                                       .max_mailbox = MAILBOX,
                                       .handle_call = receiver_call,
                                       .handle_info = receiver_info};
    mesh_test_begin(0);
    node = new_node((mesh_node_options){.log_level = MESH_LOG_ERROR});
    serve_module(node, &module, "test");
    for (int i = 0; i <= RECEIVERS; i++) {
        char id[16];
        mesh_result result;
        snprintf(id, sizeof id, "%d", i);
        const mesh_request request = {.capability = "test", .module = "Receiver", .id = mesh_str(id)};
        assert_int_equal(mesh_callf(node, &request, &result, "~s", i < RECEIVERS ? "all" : "other"), MESH_OK);
        pids[i] = result.pid;
        mesh_result_release(&result);
    }
    node->runtime.backlog.max_bytes = BOUND_BYTES;
    heard = disordered = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_advance(1000);
    assert_int_equal(disordered, 0);
    assert_int_equal(node->runtime.backlog.bytes, 0);
    mesh_test_end();
    return 0;
}

FIXTURE(set_up, tear_down)

/* Returns a numbered message with padding, valid until the next call. */
static mesh_term numbered(int number, size_t padding)
{
    static uint8_t bytes[1 << 16];
    static const uint8_t zeros[sizeof bytes - 32];
    mesh_buf buf;
    mesh_buf_init(&buf);
    assert_int_equal(mesh_build(&buf, "{~i, ~b}", number, ((mesh_bytes){zeros, padding})), MESH_OK);
    const mesh_term term = {.data = memcpy(bytes, buf.data, buf.len), .len = buf.len};
    mesh_buf_fini(&buf);
    return term;
}

static int publish_to_all(mesh_term message)
{
    return mesh_publish(node, mesh_str("all"), message);
}

static int send_to_group(mesh_term message)
{
    static const uint8_t all[] = {109, 0, 0, 0, 3, 'a', 'l', 'l'};
    return mesh_group_send(node, NULL, (mesh_term){.data = all, .len = sizeof all}, message);
}

/*
 * Sends until the node refuses a message. Checks that it has accepted far more than would fit if each counted at its
 * full size.
 */
static void fill_node(int (*send)(mesh_term message))
{
    int sent = 0, rc;
    while ((rc = send(numbered(sent, 0))) == MESH_OK && sent < MAILBOX)
        sent++;
    assert_int_equal(rc, MESH_EBUSY);
    assert_true(sent * RECEIVERS > BOUND_BYTES / 100);
    assert_int_equal(times_reached(node, "queued_bytes"), 1);

    assert_int_equal(mesh_publish(node, mesh_str("other"), numbered(0, 0)), MESH_OK);
    mesh_test_settle();
    assert_int_equal(heard, sent * RECEIVERS + 1);
    assert_int_equal(send(numbered(sent, 0)), MESH_OK);
    record_recovery("queued_bytes");
}

TEST(publishing_is_refused_while_slow_subscribers_fill_the_node)
{
    fill_node(publish_to_all);
}

TEST(a_group_send_is_refused_while_slow_members_fill_the_node)
{
    fill_node(send_to_group);
}

/* Sends to the only receiver of "other" until that is refused. */
static void outrun_receiver(int (*send)(mesh_term message))
{
    enum { PADDING = BACKLOG_LARGE_BYTES - 100 };
    int sent = 0;
    while (send(numbered(sent, PADDING)) == MESH_OK && sent < 100 * MAILBOX)
        sent++;
    assert_in_range(sent, 2 * MAILBOX, MAILBOX + BOUND_BYTES / 2 / (sizeof(struct message) + PADDING));
    mesh_test_settle();
    assert_int_equal(heard, sent);
    assert_int_equal(stats_of(node).dropped, 0);
    assert_int_equal(send(numbered(sent, 0)), MESH_OK);
}

static int publish_to_other(mesh_term message)
{
    return mesh_publish(node, mesh_str("other"), message);
}

static int send_to_other_group(mesh_term message)
{
    return mesh_group_send(node, NULL, mesh_constant("\"other\""), message);
}

TEST(publications_exceed_a_full_mailbox_until_the_publisher_is_refused)
{
    outrun_receiver(publish_to_other);
}

TEST(group_messages_exceed_a_full_mailbox_until_the_sender_is_refused)
{
    outrun_receiver(send_to_other_group);
}

static uint64_t count_lost_infos(void)
{
    uint64_t count = 0;
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(node, i, &d) == MESH_OK; i++)
        count += d.is_loss && strcmp(d.kind, "info") == 0 && strcmp(d.cause, "limit") == 0 ? d.count : 0;
    return count;
}

TEST(a_stuck_subscriber_stops_no_other_and_leaves_room_on_the_node)
{
    enum { SENT = 6 * MAILBOX };
    assert_int_equal(mesh_sendf(node, &pids[0], ":stall"), MESH_OK);
    for (int i = 0; i < SENT; i++) {
        assert_int_equal(publish_to_all(numbered(i, 0)), MESH_OK);
        mesh_test_settle();
    }
    assert_int_equal(heard, SENT * (RECEIVERS - 1));
    const uint64_t lost = count_lost_infos();
    assert_in_range(lost, 1, SENT - 2 * MAILBOX);
    for (int i = 0; i < MAILBOX; i++)
        assert_int_equal(mesh_send(node, &pids[RECEIVERS], numbered(i, MESSAGE_INLINE)), MESH_OK);
    mesh_test_advance(STALL_MS);
    assert_int_equal((uint64_t)heard + lost, SENT * RECEIVERS + MAILBOX);
}

TEST(fanouts_keep_their_place_among_other_messages)
{
    mesh_test_message queued[3];
    assert_int_equal(publish_to_all(numbered(1, 0)), MESH_OK);
    assert_int_equal(mesh_send(node, &pids[0], numbered(2, 0)), MESH_OK);
    assert_int_equal(send_to_group(numbered(3, 1000)), MESH_OK);
    assert_int_equal(mesh_test_mailbox(node, "test", "Receiver", "0", queued, 3), 3);
    assert_int_equal(queued[2].kind, MESH_TEST_INFO);
    assert_int_equal(mesh_match(queued[2].term, "{3, _}"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(heard, 2 * RECEIVERS + 1);
}

TEST(a_process_that_ends_drops_its_share_of_a_fanout)
{
    assert_int_equal(mesh_sendf(node, &pids[0], ":crash"), MESH_OK);
    assert_int_equal(publish_to_all(numbered(1, 1000)), MESH_OK);
    mesh_test_settle();
    assert_int_equal(heard, RECEIVERS - 1);
    assert_int_equal(stats_of(node).dropped, 1);
}

TEST(large_messages_count_with_their_size)
{
    enum { LARGE = 60000 };
    int sent = 0;
    while (mesh_send(node, &pids[0], numbered(sent, LARGE)) == MESH_OK)
        sent++;
    assert_true(sent > BACKLOG_SHORT && sent <= BACKLOG_SHORT + BOUND_BYTES / LARGE + 1);
    assert_int_equal(times_reached(node, "queued_bytes"), 1);
    assert_int_equal(mesh_send(node, &pids[1], numbered(0, LARGE)), MESH_OK);
    assert_int_equal(mesh_send_after(node, 1, &pids[1], numbered(0, LARGE), NULL), MESH_EBUSY);
    assert_int_equal(mesh_send_after(node, 1, &pids[1], numbered(0, 0), NULL), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_send_after(node, 1, &pids[1], numbered(1, LARGE), NULL), MESH_OK);
}

/* The payload fills only half of its buffer, but the whole buffer must count against the limit. */
TEST(a_payload_counts_with_the_spare_bytes_of_its_block)
{
    enum { RESERVED = 8000 };
    LOCAL_BUF(buf);
    assert_int_equal(mesh_buf_reserve(&buf, RESERVED), MESH_OK);
    buf.len = buf.cap / 2 + 1;
    struct block *block = block_take_from(&buf);
    struct message m = {.body = {block->bytes, block->len, block}};
    backlog_charge_payload(&node->runtime, &m);
    assert_in_range(node->runtime.backlog.bytes, RESERVED, malloc_usable_size(block));
    backlog_refund(&node->runtime, m.charged_bytes);
    block_release(block);
}

TEST(many_mailboxes_together_are_bounded)
{
    int sent = 0;
    while (mesh_send(node, &pids[sent % RECEIVERS], numbered(sent, MESSAGE_INLINE)) == MESH_OK)
        sent++;
    assert_true(sent >= RECEIVERS * BACKLOG_SHORT && sent <= BOUND_BYTES / (int)sizeof(struct message));
    assert_int_equal(times_reached(node, "queued_bytes"), 1);
    assert_int_equal(times_reached(node, "max_mailbox"), 0);
    mesh_test_settle();
    /* Messages in the worker's cache also count against the limit. */
    for (int i = sent; i < 2 * sent - 4 * MESSAGE_BATCH; i++)
        assert_int_equal(mesh_send(node, &pids[i % RECEIVERS], numbered(i, MESSAGE_INLINE)), MESH_OK);
}

TEST(packed_messages_are_bounded_by_their_bytes)
{
    enum { PADDING = 40 };
    int sent = 0;
    while (mesh_send(node, &pids[sent % RECEIVERS], numbered(sent, PADDING)) == MESH_OK)
        sent++;
    assert_true(sent > BOUND_BYTES / (int)sizeof(struct message) && sent < BOUND_BYTES / PADDING);
    assert_int_equal(times_reached(node, "queued_bytes"), 1);
    assert_int_equal(times_reached(node, "max_mailbox"), 0);
    mesh_test_settle();
    assert_int_equal(heard, sent);
}

TEST(timers_join_a_full_mailbox_in_their_place)
{
    for (int i = 0; i < MAILBOX; i++)
        assert_int_equal(mesh_send(node, &pids[0], numbered(i, 0)), MESH_OK);
    assert_int_equal(mesh_send(node, &pids[0], numbered(MAILBOX, 0)), MESH_EBUSY);
    assert_int_equal(times_reached(node, "max_mailbox"), 1);
    for (int i = MAILBOX; i < 3 * MAILBOX; i++)
        assert_int_equal(mesh_send_after(node, 0, &pids[0], numbered(i, 0), NULL), MESH_OK);
    mesh_test_advance(5);
    assert_int_equal(heard, 3 * MAILBOX);
    assert_int_equal(stats_of(node).dropped, 0);
    assert_int_equal(mesh_send(node, &pids[0], numbered(3 * MAILBOX, 0)), MESH_OK);
    record_recovery("max_mailbox");
}

TEST(timers_for_a_stuck_process_leave_half_of_the_limit_to_others)
{
    enum { MAX = 1000 };
    int set = 0;
    node->runtime.backlog.max_timers = MAX;
    assert_int_equal(mesh_sendf(node, &pids[0], ":stall"), MESH_OK);
    for (; set < MAX && mesh_send_after(node, 0, &pids[0], numbered(set, 0), NULL) == MESH_OK; set++)
        mesh_test_settle();
    assert_int_equal(set, MAILBOX + MAX / 2);
    assert_int_equal(times_reached(node, "timers"), 1);
    assert_int_equal(mesh_send_after(node, 0, &pids[1], numbered(0, 0), NULL), MESH_OK);
    mesh_test_advance(STALL_MS);
    assert_int_equal(heard, set + 1);
    assert_int_equal(backlog_late_timers(&node->runtime), 0);
}

TEST(timers_are_limited_and_go_with_their_process)
{
    enum { MAX = 3000, HOUR_MS = 3600000 };
    mesh_timer kept, orphan;
    node->runtime.backlog.max_timers = MAX;
    assert_int_equal(mesh_send_after(node, HOUR_MS, &pids[1], numbered(0, 0), &kept), MESH_OK);
    for (int i = 1; i < MAX + TIMERS_PER_PROCESS * (RECEIVERS + 1); i++)
        assert_int_equal(mesh_send_after(node, HOUR_MS + (uint64_t)i, &pids[0], numbered(i, 0), &orphan), MESH_OK);
    assert_int_equal(mesh_send_after(node, HOUR_MS, &pids[0], numbered(0, 0), NULL), MESH_ELIMIT);
    assert_int_equal(times_reached(node, "timers"), 1);
    assert_false(backlog_is_exhausted(&node->runtime, NULL));

    mesh_test_call(node, "test", "Receiver", "0", ":stop");
    timers_drop_orphans(&node->runtime);
    assert_int_equal(timers_count(&node->runtime), 1);
    assert_int_equal(mesh_cancel_timer(node, orphan), MESH_ENOPROCESS);
    assert_int_equal(mesh_cancel_timer(node, kept), MESH_OK);
    assert_int_equal(mesh_send_after(node, 5, &pids[1], numbered(0, 0), NULL), MESH_OK);
    mesh_test_advance(5);
    assert_int_equal(heard, 1);
    record_recovery("timers");
}
