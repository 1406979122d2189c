/* Tests the rules of background jobs, and that each job of a node recovers from a failed start and a failed run. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/scheduler/background.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/storage/durable_capabilities.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/shortage.h"
#include "support/store/fake.h"

static struct {
    struct fake fake, peer_fake; /* two connections to one database */
    mesh_store store, peer_store;
    mesh_node *node, *peer;
    struct background job;
    int runs, running, failures;
    uint32_t run_ms;
} lab;

struct counter {
    int count;
};

static const mesh_field fields[] = {MESH_FIELD(struct counter, count), {0}};

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    ((struct counter *)state)->count++;
    return mesh_reply(from, message);
}

static mesh_node *start(const char *name, mesh_store *store)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Counter",
                                       .fields = fields,
                                       .durable = true,
                                       .awake = true,
                                       .handle_call = counter_call};
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log = ignore_log, .store = store});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "lab", 4);
    return node;
}

static int begin(void **state)
{
    (void)state;
    memset(&lab, 0, sizeof lab);
    mesh_test_begin(0);
    fibers_model_threads();
    fake_init(&lab.fake);
    fake_init(&lab.peer_fake);
    lab.peer_fake.at = &lab.fake;
    lab.fake.is_database = lab.peer_fake.is_database = true;
    lab.peer_store = store_adapter_of(fake_open(&lab.peer_fake, true));
    lab.store = store_adapter_of(fake_open(&lab.fake, true));
    lab.node = start("a@test", &lab.store);
    mesh_test_advance(3000);
    return 0;
}

static int end(void **state)
{
    (void)state;
    shortage_set_hook(NULL, NULL);
    mesh_test_end();
    store_close(store_of(&lab.store), 60000);
    store_close(store_of(&lab.peer_store), 60000);
    fake_fini(&lab.peer_fake);
    fake_fini(&lab.fake);
    return 0;
}

FIXTURE(begin, end)

/* ---- The rules ---- */

static int run(struct background *job)
{
    (void)job;
    lab.runs++;
    assert_int_equal(lab.running++, 0);
    if (lab.run_ms > 0)
        wait_ns(lab.run_ms * NS_PER_MS);
    lab.running--;
    return lab.failures-- > 0 ? MESH_ESYSTEM : MESH_OK;
}

static const struct background_type retried = {"retried", run, .retry = {.first_ms = 100, .max_ms = 200}};

static void expect_a_run_in(uint64_t ms)
{
    mesh_test_settle();
    const int runs = lab.runs;
    mesh_test_advance(ms - 1);
    assert_int_equal(lab.runs, runs);
    mesh_test_advance(1);
    assert_int_equal(lab.runs, runs + 1);
}

TEST(the_earliest_request_wins_and_failures_back_off)
{
    background_init(&lab.job, &lab.node->runtime, &retried);
    lab.failures = 3;
    for (const uint64_t *ms = (const uint64_t[]){900, 300, 350, 0}; *ms != 0; ms++)
        background_request(&lab.job, clock_now_ns() + *ms * NS_PER_MS);
    for (const uint64_t *ms = (const uint64_t[]){300, 100, 200, 200, 0}; *ms != 0; ms++)
        expect_a_run_in(*ms);
    mesh_test_advance(1000);
    assert_int_equal(lab.runs, 4);
}

TEST(requests_during_a_run_share_the_next)
{
    background_init(&lab.job, &lab.node->runtime, &retried);
    lab.run_ms = 100;
    for (int i = 0; i < 3; i++) {
        background_request(&lab.job, 0);
        mesh_test_advance(10);
    }
    assert_false(background_await(&lab.job, clock_now_ns() + 100 * NS_PER_MS));
    assert_true(background_await(&lab.job, UINT64_MAX));
    mesh_test_advance(1000);
    assert_int_equal(lab.runs, 2);
}

TEST(a_refreshed_job_rests_in_proportion_to_its_run)
{
    background_init(&lab.job, &lab.node->runtime, &retried);
    lab.run_ms = 200;
    assert_true(background_refresh(&lab.job, 5000));
    assert_false(background_refresh(&lab.job, 5000));
    mesh_test_advance(200 + 3999);
    assert_false(background_refresh(&lab.job, 5000));
    mesh_test_advance(1);
    assert_true(background_refresh(&lab.job, 5000));
    mesh_test_advance(200 + 3000);
    assert_true(background_refresh(&lab.job, 3000));
}

TEST(a_stop_waits_for_one_run_and_no_retry)
{
    static const struct background_type serving = {"serving", run, {.first_ms = 100}, .serves_stop = true};
    for (int serves = 0; serves < 2; serves++) {
        background_init(&lab.job, &lab.node->runtime, serves ? &serving : &retried);
        lab.run_ms = 3000;
        lab.failures = 9;
        background_request(&lab.job, 0);
        background_request(&lab.job, 0);
        assert_int_equal(mesh_node_stop(lab.node), MESH_OK);
        assert_int_equal(lab.running, 0);
        mesh_test_advance(1000);
        assert_int_equal(lab.runs, 1);
        end(state);
        begin(state);
    }
}

/* ---- The node's jobs ---- */

/* Returns the node's background job with this index, or NULL if there is none. */
static struct background *job_at(int index)
{
    struct background *job = lab.node->runtime.backgrounds.first;
    while (job != NULL && index-- > 0)
        job = job->next;
    return job;
}

static void on_wiped(const struct wipe_request *request)
{
    (void)request;
}

/* Requests the wipe of a shard. It registers a module that is not durable, since only such a wipe uses the store. */
static void request_wipe(struct runtime *rt)
{
    static const mesh_module module = {
        .size = sizeof module, .name = "Cache", .fields = fields, .handle_call = counter_call};
    assert_int_equal(mesh_register_module(lab.node, &module), MESH_OK);
    wipe_shard(rt, &(struct wipe_request){
                       .capability = runtime_capability(rt, "lab"), .shards = 4, .epoch = 1, .done = on_wiped});
}

/*
 * Gives a job a reason to use the store, and returns the job to observe. The proof of a shared database runs on a node
 * that joins, so for that job it starts a peer and returns the peer's job.
 */
static struct background *provoke(struct background *job)
{
    if (job == &lab.node->membership->proof.job) {
        lab.peer = start("b@test", &lab.peer_store);
        return &lab.peer->membership->proof.job;
    }
    if (job == &lab.node->membership->search)
        durable_capabilities_search(lab.node->membership, runtime_capability(&lab.node->runtime, "lab"));
    else if (job == &lab.node->membership->proof.elsewhere.job)
        elsewhere_record(lab.node->membership, mesh_str("other"), mesh_str("another store"));
    else if (job == &lab.node->state.wipes.job)
        request_wipe(job->runtime);
    else
        background_request(job, 0);
    return job;
}

static void expect_recovery(struct background *job)
{
    struct shortage shortage = {.kind = SHORTAGE_THREAD, .count = SHORTAGE_LASTING};
    print_message("%s\n", job->type->name);
    shortage_begin(&shortage);
    job = provoke(job);
    const uint64_t ended_ns = job->ended_ns;
    mesh_test_advance(2000);
    assert_true(shortage_end(&shortage) && job->is_running && job->ended_ns == ended_ns);

    lab.fake.away_until_ns = lab.peer_fake.away_until_ns = clock_now_ns() + 2000 * NS_PER_MS;
    mesh_test_advance(1900);
    assert_true(job->ended_ns > ended_ns);
    if (job == &lab.node->state.alarms) /* the job of the alarms does not use the store */
        return;
    /* The failures of a proof are counted by the cluster, not by the job. */
    assert_true(job->failures > 0 || lab.peer != NULL);

    mesh_test_advance(5000);
    if (job->type->retry.first_ms == 0)
        assert_true(background_refresh(job, 0) && background_await(job, UINT64_MAX));
    assert_true(job->ended_ns >= lab.fake.away_until_ns && job->failures == 0 && job->behind_ns == UINT64_MAX);
    assert_string_equal(mesh_test_call(lab.peer != NULL ? lab.peer : lab.node, "lab", "Counter", "a", ":ok"), ":ok");
}

TEST(each_job_recovers_from_a_failed_start_and_a_failed_run)
{
    int count = 0;
    for (; job_at(count) != NULL; count++) {
        expect_recovery(job_at(count));
        end(state);
        begin(state);
    }
    assert_in_range(count, 10, 100);
}
