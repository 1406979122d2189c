/* mesh drain: makes a node hand over all its shards, and shows the progress. */
#include <inttypes.h>
#include <stdio.h>

#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "base/util/os/os_clock.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/terminal.h"

enum { CLI_DRAIN_POLL_MS = 250, DRAIN_MS = 60000 };

static const char cli_drain_description[] =
    "NODE hands its shards and their process state over to other nodes while calls continue. It then accepts no\n"
    "new shards and can be stopped safely. A terminal shows a progress bar. If the drain takes longer than\n"
    "--timeout-ms (default for this command: 60000), the exit code is 1 and the drain continues.\n";

struct cli_drain {
    bool force, undo;
    uint32_t timeout_ms;
};

static const struct flag cli_drain_flags[] = {
    {"force", NULL, "drain even if no other node has one of its capabilities; that capability's state is lost",
     FLAG_FIELD(struct cli_drain, force)},
    {"undo", NULL, "let a drained node accept shards again", FLAG_FIELD(struct cli_drain, undo)},
    {0}};

/* State of the task that waits for the drain RPC on the hidden node. */
struct cli_drain_state {
    struct client *client;
    uint32_t timeout_ms;
    mesh_term args;
    mesh_reason reason;
    bool done;
};

static int cli_drain_wait_for_end(mesh_node *node, void *arg)
{
    struct cli_drain_state *d = arg;
    (void)node;
    LOCAL_BUF(value);
    d->done = client_try_call(d->client, d->client->target, "drain", d->args, d->timeout_ms + 1000, &value, &d->reason);
    return MESH_OK;
}

/* Returns the number of shards left on the target, or `before` if the query fails. */
static uint64_t cli_drain_remaining(struct client *c, uint64_t before)
{
    uint64_t held, leaving;
    LOCAL_BUF(value);
    if (client_try_call(c, c->target, "progress", client_no_args(), c->timeout_ms, &value, NULL) &&
        mesh_match(mesh_buf_term(&value), "%{held: ~u, leaving: ~u}", &held, &leaving) == MESH_OK)
        before = held + leaving;
    return before;
}

/* Shows a progress bar until the task finishes. */
static void cli_drain_watch(struct client *c, mesh_task *task, uint64_t total)
{
    struct progress bar;
    uint64_t left = total;
    progress_init(&bar, stderr);
    while (mesh_await(task, CLI_DRAIN_POLL_MS, NULL) == MESH_ETIMEOUT) {
        left = cli_drain_remaining(c, left);
        progress_show(&bar, total > left ? total - left : 0, total, "%" PRIu64 " of %" PRIu64 " shards left", left,
                      total);
    }
    progress_clear(&bar);
}

static int cli_drain_undo(struct client *c)
{
    LOCAL_BUF(value);
    LOCAL_BUF(before);
    int code = client_call(c, c->target, "progress", client_no_args(), &before);
    if (code == EXIT_DONE && mesh_match(mesh_buf_term(&before), "%{draining: false, drained: false}") == MESH_OK)
        (void)client_fail(c, "the node was not drained");
    code = code == EXIT_DONE ? client_call(c, c->target, "undrain", client_no_args(), &value) : code;
    if (code == EXIT_DONE && c->json)
        puts("{}");
    else if (code == EXIT_DONE)
        printf("%s accepts shards again\n", c->target);
    return code;
}

static int cli_drain_node(struct client *c, uint32_t timeout_ms, bool force)
{
    mesh_task *task;
    struct cli_drain_state d = {.client = c, .timeout_ms = timeout_ms};
    LOCAL_BUF(args);
    const uint64_t begin_ms = os_now_ms(), total = cli_drain_remaining(c, 0);
    d.args = force ? CLIENT_ARGS(&args, "[~u, :force]", timeout_ms) : CLIENT_ARGS(&args, "[~u]", timeout_ms);
    const int rc = mesh_spawn(c->node, cli_drain_wait_for_end, &d, &task);
    if (rc != MESH_OK)
        return client_fail(c, mesh_strerror(rc));
    cli_drain_watch(c, task, total);
    if (!d.done)
        return client_fail(c, d.reason.text);
    const uint64_t ms = os_now_ms() - begin_ms;
    if (c->json)
        JSON_PRINT(stdout, "%{node: ~s, shards: ~u, ms: ~u}", c->target, total, ms);
    else
        printf("%s has handed over %" PRIu64 " shards in %" PRIu64 " ms\n", c->target, total, ms);
    return EXIT_DONE;
}

static int cli_drain_check(struct invocation *in)
{
    struct client *c = in->client;
    struct cli_drain *o = in->options;
    o->timeout_ms = c->timeout_ms;
    c->timeout_ms = CLIENT_TIMEOUT_MS; /* --timeout-ms applies only to the drain itself */
    if (o->force && o->undo)
        return command_usage_error(&command_drain, "expected --force or --undo, not both");
    if (c->node_name != NULL)
        return command_usage_error(&command_drain, "give the node as NODE, not with --node");
    return EXIT_DONE;
}

static int cli_drain_run(struct invocation *in)
{
    const struct cli_drain *o = in->options;
    client_announce(in->client);
    return o->undo ? cli_drain_undo(in->client) : cli_drain_node(in->client, o->timeout_ms, o->force);
}

const struct command command_drain = {"drain",
                                      "NODE [FLAGS]",
                                      "Move all shards off a node",
                                      cli_drain_description,
                                      .traits = COMMAND_CLIENT,
                                      .words = {.min = 1, .max = 1, .is_node = true, .missing = "a node name"},
                                      .timeout_ms = DRAIN_MS,
                                      .flags = cli_drain_flags,
                                      .options_size = sizeof(struct cli_drain),
                                      .check = cli_drain_check,
                                      .run = cli_drain_run};
