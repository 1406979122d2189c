/*
 * Tests that work for a worker does not have to wait for the end of that worker's pause (gathering.h) or sleep. The
 * tests lengthen the pause to over four seconds, and wait at most three.
 */
#include "support/agent.h"

#include <sched.h>

#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"

enum { WAIT_MS = 3000 };

static struct worker *_Atomic paused;

static int begin_pauses(struct scene *s)
{
    struct worker *w = worker_enter();
    if (w == NULL) /* the handler was descheduled, and has lost its worker */
        return act_cast(s->node, "a", begin_pauses, NULL);
    w->gathering = (struct gathering){.pause_ns = UINT32_MAX, .plain_rate = -1, .pauses = GATHERING_PAUSES - 1};
    w->sweep_ns = w->trim_stacks_ns = w->now_ns + PATIENCE_MS * UINT64_C(1000000);
    paused = w;
    worker_leave(w);
    return MESH_OK;
}

/* Returns a node whose only worker pauses, and the pid of its process "a". */
static mesh_node *start_paused(mesh_pid *pid)
{
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 1});
    paused = NULL;
    assert_int_equal(act_call(node, "a", act_self, pid, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "a", begin_pauses, NULL), MESH_OK);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS;
         paused == NULL || paused->busy_ns < clock_now_ns() + UINT64_C(1000000000); sched_yield())
        assert_true(now_ms() < until_ms);
    return node;
}

static void call_paused(const char *id)
{
    mesh_pid pid;
    mesh_buf message;
    mesh_result result;
    mesh_node *node = start_paused(&pid);
    act_message(&message, act_ok, NULL);
    mesh_request request = act_request(id != NULL ? id : "", &message);
    request.timeout_ms = WAIT_MS;
    const mesh_server server = mesh_server_pid(&pid);
    const int rc = id != NULL ? mesh_call(node, &request, &result)
                              : mesh_gen_call(node, &server, request.payload, WAIT_MS, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    agent_stop(node);
    assert_int_equal(rc, MESH_OK);
}

TEST(a_call_by_id_ends_a_pause)
{
    call_paused("a");
    call_paused("new");
}

TEST(a_call_by_pid_ends_a_pause)
{
    call_paused(NULL);
}

static int do_nothing(mesh_node *node, void *arg)
{
    (void)node, (void)arg;
    return MESH_OK;
}

TEST(a_task_ends_a_pause)
{
    mesh_pid pid;
    mesh_task *task;
    int result;
    mesh_node *node = start_paused(&pid);
    assert_int_equal(mesh_spawn(node, do_nothing, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, WAIT_MS, &result), MESH_OK);
    agent_stop(node);
}

/*
 * There are too many sleeping tasks for their worker to set all their timers before it sleeps. Their sleep is longer
 * than the worker may then sleep.
 */
enum { SLEEPERS = 40, SLEEP_MS = 3 * ARM_NS / 1000000 };

/* Sleeps for SLEEP_MS, after postponing the periodic work that would otherwise wake the worker. */
static int sleep_undisturbed(mesh_node *node, void *arg)
{
    (void)node, (void)arg;
    struct worker *w = worker_enter();
    if (w != NULL)
        w->sweep_ns = w->trim_stacks_ns = w->now_ns + PATIENCE_MS * UINT64_C(1000000);
    worker_leave(w);
    return task_sleep(SLEEP_MS);
}

static int await_sleepers(mesh_node *node, void *arg)
{
    mesh_task *tasks[SLEEPERS];
    int count = 0, woken = 0, result;
    (void)arg;
    while (count < SLEEPERS && mesh_spawn(node, sleep_undisturbed, NULL, &tasks[count]) == MESH_OK)
        count++;
    for (int i = 0; i < count; i++)
        woken += mesh_await(tasks[i], PATIENCE_MS, &result) == MESH_OK && result == MESH_OK;
    return woken;
}

TEST(a_worker_wakes_for_many_waits_that_have_no_timers_yet)
{
    mesh_task *task;
    int woken = 0;
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 1});
    assert_int_equal(mesh_spawn(node, await_sleepers, NULL, &task), MESH_OK);
    const int rc = mesh_await(task, WAIT_MS, &woken);
    agent_stop(node);
    assert_int_equal(rc, MESH_OK);
    assert_int_equal(woken, SLEEPERS);
}
