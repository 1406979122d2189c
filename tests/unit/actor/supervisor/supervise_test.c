/*
 * Tests of the supervisor's state machine. Its steps are compared as text. In addition to the notation of steps.h, "?0"
 * is a retry of child 0, "=" means that all have started, "." that the supervisor waits, and "#" that it has ended.
 */
#include "unit/actor/runtime/steps.h"

#include "actor/supervisor/supervise.h"

enum { CHILDREN = 4, RESTARTS_MAX = 8 };

static struct supervise s;
static struct supervise_child children[CHILDREN];
static uint64_t times[RESTARTS_MAX], now_ms;
static uint32_t refuse; /* a bit for each child whose start is refused */
static bool slow;       /* if set, children do not end when they are told to */
static char steps[200];

static void note(char what, uint32_t child)
{
    steps_note(steps, sizeof steps, what, (char)('0' + child));
}

static bool take(enum supervise_step step, uint32_t child)
{
    switch (step) {
    case SUPERVISE_START:
        note((refuse >> child & 1) != 0 ? '!' : '+', child);
        ((refuse >> child & 1) != 0 ? supervise_start_failed : supervise_started)(&s, child);
        return true;
    case SUPERVISE_STOP:
        note('-', child);
        if (!slow)
            supervise_exited(&s, child, true);
        return true;
    case SUPERVISE_RETRY:
        note('?', child);
        return true;
    case SUPERVISE_READY:
        steps_add(steps, sizeof steps, "=");
        return true;
    case SUPERVISE_WAIT:
        steps_add(steps, sizeof steps, ".");
        return false;
    default:
        steps_add(steps, sizeof steps, "#");
        return false;
    }
}

static void expect(const char *wanted)
{
    uint32_t child = 0;
    steps[0] = '\0';
    enum supervise_step step;
    do
        step = supervise_next(&s, now_ms, &child);
    while (take(step, child));
    assert_string_equal(steps, wanted);
}

/* Sets up a supervisor. `rules` has one letter for each child: p (permanent), t (transient) or x (temporary). */
static void begin(mesh_restart_strategy strategy, uint32_t max_restarts, const char *rules)
{
    uint32_t count = (uint32_t)strlen(rules);
    for (uint32_t i = 0; i < count; i++)
        children[i].restart = rules[i] == 'p' ? MESH_PERMANENT : rules[i] == 't' ? MESH_TRANSIENT : MESH_TEMPORARY;
    now_ms = 1000;
    refuse = 0;
    slow = false;
    supervise_init(&s, strategy, max_restarts, 5000, children, count, times);
}

TEST(test_one_for_one)
{
    begin(MESH_ONE_FOR_ONE, 3, "ptx");
    expect("+0+1+2=.");
    supervise_exited(&s, 0, true);
    expect("+0.");
    supervise_exited(&s, 1, true);
    supervise_exited(&s, 2, false);
    expect(".");
    supervise_exited(&s, 1, false); /* child 1 is not running */
    expect(".");
    supervise_stop(&s);
    expect("-0#");
    assert_int_equal(s.why, SUPERVISE_STOPPED);
}

TEST(test_one_for_all)
{
    begin(MESH_ONE_FOR_ALL, 3, "ptxp");
    expect("+0+1+2+3=.");
    supervise_exited(&s, 1, true);
    expect(".");
    supervise_exited(&s, 3, false);
    expect("-2-0+0+1+3."); /* the child that had ended normally starts with the others, but the temporary one is gone */
    supervise_stop(&s);
    expect("-3-1-0#");
}

TEST(test_rest_for_one)
{
    begin(MESH_REST_FOR_ONE, 3, "pppp");
    expect("+0+1+2+3=.");
    supervise_exited(&s, 1, false);
    expect("-3-2+1+2+3.");
}

TEST(test_child_that_has_exited_is_not_stopped)
{
    begin(MESH_REST_FOR_ONE, 3, "pppp");
    expect("+0+1+2+3=.");
    slow = true;
    supervise_exited(&s, 1, false);
    expect("-3.");
    supervise_exited(&s, 2, false);
    supervise_exited(&s, 0, false);
    expect(".");
    slow = false;
    supervise_exited(&s, 3, true);
    expect("+1+2+3-3-2-1+0+1+2+3."); /* the exit of child 0 is handled after the restart for child 1 */
    assert_int_equal(s.restarts, 2);
}

TEST(test_limit_counts_in_period)
{
    begin(MESH_ONE_FOR_ONE, 2, "pp");
    expect("+0+1=.");
    supervise_exited(&s, 0, false);
    expect("+0.");
    now_ms += 5000;
    supervise_exited(&s, 0, false);
    expect("+0.");
    now_ms += 1; /* the first restart has now left the period */
    supervise_exited(&s, 0, false);
    expect("+0.");
    now_ms += 5000 - 1; /* two restarts are within the period: 5,000 and 4,999 ms ago */
    supervise_exited(&s, 0, false);
    expect("-1#");
    assert_int_equal(s.why, SUPERVISE_RESTART_LIMIT);
}

TEST(test_no_restarts)
{
    begin(MESH_ONE_FOR_ALL, 0, "pt");
    expect("+0+1=.");
    supervise_exited(&s, 1, true);
    expect(".");
    supervise_exited(&s, 0, true);
    expect("#");
}

TEST(test_first_start_fails)
{
    begin(MESH_ONE_FOR_ONE, 3, "ppp");
    refuse = 4;
    expect("+0+1!2-1-0#");
    assert_int_equal(s.why, SUPERVISE_FAILED);
}

TEST(test_failed_restarts_count)
{
    begin(MESH_ONE_FOR_ALL, 3, "ppp");
    expect("+0+1+2=.");
    refuse = 2;
    supervise_exited(&s, 2, false);
    expect("-1-0+0!1?1.");
    supervise_retry(&s, 1);
    supervise_retry(&s, 1); /* the second retry adds no restart */
    expect("-0+0!1?1.");
    refuse = 0;
    supervise_retry(&s, 1);
    expect("-0+0+1+2.");
    supervise_retry(&s, 1); /* no retry is pending, so this one is ignored */
    expect(".");
    supervise_exited(&s, 0, false);
    expect("-2-1#");
}

TEST(test_stop_while_stopping)
{
    begin(MESH_REST_FOR_ONE, 3, "pppp");
    expect("+0+1+2+3=.");
    slow = true;
    supervise_exited(&s, 1, false);
    expect("-3.");
    supervise_stop(&s);
    expect(".");
    slow = false;
    supervise_exited(&s, 3, true);
    expect("-2-0#");
}
