/* Capability tables: which node has which capability, and the `hello` that opens a link (rules 2 and 6).
 *
 * A node announces its whole table at each change, with a growing counter that identifies stale tables. The hello also
 * lists the sender's held and orphaned shards, so this file decides which of two holders keeps a shard.
 *
 * A capability's record is reused only if nothing refers to it and CLUSTER_CAPABILITIES_MAX are known. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/placement/capped.h"
#include "base/placement/strategy.h"
#include "base/term/head.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

static bool capabilities_valid_name(mesh_bytes name)
{
    return name.len > 0 && head_is_atom_name(name);
}

enum { CAPABILITY_INDEX_SIZE = 2 * CLUSTER_CAPABILITIES_MAX };

/* Returns the name's cell in the index, or the empty cell for it. */
static uint16_t *capabilities_index_cell(const struct cluster *c, mesh_bytes name, uint64_t hash)
{
    for (size_t i = hash % CAPABILITY_INDEX_SIZE;; i = (i + 1) % CAPABILITY_INDEX_SIZE) {
        uint16_t *at = &c->capability_index[i];
        const struct cluster_cap *cap = *at != 0 ? c->capabilities[*at - 1] : NULL;
        if (cap == NULL ||
            (cap->name_hash == hash && cap->len == name.len && memcmp(cap->name, name.data, name.len) == 0))
            return at;
    }
}

struct cluster_cap *capability_find(const struct cluster *c, mesh_bytes name)
{
    if (c->capability_count == 0)
        return NULL;
    const uint16_t at = *capabilities_index_cell(c, name, capped_hash(name));
    return at != 0 ? c->capabilities[at - 1] : NULL;
}

/* Rebuilds the index after a record was reused. */
static void capabilities_reindex(struct cluster *c)
{
    memset(c->capability_index, 0, CAPABILITY_INDEX_SIZE * sizeof *c->capability_index);
    for (uint32_t i = 0; i < c->capability_count; i++)
        *capabilities_index_cell(c, capability_name(c->capabilities[i]), c->capabilities[i]->name_hash) =
            (uint16_t)(i + 1);
}

static void capabilities_free_capability(struct cluster_cap *cap)
{
    claims_fini(cap);
    pacing_drop(cap, NO_MEMBER);
    heal_fini(cap);
    backing_fini(cap);
    orphans_fini(cap);
    conflicts_fini(cap);
    busy_clear(cap);
    duplicates_fini(cap);
    views_release_ring(cap);
    free(cap->busy);
    free(cap->nodes);
    free(cap->records);
    free(cap->name);
    free(cap);
}

static bool capabilities_is_unused(const struct cluster_cap *cap)
{
    return cap->entries == 0 && !cap->registered && cap->held + cap->releasing + cap->claiming == 0 &&
           cap->claims == NULL && cap->busy_remote + cap->busy_local + cap->queued == 0;
}

static struct cluster_cap *capabilities_make_capability(mesh_bytes name, uint32_t place)
{
    struct cluster_cap *cap = must_calloc(1, sizeof *cap);
    cap->name = must_copy(name.data, name.len);
    cap->name_hash = capped_hash(name);
    cap->len = (uint32_t)name.len;
    cap->place = place;
    cap->seniority = SENIORITY_NONE;
    cap->move_ms = UINT64_MAX;
    cap->my_index = UINT32_MAX;
    return cap;
}

/* Finds or creates a capability; NULL if too many are known. An unreferenced one may be freed by the next call. */
static struct cluster_cap *capabilities_capability_get(struct cluster *c, mesh_bytes name)
{
    struct cluster_cap *cap = capability_find(c, name);
    if (cap != NULL)
        return cap;
    if (c->capabilities == NULL) {
        c->capabilities = must_calloc(CLUSTER_CAPABILITIES_MAX, sizeof(struct cluster_cap *));
        c->capability_index = must_calloc(CAPABILITY_INDEX_SIZE, sizeof *c->capability_index);
    }
    if (c->capability_count < CLUSTER_CAPABILITIES_MAX) {
        cap = capabilities_make_capability(name, c->capability_count);
        uint16_t *at = capabilities_index_cell(c, name, cap->name_hash);
        c->capabilities[c->capability_count++] = cap;
        *at = (uint16_t)c->capability_count;
        return cap;
    }
    uint32_t place = 0;
    while (place < c->capability_count && !capabilities_is_unused(c->capabilities[place]))
        place++;
    if (place == c->capability_count) {
        limit_reached(c->config.limits, LIMIT_CAPABILITIES);
        return NULL;
    }
    capabilities_free_capability(c->capabilities[place]);
    c->capabilities[place] = cap = capabilities_make_capability(name, place);
    capabilities_reindex(c);
    return cap;
}

void capabilities_free_all(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        capabilities_free_capability(c->capabilities[i]);
    free(c->capability_index);
    free(c->capabilities);
}

/* Inserts an entry in the order of places, and counts its reference at once, so that the capability is not reused while
 * other entries are read. Returns false for a duplicate. */
static bool capabilities_add_entry(struct cluster_entry *entries, uint32_t *count, struct cluster_entry entry)
{
    uint32_t at = *count;
    while (at > 0 && entries[at - 1].capability->place > entry.capability->place)
        at--;
    if (at > 0 && entries[at - 1].capability == entry.capability)
        return false;
    memmove(&entries[at + 1], &entries[at], (*count - at) * sizeof *entries);
    entries[at] = entry;
    entry.capability->entries++;
    ++*count;
    return true;
}

/* Drops the entries' references, and frees the array. */
static void capabilities_drop_entries(struct cluster_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        entries[i].capability->entries--;
    free(entries);
}

static bool capabilities_same_entry(const struct cluster_entry *a, const struct cluster_entry *b)
{
    return a->capability == b->capability && a->shards == b->shards && a->strategy == b->strategy &&
           a->weight == b->weight && a->leaving == b->leaving && a->store == b->store && a->since_ms == b->since_ms &&
           a->standing.group == b->standing.group && a->standing.term == b->standing.term &&
           a->standing.state == b->standing.state && a->durable == b->durable && a->seniority == b->seniority;
}

/* Replaces a member's table. Only the views of changed entries become stale, because each costs a pass over all shards,
 * and a node sends a table for each capability that it registers or finishes draining. */
static void capabilities_set_entries(struct cluster *c, struct member *m, struct cluster_entry *entries, uint32_t count)
{
    for (uint32_t old = 0, next = 0; old < m->entry_count || next < count;) {
        const uint32_t old_place = old < m->entry_count ? m->entries[old].capability->place : UINT32_MAX;
        const uint32_t next_place = next < count ? entries[next].capability->place : UINT32_MAX;
        if (old_place != next_place || !capabilities_same_entry(&m->entries[old], &entries[next]))
            c->capabilities[min_u64(old_place, next_place)]->stale = true;
        old += old_place <= next_place;
        next += next_place <= old_place;
    }
    capabilities_drop_entries(m->entries, m->entry_count);
    m->entries = entries;
    m->entry_count = count;
    standings_touch(c);
}

static void capabilities_set_store(struct member *m, mesh_bytes name)
{
    free(m->store);
    m->store = name.len > 0 ? must_copy(name.data, name.len < STORE_NAME_MAX ? name.len : STORE_NAME_MAX) : NULL;
}

void capabilities_forget(struct cluster *c, uint16_t slot)
{
    c->members[slot].proof = (struct member_proof){0};
    views_peers_changed(c);
    capabilities_set_store(&c->members[slot], (mesh_bytes){NULL, 0});
    capabilities_set_entries(c, &c->members[slot], NULL, 0);
}

/* ---- this node's own table ---- */

/* A refuted store is announced under another identity, so that older nodes exclude it too. */
static struct cluster_entry capabilities_own_entry(struct cluster_cap *cap)
{
    const bool refuted = cap->standing.state == STANDING_REFUTED;
    const uint64_t store =
        cap->own.in_memory && cap->store_since_ms == STORE_REFUSED ? STORE_OF_MEMORY : cap->own.store;
    return (struct cluster_entry){.capability = cap,
                                  .shards = cap->own.shards,
                                  .strategy = (uint8_t)cap->own.strategy,
                                  .weight = (uint8_t)cap->own.weight,
                                  .leaving = cap->leaving,
                                  .store = refuted ? ~store | 1 : store,
                                  .since_ms = refuted ? STORE_REFUSED : cap->store_since_ms,
                                  .standing = cap->standing,
                                  .durable = cap->own.durable || cap->was_durable,
                                  .seniority = cap->seniority};
}

void capabilities_announce_own(struct cluster *c)
{
    uint32_t count = 0;
    struct cluster_entry *entries = must_calloc(CLUSTER_ENTRIES_MAX, sizeof *entries);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!cap->registered)
            continue;
        cap->announced_view = cap->view;
        capabilities_add_entry(entries, &count, capabilities_own_entry(cap));
    }
    capabilities_set_entries(c, &c->members[SELF], entries, count);
    c->members[SELF].counter++;
    c->table_changed = true;
    c->dirty = true;
}

void cluster_set_store_name(struct cluster *c, mesh_bytes name)
{
    capabilities_set_store(&c->members[SELF], name);
}

int cluster_register(struct cluster *c, mesh_bytes name, const struct cluster_capability *capability)
{
    const struct cluster_capability *own = capability;
    assert(!own->in_memory || own->store == 0);
    if (own->shards == 0 || own->shards > RING_SHARDS_MAX || own->weight == 0 || own->weight > RING_WEIGHT_MAX ||
        strategy_of(own->strategy) == NULL || (own->strategy == MESH_CUSTOM && own->place == NULL))
        return MESH_EINVAL;
    if (!capabilities_valid_name(name))
        return MESH_EBADNAME;
    if (c->draining)
        return MESH_ESTOPPING;
    struct cluster_cap *cap = capabilities_capability_get(c, name);
    if (cap == NULL || (!cap->registered && c->members[SELF].entry_count == CLUSTER_ENTRIES_MAX))
        return MESH_ELIMIT;
    if (cap->registered && (cap->own.shards != own->shards || cap->own.strategy != own->strategy))
        return MESH_EEXISTS;
    if (cap->registered && !cap->leaving && cap->own.weight == own->weight && cap->own.store == own->store &&
        cap->own.in_memory == own->in_memory && cap->own.durable == own->durable)
        return MESH_OK;
    if (cap->own.store != own->store) {
        cap->store_since_ms = c->wall_ms;
        cap->standing = (struct standing){.group = own->store != 0 ? c->members[SELF].proof.session : 0};
    }
    cap->own = *own;
    cap->registered = cap->stale = true;
    cap->leaving = false;
    views_free_departed(c);
    capabilities_announce_own(c);
    return MESH_OK;
}

bool cluster_mark_durable(struct cluster *c, mesh_bytes name)
{
    struct cluster_cap *cap = capability_find(c, name);
    if (cap == NULL || cap->was_durable)
        return false;
    cap->was_durable = true;
    if (!cap->own.durable)
        capabilities_announce_own(c);
    return !cap->own.durable;
}

int cluster_unregister(struct cluster *c, mesh_bytes name)
{
    struct cluster_cap *cap = capability_find(c, name);
    if (cap == NULL || !(cap->registered || cap->drained))
        return MESH_ENOCAPABILITY;
    cap->drained = false;
    if (cap->registered && !cap->leaving) {
        cap->leaving = true;
        capabilities_announce_own(c);
    }
    return MESH_OK;
}

void cluster_drain(struct cluster *c)
{
    if (c->draining)
        return;
    c->draining = true;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        cap->drained = cap->registered && !cap->leaving;
        cap->leaving = true;
        cap->replan = true;
    }
    capabilities_announce_own(c);
}

void cluster_keep_unclaimed(struct cluster *c, bool keep)
{
    c->keeps_unclaimed = keep;
    c->dirty = true;
    for (uint32_t i = 0; i < c->capability_count; i++)
        c->capabilities[i]->replan = true;
}

void cluster_undrain(struct cluster *c)
{
    if (!c->draining)
        return;
    c->draining = c->drained = false;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!cap->drained)
            continue;
        cap->registered = true;
        cap->leaving = cap->drained = false;
        cap->replan = true;
    }
    capabilities_announce_own(c);
}

/* A leaving capability is gone once no shard, busy process or snapshot for other nodes remains here. */
static bool capabilities_is_drained(struct cluster *c, struct cluster_cap *cap)
{
    return cap->held + cap->releasing + cap->claiming + cap->busy_local + cap->busy_remote + cap->queued == 0 &&
           !handoff_has_orphans(c, cap);
}

bool cluster_is_drained(struct cluster *c)
{
    bool drained = c->drained;
    for (uint32_t i = 0; i < c->capability_count && drained; i++)
        drained = capabilities_is_drained(c, c->capabilities[i]);
    return drained;
}

/* Returns whether this node is excluded because it lacks the cluster's store. */
static bool capabilities_is_refused(const struct cluster_cap *cap)
{
    if (cap->own.in_memory)
        return cap->store != 0;
    return cap->excluded && cap->own.store != 0 && cap->store != cap->own.store &&
           cap->standing.state != STANDING_REFUTED;
}

/* Compares this node's placements and stores with those of its peers, before it claims anything. */
static void capabilities_review_own(struct cluster *c)
{
    bool changed = false;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!cap->registered)
            continue;
        views_refresh(c, cap);
        if (cap->store_since_ms != STORE_REFUSED && capabilities_is_refused(cap)) {
            cap->store_since_ms = STORE_REFUSED;
            changed = true;
        }
        changed |= seniority_update(c, cap);
    }
    if (changed)
        capabilities_announce_own(c);
}

static void capabilities_end_leaving(struct cluster *c)
{
    bool ended = false, remains = false;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (cap->registered && cap->leaving && capabilities_is_drained(c, cap)) {
            cap->registered = false;
            cap->seniority = SENIORITY_NONE;
            ended = true;
        }
        remains = remains || cap->registered || cap->releasing > 0 || (c->draining && !capabilities_is_drained(c, cap));
    }
    if (ended)
        capabilities_announce_own(c);
    if (c->draining && !remains && !c->drained) {
        c->drained = true;
        action_plain(c, CLUSTER_DRAINED, 0);
    }
}

/* ---- on the wire ---- */

/* The arities of an entry. */
enum { ENTRY_PLAIN = 5, ENTRY_WITH_STORE = 7, ENTRY_WITH_STANDING = 11, ENTRY_WITH_SENIORITY = 14 };

static void capabilities_put_placement(struct writer *w, enum mesh_strategy strategy, uint32_t shards)
{
    writer_must(mesh_put_atom(&w->buf, mesh_str(strategy_of(strategy)->name)));
    writer_must(mesh_put_uint(&w->buf, shards));
}

/* Older nodes read only the first placement, and keep a node with any state but `active` out of the ring. */
static void capabilities_put_entry(struct writer *w, const struct cluster_entry *e)
{
    const struct cluster_cap *cap = e->capability;
    const bool defers = cap->seniority == SENIORITY_NONE && cap->any;
    const char *state = e->leaving ? "leaving" : cap->outside ? "proving" : defers ? "excluded" : "active";
    writer_must(mesh_put_tuple(&w->buf, ENTRY_WITH_SENIORITY));
    writer_must(mesh_put_binary(&w->buf, capability_name(cap)));
    capabilities_put_placement(w, defers ? cap->strategy : cap->own.strategy, defers ? cap->shards : e->shards);
    writer_must(mesh_put_uint(&w->buf, e->weight));
    writer_must(mesh_put_atom(&w->buf, mesh_str(state)));
    writer_must(mesh_put_uint(&w->buf, e->store));
    writer_must(mesh_put_uint(&w->buf, e->since_ms));
    writer_must(mesh_put_uint(&w->buf, e->standing.group));
    writer_must(mesh_put_uint(&w->buf, e->standing.term));
    writer_must(mesh_put_uint(&w->buf, e->standing.state));
    writer_must(mesh_put_uint(&w->buf, e->durable && e->store != 0));
    writer_must(mesh_put_uint(&w->buf, cap->seniority));
    capabilities_put_placement(w, cap->own.strategy, e->shards);
}

static void capabilities_put_entries(struct cluster *c, struct writer *w)
{
    const struct member *self = &c->members[SELF];
    writer_number(w, F_COUNTER, self->counter);
    if (self->store != NULL)
        writer_bytes(w, F_STORE, mesh_str(self->store));
    stamps_put_session(c, w);
    writer_list(w, F_ENTRIES, self->entry_count);
    for (uint32_t i = 0; i < self->entry_count; i++)
        capabilities_put_entry(w, &self->entries[i]);
    if (self->entry_count > 0)
        writer_must(mesh_put_empty(&w->buf));
}

/* An unknown strategy counts as custom. */
static enum mesh_strategy capabilities_strategy_named(mesh_bytes name)
{
    for (int which = MESH_CAPPED; which < MESH_CUSTOM; which++)
        if (bytes_equal_text(name, strategy_of((enum mesh_strategy)which)->name))
            return (enum mesh_strategy)which;
    return MESH_CUSTOM;
}

static void capabilities_read_placement(struct items *it, struct cluster_entry *entry, int *error)
{
    entry->strategy = (uint8_t)capabilities_strategy_named(items_atom(it, error));
    entry->shards = (uint32_t)items_number(it, RING_SHARDS_MAX, error);
}

/* Reads the optional elements of an entry. Returns the number of elements read, including the first five. */
static uint32_t capabilities_read_optional(struct items *it, uint32_t arity, struct cluster_entry *entry, int *error)
{
    if (arity < ENTRY_WITH_STORE)
        return ENTRY_PLAIN;
    entry->store = items_number(it, UINT64_MAX, error);
    entry->since_ms = items_number(it, UINT64_MAX, error);
    if (arity < ENTRY_WITH_STANDING)
        return ENTRY_WITH_STORE;
    entry->standing.group = items_number(it, UINT64_MAX, error);
    entry->standing.term = (uint32_t)items_number(it, UINT32_MAX, error);
    entry->standing.state = (uint8_t)items_number(it, STANDING_REFUTED, error);
    entry->durable = items_number(it, 1, error) == 1;
    if (arity < ENTRY_WITH_SENIORITY)
        return ENTRY_WITH_STANDING;
    entry->seniority = items_number(it, SENIORITY_NONE, error);
    capabilities_read_placement(it, entry, error);
    return ENTRY_WITH_SENIORITY;
}

static int capabilities_read_entry(struct cluster *c, struct items *it, uint32_t arity, struct cluster_entry *entry)
{
    int error = MESH_OK;
    mesh_bytes name = items_bytes(it, &error);
    *entry = (struct cluster_entry){0};
    capabilities_read_placement(it, entry, &error);
    uint32_t weight = (uint32_t)items_number(it, RING_WEIGHT_MAX, &error);
    mesh_bytes state = items_atom(it, &error);
    items_close(it, arity, capabilities_read_optional(it, arity, entry, &error), &error);
    if (error || !capabilities_valid_name(name) || entry->shards == 0 || weight == 0)
        return MESH_EBADTERM;
    struct cluster_cap *cap = capabilities_capability_get(c, name);
    if (cap == NULL)
        return MESH_ELIMIT;
    entry->capability = cap;
    entry->weight = (uint8_t)weight;
    entry->leaving = !bytes_equal_text(state, "active") && !bytes_equal_text(state, "excluded");
    return MESH_OK;
}

/* Entries beyond CLUSTER_CAPABILITIES_MAX known capabilities are ignored. */
int capabilities_receive_table(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct items it = message_items(m, F_ENTRIES);
    uint32_t count = 0, arity;
    int error = MESH_OK;
    if (message_number(m, F_COUNTER) <= c->members[slot].counter)
        return MESH_OK;
    if (it.remaining > CLUSTER_ENTRIES_MAX)
        return MESH_EBADTERM;
    struct cluster_entry *entries = must_calloc(it.remaining + 1, sizeof *entries);
    while (message_items_next(&it, ENTRY_PLAIN, &arity, &error)) {
        struct cluster_entry entry;
        error = capabilities_read_entry(c, &it, arity, &entry);
        if (error == MESH_OK && !capabilities_add_entry(entries, &count, entry))
            error = MESH_EBADTERM;
        if (error == MESH_ELIMIT)
            error = MESH_OK;
    }
    if (error) {
        capabilities_drop_entries(entries, count);
        return error;
    }
    c->members[slot].counter = message_number(m, F_COUNTER);
    capabilities_set_store(&c->members[slot], message_bytes(m, F_STORE));
    stamps_receive_session(c, slot, m);
    if (count > 0 && c->members[slot].entry_count == 0)
        fencing_peer_serves(c);
    capabilities_set_entries(c, &c->members[slot], entries, count);
    return MESH_OK;
}

void cluster_beam_capabilities(struct cluster *c, uint16_t peer, const mesh_bytes *names, size_t count, uint32_t shards)
{
    const uint8_t strategy = shards != 0 ? MESH_MODULO : MESH_CUSTOM;
    struct cluster_entry *entries = must_calloc(CLUSTER_ENTRIES_MAX, sizeof *entries);
    uint32_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept == CLUSTER_ENTRIES_MAX) {
            limit_reached(c->config.limits, LIMIT_CAPABILITIES);
            break;
        }
        struct cluster_cap *cap = capabilities_valid_name(names[i]) ? capabilities_capability_get(c, names[i]) : NULL;
        const struct cluster_entry entry = {
            .capability = cap, .shards = shards != 0 ? shards : BEAM_SHARDS, .strategy = strategy, .weight = 1};
        if (cap != NULL)
            capabilities_add_entry(entries, &kept, entry);
    }
    capabilities_set_entries(c, &c->members[peer], entries, kept);
    yield_end_all(c);
}

/* ---- the hello ---- */

static void capabilities_held_shards(const struct cluster_cap *cap, struct shards *set)
{
    for (uint32_t s = 0; cap->held > 0 && s < cap->record_count; s++)
        if (cap->records[s].state == SHARD_HELD)
            shards_push(set, s);
}

/* Writes F_HOLDS or F_LEFT: one set of shards for each capability that has any. */
static void capabilities_put_sets(struct cluster *c, struct writer *w, enum cluster_field f)
{
    struct shards *sets = must_calloc(c->capability_count + 1, sizeof *sets);
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        if (f == F_HOLDS)
            capabilities_held_shards(c->capabilities[i], &sets[i]);
        else
            orphans_collect(c, c->capabilities[i], &sets[i]);
        count += sets[i].count > 0;
    }
    writer_list(w, f, count);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        if (sets[i].count > 0)
            writer_set_item(w, capability_name(cap), cap->record_count, &sets[i], cap->record_count);
        shards_fini(&sets[i]);
    }
    if (count > 0)
        writer_must(mesh_put_empty(&w->buf));
    free(sets);
}

void capabilities_send_hello(struct cluster *c, uint16_t slot)
{
    const struct member *m = &c->members[slot];
    struct writer w;
    bool recent = m->downs > 0 && c->now_ms - m->down_ms < 60000;
    writer_begin(&w, MESSAGE_HELLO_VERSION, OP_HELLO);
    writer_list(&w, F_VERSIONS, 1);
    writer_must(mesh_put_uint(&w.buf, MESSAGE_VERSION));
    writer_must(mesh_put_empty(&w.buf));
    writer_number(&w, F_CLOCK, cluster_clock(c));
    writer_number(&w, F_DIGEST, c->digest);
    writer_number(&w, F_DOWNS, recent ? m->downs : 0);
    writer_number(&w, F_NOW, c->now_ms);
    origin_put(c, &w, &c->origin);
    writer_number(&w, F_ROOM, handoff_announced_room(c));
    writer_number(&w, F_KNOWS,
                  CLUSTER_POSTS | CLUSTER_KEYS | CLUSTER_RECALLS | CLUSTER_KEY_LOOKUP | CLUSTER_DURABLE |
                      CLUSTER_CLIENTS | CLUSTER_BEACONS | CLUSTER_PACING |
                      (c->config.majority_of != 0 ? CLUSTER_BACKING : 0));
    capabilities_put_entries(c, &w);
    capabilities_put_sets(c, &w, F_HOLDS);
    capabilities_put_sets(c, &w, F_LEFT);
    action_send(c, slot, &w);
}

enum capabilities_outcome {
    OUTCOME_NONE, /* nothing to announce */
    OUTCOME_KEPT,
    OUTCOME_LOST,
    OUTCOME_GIVEN, /* handed to a third node; peers may still take this node for the holder */
};

/* Applies rule 6 to one shard that a peer holds. */
static enum capabilities_outcome capabilities_resolve_hold(struct cluster *c, struct cluster_cap *cap, uint32_t shard,
                                                           uint16_t slot, uint64_t clock)
{
    struct shard_record *record = &cap->records[shard];
    if (record->state == SHARD_HELD) {
        if (rule_off(c, RULE_CONFLICT))
            return OUTCOME_NONE;
        uint16_t owner = views_owner(c, cap, shard);
        bool mine = owner == SELF || (owner != slot && bytes_compare(member_name(c, SELF), member_name(c, slot)) < 0);
        if (mine) {
            record->flags |= SHARD_CONTESTED;
            heal_await(c, cap, shard, slot);
        }
        return mine ? OUTCOME_KEPT : OUTCOME_LOST;
    }
    if (record->state == SHARD_RELEASING && record->promise == NO_MEMBER) { /* the remaining snapshots go to the peer */
        record_promise(cap, record, slot);
        record->seq = 0;
        busy_redirect(c, cap, shard, slot);
    }
    bool given = record_needs_yield(record) && record->promise != slot;
    return grants_accept_hold(c, cap, record, slot, clock) && given ? OUTCOME_GIVEN : OUTCOME_NONE;
}

/* Releases shards to a peer that also holds them. */
static void capabilities_yield(struct cluster *c, struct cluster_cap *cap, const struct shards *lost, uint16_t slot)
{
    if (lost->count == 0)
        return;
    c->conflicts += lost->count;
    action_note(c, CLUSTER_NOTE_CONFLICT, slot, cap, lost->count, "");
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, lost);
    for (uint32_t i = 0; i < lost->count; i++)
        grants_release(c, cap, lost->at[i], slot, 0);
}

/* The peer has announced, in its hello or a `hold`, that it holds these shards. */
void capabilities_merge_holds(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot,
                              uint64_t clock)
{
    struct shards lost = {NULL, 0, 0}, kept = {NULL, 0, 0}, given = {NULL, 0, 0};
    struct shards *lists[] = {[OUTCOME_KEPT] = &kept, [OUTCOME_LOST] = &lost, [OUTCOME_GIVEN] = &given};
    views_records(cap);
    for (uint32_t i = 0; i < set->count; i++) {
        enum capabilities_outcome outcome = capabilities_resolve_hold(c, cap, set->at[i], slot, clock);
        if (outcome != OUTCOME_NONE)
            shards_push(lists[outcome], set->at[i]);
    }
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, &given);
    capabilities_yield(c, cap, &lost, slot);
    action_send_set(c, slot, OP_KEEP, cap, &kept);
    shards_fini(&lost);
    shards_fini(&kept);
    shards_fini(&given);
    busy_offer(c, cap, set, slot);
    handoff_offer(c, cap, slot);
    backing_report(c, cap, slot);
    cap->replan = true;
    action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
}

/* Sends the snapshots that the peer requests. If both nodes kept a shard, as their views differ, the lower name
 * wins. */
int capabilities_receive_keep(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    struct cluster_cap *cap = capability_find(c, message_bytes(m, F_CAP));
    struct shards set = {NULL, 0, 0}, lost = {NULL, 0, 0}, kept = {NULL, 0, 0};
    if (cap == NULL || cap->record_count == 0 || cap->record_count != message_number(m, F_SHARDS))
        return MESH_OK;
    int error = shards_read(message_bytes(m, F_SET), cap->record_count, &set);
    bool lower = bytes_compare(member_name(c, slot), member_name(c, SELF)) < 0;
    if (!error)
        handoff_copy(c, cap, &set, slot);
    for (uint32_t i = 0; !error && i < set.count; i++) {
        struct shard_record *record = &cap->records[set.at[i]];
        if (record->state != SHARD_HELD) {
            orphans_send(c, cap, set.at[i], slot);
            continue;
        }
        if (lower)
            shards_push(&lost, set.at[i]);
        else
            heal_await(c, cap, set.at[i], slot);
        if (!lower && !(record->flags & SHARD_CONTESTED))
            shards_push(&kept, set.at[i]); /* the peer has not had our `keep` yet */
        record->flags |= SHARD_CONTESTED;
    }
    capabilities_yield(c, cap, &lost, slot);
    action_send_set(c, slot, OP_KEEP, cap, &kept);
    shards_fini(&set);
    shards_fini(&lost);
    shards_fini(&kept);
    return error;
}

static int capabilities_read_sets(struct cluster *c, uint16_t slot, const struct cluster_message *m,
                                  enum cluster_field f)
{
    struct items it = message_items(m, f);
    struct shards set = {NULL, 0, 0};
    uint32_t arity;
    int error = MESH_OK;
    while (message_items_next(&it, 3, &arity, &error)) {
        mesh_bytes name = items_bytes(&it, &error);
        uint32_t total = (uint32_t)items_number(&it, RING_SHARDS_MAX, &error);
        mesh_bytes bytes = items_bytes(&it, &error);
        items_close(&it, arity, 3, &error);
        if (!error)
            error = total == 0 ? MESH_EBADTERM : shards_read(bytes, total, &set);
        c->peer_holds |= !error && f == F_HOLDS && set.count > 0;
        struct cluster_cap *cap = error ? NULL : capability_find(c, name);
        if (cap != NULL && f == F_LEFT && cap->record_count == total)
            orphans_await(c, cap, &set, slot);
        if (cap == NULL || f == F_LEFT)
            continue;
        views_refresh(c, cap);
        if (cap->shards == total)
            capabilities_merge_holds(c, cap, &set, slot, message_number(m, F_CLOCK));
    }
    shards_fini(&set);
    return error;
}

/* Returns the highest common version, or 0. */
static uint32_t capabilities_common_version(const struct cluster_message *m)
{
    mesh_reader r = mesh_reader_of(m->field[F_VERSIONS].list);
    uint32_t count, best = 0;
    if (mesh_read_list(&r, &count) != MESH_OK)
        return 0;
    for (; count > 0; count--) {
        uint64_t version;
        if (mesh_read_uint(&r, &version) != MESH_OK)
            return 0;
        if (version >= 1 && version <= MESSAGE_VERSION && version > best)
            best = (uint32_t)version;
    }
    return best;
}

int capabilities_receive_hello(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    uint32_t version = capabilities_common_version(m);
    if (c->members[slot].link != LINK_OPEN)
        return MESH_EBADTERM;
    if (version == 0) {
        action_note(c, CLUSTER_NOTE_VERSION, slot, NULL, 0, "it speaks no version of the protocol that is known here");
        action_plain(c, CLUSTER_CLOSE, slot);
        return MESH_OK;
    }
    int error = capabilities_receive_table(c, slot, m);
    if (error)
        return error;
    c->members[slot].features = message_number(m, F_KNOWS);
    members_set_ready(c, slot, version, message_number(m, F_DIGEST), message_number(m, F_DOWNS));
    c->members[slot].proof.met = true;
    c->members[slot].merges = message_has(m, F_LEFT);
    origin_receive(c, slot, m);
    c->members[slot].room = message_number(m, F_ROOM);
    views_peers_changed(c);
    error = capabilities_read_sets(c, slot, m, F_HOLDS);
    error = error ? error : capabilities_read_sets(c, slot, m, F_LEFT);
    claims_peer_ready(c);
    return error;
}

void capabilities_run(struct cluster *c)
{
    capabilities_review_own(c);
    capabilities_end_leaving(c);
    if (!c->table_changed)
        return;
    c->table_changed = false;
    struct writer w;
    writer_begin(&w, MESSAGE_VERSION, OP_TABLE);
    writer_number(&w, F_CLOCK, cluster_clock(c));
    capabilities_put_entries(c, &w);
    action_send(c, NO_MEMBER, &w);
}
