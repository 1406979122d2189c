/* Splitting of list settings into items and capability options. */
#include "cli/config/items.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/os/journal.h"
#include "base/util/reason.h"
#include "base/web/web_text.h"
#include "cli/text/secrets.h"

/* Like strcspn, for a string with a length. */
static size_t items_span(const char *text, size_t len, const char *ends)
{
    return web_text_until(&(mesh_bytes){text, len}, ends).len;
}

/* Parses OPTION=VALUE. `given` tracks the options seen so far. */
static bool items_put_option(struct capability_setting *c, const char *text, size_t len, bool given[3],
                             mesh_reason *reason)
{
    static const char *const options[] = {"strategy", "shards", "weight"};
    const size_t key_len = items_span(text, len, "="), value_at = key_len < len ? key_len + 1 : len;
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

static bool items_put_capability(struct settings *s, const char *text, size_t len, mesh_reason *reason)
{
    struct capability_setting c = {.name = NULL};
    bool given[3] = {false};
    size_t end = items_span(text, len, ",");
    bool ok = capability_put(&c, "name", text, end, reason);
    while (ok && end < len) {
        const size_t at = end + 1;
        end = at + items_span(text + at, len - at, ",");
        ok = items_put_option(&c, text + at, end - at, given, reason);
    }
    if (ok)
        return settings_add_capability(s, &c, reason);
    free(c.name);
    return false;
}

bool items_put_one(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason)
{
    return which == SETTING_CAPABILITIES ? items_put_capability(s, text, len, reason)
                                         : settings_put(s, which, text, len, reason);
}

/* Returns the length of the first item, including a capability's options. */
static size_t items_length(enum setting which, const char *text, size_t len)
{
    const bool is_service = which == SETTING_SERVICES;
    const char *ends = setting_defs[which].syntax == SYNTAX_HEADER ? "\r\n" : is_service ? " \t\r\n" : " ,\t\r\n";
    size_t end = items_span(text, len, ends);
    while (is_service && end > 0 && end < len && text[end - 1] == '\\')
        end += 1 + items_span(text + end + 1, len - end - 1, ends);
    while (setting_defs[which].kind == SETTING_KIND_CAPABILITIES && end < len && text[end] == ',') {
        const size_t next = items_span(text + end + 1, len - end - 1, " ,\t\r\n");
        if (memchr(text + end + 1, '=', next) == NULL)
            break;
        end += 1 + next;
    }
    return end;
}

bool items_put_all(struct settings *s, enum setting which, const char *text, size_t len, mesh_reason *reason)
{
    if (scalar_equals(text, len, setting_defs[which].default_text))
        return true;
    for (size_t at = 0, end; at < len; at = end + 1) {
        end = at + items_length(which, text + at, len - at);
        if (end > at && !items_put_one(s, which, text + at, end - at, reason)) /* separators may be consecutive */
            return false;
    }
    return true;
}

void items_warn_names(const struct settings *s, const char *command, FILE *to)
{
    for (size_t i = 0; i < s->capability_count; i++) {
        const char *name = s->capabilities[i].name;
        if (name[0] == ':' && name[1] != '\0')
            fprintf(to, "%smesh %s: the colon in %s is part of the capability name; for Elixir's %s, write %s\n",
                    journal_prefix(MESH_LOG_WARN), command, name, name, name + 1);
        if (strchr(name, '=') != NULL)
            fprintf(to,
                    "%smesh %s: %s is a capability name, not an option; write \"NAME,OPTION=VALUE\" with the quotes\n",
                    journal_prefix(MESH_LOG_WARN), command, secrets_quote_value(name).text);
    }
}
