/* Tests of starting and stopping nodes: options, several nodes in one program, the effect of a stop on processes,
 * callers and tasks, and the absence of leaks. */
#include "support/agent.h"

#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/threads/cpus.h"
#include "node/core/node.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/stop.h"
#include "unit/node/api/variants.h"

static int start(const mesh_node_options *options)
{
    mesh_node *node = NULL;
    int rc = mesh_node_start(options, &node);
    if (rc == MESH_OK)
        rc = mesh_node_stop(node);
    else
        assert_null(node);
    return rc;
}

TEST(test_defaults)
{
    mesh_node *node = NULL;
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    assert_string_equal(mesh_node_name(node), "nonode@nohost");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    mesh_node_options o = {.size = sizeof o, .name = "game@127.0.0.1"};
    assert_int_equal(mesh_node_start(&o, &node), MESH_OK);
    assert_string_equal(mesh_node_name(node), "game@127.0.0.1");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_node_stop(NULL), MESH_OK);
}

TEST(test_bad_options)
{
    mesh_store store = {.size = sizeof store};
    const mesh_node_options bad[] = {
        {.size = 0},
        {.size = sizeof(mesh_node_options) - 1},
        {.size = sizeof(mesh_node_options) + 8},
        {.size = sizeof(mesh_node_options), .workers = 257},
        {.size = sizeof(mesh_node_options), .stack_bytes = 1},
        {.size = sizeof(mesh_node_options), .stack_bytes = (16 << 10) - 1},
        {.size = sizeof(mesh_node_options), .stack_bytes = UINT32_MAX},
        {.size = sizeof(mesh_node_options), .max_suspended = UINT32_MAX},
        {.size = sizeof(mesh_node_options), .max_threads = UINT32_MAX},
        {.size = sizeof(mesh_node_options), .max_message = UINT32_MAX},
        {.size = sizeof(mesh_node_options), .log_level = (mesh_log_level)99},
        {.size = sizeof(mesh_node_options), .store = &store},
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(start(&bad[i]), MESH_EINVAL);
    assert_int_equal(mesh_node_start(NULL, NULL), MESH_EINVAL);
}

TEST(test_bad_names)
{
    char long_name[300];
    memset(long_name, 'a', sizeof long_name);
    memcpy(long_name + 296, "@b", 3);
    const char *const bad[] = {"", "name", "@host", "name@", "a@b@c", "\xff@host", long_name};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        mesh_node_options o = {.size = sizeof o, .name = bad[i]};
        assert_int_equal(start(&o), MESH_EBADNAME);
    }
}

TEST(test_smallest_and_largest_values)
{
    mesh_node_options o = {.size = sizeof o,
                           .workers = 1,
                           .stack_bytes = 16 << 10,
                           .max_suspended = 1,
                           .max_mailbox = 1,
                           .max_processes = 1,
                           .max_shard = 1,
                           .max_threads = 1,
                           .max_message = 1,
                           .idle_timeout_ms = 1,
                           .drain_ms = 1,
                           .spin_us = 1,
                           .no_spin = true,
                           .stuck_ms = 1};
    mesh_node *node;
    assert_int_equal(mesh_node_start(&o, &node), MESH_OK);
    stop_with_retries(node);
    o = (mesh_node_options){.size = sizeof o, .workers = 16};
    assert_int_equal(start(&o), MESH_OK);
}

TEST(test_several_nodes)
{
    enum { NODES = 5 };
    static const char *const names[NODES] = {"a@h", "b@h", "c@h", "d@h", "e@h"};
    mesh_node *nodes[NODES];
    for (int i = 0; i < NODES; i++) {
        mesh_node_options o = {.name = names[i], .workers = 1};
        nodes[i] = agent_node(&o);
    }
    for (int i = 0; i < NODES; i++)
        for (int n = 1; n <= i + 1; n++)
            assert_int_equal(act_number(nodes[i], "x", act_add, NULL), n);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(act_number(nodes[i], "x", act_add, NULL), i + 2);
    for (int i = NODES; i-- > 0;)
        agent_stop(nodes[i]);
}

TEST(test_pids_of_another_node)
{
    mesh_node *a = agent_node(NULL), *b = agent_node(NULL);
    mesh_pid pid = {0};
    assert_int_equal(act_call(a, "x", act_self, &pid, NULL), MESH_OK);
    assert_int_equal(act_send(b, &pid, act_add, NULL), MESH_ENOPROCESS);
    assert_int_equal(act_send(a, &pid, act_add, NULL), MESH_OK);
    agent_stop(a);
    agent_stop(b);
}

static int do_nothing(mesh_node *node, void *arg)
{
    (void)node;
    (void)arg;
    return 0;
}

/* A stopped node's handle is recognised as long as no new node reuses its address. */
TEST(test_a_stopped_node)
{
    mesh_node *node = NULL;
    mesh_result result;
    mesh_names *names = NULL;
    mesh_stats stats = {.size = sizeof stats};
    mesh_reason reason;
    const mesh_cluster_options cluster = {.size = sizeof cluster};
    const mesh_request request = {.module = "M", .capability = "c", .id = mesh_str("x")};
    const mesh_pid pid = {.number = 1};
    const mesh_server to = mesh_server_pid(&pid);
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_error(mesh_node_stop(node), MESH_ESTOPPED);
    assert_null(mesh_node_name(node));
    assert_int_equal(mesh_call(node, &request, &result), MESH_ESTOPPED);
    assert_int_equal(mesh_match(result.value, "nil"), MESH_OK);
    assert_int_equal(mesh_cast(node, &request), MESH_ESTOPPED);
    assert_int_equal(mesh_gen_call(node, &to, (mesh_term){0}, 0, &result), MESH_ESTOPPED);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_ESTOPPED);
    assert_int_equal(mesh_nodes_for(node, "c", &names), MESH_ESTOPPED);
    assert_int_equal(mesh_send(node, &pid, (mesh_term){0}), MESH_ESTOPPED);
    assert_int_equal(mesh_spawn(node, do_nothing, NULL, NULL), MESH_ESTOPPED);
    assert_int_equal(mesh_stats_read(node, NULL, NULL, &stats), MESH_ESTOPPED);
    assert_int_equal(mesh_cluster_join(node, &cluster, &reason), MESH_ESTOPPED);
    assert_int_equal(mesh_connect(node, "a@b", 0), MESH_ESTOPPED);
}

static int stop_own_node(struct scene *s)
{
    return reply_number(s->from, mesh_node_stop(s->node));
}

TEST(test_stop_in_a_handler)
{
    mesh_node *node = agent_node(NULL);
    assert_error(act_number(node, "x", stop_own_node, NULL), MESH_ECONTEXT);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    agent_stop(node);
}

/* A terminate callback that calls another process. The call is refused, and the stop completes. */
static int call_another(struct scene *s)
{
    s->agent->n = act_call(s->node, "other", act_add, NULL, NULL);
    return MESH_OK;
}

TEST(test_terminate_may_not_call_when_the_node_stops)
{
    mesh_node *node = agent_node(NULL);
    script.on_terminate = call_another;
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(script.inits, 1);
    assert_int_equal(script.terminates, 1);
}

THREADED_TEST(test_workers_from_the_environment)
{
    const uint32_t cores = cpus_usable() < 256 ? cpus_usable() : 256;
    const struct {
        const char *variable;
        uint32_t option, workers;
        int warnings;
    } cases[] = {{"5", 0, 5, 0},     {"5", 3, 3, 0},       {"", 0, cores, 0},
                 {"0", 0, cores, 1}, {"257", 0, cores, 1}, {"5x", 0, cores, 1}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        logged_clear();
        const mesh_node_options o = {.size = sizeof o, .workers = cases[i].option, .log = logged_sink};
        mesh_node *node;
        setenv("MESH_WORKERS", cases[i].variable, 1);
        assert_int_equal(mesh_node_start(&o, &node), MESH_OK);
        unsetenv("MESH_WORKERS");
        assert_int_equal(node->runtime.worker_count, cases[i].workers);
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        assert_int_equal(logged_count("*"), cases[i].warnings);
        if (cases[i].warnings > 0)
            assert_logged("WARN ignoring MESH_WORKERS: expected 1 to 256 value=\"%s\"", cases[i].variable);
    }
}

/* ---- Leaks ---- */

static int count_entries(const char *folder)
{
    int count = 0;
    DIR *dir = opendir(folder);
    assert_non_null(dir);
    while (readdir(dir) != NULL)
        count++;
    closedir(dir);
    return count;
}

THREADED_TEST(test_stop_leaks_nothing)
{
    assert_int_equal(start(NULL), MESH_OK); /* The first start performs the one-time initialisation. */
    int threads = count_entries("/proc/self/task"), descriptors = count_entries("/proc/self/fd");
    mesh_node *node = agent_node(NULL);
    assert_true(count_entries("/proc/self/task") > threads);
    for (int i = 0; i < 1000; i++) {
        char id[8];
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(script.terminates, 1000);
    assert_string_equal(script.reason, ":shutdown");
    assert_int_equal(count_entries("/proc/self/fd"), descriptors);
    /* A joined thread may stay in /proc briefly, so the first count may include one of the previous test. */
    for (uint64_t until = now_ms() + PATIENCE_MS; count_entries("/proc/self/task") > threads && now_ms() < until;)
        sched_yield();
    assert_true(count_entries("/proc/self/task") <= threads);
}

/* A forked child has none of the node's threads, so no function may wait for them. */
THREADED_TEST(test_a_forked_child_has_no_node)
{
    mesh_node *node = NULL;
    mesh_result result;
    int status = -1;
    const mesh_request request = {.module = "M", .capability = "c", .id = mesh_str("x")};
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    const pid_t child = fork();
    if (child == 0)
        _exit(mesh_call(node, &request, &result) != MESH_ESTOPPED || mesh_node_stop(node) != MESH_ESTOPPED);
    assert_true(child > 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* A start that fails for lack of descriptors is rolled back. Descriptors are not counted afterwards, because libuv 1.44
 * leaks one when uv_loop_init fails. */
THREADED_TEST(test_no_descriptors)
{
    struct rlimit before, none;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    int descriptors = count_entries("/proc/self/fd");
    for (rlim_t extra = 0; extra < 6; extra++) {
        none = before;
        /* The count included ".", ".." and the descriptor of the folder itself. */
        none.rlim_cur = (rlim_t)descriptors - 3 + extra;
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
        mesh_node_options o = {.size = sizeof o, .workers = 4};
        mesh_node *node = NULL;
        int rc = mesh_node_start(&o, &node);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
        assert_int_equal(rc, MESH_ESYSTEM);
        assert_null(node);
    }
    assert_int_equal(start(NULL), MESH_OK);
}

/* ---- Stopping ---- */

/* A handler that blocks its thread until `leave` is set. */
struct stuck {
    struct gate in;
    atomic_bool leave;
};

static int stay(struct scene *s)
{
    struct stuck *stuck = s->arg;
    gate_add(&stuck->in);
    for (uint64_t until = now_ms() + PATIENCE_MS; !atomic_load(&stuck->leave) && now_ms() < until;)
        sched_yield();
    return MESH_OK;
}

THREADED_TEST(test_stuck_handler)
{
    static struct stuck stuck = {.in = GATE_INIT};
    mesh_node_options o = {.drain_ms = 50, .log = logged_sink};
    mesh_node *node = agent_node(&o);
    mesh_buf message;
    mesh_result result;
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    assert_int_equal(act_cast(node, "y", stay, &stuck), MESH_OK);
    gate_await(&stuck.in, 1);
    assert_error(mesh_node_stop(node), MESH_ESTUCK);
    assert_logged("ERROR cannot stop node: handlers or tasks are still running processes=[12] tasks=0 drain_ms=50");
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("z", &message);
    assert_error(mesh_call(node, &r, &result), MESH_ESTOPPING);
    assert_int_equal(mesh_cast(node, &r), MESH_ESTOPPING);
    assert_int_equal(mesh_node_stop(node), MESH_ESTUCK);
    script_await(&script.terminates, 1); /* Process x has ended. */
    atomic_store(&stuck.leave, true);
    stop_with_retries(node);
    assert_int_equal(script.terminates, 2);
    mesh_buf_fini(&message);
}

/* A thread whose call is ended only by the node's stop. */
struct caller {
    pthread_t thread;
    mesh_node *node;
    struct parked parked;
    int rc;
};

static void *wait_for_ever(void *arg)
{
    struct caller *c = arg;
    mesh_result result;
    mesh_buf message;
    act_message(&message, act_park, &c->parked);
    mesh_request r = act_request("x", &message);
    r.timeout_ms = MESH_NEVER;
    c->rc = mesh_call(c->node, &r, &result);
    mesh_result_release(&result); /* The result can still be released after the node has stopped. */
    mesh_buf_fini(&message);
    return NULL;
}

THREADED_TEST(test_stop_answers_waiting_threads)
{
    enum { CALLERS = 8 };
    struct caller callers[CALLERS];
    mesh_node *node = agent_node(NULL);
    for (int i = 0; i < CALLERS; i++) {
        callers[i] = (struct caller){.node = node, .parked = PARKED_INIT};
        assert_int_equal(pthread_create(&callers[i].thread, NULL, wait_for_ever, &callers[i]), 0);
    }
    for (int i = 0; i < CALLERS; i++)
        gate_await(&callers[i].parked.gate, 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    for (int i = 0; i < CALLERS; i++) {
        assert_int_equal(pthread_join(callers[i].thread, NULL), 0);
        assert_int_equal(callers[i].rc, MESH_ENOREPLY);
    }
}

/* Messages queued before the stop are handled; later ones are refused. */
static void note_success(void *context, int error, const mesh_result *result)
{
    (void)result;
    atomic_fetch_add((atomic_int *)context, error == MESH_OK ? 1 : 1000);
}

THREADED_TEST(test_stop_finishes_mailboxes)
{
    static struct stuck stuck = {.in = GATE_INIT};
    static atomic_int answered;
    mesh_node_options o = {.drain_ms = 20};
    mesh_node *node = agent_node(&o);
    mesh_buf message;
    assert_int_equal(act_cast(node, "x", stay, &stuck), MESH_OK);
    gate_await(&stuck.in, 1);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("x", &message);
    assert_int_equal(mesh_call_async(node, &r, note_success, &answered), MESH_OK);
    assert_int_equal(mesh_node_stop(node), MESH_ESTUCK);
    assert_int_equal(mesh_call_async(node, &r, note_success, &answered), MESH_ESTOPPING);
    assert_int_equal(atomic_load(&answered), 0);
    atomic_store(&stuck.leave, true);
    stop_with_retries(node);
    assert_int_equal(atomic_load(&answered), 1);
    assert_int_equal(script.terminates, 1);
    mesh_buf_fini(&message);
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}
