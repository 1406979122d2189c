/* Error reporting shared by all subcommands. */
#include "cli/config/command.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/config/settings.h"
#include "cli/text/secrets.h"
#include "cli/text/text.h"

int command_usage_error(const struct command *command, const char *format, ...)
{
    va_list args;
    fprintf(stderr, "mesh %s: ", command->name);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "\nusage: mesh %s %s\nSee 'mesh %s --help' for details.\n", command->name, command->words,
            command->name);
    return EXIT_USAGE;
}

int command_unknown_flag(const struct command *command, const struct arg *arg, const char *const *flags, bool settings)
{
    struct suggestion suggestion;
    char quote[QUOTE_SIZE];
    suggestion_init(&suggestion, arg->flag);
    for (size_t i = 0; flags && flags[i]; i++)
        suggestion_consider(&suggestion, flags[i]);
    for (enum setting i = 0; settings && i < SETTING_COUNT; i++)
        suggestion_consider(&suggestion, setting_defs[i].flag);
    secrets_quote(arg->word, strcspn(arg->word, "="), quote, sizeof quote);
    if (suggestion.best)
        return command_usage_error(command, "unknown flag %s; did you mean --%s?", quote, suggestion.best);
    return command_usage_error(command, "unknown flag %s", quote);
}

int command_finish(const struct command *command, int code)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return code;
    fprintf(stderr, "mesh %s: standard output: %s\n", command->name, strerror(errno));
    return EXIT_FAILED;
}
