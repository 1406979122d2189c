/* Loads @NAME@.so into a test node and checks its replies. The test kit (mesh_test.h) uses no threads, no network, a
 * store in memory and a simulated clock, so the test never waits. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh_test.h>

static const char *file = "./@NAME@.so";
static mesh_store *store;
static mesh_node *node;
static int failures;

static void check(bool good, const char *message, const char *wanted, const char *got)
{
    if (good)
        return;
    failures++;
    fprintf(stderr, "%s: expected %s, got %s\n", message, wanted, got);
}

/* Calls a process and checks its reply. Both terms are in Elixir syntax. */
static void expect(const char *id, const char *message, const char *wanted)
{
    const char *got = mesh_test_call(node, "@NAME@", "@MODULE@", id, message);
    check(strcmp(got, wanted) == 0, message, wanted, got);
}

static void cast(const char *id, const char *message)
{
    const mesh_request to = {.capability = "@NAME@", .module = "@MODULE@", .id = mesh_str(id)};
    const int error = mesh_castf(node, &to, message);
    check(error == MESH_OK, message, "MESH_OK", mesh_error_name(error));
}

static void start_node(void)
{
    const mesh_node_options options = {.size = sizeof options, .store = store};
    mesh_reason reason = {""};
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_load_modules(node, file, NULL, &reason);
    error = error ? error : mesh_register_capability(node, "@NAME@", NULL);
    if (error != MESH_OK) {
        fprintf(stderr, "%s: %s\n", file, reason.text[0] != '\0' ? reason.text : mesh_strerror(error));
        exit(1);
    }
}

static void quotes(void)
{
    expect("sku_1", "%{qty: 1}", "{:ok, 1000}");
    expect("sku_1", "%{qty: 3}", "{:ok, 3000}");
    expect("sku_1", "%{qty: 7}", "{:ok, 6700}"); /* a pack of six plus one piece */
    expect("sku_1", "%{qty: 100000}", "{:ok, 85004200}");
    expect("sku_1", "%{qty: 0}", "{:error, :qty}");
    expect("sku_1", "%{qty: 100001}", "{:error, :qty}");
}

static void prices_are_per_product(void)
{
    cast("sku_2", "%{price: 10}");
    expect("sku_2", "%{qty: 3}", "{:ok, 30}");
    expect("sku_3", "%{qty: 3}", "{:ok, 3000}");
}

static void price_survives_a_kill(void)
{
    mesh_test_crash(node);
    start_node();
    expect("sku_2", "%{qty: 3}", "{:ok, 30}");
}

static void invalid_messages_are_harmless(void)
{
    expect("sku_2", ":what", "{:error, :qty}");
    expect("sku_2", "%{qty: 3.0}", "{:error, :qty}");
    cast("sku_2", "%{price: :free}");
    expect("sku_2", "%{qty: 3}", "{:ok, 30}"); /* the process did not crash */
}

int main(int argc, char **argv)
{
    file = argc > 1 ? argv[1] : file;
    mesh_test_begin(1);
    mesh_test_strict(); /* mistakes that would lose data fail the test */
    store = mesh_test_store();
    start_node();
    quotes();
    prices_are_per_product();
    price_survives_a_kill();
    invalid_messages_are_harmless();
    mesh_test_end(); /* stops the node */
    puts(failures == 0 ? "@MODULE@: all tests passed" : "@MODULE@: FAILED");
    return failures != 0;
}
