/* Tests of simulated nodes of which some lose their shared database: which shards move, and what the states become. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/state/stored/store_adapter.h"
#include "base/placement/phash2.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "node/core/node.h"
#include "store/front.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/logged.h"
#include "support/random.h"
#include "support/store/fake.h"

enum { NODES = 3, SHARDS = 16, IDS = 26, SETTLE_MS = 5000, TAKEOVER_MS = 15000, RETURN_MS = 15000 };
enum { REMINDER_MS = 2 * SETTLE_MS };
/* The last two faults must not move any shard. */
enum fault { NO_FAULT, REFUSES, IS_SILENT, IS_READ_ONLY, IS_LOCKED, IS_FULL };

static struct member {
    struct fake fake;
    struct store *front;
    mesh_store store;
    mesh_node *node;
    enum fault fault;
} members[NODES], *const a = &members[0], *const b = &members[1], *const c = &members[2];

/* Simulates an access to the database, and returns whether it succeeds. store_ends_wait tells queries apart by their
 * thread, which all fibers share. So here any store_give_up ends the wait for a silent database. */
static bool reach(struct fake *f)
{
    const struct member *m = container_of(f, struct member, fake);
    const uint64_t began_ns = clock_now_ns();
    while (m->fault == IS_SILENT && clock_now_ns() < store_give_up_ns(f->front) &&
           f->front->gives_up_loads_ns <= began_ns)
        wait_ns(STORE_GIVE_UP_POLL_MS * NS_PER_MS);
    if (m->fault == IS_LOCKED)
        store_note_common_failure(f->front);
    return m->fault != IS_SILENT && m->fault != REFUSES;
}

static void set_fault(struct member *m, enum fault fault)
{
    static const store_reason full = {.text = "the disk is full", .cause = STORE_CAUSE_SPACE};
    m->fault = fault;
    m->fake.why = fault == IS_FULL ? &full : NULL;
    fake_set(&m->fake, &m->fake.fail, fault >= IS_READ_ONLY ? UINT32_MAX : 0);
}

static int add_and_reply(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = add_to_int64(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, "~i", *(int64_t *)state) : rc;
}

static int add_or_set_reminder(mesh_process *self, void *state, mesh_term message)
{
    if (mesh_match(message, ":remind") != MESH_OK)
        return add_to_int64(self, state, message);
    return mesh_remindf(self, "later", clock_wall_ms() + REMINDER_MS, 0, "nil");
}

static int count_reminder(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    (void)message;
    ++*(int64_t *)state;
    return MESH_OK;
}

static void start(struct member *m, const char *name)
{
    mesh_module module = {.size = sizeof module,
                          .name = "Plain",
                          .state_size = sizeof(int64_t),
                          .handle_call = add_and_reply,
                          .handle_cast = add_or_set_reminder,
                          .handle_info = count_reminder,
                          .snapshot = snapshot_int64,
                          .restore = restore_int64};
    fake_init(&m->fake);
    m->fault = NO_FAULT;
    m->fake.is_database = true;
    m->fake.at = m != a ? &a->fake : NULL;
    m->fake.reach = reach;
    m->front = fake_open(&m->fake, true);
    m->store = store_adapter_of(m->front);
    m->node = new_joined_node((mesh_node_options){.name = name, .log = logged_sink, .store = &m->store});
    assert_int_equal(mesh_register_module(m->node, &module), MESH_OK);
    module.name = "Durable";
    module.durable = true;
    assert_int_equal(mesh_register_module(m->node, &module), MESH_OK);
    serve_shards(m->node, "lab", SHARDS);
}

/* Adds a number to each id through a node, and expects this total. */
static void expect_totals(struct member *through, const char *module, const char *added, const char *total)
{
    for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++)
        assert_string_equal(mesh_test_call(through->node, "lab", module, id, added), total);
}

static void expect_states(struct member *through)
{
    expect_totals(through, "Durable", "0", "7");
    expect_totals(through, "Plain", "0", "7");
}

static void begin(uint64_t seed)
{
    mesh_test_begin(seed);
    fibers_model_threads();
    logged_clear();
    start(a, "a@test");
    start(b, "b@test");
    start(c, "c@test");
    mesh_test_advance(SETTLE_MS);
    expect_totals(a, "Durable", "7", "7");
    expect_totals(a, "Plain", "7", "7");
}

static void end(void)
{
    for (int i = 0; i < NODES; i++)
        set_fault(&members[i], NO_FAULT);
    mesh_test_end();
    for (int i = 0; i < NODES; i++)
        store_close(members[i].front, 60000);
    for (int i = 0; i < NODES; i++)
        fake_fini(&members[i].fake);
}

static uint64_t held(const struct member *m)
{
    struct membership_stats stats;
    membership_read_stats(m->node->membership, &stats);
    return stats.cluster.held;
}

static size_t cessions(void)
{
    return logged_count("ERROR store fails here but not on a peer; giving up shards *");
}

static void expect_health(const struct member *m, enum mesh_health_state state, const char *why)
{
    mesh_health health = {.size = sizeof health};
    assert_int_equal(mesh_health_read(m->node, &health), MESH_OK);
    assert_int_equal(health.state, state);
    assert_contains(health.why.text, why);
}

static void cast_to(struct member *m, const char *capability, const char *id)
{
    const mesh_request to = {.capability = capability, .module = "Durable", .id = mesh_str(id)};
    assert_int_equal(mesh_castf(m->node, &to, "1"), MESH_OK);
}

/* Leaves a step of each of the node's durable processes unsaved: the first in a commit, and the others queued. */
static void leave_steps_waiting(struct member *m)
{
    size_t count = 0;
    for (char id[] = "a", owner[MESH_NAME_SIZE]; id[0] < 'a' + IDS; id[0]++) {
        assert_int_equal(mesh_owner_node(m->node, phash2_range(mesh_str(id), SHARDS), "lab", owner, sizeof owner),
                         MESH_OK);
        if (strcmp(owner, mesh_node_name(m->node)) == 0) {
            count++;
            cast_to(m, "lab", id);
            mesh_test_advance(1);
        }
    }
    assert_true(count > 1);
}

TEST(a_node_without_its_store_gives_up_its_shards_until_that_works_again)
{
    for (uint64_t seed = 0; seed < random_seeds(3); seed++) {
        begin(seed);
        const uint64_t share = held(c);
        set_fault(c, REFUSES + seed % IS_READ_ONLY);
        leave_steps_waiting(c);
        mesh_test_advance(TAKEOVER_MS);
        assert_int_equal(held(c), 0);
        assert_logged("ERROR store fails here but not on a peer; giving up shards peer=?@test capability=lab *");
        assert_logged("ERROR giving up an unsaved change module=Durable *");
        expect_states(c);

        set_fault(c, NO_FAULT);
        mesh_test_advance(SETTLE_MS);
        expect_health(c, MESH_HEALTH_STORE_FAILING, "other nodes serve its shards of lab");
        mesh_test_advance(RETURN_MS - SETTLE_MS);
        assert_logged("INFO taking shards again after a store failure capability=lab *");
        assert_int_equal(held(c), share);
        expect_health(c, MESH_HEALTH_SERVING, "");
        expect_states(a);
        end();
    }
}

TEST(two_idle_nodes_of_three_give_up_their_shards)
{
    begin(1);
    set_fault(a, IS_SILENT);
    set_fault(b, REFUSES);
    mesh_test_advance(TAKEOVER_MS);
    assert_int_equal(held(c), SHARDS);
    expect_states(a);
    end();
}

TEST(nothing_moves_if_all_lose_the_store_some_seconds_apart)
{
    for (uint64_t seed = 0, random = 1; seed < random_seeds(3); seed++) {
        begin(seed);
        for (int i = 0; i < NODES; i++) {
            set_fault(&members[(seed + (uint64_t)i) % NODES], REFUSES + seed % 2);
            mesh_test_advance(random_below(&random, 2500));
        }
        mesh_test_advance(TAKEOVER_MS);
        for (int i = 0; i < NODES; i++) {
            set_fault(&members[i], NO_FAULT);
            mesh_test_advance(4000);
        }
        expect_states(a);
        assert_int_equal(cessions(), 0);
        end();
    }
}

/* The peers can still write, but only because they do not have the failing saves. So moving the shards would not
 * help. */
TEST(nothing_moves_for_a_lock_or_a_full_disk)
{
    for (enum fault fault = IS_LOCKED; fault <= IS_FULL; fault++) {
        begin(1);
        set_fault(c, fault);
        leave_steps_waiting(c);
        mesh_test_advance(TAKEOVER_MS);
        assert_int_equal(cessions(), 0);
        end();
    }
}

TEST(a_store_that_comes_and_goes_moves_shards_once)
{
    begin(1);
    for (int i = 0; i < 8; i++) {
        set_fault(c, REFUSES);
        mesh_test_advance(i == 3 ? 9000 : 3000);
        set_fault(c, NO_FAULT);
        mesh_test_advance(3000);
        assert_int_equal(cessions(), i >= 3);
        assert_int_equal(held(c) == 0, i >= 3);
    }
    mesh_test_advance(RETURN_MS);
    assert_true(held(c) > 0);

    set_fault(c, REFUSES);
    mesh_test_advance(TAKEOVER_MS);
    set_fault(c, NO_FAULT);
    mesh_test_advance(RETURN_MS);
    expect_health(c, MESH_HEALTH_STORE_FAILING, "has worked for 20 s");
    mesh_test_advance(RETURN_MS);
    assert_true(held(c) > 0);
    expect_states(a);
    end();
}

TEST(a_capability_that_no_peer_has_stays_with_its_unsaved_steps)
{
    begin(1);
    serve_shards(c->node, "own", SHARDS);
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(mesh_test_call(a->node, "own", "Durable", "x", "7"), "7");
    set_fault(c, IS_SILENT);
    leave_steps_waiting(c);
    cast_to(c, "own", "x");
    mesh_test_advance(TAKEOVER_MS);
    assert_int_equal(held(c), SHARDS);
    expect_states(a);
    set_fault(c, NO_FAULT);
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(mesh_test_call(a->node, "own", "Durable", "x", "0"), "8");
    end();
}

/* After the crash of a node, a marker is saved before each reminder that an earlier activation has set. */
TEST(a_marker_that_cannot_be_withdrawn_keeps_no_id_down)
{
    for (enum fault fault = REFUSES; fault <= IS_SILENT; fault++) {
        begin(1);
        for (char id[] = "a"; id[0] < 'a' + IDS; id[0]++) {
            const mesh_request to = {.capability = "lab", .module = "Durable", .id = mesh_str(id)};
            assert_int_equal(mesh_castf(a->node, &to, ":remind"), MESH_OK);
        }
        expect_totals(a, "Durable", "0", "7");
        mesh_test_crash(b->node);
        mesh_test_advance(REMINDER_MS - 1000);
        expect_totals(a, "Durable", "0", "7");
        set_fault(c, fault);
        mesh_test_advance(TAKEOVER_MS);
        assert_int_equal(held(a), SHARDS);
        mesh_test_advance(SETTLE_MS);
        expect_totals(a, "Durable", "0", "8");
        assert_logged("WARN cannot clear the marker of a saved message *");
        end();
    }
}

TEST(a_drain_without_the_store_ends_and_reports_the_unsaved_steps)
{
    begin(1);
    set_fault(c, IS_SILENT);
    leave_steps_waiting(c);
    assert_int_equal(mesh_drain(c->node, TAKEOVER_MS), MESH_ENOTSAVED);
    expect_states(a);
    end();
}

TEST(a_node_that_has_given_up_its_shards_stops_without_a_loss)
{
    begin(1);
    set_fault(c, REFUSES);
    mesh_test_advance(TAKEOVER_MS);
    assert_int_equal(mesh_node_stop(c->node), MESH_OK);
    expect_states(a);
    end();
}

TEST(the_last_node_with_the_store_saves_the_states_when_it_stops)
{
    begin(1);
    set_fault(b, REFUSES);
    set_fault(c, REFUSES);
    mesh_test_advance(TAKEOVER_MS);
    assert_int_equal(mesh_node_stop(a->node), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(held(b) + held(c), SHARDS);
    mesh_test_crash(b->node);
    set_fault(c, NO_FAULT);
    mesh_test_advance(RETURN_MS);
    expect_states(c);
    end();
}

TEST(a_node_whose_store_is_back_takes_over_from_peers_that_lose_theirs)
{
    begin(1);
    set_fault(c, REFUSES);
    mesh_test_advance(TAKEOVER_MS);
    set_fault(a, REFUSES);
    set_fault(b, REFUSES);
    mesh_test_advance(TAKEOVER_MS);
    assert_int_equal(held(c), 0);
    set_fault(c, NO_FAULT);
    mesh_test_advance(TAKEOVER_MS);
    assert_int_equal(held(c), SHARDS);
    expect_states(a);
    end();
}
