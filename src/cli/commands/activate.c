/* mesh activate: starts every saved process of a durable module once, so that its `restore` can set a tag.
 *
 * A few threads take ids from a listing, one page of which is in memory, and ask the node of each to activate it. Each
 * start has a time of its own, so a delay is not followed by a burst. */
#include <inttypes.h>
#include <time.h>

#include "base/json/print.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/os/os_clock.h"
#include "cli/client/stores.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"

enum {
    CLI_ACTIVATE_RATE = 200,
    CLI_ACTIVATE_RATE_MAX = 1000000,
    CLI_ACTIVATE_THREADS = 32,
    CLI_ACTIVATE_FAILURES_MAX = 100, /* the most failures in a row */
    CLI_ACTIVATE_PROGRESS_S = 2,
};

#define CLI_ACTIVATE_NS_PER_S UINT64_C(1000000000)

static const char cli_activate_description[] =
    "Starts each process of a durable module that has saved state, saves what its restore has changed, such\n"
    "as a tag that earlier versions did not set, and passivates it again. Running processes stay. No handler\n"
    "and no init runs, and it is safe to repeat.\n\n"
    "Progress and each id that fails go to standard error. After a failure the exit code is 1. It gives up\n"
    "after 100 failures in a row.\n";

struct cli_activate {
    struct client *client;
    const char *capability, *module;
    const char *node; /* the node whose store is being listed */
    const char *after;
    uint32_t rate;

    pthread_mutex_t lock; /* guards the fields below, and the output */
    mesh_buf page;
    struct item_cursor at; /* the next id in the page */
    mesh_bytes last;       /* the id that was taken last, within `page`; at first the value of --after, or empty */
    bool has_ended;
    int code;
    uint64_t next_ns, reported_ns;
    uint64_t activated, running, failed, failed_in_a_row;
};

static const struct flag cli_activate_flags[] = {
    {"rate", "N", "start at most N processes a second", FLAG_FIELD(struct cli_activate, rate),
     .max = CLI_ACTIVATE_RATE_MAX, .fallback = CLI_ACTIVATE_RATE},
    {"after", "ID", "skip the ids up to this one, to resume a run", FLAG_FIELD(struct cli_activate, after)},
    {0}};

/* Fetches the page that follows a->last. The lock is held. */
static int cli_activate_fetch(struct cli_activate *a)
{
    mesh_term ids;
    LOCAL_BUF(buf);
    const mesh_term args = a->last.len > 0 ? CLIENT_ARGS(&buf, "[~s, ~s, ~b]", a->capability, a->module, a->last)
                                           : CLIENT_ARGS(&buf, "[~s, ~s, nil]", a->capability, a->module);
    mesh_buf_fini(&a->page);
    if (client_call(a->client, a->node, "saved", args, &a->page) != EXIT_DONE)
        return EXIT_FAILED;
    if (mesh_match(mesh_buf_term(&a->page), "{:ok, %{ids: ~t}}", &ids) != MESH_OK)
        return client_bad_reply(a->client, "saved");
    a->at = items_of(ids);
    return a->at.rc == MESH_OK ? EXIT_DONE : client_bad_reply(a->client, "saved");
}

/* Takes the next id. Writes the arguments of its request to `args`, and the time at which it may start to *at_ns.
 * Returns false if no id is left. */
static bool cli_activate_take(struct cli_activate *a, mesh_buf *args, uint64_t *at_ns)
{
    mesh_term item;
    pthread_mutex_lock(&a->lock);
    if (!a->has_ended && a->at.left == 0)
        a->code = cli_activate_fetch(a);
    a->has_ended = a->has_ended || a->code != EXIT_DONE || a->at.left == 0;
    if (!a->has_ended && (!items_next(&a->at, &item) || mesh_match(item, "~b", &a->last) != MESH_OK ||
                          mesh_build(args, "[~s, ~s, ~b, ~u]", a->capability, a->module, a->last,
                                     client_work_ms(a->client)) != MESH_OK)) {
        a->code = client_bad_reply(a->client, "saved");
        a->has_ended = true;
    }
    const uint64_t now_ns = os_now_ns();
    *at_ns = a->next_ns > now_ns ? a->next_ns : now_ns;
    a->next_ns = *at_ns + CLI_ACTIVATE_NS_PER_S / a->rate;
    const bool taken = !a->has_ended;
    pthread_mutex_unlock(&a->lock);
    return taken;
}

static void cli_activate_report_failure(struct cli_activate *a, mesh_bytes id, const char *why)
{
    client_write_between(stderr, "mesh activate: ", id, "");
    client_write_between(stderr, ": ", mesh_str(why), "\n");
    a->failed++;
    if (++a->failed_in_a_row == CLI_ACTIVATE_FAILURES_MAX) {
        a->code = client_fail(a->client, "giving up after 100 failures in a row");
        a->has_ended = true;
    }
}

/* Records the outcome of one activation. `why` is the reason for a failure, or NULL after success. */
static void cli_activate_record(struct cli_activate *a, mesh_term args, mesh_term reply, const char *why)
{
    mesh_bytes id = {"", 0};
    (void)mesh_match(args, "[_, _, ~b, _]", &id);
    pthread_mutex_lock(&a->lock);
    if (why != NULL) {
        cli_activate_report_failure(a, id, why);
    } else {
        a->activated++;
        a->running += mesh_match(reply, "{:ok, %{runs: true}}") == MESH_OK;
        a->failed_in_a_row = 0;
    }
    if (os_now_ns() - a->reported_ns >= CLI_ACTIVATE_PROGRESS_S * CLI_ACTIVATE_NS_PER_S) {
        a->reported_ns = os_now_ns();
        fprintf(stderr, "mesh activate: %" PRIu64 " activated, %" PRIu64 " failed", a->activated, a->failed);
        client_write_between(stderr, ", at ", id, "\n");
    }
    pthread_mutex_unlock(&a->lock);
}

static void *cli_activate_work(void *arg)
{
    struct cli_activate *a = arg;
    LOCAL_BUF(args);
    LOCAL_BUF(reply);
    for (uint64_t at_ns; cli_activate_take(a, &args, &at_ns);) {
        mesh_reason why;
        const struct timespec at = os_timespec(at_ns);
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL);
        const bool done = client_try_holder(a->client, a->node, "activate", mesh_buf_term(&args), &reply, &why);
        cli_activate_record(a, mesh_buf_term(&args), mesh_buf_term(&reply), done ? NULL : why.text);
    }
    return NULL;
}

/* Activates the ids in one node's store. The calling thread works too, so it is no error if further threads cannot
 * start. */
static int cli_activate_store(struct cli_activate *a, const char *node)
{
    pthread_t threads[CLI_ACTIVATE_THREADS - 1];
    size_t started = 0;
    a->last = mesh_str(a->after);
    a->node = node;
    a->has_ended = false;
    while (started < ARRAY_LENGTH(threads) && pthread_create(&threads[started], NULL, cli_activate_work, a) == 0)
        started++;
    cli_activate_work(a);
    while (started > 0)
        pthread_join(threads[--started], NULL);
    return a->code;
}

static int cli_activate_module(struct cli_activate *a)
{
    struct client *c = a->client;
    struct stores stores;
    bool has_module = false;
    int code = stores_find(&stores, c, a->capability, a->module);
    code = code == EXIT_DONE ? stores_report(&stores, c) : code;
    a->reported_ns = os_now_ns();
    for (size_t i = 0; i < stores.count && code == EXIT_DONE; i++) {
        has_module = has_module || stores.all[i].has_module;
        code = stores.all[i].has_module ? cli_activate_store(a, stores.all[i].node) : code;
    }
    stores_fini(&stores);
    if (has_module && c->json)
        JSON_PRINT(stdout, "%{activated: ~u, running: ~u, failed: ~u}", a->activated, a->running, a->failed);
    else if (has_module)
        printf("processes activated: %" PRIu64 "; left running: %" PRIu64 "; failed: %" PRIu64 "\n", a->activated,
               a->running, a->failed);
    else if (code == EXIT_DONE)
        code = client_fail(c, "no node has this capability and module, with a store");
    return code == EXIT_DONE && a->failed > 0 ? EXIT_FAILED : code;
}

static int cli_activate_check(struct invocation *in)
{
    const struct cli_activate *a = in->options;
    return client_check_process(in->client, NULL, NULL, a->after);
}

static int cli_activate_run(struct invocation *in)
{
    struct cli_activate *a = in->options;
    a->client = in->client;
    a->capability = in->words[0];
    a->module = in->words[1];
    pthread_mutex_init(&a->lock, NULL);
    mesh_buf_init(&a->page);
    const int code = cli_activate_module(a);
    mesh_buf_fini(&a->page);
    pthread_mutex_destroy(&a->lock);
    return code;
}

const struct command command_activate = {"activate",
                                         "CAPABILITY MODULE [FLAGS]",
                                         "Start each saved process of a module once",
                                         cli_activate_description,
                                         .traits = COMMAND_CLIENT,
                                         .words = {.min = 2, .max = 2, .of_process = 2},
                                         .flags = cli_activate_flags,
                                         .options_size = sizeof(struct cli_activate),
                                         .check = cli_activate_check,
                                         .run = cli_activate_run};
