/* Benchmarks of calls between C and a BEAM node, such as echo_100b, echo_10kb and echo_1mb. The BEAM is a second
 * program that runs bench/cluster/beam.exs. The calling side measures and reports. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "pair.h"

#define NAME "mesh@127.0.0.3"
#define BEAM_NAME "echo@127.0.0.2"

/* PORT is below the ephemeral range, where a closed connection of an earlier benchmark could still hold it. */
enum { PORT = 4382, PATH_BYTES = 4096, WORDS = 5, PATIENCE_MS = 20000, WARM_UP = 50, RUN_MS = 2000 };

static void ignore_log(void *context, const mesh_log_event *event)
{
    (void)context;
    (void)event;
}

/* A node of this program; module: NULL, or what it has, with the capability. */
static mesh_node *start(const mesh_module *module)
{
    const mesh_node_options options = {.size = sizeof options, .name = NAME, .log = ignore_log};
    const mesh_cluster_options cluster = {
        .size = sizeof cluster, .cookie = "bench", .port = PORT, .listen = "127.0.0.3", .no_epmd = true};
    mesh_reason reason = {""};
    mesh_node *node = NULL;
    bench_must(mesh_node_start(&options, &node), "starting a node");
    int error = mesh_cluster_join(node, &cluster, &reason);
    if (error != MESH_OK)
        bench_die("joining: %s: %s", mesh_strerror(error), reason.text);
    if (module != NULL) {
        bench_must(mesh_register_module(node, module), "registering the module");
        pair_hold_all(node);
    }
    return node;
}

/* ---- the other program ---------------------------------------------------------------------------------------------
 */

/* The path of beam.exs, which lies beside this program. */
static void find_script(char path[PATH_BYTES])
{
    static const char name[] = "beam.exs";
    ssize_t len = readlink("/proc/self/exe", path, PATH_BYTES - sizeof name);
    if (len < 0)
        bench_die("this program cannot be found: %s", strerror(errno));
    path[len] = '\0';
    char *end = strrchr(path, '/');
    memcpy(end == NULL ? path : end + 1, name, sizeof name);
}

static _Noreturn void become(char *const argv[], int in, pid_t parent)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == parent) {
        dup2(in, STDIN_FILENO);
        execvp(argv[0], argv);
    }
    _exit(127);
}

/* A BEAM node that runs beam.exs. */
struct beam {
    pid_t pid;
    int in; /* its standard input */
};

static struct beam beam_start(const char *name, const char *address, const char *const words[WORDS])
{
    char script[PATH_BYTES], options[128];
    const char *argv[WORDS + 9] = {"elixir", "--name", name, "--cookie", "bench", "--erl", options, script};
    const pid_t parent = getpid();
    int ends[2];
    find_script(script);
    snprintf(options, sizeof options, "-start_epmd false -erl_epmd_port %d -kernel inet_dist_use_interface {%s}", PORT,
             address);
    for (size_t i = 0; i < WORDS; i++)
        argv[8 + i] = words[i];
    if (pipe2(ends, O_CLOEXEC) != 0)
        bench_die("no pipe: %s", strerror(errno));
    pid_t pid = fork();
    if (pid < 0)
        bench_die("no second program: %s", strerror(errno));
    if (pid == 0)
        become((char *const *)(uintptr_t)argv, ends[0], parent);
    close(ends[0]);
    return (struct beam){pid, ends[1]};
}

/* Ends its input, which ends one that is called, and waits for it. */
static void beam_await(struct beam *beam)
{
    int status = 0;
    close(beam->in);
    while (waitpid(beam->pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
        bench_die("the BEAM has ended with status %d", status);
}

/* Has a BEAM call this program's node for a row, and report as who. */
static void be_called(const char *row, const char *who, const struct bench_options *options)
{
    const char *const words[WORDS] = {"call", row, who, NAME, options->quick ? "400" : "2000"};
    struct beam beam = beam_start("load@127.0.0.1", "127,0,0,1", words);
    beam_await(&beam);
}

/* ---- echo ----------------------------------------------------------------------------------------------------------
 */

static int handle_echo(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)state;
    return mesh_reply(from, message);
}

static void echo(const char *row, const struct bench_options *options)
{
    const mesh_module module = {.size = sizeof module, .name = "Echo", .handle_call = handle_echo};
    mesh_node *node = start(&module);
    be_called(row, "mesh", options);
    bench_stop(node);
}

void bench_echo_100b(const struct bench_options *options)
{
    echo("echo_100b", options);
}

void bench_echo_10kb(const struct bench_options *options)
{
    echo("echo_10kb", options);
}

void bench_echo_1mb(const struct bench_options *options)
{
    echo("echo_1mb", options);
}

/* ---- beam_to_c -----------------------------------------------------------------------------------------------------
 */

void bench_beam_to_c(const struct bench_options *options)
{
    const mesh_module module = bench_module();
    mesh_node *node = start(&module);
    be_called("beam_to_c", "mesh", options);
    bench_stop(node);
}

/* Answers what an owner answers, without a process: what a BEAM can ask at all. */
static int do_nothing(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    const mesh_buf *answer = context;
    (void)node;
    (void)args;
    return mesh_reply(from, mesh_buf_term(answer));
}

void bench_beam_limit(const struct bench_options *options)
{
    const mesh_module module = bench_module();
    mesh_node *node = start(&module);
    mesh_buf answer;
    mesh_buf_init(&answer);
    bench_must(mesh_build(&answer, "{:ok, nil, 1}"), "building an answer");
    bench_must(mesh_export(node, "Elixir.Bench.Nothing", "call", 5, do_nothing, &answer), "exporting a function");
    be_called("beam_to_c", "beam_limit", options);
    bench_stop(node);
    mesh_buf_fini(&answer);
}

/* ---- c_to_beam -----------------------------------------------------------------------------------------------------
 */

static char targets[PAIR_TARGETS][BENCH_ID_BYTES]; /* the other side has them, too, before the clock runs */

static void call_targets(mesh_node *node, uint32_t index, void *arg)
{
    const uint32_t *each = arg;
    for (uint32_t i = 0; i < *each; i++)
        if (bench_increment(node, mesh_str(targets[(index * 7 + i) % PAIR_TARGETS])) < 1)
            bench_die("a counter answered a count below 1");
}

static uint64_t sum_of_counts(mesh_node *node)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < PAIR_TARGETS; i++)
        sum += (uint64_t)bench_read(node, mesh_str(targets[i]));
    return sum;
}

/* Connects to the other program, as soon as it is there, and waits until it has said which capability it has. */
static void find_beam(mesh_node *node)
{
    const uint64_t until_ns = bench_now_ns() + PATIENCE_MS * 1000000ull;
    mesh_names *names = NULL;
    for (;;) {
        bool found = mesh_connect(node, BEAM_NAME, 1000) == MESH_OK &&
                     mesh_nodes_for(node, "bench", &names) == MESH_OK && names->count == 1;
        mesh_names_free(names);
        names = NULL;
        if (found)
            return;
        if (bench_now_ns() > until_ns)
            bench_die("the BEAM is not there after %d s", PATIENCE_MS / 1000);
        bench_sleep_ms(50);
    }
}

/* As often as fits the time, by what it took when it was tried out. */
static void measure_calls(mesh_node *node, const struct bench_options *options)
{
    const uint64_t run_ns = (options->quick ? RUN_MS / 5 : RUN_MS) * 1000000ull;
    uint32_t each = WARM_UP;
    for (uint32_t i = 0; i < PAIR_TARGETS; i++)
        bench_actor_id(i, targets[i]);
    uint64_t took_ns = bench_run_callers(node, call_targets, &each);
    each = (uint32_t)(each * run_ns / (took_ns + 1)) + 1;
    uint64_t before = sum_of_counts(node), made = (uint64_t)BENCH_CALLERS * each;
    took_ns = bench_run_callers(node, call_targets, &each);
    if (sum_of_counts(node) - before != made)
        bench_die("%llu were sent, but another number was counted", (unsigned long long)made);
    bench_report("c_to_beam", (double)made / ((double)took_ns * 1e-9), "1/s");
}

void bench_c_to_beam(const struct bench_options *options)
{
    const char *const words[WORDS] = {"serve", "c_to_beam"};
    mesh_node *node = start(NULL);
    struct beam beam = beam_start(BEAM_NAME, "127,0,0,2", words);
    find_beam(node);
    measure_calls(node, options);
    bench_stop(node);
    beam_await(&beam);
}
