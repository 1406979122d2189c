/* mesh run: runs a node in the foreground until a signal starts a graceful shutdown. */
#include <inttypes.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include <mesh.h>

#include "cli/commands/start.h"
#include "cli/config/flags.h"
#include "cli/text/notice.h"
#include "cli/text/shutdown.h"
#include "cli/text/terminal.h"
#include "http/server.h"

enum {
    CLI_RUN_POLL_MS = 100,
    FOREVER_MS = 60000,
    CLI_RUN_SWEEP_MS = 1000,
    CLI_RUN_QUIET_S = 60,
    CLI_RUN_HTTP_STOP_MS = 2000,
    CLI_RUN_HTTP_FLUSH_MS = 1000
};

static void cli_run_help(FILE *to)
{
    fputs("\nStarts a node with the given modules and capabilities. A node with a name can join a cluster. It prints\n"
          "one line to stdout when it is ready, and logs to stderr. On SIGTERM, SIGINT or SIGHUP it hands its\n"
          "processes over to the other nodes and exits; a later second signal terminates it immediately.\n\n"
          "  --config FILE                      YAML configuration file; flags override it (see mesh check-config)\n\n",
          to);
    flags_help(to, true);
}

static int cli_run_fail(const char *what, const char *why)
{
    return start_fail(&command_run, what, why);
}

/* Reloads the tokens of a setting, which may be NULL, and reports a change. */
static void cli_run_refresh_tokens(struct tokens *tokens, enum setting which)
{
    const char *flag = setting_defs[which].flag;
    struct timespec now;
    mesh_reason reason;
    if (tokens == NULL)
        return;
    clock_gettime(CLOCK_MONOTONIC, &now);
    const uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    const enum tokens_change change = tokens_refresh(tokens, now_ms, &reason);
    if (change == TOKENS_RELOADED)
        notice_print(MESH_LOG_INFO, command_run.name, "--%s: reloaded; tokens in use: %zu", flag, tokens_count(tokens));
    else if (change == TOKENS_KEPT)
        notice_print(MESH_LOG_ERROR, command_run.name, "--%s: keeping the previous tokens: %s", flag, reason.text);
}

/* The periodic work for the HTTP server, which may be NULL. */
static void cli_run_sweep(const struct resolved *r, struct http_server *http)
{
    if (http == NULL)
        return;
    http_sweep(http);
    cli_run_refresh_tokens(r->http_tokens, SETTING_HTTP_TOKEN_FILE);
    cli_run_refresh_tokens(r->http_read_tokens, SETTING_HTTP_READ_TOKEN_FILE);
}

/* Waits for the peers of --wait-for, with a notice because the log stays silent meanwhile. Returns false on a signal.
 */
static bool cli_run_await_peers(mesh_node *node, const struct resolved *r, struct http_server *http)
{
    const uint32_t others = settings_u32(&r->settings, SETTING_WAIT_FOR);
    if (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT)
        notice_print(MESH_LOG_INFO, command_run.name, "waiting for a connection to %" PRIu32 " nodes (--wait-for)",
                     others);
    while (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT) {
        if (shutdown_await(0))
            return false;
        cli_run_sweep(r, http);
    }
    return true;
}

/* Waits until the node serves calls, which requires knowing whether it has peers. Returns false on a signal. */
static bool cli_run_await_shards(mesh_node *node, const struct resolved *r, struct http_server *http)
{
    while (mesh_wait_for(node, 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT) {
        if (shutdown_await(0))
            return false;
        cli_run_sweep(r, http);
    }
    return true;
}

/* An address is local if a socket can be bound to it. */
static bool cli_run_is_local_address(const struct addrinfo *a)
{
    const int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool local = fd >= 0 && bind(fd, a->ai_addr, a->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    return local;
}

static void *cli_run_resolve_host(void *arg)
{
    char *node = arg;
    const char *host = strchr(node, '@') + 1;
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    struct addrinfo *all = NULL;
    const int rc = getaddrinfo(host, NULL, &hints, &all);
    bool local = false;
    for (const struct addrinfo *a = all; a != NULL && !local; a = a->ai_next)
        local = cli_run_is_local_address(a);
    if (rc != 0)
        notice_print(MESH_LOG_WARN, "run",
                     "nodes on other machines cannot reach %s: its host name does not resolve (%s)", node,
                     gai_strerror(rc));
    else if (!local)
        notice_print(MESH_LOG_WARN, "run",
                     "other nodes may be unable to reach %s: its host is not an address of this machine", node);
    if (all != NULL)
        freeaddrinfo(all);
    free(node);
    return NULL;
}

/* Warns if the host in the node's name does not resolve to this machine. That can be intended, as with port forwarding.
 * Runs on a separate thread, because DNS can take seconds. */
static void cli_run_check_host(const char *node)
{
    pthread_t thread;
    char *copy = strchr(node, '@') != NULL ? strdup(node) : NULL;
    if (copy == NULL || pthread_create(&thread, NULL, cli_run_resolve_host, copy) != 0)
        free(copy);
    else
        pthread_detach(thread);
}

/* Sends a state such as "READY=1" to systemd (sd_notify(3)). Does nothing without NOTIFY_SOCKET. */
static void cli_run_notify_systemd(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const size_t len = path != NULL ? strlen(path) : 0;
    if (len < 2 || len >= sizeof to.sun_path || (path[0] != '/' && path[0] != '@'))
        return;
    memcpy(to.sun_path, path, len);
    if (path[0] == '@')
        to.sun_path[0] = '\0'; /* abstract socket */
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    /* Best effort. */
    (void)!sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&to,
                  (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len));
    close(fd);
}

static void cli_run_print_ready(mesh_node *node)
{
    mesh_names *capabilities = NULL, *nodes = NULL;
    if (mesh_nodes(node, false, &nodes) == MESH_OK && mesh_all_capabilities(node, &capabilities) == MESH_OK)
        printf("%s is ready; connected to %zu nodes, %zu capabilities known\n", mesh_node_name(node), nodes->count,
               capabilities->count);
    fflush(stdout);
    mesh_names_free(nodes);
    mesh_names_free(capabilities);
}

static int cli_run_start_http(mesh_node *node, const struct resolved *r, struct http_server **http)
{
    const char *at = settings_text(&r->settings, SETTING_HTTP);
    const struct setting_value *hosts = &r->settings.values[SETTING_HTTP_HOSTS];
    struct http_options options = {.tokens = r->http_tokens,
                                   .read_tokens = r->http_read_tokens,
                                   .hosts = (const char *const *)hosts->list,
                                   .host_count = hosts->count,
                                   .no_dashboard = settings_u32(&r->settings, SETTING_HTTP_NO_DASHBOARD) != 0,
                                   .idle_s = settings_u32(&r->settings, SETTING_HTTP_IDLE)};
    mesh_reason reason;
    if (at == NULL || !endpoint_parse(at, strlen(at), &options.endpoint))
        return EXIT_DONE;
    return http_start(&options, node, http, &reason) == MESH_OK ? EXIT_DONE : cli_run_fail(at, reason.text);
}

/* Periodically reports rejected HTTP connections, which the operator might not notice otherwise. */
static void cli_run_report_rejected(const struct http_server *http, uint64_t *reported, unsigned *quiet_s)
{
    const uint64_t now = http_rejected_connections(http);
    if (*quiet_s > 0)
        --*quiet_s;
    if (now == *reported || *quiet_s > 0)
        return;
    notice_print(MESH_LOG_WARN, command_run.name,
                 "%" PRIu64 " HTTP connections were rejected: too many open connections", now - *reported);
    *reported = now;
    *quiet_s = CLI_RUN_QUIET_S;
}

/* Periodically reports that accept() is failing for lack of resources. */
static void cli_run_report_shortage(struct http_server *http, unsigned *quiet_s)
{
    const int error = http_take_shortage(http);
    struct rlimit files = {0};
    if (*quiet_s > 0)
        --*quiet_s;
    if (error == 0 || *quiet_s > 0)
        return;
    (void)getrlimit(RLIMIT_NOFILE, &files);
    notice_print(
        MESH_LOG_ERROR, command_run.name,
        "temporarily unable to accept HTTP connections: %s; the limit on open files is %ju (ulimit -n, LimitNOFILE)",
        strerror(error), (uintmax_t)files.rlim_cur);
    *quiet_s = CLI_RUN_QUIET_S;
}

static void cli_run_await_end(const struct resolved *r, struct http_server *http)
{
    uint64_t reported = 0;
    unsigned quiet_s = 0, shortage_quiet_s = 0;
    while (!shutdown_await(http != NULL ? CLI_RUN_SWEEP_MS : FOREVER_MS))
        if (http != NULL) {
            cli_run_sweep(r, http);
            cli_run_report_rejected(http, &reported, &quiet_s);
            cli_run_report_shortage(http, &shortage_quiet_s);
        }
}

/* Raises the soft limit on open files to the hard limit. The usual default is too low for a server. */
static void cli_run_raise_file_limit(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
}

static int cli_run_serve(mesh_node *node, const struct resolved *r, struct http_server **http)
{
    const struct settings *s = &r->settings;
    int code = start_modules(node, s, &command_run);
    if (code == EXIT_DONE)
        code = start_traces(node, s, &command_run);
    if (code == EXIT_DONE)
        code = cli_run_start_http(node, r, http);
    if (code == EXIT_DONE && r->node[0] != '\0')
        code = start_join(node, r, &command_run);
    if (code == EXIT_DONE && r->node[0] != '\0')
        cli_run_check_host(r->node);
    if (code != EXIT_DONE)
        return code;
    if (r->node[0] != '\0' && !cli_run_await_peers(node, r, *http))
        return EXIT_DONE;
    code = start_capabilities(node, s, &command_run);
    if (code != EXIT_DONE)
        return code;
    if (r->node[0] != '\0' && !cli_run_await_shards(node, r, *http))
        return EXIT_DONE;
    if (*http != NULL)
        http_ready(*http);
    cli_run_print_ready(node);
    cli_run_notify_systemd("READY=1");
    cli_run_await_end(r, *http);
    return EXIT_DONE;
}

static bool cli_run_store_is_failing(mesh_node *node)
{
    mesh_store_stats stats = {.size = sizeof stats};
    return mesh_store_stats_read(node, &stats) == MESH_OK && stats.failing_since_ms != 0;
}

/* Waits for the pending calls, and returns their number. While the store fails, other nodes may never reply, so the
 * wait then ends drain_ms after the signal. */
static size_t cli_run_await_calls(mesh_node *node, struct http_server *http, uint64_t signal_ns, uint32_t drain_ms)
{
    const uint64_t began_ns = terminal_now_ns(), drain_ns = drain_ms * UINT64_C(1000000);
    for (;;) {
        const size_t pending = http_await_calls(http, drain_ms < CLI_RUN_POLL_MS ? drain_ms : CLI_RUN_POLL_MS);
        if (pending == 0 || terminal_now_ns() >= (cli_run_store_is_failing(node) ? signal_ns : began_ns) + drain_ns)
            return pending;
    }
}

static bool cli_run_has_peers(mesh_node *node)
{
    mesh_names *nodes = NULL;
    const bool has_peers = mesh_nodes(node, false, &nodes) == MESH_OK && nodes->count > 0;
    mesh_names_free(nodes);
    return has_peers;
}

/* Keeps serving HTTP during the drain, then rejects new calls and waits for the pending ones. A proxy tries another
 * node after a refused connection, but not after a 503. So only a node without peers keeps listening. */
static void cli_run_end_http(mesh_node *node, const struct resolved *r, struct http_server *http, int code)
{
    const uint32_t drain_ms = settings_u32(&r->settings, SETTING_DRAIN_MS);
    const uint64_t signal_ns = terminal_now_ns();
    http_drain(http);
    const bool has_peers = cli_run_has_peers(node);
    if (code == EXIT_DONE && r->node[0] != '\0')
        mesh_drain(node, drain_ms);
    if (has_peers)
        http_retire(http);
    http_close(http);
    const size_t pending = cli_run_await_calls(node, http, signal_ns, drain_ms);
    if (pending > 0)
        notice_print(MESH_LOG_WARN, command_run.name, "%zu HTTP calls have no reply after %" PRIu32 " ms (--drain-ms)",
                     pending, drain_ms);
}

static int cli_run_stop(mesh_node *node, const struct resolved *r, struct http_server *http, int code)
{
    cli_run_notify_systemd("STOPPING=1");
    shutdown_unblock_signals();
    (void)mesh_node_begin_stop(node);
    if (http != NULL)
        cli_run_end_http(node, r, http, code);
    uint64_t unsaved = 0;
    int rc = mesh_node_finish_stop(node, &unsaved);
    if (http != NULL && !http_stop(http, CLI_RUN_HTTP_STOP_MS) && rc == MESH_OK)
        rc = MESH_ESTUCK;
    if (rc != MESH_OK)
        return cli_run_fail("cannot stop the node", mesh_strerror(rc));
    char text[96];
    snprintf(text, sizeof text, "changes that are not saved: %" PRIu64 "; the log names them", unsaved);
    return unsaved == 0 ? code : cli_run_fail("stopped without saving", text);
}

/* After a fatal signal in a handler: sends the responses to the calls that the node has ended, before the program does.
 */
static void cli_run_flush_http(void *context)
{
    struct http_server *http = *(struct http_server **)context;
    if (http == NULL)
        return;
    http_close(http);
    http_await_responses(http, CLI_RUN_HTTP_FLUSH_MS);
}

static int cli_run_node(const struct resolved *r)
{
    struct http_server *http = NULL;
    mesh_node *node;
    mesh_store *store;
    cli_run_raise_file_limit();
    shutdown_block_signals();
    signal(SIGPIPE, SIG_IGN); /* stdout may be a closed pipe */
    int code = start_store(r, &command_run, &store);
    if (code != EXIT_DONE)
        return code;
    mesh_node_options options = start_options(r, store);
    options.crash_flush = cli_run_flush_http;
    options.crash_context = &http;
    int rc = mesh_node_start(&options, &node);
    if (rc != MESH_OK)
        return start_close_store(store, &command_run, cli_run_fail("cannot start the node", mesh_strerror(rc)));
    code = cli_run_serve(node, r, &http);
    return start_close_store(store, &command_run, cli_run_stop(node, r, http, code));
}

static int cli_run(struct args *args)
{
    return start_command(args, &command_run, cli_run_node);
}

const struct command command_run = {"run", "[FLAGS]", "Run a node until SIGTERM or SIGINT", cli_run_help, cli_run};
