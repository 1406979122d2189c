/* Built-ins of `mesh shell`: the API of Elixir Mesh 0.1.4, part of Elixir's Node, :rpc.call, and demo modules. */
#ifndef CLI_SHELL_FUNCTIONS_H
#define CLI_SHELL_FUNCTIONS_H

#include <mesh/node.h>

/* Describes a failed function call. */
struct shell_call_error {
    unsigned argument; /* the invalid argument, from 1; 0 for the call as a whole */
    char why[256];     /* empty: the text of the error code */
};

struct shell_call;

struct shell_function {
    const char *module; /* in shell syntax: "Mesh", ":rpc" */
    const char *name;
    uint32_t arity;
    /* A letter for each argument: r request, c capability, n node, m module, f function, i id, s shard, - other. */
    const char *arg_kinds;
    const char *usage;   /* "Mesh.shard_for(id)" */
    const char *summary; /* complete sentences */
    int (*run)(const struct shell_call *call);
};

enum { SHELL_MAX_ARITY = 5, SHELL_ANY_ARITY = INT32_MAX /* for shell_function_find */ };

extern const struct shell_function shell_functions[];
extern const size_t shell_function_count;

/* Looks up a function by module atom (Elixir.Mesh, rpc), name and arity. Returns NULL if there is none. */
const struct shell_function *shell_function_find(mesh_bytes module, mesh_bytes name, uint32_t arity);

/* Calls the function with the arguments that are encoded consecutively in `given`, and replaces the contents of `out`
 * with the result. An invalid argument sets `call_error`. May block. */
int shell_function_run(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
                       struct shell_call_error *call_error);

/* Waits up to about a second until the node is listed for these capabilities. In a cluster, registration takes effect
 * asynchronously, and the next expression should see it. */
void shell_await_capabilities(mesh_node *node, const char *const *names, size_t count);

#endif
