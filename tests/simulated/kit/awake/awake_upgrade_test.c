/* Tests of awake processes that move between different versions of their module, and of the nil that release 0.4 has
 * saved for them. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/unsaved.h"
#include "actor/state/version.h"
#include "base/term/nil.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { IDS = 6, SETTLE_MS = 6000, TICK_MS = 1000 };

/* ---- The versions of a counter ---- */

enum version { STATELESS, FIELDS, DURABLE, ABSENT };

struct counter {
    int total;
};

static int inits, ticks;
static bool restores_fail;

static int counter_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    mesh_pid me;
    (void)state, (void)snapshot;
    mesh_self(self, &me);
    assert_int_equal(mesh_send_everyf(mesh_process_node(self), TICK_MS, &me, NULL, ":tick"), MESH_OK);
    return MESH_OK;
}

static int counter_init(mesh_process *self, void *state, mesh_term arg)
{
    inits++;
    return counter_restore(self, state, arg);
}

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *counter = state;
    int amount = 0;
    if (mesh_match(message, "~i", &amount) != MESH_OK && mesh_forget(self) != MESH_OK)
        mesh_stop(self, (mesh_term){0});
    return mesh_replyf(from, "~i", counter->total += amount);
}

static int counter_tick(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    ticks++;
    return MESH_OK;
}

static mesh_module counter_module(enum version version, bool awake)
{
    static const mesh_field fields[] = {MESH_FIELD(struct counter, total), {0}};
    return (mesh_module){.size = sizeof(mesh_module),
                         .name = version == ABSENT ? "Other" : "Counter",
                         .state_size = sizeof(struct counter),
                         .fields = version != STATELESS ? fields : NULL,
                         .init = counter_init,
                         .restore = version != STATELESS ? counter_restore : NULL,
                         .handle_call = counter_call,
                         .handle_info = counter_tick,
                         .durable = version == DURABLE,
                         .awake = awake};
}

/* If restores_fail is set, this callback fails, but only after it has set its timer and changed the state. */
static int nil_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    ((struct counter *)state)->total = 7;
    counter_restore(self, state, snapshot);
    return restores_fail ? MESH_ENOMATCH : MESH_OK;
}

static mesh_module nil_module(enum version version)
{
    mesh_module module = counter_module(version, true);
    module.fields = NULL;
    module.snapshot = snapshot_nil;
    module.restore = nil_restore;
    return module;
}

/* ---- Nodes ---- */

static mesh_node_options options; /* the options of the next node that starts */

static void begin(bool has_store)
{
    mesh_test_begin(1);
    logged_clear();
    inits = 0;
    restores_fail = false;
    options = (mesh_node_options){sizeof options, .log = logged_sink, .store = has_store ? mesh_test_store() : NULL};
}

/* Starts a node that serves nothing yet. */
static mesh_node *join(const char *name, mesh_module module)
{
    options.name = name;
    mesh_node *node = new_node(options);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    mesh_test_join(node);
    mesh_test_advance(100);
    return node;
}

static mesh_node *serve(mesh_node *node)
{
    serve_shards(node, "math", 4);
    mesh_test_advance(SETTLE_MS);
    return node;
}

/* Moves all shards to a new node. */
static mesh_node *replace(mesh_node *old, const char *name, mesh_module module)
{
    mesh_node *node = join(name, module);
    uint64_t unsaved;
    serve(node);
    assert_int_equal(mesh_node_finish_stop(old, &unsaved), MESH_OK);
    assert_int_equal(unsaved, 0);
    mesh_test_advance(TICK_MS / 2);
    return node;
}

static void call_all(mesh_node *node, const char *message, const char *reply)
{
    for (char id[] = "0"; id[0] < '0' + IDS; id[0]++) {
        assert_string_equal(mesh_test_call(node, "math", "Counter", id, message), reply);
        mesh_test_advance(10); /* A full node has room again once the process has ended. */
    }
}

static int count_timers(void)
{
    mesh_test_advance(TICK_MS / 10);
    ticks = 0;
    mesh_test_advance(TICK_MS);
    return ticks;
}

/* Saves nil for each id as release 0.4 did. */
static void save_beacons(int outcome)
{
    for (char id[] = "0"; id[0] < '0' + IDS; id[0]++) {
        const mesh_store_key key = {"math", "Counter", mesh_str(id)};
        assert_int_equal(options.store->save(options.store->context, &key, STATE_LOWEST_EPOCH, term_nil()), outcome);
    }
}

/* ---- Moves ---- */

enum { HAS_STORE = 1, NEXT_IS_AWAKE = 2, VARIANTS = 4 };

static void upgrade_and_roll_back(enum version first, enum version next, unsigned variant)
{
    const bool next_saves = next == FIELDS || next == DURABLE;
    begin(variant & HAS_STORE);
    mesh_node *node = serve(join("a@test", counter_module(first, true)));
    call_all(node, "100", "100");
    node = replace(node, "b@test", counter_module(next, variant & NEXT_IS_AWAKE));
    assert_int_equal(count_timers(), next != ABSENT ? IDS : 0);
    assert_int_equal(logged_count("WARN cannot restart awake process module=Counter *"), next == ABSENT ? IDS : 0);
    if (next != ABSENT)
        call_all(node, "1", first != STATELESS && next_saves ? "101" : "1");
    node = replace(node, "c@test", counter_module(first, true));
    if (next != ABSENT && variant & NEXT_IS_AWAKE)
        assert_int_equal(count_timers(), IDS);
    call_all(node, "0", first == STATELESS ? "0" : next_saves ? "101" : "100");
    assert_int_equal(logged_count("*stray nil*"), 0);
    mesh_test_end();
}

TEST(states_survive_each_pair_of_versions)
{
    for (enum version first = STATELESS; first < ABSENT; first++)
        for (enum version next = STATELESS; next <= ABSENT; next++)
            for (unsigned variant = 0; variant < VARIANTS; variant++)
                if (variant & HAS_STORE || (first != DURABLE && next != DURABLE))
                    upgrade_and_roll_back(first, next, variant);
}

TEST(a_full_node_revives_no_state)
{
    for (enum version version = FIELDS; version <= DURABLE; version++) {
        const mesh_module module = counter_module(version, true);
        begin(true);
        mesh_node *node = serve(join("a@test", module));
        call_all(node, "100", "100");
        options.max_processes = 1;
        node = replace(node, "b@test", module);
        assert_true(logged_count("WARN cannot restart awake process * error=MESH_ELIMIT") > 0);
        call_all(node, ":delete", "100");
        options.max_processes = 0;
        call_all(replace(node, "c@test", module), "0", "0");
        mesh_test_end();
    }
}

/* The snapshot has arrived while the store was failing, and is kept for a retry. */
TEST(a_durable_start_waits_for_its_moved_snapshot)
{
    begin(true);
    mesh_node *node = serve(join("a@test", counter_module(DURABLE, false)));
    mesh_buf snapshot;
    mesh_buf_init(&snapshot);
    assert_int_equal(mesh_build(&snapshot, "%{total: 100}"), MESH_OK);
    const struct unsaved_write write = {.epoch = STATE_LOWEST_EPOCH, .snapshot = mesh_buf_term(&snapshot)};
    const mesh_store_key key = {"math", "Counter", mesh_str("0")};
    assert_int_equal(unsaved_keep(&node->runtime, &key, &write, MESH_ESYSTEM, clock_now_ns()), MESH_OK);
    assert_string_equal(mesh_test_call(node, "math", "Counter", "0", "1"), "101");
    mesh_buf_fini(&snapshot);
    mesh_test_end();
}

/* ---- The nil snapshots that release 0.4 saved as beacons ---- */

TEST(a_beacon_cannot_replace_a_durable_state)
{
    begin(true);
    call_all(serve(join("a@test", counter_module(DURABLE, true))), "100", "100");
    save_beacons(MESH_EMOVED);
    mesh_test_end();
}

static void start_over_beacons(mesh_module module, bool reloadable)
{
    begin(true);
    restores_fail = true;
    options.reloadable = reloadable;
    mesh_node *node = serve(join("a@test", module));
    save_beacons(MESH_OK);
    call_all(node, "5", "5");
    assert_int_equal(logged_count("WARN saved state is a stray nil; starting with init module=Counter *"), IDS);
    assert_int_equal(count_timers(), IDS);
    if (module.fields != NULL)
        call_all(replace(node, "b@test", module), "0", "5");
    assert_int_equal(inits, IDS);
    mesh_test_end();
}

TEST(ids_with_a_saved_beacon_start_with_init)
{
    for (enum version version = FIELDS; version <= DURABLE; version++)
        for (int reloadable = 0; reloadable < 2; reloadable++) {
            start_over_beacons(counter_module(version, true), reloadable);
            start_over_beacons(counter_module(version, false), reloadable);
            start_over_beacons(nil_module(version), reloadable);
        }
}

static void move_real_nil(enum version version, bool has_store)
{
    begin(has_store);
    mesh_node *node = serve(join("a@test", nil_module(version)));
    call_all(node, "0", "0");
    node = replace(node, "b@test", nil_module(version));
    call_all(node, "0", "7");
    restores_fail = true;
    replace(node, "c@test", nil_module(version));
    assert_int_equal(inits, IDS);
    mesh_test_end();
}

TEST(a_real_nil_is_a_snapshot)
{
    move_real_nil(FIELDS, false);
    move_real_nil(FIELDS, true);
    move_real_nil(DURABLE, true);
}
