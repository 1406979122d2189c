/* The gateway's options for tokens. The gateway and `mesh check-config` check them with the same code. */
#include "gateway/ports/jwt.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/os/os_file.h"
#include "base/util/reason.h"
#include "gateway/ports/address_rule.h"
#include "gateway/ports/exposure.h"
#include "gateway/ports/oidc.h"

/* An issuer alone selects a provider only if some module needs tokens. If all modules are anonymous, no tokens are then
 * accepted. */
bool jwt_options_have_provider(const mesh_gateway_options *o)
{
    size_t index;
    if (o->jwt_key_url != NULL)
        return true;
    return o->jwt_key_file == NULL && o->jwt_issuer != NULL &&
           exposure_check(o->public_modules, o->public_module_count, false, &index) != NULL;
}

static bool jwt_options_check_provider(const mesh_gateway_options *o, mesh_reason *reason)
{
    if (o->jwt_key_file != NULL)
        return reason_fail(reason, "cannot be combined with jwt-key-file");
    if (!oidc_is_safe_url(o->jwt_key_url != NULL ? o->jwt_key_url : o->jwt_issuer))
        return reason_fail(reason, "without jwt-key-file, expected " OIDC_URL_SYNTAX);
    return (o->jwt_issuer != NULL && (o->jwt_audience != NULL || o->jwt_audience_count + o->jwt_claim_count > 0)) ||
           reason_fail(reason, "an identity provider requires jwt-issuer and jwt-audience or jwt-claim");
}

static bool jwt_options_check_ca(const mesh_gateway_options *o, mesh_reason *reason)
{
    if (!jwt_options_have_provider(o))
        return reason_fail(reason, "requires keys from jwt-issuer or jwt-key-url");
    return os_file_check_text(o->jwt_ca_file, o->jwt_ca_file, reason);
}

static const char *jwt_options_check_claim(const mesh_gateway_options *o, const char *claim)
{
    const char *equals = strchr(claim, '=');
    (void)o;
    if (equals == NULL || equals == claim || equals[1] == '\0')
        return "expected NAME=VALUE";
    return strncmp(claim, "aud=", 4) == 0 ? "use jwt-audience for this claim" : NULL;
}

static const char *jwt_options_check_scope(const mesh_gateway_options *o, const char *scope)
{
    (void)o;
    return strchr(scope, ' ') != NULL ? "expected one word; give each scope separately" : NULL;
}

/* Checks a rule of that module, also against the rules before it, which are checked already. */
static const char *jwt_options_check_pattern(const mesh_gateway_options *o, const char *rule, const char *module)
{
    const char *pattern = address_rule_pattern(rule, module), *problem = address_rule_check(pattern);
    for (size_t i = 0; problem == NULL && o->public_topics[i] != rule; i++) {
        const char *earlier = address_rule_pattern(o->public_topics[i], module);
        if (earlier != NULL && address_rule_conflicts(earlier, pattern))
            problem = "overlaps an earlier rule; give each its own prefix, as in user/{sub} and team/{groups}";
    }
    return problem;
}

/* Checks an address rule. A rule for a module that admits every token is refused, because it would only seem to protect
 * that module. */
static const char *jwt_options_check_address(const mesh_gateway_options *o, const char *rule)
{
    for (size_t i = 0; i < o->public_module_count; i++) {
        struct exposure e;
        if (exposure_parse(mesh_str(o->public_modules[i]), &e) && address_rule_pattern(rule, e.name) != NULL)
            return e.access == EXPOSURE_LISTED ? jwt_options_check_pattern(o, rule, e.name)
                                               : "has no effect on a module with =any-token or =anonymous";
    }
    return "expected CAPABILITY:MODULE:ID for one of the public-modules";
}

/* Checks that no text is empty, and that `check`, which may be NULL, accepts each. */
static bool jwt_options_check_each(const mesh_gateway_options *o, const char *const *texts, size_t count,
                                   const char *(*check)(const mesh_gateway_options *o, const char *text),
                                   mesh_reason *reason)
{
    for (size_t i = 0; i < count; i++) {
        if (texts == NULL || texts[i] == NULL || texts[i][0] == '\0')
            return reason_fail(reason, "expected strings that are not empty");
        const char *problem = check != NULL ? check(o, texts[i]) : NULL;
        if (problem != NULL)
            return reason_fail(reason, "%.255s: %s", texts[i], problem);
    }
    return true;
}

const char *jwt_options_check(const mesh_gateway_options *o, mesh_reason *reason)
{
    if (!jwt_options_check_each(o, o->jwt_audiences, o->jwt_audience_count, NULL, reason))
        return "jwt-extra-audience";
    if (!jwt_options_check_each(o, o->jwt_claims, o->jwt_claim_count, jwt_options_check_claim, reason))
        return "jwt-claim";
    if (!jwt_options_check_each(o, o->jwt_scopes, o->jwt_scope_count, jwt_options_check_scope, reason))
        return "jwt-scope";
    if (!jwt_options_check_each(o, o->public_topics, o->public_topic_count, jwt_options_check_address, reason))
        return "public-topic";
    if (jwt_options_have_provider(o) && !jwt_options_check_provider(o, reason))
        return o->jwt_key_url != NULL ? "jwt-key-url" : "jwt-issuer";
    return o->jwt_ca_file != NULL && !jwt_options_check_ca(o, reason) ? "jwt-ca-file" : NULL;
}

/* Returns a copy of the texts, with `further` appended unless it is NULL. */
static struct jwt_texts jwt_options_copy(const char *const *texts, size_t count, const char *further)
{
    const struct jwt_texts copy = {must_calloc(count + 1, sizeof *copy.at), count + (further != NULL)};
    for (size_t i = 0; i < copy.count; i++)
        copy.at[i] = must_strdup(i < count ? texts[i] : further);
    return copy;
}

static void jwt_options_free(struct jwt_texts texts)
{
    for (size_t i = 0; i < texts.count; i++)
        free((void *)texts.at[i]);
    free(texts.at);
}

void jwt_options_init(struct jwt_options *copy, const mesh_gateway_options *o)
{
    copy->rules.issuer = must_strdup(o->jwt_issuer);
    copy->rules.audiences = jwt_options_copy(o->jwt_audiences, o->jwt_audience_count, o->jwt_audience);
    copy->rules.required = jwt_options_copy(o->jwt_claims, o->jwt_claim_count, NULL);
    copy->rules.scopes = jwt_options_copy(o->jwt_scopes, o->jwt_scope_count, NULL);
    copy->addresses = jwt_options_copy(o->public_topics, o->public_topic_count, NULL);
}

void jwt_options_fini(struct jwt_options *copy)
{
    free((void *)copy->rules.issuer);
    jwt_options_free(copy->rules.audiences);
    jwt_options_free(copy->rules.required);
    jwt_options_free(copy->rules.scopes);
    jwt_options_free(copy->addresses);
}
