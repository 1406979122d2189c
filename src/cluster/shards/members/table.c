/* The table of members, which are this node and its peers: their slots, the start and end of their links, and the
 * quorum. It tells the other files of the state machine about each change of a link.
 *
 * Flap damping: after two or more link failures within a minute, a member causes no rebalancing for a time that doubles
 * with each failure. A node learns of its own failures from its peers, since it may have been restarted. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"
#include "base/util/siphash.h"
#include "base/util/utf8.h"
#include "cluster/shards/state.h"

enum {
    FLAP_MS = 60000, /* link failures older than this are forgotten */
    DAMPING_MAX_MS = 30000,
    INDEX_SIZE = 4096,
};

static const struct siphash_key member_no_key = {0, 0};

uint64_t members_hash_name(mesh_bytes name)
{
    return siphash24(member_no_key, name.data, name.len);
}

uint64_t members_identity_of(uint64_t name_hash, uint32_t creation)
{
    const uint64_t both[2] = {name_hash, creation};
    uint64_t identity = siphash24(member_no_key, both, sizeof both);
    return identity != 0 ? identity : 1;
}

/* ---- slots ---- */

static uint16_t *members_index_cell(const struct cluster *c, mesh_bytes name, uint64_t hash)
{
    for (uint32_t i = (uint32_t)hash % INDEX_SIZE;; i = (i + 1) % INDEX_SIZE) {
        uint16_t slot = c->peers.index[i];
        if (slot == NO_MEMBER || (c->members[slot].name_hash == hash && bytes_compare(member_name(c, slot), name) == 0))
            return &c->peers.index[i];
    }
}

uint16_t member_find(const struct cluster *c, mesh_bytes name)
{
    return name.len == 0 ? NO_MEMBER : *members_index_cell(c, name, members_hash_name(name));
}

/* The lookup uses the hash table, since scanning all slots for each node of a peer's list would be quadratic. */
bool members_is_linked(const struct cluster *c, uint64_t hash, uint64_t identity)
{
    for (uint32_t i = (uint32_t)hash % INDEX_SIZE; c->peers.index[i] != NO_MEMBER; i = (i + 1) % INDEX_SIZE) {
        const uint16_t slot = c->peers.index[i];
        if (c->members[slot].identity == identity)
            return slot == SELF || c->members[slot].link != LINK_DOWN;
    }
    return false;
}

/* Rebuilds the hash table of member names, after a slot was reused for another node. */
static void members_reindex(struct cluster *c)
{
    memset(c->peers.index, 0xff, INDEX_SIZE * sizeof *c->peers.index);
    for (uint16_t slot = 0; slot < c->member_count; slot++)
        *members_index_cell(c, member_name(c, slot), c->members[slot].name_hash) = slot;
}

/* Frees and returns the slot that has been down longest, or NO_MEMBER if all are linked. */
static uint16_t members_reuse_slot(struct cluster *c)
{
    uint16_t oldest = NO_MEMBER;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (c->members[slot].link == LINK_DOWN &&
            (oldest == NO_MEMBER || c->members[slot].down_ms < c->members[oldest].down_ms))
            oldest = slot;
    if (oldest != NO_MEMBER) {
        partition_forget(c, oldest);
        takers_forget(c, oldest);
        free(c->members[oldest].name);
        c->members[oldest] = (struct member){.name = NULL};
    }
    return oldest;
}

static uint16_t members_add_slot(struct cluster *c, mesh_bytes name)
{
    bool reused = c->member_count == CLUSTER_MEMBERS_MAX;
    uint16_t slot = reused ? members_reuse_slot(c) : c->member_count;
    if (slot == NO_MEMBER)
        return NO_MEMBER;
    struct member *m = &c->members[slot];
    m->name = must_copy(name.data, name.len);
    m->len = (uint32_t)name.len;
    m->name_hash = members_hash_name(name);
    if (reused) {
        members_reindex(c);
    } else {
        *members_index_cell(c, name, m->name_hash) = slot;
        c->member_count++;
    }
    return slot;
}

void members_init(struct cluster *c, mesh_bytes name, uint32_t creation)
{
    c->members = must_calloc(CLUSTER_MEMBERS_MAX, sizeof *c->members);
    c->peers.index = must_calloc(INDEX_SIZE, sizeof *c->peers.index);
    memset(c->peers.index, 0xff, INDEX_SIZE * sizeof *c->peers.index);
    members_add_slot(c, name);
    struct member *self = &c->members[SELF];
    self->creation = creation;
    self->identity = members_identity_of(self->name_hash, creation);
    c->peers.quorum = c->config.majority_of < 2;
    members_init_links(c);
    origin_init(c);
}

void members_fini(struct cluster *c)
{
    members_fini_links(c);
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        free(c->members[slot].name);
        free(c->members[slot].entries);
        free(c->members[slot].store);
    }
    free(c->members);
    free(c->peers.index);
}

/* ---- links ---- */

static uint64_t members_damped_until(const struct cluster *c, uint64_t downs)
{
    const struct retry_policy damping = {.first_ms = c->config.quiet_ms, .max_ms = DAMPING_MAX_MS};
    return downs < 2 ? 0 : c->now_ms + min_u64(retry_delay_ms(&damping, min_u64(downs, 8), 0), DAMPING_MAX_MS);
}

/* A peer with neither a capability nor the policy `majority` is only a client, and has no vote. */
bool members_is_voter(const struct cluster *c, uint16_t slot)
{
    const struct member *m = &c->members[slot];
    return is_ready(c, slot) && (m->entry_count > 0 || m->backs);
}

uint32_t members_count_voters(const struct cluster *c)
{
    uint32_t count = 1;
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        count += members_is_voter(c, slot);
    return count;
}

static void members_check_quorum(struct cluster *c)
{
    bool quorum = c->config.majority_of == 0 || 2 * members_count_voters(c) > c->config.majority_of;
    if (quorum == c->peers.quorum)
        return;
    c->peers.quorum = quorum;
    action_note(c, quorum ? CLUSTER_NOTE_QUORUM : CLUSTER_NOTE_QUORUM_LOST, 0, NULL, c->config.majority_of, "");
    plan_review_all(c);
    for (uint32_t i = 0; !quorum && i < c->capability_count; i++)
        busy_supersede(c, c->capabilities[i], NO_MEMBER);
}

/* Clears a member's state from its previous link, because another program or release may have taken the name. */
static void members_reset(struct member *m)
{
    assert(m->link == LINK_DOWN && m->entries == NULL && m->store == NULL && m->pieces == NULL && m->out.first == NULL);
    *m = (struct member){.name = m->name,
                         .len = m->len,
                         .name_hash = m->name_hash,
                         .downs = m->downs,
                         .down_ms = m->down_ms,
                         .partition.lost = m->partition.lost,
                         .delay.shift_ms = INT64_MAX};
}

int cluster_link_up(struct cluster *c, mesh_bytes name, uint32_t creation, enum cluster_kind kind, uint16_t *peer)
{
    size_t characters;
    if (name.len == 0 || name.len > RING_NAME_MAX_BYTES || !utf8_count(name.data, name.len, &characters))
        return MESH_EBADNAME;
    uint16_t slot = member_find(c, name);
    if (slot == SELF || (slot != NO_MEMBER && c->members[slot].link != LINK_DOWN))
        return MESH_EEXISTS;
    if (slot == NO_MEMBER)
        slot = members_add_slot(c, name);
    if (slot == NO_MEMBER)
        return limit_refuse(c->config.limits, LIMIT_NODES, MESH_ELIMIT);
    struct member *m = &c->members[slot];
    const bool returned = m->downs > 0 && m->creation == creation;
    members_reset(m);
    m->returned = returned;
    m->up_ms = c->now_ms;
    m->creation = creation;
    m->identity = members_identity_of(m->name_hash, creation);
    m->kind = kind;
    m->announces_ms = kind == CLUSTER_BEAM ? c->now_ms + c->config.claim_ms : 0;
    m->link = kind == CLUSTER_C ? LINK_OPEN : LINK_READY;
    m->damped_ms = c->now_ms - m->down_ms < FLAP_MS ? members_damped_until(c, m->downs) : 0;
    if (kind == CLUSTER_C) {
        c->peers.first_link_ms = c->peers.ever_linked ? c->peers.first_link_ms : c->now_ms;
        c->peers.last_link_ms = c->now_ms;
        c->peers.ever_linked = true;
        fencing_link_up(c);
        c->peers.open++;
        members_links_changed(c, m->identity);
        capabilities_send_hello(c, slot);
        claims_link_up(c, slot);
    }
    c->dirty = true;
    *peer = slot;
    return MESH_OK;
}

bool cluster_may_share_capability(const struct cluster *c, uint16_t peer)
{
    const struct member *m = &c->members[peer];
    for (uint32_t i = 0; m->kind == CLUSTER_C && i < m->entry_count; i++)
        if (capability_is_registered(m->entries[i].capability))
            return true;
    return m->link == LINK_OPEN;
}

bool cluster_peer_serves(const struct cluster *c, uint16_t peer)
{
    return c->members[peer].kind == CLUSTER_C && c->members[peer].entry_count > 0;
}

void cluster_link_down(struct cluster *c, uint16_t peer)
{
    struct member *m = &c->members[peer];
    if (!linked(c, peer))
        return;
    assert(m->kind != CLUSTER_C || (m->link == LINK_OPEN ? c->peers.open : c->peers.ready) > 0);
    partition_link_down(c, peer);
    takers_link_down(c, peer);
    if (m->kind == CLUSTER_C)
        *(m->link == LINK_OPEN ? &c->peers.open : &c->peers.ready) -= 1;
    m->link = LINK_DOWN;
    m->downs = c->now_ms - m->down_ms < FLAP_MS && m->downs > 0 ? m->downs + 1 : 1;
    m->down_ms = c->now_ms;
    members_forget_list(c, peer);
    members_end_probe(c, peer);
    capabilities_forget(c, peer);
    if (m->kind == CLUSTER_C) {
        backing_link_changed(c, peer);
        handoff_link_down(c, peer);
        grants_link_down(c, peer);
        claims_link_down(c, peer);
        heal_link_down(c, peer);
        members_links_changed(c, 0 - m->identity);
        members_check_quorum(c);
    } else if (m->kind == CLUSTER_BEAM) {
        grants_link_down(c, peer);
        yield_end_all(c);
    }
    c->dirty = true;
}

/* Marks a peer as ready, because its hello has arrived. */
void members_set_ready(struct cluster *c, uint16_t slot, uint32_t version, uint64_t digest, uint64_t downs)
{
    struct member *m = &c->members[slot];
    assert(m->link == LINK_OPEN && m->kind == CLUSTER_C && c->peers.open > 0);
    m->link = LINK_READY;
    m->version = version;
    c->peers.open--;
    c->peers.ready++;
    partition_peer_ready(c, slot);
    if (m->returned)
        takers_forget(c, slot);
    members_set_first_digest(c, slot, digest);
    backing_link_changed(c, slot);
    struct member *self = &c->members[SELF];
    if (downs < FLAP_MS)
        self->damped_ms = max_u64(self->damped_ms, members_damped_until(c, downs));
    members_check_quorum(c);
}

/* ---- the run ---- */

bool members_may_claim(const struct cluster *c)
{
    return c->links.synced && boot_is_done(c) && c->peers.quorum && !c->pause.suspect && c->drain == DRAIN_NONE;
}

void members_run(struct cluster *c)
{
    boot_run(c);
    members_check_quorum(c); /* a peer's new table may have changed the number of voters */
    members_run_links(c);
    members_check_suspect(c);
    origin_run(c);
    wake_by(c, c->links.announce_ms);
    wake_by(c, c->links.check_ms);
}
