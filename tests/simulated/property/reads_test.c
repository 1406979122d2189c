/* Property test: reads never replace a state. It runs complete nodes, which keep their states in memory.
 *
 * Each id is changed once. Then nodes join, links stall or are cut, and every node reads. A read may start an empty
 * copy of a process, but once the links are repaired, each id must have its change. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/random.h"

enum { NODES = 4, IDS = 12, SHARDS = 8, MOVES = 10, STALL_MS = WIRES_SILENCE_MS - 100, CALM_MS = 10000 };

static struct run {
    uint64_t random;
    mesh_node *nodes[NODES];
    uint32_t count;
} run;

static uint32_t below(uint32_t n)
{
    return (uint32_t)random_below(&run.random, n);
}

struct counter {
    int64_t sum;
};

static int add(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *c = state;
    int64_t amount = 0;
    (void)self;
    assert_int_equal(mesh_match(message, "~i", &amount), MESH_OK);
    return mesh_replyf(from, "~i", c->sum += amount);
}

static void disturb_link(mesh_node *from, mesh_node *to)
{
    struct wires *wires = world_wires(world_here(__func__));
    const uint32_t kind = below(4);
    if (kind == 0)
        wires_delay(wires, from, to, STALL_MS * UINT64_C(1000000));
    if (kind >= 2)
        wires_cut(wires, from, to);
    if (kind == 3)
        wires_cut(wires, to, from);
}

/* The node's links may be bad from the start. It registers its capability later, as if it waited for its peers. */
static void start_node(void)
{
    static const mesh_field fields[] = {MESH_FIELD(struct counter, sum), {0}};
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Counter",
                                       .state_size = sizeof(struct counter),
                                       .fields = fields,
                                       .handle_call = add,
                                       .handle_cast = ignore_term};
    char name[16];
    snprintf(name, sizeof name, "n%u@test", run.count);
    mesh_node *node = new_node((mesh_node_options){.name = name});
    assert_true(wires_join(world_wires(world_here(__func__)), node));
    for (uint32_t i = 0; i < run.count; i++)
        disturb_link(run.nodes[i], node);
    run.nodes[run.count++] = node;
    mesh_test_advance(below(1000));
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "math", SHARDS);
}

static void read_for(uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += 250) {
        for (uint32_t i = 0; i < run.count; i++) {
            const char id = (char)('a' + below(IDS));
            (void)mesh_cast(run.nodes[i], &(mesh_request){.capability = "math", .module = "Counter", .id = {&id, 1}});
        }
        mesh_test_advance(250);
    }
}

static void add_to_all(uint64_t seed, const char *amount)
{
    for (int i = 0; i < IDS; i++) {
        const char id[] = {(char)('a' + i), '\0'};
        const char *sum = mesh_test_call(run.nodes[0], "math", "Counter", id, amount);
        if (strcmp(sum, "5") != 0)
            fail_msg("seed %llu: %s has %s", (unsigned long long)seed, id, sum);
    }
}

static void play(uint64_t seed)
{
    run = (struct run){.random = seed};
    mesh_test_begin(seed);
    start_node();
    add_to_all(seed, "5");
    mesh_test_advance(CALM_MS);
    for (int move = 0; move < MOVES; move++) {
        const uint32_t choice = below(4), from = below(run.count), to = below(run.count);
        if (choice == 0 && run.count < NODES)
            start_node();
        else if (choice == 1)
            mesh_test_heal();
        else if (from != to)
            disturb_link(run.nodes[from], run.nodes[to]);
        read_for(below(6000));
    }
    mesh_test_heal();
    mesh_test_advance(CALM_MS);
    add_to_all(seed, "0");
    mesh_test_end();
}

TEST(reads_replace_no_state)
{
    for (uint64_t seed = 1; seed <= random_seeds(100); seed++)
        play(seed);
}
