/* The capabilities that the cluster state machine knows of: the entries in which nodes announce them, and this node's
 * record of each, with its view and its shards. ../state.h explains the terms. */
#ifndef CLUSTER_SHARDS_CAPABILITIES_CAPABILITIES_H
#define CLUSTER_SHARDS_CAPABILITIES_CAPABILITIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/shards/cluster.h"
#include "cluster/shards/database/database.h"
#include "cluster/shards/members/members.h"
#include "cluster/shards/message.h"
#include "cluster/shards/phases.h"

struct busy;
struct claim;
struct migration;
struct ring;

/* One entry of a node's table of capabilities. A new field must also be compared in capabilities_same_entry. */
struct cluster_entry {
    struct cluster_cap *capability;
    uint32_t shards;          /* the shard count with which the node has registered it */
    uint8_t strategy;         /* the node's enum mesh_strategy */
    uint8_t weight;           /* the node's share of the shards, relative to the other nodes */
    bool leaving;             /* the node is to be assigned no shards */
    uint64_t store, since_ms; /* the store's identity (0: none), and the Unix time of its first use */
    struct proof_state proof_state;
    bool durable;       /* the capability is known to have durable processes */
    uint64_t seniority; /* when this strategy and shard count were first used; the lowest value decides */
};

#define SENIORITY_NONE INT64_MAX /* the node's options are not the chosen ones, or not compared yet */

/* The value of since_ms for a store that was refused because other nodes use another one. It stays refused, even
 * after a restart: if it took over while those nodes are away, their saved state would appear lost. */
#define STORE_REFUSED UINT64_MAX

/* This is added to since_ms while the store has no process, so that every store with one counts as earlier. */
#define STORE_UNUSED (UINT64_C(1) << 62)

/* The store identity of a node that keeps snapshots in memory. It announces 0 instead until a peer has a real store. */
#define STORE_OF_MEMORY UINT64_C(1)

enum { STORE_NAME_MAX = 160 }; /* bytes; a longer name is truncated */

enum record_state {
    SHARD_FREE,      /* this node neither holds nor claims the shard */
    SHARD_CLAIMING,  /* this node has claimed the shard, and waits for the grants */
    SHARD_HELD,      /* this node holds the shard, so its processes may start here */
    SHARD_RELEASING, /* the shard's processes are ending; their snapshots go to the node in `promise`, if any */
};

enum record_flags {
    SHARD_ORPHANS = 1,   /* orphaned snapshots are stored here */
    SHARD_DEFERRED = 2,  /* send the orphans to the holder in `promise` only after this node's own claim has ended */
    SHARD_CONTESTED = 4, /* a peer has announced that it holds the shard too */
    SHARD_YIELDED = 8,   /* the shard was left to a BEAM node; no claim while this is set (yield.c) */
    SHARD_GIVEN = 16,    /* the shard was handed to the node in `promise`, which has not sent `hold` yet */
    SHARD_PAUSED = 32,   /* the shard is not served, and its release cannot end, until a peer's snapshots arrive */
    SHARD_MIXED = 64,    /* snapshots of other nodes have arrived since an older cluster was found */
    SHARD_WIPED = 128,   /* the shard's states were wiped for a BEAM node; no C node has had it since (yield.c) */
};

/* This node's record of one shard. `promise` is the presumed holder: SELF while the shard is held, otherwise the peer
 * that it was granted to (rule 5). `seq` is the number of that peer's claim. A promise ends with that peer's link.
 * check.c lists the legal flags of each state. */
struct shard_record {
    uint64_t epoch; /* the epoch of the hold while the shard is held; otherwise the clock when it was promised */
    uint32_t seq;
    uint16_t promise;
    uint8_t state; /* an enum record_state */
    uint8_t flags; /* a sum of enum record_flags */
};

enum { BUSY_BUCKETS = 64, DUPLICATE_BUCKETS = 64 };

/* The promises that a holder needs from a majority of the nodes (rule 11; backing.c). */
struct backing {
    uint16_t *reported;                    /* per shard, the node it was promised to at the last `backs` report */
    uint64_t *backed[CLUSTER_MEMBERS_MAX]; /* per peer, a bitmap of the shards that it promises to us; or NULL */
    uint64_t check_ms;                     /* when to recount the promises; UINT64_MAX: none is missing */
    uint64_t repeat_ms; /* when to resend `hold` to peers whose promise is missing; 0: there are none */
};

/* A received snapshot, of which a second copy may arrive. */
struct duplicate {
    struct duplicate *next;
    uint64_t epoch;    /* the snapshot's epoch */
    uint64_t until_ms; /* when the entry expires */
    uint64_t hash;     /* the snapshot's hash */
    uint32_t shard, module_len, id_len;
    uint16_t from;   /* the peer from which a copy is expected; NO_MEMBER: any peer */
    uint8_t bytes[]; /* the module's name, followed by the id */
};

/* A hash table, by shard, of recently received snapshots (duplicates.c). Each bucket is in order of arrival. */
struct duplicates {
    struct duplicate *first[DUPLICATE_BUCKETS];
    uint32_t count[DUPLICATE_BUCKETS];
};

/* The snapshots that wait to be merged with another state of their process (conflicts.c). */
struct conflicts {
    size_t bytes;                 /* their total size */
    struct migration *of_shard[]; /* a list for each shard */
};

/* The shards of a peer's claim that this node still serves, and will release in batches (pacing.c). */
struct queued_claim {
    struct queued_claim *next;
    struct shards set;
    uint64_t view; /* the hash of the capability's ring when the claim was last answered */
    uint32_t seq;  /* the number that the peer has given the claim */
    uint16_t peer; /* the slot of the claimer */
};

/* The release of claimed shards in batches (pacing.c). */
struct pacing {
    struct queued_claim *claims; /* the claims that are not fully answered yet */
    uint32_t shards;             /* the number of shards in all queued claims */
    uint64_t credit_ms;          /* the time that may still be spent waiting for processes to end */

    /* The remaining fields describe the last batch. */
    uint32_t batch;             /* the most shards that the batch could release */
    uint32_t ending;            /* the number of releases and busy processes that were under way before the batch */
    uint16_t peer;              /* the slot of the peer that gets its shards */
    uint64_t began_ms, ends_ms; /* the start and the end of the wait for the batch's processes to end */
    uint64_t bytes;             /* the size of the snapshots queued since the batch began */
};

/* The placement of a capability, which views_refresh derives from the tables of all linked nodes (views.c). A node is
 * *active* if it may be assigned shards. */
struct capability_view {
    bool stale;         /* a table entry has changed, so the view is outdated; capabilities/table.c sets this */
    bool any;           /* some node has the capability, even if it is leaving */
    bool disagree;      /* some nodes have other options, and are excluded */
    bool excluded;      /* this node has other options, and may not serve the capability */
    bool awaits_proof;  /* some nodes are inactive only until they prove that they share the database */
    bool beam;          /* a BEAM node has the capability too, and takes part */
    bool excludes_beam; /* a BEAM node has it too, but is excluded, because it cannot read durable states */
    enum mesh_strategy strategy; /* the chosen way to assign shards to nodes */
    uint32_t shards;             /* the chosen shard count; 0: no node has the capability */
    uint64_t store;              /* the chosen store, which excludes nodes with another one; 0: no node has one */
    uint64_t group;              /* the group of nodes proven to share the store; others are inactive. 0: none */

    uint16_t *nodes;                /* the slots of the active nodes, sorted by name once the ring is built */
    uint32_t node_count;            /* the length of `nodes` */
    uint64_t active[CLUSTER_WORDS]; /* `nodes` as a bitmap */
    uint64_t hash;                  /* the hash of the ring's inputs; 0: no node is active */
    struct ring *ring;              /* the assignment of shards to `nodes`; NULL: it is not built yet */
    uint32_t my_index;              /* this node's index in the ring; UINT32_MAX: it is not in it */

    uint64_t changed_ms;   /* when `hash` last changed */
    uint64_t unsettled_ms; /* when the current series of changes began; quiet_ms without a change ends a series */
    uint64_t damped_ms;    /* no rebalancing happens until this time, because an active node's link was flapping */
};

/* A capability that this node or a peer has. The members are grouped by the file that writes them. */
struct cluster_cap {
    /* Its place in the table of capabilities (capabilities/table.c). */
    char *name;         /* the capability's name; owned */
    uint64_t name_hash; /* the hash of the name, for the cluster's capability_index */
    uint32_t len;       /* the length of `name` */
    uint32_t place;     /* this record's index in the cluster's `capabilities` */
    uint32_t entries;   /* the number of members' table entries that point to this record */

    /* This node's registration (capabilities/table.c). */
    enum registration_phase registration; /* whether this node has the capability, or is leaving it: see phases.h */
    struct cluster_capability own;        /* the options with which this node has registered it */
    uint64_t store_since_ms;              /* the Unix time since which this node uses its store, or STORE_REFUSED */
    bool was_durable;                     /* the capability has turned out to have durable processes */
    bool was_durable_by_default;          /* like was_durable, but for cluster_capability.durable_by_default */
    /* The capability is durable only by default, and a BEAM node has it too. So this node leaves it to the BEAM nodes,
     * and announces itself as `leaving`. */
    bool refuses;

    /* The age of this node's options (seniority.c). */
    uint64_t seniority;     /* the value for this node's table entry, as in struct cluster_entry */
    bool reviews_seniority; /* the view was refreshed, so seniority_update must recompute `seniority` */

    struct capability_view view;
    struct capability_proof proof;
    struct capability_outage outage;

    /* The shards. views.c allocates the records, and each file that moves shards updates them. */
    struct shard_record *records;       /* one record for each shard, or NULL */
    uint32_t record_count;              /* the length of `records` */
    uint32_t held, claiming, releasing; /* the numbers of records in each of these states */

    /* The shards that this node wants (plan.c, yield.c, claims.c). */
    bool replan;        /* claims may have to be opened or dropped; any file may set this */
    uint64_t move_ms;   /* when rebalancing is due; UINT64_MAX: never */
    bool moves_pending; /* more shards are to be claimed once the current batch has arrived */
    uint64_t yield_ms;  /* when shards left to a BEAM node may be claimed again; 0: there are none */
    /* This node has a store, and has already checked whether BEAM nodes served all shards before it joined
     * (yield_wipe). */
    bool has_entered;
    struct claim *claims; /* the list of this node's open claims */
    bool follows_loss;    /* a peer was lost, which the next CLUSTER_HOLD reports */

    /* The claims of peers (grants.c, pacing.c, backing.c). */
    uint64_t blocked[CLUSTER_WORDS]; /* a bitmap of the peers whose claims we answered `refused` or `promised` */
    bool notify;                     /* the peers in `blocked` must be sent `again`; any file may set this */
    struct pacing pacing;            /* the claimed shards that are released in batches */
    bool promises_changed;           /* a shard's promise has changed since the last backing_report */
    struct backing *backing;         /* the peers' promises to this node, under the policy `majority`; or NULL */

    /* The hand-offs under way (handoff.c, progress.c, busy.c). */
    uint32_t queued;      /* the number of this capability's entries in the hand-off queues */
    uint64_t report_ms;   /* when the next progress report is due; 0: no hand-off is under way */
    uint32_t reports;     /* the progress reports sent since a release ended or a snapshot was acknowledged */
    struct busy **busy;   /* a hash table of the busy processes, by shard; or NULL */
    uint32_t busy_local;  /* the number of its processes that are busy on this node */
    uint32_t busy_remote; /* the number of its processes that are busy on a peer, which owes their snapshots */

    /* The orphaned snapshots (handoff.c, grants.c). */
    bool has_orphans;         /* some record may have SHARD_ORPHANS */
    bool unmapped_orphans;    /* orphaned snapshots are stored here, but `records` is NULL and cannot flag them */
    bool announce_orphans;    /* orphaned snapshots must be offered to the peers in the next run */
    uint32_t orphan_releases; /* how often a shard that was not held was released to pass on its orphans */

    /* The recovery from a partition. */
    struct peer_set *heals;         /* per peer, the held shards whose snapshots are awaited from it (heal.c) */
    struct peer_set *copies;        /* per peer, the shards in release whose snapshots it also gets (orphans.c) */
    struct duplicates *duplicates;  /* the filter of duplicate snapshots, or NULL (duplicates.c) */
    struct conflicts *conflicts;    /* the queued conflicting snapshots, or NULL (conflicts.c) */
    uint64_t absent[CLUSTER_WORDS]; /* a bitmap of the peers that were lost with the capability (takers.c) */
};

static inline mesh_bytes capability_name(const struct cluster_cap *cap)
{
    return (mesh_bytes){cap->name, cap->len};
}

/* Returns whether cap is not NULL, and has a record for each shard that the message's sender has. */
static inline bool capability_fits(const struct cluster_cap *cap, const struct cluster_message *m)
{
    return cap != NULL && cap->record_count != 0 && cap->record_count == message_number(m, F_SHARDS);
}

/* Returns whether the capability is in this node's table, even if it is leaving. */
static inline bool capability_is_registered(const struct cluster_cap *cap)
{
    return cap->registration == REGISTRATION_ACTIVE || cap->registration == REGISTRATION_LEAVING ||
           cap->registration == REGISTRATION_DRAINING;
}

/* Returns whether the capability is leaving this node, or has left it. */
static inline bool capability_is_withdrawn(const struct cluster_cap *cap)
{
    return cap->registration != REGISTRATION_NONE && cap->registration != REGISTRATION_ACTIVE;
}

/* Returns whether cluster_undrain would make the capability active again. */
static inline bool capability_rejoins(const struct cluster_cap *cap)
{
    return cap->registration == REGISTRATION_DRAINING || cap->registration == REGISTRATION_DRAINED;
}

static inline void record_promise(struct cluster_cap *cap, struct shard_record *record, uint16_t slot)
{
    cap->promises_changed |= record->promise != slot;
    record->promise = slot;
    if (slot != NO_MEMBER)
        record->flags &= (uint8_t)~SHARD_WIPED;
}

/* Returns whether peers may regard this node as the shard's holder until it sends `yield`. False during a claim: the
 * claim ends with `hold` or `yield` anyway, and an earlier `yield` would cancel the grants that it has collected. */
static inline bool record_needs_yield(const struct shard_record *record)
{
    return record->flags & SHARD_GIVEN && record->state != SHARD_CLAIMING;
}

/* table.c: which node has which capability */
struct cluster_cap *capability_find(const struct cluster *c, mesh_bytes name);
struct cluster_cap *capability_get(struct cluster *c, mesh_bytes name); /* creates it if needed; NULL at the limit */
bool capabilities_valid_name(mesh_bytes name);
bool capabilities_add_entry(struct cluster_entry *entries, uint32_t *count, struct cluster_entry entry);
void capabilities_drop_entries(struct cluster_entry *entries, uint32_t count);
void capabilities_set_entries(struct cluster *c, struct member *m, struct cluster_entry *entries, uint32_t count);
void capabilities_set_store(struct member *m, mesh_bytes name);
void capabilities_forget(struct cluster *c, uint16_t slot); /* drops the table of a peer whose link is down */
void capabilities_announce_own(struct cluster *c); /* rebuilds this node's entries, and schedules their announcement */
void capabilities_run(struct cluster *c);
void capabilities_free_all(struct cluster *c);

/* encoding.c: the wire format of the table of capabilities */
void capabilities_put_entries(struct cluster *c, struct writer *w);
void capabilities_send_table(struct cluster *c); /* sends this node's capabilities to all C peers */
int capabilities_receive_table(struct cluster *c, uint16_t slot, const struct cluster_message *m);

/* hello.c: the first message on a link, and shards with two holders */
void capabilities_send_hello(struct cluster *c, uint16_t slot);
int capabilities_receive_hello(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void capabilities_merge_holds(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot,
                              uint64_t clock);
void capabilities_receive_keep(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);

/* takers.c: whether this node is the last one of a capability */
void takers_link_down(struct cluster *c, uint16_t slot); /* call before the peer's table is dropped */
void takers_forget(struct cluster *c, uint16_t slot);    /* ends the peer's absence from all capabilities */
/* Call for each entry of a C peer's new table, before that replaces the old one. */
void takers_note_entry(struct cluster *c, struct cluster_cap *cap, uint16_t slot);

#endif
