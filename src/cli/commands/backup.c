/* mesh backup: has a node copy its store to a new file. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/ask.h"

enum { CLI_BACKUP_MS = 600000 };

static void cli_backup_help(FILE *to)
{
    fputs("\n"
          "The node goes on saving meanwhile; the copy has all that was saved when it began. It is a store by itself:\n"
          "mesh run --store FILE goes on from it. The node writes FILE, on its own machine; nothing may be there yet.\n"
          "\n"
          "--timeout-ms is 600000 here by default.\n\n",
          to);
    ask_help(to);
}

/* The node has a folder of its own: a name from here is made whole here. */
static int cli_backup_resolve(const struct ask *a, const char *word, char path[PATH_MAX])
{
    char folder[PATH_MAX] = "";
    if (word[0] == '\0')
        return verb_misuse(a->verb, "expected the name of a new file, got an empty word");
    if (word[0] != '/' && getcwd(folder, sizeof folder) == NULL)
        return ask_fail(a, "the current folder has no name: expected a FILE that begins with /");
    const int len = snprintf(path, PATH_MAX, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", word);
    return len < PATH_MAX ? EXIT_DONE : verb_misuse(a->verb, "expected a shorter name for FILE");
}

static int cli_backup_ask(struct ask *a, const char *path)
{
    mesh_buf args, value;
    mesh_buf_init(&args);
    const int rc = mesh_build(&args, "[~s]", path);
    if (rc != MESH_OK)
        return ask_fail(a, mesh_strerror(rc));
    const int code = ask_call(a, "backup", mesh_buf_term(&args), a->timeout_ms, &value);
    if (code == EXIT_DONE && a->json) {
        fputs("{\"node\": ", stdout);
        columns_json_string(stdout, mesh_str(a->target));
        fputs(", \"file\": ", stdout);
        columns_json_string(stdout, mesh_str(path));
        puts("}");
    } else if (code == EXIT_DONE) {
        printf("%s has copied its store to %s\n", a->target, path);
    }
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    return code;
}

static int cli_backup_run(struct args *args)
{
    static const char *const named[] = {"the name of a new file"};
    const char *word;
    char path[PATH_MAX];
    struct ask a;
    ask_init(&a, &verb_backup);
    a.timeout_ms = CLI_BACKUP_MS;
    int code = ask_words(&a, args, &word, 1, 1, named);
    if (code == EXIT_DONE)
        code = cli_backup_resolve(&a, word, path);
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = cli_backup_ask(&a, path);
    return ask_end(&a, code);
}

const struct verb verb_backup = {"backup", "FILE [FLAGS]", "Copy the store of a node that runs", cli_backup_help,
                                 cli_backup_run};
