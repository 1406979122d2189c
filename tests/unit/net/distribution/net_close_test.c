/* Tests of closing links when a node stops, with and without TLS and resumption: all output arrives, or is reported. */
#include <sched.h>

#include "base/util/clock.h"
#include "support/check.h"
#include "support/cut.h"
#include "support/net/certificates.h"
#include "support/net/party.h"

enum { LARGE = 8, LARGE_BYTES = 1000000, SMALL = 100 };
enum { REPLIES = 1500, REPLY_BYTES = 8000 };
enum { TLS = 1, HIDDEN = 2, KINDS = 4 };

static struct party a, b; /* Node a is the one that stops. */
static struct net_link *to_b;

/* Connects a and b, and freezes b while it handles its first message. The link's silence timeouts are never reached. */
static void begin(int kind)
{
    struct net_options options = {.no_epmd = true, .listen = "127.0.0.1", .hidden = (kind & HIDDEN) != 0};
    options.ticktime_ms = options.probe_ms = 10 * PARTY_TIMEOUT_MS;
    if (kind & TLS)
        certificates_use(&options, "one", "ca");
    party_start(&a, "a@127.0.0.1", &options);
    options.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &options);
    party_connect(&b, &a);
    to_b = party_link(&a, b.name);
    party_set_frozen(&b, true);
    assert_int_equal(party_send(&a, to_b, 0, 1, 0), MESH_OK);
    party_await_messages(&b, 1);
}

static void end(void)
{
    party_set_frozen(&b, false);
    net_link_release(to_b);
    party_stop(&a);
    party_stop(&b);
}

static void send_backlog(void)
{
    struct block *large = party_binary(LARGE_BYTES);
    for (int i = 0; i < LARGE; i++)
        assert_int_equal(party_send_bytes(&a, to_b, i % 2, large, 0), MESH_OK);
    for (int i = 1; i <= SMALL; i++)
        assert_int_equal(party_send(&a, to_b, 1, i, 0), MESH_OK);
    block_release(large);
}

static void await_taken(void)
{
    for (const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS; net_count_untaken(to_b, false) > 0; sched_yield())
        assert_true(party_now_ms() < until_ms);
}

static void *stop_patiently(void *party)
{
    (void)net_stop(((struct party *)party)->net, clock_now_ns() + PARTY_TIMEOUT_MS * UINT64_C(1000000));
    return NULL;
}

/* Stops a on a new thread, and returns once the link accepts no more messages. The probe is too large to be sent. */
static pthread_t begin_stop(void)
{
    const struct outbox_message probe = {.message = {"", SIZE_MAX / 2}};
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, stop_patiently, &a), 0);
    for (; net_send(to_b, &probe, 0) != MESH_ESTOPPED; sched_yield())
        assert_true(party_now_ms() < until_ms);
    return thread;
}

static void assert_backlog_arrives(int kind, bool cut)
{
    begin(kind);
    send_backlog();
    const pthread_t thread = begin_stop();
    net_disconnect(to_b); /* A node does this too when the link refuses one of its replies. */
    if (cut)
        cut_connections(0);
    party_set_frozen(&b, false);
    pthread_join(thread, NULL);
    party_await(&b, &b.downs, 1);
    end();
    assert_int_equal(b.messages, 1 + LARGE + SMALL);
    assert_int_equal(b.disorder, 0);
    assert_int_equal(a.reason.untaken, 0);
}

TEST(a_stop_delivers_the_backlog)
{
    for (int kind = 0; kind < KINDS; kind++)
        assert_backlog_arrives(kind, false);
}

TEST(a_closing_link_resumes)
{
    assert_backlog_arrives(0, true);
    assert_backlog_arrives(TLS, true);
}

TEST(the_deadline_reports_the_rest)
{
    for (int kind = 0; kind < KINDS; kind++) {
        begin(kind);
        send_backlog();
        assert_int_equal(net_stop(a.net, 0), MESH_OK);
        end();
        assert_in_range(a.reason.untaken, LARGE_BYTES, (LARGE + 1) * LARGE_BYTES);
    }
}

TEST(housekeeping_for_a_frozen_peer_is_no_loss)
{
    struct block *large = party_binary((size_t)LARGE * LARGE_BYTES);
    const struct outbox_message m = {mesh_str("c"), {large->bytes, large->len}, large, .housekeeping = true};
    for (int kind = 0; kind < KINDS; kind++) {
        begin(kind);
        assert_int_equal(net_send(to_b, &m, 0), MESH_OK);
        (void)net_count_untaken(to_b, true);
        await_taken();
        assert_int_equal(net_stop(a.net, 0), MESH_OK);
        end();
        assert_int_equal(a.reason.untaken, 0);
    }
    block_release(large);
}

/* Sends more messages than the sockets can hold, and stops a. All are marked as awaited, except the one with the index
 * `one_way`. Returns the amount that the link reports as lost. */
static uint64_t lose_replies(int one_way, bool fails)
{

    static const uint8_t zeros[REPLY_BYTES];
    begin(HIDDEN);
    (void)net_count_untaken(to_b, true);
    await_taken();
    for (int i = 0; i < REPLIES; i++) {
        const struct outbox_message m = {
            mesh_str("c"), {zeros, sizeof zeros}, .rank = SEND_FORCED, .awaited = i != one_way};
        assert_int_equal(net_send(to_b, &m, 0), MESH_OK);
    }
    if (fails) {
        net_abort(to_b);
        party_await(&a, &a.downs, 1);
    }
    assert_int_equal(net_stop(a.net, 0), MESH_OK);
    end();
    return a.reason.untaken;
}

TEST(awaited_messages_are_no_loss_if_the_link_fails)
{
    assert_int_equal(lose_replies(-1, true), 0);
    assert_true(lose_replies(-1, false) > 0);
    assert_true(lose_replies(REPLIES - 1, true) > 0);
}

TEST(only_marked_messages_are_counted)
{
    begin(TLS);
    (void)net_count_untaken(to_b, true);
    send_backlog();
    await_taken();
    assert_true(net_count_untaken(to_b, true) > LARGE_BYTES);
    assert_true(net_count_untaken(to_b, false) > LARGE_BYTES);
    party_set_frozen(&b, false);
    await_taken();
    end();
}

TEST(peers_that_stop_together_report_nothing)
{
    for (int i = 0; i < 3 * KINDS; i++) {
        pthread_t thread;
        begin(i % KINDS);
        party_set_frozen(&b, false);
        assert_int_equal(pthread_create(&thread, NULL, stop_patiently, &b), 0);
        stop_patiently(&a);
        pthread_join(thread, NULL);
        end();
        assert_int_equal(a.reason.untaken + b.reason.untaken, 0);
    }
}

int main(void)
{
    certificates_begin();
    certificates_authority("ca");
    certificates_host("one", "127.0.0.1", "ca", -1, 1);
    return cases_run(NULL, NULL);
}
