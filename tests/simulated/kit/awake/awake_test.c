/* Tests of mesh_module.awake: timer-driven processes restart immediately on the node to which their shard moves. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"

enum { ROOMS = 100, TICK_MS = 1000, PERIODS = 10 };

static int ticks[ROOMS], lives[ROOMS];

static int room_of(mesh_process *self)
{
    char text[16];
    const mesh_bytes id = mesh_id(self);
    snprintf(text, sizeof text, "%.*s", (int)id.len, (const char *)id.data);
    return atoi(text);
}

static int tick_later(mesh_process *self)
{
    mesh_pid me;
    mesh_self(self, &me);
    return mesh_send_after(mesh_process_node(self), TICK_MS, &me, (mesh_term){0}, NULL);
}

static int room_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)state;
    (void)arg;
    lives[room_of(self)]++;
    return tick_later(self);
}

static int room_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    return mesh_crash(self, message); /* This is never reached, because a restart delivers no message. */
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    (void)message;
    ++*(int *)state;
    ticks[room_of(self)]++;
    return tick_later(self);
}

static int room_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    int rc = mesh_match(snapshot, "~i", (int *)state);
    return rc == MESH_OK ? tick_later(self) : rc;
}

static mesh_module room_module(bool awake, bool keeps)
{
    mesh_module m = {.size = sizeof m,
                     .name = "Room",
                     .state_size = sizeof(int),
                     .init = room_init,
                     .handle_call = reply_with_message,
                     .handle_cast = room_cast,
                     .handle_info = room_info,
                     .awake = awake};
    if (keeps) {
        m.snapshot = snapshot_int;
        m.restore = room_restore;
    }
    return m;
}

/* ---- A store that all nodes share ---- */

static struct {
    mesh_buf term;
    bool full;
} shelf[ROOMS];

static int shelf_of(const mesh_store_key *key)
{
    char text[16];
    snprintf(text, sizeof text, "%.*s", (int)key->id.len, (const char *)key->id.data);
    return atoi(text);
}

static int shelf_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    const int i = shelf_of(key);
    int n;
    (void)context;
    (void)epoch;
    assert_int_equal(mesh_match(snapshot, "~i", &n), MESH_OK); /* A beacon must never reach the store. */
    mesh_buf_clear(&shelf[i].term);
    shelf[i].full = true;
    return mesh_buf_append(&shelf[i].term, snapshot.data, snapshot.len);
}

static int shelf_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    const int i = shelf_of(key);
    (void)context;
    return shelf[i].full ? mesh_buf_append(out, shelf[i].term.data, shelf[i].term.len) : MESH_ENOPROCESS;
}

/* ---- Clusters ---- */

static mesh_node *start(const char *name, const mesh_module *module, const mesh_store *store)
{
    mesh_node *node = new_joined_node((mesh_node_options){.name = name, .log_level = MESH_LOG_ERROR, .store = store});
    serve_module(node, module, "rooms");
    return node;
}

/* Counts the rooms that tick at the expected rate over the next PERIODS. */
static int count_ticking(void)
{
    int all = 0;
    memset(ticks, 0, sizeof ticks);
    mesh_test_advance((uint64_t)PERIODS * TICK_MS);
    for (int i = 0; i < ROOMS; i++)
        all += ticks[i] >= PERIODS - 1 && ticks[i] <= PERIODS + 1;
    return all;
}

static void open_rooms(mesh_node *node)
{
    char id[16];
    memset(lives, 0, sizeof lives);
    for (int i = 0; i < ROOMS; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_string_equal(mesh_test_call(node, "rooms", "Room", id, "1"), "1");
    }
}

/* A second node joins, and the first is drained. Each room must keep running, on exactly one node. */
static void play(const mesh_module *module, const mesh_store *store)
{
    mesh_stats stats = {.size = sizeof stats};
    mesh_test_begin(1);
    mesh_node *a = start("a@test", module, store);
    mesh_test_advance(5000);
    open_rooms(a);
    assert_int_equal(count_ticking(), ROOMS);
    mesh_node *b = start("b@test", module, store);
    mesh_test_advance(5000);
    assert_int_equal(mesh_stats_read(b, NULL, NULL, &stats), MESH_OK);
    assert_in_range(stats.processes, 1, ROOMS - 1);
    assert_int_equal(count_ticking(), ROOMS);
    assert_int_equal(mesh_drain(a, 10000), MESH_OK);
    assert_int_equal(mesh_stats_read(b, NULL, NULL, &stats), MESH_OK);
    mesh_test_advance(1000);
    assert_int_equal(mesh_stats_read(b, NULL, NULL, &stats), MESH_OK);
    assert_int_equal(stats.processes, ROOMS);
    assert_int_equal(count_ticking(), ROOMS);
    mesh_test_end();
}

TEST(awake_processes_restart_from_snapshots)
{
    const mesh_module module = room_module(true, true);
    play(&module, NULL);
    for (int i = 0; i < ROOMS; i++)
        assert_int_equal(lives[i], 1);
}

TEST(awake_processes_restart_without_snapshots)
{
    const mesh_module module = room_module(true, false);
    play(&module, NULL);
}

TEST(awake_processes_restart_from_a_store)
{
    const mesh_module module = room_module(true, true);
    const mesh_store store = {.size = sizeof store, .save = shelf_save, .load = shelf_load};
    for (int i = 0; i < ROOMS; i++)
        mesh_buf_init(&shelf[i].term);
    play(&module, &store);
    for (int i = 0; i < ROOMS; i++) {
        assert_int_equal(lives[i], 1);
        mesh_buf_fini(&shelf[i].term);
    }
}

/* A move wakes neither a process that passivated itself, nor one whose module lacks .awake. */
TEST(other_processes_stay_passivated)
{
    const mesh_module module = room_module(false, true);
    mesh_test_begin(1);
    mesh_node *a = start("a@test", &module, NULL);
    mesh_test_advance(5000);
    open_rooms(a);
    start("b@test", &module, NULL);
    mesh_test_advance(5000);
    assert_in_range(count_ticking(), 1, ROOMS - 1);
    mesh_test_end();

    const mesh_module awake = room_module(true, true);
    uint64_t count;
    mesh_test_begin(1);
    a = start("a@test", &awake, NULL);
    mesh_test_advance(5000);
    open_rooms(a);
    assert_int_equal(mesh_passivate(a, "rooms", 0, &count), MESH_OK);
    assert_int_equal(count, ROOMS);
    mesh_node *b = start("b@test", &awake, NULL);
    mesh_test_advance(10000);
    const mesh_stats stats = stats_of(b);
    assert_int_equal(stats.processes, 0);
    assert_true(stats.snapshots > 0);
    mesh_test_end();
}
