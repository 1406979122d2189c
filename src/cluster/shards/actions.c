/* The queue of actions that the cluster state machine emits. Each action owns a copy of its bytes, except that the
 * recipients of a broadcast share one block. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/bytes.h"
#include "cluster/shards/migration.h"
#include "cluster/shards/state.h"

enum { SPARE_MAX = 256 };

struct action_queued {
    struct action_queued *next;
    struct cluster_action is; /* holds a reference to is.block, which has all of its bytes */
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

static void action_append(struct cluster *c, const struct cluster_action *is)
{
    struct action_queued *a = c->actions.spare;
    assert((a != NULL) == (c->actions.spare_count > 0) && (c->actions.first == NULL) == (c->actions.last == NULL));
    if (a != NULL) {
        c->actions.spare = a->next;
        c->actions.spare_count--;
    } else {
        a = must_calloc(1, sizeof *a);
    }
    a->next = NULL;
    a->is = *is;
    if (c->actions.last == NULL)
        c->actions.first = a;
    else
        c->actions.last->next = a;
    c->actions.last = a;
}

void action_add(struct cluster *c, struct cluster_action a)
{
    a.block = action_block_of(a.capability.len + a.key.module.len + a.key.id.len + a.state.snapshot.len +
                              a.state.ties.len + a.text.len);
    uint8_t *at = a.block->bytes;
    a.capability = a.key.capability = bytes_pack(&at, a.capability);
    a.key.module = bytes_pack(&at, a.key.module);
    a.key.id = bytes_pack(&at, a.key.id);
    a.state.snapshot = bytes_pack(&at, a.state.snapshot);
    a.state.ties = bytes_pack(&at, a.state.ties);
    a.text = bytes_pack(&at, a.text);
    action_append(c, &a);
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
    action_append(c, &(struct cluster_action){
                         .kind = CLUSTER_SEND, .peer = peer, .message = {block->bytes, block->len}, .block = block});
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
    c->actions.last->is.acknowledges = true;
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
    struct cluster_action a = {.kind = kind, .capability = capability_name(cap), .shard = shard, .epoch = epoch};
    a.number = cap->record_count;
    a.follows_loss = (kind == CLUSTER_HOLD && cap->follows_loss) || (kind == CLUSTER_RENEW && c->fencing.replaced);
    action_add(c, a);
}

void action_snapshot(struct cluster *c, enum cluster_action_kind kind, uint16_t peer, const struct cluster_key *key,
                     const struct cluster_state *state)
{
    action_add(c, (struct cluster_action){.kind = kind,
                                          .peer = peer,
                                          .capability = key->capability,
                                          .shard = key->shard,
                                          .key = *key,
                                          .state = *state});
}

void action_note(struct cluster *c, enum cluster_note note, uint16_t peer, const struct cluster_cap *cap,
                 uint64_t number, const char *text)
{
    struct cluster_action a = {.kind = CLUSTER_LOG, .peer = peer, .note = note, .number = number};
    a.capability = cap != NULL ? capability_name(cap) : (mesh_bytes){NULL, 0};
    a.text = mesh_str(text);
    action_add(c, a);
}

/* Disposes of an action. Up to SPARE_MAX entries are kept for reuse, since a broadcast needs one for each peer. */
static void action_drop(struct cluster *c, struct action_queued *a)
{
    if (a == NULL)
        return;
    block_release(a->is.block);
    if (c->actions.spare_count == SPARE_MAX) {
        free(a);
        return;
    }
    a->next = c->actions.spare;
    c->actions.spare = a;
    c->actions.spare_count++;
}

bool cluster_next(struct cluster *c, struct cluster_action *action)
{
    action_drop(c, c->actions.current);
    c->actions.current = c->actions.first;
    if (c->actions.current == NULL)
        return false;
    c->actions.first = c->actions.current->next;
    if (c->actions.first == NULL)
        c->actions.last = NULL;
    *action = c->actions.current->is;
    return true;
}

static void action_list_state(struct item_list *keys, struct cluster_key key, struct cluster_state state)
{
    if (state.snapshot.len > 0 && !state.stateless)
        ITEMS_ADD(keys, "{~b, ~b, ~b}", key.capability, key.module, key.id);
}

void cluster_list_pending_states(const struct cluster *c, struct item_list *keys)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        for (const struct migration *p = c->members[slot].out.first; p != NULL; p = p->next)
            if (!p->is_grant)
                action_list_state(keys, migration_key(p), migration_state(c, p));
    const struct action_queued *a =
        c->actions.current != NULL ? c->actions.current : c->actions.first; /* `current` may be unfinished */
    for (; a != NULL; a = a == c->actions.current ? c->actions.first : a->next)
        if (a->is.kind == CLUSTER_ADOPT && a->is.peer == SELF)
            action_list_state(keys, a->is.key, a->is.state);
}

void actions_fini(struct cluster *c)
{
    struct cluster_action ignored;
    while (cluster_next(c, &ignored))
        ;
    while (c->actions.spare != NULL) {
        struct action_queued *next = c->actions.spare->next;
        free(c->actions.spare);
        c->actions.spare = next;
        c->actions.spare_count--;
    }
    assert(c->actions.spare_count == 0);
}
