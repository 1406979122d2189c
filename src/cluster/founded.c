/* Cluster origin: decides which of two clusters is older when they first connect (rule 10).
 *
 * A node that starts in isolation eventually serves alone, and recreates processes that exist elsewhere. Its states
 * have the later changes, and would replace the real ones. So each cluster has an origin: its first node and that
 * node's start time. A node from a younger cluster marks its states as older than any other. Parts of one cluster share
 * an origin, and between them the later change wins.
 *
 * Links to the older cluster come up one by one, so a node with state keeps its own origin until it is synced and no
 * such link is new for quiet_ms. A node without state joins at once. Meanwhile it may pass the older cluster's
 * snapshots to a node of a third cluster, which must outdate its own first; so `parcel` carries the oldest origin that
 * its sender has seen. */
#include "cluster/state.h"

void founded_init(struct cluster *c)
{
    c->founded = c->elder = (struct founding){c->members[SELF].identity, (int64_t)c->now_ms};
}

static void founded_put_one(const struct cluster *c, struct writer *w, const struct founding *f)
{
    writer_number(w, F_FOUNDER, f->founder);
    writer_number(w, F_AGE, (uint64_t)((int64_t)c->now_ms - f->ms));
}

void founded_put(const struct cluster *c, struct writer *w)
{
    founded_put_one(c, w, &c->founded);
}

void founded_put_elder(const struct cluster *c, struct writer *w)
{
    founded_put_one(c, w, &c->elder);
}

/* Origins this close count as equally old, and the lower founder is chosen. */
static bool founded_together(const struct cluster *c, const struct founding *a, const struct founding *b)
{
    const int64_t close_ms = c->config.quiet_ms;
    return a->ms < b->ms + close_ms && b->ms < a->ms + close_ms;
}

static bool founded_before(const struct cluster *c, const struct founding *a, const struct founding *b)
{
    return founded_together(c, a, b) ? a->founder < b->founder : a->ms < b->ms;
}

static bool founded_has(const struct cluster_row *row)
{
    return row->state == ROW_HELD || row->state == ROW_RELEASING || row->flags & ROW_PARCELS;
}

static bool founded_has_any(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        for (uint32_t s = 0; s < cap->row_count; s++)
            if (founded_has(&cap->rows[s]))
                return true;
        if (cap->kept)
            return true;
    }
    return false;
}

bool founded_joins(const struct cluster *c)
{
    return c->founded.founder != c->elder.founder;
}

/* Starts tracking which shards receive snapshots, since those may be the older cluster's. */
static void founded_begin(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (uint32_t s = 0; s < c->capabilities[i]->row_count; s++)
            c->capabilities[i]->rows[s].flags &= (uint8_t)~ROW_MIXED;
}

/* Returns false if the message has no valid origin. */
static bool founded_read(const struct cluster *c, uint16_t slot, const struct cluster_message *m,
                         struct founding *theirs)
{
    const uint64_t late_ms = message_has(m, F_NOW) ? c->members[slot].late_ms : 0;
    const uint64_t age_ms = message_number(m, F_AGE);
    if (!message_has(m, F_FOUNDER) || age_ms > CLUSTER_ANCIENT || rule_off(c, RULE_FOUNDED))
        return false;
    *theirs = (struct founding){message_number(m, F_FOUNDER), (int64_t)c->now_ms - (int64_t)(age_ms + late_ms)};
    return true;
}

/* Equally old origins take the earlier time, whichever founder wins. Otherwise each node of a staggered start could
 * make the cluster younger, until its first nodes looked like an older cluster. With the same founder only a clear
 * difference counts, so that clock errors do not accumulate. */
static void founded_date_back(struct cluster *c, struct founding *ours, struct founding *theirs)
{
    const bool same = ours->founder == theirs->founder;
    if (!same && !founded_together(c, ours, theirs))
        return;
    if (theirs->ms + (same ? c->config.quiet_ms / 4 : 0) < ours->ms)
        ours->ms = theirs->ms;
    else
        theirs->ms = ours->ms;
}

/* Notifies the peers, which may have adopted this node's previous origin. */
static void founded_join(struct cluster *c)
{
    c->founded = c->elder;
    members_announce(c);
}

/* Outdates the states in shards that have received no snapshots. Queued snapshots are included: a copy may reach the
 * older cluster, and must not win there against its own successor. */
static void founded_outdate(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        for (uint32_t s = 0; s < cap->row_count; s++)
            if (founded_has(&cap->rows[s]) && !(cap->rows[s].flags & ROW_MIXED))
                action_shard(c, CLUSTER_OUTDATE, cap, s, 0);
        rivals_outdate(c, cap);
    }
    handoff_outdate(c);
}

void founded_hear(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct founding theirs;
    if (!founded_read(c, slot, m, &theirs))
        return;
    founded_date_back(c, &c->founded, &theirs);
    founded_date_back(c, &c->elder, &theirs);
    if (theirs.founder == c->founded.founder || !founded_before(c, &theirs, &c->founded))
        return;
    if (c->members[slot].elder && theirs.founder == c->elder.founder)
        return; /* every `links` message repeats it */
    if (!founded_joins(c))
        founded_begin(c);
    if (founded_before(c, &theirs, &c->elder))
        c->elder = theirs;
    c->members[slot].elder = true;
    c->elder_met_ms = c->now_ms;
    if (!founded_has_any(c))
        founded_join(c);
    else if (!founded_together(c, &theirs, &c->founded))
        founded_outdate(c);
}

static bool founded_meets_elder(const struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (met(c, slot) && c->members[slot].elder)
            return true;
    return false;
}

static bool founded_is_mixed(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (uint32_t s = 0; s < c->capabilities[i]->row_count; s++)
            if (c->capabilities[i]->rows[s].flags & ROW_MIXED)
                return true;
    return false;
}

/* If the older cluster has disappeared without sending any snapshot, this node keeps its origin. */
void founded_run(struct cluster *c)
{
    const uint64_t due_ms = c->elder_met_ms + c->config.quiet_ms;
    if (!founded_joins(c) || !c->synced)
        return;
    if (c->now_ms < due_ms)
        wake_by(c, due_ms);
    else if (founded_meets_elder(c) || founded_is_mixed(c))
        founded_join(c);
    else
        c->elder = c->founded;
}
