/* Loads @NAME@.so into a test node and checks its replies. The test kit (mesh_test.h) uses no threads, no network and
 * a simulated clock, so the test never waits. */
#include <stdio.h>
#include <string.h>

#include <mesh_test.h>

enum { IDLE_MS = 60000 };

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
    mesh_buf payload;
    mesh_buf_init(&payload);
    int error = mesh_parse(message, strlen(message), &payload, NULL);
    const mesh_request request = {
        .module = "@MODULE@", .capability = "@NAME@", .id = mesh_str(id), .payload = mesh_buf_term(&payload)};
    error = error ? error : mesh_cast(node, &request);
    check(error == MESH_OK, message, "MESH_OK", mesh_error_name(error));
    mesh_buf_fini(&payload);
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

/* An idle process is passivated, and the next message restores it. */
static void price_survives_passivation(void)
{
    mesh_test_advance(2 * IDLE_MS);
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
    const char *file = argc > 1 ? argv[1] : "./@NAME@.so";
    const mesh_node_options options = {
        .size = sizeof options, .idle_timeout_ms = IDLE_MS, .log_level = MESH_LOG_ERROR}; /* hides crash warnings */
    mesh_reason reason = {""};
    mesh_test_begin(1);
    int error = mesh_node_start(&options, &node);
    error = error ? error : mesh_load_modules(node, file, NULL, &reason);
    error = error ? error : mesh_register_capability(node, "@NAME@", NULL);
    if (error == MESH_OK) {
        quotes();
        prices_are_per_product();
        price_survives_passivation();
        invalid_messages_are_harmless();
    } else {
        check(false, file, "a module", reason.text[0] != '\0' ? reason.text : mesh_strerror(error));
    }
    mesh_test_end(); /* stops the node */
    puts(failures == 0 ? "@MODULE@: all tests passed" : "@MODULE@: FAILED");
    return failures != 0;
}
