/* Property test on complete nodes: messages from one sender to one id are handled in order and without loss while
 * shards move.
 *
 * Each node sends numbered casts and asynchronous calls to a few ids in a few shards. Meanwhile nodes register and
 * unregister the capability, drain, undo a drain and restart; connections are slow; and receivers stay in handlers or
 * defer replies. The handlers compare each number with the sender's previous one. In one variant their state has that
 * number too, and moves through a slow store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "node/core/membership.h"
#include "node/core/node.h"
#include "simulated/property/slow_store.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/random.h"

enum { NODES = 4, IDS = 6, SHARDS = 4, ROUNDS = 200, BURST = 6 };
enum { SLOW_MS = 400, STORE_MS = 300, DELAY_MS = 80, IDLE_MS = 2000, CALM_MS = 20000, PATIENCE_MS = 60000 };

/* The first node never gives up the capability, so every message has a receiver. */
enum change { OFFER, OFFER_TOO, TAKE_AWAY, DRAIN, DELAY, PASSIVATE, RESTART, CHANGES };

enum variant { IDLE, IDLE_WITH_STORE, BUSY, BUSY_WITH_STORE };

struct receiver_state {
    mesh_from owed;
    int64_t handled[NODES];
};

static struct run {
    uint64_t seed, random;
    bool slow; /* receivers stay in handlers and defer replies */
    bool has_store;
    struct stored {
        uint64_t epoch; /* 0 if there is no snapshot */
        struct receiver_state state;
    } stored[IDS];
    mesh_node *nodes[NODES];
    bool drains[NODES];
    struct flow {
        int64_t sent, handled;
        mesh_node *at; /* where the last message was handled */
    } flows[NODES][IDS];
    int open_calls[NODES];
    uint32_t stay_ms;  /* the duration of the next handler */
    uint32_t defer_ms; /* the delay of the next call's reply */
    uint32_t store_ms; /* the duration of the next save or load */
    int moves, faults, unanswered;
} run;

static const char *const game[] = {"game"};

static uint32_t below(uint32_t n)
{
    return (uint32_t)random_below(&run.random, n);
}

/* ---- the modules ---- */

/* A module that never replies, so that a call to it blocks a handler. Each node serves it in a capability that is named
 * after the node. */
static const mesh_module sink = {.size = sizeof sink, .name = "Sink", .handle_call = never_reply};

static void stay_in_handler(mesh_node *node, uint32_t ms)
{
    mesh_result result;
    const mesh_request request = {
        .module = "Sink", .capability = mesh_node_name(node), .id = mesh_str("sink"), .timeout_ms = ms};
    (void)mesh_call(node, &request, &result);
}

static void stay_as_planned(mesh_process *self)
{
    const uint32_t stay_ms = run.stay_ms;
    run.stay_ms = 0;
    if (stay_ms > 0)
        stay_in_handler(mesh_process_node(self), stay_ms);
}

static int take_cast(mesh_process *self, void *state, mesh_term message)
{
    struct receiver_state *own = state;
    int64_t sender, id, number;
    assert_int_equal(mesh_match(message, "{~i, ~i, ~i}", &sender, &id, &number), MESH_OK);
    struct flow *s = &run.flows[sender][id];
    if (number != s->handled + 1 && run.faults++ == 0)
        print_error("seed %llu at %llu ms: %d came after %d, from node %d to id %d on %s\n",
                    (unsigned long long)run.seed, (unsigned long long)mesh_test_now_ms(), (int)number, (int)s->handled,
                    (int)sender, (int)id, mesh_node_name(mesh_process_node(self)));
    if (run.has_store && own->handled[sender] != s->handled && run.faults++ == 0)
        print_error("seed %llu: id %d runs on an older state\n", (unsigned long long)run.seed, (int)id);
    own->handled[sender] = number;
    run.moves += s->at != NULL && s->at != mesh_process_node(self);
    s->at = mesh_process_node(self);
    s->handled = number;
    if (run.slow && below(40) == 0)
        run.stay_ms = 1 + below(SLOW_MS);
    stay_as_planned(self);
    return MESH_OK;
}

static int take_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_from *owed = &((struct receiver_state *)state)->owed;
    mesh_pid pid;
    (void)take_cast(self, state, message);
    const uint32_t defer_ms = run.slow && owed->call == NULL && below(10) == 0 ? 1 + below(SLOW_MS) : run.defer_ms;
    run.defer_ms = 0;
    if (defer_ms == 0)
        return mesh_replyf(from, ":ok");
    *owed = from;
    mesh_self(self, &pid);
    return mesh_send_after(mesh_process_node(self), defer_ms, &pid, message, NULL);
}

static int pay(mesh_process *self, void *state, mesh_term message)
{
    mesh_from *owed = &((struct receiver_state *)state)->owed;
    const mesh_from from = *owed;
    (void)message;
    stay_as_planned(self);
    owed->call = NULL;
    return mesh_replyf(from, ":ok");
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct receiver_state *own = state;
    (void)self;
    return mesh_put_binary(out, (mesh_bytes){own->handled, sizeof own->handled});
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    mesh_bytes handled;
    (void)self;
    assert_int_equal(mesh_match(saved, "~b", &handled), MESH_OK);
    memcpy(((struct receiver_state *)state)->handled, handled.data, handled.len);
    return MESH_OK;
}

/* ---- the store ---- */

static struct stored *stored_after_a_delay(const mesh_store_key *key)
{
    const uint32_t ms = run.slow && below(2) != 0 ? below(STORE_MS) : run.store_ms;
    run.store_ms = 0;
    slow_store_wait(ms);
    return &run.stored[*(const char *)key->id.data - 'a'];
}

static int save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    struct stored *stored = stored_after_a_delay(key);
    (void)context;
    if (stored->epoch > epoch)
        return MESH_EMOVED;
    stored->epoch = epoch;
    return restore(NULL, &stored->state, saved);
}

static int load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    const struct stored *stored = stored_after_a_delay(key);
    (void)context;
    return stored->epoch == 0 ? MESH_ENOPROCESS : snapshot(NULL, &stored->state, out);
}

static const mesh_store store = {.size = sizeof store, .save = save, .load = load};

/* ---- nodes ---- */

static void note_log(void *context, const mesh_log_event *event)
{
    (void)context;
    run.unanswered += strcmp(event->message, "recall timed out; messages may be out of order") == 0;
}

static void offer_on(mesh_node *node)
{
    serve_shards(node, game[0], SHARDS);
}

static void offer(uint32_t i)
{
    if (run.drains[i])
        membership_undrain(run.nodes[i]->membership);
    run.drains[i] = false;
    offer_on(run.nodes[i]);
}

static void start(uint32_t i)
{
    static const char *const names[NODES] = {"a@test", "b@test", "c@test", "d@test"};
    const mesh_module receiver = {.size = sizeof receiver,
                                  .name = "Receiver",
                                  .state_size = sizeof(struct receiver_state),
                                  .idle_timeout_ms = run.has_store && !run.slow ? IDLE_MS : 0,
                                  .handle_call = take_call,
                                  .handle_cast = take_cast,
                                  .handle_info = pay,
                                  .snapshot = run.has_store ? snapshot : NULL,
                                  .restore = run.has_store ? restore : NULL};
    run.drains[i] = false;
    run.nodes[i] = new_joined_node((mesh_node_options){
        .name = names[i], .drain_ms = PATIENCE_MS, .log = note_log, .store = run.has_store ? &store : NULL});
    assert_int_equal(mesh_register_module(run.nodes[i], &sink), MESH_OK);
    assert_int_equal(mesh_register_module(run.nodes[i], &receiver), MESH_OK);
    serve_shards(run.nodes[i], names[i], 1);
    mesh_test_advance(UINT64_C(3) * DELAY_MS); /* without discovery it would claim shards before it knows its peers */
    offer(i);
}

/* Restarts a node. The restarted node counts as another sender, so it starts only when the old one's messages are
 * handled. A stop ends the node's open calls, so these are answered first. */
static void restart(uint32_t i)
{
    for (int ms = 0; ms < CALM_MS && run.open_calls[i] > 0; ms++)
        mesh_test_advance(1);
    assert_int_equal(mesh_node_stop(run.nodes[i]), MESH_OK);
    for (int id = 0, ms = 0; id < IDS; id++)
        for (; ms < CALM_MS && run.flows[i][id].handled < run.flows[i][id].sent; ms++)
            mesh_test_advance(1);
    start(i);
}

static void change(void)
{
    const uint32_t i = 1 + below(NODES - 1), from = below(NODES);
    switch (below(CHANGES)) {
    case OFFER:
    case OFFER_TOO:
        offer(i);
        break;
    case TAKE_AWAY:
        assert_int_equal(mesh_unregister_capabilities(run.nodes[i], game, 1), MESH_OK);
        break;
    case DRAIN:
        run.drains[i] = true;
        membership_drain(run.nodes[i]->membership);
        break;
    case DELAY:
        mesh_test_delay(run.nodes[from], run.nodes[(from + i) % NODES], below(3) == 0 ? 0 : below(DELAY_MS));
        break;
    case PASSIVATE:
        (void)mesh_passivate(run.nodes[i], game[0], 0, NULL); /* The node may not have the capability. */
        break;
    default:
        if (below(4) == 0)
            restart(i);
        break;
    }
}

/* ---- a run ---- */

static void note_answer(void *context, int error, const mesh_result *result)
{
    (void)result;
    --*(int *)context;
    if (error != MESH_OK && run.faults++ == 0)
        print_error("seed %llu: a call ended with %s\n", (unsigned long long)run.seed, mesh_error_name(error));
}

static void send_as(uint32_t sender, uint32_t id, bool call)
{
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{~i, ~i, ~i}", (int64_t)sender, (int64_t)id, ++run.flows[sender][id].sent),
                     MESH_OK);
    const mesh_request request = {.module = "Receiver",
                                  .capability = game[0],
                                  .id = {&"abcdefgh"[id], 1},
                                  .payload = mesh_buf_term(&message),
                                  .timeout_ms = PATIENCE_MS};
    run.open_calls[sender] += call;
    assert_int_equal(call ? mesh_call_async(run.nodes[sender], &request, note_answer, &run.open_calls[sender])
                          : mesh_cast(run.nodes[sender], &request),
                     MESH_OK);
    mesh_buf_fini(&message);
}

static void send_one(uint32_t sender, uint32_t id)
{
    send_as(sender, id, below(4) == 0);
}

static void check_complete(void)
{
    for (int sender = 0; sender < NODES; sender++)
        for (int id = 0; id < IDS; id++) {
            const struct flow *s = &run.flows[sender][id];
            if (s->handled != s->sent && run.faults++ == 0)
                print_error("seed %llu: id %d has handled %d of %d messages from node %d\n",
                            (unsigned long long)run.seed, id, (int)s->handled, (int)s->sent, sender);
        }
}

static void begin(uint64_t seed, enum variant variant)
{
    run = (struct run){.seed = seed,
                       .random = seed,
                       .slow = variant == BUSY || variant == BUSY_WITH_STORE,
                       .has_store = variant == IDLE_WITH_STORE || variant == BUSY_WITH_STORE};
    mesh_test_begin(seed);
    for (uint32_t i = 0; i < NODES; i++)
        start(i);
    mesh_test_advance(2000);
}

/* Ends the run. Returns whether every message was handled, and in order. */
static bool end(void)
{
    mesh_test_advance(CALM_MS);
    check_complete();
    mesh_test_end();
    return run.faults == 0;
}

static bool play(uint64_t seed, enum variant variant)
{
    begin(seed, variant);
    for (int round = 0; round < ROUNDS; round++) {
        if (below(4) == 0)
            change();
        for (int i = 0; i < BURST; i++) {
            const uint32_t sender = below(NODES), id = below(IDS);
            for (uint32_t count = 1 + below(3); count > 0; count--) {
                send_one(sender, id);
                for (uint32_t steps = below(4); steps > 0; steps--)
                    (void)mesh_test_step();
            }
        }
        if (below(2) == 0)
            mesh_test_advance(below(100));
    }
    return end() && run.unanswered == 0;
}

static void play_seeds(enum variant variant)
{
    const uint64_t seeds = random_seeds(8);
    uint64_t failed = 0, without_moves = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        failed += !play(seed, variant);
        without_moves += run.moves == 0;
    }
    assert_int_equal(failed, 0);
    assert_in_range(without_moves, 0, seeds / 100);
}

TEST(order_holds_while_idle_receivers_move)
{
    play_seeds(IDLE);
}

TEST(order_holds_while_busy_receivers_move)
{
    play_seeds(BUSY);
}

TEST(order_and_states_hold_with_a_slow_store)
{
    play_seeds(BUSY_WITH_STORE);
}

/* Sends messages from the first node until one is handled on another node. Returns that id, and sets *holder to its
 * node. */
static uint32_t send_to_another_node(mesh_node **holder)
{
    for (uint32_t id = 0; id < IDS; id++) {
        send_one(0, id);
        mesh_test_settle();
        *holder = run.flows[0][id].at;
        if (*holder != run.nodes[0])
            return id;
    }
    fail();
    return 0;
}

/* A cast waits at most CAST_WAIT_MS for a shard's holder, but without a limit for a busy process. */
TEST(casts_outlast_a_long_handler_that_moves)
{
    mesh_node *holder;
    begin(1, IDLE);
    const uint32_t id = send_to_another_node(&holder);
    run.stay_ms = 3 * CAST_WAIT_MS;
    send_one(0, id);
    mesh_test_settle();
    membership_drain(holder->membership);
    for (uint32_t i = 0; i < 10 * NODES; i++) {
        send_one(i % NODES, id);
        mesh_test_advance(i % 3 == 0 ? 0 : 100);
    }
    assert_int_equal(run.flows[0][id].handled, 2);
    assert_true(end() && run.moves > 0);
}

enum { PHASE_MS = 4000 };

/* Unregisters the capability on all nodes but one, and waits until that node has all shards. */
static void move_all_to(mesh_node *node)
{
    offer_on(node);
    for (uint32_t i = 0; i < NODES; i++)
        if (run.nodes[i] != node)
            assert_int_equal(mesh_unregister_capabilities(run.nodes[i], game, 1), MESH_OK);
    mesh_test_advance(PHASE_MS);
}

/* Moves the shards from the first node to the second, and then to the third. The link from the first to the third is
 * slow, so a request that is forwarded on it would be overtaken. */
static void move_twice(void)
{
    move_all_to(run.nodes[1]);
    mesh_test_delay(run.nodes[0], run.nodes[2], SLOW_MS);
    move_all_to(run.nodes[2]);
}

static void cast_for_a_while(uint32_t sender, uint32_t id)
{
    for (int ms = 0; ms < 2 * PHASE_MS; ms += 20) {
        send_as(sender, id, false);
        mesh_test_advance(20);
    }
}

/* A process's mailbox gets a release, the message that sends a deferred reply, and a second release. The first release
 * reopens the mailbox, so new requests queue behind the second, and must still be handled in order. */
TEST(a_second_release_waits_for_admitted_requests)
{
    begin(1, IDLE);
    move_all_to(run.nodes[0]);
    run.defer_ms = PHASE_MS;
    send_as(3, 0, true);
    mesh_test_settle();
    run.stay_ms = 5 * PHASE_MS;
    send_as(3, 0, false);
    mesh_test_settle();
    move_all_to(run.nodes[1]);
    move_all_to(run.nodes[0]);
    move_twice();
    run.stay_ms = SLOW_MS; /* This delays the handler that sends the deferred reply. */
    cast_for_a_while(3, 0);
    assert_true(end() && run.moves > 0);
}

TEST(a_request_that_arrives_during_a_passivation_keeps_its_place)
{
    begin(1, IDLE_WITH_STORE);
    move_all_to(run.nodes[0]);
    send_as(3, 0, false);
    mesh_test_settle();
    run.store_ms = 3 * PHASE_MS;
    mesh_test_advance(PHASE_MS);
    assert_int_equal(run.store_ms, 0); /* the save has begun */
    send_as(3, 0, false);
    mesh_test_settle();
    move_twice();
    cast_for_a_while(3, 0);
    assert_true(end() && run.moves > 0);
}

TEST(a_recall_has_a_deadline)
{
    mesh_node *holder;
    begin(1, IDLE);
    assert_int_equal(mesh_unregister_capabilities(run.nodes[0], game, 1), MESH_OK); /* a new holder recalls at once */
    mesh_test_advance(2000);
    const uint32_t id = send_to_another_node(&holder);
    membership_drain(holder->membership);
    mesh_test_advance(2000);
    mesh_test_delay(holder, run.nodes[0], RECALL_WAIT_MS + 1000);
    send_one(0, id);
    mesh_test_advance(RECALL_WAIT_MS - 100);
    assert_int_equal(run.flows[0][id].handled, 1);
    mesh_test_advance(200);
    assert_int_equal(run.flows[0][id].handled, 2);
    assert_int_equal(run.unanswered, 1);
    mesh_test_heal();
    assert_true(end() && run.moves > 0);
}
