/* Tests of connections while the cookie or TLS is being changed: every combination of settings, resumed links, and what
 * a refused dial reports. */
#include <poll.h>

#include "net/distribution/sockets/socket_io.h"
#include "support/check.h"
#include "support/cut.h"
#include "support/net/certificates.h"
#include "support/net/party.h"
#include "support/rounds.h"

enum transport { PLAIN, EITHER, TLS };

struct secrets {
    const char *cookie, *old_cookie;
    enum transport transport;
};

static struct party a, b;

static void start(struct party *p, const char *name, struct secrets s, uint16_t dial_port)
{
    struct net_options options = {.no_epmd = true,
                                  .listen = "127.0.0.1",
                                  .dial_port = dial_port,
                                  .probe_ms = PARTY_TIMEOUT_MS,
                                  .cookie = mesh_str(s.cookie),
                                  .old_cookie = mesh_str(s.old_cookie),
                                  .allow_plain = s.transport == EITHER};
    if (s.transport != PLAIN)
        certificates_use(&options, "one", "ca");
    party_start(p, name, &options);
}

/* Starts both nodes, and lets b dial a. Returns whether they are linked. */
static bool dial(struct secrets of_a, struct secrets of_b)
{
    start(&a, "a@127.0.0.1", of_a, 0);
    start(&b, "b@127.0.0.1", of_b, net_port(a.net));
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    while (party_count(&b, &b.ups) + party_count(&b, &b.failures) == 0 && party_now_ms() < until_ms)
        usleep(5000);
    assert_int_equal(party_count(&b, &b.ups) + party_count(&b, &b.failures), 1);
    if (party_count(&b, &b.ups) == 0)
        return false;
    party_await(&a, &a.ups, 1);
    return true;
}

static void stop_both(void)
{
    party_stop(&b);
    party_stop(&a);
}

static struct net_link_origin origin_at(struct party *p, struct party *peer)
{
    struct net_link *link = party_link(p, peer->name);
    const struct net_link_origin origin = net_link_origin_of(link);
    net_link_release(link);
    return origin;
}

static void assert_mismatch(void)
{
    const struct net_reason reason = party_reason(&b);
    assert_true(reason.mismatch);
    assert_int_equal(reason.serving_state, HANDSHAKE_NEWCOMER);
    assert_int_equal(party_count(&a, &a.ups), 0);
}

/* Resets the connection, and checks that the same link carries messages afterwards. */
static void assert_resumes(void)
{
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    struct net_stats stats;
    assert_true(cut_connections(0) > 0);
    assert_int_equal(party_send(&a, to_b, 1, 1, PARTY_TIMEOUT_MS), MESH_OK);
    assert_int_equal(party_send(&b, to_a, 1, 1, PARTY_TIMEOUT_MS), MESH_OK);
    party_await_messages(&a, 1);
    party_await_messages(&b, 1);
    net_link_release(to_b);
    net_link_release(to_a);
    net_read_stats(b.net, &stats);
    assert_true(stats.resumptions > 0);
    assert_int_equal(party_count(&a, &a.downs) + party_count(&b, &b.downs), 0);
}

TEST(nodes_link_if_they_share_a_cookie)
{
    static const struct {
        struct secrets listener, dialler;
        bool links, old_at_listener, old_at_dialler;
    } cases[] = {
        {{"old", "", PLAIN}, {"new", "old", PLAIN}, true, false, true},
        {{"new", "old", PLAIN}, {"old", "", PLAIN}, true, true, false},
        {{"new", "old", PLAIN}, {"new", "old", PLAIN}, true, false, false},
        {{"new", "", PLAIN}, {"new", "old", PLAIN}, true, false, false},
        {{"new", "old", PLAIN}, {"new", "", PLAIN}, true, false, false},
        {{"old", "", TLS}, {"new", "old", EITHER}, true, false, true}, /* The third attempt succeeds. */
        {{"old", "", PLAIN}, {"new", "", PLAIN}, false, false, false},
        {{"new", "old", PLAIN}, {"other", "older", PLAIN}, false, false, false},
        {{"old", "", TLS}, {"new", "", TLS}, false, false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(dial(cases[i].listener, cases[i].dialler), cases[i].links);
        if (cases[i].links) {
            assert_int_equal(origin_at(&a, &b).old_cookie, cases[i].old_at_listener);
            assert_int_equal(origin_at(&b, &a).old_cookie, cases[i].old_at_dialler);
            assert_resumes();
        } else {
            assert_mismatch();
        }
        stop_both();
    }
}

/* Within a machine, a link is plain only if one side has no certificate, and the other allows that. */
TEST(links_use_tls_whenever_both_have_it)
{
    for (enum transport of_a = PLAIN; of_a <= TLS; of_a++)
        for (enum transport of_b = PLAIN; of_b <= TLS; of_b++) {
            const bool plain = of_a == PLAIN || of_b == PLAIN, links = !plain || (of_a != TLS && of_b != TLS);
            assert_int_equal(dial((struct secrets){"c", "", of_a}, (struct secrets){"c", "", of_b}), links);
            if (links) {
                struct net_stats stats;
                net_read_stats(a.net, &stats);
                assert_int_equal(stats.refusals[REFUSAL_NO_TLS], 0);
                assert_int_equal(origin_at(&a, &b).protection, plain ? PROTECTION_NONE : PROTECTION_CERTIFICATE);
                assert_int_equal(origin_at(&b, &a).protection, plain ? PROTECTION_NONE : PROTECTION_CERTIFICATE);
                assert_int_equal(origin_at(&a, &b).plain, plain && of_a == EITHER);
                assert_int_equal(origin_at(&b, &a).plain, plain && of_b == EITHER);
                assert_resumes();
            } else {
                assert_mismatch();
            }
            stop_both();
        }
}

TEST(a_bad_certificate_does_not_lead_to_a_plain_link)
{
    struct net_options options = {.no_epmd = true, .listen = "127.0.0.1", .allow_plain = true};
    start(&a, "a@127.0.0.1", (struct secrets){"mesh", "", EITHER}, 0);
    certificates_use(&options, "other", "other_ca");
    options.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &options);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    party_await(&b, &b.failures, 1);
    assert_int_equal(party_reason(&b).refusal, REFUSAL_CERTIFICATE_AUTHORITY);
    assert_true(party_reason(&b).mismatch);
    assert_int_equal(party_count(&a, &a.ups), 0);
    stop_both();
}

/* Accepts a connection, reads its first bytes, writes the answer and closes it. Returns the first byte. */
static uint8_t serve_once(int listener, mesh_bytes answer)
{
    uint8_t in[4096] = {0};
    assert_int_equal(poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, PARTY_TIMEOUT_MS), 1);
    const int fd = accept(listener, NULL, NULL);
    assert_true(read(fd, in, sizeof in) > 0);
    assert_int_equal(write(fd, answer.data, answer.len), answer.len);
    close(fd);
    return in[0];
}

/* Dials a server that closes a TLS connection without an answer, and gives `answer` on a plain one. */
static struct net_reason dial_mute_server(enum transport transport, mesh_bytes answer)
{
    const uint16_t port = free_port();
    union socket_address address;
    assert_true(socket_parse("127.0.0.1", port, &address));
    const int listener = socket_listen(&address);
    assert_true(listener >= 0);
    start(&b, "b@127.0.0.1", (struct secrets){"new", "old", transport}, port);
    assert_int_equal(net_dial(b.net, "a@127.0.0.1"), MESH_OK);
    if (transport == TLS)
        assert_int_equal(serve_once(listener, mesh_str("")), HANDSHAKE_TLS_HELLO);
    assert_int_equal(serve_once(listener, answer), 0);
    party_await(&b, &b.failures, 1);
    const struct net_reason reason = party_reason(&b);
    struct net_stats stats;
    net_read_stats(b.net, &stats);
    assert_int_equal(stats.refusals[REFUSAL_TLS_ENDED], 0); /* To log "peer rejected" would be wrong here. */
    party_stop(&b);
    close(listener);
    return reason;
}

/* A plain BEAM node answers the probe. A proxy whose backend is down closes every connection. */
TEST(a_closed_connection_alone_is_no_refusal)
{
    struct net_reason reason = dial_mute_server(TLS, (mesh_bytes){"\0\3sok", 5});
    assert_true(reason.mismatch);
    assert_int_equal(reason.refusal, REFUSAL_NO_TLS);
    reason = dial_mute_server(TLS, mesh_str(""));
    assert_false(reason.mismatch);
    assert_string_equal(refusal_text(reason.refusal), "the connection closed during the TLS handshake");
    assert_false(dial_mute_server(PLAIN, mesh_str("")).mismatch);
}

int main(void)
{
    party_workers = (uint32_t)rounds_of(2, 0); /* Starting many workers would take most of the test's time. */
    certificates_begin();
    certificates_authority("ca");
    certificates_authority("other_ca");
    certificates_host("one", "127.0.0.1", "ca", -1, 1);
    certificates_host("other", "127.0.0.1", "other_ca", -1, 1);
    return cases_run(NULL, NULL);
}
