/* mesh dashboard: the page that `mesh run --http` has, for a cluster whose nodes have none. Whoever opens it asks in
 * the name of who started this, with a cookie that others of this machine need not know: so it takes a token, which is
 * in the address that is printed, in the part that browsers keep to themselves. */
#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "cli/client/ask.h"
#include "cli/text/ending.h"
#include "http/server.h"

enum { CLI_DASHBOARD_SWEEP_MS = 1000, CLI_DASHBOARD_ANSWERS_MS = 2000, CLI_DASHBOARD_TOKEN_BYTES = 16 };

static void cli_dashboard_help(FILE *to)
{
    fputs("\nServes a page that shows a cluster at work, and prints its address. Only the\n"
          "browsers of this machine reach it, and only with the whole address. Ctrl-C ends it.\n\n"
          "  --http ADDRESS:PORT                where, a loopback address (default: 127.0.0.1 and any free port)\n",
          to);
    ask_help(to);
}

static bool cli_dashboard_make_token(char token[2 * CLI_DASHBOARD_TOKEN_BYTES + 1])
{
    unsigned char bytes[CLI_DASHBOARD_TOKEN_BYTES];
    if (getrandom(bytes, sizeof bytes, 0) != (ssize_t)sizeof bytes)
        return false;
    for (size_t i = 0; i < sizeof bytes; i++)
        snprintf(token + 2 * i, 3, "%02x", bytes[i]);
    return true;
}

static void cli_dashboard_say(const struct ask *a, const struct http_server *server, const char *token)
{
    static const char *const headings[] = {"node", "address"};
    char where[64], address[256];
    snprintf(where, sizeof where, "127.0.0.1:%u", (unsigned)http_port(server));
    snprintf(address, sizeof address, "http://%s/#token=%s", a->value != NULL ? a->value : where, token);
    if (a->json) {
        struct columns *table = columns_create(headings, 2);
        columns_text(table, mesh_str(a->target));
        columns_text(table, mesh_str(address));
        ask_print(a, table);
    } else {
        printf("%s: %s\n", a->target, address);
    }
    fflush(stdout);
}

static int cli_dashboard_serve(struct ask *a, const struct endpoint *at)
{
    char token[2 * CLI_DASHBOARD_TOKEN_BYTES + 1];
    const struct http_options options = {.endpoint = *at, .token = token, .dashboard_of = a->target};
    struct http_server *server;
    mesh_reason reason;
    if (!cli_dashboard_make_token(token))
        return ask_fail(a, "the system has no random bytes");
    if (http_start(&options, a->node, &server, &reason) != MESH_OK)
        return ask_fail(a, reason.text);
    http_ready(server);
    cli_dashboard_say(a, server, token);
    while (!ending_await(CLI_DASHBOARD_SWEEP_MS))
        http_sweep(server);
    ending_release();
    http_close(server);
    if (mesh_node_stop(a->node) != MESH_OK)
        return ask_fail(a, "a question does not end");
    a->node = NULL;
    return http_stop(server, CLI_DASHBOARD_ANSWERS_MS) ? EXIT_DONE : ask_fail(a, "a question does not end");
}

static int cli_dashboard_run(struct args *args)
{
    struct ask a;
    struct endpoint at = {.address.v4 = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
    ask_init(&a, &verb_dashboard);
    a.flag = "http";
    int code = ask_words(&a, args, NULL, 0, 0, NULL);
    if (code == EXIT_DONE && a.value != NULL && (!endpoint_parse(a.value, strlen(a.value), &at) || !at.loopback))
        code = verb_misuse(&verb_dashboard, "--http: expected a loopback address and a port, as 127.0.0.1:8080");
    ending_hold();
    signal(SIGPIPE, SIG_IGN); /* stdout may be a pipe whose reader has gone */
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = cli_dashboard_serve(&a, &at);
    return ask_end(&a, code);
}

const struct verb verb_dashboard = {"dashboard", "[--http ADDRESS:PORT] [FLAGS]", "Show a cluster in the browser",
                                    cli_dashboard_help, cli_dashboard_run};
