/* The table of chaos scenarios, and their setup. See scenarios.h. A scenario's index in the table and the seed
 * determine its number of workers. */
#include "scenarios.h"

#include "chaos/plays/plays.h"

/* ---- the table --------------------------------------------------------------------------------------------------- */

/* Two common sets of guarantees. FLAWLESS: callers notice nothing. DURABLE: what durable processes keep under any
 * fault. */
#define FLAWLESS .none_failed = true, .never_doubled = true, .linearizable = true, .casts_in_order = true
#define DURABLE .none_missing = true, .linearizable = true

const struct scenario scenarios[] = {
    {.name = "join",
     .about = "nodes join one after the other",
     .callers = 1,
     .whole = {16, 1, 15},
     .brief = {4, 2, 2},
     .guarantees = {FLAWLESS, .moved_ratio_max = 1.1},
     .play = play_join},
    {.name = "drain",
     .about = "nodes are drained (SIGTERM)",
     .callers = 1,
     .whole = {16, 16, 15},
     .brief = {4, 4, 2},
     .guarantees = {FLAWLESS, .moved_ratio_max = 1.1},
     .play = play_drain},
    {.name = "rolling",
     .about = "each node is drained and restarted",
     .callers = 1,
     .whole = {5, 5, 5},
     .brief = {3, 3, 3},
     .guarantees = {FLAWLESS, .moved_ratio_max = 1.1},
     .play = play_rolling},
    {.name = "last",
     .about = "all nodes but one are drained, and come back",
     .callers = 1,
     .whole = {5, 5, 8},
     .brief = {3, 3, 4},
     .guarantees = {FLAWLESS, .moved_ratio_max = 1.1},
     .play = play_last},
    {.name = "late",
     .about = "a node's discovery is answered after 4 s",
     .network = STAGE_BRIDGED,
     .callers = 1,
     .whole = {5, 5, 5},
     .brief = {3, 3, 1},
     .guarantees = {FLAWLESS, .moved_ratio_max = 1.1},
     .play = play_late},
    {.name = "kill",
     .about = "a node is killed (-9) and restarted",
     .callers = 1,
     .whole = {5, 5, 50},
     .brief = {3, 3, 2},
     .guarantees = {.never_doubled = true, .outage_ms_max = 250},
     .play = play_kill},
    {.name = "kill_many",
     .about = "one of sixteen nodes is killed (-9)",
     .callers = 1,
     .whole = {16, 16, 10},
     .brief = {4, 4, 1},
     /* No outage limit, because the time depends on the cores that the nodes share. */
     .guarantees = {.never_doubled = true},
     .play = play_kill},
    {.name = "stop",
     .about = "a node is stopped for 10 s (SIGSTOP)",
     .callers = 1,
     .whole = {5, 5, 3},
     .brief = {3, 3, 1},
     .guarantees = {.never_superseded = true, .outage_ms_max = 5000},
     .play = play_stop},
    {.name = "silent",
     .about = "a node is killed, and its address goes silent",
     .network = STAGE_BRIDGED,
     .quick = true,
     .callers = 1,
     .whole = {4, 4, 1},
     .brief = {3, 3, 1},
     .guarantees = {.never_doubled = true, .prompt = true},
     .play = play_silent},
    {.name = "silent_majority",
     .about = "a node is reset and then hears nothing, with a majority policy",
     .network = STAGE_BRIDGED,
     .majority = true,
     .quick = true,
     .callers = 1,
     .whole = {4, 4, 1},
     .guarantees = {.minority_refuses = true, .prompt = true},
     .play = play_isolated},
    {.name = "stop_majority",
     .about = "a node is stopped for 6 s, with a majority policy",
     .majority = true,
     .quick = true,
     .callers = 1,
     .whole = {4, 4, 1},
     .guarantees = {.never_superseded = true},
     .play = play_stop},
    {.name = "reset",
     .about = "all connections of a node are reset",
     .network = STAGE_BRIDGED,
     .callers = 1,
     .whole = {5, 5, 60},
     .brief = {3, 3, 6},
     .guarantees = {FLAWLESS, .outage_ms_max = 250},
     .play = play_reset},
    {.name = "reset_return",
     .about = "a returning node is reset during its handshakes",
     .network = STAGE_ROUTED,
     .quick = true,
     .callers = 1,
     .whole = {3, 3, 6},
     .guarantees = {FLAWLESS},
     .play = play_reset_return},
    {.name = "slow",
     .about = "a join, a drain and resets on links with 50 ms of delay",
     .network = STAGE_ROUTED,
     .quick = true,
     .callers = 1,
     .whole = {4, 3, 4},
     .guarantees = {FLAWLESS},
     .play = play_slow},
    {.name = "slow_kill",
     .about = "a kill on links with 50 ms of delay",
     .network = STAGE_ROUTED,
     .quick = true,
     .callers = 1,
     .whole = {4, 4, 1},
     .guarantees = {.never_doubled = true, .outage_ms_max = 1500},
     .play = play_slow_kill},
    {.name = "partition",
     .about = "two nodes and three are cut for 10 s",
     .network = STAGE_BRIDGED,
     .callers = 2,
     .whole = {5, 5, 2},
     .brief = {5, 5, 1},
     .play = play_partition},
    {.name = "partition_one_way",
     .about = "two nodes do not hear three for 10 s",
     .network = STAGE_BRIDGED,
     .callers = 2,
     .whole = {5, 5, 2},
     .brief = {5, 5, 1},
     .play = play_one_way},
    {.name = "partition_majority",
     .about = "the same as partition, served by a majority",
     .network = STAGE_BRIDGED,
     .majority = true,
     .callers = 2,
     .whole = {5, 5, 2},
     .brief = {5, 5, 1},
     .guarantees = {.minority_refuses = true},
     .play = play_majority},
    {.name = "partial",
     .about = "some pairs of nodes are cut, and the cuts change",
     .network = STAGE_BRIDGED,
     .quick = true,
     .callers = 1,
     .whole = {4, 4, 2},
     .guarantees = {.prompt = true},
     .play = play_partial},
    {.name = "partial_majority",
     .about = "the same, with a majority policy",
     .network = STAGE_BRIDGED,
     .majority = true,
     .quick = true,
     .callers = 1,
     .whole = {4, 4, 4},
     .guarantees = {.prompt = true},
     .play = play_partial},
    {.name = "snapshot_clock",
     .about = "a node's clock steps, and it restarts, with snapshots in PostgreSQL",
     .store = SCENARIO_SNAPSHOTS,
     .steps_clock = true,
     .quick = true,
     .callers = 1,
     .whole = {3, 3, 2},
     .guarantees = {FLAWLESS},
     .play = play_clock},
    {.name = "snapshot_faults",
     .about = "a kill and a partition, with snapshots in PostgreSQL",
     .network = STAGE_BRIDGED,
     .store = SCENARIO_SNAPSHOTS,
     .quick = true,
     .callers = 2,
     .whole = {4, 4, 2},
     .guarantees = {.checkpoints_stay = true},
     .play = play_snapshot_faults},
    {.name = "snapshot_majority",
     .about = "as partition_majority, with snapshots in PostgreSQL",
     .network = STAGE_BRIDGED,
     .store = SCENARIO_SNAPSHOTS,
     .majority = true,
     .quick = true,
     .callers = 2,
     .whole = {5, 5, 1},
     .guarantees = {.checkpoints_stay = true, .minority_refuses = true},
     .play = play_snapshot_majority},
    {.name = "store_rolling",
     .about = "as rolling, with durable accounts in PostgreSQL",
     .store = SCENARIO_DURABLE,
     .quick = true,
     .callers = 1,
     .whole = {3, 3, 3},
     .guarantees = {DURABLE, .none_failed = true, .never_doubled = true},
     .play = play_rolling},
    {.name = "store_kill",
     .about = "as kill, with durable accounts in PostgreSQL",
     .store = SCENARIO_DURABLE,
     .callers = 1,
     .whole = {5, 5, 20},
     .guarantees = {DURABLE},
     .play = play_kill},
    {.name = "store_partition",
     .about = "as partition, and both sides reach PostgreSQL",
     .network = STAGE_BRIDGED,
     .store = SCENARIO_DURABLE,
     .callers = 2,
     .whole = {5, 5, 2},
     .guarantees = {DURABLE},
     .play = play_partition},
    {.name = "store_majority",
     .about = "as partition_majority, with durable accounts",
     .network = STAGE_BRIDGED,
     .store = SCENARIO_DURABLE,
     .majority = true,
     .quick = true,
     .callers = 2,
     .whole = {5, 5, 1},
     .guarantees = {DURABLE, .minority_refuses = true},
     .play = play_majority},
    {.name = "store_slow",
     .about = "as store_partition, and PostgreSQL answers one side late",
     .network = STAGE_ROUTED,
     .store = SCENARIO_DURABLE,
     .hot = true,
     .quick = true,
     .callers = 2,
     .whole = {3, 3, 1},
     .guarantees = {DURABLE},
     .play = play_store_slow},
    {.name = "store_away",
     .about = "PostgreSQL is restarted, loses connections, is away for 7 s",
     .store = SCENARIO_DURABLE,
     .callers = 1,
     .whole = {5, 5, 8},
     .guarantees = {DURABLE},
     .play = play_store_away},
    {.name = "store_storm",
     .about = "all of these at once",
     .network = STAGE_BRIDGED,
     .store = SCENARIO_DURABLE,
     .callers = 2,
     .whole = {5, 5, 5},
     .brief = {3, 3, 1},
     .guarantees = {DURABLE},
     .play = play_store_storm},
    {.name = "failover",
     .about = "PostgreSQL and its synchronous standby fail and change roles",
     .store = SCENARIO_DURABLE,
     .replicated = true,
     .by_name = true,
     .quick = true,
     .callers = 1,
     .whole = {3, 3, 7},
     .brief = {3, 3, 1},
     .guarantees = {DURABLE, .service_ms_max = 15000},
     .play = play_failover},
    {.name = "failover_pooled",
     .about = "as failover, with a pgbouncer on each host",
     .store = SCENARIO_DURABLE,
     .replicated = true,
     .pooled = true,
     .by_name = true,
     .quick = true,
     .callers = 1,
     .whole = {3, 3, 7},
     .brief = {3, 3, 1},
     .guarantees = {DURABLE, .service_ms_max = 15000},
     .play = play_failover},
};
const size_t scenario_count = sizeof scenarios / sizeof scenarios[0];

/* ---- setting up -------------------------------------------------------------------------------------------------- */

static void add_nodes(struct run *r, const struct scenario *s, size_t nodes)
{
    static const char *const aliases[] = {"n1", "n2",  "n3",  "n4",  "n5",  "n6",  "n7",  "n8",
                                          "n9", "n10", "n11", "n12", "n13", "n14", "n15", "n16"};
    static const char *const callers[] = {"load", "load2"};
    static const char *const accounts[] = {"accounts", NULL};
    r->fleet.majority_of = s->majority ? (uint32_t)(s->callers + nodes) : 0;
    for (size_t i = 0; i < s->callers && i < LOAD_NODES_MAX; i++)
        fleet_add(&r->fleet, callers[i], i, NULL);
    for (size_t i = 0; i < nodes; i++)
        fleet_add(&r->fleet, aliases[i], s->hot && i < PLAY_FIRST_SIDE_NODES ? 0 : s->callers + i, accounts);
}

/* Starts the nodes all at once, and lets them find each other. One of them becomes the epmd of its machine. */
static bool start(struct run *r, size_t count)
{
    const size_t first = play_first_node(r);
    bool done = true;
    for (size_t i = 0; i < count; i++)
        done = done && fleet_launch(&r->fleet, first + i);
    for (size_t i = 0; i < count; i++)
        done = done && fleet_await(&r->fleet, first + i, PLAY_READY_MS);
    return done;
}

static struct load_options load_of(const struct scenario *s, bool quick)
{
    static const char *const capabilities[] = {"accounts", NULL};
    struct load_options load = {.capabilities = capabilities,
                                .ids = quick ? 1024 : MESH_DEFAULT_SHARDS,
                                .rate = quick ? 1000 : 2800,
                                .watches = (uint32_t)((quick ? 40 : 100) / s->callers),
                                .pause_ms = 20,
                                .direct_rate = 200,
                                .cast_rate = s->guarantees.casts_in_order ? 1000 : 0,
                                .read_percent = 25,
                                /* A moving process drops its deferred replies, which would violate the guarantee that
                                 * no call fails. */
                                .deferred_percent = s->store == SCENARIO_DURABLE ? 20 : 0,
                                .ledgers = s->store == SCENARIO_DURABLE,
                                .calls_max = quick ? 500000 : 6000000};
    if (s->hot) {
        load.ids = 16;
        load.rate = 1600;
        load.watches = 0;
        load.read_percent = 97;
        load.deferred_percent = 50;
    }
    if (s->store == SCENARIO_SNAPSHOTS) { /* a lighter load, since each checkpoint and move waits for the store */
        load.ids = 128;
        load.rate = 200;
        load.watches = 4;
        load.direct_rate = 50;
        load.cast_rate /= 5;
    }
    if (s->replicated) {
        load.posts = true;
        load.ids = load.watches = 24;
        load.pause_ms = 1500;
        load.rate = 12;
        load.direct_rate = 24;
        load.read_percent = 40;
    }
    return load;
}

static bool start_store(struct run *r, const struct scenario *s)
{
    /* A short idle timeout, so that many calls must load their process from the store. */
    static const char *const short_lives[] = {"--idle-timeout-ms", "700", NULL};
    if (!s->replicated)
        return s->store == SCENARIO_IN_MEMORY || run_database(r);
    r->fleet.flags = short_lives;
    return run_replicated_database(r, s->pooled ? DATABASE_TRANSACTION_POOL : DATABASE_DIRECT);
}

bool scenario_play(const struct scenario *s, const struct run_options *options, struct run *r)
{
    const struct extent *extent = options->brief && s->brief.nodes > 0 ? &s->brief : &s->whole;
    if (!run_init(r, options, s->name, s->network, s->callers + extent->nodes, run_workers((size_t)(s - scenarios))))
        return false;
    r->quick = options->brief || s->quick;
    r->steps = extent->steps;
    add_nodes(r, s, extent->nodes);
    if (s->store == SCENARIO_DURABLE)
        r->fleet.module = options->durable;
    if (!start_store(r, s) || !run_folder(r))
        return false;
    if (s->steps_clock && !fleet_set_clock(&r->fleet, play_first_node(r), 0))
        return false;
    const struct load_options load = load_of(s, r->quick);
    if (!start(r, extent->started) || !run_load(r, &load) || !load_warm(&r->load, PLAY_READY_MS))
        return false;
    play_settle(r);
    if (s->guarantees.never_doubled)
        run_begin_stable_period(r, 0);
    load_begin(&r->load);
    run_wait(r, 1000);
    const bool played = s->play(r);
    load_end(&r->load);
    return played;
}
