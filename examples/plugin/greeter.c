/* A shared object with two modules. Any program that links the library can load it; see main.c. */
#include <mesh.h>

/* Greets a visitor and counts the visits in the process's state. */
static int greet(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int *visits = state;
    mesh_bytes name;
    if (mesh_match(message, "{:greet, ~b}", &name) != MESH_OK)
        return mesh_crash(self, message);
    return mesh_replyf(from, "{:hello, ~b, ~i}", name, ++*visits);
}

/* Replies with the message that it received. */
static int echo(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)state;
    return mesh_reply(from, message);
}

/* A greeter lists no fields, so it counts anew after it was passivated or moved. */
static const mesh_module greeter_module = {.size = sizeof greeter_module,
                                           .name = "Greeter",
                                           .state_size = sizeof(int),
                                           .handle_call = greet,
                                           .on_purpose = "discarded_state"};
static const mesh_module echo_module = {.size = sizeof echo_module, .name = "Echo", .handle_call = echo};

MESH_PLUGIN(&greeter_module, &echo_module);
