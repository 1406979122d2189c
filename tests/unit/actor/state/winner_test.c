/* Decision tables for "which of two states wins?", observed at a real node on the test kit's clock.
 *
 * A row is the history of the local state, and a column is the version of the other node's state. A cell is the
 * outcome: l or r if the local or the remote state stays, in upper case if the loser is reported as a conflict. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/merge.h"
#include "actor/state/release.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* The values that a state can have: that of the common ancestor, of the local change, and of the remote change. */
enum { ANCESTOR = 10, LOCAL = 20, REMOTE = 30 };

/* Ages in milliseconds. */
enum { NEVER = -1, LONG_AGO = -2, ANCESTOR_AGE = 90000, LOCAL_AGE = 30000 };

enum store_kind { MEMORY, STORE, STORE_WITHOUT_EPOCH_OF };

/* Events in the history of the local state, in the order in which they happen. */
enum {
    HAS_ANCESTOR = 1, /* a common ancestor was saved ANCESTOR_AGE ago */
    STARTS = 2,       /* the process starts, and is read */
    PARTITIONED = 4,
    CHANGES = 8, /* the state was changed LOCAL_AGE ago */
    CHECKPOINTS = 16,
    READS = 32, /* the state was read just now; only a partitioned node distinguishes this from a change */
    PASSIVATES = 64,
    OUTDATED = 128, /* the node joins an older cluster */
};

struct table_row {
    enum store_kind store;
    unsigned history;
    const char *outcomes;
};

struct table_column {
    int changed_age, epoch_age; /* an epoch_age of NEVER stands for epoch 1 */
    bool exact;
};

static const struct table_column columns[] = {
    {NEVER, 5000, false},   {LONG_AGO, 5000, false}, {60000, 5000, false},    {30500, 5000, false},
    {29500, 120000, false}, {10000, 120000, false},  {10000, NEVER, true},    {10000, 120000, true},
    {120000, 120000, true}, {60000, 60000, true},    {LONG_AGO, 60000, true}, {10000, 10000, true},
};

static const mesh_store_key key = {"math", "Register", {"x", 1}};

static struct fixture {
    mesh_node *node;
    struct runtime *rt;
    struct capability *cap;
    uint64_t stored_epoch; /* 0: the store is empty */
    int64_t stored, released;
    bool conflict;
} f;

/* ---- The module and the store ---- */

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (mesh_match(message, ":checkpoint") == MESH_OK)
        mesh_checkpoint(self);
    else if (mesh_match(message, ":read") != MESH_OK)
        assert_int_equal(mesh_match(message, "~i", (int64_t *)state), MESH_OK);
    return mesh_replyf(from, "~i", *(int64_t *)state);
}

static int conflict(mesh_process *self, void *state, mesh_term lost)
{
    int64_t value;
    assert_int_equal(restore_int64(self, &value, lost), MESH_OK);
    assert_int_not_equal(value, *(int64_t *)state);
    f.conflict = true;
    return MESH_OK;
}

static int fake_save(void *context, const mesh_store_key *of, uint64_t epoch, mesh_term saved)
{
    (void)context, (void)of;
    if (f.stored_epoch > epoch)
        return MESH_EMOVED;
    f.stored_epoch = epoch;
    return restore_int64(NULL, &f.stored, saved);
}

static int fake_load(void *context, const mesh_store_key *of, mesh_buf *out)
{
    (void)context, (void)of;
    return f.stored_epoch == 0 ? MESH_ENOPROCESS : snapshot_int64(NULL, &f.stored, out);
}

static int fake_epoch_of(void *context, const mesh_store_key *of, uint64_t *epoch)
{
    (void)context, (void)of;
    *epoch = f.stored_epoch;
    return *epoch == 0 ? MESH_ENOPROCESS : MESH_OK;
}

/* ---- Histories ---- */

static int64_t call(const char *message)
{
    return strtoll(mesh_test_call(f.node, key.capability, key.module, "x", message), NULL, 10);
}

static uint64_t epoch_at_age(int age)
{
    return age == NEVER ? 1 : (epochs_ms_at(f.rt, clock_now_ns()) - (uint64_t)age) << EPOCH_COUNTER_BITS;
}

static uint32_t tick_at_age(int age)
{
    return age == NEVER      ? 0
           : age == LONG_AGO ? 1
                             : (uint32_t)((clock_now_ns() - (uint64_t)age * 1000000) >> TICK_SHIFT);
}

/* Returns a saved state with this value and version. Its snapshot is valid until the next call. */
static struct saved_state state_of(uint8_t value, struct table_column version)
{
    static uint8_t term[2] = {97}; /* SMALL_INTEGER_EXT */
    term[1] = value;
    return (struct saved_state){.version = {.epoch = epoch_at_age(version.epoch_age),
                                            .changed = tick_at_age(version.changed_age),
                                            .exact = version.exact},
                                .snapshot = {.data = term, .len = sizeof term}};
}

/* Returns whether the adoption reports a conflict. */
static bool adopt(uint8_t value, struct table_column version)
{
    const struct saved_state state = state_of(value, version);
    bool both;
    return state_adopt(f.rt, &key, &state, &both) != MESH_OK || both;
}

static void begin(const struct table_row *row)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Register",
                                       .state_size = sizeof(int64_t),
                                       .handle_call = handle_call,
                                       .snapshot = snapshot_int64,
                                       .restore = restore_int64,
                                       .conflict = conflict};
    const mesh_store store = {sizeof store, .save = fake_save, .load = fake_load,
                              .epoch_of = row->store == STORE ? fake_epoch_of : NULL};
    f = (struct fixture){0};
    mesh_test_begin(0);
    mesh_test_advance(1000000);
    f.node = new_node((mesh_node_options){.log_level = MESH_LOG_ERROR, .store = row->store != MEMORY ? &store : NULL});
    assert_int_equal(mesh_register_module(f.node, &module), MESH_OK);
    serve_shards(f.node, "math", 1);
    f.rt = &f.node->runtime;
    f.cap = runtime_capability(f.rt, "math");
    if (row->history & HAS_ANCESTOR)
        assert_false(adopt(ANCESTOR, (struct table_column){0, 0, true}));
    if (row->history & STARTS)
        call(":read");
    mesh_test_advance(ANCESTOR_AGE - LOCAL_AGE);
    if (row->history & PARTITIONED)
        atomic_store(&f.rt->partition_tick, tick_at_age(0) + 1);
    if (row->history & CHANGES)
        assert_int_equal(call("20"), LOCAL);
    if (row->history & CHECKPOINTS)
        call(":checkpoint");
    mesh_test_advance(LOCAL_AGE);
    if (row->history & READS)
        call(":read");
    if (row->history & PASSIVATES)
        shard_passivate(f.rt, f.cap, 0, 0, NULL);
    mesh_test_settle();
    if (row->history & OUTDATED)
        merge_outdate(f.rt, f.cap, 0);
}

/*
 * Checks each cell of a decision table on a new node. `meet` introduces the remote state, and returns the value that
 * survives.
 */
static void check_table(const struct table_row *rows, size_t count, int64_t (*meet)(struct table_column remote))
{
    bool differs = false;
    for (size_t r = 0; r < count; r++) {
        char outcomes[COUNT(columns) + 1] = "";
        for (size_t c = 0; c < COUNT(columns); c++) {
            begin(&rows[r]);
            const bool remote = meet(columns[c]) == REMOTE;
            outcomes[c] = (f.conflict ? "LR" : "lr")[remote];
            /* Holds the shard in a new epoch, as a cluster would, so that the last save is accepted. */
            shard_hold(f.cap, 0, epochs_next(f.rt));
            mesh_test_end();
        }
        if (strcmp(outcomes, rows[r].outcomes) != 0) {
            print_error("row %zu: \"%s\", expected \"%s\"\n", r, outcomes, rows[r].outcomes);
            differs = true;
        }
    }
    assert_false(differs);
}

/* ---- The tables ---- */

static int64_t meet_in_store(struct table_column remote)
{
    f.conflict = adopt(REMOTE, remote);
    return call(":read");
}

TEST(saved_state_versus_migrating_state)
{
    static const struct table_row rows[] = {
        {MEMORY, 0, "rrrrrrrrrrrr"},
        {MEMORY, HAS_ANCESTOR, "lLRRRRRRLRLR"},
        {MEMORY, CHANGES | PASSIVATES, "lLLRLRRRLLLR"},
        {MEMORY, CHANGES | PASSIVATES | OUTDATED, "lRRRRRRRRRRR"},
        {MEMORY, HAS_ANCESTOR | PARTITIONED | READS | PASSIVATES, "lLRRRRRRLRLR"},
        {STORE, HAS_ANCESTOR, "lLrrrrLLLrrr"},
        {STORE, CHANGES | PASSIVATES, "lLrrrrLLLLLr"},
        {STORE_WITHOUT_EPOCH_OF, CHANGES | PASSIVATES, "lLrrrrLLLLLr"},
    };
    check_table(rows, COUNT(rows), meet_in_store);
}

static int64_t meet_in_process(struct table_column remote)
{
    const struct saved_state state = state_of(REMOTE, remote);
    assert_int_equal(merge_send(f.rt, &key, &state, mesh_str("peer@test")), MESH_OK);
    return call(":read");
}

TEST(running_process_versus_migrating_state)
{
    static const struct table_row rows[] = {
        {MEMORY, 0, "lrrrrrrrrrrr"},
        {MEMORY, HAS_ANCESTOR, "lLRRRRLRLRLR"},
        {MEMORY, CHANGES, "lLLLRRLRLLLR"},
        {MEMORY, CHANGES | PASSIVATES, "lLLRLRLRLLLR"},
        {MEMORY, CHANGES | READS, "lLLLLLLLLLLL"},
        {MEMORY, PARTITIONED | CHANGES | READS, "lLLLRRLRLLLR"},
        {MEMORY, HAS_ANCESTOR | PARTITIONED | READS, "lLRRRRLRLRLR"},
        {MEMORY, CHANGES | OUTDATED, "lLRRRRLRRRLR"},
        {STORE, 0, "lrrrrrrrrrrr"},
        {STORE, HAS_ANCESTOR, "lLRRRRLLLRRR"},
        {STORE, HAS_ANCESTOR | CHANGES, "lLLLRRLLLLLR"},
        {STORE, HAS_ANCESTOR | CHANGES | CHECKPOINTS, "lLLLRRLLLLLR"},
        {STORE, HAS_ANCESTOR | PARTITIONED | READS, "lLRRRRLLLRRR"},
        {STORE, HAS_ANCESTOR | CHANGES | OUTDATED, "lLRRRRLLLRLR"},
        {STORE_WITHOUT_EPOCH_OF, HAS_ANCESTOR, "lLRRRRLRRRLR"},
        {STORE_WITHOUT_EPOCH_OF, HAS_ANCESTOR | CHANGES, "lLLLRRLRLLLR"},
    };
    check_table(rows, COUNT(rows), meet_in_process);
}

/* The other node tries to save its state in the shared store, and the partition heals. */
static int64_t meet_through_store(struct table_column remote)
{
    (void)fake_save(NULL, &key, epoch_at_age(remote.epoch_age), state_of(REMOTE, remote).snapshot);
    shard_pause(f.cap, 0);
    shard_hold(f.cap, 0, epochs_next(f.rt));
    shard_set_guarded(f.cap, 0, false);
    const int64_t value = call(":read");
    assert_int_equal(f.stored == REMOTE, value == REMOTE);
    return value;
}

TEST(running_process_versus_shared_store)
{
    static const struct table_row rows[] = {
        {STORE, CHANGES, "RRRRLLLLLLLR"},
        {STORE, PARTITIONED | READS, "rrrrrrlrrrrr"},
        {STORE, CHANGES | OUTDATED, "RRRRRRlRRRRR"},
        {STORE, HAS_ANCESTOR | STARTS, "RRRRlllllRRR"},
        {STORE, HAS_ANCESTOR | CHANGES, "RRRRlllllLLR"},
        {STORE, HAS_ANCESTOR | CHANGES | CHECKPOINTS, "RRRRlllllllR"},
        {STORE, HAS_ANCESTOR | PARTITIONED | READS, "RRRRlllllRRR"},
        {STORE, HAS_ANCESTOR | CHANGES | OUTDATED, "RRRRlllllRRR"},
        {STORE_WITHOUT_EPOCH_OF, HAS_ANCESTOR | STARTS, "RRRRlllllRRR"},
        {STORE_WITHOUT_EPOCH_OF, HAS_ANCESTOR | CHANGES, "RRRRlllllLLR"},
        {STORE_WITHOUT_EPOCH_OF, HAS_ANCESTOR | PARTITIONED | READS, "RRRRlllllRRR"},
    };
    check_table(rows, COUNT(rows), meet_through_store);
}

static void on_released(void *context, const mesh_store_key *of, const struct saved_state *state)
{
    (void)context, (void)of;
    assert_int_equal(restore_int64(NULL, &f.released, state->snapshot), MESH_OK);
}

/* The remote state is adopted beside the running process, and the shard moves on before the two are merged. */
static int64_t meet_in_release(struct table_column remote)
{
    static const struct release_ops ops = {.snapshot = on_released, .finished = do_nothing};
    (void)adopt(REMOTE, remote);
    release_shard(f.rt, f.cap, 0, &ops, NULL);
    mesh_test_settle();
    return f.released;
}

TEST(released_process_versus_adopted_state)
{
    static const struct table_row rows[] = {
        {MEMORY, CHANGES, "lllrlrrrlllr"},
        {MEMORY, CHANGES | OUTDATED, "lrrrrrrrrrrr"},
        {MEMORY, PARTITIONED | READS, "lrrrrrrrrrrr"},
    };
    check_table(rows, COUNT(rows), meet_in_release);
}
