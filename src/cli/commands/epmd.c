/* mesh epmd: runs the library's Erlang port mapper as a standalone program. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "base/util/phrases.h"
#include "base/util/utf8.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"

static const char cli_epmd_description[] =
    "A replacement for Erlang's epmd that Erlang and Elixir nodes can also use. Only local nodes can register;\n"
    "any host can look up names. Registrations are logged to stderr. Stops on SIGTERM, on SIGINT, or on\n"
    "`epmd -kill` if no node is registered.\n";

struct cli_epmd {
    const char *port, *address;
    bool while_used;
};

static const struct flag cli_epmd_flags[] = {
    {"port", "PORT", "port to listen on (default: ERL_EPMD_PORT, else 4369)", FLAG_FIELD(struct cli_epmd, port),
     .last_wins = true},
    {"address", "ADDRESS", "IPv4 or IPv6 address to listen on in addition to loopback (default: all)",
     FLAG_FIELD(struct cli_epmd, address), .last_wins = true},
    {"while-used", NULL,
     "run in the background without a log, and exit 2 s after the last node leaves; `mesh run` uses this if no epmd is "
     "running",
     FLAG_FIELD(struct cli_epmd, while_used)},
    {0}};

enum {
    CLI_EPMD_UNUSED_S = 2,
    CLI_EPMD_STARTUP_S = 30, /* timeout for the first node, which is still starting */
};

/* Daemonizes, dropping the inherited descriptors and signal mask. */
static bool cli_epmd_detach(void)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGALRM, SIG_DFL);
    syscall(SYS_close_range, 3u, ~0u, 0u);
    return daemon(0, 0) == 0;
}

/* Log callback that counts registered nodes. At zero it arms SIGALRM, which terminates the program. */
static void cli_epmd_count(void *context, const mesh_log_event *event)
{
    unsigned *nodes = context;
    if (strcmp(event->message, PHRASE_EPMD_REGISTERED) == 0)
        ++*nodes;
    else if (strcmp(event->message, PHRASE_EPMD_UNREGISTERED) == 0)
        --*nodes;
    else
        return;
    alarm(*nodes == 0 ? CLI_EPMD_UNUSED_S : 0);
}

static int cli_epmd_run(struct invocation *in)
{
    const struct cli_epmd *o = in->options;
    const char *text = o->port != NULL ? o->port : getenv("ERL_EPMD_PORT");
    mesh_reason reason = {""};
    uint64_t port = 0;
    unsigned nodes = 0;
    if (text != NULL && text[0] != '\0' &&
        (!utf8_parse_digits(text, strlen(text), &port) || port == 0 || port > UINT16_MAX))
        return command_bad_value(&command_epmd, text, "%s: expected a number from 1 to 65535",
                                 o->port != NULL ? "--port" : "ERL_EPMD_PORT");
    mesh_epmd_options options = {.size = sizeof options, .address = o->address, .port = (uint16_t)port};
    if (o->while_used) {
        if (!cli_epmd_detach())
            return EXIT_FAILED;
        options.log = cli_epmd_count;
        options.log_context = &nodes;
        alarm(CLI_EPMD_STARTUP_S);
    }
    const int rc = mesh_epmd_run(&options, &reason);
    if (rc == MESH_EINVAL)
        return command_bad_value(&command_epmd, o->address, "--address: expected an IPv4 or IPv6 address");
    return rc == MESH_OK ? EXIT_DONE : command_fail(&command_epmd, "%s", reason.text);
}

const struct command command_epmd = {"epmd",
                                     "[--port PORT] [--address ADDRESS] [--while-used]",
                                     "Run an Erlang port mapper",
                                     cli_epmd_description,
                                     .words.surplus = "expected flags, got %s",
                                     .flags = cli_epmd_flags,
                                     .options_size = sizeof(struct cli_epmd),
                                     .run = cli_epmd_run};
