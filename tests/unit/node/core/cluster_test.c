/* Tests of routing, shard moves and failures in a cluster of real nodes, connected by an in-memory transport. */
#include "support/net/memnet.h"

#include <stdio.h>

#include "actor/runtime/routing/route.h"
#include "base/placement/phash2.h"
#include "node/assembly/node.h"
#include "node/core/calls/relay.h"
#include "node/core/events.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/membership_view.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/net/runner.h"
#include "support/stop.h"

enum { SHARDS = 64, IDS = 40 };

static void stop(mesh_node *node)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

/* Calls an agent by name in the capability "test". */
static int call(mesh_node *node, const char *id, act_fn fn, const void *arg, mesh_result *result, uint32_t timeout_ms)
{
    mesh_buf message;
    act_message(&message, fn, arg);
    mesh_request r = act_request(id, &message);
    r.timeout_ms = timeout_ms;
    int rc = mesh_call(node, &r, result);
    mesh_buf_fini(&message);
    return rc;
}

static int64_t add(mesh_node *node, const char *id)
{
    mesh_result result;
    int64_t n = -1;
    assert_int_equal(call(node, id, act_add, NULL, &result, PATIENCE_MS), MESH_OK);
    assert_int_equal(mesh_match(result.value, "~i", &n), MESH_OK);
    mesh_result_release(&result);
    return n;
}

TEST(test_single_node_serves)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS);
    memnet_await_held(a, SHARDS);
    assert_int_equal(add(a, "x"), 1);
    assert_int_equal(add(a, "x"), 2);
    stop(a);
    memnet_destroy(net);
}

TEST(test_calls_reach_the_holder)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    mesh_result result;
    mesh_pid self;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    assert_int_equal(add(a, "x"), 2);
    assert_int_equal(call(b, "x", act_self, &self, &result, PATIENCE_MS), MESH_OK);
    assert_string_equal(self.node, "n0@test");
    assert_true(mesh_pid_equal(&self, &result.pid));
    mesh_result_release(&result);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

/* ---- Errors ---- */

TEST(test_errors_come_back)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    mesh_result result;
    static struct parked parked = PARKED_INIT;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);

    assert_int_equal(call(b, "x", act_crash, NULL, &result, PATIENCE_MS), MESH_ECRASHED);
    assert_true(result.value.len > 0);
    assert_int_equal(result.pid.number, 0);
    mesh_result_release(&result);

    mesh_request r = {.module = "Nobody", .id = mesh_str("x"), .capability = "test", .timeout_ms = PATIENCE_MS};
    assert_int_equal(mesh_call(b, &r, &result), MESH_ENOMODULE);
    mesh_result_release(&result);
    r = (mesh_request){.module = "Agent", .id = mesh_str("x"), .capability = "nowhere", .timeout_ms = PATIENCE_MS};
    assert_int_equal(mesh_call(b, &r, &result), MESH_ENOCAPABILITY);
    int rc = mesh_cast(b, &r); /* A cast fails only if the error is known at once. */
    assert_true(rc == MESH_ENOCAPABILITY || rc == MESH_OK);

    /* The caller times out while the process still holds the call. */
    act_abandon(b, "x", &parked);
    (void)mesh_from_drop(parked.from[0]); /* The call may have expired at the callee too. */
    assert_int_equal(add(b, "x"), 1);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

TEST(test_a_full_queue_is_busy)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    mesh_result result;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    memnet_limit(net, 0);
    assert_int_equal(call(b, "x", act_add, NULL, &result, PATIENCE_MS), MESH_EBUSY);
    memnet_limit(net, SIZE_MAX);
    assert_int_equal(add(b, "x"), 2);
    assert_int_equal(memnet_read_stats(b).requests, 0);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

static int cast_add(mesh_node *node, const char *id)
{
    mesh_buf message;
    act_message(&message, act_add, NULL);
    const mesh_request r = act_request(id, &message);
    const int rc = mesh_cast(node, &r);
    mesh_buf_fini(&message);
    return rc;
}

/* A cast that exceeds a limit is refused at once, and never dropped after MESH_OK. */
TEST(test_accepted_casts_are_sent)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    const uint32_t usual = b->membership->max_requests;
    hold_runner(b, true);
    for (int i = 0; i < 3; i++)
        assert_int_equal(cast_add(b, "x"), MESH_OK);
    memnet_limit(net, 0);
    assert_int_equal(cast_add(b, "x"), MESH_EBUSY);
    assert_int_equal(times_reached(b, "send_queue"), 1);
    b->membership->max_requests = 3;
    assert_int_equal(cast_add(b, "x"), MESH_EBUSY);
    assert_int_equal(times_reached(b, "waiting_requests"), 1);
    b->membership->max_requests = usual;
    hold_runner(b, false);
    hold_runner(b, true); /* By now the runner has sent the casts. */
    hold_runner(b, false);
    memnet_limit(net, SIZE_MAX);
    assert_int_equal(add(b, "x"), 5);
    assert_int_equal(memnet_read_stats(b).dropped, 0);
    record_recovery("waiting_requests");
    stop(b);
    stop(a);
    memnet_destroy(net);
}

/* Adds to the event bytes of each of the node's links, and returns their sum. */
static uint64_t add_event_bytes(mesh_node *node, int64_t more)
{
    struct membership *m = node->membership;
    uint64_t sum = 0;
    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < CLUSTER_MEMBERS_MAX; i++)
        if (m->links[i] != NULL)
            sum += m->links[i]->event_bytes += (uint64_t)more;
    pthread_mutex_unlock(&m->lock);
    return sum;
}

TEST(test_queued_events_are_limited)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    const int64_t max = EVENT_BYTES_MAX + (int64_t)a->runtime.options.max_message;
    mesh_buf message;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(a, 1);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:mesh, 1, :sometime, %{}}"), MESH_OK);
    hold_runner(a, true);
    assert_int_equal(memnet_inject(net, b, a, mesh_buf_bytes(&message)), MESH_OK);
    memnet_hold(net, true);
    struct node_link *link = a->membership->links[1];
    assert_true(add_event_bytes(a, max - 1) > (uint64_t)max);
    assert_int_equal(node_link_message(link, NULL, mesh_buf_bytes(&message)), MESH_ELIMIT);
    assert_true(times_reached(a, "peer_events") > 0);
    add_event_bytes(a, 1 - max);
    hold_runner(a, false);
    hold_runner(a, true);
    assert_int_equal(add_event_bytes(a, 0), 0);
    hold_runner(a, false);
    memnet_hold(net, false);
    assert_int_equal(memnet_inject(net, b, a, mesh_buf_bytes(&message)), MESH_OK);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    record_recovery("peer_events");
    mesh_buf_fini(&message);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

/* Makes a call whose reply is deferred, and returns its error. */
static void *call_parked(void *arg)
{
    mesh_result result;
    struct scene *s = arg;
    int rc = call(s->node, "x", act_park, s->arg, &result, PATIENCE_MS);
    mesh_result_release(&result);
    return (void *)(intptr_t)rc;
}

static bool has_links(const struct membership_stats *stats, uint64_t n)
{
    return stats->links == n;
}

TEST(test_requests_are_limited)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    static struct parked parked = PARKED_INIT;
    struct scene scene = {.node = b, .arg = &parked};
    pthread_t caller;
    void *rc;
    mesh_result result;
    b->membership->max_requests = 1;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(pthread_create(&caller, NULL, call_parked, &scene), 0);
    gate_await(&parked.gate, 1);
    assert_int_equal(call(b, "y", act_add, NULL, &result, PATIENCE_MS), MESH_EBUSY);
    assert_int_equal(times_reached(b, "peer_calls"), 1);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    pthread_join(caller, &rc);
    assert_int_equal((intptr_t)rc, MESH_OK);
    assert_int_equal(add(b, "y"), 1);
    record_recovery("peer_calls");
    stop(b);
    stop(a);
    memnet_destroy(net);
}

static bool has_no_requests(const struct membership_stats *stats, uint64_t n)
{
    (void)n;
    return stats->requests == 0;
}

/* A call that has timed out is removed, whether or not it is answered. */
TEST(test_expired_calls_are_removed)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    static struct parked parked = PARKED_INIT;
    mesh_result result;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    act_abandon(b, "x", &parked);
    assert_int_equal(call(b, "x", act_park, &parked, &result, 5), MESH_ETIMEOUT);
    memnet_await(b, has_no_requests, 0);
    assert_int_equal(add(b, "x"), 2);
    assert_int_equal(memnet_read_stats(b).requests, 0);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

TEST(test_link_loss_fails_calls)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    static struct parked parked = PARKED_INIT;
    struct scene scene = {.node = b, .arg = &parked};
    pthread_t caller;
    void *rc;
    mesh_result result;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(pthread_create(&caller, NULL, call_parked, &scene), 0);
    gate_await(&parked.gate, 1);
    memnet_cut(net, a, b);
    pthread_join(caller, &rc);
    assert_int_equal((intptr_t)rc, MESH_ELOST);
    assert_int_equal(memnet_read_stats(b).lost, 1);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);

    memnet_await(b, has_links, 0);
    mesh_request r = {.module = "Agent", .id = mesh_str("x"), .capability = "test", .timeout_ms = PATIENCE_MS};
    assert_int_equal(mesh_call(b, &r, &result), MESH_ENOCAPABILITY);
    memnet_link(net, a, b);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

static void name_id(char id[16], int i)
{
    snprintf(id, 16, "id%d", i);
}

static bool splits(const struct membership_stats *s, uint64_t n)
{
    return s->cluster.linked == n && s->cluster.claiming == 0 && s->cluster.releasing == 0 && s->cluster.held > 0 &&
           s->cluster.held < SHARDS && s->cluster.handoffs_queued == 0;
}

/* Waits until both nodes know each other and hold their shares of the ring. */
static void await_split(mesh_node *nodes[2])
{
    memnet_await(nodes[0], splits, 1);
    memnet_await(nodes[1], splits, 1);
    assert_int_equal(memnet_read_stats(nodes[0]).cluster.held + memnet_read_stats(nodes[1]).cluster.held, SHARDS);
}

TEST(test_a_caller_becomes_a_holder)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), memnet_node(net, 1, NULL, 0)};
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_held(nodes[0], SHARDS);
    memnet_await_linked(nodes[1], 1);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[1], id), 1);
    }
    serve_shards(nodes[1], "test", SHARDS);
    await_split(nodes);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[1], id), 2);
    }
    mesh_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_stats_read(nodes[1], "test", "Agent", &stats), MESH_OK);
    assert_true(stats.processes > 0 && stats.restores == stats.processes);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* ---- Two nodes with the capability ---- */

static void two(struct memnet *net, mesh_node *nodes[2])
{
    nodes[0] = memnet_node(net, 0, "test", SHARDS);
    nodes[1] = memnet_node(net, 1, NULL, 0);
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_linked(nodes[1], 1); /* Otherwise the second node would claim all shards. */
    serve_shards(nodes[1], "test", SHARDS);
}

TEST(test_ids_are_spread)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2];
    mesh_result result;
    two(net, nodes);
    await_split(nodes);
    int at[2] = {0, 0};
    for (int i = 0; i < IDS; i++) {
        char id[16], owner[MESH_NAME_SIZE];
        uint32_t shard;
        mesh_pid self;
        name_id(id, i);
        assert_int_equal(mesh_shard_for_capability(nodes[0], "test", mesh_str(id), &shard), MESH_OK);
        assert_int_equal(mesh_owner_node(nodes[0], shard, "test", owner, sizeof owner), MESH_OK);
        assert_int_equal(call(nodes[i % 2], id, act_self, &self, &result, PATIENCE_MS), MESH_OK);
        mesh_result_release(&result);
        assert_string_equal(self.node, owner);
        at[strcmp(owner, "n1@test") == 0]++;
        assert_int_equal(add(nodes[0], id), 1);
        assert_int_equal(add(nodes[1], id), 2);
    }
    assert_true(at[0] > 0 && at[1] > 0);
    mesh_names *names;
    assert_int_equal(mesh_nodes_for(nodes[1], "test", &names), MESH_OK);
    assert_int_equal(names->count, 2);
    mesh_names_free(names);
    assert_int_equal(mesh_all_capabilities(nodes[1], &names), MESH_OK);
    assert_int_equal(names->count, 1);
    assert_string_equal(names->name[0], "test");
    mesh_names_free(names);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* A large message delays only later messages to the same process (net/distribution/outbox.h). */
TEST(test_order_is_per_process)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), memnet_node(net, 1, NULL, 0)};
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_held(nodes[0], SHARDS);
    memnet_await_linked(nodes[1], 1);
    assert_int_equal(add(nodes[1], "x"), 1);
    const uint64_t order = memnet_order(net);
    assert_int_equal(add(nodes[1], "y"), 1);
    assert_true(memnet_order(net) != order);
    assert_int_equal(add(nodes[1], "x"), 2);
    assert_true(memnet_order(net) == order);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* ---- Moving ---- */

/* Threads that call counters until stopped. Each id belongs to one thread, so its replies increase by one. */
struct load {
    mesh_node *node;
    int first, step;
    _Atomic bool ends;
    _Atomic int calls;
    int expected[IDS];
    int failed, wrong, last_error;
};

static void *run_load(void *arg)
{
    struct load *l = arg;
    while (!atomic_load(&l->ends))
        for (int i = l->first; i < IDS; i += l->step) {
            char id[16];
            mesh_result result;
            int64_t n = -1;
            name_id(id, i);
            int rc = call(l->node, id, act_add, NULL, &result, PATIENCE_MS);
            if (rc != MESH_OK) {
                l->failed++;
                l->last_error = rc;
            } else if (mesh_match(result.value, "~i", &n) != MESH_OK || n != ++l->expected[i]) {
                l->wrong++;
            }
            mesh_result_release(&result);
            atomic_fetch_add(&l->calls, 1);
        }
    return NULL;
}

enum { CALLERS = 2 };

static void begin_load(struct load loads[CALLERS], pthread_t threads[CALLERS], mesh_node *nodes[CALLERS])
{
    for (int i = 0; i < CALLERS; i++) {
        loads[i] = (struct load){.node = nodes[i], .first = i, .step = CALLERS};
        assert_int_equal(pthread_create(&threads[i], NULL, run_load, &loads[i]), 0);
    }
}

static void await_calls(struct load *l, int more)
{
    int until = atomic_load(&l->calls) + more;
    uint64_t late = now_ms() + PATIENCE_MS;
    while (atomic_load(&l->calls) < until)
        assert_true(now_ms() < late && sched_yield() == 0);
}

static void end_load(struct load loads[CALLERS], pthread_t threads[CALLERS])
{
    for (int i = 0; i < CALLERS; i++) {
        await_calls(&loads[i], IDS);
        atomic_store(&loads[i].ends, true);
        pthread_join(threads[i], NULL);
        assert_int_equal(loads[i].last_error, MESH_OK);
        assert_int_equal(loads[i].failed, 0);
        assert_int_equal(loads[i].wrong, 0);
    }
}

static void check_counts(mesh_node *node, struct load loads[CALLERS])
{
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(node, id), loads[i % CALLERS].expected[i] + 1);
    }
}

TEST(test_a_join_under_load)
{
    struct memnet *net = memnet_create();
    struct load loads[CALLERS];
    pthread_t threads[CALLERS];
    mesh_node *client = memnet_node(net, 2, NULL, 0);
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), NULL};
    memnet_link(net, nodes[0], client);
    memnet_await_held(nodes[0], SHARDS);
    memnet_await_linked(client, 1);
    begin_load(loads, threads, (mesh_node *[]){nodes[0], client});
    await_calls(&loads[1], 100);
    nodes[1] = memnet_node(net, 1, NULL, 0);
    memnet_link(net, nodes[1], client);
    memnet_link(net, nodes[1], nodes[0]);
    memnet_await_linked(nodes[1], 2);
    serve_shards(nodes[1], "test", SHARDS);
    memnet_await(nodes[0], splits, 2);
    memnet_await(nodes[1], splits, 2);
    await_calls(&loads[0], 100);
    end_load(loads, threads);
    check_counts(client, loads);
    assert_int_equal(memnet_read_stats(nodes[0]).conflicts + memnet_read_stats(nodes[1]).conflicts, 0);
    assert_int_equal(memnet_read_stats(nodes[0]).dropped + memnet_read_stats(nodes[1]).dropped, 0);
    stop(client);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

TEST(test_a_drain_under_load)
{
    struct memnet *net = memnet_create();
    struct load loads[CALLERS];
    pthread_t threads[CALLERS];
    mesh_node *client = memnet_node(net, 2, NULL, 0), *nodes[2];
    two(net, nodes);
    memnet_link(net, nodes[0], client);
    memnet_link(net, nodes[1], client);
    memnet_await(nodes[0], splits, 2);
    memnet_await(nodes[1], splits, 2);
    memnet_await_linked(client, 2);
    begin_load(loads, threads, (mesh_node *[]){nodes[0], client});
    await_calls(&loads[0], 100);
    await_calls(&loads[1], 100);
    stop(nodes[1]);
    memnet_await_held(nodes[0], SHARDS);
    await_calls(&loads[0], 100);
    end_load(loads, threads);
    check_counts(client, loads);
    stop(client);
    stop(nodes[0]);
    memnet_destroy(net);
}

TEST(test_passivated_processes_move)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), NULL};
    memnet_await_held(nodes[0], SHARDS);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[0], id), 1);
    }
    agent_passivate(nodes[0], IDS);
    nodes[1] = memnet_node(net, 1, NULL, 0);
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_linked(nodes[1], 1);
    serve_shards(nodes[1], "test", SHARDS);
    await_split(nodes);
    assert_true(stats_of(nodes[1]).snapshots > 0);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[i % 2], id), 2);
    }
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* Blocks inside its handler, then adds. The process stays on its node until then; messages sent in the meantime reach
 * it there, or on the new node with its state. */
static int add_after_parking(struct scene *s)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_park, s->arg);
    mesh_request r = act_request("parking", &message);
    r.capability = "other";
    r.timeout_ms = MESH_NEVER;
    int rc = mesh_call(s->node, &r, &result);
    mesh_buf_fini(&message);
    return rc == MESH_OK ? act_add(&(struct scene){s->self, s->node, s->agent, s->from, s->term, NULL}) : rc;
}

struct outcome {
    struct gate gate;
    int error;
    int64_t n;
};

static void note_outcome(void *context, int error, const mesh_result *result)
{
    struct outcome *o = context;
    o->error = error;
    (void)mesh_match(result->value, "~i", &o->n);
    gate_add(&o->gate);
}

static void start_call(mesh_node *node, const char *id, act_fn fn, const void *arg, struct outcome *o)
{
    act_call_async(node, id, fn, arg, note_outcome, o);
}

static bool releases_nothing(const struct membership_stats *s, uint64_t linked)
{
    return s->cluster.linked == linked && s->cluster.claiming == 0 && s->cluster.releasing == 0;
}

TEST(test_busy_processes_move_later)
{
    enum { BUSY = 8 };
    struct memnet *net = memnet_create();
    struct parked *parked = calloc(1, sizeof *parked);
    struct outcome first[BUSY], second[BUSY];
    char ids[BUSY][16];
    *parked = (struct parked)PARKED_INIT;
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), NULL};
    serve_shards(nodes[0], "other", 1);
    memnet_await_held(nodes[0], SHARDS + 1);
    for (int i = 0; i < BUSY; i++) {
        name_id(ids[i], i);
        first[i] = second[i] = (struct outcome){.gate = GATE_INIT};
        start_call(nodes[0], ids[i], add_after_parking, parked, &first[i]);
    }
    gate_await(&parked->gate, BUSY);
    nodes[1] = memnet_node(net, 1, NULL, 0);
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_linked(nodes[1], 1);
    serve_shards(nodes[1], "test", SHARDS);
    memnet_await(nodes[1], splits, 1);
    memnet_await(nodes[0], releases_nothing, 1);
    for (int i = 0; i < BUSY; i++)
        start_call(nodes[1], ids[i], act_add, NULL, &second[i]);
    assert_int_equal(add(nodes[1], "another"), 1);
    for (int i = 0; i < BUSY; i++)
        assert_int_equal(reply_number(parked->from[i], 0), MESH_OK);
    for (int i = 0; i < BUSY; i++) {
        gate_await(&first[i].gate, 1);
        gate_await(&second[i].gate, 1);
        assert_int_equal(first[i].error, MESH_OK);
        assert_int_equal(first[i].n, 1);
        assert_int_equal(second[i].error, MESH_OK);
        assert_int_equal(second[i].n, 2);
        assert_int_equal(add(nodes[1], ids[i]), 3);
    }
    assert_int_equal(memnet_read_stats(nodes[0]).conflicts + memnet_read_stats(nodes[1]).conflicts, 0);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
    free(parked);
}

static bool awaits(const struct membership_stats *s, uint64_t n)
{
    return s->cluster.awaited == n;
}

/* The new holder loses its link to the node of the busy processes, and learns of them again when it reconnects. */
TEST(test_busy_processes_outlive_a_link)
{
    enum { BUSY = 8 };
    struct memnet *net = memnet_create();
    struct parked *parked = calloc(1, sizeof *parked);
    struct outcome first[BUSY], second[BUSY];
    char ids[BUSY][16];
    *parked = (struct parked)PARKED_INIT;
    mesh_node *nodes[3] = {memnet_node(net, 0, "test", SHARDS), memnet_node(net, 1, NULL, 0),
                           memnet_node(net, 2, NULL, 0)};
    serve_shards(nodes[0], "other", 1);
    memnet_await_held(nodes[0], SHARDS + 1);
    for (int i = 0; i < BUSY; i++) {
        name_id(ids[i], i);
        first[i] = second[i] = (struct outcome){.gate = GATE_INIT};
        start_call(nodes[0], ids[i], add_after_parking, parked, &first[i]);
    }
    gate_await(&parked->gate, BUSY);
    for (int i = 0; i < 3; i++) /* The third node remembers the holders. */
        memnet_link(net, nodes[i], nodes[(i + 1) % 3]);
    memnet_await_linked(nodes[1], 2);
    serve_shards(nodes[1], "test", SHARDS);
    memnet_await(nodes[1], splits, 2);
    memnet_await(nodes[0], releases_nothing, 2);
    const uint32_t awaited = memnet_read_stats(nodes[1]).cluster.awaited;
    assert_in_range(awaited, 1, BUSY);
    memnet_cut(net, nodes[0], nodes[1]);
    memnet_await(nodes[1], awaits, 0);
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await(nodes[1], awaits, awaited);
    /* Waits until the peer's messages have been processed. */
    assert_int_equal(membership_await(nodes[1]->membership, 2, PATIENCE_MS), MESH_OK);
    for (int i = 0; i < BUSY; i++)
        start_call(nodes[1], ids[i], act_add, NULL, &second[i]);
    for (int i = 0; i < BUSY; i++)
        assert_int_equal(reply_number(parked->from[i], 0), MESH_OK);
    for (int i = 0; i < BUSY; i++) {
        gate_await(&first[i].gate, 1);
        gate_await(&second[i].gate, 1);
        assert_int_equal(first[i].n, 1);
        assert_int_equal(second[i].n, 2);
    }
    for (int i = 2; i >= 0; i--)
        stop(nodes[i]);
    memnet_destroy(net);
    free(parked);
}

/* A process with a deferred reply moves only after replying, so a move fails no call. */
TEST(test_deferred_reply_delays_move)
{
    enum { DEBTORS = 8 };
    struct memnet *net = memnet_create();
    struct parked *parked = calloc(1, sizeof *parked);
    struct outcome outcomes[DEBTORS];
    *parked = (struct parked)PARKED_INIT;
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), NULL};
    memnet_await_held(nodes[0], SHARDS);
    for (int i = 0; i < DEBTORS; i++) {
        char id[16];
        name_id(id, i);
        outcomes[i] = (struct outcome){.gate = GATE_INIT};
        assert_int_equal(add(nodes[0], id), 1);
        start_call(nodes[0], id, act_park, parked, &outcomes[i]);
    }
    gate_await(&parked->gate, DEBTORS);
    nodes[1] = memnet_node(net, 1, NULL, 0);
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_linked(nodes[1], 1);
    serve_shards(nodes[1], "test", SHARDS);
    memnet_await(nodes[1], splits, 1);
    memnet_await(nodes[0], releases_nothing, 1);
    for (int i = 0; i < DEBTORS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[1], id), 2); /* The process has not moved yet. */
    }
    for (int i = 0; i < DEBTORS; i++)
        assert_int_equal(reply_number(parked->from[i], 0), MESH_OK);
    for (int i = 0; i < DEBTORS; i++) {
        char id[16], owner[MESH_NAME_SIZE];
        uint32_t shard;
        mesh_pid self;
        mesh_result result;
        name_id(id, i);
        gate_await(&outcomes[i].gate, 1);
        assert_int_equal(outcomes[i].error, MESH_OK);
        assert_int_equal(mesh_shard_for_capability(nodes[0], "test", mesh_str(id), &shard), MESH_OK);
        assert_int_equal(mesh_owner_node(nodes[0], shard, "test", owner, sizeof owner), MESH_OK);
        assert_int_equal(add(nodes[1], id), 3);
        assert_int_equal(call(nodes[0], id, act_self, &self, &result, PATIENCE_MS), MESH_OK);
        mesh_result_release(&result);
        assert_string_equal(self.node, owner); /* The process has now moved. */
    }
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
    free(parked);
}

static bool has_all(const struct membership_stats *s, uint64_t held)
{
    return s->cluster.held == held && s->cluster.awaited == 0 && s->cluster.claiming == 0;
}

/* A deferred reply does not delay a move once its remote caller has timed out. */
TEST(test_expired_deferred_reply_allows_move)
{
    struct memnet *net = memnet_create();
    static struct parked parked = PARKED_INIT;
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS), memnet_node(net, 1, NULL, 0)};
    memnet_link(net, nodes[0], nodes[1]);
    memnet_await_held(nodes[0], SHARDS);
    memnet_await_linked(nodes[1], 1);
    assert_int_equal(add(nodes[1], "x"), 1);
    act_abandon(nodes[1], "x", &parked);
    serve_shards(nodes[1], "test", SHARDS);
    const char *name = "test";
    assert_int_equal(mesh_unregister_capabilities(nodes[0], &name, 1), MESH_OK);
    memnet_await(nodes[1], has_all, SHARDS); /* These include the shard of x. */
    assert_int_equal(add(nodes[0], "x"), 2);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_EREPLIED);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

TEST(test_unregister_moves_all)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2];
    two(net, nodes);
    await_split(nodes);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[0], id), 1);
    }
    const char *name = "test";
    assert_int_equal(mesh_unregister_capabilities(nodes[0], &name, 1), MESH_OK);
    memnet_await_held(nodes[1], SHARDS);
    memnet_await_held(nodes[0], 0);
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(nodes[0], id), 2);
    }
    assert_int_equal(mesh_unregister_capabilities(nodes[1], &name, 1), MESH_OK);
    memnet_await_snapshots(nodes[1], IDS); /* The snapshots are kept for the next holder. */
    assert_int_equal(stats_of(nodes[1]).processes, 0);
    mesh_result result;
    assert_int_equal(call(nodes[1], "id1", act_add, NULL, &result, PATIENCE_MS), MESH_ENOCAPABILITY);
    assert_int_equal(call(nodes[0], "id1", act_add, NULL, &result, PATIENCE_MS), MESH_ENOCAPABILITY);
    serve_shards(nodes[0], "test", SHARDS);
    assert_int_equal(add(nodes[0], "id1"), 3);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

TEST(test_partition_heals)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2];
    two(net, nodes);
    await_split(nodes);
    memnet_cut(net, nodes[0], nodes[1]);
    memnet_await_held(nodes[0], SHARDS); /* Each side takes all shards. */
    memnet_await_held(nodes[1], SHARDS);
    assert_int_equal(add(nodes[0], "x"), 1);
    assert_int_equal(add(nodes[1], "y"), 1);
    memnet_link(net, nodes[0], nodes[1]);
    await_split(nodes);
    const char *ids[] = {"x", "y"};
    for (int i = 0; i < 2; i++) { /* Each process lives on, at whichever node keeps its shard. */
        assert_int_equal(add(nodes[0], ids[i]), 2);
        assert_int_equal(add(nodes[1], ids[i]), 3);
    }
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* Both sides of a partition increment the counter. A module that merges states loses no increment. */
TEST(test_partitioned_state_is_merged)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2];
    two(net, nodes);
    script.merges = true;
    await_split(nodes);
    memnet_cut(net, nodes[0], nodes[1]);
    memnet_await_held(nodes[0], SHARDS);
    memnet_await_held(nodes[1], SHARDS);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(add(nodes[0], "x"), i + 1);
        assert_int_equal(add(nodes[1], "x"), i + 1);
    }
    memnet_link(net, nodes[0], nodes[1]);
    await_split(nodes);
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    int64_t n = 0;
    static int none = 0;
    while (n != 6 && now_ms() < until_ms) /* Polls, because no event signals the merge. */
        n = act_number(nodes[0], "x", act_add, &none);
    assert_int_equal(n, 6);
    assert_int_equal(add(nodes[0], "x"), 7);
    assert_int_equal(add(nodes[1], "x"), 8);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
    script_reset();
}

static int64_t add_to(mesh_node *node, int i)
{
    char id[16];
    name_id(id, i);
    return add(node, id);
}

/* Two nodes that were never linked have processes with the same ids. The older node's states win, whether active or
 * passivated, although the others were changed last. */
TEST(test_new_node_replaces_no_state)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[2] = {memnet_node(net, 0, "test", SHARDS)};
    const uint64_t later_ms = now_ms() + UINT64_C(3) * MEMNET_QUIET_MS;
    for (int i = 0; i < IDS; i++)
        assert_int_equal(add_to(nodes[0], i) + add_to(nodes[0], i), 3);
    while (now_ms() < later_ms) /* Otherwise the nodes would count as equally old. */
        (void)add(nodes[0], "other");
    nodes[1] = memnet_node(net, 1, "test", SHARDS);
    for (int i = 0; i < IDS; i++)
        assert_int_equal(add_to(nodes[1], i), 1);
    assert_int_equal(mesh_passivate(nodes[0], "test", 0, NULL), MESH_OK);
    for (int i = 0; i < IDS; i += 2)
        assert_int_equal(add_to(nodes[1], i), 2);
    memnet_link(net, nodes[0], nodes[1]);
    await_split(nodes);
    for (int i = 0; i < IDS; i++)
        assert_int_equal(add_to(nodes[i % 2], i), 3);
    stop(nodes[1]);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* ---- Chains and order ---- */

struct chain {
    const char *capability[3]; /* The capability of each process. */
    int error;
};

/* Calls the next process of a cycle of three. */
static int act_around(struct scene *s)
{
    struct chain *chain = s->arg;
    mesh_buf message;
    mesh_result result;
    const char *mine = (const char *)mesh_id(s->self).data;
    int next = (mine[0] - '0' + 1) % 3;
    char id[2] = {(char)('0' + next), 0};
    act_message(&message, act_around, chain);
    mesh_request r = act_request(id, &message);
    r.capability = chain->capability[next];
    r.timeout_ms = PATIENCE_MS;
    int rc = mesh_call(s->node, &r, &result);
    mesh_buf_fini(&message);
    if (rc != MESH_OK)
        chain->error = rc;
    return reply_number(s->from, rc);
}

TEST(test_a_cycle_across_nodes)
{
    struct memnet *net = memnet_create();
    static struct chain chain = {.capability = {"zero", "one", "two"}};
    mesh_node *nodes[3];
    for (int i = 0; i < 3; i++)
        nodes[i] = memnet_node(net, i, chain.capability[i], SHARDS);
    for (int i = 0; i < 3; i++)
        memnet_link(net, nodes[i], nodes[(i + 1) % 3]);
    for (int i = 0; i < 3; i++) {
        memnet_await_held(nodes[i], SHARDS);
        memnet_await_linked(nodes[i], 2);
    }
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_around, &chain);
    mesh_request r = act_request("0", &message);
    r.capability = "zero";
    r.timeout_ms = PATIENCE_MS;
    assert_int_equal(mesh_call(nodes[1], &r, &result), MESH_OK);
    assert_int_equal(chain.error, MESH_ECYCLE);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    for (int i = 0; i < 3; i++)
        stop(nodes[i]);
    memnet_destroy(net);
}

enum { CASTS = 2000 };

struct order {
    struct gate gate;
    int seen, wrong;
};
static struct order order = {.gate = GATE_INIT};

static int act_in_order(struct scene *s)
{
    order.wrong += (intptr_t)s->arg != ++order.seen;
    gate_add(&order.gate);
    return MESH_OK;
}

TEST(test_casts_keep_their_order)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    assert_int_equal(add(b, "x"), 1);
    for (intptr_t i = 1; i <= CASTS; i++) {
        mesh_buf message;
        act_message(&message, act_in_order, (const void *)i);
        mesh_request r = act_request("x", &message);
        assert_int_equal(mesh_cast(b, &r), MESH_OK);
        mesh_buf_fini(&message);
    }
    gate_await(&order.gate, CASTS);
    assert_int_equal(order.wrong, 0);
    stop(b);
    stop(a);
    memnet_destroy(net);
}

/* ---- Stopping ---- */

TEST(test_stop_with_calls_in_flight)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    static struct parked parked = PARKED_INIT;
    static struct outcome outcome[2] = {{.gate = GATE_INIT}, {.gate = GATE_INIT}};
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    start_call(b, "x", act_park, &parked, &outcome[0]);
    start_call(b, "y", act_park, &parked, &outcome[1]);
    gate_await(&parked.gate, 2);
    stop(b); /* Stops the caller's node. */
    gate_await(&outcome[0].gate, 1);
    gate_await(&outcome[1].gate, 1);
    assert_int_equal(outcome[0].error, MESH_ESTOPPING);
    assert_int_equal(outcome[1].error, MESH_ESTOPPING);
    for (int i = 0; i < 2; i++)
        assert_int_equal(reply_number(parked.from[i], 0), MESH_OK); /* The reply is dropped. */
    stop(a);
    memnet_destroy(net);
}

TEST(test_stop_of_the_server)
{
    struct memnet *net = memnet_create();
    memnet_drain_ms = 100; /* The deferred reply is never sent. */
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    memnet_drain_ms = PATIENCE_MS;
    static struct parked parked = PARKED_INIT;
    static struct outcome outcome = {.gate = GATE_INIT};
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    start_call(b, "x", act_park, &parked, &outcome);
    gate_await(&parked.gate, 1);
    stop_with_retries(a);
    gate_await(&outcome.gate, 1);
    assert_int_equal(outcome.error, MESH_ENOREPLY);
    stop_with_retries(b);
    memnet_destroy(net);
}

/* A task that delays the node's stop. */
struct chore {
    struct gate begun, over;
};

static void work_on(void *arg)
{
    struct chore *chore = arg;
    gate_add(&chore->begun);
    gate_await(&chore->over, 1);
}

static int run_work(mesh_node *node, void *chore)
{
    return mesh_blocking(node, work_on, chore);
}

static void *run_stop(void *node)
{
    return (void *)(intptr_t)mesh_node_stop(node);
}

static struct pending_calls *pending_to(struct membership *m, const char *peer)
{
    struct pending_calls *calls = NULL;
    pthread_mutex_lock(&m->lock);
    for (size_t slot = 0; slot < CLUSTER_MEMBERS_MAX && calls == NULL; slot++)
        if (m->links[slot] != NULL && strcmp(m->links[slot]->self.node, peer) == 0)
            calls = pending_tables_find(&m->pending, (uint16_t)slot);
    pthread_mutex_unlock(&m->lock);
    return calls;
}

static struct pending_calls *old_calls;

/* Replaces request_route_message, to act as a thread that resumes with an outdated route. */
static int take_late(void *context, struct worker *w, const struct route *r)
{
    struct membership *m = context;
    return relay_send(m, w, r, phash2_binary(r->id), old_calls, route_cache_state(&m->route_cache));
}

TEST(test_call_after_drain_is_rerouted)
{
    struct memnet *net = memnet_create();
    static struct chore chore = {GATE_INIT, GATE_INIT};
    mesh_node *client = memnet_node(net, 2, NULL, 0), *nodes[2];
    pthread_t stopper;
    void *rc;
    two(net, nodes);
    memnet_link(net, nodes[0], client);
    memnet_link(net, nodes[1], client);
    memnet_await(nodes[0], splits, 2);
    memnet_await(nodes[1], splits, 2);
    memnet_await_linked(client, 2);
    old_calls = pending_to(client->membership, "n1@test");
    assert_non_null(old_calls);
    /* The task delays the stop, so the node's links stay open. */
    assert_int_equal(mesh_spawn(nodes[1], run_work, &chore, NULL), MESH_OK);
    gate_await(&chore.begun, 1);
    assert_int_equal(pthread_create(&stopper, NULL, run_stop, nodes[1]), 0);
    assert_int_equal(membership_await(nodes[1]->membership, MEMNET_NODES, PATIENCE_MS), MESH_ESTOPPING);
    client->runtime.routing.take = take_late;
    for (int i = 0; i < IDS; i++) {
        char id[16];
        name_id(id, i);
        assert_int_equal(add(client, id), 1);
    }
    gate_add(&chore.over);
    pthread_join(stopper, &rc);
    assert_int_equal((intptr_t)rc, MESH_OK);
    stop(client);
    stop(nodes[0]);
    memnet_destroy(net);
}

/* ---- A silent peer ---- */

static int mute_send(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    (void)peer, (void)message, (void)block, (void)opts;
    return MESH_OK;
}

static uint64_t mute_stop(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE])
{
    (void)until_ns;
    peer[0] = '\0';
    node_link_down(*(struct node_link **)context, NULL);
    return 0;
}

static void quiet(void *context, const mesh_log_event *event)
{
    (void)context, (void)event; /* Hides the warning that no node can take over. */
}

/* A capability that is registered after a link has come up, however soon, must claim its shards from that peer. */
TEST(test_link_up_precedes_later_events)
{
    static const struct transport_ops mute = {
        .send = mute_send, .close = do_nothing, .release = do_nothing, .stop = mute_stop};
    const struct membership_options membership = {.claim_ms = 60000};
    for (int i = 0; i < 10; i++) {
        struct node_link *link;
        mesh_node *node;
        node = new_node(
            (mesh_node_options){.name = "n0@test", .workers = 1, .no_spin = true, .log = quiet, .drain_ms = 1});
        const struct transport transport = {&mute, &link};
        assert_int_equal(node_join_cluster(node, &membership, &transport), MESH_OK);
        node_link_up(node, mesh_str("n1@test"), 7, CLUSTER_C, &link, &link);
        serve_shards(node, "test", SHARDS);
        memnet_await(node, has_links, 1);
        assert_int_equal(memnet_read_stats(node).cluster.held, 0);
        stop_with_retries(node);
    }
}

/* ---- Peers that break the protocol ---- */

TEST(test_malformed_messages)
{
    struct memnet *net = memnet_create();
    mesh_node *a = memnet_node(net, 0, "test", SHARDS), *b = memnet_node(net, 1, NULL, 0);
    mesh_buf message;
    memnet_link(net, a, b);
    memnet_await_held(a, SHARDS);
    memnet_await_linked(b, 1);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:mesh, 1, :call, %{number: 1}}"), MESH_OK);
    assert_int_equal(memnet_inject(net, b, a, mesh_buf_bytes(&message)), MESH_EBADTERM);
    assert_int_equal(mesh_build(&message, "{:mesh, 1, :reply, %{number: 77, clock: 1, value: :late}}"), MESH_OK);
    assert_int_equal(memnet_inject(net, b, a, mesh_buf_bytes(&message)), MESH_OK);
    assert_int_equal(mesh_build(&message, "{:mesh, 1, :sometime, %{}}"), MESH_OK);
    assert_int_equal(memnet_inject(net, b, a, mesh_buf_bytes(&message)), MESH_OK);
    assert_int_equal(memnet_read_stats(a).malformed, 1);
    assert_int_equal(add(b, "x"), 1);
    mesh_buf_fini(&message);
    stop(b);
    stop(a);
    memnet_destroy(net);
}
