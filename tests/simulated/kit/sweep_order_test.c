/* Tests the order of the sweep's jobs on a node whose run queue is full. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/process/sweep.h"
#include "actor/runtime/scheduler/task.h"
#include "node/core/node.h"

enum { JOBS = 5, TASKS = 64 };

static struct sweep_job jobs[JOBS];
static char order[JOBS + 1];
static size_t steps;

static bool record_step(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    (void)rt, (void)w;
    order[steps++] = (char)('0' + (job - jobs));
    return true;
}

static int do_nothing(mesh_node *node, void *arg)
{
    (void)node, (void)arg;
    return MESH_OK;
}

/* Without this order, each batch of a hand-off would overtake the unfinished shards of the previous one. */
TEST(urgent_jobs_run_first_and_in_order)
{
    mesh_node *node;
    mesh_test_begin(0);
    assert_int_equal(mesh_node_start(NULL, &node), MESH_OK);
    for (int i = 0; i < TASKS; i++)
        task_start(&node->runtime, do_nothing, NULL);
    for (int i = 0; i < JOBS; i++) {
        jobs[i] = (struct sweep_job){.urgent = i % 2 == 1, .step = record_step};
        sweep_start(&node->runtime, &jobs[i]);
    }
    assert_int_equal(steps, 0);
    mesh_test_advance(100);
    assert_string_equal(order, "13024");
    mesh_test_end();
}
