/* Progress of hand-offs, and reports of it: a wait for a peer does not time out while shards are still moving.
 *
 * A hand-off sends nothing while its release waits for the store, a stack or a handler, and while the peer's store
 * delays the acknowledgements that open the window. A peer that took the shard then would restart its processes from
 * older states. So this node sends a report: an empty `parcel`, which nodes of every release count as progress. Reports
 * end when the hand-off has stood still for PROGRESS_REPORTS_MAX intervals, so that a stuck node cannot keep its shards
 * for good. */
#include "base/util/minmax.h"
#include "cluster/shards/claims.h"
#include "cluster/shards/migration.h"
#include "cluster/shards/state.h"

enum {
    PROGRESS_PER_TIMEOUT = 4, /* how many progress reports are sent within one claim_ms */
    PROGRESS_REPORTS_MAX = 30 * PROGRESS_PER_TIMEOUT,
};

void progress_note(struct cluster *c, uint16_t slot)
{
    c->progress_ms = c->members[slot].progress_ms = c->now_ms;
    partition_prolong(c);
}

void progress_extend_timeouts(struct cluster *c, uint64_t gap_ms)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        c->members[slot].progress_ms += gap_ms;
}

uint64_t cluster_progress_ms(const struct cluster *c)
{
    return c->progress_ms;
}

uint64_t cluster_peer_progress_ms(const struct cluster *c, uint16_t slot)
{
    return c->members[slot].progress_ms;
}

/* The peer's answer may be queued behind snapshots or unhandled messages, so both extend the deadline. */
uint64_t progress_deadline_ms(const struct cluster *c, uint16_t slot, uint64_t since_ms)
{
    return max_u64(since_ms, c->members[slot].progress_ms) + c->config.claim_ms + c->backlog_ms;
}

/* Returns whether to send progress reports to a peer that waits for its claim `seq` (0: for a merge after a partition).
 * Claims under the policy `majority` get none: their timeout only fails requests, and takes no shard. */
static bool progress_protects(const struct cluster *c, uint32_t seq)
{
    return c->config.majority_of == 0 || seq == 0;
}

static void progress_collect_receivers(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard,
                                       uint64_t *peers)
{
    const struct shard_record *record = &cap->records[shard];
    if (is_ready(c, record->promise) && progress_protects(c, record->seq))
        bit_set(peers, record->promise);
    for (const struct peer_set *copy = cap->copies; copy != NULL; copy = copy->next)
        if (bit_get(copy->bits, shard))
            bit_set(peers, copy->peer);
}

/* Adds to the bitmap the peers that wait for this node to release a shard. It skips a release that itself waits for a
 * peer's snapshots; otherwise two nodes could prolong each other's wait. */
static void progress_collect_releases(const struct cluster *c, const struct cluster_cap *cap, uint64_t *peers)
{
    for (const struct queued_claim *claim = cap->pacing.claims; claim != NULL; claim = claim->next)
        bit_set(peers, claim->peer); /* even under the policy `majority`, since we still serve these shards */
    for (uint32_t s = 0; cap->releasing > 0 && s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        if (record->state == SHARD_RELEASING && !(record->flags & SHARD_PAUSED))
            progress_collect_receivers(c, cap, s, peers);
    }
}

static bool progress_is_unanswered(const struct claim *claim, uint32_t i)
{
    for (uint32_t j = 0; j < claim->count; j++)
        if (claim->requests[j].answers[i] == ANSWER_OPEN)
            return true;
    return false;
}

/* Adds to the bitmap the peers that wait for orphaned snapshots which cannot leave yet, because a claim that this node
 * has dropped is still unanswered. Returns whether there are such snapshots. `moving` counts as an answer, since its
 * sender may itself be waiting for snapshots. */
static bool progress_collect_deferred(const struct cluster *c, const struct cluster_cap *cap, uint64_t *peers)
{
    bool any = false;
    for (const struct claim *claim = cap->claims; cap->has_orphans && claim != NULL; claim = claim->next)
        for (uint32_t i = 0; i < claim->set.count; i++) {
            const uint8_t flags = cap->records[claim->set.at[i]].flags;
            if (claim->status[i] == CLAIM_DROPPED && flags & SHARD_DEFERRED && flags & SHARD_ORPHANS &&
                progress_is_unanswered(claim, i)) {
                progress_collect_receivers(c, cap, claim->set.at[i], peers);
                any = true;
            }
        }
    return any;
}

static bool progress_has_unsent_grant(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    for (const struct migration *p = c->members[slot].out.unsent; p != NULL; p = p->next)
        if (p->cap == cap && p->is_grant && progress_protects(c, p->seq))
            return true;
    return false;
}

static void progress_report(struct cluster *c, const struct cluster_cap *cap, const uint64_t *peers)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!is_ready(c, slot) || (!bit_get(peers, slot) && !progress_has_unsent_grant(c, cap, slot)))
            continue;
        struct writer w;
        writer_begin(&w, MESSAGE_VERSION, OP_PARCEL);
        writer_bytes(&w, F_CAP, capability_name(cap));
        writer_number(&w, F_SHARDS, cap->record_count);
        writer_number(&w, F_SEQ, 0); /* 0, so that the peer's `ack` acknowledges no snapshot */
        writer_list(&w, F_ITEMS, 0);
        action_send(c, slot, &w);
        c->progress_ms = c->now_ms;
        if (c->now_ms >= c->members[slot].partition.heard_ms + c->config.claim_ms / 2 + c->backlog_ms)
            partition_note_overdue(c, slot); /* the peer answers no report, so its wait is about to time out */
    }
}

void progress_run(struct cluster *c, struct cluster_cap *cap)
{
    uint64_t peers[CLUSTER_WORDS] = {0};
    const bool defers = progress_collect_deferred(c, cap, peers);
    if (!defers && cap->releasing == 0 && cap->queued == 0 && cap->pacing.claims == NULL) {
        cap->report_ms = 0;
        cap->reports = 0;
        return;
    }
    if (cap->reports == PROGRESS_REPORTS_MAX || c->closed)
        return;
    if (c->now_ms >= cap->report_ms) {
        if (cap->report_ms != 0) {
            progress_collect_releases(c, cap, peers);
            progress_report(c, cap, peers);
            cap->reports++;
        }
        cap->report_ms = c->now_ms + (c->config.claim_ms - 1) / PROGRESS_PER_TIMEOUT + 1;
    }
    wake_by(c, cap->report_ms);
}
