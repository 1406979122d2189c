/* Cluster demo: four nodes on one machine (game, chat, payment, and a node with all three capabilities) serve the calls
 * of a fifth. One node is killed, one is drained, one joins, and a handler segfaults on another. The final report is
 * computed from the history of all calls and activations (history.h).
 *
 *    mesh_demo_cluster --mesh PROGRAM --module FILE --out FOLDER [--json]
 *
 * Exits with 0 if no process was duplicated, every call had an outcome, and only the kill failed calls or lost updates;
 * else with 1. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "cli/text/args.h"
#include "cli/text/columns.h"
#include "cli/text/text.h"

#include "run.h"

enum {
    CALLER,
    GAME,
    CHAT,
    PAYMENT,
    ALL,
    MORE,
    IDS = 1000,
    RATE = 2000,
    WATCHES = 120,
    CALLS_MAX = 1000000,
    STEADY_MS = 3000,
    PHASE_MS = 5000,
    WARM_MS = 100000,
    STOOD_STILL_MS = 1000,
    KINDS_MAX = 64,
    WORKERS_VARIANT = 2, /* the argument of run_workers, which chooses the number of workers */
};

/* One phase of the demo, with its results. */
struct phase {
    const char *what;
    struct change change; /* CHANGE_SPLIT stands for a phase without a change */
    uint64_t calls, failed, lost, doubled;
    struct moves moves;
    double outage_ms;
};

static const char *const game[] = {"game", NULL}, *const chat[] = {"chat", NULL}, *const payment[] = {"payment", NULL},
                         *const all[] = {"game", "chat", "payment", NULL};

enum { STEADY, KILLED, DRAINED, JOINED, CRASHED, PHASES };

static const char *const titles[PHASES] = {"four nodes, undisturbed", "chat is killed (-9)", "payment is drained",
                                           "a node joins, with all three", "a handler on game segfaults"};

/* ---- playing ----------------------------------------------------------------------------------------------------- */

static bool begin(struct run *r)
{
    const struct load_options load = {
        .capabilities = all, .ids = IDS, .rate = RATE, .watches = WATCHES, .pause_ms = 20, .calls_max = CALLS_MAX};
    fleet_add(&r->fleet, "caller", 0, NULL);
    fleet_add(&r->fleet, "game", 1, game);
    fleet_add(&r->fleet, "chat", 2, chat);
    fleet_add(&r->fleet, "payment", 3, payment);
    fleet_add(&r->fleet, "all", 4, all);
    fleet_add(&r->fleet, "more", 5, all);
    bool done = run_folder(r);
    for (size_t i = GAME; i <= ALL; i++)
        done = done && fleet_launch(&r->fleet, i);
    for (size_t i = GAME; i <= ALL; i++)
        done = done && fleet_await(&r->fleet, i, WARM_MS);
    if (!done || !run_load(r, &load) || !load_warm(&r->load, WARM_MS))
        return false;
    run_wait(r, STEADY_MS); /* lets the shards finish rebalancing */
    load_begin(&r->load);
    return true;
}

/* Advances the progress bar to the next phase. */
static void next_phase(struct run *r)
{
    r->steps = PHASES;
    r->title = titles[r->step++];
}

/* Calls a process with a bug on the node `game`, and waits until that node has died. */
static bool crash_game(struct run *r)
{
    mesh_node *caller = r->load.nodes[0];
    char id[16], owner[MESH_NAME_SIZE] = "";
    for (int n = 0; n < IDS && strcmp(owner, r->fleet.nodes[GAME].name) != 0; n++) {
        snprintf(id, sizeof id, "bug%d", n);
        (void)mesh_owner_node(caller, mesh_shard_for(mesh_str(id)), "game", owner, sizeof owner);
    }
    const mesh_request request = {.module = "Faulty", .capability = "game", .id = mesh_str(id), .timeout_ms = WARM_MS};
    mesh_result result;
    const int first = mesh_call(caller, &request, &result);
    mesh_result_release(&result);
    bool died = false;
    for (const uint64_t until_ns = clock_now_ns() + WARM_MS * UINT64_C(1000000); !died && clock_now_ns() < until_ns;) {
        wait_ns(1000000);
        died = fleet_has_crashed(&r->fleet, GAME);
    }
    const int second = mesh_call(caller, &request, &result);
    mesh_result_release(&result);
    if (died && first == MESH_ECRASHED && second == MESH_EBACKOFF)
        return true;
    progress_clear(&r->progress);
    fprintf(stderr, "demo: the call that segfaulted got %s, its repeat got %s, and its node %s\n",
            mesh_error_name(first), mesh_error_name(second), died ? "ended" : "did not end");
    return false;
}

static bool play(struct run *r)
{
    bool done = true;
    next_phase(r);
    run_change(r, CHANGE_SPLIT, CALLER);
    run_wait(r, STEADY_MS);
    next_phase(r);
    run_change_from(r, CHANGE_LOSS, CHAT, fleet_kill(&r->fleet, CHAT));
    run_wait(r, PHASE_MS);
    next_phase(r);
    run_change(r, CHANGE_LEAVE, PAYMENT);
    done &= fleet_drain(&r->fleet, PAYMENT);
    run_wait(r, PHASE_MS);
    next_phase(r);
    run_change(r, CHANGE_JOIN, MORE);
    done &= fleet_start(&r->fleet, MORE);
    run_wait(r, PHASE_MS);
    next_phase(r);
    run_change(r, CHANGE_LEAVE, GAME);
    done &= crash_game(r);
    run_wait(r, STEADY_MS);
    run_settled(r);
    load_end(&r->load);
    return done;
}

/* ---- telling ----------------------------------------------------------------------------------------------------- */

static bool is_in(const struct phase *p, uint64_t ns)
{
    return ns >= p->change.from_ns && ns < p->change.until_ns;
}

/* Counts the answered updates that a later answer in the phase lacks. */
static uint64_t count_lost(const struct phase *p, const struct history *h)
{
    const struct call_record **latest = must_calloc(h->ids, sizeof *latest);
    uint64_t lost = 0;
    for (const struct call_record *c = h->calls; c < h->calls + h->call_count; c++) {
        if (!call_succeeded(c))
            continue;
        const struct call_record *before = latest[c->id];
        const int64_t found = c->value - call_adds(c);
        if (before != NULL && call_end_ns(before) <= c->start_ns && found < before->value && is_in(p, call_end_ns(c)))
            lost += (uint64_t)(before->value - found);
        latest[c->id] = c;
    }
    free(latest);
    return lost;
}

/* A call counts in the phase in which it began, but a failure in the phase in which it ended, because a kill also fails
 * the calls that are in flight. */
static void count_phase(struct phase *p, const struct run *r)
{
    const struct history *h = &r->load.history;
    uint64_t outages[LOAD_WATCHES_MAX];
    for (size_t i = 0; i < h->call_count; i++) {
        const struct call_record *c = &h->calls[i];
        const uint64_t end_ns = call_end_ns(c);
        p->calls += is_in(p, c->start_ns);
        p->failed += is_in(p, end_ns) && c->error != MESH_OK;
    }
    p->lost = count_lost(p, h);
    p->doubled = history_doubled(h, p->change.from_ns, p->change.until_ns);
    history_moves(h, &p->change, &p->moves);
    const size_t count = history_outages(h, &p->change, r->load.watch_ids, r->load.watch_count, outages);
    for (size_t i = 0; i < count; i++)
        if ((double)outages[i] / 1e6 > p->outage_ms)
            p->outage_ms = (double)outages[i] / 1e6;
}

static void print_json(const struct phase *phases)
{
    static const char *const headings[] = {"what",  "calls",       "failed",  "lost",
                                           "moved", "moved_least", "doubled", "outage_ms"};
    struct columns *table = columns_create(headings, sizeof headings / sizeof headings[0]);
    for (size_t i = 0; i < PHASES; i++) {
        const struct phase *p = &phases[i];
        columns_text(table, mesh_str(p->what));
        columns_number(table, (int64_t)p->calls);
        columns_number(table, (int64_t)p->failed);
        columns_number(table, (int64_t)p->lost);
        columns_number(table, (int64_t)p->moves.moved);
        columns_number(table, (int64_t)p->moves.least);
        columns_number(table, (int64_t)p->doubled);
        columns_number(table, (int64_t)(p->outage_ms + 0.5));
    }
    columns_print_json(table, stdout);
    columns_destroy(table);
}

static void print_phase(const struct phase *p, size_t index)
{
    static const char *const stories[PHASES] = {
        [STEADY] = "All four nodes run",
        [KILLED] = "The node chat is killed with -9, so its processes start again without state",
        [DRAINED] = "The node payment is drained: it hands its processes over with their state",
        [JOINED] = "A node with all three capabilities joins, and takes its share",
        [CRASHED] = "A handler on the node game segfaults: the node hands the others over, and ends"};
    printf(terminal_colours(stdout) ? "\n\033[1m%s\033[0m\n" : "\n%s\n", stories[index]);
    printf("  %" PRIu64 " of %" PRIu64 " %scalls failed, and %" PRIu64 " answered updates were lost.\n", p->failed,
           p->calls, index == CRASHED ? "other " : "", p->lost);
    if (p->moves.moved > 0)
        printf("  %" PRIu64 " processes moved. In a sample, the longest gap in replies was %.0f ms.\n", p->moves.moved,
               p->outage_ms);
}

static void print_kinds(const struct history *h)
{
    uint64_t kinds[KINDS_MAX] = {0};
    for (size_t i = 0; i < h->call_count; i++)
        kinds[h->calls[i].error < KINDS_MAX ? h->calls[i].error : 0]++;
    for (int i = 1; i < KINDS_MAX; i++)
        if (kinds[i] > 0)
            printf("\n%" PRIu64 " of the failed calls got %s:\n  %s\n", kinds[i], mesh_error_name(i), mesh_strerror(i));
}

static bool expect_none(uint64_t count, const char *what)
{
    if (count > 0)
        fprintf(stderr, "demo: %" PRIu64 " %s\n", count, what);
    return count == 0;
}

static bool judge(const struct phase *phases, const struct run *r)
{
    const struct history *h = &r->load.history;
    bool good = expect_none(history_unanswered(h), "calls without an outcome");
    good &= expect_none(history_excess(h), "updates were made twice");
    good &= expect_none(history_contradictions(h), "answers that contradict what the processes have written down");
    good &= expect_none(r->fleet.faults, "nodes ended as they should not");
    for (size_t i = 0; i < PHASES; i++) {
        good &= expect_none(phases[i].doubled, "processes were active twice");
        good &= i == KILLED || expect_none(phases[i].failed, "calls failed, and not by the kill");
        good &= i == KILLED || expect_none(phases[i].lost, "updates were lost, and not by the kill");
    }
    if (!good && (double)r->load.stall_ns / 1e6 >= (double)STOOD_STILL_MS)
        fprintf(stderr, "demo: the machine stood still for %.0f ms meanwhile\n", (double)r->load.stall_ns / 1e6);
    return good;
}

/* Completes the history and prints the report. */
static bool tell(struct run *r, bool json)
{
    struct phase phases[PHASES] = {{0}};
    struct history *h = &r->load.history;
    if (!fleet_read_lifetimes(&r->fleet, h) || r->change_count != PHASES)
        return false;
    history_close(h, r->fleet.deaths, r->fleet.death_count);
    for (size_t i = 0; i < PHASES; i++) {
        phases[i] = (struct phase){.what = titles[i], .change = r->changes[i]};
        count_phase(&phases[i], r);
    }
    if (json) {
        print_json(phases);
    } else {
        for (size_t i = 0; i < PHASES; i++)
            print_phase(&phases[i], i);
        print_kinds(h);
    }
    fflush(stdout);
    if (!judge(phases, r))
        return false;
    fputs("\nOnly the kill lost updates, because these processes are not durable. A durable\n"
          "process saves each update before it replies: see `make demo-durable`.\n"
          "The segfault failed only its own call, and its id was quarantined, so that a\n"
          "retry could not end another node. No process ever ran on two nodes at once.\n",
          json ? stderr : stdout);
    return true;
}

/* ---- the program ------------------------------------------------------------------------------------------------- */

static bool read_words(struct run_options *options, bool *json, int argc, char **argv)
{
    struct args args;
    struct arg arg;
    args_init(&args, argc - 1, argv + 1);
    while (args_next(&args, &arg)) {
        if (strcmp(arg.flag, "json") == 0)
            *json = true;
        else if (strcmp(arg.flag, "mesh") == 0)
            options->program = args_value(&args, &arg);
        else if (strcmp(arg.flag, "module") == 0)
            options->module = args_value(&args, &arg);
        else if (strcmp(arg.flag, "out") == 0)
            options->folder = args_value(&args, &arg);
        else
            return false;
    }
    return options->program != NULL && options->module != NULL && options->folder != NULL;
}

int main(int argc, char **argv)
{
    struct run_options options = {.program = NULL};
    bool json = false;
    text_use_utf8();
    if (!read_words(&options, &json, argc, argv)) {
        fputs("usage: mesh_demo_cluster --mesh PROGRAM --module FILE --out FOLDER [--json]\n", stderr);
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    if (mkdir(options.folder, 0755) != 0 && errno != EEXIST) {
        perror(options.folder);
        return 1;
    }
    struct run *r = must_calloc(1, sizeof *r);
    bool good = run_init(r, &options, "demo", STAGE_LOOPBACK, MORE + 1, run_workers(WORKERS_VARIANT));
    if (good)
        fprintf(stderr,
                "\nFour `mesh run` nodes start on this machine: game, chat, payment, and one with\n"
                "all three capabilities. A fifth node keeps updating 3,000 processes on them.\n"
                "These are not durable: their state is only in their node's memory.\n"
                "In the next half minute a node is killed, one is drained, one joins, and a\n"
                "handler segfaults. Worker threads per node: %" PRIu32 ".\n",
                r->fleet.workers);
    good = good && begin(r) && play(r);
    progress_clear(&r->progress);
    good = good && tell(r, json);
    run_fini(r);
    free(r);
    return good ? 0 : 1;
}
