/* Tests how the admin client decodes failures, follows redirects and relays calls.
 * A script of replies replaces mesh_rpc. */

#include "base/term/local_buf.h"
#include "gateway/routes/admin_client.h"
#include "gateway/routes/gather.h"
#include "node/core/name_list.h"
#include "support/check.h"
#include "support/fixtures/terms.h"

static const char *const *replies;
static int rpc_error;
static enum admin_cause cause;
static char calls[128]; /* The calls so far, each as "NODE FUNCTION;". */
static const char *culprit;

int __wrap_mesh_rpc(mesh_node *node, const char *target, const char *module, const char *function, mesh_term args,
                    uint32_t timeout_ms, mesh_buf *value);
int __wrap_mesh_rpc(mesh_node *node, const char *target, const char *module, const char *function, mesh_term args,
                    uint32_t timeout_ms, mesh_buf *value)
{
    (void)node, (void)module, (void)args, (void)timeout_ms;
    snprintf(calls + strlen(calls), sizeof calls - strlen(calls), "%s %s;", target, function);
    const char *reply = *replies++;
    parse_new(value, reply);
    const int error = rpc_error;
    rpc_error = MESH_OK;
    return error;
}

/* The caller is the hidden node own@h, and has the peer b@h. */
const char *__wrap_mesh_node_name(const mesh_node *node);
const char *__wrap_mesh_node_name(const mesh_node *node)
{
    (void)node;
    return "own@h";
}

int __wrap_mesh_nodes(mesh_node *node, bool hidden, mesh_names **names);
int __wrap_mesh_nodes(mesh_node *node, bool hidden, mesh_names **names)
{
    (void)node;
    return name_list_create((const char *[]){"b@h"}, hidden ? 1 : 0, names);
}

static bool record_cause(const struct admin_request *request, const struct admin_failure *failure, mesh_reason *why)
{
    (void)request, (void)why;
    cause = failure->cause;
    culprit = failure->node;
    return false;
}

static int call_and_follow(const char *const *script, int error, char at[MESH_NAME_SIZE])
{
    const struct admin_request request = {.function = "show", .explain = record_cause};
    mesh_reason why;
    LOCAL_BUF(value);
    replies = script;
    rpc_error = error;
    const int rc = admin_client_call(&request, at, &value, &why);
    return rc ? rc : admin_client_follow(&request, at, &value, &why);
}

TEST(decodes_each_failure)
{
    static const struct {
        const char *reply;
        int rpc_error, error;
        enum admin_cause cause;
    } cases[] = {
        {"{:error, %{error: :MESH_ENOSTORE, text: \"\", reason: nil}}", MESH_OK, MESH_ENOSTORE, ADMIN_REFUSED},
        {"nil", MESH_ELOST, MESH_ELOST, ADMIN_NO_REPLY},
        {"{:error, %{error: :MESH_ENEWER, text: \"\", reason: nil}}", MESH_OK, MESH_ESYSTEM, ADMIN_REFUSED},
        {"{:EXIT, {:undef, []}}", MESH_ECRASHED, MESH_EINVAL, ADMIN_UNDEFINED},
        {"{:EXIT, {:system_limit, []}}", MESH_ECRASHED, MESH_EBUSY, ADMIN_OVERLOADED},
        {"{:EXIT, {:badarg, []}}", MESH_ECRASHED, MESH_ECRASHED, ADMIN_RAISED},
    };
    char at[MESH_NAME_SIZE] = "a@h";
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(call_and_follow(&cases[i].reply, cases[i].rpc_error, at), cases[i].error);
        assert_int_equal(cause, cases[i].cause);
    }
}

#define AT(node) "{:ok, %{node: \"" node "\"}}"

TEST(follows_at_most_four_redirects)
{
    static const char *const script[] = {AT("b@h"), AT("c@h"), AT("d@h"), AT("e@h"), AT("f@h"), AT("f@h")};
    char at[MESH_NAME_SIZE] = "a@h";
    assert_int_equal(call_and_follow(script + 1, MESH_OK, at), MESH_OK);
    assert_string_equal(at, "f@h");
    assert_int_equal(call_and_follow(script, MESH_OK, at), MESH_EMOVED);
    assert_int_equal(cause, ADMIN_REDIRECTED);
    assert_ptr_equal(replies, script + 5);
}

/* Calls `node` through a@h. The first rpc gives `first_reply` and `error`, and a second one succeeds. */
static int call_through(const char *node, const char *first_reply, int error)
{
    const struct admin_request request = {
        .through = "a@h", .function = "show", .args = mesh_constant("[]"), .explain = record_cause};
    mesh_reason why;
    LOCAL_BUF(value);
    replies = (const char *[]){first_reply, ":shown"};
    rpc_error = error;
    calls[0] = '\0';
    const int rc = admin_client_call(&request, node, &value, &why);
    assert_true(rc != MESH_OK || mesh_match(mesh_buf_term(&value), ":shown") == MESH_OK);
    return rc;
}

TEST(calls_directly_only_if_the_relay_cannot_serve)
{
    char reply[32];
    assert_int_equal(call_through("a@h", ":shown", MESH_OK), MESH_OK);
    assert_string_equal(calls, "a@h show;");
    assert_int_equal(call_through("b@h", "{0, :shown}", MESH_OK), MESH_OK);
    assert_string_equal(calls, "a@h ask;");
    snprintf(reply, sizeof reply, "{%d, nil}", MESH_ETIMEOUT);
    assert_int_equal(call_through("b@h", reply, MESH_OK), MESH_ETIMEOUT);
    assert_string_equal(culprit, "b@h");
    assert_int_equal(call_through("b@h", "nil", MESH_ELOST), MESH_ELOST);
    assert_string_equal(culprit, "a@h");
    assert_string_equal(calls, "a@h ask;");
    snprintf(reply, sizeof reply, "{%d, :toobig}", MESH_ECRASHED);
    assert_int_equal(call_through("b@h", reply, MESH_OK), MESH_OK);
    assert_int_equal(call_through("b@h", ":unlinked", MESH_OK), MESH_OK);
    assert_int_equal(call_through("b@h", "{0, {:error, %{error: :MESH_EDENIED}}}", MESH_OK), MESH_OK);
    assert_int_equal(call_through("b@h", "{:EXIT, {:undef, []}}", MESH_ECRASHED), MESH_OK);
    assert_string_equal(calls, "a@h ask;b@h show;");
}

static void expect_target_after_timeout(const char *target, int error, const char *next_target)
{
    static const char *const script[] = {"nil", "[]"};
    struct gather_job job = {.route = admin_route_find("/admin/capabilities"), .args = mesh_constant("[]")};
    mesh_reason why;
    LOCAL_BUF(json);
    snprintf(job.target, sizeof job.target, "%s", target);
    replies = script;
    rpc_error = MESH_ETIMEOUT;
    assert_int_equal(gather_run(&job, &json, &why), error);
    assert_string_equal(job.target, next_target);
}

TEST(a_dashboard_replaces_only_a_remote_target)
{
    expect_target_after_timeout("a@h", MESH_OK, "b@h");
    expect_target_after_timeout("own@h", MESH_ETIMEOUT, "own@h");
}
