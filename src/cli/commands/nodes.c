/* mesh nodes: lists the nodes of a cluster and their states. */
#include "base/term/local_buf.h"
#include "cli/client/reports.h"
#include "cli/commands/invocation.h"

static const char cli_nodes_description[] =
    "Queries the selected node and each of its peers, and prints one row per node. BEAM nodes are shown as\n"
    "\"connected\", with the capabilities that they have registered in Elixir Mesh. If a node does not respond,\n"
    "it is shown as \"no answer\" and the exit code is 1. The state of any other is \"up\" or that of /health,\n"
    "such as store_unreachable; mesh doctor has the details.\n"
    "The version is the node's release of Mesh, also for 0.2 and 0.3, which call themselves 0.1.0.\n"
    "While nodes run with --allow-plain or --old-cookie, the columns plain and old_cookie list the peers whose\n"
    "links have no TLS, or were made with the old cookie.\n";

/* BEAM nodes are not queried, so the selected node reports their capabilities. Returns an exit code. */
static int cli_nodes_query_capabilities(const struct view *view, struct client *c, mesh_buf *capabilities)
{
    for (size_t i = 0; i < view->count; i++)
        if (view->nodes[i].beam)
            return client_call(c, c->target, "capabilities", client_no_args(), capabilities);
    return EXIT_DONE;
}

static struct columns *cli_nodes_table(const struct view *info, struct client *c, mesh_term capabilities)
{
    struct view probe, health;
    view_copy_nodes(&health, info);
    view_query(&health, c, "health", client_no_args());
    view_copy_nodes(&probe, info);
    for (size_t i = 0; i < probe.count; i++)
        probe.nodes[i].silent = !table_release_is_ambiguous(&info->nodes[i]);
    view_query(&probe, c, "crashing", client_no_args());
    struct columns *t = table_nodes(info, &health, &probe, capabilities);
    view_fini(&probe);
    view_fini(&health);
    return t;
}

static int cli_nodes_run(struct invocation *in)
{
    struct client *c = in->client;
    LOCAL_BUF(capabilities);
    if (cli_nodes_query_capabilities(&in->view, c, &capabilities) != EXIT_DONE)
        return EXIT_FAILED;
    view_query(&in->view, c, "info", client_no_args());
    struct columns *t = cli_nodes_table(&in->view, c, mesh_buf_term(&capabilities));
    if (t == NULL)
        return client_bad_reply(c, "info");
    client_print(c, t);
    return view_report_failures(&in->view, c);
}

const struct command command_nodes = {"nodes",
                                      "[FLAGS]",
                                      "List the nodes of a cluster",
                                      cli_nodes_description,
                                      .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                      .run = cli_nodes_run};
