/* The n-th allocation fails while a process changes, is passivated and starts again. A change may then be lost only if
 * the node counts a failed save. The tests run in the test kit. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/refuse.h"
#include "support/store/fake.h"

/* This padding makes the snapshot too large for a slab. */
static const char padding_bytes[20000];
static const mesh_bytes padding = {padding_bytes, sizeof padding_bytes};

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t n = 0;
    (void)self;
    assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    return mesh_replyf(from, "~i", *(int64_t *)state += n);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "{~i, ~b}", *(const int64_t *)state, padding);
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "{~i, _}", (int64_t *)state);
}

static mesh_node *node;
static char id[16];

/* Adds n to the counter. Returns the new sum, or -1 after an error. */
static int64_t add(int64_t n)
{
    const mesh_request request = {.capability = "math", .module = "Counter", .id = mesh_str(id)};
    mesh_result result;
    int64_t sum = -1;
    if (mesh_callf(node, &request, &result, "~i", n) == MESH_OK)
        assert_int_equal(mesh_match(result.value, "~i", &sum), MESH_OK);
    mesh_result_release(&result);
    return sum;
}

/*
 * Runs the workload with a failure of the n-th allocation. If `fake` is not NULL, its next load fails too, so the node
 * has to keep the snapshot. Returns whether an allocation was refused.
 */
static bool play(int n, struct fake *fake)
{
    const uint64_t failures = stats_of(node).save_failures;
    snprintf(id, sizeof id, "%d", n);
    assert_int_equal(add(1), 1);
    assert_int_equal(mesh_passivate(node, "math", 0, NULL), MESH_OK);

    refuse_after(n);
    const int64_t changed = add(1);
    if (fake != NULL)
        fake->load_fails = 1;
    (void)mesh_passivate(node, "math", 0, NULL);
    (void)add(0);
    const bool refused = !refuse_end();

    if (fake != NULL)
        fake->load_fails = 0;
    mesh_test_advance(3000);
    const int64_t sum = add(0);
    if (stats_of(node).save_failures == failures ? sum != (changed > 0 ? 2 : 1) : !refused || sum < 0 || sum > 2)
        fail_msg("allocation %d: the sum is %d after the reply %d", n, (int)sum, (int)changed);
    return refused;
}

static void play_all(const mesh_store *store, bool awake, struct fake *failing)
{
    const mesh_module counter = {.size = sizeof counter,
                                 .name = "Counter",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = handle_call,
                                 .snapshot = snapshot,
                                 .restore = restore,
                                 .awake = awake};
    int n = 0;
    node = new_node((mesh_node_options){.log = logged_sink, .store = store});
    serve_module(node, &counter, "math");
    while (play(n, failing))
        n++;
    assert_true(n >= 4);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(in_the_memory_of_the_node)
{
    mesh_test_begin(0);
    play_all(NULL, false, NULL);
    mesh_test_end();
}

static void play_with_store(bool awake, bool fails)
{
    struct fake fake;
    mesh_test_begin(0);
    fake_init(&fake);
    struct store *store = fake_open(&fake, false);
    const mesh_store adapter = store_adapter_of(store);
    play_all(&adapter, awake, fails ? &fake : NULL);
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
}

TEST(in_a_store_with_an_awake_beacon)
{
    play_with_store(true, false);
}

TEST(kept_for_a_retry)
{
    play_with_store(false, true);
}

int main(void)
{
    refuse_spare_calloc();
    return cases_run(NULL, NULL);
}
