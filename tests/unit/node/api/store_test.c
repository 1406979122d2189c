/* Tests of mesh/store.h: process state survives a node restart, a backup and a rescue. */

#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/disk.h"
#include "support/store/folder.h"

enum { CHECKPOINTED_SUMMAND = 1000000 };

static int add(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n;
    if (mesh_match(message, "~i", &n) != MESH_OK)
        return mesh_crash(self, message);
    *sum += n;
    if (n == CHECKPOINTED_SUMMAND)
        mesh_checkpoint(self);
    if (n < 0)
        mesh_stop(self, (mesh_term){0});
    mesh_buf reply;
    mesh_buf_init(&reply);
    mesh_build(&reply, "~i", *sum);
    const int error = mesh_reply(from, mesh_buf_term(&reply));
    mesh_buf_fini(&reply);
    return error;
}

static const mesh_module plain = {.size = sizeof plain,
                                  .name = "Plain",
                                  .state_size = sizeof(int64_t),
                                  .handle_call = add,
                                  .snapshot = snapshot_int64,
                                  .restore = restore_int64};
static const mesh_module durable = {.size = sizeof durable,
                                    .name = "Durable",
                                    .state_size = sizeof(int64_t),
                                    .handle_call = add,
                                    .snapshot = snapshot_int64,
                                    .restore = restore_int64,
                                    .durable = true};

static mesh_store *open_store(const char *name)
{
    mesh_store *store = NULL;
    mesh_reason why = {""};
    if (mesh_store_open(folder_path(name), &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    return store;
}

/* The smallest stack that is allowed. With a sanitizer, functions need several times as much. */
#ifdef MESH_PERTURB
enum { SMALL_STACK_BYTES = 64 << 10 };
#else
enum { SMALL_STACK_BYTES = 16 << 10 };
#endif

static mesh_node *start(const mesh_store *store, uint32_t stack_bytes)
{
    mesh_node *node = new_node((mesh_node_options){.store = store, .stack_bytes = stack_bytes});
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    assert_int_equal(mesh_register_module(node, &durable), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "math", NULL), MESH_OK);
    return node;
}

static int64_t call(mesh_node *node, const char *module, const char *id, int n)
{
    mesh_buf message;
    mesh_buf_init(&message);
    mesh_build(&message, "~i", n);
    const mesh_request request = {
        .module = module, .capability = "math", .id = mesh_str(id), .payload = mesh_buf_term(&message)};
    mesh_result result = {0};
    int64_t sum = -1;
    assert_int_equal(mesh_call(node, &request, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &sum), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return sum;
}

FIXTURE(folder_make, folder_remove)

TEST(processes_outlive_their_node)
{
    int64_t sum = 0;
    for (int n = 1; n <= 4; n++) {
        mesh_store *store = open_store("a.db");
        for (int nodes = 0; nodes < 2; nodes++) { /* Two nodes use the store, one after the other. */
            mesh_node *node = start(store, SMALL_STACK_BYTES);
            sum += n;
            assert_int_equal(call(node, "Plain", "x", n), sum);
            assert_int_equal(call(node, "Durable", "x", n), sum);
            assert_int_equal(mesh_store_close(store), MESH_ESTUCK);
            assert_int_equal(mesh_node_stop(node), MESH_OK);
        }
        assert_int_equal(mesh_store_close(store), MESH_OK);
    }
}

TEST(many_processes_are_passivated_and_restored)
{
    enum { MANY = 2000 };
    mesh_store *store = open_store("a.db");
    mesh_node *node = start(store, 0);
    for (int round = 1; round <= 3; round++) {
        for (int i = 0; i < MANY; i++) {
            char id[16];
            snprintf(id, sizeof id, "%d", i);
            assert_int_equal(call(node, "Plain", id, i), round * i);
        }
        uint64_t count = 0, all = 0;
        while (all < MANY && mesh_passivate(node, "math", 0, &count) == MESH_OK)
            all += count;
    }
    assert_int_equal(stats_of(node).save_failures, 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

static void sleep_all(mesh_node *node, uint64_t wanted)
{
    uint64_t count = 0;
    for (uint64_t all = 0; all < wanted; all += count)
        assert_int_equal(mesh_passivate(node, "math", 0, &count), MESH_OK);
}

/* After mesh_stop, the next activation begins with init, as it does with any other store. */
TEST(mesh_stop_forgets_a_snapshot)
{
    mesh_store *store = open_store("a.db");
    mesh_node *node = start(store, 0);
    assert_int_equal(call(node, "Plain", "x", 5), 5);
    sleep_all(node, 1);
    assert_int_equal(call(node, "Plain", "x", 3), 8);
    assert_int_equal(call(node, "Plain", "x", -1), 7);
    assert_int_equal(call(node, "Plain", "x", 2), 2);
    sleep_all(node, 1);
    assert_int_equal(call(node, "Plain", "x", 2), 4);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

TEST(mesh_stop_keeps_a_checkpoint_from_before_the_file_was_reopened)
{
    const int summands[] = {CHECKPOINTED_SUMMAND, -1, 5, -1, 0}, above_checkpoint[] = {0, -1, 5, 4, 5};
    for (size_t i = 0; i < sizeof summands / sizeof *summands; i++) {
        mesh_store *store = open_store("a.db");
        mesh_node *node = start(store, 0);
        assert_int_equal(call(node, "Plain", "x", summands[i]), CHECKPOINTED_SUMMAND + above_checkpoint[i]);
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        assert_int_equal(mesh_store_close(store), MESH_OK);
    }
}

/* A disk on which all writes fail blocks neither the stop of a node nor the closing of its store. */
TEST(a_node_stops_although_saves_fail)
{
    mesh_store *store = open_store("a.db");
    mesh_node *node = new_node((mesh_node_options){.store = store, .drain_ms = 100});
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    assert_int_equal(mesh_register_module(node, &durable), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "math", NULL), MESH_OK);
    assert_int_equal(call(node, "Plain", "x", 1), 1);
    assert_int_equal(call(node, "Durable", "x", 1), 1);
    disk.write_fails = UINT32_MAX;
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    disk.write_fails = 0;
    assert_int_equal(mesh_store_close(store), MESH_OK);
    store = open_store("a.db");
    node = start(store, 0);
    assert_int_equal(call(node, "Durable", "x", 1), 2);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

TEST(a_simulated_node_has_a_real_store)
{
    for (int n = 1; n <= 2; n++) {
        mesh_test_begin(7);
        mesh_store *store = open_store("a.db");
        mesh_node *node = start(store, 0);
        char sum[8];
        snprintf(sum, sizeof sum, "%d", n);
        assert_string_equal(mesh_test_call(node, "math", "Durable", "x", "1"), sum);
        assert_string_equal(mesh_test_call(node, "math", "Plain", "x", "1"), sum);
        mesh_test_end();
        assert_int_equal(mesh_store_close(store), MESH_OK);
    }
}

TEST(copied_and_rescued_stores_are_usable)
{
    mesh_store *store = open_store("a.db");
    mesh_node *node = start(store, 0);
    assert_int_equal(call(node, "Durable", "x", 5), 5);
    mesh_reason why = {""};
    if (mesh_store_copy(store, folder_path("b.db"), &why) != MESH_OK)
        fail_msg("%s", why.text);
    assert_int_equal(mesh_store_copy(store, folder_path("b.db"), &why), MESH_EINVAL);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
    uint64_t whole = 0, damaged = 1;
    assert_int_equal(mesh_store_rescue(folder_path("a.db"), folder_path("c.db"), &whole, &damaged, NULL), MESH_OK);
    assert_true(whole > 0 && damaged == 0);
    static const char *const names[] = {"b.db", "c.db"};
    for (int i = 0; i < 2; i++) {
        store = open_store(names[i]);
        node = start(store, 0);
        assert_int_equal(call(node, "Durable", "x", 1), 6);
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        assert_int_equal(mesh_store_close(store), MESH_OK);
    }
}

TEST(errors_are_explained)
{
    mesh_store *store = NULL, own = {.size = sizeof own};
    mesh_reason why = {""};
    assert_int_equal(mesh_store_open(folder_path("none/a.db"), &store, &why), MESH_EINVAL);
    assert_non_null(strstr(why.text, "none/a.db"));
    assert_int_equal(mesh_store_open(folder_path("none/a.db"), &store, NULL), MESH_EINVAL);
    assert_int_equal(mesh_store_open(NULL, &store, &why), MESH_EINVAL);
    assert_null(store);
    assert_int_equal(mesh_store_close(NULL), MESH_OK);
    assert_int_equal(mesh_store_close(&own), MESH_EINVAL);
}

int main(void)
{
    disk_install();
    return cases_run(NULL, NULL);
}
