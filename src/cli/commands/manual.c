/* Made from the table of functions; for rows of 80 places, like the help of the program. */
#include "cli/commands/manual.h"

#include <stdio.h>
#include <string.h>

#include "shell/functions.h"

enum { MANUAL_ROW = 80, MANUAL_INDENT = 4 };

/* Those of shell/modules.h. */
static const struct {
    const char *name, *payloads, *summary;
} manual_modules[] = {
    {"Counter", "%{action: :increment, by: 5}  %{action: :get}  %{action: :reset}", "Counts. Replies {:ok, count}."},
    {"Game", "%{action: :join, player: \"Ada\"}  %{action: :score, points: 3}",
     "A room with players. Replies %{players: count, points: sum}."},
    {"Chat", "%{action: :say, text: \"hello\"}  %{action: :last}", "Keeps what was said last. Replies {:ok, text}."},
};
enum { MANUAL_MODULES = sizeof manual_modules / sizeof *manual_modules };

/* Prints a text in rows, each behind the indent. */
static void manual_put_text(const char *text)
{
    while (*text != '\0') {
        size_t len = strlen(text);
        if (len > MANUAL_ROW - MANUAL_INDENT)
            for (len = MANUAL_ROW - MANUAL_INDENT; len > 1 && text[len] != ' ';)
                len--;
        printf("%*s%.*s\n", MANUAL_INDENT, "", (int)len, text);
        text += len + (text[len] == ' ');
    }
}

void manual_list(void)
{
    puts("Functions; h Mesh.call says more about one:");
    for (size_t i = 0; i < shell_function_count; i++)
        printf("  %s\n", shell_functions[i].usage);
    puts("Modules to play with, and payloads that they know:");
    for (size_t i = 0; i < MANUAL_MODULES; i++)
        printf("  %-8s %s\n", manual_modules[i].name, manual_modules[i].payloads);
    puts("Literals, variables, and one match a line: {:ok, pid, reply} = Mesh.call(...)\n"
         "exit ends the shell.");
}

bool manual_explain(const char *name)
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
        manual_put_text(f->summary);
        known = true;
    }
    for (size_t i = 0; i < MANUAL_MODULES; i++) {
        if (strcmp(manual_modules[i].name, name) != 0)
            continue;
        printf("%%Mesh.Request{module: %s, ...}\n", name);
        manual_put_text(manual_modules[i].summary);
        printf("%*sPayloads: %s\n", MANUAL_INDENT, "", manual_modules[i].payloads);
        known = true;
    }
    return known;
}
