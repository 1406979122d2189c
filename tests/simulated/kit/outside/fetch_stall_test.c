/* A node can lose its lease without a pause of its machine: a worker that gets no stack runs nothing either. A process
 * that loses its shard meanwhile runs no more handlers, so it ends without the outcomes of its fetches. */
#include "simulated/kit/outside/fetcher.h"

#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/threads/shortage.h"
#include "base/util/threads/simulation.h"
#include "support/kit/fibers.h"
#include "support/logged.h"

enum { STALL_MS = 1500 };

static bool first_node_lacks_stacks(void *context, enum shortage_kind kind)
{
    (void)context;
    return kind == SHORTAGE_STACK && simulation_here()->origin == 1;
}

/* Begins a drain. A durable process that ends waits for its save, even if that takes the worker's last stack. */
static void stall_worker(void)
{
    const mesh_request to = {.capability = "shop", .module = "Saved", .id = mesh_str(scene.id)};
    assert_string_equal(mesh_test_call(scene.node, "shop", "Saved", scene.id, ":node"), ":a@test");
    scene.database.away_until_ns = clock_now_ns() + STALL_MS * NS_PER_MS;
    assert_int_equal(mesh_castf(scene.node, &to, "{:block, 50}"), MESH_OK);
    assert_int_equal(mesh_castf(scene.node, &to, ":forget"), MESH_OK);
    assert_int_equal(mesh_drain(scene.node, 10), MESH_ETIMEOUT);
    shortage_set_hook(first_node_lacks_stacks, NULL);
    mesh_test_advance(50);
}

TEST(a_process_that_loses_its_shard_during_a_stall_drops_its_fetches)
{
    scene_begin(NULL);
    fibers_model_threads();
    scene.node = scene_add_node("a@test");
    mesh_node *peer = scene_add_node("b@test");
    scene.module = "Plain";
    scene.id = "ivy"; /* The shard of this id is on the first node. */
    mesh_test_advance(5000);
    assert_string_equal(ask("{:fetch, \"a\"}"), ":ok");
    const mesh_test_fetch *request = await_request(0);
    stall_worker();
    mesh_test_break(scene.node, peer);
    mesh_test_advance(STALL_MS);
    shortage_set_hook(NULL, NULL);
    mesh_test_advance(5000);
    assert_logged("WARN node was paused*");
    assert_logged("WARN fetch dropped; its process is ending * fetch=\"a\"");
    assert_false(request->is_open);
    assert_string_equal(heard(), "");
    assert_string_equal(ask("{:pending, \"a\"}"), "false");
    scene_end();
}
