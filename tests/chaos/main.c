/* mesh_chaos: runs fault scenarios on real nodes and checks the guarantees of each.
 *
 *    mesh_chaos --mesh PROGRAM --module FILE [--durable FILE] [--clock FILE] --out FOLDER [--brief] [--untimed]
 *               [--part N/M] [SCENARIO...]
 *    mesh_chaos --list
 *
 * Without names it runs all scenarios that need not be named; with --part, every M-th scenario, starting with the N-th.
 *
 * The modules are built from account.c, and the clock from wall_clock.c. A scenario is skipped if it needs a missing
 * module, the clock or PostgreSQL. MESH_TEST_WORKERS sets the workers of every node; by default their number depends on
 * MESH_TEST_SEED and the scenario.
 *
 * Writes one line per scenario to FOLDER/report.jsonl, and the nodes' logs to a folder per scenario. Exits with 0 if
 * all guarantees held, 1 if one was violated or a scenario could not run (--brief skips those that this machine cannot
 * run), and 2 on a usage error. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/util/alloc.h"
#include "cli/text/args.h"
#include "cli/text/text.h"

#include "report.h"
#include "scenarios.h"

enum { SCENARIOS_MAX = 64, TURNS_MAX = 3, DISTURBED_MS = 1000 };

struct wishes {
    struct run_options options;
    const struct scenario *chosen[SCENARIOS_MAX];
    size_t count;
};

static bool misuse(const char *what, const char *word)
{
    fprintf(stderr,
            "chaos: %s: %s\nusage: mesh_chaos --mesh PROGRAM --module FILE [--durable FILE] [--clock FILE] --out "
            "FOLDER [--brief] "
            "[--untimed] [--part N/M] [SCENARIO...]\n",
            what, word);
    return false;
}

static bool choose(struct wishes *w, const char *name)
{
    for (size_t i = 0; i < scenario_count && w->count < SCENARIOS_MAX; i++) {
        if (strcmp(scenarios[i].name, name) != 0)
            continue;
        w->chosen[w->count++] = &scenarios[i];
        return true;
    }
    return misuse("no such scenario", name);
}

/* Chooses every M-th scenario, starting with the N-th. `part` is "N/M", with one digit each. */
static bool choose_part(struct wishes *w, const char *part)
{
    if (strlen(part) != 3 || part[1] != '/' || part[0] < '1' || part[0] > part[2] || part[2] > '9')
        return misuse("no such part", part);
    int position = 0;
    for (size_t i = 0; i < scenario_count; i++) {
        if (scenarios[i].by_name || (w->options.brief && scenarios[i].brief.nodes == 0))
            continue;
        if (position++ % (part[2] - '0') == part[0] - '1')
            w->chosen[w->count++] = &scenarios[i];
    }
    return true;
}

static bool read_words(struct wishes *w, int argc, char **argv)
{
    struct args args;
    struct arg arg;
    const char *part = "1/1";
    args_init(&args, argc - 1, argv + 1);
    w->options.timed = true;
    while (args_next(&args, &arg)) {
        const char **value = NULL;
        if (arg.flag[0] == '\0' && !choose(w, arg.word))
            return false;
        if (arg.flag[0] == '\0')
            continue;
        if (strcmp(arg.flag, "mesh") == 0)
            value = &w->options.program;
        else if (strcmp(arg.flag, "module") == 0)
            value = &w->options.module;
        else if (strcmp(arg.flag, "durable") == 0)
            value = &w->options.durable;
        else if (strcmp(arg.flag, "clock") == 0)
            value = &w->options.clock;
        else if (strcmp(arg.flag, "out") == 0)
            value = &w->options.folder;
        else if (strcmp(arg.flag, "part") == 0)
            value = &part;
        else if (strcmp(arg.flag, "brief") == 0)
            w->options.brief = true;
        else if (strcmp(arg.flag, "untimed") == 0)
            w->options.timed = false;
        else
            return misuse("no such flag", arg.word);
        if (value != NULL && (*value = args_value(&args, &arg)) == NULL)
            return misuse("a value is missing", arg.word);
    }
    if (w->options.program == NULL || w->options.module == NULL || w->options.folder == NULL)
        return misuse("a flag is missing", "--mesh, --module or --out");
    return w->count > 0 || choose_part(w, part);
}

static void play_once(const struct scenario *s, const struct run_options *options, struct report *report)
{
    struct run *r = must_calloc(1, sizeof *r);
    const bool played = scenario_play(s, options, r);
    report_write_calls(r);
    report_make(report, s, r, played);
    report_write_timeline(r);
    run_fini(r);
    free(r);
}

/* Renames the scenario's folder, which its next turn would overwrite. */
static void keep_logs(const struct scenario *s, const struct run_options *options, int turn)
{
    char folder[RUN_FOLDER_SIZE], kept[RUN_FOLDER_SIZE + 32];
    snprintf(folder, sizeof folder, "%s/%s", options->folder, s->name);
    snprintf(kept, sizeof kept, "%s.stalled_%d", folder, turn);
    if (rename(folder, kept) != 0)
        perror(kept);
}

/* Runs a scenario, and repeats it if it failed while the machine stalled. A stall stops all nodes at once, for which
 * Mesh guarantees nothing. Wrong data in durable processes is never excused. */
static void play(const struct scenario *s, const struct run_options *options, struct report *report)
{
    for (int turn = 1; turn <= TURNS_MAX; turn++) {
        play_once(s, options, report);
        if (report->broken[0] == '\0' || report->stall_ms < (double)DISTURBED_MS || report->wrong_data)
            return;
        fprintf(stderr, "chaos: %s; but the machine stood still for %.0f ms meanwhile%s\n", report->broken,
                report->stall_ms, turn < TURNS_MAX ? ": once more" : "");
        keep_logs(s, options, turn);
    }
}

/* Returns the name of a requirement of the scenario that is missing here, or NULL. */
static const char *lack_of(const struct scenario *s, const struct run_options *options)
{
    if (!stage_possible(s->network))
        return s->network == STAGE_ROUTED ? "root and /dev/net/tun" : "root, for network namespaces";
    if (s->store != SCENARIO_IN_MEMORY && !database_is_installed())
        return "PostgreSQL";
    if (s->pooled && !database_can_pool())
        return "pgbouncer";
    if (s->store == SCENARIO_DURABLE && options->durable == NULL)
        return "--durable";
    return s->steps_clock && options->clock == NULL ? "--clock" : NULL;
}

/* Runs the chosen scenarios in turn, and returns the number of reports. Skips those that cannot run here. */
static size_t play_all(const struct wishes *w, struct report *reports, FILE *lines)
{
    size_t count = 0;
    for (size_t i = 0; i < w->count; i++) {
        const struct scenario *s = w->chosen[i];
        const char *lack = lack_of(s, &w->options);
        if (lack != NULL) {
            fprintf(stderr, "skipped: the scenario %s needs %s\n", s->name, lack);
            continue;
        }
        fprintf(stderr, "[%zu/%zu] %s: %s\n", i + 1, w->count, s->name, s->about);
        play(s, &w->options, &reports[count]);
        report_json(&reports[count++], lines);
        fflush(lines);
    }
    return count;
}

int main(int argc, char **argv)
{
    struct wishes w = {.count = 0};
    struct report reports[SCENARIOS_MAX];
    char path[RUN_FOLDER_SIZE + 16];
    text_use_utf8();
    if (argc == 2 && strcmp(argv[1], "--list") == 0) {
        for (size_t i = 0; i < scenario_count; i++)
            puts(scenarios[i].name);
        return 0;
    }
    if (!read_words(&w, argc, argv))
        return 2;
    signal(SIGPIPE, SIG_IGN);
    if (mkdir(w.options.folder, 0755) != 0 && errno != EEXIST) {
        perror(w.options.folder);
        return 1;
    }
    snprintf(path, sizeof path, "%s/report.jsonl", w.options.folder);
    FILE *lines = fopen(path, "we");
    if (lines == NULL) {
        perror(path);
        return 1;
    }
    const size_t count = play_all(&w, reports, lines);
    fclose(lines);
    report_table(reports, count, stdout);
    if (w.options.brief && count == 0 && w.count == 1)
        return 77; /* the exit code that ctest reports as skipped */
    bool kept = count == w.count || (w.options.brief && count > 0);
    for (size_t i = 0; i < count; i++)
        kept &= reports[i].broken[0] == '\0';
    return kept ? 0 : 1;
}
