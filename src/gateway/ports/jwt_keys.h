/* The keys that verify and sign JSON Web Tokens. The type of a key decides its algorithm (RFC 8725, 3.1). The text of a
 * key file has one of three forms:
 *
 *    PEM        public keys, certificates or private keys: RSA for RS256, or P-256 for ES256; a chain's CAs are skipped
 *    JSON       a JWK Set or one JWK (RFC 7517); weak keys, and those for other algorithms or uses, are skipped
 *    otherwise  one secret per line, for HS256; its characters are the key
 *
 * No I/O. A parsed set is constant, so any thread may use it. No reason contains any part of a key. */
#ifndef GATEWAY_PORTS_JWT_KEYS_H
#define GATEWAY_PORTS_JWT_KEYS_H

#include <openssl/types.h>

#include <mesh/term.h>

enum {
    JWT_KEYS_MAX = 16,           /* the most keys in a file */
    JWT_PUBLISHED_KEYS_MAX = 64, /* the most keys from an identity provider */
    JWT_NO_KEY_ID = 0,
    JWT_SECRET_MIN_BYTES = 32, /* RFC 7518, 3.2 */
    JWT_SECRET_MAX_BYTES = 512,
    JWT_RSA_MIN_BITS = 2048, /* RFC 7518, 3.3 */
    JWT_RSA_MAX_BITS = 8192,
    JWT_P256_BYTES = 32,
};

enum jwt_algorithm { JWT_HS256, JWT_RS256, JWT_ES256 };

/* The SHA-256 of a secret or a public key. It identifies the key across reloads. */
struct jwt_fingerprint {
    uint8_t bytes[32];
};

struct jwt_key {
    enum jwt_algorithm algorithm;
    EVP_PKEY *pair; /* NULL for HS256 */
    uint8_t secret[JWT_SECRET_MAX_BYTES];
    size_t secret_len;
    bool can_sign; /* the key is a secret or a private key */
    struct jwt_fingerprint fingerprint;
    uint64_t id; /* see jwt_keys_id_of */
};

struct jwt_keys {
    bool is_published;   /* the keys come from an identity provider */
    const char *skipped; /* NULL, or what a skipped signing key or certificate should have been; a constant text */
    size_t count;        /* the number of keys, at least 1 after parsing */
    struct jwt_key at[JWT_PUBLISHED_KEYS_MAX];
};

/* Parses the text of a key file. On failure, returns NULL with a reason. A failed allocation aborts. */
struct jwt_keys *jwt_keys_parse(mesh_bytes text, mesh_reason *reason);

/* Like jwt_keys_parse, for the JWK Set of a provider. That set is public, so its secrets and private keys are
 * skipped. */
struct jwt_keys *jwt_keys_parse_published(mesh_bytes text, mesh_reason *reason);

/* Returns a hash of the "kid" of a JWK or a token's header, or JWT_NO_KEY_ID. It only selects the keys to try. */
uint64_t jwt_keys_id_of(mesh_term object);

/* Whether one of the keys has this id. Returns false for JWT_NO_KEY_ID. */
bool jwt_keys_has_id(const struct jwt_keys *keys, uint64_t id);

/* Wipes and frees the keys. NULL is allowed. */
void jwt_keys_destroy(struct jwt_keys *keys);

/* Returns the first key that can sign, or NULL. */
const struct jwt_key *jwt_keys_signer(const struct jwt_keys *keys);

const char *jwt_algorithm_name(enum jwt_algorithm algorithm);

#endif
