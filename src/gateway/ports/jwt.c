/* JSON Web Tokens: HEADER.CLAIMS.SIGNATURE, each in base64url. OpenSSL does all cryptography. */
#include "gateway/ports/jwt.h"

#include <assert.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/web/web_text.h"
#include "gateway/ports/jwt_claims.h"

enum { JWT_HMAC_BYTES = 32, JWT_ES256_BYTES = 2 * JWT_P256_BYTES, JWT_SIGNATURE_MAX_BYTES = JWT_RSA_MAX_BITS / 8 };

#define JWT_LATEST_S 1e15 /* later times are lowered to this one, so that they convert to an integer */

#define JWT_FAULTS_ROW(fault, label, message) [fault] = {label, message},
static const struct {
    const char *label, *message;
} jwt_faults[JWT_VALID] = {JWT_FAULTS(JWT_FAULTS_ROW)};

static const char jwt_alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

const char *jwt_fault_label(enum jwt_fault fault)
{
    return jwt_faults[fault].label;
}

const char *jwt_fault_message(enum jwt_fault fault)
{
    return jwt_faults[fault].message;
}

/* ---- Parts ---- */

/* Decodes base64url into a buffer of JWT_MAX_BYTES. Accepts only the one spelling of RFC 7515: no padding, and unused
 * bits are zero. */
static bool jwt_decode(mesh_bytes part, uint8_t *out, size_t *len)
{
    const char *text = part.data;
    for (size_t i = 0; i < part.len; i++)
        if (text[i] == '+' || text[i] == '/' || text[i] == '=')
            return false;
    if (!convert_decode_base64(part, out, len))
        return false;
    return part.len % 4 == 0 || strchr(part.len % 4 == 2 ? "AQgw" : "AEIMQUYcgkosw048", text[part.len - 1]) != NULL;
}

static bool jwt_read_object(mesh_bytes part, mesh_buf *out)
{
    uint8_t json[JWT_MAX_BYTES];
    mesh_reason ignored;
    size_t len;
    return jwt_decode(part, json, &len) && convert_read_plain((mesh_bytes){json, len}, out, &ignored) == MESH_OK &&
           mesh_match(mesh_buf_term(out), "%{}") == MESH_OK;
}

static int jwt_put_part(mesh_buf *out, mesh_bytes part)
{
    const uint8_t *bytes = part.data;
    int rc = MESH_OK;
    for (size_t bit = 0; bit < 8 * part.len && rc == MESH_OK; bit += 6) {
        const unsigned pair = (unsigned)bytes[bit / 8] << 8 | (bit / 8 + 1 < part.len ? bytes[bit / 8 + 1] : 0u);
        rc = mesh_buf_append(out, &jwt_alphabet[pair >> (10 - bit % 8) & 63], 1);
    }
    return rc;
}

/* ---- Signatures ---- */

static bool jwt_hmac(const struct jwt_key *key, mesh_bytes input, uint8_t out[JWT_HMAC_BYTES])
{
    return HMAC(EVP_sha256(), key->secret, (int)key->secret_len, input.data, input.len, out, NULL) != NULL;
}

static bool jwt_verify_digest(const struct jwt_key *key, mesh_bytes input, mesh_bytes signature)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const bool is_valid = context != NULL && EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, key->pair) == 1 &&
                          EVP_DigestVerify(context, signature.data, signature.len, input.data, input.len) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return is_valid;
}

/* A token has R and S side by side (RFC 7518, 3.4), and OpenSSL expects them in DER. */
static bool jwt_verify_es256(const struct jwt_key *key, mesh_bytes input, const uint8_t signature[JWT_ES256_BYTES])
{
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature, JWT_P256_BYTES, NULL);
    BIGNUM *s = BN_bin2bn(signature + JWT_P256_BYTES, JWT_P256_BYTES, NULL);
    unsigned char *der = NULL;
    int len = 0;
    if (pair != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        len = i2d_ECDSA_SIG(pair, &der);
    } else {
        BN_free(r);
        BN_free(s);
    }
    const bool is_valid = len > 0 && jwt_verify_digest(key, input, (mesh_bytes){der, (size_t)len});
    OPENSSL_free(der);
    ECDSA_SIG_free(pair);
    return is_valid;
}

static bool jwt_is_signed_by(const struct jwt_key *key, mesh_bytes input, mesh_bytes signature)
{
    uint8_t mac[JWT_HMAC_BYTES];
    if (key->algorithm == JWT_RS256)
        return jwt_verify_digest(key, input, signature);
    if (key->algorithm == JWT_ES256)
        return signature.len == JWT_ES256_BYTES && jwt_verify_es256(key, input, signature.data);
    return signature.len == sizeof mac && jwt_hmac(key, input, mac) &&
           CRYPTO_memcmp(mac, signature.data, sizeof mac) == 0;
}

/* Finds the key that has signed a token. The header can only rule keys out. Its "kid" narrows the search among a
 * provider's keys, and is ignored for the few keys of a file. */
static enum jwt_fault jwt_find_signer(const struct jwt_keys *keys, mesh_term header, mesh_bytes input, mesh_bytes part,
                                      struct jwt *t)
{
    uint8_t signature[JWT_MAX_BYTES];
    enum jwt_fault fault = JWT_ALGORITHM;
    mesh_bytes algorithm;
    size_t len;
    if (mesh_match(header, "%{\"alg\" => ~b}", &algorithm) != MESH_OK ||
        mesh_match(header, "%{\"crit\" => _}") == MESH_OK || !jwt_decode(part, signature, &len))
        return JWT_MALFORMED;
    t->key_id = keys->is_published ? jwt_keys_id_of(header) : JWT_NO_KEY_ID;
    for (const struct jwt_key *key = keys->at; key < keys->at + keys->count; key++) {
        if ((t->key_id != JWT_NO_KEY_ID && key->id != JWT_NO_KEY_ID && key->id != t->key_id) ||
            !bytes_equal(algorithm, mesh_str(jwt_algorithm_name(key->algorithm))))
            continue;
        if (jwt_is_signed_by(key, input, (mesh_bytes){signature, len})) {
            t->signer = key->fingerprint;
            return JWT_VALID;
        }
        fault = JWT_SIGNATURE;
    }
    const bool is_public = bytes_equal_text(algorithm, "RS256") || bytes_equal_text(algorithm, "ES256");
    return keys->is_published && is_public && !jwt_keys_has_id(keys, t->key_id) ? JWT_UNKNOWN_KEY : fault;
}

/* ---- Claims ---- */

static bool jwt_matches_topic(mesh_bytes pattern, mesh_bytes topic)
{
    if (pattern.len > 0 && ((const char *)pattern.data)[pattern.len - 1] == '*' && topic.len >= pattern.len - 1)
        topic.len = --pattern.len;
    return bytes_equal(pattern, topic);
}

static int jwt_search_topics(mesh_term claims, mesh_bytes topic)
{
    mesh_term topics;
    return mesh_match(claims, "%{\"topics\" => ~t}", &topics) == MESH_OK
               ? jwt_claims_search(topics, jwt_matches_topic, topic)
               : 0;
}

bool jwt_lists_topic(mesh_term claims, mesh_bytes topic)
{
    return jwt_search_topics(claims, topic) == 1;
}

static bool jwt_read_time(mesh_term claim, double *seconds)
{
    int64_t whole;
    if (mesh_match(claim, "~i", &whole) != MESH_OK)
        return mesh_match(claim, "~f", seconds) == MESH_OK;
    *seconds = (double)whole;
    return true;
}

static bool jwt_has_audience(mesh_term claims, struct jwt_texts audiences)
{
    mesh_term party;
    if (mesh_match(claims, "%{\"aud\" => ~t}", &party) != MESH_OK)
        return audiences.count == 0;
    for (size_t i = 0; i < audiences.count; i++)
        if (jwt_claims_lists(party, mesh_str(audiences.at[i])))
            return true;
    return false;
}

/* Whether the claim that `required` (NAME=VALUE) names has any of the values that `all` lists for that name. */
static bool jwt_has_required(mesh_term claims, const char *required, struct jwt_texts all)
{
    const size_t len = strcspn(required, "=");
    mesh_term claim;
    if (!jwt_claims_find(claims, (mesh_bytes){required, len}, &claim))
        return false;
    const char *truth = mesh_match(claim, "true") == MESH_OK    ? "true"
                        : mesh_match(claim, "false") == MESH_OK ? "false"
                                                                : NULL;
    for (size_t i = 0; i < all.count; i++) {
        if (strncmp(all.at[i], required, len + 1) != 0)
            continue;
        const char *value = all.at[i] + len + 1;
        if (truth != NULL ? strcmp(value, truth) == 0 : jwt_claims_lists(claim, mesh_str(value)))
            return true;
    }
    return false;
}

static bool jwt_has_word(mesh_bytes words, mesh_bytes wanted)
{
    while (words.len > 0)
        if (bytes_equal(web_text_until(&words, " "), wanted))
            return true;
    return false;
}

/* Whether a token has a scope. RFC 9068 puts the scopes, as words, in the claim "scope". Entra puts them in "scp", and
 * Okta has an array there. */
static bool jwt_has_scope(mesh_term claims, const char *scope)
{
    static const char *const names[] = {"scope", "scp"};
    mesh_term claim;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (jwt_claims_find(claims, mesh_str(names[i]), &claim) &&
            jwt_claims_search(claim, jwt_has_word, mesh_str(scope)) == 1)
            return true;
    return false;
}

static enum jwt_fault jwt_check_parties(mesh_term claims, const struct jwt_rules *rules)
{
    mesh_bytes issuer;
    if (rules->issuer != NULL &&
        (mesh_match(claims, "%{\"iss\" => ~b}", &issuer) != MESH_OK || !bytes_equal(issuer, mesh_str(rules->issuer))))
        return JWT_ISSUER;
    if (!jwt_has_audience(claims, rules->audiences))
        return JWT_AUDIENCE;
    for (size_t i = 0; i < rules->required.count; i++)
        if (!jwt_has_required(claims, rules->required.at[i], rules->required))
            return JWT_REQUIRED;
    for (size_t i = 0; i < rules->scopes.count; i++)
        if (!jwt_has_scope(claims, rules->scopes.at[i]))
            return JWT_SCOPE;
    return JWT_VALID;
}

static enum jwt_fault jwt_check_claims(struct jwt *t, const struct jwt_rules *rules, int64_t now_s)
{
    double expires_s, begins_s = 0;
    mesh_term exp, nbf;
    if (mesh_match(t->claims, "%{\"exp\" => ~t, \"sub\" => ~b}", &exp, &t->subject) != MESH_OK ||
        !jwt_read_time(exp, &expires_s) || t->subject.len == 0 || t->subject.len > JWT_SUBJECT_MAX_BYTES ||
        (mesh_match(t->claims, "%{\"nbf\" => ~t}", &nbf) == MESH_OK && !jwt_read_time(nbf, &begins_s)) ||
        jwt_search_topics(t->claims, mesh_str("")) < 0)
        return JWT_CLAIMS;
    if (expires_s < (double)now_s + 1)
        return JWT_EXPIRED;
    if (begins_s > (double)(now_s + JWT_LEEWAY_S))
        return JWT_EARLY;
    t->expires_s = (int64_t)(expires_s < JWT_LATEST_S ? expires_s : JWT_LATEST_S);
    return jwt_check_parties(t->claims, rules);
}

enum jwt_fault jwt_verify(const struct jwt_keys *keys, const struct jwt_rules *rules, mesh_bytes token, int64_t now_s,
                          mesh_buf *claims, struct jwt *out)
{
    if (token.len == 0 || token.len > JWT_MAX_BYTES)
        return JWT_MALFORMED;
    const char *text = token.data, *first = memchr(text, '.', token.len), *last = memrchr(text, '.', token.len);
    struct jwt t;
    if (first == last || !jwt_read_object((mesh_bytes){text, (size_t)(first - text)}, claims))
        return JWT_MALFORMED;
    const mesh_bytes input = {text, (size_t)(last - text)}, signature = {last + 1, token.len - input.len - 1};
    enum jwt_fault fault = jwt_find_signer(keys, mesh_buf_term(claims), input, signature, &t);
    if (fault == JWT_UNKNOWN_KEY)
        out->key_id = t.key_id;
    if (fault != JWT_VALID)
        return fault;
    if (!jwt_read_object((mesh_bytes){first + 1, (size_t)(last - first - 1)}, claims))
        return JWT_MALFORMED;
    t.claims = mesh_buf_term(claims);
    fault = jwt_check_claims(&t, rules, now_s);
    if (fault == JWT_VALID)
        *out = t;
    return fault;
}

/* ---- Signing ---- */

/* Converts a signature from DER, in place. Returns its length, or 0. */
static size_t jwt_flatten_es256(uint8_t *signature, size_t len)
{
    const unsigned char *der = signature;
    ECDSA_SIG *pair = d2i_ECDSA_SIG(NULL, &der, (long)len);
    const bool ok = pair != NULL && BN_bn2binpad(ECDSA_SIG_get0_r(pair), signature, JWT_P256_BYTES) > 0 &&
                    BN_bn2binpad(ECDSA_SIG_get0_s(pair), signature + JWT_P256_BYTES, JWT_P256_BYTES) > 0;
    ECDSA_SIG_free(pair);
    return ok ? JWT_ES256_BYTES : 0;
}

/* Returns the length of the signature, or 0. */
static size_t jwt_make_signature(const struct jwt_key *key, mesh_bytes input, uint8_t out[JWT_SIGNATURE_MAX_BYTES])
{
    size_t len = JWT_SIGNATURE_MAX_BYTES;
    if (key->algorithm == JWT_HS256)
        return jwt_hmac(key, input, out) ? JWT_HMAC_BYTES : 0;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const bool ok = context != NULL && EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key->pair) == 1 &&
                    EVP_DigestSign(context, out, &len, input.data, input.len) == 1;
    EVP_MD_CTX_free(context);
    return !ok ? 0 : key->algorithm == JWT_ES256 ? jwt_flatten_es256(out, len) : len;
}

int jwt_sign(const struct jwt_key *key, mesh_bytes claims, mesh_buf *token)
{
    uint8_t signature[JWT_SIGNATURE_MAX_BYTES];
    LOCAL_BUF(header);
    assert(key->can_sign);
    mesh_buf_clear(token);
    int rc = JSON_PUT(&header, "%{alg: ~s, typ: ~s}", jwt_algorithm_name(key->algorithm), "JWT");
    rc = rc ? rc : jwt_put_part(token, mesh_buf_bytes(&header));
    rc = rc ? rc : convert_put_raw(token, ".");
    rc = rc ? rc : jwt_put_part(token, claims);
    if (rc != MESH_OK)
        return rc;
    const size_t len = jwt_make_signature(key, mesh_buf_bytes(token), signature);
    rc = len > 0 ? convert_put_raw(token, ".") : MESH_ESYSTEM;
    return rc ? rc : jwt_put_part(token, (mesh_bytes){signature, len});
}
