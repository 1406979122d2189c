/* Typed actors in C: messages, results, refusals, the copying of states, and the mistakes that are found. */
#include <pthread.h>
#include <unistd.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "base/containers/context.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"

struct item {
    const char *sku;
    int qty;
    mesh_term rest;
};
MESH_FIELDS(item, sku, qty, (MESH_DEFAULT, qty, 1), (MESH_REST, rest));
MESH_LIST(items, struct item);
MESH_LIST(keys, mesh_bytes);

struct cart {
    const char *owner;
    struct items items;
    int board[3];
    mesh_term note;
    int64_t total;
    int starts;
    const void *cached;
};
MESH_FIELDS(cart, owner, (MESH_RENAMED, "name"), (struct items, items), board, note, total, starts,
            (MESH_UNSAVED, cached));
MESH_METHODS(cart, "Cart", (size_t, add, (struct item)), (void, drop, (size_t)),
             (void, name, (const char *, mesh_term)), (struct cart, read, (void), const),
             (const char *, greet, (mesh_bytes who, bool loud), const), (int64_t, count, (int64_t)),
             (double, divide, (float, double)), (void, arm, (mesh_process *)),
             (int, err, (mesh_process *, const char *)), (struct keys, scan, (mesh_process *, bool)),
             (void, shout, (mesh_process *, mesh_requester, const char *)), (mesh_term, peek, (bool), const),
             (void, tell, (mesh_process *, const char *)), (void, own, (const char *, mesh_bytes, const char *)));

/* This actor has only integers, and so takes the fast path on a node that does not check its handlers. */
struct meter {
    uint64_t sum;
};
MESH_FIELDS(meter, sum);
MESH_METHODS(meter, "Meter", (uint64_t, add, (int, uint64_t)), (int, negate, (int), const), (void, reset, (void)),
             (uint8_t, low, (uint8_t)));

static const mesh_request ada = {.capability = "shop", .id = {"ada", 3}};
static mesh_node *node;

/* ---- The methods ---- */

int meter_add(struct meter *m, int small, uint64_t large, uint64_t *sum)
{
    if (small < 0)
        return mesh_refusef(422, "{:negative, ~i}", small);
    *sum = m->sum += (uint64_t)small + large;
    return MESH_OK;
}

int meter_negate(const struct meter *m, int value, int *negated)
{
    (void)m;
    *negated = -value;
    return MESH_OK;
}

int meter_reset(struct meter *m)
{
    m->sum = 0;
    return MESH_OK;
}

int meter_low(struct meter *m, uint8_t more, uint8_t *low)
{
    *low = (uint8_t)(m->sum += more);
    return MESH_OK;
}

MESH_ACTOR(meter);

int cart_add(struct cart *c, struct item item, size_t *count)
{
    mesh_push(&c->items, item);
    c->board[c->items.count % 3]++;
    *count = c->items.count;
    return MESH_OK;
}

int cart_drop(struct cart *c, size_t at)
{
    if (at >= c->items.count)
        return mesh_refusef(404, ":no_such_item");
    c->items.items[at] = c->items.items[--c->items.count];
    return MESH_OK;
}

int cart_name(struct cart *c, const char *name, mesh_term note)
{
    c->owner = mesh_textf("%s after %s", name, c->owner);
    c->note = note;
    return MESH_OK;
}

int cart_read(const struct cart *c, struct cart *all)
{
    *all = *c;
    if (c->total == 5) /* The following item cannot be encoded as a term. */
        mesh_push(&all->items, (struct item){.rest = mesh_constant("1")});
    return MESH_OK;
}

int cart_greet(const struct cart *c, mesh_bytes who, bool loud, const char **text)
{
    (void)c;
    *text = mesh_textf("hello, %.*s%s", (int)who.len, (const char *)who.data, loud ? "!" : "");
    return MESH_OK;
}

int cart_count(struct cart *c, int64_t more, int64_t *total)
{
    *total = c->total += more;
    return MESH_OK;
}

int cart_divide(struct cart *c, float a, double b, double *quotient)
{
    (void)c;
    *quotient = (double)a / b;
    return MESH_OK;
}

int cart_arm(struct cart *c, mesh_process *self)
{
    mesh_pid pid;
    (void)c;
    mesh_self(self, &pid);
    mesh_postf(self, &(mesh_request){.capability = "shop", .id = mesh_id(self)}, mesh_message(cart_count, 1));
    mesh_remindf(self, "later", mesh_now_ms() + 500, 0, mesh_message(cart_count, 10));
    return mesh_send_afterf(mesh_process_node(self), 50, &pid, NULL, mesh_message(cart_count, 100));
}

int cart_shout(struct cart *c, mesh_process *self, mesh_requester who, const char *text)
{
    c->owner = mesh_textf("%.*s", (int)who.subject.len, (const char *)who.subject.data);
    return mesh_broadcastf(self, "heard", "%{text: ~s}", text);
}

int cart_peek(const struct cart *c, bool may, mesh_term *note)
{
    *note = c->note;
    return may ? MESH_OK : mesh_refusef(403, ":private");
}

int cart_own(struct cart *c, const char *first, mesh_bytes second, const char *third)
{
    assert_string_equal(first, third);
    assert_true(second.len == strlen(first) && memcmp(second.data, first, second.len) == 0);
    c->owner = third;
    return MESH_OK;
}

int cart_tell(struct cart *c, mesh_process *self, const char *id)
{
    (void)c;
    const int rc =
        mesh_postf(self, &(mesh_request){.capability = "shop", .id = mesh_str(id)}, mesh_message(cart_count, 1));
    return rc == MESH_OK ? rc : mesh_refusef(422, ":bad_id");
}

/* Lists the keys of a table, as copies or as views. */
int cart_scan(struct cart *c, mesh_process *self, bool copies, struct keys *keys)
{
    mesh_cursor cursor;
    mesh_row row;
    (void)c;
    mesh_table_putf(self, "t", mesh_str("a"), "~m", mesh_struct(item_fields, &(struct item){.sku = "tea"}));
    mesh_table_putf(self, "t", mesh_str("b"), "~m", mesh_struct(item_fields, &(struct item){.sku = "jam"}));
    mesh_table_scan(self, "t", NULL, &cursor);
    for (struct item item; mesh_table_next(self, &cursor, &row) == MESH_OK;) {
        assert_int_equal(mesh_match(row.value, "~m", mesh_struct(item_fields, &item)), MESH_OK);
        mesh_push(keys, copies ? mesh_str(item.sku) : row.key);
    }
    return MESH_OK;
}

/* AddressSanitizer would move the array off the stack. */
__attribute__((noinline, no_sanitize_address)) static void point_to_local(const char **member)
{
    char text[16] = "local";
    const char *volatile hidden = text; /* This hides the mistake from the compiler's warning. */
    *member = hidden;
}

/* Makes the mistake that `how` names. */
int cart_err(struct cart *c, mesh_process *self, const char *how, int *result)
{
    const mesh_request meter = {.capability = "shop", .id = mesh_str("m")}, nobody = {.capability = "shop"};
    mesh_result reply;
    if (strcmp(how, "unset") == 0)
        return MESH_OK;
    if (strcmp(how, "added") == 0)
        return (*result += 7) == 0;
    *result = 7;
    if (strcmp(how, "callee") == 0)
        return mesh_invoke(mesh_process_node(self), &meter, NULL, meter_add, -1, 0, NULL);
    if (strcmp(how, "checked post") == 0 && mesh_postf(self, &nobody, mesh_message(cart_count, 1)) != MESH_OK)
        return mesh_refusef(400, ":no_id");
    c->total = -1;
    if (strcmp(how, "local") == 0)
        point_to_local(&c->owner);
    else if (strcmp(how, "unreturned") == 0 && mesh_refusef(0, ":no") != MESH_EREFUSED)
        fail();
    else if (strcmp(how, "post") == 0)
        mesh_postf(self, &nobody, mesh_message(cart_count, 1));
    else if (strcmp(how, "reminder") == 0)
        mesh_remind_everyf(self, "never", 0, mesh_message(cart_count, 1));
    else if (strcmp(how, "row") == 0)
        mesh_table_putf(self, "t", mesh_str("k"), "~u", -1);
    else if (strcmp(how, "broadcast") == 0)
        mesh_broadcastf(self, "", "%{}");
    else if (strcmp(how, "roll back") == 0)
        return mesh_roll_backf(self, 409, ":undone");
    else if (strcmp(how, "unsaved") == 0)
        c->cached = how;
    if (strcmp(how, "released") == 0 && mesh_invoke(mesh_process_node(self), &meter, &reply, meter_reset) == MESH_OK) {
        c->note = reply.value;
        mesh_result_release(&reply);
    }
    return MESH_OK;
}

static int cart_start(mesh_process *self, struct cart *c, mesh_term term)
{
    (void)self;
    (void)term;
    c->owner = c->starts++ == 0 ? mesh_textf("nobody") : c->owner;
    return MESH_OK;
}

static int cart_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct cart *c = state;
    (void)self;
    return mesh_match(message, "{:note, ~t}", &c->note) == MESH_OK ? mesh_replyf(from, ":noted") : MESH_ENOMATCH;
}

MESH_ACTOR(cart, .durable = true, .init = cart_start, .restore = cart_start, .handle_call = cart_handle_call);

/* ---- Nodes ---- */

static void start(mesh_store *store, const mesh_module *module, bool checks)
{
    node = new_node((mesh_node_options){.store = store, .log = logged_sink, .guard_states = checks});
    assert_int_equal(mesh_register_module(node, module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &meter_module), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "shop", NULL), MESH_OK);
}

static int begin(void **store)
{
    mesh_test_begin(0);
    logged_clear();
    start(*store = mesh_test_store(), &cart_module, true);
    return 0;
}

static int end(void **store)
{
    (void)store;
    mesh_test_end();
    return 0;
}

FIXTURE(begin, end)

#define assert_cart(message, reply) assert_string_equal(mesh_test_call(node, "shop", "Cart", "ada", message), reply)
#define assert_meter(message, reply) assert_string_equal(mesh_test_call(node, "shop", "Meter", "m", message), reply)

/* ---- Messages ---- */

/* The first node checks its handlers, which rules out the fast path. */
TEST(both_paths_give_the_same_replies)
{
    for (int round = 0; round < 2; round++) {
        assert_meter(":reset", ":ok");
        assert_meter("{:add, 1, 70000}", "70001");
        assert_meter("[\"add\", 0, 18446744073709481614]", "18446744073709551615");
        assert_meter("{:reset}", ":ok");
        assert_meter("{:negate, 300}", "-300");
        assert_meter("{:negate, -2}", "2");
        assert_meter("{:low, 255}", "255");
        assert_meter("{:add, -1, 0}", "{:error, {:negative, -1}}");
        assert_meter("{:low, 256}", "{:error, {:bad_argument, :low, \"argument 1: 256 is out of range\"}}");
        assert_meter("{:add, 1, -1}", "{:error, {:bad_argument, :add, \"argument 2: -1 is out of range\"}}");
        assert_meter("{:add, 1}", "{:error, {:bad_argument, :add, \"argument 2 is missing\"}}");
        assert_meter(":add", "{:error, {:bad_argument, :add, \"argument 1 is missing\"}}");
        assert_meter("{:reset, 1}", "{:error, {:bad_argument, :reset, \"expected 0 arguments, got 1\"}}");
        assert_meter("[:negate, 1 | 2]", "{:error, {:bad_argument, :negate, \"the arguments are an improper list\"}}");
        assert_meter(":rese", "{:error, {:unknown_method, :rese}}");
        assert_meter("{}", "{:error, {:unknown_method, {}}}");
        assert_int_equal(
            mesh_castf(node, &(mesh_request){.capability = "shop", .id = {"m", 1}}, mesh_message(meter_add, 1, 1)),
            MESH_OK);
        assert_int_equal(
            mesh_castf(node, &(mesh_request){.capability = "shop", .id = {"m", 1}}, mesh_message(meter_add, -1, 1)),
            MESH_OK);
        assert_meter("{:add, 0, 0}", "257");
        assert_logged("WARN typed actor refused a message module=Meter*negative*");
        mesh_test_crash(node);
        start(*state, &cart_module, false);
    }
}

TEST(arguments_are_read_like_fields)
{
    assert_cart("{:add, %{sku: \"jam\", qty: 2, colour: :red}}", "1");
    assert_cart("{:add, [sku: \"oil\"]}", "2");
    assert_cart("{:add, []}", "3");
    assert_cart("{:add, %{qty: 1.5}}",
                "{:error, {:bad_argument, :add, \"argument 1.qty: expected integer, got 1.5\"}}");
    assert_cart("{:add, 3}", "{:error, {:bad_argument, :add, \"argument 1: expected item, got 3\"}}");
    assert_cart("{:name, <<97, 0>>, nil}",
                "{:error, {:bad_argument, :name, \"argument 1: the string contains a NUL\"}}");
    assert_cart("{:divide, 1, 4.0}", "0.25");
    assert_cart("{:note, {:gift, 1}}", ":noted");
    assert_cart(":read", "%{board: [1, 1, 1], items: [%{colour: :red, qty: 2, sku: \"jam\"}, %{qty: 1, sku: \"oil\"}, "
                         "%{qty: 1, sku: \"\"}], name: \"nobody\", note: {:gift, 1}, starts: 1, total: 0}");
}

TEST(every_kind_of_message_invokes_a_method)
{
    assert_int_equal(mesh_invoke(node, &ada, NULL, cart_arm), MESH_OK);
    assert_int_equal(mesh_castf(node, &ada, mesh_message(cart_count, 1000)), MESH_OK);
    mesh_test_advance(1000);
    assert_cart("{:count, 0}", "1111");
    mesh_test_client *bob = mesh_test_connect(node, "bob", NULL);
    assert_string_equal(mesh_test_client_request(bob, "shop", "Cart", "ada", "shout", "%{value: \"hi\"}", NULL),
                        "{:ok, nil}");
    assert_non_null(strstr(mesh_test_call(node, "shop", "Cart", "ada", ":read"), "name: \"bob\""));
    assert_string_not_equal(mesh_test_client_request(bob, "shop", "Cart", "ada", "count", "1", NULL), "{:ok, 1112}");
    assert_cart("{:count, 0}", "1111");
}

/* ---- Callers ---- */

TEST(a_caller_gets_results_and_refusals)
{
    const mesh_request meter = {.capability = "shop", .id = mesh_str("m")};
    mesh_result reply;
    uint64_t sum = 5;
    size_t count = 9;
    assert_error(mesh_invoke(node, &meter, &reply, meter_add, -4, 0, &sum), MESH_EREFUSED);
    assert_int_equal(mesh_match(reply.value, "{:negative, -4}"), MESH_OK);
    mesh_result_release(&reply);
    assert_int_equal(mesh_invoke(node, &ada, NULL, cart_drop, 0), MESH_EREFUSED);
    assert_int_equal(mesh_invoke(node, &meter, NULL, meter_add, 1, -1, &sum), MESH_EINVAL);
    assert_int_equal(mesh_invoke(node, &meter, NULL, meter_low, 256, NULL), MESH_EINVAL);
    assert_int_equal(mesh_castf(node, &meter, mesh_message(meter_add, INT64_MAX, 0)), MESH_EINVAL);
    assert_int_equal(mesh_invoke(node, NULL, &reply, meter_reset), MESH_EINVAL);
    assert_int_equal(mesh_invoke(node, &ada, NULL, cart_peek, false, NULL), MESH_EREFUSED);
    assert_int_equal(mesh_invoke(node, &ada, NULL, cart_peek, true, NULL), MESH_OK);
    assert_true(sum == 5 && count == 9);
    assert_int_equal(mesh_invoke(node, &meter, NULL, meter_add, 1, UINT64_MAX - 1, &sum), MESH_OK);
    assert_true(sum == UINT64_MAX);
}

static int greet_in_task(mesh_node *here, void *unused)
{
    const char *first, *second;
    mesh_result reply;
    (void)unused;
    assert_int_equal(mesh_invoke(here, &ada, NULL, cart_greet, mesh_str("a"), false, &first), MESH_OK);
    assert_int_equal(mesh_invoke(here, &ada, &reply, cart_greet, mesh_str("b"), true, &second), MESH_OK);
    assert_string_equal(second, "hello, b!");
    mesh_result_release(&reply);
    assert_string_equal(first, "hello, a");
    return MESH_OK;
}

TEST(the_strings_of_a_result_last_as_stated)
{
    mesh_result reply;
    mesh_task *task;
    struct cart copy;
    assert_cart("{:add, %{sku: \"jam\"}}", "1");
    assert_int_equal(mesh_invoke(node, &ada, NULL, cart_read, &copy), MESH_EINVAL);
    assert_logged("WARN typed call needs a reply to keep its result module=Cart method=read*");
    assert_int_equal(mesh_invoke(node, &ada, &reply, cart_read, &copy), MESH_OK);
    assert_cart("{:drop, 0}", ":ok");
    assert_string_equal(copy.items.items[0].sku, "jam");
    assert_int_equal(mesh_match(reply.value, "%{name: \"nobody\"}"), MESH_OK);
    mesh_result_release(&reply);
#if !defined(CONTEXT_ASAN) && !defined(CONTEXT_TSAN) /* The sanitizers would report this read of released memory. */
    assert_string_not_equal(copy.owner, "nobody");
#endif
    assert_int_equal(mesh_spawn(node, greet_in_task, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 0, NULL), MESH_OK);
}

/* ---- States ---- */

TEST(a_state_survives_a_kill)
{
    assert_cart("{:add, %{sku: \"jam\"}}", "1");
    assert_cart("{:name, \"ada\", [1, 2]}", ":ok");
    assert_cart("{:err, \"roll back\"}", "{:error, :undone}");
    mesh_test_crash(node);
    start(*state, &cart_module, false);
    assert_cart("{:name, \"bob\", {:gift, 1}}", ":ok");
    assert_cart(":read", "%{board: [0, 1, 0], items: [%{qty: 1, sku: \"jam\"}], name: \"bob after ada after nobody\", "
                         "note: {:gift, 1}, starts: 3, total: 0}");
}

struct shelf {
    const char *label;
    struct keys keys;
    int corners[2];
    mesh_term owned;
};
static const mesh_field shelf_fields[] = {MESH_FIELD(struct shelf, label),
                                          MESH_STRUCT(struct shelf, keys, keys_fields),
                                          MESH_FIELD(struct shelf, corners),
                                          MESH_FIELD(struct shelf, owned),
                                          {0}};

static int shelf_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct shelf *s = state;
    mesh_bytes key;
    (void)self;
    if (mesh_match(message, "{:key, ~b}", &key) == MESH_OK)
        mesh_push(&s->keys, key);
    else if (mesh_match(message, ":constant") == MESH_OK)
        s->owned = mesh_constant("{:a, \"constant\"}");
    else if (mesh_match(message, "{:view, ~t}", &s->owned) != MESH_OK)
        (void)mesh_match(message, "{:set, ~m}", mesh_struct(shelf_fields, s));
    return mesh_replyf(from, "~m", mesh_struct(shelf_fields, s));
}

#define assert_shelf(message, reply) assert_string_equal(mesh_test_call(node, "shop", "Shelf", "a", message), reply)

TEST(an_untyped_module_has_the_same_members)
{
    const mesh_module shelf = {.size = sizeof shelf,
                               .name = "Shelf",
                               .fields = shelf_fields,
                               .durable = true,
                               .handle_call = shelf_handle_call};
    assert_int_equal(mesh_register_module(node, &shelf), MESH_OK);
    assert_shelf("{:set, %{label: \"top\", keys: [\"a\"], corners: [1, 2]}}",
                 "%{corners: [1, 2], keys: [\"a\"], label: \"top\", owned: nil}");
    assert_shelf("{:set, %{corners: [1]}}", "%{corners: [1, 2], keys: [\"a\"], label: \"top\", owned: nil}");
    assert_shelf(":constant", "%{corners: [1, 2], keys: [\"a\"], label: \"top\", owned: {:a, \"constant\"}}");
    (void)mesh_test_call(node, "shop", "Shelf", "a", "{:key, \"b\"}");
    mesh_test_crash(node);
    start(*state, &shelf, true);
    assert_shelf(":read", "%{corners: [1, 2], keys: [\"a\", \"b\"], label: \"top\", owned: {:a, \"constant\"}}");
    assert_int_equal(logged_count("WARN*hazard=*"), 0);
    (void)mesh_test_call(node, "shop", "Shelf", "b", "{:view, \"of the message\"}");
    assert_logged("WARN term of the state is a view* member=owned module=Shelf*hazard=kept_view*");
    (void)mesh_test_call(node, "shop", "Shelf", "b", ":constant");
}

/* ---- Mistakes ---- */

static void assert_crash(const char *how, const char *reason)
{
    char text[128];
    mesh_result reply;
    assert_int_equal(mesh_invoke(node, &ada, &reply, cart_err, how, NULL), MESH_ECRASHED);
    assert_string_equal(mesh_inspect_text(reply.value, text, sizeof text), reason);
    mesh_result_release(&reply);
    assert_cart("{:count, 0}", "5");
}

TEST(a_method_that_would_lose_data_fails)
{
    assert_cart("{:count, 5}", "5");
    assert_crash("local", "{:points_to_local_variable, :owner}");
    assert_crash("unreturned", "{:refusal_not_returned, :no}");
    assert_crash("callee", "{:refused, {:negative, -1}}");
    assert_crash("post", ":MESH_EBADID");
    assert_crash("reminder", ":MESH_EINVAL");
    assert_crash("row", ":MESH_EINVAL");
    assert_crash("broadcast", ":MESH_EBADNAME");
    assert_cart("{:err, \"checked post\"}", "{:error, :no_id}");
    assert_cart(":read", "MESH_ECRASHED");
    assert_logged("WARN message failed*bad_result*not a map*");
}

/* Short strings take a fast path in both the caller and the callee, unless the node checks its handlers. */
TEST(strings_of_every_length_arrive)
{
    char text[300] = "";
    mesh_result reply;
    struct cart copy;
    mesh_test_crash(node);
    start(*state, &cart_module, false);
    for (size_t len = 0; len < sizeof text - 1; text[len++] = 'a') {
        assert_int_equal(mesh_invoke(node, &ada, NULL, cart_own, text, mesh_str(text), text), MESH_OK);
        assert_int_equal(mesh_invoke(node, &ada, &reply, cart_read, &copy), MESH_OK);
        assert_string_equal(copy.owner, text);
        mesh_result_release(&reply);
    }
    assert_cart("{:own, <<0>>, \"\", \"\"}",
                "{:error, {:bad_argument, :own, \"argument 1: the string contains a NUL\"}}");
}

TEST(a_zeroed_buffer_takes_a_message)
{
    mesh_buf typed = {0}, untyped = {0};
    assert_int_equal(mesh_build(&typed, mesh_message(cart_count, 1)), MESH_OK);
    assert_int_equal(mesh_build(&untyped, "{:count, ~i}", 1), MESH_OK);
    assert_true(mesh_term_equal(mesh_buf_term(&typed), mesh_buf_term(&untyped)));
    mesh_buf_fini(&typed);
    mesh_buf_fini(&untyped);
}

static void shelf_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self;
    (void)reason;
    mesh_struct_free(mesh_struct(shelf_fields, (struct shelf *)state));
}

static int fill_in_task(mesh_node *here, void *shelf)
{
    (void)here;
    return mesh_match(mesh_constant("%{label: \"of a task\"}"), "~m", mesh_struct(shelf_fields, (struct shelf *)shelf));
}

TEST(a_struct_that_nothing_copies_owns_its_strings)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Shelf",
                                .state_size = sizeof(struct shelf),
                                .handle_call = shelf_handle_call,
                                .terminate = shelf_terminate};
    struct shelf shelf = {0};
    mesh_task *task;
    assert_int_equal(mesh_spawn(node, fill_in_task, &shelf, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 0, NULL), MESH_OK);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    (void)mesh_test_call(node, "shop", "Shelf", "a", "{:set, %{label: \"top\"}}");
    (void)mesh_test_call(node, "shop", "Shelf", "b", "{:set, %{label: \"low\"}}");
    assert_shelf(":read", "%{corners: [0, 0], keys: [], label: \"top\", owned: nil}");
    assert_string_equal(shelf.label, "of a task");
    mesh_struct_free(mesh_struct(shelf_fields, &shelf));
}

TEST(a_checked_node_reports_hazards)
{
    assert_cart("{:scan, true}", "[\"tea\", \"jam\"]");
    assert_cart("{:scan, false}", "[\"a\", \"b\"]");
    assert_cart("{:err, \"none\"}", "7");
    assert_cart("{:tell, \"\"}", "{:error, :bad_id}");
    assert_int_equal(logged_count("WARN*hazard=*"), 0);
    assert_cart("{:err, \"released\"}", "7");
    assert_logged("WARN member points to an earlier row* member=note module=Cart*hazard=ended_view*");
    assert_cart("{:err, \"unset\"}", "0");
    assert_logged("WARN method has returned MESH_OK without setting its result method=err*hazard=unset_result*");
    assert_cart("{:err, \"unsaved\"}", "7");
    assert_logged("WARN unsaved member points to memory that ends with its handler member=cached*");
    mesh_test_crash(node); /* A node reports each hazard only once, so the next case needs a new node. */
    start(*state, &cart_module, true);
    assert_cart("{:err, \"added\"}", "0");
    assert_logged("WARN method has returned MESH_OK without setting its result*");
}

struct parcel {
    const char *code;
    int pin, grams;
};
MESH_FIELDS(parcel, code, pin, grams);
MESH_METHODS(parcel, "Parcel", (int, post_from_thread, (mesh_process *)));

static void *post(void *self)
{
    return mesh_postf(self, &ada, mesh_message(cart_count, 1)) == MESH_ECONTEXT ? self : NULL;
}

int parcel_post_from_thread(struct parcel *p, mesh_process *self, int *is_refused)
{
    pthread_t thread;
    void *result;
    (void)p;
    assert_int_equal(pthread_create(&thread, NULL, post, self), 0);
    assert_int_equal(pthread_join(thread, &result), 0);
    *is_refused = result != NULL;
    return MESH_OK;
}

MESH_ACTOR(parcel, .durable = true);

TEST(another_thread_cannot_post)
{
    assert_int_equal(mesh_register_module(node, &parcel_module), MESH_OK);
    assert_string_equal(mesh_test_call(node, "shop", "Parcel", "p", ":post_from_thread"), "1");
}

/* A plain thread has no node whose log it could use, so the warning goes to standard error. */
TEST(a_string_on_a_plain_thread_is_reported)
{
    char line[256] = "";
    int ends[2];
    const int original = dup(STDERR_FILENO);
    assert_int_equal(pipe(ends), 0);
    dup2(ends[1], STDERR_FILENO);
    const char *text = mesh_textf("%d apples", 3);
    const ssize_t len = read(ends[0], line, sizeof line - 1);
    dup2(original, STDERR_FILENO);
    assert_true(len > 0 && strstr(line, "string of mesh_textf is never freed") != NULL);
    assert_string_equal(text, "3 apples");
    free((void *)text);
    close(original);
    close(ends[0]);
    close(ends[1]);
}

struct legacy {
    char *text;
};
static const mesh_field legacy_fields[] = {MESH_FIELD(struct legacy, text), {0}};
MESH_LIST(legacies, struct legacy);

struct wrong {
    int unused;
};
MESH_FIELDS(wrong, unused);
MESH_METHODS(wrong, "Wrong", (void, take, (int, struct legacy)));

int wrong_take(struct wrong *w, int first, struct legacy second)
{
    return w == NULL || first == 0 || second.text == NULL;
}

MESH_ACTOR(wrong);

TEST(a_struct_that_owns_memory_is_no_argument_or_element)
{
    struct legacies list = {0};
    mesh_reason why;
    assert_int_equal(mesh_register_module(node, &wrong_module), MESH_EINVAL);
    assert_logged("WARN definition refused*method take.argument 2: a struct in a list, an argument or a result*");
    assert_int_equal(mesh_struct_read(mesh_constant("[]"), mesh_struct(legacies_fields, &list), &why), MESH_EINVAL);
}
