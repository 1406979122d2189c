/* Tests of a node's TLS files, on a logical clock: which of them start a node, which replace good ones, and how their
 * expiry is announced. */
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "net/distribution/sockets/credentials_io.h"
#include "support/check.h"
#include "support/net/certificates.h"
#include "support/shortage.h"

#define HOST "127.0.0.1"
#define REFUSED "ERROR cannot reload TLS certificates; keeping the old ones why="
#define RELOADED "INFO TLS certificates reloaded days="
#define DOUBTED "WARN peers may reject this node's TLS certificate why="
#define SOON "WARN TLS certificate expires soon part="
#define EXPIRED "ERROR TLS certificate has expired part="
#define UNTRUSTED "the certificate is not signed by a trusted CA"

static const int64_t hour_s = EXPIRY_HOUR_S, day_s = EXPIRY_DAY_S;

static struct logger logger;
static char logged[4096]; /* The lines that were logged since the last assertion. */
static struct credentials *credentials;
static int64_t now_s;

static void on_log(void *context, const mesh_log_event *event)
{
    (void)context;
    const size_t len = strlen(logged);
    assert_true(len + LOG_LINE_MAX_BYTES < sizeof logged);
    logged[len + log_line(event, false, logged + len, LOG_LINE_MAX_BYTES)] = '\0';
}

/* Asserts that exactly one line was logged, and that it has both texts. */
static void assert_logged(const char *message, const char *detail)
{
    assert_contains(logged, message);
    assert_contains(logged, detail);
    assert_string_equal(strchr(logged, '\n'), "\n");
    logged[0] = '\0';
}

static void assert_silent(void)
{
    assert_string_equal(logged, "");
}

struct files {
    const char *cert, *key, *ca;
};

static const struct files good = {"good.pem", "good.key", "ca.pem"};

/* Installs the files that are not NULL. */
static void install(struct files files)
{
    if (files.cert != NULL)
        certificates_replace("node.pem", files.cert);
    if (files.key != NULL)
        certificates_replace("node.key", files.key);
    if (files.ca != NULL)
        certificates_replace("trusted.pem", files.ca);
}

static int try_start(mesh_reason *error)
{
    char paths[3][CERTIFICATES_PATH];
    const struct credentials_files files = {certificates_path("node.pem", paths[0]),
                                            certificates_path("node.key", paths[1]),
                                            certificates_path("trusted.pem", paths[2])};
    credentials_destroy(credentials);
    credentials = NULL;
    logged[0] = '\0';
    now_s = time(NULL);
    return credentials_create(&files, mesh_str(HOST), &logger, now_s, &credentials, error);
}

static void start(struct files files)
{
    mesh_reason error;
    install(files);
    if (try_start(&error) != MESH_OK)
        fail_msg("%s", error.text);
}

static void refresh_at(int64_t time_s)
{
    now_s = time_s;
    credentials_refresh(credentials, now_s, UINT32_MAX);
}

static void assert_refused(struct files files, const char *why)
{
    const SSL_CTX *before = credentials_context(credentials);
    install(files);
    refresh_at(now_s);
    assert_logged(REFUSED, why);
    assert_ptr_equal(credentials_context(credentials), before);
    assert_true(credentials_read_status(credentials).refused);
}

static void assert_reloaded(struct files files)
{
    install(files);
    refresh_at(now_s);
    assert_logged(RELOADED, "");
    assert_false(credentials_read_status(credentials).refused);
}

static int64_t expires_s(enum expiry_part part)
{
    return credentials_read_status(credentials).expires_s[part];
}

/* ---- Faulty files ---- */

static const struct faulty {
    struct files files;
    const char *why;
    bool starts; /* Whether the node starts anyway, since some peers may accept the files. */
} faulty[] = {
    {{"edwards.pem", NULL, NULL}, "node.key: the key does not match the certificate", false},
    {{NULL, "weak.key", NULL}, "node.key: the key does not match the certificate", false},
    {{NULL, "foreign.key", NULL}, "node.key: the key does not match the certificate", false},
    {{"locked.pem", "locked.key", NULL}, "node.key: the key is encrypted", false},
    {{"good.key", NULL, NULL}, "node.pem: cannot load the certificate", false},
    {{NULL, "good.pem", NULL}, "node.key: no complete private key", false},
    {{NULL, NULL, "good.key"}, "trusted.pem: cannot load the CA certificates", false},
    {{"late.pem", "late.key", NULL}, "node.pem: the certificate has expired", false},
    {{"local.pem", "local.key", NULL}, "node.pem: the certificate is not for " HOST, false},
    {{"weak.pem", "weak.key", NULL}, "node.pem: the certificate's key is too weak", false},
    {{"early.pem", "early.key", NULL}, "node.pem: the certificate is not yet valid; it will be at 2", true},
    {{"deep.pem", "deep.key", NULL}, "the issuer /CN=middle is missing", true},
    {{"foreign.pem", "foreign.key", NULL}, "the issuer /CN=other_ca is missing", true},
    {{NULL, NULL, "other_ca.pem"}, UNTRUSTED, true},
    {{"server.pem", "server.key", NULL}, "the key usage of the certificate excludes a TLS client", true},
    {{"client.pem", "client.key", NULL}, "the key usage of the certificate excludes a TLS server", true},
    {{"signless.pem", "signless.key", NULL}, "the key usage of the certificate excludes a TLS", true},
    {{"curve.pem", "curve.key", NULL}, "a TLS handshake with the certificate and its key fails", true},
    {{"of_weak.pem", "of_weak.key", "weak_ca.pem"}, "ca key too small", true},
    {{NULL, NULL, "ca_late.pem"}, "the CA certificate /CN=ca has expired", true},
    {{"deep_early.pem", "deep.key", NULL}, "the CA certificate /CN=middle is not yet valid", true},
};

TEST(faulty_files_do_not_replace_good_ones)
{
    start(good);
    assert_silent();
    for (size_t i = 0; i < sizeof faulty / sizeof *faulty; i++) {
        assert_refused(faulty[i].files, faulty[i].why);
        install(good);
    }
    assert_reloaded(good);
}

/* Also checks that mesh_check_tls_files gives the same result and the same log lines as a start. */
TEST(a_start_fails_or_warns)
{
    char cert[CERTIFICATES_PATH], key[CERTIFICATES_PATH], ca[CERTIFICATES_PATH];
    mesh_reason why;
    certificates_path("node.pem", cert);
    certificates_path("node.key", key);
    certificates_path("trusted.pem", ca);
    for (size_t i = 0; i < sizeof faulty / sizeof *faulty; i++) {
        install(good);
        install(faulty[i].files);
        assert_int_equal(mesh_check_tls_files("a@" HOST, cert, key, ca, &why),
                         faulty[i].starts ? MESH_OK : MESH_EINVAL);
        assert_contains(why.text, faulty[i].why);
        assert_int_equal(strstr(why.text, "peers may reject") != NULL, faulty[i].starts);
    }
    install(good);
    assert_int_equal(mesh_check_tls_files("a@" HOST, cert, key, ca, &why), MESH_OK);
    assert_string_equal(why.text, "");
    assert_int_equal(mesh_check_tls_files("a@" HOST, cert, NULL, ca, NULL), MESH_EINVAL);
    assert_int_equal(mesh_check_tls_files("a", cert, key, ca, NULL), MESH_EINVAL);
}

TEST(missing_files_are_named)
{
    char path[CERTIFICATES_PATH];
    mesh_reason error;
    start(good);
    assert_int_equal(unlink(certificates_path("node.key", path)), 0);
    assert_refused((struct files){NULL, NULL, NULL}, "node.key: No such file");
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_equal(try_start(&error), MESH_EINVAL);
    assert_int_equal(rmdir(path), 0);
    assert_contains(error.text, "node.key: not a regular file");
}

TEST(a_renewal_is_read_after_a_shortage_of_descriptors)
{
    start(good);
    install(good);
    const rlim_t usual = shortage_leave_descriptors(0);
    assert_refused((struct files){0}, "Too many open files");
    shortage_limit_descriptors(usual);
    assert_reloaded((struct files){0});
}

TEST(half_written_files_are_refused)
{
    static const struct files whole = {"deep_chain.pem", "deep.key", "both_cas.pem"};
    static const char *const names[] = {"node.pem", "node.key", "trusted.pem"};
    enum { CUTS = 5 };
    start(good);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char path[CERTIFICATES_PATH];
        struct stat s;
        install(whole);
        assert_int_equal(stat(certificates_path(names[i], path), &s), 0);
        for (int cut = CUTS - 1; cut >= 0; cut--) {
            assert_int_equal(truncate(path, s.st_size * cut / CUTS), 0);
            assert_refused((struct files){NULL, NULL, NULL}, "");
        }
    }
    assert_reloaded(whole);
}

/* ---- Renewals ---- */

TEST(files_may_arrive_one_after_another)
{
    start(good);
    assert_refused((struct files){.cert = "edwards.pem"}, "does not match");
    assert_reloaded((struct files){.key = "edwards.key"});
    assert_refused((struct files){.key = "foreign.key"}, "does not match");
    assert_refused((struct files){.cert = "foreign.pem"}, UNTRUSTED);
    install((struct files){.ca = "both_cas.pem"});
    refresh_at(now_s);
    assert_contains(logged, DOUBTED);
    assert_contains(logged, "the previous CA file, which peers may still have, lacks the new CA");
    assert_contains(logged, RELOADED);
}

TEST(the_ca_rotates_through_a_bundle)
{
    start(good);
    const int64_t old_s = expires_s(EXPIRY_CA);
    assert_reloaded((struct files){.ca = "both_cas.pem"});
    assert_int_equal(expires_s(EXPIRY_CA), old_s);
    assert_refused((struct files){.ca = "other_ca.pem"}, UNTRUSTED); /* It is too early to drop the old CA. */
    assert_reloaded((struct files){"foreign.pem", "foreign.key", "both_cas.pem"});
    assert_true(expires_s(EXPIRY_CA) > old_s);
    assert_reloaded((struct files){.ca = "other_and_late.pem"}); /* An expired CA that signs nothing is harmless. */
    assert_reloaded((struct files){.ca = "other_ca.pem"});
}

TEST(a_refusal_is_repeated_hourly_and_ends_when_the_files_become_valid)
{
    start(good);
    assert_refused((struct files){"early.pem", "early.key", NULL}, "not yet valid");
    refresh_at(now_s + hour_s - 1);
    assert_silent();
    refresh_at(now_s + 1);
    assert_logged(REFUSED, "not yet valid");
    assert_true(credentials_read_status(credentials).refused);
    refresh_at(now_s + day_s);
    assert_logged(RELOADED "198", "");
    assert_false(credentials_read_status(credentials).refused);
    refresh_at(now_s + 1);
    assert_silent();
}

/* The peers trust this node's CA, and this node trusts only theirs. */
TEST(a_renewal_may_keep_a_fault_but_not_add_one)
{
    start((struct files){"good.pem", "good.key", "other_ca.pem"});
    assert_logged(DOUBTED, UNTRUSTED);
    assert_refused((struct files){"early.pem", "early.key", NULL}, "not yet valid");
    assert_refused((struct files){"server.pem", "server.key", NULL}, "excludes a TLS client");
    install((struct files){"edwards.pem", "edwards.key", NULL});
    refresh_at(now_s);
    assert_contains(logged, DOUBTED);
    assert_contains(logged, RELOADED);
}

TEST(a_renewal_that_drops_a_name_warns)
{
    certificates_named("wild", HOST, "*.bank.test", "ca", -1, 200);
    certificates_named("wild_again", HOST, "*.bank.test", "ca", -1, 200);
    start((struct files){"wild.pem", "wild.key", "ca.pem"});
    assert_reloaded((struct files){"wild_again.pem", "wild_again.key", NULL});
    install(good);
    refresh_at(now_s);
    assert_contains(logged, "lacks the DNS name *.bank.test, which the previous one had");
    assert_contains(logged, RELOADED);
}

/* ---- Expiry ---- */

static void assert_announced(enum expiry_part part, const char *fields)
{
    const int64_t at_s = expires_s(part);
    refresh_at(at_s - 28 * day_s - 1);
    assert_silent();
    refresh_at(now_s + 1);
    assert_contains(logged, " days=28\n");
    assert_logged(SOON, fields);
    refresh_at(now_s + day_s - 1);
    assert_silent();
    refresh_at(now_s + 1);
    assert_logged(SOON, " days=27\n");
    refresh_at(at_s - 1);
    assert_logged(SOON, " days=0\n");
    refresh_at(at_s);
    assert_logged(EXPIRED, fields);
    refresh_at(at_s + hour_s - 1);
    assert_silent();
    refresh_at(at_s + hour_s);
    assert_logged(EXPIRED, fields);
    refresh_at(at_s + 1); /* The clock has been set back. */
    assert_logged(EXPIRED, fields);
}

static void assert_expires_in(enum expiry_part part, int64_t days)
{
    assert_true(expires_s(part) > now_s + (days - 1) * day_s && expires_s(part) <= now_s + days * day_s);
}

TEST(each_expiry_is_announced)
{
    start(good);
    assert_expires_in(EXPIRY_CERTIFICATE, 200);
    assert_int_equal(expires_s(EXPIRY_CHAIN), 0);
    assert_expires_in(EXPIRY_CA, 1000);
    assert_announced(EXPIRY_CERTIFICATE, "part=certificate subject=\"/CN=good\" at=2");
    assert_reloaded((struct files){"edwards.pem", "edwards.key", NULL});

    start((struct files){"deep_chain.pem", "deep.key", "ca.pem"});
    assert_expires_in(EXPIRY_CHAIN, 100);
    assert_announced(EXPIRY_CHAIN, "part=chain subject=\"/CN=middle\" at=2");

    start((struct files){"good.pem", "good.key", "ca_short.pem"});
    assert_expires_in(EXPIRY_CA, 50);
    assert_announced(EXPIRY_CA, "part=ca subject=\"/CN=ca\" at=2");
    assert_reloaded((struct files){.ca = "ca_short_and_long.pem"});
    start((struct files){NULL, NULL, NULL});
    assert_expires_in(EXPIRY_CA, 1000);
}

TEST(a_start_announces_a_near_expiry)
{
    certificates_host("brief", HOST, "ca", -1, 10);
    start((struct files){"brief.pem", "brief.key", "ca.pem"});
    assert_logged(SOON, "part=certificate");
}

#define MAKE(...) certificates_make(&(struct certificates_spec){__VA_ARGS__})
#define NODE(file, by) .name = (file), .host = HOST, .issuer = (by), .from_days = -1

static void make_certificates(void)
{
    certificates_begin();
    certificates_authority("ca");
    MAKE(.name = "other_ca", .from_days = -1, .until_days = 2000);
    MAKE(.name = "ca_short", .key_of = "ca", .from_days = -1, .until_days = 50);
    MAKE(.name = "ca_late", .key_of = "ca", .from_days = -9, .until_days = -1);
    MAKE(.name = "weak_ca", .rsa_bits = 512, .from_days = -1, .until_days = 1000);
    MAKE(.name = "middle", .issuer = "ca", .from_days = -1, .until_days = 100);
    MAKE(.name = "middle_early", .key_of = "middle", .issuer = "ca", .from_days = 1, .until_days = 100);
    certificates_host("good", HOST, "ca", -1, 200);
    certificates_host("late", HOST, "ca", -3, -1);
    certificates_host("early", HOST, "ca", 1, 200);
    certificates_host("local", "localhost", "ca", -1, 200);
    certificates_host("foreign", HOST, "other_ca", -1, 200);
    certificates_host("deep", HOST, "middle", -1, 200);
    certificates_host("of_weak", HOST, "weak_ca", -1, 200);
    MAKE(NODE("edwards", "ca"), .until_days = 400, .curve = "ED25519");
    MAKE(NODE("weak", "ca"), .until_days = 200, .rsa_bits = 512);
    MAKE(NODE("locked", "ca"), .until_days = 200, .encrypted = true);
    MAKE(NODE("server", "ca"), .until_days = 200, .extended_key_usage = "serverAuth");
    MAKE(NODE("client", "ca"), .until_days = 200, .extended_key_usage = "clientAuth");
    MAKE(NODE("signless", "ca"), .until_days = 200, .key_usage = "critical,cRLSign");
    MAKE(NODE("curve", "ca"), .until_days = 200, .curve = "secp256k1");
    certificates_join("deep_chain.pem", "deep.pem", "middle.pem");
    certificates_join("deep_early.pem", "deep.pem", "middle_early.pem");
    certificates_join("both_cas.pem", "ca.pem", "other_ca.pem");
    certificates_join("other_and_late.pem", "ca_late.pem", "other_ca.pem");
    certificates_join("ca_short_and_long.pem", "ca_short.pem", "ca.pem");
}

int main(void)
{
    /* The handshakes stay in memory. Their verdicts and their cost must not depend on the system's TLS settings. */
    setenv("OPENSSL_CONF", "/dev/null", 1);
    make_certificates();
    log_init(&logger, MESH_LOG_INFO, on_log, NULL);
    const int failed = cases_run(NULL, NULL);
    credentials_destroy(credentials);
    return failed;
}
