/* Interruptible shell calls. The function runs in a task, on a thread that may block, while the shell's thread waits
 * for the result or a signal. The last of the two frees the shared state. Stopping the node ends abandoned tasks. */
#include "cli/commands/shell.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <mesh.h>

#include "base/util/alloc.h"
#include "cli/os/shutdown.h"

struct interrupt_call {
    const struct shell_function *function;
    mesh_node *node;
    mesh_buf given, value;
    struct shell_call_error call_error;
    int error;
    int done; /* eventfd, readable once the result is complete */
    _Atomic bool complete;
    _Atomic bool released; /* set by the first of the two owners to release this */
};

static void interrupt_destroy(struct interrupt_call *a)
{
    mesh_buf_fini(&a->given);
    mesh_buf_fini(&a->value);
    if (a->done >= 0)
        close(a->done);
    free(a);
}

static void interrupt_release(struct interrupt_call *a)
{
    /* Acquire-release, so that the last owner sees the other's writes. */
    if (atomic_exchange_explicit(&a->released, true, memory_order_acq_rel))
        interrupt_destroy(a);
}

static void interrupt_work(void *arg)
{
    struct interrupt_call *a = arg;
    a->error = shell_function_run(a->function, a->node, &a->given, &a->value, &a->call_error);
}

static int interrupt_run_task(mesh_node *node, void *arg)
{
    struct interrupt_call *a = arg;
    const int error = mesh_blocking(node, interrupt_work, a);
    if (error)
        a->error = error;
    atomic_store_explicit(&a->complete, true, memory_order_release); /* pairs with the load in interrupt_run */
    eventfd_write(a->done, 1);
    interrupt_release(a);
    return MESH_OK;
}

static struct interrupt_call *interrupt_create(const struct shell_function *f, mesh_node *node, const mesh_buf *given)
{
    struct interrupt_call *a = must_calloc(1, sizeof *a);
    a->function = f;
    a->node = node;
    a->done = eventfd(0, EFD_CLOEXEC);
    mesh_buf_init(&a->given);
    mesh_buf_init(&a->value);
    if (a->done >= 0 && mesh_buf_append(&a->given, given->data, given->len) == MESH_OK)
        return a;
    interrupt_destroy(a);
    return NULL;
}

int interrupt_run(const struct shell_function *f, mesh_node *node, const mesh_buf *given, mesh_buf *out,
                  struct shell_call_error *call_error)
{
    struct interrupt_call *a = interrupt_create(f, node, given);
    if (a == NULL)
        return MESH_ENOMEM;
    int error = mesh_spawn(node, interrupt_run_task, a, NULL);
    if (error) {
        interrupt_destroy(a);
        return error;
    }
    (void)signals_await_readable(a->done);
    if (atomic_load_explicit(&a->complete, memory_order_acquire)) {
        mesh_buf_clear(out);
        *call_error = a->call_error;
        error = a->error ? a->error : mesh_buf_append(out, a->value.data, a->value.len);
    } else {
        snprintf(call_error->why, sizeof call_error->why, "interrupted; the call continues in the background");
        error = MESH_ETIMEOUT;
    }
    interrupt_release(a);
    return error;
}
