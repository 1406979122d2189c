/* Tracking of busy processes: actors that are still inside a handler when their shard moves to another node.
 *
 * The shard's grant lists them. The claimer forwards their requests to the granter until their snapshots arrive. If the
 * shard moves again, the second node lists them in its own grant and forwards the snapshots, so each hop awaits exactly
 * one message per process from the previous hop. If a hop is lost, the next one sends `fetch` to the node that runs the
 * process. If no grant has reached the holder because a link was down, that node sends it `still`. */
#include "cluster/shards/busy.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/placement/phash2.h"
#include "base/util/log/limits.h"

const struct cluster_state busy_cancelled = {.epoch = 0};

static bool busy_has_key(const struct busy *b, const struct cluster_key *key)
{
    return b->shard == key->shard && b->module_len == key->module.len && b->id_len == key->id.len &&
           memcmp(b->bytes, key->module.data, key->module.len) == 0 &&
           memcmp(b->bytes + b->module_len, key->id.data, key->id.len) == 0;
}

struct busy **busy_find(const struct cluster_cap *cap, const struct cluster_key *key)
{
    if (cap->busy == NULL)
        return NULL;
    struct busy **at = &cap->busy[key->shard % BUSY_BUCKETS];
    while (*at != NULL && !busy_has_key(*at, key))
        at = &(*at)->next;
    return at;
}

static struct busy *busy_get(const struct cluster_cap *cap, const struct cluster_key *key)
{
    return cap->busy != NULL ? *busy_find(cap, key) : NULL;
}

void busy_add(struct cluster_cap *cap, const struct cluster_key *key, uint16_t source, uint16_t at_node)
{
    const bool local = source == SELF;
    assert(key->shard < cap->record_count);
    if (cap->busy == NULL)
        cap->busy = must_calloc(BUSY_BUCKETS, sizeof(struct busy *));
    struct busy **at = busy_find(cap, key);
    if (*at != NULL)
        return;
    struct busy *b = must_calloc(1, sizeof *b + key->module.len + key->id.len);
    *b = (struct busy){
        .shard = key->shard, .source = source, .node = at_node, .second_source = NO_MEMBER, .local = local};
    b->module_len = (uint32_t)key->module.len;
    b->id_len = (uint32_t)key->id.len;
    memcpy(b->bytes, key->module.data, key->module.len);
    memcpy(b->bytes + key->module.len, key->id.data, key->id.len);
    if (!local)
        bit_set(b->senders, source);
    *at = b;
    *(local ? &cap->busy_local : &cap->busy_remote) += 1;
}

void busy_make_local(struct cluster_cap *cap, struct busy *b)
{
    if (b->local || !b->has_twin)
        return;
    assert(cap->busy_remote > 0);
    b->second_source = b->source;
    b->second_node = b->node;
    b->source = b->node = SELF;
    b->local = true;
    b->has_twin = false;
    cap->busy_remote--;
    cap->busy_local++;
}

static void busy_remove(struct cluster_cap *cap, struct busy **at)
{
    struct busy *b = *at;
    assert((b->local ? cap->busy_local : cap->busy_remote) > 0);
    *(b->local ? &cap->busy_local : &cap->busy_remote) -= 1;
    *at = b->next;
    free(b);
}

void busy_clear(struct cluster_cap *cap)
{
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        while (cap->busy[i] != NULL)
            busy_remove(cap, &cap->busy[i]);
}

uint16_t busy_source(const struct cluster_cap *cap, const struct cluster_key *key)
{
    if (cap->busy_remote + cap->busy_local == 0)
        return NO_MEMBER;
    struct busy **at = busy_find(cap, key);
    return *at == NULL ? NO_MEMBER : (*at)->local ? SELF : (*at)->source;
}

static struct cluster_key busy_key_of(const struct cluster_cap *cap, const struct busy *b)
{
    return (struct cluster_key){
        capability_name(cap), {b->bytes, b->module_len}, {b->bytes + b->module_len, b->id_len}, b->shard};
}

/* Returns the lowest member slot that is set in the bitmap and is at least `slot`, or NO_MEMBER. */
static uint16_t busy_next_slot(const uint64_t *members, uint32_t slot)
{
    for (; slot < CLUSTER_MEMBERS_MAX; slot++) {
        if (members[slot / 64] >> slot % 64 == 0)
            slot |= 63; /* skip the rest of this word */
        else if (bit_get(members, slot))
            return (uint16_t)slot;
    }
    return NO_MEMBER;
}

bool busy_forward(struct cluster *c, struct cluster_cap *cap, struct busy *b, const struct cluster_state *state)
{
    const struct cluster_key key = busy_key_of(cap, b);
    uint16_t first = busy_next_slot(b->receivers, 0);
    for (uint16_t slot = first; slot != NO_MEMBER; slot = busy_next_slot(b->receivers, slot + 1U))
        handoff_add_busy(c, cap, &key, state, slot);
    memset(b->receivers, 0, sizeof b->receivers);
    return first != NO_MEMBER;
}

bool busy_ends_wait(struct busy *b, uint16_t slot, const struct cluster_state *state)
{
    assert(!b->local);
    const bool was_sender = bit_get(b->senders, slot);
    bit_clear(b->senders, slot);
    const uint16_t other = busy_next_slot(b->senders, 0);
    if (b->source == slot && state->epoch == 0 && other != NO_MEMBER)
        b->source = other;
    return b->source == slot || (was_sender && state->epoch != 0);
}

/* Tells the peer to stop waiting for this process's snapshot, if it is waiting. */
static void busy_cancel(struct cluster *c, struct cluster_cap *cap, struct busy *b, uint16_t slot)
{
    const struct cluster_key key = busy_key_of(cap, b);
    if (bit_get(b->receivers, slot))
        handoff_add_busy(c, cap, &key, &busy_cancelled, slot); /* jumps the queue, so no snapshot overtakes it */
    bit_clear(b->receivers, slot);
}

/* Directs the snapshots of a shard's busy processes to the peer `to`, unless another peer already awaits them. */
void busy_redirect(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to)
{
    if (cap->busy_local + cap->busy_remote == 0)
        return;
    for (struct busy *b = cap->busy[shard % BUSY_BUCKETS]; b != NULL; b = b->next)
        if (b->shard == shard && is_ready(c, to) && busy_next_slot(b->receivers, 0) == NO_MEMBER)
            bit_set(b->receivers, to);
}

/* Keeps the snapshots of a shard's busy processes here, because this node now holds the shard. */
void busy_held(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    assert(cap->records[shard].state == SHARD_HELD);
    if (cap->busy_local + cap->busy_remote == 0)
        return;
    for (struct busy *b = cap->busy[shard % BUSY_BUCKETS]; b != NULL; b = b->next)
        if (b->shard == shard)
            busy_forward(c, cap, b, &busy_cancelled);
}

static void busy_put_one(struct cluster *c, struct writer *w, const struct cluster_cap *cap, const struct busy *b)
{
    const struct cluster_key key = busy_key_of(cap, b);
    writer_item(w, F_BUSY, 4);
    writer_must(mesh_put_uint(&w->buf, key.shard));
    writer_must(mesh_put_binary(&w->buf, key.module));
    writer_must(mesh_put_binary(&w->buf, key.id));
    writer_must(mesh_put_binary(&w->buf, b->node == NO_MEMBER ? (mesh_bytes){NULL, 0} : member_name(c, b->node)));
}

void busy_put(struct cluster *c, struct writer *w, const struct cluster_cap *cap, const struct shards *set, uint16_t to)
{
    for (size_t i = 0; i < BUSY_BUCKETS && cap->busy != NULL; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            if (bit_get(b->receivers, to) && shards_find(set, b->shard) >= 0)
                busy_put_one(c, w, cap, b);
}

/* Begins a message that lists processes. */
static void busy_begin_list(struct writer *w, const struct cluster_cap *cap, enum op op)
{
    writer_begin(w, MESSAGE_VERSION, op);
    writer_bytes(w, F_CAP, capability_name(cap));
    writer_number(w, F_SHARDS, cap->record_count);
}

/* Returns whether to tell the peer of b: b runs here, its shard is in `set` and not held, and it is not awaited yet. */
static bool busy_is_unreported(const struct cluster_cap *cap, const struct busy *b, const struct shards *set,
                               uint16_t slot)
{
    return b->local && !bit_get(b->receivers, slot) && cap->records[b->shard].state != SHARD_HELD &&
           shards_find(set, b->shard) >= 0;
}

void busy_offer(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct writer w;
    if (cap->busy_local == 0)
        return;
    busy_begin_list(&w, cap, OP_STILL);
    for (size_t i = 0; i < BUSY_BUCKETS; i++)
        for (struct busy *b = cap->busy[i]; b != NULL; b = b->next)
            if (busy_is_unreported(cap, b, set, slot)) {
                busy_put_one(c, &w, cap, b);
                bit_set(b->receivers, slot);
            }
    if (w.items > 0)
        action_send(c, slot, &w);
    else
        mesh_buf_fini(&w.buf);
}

void busy_fetch(struct cluster *c, struct cluster_cap *cap, struct busy *b)
{
    struct writer w;
    assert(!b->local && is_ready(c, b->node));
    b->source = b->node;
    bit_set(b->senders, b->node);
    busy_begin_list(&w, cap, OP_FETCH);
    busy_put_one(c, &w, cap, b);
    action_send(c, b->node, &w);
}

void busy_supersede(struct cluster *c, struct cluster_cap *cap, uint16_t peer)
{
    if (cap->busy_local == 0)
        return;
    uint64_t *superseded = must_calloc((cap->record_count + 63) / 64, sizeof *superseded);
    for (size_t i = 0; i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next) {
            if (!b->local || (peer != NO_MEMBER && !bit_get(b->receivers, peer)) ||
                cap->records[b->shard].state == SHARD_HELD || bit_get(superseded, b->shard))
                continue;
            bit_set(superseded, b->shard);
            action_shard(c, CLUSTER_SUPERSEDE, cap, b->shard, 0);
        }
    free(superseded);
}

/* Handles the loss of a peer that was to send snapshots of busy processes. Each snapshot is fetched from the node that
 * runs the process. If that is impossible, this node stops waiting, and so do the peers that wait for it. */
void busy_link_down(struct cluster *c, struct cluster_cap *cap, uint16_t peer)
{
    bool any = false;
    if (c->pause.suspect || c->config.majority_of != 0)
        busy_supersede(c, cap, peer);
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        for (struct busy **at = &cap->busy[i]; *at != NULL;) {
            struct busy *b = *at;
            bit_clear(b->receivers, peer);
            bit_clear(b->senders, peer);
            if (b->second_source == peer)
                b->second_source = NO_MEMBER;
            if (b->local || b->source != peer) {
                at = &b->next;
            } else if (b->node != peer && is_ready(c, b->node)) {
                busy_fetch(c, cap, b);
                at = &b->next;
            } else {
                busy_forward(c, cap, b, &busy_cancelled);
                if (!busy_end(c, cap, at))
                    at = &b->next;
                any = true;
            }
        }
    if (any)
        action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
}

struct cluster_key busy_read_key(struct items *it, const struct cluster_cap *cap, uint64_t shards, int *error)
{
    struct cluster_key key = {.capability = capability_name(cap)};
    key.shard = (uint32_t)items_number(it, shards - 1, error);
    key.module = items_bytes(it, error);
    key.id = items_bytes(it, error);
    if (*error == MESH_OK && (key.module.len > RING_NAME_MAX_BYTES || key.id.len == 0 || key.id.len > 4096))
        *error = MESH_EBADTERM;
    if (*error == MESH_OK && shards != cap->record_count)
        key.shard = phash2_range(key.id, cap->record_count);
    return key;
}

static bool busy_is_held_or_claimed(const struct cluster_cap *cap, uint32_t shard)
{
    return cap->records[shard].state == SHARD_HELD || cap->records[shard].state == SHARD_CLAIMING;
}

/* Handles a peer's report of a busy process whose id is already tracked. It may be a second process with that id. */
static void busy_update_known(struct cluster *c, struct cluster_cap *cap, struct busy *known, uint16_t slot,
                              uint16_t at)
{
    if (busy_is_held_or_claimed(cap, known->shard))
        busy_forward(c, cap, known, &busy_cancelled);
    else /* the peer is giving the shard back, so it must stop waiting for a snapshot from here */
        busy_cancel(c, cap, known, slot);
    if (known->node == NO_MEMBER) /* the first report named a node that was unknown here */
        known->node = at;
    if (at != known->node && at != NO_MEMBER) {
        known->second_source = slot;
        known->second_node = at;
    } else if (!known->local) {
        bit_set(known->senders, slot);
    }
}

bool busy_end(struct cluster *c, struct cluster_cap *cap, struct busy **at)
{
    struct busy *b = *at;
    if (!is_ready(c, b->second_source)) {
        busy_remove(cap, at);
        return true;
    }
    cap->busy_local -= b->local;
    cap->busy_remote += b->local;
    b->local = false;
    b->source = b->second_source;
    b->node = b->second_node;
    b->second_source = NO_MEMBER;
    memset(b->receivers, 0, sizeof b->receivers);
    memset(b->senders, 0, sizeof b->senders);
    bit_set(b->senders, b->source);
    return false;
}

static void busy_add_remote(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key, uint16_t slot,
                            uint16_t at)
{
    busy_add(cap, key, slot, at);
    if (cap->records[key->shard].state == SHARD_HELD)
        action_snapshot(c, CLUSTER_BUSY_ELSEWHERE, slot, key, &busy_cancelled);
}

void cluster_report_local(struct cluster *c, const struct cluster_key *key)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    struct busy *b = cap != NULL ? busy_get(cap, key) : NULL;
    if (b != NULL && !b->local && cap->records[key->shard].state == SHARD_HELD)
        b->has_twin = true;
}

static void busy_handle_grant(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key, uint16_t slot,
                              uint16_t at_node)
{
    struct busy *known = busy_get(cap, key);
    if (known == NULL)
        busy_add_remote(c, cap, key, slot, at_node);
    else if (known->local || known->source != slot)
        busy_update_known(c, cap, known, slot, at_node);
}

static void busy_handle_still(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key, uint16_t slot,
                              uint16_t at_node)
{
    struct busy *known = busy_get(cap, key);
    if (at_node != slot || !busy_is_held_or_claimed(cap, key->shard))
        return;
    if (known != NULL && !known->local && known->node == slot) {
        known->source = slot; /* the process runs on this peer, so bypass the nodes that forwarded for it */
        bit_set(known->senders, slot);
    } else if (known != NULL) {
        busy_update_known(c, cap, known, slot, at_node);
    } else {
        busy_add_remote(c, cap, key, slot, at_node);
    }
}

static void busy_handle_fetch(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key, uint16_t slot)
{
    struct busy *b = busy_get(cap, key);
    if (b != NULL && b->local)
        bit_set(b->receivers, slot);
    else
        handoff_add(c, cap, key, &busy_cancelled, slot);
}

int busy_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    if (!capability_fits(cap, m))
        return MESH_OK;
    struct items it = message_items(m, F_BUSY);
    uint32_t arity;
    int error = MESH_OK;
    while (message_items_next(&it, 4, &arity, &error)) {
        struct cluster_key key = busy_read_key(&it, cap, cap->record_count, &error);
        mesh_bytes at_node = items_bytes(&it, &error);
        items_close(&it, arity, 4, &error);
        if (!error && cap->busy_remote >= BUSY_MAX)
            error = limit_refuse(c->config.limits, LIMIT_BUSY_PROCESSES, MESH_ETOOBIG);
        if (error)
            break;
        if (m->op == OP_FETCH)
            busy_handle_fetch(c, cap, &key, slot);
        else if (m->op == OP_STILL)
            busy_handle_still(c, cap, &key, slot, member_find(c, at_node));
        else
            busy_handle_grant(c, cap, &key, slot, member_find(c, at_node));
    }
    return error;
}
