/* Tests the reasons that a node logs when a connection fails or ends: "Connection failures" in
 * docs/reference/log-messages.md. distribution/tls_test.c has those of TLS, and outages_test.c those of limits,
 * deadlines and epmd. */
#include <openssl/evp.h>

#include "base/util/bytes.h"
#include "base/util/load.h"
#include "node/transport/junction.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/net/party.h"
#include "support/shortage.h"
#include "unit/node/transport/mock_peer.h"

#define BYTES(literal) literal, sizeof(literal) - 1

#define WHOLE "\x83\x44\0"                                     /* The header of an unfragmented message. */
#define TO_MESH "\x68\4\x61\6" PID_OF(PEER) "\x77\0\x77\4mesh" /* The control term of a send to the name `mesh`. */
#define REF_OF(name) "\x5a\0\1\x77\x0b" name "\0\0\0\7\0\0\0\1"

struct input {
    const char *bytes;
    size_t len;
    const char *why;
};

static struct link peer, second;

/* Sends the first message of a handshake. */
static void send_name(struct link *link, uint64_t flags, const char *name)
{
    uint8_t head[17] = {0, (uint8_t)(15 + strlen(name)), 'N'};
    store_be64(head + 3, flags);
    store_be32(head + 11, 7);
    store_be16(head + 15, (uint16_t)strlen(name));
    link_connect(link, node_port);
    peer_send(link, head, sizeof head);
    peer_send(link, name, strlen(name));
}

/* Reads one message of a handshake. */
static void receive_message(const struct link *link, uint8_t message[256])
{
    const struct timeval patience = {.tv_sec = 60};
    uint8_t len[2];
    assert_int_equal(setsockopt(link->fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    assert_int_equal(recv(link->fd, len, 2, MSG_WAITALL), 2);
    assert_int_equal(len[0], 0);
    assert_int_equal(recv(link->fd, message, len[1], MSG_WAITALL), len[1]);
}

static void send_packet(const void *bytes, size_t len)
{
    uint8_t head[4];
    store_be32(head, (uint32_t)len);
    peer_send(&peer, head, sizeof head);
    peer_send(&peer, bytes, len);
}

static void finish(void)
{
    link_close(&peer);
    node_stop();
}

/* ---- Handshakes that the peer begins ---- */

TEST(an_invalid_first_message_is_logged_with_the_address)
{
    static const struct input cases[] = {
        {BYTES("\0\0"), "length out of range"},
        {BYTES("\0\1x"), "unexpected message"},
        {BYTES("\0\1n"), "unsupported handshake of OTP 22 or older"},
        {BYTES("\0\1N"), "malformed message"},
        {BYTES("\x16\x03\1\0\4\1\0\0\0"), "the peer requires TLS, but this node has no certificate"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        node_start((mesh_cluster_options){0});
        link_connect(&peer, node_port);
        peer_send(&peer, cases[i].bytes, cases[i].len);
        assert_logged("WARN peer rejected peer=\"127.0.0.1*\" why=\"%s\"", cases[i].why);
        finish();
    }
}

TEST(an_unacceptable_peer_is_logged)
{
    node_start((mesh_cluster_options){0});
    send_name(&peer, DIST_OFFERED, "b");
    assert_logged("WARN peer rejected peer=\"127.0.0.1*\" why=\"invalid node name\"");
    link_close(&peer);
    send_name(&peer, DIST_OFFERED, NODE);
    assert_logged("WARN peer rejected peer=\"" NODE "\" why=\"the configuration does not allow this name\"");
    link_close(&peer);
    send_name(&peer, 0, PEER);
    assert_logged("WARN peer rejected peer=\"" PEER "\" why=\"the peer lacks mandatory distribution flags\"");
    finish();
}

/* Answers the node's challenge with a wrong digest, and with a challenge that differs from the node's by `offset`. */
static void answer_challenge(uint32_t offset, const char *why)
{
    uint8_t message[256], reply[23] = {0, 21, 'r'};
    send_name(&peer, DIST_OFFERED, PEER);
    receive_message(&peer, message); /* The first message is the status. */
    receive_message(&peer, message);
    store_be32(reply + 3, load_be32(message + 9) + offset);
    peer_send(&peer, reply, sizeof reply);
    assert_logged("WARN peer rejected peer=\"" PEER "\" why=\"%s\"", why);
    link_close(&peer);
}

TEST(a_failed_challenge_is_logged)
{
    node_start((mesh_cluster_options){0});
    answer_challenge(1, "the cookies differ");
    answer_challenge(0, "the peer reflected this node's challenge");
    assert_int_equal(EVP_default_properties_enable_fips(NULL, 1), 1);
    answer_challenge(1, "the handshake needs MD5, which OpenSSL does not provide");
    assert_int_equal(EVP_default_properties_enable_fips(NULL, 0), 1);
    node_stop();
}

TEST(a_second_connection_is_abandoned_or_replaces_the_link)
{
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    send_name(&second, DIST_OFFERED, PEER);
    peer_send(&second, BYTES("\0\6sfalse"));
    assert_logged("WARN peer rejected peer=\"" PEER "\" why=\"the peer abandoned this attempt\"");
    link_close(&second);
    peer_connect(&second, 0);
    assert_logged("INFO disconnected peer=" PEER " why=\"the peer reconnected with a new link\"");
    link_close(&second);
    finish();
}

/* ---- Handshakes that the node begins ---- */

static void assert_dial_fails(const char *name, const char *why)
{
    assert_int_equal(mesh_connect(node, name, 60000), MESH_ELOST);
    assert_logged("WARN cannot connect to node peer=%s why=\"%s\"", name, why);
}

TEST(a_failed_dial_is_logged)
{
    node_start((mesh_cluster_options){.dial_port = free_port()});
    assert_dial_fails(PEER, "the peer's port is unreachable");
    /* This name is refused without a DNS query. */
    assert_dial_fails("b@a..b", "the peer's host name does not resolve");
    node_stop();
    node_start((mesh_cluster_options){0});
    struct shortage shortage = {.kind = SHORTAGE_THREAD, .count = SHORTAGE_LASTING};
    shortage_begin(&shortage);
    assert_dial_fails("b@b..c", "the peer's host name does not resolve, because the resolver fails or does not answer");
    assert_true(shortage_end(&shortage));
    node_stop();
    node_start((mesh_cluster_options){0});
    assert_dial_fails(NODE, "invalid, local or disallowed node name");
    node_stop();
    node_start((mesh_cluster_options){.epmd_port = free_port(), .unregistered = true, .no_epmd_start = true});
    assert_dial_fails(PEER, "the peer's host or its epmd is unreachable");
    node_stop();
}

TEST(an_unusable_answer_is_logged)
{
    static const struct input cases[] = {
        {BYTES(""), "the peer closed the handshake; maybe the cookies differ"},
        {BYTES("\0\6smaybe"), "unknown handshake status"},
        {BYTES("\0\x0csnot_allowed"), "the peer does not allow this node; maybe it is this node, or has its name"},
        {BYTES("\0\x0csnot_allowed\0\7sin_use"), "this node's name is in use by another running node"},
        {BYTES("\0\3sok\0\x16N\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\7\0\3c@h"), "a node with a different name answered"},
    };
    uint8_t message[256];
    uint16_t port;
    const int listener = link_listen(&port);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        node_start((mesh_cluster_options){.dial_port = port});
        assert_int_equal(mesh_connect(node, PEER, 0), MESH_OK);
        link_accept(&peer, listener);
        receive_message(&peer, message);
        peer_send(&peer, cases[i].bytes, cases[i].len);
        assert_int_equal(shutdown(peer.fd, SHUT_WR), 0);
        assert_logged("WARN cannot connect to node peer=" PEER " why=\"%s\"", cases[i].why);
        finish();
    }
    close(listener);
}

TEST(another_creation_is_logged)
{
    struct party other;
    party_start(&other, PEER, &(struct net_options){.no_epmd = true, .listen = "127.0.0.1"});
    node_start((mesh_cluster_options){.dial_port = net_port(other.net)});
    const struct net_dial_options options = {.creation = ~net_creation(other.net)};
    assert_int_equal(net_dial_with(junction_of(node)->net, PEER, options), MESH_OK);
    assert_logged("WARN cannot connect to node peer=" PEER " why=\"another incarnation of the node answered\"");
    node_stop();
    party_stop(&other);
}

/* ---- Links ---- */

static void assert_disconnected(const char *why)
{
    assert_logged("INFO disconnected peer=" PEER " why=\"%s\"", why);
}

TEST(the_end_of_a_link_is_logged)
{
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    assert_int_equal(mesh_disconnect(node, PEER), MESH_OK);
    assert_disconnected("disconnected on request");
    link_close(&peer);

    peer_connect(&peer, 0);
    assert_int_equal(shutdown(peer.fd, SHUT_WR), 0);
    assert_disconnected("the peer closed the connection");
    link_close(&peer);

    peer_connect(&peer, 0);
    assert_int_equal(setsockopt(peer.fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)), 0);
    link_close(&peer); /* This close sends a reset. */
    assert_disconnected("the connection broke");

    peer_connect(&peer, DIST_MESH);
    send_packet(BYTES(WHOLE "\x68\4\x61\6" PID_OF(PEER) "\x6a\x77\4mesh\x6a")); /* Sends [] to the name `mesh`. */
    assert_disconnected("this node ended the link after an error");
    link_close(&peer);

    peer_connect(&peer, 0);
    node_stop();
    assert_logged("DEBUG disconnected peer=" PEER " why=\"this node is stopping\"");
    link_close(&peer);

    node_start((mesh_cluster_options){.net_ticktime_ms = 1000});
    peer_connect(&peer, 0);
    assert_disconnected("the peer was silent for too long");
    finish();
}

static void assert_link_refused(const char *why)
{
    assert_logged("WARN peer rejected peer=\"" PEER "\" why=\"%s\"", why);
    assert_disconnected(why);
    finish();
}

TEST(an_invalid_packet_ends_the_link)
{
    static const struct input cases[] = {
        {BYTES("\x83\x01"), "unknown packet header"},
        {BYTES("\x83\x44\1\0\0\x6a"), "reference to an undefined cached atom"},
        {BYTES("\x83\x44\1\x08\0\1\xff\x6a"), "atom is too long or not UTF-8"},
        {BYTES("\x83\x46\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\1\x6a"), "fragment out of order"},
        {BYTES(WHOLE "\x68\1\xff"), "malformed term"},
        {BYTES(WHOLE "\x68\1\x61\x63"), "unknown control operation"},
        {BYTES(WHOLE "\x68\1\x61\1"), "control operation has invalid arguments"},
        {BYTES(WHOLE "\x68\3\x61\1" PID_OF("c@127.0.0.1") PID_OF(NODE)), "sender is not a process of the peer"},
        {BYTES(WHOLE "\x68\3\x61\1" PID_OF(PEER) PID_OF(NODE) "\x6a"), "control operation has an unexpected message"},
        {BYTES(WHOLE "\x68\3\x61\x16" PID_OF(PEER) PID_OF(NODE)), "control operation lacks its message"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        node_start((mesh_cluster_options){0});
        peer_connect(&peer, DIST_HDR_ATOM_CACHE);
        send_packet(cases[i].bytes, cases[i].len);
        assert_link_refused(cases[i].why);
    }
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    send_packet(BYTES("\x83\x44\1\0\0\x6a"));
    assert_link_refused("atom cache used without negotiation");
}

static void begin_two_fragments(uint64_t sequence, const char *piece, size_t len)
{
    uint8_t first[200] = {0x83, 0x45, [17] = 2};
    store_be64(first + 2, sequence);
    memcpy(first + 19, piece, len);
    send_packet(first, 19 + len);
}

static uint64_t casts_lost_at_limits(void)
{
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(node, i, &d) == MESH_OK; i++)
        if (strcmp(d.kind, "cast") == 0 && strcmp(d.cause, "limit") == 0)
            return d.count;
    return 0;
}

TEST(messages_beyond_the_unfinished_ones_are_skipped_and_counted)
{
    uint64_t sequence = 0;
    struct control down;
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    while (sequence <= FRAME_MAX_UNFINISHED) /* The last of these messages is skipped, and is unreadable. */
        begin_two_fragments(sequence++, BYTES("\x6a"));
    begin_two_fragments(sequence++, BYTES(TO_MESH "\x68\2\x77\x09$gen_cast\x6d\0\1\0\0"));
    begin_two_fragments(sequence++,
                        BYTES(TO_MESH "\x68\3\x77\x09$gen_call\x68\2" PID_OF(PEER) REF_OF(PEER) "\x6d\0\1\0\0"));
    do
        assert_true(link_next(&peer, &down));
    while (down.kind != CONTROL_DOWN);
    assert_int_equal(mesh_match(down.message, ":system_limit"), MESH_OK);
    assert_int_equal(casts_lost_at_limits(), 2);
    assert_logged("WARN message skipped for lack of room peer=\"" PEER "\" bytes=2 "
                  "why=\"too many large messages at once; a BEAM peer needs a larger +zdbbl\"");
    assert_int_equal(mesh_disconnect(node, PEER), MESH_OK);
    assert_disconnected("disconnected on request"); /* The link was therefore still up. */
    finish();
}

TEST(an_oversized_message_is_skipped)
{
    enum { LEVELS = 600, FRAGMENTS = 300 };
    static const char control[] = WHOLE "\x68\3\x61\x16" PID_OF(PEER) PID_OF(NODE);
    uint8_t packet[sizeof control + (size_t)2 * LEVELS];
    node_start((mesh_cluster_options){0});
    peer_connect(&peer, 0);
    memcpy(packet, control, sizeof control - 1);
    for (size_t at = sizeof control - 1; at < sizeof packet - 1; at += 2)
        store_be16(packet + at, 0x6801); /* a tuple of one element */
    packet[sizeof packet - 1] = 0x6a;
    send_packet(packet, sizeof packet);
    assert_logged("WARN oversized message skipped peer=\"" PEER "\" bytes=%zu max_message=16777216 "
                  "why=\"term has too many elements or levels\"",
                  sizeof packet - 3);

    /* The number of fragments alone shows that the message exceeds max_message, since all but the last should be
     * full. */
    for (uint64_t left = FRAGMENTS; left > 0; left--) {
        uint8_t fragment[20] = {0x83, left == FRAGMENTS ? 0x45 : 0x46, [19] = 0x6a};
        store_be64(fragment + 10, left);
        send_packet(fragment, sizeof fragment);
    }
    assert_logged("WARN oversized message skipped peer=\"" PEER "\" * why=\"message exceeds max_message\"");
    assert_int_equal(mesh_disconnect(node, PEER), MESH_OK);
    assert_disconnected("disconnected on request"); /* The link was therefore still up. */
    finish();
}

/* ---- Elixir Mesh ---- */

/* Answers the node's next rpc as an Elixir Mesh node would whose table has `row` for :test. If `row` is NULL, the rpc
 * fails. Returns whether the rpc was a call of `wanted`. */
static bool answer_rpc(const char *row, const char *wanted)
{
    struct control call;
    mesh_term from, args;
    mesh_bytes function;
    mesh_buf reply, value;
    int64_t tag;
    char text[200];
    do
        assert_true(link_next(&peer, &call));
    while (call.kind != CONTROL_SEND_NAME ||
           mesh_match(call.message, "{:\"$gen_call\", {~t, ~i}, {:call, _, ~a, ~t, _}}", &from, &tag, &function,
                      &args) != MESH_OK);
    const bool is_wanted = bytes_equal_text(function, wanted);
    mesh_inspect_text(args, text, sizeof text);
    const char *answer = row == NULL                                      ? "{:badrpc, :broken}"
                         : bytes_equal_text(function, "all_capabilities") ? "[:test]"
                         : strstr(text, "rebalancing?") != NULL           ? "[false]"
                         : strstr(text, "nodes_for") != NULL              ? row
                                                                          : "[]";
    mesh_buf_init(&reply);
    parse_new(&value, answer);
    assert_int_equal(
        mesh_build(&reply, "{~i, ~t}", tag, bytes_equal_text(function, "whereis") ? from : mesh_buf_term(&value)),
        MESH_OK);
    link_send(&peer, &(struct control){.kind = CONTROL_SEND, .to = from, .message = mesh_buf_term(&reply)});
    mesh_buf_fini(&value);
    mesh_buf_fini(&reply);
    return is_wanted;
}

TEST(a_refused_update_of_elixir_mesh_is_logged)
{
    node_start((mesh_cluster_options){0});
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    peer_connect(&peer, 0);
    for (int calls = 0; !answer_rpc(NULL, "update_capabilities_from_remote"); calls++)
        assert_true(calls < 100);
    assert_logged("WARN request to Elixir Mesh node failed peer=" PEER
                  " function=update_capabilities_from_remote answer=\":broken\"");
    finish();
}

static uint64_t count_differing_views(void)
{
    return cluster_stats_of(node).differing_views;
}

/* The peer has registered the capability, but ignores the requests to announce it. At the end, it stops answering. */
TEST(a_differing_view_of_elixir_mesh_is_reported)
{
    static const char differs[] = "WARN view of Elixir Mesh node differs peer=" PEER " capability=test";
    node_start((mesh_cluster_options){0});
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    peer_connect(&peer, 0);
    for (int calls = 0; logged_count(differs) == 0; calls++) {
        assert_true(calls < 1000);
        answer_rpc("[[:\"" NODE "\", :\"" PEER "\"]]", "");
    }
    assert_logged("WARN Elixir Mesh node has not announced its registration peer=" PEER " capability=test");
    assert_int_equal(count_differing_views(), 1);
    for (int calls = 0; count_differing_views() > 0; calls++) {
        assert_true(calls < 100);
        answer_rpc("[[:\"" NODE "\"]]", "");
    }
    assert_logged("INFO view of Elixir Mesh node agrees again peer=" PEER);
    assert_int_equal(mesh_drain(node, 1), MESH_ETIMEOUT);
    assert_int_equal(mesh_drain(node, 60000), MESH_OK);
    assert_logged("WARN Elixir Mesh node has not confirmed the drain peer=" PEER);
    finish();
}
