/* The chaos scenario `poison`: messages whose handler fails, on real nodes under load that are restarted when they die.
 *
 *    mesh_poison --mesh PROGRAM --module FILE --out FOLDER [--brief] [GROUP...]
 *
 * A group is a cluster or a single node, with or without crash reports. It gets each kind of poison by each path, one
 * after the other. The groups run side by side, in child processes, because they mostly wait. Most shorten the
 * quarantine; the times are checked as lower bounds, so a slow machine cannot violate them.
 *
 * Prints a row for each message, and then the promises. Exits with 0 if all were kept, 1 if not, and 2 on a usage
 * error. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "cli/text/args.h"
#include "cli/text/columns.h"
#include "cli/text/text.h"

#include "poison_cluster.h"

enum poison_kind { ERROR, EXCEPTION, SEGFAULT, ABORT, OVERFLOW, KINDS };
enum poison_path { BY_CALL, BY_POST, BY_RETURN, BY_REMINDER, PATHS };

enum {
    ATTEMPTS = 4, /* must match poison_module.cpp */
    DEFAULT_QUARANTINE_MS = 30000,
    CLOCK_GRAIN_MS = 2, /* nodes keep times in whole milliseconds */
    ASK_MS = 50,        /* the pause between two calls or queries about a poison message */
    CASES_MAX = KINDS * PATHS,
    TIMES_MAX = 64,
    ID_SIZE = 32,
    TURNS_MAX = 3,
};

static const char *const kind_names[KINDS] = {"error", "exception", "segfault", "abort", "overflow"};
static const char *const path_names[PATHS] = {"call", "post", "returned", "reminder"};

struct group {
    struct poison_setup setup;
    /* A bit mask of the paths to test, each only with a segfault. If it is 0, every path gets every kind of poison. */
    uint32_t paths;
};

static const struct group groups[] = {
    {{"cluster", 3, true, 500, 100, 0}, 0},
    {{"cluster_silent", 3, false, 500, 100, 0}, 0},
    {{"single", 1, true, 500, 100, 0}, 0},
    {{"single_silent", 1, false, 500, 100, 0}, 0},
    {{"crowded", 3, true, 500, 100, 15000}, 1 << BY_REMINDER},
    {{"default", 3, true, 0, 2000, 0}, 1 << BY_CALL | 1 << BY_POST},
    {{"default_silent", 3, false, 0, 2000, 0}, 1 << BY_REMINDER},
    {{"default_single", 1, true, 0, 2000, 0}, 1 << BY_RETURN},
};
enum { GROUPS = sizeof groups / sizeof groups[0] };

/* One poison message and its effects. */
struct outcome {
    enum poison_kind kind;
    enum poison_path path;
    bool ended;        /* the message has failed its caller, been returned, or become a dead letter */
    bool recovered;    /* afterwards all other processes answered, and finally the poisoned one too */
    uint32_t attempts; /* how often the handler ran */
    uint32_t deaths;   /* node deaths; for a repeated call, only those within twice the quarantine */
    int64_t apart_ms;  /* the shortest gap between two deaths that must be a quarantine apart, or -1 */
    struct poison_counts counts;
};

/* A group's results, in memory that the child shares with the parent. */
struct results {
    bool chosen, played, was_slow;
    uint32_t workers, quarantine_ms;
    struct outcome outcomes[CASES_MAX];
    size_t count;
    uint64_t stray_deaths;  /* deaths that no attempt explains, and exits without a signal */
    uint64_t stray_letters; /* dead letters of anything but the poison */
};

static uint32_t quarantine_ms_of(const struct poison_setup *setup)
{
    return setup->quarantine_ms != 0 ? setup->quarantine_ms : DEFAULT_QUARANTINE_MS;
}

static bool is_fatal(const struct outcome *o)
{
    return o->kind >= SEGFAULT;
}

/* Returns the id that is asked to send the poison, or with `target`, the id whose handler fails. */
static const char *id_of(const struct outcome *o, bool target, char id[ID_SIZE])
{
    snprintf(id, ID_SIZE, "%s%s-%s", target && o->path == BY_POST ? "to-" : "", path_names[o->path],
             kind_names[o->kind]);
    return id;
}

/* ---- The log of attempts ---- */

struct attempts {
    size_t count, fatal_count;
    uint64_t fatal_ns[TIMES_MAX]; /* the times of the attempts that killed their node, in order */
};

static int compare_times(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

static bool has_died(const struct poison_cluster *c, uint32_t pid)
{
    for (size_t i = 0; i < c->death_count; i++)
        if (c->dead[i] == pid)
            return true;
    return false;
}

static struct attempts read_attempts(const struct poison_cluster *c, const struct outcome *o)
{
    struct attempts all = {0};
    char id[ID_SIZE], path[RUN_FOLDER_SIZE + 32];
    id_of(o, true, id);
    for (size_t node = 0; node < c->run.fleet.count; node++) {
        struct lifetime_event e;
        snprintf(path, sizeof path, "%s/%s.lives", c->run.folder, c->run.fleet.nodes[node].alias);
        FILE *in = fopen(path, "rbe");
        while (in != NULL && fread(&e, sizeof e, 1, in) == 1) {
            if (e.id_len != strlen(id) || memcmp(e.id, id, e.id_len) != 0)
                continue;
            all.count++;
            if (is_fatal(o) && has_died(c, (uint32_t)(e.activation >> 32)) && all.fatal_count < TIMES_MAX)
                all.fatal_ns[all.fatal_count++] = e.at_ns;
        }
        if (in != NULL)
            fclose(in);
    }
    qsort(all.fatal_ns, all.fatal_count, sizeof all.fatal_ns[0], compare_times);
    return all;
}

/* Without crash reports the first death is unforeseen, and the second may follow at once. */
static void measure_deaths(const struct poison_setup *setup, const struct attempts *all, struct outcome *o)
{
    const uint64_t window_ns = UINT64_C(2000000) * quarantine_ms_of(setup);
    o->attempts = (uint32_t)all->count;
    o->apart_ms = -1;
    for (size_t i = 0; i < all->fatal_count; i++) {
        o->deaths += o->path != BY_CALL || all->fatal_ns[i] - all->fatal_ns[0] <= window_ns;
        if (i < (setup->crash_reports ? 1 : 2))
            continue;
        const int64_t apart_ms = (int64_t)((all->fatal_ns[i] - all->fatal_ns[i - 1]) / 1000000);
        if (o->apart_ms < 0 || apart_ms < o->apart_ms)
            o->apart_ms = apart_ms;
    }
}

/* ---- Playing a group ---- */

static uint64_t after_ms(uint64_t ms)
{
    return clock_now_ns() + ms * 1000000;
}

static void pass_time(struct poison_cluster *c, uint32_t ms)
{
    for (const uint64_t until_ns = after_ms(ms); clock_now_ns() < until_ns;)
        poison_cluster_tick(c);
}

/* Polls a condition until it holds. The time limit allows for the first and the second quarantine. */
static bool await(struct poison_cluster *c, bool (*holds)(struct poison_cluster *c, const struct outcome *o),
                  const struct outcome *o)
{
    const uint64_t until_ns = after_ms(POISON_PATIENCE_MS + UINT64_C(4) * quarantine_ms_of(&c->setup));
    while (!holds(c, o)) {
        if (clock_now_ns() >= until_ns)
            return false;
        pass_time(c, ASK_MS);
    }
    return true;
}

static int send_poison(struct poison_cluster *c, const struct outcome *o)
{
    char id[ID_SIZE], message[64];
    int64_t reply;
    snprintf(message, sizeof message, "{:%s, :%s}", path_names[o->path], kind_names[o->kind]);
    return poison_cluster_call(c, id_of(o, false, id), message, &reply);
}

/* Requests the poison, and returns whether the request arrived. The node may die before it replies. */
static bool is_armed(struct poison_cluster *c, const struct outcome *o)
{
    return send_poison(c, o) == MESH_OK || read_attempts(c, o).count > 0;
}

static bool is_given_up(struct poison_cluster *c, const struct outcome *o)
{
    char id[ID_SIZE];
    int64_t returns = 0;
    if (o->path != BY_POST)
        return poison_cluster_dead_letters(c, id_of(o, true, id)) == 1;
    return poison_cluster_call(c, id_of(o, false, id), ":returns", &returns) == MESH_OK && returns == 1;
}

static bool serves_again(struct poison_cluster *c, const struct outcome *o)
{
    char id[ID_SIZE];
    int64_t returns;
    return poison_cluster_call(c, id_of(o, true, id), ":returns", &returns) == MESH_OK;
}

static bool deaths_are_noticed(struct poison_cluster *c, const struct outcome *o)
{
    const struct attempts all = read_attempts(c, o);
    return !is_fatal(o) || all.fatal_count == all.count;
}

/* With crash reports, a client repeats a fatal call for twice the quarantine, which is a minute by default. Without
 * them nothing quarantines the process, so the client calls only once. */
static bool call_poison(struct poison_cluster *c, const struct outcome *o)
{
    const bool repeats = is_fatal(o) && c->setup.crash_reports;
    const uint64_t until_ns = after_ms(repeats ? UINT64_C(2) * quarantine_ms_of(&c->setup) : 0);
    const int error = send_poison(c, o);
    bool refused = error == (is_fatal(o) && !c->setup.crash_reports ? MESH_ELOST : MESH_ECRASHED);
    while (clock_now_ns() < until_ns) {
        refused = send_poison(c, o) != MESH_OK && refused;
        poison_cluster_tick(c);
    }
    return refused;
}

static void play_case(struct poison_cluster *c, struct outcome *o)
{
    c->counts = (struct poison_counts){0};
    poison_cluster_call_crowd(c);
    o->ended = o->path == BY_CALL ? call_poison(c, o) : await(c, is_armed, o) && await(c, is_given_up, o);
    o->recovered = await(c, deaths_are_noticed, o) && poison_cluster_settle(c);
    poison_cluster_call_crowd(c);
    o->counts = c->counts;
}

/* With --brief, each path gets one fatal kind, and the two other kinds run once each. The pairs differ by group. */
static bool is_played(const struct group *g, enum poison_kind kind, enum poison_path path, bool brief)
{
    const size_t turn = (size_t)(g - groups) + run_seed();
    if (g->paths != 0)
        return kind == SEGFAULT && (g->paths & 1U << path) != 0;
    return !brief || (kind >= SEGFAULT ? (path + turn) % 3 == kind - SEGFAULT : (kind + turn) % PATHS == path);
}

static void count_strays(struct poison_cluster *c, struct results *r)
{
    uint64_t deaths = 0, letters = 0;
    for (struct outcome *o = r->outcomes; o < r->outcomes + r->count; o++) {
        const struct attempts all = read_attempts(c, o);
        measure_deaths(&c->setup, &all, o);
        deaths += all.fatal_count;
        letters += o->path >= BY_RETURN && o->ended;
    }
    int found = -1;
    for (const uint64_t until_ns = after_ms(POISON_PATIENCE_MS); found < 0 && clock_now_ns() < until_ns;)
        found = poison_cluster_dead_letters(c, NULL);
    r->played = found >= 0;
    r->stray_letters = found >= 0 && (uint64_t)found > letters ? (uint64_t)found - letters : 0;
    r->stray_deaths = (c->death_count > deaths ? c->death_count - deaths : 0) + c->run.fleet.faults;
}

static void play_group(const struct group *g, const struct run_options *options, struct results *r)
{
    struct poison_cluster *c = must_calloc(1, sizeof *c);
    struct poison_setup setup = g->setup;
    if (options->brief)
        setup.quarantine_ms /= 2;
    *r = (struct results){.chosen = true, .workers = run_workers((size_t)(g - groups))};
    bool goes_on = poison_cluster_begin(c, options, &setup, r->workers);
    const bool began = goes_on;
    for (enum poison_path path = 0; path < PATHS; path++)
        for (enum poison_kind kind = 0; kind < KINDS && goes_on; kind++) {
            if (!is_played(g, kind, path, options->brief))
                continue;
            struct outcome *o = &r->outcomes[r->count++];
            *o = (struct outcome){.kind = kind, .path = path};
            play_case(c, o);
            goes_on = o->recovered;
        }
    for (struct outcome *o = r->outcomes; goes_on && o < r->outcomes + r->count; o++)
        o->recovered = await(c, serves_again, o);
    if (began)
        count_strays(c, r);
    r->quarantine_ms = quarantine_ms_of(&setup);
    r->was_slow = poison_cluster_was_slow(c);
    poison_cluster_end(c);
    free(c);
}

/* ---- The promises ---- */

enum promise {
    LOST_DURABLE,
    LOST_ANY,
    REPEATED,
    FAILED_CALLS,
    SAVED_DEATHS,
    SILENT_DEATHS,
    TOO_CLOSE,
    CALL_DEATHS,
    SILENT_CALL_DEATHS,
    WRONG_ATTEMPTS,
    NOT_ENDED,
    NOT_RECOVERED,
    STRAY_DEATHS,
    STRAY_LETTERS,
    PROMISES
};

static const struct {
    const char *text;
    uint64_t at_most;
} promises[PROMISES] = {
    [LOST_DURABLE] = {"lost updates of other durable processes", 0},
    [LOST_ANY] = {"lost updates of any other process, with crash reports or no signal", 0},
    [REPEATED] = {"updates applied twice", 0},
    [FAILED_CALLS] = {"failed calls to other processes, with crash reports and peers, or no signal", 0},
    [SAVED_DEATHS] = {"node deaths per post or reminder, with crash reports", 2},
    [SILENT_DEATHS] = {"node deaths per post or reminder, without them", 3},
    [TOO_CLOSE] = {"messages whose deaths were less than a quarantine apart", 0},
    [CALL_DEATHS] = {"node deaths while a call is repeated for two quarantines, with crash reports", 2},
    [SILENT_CALL_DEATHS] = {"node deaths per call, without them", 1},
    [WRONG_ATTEMPTS] = {"messages with a wrong number of attempts", 0},
    [NOT_ENDED] = {"messages that neither failed, returned nor became a dead letter", 0},
    [NOT_RECOVERED] = {"messages after which a node or an id did not serve again", 0},
    [STRAY_DEATHS] = {"node deaths that no poison explains", 0},
    [STRAY_LETTERS] = {"other dead letters", 0},
};

static void keep_highest(uint64_t *highest, uint64_t value)
{
    if (value > *highest)
        *highest = value;
}

static void add_outcome(const struct poison_setup *setup, uint32_t quarantine_ms, const struct outcome *o,
                        uint64_t measured[PROMISES])
{
    const bool reports = setup->crash_reports, by_call = o->path == BY_CALL;
    measured[LOST_DURABLE] += o->counts.lost_durable;
    measured[LOST_ANY] += reports || !is_fatal(o) ? o->counts.lost_durable + o->counts.lost_plain : 0;
    measured[REPEATED] += o->counts.repeated;
    measured[FAILED_CALLS] += (reports && setup->nodes > 1) || !is_fatal(o) ? o->counts.failed : 0;
    keep_highest(
        &measured[by_call ? (reports ? CALL_DEATHS : SILENT_CALL_DEATHS) : (reports ? SAVED_DEATHS : SILENT_DEATHS)],
        o->deaths);
    measured[TOO_CLOSE] += o->apart_ms >= 0 && o->apart_ms + CLOCK_GRAIN_MS < quarantine_ms;
    measured[WRONG_ATTEMPTS] += is_fatal(o) ? o->deaths == 0 : o->attempts != (by_call ? 1 : ATTEMPTS);
    measured[NOT_ENDED] += !o->ended;
    measured[NOT_RECOVERED] += !o->recovered;
}

static void add_group(const struct group *g, const struct results *r, uint64_t measured[PROMISES])
{
    for (size_t i = 0; i < r->count; i++)
        add_outcome(&g->setup, r->quarantine_ms, &r->outcomes[i], measured);
    measured[STRAY_DEATHS] += r->stray_deaths;
    measured[STRAY_LETTERS] += r->stray_letters;
}

static bool are_kept(const uint64_t measured[PROMISES])
{
    for (size_t i = 0; i < PROMISES; i++)
        if (measured[i] > promises[i].at_most)
            return false;
    return true;
}

static void add_row(struct columns *table, const struct group *g, const struct results *r, const struct outcome *o)
{
    columns_text(table, mesh_str(g->setup.name));
    columns_number(table, r->workers);
    columns_number(table, r->quarantine_ms);
    columns_text(table, mesh_str(path_names[o->path]));
    columns_text(table, mesh_str(kind_names[o->kind]));
    columns_number(table, o->attempts);
    columns_number(table, o->deaths);
    if (o->apart_ms >= 0)
        columns_number(table, o->apart_ms);
    else
        columns_none(table);
    columns_number(table, (int64_t)o->counts.calls);
    columns_number(table, (int64_t)o->counts.failed);
    columns_number(table, (int64_t)o->counts.lost_durable);
    columns_number(table, (int64_t)o->counts.lost_plain);
    columns_text(table, mesh_str(!o->ended ? "did not end" : !o->recovered ? "did not recover" : "ended"));
}

static void print_outcomes(const struct results *all)
{
    static const char *const headings[] = {"group",        "workers",    "quarantine_ms", "by",          "poison",
                                           "attempts",     "deaths",     "apart_ms",      "other_calls", "failed",
                                           "lost_durable", "lost_plain", "outcome"};
    struct columns *table = columns_create(headings, ARRAY_LENGTH(headings));
    for (size_t g = 0; g < GROUPS; g++)
        for (size_t i = 0; i < all[g].count; i++)
            add_row(table, &groups[g], &all[g], &all[g].outcomes[i]);
    columns_print(table, stdout, terminal_colours(stdout));
    columns_destroy(table);
}

static bool print_promises(const struct results *all)
{
    static const char *const headings[] = {"promise", "at_most", "measured", "verdict"};
    uint64_t measured[PROMISES] = {0};
    for (size_t g = 0; g < GROUPS; g++)
        add_group(&groups[g], &all[g], measured);
    struct columns *table = columns_create(headings, ARRAY_LENGTH(headings));
    for (size_t i = 0; i < PROMISES; i++) {
        columns_text(table, mesh_str(promises[i].text));
        columns_number(table, (int64_t)promises[i].at_most);
        columns_number(table, (int64_t)measured[i]);
        columns_text(table, mesh_str(measured[i] <= promises[i].at_most ? "kept" : "BROKEN"));
    }
    putchar('\n');
    columns_print(table, stdout, terminal_colours(stdout));
    columns_destroy(table);
    return are_kept(measured);
}

/* ---- The program ---- */

/* Runs a group in a child process. A hand-off has 5 s, so the group is repeated if it fails on a machine that
 * stalls. */
_Noreturn static void run_child(const struct group *g, const struct run_options *options, struct results *r)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (int turn = 1; turn <= TURNS_MAX; turn++) {
        uint64_t measured[PROMISES] = {0};
        play_group(g, options, r);
        add_group(g, r, measured);
        if ((r->played && are_kept(measured)) || !r->was_slow)
            break;
        fprintf(stderr, "poison: %s has failed, but a node stood still meanwhile%s\n", g->setup.name,
                turn < TURNS_MAX ? ": once more" : "");
    }
    _exit(0);
}

static bool choose(struct results *all, const char *name)
{
    for (size_t g = 0; g < GROUPS; g++)
        if (strcmp(groups[g].setup.name, name) == 0)
            return all[g].chosen = true;
    return false;
}

static bool read_words(struct run_options *options, struct results *all, int argc, char **argv)
{
    struct args args;
    struct arg arg;
    bool named = false;
    args_init(&args, argc - 1, argv + 1);
    while (args_next(&args, &arg)) {
        if (strcmp(arg.flag, "brief") == 0)
            options->brief = true;
        else if (strcmp(arg.flag, "mesh") == 0)
            options->program = args_value(&args, &arg);
        else if (strcmp(arg.flag, "module") == 0)
            options->module = args_value(&args, &arg);
        else if (strcmp(arg.flag, "out") == 0)
            options->folder = args_value(&args, &arg);
        else if (arg.flag[0] == '\0' && choose(all, arg.word))
            named = true;
        else
            return false;
    }
    for (size_t g = 0; g < GROUPS && !named; g++)
        all[g].chosen = !options->brief || groups[g].paths == 0;
    return options->program != NULL && options->module != NULL && options->folder != NULL;
}

/* Returns whether every chosen group was played, or skipped in the short form. */
static bool play_all(const struct run_options *options, struct results *all)
{
    bool played = true;
    for (size_t g = 0; g < GROUPS; g++) {
        if (all[g].chosen && options->brief && groups[g].setup.nodes > 1 && !database_is_installed()) {
            fprintf(stderr, "skipped: the group %s needs PostgreSQL\n", groups[g].setup.name);
            all[g].chosen = false;
        }
        if (all[g].chosen && fork() == 0)
            run_child(&groups[g], options, &all[g]);
    }
    while (wait(NULL) > 0 || errno == EINTR)
        ;
    for (size_t g = 0; g < GROUPS; g++)
        if (all[g].chosen && !all[g].played) {
            fprintf(stderr, "poison: %s could not be played: see %s\n", groups[g].setup.name, options->folder);
            played = false;
        }
    return played;
}

int main(int argc, char **argv)
{
    struct run_options options = {.program = NULL};
    struct results *all = mmap(NULL, GROUPS * sizeof *all, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    text_use_utf8();
    if (all == MAP_FAILED || !read_words(&options, all, argc, argv)) {
        fputs("usage: mesh_poison --mesh PROGRAM --module FILE --out FOLDER [--brief] [GROUP...]\n", stderr);
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    if (mkdir(options.folder, 0755) != 0 && errno != EEXIST) {
        perror(options.folder);
        return 1;
    }
    const bool played = play_all(&options, all);
    print_outcomes(all);
    return print_promises(all) && played ? 0 : 1;
}
