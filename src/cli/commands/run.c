/* mesh run: runs a node in the foreground until a signal starts a graceful shutdown. */
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mesh/gateway.h>

#include "base/term/local_buf.h"
#include "base/util/log/log_queue.h"
#include "cli/commands/start.h"
#include "cli/commands/store_wait.h"
#include "cli/commands/systemd.h"
#include "cli/config/options.h"
#include "cli/config/shared.h"
#include "cli/config/shown.h"
#include "cli/text/notice.h"
#include "cli/text/secrets.h"
#include "cli/text/shutdown.h"

enum { CLI_RUN_POLL_MS = 100, FOREVER_MS = 60000 };

static const char cli_run_description[] =
    "Starts a node with the given modules and capabilities. A node with a name can join a cluster. It prints\n"
    "one line to stdout when it is ready, and logs to stderr. On SIGTERM, SIGINT or SIGHUP it hands its\n"
    "processes over to the other nodes and exits; a later second signal terminates it immediately.\n";

/* Waits for the peers of --wait-for, with a notice because the log stays silent meanwhile. Returns false on a signal.
 */
static bool cli_run_await_peers(mesh_node *node, const struct resolved *r)
{
    const uint32_t others = settings_u32(&r->settings, SETTING_WAIT_FOR);
    if (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT) {
        notice_print(MESH_LOG_INFO, command_run.name, "waiting for a connection to %" PRIu32 " nodes (--wait-for)",
                     others);
        (void)mesh_report_set(node, "start", mesh_constant("%{starting: \"it waits for the peers of --wait-for\"}"));
    }
    while (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT)
        if (shutdown_await(0))
            return false;
    (void)mesh_report_set(node, "start", (mesh_term){0});
    return true;
}

/* Waits until the node serves calls, which requires knowing whether it has peers. Returns false on a signal. */
static bool cli_run_await_shards(mesh_node *node)
{
    while (mesh_wait_for(node, 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT)
        if (shutdown_await(0))
            return false;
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

/* Returns false if stdout is full, or a handler is blocked on it. This thread must stay free to begin a stop. */
static bool cli_run_print_ready(mesh_node *node)
{
    mesh_names *capabilities = NULL, *nodes = NULL;
    if (poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, 0) == 0 || ftrylockfile(stdout) != 0)
        return false;
    if (mesh_nodes(node, false, &nodes) == MESH_OK && mesh_all_capabilities(node, &capabilities) == MESH_OK)
        printf("%s is ready; connected to %zu nodes, %zu capabilities known\n", mesh_node_name(node), nodes->count,
               capabilities->count);
    fflush(stdout);
    funlockfile(stdout);
    mesh_names_free(nodes);
    mesh_names_free(capabilities);
    return true;
}

static int cli_run_start_gateway(mesh_node *node, const struct settings *s, mesh_gateway **gateway)
{
    struct settings_options options;
    mesh_reason reason;
    options_init(&options, s);
    if ((options.gateway.http == NULL && options.gateway.public_address == NULL) ||
        mesh_gateway_start(node, &options.gateway, gateway, &reason) == MESH_OK)
        return EXIT_DONE;
    notice_print(MESH_LOG_ERROR, command_run.name, "%s", reason.text);
    return EXIT_FAILED;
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

/* Logs the settings that were given, on as few lines as hold them. The store and the services must have been
 * accepted: a malformed value may have a secret anywhere. */
static void cli_run_log_settings(const struct resolved *r)
{
    mesh_log_field fields[MESH_LOG_FIELDS_MAX];
    char keys[MESH_LOG_FIELDS_MAX][64];
    struct shown_value values[MESH_LOG_FIELDS_MAX];
    for (enum setting which = 0; which < SETTING_COUNT;) {
        size_t count = 0;
        for (size_t len = 0; which < SETTING_COUNT && count < MESH_LOG_FIELDS_MAX && len < LOG_LINE_MAX_BYTES / 2;
             which++) {
            if (r->settings.values[which].origin == FROM_DEFAULT)
                continue;
            values[count] = shown_value_of(r, which);
            const char *text =
                which == SETTING_PUBLIC_HOOKS ? SECRETS_HIDDEN : values[count].text; /* a path may be secret */
            fields[count] = log_name(setting_path(which, keys[count], sizeof *keys), mesh_str(text));
            len += strlen(keys[count]) + strlen(text);
            count++;
        }
        if (count > 0)
            log_emit(&notice_log, MESH_LOG_INFO, "settings", fields, count);
        while (count > 0)
            shown_value_fini(&values[--count]);
    }
}

static int cli_run_serve(mesh_node *node, const struct resolved *r, mesh_gateway **gateway)
{
    const struct settings *s = &r->settings;
    const bool listens_late = settings_u32(s, SETTING_HTTP_WHEN_READY) != 0;
    LOCAL_BUF(shared);
    int rc = shared_settings_build(s, &shared);
    if ((rc = rc ? rc : mesh_report_set(node, "settings", mesh_buf_term(&shared))) != MESH_OK)
        notice_print(MESH_LOG_WARN, command_run.name, "cannot report the settings: %s", mesh_strerror(rc));
    int code = start_services(node, r, &command_run);
    if (code == EXIT_DONE && log_enabled(&notice_log, MESH_LOG_INFO))
        cli_run_log_settings(r);
    if (code == EXIT_DONE)
        code = start_modules(node, s, &command_run, NULL);
    if (code == EXIT_DONE)
        code = start_traces(node, s, &command_run);
    if (code == EXIT_DONE && !listens_late)
        code = cli_run_start_gateway(node, &r->settings, gateway);
    if (code == EXIT_DONE && r->node[0] != '\0')
        code = start_join(node, r, &command_run);
    if (code == EXIT_DONE && r->node[0] != '\0')
        cli_run_check_host(r->node);
    if (code != EXIT_DONE)
        return code;
    if (r->node[0] != '\0' && !cli_run_await_peers(node, r))
        return EXIT_DONE;
    code = start_capabilities(node, s, &command_run);
    if (code != EXIT_DONE)
        return code;
    if (r->node[0] != '\0' && !cli_run_await_shards(node))
        return EXIT_DONE;
    if (listens_late && (code = cli_run_start_gateway(node, s, gateway)) != EXIT_DONE) {
        if (r->node[0] != '\0') /* it holds shards already */
            mesh_drain(node, settings_u32(s, SETTING_DRAIN_MS));
        return code;
    }
    mesh_gateway_ready(*gateway);
    bool printed = cli_run_print_ready(node);
    systemd_notify("READY=1");
    while (!shutdown_await(printed ? FOREVER_MS : CLI_RUN_POLL_MS))
        printed = printed || cli_run_print_ready(node);
    return EXIT_DONE;
}

/* Keeps serving HTTP during the drain, then rejects new calls and waits for the pending ones. Returns the number that
 * remain. */
static size_t cli_run_close_gateway(mesh_node *node, const struct resolved *r, mesh_gateway *gateway, int code)
{
    const uint32_t drain_ms = settings_u32(&r->settings, SETTING_DRAIN_MS);
    mesh_gateway_drain(gateway);
    if (code == EXIT_DONE && r->node[0] != '\0')
        mesh_drain(node, drain_ms);
    const size_t pending = mesh_gateway_close(gateway, drain_ms);
    if (pending > 0)
        notice_print(MESH_LOG_WARN, command_run.name, "%zu HTTP calls have no reply after %" PRIu32 " ms (--drain-ms)",
                     pending, drain_ms);
    return pending;
}

static int cli_run_stop(mesh_node *node, const struct resolved *r, mesh_gateway *gateway, int code)
{
    systemd_notify("STOPPING=1");
    shutdown_log_begin();
    (void)mesh_node_begin_stop(node);
    const size_t unanswered = gateway != NULL ? cli_run_close_gateway(node, r, gateway, code) : 0;
    uint64_t unsaved = 0;
    int rc = mesh_node_finish_stop(node, &unsaved);
    if (mesh_gateway_stop(gateway) != MESH_OK && rc == MESH_OK)
        rc = MESH_ESTUCK;
    if (start_report_stop(&command_run, rc, unsaved) != EXIT_DONE)
        return EXIT_FAILED;
    if (unanswered > 0)
        return start_fail(&command_run, "stopped without replying", "HTTP calls were pending at the deadline");
    return code;
}

/* After a fatal signal in a handler: sends the responses to the calls that the node has ended, before the program does.
 */
static void cli_run_flush_gateway(void *context)
{
    mesh_gateway_flush(*(mesh_gateway **)context);
}

static int cli_run_node(struct invocation *in)
{
    const struct resolved *r = &in->client->resolved;
    mesh_gateway *gateway = NULL;
    mesh_node *node;
    mesh_store *store = NULL;
    cli_run_raise_file_limit();
    signal(SIGPIPE, SIG_IGN);                                             /* stdout may be a closed pipe */
    if (!shutdown_watch_signals() || !log_queue_open(notice_log.is_json)) /* both until the program exits */
        return start_fail(&command_run, "cannot start the node", "cannot start a thread");
    log_write(&notice_log, MESH_LOG_INFO, "node starting", log_name("version", mesh_str(mesh_version())),
              log_number("pid", getpid()));
    int code = settings_text(&r->settings, SETTING_STORE) != NULL ? store_wait_open(&r->settings, &store) : EXIT_DONE;
    if (code != EXIT_DONE)
        return code;
    mesh_node_options options = start_options(r, store);
    options.crash_flush = cli_run_flush_gateway;
    options.crash_context = &gateway;
    int rc = mesh_node_start(&options, &node);
    if (rc != MESH_OK)
        return start_close_store(store, &command_run,
                                 start_fail(&command_run, "cannot start the node", mesh_strerror(rc)));
    code = cli_run_serve(node, r, &gateway);
    code = start_close_store(store, &command_run, cli_run_stop(node, r, gateway, code));
    shutdown_log_end(code);
    if (!shutdown_flush())
        _exit(code);
    return code;
}

const struct command command_run = {"run",
                                    "[FLAGS]",
                                    "Run a node until SIGTERM or SIGINT",
                                    cli_run_description,
                                    .traits = COMMAND_SETTINGS | COMMAND_LISTS_SETTINGS | COMMAND_LISTS_GATEWAY |
                                              COMMAND_UNCHECKED_OUTPUT,
                                    .words.surplus = "expected flags, got %s",
                                    .flags = start_flags,
                                    .check = start_check,
                                    .run = cli_run_node};
