/* Tests of links between machines: every pair of settings, changing cookies, and peers or paths that try to get a link
 * without the cookie key. The program has a network namespace with two addresses, each of which is the source of the
 * connections to the other, so that its nodes see each other on different machines. */
#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>

#include <openssl/ssl.h>

#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"
#include "support/check.h"
#include "support/cut.h"
#include "support/net/certificates.h"
#include "support/net/party.h"
#include "support/rounds.h"

#define HOST_A "192.0.2.1"
#define HOST_B "192.0.2.2"
#define COOKIE "the present cookie"
#define OLD "the cookie before"
#define OTHER "another long cookie"

enum { RECORDED_MAX = 1 << 16 };

struct secrets {
    const char *cookie, *old_cookie;
    bool has_certificate, allow_plain;
};

static const struct secrets usual = {.cookie = COOKIE};
static struct party a, b;

static int try_start(struct party *p, const char *listen, struct secrets s, uint16_t dial_port)
{
    struct net_options options = {.no_epmd = true,
                                  .listen = listen,
                                  .dial_port = dial_port,
                                  .probe_ms = PARTY_TIMEOUT_MS,
                                  .cookie = mesh_str(s.cookie),
                                  .old_cookie = mesh_str(s.old_cookie != NULL ? s.old_cookie : ""),
                                  .allow_plain = s.allow_plain};
    if (s.has_certificate)
        certificates_use(&options, p == &a ? "a" : "b", "ca");
    return party_try(p, p == &a ? "a@" HOST_A : "b@" HOST_B, &options);
}

static void start(struct party *p, struct secrets s, uint16_t dial_port)
{
    assert_int_equal(try_start(p, p == &a ? HOST_A : HOST_B, s, dial_port), MESH_OK);
}

/* Waits for the end of b's first dial. Returns whether it has made a link. */
static bool await_dial(void)
{
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    while (party_count(&b, &b.ups) + party_count(&b, &b.failures) == 0 && party_now_ms() < until_ms)
        usleep(1000);
    assert_int_equal(party_count(&b, &b.ups) + party_count(&b, &b.failures), 1);
    return party_count(&b, &b.ups) == 1;
}

/* Starts both nodes, and lets b dial a. Returns whether they are linked. */
static bool dial(struct secrets of_a, struct secrets of_b)
{
    start(&a, of_a, 0);
    start(&b, of_b, net_port(a.net));
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    if (!await_dial())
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
    assert_int_equal(net_link_certificate_matches(link, mesh_str(peer == &a ? HOST_A : HOST_B)),
                     origin.protection == PROTECTION_CERTIFICATE);
    net_link_release(link);
    return origin;
}

/* Sends `number` in both directions, and waits until it has arrived. The numbers must count up from 1. */
static void exchange(int64_t number)
{
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    assert_int_equal(party_send(&a, to_b, 1, number, PARTY_TIMEOUT_MS), MESH_OK);
    assert_int_equal(party_send(&b, to_a, 1, number, PARTY_TIMEOUT_MS), MESH_OK);
    party_await_messages(&a, (uint64_t)number);
    party_await_messages(&b, (uint64_t)number);
    net_link_release(to_b);
    net_link_release(to_a);
}

static void assert_resumes(void)
{
    assert_true(cut_connections(0) > 0);
    exchange(1);
    assert_true(party_stats(&b).resumptions > 0);
    assert_int_equal(party_count(&a, &a.downs) + party_count(&b, &b.downs), 0);
}

static void assert_mismatch(enum refusal refusal)
{
    const struct net_reason reason = party_reason(&b);
    assert_string_equal(refusal_text(reason.refusal), refusal_text(refusal));
    assert_true(reason.mismatch);
    assert_int_equal(reason.serving_state, HANDSHAKE_NEWCOMER);
    assert_false(reason.needs_plain);
    assert_int_equal(party_count(&a, &a.ups), 0);
}

static uint64_t refusals_at(struct party *p)
{
    const struct net_stats stats = party_stats(p);
    uint64_t sum = 0;
    for (size_t i = 0; i < REFUSAL_KINDS; i++)
        sum += stats.refusals[i];
    return sum;
}

/* ---- two nodes ---- */

/* Two nodes use certificates if both have one. Otherwise they use the key, unless one of them requires certificates. */
TEST(links_between_machines_are_encrypted_with_every_pair_of_settings)
{
    for (unsigned bits = 0; bits < 16; bits++) {
        const struct secrets of_a = {COOKIE, NULL, bits & 1, bits & 2}, of_b = {COOKIE, NULL, bits & 4, bits & 8};
        const bool both = of_a.has_certificate && of_b.has_certificate;
        const bool a_insists = of_a.has_certificate && !of_a.allow_plain;
        const bool b_insists = of_b.has_certificate && !of_b.allow_plain;
        assert_int_equal(dial(of_a, of_b), both || !(a_insists || b_insists));
        if (party_count(&b, &b.ups) == 0) {
            assert_mismatch(a_insists ? REFUSAL_NO_OWN_TLS : REFUSAL_NO_TLS);
        } else {
            assert_int_equal(origin_at(&a, &b).protection, both ? PROTECTION_CERTIFICATE : PROTECTION_KEY);
            assert_int_equal(origin_at(&b, &a).protection, both ? PROTECTION_CERTIFICATE : PROTECTION_KEY);
            assert_int_equal(origin_at(&a, &b).plain, of_a.has_certificate && !both);
            assert_int_equal(refusals_at(&a) + refusals_at(&b), 0);
            assert_resumes();
        }
        stop_both();
    }
}

TEST(nodes_link_only_if_they_share_a_cookie)
{
    static const struct {
        struct secrets listener, dialler;
        bool links, old_at_listener, old_at_dialler;
    } cases[] = {
        {{OLD, NULL, false, false}, {COOKIE, OLD, false, false}, true, false, true},
        {{COOKIE, OLD, false, false}, {OLD, NULL, false, false}, true, true, false},
        {{COOKIE, OLD, false, false}, {COOKIE, OLD, false, false}, true, false, false},
        {{"short", NULL, false, true}, {COOKIE, "short", false, true}, true, false, true},
        {{OLD, NULL, false, false}, {COOKIE, NULL, false, false}, false, false, false},
        {{OLD, NULL, true, true}, {COOKIE, NULL, false, true}, false, false, false},
        {{COOKIE, OLD, false, false}, {OTHER, OTHER "2", false, false}, false, false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(dial(cases[i].listener, cases[i].dialler), cases[i].links);
        if (cases[i].links) {
            assert_int_equal(origin_at(&a, &b).protection, PROTECTION_KEY);
            assert_int_equal(origin_at(&a, &b).old_cookie, cases[i].old_at_listener);
            assert_int_equal(origin_at(&b, &a).old_cookie, cases[i].old_at_dialler);
            assert_resumes();
        } else {
            assert_mismatch(REFUSAL_DIGEST);
        }
        stop_both();
    }
}

TEST(a_short_cookie_stays_on_its_machine)
{
    const struct secrets fifteen = {.cookie = "fifteen bytes.."}, sixteen = {.cookie = "sixteen bytes..."};
    assert_int_equal(try_start(&a, HOST_A, fifteen, 0), MESH_EINVAL);
    assert_int_equal(try_start(&a, NULL, fifteen, 0), MESH_EINVAL);
    assert_int_equal(try_start(&a, HOST_A, (struct secrets){COOKIE, fifteen.cookie, false, false}, 0), MESH_EINVAL);
    start(&a, sixteen, 0);
    assert_int_equal(try_start(&b, "127.0.0.1", fifteen, net_port(a.net)), MESH_OK);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    assert_false(await_dial());
    assert_int_equal(party_reason(&b).refusal, REFUSAL_SHORT_COOKIE);
    assert_true(party_reason(&b).mismatch);
    assert_int_equal(refusals_at(&a), 0); /* Node b has sent no TLS hello. */
    stop_both();
    assert_true(dial((struct secrets){"c", NULL, true, false}, (struct secrets){"c", NULL, true, false}));
    stop_both();
}

/* A peer with only the cookie must not resume a link that was made with a certificate, and thus inherit its rights. Nor
 * may a plain connection resume an encrypted link. */
TEST(a_link_resumes_with_no_other_kind_of_protection)
{
    static struct net_link link;
    SSL_CTX *context = cookie_key_make_context();
    struct attempt plain = {.channel = CHANNEL_NONE}, without_key = plain;
    without_key.channel.tls = tls_create(&(struct tls_options){.context = context});
    for (enum protection first = PROTECTION_NONE; first <= PROTECTION_CERTIFICATE; first++) {
        link.origin.protection = first;
        assert_int_equal(protection_suits_link(&plain, &link), first == PROTECTION_NONE);
        assert_int_equal(protection_suits_link(&without_key, &link), first == PROTECTION_CERTIFICATE);
    }
    channel_close(&without_key.channel);
    SSL_CTX_free(context);
}

/* ---- a node and the test's own end of a connection ---- */

static int await_input(int fd)
{
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PARTY_TIMEOUT_MS), 1);
    return fd;
}

static void put(int fd, mesh_bytes bytes)
{
    assert_int_equal(send(fd, bytes.data, bytes.len, MSG_NOSIGNAL), bytes.len);
}

/* Returns a blocking connection to a. */
static int connect_to_a(void)
{
    union socket_address address;
    assert_true(socket_parse(HOST_A, net_port(a.net), &address));
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, &address.any, sizeof address.v4), 0);
    return fd;
}

/* Starts b, and has it dial a port of the test in place of a. Returns the listening socket. */
static int intercept_dial(struct secrets of_b)
{
    union socket_address address;
    assert_true(socket_parse(HOST_A, 0, &address));
    const int listener = socket_listen(&address);
    start(&b, of_b, socket_port(listener));
    assert_int_equal(net_dial(b.net, "a@" HOST_A), MESH_OK);
    return listener;
}

/* A socket no longer reports its peer after a reset. A short cookie must not be blamed for that. */
TEST(a_connection_that_was_reset_is_still_known_to_be_local)
{
    union socket_address address;
    assert_true(socket_parse("127.0.0.1", 0, &address));
    const int listener = socket_listen(&address), fd = socket(AF_INET, SOCK_STREAM, 0);
    socket_set_port(&address, socket_port(listener));
    assert_int_equal(connect(fd, &address.any, sizeof address.v4), 0);
    close(listener);
    assert_false(socket_peer(await_input(fd), &(union socket_address){0}));
    assert_true(socket_is_local(fd, &address));
    close(fd);
}

static bool no_challenge_is_open(void *context, uint32_t challenge)
{
    (void)context, (void)challenge;
    return false;
}

/* Runs the handshake of a BEAM node that has the right cookie, until it has ended or the node closes the connection.
 * Returns whether the node has proved that it has the cookie too. */
static bool shake_hands_plainly(int fd, bool dials)
{
    const struct handshake_config config = {.name = mesh_str(dials ? "beam@" HOST_B : "a@" HOST_A),
                                            .cookie = mesh_str(COOKIE),
                                            .flags = DIST_OFFERED,
                                            .creation = 7,
                                            .outstanding = no_challenge_is_open};
    struct handshake h;
    uint8_t bytes[RECORDED_MAX];
    enum handshake_event event = HANDSHAKE_MORE;
    if (dials)
        handshake_dial(&h, &config, mesh_str(a.name), 1, 0);
    else
        handshake_accept(&h, &config, 1, 0);
    for (ssize_t n = 1; n > 0 && event == HANDSHAKE_MORE;) {
        put(fd, handshake_output(&h));
        n = read(await_input(fd), bytes, sizeof bytes);
        for (mesh_bytes in = {bytes, n > 0 ? (size_t)n : 0}; in.len > 0 && event == HANDSHAKE_MORE;)
            if ((event = handshake_feed(&h, &in, 0)) == HANDSHAKE_NAMED)
                event = handshake_answer(&h, HANDSHAKE_OK);
    }
    if (event == HANDSHAKE_AUTHENTICATED) {
        handshake_finish(&h);
        put(fd, handshake_output(&h));
    }
    return event == HANDSHAKE_AUTHENTICATED;
}

TEST(a_plain_dialler_needs_allow_plain_although_it_has_the_cookie)
{
    for (int allows = 0; allows < 2; allows++) {
        start(&a, (struct secrets){COOKIE, NULL, false, allows}, 0);
        const int fd = connect_to_a();
        assert_int_equal(shake_hands_plainly(fd, true), allows);
        if (allows)
            party_await(&a, &a.ups, 1);
        else
            assert_int_equal(read(await_input(fd), &(char){0}, 1), 0);
        assert_int_equal(party_count(&a, &a.ups), allows);
        assert_string_equal(party_stats(&a).plain_peer.name, allows ? "" : "beam@" HOST_B);
        close(fd);
        party_stop(&a);
    }
}

/* To the dialler, a network path that blocks TLS looks the same as a BEAM node. Neither may get a digest of the
 * cookie. */
TEST(a_dialler_never_falls_back_to_plain_text)
{
    for (int allows = 0; allows < 2; allows++) {
        const int listener = intercept_dial((struct secrets){COOKIE, NULL, false, allows});
        bool has_digest = false;
        for (int connections = allows ? 1 : 2; connections > 0; connections--) {
            const int fd = accept(await_input(listener), NULL, NULL);
            has_digest |= shake_hands_plainly(fd, false);
            if (connections == 1)
                assert_int_equal(await_dial(), allows);
            close(fd);
        }
        assert_int_equal(has_digest, allows);
        if (!allows) {
            assert_true(party_reason(&b).mismatch && party_reason(&b).needs_plain);
            assert_non_null(strstr(refusal_text(party_reason(&b).refusal), "allow-plain"));
        }
        party_stop(&b);
        close(listener);
    }
}

TEST(a_server_cannot_present_a_certificate_in_place_of_the_key)
{
    char certificate[CERTIFICATES_PATH], key[CERTIFICATES_PATH];
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    assert_int_equal(SSL_CTX_use_certificate_chain_file(context, certificates_path("a.pem", certificate)), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(context, certificates_path("a.key", key), SSL_FILETYPE_PEM), 1);
    const int listener = intercept_dial(usual), fd = accept(await_input(listener), NULL, NULL);
    SSL *ssl = SSL_new(context);
    SSL_set_fd(ssl, fd);
    assert_true(SSL_accept(ssl) <= 0);
    assert_false(await_dial());
    assert_int_equal(party_reason(&b).refusal, REFUSAL_NO_OWN_TLS);
    SSL_free(ssl);
    SSL_CTX_free(context);
    close(fd);
    close(listener);
    party_stop(&b);
}

/* The bytes that each end of a connection has sent. */
struct recording {
    uint8_t bytes[2][RECORDED_MAX];
    size_t len[2];
};

/* Forwards b's connection to a until both have their link, and records it. Leaves both ends open. */
static void forward_handshake(int listener, struct pollfd ends[2], struct recording *r)
{
    ends[0] = (struct pollfd){.fd = accept(await_input(listener), NULL, NULL), .events = POLLIN};
    ends[1] = (struct pollfd){.fd = connect_to_a(), .events = POLLIN};
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    while (party_count(&a, &a.ups) + party_count(&b, &b.ups) < 2) {
        assert_true(poll(ends, 2, 1) >= 0 && party_now_ms() < until_ms);
        for (int i = 0; i < 2; i++) {
            uint8_t *at = r->bytes[i] + r->len[i];
            const ssize_t n = ends[i].revents != 0 ? read(ends[i].fd, at, RECORDED_MAX - r->len[i]) : 0;
            assert_true(n >= 0);
            put(ends[1 - i].fd, (mesh_bytes){at, (size_t)n});
            r->len[i] += (size_t)n;
        }
    }
}

static void record_handshake(int listener, struct recording *r)
{
    struct pollfd ends[2];
    forward_handshake(listener, ends, r);
    close(ends[0].fd);
    close(ends[1].fd);
}

TEST(a_replayed_handshake_gets_no_link)
{
    static struct recording r;
    uint8_t answer[RECORDED_MAX];
    start(&a, usual, 0);
    int listener = intercept_dial(usual);
    record_handshake(listener, &r);
    close(listener);
    stop_both();
    assert_null(memmem(r.bytes[0], r.len[0], "b@" HOST_B, sizeof "b@" HOST_B - 1));
    /* A BEAM node would read this length from the first two bytes of the TLS hello. */
    assert_true(r.len[0] > (22 << 8 | 3) + 2);

    start(&a, usual, 0);
    int fd = connect_to_a();
    put(fd, (mesh_bytes){r.bytes[0], r.len[0]});
    while (read(await_input(fd), answer, sizeof answer) > 0)
        ;
    close(fd);
    assert_int_equal(party_stats(&a).refusals[REFUSAL_TLS], 1);
    assert_int_equal(party_count(&a, &a.ups), 0);

    listener = intercept_dial(usual);
    fd = accept(await_input(listener), NULL, NULL);
    put(await_input(fd), (mesh_bytes){r.bytes[1], r.len[1]});
    assert_false(await_dial());
    assert_int_equal(party_reason(&b).refusal, REFUSAL_TLS);
    close(fd);
    close(listener);
    stop_both();
}

/* When two nodes dial each other at once, one of them abandons its connection. */
TEST(a_dialler_that_leaves_after_a_right_hello_is_not_reported)
{
    static struct recording r;
    uint8_t answer[RECORDED_MAX];
    start(&a, usual, 0);
    const int listener = intercept_dial(usual);
    record_handshake(listener, &r);
    close(listener);
    stop_both();

    start(&a, usual, 0);
    const int fd = connect_to_a();
    put(fd, (mesh_bytes){r.bytes[0], SSL3_RT_HEADER_LENGTH + (size_t)(r.bytes[0][3] << 8 | r.bytes[0][4])});
    assert_true(read(await_input(fd), answer, sizeof answer) > 0);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    while (read(await_input(fd), answer, sizeof answer) > 0)
        ;
    close(fd);
    assert_int_equal(refusals_at(&a), 0);
    party_stop(&a);
}

/* The redial of a broken link finds that the peer has restarted, as it does when certificates are turned on. */
TEST(a_peer_that_returns_with_a_certificate_is_linked_with_it)
{
    static struct recording r;
    static struct party restarted;
    struct pollfd ends[2];
    union socket_address address;
    assert_true(socket_parse(HOST_A, 0, &address));
    const int listener = socket_listen(&address);
    struct net_options options = {.no_epmd = true,
                                  .listen = HOST_A,
                                  .port = socket_port(listener),
                                  .cookie = mesh_str(COOKIE),
                                  .allow_plain = true};
    certificates_use(&options, "a", "ca");
    start(&a, usual, 0);
    /* The first run of node a cannot dial back to this address. */
    assert_int_equal(try_start(&b, "127.0.0.1", (struct secrets){COOKIE, NULL, true, true}, options.port), MESH_OK);
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    const int plain = accept(await_input(listener), NULL, NULL);
    put(await_input(plain), (mesh_bytes){"\0\14snot_allowed\0\4skey", 20});
    forward_handshake(listener, ends, &r);
    assert_int_equal(origin_at(&b, &a).protection, PROTECTION_KEY);
    close(plain);
    close(listener);

    party_start(&restarted, a.name, &options);
    close(ends[0].fd);
    party_await(&b, &b.ups, 2);
    assert_int_equal(origin_at(&b, &a).protection, PROTECTION_CERTIFICATE);
    close(ends[1].fd);
    party_stop(&restarted);
    stop_both();
}

/* ---- two TLS sessions ---- */

static void count_key_updates(int is_sent, int version, int type, const void *bytes, size_t len, SSL *ssl, void *count)
{
    (void)version, (void)ssl;
    *(int *)count += !is_sent && type == SSL3_RT_HANDSHAKE && len > 0 && *(const uint8_t *)bytes == SSL3_MT_KEY_UPDATE;
}

TEST(a_session_has_an_ephemeral_exchange_renews_its_keys_and_closes_by_halves)
{
    static char in[TLS_READ_MIN_BYTES];
    const mesh_bytes word = mesh_str("word");
    SSL_CTX *context = cookie_key_make_context();
    struct tls_options options = {.context = context, .key.cookie = mesh_str(COOKIE)};
    struct tls *server = tls_create(&options);
    options.host = mesh_str(HOST_A);
    struct tls *client = tls_create(&options);
    int fds[2], updates = 0;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    SSL_set_msg_callback(server->ssl, count_key_updates);
    SSL_set_msg_callback_arg(server->ssl, &updates);
    assert_int_equal(tls_write(client, fds[0], &word, 1), -EAGAIN);
    assert_int_equal(tls_read(server, fds[1], in, sizeof in), -EAGAIN);
    assert_int_equal(tls_read(client, fds[0], in, sizeof in), -EAGAIN);
    client->records = TLS_RECORDS_PER_KEY - 2;
    for (int i = 0; i < 4; i++) {
        assert_int_equal(tls_write(client, fds[0], &word, 1), word.len);
        assert_int_equal(tls_read(server, fds[1], in, sizeof in), word.len);
        assert_memory_equal(in, word.data, word.len);
        assert_int_equal(updates, i >= 2);
    }
    EVP_PKEY *ephemeral = NULL;
    assert_int_equal(SSL_version(server->ssl), TLS1_3_VERSION);
    assert_int_equal(SSL_get_peer_tmp_key(client->ssl, &ephemeral), 1);
    assert_true(tls_uses_key(server) && tls_uses_key(client));
    EVP_PKEY_free(ephemeral);

    /* A stopping node ends its output, and would resume the link unless it then got the peer's end packet. */
    tls_end_output(client);
    assert_int_equal(tls_flush(client, fds[0]), 0);
    assert_int_equal(tls_read(server, fds[1], in, sizeof in), 0);
    assert_int_equal(tls_write(server, fds[1], &word, 1), word.len);
    assert_int_equal(tls_read(client, fds[0], in, sizeof in), word.len);
    tls_destroy(client, -1);
    tls_destroy(server, -1);
    SSL_CTX_free(context);
    close(fds[0]);
    close(fds[1]);
}

/* Starts a with one worker, and opens connections to it. Then freezes that worker in a message from b. */
static void connect_and_freeze(int *fds, int count)
{
    const uint32_t usual_workers = party_workers;
    const uint64_t until_ms = party_now_ms() + PARTY_TIMEOUT_MS;
    party_workers = 1;
    assert_true(dial(usual, usual));
    party_workers = usual_workers;
    const uint64_t accepted = party_stats(&a).accepted + (uint64_t)count;
    for (int i = 0; i < count; i++)
        fds[i] = connect_to_a();
    while (party_stats(&a).accepted < accepted && party_now_ms() < until_ms)
        usleep(1000);
    assert_true(party_stats(&a).accepted >= accepted);
    exchange(1);
    party_set_frozen(&a, true);
    /* Node a sends nothing, since it might freeze before it has written. */
    struct net_link *to_a = party_link(&b, a.name);
    assert_int_equal(party_send(&b, to_a, 1, 2, PARTY_TIMEOUT_MS), MESH_OK);
    party_await_messages(&a, 2);
    net_link_release(to_a);
}

/* An overloaded node that began with the oldest hellos would spend its time on handshakes that are about to expire. */
TEST(the_latest_of_the_waiting_hellos_is_answered_first)
{
    enum { DIALLERS = 4 };
    const struct tls_options options = {
        .context = cookie_key_make_context(), .host = mesh_str(HOST_A), .key.cookie = mesh_str(COOKIE)};
    const mesh_bytes word = mesh_str("word");
    const int answers = epoll_create1(0);
    int fds[DIALLERS];
    connect_and_freeze(fds, DIALLERS);
    for (int i = 0; i < DIALLERS; i++) {
        struct tls *client = tls_create(&options);
        struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.fd = fds[i]};
        assert_int_equal(tls_write(client, fds[i], &word, 1), -EAGAIN);
        assert_int_equal(epoll_ctl(answers, EPOLL_CTL_ADD, fds[i], &event), 0);
        tls_destroy(client, -1);
    }
    party_set_frozen(&a, false);
    for (int i = DIALLERS - 1; i >= 0; i--) {
        struct epoll_event event;
        assert_int_equal(epoll_wait(answers, &event, 1, PARTY_TIMEOUT_MS), 1);
        assert_int_equal(event.data.fd, fds[i]);
        close(fds[i]);
    }
    close(answers);
    SSL_CTX_free(options.context);
    stop_both();
}

static bool enter_network(void)
{
    return unshare(CLONE_NEWNET) == 0 &&
           system("ip link set lo up && ip address add " HOST_A " dev lo && ip address add " HOST_B " dev lo && "
                  "ip route replace local " HOST_A " dev lo src " HOST_B " && "
                  "ip route replace local " HOST_B " dev lo src " HOST_A) == 0;
}

int main(void)
{
    if (!enter_network()) {
        puts("skipped: a network namespace needs root and ip");
        return 77;
    }
    party_workers = (uint32_t)rounds_of(2, 0); /* Starting many workers would take most of the test's time. */
    certificates_begin();
    certificates_authority("ca");
    certificates_host("a", HOST_A, "ca", -1, 1);
    certificates_host("b", HOST_B, "ca", -1, 1);
    return cases_run(NULL, NULL);
}
