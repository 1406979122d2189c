/* Tests that capabilities take turns on a worker. The tests count the work of a busy capability that runs while a quiet
 * one has work too. A busy machine can only raise such a count, so each test takes the minimum of several rounds. */
#include "support/agent.h"

#include <limits.h>
#include <time.h>

#include <mesh/actor.h>

#include "actor/runtime/scheduler/trim.h"
#include "base/util/threads/perturb.h"
#include "node/core/node.h"
#include "support/random.h"
#include "support/workers.h"
#include "unit/actor/runtime/hold.h"

enum { CROWD = 100, WORK_US = 100, ROUNDS = 5, FEW = 4, DEPTH = 14 };

enum noise { IN_MAILBOXES, AFTER_WAITS, IN_TASKS, IN_COMPLETIONS, IN_CHAINS, FOR_PROGRAM_TASKS, NOISES };
enum quiet_step { AT_ONCE, AFTER_A_CALL, AFTER_BLOCKING, IN_A_TASK, IN_A_COMPLETION, STEPS };

static mesh_node *node;
static atomic_bool is_over;
static atomic_long worked, worked_us[2], sources, errors;
static atomic_long step_began, step_ended; /* the values of `worked` around the step of the quiet capability */
static struct gate stepped = GATE_INIT;

struct job {
    int next; /* the number of the next message of job_count */
};
MESH_FIELDS(job, next);
MESH_METHODS(job, "Job", (void, nothing, (void)), (void, work, (void)), (void, chain, (mesh_process *, int, int)),
             (void, noise, (mesh_process *, int, int)), (void, step, (int)), (void, load, (mesh_process *, int, int)),
             (void, count, (int, int)), (int, counted, (void)), (void, descend, (mesh_process *)),
             (void, overrun, (bool)));

struct address {
    char id[24];
    mesh_request request;
};

static const mesh_request *address_of(struct address *to, const char *capability, const char *kind, int number)
{
    snprintf(to->id, sizeof to->id, "%s%d", kind, number);
    to->request =
        (mesh_request){.capability = capability, .module = "Job", .id = mesh_str(to->id), .timeout_ms = PATIENCE_MS};
    return &to->request;
}
#define AT(capability, kind, number) address_of(&(struct address){0}, capability, kind, number)

static void expect_ok(int error)
{
    errors += error != MESH_OK;
}

static long cpu_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void compute(long duration_us)
{
    for (const long until_us = cpu_us() + duration_us; !is_over && cpu_us() < until_us;)
        continue;
    worked++;
}

static void await_count(atomic_long *count, long least)
{
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; *count < least;)
        assert_true(keep_polling(until_ms));
}

static void start(uint32_t workers, uint32_t max_suspended)
{
    is_over = false;
    worked = sources = errors = 0;
    node = agent_node(&(mesh_node_options){.workers = workers, .max_suspended = max_suspended});
    assert_int_equal(mesh_register_module(node, &job_module), MESH_OK);
}

/* Stops the node once this many sources of work have ended. */
static void stop(long source_count)
{
    is_over = true;
    await_count(&sources, source_count);
    assert_int_equal(errors, 0);
    agent_stop(node);
}

int job_nothing(struct job *job)
{
    (void)job;
    return MESH_OK;
}

int job_work(struct job *job)
{
    (void)job;
    compute(WORK_US);
    return MESH_OK;
}

/* ---- The busy capability. Each source keeps one piece of work pending until the test is over ---- */

static void block_briefly(void *arg)
{
    (void)arg;
}

static int work_in_task(mesh_node *here, void *arg)
{
    compute(WORK_US);
    if (is_over)
        sources++;
    else
        expect_ok(mesh_spawn(here, work_in_task, arg, NULL));
    return MESH_OK;
}

static void work_in_completion(void *context, int error, const mesh_result *result)
{
    (void)result;
    expect_ok(error);
    compute(WORK_US);
    if (is_over)
        sources++;
    else
        expect_ok(
            mesh_call_asyncf(node, AT("test", "server", 0), work_in_completion, context, mesh_message(job_nothing)));
}

static int call_in_loop(mesh_node *here, void *arg)
{
    while (!is_over)
        expect_ok(mesh_invoke(here, AT("test", "server", *(int *)arg), NULL, job_work));
    sources++;
    return MESH_OK;
}

int job_chain(struct job *job, mesh_process *self, int source, int depth)
{
    (void)job;
    compute(WORK_US);
    return depth == DEPTH ? MESH_OK
                          : mesh_invoke(mesh_process_node(self), AT("test", "link", source * DEPTH + depth), NULL,
                                        job_chain, source, depth + 1);
}

int job_noise(struct job *job, mesh_process *self, int noise, int source)
{
    if (noise == IN_TASKS)
        return work_in_task(node, NULL);
    if (noise == IN_COMPLETIONS) {
        work_in_completion(NULL, MESH_OK, NULL);
        return MESH_OK;
    }
    if (noise == AFTER_WAITS)
        expect_ok(mesh_blocking(node, block_briefly, NULL));
    expect_ok(job_chain(job, self, source, noise == IN_CHAINS ? 0 : DEPTH));
    if (is_over)
        sources++;
    else
        expect_ok(mesh_castf(node, AT("test", "source", source), mesh_message(job_noise, noise, source)));
    return MESH_OK;
}

static void begin_noise(enum noise noise)
{
    static int numbers[CROWD];
    for (int i = 0; i < CROWD; i++) {
        numbers[i] = i;
        expect_ok(noise == FOR_PROGRAM_TASKS
                      ? mesh_spawn(node, call_in_loop, &numbers[i], NULL)
                      : mesh_castf(node, AT("test", "source", i), mesh_message(job_noise, noise, i)));
    }
    await_count(&worked, 2L * CROWD);
}

/* ---- The quiet capability ---- */

static void end_step(void)
{
    step_ended = worked;
    gate_add(&stepped);
}

static void begin_step(void *arg)
{
    (void)arg;
    step_began = worked;
}

static int end_step_in_task(mesh_node *here, void *arg)
{
    (void)here;
    (void)arg;
    end_step();
    return MESH_OK;
}

static void end_step_in_completion(void *context, int error, const mesh_result *result)
{
    (void)context;
    (void)result;
    expect_ok(error);
    end_step();
}

int job_step(struct job *job, int step)
{
    (void)job;
    if (step != AT_ONCE)
        begin_step(NULL);
    if (step == IN_A_TASK)
        return mesh_spawn(node, end_step_in_task, NULL, NULL);
    if (step == IN_A_COMPLETION)
        return mesh_call_asyncf(node, AT("quiet", "callee", 0), end_step_in_completion, NULL,
                                mesh_message(job_nothing));
    if (step == AFTER_A_CALL)
        expect_ok(mesh_invoke(node, AT("quiet", "callee", 0), NULL, job_nothing));
    if (step == AFTER_BLOCKING)
        expect_ok(mesh_blocking(node, begin_step, NULL));
    end_step();
    return MESH_OK;
}

/* Returns the least work of the busy capability that has run during a step of the quiet one. */
static long least_delay(enum quiet_step step)
{
    long least = LONG_MAX;
    for (int round = 0; round < ROUNDS || (least > FEW && round < 4 * ROUNDS); round++) {
        const int before = gate_count(&stepped);
        await_count(&worked, worked + 2L * FEW);
        assert_int_equal(mesh_castf(node, AT("quiet", "caller", 0), mesh_message(job_step, step)), MESH_OK);
        const long sent = worked;
        gate_await(&stepped, before + 1);
        const long delay = step_ended - (step == AT_ONCE ? sent : step_began);
        if (delay >= 0 && delay < least) /* a negative delay means that this thread read `worked` late */
            least = delay;
    }
    return least;
}

TEST(a_quiet_capability_waits_for_few_handlers_of_a_busy_one)
{
    for (enum noise noise = 0; noise < NOISES; noise++) {
        start(1, 0);
        begin_noise(noise); /* comes first, so that work is pending when the turns begin */
        assert_int_equal(mesh_register_capability(node, "quiet", NULL), MESH_OK);
        long most = 0;
        for (enum quiet_step step = 0; step < STEPS; step++) {
            const long delay = least_delay(step);
            if (delay > FEW)
                print_error("noise %d delays step %d by %ld\n", noise, step, delay);
            most = delay > most ? delay : most;
        }
        stop(CROWD);
        assert_in_range(most, 0, FEW);
    }
}

int job_descend(struct job *job, mesh_process *self)
{
    begin_step(NULL);
    expect_ok(mesh_castf(node, AT("quiet", "caller", 0), mesh_message(job_step, AT_ONCE)));
    return job_chain(job, self, 0, 0);
}

/* A call to an idle process bypasses the run queues. The first round starts the processes. */
TEST(a_chain_of_direct_calls_gives_way)
{
    long least = LONG_MAX;
    start(1, 0);
    assert_int_equal(mesh_register_capability(node, "quiet", NULL), MESH_OK);
    for (int round = 0; round < ROUNDS; round++) {
        const int before = gate_count(&stepped);
        expect_ok(mesh_invoke(node, AT("test", "source", 0), NULL, job_descend));
        gate_await(&stepped, before + 1);
        if (round > 0 && step_ended - step_began < least)
            least = step_ended - step_began;
    }
    stop(0);
    assert_in_range(least, 0, FEW);
}

/* ---- Callbacks other than handlers ---- */

enum { BURST = 8 * FEW };

static atomic_long burst_began; /* the value of `worked` before the callbacks of this round */

/* The first callback of a round gives the quiet capability work. */
static int work_in_callback(struct scene *s)
{
    (void)s;
    if (worked == burst_began) {
        begin_step(NULL);
        expect_ok(mesh_castf(node, AT("quiet", "caller", 0), mesh_message(job_step, AT_ONCE)));
    }
    compute(WORK_US / 2);
    return MESH_OK;
}

static int work_and_fail(struct scene *s)
{
    (void)work_in_callback(s);
    return MESH_EINVAL;
}

static int start_agents(struct scene *s)
{
    for (int i = 0; i < BURST; i++) {
        char id[24];
        snprintf(id, sizeof id, "%ld", burst_began + i);
        expect_ok(act_cast(s->node, id, act_ok, NULL));
    }
    return act_ok(s);
}

static int end_agents(struct scene *s)
{
    const mesh_pid *pids = s->arg;
    for (int i = 0; i < BURST; i++)
        expect_ok(mesh_exit(s->node, &pids[i], s->term));
    return act_ok(s);
}

/* Returns the least number of callbacks that delay the quiet capability. They are calls of terminate, or of an init
 * that fails. */
static long least_delay_by_callbacks(bool in_terminate)
{
    long least = LONG_MAX;
    mesh_pid pids[BURST];
    start(1, 0);
    assert_int_equal(mesh_register_capability(node, "quiet", NULL), MESH_OK);
    assert_int_equal(act_call(node, "driver", act_ok, NULL, NULL), MESH_OK);
    script.on_init = in_terminate ? NULL : work_and_fail;
    script.on_terminate = in_terminate ? work_in_callback : NULL;
    for (int round = 0; round < ROUNDS; round++) {
        const int before = gate_count(&stepped);
        burst_began = worked;
        for (int i = 0; in_terminate && i < BURST; i++) {
            char id[24];
            snprintf(id, sizeof id, "%ld", burst_began + i);
            assert_int_equal(act_call(node, id, act_self, &pids[i], NULL), MESH_OK);
        }
        assert_int_equal(act_call(node, "driver", in_terminate ? end_agents : start_agents, pids, NULL), MESH_OK);
        gate_await(&stepped, before + 1);
        await_count(&worked, burst_began + BURST);
        least = step_ended - step_began < least ? step_ended - step_began : least;
    }
    stop(0);
    return least;
}

TEST(starts_that_fail_give_way)
{
    assert_in_range(least_delay_by_callbacks(false), 0, FEW);
}

TEST(processes_that_end_give_way)
{
    assert_in_range(least_delay_by_callbacks(true), 0, FEW);
}

/* ---- Two busy capabilities ---- */

int job_load(struct job *job, mesh_process *self, int side, int duration_us)
{
    (void)job;
    compute(duration_us);
    worked_us[side] += duration_us;
    const mesh_request again = {.capability = mesh_capability(self), .id = mesh_id(self)};
    if (is_over)
        sources++;
    return is_over ? MESH_OK : mesh_castf(node, &again, mesh_message(job_load, side, duration_us));
}

/* In order of arrival, the crowd would get 50 times as much time as the lone process. With turns of one handler each,
 * it would get 20 times as much. */
TEST(busy_capabilities_share_time_and_not_turns)
{
    enum { LONG_US = 1000, SHORT_US = 50, TOTAL_US = 100000, MOST_RATIO = 5 };
    start(1, 0);
    assert_int_equal(mesh_register_capability(node, "other", NULL), MESH_OK);
    expect_ok(mesh_castf(node, AT("other", "lone", 0), mesh_message(job_load, 1, SHORT_US)));
    for (int i = 0; i < CROWD; i++)
        expect_ok(mesh_castf(node, AT("test", "crowd", i), mesh_message(job_load, 0, LONG_US)));
    const long before_us[] = {worked_us[0], worked_us[1]};
    await_count(&worked_us[0], before_us[0] + TOTAL_US);
    const long crowd_us = worked_us[0] - before_us[0], lone_us = worked_us[1] - before_us[1];
    stop(CROWD + 1);
    assert_in_range(lone_us, crowd_us / MOST_RATIO, crowd_us * MOST_RATIO);
}

/* ---- Handlers that lose their worker ---- */

static struct gate unblocked = GATE_INIT;

int job_overrun(struct job *job, bool blocks)
{
    (void)job;
    sources++;
    if (!blocks)
        compute(PATIENCE_MS * 1000L);
    gate_await(&unblocked, blocks ? 1 : 2);
    return MESH_OK;
}

/* Starts a node with two capabilities, and returns the time until which "test" is held. */
static _Atomic uint64_t *start_shared(void)
{
    start(1, 0);
    assert_int_equal(mesh_register_capability(node, "quiet", NULL), MESH_OK);
    static struct hold poll = HOLD_INIT;
    for (int i = 0; i < 2; i++) { /* the turns begin with the first poll that starts after the registration */
        hold_begin(&poll, &node->runtime.workers[0]);
        hold_end(&poll);
    }
    return &runtime_capability(&node->runtime, "test")->usage->held_until_ns;
}

TEST(a_held_capability_starts_nothing_and_delays_no_other)
{
    _Atomic uint64_t *held_until_ns = start_shared();
    *held_until_ns = UINT64_MAX;
    for (int i = 0; i < CROWD; i++) {
        expect_ok(mesh_castf(node, AT("test", "server", i), mesh_message(job_work)));
        expect_ok(mesh_invoke(node, AT("quiet", "callee", 0), NULL, job_nothing));
    }
    assert_int_equal(worked, 0);
    *held_until_ns = 0;
    await_count(&worked, CROWD);
    stop(0);
}

TEST(more_long_computations_than_cpus_hold_their_capability_for_a_time)
{
    const _Atomic uint64_t *held_until_ns = start_shared();
    const int count = (int)node->runtime.watchdog.cpus + 2;
    if (node->runtime.watchdog.only_reports) {
        stop(0);
        skip();
    }
    for (int i = 0; i < count; i++)
        expect_ok(mesh_castf(node, AT("test", "blocking", i), mesh_message(job_overrun, true)));
    expect_ok(mesh_invoke(node, AT("test", "server", 0), NULL, job_nothing));
    assert_int_equal(*held_until_ns, 0);
    gate_add(&unblocked);
    int computing = 0;
    while (*held_until_ns == 0) { /* on a busy machine, some of the threads get too little time to count */
        assert_in_range(computing, 0, count + CROWD);
        expect_ok(mesh_castf(node, AT("test", "computing", computing++), mesh_message(job_overrun, false)));
        await_count(&sources, count + computing);
    }
    assert_true(computing > (int)node->runtime.watchdog.cpus);
    /* Served although no computing handler returns. */
    expect_ok(mesh_invoke(node, AT("test", "server", 0), NULL, job_nothing));
    is_over = true; /* The handlers now block, which ends the hold although they have computed before. */
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; *held_until_ns != 0;)
        assert_true(keep_polling(until_ms));
    gate_add(&unblocked);
    stop(count + computing);
}

/* ---- No work is lost or reordered while the turns begin and end, workers steal, and memory is trimmed ---- */

enum { COUNTERS = 24 };

static int count_in_task(mesh_node *here, void *arg)
{
    (void)here;
    (void)arg;
    return MESH_OK;
}

static void count_in_completion(void *context, int error, const mesh_result *result)
{
    (void)context;
    (void)result;
    expect_ok(error);
    sources++;
}

/* Checks the order of the messages, and waits as `step` says. With few coroutines, the wait may be refused. */
int job_count(struct job *job, int number, int step)
{
    mesh_task *task;
    int error = MESH_OK;
    errors += number != job->next++;
    if (step == AFTER_A_CALL)
        error = mesh_invoke(node, AT("test", "server", number % 3), NULL, job_nothing);
    if (step == AFTER_BLOCKING)
        error = mesh_blocking(node, block_briefly, NULL);
    if (step == IN_A_TASK && (error = mesh_spawn(node, count_in_task, NULL, &task)) == MESH_OK)
        error = mesh_await(task, 0, NULL);
    expect_ok(error == MESH_ESUSPENDED ? MESH_OK : error);
    if (step == IN_A_COMPLETION)
        return mesh_call_asyncf(node, AT("test", "server", 0), count_in_completion, NULL, mesh_message(job_nothing));
    compute(number % 16 == 0 ? WORK_US : 0);
    sources++;
    return MESH_OK;
}

int job_counted(struct job *job, int *count)
{
    *count = job->next;
    return MESH_OK;
}

/* Sends random work to some capabilities, and returns its amount. `sent` has the count for each process. */
static long send_counts(uint64_t *random, const char *const *capabilities, size_t count, int sent[][COUNTERS])
{
    const long amount = (long)random_below(random, 200);
    for (long i = 0; i < amount; i++) {
        const size_t capability = random_below(random, count), id = random_below(random, COUNTERS);
        const int number = sent[capability][id]++, step = (int)random_below(random, STEPS);
        expect_ok(
            mesh_castf(node, AT(capabilities[capability], "counter", (int)id), mesh_message(job_count, number, step)));
    }
    return amount;
}

static void play(uint64_t seed)
{
    static const char *const capabilities[] = {"test", "second", "third"};
    int sent[3][COUNTERS] = {{0}}, counted;
    long total = 0;
    uint64_t random = seed;
    perturb_seed(seed + 1);
    start(workers_or(1 + (uint32_t)(seed % 3)), seed % 2 == 0 ? 0 : 8);
    for (int round = 0; round < 6; round++) {
        const size_t others = 1 + random_below(&random, 2);
        total += send_counts(&random, capabilities, 1, sent);
        assert_int_equal(mesh_register_capabilities(node, capabilities + 1, others), MESH_OK);
        total += send_counts(&random, capabilities, 1 + others, sent);
        trim_request(&node->runtime);
        for (size_t i = 0; i < others * COUNTERS; i++) {
            const size_t capability = 1 + i / COUNTERS, id = i % COUNTERS;
            expect_ok(mesh_invoke(node, AT(capabilities[capability], "counter", (int)id), NULL, job_counted, &counted));
            assert_int_equal(counted, sent[capability][id]);
        }
        total += send_counts(&random, capabilities, 1, sent);
        assert_int_equal(mesh_unregister_capabilities(node, capabilities + 1, others), MESH_OK);
    }
    await_count(&sources, total);
    stop(total);
    perturb_seed(0);
}

TEST(turns_lose_no_work)
{
    for (uint64_t seed = 0; seed < (uint64_t)rounds_of(6, 120); seed++)
        play(seed);
}

MESH_ACTOR(job);
