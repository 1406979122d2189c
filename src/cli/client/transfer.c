/* The command line and the progress of `mesh export` and `mesh import`: see transfer.h. */
#include "cli/client/transfer.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "cli/text/secrets.h"
#include "cli/text/text.h"

enum { TRANSFER_BAR_MS = 100, TRANSFER_LINE_MS = 5000, TRANSFER_FLAGS_MAX = 12 };

void transfer_help(FILE *to)
{
    fputs("  --store FILE                       the store, or its postgresql:// URL (required). A file store must not\n"
          "                                     be in use\n"
          "  --capability NAME                  select only the processes of this capability\n"
          "  --module NAME                      select only the processes of this module\n"
          "  --id ID                            select only the processes with this id\n"
          "  --quiet                            print neither progress nor a summary\n",
          to);
}

static int transfer_parse_flag(struct transfer *t, struct args *args, const struct arg *arg)
{
    struct client *c = &t->client;
    const char *names[TRANSFER_FLAGS_MAX + 2] = {"help"};
    int code;
    assert(c->option_count <= TRANSFER_FLAGS_MAX);
    for (size_t i = 0; i < c->option_count; i++) {
        if (strcmp(arg->flag, c->options[i].flag) == 0 && client_parse_flag(c, args, arg, &code))
            return code;
        names[i + 1] = c->options[i].flag;
    }
    return command_unknown_flag(c->command, arg, names, false);
}

static int transfer_parse_words(struct transfer *t, struct args *args)
{
    char quote[QUOTE_SIZE];
    struct arg arg;
    int code = EXIT_DONE;
    while (code == EXIT_DONE && args_next(args, &arg)) {
        if (arg.flag[0] != '\0')
            code = transfer_parse_flag(t, args, &arg);
        else if (t->file != NULL)
            code = command_usage_error(t->client.command,
                                       "unexpected argument %s: select processes with --capability, --module and --id",
                                       secrets_quote(arg.word, strlen(arg.word), quote, sizeof quote));
        else if (arg.word[0] == '\0')
            code = command_usage_error(t->client.command, "expected the name of a file, got an empty string");
        else
            t->file = arg.word;
    }
    if (t->file != NULL && strcmp(t->file, "-") == 0)
        t->file = NULL;
    return code;
}

int transfer_parse(struct transfer *t, const struct command *command, struct args *args, struct client_option *flags,
                   size_t count)
{
    static const struct client_option shared[TRANSFER_FLAGS] = {{"store", true, NULL},
                                                                {"capability", true, NULL},
                                                                {"module", true, NULL},
                                                                {"id", true, NULL},
                                                                {"quiet", false, NULL}};
    *t = (struct transfer){.client = {.command = command, .options = flags, .option_count = count},
                           .result.size = sizeof t->result,
                           .shown_ns = terminal_now_ns()};
    progress_init(&t->progress, stderr);
    memcpy(flags, shared, sizeof shared);
    const int code = transfer_parse_words(t, args);
    if (code != EXIT_DONE)
        return code;
    t->quiet = flags[TRANSFER_QUIET].value != NULL;
    t->options = (mesh_transfer_options){.size = sizeof t->options,
                                         .store = flags[TRANSFER_STORE].value,
                                         .capability = flags[TRANSFER_CAPABILITY].value,
                                         .module = flags[TRANSFER_MODULE].value,
                                         .id = mesh_str(flags[TRANSFER_ID].value)};
    if (t->options.store == NULL || t->options.store[0] == '\0')
        return command_usage_error(command, "expected --store, with a file or a postgresql:// URL");
    return client_check_process(&t->client, t->options.capability, t->options.module, flags[TRANSFER_ID].value);
}

bool transfer_selects(const struct transfer *t)
{
    return t->options.capability != NULL || t->options.module != NULL || t->options.id.data != NULL;
}

const char *transfer_count(const struct transfer *t, mesh_reason *text)
{
    const uint64_t processes = t->result.processes, records = t->result.records;
    snprintf(text->text, sizeof text->text, "%" PRIu64 " process%s (%" PRIu64 " record%s)", processes,
             processes == 1 ? "" : "es", records, records == 1 ? "" : "s");
    return text->text;
}

void transfer_show_progress(struct transfer *t, const char *doing, uint64_t done, uint64_t total)
{
    const uint64_t now_ns = terminal_now_ns();
    mesh_reason count;
    if (t->quiet || (now_ns - t->shown_ns) / 1000000 < (t->progress.shown ? TRANSFER_BAR_MS : TRANSFER_LINE_MS))
        return;
    t->shown_ns = now_ns;
    transfer_count(t, &count);
    if (t->progress.shown)
        progress_show(&t->progress, done < total ? done : total, total, "%s %s", doing, count.text);
    else if (total > 0)
        fprintf(stderr, "%s %s, %" PRIu64 " %%\n", doing, count.text, done * 100 / total);
    else
        fprintf(stderr, "%s %s\n", doing, count.text);
}

int transfer_fail(struct transfer *t, const char *format, ...)
{
    char text[2 * sizeof(mesh_reason)];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    progress_clear(&t->progress);
    return client_fail(&t->client, text);
}

int transfer_fail_unmatched(struct transfer *t)
{
    const char *const names[] = {t->options.capability, t->options.module, t->options.id.data};
    char quotes[3][QUOTE_SIZE] = {"any", "any", "any"};
    for (size_t i = 0; i < 3; i++)
        if (names[i] != NULL)
            text_quote(names[i], strlen(names[i]), quotes[i], sizeof quotes[i]);
    return transfer_fail(t, "no process matches: capability %s, module %s, id %s", quotes[0], quotes[1], quotes[2]);
}
