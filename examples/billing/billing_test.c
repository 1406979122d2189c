/* Tests the billing service on the test kit, which plays the sender of the webhooks and the customer's server. */
#include <mesh_test.h>

#include "../support/check.h"
#include "billing.c" /* NOLINT(bugprone-suspicious-include): the test needs the module */

#define ADA "\"customer\": \"ada\", \"url\": \"https://ada.test/bills\", \"zone\": \"Asia/Tokyo\""
#define EVENT(url, zone) "{\"id\": \"e1\", \"customer\": \"ada\", \"url\": \"" url "\", \"zone\": \"" zone "\"}"

static mesh_node *start(const mesh_store *store)
{
    const mesh_node_options options = {.size = sizeof options, .store = store, .log_level = MESH_LOG_ERROR};
    mesh_node *node;
    CHECK(mesh_node_start(&options, &node) == MESH_OK);
    CHECK(mesh_set_secret(node, "in", mesh_str("whsec_a2V5LWlu"), NULL) == MESH_OK);      /* "key-in" */
    CHECK(mesh_set_secret(node, "out", mesh_str("whsec_a2V5LW91dA=="), NULL) == MESH_OK); /* "key-out" */
    mesh_module tested = customer_module;
    tested.on_purpose = "invalid_argument"; /* a report names an unknown time zone */
    CHECK(mesh_register_module(node, &tested) == MESH_OK);
    CHECK(mesh_register_capability(node, "billing", NULL) == MESH_OK);
    return node;
}

/* Sends an event that was signed so many seconds ago, and returns the status of the reply. */
static int report_late(mesh_node *node, const char *id, const char *key, const char *event, int age_s)
{
    char time[24], signatures[16 + MESH_HMAC_SIZE] = "v1,b2xk v1,"; /* as while the sender changes its key */
    mesh_buf headers;
    mesh_buf_init(&headers);
    snprintf(time, sizeof time, "%lld", (long long)(mesh_now_ms() / 1000) - age_s);
    CHECK(mesh_hmac_base64(mesh_str(key), signatures + strlen(signatures),
                           MESH_PIECES(mesh_str("m1."), mesh_str(time), mesh_str("."), mesh_str(event))) == MESH_OK);
    CHECK(mesh_build(&headers, "[{\"webhook-id\", \"m1\"}, {\"webhook-timestamp\", ~s}, {\"webhook-signature\", ~s}]",
                     time, signatures) == MESH_OK);
    const mesh_hook_request request = {.headers = mesh_buf_term(&headers), .body = mesh_str(event)};
    const int status = mesh_test_hook(node, "billing", "Customer", id, &request).status;
    mesh_buf_fini(&headers);
    return status;
}

static int report(mesh_node *node, const char *id, const char *key, const char *event)
{
    return report_late(node, id, key, event, 0);
}

/* Checks an attempt as its receiver would. */
static void verify(const mesh_test_fetch *bill)
{
    const mesh_bytes id = mesh_http_header(bill->headers, "webhook-id"), dot = mesh_str(".");
    const mesh_bytes time = mesh_http_header(bill->headers, "webhook-timestamp");
    char sent[24];
    CHECK(id.len > 0 && time.len > 0);
    snprintf(sent, sizeof sent, "%.*s", (int)time.len, (const char *)time.data);
    CHECK(mesh_now_ms() / 1000 - strtoull(sent, NULL, 10) <= 300);
    CHECK(mesh_hmac_check(mesh_str("key-out"), mesh_http_header(bill->headers, "webhook-signature"),
                          MESH_PIECES(id, dot, time, dot, bill->body)) == MESH_OK);
}

/* Advances the clock to 9:00 in Tokyo on the next first of a month, and returns the bill that is sent then. */
static mesh_test_fetch *next_bill(const char *expected)
{
    uint64_t due_ms;
    CHECK(mesh_cron_next("0 0 1 * *", "UTC", mesh_now_ms(), &due_ms, NULL) == MESH_OK);
    mesh_test_advance(due_ms - mesh_now_ms() - 1000);
    CHECK(mesh_test_next_fetch() == NULL);
    mesh_test_advance(1000);
    mesh_test_fetch *bill = mesh_test_next_fetch();
    CHECK(bill != NULL && strcmp(bill->url, "https://ada.test/bills") == 0 && strcmp(bill->body.data, expected) == 0);
    verify(bill);
    return bill;
}

int main(void)
{
    mesh_test_begin(1);
    mesh_test_strict();
    const mesh_store *store = mesh_test_store();
    mesh_node *node = start(store);
    CHECK(report(node, "ada", "guess", "{\"id\": \"e1\", \"cents\": 250, " ADA "}") == 401);
    CHECK(mesh_test_hook(node, "billing", "Customer", "ada", &(mesh_hook_request){0}).status == 401);
    CHECK(report_late(node, "ada", "key-in", "{}", 301) == 401 &&
          report_late(node, "ada", "key-in", "{}", -301) == 401);
    CHECK(report_late(node, "ada", "key-in", "{}", 300) == 400 &&
          report_late(node, "ada", "key-in", "{}", -300) == 400);
    CHECK(report(node, "bob", "key-in", "{\"id\": \"e1\", \"cents\": 250, " ADA "}") == 400);
    CHECK(report(node, "ada", "key-in", "{\"id\": \"e1\", \"cents\": -1, " ADA "}") == 400);
    CHECK(report(node, "ada", "key-in", EVENT("https://ada.test", "Mars")) == 400);
    CHECK(report(node, "ada", "key-in", EVENT("ada.test/bills", "UTC")) == 400);
    CHECK(report(node, "ada", "key-in", EVENT("", "UTC")) == 400);
    for (int repeats = 0; repeats < 2; repeats++)
        CHECK(report(node, "ada", "key-in", "{\"id\": \"e1\", \"cents\": 250, \"more\": [], " ADA "}") == 204);
    mesh_test_respond(next_bill("{\"customer\":\"ada\",\"number\":1,\"cents\":250}"), 404, NULL, mesh_str(""));

    CHECK(report(node, "ada", "key-in", "{\"id\": \"e2\", \"cents\": 100, " ADA "}") == 204);
    mesh_test_respond(next_bill("{\"customer\":\"ada\",\"number\":1,\"cents\":250}"), 200, NULL, mesh_str(""));
    const mesh_test_fetch *lost = next_bill("{\"customer\":\"ada\",\"number\":2,\"cents\":100}");
    mesh_test_crash(node);
    mesh_test_advance(3600000); /* longer than a signature is valid */
    node = start(store);
    mesh_test_advance(2000);
    mesh_test_fetch *again = mesh_test_next_fetch();
    CHECK(again != NULL);
    verify(again);
    const mesh_bytes id = mesh_http_header(lost->headers, "webhook-id");
    CHECK(memcmp(mesh_http_header(again->headers, "webhook-id").data, id.data, id.len) == 0);
    mesh_test_respond(again, 200, NULL, mesh_str(""));
    CHECK(strstr(mesh_test_call(node, "billing", "Customer", "ada", ":state"), "cents: 0, pending: 0") != NULL);
    mesh_test_end();
    return 0;
}
