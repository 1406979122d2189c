/* mesh call and mesh cast: a message to a process of the cluster, through any of its nodes. */
#include <stdio.h>
#include <string.h>

#include "cli/client/ask.h"
#include "cli/text/words.h"

enum { CLI_CALL_CAPABILITY, CLI_CALL_MODULE, CLI_CALL_ID, CLI_CALL_PAYLOAD, INIT_ARG, CLI_CALL_WORDS };

/* What the command line gives: terms are parsed before anything is connected. */
struct cli_call_words {
    const char *words[CLI_CALL_WORDS];
    mesh_buf payload, init_arg;
};

static void cli_call_help_words(FILE *to)
{
    fputs("\nThe process ID of MODULE is started where CAPABILITY has it live, if it is not running. PAYLOAD and "
          "INIT-ARG\n"
          "are terms as Elixir writes them, such as '%{action: :increment, by: 5}'; both are nil when they are not "
          "given.\n"
          "What begins with a dash stands behind \"--\".\n",
          to);
}

static void cli_call_help(FILE *to)
{
    cli_call_help_words(to);
    fputs(
        "The reply is printed in the same form; the exit code is 1 if there is none, with the reason on stderr. The\n"
        "call ends after --timeout-ms.\n\n"
        "  --key KEY   a durable process handles calls with this key once, and answers each of them the same: a call\n"
        "              that had no answer can so be made again. 1 to 255 bytes\n",
        to);
    ask_help(to);
}

static void cli_call_help_cast(FILE *to)
{
    cli_call_help_words(to);
    fputs("Nobody waits for an answer: that it was sent does not say that it has been handled.\n", to);
    ask_help(to);
}

static int cli_call_parse(const struct ask *a, const char *text, const char *what, mesh_buf *out)
{
    size_t column = 0;
    char quote[QUOTE_SIZE];
    if (text == NULL)
        text = "nil";
    int rc = mesh_parse(text, strlen(text), out, &column);
    if (rc == MESH_OK)
        return EXIT_DONE;
    words_quote(text, strlen(text), quote, sizeof quote);
    if (rc == MESH_EINVAL)
        return verb_misuse(a->verb,
                           "%s: expected a term, got %s: fault in column %zu\n"
                           "Terms are written as in Elixir: :look, \"text\", {:bid, 3}, %%{qty: 3}",
                           what, quote, column);
    return verb_misuse(a->verb, "%s: %s", what, mesh_strerror(rc));
}

static int cli_call_take_words(struct ask *a, struct args *args, struct cli_call_words *m)
{
    static const char *const named[] = {"a capability", "a module", "an id"};
    int code = ask_words(a, args, m->words, 3, CLI_CALL_WORDS, named);
    if (code == EXIT_DONE && a->value != NULL && (a->value[0] == '\0' || strlen(a->value) > MESH_KEY_MAX))
        code = verb_misuse(a->verb, "--key: expected 1 to %d bytes", MESH_KEY_MAX);
    if (code == EXIT_DONE)
        code = cli_call_parse(a, m->words[CLI_CALL_PAYLOAD], "PAYLOAD", &m->payload);
    if (code == EXIT_DONE)
        code = cli_call_parse(a, m->words[INIT_ARG], "INIT-ARG", &m->init_arg);
    if (code == EXIT_DONE && (m->words[CLI_CALL_ID][0] == '\0' || strlen(m->words[CLI_CALL_ID]) > MESH_ID_MAX))
        code = verb_misuse(a->verb, "%s", mesh_strerror(MESH_EBADID));
    for (size_t i = CLI_CALL_CAPABILITY; i <= CLI_CALL_MODULE && code == EXIT_DONE; i++)
        code = ask_name(a, m->words[i]);
    return code;
}

/* ---- call ---- */

static int cli_call_print_reply(const struct ask *a, mesh_term answer)
{
    mesh_bytes node;
    mesh_term value;
    mesh_buf text;
    if (mesh_match(answer, "{:ok, %{node: ~b, value: ~t}}", &node, &value) != MESH_OK)
        return ask_strange(a, "call");
    mesh_buf_init(&text);
    int rc = mesh_inspect(value, &text);
    if (rc != MESH_OK) {
        ask_fail(a, mesh_strerror(rc));
    } else if (a->json) {
        fputs("{\"node\": ", stdout);
        columns_json_string(stdout, node);
        fputs(", \"reply\": ", stdout);
        columns_json_string(stdout, mesh_buf_bytes(&text));
        puts("}");
    } else {
        printf("%s\n", (const char *)text.data);
    }
    mesh_buf_fini(&text);
    return rc == MESH_OK ? EXIT_DONE : EXIT_FAILED;
}

/* Names the usual cause of an error whose own text does not. */
static void cli_call_advise(const struct ask *a, mesh_term answer)
{
    if (a->value != NULL && mesh_match(answer, "{:error, %{error: :MESH_EINVAL}}") == MESH_OK)
        fputs("A key cannot be used again with another payload.\n", stderr);
    else if (mesh_match(answer, "{:error, %{error: :MESH_ENOCAPABILITY}}") == MESH_OK)
        fputs("See mesh capabilities. A node has none while it waits for its peers (--wait-for).\n", stderr);
    else if (mesh_match(answer, "{:error, %{error: :MESH_ENOMODULE}}") == MESH_OK)
        fputs("A module is called by the .name in its source, with the same capitals.\n", stderr);
}

static int cli_call(struct ask *a, const struct cli_call_words *m)
{
    mesh_buf args, value;
    mesh_buf_init(&args);
    int rc = mesh_build(&args, "[~s, ~s, ~s, ~t, ~t, ~u]", m->words[CLI_CALL_CAPABILITY], m->words[CLI_CALL_MODULE],
                        m->words[CLI_CALL_ID], mesh_buf_term(&m->payload), mesh_buf_term(&m->init_arg), a->timeout_ms);
    if (rc == MESH_OK && a->value != NULL) /* a function of its own: nodes that lack keys lack it */
        rc = mesh_build(&args, "[~s, ~s, ~s, ~t, ~t, ~u, ~s]", m->words[CLI_CALL_CAPABILITY], m->words[CLI_CALL_MODULE],
                        m->words[CLI_CALL_ID], mesh_buf_term(&m->payload), mesh_buf_term(&m->init_arg), a->timeout_ms,
                        a->value);
    if (rc != MESH_OK)
        return ask_fail(a, mesh_strerror(rc));
    /* The node that makes the call ends it in time, and says how. */
    int code = ask_call(a, "call", mesh_buf_term(&args), a->timeout_ms + 1000, &value);
    if (code == EXIT_DONE)
        code = cli_call_print_reply(a, mesh_buf_term(&value));
    else
        cli_call_advise(a, mesh_buf_term(&value));
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    return code;
}

/* ---- cast ---- */

static int cli_call_cast(struct ask *a, const struct cli_call_words *m)
{
    mesh_buf args, value;
    mesh_buf_init(&args);
    int rc = mesh_build(&args, "[~s, ~s, ~s, ~t, ~t]", m->words[CLI_CALL_CAPABILITY], m->words[CLI_CALL_MODULE],
                        m->words[CLI_CALL_ID], mesh_buf_term(&m->payload), mesh_buf_term(&m->init_arg));
    if (rc != MESH_OK)
        return ask_fail(a, mesh_strerror(rc));
    int code = ask_call(a, "cast", mesh_buf_term(&args), a->timeout_ms, &value);
    if (code == EXIT_DONE && a->json)
        puts("{\"sent\": true}");
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
    return code;
}

static int cli_call_verb(struct args *args, const struct verb *verb,
                         int (*send)(struct ask *a, const struct cli_call_words *m))
{
    struct ask a;
    struct cli_call_words m;
    ask_init(&a, verb);
    a.flag = verb == &verb_call ? "key" : NULL;
    mesh_buf_init(&m.payload);
    mesh_buf_init(&m.init_arg);
    int code = cli_call_take_words(&a, args, &m);
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = send(&a, &m);
    mesh_buf_fini(&m.payload);
    mesh_buf_fini(&m.init_arg);
    return ask_end(&a, code);
}

static int cli_call_run(struct args *args)
{
    return cli_call_verb(args, &verb_call, cli_call);
}

static int cli_call_run_cast(struct args *args)
{
    return cli_call_verb(args, &verb_cast, cli_call_cast);
}

const struct verb verb_call = {"call", "CAPABILITY MODULE ID [PAYLOAD [INIT-ARG]] [FLAGS]",
                               "Call a process of the cluster and print its reply", cli_call_help, cli_call_run};
const struct verb verb_cast = {"cast", "CAPABILITY MODULE ID [PAYLOAD [INIT-ARG]] [FLAGS]",
                               "Send a message to a process of the cluster", cli_call_help_cast, cli_call_run_cast};
