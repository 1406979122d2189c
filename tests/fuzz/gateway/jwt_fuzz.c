/* Fuzz target for tokens and the settings of the public port. The input is a token, a key file, a module, an origin,
 * and the claims of a correctly signed token, since no mutation passes a signature. A token that is accepted must have
 * a subject and an expiry in the future, and no changed token may be accepted. */
#include <stdlib.h>
#include <string.h>

#include <mesh/pattern.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "fuzz/fuzz.h"
#include "gateway/ports/address_rule.h"
#include "gateway/ports/exposure.h"
#include "gateway/ports/jwt.h"
#include "gateway/ports/oidc.h"
#include "unit/gateway/ports/vectors.h"

enum { NOW_S = 1500 };

static const struct jwt_keys *fixed_keys(void)
{
    static const struct jwt_keys *keys;
    mesh_reason reason;
    if (keys == NULL && (keys = jwt_keys_parse(mesh_str(jwk_set), &reason)) == NULL)
        abort();
    return keys;
}

static bool is_accepted(const struct jwt_keys *keys, mesh_bytes token)
{
    const struct jwt_rules rules = {.issuer = "https://login.example.com",
                                    .audiences = {(const char *[]){"game"}, 1},
                                    .required = {(const char *[]){"sub=ada"}, 1}};
    struct jwt t;
    mesh_buf claims;
    mesh_buf_init(&claims);
    const bool accepted = jwt_verify(keys, &rules, token, NOW_S, &claims, &t) == JWT_VALID;
    if (accepted && (t.subject.len == 0 || t.expires_s <= NOW_S ||
                     mesh_term_check(t.claims.data, t.claims.len, NULL, NULL) != MESH_OK))
        abort();
    if (accepted)
        (void)jwt_lists_topic(t.claims, mesh_str("lab:Room:1"));
    mesh_buf_fini(&claims);
    return accepted;
}

static bool is_original(mesh_bytes token, const char *original)
{
    return token.len == strlen(original) && memcmp(token.data, original, token.len) == 0;
}

/* Parses the input as an identity provider's responses, which must never yield a secret or a URL without TLS. */
static void read_as_response(mesh_bytes input)
{
    char url[OIDC_URL_SIZE];
    mesh_reason reason;
    struct jwt_keys *keys = jwt_keys_parse_published(input, &reason);
    if (keys != NULL && (jwt_keys_signer(keys) != NULL || is_accepted(keys, mesh_str(hs256_token))))
        abort();
    jwt_keys_destroy(keys);
    if (oidc_read_discovery(input, "https://login.example.com", url) == NULL && strncmp(url, "https://", 8) != 0)
        abort();
}

/* Uses the input as a rule and as a claim's value. No value but "ada" may grant access to the ids of "ada". */
static void read_as_rule(mesh_bytes input)
{
    const struct jwt_texts rules = {(const char *[]){"a:B:{c}", "a:B:{c}/*", "a:B:{c}:*"}, 3};
    static const char *const ids[] = {"ada", "ada/x/y", "ada:x"};
    char *text = must_copy(input.data, input.len);
    const char *rule = text, *pattern = address_rule_pattern(rule, "a:B");
    LOCAL_BUF(claims);
    if (mesh_build(&claims, "%{\"c\" => [~b], \"o\" => %{\"id\" => \"ada\"}}", input) != MESH_OK)
        abort();
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        if (address_rule_admits(rules, mesh_buf_term(&claims), "a:B", mesh_str(ids[i])) != is_original(input, "ada"))
            abort();
        if (pattern != NULL && address_rule_check(pattern) == NULL)
            (void)address_rule_admits((struct jwt_texts){&rule, 1}, mesh_buf_term(&claims), "a:B", mesh_str(ids[i]));
    }
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_bytes input = {data, size};
    mesh_reason reason = {""};
    struct exposure exposure;
    mesh_buf token;
    if (is_accepted(fixed_keys(), input) !=
        (is_original(input, hs256_token) || is_original(input, rs256_token) || is_original(input, es256_token)))
        abort();
    mesh_buf_init(&token);
    if (jwt_sign(jwt_keys_signer(fixed_keys()), input, &token) != MESH_OK)
        abort();
    (void)is_accepted(fixed_keys(), mesh_buf_bytes(&token));
    mesh_buf_fini(&token);

    struct jwt_keys *keys = jwt_keys_parse(input, &reason);
    if (keys == NULL && reason.text[0] == '\0')
        abort();
    if (keys != NULL)
        (void)is_accepted(keys, mesh_str(es256_token));
    jwt_keys_destroy(keys);
    read_as_response(input);
    read_as_rule(input);
    if (exposure_parse(input, &exposure) && strchr(exposure.name, ':') != strrchr(exposure.name, ':'))
        abort();
    if (exposure_is_origin(input) && (memchr(data, '\r', size) != NULL || memchr(data, '\n', size) != NULL))
        abort();
    return 0;
}
