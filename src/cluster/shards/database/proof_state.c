/* Decides, for each capability, whether this node's database is the one that the capability's other nodes use.
 *
 * Nodes that have proven this to each other (stamps.c) form a group. A node starts in a group of its own, and only the
 * earliest group gets shards (views.c). A *witness* is a proven node of that group. One proof with one witness admits a
 * node, so the cost is linear in the number of nodes. A node needs such a proof
 *
 * - while it is of another group,
 * - after it has reconnected to its database, and
 * - when it meets a witness that precedes it.
 *
 * In the last two cases it keeps its shards, since the usual outcome is that nothing has changed. If the proof fails,
 * the node is refuted: it is excluded like one with another store, and keeps requesting proofs.
 *
 * After a failover no witness is left, or only stalled ones. The group then holds an election: a node becomes the first
 * witness of a new term if it shares its database with more than half of the group. Nodes whose database has lost
 * commits only break ties. Without such a majority all wait, since either database may be the copy. A node that has
 * found its previous database or that one's standby, with all its commits, does not count stalled peers: otherwise one
 * node that cannot reach the database would stop a healthy one at its next reconnect. When two terms meet, the earlier
 * one wins, because its nodes have not changed their database; but a stalled node counts as outvoted. */
#include "cluster/shards/state.h"

enum {
    PROOF_STATE_STEP_MS = 500, /* each step asks more peers for a proof, and lets one more node run for election */
    PROOF_STATE_FANOUT = 4,    /* each interval multiplies the number of peers asked for a proof by this */
    PROOF_STATE_LOG_MS = 5000, /* a wait for a proof is logged after this time */
    PROOF_STATE_VOTE = CLUSTER_MEMBERS_MAX, /* a vote's weight; nodes that lost commits get 1, to break ties */
};

/* Returns a peer's entry if it belongs to the group that shares the capability's database, or NULL. A peer whose proof
 * has failed announces another store, and so gives NULL. */
static const struct cluster_entry *proof_state_peer(const struct cluster *c, const struct cluster_cap *cap,
                                                    uint16_t slot)
{
    const struct cluster_entry *e = is_ready(c, slot) ? views_visible(c, cap, slot) : NULL;
    return e != NULL && e->store == cap->view.store && e->proof_state.group != 0 &&
                   e->proof_state.group == cap->view.group
               ? e
               : NULL;
}

static bool proof_state_is_outside(const struct cluster_cap *cap)
{
    return cap->view.store == cap->own.store && cap->proof.state.group != cap->view.group;
}

/* ---- witnesses ---- */

bool proof_state_is_witness(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    const struct cluster_entry *e = proof_state_peer(c, cap, slot);
    return e != NULL && e->proof_state.status == PROOF_PROVEN;
}

struct proof_state_witness {
    uint16_t slot; /* NO_MEMBER: there is none */
    uint32_t term;
    bool stalled;
};

/* Picks a witness (a peer proven to use the database): prefers one that can write, then lowest term, then name. */
static struct proof_state_witness proof_state_first_witness(const struct cluster *c, const struct cluster_cap *cap)
{
    struct proof_state_witness first = {.slot = NO_MEMBER, .stalled = true};
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!proof_state_is_witness(c, cap, slot))
            continue;
        const struct proof_state_witness w = {slot, proof_state_peer(c, cap, slot)->proof_state.term,
                                              stamps_is_stalled(c, slot)};
        if (first.slot == NO_MEMBER || (w.stalled != first.stalled ? first.stalled
                                        : w.term != first.term     ? w.term < first.term
                                                                   : member_name_precedes(c, slot, first.slot)))
            first = w;
    }
    return first;
}

/* Returns whether this node, although already proven, must prove its database again with the preferred peer `first`. */
static bool proof_state_must_defer(const struct cluster *c, const struct cluster_cap *cap,
                                   struct proof_state_witness first)
{
    if (first.stalled)
        return false;
    if (first.term != cap->proof.state.term)
        return first.term < cap->proof.state.term || stamps_is_stalled(c, SELF);
    return c->members[first.slot].proof.met && member_name_precedes(c, first.slot, SELF);
}

/* Applies the results of the proofs with the proven peers of first's election term, and requests more proofs. After a
 * successful proof, this node inherits the group's since_ms, so that the group's age survives a rolling restart. */
static void proof_state_consult(struct cluster *c, struct cluster_cap *cap, struct proof_state_witness first)
{
    uint32_t more = 0;
    for (uint64_t ms = cap->proof.pending_ms + PROOF_STATE_STEP_MS; ms <= c->now_ms && more < c->member_count;
         ms += PROOF_STATE_STEP_MS)
        more = (more + 1) * PROOF_STATE_FANOUT - 1;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        const struct cluster_entry *e = proof_state_peer(c, cap, slot);
        if (e == NULL || e->proof_state.status != PROOF_PROVEN || e->proof_state.term != first.term)
            continue;
        const enum stamps_result result = stamps_result_of(c, slot);
        if (result == STAMPS_SAME) {
            cap->proof.state = e->proof_state;
            cap->store_since_ms = e->since_ms < cap->store_since_ms ? e->since_ms : cap->store_since_ms;
            return;
        }
        if (result == STAMPS_DIFFERENT && !stamps_is_stalled(c, slot))
            cap->proof.state.status = PROOF_REFUTED;
        if (slot != first.slot && more > 0 && cap->proof.state.status != PROOF_REFUTED) {
            more--;
            stamps_request(c, slot);
        }
    }
    stamps_request(c, first.slot);
}

/* ---- elections ---- */

static int64_t proof_state_votes(const struct cluster *c, uint16_t slot)
{
    return c->members[slot].proof.trouble & TROUBLE_WENT_BACK ? 1 : PROOF_STATE_VOTE;
}

/* Returns how many nodes run for election before this one. They take turns, to avoid a quadratic number of proofs. */
static uint32_t proof_state_rank(const struct cluster *c, const struct cluster_cap *cap)
{
    uint32_t rank = 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        rank += proof_state_peer(c, cap, slot) != NULL && !stamps_is_stalled(c, slot) &&
                member_name_precedes(c, slot, SELF);
    return rank;
}

/* Returns whether an election may ignore a stalled peer. A peer with a later term has outvoted this node, so it is
 * never ignored. */
static bool proof_state_may_skip(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    return !c->proofs.is_replaced && c->proofs.has_written && !stamps_is_stalled(c, SELF) &&
           stamps_is_stalled(c, slot) && stamps_result_of(c, slot) == STAMPS_UNKNOWN &&
           proof_state_peer(c, cap, slot)->proof_state.term <= cap->proof.state.term;
}

/* Counts this node as proven if a majority of the group shares its database. To outvote a peer, the node must have
 * written to the database, because only a write reveals lost commits. */
static void proof_state_elect(struct cluster *c, struct cluster_cap *cap)
{
    const bool stands = c->now_ms >= cap->proof.election_ms + (uint64_t)PROOF_STATE_STEP_MS * proof_state_rank(c, cap);
    int64_t own = proof_state_votes(c, SELF), others = 0;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (proof_state_peer(c, cap, slot) == NULL)
            continue;
        if (stamps_result_of(c, slot) == STAMPS_SAME)
            own += proof_state_votes(c, slot);
        else if (!proof_state_may_skip(c, cap, slot))
            others += proof_state_votes(c, slot);
        if (stands)
            stamps_request(c, slot);
    }
    if (others == 0 || (own > others && c->proofs.has_written)) {
        cap->proof.state.status = PROOF_PROVEN;
        cap->proof.state.term += cap->proof.state.term < UINT32_MAX;
    }
}

/* ---- trust ---- */

static enum cluster_trust proof_state_trust(const struct cluster_cap *cap)
{
    if (cap->proof.state.group == 0 || (cap->proof.state.status == PROOF_PROVEN && !proof_state_is_outside(cap)))
        return CLUSTER_TRUSTED;
    const bool may_prove =
        capability_is_registered(cap) && cap->view.store == cap->own.store && cap->proof.state.status != PROOF_REFUTED;
    return may_prove ? CLUSTER_PENDING : CLUSTER_REFUTED;
}

enum cluster_trust cluster_trust_of(struct cluster *c, mesh_bytes capability)
{
    const struct cluster_cap *cap = views_find(c, capability);
    if (cap == NULL)
        return CLUSTER_TRUSTED;
    const enum cluster_trust trust = proof_state_trust(cap);
    c->proofs.notifies |= trust != cap->proof.trust; /* notify even if the trust changes back before the next run */
    return trust;
}

bool cluster_trusts_all(const struct cluster *c)
{
    return !c->proofs.doubts;
}

void proof_state_reconnected(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (cap->proof.state.group != 0 && cap->proof.state.status == PROOF_PROVEN)
            cap->proof.state.status = PROOF_UNPROVEN;
    }
    c->proofs.doubts = true;
    c->proofs.notifies = true;
}

/* ---- the run ---- */

/* Logs a long wait for the proof that the database is shared, naming a peer that delays it. Also logs the end. */
static void proof_state_log_wait(struct cluster *c, struct cluster_cap *cap, enum cluster_trust trust)
{
    if (trust == CLUSTER_TRUSTED && (cap->proof.pending_logged || cap->proof.trust == CLUSTER_REFUTED))
        action_note(c, CLUSTER_NOTE_PROVEN, SELF, cap, c->now_ms - cap->proof.pending_ms, "");
    cap->proof.pending_logged = cap->proof.pending_logged && trust == CLUSTER_PENDING;
    if (trust != CLUSTER_PENDING || cap->proof.pending_logged || c->now_ms < cap->proof.pending_ms + PROOF_STATE_LOG_MS)
        return;
    uint16_t peer = SELF;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (proof_state_peer(c, cap, slot) != NULL && stamps_result_of(c, slot) != STAMPS_SAME &&
            (peer == SELF || stamps_result_of(c, slot) == STAMPS_DIFFERENT))
            peer = slot;
    const char *text = "the peer cannot write to its database, or is not proven itself: restore its access, or stop it";
    if (stamps_is_stalled(c, SELF))
        text = "this node cannot write to its database: restore its access";
    else if (peer != SELF && stamps_result_of(c, peer) == STAMPS_DIFFERENT)
        text =
            "the peer uses another copy of the database, and neither has a majority: stop the nodes on the wrong one";
    cap->proof.pending_logged = true;
    action_note(c, CLUSTER_NOTE_PROVING, peer, cap, c->now_ms - cap->proof.pending_ms, text);
}

static void proof_state_decide(struct cluster *c, struct cluster_cap *cap)
{
    if (cap->view.store != cap->own.store)
        return;
    const struct proof_state_witness first = proof_state_first_witness(c, cap);
    if (proof_state_trust(cap) == CLUSTER_TRUSTED && proof_state_must_defer(c, cap, first))
        cap->proof.state.status = PROOF_UNPROVEN;
    if (proof_state_trust(cap) != CLUSTER_TRUSTED && first.slot != NO_MEMBER)
        proof_state_consult(c, cap, first);
    const bool elects = first.stalled && cap->proof.state.status == PROOF_UNPROVEN && !proof_state_is_outside(cap);
    cap->proof.election_ms = !elects ? 0 : cap->proof.election_ms != 0 ? cap->proof.election_ms : c->now_ms;
    if (elects)
        proof_state_elect(c, cap);
}

/* Re-evaluates whether this node shares the capability's database. Returns whether its table entry has changed. */
static bool proof_state_review(struct cluster *c, struct cluster_cap *cap)
{
    const struct proof_state before = cap->proof.state;
    const bool was_outside = cap->proof.outside;
    views_refresh(c, cap);
    if (cap->proof.trust == CLUSTER_TRUSTED)
        cap->proof.pending_ms = c->now_ms;
    proof_state_decide(c, cap);
    cap->proof.outside = proof_state_is_outside(cap) && cap->proof.state.status != PROOF_REFUTED;
    return cap->proof.outside != was_outside || cap->proof.state.group != before.group ||
           cap->proof.state.term != before.term || cap->proof.state.status != before.status;
}

/* Clears each peer's new-link flag `met`. A stalled peer keeps it, so that its database is compared on recovery. */
static void proof_state_end_meetings(struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        c->members[slot].proof.met = c->members[slot].proof.met && stamps_is_stalled(c, slot);
}

static void proof_state_review_all(struct cluster *c)
{
    struct member_proof *own = &c->members[SELF].proof;
    bool announces = false, changed = c->proofs.notifies, pending = false;
    c->proofs.doubts = c->proofs.notifies = false;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (cap->proof.state.group == 0 || !capability_is_registered(cap))
            continue;
        announces |= proof_state_review(c, cap);
        const enum cluster_trust trust = proof_state_trust(cap);
        proof_state_log_wait(c, cap, trust);
        changed |= trust != cap->proof.trust;
        cap->proof.trust = trust;
        pending |= trust == CLUSTER_PENDING;
        c->proofs.doubts |= trust != CLUSTER_TRUSTED;
    }
    c->proofs.is_replaced = c->proofs.is_replaced && pending;
    if (!pending && own->trouble & TROUBLE_WENT_BACK) {
        own->trouble ^= TROUBLE_WENT_BACK;
        announces = true;
    }
    proof_state_end_meetings(c);
    c->proofs.review_ms = c->proofs.doubts ? c->now_ms + PROOF_STATE_STEP_MS : UINT64_MAX;
    if (changed)
        action_add(c, (struct cluster_action){.kind = CLUSTER_TRUST});
    if (announces)
        capabilities_announce_own(c);
}

void proof_state_touch(struct cluster *c)
{
    c->proofs.review_ms = 0;
    c->dirty = true;
}

void proof_state_run(struct cluster *c)
{
    if (c->members[SELF].proof.session == 0)
        return;
    if (c->now_ms >= c->proofs.review_ms)
        proof_state_review_all(c);
    if (c->proofs.review_ms > c->now_ms)
        wake_by(c, c->proofs.review_ms);
}
