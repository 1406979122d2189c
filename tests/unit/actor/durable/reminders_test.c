/* Reminders fire on time, whether their process is running or passivated, and after a restart of the node. */
#include "support/check.h"

#include <inttypes.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/delivery/reminders.h"
#include "actor/durable/delivery/watermark.h"
#include "actor/durable/rows.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "store/memory/memory.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"
#include "unit/actor/durable/own_rows.h"

enum { HEARD_MAX = 64, KEY_MS = 7200000 };

/*
 * The reminders that have fired, in all processes: the time of the firing, the scheduled time, and the number of missed
 * repeats.
 */
static struct {
    uint64_t now_ms, at_ms, missed;
    char id[8], name[8];
} heard[HEARD_MAX];
static int count, crashes;

static uint64_t begun_ms; /* the start of the test, to which its times are relative */

static int diary_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char name[8] = "";
    mesh_bytes text;
    uint64_t in_ms, every_ms;
    int rc = MESH_EINVAL;
    (void)state;
    if (mesh_match(message, "{:in, ~u, ~u, ~b}", &in_ms, &every_ms, &text) == MESH_OK) {
        snprintf(name, sizeof name, "%.*s", (int)text.len, (const char *)text.data);
        rc = mesh_remind(self, name, clock_wall_ms() + in_ms, every_ms, (mesh_term){0});
    } else if (mesh_match(message, "{:cancel, ~b}", &text) == MESH_OK) {
        snprintf(name, sizeof name, "%.*s", (int)text.len, (const char *)text.data);
        rc = mesh_cancel_reminder(self, name);
    } else if (mesh_match(message, ":forget") == MESH_OK) {
        rc = mesh_forget(self);
    }
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int diary_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes name;
    uint64_t at_ms, missed;
    (void)state;
    if (mesh_match(message, "{:reminder, ~b, ~u, ~u, nil}", &name, &at_ms, &missed) != MESH_OK || count == HEARD_MAX)
        return MESH_EINVAL;
    if (crashes > 0)
        return crashes--, MESH_EINVAL;
    heard[count].now_ms = clock_wall_ms() - begun_ms;
    heard[count].at_ms = at_ms - begun_ms;
    heard[count].missed = missed;
    snprintf(heard[count].id, sizeof heard->id, "%.*s", (int)mesh_id(self).len, (const char *)mesh_id(self).data);
    snprintf(heard[count++].name, sizeof heard->name, "%.*s", (int)name.len, (const char *)name.data);
    return MESH_OK;
}

static const mesh_module diary = {.size = sizeof diary,
                                  .name = "Diary",
                                  .handle_call = diary_call,
                                  .handle_info = diary_info,
                                  .snapshot = snapshot_nil,
                                  .restore = ignore_term,
                                  .durable = true,
                                  .key_ms = KEY_MS};

struct shelf {
    struct fake fake;
    struct store *store;
    mesh_node *node;
    bool apart; /* the node does not join the cluster */
};

static void shelf_start_as(struct shelf *s, const char *name)
{
    s->node = new_node((mesh_node_options){.name = name, .log = ignore_log, .idle_timeout_ms = MESH_NEVER});
    s->node->durable.store = s->store;
    if (!s->apart)
        mesh_test_join(s->node);
    serve_module(s->node, &diary, "home");
    mesh_test_settle();
}

static void shelf_start(struct shelf *s)
{
    shelf_start_as(s, "a@test");
}

static void shelf_open(struct shelf *s, bool shared)
{
    count = crashes = 0;
    mesh_test_begin(1);
    begun_ms = clock_wall_ms();
    fake_init(&s->fake);
    s->store = fake_open(&s->fake, shared);
    shelf_start(s);
}

static void shelf_close(struct shelf *s)
{
    mesh_test_end();
    store_close(s->store, 0);
    fake_fini(&s->fake);
}

static void tell(struct shelf *s, const char *id, const char *message)
{
    assert_string_equal(mesh_test_call(s->node, "home", "Diary", id, message), ":ok");
}

static void expect(int i, const char *name, uint64_t at_ms, uint64_t now_ms, uint64_t missed)
{
    assert_true(i < count);
    assert_string_equal(heard[i].name, name);
    assert_int_equal(heard[i].at_ms, at_ms);
    assert_int_equal(heard[i].now_ms, now_ms);
    assert_int_equal(heard[i].missed, missed);
}

TEST(reminders_fire_in_order_and_on_time)
{
    struct shelf s = {.apart = false};
    shelf_open(&s, false);
    tell(&s, "a", "{:in, 3000, 0, \"late\"}");
    tell(&s, "a", "{:in, 1000, 0, \"early\"}");
    tell(&s, "b", "{:in, 2000, 0, \"other\"}");
    tell(&s, "a", "{:in, 5000, 0, \"moved\"}");
    tell(&s, "a", "{:in, 4000, 0, \"moved\"}");
    tell(&s, "a", "{:in, 1500, 0, \"gone\"}");
    tell(&s, "a", "{:cancel, \"gone\"}");
    mesh_test_advance(10000);
    assert_int_equal(count, 4);
    expect(0, "early", 1000, 1000, 0);
    expect(1, "other", 2000, 2000, 0);
    expect(2, "late", 3000, 3000, 0);
    expect(3, "moved", 4000, 4000, 0);
    shelf_close(&s);
}

static struct {
    uint64_t fired, last_ms, reads;
} crowd;

/* Sets the maximum number of reminders, in a scrambled order, with two reminders for each time. */
static int crowd_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int rc = MESH_OK;
    (void)state;
    (void)message;
    for (unsigned i = 0; i < REMINDERS_MAX && rc == MESH_OK; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", i);
        rc = mesh_remind(self, name, begun_ms + 1000 + i * 7 % (REMINDERS_MAX / 2), 0, (mesh_term){0});
    }
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int crowd_info(mesh_process *self, void *state, mesh_term message)
{
    uint64_t at_ms;
    (void)state;
    assert_int_equal(mesh_match(message, "{:reminder, _, ~u, _, _}", &at_ms), MESH_OK);
    assert_true(at_ms >= crowd.last_ms);
    crowd.fired++;
    crowd.last_ms = at_ms;
    crowd.reads = own_rows(self)->reminders.reads;
    return MESH_OK;
}

TEST(firing_does_not_search_all_reminders_of_the_process)
{
    struct shelf s = {.apart = false};
    mesh_module module = diary;
    module.name = "Crowd";
    module.handle_call = crowd_call;
    module.handle_info = crowd_info;
    shelf_open(&s, false);
    assert_int_equal(mesh_register_module(s.node, &module), MESH_OK);
    assert_string_equal(mesh_test_call(s.node, "home", "Crowd", "a", "nil"), ":ok");
    mesh_test_advance(2000);
    assert_int_equal(crowd.fired, REMINDERS_MAX);
    assert_in_range(crowd.reads, REMINDERS_MAX, 5 * REMINDERS_MAX);
    shelf_close(&s);
}

/* The state of the tests of a burst: BURST reminders are due together, and each commit takes 5 ms. */
enum { BURST = 50 };

static struct {
    enum { BURST_PLAIN, BURST_READS_KEY, BURST_BLOCKS, BURST_LAST_BLOCKS } manner;
    struct fake *fake;
    uint64_t every_ms;
    bool stops;    /* each reminder is cancelled at its first repeat */
    int64_t fails; /* the number of a reminder whose handler fails once */
    uint32_t runs;
    int64_t order[2 * BURST];
    uint8_t saved; /* the number of runs in the stored state, as the last blocking function has read it */
} burst;

static int burst_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char name[16];
    for (int i = 0; i < BURST && mesh_match(message, ":set") == MESH_OK; i++) {
        snprintf(name, sizeof name, "%02d", i);
        assert_int_equal(mesh_remindf(self, name, begun_ms + 1000, burst.every_ms, "~i", i), MESH_OK);
    }
    return mesh_replyf(from, "~u", *(uint64_t *)state);
}

static void note_saved_runs(void *fake)
{
    static const struct store_id of = {{"home", 4}, {"Burst", 5}, {"a", 1}};
    burst.saved = (uint8_t)fake_state(fake, &of, &(struct store_version){0})[1]; /* byte 0 is the term's tag */
}

static int burst_info(mesh_process *self, void *state, mesh_term message)
{
    char key[MESH_ATTEMPT_KEY_SIZE];
    assert_in_range(burst.runs, 0, 2 * BURST - 1);
    assert_int_equal(mesh_match(message, "{:reminder, _, _, _, ~i}", &burst.order[burst.runs]), MESH_OK);
    ++*(uint64_t *)state;
    if (burst.order[burst.runs++] == burst.fails && mesh_attempt(self) == 1)
        return MESH_EINVAL;
    snprintf(key, sizeof key, "%02d", (int)burst.order[burst.runs - 1]);
    if (burst.stops && burst.runs > BURST)
        return mesh_cancel_reminder(self, key);
    if (burst.manner == BURST_LAST_BLOCKS && burst.runs == BURST)
        return mesh_blocking(mesh_process_node(self), note_saved_runs, burst.fake);
    if (burst.manner == BURST_BLOCKS)
        return mesh_blocking(mesh_process_node(self), do_nothing, NULL);
    return burst.manner == BURST_READS_KEY ? mesh_attempt_key(self, key) : MESH_OK;
}

static void wait_ms(uint64_t ms)
{
    struct simulation *s = simulation_here();
    for (const uint64_t until_ns = s->now_ns + ms * 1000000; s->now_ns < until_ns;)
        s->turn(s, until_ns, true);
}

static void take_5_ms(struct fake *f)
{
    (void)f;
    wait_ms(5);
}

static void burst_open(struct shelf *s, bool shared)
{
    mesh_module module = diary;
    module.name = "Burst";
    module.state_size = sizeof(uint64_t);
    module.handle_call = burst_call;
    module.handle_info = burst_info;
    module.snapshot = snapshot_uint64;
    module.restore = restore_uint64;
    burst.runs = 0;
    burst.fake = &s->fake;
    shelf_open(s, shared);
    assert_int_equal(mesh_register_module(s->node, &module), MESH_OK);
    assert_string_equal(mesh_test_call(s->node, "home", "Burst", "a", ":set"), "0");
    s->fake.meanwhile = take_5_ms;
    s->fake.late = UINT32_MAX;
    s->fake.commits = 0;
}

/* Checks that each reminder has changed the state exactly once, and closes the fixture. */
static void burst_close(struct shelf *s)
{
    assert_int_equal(mesh_passivate(s->node, "home", 0, NULL), MESH_OK);
    assert_string_equal(mesh_test_call(s->node, "home", "Burst", "a", ":get"), "50");
    assert_int_equal(fake_count_due(&s->fake, STORE_REMINDER, clock_wall_ms()), 0);
    s->fake.late = 0;
    shelf_close(s);
}

static int burst_reset(void **state)
{
    (void)state;
    memset(&burst, 0, sizeof burst);
    burst.fails = -1;
    return 0;
}

TEST_WITH(due_reminders_of_one_process_share_commits, burst_reset, NULL)
{
    struct shelf s = {.apart = false};
    for (int i = 0; i < 4; i++) {
        burst.every_ms = i / 2 == 0 ? 0 : 3600000;
        burst_open(&s, i % 2 != 0);
        mesh_test_advance(2000);
        assert_int_equal(burst.runs, BURST);
        for (int n = 0; n < BURST; n++)
            assert_int_equal(burst.order[n], n);
        assert_in_range(s.fake.commits, 1, 4);
        burst_close(&s);
    }
}

TEST_WITH(a_failed_reminder_keeps_the_unsaved_steps_before_it, burst_reset, NULL)
{
    struct shelf s = {.apart = false};
    burst.fails = 20;
    burst_open(&s, true);
    mesh_test_advance(5000);
    assert_int_equal(burst.runs, BURST + 1);
    assert_int_equal(burst.order[BURST], 20);
    assert_in_range(s.fake.commits, 1, 10);
    burst_close(&s);
}

/* Another writer makes the activation stale, so its saves are refused and each handler that it has run is run again. */
TEST_WITH(only_one_outside_effect_is_repeated_after_a_refused_save, burst_reset, NULL)
{
    static const struct store_id of = {{"home", 4}, {"Burst", 5}, {"a", 1}};
    struct shelf s = {.apart = false};
    for (burst.manner = BURST_PLAIN; burst.manner <= BURST_BLOCKS; burst.manner++) {
        burst_open(&s, true);
        mesh_test_advance(500);
        fake_write(&s.fake, &of, (struct store_version){7, 99}, (mesh_bytes){"\x61\x00", 2});
        mesh_test_advance(5000);
        assert_int_equal(burst.runs, BURST + (burst.manner == BURST_PLAIN ? BURST : 1));
        burst_close(&s);
    }
}

TEST_WITH(blocking_work_follows_the_saves_of_earlier_reminders, burst_reset, NULL)
{
    struct shelf s = {.apart = false};
    burst.manner = BURST_LAST_BLOCKS;
    for (int shared = 0; shared < 2; shared++) {
        burst_open(&s, shared != 0);
        mesh_test_advance(2000);
        assert_int_equal(burst.saved, BURST - 1);
        assert_in_range(s.fake.commits, 1, 5);
        burst_close(&s);
    }
}

static void expect_no_repeat(struct fake *f)
{
    (void)f;
    wait_ms(100);
    assert_int_equal(burst.runs, BURST);
}

TEST_WITH(a_repeat_waits_for_the_save_of_the_previous_one, burst_reset, NULL)
{
    struct shelf s = {.apart = false};
    burst.every_ms = 10;
    burst_open(&s, false);
    s.fake.meanwhile = expect_no_repeat;
    s.fake.late = 1;
    burst.stops = true;
    mesh_test_advance(2000);
    assert_int_equal(burst.runs, 2 * BURST);
    shelf_close(&s);
}

/*
 * The state of the tests with a shop. Each order sets the same reminder again, and the reminder's handler charges the
 * orders that the process's state counts.
 */
static struct {
    struct fake *fake;
    uint64_t at_ms, every_ms;
    bool sets_once; /* only the first order after a charge sets the reminder */
    /* The numbers of orders that were charged, and that were charged before they were saved. */
    uint64_t charged, unsaved;
} shop;

static int shop_order(mesh_process *self, void *state, mesh_term message)
{
    (void)message;
    if (++*(uint64_t *)state > shop.charged + 1 && shop.sets_once)
        return MESH_OK;
    return mesh_remindf(self, "charge", shop.at_ms, shop.every_ms, "nil");
}

static int shop_charge(mesh_process *self, void *state, mesh_term message)
{
    static const struct store_id of = {{"home", 4}, {"Shop", 4}, {"a", 1}};
    (void)self, (void)message;
    /* The saved state is a tag and one byte. */
    const char *saved = fake_state(shop.fake, &of, &(struct store_version){0});
    shop.charged = *(uint64_t *)state;
    shop.unsaved += shop.charged - (saved[0] != '\0' ? (uint8_t)saved[1] : 0u);
    return MESH_OK;
}

TEST(a_reminder_fires_after_the_saves_of_earlier_steps)
{
    enum { ORDERS = 200 };
    const mesh_module module = {.size = sizeof module,
                                .name = "Shop",
                                .state_size = sizeof(uint64_t),
                                .handle_cast = shop_order,
                                .handle_info = shop_charge,
                                .snapshot = snapshot_uint64,
                                .restore = restore_uint64,
                                .durable = true};
    const mesh_request to = {.capability = "home", .module = "Shop", .id = mesh_str("a")};
    for (int i = 0; i < 16; i++) {
        struct shelf s = {.apart = false};
        shelf_open(&s, (i & 1) != 0);
        assert_int_equal(mesh_register_module(s.node, &module), MESH_OK);
        shop.fake = &s.fake;
        shop.at_ms = (i & 2) != 0 ? clock_wall_ms() + ORDERS / 2 : 0;
        shop.every_ms = (i & 4) != 0 ? 3600000 : 0;
        shop.sets_once = (i & 8) != 0;
        shop.charged = shop.unsaved = 0;
        for (int n = 0; n < ORDERS; n++) {
            assert_int_equal(mesh_castf(s.node, &to, ":order"), MESH_OK);
            simulation_here()->now_ns += 1000000;
            mesh_test_step();
        }
        mesh_test_advance(1000);
        assert_int_equal(shop.unsaved, 0);
        assert_int_equal(shop.charged, ORDERS);
        shelf_close(&s);
    }
}

/* The backlog fills three pages. Most of its rows belong to a module that no node has, so they start no processes. */
enum { BACKLOG = 2 * STORE_DUE_MAX + 100, SERVED = 600 };

static uint32_t backlog_fired;

static int backlog_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    backlog_fired++;
    return MESH_OK;
}

static void write_backlog(struct fake *f)
{
    LOCAL_BUF(value);
    assert_int_equal(mesh_build(&value, "{0, nil}"), MESH_OK);
    for (uint32_t i = 0; i < BACKLOG; i++) {
        char id[16];
        snprintf(id, sizeof id, "%u", i);
        const struct store_row rows[] = {{.part = STORE_STATE, .value = mesh_buf_bytes(&value)},
                                         {STORE_REMINDER, mesh_str("r"), mesh_buf_bytes(&value), 1000 + i}};
        const char *module = i < SERVED || i == BACKLOG - 1 ? "Backlog" : "Absent";
        struct store_save save = {
            .of = {mesh_str("home"), mesh_str(module), mesh_str(id)}, .version = {1, 1}, .rows = rows, .row_count = 2};
        memory_apply(f->memory, &save);
    }
}

static uint32_t first_poll;

/* Delays the query for the second page until the reminders of the first page begin to fire. */
static bool delay_second_page(struct fake *f)
{
    struct simulation *s = simulation_here();
    if (f->polls != first_poll + 1)
        return true;
    f->reach = NULL;
    while (backlog_fired == 0)
        s->turn(s, s->now_ns + 1000000, true);
    return true;
}

TEST(a_poll_that_pauses_lists_each_page_once)
{
    struct shelf s = {.apart = false};
    mesh_module module = diary;
    module.name = "Backlog";
    module.handle_info = backlog_info;
    shelf_open(&s, false);
    assert_int_equal(mesh_register_module(s.node, &module), MESH_OK);
    mesh_test_advance(1000);
    write_backlog(&s.fake);
    first_poll = s.fake.polls;
    s.fake.reach = delay_second_page;
    due_poll_soon(&s.node->runtime);
    mesh_test_advance(1000);
    assert_int_equal(backlog_fired, SERVED + 1);
    /* Three pages, the query for recent work, and the scan for posts. */
    assert_int_equal(s.fake.polls - first_poll, 3 + 2);
    shelf_close(&s);
}

/* The reminders are due hours later, when the node is running but their processes are not. */
TEST(reminders_wake_a_passivated_process)
{
    struct shelf s = {.apart = false};
    const uint64_t shift_ms = 7200000;
    for (int shared = 0; shared < 2; shared++) {
        shelf_open(&s, shared != 0);
        tell(&s, "a", "{:in, 21600000, 0, \"x\"}");
        tell(&s, "b", "{:in, 7200000, 7200000, \"shift\"}");
        uint64_t asleep = 0;
        assert_int_equal(mesh_passivate(s.node, "home", 0, &asleep), MESH_OK);
        assert_int_equal(asleep, 2);
        mesh_test_advance(3 * shift_ms + 1000);
        assert_int_equal(count, 4);
        expect(0, "shift", shift_ms, shift_ms, 0);
        expect(1, "shift", 2 * shift_ms, 2 * shift_ms, 0);
        shelf_close(&s);
    }
}

TEST(reminders_survive_a_node_restart)
{
    struct shelf s = {.apart = false};
    shelf_open(&s, false);
    tell(&s, "a", "{:in, 60000, 0, \"once\"}");
    tell(&s, "b", "{:in, 10000, 10000, \"often\"}");
    mesh_test_advance(15000);
    expect(0, "often", 10000, 10000, 0);
    mesh_test_crash(s.node);
    mesh_test_advance(100000);
    assert_int_equal(count, 1);
    shelf_start(&s); /* the node restarts at 115 s */
    mesh_test_advance(10000);
    assert_int_equal(count, 4);
    for (int i = 1; i < 3; i++)
        if (strcmp(heard[i].name, "once") == 0)
            assert_int_equal(heard[i].at_ms, 60000);
        else
            assert_true(heard[i].at_ms == 20000 && heard[i].missed == 9);
    expect(3, "often", 120000, 120000, 0);
    shelf_close(&s);
}

/* The node on which the reminders were set is killed, and another node takes half of the shards. */
TEST(reminders_move_with_their_shards)
{
    struct shelf s = {.apart = false}, others[2] = {{.apart = false}};
    char id[8];
    bool seen[40] = {false};
    shelf_open(&s, true);
    for (int i = 0; i < 2; i++) {
        fake_init(&others[i].fake);
        others[i].fake.at = &s.fake;
        others[i].store = fake_open(&others[i].fake, true);
    }
    shelf_start_as(&others[0], "b@test");
    mesh_test_advance(10000);
    for (int i = 0; i < 40; i++) {
        snprintf(id, sizeof id, "%d", i);
        tell(&s, id, "{:in, 50000, 0, \"x\"}");
    }
    mesh_test_advance(20000);
    s.fake.dead = true;
    mesh_test_crash(s.node);
    mesh_test_advance(10000);
    shelf_start_as(&others[1], "c@test");
    mesh_test_advance(30000);
    assert_int_equal(count, 40);
    for (int i = 0; i < count; i++) {
        const int which = atoi(heard[i].id);
        assert_false(seen[which]);
        seen[which] = true;
        assert_int_equal(heard[i].at_ms, 60000);
        assert_in_range(heard[i].now_ms, 60000, 60010);
    }
    mesh_test_end();
    for (int i = 0; i < 2; i++) {
        store_close(others[i].store, 0);
        fake_fini(&others[i].fake);
    }
    store_close(s.store, 0);
    fake_fini(&s.fake);
}

/* While the process is active on this node, another node runs it too, and sets a reminder for it. */
TEST(a_stale_activation_does_not_block_reminders)
{
    struct shelf s = {.apart = false}, other = {.apart = true};
    shelf_open(&s, true);
    fake_init(&other.fake);
    other.fake.at = &s.fake;
    other.store = fake_open(&other.fake, true);
    tell(&s, "a", "{:cancel, \"x\"}");
    shelf_start_as(&other, "b@test");
    tell(&other, "a", "{:in, 40000, 0, \"x\"}");
    assert_int_equal(mesh_node_stop(other.node), MESH_OK);
    mesh_test_advance(80000);
    assert_int_equal(count, 1);
    expect(0, "x", 40000, heard[0].now_ms, 0);
    assert_in_range(heard[0].now_ms, 40000, 40010);
    shelf_close(&s);
    store_close(other.store, 0);
    fake_fini(&other.fake);
}

/* Another node overwrites the process's state but keeps its reminder, so the save after the first firing is refused. */
TEST(a_reminder_fires_again_after_a_refused_save)
{
    static const struct store_id of = {{"home", 4}, {"Diary", 5}, {"a", 1}};
    struct shelf s = {.apart = false};
    shelf_open(&s, true);
    tell(&s, "a", "{:in, 1000, 0, \"x\"}");
    mesh_test_advance(500);
    fake_write(&s.fake, &of, (struct store_version){7, 99}, (mesh_bytes){"\x77\x03nil", 5});
    mesh_test_advance(1000);
    assert_int_equal(fake_count_due(&s.fake, STORE_REMINDER, UINT64_MAX), 0);
    shelf_close(&s);
}

/* A file store is not polled periodically, so only the clock step can trigger a poll. */
TEST(reminders_follow_a_step_of_the_clock)
{
    struct shelf s = {.apart = false};
    shelf_open(&s, false);
    tell(&s, "a", "{:in, 3600000, 0, \"x\"}");
    mesh_test_advance(1000);
    world_set_skew(world_here(__func__), s.node, 3590000);
    mesh_test_advance(10000);
    assert_int_equal(count, 1);
    expect(0, "x", 3600000, 3600000, 0);
    shelf_close(&s);
}

/*
 * Sets a reminder while the node's clock is skew_ms ahead. Returns how far the stored watermark is then ahead of the
 * true time.
 */
static int64_t set_with_skew(struct shelf *s, int64_t skew_ms)
{
    uint64_t watermark_ms = 0;
    world_set_skew(world_here(__func__), s->node, skew_ms);
    tell(s, "x", "{:in, 864000000, 0, \"far\"}");
    mesh_test_settle();
    assert_int_equal(watermark_read(s->store, &watermark_ms), MESH_OK);
    return (int64_t)watermark_ms - (int64_t)clock_wall_ms();
}

TEST(the_watermark_shows_a_clock_that_was_ahead_for_a_day)
{
    enum { AHEAD_MS = 3 * WATERMARK_KEPT_MS };
    struct shelf s = {0};
    shelf_open(&s, false);
    /* By default, a node in the test kit writes no watermark. */
    assert_true(set_with_skew(&s, 0) == -(int64_t)clock_wall_ms());
    mesh_test_advance(1);
    s.node->durable.watermark.is_written = true;
    assert_true(set_with_skew(&s, 0) == 0);
    mesh_test_advance(WATERMARK_EVERY_MS - 1);
    assert_true(set_with_skew(&s, 0) == 1 - WATERMARK_EVERY_MS);
    assert_true(set_with_skew(&s, AHEAD_MS) == AHEAD_MS);
    assert_true(set_with_skew(&s, 0) == AHEAD_MS);
    assert_true(set_with_skew(&s, WATERMARK_KEPT_MS - WATERMARK_EVERY_MS) == AHEAD_MS);
    assert_true(set_with_skew(&s, WATERMARK_KEPT_MS) == WATERMARK_KEPT_MS);
    shelf_close(&s);
}

TEST(a_reminder_fires_again_after_a_crash)
{
    struct shelf s = {.apart = false};
    shelf_open(&s, false);
    crashes = 3;
    tell(&s, "a", "{:in, 1000, 0, \"x\"}");
    mesh_test_advance(60000);
    assert_int_equal(crashes, 0);
    assert_int_equal(count, 1);
    assert_int_equal(heard[0].at_ms, 1000);
    shelf_close(&s);
}

TEST(forget_deletes_reminders)
{
    struct shelf s = {.apart = false};
    shelf_open(&s, false);
    tell(&s, "a", "{:in, 1000, 1000, \"x\"}");
    mesh_test_advance(2500);
    assert_int_equal(count, 2);
    tell(&s, "a", ":forget");
    mesh_test_advance(100000);
    assert_int_equal(count, 2);
    shelf_close(&s);
}

static void count_keys(void *context, const struct store_row *row)
{
    *(int *)context += row->part == STORE_KEY;
}

/*
 * The keys of a process that is no longer called are still deleted, and the process does not stay in memory for that.
 */
TEST(expired_keys_are_deleted_from_the_store)
{
    static const struct store_id of = {{"home", 4}, {"Diary", 5}, {"a", 1}};
    struct shelf s = {.apart = false};
    struct store_version version;
    mesh_buf message;
    mesh_result result;
    uint64_t asleep = 0;
    int keys = 0;
    shelf_open(&s, false);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:cancel, ~s}", "x"), MESH_OK);
    const mesh_request r = {
        .module = "Diary", .capability = "home", .id = mesh_str("a"), .payload = mesh_buf_term(&message)};
    assert_int_equal(mesh_call_once(s.node, &r, mesh_str("k"), &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    assert_int_equal(mesh_passivate(s.node, "home", 0, &asleep), MESH_OK);
    mesh_test_advance(KEY_MS - 1000);
    assert_int_equal(store_load(s.store, &of, &version, count_keys, &keys), MESH_OK);
    assert_int_equal(keys, 1);
    mesh_test_advance(7200000);
    keys = 0;
    assert_int_equal(store_load(s.store, &of, &version, count_keys, &keys), MESH_OK);
    assert_int_equal(keys, 0);
    assert_int_equal(stats_of(s.node).processes, 0);
    shelf_close(&s);
}
