/* Fuzz target for the configuration parser. It must return well-formed settings, or an error on an existing line. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/config/sources.h"
#include "cli/text/text.h"
#include "fuzz/fuzz.h"

/* Checks that each part of an accepted value is accepted again when it is set on its own. */
static void check_value(const struct settings *s, enum setting which)
{
    const struct setting_def *row = &setting_defs[which];
    const struct setting_value *v = &s->values[which];
    struct settings again;
    mesh_reason reason;
    settings_init(&again);
    if (v->origin != FROM_FILE || v->line == 0 || !settings_begin(&again, which, FROM_FILE, v->line, &reason))
        abort();
    /* The value may be the word for the default, such as "never". */
    const bool otherwise = row->default_text != NULL && v->text == NULL && v->number == row->default_value;
    if (row->kind == SETTING_KIND_TEXT && !otherwise &&
        (!v->text || !settings_put(&again, which, v->text, strlen(v->text), &reason)))
        abort();
    if (row->kind == SETTING_KIND_NUMBER && !otherwise && (v->number < row->min || v->number > row->max))
        abort();
    for (size_t i = 0; i < v->count; i++)
        if (!settings_put(&again, which, v->list[i], strlen(v->list[i]), &reason))
            abort();
    settings_fini(&again);
}

static void check_settings(const struct settings *s)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++)
        /* A value with a problem is skipped here, since it is refused when the settings are resolved. */
        if (s->values[i].origin != FROM_DEFAULT && s->values[i].problem == NULL)
            check_value(s, i);
    for (size_t i = 0; i < s->capability_count; i++) {
        const struct capability_setting *c = &s->capabilities[i];
        if (!c->name || c->name[0] == '\0' || c->shards > 65536 || c->weight > 100)
            abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct settings s;
    mesh_reason reason = {""};
    size_t lines = 2, line = 0;
    text_use_utf8();
    settings_init(&s);
    for (size_t i = 0; i < size; i++)
        /* Also counts the possible last bytes of the Unicode line breaks NEL, LS and PS. */
        lines += data[i] == '\n' || data[i] == '\r' || data[i] == 0x85 || data[i] >= 0xa8;
    if (config_parse(&s, "f", (mesh_bytes){data, size}, &reason))
        check_settings(&s);
    else if (sscanf(reason.text, "f:%zu: ", &line) != 1 || line == 0 || line > lines)
        abort();
    settings_fini(&s);
    return 0;
}
