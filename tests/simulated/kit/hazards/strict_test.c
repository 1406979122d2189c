/* A strict test restores idle processes between their messages, and fails for a hazard. */
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "till.h"

TEST(an_idle_process_keeps_only_its_saved_members)
{
    for (int i = 0; i < 4; i++) {
        till_begin_with(till_module(i % 2 == 1), (mesh_node_options){.reloadable = i >= 2});
        mesh_test_strict();
        for (int repeat = 0; repeat < 3; repeat++)
            assert_string_equal(till_call("{:scratch, {:add, 1}}"), "1");
        assert_string_equal(till_call("{:reply, []}"), "3");
        till_end();
    }
}

TEST(saved_messages_reach_a_restored_process)
{
    mesh_module module = till_module(true);
    module.restore = till_restore;
    till_begin(module);
    mesh_test_strict();
    till_scripts.restore = "{:add, 10}";
    (void)till_call("{:reply, {:remind, \"r\", 5000, {:add, 1}}}");
    mesh_test_advance(6000);
    (void)scripted_call(till_node, "Till", "b", "{:reply, {:post, {\"Till\", \"a\"}, {:add, 1}}}");
    mesh_test_advance(1000);
    assert_string_equal(till_call("{:reply, []}"), "32");
    till_end();
}

TEST(a_process_that_a_passivation_would_disturb_is_spared)
{
    static const char *const calls[] = {"{:reply, {:after, 100, []}}", "{:link, []}", "{:subscribe, []}",
                                        "{:reply, {:fetch, \"f\", []}}"};
    mesh_module module = till_module(false);
    module.restore = till_restore;
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        till_begin(module);
        mesh_test_strict();
        (void)till_call(calls[i]);
        assert_string_equal(till_call("{:scratch, []}"), "1");
        assert_string_equal(till_call("{:scratch, []}"), "2");
        mesh_test_advance(200);
        assert_string_equal(till_call("{:scratch, []}"), i == 0 ? "1" : "3");
        till_end();
    }
}

TEST(a_kill_or_a_crash_loses_the_changes_since_the_checkpoint)
{
    mesh_module module = till_module(false);
    module.on_purpose = "crash";
    for (int i = 0; i < 4; i++) {
        till_begin_with(module, (mesh_node_options){.reloadable = i >= 2});
        mesh_test_strict();
        (void)till_call("{:reply, [{:add, 1}, :checkpoint]}");
        (void)till_call("{:reply, {:add, 10}}");
        assert_string_equal(till_call("{:reply, []}"), "11");
        if (i % 2 == 0) {
            assert_string_equal(till_call("{:reply, :crash}"), "MESH_ECRASHED");
        } else {
            mesh_test_crash(till_node);
            till_node = scripted_node((mesh_node_options){0});
            scripted_serve(till_node, &module);
        }
        assert_string_equal(till_call("{:reply, []}"), "1");
        till_end();
    }
}

TEST(a_stop_keeps_only_a_checkpoint)
{
    for (int has_checkpoint = 0; has_checkpoint < 2; has_checkpoint++) {
        till_begin(till_module(false));
        mesh_test_strict();
        (void)till_call(has_checkpoint ? "{:reply, [{:add, 1}, :checkpoint]}" : "{:reply, {:add, 1}}");
        (void)till_call("{:quit, []}");
        assert_string_equal(till_call("{:reply, []}"), has_checkpoint ? "1" : "0");
        till_end();
    }
}

/* The stop begins while terminate waits for its call, so the restore is refused. */
TEST(a_passivation_that_a_stop_overtakes_saves_the_state)
{
    const mesh_module module = till_module(false);
    const mesh_request to = scripted_at("Till", "a");
    for (int steps = 0; steps < 4; steps++) {
        till_begin(module);
        mesh_test_strict();
        (void)till_call("{:reply, {:add, 7}}");
        (void)scripted_call(till_node, "Other", "o", "{:reply, []}");
        till_scripts.terminate = "{:call, {\"Other\", \"o\"}, {:defer, []}}";
        assert_int_equal(mesh_castf(till_node, &to, "[]"), MESH_OK);
        for (int i = 0; i < steps; i++)
            (void)mesh_test_step();
        till_scripts.terminate = NULL;
        assert_int_equal(mesh_node_stop(till_node), MESH_OK);
        till_node = scripted_node((mesh_node_options){0});
        scripted_serve(till_node, &module);
        assert_string_equal(till_call("{:reply, []}"), "7");
        till_end();
    }
}

/* Runs a strict test with a hazard in a child process. Returns the child's status, and copies its standard error to
 * `printed`. */
static int run_hazard(const char *on_purpose, char *printed, size_t size)
{
    FILE *output = tmpfile();
    int status = 0;
    assert_non_null(output);
    const pid_t child = fork();
    if (child == 0) {
        mesh_module module = till_module(true);
        module.on_purpose = on_purpose;
        dup2(fileno(output), STDERR_FILENO);
        signal(SIGABRT, SIG_DFL);
        till_begin_with(module, (mesh_node_options){.log_level = MESH_LOG_ERROR});
        mesh_test_strict();
        (void)till_call("{:refuse, {:add, 1}}");
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    rewind(output);
    printed[fread(printed, 1, size - 1, output)] = '\0';
    fclose(output);
    return status;
}

TEST(a_hazard_fails_the_test_unless_it_is_on_purpose)
{
    char printed[4096];
    const int status = run_hazard(NULL, printed, sizeof printed);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    assert_non_null(strstr(printed, "hazard=committed_refusal"));
    assert_non_null(strstr(printed, "mesh_test_begin(1)"));
    assert_int_equal(run_hazard("committed_refusal", printed, sizeof printed), 0);
}
