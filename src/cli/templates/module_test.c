/* Tests the module. The test kit (mesh_test.h) uses no threads, no network, a store in memory and a simulated clock, so
 * the test never waits. */
#undef NDEBUG
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <mesh_test.h>

#include "@NAME@.c"

static mesh_store *store;
static mesh_node *node;

static void start_node(void)
{
    const mesh_node_options options = {.size = sizeof options, .store = store};
    assert(mesh_node_start(&options, &node) == MESH_OK);
    assert(mesh_register_module(node, &product_module) == MESH_OK);
    assert(mesh_register_capability(node, "@NAME@", NULL) == MESH_OK);
}

static void kill_and_restart_node(void)
{
    mesh_test_settle(); /* completes the checkpoints, which follow their replies */
    mesh_test_crash(node);
    start_node();
}

static int64_t quote(const char *sku, int qty)
{
    const mesh_request to = {.capability = "@NAME@", .id = mesh_str(sku)};
    int64_t cents;
    assert(mesh_invoke(node, &to, NULL, product_quote, qty, &cents) == MESH_OK);
    return cents;
}

static void packs_are_cheaper(void)
{
    assert(quote("sku_1", 3) == 3000);
    assert(quote("sku_1", 7) == 6700); /* a pack of six plus one piece */
    assert(quote("sku_1", 100000) == 85004200);
}

static void each_change_survives_a_kill(void)
{
    const mesh_request tea = {.capability = "@NAME@", .id = mesh_str("sku_2")};
    struct product saved;
    assert(mesh_invoke(node, &tea, NULL, product_set_price, 10) == MESH_OK);
    kill_and_restart_node();
    assert(quote("sku_2", 3) == 30);
    assert(quote("sku_3", 3) == 3000); /* each product has its own price */
    kill_and_restart_node();
    assert(mesh_invoke(node, &tea, NULL, product_read, &saved) == MESH_OK && saved.quotes == 1);
}

static void invalid_arguments_are_refused(void)
{
    const mesh_request tea = {.capability = "@NAME@", .id = mesh_str("sku_2")};
    assert(mesh_invoke(node, &tea, NULL, product_quote, 0, NULL) == MESH_EREFUSED);
    assert(mesh_invoke(node, &tea, NULL, product_set_price, -1) == MESH_EREFUSED);
    assert(quote("sku_2", 3) == 30);
}

static void other_messages_are_served(void)
{
    const mesh_request jam = {.capability = "@NAME@", .module = "@MODULE@", .id = mesh_str("sku_4")};
    assert(mesh_castf(node, &jam, "%{price: 250}") == MESH_OK);
    assert(strcmp(mesh_test_call(node, "@NAME@", "@MODULE@", "sku_4", "%{qty: 3}"), "{:ok, 750}") == 0);
    assert(strcmp(mesh_test_call(node, "@NAME@", "@MODULE@", "sku_4", "%{qty: 0}"), "{:error, :qty}") == 0);
}

int main(void)
{
    mesh_test_begin(1);
    mesh_test_strict(); /* mistakes that would lose data fail the test */
    store = mesh_test_store();
    start_node();
    packs_are_cheaper();
    each_change_survives_a_kill();
    invalid_arguments_are_refused();
    other_messages_are_served();
    mesh_test_end(); /* stops the node */
    puts("@MODULE@: all tests passed");
    return 0;
}
