/* Pacing: releases claimed shards in batches, no faster than their snapshots leave.
 *
 * A shard in transit serves no calls, so its snapshots must not wait behind those of all other shards. The holder
 * answers a claim with `queued`, keeps serving, and releases a batch whenever the claimer's window has room. Only the
 * holder can do that without a round trip for each batch.
 *
 * The size of a state is unknown until its process ends. So the first batch is one shard, and each later one is sized
 * to fill a window, judging by the previous one. Waiting for processes to end leaves the link idle, and some take long,
 * so that wait is limited by a time credit, which only grows while waiting for the link.
 *
 * Snapshots may also wait for a barrier (cluster_begin_barrier). Batches do not wait for that, or each would need its
 * own, but continue until a window is queued. If that leaves the link idle, the queue gets a *lead* of more windows. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/minmax.h"
#include "cluster/shards/state.h"

enum {
    PACING_PARTS = 64,        /* a batch has at most 1/64 of the shards, since any shard may be large */
    PACING_SPREAD_MS = 500,   /* the time allowed for processes to end, divided among all batches */
    PACING_CREDIT_MS = 300,   /* the most extra time that one batch may wait for its processes to end */
    PACING_LARGE_WINDOWS = 8, /* a batch that fills this many send windows is sent before the next starts */
    PACING_LEAD_WINDOWS = 32, /* the most extra windows (the lead) that may be queued for one peer */
};

static void pacing_append(struct pacing *p, struct queued_claim *claim)
{
    struct queued_claim **at = &p->claims;
    while (*at != NULL)
        at = &(*at)->next;
    claim->next = NULL;
    *at = claim;
}

void pacing_add(struct cluster *c, struct cluster_cap *cap, uint16_t peer, uint32_t seq, struct shards *set)
{
    struct pacing *p = &cap->pacing;
    if (set->count == 0)
        return;
    if (p->claims == NULL && c->now_ms >= p->began_ms + PACING_SPREAD_MS)
        *p = (struct pacing){.credit_ms = PACING_CREDIT_MS}; /* the last batch is old, so forget its measurements */
    struct queued_claim *claim = must_calloc(1, sizeof *claim);
    *claim = (struct queued_claim){.peer = peer, .seq = seq, .view = cap->view.hash, .set = *set};
    *set = (struct shards){NULL, 0, 0};
    p->shards += claim->set.count;
    pacing_append(p, claim);
    c->dirty = true;
}

static void pacing_remove(struct pacing *p, struct queued_claim **at)
{
    struct queued_claim *claim = *at;
    assert(p->shards >= claim->set.count);
    *at = claim->next;
    p->shards -= claim->set.count;
    shards_fini(&claim->set);
    free(claim);
}

void pacing_drop(struct cluster_cap *cap, uint16_t peer)
{
    for (struct queued_claim **at = &cap->pacing.claims; *at != NULL;)
        if (peer == NO_MEMBER || (*at)->peer == peer)
            pacing_remove(&cap->pacing, at);
        else
            at = &(*at)->next;
}

static bool pacing_has_room(const struct cluster *c, uint16_t peer)
{
    const struct handoff *out = &c->members[peer].out;
    if (c->barriers.begun > c->barriers.passed || out->lead_bytes > 0)
        return out->bytes < c->config.window_bytes + out->lead_bytes;
    return out->unsent == NULL && out->in_flight_bytes < c->config.window_bytes;
}

/* Doubles the lead (the extra bytes that may be queued) of each full queue whose link was idle for a third of the time.
 * A slow link also delays the barriers, but is never idle, so its lead does not grow. */
void pacing_note_barrier(struct cluster *c)
{
    const uint64_t window = c->config.window_bytes;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        struct handoff *out = &c->members[slot].out;
        const bool was_idle = out->in_flight_bytes == 0 && out->idle_ms != 0 &&
                              2 * (c->now_ms - out->idle_ms) > out->idle_ms - out->busy_ms;
        if (was_idle && out->bytes >= window + out->lead_bytes)
            out->lead_bytes = min_u64(2 * out->lead_bytes + window, PACING_LEAD_WINDOWS * window);
    }
}

/* Returns when the next batch of shards may be released. It waits for the previous batch's processes to end, which
 * reveals that batch's size. If that batch is large, it also waits for it to be sent. */
static uint64_t pacing_due_ms(const struct cluster *c, const struct cluster_cap *cap)
{
    const struct pacing *p = &cap->pacing;
    if (p->bytes >= (uint64_t)PACING_LARGE_WINDOWS * c->config.window_bytes && !pacing_has_room(c, p->peer))
        return progress_deadline_ms(c, p->peer, p->ends_ms);
    return p->ends_ms;
}

static uint32_t pacing_next_size(const struct cluster *c, const struct cluster_cap *cap)
{
    const uint64_t last = cap->pacing.batch, fitting = last * c->config.window_bytes / (cap->pacing.bytes + 1);
    return (uint32_t)max_u64(1, min_u64(min_u64(fitting, 2 * last), cap->record_count / PACING_PARTS));
}

static uint64_t pacing_next_credit(const struct cluster *c, const struct pacing *p)
{
    assert(p->began_ms <= p->ends_ms && p->ends_ms <= c->now_ms);
    const uint64_t spent_ms = min_u64(p->ends_ms - p->began_ms, p->credit_ms), earned_ms = c->now_ms - p->ends_ms;
    return min_u64(p->credit_ms - spent_ms + earned_ms, PACING_CREDIT_MS);
}

/* Releases a batch of shards to the first claimer whose send window has room. That claimer then goes last. */
static void pacing_start_batch(struct cluster *c, struct cluster_cap *cap)
{
    struct pacing *p = &cap->pacing;
    struct queued_claim *claim, **at = &p->claims;
    while ((claim = *at) != NULL && !pacing_has_room(c, claim->peer))
        at = &claim->next;
    if (claim == NULL)
        return;
    *at = claim->next;
    pacing_append(p, claim);
    p->batch = pacing_next_size(c, cap);
    p->peer = claim->peer;
    p->credit_ms = pacing_next_credit(c, p);
    p->began_ms = c->now_ms;
    p->ends_ms = c->now_ms + p->credit_ms + PACING_SPREAD_MS / min_u64(cap->record_count, PACING_PARTS);
    p->bytes = 0;
    p->ending = cap->releasing + cap->busy_local;
    grants_answer_queued(c, cap, claim, p->batch, NULL);
    c->dirty = true;
}

void pacing_run(struct cluster *c, struct cluster_cap *cap)
{
    if (cap->pacing.claims == NULL)
        return;
    if (cap->releasing + cap->busy_local <= cap->pacing.ending)
        cap->pacing.ends_ms = min_u64(cap->pacing.ends_ms, c->now_ms);
    const uint64_t due_ms = pacing_due_ms(c, cap);
    if (c->now_ms >= due_ms)
        pacing_start_batch(c, cap);
    else
        wake_by(c, due_ms);
    for (struct queued_claim **at = &cap->pacing.claims; *at != NULL;) {
        if ((*at)->view != cap->view.hash) /* the ring has changed: refuse at once, as the claimer may be leaving too */
            grants_answer_queued(c, cap, *at, 0, NULL);
        if ((*at)->set.count == 0)
            pacing_remove(&cap->pacing, at);
        else
            at = &(*at)->next;
    }
}
