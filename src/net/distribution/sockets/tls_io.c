/* TLS for connections between nodes, through an OpenSSL BIO that uses memory buffers.
 *
 * Output: SSL_write encrypts records into `out`, which is then written to the socket. Nothing more is encrypted while
 * output is pending, so that messages not yet encrypted can still be overtaken.
 *
 * Input is decrypted in place: ciphertext is read at offset TLS_HEAD_BYTES of the caller's buffer, and plaintext is
 * written from its start. OpenSSL copies a whole record before decrypting it, and buffers at most one partial record,
 * so the plaintext never overwrites unread ciphertext. */
#include "net/distribution/sockets/tls_io.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "net/distribution/sockets/socket_io.h"

enum {
    TLS_RECORD_BYTES = 16384,                 /* the most plaintext in one record */
    TLS_HEAD_BYTES = TLS_RECORD_BYTES + 2304, /* the offset of ciphertext in a read buffer; exceeds one record */
    TLS_UNSENT_BYTES = 4 * TLS_RECORD_BYTES,  /* how much is encrypted for one write to the socket */
    TLS_OUT_RETAINED_BYTES = TLS_RECORD_BYTES + 4096, /* a larger output buffer is freed when it is empty */
};

/* ---- BIO --------------------------------------------------------------------------------------------------------- */

static int tls_bio_read(BIO *bio, char *into, int size)
{
    struct tls *t = BIO_get_data(bio);
    const size_t n = t->in.len < (size_t)size ? t->in.len : (size_t)size;
    BIO_clear_retry_flags(bio);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    bytes_put((uint8_t *)into, bytes_take(&t->in, n), n);
    return (int)n;
}

static int tls_bio_write(BIO *bio, const char *from, int size)
{
    struct tls *t = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    return mesh_buf_append(&t->out, from, (size_t)size) == MESH_OK ? size : -1;
}

static long tls_bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH; /* flush succeeds; other commands are unsupported */
}

static BIO *tls_make_bio(struct tls *t)
{
    t->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK | BIO_TYPE_DESCRIPTOR, "mesh");
    if (t->method == NULL || BIO_meth_set_read(t->method, tls_bio_read) != 1 ||
        BIO_meth_set_write(t->method, tls_bio_write) != 1 || BIO_meth_set_ctrl(t->method, tls_bio_control) != 1)
        return NULL;
    BIO *bio = BIO_new(t->method);
    if (bio != NULL) {
        BIO_set_data(bio, t);
        BIO_set_init(bio, 1);
    }
    return bio;
}

/* ---- errors ------------------------------------------------------------------------------------------------------ */

static enum refusal tls_classify_certificate_error(long verified)
{
    switch (verified) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return REFUSAL_CERTIFICATE_TIME;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return REFUSAL_CERTIFICATE_HOST;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        return REFUSAL_CERTIFICATE_AUTHORITY;
    default:
        return REFUSAL_CERTIFICATE;
    }
}

static enum refusal tls_classify_alert(int alert)
{
    switch (alert) {
    case SSL_AD_PROTOCOL_VERSION: /* a C node without a certificate answers with this alert */
        return REFUSAL_NO_TLS;
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_EXPIRED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_ACCESS_DENIED:
    case SSL_AD_CERTIFICATE_REQUIRED:
        return REFUSAL_OWN_CERTIFICATE;
    default:
        return REFUSAL_TLS;
    }
}

/* Explains the failure of a client that has offered the cookie key. */
static enum refusal tls_classify_key_error(int reason)
{
    switch (reason) {
    case SSL_AD_REASON_OFFSET + SSL_AD_DECRYPT_ERROR:
        return REFUSAL_DIGEST;
    case SSL_AD_REASON_OFFSET + SSL_AD_PROTOCOL_VERSION:
        return REFUSAL_NO_TLS;
    case SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_REQUIRED:
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
        return REFUSAL_NO_OWN_TLS;
    default:
        return REFUSAL_TLS;
    }
}

static enum refusal tls_classify_error(const struct tls *t)
{
    const unsigned long error = ERR_peek_error();
    const int reason = ERR_GET_REASON(error);
    if (ERR_GET_LIB(error) != ERR_LIB_SSL)
        return REFUSAL_TLS;
    if (!SSL_is_server(t->ssl) && t->key.cookie.len > 0)
        return tls_classify_key_error(reason);
    if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED)
        return tls_classify_certificate_error(SSL_get_verify_result(t->ssl));
    if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
        return REFUSAL_NO_CERTIFICATE;
    return reason > SSL_AD_REASON_OFFSET ? tls_classify_alert(reason - SSL_AD_REASON_OFFSET) : REFUSAL_TLS;
}

/* Replaces OpenSSL's alert for a rejected hello with one that names the cause, and appends our serving state. */
static void tls_reject_hello(struct tls *t, uint8_t alert, enum refusal refusal)
{
    enum { ALERT_BYTES = 7 };
    uint8_t out[ALERT_BYTES + HANDSHAKE_SERVING_STATE_BYTES] = {
        HANDSHAKE_TLS_ALERT, HANDSHAKE_TLS_VERSION, 3, 0, 2, SSL3_AL_FATAL, alert};
    handshake_write_serving_state(out + ALERT_BYTES, t->serving_state);
    mesh_buf_clear(&t->out);
    t->refusal = mesh_buf_append(&t->out, out, sizeof out) == MESH_OK ? refusal : REFUSAL_MEMORY;
}

/* Tells a client whether its hello has failed on the cookie, or because only one of the nodes has a certificate. */
static void tls_explain_to_client(struct tls *t)
{
    if (t->key.offer == COOKIE_KEY_WRONG)
        tls_reject_hello(t, SSL_AD_DECRYPT_ERROR, REFUSAL_DIGEST);
    else if (t->key.offer == COOKIE_KEY_UNWANTED && SSL_get_certificate(t->ssl) != NULL)
        tls_reject_hello(t, SSL_AD_CERTIFICATE_REQUIRED, REFUSAL_NO_CERTIFICATE);
    else if (t->key.offer == COOKIE_KEY_UNWANTED)
        tls_reject_hello(t, SSL_AD_DECRYPT_ERROR, REFUSAL_SHORT_COOKIE);
    else if (t->key.offer == COOKIE_KEY_NONE && SSL_get_certificate(t->ssl) == NULL)
        tls_reject_hello(t, SSL_AD_PROTOCOL_VERSION, REFUSAL_NO_OWN_TLS);
}

/* Ends the session if a failed OpenSSL call cannot be retried. */
static void tls_handle_error(struct tls *t, int result)
{
    const int error = SSL_get_error(t->ssl, result);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        return;
    t->ended = true;
    if (error != SSL_ERROR_ZERO_RETURN)
        t->refusal = tls_classify_error(t);
    if (SSL_is_server(t->ssl) && t->sent == 0)
        tls_explain_to_client(t);
}

/* ---- creation and destruction ------------------------------------------------------------------------------------ */

/* Requires the dialled node's certificate to match its host. Sends SNI for a name but not for an address, as OTP does
 * and RFC 6066 requires. */
static bool tls_expect(struct tls *t, mesh_bytes host)
{
    char text[NAME_MAX_BYTES + 1];
    X509_VERIFY_PARAM *verify = SSL_get0_param(t->ssl);
    bytes_to_text(text, host);
    if (X509_VERIFY_PARAM_set1_ip_asc(verify, text) == 1)
        return true;
    ERR_clear_error();
    X509_VERIFY_PARAM_set_hostflags(verify, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_host(verify, text, host.len) == 1 && SSL_set_tlsext_host_name(t->ssl, text) == 1;
}

static bool tls_begin(struct tls *t, mesh_bytes host)
{
    BIO *bio = t->ssl != NULL ? tls_make_bio(t) : NULL;
    if (bio == NULL)
        return false;
    SSL_set_bio(t->ssl, bio, bio);
    if (host.data == NULL) {
        SSL_set_accept_state(t->ssl);
        return cookie_key_accept(&t->key, t->ssl);
    }
    SSL_set_connect_state(t->ssl);
    return t->key.cookie.len > 0 ? cookie_key_dial(&t->key, t->ssl) : tls_expect(t, host);
}

struct tls *tls_create(const struct tls_options *options)
{
    struct tls *t = must_calloc(1, sizeof *t);
    assert(options->host.len <= NAME_MAX_BYTES);
    t->key = options->key;
    t->serving_state = options->serving_state;
    mesh_buf_init(&t->out);
    t->ssl = SSL_new(options->context);
    if (tls_begin(t, options->host))
        return t;
    ERR_clear_error();
    tls_destroy(t, -1);
    return NULL;
}

void tls_end_output(struct tls *t)
{
    ERR_clear_error();
    if (!t->ended && SSL_is_init_finished(t->ssl) && !(SSL_get_shutdown(t->ssl) & SSL_SENT_SHUTDOWN))
        SSL_shutdown(t->ssl);
}

void tls_destroy(struct tls *t, int fd)
{
    if (fd >= 0 && !tls_has_output(t)) {
        tls_end_output(t);
        (void)tls_flush(t, fd);
    }
    SSL_free(t->ssl);
    BIO_meth_free(t->method);
    mesh_buf_fini(&t->out);
    free(t);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

bool tls_has_output(const struct tls *t)
{
    return t->out_at < t->out.len;
}

int tls_flush(struct tls *t, int fd)
{
    while (tls_has_output(t)) {
        const mesh_bytes rest = {t->out.data + t->out_at, t->out.len - t->out_at};
        const ssize_t n = socket_write(fd, &rest, 1);
        if (n < 0)
            return (int)n;
        t->out_at += (size_t)n;
        t->sent += (size_t)n;
    }
    t->out_at = 0;
    mesh_buf_clear(&t->out);
    if (t->out.cap > TLS_OUT_RETAINED_BYTES)
        mesh_buf_fini(&t->out);
    return 0;
}

/* The position in the caller's segments at which the next record's plaintext begins. */
struct tls_source {
    const mesh_bytes *segments;
    uint32_t left;
    size_t at; /* the offset in the first remaining segment */
};

/* Returns the next record's plaintext, or nothing at the end. Copies only if the record spans several segments. */
static mesh_bytes tls_gather(struct tls_source *s, uint8_t copy[TLS_RECORD_BYTES])
{
    size_t len = 0;
    while (s->left > 0 && len < TLS_RECORD_BYTES) {
        const uint8_t *from = (const uint8_t *)s->segments->data + s->at;
        const size_t rest = s->segments->len - s->at, room = TLS_RECORD_BYTES - len;
        const size_t n = rest < room ? rest : room;
        const bool whole = len == 0 && (n == TLS_RECORD_BYTES || s->left == 1);
        s->at += n;
        if (n == rest) {
            s->segments++;
            s->left--;
            s->at = 0;
        }
        if (whole)
            return (mesh_bytes){from, n};
        memcpy(copy + len, from, n);
        len += n;
    }
    return (mesh_bytes){copy, len};
}

ssize_t tls_write(struct tls *t, int fd, const mesh_bytes *segments, uint32_t count)
{
    uint8_t copy[TLS_RECORD_BYTES];
    struct tls_source source = {segments, count, 0};
    size_t accepted = 0;
    int rc = tls_flush(t, fd);
    if (rc != 0)
        return rc;
    if (t->ended && t->refusal != REFUSAL_NONE) /* a peer that has only ended its output still reads */
        return -EPROTO;
    ERR_clear_error();
    while (t->out.len < TLS_UNSENT_BYTES) {
        const mesh_bytes record = tls_gather(&source, copy);
        if (record.len == 0)
            break;
        const int n = SSL_write(t->ssl, record.data, (int)record.len);
        if (n <= 0) {
            tls_handle_error(t, n);
            break;
        }
        accepted += record.len;
        if (++t->records >= TLS_RECORDS_PER_KEY && tls_uses_key(t) &&
            SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
            t->records = 0;
    }
    rc = tls_flush(t, fd);
    if (accepted > 0 && (rc == 0 || rc == -EAGAIN))
        return (ssize_t)accepted;
    return rc != 0 ? rc : t->ended ? -EPROTO : -EAGAIN;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* Returns whether the peer's first bytes are TLS. */
static bool tls_check_first_bytes(struct tls *t, mesh_bytes in)
{
    const uint8_t first = *(const uint8_t *)in.data;
    t->got_bytes = true;
    if (first == HANDSHAKE_TLS_ALERT && !SSL_is_server(t->ssl))
        t->serving_state = handshake_read_serving_state(in);
    if (first == HANDSHAKE_TLS_HELLO || first == HANDSHAKE_TLS_ALERT)
        return true;
    t->ended = true;
    t->refusal = REFUSAL_NO_TLS;
    return false;
}

static size_t tls_decrypt(struct tls *t, uint8_t *into, size_t size)
{
    size_t len = 0;
    int n = 1;
    ERR_clear_error();
    while (n > 0) {
        n = SSL_read(t->ssl, into + len, (int)(size - len));
        len += n > 0 ? (size_t)n : 0;
    }
    tls_handle_error(t, n);
    assert(t->ended || t->in.len == 0);
    t->in.len = 0;
    return len;
}

ssize_t tls_read(struct tls *t, int fd, void *into, size_t size)
{
    uint8_t *const at = (uint8_t *)into + TLS_HEAD_BYTES;
    size_t len = 0;
    assert(size >= TLS_READ_MIN_BYTES);
    if (t->ended)
        return t->refusal != REFUSAL_NONE ? -EPROTO : 0;
    const ssize_t n = socket_read(fd, at, size - TLS_HEAD_BYTES);
    t->more = n == (ssize_t)(size - TLS_HEAD_BYTES);
    if (n <= 0) {
        if (n != -EAGAIN && !t->got_data && (t->got_bytes || !SSL_is_server(t->ssl)))
            t->refusal = REFUSAL_TLS_ENDED;
        return n;
    }
    if (t->got_bytes || tls_check_first_bytes(t, (mesh_bytes){at, (size_t)n})) {
        t->in = (mesh_bytes){at, (size_t)n};
        len = tls_decrypt(t, into, size);
    }
    (void)tls_flush(t, fd); /* sends any handshake messages or alert; the next read reports an error */
    t->got_data |= len > 0;
    if (len > 0)
        return (ssize_t)len;
    return !t->ended ? -EAGAIN : t->refusal != REFUSAL_NONE ? -EPROTO : 0;
}

bool tls_uses_key(const struct tls *t)
{
    /* OpenSSL reports the cookie key as a resumed session. Neither kind of context resumes any other session. */
    return SSL_session_reused(t->ssl) == 1;
}

bool tls_matches_host(const struct tls *t, mesh_bytes host)
{
    X509 *certificate = SSL_get_peer_certificate(t->ssl);
    const bool matches = certificate != NULL && credentials_match_host(certificate, host);
    X509_free(certificate);
    return matches;
}

X509 *tls_certificate(const struct tls *t)
{
    return SSL_get_peer_certificate(t->ssl);
}
