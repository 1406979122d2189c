/*
 * Tests that a pause of the whole program, as by a CPU quota, does not count as running time of its handlers, and that
 * a thread which reuses a slot is not taken for the overrunning thread that had it before.
 */
#include "support/agent.h"

#include <signal.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "actor/runtime/scheduler/thread_slot.h"
#include "node/core/node.h"

enum { STUCK_MS = 300, STOPPED_MS = 500 };

static struct gate begun = GATE_INIT, reported = GATE_INIT;
static uint64_t excused_ms; /* the time since the call that the report has not counted */
static uint64_t called_ms;

static void note(void *context, const mesh_log_event *event)
{
    (void)context;
    for (size_t i = 0; i < event->count; i++)
        if (strcmp(event->fields[i].key, "running_ms") == 0) {
            excused_ms = now_ms() - called_ms - (uint64_t)event->fields[i].number;
            gate_add(&reported);
        }
}

static int stay(struct scene *s)
{
    (void)s;
    gate_add(&begun);
    gate_await(&reported, 1);
    return MESH_OK;
}

/*
 * Returns the child's exit code: 0 if the reported running time leaves out the SIGSTOP, 1 if it does not, and 2 if the
 * test cannot tell, as on a machine so slow that the report would come first.
 */
static int run_child(void)
{
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 1, .stuck_ms = STUCK_MS, .log = note});
    if (node->runtime.watchdog.only_reports)
        return 2;
    called_ms = now_ms();
    act_cast(node, "stays", stay, NULL);
    gate_await(&begun, 1);
    /* This call returns once the watchdog has taken the worker from the first handler. */
    act_number(node, "other", act_add, NULL);
    if (now_ms() - called_ms > STUCK_MS / 2)
        return 2;
    raise(SIGSTOP);
    gate_await(&reported, 1);
    return excused_ms >= STOPPED_MS / 2 ? 0 : 1;
}

TEST(a_stop_of_the_program_makes_no_handler_stuck)
{
    int status;
    const pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0)
        _exit(run_child());
    assert_int_equal(waitpid(child, &status, WUNTRACED), child);
    if (WIFSTOPPED(status)) {
        /* This sleep is the injected pause, not a wait for an event. */
        nanosleep(&(struct timespec){.tv_nsec = STOPPED_MS * 1000000L}, NULL);
        kill(child, SIGCONT);
        assert_int_equal(waitpid(child, &status, 0), child);
    }
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == 2)
        skip_program("the watchdog cannot replace workers here, or the machine is too slow");
    assert_int_equal(WEXITSTATUS(status), 0);
}

static bool has_free_slot(struct runtime *rt, uint32_t *taken)
{
    spin_lock(&rt->thread_slots_lock);
    const struct thread_slot *thread = rt->thread_slots;
    while (thread != NULL && atomic_load(&thread->occupied))
        thread = thread->next;
    *taken = thread != NULL ? atomic_load(&thread->taken) : 0;
    spin_unlock(&rt->thread_slots_lock);
    return thread != NULL;
}

/*
 * A free slot must not stay marked as taken, because the watchdog may inspect it as soon as the next thread has claimed
 * it.
 */
TEST(the_slot_of_an_overrun_is_free_of_its_mark)
{
    uint32_t taken;
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 1});
    act_cast(node, "stays", stay, NULL);
    gate_await(&begun, 1);
    act_number(node, "other", act_add, NULL); /* this call runs on a second thread */
    gate_add(&reported);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; !has_free_slot(&node->runtime, &taken); usleep(1000))
        assert_true(now_ms() < until_ms);
    assert_int_equal(taken, SLOT_OWNED);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
