/* Tests of the mesh_admin functions for processes and their saved state, such as show, find, stop and forget. */
#include "support/net/memnet.h"
#include "support/store/fake.h"
#include "unit/node/admin/client.h"

#include "actor/runtime/crash/quarantine.h"
#include "base/util/log/log_tail.h"
#include "store/engine.h"
#include "support/fixtures/setup.h"
#include "support/store/steps.h"

enum { SHARDS = 64 };

struct kept {
    struct memnet *net;
    struct fake fake;
    struct store *store;
    mesh_node *node;
    struct admin_client client;
};

/* Starts a node with the capability "test" and the in-memory module Agent. With a store, it also has the durable
 * Keeper. */
static void kept_open_as(struct kept *k, bool with_store, bool is_database)
{
    script_reset();
    k->net = memnet_create();
    k->node = memnet_node(k->net, 0, NULL, 0);
    k->store = NULL;
    if (with_store) {
        mesh_module keeper = agent_module(true);
        keeper.name = "Keeper";
        keeper.durable = true;
        fake_init(&k->fake);
        k->fake.is_database = is_database;
        k->store = k->node->durable.store = fake_open(&k->fake, is_database);
        assert_int_equal(mesh_register_module(k->node, &keeper), MESH_OK);
    }
    serve_shards(k->node, "test", SHARDS);
    admin_client_init(&k->client, k->node);
    memnet_await_held(k->node, SHARDS);
}

static void kept_open(struct kept *k, bool with_store)
{
    kept_open_as(k, with_store, false);
}

static void kept_close(struct kept *k)
{
    assert_int_equal(mesh_node_stop(k->node), MESH_OK);
    admin_client_fini(&k->client);
    if (k->store != NULL) {
        store_close(k->store, PATIENCE_MS);
        fake_fini(&k->fake);
    }
    memnet_destroy(k->net);
}

static int64_t add(struct kept *k, const char *module, const char *id)
{
    mesh_buf message;
    mesh_result result;
    int64_t n = -1;
    act_message(&message, act_add, NULL);
    mesh_request r = act_request(id, &message);
    r.module = module;
    assert_int_equal(mesh_call(k->node, &r, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &n), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return n;
}

/* ---- show ---- */

TEST(a_process_is_shown_and_not_started)
{
    struct kept k;
    kept_open(&k, false);
    admin_call_expect(&k.client, "show", "[\"test\", \"Agent\", \"x\"]",
                      "{:ok, %{alive: false, busy: false, fetches: [], node: \"n0@test\", reminders: [], saved_ms: 0, "
                      "since_ms: 0, states: []}}");
    assert_int_equal(add(&k, "Agent", "x"), 1);
    assert_int_equal(add(&k, "Agent", "x"), 2);
    admin_call_expect(&k.client, "show", "[\"test\", \"Agent\", \"x\"]",
                      "{:ok, %{alive: true, busy: false, fetches: [], node: \"n0@test\", reminders: [], saved_ms: 0, "
                      "since_ms: 0, states: "
                      "[%{n: 2}]}}");
    agent_passivate(k.node, 1);
    admin_call_expect(&k.client, "show", "[\"test\", \"Agent\", \"x\"]",
                      "{:ok, %{alive: false, busy: false, fetches: [], node: \"n0@test\", reminders: [], saved_ms: 0, "
                      "since_ms: 0, states: "
                      "[%{n: 2}]}}");
    assert_int_equal(script_count(&script.inits), 1);
    assert_int_equal(script_count(&script.restores), 0);
    admin_call_refused(&k.client, "show", "[\"other\", \"Agent\", \"x\"]", "MESH_ENOCAPABILITY");
    kept_close(&k);
}

TEST(show_reports_times_of_a_durable_process)
{
    struct kept k;
    uint64_t since, saved;
    kept_open(&k, true);
    const uint64_t before = clock_wall_ms();
    assert_int_equal(add(&k, "Keeper", "x"), 1);
    mesh_term seen = admin_call(&k.client, "show", "[\"test\", :Keeper, \"x\"]");
    assert_int_equal(
        mesh_match(seen, "{:ok, %{alive: true, since_ms: ~u, saved_ms: ~u, states: [%{n: 1}]}}", &since, &saved),
        MESH_OK);
    assert_in_range(since, before, clock_wall_ms());
    assert_in_range(saved, since, clock_wall_ms());
    agent_passivate(k.node, 1);
    seen = admin_call(&k.client, "show", "[\"test\", :Keeper, \"x\"]");
    uint64_t asleep_saved;
    assert_int_equal(
        mesh_match(seen, "{:ok, %{alive: false, since_ms: 0, saved_ms: ~u, states: [%{n: 1}]}}", &asleep_saved),
        MESH_OK);
    assert_int_equal(asleep_saved, saved);
    kept_close(&k);
}

static int remind_and_add(struct scene *s)
{
    const int rc = mesh_remind(s->self, "rent", UINT64_C(4102444800000), 60000, (mesh_term){0});
    return rc == MESH_OK ? act_add(s) : rc;
}

TEST(reminders_are_shown)
{
    struct kept k;
    mesh_buf message;
    mesh_result result;
    kept_open(&k, true);
    act_message(&message, remind_and_add, NULL);
    mesh_request r = act_request("x", &message);
    r.module = "Keeper";
    assert_int_equal(mesh_call(k.node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    mesh_term seen = admin_call(&k.client, "show", "[\"test\", :Keeper, \"x\"]");
    assert_int_equal(mesh_match(seen, "{:ok, %{reminders: [%{name: \"rent\", at_ms: 4102444800000, every_ms: 60000, "
                                      "message: nil}]}}"),
                     MESH_OK);
    kept_close(&k);
}

/* Changes the state, and then waits in a call to another process until the test answers that call. */
static int change_and_wait(struct scene *s)
{
    mesh_buf message;
    mesh_result result;
    s->agent->n = 100;
    act_message(&message, act_park, s->arg);
    mesh_request r = act_request("other", &message);
    int rc = mesh_call(s->node, &r, &result);
    mesh_buf_fini(&message);
    return rc;
}

/* ---- Tables and tags ---- */

#define TABLE_OF "[\"test\", \"Keeper\", \"x\", \"t\", "

/* Saves a state and one more row as the process's save number `count`. */
static void save_row(struct kept *k, uint64_t count, uint8_t part, mesh_bytes name, mesh_bytes value)
{
    const struct store_row rows[] = {{.value = mesh_str("j")}, {.part = part, .name = name, .value = value}};
    step_save(k->store,
              &(struct store_save){.of = {mesh_str("test"), mesh_str("Keeper"), mesh_str("x")},
                                   .expected = step_version(count - 1),
                                   .version = step_version(count),
                                   .rows = rows,
                                   .row_count = 2,
                                   .generation = 7},
              MESH_OK);
}

static void save_table_row(struct kept *k, uint64_t count, mesh_bytes key, mesh_bytes value)
{
    uint8_t name[2 + MESH_TABLE_KEY_MAX] = "t";
    memcpy(name + 2, key.data, key.len);
    save_row(k, count, STORE_TABLE_ROW, (mesh_bytes){name, 2 + key.len}, value);
}

/* Follows `next` to the end, and returns the number of rows. Each page must stay within its bound. */
static uint32_t count_pages_of(struct kept *k, bool reverse, uint32_t limit, uint32_t *pages)
{
    char args[8192], from[8000] = "nil";
    uint32_t total = 0, count;
    mesh_term rows, next;
    *pages = 0;
    do {
        snprintf(args, sizeof args, TABLE_OF "%s, %u, %s]", reverse ? "true" : "false", limit, from);
        const mesh_term page = admin_call(&k->client, "table", args);
        assert_in_range(page.len, 0, 600 << 10);
        assert_int_equal(mesh_match(page, "{:ok, %{rows: ~t, next: ~t}}", &rows, &next), MESH_OK);
        mesh_reader r = mesh_reader_of(rows);
        assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
        assert_in_range(count, 1, limit);
        total += count;
        assert_in_range(++*pages, 1, 100);
    } while (strcmp(mesh_inspect_text(next, from, sizeof from), "nil") != 0);
    return total;
}

TEST(tables_and_tags_are_shown_without_starting_the_process)
{
    static const char *const keys[] = {"\"\"",      "-1",         "1.0e23",      "nil",    "Alias",    ":\"a b\"",
                                       "{}",        "{1, \"a\"}", "<<2>>",       "\"42\"", "\"\\#{\"", "\"nil\"",
                                       "\"\\e[m\"", "<<0, 255>>", "\"\\u202E\"", "<<255>>"};
    struct kept k;
    mesh_buf term, key;
    uint32_t saves = 0, pages;
    kept_open(&k, true);
    mesh_buf_init(&term);
    mesh_buf_init(&key);
    admin_call_expect(&k.client, "table", TABLE_OF "false, 1, nil]",
                      "{:ok, %{count: 0, has_state: false, next: nil, node: \"n0@test\", rows: []}}");
    for (; saves < sizeof keys / sizeof *keys; saves++) {
        assert_int_equal(mesh_parse(keys[saves], strlen(keys[saves]), &term, NULL), MESH_OK);
        assert_int_equal(mesh_key_from_term(mesh_buf_term(&term), &key), MESH_OK);
        save_table_row(&k, saves + 1, mesh_buf_bytes(&key), mesh_str("a\5"));
    }
    save_row(&k, saves + 1, STORE_TAG, mesh_str("level"), mesh_key_int(3));
    assert_int_equal(mesh_match(admin_call(&k.client, "show", "[\"test\", \"Keeper\", \"x\"]"),
                                "{:ok, %{alive: false, tables: [%{name: \"t\", count: 16}], table_count: 1, "
                                "tags: [%{name: \"level\", value: \"3\"}]}}"),
                     MESH_OK);
    admin_call_expect(&k.client, "table", TABLE_OF "false, 1, \"-5\"]",
                      "{:ok, %{count: 16, has_state: true, next: \"1.0e23\", node: \"n0@test\", "
                      "rows: [%{bytes: 2, key: \"-1\", truncated: false, value: \"5\"}]}}");
    assert_int_equal(count_pages_of(&k, false, 1, &pages), saves);
    assert_int_equal(count_pages_of(&k, true, 1, &pages), saves);
    assert_int_equal(count_pages_of(&k, true, 8, &pages), saves);
    assert_int_equal(pages, 2);
    admin_call_refused(&k.client, "table", TABLE_OF "false, 1, \"{[1]}\"]", "MESH_EINVAL");
    admin_call_refused(&k.client, "table", TABLE_OF "false, 1001, nil]", "badarg");
    assert_int_equal(script_count(&script.inits) + script_count(&script.restores), 0);
    mesh_buf_fini(&key);
    mesh_buf_fini(&term);
    kept_close(&k);
}

TEST(a_page_of_large_values_is_bounded)
{
    static char text[MESH_TABLE_VALUE_MAX - 8];
    struct kept k;
    mesh_buf value;
    mesh_bytes shown;
    uint32_t pages;
    kept_open(&k, true);
    mesh_buf_init(&value);
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = "é"[i % 2];
    assert_int_equal(mesh_put_binary(&value, (mesh_bytes){text, sizeof text}), MESH_OK);
    for (uint32_t i = 1; i <= 10; i++)
        save_table_row(&k, i, mesh_key_int(i), mesh_buf_bytes(&value));
    assert_int_equal(count_pages_of(&k, false, 1000, &pages), 10);
    assert_int_equal(pages, 2);
    assert_int_equal(mesh_match(admin_call(&k.client, "table", TABLE_OF "false, 1, nil]"),
                                "{:ok, %{rows: [%{value: ~b, truncated: true}]}}", &shown),
                     MESH_OK);
    assert_int_equal(shown.len, (512 << 10) - 1); /* The text is an opening quote and only whole characters. */
    mesh_buf_fini(&value);
    kept_close(&k);
}

/* Rows are shown only after a commit has confirmed them, and that commit must follow the reads. */
TEST(tables_of_a_database_are_shown_once_they_are_confirmed)
{
    static const char *const calls[][2] = {{"show", "[\"test\", \"Keeper\", \"x\"]"},
                                           {"table", TABLE_OF "false, 1, nil]"}};
    struct kept k;
    kept_open_as(&k, true, true);
    save_table_row(&k, 1, mesh_str("k"), mesh_str("j"));
    for (uint32_t i = 0; i < 4; i++) {
        fake_hold(&k.fake, true);
        assert_true(admin_call_begin(&k.client, calls[i % 2][0], calls[i % 2][1]));
        fake_await(&k.fake, &k.fake.begun, 2 + i);
        if (i >= 2)
            store_count_reconnect(k.store);
        fake_hold(&k.fake, false);
        assert_int_equal(mesh_match(admin_call_end(&k.client), "{:ok, _}") == MESH_OK, i < 2);
    }
    kept_close(&k);
}

/* ---- Busy processes ---- */

TEST(a_busy_process_is_shown_as_it_was_saved)
{
    struct kept k;
    struct parked parked = PARKED_INIT;
    mesh_buf message;
    kept_open(&k, true);
    assert_int_equal(add(&k, "Keeper", "x"), 1);
    act_message(&message, change_and_wait, &parked);
    mesh_request r = act_request("x", &message);
    r.module = "Keeper";
    assert_int_equal(mesh_cast(k.node, &r), MESH_OK);
    mesh_buf_fini(&message);
    gate_await(&parked.gate, 1);
    mesh_term seen = admin_call(&k.client, "show", "[\"test\", :Keeper, \"x\"]");
    assert_int_equal(mesh_match(seen, "{:ok, %{alive: true, busy: true, states: [%{n: 1}]}}"), MESH_OK);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    assert_int_equal(add(&k, "Keeper", "x"), 101);
    kept_close(&k);
}

/* ---- ids ---- */

TEST(saved_ids_are_paginated)
{
    enum { MANY = FUNCTIONS_IDS_MAX + 3 };
    struct kept k;
    char id[16], args[64];
    mesh_bytes last;
    mesh_reader r;
    uint32_t count;
    kept_open(&k, true);
    admin_call_expect(&k.client, "ids", "[\"test\", \"\", nil]", "{:ok, %{ids: [], node: \"n0@test\"}}");
    for (int i = 0; i < MANY; i++) {
        snprintf(id, sizeof id, "x%04d", i);
        add(&k, "Keeper", id);
    }
    add(&k, "Keeper", "y");
    mesh_term all;
    assert_int_equal(mesh_match(admin_call(&k.client, "ids", "[\"test\", \"\", nil]"), "{:ok, %{ids: ~t}}", &all),
                     MESH_OK);
    r = mesh_reader_of(all);
    assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
    assert_int_equal(count, FUNCTIONS_IDS_MAX);
    mesh_term item;
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(mesh_read_term(&r, &item), MESH_OK);
    assert_int_equal(mesh_match(item, "{\"Keeper\", ~b}", &last), MESH_OK);
    snprintf(args, sizeof args, "[\"test\", \"\", {\"Keeper\", \"%.*s\"}]", (int)last.len, (const char *)last.data);
    admin_call_expect(&k.client, "ids", args,
                      "{:ok, %{ids: [{\"Keeper\", \"x1000\"}, {\"Keeper\", \"x1001\"}, {\"Keeper\", \"x1002\"}, "
                      "{\"Keeper\", \"y\"}], node: \"n0@test\"}}");
    admin_call_expect(&k.client, "ids", "[:test, \"x012\", {:Keeper, \"x0127\"}]",
                      "{:ok, %{ids: [{\"Keeper\", \"x0128\"}, {\"Keeper\", \"x0129\"}], node: \"n0@test\"}}");
    admin_call_refused(&k.client, "ids", "[\"other\", \"\", nil]", "MESH_ENOCAPABILITY");
    kept_close(&k);
    kept_open(&k, false);
    admin_call_refused(&k.client, "ids", "[\"test\", \"\", nil]", "MESH_ENOSTORE");
    kept_close(&k);
}

/* ---- forget ---- */

static const char forget_keeper[] = "[\"test\", \"Keeper\", \"x\", 60000]";
static const char forget_found[] = "{:ok, %{existed: true, node: \"n0@test\"}}";
static const char forget_found_none[] = "{:ok, %{existed: false, node: \"n0@test\"}}";

/* Forgets a passivated process without checking `existed`, which is read from the node's own store, and this node has
 * none. cli_store_test.sh checks that field. */
static void forget_sleeping_keeper(struct kept *k)
{
    assert_int_equal(mesh_match(admin_call(&k->client, "forget", forget_keeper), "{:ok, %{node: \"n0@test\"}}"),
                     MESH_OK);
}

TEST(forget_deletes_saved_state)
{
    struct kept k;
    kept_open(&k, true);
    admin_call_expect(&k.client, "forget", forget_keeper, forget_found_none); /* The process has no state yet. */
    for (int i = 0; i < 2; i++) {
        assert_int_equal(add(&k, "Keeper", "x"), 1);
        admin_call_expect(&k.client, "forget", forget_keeper, forget_found); /* The process is running. */
        assert_int_equal(add(&k, "Keeper", "x"), 1);
        agent_passivate(k.node, 1);
        const int restores = script_count(&script.restores);
        forget_sleeping_keeper(&k); /* Forgetting a passivated process does not start it. */
        assert_int_equal(script_count(&script.restores), restores);
        admin_call_expect(&k.client, "ids", "[\"test\", \"\", nil]", "{:ok, %{ids: [], node: \"n0@test\"}}");
    }
    /* The state of a process that is not durable is deleted from the node's store too. */
    assert_int_equal(add(&k, "Agent", "x"), 1);
    agent_passivate(k.node, 1);
    admin_call_expect(&k.client, "forget", "[\"test\", \"Agent\", \"x\", 60000]", forget_found);
    assert_int_equal(add(&k, "Agent", "x"), 1);
    admin_call_expect(&k.client, "forget", "[\"test\", \"Agent\", \"x\", 60000]", forget_found);
    assert_int_equal(add(&k, "Agent", "x"), 1);
    admin_call_refused(&k.client, "forget", "[\"test\", \"Nobody\", \"x\", 60000]", "MESH_ENOMODULE");
    kept_close(&k);
}

/* The module cannot restore the saved state, and the process has crashed so often that it may not start. */
TEST(forget_deletes_an_unreadable_state)
{
    struct kept k;
    const struct store_id of = {mesh_str("test"), mesh_str("Keeper"), mesh_str("x")};
    mesh_buf message, bad;
    mesh_result result;
    kept_open(&k, true);
    mesh_buf_init(&bad);
    assert_int_equal(mesh_build(&bad, ":bad"), MESH_OK);
    fake_write(&k.fake, &of, (struct store_version){7, 7}, mesh_buf_bytes(&bad));
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("x", &message);
    r.module = "Keeper";
    int rc;
    while ((rc = mesh_call(k.node, &r, &result)) == MESH_EINIT)
        mesh_result_release(&result);
    assert_int_equal(rc, MESH_EBACKOFF);
    mesh_buf_fini(&message);
    forget_sleeping_keeper(&k);
    assert_int_equal(add(&k, "Keeper", "x"), 1);
    mesh_buf_fini(&bad);
    kept_close(&k);
}

/* Messages that arrive while a process is being forgotten are handled afterwards, with a new state. */
TEST(requests_during_forget_get_a_fresh_state)
{
    enum { CASTS = 20 };
    struct kept k;
    mesh_buf message;
    kept_open(&k, true);
    for (int i = 1; i <= 5; i++)
        assert_int_equal(add(&k, "Keeper", "x"), i);
    fake_hold(&k.fake, true);
    assert_true(admin_call_begin(&k.client, "forget", forget_keeper));
    fake_await(&k.fake, &k.fake.begun, 6);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("x", &message);
    r.module = "Keeper";
    for (int i = 0; i < CASTS; i++)
        assert_int_equal(mesh_cast(k.node, &r), MESH_OK);
    mesh_buf_fini(&message);
    assert_int_equal(gate_count(&k.client.answers), 0);
    fake_hold(&k.fake, false);
    assert_int_equal(add(&k, "Keeper", "x"), CASTS + 1);
    assert_int_equal(mesh_match(admin_call_end(&k.client), "{:ok, _}"), MESH_OK);
    kept_close(&k);
}

/* ---- a stalled disk ---- */

/* At most half of the concurrent admin jobs may wait for the store. */
TEST(store_jobs_leave_room_for_other_jobs)
{
    struct kept k;
    mesh_buf act, text;
    char call[512];
    kept_open(&k, true);
    act_message(&act, act_add, NULL);
    mesh_buf_init(&text);
    assert_int_equal(mesh_inspect(mesh_buf_term(&act), &text), MESH_OK);
    snprintf(call, sizeof call, "[\"test\", \"Keeper\", \"x\", %s, nil, 60000]", (const char *)text.data);
    mesh_buf_fini(&text);
    mesh_buf_fini(&act);
    fake_hold(&k.fake, true);
    for (int i = 0; i < FUNCTIONS_JOBS_MAX / 2; i++)
        assert_true(admin_call_begin(&k.client, "call", call));
    admin_call_refused(&k.client, "call", call, "MESH_EBUSY");
    admin_call_refused(&k.client, "show", "[\"test\", \"Keeper\", \"x\"]", "MESH_EBUSY");
    for (int i = 0; i < FUNCTIONS_JOBS_MAX; i++)
        assert_int_equal(
            mesh_match(admin_call(&k.client, "call", "[\"test\", \"Agent\", \"x\", :a, nil, 60000]"), "{:ok, _}"),
            MESH_OK);
    k.client.answers.count = 0;
    fake_hold(&k.fake, false);
    gate_await(&k.client.answers, FUNCTIONS_JOBS_MAX / 2);
    assert_int_equal(mesh_match(admin_call(&k.client, "call", call), "{:ok, _}"), MESH_OK);
    kept_close(&k);
}

/* ---- finding and controlling processes ---- */

static void matches(struct kept *k, const char *function, const char *args, const char *pattern)
{
    assert_int_equal(mesh_match(admin_call(&k->client, function, args), pattern), MESH_OK);
}

static uint32_t length_of(mesh_term list)
{
    uint32_t count;
    mesh_reader r = mesh_reader_of(list);
    assert_int_equal(mesh_read_list(&r, &count), MESH_OK);
    return count;
}

TEST(active_and_passivated_processes_are_found)
{
    static const char ada[] = "[\"test\", \"Agent\", \"ada\"]";
    struct kept k;
    kept_open(&k, false);
    assert_int_equal(add(&k, "Agent", "ada"), 1);
    assert_int_equal(add(&k, "Agent", "bob"), 1);
    matches(&k, "find", "[\"a\"]", "%{processes: [%{capability: \"test\", id: \"ada\", alive: true}], more: false}");
    matches(&k, "sleep", ada, "{:ok, _}");
    script_await(&script.terminates, 1);
    matches(&k, "look", ada, "{:ok, %{doing: nil}}");
    matches(&k, "find", "[\"a\"]", "%{processes: [%{id: \"ada\", alive: false}]}");
    matches(&k, "find", "[\"ada\"]", "%{processes: [%{id: \"ada\", alive: false}]}");
    admin_call_refused(&k.client, "sleep", ada, "MESH_ENOPROCESS");
    assert_int_equal(add(&k, "Agent", "ada"), 2);
    matches(&k, "find", "[\"a\"]", "%{processes: [%{id: \"ada\", alive: true}]}");
    matches(&k, "find", "[\"adam\"]", "%{processes: []}");
    admin_call_refused(&k.client, "find", "[1]", "badarg");
    kept_close(&k);
}

TEST(an_exact_id_is_found_among_prefix_matches)
{
    struct kept k;
    mesh_term others;
    char id[16];
    kept_open(&k, false);
    for (int i = 0; i <= FUNCTIONS_FOUND_MAX; i++) {
        snprintf(id, sizeof id, "u%d", i);
        add(&k, "Agent", id);
    }
    add(&k, "Agent", "u");
    matches(&k, "find", "[\"u\"]", "%{processes: [%{id: \"u\"} | _], more: true}");
    assert_int_equal(mesh_match(admin_call(&k.client, "find", "[\"\"]"), "%{processes: ~t}", &others), MESH_OK);
    assert_int_equal(length_of(others), FUNCTIONS_FOUND_MAX);
    kept_close(&k);
}

TEST(pages_of_running_processes_omit_none)
{
    enum { RUNNING = 700 };
    struct kept k;
    char text[64];
    uint32_t from = 0, found = 0, pages = 0;
    kept_open(&k, true);
    for (int i = 0; i < RUNNING; i++) {
        snprintf(text, sizeof text, "u%d", i);
        add(&k, i % 10 == 0 ? "Keeper" : "Agent", text);
    }
    for (uint32_t count = 1; count > 0; found += count, pages++) {
        mesh_term ids;
        snprintf(text, sizeof text, "[\"test\", \"Agent\", %u]", from);
        const mesh_term page = admin_call(&k.client, "running", text);
        assert_int_equal(mesh_match(page, "{:ok, %{ids: ~t, next: ~u}}", &ids, &from), MESH_OK);
        count = (uint32_t)length_of(ids);
    }
    assert_int_equal(found, RUNNING - RUNNING / 10);
    assert_true(pages > 2);
    matches(&k, "running", "[\"test\", \"Missing\", 0]", "{:ok, %{ids: []}}");
    admin_call_refused(&k.client, "running", "[\"test\", \"Agent\", nil]", "badarg");
    kept_close(&k);
}

TEST(a_suspended_process_is_stopped)
{
    static const char x[] = "[\"test\", \"Keeper\", \"x\"]";
    struct kept k;
    struct parked parked = PARKED_INIT;
    mesh_buf message;
    kept_open(&k, true);
    assert_int_equal(add(&k, "Keeper", "x"), 1);
    act_message(&message, change_and_wait, &parked);
    mesh_request r = act_request("x", &message);
    r.module = "Keeper";
    assert_int_equal(mesh_cast(k.node, &r), MESH_OK);
    mesh_buf_fini(&message);
    gate_await(&parked.gate, 1);
    matches(&k, "stop", x, "{:ok, _}");
    (void)reply_number(parked.from[0], 0); /* The caller is no longer waiting. */
    script_await(&script.terminates, 1);
    assert_int_equal(add(&k, "Keeper", "x"), 2); /* The interrupted step has not been saved. */
    kept_close(&k);
}

static int give_up(struct scene *s)
{
    (void)s;
    return MESH_EINVAL;
}

static void crash(struct kept *k, const char *id)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, give_up, NULL);
    const mesh_request r = act_request(id, &message);
    assert_int_equal(mesh_call(k->node, &r, &result), MESH_ECRASHED);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
}

TEST(crashes_are_listed_and_logged)
{
    struct kept k;
    char id[16];
    kept_open(&k, false);
    crash(&k, "x");
    crash(&k, "x");
    matches(&k, "crashing", "[]", "[%{capability: \"test\", module: \"Agent\", id: \"x\", crashes: 2}]");
    for (int i = 0; i <= BACKOFF_CULPRITS; i++) {
        snprintf(id, sizeof id, "c%d", i);
        crash(&k, id);
    }
    assert_int_equal(length_of(admin_call(&k.client, "crashing", "[]")), BACKOFF_CULPRITS);

    /* A flood of log lines displaces only older lines of the same level. */
    struct log_tail *tail = k.node->runtime.log.tail;
    log_tail_add(tail, &(mesh_log_event){MESH_LOG_ERROR, 1, "the cause", NULL, 0});
    for (int i = 0; i <= LOG_TAIL_LINES; i++)
        log_tail_add(tail,
                     &(mesh_log_event){MESH_LOG_WARN, clock_wall_ms(), "an effect", LOG_FIELDS(log_number("n", i)), 1});
    matches(&k, "log", "[0]",
            "[%{level: :error, message: \"the cause\", fields: \"\"}, %{message: \"an effect\", fields: \"n=1\"} | _]");
    matches(&k, "log", "[3600]", "[%{level: :warn} | _]");
    kept_close(&k);
}

TEST(quarantined_ids_are_listed_and_lifted)
{
    struct kept k;
    struct class *class;
    kept_open(&k, false);
    admin_call_expect(&k.client, "quarantined", "[]", "[]");
    assert_int_equal(runtime_class_here(&k.node->runtime, "Agent", "test", &class), MESH_OK);
    for (int i = 0; i < 8; i++) /* Eight signals put the id in quarantine for an hour. */
        quarantine_blame(&k.node->runtime, class, mesh_str("x"), 0, "SIGBUS", 0);
    matches(&k, "quarantined", "[]",
            "[%{capability: \"test\", module: \"Agent\", id: \"x\", signal: \"SIGBUS\", signals: 8, build: _, "
            "remaining_ms: _}]");
    matches(&k, "call", "[\"test\", \"Agent\", \"x\", nil, nil, 60000]",
            "{:error, %{error: :MESH_EBACKOFF, reason: :SIGBUS}}");
    admin_call_expect(&k.client, "lift", "[\"test\", :Agent, \"x\"]", ":ok");
    admin_call_refused(&k.client, "lift", "[\"test\", :Agent, \"x\"]", "MESH_ENOPROCESS");
    assert_int_equal(add(&k, "Agent", "x"), 1);
    kept_close(&k);
}

static int grow(struct scene *s)
{
    s->agent->n = INT64_MAX / 2;
    return act_add(s);
}

TEST(the_largest_state_comes_first)
{
    struct kept k;
    mesh_buf message;
    char id[16];
    kept_open(&k, false);
    for (int i = 100; i < 300; i++) {
        snprintf(id, sizeof id, "%d", i);
        add(&k, "Agent", id);
    }
    mesh_result result;
    act_message(&message, grow, NULL);
    const mesh_request r = act_request("250", &message);
    assert_int_equal(mesh_call(k.node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    const uint64_t late_ms = now_ms() + PATIENCE_MS;
    mesh_term largest;
    do /* On a busy machine, some processes may answer too late. */
        largest = admin_call(&k.client, "largest", "[0]");
    while (mesh_match(largest, "%{weighed: 200}") != MESH_OK && now_ms() < late_ms);
    assert_int_equal(mesh_match(largest, "%{processes: [%{id: \"250\"} | _], seen: 200, parts: 1}"), MESH_OK);
    matches(&k, "largest", "[1]", "%{processes: [], seen: 0}");
    admin_call_refused(&k.client, "largest", "[4294967295]", "badarg");
    kept_close(&k);
}
