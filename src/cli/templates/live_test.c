/* Tests the module. The test kit (mesh_test.h) uses no threads, no network, a store in memory and a simulated clock, so
 * the test never waits. Its clients stand in for browsers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh_test.h>

#include "@NAME@.c"

/* Unlike assert, CHECK also runs with NDEBUG, so its condition may have effects. */
#define CHECK(condition)                                                                                               \
    ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: check failed: %s\n", __FILE__, __LINE__, #condition), abort()))

/* Both terms are in Elixir syntax. */
static void expect(const char *got, const char *wanted)
{
    if (got != NULL && strcmp(got, wanted) == 0)
        return;
    fprintf(stderr, "@MODULE@: expected %s, got %s\n", wanted, got != NULL ? got : "nothing");
    exit(1);
}

static mesh_node *start_node(mesh_store *store)
{
    const mesh_node_options options = {.size = sizeof options, .store = store};
    mesh_node *node = NULL;
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    CHECK(mesh_register_module(node, &counter_module) == MESH_OK);
    CHECK(mesh_register_capability(node, "@NAME@", NULL) == MESH_OK);
    return node;
}

int main(void)
{
    mesh_test_begin(1);
    mesh_test_strict(); /* mistakes that would lose data fail the test */
    mesh_store *store = mesh_test_store();
    mesh_node *node = start_node(store);

    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL), *bob = mesh_test_connect(node, "bob", NULL);
    expect(mesh_test_client_join(ada, "@NAME@", "@MODULE@", "main", NULL), "{:ok, %{last: \"\", total: 0}}");
    expect(mesh_test_client_join(bob, "@NAME@", "@MODULE@", "main", NULL), "{:ok, %{last: \"\", total: 0}}");
    expect(mesh_test_client_push(ada, "add", "%{value: 2}"), "{:ok, nil}");
    expect(mesh_test_client_next(bob), "{\"changed\", %{last: \"ada\", total: 2}}");
    expect(mesh_test_client_push(bob, "add", "%{value: 0}"), "{:error, 422, \"The amount must be from 1 to 100.\"}");

    mesh_test_crash(node); /* kills the node */
    node = start_node(store);
    const mesh_request shared = {.capability = "@NAME@", .id = mesh_str("main")};
    int64_t total;
    CHECK(mesh_invoke(node, &shared, NULL, counter_read, &total) == MESH_OK && total == 2);

    mesh_test_end(); /* stops the node */
    puts("@MODULE@: all tests passed");
    return 0;
}
