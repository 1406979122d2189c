/* The opening of the store: see store_wait.h.
 *
 * An attempt can block in the resolver or on a silent server, so it runs on a thread of its own. The main thread ends
 * the program at a signal. With --wait-for-store, it also tells supervisors that the program is alive. A node cannot
 * exist without its store, so an HTTP server without a node answers the probes. */
#include "cli/commands/store_wait.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/util/os/os_clock.h"
#include "base/util/os/os_thread.h"
#include "base/util/phrases.h"
#include "cli/commands/start.h"
#include "cli/commands/systemd.h"
#include "cli/config/options.h"
#include "cli/text/notice.h"
#include "cli/text/shutdown.h"
#include "gateway/routes/server.h"

enum {
    STORE_WAIT_POLL_MS = 20,
    STORE_WAIT_RETRY_MS = 1000,
    STORE_WAIT_REPORT_MS = 500,
    STORE_WAIT_LOG_MS = 30000,
    STORE_WAIT_EXTEND_US = 90000000, /* systemd's default for a whole start, which follows the last report */
};

struct store_wait {
    const struct settings *settings;
    mesh_health health;
    struct http_server *server; /* NULL until the first report, so that a quick start opens its port only once */
    struct tokens *tokens;
    uint64_t report_ms, log_ms; /* when the next ones are due */
    pthread_t thread;           /* of the attempt, while is_trying */
    bool is_trying;
};

/* Its thread owns an attempt until it is joined. */
struct store_wait_attempt {
    const char *where;
    mesh_store *store; /* NULL after a failure */
    mesh_reason why;
};

/* exit would run the destructors of libraries under a running attempt. A store survives an interrupted opening. */
static _Noreturn void store_wait_exit(const struct store_wait *w, int code)
{
    if (w->is_trying)
        pthread_detach(w->thread);
    systemd_notify("STOPPING=1");
    shutdown_log_begin();
    shutdown_log_end(code);
    (void)shutdown_flush();
    _exit(code);
}

static void store_wait_listen(struct store_wait *w)
{
    struct settings_options all;
    mesh_reason why = {"invalid address"};
    options_init(&all, w->settings);
    const mesh_gateway_options *o = &all.gateway;
    if (o->http == NULL || !o->starting)
        return;
    if (o->token_file != NULL && (w->tokens = tokens_open(o->token_file, &why)) == NULL)
        store_wait_exit(w, start_fail(&command_run, "--http-token-file", why.text));
    struct http_options options = {
        .tokens = w->tokens, .hosts = o->hosts, .host_count = o->host_count, .max_threads = 1};
    if (!listen_address_parse_any_port(o->http, strlen(o->http), &options.endpoint) ||
        http_start(&options, NULL, &w->server, &why) != MESH_OK)
        store_wait_exit(w, start_fail(&command_run, o->http, why.text));
}

static void store_wait_report(struct store_wait *w)
{
    char state[sizeof w->health.why.text + 80];
    snprintf(state, sizeof state, "EXTEND_TIMEOUT_USEC=%d\nSTATUS=waiting for the store: %.*s", STORE_WAIT_EXTEND_US,
             (int)strcspn(w->health.why.text, "\n"), w->health.why.text);
    systemd_notify(state);
    if (w->server == NULL)
        store_wait_listen(w);
    if (w->server != NULL) {
        http_set_health(w->server, &w->health);
        http_sweep(w->server);
    }
    w->report_ms = os_now_ms() + STORE_WAIT_REPORT_MS;
}

static void store_wait_poll(struct store_wait *w, uint32_t pause_ms)
{
    if (shutdown_await(pause_ms))
        store_wait_exit(w, EXIT_DONE);
    if (os_now_ms() >= w->report_ms)
        store_wait_report(w);
}

/* Reports a failed attempt, and returns when the next one is due. */
static void store_wait_pause(struct store_wait *w, const mesh_reason *why)
{
    const uint64_t now_ms = os_now_ms();
    w->health.state = MESH_HEALTH_STORE_UNREACHABLE;
    w->health.why = *why;
    store_wait_report(w);
    if (now_ms >= w->log_ms) {
        notice_print(MESH_LOG_WARN, command_run.name, "waiting for the store: %s", why->text);
        w->log_ms = now_ms + STORE_WAIT_LOG_MS;
    }
    while (os_now_ms() < now_ms + STORE_WAIT_RETRY_MS)
        store_wait_poll(w, STORE_WAIT_POLL_MS);
}

static void *store_wait_run_attempt(void *attempt)
{
    struct store_wait_attempt *a = attempt;
    (void)mesh_store_open(a->where, &a->store, &a->why);
    return NULL;
}

static bool store_wait_try(struct store_wait *w, struct store_wait_attempt *a)
{
    *a = (struct store_wait_attempt){.where = settings_text(w->settings, SETTING_STORE)};
    if (!os_thread_start(&w->thread, NULL, "mesh-open", store_wait_run_attempt, a))
        store_wait_exit(w, start_fail(&command_run, "--store", "cannot start a thread"));
    for (uint32_t pause_ms = 1; (w->is_trying = pthread_tryjoin_np(w->thread, NULL) != 0);
         pause_ms += pause_ms < STORE_WAIT_POLL_MS) /* most stores open at once */
        store_wait_poll(w, pause_ms);
    return a->store != NULL;
}

int store_wait_open(const struct settings *s, mesh_store **store)
{
    const bool waits = settings_on(s, SETTING_WAIT_FOR_STORE);
    struct store_wait w = {
        .settings = s,
        .health = {.size = sizeof w.health, .state = MESH_HEALTH_STARTING, .why = {"the store is being opened"}},
        .report_ms = waits ? os_now_ms() + STORE_WAIT_REPORT_MS : UINT64_MAX};
    struct store_wait_attempt attempt;
    while (!store_wait_try(&w, &attempt) && waits && phrase_in(attempt.why.text, PHRASE_STORE_AWAY))
        store_wait_pause(&w, &attempt.why);
    if (w.server != NULL)
        (void)http_stop(w.server, STORE_WAIT_REPORT_MS); /* succeeds: it has no calls */
    tokens_destroy(w.tokens);
    if (waits)
        systemd_notify("STATUS=");
    if (attempt.store == NULL)
        return start_fail(&command_run, "--store", attempt.why.text);
    if (w.log_ms != 0)
        notice_print(MESH_LOG_INFO, command_run.name, "the store is available");
    *store = attempt.store;
    return EXIT_DONE;
}
