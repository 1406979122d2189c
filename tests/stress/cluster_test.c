/* Stress test: nodes join and leave under load, and no call fails.
 *
 * Up to three nodes have the capability. A fourth continuously calls counters, some of which call another counter
 * before they add. Following a fixed seed, nodes are drained and restarted, and unregister and register the capability.
 * Every reply must be one higher than the previous one, so no call is lost or handled twice.
 *
 * Sometimes the last node unregisters too. Calls are then rejected until a node has the capability again, and the
 * counters continue from their previous values. */
#include "support/net/memnet.h"

#include <sched.h>
#include <stdio.h>

#include "base/util/threads/perturb.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"

enum { SHARDS = 64, IDS = 30, CALLERS = 3, SERVERS = 3 };

struct load {
    mesh_node *node;
    int first;
    _Atomic bool ends;
    _Atomic int calls;
    int expected[IDS];
    int failed, wrong, first_failed, first_wrong;
};

/* Increments another counter before its own. One reply covers both. */
static int act_add_both(struct scene *s)
{
    char other[20];
    mesh_result result;
    int64_t n = -1;
    mesh_bytes id = mesh_id(s->self);
    snprintf(other, sizeof other, "x%.*s", (int)id.len, (const char *)id.data);
    int rc = act_call(s->node, other, act_add, NULL, &result);
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "~i", &n);
    mesh_result_release(&result);
    if (rc != MESH_OK)
        return reply_number(s->from, -rc);
    s->agent->n++;
    return reply_number(s->from, n == s->agent->n ? n : -1000);
}

static void *run_load(void *arg)
{
    struct load *l = arg;
    while (!atomic_load(&l->ends))
        for (int i = l->first; i < IDS; i += CALLERS) {
            char id[16];
            mesh_result result;
            int64_t n = -1;
            snprintf(id, sizeof id, "id%d", i);
            int rc = act_call(l->node, id, i % 2 == 0 ? act_add : act_add_both, NULL, &result);
            if (rc == MESH_OK && mesh_match(result.value, "~i", &n) != MESH_OK)
                n = INT32_MIN;
            mesh_result_release(&result);
            atomic_fetch_add(&l->calls, 1);
            if (rc == MESH_ENOCAPABILITY || n == -MESH_ENOCAPABILITY) {
                sched_yield(); /* no node has the capability, so nothing was added */
                continue;
            }
            l->expected[i]++;
            if (rc != MESH_OK && l->failed++ == 0)
                l->first_failed = rc;
            else if (rc == MESH_OK && n != l->expected[i] && l->wrong++ == 0)
                l->first_wrong = (int)n - l->expected[i];
        }
    return NULL;
}

static void await_calls(struct load *l, int more)
{
    int until = atomic_load(&l->calls) + more;
    uint64_t late = now_ms() + UINT64_C(2) * PATIENCE_MS;
    while (atomic_load(&l->calls) < until)
        assert_true(now_ms() < late && sched_yield() == 0);
}

struct world {
    struct memnet *net;
    mesh_node *client, *servers[SERVERS];
    bool has[SERVERS];
    uint64_t random;
};

static uint32_t below(struct world *w, uint32_t n)
{
    w->random = w->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(w->random >> 33) % n;
}

static uint32_t count_nodes(const struct world *w)
{
    uint32_t n = 0;
    for (int i = 0; i < SERVERS; i++)
        n += w->servers[i] != NULL;
    return n;
}

static int count_having(const struct world *w)
{
    int n = 0;
    for (int i = 0; i < SERVERS; i++)
        n += w->has[i];
    return n;
}

/* Waits until all nodes see the current providers. Otherwise a stopping node would not know where to send shards. */
static void await_view(const struct world *w)
{
    for (int i = 0; i < SERVERS; i++)
        if (w->servers[i] != NULL)
            memnet_await_nodes(w->servers[i], "test", (size_t)count_having(w));
    memnet_await_nodes(w->client, "test", (size_t)count_having(w));
}

/* Starts a node, which links to all others before it registers the capability. */
static void join(struct world *w, int number)
{
    mesh_node *node = memnet_node(w->net, number, NULL, 0);
    memnet_link(w->net, node, w->client);
    for (int i = 0; i < SERVERS; i++)
        if (w->servers[i] != NULL)
            memnet_link(w->net, node, w->servers[i]);
    w->servers[number] = node;
    memnet_await_linked(node, count_nodes(w));
    serve_shards(node, "test", SHARDS);
    w->has[number] = true;
}

static void leave(struct world *w, int number)
{
    mesh_node *node = w->servers[number];
    w->servers[number] = NULL;
    w->has[number] = false;
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

static void change(struct world *w)
{
    int number = (int)below(w, SERVERS);
    const char *name = "test";
    if (w->servers[number] == NULL) {
        join(w, number);
    } else if (!w->has[number]) {
        serve_shards(w->servers[number], name, SHARDS);
        w->has[number] = true;
    } else if (count_having(w) > 1 && below(w, 2) == 0) {
        leave(w, number);
    } else {
        assert_int_equal(mesh_unregister_capabilities(w->servers[number], &name, 1), MESH_OK);
        w->has[number] = false;
    }
}

static bool has_no_requests(const struct membership_stats *stats, uint64_t n)
{
    (void)n;
    return stats->requests == 0;
}

static void run_seed(uint64_t seed)
{
    struct world w = {.net = memnet_create(), .random = seed};
    static struct load loads[CALLERS];
    pthread_t threads[CALLERS];
    perturb_seed(seed);
    w.client = memnet_node(w.net, SERVERS, NULL, 0);
    join(&w, 0);
    memnet_await_held(w.servers[0], SHARDS);
    memnet_await_linked(w.client, 1);
    for (int i = 0; i < CALLERS; i++) {
        loads[i] = (struct load){.node = w.client, .first = i};
        assert_int_equal(pthread_create(&threads[i], NULL, run_load, &loads[i]), 0);
    }
    for (int round = 0; round < rounds_scaled(20, 30, 2); round++) {
        await_calls(&loads[round % CALLERS], 20);
        change(&w);
        await_view(&w);
    }
    for (int i = 0; i < CALLERS; i++) {
        await_calls(&loads[i], IDS);
        atomic_store(&loads[i].ends, true);
        pthread_join(threads[i], NULL);
        if (loads[i].failed + loads[i].wrong > 0)
            fail_msg("seed %d: of %d calls %d failed (the first with %s), %d had a wrong answer (the first off by %d)",
                     (int)seed, atomic_load(&loads[i].calls), loads[i].failed, mesh_error_name(loads[i].first_failed),
                     loads[i].wrong, loads[i].first_wrong);
    }
    for (int i = 0; i < SERVERS; i++)
        if (w.servers[i] != NULL) {
            assert_int_equal(memnet_read_stats(w.servers[i]).conflicts, 0);
            assert_int_equal(memnet_read_stats(w.servers[i]).malformed, 0);
            leave(&w, i);
        }
    memnet_await(w.client, has_no_requests, 0); /* the last request may still be counted after its reply */
    assert_int_equal(mesh_node_stop(w.client), MESH_OK);
    memnet_destroy(w.net);
}

TEST(no_call_fails_while_nodes_join_and_leave)
{
    for (uint64_t seed = 1; seed <= (uint64_t)rounds_scaled(3, 10, 5); seed++)
        run_seed(seed);
}

static void *add_until_told(void *arg)
{
    struct load *l = arg;
    while (!atomic_load(&l->ends)) {
        l->failed += act_call(l->node, "x", act_add, NULL, NULL) != MESH_OK;
        atomic_fetch_add(&l->calls, 1);
    }
    return NULL;
}

static void note_paid(void *gate, int error, const mesh_result *result)
{
    (void)error, (void)result;
    gate_add(gate);
}

/* x defers a reply while its shard is released and reclaimed. It stops after replying; the next call restarts it. */
static int leave_a_held_shard(mesh_node *node)
{
    static struct load loads[CALLERS];
    struct parked parked = PARKED_INIT;
    pthread_t threads[CALLERS];
    const char *name = "test";
    mesh_buf message;
    int calls = 0;
    act_message(&message, act_park, &parked);
    const mesh_request request = act_request("x", &message);
    assert_int_equal(mesh_call_async(node, &request, note_paid, &parked.gate), MESH_OK);
    mesh_buf_fini(&message);
    gate_await(&parked.gate, 1);
    assert_int_equal(mesh_unregister_capabilities(node, &name, 1), MESH_OK);
    serve_shards(node, name, SHARDS);
    memnet_await_held(node, SHARDS);
    for (int i = 0; i < CALLERS; i++) {
        loads[i] = (struct load){.node = node};
        assert_int_equal(pthread_create(&threads[i], NULL, add_until_told, &loads[i]), 0);
    }
    await_calls(&loads[0], 5);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    gate_await(&parked.gate, 2);
    for (int i = 0; i < CALLERS; i++) {
        await_calls(&loads[i], 5);
        atomic_store(&loads[i].ends, true);
        pthread_join(threads[i], NULL);
        assert_int_equal(loads[i].failed, 0);
        calls += atomic_load(&loads[i].calls);
    }
    return calls;
}

TEST(state_survives_when_a_shard_returns_to_a_busy_process)
{
    struct memnet *net = memnet_create();
    mesh_node *node = memnet_node(net, 0, "test", SHARDS);
    int64_t count = 0;
    memnet_await_held(node, SHARDS);
    for (int round = 0; round < rounds_scaled(20, 30, 2); round++) {
        perturb_seed((uint64_t)round + 1);
        count += leave_a_held_shard(node) + 1;
        assert_int_equal(act_number(node, "x", act_add, NULL), count);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    memnet_destroy(net);
}
