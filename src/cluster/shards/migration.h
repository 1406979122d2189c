/* A migrating snapshot: the key and state of a process in one allocation. The cluster state machine owns it while it
 * waits in a hand-off queue or in the queue of conflicts. In a hand-off queue, an entry may also be a grant. */
#ifndef CLUSTER_SHARDS_MIGRATION_H
#define CLUSTER_SHARDS_MIGRATION_H

#include "cluster/shards/state.h"

#define MIGRATION_UNCHANGED INT64_MIN

struct migration {
    struct migration *next;
    struct cluster_cap *cap;
    uint64_t epoch;
    int64_t changed_ms; /* when the state last changed, by this node's clock; or MIGRATION_UNCHANGED */
    uint64_t due_ms;    /* the earliest time at which a conflicting state is delivered */
    uint64_t barrier;   /* in a hand-off queue: the barrier that must pass before the entry is sent, or 0 */
    uint32_t shard;
    uint32_t seq, last_claim; /* for a grant: the claim that it answers, and our latest claim when it was queued */
    union {
        uint32_t parcel;          /* the sequence number of the `parcel` that has carried the snapshot */
        uint32_t orphan_releases; /* for a grant: cap->orphan_releases at the time when it was queued */
    };
    uint32_t module_len, id_len, snapshot_len; /* snapshot_len 0: the entry only ends the peer's wait */
    uint32_t ties_len;
    bool is_grant;
    bool awake, stateless, exact, deleted, has_checkpoint; /* as in struct cluster_state */
    uint8_t bytes[];
};

/* Copies a key and a state into a new migration, which the caller frees. */
struct migration *migration_create(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                                   const struct cluster_state *state);

/* Return the key and the state of a migration. The results point into p, and the state's age is as of now. */
struct cluster_key migration_key(const struct migration *p);
struct cluster_state migration_state(const struct cluster *c, const struct migration *p);

/* Returns the bytes that a migration counts towards limits. */
size_t migration_cost(const struct migration *p);

/* Marks the state as older than any other, unless its shard has received snapshots from other nodes (rule 10). */
void migration_outdate(const struct cluster *c, struct migration *p);

#endif
