/* Tests that a typed C module and its twin in C++ answer alike, and that each can take the other's place.
 *
 * This program only calls the Depot. It is compiled at -O0 and linked without depot.c, so it also shows that a caller
 * needs no method's code. */
#include "support/check.h"

#include <mesh_test.h>

#include "depot.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/folder.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

enum { TEXT_BYTES = 4096, MOVED_MS = 6000, HOUR_MS = 3600000, IDS = 12 };

enum twin { IN_C, IN_CPP, TWINS };
static const char *const files[TWINS] = {DEPOT_C_SO, DEPOT_CPP_SO};
static const char *const languages[TWINS] = {"C", "C++"};
static const char *const node_names[TWINS] = {"c@test", "cpp@test"};

static mesh_node *nodes[TWINS];
static unsigned differences;

static enum twin other(enum twin twin)
{
    return twin == IN_C ? IN_CPP : IN_C;
}

static void add_capability(mesh_node *node, const char *name)
{
    const mesh_capability_options few = {.size = sizeof few, .shards = 8}; /* the kit checks every shard often */
    assert_int_equal(mesh_register_capability(node, name, &few), MESH_OK);
}

static mesh_node *load(const char *name, const char *file, mesh_store *store)
{
    mesh_reason why = {""};
    mesh_node *node =
        new_node((mesh_node_options){.name = name, .store = store, .reloadable = true, .log = logged_sink});
    if (mesh_load_modules(node, file, NULL, &why) != MESH_OK)
        fail_msg("%s: %s", file, why.text);
    return node;
}

static mesh_node *start(const char *name, const char *file, mesh_store *store)
{
    mesh_node *node = load(name, file, store);
    add_capability(node, "home");
    return node;
}

static const char *call(mesh_node *node, const char *id, const char *message)
{
    return mesh_test_call(node, "home", "Depot", id, message);
}

static int set_up(void **state)
{
    (void)state;
    logged_clear();
    differences = 0;
    mesh_test_begin(1);
    return 0;
}

FIXTURE(set_up, end_test_kit)

/* ---- Equal answers ---- */

/* Each value is tried as every argument and every field. The values that JSON can express come first. */
// clang-format off
static const char *const values[] = {
    "0", "2", "-1", "255", "256", "32768", "2147483648", "-2147483649", "9007199254740992",
    "2.0", "1.5", "1.0e300", "true", "nil", "\"\"", "\"7\"", "\"größe\"",
    "\"a text that is much too long to be quoted in full by the reason of a refusal, which cuts it\"",
    "[]", "[1]", "[1, 2]", "[1, 2, 3]", "[1, 2, 3, 4]", "[1, 256, 3]", "[1, 2.0]", "[1, \"x\"]", "[[1, 2]]", "[%{}]",
    "[%{}, %{\"floor\" => -2}]", "[%{\"qty\" => 2}, %{\"qty\" => \"x\"}]", "%{}",
    "%{\"sku\" => \"tea\", \"qty\" => 300}",
    "%{\"qty\" => 0}", "%{\"qty\" => 3.0}", "%{\"qty\" => 1.5}", "%{\"sku\" => nil}", "%{\"city\" => \"Oslo\"}",
    "%{\"floor\" => 32768}", "%{\"qyt\" => 1}",
    ":tea", "{}", "{1, 2}", "[1 | 2]", "<<255, 1>>", "%{1 => 2}", "%{sku: \"jam\"}", "%{__struct__: Item, qty: 2}",
    "[sku: \"ham\", qty: 4]", "[city: 1]", "[[city: \"Rome\"], []]"};
// clang-format on

static void start_both(void)
{
    for (enum twin t = 0; t < TWINS; t++)
        nodes[t] = start(node_names[t], files[t], mesh_test_store());
}

static void keep(char *copy, const char *text)
{
    assert_in_range(snprintf(copy, TEXT_BYTES, "%s", text != NULL ? text : "nothing"), 0, TEXT_BYTES - 1);
}

/* Compares the twins' answers. A difference is only counted, so that one run shows all of them. */
static void compare(const char *what, char answers[TWINS][TEXT_BYTES])
{
    if (strcmp(answers[IN_C], answers[IN_CPP]) == 0)
        return;
    print_error("%s\n    C:   %s\n    C++: %s\n", what, answers[IN_C], answers[IN_CPP]);
    differences++;
}

/* Calls both twins, and returns the reply of the one in C. */
__attribute__((format(printf, 1, 2))) static const char *call_both(const char *format, ...)
{
    static char answers[TWINS][TEXT_BYTES];
    char message[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    for (enum twin t = 0; t < TWINS; t++)
        keep(answers[t], call(nodes[t], "a", message));
    compare(message, answers);
    return answers[IN_C];
}

TEST(methods_reply_alike)
{
    start_both();
    assert_string_equal(call_both("{:add, %%{sku: \"tea\", qty: 2}}"), "1");
    assert_string_equal(call_both("[\"add\", %%{\"sku\" => \"jam\"}]"), "2");
    assert_string_equal(call_both("{:add, %%{qty: -3}}"), "{:error, {:bad_quantity, -3}}");
    assert_string_equal(call_both("{:move, [city: \"Oslo\"]}"), ":ok");
    assert_string_equal(call_both("{:stack, 1, 7}"), "0");
    assert_string_equal(call_both("{:stack, 3, 7}"), "{:error, :no_shelf}");
    assert_string_equal(call_both("{:reverse, [1, 2, -3]}"), "[-3, 2, 1]");
    assert_string_equal(call_both(":burn"), "{:error, :insured}");
    assert_string_equal(call_both(":look"),
                        "%{items: [%{qty: 2, sku: \"tea\"}, %{qty: 1, sku: \"jam\"}], "
                        "place: %{city: \"Oslo\", floor: 1}, received: 0, shelves: [0, 7, 0], visitor: \"\"}");
    assert_int_equal(differences, 0);
}

TEST(any_message_is_answered_alike)
{
    // clang-format off
    static const char *const messages[] = {
        "{:look}", "\"look\"", "[\"look\"]", "[:look]", "[:look | 1]", "{\"look\"}", ":lok", "\"lok\"", ":add",
        "{:stack, 1}", "{:stack, 1, 2, 3}", "[:stack, 1, 2 | 3]", "{:stack, :x, 2, 3}", "{:stack, :x}", ":join",
        "{:say, %{id: 1, subject: \"ada\", claims: %{}}, \"hi\"}", "{:left, %{id: 1, subject: nil, claims: %{}}}"};
    static const char *const methods[] = {"look", "echo", "reverse", "add", "move", "left", "unknown"};
    static const char *const fields[] = {"label", "is_fragile", "weight", "serial", "size", "route", "contents"};
    // clang-format on
    start_both();
    for (size_t i = 0; i < COUNT(messages); i++)
        call_both("%s", messages[i]);
    for (size_t v = 0; v < COUNT(values); v++) {
        call_both("%s", values[v]);
        call_both("{:stack, %s, 1}", values[v]);
        call_both("[\"stack\", 2, %s]", values[v]);
        for (size_t i = 0; i < COUNT(methods); i++)
            call_both("{:%s, %s}", methods[i], values[v]);
        for (size_t i = 0; i < COUNT(fields); i++)
            call_both("{:echo, %%{%s: %s}}", fields[i], values[v]);
    }
    call_both(":look");
    call_both("{:echo, %%{serial: 18446744073709551615}}");
    call_both("{:echo, %%{serial: 18446744073709551616}}");
    assert_string_equal(call_both("{:echo, %%{route: [%%{}, %%{floor: :top}]}}"),
                        "{:error, {:bad_argument, :echo, \"argument 1.route[1].floor: expected integer, got :top\"}}");
    assert_int_equal(differences, 0);
}

static void assert_reply_has(enum twin twin, const char *message, const char *part)
{
    const char *reply = call(nodes[twin], "a", message);
    if (strstr(reply, part) == NULL)
        fail_msg("%s in %s: %s", message, languages[twin], reply);
}

/* Only C rounds an integer to fit a double, and only C++ takes a NUL in every string. Both refuse a repeated field. */
TEST(the_differences_are_known)
{
    start_both();
    assert_reply_has(IN_C, "{:echo, %{weight: 9007199254740993}}", "weight: 9007199254740992.0");
    assert_reply_has(IN_CPP, "{:echo, %{weight: 9007199254740993}}", "would be rounded");
    assert_reply_has(IN_C, "{:move, %{city: <<0>>}}", "argument 1.city: the string contains a NUL");
    assert_reply_has(IN_CPP, "{:move, %{city: <<0>>}}", ":ok");
    assert_reply_has(IN_C, "{:add, [qty: 1, qty: 2]}", "argument 1: the keyword list has a key twice");
    assert_reply_has(IN_CPP, "{:add, [qty: 1, qty: 2]}", "argument 1.qty: duplicate field");
}

/* One client of each twin. */
struct clients {
    mesh_test_client *of[TWINS];
    char answers[TWINS][TEXT_BYTES];
};

static const char *join_both(struct clients *c, const char *subject)
{
    for (enum twin t = 0; t < TWINS; t++) {
        c->of[t] = mesh_test_connect(nodes[t], subject, NULL);
        keep(c->answers[t], mesh_test_client_join(c->of[t], "home", "Depot", "a", NULL));
    }
    compare("join", c->answers);
    return c->answers[IN_C];
}

enum way { PUSH, REQUEST };

static const char *send_both(struct clients *c, enum way way, const char *name, const char *payload)
{
    char what[TEXT_BYTES];
    for (enum twin t = 0; t < TWINS; t++)
        keep(c->answers[t], way == PUSH
                                ? mesh_test_client_push(c->of[t], name, payload)
                                : mesh_test_client_request(c->of[t], "home", "Depot", "a", name, payload, NULL));
    (void)snprintf(what, sizeof what, "%s %s %s", way == PUSH ? "push" : "request", name, payload);
    compare(what, c->answers);
    return c->answers[IN_C];
}

static const char *hear_both(struct clients *c)
{
    for (enum twin t = 0; t < TWINS; t++)
        keep(c->answers[t], mesh_test_client_next(c->of[t]));
    compare("event", c->answers);
    return c->answers[IN_C];
}

TEST(clients_are_served_alike)
{
    static struct clients ada, bob, nobody;
    start_both();
    assert_string_equal(join_both(&nobody, NULL), "{:error, 401, \"Sign in first.\"}");
    assert_string_equal(join_both(&ada, "ada"), "{:ok, %{city: \"\", floor: 1}}");
    join_both(&bob, "bob");
    assert_string_equal(send_both(&bob, PUSH, "say", "%{\"value\" => \"hi\"}"), "{:ok, nil}");
    assert_string_equal(hear_both(&ada), "{\"said\", [\"bob\", \"hi\"]}");
    assert_string_equal(send_both(&nobody, REQUEST, "order", "%{\"sku\" => \"tea\"}"), "{:ok, 1}");
    assert_string_equal(hear_both(&ada), "{\"ordered\", %{qty: 1, sku: \"tea\"}}");
    assert_string_equal(send_both(&nobody, REQUEST, "order", "%{\"qty\" => 0}"), "{:error, 422, {:bad_quantity, 0}}");
    assert_non_null(strstr(send_both(&nobody, REQUEST, "say", "\"hi\""), "unknown_method"));
    assert_non_null(strstr(send_both(&ada, PUSH, "add", "%{}"), "unknown_method"));
    for (enum twin t = 0; t < TWINS; t++)
        mesh_test_client_leave(bob.of[t]);
    assert_string_equal(hear_both(&ada), "{\"left\", \"bob\"}");
    assert_string_equal(hear_both(&ada), "nothing");
    assert_int_equal(differences, 0);
}

TEST(any_payload_is_answered_alike)
{
    static const char *const names[] = {"say", "restack", "order", "sum", "join", "left", "look", "unknown"};
    static struct clients ada;
    char wrapped[TEXT_BYTES];
    start_both();
    join_both(&ada, "ada");
    for (size_t v = 0; v < COUNT(values); v++) {
        (void)snprintf(wrapped, sizeof wrapped, "%%{\"value\" => %s}", values[v]);
        for (size_t i = 0; i < COUNT(names); i++) {
            send_both(&ada, PUSH, names[i], values[v]);
            send_both(&ada, PUSH, names[i], wrapped);
            send_both(&ada, REQUEST, names[i], values[v]);
            while (strcmp(hear_both(&ada), "nothing") != 0)
                continue;
        }
    }
    call_both(":look");
    assert_int_equal(differences, 0);
}

/* ---- Replacing each other ---- */

static enum twin who_serves(mesh_node *node, const char *id)
{
    const mesh_request to = {.capability = "home", .id = mesh_str(id)};
    const char *language;
    mesh_result reply;
    assert_int_equal(mesh_invoke(node, &to, &reply, depot_language, &language), MESH_OK);
    const enum twin twin = strcmp(language, languages[IN_C]) == 0 ? IN_C : IN_CPP;
    assert_string_equal(language, languages[twin]);
    mesh_result_release(&reply);
    return twin;
}

/* Changes every member of a state, and leaves a post and a reminder pending. */
static void fill(mesh_node *node, const char *id)
{
    const mesh_request to = {.capability = "home", .id = mesh_str(id)};
    const struct item tea = {"tea", 300}, jam = {"jam", 2}, ham = {"ham", 3};
    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL);
    assert_non_null(strstr(mesh_test_client_join(ada, "home", "Depot", id, NULL), "{:ok, "));
    mesh_test_client_leave(ada);
    assert_int_equal(mesh_invoke(node, &to, NULL, depot_move, (struct place){"Oslo", -2}), MESH_OK);
    assert_int_equal(mesh_invoke(node, &to, NULL, depot_stack, 2, 9, NULL), MESH_OK);
    assert_int_equal(mesh_invoke(node, &to, NULL, depot_receive, tea), MESH_OK);
    assert_int_equal(mesh_invoke(node, &to, NULL, depot_expect, HOUR_MS, jam), MESH_OK);
    assert_int_equal(mesh_invoke(node, &to, NULL, depot_ship, mesh_str(id), ham), MESH_OK);
    assert_int_equal(mesh_invoke(node, &to, NULL, depot_burn), MESH_EREFUSED);
}

static void assert_filled(mesh_node *node, const char *id)
{
    assert_string_equal(call(node, id, ":look"),
                        "%{items: [%{qty: 300, sku: \"tea\"}], place: %{city: \"Oslo\", floor: -2}, "
                        "received: 1, shelves: [0, 0, 9], visitor: \"ada\"}");
}

static void assert_last_arrival(mesh_node *node, const char *capability, const char *id, size_t count, const char *sku)
{
    const mesh_request to = {.capability = capability, .id = mesh_str(id)};
    struct depot depot;
    mesh_result reply;
    assert_int_equal(mesh_invoke(node, &to, &reply, depot_look, &depot), MESH_OK);
    assert_int_equal(depot.arrivals, count);
    assert_int_equal(depot.items.count, count);
    assert_string_equal(depot.items.items[count - 1].sku, sku);
    mesh_result_release(&reply);
}

static void deliver(mesh_node *node)
{
    add_capability(node, "abroad");
    mesh_test_advance(HOUR_MS);
}

/* Asserts that the reminder and the post of `fill` have each arrived once. */
static void assert_delivered(mesh_node *node, const char *id)
{
    assert_last_arrival(node, "home", id, 2, "jam");
    assert_last_arrival(node, "abroad", id, 1, "ham");
}

/* Reloads the module as the other twin. The node must not warn of a difference between their types. */
static void reload(mesh_node *node, const char *path, enum twin to)
{
    const mesh_reload_options strict = {.size = sizeof strict, .strict = true};
    mesh_reload_report report = {.size = sizeof report};
    mesh_reason why = {""};
    size_t changed = 0;
    logged_clear();
    folder_copy(files[to], path);
    if (mesh_reload_files_with(node, HOUR_MS, &strict, &changed, &why) != MESH_OK)
        fail_msg("%s", why.text);
    assert_int_equal(changed, 1);
    assert_int_equal(mesh_await_reload(node, HOUR_MS, &report), MESH_OK);
    assert_int_equal(report.refused, 0);
    assert_in_range(report.switched, 1, 2);
    assert_int_equal(logged_count("WARN *"), 0);
}

static void reload_and_return(enum twin first, const char *path)
{
    folder_copy(files[first], path);
    mesh_node *node = start(node_names[first], path, mesh_test_store());
    mesh_test_client *ada = mesh_test_connect(node, "ada", NULL);
    fill(node, "a");
    assert_non_null(strstr(mesh_test_client_join(ada, "home", "Depot", "a", NULL), "{:ok, "));
    assert_int_equal(who_serves(node, "a"), first);

    reload(node, path, other(first));
    assert_int_equal(who_serves(node, "a"), other(first));
    assert_filled(node, "a");
    assert_string_equal(mesh_test_client_push(ada, "say", "\"still here\""), "{:ok, nil}");
    deliver(node);
    assert_delivered(node, "a");

    reload(node, path, first);
    assert_int_equal(who_serves(node, "a"), first);
    assert_delivered(node, "a");
}

TEST(a_reload_replaces_c)
{
    reload_and_return(IN_C, folder_path("first_c.so"));
}

TEST(a_reload_replaces_cpp)
{
    reload_and_return(IN_CPP, folder_path("first_cpp.so"));
}

static void restart_and_return(enum twin first)
{
    mesh_store *store = mesh_test_store();
    mesh_node *node = start("a@test", files[first], store);
    fill(node, "a");
    mesh_test_crash(node);

    node = start("a@test", files[other(first)], store);
    assert_int_equal(who_serves(node, "a"), other(first));
    assert_filled(node, "a");
    deliver(node);
    assert_int_equal(mesh_node_stop(node), MESH_OK);

    node = start("a@test", files[first], store);
    deliver(node);
    assert_int_equal(who_serves(node, "a"), first);
    assert_delivered(node, "a");
}

TEST(a_restart_replaces_c)
{
    restart_and_return(IN_C);
}

TEST(a_restart_replaces_cpp)
{
    restart_and_return(IN_CPP);
}

static mesh_node *join(enum twin twin, mesh_store *store)
{
    mesh_node *node = load(node_names[twin], files[twin], store);
    mesh_test_join(node);
    add_capability(node, "home");
    mesh_test_advance(MOVED_MS);
    return node;
}

/* The second twin takes some shards when it joins, and the rest when the first one stops. */
static void move_shards(enum twin first)
{
    static const char *const ids[IDS] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"};
    mesh_store *store = mesh_test_store();
    mesh_node *leaving = join(first, store);
    size_t moved = 0;
    for (size_t i = 0; i < IDS; i++)
        fill(leaving, ids[i]);

    mesh_node *staying = join(other(first), store);
    for (size_t i = 0; i < IDS; i++) {
        moved += who_serves(leaving, ids[i]) != first;
        assert_filled(leaving, ids[i]);
        assert_filled(staying, ids[i]);
    }
    assert_in_range(moved, 1, IDS - 1);
    deliver(staying);
    for (size_t i = 0; i < IDS; i++)
        assert_delivered(leaving, ids[i]);

    assert_int_equal(mesh_node_stop(leaving), MESH_OK);
    for (size_t i = 0; i < IDS; i++) {
        assert_int_equal(who_serves(staying, ids[i]), other(first));
        assert_delivered(staying, ids[i]);
    }
}

TEST(shards_move_from_c)
{
    move_shards(IN_C);
}

TEST(shards_move_from_cpp)
{
    move_shards(IN_CPP);
}

/* ---- Plugins with several actors ---- */

TEST(a_plugin_exports_every_actor)
{
    static const char *const plugins[TWINS] = {LAMP_WITH_C_SO, LAMP_WITH_CPP_SO};
    for (enum twin t = 0; t < TWINS; t++) {
        mesh_node *node = start(node_names[t], plugins[t], mesh_test_store());
        assert_int_equal(who_serves(node, "a"), t);
        assert_string_equal(mesh_test_call(node, "home", "Lamp", "a", ":toggle"), "true");
    }
    mesh_node *node = start("a@test", LAMP_LISTED_SO, mesh_test_store());
    assert_string_equal(mesh_test_call(node, "home", "Lamp", "a", ":toggle"), "true");
}

int main(void)
{
    return cases_run(folder_make, folder_remove);
}
