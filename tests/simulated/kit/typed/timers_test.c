/* What a failed or refused message of a typed C actor leaves of its timers. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

#define OK(call) assert_int_equal(call, MESH_OK)

/* Its methods run scripts, in which each letter is an action of oven_act. */
struct oven {
    bool is_on;
    int rings;
    mesh_timer timer;
};
MESH_FIELDS(oven, is_on, rings, (MESH_UNSAVED, timer));
MESH_METHODS(oven, "Oven", (void, run, (mesh_process *, const char *)), (void, ring, (mesh_process *)),
             (int, rings, (void), const));

static const mesh_request the_oven = {.capability = "c", .module = "Oven", .id = {"o", 1}};
static mesh_node *node;
static const char *init_script, *ring_script;
static int failures_left, restores;
static bool is_reloadable;

static int oven_move_and_cancel(struct oven *o)
{
    const mesh_timer moved = o->timer;
    o->timer = (mesh_timer){0};
    return mesh_cancel_timer(node, moved);
}

static int oven_act(struct oven *o, mesh_process *self, char action)
{
    mesh_pid own;
    mesh_self(self, &own);
    /* clang-format off */
    switch (action) {
    case '1': o->is_on = true; return MESH_OK;
    case '0': o->is_on = false; return MESH_OK;
    case '+': o->rings++; return MESH_OK;
    case 't': return mesh_send_afterf(node, 100, &own, &o->timer, mesh_message(oven_ring));
    case 'e': return mesh_send_everyf(node, 100, &own, &o->timer, mesh_message(oven_ring));
    case 'l': return mesh_send_afterf(node, 60000, &own, &o->timer, mesh_message(oven_ring));
    case 'x': return mesh_cancel_timer(node, o->timer);
    case 'm': return oven_move_and_cancel(o);
    case '-': o->timer = (mesh_timer){0}; return MESH_OK;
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

int oven_rings(const struct oven *o, int *rings)
{
    *rings = o->rings;
    return MESH_OK;
}

static int oven_restore(mesh_process *self, struct oven *o, mesh_term snapshot)
{
    (void)snapshot;
    restores++;
    return oven_run(o, self, o->is_on ? "t" : "");
}

static int oven_init(mesh_process *self, struct oven *o, mesh_term argument)
{
    (void)argument;
    return oven_run(o, self, init_script);
}

MESH_ACTOR(oven, .init = oven_init, .restore = oven_restore);

static void begin(bool has_store, bool has_restore, const char *on_ring)
{
    mesh_module module = oven_module;
    module.restore = has_restore ? module.restore : NULL;
    mesh_test_begin(1);
    init_script = "";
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

/* ---- Timers that an undone step has cancelled ---- */

TEST(an_undone_step_cancels_no_timer)
{
    static const char *const scripts[] = {"xE", "xR", "xB", "x-E", "x0E", "xtE", "xlR", "xtxE"};
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        begin(true, i % 2 == 1, "+");
        OK(run("1t"));
        mesh_test_advance(50);
        assert_int_not_equal(run(scripts[i / 2]), MESH_OK);
        assert_int_equal(rings_after(40), 0);
        assert_int_equal(rings_after(20), 1);
        assert_int_equal(rings_after(100000), 1);
        mesh_test_end();
    }
}

TEST(such_a_timer_keeps_its_handle_and_its_interval)
{
    begin(true, false, "+");
    OK(run("1e"));
    assert_int_equal(run("xE"), MESH_ECRASHED);
    assert_int_equal(rings_after(350), 3);
    OK(run("xl"));
    assert_int_equal(run("xR"), MESH_EREFUSED);
    assert_int_equal(rings_after(59000), 3);
    assert_int_equal(rings_after(2000), 4);
    mesh_test_end();
}

TEST(a_saved_step_cancels_its_timer_for_good)
{
    static const char *const scripts[] = {"x", "x!E", "x!+R", "xX"};
    for (size_t i = 0; i < 2 * sizeof scripts / sizeof *scripts; i++) {
        begin(true, false, "+");
        OK(run(i % 2 == 0 ? "1t" : "1e"));
        (void)run(scripts[i / 2]);
        assert_int_equal(run("+E"), MESH_ECRASHED);
        assert_int_equal(rings_after(1000), 0);
        mesh_test_end();
    }
}

/* ---- Handles ---- */

TEST(a_timer_that_outlasts_an_undo_can_still_be_cancelled)
{
    static const char *const scripts[] = {"+E", "+R", "x+E", "x-R", "xl+E"};
    for (size_t i = 0; i < 4 * sizeof scripts / sizeof *scripts; i++) {
        is_reloadable = i % 4 >= 2;
        begin(true, false, "+");
        OK(run(i % 2 == 0 ? "1t" : "1e"));
        for (int repeat = 0; repeat < 2; repeat++)
            assert_int_not_equal(run(scripts[i / 4]), MESH_OK);
        OK(run("x"));
        assert_int_equal(rings_after(100000), 0);
        mesh_test_end();
    }
    is_reloadable = false;
}

TEST(the_handle_of_restore_takes_precedence)
{
    begin(true, true, "+");
    OK(run("1l"));
    assert_int_equal(run("+E"), MESH_ECRASHED);
    OK(run("x"));
    assert_int_equal(rings_after(100000), 0);
    mesh_test_end();
}

TEST(a_cancelled_timer_stays_so_if_an_undo_cannot_keep_its_handle)
{
    begin(true, false, "+");
    OK(run("1t"));
    assert_int_equal(run("m+E"), MESH_ECRASHED);
    assert_int_equal(rings_after(1000), 0);
    mesh_test_end();
}
