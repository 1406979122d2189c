/* Loads @NAME@.so into a test node and checks its replies. The test kit (mesh_test.h) uses no threads, no network, a
 * store in memory and a simulated clock, so the test never waits. Its clients stand in for browsers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh_test.h>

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
    mesh_reason reason = {""};
    mesh_node *node = NULL;
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_load_modules(node, "./@NAME@.so", NULL, &reason);
    error = error ? error : mesh_register_capability(node, "@NAME@", NULL);
    expect(reason.text[0] != '\0' ? reason.text : mesh_error_name(error), "MESH_OK");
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

    mesh_test_crash(node);
    expect(mesh_test_call(start_node(store), "@NAME@", "@MODULE@", "main", ":read"), "2");

    mesh_test_end();
    puts("@MODULE@: all tests passed");
    return 0;
}
