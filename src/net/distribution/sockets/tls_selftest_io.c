/* Tests TLS credentials by a handshake with themselves, in memory. The verification continues after each fault, so that
 * one fault cannot hide another. */
#include "net/distribution/sockets/tls_selftest_io.h"

#include <stdio.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/util/reason.h"

/* This many rounds are enough: each moves at least 17 KiB, and OpenSSL accepts certificate chains of up to 100 KiB. */
enum { TLS_SELFTEST_ROUNDS_MAX = 32 };

int64_t tls_selftest_seconds(const ASN1_TIME *time)
{
    struct tm fields;
    const int64_t seconds = ASN1_TIME_to_tm(time, &fields) == 1 ? timegm(&fields) : 0;
    return seconds > 0 ? seconds : 1;
}

/* ---- Faults ---- */

__attribute__((format(printf, 3, 4))) static void tls_selftest_note(struct tls_selftest *t, unsigned fault,
                                                                    const char *format, ...)
{
    const bool is_first_new = (fault & ~t->tolerated) != 0 && (t->faults & ~t->tolerated) == 0;
    if (t->faults == 0 || is_first_new)
        REASON_FORMAT(t->why, format);
    t->faults |= fault;
}

static void tls_selftest_note_error(struct tls_selftest *t, int error, X509 *certificate, const char *which,
                                    bool by_server)
{
    char text[128];
    switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        X509_NAME_oneline(X509_get_issuer_name(certificate), text, sizeof text);
        tls_selftest_note(
            t, TLS_SELFTEST_UNTRUSTED,
            "the certificate is not signed by a trusted CA: the issuer %s is missing from the CA file, or an "
            "intermediate certificate from the chain",
            text);
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        tls_selftest_note(t, TLS_SELFTEST_EARLY, "%s is not yet valid; it will be at %s", which,
                          expiry_format_time(tls_selftest_seconds(X509_get0_notBefore(certificate)), text));
        break;
    case X509_V_ERR_CERT_HAS_EXPIRED:
        tls_selftest_note(t, TLS_SELFTEST_EXPIRED, "%s has expired", which);
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        tls_selftest_note(t, by_server ? TLS_SELFTEST_NOT_CLIENT : TLS_SELFTEST_NOT_SERVER,
                          "the key usage of %s excludes a TLS %s", which, by_server ? "client" : "server");
        break;
    default:
        tls_selftest_note(t, TLS_SELFTEST_INVALID, "%s is invalid: %s", which, X509_verify_cert_error_string(error));
    }
}

static int tls_selftest_on_verified(int valid, X509_STORE_CTX *verifier)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(verifier, SSL_get_ex_data_X509_STORE_CTX_idx());
    X509 *certificate = X509_STORE_CTX_get_current_cert(verifier);
    char subject[128], which[160] = "the certificate";
    if (valid)
        return 1;
    if (certificate == NULL)
        certificate = X509_STORE_CTX_get0_cert(verifier);
    if (X509_STORE_CTX_get_error_depth(verifier) > 0)
        snprintf(which, sizeof which, "the CA certificate %s",
                 X509_NAME_oneline(X509_get_subject_name(certificate), subject, sizeof subject));
    tls_selftest_note_error(SSL_get_app_data(ssl), X509_STORE_CTX_get_error(verifier), certificate, which,
                            SSL_is_server(ssl));
    return 1;
}

/* ---- Expiry ---- */

static struct expiry tls_selftest_expiry_of(const X509 *certificate)
{
    struct expiry e = {.at_s = tls_selftest_seconds(X509_get0_notAfter(certificate))};
    X509_NAME_oneline(X509_get_subject_name(certificate), e.subject, sizeof e.subject);
    return e;
}

/* Returns the latest expiry among `like` and its renewals in `trusted`, or among all of `trusted` if `like` is NULL. */
static struct expiry tls_selftest_latest_expiry(X509_STORE *trusted, const X509 *like)
{
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(trusted);
    struct expiry latest = like != NULL ? tls_selftest_expiry_of(like) : (struct expiry){.at_s = 0};
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509 *other = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (other == NULL || tls_selftest_seconds(X509_get0_notAfter(other)) <= latest.at_s)
            continue;
        if (like == NULL || (X509_subject_name_cmp(like, other) == 0 &&
                             EVP_PKEY_eq(X509_get0_pubkey(like), X509_get0_pubkey(other)) == 1))
            latest = tls_selftest_expiry_of(other);
    }
    return latest;
}

/* Records when the certificate, its chain and its CA expire. Only the CA at the end of the chain counts, so an unused
 * one in the CA file may expire unnoticed. Without such a CA, the file's latest expiry counts. chain may be NULL. */
static void tls_selftest_read_expiry(struct tls_selftest *t, SSL_CTX *context, const STACK_OF(X509) * chain)
{
    X509_STORE *trusted = SSL_CTX_get_cert_store(context);
    const int count = sk_X509_num(chain);
    const bool has_ca = count > 0 && (t->faults & TLS_SELFTEST_UNTRUSTED) == 0;
    struct expiry *first = &t->expiry[EXPIRY_CHAIN];
    t->expiry[EXPIRY_CERTIFICATE] = tls_selftest_expiry_of(SSL_CTX_get0_certificate(context));
    t->expiry[EXPIRY_CA] = tls_selftest_latest_expiry(trusted, has_ca ? sk_X509_value(chain, count - 1) : NULL);
    *first = (struct expiry){.at_s = 0};
    for (int i = 1; i < count - has_ca; i++) {
        const struct expiry e = tls_selftest_latest_expiry(trusted, sk_X509_value(chain, i));
        if (first->at_s == 0 || e.at_s < first->at_s)
            *first = e;
    }
}

/* ---- Handshake ---- */

static SSL *tls_selftest_make_side(struct tls_selftest *t, SSL_CTX *context)
{
    SSL *ssl = SSL_new(context);
    if (ssl == NULL || SSL_set_app_data(ssl, t) != 1 ||
        (t->trusted != NULL && SSL_set1_verify_cert_store(ssl, t->trusted) != 1)) {
        SSL_free(ssl);
        return NULL;
    }
    SSL_set_verify(ssl, SSL_CTX_get_verify_mode(context), tls_selftest_on_verified);
    X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl), (time_t)t->now_s);
    return ssl;
}

/* Lets one side process its input. Returns false if its handshake has failed. */
static bool tls_selftest_advance(SSL *ssl)
{
    ERR_clear_error();
    const int error = SSL_get_error(ssl, SSL_do_handshake(ssl));
    return error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
}

static bool tls_selftest_shake_hands(SSL *client, SSL *server)
{
    BIO *client_end, *server_end;
    if (client == NULL || server == NULL || BIO_new_bio_pair(&client_end, 0, &server_end, 0) != 1)
        return false;
    SSL_set_bio(client, client_end, client_end);
    SSL_set_bio(server, server_end, server_end);
    SSL_set_connect_state(client);
    SSL_set_accept_state(server);
    for (int i = 0; i < TLS_SELFTEST_ROUNDS_MAX && tls_selftest_advance(client) && tls_selftest_advance(server); i++)
        if (SSL_is_init_finished(client) && SSL_is_init_finished(server))
            return true;
    return false;
}

void tls_selftest_run(struct tls_selftest *t, SSL_CTX *context)
{
    SSL *client = tls_selftest_make_side(t, context), *server = tls_selftest_make_side(t, context);
    t->faults = 0;
    t->why[0] = '\0';
    if (!tls_selftest_shake_hands(client, server)) {
        const char *why = ERR_reason_error_string(ERR_peek_error());
        tls_selftest_note(t, TLS_SELFTEST_NO_HANDSHAKE, "a TLS handshake with the certificate and its key fails: %s",
                          why != NULL ? why : "unknown error");
    }
    tls_selftest_read_expiry(t, context, client != NULL ? SSL_get0_verified_chain(client) : NULL);
    SSL_free(client);
    SSL_free(server);
    ERR_clear_error();
}
