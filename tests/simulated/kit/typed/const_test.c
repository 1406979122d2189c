/* Tests of const methods on a state with lists. Such methods skip the work that follows a change of the state, but one
 * that writes all the same must lose nothing.
 *
 * Most cases turn the checks of the test kit off, as on a default node. The file is built with and without
 * optimization, since only an optimizer can prove that a method only reads. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "node/core/node.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/random.h"

enum { SHORT = 10, LONG = 2000, TEXT_BYTES = 24 };

/* The sources of the string that `poke` stores in an element. */
enum source { NOWHERE, NUMBER, ARGUMENT, SCRATCH, REPLY, BUFFER, SOURCES, STACK };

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
MESH_METHODS(order, "Order", (void, fill, (int)), (void, edit, (bool)), (int64_t, edits, (void)), (void, cache, (int)),
             (const char *, cached, (void)), (int, count, (void), const), (struct line, get, (int), const),
             (const char *, find, (const char *), const), (struct lines, page, (int), const),
             (void, poke, (mesh_process *, int, int, const char *), const), (void, spoil, (bool), const),
             (void, by_loop, (int), const), (void, by_copy, (int), const), (void, by_helper, (int), const),
             (void, by_atomic, (int), const), (struct lines, by_result, (int), const));

struct echo {
    int unused;
};
MESH_FIELDS(echo, unused);
MESH_METHODS(echo, "Echo", (void, nothing, (void)));

static const mesh_request ada = {.capability = "shop", .id = {"ada", 3}};
static struct order *running; /* the state, as of the latest call of `fill` */
static char buffer[TEXT_BYTES];
static mesh_store *store;
static mesh_node *node;

int order_fill(struct order *o, int count)
{
    running = o;
    while (count-- > 0)
        mesh_push(&o->lines, (struct line){"tea", 1});
    return MESH_OK;
}

int order_edit(struct order *o, bool refuses)
{
    o->edits++;
    return refuses ? mesh_refusef(0, ":no") : MESH_OK;
}

int order_edits(struct order *o, int64_t *edits)
{
    *edits = o->edits;
    return MESH_OK;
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
    *count = (int)o->lines.count;
    return MESH_OK;
}

int order_get(const struct order *o, int at, struct line *line)
{
    if ((size_t)at >= o->lines.count)
        return mesh_refusef(0, ":no");
    *line = o->lines.items[at];
    return MESH_OK;
}

int order_find(const struct order *o, const char *sku, const char **text)
{
    size_t at = 0;
    while (at < o->lines.count && strcmp(o->lines.items[at].sku, sku) != 0)
        at++;
    *text = mesh_textf("%s is at %zu", sku, at);
    return MESH_OK;
}

/* The compiler cannot see into mesh_push, so it cannot prove that this method only reads. */
int order_page(const struct order *o, int count, struct lines *page)
{
    for (int at = 0; at < count; at++)
        mesh_push(page, o->lines.items[at]);
    return MESH_OK;
}

/* AddressSanitizer would move the array off the stack. */
static __attribute__((noinline, no_sanitize_address)) void store_local(struct line *line)
{
    char local[] = "local";
    const char *volatile hidden = local;
    line->sku = hidden; /* NOLINT(clang-analyzer-core.StackAddressEscape) */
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
    else if (source == BUFFER)
        line->sku = memcpy(buffer, text, strlen(text) + 1);
    else if (source == STACK)
        store_local(line);
    if (source != REPLY)
        return MESH_OK;
    const mesh_request echo = {.capability = "shop", .module = "Echo", .id = {"e", 1}};
    int rc = mesh_callf(mesh_process_node(self), &echo, &reply, "~b", ((mesh_bytes){text, strlen(text) + 1}));
    if (rc == MESH_OK && (rc = mesh_match(reply.value, "~b", &bytes)) == MESH_OK)
        line->sku = bytes.data;
    return rc;
}

int order_spoil(const struct order *o, bool refuses)
{
    o->lines.items[3].qty++;
    return refuses ? mesh_refusef(0, ":no") : MESH_EINVAL;
}

/* The following methods add n to the first quantity, in ways that the compiler can analyse completely. */
int order_by_loop(const struct order *o, int n)
{
    for (struct line *restrict first = o->lines.items; n > 0; n--)
        first->qty++;
    return MESH_OK;
}

int order_by_copy(const struct order *o, int n)
{
    const int qty = o->lines.items[0].qty + n;
    memcpy(&o->lines.items[0].qty, &qty, sizeof qty);
    return MESH_OK;
}

static __attribute__((noinline)) void add_to(int *restrict number, int n)
{
    *number += n;
}

int order_by_helper(const struct order *o, int n)
{
    if (n != 0)
        add_to(&o->lines.items[0].qty, n);
    return MESH_OK;
}

int order_by_atomic(const struct order *o, int n)
{
    __atomic_fetch_add(&o->lines.items[0].qty, n, __ATOMIC_RELAXED);
    return MESH_OK;
}

int order_by_result(const struct order *o, int n, struct lines *first)
{
    *first = (struct lines){.items = o->lines.items, .count = 1};
    first->items[0].qty += n;
    return MESH_OK;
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

static void begin(bool is_durable, bool checks, int lines)
{
    if (node != NULL) /* A case may call `begin` several times. */
        mesh_test_end();
    mesh_test_begin(0);
    logged_clear();
    store = is_durable ? mesh_test_store() : NULL;
    start(checks);
    assert_invoked(order_fill, lines);
    for (int i = 0; i < 3; i++) /* Every node checks the first calls of a method, so get past those. */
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

/* ---- Work that const methods skip ---- */

static void call(const char *message)
{
    assert_null(strstr(mesh_test_call(node, "shop", "Order", "ada", message), "error"));
}

/* The test changes a member directly. A snapshot would save that change, whereas the check of const methods ignores
 * that member. */
TEST(a_const_method_that_reads_takes_no_snapshot)
{
    begin(true, false, LONG);
    running->edits = 7;
    for (int i = 0; i < 3; i++) {
        call(":count");
        call("{:get, 1}");
        call("{:find, \"jam\"}");
        call("{:page, 3}");
        assert_int_equal(mesh_invoke(node, &ada, NULL, order_poke, NOWHERE, 0, "text"), MESH_OK);
    }
    kill_and_restart();
    assert_string_equal(mesh_test_call(node, "shop", "Order", "ada", ":edits"), "0");
}

#ifdef __OPTIMIZE__
/* The test stores a foreign pointer in the list. A check of the list would report it, and a copy of the list would
 * replace it. */
TEST(a_method_that_is_proven_to_read_skips_the_list)
{
    static const char *const messages[] = {":count", "{:get, 1}", "{:find, \"tea\"}"};
    static const char elsewhere[] = "elsewhere";
    for (int is_durable = 0; is_durable < 2; is_durable++) {
        begin(is_durable, false, LONG);
        call("{:page, 3}");
        running->lines.items[5].sku = elsewhere;
        for (int i = 0; i < 300; i++)
            call(messages[i % 3]);
        assert_ptr_equal(running->lines.items[5].sku, elsewhere);
        assert_int_equal(reports(), 0);
    }
}
#endif

TEST(methods_that_only_read_are_never_reported)
{
    for (int mode = 0; mode < 4; mode++) {
        begin(mode % 2, mode / 2, 200);
        for (int i = 0; i < 100; i++) {
            assert_line(i, "tea", 1);
            assert_invoked(order_poke, NOWHERE, 0, "text");
            if (i % 20 == 0)
                assert_invoked(order_fill, 30);
        }
        assert_int_equal(mesh_node_stop(node), MESH_OK);
        assert_int_equal(logged_count("WARN*"), 0);
    }
}

/* ---- Writes ---- */

TEST(a_durable_write_is_reported_and_saved_before_its_reply)
{
    for (int mode = 0; mode < 4; mode++) {
        begin(true, mode % 2, mode / 2 ? SHORT : LONG);
        assert_invoked(order_poke, NUMBER, 3, "");
        assert_logged("WARN const method has changed a list of the state method=poke module=Order*hazard=const_write*");
        kill_and_restart();
        assert_line(3, "tea", 2);
        assert_invoked(order_poke, ARGUMENT, 4, "jam");
        assert_invoked(order_poke, NUMBER, 4, "");
        kill_and_restart();
        assert_line(4, "jam", 2);
    }
}

TEST(no_proof_covers_a_write)
{
    static const char *const methods[] = {"by_loop", "by_copy", "by_helper", "by_atomic", "by_result"};
    begin(true, false, LONG);
    for (int i = 0; i < (int)(sizeof methods / sizeof *methods); i++) {
        for (int round = 0; round <= 3; round++) {
            char message[TEXT_BYTES];
            snprintf(message, sizeof message, "{:%s, %d}", methods[i], round / 3);
            call(message);
        }
        kill_and_restart();
        assert_line(0, "tea", 2 + i);
    }
}

TEST(a_process_in_memory_has_its_first_call_checked_or_all_with_checks)
{
    begin(false, false, LONG);
    call("{:by_copy, 1}");
    assert_int_equal(reports(), 1);
    begin(false, true, LONG);
    assert_invoked(order_poke, NUMBER, 3, "");
    assert_int_equal(reports(), 1);
}

TEST(a_write_is_undone_with_its_step)
{
    begin(true, false, LONG);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(mesh_invoke(node, &ada, NULL, order_spoil, i % 2), i % 2 ? MESH_EREFUSED : MESH_ECRASHED);
        assert_line(3, "tea", 1);
    }
}

TEST(a_stored_pointer_is_copied_or_refused_before_the_reply)
{
    for (int is_durable = 0; is_durable < 2; is_durable++) {
        begin(is_durable, false, LONG);
        assert_invoked(order_poke, BUFFER, 3, "jam");
        memset(buffer, '?', 3);
        assert_line(3, "jam", 1);
        begin(is_durable, false, LONG);
        assert_int_equal(mesh_invoke(node, &ada, NULL, order_poke, STACK, 3, ""), MESH_ECRASHED);
        assert_line(3, is_durable ? "tea" : "", 1);
    }
}

TEST(an_unsaved_member_may_point_to_the_write_of_a_const_method)
{
    begin(false, false, LONG);
    assert_invoked(order_poke, ARGUMENT, 3, "jam");
    assert_invoked(order_cache, 3);
    assert_invoked(order_poke, NOWHERE, 3, "something else");
    assert_string_equal(mesh_test_call(node, "shop", "Order", "ada", ":cached"), "\"jam\"");
}

/* Makes const methods write at random, and checks that the state has every write, also after a kill. */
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
            break;
        case 8:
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
                memcpy(model[at].sku, text, sizeof text);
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
