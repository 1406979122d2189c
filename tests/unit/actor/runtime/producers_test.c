/* Tests how many processes are alive at once when handlers start them by casts. The test kit runs processes in the
 * order of their arrival, so these tests use a real worker. */
#include <stdatomic.h>
#include <string.h>

#include <mesh.h>

#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "support/check.h"
#include "support/fixtures/setup.h"

enum { JOBS = 16000, BATCH = 10, FEW = JOBS / 4, PATIENCE_MS = 120000 };

/* The way in which the producer gets its next turn. */
enum loop { CASTS_TO_ITSELF, ASKS_A_PARTNER, STARTS_A_SUCCESSOR_FIRST, STARTS_A_SUCCESSOR_LAST, LOOPS };

static struct run {
    mesh_node *node;
    enum loop loop;
    int64_t levels;  /* the number of levels of jobs below each job that the producer starts */
    uint64_t job_ns; /* how long each job computes */
    _Atomic int64_t started, finished, batches, most_waiting, last_id, overtaken, errors;
    atomic_bool has_ended;
} run;

static mesh_request request_to(const char *module, const int64_t *id)
{
    return (mesh_request){.capability = "c", .module = module, .id = {id, sizeof *id}, .timeout_ms = PATIENCE_MS};
}

static void cast_number(const char *module, int64_t id, int64_t number)
{
    const mesh_request to = request_to(module, &id);
    run.errors += mesh_castf(run.node, &to, "~i", number) != MESH_OK;
}

static void note_waiting(int64_t started)
{
    const int64_t waiting = started - run.finished;
    if (waiting > run.most_waiting)
        run.most_waiting = waiting;
}

static void start_batch(int64_t levels)
{
    for (int i = 0; i < BATCH; i++)
        cast_number("Job", run.started++, levels);
    note_waiting(run.started);
}

static int job_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t levels = 0, id;
    (void)state;
    run.errors += mesh_match(message, "~i", &levels) != MESH_OK;
    memcpy(&id, mesh_id(self).data, sizeof id);
    for (const uint64_t end_ns = clock_now_ns() + run.job_ns; clock_now_ns() < end_ns;)
        continue;
    if (levels > 0)
        start_batch(levels - 1);
    run.overtaken += id < atomic_exchange(&run.last_id, id);
    run.finished++;
    return mesh_stop(self, (mesh_term){0});
}

static int producer_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    const int64_t successor = ++run.batches;
    if (run.started >= JOBS) {
        run.has_ended = true;
        return MESH_OK;
    }
    if (run.loop == STARTS_A_SUCCESSOR_FIRST)
        cast_number("Producer", successor, 0);
    start_batch(run.levels);
    if (run.loop != STARTS_A_SUCCESSOR_FIRST)
        cast_number(run.loop == ASKS_A_PARTNER ? "Partner" : "Producer",
                    run.loop == STARTS_A_SUCCESSOR_LAST ? successor : 0, 0);
    return MESH_OK;
}

static int partner_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    cast_number("Producer", 0, 0);
    return MESH_OK;
}

static void begin(enum loop loop, int64_t levels)
{
    static const mesh_module modules[] = {{.size = sizeof *modules, .name = "Job", .handle_cast = job_cast},
                                          {.size = sizeof *modules, .name = "Producer", .handle_cast = producer_cast},
                                          {.size = sizeof *modules, .name = "Partner", .handle_cast = partner_cast}};
    run = (struct run){.loop = loop, .levels = levels};
    run.node = new_node((mesh_node_options){.workers = 1});
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++)
        assert_int_equal(mesh_register_module(run.node, &modules[i]), MESH_OK);
    assert_int_equal(mesh_register_capability(run.node, "c", NULL), MESH_OK);
}

static void finish(void)
{
    for (int ms = 0; ms < PATIENCE_MS && !(run.has_ended && run.finished == run.started); ms++)
        wait_ns(1000000);
    assert_int_equal(mesh_node_stop(run.node), MESH_OK);
    assert_int_equal(run.errors, 0);
    assert_int_equal(run.finished, run.started);
}

TEST(a_producer_does_not_outrun_the_processes_that_it_starts)
{
    for (enum loop loop = 0; loop < LOOPS; loop++) {
        begin(loop, 0);
        cast_number("Producer", 0, 0);
        finish();
        assert_in_range(run.most_waiting, BATCH, FEW);
    }
}

TEST(a_producer_does_not_outrun_their_descendants)
{
    begin(ASKS_A_PARTNER, 2);
    cast_number("Producer", 0, 0);
    finish();
    assert_in_range(run.most_waiting, BATCH, FEW);
}

static int start_all_jobs(mesh_node *node, void *arg)
{
    (void)arg;
    for (int64_t id = 0; id < JOBS; id++) {
        const mesh_request to = request_to("Job", &id);
        note_waiting(++run.started);
        run.errors += mesh_cast_waitf(node, &to, "0") != MESH_OK;
    }
    run.has_ended = true;
    return MESH_OK;
}

TEST(a_loop_of_waiting_casts_does_not_outrun_them_either)
{
    for (int in_task = 0; in_task < 2; in_task++) {
        begin(CASTS_TO_ITSELF, 0);
        run.job_ns = 10000;
        assert_int_equal(in_task ? mesh_spawn(run.node, start_all_jobs, NULL, NULL) : start_all_jobs(run.node, NULL),
                         MESH_OK);
        finish();
        assert_in_range(run.most_waiting, 1, FEW);
    }
}

TEST(the_processes_of_a_producer_start_in_order)
{
    begin(ASKS_A_PARTNER, 0);
    cast_number("Producer", 0, 0);
    finish();
    assert_in_range(run.overtaken, 0, JOBS / 100); /* on a busy machine, a handler can lose its worker */
}

/* If the jobs ran in the order of their arrival, all 10,000 leaves would wait at once. */
TEST(a_tree_unfolds_depth_first)
{
    begin(CASTS_TO_ITSELF, 0);
    run.has_ended = true;
    cast_number("Job", run.started++, 4);
    finish();
    assert_int_equal(run.finished, 11111);
    assert_in_range(run.most_waiting, BATCH, 2000);
}
