/* The view of a capability: its active nodes, placement options and ring, derived from the linked nodes' tables.
 *
 * Nodes with the same links have the same views. Nodes with different strategies or shard counts cannot share a ring:
 * those that had the capability first win (seniority.c), and the others are excluded and log the right options. If BEAM
 * nodes have it, their largest group wins (on a tie, the one with the lowest name) and all nodes place by modulo; a
 * custom strategy there excludes all C nodes.
 *
 * Saved states need a shared store, so of nodes with different stores only those with the earliest one are active; a
 * store without processes counts as later than all others. A node that saves nothing takes part, and one with snapshots
 * in memory excludes itself. A copy of a database has the same identity, so of the nodes with that store only the
 * earliest group is active; proof_state.c lets the others join it.
 *
 * A BEAM node would start durable processes from nothing, so it is excluded from a capability that has any.
 *
 * Views and rings are computed lazily. plan.c acts on a changed view. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/placement/ring.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"
#include "cluster/shards/state.h"

enum { VIEW_GROUPS_MAX = 8 };

/* Nodes with the same options for a capability. */
struct views_group {
    uint32_t shards, nodes;
    uint8_t strategy;
    uint16_t lowest; /* the node with the lowest name */
};

void views_records(struct cluster_cap *cap)
{
    if (cap->records != NULL || cap->view.shards == 0)
        return;
    assert(cap->record_count == 0 && cap->held + cap->claiming + cap->releasing == 0);
    cap->records = must_calloc(cap->view.shards, sizeof *cap->records);
    cap->record_count = cap->view.shards;
    for (uint32_t s = 0; s < cap->record_count; s++)
        cap->records[s] =
            (struct shard_record){.promise = NO_MEMBER, .flags = cap->unmapped_orphans ? SHARD_ORPHANS : 0};
    cap->has_orphans = cap->unmapped_orphans;
    cap->unmapped_orphans = false;
}

/* Drops the claims, and the waits and promises that refer to the shard records. */
static void views_drop_moves(struct cluster_cap *cap)
{
    claims_fini(cap);
    pacing_drop(cap, NO_MEMBER);
    while (cap->heals != NULL)
        peer_set_remove(&cap->heals);
    while (cap->copies != NULL)
        peer_set_remove(&cap->copies);
    backing_fini(cap);
}

/* Releases all shards and frees their records, because the capability is gone or its shard count has changed. */
static void views_reset_records(struct cluster *c, struct cluster_cap *cap)
{
    views_drop_moves(cap);
    conflicts_flush(c, cap);
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        handoff_take_back(c, cap, NULL, slot);
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        if (record->state == SHARD_HELD)
            action_shard(c, CLUSTER_RELEASE, cap, s, 0);
        /* Mark the snapshots as orphaned now: the next claim may arrive before the release has reported any. */
        cap->unmapped_orphans =
            cap->unmapped_orphans || record->flags & SHARD_ORPHANS || record->state == SHARD_RELEASING;
    }
    free(cap->records);
    busy_clear(cap);
    cap->records = NULL;
    cap->record_count = cap->held = cap->claiming = cap->releasing = 0;
}

static void views_release_ring(struct cluster_cap *cap)
{
    ring_release(cap->view.ring);
    cap->view.ring = NULL;
    cap->view.my_index = UINT32_MAX;
}

void views_fini(struct cluster_cap *cap)
{
    views_drop_moves(cap);
    conflicts_fini(cap);
    busy_clear(cap);
    duplicates_fini(cap);
    views_release_ring(cap);
    free(cap->busy);
    free(cap->view.nodes);
    free(cap->records);
}

/* ---- agreement ---- */

static int views_compare_place(const void *cap, const void *entry)
{
    const uint32_t a = ((const struct cluster_cap *)cap)->place;
    const uint32_t b = ((const struct cluster_entry *)entry)->capability->place;
    return (a > b) - (a < b);
}

static const struct cluster_entry *views_entry_of(const struct member *m, const struct cluster_cap *cap)
{
    return m->entry_count > 0 ? bsearch(cap, m->entries, m->entry_count, sizeof *m->entries, views_compare_place)
                              : NULL;
}

const struct cluster_entry *views_visible(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    return slot == SELF || c->members[slot].link == LINK_READY ? views_entry_of(&c->members[slot], cap) : NULL;
}

bool views_listed(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    return views_visible(c, cap, slot) != NULL;
}

static uint32_t views_add_to_group(const struct cluster *c, struct views_group *groups, uint32_t count,
                                   const struct cluster_entry *e, uint16_t slot)
{
    for (uint32_t i = 0; i < count; i++) {
        struct views_group *p = &groups[i];
        if (p->shards != e->shards || p->strategy != e->strategy)
            continue;
        p->nodes++;
        if (member_name_precedes(c, slot, p->lowest))
            p->lowest = slot;
        return count;
    }
    if (count < VIEW_GROUPS_MAX)
        groups[count++] = (struct views_group){e->shards, 1, e->strategy, slot};
    return count;
}

static const struct views_group *views_largest(const struct cluster *c, const struct views_group *groups,
                                               uint32_t count)
{
    const struct views_group *best = &groups[0];
    for (uint32_t i = 1; i < count; i++) {
        const struct views_group *p = &groups[i];
        if (p->nodes > best->nodes || (p->nodes == best->nodes && member_name_precedes(c, p->lowest, best->lowest)))
            best = p;
    }
    return best;
}

/* Returns the first BEAM node that has the capability, or NO_MEMBER. */
static uint16_t views_find_beam(const struct cluster *c, const struct cluster_cap *cap)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (c->members[slot].kind == CLUSTER_BEAM && views_listed(c, cap, slot))
            return slot;
    return NO_MEMBER;
}

bool views_is_durable(const struct cluster *c, const struct cluster_cap *cap)
{
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e != NULL && e->durable)
            return true;
    }
    return false;
}

/* Returns whether a node's entry has the chosen strategy and shard count. */
static bool views_has_placement(const struct cluster_cap *cap, const struct member *m, const struct cluster_entry *e)
{
    if (m->kind == CLUSTER_BEAM && cap->view.excludes_beam)
        return false;
    const bool follows = cap->view.beam && m->kind != CLUSTER_BEAM;
    return e->shards == cap->view.shards && (follows ? !views_is_closed(cap) : e->strategy == cap->view.strategy);
}

static bool views_fits(const struct cluster_cap *cap, const struct member *m, const struct cluster_entry *e)
{
    return views_has_placement(cap, m, e) && (e->store == 0 || e->store == cap->view.store);
}

static bool views_in_group(const struct cluster_cap *cap, const struct cluster_entry *e)
{
    return e->proof_state.group == 0 || e->proof_state.group == cap->view.group;
}

/* Chooses the active group: of the groups of nodes proven to share the chosen store, the one that used it first. */
static void views_choose_group(const struct cluster *c, struct cluster_cap *cap)
{
    uint64_t first_ms = STORE_REFUSED;
    cap->view.group = 0;
    for (uint16_t slot = 0; cap->view.store != 0 && slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e == NULL || e->proof_state.group == 0 || !views_fits(cap, &c->members[slot], e))
            continue;
        if (cap->view.group == 0 || e->since_ms < first_ms ||
            (e->since_ms == first_ms && e->proof_state.group < cap->view.group)) {
            first_ms = e->since_ms;
            cap->view.group = e->proof_state.group;
        }
    }
}

/* Among the nodes with the chosen placement, chooses the store that has been in use the longest. */
static void views_choose_store(const struct cluster *c, struct cluster_cap *cap)
{
    uint64_t first_ms = UINT64_MAX;
    uint64_t store = 0;
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e == NULL || e->store == 0 || e->since_ms == STORE_REFUSED ||
            !views_has_placement(cap, &c->members[slot], e))
            continue;
        if (e->since_ms < first_ms || (e->since_ms == first_ms && e->store < store)) {
            first_ms = e->since_ms;
            store = e->store;
        }
    }
    cap->view.store = store;
}

bool views_differs_only_in_store(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot)
{
    const struct cluster_entry *e = views_visible(c, cap, slot);
    return e != NULL && views_has_placement(cap, &c->members[slot], e);
}

/* Returns the node with the lowest name among those with the chosen store. */
static uint16_t views_store_owner(const struct cluster *c, const struct cluster_cap *cap)
{
    uint16_t lowest = NO_MEMBER;
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e != NULL && e->store != 0 && e->store == cap->view.store &&
            (lowest == NO_MEMBER || member_name_precedes(c, slot, lowest)))
            lowest = slot;
    }
    return lowest;
}

void views_report_elsewhere(struct cluster *c, const struct cluster_cap *cap)
{
    const struct member *owner = &c->members[views_store_owner(c, cap)];
    char text[STORE_NAME_MAX + sizeof " of " + RING_NAME_MAX_BYTES];
    snprintf(text, sizeof text, "%s of %.*s", owner->store != NULL ? owner->store : "the store", (int)owner->len,
             owner->name);
    action_add(c, (struct cluster_action){
                      .kind = CLUSTER_ELSEWHERE, .capability = capability_name(cap), .text = mesh_str(text)});
}

bool views_store_is_used(const struct cluster *c, const struct cluster_cap *cap)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e != NULL && e->store == cap->own.store && e->since_ms < STORE_UNUSED)
            return true;
    }
    return false;
}

/* Describes the store of an excluded node, and the store that it should have. */
static void views_describe_store(const struct cluster *c, const struct cluster_cap *cap, uint16_t outlier, char *text,
                                 size_t size)
{
    const uint16_t first = views_store_owner(c, cap);
    const mesh_bytes whose = first != NO_MEMBER ? member_name(c, first) : (mesh_bytes){"", 0};
    const char *is = c->members[outlier].store, *expected = first != NO_MEMBER ? c->members[first].store : NULL;
    const struct cluster_entry *e = views_visible(c, cap, outlier);
    int n = snprintf(text, size, "%s serves none of it: its %s are in ", outlier == SELF ? "this node" : "a node",
                     e->durable ? "durable processes" : "saved states");
    if (e->store == STORE_OF_MEMORY)
        snprintf(text + n, size - (size_t)n, "memory, and those of %.*s in %s; restart it with the same database",
                 (int)whose.len, (const char *)whose.data, expected != NULL ? expected : "a store");
    else if (first == NO_MEMBER && outlier == SELF && cap->own.elsewhere != NULL)
        snprintf(text + n, size - (size_t)n,
                 "%s, as its own store has noted; start that node, or move them here with mesh export and mesh import; "
                 "to do without them, stop this node and import an export of its own store",
                 cap->own.elsewhere);
    else if (first == NO_MEMBER)
        snprintf(text + n, size - (size_t)n, "the store of a node that is not linked");
    else if (e->proof_state.status == PROOF_REFUTED)
        snprintf(text + n, size - (size_t)n,
                 "%s, and those of %.*s, which was there first, in %s; one is a copy of the other, because neither "
                 "shows the other's writes: give all nodes the same database",
                 is != NULL ? is : "one database", (int)whose.len, (const char *)whose.data,
                 expected != NULL ? expected : "another");
    else if (is != NULL && expected != NULL)
        snprintf(text + n, size - (size_t)n,
                 "%s, and those of %.*s, which was there first, in %s; only a database can be shared (postgresql://)",
                 is, (int)whose.len, (const char *)whose.data, expected);
    else
        snprintf(text + n, size - (size_t)n, "another store than those of %.*s, which was there first", (int)whose.len,
                 (const char *)whose.data);
}

/* Logs the start or the end of a disagreement on options. outlier is one of the excluded nodes. */
static void views_log_agreement(struct cluster *c, struct cluster_cap *cap, bool disagree, bool excluded,
                                uint16_t outlier)
{
    char text[800];
    if (disagree) {
        const char *strategy = ring_strategy_name(cap->view.strategy);
        if (cap->refuses)
            snprintf(text, sizeof text,
                     "this node serves none of it: a BEAM node has it too, and this node's store makes it durable; "
                     "to share it, set .durable = false in its modules, or mesh::durable(false) in C++; or else "
                     "remove it from Mesh.register_capabilities there");
        else if (cap->view.excludes_beam && !excluded && c->members[outlier].kind == CLUSTER_BEAM)
            snprintf(text, sizeof text,
                     "it has durable processes, whose saved states a BEAM node cannot read: C nodes serve all of it, "
                     "and calls made on BEAM nodes may start them from nothing; remove it from "
                     "Mesh.register_capabilities there, and share only capabilities without durable processes");
        else if (views_is_closed(cap))
            snprintf(text, sizeof text,
                     "BEAM nodes place it in a way that C nodes cannot follow: in their config :mesh "
                     "remove hash_strategy, and keep shards at most %d; or give the C nodes a capability of their own",
                     RING_SHARDS_MAX);
        else if (views_differs_only_in_store(c, cap, excluded ? SELF : outlier))
            views_describe_store(c, cap, excluded ? SELF : outlier, text, sizeof text);
        else if (!excluded && c->members[outlier].kind == CLUSTER_BEAM)
            snprintf(text, sizeof text,
                     "a BEAM node differs from the others: in its config :mesh set shards to %u, and no hash_strategy",
                     cap->view.shards);
        else if (cap->view.beam)
            snprintf(text, sizeof text, "a BEAM node has it too: set shards to %u", cap->view.shards);
        else
            snprintf(text, sizeof text, "%s: set shards to %u and strategy to %s",
                     excluded ? "this node differs from the others" : "a node differs from the others",
                     cap->view.shards, strategy);
        action_note(c, CLUSTER_NOTE_DISAGREE, excluded ? SELF : outlier, cap, cap->view.shards, text);
    } else if (cap->view.disagree) {
        action_note(c, CLUSTER_NOTE_AGREE, 0, cap, cap->view.shards, "");
    }
    cap->view.disagree = disagree;
    cap->view.excluded = excluded;
}

/* Finds the excluded nodes, and logs any change. beam_changed says that view.excludes_beam has just changed. */
static void views_check_agreement(struct cluster *c, struct cluster_cap *cap, const struct views_group *best,
                                  bool beam_changed)
{
    bool disagree = false;
    uint16_t outlier = NO_MEMBER;
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e == NULL || views_fits(cap, &c->members[slot], e))
            continue;
        disagree = true;
        if (outlier == NO_MEMBER || member_name_precedes(c, slot, outlier))
            outlier = slot;
    }
    if (!disagree && views_is_closed(cap) && best->nodes > 1) { /* C nodes cannot even route calls */
        disagree = true;
        outlier = best->lowest;
    }
    if (cap->view.excludes_beam && (!disagree || beam_changed)) {
        disagree = true;
        outlier = views_find_beam(c, cap);
    }
    const struct cluster_entry *own = views_visible(c, cap, SELF);
    bool excluded = own != NULL && (cap->refuses || !views_fits(cap, &c->members[SELF], own));
    disagree = disagree || excluded;
    if (disagree != cap->view.disagree || excluded != cap->view.excluded || beam_changed)
        views_log_agreement(c, cap, disagree, excluded, outlier);
}

/* Chooses the capability's strategy, shard count and store. Returns false if no node has it. */
static bool views_choose_placement(struct cluster *c, struct cluster_cap *cap)
{
    struct views_group groups[VIEW_GROUPS_MAX];
    uint32_t count = 0;
    bool beam = false;
    const struct cluster_entry *senior = seniority_choose(c, cap);
    const bool excluded_beam = cap->view.excludes_beam;
    cap->view.excludes_beam = views_find_beam(c, cap) != NO_MEMBER && views_is_durable(c, cap);
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        const bool is_beam = c->members[slot].kind == CLUSTER_BEAM;
        if (e == NULL || (beam && !is_beam) || (is_beam && cap->view.excludes_beam))
            continue;
        if (!is_beam && e != senior)
            continue;
        if (is_beam && !beam)
            count = 0; /* a BEAM node decides the options, so discard the C nodes counted so far */
        beam = is_beam;
        count = views_add_to_group(c, groups, count, e, slot);
    }
    if (count == 0)
        return false;
    const struct views_group *best = views_largest(c, groups, count);
    const uint32_t shards = best->shards;
    cap->view.strategy = (enum mesh_strategy)best->strategy;
    cap->view.beam = beam;
    if (cap->record_count != 0 && cap->record_count != shards)
        views_reset_records(c, cap);
    cap->view.shards = shards;
    views_choose_store(c, cap);
    views_choose_group(c, cap);
    views_check_agreement(c, cap, best, cap->view.excludes_beam != excluded_beam);
    return true;
}

/* ---- the view ---- */

static uint64_t views_weigh(const struct member *m, uint32_t weight)
{
    const struct siphash_key no_key = {0, 0};
    const uint64_t both[2] = {m->name_hash, weight};
    return siphash24(no_key, both, sizeof both);
}

/* Collects the active nodes. Returns the view's hash, a sum that is independent of their order. */
static uint64_t views_collect(struct cluster *c, struct cluster_cap *cap)
{
    uint64_t view = 0;
    if (cap->view.nodes == NULL)
        cap->view.nodes = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *cap->view.nodes);
    memset(cap->view.active, 0, sizeof cap->view.active);
    cap->view.node_count = 0;
    cap->view.damped_ms = 0;
    cap->view.awaits_proof = false;
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = views_visible(c, cap, slot);
        if (e == NULL || !views_fits(cap, &c->members[slot], e))
            continue;
        cap->view.awaits_proof = cap->view.awaits_proof || !views_in_group(cap, e);
        if (e->leaving || !views_in_group(cap, e))
            continue;
        cap->view.nodes[cap->view.node_count++] = slot;
        bit_set(cap->view.active, slot);
        view += views_weigh(&c->members[slot], e->weight);
        cap->view.damped_ms = max_u64(cap->view.damped_ms, c->members[slot].damped_ms);
    }
    if (cap->view.node_count == 0)
        return 0;
    view += (uint64_t)cap->view.shards << 8 | cap->view.strategy;
    return view != 0 ? view : 1;
}

/* Returns whether the shard records are still needed: to track snapshots or moves, or to serve now or after a drain. */
static bool views_needs_records(const struct cluster_cap *cap)
{
    bool needed = capability_is_registered(cap) || capability_rejoins(cap) || cap->has_orphans ||
                  cap->conflicts != NULL ||
                  cap->held + cap->claiming + cap->releasing + cap->queued + cap->busy_local + cap->busy_remote > 0;
    for (uint32_t s = 0; s < cap->record_count && !needed; s++)
        needed = cap->records[s].flags != 0;
    return needed;
}

void views_free_departed(struct cluster *c)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        struct cluster_cap *cap = c->capabilities[i];
        if (cap->records != NULL && cap->entries == 0 && !cap->view.any && !views_needs_records(cap))
            views_reset_records(c, cap);
    }
}

/* Clears the view of a capability that no node has. If this node once had it, the shard records stay, because they
 * track its orphaned snapshots. */
static void views_clear(struct cluster *c, struct cluster_cap *cap)
{
    if (!cap->view.any)
        return;
    cap->view.any = cap->view.disagree = cap->view.excluded = false;
    cap->view.store = cap->view.group = 0;
    views_release_ring(cap);
    if (cap->own.shards == 0)
        views_reset_records(c, cap);
    free(cap->view.nodes);
    cap->view.nodes = NULL;
    cap->view.node_count = cap->view.shards = 0;
    cap->view.hash = 0;
    memset(cap->view.active, 0, sizeof cap->view.active);
    action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
}

void views_refresh(struct cluster *c, struct cluster_cap *cap)
{
    if (!cap->view.stale)
        return;
    cap->view.stale = false;
    if (!views_choose_placement(c, cap)) {
        views_clear(c, cap);
        return;
    }
    bool first = !cap->view.any;
    cap->view.any = true;
    cap->replan = cap->reviews_seniority = true;
    uint64_t view = views_collect(c, cap);
    views_release_ring(cap); /* view.nodes is unsorted now, so get the ring anew; it may be in the cache */
    if (view == cap->view.hash && !first)
        return;
    cap->view.hash = view;
    yield_end(cap);
    if (cap->view.changed_ms + c->config.quiet_ms <= c->now_ms)
        cap->view.unsettled_ms = c->now_ms;
    cap->view.changed_ms = c->now_ms;
    cap->notify = true;
    action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
    c->dirty = true;
}

struct cluster_cap *views_find(struct cluster *c, mesh_bytes name)
{
    struct cluster_cap *cap = capability_find(c, name);
    if (cap != NULL)
        views_refresh(c, cap);
    return cap;
}

/* ---- the ring ---- */

struct views_named {
    mesh_bytes name; /* must be the first member */
    uint16_t slot;
};

/* Sorts view.nodes by name, as the ring numbers them, and writes names and weights in that order. */
static void views_sort_nodes(const struct cluster *c, struct cluster_cap *cap, mesh_bytes *names, uint32_t *weights)
{
    struct views_named *sorted = must_calloc(cap->view.node_count, sizeof *sorted);
    for (uint32_t i = 0; i < cap->view.node_count; i++)
        sorted[i] = (struct views_named){member_name(c, cap->view.nodes[i]), cap->view.nodes[i]};
    qsort(sorted, cap->view.node_count, sizeof *sorted, bytes_compare_items);
    for (uint32_t i = 0; i < cap->view.node_count; i++) {
        cap->view.nodes[i] = sorted[i].slot;
        names[i] = sorted[i].name;
        weights[i] = views_entry_of(&c->members[sorted[i].slot], cap)->weight;
        if (sorted[i].slot == SELF)
            cap->view.my_index = i;
    }
    free(sorted);
}

struct ring *views_ring(struct cluster *c, struct cluster_cap *cap)
{
    views_refresh(c, cap);
    if (cap->view.ring != NULL || cap->view.node_count == 0)
        return cap->view.ring;
    bool custom = cap->view.strategy == MESH_CUSTOM;
    if (custom && !(capability_is_registered(cap) && !cap->view.excluded && cap->own.place != NULL))
        return NULL;
    mesh_bytes *names = must_calloc(cap->view.node_count, sizeof *names);
    uint32_t *weights = must_calloc(cap->view.node_count, sizeof *weights);
    views_sort_nodes(c, cap, names, weights);
    if (!custom)
        cap->view.ring = rings_get(c->rings, cap->view.hash, cap->view.strategy, names, weights, cap->view.node_count,
                                   cap->view.shards);
    else if (ring_create(MESH_CUSTOM, names, weights, cap->view.node_count, cap->view.shards, cap->own.place,
                         cap->own.context, &cap->view.ring) != MESH_OK)
        cap->view.ring = NULL;
    free(weights);
    free(names);
    return cap->view.ring;
}

uint16_t views_owner(struct cluster *c, struct cluster_cap *cap, uint32_t shard)
{
    struct ring *ring = views_ring(c, cap);
    return ring != NULL && shard < cap->view.shards ? cap->view.nodes[ring_owner(ring, shard)] : NO_MEMBER;
}
