/* Rule 11: under the policy `majority`, a node holds a shard only while a majority backs that hold.
 *
 * Being linked to a majority is not enough. As links fail and return, a peer may promise a shard to another node while
 * its link to the holder is down, and the holder would count that peer again once the link is back. So each node
 * reports to each peer which shards it currently promises to that peer. A node promises a shard to one node at a time
 * and any two majorities overlap, so two holders cannot both be backed once the reports have arrived.
 *
 * A report replaces the previous one, and ends with its link. A peer with another policy sends none, and counts as
 * backing every shard. */
#include <assert.h>
#include <stdlib.h>

#include "cluster/shards/state.h"

static bool backing_applies(const struct cluster *c, uint16_t slot)
{
    return c->config.majority_of != 0 && is_ready(c, slot) && c->members[slot].backs && !rule_off(c, RULE_BACKING);
}

static struct backing *backing_of(struct cluster_cap *cap)
{
    assert(cap->records != NULL);
    if (cap->backing == NULL) {
        cap->backing = must_calloc(1, sizeof *cap->backing);
        cap->backing->reported = must_calloc(cap->record_count, sizeof *cap->backing->reported);
        for (uint32_t s = 0; s < cap->record_count; s++)
            cap->backing->reported[s] = NO_MEMBER;
    }
    return cap->backing;
}

void backing_fini(struct cluster_cap *cap)
{
    if (cap->backing == NULL)
        return;
    assert(cap->records != NULL);
    for (uint32_t slot = 0; slot < CLUSTER_MEMBERS_MAX; slot++)
        free(cap->backing->backed[slot]);
    free(cap->backing->reported);
    free(cap->backing);
    cap->backing = NULL;
}

static void backing_send(struct cluster *c, struct cluster_cap *cap, uint16_t slot)
{
    LOCAL_SHARDS(set);
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (cap->records[s].promise == slot)
            shards_push(&set, s);
    action_send_set(c, slot, OP_BACKS, cap, &set);
}

void backing_report(struct cluster *c, struct cluster_cap *cap, uint16_t grantee)
{
    uint64_t affected[CLUSTER_WORDS] = {0};
    if (c->config.majority_of == 0 || cap->records == NULL || (!cap->promises_changed && grantee == NO_MEMBER))
        return;
    cap->promises_changed = false;
    uint16_t *reported = backing_of(cap)->reported;
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const uint16_t promise = cap->records[s].promise;
        if (reported[s] != promise && reported[s] != NO_MEMBER)
            bit_set(affected, reported[s]);
        if (reported[s] != promise && promise != NO_MEMBER)
            bit_set(affected, promise);
        reported[s] = promise;
    }
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if ((slot == grantee || bit_get(affected, slot)) && backing_applies(c, slot))
            backing_send(c, cap, slot);
}

void backing_receive(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    if (!backing_applies(c, slot))
        return;
    struct backing *b = backing_of(cap);
    free(b->backed[slot]);
    b->backed[slot] = must_calloc((cap->record_count + 63) / 64, sizeof(uint64_t));
    for (uint32_t i = 0; i < set->count; i++)
        bit_set(b->backed[slot], set->at[i]);
    b->check_ms = 0;
    c->dirty = true;
}

void backing_link_changed(struct cluster *c, uint16_t slot)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        struct backing *b = cap->backing;
        if (b == NULL)
            continue;
        free(b->backed[slot]);
        b->backed[slot] = NULL;
        for (uint32_t s = 0; s < cap->record_count; s++)
            b->reported[s] = b->reported[s] == slot ? NO_MEMBER : b->reported[s];
        b->check_ms = 0;
    }
}

bool backing_from(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    const uint64_t *backed = cap->backing != NULL ? cap->backing->backed[slot] : NULL;
    return !backing_applies(c, slot) || (backed != NULL && bit_get(backed, shard));
}

/* Releases each held shard that a majority no longer promises to this node. Returns whether some remaining shard still
 * lacks the promise of a voting peer. */
static bool backing_release_unbacked(struct cluster *c, struct cluster_cap *cap)
{
    LOCAL_SHARDS(lost);
    const uint32_t voters = members_count_voters(c);
    bool incomplete = false;
    for (uint32_t s = 0; s < cap->record_count; s++) {
        uint32_t backers = 1;
        if (cap->records[s].state != SHARD_HELD)
            continue;
        for (uint16_t slot = 1; slot < c->member_count; slot++)
            backers += members_is_voter(c, slot) && backing_from(c, cap, s, slot);
        if (2 * backers <= c->config.majority_of)
            shards_push(&lost, s);
        else
            incomplete = incomplete || backers < voters;
    }
    if (lost.count > 0) {
        action_note(c, CLUSTER_NOTE_UNBACKED, 0, cap, lost.count, "");
        grants_give_up(c, cap, &lost);
    }
    for (uint32_t i = 0; i < lost.count; i++)
        action_shard(c, CLUSTER_SUPERSEDE, cap, lost.at[i], 0);
    return incomplete;
}

/* Resends `hold` to each peer that has not promised a held shard to this node. The peer may have ignored the first
 * `hold` in favour of another node's later claim, which then failed. */
static void backing_repeat_holds(struct cluster *c, struct cluster_cap *cap)
{
    LOCAL_SHARDS(set);
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        shards_clear(&set);
        for (uint32_t s = 0; backing_applies(c, slot) && s < cap->record_count; s++)
            if (cap->records[s].state == SHARD_HELD && !backing_from(c, cap, s, slot))
                shards_push(&set, s);
        action_send_set(c, slot, OP_HOLD, cap, &set);
    }
}

static void backing_check(struct cluster *c, struct cluster_cap *cap, struct backing *b)
{
    if (!backing_release_unbacked(c, cap)) {
        b->repeat_ms = 0;
        b->check_ms = UINT64_MAX;
        return;
    }
    if (b->repeat_ms != 0 && c->now_ms >= b->repeat_ms)
        backing_repeat_holds(c, cap);
    if (c->now_ms >= b->repeat_ms)
        b->repeat_ms = c->now_ms + c->config.claim_ms / 4;
    b->check_ms = b->repeat_ms;
}

void backing_run(struct cluster *c, struct cluster_cap *cap)
{
    if (c->config.majority_of == 0 || cap->records == NULL)
        return;
    struct backing *b = backing_of(cap);
    if (c->now_ms >= b->check_ms)
        backing_check(c, cap, b);
    wake_by(c, b->check_ms);
    backing_report(c, cap, NO_MEMBER);
}
