/* mesh_roll_back undoes a step and refuses its message, for each kind of message and of process. */
#include "base/util/threads/wait.h"
#include "support/fixtures/callbacks.h"
#include "till.h"

#define CHANGES                                                                                                        \
    "{:add, 5}, {:put, \"k\"}, {:post, {\"Till\", \"b\"}, {:add, 1}}, {:cast, {\"Till\", \"b\"}, {:add, 1}}, "         \
    "{:remind, \"r\", 10, {:add, 100}}, {:fetch, \"f\", []}"

static int missing_rows;

static int count_missing_rows(const struct scripted_frame *frame, mesh_term action, int rc)
{
    (void)frame, (void)action;
    missing_rows += rc == MESH_ENOROW;
    return rc == MESH_ENOROW ? MESH_OK : rc;
}

static void assert_unchanged(const char *count)
{
    mesh_test_advance(1000);
    assert_null(mesh_test_next_fetch());
    scripted.on_result = count_missing_rows;
    missing_rows = 0;
    assert_string_equal(till_call("{:reply, {:get, \"k\"}}"), count);
    assert_int_equal(missing_rows, 1);
    assert_string_equal(scripted_call(till_node, "Till", "b", "{:reply, []}"), "0");
}

TEST(a_call_is_refused_without_an_effect)
{
    static const char *const calls[] = {"{:roll_back, [" CHANGES "]}", "{:roll_back_late, [" CHANGES "]}",
                                        "{:roll_back, [" CHANGES ", :forget]}",
                                        "{:roll_back, [" CHANGES ", {:after, 10, {:add, 100}}]}"};
    for (size_t i = 0; i < 2 * (sizeof calls / sizeof *calls); i++) {
        till_begin_with(till_module(true), (mesh_node_options){.reloadable = i % 2 == 1});
        assert_string_equal(till_call(calls[i / 2]), "{:error, :no}");
        assert_string_equal(till_call("{:reply, {:add, 1}}"), "1");
        /* Repeated crashes would cause a back-off, but roll-backs do not. */
        for (int repeat = 0; repeat < 10; repeat++)
            assert_string_equal(till_call(calls[i / 2]), "{:error, :no}");
        assert_unchanged("1");
        till_passivate();
        assert_unchanged("1");
        assert_int_equal(logged_count("WARN *"), 0);
        till_end();
    }
}

TEST(the_timers_of_earlier_steps_go_on)
{
    till_begin(till_module(true));
    (void)till_call("{:reply, {:after, 100, {:add, 1}}}");
    (void)till_call("{:roll_back, [{:add, 5}, {:call, {\"Other\", \"o\"}, {:reply, []}}]}");
    (void)till_call("{:roll_back, [{:add, 5}, {:after, 50, {:add, 100}}]}");
    assert_unchanged("1");
    till_end();
}

static int runs;

static int count_runs(const struct scripted_frame *frame)
{
    runs += frame->callback == SCRIPTED_HANDLER;
    return MESH_OK;
}

TEST(a_repeat_with_the_same_key_gets_the_refusal)
{
    const mesh_request to = scripted_at("Till", "a");
    till_begin(till_module(true));
    scripted.hook = count_runs;
    for (int is_running = 0; is_running < 2; is_running++) {
        runs = 0;
        for (int repeat = 0; repeat < 2; repeat++) {
            mesh_result result;
            assert_int_equal(
                mesh_call_oncef(till_node, &to, mesh_str(is_running ? "k" : "l"), &result, "{:roll_back, {:add, 5}}"),
                MESH_OK);
            assert_int_equal(mesh_match(result.value, "{:error, :no}"), MESH_OK);
            mesh_result_release(&result);
        }
        assert_int_equal(runs, 1);
        assert_unchanged("0");
    }
    till_end();
}

TEST(a_cast_is_logged_and_a_post_has_a_failed_attempt)
{
    till_begin(till_module(true));
    (void)till_call("{:reply, {:cast, {\"Till\", \"a\"}, {:roll_back, [" CHANGES "]}}}");
    assert_unchanged("0");
    assert_logged("WARN handler failed; message refused * reason=\"{:refused, :no}\" method=roll_back");
    (void)till_call("{:reply, {:post, {\"Till\", \"a\"}, {:roll_back, [" CHANGES "]}}}");
    mesh_test_advance(60000);
    assert_unchanged("0");
    assert_logged("WARN post returned to its sender * reason=crashed *");
    till_end();
}

static char end_reason[32];

static int roll_back_or_note_end(const struct scripted_frame *frame)
{
    if (frame->callback == SCRIPTED_TERMINATE)
        (void)mesh_inspect_text(frame->argument, end_reason, sizeof end_reason);
    return mesh_match(frame->argument, ":no") == MESH_OK ? mesh_roll_backf(frame->self, 0, ":no") : MESH_OK;
}

/* A C module that owes a reply cannot roll back in place, so its activation ends. */
TEST(an_activation_that_ends_has_not_crashed_and_stays_awake)
{
    mesh_module module = scripted_module("Till");
    module.durable = module.awake = true;
    till_begin(module);
    scripted.hook = roll_back_or_note_end;
    const mesh_request to = scripted_at("Till", "a");
    assert_int_equal(mesh_call_asyncf(till_node, &to, ignore_result, NULL, ":defer"), MESH_OK);
    assert_string_equal(till_call(":no"), "{:error, :no}");
    assert_string_equal(end_reason, ":rolled_back");
    mesh_test_advance(5000);
    assert_int_equal(scripted.states, 1);
    till_end();
}

static void wait_a_second(struct fake *f)
{
    (void)f;
    for (const uint64_t until_ms = mesh_test_now_ms() + 1000; mesh_test_now_ms() < until_ms;)
        wait_ns(1000000);
}

static int query_or_roll_back(const struct scripted_frame *frame)
{
    const mesh_query query = {"Till", "Till", "t", .timeout_ms = 10};
    mesh_found found;
    if (mesh_match(frame->argument, ":find") == MESH_OK)
        assert_int_equal(mesh_find(till_node, &query, &found), MESH_ETIMEOUT);
    frame->state->count += mesh_match(frame->argument, ":no") == MESH_OK;
    return roll_back_or_note_end(frame);
}

/* The query continues in a task after its timeout, but that task does not use the state. */
TEST(a_query_that_has_timed_out_prevents_no_undo_in_place)
{
    const mesh_request to = scripted_at("Till", "a");
    mesh_result before, after;
    mesh_module module = scripted_module("Till");
    module.durable = true;
    till_begin(module);
    scripted.hook = query_or_roll_back;
    assert_int_equal(mesh_callf(till_node, &to, &before, "{:add, 1}"), MESH_OK);
    scripted.fake.meanwhile = wait_a_second;
    scripted.fake.slow_reads = 1;
    assert_int_equal(mesh_call_asyncf(till_node, &to, ignore_result, NULL, ":find"), MESH_OK);
    assert_string_equal(till_call(":no"), "{:error, :no}");
    assert_int_equal(mesh_callf(till_node, &to, &after, "[]"), MESH_OK);
    assert_int_equal(after.pid.number, before.pid.number);
    mesh_result_release(&before);
    mesh_result_release(&after);
    till_end();
}

TEST(a_process_that_is_not_durable_crashes)
{
    till_begin(till_module(false));
    assert_string_equal(till_call("{:roll_back, {:add, 5}}"), "MESH_ECRASHED");
    assert_logged("WARN process crashed * reason=\"{:refused, :no}\" method=roll_back function=mesh_roll_back "
                  "why=\"it needs a durable process: *\"");
    assert_logged("WARN * hazard=not_durable *");
    assert_string_equal(till_call("{:reply, []}"), "0");
    till_end();
}

TEST(a_process_that_cannot_continue_restarts_and_spares_its_links)
{
    const mesh_request to = scripted_at("Till", "a");
    for (int restores = 0; restores < 2; restores++) {
        mesh_module module = till_module(true);
        module.restore = restores ? till_restore : NULL;
        till_begin(module);
        till_scripts.restore = "{:after, 100, {:add, 1}}";
        (void)till_call("{:link, {:after, 100, {:add, 1}}}");
        (void)scripted_call(till_node, "Other", "other", "{:reply, {:add, 7}}");
        assert_int_equal(mesh_call_asyncf(till_node, &to, ignore_result, NULL, "{:defer, []}"), MESH_OK);
        assert_string_equal(till_call("{:roll_back, {:add, 5}}"), "{:error, :no}");
        assert_unchanged(restores ? "1" : "0");
        assert_string_equal(scripted_call(till_node, "Other", "other", "{:reply, []}"), "7");
        if (!restores)
            assert_logged("WARN * detail=\"roll_back\" * hazard=not_renewed *");
        till_end();
    }
}
