/* The queue of actions that the cluster state machine emits. Each action owns a copy of its bytes, except that the
 * recipients of a broadcast share one block. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/bytes.h"
#include "cluster/shards/state.h"

enum { SPARE_MAX = 256 };

struct action_queued {
    struct action_queued *next;
    struct cluster_action is;
    struct block *block; /* owns the bytes that `is` points to, or NULL */
};

static struct block *action_block_of(size_t len)
{
    struct block *block = block_create(len);
    if (block == NULL) {
        writer_must(MESH_ENOMEM);
        abort(); /* not reached */
    }
    return block;
}

static struct action_queued *action_add(struct cluster *c, struct block *block)
{
    struct action_queued *a = c->spare;
    assert((a != NULL) == (c->spare_count > 0) && (c->first == NULL) == (c->last == NULL));
    if (a != NULL) {
        c->spare = a->next;
        c->spare_count--;
    } else {
        a = must_calloc(1, sizeof *a);
    }
    a->next = NULL;
    a->block = block;
    if (c->last == NULL)
        c->first = a;
    else
        c->last->next = a;
    c->last = a;
    return a;
}

struct block *action_message(struct writer *w)
{
    mesh_bytes bytes = writer_end(w);
    struct block *block = action_block_of(bytes.len);
    memcpy(block->bytes, bytes.data, bytes.len);
    mesh_buf_fini(&w->buf);
    return block;
}

void action_send_block(struct cluster *c, uint16_t peer, struct block *block)
{
    assert(linked(c, peer) && c->members[peer].kind == CLUSTER_C);
    struct action_queued *a = action_add(c, block);
    a->is = (struct cluster_action){
        .kind = CLUSTER_SEND, .peer = peer, .message = {block->bytes, block->len}, .block = block};
}

void action_send(struct cluster *c, uint16_t peer, struct writer *w)
{
    struct block *block = action_message(w);
    if (peer != NO_MEMBER) {
        action_send_block(c, peer, block);
        return;
    }
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (linked(c, slot) && c->members[slot].kind == CLUSTER_C)
            action_send_block(c, slot, block_hold(block));
    block_release(block);
}

void action_send_ack(struct cluster *c, uint16_t peer, struct writer *w)
{
    action_send(c, peer, w);
    c->last->is.acknowledges = true;
}

void action_send_set(struct cluster *c, uint16_t peer, enum op op, const struct cluster_cap *cap,
                     const struct shards *set)
{
    struct writer w;
    if (set->count == 0 && op != OP_BACKS)
        return;
    writer_begin(&w, MESSAGE_VERSION, op);
    if (op != OP_KEEP && op != OP_LEFT)
        writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_bytes(&w, F_CAP, capability_name(cap));
    writer_number(&w, F_SHARDS, cap->record_count);
    writer_set(&w, F_SET, set, cap->record_count);
    action_send(c, peer, &w);
}

void action_shard(struct cluster *c, enum cluster_action_kind kind, const struct cluster_cap *cap, uint32_t shard,
                  uint64_t epoch)
{
    assert(shard == CLUSTER_ALL || shard < cap->record_count);
    struct block *block = action_block_of(cap->len);
    uint8_t *at = block->bytes;
    struct action_queued *a = action_add(c, block);
    a->is = (struct cluster_action){
        .kind = kind, .capability = bytes_pack(&at, capability_name(cap)), .shard = shard, .epoch = epoch};
    a->is.number = cap->record_count;
    a->is.follows_loss = (kind == CLUSTER_HOLD && cap->follows_loss) || (kind == CLUSTER_RENEW && c->replaced);
}

void action_snapshot(struct cluster *c, enum cluster_action_kind kind, uint16_t peer, const struct cluster_key *key,
                     const struct cluster_state *state)
{
    struct block *block = action_block_of(key->capability.len + key->module.len + key->id.len + state->snapshot.len);
    uint8_t *at = block->bytes;
    struct action_queued *a = action_add(c, block);
    a->is = (struct cluster_action){.kind = kind, .peer = peer, .block = block, .shard = key->shard, .state = *state};
    a->is.key.shard = key->shard;
    a->is.capability = a->is.key.capability = bytes_pack(&at, key->capability);
    a->is.key.module = bytes_pack(&at, key->module);
    a->is.key.id = bytes_pack(&at, key->id);
    a->is.state.snapshot = bytes_pack(&at, state->snapshot);
}

void action_stranded(struct cluster *c, uint16_t peer, const struct cluster_key *key, const struct cluster_state *state)
{
    action_snapshot(c, CLUSTER_ADOPT, peer, key, state);
    c->last->is.stranded = true;
}

void action_note(struct cluster *c, enum cluster_note note, uint16_t peer, const struct cluster_cap *cap,
                 uint64_t number, const char *text)
{
    size_t name_len = cap != NULL ? cap->len : 0;
    struct block *block = action_block_of(name_len + strlen(text));
    uint8_t *at = block->bytes;
    struct action_queued *a = action_add(c, block);
    a->is = (struct cluster_action){.kind = CLUSTER_LOG, .peer = peer, .note = note, .number = number};
    if (cap != NULL)
        a->is.capability = bytes_pack(&at, capability_name(cap));
    a->is.text = bytes_pack(&at, mesh_str(text));
}

void action_dial(struct cluster *c, const struct unlinked_node *node)
{
    struct block *block = action_block_of(strlen(node->name));
    uint8_t *at = block->bytes;
    action_add(c, block)->is = (struct cluster_action){
        .kind = CLUSTER_DIAL, .number = node->creation, .text = bytes_pack(&at, mesh_str(node->name))};
}

void action_plain(struct cluster *c, enum cluster_action_kind kind, uint16_t peer)
{
    struct action_queued *a = action_add(c, NULL);
    a->is = (struct cluster_action){.kind = kind, .peer = peer};
}

void action_stamp(struct cluster *c, uint64_t stamp)
{
    action_add(c, NULL)->is = (struct cluster_action){.kind = CLUSTER_STAMP, .number = stamp};
}

/* Disposes of an action. Up to SPARE_MAX entries are kept for reuse, since a broadcast needs one for each peer. */
static void action_drop(struct cluster *c, struct action_queued *a)
{
    if (a == NULL)
        return;
    block_release(a->block);
    if (c->spare_count == SPARE_MAX) {
        free(a);
        return;
    }
    a->next = c->spare;
    c->spare = a;
    c->spare_count++;
}

bool cluster_next(struct cluster *c, struct cluster_action *action)
{
    action_drop(c, c->current);
    c->current = c->first;
    if (c->current == NULL)
        return false;
    c->first = c->current->next;
    if (c->first == NULL)
        c->last = NULL;
    *action = c->current->is;
    return true;
}

void actions_fini(struct cluster *c)
{
    struct cluster_action ignored;
    while (cluster_next(c, &ignored))
        ;
    while (c->spare != NULL) {
        struct action_queued *next = c->spare->next;
        free(c->spare);
        c->spare = next;
        c->spare_count--;
    }
    assert(c->spare_count == 0);
}
