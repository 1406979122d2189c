/* The subcommands that query the nodes of a cluster once, change nothing, and print a report. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "cli/client/busy.h"
#include "cli/client/client.h"
#include "cli/client/reports.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/text.h"
#include "gateway/routes/findings/findings.h"
#include "gateway/routes/findings/survey.h"

/* Prints the table of a function's reply, or an error if it is NULL. Returns an exit code. */
static int cli_observe_print(const struct client *c, const char *function, struct columns *table)
{
    if (table == NULL)
        return client_bad_reply(c, function);
    client_print(c, table);
    return EXIT_DONE;
}

/* ---- mesh nodes: the nodes of a cluster and their states ---- */

static const char cli_nodes_description[] =
    "Queries the selected node and each of its peers, and prints one row per node. BEAM nodes are shown as\n"
    "\"connected\", with the capabilities that they have registered in Elixir Mesh. If a node does not respond,\n"
    "it is shown as \"no answer\" and the exit code is 1. The state of any other is \"up\" or that of /health,\n"
    "such as store_unreachable; mesh doctor has the details.\n"
    "While nodes run with --allow-plain or --old-cookie, the columns plain and old_cookie list the peers whose\n"
    "links need that setting, or were made with the old cookie.\n";

/* BEAM nodes are not queried, so the selected node reports their capabilities. Returns an exit code. */
static int cli_nodes_query_capabilities(const struct view *view, struct client *c, mesh_buf *capabilities)
{
    for (size_t i = 0; i < view->count; i++)
        if (view->nodes[i].beam)
            return client_call(c, c->target, "capabilities", client_no_args(), capabilities);
    return EXIT_DONE;
}

static int cli_nodes_run(struct invocation *in)
{
    struct client *c = in->client;
    LOCAL_BUF(capabilities);
    if (cli_nodes_query_capabilities(&in->view, c, &capabilities) != EXIT_DONE)
        return EXIT_FAILED;
    view_query(&in->view, c, "info", client_no_args());
    struct view health;
    view_copy_nodes(&health, &in->view);
    view_query(&health, c, "health", client_no_args());
    struct columns *t = table_nodes(&in->view, &health, mesh_buf_term(&capabilities));
    view_fini(&health);
    return cli_observe_print(c, "info", t) == EXIT_DONE ? view_report_failures(&in->view, c) : EXIT_FAILED;
}

const struct command command_nodes = {"nodes",
                                      "[FLAGS]",
                                      "List the nodes of a cluster",
                                      cli_nodes_description,
                                      .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                      .run = cli_nodes_run};

/* ---- mesh capabilities: the capabilities that are registered in a cluster ---- */

enum { CLI_CAPABILITIES_COMPARE_MS = 1000 }; /* the wait for the other nodes' lists, which the listing can do without */

static const char cli_capabilities_description[] =
    "Prints one row per capability, as seen by the queried node. STATE is \"ok\", \"leaving\" (all nodes are\n"
    "giving it up), \"views differ\" (a C or Elixir node lists other nodes for it, which ends by itself once all\n"
    "are connected) or \"nodes disagree\" (nodes with a different strategy, shard count or store are excluded, as\n"
    "are Elixir nodes if it has durable processes; the logs say what to change).\n";

/* Returns whether a node's list has the capability with the same view. */
static bool cli_capabilities_agrees(mesh_term list, mesh_bytes name, mesh_term capability)
{
    struct item_cursor at = items_of(list);
    uint64_t views[2];
    mesh_bytes other_name;
    for (mesh_term other; items_next(&at, &other);)
        if (mesh_match(other, "%{name: ~b, view: ~u}", &other_name, &views[0]) == MESH_OK &&
            bytes_equal(other_name, name))
            return mesh_match(other, "%{differs: true}") != MESH_OK &&
                   mesh_match(capability, "%{view: ~u}", &views[1]) == MESH_OK && views[0] == views[1];
    return false;
}

/* Copies the queried node's list, with `differs` set by the lists of all C nodes that have answered. */
static int cli_capabilities_compare(mesh_term list, const struct view *view, mesh_buf *out)
{
    struct item_cursor at = items_of(list);
    LOCAL_ITEMS(rows);
    for (mesh_term row; items_next(&at, &row);) {
        mesh_bytes name;
        mesh_term shards, strategy, nodes, disagree;
        bool differs = mesh_match(row, "%{differs: true}") == MESH_OK;
        at.rc = mesh_match(row, "%{name: ~b, shards: ~t, strategy: ~t, nodes: ~t, disagree: ~t}", &name, &shards,
                           &strategy, &nodes, &disagree);
        if (at.rc != MESH_OK)
            break;
        for (const struct view_node *n = view->nodes; n < view->nodes + view->count && !differs; n++)
            differs = n->answered && !cli_capabilities_agrees(mesh_buf_term(&n->value), name, row);
        ITEMS_ADD(&rows, "%{name: ~b, shards: ~t, strategy: ~t, nodes: ~t, disagree: ~t, differs: ~o}", name, shards,
                  strategy, nodes, disagree, differs);
    }
    const int rc = items_finish(&rows, out);
    return at.rc ? at.rc : rc;
}

static int cli_capabilities_run(struct invocation *in)
{
    struct client *c = in->client;
    LOCAL_BUF(own);
    LOCAL_BUF(compared);
    if (client_call(c, c->target, "capabilities", client_no_args(), &own) != EXIT_DONE)
        return EXIT_FAILED;
    const uint32_t timeout_ms = (uint32_t)min_u64(c->timeout_ms, CLI_CAPABILITIES_COMPARE_MS);
    const struct admin_request request = client_request(c, "capabilities", client_no_args(), timeout_ms);
    view_call(&in->view, &request);
    const bool is_read = cli_capabilities_compare(mesh_buf_term(&own), &in->view, &compared) == MESH_OK;
    return cli_observe_print(c, "capabilities", is_read ? table_capabilities(mesh_buf_term(&compared)) : NULL);
}

const struct command command_capabilities = {"capabilities",
                                             "[FLAGS]",
                                             "List the capabilities of a cluster",
                                             cli_capabilities_description,
                                             .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                             .run = cli_capabilities_run};

/* ---- mesh ring: how a capability's shards are distributed, and how many would move if a node left ---- */

/* Larger clusters omit the "moved" column, because the target computes one ring per node for it. */
enum { MOVED_NODES_MAX = 64 };

static const char cli_ring_description[] =
    "Prints one row per node that has CAPABILITY: its weight, its number of shards and, for up to 64 nodes,\n"
    "how many shards would move if it left. With NODE, prints the shards that each other node would gain if\n"
    "NODE left.\n";

/* Returns the number of shards that would move if `node` left, or -1 if unknown, as for the only node. */
static int64_t cli_ring_moved_without(struct client *c, const char *capability, mesh_bytes node)
{
    int64_t moved = -1;
    LOCAL_BUF(args);
    LOCAL_BUF(value);
    if (client_try_call(c, c->target, "leave", CLIENT_ARGS(&args, "[~s, ~b]", capability, node), c->timeout_ms, &value,
                        NULL))
        (void)mesh_match(mesh_buf_term(&value), "%{moved: ~i}", &moved);
    return moved;
}

static struct columns *cli_ring_with_moved(struct client *c, const char *capability, mesh_term ring)
{
    int64_t moved[MOVED_NODES_MAX];
    size_t count = 0;
    mesh_term nodes, node;
    mesh_bytes name;
    if (mesh_match(ring, "%{nodes: ~t}", &nodes) != MESH_OK || items_of(nodes).left > MOVED_NODES_MAX)
        return table_ring(ring, NULL, 0);
    struct item_cursor at = items_of(nodes);
    while (items_next(&at, &node) && mesh_match(node, "%{name: ~b}", &name) == MESH_OK)
        moved[count++] = cli_ring_moved_without(c, capability, name);
    return table_ring(ring, moved, count);
}

/* Prints the shards that would move if a node left. A node name without a host gets the target's host. */
static int cli_ring_show_leave(struct client *c, const char *capability, const char *node)
{
    const char *host = strchr(node, '@') == NULL ? strchr(c->target, '@') : NULL;
    char name[MESH_NAME_SIZE];
    uint32_t moved, least;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    snprintf(name, sizeof name, "%s%s", node, host != NULL ? host : "");
    if (client_call(c, c->target, "leave", CLIENT_ARGS(&args, "[~s, ~s]", capability, name), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    if (cli_observe_print(c, "leave", table_leave(mesh_buf_term(&reply))) != EXIT_DONE)
        return EXIT_FAILED;
    if (!c->json && mesh_match(mesh_buf_term(&reply), "%{moved: ~u, least: ~u}", &moved, &least) == MESH_OK)
        printf("\n%" PRIu32 " shards would move; the minimum is %" PRIu32 "\n", moved, least);
    return EXIT_DONE;
}

static int cli_ring_run(struct invocation *in)
{
    struct client *c = in->client;
    if (in->words[1] != NULL)
        return cli_ring_show_leave(c, in->words[0], in->words[1]);
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    if (client_call(c, c->target, "ring", CLIENT_ARGS(&args, "[~s]", in->words[0]), &reply) != EXIT_DONE)
        return EXIT_FAILED;
    return cli_observe_print(c, "ring", cli_ring_with_moved(c, in->words[0], mesh_buf_term(&reply)));
}

const struct command command_ring = {"ring",
                                     "CAPABILITY [NODE] [FLAGS]",
                                     "Show the shard distribution and the effect of removing a node",
                                     cli_ring_description,
                                     .traits = COMMAND_CLIENT,
                                     .words = {.min = 1, .max = 2, .of_process = 1},
                                     .run = cli_ring_run};

/* ---- mesh stats: the counters and latencies of every node ---- */

static const char cli_stats_description[] =
    "Prints one row per node, with counters since startup and current values (processes, suspended handlers,\n"
    "held shards). With CAPABILITY, counts only its processes, on the nodes that have it. Times are in\n"
    "microseconds; --json prints all fields, with times in nanoseconds. mesh/stats.h defines the counters. If\n"
    "a node does not respond, an error is printed to stderr and the exit code is 1.\n";

/* Returns true if any node has the capability or failed to respond. */
static bool cli_stats_any_has(const struct view *view)
{
    bool any = false;
    for (size_t i = 0; i < view->count && !any; i++)
        any = !view->nodes[i].beam && !view_lacks_capability(&view->nodes[i].value);
    return any;
}

static int cli_stats_run(struct invocation *in)
{
    struct client *c = in->client;
    const char *capability = in->words[0];
    LOCAL_BUF(args);
    view_query(&in->view, c, "stats", capability != NULL ? CLIENT_ARGS(&args, "[~s]", capability) : client_no_args());
    if (!cli_stats_any_has(&in->view))
        return client_fail(c, mesh_strerror(MESH_ENOCAPABILITY));
    client_print(c, table_stats(&in->view, c->json));
    return view_report_failures(&in->view, c);
}

const struct command command_stats = {"stats",
                                      "[CAPABILITY] [FLAGS]",
                                      "Show statistics for all nodes",
                                      cli_stats_description,
                                      .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                      .words = {.max = 1, .of_process = 1},
                                      .run = cli_stats_run};

/* ---- mesh ps: the waiting or the busiest processes on all nodes ---- */

static const char cli_ps_description[] = "Rows without a module are tasks. Idle processes are not listed.\n";

struct cli_ps {
    bool waiting, busy;
};

static const struct flag cli_ps_flags[] = {
    {"waiting", NULL,
     "list processes whose handler is waiting for a call (with the callee), a task (await) or external work "
     "(blocking); longest wait first, at most 1,000 per node",
     FLAG_FIELD(struct cli_ps, waiting)},
    {"busy", NULL,
     "list processes that use the most CPU, have the longest mailboxes or are stuck; at most 256 per node. See mesh "
     "top --help for the columns",
     FLAG_FIELD(struct cli_ps, busy)},
    {0}};

static struct columns *cli_ps_table_busy(struct view *view, bool full)
{
    struct busy_rows rows;
    struct columns *t = busy_read(&rows, view) ? busy_table(&rows, full) : NULL;
    busy_fini(&rows);
    return t;
}

static int cli_ps_run(struct invocation *in)
{
    struct client *c = in->client;
    const bool busy = ((const struct cli_ps *)in->options)->busy;
    const char *function = busy ? "busy" : "waits";
    uint64_t omitted = 0;
    view_query(&in->view, c, function, client_no_args());
    struct columns *t = busy ? cli_ps_table_busy(&in->view, c->json) : table_waits(&in->view, 0, &omitted);
    if (cli_observe_print(c, function, t) != EXIT_DONE)
        return EXIT_FAILED;
    const int code = view_report_failures(&in->view, c);
    if (omitted > 0)
        fprintf(stderr, "mesh ps: %" PRIu64 " more waiting processes are not shown\n", omitted);
    return code;
}

static int cli_ps_check(struct invocation *in)
{
    const struct cli_ps *o = in->options;
    if (o->waiting == o->busy)
        return command_usage_error(&command_ps, "expected --waiting or --busy%s", o->busy ? ", not both" : "");
    return EXIT_DONE;
}

const struct command command_ps = {"ps",
                                   "--waiting | --busy [FLAGS]",
                                   "List waiting or busy processes",
                                   cli_ps_description,
                                   .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                   .words.surplus = "expected flags, got %s",
                                   .flags = cli_ps_flags,
                                   .options_size = sizeof(struct cli_ps),
                                   .check = cli_ps_check,
                                   .run = cli_ps_run};

/* ---- mesh log: the recent log lines of the nodes ---- */

static const char cli_log_description[] =
    "Prints the log lines that each node keeps in memory, or those of NODE alone: the last 100 of each level,\n"
    "oldest first, with times in UTC. If a node does not respond, the exit code is 1.\n";

/* One log line. Its texts point into a reply. */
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

/* Prints the log lines. The text form is not a table, because a wide table would be split into parts on a terminal. */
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

/* ---- mesh doctor: the findings of a cluster, each with its culprit, its remedy and the next command ---- */

static const char cli_doctor_description[] =
    "Queries the selected node, and through it each of its peers, and prints what is wrong now, causes first:\n"
    "each finding with its culprit, its remedy, the command to run next, and its section of the runbook. The\n"
    "dashboard and mesh top show the same findings. The exit code is 1 if there are any, or if the selected node\n"
    "cannot be reached. Nodes of earlier releases are checked as far as they report.\n";

static void cli_doctor_print(mesh_term findings, mesh_term older, size_t nodes)
{
    mesh_bytes level, kind, who, what, remedy, next, runbook;
    uint64_t of_kind, total = 0, run = 0;
    mesh_term item;
    for (struct item_cursor at = items_of(findings); items_next(&at, &item);) {
        (void)mesh_match(item,
                         "%{level: ~b, kind: ~b, who: ~b, what: ~b, remedy: ~b, next: ~b, runbook: ~b, of_kind: ~u}",
                         &level, &kind, &who, &what, &remedy, &next, &runbook, &of_kind);
        text_write(stdout, level);
        client_write_between(stdout, ": ", kind, "");
        client_write_between(stdout, ": ", who, "\n");
        client_write_between(stdout, "    ", what, "\n");
        client_write_between(stdout, "    fix:  ", remedy, "\n");
        client_write_between(stdout, "    next: ", next, "\n");
        client_write_between(stdout, "    see:  ", runbook, "\n\n");
        if (++run == FINDINGS_PER_KIND_MAX && of_kind > run)
            printf("... and %ju more of this kind\n\n", (uintmax_t)(of_kind - run));
        if (run == FINDINGS_PER_KIND_MAX || run == of_kind)
            total += of_kind, run = 0;
    }
    printf("%ju finding%s on %zu node%s\n", (uintmax_t)total, total == 1 ? "" : "s", nodes, nodes == 1 ? "" : "s");
    for (struct item_cursor at = items_of(older); items_next(&at, &item) && mesh_match(item, "~b", &who) == MESH_OK;)
        client_write_between(stdout, "only partly checked, because of its earlier release: ", who, "\n");
}

static int cli_doctor_run(struct invocation *in)
{
    struct client *c = in->client;
    const struct admin_request request = client_request(c, "info", client_no_args(), c->timeout_ms);
    struct survey survey = {.info.nodes = NULL};
    mesh_term findings, older;
    LOCAL_BUF(result);
    int code = view_begin(&survey.info, c);
    if (code == EXIT_DONE) {
        survey_take(&survey, &request);
        int rc = findings_build(&survey, &result);
        rc = rc ? rc : mesh_match(mesh_buf_term(&result), "%{findings: ~t, older: ~t}", &findings, &older);
        if (rc == MESH_OK && c->json)
            JSON_PRINT(stdout, "{:term, ~t}", mesh_buf_term(&result));
        else if (rc == MESH_OK)
            cli_doctor_print(findings, older, survey.info.count);
        code = rc != MESH_OK                 ? client_fail(c, mesh_strerror(rc))
               : items_of(findings).left > 0 ? EXIT_FAILED
                                             : EXIT_DONE;
    }
    survey_fini(&survey);
    return code;
}

const struct command command_doctor = {"doctor",
                                       "[FLAGS]",
                                       "Find what is wrong with a cluster",
                                       cli_doctor_description,
                                       .traits = COMMAND_CLIENT,
                                       .run = cli_doctor_run};
