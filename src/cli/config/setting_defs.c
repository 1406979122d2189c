/* The table of the settings that settings.def lists, and lookups in it. */
#include "cli/config/setting_defs.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/util/defs/defaults.h"
#include "cli/config/options.h"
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

/* alias may be NULL. */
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
