/* Decides whether this node is the last one of a capability, or whether a *taker* should get its states when it leaves.
 *
 * A node is the last one only if each C peer with the capability has left in order, by removing it from its table. A
 * peer whose link has ended before that is *absent*. A crash cannot be told from a cut, and even a refused connection
 * may come from a proxy, so time does not end an absence. It ends when
 *
 * - the same run of the peer returns, whose table then tells what it has;
 * - a later run of the peer announces the capability;
 * - a node with a new name, linked since the loss, announces the capability, and so replaces the peer.
 *
 * BEAM and hidden nodes take no states, so they never count.
 *
 * A node that starts during a cut has lost no peer. So a configured one that it has never reached, and that may be
 * running, counts as absent for every capability. */
#include <stdio.h>

#include "cluster/shards/state.h"

/* Returns the first absent peer that was lost by until_ms, or NO_MEMBER. */
static uint16_t takers_find_absent(const struct cluster *c, const struct cluster_cap *cap, uint64_t until_ms)
{
    for (uint16_t slot = 1; slot < c->member_count; slot++)
        if (bit_get(cap->absent, slot) && c->members[slot].down_ms <= until_ms)
            return slot;
    return NO_MEMBER;
}

void takers_link_down(struct cluster *c, uint16_t slot)
{
    const struct member *m = &c->members[slot];
    for (uint32_t i = 0; m->kind == CLUSTER_C && i < m->entry_count; i++)
        bit_set(m->entries[i].capability->absent, slot);
}

void takers_forget(struct cluster *c, uint16_t slot)
{
    for (uint32_t i = 0; i < c->capability_count; i++)
        bit_clear(c->capabilities[i]->absent, slot);
}

void takers_note_entry(struct cluster *c, struct cluster_cap *cap, uint16_t slot)
{
    const struct member *m = &c->members[slot];
    const bool may_replace = m->downs == 0 && !views_listed(c, cap, slot);
    const uint16_t absent = may_replace ? takers_find_absent(c, cap, m->up_ms) : slot;
    if (absent != NO_MEMBER)
        bit_clear(cap->absent, absent);
}

void cluster_set_unreached(struct cluster *c, const char *name)
{
    if (name[0] != '\0' || c->peers.open == 0) /* a peer that was just reached has yet to announce its capabilities */
        snprintf(c->unreached, sizeof c->unreached, "%s", name);
}

static bool takers_has_orphans(const struct cluster_cap *cap)
{
    for (uint32_t s = 0; cap->has_orphans && s < cap->record_count; s++)
        if (cap->records[s].flags & SHARD_ORPHANS)
            return true;
    return cap->unmapped_orphans;
}

struct cluster_takers cluster_takers_of(struct cluster *c, mesh_bytes capability)
{
    struct cluster_takers takers = {.kind = CLUSTER_NO_TAKER};
    const struct cluster_cap *cap = views_find(c, capability);
    if (cap == NULL)
        return takers;
    for (uint16_t slot = 1; slot < c->member_count; slot++) {
        if (!is_ready(c, slot) || !views_listed(c, cap, slot))
            continue;
        takers.kind = CLUSTER_LINKED_TAKER;
        if (bit_get(cap->view.active, slot))
            return takers;
    }
    const uint16_t absent = takers_find_absent(c, cap, UINT64_MAX);
    const mesh_bytes lost = absent != NO_MEMBER ? member_name(c, absent) : mesh_str(c->unreached);
    if (lost.len > 0)
        takers = (struct cluster_takers){CLUSTER_LOST_TAKER, lost, takers_has_orphans(cap)};
    return takers;
}
