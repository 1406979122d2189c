/* Environment variables in settings.
 *
 * Each setting has a variable, MESH_ plus its key in upper case (MESH_MAX_MAILBOX, MESH_GOSSIP_PORT). Values in the
 * configuration file can also refer to any variable: cookie: ${MESH_COOKIE}. */
#include "cli/config/sources.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/os/journal.h"
#include "base/util/reason.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"

static const char *env_name_of_key(const struct setting_def *def, const char *key, char *out, size_t size)
{
    snprintf(out, size, "MESH_%s%s%s", def->section ? def->section : "", def->section ? "_" : "", key);
    for (char *c = out; *c != '\0'; c++)
        *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
    return out;
}

const char *env_name(enum setting which, char *out, size_t size)
{
    return env_name_of_key(&setting_defs[which], setting_defs[which].key, out, size);
}

/* Trims trailing CR and LF, which env files can leave, and surrounding spaces unless the setting is a secret. */
static mesh_bytes env_trim(enum setting which, const char *text)
{
    size_t len = strlen(text);
    const char blank = setting_defs[which].secret ? '\n' : ' ';
    while (len > 0 && (text[len - 1] == '\r' || text[len - 1] == '\n' || text[len - 1] == blank))
        len--;
    for (; len > 0 && text[0] == blank; text++)
        len--;
    return (mesh_bytes){text, len};
}

/* Reads a setting from the variable for `key`, which is the setting's key or its alias, and may be NULL. */
static bool env_read_key(struct settings *s, enum setting which, const char *key, mesh_reason *reason)
{
    char name[64];
    mesh_reason why;
    const char *text = key != NULL ? getenv(env_name_of_key(&setting_defs[which], key, name, sizeof name)) : NULL;
    if (text == NULL)
        return true;
    const mesh_bytes value = env_trim(which, text);
    const enum setting_kind kind = setting_defs[which].kind;
    if (value.len == 0 || (kind == SETTING_KIND_NUMBER && strstr(text, "://")))
        return true;
    const bool is_list = kind == SETTING_KIND_LIST || kind == SETTING_KIND_CAPABILITIES;
    const bool ok = settings_begin(s, which, FROM_VARIABLE, 0, &why) &&
                    (is_list ? settings_put_all : settings_put)(s, which, value.data, value.len, &why);
    return ok || reason_fail(reason, "%s: %.400s", name, why.text);
}

bool env_read(struct settings *s, mesh_reason *reason)
{
    for (enum setting which = 0; which < SETTING_COUNT; which++)
        if (!env_read_key(s, which, setting_defs[which].key, reason) ||
            !env_read_key(s, which, setting_defs[which].alias.key, reason))
            return false;
    return true;
}

void env_unset_settings(void)
{
    char name[64];
    for (enum setting which = 0; which < SETTING_COUNT; which++) {
        const struct setting_def *def = &setting_defs[which];
        unsetenv(env_name(which, name, sizeof name));
        if (def->alias.key != NULL)
            unsetenv(env_name_of_key(def, def->alias.key, name, sizeof name));
    }
}

void env_warn_typos(const char *command, FILE *to)
{
    enum { ENV_NAME_BYTES = 64 };
    char ours[SETTING_COUNT][ENV_NAME_BYTES], name[ENV_NAME_BYTES];
    for (enum setting which = 0; which < SETTING_COUNT; which++)
        env_name(which, ours[which], sizeof ours[which]);
    for (char **at = environ; *at != NULL; at++) {
        const size_t len = strcspn(*at, "=");
        struct suggestion suggestion;
        if (strncmp(*at, "MESH_", 5) != 0 || len >= sizeof name)
            continue;
        memcpy(name, *at, len);
        name[len] = '\0';
        suggestion_init(&suggestion, name);
        for (enum setting which = 0; which < SETTING_COUNT; which++)
            suggestion_consider(&suggestion, ours[which]);
        if (suggestion.best != NULL && suggestion.distance == 1)
            fprintf(to, "%smesh %s: ignoring unknown variable %s; did you mean %s?\n", journal_prefix(MESH_LOG_WARN),
                    command, name, suggestion.best);
    }
}

/* Evaluates "NAME" or "NAME:-default". A ${ in the default is literal, unless a later brace of the text may close it.
 * On failure, returns NULL and sets `reason`. */
static const char *env_value_of(char *inside, bool has_later_brace, mesh_reason *reason)
{
    char *fallback = strstr(inside, ":-");
    size_t n = 0;
    if (fallback != NULL)
        *fallback = '\0';
    while (isalnum((unsigned char)inside[n]) || inside[n] == '_')
        n++;
    if (n == 0 || inside[n] != '\0' || isdigit((unsigned char)inside[0])) {
        reason_fail(reason, "expected a variable name in ${...}, got %s; write $${ for a literal ${",
                    secrets_quote(inside, strlen(inside)).text);
        return NULL;
    }
    const char *value = getenv(inside);
    if (fallback != NULL && (value == NULL || value[0] == '\0')) {
        if (!has_later_brace || strstr(fallback + 2, "${") == NULL)
            return fallback + 2;
        reason_fail(reason, "expected } before the next ${; variables cannot be nested");
        return NULL;
    }
    if (value == NULL)
        reason_fail(reason, "${%.200s} is not set in the environment", inside);
    return value;
}

char *env_expand(const char *text, size_t len, size_t *filled, mesh_reason *reason)
{
    char *out = NULL;
    FILE *to = open_memstream(&out, filled);
    bool ok = to != NULL || reason_fail(reason, "out of memory");
    for (size_t at = 0; ok && at < len;) {
        if (len - at >= 3 && memcmp(text + at, "$${", 3) == 0) {
            fputs("${", to);
            at += 3;
            continue;
        }
        if (len - at < 2 || memcmp(text + at, "${", 2) != 0) {
            fputc(text[at++], to);
            continue;
        }
        const char *end = memchr(text + at, '}', len - at);
        char *inside = end != NULL ? strndup(text + at + 2, (size_t)(end - text) - at - 2) : NULL;
        const char *value = inside != NULL ? env_value_of(inside, end != memrchr(text, '}', len), reason) : NULL;
        if (inside == NULL)
            reason_fail(reason, "expected } after ${; write $${ for a literal ${");
        ok = value != NULL;
        if (ok) {
            fputs(value, to);
            at = (size_t)(end - text) + 1;
        }
        free(inside);
    }
    if (to != NULL)
        fclose(to);
    if (ok)
        return out;
    free(out);
    return NULL;
}
