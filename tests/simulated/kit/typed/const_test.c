/* Const methods on a state with lists: they skip the work on the state, and one that writes all the same loses nothing.
 *
 * The test kit checks every call, so most cases turn its checks off, and get the sample of a default node. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

enum { SHORT = 10, LONG = 2000, TEXT_BYTES = 24 };

/* The sources of the string that `poke` stores in an element. */
enum source { NOWHERE, NUMBER, ARGUMENT, SCRATCH, REPLY, SOURCES };

struct line {
    const char *sku;
    int qty;
};
MESH_FIELDS(line, sku, qty);
MESH_LIST(lines, struct line);

struct order {
    struct lines lines;
    int64_t edits;
    const char *cached;
};
MESH_FIELDS(order, (struct lines, lines), edits, (MESH_UNSAVED, cached));
MESH_METHODS(order, "Order", (void, fill, (int)), (void, edit, (bool)), (void, cache, (int)),
             (const char *, cached, (void)), (int, count, (void), const), (struct line, get, (int), const),
             (void, poke, (mesh_process *, int, int, const char *), const), (void, ask, (mesh_process *, bool), const));

struct echo {
    int unused;
};
MESH_FIELDS(echo, unused);
MESH_METHODS(echo, "Echo", (void, nothing, (void)));

static const mesh_request ada = {.capability = "shop", .id = {"ada", 3}};
static struct line *running_lines; /* of the state, as of the latest call of `count` */
static mesh_store *store;
static mesh_node *node;

int order_fill(struct order *o, int count)
{
    while (count-- > 0)
        mesh_push(&o->lines, (struct line){"tea", 1});
    return MESH_OK;
}

int order_edit(struct order *o, bool refuses)
{
    o->edits++;
    return refuses ? mesh_refusef(0, ":no") : MESH_OK;
}

int order_cache(struct order *o, int at)
{
    o->cached = o->lines.items[at].sku;
    return MESH_OK;
}

int order_cached(struct order *o, const char **cached)
{
    *cached = o->cached;
    return MESH_OK;
}

int order_count(const struct order *o, int *count)
{
    running_lines = o->lines.items;
    *count = (int)o->lines.count;
    return MESH_OK;
}

int order_get(const struct order *o, int at, struct line *line)
{
    *line = o->lines.items[at];
    return MESH_OK;
}

int order_poke(const struct order *o, mesh_process *self, int source, int at, const char *text)
{
    struct line *line = &o->lines.items[at];
    mesh_result reply;
    mesh_bytes bytes;
    if (source == NUMBER)
        line->qty++;
    else if (source == ARGUMENT || source == SCRATCH)
        line->sku = source == ARGUMENT ? text : mesh_textf("%s", text);
    if (source != REPLY)
        return MESH_OK;
    const mesh_request echo = {.capability = "shop", .module = "Echo", .id = {"e", 1}};
    int rc = mesh_callf(mesh_process_node(self), &echo, &reply, "~b", ((mesh_bytes){text, strlen(text) + 1}));
    if (rc == MESH_OK && (rc = mesh_match(reply.value, "~b", &bytes)) == MESH_OK)
        line->sku = bytes.data;
    return rc;
}

/* Has a reply, and so always ends with a test of the pointers. */
int order_ask(const struct order *o, mesh_process *self, bool refuses)
{
    const mesh_request echo = {.capability = "shop", .module = "Echo", .id = {"e", 1}};
    mesh_result reply;
    (void)o;
    (void)mesh_callf(mesh_process_node(self), &echo, &reply, "~b", ((mesh_bytes){(char[200]){0}, 200}));
    return refuses ? mesh_refusef(0, ":no") : MESH_EINVAL;
}

int echo_nothing(struct echo *e)
{
    (void)e;
    return MESH_OK;
}

static int echo_back(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    return mesh_reply(from, message);
}

MESH_ACTOR(order);
MESH_ACTOR(echo, .handle_call = echo_back, .durable = false);

/* ---- The node ---- */

static void start(bool checks)
{
    node = new_node((mesh_node_options){.store = store, .log = logged_sink});
    node->runtime.options.guard_states = node->runtime.options.check_read_only = checks;
    assert_int_equal(mesh_register_module(node, &echo_module), MESH_OK);
    serve_module(node, &order_module, "shop");
}

#define assert_invoked(...) assert_int_equal(mesh_invoke(node, &ada, NULL, __VA_ARGS__), MESH_OK)

static void count_lines(void)
{
    int count;
    assert_invoked(order_count, &count);
}

/* Each const method has had its first call, which does not write, and the next check is as far away as it can be. */
static void begin(bool is_durable, bool checks, int lines)
{
    if (node != NULL) /* a case may begin several times */
        mesh_test_end();
    mesh_test_begin(0);
    logged_clear();
    store = is_durable ? mesh_test_store() : NULL;
    start(checks);
    assert_invoked(order_fill, lines);
    count_lines();
    (void)mesh_test_call(node, "shop", "Order", "ada", "{:get, 0}");
    assert_invoked(order_poke, NOWHERE, 0, "");
}

static void kill_and_restart(void)
{
    mesh_test_crash(node);
    start(false);
}

static void assert_line(int at, const char *sku, int qty)
{
    mesh_result reply;
    struct line line;
    assert_int_equal(mesh_invoke(node, &ada, &reply, order_get, at, &line), MESH_OK);
    assert_string_equal(line.sku, sku);
    assert_int_equal(line.qty, qty);
    mesh_result_release(&reply);
}

static size_t reports(void)
{
    return logged_count("WARN const method has changed a list of the state*hazard=const_write*");
}

static int end(void **state)
{
    node = NULL;
    return end_test_kit(state);
}

FIXTURE(NULL, end)

/* ---- Work ---- */

/* Counts the const calls that do not look at the elements: any look would find the change that the test has made. */
static int count_blind_calls(bool is_durable, int lines)
{
    int calls = 0;
    begin(is_durable, false, lines);
    running_lines[lines / 2].sku = "elsewhere";
    for (; reports() == 0; calls++) {
        assert_in_range(calls, 0, 2 * lines + 100);
        count_lines();
    }
    return calls - 1;
}

TEST(the_longer_a_list_is_the_more_const_calls_skip_it)
{
    for (int is_durable = 0; is_durable < 2; is_durable++) {
        assert_int_equal(count_blind_calls(is_durable, SHORT), 0);
        assert_true(count_blind_calls(is_durable, LONG / 4) >= LONG / 4 / 100);
        assert_true(count_blind_calls(is_durable, LONG) >= LONG / 100);
    }
}

TEST(a_call_with_arguments_and_scratch_skips_a_long_list_too)
{
    begin(false, false, LONG);
    running_lines[1].sku = "elsewhere";
    assert_invoked(order_poke, NOWHERE, 0, "an argument");
    assert_line(0, "tea", 1);
    assert_int_equal(reports(), 0);
    for (int i = 0; i < LONG / 10; i++) /* the held memory has a bound */
        assert_invoked(order_poke, NOWHERE, 0, "an argument");
    assert_int_equal(reports(), 1);
}

TEST(methods_that_only_read_are_never_reported)
{
    for (int is_durable = 0; is_durable < 2; is_durable++) {
        begin(is_durable, false, 200);
        for (int i = 0; i < 400; i++) {
            assert_line(i % 200, "tea", 1);
            assert_invoked(order_poke, NOWHERE, 0, "text");
            if (i % 50 == 0)
                assert_invoked(order_fill, 30);
        }
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        assert_int_equal(logged_count("WARN*"), 0);
    }
}

/* ---- Writes ---- */

static void assert_write_is_saved_at_once(void)
{
    assert_invoked(order_poke, NUMBER, 3, "");
    assert_logged("WARN const method has changed a list of the state method=poke module=Order*hazard=const_write*");
    assert_invoked(order_poke, ARGUMENT, 4, "jam");
    assert_invoked(order_poke, NUMBER, 4, "");
    kill_and_restart();
    assert_line(3, "tea", 2);
    assert_line(4, "jam", 2);
}

TEST(a_node_with_checks_finds_any_write)
{
    begin(true, true, LONG);
    assert_write_is_saved_at_once();
}

TEST(a_default_node_finds_any_write_to_a_short_durable_list)
{
    begin(true, false, SHORT);
    assert_write_is_saved_at_once();
}

TEST(a_default_node_checks_the_first_call_in_each_process)
{
    begin(true, false, LONG);
    kill_and_restart();
    count_lines();
    assert_write_is_saved_at_once();
}

TEST(the_next_write_finds_and_saves_an_unchecked_one_even_if_it_is_undone)
{
    for (int refuses = 0; refuses < 2; refuses++) {
        begin(true, false, LONG);
        assert_invoked(order_edit, false);
        assert_invoked(order_poke, NUMBER, 3, "");
        assert_int_equal(reports(), 0);
        assert_int_equal(mesh_invoke(node, &ada, NULL, order_edit, refuses), refuses ? MESH_EREFUSED : MESH_OK);
        assert_logged("WARN const method has changed a list of the state method=poke *");
        kill_and_restart();
        assert_line(3, "tea", 2);
    }
}

TEST(a_const_method_that_finds_an_unchecked_write_saves_it_even_if_it_fails)
{
    for (int refuses = 0; refuses < 2; refuses++) {
        begin(true, false, LONG);
        const int rc = mesh_invoke(node, &ada, NULL, order_ask, refuses);
        assert_invoked(order_poke, NUMBER, 3, "");
        assert_invoked(order_poke, ARGUMENT, 3, "jam");
        assert_int_equal(reports(), 0);
        assert_int_equal(mesh_invoke(node, &ada, NULL, order_ask, refuses), rc);
        assert_int_equal(reports(), 1);
        assert_line(3, "jam", 2);
        kill_and_restart();
        assert_line(3, "jam", 2);
    }
}

TEST(a_passivation_finds_and_saves_an_unchecked_write)
{
    begin(true, false, LONG);
    assert_invoked(order_poke, SCRATCH, 3, "jam");
    count_lines();
    assert_int_equal(reports(), 0);
    assert_int_equal(mesh_passivate(node, "shop", 0, NULL), MESH_OK);
    mesh_test_settle();
    assert_logged("WARN const method has changed a list of the state method=\"count or poke\" *");
    kill_and_restart();
    assert_line(3, "jam", 1);
}

TEST(an_unsaved_member_may_point_to_an_unchecked_write)
{
    begin(false, false, LONG);
    assert_invoked(order_poke, ARGUMENT, 3, "jam");
    assert_invoked(order_cache, 3);
    assert_invoked(order_poke, NOWHERE, 3, "something else");
    assert_string_equal(mesh_test_call(node, "shop", "Order", "ada", ":cached"), "\"jam\"");
}

/* Const methods write at random, and the state has every write, also after anything that saves it. */
static void play(uint64_t seed)
{
    static struct {
        char sku[TEXT_BYTES];
        int qty;
    } model[LONG];
    const bool is_durable = random_below(&seed, 2) == 0;
    const int lines = random_below(&seed, 4) == 0 ? SHORT : 300 + (int)random_below(&seed, 700);
    begin(is_durable, false, lines);
    for (int i = 0; i < lines; i++) {
        strcpy(model[i].sku, "tea");
        model[i].qty = 1;
    }
    for (int step = 0; step < 60; step++) {
        const int at = (int)random_below(&seed, SHORT), source = (int)random_below(&seed, SOURCES);
        char text[TEXT_BYTES];
        snprintf(text, sizeof text, "%.*s", (int)random_below(&seed, 20), &"abcdefghijklmnopqrstuvwxyz"[step % 6]);
        switch (random_below(&seed, 16)) {
        case 0:
            assert_int_equal(mesh_invoke(node, &ada, NULL, order_edit, true), MESH_EREFUSED);
            break;
        case 1:
            assert_invoked(order_edit, false);
            if (is_durable)
                kill_and_restart();
            break;
        case 2:
            assert_int_equal(mesh_passivate(node, "shop", 0, NULL), MESH_OK);
            break;
        case 3:
        case 4:
        case 5:
            assert_invoked(order_poke, source, at, text);
            model[at].qty += source == NUMBER;
            if (source >= ARGUMENT)
                strcpy(model[at].sku, text);
            break;
        case 6:
        case 7:
            assert_invoked(order_poke, NOWHERE, at, "overwrites what has ended");
            break;
        default:
            assert_line(at, model[at].sku, model[at].qty);
        }
    }
    for (int at = 0; at < SHORT; at++)
        assert_line(at, model[at].sku, model[at].qty);
}

TEST(no_write_of_a_const_method_is_lost)
{
    for (uint64_t seed = 1; seed <= random_seeds(12); seed++)
        play(seed);
}
