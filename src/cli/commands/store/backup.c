/* mesh backup: makes a running node copy its store to a new file. */
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "cli/commands/invocation.h"

enum { CLI_BACKUP_MS = 600000 };

static const char cli_backup_description[] =
    "The node keeps running, and the copy contains everything saved before the backup began. The copy is a\n"
    "complete store: restore it with mesh run --store FILE. The node writes FILE on its own machine, and FILE\n"
    "must not exist.\n\n"
    "For this command, --timeout-ms defaults to 600000.\n";

/* Makes the path absolute, because the node has a different working directory. */
static int cli_backup_check(struct invocation *in)
{
    const struct client *c = in->client;
    const char *word = in->words[0];
    char *path = in->options;
    char folder[PATH_MAX] = "";
    if (word[0] == '\0')
        return command_usage_error(c->command, "expected the name of a new file, got an empty string");
    if (word[0] != '/' && getcwd(folder, sizeof folder) == NULL)
        return client_fail(c, "cannot determine the current directory; use an absolute path for FILE");
    const int len = snprintf(path, PATH_MAX, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", word);
    return len < PATH_MAX ? EXIT_DONE : command_usage_error(c->command, "the path of FILE is too long");
}

static int cli_backup_run(struct invocation *in)
{
    struct client *c = in->client;
    const char *path = in->options;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    if (client_call(c, c->target, "backup", CLIENT_ARGS(&args, "[~s]", path), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    if (c->json)
        JSON_PRINT(stdout, "%{node: ~s, file: ~s}", c->target, path);
    else
        printf("%s has copied its store to %s\n", c->target, path);
    return EXIT_DONE;
}

const struct command command_backup = {
    "backup",
    "FILE [FLAGS]",
    "Back up the store of a running node",
    cli_backup_description,
    .traits = COMMAND_CLIENT,
    .words = {.min = 1, .max = 1, .are_files = true, .missing = "the name of a new file"},
    .options_size = PATH_MAX, /* the absolute path */
    .timeout_ms = CLI_BACKUP_MS,
    .check = cli_backup_check,
    .run = cli_backup_run};
