/* Tests of the quarantine in whole nodes: its enforcement, its spreading to peers and stores, and the detection of
 * unclean ends. quarantine_blame stands in for a fatal signal; tests/system/cli/quarantine_test.sh has real ones. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/call.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "store/engine.h"
#include "store/system_rows.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/store/fake.h"
#include "support/store/folder.h"

enum { FIRST_MS = 30000, SETTLE_MS = 5000, HOUR_MS = 3600000, IDS = 12 };

static _Atomic int entries;        /* the number of times that the module's code has been entered */
static uint64_t unclean_at_start;  /* the result of quarantine_since_unclean_ms in the last init or restore */
static _Atomic int learned, lifts; /* the numbers of log lines about learned and about lifted quarantines */

static int counter_start(mesh_process *self, void *state, mesh_term saved)
{
    entries++;
    unclean_at_start = quarantine_since_unclean_ms(&mesh_process_node(self)->runtime);
    (void)mesh_match(saved, "~i", (int *)state);
    return MESH_OK;
}

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    entries++;
    if (mesh_match(message, ":stop") == MESH_OK)
        (void)mesh_stop(self, (mesh_term){0});
    return mesh_replyf(from, "~i", ++*(int *)state);
}

static int counter_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    entries++;
    return mesh_match(message, ":stop") == MESH_OK ? mesh_stop(self, (mesh_term){0}) : MESH_OK;
}

static const mesh_module counter = {.size = sizeof counter,
                                    .name = "Counter",
                                    .state_size = sizeof(int),
                                    .init = counter_start,
                                    .handle_call = counter_call,
                                    .handle_cast = counter_cast,
                                    .snapshot = snapshot_int,
                                    .restore = counter_start};

static void count_line(void *context, const mesh_log_event *event)
{
    (void)context;
    learned += strcmp(event->message, "learned of a quarantined id") == 0;
    lifts += strcmp(event->message, "quarantine lifted") == 0;
}

static mesh_node *start(const char *name, const mesh_store *store, bool joins)
{
    mesh_node *node = new_node((mesh_node_options){.name = name, .log = count_line, .store = store});
    if (joins)
        mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &counter), MESH_OK);
    serve_shards(node, "c", 16);
    return node;
}

static mesh_node *join(const char *name, const mesh_store *store)
{
    mesh_node *node = start(name, store, true);
    mesh_test_advance(SETTLE_MS);
    return node;
}

static struct class *class_at(mesh_node *node)
{
    struct class *class;
    assert_int_equal(runtime_class_here(&node->runtime, "Counter", "c", &class), MESH_OK);
    return class;
}

static void blame(mesh_node *node, const char *id, uint64_t message)
{
    quarantine_blame(&node->runtime, class_at(node), mesh_str(id), message, "SIGSEGV", 60000);
}

static struct quarantine_status status_at(mesh_node *node, const char *id, uint64_t message)
{
    return quarantine_look_up(&node->runtime, class_at(node), mesh_str(id), message);
}

static mesh_request request_to(const char *id)
{
    return (mesh_request){.capability = "c", .module = "Counter", .id = mesh_str(id)};
}

static void expect_refusal(int error, const mesh_result *result)
{
    assert_int_equal(error, MESH_EBACKOFF);
    assert_int_equal(mesh_match(result->value, ":SIGSEGV"), MESH_OK);
}

static void expect_refused(mesh_node *node, const char *id)
{
    const mesh_request request = request_to(id);
    const int before = entries;
    mesh_result result;
    expect_refusal(mesh_call(node, &request, &result), &result);
    mesh_result_release(&result);
    assert_int_equal(entries, before);
}

static const char *call(mesh_node *node, const char *id)
{
    return mesh_test_call(node, "c", "Counter", id, "nil");
}

static uint64_t since_unclean_ms(mesh_node *node)
{
    return quarantine_since_unclean_ms(&node->runtime);
}

static bool is_unclean(mesh_node *node)
{
    return since_unclean_ms(node) != UINT64_MAX;
}

static int begin(void **state)
{
    (void)state;
    entries = learned = lifts = 0;
    mesh_test_begin(0);
    return 0;
}

FIXTURE(begin, end_test_kit)

/* ---- One node ---- */

static int call_from_task(mesh_node *node, void *arg)
{
    expect_refused(node, arg);
    return MESH_OK;
}

static void on_refusal(void *context, int error, const mesh_result *result)
{
    expect_refusal(error, result);
    ++*(int *)context;
}

TEST(every_kind_of_caller_is_refused_and_the_state_is_kept)
{
    mesh_node *node = start("a@host", NULL, false);
    const mesh_request request = request_to("bad");
    mesh_task *task;
    int refusals = 0;
    assert_string_equal(call(node, "bad"), "1");
    assert_int_equal(mesh_passivate(node, "c", 0, NULL), MESH_OK);
    blame(node, "bad", 0);
    entries = 0;
    expect_refused(node, "bad");
    assert_int_equal(mesh_spawn(node, call_from_task, "bad", &task), MESH_OK);
    assert_int_equal(mesh_await(task, 1000, NULL), MESH_OK);
    assert_int_equal(mesh_call_async(node, &request, on_refusal, &refusals), MESH_OK);
    assert_int_equal(mesh_cast(node, &request), MESH_OK);
    const struct incoming_request wake = {.class = class_at(node), .id = request.id, .kind = MESSAGE_WAKE};
    assert_int_equal(incoming_send_to_id(&node->runtime, NULL, &wake), MESH_EBACKOFF);
    const struct incoming_request conflict = {.class = class_at(node), .id = request.id, .kind = MESSAGE_CONFLICT};
    assert_int_equal(incoming_send_to_id(&node->runtime, NULL, &conflict), MESH_EBACKOFF);
    mesh_test_advance(FIRST_MS - 1);
    expect_refused(node, "bad");
    const mesh_stats stats = stats_of(node);
    assert_true(refusals == 1 && entries == 0);
    assert_true(stats.dropped == 1 && stats.quarantined == 1 && stats.quarantines == 1 && stats.processes == 0);
    assert_string_equal(call(node, "good"), "1");
    mesh_test_advance(1);
    assert_string_equal(call(node, "bad"), "2");
    assert_int_equal(stats_of(node).quarantined, 0);
}

TEST(a_call_that_waited_for_the_next_activation_is_refused)
{
    mesh_node *node = start("a@host", NULL, false);
    const mesh_request request = request_to("bad");
    int refusals = 0;
    assert_string_equal(call(node, "bad"), "1");
    blame(node, "bad", 0);
    assert_int_equal(mesh_castf(node, &request, ":stop"), MESH_OK);
    assert_int_equal(mesh_call_async(node, &request, on_refusal, &refusals), MESH_OK);
    entries = 0;
    mesh_test_settle();
    assert_true(refusals == 1 && entries == 1);
}

TEST(a_quarantined_id_can_be_forgotten)
{
    mesh_node *node = start("a@host", NULL, false);
    const mesh_request request = request_to("bad");
    assert_string_equal(call(node, "bad"), "1");
    assert_int_equal(mesh_passivate(node, "c", 0, NULL), MESH_OK);
    blame(node, "bad", 0);
    entries = 0;
    assert_int_equal(call_forget(&node->runtime, &request), MESH_OK);
    assert_int_equal(entries, 0);
    mesh_test_advance(FIRST_MS);
    assert_string_equal(call(node, "bad"), "1");
}

TEST(ids_are_listed_and_lifted)
{
    mesh_node *node = start("a@host", NULL, false);
    mesh_quarantined_ids *ids;
    blame(node, "ended", 0);
    mesh_test_advance(FIRST_MS);
    blame(node, "two", 7);
    blame(node, "two", 7);
    blame(node, "one", 0);
    assert_int_equal(status_at(node, "two", 7).signals, 2);
    assert_int_equal(mesh_quarantine_list(node, &ids), MESH_OK);
    assert_int_equal(ids->count, 2);
    const mesh_quarantined_id *two = &ids->id[1];
    assert_true(strcmp(two->capability, "c") == 0 && strcmp(two->module, "Counter") == 0);
    assert_true(bytes_equal_text(two->id, "two") && strcmp(two->signal, "SIGSEGV") == 0);
    assert_true(two->signals == 2 && two->remaining_ms == UINT64_C(2) * FIRST_MS && two->build != 0);
    mesh_quarantine_free(ids);
    assert_int_equal(mesh_quarantine_lift(node, "c", "Counter", mesh_str("two")), MESH_OK);
    assert_int_equal(mesh_quarantine_lift(node, "c", "Counter", mesh_str("two")), MESH_ENOPROCESS);
    assert_int_equal(mesh_quarantine_lift(node, "c", "Other", mesh_str("one")), MESH_ENOPROCESS);
    assert_int_equal(mesh_quarantine_lift(node, "c", "Counter", mesh_str("")), MESH_EBADID);
    assert_int_equal(mesh_quarantine_lift(node, "", "Counter", mesh_str("one")), MESH_EBADNAME);
    assert_int_equal(mesh_quarantine_lift(NULL, "c", "Counter", mesh_str("one")), MESH_EINVAL);
    assert_int_equal(status_at(node, "two", 7).signals, 0);
    assert_string_equal(call(node, "two"), "1");
    expect_refused(node, "one");
    blame(node, "two", 0);
    assert_int_equal(status_at(node, "two", 0).remaining_ms, FIRST_MS);
}

TEST(a_full_table_releases_the_oldest_id_and_counts_it)
{
    mesh_node *node = start("a@host", NULL, false);
    char id[8];
    for (int i = 0; i <= QUARANTINE_RECORDS_MAX; i++) {
        snprintf(id, sizeof id, "%d", i);
        blame(node, id, 0);
        mesh_test_advance(1);
    }
    assert_int_equal(times_reached(node, "quarantine"), 1);
    assert_string_equal(call(node, "0"), "1");
    expect_refused(node, "1");
    expect_refused(node, id);
    mesh_test_advance(600000);
    assert_string_equal(call(node, id), "1");
    blame(node, "new", 0);
    expect_refused(node, "new");
    record_recovery("quarantine");
}

TEST(a_supervised_process_is_not_quarantined)
{
    mesh_node *node = start("a@host", NULL, false);
    class_at(node)->capability->supervised = true;
    blame(node, "child", 0);
    class_at(node)->capability->supervised = false;
    assert_int_equal(stats_of(node).quarantines, 0);
}

TEST(the_option_sets_the_length_and_has_a_default)
{
    mesh_node_options options = {.size = sizeof options, .log = count_line};
    mesh_node *node;
    for (size_t i = 0; i < 2; i++) {
        options.quarantine_ms = i == 0 ? 7 : 0;
        assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
        serve_module(node, &counter, "c");
        blame(node, "bad", 0);
        assert_int_equal(status_at(node, "bad", 0).remaining_ms, i == 0 ? 7 : FIRST_MS);
    }
    options = (mesh_node_options){.size = sizeof options, .quarantine_ms = UINT32_MAX};
    assert_int_equal(mesh_node_start(&options, &node), MESH_EINVAL);
}

/* ---- Clusters ---- */

TEST(peers_know_before_they_get_the_shard)
{
    mesh_node *a = join("a@host", NULL), *b = join("b@host", NULL), *c = join("c@host", NULL);
    char id[IDS][4];
    mesh_test_delay(a, b, 40);
    for (int i = 0; i < IDS; i++) {
        snprintf(id[i], sizeof id[i], "%d", i);
        quarantine_blame(&a->runtime, class_at(a), mesh_str(id[i]), 0, "SIGSEGV", 0);
    }
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    for (int i = 0; i < IDS; i++) {
        expect_refused(b, id[i]);
        expect_refused(c, id[i]);
    }
    assert_int_equal(learned, 2 * IDS);
}

TEST(a_report_waits_until_the_peers_have_it)
{
    mesh_node *a = join("a@host", NULL), *b = join("b@host", NULL);
    mesh_test_delay(a, b, 200);
    blame(a, "bad", 9);
    mesh_test_crash(a);
    assert_int_equal(status_at(b, "bad", 9).signals, 1);
    mesh_test_advance(FIRST_MS);
    blame(b, "bad", 9);
    assert_int_equal(status_at(b, "bad", 9).signals, 2);
    assert_int_equal(status_at(b, "bad", 9).remaining_ms, 2 * FIRST_MS);
}

TEST(a_silent_peer_delays_a_report_only_until_its_deadline)
{
    mesh_node *a = join("a@host", NULL), *b = join("b@host", NULL), *c = join("c@host", NULL);
    mesh_test_cut(a, b);
    const uint64_t before_ms = mesh_test_now_ms();
    quarantine_blame(&a->runtime, class_at(a), mesh_str("bad"), 0, "SIGSEGV", 500);
    assert_int_equal(mesh_test_now_ms() - before_ms, 500);
    assert_true(status_at(c, "bad", 0).remaining_ms > 0);
    assert_true(status_at(b, "bad", 0).remaining_ms > 0); /* The node b has learned of the quarantine through c. */
}

TEST(a_joining_node_is_told_whatever_its_clock_says)
{
    mesh_node *a = join("a@host", NULL);
    blame(a, "bad", 0);
    world_set_skew(world_here("test"), NULL, INT64_C(100) * HOUR_MS);
    mesh_node *b = join("b@host", NULL);
    world_set_skew(world_here("test"), NULL, 0);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    expect_refused(b, "bad");
    assert_in_range(status_at(b, "bad", 0).remaining_ms, 1, FIRST_MS - SETTLE_MS);
}

TEST(a_lift_reaches_a_node_that_was_cut_off)
{
    mesh_node *a = join("a@host", NULL), *b = join("b@host", NULL), *c = join("c@host", NULL);
    blame(c, "bad", 0);
    mesh_test_cut(a, c);
    mesh_test_cut(b, c);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(mesh_quarantine_lift(a, "c", "Counter", mesh_str("bad")), MESH_OK);
    assert_int_equal(status_at(b, "bad", 0).remaining_ms, 0);
    assert_true(status_at(c, "bad", 0).remaining_ms > 0);
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(stats_of(a).quarantined + stats_of(b).quarantined + stats_of(c).quarantined, 0);
    assert_int_equal(lifts, 3);
    assert_string_equal(call(c, "bad"), "1");
}

TEST(another_build_is_not_bound_but_passes_it_on)
{
    mesh_node *a = join("a@host", NULL), *fixed = join("fixed@host", NULL);
    ((struct module *)class_at(fixed)->module)->build.hash++;
    blame(a, "bad", 0);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    assert_string_equal(call(fixed, "bad"), "1");
    assert_true(status_at(join("a@host", NULL), "bad", 0).remaining_ms > 0);
}

TEST(only_a_vanished_holder_is_unclean)
{
    mesh_node *a = join("a@host", NULL), *b = join("b@host", NULL), *c = join("c@host", NULL);
    char id[4];
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    a = join("a@host", NULL);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_false(is_unclean(a) || is_unclean(c));
    mesh_test_crash(a);
    mesh_test_settle();
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_string_equal(call(c, id), "1");
    }
    assert_in_range(unclean_at_start, 0, SETTLE_MS);
    mesh_test_advance(HOUR_MS);
    assert_int_equal(mesh_node_stop(join("a@host", NULL)), MESH_OK);
    assert_in_range(quarantine_since_unclean_ms(&c->runtime), HOUR_MS, 2 * HOUR_MS);
}

TEST(a_node_that_serves_again_notices_a_vanished_holder)
{
    mesh_node *a = join("a@host", NULL), *b = join("b@host", NULL);
    assert_int_equal(mesh_set_capabilities(b, NULL, 0), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    mesh_test_crash(a);
    mesh_test_advance(SETTLE_MS);
    serve_shards(b, "c", 16);
    assert_string_equal(call(b, "first"), "1");
    assert_in_range(unclean_at_start, 0, 2 * SETTLE_MS);
}

TEST(a_node_that_serves_again_notices_a_vanished_peer_without_shards)
{
    join("a@host", NULL);
    mesh_node *b = join("b@host", NULL);
    assert_int_equal(mesh_set_capabilities(b, NULL, 0), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    mesh_node *c = start("c@host", NULL, true);
    mesh_test_advance(10); /* This is too short for any shard to move to c. */
    mesh_test_crash(c);
    mesh_test_advance(SETTLE_MS);
    assert_false(is_unclean(b));
    serve_shards(b, "c", 16);
    mesh_test_advance(SETTLE_MS);
    assert_true(is_unclean(b));
}

/* ---- Stores ---- */

static struct fake fake;
static mesh_store shelf;

/* If `database` is set, the store cannot tell whether it was closed, like PostgreSQL. */
static void open_store(bool database)
{
    fake_init(&fake);
    fake.is_database = database;
    shelf = store_adapter_of(fake_open(&fake, database));
}

static int end_with_store(void **state)
{
    end_test_kit(state);
    store_close(store_of(&shelf), 0);
    fake_fini(&fake);
    return 0;
}

static size_t stored_count(void)
{
    mesh_quarantined_ids *ids;
    assert_int_equal(mesh_store_quarantine_list(&shelf, &ids), MESH_OK);
    const size_t count = ids->count;
    mesh_quarantine_free(ids);
    return count;
}

static void count_row(void *context, const struct store_row *row)
{
    *(int *)context += row->part != STORE_STATE;
}

static int stored_rows(void)
{
    struct store_version version;
    int count = 0;
    assert_int_equal(system_rows_load(store_of(&shelf), &version, count_row, &count), MESH_OK);
    return count;
}

static mesh_node *restart(mesh_node *node, uint64_t after_ms)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    mesh_test_advance(after_ms);
    return start("a@host", &shelf, false);
}

TEST_WITH(a_store_keeps_it_across_restarts_and_then_forgets_it, begin, end_with_store)
{
    open_store(false);
    mesh_node *node = start("a@host", &shelf, false);
    blame(node, "bad", 5);
    assert_int_equal(stored_count(), 1);
    node = restart(node, 1000);
    expect_refused(node, "bad");
    assert_int_equal(status_at(node, "bad", 5).remaining_ms, FIRST_MS - 1000);
    node = restart(node, HOUR_MS);
    assert_int_equal(status_at(node, "bad", 5).signals, 1);
    assert_string_equal(call(node, "bad"), "1");
    node = restart(node, QUARANTINE_QUIET_MS);
    mesh_test_settle();
    assert_null(status_at(node, "bad", 5).signal);
    assert_int_equal(stored_rows(), 0);
    assert_false(is_unclean(node));
}

TEST_WITH(a_clock_that_stepped_back_repeats_it_only_once, begin, end_with_store)
{
    open_store(false);
    mesh_node *node = start("a@host", &shelf, false);
    blame(node, "bad", 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    world_set_skew(world_here("test"), NULL, INT64_C(-1000) * HOUR_MS);
    node = start("a@host", &shelf, false);
    assert_int_equal(status_at(node, "bad", 0).remaining_ms, FIRST_MS);
    assert_string_equal(call(restart(node, FIRST_MS), "bad"), "1");
}

TEST_WITH(a_bare_store_is_listed_and_lifted, begin, end_with_store)
{
    open_store(false);
    mesh_node *node = start("a@host", &shelf, false);
    blame(node, "bad", 0);
    blame(node, "worse", 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_quarantine_lift(&shelf, "c", "Counter", mesh_str("bad")), MESH_OK);
    assert_int_equal(mesh_store_quarantine_lift(&shelf, "c", "Counter", mesh_str("bad")), MESH_ENOPROCESS);
    assert_int_equal(mesh_store_quarantine_lift(NULL, "c", "Counter", mesh_str("bad")), MESH_EINVAL);
    assert_int_equal(stored_count(), 1);
    fake_set(&fake, &fake.load_fails, 1);
    assert_int_equal(mesh_store_quarantine_lift(&shelf, "c", "Counter", mesh_str("worse")), MESH_ESYSTEM);
    node = start("a@host", &shelf, false);
    assert_string_equal(call(node, "bad"), "1");
    expect_refused(node, "worse");
    assert_int_equal(mesh_quarantine_lift(node, "c", "Counter", mesh_str("worse")), MESH_OK);
    assert_int_equal(stored_count(), 0);
}

TEST_WITH(a_retired_capability_leaves_no_holder_row, begin, end_with_store)
{
    char name[8];
    const char *const names[] = {name};
    open_store(true);
    mesh_node *node = start("a@host", &shelf, false);
    for (int i = 0; i < 3 * CAPABILITIES_REMOVED_KEPT; i++) {
        snprintf(name, sizeof name, "c%d", i);
        assert_int_equal(mesh_register_capability(node, name, NULL), MESH_OK);
        mesh_test_settle();
        assert_int_equal(mesh_unregister_capabilities(node, names, 1), MESH_OK);
    }
    mesh_test_settle();
    assert_int_equal(stored_rows(), 1 + CAPABILITIES_REMOVED_KEPT);
    assert_int_equal(mesh_register_capability(node, "c0", NULL), MESH_OK);
    mesh_test_settle();
    assert_int_equal(stored_rows(), 2 + CAPABILITIES_REMOVED_KEPT);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(stored_rows(), 0);
}

static int timer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    const int rc = mesh_remind(self, "r", mesh_now_ms() + 1000, 0, message);
    return rc == MESH_OK ? mesh_reply(from, message) : rc;
}

TEST_WITH(a_reminder_waits_and_a_lift_delivers_it_at_once, begin, end_with_store)
{
    mesh_module timer = counter;
    struct class *class;
    timer.name = "Timer";
    timer.handle_call = timer_call;
    timer.handle_info = counter_cast;
    timer.durable = true;
    open_store(false);
    mesh_node *node = start("a@host", &shelf, false);
    assert_int_equal(mesh_register_module(node, &timer), MESH_OK);
    assert_string_equal(mesh_test_call(node, "c", "Timer", "bad", "1"), "1");
    assert_int_equal(mesh_passivate(node, "c", 0, NULL), MESH_OK);
    assert_int_equal(runtime_class_here(&node->runtime, "Timer", "c", &class), MESH_OK);
    quarantine_blame(&node->runtime, class, mesh_str("bad"), 0, "SIGSEGV", 0);
    entries = 0;
    mesh_test_advance(12345);
    assert_string_equal(mesh_test_call(node, "c", "Timer", "bad", "1"), "MESH_EBACKOFF");
    assert_int_equal(entries, 0);
    assert_int_equal(mesh_quarantine_lift(node, "c", "Timer", mesh_str("bad")), MESH_OK);
    mesh_test_advance(100);
    assert_int_equal(entries, 2); /* The two entries are restore and handle_info. */
}

TEST_WITH(nodes_that_report_at_once_lose_no_record, begin, end_with_store)
{
    open_store(true);
    mesh_node *a = start("a@host", &shelf, false), *b = start("b@host", &shelf, false);
    quarantine_blame(&a->runtime, class_at(a), mesh_str("one"), 0, "SIGSEGV", 0);
    quarantine_blame(&b->runtime, class_at(b), mesh_str("two"), 0, "SIGSEGV", 0);
    mesh_test_settle();
    assert_int_equal(stored_count(), 2);
}

TEST_WITH(a_database_tells_the_first_node_of_an_unclean_end, begin, end_with_store)
{
    open_store(true);
    mesh_node *a = start("a@host", &shelf, true), *b = join("b@host", &shelf);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    a = join("a@host", &shelf);
    assert_false(is_unclean(a) || is_unclean(b));
    assert_int_equal(stored_rows(), 2);

    mesh_test_crash(a); /* The node b takes over, so a later node finds only the time of this unclean end. */
    mesh_test_advance(HOUR_MS);
    assert_int_equal(mesh_node_stop(b), MESH_OK);
    assert_int_equal(stored_rows(), 1);
    a = join("a@host", &shelf);
    assert_in_range(since_unclean_ms(a), HOUR_MS, 2 * HOUR_MS);

    mesh_test_crash(a);
    b = start("other@host", &shelf, true);
    assert_string_equal(call(b, "first"), "1");
    assert_in_range(unclean_at_start, 0, SETTLE_MS);
    mesh_test_crash(b);
    a = start("a@host", &shelf, false);
    assert_int_equal(since_unclean_ms(a), 0);
    mesh_test_settle();
    assert_int_equal(since_unclean_ms(restart(a, 1000)), 1000);
}

TEST_WITH(a_joining_node_learns_of_an_unclean_end, begin, end_with_store)
{
    open_store(true);
    mesh_node *a = join("a@host", &shelf);
    mesh_test_crash(join("b@host", &shelf));
    mesh_test_advance(SETTLE_MS);
    mesh_node *c = start("c@host", &shelf, true);
    assert_true(is_unclean(c));
    assert_int_equal(since_unclean_ms(c), since_unclean_ms(a));
}

TEST_WITH(a_peer_that_vanishes_before_its_hello_is_unclean, begin, end_with_store)
{
    open_store(true);
    mesh_node *a = join("a@host", &shelf), *b;
    b = new_node((mesh_node_options){.name = "b@host", .log = count_line, .store = &shelf});
    assert_true(wires_join(world_wires(world_here(__func__)), b));
    mesh_test_delay(a, b, 100);
    mesh_test_advance(10);
    mesh_test_crash(a);
    serve_module(b, &counter, "c");
    assert_string_equal(call(b, "first"), "1");
    assert_in_range(unclean_at_start, 0, SETTLE_MS);
}

/* Such a peer may still run a busy process of a shard that it has granted. */
TEST_WITH(a_vanished_peer_without_shards_is_unclean, begin, end_with_store)
{
    open_store(true);
    mesh_node *a = join("a@host", &shelf);
    mesh_node *b = start("b@host", &shelf, true);
    mesh_test_advance(10); /* This is too short for any shard to move to b. */
    mesh_test_crash(b);
    mesh_test_advance(SETTLE_MS);
    assert_in_range(since_unclean_ms(a), 0, SETTLE_MS);
    mesh_node *later = start("later@host", &shelf, true);
    assert_int_equal(since_unclean_ms(later), since_unclean_ms(a));
}

TEST_WITH(an_unclean_end_in_the_future_counts_only_once, begin, end_with_store)
{
    open_store(true);
    world_set_skew(world_here("test"), NULL, HOUR_MS);
    mesh_test_crash(join("a@host", &shelf));
    assert_int_equal(mesh_node_stop(join("a@host", &shelf)), MESH_OK);
    world_set_skew(world_here("test"), NULL, 0);
    mesh_node *node = start("a@host", &shelf, false);
    assert_int_equal(since_unclean_ms(node), 0);
    assert_int_equal(since_unclean_ms(restart(node, 1000)), 1000);
}

/* Starts and stops a node on a store, and returns whether it found an unclean end. */
static bool visit(const mesh_store *store)
{
    mesh_node *node = start("a@host", store, false);
    const bool unclean = is_unclean(node);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    return unclean;
}

TEST_WITH(a_file_store_tells_whether_it_was_closed, folder_make, folder_remove)
{
    mesh_store *store;
    assert_int_equal(mesh_store_open(folder_path("a"), &store, NULL), MESH_OK);
    assert_false(visit(store));
    folder_copy(folder_path("a"), folder_path("killed"));
    folder_copy(folder_path("a-wal"), folder_path("killed-wal"));
    folder_copy(folder_path("a.journal"), folder_path("killed.journal"));
    folder_copy(folder_path("a.journal-wal"), folder_path("killed.journal-wal"));
    assert_int_equal(mesh_store_close(store), MESH_OK);
    for (int opened = 0; opened < 2; opened++) {
        assert_int_equal(mesh_store_open(folder_path("killed"), &store, NULL), MESH_OK);
        if (opened > 0) /* The first node has saved the unclean end that it found. */
            assert_false(store_was_left_open(store_of(store)));
        assert_true(visit(store));
        assert_false(store_was_left_open(store_of(store)));
        assert_int_equal(mesh_store_close(store), MESH_OK);
    }
}

/* This test uses real threads, because the test kit neither polls nor retries. */
TEST_WITH(running_nodes_retry_the_store_and_notice_a_lift_in_it, NULL, NULL)
{
    open_store(true);
    mesh_node *node = start("a@host", &shelf, false);
    fake_set(&fake, &fake.fail, 2);
    blame(node, "bad", 0);
    blame(node, "bad", 0);
    blame(node, "bad", 0);
    assert_int_equal(mesh_store_quarantine_lift(&shelf, "c", "Counter", mesh_str("bad")), MESH_OK);
    const uint64_t until_ns = clock_now_ns() + UINT64_C(60000000000);
    while (status_at(node, "bad", 0).remaining_ms > 0 && clock_now_ns() < until_ns)
        wait_ns(10000000);
    assert_int_equal(status_at(node, "bad", 0).remaining_ms, 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    store_close(store_of(&shelf), 0);
    fake_fini(&fake);
}
