/* Parsing, merging and cross-validation of setting values. */
#include "cli/config/settings.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "base/web/web_text.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"
#include "gateway/http/listen_address.h"
#include "gateway/ports/exposure.h"
#include "gateway/ports/hook_rule.h"

enum { SETTINGS_SHARDS_MAX = 65536, SETTINGS_WEIGHT_MAX = 100 };

void settings_init(struct settings *s)
{
    *s = (struct settings){.capability_count = 0};
}

void settings_reset(struct settings *s, enum setting which)
{
    struct setting_value *v = &s->values[which];
    for (size_t i = 0; i < v->count; i++)
        free(v->list[i]);
    free(v->list);
    free(v->lines);
    free(v->text);
    free(v->problem);
    *v = (struct setting_value){.origin = FROM_DEFAULT};
    if (which != SETTING_CAPABILITIES)
        return;
    while (s->capability_count > 0)
        free(s->capabilities[--s->capability_count].name);
    free(s->capabilities);
    s->capabilities = NULL;
}

void settings_fini(struct settings *s)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++)
        settings_reset(s, i);
}

/* Derives a numeric setting's unit from its placeholder in the help. */
static enum scalar_unit settings_unit_of(const struct setting_def *def)
{
    static const struct {
        const char *value;
        enum scalar_unit unit;
    } units[] = {{"US", SCALAR_US}, {"MS", SCALAR_MS}, {"SECONDS", SCALAR_SECONDS}, {"BYTES", SCALAR_BYTES}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (strcmp(def->value, units[i].value) == 0)
            return units[i].unit;
    return SCALAR_PLAIN;
}

const char *setting_expected(enum setting which, char *out, size_t size)
{
    static const char *const units[] = {[SCALAR_PLAIN] = "a number",
                                        [SCALAR_US] = "a duration such as 50us, or microseconds",
                                        [SCALAR_MS] = "a duration such as 30s, or milliseconds",
                                        [SCALAR_SECONDS] = "a duration such as 30s, or seconds",
                                        [SCALAR_BYTES] = "a size such as 64MiB or 64MB, or bytes"};
    const struct setting_def *def = &setting_defs[which];
    size_t used = 0;
    switch (def->kind) {
    case SETTING_KIND_NUMBER:
        snprintf(out, size, "%s from %" PRIu64 " to %" PRIu64, units[settings_unit_of(def)], def->min, def->max);
        break;
    case SETTING_KIND_SWITCH:
        snprintf(out, size, "true or false");
        break;
    case SETTING_KIND_WORD:
        for (size_t i = 0; def->words[i] != NULL && used < size; i++)
            used += (size_t)snprintf(out + used, size - used, "%s%s", i > 0 ? def->words[i + 1] ? ", " : " or " : "",
                                     def->words[i]);
        break;
    default:
        snprintf(out, size, "%s", syntax_expected(def->syntax));
    }
    return out;
}

/* ---- Parsing ---- */

bool settings_begin(struct settings *s, enum setting which, enum setting_origin origin, unsigned line,
                    mesh_reason *reason)
{
    const struct setting_def *def = &setting_defs[which];
    const struct setting_value *v = &s->values[which];
    assert(origin != FROM_DEFAULT);
    if (v->origin != FROM_DEFAULT && v->line > 0)
        return reason_fail(reason, "given twice (first on line %u)", v->line);
    if (v->origin != FROM_DEFAULT)
        return reason_fail(reason, "given twice");
    for (enum setting i = 0; def->group != 0 && i < SETTING_COUNT; i++)
        if (setting_defs[i].group == def->group && s->values[i].origin != FROM_DEFAULT)
            return reason_fail(reason, "cannot be combined with %s", setting_defs[i].key);
    s->values[which].origin = origin;
    s->values[which].line = line;
    return true;
}

/* Whether an error may quote the setting's value. A user may give a secret itself in place of its file, and a service
 * has keys in its URL and headers. */
static bool settings_may_quote(enum setting which)
{
    const struct setting_def *def = &setting_defs[which];
    return !def->secret && !def->secret_file && which != SETTING_SECRETS && which != SETTING_SERVICES;
}

static bool settings_unexpected(enum setting which, const char *text, size_t len, mesh_reason *reason)
{
    char expected[128];
    setting_expected(which, expected, sizeof expected);
    const bool is_address = setting_defs[which].syntax == SYNTAX_URL || which == SETTING_STORE;
    if (!settings_may_quote(which) || (is_address && memchr(text, '@', len) != NULL))
        return reason_fail(reason, "expected %s", expected);
    return reason_fail(reason, "expected %s, got %s", expected, secrets_quote(text, len).text);
}

static bool settings_put_word(struct setting_value *v, enum setting which, const char *text, size_t len,
                              mesh_reason *reason)
{
    const char *const *words = setting_defs[which].words;
    size_t i = 0;
    while (words[i] != NULL && !scalar_equals(text, len, words[i]) &&
           !(strcmp(words[i], "warn") == 0 && scalar_equals(text, len, "warning")))
        i++;
    if (words[i] == NULL)
        return settings_unexpected(which, text, len, reason);
    v->number = i + 1;
    return true;
}

static bool settings_put_item(struct setting_value *v, enum setting which, const char *text, size_t len,
                              mesh_reason *reason)
{
    if (!syntax_is_valid(setting_defs[which].syntax, text, len))
        return settings_unexpected(which, text, len, reason);
    if (v->count == SETTING_LIST_MAX)
        return reason_fail(reason, "expected at most %u", SETTING_LIST_MAX);
    for (size_t i = 0; i < v->count; i++)
        if (strlen(v->list[i]) == len && memcmp(text, v->list[i], len) == 0)
            return reason_fail(reason, "%s is given twice",
                               settings_may_quote(which) ? secrets_quote(text, len).text : "a value");
    v->list = array_must_resize(v->list, v->count, v->count + 1, sizeof *v->list);
    v->lines = array_must_resize(v->lines, v->count, v->count + 1, sizeof *v->lines);
    v->lines[v->count] = v->line;
    v->list[v->count++] = must_copy(text, len);
    return true;
}

/* Recognizes spellings of the default: the description that check-config prints ("never", "no limit"), "infinity" for
 * those two (as in Elixir and systemd), and 0 for a number without a numeric default. Never matches a secret. */
static bool settings_spells_default(const struct setting_def *def, const char *text, size_t len)
{
    if (def->default_text == NULL || def->secret)
        return false;
    const bool endless = strcmp(def->default_text, "never") == 0 || strcmp(def->default_text, "no limit") == 0;
    const bool zero = def->kind == SETTING_KIND_NUMBER && def->default_value == 0 && scalar_equals(text, len, "0");
    return zero || scalar_equals(text, len, def->default_text) || (endless && scalar_equals(text, len, "infinity"));
}

/* ---- Capabilities ---- */

bool settings_put_count(const char *key, uint32_t max, const char *text, size_t len, uint32_t *out, mesh_reason *reason)
{
    uint64_t number;
    if (!scalar_parse_number(text, len, SCALAR_PLAIN, &number) || number < 1 || number > max)
        return reason_fail(reason, "%s: expected a number from 1 to %u, got %s", key, max,
                           secrets_quote(text, len).text);
    *out = (uint32_t)number;
    return true;
}

bool capability_begins_with_option(mesh_bytes text)
{
    return bytes_have_prefix(text, "strategy=") || bytes_have_prefix(text, "shards=") ||
           bytes_have_prefix(text, "weight=");
}

bool capability_put(struct capability_setting *c, const char *key, const char *text, size_t len, mesh_reason *reason)
{
    if (strcmp(key, "shards") == 0)
        return settings_put_count(key, SETTINGS_SHARDS_MAX, text, len, &c->shards, reason);
    if (strcmp(key, "weight") == 0)
        return settings_put_count(key, SETTINGS_WEIGHT_MAX, text, len, &c->weight, reason);
    if (strcmp(key, "strategy") == 0) {
        c->strategy = scalar_equals(text, len, "modulo") ? MESH_MODULO : MESH_CAPPED;
        return c->strategy == MESH_MODULO || scalar_equals(text, len, "capped") ||
               reason_fail(reason, "strategy: expected capped or modulo, got %s", secrets_quote(text, len).text);
    }
    if (strcmp(key, "name") != 0)
        return reason_fail(reason, "expected name, strategy, shards or weight, got %s",
                           secrets_quote(key, strlen(key)).text);
    if (!syntax_is_text(text, len) || len > SYNTAX_NAME_MAX_BYTES)
        return reason_fail(reason, "name: expected 1 to 255 bytes without control characters, got %s",
                           secrets_quote(text, len).text);
    if (capability_begins_with_option((mesh_bytes){text, len}))
        return reason_fail(reason, "expected a name, got the option %s; write \"NAME,OPTION=VALUE\", with the quotes",
                           secrets_quote(text, len).text);
    free(c->name);
    c->name = must_copy(text, len);
    return true;
}

bool settings_add_capability(struct settings *s, struct capability_setting *c, mesh_reason *reason)
{
    char quote[QUOTE_SIZE];
    bool ok = true;
    for (size_t i = 0; i < s->capability_count && ok; i++)
        if (strcmp(s->capabilities[i].name, c->name) == 0)
            ok = reason_fail(reason, "%s is given twice", text_quote(c->name, strlen(c->name), quote, sizeof quote));
    if (ok && s->capability_count == SETTING_LIST_MAX)
        ok = reason_fail(reason, "expected at most %u", SETTING_LIST_MAX);
    if (!ok) {
        free(c->name);
    } else {
        size_t n = s->capability_count++;
        s->capabilities = array_must_resize(s->capabilities, n, n + 1, sizeof *s->capabilities);
        s->capabilities[n] = *c;
    }
    c->name = NULL;
    return ok;
}

/* Like strcspn, for a string with a length. */
static size_t settings_span(const char *text, size_t len, const char *ends)
{
    return web_text_until(&(mesh_bytes){text, len}, ends).len;
}

/* Parses OPTION=VALUE. `given` tracks the options seen so far. */
static bool settings_put_option(struct capability_setting *c, const char *text, size_t len, bool given[3],
                                mesh_reason *reason)
{
    static const char *const options[] = {"strategy", "shards", "weight"};
    const size_t key_len = settings_span(text, len, "="), value_at = key_len < len ? key_len + 1 : len;
    char key[16];
    snprintf(key, sizeof key, "%.*s", (int)(key_len < sizeof key ? key_len : sizeof key), text);
    if (strcmp(key, "name") == 0) /* the name comes first, without a key */
        return reason_fail(reason, "expected NAME[,OPTION=VALUE], with strategy, shards or weight as OPTION");
    for (int i = 0; i < 3; i++)
        if (strcmp(key, options[i]) == 0) {
            if (given[i])
                return reason_fail(reason, "%s: given twice", key);
            given[i] = true;
        }
    return capability_put(c, key, text + value_at, len - value_at, reason);
}

static bool settings_put_capability(struct settings *s, const char *text, size_t len, mesh_reason *reason)
{
    struct capability_setting c = {.name = NULL};
    bool given[3] = {false};
    size_t end = settings_span(text, len, ",");
    bool ok = capability_put(&c, "name", text, end, reason);
    while (ok && end < len) {
        const size_t at = end + 1;
        end = at + settings_span(text + at, len - at, ",");
        ok = settings_put_option(&c, text + at, end - at, given, reason);
    }
    if (ok)
        return settings_add_capability(s, &c, reason);
    free(c.name);
    return false;
}

/* ---- Values of any kind ---- */

bool settings_put(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason)
{
    const struct setting_def *def = &setting_defs[which];
    struct setting_value *v = &s->values[which];
    uint64_t number;
    bool on;
    if (which == SETTING_CAPABILITIES)
        return settings_put_capability(s, text, len, reason);
    libcluster_unwrap(def, &text, &len);
    if (def->kind != SETTING_KIND_LIST &&
        (settings_spells_default(def, text, len) || libcluster_spells_default(def, text, len))) {
        v->number = def->default_value;
        return true;
    }
    switch (def->kind) {
    case SETTING_KIND_TEXT:
        if (def->syntax == SYNTAX_ADDRESS)
            syntax_normalize_address(&text, &len);
        if (!syntax_is_valid(def->syntax, text, len))
            return settings_unexpected(which, text, len, reason);
        free(v->text);
        v->text = must_copy(text, len);
        return true;
    case SETTING_KIND_NUMBER:
        if (!scalar_parse_number(text, len, settings_unit_of(def), &number) || number < def->min || number > def->max)
            return settings_unexpected(which, text, len, reason);
        v->number = number;
        return true;
    case SETTING_KIND_SWITCH:
        if (!scalar_parse_bool(text, len, &on))
            return settings_unexpected(which, text, len, reason);
        v->number = on;
        return true;
    case SETTING_KIND_WORD:
        return settings_put_word(v, which, text, len, reason);
    case SETTING_KIND_LIST:
        return settings_put_item(v, which, text, len, reason);
    default:
        assert(def->kind != SETTING_KIND_CAPABILITIES);
        return false;
    }
}

/* Returns the length of the first item, including a capability's options. */
static size_t settings_item_length(enum setting which, const char *text, size_t len)
{
    const bool is_service = which == SETTING_SERVICES;
    const char *ends = setting_defs[which].syntax == SYNTAX_HEADER ? "\r\n" : is_service ? " \t\r\n" : " ,\t\r\n";
    size_t end = settings_span(text, len, ends);
    while (is_service && end > 0 && end < len && text[end - 1] == '\\')
        end += 1 + settings_span(text + end + 1, len - end - 1, ends);
    while (setting_defs[which].kind == SETTING_KIND_CAPABILITIES && end < len && text[end] == ',') {
        const size_t next = settings_span(text + end + 1, len - end - 1, " ,\t\r\n");
        if (memchr(text + end + 1, '=', next) == NULL)
            break;
        end += 1 + next;
    }
    return end;
}

bool settings_put_all(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason)
{
    if (scalar_equals(text, len, setting_defs[which].default_text))
        return true;
    for (size_t at = 0, end; at < len; at = end + 1) {
        end = at + settings_item_length(which, text + at, len - at);
        if (end > at && !settings_put(s, which, text + at, end - at, reason)) /* separators may be consecutive */
            return false;
    }
    return true;
}

/* ---- Merging ---- */

bool settings_group_is_given(const struct settings *s, enum setting which)
{
    unsigned group = setting_defs[which].group;
    bool given = s->values[which].origin != FROM_DEFAULT;
    for (enum setting i = 0; group != 0 && i < SETTING_COUNT && !given; i++)
        given = setting_defs[i].group == group && s->values[i].origin != FROM_DEFAULT;
    return given;
}

void settings_merge(struct settings *over, struct settings *under)
{
    bool keep[SETTING_COUNT];
    for (enum setting i = 0; i < SETTING_COUNT; i++)
        keep[i] = settings_group_is_given(over, i);
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        if (keep[i])
            continue;
        over->values[i] = under->values[i];
        under->values[i] = (struct setting_value){.origin = FROM_DEFAULT};
        if (i != SETTING_CAPABILITIES)
            continue;
        over->capabilities = under->capabilities;
        over->capability_count = under->capability_count;
        under->capabilities = NULL;
        under->capability_count = 0;
    }
    settings_fini(under);
}

/* ---- Queries ---- */

const char *settings_text(const struct settings *s, enum setting which)
{
    assert(setting_defs[which].kind == SETTING_KIND_TEXT);
    return s->values[which].text;
}

uint64_t settings_number(const struct settings *s, enum setting which)
{
    const struct setting_value *v = &s->values[which];
    return v->origin == FROM_DEFAULT ? setting_defs[which].default_value : v->number;
}

uint32_t settings_u32(const struct settings *s, enum setting which)
{
    return (uint32_t)settings_number(s, which);
}

const char *settings_name(const struct settings *s)
{
    return settings_text(s, settings_text(s, SETTING_NAME) != NULL ? SETTING_NAME : SETTING_SNAME);
}

static bool settings_section_is_given(const struct settings *s, const char *section)
{
    bool given = false;
    for (enum setting i = 0; i < SETTING_COUNT && !given; i++)
        given = setting_defs[i].section != NULL && strcmp(setting_defs[i].section, section) == 0 &&
                s->values[i].origin != FROM_DEFAULT;
    return given;
}

bool settings_on(const struct settings *s, enum setting which)
{
    const struct setting_def *def = &setting_defs[which];
    assert(def->kind == SETTING_KIND_SWITCH);
    if (s->values[which].origin == FROM_DEFAULT && def->section == NULL && settings_section_is_given(s, def->key))
        return true;
    return settings_number(s, which) != 0;
}

/* Whether the setting has a value other than false, 0 or an empty list. */
static bool settings_is_active(const struct settings *s, enum setting which)
{
    if (setting_defs[which].kind == SETTING_KIND_SWITCH)
        return settings_on(s, which);
    return s->values[which].text != NULL || s->values[which].count > 0 || settings_number(s, which) > 0;
}

enum setting settings_find_cluster_only(const struct settings *s)
{
    enum setting i = 0;
    while (i < SETTING_COUNT && !(setting_defs[i].cluster_only && settings_is_active(s, i)))
        i++;
    return i;
}

/* An HTTP address other than loopback requires a token. */
static bool settings_check_http(const struct settings *s, enum setting *which, mesh_reason *reason)
{
    const char *http = settings_text(s, SETTING_HTTP);
    const bool token = settings_text(s, SETTING_HTTP_TOKEN_FILE) != NULL;
    struct listen_address endpoint;
    for (*which = SETTING_HTTP_TOKEN_FILE; http == NULL && *which <= SETTING_HTTP_HOSTS; ++*which)
        if (settings_is_active(s, *which))
            return reason_fail(reason, "requires http");
    if (http == NULL)
        return true;
    *which = SETTING_HTTP_READ_TOKEN_FILE;
    if (!token && settings_text(s, *which) != NULL)
        return reason_fail(reason, "requires http-token-file; without it, the port checks no tokens");
    *which = SETTING_HTTP;
    return token || (listen_address_parse(http, strlen(http), &endpoint) && endpoint.loopback) ||
           reason_fail(reason, "requires http-token-file, because %s is not a loopback address", http);
}

/* The settings of tokens are allowed without the port, because `mesh token` reads them too. */
static bool settings_check_public(const struct settings *s, enum setting *which, mesh_reason *reason)
{
    const struct setting_value *modules = &s->values[SETTING_PUBLIC_MODULES];
    const struct setting_value *hooks = &s->values[SETTING_PUBLIC_HOOKS];
    const bool on_http = settings_on(s, SETTING_HTTP_HOOKS);
    size_t index;
    *which = SETTING_PUBLIC_HOOKS;
    if (!hook_rule_check_all((const char *const *)hooks->list, hooks->count, on_http, reason))
        return false;
    if (settings_text(s, SETTING_PUBLIC) == NULL) {
        for (*which = SETTING_PUBLIC_MODULES; *which <= SETTING_PUBLIC_HOOKS; ++*which)
            if (settings_is_active(s, *which) && !(on_http && *which == SETTING_PUBLIC_HOOKS))
                return reason_fail(reason, "requires public");
        return true;
    }
    *which = SETTING_PUBLIC;
    if (modules->count == 0 && hooks->count == 0)
        return reason_fail(reason,
                           "requires public-module or public-hook; only the modules that they name can be reached");
    *which = SETTING_PUBLIC_MODULES;
    const bool has_keys = settings_is_active(s, SETTING_JWT_KEY_FILE) || settings_is_active(s, SETTING_JWT_ISSUER) ||
                          settings_is_active(s, SETTING_JWT_KEY_URL);
    const char *problem = exposure_check((const char *const *)modules->list, modules->count, has_keys, &index);
    return problem == NULL || reason_fail(reason, "%s: %s", modules->list[index], problem);
}

/* TLS requires all three files. */
static bool settings_check_tls(const struct settings *s, enum setting *which, mesh_reason *reason)
{
    enum setting missing = SETTING_COUNT, given = SETTING_COUNT;
    for (enum setting i = SETTING_TLS_CERT; i <= SETTING_TLS_CA; i++)
        *(settings_text(s, i) != NULL ? &given : &missing) = i;
    if (given == SETTING_COUNT || missing == SETTING_COUNT)
        return true;
    *which = given;
    return reason_fail(reason, "requires %s", setting_defs[missing].key);
}

bool settings_check(const struct settings *s, enum setting *which, mesh_reason *reason)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const struct setting_def *def = &setting_defs[i];
        if (def->required_by == NULL || settings_is_active(s, i))
            continue;
        *which = setting_by_flag(def->required_by);
        if (settings_on(s, *which))
            return reason_fail(reason, "requires %s%s", def->key,
                               i == SETTING_EPMD_HOSTS ? ", a list of node names" : "");
    }
    *which = SETTING_OTLP_KEY;
    if (settings_text(s, *which) != NULL && settings_text(s, SETTING_OTLP_CERT) == NULL)
        return reason_fail(reason, "requires otlp-cert");
    return settings_check_tls(s, which, reason) && settings_check_http(s, which, reason) &&
           settings_check_public(s, which, reason);
}
