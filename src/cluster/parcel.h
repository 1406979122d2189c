/* The state of a process while the cluster has it, and no runtime. */
#ifndef CLUSTER_PARCEL_H
#define CLUSTER_PARCEL_H

#include "cluster/state.h"

#define PARCEL_UNCHANGED INT64_MIN

struct parcel {
    struct parcel *next;
    struct cluster_cap *cap;
    uint64_t epoch;
    int64_t changed_ms; /* by this node's clock; PARCEL_UNCHANGED */
    uint32_t shard;
    uint32_t seq, mine; /* a marker: the claim that is granted here, and this node's last claim then */
    uint32_t run;       /* the message that it was sent in; a marker: cap->regiven when it was made */
    uint32_t module_len, id_len, snapshot_len; /* snapshot_len 0: only to say that the process has ended */
    bool marker;
    bool awake, exact; /* as in struct cluster_state */
    uint8_t bytes[];
};

/* A copy, which free ends. */
struct parcel *parcel_of(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                         const struct cluster_state *state);

/* Views of what it holds; the age is as of now. */
struct cluster_key parcel_key(const struct parcel *p);
struct cluster_state parcel_state(const struct cluster *c, const struct parcel *p);

/* The bytes that it counts for, against limits. */
size_t parcel_cost(const struct parcel *p);

/* It counts as changed before everything else, unless states of others have come to its shard: founded.c. */
void parcel_outdate(const struct cluster *c, struct parcel *p);

#endif
