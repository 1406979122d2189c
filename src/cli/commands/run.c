/* mesh run: runs a node in the foreground until a signal starts a graceful shutdown. */
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <mesh/gateway.h>
#include <mesh/store.h>

#include "base/term/local_buf.h"
#include "base/util/log/log_queue.h"
#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"
#include "base/util/phrases.h"
#include "cli/commands/commands.h"
#include "cli/commands/start.h"
#include "cli/config/options.h"
#include "cli/config/resolve.h"
#include "cli/config/settings.h"
#include "cli/config/shown.h"
#include "cli/os/shutdown.h"
#include "cli/text/notice.h"
#include "cli/text/secrets.h"
#include "gateway/routes/server.h"

enum { CLI_RUN_POLL_MS = 100, FOREVER_MS = 60000 };

static const char cli_run_description[] =
    "Starts a node with the given modules and capabilities. A node with a name can join a cluster. It prints\n"
    "one line to stdout when it is ready, and logs to stderr. On SIGTERM, SIGINT or SIGHUP it hands its\n"
    "processes over to the other nodes and exits; a later second signal terminates it immediately.\n";

/* Sends a state such as "READY=1" to systemd in the one datagram of sd_notify(3), so that the program needs
 * no libsystemd. Does nothing without NOTIFY_SOCKET. */
static void cli_run_notify(const char *state)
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

/* ---- Opening the store ---- */

/* An attempt can block in the resolver or on a silent server, so it runs on a thread of its own. The main thread ends
 * the program at a signal. With --wait-for-store, it also tells supervisors that the program is alive. A node cannot
 * exist without its store, so an HTTP server without a node answers the probes. */

enum {
    CLI_RUN_WAIT_POLL_MS = 20,
    CLI_RUN_WAIT_RETRY_MS = 1000,
    CLI_RUN_WAIT_REPORT_MS = 500,
    CLI_RUN_WAIT_LOG_MS = 30000,
    /* Each report extends systemd's timeout by its default for a whole start, since that start may follow the last
     * report. */
    CLI_RUN_WAIT_EXTEND_US = 90000000,
};

struct cli_run_wait {
    const struct settings *settings;
    mesh_health health;
    struct http_server *server; /* NULL until the first report, so that a quick start opens its port only once */
    struct tokens *tokens;
    uint64_t report_ms, log_ms; /* when the next report and the next log line are due */
    pthread_t thread;           /* the thread of the attempt, while is_trying is set */
    bool is_trying;
};

/* One attempt to open the store. The attempt's thread owns this struct until that thread is joined. */
struct cli_run_wait_attempt {
    const char *where;
    mesh_store *store; /* NULL after a failure */
    mesh_reason why;
};

/* Ends the program without calling exit, which would run the destructors of libraries while an attempt still uses them.
 * A store survives an interrupted opening. */
static _Noreturn void cli_run_wait_exit(const struct cli_run_wait *w, int code)
{
    if (w->is_trying)
        pthread_detach(w->thread);
    cli_run_notify("STOPPING=1");
    shutdown_log_begin(&notice_log);
    shutdown_log_end(&notice_log, code);
    (void)shutdown_flush();
    _exit(code);
}

static void cli_run_wait_listen(struct cli_run_wait *w)
{
    struct settings_options all;
    mesh_reason why = {"invalid address"};
    options_init(&all, w->settings);
    const mesh_gateway_options *o = &all.gateway;
    if (o->http == NULL || !o->starting)
        return;
    if (o->token_file != NULL && (w->tokens = tokens_open(o->token_file, &why)) == NULL)
        cli_run_wait_exit(w, start_fail(&command_run, "--http-token-file", why.text));
    struct http_options options = {
        .tokens = w->tokens, .hosts = o->hosts, .host_count = o->host_count, .max_threads = 1};
    if (!listen_address_parse_any_port(o->http, strlen(o->http), &options.endpoint) ||
        http_start(&options, NULL, &w->server, &why) != MESH_OK)
        cli_run_wait_exit(w, start_fail(&command_run, o->http, why.text));
}

static void cli_run_wait_report(struct cli_run_wait *w)
{
    char state[sizeof w->health.why.text + 80];
    snprintf(state, sizeof state, "EXTEND_TIMEOUT_USEC=%d\nSTATUS=waiting for the store: %.*s", CLI_RUN_WAIT_EXTEND_US,
             (int)strcspn(w->health.why.text, "\n"), w->health.why.text);
    cli_run_notify(state);
    if (w->server == NULL)
        cli_run_wait_listen(w);
    if (w->server != NULL) {
        http_set_health(w->server, &w->health);
        http_sweep(w->server);
    }
    w->report_ms = os_now_ms() + CLI_RUN_WAIT_REPORT_MS;
}

static void cli_run_wait_poll(struct cli_run_wait *w, uint32_t pause_ms)
{
    if (shutdown_await(pause_ms))
        cli_run_wait_exit(w, EXIT_DONE);
    if (os_now_ms() >= w->report_ms)
        cli_run_wait_report(w);
}

/* Reports a failed attempt, and waits until the next one is due. */
static void cli_run_wait_pause(struct cli_run_wait *w, const mesh_reason *why)
{
    const uint64_t now_ms = os_now_ms();
    w->health.state = MESH_HEALTH_STORE_UNREACHABLE;
    w->health.why = *why;
    cli_run_wait_report(w);
    if (now_ms >= w->log_ms) {
        notice_print(MESH_LOG_WARN, command_run.name, "waiting for the store: %s", why->text);
        w->log_ms = now_ms + CLI_RUN_WAIT_LOG_MS;
    }
    while (os_now_ms() < now_ms + CLI_RUN_WAIT_RETRY_MS)
        cli_run_wait_poll(w, CLI_RUN_WAIT_POLL_MS);
}

static void *cli_run_wait_open(void *attempt)
{
    struct cli_run_wait_attempt *a = attempt;
    (void)mesh_store_open(a->where, &a->store, &a->why);
    return NULL;
}

static bool cli_run_wait_try(struct cli_run_wait *w, struct cli_run_wait_attempt *a)
{
    *a = (struct cli_run_wait_attempt){.where = settings_text(w->settings, SETTING_STORE)};
    if (!os_thread_start(&w->thread, NULL, "mesh-open", cli_run_wait_open, a))
        cli_run_wait_exit(w, start_fail(&command_run, "--store", "cannot start a thread"));
    for (uint32_t pause_ms = 1; (w->is_trying = pthread_tryjoin_np(w->thread, NULL) != 0);
         pause_ms += pause_ms < CLI_RUN_WAIT_POLL_MS) /* most stores open at once */
        cli_run_wait_poll(w, pause_ms);
    return a->store != NULL;
}

/* Opens the configured store, and returns an exit code. Requires shutdown_watch_signals. If one arrives first, or
 * the HTTP port cannot be opened, this function ends the program. */
static int cli_run_open_store(const struct settings *s, mesh_store **store)
{
    const bool waits = settings_on(s, SETTING_WAIT_FOR_STORE);
    struct cli_run_wait w = {
        .settings = s,
        .health = {.size = sizeof w.health, .state = MESH_HEALTH_STARTING, .why = {"the store is being opened"}},
        .report_ms = waits ? os_now_ms() + CLI_RUN_WAIT_REPORT_MS : UINT64_MAX};
    struct cli_run_wait_attempt attempt;
    while (!cli_run_wait_try(&w, &attempt) && waits && phrase_in(attempt.why.text, PHRASE_STORE_AWAY))
        cli_run_wait_pause(&w, &attempt.why);
    if (w.server != NULL)
        (void)http_stop(w.server, CLI_RUN_WAIT_REPORT_MS); /* this succeeds, since the server has no calls */
    tokens_destroy(w.tokens);
    if (waits)
        cli_run_notify("STATUS=");
    if (attempt.store == NULL)
        return start_fail(&command_run, "--store", attempt.why.text);
    if (w.log_ms != 0)
        notice_print(MESH_LOG_INFO, command_run.name, "the store is available");
    *store = attempt.store;
    return EXIT_DONE;
}

/* ---- The node ---- */

/* Waits as mesh_wait_for does. Returns false on a signal. */
static bool cli_run_await_nodes(mesh_node *node, uint32_t count)
{
    while (mesh_wait_for(node, count, CLI_RUN_POLL_MS) == MESH_ETIMEOUT)
        if (shutdown_await(0))
            return false;
    return true;
}

/* Waits for the peers of --wait-for, with a notice because the log is silent meanwhile. Returns false on a signal. */
static bool cli_run_await_peers(mesh_node *node, const struct resolved *r)
{
    const uint32_t others = settings_u32(&r->settings, SETTING_WAIT_FOR);
    if (others > 0 && mesh_wait_for(node, others + 1, CLI_RUN_POLL_MS) == MESH_ETIMEOUT) {
        notice_print(MESH_LOG_INFO, command_run.name, "waiting for a connection to %" PRIu32 " nodes (--wait-for)",
                     others);
        (void)mesh_report_set(node, "start", mesh_constant("%{starting: \"it waits for the peers of --wait-for\"}"));
    }
    if (others > 0 && !cli_run_await_nodes(node, others + 1))
        return false;
    (void)mesh_report_set(node, "start", (mesh_term){0});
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
                     "other machines cannot reach %s by its name: its host name does not resolve (%s)", node,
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
    return start_fail(&command_run, "", reason.text);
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
    int rc = shown_report_shared(s, &shared);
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
    if (r->node[0] != '\0' && !cli_run_await_nodes(node, 1)) /* a node serves once it knows whether it has peers */
        return EXIT_DONE;
    if (listens_late && (code = cli_run_start_gateway(node, s, gateway)) != EXIT_DONE) {
        if (r->node[0] != '\0') /* the node already holds shards */
            mesh_drain(node, settings_u32(s, SETTING_DRAIN_MS));
        return code;
    }
    mesh_gateway_ready(*gateway);
    bool printed = cli_run_print_ready(node);
    cli_run_notify("READY=1");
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
    cli_run_notify("STOPPING=1");
    shutdown_log_begin(&notice_log);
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

/* Runs after a fatal signal in a handler. Before the program ends, it sends the responses to the calls that the node
 * has ended. */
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
    if (!shutdown_watch_signals() || !log_queue_open(notice_log.is_json)) /* both last until the program exits */
        return start_fail(&command_run, "cannot start the node", "cannot start a thread");
    log_write(&notice_log, MESH_LOG_INFO, "node starting", log_name("version", mesh_str(mesh_version())),
              log_number("pid", getpid()));
    int code =
        settings_text(&r->settings, SETTING_STORE) != NULL ? cli_run_open_store(&r->settings, &store) : EXIT_DONE;
    if (store != NULL && r->has_new_store) /* the library reports only the paths that are still relative */
        notice_print(MESH_LOG_WARN, command_run.name, "created a new, empty store at %s",
                     settings_text(&r->settings, SETTING_STORE));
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
    shutdown_log_end(&notice_log, code);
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
