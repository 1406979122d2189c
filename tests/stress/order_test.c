/* Stress test with real threads: casts and calls from one thread to one id are handled in order while shards move.
 *
 * Threads on three nodes send numbered casts and occasional calls. One node always has the capability, one unregisters
 * and registers it, and one never has it. A fourth node joins and stops. */
#include "unit/node/memnet.h"

#include <sched.h>

#include "base/perturb.h"

enum { SHARDS = 16, IDS = 8, SENDERS = 3 };
#ifdef MESH_PERTURB /* a sanitizer must not make a queue of casts outlast the deadline of a recall */
enum { BURST = 40, ROUNDS = 8 };
#else
enum { BURST = 600, ROUNDS = 12 };
#endif
enum { KEEPS, CHANGES, SENDS, RESTARTS };

static struct sender {
    mesh_node *node;
    pthread_t thread;
    _Atomic int bursts;
    int64_t sent[IDS];
    _Atomic int64_t handled[IDS];
} senders[SENDERS];

static _Atomic bool ends;
static _Atomic int misplaced, refused;

static int take_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t sender = 0, id = 0, number = 0;
    (void)self, (void)state;
    const int rc = mesh_match(message, "{~i, ~i, ~i}", &sender, &id, &number);
    if (atomic_exchange(&senders[sender].handled[id], number) != number - 1)
        atomic_fetch_add(&misplaced, 1);
    return rc;
}

static int take_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = take_cast(self, state, message);
    return rc != MESH_OK ? rc : mesh_replyf(from, ":ok");
}

static const mesh_module receiver = {
    .size = sizeof receiver, .name = "Receiver", .handle_call = take_call, .handle_cast = take_cast};

static void send_one(struct sender *s, int id, bool call)
{
    const mesh_request to = {
        .module = "Receiver", .capability = "test", .id = {&"abcdefgh"[id], 1}, .timeout_ms = PATIENCE_MS};
    const int64_t sender = s - senders, number = ++s->sent[id];
    mesh_result result;
    const int rc = call ? mesh_callf(s->node, &to, &result, "{~i, ~i, ~i}", sender, (int64_t)id, number)
                        : mesh_castf(s->node, &to, "{~i, ~i, ~i}", sender, (int64_t)id, number);
    if (call)
        mesh_result_release(&result);
    atomic_fetch_add(&refused, rc != MESH_OK);
}

/* The calls keep the mailboxes short, and in the end they show that no cast is missing. */
static void *run_sender(void *arg)
{
    struct sender *s = arg;
    for (int turn = 0; !atomic_load(&ends); turn++) {
        for (int i = 0; i < BURST; i++)
            send_one(s, i % IDS, false);
        send_one(s, turn % IDS, true);
        atomic_fetch_add(&s->bursts, 1);
    }
    for (int id = 0; id < IDS; id++)
        send_one(s, id, true);
    return NULL;
}

static void await_bursts(struct sender *s, int more)
{
    const int until = atomic_load(&s->bursts) + more;
    const uint64_t late = now_ms() + UINT64_C(2) * PATIENCE_MS;
    while (atomic_load(&s->bursts) < until)
        assert_true(now_ms() < late && sched_yield() == 0);
}

/* Starts a node without the capability, linked to those with a lower number. */
static void join(struct memnet *net, mesh_node **nodes, int number)
{
    nodes[number] = memnet_node(net, number, NULL, 0);
    assert_int_equal(mesh_register_module(nodes[number], &receiver), MESH_OK);
    for (int i = 0; i < number; i++)
        memnet_link(net, nodes[number], nodes[i]);
    memnet_await_linked(nodes[number], (uint32_t)number);
}

static bool holds_some(const struct membership_stats *stats, uint64_t n)
{
    (void)n;
    return stats->cluster.held > 0;
}

static void change(struct memnet *net, mesh_node **nodes, int round)
{
    const char *name = "test";
    const int which = round % 2 == 0 ? CHANGES : RESTARTS;
    const bool comes = round % 4 < 2;
    if (comes && which == RESTARTS)
        join(net, nodes, RESTARTS);
    if (comes) {
        memnet_register(nodes[which], name, SHARDS);
        memnet_await(nodes[which], holds_some, 0);
    } else if (which == RESTARTS) {
        assert_int_equal(mesh_node_stop(nodes[which]), MESH_OK);
    } else {
        assert_int_equal(mesh_unregister_capabilities(nodes[which], &name, 1), MESH_OK);
    }
}

static void order_holds_while_nodes_join_and_leave(void **state)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[MEMNET_NODES];
    (void)state;
    perturb_seed(1);
    for (int i = 0; i < SENDERS; i++)
        join(net, nodes, i);
    memnet_register(nodes[KEEPS], "test", SHARDS);
    memnet_await_held(nodes[KEEPS], SHARDS);
    for (int i = 0; i < SENDERS; i++) {
        memnet_await_nodes(nodes[i], "test", 1);
        senders[i].node = nodes[i];
        assert_int_equal(pthread_create(&senders[i].thread, NULL, run_sender, &senders[i]), 0);
    }
    for (int round = 0; round < ROUNDS; round++) {
        change(net, nodes, round);
        await_bursts(&senders[round % SENDERS], 3);
    }
    atomic_store(&ends, true);
    for (int i = 0; i < SENDERS; i++)
        pthread_join(senders[i].thread, NULL);
    for (int i = SENDERS; i-- > 0;)
        assert_int_equal(mesh_node_stop(nodes[i]), MESH_OK);
    memnet_destroy(net);
    assert_int_equal(atomic_load(&refused), 0);
    assert_int_equal(atomic_load(&misplaced), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(order_holds_while_nodes_join_and_leave)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
