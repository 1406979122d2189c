/* mesh top: a live view of cluster activity. A background thread polls the nodes while the main thread draws. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/term/local_buf.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "cli/client/top_render.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"
#include "gateway/routes/findings/survey.h"

enum { INTERVAL_MAX_S = 3600, TOP_TIMEOUT_MS = 1000 };

#define SECOND_NS ((uint64_t)1000000000)

struct cli_top {
    struct client *client;
    uint32_t interval_s;
    bool once;
    struct top_sample samples[3];
    struct top_sample *before, *now, *next; /* point into samples; next is empty between polls */
    mesh_reason why;                        /* why the target did not respond, or "" */

    /* The polling thread owns `next` and `why` while it runs, and writes a byte to the pipe when it is done. */
    pthread_t poller;
    bool polling, answered;
    int pipe[2];
};

static const char cli_top_description[] =
    "Shows nodes, the findings of mesh doctor, busy processes, the most called and the slowest ids, waiting\n"
    "processes, moving shards and capabilities, refreshed every second. Tables that are empty or do not fit are\n"
    "omitted. Press q or Ctrl-C to quit.\n\n"
    "Nodes: CALLS/S counts the calls received by the node's processes. P50 and P99 are the latencies of calls\n"
    "made on the node or received from other nodes. Rates and latencies cover the last interval. ERRORS/S is\n"
    "the sum of failed calls, refused messages and crashes. PARKED counts requests waiting for a shard. A\n"
    "node is marked if it does not respond within a second (or --timeout-ms, if less), and stays listed for a\n"
    "minute after it leaves. If the queried node leaves, another node is queried.\n\n"
    "Busy processes: CORE % is the share of one CPU core, MAILBOX the number of queued messages, and HANDLER\n"
    "MS the time that the handler has held its thread. STATE is stuck (the handler neither returns nor\n"
    "suspends), full (the next message is rejected) or busy. Rows without a module are tasks. Waits under 100\n"
    "ms are not shown.\n\n"
    "Most called and slowest ids: estimates for the last five seconds, from a sample of the handlers. MEAN US\n"
    "and MAX US are handler times, waits included. Up to five ids are shown, from ten messages a second or a\n"
    "mean of 1 ms.\n";

static const struct flag cli_top_flags[] = {{"interval", "SECONDS", "refresh interval",
                                             FLAG_FIELD(struct cli_top, interval_s), .max = INTERVAL_MAX_S,
                                             .fallback = 1, .last_wins = true},
                                            {"once", NULL,
                                             "take two samples, print one report and exit, with code 1 if a node did "
                                             "not respond; --json prints all data as one object",
                                             FLAG_FIELD(struct cli_top, once)},
                                            {0}};

/* ---- Polling ---- */

/* Makes the first other node that responds the new target. */
static bool cli_top_fail_over(struct cli_top *top, mesh_buf *info)
{
    const struct view *known = &top->now->survey.info;
    struct client *c = top->client;
    char failed[MESH_NAME_SIZE];
    memcpy(failed, c->target, sizeof failed);
    for (size_t i = 0; i < known->count; i++) {
        const struct view_node *s = &known->nodes[i];
        if (s->beam || !s->answered || strcmp(s->name, failed) == 0)
            continue;
        memcpy(c->target, s->name, sizeof c->target);
        if (client_try_call(c, c->target, "info", client_no_args(), c->timeout_ms, info, NULL))
            return true;
    }
    memcpy(c->target, failed, sizeof failed);
    return false;
}

/* Polls all nodes into top->next. Returns false if no node responds. */
static bool cli_top_poll(struct cli_top *top)
{
    struct client *c = top->client;
    struct top_sample *next = top->next;
    LOCAL_BUF(info);
    if (!client_try_call(c, c->target, "info", client_no_args(), c->timeout_ms, &info, &top->why) &&
        !cli_top_fail_over(top, &info))
        return false;
    if (!view_read(&next->survey.info, mesh_buf_term(&info)))
        return reason_fail(&top->why, "%s: unexpected reply (incompatible version?)", c->target);
    top->why.text[0] = '\0';
    view_keep_departed(&next->survey.info, &top->now->survey.info);
    const struct admin_request request = client_request(c, "info", client_no_args(), c->timeout_ms);
    survey_take(&next->survey, &request);
    view_copy_nodes(&next->moves, &next->survey.stats);
    view_query(&next->moves, c, "moves", client_no_args());
    /* The target's row shows a failure after the next poll. */
    if (!client_try_call(c, c->target, "capabilities", client_no_args(), c->timeout_ms, &next->capabilities, NULL))
        mesh_buf_clear(&next->capabilities);
    return true;
}

/* Rotates the samples if the poll succeeded, and clears `next`. Returns `answered`. */
static bool cli_top_rotate_samples(struct cli_top *top, bool answered)
{
    struct top_sample *last = top->next;
    if (answered) {
        top_sample_finish(top->next, top->now);
        last = top->before;
        top->before = top->now;
        top->now = top->next;
        top->next = last;
    }
    top_sample_fini(last);
    top_sample_init(last);
    return answered;
}

/* ---- --once ---- */

static int cli_top_show_once(struct cli_top *top)
{
    os_sleep_ns(top->interval_s * SECOND_NS);
    if (!cli_top_rotate_samples(top, cli_top_poll(top)))
        return client_fail(top->client, top->why.text);
    if (top->client->json)
        render_json(top->before, top->now, stdout);
    else
        render_text(top->before, top->now, (struct size){0, 0}, terminal_colours(stdout), stdout);
    return view_report_failures(&top->now->survey.info, top->client);
}

/* ---- Full-screen mode ---- */

/* Polls on a separate thread, because an unresponsive node would block key handling for a second. */
static void *cli_top_poll_thread(void *arg)
{
    struct cli_top *top = arg;
    top->answered = cli_top_poll(top);
    (void)!write(top->pipe[1], "", 1); /* cannot fail: the pipe is empty */
    return NULL;
}

static void cli_top_end_poll(struct cli_top *top)
{
    char byte;
    (void)!read(top->pipe[0], &byte, 1);
    pthread_join(top->poller, NULL);
    top->polling = false;
    cli_top_rotate_samples(top, top->answered);
}

/* Prints the title line: the target and cluster totals, or the error that makes the data stale. */
static void cli_top_put_title(const struct cli_top *top, const char *error, size_t width, FILE *to)
{
    char *line = NULL;
    size_t len = 0, cells = 0;
    FILE *text = text_check_alloc(open_memstream(&line, &len));
    if (error[0] != '\0') {
        fputs(error, text);
    } else {
        fprintf(text, "mesh top: %s, ", top->client->target);
        render_summary(top->before, top->now, text);
        fputs("; q to quit", text);
    }
    fclose(text);
    for (size_t at = 0, n; at < len; at += n) {
        int wide;
        n = text_next_char(line + at, len - at, &wide);
        cells += wide < 0 ? 1 : (size_t)wide;
        if (cells > width)
            break;
        fwrite(wide < 0 ? "?" : line + at, 1, wide < 0 ? 1 : n, to);
    }
    free(line);
    fputc('\n', to);
}

static bool cli_top_draw(const struct cli_top *top, const char *error)
{
    struct size size = screen_size();
    char *text = NULL;
    size_t len = 0;
    FILE *to = text_check_alloc(open_memstream(&text, &len));
    cli_top_put_title(top, error, size.width, to);
    if (size.height > 2) {
        fputc('\n', to);
        size.height -= 2;
        render_text(top->before, top->now, size, terminal_colours(stdout), to);
    }
    bool shown = fclose(to) == 0 && screen_show(text);
    free(text);
    return shown;
}

static void cli_top_watch_screen(struct cli_top *top)
{
    mesh_reason error = {.text = ""};
    uint64_t due_ns = os_now_ns() + top->interval_s * SECOND_NS;
    for (enum screen_event event = SCREEN_RESIZE; event != SCREEN_QUIT;) {
        if (event == SCREEN_TIMEOUT) {
            due_ns = os_now_ns() + top->interval_s * SECOND_NS;
            /* If the thread cannot be created, the next interval retries. */
            top->polling = pthread_create(&top->poller, NULL, cli_top_poll_thread, top) == 0;
        } else {
            if (event == SCREEN_READABLE) {
                cli_top_end_poll(top);
                error = top->why;
            }
            if (!cli_top_draw(top, error.text))
                return;
        }
        event = screen_wait(top->polling ? UINT64_MAX : due_ns, top->pipe[0]);
    }
}

static int cli_top_watch(struct cli_top *top)
{
    if (pipe(top->pipe) != 0)
        return client_fail(top->client, "out of file descriptors");
    if (!screen_begin()) {
        fputs("mesh top: standard input is not a terminal; use --once for a single report\n", stderr);
        return EXIT_USAGE;
    }
    cli_top_watch_screen(top);
    screen_end();
    if (top->polling) { /* do not wait for the poll; exiting also ends the hidden node */
        pthread_detach(top->poller);
        _exit(EXIT_DONE);
    }
    close(top->pipe[0]);
    close(top->pipe[1]);
    return EXIT_DONE;
}

/* ---- Command line ---- */

static int cli_top_check(struct invocation *in)
{
    const struct cli_top *top = in->options;
    if (in->client->json && !top->once)
        return command_usage_error(&command_top, "--json requires --once");
    if (!top->once && (!terminal_is(stdin) || !terminal_is(stdout)))
        return command_usage_error(&command_top, "not a terminal; use --once for a single report");
    return EXIT_DONE;
}

static int cli_top_run(struct invocation *in)
{
    struct cli_top *top = in->options;
    top->client = in->client;
    for (size_t i = 0; i < 3; i++)
        top_sample_init(&top->samples[i]);
    top->before = &top->samples[0];
    top->now = &top->samples[1];
    top->next = &top->samples[2];
    if (top->client->timeout_ms > TOP_TIMEOUT_MS)
        top->client->timeout_ms = TOP_TIMEOUT_MS;
    int code = cli_top_rotate_samples(top, cli_top_poll(top)) ? EXIT_DONE : client_fail(top->client, top->why.text);
    if (code == EXIT_DONE)
        code = top->once ? cli_top_show_once(top) : cli_top_watch(top);
    for (size_t i = 0; i < 3; i++)
        top_sample_fini(&top->samples[i]);
    return code;
}

const struct command command_top = {"top",
                                    "[--interval SECONDS] [--once] [FLAGS]",
                                    "Show live cluster activity",
                                    cli_top_description,
                                    .traits = COMMAND_CLIENT,
                                    .words.surplus = "expected flags, got %s",
                                    .flags = cli_top_flags,
                                    .options_size = sizeof(struct cli_top),
                                    .check = cli_top_check,
                                    .run = cli_top_run};
