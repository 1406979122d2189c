/* Tests that a leaving node finishes the work that it has accepted, or reports it. Every handler returns the errors of
 * its API calls. Each of the rooms starts with a sum of 1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <mesh_test.h>

#include "actor/runtime/scheduler/task.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/admin/jobs.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/testkit/wires.h"
#include "node/testkit/world.h"
#include "support/logged.h"

enum { DRAIN_MS = 5000, QUICK_MS = 500, ROOMS = 40, STEP_MS = 10, LEDGER = ROOMS };

enum traits { ALONE = 0, MEMBER = 1, DURABLE = 2, IN_MEMORY = 4 };

static struct run {
    unsigned traits;
    mesh_store *store;
    mesh_node *node;
    int64_t steps; /* that rooms have begun */
    int64_t ticks;
    mesh_timer timer; /* of the latest tick */
} run;

/* ---- The module ---- */

static mesh_request request_to(const int64_t *room)
{
    return (mesh_request){.capability = "rooms", .module = "Room", .id = {room, sizeof *room}};
}

static int call_room(mesh_node *node, int64_t room, int64_t add, int64_t *sum, mesh_pid *pid)
{
    const mesh_request r = request_to(&room);
    mesh_result result;
    int rc = mesh_callf(node, &r, &result, "~i", add);
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "~i", sum);
    if (pid != NULL)
        *pid = result.pid;
    mesh_result_release(&result);
    return rc;
}

static int cast_room(mesh_node *node, int64_t room, const char *action, int64_t n)
{
    const mesh_request r = request_to(&room);
    return mesh_castf(node, &r, "{~a, ~i}", action, n);
}

static int64_t next_room(mesh_process *self)
{
    int64_t room;
    memcpy(&room, mesh_id(self).data, sizeof room);
    return (room + 1) % ROOMS;
}

/* Adds 1 here and at the ledger, and has the next room do the other steps. */
static int room_step(mesh_process *self, int64_t *sum, int64_t steps)
{
    mesh_node *node = mesh_process_node(self);
    run.steps++;
    ++*sum;
    int rc = task_sleep(STEP_MS);
    if (rc == MESH_OK)
        rc = call_room(node, LEDGER, 1, &(int64_t){0}, NULL);
    return rc == MESH_OK && steps > 1 ? cast_room(node, next_room(self), "step", steps - 1) : rc;
}

static void block(void *ms)
{
    const uint64_t until_ns = clock_now_ns() + *(const uint64_t *)ms * NS_PER_MS;
    for (uint64_t now_ns; (now_ns = clock_now_ns()) < until_ns;)
        wait_ns(until_ns - now_ns);
}

static int room_cast(mesh_process *self, void *sum, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid pid;
    int64_t n;
    mesh_self(self, &pid);
    if (mesh_match(message, "{:step, ~i}", &n) == MESH_OK)
        return room_step(self, sum, n);
    if (mesh_match(message, "{:block, ~i}", &n) == MESH_OK) {
        run.steps++;
        ++*(int64_t *)sum;
        assert_int_equal(mesh_blocking(node, block, &(uint64_t){QUICK_MS}), MESH_OK);
        return cast_room(node, n, "block", n);
    }
    if (mesh_match(message, "{:hang, ~i}", &n) == MESH_OK)
        return mesh_blocking(node, block, &(uint64_t){(uint64_t)n});
    if (mesh_match(message, "{:every, ~i}", &n) == MESH_OK)
        return mesh_send_everyf(node, (uint32_t)n, &pid, NULL, "{:step, 1}");
    if (mesh_match(message, "{:cancel, ~i}", &n) == MESH_OK) {
        assert_int_equal(task_sleep((uint32_t)n), MESH_OK);
        return mesh_cancel_timer(node, run.timer);
    }
    if (mesh_match(message, "{:ask, ~i}", &n) == MESH_OK) {
        const mesh_request r = request_to(&n);
        assert_int_equal(task_sleep(STEP_MS), MESH_OK);
        return mesh_callf(node, &r, &(mesh_result){0}, ":refused");
    }
    if (mesh_match(message, "{:fetch, _}") == MESH_OK)
        return mesh_fetch(self, "page", &(mesh_fetch_request){sizeof(mesh_fetch_request), .url = "https://a.test/"},
                          NULL);
    if (mesh_match(message, "{:fetched, _, _, _}") == MESH_OK)
        return room_step(self, sum, 2);
    if (mesh_match(message, "{:link, ~i}", &n) == MESH_OK) {
        assert_int_equal(call_room(node, n, 0, &n, &pid), MESH_OK);
        return mesh_link(self, &pid);
    }
    assert_int_equal(mesh_match(message, "{:tick, ~i}", &n), MESH_OK);
    run.ticks++;
    assert_int_equal(task_sleep(STEP_MS), MESH_OK);
    return mesh_send_afterf(node, (uint32_t)n, &pid, &run.timer, "~t", message);
}

static int room_call(mesh_process *self, void *sum, mesh_from from, mesh_term message)
{
    int64_t n;
    (void)self;
    if (mesh_match(message, ":refused") == MESH_OK) /* as after a call to a shard that no node holds */
        return MESH_ENOCAPABILITY;
    assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    return mesh_replyf(from, "~i", *(int64_t *)sum += n);
}

struct room {
    int64_t sum;
};

/* ---- Helpers ---- */

static void serve(mesh_node *node)
{
    const mesh_capability_options options = {.size = sizeof options, .shards = 16};
    assert_int_equal(mesh_register_capability(node, "rooms", &options), MESH_OK);
    mesh_test_advance(DRAIN_MS);
}

static void register_room(mesh_node *node)
{
    static const mesh_field fields[] = {MESH_FIELD(struct room, sum), {0}};
    const mesh_module module = {.size = sizeof module,
                                .name = "Room",
                                .fields = fields,
                                .durable = (run.traits & DURABLE) != 0,
                                .handle_call = room_call,
                                .handle_cast = room_cast,
                                .handle_info = room_cast};
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
}

static mesh_node *start_caller(const char *name)
{
    const mesh_node_options options = {.size = sizeof options, .name = name, .store = run.store, .log = logged_sink};
    mesh_node *node;
    assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
    register_room(node);
    if (run.traits & MEMBER)
        mesh_test_join(node);
    return node;
}

static mesh_node *start(const char *name)
{
    mesh_node *node = start_caller(name);
    serve(node);
    return node;
}

static void cast_all(mesh_node *node, const char *action, int64_t n)
{
    for (int room = 0; room < ROOMS; room++)
        assert_int_equal(cast_room(node, room, action, n), MESH_OK);
}

static int64_t add_to_all(mesh_node *node, int64_t add)
{
    int64_t total = 0, sum = 0;
    for (int room = 0; room < ROOMS; room++, total += sum)
        assert_int_equal(call_room(node, room, add, &sum, NULL), MESH_OK);
    return total;
}

/* Returns the losses that the stop reports. */
static uint64_t stop_within(mesh_node *node, uint32_t ms)
{
    const uint64_t began_ms = mesh_test_now_ms();
    uint64_t lost;
    assert_int_equal(mesh_node_finish_stop(node, &lost), MESH_OK);
    assert_in_range(mesh_test_now_ms() - began_ms, 0, ms);
    return lost;
}

static void assert_no_state_is_lost(mesh_node *node)
{
    assert_int_equal(logged_count("*process crashed*"), 0);
    assert_int_equal(add_to_all(node, 0), ROOMS + run.steps);
}

static void assert_all_steps_are_whole(mesh_node *node)
{
    int64_t sum = 0;
    assert_no_state_is_lost(node);
    assert_int_equal(call_room(node, LEDGER, 0, &sum, NULL), MESH_OK);
    assert_int_equal(sum, run.steps);
}

/* Returns what `mesh drain` gets. */
static const char *drain_by_command(mesh_term args)
{
    static char text[512];
    mesh_buf value;
    mesh_buf_init(&value);
    assert_int_equal(admin_drain(&(struct functions){.node = run.node}, args, &value), SPAWN_RETURN);
    mesh_inspect_text(mesh_buf_term(&value), text, sizeof text);
    mesh_buf_fini(&value);
    return text;
}

static int set_up(void **state)
{
    mesh_test_begin(1);
    run = (struct run){.traits = *(const unsigned *)*state};
    run.store = run.traits & IN_MEMORY ? NULL : mesh_test_store();
    run.node = start("a@test");
    assert_int_equal(add_to_all(run.node, 1), ROOMS);
    logged_clear();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_end();
    return 0;
}

/* ---- The last node ---- */

static void accepted_casts_finish_with_their_consequences(void **state)
{
    (void)state;
    cast_all(run.node, "step", 5);
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_int_equal(run.steps, 5 * ROOMS);
    assert_all_steps_are_whole(start("b@test"));
}

static void a_backlog_may_outlast_the_deadline(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * DRAIN_MS / STEP_MS; i++)
        assert_int_equal(cast_room(run.node, 0, "step", 1), MESH_OK);
    assert_int_equal(stop_within(run.node, 2 * DRAIN_MS + QUICK_MS), 0);
    assert_int_equal(run.steps, 2 * DRAIN_MS / STEP_MS);
    assert_all_steps_are_whole(start("b@test"));
}

/* Each cast queues another, until the stop refuses that. */
static void a_backlog_may_begin_to_shrink_at_the_deadline(void **state)
{
    (void)state;
    for (int i = 0; i < 4 * DRAIN_MS / QUICK_MS; i++)
        assert_int_equal(cast_room(run.node, 0, "block", 0), MESH_OK);
    assert_int_equal(stop_within(run.node, 6 * DRAIN_MS), 0);
    assert_no_state_is_lost(start("b@test"));
}

static void a_delayed_timer_can_be_cancelled(void **state)
{
    (void)state;
    assert_int_equal(cast_room(run.node, 0, "tick", STEP_MS), MESH_OK);
    assert_int_equal(cast_room(run.node, 0, "cancel", QUICK_MS / 4), MESH_OK);
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_no_state_is_lost(start("b@test"));
}

static void a_cast_by_pid_is_refused_or_reported(void **state)
{
    mesh_pid pid;
    (void)state;
    assert_int_equal(call_room(run.node, 0, 0, &(int64_t){0}, &pid), MESH_OK);
    const mesh_server room = mesh_server_pid(&pid);
    assert_int_equal(cast_room(run.node, 0, "tick", INT32_MAX), MESH_OK);
    assert_int_equal(cast_room(run.node, 0, "cancel", DRAIN_MS + QUICK_MS), MESH_OK);
    assert_int_equal(mesh_drain(run.node, STEP_MS), MESH_ETIMEOUT);
    assert_int_equal(mesh_gen_cast(run.node, &room, mesh_constant("{:step, 1}")), MESH_ESTOPPING);
    (void)start("b@test");
    assert_int_equal(mesh_gen_cast(run.node, &room, mesh_constant("{:step, 1}")), MESH_OK); /* behind its release */
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), MESH_ENOTSAVED);
}

static void timers_do_not_delay_a_stop(void **state)
{
    (void)state;
    cast_all(run.node, "every", 1);
    cast_all(run.node, "tick", 1);
    mesh_test_advance(5 * (uint64_t)STEP_MS);
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_true(run.steps >= ROOMS);
    assert_all_steps_are_whole(start("b@test"));
}

static int keep_casting(mesh_node *node, void *accepted)
{
    while (cast_room(node, 0, "step", 1) == MESH_OK) {
        ++*(int64_t *)accepted;
        assert_int_equal(task_sleep(STEP_MS / 2), MESH_OK);
    }
    return MESH_OK;
}

static void assert_a_stop_ends_the_casts_of(mesh_node *sender)
{
    int64_t accepted = 0;
    assert_int_equal(mesh_spawn(sender, keep_casting, &accepted, NULL), MESH_OK);
    mesh_test_advance(5 * (uint64_t)STEP_MS);
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_true(accepted > 0);
    assert_int_equal(run.steps, accepted);
    assert_all_steps_are_whole(start("b@test"));
}

static void interrupted_fetches_finish_with_their_consequences(void **state)
{
    (void)state;
    cast_all(run.node, "fetch", 0);
    assert_non_null(mesh_test_next_fetch());
    assert_int_equal(stop_within(run.node, DRAIN_MS / 2), 0);
    assert_int_equal(run.steps, 2 * ROOMS);
    assert_all_steps_are_whole(start("b@test"));
}

static void new_casts_are_refused(void **state)
{
    (void)state;
    assert_a_stop_ends_the_casts_of(run.node);
}

static void casts_in_flight_are_handled(void **state)
{
    mesh_node *caller = start_caller("caller@test");
    (void)state;
    mesh_test_advance(DRAIN_MS);
    mesh_test_delay(caller, run.node, 5 * STEP_MS);
    assert_a_stop_ends_the_casts_of(caller);
}

static void endless_work_ends_with_its_state(void **state)
{
    (void)state;
    assert_int_equal(cast_room(run.node, 0, "step", INT64_MAX), MESH_OK);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 0);
    assert_logged("WARN handler interrupted; its state is kept module=Room *");
    assert_no_state_is_lost(start("b@test"));
}

static void the_caller_of_a_refused_handler_keeps_its_state(void **state)
{
    (void)state;
    assert_int_equal(cast_room(run.node, 0, "ask", 1), MESH_OK);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 0);
    assert_logged("WARN handler interrupted; its state is kept module=Room *MESH_ENOREPLY*");
    assert_no_state_is_lost(start("b@test"));
}

/* The slow link delays its claims. */
static void the_last_node_first_claims_the_shards_of_a_departed_peer(void **state)
{
    mesh_node *caller = start_caller("caller@test"), *other = start("b@test");
    (void)state;
    mesh_test_advance(DRAIN_MS);
    mesh_test_delay(caller, run.node, 20);
    mesh_test_crash(other);
    mesh_test_advance(1);
    cast_all(run.node, "step", 2);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 0);
}

static void an_interrupted_durable_cast_is_reported(void **state)
{
    (void)state;
    assert_int_equal(cast_room(run.node, 0, "step", INT64_MAX), MESH_OK);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 1);
    assert_logged("ERROR stopping with undelivered messages casts=1 replies=0 bytes=0 *");
}

static void linked_processes_keep_their_states(void **state)
{
    (void)state;
    cast_all(run.node, "link", LEDGER);
    mesh_test_settle();
    mesh_node *next = run.traits & IN_MEMORY ? start("b@test") : NULL;
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_no_state_is_lost(next != NULL ? next : start("b@test"));
}

static void removing_the_capability_crashes_no_sender(void **state)
{
    (void)state;
    cast_all(run.node, "step", 1);
    mesh_test_settle();
    assert_int_equal(mesh_unregister_capabilities(run.node, &(const char *){"rooms"}, 1), MESH_OK);
    mesh_test_advance(QUICK_MS);
    serve(run.node);
    assert_no_state_is_lost(run.node);
}

static void all_nodes_stop_together(void **state)
{
    mesh_node *other = start("b@test");
    (void)state;
    cast_all(run.node, "step", 5);
    assert_int_equal(mesh_node_begin_stop(other), MESH_OK);
    membership_drain(other->membership);
    assert_int_equal(stop_within(run.node, QUICK_MS) + stop_within(other, QUICK_MS), 0);
    assert_all_steps_are_whole(start("c@test"));
}

/* ---- Drains ---- */

static void a_drain_of_the_last_node_finishes_its_work(void **state)
{
    (void)state;
    cast_all(run.node, "step", 5);
    assert_int_equal(mesh_drain(run.node, QUICK_MS), MESH_OK);
    assert_int_equal(run.steps, 5 * ROOMS);
    (void)start("b@test");
    assert_all_steps_are_whole(run.node);
}

static void timers_continue_when_a_drain_is_undone(void **state)
{
    (void)state;
    assert_int_equal(cast_room(run.node, 0, "tick", STEP_MS), MESH_OK);
    assert_int_equal(cast_room(run.node, 1, "step", 100), MESH_OK);
    assert_int_equal(mesh_drain(run.node, QUICK_MS), MESH_ETIMEOUT);
    assert_int_equal(run.ticks, 1);
    membership_undrain(run.node->membership);
    mesh_test_advance(DRAIN_MS);
    assert_true(run.ticks > 100);
    assert_all_steps_are_whole(run.node);
}

static int undo_drain_soon(mesh_node *node, void *arg)
{
    (void)node, (void)arg;
    assert_int_equal(task_sleep(STEP_MS), MESH_OK);
    assert_int_equal(membership_undrain(run.node->membership), MESH_ESTOPPING);
    return MESH_OK;
}

static void the_drain_of_a_stop_cannot_be_undone(void **state)
{
    mesh_node *other = start("b@test");
    (void)state;
    mesh_test_delay(run.node, other, 2 * STEP_MS);
    assert_int_equal(mesh_spawn(other, undo_drain_soon, NULL, NULL), MESH_OK);
    assert_int_equal(stop_within(run.node, 3 * DRAIN_MS), 0);
    assert_no_state_is_lost(other);
}

static void undoing_a_drain_restores_no_removed_capability(void **state)
{
    mesh_node *other = start("b@test");
    mesh_names *nodes;
    (void)state;
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), MESH_OK);
    assert_int_equal(mesh_unregister_capabilities(run.node, &(const char *){"rooms"}, 1), MESH_OK);
    membership_undrain(run.node->membership);
    mesh_test_advance(DRAIN_MS);
    assert_int_equal(mesh_nodes_for(other, "rooms", &nodes), MESH_OK);
    assert_int_equal(nodes->count, 1);
    mesh_names_free(nodes);
}

/* The second node lacks the store, so it must leave the rooms alone once it has a module with a state. */
static void a_module_that_is_added_during_a_drain_needs_the_store(void **state)
{
    const mesh_node_options options = {.size = sizeof options, .name = "b@test", .log = logged_sink};
    mesh_node *other;
    (void)state;
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    mesh_node *first = start("a@test");
    assert_int_equal(mesh_node_start(&options, &other), MESH_OK);
    mesh_test_join(other);
    serve(other);
    assert_int_equal(mesh_drain(other, DRAIN_MS), MESH_OK);
    register_room(other);
    membership_undrain(other->membership);
    mesh_test_advance(DRAIN_MS);
    assert_no_state_is_lost(first);
}

static void a_drain_fails_until_its_receiver_returns(void **state)
{
    mesh_node *other = start("b@test");
    (void)state;
    mesh_test_cut(other, run.node);
    assert_non_null(strstr(drain_by_command(mesh_constant("[100]")), "waiting for states: "));
    assert_non_null(strstr(drain_by_command(mesh_constant("[12000]")),
                           run.store != NULL ? "no other node has rooms" : "no node is left"));
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), run.store != NULL ? MESH_OK : MESH_ENOTSAVED);
    assert_non_null(strstr(drain_by_command(mesh_constant("[12000]")), "no other node has rooms"));
    mesh_test_heal();
    mesh_test_advance(DRAIN_MS);
    assert_string_equal(drain_by_command(mesh_constant("[12000]")), ":ok");
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_no_state_is_lost(other);
}

static void a_drain_names_the_peer_that_has_yet_to_confirm(void **state)
{
    mesh_node *server = run.node;
    (void)state;
    run.node = start_caller("caller@test");
    mesh_test_advance(DRAIN_MS);
    mesh_test_delay(run.node, server, 1000);
    cast_all(run.node, "step", 1);
    assert_non_null(strstr(drain_by_command(mesh_constant("[100]")), ", of a@test"));
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), MESH_OK);
    assert_int_equal(run.steps, ROOMS);
}

static void a_stop_fails_if_casts_may_still_be_on_their_way(void **state)
{
    (void)state;
    mesh_node *other = start("b@test");
    mesh_test_delay(other, run.node, 4 * DRAIN_MS);
    cast_all(other, "step", 1);
    assert_int_equal(stop_within(run.node, 2 * DRAIN_MS), 1);
    assert_logged("WARN stopping before handover is complete *");
}

/* The shards move at once, but their rooms outlast the deadline. */
static uint64_t stop_late_before_casts(uint32_t delay_ms)
{
    mesh_node *caller = start_caller("caller@test");
    (void)start("b@test");
    cast_all(run.node, "hang", DRAIN_MS + 3 * QUICK_MS / 2);
    mesh_test_delay(caller, run.node, delay_ms);
    cast_all(caller, "step", 1);
    const uint64_t lost = stop_within(run.node, 2 * DRAIN_MS);
    assert_logged("WARN stopping before handover is complete * awaits=\"states\" *");
    mesh_test_advance(DRAIN_MS);
    return lost;
}

static void a_late_stop_succeeds_if_its_peers_confirm(void **state)
{
    (void)state;
    assert_int_equal(stop_late_before_casts(STEP_MS), 0);
    assert_int_equal(run.steps, ROOMS);
}

static void a_late_stop_counts_the_casts_that_arrive_too_late(void **state)
{
    (void)state;
    const uint64_t lost = stop_late_before_casts(DRAIN_MS + 2 * QUICK_MS);
    assert_int_equal(lost, ROOMS - run.steps);
}

static void a_late_stop_fails_if_casts_are_still_on_their_way(void **state)
{
    (void)state;
    assert_int_equal(stop_late_before_casts(4 * DRAIN_MS), 1);
}

static int call_patiently(mesh_node *node, void *room)
{
    mesh_request r = request_to(room);
    mesh_result result;
    r.timeout_ms = 4 * DRAIN_MS;
    (void)mesh_callf(node, &r, &result, "0");
    mesh_result_release(&result);
    return MESH_OK;
}

/* The calls arrive after their shards have moved, and their origin is gone before it can recall them. */
static void a_stop_awaits_no_recall_from_a_departed_caller(void **state)
{
    static int64_t rooms[ROOMS];
    mesh_node *caller = start_caller("caller@test"), *other = start("b@test");
    (void)state;
    mesh_test_delay(caller, run.node, QUICK_MS);
    for (int room = 0; room < ROOMS; room++) {
        rooms[room] = room;
        assert_int_equal(mesh_spawn(caller, call_patiently, &rooms[room], NULL), MESH_OK);
    }
    mesh_test_advance(QUICK_MS / 2);
    assert_int_equal(mesh_drain(run.node, QUICK_MS / 2 + STEP_MS), MESH_ETIMEOUT);
    mesh_test_crash(caller);
    assert_int_equal(stop_within(run.node, 2 * QUICK_MS), 0);
    assert_no_state_is_lost(other);
}

/* As after a restart, the caller has a link to the holder, but does not know its features yet. */
static void a_keyed_call_waits_for_the_hello_of_its_holder(void **state)
{
    mesh_node *holder = start("b@test");
    struct wires *wires = world_wires(world_here(__func__));
    mesh_result result;
    (void)state;
    run.traits = DURABLE; /* mesh_test_join would deliver the hello */
    mesh_node *caller = start_caller("caller@test");
    assert_true(wires_join(wires, caller));
    wires_delay(wires, holder, caller, QUICK_MS * UINT64_C(1000000));
    mesh_test_settle();
    for (int64_t room = 0; room < ROOMS; room++) {
        const mesh_request r = request_to(&room);
        assert_int_equal(mesh_call_oncef(caller, &r, mesh_str("key"), &result, "1"), MESH_OK);
        mesh_result_release(&result);
    }
}

static void an_idle_node_waits_for_no_fixed_time(void **state)
{
    (void)state;
    mesh_node *other = start("b@test");
    assert_int_equal(stop_within(run.node, 25), 0);
    assert_int_equal(stop_within(other, 5), 0);
}

#define TEST(name, traits) ((struct CMUnitTest){#name " " #traits, name, set_up, tear_down, &(unsigned){traits}})
#define TESTS(name, traits) TEST(name, ALONE | (traits)), TEST(name, MEMBER | (traits))

int main(void)
{
    const struct CMUnitTest tests[] = {
        TESTS(accepted_casts_finish_with_their_consequences, 0),
        TESTS(accepted_casts_finish_with_their_consequences, DURABLE),
        TESTS(a_backlog_may_outlast_the_deadline, 0),
        TESTS(a_backlog_may_begin_to_shrink_at_the_deadline, 0),
        TESTS(a_delayed_timer_can_be_cancelled, 0),
        TEST(a_cast_by_pid_is_refused_or_reported, MEMBER),
        TESTS(timers_do_not_delay_a_stop, 0),
        TESTS(timers_do_not_delay_a_stop, DURABLE),
        TESTS(interrupted_fetches_finish_with_their_consequences, 0),
        TESTS(new_casts_are_refused, 0),
        TEST(casts_in_flight_are_handled, MEMBER),
        TESTS(endless_work_ends_with_its_state, 0),
        TESTS(the_caller_of_a_refused_handler_keeps_its_state, 0),
        TEST(the_last_node_first_claims_the_shards_of_a_departed_peer, MEMBER),
        TESTS(an_interrupted_durable_cast_is_reported, DURABLE),
        TESTS(linked_processes_keep_their_states, 0),
        TEST(linked_processes_keep_their_states, MEMBER | IN_MEMORY),
        TESTS(removing_the_capability_crashes_no_sender, 0),
        TEST(all_nodes_stop_together, MEMBER),
        TEST(a_drain_of_the_last_node_finishes_its_work, MEMBER | IN_MEMORY),
        TEST(timers_continue_when_a_drain_is_undone, MEMBER),
        TEST(the_drain_of_a_stop_cannot_be_undone, MEMBER | IN_MEMORY),
        TEST(undoing_a_drain_restores_no_removed_capability, MEMBER),
        TEST(a_module_that_is_added_during_a_drain_needs_the_store, MEMBER),
        TEST(a_drain_fails_until_its_receiver_returns, MEMBER),
        TEST(a_drain_fails_until_its_receiver_returns, MEMBER | IN_MEMORY),
        TEST(a_drain_names_the_peer_that_has_yet_to_confirm, MEMBER),
        TEST(a_stop_fails_if_casts_may_still_be_on_their_way, MEMBER),
        TEST(a_late_stop_succeeds_if_its_peers_confirm, MEMBER),
        TEST(a_late_stop_counts_the_casts_that_arrive_too_late, MEMBER),
        TEST(a_late_stop_fails_if_casts_are_still_on_their_way, MEMBER),
        TEST(a_stop_awaits_no_recall_from_a_departed_caller, MEMBER),
        TEST(a_keyed_call_waits_for_the_hello_of_its_holder, MEMBER | DURABLE),
        TEST(an_idle_node_waits_for_no_fixed_time, MEMBER),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
