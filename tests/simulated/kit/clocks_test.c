/* Tests of epochs under wrong clocks and restarts: which snapshot a store keeps, and which process has the highest
 * fencing token. */
#include "support/check.h"

#include <unistd.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/routing/epochs.h"
#include "base/util/clock.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"

enum { IDS = 8, SHARDS = 16, SETTLE_MS = 6000, HOUR_MS = 3600000 };

#define YEAR_MS INT64_C(31536000000)

/* ---- A counter ---- */

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n = 0;
    uint64_t above;
    if (mesh_match(message, "{:raise, ~u}", &above) == MESH_OK && mesh_raise_epoch(self, above) != MESH_OK)
        return mesh_replyf(from, "-1");
    if (mesh_match(message, ":epoch") == MESH_OK || mesh_match(message, "{:raise, _}") == MESH_OK)
        return mesh_replyf(from, "~u", mesh_epoch(self));
    if (mesh_match(message, ":stop") == MESH_OK)
        mesh_stop(self, (mesh_term){0});
    else if (mesh_match(message, ":save") == MESH_OK)
        mesh_checkpoint(self);
    else
        assert_int_equal(mesh_match(message, "~i", &n), MESH_OK);
    return mesh_replyf(from, "~i", *sum += n);
}

static int64_t upgrade; /* If this is not 0, the module is awake, and each restore adds this value to the state. */

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    const int rc = mesh_match(saved, "~i", (int64_t *)state);
    *(int64_t *)state += upgrade;
    return rc;
}

/* ---- A store of the program's own ---- */

static struct shelf {
    uint64_t epoch; /* 0 if the shelf is empty */
    int64_t sum;
} shelves[IDS];

static int save_outcome; /* the result that a save returns after it has taken effect */

static struct shelf *shelf_of(const mesh_store_key *key)
{
    return &shelves[*(const char *)key->id.data - '0'];
}

static int shelf_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    struct shelf *s = shelf_of(key);
    (void)context;
    if (s->epoch > epoch)
        return MESH_EMOVED;
    s->epoch = epoch;
    assert_int_equal(restore(NULL, &s->sum, saved), MESH_OK);
    return save_outcome;
}

static int shelf_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    return shelf_of(key)->epoch == 0 ? MESH_ENOPROCESS : snapshot_int64(NULL, &shelf_of(key)->sum, out);
}

static int shelf_forget(void *context, const mesh_store_key *key, uint64_t epoch)
{
    (void)context;
    if (shelf_of(key)->epoch > epoch)
        return MESH_EMOVED;
    shelf_of(key)->epoch = 0;
    return MESH_OK;
}

static int shelf_epoch_of(void *context, const mesh_store_key *key, uint64_t *epoch)
{
    (void)context;
    *epoch = shelf_of(key)->epoch;
    return *epoch == 0 ? MESH_ENOPROCESS : MESH_OK;
}

static const mesh_store own_stores[] = {
    {sizeof(mesh_store), .save = shelf_save, .load = shelf_load, .forget = shelf_forget, .epoch_of = shelf_epoch_of},
    {sizeof(mesh_store), .save = shelf_save, .load = shelf_load, .forget = shelf_forget},
};

/* ---- Nodes ---- */

static const mesh_store *store;
static int refusals;

static void count_refusals(void *context, const mesh_log_event *event)
{
    (void)context;
    refusals += strcmp(event->message, "cannot save snapshot") == 0 ||
                strcmp(event->message, "cannot store migrated snapshot") == 0;
}

static void begin(const mesh_store *shared)
{
    memset(shelves, 0, sizeof shelves);
    store = shared;
    upgrade = refusals = 0;
    mesh_test_begin(0);
}

static void set_skew(const mesh_node *node, int64_t skew_ms)
{
    world_set_skew(world_here(__func__), node, skew_ms);
}

static mesh_node *start(const char *name, int64_t skew_ms)
{
    const mesh_module counter = {.size = sizeof counter,
                                 .name = "Counter",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = handle_call,
                                 .snapshot = snapshot_int64,
                                 .restore = restore,
                                 .awake = upgrade != 0};
    set_skew(NULL, skew_ms);
    mesh_node *node = new_node((mesh_node_options){.name = name, .log = count_refusals, .store = store});
    set_skew(NULL, 0);
    mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &counter), MESH_OK);
    serve_shards(node, "math", SHARDS);
    mesh_test_advance(SETTLE_MS);
    return node;
}

static void stop(mesh_node *node)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

static void cut(mesh_node *a, mesh_node *b)
{
    mesh_test_cut(a, b);
    mesh_test_advance(SETTLE_MS);
}

static void heal(void)
{
    mesh_test_heal();
    mesh_test_advance(SETTLE_MS);
}

static int64_t ask(mesh_node *node, int id, const char *message)
{
    const char name[] = {(char)('0' + id), '\0'};
    const char *answer = mesh_test_call(node, "math", "Counter", name, message);
    char *end;
    const int64_t number = strtoll(answer, &end, 10);
    assert_string_equal(end, "");
    return number;
}

static void expect_all(mesh_node *node, const char *message, int64_t sum)
{
    for (int id = 0; id < IDS; id++)
        assert_int_equal(ask(node, id, message), sum);
    mesh_test_settle();
}

static void passivate(mesh_node *node)
{
    assert_int_equal(mesh_passivate(node, "math", 0, NULL), MESH_OK);
}

/* ---- Snapshots ---- */

/* An earlier run with a fast clock has saved the states. No running node has seen that clock, so only the store has its
 * epochs. */
static void move_after_a_fast_run(int64_t fast_ms)
{
    mesh_node *a = start("a@test", fast_ms);
    expect_all(a, "1", 1);
    stop(a);
    mesh_node *b = start("b@test", 0);
    expect_all(b, "1", 2);
    a = start("a@test", -fast_ms);
    stop(b);
    expect_all(a, "0", 2);
    passivate(a);
    expect_all(a, ":stop", 2);
    expect_all(a, "0", 0);
    assert_int_equal(refusals, 0);
    mesh_test_end();
}

TEST(a_state_replaces_an_ancestor_from_a_fast_clock)
{
    const int64_t fast_ms[] = {30000, HOUR_MS, 30 * YEAR_MS};
    for (int round = 0; round < 6; round++) {
        begin(&own_stores[round % 2]);
        move_after_a_fast_run(fast_ms[round / 2]);
    }
}

TEST(a_state_replaces_such_an_ancestor_in_a_file)
{
    char folder[] = "/tmp/mesh-clocks-XXXXXX", path[64], journal[64];
    mesh_store *file;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/a.db", folder);
    snprintf(journal, sizeof journal, "%s/a.db.journal", folder);
    begin(NULL);
    assert_int_equal(mesh_store_open(path, &file, NULL), MESH_OK);
    store = file;
    move_after_a_fast_run(30000);
    assert_int_equal(mesh_store_close(file), MESH_OK);
    assert_int_equal(unlink(path) + unlink(journal) + rmdir(folder), 0);
}

/* A node that starts with a fast clock moves the epochs of its side of a partition an hour ahead. */
TEST(an_ancestor_does_not_replace_its_descendant)
{
    for (int round = 0; round < 4; round++) {
        begin(&own_stores[round % 2]);
        mesh_node *a = start("a@test", 0), *b = start("b@test", 0);
        expect_all(a, "1", 1);
        expect_all(a, ":save", 1);
        cut(a, b);
        expect_all(a, "0", 1);
        expect_all(b, "1", 2);
        stop(b);
        mesh_node *c = start("c@test", HOUR_MS);
        if (round < 2)
            stop(a); /* The node a hands its states to c. */
        passivate(c);
        if (round >= 2)
            passivate(a);
        expect_all(c, "0", 2);
        mesh_test_end();
    }
}

/* The store reports a failure for a save that has taken effect. Then the state returns to the one that was loaded. */
TEST(a_save_with_an_unknown_outcome_is_overwritten)
{
    for (size_t i = 0; i < sizeof own_stores / sizeof *own_stores; i++) {
        begin(&own_stores[i]);
        mesh_node *node = start("a@test", 0);
        assert_int_equal(ask(node, 0, "5"), 5);
        stop(node);
        node = start("a@test", 0);
        assert_int_equal(ask(node, 0, "1"), 6);
        save_outcome = MESH_ETIMEOUT;
        assert_int_equal(ask(node, 0, ":save"), 6);
        mesh_test_settle();
        save_outcome = MESH_OK;
        assert_int_equal(ask(node, 0, "-1"), 5);
        stop(node);
        assert_int_equal(shelves[0].sum, 5);
        mesh_test_end();
    }
}

TEST(the_later_change_wins_whichever_clock_is_wrong)
{
    for (int round = 0; round < 4; round++) {
        const int64_t skew_ms = round % 2 == 0 ? YEAR_MS : -YEAR_MS;
        begin(&own_stores[0]);
        mesh_node *a = start("a@test", round < 2 ? skew_ms : 0), *b = start("b@test", 0);
        cut(a, b);
        set_skew(a, skew_ms);
        mesh_node *earlier = skew_ms > 0 ? a : b, *later = skew_ms > 0 ? b : a;
        expect_all(earlier, "5", 5);
        mesh_test_advance(2000);
        expect_all(later, "7", 7);
        passivate(later);
        passivate(earlier);
        assert_int_equal(refusals, IDS);
        assert_int_equal(stats_of(earlier).save_failures, IDS);
        heal();
        expect_all(a, "0", 7);
        mesh_test_end();
    }
}

/* A join renews the fencing tokens. That renewal must not make the earlier change appear to be the later one. */
TEST(a_moved_state_that_loses_is_logged_and_counted)
{
    begin(&own_stores[0]);
    mesh_node *a = start("a@test", 0);
    expect_all(a, "5", 5);
    mesh_test_advance(2000);
    for (int id = 0; id < IDS; id++) /* This imitates the saves of a node that has never met the node a. */
        shelves[id] = (struct shelf){clock_wall_ms() << EPOCH_COUNTER_BITS, 7};
    mesh_test_advance(2000);
    mesh_node *b = start("b@test", 0);
    stop(a);
    expect_all(b, "0", 7);
    assert_int_equal(refusals, IDS);
    assert_int_equal(stats_of(b).save_failures, IDS);
    mesh_test_end();
}

/* No handler has run that would give these states a time of change. Without epoch_of, the store cannot supply one
 * either. */
TEST(a_state_that_only_its_restore_has_changed_moves_without_a_loss)
{
    for (size_t i = 0; i < sizeof own_stores / sizeof *own_stores; i++) {
        uint64_t losses;
        begin(&own_stores[i]);
        upgrade = 100;
        mesh_node *a = start("a@test", 0);
        expect_all(a, "5", 5);
        mesh_node *b = start("b@test", 0);
        stop(a);
        mesh_test_advance(SETTLE_MS);
        assert_int_equal(mesh_node_finish_stop(b, &losses), MESH_OK);
        assert_int_equal(losses, 0);
        for (int id = 0; id < IDS; id++)
            assert_true(shelves[id].sum > upgrade);
        mesh_test_end();
    }
}

/* ---- Fencing tokens ---- */

static void read_tokens(mesh_node *node, int64_t tokens[IDS])
{
    for (int id = 0; id < IDS; id++)
        tokens[id] = ask(node, id, ":epoch");
}

static int count_higher(mesh_node *node, const int64_t tokens[IDS])
{
    int higher = 0;
    for (int id = 0; id < IDS; id++)
        higher += ask(node, id, ":epoch") > tokens[id];
    return higher;
}

TEST(survivors_exceed_the_tokens_of_a_restarted_node)
{
    const char *const names[] = {"b@test", "c@test"};
    int64_t fence[IDS];
    for (int round = 0; round < 4; round++) {
        begin(NULL);
        mesh_node *a = start("a@test", 0), *b = start("b@test", round < 2 ? 0 : YEAR_MS);
        expect_all(a, "1", 1);
        set_skew(b, round < 2 ? 0 : 2 * YEAR_MS);
        cut(a, b);
        read_tokens(b, fence);
        /* Only the processes that the node a has taken over from b have higher tokens. */
        assert_in_range(count_higher(a, fence), 1, IDS - 1);
        mesh_test_crash(b);
        (void)start(names[round % 2], -HOUR_MS);
        assert_int_equal(count_higher(a, fence), IDS);
        mesh_test_end();
    }
}

/* Each killed node is replaced by one with a new name, either after its death or before it, or is not replaced at
 * all. */
TEST(earlier_kills_do_not_prevent_a_renewal)
{
    enum { KILLS = 4, REPLACED_AFTER = 0, REPLACED_BEFORE, NOT_REPLACED };
    for (int way = REPLACED_AFTER; way <= NOT_REPLACED; way++) {
        mesh_node *pods[KILLS + 1];
        int64_t fence[IDS];
        char name[16];
        begin(&own_stores[0]);
        mesh_node *a = start("a@test", 0), *b = start("b@test", 0);
        for (int i = 0; i <= KILLS; i++) {
            snprintf(name, sizeof name, "pod%d@test", i);
            if (way == REPLACED_AFTER && i > 0)
                mesh_test_crash(pods[i - 1]);
            pods[i] = start(name, 0);
            if (way == REPLACED_BEFORE && i > 0)
                mesh_test_crash(pods[i - 1]);
        }
        for (int i = 0; way == NOT_REPLACED && i < KILLS; i++) {
            mesh_test_crash(pods[i]);
            mesh_test_advance(SETTLE_MS);
        }
        mesh_test_advance(SETTLE_MS);
        expect_all(a, ":save", 0);
        mesh_test_cut(pods[KILLS], a);
        cut(pods[KILLS], b);
        expect_all(pods[KILLS], "7", 7);
        read_tokens(pods[KILLS], fence);
        stop(pods[KILLS]);
        (void)start("new@test", 0);
        expect_all(a, "0", 7);
        assert_int_equal(count_higher(a, fence), IDS);
        mesh_test_end();
    }
}

/* Newer processes with the same ids may still be running on the unreachable nodes. */
TEST(a_side_without_a_majority_does_not_renew)
{
    int64_t before[IDS];
    begin(NULL);
    mesh_node *a = start("a@test", 0), *b = start("b@test", 0), *c = start("c@test", 0);
    mesh_test_cut(a, b);
    cut(a, c);
    read_tokens(a, before);
    mesh_node *d = new_node((mesh_node_options){.name = "d@test", .log = count_refusals});
    mesh_test_crash(b);
    mesh_test_crash(c);
    mesh_test_join(d);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(count_higher(a, before), 0);
    (void)start("b@test", 0);
    assert_int_equal(count_higher(a, before), IDS);
    mesh_test_end();
}

TEST(a_process_raises_its_token_for_its_successors_too)
{
    char message[64];
    begin(NULL);
    mesh_node *a = start("a@test", 0);
    const int64_t fence = ask(a, 0, ":epoch") + (YEAR_MS << 16) + 999;
    snprintf(message, sizeof message, "{:raise, %lld}", (long long)fence);
    assert_int_equal(ask(a, 0, message), fence + 1);
    assert_int_equal(ask(a, 0, "{:raise, 5}"), fence + 1);
    assert_int_equal(ask(a, 0, "{:raise, 4611686018427387903}"), -1);
    assert_int_equal(mesh_raise_epoch(NULL, 5), MESH_EINVAL);
    mesh_node *b = start("b@test", 0);
    stop(a);
    assert_true(ask(b, 0, ":epoch") > fence + 1);
    mesh_test_end();
}
