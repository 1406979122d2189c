/* mesh forget: stops a process and deletes its saved state. */
#include <stdio.h>

#include "cli/client/client.h"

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
    client_help(to);
}

static int cli_forget_request(struct client *c, mesh_term process)
{
    mesh_term capability, module, id;
    mesh_bytes node;
    mesh_buf args, reply;
    mesh_buf_init(&args);
    mesh_buf_init(&reply);
    int code = EXIT_DONE;
    if (mesh_match(process, "[~t, ~t, ~t]", &capability, &module, &id) != MESH_OK ||
        mesh_build(&args, "[~t, ~t, ~t, ~u]", capability, module, id, c->timeout_ms - c->timeout_ms / 10) != MESH_OK)
        code = client_fail(c, mesh_strerror(MESH_ENOMEM));
    if (code == EXIT_DONE)
        code = client_call_holder(c, "forget", mesh_buf_term(&args), &reply);
    if (code == EXIT_DONE && mesh_match(mesh_buf_term(&reply), "{:ok, %{node: ~b}}", &node) != MESH_OK)
        code = client_bad_reply(c, "forget");
    if (code == EXIT_DONE && c->json) {
        fputs("{\"node\": ", stdout);
        columns_json_string(stdout, node);
        puts("}");
    } else if (code == EXIT_DONE) {
        client_write(stdout, node);
        puts(" has forgotten it");
    }
    mesh_buf_fini(&reply);
    mesh_buf_fini(&args);
    return code;
}

static int cli_forget_run(struct args *args)
{
    struct client c;
    mesh_buf process;
    client_init(&c, &command_forget);
    mesh_buf_init(&process);
    int code = client_parse_process(&c, args, &process);
    if (code == EXIT_DONE)
        code = client_connect(&c);
    if (code == EXIT_DONE)
        code = cli_forget_request(&c, mesh_buf_term(&process));
    mesh_buf_fini(&process);
    return client_finish(&c, code);
}

const struct command command_forget = {"forget", "CAPABILITY MODULE ID [FLAGS]", "Delete the state of a process",
                                       cli_forget_help, cli_forget_run};
