/* Tests what happens to the timers of a typed C actor when one of its messages fails or is refused. */
#include <stdlib.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

#define OK(call) assert_int_equal(call, MESH_OK)

/* The oven's methods run scripts, in which each letter is an action of oven_act. */
struct oven {
    bool is_on;
    int rings;
    mesh_timer *timer; /* The handle is kept on the heap, as it would be in a container. */
};
MESH_FIELDS(oven, is_on, rings, (MESH_UNSAVED, timer));
MESH_METHODS(oven, "Oven", (void, run, (mesh_process *, const char *)), (void, ring, (mesh_process *)),
             (void, count, (mesh_process *, int)), (int, rings, (void), const));

static const mesh_request the_oven = {.capability = "c", .module = "Oven", .id = {"o", 1}};
static mesh_node *node;
static const char *init_script, *restore_script, *ring_script;
static mesh_pid other;
static int failures_left, restores;
static bool is_reloadable;

static int oven_act(struct oven *o, mesh_process *self, char action)
{
    mesh_pid own;
    mesh_self(self, &own);
    /* clang-format off */
    switch (action) {
    case '1': o->is_on = true; return MESH_OK;
    case '0': o->is_on = false; return MESH_OK;
    case '+': o->rings++; return MESH_OK;
    case 't': return mesh_send_afterf(node, 100, &own, NULL, mesh_message(oven_ring));
    case 'c': return mesh_send_afterf(node, 100, &own, NULL, mesh_message(oven_count, 0));
    case 'o': return mesh_send_afterf(node, 100, &other, NULL, mesh_message(oven_ring));
    case 'h': return mesh_send_afterf(node, 100, &own, o->timer, mesh_message(oven_ring));
    case 'e': return mesh_send_everyf(node, 100, &own, o->timer, mesh_message(oven_ring));
    case 'l': return mesh_send_afterf(node, 60000, &own, o->timer, mesh_message(oven_ring));
    case 'i': (void)mesh_send_afterf(node, 100, &own, o->timer, mesh_message(oven_ring)); return MESH_OK;
    case 'x': return mesh_cancel_timer(node, *o->timer);
    case '-': *o->timer = (mesh_timer){0}; return MESH_OK;
    case 'p': other = own; return MESH_OK;
    case '!': return mesh_commit(self);
    case '?': return failures_left-- > 0 ? MESH_ETIMEOUT : MESH_OK;
    case 'R': return mesh_refusef(409, ":no");
    case 'B': return mesh_roll_backf(self, 409, ":no");
    case 'E': return MESH_ETIMEOUT;
    case 'X': return mesh_crashf(self, ":bug");
    }
    /* clang-format on */
    return MESH_ENOMATCH;
}

int oven_run(struct oven *o, mesh_process *self, const char *script)
{
    int rc = MESH_OK;
    for (; *script != '\0' && rc == MESH_OK; script++)
        rc = oven_act(o, self, *script);
    return rc;
}

int oven_ring(struct oven *o, mesh_process *self)
{
    return oven_run(o, self, ring_script);
}

int oven_count(struct oven *o, mesh_process *self, int count)
{
    mesh_pid own;
    mesh_self(self, &own);
    o->rings++;
    return mesh_send_afterf(node, 100, &own, NULL, mesh_message(oven_count, count + 1));
}

int oven_rings(const struct oven *o, int *rings)
{
    *rings = o->rings;
    return MESH_OK;
}

static int oven_restore(mesh_process *self, struct oven *o, mesh_term snapshot)
{
    (void)snapshot;
    restores++;
    o->timer = calloc(1, sizeof *o->timer);
    return oven_run(o, self, o->is_on ? restore_script : "");
}

static int oven_init(mesh_process *self, struct oven *o, mesh_term argument)
{
    (void)argument;
    o->timer = calloc(1, sizeof *o->timer);
    return oven_run(o, self, init_script);
}

static void oven_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)reason;
    free(((struct oven *)state)->timer);
}

/* Defers the reply, and sets a timer. */
static int oven_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)from, (void)message;
    return oven_run(state, self, "h");
}

MESH_ACTOR(oven, .init = oven_init, .restore = oven_restore, .terminate = oven_terminate,
           .handle_call = oven_handle_call);

static void begin(bool has_store, bool has_restore, const char *on_ring)
{
    mesh_module module = oven_module;
    module.restore = has_restore ? module.restore : NULL;
    mesh_test_begin(1);
    init_script = "";
    restore_script = "t";
    ring_script = on_ring;
    failures_left = restores = 0;
    node = new_node((mesh_node_options){
        .store = has_store ? mesh_test_store() : NULL, .log = logged_sink, .reloadable = is_reloadable});
    serve_module(node, &module, "c");
}

static int run(const char *script)
{
    return mesh_invoke(node, &the_oven, NULL, oven_run, script);
}

static int rings_after(uint32_t ms)
{
    int rings = -1;
    mesh_test_advance(ms);
    OK(mesh_invoke(node, &the_oven, NULL, oven_rings, &rings));
    return rings;
}

/* ---- Timers that fail ---- */

TEST(restore_renews_a_deadline_that_a_method_has_set)
{
    for (int has_store = 0; has_store < 2; has_store++) {
        begin(has_store, true, "?+0");
        failures_left = 1;
        OK(run("1t"));
        assert_int_equal(rings_after(1000), 1);
        assert_int_equal(restores, 1);
        mesh_test_end();
    }
}

TEST(a_chain_outlasts_the_failure_of_its_first_timer)
{
    for (int has_store = 0; has_store < 2; has_store++) {
        begin(has_store, true, "?+t");
        failures_left = 1;
        OK(run("1t"));
        assert_int_equal(rings_after(1050), 9);
        mesh_test_end();
    }
}

TEST(a_chain_outlasts_a_failure_after_its_next_timer_was_set)
{
    for (int i = 0; i < 4; i++) {
        begin(i % 2 == 1, i >= 2, "t?+");
        failures_left = 3;
        OK(run("1t"));
        assert_int_equal(rings_after(1050), 7);
        mesh_test_end();
    }
}

TEST(a_chain_is_not_doubled_by_a_failure_after_a_commit)
{
    for (int i = 0; i < 4; i++) {
        begin(i % 2 == 1, i >= 2, "t!?+");
        init_script = "1t";
        failures_left = 3;
        OK(run(""));
        assert_int_equal(rings_after(1050), 7);
        mesh_test_end();
    }
}

/* The timer's handler turns the oven off before its commit, so restore sets no timer. */
TEST(a_timer_of_a_start_that_has_committed_is_left_to_restore)
{
    begin(true, true, "+0!?");
    init_script = "1t";
    failures_left = 3;
    OK(run(""));
    assert_int_equal(rings_after(1050), 1);
    assert_int_equal(restores, 1);
    mesh_test_end();
}

TEST(a_chain_of_a_start_outlasts_failures_after_commits)
{
    static const struct {
        bool has_restore;
        const char *restore, *ring;
    } programs[] = {{true, "t", "+!?t"}, {true, "", "+!t?"}, {false, "", "+!?t"}};
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
        begin(true, programs[i].has_restore, programs[i].ring);
        init_script = "1t";
        restore_script = programs[i].restore;
        failures_left = 3;
        OK(run(""));
        assert_int_equal(rings_after(1050), 10);
        mesh_test_end();
    }
}

TEST(a_saved_timer_for_another_process_does_not_continue_a_chain)
{
    static const mesh_request receiver = {.capability = "c", .module = "Oven", .id = {"r", 1}};
    begin(true, true, "o!?+t");
    /* The receiver crashes, so it never rings. */
    assert_int_equal(mesh_invoke(node, &receiver, NULL, oven_run, "pX"), MESH_ECRASHED);
    failures_left = 1;
    OK(run("1t"));
    assert_int_equal(rings_after(1050), 9);
    mesh_test_end();
}

/* ---- Timers without a handle ---- */

TEST(a_timer_without_a_handle_outlasts_an_undo_once)
{
    for (int has_restore = 0; has_restore < 2; has_restore++) {
        begin(true, has_restore, "+");
        OK(run("1t"));
        mesh_test_advance(50);
        assert_int_equal(run("+E"), MESH_ECRASHED);
        assert_int_equal(rings_after(40), 0);
        assert_int_equal(rings_after(20), 1);
        assert_int_equal(rings_after(1000), 1);
        mesh_test_end();
    }
}

TEST(restore_does_not_double_a_chain_with_other_arguments)
{
    begin(true, true, "");
    restore_script = "c";
    OK(run("1c"));
    assert_int_equal(rings_after(250), 2);
    assert_int_equal(run("+R"), MESH_EREFUSED);
    assert_int_equal(rings_after(1050), 12);
    mesh_test_end();
}

TEST(an_undone_step_withdraws_its_timer_for_another_process)
{
    static const mesh_request sender = {.capability = "c", .module = "Oven", .id = {"s", 1}};
    static const char *const scripts[] = {"oE", "oR", "oB", "o+E", "oX", "o!E", "o!X", "o"};
    static const int rings[] = {0, 0, 0, 0, 0, 1, 1, 1};
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        begin(true, false, "+");
        OK(run("p1"));
        OK(mesh_invoke(node, &sender, NULL, oven_run, "1"));
        (void)mesh_invoke(node, &sender, NULL, oven_run, scripts[i]);
        assert_int_equal(rings_after(1000), rings[i]);
        mesh_test_end();
    }
}

/* ---- Timers with a handle ---- */

/* Starts a durable oven, which sets a timer by this script, and sets it again in restore. */
static void begin_with_timer(const char *script)
{
    begin(true, true, "+");
    restore_script = script;
    OK(run("1"));
    OK(run(script));
}

static const char *const undone_scripts[] = {"+E",  "+R",  "xE",  "xR",   "xB",     "x-E",
                                             "x0E", "xhE", "xlR", "xhxE", "xhxhxhE"};
enum { UNDONE_SCRIPTS = sizeof undone_scripts / sizeof *undone_scripts };

TEST(an_undone_step_neither_cancels_nor_delays_a_timer)
{
    for (size_t i = 0; i < UINT64_C(4) * UNDONE_SCRIPTS; i++) {
        is_reloadable = i % 4 >= 2;
        begin_with_timer(i % 2 == 0 ? "h" : "e");
        for (int repeat = 0; repeat < 2; repeat++) {
            mesh_test_advance(30);
            assert_int_not_equal(run(undone_scripts[i / 4]), MESH_OK);
        }
        assert_int_equal(rings_after(30), 0);
        assert_int_equal(rings_after(20), 1);
        assert_int_equal(rings_after(200), i % 2 == 0 ? 1 : 3);
        mesh_test_end();
    }
    is_reloadable = false;
}

TEST(a_timer_can_be_cancelled_after_an_undo)
{
    for (size_t i = 0; i < UINT64_C(4) * UNDONE_SCRIPTS; i++) {
        is_reloadable = i % 4 >= 2;
        begin_with_timer(i % 2 == 0 ? "h" : "e");
        assert_int_not_equal(run(undone_scripts[i / 4]), MESH_OK);
        OK(run("x"));
        assert_int_equal(rings_after(100000), 0);
        mesh_test_end();
    }
    is_reloadable = false;
}

TEST(a_saved_step_cancels_its_timer_for_good)
{
    static const char *const scripts[] = {"x0", "x0!E", "x0!+R", "x0!X"};
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        begin_with_timer(i % 2 == 0 ? "h" : "e");
        (void)run(scripts[i / 2]);
        assert_int_equal(run("+E"), MESH_ECRASHED);
        assert_int_equal(rings_after(1000), 0);
        mesh_test_end();
    }
}

TEST(a_timer_ends_with_its_handle_and_the_log_says_if_restore_has_not_set_it)
{
    static const char *const scripts[] = {"+E", "xhxhxhE"};
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        const bool renews = i % 2 == 1;
        begin_with_timer("h");
        logged_clear();
        restore_script = renews ? "l" : "";
        assert_int_equal(run(scripts[i / 2]), MESH_ECRASHED);
        assert_int_equal(rings_after(1000), 0);
        assert_int_equal(logged_count("*no restore renews it*"), !renews);
        mesh_test_end();
    }
}

TEST(a_handle_is_refused_if_nothing_could_set_its_timer_again)
{
    static const char *const scripts[] = {"h", "e", "i"};
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        begin(i % 2 == 1, false, "+");
        logged_clear();
        assert_int_equal(run(scripts[i / 2]), MESH_ECRASHED);
        assert_int_equal(logged_count("*set the timer again in .restore*"), 1);
        assert_int_equal(rings_after(1000), 0);
        mesh_test_end();
    }
}

TEST(a_handler_that_defers_its_reply_may_take_a_handle)
{
    mesh_request wait = the_oven;
    mesh_result result;
    wait.timeout_ms = 1000;
    begin(true, false, "+");
    assert_int_equal(mesh_callf(node, &wait, &result, ":wait"), MESH_ETIMEOUT);
    assert_int_equal(rings_after(0), 1);
    mesh_test_end();
}
