/* mesh ps: the processes that wait, and for whom; or those that have most to do. On every node. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/client/busy.h"
#include "cli/client/tables.h"
#include "cli/text/words.h"

static void cli_ps_help(FILE *to)
{
    fputs(
        "\n"
        "  --waiting                          a row for each process that is inside a handler and waits: for a call\n"
        "                                     (of whom), for a task (await), or for something outside of Mesh\n"
        "                                     (blocking). Those that wait longest come first, at most 1,000 of each\n"
        "                                     node\n"
        "  --busy                             the processes that use most of the processors, have the longest\n"
        "                                     mailboxes, or are stuck, at most 256 of each node; mesh top --help says\n"
        "                                     what the columns are\n\n"
        "Rows without a module are tasks. Idle processes are not listed.\n",
        to);
    ask_help(to);
}

static struct columns *cli_ps_table_busy(struct view *view, bool full)
{
    struct busy_rows rows;
    struct columns *t = busy_read(&rows, view) ? busy_table(&rows, full) : NULL;
    busy_fini(&rows);
    return t;
}

static int cli_ps_show(struct ask *a, bool busy)
{
    const char *function = busy ? "busy" : "waits";
    struct view view;
    uint64_t left_out = 0;
    int code = view_begin(&view, a);
    if (code == EXIT_DONE) {
        view_ask(&view, a, function, ask_nothing());
        struct columns *t = busy ? cli_ps_table_busy(&view, a->json) : table_waits(&view, 0, &left_out);
        if (t != NULL)
            ask_print(a, t);
        code = t != NULL ? view_tell_missing(&view, a) : ask_strange(a, function);
        if (t != NULL && left_out > 0)
            fprintf(stderr, "mesh ps: %" PRIu64 " more wait\n", left_out);
    }
    view_fini(&view);
    return code;
}

static int cli_ps_run(struct args *args)
{
    static const char *const flags[] = {"busy", "waiting", ASK_FLAGS, NULL};
    struct ask a;
    struct arg arg;
    bool waiting = false, busy = false;
    int code = EXIT_DONE;
    char quote[QUOTE_SIZE];
    ask_init(&a, &verb_ps);
    while (code == EXIT_DONE && args_next(args, &arg)) {
        if (strcmp(arg.word, "--waiting") == 0)
            waiting = true;
        else if (strcmp(arg.word, "--busy") == 0)
            busy = true;
        else if (arg.flag[0] == '\0')
            code = verb_misuse(&verb_ps, "expected flags, got %s",
                               words_quote(arg.word, strlen(arg.word), quote, sizeof quote));
        else if (!ask_take(&a, args, &arg, &code))
            code = verb_unknown_flag(&verb_ps, &arg, flags, false);
    }
    if (code == EXIT_DONE && waiting == busy)
        code = verb_misuse(&verb_ps, "expected --waiting or --busy%s", busy ? ", not both" : "");
    if (code == EXIT_DONE)
        code = ask_begin(&a);
    if (code == EXIT_DONE)
        code = cli_ps_show(&a, busy);
    return ask_end(&a, code);
}

const struct verb verb_ps = {"ps", "--waiting | --busy [FLAGS]", "List the processes that wait, or that are busiest",
                             cli_ps_help, cli_ps_run};
