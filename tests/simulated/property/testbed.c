/* Starts the nodes of a durable property test and injects its faults. See testbed.h. */
#include "simulated/property/testbed.h"

#include <mesh_test.h>

#include "base/util/clock.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/random.h"

enum { LIVING = 3, FOUND_MS = 6000, LATE_ROUNDS = 4, SKEW_MS = 3600000 };

#define MS UINT64_C(1000000)

static uint64_t chance;
static struct testbed *playing;

uint64_t testbed_run_seeds(uint64_t usual, void (*play)(uint64_t seed))
{
    const char *one = getenv("SEED");
    const uint64_t seeds = one != NULL ? 1 : random_seeds(usual);
    for (uint64_t seed = 1; seed <= seeds; seed++)
        play(one != NULL ? strtoull(one, NULL, 10) : seed);
    return seeds;
}

size_t testbed_random(size_t n)
{
    return random_below(&chance, n);
}

static void go_on_calling(struct fake *f)
{
    for (int i = 0; i < LATE_ROUNDS; i++) {
        playing->on_unconfirmed_commit((const struct testbed_node *)f);
        mesh_test_advance(testbed_random(5));
    }
}

static void start(struct testbed *all)
{
    struct testbed_node *b = &all->members[all->started++];
    char name[32];
    snprintf(name, sizeof name, "n%d@test", all->started);
    fake_init(&b->fake);
    b->fake.at = &all->states;
    b->fake.away_until_ns = all->states.away_until_ns;
    b->fake.meanwhile = go_on_calling;
    b->store = fake_open(&b->fake, true);
    b->node = new_node((mesh_node_options){.name = name, .log = ignore_log, .max_table_cache = all->max_table_cache});
    b->node->durable.store = b->store;
    b->node->runtime.options.check_read_only = !all->trusts_read_only;
    mesh_test_join(b->node);
    assert_int_equal(mesh_register_module(b->node, all->module), MESH_OK);
    if (all->other != NULL)
        assert_int_equal(mesh_register_module(b->node, all->other), MESH_OK);
    /* Moving 4,096 mostly empty shards is most of a seed's cost, so the further seeds of the long form have few. */
    const mesh_capability_options sharding = {.size = sizeof sharding,
                                              .shards = all->seed <= 50 ? MESH_DEFAULT_SHARDS : 64};
    assert_int_equal(mesh_register_capability(b->node, all->capability, &sharding), MESH_OK);
}

void testbed_start(struct testbed *b, uint64_t seed)
{
    b->seed = chance = seed;
    b->started = 0;
    playing = b;
    mesh_test_begin(seed);
    fake_init(&b->states);
    while (b->started < LIVING)
        start(b);
    mesh_test_advance(FOUND_MS);
}

void testbed_stop(struct testbed *b)
{
    mesh_test_end();
    for (int i = 0; i < b->started; i++) {
        store_close(b->members[i].store, 0);
        fake_fini(&b->members[i].fake);
    }
    fake_fini(&b->states);
}

struct testbed_node *testbed_random_node(struct testbed *b)
{
    struct testbed_node *some;
    do
        some = &b->members[testbed_random((size_t)b->started)];
    while (some->node == NULL);
    return some;
}

static int living(const struct testbed *b)
{
    int n = 0;
    for (int i = 0; i < b->started; i++)
        n += b->members[i].node != NULL;
    return n;
}

void testbed_replace(struct testbed *b)
{
    if (living(b) < LIVING && b->started < TESTBED_NODES_MAX)
        start(b);
}

void testbed_kill(struct testbed *b, struct testbed_node *some)
{
    if (living(b) == 1 || b->started == TESTBED_NODES_MAX)
        return;
    some->fake.dead = true;
    mesh_test_crash(some->node);
    some->node = NULL;
}

void testbed_restart_all(struct testbed *b, void (*meanwhile)(struct store *store))
{
    if (b->started + LIVING > TESTBED_NODES_MAX)
        return;
    for (struct testbed_node *one = b->members; one < b->members + b->started; one++) {
        one->fake.dead = true;
        one->fake.lose = one->fake.late = one->fake.slow_reads = one->fake.late_reads = 0;
    }
    for (struct testbed_node *one = b->members; one < b->members + b->started; one++) {
        mesh_node *node = one->node;
        one->node = NULL;
        if (node != NULL)
            mesh_test_crash(node);
    }
    struct fake tool;
    fake_init(&tool);
    tool.at = &b->states;
    struct store *store = fake_open(&tool, true);
    meanwhile(store);
    store_close(store, 0);
    fake_fini(&tool);
    while (living(b) < LIVING)
        start(b);
    mesh_test_advance(FOUND_MS);
}

void testbed_lose_store(struct testbed *b, uint64_t ms)
{
    b->states.away_until_ns = clock_now_ns() + ms * MS; /* Nodes that start during the outage copy this time. */
    for (int i = 0; i < b->started; i++)
        b->members[i].fake.away_until_ns = b->states.away_until_ns;
}

void testbed_step_clock(const struct testbed_node *one)
{
    world_set_skew(world_here(__func__), one->node, (int64_t)testbed_random(2 * (size_t)SKEW_MS) - SKEW_MS);
}

/* Cuts a node off from all others. It then takes all shards, and shares only the store with them. */
static void isolate(struct testbed *b)
{
    const struct testbed_node *one = testbed_random_node(b);
    for (const struct testbed_node *other = b->members; other < b->members + b->started; other++)
        if (other != one && other->node != NULL)
            mesh_test_cut(one->node, other->node);
    mesh_test_advance(FOUND_MS);
}

static void break_link(struct testbed *b, void (*how)(mesh_node *one, mesh_node *other))
{
    const struct testbed_node *one = testbed_random_node(b), *other = testbed_random_node(b);
    if (one != other)
        how(one->node, other->node);
}

void testbed_inject_fault(struct testbed *b)
{
    switch (testbed_random(13)) {
    case 0:
        break_link(b, mesh_test_cut);
        break;
    case 1:
        break_link(b, mesh_test_cut_one_way);
        break;
    case 2:
        break_link(b, mesh_test_break);
        break;
    case 3:
        mesh_test_heal();
        break;
    case 4:
        testbed_random_node(b)->fake.fail += 1 + (uint32_t)testbed_random(6);
        break;
    case 5:
        testbed_random_node(b)->fake.lose += 1 + (uint32_t)testbed_random(2);
        break;
    case 6:
        if (testbed_random(3) == 0)
            testbed_lose_store(b, testbed_random(4000));
        testbed_kill(b, testbed_random_node(b));
        break;
    case 7:
        isolate(b);
        break;
    case 8:
    case 9:
        testbed_random_node(b)->fake.late += 1 + (uint32_t)testbed_random(2);
        break;
    case 10:
        testbed_step_clock(testbed_random_node(b));
        break;
    default:
        testbed_replace(b);
    }
}

void testbed_heal(struct testbed *b, uint64_t ms)
{
    mesh_test_heal();
    for (int i = 0; i < b->started; i++) {
        struct fake *f = &b->members[i].fake;
        f->fail = f->lose = f->late = f->find_fails = f->read_fails = f->slow_reads = f->late_reads = 0;
    }
    mesh_test_advance(ms);
}

void testbed_query(struct testbed *b, char id, mesh_result *answer)
{
    const mesh_request r = {.module = b->module->name, .capability = b->capability, .id = {&id, 1}};
    int rc = mesh_callf(testbed_random_node(b)->node, &r, answer, "nil");
    if (rc == MESH_ENOTSAVED) /* The process had a stale state, and restarts from the store. */
        rc = mesh_callf(testbed_random_node(b)->node, &r, answer, "nil");
    if (rc != MESH_OK)
        fail_msg("seed %d: %c does not answer: %s", (int)b->seed, id, mesh_error_name(rc));
}
