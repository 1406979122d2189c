/* Tests of the bank's account, on one thread with a simulated clock and a store in memory. */
#include <string.h>

#include <mesh_test.h>

#include "../support/check.h"
#include "account.c" // NOLINT(bugprone-suspicious-include)

static void expect(mesh_node *node, const char *id, const char *message, const char *reply)
{
    CHECK(strcmp(mesh_test_call(node, "accounts", "Account", id, message), reply) == 0);
}

int main(void)
{
    mesh_test_begin(1);
    mesh_test_strict();
    const mesh_node_options options = {.size = sizeof options, .store = mesh_test_store(), .log_level = MESH_LOG_ERROR};
    mesh_node *node = NULL;
    mesh_module tested = account_module;
    tested.on_purpose = "crash"; /* the full account below refuses a post */
    CHECK(mesh_node_start(&options, &node) == MESH_OK && mesh_register_module(node, &tested) == MESH_OK);
    CHECK(mesh_register_capability(node, "accounts", NULL) == MESH_OK);
    expect(node, "ada", "{:deposit, 100}", "100");
    expect(node, "ada", "{:transfer, \"bob\", 101}", "{:error, {:balance, 100}}");
    expect(node, "ada", "{:withdraw, 101}", "{:error, {:balance, 100}}");
    expect(node, "ada", "{:transfer, \"bob\", -1}", "{:error, :bad_amount}");
    expect(node, "ada", "{:transfer, \"\", 1}", "{:error, :bad_account}");
    expect(node, "ada", "{:withdraw, -1}", "{:error, :bad_amount}");
    expect(node, "ada", "{:deposit, -1}", "{:error, :bad_amount}");
    expect(node, "ada", "{:transfer, \"bob\", 30}", "70");

    /* An account that is full refuses each credit, so the post returns, and is refunded. */
    expect(node, "eve", "{:deposit, 9223372036854775807}", "9223372036854775807");
    expect(node, "ada", "{:transfer, \"eve\", 20}", "50");
    mesh_test_advance(60000);
    expect(node, "ada", ":balance", "70");
    expect(node, "bob", ":balance", "30");
    mesh_test_end();
    return 0;
}
