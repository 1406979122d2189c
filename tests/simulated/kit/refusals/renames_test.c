/* Tests that a build is refused if its saved data seems to have been renamed, but not for a removal or a return to an
 * earlier build. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"

/* All builds share this struct. Each call increments its first member. */
struct account {
    int first, second;
};

static int count(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ++((struct account *)state)->first);
}

#define FIRST(name) MESH_FIELD(struct account, first), MESH_RENAMED(name)
#define SECOND(name) MESH_FIELD(struct account, second), MESH_RENAMED(name)
#define NO_SECOND MESH_UNSAVED(struct account, second)
static const mesh_field euros[] = {FIRST("euros"), NO_SECOND, {0}};
static const mesh_field cents[] = {FIRST("cents"), NO_SECOND, {0}};
static const mesh_field cents_and_visits[] = {FIRST("cents"), SECOND("visits"), MESH_DROPPED("euros"), {0}};
static const mesh_field cents_instead[] = {FIRST("cents"), NO_SECOND, MESH_DROPPED("euros"), {0}};
static const mesh_field cents_as_euros[] = {FIRST("cents"), MESH_RENAMED("euros"), NO_SECOND, {0}};

/* Two builds, between which `euros` moves into a struct that both have. */
struct purse {
    int euros, coins;
};
struct customer {
    int euros;
    struct purse purse;
};
static const mesh_field coins_only[] = {MESH_UNSAVED(struct purse, euros), MESH_FIELD(struct purse, coins), {0}};
static const mesh_field full_purse[] = {MESH_FIELD(struct purse, euros), MESH_FIELD(struct purse, coins), {0}};
#define PURSE(fields) MESH_STRUCT(struct customer, purse, fields)
#define NO_EUROS MESH_UNSAVED(struct customer, euros)
static const mesh_field euros_outside[] = {MESH_FIELD(struct customer, euros), PURSE(coins_only), {0}};
static const mesh_field euros_inside[] = {NO_EUROS, PURSE(full_purse), {0}};
static const mesh_field euros_nowhere[] = {NO_EUROS, PURSE(coins_only), {0}};

static mesh_store *store;
static mesh_node *node;

static int begin(void **state)
{
    (void)state;
    mesh_test_begin(1);
    store = mesh_test_store();
    node = NULL;
    return 0;
}

FIXTURE(begin, end_test_kit)

static mesh_module module_of(const char *name, const mesh_field *fields)
{
    return (mesh_module){
        .size = sizeof(mesh_module), .name = name, .fields = fields, .handle_call = count, .durable = true};
}

static void restart(void)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    logged_clear();
    node = new_node((mesh_node_options){.store = store, .log = logged_sink, .reloadable = true});
}

static int add(const char *name, const mesh_field *fields)
{
    const mesh_module module = module_of(name, fields);
    return mesh_register_module(node, &module);
}

static int serve(void)
{
    return mesh_register_capability(node, "app", NULL);
}

static const char *call(const char *module)
{
    return mesh_test_call(node, "app", module, "ada", "nil");
}

/* Starts a build with one module, and returns the reply to a call. */
static const char *run(const mesh_field *fields)
{
    restart();
    assert_int_equal(add("Account", fields), MESH_OK);
    assert_int_equal(serve(), MESH_OK);
    return call("Account");
}

static int reload(const mesh_field *fields, mesh_reason *why)
{
    const mesh_module module = module_of("Account", fields);
    return mesh_replace_modules(node, &(const mesh_module *){&module}, 1, why);
}

/* ---- Fields ---- */

TEST(a_renamed_field_refuses_each_start_until_a_remedy_is_written)
{
    assert_string_equal(run(euros), "1");
    for (int attempt = 0; attempt < 2; attempt++) {
        restart();
        assert_error(add("Account", cents), MESH_ENOMATCH);
        assert_logged("WARN definition refused * why=\"*euros is gone and cents is new*MESH_RENAMED*MESH_DROPPED*\"");
    }
    assert_string_equal(run(cents_as_euros), "2");
    assert_string_equal(run(cents_instead), "1");
}

TEST(a_field_that_moves_to_another_struct_is_refused)
{
    assert_string_equal(run(euros_outside), "1");
    restart();
    assert_error(add("Account", euros_inside), MESH_ENOMATCH);
    assert_logged("WARN definition refused * why=\"*euros is gone*another struct*MESH_CONVERT*MESH_DROPPED*\"");
    assert_string_equal(run(euros_nowhere), "1");
    assert_string_equal(run(euros_outside), "2");
}

TEST(a_renamed_field_refuses_a_reload)
{
    mesh_reason why;
    assert_string_equal(run(euros), "1");
    assert_error(reload(cents, &why), MESH_ENOMATCH);
    assert_true(strstr(why.text, "MESH_RENAMED") != NULL && strstr(why.text, "MESH_DROPPED") != NULL);
    assert_string_equal(call("Account"), "2");
    assert_int_equal(reload(cents_instead, &why), MESH_OK);
    assert_string_equal(call("Account"), "1");
    assert_int_equal(reload(euros, &why), MESH_OK);
}

/* The third build differs from the first as by a rename, but the store has recorded its field by then. */
TEST(every_earlier_build_starts_again)
{
    const mesh_field *const builds[] = {euros, cents_instead, cents, cents_and_visits};
    for (size_t newest = 0; newest < 4; newest++)
        for (size_t i = newest + 1; i-- > 0;)
            assert_in_range(atoi(run(builds[i])), 1, 10);
}

TEST(a_field_that_another_node_records_after_the_start_is_not_orphaned)
{
    restart();
    mesh_node *late = node;
    assert_int_equal(add("Account", cents), MESH_OK);
    node = NULL;
    assert_string_equal(run(euros), "1");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    node = late;
    mesh_test_advance(5000);
    assert_int_equal(serve(), MESH_OK);
    assert_non_null(strstr(call("Account"), "MESH_EINIT"));
    assert_logged("ERROR access to saved data refused change=\"*euros is gone and cents is new*");
    assert_string_equal(run(euros), "2");
}

/* ---- Modules ---- */

TEST(a_renamed_module_is_refused_before_or_after_its_capability)
{
    const char *const why = "why=\"module Account is gone and Wallet is new*former name*mesh forget app Account*\"";
    assert_string_equal(run(euros), "1");
    for (int attempt = 0; attempt < 2; attempt++) {
        restart();
        assert_int_equal(add("Wallet", cents), MESH_OK);
        assert_int_equal(mesh_register_capability(node, "other", NULL), MESH_OK);
        assert_error(serve(), MESH_ENOMATCH);
        assert_logged("WARN definition refused function=mesh_register_capability name=app %s", why);
        restart();
        assert_int_equal(serve(), MESH_OK);
        assert_error(add("Wallet", cents), MESH_ENOMATCH);
        assert_logged("WARN definition refused function=mesh_register_module name=Wallet %s", why);
    }
    restart();
    mesh_module wallet = module_of("Wallet", euros);
    wallet.on_purpose = "unserved_states";
    serve_module(node, &wallet, "app");
    assert_string_equal(call("Wallet"), "1");
    assert_string_equal(run(euros), "2");
}

TEST(a_new_module_may_precede_an_old_one_only_before_their_capability)
{
    assert_string_equal(run(euros), "1");
    restart();
    assert_true(add("Twin", euros) == MESH_OK && add("Account", euros) == MESH_OK && serve() == MESH_OK);
    restart();
    assert_true(serve() == MESH_OK && add("Twin", euros) == MESH_OK);
    assert_error(add("Other", cents), MESH_ENOMATCH);
    assert_logged("WARN definition refused * why=\"module Account is gone*register it first\"");
    assert_true(add("Account", euros) == MESH_OK && add("Other", cents) == MESH_OK);
    assert_string_equal(call("Account"), "2");
}

TEST(a_module_that_has_never_run_does_not_hinder_a_roll_back)
{
    restart();
    assert_true(add("Idle", euros) == MESH_OK && serve() == MESH_OK);
    restart();
    assert_true(add("Idle", euros) == MESH_OK && add("Added", euros) == MESH_OK && serve() == MESH_OK);
    assert_string_equal(call("Added"), "1");
    restart();
    assert_true(add("Idle", euros) == MESH_OK && serve() == MESH_OK);
    assert_string_equal(call("Idle"), "1");
}

TEST(nodes_that_share_a_store_may_have_different_modules)
{
    assert_string_equal(run(euros), "1");
    node = new_node((mesh_node_options){.name = "b@test", .store = store, .log = logged_sink});
    assert_true(add("Wallet", euros) == MESH_OK && serve() == MESH_OK);
}
