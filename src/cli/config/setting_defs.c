/* The table of the settings that settings.def lists, and lookups in it, also by the spellings of libcluster. */
#include "cli/config/setting_defs.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/util/bytes.h"
#include "base/util/defs/defaults.h"
#include "cli/config/options.h"
#include "cli/text/scalar.h"
#include "gateway/websocket/server.h"

static const char *const setting_levels[] = {"error", "warn", "info", "debug", NULL};
static const char *const setting_formats[] = {"text", "json", NULL};
/* In the order of enum mesh_trace_protocol and enum mesh_trace_compression. */
static const char *const setting_protocols[] = {"http/json", "http/protobuf", NULL};
static const char *const setting_compressions[] = {"none", "gzip", NULL};

#define SETTING_SOCKET_DEFAULT(limit, name, standard, max) limit##_DEFAULT = (standard),
#define SETTING_SOCKET_DEFAULTS WS_LIMITS(SETTING_SOCKET_DEFAULT)
enum { SETTING_SOCKET_DEFAULTS };

#define AS_TEXT(name, rule) .kind = SETTING_KIND_TEXT, .value = (name), .syntax = (rule)
#define AS_LIST(name, rule) .kind = SETTING_KIND_LIST, .value = (name), .syntax = (rule), .default_text = "none"
#define AS_WORD(name, all, usual) .kind = SETTING_KIND_WORD, .value = (name), .words = (all), .default_value = (usual)
#define AS_SWITCH(usual) .kind = SETTING_KIND_SWITCH, .max = 1, .default_value = (usual)
#define AS_NUMBER(name, low, high, usual)                                                                              \
    .kind = SETTING_KIND_NUMBER, .value = (name), .min = (low), .max = (high), .default_value = (usual)
#define AS_INTERVAL AS_NUMBER("MS", 10, 3600000, DEFAULT_DISCOVERY_MS)

#define COPY_TO(field)                                                                                                 \
    .to.offset = offsetof(struct settings_options, field), .to.size = sizeof(((struct settings_options *)NULL)->field)
#define COPY_LIST_TO(field, count) COPY_TO(field), .to.count_offset = offsetof(struct settings_options, count)

const struct setting_def setting_defs[SETTING_COUNT] = {
#define SETTING_AT(id, under, option, in, name, text, ...)                                                             \
    {.subject = SUBJECT_##under, .flag = (option), .section = (in), .key = (name), .help = (text), __VA_ARGS__},
#include "cli/config/settings.def"
};

const char *setting_path(enum setting which, char *out, size_t size)
{
    const struct setting_def *def = &setting_defs[which];
    snprintf(out, size, "%s%s%s", def->section ? def->section : "", def->section ? "." : "", def->key);
    return out;
}

static bool setting_same_name(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

enum setting setting_by_flag(const char *flag)
{
    enum setting i = 0;
    while (i < SETTING_COUNT && !setting_same_name(setting_defs[i].flag, flag) &&
           !setting_same_name(setting_defs[i].alias.flag, flag))
        i++;
    return i;
}

bool setting_is_key(const char *key, const char *text)
{
    while (*key != '\0' && (*key == '_' ? '-' : *key) == (*text == '_' ? '-' : tolower((unsigned char)*text))) {
        key++;
        text++;
    }
    return *key == *text;
}

/* Whether a text matches a key or its alias, which may be NULL. */
static bool setting_is_either(const char *key, const char *alias, const char *text)
{
    return setting_is_key(key, text) || (alias != NULL && setting_is_key(alias, text));
}

enum setting setting_by_key(const char *section, const char *key)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++)
        if (setting_same_name(setting_defs[i].section, section) &&
            setting_is_either(setting_defs[i].key, setting_defs[i].alias.key, key))
            return i;
    for (enum setting i = 0; section == NULL && i < SETTING_COUNT; i++)
        if (setting_is_either(setting_defs[i].flag, setting_defs[i].alias.flag, key))
            return i;
    return SETTING_COUNT;
}

/* ---- libcluster ---- */

void libcluster_unwrap(const struct setting_def *def, const char **text, size_t *len)
{
    static const char *const forms[][2] = {{":\"", "\""}, {"~c\"", "\""}, {":", ""}};
    const bool is_free_text =
        def->kind == SETTING_KIND_TEXT && (def->syntax == SYNTAX_ANY || def->syntax == SYNTAX_PATH);
    if (def->section == NULL || is_free_text || bytes_have_prefix((mesh_bytes){*text, *len}, "::")) /* IPv6 */
        return;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        const size_t before = strlen(forms[i][0]), after = strlen(forms[i][1]);
        if (*len > before + after && bytes_have_prefix((mesh_bytes){*text, *len}, forms[i][0]) &&
            memcmp(*text + *len - after, forms[i][1], after) == 0) {
            *text += before;
            *len -= before + after;
            return;
        }
    }
}

bool libcluster_spells_default(const struct setting_def *def, const char *text, size_t len)
{
    if (def->section == NULL)
        return false;
    return def->syntax == SYNTAX_IPV4 ? scalar_equals(text, len, "nil")
                                      : strcmp(def->key, "timeout") == 0 && scalar_equals(text, len, "infinity");
}

bool libcluster_is_needless(const char *section, const char *key)
{
    return section != NULL && ((strcmp(section, "dns-poll") == 0 && setting_is_key("prune", key)) ||
                               (strcmp(section, "gossip") == 0 && setting_is_key("max_new_node_names", key)));
}

const char *libcluster_explain_key(const char *section, const char *key)
{
    static const char no_functions[] = "a C node cannot call an Elixir function, so remove it";
    static const char no_topologies[] = "name the strategy and give it the options, as in gossip: [port: 45892]";
    static const char *const causes[][2] = {
        {"resolver", "a C node cannot call an Elixir function, so remove it, or name a DNS server with server"},
        {"connect", no_functions},
        {"disconnect", no_functions},
        {"list_nodes", no_functions},
        {"libcluster", no_topologies},
        {"topologies", no_topologies},
        {"strategy", no_topologies}};
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (setting_is_key(causes[i][0], key))
            return causes[i][1];
    for (enum setting i = 0; section != NULL && i < SETTING_COUNT; i++)
        if (setting_defs[i].section != NULL && setting_is_key(setting_defs[i].key, key))
            return "it is an option of another strategy, and libcluster ignores it here";
    return NULL;
}
