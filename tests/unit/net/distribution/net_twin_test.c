/* Tests of a second node that dials under the name of a linked one: a twin is refused, and a successor is accepted. */
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/distribution/codec/flags.h"
#include "net/distribution/codec/link_request.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/logged.h"
#include "support/net/certificates.h"
#include "support/net/link.h"
#include "support/net/party.h"

#define NODE "a@127.0.0.1"
#define PEER "b@127.0.0.1"

enum { NEVER_MS = 2 * PARTY_TIMEOUT_MS }; /* A silence limit that no test reaches. */

static struct party node, original, second;

static void start(struct party *p, const char *name, struct net_options options)
{
    options.no_epmd = true;
    options.listen = "127.0.0.1";
    options.ticktime_ms = NEVER_MS;
    party_start(p, name, &options);
}

static void refuse_a_twin(struct net_options options, const char *cookie)
{
    struct net_stats stats = {0};
    logged_clear();
    start(&node, NODE, options);
    options.dial_port = net_port(node.net);
    start(&original, PEER, options);
    party_connect(&original, &node);
    options.cookie = mesh_str(cookie);
    start(&second, PEER, options);
    for (int i = 1; i <= 2; i++) {
        assert_int_equal(net_dial(second.net, NODE), MESH_OK);
        party_await(&second, &second.failures, i);
        const struct net_reason reason = party_reason(&second);
        assert_int_equal(reason.refusal, REFUSAL_OWN_NAME_IN_USE);
        assert_true(reason.mismatch);
        assert_int_equal(reason.serving_state, HANDSHAKE_NEWCOMER);
    }
    /* The node counts a refusal after it has sent it. */
    for (const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS; stats.refusals[REFUSAL_NAME_IN_USE] < 2;) {
        assert_true(party_now_ms() < until_ms);
        poll(NULL, 0, 1);
        net_read_stats(node.net, &stats);
    }
    assert_int_equal(party_count(&node, &node.downs) + party_count(&original, &original.downs), 0);
    assert_int_equal(logged_count("WARN * rejected*"), 1);
    assert_logged("WARN node rejected: its name is in use peer=" PEER " address=127.0.0.1");
    assert_string_equal(stats.twin.name, PEER);
    assert_string_equal(stats.twin.address, "127.0.0.1");
    assert_int_equal(stats.refusals[REFUSAL_NAME_IN_USE], 2);
    assert_int_equal(stats.resumptions, 0);
    party_stop(&original);
}

static void stop_both(void)
{
    party_stop(&second);
    party_stop(&node);
}

TEST(a_twin_is_refused_until_the_name_is_free)
{
    struct net_options options = {0};
    certificates_use(&options, "one", "ca");
    refuse_a_twin(options, "mesh");
    party_connect(&second, &node);
    assert_int_equal(party_peer_creation(&node), net_creation(second.net));
    assert_int_equal(party_stats(&node).twin.refused_ms, 0);
    stop_both();
}

TEST(a_twin_without_the_cookie_disturbs_nothing)
{
    refuse_a_twin((struct net_options){0}, "other");
    stop_both();
}

/* ---- a raw socket as the first peer ---- */

static struct link raw;

static struct handshake_config config_of(uint64_t flags, uint32_t creation)
{
    return (struct handshake_config){.name = mesh_str(PEER),
                                     .cookie = mesh_str("mesh"),
                                     .flags = DIST_OFFERED | flags,
                                     .creation = creation,
                                     .outstanding = no_challenge_outstanding};
}

/* Links a raw socket to the node. For a resumable link, `port` is the port on which this peer claims to listen. */
static void dial_raw(struct link *link, const struct handshake_config *config, uint16_t port)
{
    uint8_t request[LINK_REQUEST_BYTES];
    struct handshake *h = &link->handshake;
    const int ups = party_count(&node, &node.ups);
    link_connect(link, net_port(node.net));
    handshake_dial(h, config, mesh_str(NODE), 1, party_now_ms());
    while (config->flags & DIST_RESUME) { /* The link request precedes the handshake's last message. */
        uint8_t byte;
        const mesh_bytes out = handshake_output(h);
        assert_int_equal(send(link->fd, out.data, out.len, MSG_NOSIGNAL), out.len);
        if (h->state == HANDSHAKE_AWAITS_ACK) {
            link_request_put(request, &(struct link_request){.is_new = true, .link = 1, .port = port});
            assert_int_equal(send(link->fd, request, sizeof request, MSG_NOSIGNAL), sizeof request);
            break;
        }
        assert_int_equal(recv(link->fd, &byte, 1, 0), 1);
        assert_int_equal(handshake_feed(h, &(mesh_bytes){&byte, 1}, party_now_ms()), HANDSHAKE_MORE);
    }
    assert_int_equal(link_run_handshake(link), HANDSHAKE_DONE);
    party_await(&node, &node.ups, ups + 1);
}

static void dial_second(void)
{
    start(&second, PEER, (struct net_options){.dial_port = net_port(node.net)});
    assert_int_equal(net_dial(second.net, NODE), MESH_OK);
}

static void assert_second_succeeds(enum net_end_reason why)
{
    party_await(&node, &node.ups, 2);
    assert_int_equal(party_reason(&node).why, why);
    assert_int_equal(party_count(&second, &second.failures), 0);
    link_close(&raw);
    stop_both();
}

TEST(after_a_power_loss_the_successor_waits_for_the_silence_limit)
{
    const struct handshake_config config = config_of(DIST_MESH, 7);
    start(&node, NODE, (struct net_options){0});
    dial_raw(&raw, &config, 0);
    dial_second();
    assert_second_succeeds(NET_SILENT);
}

TEST(a_killed_peer_that_cannot_be_dialled_is_replaced)
{
    const struct handshake_config config = config_of(DIST_MESH | DIST_RESUME, 7);
    start(&node, NODE, (struct net_options){.probe_ms = NEVER_MS});
    dial_raw(&raw, &config, free_port());
    assert_int_equal(shutdown(raw.fd, SHUT_WR), 0);
    dial_second();
    assert_second_succeeds(NET_REPLACED);
}

/* The relay accepts every connection, and the restarted peer ends each of the node's dials in favour of its own. */
TEST(a_killed_peer_behind_a_relay_is_replaced)
{
    static struct link redial;
    const struct handshake_config first = config_of(DIST_MESH | DIST_RESUME, 7), next = config_of(DIST_MESH, 8);
    uint8_t ack[FRAME_ACK_BYTES];
    char name[32] = "";
    uint16_t port;
    const int listener = link_listen(&port);
    start(&node, NODE, (struct net_options){.probe_ms = NEVER_MS, .dial_port = port});
    assert_int_equal(net_dial(node.net, PEER), MESH_OK);
    link_accept(&raw, listener);
    handshake_accept(&raw.handshake, &first, 1, party_now_ms());
    assert_int_equal(link_run_handshake(&raw), HANDSHAKE_DONE);
    frame_put_ack(ack, 0, 1); /* No dial comes from port 1, so the node concludes that there is a relay. */
    assert_int_equal(send(raw.fd, ack, sizeof ack, MSG_NOSIGNAL), sizeof ack);
    assert_int_equal(shutdown(raw.fd, SHUT_WR), 0);
    dial_second();
    for (bool probed = false; !probed; link_close(&redial)) {
        assert_int_equal(party_count(&second, &second.failures), 0);
        link_accept(&redial, listener);
        const ssize_t n = recv(redial.fd, name, sizeof name, MSG_PEEK);
        probed = n > 0 && memmem(name, (size_t)n, "check-", 6) != NULL;
        handshake_accept(&redial.handshake, &next, 1, party_now_ms());
        if (probed)
            link_run_handshake(&redial);
    }
    assert_second_succeeds(NET_REPLACED);
    close(listener);
}

TEST(a_beam_node_is_replaced_at_once)
{
    const struct handshake_config config = config_of(0, 7);
    start(&node, NODE, (struct net_options){.probe_ms = NEVER_MS});
    dial_raw(&raw, &config, 0);
    dial_second();
    assert_second_succeeds(NET_REPLACED);
}

TEST(the_original_takes_its_name_back)
{
    static struct link back;
    struct handshake_config twin = config_of(DIST_MESH, 7), established = config_of(DIST_MESH, 8);
    twin.serving_state = HANDSHAKE_OUTCAST;
    established.serving_state = HANDSHAKE_ESTABLISHED;
    start(&node, NODE, (struct net_options){.probe_ms = NEVER_MS});
    dial_raw(&raw, &twin, 0);
    dial_raw(&back, &established, 0);
    assert_int_equal(party_peer_creation(&node), 8);
    link_close(&raw);
    link_close(&back);
    party_stop(&node);
}

/* The peer dials from 127.0.0.1, where another node with the same name listens on the peer's port. */
TEST(a_resume_does_not_link_to_a_twin_at_a_guessed_address)
{
    struct handshake_config config = config_of(DIST_MESH | DIST_RESUME, 7);
    config.name = mesh_str("b@127.0.0.2");
    start(&node, NODE, (struct net_options){.probe_ms = 1000});
    start(&second, "b@127.0.0.2", (struct net_options){0});
    dial_raw(&raw, &config, net_port(second.net));
    link_close(&raw);
    party_await(&node, &node.downs, 1);
    assert_int_equal(party_reason(&node).why, NET_SILENT);
    stop_both();
    assert_int_equal(second.ups, 0);
}

int main(void)
{
    party_log = logged_sink;
    certificates_begin();
    certificates_authority("ca");
    certificates_host("one", "127.0.0.1", "ca", -1, 365);
    return cases_run(NULL, NULL);
}
