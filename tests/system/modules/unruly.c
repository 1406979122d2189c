/* A shared object with a module that misbehaves as its message says: "abort", "hang", "print" or "orphan". */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mesh.h>

static int unruly_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    if (mesh_match(message, "\"abort\"") == MESH_OK)
        abort();
    if (mesh_match(message, "\"hang\"") == MESH_OK) {
        fputs("hanging\n", stderr);
        for (;;)
            pause();
    }
    if (mesh_match(message, "\"print\"") == MESH_OK)
        return mesh_replyf(from, "~i", puts("left in the buffer of stdout"));
    const int status = system("sleep 1000 & exit 7"); /* NOLINT(cert-env33-c): the command is constant */
    return mesh_replyf(from, "~i", WEXITSTATUS(status));
}

static const mesh_module unruly_module = {.size = sizeof unruly_module, .name = "Unruly", .handle_call = unruly_call};

MESH_PLUGIN(&unruly_module);
