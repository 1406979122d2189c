/* Tests that misuse of the test kit aborts with a message instead of hanging. */
#include "simulated/kit/diary.h"
#include "unit/actor/runtime/child.h"

static mesh_node *begin(void)
{
    mesh_test_begin(7);
    return diary_node(NULL);
}

static void wait_for_ever(const char *arg)
{
    (void)arg;
    mesh_node *node = begin();
    mesh_test_advance(1500);
    tell(node, "a", "{:await, \"b\", :silence}");
    ask(node, "b", ":silence", MESH_NEVER);
}

static void step_in_a_handler(const char *arg);

static int bad_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)state;
    (void)message;
    mesh_test_step();
    return mesh_from_drop(from);
}

static void step_in_a_handler(const char *arg)
{
    static const mesh_module bad = {.size = sizeof bad, .name = "Bad", .handle_call = bad_call};
    (void)arg;
    mesh_node *node = begin();
    mesh_result result;
    mesh_register_module(node, &bad);
    mesh_call(node, &(mesh_request){.module = "Bad", .capability = "diary", .id = mesh_str("x")}, &result);
}

static void begin_twice(const char *arg)
{
    (void)arg;
    begin();
    begin();
}

static void call_with_nonsense(const char *arg)
{
    (void)arg;
    mesh_test_call(begin(), "diary", "Diary", "a", "{:open");
}

static void advance_without_beginning(const char *arg)
{
    (void)arg;
    mesh_test_advance(1);
}

static void join_with_one_name(const char *arg)
{
    (void)arg;
    mesh_test_begin(7);
    for (int i = 0; i < 2; i++) {
        mesh_node *node = NULL;
        mesh_node_start(NULL, &node);
        mesh_test_join(node);
    }
}

static void expect_end(void (*fn)(const char *arg), const char *said)
{
    static struct end end;
    in_child(fn, NULL, &end);
    assert_killed(&end, SIGABRT);
    assert_says(&end, said);
}

TEST(each_misuse_is_reported)
{
    expect_end(wait_for_ever, "no event is pending");
    expect_end(wait_for_ever, "1500 ms after mesh_test_begin(7)");
    expect_end(wait_for_ever, "on nonode@nohost: Diary a waits in call Diary b");
    expect_end(step_in_a_handler, "mesh_test_step: called in a handler");
    expect_end(begin_twice, "mesh_test_begin: called before mesh_test_end");
    expect_end(call_with_nonsense, "mesh_test_call: expected a term in Elixir syntax");
    expect_end(join_with_one_name, "a name of its own");
    expect_end(advance_without_beginning, "mesh_test_advance: this thread has not called mesh_test_begin");
}
