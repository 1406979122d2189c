/* Many short simulations of small clusters, whose nodes, shards and faults come from the seed. Prints the totals. */

#include "simulated/sim/sim.h"
#include "support/check.h"
#include "support/rounds.h"

static uint64_t seed_count(int short_form, int long_form)
{
    return (uint64_t)rounds_scaled(short_form, long_form, 20);
}

static void add(struct sim_result *sum, const struct sim_result *r)
{
    sum->events += r->events;
    sum->messages += r->messages;
    sum->faults += r->faults;
    sum->calls += r->calls;
    sum->replies += r->replies;
    sum->timeouts += r->timeouts;
    sum->activations += r->activations;
    sum->holds += r->holds;
    sum->forced += r->forced;
    sum->parcels += r->parcels;
    sum->conflicts += r->conflicts;
    sum->forks += r->forks;
    sum->replaced += r->replaced;
    sum->blind += r->blind > 0;
    if (r->most_hops > sum->most_hops)
        sum->most_hops = r->most_hops;
}

TEST(every_seed_passes_all_checks)
{
    struct sim_result sum = {.events = 0};
    /* With seed 220, a dead peer delays orphaned snapshots during a heal. */
    const uint64_t seeds = seed_count(220, 2000);
    uint32_t broken = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const struct sim_options options = sim_varied(seed);
        struct sim *sim = sim_create(&options);
        sim_run(sim);
        add(&sum, &sim->result);
        if (sim_broken(&sim->result)) {
            broken++;
            print_error("mesh-sim --varied --seed %llu: %s\n", (unsigned long long)seed, sim->result.first);
        }
        sim_destroy(sim);
    }
    printf("%d seeds: %llu events, %llu messages, %llu faults, %llu holds, %llu forced; %llu calls, %llu replies, "
           "%llu timeouts, %llu activations, %llu snapshots moved, %llu conflicts; broken: %u\n",
           (int)seeds, (unsigned long long)sum.events, (unsigned long long)sum.messages, (unsigned long long)sum.faults,
           (unsigned long long)sum.holds, (unsigned long long)sum.forced, (unsigned long long)sum.calls,
           (unsigned long long)sum.replies, (unsigned long long)sum.timeouts, (unsigned long long)sum.activations,
           (unsigned long long)sum.parcels, (unsigned long long)sum.conflicts, broken);
    assert_int_equal(broken, 0);
    assert_in_range(sum.replaced, 0, sum.forks / 100); /* several faults at once may hide which cluster is older */
    assert_in_range(sum.blind, 0, seeds / 200); /* In a few runs, several faults at once may hide the other nodes. */
    assert_in_range(sum.most_hops, 2, CLUSTER_HOPS_MAX + 2);
}

/* Nodes that only join and drain fail no call and lose no update. */
TEST(joins_and_drains_fail_no_call)
{
    for (uint64_t seed = 1; seed <= seed_count(20, 100); seed++) {
        struct sim_options options = sim_varied(seed);
        options.faults = SIM_JOIN | SIM_DRAIN;
        options.majority_of = 0;
        options.nodes = 4;
        struct sim *sim = sim_create(&options);
        sim_run(sim);
        if (sim_broken(&sim->result) || sim->result.timeouts > 0)
            print_error("seed %llu: %llu timeouts; %s\n", (unsigned long long)seed,
                        (unsigned long long)sim->result.timeouts, sim->result.first);
        assert_false(sim_broken(&sim->result));
        assert_int_equal(sim->result.timeouts, 0);
        for (size_t i = 0; i < 64; i++)
            assert_int_equal(sim->result.refused[i], 0);
        sim_destroy(sim);
    }
}

/* No update is lost and no claim is forced, even if changes come faster than shards move. */
TEST(rapid_changes_lose_nothing)
{
    const uint64_t seeds = seed_count(40, 10000);
    uint64_t doubled = 0; /* the number of runs in which a state arrived at a shard that was already served */
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const struct sim_result r = sim_play(sim_rushed(seed));
        if (sim_broken(&r) || r.forced > 0)
            fail_msg("seed %llu: %llu forced; %s", (unsigned long long)seed, (unsigned long long)r.forced, r.first);
        doubled += r.conflicts > 0;
    }
    /* A new node whose only peer leaves believes that it is the whole cluster. */
    assert_in_range(doubled, 0, seeds / 500);
}

/* Rapid changes must not cost a node its majority. The state of a busy process may arrive twice at this pace, which the
 * guarantees allow. */
TEST(rapid_changes_cost_no_majority)
{
    /* With the seeds 42, 56 and 57, a node reclaims a shard that it has given away. */
    for (uint64_t seed = 41; seed <= 40 + seed_count(20, 1000); seed++) {
        struct sim_options options = sim_rushed(seed);
        options.majority_of = options.nodes + (options.faults & SIM_JOIN ? 2 : 0);
        const struct sim_result r = sim_play(options);
        if (sim_broken(&r) && (r.echoes == 0 || r.unbacked + r.lost > 0))
            fail_msg("seed %llu: %s", (unsigned long long)seed, r.first);
    }
}

TEST(rapid_faults_lose_nothing)
{
    for (uint64_t seed = 1; seed <= seed_count(20, 2000); seed++) {
        const struct sim_result r = sim_play(sim_stormy(seed));
        if (sim_broken(&r))
            fail_msg("seed %llu: %s", (unsigned long long)seed, r.first);
    }
}

TEST(stalled_links_lose_nothing)
{
    uint64_t forced = 0;
    for (uint64_t seed = 1; seed <= seed_count(20, 1000) || (forced == 0 && seed <= 40); seed++) {
        const struct sim_result r = sim_play(sim_with_stalls(seed));
        if (sim_broken(&r))
            fail_msg("seed %llu: %s", (unsigned long long)seed, r.first);
        forced += r.forced;
    }
    assert_true(forced > 0);
}

TEST(killed_names_need_not_return)
{
    for (uint64_t seed = 1; seed <= seed_count(10, 1000); seed++) {
        const struct sim_result r = sim_play(sim_with_pods(seed));
        if (sim_broken(&r))
            fail_msg("seed %llu: %s", (unsigned long long)seed, r.first);
    }
}

/* No call times out, and with the policy `majority` no shard has two holders: cuts.c checks both. Without that policy
 * nearly all calls are served. */
TEST(partial_partitions_serve_or_refuse)
{
    uint64_t replies = 0, refusals = 0;
    for (uint64_t seed = 1; seed <= seed_count(24, 2000); seed++) {
        const struct sim_options o = sim_with_cuts(seed);
        const struct sim_result r = sim_play(o);
        if (sim_broken(&r))
            fail_msg("mesh-sim --seed %llu --nodes %u --seconds %u --shards %u --faults cuts%s, majority of %u: %s",
                     (unsigned long long)seed, o.nodes, o.seconds, o.shards, o.faults & SIM_CRASH ? ",crash" : "",
                     o.majority_of, r.first);
        replies += o.majority_of == 0 ? r.steady_replies : 0;
        refusals += o.majority_of == 0 ? r.steady_refusals : 0;
    }
    assert_true(replies > 0 && refusals <= replies / 100);
}

/* With this seed, a call uses up its hops just after the last change of a heal. */
TEST(a_call_without_hops_needs_no_further_change)
{
    const struct sim_result r = sim_play(sim_with_cuts(1906));
    if (sim_broken(&r))
        fail_msg("%s", r.first);
}

/* After a minute with all faults, some nodes have failed so often that they are denied shards for a while. Afterwards
 * they too must hold the shards that the ring assigns to them. */
TEST(nodes_that_flapped_get_their_shards_back)
{
    uint32_t flapped = 0;
    for (uint64_t seed = 1; seed <= seed_count(3, 21); seed++) {
        const struct sim_options options = sim_defaults(seed);
        struct sim *sim = sim_create(&options);
        sim_run(sim);
        if (sim_broken(&sim->result))
            print_error("mesh-sim --seed %llu: %s\n", (unsigned long long)seed, sim->result.first);
        assert_false(sim_broken(&sim->result));
        flapped += sim->calm;
        sim_destroy(sim);
    }
    assert_true(flapped > 0);
}

/* Two seconds after the last change every id answers from every node, also after a registration has failed. */
TEST(beside_elixir_nodes_every_id_is_served)
{
    uint64_t failed_registrations = 0;
    for (uint64_t seed = 1; seed <= seed_count(8, 100); seed++) {
        const struct sim_result result = sim_play(sim_with_elixir(seed, false));
        if (sim_broken(&result))
            print_error("mesh-sim --elixir --seed %llu: %s\n", (unsigned long long)seed, result.first);
        assert_false(sim_broken(&result));
        assert_true(result.calls > 0);
        failed_registrations += result.failed_registrations;
    }
    assert_true(failed_registrations > 0);
}

TEST(the_same_seed_is_the_same_run)
{
    struct sim_result results[2];
    for (int i = 0; i < 2; i++) {
        const struct sim_options options = sim_varied(5);
        struct sim *sim = sim_create(&options);
        sim_run(sim);
        results[i] = sim->result;
        sim_destroy(sim);
    }
    assert_memory_equal(&results[0], &results[1], sizeof results[0]);
}
