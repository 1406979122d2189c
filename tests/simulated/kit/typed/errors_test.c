/* Tests that an error of a typed C actor fails its message, and nothing else. Each case runs with and without a store,
 * and on a reloadable and an ordinary node, since those replace a state differently. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "actor/runtime/crash/crash_groups.h"
#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

struct purse {
    int coins, ticks;
    const char *label;
    char code[4];
};
MESH_FIELDS(purse, coins, ticks, label, code);
MESH_METHODS(purse, "Purse", (int, add, (int)), (int, ticks, (void), const), (void, decline, (void)),
             (void, fail, (mesh_process *, const char *)), (const char *, dump, (void)),
             (void, crash, (mesh_process *, bool)), (void, later, (mesh_process *, int)),
             (void, tick, (mesh_process *)), (void, follow, (mesh_process *, bool)),
             (void, defer_failure, (mesh_process *, bool)), (void, flaky, (void)), (void, spoil, (void)),
             (const char *, code, (void), const), (void, fail_late, (mesh_process *, bool)),
             (void, follow_stranger, (mesh_process *)), (void, enter, (mesh_process *, mesh_client, bool)));

static const mesh_request ada = {.capability = "c", .module = "Purse", .id = {"ada", 3}};
static const mesh_request bob = {.capability = "c", .module = "Purse", .id = {"bob", 3}};
static mesh_node *node;
static bool is_durable;
static int failures_left, restores, leaves;
static int first_tick_ms;  /* the delay of the timer that a start sets, or -1 */
static int failing_starts; /* how many of the next runs of init or restore fail */
static bool restore_fails;

/* ---- The module ---- */

int purse_add(struct purse *p, int coins, int *total)
{
    *total = p->coins += coins;
    return MESH_OK;
}

int purse_ticks(const struct purse *p, int *ticks)
{
    *ticks = p->ticks;
    return MESH_OK;
}

int purse_decline(struct purse *p)
{
    (void)p;
    return mesh_refusef(409, ":empty");
}

/* Adds 100 coins, and then fails in the named way. */
int purse_fail(struct purse *p, mesh_process *self, const char *how)
{
    p->coins += 100;
    p->label = how;
    if (strcmp(how, "callee") == 0)
        return mesh_invoke(node, &bob, NULL, purse_decline);
    if (strcmp(how, "unreturned") == 0 && mesh_refusef(400, ":no") == MESH_EREFUSED)
        return MESH_OK;
    if (strcmp(how, "effect") == 0)
        return (void)mesh_table_put(self, "", mesh_str("key"), mesh_constant("1")), MESH_OK;
    if (strcmp(how, "stop") == 0)
        (void)mesh_stop(self, (mesh_term){0});
    if (strcmp(how, "roll_back") == 0)
        return mesh_roll_backf(self, 409, ":no");
    return strcmp(how, "timeout") == 0 ? MESH_ETIMEOUT : strcmp(how, "number") == 0 ? -1 : MESH_EINVAL;
}

int purse_dump(struct purse *p, const char **text)
{
    p->coins += 100;
    *text = mesh_textf("%*s", 1 << 17, "");
    return MESH_OK;
}

int purse_crash(struct purse *p, mesh_process *self, bool returns)
{
    p->coins += 100;
    const int rc = mesh_crashf(self, ":broken");
    return returns ? rc : MESH_OK;
}

static int set_timer(mesh_process *self, int delay_ms, const char *message)
{
    mesh_pid me;
    mesh_self(self, &me);
    return mesh_send_afterf(node, (uint64_t)delay_ms, &me, NULL, "~a", message);
}

int purse_later(struct purse *p, mesh_process *self, int delay_ms)
{
    (void)p;
    return set_timer(self, delay_ms, "flaky");
}

int purse_flaky(struct purse *p)
{
    p->ticks++;
    return failures_left-- > 0 ? MESH_ETIMEOUT : MESH_OK;
}

int purse_tick(struct purse *p, mesh_process *self)
{
    if (failures_left-- > 0)
        return MESH_ETIMEOUT;
    p->ticks++;
    return set_timer(self, 100, "tick");
}

/* Links to another purse, which then crashes. If is_late is set, that purse crashes just before the link instead. */
int purse_follow(struct purse *p, mesh_process *self, bool is_late)
{
    mesh_result reply;
    (void)p;
    assert_int_equal(mesh_invoke(node, &bob, &reply, purse_add, 0, NULL), MESH_OK);
    const mesh_pid pid = reply.pid;
    if (is_late)
        assert_int_equal(mesh_invoke(node, &bob, NULL, purse_crash, true), MESH_ECRASHED);
    assert_int_equal(mesh_link(self, &pid), MESH_OK);
    return is_late ? mesh_invoke(node, &bob, NULL, purse_add, 0, NULL)
                   : mesh_castf(node, &bob, mesh_message(purse_crash, true));
}

/* Links to a pid of a node that cannot be reached. */
int purse_follow_stranger(struct purse *p, mesh_process *self)
{
    mesh_pid pid;
    (void)p;
    mesh_self(self, &pid);
    strcpy(pid.node, "gone@test");
    return mesh_link(self, &pid);
}

int purse_defer_failure(struct purse *p, mesh_process *self, bool posts)
{
    (void)p;
    return posts ? mesh_postf(self, &ada, mesh_message(purse_flaky))
                 : mesh_remindf(self, "r", mesh_now_ms() + 10, 0, mesh_message(purse_flaky));
}

/* Leaves a string without its terminating NUL, which no snapshot can hold. */
int purse_spoil(struct purse *p)
{
    memcpy(p->code, "full", sizeof p->code);
    return MESH_OK;
}

int purse_code(const struct purse *p, const char **code)
{
    *code = p->code;
    return MESH_OK;
}

/* Sets a timer and then fails. Before the failure, the timer is either cancelled, or fires during a call that times
 * out. */
int purse_fail_late(struct purse *p, mesh_process *self, bool cancels)
{
    mesh_request slow = bob;
    mesh_timer timer;
    mesh_result reply;
    mesh_pid me;
    mesh_self(self, &me);
    p->coins += 100;
    slow.timeout_ms = 50;
    assert_int_equal(mesh_send_afterf(node, 10, &me, &timer, mesh_message(purse_add, 1000)), MESH_OK);
    if (cancels)
        assert_int_equal(mesh_cancel_timer(node, timer), MESH_OK);
    return mesh_callf(node, &slow, &reply, ":defer");
}

int purse_enter(struct purse *p, mesh_process *self, mesh_client client, bool fails)
{
    (void)p, (void)self, (void)client;
    return fails ? MESH_ETIMEOUT : MESH_OK;
}

static int purse_init(mesh_process *self, struct purse *p, mesh_term argument)
{
    (void)p, (void)argument;
    if (failing_starts-- > 0)
        return MESH_ETIMEOUT;
    return first_tick_ms >= 0 ? set_timer(self, first_tick_ms, "tick") : MESH_OK;
}

static int purse_restore(mesh_process *self, struct purse *p, mesh_term snapshot)
{
    restores++;
    return restore_fails ? MESH_EINVAL : purse_init(self, p, snapshot);
}

/* Never answers :defer, accepts a join whose parameter is true, and fails on everything else. */
static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    if (mesh_match(message, ":defer") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "{:join, _, true}") == MESH_OK)
        return mesh_replyf(from, "{:ok, %{}}");
    ((struct purse *)state)->coins += 100;
    return MESH_ETIMEOUT;
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    leaves += mesh_match(message, "{:left, _}") == MESH_OK;
    return MESH_OK;
}

MESH_ACTOR(purse, .init = purse_init, .restore = purse_restore, .handle_call = handle_call, .handle_info = handle_info);

/* ---- Helpers ---- */

enum { SETUPS = 4 };

static void begin_with(int setup, mesh_module module)
{
    mesh_test_begin(1);
    logged_clear();
    is_durable = setup % 2 == 1;
    failures_left = failing_starts = restores = leaves = 0;
    first_tick_ms = -1;
    restore_fails = false;
    if (is_durable)
        module.durable = true;
    node = new_node((mesh_node_options){.name = "a@test",
                                        .log = logged_sink,
                                        .reloadable = setup >= 2,
                                        .max_message = 1 << 16,
                                        .store = is_durable ? mesh_test_store() : NULL});
    serve_module(node, &module, "c");
}

static void begin(int setup)
{
    begin_with(setup, purse_module);
}

static const char *call(const char *message)
{
    return mesh_test_call(node, "c", "Purse", "ada", message);
}

static int coins(void)
{
    return atoi(call("{:add, 0}"));
}

static int ticks(void)
{
    return atoi(call(":ticks"));
}

static void assert_fails(const char *message, const char *reason)
{
    mesh_result result;
    mesh_buf term;
    char text[128];
    mesh_buf_init(&term);
    assert_int_equal(mesh_parse(message, strlen(message), &term, NULL), MESH_OK);
    assert_int_equal(mesh_callf(node, &ada, &result, "~t", mesh_buf_term(&term)), MESH_ECRASHED);
    assert_string_equal(mesh_inspect_text(result.value, text, sizeof text), reason);
    mesh_result_release(&result);
    mesh_buf_fini(&term);
}

/* ---- Errors ---- */

TEST(an_error_keeps_the_state_and_the_timers)
{
    static const char *const cases[][2] = {
        {"{:fail, \"invalid\"}", ":MESH_EINVAL"},      {"{:fail, \"timeout\"}", ":MESH_ETIMEOUT"},
        {"{:fail, \"callee\"}", "{:refused, :empty}"}, {"{:fail, \"unreturned\"}", "{:refusal_not_returned, :no}"},
        {"{:fail, \"stop\"}", ":MESH_EINVAL"},         {":dump", ":MESH_ETOOBIG"},
        {":for_handle_call", ":MESH_ETIMEOUT"}};
    enum { COUNT = sizeof cases / sizeof *cases };
    for (int setup = 0; setup < SETUPS; setup++) {
        begin(setup);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call("{:later, 1000}"), ":ok");
        for (size_t i = 0; i < COUNT; i++) {
            assert_fails(cases[i][0], cases[i][1]);
            assert_logged("WARN message failed module=Purse capability=c id=\"ada\" reason=\"%s\" *", cases[i][1]);
        }
        assert_string_equal(call("{:fail, \"effect\"}"), "MESH_ECRASHED");
        assert_string_equal(call("{:fail, \"number\"}"), "MESH_ECRASHED");
        assert_int_equal(stats_of(node).crashes, COUNT + 2);
        assert_int_equal(coins(), is_durable ? 5 : 5 + 100 * (COUNT + 2));
        mesh_test_advance(1000);
        assert_int_equal(ticks(), 1);
        mesh_test_end();
    }
}

/* A refusal would tell the caller that nothing has changed. */
TEST(a_roll_back_that_cannot_undo_fails_its_message)
{
    for (int setup = 0; setup < SETUPS; setup += 2) {
        begin(setup);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_fails("{:fail, \"roll_back\"}", "{:refused, :no}");
        assert_logged("WARN message failed * function=mesh_roll_back why=*durable*");
        assert_int_equal(stats_of(node).crashes, 1);
        assert_int_equal(coins(), 105);
        mesh_test_end();
    }
}

TEST(queued_messages_outlast_errors_and_crashes)
{
    for (int i = 0; i < 2 * SETUPS; i++) {
        const bool crashes = i >= SETUPS;
        begin(i % SETUPS);
        for (int repeat = 0; repeat < 10; repeat++) { /* Ten crashes are more than it takes to cause a back-off. */
            assert_int_equal(crashes ? mesh_castf(node, &ada, mesh_message(purse_crash, true))
                                     : mesh_castf(node, &ada, mesh_message(purse_fail, "invalid")),
                             MESH_OK);
            assert_int_equal(mesh_castf(node, &ada, mesh_message(purse_add, 1)), MESH_OK);
        }
        assert_int_equal(coins(), is_durable ? 10 : crashes ? 1 : 1010);
        assert_int_equal(stats_of(node).dropped, 0);
        assert_int_equal(stats_of(node).crashes, 10);
        mesh_test_end();
    }
}

TEST(queued_messages_outlast_a_failed_start_until_their_id_backs_off)
{
    for (int i = 0; i < 4 * SETUPS; i++) {
        const bool is_saved = i / SETUPS % 2 == 1, keeps_failing = i >= 2 * SETUPS;
        begin(i % SETUPS);
        if (is_saved) {
            assert_string_equal(call("{:add, 100}"), "100");
            assert_string_equal(call("{:follow, false}"), ":ok");
            mesh_test_settle();
        }
        failing_starts = keeps_failing ? 1000 : 2;
        for (int repeat = 0; repeat < 10; repeat++)
            assert_int_equal(mesh_castf(node, &ada, mesh_message(purse_add, 1)), MESH_OK);
        mesh_test_advance(1000);
        assert_int_equal(failing_starts, keeps_failing ? 1000 - 4 : -1);
        assert_int_equal(stats_of(node).dropped, keeps_failing ? 10 : 2);
        failing_starts = 0;
        assert_int_equal(coins(), (is_saved ? 100 : 0) + (keeps_failing ? 0 : 8));
        mesh_test_end();
    }
}

TEST(a_crash_discards_the_state_even_if_it_is_not_returned)
{
    for (int i = 0; i < 2 * SETUPS; i++) {
        begin(i % SETUPS);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_fails(i < SETUPS ? "{:crash, true}" : "{:crash, false}", ":broken");
        assert_logged("WARN process crashed module=Purse * reason=\":broken\" method=crash*");
        assert_int_equal(coins(), is_durable ? 5 : 0);
        mesh_test_end();
    }
}

TEST(an_id_backs_off_after_crashes_but_not_after_errors)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        begin(setup);
        for (int repeat = 0; repeat < 10; repeat++)
            assert_string_equal(call("{:fail, \"invalid\"}"), "MESH_ECRASHED");
        for (int repeat = 0; repeat < 4; repeat++)
            assert_string_equal(call("{:crash, true}"), "MESH_ECRASHED");
        assert_string_equal(call("{:add, 0}"), "MESH_EBACKOFF");
        mesh_test_end();
    }
}

TEST(a_supervised_process_crashes_on_an_error)
{
    const mesh_child child = {.id = "purse", .module = "Purse", .name = "purse"};
    const mesh_supervisor tree = {.size = sizeof tree, .children = &child, .count = 1};
    const mesh_server server = mesh_server_named("purse", "a@test");
    mesh_result result;
    mesh_pid supervisor;
    begin(0);
    assert_int_equal(mesh_supervisor_start(node, &tree, &supervisor), MESH_OK);
    assert_int_equal(mesh_gen_callf(node, &server, 1000, &result, "{:fail, ~s}", "invalid"), MESH_ECRASHED);
    mesh_result_release(&result);
    mesh_test_settle();
    assert_int_equal(mesh_gen_callf(node, &server, 1000, &result, "{:add, 1}"), MESH_OK);
    assert_int_equal(mesh_match(result.value, "1"), MESH_OK);
    mesh_result_release(&result);
    mesh_test_end();
}

/* A caller by pid learns of a crash from its monitor. Here the process survives and no monitor fires, so the node must
 * send the failure itself. */
TEST(a_caller_on_another_node_gets_the_reason)
{
    mesh_result result;
    mesh_test_begin(1);
    first_tick_ms = -1;
    node = new_joined_node((mesh_node_options){.name = "a@test", .log = logged_sink});
    serve_module(node, &purse_module, "c");
    mesh_node *other = new_joined_node((mesh_node_options){.name = "b@test", .log = logged_sink});
    mesh_test_advance(5000);
    assert_int_equal(mesh_callf(other, &ada, &result, "{:add, 5}"), MESH_OK);
    const mesh_pid pid = result.pid;
    const mesh_server server = mesh_server_pid(&pid);
    mesh_result_release(&result);
    for (int by_pid = 0; by_pid < 2; by_pid++) {
        assert_int_equal(by_pid ? mesh_gen_callf(other, &server, 1000, &result, "{:fail, ~s}", "callee")
                                : mesh_callf(other, &ada, &result, "{:fail, ~s}", "callee"),
                         MESH_ECRASHED);
        assert_int_equal(mesh_match(result.value, "{:refused, :empty}"), MESH_OK);
        mesh_result_release(&result);
    }
    assert_int_equal(coins(), 205);
    mesh_test_end();
}

static void count_crashes(void *context, const struct crash_group *group)
{
    assert_string_equal(group->reason, ":MESH_EINVAL");
    *(uint64_t *)context += group->crashes;
}

TEST(a_failure_is_in_the_groups_from_which_findings_are_made)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        uint64_t count = 0;
        begin(setup);
        assert_string_equal(call("{:fail, \"invalid\"}"), "MESH_ECRASHED");
        crash_groups_each(node->runtime.crash_groups, count_crashes, &count);
        assert_int_equal(count, 1);
        mesh_test_end();
    }
}

TEST(a_text_without_its_end_costs_a_state_in_memory_only_one_byte)
{
    for (int moves = 0; moves < 2; moves++) {
        mesh_test_begin(1);
        logged_clear();
        first_tick_ms = -1;
        node = new_joined_node((mesh_node_options){.name = "a@test", .log = logged_sink});
        serve_module(node, &purse_module, "c");
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call(":spoil"), ":ok");
        if (moves) {
            mesh_node *other = new_joined_node((mesh_node_options){.name = "b@test", .log = logged_sink});
            serve_module(other, &purse_module, "c");
            mesh_test_advance(5000);
            assert_int_equal(mesh_node_stop(node), MESH_OK);
            node = other;
        } else {
            assert_string_equal(call("{:follow, false}"), ":ok");
            mesh_test_settle();
        }
        assert_int_equal(coins(), 5);
        assert_string_equal(call(":code"), "\"ful\"");
        assert_logged("ERROR state has an invalid field * reason=*code*NUL*");
        mesh_test_end();
    }
}

/* ---- Durable processes ---- */

TEST(a_state_that_cannot_be_saved_fails_only_its_message)
{
    for (int setup = 1; setup < SETUPS; setup += 2) {
        begin(setup);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call("{:later, 1000}"), ":ok");
        assert_string_equal(call(":spoil"), "MESH_ECRASHED");
        assert_logged("WARN message failed * reason=\"{:snapshot, *");
        mesh_test_advance(1000);
        assert_int_equal(ticks(), 1);
        assert_int_equal(coins(), 5);
        mesh_test_end();
    }
}

/* Such a process has no saved state to return to. */
TEST(a_process_that_has_only_set_a_timer_keeps_it)
{
    for (int i = 0; i < SETUPS; i++) {
        mesh_module module = purse_module;
        module.init = i % 2 == 0 ? NULL : module.init;
        begin_with(i | 1, module);
        assert_string_equal(call("{:later, 1000}"), ":ok");
        assert_fails("{:fail, \"invalid\"}", ":MESH_EINVAL");
        mesh_test_advance(1000);
        assert_int_equal(ticks(), 1);
        assert_int_equal(coins(), 0);
        mesh_test_end();
    }
}

TEST(a_failed_step_withdraws_its_own_timer_and_keeps_the_others)
{
    for (int i = 0; i < SETUPS; i++) {
        begin(i | 1);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call("{:later, 1000}"), ":ok");
        assert_fails(i % 2 == 0 ? "{:fail_late, true}" : "{:fail_late, false}", ":MESH_ETIMEOUT");
        mesh_test_advance(1000);
        assert_int_equal(ticks(), 1);
        assert_int_equal(coins(), 5);
        mesh_test_end();
    }
}

static void keep_error(void *context, int error, const mesh_result *result)
{
    (void)result;
    *(int *)context = error;
}

TEST(an_undo_fails_the_deferred_replies_and_keeps_the_timers)
{
    for (int setup = 1; setup < SETUPS; setup += 2) {
        int error = MESH_OK;
        begin(setup);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call("{:later, 1000}"), ":ok");
        assert_int_equal(mesh_call_asyncf(node, &ada, keep_error, &error, ":defer"), MESH_OK);
        assert_fails("{:fail, \"invalid\"}", ":MESH_EINVAL");
        mesh_test_advance(1000);
        assert_int_equal(error, MESH_ENOREPLY);
        assert_int_equal(ticks(), 1);
        mesh_test_end();
    }
}

/* The deferred call's step was saved, so MESH_ECRASHED would be wrong for it. The reason of the failure also belongs to
 * another caller. */
TEST(a_deferred_call_does_not_share_the_failure_of_an_undo)
{
    for (int setup = 1; setup < SETUPS; setup += 2) {
        int error = MESH_OK;
        begin(setup);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_int_equal(mesh_call_asyncf(node, &ada, keep_error, &error, ":defer"), MESH_OK);
        restore_fails = true;
        assert_fails("{:fail, \"invalid\"}", ":MESH_EINVAL");
        mesh_test_settle();
        assert_int_equal(error, MESH_ENOREPLY);
        mesh_test_end();
    }
}

TEST(a_failed_post_or_reminder_is_repeated_and_keeps_the_timers)
{
    for (int i = 0; i < SETUPS; i++) {
        begin(i | 1);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call("{:later, 100000}"), ":ok");
        failures_left = 2;
        assert_string_equal(call(i % 2 == 0 ? "{:defer_failure, true}" : "{:defer_failure, false}"), ":ok");
        mesh_test_advance(90000);
        assert_int_equal(ticks(), 1);
        assert_int_equal(logged_count("WARN message failed * reason=\":MESH_ETIMEOUT\" method=flaky*"), 2);
        assert_int_equal(stats_of(node).failed_attempts, 2);
        assert_int_equal(stats_of(node).crashes, 2);
        mesh_test_advance(10000);
        assert_int_equal(ticks(), 2);
        mesh_test_end();
    }
}

/* ---- Timers ---- */

TEST(a_failed_timer_of_a_method_is_not_repeated)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        begin(setup);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call("{:later, 10}"), ":ok");
        failures_left = 1;
        mesh_test_advance(10000);
        assert_int_equal(ticks(), is_durable ? 0 : 1);
        assert_int_equal(coins(), 5);
        mesh_test_end();
    }
}

TEST(a_chain_of_timers_goes_on_after_a_failure)
{
    for (int i = 0; i < 2 * SETUPS; i++) {
        mesh_module module = purse_module;
        module.restore = i < SETUPS ? module.restore : NULL;
        begin_with(i % SETUPS, module);
        first_tick_ms = 100;
        assert_string_equal(call("{:add, 5}"), "5");
        mesh_test_advance(250);
        failures_left = 3;
        mesh_test_advance(1000);
        assert_int_equal(ticks(), 12 - 3);
        assert_int_equal(restores, i < SETUPS ? 3 : 0);
        assert_int_equal(coins(), 5);
        mesh_test_end();
    }
}

TEST(a_timer_without_a_delay_does_not_fail_in_a_busy_loop)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        begin(setup);
        first_tick_ms = 0;
        failures_left = 1000;
        assert_string_equal(call("{:add, 5}"), "5");
        mesh_test_advance(3000);
        assert_in_range(failures_left, 990, 999);
        failures_left = 0;
        assert_int_equal(coins(), 5);
        mesh_test_advance(2000);
        assert_true(ticks() > 0);
        mesh_test_end();
    }
}

TEST(a_state_outlasts_a_restore_that_fails_after_a_timer)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        begin(setup);
        first_tick_ms = 100;
        assert_string_equal(call("{:add, 5}"), "5");
        failures_left = 1;
        restore_fails = true;
        mesh_test_advance(150);
        assert_true(restores > 0);
        restore_fails = false;
        assert_int_equal(coins(), 5);
        mesh_test_end();
    }
}

/* ---- Links and clients ---- */

TEST(a_process_that_a_link_ends_is_saved)
{
    static const char *const links[] = {"{:follow, true}", "{:follow, false}", ":follow_stranger"};
    for (int i = 0; i < 3 * SETUPS; i++) {
        begin(i % SETUPS);
        assert_string_equal(call("{:add, 5}"), "5");
        assert_string_equal(call(links[i / SETUPS]), ":ok");
        mesh_test_settle();
        assert_int_equal(coins(), 5);
        assert_true(restores > 0);
        assert_int_equal(logged_count("* hazard=linked_exit *"), 0);
        mesh_test_end();
    }
}

static int plain_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct purse *p = state;
    const int rc = mesh_match(message, ":follow") == MESH_OK ? purse_follow(p, self, true) : MESH_OK;
    return rc == MESH_OK ? mesh_replyf(from, "~i", ++p->coins) : rc;
}

TEST(a_plain_process_is_saved_if_its_link_comes_too_late)
{
    const mesh_module plain = {
        .size = sizeof plain, .name = "Plain", .fields = purse_fields, .handle_call = plain_call};
    begin(0);
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    assert_string_equal(mesh_test_call(node, "c", "Plain", "p", ":follow"), "1");
    mesh_test_settle();
    assert_string_equal(mesh_test_call(node, "c", "Plain", "p", ":count"), "2");
    assert_int_equal(stats_of(node).restores, 1);
    mesh_test_end();
}

TEST(a_failure_ends_no_join_and_a_failed_join_has_no_leave)
{
    for (int setup = 0; setup < SETUPS; setup++) {
        begin(setup);
        mesh_test_client *member = mesh_test_connect(node, "m", NULL), *guest = mesh_test_connect(node, "g", NULL);
        assert_string_equal(mesh_test_client_join(member, "c", "Purse", "ada", "true"), "{:ok, %{}}");
        assert_string_equal(mesh_test_client_join(guest, "c", "Purse", "ada", "false"), "MESH_ECRASHED");
        assert_string_equal(mesh_test_client_push(member, "enter", "true"), "MESH_ECRASHED");
        assert_string_equal(call("{:fail, \"timeout\"}"), "MESH_ECRASHED");
        mesh_test_settle();
        assert_null(mesh_test_client_next(member));
        assert_string_equal(mesh_test_client_push(member, "enter", "false"), "{:ok, nil}");
        assert_int_equal(leaves, 0);
        mesh_test_end();
    }
}
