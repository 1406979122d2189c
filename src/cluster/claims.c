/* The claimer's side of the shard protocol: requests shards from all peers, and holds them once granted (rule 1).
 *
 * A claim is a numbered set of shards, sent to every linked C node, including those that link while it is open. It
 * records each peer's last answer for each shard. A shard is held, under a new epoch, when every peer has granted it or
 * is down.
 *
 * A peer may answer that it has promised the shard to a third node. Once that node has granted it, the claim is
 * repeated with this release. The release carries the third node's last claim number, so an old message cannot break a
 * later promise. A peer that refuses because of its view sends `again` when the view changes.
 *
 * A shard that is no longer wanted stays in the claim until all answers have arrived: a granter may already be sending
 * snapshots, which must not arrive after the shard has moved on. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/claims.h"
#include "cluster/state.h"

enum {
    AGAIN_MS = 5,          /* minimum between two transmissions to a peer */
    CLAIMS_RETRY_MS = 500, /* blocked shards are retried even without `again` */
};

static void claims_free_ask(struct claims_question *ask)
{
    free(ask->answers);
    free(ask->mine);
}

static void claims_free(struct claim *claim)
{
    for (uint32_t i = 0; i < claim->count; i++)
        claims_free_ask(&claim->asks[i]);
    shards_fini(&claim->set);
    free(claim->asks);
    free(claim->missing);
    free(claim->fates);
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

static void claims_send_again(struct claim *claim, struct claims_question *ask)
{
    ask->again = true;
    claim->due_ms = 0;
}

static struct claims_question *claims_ask_of(struct claim *claim, uint16_t peer)
{
    for (uint32_t i = 0; i < claim->count; i++)
        if (claim->asks[i].peer == peer)
            return &claim->asks[i];
    return NULL;
}

static void claims_add_ask(struct cluster *c, struct claim *claim, uint16_t peer)
{
    if (claim->count == claim->room) {
        uint32_t room = claim->room ? 2 * claim->room : 4;
        struct claims_question *asks = must_calloc(room, sizeof *asks);
        if (claim->count > 0)
            memcpy(asks, claim->asks, claim->count * sizeof *asks);
        free(claim->asks);
        claim->asks = asks;
        claim->room = room;
    }
    claim->asks[claim->count++] = (struct claims_question){.peer = peer,
                                                           .waited_ms = c->now_ms,
                                                           .answers = must_calloc(claim->set.count, sizeof(uint8_t)),
                                                           .mine = must_calloc(claim->set.count, sizeof(uint32_t))};
    for (uint32_t i = 0; i < claim->set.count; i++)
        claim->missing[i]++;
    claim->due_ms = 0;
}

void claims_open(struct cluster *c, struct cluster_cap *cap, struct shards *set)
{
    struct claim *claim = must_calloc(1, sizeof *claim);
    claim->seq = ++c->claim_seq;
    claim->opened_ms = c->now_ms;
    claim->set = *set;
    claim->left = set->count;
    claim->missing = must_calloc(set->count, sizeof *claim->missing);
    claim->fates = must_calloc(set->count, sizeof *claim->fates);
    claim->changed = true;
    *set = (struct shards){NULL, 0, 0};
    for (uint32_t i = 0; i < claim->set.count; i++) {
        assert(cap->rows[claim->set.at[i]].state == ROW_FREE);
        cap->rows[claim->set.at[i]].state = ROW_CLAIMING;
    }
    cap->claiming += claim->set.count;
    c->claims += claim->set.count;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (linked(c, slot) && c->members[slot].kind == CLUSTER_C)
            claims_add_ask(c, claim, slot);
    claim->next = cap->claims;
    cap->claims = claim;
    c->dirty = true;
}

/* ---- sending ---- */

static bool claims_is_open(const struct claims_question *ask, uint32_t i)
{
    return ask->answers[i] == ANSWER_OPEN || ask->answers[i] == ANSWER_MOVING;
}

/* A shard is never requested while an answer is open: one answer could be a refusal that ends the claim, while the
 * other sends snapshots here. */
static bool claims_wanted_from(const struct claim *claim, const struct claims_question *ask, uint32_t i)
{
    return claim->fates[i] == FATE_WANTED && ask->answers[i] != ANSWER_GRANTED && !claims_is_open(ask, i);
}

/* Returns whether the peer has renounced shard i, by granting it or promising it to another node. */
static bool claims_gave_up(const struct claims_question *ask, uint32_t i)
{
    return ask->answers[i] == ANSWER_GRANTED || ask->answers[i] == ANSWER_PROMISED;
}

/* Collects the requested shards that `other` renounced at the same claim number as shard `from`. Returns false unless
 * `from` is the first of that group. */
static bool claims_released_by(const struct claim *claim, const struct claims_question *ask,
                               const struct claims_question *other, uint32_t from, struct shards *set)
{
    shards_clear(set);
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (!claims_wanted_from(claim, ask, i) || !claims_gave_up(other, i) || other->mine[i] != other->mine[from])
            continue;
        if (i < from)
            return false;
        shards_push(set, claim->set.at[i]);
    }
    return true;
}

static uint32_t claims_put_releases_of(struct cluster *c, const struct cluster_cap *cap, const struct claim *claim,
                                       const struct claims_question *ask, const struct claims_question *other,
                                       struct writer *w)
{
    struct shards set = {NULL, 0, 0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (!claims_wanted_from(claim, ask, i) || !claims_gave_up(other, i) ||
            !claims_released_by(claim, ask, other, i, &set))
            continue;
        count++;
        if (w != NULL)
            writer_set_item(w, member_name(c, other->peer), other->mine[i], &set, cap->row_count);
    }
    shards_fini(&set);
    return count;
}

static void claims_put_releases(struct cluster *c, const struct cluster_cap *cap, const struct claim *claim,
                                const struct claims_question *ask, struct writer *w)
{
    uint32_t count = 0;
    for (uint32_t j = 0; j < claim->count; j++)
        if (&claim->asks[j] != ask && claim->asks[j].named)
            count += claims_put_releases_of(c, cap, claim, ask, &claim->asks[j], NULL);
    writer_list(w, F_RELEASES, count);
    for (uint32_t j = 0; j < claim->count; j++)
        if (&claim->asks[j] != ask && claim->asks[j].named)
            claims_put_releases_of(c, cap, claim, ask, &claim->asks[j], w);
    if (count > 0)
        writer_must(mesh_put_empty(&w->buf));
}

static void claims_send(struct cluster *c, struct cluster_cap *cap, struct claim *claim, struct claims_question *ask)
{
    struct shards set = {NULL, 0, 0};
    for (uint32_t i = 0; i < claim->set.count; i++)
        if (claims_wanted_from(claim, ask, i))
            shards_push(&set, claim->set.at[i]);
    ask->again = false;
    if (set.count > 0) {
        struct writer w;
        writer_begin(&w, MESSAGE_VERSION, OP_CLAIM);
        writer_number(&w, F_CLOCK, cluster_clock(c));
        writer_bytes(&w, F_CAP, capability_name(cap));
        writer_number(&w, F_SHARDS, cap->row_count);
        writer_number(&w, F_SEQ, claim->seq);
        writer_set(&w, F_SET, &set, cap->row_count);
        claims_put_releases(c, cap, claim, ask, &w);
        action_send(c, ask->peer, &w);
        for (uint32_t i = 0; i < claim->set.count; i++)
            if (claims_wanted_from(claim, ask, i))
                ask->answers[i] = ANSWER_OPEN;
        ask->sent_ms = ask->waited_ms = c->now_ms;
    }
    ask->sent = true;
    shards_fini(&set);
}

/* ---- answers ---- */

static struct claim *claim_of(struct cluster_cap *cap, uint64_t seq)
{
    struct claim *claim = cap->claims;
    while (claim != NULL && claim->seq != seq)
        claim = claim->next;
    return claim;
}

/* `by` has renounced shard i, so peers that promised it to `by` may grant it now. */
static void claims_ask_promisers(struct claim *claim, const struct claims_question *by, uint32_t i)
{
    for (uint32_t j = 0; j < claim->count && by->named; j++)
        if (&claim->asks[j] != by && claim->asks[j].answers[i] == ANSWER_PROMISED)
            claims_send_again(claim, &claim->asks[j]);
}

/* A peer that grants a shard also renounces this node's earlier promise of it. */
static void claims_grant(struct cluster_cap *cap, struct claim *claim, struct claims_question *ask, uint32_t i)
{
    if (ask->answers[i] == ANSWER_GRANTED || claim->fates[i] == FATE_ENDED)
        return;
    struct cluster_row *row = &cap->rows[claim->set.at[i]];
    if (row->promise == ask->peer && ask->mine[i] >= row->seq && !(row->flags & ROW_DEFERRED))
        row_promise(cap, row, NOBODY);
    assert(claim->missing[i] > 0);
    ask->answers[i] = ANSWER_GRANTED;
    claim->missing[i]--;
    claim->changed = true;
    claims_ask_promisers(claim, ask, i);
}

static void claims_answered(struct cluster_cap *cap, struct claim *claim, struct claims_question *ask,
                            const struct shards *set, enum claim_answer answer, uint32_t mine)
{
    for (uint32_t k = 0; k < set->count; k++) {
        int32_t i = shards_find(&claim->set, set->at[k]);
        if (i < 0)
            continue;
        if (ask->answers[i] != ANSWER_GRANTED)
            ask->mine[i] = mine;
        if (answer == ANSWER_GRANTED)
            claims_grant(cap, claim, ask, (uint32_t)i);
        else if (ask->answers[i] != ANSWER_GRANTED)
            ask->answers[i] = (uint8_t)answer;
        if (answer == ANSWER_REFUSED || answer == ANSWER_PROMISED)
            claim->due_ms = 0;
        if (answer == ANSWER_PROMISED)
            claims_ask_promisers(claim, ask, (uint32_t)i);
        claim->changed = true; /* a dropped shard may end now */
    }
}

/* The peer has promised set to claim seq of `other`. If `other` has renounced that claim, repeat the request. If it has
 * claimed again since it granted, its grant is void and is requested again. */
static void claims_promised_to(struct claim *claim, struct claims_question *ask, const struct shards *set,
                               struct claims_question *other, uint64_t seq)
{
    if (other == NULL || other == ask)
        return;
    other->named = true;
    for (uint32_t k = 0; k < set->count; k++) {
        int32_t i = shards_find(&claim->set, set->at[k]);
        if (i < 0 || claim->fates[i] == FATE_ENDED || !claims_gave_up(other, (uint32_t)i))
            continue;
        if (other->mine[i] >= seq) {
            claims_send_again(claim, ask);
        } else if (other->answers[i] == ANSWER_GRANTED) {
            other->answers[i] = ANSWER_UNASKED;
            claims_send_again(claim, other);
            claim->missing[i]++;
        }
    }
}

static int claims_read_promised(struct cluster *c, struct cluster_cap *cap, struct claim *claim,
                                struct claims_question *ask, const struct cluster_message *m)
{
    struct items it = message_items(m, F_PROMISED);
    struct shards set = {NULL, 0, 0};
    uint32_t arity;
    int error = MESH_OK;
    while (items_next(&it, 3, &arity, &error)) {
        mesh_bytes name = items_bytes(&it, &error);
        uint64_t seq = items_number(&it, UINT32_MAX, &error);
        mesh_bytes bytes = items_bytes(&it, &error);
        items_close(&it, arity, 3, &error);
        if (!error)
            error = shards_read(bytes, cap->row_count, &set);
        if (error)
            break;
        claims_answered(cap, claim, ask, &set, ANSWER_PROMISED, (uint32_t)message_number(m, F_MINE));
        uint16_t other = member_find(c, name);
        claims_promised_to(claim, ask, &set, other == NOBODY ? NULL : claims_ask_of(claim, other), seq);
    }
    shards_fini(&set);
    return error;
}

static int claims_read_answer(struct cluster_cap *cap, struct claim *claim, struct claims_question *ask,
                              const struct cluster_message *m, enum cluster_field f, enum claim_answer answer)
{
    struct shards set = {NULL, 0, 0};
    int error = MESH_OK;
    if (message_has(m, f))
        error = shards_read(message_bytes(m, f), cap->row_count, &set);
    if (!error)
        claims_answered(cap, claim, ask, &set, answer, (uint32_t)message_number(m, F_MINE));
    shards_fini(&set);
    return error;
}

int claims_granted(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    if (cap == NULL || cap->row_count == 0 || cap->row_count != message_number(m, F_SHARDS))
        return MESH_OK;
    int error = busy_granted(c, cap, slot, m);
    struct claim *claim = claim_of(cap, message_number(m, F_SEQ));
    struct claims_question *ask = claim != NULL ? claims_ask_of(claim, slot) : NULL;
    if (!error && ask == NULL) /* the claim has ended, or there was none */
        return grants_given(c, cap, slot, m);
    if (error)
        return error;
    if (message_has(m, F_DIGEST))
        members_digest(c, slot, message_number(m, F_DIGEST));
    ask->waited_ms = c->now_ms;
    error = claims_read_answer(cap, claim, ask, m, F_SET, ANSWER_GRANTED);
    if (!error)
        error = claims_read_answer(cap, claim, ask, m, F_REFUSED, ANSWER_REFUSED);
    if (!error)
        error = claims_read_answer(cap, claim, ask, m, F_MOVING, ANSWER_MOVING);
    if (!error)
        error = claims_read_promised(c, cap, claim, ask, m);
    c->dirty = true;
    return error;
}

int claims_again(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    for (struct claim *claim = cap != NULL ? cap->claims : NULL; claim != NULL; claim = claim->next) {
        struct claims_question *ask = claims_ask_of(claim, slot);
        if (ask != NULL)
            claims_send_again(claim, ask);
    }
    c->dirty = true;
    return MESH_OK;
}

void claims_progress(struct cluster *c, struct cluster_cap *cap, uint16_t slot)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        struct claims_question *ask = claims_ask_of(claim, slot);
        if (ask != NULL)
            ask->waited_ms = c->now_ms;
    }
}

void claims_link_up(struct cluster *c, uint16_t slot)
{
    for (uint32_t n = 0; n < c->capability_count; n++)
        for (struct claim *claim = c->capabilities[n]->claims; claim != NULL; claim = claim->next)
            claims_add_ask(c, claim, slot);
}

static void claims_remove_ask(struct claim *claim, uint16_t slot)
{
    struct claims_question *ask = claims_ask_of(claim, slot);
    if (ask == NULL)
        return;
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (ask->answers[i] != ANSWER_GRANTED && claim->fates[i] != FATE_ENDED)
            claim->missing[i]--;
        ask->answers[i] = ANSWER_REFUSED;
        if (claim->fates[i] != FATE_ENDED)
            claims_ask_promisers(claim, ask, i);
    }
    claims_free_ask(ask);
    *ask = claim->asks[--claim->count];
    claim->changed = true;
}

void claims_link_down(struct cluster *c, uint16_t slot)
{
    for (uint32_t n = 0; n < c->capability_count; n++)
        for (struct claim *claim = c->capabilities[n]->claims; claim != NULL; claim = claim->next)
            claims_remove_ask(claim, slot);
}

/* Drops the shards that the ring no longer assigns to this node, or all of them unless it may hold shards. */
void claims_drop(struct cluster *c, struct cluster_cap *cap, bool may)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next)
        for (uint32_t i = 0; i < claim->set.count; i++)
            if (claim->fates[i] == FATE_WANTED && (!may || cap->rows[claim->set.at[i]].flags & ROW_YIELDED ||
                                                   views_owner(c, cap, claim->set.at[i]) != SELF)) {
                claim->fates[i] = FATE_DROPPED;
                claim->changed = true;
            }
}

void claims_drop_one(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        const int32_t i = shards_find(&claim->set, shard);
        if (i < 0 || claim->fates[i] != FATE_WANTED)
            continue;
        claim->fates[i] = FATE_DROPPED;
        claim->changed = true;
        c->dirty = true;
    }
}

static bool claims_objects(const struct claims_question *ask, uint32_t i)
{
    return ask->answers[i] == ANSWER_REFUSED || ask->answers[i] == ANSWER_PROMISED;
}

/* Grants from before the links changed may block the node that the peers' views name now. The plan claims again. */
void claims_drop_blocked(struct cluster *c, struct cluster_cap *cap, uint64_t since_ms)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next)
        for (uint32_t j = 0; claim->opened_ms <= since_ms && j < claim->count; j++)
            for (uint32_t i = 0; i < claim->set.count; i++)
                if (claim->fates[i] == FATE_WANTED && claims_objects(&claim->asks[j], i)) {
                    claim->fates[i] = FATE_DROPPED;
                    claim->changed = c->dirty = true;
                }
}

static void claims_withdraw_grant(struct cluster *c, struct claim *claim, struct claims_question *ask, uint32_t i)
{
    assert(ask->answers[i] == ANSWER_GRANTED);
    ask->answers[i] = ANSWER_UNASKED;
    claim->missing[i]++;
    claims_send_again(claim, ask);
    c->dirty = true;
}

/* The peer has received snapshots of a shard since it granted it. A repeated request makes it send them. */
void claims_ask_again(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    for (struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        const int32_t i = shards_find(&claim->set, shard);
        struct claims_question *ask = i >= 0 ? claims_ask_of(claim, slot) : NULL;
        if (ask != NULL && claim->fates[i] == FATE_WANTED && ask->answers[i] == ANSWER_GRANTED)
            claims_withdraw_grant(c, claim, ask, (uint32_t)i);
    }
}

/* ---- completion and timeouts ---- */

static void claims_end_shard(struct cluster_cap *cap, struct claim *claim, uint32_t i)
{
    assert(claim->fates[i] != FATE_ENDED && claim->left > 0 && cap->claiming > 0);
    claim->fates[i] = FATE_ENDED;
    claim->left--;
    cap->claiming--;
}

static void claims_hold(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    struct cluster_row *row = &cap->rows[shard];
    assert(row->state == ROW_CLAIMING && !(row->flags & ROW_DEFERRED));
    row->state = ROW_HELD;
    row->flags &= ROW_MIXED;
    row_promise(cap, row, SELF);
    row->seq = 0;
    row->epoch = cluster_clock(c);
    cap->held++;
    busy_held(c, cap, shard);
    action_shard(c, CLUSTER_HOLD, cap, shard, row->epoch);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static void claims_give_up(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    assert(cap->rows[shard].state == ROW_CLAIMING);
    cap->rows[shard].state = ROW_FREE;
    cap->replan = cap->strays = cap->notify = true;
    c->dirty = true;
    grants_deferred(c, cap, shard);
    if (cap->rows[shard].state == ROW_FREE)
        left_released(c, cap, shard);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

static bool claims_owed(const struct claim *claim, const struct claims_question *ask, uint32_t i)
{
    if (ask->answers[i] == ANSWER_UNASKED)
        return claim->fates[i] == FATE_WANTED;
    return claims_is_open(ask, i);
}

static bool claims_still_open(const struct claim *claim, uint32_t i)
{
    for (uint32_t j = 0; j < claim->count; j++)
        if (claims_is_open(&claim->asks[j], i))
            return true;
    return false;
}

/* Rule 11: repeats the request to each peer that has granted shard i but now backs another node. */
static void claims_verify_grants(struct cluster *c, const struct cluster_cap *cap, struct claim *claim, uint32_t i)
{
    for (uint32_t j = 0; c->config.majority_of != 0 && j < claim->count; j++)
        if (!backing_from(c, cap, claim->set.at[i], claim->asks[j].peer))
            claims_withdraw_grant(c, claim, &claim->asks[j], i);
}

static void claims_finish(struct cluster *c, struct cluster_cap *cap, struct claim *claim)
{
    struct shards held = {NULL, 0, 0}, dropped = {NULL, 0, 0};
    uint64_t *leaving = handoff_leaving(c, cap); /* their receiver sends `left` before its `ack` */
    claim->changed = false;
    for (uint32_t i = 0; i < claim->set.count; i++) {
        const bool ready = c->synced && !c->suspect && !bit_get(leaving, claim->set.at[i]);
        if (claim->fates[i] == FATE_WANTED && claim->missing[i] == 0)
            claims_verify_grants(c, cap, claim, i);
        if (claim->fates[i] == FATE_WANTED && claim->missing[i] == 0 && !ready) {
            claim->changed = true; /* retry in the next run */
        } else if (claim->fates[i] == FATE_WANTED && claim->missing[i] == 0) {
            claims_end_shard(cap, claim, i);
            claims_hold(c, cap, claim->set.at[i]);
            shards_push(&held, claim->set.at[i]);
        } else if (claim->fates[i] == FATE_DROPPED && !claims_still_open(claim, i)) {
            claims_end_shard(cap, claim, i);
            claims_give_up(c, cap, claim->set.at[i]);
            shards_push(&dropped, claim->set.at[i]);
        }
    }
    action_send_set(c, NOBODY, OP_HOLD, cap, &held);
    action_send_set(c, NOBODY, OP_YIELD, cap, &dropped);
    free(leaving);
    shards_fini(&held);
    shards_fini(&dropped);
}

/* The peer has not answered for claim_ms. The policy `available` counts that as a grant; `majority` keeps waiting. */
static void claims_silent(struct cluster *c, struct cluster_cap *cap, struct claim *claim, struct claims_question *ask)
{
    uint32_t forced = 0;
    struct shards taken = {NULL, 0, 0};
    if (c->config.majority_of != 0) {
        claim->stuck = true;
        action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
        ask->waited_ms = c->now_ms;
        return;
    }
    for (uint32_t i = 0; i < claim->set.count; i++)
        if (claim->fates[i] != FATE_ENDED && claims_owed(claim, ask, i)) {
            forced += claim->fates[i] == FATE_WANTED;
            shards_push(&taken, claim->set.at[i]);
            ask->mine[i] = UINT32_MAX;
            claims_grant(cap, claim, ask, i);
        }
    handoff_take_back(c, cap, &taken, ask->peer);
    shards_fini(&taken);
    c->claims_forced += forced;
    action_note(c, CLUSTER_NOTE_FORCED, ask->peer, cap, forced, "");
}

/* Sends what is due to one peer, and handles its timeout. Returns the next deadline. */
static uint64_t claims_run_ask(struct cluster *c, struct cluster_cap *cap, struct claim *claim,
                               struct claims_question *ask)
{
    bool open = false, refused = false;
    uint64_t due = UINT64_MAX;
    if (met(c, ask->peer) && !ask->sent)
        claims_send(c, cap, claim, ask);
    for (uint32_t i = 0; i < claim->set.count; i++) {
        if (claim->fates[i] == FATE_ENDED)
            continue;
        open = open || claims_owed(claim, ask, i);
        refused = refused || claims_objects(ask, i);
    }
    if (met(c, ask->peer) && (ask->again || refused)) {
        due = ask->sent_ms + (ask->again ? AGAIN_MS : CLAIMS_RETRY_MS);
        if (c->now_ms >= due) {
            claims_send(c, cap, claim, ask);
            due = c->now_ms + CLAIMS_RETRY_MS;
        }
    }
    if (open && c->now_ms >= ask->waited_ms + c->config.claim_ms)
        claims_silent(c, cap, claim, ask);
    else if (open && ask->waited_ms + c->config.claim_ms < due)
        due = ask->waited_ms + c->config.claim_ms;
    return due;
}

static void claims_run_asks(struct cluster *c, struct cluster_cap *cap, struct claim *claim)
{
    uint64_t due = UINT64_MAX;
    if (c->now_ms < claim->due_ms)
        return;
    claim->due_ms = UINT64_MAX;
    for (uint32_t i = 0; i < claim->count; i++) {
        uint64_t at = claims_run_ask(c, cap, claim, &claim->asks[i]);
        due = at < due ? at : due;
    }
    /* A forced grant may have made other requests due. */
    claim->due_ms = claim->due_ms == 0 ? c->now_ms + AGAIN_MS : due;
}

void claims_run(struct cluster *c, struct cluster_cap *cap)
{
    for (struct claim **at = &cap->claims; *at != NULL;) {
        struct claim *claim = *at;
        claims_run_asks(c, cap, claim);
        if (claim->changed)
            claims_finish(c, cap, claim);
        if (claim->left == 0) {
            *at = claim->next;
            claims_free(claim);
        } else {
            wake_by(c, claim->due_ms);
            at = &claim->next;
        }
    }
}

/* A peer has become ready, so its requests can be sent. */
void claims_met(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (struct claim *claim = c->capabilities[i]->claims; claim != NULL; claim = claim->next)
            claim->due_ms = 0;
    c->dirty = true;
}

/* A pause does not count towards timeouts: no answer was read, and peers on the same machine were paused too. */
void claims_excuse(struct cluster *c, uint64_t gap_ms)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        for (struct claim *claim = c->capabilities[i]->claims; claim != NULL; claim = claim->next)
            for (uint32_t j = 0; j < claim->count; j++)
                claim->asks[j].waited_ms += gap_ms;
}

/* Prefers the holder, then a bridge that has promised the shard, then a bridge whose ring names another node. */
static uint16_t claims_best_objector(const struct cluster *c, const struct claim *claim, uint32_t i, uint16_t holder)
{
    uint16_t promiser = NOBODY, refuser = NOBODY;
    for (uint32_t j = 0; j < claim->count; j++) {
        const struct claims_question *ask = &claim->asks[j];
        if (ask->answers[i] == ANSWER_MOVING)
            return NOBODY;
        if (ask->peer == holder && ask->answers[i] == ANSWER_REFUSED && (c->partitioned || partial_differs(c, holder)))
            return holder;
        if (claims_objects(ask, i) && partial_is_bridge(c, ask->peer))
            *(ask->answers[i] == ANSWER_PROMISED ? &promiser : &refuser) = ask->peer;
    }
    return promiser != NOBODY ? promiser : refuser;
}

uint16_t claims_detour(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct claim *claim = cap->claims; c->differing > 0 && claim != NULL; claim = claim->next) {
        const int32_t i = shards_find(&claim->set, shard);
        if (i >= 0 && claim->fates[i] != FATE_ENDED)
            return claims_best_objector(c, claim, (uint32_t)i, cap->rows[shard].promise);
    }
    return NOBODY;
}

bool claims_stuck(const struct cluster_cap *cap, uint32_t shard)
{
    for (const struct claim *claim = cap->claims; claim != NULL; claim = claim->next)
        if (claim->stuck && shards_find(&claim->set, shard) >= 0)
            return true;
    return false;
}
