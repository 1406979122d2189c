/* The simulator's checks of the cluster's guarantees (I2 to I6 in struct sim_result).
 *
 * I2, one holder per shard and one process per id, is checked whenever a node gains a shard or starts a process. It
 * applies only between running nodes that have exchanged hellos, and not:
 *
 * - for one round trip after they connect, while double holds are resolved (or until they notice a cut in that time);
 * - for one second after a forced claim (policy `available`) or a stall. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/placement/ring.h"
#include "base/util/minmax.h"
#include "simulated/sim/sim.h"

enum {
    FORCED_MS = 1000, /* A silent node that resumes learns within this time who has taken its shards. */
    KNOWN_MS = 60,    /* A node reports a new link to its peers within this time. */
    JOIN_MS = 800,    /* the join_ms that node.c configures */
    MEET_MS = 60,     /* Two nodes that connect resolve their double holds within this time, a round trip. */
};

void check_broken(struct sim *sim, uint64_t *counter, const char *format, ...)
{
    char text[200];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (*counter)++;
    trace(sim, "BROKEN: %s", text);
    if (sim->result.first[0] == 0)
        snprintf(sim->result.first, sizeof sim->result.first, "%llu ms: %s", (unsigned long long)sim->now_ms, text);
}

bool check_forced_lately(struct sim *sim, const struct node *a, const struct node *b)
{
    const struct wire *w = wire_of(sim, a->number, b->number);
    const uint64_t ms = max_u64(w->forced_ms, w->stalled_ms);
    return ms != 0 && sim->now_ms < ms + FORCED_MS;
}

static bool comparable(struct sim *sim, const struct node *a, const struct node *b)
{
    return a != b && b->state == NODE_UP && net_met(sim, a->number, b->number) && !check_forced_lately(sim, a, b);
}

/* The two have never been linked and are about to be: a third node, linked to both, knows of both, and join_ms has not
 * passed. Rules 3 and 5 keep them from holding the same shard even so. */
static bool about_to_meet(struct sim *sim, const struct node *a, const struct node *b)
{
    const uint32_t cutting = SIM_BLINK | SIM_PARTITION | SIM_CRASH | SIM_PAUSE | SIM_DRAIN | SIM_CUTS;
    if (sim->options.faults & cutting || wire_of(sim, a->number, b->number)->generation != 0)
        return false;
    for (uint16_t i = 0; i < sim->node_count; i++) {
        if (i == a->number || i == b->number || sim->nodes[i].state != NODE_UP || !net_met(sim, i, a->number) ||
            !net_met(sim, i, b->number))
            continue;
        uint64_t x = wire_of(sim, i, a->number)->met_ms, y = wire_of(sim, i, b->number)->met_ms;
        /* The third node's hello has told the node that linked later about the one that linked earlier. */
        uint64_t first = x < y ? x : y, second = x < y ? y : x;
        if (first != 0 && second > first + KNOWN_MS && sim->now_ms < second + JOIN_MS)
            return true;
    }
    return false;
}

/* Whether two nodes are linked, and have had the time to tell each other which processes they run. */
static bool sorted_out(struct sim *sim, const struct node *n, const struct node *other)
{
    const struct wire *w = wire_of(sim, n->number, other->number);
    const uint64_t heard_ms = w->breaking ? w->broken_ms : sim->now_ms;
    return w->met_ms != 0 && heard_ms > w->met_ms + MEET_MS && heard_ms > n->told_ms;
}

void check_hold(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct node *other = &sim->nodes[i];
        if (other == n || other->cluster == NULL || other->held[cap][shard] == 0)
            continue;
        const bool known = comparable(sim, n, other) && sorted_out(sim, n, other);
        if (!known && !about_to_meet(sim, n, other)) {
            sim->forgetful = true; /* One of the two copies of a state will be discarded. */
            continue;
        }
        check_broken(sim, &sim->result.doubled_holds, "%s holds %u/%u, and so does %s", n->name, cap, shard,
                     other->name);
    }
}

void check_start(struct sim *sim, struct node *n, uint32_t cap, uint32_t id)
{
    if (!cluster_is_serving(n->cluster))
        check_broken(sim, &sim->result.doubled_processes, "%s starts a process though it may not serve", n->name);
    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct node *other = &sim->nodes[i];
        if (other->cluster == NULL || !comparable(sim, n, other))
            continue;
        const struct process *p = process_of(other, cap, id);
        if (!p->live || !sorted_out(sim, n, other))
            continue;
        check_broken(sim, &sim->result.doubled_processes, "%s starts %u/%u, which is live on %s", n->name, cap, id,
                     other->name);
    }
}

/* Records the node's highest epoch when a link comes up, so that check_shard can verify that it renews its fencing
 * tokens. This applies only with SIM_RENAME, where each killed node is replaced, so that in the end no side is too
 * small to renew them. */
void check_link_up(const struct sim *sim, struct node *n)
{
    for (uint32_t cap = 0; sim->options.faults & SIM_RENAME && cap < sim->caps; cap++)
        for (uint32_t shard = 0; shard < sim->options.shards; shard++)
            n->stale_epoch = max_u64(n->stale_epoch, n->held[cap][shard]);
}

void check_unbacked(struct sim *sim, const struct node *n)
{
    uint32_t voters = 1;
    for (uint16_t i = 0; i < sim->node_count; i++)
        voters +=
            i != n->number && sim->nodes[i].cluster != NULL && !sim->nodes[i].drained && net_met(sim, n->number, i);
    if (!sim->forgetful && 2 * voters > sim->options.majority_of)
        check_broken(sim, &sim->result.unbacked, "%s loses its majority among %u healthy nodes", n->name, voters);
}

/* ---- I6: the cluster has converged at the end of the run ---- */

bool check_rested(const struct sim *sim)
{
    for (size_t i = 0; i < (size_t)sim->node_count * sim->node_count && !sim->calm; i++)
        if (sim->wires[i].breaks >= 5)
            return false;
    return true;
}

static void check_members(struct sim *sim)
{
    for (uint16_t i = 0; i < sim->node_count; i++) {
        const struct node *a = &sim->nodes[i];
        if (a->cluster == NULL)
            continue;
        struct cluster_stats stats;
        uint32_t up = 0;
        for (uint16_t j = 0; j < sim->node_count; j++)
            up += i != j && sim->nodes[j].cluster != NULL && net_met(sim, i, j);
        cluster_read_stats(a->cluster, &stats);
        if (stats.linked != up || !stats.synced || stats.joins || !cluster_is_serving(a->cluster) ||
            (stats.claiming > 0 && check_rested(sim)))
            check_broken(sim, &sim->result.unsettled, "%s is linked to %u of %u, synced %d, claiming %u", a->name,
                         stats.linked, up, stats.synced, stats.claiming);
        if (stats.awaited > 0 && check_rested(sim))
            check_broken(sim, &sim->result.unsettled, "%s still waits for %u busy processes", a->name, stats.awaited);
        if (a->draining && !a->drained && check_rested(sim))
            check_broken(sim, &sim->result.unsettled, "the drain of %s has not ended", a->name);
    }
}

static const struct node *named(const struct sim *sim, mesh_bytes name)
{
    for (uint32_t i = 0; i < sim->node_count; i++)
        if (strlen(sim->nodes[i].name) == name.len && memcmp(sim->nodes[i].name, name.data, name.len) == 0)
            return &sim->nodes[i];
    return NULL;
}

/* Returns the ring's owner of a shard, or NULL if there is none. Checks that all running nodes agree on it. */
static const struct node *agreed_owner(struct sim *sim, uint32_t cap, uint32_t shard)
{
    const struct node *owner = NULL, *first = NULL;
    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct node *n = &sim->nodes[i];
        const struct ring *ring = n->cluster != NULL ? cluster_ring(n->cluster, sim_capability(cap)) : NULL;
        if (n->cluster == NULL)
            continue;
        const struct node *mine = ring != NULL ? named(sim, ring_name(ring, ring_owner(ring, shard))) : NULL;
        if (first != NULL && mine != owner)
            check_broken(sim, &sim->result.unsettled, "%s and %s disagree about the owner of %u/%u", n->name,
                         first->name, cap, shard);
        if (first == NULL)
            owner = mine;
        first = first == NULL ? n : first;
    }
    return owner;
}

static void check_shard(struct sim *sim, uint32_t cap, uint32_t shard)
{
    const struct node *owner = agreed_owner(sim, cap, shard), *holder = NULL;
    uint32_t holders = 0;
    for (uint32_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].cluster != NULL && sim->nodes[i].held[cap][shard] != 0) {
            holder = &sim->nodes[i];
            holders++;
        }
    if (holders > 1 || (holders != (owner != NULL) && check_rested(sim)))
        check_broken(sim, &sim->result.unsettled, "%u nodes hold %u/%u", holders, cap, shard);
    else if (holders == 1 && holder != owner && check_rested(sim))
        check_broken(sim, &sim->result.unsettled, "%s holds %u/%u, not %s", holder->name, cap, shard, owner->name);
    if (holders == 1 && holder->held[cap][shard] <= holder->stale_epoch)
        check_broken(sim, &sim->result.unrenewed, "%s has not renewed the token of %u/%u", holder->name, cap, shard);
    for (uint32_t i = 0; i < sim->node_count && holders == 1; i++) {
        const struct node *n = &sim->nodes[i];
        if (n->cluster == NULL)
            continue;
        mesh_bytes name = cluster_holder(n->cluster, sim_capability(cap), shard);
        if (name.len > 0 && named(sim, name) != holder)
            check_broken(sim, &sim->result.unsettled, "%s believes that %.*s holds %u/%u, not %s", n->name,
                         (int)name.len, (const char *)name.data, cap, shard, holder->name);
    }
}

static void check_processes(struct sim *sim)
{
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        for (uint32_t id = 0; id < sim->ids; id++) {
            uint32_t live = 0;
            for (uint32_t i = 0; i < sim->node_count; i++)
                live += sim->nodes[i].cluster != NULL && process_of(&sim->nodes[i], cap, id)->live;
            if (live > 1)
                check_broken(sim, &sim->result.unsettled, "%u/%u is active %u times", cap, id, live);
        }
}

/* Returns whether too few nodes are left for the policy `majority`. In that case, checks that none of them serves. */
static bool none_serves(struct sim *sim)
{
    uint32_t up = 0;
    for (uint16_t i = 0; i < sim->node_count; i++)
        up += sim->nodes[i].cluster != NULL;
    if (2 * up > sim->options.majority_of)
        return false;
    for (uint16_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].cluster != NULL && cluster_is_serving(sim->nodes[i].cluster))
            check_broken(sim, &sim->result.unsettled, "%s serves, one of %u", sim->nodes[i].name, up);
    return true;
}

void check_end(struct sim *sim)
{
    if (none_serves(sim))
        return;
    check_members(sim);
    for (uint32_t cap = 0; cap < sim->caps; cap++)
        for (uint32_t shard = 0; shard < sim->options.shards; shard++)
            check_shard(sim, cap, shard);
    check_processes(sim);
    if (check_rested(sim))
        history_end(sim);
}

/* Checks that a large cluster has converged. Simulated nodes with the same view share one ring, so comparing the
 * pointers is enough. The recorded holders of the shards are checked only on every 50th node. */
void check_large(struct sim *sim)
{
    const struct ring *ring = NULL;
    check_members(sim);
    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct cluster *c = sim->nodes[i].cluster;
        const struct ring *own = c != NULL ? cluster_ring(c, sim_capability(0)) : NULL;
        if (c == NULL)
            continue;
        if (ring != NULL && own != ring)
            check_broken(sim, &sim->result.unsettled, "%s sees another ring", sim->nodes[i].name);
        ring = own;
    }
    for (uint32_t shard = 0; ring != NULL && shard < sim->options.shards; shard++) {
        const struct node *owner = named(sim, ring_name(ring, ring_owner(ring, shard)));
        uint32_t holders = 0;
        for (uint32_t i = 0; i < sim->node_count; i++)
            holders += sim->nodes[i].cluster != NULL && sim->nodes[i].held[0][shard] != 0;
        if (holders != 1 || owner->held[0][shard] == 0)
            check_broken(sim, &sim->result.unsettled, "%u nodes hold 0/%u, %s %s", holders, shard, owner->name,
                         owner->held[0][shard] ? "too" : "not");
        for (uint32_t i = 0; i < sim->node_count; i += 50) {
            const struct cluster *c = sim->nodes[i].cluster;
            mesh_bytes name = c != NULL ? cluster_holder(c, sim_capability(0), shard) : (mesh_bytes){NULL, 0};
            if (name.len > 0 && named(sim, name) != owner)
                check_broken(sim, &sim->result.unsettled, "%s has the wrong holder for 0/%u", sim->nodes[i].name,
                             shard);
        }
    }
}
