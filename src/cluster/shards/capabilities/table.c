/* Capability tables: which node has which capability (rule 2).
 *
 * A node announces its whole table at each change, with a growing counter that identifies stale tables.
 *
 * A capability's record is reused only if nothing refers to it and the limit of CLUSTER_CAPABILITIES_MAX is reached. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/placement/capped.h"
#include "base/placement/ring.h"
#include "base/term/head.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "cluster/shards/state.h"

bool capabilities_valid_name(mesh_bytes name)
{
    return name.len > 0 && head_is_atom_name(name);
}

enum { CAPABILITY_INDEX_SIZE = 2 * CLUSTER_CAPABILITIES_MAX };

/* Returns the hash table's cell that has this name, or else the empty cell in which it belongs. */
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

/* Rebuilds the hash table of capability names, after a record was reused for another capability. */
static void capabilities_reindex(struct cluster *c)
{
    memset(c->capability_index, 0, CAPABILITY_INDEX_SIZE * sizeof *c->capability_index);
    for (uint32_t i = 0; i < c->capability_count; i++)
        *capabilities_index_cell(c, capability_name(c->capabilities[i]), c->capabilities[i]->name_hash) =
            (uint16_t)(i + 1);
}

static void capabilities_free_capability(struct cluster_cap *cap)
{
    views_fini(cap);
    free(cap->name);
    free(cap);
}

static bool capabilities_is_unused(const struct cluster_cap *cap)
{
    return cap->entries == 0 && !capability_is_registered(cap) && cap->held + cap->releasing + cap->claiming == 0 &&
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
    cap->view.my_index = UINT32_MAX;
    return cap;
}

/* Finds or creates a capability; NULL if too many are known. The next call may free a record that nothing refers to. */
struct cluster_cap *capability_get(struct cluster *c, mesh_bytes name)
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

/* Inserts an entry, keeping the array sorted by cluster_cap.place. The reference is counted at once, so that the
 * capability's record is not reused while further entries are read. Returns false for a duplicate. */
bool capabilities_add_entry(struct cluster_entry *entries, uint32_t *count, struct cluster_entry entry)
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

/* Frees an array of table entries, and decrements the reference count of each entry's capability. */
void capabilities_drop_entries(struct cluster_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        entries[i].capability->entries--;
    free(entries);
}

static bool capabilities_same_entry(const struct cluster_entry *a, const struct cluster_entry *b)
{
    return a->capability == b->capability && a->shards == b->shards && a->strategy == b->strategy &&
           a->weight == b->weight && a->leaving == b->leaving && a->store == b->store && a->since_ms == b->since_ms &&
           a->proof_state.group == b->proof_state.group && a->proof_state.term == b->proof_state.term &&
           a->proof_state.status == b->proof_state.status && a->durable == b->durable && a->seniority == b->seniority;
}

/* Replaces a member's table. Only the views of changed entries are marked stale, because refreshing a view visits all
 * its shards, and a node sends a whole table for each capability that it registers or finishes draining. */
void capabilities_set_entries(struct cluster *c, struct member *m, struct cluster_entry *entries, uint32_t count)
{
    for (uint32_t old = 0, next = 0; old < m->entry_count || next < count;) {
        const uint32_t old_place = old < m->entry_count ? m->entries[old].capability->place : UINT32_MAX;
        const uint32_t next_place = next < count ? entries[next].capability->place : UINT32_MAX;
        if (old_place != next_place || !capabilities_same_entry(&m->entries[old], &entries[next]))
            c->capabilities[min_u64(old_place, next_place)]->view.stale = true;
        old += old_place <= next_place;
        next += next_place <= old_place;
    }
    capabilities_drop_entries(m->entries, m->entry_count);
    m->entries = entries;
    m->entry_count = count;
    proof_state_touch(c);
}

void capabilities_set_store(struct member *m, mesh_bytes name)
{
    free(m->store);
    m->store = name.len > 0 ? must_copy(name.data, name.len < STORE_NAME_MAX ? name.len : STORE_NAME_MAX) : NULL;
}

void capabilities_forget(struct cluster *c, uint16_t slot)
{
    assert(slot != SELF && !linked(c, slot));
    c->members[slot].proof = (struct member_proof){0};
    capabilities_set_store(&c->members[slot], (mesh_bytes){NULL, 0});
    capabilities_set_entries(c, &c->members[slot], NULL, 0);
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
        struct cluster_cap *cap = capabilities_valid_name(names[i]) ? capability_get(c, names[i]) : NULL;
        const struct cluster_entry entry = {
            .capability = cap, .shards = shards != 0 ? shards : BEAM_SHARDS, .strategy = strategy, .weight = 1};
        if (cap != NULL)
            capabilities_add_entry(entries, &kept, entry);
    }
    capabilities_set_entries(c, &c->members[peer], entries, kept);
    c->members[peer].announces_ms = 0;
    yield_end_all(c);
}

/* ---- this node's own table ---- */

/* For each phase of a registration, a bit mask of the phases that may follow it. phases.h describes the phases. */
static const unsigned capabilities_transitions[] = {
    [REGISTRATION_NONE] = 1U << REGISTRATION_ACTIVE | 1U << REGISTRATION_ENDED,
    [REGISTRATION_ACTIVE] = 1U << REGISTRATION_LEAVING | 1U << REGISTRATION_DRAINING,
    [REGISTRATION_LEAVING] = 1U << REGISTRATION_ENDED | 1U << REGISTRATION_ACTIVE,
    [REGISTRATION_DRAINING] = 1U << REGISTRATION_DRAINED | 1U << REGISTRATION_ACTIVE | 1U << REGISTRATION_LEAVING,
    [REGISTRATION_DRAINED] = 1U << REGISTRATION_ACTIVE | 1U << REGISTRATION_ENDED,
    [REGISTRATION_ENDED] = 1U << REGISTRATION_ACTIVE,
};

static void capabilities_set_registration(const struct cluster *c, struct cluster_cap *cap,
                                          enum registration_phase next)
{
    assert(capabilities_transitions[cap->registration] & 1U << next);
    cap->registration = next;
    assert(c->drain == DRAIN_NONE ? !capability_rejoins(cap) : next != REGISTRATION_ACTIVE);
}

static void capabilities_set_drain(struct cluster *c, enum drain_phase next)
{
    assert((next == DRAIN_RUNNING) == (c->drain == DRAIN_NONE));
    assert(next != DRAIN_VACATED || (c->drain == DRAIN_RUNNING && c->members[SELF].entry_count == 0));
    c->drain = next;
}

/* Builds this node's table entry for a capability. If its database has proved to be a different one from the peers',
 * the entry gets an altered store identity, so that every view excludes this node. */
static struct cluster_entry capabilities_own_entry(struct cluster_cap *cap)
{
    const bool refuted = cap->proof.state.status == PROOF_REFUTED;
    const uint64_t store =
        cap->own.in_memory && cap->store_since_ms == STORE_REFUSED ? STORE_OF_MEMORY : cap->own.store;
    return (struct cluster_entry){.capability = cap,
                                  .shards = cap->own.shards,
                                  .strategy = (uint8_t)cap->own.strategy,
                                  .weight = (uint8_t)cap->own.weight,
                                  .leaving = capability_is_withdrawn(cap) || cap->refuses || cap->outage.is_ceded,
                                  .store = refuted ? ~store | 1 : store,
                                  .since_ms = refuted ? STORE_REFUSED : cap->store_since_ms,
                                  .proof_state = cap->proof.state,
                                  .durable = cap->own.durable || cap->was_durable,
                                  .seniority = cap->seniority};
}

void capabilities_announce_own(struct cluster *c)
{
    uint32_t count = 0;
    struct cluster_entry *entries = must_calloc(CLUSTER_ENTRIES_MAX, sizeof *entries);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!capability_is_registered(cap))
            continue;
        assert(count < CLUSTER_ENTRIES_MAX);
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

int cluster_register(struct cluster *c, mesh_bytes name, const struct cluster_capability *own)
{
    assert(!own->in_memory || own->store == 0);
    assert(own->store != 0 || (!own->is_store_unused && own->elsewhere == NULL));
    if (own->shards == 0 || own->shards > RING_SHARDS_MAX || own->weight == 0 || own->weight > RING_WEIGHT_MAX ||
        ring_strategy_name(own->strategy) == NULL || (own->strategy == MESH_CUSTOM && own->place == NULL))
        return MESH_EINVAL;
    if (!capabilities_valid_name(name))
        return MESH_EBADNAME;
    if (c->drain != DRAIN_NONE)
        return MESH_ESTOPPING;
    struct cluster_cap *cap = capability_get(c, name);
    if (cap == NULL || (!capability_is_registered(cap) && c->members[SELF].entry_count == CLUSTER_ENTRIES_MAX))
        return MESH_ELIMIT;
    if (capability_is_registered(cap) && (cap->own.shards != own->shards || cap->own.strategy != own->strategy))
        return MESH_EEXISTS;
    if (cap->registration == REGISTRATION_ACTIVE && cap->own.weight == own->weight && cap->own.store == own->store &&
        cap->own.in_memory == own->in_memory && cap->own.durable == own->durable &&
        cap->own.durable_by_default == own->durable_by_default)
        return MESH_OK;
    if (cap->own.store != own->store) {
        cap->store_since_ms =
            own->elsewhere != NULL ? STORE_REFUSED : c->wall_ms + (own->is_store_unused ? STORE_UNUSED : 0);
        cap->proof.state = (struct proof_state){.group = own->store != 0 ? c->members[SELF].proof.session : 0};
    }
    cap->own = *own;
    cap->view.stale = true;
    if (cap->registration != REGISTRATION_ACTIVE)
        capabilities_set_registration(c, cap, REGISTRATION_ACTIVE);
    views_free_departed(c);
    capabilities_announce_own(c);
    return MESH_OK;
}

static bool capabilities_has_unused_store(const struct cluster_cap *cap)
{
    return cap->store_since_ms != STORE_REFUSED && cap->store_since_ms & STORE_UNUSED;
}

void cluster_store_used(struct cluster *c)
{
    bool changed = false;
    for (uint32_t i = 0; i < c->capability_count; i++)
        if (capabilities_has_unused_store(c->capabilities[i])) {
            c->capabilities[i]->store_since_ms -= STORE_UNUSED;
            changed = true;
        }
    if (changed)
        capabilities_announce_own(c);
}

bool cluster_mark_durable(struct cluster *c, mesh_bytes name, bool by_default)
{
    struct cluster_cap *cap = capability_find(c, name);
    if (cap == NULL || (by_default ? cap->was_durable_by_default : cap->was_durable))
        return false;
    if (by_default) {
        cap->was_durable_by_default = c->dirty = true;
        return true;
    }
    cap->was_durable = true;
    if (!cap->own.durable)
        capabilities_announce_own(c);
    return !cap->own.durable;
}

int cluster_unregister(struct cluster *c, mesh_bytes name)
{
    struct cluster_cap *cap = capability_find(c, name);
    if (cap == NULL || !(capability_is_registered(cap) || capability_rejoins(cap)))
        return MESH_ENOCAPABILITY;
    if (cap->registration == REGISTRATION_ACTIVE) {
        capabilities_set_registration(c, cap, REGISTRATION_LEAVING);
        capabilities_announce_own(c);
    } else if (cap->registration == REGISTRATION_DRAINING) {
        capabilities_set_registration(c, cap, REGISTRATION_LEAVING);
    } else if (cap->registration == REGISTRATION_DRAINED) {
        capabilities_set_registration(c, cap, REGISTRATION_ENDED);
    }
    return MESH_OK;
}

void cluster_drain(struct cluster *c)
{
    if (c->drain != DRAIN_NONE)
        return;
    capabilities_set_drain(c, DRAIN_RUNNING);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (cap->registration == REGISTRATION_ACTIVE)
            capabilities_set_registration(c, cap, REGISTRATION_DRAINING);
        else if (cap->registration == REGISTRATION_NONE)
            capabilities_set_registration(c, cap, REGISTRATION_ENDED);
        cap->replan = true;
        if (cap->view.node_count == 0) /* casts no longer wait for another node to register the capability */
            action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
    }
    capabilities_announce_own(c);
}

void cluster_keep_unclaimed(struct cluster *c, bool keep)
{
    c->keeps_unclaimed = keep;
    c->dirty = true;
    plan_review_all(c);
}

void cluster_undrain(struct cluster *c)
{
    if (c->drain == DRAIN_NONE)
        return;
    capabilities_set_drain(c, DRAIN_NONE);
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!capability_rejoins(cap))
            continue;
        capabilities_set_registration(c, cap, REGISTRATION_ACTIVE);
        cap->replan = true;
    }
    capabilities_announce_own(c);
}

/* Returns whether no shard, busy process or snapshot for other nodes remains here, so that the capability can leave. */
static bool capabilities_is_drained(struct cluster *c, struct cluster_cap *cap)
{
    return cap->held + cap->releasing + cap->claiming + cap->busy_local + cap->busy_remote + cap->queued == 0 &&
           !handoff_has_orphans(c, cap);
}

bool cluster_is_drained(struct cluster *c)
{
    bool drained = c->drain == DRAIN_VACATED;
    for (uint32_t i = 0; i < c->capability_count && drained; i++)
        drained = capabilities_is_drained(c, c->capabilities[i]);
    return drained;
}

/* Returns whether this node is excluded because it lacks the cluster's store. */
static bool capabilities_is_refused(const struct cluster_cap *cap)
{
    if (cap->own.in_memory)
        return cap->view.store != 0;
    return cap->view.excluded && cap->own.store != 0 && cap->view.store != cap->own.store &&
           cap->proof.state.status != PROOF_REFUTED;
}

/* Checks this node's strategies, shard counts and stores against those of its peers, before it claims any shard. */
static void capabilities_review_own(struct cluster *c)
{
    bool changed = false;
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (!capability_is_registered(cap))
            continue;
        if (capabilities_has_unused_store(cap) && views_store_is_used(c, cap))
            cluster_store_used(c);
        views_refresh(c, cap);
        if (cap->store_since_ms != STORE_REFUSED && capabilities_is_refused(cap)) {
            if (cap->view.store != 0 && cap->own.store != 0)
                views_report_elsewhere(c, cap);
            cap->store_since_ms = STORE_REFUSED;
            changed = true;
        }
        if (cap->refuses != (cap->view.beam && (cap->own.durable_by_default || cap->was_durable_by_default))) {
            cap->refuses = !cap->refuses;
            cap->view.stale = changed = true;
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
        if (capability_is_registered(cap) && capability_is_withdrawn(cap) && capabilities_is_drained(c, cap)) {
            capabilities_set_registration(c, cap, capability_rejoins(cap) ? REGISTRATION_DRAINED : REGISTRATION_ENDED);
            cap->seniority = SENIORITY_NONE;
            ended = true;
        }
        remains = remains || capability_is_registered(cap) || cap->releasing > 0 ||
                  (c->drain != DRAIN_NONE && !capabilities_is_drained(c, cap));
    }
    if (ended)
        capabilities_announce_own(c);
    if (c->drain == DRAIN_RUNNING && !remains) {
        capabilities_set_drain(c, DRAIN_VACATED);
        action_add(c, (struct cluster_action){.kind = CLUSTER_DRAINED});
    }
}

void capabilities_run(struct cluster *c)
{
    capabilities_review_own(c);
    capabilities_end_leaving(c);
    if (!c->table_changed)
        return;
    c->table_changed = false;
    capabilities_send_table(c);
}
