/* mesh capabilities: lists the capabilities registered in a cluster. */
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "cli/client/reports.h"
#include "cli/commands/invocation.h"

enum { CLI_CAPABILITIES_COMPARE_MS = 1000 }; /* the wait for the other nodes, which the listing does not need */

static const char cli_capabilities_description[] =
    "Prints one row per capability, as seen by the queried node. STATE is \"ok\", \"leaving\" (all nodes are\n"
    "giving it up), \"views differ\" (a C or Elixir node lists other nodes for it, which ends by itself once all\n"
    "are connected) or \"nodes disagree\" (nodes with a different strategy, shard count or store are excluded, as\n"
    "are Elixir nodes if it has durable processes; the logs say what to change).\n";

/* Returns whether a node's list has the capability with the same view. Releases before 0.4 report only the number of
 * its nodes. */
static bool cli_capabilities_agrees(mesh_term list, mesh_bytes name, mesh_term capability)
{
    struct item_cursor at = items_of(list);
    uint64_t nodes[2], views[2];
    mesh_bytes other_name;
    for (mesh_term other; items_next(&at, &other);) {
        if (mesh_match(other, "%{name: ~b, nodes: ~u}", &other_name, &nodes[0]) != MESH_OK ||
            !bytes_equal(other_name, name))
            continue;
        if (mesh_match(other, "%{differs: true}") == MESH_OK)
            return false;
        if (mesh_match(other, "%{view: ~u}", &views[0]) == MESH_OK &&
            mesh_match(capability, "%{view: ~u}", &views[1]) == MESH_OK)
            return views[0] == views[1];
        return mesh_match(capability, "%{nodes: ~u}", &nodes[1]) == MESH_OK && nodes[0] == nodes[1];
    }
    return false;
}

/* Copies the queried node's list, with `differs` set by the lists of all C nodes that have answered. */
static int cli_capabilities_compare(mesh_term list, const struct view *view, mesh_buf *out)
{
    struct item_cursor at = items_of(list);
    struct item_list rows;
    items_init(&rows);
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
    struct columns *t = cli_capabilities_compare(mesh_buf_term(&own), &in->view, &compared) == MESH_OK
                            ? table_capabilities(mesh_buf_term(&compared))
                            : NULL;
    if (t == NULL)
        return client_bad_reply(c, "capabilities");
    client_print(c, t);
    return EXIT_DONE;
}

const struct command command_capabilities = {"capabilities",
                                             "[FLAGS]",
                                             "List the capabilities of a cluster",
                                             cli_capabilities_description,
                                             .traits = COMMAND_CLIENT | COMMAND_VIEWS_CLUSTER,
                                             .run = cli_capabilities_run};
