/* mesh rescue: copies the intact records of a damaged store to a new store. */
#include <inttypes.h>
#include <stdio.h>

#include <mesh/store.h>

#include "cli/config/command.h"

static void cli_rescue_help(FILE *to)
{
    fputs(
        "\nReads the store FILE, its journal FILE.journal and what a crash has left beside them, and writes all "
        "states\n"
        "that are as they were saved into a new store NEW. Of a process whose newest state is damaged NEW has the one\n"
        "before, if that is there. FILE stays as it is; no node may have it open.\n\n"
        "Prints how many were whole, and how many damaged or missing. NEW appears only when it is complete.\n",
        to);
}

static int cli_rescue_run(struct args *args)
{
    const char *files[2] = {NULL, NULL};
    struct arg arg;
    int count = 0;
    while (args_next(args, &arg)) {
        if (arg.flag[0] != '\0')
            return command_unknown_flag(&command_rescue, &arg, (const char *const[]){"help", NULL}, false);
        if (count == 2)
            return command_usage_error(&command_rescue, "expected two files, got a third");
        files[count++] = arg.word;
    }
    if (count < 2)
        return command_usage_error(&command_rescue, "expected a store and the name of a new one");
    uint64_t whole, damaged;
    mesh_reason why = {""};
    const int rc = mesh_store_rescue(files[0], files[1], &whole, &damaged, &why);
    if (rc != MESH_OK) {
        fprintf(stderr, "mesh rescue: %s\n", why.text);
        return EXIT_FAILED;
    }
    printf("%" PRIu64 " whole, %" PRIu64 " damaged: %s\n", whole, damaged, files[1]);
    return command_finish(&command_rescue, EXIT_DONE);
}

const struct command command_rescue = {"rescue", "FILE NEW", "Make a new store of what is whole in a damaged one",
                                       cli_rescue_help, cli_rescue_run};
