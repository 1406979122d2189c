/* Which of two clusters is the older one, where they meet for the first time.
 *
 * A node that starts while it can hear nobody serves alone in the end (rule 8), and begins anew what others have. When
 * it meets them its states are the later ones, and would replace all that was there before. So a cluster has a
 * founding: the identity of the node that was there first, and since when. Who comes from a younger one counts what it
 * has of the older one's shards as changed before everything else. Parts of one cluster have the same founding, and
 * their later change stays.
 *
 * The members of the older cluster are met one after the other. So a node that has something goes on saying whence it
 * came until it has met all, and none was new for quiet_ms; one that has nothing is of the older cluster at once.
 *
 * What it hands over meanwhile may be the older cluster's, or was changed in it. Whoever gets that may be of a third
 * one, and has to count its own states as older before these come: so parcels name the oldest cluster that their sender
 * has met. */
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

/* So close to each other neither is older, and their nodes agree on one founder all the same. */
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

/* From now on it is noted where states of others come: the older cluster's may be among them. */
static void founded_begin(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (uint32_t s = 0; s < c->capabilities[i]->row_count; s++)
            c->capabilities[i]->rows[s].flags &= (uint8_t)~ROW_MIXED;
}

/* The cluster that a message names; false: none. */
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

/* Two that were founded together are as old as the first of them, whichever founder they agree on. Else each of the
 * nodes that start one after the other could make their cluster younger, until its first ones look like an older one.
 * Of one founder only a clear difference counts, so that errors of the clocks do not add up. */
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

/* Its peers are told: they may have taken the founding that it had before. */
static void founded_join(struct cluster *c)
{
    c->founded = c->elder;
    members_announce(c);
}

/* What was begun here, and nothing of others has come to; also what is on its way to another node, since a copy of it
 * may go to the older cluster, and would be later there than what becomes of it. */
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
        return; /* it says so with each change of its links */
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

/* If the older cluster is gone again, and has left nothing here, this node has not come into it. */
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
