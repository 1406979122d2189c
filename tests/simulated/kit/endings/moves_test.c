/* Tests of casts that wait for a shard, and of nodes that leave while their peers are stuck, dead or full. */
#include "support/check.h"

#include "actor/runtime/scheduler/task.h"
#include "node/assembly/node.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "subject.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { MAILBOX = 8, CASTS = 200, SLOW_MS = 300, DRAIN_MS = 5000 };

static mesh_node_options limits;

static mesh_request to_tally(const char *id)
{
    return (mesh_request){.capability = "t", .module = "Tally", .id = mesh_str(id)};
}

struct tally {
    int64_t count;
};

static int64_t handled;

/* Expects the numbers 1, 2, 3 and so on, in that order. */
static int on_cast(mesh_process *self, void *state, mesh_term message)
{
    struct tally *tally = state;
    int64_t n;
    if (mesh_match(message, ":stay") == MESH_OK) /* A subscriber is never evicted. */
        return mesh_subscribe(self, mesh_str("topic"));
    if (mesh_match(message, "{:block, ~i}", &n) == MESH_OK) /* Like mesh_blocking, this wait cannot be interrupted. */
        return task_sleep((uint32_t)n);
    assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    assert_int_equal(n, ++tally->count);
    handled++;
    return MESH_OK;
}

static mesh_node *start(const char *name)
{
    static const mesh_field fields[] = {MESH_FIELD(struct tally, count), {0}};
    const mesh_module module = {.size = sizeof module, .name = "Tally", .fields = fields, .handle_cast = on_cast};
    mesh_node_options options = limits;
    options.name = name;
    options.store = subject.store;
    options.log = logged_sink;
    mesh_node *node = new_node(options);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    mesh_test_join(node);
    return node;
}

static mesh_node *serve(mesh_node *node)
{
    serve_shards(node, "t", 1);
    return node;
}

static void begin(unsigned traits, mesh_node_options options)
{
    subject_begin(traits);
    limits = options;
    handled = 0;
}

static void cast(mesh_node *node, const char *id, int64_t n)
{
    const mesh_request request = to_tally(id);
    assert_int_equal(mesh_castf(node, &request, "~i", n), MESH_OK);
}

static void cast_to_many(mesh_node *node)
{
    for (int i = 0; i < CASTS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        cast(node, id, 1);
    }
}

static void assert_no_cast_is_discarded(mesh_node *node)
{
    assert_int_equal(subject_discards(node, "cast", "limit"), 0);
}

/* ---- Casts that wait for a shard ---- */

struct move {
    mesh_node *from, *to, *client;
};

static struct move start_nodes(void)
{
    struct move move = {.from = serve(start("a@test"))};
    mesh_test_advance(SUBJECT_SETTLE_MS);
    move.to = serve(start("z@test"));
    move.client = start("client@test");
    mesh_test_advance(SUBJECT_SETTLE_MS);
    struct membership_stats stats;
    membership_read_stats(move.from->membership, &stats);
    return stats.cluster.held > 0 ? move : (struct move){move.to, move.from, move.client};
}

/* Begins a move, and returns while the grant is in transit, so that the shard has no holder. */
static struct move begin_move(struct move move)
{
    mesh_test_delay(move.from, move.to, SLOW_MS);
    assert_int_equal(mesh_drain(move.from, SLOW_MS + SLOW_MS / 2), MESH_ETIMEOUT);
    return move;
}

FIXTURE(NULL, subject_end)

TEST(casts_that_have_waited_do_not_overflow_a_mailbox)
{
    enum { LOCAL, WAIT_AT_HOLDER, WAIT_AT_ORIGIN, WAYS };
    for (int way = LOCAL; way < WAYS; way++) {
        begin(IN_MEMORY, (mesh_node_options){.max_mailbox = MAILBOX});
        const struct move move = start_nodes();
        int64_t sent = 0;
        if (way == WAIT_AT_ORIGIN) { /* The casts wait at the client until its recall is answered. */
            cast(move.client, "x", ++sent);
            mesh_test_delay(move.from, move.client, SLOW_MS);
        }
        (void)begin_move(move);
        while (sent < CASTS)
            cast(way == LOCAL ? move.to : move.client, "x", ++sent);
        assert_int_equal(mesh_drain(move.from, DRAIN_MS), MESH_OK);
        mesh_test_advance(SUBJECT_SETTLE_MS);
        assert_no_cast_is_discarded(move.to);
        assert_int_equal(handled, CASTS);
    }
}

/* Each retry routes all waiting casts again, so the number of retries must not grow with the ratio of waiting casts to
 * the mailbox's size. */
TEST(a_small_mailbox_takes_many_waiting_casts_in_few_retries)
{
    enum { MANY = 20000 };
    begin(IN_MEMORY, (mesh_node_options){.max_mailbox = MAILBOX});
    const struct move move = begin_move(start_nodes());
    for (int64_t sent = 1; sent <= MANY; sent++)
        cast(move.to, "x", sent);
    while (handled == 0)
        mesh_test_advance(10);
    mesh_test_advance(100);
    assert_int_equal(handled, MANY);
}

TEST(a_sender_is_refused_while_casts_wait_for_the_mailbox)
{
    const mesh_request x = to_tally("x");
    int64_t sent = 0, refusals = 0;
    begin(IN_MEMORY, (mesh_node_options){.max_mailbox = MAILBOX});
    const struct move move = begin_move(start_nodes());
    while (sent < CASTS)
        cast(move.to, "x", ++sent);
    while (handled == 0)
        mesh_test_advance(1);
    while (sent < (int64_t)2 * CASTS) {
        const int rc = mesh_castf(move.to, &x, "~i", sent + 1);
        assert_true(rc == MESH_OK || rc == MESH_EBUSY);
        sent += rc == MESH_OK;
        refusals += rc == MESH_EBUSY;
        if (rc == MESH_EBUSY)
            mesh_test_advance(1);
    }
    assert_true(refusals > 0);
    assert_int_equal(subject_stop(move.to), 0);
    assert_int_equal(handled, sent);
}

TEST(casts_that_have_waited_find_room_below_max_processes)
{
    begin(IN_MEMORY, (mesh_node_options){.max_processes = MAILBOX});
    const struct move move = begin_move(start_nodes());
    cast_to_many(move.to);
    mesh_test_advance(SUBJECT_SETTLE_MS);
    assert_no_cast_is_discarded(move.to);
    assert_int_equal(handled, CASTS);
}

TEST(a_cast_that_finds_no_room_is_a_loss_at_the_stop)
{
    begin(IN_MEMORY, (mesh_node_options){.max_shard = 1});
    const struct move move = begin_move(start_nodes());
    const mesh_request x = to_tally("x");
    assert_int_equal(mesh_castf(move.to, &x, ":stay"), MESH_OK);
    cast(move.to, "x", 1);
    cast(move.to, "y", 1);
    mesh_test_advance((uint64_t)2 * SUBJECT_SETTLE_MS);
    assert_int_equal(handled, 1);
    assert_no_cast_is_discarded(move.to);
    assert_int_equal(subject_stop(move.to), 1);
}

TEST(casts_for_a_busy_process_rarely_return_to_their_origin)
{
    enum { BLOCK_MS = 12000, RETURNS_MAX = 3 };
    const mesh_request x = to_tally("x");
    struct membership_stats busy;
    begin(IN_MEMORY, (mesh_node_options){0});
    const struct move move = start_nodes();
    assert_int_equal(mesh_castf(move.client, &x, "{:block, ~i}", (int64_t)BLOCK_MS), MESH_OK);
    assert_int_equal(mesh_drain(move.from, SLOW_MS), MESH_ETIMEOUT);
    for (int64_t n = 1; n <= CASTS; n++)
        cast(move.client, "x", n);
    mesh_test_advance(BLOCK_MS);
    assert_int_equal(handled, CASTS);
    membership_read_stats(move.from->membership, &busy);
    assert_in_range(busy.received, CASTS, (1 + RETURNS_MAX) * CASTS);
}

/* ---- A stop that hangs ---- */

TEST(a_stuck_stop_blocks_no_claims)
{
    enum { BLOCK_MS = 90000 };
    const mesh_request x = to_tally("x"), y = to_tally("y");
    uint64_t lost;
    for (unsigned i = 0; i < 4; i++) {
        const unsigned traits = i % 2 != 0 ? IN_MEMORY : 0;
        /* If a process ends late, its state stays on the stuck node, so the peers keep waiting for that process. */
        const bool one_ends_late = i >= 2;
        begin(traits, (mesh_node_options){0});
        const struct move move = start_nodes();
        assert_int_equal(mesh_castf(move.from, &x, "{:block, ~i}", (int64_t)BLOCK_MS), MESH_OK);
        assert_int_equal(mesh_castf(move.from, &y, "{:block, ~i}", (int64_t)(one_ends_late ? 5 * DRAIN_MS : BLOCK_MS)),
                         MESH_OK);
        cast(move.from, "z", 1);
        mesh_test_settle();
        assert_int_equal(mesh_node_finish_stop(move.from, &lost), MESH_ESTUCK);
        mesh_test_advance((uint64_t)4 * DRAIN_MS);
        assert_int_equal(subject_stop(move.client), 0);
        mesh_node *late = serve(start("late@test"));
        mesh_test_advance(SUBJECT_SETTLE_MS);
        assert_true(subject_stop(move.to) == 0 || one_ends_late);
        cast(late, "z", 2);
        mesh_test_advance(one_ends_late ? DRAIN_MS : SLOW_MS);
        assert_int_equal(handled, 2);
        mesh_test_advance(BLOCK_MS);
        assert_int_equal(subject_stop(move.from), traits == IN_MEMORY ? 2 : 0);
    }
}

/* ---- A drain with no node to take the states ---- */

TEST(a_drain_fails_if_its_only_taker_has_died)
{
    for (int has_died = 0; has_died <= 1; has_died++) {
        begin(IN_MEMORY, (mesh_node_options){0});
        const struct move move = start_nodes();
        cast(move.from, "x", 1);
        if (has_died)
            mesh_test_crash(move.to);
        else
            assert_int_equal(subject_stop(move.to), 0);
        mesh_test_advance(SLOW_MS);
        assert_int_equal(mesh_drain(move.from, DRAIN_MS), has_died ? MESH_ENOTSAVED : MESH_OK);
    }
}

/* ---- A receiver at max_snapshot_bytes ---- */

TEST(a_full_receiver_takes_every_state)
{
    mesh_stats stats = {.size = sizeof stats};
    begin(IN_MEMORY, (mesh_node_options){.max_snapshot_bytes = 1000});
    const struct move move = start_nodes();
    cast_to_many(move.from);
    mesh_test_settle();
    assert_int_equal(mesh_drain(move.from, DRAIN_MS), MESH_OK);
    assert_int_equal(node_read_stats(move.to, NULL, NULL, &stats), MESH_OK);
    assert_int_equal(stats.snapshots, CASTS);
    assert_int_equal(subject_stop(move.to), 0);
}
