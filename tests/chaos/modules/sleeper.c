/* The module of the mixed scenario's C nodes, like Sleeper in mixed/member.ex: it replies with its message, and for
 * {:sleep, Ms} only after that time. */
#include <poll.h>

#include <mesh.h>

static void sleeper_wait(void *ms)
{
    poll(NULL, 0, *(const int *)ms);
}

static int sleeper_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int ms;
    (void)state;
    const int rc = mesh_match(message, "{:sleep, ~i}", &ms) == MESH_OK
                       ? mesh_blocking(mesh_process_node(self), sleeper_wait, &ms)
                       : MESH_OK;
    return rc ? rc : mesh_reply(from, message);
}

static const mesh_module sleeper_module = {
    .size = sizeof sleeper_module, .name = "Sleeper", .handle_call = sleeper_call};

MESH_PLUGIN(&sleeper_module);
