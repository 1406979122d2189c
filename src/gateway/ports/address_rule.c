/* Checking and matching of rules: see address_rule.h. */
#include "gateway/ports/address_rule.h"

#include <string.h>

#include "gateway/ports/jwt_claims.h"

const char *address_rule_check(const char *pattern)
{
    for (const char *at = pattern; (at = strpbrk(at, "{}*")) != NULL; at++) {
        if (*at == '*')
            return at[1] == '\0' ? NULL : "expected * only at the end";
        const size_t len = strcspn(at + 1, "{}");
        if (*at == '}' || len == 0 || at[len + 1] != '}')
            return "expected the name of a claim between { and }";
        at += len + 1;
        if (at[1] != '\0' && at[1] != '/' && at[1] != ':')
            return "expected /, : or the end after a claim, since one user's value may begin with another's";
    }
    return pattern[0] != '\0' ? NULL : "expected an id after the module";
}

/* Returns the length of the claim or the character at which a pattern begins. */
static size_t address_rule_step(const char *pattern)
{
    return *pattern == '{' ? strcspn(pattern, "}") + 1 : 1;
}

static const char *address_rule_skip_piece(const char *pattern)
{
    while (*pattern != '\0' && strchr("/:*", *pattern) == NULL)
        pattern += address_rule_step(pattern);
    return pattern;
}

/* Whether some id may match both patterns, given suitable claims. */
static bool address_rule_overlaps(const char *a, const char *b)
{
    for (;; a++, b++) {
        if (*a == '{' || *b == '{') {
            a = address_rule_skip_piece(a);
            b = address_rule_skip_piece(b);
        }
        if (*a == '*' || *b == '*')
            return true;
        if (*a != *b || *a == '\0')
            return *a == *b;
    }
}

/* Two patterns conflict only if both have a claim after their common prefix. A pattern without one deliberately opens
 * its ids to everyone who matches that prefix. */
bool address_rule_conflicts(const char *a, const char *b)
{
    size_t at = 0;
    while (a[at] != '\0' && strncmp(a + at, b + at, address_rule_step(a + at)) == 0)
        at += address_rule_step(a + at);
    return strchr(a + at, '{') != NULL && strchr(b + at, '{') != NULL && address_rule_overlaps(a + at, b + at);
}

const char *address_rule_pattern(const char *rule, const char *module)
{
    const size_t len = strlen(module);
    return strncmp(rule, module, len) == 0 && rule[len] == ':' ? rule + len + 1 : NULL;
}

static bool address_rule_has_colon(const char *pattern)
{
    while ((pattern = strpbrk(pattern, ":{")) != NULL && *pattern == '{')
        pattern += strcspn(pattern, "}");
    return pattern != NULL;
}

static bool address_rule_may_be_claimed(uint8_t byte, bool colon_separates)
{
    return byte >= ' ' && byte != '*' && byte != '/' && (byte != ':' || !colon_separates);
}

static bool address_rule_matches(const char *pattern, bool colon_separates, mesh_term claims, mesh_bytes id)
{
    const uint8_t *bytes = id.data;
    size_t at = 0;
    for (; *pattern != '\0' && *pattern != '*'; pattern++) {
        if (*pattern != '{') {
            if (at == id.len || bytes[at++] != (uint8_t)*pattern)
                return false;
            continue;
        }
        const mesh_bytes name = {pattern + 1, strcspn(pattern + 1, "}")};
        const size_t begin = at;
        mesh_term claim;
        while (at < id.len && address_rule_may_be_claimed(bytes[at], colon_separates))
            at++;
        if (at == begin || !jwt_claims_find(claims, name, &claim) ||
            !jwt_claims_lists(claim, (mesh_bytes){bytes + begin, at - begin}))
            return false;
        pattern += name.len + 1;
    }
    return *pattern == '*' || at == id.len;
}

bool address_rule_admits(struct jwt_texts rules, mesh_term claims, const char *module, mesh_bytes id)
{
    bool colon_separates = false, admits = false;
    for (size_t i = 0; i < rules.count && !colon_separates; i++) {
        const char *pattern = address_rule_pattern(rules.at[i], module);
        colon_separates = pattern != NULL && address_rule_has_colon(pattern);
    }
    for (size_t i = 0; i < rules.count && !admits; i++) {
        const char *pattern = address_rule_pattern(rules.at[i], module);
        admits = pattern != NULL && address_rule_matches(pattern, colon_separates, claims, id);
    }
    return admits;
}
