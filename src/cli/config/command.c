/* Error reporting shared by all subcommands. */
#include "cli/config/command.h"

#include <errno.h>
#include <limits.h>
#include <string.h>

#include "base/util/os/journal.h"
#include "base/util/reason.h"
#include "cli/text/secrets.h"

enum { COMMAND_ERROR_SIZE = 2 * PATH_MAX };

int command_fail(const struct command *command, const char *format, ...)
{
    char text[COMMAND_ERROR_SIZE];
    REASON_FORMAT(text, format);
    fprintf(stderr, "%smesh %s: %s\n", journal_prefix(MESH_LOG_ERROR), command->name, text);
    return EXIT_FAILED;
}

int command_usage_error(const struct command *command, const char *format, ...)
{
    char text[COMMAND_ERROR_SIZE];
    REASON_FORMAT(text, format);
    fprintf(stderr, "%smesh %s: %s\nusage: mesh %s %s\nSee 'mesh %s --help' for details.\n",
            journal_prefix(MESH_LOG_ERROR), command->name, text, command->name, command->usage, command->name);
    return EXIT_USAGE;
}

int command_bad_value(const struct command *command, const char *value, const char *format, ...)
{
    char text[sizeof(mesh_reason)];
    REASON_FORMAT(text, format);
    return command_usage_error(command, "%s, got %s", text, secrets_quote_value(value).text);
}

int command_finish(const struct command *command, int code)
{
    return fflush(stdout) == 0 && !ferror(stdout) ? code
                                                  : command_fail(command, "standard output: %s", strerror(errno));
}
