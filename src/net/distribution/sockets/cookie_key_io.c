/* Derivation of the cookie key, and the callbacks through which OpenSSL asks for it. They run within tls_read and
 * tls_write, on worker 0. */
#include "net/distribution/sockets/cookie_key_io.h"

#include <assert.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#define COOKIE_KEY_LABEL "mesh1"

enum {
    COOKIE_KEY_LABEL_BYTES = sizeof COOKIE_KEY_LABEL - 1,
    COOKIE_KEY_NONCE_BYTES = 16,
    COOKIE_KEY_TAG_BYTES = 16,
    COOKIE_KEY_TAG_AT = COOKIE_KEY_LABEL_BYTES + COOKIE_KEY_NONCE_BYTES,

    /* A BEAM node without TLS reads the first two bytes of a hello, 22 and 3, as the length of a message, and would
     * wait 7 s for the rest. An extension from the range for private use fills the hello up to that length. */
    COOKIE_KEY_PADDING_TYPE = 0xFF4D,
    COOKIE_KEY_PADDING_BYTES = 22 << 8 | 3,
};
static_assert(COOKIE_KEY_TAG_AT + COOKIE_KEY_TAG_BYTES == COOKIE_KEY_IDENTITY_BYTES, "the parts fill the identity");

/* The output of HKDF. */
struct cookie_key_material {
    uint8_t secret[32];
    uint8_t tag[COOKIE_KEY_TAG_BYTES];
};

/* Derives the secret and the tag for the nonce in `identity`. Returns false if OpenSSL fails. */
static bool cookie_key_derive(mesh_bytes cookie, const uint8_t *identity, struct cookie_key_material *out)
{
    static const uint8_t info[] = "Mesh link key";
    size_t len = sizeof *out;
    EVP_PKEY_CTX *hkdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    const bool ok = hkdf != NULL && EVP_PKEY_derive_init(hkdf) == 1 &&
                    EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256()) == 1 &&
                    EVP_PKEY_CTX_set1_hkdf_salt(hkdf, identity + COOKIE_KEY_LABEL_BYTES, COOKIE_KEY_NONCE_BYTES) == 1 &&
                    EVP_PKEY_CTX_set1_hkdf_key(hkdf, cookie.data, (int)cookie.len) == 1 &&
                    EVP_PKEY_CTX_add1_hkdf_info(hkdf, info, sizeof info - 1) == 1 &&
                    EVP_PKEY_derive(hkdf, (uint8_t *)out, &len) == 1;
    EVP_PKEY_CTX_free(hkdf);
    return ok;
}

/* Returns the secret in the form that OpenSSL takes, or NULL. The cipher only ties the key to SHA-256. */
static SSL_SESSION *cookie_key_make_session(SSL *ssl, const struct cookie_key_material *material)
{
    static const uint8_t aes_128_gcm_sha256[] = {0x13, 0x01};
    const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, aes_128_gcm_sha256);
    SSL_SESSION *session = cipher != NULL ? SSL_SESSION_new() : NULL;
    if (session != NULL && SSL_SESSION_set1_master_key(session, material->secret, sizeof material->secret) == 1 &&
        SSL_SESSION_set_cipher(session, cipher) == 1 && SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1)
        return session;
    SSL_SESSION_free(session);
    return NULL;
}

/* ---- dialling ---- */

static int cookie_key_on_use(SSL *ssl, const EVP_MD *digest, const unsigned char **identity, size_t *len,
                             SSL_SESSION **session)
{
    struct cookie_key *key = SSL_get_app_data(ssl);
    struct cookie_key_material material = {{0}, {0}};
    (void)digest; /* every cipher of the context uses SHA-256 */
    *session =
        cookie_key_derive(key->cookie, key->identity, &material) ? cookie_key_make_session(ssl, &material) : NULL;
    memcpy(key->identity + COOKIE_KEY_TAG_AT, material.tag, sizeof material.tag);
    OPENSSL_cleanse(&material, sizeof material);
    *identity = key->identity;
    *len = sizeof key->identity;
    return *session != NULL;
}

static int cookie_key_on_padding(SSL *ssl, unsigned type, unsigned where, const unsigned char **out, size_t *len,
                                 X509 *certificate, size_t index, int *alert, void *context) // NOLINT: OpenSSL's form
{
    static const uint8_t zeros[COOKIE_KEY_PADDING_BYTES];
    const struct cookie_key *key = SSL_get_app_data(ssl);
    (void)type, (void)where, (void)certificate, (void)index, (void)alert, (void)context;
    *out = zeros;
    *len = sizeof zeros;
    return key->pads;
}

bool cookie_key_dial(struct cookie_key *key, SSL *ssl)
{
    assert(key->cookie.len > 0);
    memcpy(key->identity, COOKIE_KEY_LABEL, COOKIE_KEY_LABEL_BYTES);
    SSL_set_psk_use_session_callback(ssl, cookie_key_on_use);
    return SSL_set_app_data(ssl, key) == 1 &&
           RAND_bytes(key->identity + COOKIE_KEY_LABEL_BYTES, COOKIE_KEY_NONCE_BYTES) == 1;
}

/* ---- accepting ---- */

static bool cookie_key_is_of(mesh_bytes cookie, const uint8_t *identity, struct cookie_key_material *material)
{
    return cookie.len > 0 && cookie_key_derive(cookie, identity, material) &&
           CRYPTO_memcmp(material->tag, identity + COOKIE_KEY_TAG_AT, sizeof material->tag) == 0;
}

/* Fails the handshake for a cookie key that does not fit, and ignores other identities, such as session tickets. */
static int cookie_key_on_find(SSL *ssl, const unsigned char *identity, size_t len, SSL_SESSION **session)
{
    struct cookie_key *key = SSL_get_app_data(ssl);
    struct cookie_key_material material;
    *session = NULL;
    if (len != COOKIE_KEY_IDENTITY_BYTES || memcmp(identity, COOKIE_KEY_LABEL, COOKIE_KEY_LABEL_BYTES) != 0)
        return 1;
    key->offer = key->cookie.len > 0 ? COOKIE_KEY_WRONG : COOKIE_KEY_UNWANTED;
    if (cookie_key_is_of(key->cookie, identity, &material) || cookie_key_is_of(key->old_cookie, identity, &material)) {
        key->offer = COOKIE_KEY_RIGHT;
        *session = cookie_key_make_session(ssl, &material);
    }
    OPENSSL_cleanse(&material, sizeof material);
    return *session != NULL;
}

bool cookie_key_accept(struct cookie_key *key, SSL *ssl)
{
    assert(key->cookie.len > 0 || key->old_cookie.len == 0);
    SSL_set_psk_find_session_callback(ssl, cookie_key_on_find);
    SSL_clear_options(ssl, SSL_OP_ALLOW_NO_DHE_KEX);
    /* OpenSSL treats the key as a resumed session, which a server that verifies its peers must name. */
    return SSL_set_app_data(ssl, key) == 1 &&
           SSL_set_session_id_context(ssl, (const uint8_t *)COOKIE_KEY_LABEL, COOKIE_KEY_LABEL_BYTES) == 1;
}

/* ---- the context ---- */

SSL_CTX *cookie_key_make_context(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (context == NULL)
        return NULL;
    SSL_CTX_clear_options(context, SSL_OP_ALLOW_NO_DHE_KEX | SSL_OP_ENABLE_MIDDLEBOX_COMPAT);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    /* A server may ignore the key and present a certificate. The context trusts no authority, so that always fails. */
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 && SSL_CTX_set_num_tickets(context, 0) == 1 &&
        SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1 &&
        SSL_CTX_add_custom_ext(context, COOKIE_KEY_PADDING_TYPE, SSL_EXT_CLIENT_HELLO, cookie_key_on_padding, NULL,
                               NULL, NULL, NULL) == 1)
        return context;
    SSL_CTX_free(context);
    return NULL;
}
