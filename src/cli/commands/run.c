/* mesh run: a node in the foreground, until a signal has it hand everything over. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include <mesh.h>

#include "cli/client/reach.h"
#include "cli/commands/notify.h"
#include "cli/commands/start.h"
#include "cli/config/flags.h"
#include "cli/text/ending.h"
#include "cli/text/notes.h"
#include "http/server.h"

enum { CLI_RUN_LOOK_MS = 100, FOREVER_MS = 60000, CLI_RUN_SWEEP_MS = 1000, CLI_RUN_QUIET_S = 60, ANSWERS_MS = 2000 };

static void cli_run_help(FILE *to)
{
    fputs("\nStarts a node with the modules of shared objects and what is said here that it can do. With a name it is "
          "part\n"
          "of a cluster. When it serves it says so in one line on stdout; its log is on stderr. By SIGTERM, SIGINT\n"
          "or SIGHUP it hands its processes over to the other nodes and ends; by one that comes later, at once.\n\n"
          "  --config FILE                      YAML with settings; flags take their place (mesh check-config)\n\n",
          to);
    flags_help(to, true);
}

static int cli_run_fail(const char *what, const char *why)
{
    return start_fail(&verb_run, what, why);
}

static uint32_t cli_run_number(const struct settings *s, enum setting which)
{
    return (uint32_t)settings_number(s, which);
}

/* ---- The node ---------------------------------------------------------------------------------------------------- */

/* Waits for others; false when a signal came first. Says so, since the log of a node that nobody dials says nothing. */
static bool cli_run_await_others(mesh_node *node, uint32_t others, struct http_server *http)
{
    if (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_LOOK_MS) == MESH_ETIMEOUT)
        notes_say(MESH_LOG_INFO, verb_run.name, "serves when it is connected to %" PRIu32 " nodes (--wait-for)",
                  others);
    while (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_LOOK_MS) == MESH_ETIMEOUT) {
        if (ending_await(0))
            return false;
        if (http != NULL)
            http_sweep(http);
    }
    return true;
}

/* Waits until calls are served: a node that does not know yet whether it is alone serves none. False: a signal came. */
static bool cli_run_await_shards(mesh_node *node, struct http_server *http)
{
    while (mesh_wait_for(node, 1, CLI_RUN_LOOK_MS) == MESH_ETIMEOUT) {
        if (ending_await(0))
            return false;
        if (http != NULL)
            http_sweep(http);
    }
    return true;
}

static void cli_run_say_ready(mesh_node *node)
{
    mesh_names *capabilities = NULL, *nodes = NULL;
    if (mesh_nodes(node, false, &nodes) == MESH_OK && mesh_all_capabilities(node, &capabilities) == MESH_OK)
        printf("%s is ready; connected to %zu nodes, %zu capabilities known\n", mesh_node_name(node), nodes->count,
               capabilities->count);
    fflush(stdout);
    mesh_names_free(nodes);
    mesh_names_free(capabilities);
}

static int cli_run_listen_by_http(mesh_node *node, const struct resolved *r, struct http_server **http)
{
    const char *at = settings_text(&r->settings, SETTING_HTTP);
    const struct setting_value *hosts = &r->settings.values[SETTING_HTTP_HOSTS];
    struct http_options options = {.token = r->http_token[0] != '\0' ? r->http_token : NULL,
                                   .read_token = r->http_read_token[0] != '\0' ? r->http_read_token : NULL,
                                   .hosts = (const char *const *)hosts->list,
                                   .host_count = hosts->count,
                                   .idle_s = cli_run_number(&r->settings, SETTING_HTTP_IDLE)};
    mesh_reason reason;
    if (at == NULL || !endpoint_parse(at, strlen(at), &options.endpoint))
        return EXIT_DONE;
    return http_start(&options, node, http, &reason) == MESH_OK ? EXIT_DONE : cli_run_fail(at, reason.text);
}

/* Says now and then that clients are turned away, since they may not tell anybody. */
static void cli_run_report(const struct http_server *http, uint64_t *told, unsigned *quiet_s)
{
    const uint64_t now = http_turned_away(http);
    if (*quiet_s > 0)
        --*quiet_s;
    if (now == *told || *quiet_s > 0)
        return;
    notes_say(MESH_LOG_WARN, verb_run.name, "%" PRIu64 " connections by HTTP were turned away: too many are open",
              now - *told);
    *told = now;
    *quiet_s = CLI_RUN_QUIET_S;
}

/* The same when no connection can be accepted. */
static void cli_run_report_shortage(struct http_server *http, unsigned *quiet_s)
{
    const int error = http_take_shortage(http);
    struct rlimit files = {0};
    if (*quiet_s > 0)
        --*quiet_s;
    if (error == 0 || *quiet_s > 0)
        return;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    notes_say(MESH_LOG_ERROR, verb_run.name,
              "HTTP accepts no connections for a moment: %s; for open files the limit is %ju (ulimit -n, LimitNOFILE)",
              strerror(error), (uintmax_t)files.rlim_cur);
    *quiet_s = CLI_RUN_QUIET_S;
}

static void cli_run_await_end(struct http_server *http)
{
    uint64_t told = 0;
    unsigned quiet_s = 0, shortage_quiet_s = 0;
    while (!ending_await(http != NULL ? CLI_RUN_SWEEP_MS : FOREVER_MS))
        if (http != NULL) {
            http_sweep(http);
            cli_run_report(http, &told, &quiet_s);
            cli_run_report_shortage(http, &shortage_quiet_s);
        }
}

/* As many as may be open: the limit that a shell or a container gives is for programs of another time. */
static void cli_run_allow_files(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
}

/* Serves until a signal comes. */
static int cli_run_serve(mesh_node *node, const struct resolved *r, struct http_server **http)
{
    const struct settings *s = &r->settings;
    int code = start_modules(node, s, &verb_run);
    if (code == EXIT_DONE)
        code = start_traces(node, s, &verb_run);
    if (code == EXIT_DONE)
        code = cli_run_listen_by_http(node, r, http);
    if (code == EXIT_DONE && r->node[0] != '\0')
        code = start_join(node, r, &verb_run);
    if (code == EXIT_DONE && r->node[0] != '\0')
        reach_check(r->node);
    if (code != EXIT_DONE)
        return code;
    if (r->node[0] != '\0' && !cli_run_await_others(node, cli_run_number(s, SETTING_WAIT_FOR), *http))
        return EXIT_DONE;
    code = start_capabilities(node, s, &verb_run);
    if (code != EXIT_DONE)
        return code;
    if (r->node[0] != '\0' && !cli_run_await_shards(node, *http))
        return EXIT_DONE;
    if (*http != NULL)
        http_ready(*http);
    cli_run_say_ready(node);
    notify_systemd("READY=1");
    cli_run_await_end(*http);
    return EXIT_DONE;
}

/* Serves HTTP clients while the processes leave, then refuses new calls and waits for the pending ones. */
static void cli_run_end_http(mesh_node *node, const struct resolved *r, struct http_server *http, int code)
{
    const uint32_t drain_ms = cli_run_number(&r->settings, SETTING_DRAIN_MS);
    http_drain(http);
    if (code == EXIT_DONE && r->node[0] != '\0')
        mesh_drain(node, drain_ms);
    http_close(http);
    const size_t pending = http_await_calls(http, drain_ms);
    if (pending > 0)
        notes_say(MESH_LOG_WARN, verb_run.name, "%zu HTTP calls have no reply after %" PRIu32 " ms (--drain-ms)",
                  pending, drain_ms);
}

static int cli_run_stop(mesh_node *node, const struct resolved *r, struct http_server *http, int code)
{
    notify_systemd("STOPPING=1");
    ending_release();
    if (http != NULL)
        cli_run_end_http(node, r, http, code);
    int rc = mesh_node_stop(node);
    if (http != NULL && !http_stop(http, ANSWERS_MS) && rc == MESH_OK)
        rc = MESH_ESTUCK;
    return rc == MESH_OK ? code : cli_run_fail("the node does not stop", mesh_strerror(rc));
}

static int cli_run_node(const struct resolved *r)
{
    struct http_server *http = NULL;
    mesh_node *node;
    mesh_store *store;
    cli_run_allow_files();
    ending_hold();
    signal(SIGPIPE, SIG_IGN); /* stdout may be a pipe whose reader has gone */
    int code = start_store(r, &verb_run, &store);
    if (code != EXIT_DONE)
        return code;
    const mesh_node_options options = start_options(r, store);
    int rc = mesh_node_start(&options, &node);
    if (rc != MESH_OK)
        return start_close_store(store, &verb_run, cli_run_fail("the node does not start", mesh_strerror(rc)));
    code = cli_run_serve(node, r, &http);
    return start_close_store(store, &verb_run, cli_run_stop(node, r, http, code));
}

static int cli_run(struct args *args)
{
    return start_verb(args, &verb_run, cli_run_node);
}

const struct verb verb_run = {"run", "[FLAGS]", "Run a node until SIGTERM or SIGINT", cli_run_help, cli_run};
