/* Property test: no acknowledged update is lost. It runs complete nodes, whereas tests/simulated/sim models the runtime
 * and the stores.
 *
 * Each call adds a unique number to a set. Capabilities are registered and unregistered faster than handlers finish,
 * nodes restart, and connections break or are partitioned. At the end every acknowledged number must be in its set. If
 * two sides changed the same set, either the module's `conflict` merged both versions, or the later change won and the
 * other was logged. Some variants add wall clock faults, checkpoints, restarts of the whole cluster, or a slow store.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "base/util/bytes.h"
#include "node/testkit/world.h"
#include "simulated/property/slow_store.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/random.h"

enum { NODES = 4, IDS = 6, SHARDS = 4, CALLS = 256 };

enum {
    SLOW_MS = 1500,    /* the longest duration of a handler, or delay of a deferred reply */
    DELAY_MS = 150,    /* the longest latency of a link */
    STORE_MS = 400,    /* the longest duration of a save or a load in the slow store */
    SILENCE_MS = 5000, /* the longest wait before a cut heals */
    CLOSE_MS = 1500,   /* If two changes are this close in time, either may count as the later one. */
    CALM_MS = 10000,
    PATIENCE_MS = 60000,
};

enum change { OFFER, OFFER_TOO, TAKE_AWAY, DELAY, PASSIVATE, RESTART, BREAK, CUT, CUT_ONE_WAY, HEAL, CHANGES };

/* The sets of changes that a run may make, as bits. Runs with faults restart no nodes, because a node that stops while
 * it is cut off loses its states. */
enum {
    PEACE = (1 << BREAK) - 1,
    BREAKS = (PEACE & ~(1 << RESTART)) | 1 << BREAK,
    CUTS = ((1 << CHANGES) - 1) & ~(1 << RESTART),
};

struct kind {
    uint32_t changes;
    bool unites;             /* The module has a `conflict` callback, which merges the sets. */
    bool clocks;             /* wall clocks are wrong and step, and some handlers make a checkpoint */
    const mesh_store *store; /* the store that the nodes share, or NULL to keep snapshots in memory */
};

struct set {
    uint8_t bits[CALLS / 8];
};

static struct run {
    struct kind kind;
    uint64_t seed, random;
    mesh_node *nodes[NODES];
    struct call {
        int id, handled;
        uint64_t changed_ms; /* when the number was added */
        uint64_t last_ms;    /* changed_ms, or when the deferred reply was sent, which may also count as a change */
        mesh_from from;      /* the caller, while the reply is deferred */
        bool answered;
    } calls[CALLS];
    struct shelf {
        uint64_t epoch; /* 0 if nothing is stored */
        struct set set;
    } shelves[IDS];
    bool logged[IDS];
    uint64_t muted_ms; /* when the log's rate limit last reported that it has dropped lines about conflicts */
    int lines, conflicts, refusals;
} run;

static const char *const game[] = {"game"};

static uint32_t below(uint32_t n)
{
    return (uint32_t)random_below(&run.random, n);
}

static int number_of(mesh_bytes id)
{
    return *(const char *)id.data - 'a';
}

/* ---- the modules ---- */

/* A module that never replies, so that a call to it blocks a handler. Each node serves it in a capability that is named
 * after the node. */
static const mesh_module sink = {.size = sizeof sink, .name = "Sink", .handle_call = never_reply};

static void stay_in_handler(mesh_node *node, uint32_t ms)
{
    const mesh_request request = {
        .module = "Sink", .capability = mesh_node_name(node), .id = mesh_str("sink"), .timeout_ms = ms};
    mesh_result result;
    (void)mesh_call(node, &request, &result);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const mesh_bytes bits = {state, sizeof(struct set)};
    (void)self;
    return mesh_build(out, "~b", bits);
}

static int unite(mesh_process *self, void *state, mesh_term other)
{
    struct set *set = state;
    mesh_bytes bits;
    (void)self;
    assert_int_equal(mesh_match(other, "~b", &bits), MESH_OK);
    for (size_t i = 0; i < sizeof set->bits; i++)
        set->bits[i] |= ((const uint8_t *)bits.data)[i];
    return MESH_OK;
}

static int conflict(mesh_process *self, void *state, mesh_term other)
{
    run.conflicts++;
    return unite(self, state, other);
}

/* Adds a number, at once or after a wait inside the handler, and answers at once or by a timer. The message nil reads
 * the set. */
static int add(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct set *set = state;
    const mesh_bytes bits = {set, sizeof *set};
    int64_t number, wait_ms, owe_ms;
    mesh_pid pid;
    if (mesh_match(message, "{~i, ~i, ~i}", &number, &wait_ms, &owe_ms) != MESH_OK)
        return mesh_replyf(from, "~b", bits);
    if (wait_ms > 0)
        stay_in_handler(mesh_process_node(self), (uint32_t)wait_ms);
    set->bits[number / 8] |= (uint8_t)(1 << number % 8);
    run.calls[number].handled++;
    if (run.kind.clocks && number % 5 == 0)
        mesh_checkpoint(self);
    run.calls[number].changed_ms = run.calls[number].last_ms = mesh_test_now_ms();
    if (owe_ms == 0)
        return mesh_replyf(from, ":ok");
    run.calls[number].from = from;
    mesh_self(self, &pid);
    return mesh_send_after(mesh_process_node(self), (uint64_t)owe_ms, &pid, message, NULL);
}

static int pay(mesh_process *self, void *state, mesh_term message)
{
    int64_t number;
    (void)self, (void)state;
    assert_int_equal(mesh_match(message, "{~i, _, _}", &number), MESH_OK);
    run.calls[number].last_ms = mesh_test_now_ms();
    return mesh_replyf(run.calls[number].from, ":ok");
}

/* ---- a custom store ---- */

/* Every change adds a new number, so a state's ancestors are its proper subsets. */
static bool is_ancestor(const struct set *old, const struct set *of)
{
    for (size_t i = 0; i < sizeof old->bits; i++)
        if ((old->bits[i] & ~of->bits[i]) != 0)
            return false;
    return memcmp(old, of, sizeof *old) != 0;
}

static int shelf_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    struct shelf *s = &run.shelves[number_of(key->id)];
    struct set set = {{0}};
    (void)context;
    if (s->epoch > epoch)
        return MESH_EMOVED;
    unite(NULL, &set, saved);
    if (is_ancestor(&set, &s->set))
        fail_msg("seed %llu: a state has replaced its descendant", (unsigned long long)run.seed);
    *s = (struct shelf){epoch, set};
    return MESH_OK;
}

static int shelf_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    const struct shelf *s = &run.shelves[number_of(key->id)];
    (void)context;
    return s->epoch == 0 ? MESH_ENOPROCESS : snapshot(NULL, &s->set, out);
}

static int shelf_epoch_of(void *context, const mesh_store_key *key, uint64_t *epoch)
{
    (void)context;
    *epoch = run.shelves[number_of(key->id)].epoch;
    return *epoch == 0 ? MESH_ENOPROCESS : MESH_OK;
}

static const mesh_store shelves = {
    .size = sizeof shelves, .save = shelf_save, .load = shelf_load, .epoch_of = shelf_epoch_of};
static const mesh_store shelves_without_epochs = {.size = sizeof shelves, .save = shelf_save, .load = shelf_load};

static void maybe_wait_for_store(void)
{
    slow_store_wait(below(2) == 0 ? 0 : below(STORE_MS));
}

/* Some saves fail, before or after they take effect. */
static int slow_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term saved)
{
    maybe_wait_for_store();
    const int rc = below(16) == 0 ? MESH_ESYSTEM : shelf_save(context, key, epoch, saved);
    maybe_wait_for_store();
    return below(16) == 0 ? MESH_ESYSTEM : rc;
}

static int slow_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    maybe_wait_for_store();
    return shelf_load(context, key, out);
}

static const mesh_store slow_shelves = {
    .size = sizeof shelves, .save = slow_save, .load = slow_load, .epoch_of = shelf_epoch_of};

/* ---- nodes ---- */

static void note_log(void *context, const mesh_log_event *event)
{
    static const char conflict_line[] = "conflicting process states; keeping the later change";
    (void)context;
    run.refusals += strcmp(event->message, "cannot save snapshot") == 0 ||
                    strcmp(event->message, "cannot store migrated snapshot") == 0;
    if (strcmp(event->message, "log messages suppressed by rate limit") == 0 &&
        bytes_equal_text(event->fields[0].bytes, conflict_line))
        run.muted_ms = mesh_test_now_ms();
    if (strcmp(event->message, conflict_line) != 0)
        return;
    assert_string_equal(event->fields[event->count - 1].key, "id");
    run.logged[number_of(event->fields[event->count - 1].bytes)] = true;
    run.lines++;
}

static void offer(mesh_node *node)
{
    serve_shards(node, game[0], SHARDS);
}

/* Returns a random error of a wall clock: none, or some seconds, hours or years in either direction. */
static int64_t random_skew_ms(void)
{
    static const int64_t units_ms[] = {0, 0, 1000, 3600000, INT64_C(31536000000)};
    const int64_t unit_ms = units_ms[below(5)];
    return unit_ms * ((int64_t)below(41) - 20);
}

static void start(uint32_t i)
{
    static const char *const names[NODES] = {"a@test", "b@test", "c@test", "d@test"};
    const mesh_module numbers = {.size = sizeof numbers,
                                 .name = "Numbers",
                                 .state_size = sizeof(struct set),
                                 .handle_call = add,
                                 .handle_info = pay,
                                 .snapshot = snapshot,
                                 .restore = unite,
                                 .conflict = run.kind.unites ? conflict : NULL};
    world_set_skew(world_here(__func__), NULL, run.kind.clocks ? random_skew_ms() : 0);
    run.nodes[i] = new_joined_node(
        (mesh_node_options){.name = names[i], .drain_ms = PATIENCE_MS, .log = note_log, .store = run.kind.store});
    assert_int_equal(mesh_register_module(run.nodes[i], &sink), MESH_OK);
    assert_int_equal(mesh_register_module(run.nodes[i], &numbers), MESH_OK);
    serve_shards(run.nodes[i], names[i], 1);
    /* Without discovery, the node would otherwise take the shards of peers that it has not heard from yet. */
    mesh_test_advance(UINT64_C(3) * DELAY_MS);
    offer(run.nodes[i]);
}

/* Stops a node gracefully and starts it again, while another node has the capability. */
static void restart(uint32_t i, mesh_node *other)
{
    offer(other);
    mesh_test_advance(UINT64_C(2) * DELAY_MS);
    assert_int_equal(mesh_node_stop(run.nodes[i]), MESH_OK);
    start(i);
}

static void restart_all(void)
{
    for (uint32_t i = 0; i < NODES; i++)
        assert_int_equal(mesh_node_stop(run.nodes[i]), MESH_OK);
    for (uint32_t i = 0; i < NODES; i++)
        start(i);
}

/* The test's own clock steps too: a node reads it inside the functions that the test calls. */
static void disturb_clocks(void)
{
    if (below(8) == 0) {
        const int64_t skew_ms = random_skew_ms();
        world_set_skew(world_here(__func__), below(4) != 0 ? run.nodes[below(NODES)] : NULL, skew_ms);
    }
    if (run.kind.changes == PEACE && run.kind.store != NULL && below(64) == 0)
        restart_all();
}

static void change(void)
{
    const uint32_t i = below(NODES), what = below(CHANGES);
    mesh_node *node = run.nodes[i], *other = run.nodes[(i + 1 + below(NODES - 1)) % NODES];
    if (!(run.kind.changes >> what & 1))
        return;
    switch (what) {
    case OFFER:
    case OFFER_TOO:
        offer(node);
        break;
    case TAKE_AWAY:
        assert_int_equal(mesh_unregister_capabilities(node, game, 1), MESH_OK);
        break;
    case DELAY:
        mesh_test_delay(node, other, below(2) == 0 ? 0 : below(DELAY_MS));
        break;
    case PASSIVATE:
        (void)mesh_passivate(node, game[0], 0, NULL); /* The node may not have the capability. */
        break;
    case RESTART:
        if (below(4) == 0)
            restart(i, other);
        break;
    case BREAK:
        mesh_test_break(node, other);
        break;
    case CUT:
        mesh_test_cut(node, other);
        break;
    case CUT_ONE_WAY:
        mesh_test_cut_one_way(node, other);
        break;
    default:
        mesh_test_advance(below(2) == 0 ? 0 : below(SILENCE_MS));
        mesh_test_heal();
        break;
    }
}

/* ---- a run ---- */

static mesh_request request_to(int id, mesh_term message)
{
    return (mesh_request){.module = "Numbers",
                          .capability = game[0],
                          .id = {&"abcdefgh"[id], 1},
                          .payload = message,
                          .timeout_ms = PATIENCE_MS};
}

static void note_answer(void *context, int error, const mesh_result *result)
{
    (void)result;
    ((struct call *)context)->answered = error == MESH_OK;
}

static void call(int64_t number)
{
    struct call *c = &run.calls[number];
    const int64_t wait_ms = below(10) == 0 ? below(SLOW_MS) : 0;
    const int64_t owe_ms = below(20) == 0 ? below(SLOW_MS) : 0;
    mesh_buf message;
    c->id = (int)below(IDS);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{~i, ~i, ~i}", number, wait_ms, owe_ms), MESH_OK);
    const mesh_request request = request_to(c->id, mesh_buf_term(&message));
    /* The call fails if no node has the capability. */
    (void)mesh_call_async(run.nodes[below(NODES)], &request, note_answer, c);
    mesh_buf_fini(&message);
}

static bool has(const struct set *set, int number)
{
    return set->bits[number / 8] >> number % 8 & 1;
}

/* Whether a call's number may be missing from the final set. last_ms is the time of the latest change in that set. If
 * both sides save in a store, only the store knows of the conflict, so no log line is required. */
static bool may_be_missing(const struct call *c, uint64_t last_ms)
{
    const bool told = run.logged[c->id] || run.muted_ms > c->changed_ms;
    if (!c->answered)
        return true;
    if (run.kind.changes == PEACE || c->changed_ms > last_ms + CLOSE_MS)
        return false;
    return run.kind.store != NULL || (!run.kind.unites && told);
}

static void check(uint64_t seed, int id)
{
    const mesh_request request = request_to(id, (mesh_term){0});
    struct set set = {{0}};
    mesh_result result;
    uint64_t last_ms = 0;
    assert_int_equal(mesh_call(run.nodes[id % NODES], &request, &result), MESH_OK);
    unite(NULL, &set, result.value);
    mesh_result_release(&result);
    for (int n = 0; n < CALLS; n++)
        if (has(&set, n) && run.calls[n].last_ms > last_ms)
            last_ms = run.calls[n].last_ms;
    for (int n = 0; n < CALLS; n++) {
        assert_in_range(run.calls[n].handled, run.calls[n].answered, 1);
        if (run.calls[n].id == id && !has(&set, n) && !may_be_missing(&run.calls[n], last_ms))
            fail_msg("seed %llu: %d is missing in %c", (unsigned long long)seed, n, 'a' + id);
    }
}

/* Plays one seed. Returns whether two states of a process have conflicted. */
static bool play(uint64_t seed, struct kind kind)
{
    int answered = 0;
    run = (struct run){.kind = kind, .seed = seed, .random = seed};
    mesh_test_begin(seed);
    for (uint32_t i = 0; i < NODES; i++)
        start(i);
    for (int number = 0; number < CALLS; number++) {
        call(number);
        if (below(2) == 0)
            change();
        if (kind.clocks)
            disturb_clocks();
        mesh_test_advance(below(2) == 0 ? 0 : below(60));
    }
    mesh_test_heal();
    for (int i = 0; i < NODES; i++)
        offer(run.nodes[i]);
    mesh_test_advance(CALM_MS);
    for (int id = 0; id < IDS; id++)
        check(seed, id);
    mesh_test_end();
    for (int n = 0; n < CALLS; n++)
        answered += run.calls[n].answered;
    assert_true(answered > CALLS / 8);
    return run.conflicts + run.lines + run.refusals > 0;
}

/* Returns the number of runs in which two states of a process have conflicted. */
static uint64_t play_seeds(uint64_t seeds, struct kind kind)
{
    uint64_t met = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++)
        met += play(seed, kind);
    return met;
}

/* Plays further seeds if the first few, as under a sanitizer, have merged no states. */
static void play_until_merged(uint64_t seeds, struct kind kind)
{
    for (bool merged = play_seeds(seeds, kind) > 0; !merged; merged = play(++seeds, kind))
        assert_true(seeds < 50);
}

/* Even without faults, a process may conflict with its own earlier state, though seldom. See
 * docs/reference/guarantees.md. */
TEST(no_update_is_lost_without_faults)
{
    const uint64_t seeds = random_seeds(5);
    assert_in_range(play_seeds(seeds, (struct kind){.changes = PEACE}), 0, seeds / 200);
    assert_in_range(play_seeds(seeds, (struct kind){.changes = PEACE, .store = &shelves}), 0, seeds / 200);
}

TEST(conflict_callback_receives_every_losing_version)
{
    play_until_merged(random_seeds(10), (struct kind){.changes = BREAKS, .unites = true});
    play_until_merged(random_seeds(5), (struct kind){.changes = CUTS, .unites = true});
    play_until_merged(random_seeds(3), (struct kind){.changes = CUTS, .unites = true, .clocks = true});
}

TEST(later_change_wins_without_a_conflict_callback)
{
    (void)play(904, (struct kind){.changes = BREAKS}); /* the losing side sends a deferred reply last */
    play_until_merged(random_seeds(10), (struct kind){.changes = BREAKS});
    play_until_merged(random_seeds(5), (struct kind){.changes = CUTS});
    play_until_merged(random_seeds(5), (struct kind){.changes = CUTS, .store = &shelves});
}

/* With a slow store, migrated snapshots are saved in the background, and later messages overtake their
 * acknowledgements. */
TEST(a_slow_store_loses_no_update)
{
    const uint64_t seeds = random_seeds(3);
    (void)play_seeds(seeds, (struct kind){.changes = PEACE, .store = &slow_shelves});
    (void)play_seeds(seeds, (struct kind){.changes = BREAKS, .store = &slow_shelves});
}

TEST(clock_skew_loses_no_update)
{
    const mesh_store *const stores[] = {NULL, &shelves, &shelves_without_epochs};
    const uint64_t seeds = random_seeds(3);
    for (size_t i = 0; i < sizeof stores / sizeof stores[0]; i++)
        assert_in_range(play_seeds(seeds, (struct kind){.changes = PEACE, .clocks = true, .store = stores[i]}), 0,
                        seeds / 200);
}

TEST(clock_skew_does_not_decide_which_change_wins)
{
    const mesh_store *const stores[] = {NULL, &shelves};
    for (size_t i = 0; i < sizeof stores / sizeof stores[0]; i++)
        play_until_merged(random_seeds(3), (struct kind){.changes = CUTS, .clocks = true, .store = stores[i]});
}
