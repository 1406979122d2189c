/* mesh dashboard: serves the web dashboard for a cluster whose nodes run without --http.
 *
 * Requests use the invoking user's cookie, which other local users may not have, so they require a random token. The
 * token is in the fragment of the printed URL, which browsers never send. */
#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/util/os/loopback.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/os/shutdown.h"
#include "cli/text/text.h"
#include "gateway/routes/gather.h"
#include "gateway/routes/server.h"

enum { CLI_DASHBOARD_SWEEP_MS = 1000, CLI_DASHBOARD_STOP_MS = 2000, CLI_DASHBOARD_TOKEN_BYTES = 16 };
enum { CLI_DASHBOARD_SWEEPS_PER_LINKING = 30 };

static const char cli_dashboard_description[] =
    "Serves the web dashboard for a cluster and prints its URL, which contains an access token. Only browsers on\n"
    "this machine can connect. Press Ctrl-C to stop.\n";

struct cli_dashboard {
    const char *http;
    struct listen_address at;
};

static const struct flag cli_dashboard_flags[] = {{"http", "ADDRESS:PORT",
                                                   "loopback address to listen on (default: 127.0.0.1, any free port)",
                                                   FLAG_FIELD(struct cli_dashboard, http)},
                                                  {0}};

static const char *cli_dashboard_default_host(void)
{
    const char *loopback = loopback_address();
    return loopback != NULL && strchr(loopback, ':') != NULL ? "[::1]" : "127.0.0.1";
}

static void cli_dashboard_print_url(const struct client *c, const char *http, const struct http_server *server,
                                    const char *token)
{
    static const char *const headings[] = {"node", "address"};
    char where[64], address[256];
    snprintf(where, sizeof where, "%s:%u", cli_dashboard_default_host(), (unsigned)http_port(server));
    snprintf(address, sizeof address, "http://%s/#token=%s", http != NULL ? http : where, token);
    if (c->json) {
        struct columns *table = columns_create(headings, 2);
        columns_text(table, mesh_str(c->target));
        columns_text(table, mesh_str(address));
        client_print(c, table);
    } else {
        printf("%s: %s\n", c->target, address);
    }
    fflush(stdout);
}

static void cli_dashboard_ignore_reply(void *context, const char *node, int error, mesh_term reply)
{
    (void)context, (void)node, (void)error, (void)reply;
}

/* Links the client to every node, by calling each. If the target is lost, queries continue through one of these links,
 * so they must exist even while no page is open. A failure needs no report, because the page shows it. */
static void cli_dashboard_link_all(const struct client *c)
{
    struct http_refusal ignored;
    (void)gather_each(c->node, c->target, "progress", cli_dashboard_ignore_reply, NULL, &ignored);
}

static int cli_dashboard_run(struct invocation *in)
{
    struct client *c = in->client;
    const struct cli_dashboard *o = in->options;
    char token[2 * CLI_DASHBOARD_TOKEN_BYTES + 1];
    struct http_options options = {.endpoint = o->at, .dashboard_of = c->target};
    struct http_server *server;
    mesh_reason reason;
    if (!shutdown_watch_signals())
        return client_fail(c, "cannot start a thread");
    if (!text_random_hex(token, sizeof token))
        return client_fail(c, "cannot generate a token: getrandom failed");
    options.tokens = tokens_parse(mesh_str(token), &reason);
    if (options.tokens == NULL || http_start(&options, c->node, &server, &reason) != MESH_OK) {
        tokens_destroy(options.tokens);
        return client_fail(c, reason.text);
    }
    http_ready(server);
    cli_dashboard_link_all(c);
    cli_dashboard_print_url(c, o->http, server, token);
    for (uint64_t sweeps = 1; !shutdown_await(CLI_DASHBOARD_SWEEP_MS); sweeps++) {
        http_sweep(server);
        if (sweeps % CLI_DASHBOARD_SWEEPS_PER_LINKING == 0)
            cli_dashboard_link_all(c);
    }
    http_close(server);
    if (mesh_node_stop(c->node) != MESH_OK)
        return client_fail(c, "timed out waiting for pending requests");
    c->node = NULL;
    if (!http_stop(server, CLI_DASHBOARD_STOP_MS))
        return client_fail(c, "timed out waiting for pending requests");
    tokens_destroy(options.tokens);
    return EXIT_DONE;
}

static int cli_dashboard_check(struct invocation *in)
{
    struct cli_dashboard *o = in->options;
    o->at.address.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (cli_dashboard_default_host()[0] == '[')
        o->at.address.v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
    if (o->http != NULL && (!listen_address_parse(o->http, strlen(o->http), &o->at) || !o->at.loopback))
        return command_usage_error(&command_dashboard,
                                   "--http: expected a loopback address and a port, such as 127.0.0.1:8080");
    signal(SIGPIPE, SIG_IGN); /* stdout may be a closed pipe */
    return EXIT_DONE;
}

const struct command command_dashboard = {"dashboard",
                                          "[--http ADDRESS:PORT] [FLAGS]",
                                          "Serve a web dashboard for a cluster",
                                          cli_dashboard_description,
                                          .traits = COMMAND_CLIENT,
                                          .flags = cli_dashboard_flags,
                                          .options_size = sizeof(struct cli_dashboard),
                                          .check = cli_dashboard_check,
                                          .run = cli_dashboard_run};
