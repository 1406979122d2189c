/* Tests the billing service on the test kit, which plays the sender of the webhooks and the customer's server. */
#undef NDEBUG
#include <assert.h>

#include <mesh_test.h>

#include "billing.c" /* NOLINT(bugprone-suspicious-include): the test needs the module */

#define ADA "\"customer\": \"ada\", \"url\": \"https://ada.test/bills\", \"zone\": \"Asia/Tokyo\""
#define EVENT(url, zone) "{\"id\": \"e1\", \"customer\": \"ada\", \"url\": \"" url "\", \"zone\": \"" zone "\"}"

static mesh_node *start(const mesh_store *store)
{
    const mesh_node_options options = {.size = sizeof options, .store = store, .log_level = MESH_LOG_ERROR};
    mesh_node *node;
    assert(mesh_node_start(&options, &node) == MESH_OK);
    assert(mesh_set_secret(node, "in", mesh_str("key-in"), NULL) == MESH_OK);
    assert(mesh_set_secret(node, "out", mesh_str("key-out"), NULL) == MESH_OK);
    assert(mesh_register_module(node, &customer) == MESH_OK);
    assert(mesh_register_capability(node, "billing", NULL) == MESH_OK);
    return node;
}

/* Returns the status of the reply. */
static int report(mesh_node *node, const char *id, const char *key, const char *event)
{
    char signature[MESH_HMAC_SIZE];
    mesh_buf headers;
    mesh_buf_init(&headers);
    assert(mesh_hmac_hex(mesh_str(key), signature, MESH_PIECES(mesh_str(event))) == MESH_OK);
    assert(mesh_build(&headers, "[{\"x-signature\", ~s}]", signature) == MESH_OK);
    const mesh_hook_request request = {.headers = mesh_buf_term(&headers), .body = mesh_str(event)};
    const int status = mesh_test_hook(node, "billing", "Customer", id, &request).status;
    mesh_buf_fini(&headers);
    return status;
}

/* Advances the clock to 9:00 in Tokyo on the next first of a month, and returns the bill that is sent then. */
static mesh_test_fetch *next_bill(const char *expected)
{
    uint64_t due_ms;
    assert(mesh_cron_next("0 0 1 * *", "UTC", mesh_now_ms(), &due_ms, NULL) == MESH_OK);
    mesh_test_advance(due_ms - mesh_now_ms() - 1000);
    assert(mesh_test_next_fetch() == NULL);
    mesh_test_advance(1000);
    mesh_test_fetch *bill = mesh_test_next_fetch();
    assert(bill != NULL && strcmp(bill->url, "https://ada.test/bills") == 0 && strcmp(bill->body.data, expected) == 0);
    assert(mesh_hmac_check(mesh_str("key-out"), mesh_http_header(bill->headers, "x-signature"), &bill->body, 1) ==
           MESH_OK);
    return bill;
}

int main(void)
{
    mesh_test_begin(1);
    const mesh_store *store = mesh_test_store();
    mesh_node *node = start(store);
    assert(report(node, "ada", "guess", "{\"id\": \"e1\", \"cents\": 250, " ADA "}") == 401);
    assert(report(node, "bob", "key-in", "{\"id\": \"e1\", \"cents\": 250, " ADA "}") == 400);
    assert(report(node, "ada", "key-in", "{\"id\": \"e1\", \"cents\": -1, " ADA "}") == 400);
    assert(report(node, "ada", "key-in", EVENT("https://ada.test", "Mars")) == 400);
    assert(report(node, "ada", "key-in", EVENT("ada.test/bills", "UTC")) == 400);
    assert(report(node, "ada", "key-in", EVENT("", "UTC")) == 400);
    for (int repeats = 0; repeats < 2; repeats++)
        assert(report(node, "ada", "key-in", "{\"id\": \"e1\", \"cents\": 250, \"more\": [], " ADA "}") == 204);
    mesh_test_respond(next_bill("{\"customer\":\"ada\",\"number\":1,\"cents\":250}"), 404, NULL, mesh_str(""));

    assert(report(node, "ada", "key-in", "{\"id\": \"e2\", \"cents\": 100, " ADA "}") == 204);
    mesh_test_respond(next_bill("{\"customer\":\"ada\",\"number\":1,\"cents\":250}"), 200, NULL, mesh_str(""));
    const mesh_test_fetch *lost = next_bill("{\"customer\":\"ada\",\"number\":2,\"cents\":100}");
    mesh_test_crash(node);
    node = start(store);
    mesh_test_advance(2000);
    mesh_test_fetch *again = mesh_test_next_fetch();
    assert(again != NULL && mesh_term_equal(again->headers, lost->headers)); /* with the same Idempotency-Key */
    mesh_test_respond(again, 200, NULL, mesh_str(""));
    assert(strstr(mesh_test_call(node, "billing", "Customer", "ada", ":state"), "cents: 0, pending: 0") != NULL);
    mesh_test_end();
    return 0;
}
