/* mesh call and mesh cast: send a message to a process through any node of the cluster. */
#include <stdio.h>
#include <string.h>

#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/secrets.h"

enum { CLI_CALL_CAPABILITY, CLI_CALL_MODULE, CLI_CALL_ID, CLI_CALL_PAYLOAD, INIT_ARG, CLI_CALL_WORDS };

/* The parsed arguments. Terms are parsed before connecting, so that syntax errors are reported at once. */
struct cli_call_args {
    const char *key, *subject;
    const char *const *words;
    mesh_term payload, init_arg;
};

#define CLI_CALL_ARGUMENTS                                                                                             \
    "If the process ID of MODULE is not running, it is started on a node with CAPABILITY. PAYLOAD and INIT-ARG\n"      \
    "are terms in Elixir syntax, such as '%{action: :increment, by: 5}', and default to nil. Put \"--\" before\n"      \
    "arguments that begin with a dash.\n"

static const char cli_call_cast_description[] =
    CLI_CALL_ARGUMENTS "A cast has no reply. Success means that the message was sent, not that it was handled.\n";

static const char cli_call_description[] = CLI_CALL_ARGUMENTS
    "The reply is printed in Elixir syntax. If the call fails or exceeds --timeout-ms, the error is printed to\n"
    "stderr and the exit code is 1.\n";

static const struct flag cli_call_flags[] = {
    {"key", "KEY",
     "idempotency key, 1 to 255 bytes: a durable process handles calls with the same key once and repeats its reply, "
     "so a call can be retried safely",
     FLAG_FIELD(struct cli_call_args, key)},
    {"as", "USER",
     "send PAYLOAD, which is :NAME or {:NAME, ARGUMENT}, as a public request with this subject; for a method with "
     "several parameters, ARGUMENT is a list",
     FLAG_FIELD(struct cli_call_args, subject)},
    {0}};

static int cli_call_parse(const struct client *c, const char *text, const char *what, mesh_buf *out)
{
    size_t column = 0;
    if (text == NULL)
        text = "nil";
    int rc = mesh_parse(text, strlen(text), out, &column);
    if (rc == MESH_OK)
        return EXIT_DONE;
    if (rc == MESH_EINVAL)
        return command_usage_error(c->command,
                                   "%s: expected a term, got %s: syntax error at column %zu\nTerms use Elixir syntax: "
                                   ":look, \"text\", {:bid, 3}, %%{qty: 3}",
                                   what, secrets_quote_value(text).text, column);
    return command_usage_error(c->command, "%s: %s", what, mesh_strerror(rc));
}

/* Replaces the payload with the message of a public request. The name becomes a binary, as a client would send it. */
static int cli_call_make_request(const struct client *c, const char *subject, mesh_buf *payload)
{
    static const char format[] = "{:request, %{id: 0, subject: ~s, claims: %{}}, ~b, ~t}";
    mesh_term argument = mesh_constant("%{}");
    mesh_bytes name;
    if (mesh_match(mesh_buf_term(payload), "nil") == MESH_OK ||
        (mesh_match(mesh_buf_term(payload), "~a", &name) != MESH_OK &&
         mesh_match(mesh_buf_term(payload), "{~a, ~t}", &name, &argument) != MESH_OK))
        return command_usage_error(c->command, "--as: expected :NAME or {:NAME, ARGUMENT} as the payload\n"
                                               "Pass several arguments as a list: {:move, [3, 4]}");
    LOCAL_BUF(request);
    int rc = mesh_build(&request, format, subject, name, argument);
    if (rc == MESH_OK)
        rc = mesh_build(payload, "~t", mesh_buf_term(&request));
    return rc == MESH_OK ? EXIT_DONE : command_usage_error(c->command, "--as: %s", mesh_strerror(rc));
}

static int cli_call_print_reply(const struct client *c, mesh_term reply)
{
    mesh_bytes node;
    mesh_term value;
    if (mesh_match(reply, "{:ok, %{node: ~b, value: ~t}}", &node, &value) != MESH_OK)
        return client_bad_reply(c, "call");
    LOCAL_BUF(text);
    int rc = mesh_inspect(value, &text);
    if (rc != MESH_OK)
        return client_fail(c, mesh_strerror(rc));
    if (c->json)
        JSON_PRINT(stdout, "%{node: ~b, reply: ~b}", node, mesh_buf_bytes(&text));
    else
        client_write_between(stdout, "", mesh_buf_bytes(&text), "\n");
    return EXIT_DONE;
}

/* Prints what the text of an error lacks: the rest of a long reason, or the usual cause. */
static void cli_call_print_hint(const struct cli_call_args *m, mesh_term reply)
{
    mesh_term reason;
    LOCAL_BUF(text);
    if (mesh_match(reply, "{:error, %{reason: ~t}}", &reason) == MESH_OK && mesh_inspect(reason, &text) == MESH_OK &&
        text.len >= CLIENT_REASON_SIZE)
        client_write_between(stderr, "The whole reason: ", mesh_buf_bytes(&text), "\n");
    else if (m->key != NULL && mesh_match(reply, "{:error, %{error: :MESH_EINVAL}}") == MESH_OK)
        fputs("A key cannot be reused with a different payload.\n", stderr);
    else if (mesh_match(reply, "{:error, %{error: :MESH_ENOCAPABILITY}}") == MESH_OK)
        fputs("See mesh capabilities. A node has none while it waits for its peers (--wait-for).\n", stderr);
    else if (mesh_match(reply, "{:error, %{error: :MESH_ENOMODULE}}") == MESH_OK)
        fputs("Use the .name from the module's source; it is case-sensitive.\n", stderr);
}

static int cli_call(struct client *c, const struct cli_call_args *m)
{
    mesh_reason reason;
    LOCAL_BUF(args);
    LOCAL_BUF(value);
    int rc = mesh_build(&args, "[~s, ~s, ~s, ~t, ~t, ~u]", m->words[CLI_CALL_CAPABILITY], m->words[CLI_CALL_MODULE],
                        m->words[CLI_CALL_ID], m->payload, m->init_arg, c->timeout_ms);
    if (rc == MESH_OK && m->key != NULL)
        rc = mesh_build(&args, "[~s, ~s, ~s, ~t, ~t, ~u, ~s]", m->words[CLI_CALL_CAPABILITY], m->words[CLI_CALL_MODULE],
                        m->words[CLI_CALL_ID], m->payload, m->init_arg, c->timeout_ms, m->key);
    if (rc != MESH_OK)
        return client_fail(c, mesh_strerror(rc));
    /* The target enforces the timeout; the extra second lets its error arrive. */
    if (client_try_call(c, c->target, "call", mesh_buf_term(&args), c->timeout_ms + 1000, &value, &reason))
        return cli_call_print_reply(c, mesh_buf_term(&value));
    client_fail(c, reason.text);
    cli_call_print_hint(m, mesh_buf_term(&value));
    return EXIT_FAILED;
}

static int cli_call_cast(struct client *c, const struct cli_call_args *m)
{
    LOCAL_BUF(args);
    LOCAL_BUF(value);
    int rc = mesh_build(&args, "[~s, ~s, ~s, ~t, ~t]", m->words[CLI_CALL_CAPABILITY], m->words[CLI_CALL_MODULE],
                        m->words[CLI_CALL_ID], m->payload, m->init_arg);
    if (rc != MESH_OK)
        return client_fail(c, mesh_strerror(rc));
    int code = client_call(c, c->target, "cast", mesh_buf_term(&args), &value);
    if (code == EXIT_DONE && c->json)
        JSON_PRINT(stdout, "%{sent: true}");
    return code;
}

static int cli_call_run(struct invocation *in)
{
    struct client *c = in->client;
    struct cli_call_args *m = in->options;
    LOCAL_BUF(payload);
    LOCAL_BUF(init_arg);
    if (m->key != NULL && (m->key[0] == '\0' || strlen(m->key) > MESH_KEY_MAX))
        return command_usage_error(c->command, "--key: expected 1 to %d bytes", MESH_KEY_MAX);
    if (cli_call_parse(c, in->words[CLI_CALL_PAYLOAD], "PAYLOAD", &payload) != EXIT_DONE ||
        (m->subject != NULL && cli_call_make_request(c, m->subject, &payload) != EXIT_DONE) ||
        cli_call_parse(c, in->words[INIT_ARG], "INIT-ARG", &init_arg) != EXIT_DONE)
        return EXIT_USAGE;
    m->words = in->words;
    m->payload = mesh_buf_term(&payload);
    m->init_arg = mesh_buf_term(&init_arg);
    const int code = client_connect(c);
    return code != EXIT_DONE ? code : c->command == &command_call ? cli_call(c, m) : cli_call_cast(c, m);
}

const struct command command_call = {"call",
                                     "CAPABILITY MODULE ID [PAYLOAD [INIT-ARG]] [FLAGS]",
                                     "Call a process and print its reply",
                                     cli_call_description,
                                     .traits = COMMAND_CLIENT | COMMAND_CONNECTS_ITSELF,
                                     .words = {.min = 3, .max = CLI_CALL_WORDS, .of_process = 3},
                                     .flags = cli_call_flags,
                                     .options_size = sizeof(struct cli_call_args),
                                     .run = cli_call_run};
const struct command command_cast = {"cast",
                                     "CAPABILITY MODULE ID [PAYLOAD [INIT-ARG]] [FLAGS]",
                                     "Send a message to a process without waiting for a reply",
                                     cli_call_cast_description,
                                     .traits = COMMAND_CLIENT | COMMAND_CONNECTS_ITSELF,
                                     .words = {.min = 3, .max = CLI_CALL_WORDS, .of_process = 3},
                                     .options_size = sizeof(struct cli_call_args),
                                     .run = cli_call_run};
