/* mesh top: what a cluster does, as it does it. */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/client/picture.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/words.h"

enum { INTERVAL_MAX_S = 3600, ANSWER_MS = 1000 };

#define SECOND_NS ((uint64_t)1000000000)

struct cli_top {
    struct ask ask;
    uint64_t interval_s;
    bool once;
    struct answers rounds[3];
    struct answers *before, *now, *next; /* those: next is empty but while it is asked for */
    mesh_reason why;                     /* the target has not answered; "": it has */

    /* A round under way, which has next and why; the thread writes a byte to the pipe when it is done. */
    pthread_t asker;
    bool asking, answered;
    int pipe[2];
};

static void cli_top_help(FILE *to)
{
    fputs(
        "\nThe nodes, the busiest processes, who waits for whom, shards under way and what the nodes can do, again "
        "every\n"
        "second; q or Ctrl-C leaves. What is empty or does not fit is left out.\n\n"
        "Nodes: CALLS/S are those that its processes got; P50 and P99 say how long calls took that were made there\n"
        "or came there from other nodes. They and the other rates are of the time between two answers. ERRORS/S are\n"
        "timeouts, full mailboxes, refusals and crashes together, PARKED are requests that wait for a shard. A node\n"
        "that does not answer within a second, or --timeout-ms if that is less, is shown so, and one that has gone for "
        "a\n"
        "minute more. When the node that is asked goes, another one is asked.\n\n"
        "Busy processes: CORE % is the share of a processor, MAILBOX how many messages wait, HANDLER MS for how long\n"
        "a handler has kept its thread. They are stuck (the handler neither returns nor suspends), full (the next\n"
        "message is refused), or busy. Rows without a module are tasks. Waits are shown from 100 ms on.\n\n"
        "  --interval SECONDS                 between two pictures (default: 1)\n"
        "  --once                             one picture, after two answers, for pipes and scripts; exit code 1 if\n"
        "                                     a node has not answered; with --json an object, with everything\n",
        to);
    ask_help(to);
}

/* ---- asking ------------------------------------------------------------------------------------------------------ */

static void cli_top_ask_next(struct cli_top *top, struct view *view, const struct view *before, const char *function)
{
    view_again(view, before);
    view_ask(view, &top->ask, function, ask_nothing());
}

/* The target does not answer: one of the others does, and is asked from now on. */
static bool cli_top_ask_another(struct cli_top *top, mesh_buf *info)
{
    const struct view *known = &top->now->info;
    struct ask *a = &top->ask;
    mesh_reason reason;
    for (size_t i = 0; i < known->count; i++) {
        const struct seen *s = &known->seen[i];
        if (s->beam || !s->answered || strcmp(s->name, a->target) == 0)
            continue;
        mesh_buf_clear(info);
        if (ask_try(a, s->name, "info", ask_nothing(), a->timeout_ms, info, &reason)) {
            memcpy(a->target, s->name, sizeof a->target);
            return true;
        }
    }
    return false;
}

/* Asks all, into next. False: nobody answers. */
static bool cli_top_ask_all(struct cli_top *top)
{
    struct ask *a = &top->ask;
    struct answers *next = top->next;
    mesh_buf info;
    mesh_buf_init(&info);
    top->why.text[0] = '\0';
    bool ok = ask_try(a, a->target, "info", ask_nothing(), a->timeout_ms, &info, &top->why) ||
              cli_top_ask_another(top, &info);
    if (ok && !view_read(&next->info, mesh_buf_term(&info)))
        ok = words_fail(&top->why, "%s: its answer is not understood: it is of another version", a->target);
    mesh_buf_fini(&info);
    if (!ok)
        return false;
    top->why.text[0] = '\0';
    view_remember(&next->info, &top->now->info);
    view_ask(&next->info, a, "info", ask_nothing());
    cli_top_ask_next(top, &next->stats, &next->info, "stats");
    cli_top_ask_next(top, &next->waits, &next->stats, "waits");
    cli_top_ask_next(top, &next->busy, &next->stats, "busy");
    cli_top_ask_next(top, &next->moves, &next->stats, "moves");
    mesh_reason reason; /* that of a target which has answered until now: its row says so next time */
    if (!ask_try(a, a->target, "capabilities", ask_nothing(), a->timeout_ms, &next->capabilities, &reason)) {
        mesh_buf_fini(&next->capabilities);
        mesh_buf_init(&next->capabilities);
    }
    return true;
}

/* What was asked for is now what is known, and what was known what was there before; if the target has answered. */
static bool cli_top_take_answers(struct cli_top *top, bool answered)
{
    struct answers *last = top->next;
    if (answered) {
        answers_settle(top->next, top->now);
        last = top->before;
        top->before = top->now;
        top->now = top->next;
        top->next = last;
    }
    answers_fini(last);
    answers_init(last);
    return answered;
}

/* ---- once -------------------------------------------------------------------------------------------------------- */

static void cli_top_pause_s(uint64_t seconds)
{
    struct timespec left = {.tv_sec = (time_t)seconds};
    while (nanosleep(&left, &left) != 0)
        continue;
}

static int cli_top_show_once(struct cli_top *top)
{
    if (!cli_top_take_answers(top, cli_top_ask_all(top)))
        return ask_fail(&top->ask, top->why.text);
    cli_top_pause_s(top->interval_s);
    if (!cli_top_take_answers(top, cli_top_ask_all(top)))
        return ask_fail(&top->ask, top->why.text);
    if (top->ask.json)
        picture_print_json(top->before, top->now, stdout);
    else
        picture_print(top->before, top->now, (struct size){0, 0}, terminal_colours(stdout), stdout);
    return view_tell_missing(&top->now->info, &top->ask);
}

/* ---- in place ---------------------------------------------------------------------------------------------------- */

/* Keys are heard while nodes are asked: one that stands still takes a second. */
static void *cli_top_ask_aside(void *arg)
{
    struct cli_top *top = arg;
    top->answered = cli_top_ask_all(top);
    ssize_t written = write(top->pipe[1], "", 1); /* an empty pipe takes it */
    (void)written;
    return NULL;
}

/* Without a thread there is another chance at the next time. */
static void cli_top_begin_round(struct cli_top *top)
{
    top->asking = pthread_create(&top->asker, NULL, cli_top_ask_aside, top) == 0;
}

static void cli_top_end_round(struct cli_top *top)
{
    char byte;
    ssize_t n = read(top->pipe[0], &byte, 1);
    (void)n;
    pthread_join(top->asker, NULL);
    top->asking = false;
    cli_top_take_answers(top, top->answered);
}

/* The first line: whom it asked and what there is in all, or why that is what was. */
static void cli_top_put_title(const struct cli_top *top, const char *trouble, size_t width, FILE *to)
{
    char *line = NULL;
    size_t len = 0, places = 0;
    FILE *text = open_memstream(&line, &len);
    if (text == NULL)
        return;
    if (trouble[0] != '\0') {
        fputs(trouble, text);
    } else {
        fprintf(text, "mesh top: %s, ", top->ask.target);
        picture_print_sum(top->before, top->now, text);
        fputs("; q leaves", text);
    }
    fclose(text);
    for (size_t at = 0, n; at < len; at += n) {
        int wide;
        n = words_character(line + at, len - at, &wide);
        places += wide < 0 ? 1 : (size_t)wide;
        if (places > width)
            break;
        fwrite(wide < 0 ? "?" : line + at, 1, wide < 0 ? 1 : n, to);
    }
    free(line);
    fputc('\n', to);
}

static bool cli_top_draw(const struct cli_top *top, const char *trouble)
{
    struct size size;
    char *text = NULL;
    size_t len = 0;
    screen_size(&size.width, &size.height);
    FILE *to = open_memstream(&text, &len);
    if (to == NULL)
        return false;
    cli_top_put_title(top, trouble, size.width, to);
    if (size.height > 2) {
        fputc('\n', to);
        size.height -= 2;
        picture_print(top->before, top->now, size, terminal_colours(stdout), to);
    }
    bool shown = fclose(to) == 0 && screen_show(text);
    free(text);
    return shown;
}

static void cli_top_watch_screen(struct cli_top *top)
{
    mesh_reason trouble = {.text = ""};
    uint64_t due_ns = terminal_now_ns() + top->interval_s * SECOND_NS;
    for (enum screen_event event = SCREEN_RESIZE; event != SCREEN_LEAVE;) {
        if (event == SCREEN_TIME) {
            due_ns = terminal_now_ns() + top->interval_s * SECOND_NS;
            cli_top_begin_round(top);
        } else {
            if (event == SCREEN_NEWS) {
                cli_top_end_round(top);
                trouble = top->why;
            }
            if (!cli_top_draw(top, trouble.text))
                return;
        }
        event = screen_wait(top->asking ? UINT64_MAX : due_ns, top->pipe[0]);
    }
}

static int cli_top_watch(struct cli_top *top)
{
    if (!cli_top_take_answers(top, cli_top_ask_all(top)))
        return ask_fail(&top->ask, top->why.text);
    if (pipe(top->pipe) != 0)
        return ask_fail(&top->ask, "no descriptors are left");
    if (!screen_begin()) {
        fputs("mesh top: standard input is no terminal; --once shows one picture\n", stderr);
        return EXIT_USAGE;
    }
    cli_top_watch_screen(top);
    screen_end();
    if (top->asking) { /* nobody waits for the answers: the end of the program ends its node too */
        pthread_detach(top->asker);
        _exit(EXIT_DONE);
    }
    close(top->pipe[0]);
    close(top->pipe[1]);
    return EXIT_DONE;
}

/* ---- the command line -------------------------------------------------------------------------------------------- */

static int cli_top_take_interval(struct cli_top *top, const char *text)
{
    char quote[QUOTE_SIZE];
    unsigned long n = 0;
    if (text == NULL)
        return verb_misuse(&verb_top, "--interval: expected a value");
    if (text[0] != '\0' && text[strspn(text, "0123456789")] == '\0' && strlen(text) <= 4)
        n = strtoul(text, NULL, 10);
    if (n == 0 || n > INTERVAL_MAX_S)
        return verb_misuse(&verb_top, "--interval: expected seconds, 1 to %d, got %s", INTERVAL_MAX_S,
                           words_quote(text, strlen(text), quote, sizeof quote));
    top->interval_s = n;
    return EXIT_DONE;
}

static int cli_top_take_all(struct cli_top *top, struct args *args)
{
    static const char *const flags[] = {"interval", "once", ASK_FLAGS, NULL};
    struct arg arg;
    int code = EXIT_DONE;
    char quote[QUOTE_SIZE];
    while (code == EXIT_DONE && args_next(args, &arg)) {
        if (strcmp(arg.word, "--once") == 0)
            top->once = true;
        else if (strcmp(arg.flag, "interval") == 0)
            code = cli_top_take_interval(top, args_value(args, &arg));
        else if (arg.flag[0] == '\0')
            code = verb_misuse(&verb_top, "expected flags, got %s",
                               words_quote(arg.word, strlen(arg.word), quote, sizeof quote));
        else if (!ask_take(&top->ask, args, &arg, &code))
            code = verb_unknown_flag(&verb_top, &arg, flags, false);
    }
    if (code == EXIT_DONE && top->ask.json && !top->once)
        code = verb_misuse(&verb_top, "--json goes with --once");
    if (code == EXIT_DONE && !top->once && (!terminal_is(stdin) || !terminal_is(stdout)))
        code = verb_misuse(&verb_top, "this is no terminal; --once shows one picture");
    return code;
}

static int cli_top_run(struct args *args)
{
    struct cli_top top = {.interval_s = 1};
    ask_init(&top.ask, &verb_top);
    for (size_t i = 0; i < 3; i++)
        answers_init(&top.rounds[i]);
    top.before = &top.rounds[0];
    top.now = &top.rounds[1];
    top.next = &top.rounds[2];
    int code = cli_top_take_all(&top, args);
    if (code == EXIT_DONE)
        code = ask_begin(&top.ask);
    if (top.ask.timeout_ms > ANSWER_MS)
        top.ask.timeout_ms = ANSWER_MS;
    if (code == EXIT_DONE)
        code = top.once ? cli_top_show_once(&top) : cli_top_watch(&top);
    for (size_t i = 0; i < 3; i++)
        answers_fini(&top.rounds[i]);
    return ask_end(&top.ask, code);
}

const struct verb verb_top = {"top", "[--interval SECONDS] [--once] [FLAGS]", "Watch a cluster at work", cli_top_help,
                              cli_top_run};
