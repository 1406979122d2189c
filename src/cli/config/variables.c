#include "cli/config/variables.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/config/items.h"
#include "cli/text/words.h"

/* ---- Settings ---- */

const char *variable_name(enum setting which, char *out, size_t size)
{
    const struct setting_row *row = &setting_rows[which];
    snprintf(out, size, "MESH_%s%s%s", row->section ? row->section : "", row->section ? "_" : "", row->key);
    for (char *c = out; *c != '\0'; c++)
        *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
    return out;
}

static bool variables_take(struct settings *s, enum setting which, mesh_bytes value, mesh_reason *reason)
{
    const enum setting_kind kind = setting_rows[which].kind;
    if (!settings_begin(s, which, FROM_VARIABLE, 0, reason))
        return false;
    return kind == SETTING_KIND_LIST || kind == SETTING_KIND_CAPABILITIES
               ? items_put_all(s, which, value.data, value.len, reason)
               : settings_put(s, which, value.data, value.len, reason);
}

/* The value without what files of variables leave around it: the line ends of Windows, and blanks, which count in a
 * secret alone. */
static mesh_bytes variables_trim(enum setting which, const char *text)
{
    size_t len = strlen(text);
    const char blank = setting_rows[which].secret ? '\n' : ' ';
    while (len > 0 && (text[len - 1] == '\r' || text[len - 1] == '\n' || text[len - 1] == blank))
        len--;
    for (; len > 0 && text[0] == blank; text++)
        len--;
    return (mesh_bytes){text, len};
}

bool variables_read(struct settings *s, mesh_reason *reason)
{
    for (enum setting which = 0; which < SETTING_COUNT; which++) {
        char name[64];
        mesh_reason why;
        const char *text = getenv(variable_name(which, name, sizeof name));
        if (text == NULL)
            continue;
        const mesh_bytes value = variables_trim(which, text);
        if (value.len == 0 || (setting_rows[which].kind == SETTING_KIND_NUMBER && strstr(text, "://")))
            continue;
        if (!variables_take(s, which, value, &why))
            return words_fail(reason, "%s: %.400s", name, why.text);
    }
    return true;
}

void variables_doubt(const char *verb, FILE *to)
{
    enum { VARIABLES_NAME_BYTES = 64 };
    char ours[SETTING_COUNT][VARIABLES_NAME_BYTES], name[VARIABLES_NAME_BYTES];
    for (enum setting which = 0; which < SETTING_COUNT; which++)
        variable_name(which, ours[which], sizeof ours[which]);
    for (char **at = environ; *at != NULL; at++) {
        const size_t len = strcspn(*at, "=");
        struct guess guess;
        if (strncmp(*at, "MESH_", 5) != 0 || len >= sizeof name)
            continue;
        memcpy(name, *at, len);
        name[len] = '\0';
        guess_begin(&guess, name);
        for (enum setting which = 0; which < SETTING_COUNT; which++)
            guess_offer(&guess, ours[which]);
        if (guess.best != NULL && guess.distance == 1)
            fprintf(to, "mesh %s: the variable %s is not read; did you mean %s?\n", verb, name, guess.best);
    }
}

/* ---- Texts ---- */

/* What stands for "NAME" or "NAME:-what else"; NULL, with the reason. */
static const char *variables_value_of(char *inside, mesh_reason *reason)
{
    char *otherwise = strstr(inside, ":-"), quote[QUOTE_SIZE];
    size_t n = 0;
    if (otherwise != NULL)
        *otherwise = '\0';
    while (isalnum((unsigned char)inside[n]) || inside[n] == '_')
        n++;
    if (n == 0 || inside[n] != '\0' || isdigit((unsigned char)inside[0])) {
        words_fail(reason, "expected the name of a variable in ${...}, got %s; $${ stands for ${",
                   words_quote(inside, strlen(inside), quote, sizeof quote));
        return NULL;
    }
    const char *value = getenv(inside);
    if (otherwise != NULL && (value == NULL || value[0] == '\0'))
        return otherwise + 2;
    if (value == NULL)
        words_fail(reason, "${%.200s} is not set in the environment", inside);
    return value;
}

char *variables_fill(const char *text, size_t len, size_t *filled, mesh_reason *reason)
{
    char *out = NULL;
    FILE *to = open_memstream(&out, filled);
    bool ok = to != NULL || words_fail(reason, "out of memory");
    for (size_t at = 0; ok && at < len;) {
        const char *end = NULL;
        if (len - at >= 3 && memcmp(text + at, "$${", 3) == 0) {
            fputs("${", to);
            at += 3;
            continue;
        }
        if (len - at < 2 || memcmp(text + at, "${", 2) != 0) {
            fputc(text[at++], to);
            continue;
        }
        end = memchr(text + at, '}', len - at);
        char *inside = end != NULL ? strndup(text + at + 2, (size_t)(end - text) - at - 2) : NULL;
        const char *value = inside != NULL ? variables_value_of(inside, reason) : NULL;
        if (inside == NULL)
            words_fail(reason, "expected } behind ${; $${ stands for ${");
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
