/* Tests of the shell's parser and evaluator: values, matches, limits and error positions. */
#include "support/check.h"

#include "cli/shell/eval.h"

static struct shell_tree tree;
static struct shell_session session; /* The session of the running test. */

static int begin(void **state)
{
    (void)state;
    shell_session_init(&session, NULL);
    return 0;
}

static int end(void **state)
{
    (void)state;
    shell_session_fini(&session);
    return 0;
}

FIXTURE(begin, end)

/* Evaluates a line. On success, `text` receives the printed value. */
static int evaluate(const char *line, char *text, size_t size, struct shell_diagnostic *diag)
{
    mesh_buf value;
    mesh_buf_init(&value);
    int error = shell_parse(&tree, line, strlen(line), diag);
    if (!error) {
        assert_true(tree.value != 0);
        error = shell_eval(&session, &tree, &value, diag);
    }
    if (!error)
        mesh_inspect_text(mesh_buf_term(&value), text, size);
    shell_tree_fini(&tree);
    mesh_buf_fini(&value);
    return error;
}

static void gives(const char *line, const char *wanted)
{
    char text[512];
    struct shell_diagnostic diag = {.why = ""};
    int error = evaluate(line, text, sizeof text, &diag);
    if (error)
        fail_msg("%s: %zu: %s", line, diag.at, diag.why);
    assert_string_equal(text, wanted);
}

static void fails(const char *line, size_t at, const char *why)
{
    char text[512];
    struct shell_diagnostic diag = {.why = ""};
    assert_int_not_equal(evaluate(line, text, sizeof text, &diag), MESH_OK);
    assert_string_equal(diag.why, why);
    assert_int_equal(diag.at, at);
}

TEST(literals_follow_elixir)
{
    gives("{1, [2, -3.5e2, \"a\\n\", <<1, 2>>, Foo.Bar, nil, :\"x y\"]}",
          "{1, [2, -350.0, \"a\\n\", <<1, 2>>, Foo.Bar, nil, :\"x y\"]}");
    gives("[a: 1, b: [c: 2]]", "[a: 1, b: [c: 2]]");
    gives("%{:a => 1, \"b\" => %{}}", "%{:a => 1, \"b\" => %{}}");
    gives("%Mesh.Request{id: \"x\"}", "%Mesh.Request{id: \"x\"}");
    gives("[1 | [2]] # a comment", "[1, 2]");
    gives("[1, 2, c] = [1 | [2 | [3]]]", "[1, 2, 3]");
    gives("{0, [1 | []], [1 | 2]}", "{0, [1], [1 | 2]}");
    gives("{\n}", "{}");
    gives("[]", "[]");
    gives("{:a@3f2c, [b@host: 1]}", "{:a@3f2c, [b@host: 1]}");
    gives("\"#\"", "\"#\"");
    gives("[1..3, 9..1//-2, ?a, ?\\n, ?é]", "[1..3, 9..1//-2, 97, 10, 233]");
    gives("{~c\"a]\", ~D[2026-02-28], ~N[2026-02-28 10:11:12]}", "{'a]', ~D[2026-02-28], ~N[2026-02-28 10:11:12]}");
}

TEST(matches_bind_variables)
{
    gives("{:ok, a, _} = {:ok, [1, 2], 3}", "{:ok, [1, 2], 3}");
    gives("{a, a}", "{[1, 2], [1, 2]}");
    gives("[1, b | c] = [1, 2, 3, 4]", "[1, 2, 3, 4]");
    gives("[c, b]", "[[3, 4], 2]");
    gives("[b | c] = [:only]", "[:only]");
    gives("c", "[]");
    gives("%{k: %{n: d}} = %{k: %{n: 1, m: 2}, l: 3}", "%{k: %{m: 2, n: 1}, l: 3}");
    gives("d = {d, d}", "{1, 1}");
    gives("{x, x} = {1, 1}", "{1, 1}");
}

TEST(a_failed_match_binds_nothing)
{
    fails(" {a, :ok} = {1, :error}", 1, "no match of right hand side value: {1, :error}");
    fails("a", 0, "undefined variable \"a\"");
    fails("{x, x} = {1, 2}", 0, "no match of right hand side value: {1, 2}");
    fails("[a] = [1, 2]", 0, "no match of right hand side value: [1, 2]");
    fails("%{b: _} = %{a: 1}", 0, "no match of right hand side value: %{a: 1}");
    fails("1 = 1.0", 0, "no match of right hand side value: 1.0");
}

TEST(errors_report_their_position)
{
    fails("1 + 2", 2, "expected \"=\" or the end of the line, got \"+\"");
    fails("{1, ]", 4, "expected a value, got \"]\"");
    fails("{1, 2", 5, "expected \",\" or \"}\", got the end of the line");
    fails("[1 2]", 3, "expected \",\", \"|\" or \"]\", got \"2\"");
    fails("%{1 2}", 4, "expected \"=>\", got \"2\"");
    fails("a = b = 1", 6, "expected at most one match per line");
    fails("{1, ~D[2026-13-01]}", 17, "expected an Elixir literal");
    fails("~r/a/", 5, "expected the end of the sigil, got the end of the line");
    fails("?", 0, "expected an Elixir literal");
    fails("{1, _}", 4, "\"_\" is allowed only in patterns");
    fails("%{1 => 2, 1 => 3}", 0, "duplicate key in map");
    fails("Mesh.foo(1)", 5, "function Mesh.foo/1 is undefined");
    fails("Mesh.nodes_for()", 5, "function Mesh.nodes_for/0 is undefined: wrong number of arguments");
    fails("Mesh.cast", 5, "function Mesh.cast/0 is undefined: wrong number of arguments");
    fails("foo(1)", 0, "expected a function with its module, such as Node.list()");
    fails("Node.list() = 1", 5, "expected a pattern, got a call");
}

TEST(unclosed_input_is_incomplete)
{
    static const char *const open[] = {"{", "[1,", "%{a:", "x =", "\"text", "Mesh.call(", "<<1"};
    struct shell_diagnostic diag;
    for (size_t i = 0; i < sizeof open / sizeof open[0]; i++) {
        assert_int_equal(shell_parse(&tree, open[i], strlen(open[i]), &diag), MESH_EINVAL);
        assert_true(diag.incomplete);
        shell_tree_fini(&tree);
    }
    assert_int_equal(shell_parse(&tree, "{)", 2, &diag), MESH_EINVAL);
    assert_false(diag.incomplete);
    shell_tree_fini(&tree);
}

TEST(depth_and_length_are_bounded)
{
    struct shell_diagnostic diag;
    char text[SHELL_MAX_DEPTH + 2];
    memset(text, '[', sizeof text);
    assert_int_equal(shell_parse(&tree, text, sizeof text, &diag), MESH_ETOOBIG);
    assert_int_equal(diag.at, SHELL_MAX_DEPTH);
    shell_tree_fini(&tree);
    char *many = malloc(SHELL_MAX_TEXT + 1);
    assert_non_null(many);
    for (size_t i = 0; i <= SHELL_MAX_TEXT; i++)
        many[i] = "[1,"[i == 0 ? 0 : 1 + (i + 1) % 2];
    assert_int_equal(shell_parse(&tree, many, SHELL_MAX_TEXT + 1, &diag), MESH_ETOOBIG);
    shell_tree_fini(&tree);
    assert_int_equal(shell_parse(&tree, many, SHELL_MAX_TEXT, &diag), MESH_ETOOBIG);
    shell_tree_fini(&tree);
    free(many);
}

TEST(variables_are_bounded)
{
    char line[32], text[32];
    struct shell_diagnostic diag;
    for (int i = 0; i < SHELL_MAX_VARIABLES; i++) {
        snprintf(line, sizeof line, "v%d = %d", i, i);
        assert_int_equal(evaluate(line, text, sizeof text, &diag), MESH_OK);
    }
    fails("w = 1", 0, "expected at most 256 variables");
    gives("v7 = :again", ":again");
    gives("{v7, v255}", "{:again, 255}");
}
