/* Tests that requests for unknown modules and capabilities use up no resources of a node, however many different names
 * they have. */
#include "simulated/kit/diary.h"

#include <stdio.h>
#include <string.h>

#include <mesh.h>

#include "actor/runtime/routing/absent.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"

enum { NAMES = 4200 /* more than the number of classes that a node can have */, MOVED_MS = 6000 };

static mesh_node *server, *client;

static mesh_node *start(const char *name)
{
    return new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR});
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(0);
    server = start("server@test");
    client = start("client@test");
    diary_register(server);
    mesh_test_advance(MOVED_MS);
    return 0;
}

FIXTURE(set_up, diary_end)

static int call(mesh_node *node, const char *capability, const char *module)
{
    const mesh_request request = {.capability = capability, .module = module, .id = mesh_str("x")};
    mesh_result result;
    const int rc = mesh_call(node, &request, &result);
    mesh_result_release(&result);
    return rc;
}

static uint64_t calls_timed(mesh_node *node, const char *capability)
{
    mesh_times handlers, calls;
    return mesh_times_read(node, capability, NULL, &handlers, &calls) == MESH_OK ? calls.count : UINT64_MAX;
}

/* A task runs on a worker, whose cache of classes a plain thread does not use. */
static int call_unknown_names(mesh_node *node, void *arg)
{
    (void)arg;
    for (int i = 0; i < NAMES; i++) {
        char name[16];
        snprintf(name, sizeof name, "name_%d", i);
        if (call(node, "diary", name) != MESH_ENOMODULE || call(node, name, "Diary") != MESH_ENOCAPABILITY)
            return MESH_EINVAL;
    }
    return MESH_OK;
}

TEST(unknown_names_do_not_lock_out_a_local_module)
{
    assert_int_equal(call_unknown_names(server, NULL), MESH_OK);
    assert_int_equal(call(server, "diary", "Diary"), MESH_OK);
    assert_int_equal(calls_timed(server, "name_1"), UINT64_MAX);
}

TEST(unknown_names_do_not_lock_out_a_remote_module)
{
    mesh_task *task;
    int rc = -1;
    assert_int_equal(mesh_spawn(client, call_unknown_names, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, MESH_NEVER, &rc), MESH_OK);
    assert_int_equal(rc, MESH_OK);
    assert_int_equal(call(client, "diary", "Diary"), MESH_OK);
    assert_int_equal(call(server, "diary", "Diary"), MESH_OK);
    assert_int_equal(calls_timed(client, "diary"), NAMES + 1);
}

TEST(capabilities_that_have_gone_pass_on_their_statistics)
{
    enum { PASSING = 100 };
    char name[16];
    assert_int_equal(call(client, "diary", "Diary"), MESH_OK);
    for (int i = 0; i < PASSING; i++) {
        snprintf(name, sizeof name, "passing_%d", i);
        serve_shards(server, name, 1);
        mesh_test_advance(1000);
        assert_int_equal(call(client, name, "Diary"), MESH_OK);
        assert_int_equal(calls_timed(client, name), 1);
        assert_int_equal(mesh_unregister_capabilities(server, (const char *[]){name}, 1), MESH_OK);
        read_diary();
    }
    assert_int_equal(calls_timed(client, "passing_0"), UINT64_MAX);
    assert_int_equal(calls_timed(client, "diary"), 1);
    assert_int_equal(calls_timed(client, NULL), 1 + PASSING);
    assert_in_range(server->runtime.class_count, 1, CAPABILITIES_REMOVED_KEPT + 2);
    mesh_test_advance(3 * (uint64_t)RECALL_WAIT_MS);
    int routed = 0;
    for (size_t i = 0; i < RECALL_BUCKETS; i++)
        routed += client->membership->recalls.capabilities[i] != NULL;
    assert_int_equal(routed, 1);

    serve_shards(client, "passing_0", 1);
    diary_register(client);
    mesh_test_advance(MOVED_MS);
    assert_int_equal(call(server, "passing_0", "Diary"), MESH_OK);
    serve_shards(server, "passing_1", 1);
    mesh_test_advance(MOVED_MS);
    assert_int_equal(call(client, "passing_1", "Diary"), MESH_OK);
}

static int call_passing(mesh_node *node, void *name)
{
    return call(node, name, "Diary");
}

/* A worker's cache keeps a class alive, and with it the class's index. Emptying the cache must release every
 * reference. */
TEST(a_worker_releases_the_classes_that_it_has_called)
{
    enum { PASSING = 100 };
    char name[16];
    for (int i = 0; i < PASSING; i++) {
        mesh_task *task;
        int rc = -1;
        snprintf(name, sizeof name, "passing_%d", i);
        serve_shards(server, name, 1);
        mesh_test_advance(1000);
        for (int k = 0; k < 2; k++) { /* The second call finds the class and its route in the caches. */
            assert_int_equal(mesh_spawn(client, call_passing, name, &task), MESH_OK);
            assert_int_equal(mesh_await(task, MESH_NEVER, &rc), MESH_OK);
            assert_int_equal(rc, MESH_OK);
        }
        assert_int_equal(mesh_unregister_capabilities(server, (const char *[]){name}, 1), MESH_OK);
        read_diary();
    }
    /* The index of the first class was freed for reuse. */
    assert_int_equal(calls_timed(client, "passing_0"), UINT64_MAX);
    assert_int_equal(calls_timed(client, NULL), 2 * PASSING);
}

static uint32_t index_at_client(int module, int capability)
{
    char module_name[16], capability_name[16];
    struct class *class;
    snprintf(module_name, sizeof module_name, "M%d", module);
    snprintf(capability_name, sizeof capability_name, "c%d", capability);
    assert_int_equal(runtime_class(&client->runtime, NULL, module_name, capability_name, &class), MESH_OK);
    const uint32_t index = class_index_of(class);
    class_release(class);
    return index;
}

TEST(remote_classes_beyond_the_limit_share_an_index)
{
    enum { EACH = 64 };
    char name[16];
    for (int i = 0; i < EACH; i++) {
        snprintf(name, sizeof name, "M%d", i);
        assert_int_equal(mesh_register_module(client, &(mesh_module){sizeof(mesh_module), .name = name}), MESH_OK);
        snprintf(name, sizeof name, "c%d", i);
        serve_shards(server, name, 1);
    }
    mesh_test_advance(1000);
    for (int i = 0; i < EACH * EACH; i++)
        assert_int_equal(index_at_client(i / EACH, i % EACH) == CLASS_UNLISTED, i == EACH * EACH - 1);
    assert_int_equal(times_reached(client, "remote_classes"), 1);
    assert_int_equal(call(client, "diary", "Diary"), MESH_OK);
    assert_int_equal(mesh_unregister_capabilities(server, (const char *[]){"c0"}, 1), MESH_OK);
    mesh_test_advance(MOVED_MS);
    for (int tries = 0; index_at_client(EACH - 1, EACH - 1) == CLASS_UNLISTED; tries++)
        assert_true(tries < EACH); /* Each try examines only a few slots. */
    record_recovery("remote_classes");
}
