/* mesh_bench_typed_c VARIANT CALLS: makes calls from a task on one worker, for scripts/test/typed-cost.sh to count.
 *
 * The variants typed_int and hand_int send {:add, 1}, typed_text and hand_text {:greet, "tea"}, and typed_item and
 * hand_item {:put, %{qty, price}}. The hand-written ones use patterns, and do the same work. Both modules try
 * the messages in that order. */
#include <stdio.h>
#include <stdlib.h>

#include <mesh/actor.h>

struct item {
    int qty;
    double price;
};
MESH_FIELDS(item, qty, price);

struct adder {
    int64_t count;
};
MESH_FIELDS(adder, count);
MESH_METHODS(adder, "Adder", (int64_t, add, (int64_t)), (int64_t, greet, (mesh_bytes)), (int64_t, put, (struct item)));

int adder_add(struct adder *a, int64_t more, int64_t *count)
{
    *count = a->count += more;
    return MESH_OK;
}

int adder_greet(struct adder *a, mesh_bytes name, int64_t *count)
{
    return adder_add(a, name.len > 0, count);
}

int adder_put(struct adder *a, struct item item, int64_t *count)
{
    return adder_add(a, item.qty, count);
}

MESH_ACTOR(adder);

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct adder *a = state;
    int64_t more;
    mesh_bytes name;
    struct item item;
    (void)self;
    if (mesh_match(message, "{:add, ~i}", &more) == MESH_OK)
        return mesh_replyf(from, "~i", a->count += more);
    if (mesh_match(message, "{:greet, ~b}", &name) == MESH_OK)
        return mesh_replyf(from, "~i", a->count += name.len > 0);
    if (mesh_match(message, "{:put, ~m}", mesh_struct(item_fields, &item)) == MESH_OK)
        return mesh_replyf(from, "~i", a->count += item.qty);
    return MESH_ENOMATCH;
}

static const char *const variants[] = {"typed_int", "typed_text", "typed_item", "hand_int", "hand_text", "hand_item"};
enum { VARIANTS = sizeof variants / sizeof *variants, FIRST_BY_HAND = 3 };
static int variant;

static int call(mesh_node *node, int64_t *count)
{
    static const mesh_request typed = {.capability = "bench", .id = {"a", 1}};
    static const mesh_request hand = {.capability = "bench", .module = "Hand", .id = {"a", 1}};
    static const struct item tea = {1, 3.5};
    mesh_result reply;
    int rc;
    switch (variant) {
    case 0:
        return mesh_invoke(node, &typed, NULL, adder_add, 1, count);
    case 1:
        return mesh_invoke(node, &typed, NULL, adder_greet, mesh_str("tea"), count);
    case 2:
        return mesh_invoke(node, &typed, NULL, adder_put, tea, count);
    case FIRST_BY_HAND:
        rc = mesh_callf(node, &hand, &reply, "{:add, ~i}", 1);
        break;
    case FIRST_BY_HAND + 1:
        rc = mesh_callf(node, &hand, &reply, "{:greet, ~b}", mesh_str("tea"));
        break;
    default:
        rc = mesh_callf(node, &hand, &reply, "{:put, ~m}", mesh_struct(item_fields, &tea));
    }
    rc = rc != MESH_OK ? rc : mesh_match(reply.value, "~i", count);
    mesh_result_release(&reply);
    return rc;
}

static int run(mesh_node *node, void *calls)
{
    int64_t count = 0;
    for (int64_t i = 1; i <= *(int64_t *)calls; i++)
        if (call(node, &count) != MESH_OK || count != i)
            return 1;
    return 0;
}

int main(int argc, char **argv)
{
    const mesh_module hand = {.size = sizeof hand, .name = "Hand", .fields = adder_fields, .handle_call = handle_call};
    const mesh_node_options options = {.size = sizeof options, .workers = 1};
    while (argc == 3 && variant < VARIANTS && strcmp(argv[1], variants[variant]) != 0)
        variant++;
    if (argc != 3 || variant == VARIANTS) {
        fputs("usage: mesh_bench_typed_c VARIANT CALLS\n", stderr);
        return 2;
    }
    int64_t calls = strtoll(argv[2], NULL, 10);
    mesh_node *node;
    mesh_task *task;
    int failed = 1;
    if (mesh_node_start(&options, &node) || mesh_register_module(node, &hand) ||
        mesh_register_module(node, &adder_module) || mesh_register_capability(node, "bench", NULL) ||
        mesh_spawn(node, run, &calls, &task) || mesh_await(task, MESH_NEVER, &failed))
        return 1;
    return mesh_node_stop(node) != MESH_OK || failed;
}
