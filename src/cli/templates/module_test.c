/* Tests the module. The test kit (mesh_test.h) uses no threads, no network, a store in memory and a simulated clock, so
 * the test never waits. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh_test.h>

#include "@NAME@.c"

/* Unlike assert, CHECK also runs with NDEBUG, so its condition may have effects. */
#define CHECK(condition)                                                                                               \
    ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: check failed: %s\n", __FILE__, __LINE__, #condition), abort()))

static mesh_store *store;
static mesh_node *node;

static void start_node(void)
{
    const mesh_node_options options = {.size = sizeof options, .store = store};
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    CHECK(mesh_register_module(node, &product_module) == MESH_OK);
    CHECK(mesh_register_capability(node, "@NAME@", NULL) == MESH_OK);
}

static void kill_and_restart_node(void)
{
    mesh_test_crash(node);
    start_node();
}

static int64_t quote(const char *sku, int qty)
{
    const mesh_request to = {.capability = "@NAME@", .id = mesh_str(sku)};
    int64_t cents;
    CHECK(mesh_invoke(node, &to, NULL, product_quote, qty, &cents) == MESH_OK);
    return cents;
}

static void packs_are_cheaper(void)
{
    CHECK(quote("sku_1", 3) == 3000);
    CHECK(quote("sku_1", 7) == 6700); /* a pack of six plus one piece */
    CHECK(quote("sku_1", 100000) == 85004200);
}

static void each_change_survives_a_kill(void)
{
    const mesh_request tea = {.capability = "@NAME@", .id = mesh_str("sku_2")};
    struct product saved;
    CHECK(mesh_invoke(node, &tea, NULL, product_set_price, 10) == MESH_OK);
    kill_and_restart_node();
    CHECK(quote("sku_2", 3) == 30);
    CHECK(quote("sku_3", 3) == 3000); /* each product has its own price */
    kill_and_restart_node();
    CHECK(mesh_invoke(node, &tea, NULL, product_read, &saved) == MESH_OK && saved.quotes == 1);
}

static void invalid_arguments_are_refused(void)
{
    const mesh_request tea = {.capability = "@NAME@", .id = mesh_str("sku_2")};
    CHECK(mesh_invoke(node, &tea, NULL, product_quote, 0, NULL) == MESH_EREFUSED);
    CHECK(mesh_invoke(node, &tea, NULL, product_set_price, -1) == MESH_EREFUSED);
    CHECK(quote("sku_2", 3) == 30);
}

static void other_messages_are_served(void)
{
    const mesh_request jam = {.capability = "@NAME@", .module = "@MODULE@", .id = mesh_str("sku_4")};
    CHECK(mesh_castf(node, &jam, "%{price: 250}") == MESH_OK);
    CHECK(strcmp(mesh_test_call(node, "@NAME@", "@MODULE@", "sku_4", "%{qty: 3}"), "{:ok, 750}") == 0);
    CHECK(strcmp(mesh_test_call(node, "@NAME@", "@MODULE@", "sku_4", "%{qty: 0}"), "{:error, :qty}") == 0);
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
