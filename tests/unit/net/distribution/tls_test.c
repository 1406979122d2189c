/* Tests of TLS between nodes: valid and invalid certificates, peers without TLS, reloading of changed files, and broken
 * connections. */
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/ssl.h>

#include "base/util/load.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/sockets/channel_io.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/cut.h"
#include "support/logged.h"
#include "support/net/certificates.h"
#include "support/net/party.h"

enum { WAIT_MS = PARTY_TIMEOUT_MS };

static struct party a, b;

/* Returns the options of a node without epmd. `name` is the name of its certificate, or NULL for a node without TLS. */
static struct net_options with(const char *name, const char *authority)
{
    struct net_options options = {.no_epmd = true, .listen = "127.0.0.1"};
    if (name != NULL)
        certificates_use(&options, name, authority);
    options.tls_wait_ms = WAIT_MS;
    return options;
}

static void start_both(const char *of_a, const char *authority_of_a, const char *of_b, const char *authority_of_b)
{
    struct net_options options = with(of_a, authority_of_a);
    party_start(&a, "a@127.0.0.1", &options);
    options = with(of_b, authority_of_b);
    options.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &options);
}

static void stop_both(void)
{
    party_stop(&b);
    party_stop(&a);
}

static uint64_t refusals_of(struct party *p, enum refusal why)
{
    return party_stats(p).refusals[why];
}

/* ---- two nodes --------------------------------------------------------------------------------------------------- */

/* Sends small messages, and large ones whose fragments span many TLS records. */
TEST(everything_arrives)
{
    enum { NUMBERS = 3000, LARGE = 20, CUTS = 4 };
    start_both("one", "ca", "one", "ca");
    party_connect(&b, &a);
    struct net_link *to_b = party_link(&a, b.name), *to_a = party_link(&b, a.name);
    struct block *large = party_binary(700001);
    for (int64_t i = 1; i <= NUMBERS; i++) {
        assert_int_equal(party_send(&a, to_b, 1, i, WAIT_MS), MESH_OK);
        assert_int_equal(party_send(&b, to_a, 2, i, WAIT_MS), MESH_OK);
        if (i % (NUMBERS / LARGE) == 0)
            assert_int_equal(party_send_bytes(&b, to_a, 3, large, WAIT_MS), MESH_OK);
        if (i % (NUMBERS / CUTS) == NUMBERS / CUTS / 2)
            cut_connections(0);
    }
    party_await_messages(&a, NUMBERS + LARGE);
    party_await_messages(&b, NUMBERS);
    assert_int_equal(a.large, large->len - 5);
    block_release(large);
    net_link_release(to_b);
    net_link_release(to_a);
    struct net_stats stats;
    net_read_stats(b.net, &stats);
    assert_true(stats.resumptions > 0);
    assert_logged("INFO link resumed on a new connection peer=?@127.0.0.1 *ms=[0-9]*");
    assert_int_equal(party_count(&a, &a.downs) + party_count(&b, &b.downs), 0);
    stop_both();
    assert_int_equal(a.disorder + b.disorder, 0);
    assert_int_equal(a.messages + b.messages, 2 * NUMBERS + LARGE);
}

/* Waits for `count` refusals, because a node counts a refusal only after it has sent it. Also checks the log. */
static void await_refusals(struct party *p, enum refusal why, uint64_t count)
{
    const uint64_t until = party_now_ms() + WAIT_MS;
    while (refusals_of(p, why) < count && party_now_ms() < until)
        usleep(1000);
    assert_int_equal(refusals_of(p, why), count);
    assert_logged("WARN peer rejected peer=\"?*\" why=\"%s\"", refusal_text(why));
}

/* Checks that a dial from b to a fails, and that each node reports the expected reason. */
static void assert_refused(enum refusal at_b, enum refusal at_a)
{
    assert_int_equal(net_dial(b.net, a.name), MESH_OK);
    party_await(&b, &b.failures, 1);
    const struct net_reason reason = party_reason(&b);
    if (reason.refusal != at_b)
        fail_msg("b says: %s", net_reason_text(&reason));
    await_refusals(&a, at_a, 1);
    assert_int_equal(party_count(&a, &a.ups), 0);
    stop_both();
}

TEST(nodes_without_tls_learn_the_reason)
{
    start_both("one", "ca", NULL, NULL);
    assert_refused(REFUSAL_NO_OWN_TLS, REFUSAL_NO_TLS);
    start_both(NULL, NULL, "one", "ca");
    assert_refused(REFUSAL_NO_TLS, REFUSAL_NO_OWN_TLS);
}

TEST(untrusted_certificates_are_refused)
{
    start_both("one", "ca", "other", "other_ca"); /* Neither node trusts the other's CA. */
    assert_refused(REFUSAL_CERTIFICATE_AUTHORITY, REFUSAL_OWN_CERTIFICATE);
    start_both("one", "ca", "other", "ca");
    assert_refused(REFUSAL_OWN_CERTIFICATE, REFUSAL_CERTIFICATE_AUTHORITY);
    start_both("early", "ca", "one", "ca");
    assert_refused(REFUSAL_CERTIFICATE_TIME, REFUSAL_OWN_CERTIFICATE);
}

/* The node at the dialled port has a certificate from the trusted CA, but for another host. */
TEST(another_host_is_refused)
{
    struct net_options options = with("local", "ca");
    party_start(&a, "a@localhost", &options);
    options = with("one", "ca");
    options.dial_port = net_port(a.net);
    party_start(&b, "b@127.0.0.1", &options);
    /* This changes only the name that b dials. Node a has its own copy. */
    snprintf(a.name, sizeof a.name, "a@127.0.0.1");
    assert_refused(REFUSAL_CERTIFICATE_HOST, REFUSAL_OWN_CERTIFICATE);
}

/* ---- a raw TLS client ---- */

/* Connects to a with a certificate, or with none, and sends a node name. Returns whether a has rejected the client. */
static bool is_turned_away(const char *certificate, const char *name)
{
    union socket_address to;
    char path[CERTIFICATES_PATH], file[32];
    uint8_t hello[64] = {0}, answer[64] = {0};
    const size_t len = 15 + strlen(name);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (certificate != NULL) {
        snprintf(file, sizeof file, "%s.pem", certificate);
        assert_int_equal(SSL_CTX_use_certificate_file(context, certificates_path(file, path), SSL_FILETYPE_PEM), 1);
        snprintf(file, sizeof file, "%s.key", certificate);
        assert_int_equal(SSL_CTX_use_PrivateKey_file(context, certificates_path(file, path), SSL_FILETYPE_PEM), 1);
    }
    SSL *ssl = SSL_new(context);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(socket_parse("127.0.0.1", net_port(a.net), &to));
    assert_int_equal(connect(fd, &to.any, sizeof to.v4), 0);
    SSL_set_fd(ssl, fd);
    hello[3] = (uint8_t)len;
    hello[4] = 'N';
    store_be64(hello + 5, DIST_OFFERED);
    store_be32(hello + 13, 7);
    store_be16(hello + 17, (uint16_t)strlen(name));
    memcpy(hello + 19, name, strlen(name));
    const bool shaken = SSL_connect(ssl) == 1 && SSL_write(ssl, hello, (int)len + 4) > 0;
    const int n = shaken ? SSL_read(ssl, answer, sizeof answer) : -1;
    SSL_free(ssl);
    SSL_CTX_free(context);
    close(fd);
    assert_true(n <= 0 || n >= 7);
    return n <= 0 || strcmp((const char *)answer + 4, "snot_allowed") == 0;
}

TEST(client_certificates_are_verified)
{
    static const struct {
        const char *certificate, *name;
        enum refusal why;
    } cases[] = {{NULL, "c@127.0.0.1", REFUSAL_NO_CERTIFICATE},
                 {"late", "c@127.0.0.1", REFUSAL_CERTIFICATE_TIME},
                 {"other", "c@127.0.0.1", REFUSAL_CERTIFICATE_AUTHORITY},
                 {"local", "c@127.0.0.1", REFUSAL_CERTIFICATE_HOST},
                 {"one", "c@localhost", REFUSAL_CERTIFICATE_HOST}};
    const struct net_options options = with("one", "ca");
    party_start(&a, "a@127.0.0.1", &options);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const uint64_t before = refusals_of(&a, cases[i].why);
        assert_true(is_turned_away(cases[i].certificate, cases[i].name));
        await_refusals(&a, cases[i].why, before + 1);
    }
    assert_false(is_turned_away("one", "c@127.0.0.1"));
    assert_false(is_turned_away("local", "c@localhost"));
    party_stop(&a);
}

/* Sends bytes to a, and closes the connection. */
static void send_and_close(const char *bytes, size_t len)
{
    union socket_address to;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(socket_parse("127.0.0.1", net_port(a.net), &to));
    assert_int_equal(connect(fd, &to.any, sizeof to.v4), 0);
    assert_int_equal(send(fd, bytes, len, MSG_NOSIGNAL), len);
    close(fd);
}

TEST(other_failures_of_a_handshake_are_told_apart)
{
    const struct net_options options = with("one", "ca");
    party_start(&a, "a@127.0.0.1", &options);
    certificates_make(&(struct certificates_spec){.name = "mail",
                                                  .host = "127.0.0.1",
                                                  .issuer = "ca",
                                                  .from_days = -1,
                                                  .until_days = 1,
                                                  .extended_key_usage = "emailProtection"});
    assert_true(is_turned_away("mail", "c@127.0.0.1"));
    await_refusals(&a, REFUSAL_CERTIFICATE, 1);
    send_and_close("\x16\3\1", 3); /* Sends only the start of a TLS record. */
    await_refusals(&a, REFUSAL_TLS_ENDED, 1);
    send_and_close("\x16\3\1\0\4\xff\0\0\0", 9); /* Sends a TLS message of an unknown type. */
    await_refusals(&a, REFUSAL_TLS, 1);
    party_stop(&a);
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

TEST(all_three_files_are_required)
{
    struct net_options options = with("one", "ca");
    options.tls_ca = NULL;
    assert_int_equal(party_try(&a, "a@127.0.0.1", &options), MESH_EINVAL);
}

TEST(an_idle_node_checks_its_files)
{
    certificates_host("idle", "127.0.0.1", "ca", -1, 100);
    struct net_options options = with("idle", "ca");
    options.tls_reload_ms = 5;
    party_start(&a, "a@127.0.0.1", &options);
    const struct net_stats before = party_stats(&a);
    assert_false(before.tls_files_refused);
    certificates_replace("idle.pem", "one.pem");
    party_await(&a, &a.unusable, 1);
    assert_true(party_stats(&a).tls_files_refused);
    certificates_replace("idle.key", "one.key");
    party_await(&a, &a.renewed, 1);
    assert_false(party_stats(&a).tls_files_refused);
    assert_true(party_stats(&a).expires_ms[EXPIRY_CERTIFICATE] < before.expires_ms[EXPIRY_CERTIFICATE]);
    party_stop(&a);
}

/* Replaces the certificate files of a running node, first with broken ones and then with valid ones. */
TEST(changed_files_are_reloaded)
{
    certificates_host("now", "127.0.0.1", "ca", -1, 1);
    certificates_replace("trusted.pem", "ca.pem");
    start_both("now", "trusted", "other", "other_ca");
    certificates_replace("now.pem", "ca.key");
    assert_true(is_turned_away("other", "c@127.0.0.1"));
    assert_false(is_turned_away("one", "c@127.0.0.1")); /* The old certificates stay in use. */
    assert_int_equal(party_count(&a, &a.unusable), 1);
    certificates_replace("now.pem", "other.pem");
    certificates_replace("now.key", "other.key");
    certificates_replace("trusted.pem", "other_ca.pem");
    party_connect(&b, &a);
    assert_int_equal(party_count(&a, &a.renewed), 1);
    assert_true(is_turned_away("one", "c@127.0.0.1"));
    stop_both();
}

int main(void)
{
    party_log = logged_sink;
    certificates_begin();
    certificates_authority("ca");
    certificates_authority("other_ca");
    certificates_host("one", "127.0.0.1", "ca", -1, 1);
    certificates_host("local", "localhost", "ca", -1, 1);
    certificates_host("other", "127.0.0.1", "other_ca", -1, 1);
    certificates_host("late", "127.0.0.1", "ca", -3, -1);
    certificates_host("early", "127.0.0.1", "ca", 1, 2);
    return cases_run(NULL, NULL);
}
