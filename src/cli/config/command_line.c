/* Overwrites the secrets in the program's arguments: see command_line.h. It runs first, on the main thread.
 *
 * Each word is judged by itself and its predecessor, without the grammar of a command. So the rule is the same for all
 * commands, and also holds for a command line that is invalid. The table of settings says which flags have secrets. */
#include "cli/config/command_line.h"

#include <string.h>

#include "base/util/alloc.h"
#include "cli/config/setting_defs.h"
#include "cli/text/args.h"
#include "cli/text/secrets.h"

/* Returns how many leading bytes of a value may stay. flag is "" for a positional argument. */
static size_t command_line_visible(const char *flag, const char *value)
{
    const enum setting which = setting_by_flag(flag);
    const bool is_plain = strpbrk(value, "=:,") == NULL; /* a mere path or name */
    if (which != SETTING_COUNT && (setting_defs[which].secret || (setting_defs[which].may_have_secret && !is_plain)))
        return 0;
    return secrets_visible_in_value(value);
}

static void command_line_hide(int count, char **words)
{
    struct arg previous = {.word = ""};
    for (int i = 1; i < count; i++) {
        struct args args;
        struct arg arg = {.word = words[i]};
        args_init(&args, 1, words + i);
        (void)args_next(&args, &arg);
        const char *word = words[i];
        size_t visible = command_line_visible(previous.value == NULL ? previous.flag : "", word);
        if (arg.value != NULL && visible > 0)
            visible = (size_t)(arg.value - word) + command_line_visible(arg.flag, arg.value);
        memset(words[i] + visible, 'x', strlen(word) - visible);
        previous = arg;
    }
}

char **command_line_take(int count, char **words)
{
    size_t size = ((size_t)count + 1) * sizeof *words;
    for (int i = 0; i < count; i++)
        size += strlen(words[i]) + 1;
    char **copy = must_calloc(1, size), *text = (char *)(copy + count + 1);
    for (int i = 0; i < count; i++) {
        copy[i] = text;
        text = stpcpy(text, words[i]) + 1;
    }
    command_line_hide(count, words);
    return copy;
}
