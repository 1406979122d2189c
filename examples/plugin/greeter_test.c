/* Test of the greeter example, which loads the shared object into a test node. */
#include <string.h>

#include <mesh_test.h>

#include "../support/check.h"

static void expect(mesh_node *node, const char *message, const char *outcome)
{
    CHECK(strcmp(mesh_test_call(node, "hall", "Greeter", "door", message), outcome) == 0);
}

int main(int argc, char **argv)
{
    /* A greeter has no snapshot, so it loses its count after a minute without calls. */
    const mesh_node_options options = {.size = sizeof options, .idle_timeout_ms = 60000};
    mesh_node *node = NULL;
    CHECK(argc == 2);
    mesh_test_begin(1);
    mesh_test_strict();
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    CHECK(mesh_load_modules(node, argv[1], NULL, NULL) == MESH_OK);
    CHECK(mesh_register_capability(node, "hall", NULL) == MESH_OK);
    expect(node, "{:greet, \"Ada\"}", "{:hello, \"Ada\", 1}");
    mesh_test_advance(50000);
    expect(node, "{:greet, \"Bob\"}", "{:hello, \"Bob\", 2}");
    mesh_test_advance(70000);
    expect(node, "{:greet, \"Eve\"}", "{:hello, \"Eve\", 1}");
    mesh_test_end(); /* stops the node */
    return 0;
}
