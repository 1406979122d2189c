/* The shell's help, generated from the table of built-in functions and wrapped to 80 columns. */
#include "cli/commands/shell.h"

#include <stdio.h>
#include <string.h>

#include "cli/shell/functions.h"
#include "cli/text/text.h"

enum { HELP_WIDTH = 80, HELP_INDENT = 4 };

/* The demo modules of cli/shell/modules.c. */
static const struct {
    const char *name, *payloads, *summary;
} help_modules[] = {
    {"Counter", "%{action: :increment, by: 5}  %{action: :get}  %{action: :reset}", "A counter. Replies {:ok, count}."},
    {"Game", "%{action: :join, player: \"Ada\"}  %{action: :score, points: 3}",
     "A room with players. Replies %{players: count, points: sum}."},
    {"Chat", "%{action: :say, text: \"hello\"}  %{action: :last}", "Stores the last message. Replies {:ok, text}."},
};
enum { HELP_MODULES = sizeof help_modules / sizeof *help_modules };

static void help_put_text(const char *text)
{
    char line[512];
    snprintf(line, sizeof line, "%*s%s\n", HELP_INDENT, "", text);
    text_wrap(line, HELP_WIDTH, stdout);
}

void help_list(void)
{
    puts("Functions (for details, type h Mesh.call):");
    for (size_t i = 0; i < shell_function_count; i++)
        printf("  %s\n", shell_functions[i].usage);
    puts("Demo modules and their payloads:");
    for (size_t i = 0; i < HELP_MODULES; i++)
        printf("  %-8s %s\n", help_modules[i].name, help_modules[i].payloads);
    puts("Literals, variables, and one match per line: {:ok, pid, reply} = Mesh.call(...)\nType exit to quit.");
}

bool help_explain(const char *name)
{
    const size_t len = strcspn(name, "/(");
    bool known = false;
    for (size_t i = 0; i < shell_function_count; i++) {
        const struct shell_function *f = &shell_functions[i];
        char full[64];
        snprintf(full, sizeof full, "%s.%s", f->module, f->name);
        if ((strlen(full) != len || memcmp(full, name, len) != 0) && strcmp(f->module, name) != 0)
            continue;
        puts(f->usage);
        help_put_text(f->summary);
        known = true;
    }
    for (size_t i = 0; i < HELP_MODULES; i++) {
        if (strcmp(help_modules[i].name, name) != 0)
            continue;
        printf("%%Mesh.Request{module: %s, ...}\n", name);
        help_put_text(help_modules[i].summary);
        printf("%*sPayloads: %s\n", HELP_INDENT, "", help_modules[i].payloads);
        known = true;
    }
    return known;
}
