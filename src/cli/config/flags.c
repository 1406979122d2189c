/* From flags to settings. */
#include "cli/config/flags.h"

#include <inttypes.h>
#include <string.h>

#include "cli/config/items.h"
#include "cli/text/words.h"

static bool flags_put(struct settings *s, enum setting which, struct args *args, const struct arg *arg,
                      mesh_reason *reason)
{
    const struct setting_row *row = &setting_rows[which];
    bool grows = row->kind == SETTING_KIND_LIST || row->kind == SETTING_KIND_CAPABILITIES;
    bool more = grows && s->values[which].origin == FROM_FLAG;
    const char *value = row->kind == SETTING_KIND_SWITCH && arg->value == NULL ? "true" : args_value(args, arg);
    if (value == NULL)
        return words_fail(reason, "expected a value, %s", row->value);
    if (!more && !settings_begin(s, which, FROM_FLAG, 0, reason))
        return false;
    if (row->kind == SETTING_KIND_CAPABILITIES)
        return items_put_capability(s, value, strlen(value), reason);
    return settings_put(s, which, value, strlen(value), reason);
}

enum flags_result flags_take(struct settings *s, struct args *args, const struct arg *arg, mesh_reason *reason)
{
    mesh_reason why;
    enum setting which = setting_by_flag(arg->flag);
    if (which == SETTING_COUNT)
        return FLAGS_OTHER;
    if (flags_put(s, which, args, arg, &why))
        return FLAGS_TAKEN;
    words_fail(reason, "--%s: %.400s", arg->flag, why.text);
    return FLAGS_REFUSED;
}

void flags_help(FILE *to, bool http)
{
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const struct setting_row *row = &setting_rows[i];
        char flag[64];
        if (!http && (i >= SETTING_HTTP && i <= SETTING_HTTP_IDLE))
            continue;
        snprintf(flag, sizeof flag, "--%s%s%s", row->flag, row->value ? " " : "", row->value ? row->value : "");
        fprintf(to, strlen(flag) > 34 ? "  %s\n%37s%s" : "  %-34s %s%s", flag, strlen(flag) > 34 ? "" : row->help,
                strlen(flag) > 34 ? row->help : "");
        if (row->kind == SETTING_KIND_LIST || row->kind == SETTING_KIND_CAPABILITIES)
            fputs("; again for more", to);
        else if (row->otherwise_is != NULL)
            fprintf(to, " (default: %s)", row->otherwise_is);
        else if (row->kind == SETTING_KIND_WORD)
            fprintf(to, " (default: %s)", row->words[row->otherwise - 1]);
        else if (row->kind == SETTING_KIND_NUMBER)
            fprintf(to, " (default: %" PRIu64 ")", row->otherwise);
        else if (row->kind == SETTING_KIND_SWITCH && row->otherwise != 0)
            fputs(" (default; =false turns it off)", to);
        fputc('\n', to);
    }
}
