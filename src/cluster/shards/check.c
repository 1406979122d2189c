/* Invariants of the cluster state machine, which the simulator, the test kit and the fuzzer verify after each step.
 *
 * Counters and list pointers that are maintained incrementally are recomputed, and each shard's state is compared with
 * its flags and with the modules that track it. The invariants hold for any input from peers. */
#include "cluster/shards/busy.h"
#include "cluster/shards/claims.h"
#include "cluster/shards/migration.h"

#define INVARIANT(condition, text)                                                                                     \
    do {                                                                                                               \
        if (!(condition))                                                                                              \
            return text;                                                                                               \
    } while (0)

static const uint8_t check_legal_flags[] = {
    [SHARD_FREE] = SHARD_MIXED | SHARD_ORPHANS | SHARD_YIELDED | SHARD_GIVEN | SHARD_WIPED,
    [SHARD_CLAIMING] = SHARD_MIXED | SHARD_ORPHANS | SHARD_YIELDED | SHARD_GIVEN | SHARD_DEFERRED | SHARD_WIPED,
    [SHARD_HELD] = SHARD_MIXED | SHARD_PAUSED | SHARD_CONTESTED,
    [SHARD_RELEASING] = SHARD_MIXED | SHARD_ORPHANS | SHARD_YIELDED | SHARD_GIVEN | SHARD_PAUSED | SHARD_WIPED,
};

static const char *check_queue(const struct handoff *out)
{
    const struct migration *last = NULL;
    bool sent = true, priority = out->priority == NULL;
    size_t count = 0, bytes = 0, all_bytes = 0;
    for (const struct migration *p = out->first; p != NULL; last = p, p = p->next, count++) {
        sent = sent && p != out->unsent;
        priority = priority || (p == out->priority && !sent);
        bytes += sent ? migration_cost(p) : 0;
        all_bytes += p->is_grant ? 0 : migration_cost(p);
    }
    INVARIANT(last == out->last && sent == (out->unsent == NULL) && priority,
              "a hand-off queue's pointers are in its list");
    INVARIANT(count == out->count && all_bytes == out->bytes, "a hand-off queue counts its entries");
    INVARIANT(bytes == out->in_flight_bytes, "the bytes in flight are those sent and not acknowledged");
    return NULL;
}

static const char *check_members(const struct cluster *c)
{
    uint32_t links[LINK_READY + 1] = {0}, lost = 0, causes = 0, probes = 0, differing = 0;
    uint64_t digest = c->members[SELF].identity;
    const char *violated = NULL;
    for (uint16_t slot = 1; violated == NULL && slot < c->member_count; slot++) {
        const struct member *m = &c->members[slot];
        INVARIANT(linked(c, slot) || (m->entry_count == 0 && !m->probed), "a lost peer has no table and no probe");
        INVARIANT(linked(c, slot) || m->links.missing == NULL, "a lost peer has no list of links");
        INVARIANT(linked(c, slot) || (!m->partition.overdue && !m->partition.has_lost),
                  "only a linked peer is overdue or reports a loss");
        INVARIANT(is_ready(c, slot) || m->out.first == NULL, "snapshots are queued only for ready peers");
        for (uint32_t i = 0; m->kind == CLUSTER_C && i < m->entry_count; i++)
            INVARIANT(!bit_get(m->entries[i].capability->absent, slot), "a peer with a capability is not absent");
        links[m->link] += m->kind == CLUSTER_C;
        digest += linked(c, slot) && m->kind == CLUSTER_C ? m->identity : 0;
        differing += is_ready(c, slot) && m->links.digest != c->links.digest;
        lost += m->partition.lost;
        causes += (uint32_t)m->partition.overdue + m->partition.has_lost;
        probes += m->probed;
        violated = check_queue(&m->out);
    }
    INVARIANT(violated == NULL, violated);
    INVARIANT(links[LINK_OPEN] == c->peers.open && links[LINK_READY] == c->peers.ready,
              "open and ready links are counted");
    INVARIANT(digest == c->links.digest, "the digest is the sum of the linked C nodes");
    INVARIANT(c->links.recount || differing == c->links.differing, "peers with another digest are counted");
    INVARIANT(lost == c->partition.lost && causes == c->partition.causes, "partitioned peers are counted");
    INVARIANT(probes == c->pause.probes && (probes == 0 || c->pause.suspect),
              "open probes are counted, and make the node suspect");
    return NULL;
}

static const char *check_references(const struct cluster *c, const struct cluster_cap *cap)
{
    uint32_t entries = 0, queued = 0, active = 0;
    for (uint16_t slot = 0; slot < c->member_count; slot++) {
        const struct cluster_entry *e = c->members[slot].entries;
        for (uint32_t i = 0; i < c->members[slot].entry_count; i++) {
            INVARIANT(i == 0 || e[i - 1].capability->place < e[i].capability->place, "a table is sorted");
            entries += e[i].capability == cap;
        }
        for (const struct migration *p = c->members[slot].out.first; p != NULL; p = p->next)
            queued += p->cap == cap;
        active += bit_get(cap->view.active, slot);
    }
    INVARIANT(entries == cap->entries, "a capability counts its table entries");
    INVARIANT(queued == cap->queued, "a capability counts its queued snapshots");
    INVARIANT(active == cap->view.node_count, "a view counts its active nodes");
    INVARIANT(c->drain == DRAIN_NONE ? !capability_rejoins(cap) : cap->registration != REGISTRATION_ACTIVE,
              "a capability's phase agrees with the drain");
    return NULL;
}

static const char *check_shards(const struct cluster *c, const struct cluster_cap *cap)
{
    const uint16_t *reported = cap->backing != NULL && !cap->promises_changed ? cap->backing->reported : NULL;
    uint32_t held = 0, claiming = 0, releasing = 0, flags = 0;
    for (uint32_t s = 0; s < cap->record_count; s++) {
        const struct shard_record *record = &cap->records[s];
        INVARIANT(record->state <= SHARD_RELEASING && !(record->flags & ~check_legal_flags[record->state]),
                  "a shard's flags are legal in its state");
        if (record->state == SHARD_HELD)
            INVARIANT(record->promise == SELF && record->epoch != 0,
                      "a held shard is promised to this node and has an epoch");
        else
            INVARIANT(is_ready(c, record->promise) ||
                          (record->promise == NO_MEMBER && !(record->flags & SHARD_DEFERRED)),
                      "a promise names a ready peer");
        INVARIANT(!(record->flags & SHARD_PAUSED) || heal_awaits(cap, s),
                  "a shard is paused only while a heal awaits it");
        INVARIANT(!(record->flags & SHARD_WIPED) || record->promise == NO_MEMBER, "no C node has a wiped shard");
        INVARIANT(reported == NULL || reported[s] == record->promise, "a changed promise is due to be reported");
        held += record->state == SHARD_HELD;
        claiming += record->state == SHARD_CLAIMING;
        releasing += record->state == SHARD_RELEASING;
        flags |= record->flags;
    }
    INVARIANT(held == cap->held && claiming == cap->claiming && releasing == cap->releasing,
              "shards are counted by state");
    INVARIANT(!(flags & SHARD_ORPHANS) || cap->has_orphans,
              "a capability is flagged if a shard has orphaned snapshots");
    INVARIANT(!(flags & SHARD_YIELDED) || cap->yield_ms != 0, "a yielded shard has a deadline");
    return NULL;
}

static const char *check_claims(const struct cluster *c, const struct cluster_cap *cap)
{
    uint32_t claiming = 0;
    for (const struct claim *claim = cap->claims; claim != NULL; claim = claim->next) {
        uint32_t open = 0, peers = 0;
        for (uint32_t j = 0; j < claim->count; j++)
            peers += linked(c, claim->requests[j].peer);
        INVARIANT(peers == claim->count && peers == c->peers.open + c->peers.ready,
                  "a claim goes to every linked C node");
        for (uint32_t i = 0; i < claim->set.count; i++) {
            uint32_t missing = 0;
            if (claim->status[i] == CLAIM_ENDED)
                continue;
            for (uint32_t j = 0; j < claim->count; j++)
                missing += claim->requests[j].answers[i] != ANSWER_GRANTED;
            INVARIANT(missing == claim->missing[i], "a claim counts the missing grants of each shard");
            INVARIANT(cap->records[claim->set.at[i]].state == SHARD_CLAIMING,
                      "a shard in a claim is in the state claiming");
            open++;
        }
        INVARIANT(open == claim->remaining, "a claim counts its open shards");
        claiming += open;
    }
    INVARIANT(claiming == cap->claiming, "each claiming shard is in one claim");
    return NULL;
}

static const char *check_pacing(const struct cluster *c, const struct cluster_cap *cap)
{
    uint32_t shards = 0;
    for (const struct queued_claim *claim = cap->pacing.claims; claim != NULL; claim = claim->next) {
        INVARIANT(is_ready(c, claim->peer), "a queued claim has a ready peer");
        shards += claim->set.count;
    }
    INVARIANT(shards == cap->pacing.shards, "queued shards are counted");
    return NULL;
}

static const char *check_busy(const struct cluster *c, const struct cluster_cap *cap)
{
    uint32_t counts[2] = {0, 0};
    for (size_t i = 0; cap->busy != NULL && i < BUSY_BUCKETS; i++)
        for (const struct busy *b = cap->busy[i]; b != NULL; b = b->next) {
            INVARIANT(b->shard < cap->record_count && b->shard % BUSY_BUCKETS == i,
                      "a busy process is in its shard's bucket");
            INVARIANT(b->local ? b->source == SELF && b->node == SELF && !b->has_twin
                               : is_ready(c, b->source) && bit_get(b->senders, b->source),
                      "a busy process is local, or a ready peer owes its snapshot");
            for (uint16_t slot = 0; slot < c->member_count; slot++)
                INVARIANT(is_ready(c, slot) ||
                              !(bit_get(b->receivers, slot) || bit_get(b->senders, slot) || b->second_source == slot),
                          "a busy process refers only to ready peers");
            counts[b->local]++;
        }
    INVARIANT(counts[false] == cap->busy_remote && counts[true] == cap->busy_local, "busy processes are counted");
    return NULL;
}

/* Checks the per-peer sets of shards in cap->heals if `heal` is true, and otherwise those in cap->copies. */
static const char *check_peer_sets(const struct cluster *c, const struct cluster_cap *cap, bool heal)
{
    for (const struct peer_set *set = heal ? cap->heals : cap->copies; set != NULL; set = set->next) {
        uint32_t count = 0;
        for (uint32_t s = 0; s < cap->record_count; s++) {
            const struct shard_record *record = &cap->records[s];
            if (!bit_get(set->bits, s))
                continue;
            if (heal)
                INVARIANT(record->state == SHARD_RELEASING || record->flags & SHARD_PAUSED,
                          "a shard that a heal awaits is not served");
            else
                INVARIANT(record->state == SHARD_RELEASING || record->state == SHARD_CLAIMING,
                          "snapshots are copied only until their shard is free");
            count++;
        }
        INVARIANT(is_ready(c, set->peer) && count == set->count,
                  "a peer's set of shards is counted, and ends with the link");
    }
    return NULL;
}

static const char *check_conflicts(const struct cluster_cap *cap)
{
    size_t bytes = 0;
    for (uint32_t s = 0; s < cap->record_count; s++)
        for (const struct migration *p = cap->conflicts->of_shard[s]; p != NULL; p = p->next) {
            const struct shard_record *record = &cap->records[s];
            INVARIANT(p->shard == s && (record->state == SHARD_HELD || record->state == SHARD_RELEASING ||
                                        record->flags & SHARD_ORPHANS),
                      "a conflicting snapshot follows its shard");
            bytes += migration_cost(p);
        }
    INVARIANT(bytes == cap->conflicts->bytes, "the bytes of conflicting snapshots are counted");
    return NULL;
}

static const char *check_duplicates(const struct cluster *c, const struct duplicates *filter)
{
    for (size_t i = 0; i < DUPLICATE_BUCKETS; i++) {
        uint32_t count = 0;
        for (const struct duplicate *e = filter->first[i]; e != NULL; e = e->next, count++)
            INVARIANT(e->from == NO_MEMBER || is_ready(c, e->from), "duplicates are expected only from ready peers");
        INVARIANT(count == filter->count[i], "the duplicate filter counts its entries");
    }
    return NULL;
}

const char *cluster_check(const struct cluster *c)
{
    const char *violated = check_members(c);
    for (uint32_t i = 0; violated == NULL && i < c->capability_count; i++) {
        const struct cluster_cap *cap = c->capabilities[i];
        violated = check_references(c, cap);
        violated = violated ? violated : check_shards(c, cap);
        violated = violated ? violated : check_claims(c, cap);
        violated = violated ? violated : check_pacing(c, cap);
        violated = violated ? violated : check_busy(c, cap);
        violated = violated ? violated : check_peer_sets(c, cap, true);
        violated = violated ? violated : check_peer_sets(c, cap, false);
        violated = violated || cap->conflicts == NULL ? violated : check_conflicts(cap);
        violated = violated || cap->duplicates == NULL ? violated : check_duplicates(c, cap->duplicates);
    }
    return violated;
}
