#include <stdio.h>

#include <mesh.h>

extern const mesh_module adder;
extern const mesh_store files;

static int add(int n)
{
    const mesh_node_options options = {.size = sizeof options, .store = &files};
    mesh_node *node = NULL;
    if (mesh_node_start(&options, &node) || mesh_register_module(node, &adder) ||
        mesh_register_capability(node, "math", NULL))
        return 1;
    const mesh_request to = {.module = "Adder", .capability = "math", .id = mesh_str("a")};
    mesh_result result;
    char text[64];
    if (mesh_callf(node, &to, &result, "~i", n) == MESH_OK)
        printf("%s\n", mesh_inspect_text(result.value, text, sizeof text));
    mesh_result_release(&result);
    return mesh_node_stop(node);
}

int main(void)
{
    return add(3) || add(4);
}
