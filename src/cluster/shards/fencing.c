/* Renewal of fencing tokens.
 *
 * A partitioned node takes over the others' shards under higher epochs. If the partition heals, the keeper's new hold
 * exceeds them. If that node is restarted instead, its epochs are forgotten, and an external system that has seen them
 * as fencing tokens would reject the surviving processes for ever. Any new link may be to such a node, so the held
 * shards get the current clock as their token. The following `links` message carries a later clock, so the next holder
 * exceeds it.
 *
 * A renewal must not lift a stale process above a newer one that still runs. It therefore waits until all linked nodes
 * have had the same links for quiet_ms, by when a shard with two holders is released or paused. While nodes are lost,
 * only a side that outnumbers them renews.
 *
 * The renewal after a lost node's return or replacement also makes the processes read what that node has saved. */
#include "cluster/shards/state.h"

void fencing_link_up(struct cluster *c)
{
    c->renewal = cluster_clock(c);
}

void fencing_peer_serves(struct cluster *c)
{
    if (c->vacancies > 0) {
        c->vacancies--;
        c->replaced = true;
    }
}

static bool fencing_may_renew(const struct cluster *c)
{
    return members_may_claim(c) && c->differing == 0 && c->ready + 1 > c->lost;
}

void fencing_run(struct cluster *c)
{
    const uint64_t quiet_ms = c->topology_ms + c->config.quiet_ms;
    if ((c->renewal == 0 && !c->replaced) || !fencing_may_renew(c))
        return;
    if (c->now_ms < quiet_ms) {
        wake_by(c, quiet_ms);
        return;
    }
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (c->capabilities[i]->held > 0)
            action_shard(c, CLUSTER_RENEW, c->capabilities[i], CLUSTER_ALL, c->renewal);
    c->renewal = 0;
    c->replaced = false;
}
