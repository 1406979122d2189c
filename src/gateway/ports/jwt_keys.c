/* Parsers for the three forms of a key file.
 *
 * A public key that is mistaken for a secret would let anybody sign tokens. So a text with a PEM marker or a leading
 * JSON bracket is never read as secrets, and neither is a line that looks like anything public. */
#include "gateway/ports/jwt_keys.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/convert.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "gateway/ports/jwt_claims.h"

/* The functions below that return a string return NULL, or else a description of the expected input. */

static const char jwt_keys_too_many[] = "at most 16 keys in a file, or 64 from a provider";

const char *jwt_algorithm_name(enum jwt_algorithm algorithm)
{
    return algorithm == JWT_HS256 ? "HS256" : algorithm == JWT_RS256 ? "RS256" : "ES256";
}

static mesh_bytes jwt_keys_trim(const char *begin, const char *end)
{
    while (begin < end && *begin != '\0' && strchr(" \t\r\n", *begin) != NULL)
        begin++;
    while (end > begin && end[-1] != '\0' && strchr(" \t\r\n", end[-1]) != NULL)
        end--;
    return (mesh_bytes){begin, (size_t)(end - begin)};
}

/* Removes the first line from a text, and returns it without the blanks around it. */
static mesh_bytes jwt_keys_take_line(mesh_bytes *text)
{
    const char *begin = text->data, *newline = memchr(begin, '\n', text->len);
    const size_t len = newline != NULL ? (size_t)(newline - begin) + 1 : text->len;
    *text = (mesh_bytes){begin + len, text->len - len};
    return jwt_keys_trim(begin, begin + len);
}

static const char *jwt_keys_add(struct jwt_keys *keys, struct jwt_key *key, const void *identity, size_t len)
{
    if (keys->count == (keys->is_published ? JWT_PUBLISHED_KEYS_MAX : JWT_KEYS_MAX))
        return jwt_keys_too_many;
    if (EVP_Digest(identity, len, key->fingerprint.bytes, NULL, EVP_sha256(), NULL) != 1)
        return "that OpenSSL offers SHA-256";
    keys->at[keys->count++] = *key;
    return NULL;
}

static const char *jwt_keys_add_secret(struct jwt_keys *keys, mesh_bytes secret)
{
    struct jwt_key key = {.algorithm = JWT_HS256, .secret_len = secret.len, .can_sign = true};
    if (secret.len < JWT_SECRET_MIN_BYTES || secret.len > JWT_SECRET_MAX_BYTES)
        return "a secret of 32 to 512 bytes";
    memcpy(key.secret, secret.data, secret.len);
    const char *expected = jwt_keys_add(keys, &key, secret.data, secret.len);
    explicit_bzero(&key, sizeof key);
    return expected;
}

static const char *jwt_keys_check_pair(const EVP_PKEY *pair)
{
    char curve[32];
    if (pair == NULL)
        return "a valid public key, certificate, or private key without a password";
    if (EVP_PKEY_is_a(pair, "RSA"))
        return EVP_PKEY_get_bits(pair) >= JWT_RSA_MIN_BITS && EVP_PKEY_get_bits(pair) <= JWT_RSA_MAX_BITS
                   ? NULL
                   : "an RSA key of 2048 to 8192 bits";
    return EVP_PKEY_is_a(pair, "EC") && EVP_PKEY_get_group_name(pair, curve, sizeof curve, NULL) == 1 &&
                   strcmp(curve, "prime256v1") == 0
               ? NULL
               : "an RSA key, or an EC key on the curve P-256";
}

/* Takes ownership of the pair, which may be NULL. */
static const char *jwt_keys_add_pair(struct jwt_keys *keys, EVP_PKEY *pair, bool can_sign)
{
    unsigned char *der = NULL;
    const char *expected = jwt_keys_check_pair(pair);
    const int len = expected == NULL ? i2d_PUBKEY(pair, &der) : 0;
    if (expected == NULL) {
        struct jwt_key key = {
            .algorithm = EVP_PKEY_is_a(pair, "RSA") ? JWT_RS256 : JWT_ES256, .pair = pair, .can_sign = can_sign};
        expected = len > 0 ? jwt_keys_add(keys, &key, der, (size_t)len) : "a key with a public part";
    }
    OPENSSL_free(der);
    if (expected != NULL)
        EVP_PKEY_free(pair);
    return expected;
}

/* ---- Secrets ---- */

static bool jwt_keys_looks_public(mesh_bytes line)
{
    static const char *const prefixes[] = {
        "MII",     "MFkwEwYH", "LS0tLS1CRUdJTi", /* RSA and P-256 keys, certificates and PEM, in base64 */
        "eyJ",                                   /* a token, or a JWK in base64 */
        "http://", "https://", "<html",
        "<!",      "<?xml", /* the address of keys, or the page of a failed download */
    };
    bool found = memmem(line.data, line.len, "\"kty", 4) != NULL;
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        found = found || bytes_have_prefix(line, prefixes[i]);
    return found;
}

static const char *jwt_keys_read_line(struct jwt_keys *keys, mesh_bytes line)
{
    const char *text = line.data;
    if (jwt_keys_looks_public(line))
        return "a secret, but this looks like a public key, a token or a URL; public keys need a file of PEM or JSON";
    for (size_t i = 0; i < line.len; i++)
        if (text[i] <= ' ' || text[i] > '~' || text[0] == '#')
            return "PEM, a JWK Set, or secrets of printable ASCII without blanks or comments";
    return line.len > 0 ? jwt_keys_add_secret(keys, line) : NULL;
}

static const char *jwt_keys_read_secrets(struct jwt_keys *keys, mesh_bytes text)
{
    const char *expected = NULL;
    while (text.len > 0 && expected == NULL)
        expected = jwt_keys_read_line(keys, jwt_keys_take_line(&text));
    return expected;
}

/* ---- PEM ---- */

typedef STACK_OF(X509) jwt_certificates;

/* The empty password keeps OpenSSL from asking for one at the terminal. */
static jwt_certificates *jwt_keys_certificates_of(mesh_bytes text)
{
    BIO *input = BIO_new_mem_buf(text.data, (int)text.len);
    jwt_certificates *all = sk_X509_new_null();
    char password[] = "";
    if (input == NULL || all == NULL)
        abort();
    for (X509 *one; (one = PEM_read_bio_X509(input, NULL, NULL, password)) != NULL;)
        if (sk_X509_push(all, one) <= 0)
            abort();
    BIO_free(input);
    return all;
}

/* Whether a certificate's key is meant for tokens: it may sign, and has issued no certificate for another key in the
 * file. The CA flag cannot decide this, because `openssl req -x509` also sets it in the self-signed certificate of a
 * signing key. */
static bool jwt_keys_is_for_tokens(X509 *certificate, const jwt_certificates *all)
{
    EVP_PKEY *key = X509_get0_pubkey(certificate);
    for (int i = 0; key != NULL && i < sk_X509_num(all); i++) {
        X509 *other = sk_X509_value(all, i);
        if (X509_PUBKEY_eq(X509_get_X509_PUBKEY(other), X509_get_X509_PUBKEY(certificate)) != 1 &&
            X509_verify(other, key) == 1)
            return false;
    }
    return (X509_get_key_usage(certificate) & (KU_DIGITAL_SIGNATURE | KU_NON_REPUDIATION)) != 0;
}

static const char *jwt_keys_read_block(struct jwt_keys *keys, const jwt_certificates *certificates, const char *label,
                                       const unsigned char *der, long len)
{
    if (strcmp(label, "EC PARAMETERS") == 0) /* `openssl ecparam -genkey` writes this block before the key */
        return NULL;
    if (strstr(label, "PRIVATE KEY") != NULL)
        return jwt_keys_add_pair(keys, d2i_AutoPrivateKey(NULL, &der, len), true);
    if (strcmp(label, "RSA PUBLIC KEY") == 0)
        return jwt_keys_add_pair(keys, d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, len), false);
    if (strcmp(label, "CERTIFICATE") != 0)
        return jwt_keys_add_pair(keys, d2i_PUBKEY(NULL, &der, len), false);
    X509 *certificate = d2i_X509(NULL, &der, len);
    const char *expected = NULL;
    if (certificate != NULL && !jwt_keys_is_for_tokens(certificate, certificates))
        keys->skipped = "a certificate for signatures, not that of a CA or for encryption";
    else
        expected = jwt_keys_add_pair(keys, certificate != NULL ? X509_get_pubkey(certificate) : NULL, false);
    X509_free(certificate);
    return expected;
}

/* Whether there seems to be a secret outside the PEM blocks. OpenSSL skips that text, where its own tools write
 * descriptions, so such a secret would be silently lost. */
static bool jwt_keys_has_stray_secret(mesh_bytes text)
{
    bool is_in_block = false;
    while (text.len > 0) {
        const mesh_bytes line = jwt_keys_take_line(&text);
        if (bytes_have_prefix(line, "-----"))
            is_in_block = bytes_have_prefix(line, "-----BEGIN");
        else if (!is_in_block && line.len >= JWT_SECRET_MIN_BYTES && memchr(line.data, ' ', line.len) == NULL &&
                 memchr(line.data, ':', line.len) == NULL && memmem(line.data, line.len, "CN=", 3) == NULL)
            return true;
    }
    return false;
}

static const char *jwt_keys_read_pem(struct jwt_keys *keys, mesh_bytes text)
{
    BIO *input = BIO_new_mem_buf(text.data, (int)text.len);
    const char *expected = jwt_keys_has_stray_secret(text) ? "either PEM or secrets in one file, not both" : NULL;
    jwt_certificates *certificates = jwt_keys_certificates_of(text);
    char *label, *header;
    unsigned char *der;
    long len;
    if (input == NULL)
        abort();
    while (expected == NULL && BIO_pending(input) > 0) {
        if (PEM_read_bio(input, &label, &header, &der, &len) != 1) {
            const bool is_trailer = keys->count > 0 && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
            expected = is_trailer ? NULL : "a complete PEM block";
            break;
        }
        expected = jwt_keys_read_block(keys, certificates, label, der, len);
        OPENSSL_free(label);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)len);
    }
    sk_X509_pop_free(certificates, X509_free);
    BIO_free(input);
    return expected;
}

/* ---- JSON Web Keys ---- */

/* Decodes a member into at most `size` bytes. Returns their number, or 0. */
static size_t jwt_keys_decode(mesh_term object, const char *name, uint8_t *out, size_t size)
{
    const mesh_bytes text = jwt_claims_text(object, name);
    size_t len;
    return text.len * 3 / 4 <= size && convert_decode_base64(text, out, &len) ? len : 0;
}

/* Frees the builder, and returns NULL if its parameters are no valid key. */
static EVP_PKEY *jwt_keys_build(const char *type, OSSL_PARAM_BLD *builder, bool is_complete)
{
    OSSL_PARAM *params = is_complete ? OSSL_PARAM_BLD_to_param(builder) : NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *pair = NULL;
    if (params != NULL && context != NULL && EVP_PKEY_fromdata_init(context) == 1)
        (void)EVP_PKEY_fromdata(context, &pair, EVP_PKEY_PUBLIC_KEY, params);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(builder);
    return pair;
}

static EVP_PKEY *jwt_keys_rsa_of(mesh_term jwk)
{
    uint8_t bytes[JWT_RSA_MAX_BITS / 8 + 2];
    BIGNUM *n = BN_bin2bn(bytes, (int)jwt_keys_decode(jwk, "n", bytes, sizeof bytes), NULL);
    BIGNUM *e = BN_bin2bn(bytes, (int)jwt_keys_decode(jwk, "e", bytes, sizeof bytes), NULL);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    EVP_PKEY *pair = jwt_keys_build("RSA", builder,
                                    builder != NULL && n != NULL && e != NULL && BN_is_odd(e) && !BN_is_one(e) &&
                                        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
                                        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e));
    BN_free(n);
    BN_free(e);
    return pair;
}

static EVP_PKEY *jwt_keys_p256_of(mesh_term jwk)
{
    uint8_t point[1 + 2 * JWT_P256_BYTES] = {4}; /* the first byte marks an uncompressed point */
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    return jwt_keys_build("EC", builder,
                          builder != NULL && jwt_keys_decode(jwk, "x", point + 1, JWT_P256_BYTES) == JWT_P256_BYTES &&
                              jwt_keys_decode(jwk, "y", point + 1 + JWT_P256_BYTES, JWT_P256_BYTES) == JWT_P256_BYTES &&
                              OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0) &&
                              OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof point));
}

static bool jwt_keys_is_for(mesh_term jwk, const char *type, enum jwt_algorithm algorithm)
{
    const mesh_bytes alg = jwt_claims_text(jwk, "alg"), use = jwt_claims_text(jwk, "use");
    mesh_term operations;
    if (jwt_claims_find(jwk, mesh_str("key_ops"), &operations) && !jwt_claims_lists(operations, mesh_str("verify")) &&
        !jwt_claims_lists(operations, mesh_str("sign")))
        return false;
    return bytes_equal_text(jwt_claims_text(jwk, "kty"), type) && (use.len == 0 || bytes_equal_text(use, "sig")) &&
           (alg.len == 0 || bytes_equal_text(alg, jwt_algorithm_name(algorithm)));
}

static const char *jwt_keys_add_jwk(struct jwt_keys *keys, mesh_term jwk)
{
    uint8_t secret[JWT_SECRET_MAX_BYTES];
    if (jwt_keys_is_for(jwk, "RSA", JWT_RS256))
        return jwt_keys_add_pair(keys, jwt_keys_rsa_of(jwk), false);
    if (jwt_keys_is_for(jwk, "EC", JWT_ES256) && bytes_equal_text(jwt_claims_text(jwk, "crv"), "P-256"))
        return jwt_keys_add_pair(keys, jwt_keys_p256_of(jwk), false);
    if (keys->is_published || !jwt_keys_is_for(jwk, "oct", JWT_HS256))
        return NULL;
    const size_t len = jwt_keys_decode(jwk, "k", secret, sizeof secret);
    const char *expected = jwt_keys_add_secret(keys, (mesh_bytes){secret, len});
    explicit_bzero(secret, sizeof secret);
    return expected;
}

/* Adds one JWK to the set. An unusable key is skipped, and does not invalidate the set (RFC 7517, 5). A private key in
 * a file is an error, which the operator must correct. */
static const char *jwt_keys_read_jwk(struct jwt_keys *keys, mesh_term jwk)
{
    const size_t index = keys->count;
    const bool is_private = jwt_claims_text(jwk, "d").len > 0;
    const char *expected = is_private ? "a JWK without its private part" : jwt_keys_add_jwk(keys, jwk);
    if (expected == jwt_keys_too_many || (is_private && !keys->is_published))
        return expected;
    if (expected != NULL)
        keys->skipped = expected;
    if (keys->count > index)
        keys->at[index].id = jwt_keys_id_of(jwk);
    return NULL;
}

static const char *jwt_keys_read_set(struct jwt_keys *keys, mesh_term set)
{
    const char *expected = NULL;
    mesh_term list, jwk;
    if (mesh_match(set, "%{\"keys\" => ~t}", &list) != MESH_OK)
        return jwt_keys_read_jwk(keys, set);
    for (struct item_cursor at = items_of(list); expected == NULL && items_next(&at, &jwk);)
        expected = jwt_keys_read_jwk(keys, jwk);
    return expected;
}

static const char *jwt_keys_read_json(struct jwt_keys *keys, mesh_bytes text)
{
    mesh_reason ignored;
    LOCAL_BUF(set);
    const char *expected = convert_read_plain(text, &set, &ignored) == MESH_OK
                               ? jwt_keys_read_set(keys, mesh_buf_term(&set))
                               : "a JWK Set in valid JSON";
    explicit_bzero(set.data, set.cap);
    return expected;
}

/* ---- The set ---- */

static struct jwt_keys *jwt_keys_finish(struct jwt_keys *keys, const char *expected, mesh_reason *reason)
{
    const char *any = keys->is_published ? "a key for RS256 or ES256" : "a key for HS256, RS256 or ES256";
    ERR_clear_error();
    if (expected == NULL && keys->count > 0)
        return keys;
    reason_fail(reason, "key %zu: expected %s", keys->count + 1,
                expected != NULL        ? expected
                : keys->skipped != NULL ? keys->skipped
                                        : any);
    jwt_keys_destroy(keys);
    return NULL;
}

struct jwt_keys *jwt_keys_parse(mesh_bytes text, mesh_reason *reason)
{
    size_t line;
    if (!utf8_take_text(&text, &line)) {
        reason_fail(reason, "line %zu: " UTF8_REFUSAL, line);
        return NULL;
    }
    struct jwt_keys *keys = must_calloc(1, sizeof *keys);
    const char *begin = text.len > 0 ? text.data : "";
    text = jwt_keys_trim(begin, begin + text.len);
    const char *expected = bytes_have_prefix(text, "{") || bytes_have_prefix(text, "[") ? jwt_keys_read_json(keys, text)
                           : memmem(text.data, text.len, "-----", 5) != NULL            ? jwt_keys_read_pem(keys, text)
                                                                             : jwt_keys_read_secrets(keys, text);
    return jwt_keys_finish(keys, expected, reason);
}

struct jwt_keys *jwt_keys_parse_published(mesh_bytes text, mesh_reason *reason)
{
    struct jwt_keys *keys = must_calloc(1, sizeof *keys);
    keys->is_published = true;
    return jwt_keys_finish(keys, jwt_keys_read_json(keys, text), reason);
}

uint64_t jwt_keys_id_of(mesh_term object)
{
    const mesh_bytes kid = jwt_claims_text(object, "kid");
    uint8_t digest[EVP_MAX_MD_SIZE];
    uint64_t id = JWT_NO_KEY_ID;
    if (kid.len > 0 && EVP_Digest(kid.data, kid.len, digest, NULL, EVP_sha256(), NULL) == 1)
        memcpy(&id, digest, sizeof id);
    return id;
}

bool jwt_keys_has_id(const struct jwt_keys *keys, uint64_t id)
{
    for (size_t i = 0; id != JWT_NO_KEY_ID && i < keys->count; i++)
        if (keys->at[i].id == id)
            return true;
    return false;
}

void jwt_keys_destroy(struct jwt_keys *keys)
{
    if (keys == NULL)
        return;
    for (size_t i = 0; i < keys->count; i++)
        EVP_PKEY_free(keys->at[i].pair);
    explicit_bzero(keys, sizeof *keys);
    free(keys);
}

const struct jwt_key *jwt_keys_signer(const struct jwt_keys *keys)
{
    for (size_t i = 0; i < keys->count; i++)
        if (keys->at[i].can_sign)
            return &keys->at[i];
    return NULL;
}
