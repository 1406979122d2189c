/* Renewal of fencing tokens.
 *
 * A node that is cut off takes the others' shards under higher epochs. If the partition heals, the keeper's new hold
 * exceeds them. If that node is restarted instead, no node remembers its epochs, and a system that has seen them as
 * fencing tokens would refuse the surviving processes for ever. Any node that links may be such a one, under any name.
 * So the held shards get the clock of that moment as their token. The `links` message that follows carries a later
 * clock, so the next holder exceeds the token.
 *
 * A renewal must not lift a stale process above a newer one that still runs. It therefore waits until all linked nodes
 * have had the same links for quiet_ms, by when a shard with two holders has been given up or paused. While nodes are
 * lost, only a side that outnumbers them renews. */
#include "cluster/state.h"

void fencing_link_up(struct cluster *c)
{
    c->renewal = cluster_clock(c);
}

static bool fencing_may_renew(const struct cluster *c)
{
    return members_may_claim(c) && c->differing == 0 && c->met + 1 > c->parted;
}

void fencing_run(struct cluster *c)
{
    const uint64_t quiet_ms = c->topology_ms + c->config.quiet_ms;
    if (c->renewal == 0 || !fencing_may_renew(c))
        return;
    if (c->now_ms < quiet_ms) {
        wake_by(c, quiet_ms);
        return;
    }
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (c->capabilities[i]->held > 0)
            action_shard(c, CLUSTER_RENEW, c->capabilities[i], CLUSTER_ALL, c->renewal);
    c->renewal = 0;
}
