/* The workloads that start a process for each piece of work. A process starts with its first message, and stops when
 * it has answered. In a tree, the root has the id 1, and the children of id have those from id times their number. */
#include "savina.h"

enum { ROOT = 1 };

/* ---- fjcreate: a dealer sends one message to each of N new workers ---- */

static int worker_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    savina_must(mesh_match(message, ":work"));
    savina_sine();
    savina_report(1);
    return mesh_stop(self, (mesh_term){0});
}

static int dealer_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    savina_must(mesh_match(message, ":start"));
    for (int64_t worker = 0; worker < savina_n; worker++)
        SAVINA_CAST("Worker", worker, ":work");
    return MESH_OK;
}

static const mesh_module fjcreate_dealer = {.name = "Dealer", .handle_cast = dealer_cast};
static const mesh_module fjcreate_worker = {.name = "Worker", .handle_cast = worker_cast};

static void fjcreate_start(void)
{
    savina_expect(savina_n);
    SAVINA_CAST("Dealer", 0, ":start");
}

/* ---- The nodes of both trees ---- */

struct tree_node {
    int64_t answers, sum;
};

static int tree_answer(mesh_process *self, int64_t children, int64_t value)
{
    const int64_t id = savina_id(self);
    if (id == ROOT)
        savina_report(value);
    else
        SAVINA_CAST("Node", id / children, "{:answer, ~i}", value);
    return mesh_stop(self, (mesh_term){0});
}

static int tree_collect(mesh_process *self, struct tree_node *node, int64_t children, mesh_term message)
{
    int64_t value;
    savina_must(mesh_match(message, "{:answer, ~i}", &value));
    node->sum += value;
    return ++node->answers == children ? tree_answer(self, children, node->sum) : MESH_OK;
}

/* ---- fib: the Nth Fibonacci number, with a process for each recursive call ---- */

static int fib_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t n;
    if (mesh_match(message, "{:compute, ~i}", &n) != MESH_OK)
        return tree_collect(self, state, 2, message);
    if (n <= 2)
        return tree_answer(self, 2, 1);
    const int64_t child = savina_id(self) * 2;
    SAVINA_CAST("Node", child, "{:compute, ~i}", n - 1);
    return SAVINA_CAST("Node", child + 1, "{:compute, ~i}", n - 2);
}

static const mesh_module fib_node = {.name = "Node", .state_size = sizeof(struct tree_node), .handle_cast = fib_cast};

static void fib_start(void)
{
    SAVINA_CAST("Node", ROOT, "{:compute, ~i}", savina_n);
}

/* ---- skynet: the sum of the numbers of N leaves, where N is a power of ten ---- */

static int skynet_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t first, leaves;
    if (mesh_match(message, "{:compute, ~i, ~i}", &first, &leaves) != MESH_OK)
        return tree_collect(self, state, SKYNET_CHILDREN, message);
    if (leaves <= 1)
        return tree_answer(self, SKYNET_CHILDREN, first);
    const int64_t child = savina_id(self) * SKYNET_CHILDREN, each = leaves / SKYNET_CHILDREN;
    for (int64_t i = 0; i < SKYNET_CHILDREN; i++)
        SAVINA_CAST("Node", child + i, "{:compute, ~i, ~i}", first + i * each, each);
    return MESH_OK;
}

static const mesh_module skynet_node = {
    .name = "Node", .state_size = sizeof(struct tree_node), .handle_cast = skynet_cast};

static void skynet_start(void)
{
    SAVINA_CAST("Node", ROOT, "{:compute, ~i, ~i}", 0, savina_n);
}

const struct savina_workload savina_trees[] = {
    {"fjcreate", fjcreate_start, {&fjcreate_dealer, &fjcreate_worker}},
    {"fib", fib_start, {&fib_node}},
    {"skynet", skynet_start, {&skynet_node}},
    {0},
};
