/* After mesh_test_crash, the killed node runs no callback except terminate, and the other nodes still do not rely on
 * their own copies of durable states. */
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/scripted.h"

static int runs[SCRIPTED_CALLBACKS];

static int count_run(const struct scripted_frame *frame)
{
    runs[frame->callback]++;
    return MESH_OK;
}

TEST(the_end_of_the_test_only_terminates_a_killed_node)
{
    for (int is_durable = 0; is_durable < 2; is_durable++) {
        mesh_module module = scripted_module("Order");
        const mesh_request running = scripted_at("Order", "a"), fresh = scripted_at("Order", "b");
        module.durable = is_durable;
        scripted_begin(0, false);
        mesh_node *node = scripted_node((mesh_node_options){0});
        scripted_serve(node, &module);
        (void)scripted_call(node, "Order", "a", "{:fetch, \"charge\", []}");
        assert_non_null(mesh_test_next_fetch());
        assert_int_equal(mesh_castf(node, &running, "[]"), MESH_OK);
        assert_int_equal(mesh_castf(node, &fresh, "[]"), MESH_OK);
        mesh_test_crash(node);
        memset(runs, 0, sizeof runs);
        scripted.hook = count_run;
        scripted_end();
        for (int callback = 0; callback < SCRIPTED_CALLBACKS; callback++)
            assert_int_equal(runs[callback], callback == SCRIPTED_TERMINATE);
    }
}

static mesh_node *join(const char *name, mesh_store *store)
{
    mesh_module module = scripted_module("Counter");
    module.durable = true;
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .store = store});
    scripted_serve(node, &module);
    return node;
}

TEST(the_last_node_of_a_store_reads_what_the_other_has_saved)
{
    scripted_begin(0, false);
    mesh_store *store = mesh_test_store();
    mesh_node *a = join("a@host", store), *b = join("b@host", store);
    mesh_test_advance(5000);
    mesh_test_cut(a, b);
    mesh_test_advance(10000);
    assert_string_equal(scripted_call(a, "Counter", "x", "{:add, 1}"), "1");
    assert_string_equal(scripted_call(b, "Counter", "x", "{:add, 1}"), "2");
    mesh_test_crash(b);
    mesh_test_advance(1000);
    assert_string_equal(scripted_call(a, "Counter", "x", "[]"), "2");
    scripted_end();
}
