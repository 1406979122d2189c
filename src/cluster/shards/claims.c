/* The claimer's side of the shard protocol: requests shards from all peers, and holds them once granted (rule 1).
 *
 * A claim is a numbered set of shards, sent to every linked C node, including those that link while it is open. It
 * records each peer's last answer for each shard. A shard is held, under a new epoch, when every peer has granted it or
 * is down.
 *
 * A peer may answer that it has promised the shard to a third node. Once that node has granted it, the claim is
 * repeated with a "release" that says so. The release carries the third node's last claim number, so an old message
 * cannot break a later promise. A peer that refuses because of its view sends `again` when the view changes.
 *
 * A shard that is no longer wanted stays in the claim until all answers have arrived: a granter may already be sending
 * snapshots, which must not arrive after the shard has moved on. */
#include <assert.h>
#include <stdlib.h>

#include "base/util/array.h"
#include "base/util/minmax.h"
#include "cluster/shards/claims.h"
#include "cluster/shards/state.h"

enum {
    AGAIN_MS = 5,          /* the least time between two transmissions of a claim to one peer */
    CLAIMS_RETRY_MS = 500, /* a refused or promised shard is requested again after this time at the latest */
};

static void claims_free_request(struct claim_request *request)
{
    free(request->answers);
    free(request->last_claim);
}

static void claims_free(struct claim *claim)
{
    for (uint32_t i = 0; i < claim->count; i++)
        claims_free_request(&claim->requests[i]);
    shards_fini(&claim->set);
    free(claim->requests);
    free(claim->missing);
    free(claim->status);
    free(claim);
}

void claims_fini(struct cluster_cap *cap)
{
    while (cap->claims != NULL) {
        struct claim *next = cap->claims->next;
        claims_free(cap->claims);
        cap->claims = next;
    }
}

static void claims_send_again(struct claim *claim, struct claim_request *request)
{
    request->again = true;
    claim->due_ms = 0;
}

static void claims_withdraw_grant(struct cluster *c, struct claim *claim, struct claim_request *request, uint32_t i)
{
    assert(request->answers[i] == ANSWER_GRANTED);
    request->answers[i] = ANSWER_UNSENT;
    claim->missing[i]++;
    claims_send_again(claim, request);
    c->dirty = true;
}

static struct claim_request *claims_find_request(struct claim *claim, uint16_t peer)
{
    for (uint32_t i = 0; i < claim->count; i++)
        if (claim->requests[i].peer == peer)
            return &claim->requests[i];
    return NULL;
}

static void claims_add_request(struct cluster *c, struct claim *claim, uint16_t peer)
{
    if (claim->count == claim->capacity)
        ARRAY_MUST_GROW(claim->requests, claim->capacity, 4);
    claim->requests[claim->count++] =
        (struct claim_request){.peer = peer,
                               .waited_ms = c->now_ms,
                               .answers = must_calloc(claim->set.count, sizeof(uint8_t)),
                               .last_claim = must_calloc(claim->set.count, sizeof(uint32_t))};
    for (uint32_t i = 0; i < claim->set.count; i++)
        claim->missing[i]++;
    claim->due_ms = 0;
}

void claims_open(struct cluster *c, struct cluster_cap *cap, struct shards *set)
{
    assert(set->count > 0 && members_may_claim(c));
    struct claim *claim = must_calloc(1, sizeof *claim);
    claim->seq = ++c->claim_seq;
    claim->opened_ms = c->now_ms;
    claim->set = *set;
    claim->remaining = set->count;
    claim->missing = must_calloc(set->count, sizeof *claim->missing);
    claim->status = must_calloc(set->count, sizeof *claim->status);
    claim->changed = true;
    *set = (struct shards){NULL, 0, 0};
    for (uint32_t i = 0; i < claim->set.count; i++) {
        assert(cap->records[claim->set.at[i]].state == SHARD_FREE);
        cap->records[claim->set.at[i]].state = SHARD_CLAIMING;
    }
    cap->claiming += claim->set.count;
    c->totals.claims += claim->set.count;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (linked(c, slot) && c->members[slot].kind == CLUSTER_C)
            claims_add_request(c, claim, slot);
    claim->next = cap->claims;
    cap->claims = claim;
    c->dirty = true;
}

/* ---- sending ---- */

static bool claims_is_open(const struct claim_request *request, uint32_t i)
{
    return request->answers[i] == ANSWER_OPEN || request->answers[i] == ANSWER_QUEUED ||
           request->answers[i] == ANSWER_MOVING;
}

/* Returns whether shard i must be requested from the peer. Only one request for it may be unanswered at a time. With
 * two, a refusal of the first could end the claim while the peer sends snapshots in answer to the second. */
static bool claims_needs_request(const struct claim *claim, const struct claim_request *request, uint32_t i)
{
    return claim->status[i] == CLAIM_WANTED && request->answers[i] != ANSWER_GRANTED && !claims_is_open(request, i);
}

/* Returns whether the peer has given up shard i: it has granted it to this node, or promised it to another. */
static bool claims_has_renounced(const struct claim_request *request, uint32_t i)
{
    return request->answers[i] == ANSWER_GRANTED || request->answers[i] == ANSWER_PROMISED;
}

/* Groups the shards that the peer `other` has given up by its last_claim number. Fills `set` with the group of shard
 * `from`, limited to shards that `request` still needs. Returns false unless `from` is the group's first shard. */
static bool claims_released_by(const struct claim *claim, const struct claim_request *request,
                               const struct claim_request *other, uint32_t from, struct shards *set)
{
    shards_clear(set);
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (!claims_needs_request(claim, request, i) || !claims_has_renounced(other, i) ||
            other->last_claim[i] != other->last_claim[from])
            continue;
        if (i < from)
            return false;
        shards_push(set, claim->set.at[i]);
    }
    return true;
}

static void claims_put_releases(struct cluster *c, const struct cluster_cap *cap, const struct claim *claim,
                                const struct claim_request *request, struct writer *w)
{
    LOCAL_SHARDS(set);
    for (uint32_t j = 0; j < claim->count; j++) {
        const struct claim_request *other = &claim->requests[j];
        for (uint32_t i = 0; other != request && other->named && i < claim->set.count; i++)
            if (claims_needs_request(claim, request, i) && claims_has_renounced(other, i) &&
                claims_released_by(claim, request, other, i, &set))
                writer_set_item(w, F_RELEASES, member_name(c, other->peer), other->last_claim[i], &set,
                                cap->record_count);
    }
    writer_end_list(w, F_RELEASES);
}

static void claims_send(struct cluster *c, struct cluster_cap *cap, struct claim *claim, struct claim_request *request)
{
    LOCAL_SHARDS(set);
    assert(is_ready(c, request->peer));
    for (uint32_t i = 0; i < claim->set.count; i++)
        if (claims_needs_request(claim, request, i))
            shards_push(&set, claim->set.at[i]);
    request->again = false;
    if (set.count > 0) {
        struct writer w;
        writer_begin(&w, MESSAGE_VERSION, OP_CLAIM);
        writer_number(&w, F_CLOCK, cluster_clock(c));
        writer_bytes(&w, F_CAP, capability_name(cap));
        writer_number(&w, F_SHARDS, cap->record_count);
        writer_number(&w, F_SEQ, claim->seq);
        writer_set(&w, F_SET, &set, cap->record_count);
        claims_put_releases(c, cap, claim, request, &w);
        action_send(c, request->peer, &w);
        for (uint32_t i = 0; i < claim->set.count; i++)
            if (claims_needs_request(claim, request, i))
                request->answers[i] = ANSWER_OPEN;
        request->sent_ms = request->waited_ms = c->now_ms;
    }
    request->sent = true;
}

/* ---- answers ---- */

static struct claim *claims_find(struct cluster_cap *cap, uint64_t seq)
{
    struct claim *claim = cap->claims;
    while (claim != NULL && claim->seq != seq)
        claim = claim->next;
    return claim;
}

/* Asks again the peers that had promised shard i to another node, now that the peer `by` has given the shard up. */
static void claims_retry_promisers(struct claim *claim, const struct claim_request *by, uint32_t i)
{
    for (uint32_t j = 0; j < claim->count && by->named; j++)
        if (&claim->requests[j] != by && claim->requests[j].answers[i] == ANSWER_PROMISED)
            claims_send_again(claim, &claim->requests[j]);
}

/* Records a peer's grant of shard i. If this node had promised the shard to that peer, the grant ends the promise. */
static void claims_grant(struct cluster_cap *cap, struct claim *claim, struct claim_request *request, uint32_t i)
{
    if (request->answers[i] == ANSWER_GRANTED || claim->status[i] == CLAIM_ENDED)
        return;
    struct shard_record *record = &cap->records[claim->set.at[i]];
    if (record->promise == request->peer && request->last_claim[i] >= record->seq && !(record->flags & SHARD_DEFERRED))
        record_promise(cap, record, NO_MEMBER);
    assert(claim->missing[i] > 0);
    request->answers[i] = ANSWER_GRANTED;
    claim->missing[i]--;
    claim->changed = true;
    claims_retry_promisers(claim, request, i);
}

static void claims_record_answer(struct cluster_cap *cap, struct claim *claim, struct claim_request *request,
                                 const struct shards *set, enum claim_answer answer, uint32_t last_claim)
{
    for (uint32_t k = 0; k < set->count; k++) {
        int32_t i = shards_find(&claim->set, set->at[k]);
        if (i < 0)
            continue;
        if (request->answers[i] != ANSWER_GRANTED)
            request->last_claim[i] = last_claim;
        if (answer == ANSWER_GRANTED)
            claims_grant(cap, claim, request, (uint32_t)i);
        else if (request->answers[i] != ANSWER_GRANTED)
            request->answers[i] = (uint8_t)answer;
        if (answer == ANSWER_REFUSED || answer == ANSWER_PROMISED)
            claim->due_ms = 0;
        if (answer == ANSWER_PROMISED)
            claims_retry_promisers(claim, request, (uint32_t)i);
        claim->changed = true; /* this may be the last answer that a dropped shard was waiting for */
    }
}

/* Handles a peer's answer that it has promised `set` to the peer `other`, for its claim number `seq`. If `other` has
 * since given that claim up, the first peer is asked again. If the claim is newer than the grant that `other` sent us,
 * that grant is void, and `other` is asked again. */
static void claims_promised_to(struct cluster *c, struct claim *claim, struct claim_request *request,
                               const struct shards *set, struct claim_request *other, uint64_t seq)
{
    if (other == NULL || other == request)
        return;
    other->named = true;
    for (uint32_t k = 0; k < set->count; k++) {
        int32_t i = shards_find(&claim->set, set->at[k]);
        if (i < 0 || claim->status[i] == CLAIM_ENDED || !claims_has_renounced(other, (uint32_t)i))
            continue;
        if (other->last_claim[i] >= seq)
            claims_send_again(claim, request);
        else if (other->answers[i] == ANSWER_GRANTED)
            claims_withdraw_grant(c, claim, other, (uint32_t)i);
    }
}

static int claims_read_promised(struct cluster *c, struct cluster_cap *cap, struct claim *claim,
                                struct claim_request *request, const struct cluster_message *m)
{
    struct items it = message_items(m, F_PROMISED);
    LOCAL_SHARDS(set);
    struct set_item item;
    int error = MESH_OK;
    while (message_next_set_item(&it, UINT32_MAX, &item, &error)) {
        if (shards_read(item.set, cap->record_count, &set) != MESH_OK)
            return MESH_EBADTERM;
        claims_record_answer(cap, claim, request, &set, ANSWER_PROMISED, (uint32_t)message_number(m, F_MINE));
        claims_promised_to(c, claim, request, &set, claims_find_request(claim, member_find(c, item.name)), item.number);
    }
    return error;
}

static int claims_read_answer(struct cluster_cap *cap, struct claim *claim, struct claim_request *request,
                              const struct cluster_message *m, enum cluster_field f, enum claim_answer answer)
{
    LOCAL_SHARDS(set);
    if (message_has(m, f) && shards_read(message_bytes(m, f), cap->record_count, &set) != MESH_OK)
        return MESH_EBADTERM;
    claims_record_answer(cap, claim, request, &set, answer, (uint32_t)message_number(m, F_MINE));
    return MESH_OK;
}

/* Sends `hurry` for the shards that their holder has queued for release, if this node has other states of them. The
 * holder then releases them at once. Otherwise its states would keep changing, and win the merge as newer (rule 9). */
static void claims_hurry(struct cluster *c, const struct cluster_cap *cap, struct claim *claim)
{
    LOCAL_SHARDS(set);
    for (uint32_t j = 0; cap->has_orphans && j < claim->count; j++) {
        struct claim_request *request = &claim->requests[j];
        shards_clear(&set);
        for (uint32_t i = 0; i < claim->set.count; i++)
            if (request->answers[i] == ANSWER_QUEUED && cap->records[claim->set.at[i]].flags & SHARD_ORPHANS) {
                request->answers[i] = ANSWER_MOVING;
                shards_push(&set, claim->set.at[i]);
            }
        action_send_set(c, request->peer, OP_HURRY, cap, &set);
    }
}

int claims_receive_grant(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    if (!capability_fits(cap, m))
        return MESH_OK;
    int error = busy_receive(c, slot, m);
    struct claim *claim = claims_find(cap, message_number(m, F_SEQ));
    struct claim_request *request = claim != NULL ? claims_find_request(claim, slot) : NULL;
    if (!error && request == NULL) /* the claim has ended, or the grant answers no claim */
        return grants_receive_unclaimed(c, cap, slot, m);
    if (error)
        return error;
    if (message_has(m, F_DIGEST))
        members_set_digest(c, slot, message_number(m, F_DIGEST));
    if (request->stuck)
        claim->due_ms = 0; /* makes the next run schedule a new timeout */
    request->stuck = false;
    request->waited_ms = c->now_ms;
    error = claims_read_answer(cap, claim, request, m, F_SET, ANSWER_GRANTED);
    if (!error)
        error = claims_read_answer(cap, claim, request, m, F_REFUSED, ANSWER_REFUSED);
    if (!error)
        error = claims_read_answer(cap, claim, request, m, F_MOVING, ANSWER_MOVING);
    if (!error)
        error = claims_read_answer(cap, claim, request, m, F_QUEUED, ANSWER_QUEUED);
    if (!error)
        error = claims_read_promised(c, cap, claim, request, m);
    claims_hurry(c, cap, claim);
    if (message_has(m, F_QUEUED))
        action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
    c->dirty = true;
    return error;
}

int claims_receive_again(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    for (struct claim *claim = cap != NULL ? cap->claims : NULL; claim != NULL; claim = claim->next) {
        struct claim_request *request = claims_find_request(claim, slot);
        if (request != NULL)
            claims_send_again(claim, request);
    }
    c->dirty = true;
    return MESH_OK;
}

void claims_link_up(struct cluster *c, uint16_t slot)
{
    for (uint32_t n = 0; n < c->capability_count; n++)
        for (struct claim *claim = c->capabilities[n]->claims; claim != NULL; claim = claim->next)
            claims_add_request(c, claim, slot);
}

static void claims_remove_request(struct claim *claim, uint16_t slot)
{
    struct claim_request *request = claims_find_request(claim, slot);
    if (request == NULL)
        return;
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (request->answers[i] != ANSWER_GRANTED && claim->status[i] != CLAIM_ENDED)
            claim->missing[i]--;
        request->answers[i] = ANSWER_REFUSED;
        if (claim->status[i] != CLAIM_ENDED)
            claims_retry_promisers(claim, request, i);
    }
    claims_free_request(request);
    *request = claim->requests[--claim->count];
    claim->changed = true;
}

void claims_link_down(struct cluster *c, uint16_t slot)
{
    for (uint32_t n = 0; n < c->capability_count; n++)
        for (struct claim *claim = c->capabilities[n]->claims; claim != NULL; claim = claim->next)
            claims_remove_request(claim, slot);
}

/* Stops claiming the shards left to a BEAM node or assigned elsewhere by the ring; all shards if `may` is false. */
void claims_drop(struct cluster *c, struct cluster_cap *cap, bool may)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next)
        for (uint32_t i = 0; i < claim->set.count; i++)
            if (claim->status[i] == CLAIM_WANTED && (!may || cap->records[claim->set.at[i]].flags & SHARD_YIELDED ||
                                                     views_owner(c, cap, claim->set.at[i]) != SELF)) {
                claim->status[i] = CLAIM_DROPPED;
                claim->changed = true;
            }
}

void claims_drop_one(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        const int32_t i = shards_find(&claim->set, shard);
        if (i < 0 || claim->status[i] != CLAIM_WANTED)
            continue;
        claim->status[i] = CLAIM_DROPPED;
        claim->changed = true;
        c->dirty = true;
    }
}

static bool claims_is_blocked(const struct claim_request *request, uint32_t i)
{
    return request->answers[i] == ANSWER_REFUSED || request->answers[i] == ANSWER_PROMISED;
}

static bool claims_still_open(const struct claim *claim, uint32_t i)
{
    for (uint32_t j = 0; j < claim->count; j++)
        if (claims_is_open(&claim->requests[j], i))
            return true;
    return false;
}

/* The grants that were collected before the links changed may block the shards' new owner, so this node gives them up.
 * plan.c claims the shards again later. */
void claims_drop_blocked(struct cluster *c, struct cluster_cap *cap, uint64_t since_ms)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next)
        for (uint32_t j = 0; claim->opened_ms <= since_ms && j < claim->count; j++)
            for (uint32_t i = 0; i < claim->set.count; i++)
                if (claim->status[i] == CLAIM_WANTED && claims_is_blocked(&claim->requests[j], i) &&
                    !claims_still_open(claim, i)) {
                    claim->status[i] = CLAIM_DROPPED;
                    claim->changed = c->dirty = true;
                }
}

/* Asks a peer for a shard again, because snapshots have reached it since its grant. It sends them with its answer. */
void claims_request_again(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        const int32_t i = shards_find(&claim->set, shard);
        struct claim_request *request = i >= 0 ? claims_find_request(claim, slot) : NULL;
        if (request != NULL && claim->status[i] == CLAIM_WANTED && request->answers[i] == ANSWER_GRANTED)
            claims_withdraw_grant(c, claim, request, (uint32_t)i);
    }
}

/* ---- completion and timeouts ---- */

static void claims_end_shard(struct cluster_cap *cap, struct claim *claim, uint32_t i)
{
    assert(claim->status[i] != CLAIM_ENDED && claim->remaining > 0 && cap->claiming > 0);
    claim->status[i] = CLAIM_ENDED;
    claim->remaining--;
    cap->claiming--;
}

static void claims_hold(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    struct shard_record *record = &cap->records[shard];
    assert(record->state == SHARD_CLAIMING && !(record->flags & SHARD_DEFERRED));
    assert(c->links.synced && !c->pause.suspect);
    record->state = SHARD_HELD;
    record->flags &= SHARD_MIXED;
    record_promise(cap, record, SELF);
    record->seq = 0;
    record->epoch = cluster_clock(c);
    cap->held++;
    busy_held(c, cap, shard);
    action_shard(c, CLUSTER_HOLD, cap, shard, record->epoch);
    cap->follows_loss = false;
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static void claims_give_up(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    assert(cap->records[shard].state == SHARD_CLAIMING);
    cap->records[shard].state = SHARD_FREE;
    cap->replan = cap->announce_orphans = cap->notify = true;
    c->dirty = true;
    grants_resume_deferred(c, cap, shard);
    if (cap->records[shard].state == SHARD_FREE)
        orphans_released(c, cap, shard);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static bool claims_awaits_answer(const struct claim *claim, const struct claim_request *request, uint32_t i)
{
    if (request->answers[i] == ANSWER_UNSENT)
        return claim->status[i] == CLAIM_WANTED;
    return claims_is_open(request, i);
}

/* Asks again each peer that granted shard i but no longer reports it as promised to this node (rule 11). */
static void claims_verify_grants(struct cluster *c, const struct cluster_cap *cap, struct claim *claim, uint32_t i)
{
    for (uint32_t j = 0; c->config.majority_of != 0 && j < claim->count; j++)
        if (!backing_from(c, cap, claim->set.at[i], claim->requests[j].peer))
            claims_withdraw_grant(c, claim, &claim->requests[j], i);
}

static void claims_finish(struct cluster *c, struct cluster_cap *cap, struct claim *claim)
{
    LOCAL_SHARDS(held);
    LOCAL_SHARDS(dropped);
    /* Do not hold a shard until the snapshots sent from it are acknowledged. The receiver sends `left` before its
     * `ack`, so this node learns in time that it must get them back. */
    uint64_t *leaving = handoff_queued_shards(c, cap);
    claim->changed = false;
    for (uint32_t i = 0; i < claim->set.count; i++) {
        const bool ready = c->links.synced && !c->pause.suspect && !bit_get(leaving, claim->set.at[i]);
        if (claim->status[i] == CLAIM_WANTED && claim->missing[i] == 0)
            claims_verify_grants(c, cap, claim, i);
        if (claim->status[i] == CLAIM_WANTED && claim->missing[i] == 0 && !ready) {
            claim->changed = true; /* retry in the next run */
        } else if (claim->status[i] == CLAIM_WANTED && claim->missing[i] == 0) {
            claims_end_shard(cap, claim, i);
            claims_hold(c, cap, claim->set.at[i]);
            shards_push(&held, claim->set.at[i]);
        } else if (claim->status[i] == CLAIM_DROPPED && !claims_still_open(claim, i)) {
            claims_end_shard(cap, claim, i);
            claims_give_up(c, cap, claim->set.at[i]);
            shards_push(&dropped, claim->set.at[i]);
        }
    }
    action_send_set(c, NO_MEMBER, OP_HOLD, cap, &held);
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, &dropped);
    free(leaving);
}

/* Handles a peer that has not answered for claim_ms. Policy `available` assumes a grant; `majority` keeps waiting. */
static void claims_time_out(struct cluster *c, struct cluster_cap *cap, struct claim *claim,
                            struct claim_request *request)
{
    uint32_t forced = 0;
    LOCAL_SHARDS(taken);
    if (c->config.majority_of != 0) {
        request->stuck = true;
        action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
        request->waited_ms = c->now_ms;
        return;
    }
    for (uint32_t i = 0; i < claim->set.count; i++)
        if (claim->status[i] != CLAIM_ENDED && claims_awaits_answer(claim, request, i)) {
            forced += claim->status[i] == CLAIM_WANTED;
            shards_push(&taken, claim->set.at[i]);
            request->last_claim[i] = UINT32_MAX;
            claims_grant(cap, claim, request, i);
        }
    handoff_take_back(c, cap, &taken, request->peer);
    c->totals.claims_forced += forced;
    partition_note_overdue(c, request->peer);
    action_note(c, CLUSTER_NOTE_FORCED, request->peer, cap, forced, "");
}

/* Sends a peer's request if it is due, and handles its timeout. Returns the next deadline. */
static uint64_t claims_run_request(struct cluster *c, struct cluster_cap *cap, struct claim *claim,
                                   struct claim_request *request)
{
    bool open = false, refused = false;
    uint64_t due = UINT64_MAX;
    if (is_ready(c, request->peer) && !request->sent)
        claims_send(c, cap, claim, request);
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (claim->status[i] == CLAIM_ENDED)
            continue;
        open = open || claims_awaits_answer(claim, request, i);
        refused = refused || claims_is_blocked(request, i);
    }
    if (is_ready(c, request->peer) && (request->again || refused)) {
        due = request->sent_ms + (request->again ? AGAIN_MS : CLAIMS_RETRY_MS);
        if (c->now_ms >= due) {
            claims_send(c, cap, claim, request);
            due = c->now_ms + CLAIMS_RETRY_MS;
        }
    }
    const uint64_t late_ms = progress_deadline_ms(c, request->peer, request->waited_ms);
    if (open && c->now_ms >= late_ms)
        claims_time_out(c, cap, claim, request);
    else if (open && late_ms < due)
        due = late_ms;
    return due;
}

static void claims_run_requests(struct cluster *c, struct cluster_cap *cap, struct claim *claim)
{
    uint64_t due = UINT64_MAX;
    if (c->now_ms < claim->due_ms)
        return;
    claim->due_ms = UINT64_MAX;
    for (uint32_t i = 0; i < claim->count; i++)
        due = min_u64(due, claims_run_request(c, cap, claim, &claim->requests[i]));
    /* A grant that was assumed after a timeout may have made other requests due. */
    claim->due_ms = claim->due_ms == 0 ? c->now_ms + AGAIN_MS : due;
}

void claims_run(struct cluster *c, struct cluster_cap *cap)
{
    for (struct claim **at = &cap->claims; *at != NULL;) {
        struct claim *claim = *at;
        claims_run_requests(c, cap, claim);
        if (claim->changed)
            claims_finish(c, cap, claim);
        if (claim->remaining == 0) {
            *at = claim->next;
            claims_free(claim);
        } else {
            wake_by(c, claim->due_ms);
            at = &claim->next;
        }
    }
}

/* Makes the next run process all open claims, because a new peer has sent its hello and can now be asked. */
void claims_peer_ready(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (struct claim *claim = c->capabilities[i]->claims; claim != NULL; claim = claim->next)
            claim->due_ms = 0;
    c->dirty = true;
}

/* Extends all claim timeouts by the time for which this node was paused. It read no answers meanwhile, and peers on the
 * same machine were paused too. */
void claims_extend_timeouts(struct cluster *c, uint64_t gap_ms)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (struct claim *claim = c->capabilities[i]->claims; claim != NULL; claim = claim->next)
            for (uint32_t j = 0; j < claim->count; j++)
                claim->requests[j].waited_ms += gap_ms;
}

/* Picks the peer to forward to while shard i is being claimed. Prefers the holder, then a bridge (a peer that reaches
 * nodes that we cannot) that has promised the shard elsewhere, then a bridge that has refused it. Returns NO_MEMBER if
 * there is none, or if the shard is in transit. */
static uint16_t claims_best_relay(const struct cluster *c, const struct claim *claim, uint32_t i, uint16_t holder)
{
    uint16_t promiser = NO_MEMBER, refuser = NO_MEMBER;
    for (uint32_t j = 0; j < claim->count; j++) {
        const struct claim_request *request = &claim->requests[j];
        if (request->answers[i] == ANSWER_MOVING)
            return NO_MEMBER;
        if (request->answers[i] == ANSWER_QUEUED)
            return request->peer;
        if (request->peer == holder && request->answers[i] == ANSWER_REFUSED &&
            (c->partial.in_effect || partial_differs(c, holder)))
            return holder;
        if (claims_is_blocked(request, i) && partial_is_bridge(c, request->peer))
            *(request->answers[i] == ANSWER_PROMISED ? &promiser : &refuser) = request->peer;
    }
    return promiser != NO_MEMBER ? promiser : refuser;
}

uint16_t claims_find_relay(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        const int32_t i = shards_find(&claim->set, shard);
        if (i >= 0 && claim->status[i] != CLAIM_ENDED)
            return claims_best_relay(c, claim, (uint32_t)i, cap->records[shard].promise);
    }
    return NO_MEMBER;
}

bool claims_is_stuck(const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct claim *claim = cap->claims; claim != NULL; claim = claim->next)
        for (uint32_t j = 0; j < claim->count; j++)
            if (claim->requests[j].stuck && shards_find(&claim->set, shard) >= 0)
                return true;
    return false;
}
