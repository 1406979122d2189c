/* Property test of deadlock detection in the real runtime, on one node and on several, with the clock of mesh_test.h.
 *
 * Processes call each other at random, and handlers are slow, so probes are always in flight. If calls go only from
 * lower to higher processes, no cycle can form and none may be reported. If calls go anywhere, cycles are frequent; no
 * call has a timeout, so the work finishes only if every cycle is broken. */
#include "support/agent.h"

#include <stdio.h>

#include <mesh_test.h>

#include "support/fixtures/setup.h"
#include "support/random.h"

enum { SEEDS = 15, PROCESSES = 12, JOBS = 40, DEPTH = 4, PAUSE_MS = 400, LONG_MS = 600000 };

static struct {
    mesh_node *nodes[3];
    int node_count;
    uint64_t random;
    bool upwards; /* calls go to higher processes only */
    int begun, ended, answered, cycles, others;
} world;

/* Never replies, so that a call to it waits until its timeout. */
static int act_silent(struct scene *s)
{
    (void)s;
    return MESH_OK;
}

static void take_time(mesh_node *node)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_silent, NULL);
    mesh_request r = act_request("silent", &message);
    r.timeout_ms = 1 + (uint32_t)random_below(&world.random, PAUSE_MS);
    (void)mesh_call(node, &r, &result);
    mesh_buf_fini(&message);
}

static int act_work(struct scene *s);

static void call_another(struct scene *s, int self, intptr_t depth)
{
    char id[16];
    mesh_buf message;
    mesh_result result;
    const size_t from = world.upwards ? (size_t)self + 1 : 0;
    snprintf(id, sizeof id, "p%d", (int)(from + random_below(&world.random, PROCESSES - from)));
    act_message(&message, act_work, (void *)(depth - 1));
    mesh_request r = act_request(id, &message);
    r.timeout_ms = MESH_NEVER;
    const int rc = mesh_call(s->node, &r, &result);
    world.answered += rc == MESH_OK;
    world.cycles += rc == MESH_ECYCLE;
    world.others += rc != MESH_OK && rc != MESH_ECYCLE;
    mesh_result_release(&result);
    mesh_buf_fini(&message);
}

/* Takes some time, and calls up to two other processes. s->arg is the remaining depth of nested calls. */
static int act_work(struct scene *s)
{
    const intptr_t depth = (intptr_t)s->arg;
    const int self = agent_number_in_id(s->self);
    world.begun++;
    take_time(s->node);
    for (size_t n = random_below(&world.random, 3); n > 0 && depth > 0 && self + 1 < PROCESSES; n--)
        call_another(s, self, depth);
    world.ended++;
    return s->from.call != NULL ? reply_number(s->from, 1) : MESH_OK;
}

static void begin(uint64_t seed, bool upwards)
{
    const mesh_module agent = agent_module(false);
    memset(&world, 0, sizeof world);
    world.random = seed;
    world.upwards = upwards;
    world.node_count = 1 + (int)(seed % 3);
    mesh_test_begin(seed);
    for (int i = 0; i < world.node_count; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%d@test", i);
        world.nodes[i] = new_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
        if (world.node_count > 1)
            mesh_test_join(world.nodes[i]);
        serve_module(world.nodes[i], &agent, "test");
    }
    mesh_test_advance(5000);
    if (world.node_count > 1)
        mesh_test_delay(world.nodes[0], world.nodes[1], 1 + (uint32_t)seed % 5);
}

static void play(uint64_t seed, bool upwards)
{
    begin(seed, upwards);
    for (int i = 0; i < JOBS; i++) {
        char id[16];
        snprintf(id, sizeof id, "p%d", (int)random_below(&world.random, PROCESSES));
        assert_int_equal(act_cast(world.nodes[i % world.node_count], id, act_work, (void *)(intptr_t)DEPTH), MESH_OK);
        mesh_test_advance(random_below(&world.random, 50));
    }
    mesh_test_advance(LONG_MS);
    if (world.begun < JOBS || world.ended < world.begun || world.others > 0)
        fail_msg("seed %d: %d handlers have begun, %d have ended, %d calls had other errors", (int)seed, world.begun,
                 world.ended, world.others);
    mesh_test_end();
}

TEST(acyclic_calls_report_no_deadlock)
{
    const int seeds = (int)random_seeds(SEEDS);
    int answered = 0;
    for (int seed = 1; seed <= seeds; seed++) {
        play((uint64_t)seed, true);
        assert_int_equal(world.cycles, 0);
        answered += world.answered;
    }
    assert_true(answered > seeds * JOBS);
}

TEST(every_deadlock_is_broken)
{
    const int seeds = (int)random_seeds(SEEDS);
    int cycles = 0;
    for (int seed = 1; seed <= seeds; seed++) {
        play((uint64_t)seed, false);
        cycles += world.cycles;
    }
    assert_true(cycles > seeds);
}
