/* Tests of deadlock detection: when handlers call each other in a cycle, one call fails and all others are answered.
 * They run on the simulated clock, on one node and on several. */
#include "support/agent.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"

#include <stdio.h>

#include <mesh_test.h>

enum { NODES_MAX = 3, MEMBERS_MAX = 400, INSIDE_MS = 50, FOUND_MS = 300, LONG_MS = 5000 };

/* ---- Rings ---- */

/* A ring of processes. Each gets a message and, once all handlers have begun, calls the next process. */
struct ring {
    int count;
    int32_t timeout_ms; /* The timeout of the calls, or 0 for PATIENCE_MS. */
    int tasks;          /* If this is n > 0, every n-th process calls from a task and awaits it. */
    bool by_pid;        /* The processes call by pid instead of by id. */
    mesh_pid pid[MEMBERS_MAX];
    struct {
        int error;      /* The result of the member's call, or -1 if it has not ended. */
        uint64_t at_ms; /* The time at which the call ended. */
    } member[MEMBERS_MAX];
    char reason[2048]; /* The reason of the call that failed with MESH_ECYCLE. */
};
static struct ring ring;

static mesh_node *nodes[NODES_MAX];
static int node_count;

static void ring_id(char id[16], int i)
{
    snprintf(id, 16, "p%d", i % ring.count);
}

/* Keeps the handler suspended for INSIDE_MS, in a call that is never answered. */
static void be_inside(mesh_node *node)
{
    mesh_buf message;
    mesh_result result;
    static struct parked parked = PARKED_INIT;
    act_message(&message, act_park, &parked);
    mesh_request r = act_request("gate", &message);
    r.timeout_ms = INSIDE_MS;
    parked.gate.count = 0;
    (void)mesh_call(node, &r, &result);
    mesh_buf_fini(&message);
}

static int call_next(mesh_node *node, void *arg)
{
    char id[16];
    mesh_buf message;
    mesh_result result;
    const int i = (int)(intptr_t)arg;
    ring_id(id, i + 1);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request(id, &message);
    if (ring.timeout_ms != 0)
        r.timeout_ms = (uint32_t)ring.timeout_ms;
    const mesh_server next = mesh_server_pid(&ring.pid[(i + 1) % ring.count]);
    if (ring.by_pid)
        ring.member[i].error = mesh_gen_call(node, &next, mesh_buf_term(&message), PATIENCE_MS, &result);
    else
        ring.member[i].error = mesh_call(node, &r, &result);
    ring.member[i].at_ms = mesh_test_now_ms();
    if (ring.member[i].error == MESH_ECYCLE)
        mesh_inspect_text(result.value, ring.reason, sizeof ring.reason);
    mesh_buf_fini(&message);
    return 0;
}

static int act_in_ring(struct scene *s)
{
    mesh_task *task;
    const int i = agent_number_in_id(s->self) % ring.count;
    be_inside(s->node);
    if (ring.tasks == 0 || i % ring.tasks != 0)
        return call_next(s->node, (void *)(intptr_t)i);
    int rc = mesh_spawn(s->node, call_next, (void *)(intptr_t)i, &task);
    return rc == MESH_OK ? mesh_await(task, MESH_NEVER, NULL) : rc;
}

static void begin_ring(int count)
{
    ring.count = count;
    ring.reason[0] = '\0';
    for (int i = 0; i < count; i++)
        ring.member[i].error = -1;
    for (int i = 0; i < count; i++) {
        char id[16];
        ring_id(id, i);
        assert_int_equal(act_cast(nodes[i % node_count], id, act_in_ring, NULL), MESH_OK);
    }
}

/* Starts a ring, and advances the clock until `ms` after its processes have called each other. */
static void play_ring(int count, uint64_t ms)
{
    begin_ring(count);
    mesh_test_advance(INSIDE_MS + ms);
}

static int members_with(int error)
{
    int n = 0;
    for (int i = 0; i < ring.count; i++)
        n += ring.member[i].error == error;
    return n;
}

/* Checks that exactly one call failed with MESH_ECYCLE and was not handled, and that all others were handled. */
static void check_opened(void)
{
    assert_int_equal(members_with(MESH_ECYCLE), 1);
    assert_int_equal(members_with(MESH_OK), ring.count - 1);
    for (int i = 0; i < ring.count; i++) {
        static int none = 0;
        char id[16];
        ring_id(id, i + 1);
        assert_int_equal(act_number(nodes[0], id, act_add, &none), ring.member[i].error == MESH_OK);
        /* The next ring starts with new processes. */
        assert_int_equal(act_call(nodes[0], id, act_stop, NULL, NULL), MESH_OK);
    }
}

static void begin_node(int i, bool joins)
{
    const mesh_module agent = agent_module(true);
    char name[16];
    snprintf(name, sizeof name, "n%d@test", i);
    nodes[i] = new_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
    if (joins)
        mesh_test_join(nodes[i]);
    serve_module(nodes[i], &agent, "test");
}

static void begin(int count, uint64_t seed)
{
    mesh_test_begin(seed);
    node_count = count;
    ring.timeout_ms = ring.tasks = 0;
    ring.by_pid = false;
    for (int i = 0; i < count; i++)
        begin_node(i, count > 1);
    mesh_test_advance(5000);
}

TEST(test_two_processes_call_each_other)
{
    begin(1, 0);
    play_ring(2, FOUND_MS);
    check_opened();
    if (ring.member[0].error == MESH_ECYCLE)
        assert_string_equal(ring.reason, "[{\"Agent\", \"p1\"}, {\"Agent\", \"p0\"}]");
    else
        assert_string_equal(ring.reason, "[{\"Agent\", \"p0\"}, {\"Agent\", \"p1\"}]");
    mesh_test_end();
}

TEST(test_deadlocks_on_one_node)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        begin(1, seed);
        play_ring(2 + (int)seed, FOUND_MS);
        check_opened();
        mesh_test_end();
    }
}

TEST(test_deadlocks_across_nodes)
{
    for (uint64_t seed = 0; seed < 12; seed += (uint64_t)rounds_of(5, 1)) {
        begin(2 + (int)seed % 2, seed);
        mesh_test_delay(nodes[0], nodes[1], (uint32_t)seed % 3);
        play_ring(2 + (int)seed, FOUND_MS);
        check_opened();
        mesh_test_end();
    }
}

/* The cycle is too long for the reason to name all its processes, so the reason ends with a count of the rest. */
TEST(test_a_long_deadlock_cycle)
{
    begin(3, 1);
    play_ring(MEMBERS_MAX, FOUND_MS);
    check_opened();
    const char *more = strrchr(ring.reason, ' ');
    assert_non_null(more);
    assert_true(atoi(more) > 0 && atoi(more) < MEMBERS_MAX);
    mesh_test_end();
}

/* A handler that awaits a task counts as waiting for the process that the task has called. */
TEST(test_deadlocks_through_tasks)
{
    for (uint64_t seed = 0; seed < 12; seed += (uint64_t)rounds_of(5, 1)) {
        begin(1 + (int)seed % NODES_MAX, seed);
        ring.tasks = 1 + (int)seed % 2;
        play_ring(1 + (int)seed, FOUND_MS);
        check_opened();
        mesh_test_end();
    }
}

TEST(test_deadlocks_through_calls_by_pid)
{
    begin(1, 1);
    ring.by_pid = true;
    for (ring.count = 5; ring.count > 1; ring.count--) {
        for (int i = 0; i < ring.count; i++) {
            char id[16];
            ring_id(id, i);
            assert_int_equal(act_call(nodes[0], id, act_self, &ring.pid[i], NULL), MESH_OK);
        }
        play_ring(ring.count, FOUND_MS);
        check_opened();
    }
    mesh_test_end();
}

/* A node joins, and about a second later takes over shards whose handlers wait for each other. Calls are then forwarded
 * or parked, so the cycle may be found later. Even so, exactly one call fails. */
TEST(test_deadlocks_while_processes_move)
{
    for (uint64_t seed = 0; seed < 8; seed += (uint64_t)rounds_of(3, 1)) {
        begin(2, seed);
        begin_node(2, true);
        mesh_test_advance(800 + 50 * seed);
        begin_ring(4 + (int)seed);
        mesh_test_advance(LONG_MS);
        check_opened();
        mesh_test_end();
    }
}

/* If the calls time out before the cycle can be found, they end with their timeouts, as without deadlock detection. */
TEST(test_short_calls_time_out)
{
    begin(1, 0);
    ring.timeout_ms = 60;
    play_ring(3, FOUND_MS);
    assert_int_equal(members_with(MESH_ECYCLE), 0);
    assert_int_equal(members_with(-1), 0);
    mesh_test_end();
}

/* ---- Waits that are no deadlock ---- */

static int act_through(struct scene *s)
{
    const struct path {
        const char *id;
        act_fn fn;
        void *arg;
    } *next = s->arg;
    mesh_result result;
    int rc = act_call(s->node, next->id, next->fn, next->arg, &result);
    mesh_result_release(&result);
    return reply_number(s->from, rc);
}

struct path {
    const char *id;
    act_fn fn;
    void *arg;
};

static int outcome;

static void note_outcome(void *context, int error, const mesh_result *result)
{
    int64_t inner = 0;
    (void)context;
    outcome = error;
    if (error == MESH_OK && mesh_match(result->value, "~i", &inner) == MESH_OK)
        outcome = (int)inner;
}

static void start(const char *id, act_fn fn, const void *arg)
{
    outcome = -1;
    act_call_async(nodes[0], id, fn, arg, note_outcome, NULL);
}

/* Process a waits for a deferred reply from b, and b calls a. That is no deadlock, since anyone may send the reply. */
TEST(test_a_late_reply_is_not_a_deadlock)
{
    static struct parked parked = PARKED_INIT;
    static const struct path park = {"b", act_park, &parked}, back = {"a", act_add, NULL};
    for (int count = 1; count <= NODES_MAX; count++) {
        begin(count, 0);
        parked.gate.count = 0;
        start("a", act_through, &park);
        mesh_test_advance(10);
        assert_int_equal(gate_count(&parked.gate), 1);
        start("b", act_through, &back);
        mesh_test_advance(10000);
        assert_int_equal(outcome, -1);
        assert_int_equal(reply_number(parked.from[0], 1), MESH_OK);
        mesh_test_advance(10);
        assert_int_equal(outcome, MESH_OK);
        mesh_test_end();
    }
}

/* Many processes wait for one slow process, directly or through others. */
TEST(test_a_backlog_is_not_a_deadlock)
{
    static struct parked parked = PARKED_INIT;
    static const struct path park = {"slow", act_park, &parked}, through = {"a", act_through, (void *)&park};
    begin(2, 0);
    parked.gate.count = 0;
    for (int i = 0; i < 50; i++) {
        char id[16];
        snprintf(id, sizeof id, "q%d", i);
        start(i % 2 == 0 ? id : "a", act_through, i % 2 == 0 ? &through : &park);
    }
    for (int i = 0; i < 50; i++) {
        mesh_test_advance(1000);
        assert_int_equal(gate_count(&parked.gate), i + 1);
        assert_int_equal(reply_number(parked.from[i], 1), MESH_OK);
    }
    mesh_test_advance(10);
    assert_int_equal(outcome, MESH_OK);
    mesh_test_end();
}
