/* mesh stats: prints the counters and latencies of every node. */

#include "base/term/local_buf.h"
#include "cli/client/reports.h"
#include "cli/commands/invocation.h"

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
