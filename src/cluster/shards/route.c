/* Request routing: decides whether a request is served here, forwarded, redirected, parked or refused (rule 7).
 *
 * A request goes to the node to which its shard is promised, unless that node has dropped the capability (it may exit
 * before its link ends); otherwise to the ring's owner, which will claim the shard. A former holder knows the next one,
 * since it granted it the shard. A misrouted call from a C node is answered MOVED; casts and requests from BEAM nodes
 * are forwarded. After two hops a request is parked, and it never returns to its sender without waiting. Between nodes
 * that support recalls, src/node/core/ parks it for its origin instead.
 *
 * During a partial partition (partial.c), requests for an unreachable holder go to a bridge. A bridge forwards calls
 * too, since MOVED could name a node that their sender cannot reach.
 *
 * Only a request that followed a busy process, which has ended meanwhile, returns to its sender at once. The process's
 * snapshot precedes it on the same stream, so it cannot loop. */
#include "cluster/shards/state.h"

/* During a partial partition: how long a call waits at one node, and how long its origin keeps sending it again. */
enum { ROUTE_WAIT_MAX_MS = 500, ROUTE_RETRIES_MS = 1000 };

/* Returns the member to which a shard's requests go: a peer, SELF, or NO_MEMBER if there is none. */
static uint16_t cluster_route_target_of(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    const struct shard_record *record = cap->records != NULL ? &cap->records[shard] : NULL;
    if (record != NULL && record->state == SHARD_CLAIMING)
        return SELF;
    if (record != NULL && record->promise != NO_MEMBER && linked(c, record->promise) &&
        views_listed(c, cap, record->promise))
        return record->promise;
    uint16_t owner = views_owner(c, cap, shard);
    if (owner == NO_MEMBER &&
        cap->view.node_count > 0) /* no ring without the custom strategy: use a node that has it */
        owner = cap->view.nodes[0];
    return owner;
}

/* Returns a peer that may reach the current holder of a shard that the ring assigns to this node; SELF if none. */
static uint16_t cluster_route_relay(const struct cluster *c, const struct cluster_cap *cap,
                                    const struct cluster_request *r)
{
    const bool claimed = cap->records != NULL && cap->records[r->key.shard].state == SHARD_CLAIMING;
    const uint16_t relay = claimed ? claims_find_relay(c, cap, r->key.shard) : partial_find_bridge(c, r->from);
    return relay != NO_MEMBER ? relay : SELF;
}

static enum cluster_decision cluster_route_forward(struct cluster *c, const struct cluster_request *r, uint16_t target,
                                                   uint16_t *peer)
{
    const bool relays = partial_differs(c, r->from), redirects = r->from != SELF && r->moved && !relays;
    bool exhausted = !redirects && r->hops >= (relays ? CLUSTER_RELAY_HOPS_MAX : CLUSTER_HOPS_MAX);
    bool back = r->from != SELF && target == r->from;
    if (exhausted && !r->followed) /* retry soon: the shard's CLUSTER_WAKE may have passed */
        partial_reroute_soon(c);
    if ((exhausted || back) && !r->followed)
        return CLUSTER_WAIT;
    *peer = target;
    return redirects ? CLUSTER_MOVED : CLUSTER_TO;
}

static enum cluster_decision cluster_route_refuse(int why, int *error)
{
    *error = why;
    return CLUSTER_REFUSED;
}

/* Routes a request for a process that is still busy at an earlier holder. */
static enum cluster_decision cluster_route_follow_busy(struct cluster *c, const struct cluster_request *r,
                                                       uint16_t source, uint16_t *peer)
{
    if (source == SELF)
        return CLUSTER_SERVE; /* the process is served here until its handler ends */
    if (!is_ready(c, source) || r->hops > CLUSTER_HOPS_MAX || source == r->from)
        return CLUSTER_WAIT;
    *peer = source;
    return CLUSTER_FOLLOW;
}

static enum cluster_decision cluster_route_decide(struct cluster *c, const struct cluster_request *r, uint16_t *peer,
                                                  int *error)
{
    if (!c->peers.quorum || boot_is_barred(c))
        return cluster_route_refuse(MESH_ENOQUORUM, error);
    struct cluster_cap *cap = views_find(c, r->key.capability);
    if (cap != NULL && cap->view.any && cap->view.node_count == 0 && cap->held == 0 && cap->view.awaits_proof)
        return CLUSTER_WAIT;
    if (cap == NULL || !cap->view.any || (cap->view.node_count == 0 && cap->held == 0)) {
        /* The last node has withdrawn the capability, but another may still register it, so the cast waits.
         * cluster_drain ends this wait. */
        if (cap != NULL && r->is_under_way && c->drain == DRAIN_NONE)
            return CLUSTER_WAIT;
        *error = MESH_ENOCAPABILITY;
        const bool may_appear = r->is_cast ? c->peers.open > 0 : cluster_is_discovering(c);
        return r->from == SELF && may_appear ? CLUSTER_WAIT : CLUSTER_REFUSED;
    }
    if (views_is_closed(cap) && cap->view.node_count > 1) /* only the BEAM nodes know the owner */
        return cluster_route_refuse(MESH_ENOCAPABILITY, error);
    if (r->key.shard >= cap->view.shards)
        return cluster_route_refuse(MESH_EINVAL, error);
    if (c->pause.suspect || (c->rejoin.until_ms != 0 && capability_is_registered(cap)))
        return CLUSTER_WAIT;
    const struct shard_record *record = cap->records != NULL ? &cap->records[r->key.shard] : NULL;
    uint16_t source = busy_source(cap, &r->key);
    if (source != NO_MEMBER)
        return cluster_route_follow_busy(c, r, source, peer);
    if (record != NULL && record->state == SHARD_HELD)
        return record->flags & SHARD_PAUSED ? CLUSTER_WAIT : CLUSTER_SERVE;
    if (claims_is_stuck(cap, r->key.shard))
        return cluster_route_refuse(MESH_ENOQUORUM, error);
    uint16_t target = cluster_route_target_of(c, cap, r->key.shard);
    if (target == SELF)
        target = cluster_route_relay(c, cap, r);
    const bool expected_here = target == SELF && record != NULL && record->state == SHARD_CLAIMING;
    /* Follow a MOVED redirect only after that peer's hello, which may show that it cannot be a member. */
    if (r->from == SELF && linked(c, r->hint) && c->members[r->hint].link == LINK_READY && !expected_here)
        target = r->hint;
    if (target == NO_MEMBER && cap->view.node_count == 0 && c->drain != DRAIN_NONE)
        return cluster_route_refuse(MESH_ENOCAPABILITY, error);
    if (target == SELF || target == NO_MEMBER)
        return CLUSTER_WAIT;
    if (cap->view.excludes_beam && c->members[target].kind == CLUSTER_BEAM)
        return cluster_route_refuse(MESH_ENOCAPABILITY, error);
    return cluster_route_forward(c, r, target, peer);
}

bool cluster_needs_relay(const struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    const struct cluster_cap *cap =
        partial_find_bridge(c, NO_MEMBER) != NO_MEMBER ? capability_find(c, capability) : NULL;
    return cap != NULL && (shard >= cap->record_count || !linked(c, cap->records[shard].promise));
}

enum cluster_decision cluster_route(struct cluster *c, const struct cluster_request *r, uint16_t *peer, int *error)
{
    const enum cluster_decision decision = cluster_route_decide(c, r, peer, error);
    /* A wait resets the hop count, so a call that is forwarded after each wait could loop until its deadline. */
    const bool circles = (decision == CLUSTER_TO || decision == CLUSTER_MOVED) &&
                         r->waited_ms > (r->from == SELF ? ROUTE_RETRIES_MS : 0);
    const bool overdue = decision == CLUSTER_WAIT && r->waited_ms >= ROUTE_WAIT_MAX_MS;
    return (circles || overdue) && partial_may_block(c, r) ? cluster_route_refuse(MESH_ENOQUORUM, error) : decision;
}
