/* A shared object with a module whose replies are deferred until a file exists, so that a test decides when.
 *
 * The message is the path of that file. The process creates PATH.ID when the call has arrived. If that is a
 * FIFO, the handler is stuck. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <mesh.h>

struct slow {
    mesh_from caller;
    char path[512];
};

__attribute__((constructor)) static void slow_hang_at_load(void)
{
    if (getenv("SLOW_HANGS_AT_LOAD") == NULL)
        return;
    fputs("hangs at load\n", stderr);
    for (;;)
        pause();
}

static _Atomic int slow_opening;

__attribute__((destructor)) static void slow_unload(void)
{
    if (slow_opening > 0)
        abort();
}

static int slow_look(mesh_process *self, void *state, mesh_term message)
{
    struct slow *slow = state;
    mesh_pid pid;
    if (access(slow->path, F_OK) == 0)
        return mesh_replyf(slow->caller, ":done");
    mesh_self(self, &pid);
    return mesh_send_after(mesh_process_node(self), 10, &pid, message, NULL);
}

static int slow_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct slow *slow = state;
    const mesh_bytes id = mesh_id(self);
    mesh_bytes path;
    char arrived[2 * sizeof slow->path];
    if (mesh_match(message, "~b", &path) != MESH_OK)
        return mesh_crash(self, message);
    slow->caller = from;
    snprintf(slow->path, sizeof slow->path, "%.*s", (int)path.len, (const char *)path.data);
    snprintf(arrived, sizeof arrived, "%s.%.*s", slow->path, (int)id.len, (const char *)id.data);
    slow_opening++;
    FILE *file = fopen(arrived, "we");
    slow_opening--;
    return file != NULL && fclose(file) == 0 ? slow_look(self, state, message) : MESH_ESYSTEM;
}

static const mesh_module slow_module = {.size = sizeof slow_module,
                                        .name = "Slow",
                                        .state_size = sizeof(struct slow),
                                        .handle_call = slow_call,
                                        .handle_info = slow_look};

MESH_PLUGIN(&slow_module);
