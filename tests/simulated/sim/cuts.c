/* Fault model for partial partitions: cuts arbitrary pairs of nodes, and changes the cuts without healing in between.
 *
 * Some cuts last long enough for every node to notice them. From then on two guarantees are checked: a call is answered
 * or refused before its deadline, and under the policy `majority` no shard has two holders. */
#include "simulated/sim/sim.h"

enum {
    /* The time until all nodes know of a cut: its slowest detection, join_ms, and a few round trips. */
    CUTS_NOTICED_MS = 2800,
    /* How long a checked set of cuts lasts: CUTS_NOTICED_MS plus the longest deadline of a call. */
    CUTS_STEADY_MS = 6000,
    CUTS_CHECK_MS = 50,
};

static bool cuts_is_cut(struct sim *sim, uint16_t a, uint16_t b)
{
    const struct wire *w = wire_of(sim, a, b);
    return w->cut[0] || w->cut[1];
}

void cuts_set(struct sim *sim, uint16_t a, uint16_t b, bool cut)
{
    if (cut == cuts_is_cut(sim, a, b))
        return;
    trace(sim, "%s - %s: %s", sim->nodes[a].name, sim->nodes[b].name, cut ? "cut" : "healed");
    (cut ? net_cut : net_heal)(sim, a, b);
    (cut ? net_cut : net_heal)(sim, b, a);
    sim->forgetful = true;
    sim->last_fault_ms = sim->now_ms;
    sim->result.faults++;
}

static void cuts_check_holders(struct sim *sim, uint32_t cap, uint32_t shard)
{
    const struct node *holder = NULL;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct node *n = &sim->nodes[i];
        if (n->cluster == NULL || n->held[cap][shard] == 0)
            continue;
        if (holder != NULL)
            check_broken(sim, &sim->result.doubled_holds, "%s and %s hold %u/%u in spite of the majority", holder->name,
                         n->name, cap, shard);
        holder = n;
    }
}

void cuts_keep(struct sim *sim, uint32_t ms)
{
    const uint64_t end_ms = sim->now_ms + ms;
    if (ms > CUTS_NOTICED_MS) {
        sim_run_until(sim, sim->now_ms + CUTS_NOTICED_MS);
        sim->steady_ms = sim->now_ms;
    }
    while (sim->steady_ms != 0 && sim->now_ms < end_ms) {
        for (uint32_t cap = 0; sim->options.majority_of != 0 && cap < sim->caps; cap++)
            for (uint32_t shard = 0; shard < sim->options.shards; shard++)
                cuts_check_holders(sim, cap, shard);
        sim_run_until(sim, sim->now_ms + CUTS_CHECK_MS);
    }
    sim_run_until(sim, end_ms);
    sim->steady_ms = 0;
}

/* Cuts or heals up to three pairs. Healing is likelier, so that most nodes keep a majority. */
static void cuts_change(struct sim *sim)
{
    for (uint32_t changes = sim_between(sim, 1, 3); changes > 0;) {
        const uint16_t a = (uint16_t)sim_below(sim, sim->options.nodes),
                       b = (uint16_t)sim_below(sim, sim->options.nodes);
        if (a == b || (!cuts_is_cut(sim, a, b) && sim_chance(sim, 60)))
            continue;
        cuts_set(sim, a, b, !cuts_is_cut(sim, a, b));
        changes--;
    }
}

/* Restarts a random node, which thereby forgets to whom it has granted shards. */
static void cuts_restart_one(struct sim *sim)
{
    const uint16_t number = (uint16_t)sim_below(sim, sim->options.nodes);
    node_crash(sim, number, sim_chance(sim, 30));
    sim_run_until(sim, sim->now_ms + sim_between(sim, 50, 1200));
    node_start(sim, number, (1U << sim->caps) - 1);
    sim->last_fault_ms = sim->now_ms;
}

void cuts_run(struct sim *sim)
{
    sim_run_until(sim, sim->now_ms + 1500);
    while (sim->now_ms < sim->quiet_ms) {
        cuts_change(sim);
        if (sim->options.faults & SIM_CRASH && sim_chance(sim, 30))
            cuts_restart_one(sim);
        cuts_keep(sim, sim_chance(sim, 40) ? CUTS_STEADY_MS : sim_between(sim, 100, CUTS_NOTICED_MS));
    }
    for (uint16_t a = 0; a < sim->options.nodes; a++)
        for (uint16_t b = 0; b < a; b++)
            cuts_set(sim, a, b, false);
}
