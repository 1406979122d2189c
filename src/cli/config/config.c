/* Parser for the YAML configuration file, whose keys are defined in setting_defs.
 *
 *    name: game@127.0.0.1
 *    modules: [./game.so]
 *    capabilities:
 *      - game
 *      - name: chat
 *        weight: 2
 *    gossip:
 *      secret: s3cret
 *
 * It uses libyaml's events, so that each value is validated with its line number by the same code as flags. libcyaml is
 * unsuitable: it reports line numbers only in its log (the wrong line for a duplicate key), accepts "80" and 0x10 as
 * numbers, and truncates strings at a NUL. Tags, anchors, aliases and multiple documents are rejected.
 *
 * It makes a single pass. The grammar has a fixed depth, so each level has its own function and nothing recurses.
 * Deeper nesting is rejected where it starts. */
#include "cli/config/sources.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <yaml.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/os/os_file.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "cli/config/outside.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"

struct config_reader {
    yaml_parser_t parser;
    yaml_event_t event; /* the current event; owned. Zeroed before the first and after an error */
    struct settings *s;
    const char *name;
    mesh_bytes text;
    mesh_reason *reason;
    bool failed;
};

/* ---- Errors ---- */

__attribute__((format(printf, 3, 4))) static bool config_fail_in(struct config_reader *r, size_t line,
                                                                 const char *format, ...)
{
    char words[400];
    REASON_FORMAT(words, format);
    r->failed = true;
    return reason_fail(r->reason, "%s:%zu: %s", r->name, line, words);
}

static size_t config_line_of(const struct config_reader *r)
{
    return r->event.start_mark.line + 1;
}

#define CONFIG_FAIL(r, ...) config_fail_in(r, config_line_of(r), __VA_ARGS__)

/* Returns the text of the current event, which must be a scalar. */
static const char *config_text(const struct config_reader *r)
{
    return (const char *)r->event.data.scalar.value;
}

/* Describes the current event for "got ..." in an error message. */
static struct quoted config_describe(const struct config_reader *r)
{
    switch (r->event.type) {
    case YAML_SCALAR_EVENT:
        return secrets_quote(config_text(r), r->event.data.scalar.length);
    case YAML_MAPPING_START_EVENT:
        return (struct quoted){"a mapping"};
    case YAML_SEQUENCE_START_EVENT:
        return (struct quoted){"a list"};
    case YAML_ALIAS_EVENT:
        return (struct quoted){"an alias"};
    default:
        return (struct quoted){"nothing"};
    }
}

static bool config_unexpected(struct config_reader *r, enum setting which, const char *expected)
{
    char path[64];
    return CONFIG_FAIL(r, "%s: expected %s, got %s", setting_path(which, path, sizeof path), expected,
                       setting_defs[which].secret && r->event.type == YAML_SCALAR_EVENT ? "an invalid value"
                                                                                        : config_describe(r).text);
}

/* ---- Events ---- */

/* Reports KEY:VALUE, KEY=VALUE or -VALUE. YAML parses these as scalars and fails only on a later line. */
static bool config_fail_text(struct config_reader *r, size_t line)
{
    const char *at = r->text.data, *end = at + r->text.len, *next = at;
    for (size_t i = 0; i <= line && next < end; i++) {
        at = next;
        next = memchr(at, '\n', (size_t)(end - at));
        next = next != NULL ? next + 1 : end;
    }
    while (next > at && (unsigned char)next[-1] <= ' ')
        next--;
    while (at < next && *at == ' ')
        at++;
    return config_fail_in(r, line + 1, "expected KEY: VALUE or - VALUE, with a space after the : or -, got %s",
                          secrets_quote(at, (size_t)(next - at)).text);
}

/* libyaml locates reader errors by byte offset and all other errors by line. */
static bool config_fail_syntax(struct config_reader *r)
{
    const yaml_parser_t *p = &r->parser;
    size_t line = p->problem_mark.line + 1;
    if (p->error == YAML_SCANNER_ERROR && p->context != NULL && strcmp(p->context, "while scanning a simple key") == 0)
        return config_fail_text(r, p->context_mark.line);
    if (p->error == YAML_READER_ERROR) {
        line = 1;
        const char *bytes = r->text.data;
        for (size_t i = 0; i < p->problem_offset && i < r->text.len; i++)
            line += bytes[i] == '\n';
    }
    const char *at = r->text.data, *end = at + r->text.len;
    char got[QUOTE_SIZE] = "";
    int width;
    for (size_t i = 0; i < p->problem_mark.index && at < end; i++) /* libyaml's index counts characters */
        at += text_next_char(at, (size_t)(end - at), &width);
    if (p->error == YAML_PARSER_ERROR && end - at > 1 && at[0] == ':' && (unsigned char)at[1] > ' ')
        return config_fail_in(r, line, "invalid YAML: within brackets, write an atom without its colon");
    if (p->error == YAML_SCANNER_ERROR && at < end && (unsigned char)*at > ' ')
        text_quote(at, text_next_char(at, (size_t)(end - at), &width), got, sizeof got);
    return config_fail_in(r, line, "invalid YAML: %s%s%s", p->problem ? p->problem : "out of memory",
                          got[0] != '\0' ? ": " : "", got);
}

/* Detects typographic quotes (U+2018 to U+201F) pasted from a document. YAML treats them as ordinary characters. */
static bool config_has_smart_quotes(const struct config_reader *r)
{
    const yaml_char_t *text = r->event.data.scalar.value;
    return r->event.type == YAML_SCALAR_EVENT && r->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           r->event.data.scalar.length >= 3 && text[0] == 0xE2 && text[1] == 0x80 && text[2] >= 0x98 && text[2] <= 0x9F;
}

/* Advances to the next event. Returns false on a syntax error or an unsupported YAML feature. */
static bool config_next(struct config_reader *r)
{
    yaml_event_delete(&r->event);
    if (yaml_parser_parse(&r->parser, &r->event) != 1)
        return config_fail_syntax(r);
    const yaml_char_t *tag = NULL, *anchor = NULL;
    if (r->event.type == YAML_SCALAR_EVENT)
        tag = r->event.data.scalar.tag, anchor = r->event.data.scalar.anchor;
    else if (r->event.type == YAML_SEQUENCE_START_EVENT)
        tag = r->event.data.sequence_start.tag, anchor = r->event.data.sequence_start.anchor;
    else if (r->event.type == YAML_MAPPING_START_EVENT)
        tag = r->event.data.mapping_start.tag, anchor = r->event.data.mapping_start.anchor;
    if (tag || anchor)
        return CONFIG_FAIL(r, "expected a plain value, got %s", tag ? "a tag" : "an anchor");
    return !config_has_smart_quotes(r) || CONFIG_FAIL(r, "expected \" or ' around a string, got typographic quotes");
}

/* Advances by two events. */
static bool config_skip(struct config_reader *r)
{
    bool ok = config_next(r);
    return ok && config_next(r);
}

static bool config_is_scalar(const struct config_reader *r)
{
    return r->event.type == YAML_SCALAR_EVENT;
}

static bool config_is_plain_word(const struct config_reader *r, const char *word)
{
    return config_is_scalar(r) && r->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           scalar_equals(config_text(r), r->event.data.scalar.length, word);
}

/* Matches YAML's spellings of null: empty, ~, null, Null and NULL. */
static bool config_is_null(const struct config_reader *r)
{
    return config_is_plain_word(r, "") || config_is_plain_word(r, "~") || config_is_plain_word(r, "null");
}

/* Copies the current scalar to `out`. Returns false if the event cannot be a valid key. */
static bool config_copy_key(const struct config_reader *r, char *out, size_t size)
{
    if (!config_is_scalar(r) || r->event.data.scalar.length >= size ||
        strlen(config_text(r)) != r->event.data.scalar.length)
        return false;
    memcpy(out, r->event.data.scalar.value, r->event.data.scalar.length + 1);
    return true;
}

/* ---- Values ---- */

static bool config_has_variable(const struct config_reader *r)
{
    return strstr(config_text(r), "${") != NULL;
}

static bool config_has_nested_variable(const struct config_reader *r)
{
    for (const char *at = config_text(r); (at = strstr(at, "${")) != NULL; at += 2)
        if (memmem(at + 2, strcspn(at + 2, "}"), "${", 2) != NULL)
            return true;
    return false;
}

/* Records why the current scalar is invalid, instead of failing, if it depends on the environment and such errors are
 * deferred. Errors of nested variables are always deferred, since they are harmless in a setting that is overridden.
 * Returns whether the error was deferred. */
static bool config_defer(struct config_reader *r, enum setting which, const mesh_reason *why)
{
    struct setting_value *v = &r->s->values[which];
    if (!(r->s->defers_variables && config_has_variable(r)) && !config_has_nested_variable(r))
        return false;
    if (v->problem == NULL)
        v->problem = must_strdup(why->text);
    return true;
}

/* Expands environment variables in the current scalar and passes it to `put`. */
static bool config_put_by(struct config_reader *r, enum setting which,
                          bool (*put)(struct settings *, enum setting, const char *, size_t, mesh_reason *))
{
    mesh_reason why;
    char path[64];
    size_t len;
    char *text = env_expand(config_text(r), r->event.data.scalar.length, &len, &why);
    const bool ok = (text != NULL && put(r->s, which, text, len, &why)) || config_defer(r, which, &why);
    free(text);
    return ok || CONFIG_FAIL(r, "%s: %.300s", setting_path(which, path, sizeof path), why.text);
}

/* Stores the current scalar as a capability option. */
static bool config_put_option(struct config_reader *r, struct capability_setting *c, const char *key)
{
    mesh_reason why;
    size_t len;
    if (!config_is_scalar(r) || config_is_null(r))
        return CONFIG_FAIL(r, "capabilities: %.16s: expected a value, got %s", key, config_describe(r).text);
    char *text = env_expand(config_text(r), r->event.data.scalar.length, &len, &why);
    const bool ok =
        (text != NULL && capability_put(c, key, text, len, &why)) || config_defer(r, SETTING_CAPABILITIES, &why);
    free(text);
    if (ok && c->name == NULL && strcmp(key, "name") == 0) /* the name's error was deferred */
        c->name = must_strdup(config_text(r));
    return ok || CONFIG_FAIL(r, "capabilities: %.300s", why.text);
}

enum { CONFIG_OPTIONS = 4 };
static const char *const config_options[CONFIG_OPTIONS] = {"name", "strategy", "shards", "weight"};

static size_t config_option(const struct config_reader *r)
{
    char key[16];
    size_t i = 0;
    const bool is_key = config_copy_key(r, key, sizeof key);
    while (i < CONFIG_OPTIONS && !(is_key && strcasecmp(key, config_options[i]) == 0))
        i++;
    return i;
}

/* Parses one capability's options, and its name if unset. The current event is the mapping's first key or its end. */
static bool config_read_options(struct config_reader *r, struct capability_setting *c)
{
    bool given[CONFIG_OPTIONS] = {c->name != NULL};
    for (; r->event.type != YAML_MAPPING_END_EVENT; config_next(r)) {
        const size_t i = config_option(r);
        if (r->failed)
            return false;
        if (i == CONFIG_OPTIONS)
            return CONFIG_FAIL(r, "capabilities: expected name, strategy, shards or weight, got %s",
                               config_describe(r).text);
        if (given[i])
            return CONFIG_FAIL(r, "capabilities: %s: given twice", config_options[i]);
        given[i] = true;
        if (!config_next(r) || !config_put_option(r, c, config_options[i]))
            return false;
    }
    return !r->failed;
}

static bool config_add_capability(struct config_reader *r, struct capability_setting *c, size_t line, bool ok)
{
    mesh_reason why;
    if (ok && c->name == NULL)
        ok = config_fail_in(r, line, "capabilities: expected a name among the options");
    if (ok)
        return settings_add_capability(r->s, c, &why) || config_fail_in(r, line, "capabilities: %.300s", why.text);
    free(c->name);
    return false;
}

/* Parses "NAME: {OPTION: VALUE}" or "NAME:". The current event is the name. */
static bool config_read_named(struct config_reader *r)
{
    struct capability_setting c = {.name = NULL};
    const size_t line = config_line_of(r);
    bool ok = config_put_option(r, &c, "name") && config_next(r);
    if (ok && r->event.type == YAML_MAPPING_START_EVENT)
        ok = config_next(r) && config_read_options(r, &c);
    else if (ok && !config_is_null(r))
        ok = CONFIG_FAIL(r, "capabilities: expected options such as {weight: 2} after %s:, got %s", c.name,
                         config_describe(r).text);
    return config_add_capability(r, &c, line, ok);
}

/* Parses a mapping from capability names to options. The current event is the mapping's start. */
static bool config_read_all_named(struct config_reader *r)
{
    while (config_next(r) && r->event.type != YAML_MAPPING_END_EVENT)
        if (!config_read_named(r))
            return false;
    return !r->failed;
}

/* Adds a capability from a list in the file. Its name may contain commas, so the flag's syntax applies only if an
 * option follows the first comma. */
static bool config_put_listed(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason)
{
    struct capability_setting c = {.name = NULL};
    const char *comma = strchrnul(text, ',');
    if (capability_begins_with_option(mesh_str(comma + strspn(comma, ", "))))
        return settings_put(s, which, text, len, reason);
    return capability_put(&c, "name", text, len, reason) && settings_add_capability(s, &c, reason);
}

/* Parses a list item: NAME,OPTION=VALUE as in the flag, {name: NAME, OPTION: VALUE} or {NAME: {OPTION: VALUE}}. */
static bool config_read_capability(struct config_reader *r)
{
    struct capability_setting c = {.name = NULL};
    const size_t line = config_line_of(r);
    if (config_is_scalar(r) && !config_is_null(r))
        return config_put_by(r, SETTING_CAPABILITIES, config_put_listed);
    if (r->event.type != YAML_MAPPING_START_EVENT)
        return config_unexpected(r, SETTING_CAPABILITIES, "a name, or a mapping with name, strategy, shards, weight");
    if (!config_next(r))
        return false;
    if (config_is_scalar(r) && config_option(r) == CONFIG_OPTIONS)
        return config_read_named(r) && config_next(r) &&
               (r->event.type == YAML_MAPPING_END_EVENT ||
                CONFIG_FAIL(r, "capabilities: expected a - before the next capability, got %s",
                            config_describe(r).text));
    return config_add_capability(r, &c, line, config_read_options(r, &c));
}

static bool config_read_item(struct config_reader *r, enum setting which)
{
    if (!config_is_scalar(r) || config_is_null(r))
        return config_unexpected(r, which, "a list of strings");
    return config_put_by(r, which, settings_put);
}

static bool config_read_list(struct config_reader *r, enum setting which)
{
    if (config_is_scalar(r))
        return config_put_by(r, which, settings_put_all);
    if (r->event.type != YAML_SEQUENCE_START_EVENT)
        return config_unexpected(r, which, "a list");
    while (config_next(r) && r->event.type != YAML_SEQUENCE_END_EVENT)
        if (!(which == SETTING_CAPABILITIES ? config_read_capability(r) : config_read_item(r, which)))
            return false;
    return !r->failed;
}

/* Appends a separator and the current scalar to an item in the syntax of outside.h, which a NUL follows. */
static bool config_append(struct config_reader *r, enum setting which, const char *separator, mesh_buf *item)
{
    mesh_reason why = {"out of memory"};
    size_t len = 0;
    if (!config_is_scalar(r) || config_is_null(r))
        return config_unexpected(r, which, "a name or a value");
    char *text = env_expand(config_text(r), r->event.data.scalar.length, &len, &why);
    bool ok = text != NULL && mesh_buf_append(item, separator, strlen(separator)) == MESH_OK &&
              mesh_buf_reserve(item, 2 * len + 1) == MESH_OK;
    for (size_t i = 0; ok && i < len; i++) {
        if (which == SETTING_SERVICES && (text[i] == ',' || text[i] == '\\' || text[i] == ' '))
            item->data[item->len++] = '\\';
        item->data[item->len++] = (uint8_t)text[i];
    }
    free(text);
    if (ok)
        item->data[item->len] = '\0';
    if (ok && which == SETTING_SERVICES && separator[0] == '=' && r->s->values[which].problem == NULL)
        ok = outside_check_service((const char *)item->data, &why);
    return ok || config_defer(r, which, &why) || CONFIG_FAIL(r, "%s: %.300s", setting_defs[which].key, why.text);
}

/* Appends a service's options. The current event is the start of their mapping. */
static bool config_read_service(struct config_reader *r, mesh_buf *item)
{
    const char *prefix = NULL; /* not NULL while the parser is within a mapping of headers */
    if (r->event.type != YAML_MAPPING_START_EVENT)
        return config_unexpected(r, SETTING_SERVICES, "options such as {url: URL}");
    while (config_next(r) && (r->event.type != YAML_MAPPING_END_EVENT || prefix != NULL)) {
        char key[16] = "";
        const bool is_option = prefix == NULL && config_copy_key(r, key, sizeof key);
        if (r->event.type == YAML_MAPPING_END_EVENT) {
            prefix = NULL;
        } else if (is_option && (setting_is_key("headers", key) || setting_is_key("secret-headers", key))) {
            prefix = setting_is_key("headers", key) ? ",headers." : ",secret-headers.";
            if (!config_next(r) || r->event.type != YAML_MAPPING_START_EVENT)
                return !r->failed && CONFIG_FAIL(r, "services: %s: expected a mapping", key);
        } else if (!config_append(r, SETTING_SERVICES, prefix != NULL ? prefix : ",", item) || !config_next(r) ||
                   !config_append(r, SETTING_SERVICES, "=", item)) {
            return false;
        }
    }
    return !r->failed;
}

/* Parses a mapping from names to the files of secrets, or to the options of services. */
static bool config_read_outside(struct config_reader *r, enum setting which)
{
    struct setting_value *v = &r->s->values[which];
    while (config_next(r) && r->event.type != YAML_MAPPING_END_EVENT) {
        const size_t line = config_line_of(r);
        mesh_reason why;
        LOCAL_BUF(item);
        if (!config_append(r, which, "", &item) || !config_next(r) ||
            !(which == SETTING_SECRETS ? config_append(r, which, "=", &item) : config_read_service(r, &item)))
            return false;
        if (v->problem != NULL)
            continue;
        if (!settings_put(r->s, which, (const char *)item.data, item.len, &why))
            return config_fail_in(r, line, "%s: %.300s", setting_defs[which].key, why.text);
        v->lines[v->count - 1] = (unsigned)line;
    }
    return !r->failed;
}

/* Parses an address as an Elixir tuple, {10, 0, 0, 1}, which YAML reads as a mapping without values. */
static bool config_read_tuple(struct config_reader *r, enum setting which)
{
    char address[32] = "", part[4], path[64];
    mesh_reason why;
    size_t len = 0, parts = 0;
    for (; parts < 4 && config_next(r) && config_copy_key(r, part, sizeof part) && config_next(r) && config_is_null(r);
         parts++)
        len += (size_t)snprintf(address + len, sizeof address - len, "%s%s", parts > 0 ? "." : "", part);
    if (parts == 4 && config_next(r) && r->event.type == YAML_MAPPING_END_EVENT &&
        settings_put(r->s, which, address, len, &why))
        return true;
    return !r->failed &&
           CONFIG_FAIL(r, "%s: expected an IPv4 address, or its four numbers", setting_path(which, path, sizeof path));
}

static bool config_read_value(struct config_reader *r, enum setting which)
{
    char expected[128];
    /* A null value selects the default. An empty secret does not, so that it fails instead of using another secret. */
    if (config_is_null(r) && !(setting_defs[which].secret && r->event.data.scalar.length == 0)) {
        r->s->values[which].origin = FROM_DEFAULT;
        return true;
    }
    if ((which == SETTING_SECRETS || which == SETTING_SERVICES) && r->event.type == YAML_MAPPING_START_EVENT)
        return config_read_outside(r, which);
    if (setting_defs[which].syntax == SYNTAX_IPV4 && r->event.type == YAML_MAPPING_START_EVENT)
        return config_read_tuple(r, which);
    if (which == SETTING_CAPABILITIES && r->event.type == YAML_MAPPING_START_EVENT)
        return config_read_all_named(r);
    if (which == SETTING_CAPABILITIES || setting_defs[which].kind == SETTING_KIND_LIST)
        return config_read_list(r, which);
    if (!config_is_scalar(r))
        return config_unexpected(r, which, setting_expected(which, expected, sizeof expected));
    return config_put_by(r, which, settings_put);
}

/* ---- Keys ---- */

static bool config_unknown_key(struct config_reader *r, const char *section, const char *key)
{
    const char *cause = libcluster_explain_key(section, key);
    char hint[128] = "";
    struct suggestion suggestion;
    suggestion_init(&suggestion, key);
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const char *in = setting_defs[i].section;
        if (in == section || (in && section && strcmp(in, section) == 0))
            suggestion_consider(&suggestion, setting_defs[i].key);
    }
    if (cause != NULL)
        snprintf(hint, sizeof hint, "; %s", cause);
    else if (suggestion.best != NULL)
        snprintf(hint, sizeof hint, "; did you mean %s?", suggestion.best);
    return CONFIG_FAIL(r, "%s%sexpected a setting, got %s%s", section ? section : "", section ? ": " : "",
                       config_describe(r).text, hint);
}

/* Looks up the setting for the current key and calls settings_begin. */
static bool config_begin_key(struct config_reader *r, const char *section, enum setting *which)
{
    char key[64] = "", path[64];
    mesh_reason why;
    if (!config_copy_key(r, key, sizeof key) || (*which = setting_by_key(section, key)) == SETTING_COUNT)
        return config_unknown_key(r, section, key);
    if (!settings_begin(r->s, *which, FROM_FILE, (unsigned)config_line_of(r), &why))
        return CONFIG_FAIL(r, "%s: %.300s", setting_path(*which, path, sizeof path), why.text);
    return true;
}

/* Parses a section's options, or the top level if `section` is NULL. The current event is the mapping's start. */
static bool config_read_keys(struct config_reader *r, const char *section,
                             bool (*read_value)(struct config_reader *, enum setting))
{
    enum setting which = SETTING_COUNT;
    while (config_next(r) && r->event.type != YAML_MAPPING_END_EVENT) {
        char key[64];
        if (config_copy_key(r, key, sizeof key) && libcluster_is_needless(section, key)) {
            if (!config_next(r) || !config_is_scalar(r))
                return !r->failed &&
                       CONFIG_FAIL(r, "%s.%s: expected a single value, got %s", section, key, config_describe(r).text);
        } else if (!config_begin_key(r, section, &which) || !config_next(r) || !read_value(r, which)) {
            return false;
        }
    }
    return !r->failed;
}

/* Parses a section as an Elixir keyword list, [port: 45892], which YAML reads as a list of mappings. */
static bool config_read_keywords(struct config_reader *r, enum setting section)
{
    while (config_next(r) && r->event.type != YAML_SEQUENCE_END_EVENT) {
        if (r->event.type != YAML_MAPPING_START_EVENT)
            return config_unexpected(r, section, "OPTION: VALUE");
        if (!config_read_keys(r, setting_defs[section].key, config_read_value))
            return false;
    }
    return !r->failed;
}

static bool config_is_section(enum setting which)
{
    bool found = false;
    for (enum setting i = 0; i < SETTING_COUNT && setting_defs[which].section == NULL && !found; i++)
        found = setting_defs[i].section && strcmp(setting_defs[i].section, setting_defs[which].key) == 0;
    return found;
}

/* Parses a value at the top level. That of a section switches it on or off, or has its options. */
static bool config_read_top_value(struct config_reader *r, enum setting which)
{
    bool on;
    if (!config_is_section(which))
        return config_read_value(r, which);
    if (r->event.type == YAML_MAPPING_START_EVENT)
        return settings_put(r->s, which, "true", 4, r->reason) &&
               config_read_keys(r, setting_defs[which].key, config_read_value);
    if (r->event.type == YAML_SEQUENCE_START_EVENT)
        return settings_put(r->s, which, "true", 4, r->reason) && config_read_keywords(r, which);
    if (!config_is_scalar(r) ||
        (!config_has_variable(r) && !scalar_parse_bool(config_text(r), r->event.data.scalar.length, &on)))
        return config_unexpected(r, which, "true, false, or a mapping with its options");
    return config_put_by(r, which, settings_put);
}

static bool config_read_stream(struct config_reader *r)
{
    if (!config_skip(r)) /* stream start */
        return false;
    if (r->event.type == YAML_STREAM_END_EVENT)
        return true;
    if (!config_next(r))
        return false;
    if (r->event.type == YAML_MAPPING_START_EVENT) {
        if (!config_read_keys(r, NULL, config_read_top_value))
            return false;
    } else if (!config_is_null(r)) {
        const struct quoted got = config_describe(r);
        return CONFIG_FAIL(r, "expected settings, KEY: VALUE, got %s%s", got.text,
                           strstr(got.text, "\u00a0") != NULL ? "; YAML does not treat a no-break space as a space"
                                                              : "");
    }
    if (!config_skip(r)) /* document end */
        return false;
    return r->event.type == YAML_STREAM_END_EVENT || CONFIG_FAIL(r, "expected only one YAML document");
}

bool config_parse(struct settings *s, const char *name, mesh_bytes text, mesh_reason *reason)
{
    size_t line;
    if (text.len > CONFIG_MAX_BYTES)
        return reason_fail(reason, "%s: expected at most %u bytes, got %zu", name, CONFIG_MAX_BYTES, text.len);
    if (!utf8_take_text(&text, &line)) /* libyaml would also accept UTF-16 */
        return reason_fail(reason, "%s:%zu: " UTF8_REFUSAL, name, line);
    struct config_reader r = {.s = s, .name = name, .text = text, .reason = reason};
    if (yaml_parser_initialize(&r.parser) != 1)
        return reason_fail(reason, "%s: out of memory", name);
    yaml_parser_set_input_string(&r.parser, text.len ? text.data : (const unsigned char *)"", text.len);
    bool ok = config_read_stream(&r);
    yaml_event_delete(&r.event);
    yaml_parser_delete(&r.parser);
    return ok;
}

bool config_read(struct settings *s, const char *path, mesh_reason *reason)
{
    char *text = must_malloc(CONFIG_MAX_BYTES + 1);
    const ssize_t len = os_file_read(path, text, CONFIG_MAX_BYTES + 1);
    if (len < 0) { /* the path may be a misplaced address of a store */
        const char *why = strerror(errno);
        const size_t visible = secrets_visible(path, strlen(path));
        reason_fail(reason, "%.*s%s: %s", (int)visible, path, path[visible] != '\0' ? SECRETS_HIDDEN : "", why);
    }
    const bool ok = len >= 0 && config_parse(s, path, (mesh_bytes){text, (size_t)len}, reason);
    free(text);
    return ok;
}
