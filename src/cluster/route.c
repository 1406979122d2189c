/* Request routing: decides whether a request is served here, forwarded, redirected, parked or refused (rule 7).
 *
 * A request goes to the node to which its shard is promised, unless that node has dropped the capability (it may exit
 * before its link ends); otherwise to the ring's owner, which will claim the shard. A former holder knows the next one,
 * because it granted. A misrouted call from a C node is answered MOVED; casts and requests from BEAM nodes are
 * forwarded. After two hops a request is parked, and it never goes back. Between nodes that support recalls, src/node/
 * parks it for its origin instead.
 *
 * During a partial partition (partial.c), requests for an unreachable holder go to a bridge. A bridge forwards calls
 * too, since MOVED could name a node that their sender cannot reach.
 *
 * One exception: a request that followed a busy process, which has ended meanwhile, returns to the forwarder. The
 * process's snapshot precedes it on the same stream, so it cannot loop. */
#include "cluster/state.h"

/* During a partial partition: how long a call waits at one node, and how long its origin keeps sending it again. */
enum { ROUTE_PATIENCE_MS = 500, ROUTE_RETRIES_MS = 1000 };

/* Returns the peer to ask, SELF, or NOBODY. */
static uint16_t cluster_route_target_of(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    const struct cluster_row *row = cap->rows != NULL ? &cap->rows[shard] : NULL;
    if (row != NULL && row->state == ROW_CLAIMING)
        return SELF;
    if (row != NULL && row->promise != NOBODY && linked(c, row->promise) && views_listed(c, cap, row->promise))
        return row->promise;
    uint16_t owner = views_owner(c, cap, shard);
    if (owner == NOBODY && cap->node_count > 0) /* this node lacks the custom strategy, so ask one that has it */
        owner = cap->nodes[0];
    return owner;
}

/* The ring names this node, which does not hold the shard. Returns a peer that may reach the holder, or SELF. */
static uint16_t cluster_route_detour(const struct cluster *c, const struct cluster_cap *cap,
                                     const struct cluster_request *r)
{
    const bool claimed = cap->rows != NULL && cap->rows[r->key.shard].state == ROW_CLAIMING;
    const uint16_t detour = claimed ? claims_detour(c, cap, r->key.shard) : partial_find_bridge(c, r->from);
    return detour != NOBODY ? detour : SELF;
}

static enum cluster_way cluster_route_send_on(const struct cluster *c, const struct cluster_request *r, uint16_t target,
                                              uint16_t *peer)
{
    const bool detours = partial_differs(c, r->from), redirects = r->from != SELF && r->moved && !detours;
    bool tired = !redirects && r->hops >= (detours ? CLUSTER_DETOUR_HOPS_MAX : CLUSTER_HOPS_MAX);
    bool back = r->from != SELF && target == r->from;
    if ((tired || back) && !r->followed)
        return CLUSTER_WAIT;
    *peer = target;
    return redirects ? CLUSTER_MOVED : CLUSTER_TO;
}

static enum cluster_way cluster_route_refuse(int why, int *error)
{
    *error = why;
    return CLUSTER_REFUSED;
}

/* Routes a request for a process that is still busy at an earlier holder. */
static enum cluster_way cluster_route_follow_busy(struct cluster *c, const struct cluster_request *r, uint16_t giver,
                                                  uint16_t *peer)
{
    if (giver == SELF)
        return CLUSTER_SERVE; /* until its handler ends */
    if (!met(c, giver) || r->hops > CLUSTER_HOPS_MAX || giver == r->from)
        return CLUSTER_WAIT;
    *peer = giver;
    return CLUSTER_FOLLOW;
}

static enum cluster_way cluster_route_decide(struct cluster *c, const struct cluster_request *r, uint16_t *peer,
                                             int *error)
{
    struct cluster_cap *cap = capability_find(c, r->key.capability);
    if (!c->quorum)
        return cluster_route_refuse(MESH_ENOQUORUM, error);
    if (cap != NULL)
        views_refresh(c, cap);
    if (cap == NULL || !cap->any || (cap->node_count == 0 && cap->held == 0))
        return c->open > 0 && r->from == SELF ? CLUSTER_WAIT : cluster_route_refuse(MESH_ENOCAPABILITY, error);
    if (views_is_closed(cap) && cap->node_count > 1) /* only the BEAM nodes know the owner */
        return cluster_route_refuse(MESH_ENOCAPABILITY, error);
    if (r->key.shard >= cap->shards)
        return cluster_route_refuse(MESH_EINVAL, error);
    if (c->suspect)
        return CLUSTER_WAIT;
    const struct cluster_row *row = cap->rows != NULL ? &cap->rows[r->key.shard] : NULL;
    uint16_t giver = busy_where(cap, &r->key);
    if (giver != NOBODY)
        return cluster_route_follow_busy(c, r, giver, peer);
    if (row != NULL && row->state == ROW_HELD)
        return row->flags & ROW_WAITS ? CLUSTER_WAIT : CLUSTER_SERVE;
    if (claims_stuck(cap, r->key.shard))
        return cluster_route_refuse(MESH_ENOQUORUM, error);
    uint16_t target = cluster_route_target_of(c, cap, r->key.shard);
    if (target == SELF)
        target = cluster_route_detour(c, cap, r);
    const bool expected_here = target == SELF && row != NULL && row->state == ROW_CLAIMING;
    if (r->from == SELF && r->hint != SELF && linked(c, r->hint) && !expected_here)
        target = r->hint;
    if (target == SELF || target == NOBODY)
        return CLUSTER_WAIT;
    return cluster_route_send_on(c, r, target, peer);
}

bool cluster_needs_relay(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap = partial_find_bridge(c, NOBODY) != NOBODY ? capability_find(c, capability) : NULL;
    return cap != NULL && (shard >= cap->row_count || !linked(c, cap->rows[shard].promise));
}

enum cluster_way cluster_route(struct cluster *c, const struct cluster_request *r, uint16_t *peer, int *error)
{
    const enum cluster_way way = cluster_route_decide(c, r, peer, error);
    /* Waking resets the hop count, so a call that is passed on after each wait could circle until its deadline. */
    const bool circles =
        (way == CLUSTER_TO || way == CLUSTER_MOVED) && r->waited_ms > (r->from == SELF ? ROUTE_RETRIES_MS : 0);
    const bool overdue = way == CLUSTER_WAIT && r->waited_ms >= ROUTE_PATIENCE_MS;
    return c->partitioned && (circles || overdue) ? cluster_route_refuse(MESH_ENOQUORUM, error) : way;
}
