/* Tests of mesh_busiest: hot, backlogged and stuck processes are listed, in order and with the right figures. */
#include "unit/node/api/fixture.h"

#include "node/core/node.h"

#include "unit/actor/runtime/hold.h"

static mesh_busy_processes *ask(void)
{
    mesh_busy_processes *busy = NULL;
    assert_int_equal(mesh_busiest(node, &busy), MESH_OK);
    assert_non_null(busy);
    return busy;
}

/* Copies the entry of an id ("" for tasks), or returns false. The views in *p are invalid afterwards. */
static bool find(const char *id, mesh_busy_process *p)
{
    mesh_busy_processes *busy = ask();
    bool found = false;
    for (size_t i = 0; i < busy->count && !found; i++) {
        *p = busy->process[i];
        found = p->id.len == strlen(id) && memcmp(p->id.data, id, p->id.len) == 0;
    }
    mesh_busiest_free(busy);
    return found;
}

/* Polls until the condition holds for the id's entry, and fails after PATIENCE_MS. */
#define eventually(id, p, condition)                                                                                   \
    do {                                                                                                               \
        uint64_t until_ms = now_ms() + PATIENCE_MS;                                                                    \
        while (!find(id, p) || !(condition))                                                                           \
            assert_true(now_ms() < until_ms);                                                                          \
    } while (0)

static atomic_bool over;

/* Keeps sending itself a message until `over` is set. */
static int go_on(struct scene *s)
{
    mesh_pid self;
    mesh_self(s->self, &self);
    if (!atomic_load(&over))
        return act_send(s->node, &self, go_on, s->arg);
    gate_add(s->arg);
    return MESH_OK;
}

FIXTURE(set_up, tear_down)

TEST(invalid_arguments_are_rejected)
{
    mesh_busy_processes *busy = NULL;
    assert_int_equal(mesh_busiest(NULL, &busy), MESH_EINVAL);
    assert_int_equal(mesh_busiest(node, NULL), MESH_EINVAL);
    mesh_busiest_free(NULL);
}

TEST(an_idle_node_lists_no_process)
{
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    for (size_t count = 1; count > 0;) { /* The process may still be listed for its earlier work. */
        mesh_busy_processes *busy = ask();
        count = busy->count;
        mesh_busiest_free(busy);
        assert_true(now_ms() < until_ms);
    }
}

TEST(a_hot_process_is_found)
{
    static struct gate ended = GATE_INIT;
    mesh_busy_process p;
    atomic_store(&over, false);
    assert_int_equal(act_number(node, "cool", act_add, NULL), 1);
    assert_int_equal(act_cast(node, "hot", go_on, &ended), MESH_OK);
    eventually("hot", &p, p.core_permille >= 300);
    assert_true(p.core_permille <= 1000);
    assert_string_equal(p.module, "Agent");
    assert_string_equal(p.capability, "test");
    assert_string_equal(p.pid.node, mesh_node_name(node));
    assert_true(p.pid.number != 0);
    mesh_busy_processes *busy = ask();
    assert_int_equal(busy->process[0].pid.number, p.pid.number);
    mesh_busiest_free(busy);
    atomic_store(&over, true);
    gate_await(&ended, 1);
}

static int call_parked(struct scene *s)
{
    return act_call(s->node, "callee", act_park, s->arg, NULL);
}

TEST(a_long_mailbox_is_found)
{
    static struct parked parked = PARKED_INIT;
    enum { MESSAGES = 41 };
    mesh_busy_process p;
    assert_int_equal(act_cast(node, "caller", call_parked, &parked), MESH_OK);
    gate_await(&parked.gate, 1);
    for (int i = 0; i < MESSAGES; i++)
        assert_int_equal(act_cast(node, "caller", act_add, NULL), MESH_OK);
    eventually("caller", &p, p.mailbox == MESSAGES && p.handler_ms == 0);
    assert_int_equal(p.max_mailbox, 4096);
    assert_int_equal(reply_number(parked.from[0], 1), MESH_OK);
    assert_int_equal(act_number(node, "caller", act_add, NULL), MESSAGES + 1);
}

static int keep_thread(struct scene *s)
{
    while (!atomic_load(&over))
        ;
    gate_add(s->arg);
    return MESH_OK;
}

static struct gate opened = GATE_INIT;

static int block_thread(struct scene *s)
{
    gate_await(&opened, 1);
    gate_add(s->arg);
    return MESH_OK;
}

static void await_stuck_handlers(uint64_t count)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_stats stats = {.size = sizeof stats};
    do {
        assert_true(now_ms() < until_ms);
        assert_int_equal(mesh_stats_read(node, NULL, NULL, &stats), MESH_OK);
    } while (stats.stuck_handlers != count);
}

TEST(stuck_processes_are_listed_first)
{
    static struct gate ended = GATE_INIT;
    mesh_busy_process p;
    atomic_store(&over, false);
    assert_int_equal(act_cast(node, "blocks", block_thread, &ended), MESH_OK);
    eventually("blocks", &p, p.stuck);
    assert_true(p.handler_ms >= node_options.stuck_ms);
    assert_int_equal(act_cast(node, "computes", keep_thread, &ended), MESH_OK);
    assert_int_equal(act_cast(node, "computes", act_add, NULL), MESH_OK);
    eventually("computes", &p, p.stuck && p.core_permille > 0);
    assert_int_equal(p.mailbox, 1);
    mesh_busy_processes *busy = ask();
    assert_true(busy->count >= 2);
    assert_memory_equal(busy->process[0].id.data, "blocks", 6); /* This process has been stuck for longer. */
    assert_memory_equal(busy->process[1].id.data, "computes", 8);
    mesh_busiest_free(busy);
    await_stuck_handlers(2);
    atomic_store(&over, true);
    gate_add(&opened);
    gate_await(&ended, 2);
    await_stuck_handlers(0);
}

static int compute(mesh_node *n, void *arg)
{
    (void)n;
    (void)arg;
    while (!atomic_load(&over))
        ;
    return 0;
}

static int ask_inside(mesh_node *n, void *arg)
{
    return mesh_busiest(n, arg);
}

TEST(tasks_are_listed_and_may_query)
{
    mesh_busy_processes *busy = NULL;
    mesh_task *computes, *asks;
    mesh_busy_process p;
    int rc = -1;
    atomic_store(&over, false);
    assert_int_equal(mesh_spawn(node, compute, NULL, &computes), MESH_OK);
    eventually("", &p, p.core_permille > 0);
    assert_null(p.module);
    assert_null(p.capability);
    assert_int_equal(p.pid.number, 0);
    assert_int_equal(mesh_spawn(node, ask_inside, &busy, &asks), MESH_OK);
    assert_int_equal(mesh_await(asks, PATIENCE_MS, &rc), MESH_OK);
    assert_int_equal(rc, MESH_OK);
    mesh_busiest_free(busy);
    atomic_store(&over, true);
    assert_int_equal(mesh_await(computes, PATIENCE_MS, NULL), MESH_OK);
}

static void *ask_again_and_again(void *arg)
{
    mesh_busy_processes *busy;
    while (!atomic_load(&over) && mesh_busiest(arg, &busy) == MESH_OK)
        mesh_busiest_free(busy);
    return NULL;
}

TEST(processes_start_and_end_while_sampled)
{
    pthread_t asker;
    char id[16];
    atomic_store(&over, false);
    assert_int_equal(pthread_create(&asker, NULL, ask_again_and_again, node), 0);
    mesh_busiest_free(ask()); /* From this first request on, sampling is continuous. */
    for (int i = 0; i < 1000; i++) {
        snprintf(id, sizeof id, "%d", i % 50);
        assert_int_equal(act_cast(node, id, act_add, NULL), MESH_OK);
        assert_int_equal(act_call(node, id, act_stop, NULL, NULL), MESH_OK);
    }
    atomic_store(&over, true);
    pthread_join(asker, NULL);
}

/* ---- The run queue ---- */

/* Inspects, in chunks, a run queue of `count` actors of which the i-th has i + 1 messages. */
static void check_queue(struct worker *w, uint32_t count, uint32_t step, uint32_t max)
{
    struct queued_process found[8];
    uint32_t seen = 0, at = 0;
    for (bool end = false; !end; at += step * max) {
        uint32_t n = worker_inspect_queue(w, at, step, found, max, &end);
        assert_true(n <= max);
        for (uint32_t i = 0; i < n; i++, seen++)
            assert_int_equal(found[i].messages, seen * step + 1);
    }
    assert_int_equal(seen, (count + step - 1) / step);
}

TEST(a_run_queue_is_sampled_in_parts)
{
    static struct hold hold = HOLD_INIT;
    enum { COUNT = 20 };
    char id[16];
    restart(&(mesh_node_options){.workers = 1});
    struct worker *w = &node->runtime.workers[0];
    hold_begin(&hold, w);
    check_queue(w, 0, 1, 8);
    for (int i = 0; i < COUNT; i++) {
        snprintf(id, sizeof id, "%d", i);
        for (int k = 0; k <= i; k++)
            assert_int_equal(act_cast(node, id, act_add, NULL), MESH_OK);
    }
    check_queue(w, COUNT, 1, 8);
    check_queue(w, COUNT, 3, 2);
    check_queue(w, COUNT, 7, 8);
    struct work work[COUNT];
    assert_int_equal(runq_steal(&w->queue, work, COUNT), COUNT);
    for (int i = 0; i < COUNT; i++) /* Queues the last 12 as descendants, whose places the samples skip. */
        runq_push_child(&w->queue, work[i].actor, i >= COUNT - 12);
    check_queue(w, COUNT, 1, 8);
    check_queue(w, COUNT, 3, 2);
    hold_end(&hold);
    assert_int_equal(act_number(node, "19", act_add, NULL), COUNT + 1);
}

int main(void)
{
    node_options.workers = 2;
    node_options.stuck_ms = 30;
    return cases_run(NULL, NULL);
}
