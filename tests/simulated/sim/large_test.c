/* Simulates twenty membership changes in a large cluster: 1,000 nodes in the test's long form, 200 in the short one. */

#include "simulated/sim/sim.h"
#include "support/check.h"
#include "support/rounds.h"

TEST(a_large_cluster_agrees)
{
    struct sim_options options = sim_defaults(7);
    options.nodes = (uint16_t)rounds_of(200, 1000);
    options.shards = 4096;
    options.changes = 20;
    struct sim *sim = sim_create(&options);
    sim_run(sim);
    printf("%u nodes, %llu changes: %llu messages, %llu rings built; %s\n", options.nodes,
           (unsigned long long)sim->result.faults, (unsigned long long)sim->result.messages,
           (unsigned long long)sim->result.rings_built,
           sim_broken(&sim->result) ? sim->result.first : "all promises kept");
    assert_false(sim_broken(&sim->result));
    assert_int_equal(sim->result.faults, 20);
    /* The nodes share their rings, instead of each building its own. */
    assert_in_range(sim->result.rings_built, 10, 60);
    sim_destroy(sim);
}
