/* Hand-off: moves the snapshots of a shard's processes from its old holder to the new one.
 *
 * When a shard is released, its idle processes end and their snapshots are queued for the claimer, followed by the
 * grant. The stream is ordered, so no process can start there before its state has arrived.
 * Processes inside a handler follow later (busy.c).
 *
 * The sender keeps each snapshot until it is acknowledged, with at most window_bytes in flight per peer. If the link
 * ends, it takes the unacknowledged ones back as orphans for the next claimer, although the peer may have stored them.
 * Of two states the later change wins, so a snapshot carries its age; no clocks are compared.
 *
 * A snapshot that is too large for one message goes ahead of its `parcel` in pieces, so no limit of a link applies to
 * it.
 *
 * An unexpected snapshot for a held shard may conflict with a local state, after a partition, a forced claim or a lost
 * link. */
#include <assert.h>
#include <stdlib.h>

#include "base/placement/phash2.h"
#include "base/term/nil.h"
#include "base/term/snapshot.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "cluster/shards/busy.h"
#include "cluster/shards/migration.h"
#include "cluster/shards/state.h"

enum {
    HANDOFF_CHUNK_BYTES = 64 << 10, /* the most bytes per message, so that a slow link shows progress too */
    CHUNK_ITEMS = 1024,
    HANDOFF_FIELDS_BYTES = 2048, /* bytes reserved in a message for all but the snapshots and their keys */
    HANDOFF_ROOM_MIN = 8192,     /* the least capacity of a message: fits any key and part of a snapshot */
};

uint32_t handoff_announced_room(const struct cluster *c)
{
    const uint64_t room = min_u64(c->config.message_bytes, MESH_TERM_MAX_BYTES) - HANDOFF_FIELDS_BYTES;
    return (uint32_t)min_u64(room, HANDOFF_CHUNK_BYTES);
}

/* Returns how many snapshot bytes (by migration_cost) fit in one message to a peer. */
static size_t handoff_room(const struct cluster *c, uint16_t to)
{
    return min_u64(max_u64(c->members[to].room, HANDOFF_ROOM_MIN), handoff_announced_room(c));
}

/* Inserts p at *at, which is the end of the queue or a position among its first unsent entries. */
static void handoff_put(struct cluster *c, struct handoff *out, struct migration **at, struct migration *p)
{
    if (c->config.has_barriers)
        p->barrier = c->barriers.wanted = c->barriers.begun + 1;
    p->next = *at;
    if (p->next == NULL)
        out->last = p;
    if (out->unsent == p->next)
        out->unsent = p;
    *at = p;
    out->count++;
    out->bytes += p->is_grant ? 0 : migration_cost(p);
    p->cap->queued++;
    p->cap->pacing.bytes += migration_cost(p);
    c->dirty = true;
}

static void handoff_append(struct cluster *c, uint16_t to, struct migration *p)
{
    struct handoff *out = &c->members[to].out;
    assert(is_ready(c, to));
    handoff_put(c, out, out->last != NULL ? &out->last->next : &out->first, p);
}

void handoff_add_busy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                      const struct cluster_state *state, uint16_t to)
{
    struct migration *p = migration_create(c, cap, key, state);
    struct handoff *out = &c->members[to].out;
    struct migration **at = out->priority != NULL ? &out->priority->next : &out->first;
    while (out->priority == NULL && *at != out->unsent)
        at = &(*at)->next;
    assert(is_ready(c, to));
    handoff_put(c, out, at, p);
    out->priority = p;
}

void handoff_queue_grant(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq)
{
    struct migration *p = must_calloc(1, sizeof *p);
    p->cap = cap;
    p->shard = shard;
    p->seq = seq;
    p->last_claim = c->claim_seq;
    p->orphan_releases = cap->orphan_releases;
    p->is_grant = true;
    handoff_append(c, to, p);
}

void handoff_add(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                 const struct cluster_state *state, uint16_t to)
{
    handoff_append(c, to, migration_create(c, cap, key, state));
}

/* Frees the entry that follows `before`, or the first one if that is NULL. */
static void handoff_remove(struct handoff *out, struct migration *before)
{
    struct migration **at = before != NULL ? &before->next : &out->first, *p = *at;
    assert(out->count > 0 && p->cap->queued > 0);
    *at = p->next;
    if (out->last == p)
        out->last = before;
    if (out->priority == p)
        out->priority = out->unsent == p ? NULL : before;
    if (out->unsent == p)
        out->unsent = p->next;
    out->count--;
    out->bytes -= p->is_grant ? 0 : migration_cost(p);
    if (out->count == 0)
        out->lead_bytes = out->idle_ms = 0;
    p->cap->queued--;
    free(p);
}

/* ---- barriers ---- */

bool cluster_begin_barrier(struct cluster *c)
{
    assert(c->barriers.passed == c->barriers.begun);
    c->barriers.begun = c->barriers.wanted;
    return c->barriers.begun > c->barriers.passed;
}

void cluster_pass_barrier(struct cluster *c)
{
    pacing_note_barrier(c);
    c->barriers.passed = c->barriers.begun;
    c->dirty = true;
}

static bool handoff_may_send(const struct cluster *c, const struct migration *p)
{
    return p != NULL && p->barrier <= c->barriers.passed;
}

/* ---- sending ---- */

static void handoff_send_piece(struct cluster *c, uint16_t to, const struct migration *p, mesh_bytes data,
                               mesh_bytes ties)
{
    struct writer w;
    assert(data.len + ties.len > 0);
    writer_begin(&w, MESSAGE_VERSION, OP_PIECE);
    writer_bytes(&w, F_CAP, capability_name(p->cap));
    writer_bytes(&w, F_DATA, data);
    if (ties.len > 0)
        writer_bytes(&w, F_TIES, ties);
    c->members[to].out.pieces++;
    action_send(c, to, &w);
}

/* Sends the ties and the start of a snapshot in `piece` messages until the rest fits into a `parcel`. Returns the bytes
 * sent, of which those of the ties come first. */
static size_t handoff_send_pieces(struct cluster *c, uint16_t to, const struct migration *p)
{
    const struct cluster_state state = migration_state(c, p);
    const size_t room = handoff_room(c, to);
    size_t sent = 0;
    while (migration_cost(p) - sent > room) {
        const bool is_of_ties = sent < p->ties_len;
        const size_t at = is_of_ties ? sent : sent - p->ties_len;
        const mesh_bytes piece = {(const uint8_t *)(is_of_ties ? state.ties : state.snapshot).data + at,
                                  min_u64(room, is_of_ties ? p->ties_len - at : p->snapshot_len - at - 1)};
        handoff_send_piece(c, to, p, is_of_ties ? mesh_str("") : piece, is_of_ties ? piece : mesh_str(""));
        sent += piece.len;
    }
    return sent;
}

/* Encodes one item of a `parcel`. `sent` is the result of handoff_send_pieces. */
static void handoff_put_item(const struct cluster *c, struct writer *w, const struct migration *p, size_t sent)
{
    const struct cluster_state state = migration_state(c, p);
    const size_t of_ties = min_u64(sent, p->ties_len), of_snapshot = sent - of_ties;
    const mesh_bytes rest = {(const uint8_t *)state.snapshot.data + of_snapshot, state.snapshot.len - of_snapshot};
    const bool flags[] = {p->awake, p->exact, p->deleted, p->has_checkpoint};
    uint32_t flag_count = sizeof flags / sizeof *flags;
    while (p->ties_len == 0 && flag_count > 0 && !flags[flag_count - 1])
        flag_count--;
    writer_item(w, F_ITEMS, p->snapshot_len == 0 ? 4 : 6 + flag_count + (p->ties_len > 0));
    writer_must(mesh_put_uint(&w->buf, p->shard));
    writer_must(mesh_put_binary(&w->buf, (mesh_bytes){p->bytes, p->module_len}));
    writer_must(mesh_put_binary(&w->buf, (mesh_bytes){p->bytes + p->module_len, p->id_len}));
    writer_must(mesh_put_uint(&w->buf, p->epoch));
    if (p->snapshot_len == 0)
        return;
    writer_must(mesh_put_binary(&w->buf, p->deleted || p->stateless ? mesh_str("") : rest));
    writer_must(mesh_put_uint(&w->buf, state.age_ms));
    for (uint32_t i = 0; i < flag_count; i++)
        writer_must(mesh_put_uint(&w->buf, flags[i]));
    if (p->ties_len > 0)
        writer_must(
            mesh_put_binary(&w->buf, (mesh_bytes){(const uint8_t *)state.ties.data + of_ties, p->ties_len - of_ties}));
}

/* Sends one `parcel` message, starting at out->unsent. */
static void handoff_send_items(struct cluster *c, uint16_t to, struct handoff *out)
{
    struct cluster_cap *cap = out->unsent->cap;
    const size_t room = handoff_room(c, to);
    const size_t sent = handoff_send_pieces(c, to, out->unsent);
    size_t bytes = 0;
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_PARCEL);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_bytes(&w, F_CAP, capability_name(cap));
    writer_number(&w, F_SHARDS, cap->record_count);
    writer_number(&w, F_SEQ, ++out->last_parcel);
    writer_number(&w, F_NOW, c->now_ms);
    origin_put(c, &w, &c->origins.oldest);
    for (struct migration *p = out->unsent; handoff_may_send(c, p) && !p->is_grant && p->cap == cap;
         p = out->unsent = p->next) {
        if (w.items == CHUNK_ITEMS || (w.items > 0 && bytes + migration_cost(p) > room))
            break;
        handoff_put_item(c, &w, p, sent);
        bytes += migration_cost(p);
        p->parcel = out->last_parcel;
        if (out->priority == p)
            out->priority = NULL;
    }
    assert(sent == 0 || w.items == 1);
    if (out->in_flight_bytes == 0)
        out->busy_ms = c->now_ms;
    out->in_flight_bytes += bytes;
    action_send(c, to, &w);
}

static int handoff_compare_shards(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

static void handoff_send_grant(struct cluster *c, uint16_t to, const struct migration *first, struct shards *set)
{
    struct cluster_cap *cap = first->cap;
    struct writer w;
    if (set->count == 0)
        return;
    busy_offer(c, cap, set, to);
    writer_begin(&w, MESSAGE_VERSION, OP_GRANT);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_number(&w, F_DIGEST, c->links.digest);
    writer_bytes(&w, F_CAP, capability_name(cap));
    writer_number(&w, F_SHARDS, cap->record_count);
    writer_number(&w, F_SEQ, first->seq);
    writer_number(&w, F_MINE, first->last_claim);
    writer_set(&w, F_SET, set, cap->record_count);
    busy_put(c, &w, cap, set, to);
    action_send(c, to, &w);
}

/* Sorts the grants' shards into set, without duplicates. */
static void handoff_sort_grants(uint16_t *at, uint32_t count, uint32_t total, struct shards *set)
{
    qsort(at, count, sizeof *at, handoff_compare_shards);
    for (uint32_t i = 0; i < count; i++)
        if ((i == 0 || at[i] != at[i - 1]) && at[i] < total)
            shards_push(set, at[i]);
}

/* Removes from a queued grant's `set` the shards whose snapshots have arrived here meanwhile, and releases them again
 * to send those first. Announcing them with `left` would not work: a peer that awaits a grant ignores it. */
static void handoff_release_again(struct cluster *c, uint16_t to, const struct migration *grant, struct shards *set)
{
    /* If orphaned snapshots were released after this grant was queued, they may be behind it in the queue. */
    const bool overtaken = grant->orphan_releases != grant->cap->orphan_releases;
    uint32_t count = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct shard_record *record = &grant->cap->records[set->at[i]];
        if (grant->seq == 0 && (record->flags & SHARD_ORPHANS || record->state == SHARD_RELEASING || overtaken))
            orphans_send(c, grant->cap, set->at[i], to);
        else if (record->flags & SHARD_ORPHANS && record->state == SHARD_FREE)
            grants_release(c, grant->cap, set->at[i], to, grant->seq);
        else
            set->at[count++] = set->at[i];
    }
    set->count = count;
}

static bool handoff_joins_grant(const struct migration *p, const struct migration *first)
{
    return p->is_grant && p->cap == first->cap && p->seq == first->seq && p->last_claim == first->last_claim &&
           p->orphan_releases == first->orphan_releases;
}

/* Sends one message for the next queued grants of the same claim, and frees them. */
static void handoff_send_grants(struct cluster *c, uint16_t to, struct handoff *out)
{
    const struct migration first = *out->unsent;
    struct migration *before = NULL;
    uint16_t shards[CHUNK_ITEMS];
    uint32_t count = 0;
    for (struct migration *p = out->first; p != out->unsent; p = p->next)
        before = p;
    while (handoff_may_send(c, out->unsent) && handoff_joins_grant(out->unsent, &first) && count < CHUNK_ITEMS) {
        shards[count++] = (uint16_t)out->unsent->shard;
        handoff_remove(out, before);
    }
    c->dirty = c->dirty || capability_is_withdrawn(first.cap); /* a leaving capability may be finished now */
    LOCAL_SHARDS(set);
    handoff_sort_grants(shards, count, first.cap->record_count, &set);
    handoff_release_again(c, to, &first, &set);
    handoff_send_grant(c, to, &first, &set);
}

void handoff_run(struct cluster *c, uint16_t slot)
{
    struct handoff *out = &c->members[slot].out;
    while (handoff_may_send(c, out->unsent) && is_ready(c, slot)) {
        if (out->unsent->is_grant)
            handoff_send_grants(c, slot, out);
        else if (out->in_flight_bytes < c->config.window_bytes)
            handoff_send_items(c, slot, out);
        else
            break;
    }
}

int handoff_receive_ack(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct handoff *out = &c->members[slot].out;
    if (out->in_flight_bytes > 0) { /* with nothing in flight, the ack only answers a progress report */
        assert(out->first != NULL && out->first != out->unsent);
        progress_note(c, slot);
        out->first->cap->reports = 0;
    }
    if (out->pieces > 0 && message_number(m, F_SEQ) == 0) {
        out->pieces--;
        c->totals.delivered++;
    }
    while (out->first != NULL && out->first != out->unsent && out->first->parcel <= message_number(m, F_SEQ)) {
        struct cluster_cap *cap = out->first->cap;
        assert(!out->first->is_grant && out->in_flight_bytes >= migration_cost(out->first));
        out->in_flight_bytes -= migration_cost(out->first);
        if (out->in_flight_bytes == 0)
            out->idle_ms = c->now_ms;
        handoff_remove(out, NULL);
        c->totals.delivered++;
        cap->reports = 0;
        cap->notify = cap->notify || cap->queued == 0; /* claims refused during the transfer may now succeed */
    }
    c->dirty = true;
    return MESH_OK;
}

void handoff_flag_orphans(struct cluster_cap *cap, uint32_t shard)
{
    if (cap->records == NULL)
        cap->unmapped_orphans = true;
    else if (shard < cap->record_count && cap->records[shard].state != SHARD_HELD) {
        cap->records[shard].flags |= SHARD_ORPHANS;
        cap->has_orphans = true;
        cap->announce_orphans = true;
        cap->replan = cap->replan || cap->view.beam; /* yield.c may have to wipe the orphaned snapshots */
    }
}

void handoff_store(struct cluster *c, struct cluster_cap *cap, uint16_t from, const struct cluster_key *key,
                   const struct cluster_state *state)
{
    if (state->snapshot.len == 0)
        return;
    action_snapshot(c, CLUSTER_ADOPT, from, key, state);
    handoff_flag_orphans(cap, key->shard);
}

static void handoff_store_queued(struct cluster *c, const struct migration *p)
{
    const struct cluster_key key = migration_key(p);
    const struct cluster_state state = migration_state(c, p);
    handoff_store(c, p->cap, SELF, &key, &state);
}

static bool handoff_is_in_set(const struct migration *p, const struct cluster_cap *cap, const struct shards *set)
{
    return p->cap == cap && !p->is_grant && (set == NULL || shards_find(set, p->shard) >= 0);
}

/* Takes the unacknowledged snapshots of these shards (NULL: all) out of the peer's queue, and stores them as orphans.
 * An entry without a snapshot ends the peer's wait for a busy process, so it is dropped only if it has been sent. */
void handoff_take_back(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    struct handoff *out = &c->members[slot].out;
    struct migration *before = NULL;
    bool sent = true;
    for (struct migration *p = out->first, *next; cap->queued > 0 && p != NULL; p = next) {
        next = p->next;
        sent = sent && p != out->unsent;
        if (!handoff_is_in_set(p, cap, set) || (p->snapshot_len == 0 && !sent)) {
            before = p;
            continue;
        }
        handoff_store_queued(c, p);
        assert(!sent || out->in_flight_bytes >= migration_cost(p));
        out->in_flight_bytes -= sent ? migration_cost(p) : 0;
        handoff_remove(out, before);
        c->dirty = true;
    }
}

uint64_t *handoff_queued_shards(const struct cluster *c, const struct cluster_cap *cap)
{
    uint64_t *bits = must_calloc(cap->record_count / 64 + 1, sizeof *bits);
    for (uint16_t slot = 1; cap->queued > 0 && slot < c->member_count; slot++)
        for (const struct migration *p = c->members[slot].out.first; p != NULL; p = p->next)
            if (p->cap == cap && !p->is_grant && p->snapshot_len > 0 && p->shard < cap->record_count)
                bit_set(bits, p->shard);
    return bits;
}

void handoff_copy(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t to)
{
    for (uint16_t slot = 1; cap->queued > 0 && set->count > 0 && slot < c->member_count; slot++)
        for (const struct migration *p = slot != to ? c->members[slot].out.first : NULL; p != NULL; p = p->next) {
            if (p->snapshot_len == 0 || !handoff_is_in_set(p, cap, set) || cap->records[p->shard].state == SHARD_HELD)
                continue;
            const struct cluster_key key = migration_key(p);
            const struct cluster_state state = migration_state(c, p);
            handoff_add(c, cap, &key, &state, to);
        }
}

void handoff_outdate(struct cluster *c)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        for (struct migration *p = c->members[slot].out.first; p != NULL; p = p->next)
            migration_outdate(c, p);
}

/* ---- events from the runtime ---- */

/* Recomputes a key's shard for the cluster's shard count. The runtime uses this node's own count, which may differ. */
static struct cluster_key handoff_renumber(const struct cluster_cap *cap, struct cluster_key key)
{
    if (cap->record_count != 0 && cap->own.shards != 0 && cap->record_count != cap->own.shards)
        key.shard = phash2_range(key.id, cap->record_count);
    return key;
}

void cluster_busy(struct cluster *c, const struct cluster_key *key)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap == NULL)
        return;
    const struct cluster_key k = handoff_renumber(cap, *key);
    if (k.shard >= cap->record_count)
        return;
    if (cap->busy_local >= BUSY_MAX) {
        limit_reached(c->config.limits, LIMIT_BUSY_PROCESSES);
        return;
    }
    busy_add(cap, &k, SELF, SELF);
    busy_make_local(cap, *busy_find(cap, &k));
    busy_redirect(c, cap, k.shard, cap->records[k.shard].promise);
}

/* Forwards or stores the state of a process that has ended. Returns whether the process was busy. */
static bool handoff_pass_on(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                            const struct cluster_state *state)
{
    struct busy **at = busy_find(cap, key);
    bool was_busy = at != NULL && *at != NULL && (*at)->local;
    duplicates_forget(cap, key, state, NO_MEMBER);
    const struct shard_record *record = key->shard < cap->record_count ? &cap->records[key->shard] : NULL;
    bool passed = was_busy && busy_forward(c, cap, *at, state);
    if (record != NULL && record->state == SHARD_RELEASING && !was_busy)
        orphans_copy(c, cap, key, state);
    if (was_busy)
        busy_end(c, cap, at);
    else if (record != NULL && record->state == SHARD_RELEASING && is_ready(c, record->promise) &&
             state->snapshot.len > 0) {
        handoff_add(c, cap, key, state, record->promise);
        passed = true;
    }
    if (!passed)
        handoff_store(c, cap, SELF, key, state);
    if (was_busy)
        action_shard(c, CLUSTER_WAKE, cap, key->shard, 0); /* the snapshot must come before waiting requests */
    c->dirty = true;
    return was_busy;
}

bool cluster_snapshot(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state)
{
    struct cluster_cap *cap = capability_find(c, key->capability);
    if (cap == NULL)
        return false;
    const struct cluster_key k = handoff_renumber(cap, *key);
    struct cluster_state outgoing = *state;
    outgoing.epoch = state->exact ? state->epoch : duplicates_epoch(cap, &k, state);
    return handoff_pass_on(c, cap, &k, &outgoing);
}

void cluster_released(struct cluster *c, mesh_bytes capability, uint32_t shard)
{
    struct cluster_cap *cap = capability_find(c, capability);
    if (cap == NULL || shard >= cap->record_count || cap->records[shard].state != SHARD_RELEASING)
        return;
    struct shard_record *record = &cap->records[shard];
    if (heal_awaits(cap, shard)) {
        record->flags |= SHARD_PAUSED;
        return;
    }
    conflicts_released(c, cap, shard);
    assert(cap->releasing > 0 && !(record->flags & SHARD_PAUSED));
    record->state = SHARD_FREE;
    cap->releasing--;
    cap->reports = 0;
    bool wanted = is_ready(c, record->promise);
    if (wanted && record->flags & SHARD_ORPHANS)
        grants_release(c, cap, shard, record->promise, record->seq); /* release again, to send the stored orphans */
    else if (wanted)
        handoff_queue_grant(c, cap, shard, record->promise, record->seq);
    if (record->state == SHARD_FREE)
        orphans_released(c, cap, shard);
    cap->replan = true;
    c->dirty = true;
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

/* ---- receiving ---- */

/* Raises the shard's epoch above that of a received snapshot. Otherwise a process that resumes from the snapshot would
 * produce states that look older than copies of it on other nodes. */
static void handoff_raise_epoch(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint64_t epoch)
{
    struct shard_record *record = &cap->records[shard];
    if (record->state != SHARD_HELD || epoch <= record->epoch)
        return;
    record->epoch = cluster_clock(c);
    action_shard(c, CLUSTER_HOLD, cap, shard, record->epoch);
    action_shard(c, CLUSTER_WAKE, cap, shard, 0);
}

void handoff_accept(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_key *key,
                    const struct cluster_state *state, bool away)
{
    if (state->snapshot.len == 0 || duplicates_has(cap, key, state))
        return;
    const bool held = cap->records[key->shard].state == SHARD_HELD;
    handoff_raise_epoch(c, cap, key->shard, state->epoch);
    if (held && !away && busy_source(cap, key) != SELF) /* a busy process is ending, and cannot merge */
        action_snapshot(c, CLUSTER_CONFLICT, slot, key, state);
    else
        handoff_store(c, cap, slot, key, state);
    if (away || held)
        duplicates_add(c, cap, key, state, NO_MEMBER);
}

/* Handles one received snapshot. Epoch 0 is a cancellation: the sender will not forward a busy process's snapshot, so a
 * holder or claimer fetches it from the node that runs the process. */
static void handoff_receive_item(struct cluster *c, struct cluster_cap *cap, uint16_t slot,
                                 const struct cluster_key *key, const struct cluster_state *state)
{
    struct shard_record *record = &cap->records[key->shard];
    struct busy **at = busy_find(cap, key);
    if (duplicates_forget(cap, key, state, slot))
        state = &busy_cancelled; /* drop the duplicate, but still end any wait for this sender */
    const bool known = at != NULL && *at != NULL, away = known && !(*at)->local;
    const bool has_twin = away && (*at)->has_twin;
    bool awaited = away && busy_ends_wait(*at, slot, state);
    if (awaited && state->epoch == 0 && (*at)->node != slot && is_ready(c, (*at)->node) &&
        (record->state == SHARD_HELD || record->state == SHARD_CLAIMING)) {
        busy_fetch(c, cap, *at);
        return;
    }
    const bool passed = awaited && busy_forward(c, cap, *at, state);
    if (awaited) {
        for (uint16_t other = 1; state->epoch != 0 && other < c->member_count; other++)
            if (bit_get((*at)->senders, other))
                duplicates_add(c, cap, key, state, other);
        busy_end(c, cap, at);
    } else if (known && (*at)->second_source == slot) {
        (*at)->second_source = NO_MEMBER;
        awaited = true;
    }
    if (!passed)
        handoff_accept(c, cap, slot, key, state, (away || awaited) && !has_twin);
    if (awaited)
        action_shard(c, CLUSTER_WAKE, cap, key->shard, 0);
}

struct handoff_pieces {
    mesh_buf snapshot, ties;
};

static int handoff_append_piece(mesh_buf *pieces, mesh_bytes piece)
{
    return piece.len > MESH_SNAPSHOT_MAX_BYTES - pieces->len ? MESH_ETOOBIG
                                                             : mesh_buf_append(pieces, piece.data, piece.len);
}

static void handoff_drop_pieces(struct member *from)
{
    if (from->pieces != NULL) {
        mesh_buf_fini(&from->pieces->snapshot);
        mesh_buf_fini(&from->pieces->ties);
    }
    free(from->pieces);
    from->pieces = NULL;
}

static void handoff_send_ack(struct cluster *c, uint16_t slot, uint64_t seq)
{
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_ACK);
    writer_number(&w, F_SEQ, seq);
    action_send_ack(c, slot, &w);
}

/* Buffers one piece of a large snapshot. Both nodes count it as progress, so that no wait times out meanwhile. */
int handoff_receive_piece(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct member *from = &c->members[slot];
    if (from->pieces == NULL) {
        from->pieces = must_calloc(1, sizeof *from->pieces);
        mesh_buf_init(&from->pieces->snapshot);
        mesh_buf_init(&from->pieces->ties);
    }
    progress_note(c, slot);
    handoff_send_ack(c, slot, 0);
    const int error = handoff_append_piece(&from->pieces->snapshot, message_bytes(m, F_DATA));
    return error ? error : handoff_append_piece(&from->pieces->ties, message_bytes(m, F_TIES));
}

/* Decodes a process's state from a `parcel`. `pieces`, if not NULL, has the snapshot's start and receives the rest. An
 * empty snapshot stands for a deletion, or for a beacon: a request to start the process, without a state. */
static int handoff_read_state(uint64_t late_ms, struct items *it, uint32_t arity, struct handoff_pieces *pieces,
                              struct cluster_state *state)
{
    int error = arity == 5 ? MESH_EBADTERM : MESH_OK; /* a snapshot comes with its age */
    *state = (struct cluster_state){.epoch = items_number(it, INT64_MAX, &error)};
    if (arity > 4)
        state->snapshot = items_bytes(it, &error);
    if (!error && pieces != NULL) {
        error = handoff_append_piece(&pieces->snapshot, state->snapshot);
        state->snapshot = mesh_buf_bytes(&pieces->snapshot);
    }
    state->age_ms = arity > 5 ? items_number(it, INT64_MAX, &error) : 0;
    if (state->age_ms < CLUSTER_UNCHANGED - late_ms)
        state->age_ms += late_ms;
    state->awake = arity > 6 && items_number(it, INT64_MAX, &error) == 1;
    state->exact = arity > 7 && items_number(it, INT64_MAX, &error) == 1;
    state->deleted = arity > 8 && items_number(it, INT64_MAX, &error) == 1 && state->exact;
    state->has_checkpoint = arity > 9 && items_number(it, INT64_MAX, &error) == 1;
    if (arity > 10)
        state->ties = items_bytes(it, &error);
    if (!error && arity > 10 && pieces != NULL) {
        error = handoff_append_piece(&pieces->ties, state->ties);
        state->ties = mesh_buf_bytes(&pieces->ties);
    }
    state->awake = state->awake && !state->deleted;
    state->stateless = state->awake && state->snapshot.len == 0;
    if (state->deleted || state->stateless)
        state->snapshot = (mesh_bytes){term_nil().data, term_nil().len};
    items_close(it, arity, arity > 10 ? 11 : arity, &error);
    if (!error && state->snapshot.len > 0)
        error = term_check_snapshot(state->snapshot);
    return error;
}

/* Answers a `parcel` with `yield`: this node has drained and may exit, so the sender must keep these snapshots. */
static void handoff_decline(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_message *m)
{
    struct items it = message_items(m, F_ITEMS);
    uint64_t *bits = must_calloc((cap->record_count + 63) / 64, sizeof *bits);
    LOCAL_SHARDS(set);
    uint32_t arity;
    int error = MESH_OK;
    while (message_items_next(&it, 4, &arity, &error)) {
        bit_set(bits, busy_read_key(&it, cap, message_number(m, F_SHARDS), &error).shard);
        items_close(&it, arity, 3, &error);
    }
    for (uint32_t s = 0; s < cap->record_count; s++)
        if (bit_get(bits, s))
            shards_push(&set, s);
    action_send_set(c, slot, OP_YIELD, cap, &set);
    free(bits);
}

/* Gives the lowest epoch to a state from a node with another store, or with snapshots in memory. Such a state does not
 * descend from the one saved here, so it is used only if there is no other. A state from a copy of this node's database
 * shares its history, and is left alone. */
static void handoff_demote_foreign(const struct cluster_cap *cap, const struct cluster_entry *sender,
                                   struct cluster_state *state)
{
    if (state->snapshot.len == 0 || sender == NULL || sender->store == 0 || cap->own.store == 0 ||
        sender->store == cap->own.store || sender->proof_state.status == PROOF_REFUTED)
        return;
    state->epoch = 1;
    state->exact = true;
    state->age_ms = state->age_ms == CLUSTER_UNCHANGED ? CLUSTER_UNCHANGED : CLUSTER_ANCIENT;
}

int handoff_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct items it = message_items(m, F_ITEMS);
    const uint64_t late_ms = message_has(m, F_NOW) ? c->members[slot].delay.late_ms : 0;
    uint32_t arity;
    int error = MESH_OK;
    origin_receive(c, slot, m);
    const bool is_outdated = origin_is_outdated(c, slot, m);
    struct cluster_cap *cap = views_find(c, message_bytes(m, F_CAP));
    if (cap != NULL)
        views_records(cap);
    bool known = cap != NULL && cap->record_count != 0;
    while (known && message_items_next(&it, 4, &arity, &error)) {
        struct cluster_key key = busy_read_key(&it, cap, message_number(m, F_SHARDS), &error);
        struct cluster_state state;
        error = error ? error : handoff_read_state(late_ms, &it, arity, c->members[slot].pieces, &state);
        if (!error) {
            handoff_demote_foreign(cap, views_visible(c, cap, slot), &state);
            if (!is_outdated)
                cap->records[key.shard].flags |= SHARD_MIXED;
            else if (state.age_ms != CLUSTER_UNCHANGED)
                state.age_ms = CLUSTER_ANCIENT;
            handoff_receive_item(c, cap, slot, &key, &state);
        }
        handoff_drop_pieces(&c->members[slot]);
    }
    handoff_drop_pieces(&c->members[slot]); /* any remaining pieces belong to a skipped snapshot */
    if (error)
        return error;
    progress_note(c, slot);
    if (known && c->drain == DRAIN_VACATED) {
        handoff_decline(c, cap, slot, m);
        return MESH_OK;
    }
    if (known)
        handoff_announce_orphans(c, cap); /* before the `ack`, after which the sender may hold the shards */
    handoff_send_ack(c, slot, message_number(m, F_SEQ));
    return MESH_OK;
}

/* ---- lost links and orphans ---- */

void handoff_link_down(struct cluster *c, uint16_t slot)
{
    struct handoff *out = &c->members[slot].out;
    while (out->first != NULL) {
        if (!out->first->is_grant)
            handoff_store_queued(c, out->first);
        handoff_remove(out, NULL);
    }
    assert(out->count == 0 && !linked(c, slot));
    *out = (struct handoff){.last_parcel = 0};
    handoff_drop_pieces(&c->members[slot]);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        busy_link_down(c, c->capabilities[i], slot);
        duplicates_link_down(c->capabilities[i], slot);
        struct peer_set **copies = peer_set_find(&c->capabilities[i]->copies, slot);
        if (*copies != NULL)
            peer_set_remove(copies);
    }
}

/* Offers orphaned snapshots to a peer. They are sent only when it requests them with `keep`. It may
 * have passed the shards on already, and the next claimer would miss snapshots that are in flight to it. */
void handoff_offer(struct cluster *c, struct cluster_cap *cap, uint16_t slot)
{
    LOCAL_SHARDS(orphans);
    if (!cap->has_orphans) /* avoids a frequent scan of thousands of records */
        return;
    cap->has_orphans = false;
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        const bool its = record->promise == slot;
        cap->has_orphans = cap->has_orphans || record->flags & SHARD_ORPHANS;
        if (!(record->flags & SHARD_ORPHANS) || record->flags & SHARD_DEFERRED)
            continue;
        if (record->state == SHARD_FREE || (record->state == SHARD_CLAIMING && its))
            shards_push(&orphans, s);
    }
    action_send_set(c, slot, OP_LEFT, cap, &orphans);
}

/* Returns whether the node that the ring names for a shard accepts snapshots, which an Elixir Mesh node does not. */
static bool handoff_takes_snapshots(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    const uint16_t owner = cap->view.beam ? views_owner(c, cap, shard) : NO_MEMBER;
    return owner == NO_MEMBER || c->members[owner].kind == CLUSTER_C;
}

/* Returns whether this node has orphaned snapshots (of shards that it does not hold) that another node could take. */
bool handoff_has_orphans(struct cluster *c, struct cluster_cap *cap)
{
    views_refresh(c, cap);
    if (cap->unmapped_orphans && cap->view.node_count > 0)
        views_records(cap);
    for (uint32_t s = 0; cap->has_orphans && cap->view.node_count > 0 && s < cap->record_count; s++)
        if (cap->records[s].state == SHARD_FREE && cap->records[s].flags & SHARD_ORPHANS &&
            handoff_takes_snapshots(c, cap, s))
            return true;
    return false;
}

/* Offers orphaned snapshots to their shards' holders. If a shard is SHARD_FREE, all peers get the offer, because its
 * presumed holder may have given it up, or another node may be claiming it. */
void handoff_announce_orphans(struct cluster *c, struct cluster_cap *cap)
{
    uint64_t holders[CLUSTER_WORDS] = {0};
    bool unclaimed = false;
    if (!cap->announce_orphans || c->closed)
        return;
    cap->announce_orphans = false;
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        if (record->flags & SHARD_ORPHANS && is_ready(c, record->promise))
            bit_set(holders, record->promise);
        unclaimed = unclaimed || (record->flags & SHARD_ORPHANS && record->state == SHARD_FREE);
    }
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (is_ready(c, slot) && (unclaimed || bit_get(holders, slot)))
            handoff_offer(c, cap, slot);
}

void handoff_fini(struct cluster *c)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        while (c->members[slot].out.first != NULL)
            handoff_remove(&c->members[slot].out, NULL);
        handoff_drop_pieces(&c->members[slot]);
    }
}
