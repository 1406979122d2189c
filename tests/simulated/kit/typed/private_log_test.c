/* Tests that the log shows only the types of a typed actor's wrong values, and that only the caller gets the values
 * themselves. */
#include <mesh/actor.h>
#include <mesh/fetch.h>
#include <mesh_test.h>

#include "base/term/local_buf.h"
#include "support/check.h"
#include "support/logged.h"

enum { GIVEN_UP_MS = 3600000 };

struct order {
    int8_t qty;
};
MESH_FIELDS(order, qty);

struct vault {
    int sum;
};
MESH_FIELDS(vault, sum);
MESH_METHODS(vault, "Vault", (void, add, (struct order)), (void, post, (mesh_process *, mesh_term)),
             (void, remind, (mesh_process *, mesh_term)), (void, ask, (void)), (void, fetch, (mesh_process *)));

/* The module that is really registered as "Other" replies with a string, and not with this int. */
MESH_METHODS(other, "Other", (int, total, (void)));

static mesh_node *node;
static mesh_store *store;
static const mesh_request ada = {.capability = "c", .module = "Vault", .id = {"ada", 3}};

int vault_add(struct vault *v, struct order order)
{
    v->sum += order.qty;
    return MESH_OK;
}

int vault_post(struct vault *v, mesh_process *self, mesh_term message)
{
    (void)v;
    return mesh_postf(self, &((mesh_request){.capability = "c", .id = mesh_str("bob"), .module = "Vault"}), "~t",
                      message);
}

int vault_remind(struct vault *v, mesh_process *self, mesh_term message)
{
    (void)v;
    return mesh_remind(self, "later", 0, 0, message);
}

int vault_ask(struct vault *v)
{
    return mesh_invoke(node, &((mesh_request){.capability = "c", .id = mesh_str("bob")}), NULL, other_total, &v->sum);
}

int vault_fetch(struct vault *v, mesh_process *self)
{
    (void)v;
    return mesh_fetch(self, "token",
                      &(mesh_fetch_request){.size = sizeof(mesh_fetch_request), .url = "https://a.test/"}, NULL);
}

MESH_ACTOR(vault, .reminder_attempts = 2);

static void start_node(const mesh_module *module)
{
    const mesh_node_options options = {.size = sizeof options, .store = store, .log = logged_sink};
    assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
    assert_int_equal(mesh_register_module(node, module), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
}

static int begin(void **state)
{
    (void)state;
    mesh_test_begin(0);
    logged_clear();
    store = mesh_test_store();
    start_node(&vault_module);
    return 0;
}

static int end(void **state)
{
    (void)state;
    mesh_test_end();
    return 0;
}

FIXTURE(begin, end)

static const char *call(const char *message)
{
    return mesh_test_call(node, "c", "Vault", "ada", message);
}

/* Asserts that the log gets a matching line, and no private value. */
static void assert_private(const char *line)
{
    mesh_test_advance(GIVEN_UP_MS);
    assert_int_equal(logged_count("*hunter2*") + logged_count("*31337*"), 0);
    assert_logged("%s", line);
    logged_clear();
}

TEST(a_caller_gets_the_value)
{
    assert_non_null(strstr(call("{:add, %{qty: \"hunter2\"}}"), "got \\\"hunter2\\\""));
    assert_non_null(strstr(call("{:add, [qty: 31337]}"), "31337 is out of range"));
    assert_string_equal(call("\"hunter2\""), "{:error, {:unknown_method, \"hunter2\"}}");
    assert_int_equal(logged_count("WARN *"), 0);
}

TEST(a_cast_is_logged_with_the_type)
{
    static const char *const cases[][2] = {
        {"{:add, \"hunter2\"}", "*:add*argument 1: expected order, got <string>*"},
        {"{:add, [qty: :hunter2]}", "*argument 1.qty: expected integer, got <atom>*"},
        {"{:add, %{qty: 31337}}", "*argument 1.qty: <integer> is out of range*"},
        {"{:add, %{\"hunter2\" => 1}}", "*unknown field <string>*"},
        {"{:add, %{qyt: \"hunter2\"}}", "*unknown field :qyt*"},
        {"{:ad, \"hunter2\"}", "*{:unknown_method, :ad}*"},
        {"%{password: \"hunter2\"}", "*:unknown_method*<map>*"},
        {"\"hunter2\"", "*:unknown_method*<string>*"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        LOCAL_BUF(message);
        assert_int_equal(mesh_parse(cases[i][0], strlen(cases[i][0]), &message, NULL), MESH_OK);
        assert_int_equal(mesh_castf(node, &ada, "~t", mesh_buf_term(&message)), MESH_OK);
        assert_private(cases[i][1]);
    }
}

TEST(saved_messages_are_logged_without_their_payloads)
{
    assert_string_equal(call("{:post, {:add, \"hunter2\"}}"), ":ok");
    assert_private("ERROR message given up; * letter=\"{:returned, *{:add, <string>}}\"*");
    assert_string_equal(call("{:post, \"hunter2\"}"), ":ok");
    assert_private("WARN post given up; *:unknown_method*<string>*");
    assert_string_equal(call("{:remind, {:add, %{qty: 31337}}}"), ":ok");
    assert_private("ERROR message given up; * letter=\"{:reminder, *{:add, %{:qty => <integer>}}}\"* name=\"later\"");
}

TEST(an_unhandled_response_is_logged_without_its_body)
{
    assert_string_equal(call(":fetch"), ":ok");
    mesh_test_settle();
    mesh_test_respond(mesh_test_next_fetch(), 200, NULL, mesh_str("hunter2"));
    assert_private("ERROR message given up; * letter=\"{:fetched, *:unknown_method* name=\"token\"");
}

static int reply_with_text(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(from, "\"hunter2\"");
}

TEST(a_wrong_reply_is_logged_with_its_type)
{
    static const mesh_module other = {.size = sizeof other, .name = "Other", .handle_call = reply_with_text};
    assert_int_equal(mesh_register_module(node, &other), MESH_OK);
    assert_string_equal(call(":ask"), "MESH_ECRASHED");
    assert_private("WARN message failed *expected integer, got <string>*");
}

static int refuse_argument(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(from, "{:error, {:bad_argument, :total, ~s}}", "argument 1.qty: 31337 is out of range");
}

TEST(a_caller_that_passes_a_bad_argument_on_logs_only_its_place)
{
    static const mesh_module other = {.size = sizeof other, .name = "Other", .handle_call = refuse_argument};
    assert_int_equal(mesh_register_module(node, &other), MESH_OK);
    assert_string_equal(call(":ask"), "MESH_ECRASHED");
    assert_private("WARN message failed *:refused*:bad_argument, :total, *argument 1.qty*");
}

static int save_text(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state;
    return mesh_build(out, "%{sum: \"hunter2\"}");
}

static int restore_nothing(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)saved, (void)state;
    return MESH_OK;
}

TEST(an_unreadable_state_is_logged_with_its_type)
{
    static const mesh_module earlier = {.size = sizeof earlier,
                                        .name = "Vault",
                                        .handle_call = reply_with_text,
                                        .snapshot = save_text,
                                        .restore = restore_nothing,
                                        .durable = true};
    mesh_test_crash(node);
    start_node(&earlier);
    assert_string_equal(call(":save"), "\"hunter2\"");
    mesh_test_crash(node);
    start_node(&vault_module);
    assert_string_equal(call(":ask"), "MESH_EINIT");
    assert_private("WARN process failed to start *field sum: expected an integer, got <string>*");
}
