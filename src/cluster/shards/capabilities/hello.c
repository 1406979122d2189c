/* The `hello` that opens a link. Besides the sender's table of capabilities, it lists its held and orphaned shards, so
 * this file decides which of two holders keeps a shard (rule 6). */
#include <assert.h>

#include "cluster/shards/state.h"

static void capabilities_held_shards(const struct cluster_cap *cap, struct shards *set)
{
    for (uint32_t s = 0; cap->held > 0 && s < cap->record_count; s++)
        if (cap->records[s].state == SHARD_HELD)
            shards_push(set, s);
}

/* Writes the hello's list of held shards (F_HOLDS) or of shards with orphaned snapshots (F_LEFT), by capability. */
static void capabilities_put_sets(struct cluster *c, struct writer *w, enum cluster_field f)
{
    for (uint32_t i = 0; i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        LOCAL_SHARDS(set);
        if (f == F_HOLDS)
            capabilities_held_shards(cap, &set);
        else
            orphans_collect(c, cap, &set);
        if (set.count > 0)
            writer_set_item(w, f, capability_name(cap), cap->record_count, &set, cap->record_count);
    }
    writer_end_list(w, f);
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
    writer_number(&w, F_DIGEST, c->links.digest);
    writer_number(&w, F_DOWNS, recent ? m->downs : 0);
    writer_number(&w, F_NOW, c->now_ms);
    origin_put(c, &w, &c->origins.own);
    writer_number(&w, F_ROOM, handoff_announced_room(c));
    writer_number(&w, F_KNOWS, MESSAGE_KNOWS_REQUIRED | (c->config.majority_of != 0 ? MESSAGE_KNOWS_BACKING : 0));
    capabilities_put_entries(c, &w);
    capabilities_put_sets(c, &w, F_HOLDS);
    capabilities_put_sets(c, &w, F_LEFT);
    action_send(c, slot, &w);
}

enum capabilities_outcome {
    OUTCOME_NONE, /* no message needs to be sent */
    OUTCOME_KEPT,
    OUTCOME_LOST,
    OUTCOME_GIVEN, /* this node gave the shard to a third node, but peers may still regard it as the holder */
};

/* Handles a peer's announcement that it holds a shard. If this node holds the shard too, the node that the ring assigns
 * it to keeps it. If that is neither of them, the node with the lower name keeps it (rule 6). */
static enum capabilities_outcome capabilities_resolve_hold(struct cluster *c, struct cluster_cap *cap, uint32_t shard,
                                                           uint16_t slot, uint64_t clock)
{
    struct shard_record *record = &cap->records[shard];
    if (record->state == SHARD_HELD) {
        if (rule_off(c, RULE_CONFLICT))
            return OUTCOME_NONE;
        uint16_t owner = views_owner(c, cap, shard);
        bool mine = owner == SELF || (owner != slot && member_name_precedes(c, SELF, slot));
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
    c->totals.conflicts += lost->count;
    action_note(c, CLUSTER_NOTE_CONFLICT, slot, cap, lost->count, "");
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, lost);
    for (uint32_t i = 0; i < lost->count; i++)
        grants_release(c, cap, lost->at[i], slot, 0);
}

/* Handles a peer's announcement, in its hello or a `hold`, that it holds these shards. */
void capabilities_merge_holds(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot,
                              uint64_t clock)
{
    LOCAL_SHARDS(lost);
    LOCAL_SHARDS(kept);
    LOCAL_SHARDS(given);
    struct shards *lists[] = {[OUTCOME_KEPT] = &kept, [OUTCOME_LOST] = &lost, [OUTCOME_GIVEN] = &given};
    assert(is_ready(c, slot));
    views_records(cap);
    for (uint32_t i = 0; i < set->count; i++) {
        enum capabilities_outcome outcome = capabilities_resolve_hold(c, cap, set->at[i], slot, clock);
        if (outcome != OUTCOME_NONE)
            shards_push(lists[outcome], set->at[i]);
    }
    action_send_set(c, NO_MEMBER, OP_YIELD, cap, &given);
    capabilities_yield(c, cap, &lost, slot);
    action_send_set(c, slot, OP_KEEP, cap, &kept);
    busy_offer(c, cap, set, slot);
    handoff_offer(c, cap, slot);
    backing_report(c, cap, slot);
    cap->replan = true;
    action_shard(c, CLUSTER_WAKE, cap, CLUSTER_ALL, 0);
}

/* Handles `keep`: sends the peer the snapshots that it requests. If both nodes have decided to keep a shard, because
 * their views differ, the node with the lower name keeps it. */
void capabilities_receive_keep(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot)
{
    LOCAL_SHARDS(lost);
    LOCAL_SHARDS(kept);
    const bool lower = member_name_precedes(c, slot, SELF);
    handoff_copy(c, cap, set, slot);
    for (uint32_t i = 0; i < set->count; i++) {
        struct shard_record *record = &cap->records[set->at[i]];
        if (record->state != SHARD_HELD) {
            orphans_send(c, cap, set->at[i], slot);
            continue;
        }
        if (lower)
            shards_push(&lost, set->at[i]);
        else
            heal_await(c, cap, set->at[i], slot);
        if (!lower && !(record->flags & SHARD_CONTESTED))
            shards_push(&kept, set->at[i]); /* this node has not sent the peer `keep` for the shard yet */
        record->flags |= SHARD_CONTESTED;
    }
    capabilities_yield(c, cap, &lost, slot);
    action_send_set(c, slot, OP_KEEP, cap, &kept);
}

static int capabilities_read_sets(struct cluster *c, uint16_t slot, const struct cluster_message *m,
                                  enum cluster_field f)
{
    struct items it = message_items(m, f);
    LOCAL_SHARDS(set);
    struct set_item item;
    int error = MESH_OK;
    while (message_next_set_item(&it, RING_SHARDS_MAX, &item, &error)) {
        const uint32_t total = item.number;
        if (total == 0 || shards_read(item.set, total, &set) != MESH_OK)
            return MESH_EBADTERM;
        if (f == F_HOLDS && set.count > 0)
            boot_note_holder(c);
        struct cluster_cap *cap = capability_find(c, item.name);
        if (cap != NULL && f == F_LEFT && cap->record_count == total)
            orphans_await(c, cap, &set, slot);
        if (cap == NULL || f == F_LEFT)
            continue;
        views_refresh(c, cap);
        if (cap->view.shards == total)
            capabilities_merge_holds(c, cap, &set, slot, message_number(m, F_CLOCK));
    }
    return error;
}

/* Returns the highest protocol version that both nodes speak, or 0 if there is none. */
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

/* Returns why a peer with this hello cannot be a member, or NULL if it can. No other place judges a peer's release. */
static const char *capabilities_refusal(const struct cluster_message *m, uint32_t version)
{
    if (version == 0)
        return "it speaks no version of the protocol that is known here; upgrade a cluster one release at a time";
    if ((message_number(m, F_KNOWS) & MESSAGE_KNOWS_REQUIRED) != MESSAGE_KNOWS_REQUIRED)
        return "its release is too old; upgrade it to 0.6 first, or stop it";
    return NULL;
}

int capabilities_receive_hello(struct cluster *c, uint16_t slot, const struct cluster_message *m)
{
    const uint32_t version = capabilities_common_version(m);
    const char *refusal = capabilities_refusal(m, version);
    if (c->members[slot].link != LINK_OPEN)
        return MESH_EBADTERM;
    if (refusal != NULL) {
        boot_refuse_peer(c, slot, refusal);
        return MESH_OK;
    }
    int error = capabilities_receive_table(c, slot, m);
    if (error)
        return error;
    c->members[slot].backs = (message_number(m, F_KNOWS) & MESSAGE_KNOWS_BACKING) != 0;
    members_set_ready(c, slot, version, message_number(m, F_DIGEST), message_number(m, F_DOWNS));
    c->members[slot].proof.met = true;
    origin_receive(c, slot, m);
    c->members[slot].room = message_number(m, F_ROOM);
    error = capabilities_read_sets(c, slot, m, F_HOLDS);
    error = error ? error : capabilities_read_sets(c, slot, m, F_LEFT);
    if (c->members[slot].returned || message_items(m, F_HOLDS).remaining > 0)
        heal_begin_rejoin(c, slot);
    claims_peer_ready(c);
    return error;
}
