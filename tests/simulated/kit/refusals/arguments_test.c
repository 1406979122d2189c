/* Tests that arguments which can only be mistakes fail at once: impossible times, the wrong module in a typed call, and
 * the use of `self` in a task. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"

struct oven {
    int rings;
};
MESH_FIELDS(oven, rings);
MESH_METHODS(oven, "Oven", (int, ring, (int)), (void, remind, (mesh_process *, uint64_t, uint64_t)),
             (void, time, (mesh_process *, uint64_t)), (void, sleep, (int)), (void, lend, (mesh_process *, bool)));
MESH_ACTOR(oven, .durable = true);

struct bell {
    int rings;
};
MESH_FIELDS(bell, rings);
MESH_METHODS(bell, "Bell", (int, ring, (int)));
MESH_ACTOR(bell);

static const mesh_request ada = {.capability = "app", .id = {"ada", 3}};
static mesh_node *node;
static int tasks_done;

static int stay_silent(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    return MESH_OK;
}

static int begin(void **state)
{
    const mesh_module mute = {
        .size = sizeof mute, .name = "Mute", .handle_call = stay_silent, .on_purpose = "no_reply"};
    (void)state;
    logged_clear();
    mesh_test_begin(1);
    node = new_node((mesh_node_options){.store = mesh_test_store(), .log = logged_sink});
    assert_int_equal(mesh_register_module(node, &bell_module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &mute), MESH_OK);
    serve_module(node, &oven_module, "app");
    tasks_done = 0;
    return 0;
}

FIXTURE(begin, end_test_kit)

int oven_ring(struct oven *o, int more, int *rings)
{
    *rings = o->rings += more;
    return MESH_OK;
}

int bell_ring(struct bell *b, int more, int *rings)
{
    *rings = b->rings += more;
    return MESH_OK;
}

static int rings_of_ada(void)
{
    int rings = -1;
    assert_int_equal(mesh_invoke(node, &ada, NULL, oven_ring, 0, &rings), MESH_OK);
    return rings;
}

/* ---- Times ---- */

int oven_remind(struct oven *o, mesh_process *self, uint64_t at_ms, uint64_t every_ms)
{
    (void)o;
    (void)mesh_remindf(self, "ring", at_ms, every_ms, mesh_message(oven_ring, 1));
    return MESH_OK;
}

int oven_time(struct oven *o, mesh_process *self, uint64_t delay_ms)
{
    mesh_pid me;
    (void)o;
    mesh_self(self, &me);
    (void)mesh_send_afterf(node, delay_ms, &me, NULL, mesh_message(oven_ring, 1));
    return MESH_OK;
}

TEST(a_reminder_with_a_delay_or_with_seconds_fails_its_method)
{
    const uint64_t times[] = {10, 60000, mesh_now_ms() / 1000 + 60};
    for (size_t i = 0; i < 6; i++) {
        assert_int_not_equal(mesh_invoke(node, &ada, NULL, oven_remind, times[i / 2], i % 2 == 0 ? 0 : 60000), MESH_OK);
        assert_logged(
            "WARN time of a reminder looks like a delay module=Oven reminder=ring *mesh_now_ms() + delay_ms*");
        mesh_test_advance(1000);
    }
    assert_int_equal(rings_of_ada(), 0);
    for (uint64_t is_timed = 0; is_timed < 2; is_timed++) {
        assert_int_equal(mesh_invoke(node, &ada, NULL, oven_remind, is_timed ? mesh_now_ms() - 5 : 0, 0), MESH_OK);
        mesh_test_advance(1000);
    }
    assert_int_equal(rings_of_ada(), 2);
}

TEST(a_timer_with_a_date_fails_its_method)
{
    assert_int_not_equal(mesh_invoke(node, &ada, NULL, oven_time, mesh_now_ms() + 500), MESH_OK);
    assert_logged("WARN * function=mesh_send_after why=\"*date*");
    assert_int_equal(mesh_invoke(node, &ada, NULL, oven_time, UINT64_C(3650) * 86400000), MESH_OK);
}

/* Waits in a call that gets no reply. */
static void sleep_for(uint32_t ms)
{
    const mesh_request to = {.capability = "app", .module = "Mute", .id = mesh_str("m"), .timeout_ms = ms};
    mesh_result result;
    assert_int_equal(mesh_call(node, &to, &result), MESH_ETIMEOUT);
}

int oven_sleep(struct oven *o, int ms)
{
    (void)o;
    sleep_for((uint32_t)ms);
    return MESH_OK;
}

TEST(a_call_without_a_timeout_waits)
{
    mesh_request patient = ada;
    patient.timeout_ms = MESH_NO_TIMEOUT;
    assert_int_equal(mesh_invoke(node, &patient, NULL, oven_sleep, 60000), MESH_OK);
}

/* ---- Modules ---- */

TEST(a_typed_call_reaches_only_the_module_of_its_method)
{
    char name[] = "Bell";
    mesh_request to = ada;
    mesh_module alias = oven_module;
    int rings = 0;
    to.module = name;
    assert_error(mesh_invoke(node, &to, NULL, oven_ring, 5, &rings), MESH_EINVAL);
    assert_logged("WARN typed call names another module module=Oven method=ring to_module=Bell hint=*");
    assert_int_equal(mesh_invoke(node, &to, NULL, bell_ring, 1, &rings), MESH_OK);
    assert_int_equal(rings, 1);
    to.module = alias.name = "Stove";
    assert_int_equal(mesh_register_module(node, &alias), MESH_OK);
    assert_int_equal(mesh_invoke(node, &to, NULL, oven_ring, 7, &rings), MESH_OK);
    assert_int_equal(rings, 7);
}

/* ---- Tasks ---- */

static void assert_cannot_act(mesh_process *self)
{
    const mesh_term term = mesh_constant(":a");
    const mesh_pid pid = {0};
    mesh_ref ref = {0};
    size_t count;
    const int results[] = {mesh_stop(self, term),
                           mesh_crash(self, term),
                           mesh_forget(self),
                           mesh_checkpoint(self),
                           mesh_commit(self),
                           mesh_roll_back(self, 0, term),
                           mesh_raise_epoch(self, 5),
                           mesh_link(self, &pid),
                           mesh_unlink(self, &pid),
                           mesh_monitor(self, &pid, &ref),
                           mesh_demonitor(self, &ref),
                           mesh_subscribe(self, mesh_str("news")),
                           mesh_unsubscribe(self, mesh_str("news")),
                           mesh_group_join(self, NULL, term),
                           mesh_group_leave(self, NULL, term),
                           mesh_clients(self, NULL, 0, &count),
                           mesh_broadcast(self, "event", term),
                           mesh_client_send(self, 1, "event", term),
                           mesh_client_eject(self, 1),
                           mesh_client_set_data(self, 1, term),
                           mesh_postf(self, &ada, mesh_message(oven_ring, 1)),
                           mesh_remind(self, "r", 0, 0, term),
                           mesh_cancel_reminder(self, "r"),
                           mesh_cancel_fetch(self, "f"),
                           mesh_table_put(self, "t", mesh_str("k"), term)};
    for (size_t i = 0; i < sizeof results / sizeof *results; i++)
        assert_int_equal(results[i], MESH_ECONTEXT);
    tasks_done++;
}

static int use_while_awaited(mesh_node *own, void *self)
{
    assert_ptr_equal(mesh_process_node(self), own);
    assert_true(mesh_id(self).len == 3 && memcmp(mesh_id(self).data, "ada", 3) == 0);
    assert_cannot_act(self);
    return MESH_OK;
}

/* By the time this task uses `self`, that handle belongs to no process, or to another process that is sleeping. */
static int use_later(mesh_node *own, void *self)
{
    (void)own;
    sleep_for(100);
    assert_int_equal(mesh_id(self).len, 0);
    assert_cannot_act(self);
    return MESH_OK;
}

int oven_lend(struct oven *o, mesh_process *self, bool awaits)
{
    mesh_task *task;
    o->rings++;
    const int rc = mesh_spawn(node, awaits ? use_while_awaited : use_later, self, awaits ? &task : NULL);
    return rc == MESH_OK && awaits ? mesh_await(task, MESH_NO_TIMEOUT, NULL) : rc;
}

TEST(a_task_cannot_act_on_a_process)
{
    const mesh_request bob = {.capability = "app", .id = mesh_str("bob")};
    assert_int_equal(mesh_invoke(node, &ada, NULL, oven_lend, true), MESH_OK);
    assert_logged("WARN self is used outside its handler function=mesh_stop hint=*");
    assert_int_equal(mesh_invoke(node, &ada, NULL, oven_lend, false), MESH_OK);
    assert_int_equal(mesh_invoke(node, &bob, NULL, oven_sleep, 1000), MESH_OK);
    assert_int_equal(tasks_done, 2);
    assert_int_equal(rings_of_ada(), 2);
}
