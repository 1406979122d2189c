/* Verifies and signs JSON Web Tokens (RFC 7519) in the compact form of RFC 7515. No I/O; thread-safe. */
#ifndef GATEWAY_PORTS_JWT_H
#define GATEWAY_PORTS_JWT_H

#include <mesh/gateway.h>

#include "gateway/ports/jwt_keys.h"

enum {
    JWT_MAX_BYTES = 16384, /* holds 200 groups of Entra, and fits a request's head even in base64 */
    JWT_SUBJECT_MAX_BYTES = 255,
    JWT_LEEWAY_S = 5, /* the tolerance for nbf, since the issuer's clock may be ahead */
};

/* X(enumerator, label in metrics, message for the client) */
#define JWT_FAULTS(X)                                                                                                  \
    X(JWT_MALFORMED, "malformed", "expected a signed JWT of at most 16384 bytes, without critical extensions")         \
    X(JWT_ALGORITHM, "algorithm", "the server has no key for the token's algorithm")                                   \
    X(JWT_SIGNATURE, "signature", "the token is not signed with a key of the server")                                  \
    X(JWT_CLAIMS, "claims", "expected a number as exp and any nbf, 1 to 255 bytes as sub, and strings as any topics")  \
    X(JWT_EXPIRED, "expired", "the token has expired")                                                                 \
    X(JWT_EARLY, "early", "the token is not valid yet")                                                                \
    X(JWT_ISSUER, "issuer", "the token's iss is not the server's jwt-issuer")                                          \
    X(JWT_AUDIENCE, "audience", "the token's aud does not match the server's jwt-audience")                            \
    X(JWT_REQUIRED, "required_claim", "the token lacks one of the server's jwt-claims")                                \
    X(JWT_SCOPE, "scope", "the token lacks one of the server's jwt-scopes")                                            \
    X(JWT_UNKNOWN_KEY, "unknown_key", "the token is not signed with a key of the server's identity provider")

#define JWT_FAULTS_ENUMERATOR(fault, label, message) fault,
enum jwt_fault { JWT_FAULTS(JWT_FAULTS_ENUMERATOR) JWT_VALID };

struct jwt_texts {
    const char **at;
    size_t count;
};

struct jwt_rules {
    const char *issuer; /* the required iss, or NULL to accept any */
    /* The accepted values of aud. If there are none, the token must have none (RFC 7519, 4.1.3). */
    struct jwt_texts audiences;
    struct jwt_texts required; /* the required claims as NAME=VALUE; a token needs one of the values of each name */
    struct jwt_texts scopes;   /* the required scopes; a token needs all of them */
};

/* The content of a valid token. The views point into the buffer that was passed to jwt_verify. */
struct jwt {
    mesh_term claims; /* plain JSON (base/json/convert.h) */
    mesh_bytes subject;
    int64_t expires_s;
    struct jwt_fingerprint signer;
    uint64_t key_id; /* the hash of the token's "kid"; also set with JWT_UNKNOWN_KEY */
};

/* Checks a token, which may be any bytes, at a Unix time. The claims are parsed only after the signature is verified,
 * and replace the content of `claims`. The header can neither supply a key nor change a key's algorithm. */
enum jwt_fault jwt_verify(const struct jwt_keys *keys, const struct jwt_rules *rules, mesh_bytes token, int64_t now_s,
                          mesh_buf *claims, struct jwt *out);

/* Whether the claim "topics" lists the topic, exactly or by a prefix that ends in '*'. */
bool jwt_lists_topic(mesh_term claims, mesh_bytes topic);

/* Replaces the content of `token` with a token for claims in JSON, which are not checked. The key must be able to sign.
 * Errors: MESH_ENOMEM, MESH_ESYSTEM (OpenSSL has failed). */
int jwt_sign(const struct jwt_key *key, mesh_bytes claims, mesh_buf *token);

const char *jwt_fault_label(enum jwt_fault fault);
const char *jwt_fault_message(enum jwt_fault fault);

/* ---- jwt_options.c: the gateway's options for tokens. A failed allocation aborts ---- */

/* Checks options whose public_modules are valid, without a connection. Returns NULL, or else the flag of `mesh run`
 * that is wrong, with a reason. */
const char *jwt_options_check(const mesh_gateway_options *o, mesh_reason *reason);

/* Whether the keys come from an identity provider. */
bool jwt_options_have_provider(const mesh_gateway_options *o);

/* A copy of the options that apply to each token. */
struct jwt_options {
    struct jwt_rules rules;
    struct jwt_texts addresses; /* the rules of address_rule.h */
};

void jwt_options_init(struct jwt_options *copy, const mesh_gateway_options *o);
void jwt_options_fini(struct jwt_options *copy);

#endif
