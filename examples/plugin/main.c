/* Loads the shared objects named on the command line, and calls a process of their module Greeter. */
#include <stdio.h>

#include <mesh.h>

static int greet(mesh_node *node, const char *name)
{
    const mesh_request door = {.module = "Greeter", .capability = "hall", .id = mesh_str("door")};
    mesh_result result;
    const int error = mesh_callf(node, &door, &result, "{:greet, ~s}", name);
    char text[64];
    if (error)
        fprintf(stderr, "%s: %s\n", name, mesh_strerror(error));
    else
        printf("%s\n", mesh_inspect_text(result.value, text, sizeof text));
    mesh_result_release(&result);
    return error;
}

static int load(mesh_node *node, const char *path)
{
    mesh_reason reason;
    int error = mesh_load_modules(node, path, NULL, &reason);
    if (error)
        fprintf(stderr, "%s: %s\n", path, reason.text);
    return error;
}

int main(int argc, char **argv)
{
    const mesh_node_options options = {.size = sizeof options, .crash_reports = true};
    mesh_node *node = NULL;
    int error = mesh_node_start(&options, &node);
    for (int i = 1; i < argc && !error; i++)
        error = load(node, argv[i]);
    error = error ? error : mesh_register_capability(node, "hall", NULL);
    error = error ? error : greet(node, "Ada");
    error = error ? error : greet(node, "Grace");
    mesh_node_stop(node);
    return error != MESH_OK;
}
