/* The granter's side of the shard protocol: answers peers' claims, and tracks to which node each shard is promised.
 *
 * A node grants a shard only if its own view names the claimer (rule 4). A grant is a promise (rule 5): no other node
 * gets the shard until a later claimer reports that the grantee has released it, or the grantee's link is down. One
 * answer has a verdict for every shard of the claim. A held shard is queued for its hand-off (pacing.c), and its grant
 * follows its last snapshot.
 *
 * Nodes that hold no shard record promises too, so a claimer that cannot reach the holder is blocked by any peer that
 * reaches both. A request is routed to the node to which its shard is promised. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/shards/state.h"

enum grants_verdict {
    VERDICT_GRANTED,
    VERDICT_REFUSED,
    VERDICT_MOVING,
    VERDICT_PROMISED,
    VERDICT_QUEUED,
    VERDICT_COUNT,
};

/* Shards that a third node has given up, as reported in a peer's claim. */
struct grants_released {
    uint16_t slot;
    uint32_t seq;
    struct shards set;
};

struct grants_released_list {
    struct grants_released *at;
    uint32_t count;
};

static void grants_free_releases(struct grants_released_list *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        shards_fini(&r->at[i].set);
    free(r->at);
}

static int grants_read_releases(struct cluster *c, const struct cluster_cap *cap, const struct cluster_message *m,
                                struct grants_released_list *r)
{
    struct items it = message_items(m, F_RELEASES);
    struct set_item item;
    int error = MESH_OK;
    if (it.remaining > CLUSTER_MEMBERS_MAX)
        return MESH_EBADTERM;
    r->at = must_calloc(it.remaining + 1, sizeof *r->at);
    while (message_next_set_item(&it, UINT32_MAX, &item, &error)) {
        struct grants_released *release = &r->at[r->count++];
        release->seq = item.number;
        release->slot = member_find(c, item.name);
        error = shards_read(item.set, cap->record_count, &release->set);
    }
    return error;
}

static bool grants_has_released(const struct grants_released_list *r, const struct shard_record *record, uint32_t shard)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (r->at[i].slot == record->promise && r->at[i].seq >= record->seq && shards_find(&r->at[i].set, shard) >= 0)
            return true;
    return false;
}

/* ---- the verdict on one shard ---- */

static bool grants_view_names(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    uint16_t owner = views_owner(c, cap, shard);
    if (owner == NO_MEMBER) /* without the custom strategy there is no ring, so any active claimer is accepted */
        return cap->view.strategy == MESH_CUSTOM && bit_get(cap->view.active, slot);
    return owner == slot;
}

static bool grants_promised_elsewhere(const struct cluster *c, const struct shard_record *record, uint32_t shard,
                                      uint16_t slot, const struct grants_released_list *r)
{
    return record->promise != NO_MEMBER && record->promise != slot && linked(c, record->promise) &&
           !grants_has_released(r, record, shard) && !rule_off(c, RULE_PROMISE);
}

static void grants_begin_release(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq)
{
    struct shard_record *record = &cap->records[shard];
    assert(record->state == SHARD_HELD ? cap->held > 0 : record->state == SHARD_FREE);
    assert(to == NO_MEMBER || is_ready(c, to));
    cap->held -= record->state == SHARD_HELD;
    cap->orphan_releases += record->state != SHARD_HELD;
    cap->releasing++;
    record->state = SHARD_RELEASING;
    record->flags = (uint8_t)((record->flags & SHARD_MIXED) | (to != NO_MEMBER ? SHARD_GIVEN : 0));
    record_promise(cap, record, to);
    record->seq = seq;
    heal_forget(c, cap, shard, to);
    busy_redirect(c, cap, shard, to);
    c->dirty = true;
}

void grants_release(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq)
{
    grants_begin_release(c, cap, shard, to, seq);
    action_shard(c, CLUSTER_RELEASE, cap, shard, cap->records[shard].epoch);
}

void grants_wipe(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    assert(cap->records[shard].state == SHARD_FREE && cap->records[shard].promise == NO_MEMBER);
    grants_begin_release(c, cap, shard, NO_MEMBER, 0);
    action_add(c, (struct cluster_action){.kind = CLUSTER_RELEASE,
                                          .capability = capability_name(cap),
                                          .shard = shard,
                                          .epoch = cluster_clock(c),
                                          .wipes = true,
                                          .number = cap->record_count});
}

/* Decides the answer for one shard of a peer's claim. `leaving`: the shard has snapshots in a hand-off queue. */
static enum grants_verdict grants_decide(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot,
                                         uint32_t seq, const struct grants_released_list *r, bool leaving)
{
    struct shard_record *record = &cap->records[shard];
    if (!grants_view_names(c, cap, shard, slot) || record->flags & SHARD_PAUSED)
        return VERDICT_REFUSED;
    if (record->state == SHARD_HELD) {
        if (!leaving && cap->pacing.shards < cap->record_count) /* never queue more shards than there are */
            return VERDICT_QUEUED;
        grants_release(c, cap, shard, slot, seq);
        return VERDICT_MOVING;
    }
    if (record->state == SHARD_RELEASING || record->flags & SHARD_DEFERRED) {
        if (record->promise == NO_MEMBER)
            record_promise(cap, record, slot);
        if (record->promise != slot)
            return VERDICT_PROMISED;
        record->seq = seq;
        busy_redirect(c, cap, shard, slot);
        return VERDICT_MOVING;
    }
    if (grants_promised_elsewhere(c, record, shard, slot, r))
        return VERDICT_PROMISED;
    if (record->state == SHARD_CLAIMING) /* if two claimers granted it to each other, both would wait */
        return VERDICT_REFUSED;
    if (leaving && record->seq != 0) /* snapshots to the last claimer are not yet acknowledged or taken back */
        return VERDICT_REFUSED;
    assert(record->state == SHARD_FREE && !(record->flags & (SHARD_DEFERRED | SHARD_PAUSED)));
    record_promise(cap, record, slot);
    record->seq = seq;
    record->epoch = cluster_clock(c);
    if (record->flags & SHARD_ORPHANS) {
        grants_release(c, cap, shard, slot, seq);
        return VERDICT_MOVING;
    }
    busy_redirect(c, cap, shard, slot);
    return VERDICT_GRANTED;
}

static bool grants_holds_all(const struct cluster_cap *cap, const struct shards *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        if (cap->records[set->at[i]].state != SHARD_HELD)
            return false;
    return true;
}

/* Decides each shard of a claim, and adds it to the set for its verdict. The claimer gets copies of snapshots that are
 * in flight without a claim, as after a partition: their receiver may already have granted the shard. A grant is queued
 * behind any unsent snapshots. */
static void grants_decide_all(struct cluster *c, struct cluster_cap *cap, uint16_t slot, uint32_t seq,
                              const struct shards *requested, const struct grants_released_list *r,
                              struct shards *verdicts)
{
    uint8_t *verdict_of = must_calloc(requested->count + 1, sizeof *verdict_of);
    uint64_t *leaving = grants_holds_all(cap, requested) ? NULL : handoff_queued_shards(c, cap);
    LOCAL_SHARDS(unclaimed);
    for (uint32_t i = 0; i < requested->count; i++) {
        const uint32_t shard = requested->at[i];
        const bool leaves = leaving != NULL && bit_get(leaving, shard), unsolicited = cap->records[shard].seq == 0;
        verdict_of[i] = (uint8_t)grants_decide(c, cap, shard, slot, seq, r, leaves);
        if (leaves && unsolicited && (verdict_of[i] == VERDICT_GRANTED || verdict_of[i] == VERDICT_MOVING))
            shards_push(&unclaimed, shard);
    }
    handoff_copy(c, cap, &unclaimed, slot);
    for (uint32_t i = 0; i < requested->count; i++) {
        if (verdict_of[i] == VERDICT_GRANTED && c->members[slot].out.unsent != NULL) {
            handoff_queue_grant(c, cap, requested->at[i], slot, seq);
            verdict_of[i] = VERDICT_MOVING;
        }
        shards_push(&verdicts[verdict_of[i]], requested->at[i]);
    }
    free(leaving);
    free(verdict_of);
}

/* ---- the answer ---- */

static void grants_put_verdict(struct writer *w, enum cluster_field f, const struct shards *set, uint32_t total)
{
    if (set->count > 0)
        writer_set(w, f, set, total);
}

/* Fills `group` with the shards that are promised to the same node, under the same claim, as the shard at index i.
 * Returns false unless that shard is the first of its group, so that each group is listed once. */
static bool grants_next_group(const struct cluster_cap *cap, const struct shards *promised, uint32_t i,
                              struct shards *group)
{
    const struct shard_record *first = &cap->records[promised->at[i]];
    for (uint32_t j = 0; j < i; j++) {
        const struct shard_record *record = &cap->records[promised->at[j]];
        if (record->promise == first->promise && record->seq == first->seq)
            return false;
    }
    shards_clear(group);
    for (uint32_t j = i; j < promised->count; j++) {
        const struct shard_record *record = &cap->records[promised->at[j]];
        if (record->promise == first->promise && record->seq == first->seq)
            shards_push(group, promised->at[j]);
    }
    return true;
}

static void grants_put_promised(struct cluster *c, const struct cluster_cap *cap, struct writer *w,
                                const struct shards *promised)
{
    LOCAL_SHARDS(group);
    for (uint32_t i = 0; i < promised->count; i++) {
        const struct shard_record *record = &cap->records[promised->at[i]];
        if (grants_next_group(cap, promised, i, &group))
            writer_set_item(w, F_PROMISED, member_name(c, record->promise), record->seq, &group, cap->record_count);
    }
}

/* Sends the answer to a claim. cap is NULL if this node does not know the capability with `total` shards. */
static void grants_answer(struct cluster *c, struct cluster_cap *cap, uint16_t slot, mesh_bytes name, uint32_t total,
                          uint32_t seq, const struct shards *verdicts)
{
    struct writer w;
    if (cap != NULL)
        busy_offer(c, cap, &verdicts[VERDICT_GRANTED], slot);
    if (verdicts[VERDICT_GRANTED].count + verdicts[VERDICT_MOVING].count > 0)
        backing_report(c, cap, slot); /* the claimer can use the grant only after this report of promises */
    writer_begin(&w, MESSAGE_VERSION, OP_GRANT);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_number(&w, F_DIGEST, c->links.digest);
    writer_bytes(&w, F_CAP, name);
    writer_number(&w, F_SHARDS, total);
    writer_number(&w, F_SEQ, seq);
    writer_number(&w, F_MINE, c->claim_seq);
    if (cluster_partitioned_ms(c) != 0)
        writer_number(&w, F_SPLIT, 1);
    grants_put_verdict(&w, F_SET, &verdicts[VERDICT_GRANTED], total);
    grants_put_verdict(&w, F_REFUSED, &verdicts[VERDICT_REFUSED], total);
    grants_put_verdict(&w, F_MOVING, &verdicts[VERDICT_MOVING], total);
    grants_put_verdict(&w, F_QUEUED, &verdicts[VERDICT_QUEUED], total);
    if (cap != NULL) {
        grants_put_promised(c, cap, &w, &verdicts[VERDICT_PROMISED]);
        busy_put(c, &w, cap, &verdicts[VERDICT_GRANTED], slot);
    }
    action_send(c, slot, &w);
    if (cap != NULL && verdicts[VERDICT_REFUSED].count + verdicts[VERDICT_PROMISED].count > 0)
        bit_set(cap->blocked, slot);
}

void grants_answer_queued(struct cluster *c, struct cluster_cap *cap, struct queued_claim *claim, uint32_t batch,
                          const struct shards *urgent)
{
    struct shards verdicts[VERDICT_COUNT] = {{NULL, 0, 0}};
    struct shards *moving = &verdicts[VERDICT_MOVING], *refused = &verdicts[VERDICT_REFUSED];
    uint32_t kept = 0;
    assert(cap->pacing.shards >= claim->set.count);
    for (uint32_t i = 0; i < claim->set.count; i++) {
        const uint16_t shard = claim->set.at[i];
        const struct shard_record *record = &cap->records[shard];
        if (record->state != SHARD_HELD || record->flags & SHARD_PAUSED ||
            (claim->view != cap->view.hash && !grants_view_names(c, cap, shard, claim->peer))) {
            shards_push(refused, shard);
            cap->notify = c->dirty = true; /* send `again`, since a new request may succeed */
        } else if (moving->count < batch || (urgent != NULL && shards_find(urgent, shard) >= 0)) {
            grants_release(c, cap, shard, claim->peer, claim->seq);
            shards_push(moving, shard);
        } else {
            claim->set.at[kept++] = shard;
        }
    }
    if (kept < claim->set.count)
        grants_answer(c, cap, claim->peer, capability_name(cap), cap->record_count, claim->seq, verdicts);
    cap->pacing.shards -= claim->set.count - kept;
    claim->set.count = kept;
    claim->view = cap->view.hash;
    shards_fini(moving);
    shards_fini(refused);
}

int grants_receive_claim(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    const uint64_t total = message_number(m, F_SHARDS), seq = message_number(m, F_SEQ);
    LOCAL_SHARDS(requested);
    struct shards verdicts[VERDICT_COUNT] = {{NULL, 0, 0}};
    struct grants_released_list releases = {NULL, 0};
    if (total == 0 || total > RING_SHARDS_MAX || seq > UINT32_MAX ||
        shards_read(message_bytes(m, F_SET), (uint32_t)total, &requested) != MESH_OK)
        return MESH_EBADTERM;
    struct cluster_cap *cap = views_find(c, message_bytes(m, F_CAP));
    if (cap == NULL || cap->view.shards != total) {
        verdicts[VERDICT_REFUSED] = requested; /* the set is borrowed, not copied */
        grants_answer(c, NULL, slot, message_bytes(m, F_CAP), (uint32_t)total, (uint32_t)seq, verdicts);
        return MESH_OK;
    }
    views_records(cap);
    const int error = grants_read_releases(c, cap, m, &releases);
    if (!error) {
        grants_decide_all(c, cap, slot, (uint32_t)seq, &requested, &releases, verdicts);
        grants_answer(c, cap, slot, message_bytes(m, F_CAP), (uint32_t)total, (uint32_t)seq, verdicts);
        pacing_add(c, cap, slot, (uint32_t)seq, &verdicts[VERDICT_QUEUED]);
        action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
    }
    grants_free_releases(&releases);
    for (size_t v = 0; v < VERDICT_COUNT; v++)
        shards_fini(&verdicts[v]);
    return error;
}

/* ---- later changes ---- */

void grants_notify(struct cluster *c, struct cluster_cap *cap)
{
    if (!cap->notify)
        return;
    cap->notify = false;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!bit_get(cap->blocked, slot) || !is_ready(c, slot))
            continue;
        struct writer w;
        writer_begin(&w, MESSAGE_VERSION, OP_AGAIN);
        writer_bytes(&w, F_CAP, capability_name(cap));
        action_send(c, slot, &w);
    }
    memset(cap->blocked, 0, sizeof cap->blocked);
}

void grants_resume_deferred(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    struct shard_record *record = &cap->records[shard];
    assert(record->state == SHARD_FREE);
    if (!(record->flags & SHARD_DEFERRED))
        return;
    record->flags &= (uint8_t)~SHARD_DEFERRED;
    if (record->flags & SHARD_ORPHANS) {
        grants_release(c, cap, shard, record->promise, record->seq);
    } else if (is_ready(c, record->promise)) {
        busy_redirect(c, cap, shard, record->promise);
        handoff_queue_grant(c, cap, shard, record->promise, record->seq);
    }
}

/* Ends a promise. If the grantee never announced its hold, peers may still regard this node as the holder, so the shard
 * is added to *given, for which the caller sends `yield`. */
static void grants_end_promise(struct cluster_cap *cap, uint32_t shard, struct shards *given)
{
    struct shard_record *record = &cap->records[shard];
    if (record_needs_yield(record))
        shards_push(given, shard);
    record_promise(cap, record, NO_MEMBER);
    record->flags &= (uint8_t) ~(SHARD_DEFERRED | SHARD_GIVEN);
    cap->replan = cap->notify = true;
}

static void grants_end_promises(struct cluster *c, struct cluster_cap *cap, uint16_t slot)
{
    LOCAL_SHARDS(given);
    pacing_drop(cap, slot);
    for (uint32_t s = 0; s < cap->record_count; s++) {
        if (cap->records[s].promise != slot)
            continue;
        cap->follows_loss = cap->follows_loss || c->members[slot].partition.lost;
        grants_end_promise(cap, s, &given);
    }
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, &given);
    c->dirty = true;
}

void grants_link_down(struct cluster *c, uint16_t slot)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (c->capabilities[i]->records != NULL)
            grants_end_promises(c, c->capabilities[i], slot);
}

void grants_give_up(struct cluster *c, struct cluster_cap *cap, const struct shards *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        grants_release(c, cap, set->at[i], NO_MEMBER, 0);
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, set);
}

int grants_receive_unclaimed(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_message *m)
{
    LOCAL_SHARDS(set);
    LOCAL_SHARDS(declined);
    int error = message_has(m, F_SET) ? shards_read(message_bytes(m, F_SET), cap->record_count, &set) : MESH_OK;
    for (uint32_t i = 0; !error && i < set.count; i++) {
        const struct shard_record *record = &cap->records[set.at[i]];
        if (record->state == SHARD_FREE || record->state == SHARD_RELEASING)
            shards_push(&declined, set.at[i]);
    }
    if (!error && message_number(m, F_SEQ) == 0)
        heal_granted(c, cap, slot, &set);
    action_send_set(c, slot, OP_YIELD, cap, &declined);
    return error;
}

bool grants_accept_hold(struct cluster *c, struct cluster_cap *cap, struct shard_record *record, uint16_t slot,
                        uint64_t clock)
{
    bool mine = record->state == SHARD_HELD || record->state == SHARD_RELEASING || record->flags & SHARD_DEFERRED;
    bool promised = record->promise != NO_MEMBER && linked(c, record->promise);
    if (mine || (promised && clock < record->epoch))
        return false;
    if (record->promise != slot)
        record->seq = 0;
    record_promise(cap, record, slot);
    record->epoch = clock;
    record->flags &= (uint8_t)~SHARD_GIVEN;
    return true;
}

void grants_receive_hurry(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    for (struct queued_claim *claim = cap->pacing.claims; claim != NULL; claim = claim->next)
        if (claim->peer == slot)
            grants_answer_queued(c, cap, claim, 0, set);
}

void grants_receive_yield(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    LOCAL_SHARDS(kept);
    LOCAL_SHARDS(given);
    if (!views_listed(c, cap, slot))
        handoff_take_back(c, cap, set, slot);
    for (uint32_t i = 0; i < set->count; i++) {
        struct shard_record *record = &cap->records[set->at[i]];
        if (record->flags & SHARD_CONTESTED) {
            record->flags &= (uint8_t)~SHARD_CONTESTED;
            shards_push(&kept, set->at[i]); /* repeat `hold`: other nodes may regard the peer as the holder */
        }
        if (record->promise != slot || record->state == SHARD_RELEASING || record->flags & SHARD_DEFERRED)
            continue;
        grants_end_promise(cap, set->at[i], &given);
    }
    action_send_set(c, NO_MEMBER, OP_HOLD, cap, &kept);
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, &given);
    action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
    c->dirty = true;
}
