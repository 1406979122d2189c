/* Tests that no state is dropped because of its size: max_state on each path of a snapshot, and the hand-off between
 * nodes with different limits. The long form uses the default limits. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "actor/state/stored/unsaved.h"
#include "cluster/shards/state.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/wire/envelope.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/rounds.h"
#include "support/store/fake.h"
#include "support/store/folder.h"

enum { LIMIT = 4096, SETTLE_MS = 8000, SMALL_MESSAGE = 1024 };

/* ---- A module whose snapshot has any size ---- */

/* The snapshot of this state is a tuple of `items` numbers, of two bytes each. */
struct list_state {
    uint32_t items;
};

#define BYTES_OF(items) (5 + 2 * (items))

static bool snapshot_fails;
static uint32_t snapshots;

static int list_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct list_state *s = state;
    int rc = MESH_OK;
    if (mesh_match(message, "{:checkpoint, ~u}", &s->items) == MESH_OK)
        rc = mesh_checkpoint(self);
    else if (mesh_match(message, "{:last, ~u}", &s->items) == MESH_OK)
        rc = mesh_checkpoint(self) == MESH_OK ? mesh_stop(self, (mesh_term){0}) : MESH_EINVAL;
    else
        (void)mesh_match(message, "{:set, ~u}", &s->items);
    return rc == MESH_OK ? mesh_replyf(from, "~u", s->items) : rc;
}

static int list_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct list_state *s = state;
    int rc = snapshot_fails ? MESH_ENOMEM : mesh_put_tuple(out, s->items);
    (void)self;
    snapshots++;
    for (uint32_t i = 0; i < s->items && rc == MESH_OK; i++)
        rc = mesh_put_uint(out, i % 251);
    return rc;
}

static int list_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct list_state *s = state;
    mesh_reader r = mesh_reader_of(saved);
    int rc = mesh_read_tuple(&r, &s->items);
    (void)self;
    for (uint64_t i = 0, item; i < s->items && rc == MESH_OK; i++)
        rc = mesh_read_uint(&r, &item) == MESH_OK && item == i % 251 ? MESH_OK : MESH_EINVAL;
    return rc;
}

/* ---- Nodes ---- */

struct setup {
    const char *name; /* If this is not NULL, the node joins the cluster. */
    bool stored, durable;
    uint32_t max_state, max_message, idle_timeout_ms;
};

static mesh_store *store;
static int store_users;

static mesh_node *start(struct setup s)
{
    if ((s.stored || s.durable) && store_users++ == 0)
        assert_int_equal(mesh_store_open(folder_path("states.db"), &store, NULL), MESH_OK);
    const mesh_node_options options = {.name = s.name,
                                       .log = logged_sink,
                                       .store = s.stored || s.durable ? store : NULL,
                                       .max_state = s.max_state,
                                       .max_message = s.max_message,
                                       .idle_timeout_ms = s.idle_timeout_ms};
    const mesh_module module = {.size = sizeof module,
                                .name = "List",
                                .state_size = sizeof(struct list_state),
                                .handle_call = list_call,
                                .snapshot = list_snapshot,
                                .restore = list_restore,
                                .durable = s.durable};
    mesh_node *node = new_node(options);
    if (s.name != NULL)
        mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "c", 16);
    if (s.name != NULL)
        mesh_test_advance(SETTLE_MS);
    return node;
}

/* Stops the node, and returns the number of changes that the stop has lost. */
static uint64_t stop(mesh_node *node)
{
    const bool has_store = node->durable.store != NULL;
    uint64_t unsaved = 0;
    assert_int_equal(mesh_node_finish_stop(node, &unsaved), MESH_OK);
    if (has_store && --store_users == 0)
        assert_int_equal(mesh_store_close(store), MESH_OK);
    return unsaved;
}

static const char *ask(mesh_node *node, const char *id, const char *what, uint32_t items)
{
    char message[32];
    snprintf(message, sizeof message, "{:%s, %u}", what, items);
    return mesh_test_call(node, "c", "List", id, message);
}

/* Makes a call, and expects the process to have `items` afterwards. */
static void expect(mesh_node *node, const char *id, const char *what, uint32_t items)
{
    char answer[16];
    snprintf(answer, sizeof answer, "%u", items);
    assert_string_equal(ask(node, id, what, items), answer);
}

static uint64_t passivate(mesh_node *node)
{
    uint64_t count = 0;
    mesh_test_advance(1000);
    assert_int_equal(mesh_passivate(node, "c", 0, &count), MESH_OK);
    return count;
}

static int begin(void **state)
{
    snapshot_fails = false;
    logged_clear();
    mesh_test_begin(1);
    return folder_make(state);
}

static int end(void **state)
{
    mesh_test_end();
    return folder_remove(state);
}

FIXTURE(begin, end)

/* ---- One node ---- */

TEST(the_limit_has_a_maximum)
{
    const mesh_node_options options = {.size = sizeof options, .max_state = MESH_SNAPSHOT_MAX_BYTES + 1};
    mesh_node *node;
    assert_int_equal(mesh_node_start(&options, &node), MESH_EINVAL);
}

TEST(a_durable_step_over_the_limit_fails_and_changes_nothing)
{
    mesh_node *node = start((struct setup){.durable = true, .max_state = BYTES_OF(2000)});
    expect(node, "x", "set", 998);
    assert_int_equal(logged_count("*max_state*"), 0);
    expect(node, "x", "set", 999);
    expect(node, "x", "set", 2000);
    assert_logged("WARN state is over half of max_state module=List capability=c id=\"x\" bytes=2003 max_state=4005");
    assert_int_equal(logged_count("*max_state*"), 0);
    for (int i = 0; i < 10; i++) { /* These failures cause no back-off for the id. */
        const mesh_request r = {.module = "List", .capability = "c", .id = mesh_str("x")};
        mesh_result result;
        assert_int_equal(mesh_callf(node, &r, &result, "{:set, 2001}"), MESH_ECRASHED);
        assert_int_equal(mesh_match(result.value, "{:max_state, 4007, 4005}"), MESH_OK);
        mesh_result_release(&result);
        expect(node, "x", "get", 2000);
    }
    assert_logged("ERROR cannot save snapshot module=List capability=c id=\"x\" reason=\"{:max_state, 4007, 4005}\"");
    assert_int_equal(times_reached(node, "max_state"), 10);
    expect(node, "x", "set", 1999);
    expect(node, "x", "get", 1999);
    record_recovery("max_state");
    assert_int_equal(stop(node), 0);
}

TEST(a_durable_state_over_a_lowered_limit_opens_and_may_shrink)
{
    mesh_node *node = start((struct setup){.durable = true});
    expect(node, "x", "set", 9000);
    assert_int_equal(stop(node), 0);
    node = start((struct setup){.durable = true, .max_state = LIMIT});
    expect(node, "x", "get", 9000);
    expect(node, "x", "set", 8000);
    assert_string_equal(ask(node, "x", "set", 8001), "MESH_ECRASHED");
    assert_logged("ERROR cannot save snapshot * reason=\"{:max_state, 16007, 4096}\"");
    expect(node, "x", "get", 8000);
    assert_int_equal(stop(node), 0);
}

static void stays_until_it_can_be_saved(bool stored)
{
    mesh_node *node = start((struct setup){.stored = stored, .max_state = LIMIT});
    expect(node, "x", "checkpoint", 3000);
    assert_logged("ERROR cannot save snapshot module=List capability=c id=\"x\" reason=\"{:max_state, 6005, 4096}\"");
    assert_int_equal(passivate(node), 0);
    expect(node, "x", "get", 3000);
    expect(node, "x", "set", 1000);
    snapshot_fails = true;
    assert_int_equal(passivate(node), 0);
    snapshot_fails = false;
    expect(node, "x", "get", 1000);
    assert_int_equal(passivate(node), 1);
    expect(node, "x", "get", 1000);
    assert_int_equal(stop(node), 0);
}

TEST(a_process_that_cannot_be_saved_is_not_passivated)
{
    stays_until_it_can_be_saved(false);
    stays_until_it_can_be_saved(true);
}

TEST(a_failed_passivation_is_repeated_once_a_minute)
{
    mesh_node *node = start((struct setup){.max_state = LIMIT, .idle_timeout_ms = 1000});
    expect(node, "x", "set", 3000);
    snapshots = 0;
    mesh_test_advance(150000);
    assert_int_equal(snapshots, 3);
    expect(node, "x", "get", 3000);
    assert_int_equal(stop(node), 0);
}

TEST(a_process_that_must_end_is_saved_over_the_limit)
{
    const struct setup setup = {.stored = true, .max_state = LIMIT};
    mesh_node *node = start(setup);
    expect(node, "stopped with its node", "set", 3000);
    expect(node, "stopped itself", "last", 4000);
    assert_int_equal(stop(node), 0);
    node = start(setup);
    expect(node, "stopped with its node", "get", 3000);
    expect(node, "stopped itself", "get", 4000);
    assert_int_equal(stop(node), 0);
}

TEST(a_stop_counts_and_names_a_state_that_it_loses)
{
    mesh_node *node = start((struct setup){.stored = true});
    expect(node, "x", "set", 1);
    snapshot_fails = true;
    assert_int_equal(stop(node), 1);
    assert_logged("ERROR cannot save snapshot module=List capability=c id=\"x\" reason=\":MESH_ENOMEM\"");
}

TEST(a_failed_last_checkpoint_leaves_the_previous_snapshot)
{
    mesh_node *node = start((struct setup){0});
    expect(node, "x", "set", 1);
    assert_int_equal(passivate(node), 1);
    snapshot_fails = true;
    expect(node, "x", "last", 2);
    snapshot_fails = false;
    expect(node, "x", "get", 1);
    assert_int_equal(stop(node), 0);
}

/* The first attempt represents a save that stalled the store, and was committed after its caller had given up. */
TEST_WITH(a_retry_does_not_write_a_stored_snapshot_again, NULL, NULL)
{
    const mesh_store_key key = {"c", "List", mesh_str("x")};
    const struct store_id of = {mesh_str("c"), mesh_str("List"), mesh_str("x")};
    const mesh_term one = {(const uint8_t *)"a\1", 2, NULL}, two = {(const uint8_t *)"a\2", 2, NULL};
    struct store_version first, second;
    struct fake fake;
    fake_init(&fake);
    struct store *shared = fake_open(&fake, true);
    assert_int_equal(store_adapter_retry(shared, 0, &key, NULL, &(struct unsaved_write){5, .snapshot = one}), MESH_OK);
    (void)fake_state(&fake, &of, &first);
    assert_int_equal(store_adapter_retry(shared, 0, &key, NULL, &(struct unsaved_write){5, .snapshot = one}), MESH_OK);
    assert_string_equal(fake_state(&fake, &of, &second), "a\1");
    assert_true(store_version_same(first, second));
    assert_int_equal(fake.commits, 2); /* The retry's commit only checks the version. */
    assert_int_equal(store_adapter_retry(shared, 0, &key, NULL, &(struct unsaved_write){5, .snapshot = two}), MESH_OK);
    assert_string_equal(fake_state(&fake, &of, &second), "a\2");
    store_close(shared, 0);
    fake_fini(&fake);
}

/* Returns more elements than a message may have. In the test's long form, they also exceed a message's limit of
 * bytes. */
static uint32_t many_items(void)
{
    return (uint32_t)rounds_of(MESH_TERM_MAX_ELEMENTS + 1, 20 << 20);
}

TEST(the_limits_of_a_message_do_not_apply)
{
    mesh_node *node = start((struct setup){.durable = true});
    expect(node, "x", "set", many_items());
    assert_int_equal(stop(node), 0);
    node = start((struct setup){.stored = true}); /* This node loads the durable state as a snapshot. */
    expect(node, "x", "get", many_items());
    mesh_buf shown;
    mesh_buf args;
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[\"c\", \"List\", \"x\"]"), MESH_OK);
    assert_int_equal(mesh_rpc(node, mesh_node_name(node), "mesh_admin", "show", mesh_buf_term(&args), 5000, &shown),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&shown), "{:error, %{error: :MESH_ETOOBIG}}"), MESH_OK);
    mesh_buf_fini(&shown);
    mesh_buf_fini(&args);
    assert_int_equal(stop(node), 0);
}

/* ---- Hand-offs ---- */

static void hand_over(struct setup from, struct setup to, uint32_t items)
{
    from.name = "a@test";
    to.name = "b@test";
    mesh_node *a = start(from), *b = start(to);
    const char *id = id_owned_by(a, "c");
    /* The test kit's links have no size limit, so check the limit that the sender has learned. */
    if (to.max_message != 0)
        assert_in_range(a->membership->cluster->members[1].room, 1, to.max_message + ENVELOPE_OVERHEAD_BYTES);
    expect(b, id, "set", items);
    assert_int_equal(mesh_drain(a, SETTLE_MS), MESH_OK);
    assert_int_equal(stop(a), 0);
    expect(b, id, "get", items);
    assert_int_equal(stop(b), 0);
}

TEST(a_state_moves_whatever_the_limits_of_the_nodes)
{
    const struct setup usual = {0}, small = {.max_message = SMALL_MESSAGE, .max_state = LIMIT};
    hand_over(usual, small, 50000);
    hand_over(small, usual, 50000);
    /* These sizes lie around the largest state that is not split into pieces. */
    for (uint32_t items = 7642; items <= 7646; items++)
        hand_over(usual, small, items);
    hand_over(usual, usual, many_items());
}

TEST(many_small_states_move_to_a_node_with_small_messages)
{
    mesh_node *a = start((struct setup){.name = "a@test"});
    mesh_node *b = start((struct setup){.name = "b@test", .max_message = SMALL_MESSAGE});
    char id[2] = "";
    for (id[0] = 'A'; id[0] <= 'z'; id[0]++)
        expect(a, id, "set", 2000);
    assert_int_equal(stop(a), 0);
    for (id[0] = 'A'; id[0] <= 'z'; id[0]++)
        expect(b, id, "get", 2000);
    assert_int_equal(stop(b), 0);
}

TEST(a_stop_counts_the_states_that_it_cannot_hand_over)
{
    mesh_node *a = start((struct setup){.name = "a@test"}), *b = start((struct setup){.name = "b@test"});
    expect(a, id_owned_by(a, "c"), "set", 1);
    snapshot_fails = true;
    assert_int_equal(stop(a), 1);
    snapshot_fails = false;
    assert_int_equal(stop(b), 0);
}
