/* Tests of resuming links between C nodes: repeated connection breaks, breaks under load, and a peer that is down. */
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/distribution/codec/flags.h"
#include "net/distribution/codec/link_request.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/cut.h"
#include "support/fixtures/callbacks.h"
#include "support/net/link.h"
#include "support/net/party.h"

enum { WAIT_MS = PARTY_TIMEOUT_MS };

static struct party a, b;
static struct net_options options;
static uint32_t probe_ms; /* The probe_ms option that start_both uses. */

/* Starts and connects two nodes without epmd. Node b is given the port of a. */
static void start_both(void)
{
    options = (struct net_options){.no_epmd = true, .listen = "127.0.0.1", .probe_ms = probe_ms};
    party_start(&a, "a@127.0.0.1", &options);
    options.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &options);
    party_connect(&b, &a);
}

static void stop_both(void)
{
    party_stop(&b);
    party_stop(&a);
}

/* ---- under load -------------------------------------------------------------------------------------------------- */

enum { NUMBERS = 20000, LARGE = 200, CUTS = 40, SENDERS = 2 * PARTY_SENDERS };

struct sender {
    struct party *from;
    struct net_link *link;
    int64_t number;
    int failed;
};

/* Sends a sequence of numbers. The first sender of each node also sends large messages between them. */
static void *send_all(void *arg)
{
    struct sender *s = arg;
    struct block *large = party_binary(300000);
    for (int64_t i = 1; i <= NUMBERS; i++) {
        s->failed += party_send(s->from, s->link, s->number, i, WAIT_MS) != MESH_OK;
        if (s->number == 0 && i % (NUMBERS / LARGE) == 0)
            s->failed += party_send_bytes(s->from, s->link, s->number, large, WAIT_MS) != MESH_OK;
    }
    block_release(large);
    return NULL;
}

static void send_all_despite(int (*fault)(int fd), int cuts)
{
    enum { ALL = PARTY_SENDERS * NUMBERS + LARGE };
    pthread_t threads[SENDERS];
    struct sender senders[SENDERS];
    start_both();
    for (int i = 0; i < SENDERS; i++) {
        struct party *from = i % 2 ? &a : &b;
        senders[i] = (struct sender){from, party_link(from, i % 2 ? b.name : a.name), i / 2, 0};
        assert_int_equal(pthread_create(&threads[i], NULL, send_all, &senders[i]), 0);
    }
    for (int i = 1; i <= cuts; i++) { /* The cuts are spread evenly over the transfer. */
        party_await_messages(i % 2 ? &a : &b, (uint64_t)i * ALL / (uint64_t)(cuts + 1));
        cut_each(fault, 0);
    }
    for (int i = 0; i < SENDERS; i++) {
        pthread_join(threads[i], NULL);
        net_link_release(senders[i].link);
        assert_int_equal(senders[i].failed, 0);
    }
    party_await_messages(&a, ALL);
    party_await_messages(&b, ALL);
    print_message("%u new connections for %d cuts\n", (unsigned)party_stats(&a).resumptions, cuts);
    assert_true(party_stats(&a).resumptions > 0 && party_stats(&b).resumptions > 0);
    assert_int_equal(party_count(&a, &a.downs) + party_count(&b, &b.downs), 0);
    stop_both();
    assert_int_equal(a.messages + b.messages, 2 * ALL); /* No message has arrived twice. */
    assert_int_equal(a.disorder + b.disorder, 0);
}

TEST(everything_arrives_over_broken_connections)
{
    send_all_despite(cut_reset, CUTS);
}

/* To the nodes, the stall looks like an outage that has ended while TCP is still waiting to retransmit. */
TEST(everything_arrives_over_a_stalled_connection)
{
    probe_ms = 6000;
    send_all_despite(cut_drop_input, 1);
    probe_ms = 0;
}

/* ---- the end of a link ---- */

/* A node that ends a link while its connection is broken tells the peer so when the peer redials. */
TEST(a_disconnect_during_a_break_reaches_the_peer)
{
    for (int i = 0; i < 10; i++) {
        start_both();
        struct net_link *link = party_link(i % 2 ? &a : &b, i % 2 ? b.name : a.name);
        cut_connections(0);
        const bool intended = i % 4 < 2;
        (intended ? net_disconnect : net_abort)(link);
        net_link_release(link);
        party_await(&a, &a.downs, 1);
        party_await(&b, &b.downs, 1);
        assert_int_not_equal(party_reason(i % 2 ? &b : &a).why, NET_SILENT);
        assert_int_equal(party_reason(&a).intended, intended);
        assert_int_equal(party_reason(&b).intended, intended);
        stop_both();
        assert_int_equal(a.ups + b.ups, 2);
    }
}

TEST(only_a_request_or_a_stop_is_intended)
{
    start_both();
    for (int i = 1; i <= 2; i++) {
        struct net_link *link = party_link(&a, b.name);
        (i == 1 ? net_disconnect : net_abort)(link);
        net_link_release(link);
        party_await(&a, &a.downs, i);
        party_await(&b, &b.downs, i);
        assert_int_equal(party_reason(&a).intended, i == 1);
        assert_int_equal(party_reason(&b).intended, i == 1);
        party_connect(&b, &a);
    }
    party_stop(&b);
    party_await(&a, &a.downs, 3);
    assert_true(party_reason(&a).intended);
    party_stop(&a);
}

/* Node b dials from 127.0.0.1, where another node listens on b's port. The redials race, so the test runs several
 * rounds. */
TEST(the_exit_of_a_node_at_the_source_address_ends_no_link)
{
    static struct party other;
    for (int i = 0; i < 10; i++) {
        party_start(&a, "a@127.0.0.1", &(struct net_options){.no_epmd = true, .listen = "127.0.0.1"});
        options = (struct net_options){.no_epmd = true, .listen = "127.0.0.1"};
        party_start(&other, "other@127.0.0.1", &options);
        options = (struct net_options){
            .no_epmd = true, .listen = "127.0.0.3", .port = net_port(other.net), .dial_port = net_port(a.net)};
        party_start(&b, "b@127.0.0.3", &options);
        party_connect(&b, &a);
        for (const uint64_t until_ms = party_now_ms() + WAIT_MS; party_stats(&other).accepted == 0; sched_yield())
            assert_true(party_now_ms() < until_ms);
        party_stop(&other);
        cut_connections(0);
        for (const uint64_t until_ms = party_now_ms() + WAIT_MS; party_stats(&a).resumptions == 0; sched_yield()) {
            assert_int_equal(party_count(&a, &a.downs), 0);
            assert_true(party_now_ms() < until_ms);
        }
        stop_both();
        assert_int_equal(a.ups + b.ups + other.ups, 2);
    }
}

/* ---- a raw socket as the peer ---- */

static struct handshake_config raw_config;

static bool answer_handshake(struct link *raw, uint32_t creation, uint64_t flags)
{
    raw_config = (struct handshake_config){.name = mesh_str("raw@127.0.0.1"),
                                           .cookie = mesh_str("mesh"),
                                           .flags = DIST_OFFERED | flags,
                                           .creation = creation,
                                           .outstanding = no_challenge_outstanding};
    handshake_accept(&raw->handshake, &raw_config, 0x01020304, party_now_ms());
    return link_run_handshake(raw) == HANDSHAKE_DONE;
}

static bool try_to_shake_hands(struct link *raw, int listener, uint32_t creation, uint64_t flags)
{
    link_accept(raw, listener);
    return answer_handshake(raw, creation, flags);
}

static void shake_hands(struct link *raw, int listener, uint32_t creation, uint64_t flags)
{
    assert_true(try_to_shake_hands(raw, listener, creation, flags));
}

/* Sends an ack of 0 bytes that reports the source port of the node's dial: the true one or, if `relayed`, a different
 * one. */
static void state_port(const struct link *raw, bool relayed)
{
    uint8_t ack[FRAME_ACK_BYTES];
    union socket_address peer;
    assert_true(socket_peer(raw->fd, &peer));
    frame_put_ack(ack, 0, (uint16_t)(socket_port_of(&peer) ^ relayed));
    assert_int_equal(send(raw->fd, ack, sizeof ack, MSG_NOSIGNAL), (ssize_t)sizeof ack);
}

/* Reads the link request, which is the first packet that a node sends on a connection that it has dialled. */
static struct link_request hear_opening(struct link *raw)
{
    uint8_t bytes[LINK_REQUEST_BYTES];
    struct link_request opening;
    size_t have = raw->left.len < sizeof bytes ? raw->left.len : sizeof bytes;
    if (have > 0)
        memcpy(bytes, raw->left.data, have);
    while (have < sizeof bytes) {
        ssize_t n = recv(raw->fd, bytes + have, sizeof bytes - have, 0);
        assert_true(n > 0);
        have += (size_t)n;
    }
    mesh_bytes in = {bytes, sizeof bytes};
    assert_int_equal(link_request_read(&in, &opening), LINK_REQUEST_READ);
    return opening;
}

static uint32_t silence_ms = 1000;

/* Starts node b, and lets it dial a socket of the test. Returns that listening socket. */
static int dial_raw(void)
{
    uint16_t port;
    const int listener = link_listen(&port);
    options = (struct net_options){
        .no_epmd = true, .listen = "127.0.0.1", .dial_port = port, .ticktime_ms = silence_ms, .probe_ms = silence_ms};
    party_start(&b, "b@127.0.0.1", &options);
    assert_int_equal(net_dial(b.net, "raw@127.0.0.1"), MESH_OK);
    return listener;
}

static int be_dialled(struct link *raw, struct link_request *opening)
{
    const int listener = dial_raw();
    shake_hands(raw, listener, 7, DIST_MESH | DIST_RESUME);
    *opening = hear_opening(raw);
    assert_true(opening->is_new);
    assert_int_equal(opening->port, net_port(b.net));
    party_await(&b, &b.ups, 1);
    return listener;
}

TEST(a_refused_redial_ends_the_link_immediately)
{
    static struct link raw;
    struct link_request opening;
    const int listener = be_dialled(&raw, &opening);
    state_port(&raw, false);
    close(listener);
    assert_int_equal(shutdown(raw.fd, SHUT_WR), 0);
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_CLOSED);
    assert_false(party_reason(&b).intended);
    link_close(&raw);
    party_stop(&b);
}

static void assert_unstated_end(struct link *raw, int listener, bool intended)
{
    assert_int_equal(send(raw->fd, "\0\0\0\1\2", 5, MSG_NOSIGNAL), 5);
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_CLOSED);
    assert_int_equal(party_reason(&b).intended, intended);
    close(listener);
    link_close(raw);
    party_stop(&b);
}

TEST(an_end_without_a_cause_is_intended_unless_it_answers_a_resume)
{
    static struct link raw;
    struct link_request opening;
    silence_ms = 2 * WAIT_MS;
    assert_unstated_end(&raw, be_dialled(&raw, &opening), true);
    const int listener = be_dialled(&raw, &opening);
    silence_ms = 1000;
    link_close(&raw);
    shake_hands(&raw, listener, 7, DIST_MESH | DIST_RESUME);
    assert_unstated_end(&raw, listener, false);
}

static bool is_retransmitting_to(uint16_t port)
{
    char line[256], wanted[16];
    bool found = false;
    FILE *sockets = fopen("/proc/net/tcp", "r");
    assert_non_null(sockets);
    /* State 01 is ESTABLISHED. The queues, the timer and the count of retransmissions follow it. */
    snprintf(wanted, sizeof wanted, ":%04X 01 ", port);
    while (fgets(line, sizeof line, sockets) != NULL) {
        const char *at = strstr(line, wanted);
        found |= at != NULL && strtoul(at + strlen(":PORT 01 00000000:00000000 00:00000000 "), NULL, 16) > 0;
    }
    fclose(sockets);
    return found;
}

/* The peer receives nothing from this node, and ends the link after its timeout. */
TEST(an_end_without_a_cause_after_a_one_way_cut_is_a_loss)
{
    static struct link raw;
    struct link_request opening;
    silence_ms = 6000;
    const int listener = be_dialled(&raw, &opening);
    silence_ms = 1000;
    /* After this wait, nothing is in flight. */
    assert_int_equal(poll(&(struct pollfd){.fd = raw.fd, .events = POLLIN}, 1, WAIT_MS), 1);
    assert_true(cut_drop_input(raw.fd));
    for (const uint64_t until_ms = party_now_ms() + WAIT_MS; !is_retransmitting_to(options.dial_port);
         poll(NULL, 0, 20))
        assert_true(party_now_ms() < until_ms);
    assert_unstated_end(&raw, listener, false);
}

/* Returns the number of this machine's sockets that are waiting for an answer to their SYN from `port`. */
static int unanswered_at(uint16_t port)
{
    char line[256], wanted[16];
    int count = 0;
    FILE *sockets = fopen("/proc/net/tcp", "r");
    assert_non_null(sockets);
    snprintf(wanted, sizeof wanted, ":%04X 02 ", port); /* State 02 is SYN_SENT. */
    while (fgets(line, sizeof line, sockets) != NULL)
        count += strstr(line, wanted) != NULL;
    fclose(sockets);
    return count;
}

/* A listener with a full backlog drops connection requests, as a listener that is being closed may do. */
TEST(an_unanswered_dial_gets_parallel_ones)
{
    static struct link raw, filler;
    struct link_request opening;
    silence_ms = 2 * WAIT_MS;
    const int listener = be_dialled(&raw, &opening);
    silence_ms = 1000;
    assert_int_equal(listen(listener, 0), 0);
    link_connect(&filler, options.dial_port);
    link_close(&raw);
    for (const uint64_t until_ms = party_now_ms() + WAIT_MS; unanswered_at(options.dial_port) < 3; poll(NULL, 0, 10))
        assert_true(party_now_ms() < until_ms);
    close(listener);
    party_await(&b, &b.downs, 1);
    assert_int_not_equal(party_reason(&b).why, NET_SILENT);
    link_close(&filler);
    party_stop(&b);
}

/* The peer accepts the connection and stays silent, like a machine that is cut off or a node that is paused. */
TEST(silence_across_connections_ends_the_link)
{
    static struct link raw;
    struct link_request opening;
    const int listener = be_dialled(&raw, &opening);
    const uint64_t before = party_now_ms();
    link_close(&raw);
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_SILENT);
    assert_true(party_now_ms() - before >= 750);
    close(listener);
    party_stop(&b);
}

/* With many workers, a link that has lost its connection leaves only the tick timer on its worker's loop. */
TEST(silence_is_noticed_on_a_worker_without_sockets)
{
    party_workers = 32;
    silence_across_connections_ends_the_link(state);
    party_workers = 0;
}

TEST(a_break_after_silence_is_resumed)
{
    static struct link raw;
    struct link_request opening;
    silence_ms = 6000;
    const int listener = be_dialled(&raw, &opening);
    silence_ms = 1000;
    poll(NULL, 0, 3100); /* The silence lasts for more than half of the limit. */
    link_close(&raw);
    shake_hands(&raw, listener, 7, DIST_MESH | DIST_RESUME);
    assert_false(hear_opening(&raw).is_new);
    close(listener);
    link_close(&raw);
    party_stop(&b);
}

/* The peer's host acknowledges every packet, so the connection is not at fault, and dials would only add to its
 * load. */
TEST(a_slow_peer_is_not_dialled)
{
    static struct link raw;
    struct link_request opening;
    const int listener = be_dialled(&raw, &opening);
    state_port(&raw, false);
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_SILENT);
    assert_int_equal(party_stats(&b).dialled, 1);
    close(listener);
    link_close(&raw);
    party_stop(&b);
}

static int probes_a_closed_window(int fd)
{
    struct tcp_info info;
    socklen_t len = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_unacked == 0 && info.tcpi_backoff > 1;
}

/* Behind a closed window TCP retransmits nothing, so only its unanswered window probes show the outage. */
TEST(an_outage_is_noticed_while_the_window_is_closed)
{
    static struct link raw;
    struct link_request opening;
    silence_ms = 12000;
    const int listener = be_dialled(&raw, &opening);
    silence_ms = 1000;
    state_port(&raw, false);
    struct net_link *link = party_link(&b, "raw@127.0.0.1");
    struct block *large = party_binary(300000);
    for (const uint64_t until_ms = party_now_ms() + WAIT_MS; cut_each(probes_a_closed_window, 0) == 0; usleep(10000)) {
        (void)party_send_bytes(&b, link, 0, large, 0); /* The send fails once the link's queue is full. */
        assert_true(party_now_ms() < until_ms);
    }
    block_release(large);
    net_link_release(link);
    assert_true(cut_drop_input(raw.fd));
    const int before_tcp_gives_up_ms = 10000;
    assert_int_equal(poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, before_tcp_gives_up_ms), 1);
    assert_int_equal(party_count(&b, &b.downs), 0);
    close(listener);
    link_close(&raw);
    party_await(&b, &b.downs, 1);
    party_stop(&b);
}

/* If the node closed the stalled connection first, the peer would redial too. */
TEST(a_stalled_connection_stays_open_until_it_is_replaced)
{
    static struct link old, raw;
    struct link_request opening;
    uint8_t bytes[256];
    silence_ms = 6000;
    const int listener = be_dialled(&old, &opening);
    silence_ms = 1000;
    state_port(&old, true);
    while (!try_to_shake_hands(&raw, listener, 7, DIST_MESH | DIST_RESUME))
        link_close(&raw); /* That connection was only a probe. */
    assert_false(hear_opening(&raw).is_new);
    while (recv(old.fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0)
        continue;
    assert_true(recv(old.fd, bytes, sizeof bytes, MSG_DONTWAIT) < 0 && errno == EAGAIN);
    state_port(&raw, true);
    assert_int_equal(poll(&(struct pollfd){.fd = old.fd, .events = POLLIN}, 1, WAIT_MS), 1);
    assert_int_equal(party_count(&b, &b.downs), 0);
    close(listener);
    link_close(&old);
    link_close(&raw);
    party_stop(&b);
}

static bool is_probe(const struct link *raw)
{
    char name[256];
    const ssize_t n = recv(raw->fd, name, sizeof name, MSG_PEEK);
    assert_true(n > 0);
    return memmem(name, (size_t)n, "check-", strlen("check-")) != NULL;
}

/* The peer answers probes and nothing else, as if the resume were slow. The answer restarts the link's silence
 * timeout. */
TEST(the_answer_to_a_probe_ends_the_silence)
{
    static struct link old, raw;
    struct link_request opening;
    silence_ms = 6000;
    const int listener = be_dialled(&old, &opening);
    silence_ms = 1000;
    state_port(&old, true);
    link_accept(&raw, listener);
    const uint64_t probed_ms = party_now_ms();
    while (is_probe(&raw)) {
        assert_false(answer_handshake(&raw, 7, DIST_MESH | DIST_RESUME));
        link_close(&raw);
        link_accept(&raw, listener);
    }
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_SILENT);
    assert_true(party_now_ms() - probed_ms >= 5750);
    close(listener);
    link_close(&old);
    link_close(&raw);
    party_stop(&b);
}

/* The peer's host accepts the probes, but the peer is too busy to answer. */
TEST(a_busy_peer_gets_one_probe_at_a_time)
{
    static struct link old, first, second;
    struct link_request opening;
    uint8_t bytes[256];
    ssize_t n;
    silence_ms = 9000;
    const int listener = be_dialled(&old, &opening);
    silence_ms = 1000;
    state_port(&old, false);
    assert_true(cut_drop_input(old.fd));
    link_accept(&first, listener);
    link_accept(&second, listener);
    while ((n = recv(first.fd, bytes, sizeof bytes, MSG_DONTWAIT)) > 0)
        continue;
    assert_int_equal(n, 0);
    close(listener);
    link_close(&old);
    link_close(&first);
    link_close(&second);
    party_await(&b, &b.downs, 1);
    party_stop(&b);
}

/* Handshakes get through and nothing else does, as on a path with a wrong MTU. */
TEST(a_resume_that_delivers_nothing_is_the_last)
{
    static struct link old, raw;
    struct link_request opening;
    silence_ms = 2000;
    const int listener = be_dialled(&old, &opening);
    silence_ms = 1000;
    state_port(&old, true);
    assert_int_equal(shutdown(old.fd, SHUT_WR), 0);
    shake_hands(&raw, listener, 7, DIST_MESH | DIST_RESUME);
    while (party_stats(&b).resumptions == 0 && party_count(&b, &b.downs) == 0)
        poll(NULL, 0, 1);
    const uint64_t dials = party_stats(&b).dialled;
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_SILENT);
    assert_int_equal(party_stats(&b).dialled, dials);
    close(listener);
    link_close(&old);
    link_close(&raw);
    party_stop(&b);
}

TEST(a_new_creation_gets_a_new_link)
{
    static struct link raw;
    struct link_request first, second;
    const int listener = be_dialled(&raw, &first);
    link_close(&raw);
    shake_hands(&raw, listener, 8, DIST_MESH | DIST_RESUME);
    second = hear_opening(&raw);
    assert_true(second.is_new);
    assert_int_not_equal(first.link, second.link);
    party_await(&b, &b.ups, 2);
    assert_int_equal(party_count(&b, &b.downs), 1);
    assert_int_equal(party_reason(&b).why, NET_REPLACED);
    assert_int_equal(party_peer_creation(&b), 8);
    close(listener);
    link_close(&raw);
    party_stop(&b);
}

/* A peer with the same creation resumes the link, and then acknowledges bytes that were never sent. */
TEST(invalid_input_ends_the_link)
{
    static struct link raw;
    struct link_request first, second;
    uint8_t taken[FRAME_ACK_BYTES];
    const int listener = be_dialled(&raw, &first);
    link_close(&raw);
    shake_hands(&raw, listener, 7, DIST_MESH | DIST_RESUME);
    second = hear_opening(&raw);
    assert_true(!second.is_new && second.link == first.link && second.received == 0);
    frame_put_ack(taken, 1000, 0);
    assert_int_equal(send(raw.fd, taken, sizeof taken, MSG_NOSIGNAL), (ssize_t)sizeof taken);
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_REFUSED);
    close(listener);
    link_close(&raw);
    party_stop(&b);
}

/* The peer acts as an older C node, which cannot resume a link on a new connection. */
TEST(a_link_without_resumption_ends_with_its_connection)
{
    static struct link raw;
    struct net_stats stats;
    const int listener = dial_raw();
    shake_hands(&raw, listener, 7, DIST_MESH);
    party_await(&b, &b.ups, 1);
    link_close(&raw);
    party_await(&b, &b.downs, 1);
    assert_int_equal(party_reason(&b).why, NET_CLOSED);
    net_read_stats(b.net, &stats);
    assert_int_equal(stats.dialled, 1);
    close(listener);
    party_stop(&b);
}
