/*
 * Tests that the strings of a process's state stay allocated until the tasks of that state have ended, and no longer,
 * even if the process restarts at the same address.
 */
#include "support/check.h"

#include <malloc.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/scheduler/task.h"
#include "support/fixtures/setup.h"

enum { SHORT_MS = 10, LONG_MS = 100000, TEXT_BYTES = 1 << 16, RESTARTS = 50 };

struct job {
    char *text;
};

static const mesh_field job_fields[] = {MESH_FIELD(struct job, text), {0}};

static int starts, intact;

/* Fills the text of each new state with another letter, so that a read of reused memory shows. */
static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    char *text = calloc(1, TEXT_BYTES);
    (void)self, (void)init_arg;
    assert_non_null(text);
    ((struct job *)state)->text = memset(text, 'A' + starts++, TEXT_BYTES - 1);
    return MESH_OK;
}

struct reading {
    const char *text;
    char letter;
    uint32_t after_ms;
};

static int read_later(mesh_node *node, void *arg)
{
    struct reading *r = arg;
    (void)node;
    assert_int_equal(task_sleep(r->after_ms), MESH_OK);
    intact += r->text[0] == r->letter;
    return MESH_OK;
}

/* Spawns a reader after the process has restarted. That reader also belongs to the earlier state. */
static int delegate(mesh_node *node, void *reading)
{
    assert_int_equal(task_sleep(1), MESH_OK);
    return mesh_spawn(node, read_later, reading, NULL);
}

static int spawn_and_stop(mesh_process *self, void *state, mesh_term message)
{
    static struct reading readings[RESTARTS];
    const char *text = ((struct job *)state)->text;
    struct reading *r = &readings[starts - 1];
    (void)message;
    *r = (struct reading){text, text[0], starts == 1 ? LONG_MS : SHORT_MS};
    assert_int_equal(mesh_spawn(mesh_process_node(self), delegate, r, NULL), MESH_OK);
    return mesh_stopf(self, ":normal");
}

/* Returns the bytes that malloc has allocated, or 0 under a sanitizer, which has its own allocator. */
static size_t allocated_bytes(void)
{
    return mallinfo2().uordblks;
}

TEST(each_state_keeps_its_strings_for_its_own_tasks)
{
    const mesh_module module = {
        .size = sizeof module, .name = "Job", .fields = job_fields, .init = init, .handle_cast = spawn_and_stop};
    const mesh_request to = {.capability = "c", .module = "Job", .id = mesh_str("x")};
    mesh_node *node;
    mesh_test_begin(0);
    assert_int_equal(mesh_node_start(&(mesh_node_options){.size = sizeof(mesh_node_options)}, &node), MESH_OK);
    serve_module(node, &module, "c");
    const size_t before = allocated_bytes();
    for (int i = 0; i < RESTARTS; i++)
        assert_int_equal(mesh_castf(node, &to, ":go"), MESH_OK);
    mesh_test_advance(LONG_MS / 2);
    assert_int_equal(intact, RESTARTS - 1);
    assert_true(allocated_bytes() < before + (size_t)RESTARTS * TEXT_BYTES / 2);
    mesh_test_advance(LONG_MS);
    assert_int_equal(intact, RESTARTS);
    mesh_test_end();
}
