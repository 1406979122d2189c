/* Cluster origin: decides which of two clusters is older when they first connect (rule 10).
 *
 * A node that starts in isolation eventually serves alone, and recreates processes that exist elsewhere. Its states
 * have the later changes, and would replace the real ones. So each cluster has an origin: its first node and that
 * node's start time. A node from a younger cluster marks its states as older than any other. Parts of one cluster share
 * an origin, and between them the later change wins.
 *
 * Links to the older cluster come up one by one, so a node with state keeps its own origin until it is synced and no
 * such link has come up for quiet_ms. A node without state joins at once. A joining node may pass the older cluster's
 * snapshots to a node of a third cluster, which must outdate its own states first; so `parcel` carries the oldest
 * origin that its sender has seen. The receiver outdates the snapshots if it has seen an older one. */
#include "cluster/shards/state.h"

void origin_init(struct cluster *c)
{
    c->origins.own = c->origins.oldest = (struct origin){c->members[SELF].identity, (int64_t)c->now_ms};
}

void origin_put(const struct cluster *c, struct writer *w, const struct origin *f)
{
    writer_number(w, F_FOUNDER, f->founder);
    writer_number(w, F_AGE, (uint64_t)((int64_t)c->now_ms - f->ms));
}

/* Returns whether two clusters started within quiet_ms of each other, and so count as equally old. The one whose first
 * node has the lower identity then wins. */
static bool origin_is_same_age(const struct cluster *c, const struct origin *a, const struct origin *b)
{
    const int64_t close_ms = c->config.quiet_ms;
    return a->ms < b->ms + close_ms && b->ms < a->ms + close_ms;
}

static bool origin_precedes(const struct cluster *c, const struct origin *a, const struct origin *b)
{
    return origin_is_same_age(c, a, b) ? a->founder < b->founder : a->ms < b->ms;
}

static bool origin_is_clearly_older(const struct cluster *c, const struct origin *a, const struct origin *b)
{
    return a->founder != b->founder && a->ms < b->ms && !origin_is_same_age(c, a, b);
}

static bool origin_has_state(const struct shard_record *record)
{
    return record->state == SHARD_HELD || record->state == SHARD_RELEASING || record->flags & SHARD_ORPHANS;
}

static bool origin_has_any_state(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        for (uint32_t s = 0; s < cap->record_count; s++)
            if (origin_has_state(&cap->records[s]))
                return true;
        if (cap->unmapped_orphans)
            return true;
    }
    return false;
}

bool origin_is_joining(const struct cluster *c)
{
    return c->origins.own.founder != c->origins.oldest.founder;
}

/* Clears SHARD_MIXED in all shards. From now on, the flag marks those that may have snapshots of the older cluster. */
static void origin_begin(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (uint32_t s = 0; s < c->capabilities[i]->record_count; s++)
            c->capabilities[i]->records[s].flags &= (uint8_t)~SHARD_MIXED;
}

/* Reads the sender's cluster origin (first node and start time, by our clock). Returns false if absent or invalid. */
static bool origin_read(const struct cluster *c, uint16_t slot, const struct cluster_message *m, struct origin *theirs)
{
    const uint64_t late_ms = message_has(m, F_NOW) ? c->members[slot].delay.late_ms : 0;
    const uint64_t age_ms = message_number(m, F_AGE);
    if (!message_has(m, F_FOUNDER) || age_ms > CLUSTER_ANCIENT || rule_off(c, RULE_ORIGIN))
        return false;
    *theirs = (struct origin){message_number(m, F_FOUNDER), (int64_t)c->now_ms - (int64_t)(age_ms + late_ms)};
    return true;
}

/* Gives two equally old clusters the earlier of their start times. Otherwise, when nodes start one after another, each
 * could make the cluster younger, until its first nodes looked like an older cluster. If both have the same first node,
 * a small difference is ignored, so that clock errors do not accumulate. */
static void origin_backdate(struct cluster *c, struct origin *ours, struct origin *theirs)
{
    const bool same = ours->founder == theirs->founder;
    if (!same && !origin_is_same_age(c, ours, theirs))
        return;
    if (theirs->ms + (same ? c->config.quiet_ms / 4 : 0) < ours->ms)
        ours->ms = theirs->ms;
    else
        theirs->ms = ours->ms;
}

/* Joins the oldest known cluster by adopting its origin. Tells the peers, which may have adopted our previous one. */
static void origin_join(struct cluster *c)
{
    c->origins.own = c->origins.oldest;
    members_announce(c);
}

/* Makes the local states lose any merge, by marking them as oldest. Shards that have received snapshots are exempt.
 * Queued snapshots are marked too: a copy may reach the older cluster, and must not beat a later version there. */
static void origin_outdate(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        for (uint32_t s = 0; s < cap->record_count; s++)
            if (origin_has_state(&cap->records[s]) && !(cap->records[s].flags & SHARD_MIXED))
                action_shard(c, CLUSTER_OUTDATE, cap, s, 0);
        conflicts_outdate(c, cap);
    }
    handoff_outdate(c);
    partition_assume(c); /* outside a partition, even a read counts as a change and would undo the marking */
}

void origin_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct origin theirs;
    if (!origin_read(c, slot, m, &theirs))
        return;
    origin_backdate(c, &c->origins.own, &theirs);
    origin_backdate(c, &c->origins.oldest, &theirs);
    if (theirs.founder == c->origins.own.founder || !origin_precedes(c, &theirs, &c->origins.own))
        return;
    if (c->members[slot].older && theirs.founder == c->origins.oldest.founder)
        return; /* already handled: every `links` message repeats the origin */
    if (!origin_is_joining(c) || origin_is_clearly_older(c, &theirs, &c->origins.oldest))
        origin_begin(c);
    if (origin_precedes(c, &theirs, &c->origins.oldest))
        c->origins.oldest = theirs;
    c->members[slot].older = true;
    c->origins.oldest_seen_ms = c->now_ms;
    if (!origin_has_any_state(c))
        origin_join(c);
    else if (!origin_is_same_age(c, &theirs, &c->origins.own))
        origin_outdate(c);
}

bool origin_is_outdated(const struct cluster *c, uint16_t slot, const struct cluster_message *parcel)
{
    struct origin theirs;
    return origin_read(c, slot, parcel, &theirs) && origin_is_clearly_older(c, &c->origins.oldest, &theirs);
}

static bool origin_has_older_peer(const struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (is_ready(c, slot) && c->members[slot].older)
            return true;
    return false;
}

static bool origin_is_mixed(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (uint32_t s = 0; s < c->capabilities[i]->record_count; s++)
            if (c->capabilities[i]->records[s].flags & SHARD_MIXED)
                return true;
    return false;
}

/* Joins the older cluster once the links are stable. Forgets that cluster if it has left without sending a snapshot. */
void origin_run(struct cluster *c)
{
    const uint64_t due_ms = c->origins.oldest_seen_ms + c->config.quiet_ms;
    if (!origin_is_joining(c) || !c->links.synced)
        return;
    if (c->now_ms < due_ms)
        wake_by(c, due_ms);
    else if (origin_has_older_peer(c) || origin_is_mixed(c))
        origin_join(c);
    else
        c->origins.oldest = c->origins.own;
}
