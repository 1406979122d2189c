/* Tests that the runner ends under a sustained load of casts, keeps their order, and hands over states meanwhile.
 *
 * The test's transport holds the runner at each message that it sends, until a producer has offered one more cast. So
 * the load is as fast as the runner on any machine. */
#include "support/net/memnet.h"

#include <sched.h>
#include <semaphore.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/stop.h"

enum { CASTS = 200 };

static struct load {
    mesh_node *sender;
    const struct transport_ops *memnet;
    sem_t wanted;                          /* Counts the casts that the producer is to make. */
    _Atomic uint32_t asked, made, handled; /* The numbers of casts that were requested, made and handled. */
    /* The numbers of casts that the runner sent, and that arrived out of order. */
    _Atomic uint32_t by_runner, misordered;
    _Atomic bool is_armed;     /* The runner's next action starts the load. */
    bool runner_casts;         /* The runner's own thread makes the casts. */
    _Atomic uint64_t until_ms; /* If this is not 0, the load lasts until this time instead of for CASTS casts. */
    _Atomic bool has_moved;
} load;

static int on_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t number = 0;
    (void)self, (void)state;
    const int rc = mesh_match(message, "~u", &number);
    load.misordered += number != load.handled++;
    return rc;
}

static void make_cast(void)
{
    const mesh_request to = {.capability = "test", .module = "Sink", .id = mesh_str("x")};
    const uint32_t number = load.made;
    assert_int_equal(mesh_castf(load.sender, &to, "~u", number), MESH_OK);
    load.made++;
}

static void *produce(void *arg)
{
    while (sem_wait(&load.wanted) == 0 && load.made < load.asked)
        make_cast();
    return arg;
}

static bool producer_is_waiting(void)
{
    struct membership *m = load.sender->membership;
    pthread_mutex_lock(&m->lock);
    const bool waits = m->runner.waiters > 0;
    pthread_mutex_unlock(&m->lock);
    return waits;
}

/* Has one more cast made. Returns when that cast is queued, or when its producer is waiting for the runner. */
static void offer_cast(void)
{
    if (load.until_ms != 0 ? mesh_now_ms() >= load.until_ms : load.asked == CASTS)
        return;
    while (load.made > load.handled + CASTS) /* The receiver must not fall so far behind that flow control begins. */
        sched_yield();
    load.asked++;
    if (load.runner_casts)
        make_cast();
    else
        sem_post(&load.wanted);
    while (load.made < load.asked && !producer_is_waiting())
        sched_yield();
}

static int send_and_offer(void *peer, mesh_bytes message, struct block *block, struct send_options opts)
{
    const bool was_queued = opts.order != 0 && opts.rank == SEND_FORCED;
    load.by_runner += was_queued;
    if (was_queued || (opts.urgent && atomic_exchange(&load.is_armed, false)))
        offer_cast();
    return load.memnet->send(peer, message, block, opts);
}

static void install_transport(struct membership *m)
{
    static struct transport_ops ops;
    pthread_mutex_lock(&m->lock);
    load.memnet = m->transport.ops;
    ops = *load.memnet;
    ops.send = send_and_offer;
    m->transport.ops = &ops;
    m->runner.patience_ms = 2 * PATIENCE_MS;
    pthread_mutex_unlock(&m->lock);
}

/* The runner offers the next cast before it sends one, so the load has ended once all are handled. */
static void await_end_of_load(void)
{
    const uint64_t until_ms = mesh_now_ms() + PATIENCE_MS;
    for (uint32_t handled; (handled = load.handled) == 0 || handled < load.asked; sched_yield())
        assert_true(mesh_now_ms() < until_ms);
}

static int on_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)self, (void)state, (void)snapshot;
    load.has_moved = mesh_now_ms() < load.until_ms;
    load.until_ms = 1;
    return MESH_OK;
}

/* Starts the load, and moves a process away from its node. The load ends when that process has arrived. */
static void move_under_load(mesh_node *server)
{
    static const mesh_field fields[] = {{0}};
    const mesh_module mover = {.size = sizeof mover,
                               .name = "Mover",
                               .fields = fields,
                               .awake = true,
                               .restore = on_restore,
                               .handle_call = reply_with_message};
    mesh_result result;
    assert_int_equal(mesh_register_module(load.sender, &mover), MESH_OK);
    assert_int_equal(mesh_register_module(server, &mover), MESH_OK);
    serve_shards(load.sender, "other", 1);
    const mesh_request to = {.capability = "other", .module = "Mover", .id = mesh_str("x")};
    assert_int_equal(mesh_call(load.sender, &to, &result), MESH_OK);
    mesh_result_release(&result);
    load.until_ms = mesh_now_ms() + PATIENCE_MS / 4;
    load.is_armed = true;
    serve_shards(server, "other", 1);
    memnet_await_nodes(load.sender, "other", 2);
    assert_int_equal(mesh_unregister_capabilities(load.sender, &to.capability, 1), MESH_OK);
    while (load.until_ms != 1)
        sched_yield();
}

static void start_load(mesh_node *server)
{
    (void)server;
    load.is_armed = true;
    serve_shards(load.sender, "other", 1);
}

static void play(bool runner_casts, void (*start)(mesh_node *server))
{
    const mesh_module sink = {.size = sizeof sink, .name = "Sink", .handle_cast = on_cast};
    struct memnet *net = memnet_create();
    mesh_node *server = memnet_node(net, 0, "test", 1);
    pthread_t producer;
    load = (struct load){.sender = memnet_node(net, 1, NULL, 0), .runner_casts = runner_casts};
    sem_init(&load.wanted, 0, 0);
    install_transport(load.sender->membership);
    assert_int_equal(mesh_register_module(server, &sink), MESH_OK);
    memnet_await_held(server, 1);
    memnet_link(net, server, load.sender);
    memnet_await_nodes(load.sender, "test", 1);
    assert_int_equal(pthread_create(&producer, NULL, produce, NULL), 0);
    start(server);
    await_end_of_load();
    sem_post(&load.wanted);
    pthread_join(producer, NULL);
    assert_int_equal(load.misordered, 0);
    stop_with_retries(load.sender);
    stop_with_retries(server);
    memnet_destroy(net);
    sem_destroy(&load.wanted);
}

/* The runner may send more than one cast, because each cluster event that arrives meanwhile lets one more be queued. */
TEST(the_runner_catches_up_with_a_sustained_load)
{
    play(false, start_load);
    assert_in_range(load.by_runner, 1, CASTS / 4);
}

TEST(the_runner_does_not_wait_for_itself)
{
    play(true, start_load);
    assert_int_equal(load.by_runner, CASTS);
}

TEST(a_state_moves_although_the_queue_is_never_empty)
{
    play(true, move_under_load);
    assert_true(load.has_moved);
}
