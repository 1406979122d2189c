/* mesh ring: shows how a capability's shards are distributed, and how many would move if a node left. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "cli/client/reports.h"
#include "cli/commands/invocation.h"

/* Larger clusters omit the "moved" column, because the target computes one ring per node for it. */
enum { MOVED_NODES_MAX = 64 };

static const char cli_ring_description[] =
    "Prints one row per node that has CAPABILITY: its weight, its number of shards and, for up to 64 nodes,\n"
    "how many shards would move if it left. With NODE, prints the shards that each other node would gain if\n"
    "NODE left.\n";

/* Returns the number of shards that would move if `node` left, or -1 if unknown, as for the only node. */
static int64_t cli_ring_moved_without(struct client *c, const char *capability, mesh_bytes node)
{
    mesh_reason reason;
    int64_t moved = -1;
    LOCAL_BUF(args);
    LOCAL_BUF(value);
    if (client_try_call(c, c->target, "leave", CLIENT_ARGS(&args, "[~s, ~b]", capability, node), c->timeout_ms, &value,
                        &reason))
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

/* A node without a host gets the target's. */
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
    struct columns *t = table_leave(mesh_buf_term(&reply));
    if (t == NULL)
        return client_bad_reply(c, "leave");
    client_print(c, t);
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
    struct columns *t = cli_ring_with_moved(c, in->words[0], mesh_buf_term(&reply));
    if (t == NULL)
        return client_bad_reply(c, "ring");
    client_print(c, t);
    return EXIT_DONE;
}

const struct command command_ring = {"ring",
                                     "CAPABILITY [NODE] [FLAGS]",
                                     "Show the shard distribution and the effect of removing a node",
                                     cli_ring_description,
                                     .traits = COMMAND_CLIENT,
                                     .words = {.min = 1, .max = 2, .of_process = 1},
                                     .run = cli_ring_run};
