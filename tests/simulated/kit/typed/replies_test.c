/* Tests what typed callers in C and C++ make of the replies in vectors/replies.txt, from typed and plain callees, on
 * their own node and on another. cli_elixir_replies_test.sh takes the same replies from a GenServer. */
#include "support/check.h"

#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/fixtures/setup.h"

enum { LINE_BYTES = 256, SHARDS = 8, MOVED_MS = 6000, CASES_MIN = 90 };
enum column { CALLERS, TYPE, REPLY, FROM_TYPED, FROM_PLAIN, COLUMNS };

extern mesh_module c_inquirer_module;
void cpp_inquirer_register(mesh_node *node);

struct typed {
    int unused;
};
MESH_FIELDS(typed, unused);
MESH_METHODS(typed, "Echo", (mesh_term, echo, (mesh_term)));

int typed_echo(struct typed *state, mesh_term wanted, mesh_term *reply)
{
    (void)state;
    *reply = wanted;
    return MESH_OK;
}

MESH_ACTOR(typed);

static int plain_echo(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term wanted;
    (void)self;
    (void)state;
    return mesh_match(message, "{:echo, ~t}", &wanted) == MESH_OK ? mesh_reply(from, wanted) : MESH_ENOMATCH;
}

static const mesh_module plain_module = {.size = sizeof plain_module, .name = "Echo", .handle_call = plain_echo};

static mesh_node *caller;

static void serve_echo(mesh_node *node, const mesh_module *echo)
{
    assert_int_equal(mesh_register_module(node, echo), MESH_OK);
    serve_shards(node, "echo", SHARDS);
}

static int begin(void **state)
{
    (void)state;
    mesh_test_begin(0);
    caller = new_joined_node((mesh_node_options){.name = "a@test"});
    assert_int_equal(mesh_register_module(caller, &c_inquirer_module), MESH_OK);
    cpp_inquirer_register(caller);
    serve_shards(caller, "inquiries", SHARDS);
    return 0;
}

FIXTURE(begin, end_test_kit)

static mesh_node *start_callee(const mesh_module *echo)
{
    mesh_node *node = new_joined_node((mesh_node_options){.name = "b@test"});
    serve_echo(node, echo);
    return node;
}

/* Splits a line into its columns, without their spaces. Returns false for a comment or an empty line. */
static bool split(char *line, const char *columns[COLUMNS])
{
    size_t count = 0;
    if (line[0] == '#' || line[0] == '\n')
        return false;
    for (char *rest, *at = strtok_r(line, "|\n", &rest); at != NULL; at = strtok_r(NULL, "|\n", &rest)) {
        for (char *end = at + strlen(at); end > at && end[-1] == ' '; end--)
            end[-1] = '\0';
        assert_true(count < COLUMNS);
        columns[count++] = at + strspn(at, " ");
    }
    if (count <= FROM_TYPED) {
        fail_msg("a line has only %zu columns", count);
        return false;
    }
    columns[FROM_PLAIN] = columns[count - 1];
    return true;
}

/* Returns whether an inquirer has the expected outcome, and prints it otherwise. */
static bool agrees(const char *inquirer, const char *id, const char *const columns[COLUMNS], enum column expected)
{
    const mesh_request to = {.capability = "inquiries", .module = inquirer, .id = mesh_str(inquirer)};
    mesh_buf wanted = {0};
    mesh_result result;
    mesh_bytes outcome;
    assert_int_equal(mesh_parse(columns[REPLY], strlen(columns[REPLY]), &wanted, NULL), MESH_OK);
    assert_int_equal(
        mesh_callf(caller, &to, &result, "{:inquire, ~s, ~s, ~t}", columns[TYPE], id, mesh_buf_term(&wanted)), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~b", &outcome), MESH_OK);
    const bool is_right =
        outcome.len == strlen(columns[expected]) && !memcmp(outcome.data, columns[expected], outcome.len);
    if (!is_right)
        print_error("%s reads %s as %s: expected %s, got %.*s\n", inquirer, columns[REPLY], columns[TYPE],
                    columns[expected], (int)outcome.len, (const char *)outcome.data);
    mesh_result_release(&result);
    mesh_buf_fini(&wanted);
    return is_right;
}

static void assert_outcomes(mesh_node *callee, enum column expected)
{
    char line[LINE_BYTES];
    const char *columns[COLUMNS];
    unsigned cases = 0, wrong = 0;
    mesh_test_advance(MOVED_MS);
    const char *id = id_owned_by(callee, "echo");
    FILE *file = fopen(MESH_VECTORS "/replies.txt", "r");
    assert_non_null(file);
    while (fgets(line, sizeof line, file) != NULL) {
        if (!split(line, columns))
            continue;
        cases++;
        wrong += strcmp(columns[CALLERS], "cpp") != 0 && !agrees("CInquirer", id, columns, expected);
        wrong += strcmp(columns[CALLERS], "c") != 0 && !agrees("CppInquirer", id, columns, expected);
    }
    fclose(file);
    assert_true(cases >= CASES_MIN);
    assert_int_equal(wrong, 0);
}

TEST(a_typed_method_keeps_the_meaning_of_its_result)
{
    serve_echo(caller, &typed_module);
    assert_outcomes(caller, FROM_TYPED);
}

/* The caller knows nothing about the module, as with a node of the previous release. */
TEST(so_does_one_that_only_another_node_has)
{
    assert_outcomes(start_callee(&typed_module), FROM_TYPED);
}

TEST(a_plain_module_is_read_like_a_gen_server)
{
    serve_echo(caller, &plain_module);
    assert_outcomes(caller, FROM_PLAIN);
}

TEST(so_is_one_that_both_nodes_serve)
{
    serve_echo(caller, &plain_module);
    assert_outcomes(start_callee(&plain_module), FROM_PLAIN);
}

TEST(a_plain_module_that_only_another_node_has_counts_as_typed)
{
    assert_outcomes(start_callee(&plain_module), FROM_TYPED);
}
