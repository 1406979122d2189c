/* Tests of the test kit with one node: the simulated clock, single steps and mailbox inspection. */
#include "simulated/kit/diary.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "node/testkit/world.h"
#include "support/fixtures/setup.h"

static mesh_node *node;

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(0);
    node = diary_node(NULL);
    return 0;
}

FIXTURE(set_up, diary_end)

/* Sixty days are more milliseconds than a 32-bit number can hold. */
TEST(a_timer_of_60_days_takes_60_days)
{
    const uint64_t day_ms = 86400000;
    assert_string_equal(ask(node, "a", "1", 0), "1");
    const mesh_pid pid = *answered_by();
    assert_int_equal(mesh_send_after(node, 60 * day_ms, &pid, (mesh_term){0}, NULL), MESH_OK);
    assert_int_equal(mesh_send_after(node, 40000 * day_ms, &pid, (mesh_term){0}, NULL), MESH_EINVAL);
    expect_diary("a@0 1");
    mesh_test_advance(60 * day_ms - 1);
    expect_diary("");
    mesh_test_advance(1);
    expect_diary("a@5184000000 nil");
}

TEST(a_call_is_answered_without_advancing_the_clock)
{
    assert_string_equal(ask(node, "a", "{:hello, 1}", 0), "{:hello, 1}");
    assert_string_equal(ask(node, "a", "{:ask, \"b\", 7}", 0), "{:ask, \"b\", 7}");
    assert_int_equal(mesh_test_now_ms(), 0);
    expect_diary("a@0 {:hello, 1}, a@0 {:ask, \"b\", 7}, b@0 7, a@0 7");
}

TEST(nothing_happens_before_a_step)
{
    mesh_test_message m[3];
    char text[32];
    tell(node, "a", "1");
    tell(node, "a", "2");
    tell(node, "b", "3");
    expect_diary("");
    assert_int_equal(mesh_test_mailbox(node, "diary", "Diary", "a", m, 3), 2);
    assert_int_equal(m[0].kind, MESH_TEST_CAST);
    assert_string_equal(mesh_inspect_text(m[0].term, text, sizeof text), "1");
    assert_string_equal(mesh_inspect_text(m[1].term, text, sizeof text), "2");

    assert_true(mesh_test_step());
    expect_diary("a@0 1");
    tell(node, "a", "4");
    /* Only the first of the two messages is copied. */
    assert_int_equal(mesh_test_mailbox(node, "diary", "Diary", "a", m, 1), 2);
    assert_string_equal(mesh_inspect_text(m[0].term, text, sizeof text), "2");

    assert_int_equal(mesh_test_settle(), 3);
    expect_diary("b@0 3, a@0 2, a@0 4");
    assert_false(mesh_test_step());
    assert_int_equal(mesh_test_mailbox(node, "diary", "Diary", "a", NULL, 0), 0);
    assert_int_equal(mesh_test_mailbox(node, "diary", "Diary", "nobody", NULL, 0), 0);
}

TEST(timers_fire_to_the_millisecond_and_in_order)
{
    tell(node, "a", "{:after, 30000, :late}");
    tell(node, "a", "{:after, 25, :third}");
    tell(node, "a", "{:after, 20, {:after, 4, :second}}");
    tell(node, "b", "{:after, 5, :first}");
    mesh_test_settle();
    read_diary();
    mesh_test_advance(4);
    expect_diary("");
    mesh_test_advance(1);
    expect_diary("b@5 :first");
    mesh_test_advance(29994);
    expect_diary("a@20 {:after, 4, :second}, a@24 :second, a@25 :third");
    mesh_test_advance(1);
    expect_diary("a@30000 :late");
    assert_int_equal(mesh_test_now_ms(), 30000);
}

TEST(an_unanswered_call_times_out)
{
    assert_string_equal(ask(node, "a", ":silence", 0), "MESH_ETIMEOUT");
    assert_int_equal(mesh_test_now_ms(), 5000);
    /* The deadline of a call also applies to the calls that its handler makes. */
    assert_string_equal(ask(node, "b", "{:ask, \"a\", :silence}", 100), "MESH_ETIMEOUT");
    assert_int_equal(mesh_test_now_ms(), 5100);
    mesh_test_settle();
    expect_diary("a@0 :silence, b@5000 {:ask, \"a\", :silence}, a@5000 :silence, b@5100 MESH_ETIMEOUT");
}

TEST(an_idle_process_is_passivated)
{
    mesh_test_end();
    mesh_test_begin(0);
    node = diary_node(&(mesh_node_options){.idle_timeout_ms = 60000});
    tell(node, "a", "1");
    mesh_test_advance(59000);
    tell(node, "a", "2");
    mesh_test_advance(59000);
    tell(node, "a", "3");
    mesh_test_advance(62000);
    tell(node, "a", "4");
    mesh_test_settle();
    expect_diary("a@0 1, a@59000 2, a@118000 3, a@180000 restored 1, a@180000 4");
}

TEST(repeated_crashes_cause_back_off)
{
    int crashes = 0;
    while (strcmp(ask(node, "a", ":crash", 0), "MESH_ECRASHED") == 0)
        crashes++;
    assert_in_range(crashes, 2, 100);
    assert_string_equal(ask(node, "a", "1", 0), "MESH_EBACKOFF");
    mesh_test_advance(60000);
    assert_string_equal(ask(node, "a", "1", 0), "1");
}

/* In a test, mesh_now_ms follows the simulated clock, which stands still until it is advanced. Outside a test, it
 * follows the machine's clock. */
TEST(the_wall_clock_follows_the_simulated_clock)
{
    const uint64_t begin_ms = mesh_now_ms();
    assert_int_equal(mesh_now_ms(), begin_ms);
    mesh_test_advance(90000);
    assert_int_equal(mesh_now_ms(), begin_ms + 90000);
    mesh_test_end();
    const uint64_t before_s = (uint64_t)time(NULL), now_s = mesh_now_ms() / 1000;
    assert_in_range(now_s, before_s, (uint64_t)time(NULL) + 1);
    mesh_test_begin(0);
    node = diary_node(NULL);
}

static int tell_time(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(from, "~u", mesh_now_ms());
}

static mesh_node *start_clock_node(const char *name)
{
    static const mesh_module module = {.size = sizeof module, .name = "Clock", .handle_call = tell_time};
    mesh_node *started = new_node((mesh_node_options){.name = name});
    serve_module(started, &module, "clocks");
    return started;
}

/* Returns how far the node's wall clock is ahead of the test's own. */
static int64_t skew_ms_of(mesh_node *of)
{
    return strtoll(mesh_test_call(of, "clocks", "Clock", "a", "nil"), NULL, 10) - (int64_t)mesh_now_ms();
}

TEST(each_node_has_its_own_wall_clock)
{
    struct world *world = world_here(__func__);
    mesh_node *a = start_clock_node("a@test");
    world_set_skew(world, NULL, -3600000);
    mesh_node *b = start_clock_node("b@test");
    world_set_skew(world, NULL, 0);
    assert_int_equal(skew_ms_of(a), 0);
    assert_int_equal(skew_ms_of(b), -3600000);
    world_set_skew(world, a, 10000);
    assert_int_equal(skew_ms_of(a), 10000);
    assert_int_equal(skew_ms_of(b), -3600000);
    assert_int_equal(mesh_test_now_ms(), 0);
}

TEST(monitors_deliver_down_messages)
{
    mesh_test_message m;
    assert_string_equal(ask(node, "a", "{:watch, \"b\"}", 0), "{:watch, \"b\"}");
    mesh_test_settle();
    read_diary();
    tell(node, "b", ":crash");
    assert_true(mesh_test_step());
    assert_int_equal(mesh_test_mailbox(node, "diary", "Diary", "a", &m, 1), 1);
    assert_int_equal(m.kind, MESH_TEST_DOWN);
    assert_int_equal(mesh_match(m.term, ":crash"), MESH_OK);
    mesh_test_settle();
    expect_diary("b@0 :crash, a@0 DOWN :crash");
}

TEST(blocking_functions_run_in_the_test_thread)
{
    assert_string_equal(ask(node, "a", ":block", 0), ":block"); /* The handler itself checks the thread. */
}

static int ten_calls(mesh_node *of, void *arg)
{
    int good = 0;
    (void)arg;
    for (int i = 0; i < 10; i++)
        good += strcmp(ask(of, "a", ":hello", 0), ":hello") == 0;
    return good;
}

TEST(tasks_are_awaited)
{
    mesh_task *task;
    int value = 0;
    assert_int_equal(mesh_spawn(node, ten_calls, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 0, &value), MESH_OK);
    assert_int_equal(value, 10);
}

/* ---- Random orders ---- */

enum { TALKERS = 4 };

/* Makes several processes send three messages each to one listener. Returns the diary, which shows their order. */
static const char *talk(uint64_t seed)
{
    static char order[8192];
    char term[64], id[8];
    mesh_test_begin(seed);
    node = diary_node(NULL);
    for (int i = 0; i < TALKERS; i++)
        for (int k = 0; k < 3; k++) {
            snprintf(id, sizeof id, "t%d", i);
            snprintf(term, sizeof term, "{:tell, \"listener\", {%d, %d}}", i, k);
            tell(node, id, term);
        }
    mesh_test_settle();
    snprintf(order, sizeof order, "%s", read_diary());
    mesh_test_end();
    return order;
}

TEST_WITH(a_seed_always_gives_the_same_order, NULL, NULL)
{
    char first[8192], again[8192];
    int others = 0;
    snprintf(first, sizeof first, "%s", talk(0));
    for (uint64_t seed = 1; seed <= 20; seed++) {
        snprintf(again, sizeof again, "%s", talk(seed));
        assert_string_equal(talk(seed), again);
        others += strcmp(first, again) != 0;
        /* In every order, the messages of each single sender stay in sequence. */
        for (int i = 0; i < TALKERS; i++) {
            char one[32], next[32];
            for (int k = 0; k < 2; k++) {
                snprintf(one, sizeof one, "listener@0 {%d, %d}", i, k);
                snprintf(next, sizeof next, "listener@0 {%d, %d}", i, k + 1);
                assert_true(strstr(again, one) != NULL && strstr(again, one) < strstr(again, next));
            }
        }
    }
    assert_true(others > 10);
}
