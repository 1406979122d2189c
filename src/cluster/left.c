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

/* A peer that gets copies of what is being released. */
struct left {
    struct left *next;
    uint16_t peer;
    uint32_t count;
    uint64_t shards[]; /* bits */
};

/* ---- saying so ---- */

static size_t left_words(const struct cluster_cap *cap)
{
    return (cap->row_count + 63) / 64;
}

static void left_collect(const struct cluster *c, const struct cluster_cap *cap, struct shards *set)
{
    uint64_t *bits = handoff_leaving(c, cap);
    shards_clear(set);
    for (uint32_t s = 0; s < cap->row_count; s++) {
        const struct cluster_row *row = &cap->rows[s];
        if (row->state != ROW_HELD && (row->flags & ROW_PARCELS || row->state == ROW_RELEASING || bit_get(bits, s)))
            shards_push(set, s);
    }
    free(bits);
}

static void left_put_set(mesh_buf *to, const struct shards *set, uint32_t total)
{
    mesh_buf bytes;
    mesh_buf_init(&bytes);
    writer_must(shards_put(set, total, &bytes));
    writer_must(mesh_put_binary(to, mesh_buf_bytes(&bytes)));
    mesh_buf_fini(&bytes);
}

void left_put(struct cluster *c, struct writer *w)
{
    struct shards *sets = must_calloc(c->capability_count + 1, sizeof *sets);
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        left_collect(c, c->capabilities[i], &sets[i]);
        count += sets[i].count > 0;
    }
    writer_list(w, F_LEFT, count);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        if (sets[i].count > 0) {
            writer_must(mesh_put_tuple(&w->buf, 3));
            writer_must(mesh_put_binary(&w->buf, capability_name(cap)));
            writer_must(mesh_put_uint(&w->buf, cap->row_count));
            left_put_set(&w->buf, &sets[i], cap->row_count);
        }
        shards_fini(&sets[i]);
    }
    if (count > 0)
        writer_must(mesh_put_empty(&w->buf));
    free(sets);
}

void left_tell(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct writer w;
    if (set->count == 0)
        return;
    writer_begin(&w, MESSAGE_VERSION, OP_LEFT);
    writer_bytes(&w, F_CAP, capability_name(cap));
    writer_number(&w, F_SHARDS, cap->row_count);
    mesh_buf bytes;
    mesh_buf_init(&bytes);
    writer_must(shards_put(set, cap->row_count, &bytes));
    writer_bytes(&w, F_SET, mesh_buf_bytes(&bytes));
    mesh_buf_fini(&bytes);
    action_send(c, slot, &w);
}

/* ---- being told ---- */

/* The peer has states of these shards: those that are held here wait for them, and so do those that are claimed. */
static void left_hear(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct shards asked = {NULL, 0, 0};
    for (uint32_t i = 0; i < set->count; i++) {
        const uint8_t state = cap->rows[set->at[i]].state;
        if (state == ROW_HELD && reunion_await(c, cap, set->at[i], slot))
            shards_push(&asked, set->at[i]);
        else if (state == ROW_CLAIMING)
            claims_ask_again(c, cap, set->at[i], slot);
    }
    tables_keep(c, cap, &asked, slot);
    shards_fini(&asked);
}

int left_read(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct items it = message_items(m, F_LEFT);
    struct shards set = {NULL, 0, 0};
    uint32_t arity;
    int error = MESH_OK;
    while (items_next(&it, 3, &arity, &error)) {
        mesh_bytes name = items_bytes(&it, &error);
        const uint32_t total = (uint32_t)items_number(&it, RING_SHARDS_MAX, &error);
        mesh_bytes bytes = items_bytes(&it, &error);
        items_close(&it, arity, 3, &error);
        if (!error)
            error = total == 0 ? MESH_EBADTERM : shards_read(bytes, total, &set);
        struct cluster_cap *cap = error ? NULL : capability_find(c, name);
        if (cap != NULL && cap->row_count == total)
            left_hear(c, cap, &set, slot);
    }
    shards_fini(&set);
    return error;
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

static struct left **left_of(struct cluster_cap *cap, uint16_t peer)
{
    struct left **at = &cap->left;
    while (*at != NULL && (*at)->peer != peer)
        at = &(*at)->next;
    return at;
}

/* It gets copies until the shard is released. */
static void left_note(struct cluster_cap *cap, uint32_t shard, uint16_t peer)
{
    struct left **at = left_of(cap, peer);
    if (*at == NULL) {
        *at = must_calloc(1, sizeof **at + left_words(cap) * sizeof(uint64_t));
        (*at)->peer = peer;
    }
    (*at)->count += !bit_get((*at)->shards, shard);
    bit_set((*at)->shards, shard);
}

static void left_drop(struct left **at)
{
    struct left *gone = *at;
    *at = gone->next;
    free(gone);
}

void left_give(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot)
{
    struct cluster_row *row = &cap->rows[shard];
    const bool moves = row->state == ROW_RELEASING || row->flags & ROW_DEFERRED;
    if (moves && row->promise == slot)
        return; /* it gets all in its order */
    if (moves) {
        left_note(cap, shard, slot);
        reunion_forget(c, cap, shard, slot);
    } else if (row->state == ROW_CLAIMING && row->flags & ROW_PARCELS) {
        row_promise(cap, row, slot); /* more may be on its way here: first the claim has to end */
        row->seq = 0;
        row->epoch = clock_next(c);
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
    for (const struct left *l = cap->left; l != NULL; l = l->next)
        if (bit_get(l->shards, key->shard) && state->snapshot.len > 0)
            handoff_add(c, cap, key, state, l->peer);
}

void left_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    for (struct left **at = &cap->left; *at != NULL;) {
        struct left *l = *at;
        if (bit_get(l->shards, shard)) {
            bit_clear(l->shards, shard);
            l->count--;
            handoff_marker(c, cap, shard, l->peer, 0);
        }
        if (l->count == 0)
            left_drop(at);
        else
            at = &l->next;
    }
}

void left_link_down(struct cluster *c, uint16_t slot)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct left **at = left_of(c->capabilities[i], slot);
        if (*at != NULL)
            left_drop(at);
    }
}

void left_fini(struct cluster_cap *cap)
{
    while (cap->left != NULL)
        left_drop(&cap->left);
}
