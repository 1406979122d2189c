/* mesh drain: has a node hand everything over, and shows how far it is. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/client/ask.h"
#include "cli/text/terminal.h"
#include "cli/text/words.h"

enum { CLI_DRAIN_LOOK_MS = 250, DRAIN_MS = 60000 };

static void cli_drain_help(FILE *to)
{
    fputs(
        "\nNODE hands every shard, and what its processes leave, over to other nodes; calls go on meanwhile. It takes\n"
        "no shard any more, and can be stopped without anybody noticing. On a terminal a bar shows how far it is. The\n"
        "exit code is 1 if it is not done after --timeout-ms (default here: 60000): it goes on nevertheless.\n"
        "\n"
        "  --force   also if no other node has one of its capabilities: what the processes of that hold is lost\n"
        "  --undo    has a node that was drained take shards again\n",
        to);
    ask_help(to);
}

/* The wait for its end, in a task of our own node. */
struct cli_drain_state {
    struct ask *ask;
    uint32_t timeout_ms;
    mesh_term args;
    mesh_buf value;
    mesh_reason reason;
    bool done;
};

static int cli_drain_wait_for_end(mesh_node *node, void *arg)
{
    struct cli_drain_state *d = arg;
    (void)node;
    d->done = ask_try(d->ask, d->ask->target, "drain", d->args, d->timeout_ms + 1000, &d->value, &d->reason);
    return MESH_OK;
}

/* What is still there; before: what it was told last. */
static uint64_t cli_drain_left_of(struct ask *a, uint64_t before)
{
    mesh_buf value;
    mesh_reason reason;
    uint64_t held, leaving;
    mesh_buf_init(&value);
    if (ask_try(a, a->target, "progress", ask_nothing(), a->timeout_ms, &value, &reason) &&
        mesh_match(mesh_buf_term(&value), "%{held: ~u, leaving: ~u}", &held, &leaving) == MESH_OK)
        before = held + leaving;
    mesh_buf_fini(&value);
    return before;
}

static uint64_t cli_drain_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Shows how much is left until the task has ended. */
static void cli_drain_watch(struct ask *a, mesh_task *task, uint64_t total)
{
    struct progress bar;
    uint64_t left = total;
    progress_init(&bar, stderr);
    while (mesh_await(task, CLI_DRAIN_LOOK_MS, NULL) == MESH_ETIMEOUT) {
        left = cli_drain_left_of(a, left);
        progress_show(&bar, total > left ? total - left : 0, total, "%" PRIu64 " of %" PRIu64 " shards left", left,
                      total);
    }
    progress_clear(&bar);
}

static void cli_drain_say_done(const struct ask *a, uint64_t shards, uint64_t ms)
{
    if (!a->json) {
        printf("%s has handed over %" PRIu64 " shards in %" PRIu64 " ms\n", a->target, shards, ms);
        return;
    }
    fputs("{\"node\": ", stdout);
    columns_json_string(stdout, mesh_str(a->target));
    printf(", \"shards\": %" PRIu64 ", \"ms\": %" PRIu64 "}\n", shards, ms);
}

static int cli_drain_undo(struct ask *a)
{
    mesh_buf value;
    int code = ask_call(a, "undrain", ask_nothing(), a->timeout_ms, &value);
    if (code == EXIT_DONE && a->json)
        puts("{}");
    else if (code == EXIT_DONE)
        printf("%s takes shards again\n", a->target);
    mesh_buf_fini(&value);
    return code;
}

static int cli_drain_node(struct ask *a, uint32_t timeout_ms, bool force)
{
    mesh_buf args;
    mesh_task *task;
    struct cli_drain_state d = {.ask = a, .timeout_ms = timeout_ms};
    mesh_buf_init(&args);
    mesh_buf_init(&d.value);
    const uint64_t begin_ms = cli_drain_now_ms(), total = cli_drain_left_of(a, 0);
    int rc = force ? mesh_build(&args, "[~u, :force]", timeout_ms) : mesh_build(&args, "[~u]", timeout_ms);
    d.args = mesh_buf_term(&args);
    if (rc == MESH_OK)
        rc = mesh_spawn(a->node, cli_drain_wait_for_end, &d, &task);
    if (rc == MESH_OK)
        cli_drain_watch(a, task, total);
    mesh_buf_fini(&d.value);
    mesh_buf_fini(&args);
    if (rc != MESH_OK)
        return ask_fail(a, mesh_strerror(rc));
    if (!d.done)
        return ask_fail(a, d.reason.text);
    cli_drain_say_done(a, total, cli_drain_now_ms() - begin_ms);
    return EXIT_DONE;
}

/* The name of the node, and which way it is to go. */
static int cli_drain_take(struct ask *a, struct args *args, const char **node, bool *force, bool *undo)
{
    static const char *const flags[] = {"force", "undo", ASK_FLAGS, NULL};
    struct arg arg;
    int code = EXIT_DONE;
    char quote[QUOTE_SIZE];
    while (code == EXIT_DONE && args_next(args, &arg)) {
        if (strcmp(arg.word, "--force") == 0)
            *force = true;
        else if (strcmp(arg.word, "--undo") == 0)
            *undo = true;
        else if (arg.flag[0] == '\0' && *node != NULL)
            return verb_misuse(&verb_drain, "%s is one word too many",
                               words_quote(arg.word, strlen(arg.word), quote, sizeof quote));
        else if (arg.flag[0] == '\0')
            *node = arg.word;
        else if (!ask_take(a, args, &arg, &code))
            return verb_unknown_flag(&verb_drain, &arg, flags, false);
    }
    if (code == EXIT_DONE && *node == NULL)
        return verb_misuse(&verb_drain, "expected the name of a node");
    if (code == EXIT_DONE && *force && *undo)
        return verb_misuse(&verb_drain, "expected --force or --undo, not both");
    return code;
}

static int cli_drain_run(struct args *args)
{
    const char *node = NULL;
    bool force = false, undo = false;
    mesh_reason reason;
    struct ask a;
    ask_init(&a, &verb_drain);
    a.timeout_ms = DRAIN_MS;
    int code = cli_drain_take(&a, args, &node, &force, &undo);
    if (code == EXIT_DONE && a.targeted)
        code = verb_misuse(&verb_drain, "expected NODE alone, without --node");
    if (code == EXIT_DONE && !ask_target(&a, node, &reason))
        code = verb_misuse(&verb_drain, "%s", reason.text);
    const uint32_t timeout_ms = a.timeout_ms;
    a.timeout_ms = ASK_TIMEOUT_MS; /* for everything else */
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = undo ? cli_drain_undo(&a) : cli_drain_node(&a, timeout_ms, force);
    return ask_end(&a, code);
}

const struct verb verb_drain = {"drain", "NODE [FLAGS]", "Have a node hand everything over to others", cli_drain_help,
                                cli_drain_run};
