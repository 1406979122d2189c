/* Renewal of fencing tokens: the growing numbers by which external systems reject the writes of stale processes.
 *
 * A partitioned node takes over the others' shards under higher epochs. If the partition heals, the node that keeps a
 * shard gets a still higher epoch. If the partitioned node is restarted instead, its epochs are forgotten, and an
 * external system that has seen them as fencing tokens would reject the surviving processes for ever. Any new link may
 * be to such a node, so the held shards get the current clock as their token. The following `links` message carries a
 * later clock, so the next holder's epoch exceeds the token.
 *
 * A renewal must not give a stale process a higher token than a newer one that still runs. It therefore waits until all
 * linked nodes have had the same links for quiet_ms, by when a shard with two holders is released or paused. While
 * nodes are lost, only a side that outnumbers them renews. Such a side then stops counting them, since a killed node's
 * name may never return.
 *
 * The renewal after a lost node's return or replacement also makes the processes read what that node has saved. */
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

void fencing_link_up(struct cluster *c)
{
    c->fencing.renewal = cluster_clock(c);
    c->fencing.most_peers = (uint32_t)max_u64(c->fencing.most_peers, c->peers.open + c->peers.ready + 1);
}

void fencing_peer_lost(struct cluster *c)
{
    c->fencing.vacancies++;
}

void fencing_peer_returned(struct cluster *c)
{
    c->fencing.replaced = true;
}

void fencing_peer_serves(struct cluster *c)
{
    if (c->fencing.vacancies > 0) {
        c->fencing.vacancies--;
        c->fencing.replaced = true;
    }
}

/* Counts the lost nodes that may be running on the other side of a partition. The count is at most the number of peers
 * that were linked at once, since any further ones have only replaced others. */
static uint32_t fencing_count_rivals(const struct cluster *c)
{
    uint32_t count = 0;
    for (uint16_t slot = 1; c->partition.lost > 0 && slot < c->member_count; slot++)
        count += c->members[slot].partition.lost && c->members[slot].down_ms >= c->fencing.outnumbered_ms;
    return (uint32_t)min_u64(count, c->fencing.most_peers);
}

static bool fencing_may_renew(const struct cluster *c)
{
    return members_may_claim(c) && c->links.differing == 0 && c->peers.ready + 1 > fencing_count_rivals(c);
}

void fencing_run(struct cluster *c)
{
    const uint64_t quiet_ms = c->links.topology_ms + c->config.quiet_ms;
    const bool is_due = c->fencing.renewal != 0 || c->fencing.replaced,
               has_new_loss = c->partition.lost > 0 && c->partition.lost_ms >= c->fencing.outnumbered_ms;
    if ((!is_due && !has_new_loss) || !fencing_may_renew(c))
        return;
    if (c->now_ms < quiet_ms) {
        wake_by(c, quiet_ms);
        return;
    }
    c->fencing.outnumbered_ms = c->now_ms;
    c->fencing.most_peers = c->peers.open + c->peers.ready;
    for (uint32_t i = 0; is_due && i < c->capability_count; i++)
        if (c->capabilities[i]->held > 0)
            action_shard(c, CLUSTER_RENEW, c->capabilities[i], CLUSTER_ALL, c->fencing.renewal);
    c->fencing.renewal = 0;
    c->fencing.replaced = false;
}
