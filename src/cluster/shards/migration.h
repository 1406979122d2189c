/* A migrating snapshot: the key and state of a process in one allocation, while the cluster owns it and no runtime
 * does. */
#ifndef CLUSTER_SHARDS_MIGRATION_H
#define CLUSTER_SHARDS_MIGRATION_H

#include "cluster/shards/state.h"

#define MIGRATION_UNCHANGED INT64_MIN

struct migration {
    struct migration *next;
    struct cluster_cap *cap;
    uint64_t epoch;
    int64_t changed_ms; /* when the state last changed, by this node's clock; or MIGRATION_UNCHANGED */
    uint64_t due_ms;    /* a conflicting state is not delivered earlier */
    uint32_t shard;
    uint32_t seq, last_claim; /* grant: the claim that it grants, and this node's last claim at the time */
    union {
        uint32_t parcel;          /* the sequence number of the message that has carried it */
        uint32_t orphan_releases; /* grant: that count of its capability when it was queued */
    };
    uint32_t module_len, id_len, snapshot_len; /* snapshot_len 0: only reports that the process has ended */
    bool is_grant;
    bool awake, stateless, exact, deleted; /* as in struct cluster_state */
    uint8_t bytes[];
};

/* Returns a copy, which the caller frees. */
struct migration *migration_create(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                                   const struct cluster_state *state);

/* Unpack a migration. The results point into p, and the state's age is as of now. */
struct cluster_key migration_key(const struct migration *p);
struct cluster_state migration_state(const struct cluster *c, const struct migration *p);

/* Returns the bytes that a migration counts towards limits. */
size_t migration_cost(const struct migration *p);

/* Marks the state as older than any other change, unless its shard has SHARD_MIXED (rule 10). */
void migration_outdate(const struct cluster *c, struct migration *p);

#endif
