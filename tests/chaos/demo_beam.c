/* Mixed cluster demo: two Elixir nodes with the tests' stand-in for Elixir Mesh and two C nodes serve greetings. The
 * callers are processes on the Elixir nodes and threads of this program, which is a fifth node. One node of each kind
 * is killed. The report shows each caller, the capability called, and the serving node, from the pid in the reply.
 *
 *    mesh_demo_beam --mesh PROGRAM --module FILE --script FILE --out FOLDER [--json] [--brief]
 *
 * Exits with 0 if only the kills failed calls, and calls continued in all directions after each kill; else with 1. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "cli/text/args.h"
#include "cli/text/columns.h"
#include "cli/text/text.h"

#include "run.h"
#include "support/net/join.h"

enum {
    CALLERS = 8, /* calling threads in this program, and calling processes on each Elixir node */
    IDS = 500,
    PAUSE_NS = 10000000,
    READY_MS = 100000,
    LINE_SIZE = 512,
    PATH_SIZE = 512,
    TURNS_MAX = 10,
    ANSWERS_LEAST = 50, /* the replies required in each turn and direction */
};

/* ---- counters ---------------------------------------------------------------------------------------------------- */

enum { ELIXIR_1, ELIXIR_2, C_1, C_2, SERVERS };
static const char *const servers[SERVERS] = {"elixir_1", "elixir_2", "c_1", "c_2"};

enum { ELIXIR, NATIVE, KINDS };
static const char *const kinds[KINDS] = {"elixir", "native"}; /* the capability of each kind of node */
static const char *const languages[KINDS] = {"Elixir", "C"};

struct tally {
    uint64_t served[SERVERS];
    uint64_t failed;
};

/* The tallies, indexed by the caller's kind and then by the callee's. */
struct tallies {
    struct tally of[KINDS][KINDS];
};

static int find(const char *const *names, int count, const char *name, size_t len)
{
    int i = 0;
    while (i < count && (strlen(names[i]) != len || memcmp(names[i], name, len) != 0))
        i++;
    return i;
}

/* This program's calling threads and their counters. */
struct callers {
    mesh_node *node;
    pthread_t threads[CALLERS];
    size_t count;
    atomic_bool ended;
    _Atomic uint64_t served[KINDS][SERVERS], failed[KINDS];
};

/* ---- an Elixir node ---------------------------------------------------------------------------------------------- */

struct beam {
    pid_t pid;
    int in, out; /* the node's standard input and output */
    char line[LINE_SIZE];
    size_t len;
    struct tally tallies[KINDS]; /* the counts from the node's latest report */
};

struct demo {
    struct run run;
    struct beam beams[2];
    struct callers callers;
    const char *script;
    bool brief;
};

static _Noreturn void become(const char *const *words, const int ends[3], const struct stage *stage, pid_t parent)
{
    char port[8];
    snprintf(port, sizeof port, "%u", stage->epmd.port);
    setenv("MESH_COOKIE", stage->cookie, 1);
    setenv("ERL_EPMD_PORT", port, 1);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent)
        for (int i = 0; i < 3; i++)
            dup2(ends[i], i);
    execvp(words[0], (char *const *)(uintptr_t)words);
    _exit(127);
}

static bool beam_launch(struct demo *d, size_t which)
{
    char name[FLEET_NAME_SIZE], other[FLEET_NAME_SIZE], log[PATH_SIZE];
    const struct fleet_node *nodes = d->run.fleet.nodes;
    const char *const words[] = {"elixir",
                                 "--name",
                                 name,
                                 "--erl",
                                 "+sbwt none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
                                 d->script,
                                 other,
                                 nodes[0].name,
                                 nodes[1].name,
                                 nodes[2].name,
                                 NULL};
    struct beam *b = &d->beams[which];
    int in[2], out[2];
    snprintf(name, sizeof name, "%s@127.0.0.1", servers[ELIXIR_1 + which]);
    snprintf(other, sizeof other, "%s@127.0.0.1", servers[ELIXIR_2 - which]);
    snprintf(log, sizeof log, "%s/%s.log", d->run.folder, servers[ELIXIR_1 + which]);
    const int err = open(log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (err < 0 || pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0) {
        perror(log);
        return false;
    }
    const pid_t parent = getpid();
    b->pid = fork();
    if (b->pid == 0)
        become(words, (const int[]){in[0], out[1], err}, &d->run.stage, parent);
    close(err);
    close(in[0]);
    close(out[1]);
    b->in = in[1];
    b->out = out[0];
    return b->pid > 0;
}

static void beam_kill(struct beam *b)
{
    if (b->pid <= 0)
        return;
    kill(b->pid, SIGKILL);
    while (waitpid(b->pid, NULL, 0) < 0 && errno == EINTR)
        ;
    b->pid = 0;
    close(b->in);
    close(b->out);
}

/* Parses "CAPABILITY NODE CALLS", where NODE is "-" for failed calls. Ignores other lines. */
static void take_line(struct beam *b)
{
    char kind[16], node[FLEET_NAME_SIZE];
    uint64_t calls;
    if (sscanf(b->line, "%15s %47s %" SCNu64, kind, node, &calls) != 3)
        return;
    const int k = find(kinds, KINDS, kind, strlen(kind)), s = find(servers, SERVERS, node, strcspn(node, "@"));
    if (k < KINDS && s < SERVERS)
        b->tallies[k].served[s] = calls;
    else if (k < KINDS)
        b->tallies[k].failed = calls;
}

/* Reads the node's output for at most timeout_ms. Returns true as soon as it prints the word. */
static bool beam_read_result(struct beam *b, const char *word, int timeout_ms)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    while (b->pid > 0) {
        const uint64_t now_ns = clock_now_ns();
        struct pollfd fd = {.fd = b->out, .events = POLLIN};
        char c;
        if (poll(&fd, 1, now_ns < until_ns ? (int)((until_ns - now_ns) / 1000000) : 0) <= 0 || read(b->out, &c, 1) <= 0)
            break;
        if (c != '\n' && b->len < LINE_SIZE - 1) {
            b->line[b->len++] = c;
            continue;
        }
        b->line[b->len] = '\0';
        b->len = 0;
        if (strcmp(b->line, word) == 0)
            return true;
        take_line(b);
    }
    return false;
}

/* ---- callers in C ------------------------------------------------------------------------------------------------ */

static void greet(struct callers *c, int kind, unsigned turn)
{
    char id[32];
    mesh_buf payload;
    mesh_result result = {0};
    mesh_bytes name;
    int64_t visits = 0;
    snprintf(id, sizeof id, "visitor_%u", turn * 7 % IDS);
    mesh_buf_init(&payload);
    int rc = mesh_build(&payload, "{:greet, ~b}", mesh_str(id));
    const mesh_request request = {
        .module = "Greeter", .id = mesh_str(id), .payload = mesh_buf_term(&payload), .capability = kinds[kind]};
    rc = rc ? rc : mesh_call(c->node, &request, &result);
    int served = SERVERS;
    if (rc == MESH_OK && mesh_match(result.value, "{:hello, ~b, ~i}", &name, &visits) == MESH_OK && visits > 0)
        served = find(servers, SERVERS, result.pid.node, strcspn(result.pid.node, "@"));
    atomic_fetch_add(served < SERVERS ? &c->served[kind][served] : &c->failed[kind], 1);
    mesh_result_release(&result);
    mesh_buf_fini(&payload);
}

static void *call_always(void *arg)
{
    struct callers *c = arg;
    for (unsigned turn = (unsigned)clock_now_ns() % IDS; !atomic_load(&c->ended); turn++) {
        const struct timespec pause = {0, PAUSE_NS};
        for (int kind = 0; kind < KINDS; kind++)
            greet(c, kind, turn);
        nanosleep(&pause, NULL);
    }
    return NULL;
}

static void ignore_log(void *context, const mesh_log_event *event)
{
    (void)context;
    (void)event;
}

/* Starts this program's node, which also serves epmd for the others. */
static bool join(struct demo *d)
{
    const mesh_node_options node = {
        .size = sizeof node, .name = "caller@127.0.0.1", .workers = d->run.fleet.workers, .log = ignore_log};
    const mesh_cluster_options cluster = {.size = sizeof cluster,
                                          .cookie = d->run.stage.cookie,
                                          .listen = "127.0.0.1",
                                          .epmd_port = d->run.stage.epmd.port};
    mesh_reason reason = {""};
    if (mesh_node_start(&node, &d->callers.node) == MESH_OK &&
        join_without_daemon(d->callers.node, &cluster, &reason) == MESH_OK)
        return true;
    fprintf(stderr, "demo: the node that calls does not start: %s\n", reason.text);
    return false;
}

static bool sees_all(const struct demo *d)
{
    bool all = true;
    for (int kind = 0; kind < KINDS; kind++) {
        mesh_names *names = NULL;
        all &= mesh_nodes_for(d->callers.node, kinds[kind], &names) == MESH_OK && names->count == 2;
        mesh_names_free(names);
    }
    return all;
}

static void callers_end(struct callers *c)
{
    atomic_store(&c->ended, true);
    for (size_t i = 0; i < c->count; i++)
        pthread_join(c->threads[i], NULL);
    c->count = 0;
}

/* ---- phases ------------------------------------------------------------------------------------------------------ */

enum { TOGETHER, ELIXIR_KILLED, C_KILLED, PHASES };
static const char *const titles[PHASES] = {"two nodes of each kind", "elixir_2 is killed (-9)", "c_2 is killed (-9)"},
                         /* For the progress bar. */
    *const shorts[PHASES] = {"four nodes", "elixir_2 killed", "c_2 killed"};

/* The counts at the beginning, in the middle and at the end of a phase. */
struct phase {
    struct tallies from, middle, until;
};

/* Waits until Elixir node i has printed the word. */
static bool beam_hear(struct demo *d, size_t i, const char *word)
{
    if (beam_read_result(&d->beams[i], word, READY_MS))
        return true;
    fprintf(stderr, "demo: %s does not get ready: see %s/%s.log\n", servers[i], d->run.folder, servers[i]);
    return false;
}

static bool beams_go_on(struct demo *d)
{
    return write(d->beams[0].in, "\n", 1) == 1 && write(d->beams[1].in, "\n", 1) == 1;
}

static bool begin(struct demo *d)
{
    static const char *const native[] = {"native", NULL};
    struct fleet *f = &d->run.fleet;
    fleet_add(f, "c_1", 0, native);
    fleet_add(f, "c_2", 0, native);
    fleet_add(f, "caller", 0, NULL);
    bool done = run_folder(&d->run) && join(d);
    for (size_t i = 0; i < 2; i++) /* one BEAM at a time, because the first may be creating ~/.erlang.cookie */
        done = done && fleet_launch(f, i) && beam_launch(d, i) && beam_hear(d, i, "up");
    for (size_t i = 0; i < 2; i++)
        done = done && fleet_await(f, i, READY_MS);
    done = done && beams_go_on(d) && beam_hear(d, 0, "ready") && beam_hear(d, 1, "ready");
    for (uint32_t ms = 0; done && !sees_all(d) && ms < READY_MS; ms += 100)
        run_wait(&d->run, 100);
    return done && sees_all(d);
}

static bool start_calls(struct demo *d)
{
    struct callers *c = &d->callers;
    bool done = beams_go_on(d);
    while (c->count < CALLERS && pthread_create(&c->threads[c->count], NULL, call_always, c) == 0)
        c->count++;
    return done && c->count == CALLERS;
}

static void read_tallies(struct demo *d, struct tallies *out)
{
    *out = (struct tallies){0};
    for (int kind = 0; kind < KINDS; kind++) {
        for (size_t i = 0; i < 2; i++) {
            const struct tally *said = &d->beams[i].tallies[kind];
            for (int s = 0; s < SERVERS; s++)
                out->of[ELIXIR][kind].served[s] += said->served[s];
            out->of[ELIXIR][kind].failed += said->failed;
        }
        for (int s = 0; s < SERVERS; s++)
            out->of[NATIVE][kind].served[s] = atomic_load(&d->callers.served[kind][s]);
        out->of[NATIVE][kind].failed = atomic_load(&d->callers.failed[kind]);
    }
}

static uint64_t answered(const struct tally *t)
{
    uint64_t sum = 0;
    for (int s = 0; s < SERVERS; s++)
        sum += t->served[s];
    return sum;
}

static void show(struct demo *d, int phase)
{
    struct tallies now;
    uint64_t calls = 0, failed = 0;
    read_tallies(d, &now);
    for (int from = 0; from < KINDS; from++) {
        for (int to = 0; to < KINDS; to++) {
            calls += answered(&now.of[from][to]);
            failed += now.of[from][to].failed;
        }
    }
    progress_show(&d->run.progress, (uint64_t)phase, PHASES, "%s: %" PRIu64 " answered, %" PRIu64 " failed",
                  shorts[phase], calls, failed);
}

/* Returns whether each direction has had ANSWERS_LEAST replies since `then`. */
static bool all_are_answered(const struct tallies *then, const struct tallies *now)
{
    bool all = true;
    for (int from = 0; from < KINDS; from++)
        for (int to = 0; to < KINDS; to++)
            all &= answered(&now->of[from][to]) >= answered(&then->of[from][to]) + ANSWERS_LEAST;
    return all;
}

/* Runs for ms, or longer on a busy machine, then reads the counters. */
static void pass(struct demo *d, int phase, uint32_t ms, struct tallies *out)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)ms * 1000000,
                   late_ns = until_ns + READY_MS * UINT64_C(1000000);
    struct tallies then;
    read_tallies(d, &then);
    do {
        (void)beam_read_result(&d->beams[0], "", 50);
        (void)beam_read_result(&d->beams[1], "", 50);
        fleet_poll_exits(&d->run.fleet);
        show(d, phase);
        read_tallies(d, out);
    } while (clock_now_ns() < until_ns || (!all_are_answered(&then, out) && clock_now_ns() < late_ns));
}

static uint64_t failures(const struct tallies *t)
{
    return t->of[ELIXIR][ELIXIR].failed + t->of[ELIXIR][NATIVE].failed + t->of[NATIVE][ELIXIR].failed +
           t->of[NATIVE][NATIVE].failed;
}

/* A phase reaches its middle when no call has failed for a while, which shows that the kill has been detected. */
static void play(struct demo *d, struct phase phases[PHASES])
{
    const uint32_t turn_ms = d->brief ? 800 : 2000;
    struct tallies before = {0};
    for (int i = 0; i < PHASES; i++) {
        struct phase *p = &phases[i];
        uint64_t failed;
        int turns = 0;
        if (i == ELIXIR_KILLED)
            beam_kill(&d->beams[1]);
        else if (i == C_KILLED)
            (void)fleet_kill(&d->run.fleet, 1);
        p->from = p->middle = before;
        do {
            failed = failures(&p->middle);
            pass(d, i, turn_ms, &p->middle);
        } while (failures(&p->middle) > failed && ++turns < TURNS_MAX);
        pass(d, i, turn_ms, &p->until);
        before = p->until;
    }
    callers_end(&d->callers);
}

/* ---- the report -------------------------------------------------------------------------------------------------- */

static struct tally since(const struct tally *from, const struct tally *until)
{
    struct tally t = {.failed = until->failed - from->failed};
    for (int s = 0; s < SERVERS; s++)
        t.served[s] = until->served[s] - from->served[s];
    return t;
}

static void print_json(const struct phase phases[PHASES])
{
    static const char *const headings[] = {"what",     "from",     "to",  "answered", "failed",
                                           "elixir_1", "elixir_2", "c_1", "c_2"};
    struct columns *table = columns_create(headings, sizeof headings / sizeof headings[0]);
    for (int i = 0; i < PHASES; i++) {
        for (int from = 0; from < KINDS; from++) {
            for (int to = 0; to < KINDS; to++) {
                const struct tally t = since(&phases[i].from.of[from][to], &phases[i].until.of[from][to]);
                columns_text(table, mesh_str(titles[i]));
                columns_text(table, mesh_str(languages[from]));
                columns_text(table, mesh_str(languages[to]));
                columns_number(table, (int64_t)answered(&t));
                columns_number(table, (int64_t)t.failed);
                for (int s = 0; s < SERVERS; s++)
                    if ((s <= ELIXIR_2) == (to == ELIXIR))
                        columns_number(table, (int64_t)t.served[s]);
                    else
                        columns_none(table);
            }
        }
    }
    columns_print_json(table, stdout);
    columns_destroy(table);
}

static void print_text(const struct phase phases[PHASES])
{
    static const char *const stories[PHASES] = {"All four nodes run",
                                                "elixir_2 is killed with -9, and elixir_1 takes over its ids",
                                                "c_2 is killed with -9, and c_1 takes over its ids"};
    for (int i = 0; i < PHASES; i++) {
        printf(terminal_colours(stdout) ? "\n\033[1m%s\033[0m\n" : "\n%s\n", stories[i]);
        for (int from = 0; from < KINDS; from++) {
            for (int to = 0; to < KINDS; to++) {
                const struct tally t = since(&phases[i].from.of[from][to], &phases[i].until.of[from][to]);
                const int first = to == ELIXIR ? ELIXIR_1 : C_1;
                printf("  %6s calls %-6s  %5" PRIu64 " answered by %-8s %5" PRIu64 " by %-8s %4" PRIu64 " failed\n",
                       languages[from], languages[to], t.served[first], servers[first], t.served[first + 1],
                       servers[first + 1], t.failed);
            }
        }
    }
}

static bool expect(bool good, const char *phase, int from, int to, const char *what)
{
    if (!good)
        fprintf(stderr, "demo: %s, from %s to %s: %s\n", phase, languages[from], languages[to], what);
    return good;
}

/* After the middle of each phase, calls must succeed in all directions, and only on running nodes. */
static bool judge(const struct phase phases[PHASES])
{
    bool good = true;
    for (int i = 0; i < PHASES; i++) {
        for (int from = 0; from < KINDS; from++) {
            for (int to = 0; to < KINDS; to++) {
                const struct tally all = since(&phases[i].from.of[from][to], &phases[i].until.of[from][to]);
                const struct tally late = since(&phases[i].middle.of[from][to], &phases[i].until.of[from][to]);
                const uint64_t dead =
                    (i >= ELIXIR_KILLED ? late.served[ELIXIR_2] : 0) + (i >= C_KILLED ? late.served[C_2] : 0);
                good &= expect(answered(&late) > 0, titles[i], from, to, "no calls are answered");
                good &= expect(late.failed == 0, titles[i], from, to, "calls fail that should not");
                good &= expect(i != TOGETHER || all.failed == 0, titles[i], from, to, "calls fail undisturbed");
                good &= expect(dead == 0, titles[i], from, to, "the dead answer");
            }
        }
    }
    return good;
}

/* ---- the program ------------------------------------------------------------------------------------------------- */

static bool read_words(struct run_options *options, struct demo *d, bool *json, int argc, char **argv)
{
    struct args args;
    struct arg arg;
    args_init(&args, argc - 1, argv + 1);
    while (args_next(&args, &arg)) {
        if (strcmp(arg.flag, "json") == 0)
            *json = true;
        else if (strcmp(arg.flag, "brief") == 0)
            d->brief = true;
        else if (strcmp(arg.flag, "mesh") == 0)
            options->program = args_value(&args, &arg);
        else if (strcmp(arg.flag, "module") == 0)
            options->module = args_value(&args, &arg);
        else if (strcmp(arg.flag, "script") == 0)
            d->script = args_value(&args, &arg);
        else if (strcmp(arg.flag, "out") == 0)
            options->folder = args_value(&args, &arg);
        else
            return false;
    }
    return options->program != NULL && options->module != NULL && options->folder != NULL && d->script != NULL;
}

int main(int argc, char **argv)
{
    static struct demo d;
    static struct phase phases[PHASES];
    struct run_options options = {.program = NULL};
    bool json = false;
    text_use_utf8();
    if (!read_words(&options, &d, &json, argc, argv)) {
        fputs("usage: mesh_demo_beam --mesh PROGRAM --module FILE --script FILE --out FOLDER [--json] [--brief]\n",
              stderr);
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    if (mkdir(options.folder, 0755) != 0 && errno != EEXIST) {
        perror(options.folder);
        return 1;
    }
    bool good = run_init(&d.run, &options, "demo", STAGE_LOOPBACK, 1, run_workers(1));
    if (good)
        fprintf(stderr,
                "\nTwo Elixir nodes and two C nodes form one cluster on this machine. The Elixir\n"
                "nodes are real, but run this project's stand-in for Elixir Mesh 0.1.4, which\n"
                "speaks its protocol; the Hex package itself is not used. Callers in both\n"
                "languages call greeters in both. Then one node of each kind is killed.\n"
                "Worker threads per C node: %u.\n",
                d.run.fleet.workers);
    good = good && begin(&d) && start_calls(&d);
    if (good)
        play(&d, phases);
    progress_clear(&d.run.progress);
    if (good) {
        (json ? print_json : print_text)(phases);
        fflush(stdout);
        good = judge(phases);
    }
    if (good)
        fputs("\nElixir and C called each other by capability and id, also after both kills.\n"
              "A call to a killed node can fail until the others have noticed; none failed\n"
              "later. The greeters are not durable, so those of a killed node started afresh.\n",
              json ? stderr : stdout);
    callers_end(&d.callers);
    if (d.callers.node != NULL)
        (void)mesh_node_stop(d.callers.node);
    for (size_t i = 0; i < 2; i++)
        beam_kill(&d.beams[i]);
    run_fini(&d.run);
    return good ? 0 : 1;
}
