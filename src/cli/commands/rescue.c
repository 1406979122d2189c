/* mesh rescue: copies the intact records of a damaged store to a new store. */
#include <inttypes.h>
#include <stdio.h>

#include <mesh/store.h>

#include "cli/config/command.h"

static void cli_rescue_help(FILE *to)
{
    fputs("\nReads the store FILE, its journal FILE.journal and any files left by a crash, and copies every intact\n"
          "state to the new store NEW. If the latest state of a process is damaged, the previous one is used if\n"
          "available. FILE is not modified, and no node may have it open.\n\n"
          "Prints the numbers of intact (\"whole\") and of damaged or missing states. NEW appears only once it is\n"
          "complete.\n",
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
            return command_usage_error(&command_rescue, "expected only two files");
        files[count++] = arg.word;
    }
    if (count < 2)
        return command_usage_error(&command_rescue, "expected the damaged store and a name for the new store");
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

const struct command command_rescue = {"rescue", "FILE NEW", "Recover the intact data from a damaged store",
                                       cli_rescue_help, cli_rescue_run};
