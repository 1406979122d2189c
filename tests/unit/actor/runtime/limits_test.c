/* Tests of the limits on what one process or caller can accumulate: each refuses, is counted, and makes room again. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/call/call.h"
#include "actor/runtime/call/deadlock.h"
#include "actor/runtime/call/queue.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/pages.h"
#include "net/groups/groups_state.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"

enum { MAX = 300, MAILBOX = 20 };

static mesh_node *node;
static void (*act)(mesh_process *self);
static mesh_pid other;
static int cycles;

static int performer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    act(self);
    return mesh_reply(from, message);
}

static void perform(const char *id, void (*fn)(mesh_process *self))
{
    act = fn;
    assert_string_equal(mesh_test_call(node, "test", "Performer", id, "1"), "1");
}

static void become_other(mesh_process *self)
{
    mesh_self(self, &other);
    mesh_trap_exits(self, true);
}

static int set_up(void **state)
{
    (void)state;
    static const mesh_module module = {
        .size = sizeof module, .name = "Performer", .max_mailbox = MAILBOX, .handle_call = performer_call};
    mesh_test_begin(0);
    node = new_node((mesh_node_options){.log = logged_sink});
    node->runtime.max_relations = MAX;
    serve_module(node, &module, "test");
    perform("other", become_other);
    return 0;
}

FIXTURE(set_up, end_test_kit)

/* Returns "name_N" for the number N. The text is valid until the next call. */
static const char *name_of(int number)
{
    static char name[16];
    snprintf(name, sizeof name, "name_%d", number);
    return name;
}

/* Returns the number as a term, which is valid until the next call. */
static mesh_term term_of(int number)
{
    static uint8_t integer[5] = {98};
    integer[3] = (uint8_t)(number >> 8);
    integer[4] = (uint8_t)number;
    return (mesh_term){.data = integer, .len = sizeof integer};
}

static void monitor_too_often(mesh_process *self)
{
    static mesh_ref refs[MAX + 3];
    int count = 0;
    while (count < MAX + 3 && mesh_monitor(self, &other, &refs[count]) == MESH_OK)
        count++;
    assert_int_equal(count, MAX + 2);
    while (count > 0)
        assert_int_equal(mesh_demonitor(self, &refs[--count]), MESH_OK);
    assert_true(self->actor->relations->watching.capacity < MAX / 4);
    assert_int_equal(mesh_monitor(self, &other, &refs[0]), MESH_OK);
}

TEST(monitors_are_limited)
{
    perform("a", monitor_too_often);
    assert_int_equal(times_reached(node, "monitors"), 1);
    record_recovery("monitors");
}

static void subscribe_too_often(mesh_process *self)
{
    for (int i = 0; i <= MAX; i++) {
        assert_int_equal(mesh_subscribe(self, mesh_str(name_of(i))), i < MAX ? MESH_OK : MESH_ELIMIT);
        assert_int_equal(mesh_group_join(self, NULL, term_of(i)), i < MAX ? MESH_OK : MESH_ELIMIT);
    }
    assert_int_equal(mesh_subscribe(self, mesh_str(name_of(0))), MESH_OK);
    assert_int_equal(mesh_group_join(self, NULL, term_of(0)), MESH_OK);
    assert_int_equal(mesh_unsubscribe(self, mesh_str(name_of(0))), MESH_OK);
    assert_int_equal(mesh_group_leave(self, NULL, term_of(0)), MESH_OK);
    assert_int_equal(mesh_subscribe(self, mesh_str(name_of(MAX))), MESH_OK);
    assert_int_equal(mesh_group_join(self, NULL, term_of(MAX)), MESH_OK);
}

TEST(subscriptions_and_groups_are_limited_for_each_process)
{
    perform("a", subscribe_too_often);
    perform("b", subscribe_too_often);
    assert_int_equal(times_reached(node, "subscriptions"), 4);
    record_recovery("subscriptions");
}

static void join_too_many_scopes(mesh_process *self)
{
    for (int i = 0; i <= GROUPS_SCOPES_MAX; i++)
        assert_int_equal(mesh_group_join(self, name_of(i), term_of(0)), i < GROUPS_SCOPES_MAX ? MESH_OK : MESH_ELIMIT);
}

static void leave_one_scope(mesh_process *self)
{
    assert_int_equal(mesh_group_leave(self, name_of(7), term_of(0)), MESH_OK);
}

static size_t members_in(const char *scope)
{
    size_t count;
    assert_int_equal(mesh_group_members(node, scope, term_of(0), NULL, 0, &count), MESH_OK);
    return count;
}

TEST(only_scopes_with_local_members_use_up_the_limit)
{
    perform("a", join_too_many_scopes);
    assert_int_equal(times_reached(node, "scopes"), 1);
    perform("a", leave_one_scope);
    for (int i = 1; i <= 10; i++)
        assert_int_equal(members_in(name_of(GROUPS_SCOPES_MAX + i)), 0);
    assert_int_equal(node->groups->scope_count, GROUPS_SCOPES_MAX);
    assert_int_equal(times_reached(node, "scopes"), 11);
    assert_int_equal(members_in(name_of(0)), 1);
}

TEST(the_scope_of_topics_is_beyond_the_limit)
{
    perform("a", join_too_many_scopes);
    assert_int_equal(members_in("Elixir.Phoenix.PubSub"), 0);
}

static void flood_with_signals(mesh_process *self)
{
    mesh_ref ref;
    for (int i = 0; i < 2 * MAILBOX; i++)
        assert_int_equal(mesh_exit(node, &other, term_of(i)), MESH_OK);
    node->runtime.backlog.bytes += BACKLOG_MAX_BYTES;
    assert_int_equal(mesh_exit(node, &other, term_of(0)), MESH_EBUSY);
    assert_int_equal(mesh_monitor(self, &other, &ref), MESH_EBUSY);
    assert_int_equal(mesh_link(self, &other), MESH_EBUSY);
    assert_int_equal(mesh_exit(node, &other, (mesh_term){.data = (const uint8_t *)"w\4kill", .len = 6}), MESH_OK);
    node->runtime.backlog.bytes -= BACKLOG_MAX_BYTES;
}

TEST(a_full_node_refuses_signals_to_a_full_mailbox_except_a_kill)
{
    perform("a", flood_with_signals);
    assert_int_equal(times_reached(node, "queued_bytes"), 3);
}

static void subscribe(mesh_process *self)
{
    assert_int_equal(mesh_subscribe(self, mesh_str("news")), MESH_OK);
}

static void unsubscribe(mesh_process *self)
{
    assert_int_equal(mesh_unsubscribe(self, mesh_str("news")), MESH_OK);
}

/* Overflows the queue of publications. Unsubscribes afterwards, because delivering them all would take long. */
static void receive_too_many_publications(mesh_process *self)
{
    subscribe(self);
    for (int i = 0; i < TOPICS_QUEUE_MAX + 2; i++)
        topics_deliver(node->groups->topics, NULL, NULL, mesh_str("news"), term_of(i));
    unsubscribe(self);
    for (uint64_t number = 1; number <= TOPICS_INLINE_MAX; number++)
        topics_remove_all(node->groups->topics, number << 32);
}

TEST(publications_from_other_nodes_have_a_bounded_queue)
{
    for (uint64_t number = 1; number <= TOPICS_INLINE_MAX; number++) /* subscribes pids that have no process */
        assert_int_equal(topics_add(node->groups->topics, mesh_str("news"), number << 32), MESH_OK);
    perform("a", receive_too_many_publications);
    assert_int_equal(times_reached(node, "publish_queue"), 2);
    assert_int_equal(stats_of(node).dropped, 2);
    assert_logged("WARN published message dropped: queue is full subscribers=%d", TOPICS_INLINE_MAX + 1);
    mesh_test_settle();
    perform("a", subscribe);
    for (uint64_t number = 1; number <= TOPICS_INLINE_MAX; number++)
        assert_int_equal(topics_add(node->groups->topics, mesh_str("news"), number << 32), MESH_OK);
    topics_deliver(node->groups->topics, NULL, NULL, mesh_str("news"), term_of(0));
    while (mesh_test_mailbox(node, "test", "Performer", "a", NULL, 0) == 0)
        assert_true(mesh_test_step());
    record_recovery("publish_queue");
}

static void never_called(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
    fail();
}

TEST(asynchronous_calls_are_limited)
{
    const mesh_request request = {.capability = "test", .module = "Performer", .id = mesh_str("a")};
    node->runtime.async += CALL_ASYNC_MAX;
    assert_int_equal(mesh_call_async(node, &request, never_called, NULL), MESH_EBUSY);
    node->runtime.async -= CALL_ASYNC_MAX;
    assert_int_equal(times_reached(node, "async_calls"), 1);
}

TEST(uncollected_completions_are_limited)
{
    const mesh_request request = {.capability = "test", .module = "Performer", .id = mesh_str("other")};
    mesh_queue *queue;
    mesh_completion completion;
    queue_waiting_max = 1;
    assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
    for (uint64_t round = 1; round <= 2; round++) {
        assert_int_equal(mesh_call_queued(node, &request, queue, NULL), MESH_OK);
        mesh_test_advance(1);
        assert_int_equal(mesh_call_queued(node, &request, queue, NULL), MESH_EBUSY);
        assert_int_equal(times_reached(node, "async_calls"), round);
        assert_true(mesh_queue_take(queue, &completion));
        mesh_result_release(&completion.result);
    }
    record_recovery("async_calls");
    mesh_queue_destroy(queue);
    queue_waiting_max = CALL_ASYNC_MAX;
}

static void stop(mesh_process *self)
{
    assert_int_equal(mesh_stop(self, (mesh_term){0}), MESH_OK);
}

TEST(the_names_of_ended_processes_are_purged_long_before_the_limit)
{
    for (int i = 0; i < 4000; i++) {
        if (i % 100 == 0) {
            perform("other", stop);
            perform("other", become_other);
        }
        assert_int_equal(mesh_register_name(node, name_of(i), &other), MESH_OK);
    }
    assert_true(node->runtime.registered.table.count < 1000);
}

TEST(registered_names_are_limited)
{
    for (int i = 0; i <= REGISTERED_MAX; i++)
        assert_int_equal(mesh_register_name(node, name_of(i), &other), i < REGISTERED_MAX ? MESH_OK : MESH_ELIMIT);
    assert_int_equal(times_reached(node, "registered_names"), 1);
    assert_int_equal(mesh_unregister_name(node, name_of(0)), MESH_OK);
    assert_int_equal(mesh_register_name(node, name_of(REGISTERED_MAX), &other), MESH_OK);
    record_recovery("registered_names");
}

static void wait_until_a_probe_is_due(mesh_process *self)
{
    const mesh_request request = {
        .capability = "test", .module = "Silent", .id = mesh_str("a"), .timeout_ms = 2 * DEADLOCK_PROBE_MS};
    mesh_result result;
    assert_int_equal(mesh_call(mesh_process_node(self), &request, &result), MESH_ETIMEOUT);
    mesh_result_release(&result);
}

/* Calls the process whose id is in the message. That process calls back at the same time, which makes a cycle. */
static int ring_cast(mesh_process *self, void *state, mesh_term message)
{
    mesh_request request = {.capability = "test", .module = "Silent", .id = mesh_str("a"), .timeout_ms = 1};
    mesh_result result;
    (void)self, (void)state;
    /* During this wait, the other process's handler begins. */
    assert_int_equal(mesh_call(node, &request, &result), MESH_ETIMEOUT);
    request.timeout_ms = MESH_NEVER;
    assert_int_equal(mesh_match(message, "~b", &request.id), MESH_OK);
    request.module = "Ring";
    cycles += mesh_call(node, &request, &result) == MESH_ECYCLE;
    mesh_result_release(&result);
    return MESH_OK;
}

TEST(deadlock_probes_are_limited)
{
    static const mesh_module silent = {.size = sizeof silent, .name = "Silent", .handle_call = never_reply};
    assert_int_equal(mesh_register_module(node, &silent), MESH_OK);
    perform("a", wait_until_a_probe_is_due);
    assert_int_equal(times_reached(node, "deadlock_probes"), 0);
    node->runtime.probes += DEADLOCK_PROBES_MAX;
    perform("a", wait_until_a_probe_is_due);
    static const mesh_module ring = {.size = sizeof ring, .name = "Ring", .handle_cast = ring_cast};
    assert_int_equal(mesh_register_module(node, &ring), MESH_OK);
    for (int i = 0; i < 2; i++) {
        const mesh_request request = {.capability = "test", .module = "Ring", .id = mesh_str(i == 0 ? "a" : "b")};
        assert_int_equal(mesh_castf(node, &request, "~s", i == 0 ? "b" : "a"), MESH_OK);
    }
    mesh_test_advance(10000);
    assert_int_equal(cycles, 0);
    node->runtime.probes -= DEADLOCK_PROBES_MAX;
    assert_true(times_reached(node, "deadlock_probes") > 0);
    mesh_test_advance(10000);
    assert_int_equal(cycles, 1);
    record_recovery("deadlock_probes");
}

/* ---- Capabilities ---- */

enum { MODULES = 64, FULL_CAPABILITIES = CLASSES_MAX / MODULES };

static int fragile_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    return mesh_match(message, "1") == MESH_OK ? MESH_EINVAL : mesh_reply(from, message);
}

/* Registers the module "FragileN" and calls it in the capability. If `crash` is set, the handler fails. */
static int call_module(const char *capability, int module, bool crash)
{
    char name[16];
    snprintf(name, sizeof name, "Fragile%d", module);
    const mesh_module fragile = {.size = sizeof fragile, .name = name, .handle_call = fragile_call};
    const mesh_request request = {
        .capability = capability, .module = name, .id = mesh_str("a"), .payload = term_of(crash)};
    mesh_result result;
    assert_int_equal(mesh_register_module(node, &fragile), MESH_OK);
    const int rc = mesh_call(node, &request, &result);
    mesh_result_release(&result);
    return rc;
}

static int register_small(const char *name)
{
    return mesh_register_capability(node, name,
                                    &(mesh_capability_options){sizeof(mesh_capability_options), .shards = 2});
}

static void unregister(const char *name)
{
    assert_int_equal(mesh_unregister_capabilities(node, &name, 1), MESH_OK);
}

/* Registers and removes enough other capabilities that those which were removed earlier are retired. */
static void remove_others(void)
{
    static int removed = 1000;
    for (int i = 0; i < CAPABILITIES_REMOVED_KEPT; i++) {
        assert_int_equal(register_small(name_of(++removed)), MESH_OK);
        unregister(name_of(removed));
    }
}

static uint64_t calls_of(const char *capability)
{
    mesh_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_stats_read(node, capability, NULL, &stats), MESH_OK);
    return stats.calls;
}

TEST(removed_capabilities_make_room_for_classes)
{
    unregister("test");
    for (int i = 0; i < FULL_CAPABILITIES; i++) {
        assert_int_equal(register_small(name_of(i)), MESH_OK);
        for (int module = 0; module < MODULES; module++)
            assert_int_equal(call_module(name_of(i), module, false), MESH_OK);
    }
    assert_int_equal(register_small("more"), MESH_OK);
    assert_int_equal(call_module("more", 0, false), MESH_ELIMIT);
    assert_int_equal(times_reached(node, "classes"), 1);
    unregister(name_of(0));
    assert_int_equal(call_module("more", 0, false), MESH_OK);
    assert_int_equal(calls_of("more"), 1);
    assert_int_equal(calls_of(NULL), 1 + CLASSES_MAX + 1);

    assert_int_equal(register_small(name_of(0)), MESH_ELIMIT); /* the capability needs room for all its classes again */
    assert_int_equal(times_reached(node, "classes"), 2);
    unregister("more");
    assert_int_equal(register_small(name_of(0)), MESH_OK);
    assert_int_equal(call_module(name_of(0), 0, false), MESH_OK);
    record_recovery("classes");
}

TEST(a_retired_capability_passes_on_its_memory)
{
    struct capability *cap = runtime_capability(&node->runtime, "test");
    const struct local_shard *middle = shard_at(cap, cap->shards / 2);
    unsigned char resident = 0;
    unregister("test");
    assert_int_equal(calls_of("test"), 1);
    remove_others();
    assert_int_equal(mincore((char *)middle - (uintptr_t)middle % pages_bytes(), 1, &resident), 0);
    assert_int_equal(resident & 1, 0);
    assert_int_equal(mesh_register_capability(node, "next", NULL), MESH_OK);
    assert_ptr_equal(shard_at(runtime_capability(&node->runtime, "next"), cap->shards / 2), middle);
    assert_int_equal(call_module("next", 0, false), MESH_OK);
    assert_int_equal(call_module("test", 0, false), MESH_ENOCAPABILITY);
    assert_int_equal(register_small("test"), MESH_EEXISTS);
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    perform("other", become_other);
}

TEST(a_reused_class_inherits_no_back_off)
{
    assert_int_equal(register_small("first"), MESH_OK);
    for (int i = 0; i <= BACKOFF_FREE; i++)
        assert_int_equal(call_module("first", 0, true), MESH_ECRASHED);
    assert_int_equal(call_module("first", 0, false), MESH_EBACKOFF);
    unregister("first");
    remove_others();
    assert_int_equal(register_small("second"), MESH_OK);
    assert_int_equal(call_module("second", 0, false), MESH_OK);
    assert_int_equal(node->runtime.class_count, 2);
}

TEST(capability_names_are_limited)
{
    const uint32_t others = (1 << 20) - (uint32_t)node->runtime.capabilities_by_name.count - CAPABILITIES_REMOVED_KEPT;
    unregister("test");
    remove_others();
    node->runtime.capabilities_by_name.count += others;
    assert_int_equal(register_small("new"), MESH_ELIMIT);
    assert_int_equal(times_reached(node, "capability_names"), 1);
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    perform("other", become_other); /* names are never freed, so only a known name can still be registered */
    record_recovery("capability_names");
    node->runtime.capabilities_by_name.count -= others;
}
