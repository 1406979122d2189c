/* Tests of a TCP reset at any byte of a handshake between C nodes: no dial fails, no link ends, and no message is lost.
 * By default they try the bytes around the ends of the handshake's messages, and with LONG_TESTS every byte. */
#include <poll.h>
#include <unistd.h>

#include "support/check.h"
#include "support/net/link.h"
#include "support/net/party.h"
#include "support/rounds.h"
#include "unit/net/distribution/relay.h"

/* The byte offsets at which the messages of a handshake end, given the names below. A handshake that resumes a link has
 * 10 bytes more, for "alive" and "true". */
enum { NAME_END = 28, STATUS_END = 33, CHALLENGE_END = 65, REPLY_END = 88, LINK_REQUEST_END = 107, ACK_END = 126 };
enum { RESUME_EXTRA = 10, BYTES_MAX = ACK_END + RESUME_EXTRA + 40, BURST = 3 };

static const char lesser[] = "a@127.0.0.1", greater[] = "b@127.0.0.1"; /* The greater name wins simultaneous dials. */

static struct relay relay;
static struct party dialler, listener;
static int64_t sent; /* The number of messages that each node has sent. */

static void start(const char *dialler_name, uint32_t silence_ms)
{
    struct net_options o = {.no_epmd = true, .listen = "127.0.0.1", .probe_ms = silence_ms, .ticktime_ms = silence_ms};
    relay_start(&relay);
    o.dial_port = relay.ports[RELAY_FORTH];
    party_start(&dialler, dialler_name, &o);
    o.dial_port = relay.ports[RELAY_BACK];
    party_start(&listener, dialler_name == lesser ? greater : lesser, &o);
    relay_route(&relay, RELAY_FORTH, net_port(listener.net));
    relay_route(&relay, RELAY_BACK, net_port(dialler.net));
    sent = 0;
}

static void stop(void)
{
    party_stop(&dialler);
    party_stop(&listener);
    relay_stop(&relay);
}

/* Sends as soon as the link is up on the sender's side, which may be the only side. */
static void send_burst(struct party *from, const struct party *to)
{
    party_await(from, &from->ups, 1);
    struct net_link *link = party_link(from, to->name);
    for (int64_t i = 1; i <= BURST; i++)
        assert_int_equal(party_send(from, link, 0, sent + i, PARTY_TIMEOUT_MS), MESH_OK);
    net_link_release(link);
}

static void exchange(void)
{
    send_burst(&listener, &dialler);
    send_burst(&dialler, &listener);
    sent += BURST;
    party_await_messages(&dialler, (uint64_t)sent);
    party_await_messages(&listener, (uint64_t)sent);
}

static void expect_one_link(struct party *p)
{
    assert_int_equal(party_count(p, &p->failures), 0);
    assert_int_equal(party_count(p, &p->downs), 0);
    assert_int_equal(party_count(p, &p->ups), 1);
}

/* Exchanges messages until the reset has happened, and once more. */
static void survive(void)
{
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    do {
        assert_true(party_now_ms() < until_ms);
        exchange();
    } while (relay_is_armed(&relay));
    exchange();
    expect_one_link(&dialler);
    expect_one_link(&listener);
    stop();
    assert_int_equal(dialler.messages + listener.messages, 2 * sent);
    assert_int_equal(dialler.disorder + listener.disorder, 0);
}

static bool is_tried(size_t bytes, size_t extra)
{
    static const size_t ends[] = {STATUS_END,  CHALLENGE_END, REPLY_END,  LINK_REQUEST_END,
                                  ACK_END - 1, ACK_END,       ACK_END + 5};
    bool tried = rounds_of(false, true) || bytes == 0 || bytes == NAME_END;
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++)
        tried |= bytes == ends[i] + extra;
    return tried;
}

/* ---- the first handshake ----------------------------------------------------------------------------------------- */

static void reset_first(const char *dialler_name, const struct relay_fault *fault, bool both_dial)
{
    start(dialler_name, PARTY_TIMEOUT_MS);
    relay_arm(&relay, fault);
    assert_int_equal(net_dial(dialler.net, listener.name), MESH_OK);
    if (both_dial)
        assert_int_equal(net_dial(listener.net, dialler.name), MESH_OK);
    survive();
}

TEST(a_first_handshake_survives_a_reset)
{
    for (size_t bytes = 0; bytes < BYTES_MAX; bytes++) {
        if (!is_tried(bytes, 0))
            continue;
        reset_first(lesser, &(struct relay_fault){.after_bytes = bytes}, false);
        reset_first(greater, &(struct relay_fault){.after_bytes = bytes}, false);
    }
}

TEST(simultaneous_dials_survive_a_reset)
{
    for (size_t bytes = 0; bytes < BYTES_MAX; bytes++)
        if (is_tried(bytes, NAME_END))
            reset_first(lesser, &(struct relay_fault){.after_bytes = bytes}, true);
}

TEST(a_dial_that_yields_to_a_failing_one_is_repeated)
{
    enum { NOK_BYTES = 6 };
    uint16_t closed_port;
    start(lesser, PARTY_TIMEOUT_MS);
    relay_route(&relay, RELAY_BACK, 0);
    relay_arm(&relay, &(struct relay_fault){.after_bytes = NAME_END + NOK_BYTES});
    assert_int_equal(net_dial(listener.net, dialler.name), MESH_OK);
    assert_int_equal(net_dial(dialler.net, listener.name), MESH_OK);
    for (const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS; relay_is_armed(&relay); poll(NULL, 0, 1))
        assert_true(party_now_ms() < until_ms);
    close(link_listen(&closed_port));
    relay_route(&relay, RELAY_BACK, closed_port);
    exchange();
    expect_one_link(&dialler);
    stop();
}

/* After the reset, only the listener has the link. The next dial of either side has to complete it. */
TEST(a_link_that_is_up_on_one_side_is_completed)
{
    reset_first(greater, &(struct relay_fault){.after_bytes = ACK_END - 1, .stalls[RELAY_BACK] = true}, false);
    reset_first(lesser, &(struct relay_fault){.after_bytes = ACK_END - 1, .stalls[RELAY_FORTH] = true}, false);
}

/* ---- the handshake that resumes a link --------------------------------------------------------------------------- */

/* Resets the handshake that resumes a link. Dials in the direction `closed` get no answer, unless it is RELAY_WAYS. */
static void reset_resuming(const char *dialler_name, enum relay_way closed, struct relay_fault fault,
                           uint32_t silence_ms)
{
    start(dialler_name, silence_ms);
    party_connect(&dialler, &listener);
    exchange();
    if (closed != RELAY_WAYS)
        relay_route(&relay, closed, 0);
    fault.resets_present_first = true;
    relay_arm(&relay, &fault);
    survive();
}

TEST(a_resuming_handshake_survives_a_reset)
{
    for (size_t bytes = 0; bytes < BYTES_MAX; bytes++) {
        const struct relay_fault fault = {.after_bytes = bytes};
        if (!is_tried(bytes, RESUME_EXTRA))
            continue;
        reset_resuming(greater, RELAY_BACK, fault, PARTY_TIMEOUT_MS);
        reset_resuming(lesser, RELAY_FORTH, fault, PARTY_TIMEOUT_MS);
        reset_resuming(lesser, RELAY_WAYS, fault, PARTY_TIMEOUT_MS);
    }
}

/* The stalled dial has precedence over the peer's dials, so it must end before the link is silent for too long. */
TEST(a_reset_that_the_dialler_misses_is_survived)
{
    enum { SILENCE_MS = 5000 }; /* This is less than the timeout of a handshake. */
    reset_resuming(greater, RELAY_BACK, (struct relay_fault){.after_bytes = NAME_END, .spares_dialler = true},
                   SILENCE_MS);
}

/* ---- false signs of a peer's end --------------------------------------------------------------------------------- */

/* A listener guesses the dialler's address from the connection. Behind NAT, or on loopback, another node may be
 * there. */
TEST(another_node_at_a_guessed_address_ends_no_link)
{
    static struct party other;
    struct net_stats stats = {0};
    start(greater, PARTY_TIMEOUT_MS);
    party_start(&other, "c@127.0.0.1", &(struct net_options){.no_epmd = true, .listen = "127.0.0.1"});
    relay_route(&relay, RELAY_BACK, net_port(other.net));
    party_connect(&dialler, &listener);
    relay_route(&relay, RELAY_FORTH, 0);
    relay_arm(&relay, &(struct relay_fault){.after_bytes = BYTES_MAX, .resets_present_first = true});
    for (const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS; stats.refusals[REFUSAL_OTHER_NAME] == 0;) {
        assert_true(party_now_ms() < until_ms);
        poll(NULL, 0, 1);
        net_read_stats(listener.net, &stats);
    }
    relay_route(&relay, RELAY_FORTH, net_port(listener.net));
    survive();
    party_stop(&other);
}

/* A relay refuses connections while it restarts, which does not prove that the node behind it is down. */
TEST(a_refusal_by_a_relay_ends_no_link)
{
    start(greater, 2000);
    party_connect(&dialler, &listener);
    exchange();
    relay_stop(&relay);
    party_await(&dialler, &dialler.downs, 1);
    party_await(&listener, &listener.downs, 1);
    assert_int_equal(party_reason(&dialler).why, NET_SILENT);
    assert_int_equal(party_reason(&listener).why, NET_SILENT);
    party_stop(&dialler);
    party_stop(&listener);
}

/* A program built on OTP's ei library writes only to answer ticks, so a node sends every tick, even after other output.
 * The node's first acknowledgement does not count as a tick. */
TEST(a_sending_node_skips_no_tick)
{
    enum { SILENCE_MS = 2000 };
    start(greater, SILENCE_MS);
    party_connect(&dialler, &listener);
    for (const uint64_t until_ms = party_now_ms() + 10 * (uint64_t)SILENCE_MS; relay_acknowledgements(&relay) < 2;) {
        assert_true(party_now_ms() < until_ms);
        send_burst(&dialler, &listener);
        sent += BURST;
        poll(NULL, 0, 20);
    }
    stop();
}
