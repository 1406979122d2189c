/* Scripted simulations: one counterexample for each protocol rule, and proof that the checks fail when rules are
 * off. */

#include "simulated/sim/sim.h"
#include "support/check.h"
#include "support/rounds.h"

enum { SHARDS = 256, CONVERGED_MS = 2500, SETTLE_MS = 5000 };

/* Starts `up` of the run's `nodes`, and lets them converge. Random faults are off. */
static struct sim *scene(uint16_t nodes, uint16_t up, uint32_t rules_off, uint32_t majority_of)
{
    struct sim_options options = {.seed = 42, .nodes = nodes, .seconds = 60, .shards = SHARDS};
    options.rules_off = rules_off;
    options.majority_of = majority_of;
    struct sim *sim = sim_create(&options);
    sim->scripted = true;
    for (uint16_t i = 0; i < up; i++)
        node_start(sim, i, 3);
    sim_run_until(sim, sim->now_ms + CONVERGED_MS);
    return sim;
}

static void wait_ms(struct sim *sim, uint32_t ms)
{
    sim_run_until(sim, sim->now_ms + ms);
}

static void set_capability(struct sim *sim, uint16_t node, uint32_t cap, bool on)
{
    node_begin(sim, &sim->nodes[node]);
    node_register(sim, node, cap, on);
    node_settle(sim, &sim->nodes[node]);
}

static void end_well(struct sim *sim)
{
    wait_ms(sim, SETTLE_MS);
    check_end(sim);
    if (sim_broken(&sim->result))
        print_error("%s\n", sim->result.first);
    assert_false(sim_broken(&sim->result));
    assert_true(sim->result.replies > 0);
    sim_destroy(sim);
}

static void cut_off(struct sim *sim, uint16_t a, uint16_t b)
{
    net_cut(sim, a, b);
    net_cut(sim, b, a);
}

static void heal(struct sim *sim, uint16_t a, uint16_t b)
{
    net_heal(sim, a, b);
    net_heal(sim, b, a);
}

/* Two nodes join a cluster of three, and link to it before they link to each other. The first already holds its shards
 * when the second joins, and the ring of five assigns some of them to the second. */
static uint64_t join_twice(uint32_t rules_off, struct sim **out)
{
    struct sim *sim = scene(5, 3, rules_off, 0);
    wire_of(sim, 3, 4)->not_before_ms = sim->now_ms + 1200;
    node_start(sim, 3, 3);
    wait_ms(sim, 500);
    node_start(sim, 4, 3);
    wait_ms(sim, 1500);
    *out = sim;
    return sim->result.doubled_holds;
}

TEST(two_joins_at_once)
{
    struct sim *sim;
    assert_int_equal(join_twice(0, &sim), 0);
    end_well(sim);
}

TEST(a_capability_that_is_announced_late)
{
    struct sim *sim = scene(4, 2, 0, 0);
    node_start(sim, 2, 1);
    node_start(sim, 3, 0);
    wait_ms(sim, 700);
    set_capability(sim, 2, 1, true);
    wait_ms(sim, 3); /* This is too short for all nodes to learn of the change. */
    set_capability(sim, 3, 0, true);
    set_capability(sim, 3, 1, true);
    end_well(sim);
}

/* The link between a joining node and each holder, and between two holders, breaks while shards move. */
TEST(a_link_flaps_during_a_claim)
{
    for (uint32_t ms = 60; ms < 400; ms += 20) {
        struct sim *sim = scene(4, 3, 0, 0);
        node_start(sim, 3, 3);
        wait_ms(sim, ms);
        net_break(sim, 3, (uint16_t)(ms / 20 % 3), 1, 30);
        wait_ms(sim, 5);
        net_break(sim, 0, 1, 1, 30);
        end_well(sim);
    }
}

/* Peers keep sending requests to a node that has unregistered. Each is forwarded a bounded number of times. */
TEST(a_capability_is_unregistered_while_views_lag)
{
    struct sim *sim = scene(4, 4, 0, 0);
    for (int round = 0; round < 6; round++) {
        set_capability(sim, (uint16_t)(round % 4), 0, false);
        wait_ms(sim, 150);
        set_capability(sim, (uint16_t)(round % 4), 0, true);
        wait_ms(sim, 40);
    }
    assert_in_range(sim->result.most_hops, 1, CLUSTER_HOPS_MAX + 2);
    assert_int_equal(sim->result.timeouts, 0);
    end_well(sim);
}

TEST(a_join_while_another_leaves)
{
    for (uint32_t ms = 0; ms < 200; ms += 25) {
        struct sim *sim = scene(4, 3, 0, 0);
        set_capability(sim, 0, 0, false);
        set_capability(sim, 0, 1, false);
        wait_ms(sim, ms);
        node_start(sim, 3, 3);
        end_well(sim);
    }
}

TEST(a_restart_under_the_same_name)
{
    struct sim *sim = scene(3, 3, 0, 0);
    uint32_t creation = sim->nodes[1].creation;
    node_crash(sim, 1, false);
    wait_ms(sim, 20); /* Some peers have not noticed the crash yet. */
    node_start(sim, 1, 3);
    assert_int_not_equal(sim->nodes[1].creation, creation);
    end_well(sim);
}

/* Two nodes are cut off from each other, but both are linked to a third, which grants each shard only once. */
TEST(two_nodes_cut_off_that_share_a_third)
{
    struct sim *sim = scene(3, 3, 0, 0);
    uint64_t holds = sim->result.holds;
    cut_off(sim, 0, 1);
    cuts_keep(sim, 6000);
    assert_int_equal(sim->result.holds, holds);  /* neither took the other's shards */
    assert_true(sim->result.steady_replies > 0); /* the third forwards their calls */
    assert_int_equal(sim->result.steady_refusals, 0);
    heal(sim, 0, 1);
    end_well(sim);
}

/* Node 0 is linked to a majority at all times, but first loses node 4 and then node 2. Node 1, which is cut off from
 * it, collects the grants of these two one after the other. */
static struct sim *change_cuts(uint32_t rules_off)
{
    struct sim *sim = scene(5, 5, rules_off, 5);
    cut_off(sim, 0, 1);
    cut_off(sim, 1, 3);
    cut_off(sim, 0, 4);
    cuts_keep(sim, 4000);
    cut_off(sim, 0, 2);
    cuts_keep(sim, 600); /* This is too short for the nodes to notice the cut. */
    heal(sim, 0, 4);
    cuts_keep(sim, 6000);
    return sim;
}

TEST(grants_collected_across_changing_cuts)
{
    struct sim *sim = change_cuts(0);
    assert_int_equal(sim->result.doubled_holds, 0);
    assert_true(sim->result.steady_replies > 0);
    heal(sim, 0, 1);
    heal(sim, 1, 3);
    heal(sim, 0, 2);
    end_well(sim);
}

/* Two nodes were cut off from each other, and one has since linked to a third. Their views differ, so each yields, and
 * their snapshots of a process cross. The node that then crashes has both states in its memory. */
TEST(a_crash_while_two_snapshots_cross)
{
    for (uint32_t ms = 0; ms < 30; ms += (uint32_t)rounds_of(10, 1)) {
        struct sim *sim = scene(3, 2, 0, 0);
        cut_off(sim, 0, 1);
        wait_ms(sim, 2500);
        wire_of(sim, 0, 2)->not_before_ms = sim->now_ms + 1000;
        heal(sim, 0, 1);
        node_start(sim, 2, 3);
        while (!net_met(sim, 0, 1))
            wait_ms(sim, 1);
        wait_ms(sim, ms);
        node_crash(sim, 1, false);
        end_well(sim);
    }
}

/* A node starts cut off from a cluster, eventually serves alone, and restarts processes that the cluster also has. Then
 * the partition heals. Returns the number of processes whose newer state wins. */
static uint64_t start_cut_off(uint16_t newcomer, uint32_t rules_off, struct sim **out)
{
    struct sim *sim = *out = scene(3, 3, rules_off, 0);
    node_crash(sim, newcomer, false);
    wait_ms(sim, 500);
    for (uint16_t i = 0; i < 3; i++)
        if (i != newcomer)
            cut_off(sim, newcomer, i);
    node_start(sim, newcomer, 3);
    wait_ms(sim, 2500);
    assert_true(cluster_epoch(sim->nodes[newcomer].cluster, sim_capability(0), 0) != 0);
    for (uint16_t i = 0; i < 3; i++)
        if (i != newcomer)
            heal(sim, newcomer, i);
    wait_ms(sim, 1000);
    assert_true(sim->result.forks > 0);
    return sim->result.replaced;
}

TEST(a_node_that_has_served_alone_replaces_nothing)
{
    struct sim *sim;
    for (uint16_t newcomer = 0; newcomer < 3; newcomer++) {
        assert_int_equal(start_cut_off(newcomer, 0, &sim), 0);
        end_well(sim);
    }
}

/* Policy `available`: a claim waits at most claim_ms for a silent node. */
TEST(a_silent_node_is_not_waited_for)
{
    struct sim *sim = scene(4, 3, 0, 0);
    faults_pause(sim, 1, 950);
    node_start(sim, 3, 3);
    wait_ms(sim, 5000);
    assert_true(sim->result.forced == 0); /* By rule 3, the new node waits, since it has no link to the silent one. */
    sim_destroy(sim);

    sim = scene(3, 3, 0, 0);
    set_capability(sim, 0, 0, false); /* the new claimers also ask the silent node */
    faults_pause(sim, 1, 950);
    wait_ms(sim, 900);
    assert_true(sim->result.forced > 0);
    end_well(sim);
}

/* Both peers have taken shards of a node that was paused. It reconnects to one well before the other. */
TEST(a_resumed_node_waits_for_all_peers)
{
    struct sim *sim = scene(3, 3, 0, 0);
    const struct node *paused = &sim->nodes[0];
    faults_pause(sim, 0, 3000);
    wire_of(sim, 0, 2)->not_before_ms = sim->now_ms + 3000 + 300;
    wait_ms(sim, 3000);
    for (uint32_t ms = 0; ms < 1000 && !net_met(sim, 0, 2); ms++) {
        assert_false(cluster_is_serving(paused->cluster));
        wait_ms(sim, 1);
    }
    wait_ms(sim, 200);
    assert_true(cluster_is_serving(paused->cluster));
    end_well(sim);
}

/* Policy `majority`: the isolated node refuses requests, while the others keep serving and their updates survive. */
TEST(a_minority_refuses)
{
    struct sim *sim = scene(3, 3, 0, 3);
    for (uint16_t i = 0; i < 2; i++)
        cut_off(sim, 2, i);
    wait_ms(sim, 3000);
    assert_false(cluster_is_serving(sim->nodes[2].cluster));
    assert_true(cluster_is_serving(sim->nodes[0].cluster));
    assert_true(sim->result.refused[MESH_ENOQUORUM] > 0);
    struct cluster_stats stats;
    cluster_read_stats(sim->nodes[2].cluster, &stats);
    assert_int_equal(stats.held, 0);
    for (uint16_t i = 0; i < 2; i++)
        heal(sim, 2, i);
    end_well(sim);
}

/* A node that crashes and restarts repeatedly waits longer for its shards each time. */
TEST(a_flapping_node_is_damped)
{
    struct sim *sim = scene(4, 4, 0, 0);
    uint64_t holds[6];
    for (size_t round = 0; round < 6; round++) {
        node_crash(sim, 3, false);
        wait_ms(sim, 400);
        struct cluster_stats stats;
        uint32_t held = 0;
        for (uint16_t i = 0; i < 3; i++) {
            cluster_read_stats(sim->nodes[i].cluster, &stats);
            held += stats.held;
        }
        assert_int_equal(held, 2 * SHARDS); /* every shard has a holder 400 ms after the crash */
        node_start(sim, 3, 3);
        uint64_t before = sim->result.holds;
        wait_ms(sim, 1000);
        holds[round] = sim->result.holds - before;
    }
    assert_true(holds[0] > 0); /* the first crash has no penalty */
    assert_int_equal(holds[4], 0);
    assert_int_equal(holds[5], 0);
    sim_destroy(sim);
}

/* ---- seeds that once violated an invariant ---- */

static void run_seed(uint64_t seed, uint32_t more_faults)
{
    struct sim_options options = sim_varied(seed);
    options.faults |= more_faults;
    const struct sim_result r = sim_play(options);
    if (sim_broken(&r))
        fail_msg("seed %llu: %s", (unsigned long long)seed, r.first);
}

/* Three nodes hold the shard of a process that is busy on a fourth. Each must wait for it. */
TEST(several_nodes_await_a_busy_process)
{
    run_seed(133493, 0);
}

/* Two nodes that held the same shard are cut off again before one has reported its busy processes. */
TEST(a_cut_during_a_heal)
{
    run_seed(212017, SIM_BUSY);
}

/* A shard keeps moving while one of its processes is busy. The process's node and the intermediate nodes all send its
 * snapshot, so a duplicate arrives. */
TEST(a_duplicate_snapshot_is_dropped)
{
    run_seed(9271, 0);  /* the duplicate arrives while the process runs */
    run_seed(773, 0);   /* it arrives while the snapshot is in transit to a third node */
    run_seed(25934, 0); /* it arrives at a node that forwarded the first at once, and sends no second */
}

/* A process resumed from a state of a later epoch, and a copy of that state also reached a third node. */
TEST(a_resumed_process_beats_copies_of_its_snapshot)
{
    run_seed(60908, 0);
}

/* Two nodes connect while a process is busy on one of them, and the other runs a process with the same id. */
TEST(a_second_activation_waits_for_the_first)
{
    run_seed(69361, 0);
    run_seed(2558, 0); /* Here the second process is also busy when the shard moves to a third node. */
}

/* A link broke while shards moved, and a node that never held them has their snapshots. */
TEST(a_holder_waits_for_orphaned_snapshots)
{
    run_seed(5075, 0);  /* the node with the snapshots claims the shards */
    run_seed(6011, 0);  /* a second node claims them too, and both link to the holder later */
    run_seed(10999, 0); /* the node sends the snapshots to a third node */
    run_seed(7212, 0);  /* the node received the snapshots after granting the shard */
}

/* The first messages of a link waited at a paused node, so the changes in them are older than they appear. */
TEST(a_paused_node_orders_changes_correctly)
{
    run_seed(12194, 0);
    run_seed(250, 0); /* Later messages must not be treated as delayed, even if a clock is behind. */
}

/* A snapshot is in transit to an unreachable node. After the timeout its sender reclaims the shard, and restarts the
 * process from that snapshot. */
TEST(snapshots_for_a_silent_node_are_taken_back)
{
    run_seed(23565, 0);
}

/* Snapshots sent to a drained node that is about to stop remain with their sender. */
TEST(late_snapshots_reach_a_drained_node)
{
    run_seed(11847, 0);
    run_seed(19890, 0);
    run_seed(15158, 0); /* The drained node had states of a capability that no node had until now. */
}

/* Three clusters of different ages merge. A snapshot sent from the youngest to the second also reaches the oldest,
 * where it must not appear newer than its descendants in the second. */
TEST(snapshots_in_flight_keep_their_origin)
{
    run_seed(89905, 0);
}

static void run_rushed(uint64_t seed)
{
    const struct sim_result r = sim_play(sim_rushed(seed));
    if (sim_broken(&r) || r.conflicts > 0)
        fail_msg("seed %llu: %llu conflicts; %s", (unsigned long long)seed, (unsigned long long)r.conflicts, r.first);
}

/* The next node claims a shard while its snapshots are still in transit to the previous claimer. */
TEST(a_claimer_finds_snapshots_in_flight)
{
    run_rushed(163); /* the previous claimer had claimed twice */
    run_rushed(21);  /* two nodes have claimed from each other */
    run_rushed(330); /* for a moment no node had the capability */
    run_rushed(378); /* the snapshots are at a node with an outdated view of the holder */
}

/* A process stays busy while its shard passes through several nodes. */
TEST(a_busy_process_follows_its_shard_in_a_circle)
{
    run_rushed(372);  /* the shard is released without a successor, and then claimed */
    run_rushed(456);  /* an announced copy of the state never arrives */
    run_rushed(924);  /* the process is announced again after its state has arrived */
    run_rushed(5362); /* the state comes from a node that is itself waiting for the process */
}

/* Two nodes with different views yield to each other, and a third claims the shard. */
TEST(a_claimer_finds_unsolicited_snapshots)
{
    const struct sim_result r = sim_play(sim_stormy(476));
    if (sim_broken(&r))
        fail_msg("%s", r.first);
}

/* A cast is parked while its node claims the shard. The claim is refused, and the peer's list of links then opens a
 * route to the holder without waking it. The client's next cast must not take that route first. */
TEST(a_cast_waits_behind_a_parked_one)
{
    const struct sim_result r = sim_play(sim_stormy(1153));
    if (sim_broken(&r))
        fail_msg("%s", r.first);
}

/* ---- the checks fail when rules are disabled ---- */

static uint32_t doubled(uint32_t rules_off, uint32_t faults)
{
    uint32_t found = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct sim_options options = {.seed = seed, .nodes = 4, .seconds = 8, .shards = 16};
        options.faults = faults;
        options.rules_off = rules_off;
        struct sim *sim = sim_create(&options);
        sim_run(sim);
        found += sim->result.doubled_holds + sim->result.doubled_processes + sim->result.unsettled > 0;
        sim_destroy(sim);
    }
    return found;
}

TEST(without_rules_3_and_5_processes_are_doubled)
{
    struct sim *sim;
    assert_true(join_twice(1U << 3 | 1U << 5, &sim) > 0);
    assert_non_null(strstr(sim->result.first, "holds"));
    sim_destroy(sim);
}

TEST(without_rules_3_and_6_processes_are_doubled)
{
    assert_true(doubled(1U << 3 | 1U << 6, SIM_CRASH) > 0);
    assert_int_equal(doubled(0, SIM_CRASH), 0);
}

TEST(without_rule_6_partitions_double_processes)
{
    assert_true(doubled(1U << 6, SIM_PARTITION) > 0);
    assert_int_equal(doubled(0, SIM_PARTITION), 0);
}

TEST(without_rule_10_a_new_node_overwrites_older_state)
{
    struct sim *sim;
    assert_true(start_cut_off(2, 1U << 10, &sim) > 0);
    sim_destroy(sim);
}

TEST(without_rule_11_two_majorities_hold_one_shard)
{
    struct sim *sim = change_cuts(1U << 11);
    assert_true(sim->result.doubled_holds > 0);
    sim_destroy(sim);
}
