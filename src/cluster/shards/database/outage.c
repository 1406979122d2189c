/* Decides when a node whose database fails *cedes* a capability to its peers, and when it takes part again (rule 13).
 *
 * Moving shards helps only if a peer can write, and a peer that has not reported a failure may just not have noticed
 * it. So the node asks for evidence: it polls some witnesses (proof_state.c) with `prove`, which they answer only after
 * a write. It cedes once a witness has answered every poll promptly for OUTAGE_ALONE_MS. A witness that has been
 * failing too must do so for longer, because nodes reconnect at different times after a common outage.
 *
 * A ceded capability is announced as `leaving`, so the peers claim its shards as in a drain. Processes that wait for
 * the database could not end, so the node gives their saves and loads up until the last of them has left.
 *
 * The node then writes a stamp every second, and takes part again when that has worked for a while. The wait doubles
 * with each relapse, so a database that comes and goes moves shards rarely. */
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    OUTAGE_ALONE_MS = 6000,     /* a witness must write for this long while this node cannot */
    OUTAGE_COMMON_MS = 11000,   /* replaces OUTAGE_ALONE_MS if the witness has been failing too */
    OUTAGE_POLL_MS = 500,       /* the interval between two polls of a witness */
    OUTAGE_PROMPT_MS = 2000,    /* a later answer counts as a failure of the witness */
    OUTAGE_POLLED_MAX = 4,      /* the most witnesses that are polled for one capability */
    OUTAGE_GIVE_UP_MS = 100,    /* the least time between two CLUSTER_GIVE_UP of a capability */
    OUTAGE_WRITE_MS = 1000,     /* the interval between two writes of a node that has ceded a capability */
    OUTAGE_HOLD_MS = 10000,     /* the database must work for this long before the shards return */
    OUTAGE_HOLD_MAX_MS = 80000, /* the most that relapses can raise OUTAGE_HOLD_MS to */
    OUTAGE_RELAPSE_MS = 60000,  /* ceding again within this time after a return counts as a relapse */
};

/* ---- events ---- */

void cluster_set_store_failing(struct cluster *c, bool fails)
{
    if (fails)
        stamps_check_access(c);
    if (fails == c->outage.fails)
        return;
    c->outage.fails = fails;
    c->outage.works_ms = 0;
    c->dirty = true;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        c->members[slot].proof.poll = (struct outage_poll){0};
}

void outage_note_write(struct cluster *c)
{
    c->outage.wrote_ms = c->now_ms;
    if (c->outage.works_ms == 0 && !c->outage.fails)
        c->outage.works_ms = c->now_ms;
}

void outage_note_proof(struct cluster *c, uint16_t slot)
{
    struct outage_poll *poll = &c->members[slot].proof.poll;
    c->dirty |= poll->is_open;
    poll->is_open = false;
}

bool cluster_has_ceded(const struct cluster *c, mesh_bytes capability)
{
    const struct cluster_cap *cap = capability_find(c, capability);
    return cap != NULL && cap->outage.is_ceded;
}

/* ---- ceding ---- */

static bool outage_is_able(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    return proof_state_is_witness(c, cap, slot) && !stamps_is_stalled(c, slot);
}

/* Sets, for each peer, the time from which its successful writes prove that only this node's database fails. */
static void outage_watch_peers(struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct outage_poll *poll = &c->members[slot].proof.poll;
        if (!is_ready(c, slot))
            continue;
        if (stamps_is_stalled(c, slot) || (poll->is_open && c->now_ms >= poll->sent_ms + OUTAGE_PROMPT_MS))
            poll->decisive_ms = c->now_ms + OUTAGE_COMMON_MS;
        else if (poll->decisive_ms == 0)
            poll->decisive_ms = c->now_ms + OUTAGE_ALONE_MS;
    }
    wake_by(c, c->now_ms + OUTAGE_POLL_MS);
}

/* Polls a witness if that is due. Returns whether its answers show that only this node's database fails. */
static bool outage_consult(struct cluster *c, uint16_t slot)
{
    struct outage_poll *poll = &c->members[slot].proof.poll;
    if (poll->is_open)
        return false;
    if (poll->sent_ms >= poll->decisive_ms && c->now_ms < poll->sent_ms + OUTAGE_PROMPT_MS)
        return true;
    if (c->now_ms >= poll->sent_ms + OUTAGE_POLL_MS && stamps_request_write(c, slot)) {
        poll->is_open = true;
        poll->sent_ms = c->now_ms;
    }
    return false;
}

static void outage_cede(struct cluster *c, struct cluster_cap *cap, uint16_t witness)
{
    struct outage *o = &c->outage;
    if (o->hold_ms == 0 || (o->returned_ms != 0 && c->now_ms >= o->returned_ms + OUTAGE_RELAPSE_MS))
        o->hold_ms = OUTAGE_HOLD_MS;
    else if (o->returned_ms != 0)
        o->hold_ms = min_u64(2 * o->hold_ms, OUTAGE_HOLD_MAX_MS);
    o->returned_ms = 0;
    cap->outage.is_ceded = true;
    cap->outage.ceded_ms = cap->outage.give_up_ms = c->now_ms;
    action_note(c, CLUSTER_NOTE_CEDED, witness, cap, cap->held, "");
    capabilities_announce_own(c);
}

/* A capability that BEAM nodes share is never ceded: they would get some of its shards, and take no states. */
static void outage_consider_ceding(struct cluster *c, struct cluster_cap *cap)
{
    uint32_t polled = 0;
    for (uint16_t slot = 1; slot < c->member_count && polled < OUTAGE_POLLED_MAX && !cap->view.beam; slot++) {
        if (!bit_get(cap->view.active, slot) || !outage_is_able(c, cap, slot))
            continue;
        polled++;
        if (outage_consult(c, slot)) {
            outage_cede(c, cap, slot);
            return;
        }
    }
}

/* ---- a ceded capability ---- */

/* Fails the saves and loads that keep a ceded capability's processes on this node. The interval grows, so that a
 * handler which never ends does not keep the node from noticing that a slow database is back. */
static void outage_give_up_waits(struct cluster *c, struct cluster_cap *cap)
{
    if (c->outage.works_ms != 0 || cap->view.node_count == 0 || cap->held + cap->releasing + cap->busy_local == 0)
        return;
    if (c->now_ms >= cap->outage.give_up_ms) {
        cap->outage.give_up_ms = c->now_ms + max_u64(OUTAGE_GIVE_UP_MS, (c->now_ms - cap->outage.ceded_ms) / 8);
        action_shard(c, CLUSTER_GIVE_UP, cap, CLUSTER_ALL, 0);
    }
    wake_by(c, cap->outage.give_up_ms);
}

/* Returns whether this node may serve a ceded capability again. It does so early if no peer can serve it better. While
 * this node still cannot write, it lets a leaving peer that can write finish first: that peer saves its states, which
 * this node could only keep in memory. */
static bool outage_may_return(const struct cluster *c, const struct cluster_cap *cap)
{
    const struct outage *o = &c->outage;
    const bool works = o->works_ms != 0 && cap->proof.trust == CLUSTER_TRUSTED;
    bool has_able_peer = false;
    for (uint16_t slot = 1; slot < c->member_count && !has_able_peer; slot++)
        has_able_peer = outage_is_able(c, cap, slot);
    if (cap->view.node_count == 0)
        return works || !has_able_peer;
    return works && (!has_able_peer || o->wrote_ms >= o->works_ms + o->hold_ms);
}

static void outage_return(struct cluster *c, struct cluster_cap *cap)
{
    cap->outage.is_ceded = false;
    c->outage.returned_ms = c->now_ms;
    if (cap->registration == REGISTRATION_ACTIVE)
        action_note(c, CLUSTER_NOTE_RETURNED, SELF, cap, c->now_ms - cap->outage.ceded_ms, "");
    capabilities_announce_own(c);
}

static void outage_keep_writing(struct cluster *c)
{
    if (c->now_ms >= c->outage.write_ms) {
        c->outage.write_ms = c->now_ms + OUTAGE_WRITE_MS;
        stamps_write(c);
    }
    wake_by(c, c->outage.write_ms);
}

void outage_run(struct cluster *c)
{
    bool has_ceded = false;
    if (c->outage.fails)
        outage_watch_peers(c);
    if (stamps_is_stalled(c, SELF))
        c->outage.works_ms = 0;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!(c->outage.fails || cap->outage.is_ceded) || !capability_is_registered(cap))
            continue;
        views_refresh(c, cap);
        if (!cap->outage.is_ceded)
            outage_consider_ceding(c, cap);
        else if (outage_may_return(c, cap))
            outage_return(c, cap);
        else
            outage_give_up_waits(c, cap);
        has_ceded |= cap->outage.is_ceded;
    }
    if (has_ceded)
        outage_keep_writing(c);
}
