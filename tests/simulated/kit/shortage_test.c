/* Tests that simulated nodes recover from a shortage of threads, tasks, stacks or timers, and that user code cannot
 * cause one for the node's own work. unit/gateway/http/shortage_test.c has real threads and descriptors. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/classes.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/shortage.h"
#include "support/store/fake.h"

/* Only a poll of the store finds a reminder that is as far ahead as BILL_MS. */
enum { BILL_MS = 65000, SUSPENDED = 16 };

static struct {
    struct fake fake;
    struct store *front;
    mesh_store store;
    int bills, blocked, refused;
    bool has_ledger;
    mesh_task *task;
} lab;

struct account {
    int orders;
};

static mesh_request address_of(const char *module, const char *id)
{
    return (mesh_request){.capability = "lab", .module = module, .id = mesh_str(id), .timeout_ms = 10 * BILL_MS};
}

static int block(mesh_node *node, void *arg)
{
    const int rc = mesh_blocking(node, do_nothing, arg);
    lab.blocked += rc == MESH_OK;
    lab.refused += rc == MESH_ESYSTEM;
    return rc;
}

static int find_accounts(mesh_node *node, void *arg)
{
    mesh_found found;
    (void)arg;
    const int rc = mesh_find(node, &(mesh_query){.capability = "lab", .module = "Account", .tag = "open"}, &found);
    if (rc == MESH_OK)
        mesh_found_release(&found);
    return rc;
}

/* An order sets a reminder, which posts a bill to the ledger. */
static int account_order(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    ((struct account *)state)->orders++;
    (void)block(mesh_process_node(self), NULL);
    assert_int_equal(mesh_remind(self, "bill", mesh_now_ms() + BILL_MS, 0, message), MESH_OK);
    const int rc = mesh_reply(from, message);
    (void)find_accounts(mesh_process_node(self), NULL);
    return rc;
}

static int account_bill(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request ledger = address_of("Ledger", "main");
    (void)state, (void)message;
    return mesh_postf(self, &ledger, ":bill");
}

/* The first attempt is postponed, which takes a timer of the node. */
static int ledger_add(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    if (!lab.has_ledger) {
        lab.has_ledger = true;
        return mesh_retry_after(self, 100);
    }
    lab.bills++;
    return MESH_OK;
}

static int wait_long(mesh_node *node, void *arg)
{
    const mesh_request to = address_of("Idler", "silent");
    mesh_result result;
    (void)arg;
    (void)mesh_callf(node, &to, &result, "nil");
    mesh_result_release(&result);
    return MESH_OK;
}

static int idler_wait(mesh_process *self, void *state, mesh_term message)
{
    (void)message;
    return wait_long(mesh_process_node(self), state);
}

static mesh_node *start(const char *name, bool joins)
{
    static const mesh_field fields[] = {MESH_FIELD(struct account, orders), {0}};
    static const mesh_module modules[] = {
        {.size = sizeof *modules,
         .name = "Account",
         .fields = fields,
         .durable = true,
         .handle_call = account_order,
         .handle_info = account_bill},
        {.size = sizeof *modules, .name = "Ledger", .fields = fields, .durable = true, .handle_cast = ledger_add},
        {.size = sizeof *modules, .name = "Idler", .handle_call = never_reply, .handle_cast = idler_wait},
        {.size = sizeof *modules, .name = "Saved", .fields = fields, .handle_cast = idler_wait},
    };
    mesh_node *node = new_node((mesh_node_options){
        .name = name, .log = ignore_log, .store = &lab.store, .max_threads = 1, .max_suspended = SUSPENDED});
    if (joins)
        mesh_test_join(node);
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++)
        assert_int_equal(mesh_register_module(node, &modules[i]), MESH_OK);
    serve_shards(node, "lab", 4);
    return node;
}

static void begin(void)
{
    memset(&lab, 0, sizeof lab);
    mesh_test_begin(0);
    simulation_here()->bounds_pools = true;
    fake_init(&lab.fake);
    lab.fake.is_database = true;
    lab.front = fake_open(&lab.fake, true);
    lab.store = store_adapter_of(lab.front);
}

static int end(void **state)
{
    (void)state;
    shortage_set_hook(NULL, NULL);
    if (simulation_here() == NULL)
        return 0;
    mesh_test_end();
    store_close(lab.front, 60000);
    fake_fini(&lab.fake);
    return 0;
}

FIXTURE(NULL, end)

static mesh_node *begin_alone(void)
{
    begin();
    mesh_node *node = start("a@test", false);
    mesh_test_settle(); /* This lets the registrations read the records of types. */
    return node;
}

static bool order(mesh_node *node, const char *id)
{
    return strcmp(mesh_test_call(node, "lab", "Account", id, ":ok"), ":ok") == 0;
}

static void expect_health(mesh_node *node, const char *state, const char *why)
{
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(node, &health), MESH_OK);
    assert_string_equal(mesh_health_name(health.state), state);
    assert_non_null(strstr(health.why.text, why));
    signal_record("health", state);
}

static int run_service(mesh_node *node, mesh_task_fn fn)
{
    mesh_task *task;
    int rc;
    assert_int_equal(mesh_spawn_service(node, fn, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 1, &rc), MESH_OK);
    return rc;
}

/* ---- Each request for a resource fails in turn ---- */

/* Checks that two nodes do their work despite a shortage. Returns whether the shortage has occurred. */
static bool survive(struct shortage shortage)
{
    begin();
    mesh_node *a = start("a@test", true);
    assert_true(order(a, "early"));
    mesh_node *b = start("b@test", true);
    shortage_begin(&shortage);
    const int orders = 1 + order(b, "late");
    (void)find_accounts(b, NULL);
    mesh_test_advance(BILL_MS + 1000);
    const bool occurred = shortage_end(&shortage);

    mesh_test_advance(6000);
    assert_in_range(lab.bills, orders, 2);
    for (mesh_node **node = (mesh_node *[]){a, b, NULL}; *node != NULL; node++) {
        expect_health(*node, "serving", "");
        assert_int_equal(find_accounts(*node, NULL), MESH_OK);
        const int blocked = lab.blocked;
        assert_true(order(*node, "late"));
        assert_int_equal(lab.blocked, blocked + 1);
    }
    assert_int_equal(mesh_drain(a, 10000), MESH_OK);
    end(NULL);
    return occurred;
}

TEST(all_services_resume_after_any_shortage)
{
    for (enum shortage_kind kind = 0; kind < SHORTAGE_DESCRIPTOR; kind++) {
        uint32_t n = 0;
        for (; survive((struct shortage){.kind = kind, .first = n, .count = 1}); n++)
            assert_true(survive((struct shortage){.kind = kind, .first = n, .count = SHORTAGE_LASTING}));
        assert_true(n > 0);
    }
}

TEST(a_stall_shows_in_the_health)
{
    static const char *const causes[] = {"refuses a thread", "due reminders"};
    mesh_node *node = begin_alone();
    for (int fails = 0; fails < 2; fails++) {
        struct shortage shortage = {.kind = SHORTAGE_THREAD, .count = fails ? 0 : SHORTAGE_LASTING};
        lab.fake.poll_fails = fails ? UINT32_MAX : 0;
        shortage_begin(&shortage);
        mesh_test_advance(29000);
        expect_health(node, "serving", "");
        mesh_test_advance(32000);
        expect_health(node, "stalled", causes[fails]);
        lab.fake.poll_fails = 0;
        assert_true(shortage_end(&shortage));
        mesh_test_advance(1000);
        expect_health(node, "serving", "");
    }
}

static bool refuse_everything_but_tasks(void *context, enum shortage_kind kind)
{
    (void)context;
    return kind != SHORTAGE_TASK;
}

static int wait_on_the_only_stack(mesh_node *node, void *arg)
{
    (void)node;
    return task_blocking_as(HELPER_BACKGROUND, do_nothing, arg);
}

TEST(a_worker_without_a_stack_shows_in_the_health)
{
    mesh_node *node = begin_alone();
    shortage_set_hook(refuse_everything_but_tasks, NULL);
    assert_int_equal(mesh_spawn(node, wait_on_the_only_stack, NULL, NULL), MESH_OK);
    mesh_test_advance(1000);
    assert_int_equal(mesh_spawn(node, block, NULL, NULL), MESH_OK);
    mesh_test_advance(31000);
    expect_health(node, "stalled", "no stack");
    shortage_set_hook(NULL, NULL);
    mesh_test_advance(1000);
    expect_health(node, "serving", "");
    assert_int_equal(lab.blocked, 1);
}

static size_t count_saved_quarantines(void)
{
    mesh_quarantined_ids *ids;
    assert_int_equal(mesh_store_quarantine_list(&lab.store, &ids), MESH_OK);
    const size_t count = ids->count;
    mesh_quarantine_free(ids);
    return count;
}

TEST(a_quarantine_is_saved_after_a_shortage_or_by_the_stop)
{
    struct shortage shortage = {.kind = SHORTAGE_THREAD, .count = SHORTAGE_LASTING};
    mesh_node *node = begin_alone();
    struct class *class;
    mesh_test_advance(1000);
    assert_int_equal(runtime_class_here(&node->runtime, "Account", "lab", &class), MESH_OK);
    shortage_begin(&shortage);
    quarantine_blame(&node->runtime, class, mesh_str("bad"), 0, "SIGSEGV", 0);
    mesh_test_advance(5000);
    assert_true(shortage_end(&shortage));
    mesh_test_advance(1000);
    assert_int_equal(count_saved_quarantines(), 1);

    shortage_begin(&shortage);
    quarantine_blame(&node->runtime, class, mesh_str("worse"), 0, "SIGSEGV", 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(count_saved_quarantines(), 2);
}

/* ---- User code at its limits ---- */

/* Takes or frees the only thread of mesh_blocking, as a slow function would. */
static void occupy_thread(mesh_node *node, bool is_busy)
{
    mesh_test_settle();
    node->runtime.helpers.shares[HELPER_USER].active = is_busy;
}

TEST(blocking_waits_for_a_thread_with_a_bound)
{
    mesh_node *node = begin_alone();
    assert_true(order(node, "ada"));
    occupy_thread(node, true);
    assert_int_equal(mesh_spawn(node, block, NULL, NULL), MESH_OK);
    mesh_test_advance(29900);
    assert_int_equal(lab.refused, 0);
    mesh_test_advance(200);
    assert_int_equal(lab.refused, 1);
    assert_int_equal(times_reached(node, "max_threads"), 1);
    mesh_test_advance(BILL_MS);
    assert_int_equal(lab.bills, 1);

    for (int i = 0; i < 5; i++)
        assert_int_equal(mesh_spawn(node, block, NULL, NULL), MESH_OK);
    occupy_thread(node, false);
    mesh_test_advance(200);
    assert_int_equal(lab.blocked, 1 + 5);
}

static int load_by_blocking(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)key, (void)out;
    return block(*(mesh_node **)context, NULL) == MESH_OK ? MESH_ENOPROCESS : MESH_ESYSTEM;
}

TEST(the_callbacks_of_a_store_have_their_own_threads)
{
    mesh_node *node = begin_alone();
    const mesh_request to = address_of("Saved", "x");
    const mesh_store own = node->state.store;
    occupy_thread(node, true);
    node->state.store = (mesh_store){.size = sizeof own, .context = &node, .load = load_by_blocking};
    assert_int_equal(mesh_castf(node, &to, "nil"), MESH_OK);
    occupy_thread(node, false);
    node->state.store = own;
    assert_int_equal(lab.blocked, 1);
}

TEST(user_code_cannot_take_the_reserve_of_tasks_and_stacks)
{
    mesh_node *node = begin_alone();
    const struct runtime *rt = &node->runtime;
    assert_true(order(node, "ada"));
    while (mesh_spawn(node, wait_long, NULL, NULL) == MESH_OK)
        mesh_test_settle();
    simulation_here()->bounds_pools = false; /* Bounded pools would empty the worker's cache of stacks. */
    for (int i = 0; i < 20; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const mesh_request to = address_of("Idler", id);
        assert_int_equal(mesh_castf(node, &to, "nil"), MESH_OK);
        mesh_test_settle();
        assert_int_equal(run_service(node, find_accounts), MESH_OK);
        assert_int_equal(run_service(node, block), MESH_OK);
    }
    mesh_test_advance(BILL_MS + 1000);
    assert_int_equal(lab.bills, 1);
    assert_int_equal(rt->coroutines_live, rt->coroutine_max);
}

/* Makes handlers wait until user code gets no further stack. */
static void exhaust_stacks(mesh_node *node)
{
    simulation_here()->bounds_pools = false;
    for (int i = 0; i < 2 * SUSPENDED; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        const mesh_request to = address_of("Idler", id);
        assert_int_equal(mesh_castf(node, &to, "nil"), MESH_OK);
        mesh_test_settle();
    }
    assert_true(times_reached(node, "max_suspended") > 0);
}

static int join_task(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_task *task = lab.task;
    (void)state, (void)message;
    int rc = task != NULL ? MESH_OK : mesh_spawn(mesh_process_node(self), block, NULL, &task);
    const char *last = rc == MESH_OK ? "await" : "spawn";
    if (rc == MESH_OK)
        rc = mesh_await(task, 0, NULL);
    return mesh_replyf(from, "{~a, ~a}", last, mesh_error_name(rc));
}

/* The destructor of a C++ task cannot give up, and would spin if its wait were refused. */
TEST(the_limit_refuses_a_task_but_never_the_wait_for_one)
{
    static const mesh_module module = {.size = sizeof module, .name = "Joiner", .handle_call = join_task};
    mesh_node *node = begin_alone();
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_spawn(node, wait_long, NULL, &lab.task), MESH_OK);
    exhaust_stacks(node);
    mesh_task *const running = lab.task;
    lab.task = NULL;
    assert_string_equal(mesh_test_call(node, "lab", "Joiner", "x", "nil"), "{:spawn, :MESH_ESUSPENDED}");
    lab.task = running;
    const mesh_request to = {.capability = "lab", .module = "Joiner", .id = mesh_str("x"), .timeout_ms = MESH_NEVER};
    mesh_result result;
    assert_int_equal(mesh_callf(node, &to, &result, "nil"), MESH_OK);
    assert_int_equal(mesh_match(result.value, "{:await, :MESH_OK}"), MESH_OK);
    mesh_result_release(&result);
    const struct runtime *rt = &node->runtime;
    assert_true(rt->coroutines_live <= rt->coroutine_max);
    /* Even if all tasks are awaited at once, the reserve of stacks must remain for the workers and the store. */
    assert_true(rt->coroutine_capacity - rt->coroutine_max >=
                SUSPENDED + rt->options.max_threads + COROUTINES_RESERVED);
}

static int child_connect(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)init_arg;
    return block(mesh_process_node(self), state);
}

static int child_crash(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    return mesh_crash(self, message);
}

TEST(a_supervisor_restarts_a_child_at_the_limit)
{
    static const mesh_module module = {
        .size = sizeof module, .name = "Child", .init = child_connect, .handle_info = child_crash};
    const mesh_child child = {.id = "child", .module = "Child", .name = "child"};
    const mesh_supervisor inner = {.size = sizeof inner, .children = &child, .count = 1, .no_restarts = true};
    const mesh_child branch = {.id = "inner", .supervisor = &inner};
    const mesh_supervisor tree = {.size = sizeof tree, .children = &branch, .count = 1};
    mesh_node *node = begin_alone();
    mesh_pid pid;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_supervisor_start(node, &tree, &pid), MESH_OK);
    exhaust_stacks(node);
    assert_int_equal(mesh_whereis(node, "child", &pid), MESH_OK);
    assert_int_equal(mesh_sendf(node, &pid, ":once"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(lab.blocked, 2);
    assert_int_equal(mesh_whereis(node, "child", &pid), MESH_OK);
    assert_true(node->runtime.coroutines_live <= node->runtime.coroutine_max);
}

TEST(service_tasks_have_a_limit)
{
    mesh_node *node = begin_alone();
    int count = 0;
    assert_int_equal(mesh_spawn_service(NULL, block, NULL, NULL), MESH_EINVAL);
    assert_int_equal(mesh_spawn_service(node, NULL, NULL, NULL), MESH_EINVAL);
    while (mesh_spawn_service(node, block, NULL, NULL) == MESH_OK)
        count++;
    assert_int_equal(count, SUSPENDED + 256);
    assert_int_equal(times_reached(node, "max_suspended"), 1);
    mesh_test_settle();
    assert_int_equal(lab.blocked, count);
    assert_int_equal(run_service(node, block), MESH_OK);
}
