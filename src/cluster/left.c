/* States that are left at a node which does not hold their shard.
 *
 * A link has ended while a shard moved, or its new holder got it without asking everybody: then what its processes had
 * is at a node that others do not ask. A holder that served meanwhile would begin anew what is known elsewhere. So a
 * node says of which shards it has states, in its hello, and when it learns later who holds one. The holder serves
 * nothing of these until it has got them: it answers `keep`, which is answered by parcels, and then a grant.
 *
 * What has been given away counts as had until it is acknowledged: nobody else can have it yet. Whoever asks for a
 * shard that is on its way to a third gets copies of what has left already, and of what follows. */
#include <stdlib.h>

#include "cluster/state.h"

/* ---- saying so ---- */

void left_collect(const struct cluster *c, const struct cluster_cap *cap, struct shards *set)
{
    uint64_t *bits = handoff_leaving(c, cap);
    for (uint32_t s = 0; s < cap->row_count; s++) {
        const struct cluster_row *row = &cap->rows[s];
        if (row->state != ROW_HELD && (row->flags & ROW_PARCELS || row->state == ROW_RELEASING || bit_get(bits, s)))
            shards_push(set, s);
    }
    free(bits);
}

/* ---- being told ---- */

/* The peer has states of these shards: those that are held here wait for them, and so do those that are claimed. */
void left_hear(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct shards asked = {NULL, 0, 0};
    for (uint32_t i = 0; i < set->count; i++) {
        const uint8_t state = cap->rows[set->at[i]].state;
        if (state == ROW_HELD && reunion_await(c, cap, set->at[i], slot))
            shards_push(&asked, set->at[i]);
        else if (state == ROW_CLAIMING)
            claims_ask_again(c, cap, set->at[i], slot);
    }
    action_send_set(c, slot, OP_KEEP, cap, &asked);
    shards_fini(&asked);
}

int left_told(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    struct shards set = {NULL, 0, 0};
    if (cap == NULL || cap->row_count == 0 || cap->row_count != message_number(m, F_SHARDS))
        return MESH_OK;
    const int error = shards_read(message_bytes(m, F_SET), cap->row_count, &set);
    if (!error)
        left_hear(c, cap, &set, slot);
    shards_fini(&set);
    return error;
}

/* ---- giving ---- */

void left_give(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    struct cluster_row *row = &cap->rows[shard];
    const bool moves = row->state == ROW_RELEASING || row->flags & ROW_DEFERRED;
    if (moves && row->promise == slot)
        return; /* it gets all in its order */
    if (moves) {
        peer_set_add(&cap->left, slot, shard, cap->row_count);
        reunion_forget(c, cap, shard, slot);
    } else if (row->state == ROW_CLAIMING && row->flags & ROW_PARCELS) {
        row_promise(cap, row, slot); /* more may be on its way here: first the claim has to end */
        row->seq = 0;
        row->epoch = cluster_clock(c);
        row->flags |= ROW_DEFERRED;
        claims_drop_one(c, cap, shard);
    } else if (row->flags & ROW_PARCELS) {
        grants_release(c, cap, shard, slot, 0);
    } else {
        handoff_marker(c, cap, shard, slot, 0);
    }
}

void left_copy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
               const struct cluster_state *state)
{
    for (const struct peer_set *l = cap->left; l != NULL; l = l->next)
        if (bit_get(l->bits, key->shard) && state->snapshot.len > 0)
            handoff_add(c, cap, key, state, l->peer);
}

void left_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    for (struct peer_set **at = &cap->left; *at != NULL;) {
        struct peer_set *l = *at;
        if (bit_get(l->bits, shard)) {
            bit_clear(l->bits, shard);
            l->count--;
            handoff_marker(c, cap, shard, l->peer, 0);
        }
        if (l->count == 0)
            peer_set_remove(at);
        else
            at = &l->next;
    }
}

void left_link_down(struct cluster *c, uint16_t slot)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct peer_set **at = peer_set_find(&c->capabilities[i]->left, slot);
        if (*at != NULL)
            peer_set_remove(at);
    }
}

void left_fini(struct cluster_cap *cap)
{
    while (cap->left != NULL)
        peer_set_remove(&cap->left);
}
