/* Tests of overrunning handlers: other processes are served meanwhile, and the handler's later operations still
 * work. */
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/threads/cpus.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "unit/node/api/fixture.h"

/* The state of a handler that spins until other calls have been served in spite of it, and then runs `then`. */
struct late {
    struct gate in, out;
    atomic_int served; /* The number of the test's calls that were served while the handler spun. */
    act_fn then;
    mesh_result earlier[2]; /* The results of the handler's calls before the overrun. */
    bool in_vain;           /* The handler gave up before enough calls were served. */
    int rc;
};

enum { WANTED = 20 };

static int spin(struct scene *s)
{
    struct late *late = s->arg;
    gate_add(&late->in);
    uint64_t until = now_ms() + PATIENCE_MS;
    while (atomic_load(&late->served) < WANTED && now_ms() < until)
        ;
    late->in_vain = atomic_load(&late->served) < WANTED;
    late->rc = late->then(s);
    gate_add(&late->out);
    return late->rc;
}

static int call_and_spin(struct scene *s)
{
    struct late *late = s->arg;
    int rc = act_call(s->node, "other", act_add, NULL, &late->earlier[0]);
    if (rc == MESH_OK)
        rc = act_call(s->node, "other", act_add, NULL, &late->earlier[1]);
    return rc == MESH_OK ? spin(s) : rc;
}

static void done(void *context, int error, const mesh_result *result)
{
    (void)result;
    gate_add(&((struct gate *)context)[error != MESH_OK]);
}

/* Runs `first`, which spins until other calls on the only worker have been answered, and then does `then`. */
static void check_late(act_fn first, act_fn then, bool answers)
{
    struct late late = {.in = GATE_INIT, .out = GATE_INIT, .then = then};
    struct gate outcomes[2] = {GATE_INIT, GATE_INIT};
    mesh_buf message;
    act_message(&message, first, &late);
    mesh_request r = act_request("late", &message);
    r.timeout_ms = 2 * PATIENCE_MS;
    assert_int_equal(mesh_call_async(node, &r, done, outcomes), MESH_OK);
    gate_await(&late.in, 1);
    for (int i = 0; i < WANTED; i++) {
        assert_true(act_number(node, "other", act_add, NULL) > 0);
        atomic_fetch_add(&late.served, 1);
    }
    gate_await(&late.out, 1);
    assert_false(late.in_vain);
    assert_int_equal(late.rc, MESH_OK);
    gate_await(&outcomes[answers ? 0 : 1], 1);
    assert_true(act_number(node, "late", act_add, NULL) > 0);
    mesh_buf_fini(&message);
}

FIXTURE(set_up, tear_down)

TEST(test_reply_after_overrun)
{
    for (int i = 0; i < 5; i++)
        check_late(spin, act_ok, true);
}

static int call_other(struct scene *s)
{
    for (int i = 0; i < 3; i++) {
        int rc = act_call(s->node, "other", act_add, NULL, NULL);
        if (rc != MESH_OK)
            return rc;
    }
    return act_ok(s);
}

TEST(test_call_after_overrun)
{
    for (int i = 0; i < 5; i++)
        check_late(spin, call_other, true);
}

/* Only the thread that has locked a recursive mutex can unlock it. */
static int release_under_lock(struct scene *s)
{
    static pthread_mutex_t lock = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
    struct late *late = s->arg;
    pthread_mutex_lock(&lock);
    mesh_result_release(&late->earlier[0]);
    mesh_result_release(&late->earlier[1]);
    return pthread_mutex_unlock(&lock) == 0 ? act_ok(s) : MESH_ECONTEXT;
}

TEST(test_release_after_overrun_stays_on_the_thread)
{
    for (int i = 0; i < 3; i++)
        check_late(call_and_spin, release_under_lock, true);
}

static int cast_and_send(struct scene *s)
{
    mesh_pid self;
    mesh_timer timer;
    mesh_self(s->self, &self);
    int rc = act_cast(s->node, "other", act_add, NULL);
    if (rc == MESH_OK)
        rc = act_send(s->node, &self, act_add, NULL);
    if (rc == MESH_OK)
        rc = mesh_send_after(s->node, 60000, &self, (mesh_term){0}, &timer);
    if (rc == MESH_OK)
        rc = mesh_cancel_timer(s->node, timer);
    return rc == MESH_OK ? act_ok(s) : rc;
}

TEST(test_cast_after_overrun)
{
    for (int i = 0; i < 5; i++)
        check_late(spin, cast_and_send, true);
}

static int return_only(struct scene *s)
{
    return mesh_from_drop(s->from);
}

TEST(test_return_after_overrun)
{
    check_late(spin, return_only, false);
}

static int task(mesh_node *n, void *arg)
{
    (void)n;
    (void)arg;
    return 0;
}

static int block_and_await(struct scene *s)
{
    mesh_task *t;
    int rc = mesh_blocking(s->node, do_nothing, NULL);
    if (rc == MESH_OK)
        rc = mesh_spawn(s->node, task, NULL, &t);
    if (rc == MESH_OK)
        rc = mesh_await(t, 0, NULL);
    return rc == MESH_OK ? act_ok(s) : rc;
}

TEST(test_blocking_and_await_after_overrun)
{
    for (int i = 0; i < 3; i++)
        check_late(spin, block_and_await, true);
}

/* The delay that a spinning handler causes others is about the 5 ms after which it loses its worker, not its own time.
 * On a busy machine it may be longer, but not each time. */
static int spin_300_ms(struct scene *s)
{
    gate_add(s->arg);
    for (uint64_t until = now_ms() + 300; now_ms() < until;)
        ;
    return MESH_OK;
}

TEST(test_delay)
{
    static struct gate in = GATE_INIT;
    const uint64_t until = now_ms() + PATIENCE_MS;
    uint64_t took = UINT64_MAX;
    for (int i = 1; took >= 150 && now_ms() < until; i++) {
        assert_int_equal(act_cast(node, "late", spin_300_ms, &in), MESH_OK);
        gate_await(&in, i);
        uint64_t before = now_ms();
        assert_true(act_number(node, "other", act_add, NULL) > 0);
        took = now_ms() - before;
    }
    assert_true(took < 150);
}

/* ---- Surplus threads ---- */

enum habit { SLEEPS, CALLS_RUNTIME, COMPUTES };

struct computer {
    struct gate in;
    enum habit habit;
    atomic_bool must_end;
    pid_t tid;
};

static int compute(struct scene *s)
{
    struct computer *c = s->arg;
    c->tid = gettid();
    gate_add(&c->in);
    for (uint64_t until = now_ms() + PATIENCE_MS; !c->must_end && now_ms() < until;) {
        if (c->habit == SLEEPS)
            wait_ns(10000000);
        else if (c->habit == CALLS_RUNTIME)
            worker_leave(worker_enter());
    }
    return MESH_OK;
}

static void start_computer(struct computer *c, unsigned number, enum habit habit)
{
    char id[16];
    snprintf(id, sizeof id, "c%u", number);
    *c = (struct computer){.in = GATE_INIT, .habit = habit};
    assert_int_equal(act_cast(node, id, compute, c), MESH_OK);
    gate_await(&c->in, 1);
}

static int nice_of(const struct computer *c)
{
    return getpriority(PRIO_PROCESS, (id_t)c->tid);
}

#define AWAIT(condition)                                                                                               \
    for (const uint64_t until = now_ms() + PATIENCE_MS; !(condition); wait_ns(1000000))                                \
    assert_true(now_ms() < until)

/* The lack of a spare thread keeps the worker from polling, as a crowded processor would. The watchdog counts the
 * newest threads first, so the oldest three are beyond the number of CPUs. */
TEST(test_surplus_thread_is_lowered_and_exits)
{
    const unsigned spares = cpus_usable() + 3;
    const int usual = getpriority(PRIO_PROCESS, 0);
    if (usual == THREADS_LOWEST_NICE)
        skip();
    restart(&(mesh_node_options){.size = sizeof(mesh_node_options), .workers = 1, .max_threads = spares});
    struct computer *all = calloc(spares + 1, sizeof *all);
    for (unsigned i = 0; i <= spares; i++)
        start_computer(&all[i], i, i <= COMPUTES ? (enum habit)i : SLEEPS);
    AWAIT(node->runtime.watchdog.blocked_ns > WATCHDOG_STARVED_NS + WATCHDOG_TAKE_NS);
    all[spares - 1].must_end = true;
    AWAIT(nice_of(&all[COMPUTES]) != usual);
    assert_int_equal(nice_of(&all[COMPUTES]), usual < 10 ? usual + 10 : 19);
    assert_int_equal(sched_getscheduler(all[COMPUTES].tid), sched_getscheduler(0));
    assert_int_equal(nice_of(&all[SLEEPS]), usual);
    assert_int_equal(nice_of(&all[CALLS_RUNTIME]), usual);
    for (unsigned i = 0; i <= spares; i++)
        all[i].must_end = true;
    AWAIT(tgkill(getpid(), all[COMPUTES].tid, 0) != 0);
    restart(&node_options);
    free(all);
}

/* A long wait starts pacing, which then keeps waits short. A short wait must therefore renew the pacing, or the number
 * of threads would grow in bursts. */
TEST(test_short_wait_renews_pacing)
{
    static struct worker w;
    struct watchdog dog = {.runtime = &node->runtime, .cpus = 1, .has_surplus = true};
    w.busy_ns = clock_now_ns() + (uint64_t)PATIENCE_MS * 1000000; /* The worker has not waited. */
    assert_true(watchdog_note_takeover(&dog, &w) > 0);
    assert_int_equal(dog.starved_until_ns, 0);
    w.busy_ns = clock_now_ns() - 100000000;
    assert_true(watchdog_note_takeover(&dog, &w) > 0);
    assert_true(dog.starved_until_ns > w.busy_ns + WATCHDOG_STARVED_FOR_NS);

    /* The same wait does not start pacing if it is not yet active. */
    dog = (struct watchdog){.runtime = &node->runtime, .cpus = 1};
    assert_int_equal(watchdog_note_takeover(&dog, &w), 0);
    assert_true(dog.starved_until_ns == 0 || clock_now_ns() >= w.busy_ns + WATCHDOG_STARVED_NS);
}

TEST(test_pace_grows_with_the_wait_up_to_a_limit)
{
    static struct worker w;
    struct watchdog dog = {.runtime = &node->runtime, .cpus = 1, .has_surplus = true};
    w.busy_ns = clock_now_ns() - 600000000;
    assert_in_range(watchdog_note_takeover(&dog, &w), 1200000000, WATCHDOG_PACE_MAX_NS);
    w.busy_ns = clock_now_ns() - WATCHDOG_PACE_MAX_NS;
    assert_int_equal(watchdog_note_takeover(&dog, &w), WATCHDOG_PACE_MAX_NS);
}

int main(void)
{
    node_options.workers = 1;
    return cases_run(NULL, NULL);
}
