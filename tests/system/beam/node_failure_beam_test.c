/* System tests of node failure. A C node or a BEAM is killed (SIGKILL) or paused (SIGSTOP) with 1,000 calls and 1,000
 * monitors between them. Every call must end, every monitor must fire, and the surviving node must leak nothing.
 *
 * The C node is a second instance of this program. It reads commands from its standard input:
 *
 *      counts   prints: pending calls, relations, proxies, messages waiting for a connection, DOWNs with
 *               :noconnection, descriptors, heap bytes
 *      pay      replies to all calls, and prints their number, including calls whose caller is gone */
#include <dirent.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "net/remote/remote.h"
#include "node/core/node.h"
#include "support/fixtures/files.h"
#include "support/fixtures/setup.h"
#include "support/net/beam.h"
#include "support/net/nodes.h"
#include "support/net/remote_count.h"
#include "support/workers.h"

#define C_NODE "c@127.0.0.1"
#define B_NODE "va@127.0.0.1"

enum { CALLS = 1000, ROUNDS = 3, ROUNDS_PER_WORKER = 2, ROUNDS_EXTRA = 8 };

/* Only missing ticks reveal a pause. A kill closes the socket, so its tests use a tick time beyond their deadlines: a
 * busy machine cannot end their link early, and a timeout cannot make up for a close that went unnoticed. */
enum { SHORT_TICKTIME_S = 4, LONG_TICKTIME_S = 2 * BEAM_DEADLINE_MS / 1000 };

/* ---- The C node ---- */

static pthread_mutex_t parked_lock = PTHREAD_MUTEX_INITIALIZER;
static mesh_from parked[CALLS];
static uint32_t parked_count;
static _Atomic uint32_t downs;

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)state;
    if (mesh_match(message, ":later") != MESH_OK)
        return mesh_reply(from, message);
    pthread_mutex_lock(&parked_lock);
    bool room = parked_count < CALLS;
    if (room)
        parked[parked_count++] = from;
    pthread_mutex_unlock(&parked_lock);
    return room ? MESH_OK : MESH_EBUSY;
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_pid pid;
    mesh_ref ref;
    (void)state;
    if (mesh_match(message, "{:watch, ~p}", &pid) == MESH_OK)
        return mesh_monitor(self, &pid, &ref);
    if (mesh_match(message, "{:DOWN, _, :process, _, :noconnection}") == MESH_OK)
        atomic_fetch_add(&downs, 1);
    return MESH_OK;
}

static uint32_t pay(void)
{
    static const uint8_t paid[] = {119, 4, 'p', 'a', 'i', 'd'};
    pthread_mutex_lock(&parked_lock);
    uint32_t count = parked_count;
    for (uint32_t i = 0; i < count; i++)
        mesh_reply(parked[i], (mesh_term){.data = paid, .len = sizeof paid});
    parked_count = 0;
    pthread_mutex_unlock(&parked_lock);
    return count;
}

static void print_counts(mesh_node *node)
{
    struct remote_counts c;
    remote_count(node->remote, &c);
    printf(BEAM_MARK "%u %u %u %u %u %u %zu\n", c.calls, c.relations, c.proxies, c.waiting, atomic_load(&downs),
           count_descriptors(), mallinfo2().uordblks);
}

static int run_node(const char *port, const char *ticktime_s)
{
    static const mesh_module parker = {
        .size = sizeof parker, .name = "Parker", .handle_call = handle_call, .handle_info = handle_info};
    const mesh_cluster_options options = {.size = sizeof options,
                                          .net_ticktime_ms = (uint32_t)strtoul(ticktime_s, NULL, 10) * 1000};
    char line[32];
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    nodes_use_epmd((uint16_t)strtoul(port, NULL, 10));
    mesh_node *node = nodes_start(C_NODE, &options, NULL);
    serve_module(node, &parker, "test");
    setvbuf(stdout, NULL, _IOLBF, 0);
    puts(BEAM_MARK "ready");
    while (fgets(line, sizeof line, stdin) != NULL)
        if (strcmp(line, "pay\n") == 0)
            printf(BEAM_MARK "%u\n", pay());
        else
            print_counts(node);
    agent_stop(node);
    return 0;
}

/* ---- Both, as the test sees them ---- */

struct pair {
    uint16_t port;
    int ticktime_s;
    pid_t epmd;
    struct beam beam, c;
};

static void start_c(struct pair *p)
{
    int in[2], out[2];
    char port[16], ticktime[16], line[16];
    snprintf(port, sizeof port, "%u", (unsigned)p->port);
    snprintf(ticktime, sizeof ticktime, "%d", p->ticktime_s);
    assert_int_equal(pipe2(in, O_CLOEXEC), 0);
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    p->c = (struct beam){.pid = fork(), .in = in[1], .out = out[0], .end = "\n"};
    assert_true(p->c.pid >= 0);
    if (p->c.pid == 0) {
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        execl("/proc/self/exe", "deaths", port, ticktime, (char *)NULL);
        _exit(127);
    }
    close(in[0]);
    close(out[1]);
    beam_read_result(&p->c, line, sizeof line);
    assert_string_equal(line, "ready");
}

static void start_beam(struct pair *p)
{
    char ticktime[80];
    beam_start(&p->beam, "-name", B_NODE, COOKIE, p->port);
    snprintf(ticktime, sizeof ticktime, "element(1, {ok, net_kernel:set_net_ticktime(%d, 0)})", p->ticktime_s);
    beam_expect(&p->beam, ticktime, "ok");
    beam_expect(&p->beam, "logger:set_primary_config(level, none)", "ok");
}

/* Connects the nodes, with retries, since either may not have noticed yet that their previous link has ended. */
static void link_nodes(struct pair *p)
{
    beam_await(&p->beam, "net_adm:ping('" C_NODE "')", "pong");
}

static int start(void **state, int ticktime_s)
{
    static struct pair p;
    p.ticktime_s = ticktime_s;
    p.port = free_port();
    p.epmd = beam_start_epmd(p.port);
    start_beam(&p);
    start_c(&p);
    link_nodes(&p);
    *state = &p;
    return 0;
}

static int start_for_kills(void **state)
{
    return start(state, LONG_TICKTIME_S);
}

static int start_for_pauses(void **state)
{
    return start(state, SHORT_TICKTIME_S);
}

static int stop(void **state)
{
    struct pair *p = *state;
    if (p == NULL)
        return 0;
    beam_stop(&p->c);
    beam_stop(&p->beam);
    beam_kill_program(p->epmd);
    return 0;
}

FIXTURE(start_for_kills, stop)

/* The counts that the C node reports. */
struct counts {
    unsigned calls, relations, proxies, waiting, downs, descriptors;
    size_t heap;
};

static struct counts counts_of(const struct pair *p)
{
    struct counts c = {0};
    char line[200];
    beam_send_input(&p->c, "counts");
    beam_read_result(&p->c, line, sizeof line);
    assert_int_equal(sscanf(line, "%u %u %u %u %u %u %zu", &c.calls, &c.relations, &c.proxies, &c.waiting, &c.downs,
                            &c.descriptors, &c.heap),
                     7);
    return c;
}

static struct counts await_counts(const struct pair *p, unsigned calls, unsigned relations, unsigned proxies)
{
    const uint64_t deadline = beam_now_ms() + BEAM_DEADLINE_MS;
    for (;;) {
        struct counts c = counts_of(p);
        if (c.calls == calls && c.relations == relations && c.proxies == proxies && c.waiting == 0)
            return c;
        if (beam_now_ms() > deadline)
            fail_msg("%u calls, %u relations, %u proxies, %u waiting; wanted are %u, %u, %u, 0; %u DOWNs of lost links",
                     c.calls, c.relations, c.proxies, c.waiting, calls, relations, proxies, c.downs);
        poll(NULL, 0, 5);
    }
}

/* Starts two BEAM processes for each call: the caller, and one that the C process monitors. Under TSan, starting them
 * all can take longer than a call's default timeout. */
static void begin_calls(const struct pair *p)
{
    beam_expect(&p->beam,
                "T = fun(I) -> element(2, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Parker', <<I:16>>, "
                "hello, nil, [{timeout, 120000}]}, infinity)) end, "
                "put(callers, [begin {W, M} = spawn_monitor(fun() -> receive stop -> ok end end), "
                "{W, M, element(2, spawn_monitor(fun() -> P = T(I), P ! {watch, W}, exit({ended, catch "
                "gen_server:call(P, later, infinity)}) end))} end || I <- lists:seq(1, 1000)]), ok",
                "ok");
    await_counts(p, CALLS, 2 * CALLS, 2 * CALLS);
}

/* A call is counted before its handler parks it, so one request may not answer all of them. */
static void pay_all(const struct pair *p)
{
    const uint64_t deadline = beam_now_ms() + BEAM_DEADLINE_MS;
    char line[32];
    unsigned long paid = 0;
    while (paid < CALLS && beam_now_ms() < deadline) {
        beam_send_input(&p->c, "pay");
        beam_read_result(&p->c, line, sizeof line);
        paid += strtoul(line, NULL, 10);
    }
    assert_int_equal(paid, CALLS);
}

/* Asserts the distinct outcomes of all the calls. */
static void expect_ends(const struct pair *p, const char *wanted)
{
    beam_expect(&p->beam,
                "lists:usort([begin W ! stop, receive {'DOWN', M, _, _, normal} -> ok end, receive "
                "{'DOWN', R, _, _, {ended, {'EXIT', {Why, _}}}} -> Why; {'DOWN', R, _, _, {ended, Reply}} -> Reply "
                "end end || {W, M, R} <- erase(callers)])",
                wanted);
}

/* Reads the BEAM's resources. `line` gets its processes, ports, tables and monitors. *memory gets its memory after a
 * garbage collection, without that of the evaluating process. */
static void resources(const struct pair *p, char line[200], double *memory)
{
    char text[64];
    beam_send_input(&p->beam, "{length(processes()), length(erlang:ports()), length(ets:all()), nodes(), "
                              "process_info(self(), monitors), process_info(self(), message_queue_len)}");
    beam_read_result(&p->beam, line, 200);
    beam_send_input(&p->beam,
                    "[garbage_collect(P) || P <- processes()], erlang:memory(processes_used) + erlang:memory(ets) - "
                    "element(2, process_info(self(), memory))");
    beam_read_result(&p->beam, text, sizeof text);
    *memory = strtod(text, NULL);
}

/* The growth of a quantity from round to round. A cache makes only some rounds grow, whereas a leak in each call or
 * monitor makes all of them grow. */
struct growth {
    double last, least;
};

static void note_growth(struct growth *g, int round, double now)
{
    if (round == 1 || (round > 1 && now - g->last < g->least))
        g->least = now - g->last;
    g->last = now;
}

static bool grows(const struct growth *g)
{
    return g->least > 4 * CALLS;
}

/* Rounds continue while each has grown, up to a limit. The limit rises with the workers, because each one allocates its
 * tables and fills its malloc cache only when a round happens to use it. */
static bool has_more(const struct growth *g, int round)
{
    const int limit = ROUNDS_EXTRA + ROUNDS_PER_WORKER * (int)workers_or(2);
    return round <= ROUNDS || (grows(g) && round <= limit);
}

static void assert_nothing_leaks(const struct growth *g)
{
    if (grows(g))
        fail_msg("every round leaves at least %.0f bytes", g->least);
}

TEST(calls_and_monitors_end_when_a_c_node_is_killed)
{
    struct pair *p = *state;
    char before[200], after[200];
    double memory;
    struct growth growth = {0};
    for (int round = 0; has_more(&growth, round); round++) {
        begin_calls(p);
        beam_stop(&p->c);
        expect_ends(p, "[{nodedown,'" C_NODE "'}]");
        resources(p, round == 0 ? before : after, &memory);
        note_growth(&growth, round, memory);
        if (round > 0)
            assert_string_equal(after, before);
        start_c(p);
        link_nodes(p);
    }
    assert_nothing_leaks(&growth);
    begin_calls(p); /* the restarted node serves as the first one did */
    pay_all(p);
    expect_ends(p, "[paid]");
    await_counts(p, 0, 0, 0);
}

TEST_WITH(calls_and_monitors_end_when_a_c_node_is_paused, start_for_pauses, stop)
{
    struct pair *p = *state;
    char line[200];
    struct counts before = await_counts(p, 0, 0, 0);
    begin_calls(p);
    assert_int_equal(kill(p->c.pid, SIGSTOP), 0);
    expect_ends(p, "[{nodedown,'" C_NODE "'}]");
    assert_int_equal(kill(p->c.pid, SIGCONT), 0);
    /* The C node finds that its link is gone, and drops the calls that came over it. */
    await_counts(p, 0, 0, 0);
    beam_send_input(&p->c, "pay");
    beam_read_result(&p->c, line, sizeof line);
    assert_string_equal(line, "1000");
    link_nodes(p);
    struct counts after = await_counts(p, 0, 0, 0);
    assert_int_equal(after.descriptors, before.descriptors);
    beam_expect(&p->beam, "element(3, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Parker', <<1:16>>, again}))",
                "again");
    beam_expect(&p->beam, "process_info(self(), message_queue_len)", "{message_queue_len,0}");
}

static void expect_left_alone(const struct pair *p, const struct counts *before)
{
    char line[200];
    struct counts after = await_counts(p, 0, 0, 0);
    const uint64_t deadline = beam_now_ms() + BEAM_DEADLINE_MS;
    while (after.downs < before->downs + CALLS && beam_now_ms() < deadline)
        after = counts_of(p); /* the last DOWNs are still on their way to their handlers */
    assert_int_equal(after.downs, before->downs + CALLS);
    beam_send_input(&p->c, "pay");
    beam_read_result(&p->c, line, sizeof line);
    assert_string_equal(line, "1000");
    await_counts(p, 0, 0, 0);
}

TEST(c_node_cleans_up_when_a_beam_is_killed)
{
    struct pair *p = *state;
    const struct counts before = await_counts(p, 0, 0, 0);
    struct growth growth = {0};
    for (int round = 0; has_more(&growth, round); round++) {
        struct counts now = await_counts(p, 0, 0, 0);
        assert_int_equal(now.descriptors, before.descriptors);
        note_growth(&growth, round, (double)now.heap);
        begin_calls(p);
        beam_stop(&p->beam);
        expect_left_alone(p, &now);
        start_beam(p);
        link_nodes(p);
    }
    assert_nothing_leaks(&growth);
}

TEST_WITH(c_node_cleans_up_when_a_beam_is_paused, start_for_pauses, stop)
{
    struct pair *p = *state;
    struct counts before = await_counts(p, 0, 0, 0);
    begin_calls(p);
    assert_int_equal(kill(p->beam.pid, SIGSTOP), 0);
    expect_left_alone(p, &before);
    assert_int_equal(kill(p->beam.pid, SIGCONT), 0);
    expect_ends(p, "[{nodedown,'" C_NODE "'}]");
    link_nodes(p);
    struct counts after = await_counts(p, 0, 0, 0);
    assert_int_equal(after.descriptors, before.descriptors);
}

int main(int argc, char **argv)
{
    if (argc > 2)
        return run_node(argv[1], argv[2]);
    beam_require();
    return cases_run(NULL, NULL);
}
