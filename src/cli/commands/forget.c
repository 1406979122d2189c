/* mesh forget: stops a process and deletes its saved state. */
#include <stdio.h>

#include "cli/client/client.h"

static void cli_forget_help(FILE *to)
{
    fputs("\nStops the process if it is running, and deletes its state and reminders, even if the module cannot read\n"
          "that state. The next message starts it afresh with init; queued messages are then handled in order.\n\n"
          "A durable process keeps its undelivered posts and the records that detect duplicate posts and idempotency\n"
          "keys. It is not an error if the process does not exist.\n",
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
        puts(" has deleted the process's state");
    }
    mesh_buf_fini(&reply);
    mesh_buf_fini(&args);
    return code;
}

static int cli_forget_run(struct args *args)
{
    return client_run_on_process(&command_forget, args, cli_forget_request);
}

const struct command command_forget = {"forget", "CAPABILITY MODULE ID [FLAGS]", "Delete the state of a process",
                                       cli_forget_help, cli_forget_run};
