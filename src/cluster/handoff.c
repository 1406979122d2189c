/* Hand-off: moves the snapshots of a shard's processes from its old holder to the new one.
 *
 * When a shard is released, its idle processes end and their snapshots are queued for the claimer, followed by a marker
 * that is sent as the grant. The stream is ordered, so no process can start there before its state has arrived.
 * Processes inside a handler follow later (busy.c).
 *
 * The sender keeps each snapshot until it is acknowledged, with at most window_bytes in flight per peer. If the link
 * ends, it takes the unacknowledged ones back as orphans for the next claimer, although the peer may have stored them.
 * Of two states the later change wins, so a snapshot carries its age; no clocks are compared.
 *
 * An unexpected snapshot for a held shard may conflict with a local state, after a partition, a forced claim or a lost
 * link. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/busy.h"
#include "cluster/parcel.h"
#include "cluster/state.h"

enum {
    HANDOFF_CHUNK_BYTES = 64 << 10, /* per message, unless a single snapshot is larger */
    CHUNK_ITEMS = 1024,
};

/* Inserts p at the end of the queue, or among its first unsent entries. */
static void handoff_put(struct cluster *c, struct handoff *out, struct parcel **at, struct parcel *p)
{
    p->next = *at;
    if (p->next == NULL)
        out->last = p;
    if (out->unsent == p->next)
        out->unsent = p;
    *at = p;
    out->count++;
    p->cap->parcels++;
    c->dirty = true;
}

static void handoff_append(struct cluster *c, uint16_t to, struct parcel *p)
{
    struct handoff *out = &c->members[to].out;
    assert(met(c, to));
    handoff_put(c, out, out->last != NULL ? &out->last->next : &out->first, p);
}

void handoff_add_busy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                      const struct cluster_state *state, uint16_t to)
{
    struct parcel *p = parcel_of(c, cap, key, state);
    struct handoff *out = &c->members[to].out;
    struct parcel **at = out->early != NULL ? &out->early->next : &out->first;
    while (out->early == NULL && *at != out->unsent)
        at = &(*at)->next;
    assert(met(c, to));
    handoff_put(c, out, at, p);
    out->early = p;
}

void handoff_marker(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq)
{
    struct parcel *p = must_calloc(1, sizeof *p);
    p->cap = cap;
    p->shard = shard;
    p->seq = seq;
    p->mine = c->claim_seq;
    p->run = cap->regiven;
    p->marker = true;
    handoff_append(c, to, p);
}

void handoff_add(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                 const struct cluster_state *state, uint16_t to)
{
    handoff_append(c, to, parcel_of(c, cap, key, state));
}

static void handoff_drop_first(struct handoff *out)
{
    struct parcel *p = out->first;
    assert(out->count > 0 && p->cap->parcels > 0);
    out->first = p->next;
    if (out->first == NULL)
        out->last = NULL;
    out->count--;
    p->cap->parcels--;
    free(p);
}

/* ---- sending ---- */

static void handoff_put_parcel(const struct cluster *c, struct writer *w, const struct parcel *p)
{
    const struct cluster_state state = parcel_state(c, p);
    writer_must(mesh_put_tuple(&w->buf, p->snapshot_len == 0 ? 4 : p->exact ? 8 : p->awake ? 7 : 6));
    writer_must(mesh_put_uint(&w->buf, p->shard));
    writer_must(mesh_put_binary(&w->buf, (mesh_bytes){p->bytes, p->module_len}));
    writer_must(mesh_put_binary(&w->buf, (mesh_bytes){p->bytes + p->module_len, p->id_len}));
    writer_must(mesh_put_uint(&w->buf, p->epoch));
    if (p->snapshot_len == 0)
        return;
    writer_must(mesh_put_binary(&w->buf, state.snapshot));
    writer_must(mesh_put_uint(&w->buf, state.age_ms));
    if (p->awake || p->exact)
        writer_must(mesh_put_uint(&w->buf, p->awake));
    if (p->exact)
        writer_must(mesh_put_uint(&w->buf, 1));
}

/* Sends one `parcel` message, starting at out->unsent. */
static void handoff_send_parcels(struct cluster *c, uint16_t to, struct handoff *out)
{
    struct cluster_cap *cap = out->unsent->cap;
    const struct parcel *end = out->unsent;
    uint32_t count = 0;
    size_t bytes = 0;
    for (; end != NULL && !end->marker && end->cap == cap && count < CHUNK_ITEMS; end = end->next) {
        if (count > 0 && bytes + parcel_cost(end) > HANDOFF_CHUNK_BYTES)
            break;
        bytes += parcel_cost(end);
        count++;
    }
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_PARCEL);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_bytes(&w, F_CAP, capability_name(cap));
    writer_number(&w, F_SHARDS, cap->row_count);
    writer_number(&w, F_SEQ, ++out->run);
    writer_number(&w, F_NOW, c->now_ms);
    founded_put_elder(c, &w);
    writer_list(&w, F_ITEMS, count);
    for (; out->unsent != end; out->unsent = out->unsent->next) {
        handoff_put_parcel(c, &w, out->unsent);
        out->unsent->run = out->run;
        if (out->early == out->unsent)
            out->early = NULL;
    }
    writer_must(mesh_put_empty(&w.buf));
    out->flying_bytes += bytes;
    action_send(c, to, &w);
}

static int handoff_compare_shards(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

static void handoff_send_grant(struct cluster *c, uint16_t to, const struct parcel *first, struct shards *set)
{
    struct cluster_cap *cap = first->cap;
    struct writer w;
    if (set->count == 0)
        return;
    busy_offer(c, cap, set, to);
    writer_begin(&w, MESSAGE_VERSION, OP_GRANT);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_number(&w, F_DIGEST, c->digest);
    writer_bytes(&w, F_CAP, capability_name(cap));
    writer_number(&w, F_SHARDS, cap->row_count);
    writer_number(&w, F_SEQ, first->seq);
    writer_number(&w, F_MINE, first->mine);
    writer_set(&w, F_SET, set, cap->row_count);
    busy_put(c, &w, cap, set, to);
    action_send(c, to, &w);
}

/* Sorts the markers' shards into set, without duplicates. */
static void handoff_sort_markers(uint16_t *at, uint32_t count, uint32_t total, struct shards *set)
{
    qsort(at, count, sizeof *at, handoff_compare_shards);
    for (uint32_t i = 0; i < count; i++)
        if ((i == 0 || at[i] != at[i - 1]) && at[i] < total)
            shards_push(set, at[i]);
}

/* Removes from set the shards that received snapshots while their marker was queued, and releases them again, because a
 * peer that awaits a grant ignores `left`. */
static void handoff_give_again(struct cluster *c, uint16_t to, const struct parcel *marker, struct shards *set)
{
    const bool overtaken = marker->run != marker->cap->regiven; /* such snapshots may be queued behind it */
    uint32_t count = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct cluster_row *row = &marker->cap->rows[set->at[i]];
        if (marker->seq == 0 && (row->flags & ROW_PARCELS || row->state == ROW_RELEASING || overtaken))
            left_give(c, marker->cap, set->at[i], to);
        else if (row->flags & ROW_PARCELS && row->state == ROW_FREE)
            grants_release(c, marker->cap, set->at[i], to, marker->seq);
        else
            set->at[count++] = set->at[i];
    }
    set->count = count;
}

/* Sends one grant for the next run of markers of the same claim, and frees them. */
static void handoff_send_markers(struct cluster *c, uint16_t to, struct handoff *out)
{
    const struct parcel first = *out->unsent;
    struct parcel **at = &out->first, *before = NULL;
    uint16_t shards[CHUNK_ITEMS];
    uint32_t count = 0;
    while (*at != out->unsent) {
        before = *at;
        at = &(*at)->next;
    }
    while (*at != NULL && (*at)->marker && (*at)->cap == first.cap && (*at)->seq == first.seq &&
           (*at)->mine == first.mine && (*at)->run == first.run && count < CHUNK_ITEMS) {
        struct parcel *p = *at;
        shards[count++] = (uint16_t)p->shard;
        *at = p->next;
        out->count--;
        p->cap->parcels--;
        free(p);
    }
    out->unsent = *at;
    if (*at == NULL)
        out->last = before;
    c->dirty = c->dirty || first.cap->leaving; /* the capability may have left now */
    struct shards set = {NULL, 0, 0};
    handoff_sort_markers(shards, count, first.cap->row_count, &set);
    handoff_give_again(c, to, &first, &set);
    handoff_send_grant(c, to, &first, &set);
    shards_fini(&set);
}

void handoff_run(struct cluster *c, uint16_t slot)
{
    struct handoff *out = &c->members[slot].out;
    while (out->unsent != NULL && met(c, slot)) {
        if (out->unsent->marker)
            handoff_send_markers(c, slot, out);
        else if (out->flying_bytes < c->config.window_bytes)
            handoff_send_parcels(c, slot, out);
        else
            break;
    }
}

int handoff_ack(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct handoff *out = &c->members[slot].out;
    while (out->first != NULL && out->first != out->unsent && out->first->run <= message_number(m, F_SEQ)) {
        struct cluster_cap *cap = out->first->cap;
        assert(!out->first->marker && out->flying_bytes >= parcel_cost(out->first));
        out->flying_bytes -= parcel_cost(out->first);
        handoff_drop_first(out);
        cap->notify = cap->notify || cap->parcels == 0; /* claims may have been refused until now */
    }
    c->dirty = true;
    return MESH_OK;
}

void handoff_note_kept(struct cluster_cap *cap, uint32_t shard)
{
    if (cap->rows == NULL)
        cap->kept = true;
    else if (shard < cap->row_count && cap->rows[shard].state != ROW_HELD) {
        cap->rows[shard].flags |= ROW_PARCELS;
        cap->parcelled = true;
        cap->strays = true;
    }
}

void handoff_keep(struct cluster *c, struct cluster_cap *cap, uint16_t from, const struct cluster_key *key,
                  const struct cluster_state *state)
{
    if (state->snapshot.len == 0)
        return;
    action_snapshot(c, CLUSTER_ADOPT, from, key, state);
    handoff_note_kept(cap, key->shard);
}

static bool handoff_is_of(const struct parcel *p, const struct cluster_cap *cap, const struct shards *set)
{
    return p->cap == cap && !p->marker && p->snapshot_len > 0 && shards_find(set, p->shard) >= 0;
}

/* The peer declines these shards or has timed out: their unacknowledged snapshots become orphans here. */
void handoff_take_back(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct handoff *out = &c->members[slot].out;
    struct parcel *before = NULL;
    bool sent = true;
    for (struct parcel **at = &out->first; cap->parcels > 0 && *at != NULL;) {
        struct parcel *p = *at;
        sent = sent && p != out->unsent;
        if (!handoff_is_of(p, cap, set)) {
            before = p;
            at = &p->next;
            continue;
        }
        const struct cluster_key key = parcel_key(p);
        const struct cluster_state state = parcel_state(c, p);
        handoff_keep(c, cap, SELF, &key, &state);
        out->flying_bytes -= sent ? parcel_cost(p) : 0;
        *at = p->next;
        if (out->last == p)
            out->last = before;
        if (out->early == p)
            out->early = out->unsent == p ? NULL : before;
        if (out->unsent == p)
            out->unsent = p->next;
        out->count--;
        cap->parcels--;
        free(p);
        c->dirty = true;
    }
}

uint64_t *handoff_leaving(const struct cluster *c, const struct cluster_cap *cap)
{
    uint64_t *bits = must_calloc(cap->row_count / 64 + 1, sizeof *bits);
    for (uint16_t slot = 1; cap->parcels > 0 && slot < c->member_count; slot++)
        for (const struct parcel *p = c->members[slot].out.first; p != NULL; p = p->next)
            if (p->cap == cap && !p->marker && p->snapshot_len > 0 && p->shard < cap->row_count)
                bit_set(bits, p->shard);
    return bits;
}

void handoff_copy(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t to)
{
    for (uint16_t slot = 1; cap->parcels > 0 && set->count > 0 && slot < c->member_count; slot++)
        for (const struct parcel *p = slot != to ? c->members[slot].out.first : NULL; p != NULL; p = p->next) {
            if (!handoff_is_of(p, cap, set) || cap->rows[p->shard].state == ROW_HELD)
                continue;
            const struct cluster_key key = parcel_key(p);
            const struct cluster_state state = parcel_state(c, p);
            handoff_add(c, cap, &key, &state, to);
        }
}

void handoff_outdate(struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        for (struct parcel *p = c->members[slot].out.first; p != NULL; p = p->next)
            parcel_outdate(c, p);
}

/* ---- events from the runtime ---- */

void cluster_busy(struct cluster *c, const struct cluster_key *key)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap == NULL || key->shard >= cap->row_count || cap->busy_out >= BUSY_MAX)
        return;
    busy_add(cap, key, SELF, SELF, true);
    busy_own(cap, *busy_place(cap, key));
    busy_redirect(c, cap, key->shard, cap->rows[key->shard].promise);
}

/* Forwards or stores the state of a process that has ended. Returns whether the process was busy. */
static bool handoff_leave(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                          const struct cluster_state *state)
{
    struct busy **at = busy_place(cap, key);
    bool was_busy = at != NULL && *at != NULL && (*at)->out;
    echoes_forget(cap, key, state, NOBODY);
    const struct cluster_row *row = key->shard < cap->row_count ? &cap->rows[key->shard] : NULL;
    bool passed = was_busy && busy_pass(c, cap, *at, state);
    if (row != NULL && row->state == ROW_RELEASING && !was_busy)
        left_copy(c, cap, key, state);
    if (was_busy)
        busy_end(c, cap, at);
    else if (row != NULL && row->state == ROW_RELEASING && met(c, row->promise) && state->snapshot.len > 0) {
        handoff_add(c, cap, key, state, row->promise);
        passed = true;
    }
    if (!passed)
        handoff_keep(c, cap, SELF, key, state);
    if (was_busy)
        action_shard(c, CLUSTER_WAKE, cap, key->shard, 0); /* after the snapshot that it restarts from */
    c->dirty = true;
    return was_busy;
}

bool cluster_snapshot(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap == NULL)
        return false;
    struct cluster_state left = *state;
    left.epoch = state->exact ? state->epoch : echoes_epoch(cap, key, state);
    return handoff_leave(c, cap, key, &left);
}

void cluster_released(struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || shard >= cap->row_count || cap->rows[shard].state != ROW_RELEASING)
        return;
    struct cluster_row *row = &cap->rows[shard];
    if (reunion_awaits(cap, shard)) {
        row->flags |= ROW_WAITS;
        return;
    }
    rivals_released(c, cap, shard);
    assert(cap->releasing > 0 && !(row->flags & ROW_WAITS));
    row->state = ROW_FREE;
    cap->releasing--;
    bool wanted = met(c, row->promise);
    if (wanted && row->flags & ROW_PARCELS)
        grants_release(c, cap, shard, row->promise, row->seq); /* orphans from before the claim */
    else if (wanted)
        handoff_marker(c, cap, shard, row->promise, row->seq);
    if (row->state == ROW_FREE)
        left_released(c, cap, shard);
    cap->replan = true;
    c->dirty = true;
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

/* ---- receiving ---- */

/* Raises the hold's epoch above that of a received snapshot. Otherwise a process that resumes from it would produce
 * states that look older than copies of that snapshot on other nodes. */
static void handoff_outrun(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint64_t epoch)
{
    struct cluster_row *row = &cap->rows[shard];
    if (row->state != ROW_HELD || epoch <= row->epoch)
        return;
    row->epoch = cluster_clock(c);
    action_shard(c, CLUSTER_HOLD, cap, shard, row->epoch);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

void handoff_take(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_key *key,
                  const struct cluster_state *state, bool away)
{
    if (state->snapshot.len == 0 || echoes_has(cap, key, state))
        return;
    const bool held = cap->rows[key->shard].state == ROW_HELD;
    handoff_outrun(c, cap, key->shard, state->epoch);
    if (held && !away && busy_where(cap, key) != SELF) /* a busy process is ending, and cannot merge */
        action_snapshot(c, CLUSTER_CONFLICT, slot, key, state);
    else
        handoff_keep(c, cap, slot, key, state);
    if (away || held)
        echoes_add(c, cap, key, state, NOBODY);
}

/* Epoch 0 is a cancellation; a holder or claimer then fetches the snapshot from the node that runs the process. */
static void handoff_receive_item(struct cluster *c, struct cluster_cap *cap, uint16_t slot,
                                 const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_row *row = &cap->rows[key->shard];
    struct busy **at = busy_place(cap, key);
    row->flags |= ROW_MIXED;
    if (echoes_forget(cap, key, state, slot))
        state = &busy_nothing; /* a duplicate, but its sender may have reported the process again */
    const bool known = at != NULL && *at != NULL, away = known && !(*at)->out;
    const bool lives = away && (*at)->lives;
    bool awaited = away && busy_comes_by(*at, slot, state);
    if (awaited && state->epoch == 0 && (*at)->at != slot && met(c, (*at)->at) &&
        (row->state == ROW_HELD || row->state == ROW_CLAIMING)) {
        busy_fetch(c, cap, *at);
        return;
    }
    const bool passed = awaited && busy_pass(c, cap, *at, state);
    if (awaited) {
        for (uint16_t other = 1; state->epoch != 0 && other < c->member_count; other++)
            if (bit_get((*at)->naming, other))
                echoes_add(c, cap, key, state, other);
        busy_end(c, cap, at);
    } else if (known && (*at)->then == slot) {
        (*at)->then = NOBODY;
        awaited = true;
    }
    if (!passed)
        handoff_take(c, cap, slot, key, state, (away || awaited) && !lives);
    if (awaited)
        action_shard(c, CLUSTER_WAKE, cap, key->shard, 0);
}

/* The default age, for peers that send none: the time since the hold began. */
static uint64_t handoff_age_of_hold(const struct cluster *c, uint64_t epoch)
{
    return c->wall_ms > epoch >> 16 ? c->wall_ms - (epoch >> 16) : 0;
}

static int handoff_read_state(const struct cluster *c, uint64_t late_ms, struct items *it, uint32_t arity,
                              struct cluster_state *state)
{
    int error = MESH_OK;
    *state = (struct cluster_state){.epoch = items_number(it, INT64_MAX, &error)};
    if (arity > 4)
        state->snapshot = items_bytes(it, &error);
    state->age_ms = arity > 5 ? items_number(it, INT64_MAX, &error) : handoff_age_of_hold(c, state->epoch);
    if (state->age_ms < CLUSTER_UNCHANGED - late_ms)
        state->age_ms += late_ms;
    state->awake = arity > 6 && items_number(it, INT64_MAX, &error) == 1;
    state->exact = arity > 7 && items_number(it, INT64_MAX, &error) == 1;
    items_close(it, arity, arity > 7 ? 8 : arity, &error);
    if (!error && state->snapshot.len > 0)
        error = mesh_term_check(state->snapshot.data, state->snapshot.len, NULL, NULL);
    return error;
}

/* This node has drained and may exit at any moment, so the sender must keep these snapshots. */
static void handoff_decline(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_message *m)
{
    struct items it = message_items(m, F_ITEMS);
    uint64_t *bits = must_calloc((cap->row_count + 63) / 64, sizeof *bits);
    struct shards set = {NULL, 0, 0};
    uint32_t arity;
    int error = MESH_OK;
    while (items_next(&it, 4, &arity, &error)) {
        bit_set(bits, busy_read_key(&it, cap, &error).shard);
        items_close(&it, arity, 3, &error);
    }
    for (uint32_t s = 0; s < cap->row_count; s++)
        if (bit_get(bits, s))
            shards_push(&set, s);
    action_send_set(c, slot, OP_YIELD, cap, &set);
    shards_fini(&set);
    free(bits);
}

int handoff_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    struct items it = message_items(m, F_ITEMS);
    const uint64_t late_ms = message_has(m, F_NOW) ? c->members[slot].late_ms : 0;
    uint32_t arity;
    int error = MESH_OK;
    founded_hear(c, slot, m);
    if (cap != NULL) {
        views_refresh(c, cap);
        views_rows(cap);
    }
    bool known = cap != NULL && cap->row_count != 0 && cap->row_count == message_number(m, F_SHARDS);
    while (known && items_next(&it, 4, &arity, &error)) {
        struct cluster_key key = busy_read_key(&it, cap, &error);
        struct cluster_state state;
        error = error ? error : handoff_read_state(c, late_ms, &it, arity, &state);
        if (!error)
            handoff_receive_item(c, cap, slot, &key, &state);
    }
    if (error)
        return error;
    if (cap != NULL) {
        claims_progress(c, cap, slot);
        reunion_progress(c, cap, slot);
    }
    if (known && c->drained && c->members[slot].merges) {
        handoff_decline(c, cap, slot, m);
        return MESH_OK;
    }
    if (known)
        handoff_offer_strays(c, cap); /* before the `ack`, after which a claiming sender holds them */
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_ACK);
    writer_number(&w, F_SEQ, message_number(m, F_SEQ));
    action_send(c, slot, &w);
    return MESH_OK;
}

/* ---- lost links and orphans ---- */

void handoff_link_down(struct cluster *c, uint16_t slot)
{
    struct handoff *out = &c->members[slot].out;
    while (out->first != NULL) {
        struct parcel *p = out->first;
        if (!p->marker && p->snapshot_len > 0) {
            const struct cluster_key key = parcel_key(p);
            const struct cluster_state state = parcel_state(c, p);
            handoff_keep(c, p->cap, SELF, &key, &state);
        }
        handoff_drop_first(out);
    }
    *out = (struct handoff){.run = 0};
    for (uint32_t i = 0; i < c->capability_count; i++) {
        busy_link_down(c, c->capabilities[i], slot);
        echoes_link_down(c->capabilities[i], slot);
    }
    left_link_down(c, slot);
}

/* Offers orphaned snapshots to a peer. If it supports `keep`, they stay here until it requests them: it may have passed
 * the shards on, and no claimer would find snapshots in flight to it. */
void handoff_offer(struct cluster *c, struct cluster_cap *cap, uint16_t slot)
{
    struct shards left = {NULL, 0, 0};
    if (!cap->parcelled) /* called often, and there are thousands of records */
        return;
    cap->parcelled = false;
    for (uint32_t s = 0; s < cap->row_count; s++) {
        const struct cluster_row *row = &cap->rows[s];
        const bool its = row->promise == slot;
        cap->parcelled = cap->parcelled || row->flags & ROW_PARCELS;
        if (!(row->flags & ROW_PARCELS) || row->flags & ROW_DEFERRED)
            continue;
        if (c->members[slot].merges && (row->state == ROW_FREE || (row->state == ROW_CLAIMING && its)))
            shards_push(&left, s);
        else if (row->state == ROW_FREE && its)
            grants_release(c, cap, s, slot, 0);
    }
    action_send_set(c, slot, OP_LEFT, cap, &left);
    shards_fini(&left);
}

/* Elixir Mesh nodes take no snapshots. */
static bool handoff_takes_snapshots(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    const uint16_t owner = cap->beam ? views_owner(c, cap, shard) : NOBODY;
    return owner == NOBODY || c->members[owner].kind == CLUSTER_C;
}

/* Returns whether orphans are stored here that another node could take. */
bool handoff_keeps(struct cluster *c, struct cluster_cap *cap)
{
    views_refresh(c, cap);
    if (cap->kept && cap->node_count > 0)
        views_rows(cap);
    for (uint32_t s = 0; cap->node_count > 0 && s < cap->row_count; s++)
        if (cap->rows[s].state == ROW_FREE && cap->rows[s].flags & ROW_PARCELS && handoff_takes_snapshots(c, cap, s))
            return true;
    return false;
}

/* Offers the orphans of free shards to all peers: the presumed holder may have yielded, or a claim may be open. */
void handoff_offer_strays(struct cluster *c, struct cluster_cap *cap)
{
    uint64_t holders[CLUSTER_WORDS] = {0};
    bool unclaimed = false;
    if (!cap->strays)
        return;
    cap->strays = false;
    for (uint32_t s = 0; s < cap->row_count; s++) {
        const struct cluster_row *row = &cap->rows[s];
        if (row->flags & ROW_PARCELS && met(c, row->promise))
            bit_set(holders, row->promise);
        unclaimed = unclaimed || (row->flags & ROW_PARCELS && row->state == ROW_FREE);
    }
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (met(c, slot) && (unclaimed || bit_get(holders, slot)))
            handoff_offer(c, cap, slot);
}

void handoff_fini(struct cluster *c)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++)
        while (c->members[slot].out.first != NULL)
            handoff_drop_first(&c->members[slot].out);
}
