/* Tracking of busy processes: actors that are still inside a handler when their shard moves to another node.
 *
 * The shard's grant lists them. The claimer forwards their requests to the granter until their snapshots arrive. If the
 * shard moves again, the second node lists them in its own grant and forwards the snapshots, so each hop awaits exactly
 * one message per process from the previous hop. If a hop is lost, the next one sends `fetch` to the node that runs the
 * process. If no grant has reached the holder because a link was down, that node sends it `still`. */
#include "cluster/busy.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

const struct cluster_state busy_nothing = {.epoch = 0};

static bool busy_is(const struct busy *b, const struct cluster_key *key)
{
    return b->shard == key->shard && b->module_len == key->module.len && b->id_len == key->id.len &&
           memcmp(b->bytes, key->module.data, key->module.len) == 0 &&
           memcmp(b->bytes + b->module_len, key->id.data, key->id.len) == 0;
}

struct busy **busy_place(const struct cluster_cap *cap, const struct cluster_key *key)
{
    if (cap->busy == NULL)
        return NULL;
    struct busy **at = &cap->busy[key->shard % BUSY_BUCKETS];
    while (*at != NULL && !busy_is(*at, key))
        at = &(*at)->next;
    return at;
}

void busy_add(struct cluster_cap *cap, const struct cluster_key *key, uint16_t giver, uint16_t at_node, bool out)
{
    if (cap->busy == NULL)
        cap->busy = must_calloc(BUSY_BUCKETS, sizeof(struct busy *));
    struct busy **at = busy_place(cap, key);
    if (*at != NULL)
        return;
    struct busy *b = must_calloc(1, sizeof *b + key->module.len + key->id.len);
    *b = (struct busy){.shard = key->shard, .giver = giver, .at = at_node, .then = NOBODY, .out = out};
    b->module_len = (uint32_t)key->module.len;
    b->id_len = (uint32_t)key->id.len;
    memcpy(b->bytes, key->module.data, key->module.len);
    memcpy(b->bytes + key->module.len, key->id.data, key->id.len);
    if (!out)
        bit_set(b->naming, giver);
    *at = b;
    *(out ? &cap->busy_out : &cap->busy_in) += 1;
}

void busy_own(struct cluster_cap *cap, struct busy *b)
{
    if (b->out || !b->lives)
        return;
    b->then = b->giver;
    b->then_at = b->at;
    b->giver = b->at = SELF;
    b->out = true;
    b->lives = false;
    cap->busy_in--;
    cap->busy_out++;
}

void busy_remove(struct cluster_cap *cap, struct busy **at)
{
    struct busy *b = *at;
    assert((b->out ? cap->busy_out : cap->busy_in) > 0);
    *(b->out ? &cap->busy_out : &cap->busy_in) -= 1;
    *at = b->next;
    free(b);
}

void busy_clear(struct cluster_cap *cap)
{
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        while (cap->busy[i] != NULL)
            busy_remove(cap, &cap->busy[i]);
}

uint16_t busy_where(const struct cluster_cap *cap, const struct cluster_key *key)
{
    if (cap->busy_in + cap->busy_out == 0)
        return NOBODY;
    struct busy **at = busy_place(cap, key);
    return *at == NULL ? NOBODY : (*at)->out ? SELF : (*at)->giver;
}

static struct cluster_key busy_key_of(const struct cluster_cap *cap, const struct busy *b)
{
    struct cluster_key key = {
        capability_name(cap), {b->bytes, b->module_len}, {b->bytes + b->module_len, b->id_len}, b->shard};
    return key;
}

/* Returns the first slot in the bitmap from `slot` on, or NOBODY. */
static uint16_t busy_next_of(const uint64_t *members, uint32_t slot)
{
    for (; slot < CLUSTER_MEMBERS_MAX; slot++) {
        if (members[slot / 64] >> slot % 64 == 0)
            slot |= 63; /* skip the rest of this word */
        else if (bit_get(members, slot))
            return (uint16_t)slot;
    }
    return NOBODY;
}

bool busy_pass(struct cluster *c, struct cluster_cap *cap, struct busy *b, const struct cluster_state *state)
{
    const struct cluster_key key = busy_key_of(cap, b);
    uint16_t first = busy_next_of(b->waiting, 0);
    for (uint16_t slot = first; slot != NOBODY; slot = busy_next_of(b->waiting, slot + 1U))
        handoff_add_busy(c, cap, &key, state, slot);
    memset(b->waiting, 0, sizeof b->waiting);
    return first != NOBODY;
}

bool busy_comes_by(struct busy *b, uint16_t slot, const struct cluster_state *state)
{
    const bool named = bit_get(b->naming, slot);
    bit_clear(b->naming, slot);
    const uint16_t other = busy_next_of(b->naming, 0);
    if (b->giver == slot && state->epoch == 0 && other != NOBODY)
        b->giver = other;
    return b->giver == slot || (named && state->epoch != 0);
}

/* Cancels the peer's wait for this process, if it waits. */
static void busy_send_not(struct cluster *c, struct cluster_cap *cap, struct busy *b, uint16_t slot)
{
    const struct cluster_key key = busy_key_of(cap, b);
    if (bit_get(b->waiting, slot))
        handoff_add_busy(c, cap, &key, &busy_nothing, slot); /* ahead, or the snapshot could overtake it */
    bit_clear(b->waiting, slot);
}

static void busy_stays(struct cluster *c, struct cluster_cap *cap, struct busy *b)
{
    for (uint16_t slot = busy_next_of(b->waiting, 0); slot != NOBODY; slot = busy_next_of(b->waiting, slot + 1U))
        busy_send_not(c, cap, b, slot);
}

/* The shard is granted to a peer, which becomes the receiver of its busy processes that have none. */
void busy_redirect(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to)
{
    if (cap->busy_out + cap->busy_in == 0)
        return;
    for (struct busy *b = cap->busy[shard % BUSY_BUCKETS]; b != NULL; b = b->next)
        if (b->shard == shard && met(c, to) && busy_next_of(b->waiting, 0) == NOBODY)
            bit_set(b->waiting, to);
}

/* This node holds the shard, so the snapshots of its busy processes stay here. */
void busy_held(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    if (cap->busy_out + cap->busy_in == 0)
        return;
    for (struct busy *b = cap->busy[shard % BUSY_BUCKETS]; b != NULL; b = b->next) {
        if (b->shard == shard)
            busy_stays(c, cap, b);
    }
}

static void busy_put_one(struct cluster *c, struct writer *w, const struct cluster_cap *cap, const struct busy *b)
{
    const struct cluster_key key = busy_key_of(cap, b);
    writer_must(mesh_put_tuple(&w->buf, 4));
    writer_must(mesh_put_uint(&w->buf, key.shard));
    writer_must(mesh_put_binary(&w->buf, key.module));
    writer_must(mesh_put_binary(&w->buf, key.id));
    writer_must(mesh_put_binary(&w->buf, b->at == NOBODY ? (mesh_bytes){NULL, 0} : member_name(c, b->at)));
}

static bool busy_goes_to(const struct busy *b, const struct shards *set, uint16_t to)
{
    return bit_get(b->waiting, to) && shards_find(set, b->shard) >= 0;
}

void busy_put(struct cluster *c, struct writer *w, const struct cluster_cap *cap, const struct shards *set, uint16_t to)
{
    uint32_t count = 0;
    for (size_t i = 0; i < BUSY_BUCKETS && cap->busy != NULL; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            count += busy_goes_to(b, set, to);
    if (count == 0)
        return;
    writer_list(w, F_BUSY, count);
    for (size_t i = 0; i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            if (busy_goes_to(b, set, to))
                busy_put_one(c, w, cap, b);
    writer_must(mesh_put_empty(&w->buf));
}

/* Begins a message that lists count processes. The caller appends them and mesh_put_empty. */
static void busy_begin_naming(struct writer *w, const struct cluster_cap *cap, enum op op, uint32_t count)
{
    writer_begin(w, MESSAGE_VERSION, op);
    writer_bytes(w, F_CAP, capability_name(cap));
    writer_number(w, F_SHARDS, cap->row_count);
    writer_list(w, F_BUSY, count);
}

/* Returns whether b is local, in one of the peer's shards, and not covered by a grant to that peer. */
static bool busy_untold(const struct cluster_cap *cap, const struct busy *b, const struct shards *set, uint16_t slot)
{
    return b->out && !bit_get(b->waiting, slot) && cap->rows[b->shard].state != ROW_HELD &&
           shards_find(set, b->shard) >= 0;
}

void busy_offer(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct writer w;
    uint32_t count = 0;
    if (cap->busy_out == 0)
        return;
    for (size_t i = 0; i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            count += busy_untold(cap, b, set, slot);
    if (count == 0)
        return;
    busy_begin_naming(&w, cap, OP_STILL, count);
    for (size_t i = 0; i < BUSY_BUCKETS; i++)
        for (struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            if (busy_untold(cap, b, set, slot)) {
                busy_put_one(c, &w, cap, b);
                bit_set(b->waiting, slot);
            }
    writer_must(mesh_put_empty(&w.buf));
    action_send(c, slot, &w);
}

void busy_fetch(struct cluster *c, struct cluster_cap *cap, struct busy *b)
{
    struct writer w;
    b->giver = b->at;
    bit_set(b->naming, b->at);
    busy_begin_naming(&w, cap, OP_FETCH, 1);
    busy_put_one(c, &w, cap, b);
    writer_must(mesh_put_empty(&w.buf));
    action_send(c, b->at, &w);
}

void busy_supersede(struct cluster *c, struct cluster_cap *cap, uint16_t peer)
{
    if (cap->busy_out == 0)
        return;
    uint64_t *told = must_calloc((cap->row_count + 63) / 64, sizeof *told);
    for (size_t i = 0; i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next) {
            if (!b->out || (peer != NOBODY && !bit_get(b->waiting, peer)) || cap->rows[b->shard].state == ROW_HELD ||
                bit_get(told, b->shard))
                continue;
            bit_set(told, b->shard);
            action_shard(c, CLUSTER_SUPERSEDE, cap, b->shard, 0);
        }
    free(told);
}

/* Fetches or abandons the snapshots that the lost peer owed. Abandoning one cancels the waits of its receivers. */
void busy_link_down(struct cluster *c, struct cluster_cap *cap, uint16_t peer)
{
    bool any = false;
    if (c->suspect || c->config.majority_of != 0)
        busy_supersede(c, cap, peer);
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        for (struct busy **at = &cap->busy[i]; *at != NULL;) {
            struct busy *b = *at;
            bit_clear(b->waiting, peer);
            bit_clear(b->naming, peer);
            if (b->then == peer)
                b->then = NOBODY;
            if (b->out || b->giver != peer) {
                at = &b->next;
                continue;
            }
            if (b->at != peer && met(c, b->at)) {
                busy_fetch(c, cap, b);
                at = &b->next;
                continue;
            }
            busy_stays(c, cap, b);
            if (!busy_end(c, cap, at))
                at = &b->next;
            any = true;
        }
    if (any)
        action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
}

struct cluster_key busy_read_key(struct items *it, const struct cluster_cap *cap, int *error)
{
    struct cluster_key key = {.capability = capability_name(cap)};
    key.shard = (uint32_t)items_number(it, cap->row_count - 1, error);
    key.module = items_bytes(it, error);
    key.id = items_bytes(it, error);
    if (*error == MESH_OK && (key.module.len > RING_NAME_MAX_BYTES || key.id.len == 0 || key.id.len > 4096))
        *error = MESH_EBADTERM;
    return key;
}

static bool busy_comes_to_hold(const struct cluster_cap *cap, uint32_t shard)
{
    return cap->rows[shard].state == ROW_HELD || cap->rows[shard].state == ROW_CLAIMING;
}

/* A peer reports an id that is already tracked: the same process, or a second one that must be awaited too. */
static void busy_meet_known(struct cluster *c, struct cluster_cap *cap, struct busy *known, uint16_t slot, uint16_t at)
{
    if (busy_comes_to_hold(cap, known->shard))
        busy_stays(c, cap, known);
    else /* the peer is returning the shard, and must not wait for this node */
        busy_send_not(c, cap, known, slot);
    if (known->at == NOBODY) /* it was reported before its node was known here */
        known->at = at;
    if (at != known->at && at != NOBODY) {
        known->then = slot;
        known->then_at = at;
    } else if (!known->out) {
        bit_set(known->naming, slot);
    }
}

bool busy_end(struct cluster *c, struct cluster_cap *cap, struct busy **at)
{
    struct busy *b = *at;
    if (!met(c, b->then)) {
        busy_remove(cap, at);
        return true;
    }
    cap->busy_out -= b->out;
    cap->busy_in += b->out;
    b->out = false;
    b->giver = b->then;
    b->at = b->then_at;
    b->then = NOBODY;
    memset(b->waiting, 0, sizeof b->waiting);
    memset(b->naming, 0, sizeof b->naming);
    bit_set(b->naming, b->giver);
    return false;
}

static void busy_meet_new(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key, uint16_t slot,
                          uint16_t at)
{
    busy_add(cap, key, slot, at, false);
    if (cap->rows[key->shard].state == ROW_HELD)
        action_snapshot(c, CLUSTER_ABSENT, slot, key, &busy_nothing);
}

void cluster_lives(struct cluster *c, const struct cluster_key *key)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    struct busy **at = cap != NULL ? busy_place(cap, key) : NULL;
    if (at == NULL || *at == NULL || (*at)->out || cap->rows[key->shard].state != ROW_HELD)
        return;
    (*at)->lives = true;
}

static void busy_named_by_grant(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                                uint16_t slot, uint16_t at_node)
{
    struct busy **at = busy_place(cap, key);
    struct busy *known = at != NULL ? *at : NULL;
    if (known == NULL)
        busy_meet_new(c, cap, key, slot, at_node);
    else if (known->out || known->giver != slot)
        busy_meet_known(c, cap, known, slot, at_node);
}

static void busy_named_by_still(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                                uint16_t slot, uint16_t at_node)
{
    struct busy **at = busy_place(cap, key);
    struct busy *known = at != NULL ? *at : NULL;
    if (at_node != slot || !busy_comes_to_hold(cap, key->shard))
        return;
    if (known != NULL && !known->out && known->at == slot) {
        known->giver = slot; /* bypass the forwarders */
        bit_set(known->naming, slot);
    } else if (known != NULL) {
        busy_meet_known(c, cap, known, slot, at_node);
    } else {
        busy_meet_new(c, cap, key, slot, at_node);
    }
}

static void busy_named_by_fetch(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                                uint16_t slot, uint16_t at_node)
{
    struct busy **at = busy_place(cap, key);
    (void)at_node;
    if (at == NULL || *at == NULL || !(*at)->out) {
        handoff_add(c, cap, key, &busy_nothing, slot);
        return;
    }
    bit_set((*at)->waiting, slot);
}

typedef void (*named_fn)(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key, uint16_t slot,
                         uint16_t at_node);

static int busy_read_list(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_message *m,
                          named_fn named)
{
    struct items it = message_items(m, F_BUSY);
    uint32_t arity;
    int error = MESH_OK;
    while (items_next(&it, 4, &arity, &error)) {
        struct cluster_key key = busy_read_key(&it, cap, &error);
        mesh_bytes at_node = items_bytes(&it, &error);
        items_close(&it, arity, 4, &error);
        if (!error && cap->busy_in >= BUSY_MAX)
            error = MESH_ETOOBIG;
        if (error)
            break;
        named(c, cap, &key, slot, member_find(c, at_node));
    }
    return error;
}

int busy_granted(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_message *m)
{
    return busy_read_list(c, cap, slot, m, busy_named_by_grant);
}

int busy_told(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    if (cap == NULL || cap->row_count == 0 || cap->row_count != message_number(m, F_SHARDS))
        return MESH_OK;
    return busy_read_list(c, cap, slot, m, m->op == OP_FETCH ? busy_named_by_fetch : busy_named_by_still);
}
