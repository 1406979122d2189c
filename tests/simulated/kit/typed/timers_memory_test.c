/* Tests that a timer is refused, or counted as dropped, if there is no memory to convert its frame to a term. The n-th
 * allocation fails, for every n. */
#include <mesh/actor.h>
#include <mesh/reload.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/refuse.h"

enum { DELAY_MS = 10, FIRED_MS = 20, HOUR_MS = 3600000 };

MESH_LIST(flag_list, bool);

struct panel {
    int starts;
};
MESH_FIELDS(panel, starts);
MESH_METHODS(panel, "Panel", (void, arm, (void)), (void, show, (struct flag_list)), (void, idle, (void)));

static const mesh_request the_panel = {.capability = "c", .id = {"p", 1}};
static mesh_node *node;
static mesh_pid pid;
static int shown, refuses_after = -1, armed;
static bool is_untouched;

static int set_timer(void)
{
    static bool flags[1 << 16];
    const struct flag_list list = {.items = flags, .count = sizeof flags};
    return mesh_send_afterf(node, DELAY_MS, &pid, NULL, mesh_message(panel_show, list));
}

int panel_arm(struct panel *p)
{
    (void)p;
    mesh_self(mesh_process_here(), &pid);
    refuse_after(refuses_after);
    armed = set_timer();
    is_untouched = refuse_end();
    return armed;
}

int panel_show(struct panel *p, struct flag_list list)
{
    (void)p, (void)list;
    shown++;
    return MESH_OK;
}

int panel_idle(struct panel *p)
{
    (void)p;
    return MESH_OK;
}

/* After a reload, the process compares the message of each timer with this one. */
static int panel_restore(mesh_process *self, struct panel *p, mesh_term snapshot)
{
    (void)snapshot;
    p->starts++;
    mesh_self(self, &pid);
    return mesh_send_afterf(node, HOUR_MS, &pid, NULL, mesh_message(panel_idle));
}

MESH_ACTOR(panel, .restore = panel_restore);

FIXTURE(NULL, end_test_kit)

static void begin(void)
{
    mesh_test_begin(1);
    node = new_node((mesh_node_options){.reloadable = true, .log_level = MESH_LOG_ERROR});
    serve_module(node, &panel_module, "c");
    refuses_after = -1;
    assert_int_equal(mesh_invoke(node, &the_panel, NULL, panel_arm), MESH_OK);
    mesh_test_advance(FIRED_MS);
}

TEST(an_own_timer_without_memory_is_refused)
{
    int refusals = 0;
    begin();
    do {
        shown = 0;
        refuses_after++;
        (void)mesh_invoke(node, &the_panel, NULL, panel_arm);
        mesh_test_advance(FIRED_MS);
        assert_true(armed == MESH_OK || armed == MESH_ENOMEM);
        assert_int_equal(shown, armed == MESH_OK);
        refusals += armed == MESH_ENOMEM;
    } while (!is_untouched);
    assert_int_equal(armed, MESH_OK);
    assert_true(refusals > 0);
}

TEST(a_timer_that_cannot_be_compared_after_a_reload_is_counted)
{
    mesh_module later = panel_module;
    later.max_mailbox = 100;
    begin();
    assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&later}, 1, NULL), MESH_OK);
    mesh_test_settle();
    const uint64_t before = stats_of(node).dropped;
    shown = 0;
    assert_int_equal(set_timer(), MESH_OK);
    refuse_after(0);
    mesh_test_advance(FIRED_MS);
    assert_false(refuse_end());
    assert_int_equal(shown, 0);
    assert_int_equal(stats_of(node).dropped - before, 1);

    assert_int_equal(set_timer(), MESH_OK);
    mesh_test_advance(FIRED_MS);
    assert_int_equal(shown, 1);
}

int main(void)
{
    refuse_spare_calloc();
    return cases_run(NULL, NULL);
}
