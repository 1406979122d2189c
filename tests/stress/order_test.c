/* Stress test with real threads: casts and calls from one thread to one id are handled in order while shards move.
 *
 * Threads on three nodes send numbered casts and occasional calls. One node always has the capability, one unregisters
 * and registers it, and one never has it. A fourth node joins and stops.
 *
 * The manual lets a cast be overtaken after RECALL_WAIT_MS, and dropped after CAST_WAIT_MS. An overloaded machine
 * reaches these deadlines, so the test exempts a message of that age. If it has exempted more than one in a hundred,
 * it is reported as skipped. tests/simulated/property/order_test.c covers the deadlines in virtual time. */
#include "support/fixtures/setup.h"
#include "support/net/memnet.h"

#include <sched.h>

#include "base/util/threads/perturb.h"
#include "node/core/calls/recalls.h"

enum { SHARDS = 16, IDS = 8, SENDERS = 3 };
#ifdef MESH_PERTURB /* short queues rarely outlast the deadline of a recall, even with a sanitizer */
enum { BURST = 40, ROUNDS = 8 };
#else
enum { BURST = 600, ROUNDS = 12 };
#endif
enum { KEEPS, CHANGES, SENDS, RESTARTS };
enum { CLOCK_SLACK_MS = 100, EXEMPT_ONE_IN = 100 };

static struct sender {
    mesh_node *node;
    pthread_t thread;
    _Atomic int bursts;
    int64_t sent[IDS];
    int64_t sent_ms[IDS];         /* when the latest message was sent */
    _Atomic int64_t handled[IDS]; /* the highest number handled */
} senders[SENDERS];

static _Atomic bool ends;
static _Atomic int misplaced, overdue, refused;

/* Counts messages that were skipped, or handled after a later one. sent_ms is when the last of them was sent. */
static void count_misplaced(int64_t count, int64_t sent_ms)
{
    atomic_fetch_add((int64_t)now_ms() - sent_ms >= RECALL_WAIT_MS - CLOCK_SLACK_MS ? &overdue : &misplaced,
                     (int)count);
}

/* The pattern of a message: the sender, the id, the message's number, and the times at which it and its predecessor
 * were sent. */
#define NUMBERED "{~i, ~i, ~i, ~i, ~i}"

static int take_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t sender = 0, id = 0, number = 0, sent_ms = 0, previous_ms = 0;
    (void)self, (void)state;
    const int rc = mesh_match(message, NUMBERED, &sender, &id, &number, &sent_ms, &previous_ms);
    struct sender *s = &senders[sender];
    int64_t highest = atomic_load(&s->handled[id]);
    while (highest < number && !atomic_compare_exchange_weak(&s->handled[id], &highest, number))
        continue;
    if (number > highest + 1)
        count_misplaced(number - highest - 1, previous_ms);
    else if (number <= highest)
        count_misplaced(1, sent_ms);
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
    const int64_t previous_ms = s->sent_ms[id], sent_ms = (int64_t)now_ms();
    mesh_result result;
    s->sent_ms[id] = sent_ms;
    const int rc = call ? mesh_callf(s->node, &to, &result, NUMBERED, sender, (int64_t)id, number, sent_ms, previous_ms)
                        : mesh_castf(s->node, &to, NUMBERED, sender, (int64_t)id, number, sent_ms, previous_ms);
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
        serve_shards(nodes[which], name, SHARDS);
        memnet_await(nodes[which], holds_some, 0);
    } else if (which == RESTARTS) {
        assert_int_equal(mesh_node_stop(nodes[which]), MESH_OK);
    } else {
        assert_int_equal(mesh_unregister_capabilities(nodes[which], &name, 1), MESH_OK);
    }
}

static int64_t count_sent(void)
{
    int64_t count = 0;
    for (int i = 0; i < SENDERS; i++)
        for (int id = 0; id < IDS; id++)
            count += senders[i].sent[id];
    return count;
}

TEST(order_holds_while_nodes_join_and_leave)
{
    struct memnet *net = memnet_create();
    mesh_node *nodes[MEMNET_NODES];
    perturb_seed(1);
    for (int i = 0; i < SENDERS; i++)
        join(net, nodes, i);
    serve_shards(nodes[KEEPS], "test", SHARDS);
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
    if (atomic_load(&overdue) > 0)
        print_message("%d messages were exempt because their deadline had passed\n", atomic_load(&overdue));
    assert_int_equal(atomic_load(&refused), 0);
    assert_int_equal(atomic_load(&misplaced), 0);
    if (atomic_load(&overdue) > count_sent() / EXEMPT_ONE_IN)
        skip_program("too many messages were overdue to judge their order");
}
