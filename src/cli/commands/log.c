/* mesh log: prints the recent log lines of the nodes. */
#include <stdlib.h>
#include <time.h>

#include "base/term/items.h"
#include "base/util/array.h"
#include "cli/client/view.h"
#include "cli/commands/invocation.h"
#include "gateway/routes/findings/survey.h"

static const char cli_log_description[] =
    "Prints the log lines that each node keeps in memory, or those of NODE alone: the last 100 of each level,\n"
    "oldest first, with times in UTC. If a node does not respond, the exit code is 1.\n";

/* The texts point into a reply. */
struct cli_log_line {
    uint64_t at_ms, number;
    mesh_bytes node, level, message, fields;
};

static int cli_log_compare(const void *x, const void *y)
{
    const struct cli_log_line *a = x, *b = y;
    return a->at_ms != b->at_ms ? (a->at_ms > b->at_ms) - (a->at_ms < b->at_ms)
                                : (a->number > b->number) - (a->number < b->number);
}

/* Text is not printed as a table, which a terminal would get in parts. */
static void cli_log_print(const struct client *c, const struct cli_log_line *lines, size_t count)
{
    static const char *const keys[] = {"time", "node", "level", "message", "fields"};
    struct columns *json = c->json ? columns_create(keys, ARRAY_LENGTH(keys)) : NULL;
    for (const struct cli_log_line *line = lines; count > 0; line++, count--) {
        char time[40];
        struct tm parts = {0};
        (void)gmtime_r(&(time_t){(time_t)(line->at_ms / 1000)}, &parts);
        const size_t len = strftime(time, sizeof time - 8, "%FT%T", &parts);
        snprintf(time + len, 8, ".%03uZ", (unsigned)(line->at_ms % 1000));
        const mesh_bytes cells[] = {mesh_str(time), line->node, line->level, line->message, line->fields};
        for (size_t i = 0; i < ARRAY_LENGTH(cells) && json != NULL; i++)
            columns_text(json, cells[i]);
        for (size_t i = 0; i < ARRAY_LENGTH(cells) && json == NULL; i++)
            client_write_between(stdout, "", cells[i], i + 1 < ARRAY_LENGTH(cells) ? " " : "\n");
    }
    if (json != NULL)
        client_print(c, json);
}

static int cli_log_show(const struct client *c, const struct view *view)
{
    struct cli_log_line *lines = NULL;
    size_t count = 0, capacity = 0;
    bool is_read = true;
    for (size_t i = 0; i < view->count; i++) {
        struct cli_log_line line = {.node = mesh_str(view->nodes[i].name)};
        struct item_cursor at = items_of(survey_reply(view, i));
        for (mesh_term item; is_read && items_next(&at, &item);) {
            is_read = mesh_match(item, "%{at_ms: ~u, number: ~u, level: ~a, message: ~b, fields: ~b}", &line.at_ms,
                                 &line.number, &line.level, &line.message, &line.fields) == MESH_OK &&
                      (count < capacity || ARRAY_GROW(lines, capacity, 256));
            if (is_read)
                lines[count++] = line;
        }
    }
    if (count > 1)
        qsort(lines, count, sizeof *lines, cli_log_compare);
    if (is_read)
        cli_log_print(c, lines, count);
    free(lines);
    return is_read ? view_report_failures(view, c) : client_bad_reply(c, "log");
}

static int cli_log_run(struct invocation *in)
{
    struct client *c = in->client;
    const char *only = in->words[0] != NULL && c->node_name == NULL ? c->target : in->words[0];
    if (only != NULL && !view_keep_only(&in->view, only))
        return client_fail(c, "the node of --node has no peer with this name");
    view_query(&in->view, c, "log", mesh_constant("[0]"));
    return cli_log_show(c, &in->view);
}

const struct command command_log = {"log",
                                    "[NODE] [FLAGS]",
                                    "Show the recent log lines of the nodes",
                                    cli_log_description,
                                    .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                    .words = {.max = 1, .is_node = true},
                                    .run = cli_log_run};
