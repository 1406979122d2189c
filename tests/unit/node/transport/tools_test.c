/* Tests of the functions for monitoring tools (node/beam_tools/tools.h). The caller is a C node, so that sanitizers
 * cover them; tests/system/beam/rpc_beam_test.c uses the real tools. */
#include <string.h>

#include "node/beam_tools/tools.h"
#include "node/transport/junction.h"
#include "support/limits.h"
#include "support/net/nodes.h"

static mesh_node *a, *b;

static int start(void **state)
{
    (void)state;
    nodes_begin();
    a = nodes_start("a@127.0.0.1", NULL, NULL);
    b = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(a, b);
    assert_int_equal(mesh_register_capability(a, "test", NULL), MESH_OK);
    for (char id[] = "0"; id[0] <= '9'; id[0]++)
        assert_int_equal(act_number(a, id, act_add, NULL), 1);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    agent_stop(b);
    agent_stop(a);
    return 0;
}

static int ask(const char *module, const char *function, mesh_term args, uint32_t timeout_ms, mesh_buf *value)
{
    mesh_buf_fini(value); /* mesh_rpc initialises the buffer again. */
    return mesh_rpc(b, "a@127.0.0.1", module, function, args, timeout_ms, value);
}

/* Calls a function with the arguments in the text `args`, and checks that its reply prints as `wanted`. */
static void assert_answer(const char *module, const char *function, const char *args, const char *wanted)
{
    mesh_buf list, value;
    char text[400];
    mesh_buf_init(&list);
    mesh_buf_init(&value);
    assert_int_equal(mesh_parse(args, strlen(args), &list, NULL), MESH_OK);
    assert_int_equal(ask(module, function, mesh_buf_term(&list), PATIENCE_MS, &value), MESH_OK);
    assert_string_equal(mesh_inspect_text(mesh_buf_term(&value), text, sizeof text), wanted);
    mesh_buf_fini(&value);
    mesh_buf_fini(&list);
}

TEST(tools_report_node_data)
{
    assert_answer("erlang", "system_info", "[:process_count]", "10");
    assert_answer("erlang", "node", "[]", ":\"a@127.0.0.1\"");
    assert_answer("Elixir.Node", "list", "[]", "[:\"b@127.0.0.1\"]");
    assert_answer("erlang", "nodes", "[[:this, :hidden]]", "[:\"a@127.0.0.1\"]");
    assert_answer("Elixir.Process", "whereis", "[:nobody]", "nil");
    assert_answer("Elixir.Application", "get_env", "[:app, :key, 7]", "7");
    assert_answer("code", "ensure_loaded", "[:observer_backend]", "{:module, :observer_backend}");
    assert_answer("ets", "info", "[:table]", ":undefined");
    assert_answer("Elixir.Phoenix.LiveDashboard.SystemInfo", "capabilities_callback", "[[]]",
                  "%{applications: [], dashboard_running?: false, modules: [], processes: [], system_info: \"\"}");
}

/* Finds the pids of all processes, both in the list of processes and in the pages of LiveDashboard. */
TEST(every_process_is_found)
{
    mesh_buf args, value;
    mesh_term all, one, info;
    mesh_pid pid;
    uint32_t count, found;
    mesh_buf_init(&args);
    mesh_buf_init(&value);
    assert_int_equal(mesh_build(&args, "[\"test\", :memory, :desc, 4, nil]"), MESH_OK);
    assert_int_equal(
        ask("Elixir.Phoenix.LiveDashboard.SystemInfo", "processes_callback", mesh_buf_term(&args), PATIENCE_MS, &value),
        MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{_, ~u, _}", &found), MESH_OK);
    assert_int_equal(found, 0); /* The capability is not part of the name that is searched. */
    assert_int_equal(mesh_build(&args, "[\" 7\", :memory, :desc, 4, nil]"), MESH_OK);
    assert_int_equal(
        ask("Elixir.Phoenix.LiveDashboard.SystemInfo", "processes_callback", mesh_buf_term(&args), PATIENCE_MS, &value),
        MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&value), "{[[{:pid, ~p} | ~t]], 1, _}", &pid, &info), MESH_OK);
    mesh_term_release(&info);
    assert_int_equal(mesh_build(&args, "[]"), MESH_OK);
    assert_int_equal(ask("erlang", "processes", mesh_buf_term(&args), PATIENCE_MS, &value), MESH_OK);
    all = mesh_buf_term(&value);
    mesh_reader r = mesh_reader_of(all);
    assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
    assert_int_equal(count, 10);
    found = 0;
    for (uint32_t i = 0; i < count; i++) {
        mesh_pid other;
        assert_int_equal(mesh_read_term(&r, &one), MESH_OK);
        assert_int_equal(mesh_match(one, "~p", &other), MESH_OK);
        found += mesh_pid_equal(&pid, &other);
    }
    assert_int_equal(found, 1);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
}

/* Whatever its arguments are, each function answers and the node survives. Functions that would run for ever end with
 * the link, or with the node. */
TEST(invalid_arguments_are_harmless)
{
    static const char *const odd[] = {"nil", "-1", "\"\"", "[]", "[[], 1]", "{:a, %{}}", "18446744073709551616"};
    const struct tools *tools = junction_of(a)->tools;
    size_t count;
    const struct spawn_function *f = tools_table(tools, &count);
    mesh_buf args, value;
    mesh_buf_init(&args);
    mesh_buf_init(&value);
    assert_true(count > 100);
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < sizeof odd / sizeof *odd; k++) {
            char text[200] = "[";
            for (uint32_t n = 0; n < f[i].arity; n++)
                snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s", n > 0 ? ", " : "", odd[k]);
            snprintf(text + strlen(text), sizeof text - strlen(text), "]");
            assert_int_equal(mesh_parse(text, strlen(text), &args, NULL), MESH_OK);
            const int rc = ask(f[i].module, f[i].function, mesh_buf_term(&args), PATIENCE_MS, &value);
            if (rc != MESH_OK && rc != MESH_ECRASHED)
                fail_msg("%s:%s with %s: %s", f[i].module, f[i].function, text, mesh_error_name(rc));
        }
    assert_int_equal(act_number(a, "0", act_add, NULL), 2);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
}

/* Each feed holds a thread of the node, which must still be able to stop. */
TEST(feeds_are_limited_and_end_with_the_node)
{
    mesh_result result;
    mesh_buf args, value;
    assert_int_equal(act_call(a, "0", act_add, NULL, &result), MESH_OK);
    mesh_buf_init(&args);
    mesh_buf_init(&value);
    assert_int_equal(mesh_build(&args, "[~p, 3600000]", &result.pid), MESH_OK);
    mesh_result_release(&result);
    const uint64_t refused = times_reached(a, "incoming_calls");
    for (int i = 0; i < FEEDS_MAX; i++)
        assert_int_equal(ask("observer_backend", "fetch_stats", mesh_buf_term(&args), 1, &value), MESH_ETIMEOUT);
    assert_int_equal(ask("observer_backend", "fetch_stats", mesh_buf_term(&args), PATIENCE_MS, &value), MESH_ECRASHED);
    assert_int_equal(times_reached(a, "incoming_calls"), refused + 1);
    mesh_buf_fini(&value);
    mesh_buf_fini(&args);
}

int main(void)
{
    return cases_run(start, stop);
}
