/* mesh show: prints the node, status, reminders, state, tags and tables of one process. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "cli/client/stores.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/text.h"

static const char cli_show_description[] =
    "Prints the node that serves a process, its status, and its state as an Elixir term, without starting or\n"
    "affecting the process. PROCESS is one of:\n\n"
    "  alive                              in memory; the state is current\n"
    "  busy                               in memory and running a handler; the state is the last one saved\n"
    "  asleep                             passivated; the next message restores the state shown\n"
    "  stored                             read with --store; the state is the last one saved\n\n"
    "Only durable processes have SINCE (start time), SAVED (time of the last save) and reminders. Their\n"
    "fetches, tags and tables follow the state, as last saved. --table prints a page of a table instead:\n";

enum { SHOW_TABLES_LIMIT = 50, SHOW_TABLES_LIMIT_MAX = 1000 };

struct show_tables_list {
    struct columns *columns;
    uint64_t listed, total; /* the entries listed, and all entries; a node lists only the first ones */
};

struct show_tables_request {
    const char *table;
    const char *from; /* the key to start at; NULL for the first key, or in reverse for the last */
    bool reverse;
    uint32_t limit;
};

static const struct flag cli_show_flags[] = {
    {"table", "NAME", "the table", FLAG_FIELD(struct show_tables_request, table)},
    {"from", "KEY", "begin at this key, such as 42, alice or '{1, :a}'", FLAG_FIELD(struct show_tables_request, from),
     .needs = "table"},
    {"reverse", NULL, "in descending order of the keys", FLAG_FIELD(struct show_tables_request, reverse),
     .needs = "table"},
    {"limit", "N", "rows in the page, at most 1000", FLAG_FIELD(struct show_tables_request, limit),
     .max = SHOW_TABLES_LIMIT_MAX, .fallback = SHOW_TABLES_LIMIT, .needs = "table"},
    {0}};

/* Appends a cell whose JSON form is another table, which is destroyed. */
static void show_tables_nest(struct columns *row, struct columns *inner)
{
    char *json = NULL;
    size_t len = 0;
    FILE *to = text_check_alloc(open_memstream(&json, &len));
    columns_print_json(inner, to);
    fclose(to);
    ((char *)text_check_alloc(json))[len - 1] = '\0'; /* removes the final line feed */
    columns_text(row, mesh_str(""));
    columns_json(row, json);
    free(json);
    columns_destroy(inner);
}

/* ---- The lists of fetches, tags and tables ---- */

/* Makes a row of each map. The headings are its keys, except that the first column has the `name`. */
static struct show_tables_list show_tables_read_list(mesh_term maps, const char *const *headings, size_t count,
                                                     uint64_t total)
{
    struct show_tables_list list = {columns_create(headings, count), 0, total};
    mesh_term map;
    for (struct item_cursor at = items_of(maps); items_next(&at, &map); list.listed++)
        for (size_t i = 0; i < count; i++) {
            mesh_term cell;
            mesh_bytes text;
            int64_t number;
            if (!items_find(map, i > 0 ? headings[i] : "name", &cell))
                cell = mesh_constant("\"\"");
            if (mesh_match(cell, "~b", &text) == MESH_OK || mesh_match(cell, "~a", &text) == MESH_OK)
                columns_text(list.columns, text);
            else
                columns_number(list.columns, mesh_match(cell, "~i", &number) == MESH_OK ? number : 0);
        }
    return list;
}

/* Returns false if the reply has no lists, because the process has neither tables nor tags.
 * After true, the caller nests or prints both, which frees them. */
static bool show_tables_read(mesh_term reply, struct show_tables_list *tags, struct show_tables_list *tables)
{
    static const char *const tag_headings[] = {"tag", "value"}, *const table_headings[] = {"table", "count"};
    mesh_term tag_maps, table_maps;
    uint64_t tag_total, table_total;
    if (mesh_match(reply, "{:ok, %{tags: ~t, tables: ~t, tag_count: ~u, table_count: ~u}}", &tag_maps, &table_maps,
                   &tag_total, &table_total) != MESH_OK)
        return false;
    *tags = show_tables_read_list(tag_maps, tag_headings, ARRAY_LENGTH(tag_headings), tag_total);
    *tables = show_tables_read_list(table_maps, table_headings, ARRAY_LENGTH(table_headings), table_total);
    return true;
}

static void show_tables_print_list(const struct client *c, const struct show_tables_list *list)
{
    if (list->listed == 0) {
        columns_destroy(list->columns);
        return;
    }
    putchar('\n');
    client_print(c, list->columns);
    if (list->total > list->listed)
        printf("and %" PRIu64 " more, which mesh export includes\n", list->total - list->listed);
}

/* ---- A page of a table, whose keys and values the node has formatted as text ---- */

struct show_tables_reply {
    uint64_t count;
    mesh_bytes next; /* the key of the next page; its data is NULL on the last page */
    struct columns *rows;
    uint32_t listed, truncated;
};

static void show_tables_put_truncated(struct columns *rows, mesh_bytes value, uint64_t bytes)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = text_check_alloc(open_memstream(&text, &len));
    fwrite(value.data, 1, value.len, to);
    fprintf(to, "... (truncated; %" PRIu64 " bytes)", bytes);
    fclose(to);
    columns_text(rows, (mesh_bytes){text_check_alloc(text), len});
    free(text);
}

static bool show_tables_put_row(const struct client *c, mesh_term row, struct show_tables_reply *page)
{
    mesh_bytes key, value;
    uint64_t bytes;
    bool truncated;
    if (mesh_match(row, "%{key: ~b, value: ~b, bytes: ~u, truncated: ~o}", &key, &value, &bytes, &truncated) != MESH_OK)
        return false;
    page->listed++;
    page->truncated += truncated;
    columns_text(page->rows, key);
    if (truncated && !c->json)
        show_tables_put_truncated(page->rows, value, bytes);
    else
        columns_text(page->rows, value);
    if (c->json) {
        columns_number(page->rows, (int64_t)bytes);
        columns_text(page->rows, mesh_str(""));
        columns_json(page->rows, truncated ? "true" : "false");
    }
    return true;
}

/* Writes a word in single quotes, for a shell. */
static void show_tables_write_quoted(FILE *to, mesh_bytes word)
{
    const char *text = word.data;
    size_t begin = 0;
    fputc('\'', to);
    for (size_t i = 0; i <= word.len; i++) {
        if (i < word.len && text[i] != '\'')
            continue;
        text_write(to, (mesh_bytes){text + begin, i - begin});
        fputs(i < word.len ? "'\\''" : "'", to);
        begin = i + 1;
    }
}

/* The notes go to standard error, so that the output has only rows. */
static void show_tables_print_page(const struct client *c, const struct show_tables_reply *page)
{
    client_print(c, page->rows);
    fflush(stdout);
    fprintf(stderr, "%" PRIu32 " of %" PRIu64 " rows", page->listed, page->count);
    if (page->next.data != NULL) {
        fputs("; for the next page, use --from ", stderr);
        show_tables_write_quoted(stderr, page->next);
    }
    fputc('\n', stderr);
    if (page->truncated > 0)
        fputs("A lower --limit shows more of each value, and mesh export has all of it.\n", stderr);
}

static void show_tables_print_json(const struct client *c, const char *table, const struct show_tables_reply *page)
{
    static const char *const headings[] = {"table", "count", "next", "rows"};
    struct columns *row = columns_create(headings, ARRAY_LENGTH(headings));
    columns_text(row, mesh_str(table));
    columns_number(row, (int64_t)page->count);
    columns_text_or_none(row, page->next.data != NULL, page->next);
    show_tables_nest(row, page->rows);
    client_print(c, row);
}

static int show_tables_handle_reply(const struct client *c, const char *table, mesh_term reply)
{
    static const char *const headings[] = {"key", "value", "bytes", "truncated"};
    struct show_tables_reply page = {.count = 0};
    mesh_term rows, next, row;
    bool has_state, ok = true;
    if (mesh_match(reply, "{:ok, %{has_state: ~o, count: ~u, rows: ~t, next: ~t}}", &has_state, &page.count, &rows,
                   &next) != MESH_OK ||
        (mesh_match(next, "nil") != MESH_OK && mesh_match(next, "~b", &page.next) != MESH_OK) ||
        items_of(rows).rc != MESH_OK)
        return client_bad_reply(c, "table");
    if (!has_state)
        return client_fail(c, "the store has no state of this process");
    page.rows = columns_create(headings, c->json ? ARRAY_LENGTH(headings) : 2);
    for (struct item_cursor at = items_of(rows); ok && items_next(&at, &row);)
        ok = show_tables_put_row(c, row, &page);
    if (!ok) {
        columns_destroy(page.rows);
        return client_bad_reply(c, "table");
    }
    if (c->json)
        show_tables_print_json(c, table, &page);
    else
        show_tables_print_page(c, &page);
    return EXIT_DONE;
}

/* Requests and prints a page of a table. Prints errors, and returns an exit code. */
static int show_tables_page(struct client *c, const char *const words[3], const struct show_tables_request *r)
{
    LOCAL_BUF(key);
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    const mesh_term from = r->from != NULL ? CLIENT_ARGS(&key, "~s", r->from) : CLIENT_ARGS(&key, "nil");
    const mesh_term request = CLIENT_ARGS(&args, "[~s, ~s, ~s, ~s, ~o, ~u, ~t]", words[0], words[1], words[2], r->table,
                                          r->reverse, r->limit, from);
    const int code = stores_call_holder(c, "table", request, &reply);
    return code == EXIT_DONE ? show_tables_handle_reply(c, r->table, mesh_buf_term(&reply)) : code;
}

/* ---- The process ---- */

enum { CLI_SHOW_TIME_SIZE = 32 };

/* Formats an ISO 8601 time. An unknown time (0) gives "". */
static const char *cli_show_time(uint64_t ms, char text[CLI_SHOW_TIME_SIZE])
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm tm;
    if (ms == 0 || gmtime_r(&seconds, &tm) == NULL ||
        strftime(text, CLI_SHOW_TIME_SIZE, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0)
        text[0] = '\0';
    return text;
}

static void cli_show_put_time(struct columns *t, uint64_t ms)
{
    char text[CLI_SHOW_TIME_SIZE];
    const mesh_bytes when = mesh_str(cli_show_time(ms, text));
    columns_text_or_none(t, when.len > 0, when);
}

/* Appends "NAME TIME", followed by "every N s" for a repeating reminder. */
static int cli_show_add_reminder(mesh_buf *all, mesh_term reminder)
{
    char when[CLI_SHOW_TIME_SIZE], text[1400];
    mesh_bytes name, cron, zone;
    uint64_t at_ms, every_ms;
    int rc = mesh_match(reminder, "%{name: ~b, at_ms: ~u, every_ms: ~u}", &name, &at_ms, &every_ms);
    if (rc == MESH_OK && all->len > 0)
        rc = mesh_buf_append(all, ", ", 2);
    if (rc == MESH_OK)
        rc = mesh_buf_append(all, name.data, name.len);
    if (rc != MESH_OK)
        return rc;
    snprintf(text, sizeof text, " %s", cli_show_time(at_ms, when));
    if (every_ms > 0)
        snprintf(text, sizeof text, " %s every %" PRIu64 " s", when, (every_ms + 999) / 1000);
    if (mesh_match(reminder, "%{schedule: %{cron: ~b, zone: ~b}}", &cron, &zone) == MESH_OK)
        snprintf(text, sizeof text, " %s cron \"%.*s\" in %.*s", when, (int)cron.len, (const char *)cron.data,
                 (int)zone.len, (const char *)zone.data);
    return mesh_buf_append(all, text, strlen(text));
}

static int cli_show_put_reminders(struct columns *t, mesh_term reminders)
{
    mesh_term item;
    LOCAL_BUF(all);
    struct item_cursor at = items_of(reminders);
    int rc = at.rc == MESH_OK ? MESH_OK : MESH_EBADTERM;
    while (rc == MESH_OK && items_next(&at, &item))
        rc = cli_show_add_reminder(&all, item);
    columns_text_or_none(t, rc == MESH_OK && all.len > 0, mesh_buf_bytes(&all));
    return rc;
}

struct cli_show_process {
    mesh_bytes node;
    bool alive, busy;
    uint64_t since_ms, saved_ms;
    mesh_term reply, states, reminders;
};

static void cli_show_put_status(const struct client *c, struct columns *t, const struct cli_show_process *process)
{
    columns_text_or_none(t, c->store == NULL, process->node);
    columns_text(t, mesh_str(process->busy      ? "busy"
                             : process->alive   ? "alive"
                             : c->store != NULL ? "stored"
                                                : "asleep"));
    cli_show_put_time(t, process->since_ms);
    cli_show_put_time(t, process->saved_ms);
}

enum { CLI_SHOW_COLUMNS = 6 }; /* JSON has further columns for the tags, tables and fetches */

static int cli_show_print(const struct client *c, const struct cli_show_process *process)
{
    const char *headings[] = {"node", "process", "since",     "saved",       "reminders", "state",
                              "tags", "tables",  "tag_count", "table_count", NULL};
    static const char *const of_fetch[] = {"fetch", "method", "server", "status", "reason", "attempts"};
    struct show_tables_list tags, tables;
    mesh_term state, maps = mesh_constant("[]");
    LOCAL_BUF(text);
    const bool known = mesh_match(process->states, "[~t]", &state) == MESH_OK;
    int rc = known ? mesh_inspect(state, &text) : MESH_OK;
    if (rc != MESH_OK)
        return client_fail(c, mesh_strerror(rc));
    (void)mesh_match(process->reply, "{:ok, %{fetches: ~t}}", &maps);
    const struct show_tables_list fetches = show_tables_read_list(maps, of_fetch, ARRAY_LENGTH(of_fetch), 0);
    const bool has_lists = show_tables_read(process->reply, &tags, &tables), nests = c->json && fetches.listed > 0;
    const size_t count = has_lists && c->json ? ARRAY_LENGTH(headings) - 1 : CLI_SHOW_COLUMNS;
    headings[count] = "fetches";
    struct columns *t = columns_create(headings, count + nests);
    cli_show_put_status(c, t, process);
    rc = cli_show_put_reminders(t, process->reminders);
    columns_text_or_none(t, known, mesh_buf_bytes(&text));
    if (has_lists && c->json) {
        show_tables_nest(t, tags.columns);
        show_tables_nest(t, tables.columns);
        columns_number(t, (int64_t)tags.total);
        columns_number(t, (int64_t)tables.total);
    }
    if (nests)
        show_tables_nest(t, fetches.columns);
    client_print(c, t);
    if (!nests)
        show_tables_print_list(c, &fetches);
    if (has_lists && !c->json) {
        show_tables_print_list(c, &tags);
        show_tables_print_list(c, &tables);
    }
    return rc == MESH_OK ? EXIT_DONE : client_fail(c, mesh_strerror(rc));
}

static int cli_show_request(struct client *c, const char *const words[3])
{
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    const int code =
        stores_call_holder(c, "show", CLIENT_ARGS(&args, "[~s, ~s, ~s]", words[0], words[1], words[2]), &reply);
    if (code != EXIT_DONE)
        return code;
    struct cli_show_process process = {.reply = mesh_buf_term(&reply)};
    if (mesh_match(process.reply,
                   "{:ok, %{node: ~b, alive: ~o, busy: ~o, since_ms: ~u, saved_ms: ~u, states: ~t, reminders: ~t}}",
                   &process.node, &process.alive, &process.busy, &process.since_ms, &process.saved_ms, &process.states,
                   &process.reminders) != MESH_OK)
        return client_bad_reply(c, "show");
    if (!process.alive && mesh_match(process.states, "[]") == MESH_OK)
        return client_fail(c, c->store != NULL ? "the store has no state of this process"
                                               : "the process is not running and has no saved state");
    return cli_show_print(c, &process);
}

static int cli_show_check(struct invocation *in)
{
    const struct show_tables_request *page = in->options;
    if (page->table != NULL && (page->table[0] == '\0' || strlen(page->table) >= MESH_NAME_SIZE))
        return command_usage_error(&command_show, "--table: expected 1 to %d bytes", MESH_NAME_SIZE - 1);
    return EXIT_DONE;
}

static int cli_show_run(struct invocation *in)
{
    const struct show_tables_request *page = in->options;
    return page->table != NULL ? show_tables_page(in->client, in->words, page)
                               : cli_show_request(in->client, in->words);
}

const struct command command_show = {"show",
                                     "CAPABILITY MODULE ID [FLAGS]",
                                     "Print the state and location of a process",
                                     cli_show_description,
                                     .traits = COMMAND_CLIENT | COMMAND_OFFLINE,
                                     .words = {.min = 3, .max = 3, .of_process = 3},
                                     .flags = cli_show_flags,
                                     .options_size = sizeof(struct show_tables_request),
                                     .check = cli_show_check,
                                     .run = cli_show_run};
