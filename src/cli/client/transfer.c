/* The command line and the progress of `mesh export` and `mesh import`: see transfer.h. */
#include "cli/client/transfer.h"

#include <inttypes.h>
#include <string.h>

#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "cli/text/secrets.h"

enum { TRANSFER_BAR_MS = 100, TRANSFER_LINE_MS = 5000 };

const struct flag transfer_flags[] = {
    {"store", "FILE", "the store, or its postgresql:// URL (required). A file store must not be in use",
     FLAG_FIELD(struct transfer_run, options.store)},
    {"capability", "NAME", "select only the processes of this capability",
     FLAG_FIELD(struct transfer_run, options.capability)},
    {"module", "NAME", "select only the processes of this module", FLAG_FIELD(struct transfer_run, options.module)},
    {"id", "ID", "select only the processes with this id", FLAG_FIELD(struct transfer_run, id)},
    {"quiet", NULL, "print neither progress nor a summary", FLAG_FIELD(struct transfer_run, quiet)},
    {0}};

int transfer_begin(struct transfer_run *t, const struct client *c, const char *file)
{
    t->client = c;
    t->file = file != NULL && strcmp(file, "-") != 0 ? file : NULL;
    t->options.size = sizeof t->options;
    t->options.id = mesh_str(t->id);
    t->result.size = sizeof t->result;
    t->shown_ns = os_now_ns();
    progress_init(&t->progress, stderr);
    if (file != NULL && file[0] == '\0')
        return command_usage_error(c->command, "expected the name of a file, got an empty string");
    if (t->options.store == NULL || t->options.store[0] == '\0')
        return command_usage_error(c->command, "expected --store, with a file or a postgresql:// URL");
    return client_check_process(c, t->options.capability, t->options.module, t->id);
}

bool transfer_selects(const struct transfer_run *t)
{
    return t->options.capability != NULL || t->options.module != NULL || t->options.id.data != NULL;
}

const char *transfer_count(const struct transfer_run *t, mesh_reason *text)
{
    const uint64_t processes = t->result.processes, records = t->result.records;
    snprintf(text->text, sizeof text->text, "%" PRIu64 " process%s (%" PRIu64 " record%s)", processes,
             processes == 1 ? "" : "es", records, records == 1 ? "" : "s");
    return text->text;
}

void transfer_show_progress(struct transfer_run *t, const char *doing, uint64_t done, uint64_t total)
{
    const uint64_t now_ns = os_now_ns();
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

int transfer_fail(struct transfer_run *t, const char *format, ...)
{
    char text[2 * sizeof(mesh_reason)];
    REASON_FORMAT(text, format);
    progress_clear(&t->progress);
    return client_fail(t->client, text);
}

int transfer_fail_unmatched(struct transfer_run *t)
{
    const char *const names[] = {t->options.capability, t->options.module, t->options.id.data};
    struct quoted quotes[] = {{"any"}, {"any"}, {"any"}};
    for (size_t i = 0; i < 3; i++)
        if (names[i] != NULL)
            quotes[i] = secrets_quote_value(names[i]);
    return transfer_fail(t, "no process matches: capability %s, module %s, id %s", quotes[0].text, quotes[1].text,
                         quotes[2].text);
}
