/* Tests that the casts of a process stay in order when that process moves. The sender is "c1". It moves from the node
 * `from` to the node `to`, where its restore casts once more. */
#include "simulated/kit/room/sink.h"

#include <mesh/actor.h>
#include <mesh/groups.h>

#include "support/kit/throttle.h"
#include "support/logged.h"

enum { MAILBOX = 1000, HOLD_MS = 500, BURST = 900, MINUTE_MS = 60000 };

#define GIVING_UP "WARN wait for a peer's casts timed out; messages may be out of order*"

static mesh_node *from, *to, *b;

static int cast_once_more(mesh_process *self, void *state, mesh_term snapshot)
{
    struct sender *s = &sink.senders[0];
    (void)state, (void)snapshot;
    if (mesh_process_node(self) == to && s->sent == s->count && memcmp(mesh_id(self).data, "c1", 2) == 0)
        OK(mesh_castf(to, &s->to, "~u", SINK_STRIDE + s->sent++));
    return MESH_OK;
}

static void begin_nodes(uint32_t max_processes_of_b)
{
    sink.module.restore = cast_once_more;
    sink.module.awake = true;
    from = sink_node("a@h", "c");
    to = sink_node("n@h", NULL);
    sink.options.max_processes = max_processes_of_b;
    b = sink_node("b@h", NULL);
}

/* Begins the sender's move. The sender is busy when its node begins to drain, and casts afterwards. */
static void begin_move(void)
{
    sink_fill(from, "c1", HOLD_MS, 0);
    sink_cast(from, "c1", "{:run, 0}");
    sink_serve(to, "c");
    (void)mesh_drain(from, MESH_NO_WAIT);
}

static void expect_order(const struct sender *s)
{
    mesh_test_advance(SINK_SETTLE_MS);
    OK(s->rc);
    assert_int_equal(s->sent, s->count + 1);
    for (uint32_t i = 0; i < s->sent; i++)
        assert_int_equal(sink.records[i], SINK_STRIDE + i);
    assert_int_equal(sink.count, s->sent);
    assert_int_equal(logged_count(GIVING_UP), 0);
}

static void cast_across_move(const struct sender *s)
{
    begin_move();
    expect_order(s);
}

/* Fills the node b with processes for `ms`, so that casts to "b1" wait there until it can start. b must have a limit of
 * two processes. */
static void occupy_b(uint32_t ms)
{
    sink_fill(b, "b2", ms, 0);
    sink_cast(b, "b2", ":stop");
}

TEST(casts_on_a_slow_link_stay_ahead)
{
    static const uint32_t delays_ms[] = {0, 1, 200};
    for (size_t i = 0; i < sizeof delays_ms / sizeof *delays_ms; i++) {
        sink_begin(i, MAILBOX);
        begin_nodes(0);
        mesh_test_delay(from, b, delays_ms[i]);
        cast_across_move(sender_add(from, "b1", 1));
    }
}

/* The receiver is on a third node, or on the one that the sender moves to. */
TEST(casts_on_a_crowded_link_stay_ahead)
{
    enum { LINK_BYTES_PER_S = 100000000, CAST_BYTES = 1000 };
    for (int is_on_next = 0; is_on_next <= 1; is_on_next++) {
        sink_begin(1, MAILBOX);
        throttle_links(LINK_BYTES_PER_S, 0);
        begin_nodes(0);
        struct sender *s = sender_add(from, "b1", BURST);
        s->to.capability = is_on_next ? "n" : "b";
        s->bytes = CAST_BYTES;
        cast_across_move(s);
    }
}

/* The receiver gets room to start at about the time when the last cast arrives. */
TEST(casts_that_wait_for_a_place_stay_ahead)
{
    for (uint32_t ms = 0; ms < 24; ms += 2) {
        sink_begin(ms, MAILBOX);
        begin_nodes(2);
        mesh_test_delay(to, b, 100);
        occupy_b(HOLD_MS + 90 + ms);
        cast_across_move(sender_add(from, "b1", 3));
    }
}

/* The receiver moves too, and is still busy at the old node when the sender has left. */
TEST(casts_that_wait_for_a_moving_receiver_stay_ahead)
{
    for (uint32_t ms = 0; ms < 24; ms += 2) {
        sink_begin(ms, MAILBOX);
        begin_nodes(0);
        mesh_test_delay(from, to, 5);
        mesh_test_delay(to, from, 5);
        sink_fill(from, "c2", ms < 22 ? HOLD_MS + ms : 2 * HOLD_MS, 0);
        cast_across_move(sender_add(from, "c2", 3));
    }
}

/* The old node's list of undelivered casts ends with its link, so the receiver's node must keep the order by itself. */
TEST(casts_stay_ahead_when_the_old_node_stops)
{
    for (uint32_t ms = 0; ms < 200; ms += 10) {
        sink_begin(ms, MAILBOX);
        begin_nodes(2);
        mesh_test_delay(from, b, 50);
        occupy_b(2 * HOLD_MS + ms);
        const struct sender *s = sender_add(from, "b1", 3);
        begin_move();
        mesh_test_advance(UINT64_C(2) * HOLD_MS + 50);
        OK(mesh_node_stop(from));
        expect_order(s);
    }
}

/* The receiver's node takes over the casts of the stopped node, and then gives up their shard. */
TEST(casts_stay_ahead_when_the_old_node_stops_and_the_receiver_moves)
{
    enum { LINK_BYTES_PER_S = 10000000, CAST_BYTES = 100000 };
    for (uint32_t delay_ms = 0; delay_ms <= 10; delay_ms += 5) {
        sink_begin(delay_ms, MAILBOX);
        throttle_links(LINK_BYTES_PER_S, 0);
        begin_nodes(2);
        sink.options.max_processes = 0;
        mesh_node *next = sink_node("d@h", NULL);
        mesh_test_delay(to, next, delay_ms);
        occupy_b(6 * HOLD_MS);
        struct sender *s = sender_add(from, "b1", 3);
        s->bytes = CAST_BYTES;
        begin_move();
        mesh_test_advance(UINT64_C(2) * HOLD_MS);
        OK(mesh_node_stop(from));
        sink_serve(next, "b");
        mesh_test_advance(HOLD_MS);
        (void)mesh_drain(b, MESH_NO_WAIT);
        expect_order(s);
    }
}

/* The casts wait for "c2", which stays busy at the old node. A message starts the sender on its new node before "c2"
 * has moved. */
TEST(a_call_waits_behind_the_casts_and_others_do_not_wait)
{
    sink_begin(1, MAILBOX);
    begin_nodes(0);
    sink_fill(from, "c2", 4 * HOLD_MS, 0);
    (void)sender_add(from, "c2", 3);
    begin_move();
    mesh_test_advance(UINT64_C(2) * HOLD_MS);
    sink_cast(to, "c1", ":listen");
    mesh_test_settle();
    const uint64_t began_ms = mesh_test_now_ms();
    assert_string_equal(mesh_test_call(to, "c", "Sink", "c3", "1"), ":ok");
    assert_string_equal(mesh_test_call(to, "c", "Roomy", "c2", "2"), ":ok");
    assert_int_equal(mesh_test_now_ms(), began_ms);
    assert_string_equal(mesh_test_call(to, "c", "Sink", "c2", "3"), ":ok");
    const uint32_t expected[] = {1, 2, SINK_STRIDE, SINK_STRIDE + 1, SINK_STRIDE + 2, SINK_STRIDE + 3, 3};
    assert_int_equal(sink.count, sizeof expected / sizeof *expected);
    assert_memory_equal(sink.records, expected, sizeof expected);
}

/* Moves the sender while its casts wait on b for room to start their receiver. That room becomes free after `ms`. */
static void leave_casts_behind(uint32_t ms)
{
    sink_begin(1, MAILBOX);
    begin_nodes(2);
    occupy_b(ms);
    (void)sender_add(from, "b1", 3);
    begin_move();
    mesh_test_advance(UINT64_C(2) * HOLD_MS);
}

TEST(the_wait_for_earlier_casts_ends_after_a_minute)
{
    leave_casts_behind(MINUTE_MS + SINK_SETTLE_MS);
    mesh_test_advance(MINUTE_MS - 2 * HOLD_MS);
    assert_int_equal(logged_count(GIVING_UP), 0);
    mesh_test_advance(UINT64_C(2) * SINK_SETTLE_MS);
    assert_logged("WARN wait for a peer's casts timed out; messages may be out of order peer=a@h");
    assert_int_equal(sink.count, 4);
}

/* The old node's next cast is parked as soon as the earlier ones are delivered, so that node always has an undelivered
 * cast. */
TEST(no_call_waits_for_casts_that_were_sent_after_the_move)
{
    leave_casts_behind(4 * HOLD_MS);
    sink_cast(from, "b1", ":stop");
    for (uint32_t ms = 0; sink.count == 0 && ms < SINK_SETTLE_MS; ms++)
        mesh_test_advance(1);
    occupy_b(SINK_SETTLE_MS * 2);
    sink_cast(from, "b1", "7");
    mesh_test_advance(HOLD_MS);
    const mesh_request request = sink_at("b1");
    const uint64_t began_ms = mesh_test_now_ms();
    mesh_result result;
    assert_int_equal(mesh_call(b, &request, &result), MESH_ELIMIT);
    mesh_result_release(&result);
    assert_int_equal(mesh_test_now_ms(), began_ms);
}

TEST(a_stop_of_the_new_node_sends_its_waiting_casts)
{
    leave_casts_behind(MINUTE_MS - SINK_SETTLE_MS);
    OK(mesh_node_stop(to));
    assert_int_equal(logged_count(GIVING_UP), 1);
    mesh_test_advance(MINUTE_MS);
    sink_expect_senders();
    assert_int_equal(sink.count, 4);
}

/* ---- Other messages, which are on a slow link when their sender moves ---- */

static enum way { TO_PID, TO_TOPIC, TO_GROUP, BY_ASYNC_CALL, WAYS } way;
static uint32_t told;

static void ignore_reply(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
}

static int tell(mesh_node *node)
{
    const mesh_term number = told++ == 0 ? mesh_constant("1") : mesh_constant("2");
    mesh_request request = sink_at("b1");
    request.payload = number;
    if (way == TO_PID)
        return mesh_send(node, &sink.pid, number);
    if (way == TO_TOPIC)
        return mesh_publish(node, mesh_str("topic"), number);
    if (way == TO_GROUP)
        return mesh_group_send(node, NULL, mesh_constant(":group"), number);
    return mesh_call_async(node, &request, ignore_reply, NULL);
}

static int join_or_tell(mesh_process *self, void *state, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    if (mesh_match(message, "{:sleep, _}") == MESH_OK)
        return sink.module.handle_info(self, state, message);
    return node == b ? mesh_group_join(self, NULL, mesh_constant(":group")) : tell(node);
}

static int tell_once_more(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)state, (void)snapshot;
    return tell(mesh_process_node(self));
}

TEST(other_messages_on_a_slow_link_stay_ahead)
{
    for (way = 0; way < WAYS; way++) {
        size_t members;
        sink_begin(1, MAILBOX);
        told = 0;
        sink.module.handle_cast = join_or_tell;
        sink.module.restore = tell_once_more;
        sink.module.awake = true;
        from = sink_node("a@h", "c");
        to = sink_node("n@h", NULL);
        b = sink_node("b@h", NULL);
        assert_string_equal(mesh_test_call(b, "b", "Sink", "b1", ":listen"), ":ok");
        sink_cast(b, "b1", ":join");
        for (int is_new = 0; is_new <= 1; is_new++) {
            OK(mesh_publish(is_new ? to : from, mesh_str("other"), mesh_constant("0")));
            OK(mesh_group_members(is_new ? to : from, NULL, mesh_constant(":group"), NULL, 0, &members));
        }
        mesh_test_advance(SINK_SETTLE_MS);
        mesh_test_delay(from, b, 200);
        begin_move();
        mesh_test_advance(SINK_SETTLE_MS);
        sink_expect_numbers(2);
    }
}

/* ---- Typed actors that cast to each other, while they move between two nodes in both directions ---- */

enum { TALKERS = 6, ROUNDS = 4 };

struct talker {
    int spoken;
};
MESH_FIELDS(talker, spoken);
MESH_METHODS(talker, "Talker", (void, talk, (mesh_process *, int)), (void, hear, (mesh_process *, int, int)));

static int heard[TALKERS][TALKERS], disorders;

static mesh_request talker_at(int index)
{
    return (mesh_request){.capability = index % 2 == 0 ? "x" : "y", .module = "Talker", .id = {&"012345"[index], 1}};
}

static int index_of(const mesh_process *self)
{
    return *(const char *)mesh_id(self).data - '0';
}

int talker_talk(struct talker *t, mesh_process *self, int busy_ms)
{
    mesh_node *node = mesh_process_node(self);
    const mesh_request mute = {.capability = "b", .module = "Mute", .id = {"m", 1}, .timeout_ms = (uint32_t)busy_ms};
    mesh_result result = {0};
    if (busy_ms > 0)
        assert_int_equal(mesh_call(node, &mute, &result), MESH_ETIMEOUT);
    mesh_result_release(&result);
    t->spoken++;
    for (int i = 0; i < TALKERS; i++) {
        const mesh_request other = talker_at(i);
        OK(mesh_castf(node, &other, mesh_message(talker_hear, index_of(self), t->spoken)));
    }
    return MESH_OK;
}

int talker_hear(struct talker *t, mesh_process *self, int speaker, int number)
{
    (void)t;
    disorders += number != ++heard[index_of(self)][speaker];
    return MESH_OK;
}

MESH_ACTOR(talker, .durable = false);

static void make_all_talk(uint32_t busy_ms)
{
    for (int i = 0; i < TALKERS; i++) {
        const mesh_request talker = talker_at(i);
        const int ms = (int)busy_ms * (i + 1);
        OK(mesh_castf(b, &talker, mesh_message(talker_talk, ms)));
    }
}

static int unregister(mesh_node *node, void *capability)
{
    return mesh_unregister_capabilities(node, (const char *[]){capability}, 1);
}

static void move_capability(const char *capability, mesh_node *old, mesh_node *new)
{
    sink_serve(new, capability);
    mesh_test_settle();
    OK(mesh_spawn(old, unregister, (void *)capability, NULL));
}

/* In half of the runs, some of the actors move on to a third node while others are still busy at the first. */
TEST(typed_actors_that_cast_to_each_other_keep_their_order)
{
    for (uint32_t seed = 1; seed <= 24; seed++) {
        sink_begin(seed, MAILBOX);
        memset(heard, 0, sizeof heard);
        disorders = 0;
        begin_nodes(0);
        OK(mesh_register_module(from, &talker_module));
        OK(mesh_register_module(to, &talker_module));
        OK(mesh_register_module(b, &talker_module));
        sink_serve(from, "x");
        sink_serve(to, "y");
        mesh_test_advance(SINK_SETTLE_MS);
        mesh_test_delay(from, to, seed % 4 * 3);
        mesh_test_delay(to, from, seed % 3 * 5);
        make_all_talk(100);
        mesh_test_settle();
        move_capability("x", from, to);
        move_capability("y", to, from);
        for (int round = 1; round < ROUNDS; round++) {
            mesh_test_advance(150);
            make_all_talk(0);
            if (round == 1 && seed > 12)
                move_capability("x", to, b);
        }
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(disorders, 0);
        for (int i = 0; i < TALKERS * TALKERS; i++)
            assert_int_equal(heard[i / TALKERS][i % TALKERS], ROUNDS);
        assert_int_equal(logged_count(GIVING_UP), 0);
    }
}

/* The node b withdraws its capability while casts from the node `from` wait there for their receiver to start, or are
 * still in transit to it. */
static void cast_across_withdrawal(uint32_t delay_ms)
{
    sink_begin(1, MAILBOX);
    begin_nodes(2);
    mesh_test_advance(SINK_SETTLE_MS);
    mesh_test_delay(from, b, delay_ms);
    occupy_b(HOLD_MS);
    sink_cast(from, "b1", "1");
    sink_cast(from, "b1", "2");
    mesh_test_settle();
    OK(mesh_spawn(b, unregister, "b", NULL));
    mesh_test_advance(UINT64_C(2) * HOLD_MS);
    assert_int_equal(sink.count, 0);
}

TEST(accepted_casts_outlast_a_gap_between_a_withdrawal_and_a_registration)
{
    for (uint32_t delay_ms = 0; delay_ms <= 100; delay_ms += 100) {
        cast_across_withdrawal(delay_ms);
        const mesh_request b1 = sink_at("b1");
        assert_int_equal(mesh_castf(from, &b1, "9"), MESH_ENOCAPABILITY);
        sink_serve(to, "b");
        mesh_test_settle();
        sink_cast(from, "b1", "3");
        mesh_test_advance(SINK_SETTLE_MS);
        assert_int_equal(sink.count, 3);
        sink_expect_numbers(3);
    }
}

TEST(such_casts_are_dropped_if_no_node_registers)
{
    cast_across_withdrawal(0);
    mesh_test_advance(SINK_SETTLE_MS);
    assert_int_equal(sink_discarded_casts(from) + sink_discarded_casts(b), 2);
}

TEST(such_casts_do_not_delay_a_stop)
{
    for (int i = 0; i < 4; i++) {
        cast_across_withdrawal(i < 2 ? 0 : 10);
        const uint64_t began_ms = mesh_test_now_ms();
        (void)mesh_node_stop(i % 2 == 0 ? b : from);
        (void)mesh_node_stop(i % 2 == 0 ? from : b);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, HOLD_MS);
    }
}

int main(void)
{
    return cases_run(NULL, sink_end);
}
