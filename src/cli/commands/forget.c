/* mesh forget: ends a process, with what is kept of it. */
#include <stdio.h>

#include "cli/client/ask.h"

static void cli_forget_help(FILE *to)
{
    fputs(
        "\n"
        "Ends the process, if it lives, and deletes its state and its reminders: the next message to its id begins "
        "with\n"
        "init. What waits for it meanwhile is handled then, in order. A state that its module cannot read goes, too.\n"
        "\n"
        "Of a durable process it leaves what others rely on: posts that are under way, and what tells repeated posts "
        "and\n"
        "calls with a key apart. It is no error if there is nothing to forget.\n",
        to);
    ask_help(to);
}

static int cli_forget_ask(struct ask *a, mesh_term process)
{
    mesh_term capability, module, id;
    mesh_bytes node;
    mesh_buf args, answer;
    mesh_buf_init(&args);
    mesh_buf_init(&answer);
    int code = EXIT_DONE;
    if (mesh_match(process, "[~t, ~t, ~t]", &capability, &module, &id) != MESH_OK ||
        mesh_build(&args, "[~t, ~t, ~t, ~u]", capability, module, id, a->timeout_ms - a->timeout_ms / 10) != MESH_OK)
        code = ask_fail(a, mesh_strerror(MESH_ENOMEM));
    if (code == EXIT_DONE)
        code = ask_serving(a, "forget", mesh_buf_term(&args), &answer);
    if (code == EXIT_DONE && mesh_match(mesh_buf_term(&answer), "{:ok, %{node: ~b}}", &node) != MESH_OK)
        code = ask_strange(a, "forget");
    if (code == EXIT_DONE && a->json) {
        fputs("{\"node\": ", stdout);
        columns_json_string(stdout, node);
        puts("}");
    } else if (code == EXIT_DONE) {
        ask_write(stdout, node);
        puts(" has forgotten it");
    }
    mesh_buf_fini(&answer);
    mesh_buf_fini(&args);
    return code;
}

static int cli_forget_run(struct args *args)
{
    struct ask a;
    mesh_buf process;
    ask_init(&a, &verb_forget);
    mesh_buf_init(&process);
    int code = ask_process(&a, args, &process);
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = cli_forget_ask(&a, mesh_buf_term(&process));
    mesh_buf_fini(&process);
    return ask_end(&a, code);
}

const struct verb verb_forget = {"forget", "CAPABILITY MODULE ID [FLAGS]", "Delete the state of a process",
                                 cli_forget_help, cli_forget_run};
