/* Tests of queries by tag on one node, in a cluster and in handlers, and of mesh_admin:activate. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/threads/wait.h"
#include "net/remote/remote_state.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/store/fake.h"

#define QUERY(...) (&(mesh_query){.capability = "iot", .module = "Device", .tag = "t", __VA_ARGS__})

/* ---- A device counts its calls, and has the tag "t" ---- */

static int inits, casts, warnings, snapshot_error;
static bool tags_in_restore, finds_in_snapshot;
static mesh_node *other_node;

static int count_matches(mesh_node *node, uint32_t timeout_ms)
{
    mesh_found found;
    const int rc = mesh_find(node, QUERY(.timeout_ms = timeout_ms), &found);
    const int count = rc == MESH_OK ? (int)found.count : -rc;
    mesh_found_release(&found);
    return count;
}

static int device_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self, (void)state, (void)arg;
    inits++;
    return MESH_OK;
}

static int set_tag(mesh_process *self, mesh_term value)
{
    mesh_buf key;
    mesh_buf_init(&key);
    int rc = mesh_key_from_term(value, &key);
    rc = rc ? rc : mesh_tag(self, "t", mesh_buf_bytes(&key));
    mesh_buf_fini(&key);
    return rc;
}

static int device_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request witness = {.capability = "iot", .module = "Plain", .id = mesh_str("w")};
    mesh_node *node = other_node != NULL ? other_node : mesh_process_node(self);
    mesh_term value;
    uint32_t timeout_ms;
    int rc = MESH_OK;
    ++*(int64_t *)state;
    if (mesh_match(message, "{:find, ~u}", &timeout_ms) == MESH_OK)
        return mesh_replyf(from, "~i", count_matches(node, timeout_ms));
    if (mesh_match(message, ":find_and_fail") == MESH_OK) {
        assert_int_equal(mesh_tag(self, "t", mesh_str("unsaved")), MESH_OK);
        assert_int_equal(mesh_cast(node, &witness), MESH_OK);
        assert_int_equal(count_matches(node, 0), 0);
        return MESH_EINVAL;
    }
    if (mesh_match(message, "{:tag, ~t}", &value) == MESH_OK)
        rc = set_tag(self, value);
    if (mesh_match(message, ":untag") == MESH_OK)
        rc = mesh_untag(self, "t");
    if (mesh_match(message, ":forget") == MESH_OK)
        rc = mesh_forget(self);
    return rc ? rc : mesh_replyf(from, "~i", *(int64_t *)state);
}

static int device_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    if (finds_in_snapshot)
        snapshot_error = -count_matches(mesh_process_node(self), 0);
    return mesh_build(out, "~i", *(const int64_t *)state);
}

static int device_restore(mesh_process *self, void *state, mesh_term saved)
{
    const int rc = mesh_match(saved, "~i", (int64_t *)state);
    if (rc != MESH_OK || !tags_in_restore)
        return rc;
    return *(int64_t *)state == 3 ? MESH_EINVAL : set_tag(self, saved);
}

static int plain_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    casts++;
    return MESH_OK;
}

static const mesh_module device = {.size = sizeof device,
                                   .name = "Device",
                                   .state_size = sizeof(int64_t),
                                   .init = device_init,
                                   .handle_call = device_call,
                                   .snapshot = device_snapshot,
                                   .restore = device_restore,
                                   .durable = true};
static const mesh_module plain = {.size = sizeof plain, .name = "Plain", .handle_cast = plain_cast};

/* ---- Fixture ---- */

static struct fake fake;
static mesh_store store;

static void count_warnings(void *context, const mesh_log_event *event)
{
    (void)context;
    warnings += strcmp(event->message, "a tag has values of another kind than its query") == 0;
}

/* Starts a node with the store `with`. If that is NULL, the node is a client without the capability. */
static mesh_node *start(const char *name, const mesh_store *with, bool joins)
{
    mesh_node *node = new_node((mesh_node_options){.name = name, .store = with, .log = count_warnings});
    if (joins)
        mesh_test_join(node);
    if (with == NULL)
        return node;
    assert_int_equal(mesh_register_module(node, &device), MESH_OK);
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "iot", NULL), MESH_OK);
    return node;
}

static int begin(void **state)
{
    (void)state;
    inits = casts = warnings = 0;
    tags_in_restore = finds_in_snapshot = false;
    other_node = NULL;
    mesh_test_begin(1);
    fake_init(&fake);
    store = store_adapter_of(fake_open(&fake, false));
    return 0;
}

static int end(void **state)
{
    (void)state;
    mesh_test_end();
    store_close(store_of(&store), 0);
    fake_fini(&fake);
    return 0;
}

FIXTURE(begin, end)

static const char *call(mesh_node *node, const char *id, const char *message)
{
    return mesh_test_call(node, "iot", "Device", id, message);
}

static void tag(mesh_node *node, const char *id, const char *value)
{
    char message[128];
    snprintf(message, sizeof message, "{:tag, %s}", value);
    assert_null(strstr(call(node, id, message), "MESH_E"));
}

/* Runs a query. Returns the ids of all its pages, with a "|" after each page, or the name of an error. */
static const char *find(mesh_node *node, const mesh_query *query)
{
    static char text[256];
    mesh_found page;
    size_t len = 0;
    int rc = mesh_find(node, query, &page);
    for (text[0] = '\0'; rc == MESH_OK && page.count > 0; rc = mesh_find_next(node, &page))
        for (size_t i = 0; i < page.count; i++)
            len += (size_t)snprintf(text + len, sizeof text - len, "%s%s", (const char *)page.match[i].id.data,
                                    i + 1 == page.count ? "|" : "");
    mesh_found_release(&page);
    return rc == MESH_OK ? text : mesh_error_name(rc);
}

/* ---- One node ---- */

TEST(queries_select_by_value_and_start_nothing)
{
    static const char *const values[] = {"\"\"",    "-5",      "7",           "300",    "{7, 1}",
                                         "\"off\"", "\"off\"", "\"offline\"", "\"on\"", "<<255, 255>>"};
    const mesh_bytes off = mesh_str("off"), seven = mesh_key_int(7), many = mesh_key_int(300);
    mesh_node *node = start("a@test", &store, false);
    mesh_found page;
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        tag(node, (char[]){(char)('a' + i), '\0'}, values[i]);
    assert_string_equal(call(node, "untagged", "nil"), "1");
    mesh_test_crash(node);
    node = start("a@test", &store, false);
    assert_string_equal(find(node, QUERY(.limit = 0)), "abcdefghij|");
    assert_string_equal(find(node, QUERY(.limit = 3)), "abc|def|ghi|j|");
    assert_string_equal(find(node, QUERY(.limit = 4, .reverse = true)), "jihg|fedc|ba|");
    assert_string_equal(find(node, QUERY(.equal = off, .limit = 1)), "f|g|");
    assert_string_equal(find(node, QUERY(.equal = mesh_str(""))), "a|");
    assert_string_equal(find(node, QUERY(.equal = mesh_str("of"))), "");
    assert_string_equal(find(node, QUERY(.prefix = off)), "fgh|");
    assert_string_equal(find(node, QUERY(.prefix = mesh_str("\xff"), .reverse = true)), "j|");
    assert_string_equal(find(node, QUERY(.prefix = mesh_str("o"), .from = mesh_str("offl"))), "hi|");
    assert_string_equal(find(node, QUERY(.from = mesh_key_int(-5), .to = many)), "bc|");
    assert_string_equal(find(node, QUERY(.from = many, .to = mesh_key_int(-5), .reverse = true)), "cb|");
    assert_string_equal(find(node, QUERY(.from = many, .to = seven)), "");
    assert_string_equal(find(node, QUERY(.to = mesh_str(""))), "");
    assert_string_equal(find(node, &(mesh_query){.capability = "iot", .module = "Device", .tag = "other"}), "");
    assert_int_equal(mesh_find(node, QUERY(.equal = seven, .limit = 1), &page), MESH_OK);
    assert_int_equal(page.count, 1);
    assert_int_equal(page.next.len, 0);
    assert_int_equal(page.match->value.len, seven.len);
    assert_memory_equal(page.match->value.data, seven.data, seven.len);
    mesh_found_release(&page);
    assert_int_equal(stats_of(node).processes, 0);
}

TEST(large_matches_end_a_page_early)
{
    static char id[MESH_ID_MAX + 1];
    mesh_node *node = start("a@test", &store, false);
    mesh_found page;
    size_t count = 0, pages = 0;
    memset(id, 'x', MESH_ID_MAX);
    for (int i = 0; i < 80; i++) {
        id[0] = (char)('0' + i);
        tag(node, id, "1");
    }
    assert_int_equal(mesh_find(node, QUERY(.limit = 1000), &page), MESH_OK);
    for (; page.count > 0; pages++) {
        count += page.count;
        assert_int_equal(mesh_find_next(node, &page), MESH_OK);
    }
    assert_int_equal(count, 80);
    assert_int_equal(pages, 2);
}

TEST(bad_queries_are_refused)
{
    static const char *const cursors[] = {"x", "61", "61.", "6.61", "61.6g", "61.61.61", "60.61"};
    static const char large[MESH_TABLE_KEY_MAX + 1];
    mesh_node *node = start("a@test", &store, false);
    mesh_found page = {.count = 9};
    assert_error(mesh_find(NULL, QUERY(.limit = 0), &page), MESH_EINVAL);
    assert_int_equal(page.count, 0);
    assert_error(mesh_find(node, NULL, &page), MESH_EINVAL);
    assert_error(mesh_find(node, QUERY(.limit = 0), NULL), MESH_EINVAL);
    assert_error(mesh_find_next(node, NULL), MESH_EINVAL);
    assert_string_equal(find(node, &(mesh_query){.capability = "iot", .module = "Device"}), "MESH_EINVAL");
    assert_string_equal(find(node, &(mesh_query){.capability = "iot", .module = "Device", .tag = ""}), "MESH_EBADNAME");
    assert_string_equal(find(node, &(mesh_query){.capability = "iot", .module = "No", .tag = "t"}), "MESH_ENOMODULE");
    assert_string_equal(find(node, &(mesh_query){.capability = "no", .module = "Device", .tag = "t"}),
                        "MESH_ENOCAPABILITY");
    assert_string_equal(find(node, &(mesh_query){.capability = "iot", .module = "Plain", .tag = "t"}),
                        "MESH_ENOTDURABLE");
    assert_string_equal(find(node, QUERY(.limit = MESH_FIND_LIMIT_MAX + 1)), "MESH_EINVAL");
    assert_string_equal(find(node, QUERY(.equal = {NULL, 1})), "MESH_EINVAL");
    assert_string_equal(find(node, QUERY(.equal = {large, sizeof large})), "");
    assert_string_equal(find(node, QUERY(.equal = {large, sizeof large - 1})), "");
    for (size_t i = 0; i < sizeof cursors / sizeof cursors[0]; i++)
        assert_string_equal(find(node, QUERY(.equal = mesh_str("a"), .cursor = mesh_str(cursors[i]))), "MESH_EINVAL");
    finds_in_snapshot = true;
    tag(node, "a", "1");
    assert_int_equal(snapshot_error, MESH_ECONTEXT);
}

TEST(a_failed_page_can_be_repeated)
{
    mesh_node *node = start("a@test", &store, false);
    mesh_found page;
    tag(node, "a", "1");
    tag(node, "b", "2");
    assert_int_equal(mesh_find(node, QUERY(.limit = 1), &page), MESH_OK);
    fake.read_fails = 1;
    assert_error(mesh_find_next(node, &page), MESH_ESYSTEM);
    assert_string_equal(page.match->id.data, "a");
    assert_int_equal(mesh_find_next(node, &page), MESH_OK);
    assert_string_equal(page.match->id.data, "b");
    mesh_found_release(&page);
}

/* ---- Comparing by value ---- */

/* Parses a key. The result stays valid during the next three calls. */
static mesh_bytes key_of(const char *text)
{
    static uint8_t keys[4][64], next;
    uint8_t *to = keys[next++ % 4];
    LOCAL_BUF(key);
    assert_int_equal(mesh_key_parse(mesh_str(text), &key), MESH_OK);
    return bytes_pack(&to, mesh_buf_bytes(&key));
}

/* Tags the ids a, b, c and d with these values. */
static void tag_four(mesh_node *node, const char *a, const char *b, const char *c, const char *d)
{
    tag(node, "a", a);
    tag(node, "b", b);
    tag(node, "c", c);
    tag(node, "d", d);
}

/* Tags `count` ids. Each value is the text `before`, a number that counts up from `first`, and the text `after`. */
static void tag_many(mesh_node *node, int count, const char *before, int64_t first, const char *after)
{
    for (int i = 0; i < count; i++) {
        char id[16], value[64];
        snprintf(id, sizeof id, "%d", i);
        snprintf(value, sizeof value, "%s%lld%s", before, (long long)first + i, after);
        tag(node, id, value);
    }
}

/* ---- Handlers ---- */

TEST(a_query_does_not_end_a_durable_step)
{
    mesh_node *node = start("a@test", &store, false);
    assert_string_equal(call(node, "a", ":find_and_fail"), "MESH_ECRASHED");
    mesh_test_advance(5000);
    assert_int_equal(casts, 0);
    assert_string_equal(find(node, QUERY(.limit = 0)), "");
    assert_string_equal(call(node, "a", "nil"), "1");
}

TEST(a_step_with_a_query_is_retried)
{
    const struct store_id of = {mesh_str("iot"), mesh_str("Device"), mesh_str("a")};
    mesh_node *node = start("a@test", &store, false);
    tag(node, "a", "1");
    fake_write(&fake, &of, (struct store_version){50, 1}, (mesh_bytes){"\x61\x09", 2});
    assert_string_equal(call(node, "a", "{:find, 0}"), "1");
    assert_string_equal(call(node, "a", "nil"), "11");
}

static void wait_a_second(struct fake *f)
{
    (void)f;
    for (const uint64_t until_ms = mesh_test_now_ms() + 1000; mesh_test_now_ms() < until_ms;)
        wait_ns(1000000);
}

TEST(a_slow_store_suspends_only_the_handler_until_its_deadline)
{
    mesh_node *node = start("a@test", &store, false);
    char expected[16];
    tag(node, "a", "1");
    fake.meanwhile = wait_a_second;
    fake.slow_reads = 2;
    assert_string_equal(call(node, "a", "{:find, 1100}"), "1");
    snprintf(expected, sizeof expected, "%d", -MESH_ETIMEOUT);
    assert_string_equal(call(node, "a", "{:find, 900}"), expected);

    mesh_test_advance(1000); /* The query that has timed out ends meanwhile. */
    /* Pretend that waiting queries have reached their limit. */
    atomic_store(&node->runtime.on_durable, node->runtime.options.max_suspended / 2);
    assert_string_equal(find(node, QUERY(.limit = 0)), "MESH_ESUSPENDED");
    assert_int_equal(times_reached(node, "max_suspended"), 1);
    atomic_store(&node->runtime.on_durable, 0);
    assert_string_equal(call(node, "a", "{:find, 5000}"), "1");
}

TEST(a_handler_asks_another_node_of_its_program)
{
    mesh_node *node = start("a@test", &store, false), *other = start("b@test", mesh_test_store(), false);
    tag(other, "a", "1");
    tag(other, "b", "1");
    other_node = other;
    assert_string_equal(call(node, "a", "{:find, 0}"), "2");
}

/* ---- Clusters ---- */

TEST(every_node_sees_each_answered_step)
{
    mesh_node *client = start("client@test", NULL, true);
    assert_string_equal(find(client, QUERY(.limit = 0)), "MESH_ENOCAPABILITY");
    mesh_node *a = start("a@test", &store, true), *b = start("b@test", &store, true);
    assert_string_equal(find(b, QUERY(.limit = 0)), ""); /* The node b can query before it holds a shard. */
    mesh_test_advance(5000);
    mesh_node *stranger = start("stranger@test", mesh_test_store(), true);
    mesh_node *const nodes[] = {client, a, b, stranger};
    for (int i = 0; i < 16; i++) {
        const char id[] = {(char)('a' + i), '\0'}, expected[] = {id[0], '|', '\0'};
        mesh_node *asked = nodes[i % 4];
        tag(client, id, "\"on\"");
        assert_string_equal(find(asked, QUERY(.equal = mesh_str("on"))), expected);
        if (i % 3 == 0)
            tag(client, id, "\"off\"");
        else
            assert_string_equal(call(client, id, i % 3 == 1 ? ":untag" : ":forget"), "2");
        assert_string_equal(find(asked, QUERY(.equal = mesh_str("on"))), "");
        mesh_test_advance(1);
    }
    mesh_found page;
    assert_int_equal(mesh_find(a, QUERY(.limit = 2), &page), MESH_OK);
    mesh_test_crash(a);
    assert_string_equal(find(client, QUERY(.limit = 2, .cursor = page.next)), "gj|mp|");
    assert_string_equal(find(client, &(mesh_query){.capability = "iot", .module = "Plain", .tag = "t"}),
                        "MESH_ENOTDURABLE");
    assert_string_equal(call(client, "a", "{:find, 0}"), "6");
    mesh_found_release(&page);
}

TEST(nodes_that_are_silent_or_answer_no_queries_are_skipped)
{
    mesh_node *client = start("client@test", NULL, true);
    mesh_node *a = start("a@test", &store, true), *b = start("b@test", &store, true),
              *c = start("c@test", &store, true);
    mesh_test_advance(5000);
    tag(client, "a", "1");
    a->remote->ops.find = NULL; /* The node a now replies {:error, :nomatch} to queries. */
    for (int i = 0; i < 3; i++) {
        assert_string_equal(find(client, QUERY(.limit = 0)), "a|");
        mesh_test_advance(1);
    }
    b->remote->ops.find = NULL;
    mesh_test_delay(c, client, 200);
    assert_string_equal(find(client, QUERY(.timeout_ms = 100)), "MESH_ETIMEOUT");
    c->remote->ops.find = NULL;
    assert_string_equal(find(client, QUERY(.limit = 0)), "MESH_ENOSTORE");
}

static bool may_call_other(void *context, mesh_bytes peer, mesh_bytes capability)
{
    (void)context, (void)peer;
    return capability.len != 3;
}

/* Calls the registered name `mesh` on a node, and returns the reply as an Elixir caller would get it. */
static const char *ask(mesh_node *from, const char *to, const char *request)
{
    static char text[256];
    mesh_buf term;
    mesh_result result;
    parse_new(&term, request);
    assert_int_equal(mesh_gen_call(from, &(mesh_server){.name = "mesh", .node = to}, mesh_buf_term(&term), 0, &result),
                     MESH_OK);
    mesh_inspect_text(result.value, text, sizeof text);
    mesh_result_release(&result);
    mesh_buf_fini(&term);
    return text;
}

#define ASK(pairs) ask(client, "relay@test", "{:find, %{capability: :iot, module: Device, " pairs "}}")

TEST(the_name_mesh_serves_queries_with_the_callers_rights)
{
    mesh_node *client = start("client@test", NULL, true), *relay = start("relay@test", NULL, true);
    mesh_node *a = start("a@test", &store, true);
    mesh_test_advance(5000);
    tag(client, "a", "{7, :up}");
    tag(client, "b", "{8, :up}");
    assert_string_equal(ASK("tag: :t, prefix: {7}"),
                        "{:ok, %{matches: [{\"a\", {7, :up}}], next: nil, node: \"a@test\"}}");
    assert_string_equal(ASK("tag: \"t\", equals: 7"), "{:error, :inval}");
    assert_string_equal(ASK("tag: :t, equal: [7]"), "{:error, :inval}");
    assert_string_equal(ASK("tag: :t, limit: -1"), "{:error, :inval}");
    assert_string_equal(ASK("tag: <<255>>"), "{:error, :badname}");
    assert_string_equal(ASK("limit: 1"), "{:error, :inval}");
    assert_string_equal(ask(client, "a@test", "{:find, 5}"), "{:error, :inval}");
    relay->remote->ops.may_call = may_call_other;
    assert_string_equal(ASK("tag: :t"), "{:error, :denied}");
    a->remote->ops.may_call = may_call_other;
    assert_string_equal(find(client, QUERY(.limit = 0)), "MESH_EDENIED");
}

/* ---- Activation ---- */

static const char *activate(mesh_node *node, const char *module, const char *id)
{
    static char text[256];
    mesh_buf args, reply;
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[:iot, ~s, ~s, 1000]", module, id), MESH_OK);
    assert_int_equal(mesh_rpc(node, "a@test", "mesh_admin", "activate", mesh_buf_term(&args), 0, &reply), MESH_OK);
    mesh_inspect_text(mesh_buf_term(&reply), text, sizeof text);
    mesh_buf_fini(&reply);
    mesh_buf_fini(&args);
    return text;
}

TEST(activation_saves_the_tags_of_restore)
{
    mesh_node *node = start("a@test", &store, false);
    for (const char *id = "abbccc"; *id != '\0'; id++)
        call(node, (char[]){*id, '\0'}, "nil");
    mesh_test_crash(node);
    tags_in_restore = true;
    inits = 0;
    node = start("a@test", &store, false);
    assert_string_equal(activate(node, "Device", "b"), "{:ok, %{node: \"a@test\", runs: false}}");
    assert_string_equal(find(node, QUERY(.equal = mesh_key_int(2))), "b|");
    assert_string_equal(activate(node, "Device", "absent"), "{:ok, %{node: \"a@test\", runs: false}}");
    assert_non_null(strstr(activate(node, "Device", "c"), "MESH_EINIT"));
    assert_non_null(strstr(activate(node, "Plain", "a"), "MESH_ENOTDURABLE"));
    assert_non_null(strstr(activate(node, "No", "a"), "MESH_ENOMODULE"));
    assert_int_equal(stats_of(node).processes, 0);
    assert_int_equal(inits, 0);

    fake.away_until_ns = UINT64_MAX;
    assert_non_null(strstr(activate(node, "Device", "a"), ":error"));
    fake.away_until_ns = 0;
    mesh_test_advance(60000);
    assert_string_equal(call(node, "b", "nil"), "3");
    assert_string_equal(activate(node, "Device", "b"), "{:ok, %{node: \"a@test\", runs: true}}");
    assert_string_equal(activate(node, "Device", "a"), "{:ok, %{node: \"a@test\", runs: false}}");
    mesh_test_crash(node);
    assert_string_equal(find(start("a@test", &store, false), QUERY(.limit = 0)), "ab|");
}

TEST(extreme_values_compare_exactly)
{
    mesh_node *node = start("a@test", &store, false);
    tag_four(node, "{-1.0e308, :day}", "-0.0", "{5.0e-324, :nanosecond}", "18446744073709551615");
    assert_string_equal(find(node, QUERY(.limit = 1)), "a|b|c|d|");
    assert_string_equal(find(node, QUERY(.equal = key_of("{0, :hour}"))), "b|");
    assert_string_equal(find(node, QUERY(.from = key_of("-1.0e308"), .to = key_of("5.0e-324"))), "bc|");
    assert_string_equal(find(node, QUERY(.to = key_of("{1.0e308, :day}"))), "abcd|");
    assert_string_equal(find(node, QUERY(.from = key_of("{-1.7e308, :day}"))), "abcd|");
    assert_string_equal(find(node, QUERY(.from = key_of("18446744073709551616.0"))), "");
    tag_four(node, "{2, {1, 3}}", "{3, {1, 3}}", "{1, {3, 2}}", "{1, {604800, 1}}");
    assert_string_equal(find(node, QUERY(.from = key_of("{1, :second}"), .to = key_of("{7, :day}"))), "bc|");
    assert_int_equal(warnings, 0);
}

TEST(values_that_resemble_times_keep_byte_order)
{
    mesh_node *node = start("a@test", &store, false);
    tag_four(node, "{1, :first}", "{1, :second}", "{2, :first}", "{2, :second}");
    assert_string_equal(find(node, QUERY(.limit = 1)), "a|b|c|d|");
    assert_string_equal(find(node, QUERY(.from = key_of("{1, :second}"))), "bcd|");
    tag_four(node, "{1, {1, 2}}", "{1, {2, 4}}", "{1, {9, 1}}", "{2, {1, 7}}");
    assert_string_equal(find(node, QUERY(.from = key_of("{1, {2, 4}}"), .limit = 2)), "bc|d|");
    /* The second value has the same bytes as the key of the number 0. */
    tag_four(node, "<<2, 127>>", "<<2, 128>>", "<<2, 129>>", "<<3, 0>>");
    assert_string_equal(find(node, QUERY(.from = key_of("<<2, 128>>"), .limit = 1)), "b|c|d|");
}

TEST(another_kind_of_value_is_reported_once)
{
    mesh_node *node = start("a@test", &store, false);
    tag_four(node, "5", "7.5", ":off", "\"off\"");
    assert_string_equal(find(node, QUERY(.equal = key_of(":off"))), "c|");
    assert_int_equal(warnings, 1);
    assert_string_equal(find(node, QUERY(.from = key_of("6"), .limit = 1)), "b|c|d|");
    assert_int_equal(warnings, 1);
}

static void expect_round_trips(mesh_node *node, const mesh_query *query, const char *ids, uint32_t count)
{
    const uint32_t before = fake.reads;
    assert_string_equal(find(node, query), ids);
    assert_int_equal(fake.reads - before, count);
}

TEST(queries_take_few_round_trips)
{
    mesh_node *node = start("a@test", &store, false);
    tag_many(node, 300, "", 0, "");
    expect_round_trips(node, QUERY(.to = key_of("2")), "01|", 1);
    expect_round_trips(node, QUERY(.to = key_of("1.5")), "01|", 2);
    tag_many(node, 300, "{", 1800000000, ", :second}");
    expect_round_trips(node, QUERY(.to = key_of("{1800000002, :second}")), "01|", 3);
    tag_many(node, 300, "{", 1800000000000000000, ", :nanosecond}");
    expect_round_trips(node, QUERY(.to = key_of("{1800000000000000002, :nanosecond}")), "01|", 1);
    tag_many(node, 300, "{", 0, ", :second}");
    tag(node, "hidden", "{150, :minute}");
    expect_round_trips(node, QUERY(.from = key_of("{1, :hour}")), "hidden|", 5);
}

TEST(activation_repairs_a_tag_with_too_many_forms)
{
    mesh_node *node = start("a@test", &store, false);
    char id[16];
    tag_many(node, 1024, "{1, {1, ", 10, "}}");
    assert_string_equal(find(node, QUERY(.to = key_of("0"))), "MESH_ELIMIT");
    assert_int_equal(times_reached(node, "tag_forms"), 1);
    mesh_test_crash(node);
    tags_in_restore = true;
    node = start("a@test", &store, false);
    for (int i = 0; i < 1024; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_non_null(strstr(activate(node, "Device", id), ":ok"));
    }
    assert_string_equal(find(node, QUERY(.to = key_of("0"))), "");
    record_recovery("tag_forms");
}

/* ---- Values as text ---- */

TEST_WITH(texts_denote_terms_or_strings, NULL, NULL)
{
    static const char *const cases[][2] = {{"offline", "\"offline\""},
                                           {"Berlin", "\"Berlin\""},
                                           {"", "\"\""},
                                           {"007", "\"007\""},
                                           {"0", "0"},
                                           {"-42", "-42"},
                                           {"0.5", "0.5"},
                                           {"\"42\"", "\"42\""},
                                           {"1.2.3", "\"1.2.3\""},
                                           {"true", "true"},
                                           {"{1, :a}", "{1, :a}"},
                                           {"[x]", "\"[x]\""},
                                           {"[1]", "\"[1]\""},
                                           {"<<0, 255>>", "<<0, 255>>"},
                                           {"{1,", "MESH_EINVAL"},
                                           {"{[]}", "MESH_EINVAL"},
                                           {"2026-01-31", "\"2026-01-31\""}};
    static char large[MESH_TABLE_KEY_MAX + 1];
    char text[64];
    mesh_buf key, term;
    mesh_buf_init(&key);
    mesh_buf_init(&term);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int rc = mesh_key_parse(mesh_str(cases[i][0]), &key);
        rc = rc ? rc : mesh_key_to_term(mesh_buf_bytes(&key), &term);
        assert_string_equal(rc ? mesh_error_name(rc) : mesh_inspect_text(mesh_buf_term(&term), text, sizeof text),
                            cases[i][1]);
    }
    assert_error(mesh_key_parse((mesh_bytes){memset(large, 'x', sizeof large), sizeof large}, &key), MESH_ETOOBIG);
    mesh_buf_fini(&term);
    mesh_buf_fini(&key);
}
