/* Command-line flags for node settings, driven by setting_defs. */
#include "cli/config/sources.h"

#include <inttypes.h>
#include <string.h>

#include "base/util/reason.h"

static bool flags_put(struct settings *s, enum setting which, struct args *args, const struct arg *arg,
                      mesh_reason *reason)
{
    const struct setting_def *def = &setting_defs[which];
    bool grows = def->kind == SETTING_KIND_LIST || def->kind == SETTING_KIND_CAPABILITIES;
    bool more = grows && s->values[which].origin == FROM_FLAG;
    const char *value = def->kind == SETTING_KIND_SWITCH && arg->value == NULL ? "true" : args_value(args, arg);
    if (value == NULL)
        return reason_fail(reason, "expected a value, %s", def->value);
    if (!more && !settings_begin(s, which, FROM_FLAG, 0, reason))
        return false;
    return settings_put(s, which, value, strlen(value), reason);
}

bool flags_parse(struct settings *s, enum setting which, struct args *args, const struct arg *arg, mesh_reason *reason)
{
    mesh_reason why;
    return flags_put(s, which, args, arg, &why) || reason_fail(reason, "--%s: %.400s", arg->flag, why.text);
}

bool flags_has_secret(const struct arg *arg)
{
    const enum setting which = setting_by_flag(arg->flag);
    return which != SETTING_COUNT && (setting_defs[which].secret || setting_defs[which].may_have_secret);
}

static void flags_help_setting(FILE *to, const struct setting_def *def)
{
    char flag[64];
    snprintf(flag, sizeof flag, "--%s%s%s", def->flag, def->value ? " " : "", def->value ? def->value : "");
    fprintf(to, strlen(flag) > 34 ? "  %s\n%37s%s" : "  %-34s %s%s", flag, strlen(flag) > 34 ? "" : def->help,
            strlen(flag) > 34 ? def->help : "");
    if (def->kind == SETTING_KIND_LIST || def->kind == SETTING_KIND_CAPABILITIES)
        fputs(" (repeatable)", to);
    else if (def->default_text != NULL)
        fprintf(to, " (default: %s)", def->default_text);
    else if (def->kind == SETTING_KIND_WORD)
        fprintf(to, " (default: %s)", def->words[def->default_value - 1]);
    else if (def->kind == SETTING_KIND_NUMBER)
        fprintf(to, " (default: %" PRIu64 ")", def->default_value);
    else if (def->kind == SETTING_KIND_SWITCH && def->default_value != 0)
        fputs(" (default: true; disable with =false)", to);
    fputc('\n', to);
}

void flags_help(FILE *to, bool http)
{
#define FLAGS_HEADING(subject, heading) heading,
    static const char *const headings[] = {SETTING_SUBJECTS(FLAGS_HEADING)};
    for (enum setting_subject subject = 0; subject < SUBJECT_COUNT; subject++) {
        if (!http && (subject == SUBJECT_HTTP || subject == SUBJECT_PUBLIC || subject == SUBJECT_SOCKETS))
            continue;
        if (headings[subject] != NULL)
            fprintf(to, "\n%s:\n", headings[subject]);
        for (enum setting i = 0; i < SETTING_COUNT; i++)
            if (setting_defs[i].subject == subject && (http || i != SETTING_HTTP))
                flags_help_setting(to, &setting_defs[i]);
    }
}
