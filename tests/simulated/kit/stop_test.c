/* Tests that a leaving node finishes the work that it has accepted, or reports it. Every handler returns the errors of
 * its API calls. Each of the rooms starts with a sum of 1. */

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
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { DRAIN_MS = 5000, QUICK_MS = 500, ROOMS = 40, STEP_MS = 10, LEDGER = ROOMS };

enum traits { ALONE = 0, MEMBER = 1, DURABLE = 2, IN_MEMORY = 4 };

static struct run {
    unsigned traits;
    mesh_store *store;
    mesh_node *node;
    int64_t steps; /* the number of steps that rooms have begun */
    int64_t ticks;
    mesh_timer timer; /* the timer of the latest tick */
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

/* Adds 1 to this room and to the ledger, and passes the remaining steps on to the next room. */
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
    if (mesh_match(message, ":refused") == MESH_OK) /* Fail as after a call to a shard that no node holds. */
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
    serve_shards(node, "rooms", 16);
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
    mesh_node *node = new_node((mesh_node_options){.name = name, .store = run.store, .log = logged_sink});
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

/* Stops the node, and asserts that this takes at most `ms`. Returns the number of losses that the stop reports. */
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

/* Drains the node, and returns the answer that `mesh drain` would get. */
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

#define WITH(traits) RUN(" " #traits, set_up, end_test_kit, &(unsigned){traits})
#define ALONE_AND_MEMBER(traits) WITH(ALONE | (traits)), WITH(MEMBER | (traits))

/* ---- The last node ---- */

TEST_RUNS(accepted_casts_finish_with_their_consequences, ALONE_AND_MEMBER(0), ALONE_AND_MEMBER(DURABLE))
{
    cast_all(run.node, "step", 5);
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_int_equal(run.steps, 5 * ROOMS);
    assert_all_steps_are_whole(start("b@test"));
}

TEST_RUNS(a_backlog_may_outlast_the_deadline, ALONE_AND_MEMBER(0))
{
    for (int i = 0; i < 2 * DRAIN_MS / STEP_MS; i++)
        assert_int_equal(cast_room(run.node, 0, "step", 1), MESH_OK);
    assert_int_equal(stop_within(run.node, 2 * DRAIN_MS + QUICK_MS), 0);
    assert_int_equal(run.steps, 2 * DRAIN_MS / STEP_MS);
    assert_all_steps_are_whole(start("b@test"));
}

/* Each cast queues another, until the stop refuses that. */
TEST_RUNS(a_backlog_may_begin_to_shrink_at_the_deadline, ALONE_AND_MEMBER(0))
{
    for (int i = 0; i < 4 * DRAIN_MS / QUICK_MS; i++)
        assert_int_equal(cast_room(run.node, 0, "block", 0), MESH_OK);
    assert_int_equal(stop_within(run.node, 6 * DRAIN_MS), 0);
    assert_no_state_is_lost(start("b@test"));
}

TEST_RUNS(a_delayed_timer_can_be_cancelled, ALONE_AND_MEMBER(0))
{
    assert_int_equal(cast_room(run.node, 0, "tick", STEP_MS), MESH_OK);
    assert_int_equal(cast_room(run.node, 0, "cancel", QUICK_MS / 4), MESH_OK);
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_no_state_is_lost(start("b@test"));
}

TEST_RUNS(a_cast_by_pid_is_refused_or_handled, WITH(MEMBER))
{
    mesh_pid pid;
    assert_int_equal(call_room(run.node, 0, 0, &(int64_t){0}, &pid), MESH_OK);
    const mesh_server room = mesh_server_pid(&pid);
    assert_int_equal(cast_room(run.node, 0, "tick", INT32_MAX), MESH_OK);
    assert_int_equal(cast_room(run.node, 0, "cancel", DRAIN_MS + QUICK_MS), MESH_OK);
    assert_int_equal(mesh_drain(run.node, STEP_MS), MESH_ETIMEOUT);
    assert_int_equal(mesh_gen_cast(run.node, &room, mesh_constant("{:step, 1}")), MESH_ESTOPPING);
    (void)start("b@test");
    /* This cast is accepted, and is queued behind the message that releases the room. */
    assert_int_equal(mesh_gen_cast(run.node, &room, mesh_constant("{:step, 1}")), MESH_OK);
    const int steps = (int)run.steps;
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), MESH_OK);
    assert_int_equal(run.steps, steps + 1);
}

TEST_RUNS(timers_do_not_delay_a_stop, ALONE_AND_MEMBER(0), ALONE_AND_MEMBER(DURABLE))
{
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

TEST_RUNS(interrupted_fetches_finish_with_their_consequences, ALONE_AND_MEMBER(0))
{
    cast_all(run.node, "fetch", 0);
    assert_non_null(mesh_test_next_fetch());
    assert_int_equal(stop_within(run.node, DRAIN_MS / 2), 0);
    assert_int_equal(run.steps, 2 * ROOMS);
    assert_all_steps_are_whole(start("b@test"));
}

TEST_RUNS(new_casts_are_refused, ALONE_AND_MEMBER(0))
{
    assert_a_stop_ends_the_casts_of(run.node);
}

TEST_RUNS(casts_in_flight_are_handled, WITH(MEMBER))
{
    mesh_node *caller = start_caller("caller@test");
    mesh_test_advance(DRAIN_MS);
    mesh_test_delay(caller, run.node, 5 * STEP_MS);
    assert_a_stop_ends_the_casts_of(caller);
}

TEST_RUNS(endless_work_ends_with_its_state, ALONE_AND_MEMBER(0))
{
    assert_int_equal(cast_room(run.node, 0, "step", INT64_MAX), MESH_OK);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 0);
    assert_logged("WARN handler interrupted; its state is kept module=Room *");
    assert_no_state_is_lost(start("b@test"));
}

TEST_RUNS(the_caller_of_a_refused_handler_keeps_its_state, ALONE_AND_MEMBER(0))
{
    assert_int_equal(cast_room(run.node, 0, "ask", 1), MESH_OK);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 0);
    assert_logged("WARN handler interrupted; its state is kept module=Room *MESH_ENOREPLY*");
    assert_no_state_is_lost(start("b@test"));
}

/* The slow link delays the last node's claims. */
TEST_RUNS(the_last_node_first_claims_the_shards_of_a_departed_peer, WITH(MEMBER))
{
    mesh_node *caller = start_caller("caller@test"), *other = start("b@test");
    mesh_test_advance(DRAIN_MS);
    mesh_test_delay(caller, run.node, 20);
    mesh_test_crash(other);
    mesh_test_advance(1);
    cast_all(run.node, "step", 2);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 0);
}

TEST_RUNS(an_interrupted_durable_cast_is_reported, ALONE_AND_MEMBER(DURABLE))
{
    assert_int_equal(cast_room(run.node, 0, "step", INT64_MAX), MESH_OK);
    assert_int_equal(stop_within(run.node, DRAIN_MS), 1);
    assert_logged("ERROR stopping with undelivered messages casts=1 replies=0 bytes=0 *");
}

TEST_RUNS(linked_processes_keep_their_states, ALONE_AND_MEMBER(0), WITH(MEMBER | IN_MEMORY))
{
    cast_all(run.node, "link", LEDGER);
    mesh_test_settle();
    mesh_node *next = run.traits & IN_MEMORY ? start("b@test") : NULL;
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    assert_no_state_is_lost(next != NULL ? next : start("b@test"));
}

TEST_RUNS(removing_the_capability_crashes_no_sender, ALONE_AND_MEMBER(0))
{
    cast_all(run.node, "step", 1);
    mesh_test_settle();
    assert_int_equal(mesh_unregister_capabilities(run.node, &(const char *){"rooms"}, 1), MESH_OK);
    mesh_test_advance(QUICK_MS);
    serve(run.node);
    assert_no_state_is_lost(run.node);
}

TEST_RUNS(all_nodes_stop_together, WITH(MEMBER))
{
    mesh_node *other = start("b@test");
    cast_all(run.node, "step", 5);
    assert_int_equal(mesh_node_begin_stop(other), MESH_OK);
    membership_drain(other->membership);
    assert_int_equal(stop_within(run.node, QUICK_MS) + stop_within(other, QUICK_MS), 0);
    assert_all_steps_are_whole(start("c@test"));
}

/* ---- Drains ---- */

TEST_RUNS(a_drain_of_the_last_node_finishes_its_work, WITH(MEMBER | IN_MEMORY))
{
    cast_all(run.node, "step", 5);
    assert_int_equal(mesh_drain(run.node, QUICK_MS), MESH_OK);
    assert_int_equal(run.steps, 5 * ROOMS);
    (void)start("b@test");
    assert_all_steps_are_whole(run.node);
}

TEST_RUNS(timers_continue_when_a_drain_is_undone, WITH(MEMBER))
{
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

TEST_RUNS(the_drain_of_a_stop_cannot_be_undone, WITH(MEMBER | IN_MEMORY))
{
    mesh_node *other = start("b@test");
    mesh_test_delay(run.node, other, 2 * STEP_MS);
    assert_int_equal(mesh_spawn(other, undo_drain_soon, NULL, NULL), MESH_OK);
    assert_int_equal(stop_within(run.node, 3 * DRAIN_MS), 0);
    assert_no_state_is_lost(other);
}

TEST_RUNS(undoing_a_drain_restores_no_removed_capability, WITH(MEMBER))
{
    mesh_node *other = start("b@test");
    mesh_names *nodes;
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), MESH_OK);
    assert_int_equal(mesh_unregister_capabilities(run.node, &(const char *){"rooms"}, 1), MESH_OK);
    membership_undrain(run.node->membership);
    mesh_test_advance(DRAIN_MS);
    assert_int_equal(mesh_nodes_for(other, "rooms", &nodes), MESH_OK);
    assert_int_equal(nodes->count, 1);
    mesh_names_free(nodes);
}

/* The second node lacks the store, so it must not serve the rooms once it has a module with a state. */
TEST_RUNS(a_module_that_is_added_during_a_drain_needs_the_store, WITH(MEMBER))
{
    assert_int_equal(stop_within(run.node, QUICK_MS), 0);
    mesh_node *first = start("a@test");
    mesh_node *other = new_joined_node((mesh_node_options){.name = "b@test", .log = logged_sink});
    serve(other);
    assert_int_equal(mesh_drain(other, DRAIN_MS), MESH_OK);
    register_room(other);
    membership_undrain(other->membership);
    mesh_test_advance(DRAIN_MS);
    assert_no_state_is_lost(first);
}

TEST_RUNS(a_drain_fails_until_its_receiver_returns, WITH(MEMBER), WITH(MEMBER | IN_MEMORY))
{
    mesh_node *other = start("b@test");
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

TEST_RUNS(a_drain_names_the_peer_that_has_yet_to_confirm, WITH(MEMBER))
{
    mesh_node *server = run.node;
    run.node = start_caller("caller@test");
    mesh_test_advance(DRAIN_MS);
    mesh_test_delay(run.node, server, 1000);
    cast_all(run.node, "step", 1);
    assert_non_null(strstr(drain_by_command(mesh_constant("[100]")), ", of a@test"));
    assert_int_equal(mesh_drain(run.node, DRAIN_MS), MESH_OK);
    assert_int_equal(run.steps, ROOMS);
}

TEST_RUNS(a_stop_fails_if_casts_may_still_be_on_their_way, WITH(MEMBER))
{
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

TEST_RUNS(a_late_stop_succeeds_if_its_peers_confirm, WITH(MEMBER))
{
    assert_int_equal(stop_late_before_casts(STEP_MS), 0);
    assert_int_equal(run.steps, ROOMS);
}

TEST_RUNS(a_late_stop_counts_the_casts_that_arrive_too_late, WITH(MEMBER))
{
    const uint64_t lost = stop_late_before_casts(DRAIN_MS + 2 * QUICK_MS);
    assert_int_equal(lost, ROOMS - run.steps);
}

TEST_RUNS(a_late_stop_fails_if_casts_are_still_on_their_way, WITH(MEMBER))
{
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
TEST_RUNS(a_stop_awaits_no_recall_from_a_departed_caller, WITH(MEMBER))
{
    static int64_t rooms[ROOMS];
    mesh_node *caller = start_caller("caller@test"), *other = start("b@test");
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
TEST_RUNS(a_keyed_call_waits_for_the_hello_of_its_holder, WITH(MEMBER | DURABLE))
{
    mesh_node *holder = start("b@test");
    struct wires *wires = world_wires(world_here(__func__));
    mesh_result result;
    /* Without the trait MEMBER, the caller is not joined by mesh_test_join, which would deliver the hello. */
    run.traits = DURABLE;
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

TEST_RUNS(an_idle_node_waits_for_no_fixed_time, WITH(MEMBER))
{
    mesh_node *other = start("b@test");
    assert_int_equal(stop_within(run.node, 25), 0);
    assert_int_equal(stop_within(other, 5), 0);
}
