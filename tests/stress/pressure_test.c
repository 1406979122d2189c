/* Stress test with real threads of process starts that wait for memory. The kernel's memory figures are simulated, so
 * that sanitizers can run this test. */
#include "support/check.h"

#include <stdatomic.h>

#include <mesh/actor.h>

#include "base/util/minmax.h"
#include "node/assembly/node.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/rounds.h"
#include "support/store/folder.h"

enum { CAPACITY_MIB = 256, OTHERS_MIB = 200, CALLERS = 8, PATIENCE_MS = 600000 };

static atomic_int started, next_id;
static int ids;

struct tally {
    int64_t count;
};

static const mesh_field tally_fields[] = {MESH_FIELD(struct tally, count), {0}};

/* Simulates the free memory, of which each started process takes 1 MiB. */
static struct os_room measure(struct runtime *rt)
{
    (void)rt;
    const uint64_t used_mib = min_u64(OTHERS_MIB + (uint64_t)started, CAPACITY_MIB);
    return (struct os_room){.capacity_bytes = CAPACITY_MIB << 20, .bytes = (CAPACITY_MIB - used_mib) << 20};
}

static int on_start(mesh_process *self, void *state, mesh_term arg)
{
    (void)self, (void)state, (void)arg;
    started++;
    return MESH_OK;
}

static void on_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)state, (void)reason;
    started--;
}

static int on_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    ((struct tally *)state)->count++;
    return MESH_OK;
}

static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ++((struct tally *)state)->count);
}

/* Starts each id by a call or a cast, and then calls it. */
static int visit_some(mesh_node *node, void *arg)
{
    (void)arg;
    int rc = MESH_OK;
    for (int n; rc == MESH_OK && (n = atomic_fetch_add(&next_id, 1)) < ids;) {
        char id[16];
        mesh_result result = {0};
        snprintf(id, sizeof id, "%d", n);
        const mesh_request to = {.capability = "c", .module = "Tally", .id = mesh_str(id), .timeout_ms = PATIENCE_MS};
        rc = n % 2 != 0 ? mesh_cast_waitf(node, &to, ":add") : mesh_callf(node, &to, &result, ":add");
        mesh_result_release(&result);
        if (rc == MESH_OK && (rc = mesh_callf(node, &to, &result, ":add")) == MESH_OK)
            rc = mesh_match(result.value, "2");
        mesh_result_release(&result);
    }
    return rc;
}

static void serve(bool is_durable)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Tally",
                                .fields = tally_fields,
                                .durable = is_durable,
                                .init = on_start,
                                .restore = on_start,
                                .handle_call = on_call,
                                .handle_cast = on_cast,
                                .terminate = on_terminate};
    mesh_task *tasks[CALLERS];
    mesh_store *store;
    assert_int_equal(mesh_store_open(folder_path("s.db"), &store, NULL), MESH_OK);
    mesh_node *node = new_node((mesh_node_options){.workers = 2, .store = store, .log_level = MESH_LOG_ERROR});
    serve_module(node, &module, "c");
    node->runtime.pressure.measure = measure;
    node->runtime.pressure.due_ns = 0;
    ids = rounds_of(1000, 50000);
    next_id = 0;
    for (int i = 0; i < CALLERS; i++)
        assert_int_equal(mesh_spawn(node, visit_some, NULL, &tasks[i]), MESH_OK);
    for (int i = 0; i < CALLERS; i++)
        assert_int_equal(mesh_await(tasks[i], PATIENCE_MS, NULL), MESH_OK);
    assert_int_equal(times_reached(node, "memory"), 0);
    assert_true(stats_of(node).passivations > (uint64_t)ids / 2);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

FIXTURE(folder_make, folder_remove)

TEST(durable_ids_wait_and_are_served)
{
    serve(true);
}

TEST(so_are_ids_with_snapshots)
{
    serve(false);
}
