/* mesh ps: lists the waiting or the busiest processes on all nodes. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/client/busy.h"
#include "cli/client/reports.h"
#include "cli/commands/invocation.h"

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
    if (t == NULL)
        return client_bad_reply(c, function);
    client_print(c, t);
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
