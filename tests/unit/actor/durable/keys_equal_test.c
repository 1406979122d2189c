/*
 * Tests of idempotency keys in the test kit. A repeated call must have an equal payload, but may encode it differently.
 * The stored rows keep the format of release 0.3.
 */
#include "support/check.h"

#include <mesh_test.h>

#include "actor/durable/keys/keys.h"
#include "base/term/local_buf.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"
#include "unit/base/term/help.h"

enum { KEY_MS = 60000 };

static const struct store_id till = {{"shop", 4}, {"Till", 4}, {"t", 1}};
static struct fake fake;
static struct store *store;
static mesh_node *node;
static int64_t handled;
static mesh_from owed;

static int till_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    handled++;
    if (mesh_match(message, "{:later, _}") == MESH_OK) {
        owed = from;
        return MESH_OK;
    }
    if (mesh_match(message, "{:request, _, \"refused\", _}") == MESH_OK) {
        const mesh_request other = {.capability = "shop", .module = "Till", .id = mesh_str("other")};
        assert_int_equal(mesh_castf(mesh_process_node(self), &other, ":effect"), MESH_OK);
        return mesh_replyf(from, "{:error, :no}");
    }
    if (mesh_match(message, "{:request, _, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~i}", handled);
    return mesh_replyf(from, "~i", handled);
}

struct till {
    int unused;
};

static void start(void)
{
    static const mesh_field fields[] = {MESH_FIELD(struct till, unused), {0}};
    const mesh_module module = {.size = sizeof module,
                                .name = "Till",
                                .handle_call = till_call,
                                .handle_cast = ignore_term,
                                .state_size = sizeof(struct till),
                                .fields = fields,
                                .durable = true,
                                .key_ms = KEY_MS};
    node = new_node((mesh_node_options){.name = "a@test", .log_level = MESH_LOG_ERROR});
    node->durable.store = store;
    mesh_test_join(node);
    serve_module(node, &module, "shop");
    mesh_test_settle();
}

static void restart(void)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start();
}

static int set_up(void **state)
{
    (void)state;
    mesh_test_begin(0);
    fake_init(&fake);
    store = fake_open(&fake, false);
    handled = 0;
    start();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    return 0;
}

FIXTURE(set_up, tear_down)

/* Calls the till with an idempotency key. Returns its integer reply, or the negated error code. */
static int64_t once_with(const char *key, mesh_term payload)
{
    const mesh_request request = {.capability = "shop", .module = "Till", .id = till.id, .payload = payload};
    mesh_result result;
    int64_t reply = 0;
    const int rc = mesh_call_once(node, &request, mesh_str(key), &result);
    assert_true(rc != MESH_OK || mesh_match(result.value, "~i", &reply) == MESH_OK);
    mesh_result_release(&result);
    return rc == MESH_OK ? reply : -rc;
}

static int64_t once(const char *key, const char *payload)
{
    LOCAL_BUF(buf);
    return once_with(key, parsed(&buf, payload));
}

static uint32_t stored_rows(void)
{
    mesh_test_settle();
    return fake_count_due(&fake, STORE_KEY, INT64_MAX);
}

TEST(equal_payloads_are_one_request)
{
    static const char *const equal[] = {"{:add, %{a: 1, b: [%{x: 1, y: 2}]}}", "{:add, %{b: [%{x: 1, y: 2}], a: 1}}",
                                        "{:add, %{a: 1, b: [%{y: 2, x: 1}]}}"};
    static const char *const unequal[] = {"{:add, %{b: [%{x: 1, y: 2}], a: 1.0}}",
                                          "{:add, %{b: [%{x: 2, y: 1}], a: 1}}", "{%{b: [%{x: 1, y: 2}], a: 1}, :add}",
                                          "{:add, [a: 1, b: [%{x: 1, y: 2}]]}"};
    for (int first = 0; first < 3; first++) {
        assert_int_equal(once(equal[first], equal[first]), first + 1);
        for (int restarts = 0; restarts < 2; restarts++, restart()) {
            for (size_t i = 0; i < sizeof equal / sizeof *equal; i++)
                assert_int_equal(once(equal[first], equal[i]), first + 1);
            for (size_t i = 0; i < sizeof unequal / sizeof *unequal; i++)
                assert_int_equal(once(equal[first], unequal[i]), -MESH_EINVAL);
        }
    }
    assert_int_equal(once_with("encodings", TERM(104, 2, 118, 0, 1, 'a', 107, 0, 1, 7)), 4);
    assert_int_equal(once_with("encodings", TERM(104, 2, 115, 1, 'a', 108, 0, 0, 0, 1, 98, 0, 0, 0, 7, 106)), 4);
    assert_int_equal(once("encodings", "{:a, [7]}"), 4);
}

TEST(only_a_payload_that_is_not_canonical_has_a_second_row)
{
    assert_int_equal(once("sorted", "%{a: 1, b: 2}"), 1);
    assert_int_equal(stored_rows(), 1);
    assert_int_equal(once("unsorted", "%{b: 2, a: 1}"), 2);
    assert_int_equal(stored_rows(), 3);
    mesh_test_advance(3 * (uint64_t)KEY_MS);
    assert_int_equal(stored_rows(), 0);
    assert_int_equal(once("unsorted", "%{b: 3, a: 1}"), 3);
    assert_int_equal(once("unsorted", "%{a: 1, b: 2}"), -MESH_EINVAL);
}

TEST(evicted_keys_are_compared_by_value)
{
    enum { KEYS = 20 };
    const uint32_t usual = keys_cached;
    char key[16];
    keys_cached = 1;
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < KEYS; i++) {
            snprintf(key, sizeof key, "%d", i);
            assert_int_equal(once(key, round == 0 ? "%{c: 1, b: 1, a: 1}" : "%{b: 1, c: 1, a: 1}"), i + 1);
        }
        if (round == 1)
            restart();
    }
    keys_cached = usual;
}

static void note_reply(void *context, int error, const mesh_result *result)
{
    assert_int_equal(error, MESH_OK);
    assert_int_equal(mesh_match(result->value, "~i", (int64_t *)context), MESH_OK);
}

static void once_async(const char *payload, int64_t *reply)
{
    LOCAL_BUF(buf);
    const mesh_request request = {
        .capability = "shop", .module = "Till", .id = till.id, .payload = parsed(&buf, payload), .timeout_ms = KEY_MS};
    assert_int_equal(mesh_call_once_async(node, &request, mesh_str("k"), note_reply, reply), MESH_OK);
    mesh_test_settle();
}

/* The deferred reply renews the key's lifetime. */
TEST(an_equal_repeat_waits_for_a_deferred_reply)
{
    int64_t first = 0, repeat = 0;
    once_async("{:later, %{b: 1, a: 1}}", &first);
    once_async("{:later, %{a: 1, b: 1}}", &repeat);
    mesh_test_advance(KEY_MS / 2);
    assert_int_equal(mesh_replyf(owed, "77"), MESH_OK);
    mesh_test_advance(3 * KEY_MS / 4);
    assert_true(first == 77 && repeat == 77);
    assert_int_equal(once("k", "{:later, %{a: 1, b: 1}}"), 77);
}

TEST(requests_of_clients_are_compared_by_value)
{
    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL);
    const char *const sorted = "%{\"a\" => 1, \"b\" => 2}", *const unsorted = "%{\"b\" => 2, \"a\" => 1}";
    assert_string_equal(mesh_test_client_request(ada, "shop", "Till", "t", "add", unsorted, "k"), "{:ok, 1}");
    assert_string_equal(mesh_test_client_request(ada, "shop", "Till", "t", "add", sorted, "k"), "{:ok, 1}");
    assert_string_equal(mesh_test_client_request(ada, "shop", "Till", "t", "other", sorted, "k"), "MESH_EINVAL");
    assert_int_equal(stored_rows(), 2);
    assert_string_equal(mesh_test_client_request(ada, "shop", "Till", "new", "refused", unsorted, "k"),
                        "{:error, :no}");
    assert_int_equal(stored_rows(), 2);
}

/* A payload, and the key's row that release 0.3 saved for that payload and the reply 1. */
static const char payload_of_0_3[] = "{:add, %{sku: \"tea\", qty: 2}}";
static const uint8_t row_of_0_3[] = {0x5e, 0xba, 0x33, 0x59, 0x00, 0x9e, 0xe2, 0xb1, 97, 1};

static void compare_row(void *context, const struct store_row *row)
{
    ++*(int *)context;
    assert_int_equal(row->value.len, sizeof row_of_0_3);
    assert_memory_equal(row->value.data, row_of_0_3, sizeof row_of_0_3);
}

TEST(a_row_is_saved_as_by_release_0_3)
{
    int found = 0;
    assert_int_equal(once("k", payload_of_0_3), 1);
    assert_int_equal(store_find(store, &till, STORE_KEY, mesh_str("k"), NULL, compare_row, &found), MESH_OK);
    assert_int_equal(found, 1);
}

TEST(a_row_of_release_0_3_matches_its_repeat)
{
    const struct store_row row = {STORE_KEY, mesh_str("old"), {row_of_0_3, sizeof row_of_0_3}, mesh_now_ms() + KEY_MS};
    struct store_save save = {.of = till, .rows = &row, .row_count = 1, .done = assert_save_succeeded};
    assert_int_equal(once("new", "nil"), 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(store_load(store, &till, &save.expected, ignore_row, NULL), MESH_OK);
    save.version = save.expected;
    save.version.count++;
    store_put(store, &save);
    mesh_test_settle();
    start();
    assert_int_equal(once("old", payload_of_0_3), 1);
    assert_int_equal(once("old", "{:add, %{sku: \"tea\", qty: 3}}"), -MESH_EINVAL);
    assert_int_equal(handled, 1);
}
