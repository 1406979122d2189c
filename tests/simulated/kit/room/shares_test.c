/* Tests that no capability takes all of a node's bounded resource, and that one alone still gets all of it. The
 * capability "noisy" takes as much as it can, and "quiet" must then be served at once. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/durable.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/message/timers.h"
#include "actor/state/stored/load_slots.h"
#include "actor/supervisor/supervisor.h"
#include "base/term/local_buf.h"
#include "base/util/durations.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "node/core/membership.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/kit/fibers.h"
#include "support/limits.h"
#include "support/random.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { REQUESTS = 180 };
enum { THREADS = 18, SUSPENDED = 180, BOUND_BYTES = 1 << 20, TIMERS = 900, MAILBOX = 1000, HOLD_MS = 4000 };

static struct lab {
    mesh_node *node;
    mesh_store *store;
    uint32_t max_threads;
    int blocking, blocking_peak; /* the current and the highest number of functions on helper threads */
    int waiting, tasks, timers;  /* how many waits, tasks and timers have begun and were not refused */
    int heard;
} lab;

static mesh_request at(const char *capability, const char *module, int number)
{
    static char ids[4096][8];
    snprintf(ids[number], sizeof ids[number], "%d", number);
    return (mesh_request){
        .capability = capability, .module = module, .id = mesh_str(ids[number]), .timeout_ms = HOLD_MS};
}

static mesh_term term_of(mesh_buf *buf, const char *pattern)
{
    OK(mesh_build(buf, pattern));
    return mesh_buf_term(buf);
}

static int cast(mesh_request to, const char *message)
{
    LOCAL_BUF(buf);
    to.payload = term_of(&buf, message);
    return mesh_cast(lab.node, &to);
}

static int ask(mesh_request to, const char *message)
{
    mesh_result result;
    LOCAL_BUF(buf);
    to.payload = term_of(&buf, message);
    int rc = mesh_call(lab.node, &to, &result);
    if (rc == MESH_OK)
        OK(mesh_match(result.value, "~i", &rc));
    mesh_result_release(&result);
    return rc;
}

static void tell(const char *capability, int count, const char *message)
{
    for (int i = 0; i < count; i++)
        OK(cast(at(capability, "Tenant", i), message));
    mesh_test_settle();
}

/* ---- The module ---- */

static void sleep_ms(void *ms)
{
    lab.blocking++;
    lab.blocking_peak = lab.blocking > lab.blocking_peak ? lab.blocking : lab.blocking_peak;
    wait_ns((uint64_t)(uintptr_t)ms * NS_PER_MS);
    lab.blocking--;
}

static int block(uintptr_t ms)
{
    return mesh_blocking(lab.node, sleep_ms, (void *)ms);
}

/* Waits HOLD_MS for a call that is never answered. */
static int hold(const char *capability, const char *module)
{
    lab.waiting++;
    const int rc = ask(at(capability, module, 4000), ":ignore");
    lab.waiting -= rc == MESH_ESUSPENDED;
    return rc;
}

/* Each task starts the next one, and then blocks for a while. */
static int breed(mesh_node *node, void *generation)
{
    lab.tasks++;
    if ((uintptr_t)generation < (uintptr_t)2 * SUSPENDED)
        (void)mesh_spawn(node, breed, (void *)((uintptr_t)generation + 1), NULL);
    return block(HOLD_MS / 100);
}

static int do_nothing(mesh_node *node, void *arg)
{
    (void)node;
    (void)arg;
    return MESH_OK;
}

static int set_timer(mesh_process *self, size_t bytes)
{
    static const uint8_t zeros[8192];
    mesh_pid pid;
    mesh_self(self, &pid);
    const int rc = mesh_send_afterf(lab.node, HOLD_MS, &pid, NULL, "~b", ((mesh_bytes){zeros, bytes}));
    lab.timers += rc == MESH_OK;
    return rc;
}

static int tenant_run(mesh_process *self, mesh_term message)
{
    const char *own = mesh_capability(self);
    int number;
    if (mesh_match(message, "{:block, ~i}", &number) == MESH_OK)
        return block((uintptr_t)number);
    if (mesh_match(message, ":hold") == MESH_OK)
        return hold(own, "Tenant");
    if (mesh_match(message, ":hold_durable") == MESH_OK)
        return hold(own, "Ledger");
    if (mesh_match(message, ":call") == MESH_OK)
        return ask(at(own, "Tenant", 4001), ":ok");
    if (mesh_match(message, ":call_durable") == MESH_OK)
        return ask(at(own, "Ledger", 4001), ":ok");
    if (mesh_match(message, ":breed") == MESH_OK)
        return mesh_spawn(lab.node, breed, NULL, NULL);
    if (mesh_match(message, ":spawn") == MESH_OK)
        return mesh_spawn(lab.node, do_nothing, NULL, NULL);
    if (mesh_match(message, "{:timer, ~i}", &number) == MESH_OK)
        return set_timer(self, (size_t)number);
    if (mesh_match(message, "{:timers, ~i}", &number) == MESH_OK)
        while (lab.timers < 100 * TIMERS && set_timer(self, (size_t)number) == MESH_OK)
            ;
    lab.heard += mesh_match(message, "{:data, _}") == MESH_OK;
    return MESH_OK;
}

static int tenant_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    if (mesh_match(message, ":ignore") != MESH_OK)
        (void)mesh_replyf(from, "~i", tenant_run(self, message));
    return MESH_OK;
}

static int tenant_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    (void)tenant_run(self, message);
    return MESH_OK;
}

static int ledger_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    (void)state;
    return mesh_build(out, "0");
}

static int ledger_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    (void)state;
    (void)saved;
    return MESH_OK;
}

static mesh_node *start(const char *name, bool joins)
{
    mesh_module module = {.size = sizeof module,
                          .name = "Tenant",
                          .max_mailbox = MAILBOX,
                          .handle_call = tenant_call,
                          .handle_cast = tenant_cast,
                          .handle_info = tenant_cast};
    mesh_node *node = new_node((mesh_node_options){.name = name,
                                                   .log_level = MESH_LOG_ERROR,
                                                   .store = lab.store,
                                                   .max_threads = lab.max_threads,
                                                   .max_suspended = SUSPENDED});
    if (joins)
        mesh_test_join(node);
    OK(mesh_register_module(node, &module));
    module.name = "Ledger";
    module.durable = true;
    module.snapshot = ledger_snapshot;
    module.restore = ledger_restore;
    OK(mesh_register_module(node, &module));
    node->runtime.backlog.max_bytes = BOUND_BYTES;
    node->runtime.backlog.max_timers = TIMERS;
    return node;
}

static void begin_with(uint64_t seed, bool is_shared, bool joins, uint32_t max_threads)
{
    mesh_test_begin(seed);
    fibers_model_threads();
    lab = (struct lab){.store = mesh_test_store(), .max_threads = max_threads};
    lab.node = start("a@test", joins);
    serve_shards(lab.node, "noisy", 4);
    if (is_shared)
        serve_shards(lab.node, "quiet", 4);
    mesh_test_settle();
}

static void begin(uint64_t seed, bool is_shared)
{
    begin_with(seed, is_shared, false, THREADS);
}

/* Lets all work end, and checks that no capability is still charged for any resource. */
static int end(void **state)
{
    (void)state;
    mesh_test_advance(UINT64_C(20) * HOLD_MS);
    for (const struct capability *cap = lab.node->runtime.capabilities; cap != NULL; cap = cap->next)
        assert_int_equal(cap->usage->waits | cap->usage->tasks | cap->usage->queued_bytes | cap->usage->timers, 0);
    assert_int_equal(lab.node->runtime.backlog.counted_bytes, 0);
    assert_in_range(lab.blocking_peak, 0, lab.max_threads);
    mesh_test_end();
    return 0;
}

FIXTURE(NULL, end)

/* Asserts that the quiet capability gets what it asks for, without any wait. */
static void expect_served(const char *message)
{
    const uint64_t began_ms = mesh_test_now_ms();
    OK(ask(at("quiet", "Tenant", 0), message));
    assert_int_equal(mesh_test_now_ms(), began_ms);
}

/* ---- Helper threads ---- */

TEST(blocking_work_leaves_threads_to_others)
{
    begin(0, true);
    tell("noisy", 2 * THREADS, "{:block, 1000}");
    assert_int_equal(lab.blocking, THREADS * 8 / 9);
    assert_int_equal(times_reached(lab.node, "max_threads"), 2 * THREADS - lab.blocking);
    expect_served("{:block, 0}");
    mesh_test_advance(1500);
    assert_int_equal(lab.blocking, THREADS * 8 / 9);
    expect_served("{:block, 0}");
}

TEST(capabilities_that_wait_for_threads_get_equal_parts)
{
    begin(0, true);
    tell("noisy", 8 * THREADS, "{:block, 100}");
    const uint64_t began_ms = mesh_test_now_ms();
    tell("quiet", THREADS / 2 - 1, "{:block, 1000}");
    OK(ask(at("quiet", "Tenant", THREADS / 2 - 2), ":ok"));
    assert_in_range(mesh_test_now_ms() - began_ms, 1000, 1100);
}

TEST(capabilities_that_block_one_after_another_leave_threads_to_others)
{
    enum { MANY_THREADS = 128 };
    static const char *const noisy[] = {"a", "b", "c", "d", "e"};
    begin_with(0, true, false, MANY_THREADS);
    for (size_t i = 0; i < sizeof noisy / sizeof *noisy; i++) {
        serve_shards(lab.node, noisy[i], 4);
        tell(noisy[i], i == 0 ? MANY_THREADS : MANY_THREADS / 8, "{:block, 1000}");
        expect_served("{:block, 0}");
    }
    assert_in_range(lab.blocking, MANY_THREADS * 15 / 16, MANY_THREADS - 1);
}

TEST(a_share_of_threads_follows_registrations)
{
    begin(0, false);
    tell("noisy", 4 * THREADS, "{:block, 100}");
    assert_int_equal(lab.blocking, THREADS);
    serve_shards(lab.node, "quiet", 4);
    const uint64_t began_ms = mesh_test_now_ms();
    OK(ask(at("quiet", "Tenant", 0), "{:block, 0}"));
    assert_in_range(mesh_test_now_ms() - began_ms, 0, 100);

    mesh_test_advance(1000);
    OK(mesh_unregister_capabilities(lab.node, (const char *[]){"quiet"}, 1));
    tell("noisy", 2 * THREADS, "{:block, 100}");
    assert_int_equal(lab.blocking, THREADS);
}

/* ---- Suspended calls ---- */

TEST(waiting_handlers_leave_stacks_to_others)
{
    begin(0, true);
    tell("noisy", 2 * SUSPENDED, ":hold");
    assert_in_range(lab.waiting, SUSPENDED * 7 / 8, SUSPENDED);
    assert_int_equal(times_reached(lab.node, "max_suspended"), 2 * SUSPENDED - lab.waiting);
    expect_served(":call");
}

TEST(waiters_for_threads_leave_stacks_to_others)
{
    begin(0, true);
    tell("noisy", 2 * SUSPENDED, "{:block, 100}");
    assert_true(times_reached(lab.node, "max_suspended") > 0);
    expect_served(":call");
    expect_served("{:block, 0}");
}

TEST(stacks_that_others_have_used_do_not_add_to_a_share)
{
    begin(0, true);
    simulation_here()->bounds_pools = false; /* Bounded pools would empty the worker's cache of stacks. */
    tell("noisy", 2 * SUSPENDED, ":hold");
    const int share = lab.waiting;
    for (int i = 0; i < SUSPENDED / 4; i++) {
        expect_served(":call");
        OK(cast(at("noisy", "Tenant", 2 * SUSPENDED + i), ":hold"));
        mesh_test_settle();
    }
    assert_int_equal(lab.waiting, share);
}

TEST(calls_to_durable_processes_leave_room_to_others)
{
    begin(0, true);
    OK(ask(at("noisy", "Ledger", 4000), ":ok"));
    tell("noisy", SUSPENDED, ":hold_durable");
    assert_in_range(lab.waiting, SUSPENDED / 2 * 7 / 8, SUSPENDED / 2 - 1);
    expect_served(":call_durable");
}

TEST(waits_for_a_stalled_store_count_in_the_share_of_stacks)
{
    static struct usage users[2 * THREADS];
    struct load_slot slots[2 * THREADS];
    int taken = 0;
    begin(0, true);
    OK(ask(at("noisy", "Ledger", 4000), ":ok"));
    tell("noisy", 2 * SUSPENDED, ":hold");
    for (;; taken++) { /* Take all load slots, as loads that never end would. */
        slots[taken] = (struct load_slot){&lab.node->runtime, lab.node->runtime.durable->store, .user = &users[taken]};
        if (!load_slots_try(&slots[taken]))
            break;
    }
    for (int i = 0; i < SUSPENDED; i++)
        OK(cast(at("noisy", "Ledger", i), "{:data, 0}"));
    mesh_test_settle();
    const int heard = lab.heard, rc = ask(at("quiet", "Tenant", 0), ":call");
    while (taken > 0)
        load_slots_release(&slots[--taken]);
    mesh_test_advance(100);
    assert_int_equal(heard, 0);
    OK(rc);
    assert_int_equal(lab.heard, SUSPENDED);
}

TEST(descendants_of_tasks_leave_tasks_to_others)
{
    begin(0, true);
    tell("noisy", 1, ":breed");
    assert_int_equal(lab.tasks, SUSPENDED * 8 / 9);
    assert_true(times_reached(lab.node, "max_suspended") > 0);
    expect_served(":spawn");
}

TEST(tasks_of_plain_threads_leave_tasks_to_capabilities)
{
    begin(0, true);
    OK(mesh_spawn(lab.node, breed, NULL, NULL));
    mesh_test_settle();
    assert_int_equal(lab.tasks, SUSPENDED * 8 / 9);
    expect_served(":spawn");
}

/* ---- Queued bytes and timers ---- */

/* Casts to the first processes of a capability in turn, until one refuses. Returns how many casts were accepted. */
static int flood(mesh_node *from, const char *capability, int processes, size_t bytes, int max)
{
    static const uint8_t zeros[8192];
    int sent = 0;
    for (; sent < max; sent++) {
        const mesh_request to = at(capability, "Tenant", sent % processes);
        if (mesh_castf(from, &to, "{:data, ~b}", ((mesh_bytes){zeros, bytes})) != MESH_OK)
            break;
    }
    return sent;
}

/* With these sizes, the casts are kept in packs or as separate messages, and have small or large payloads. */
static const size_t flood_bytes[] = {40, 100, 500, 4000};

TEST(full_mailboxes_leave_bytes_to_others)
{
    begin(0, true);
    for (size_t i = 0; i < sizeof flood_bytes / sizeof *flood_bytes; i++) {
        lab.heard = 0;
        tell("noisy", 20, ":hold");
        const int sent = flood(lab.node, "noisy", 20, flood_bytes[i], 20 * MAILBOX);
        assert_int_equal(times_reached(lab.node, "queued_bytes"), i + 1);
        assert_true(backlog_is_nearly_full(&lab.node->runtime, NULL));
        assert_int_equal(flood(lab.node, "quiet", 1, 100, 4 * BACKLOG_SHORT), 4 * BACKLOG_SHORT);
        mesh_test_advance(HOLD_MS);
        assert_int_equal(lab.heard, sent + 4 * BACKLOG_SHORT);
    }
}

/* Exceeds the bound on queued bytes by over a quarter, with mailboxes that are each too short to refuse a cast. Returns
 * the number of casts. */
static int fill_short_mailboxes(void)
{
    enum { PROCESSES = SUSPENDED - 10, CASTS = PROCESSES * BACKLOG_SHORT };
    tell("noisy", PROCESSES, ":hold");
    assert_int_equal(flood(lab.node, "noisy", PROCESSES, 100, CASTS), CASTS);
    assert_false(backlog_may_accept(&lab.node->runtime, NULL));
    return CASTS;
}

TEST(many_short_mailboxes_leave_bytes_to_others)
{
    begin(0, true);
    (void)fill_short_mailboxes();
    assert_in_range(flood(lab.node, "quiet", 1, 100, MAILBOX), 4 * BACKLOG_SHORT, MAILBOX / 4);
    assert_int_equal(times_reached(lab.node, "queued_bytes"), 1);
    mesh_test_settle();
    expect_served("{:timer, 4000}");
}

TEST(timers_leave_room_to_others)
{
    begin(0, true);
    tell("noisy", 1, "{:timers, 1}");
    assert_in_range(lab.timers, TIMERS * 7 / 8, TIMERS - 1);
    assert_int_equal(times_reached(lab.node, "timers"), 1);
    for (int i = 0; i < TIMERS / 20; i++)
        expect_served("{:timer, 1}");
}

TEST(payloads_of_timers_leave_bytes_to_others)
{
    begin(0, true);
    tell("noisy", 1, "{:timers, 4000}");
    assert_int_equal(times_reached(lab.node, "queued_bytes"), 1);
    expect_served("{:timer, 4000}");
    assert_int_equal(flood(lab.node, "quiet", 1, 100, 4 * BACKLOG_SHORT), 4 * BACKLOG_SHORT);
}

/* ---- The cluster ---- */

static void count_end(void *ended, int error, const mesh_result *result)
{
    (void)result;
    *(int *)ended += error == MESH_EBUSY;
}

/* Makes calls that get no answer, and returns how many of them were not refused. */
static int pile_up(mesh_node *from, const char *module)
{
    static int refused;
    refused = 0;
    for (int i = 0; i < 2 * REQUESTS; i++) {
        mesh_request to = at("noisy", module, 0);
        to.payload = mesh_constant(":ignore");
        refused += mesh_call_async(from, &to, count_end, &refused) == MESH_EBUSY;
    }
    mesh_test_settle();
    return 2 * REQUESTS - refused;
}

/* Returns a node without capabilities, which is linked to lab.node. */
static mesh_node *begin_cluster(bool is_shared)
{
    begin_with(0, is_shared, true, THREADS);
    mesh_node *client = start("b@test", true);
    mesh_test_advance(10000);
    return client;
}

static void expect_served_from(mesh_node *from, const char *module)
{
    assert_string_equal(mesh_test_call(from, "quiet", module, "0", ":ok"), "0");
}

TEST(calls_to_one_capability_of_a_peer_leave_room_to_its_others)
{
    mesh_node *client = begin_cluster(true);
    client->membership->max_requests = REQUESTS;
    assert_in_range(pile_up(client, "Tenant"), REQUESTS * 7 / 8, REQUESTS - 1);
    assert_true(times_reached(client, "peer_calls") > 0);
    expect_served_from(client, "Tenant");
    mesh_test_advance(UINT64_C(2) * HOLD_MS);
    assert_in_range(pile_up(client, "Tenant"), REQUESTS * 7 / 8, REQUESTS - 1);
}

TEST(incoming_calls_to_durable_processes_leave_room_to_others)
{
    mesh_node *client = begin_cluster(true);
    lab.node->membership->max_requests = REQUESTS;
    assert_int_equal(pile_up(client, "Ledger"), REQUESTS / 2 * 8 / 9);
    assert_true(times_reached(lab.node, "incoming_calls") > 0);
    expect_served_from(client, "Ledger");
}

TEST(full_mailboxes_do_not_slow_down_remote_casts_to_others)
{
    mesh_node *client = begin_cluster(true);
    /* Cached messages count too, so the bound must be far larger than they are. */
    lab.node->runtime.backlog.max_bytes = UINT64_C(16) * BOUND_BYTES;
    tell("noisy", 20, ":hold");
    tell("quiet", 1, ":hold");
    (void)flood(lab.node, "noisy", 20, 4000, 20 * MAILBOX);
    assert_int_equal(times_reached(lab.node, "queued_bytes"), 1);
    for (int i = 0; i < MAILBOX / 2; i++) {
        assert_int_equal(flood(client, "quiet", 1, 1, 1), 1);
        mesh_test_advance(1);
    }
}

TEST(many_short_mailboxes_lose_no_remote_casts_to_others)
{
    mesh_node *client = begin_cluster(true);
    tell("quiet", 1, ":hold");
    const int noise = fill_short_mailboxes();
    assert_int_equal(flood(client, "quiet", 1, 100, 4 * BACKLOG_SHORT), 4 * BACKLOG_SHORT);
    mesh_test_advance(UINT64_C(2) * HOLD_MS);
    assert_int_equal(lab.heard, noise + 4 * BACKLOG_SHORT);
}

/* Returns a node whose requests to "noisy" must wait, because the holder of that capability's shards has not answered
 * its claim yet. */
static mesh_node *begin_waiting(bool is_shared)
{
    mesh_node *other = begin_cluster(false);
    other->membership->max_requests = REQUESTS;
    if (is_shared)
        serve_shards(other, "quiet", 4);
    mesh_test_advance(10000);
    mesh_test_delay(other, lab.node, HOLD_MS / 4);
    OK(mesh_unregister_capabilities(lab.node, (const char *[]){"noisy"}, 1));
    serve_shards(other, "noisy", 4);
    mesh_test_settle();
    return other;
}

TEST(requests_that_wait_for_a_shard_leave_room_to_others)
{
    mesh_node *other = begin_waiting(true);
    assert_int_equal(pile_up(other, "Tenant"), REQUESTS * 8 / 9);
    assert_true(times_reached(other, "waiting_requests") > 0);
    expect_served_from(other, "Tenant");
}

TEST(the_only_capability_of_a_cluster_gets_all_requests)
{
    assert_int_equal(pile_up(begin_waiting(false), "Tenant"), REQUESTS);
    end(NULL);
    mesh_node *client = begin_cluster(false);
    client->membership->max_requests = lab.node->membership->max_requests = REQUESTS;
    assert_int_equal(pile_up(client, "Ledger"), REQUESTS / 2);
    assert_int_equal(pile_up(client, "Tenant"), REQUESTS / 2);
}

/* ---- One capability, and all resources together ---- */

TEST(one_capability_gets_everything_even_beside_supervised_processes)
{
    begin(0, false);
    OK(supervisor_ensure_capability(&lab.node->runtime));
    tell("noisy", 1, ":breed");
    assert_int_equal(lab.tasks, SUSPENDED);
    assert_int_equal(lab.blocking, THREADS);
    mesh_test_advance(HOLD_MS);
    tell("noisy", 1, "{:timers, 1}");
    assert_int_equal(lab.timers, TIMERS + TIMERS_PER_PROCESS);
    tell("noisy", 2 * SUSPENDED, ":hold");
    assert_true(lab.waiting >= SUSPENDED + THREADS);
    (void)flood(lab.node, "noisy", 20, 100, 20 * MAILBOX);
    assert_true(backlog_is_exhausted(&lab.node->runtime, NULL));
}

TEST(a_capability_that_moves_under_load_leaves_no_counts)
{
    for (size_t i = 0; i < sizeof flood_bytes / sizeof *flood_bytes; i++) {
        if (i > 0)
            end(NULL);
        mesh_node *other = begin_cluster(true);
        tell("noisy", 2 * THREADS, "{:block, 100}");
        tell("noisy", 1, ":breed");
        tell("noisy", 20, ":hold");
        mesh_test_advance(500);
        const int sent = flood(lab.node, "noisy", 20, flood_bytes[i], 10 * MAILBOX);
        assert_true(lab.node->runtime.backlog.counted_bytes > 0);
        OK(ask(at("noisy", "Tenant", 30), "{:timers, 1}"));
        serve_shards(other, "noisy", 4);
        OK(mesh_unregister_capabilities(lab.node, (const char *[]){"noisy"}, 1));
        mesh_test_advance(UINT64_C(4) * HOLD_MS);
        assert_int_equal(lab.heard, sent);
        serve_shards(lab.node, "noisy", 4);
    }
}

TEST(a_quiet_capability_is_served_under_any_mix_of_noise)
{
    static const char *const noise[] = {":hold", ":hold_durable", "{:block, 50}", ":breed", "{:timers, 1}"};
    static const char *const needs[] = {":call", ":call_durable", "{:block, 0}", ":spawn", "{:timer, 1}"};
    for (uint64_t seed = 1; seed <= random_seeds(5); seed++) {
        uint64_t random = seed;
        if (seed > 1)
            end(NULL);
        begin(seed, true);
        for (int step = 0; step < 12; step++) {
            const uint64_t kind = random_below(&random, 6);
            const int count = 1 + (int)random_below(&random, kind == 3 || kind == 4 ? 2 : 2 * SUSPENDED);
            for (int i = 0; kind < 5 && i < count; i++)
                (void)cast(at("noisy", "Tenant", (step * SUSPENDED + i) % 1000 + 20), noise[kind]);
            if (kind == 5)
                (void)flood(lab.node, "noisy", 20, flood_bytes[random_below(&random, 4)], 5000);
            assert_int_equal(flood(lab.node, "quiet", 1, 1, 40), 40);
            mesh_test_advance(random_below(&random, 100));
            expect_served(needs[random_below(&random, 5)]);
        }
    }
}
