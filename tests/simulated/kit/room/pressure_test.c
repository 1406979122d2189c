/* Tests which processes a node passivates, and which ids it refuses, when it is short of memory. */
#include <mesh/actor.h>
#include <mesh/cluster.h>
#include <mesh/reload.h>
#include <mesh_test.h>

#include "actor/runtime/scheduler/task.h"
#include "simulated/kit/room/memory_gauge.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { FEW = 100, MANY = 4 * GAUGE_MIB, HOUR_MS = 3600000, SETTLE_MS = 5000 };

static mesh_node *node;
static mesh_store *store;
static mesh_node_options options;
static mesh_pid pids[MANY];
static bool is_running[MANY];
static mesh_timer timer;
static mesh_ref monitor;

static int number_of(mesh_process *self)
{
    char text[16] = "";
    memcpy(text, mesh_id(self).data, mesh_id(self).len);
    return (int)strtol(text, NULL, 10);
}

static int nap(mesh_node *at, void *arg)
{
    (void)at, (void)arg;
    return task_sleep(20 * SETTLE_MS);
}

/* The modules are plain, so that nothing but the shortage decides whether a process stays. */
struct tally {
    int64_t count;
    int64_t cache;
};

static int act(mesh_process *self, char action)
{
    const mesh_pid *own = &pids[number_of(self)];
    /* clang-format off */
    switch (action) {
    case 't': return mesh_send_afterf(node, HOUR_MS, own, &timer, ":ring");
    case 'e': return mesh_send_everyf(node, HOUR_MS, own, &timer, ":ring");
    case 'f': return mesh_send_afterf(node, UINT64_C(20) * SETTLE_MS, own, NULL, ":ring");
    case 'x': return mesh_cancel_timer(node, timer);
    case 'n': return mesh_register_name(node, "keeper", own);
    case 'N': return mesh_unregister_name(node, "keeper");
    case 's': return mesh_subscribe(self, mesh_str("news"));
    case 'S': return mesh_unsubscribe(self, mesh_str("news"));
    case 'm': return mesh_monitor(self, &pids[1], &monitor);
    case 'M': return mesh_demonitor(self, &monitor);
    case 'l': return mesh_link(self, &pids[1]);
    case 'L': return mesh_unlink(self, &pids[1]);
    case 'k': return mesh_spawn(node, nap, NULL, NULL);
    case 'w': return task_sleep(2000);
    case '-': return mesh_forget(self);
    default: return MESH_OK;
    }
    /* clang-format on */
}

static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int action = 0;
    OK(mesh_match(message, "~i", &action));
    mesh_self(self, &pids[number_of(self)]);
    is_running[number_of(self)] = true;
    OK(act(self, (char)action));
    return mesh_replyf(from, "~i", ++((struct tally *)state)->count);
}

static int on_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    ((struct tally *)state)->count++;
    return MESH_OK;
}

static int on_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return MESH_OK;
}

static void on_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state, (void)reason;
    is_running[number_of(self)] = false;
}

static const mesh_field all_saved[] = {MESH_FIELD(struct tally, count), MESH_FIELD(struct tally, cache), {0}};
static const mesh_field one_unsaved[] = {MESH_FIELD(struct tally, count), MESH_UNSAVED(struct tally, cache), {0}};

static mesh_module tally_module(mesh_module module)
{
    module.size = sizeof module;
    module.name = "Tally";
    module.handle_call = on_call;
    module.handle_cast = on_cast;
    module.handle_info = on_info;
    module.terminate = on_terminate;
    return module;
}

static void start(mesh_module module)
{
    module = tally_module(module);
    options.store = store;
    options.log = logged_sink;
    node = new_node(options);
    OK(mesh_register_module(node, &module));
    if (options.name != NULL)
        mesh_test_join(node);
    serve_shards(node, "c", 4);
    gauge_set(node, 0);
}

static void begin_with(mesh_node_options given, bool has_store, mesh_module module)
{
    mesh_test_begin(1);
    options = given;
    memset(is_running, 0, sizeof is_running);
    store = has_store ? mesh_test_store() : NULL;
    start(module);
}

static void begin(bool has_store, mesh_module module)
{
    begin_with((mesh_node_options){0}, has_store, module);
}

static int cast(int number)
{
    char id[16];
    snprintf(id, sizeof id, "%d", number);
    return mesh_castf(node, (&(mesh_request){.capability = "c", .module = "Tally", .id = mesh_str(id)}), ":add");
}

/* Calls a process with an action. Returns the process's count, or the negated error. */
static int64_t call(int number, char action)
{
    char id[16];
    mesh_result result;
    int64_t count = 0;
    snprintf(id, sizeof id, "%d", number);
    const mesh_request to = {.capability = "c", .module = "Tally", .id = mesh_str(id)};
    const int rc = mesh_callf(node, &to, &result, "~i", action);
    if (rc == MESH_OK)
        OK(mesh_match(result.value, "~i", &count));
    mesh_result_release(&result);
    mesh_test_advance(20);
    return rc == MESH_OK ? count : -rc;
}

static int keep_busy(mesh_node *at, void *pid)
{
    (void)at;
    char id[16];
    mesh_result result;
    snprintf(id, sizeof id, "%d", (int)((mesh_pid *)pid - pids));
    const mesh_request to = {.capability = "c", .module = "Tally", .id = mesh_str(id)};
    OK(mesh_callf(node, &to, &result, "~i", 'w'));
    mesh_result_release(&result);
    return MESH_OK;
}

/* Starts new ids until one is refused, and returns its number. */
static int fill(void)
{
    int number = 0;
    while (call(number, 0) == 1)
        assert_true(++number < GAUGE_MIB);
    assert_int_equal(call(number, 0), -MESH_ELIMIT);
    assert_true(number > GAUGE_MIB * 3 / 4);
    return number;
}

static void take_all_memory(void)
{
    gauge_set(node, GAUGE_MIB);
    mesh_test_advance(SETTLE_MS);
}

TEST(with_a_store_every_id_is_served_and_keeps_its_state)
{
    for (int is_durable = 0; is_durable <= 1; is_durable++) {
        begin(true, (mesh_module){.fields = all_saved, .durable = is_durable});
        for (int i = 0; i < 2 * MANY; i++) {
            assert_int_equal(call(i % MANY, 0), 1 + i / MANY);
            assert_in_range(stats_of(node).processes, i < GAUGE_MIB ? 1 : GAUGE_MIB / 4, GAUGE_MIB * 3 / 4);
        }
        mesh_test_end();
    }
}

/* Starts FEW processes, and lets the rest of the program take nearly all the remaining memory. */
static void begin_short(mesh_module module)
{
    begin(true, module);
    for (int i = 0; i < FEW; i++)
        assert_int_equal(call(i, 0), 1);
    gauge_set(node, GAUGE_MIB - FEW - 11);
}

TEST(a_start_waits_while_memory_can_be_freed)
{
    for (int is_durable = 0; is_durable <= 1; is_durable++) {
        begin_short((mesh_module){.fields = all_saved, .durable = is_durable});
        OK(cast(FEW));
        assert_int_equal(call(FEW + 1, 0), 1);
        assert_int_equal(call(FEW, 0), 2);
        assert_int_equal(call(0, 0), 2);
        assert_int_equal(times_reached(node, "memory"), 0);
        mesh_test_end();
    }
}

TEST(a_start_waits_for_busy_processes_too)
{
    begin(true, (mesh_module){.fields = all_saved});
    for (int i = 0; i < FEW; i++)
        OK(mesh_spawn(node, keep_busy, &pids[i], NULL));
    mesh_test_advance(100);
    gauge_set(node, GAUGE_MIB - FEW - 11);
    assert_int_equal(call(FEW, 0), 1);
    mesh_test_end();
}

TEST(a_stop_handles_the_casts_whose_processes_wait)
{
    for (int is_durable = 0; is_durable <= 1; is_durable++) {
        const mesh_module module = {.fields = all_saved, .durable = is_durable};
        begin_short(module);
        for (int i = FEW; i < FEW + 3; i++)
            OK(cast(i));
        OK(mesh_node_stop(node));
        start(module);
        for (int i = 0; i < FEW + 3; i++)
            assert_int_equal(call(i, 0), 2);
        mesh_test_end();
    }
}

TEST(a_move_takes_along_the_casts_whose_processes_wait)
{
    enum { WAITING = 8, EACH = 3 };
    for (int is_durable = 0; is_durable <= 1; is_durable++) {
        const mesh_module module = {.fields = all_saved, .durable = is_durable};
        begin_with((mesh_node_options){.name = "a@test"}, true, module);
        mesh_node *first = node;
        mesh_test_advance(SETTLE_MS);
        for (int i = 0; i < FEW; i++)
            OK(mesh_spawn(node, keep_busy, &pids[i], NULL));
        mesh_test_advance(100);
        gauge_set(node, GAUGE_MIB - FEW - 11);
        for (int i = 0; i < WAITING * EACH; i++)
            OK(cast(FEW + i % WAITING));
        mesh_test_advance(100);
        assert_int_equal(stats_of(node).casts, 0);
        options.name = "b@test";
        start(module);
        gauge_set(node, GAUGE_MIB - FEW - 11);
        OK(mesh_drain(first, 4 * SETTLE_MS));
        gauge_set(node, 0);
        for (int i = 0; i < FEW + WAITING; i++)
            assert_int_equal(call(i, 0), i < FEW ? 2 : EACH + 1);
        mesh_test_end();
    }
}

enum { STRANDED = 8 };

/* Queues casts whose processes cannot start, because they wait for memory that no passivation can free. */
static void strand_casts(uint64_t other_mib)
{
    for (int i = 0; i < 3 * STRANDED; i++)
        OK(cast(i % STRANDED));
    gauge_set(node, other_mib);
}

static void assert_stranded_casts_are_handled(void)
{
    for (int i = 0; i < STRANDED; i++)
        assert_int_equal(call(i, 0), 4);
    mesh_test_end();
}

TEST(a_short_stop_handles_the_casts_that_find_no_memory)
{
    for (int i = 0; i < 4; i++) {
        const mesh_module module = {.fields = all_saved, .durable = i % 2};
        begin_with((mesh_node_options){.drain_ms = 500}, true, module);
        strand_casts(GAUGE_MIB - STRANDED - (i < 2 ? 1 : 5));
        OK(mesh_node_stop(node));
        start(module);
        assert_stranded_casts_are_handled();
    }
}

TEST(so_does_a_drain)
{
    for (int is_durable = 0; is_durable <= 1; is_durable++) {
        const mesh_module module = {.fields = all_saved, .durable = is_durable};
        begin_with((mesh_node_options){.name = "a@test"}, true, module);
        mesh_node *first = node;
        mesh_test_advance(SETTLE_MS);
        /* These busy processes make it seem that passivation could free memory, so the starts wait. */
        for (int i = STRANDED; i < FEW; i++)
            OK(mesh_spawn(node, keep_busy, &pids[i], NULL));
        mesh_test_advance(100);
        strand_casts(GAUGE_MIB);
        mesh_test_advance(100);
        const mesh_module of_peer = tally_module(module);
        node = new_joined_node((mesh_node_options){.name = "b@test", .store = store});
        OK(mesh_register_module(node, &of_peer));
        serve_shards(node, "c", 4);
        OK(mesh_drain(first, 4 * SETTLE_MS));
        assert_int_equal(stats_of(first).dropped, 0);
        assert_stranded_casts_are_handled();
    }
}

TEST(an_accepted_cast_is_lost_only_if_memory_is_exhausted)
{
    for (int room_mib = 1; room_mib <= 5; room_mib += 4) {
        begin(false, (mesh_module){.fields = all_saved});
        OK(cast(0));
        gauge_set(node, (uint64_t)(GAUGE_MIB - 1 - room_mib));
        mesh_test_advance(SETTLE_MS);
        assert_int_equal(stats_of(node).dropped, room_mib == 1);
        assert_int_equal(call(0, 0), room_mib == 1 ? -MESH_ELIMIT : 2);
        mesh_test_end();
    }
}

TEST(a_small_node_is_not_held_back_by_the_rest_of_its_program)
{
    for (int has_store = 0; has_store <= 1; has_store++) {
        begin(has_store, (mesh_module){.fields = all_saved});
        gauge_set(node, GAUGE_MIB - (has_store ? 60 : 25));
        for (int i = 0; i < 5; i++)
            assert_int_equal(call(i, 0), 1);
        mesh_test_advance(SETTLE_MS);
        assert_int_equal(stats_of(node).processes, 5);
        mesh_test_end();
    }
}

TEST(the_longest_idle_processes_go_first)
{
    begin(true, (mesh_module){.fields = all_saved});
    for (int i = 0; i < MANY; i++) {
        assert_int_equal(call(i, 0), 1);
        assert_true(is_running[0] && is_running[i - i % 50]);
        assert_true(i < GAUGE_MIB || !is_running[i - GAUGE_MIB + 1]);
        assert_int_equal(call(0, 0), 2 + i);
    }
    mesh_test_end();
}

TEST(idle_processes_that_must_stay_do_not_shield_younger_ones)
{
    begin(true, (mesh_module){.fields = all_saved});
    assert_int_equal(call(1, 0), 1);
    for (int i = 2; i < MANY; i++)
        assert_int_equal(call(i, i < GAUGE_MIB / 2 ? 'm' : 0), 1);
    assert_true(is_running[1] && is_running[2]);
    mesh_test_end();
}

TEST(without_a_store_new_ids_are_refused_until_others_end)
{
    begin(false, (mesh_module){.fields = all_saved});
    const int served = fill();
    assert_true(times_reached(node, "memory") >= 2);
    for (int i = 0; i < served; i++)
        assert_int_equal(call(i, 0), 2);
    assert_int_equal(stats_of(node).passivations, 0);
    assert_int_equal(call(0, '-'), 3);
    assert_int_equal(call(served, 0), 1);
    record_recovery("memory");
    mesh_test_end();
}

TEST(an_id_with_a_snapshot_in_memory_is_not_new)
{
    begin(false, (mesh_module){.fields = all_saved});
    assert_int_equal(call(0, 0), 1);
    OK(mesh_passivate(node, "c", 0, NULL));
    take_all_memory();
    assert_int_equal(call(1, 0), -MESH_ELIMIT);
    assert_int_equal(call(0, 0), 2);
    mesh_test_end();
}

TEST(a_module_that_would_lose_something_keeps_its_processes)
{
    const mesh_module modules[] = {{.state_size = sizeof(struct tally)},
                                   {.state_size = sizeof(struct tally), .idle_timeout_ms = HOUR_MS},
                                   {.fields = one_unsaved},
                                   {.fields = one_unsaved, .durable = true},
                                   {.fields = all_saved, .awake = true},
                                   {.fields = all_saved, .idle_timeout_ms = MESH_NEVER}};
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
        begin(true, modules[i]);
        const int served = fill();
        take_all_memory();
        assert_int_equal(stats_of(node).processes, served);
        assert_int_equal(call(0, 0), 2);
        mesh_test_end();
    }
}

static int refuse_state(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)self, (void)state, (void)snapshot;
    return MESH_ENOMATCH;
}

TEST(a_process_on_old_code_stays_if_that_code_would_lose_something)
{
    const mesh_module versions[][2] = {{{.fields = one_unsaved}, {.fields = all_saved, .restore = refuse_state}},
                                       {{.state_size = sizeof(struct tally)}, {.state_size = 0}}};
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++) {
        const mesh_module next = tally_module(versions[i][1]);
        begin_with((mesh_node_options){.reloadable = true}, true, versions[i][0]);
        assert_int_equal(call(0, 0), 1);
        OK(mesh_replace_modules(node, (const mesh_module *[]){&next}, 1, NULL));
        take_all_memory();
        assert_int_equal(stats_of(node).passivations, 0);
        assert_int_equal(call(0, 0), 2);
        mesh_test_end();
    }
}

/* In each pair of actions, the first gives process 0 something that would end with its pid, and the second removes it.
 * A link or a monitor also keeps process 1 in memory. The effects of 'f' and 'k' end with time. */
TEST(a_process_stays_while_something_would_end_with_its_pid)
{
    static const char *const pairs[] = {"tx", "ex", "f.", "nN", "sS", "mM", "lL", "k."};
    for (size_t i = 0; i < 2 * sizeof pairs / sizeof *pairs; i++) {
        const char *pair = pairs[i / 2];
        begin(true, (mesh_module){.fields = all_saved, .durable = i % 2 != 0});
        assert_int_equal(call(1, 0), 1);
        assert_int_equal(call(0, pair[0]), 1);
        take_all_memory();
        assert_true(is_running[0]);
        assert_int_equal(is_running[1], pair[0] == 'm' || pair[0] == 'l');
        assert_int_equal(call(0, pair[1]), 2);
        mesh_test_advance(pair[1] == '.' ? 21 * SETTLE_MS : SETTLE_MS);
        assert_int_equal(stats_of(node).processes, 0);
        mesh_test_end();
    }
}

TEST(a_timer_that_another_has_set_keeps_its_process)
{
    begin(true, (mesh_module){.fields = all_saved});
    assert_int_equal(call(0, 0), 1);
    OK(mesh_send_afterf(node, UINT64_C(2) * SETTLE_MS, &pids[0], NULL, ":ring"));
    take_all_memory();
    assert_true(is_running[0]);
    mesh_test_advance((uint64_t)2 * SETTLE_MS);
    assert_int_equal(stats_of(node).infos, 1);
    assert_false(is_running[0]);
    mesh_test_end();
}

TEST(memory_that_others_hold_does_not_cost_the_processes_in_use)
{
    begin(true, (mesh_module){.fields = all_saved});
    gauge_set(node, GAUGE_MIB * 7 / 8);
    mesh_test_advance(SETTLE_MS);
    for (int i = 0; i < MANY; i++)
        assert_int_equal(call(i % 2, 0), 1 + i / 2);
    assert_int_equal(stats_of(node).passivations, 0);
    mesh_test_end();
}
