/* Internal data and functions of the cluster state machine (cluster.h), grouped by the file that implements them.
 *
 * Terms: a member is this node or a peer, and its slot is its index in `members`. A C peer is ready once its hello has
 * arrived. A process is busy if it was inside a handler when its shard was released. A snapshot is orphaned if it is
 * stored at a node that does not hold its shard. Rule numbers refer to docs/internals/protocol.md. */
#ifndef CLUSTER_SHARDS_STATE_H
#define CLUSTER_SHARDS_STATE_H

#include "base/term/block.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "cluster/shards/cluster.h"
#include "cluster/shards/message.h"
#include "cluster/shards/phases.h"

enum {
    SELF = 0, /* this node's slot */
    NO_MEMBER = UINT16_MAX,
    RULE_SYNCED = 3,
    RULE_PROMISE = 5,
    RULE_CONFLICT = 6,
    RULE_HEAL = 9,
    RULE_ORIGIN = 10,
    RULE_BACKING = 11,
    BEAM_SHARDS = 4096,
    CLUSTER_WORDS = CLUSTER_MEMBERS_MAX / 64,
};

enum member_link {
    LINK_DOWN,
    LINK_OPEN, /* the link is up, but the hello has not arrived */
    LINK_READY,
};

enum proof_status {
    PROOF_PROVEN,
    PROOF_UNPROVEN, /* the database awaits a proof: the node keeps its shards, but trusts no save */
    PROOF_REFUTED,  /* the node uses another database, and may not serve the capability */
};

/* How far a node has proven that it uses the same database as a capability's other nodes (proof_state.c). */
struct proof_state {
    uint64_t group; /* identifies the nodes that have proven to share a database; 0: the node does no proofs */
    uint32_t term;  /* the number of elections that the group has held */
    uint8_t status; /* enum proof_status */
};

/* One entry of a node's table of capabilities. A new field must also be compared in capabilities_same_entry. */
struct cluster_entry {
    struct cluster_cap *capability;
    uint32_t shards;
    uint8_t strategy, weight;
    bool leaving;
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

struct migration;

/* The hand-off queue to one peer: sent and unacknowledged snapshots, followed by unsent snapshots and grants. */
struct handoff {
    struct migration *first, *last;
    struct migration *unsent;   /* the first unsent entry, or NULL */
    struct migration *priority; /* the last unsent entry that handoff_add_busy put ahead, or NULL */
    size_t in_flight_bytes;     /* the bytes that were sent and are not acknowledged yet */
    size_t bytes;               /* those, and the bytes of the unsent snapshots */
    size_t lead_bytes;          /* how much more than a window may be queued, to fill the link despite barriers */
    uint64_t busy_ms, idle_ms;  /* when in_flight_bytes last rose from 0, and when an `ack` last brought it back */
    uint32_t count;
    uint32_t last_parcel; /* the sequence number of the last parcel */
    uint32_t pieces;      /* the `piece` messages that are not acknowledged yet */
};

enum store_trouble {
    TROUBLE_STALLED = 1,   /* the node has failed to write to its database */
    TROUBLE_WENT_BACK = 2, /* the node's database lacks one of its earlier commits */
};

/* The steps of a proof that two nodes share a database (stamps.c), for the asking side and for the replying side. */
enum stamps_ask { ASK_NONE, ASK_WANTED, ASK_WRITING, ASK_SENDING, ASK_SENT, ASK_ANSWERED, ASK_READING };
enum stamps_reply { REPLY_NONE, REPLY_WANTED, REPLY_WRITING, REPLY_SENDING };

enum stamps_result { STAMPS_UNKNOWN, STAMPS_SAME, STAMPS_DIFFERENT };

/* The polls that ask a peer to write while this node's database fails (outage.c). */
struct outage_poll {
    bool is_open;         /* the last one is not answered yet */
    uint64_t sent_ms;     /* when the last one was sent; 0: none was */
    uint64_t decisive_ms; /* this node cedes if one from this time on is answered; 0: it is not set yet */
};

/* A member's database session, and the proofs that it shares this node's database. Zeroed when its link ends. */
struct member_proof {
    uint64_t session; /* identifies the member's connection to its database; 0: none */
    uint8_t trouble;  /* enum store_trouble */
    bool met;         /* the link is new, and the two nodes have not compared their databases yet */

    enum stamps_ask ask;
    uint64_t asked, answer; /* the stamp that this node sent in `prove`, and the peer's stamp from `proof` */
    bool answer_saw;
    uint64_t overdue_ms;       /* the deadline for the peer's `proof`, after which it counts as stalled; 0: none */
    enum stamps_result result; /* the proof's result, valid for the current sessions of both nodes */
    uint8_t misses;            /* consecutive proofs that have failed */
    uint64_t retry_ms;         /* the earliest time for the next request */

    enum stamps_reply reply;
    uint64_t request; /* the stamp that the peer sent in `prove` */
    bool request_saw;

    struct outage_poll poll;
};

/* The state of this node's database accesses, which read and write the stamps for proofs (stamps.c). */
struct proofs {
    uint64_t stamp;       /* the last number that this node has tried to write to the database as its stamp */
    bool busy;            /* a database access (CLUSTER_STAMP) is in progress */
    bool writes;          /* the access in progress writes a stamp */
    bool outdated;        /* the node has reconnected to the database since that access began */
    bool must_write;      /* the next access must write, even if no peer needs a stamp */
    bool has_written;     /* a stamp has been written on the current database connection */
    bool is_replaced;     /* the database may have been replaced by a copy, and the proofs are still pending */
    uint32_t failures;    /* consecutive failed accesses */
    uint64_t retry_ms;    /* when to try again after a failure */
    uint64_t stall_ms;    /* the deadline for the database's answer, after which this node is stalled; 0: none */
    uint64_t troubled_ms; /* stamps_check_access does nothing before this time */
    bool stamps_changed;  /* stamps_run has messages to send or an access to start */
    uint64_t review_ms;   /* when proof_state_run must next review the capabilities */
    bool notifies;        /* CLUSTER_TRUST must be emitted, even if no capability's `trust` has changed */
    bool doubts;          /* some capability's store is not proven to be shared (not CLUSTER_TRUSTED) */
};

/* Whether this node uses the same database as the other nodes of one capability (proof_state.c). */
struct capability_proof {
    struct proof_state state; /* the group, term and status that this node announces */
    bool outside;             /* this node has not joined the view's group, and announces itself as `proving` */
    enum cluster_trust trust; /* whether saves can be relied on, as last reported by CLUSTER_TRUST */
    uint64_t pending_ms;      /* when `trust` ceased to be CLUSTER_TRUSTED */
    bool pending_logged;      /* the current wait for a proof has been logged */
    uint64_t election_ms;     /* when the nodes began to vote on which database is the right one; 0: no vote */
};

/* Whether this node has ceded one capability to its peers, because its database has failed (outage.c). */
struct capability_outage {
    bool is_ceded;       /* this node has ceded the capability, and announces itself as `leaving` */
    uint64_t ceded_ms;   /* when it last ceded the capability */
    uint64_t give_up_ms; /* when the next CLUSTER_GIVE_UP is due */
};

/* The failures of this node's database (outage.c). */
struct outage {
    bool fails;           /* as last reported by cluster_set_store_failing */
    uint64_t works_ms;    /* the first write of a stamp since the last failure; 0: there was none */
    uint64_t wrote_ms;    /* the latest write of a stamp */
    uint64_t write_ms;    /* when a node that has ceded a capability writes the next one */
    uint64_t hold_ms;     /* for how long writes must succeed before that node takes part again */
    uint64_t returned_ms; /* when it last did so; 0: never, or it has ceded since */
};

/* How a peer's set of links compares with this node's (members/links.c). A *digest* is the hash of such a set. */
struct member_links {
    uint64_t digest;        /* the digest that the peer has last announced */
    uint64_t digest_ms;     /* when `digest` last changed */
    uint64_t differs_ms;    /* when `digest` began to differ from this node's; 0: they are equal */
    uint64_t requested_ms;  /* when this node last requested the peer's list of links; 0: never */
    uint64_t listed;        /* the digest of the `list` from which `missing` was computed; 0: there was none */
    uint64_t *missing;      /* the identities of the nodes that the peer is linked to and this node was not */
    uint32_t missing_count; /* the length of `missing` */
    bool relist;            /* this node has lost a link since that `list` came, so `missing` may be incomplete */
};

/* How long a peer's messages take to arrive, as estimated from the times that they carry (members/pause.c). */
struct member_delay {
    int64_t shift_ms;   /* our clock minus the peer's, measured with the link's fastest message; INT64_MAX: unknown */
    bool shift_guessed; /* shift_ms is an estimate, from a message that waited while this node was paused */
    uint64_t late_ms;   /* how much longer the peer's last message took than its fastest one */
};

/* The ways in which a peer can be the cause of a partition (partition.c). */
struct member_partition {
    bool lost;         /* the link is down, and the peer may still be serving */
    bool overdue;      /* a wait between this node and the peer timed out, and the peer has been silent since */
    bool has_lost;     /* the peer reports that it has lost peers */
    uint64_t heard_ms; /* when the peer's last message arrived */
};

/* This node or a peer. The members are grouped by the file that writes them. */
struct member {
    /* The node and its link (members/table.c). */
    char *name;              /* the node's name; NULL: the slot is empty */
    uint32_t len;            /* the length of `name` */
    uint32_t creation;       /* the number that distinguishes the starts of a node with this name */
    enum member_link link;   /* whether the link is up, and whether the hello has arrived */
    enum cluster_kind kind;  /* whether the peer is a C node, a BEAM node or a hidden one */
    uint32_t version;        /* the agreed protocol version */
    uint64_t name_hash;      /* the SipHash-2-4 of the name */
    uint64_t identity;       /* a hash of the name and the creation, which differs for each start of a node */
    uint32_t downs;          /* the number of recent failures of the link */
    uint64_t up_ms, down_ms; /* when the link last came up, and when it last ended */
    uint64_t damped_ms;      /* flap damping: the member causes no rebalancing until this time */
    bool returned;           /* this creation of the peer was linked before, so it has not just started */

    /* The announcements of its hello and its table (capabilities/). */
    uint64_t counter;              /* the version of the member's capability table */
    struct cluster_entry *entries; /* the member's capabilities, sorted by cluster_cap.place */
    uint32_t entry_count;          /* the length of `entries` */
    uint64_t announces_ms; /* a BEAM node that has not listed its capabilities yet may do so until then; else 0 */
    char *store;           /* the name of the member's store, for error messages, or NULL */
    bool backs;            /* the peer has the policy `majority` */
    uint64_t room;         /* the most snapshot bytes that the peer takes per message */

    /* Its part in this node's boot (boot.c). */
    bool in_doubt;   /* the peer is starting, and a node that it has not reached may be running */
    bool is_refused; /* its hello was refused, so the link is closing, and its messages are ignored */

    /* The hand-offs to and from it (handoff.c, progress.c). */
    struct handoff out;            /* the snapshots and grants that are queued for the peer */
    struct handoff_pieces *pieces; /* the start of a large snapshot, received in `piece` messages; or NULL */
    uint64_t progress_ms;          /* when a hand-off to or from this peer last made progress */

    bool probed; /* the peer has not answered the probe that this node sent after a pause (members/pause.c) */
    bool older;  /* the peer has announced an older cluster than ours (origin.c) */
    struct member_links links;
    struct member_delay delay;
    struct member_partition partition;
    struct member_proof proof;
};

/* The index and the counts of the table of members (members/table.c). */
struct cluster_peers {
    uint16_t *index;        /* a hash table of slots by name; NO_MEMBER marks an empty cell */
    uint32_t open;          /* the number of linked C peers whose hello has not arrived */
    uint32_t ready;         /* the number of linked C peers whose hello has arrived */
    bool ever_linked;       /* this node has had a link to a C node */
    uint64_t first_link_ms; /* when the first such link came up */
    uint64_t last_link_ms;  /* when the latest such link came up */
    bool quorum;            /* this node and its peers are a majority, or the policy needs none */
};

/* A node that peers are linked to and this node is not. */
struct unlinked_node {
    uint64_t name_hash, identity; /* as in struct member */
    char *name;                   /* the node's name; owned */
    uint32_t creation;            /* the node's creation, from the peer's list */
    uint64_t since_ms;            /* when a peer first listed the node, plus the pauses of this node since then */
    uint64_t dial_ms;             /* when CLUSTER_DIAL is next due */
    bool reported;                /* the node has been logged as unreachable */
};

/* This node's set of links, and how it compares with those of the peers (rule 3; members/links.c). */
struct cluster_links {
    uint64_t digest;      /* the sum of the identities of this node and its linked C peers */
    uint64_t changed_ms;  /* when `digest` last changed */
    uint64_t topology_ms; /* when the digest of this node or of a peer last changed */

    uint64_t announced;    /* the digest that was last sent to the peers; 0: the next one is sent even if it is equal */
    uint64_t announce_ms;  /* when the next announcement is due; UINT64_MAX: none is */
    uint64_t announced_ms; /* when the last announcement was due */
    uint32_t batch_ms;     /* for how long link changes were collected before the latest announcement */
    struct block *list;    /* the encoded `list` message, kept because many peers may request it; or NULL */
    uint64_t list_digest;  /* the value of `digest` when `list` was encoded */

    bool synced;                    /* this node is linked to all its peers' peers, or has waited join_ms for them */
    uint64_t check_ms;              /* when to recompute `synced`; UINT64_MAX: never */
    uint32_t differing;             /* the number of ready peers whose digest differs from this node's */
    bool recount;                   /* `differing` is out of date, and must be recounted */
    struct unlinked_node *unlinked; /* the nodes that peers are linked to and this node is not */
    uint32_t unlinked_count;        /* the length of `unlinked` */
};

/* The last time that this node did not run for more than suspect_ms, and its recovery from that (members/pause.c). */
struct cluster_pause {
    bool suspect;            /* the node does not serve, because peers may have taken its shards during the pause */
    uint64_t length_ms;      /* how long the pause lasted */
    uint64_t resumed_ms;     /* when the pause ended */
    uint64_t nonce;          /* the number of the pause, which tells the answers to its probes from earlier ones */
    uint32_t probes;         /* the number of unanswered probes */
    uint32_t expected_peers; /* the number of C peers that the node waits for before it serves again */
    uint64_t alone_ms;       /* when the node stops waiting for those peers */
};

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
    SHARD_WIPED = 128,   /* its states were wiped for a BEAM node, and no C node has had it since (yield.c) */
};

/* This node's record of one shard. `promise` is the presumed holder: SELF while the shard is held, otherwise the peer
 * that it was granted to (rule 5). `seq` is the number of that peer's claim. A promise ends with that peer's link.
 * check.c lists the legal flags of each state. */
struct shard_record {
    uint64_t epoch; /* the epoch of the hold while the shard is held; otherwise the clock when it was promised */
    uint32_t seq;
    uint16_t promise;
    uint8_t state;
    uint8_t flags;
};

enum { BUSY_BUCKETS = 64, DUPLICATE_BUCKETS = 64 };

struct backing {
    uint16_t *reported;                    /* per shard, the node it was promised to at the last `backs` report */
    uint64_t *backed[CLUSTER_MEMBERS_MAX]; /* per peer, a bitmap of the shards that it promises to us; or NULL */
    uint64_t check_ms;                     /* when to recount the promises; UINT64_MAX: none is missing */
    uint64_t repeat_ms; /* when to resend `hold` to peers whose promise is missing; 0: there are none */
};

struct duplicate {
    struct duplicate *next;
    uint64_t epoch, until_ms;
    uint64_t hash; /* the snapshot's hash */
    uint32_t shard, module_len, id_len;
    uint16_t from; /* the peer from which a copy is expected; NO_MEMBER: any peer */
    uint8_t bytes[];
};

/* A hash table, by shard, of recently received snapshots (duplicates.c). Each bucket is in order of arrival. */
struct duplicates {
    struct duplicate *first[DUPLICATE_BUCKETS];
    uint32_t count[DUPLICATE_BUCKETS];
};

struct conflicts {
    size_t bytes;
    struct migration *of_shard[];
};

/* The shards of a peer's claim that this node still serves, and will release in batches (pacing.c). */
struct queued_claim {
    struct queued_claim *next;
    struct shards set;
    uint64_t view; /* the hash of the capability's ring when the claim was last answered */
    uint32_t seq;
    uint16_t peer;
};

struct pacing {
    struct queued_claim *claims;
    uint32_t shards;    /* the number of shards in all queued claims */
    uint64_t credit_ms; /* the time that may still be spent waiting for processes to end */

    /* The remaining fields describe the last batch. */
    uint32_t batch;  /* the most shards that the batch could release */
    uint32_t ending; /* the number of releases and busy processes that were under way before the batch */
    uint16_t peer;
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
    bool was_durable_by_default;          /* the same, for cluster_capability.durable_by_default */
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
    bool replan;          /* claims may have to be opened or dropped; any file may set this */
    uint64_t move_ms;     /* when rebalancing is due; UINT64_MAX: never */
    bool moves_pending;   /* more shards are to be claimed once the current batch has arrived */
    uint64_t yield_ms;    /* when shards left to a BEAM node may be claimed again; 0: there are none */
    bool has_entered;     /* this node has a store, and has looked whether BEAM nodes had all shards before it came */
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

/* The peer that was last refused for its release. */
struct incompatible {
    uint16_t slot;     /* the peer's slot */
    uint64_t until_ms; /* the peer counts as running until this time */
    uint64_t log_ms;   /* the next such refusal before this time is not logged */
};

/* The evidence from which a starting node decides when it may make its first claim (rule 8; boot.c). */
struct cluster_boot {
    enum boot_phase phase;        /* how far the boot has come: see phases.h */
    bool discovered;              /* discovery has delivered a result */
    uint64_t discovered_ms;       /* when it delivered the first one */
    bool knows_cluster;           /* the first discovery has ended, and its nodes have announced their capabilities */
    bool in_doubt;                /* a node that this one has not reached may be running */
    bool met_established;         /* some peer has reported that it is CLUSTER_ESTABLISHED */
    bool peer_holds;              /* some peer's hello has listed a held shard */
    bool peer_claims;             /* some peer has sent `claim` or `hold` */
    enum cluster_refusal refusal; /* whether peers refuse this node's connections, as last reported by the caller */
    uint64_t barred_ms;           /* in BOOT_REFUSED, the earliest time at which requests begin to fail */
    struct incompatible incompatible;
};

/* Whether other nodes may have states of the processes that run here (partition.c). */
struct cluster_partition {
    uint32_t lost;      /* the number of members whose flag `lost` is set */
    uint32_t causes;    /* how many of the members' flags `overdue` and `has_lost` are set */
    uint64_t lost_ms;   /* when a peer was last lost */
    uint64_t began_ms;  /* when the latest partition began */
    uint64_t healed_ms; /* when the partition ends, if none of its causes remains */
};

/* Whether some linked nodes are not linked to each other (rule 12; partial.c). */
struct cluster_partial {
    bool in_effect;      /* a peer's links have differed from this node's for long enough to count as such a case */
    bool reroutes;       /* a request is parked because it has used up its hops */
    uint64_t reroute_ms; /* the earliest time at which parked requests are routed again */
};

/* The wait of requests for more links to return, after this node was cut off (heal.c). */
struct cluster_rejoin {
    uint64_t until_ms; /* the deadline of the wait; 0: requests do not wait */
    uint64_t ended_ms; /* when the last wait ended */
};

/* The renewal of fencing tokens (fencing.c). */
struct cluster_fencing {
    uint64_t renewal;        /* the fencing token that the held shards get at the next renewal, or 0 */
    uint32_t vacancies;      /* the number of lost peers that no new node has replaced yet */
    bool replaced;           /* a lost peer has returned or been replaced since the last renewal */
    uint64_t outnumbered_ms; /* when the linked nodes last outnumbered the lost ones; earlier losses are ignored */
    uint32_t most_peers;     /* the most peers that were linked at once since outnumbered_ms */
};

/* The origin of a cluster: its first node, and when that started. */
struct origin {
    uint64_t founder; /* the identity of the first node, as in struct member */
    int64_t ms;       /* when the first node started, by this node's clock; may be negative */
};

/* The origins by which this node tells whether it has met an older cluster (rule 10; origin.c). */
struct cluster_origins {
    struct origin own;       /* the origin of this node's cluster */
    struct origin oldest;    /* the oldest origin found. While its founder is another, this node is joining it */
    uint64_t oldest_seen_ms; /* when a peer was last found to belong to an older cluster */
};

/* The barriers that entries of the hand-off queues wait for, numbered from 1 (handoff.c; cluster_begin_barrier). */
struct cluster_barriers {
    uint64_t wanted; /* the highest barrier that an entry waits for */
    uint64_t begun;  /* the highest barrier that has begun */
    uint64_t passed; /* the highest barrier that has passed */
};

struct action_queued; /* an entry of the queue of actions, defined in actions.c */

/* The actions that the state machine has emitted, and that its caller has yet to carry out (actions.c). */
struct cluster_actions {
    struct action_queued *first, *last; /* the queue, oldest first; both are NULL if it is empty */
    struct action_queued *current;      /* the action that the caller has taken last, and may still read; or NULL */
    struct action_queued *spare;        /* a list of free entries, for reuse */
    uint32_t spare_count;               /* the length of that list */
};

/* The counters of struct cluster_stats that cannot be derived from the current state. */
struct cluster_totals {
    uint64_t claims;        /* the shards that this node has claimed (claims.c) */
    uint64_t claims_forced; /* the shards that it has taken after their claim timed out (claims.c) */
    uint64_t conflicts;     /* the shards that it has lost to a second holder (capabilities/hello.c) */
    uint64_t delivered;     /* the snapshots and pieces that peers have acknowledged (handoff.c) */
};

/* The state machine. The members are grouped by the file that writes them; the embedded structs name theirs. */
struct cluster {
    /* The settings and the clocks (cluster.c). */
    struct cluster_config config; /* config.name is empty; the node's name is in members[SELF] */
    uint64_t now_ms, wall_ms;     /* the monotonic time and the Unix time of the last cluster_begin */
    uint64_t clock;               /* the hybrid logical clock: Unix ms << 16 | counter */
    uint64_t backlog_ms;          /* the age of the oldest message that has arrived but is not handled yet */
    bool closed;                  /* cluster_close has ended the exchange of states, with or without a drain */
    struct rings *rings;          /* the cache of rings: the one of `config`, or else own_rings */
    struct rings own_rings;

    /* The time of the next run. Any file may bring it forward, with wake_by or `dirty`. */
    uint64_t wake_ms; /* when the next timer is due; UINT64_MAX: none is set */
    uint64_t idle_ms; /* when to run even if nothing is due, so that idling is not taken for a pause */
    bool dirty;       /* a run is needed before wake_ms */

    /* The table of members (members/table.c). */
    struct member *members; /* an array of CLUSTER_MEMBERS_MAX members, indexed by slot */
    uint16_t member_count;  /* all slots in use are below this number */
    struct cluster_peers peers;

    /* The table of capabilities (capabilities/). */
    struct cluster_cap **capabilities; /* the capabilities that this node knows of */
    uint32_t capability_count;         /* the length of `capabilities` */
    uint16_t *capability_index;        /* a hash table by name; a cell has an index into `capabilities` plus 1, or 0 */
    bool table_changed;                /* this node's table has changed, and is not announced yet */
    enum drain_phase drain;            /* whether this node is giving up all its capabilities: see phases.h */
    bool keeps_unclaimed;              /* a drain keeps serving the shards that no other node can take */
    char unreached[RING_NAME_MAX_BYTES + 1]; /* a node that may be running: see cluster_set_unreached */

    uint32_t claim_seq;   /* the number of this node's latest claim (claims.c) */
    uint64_t progress_ms; /* when a hand-off to or from this node last made or reported progress (progress.c) */

    struct cluster_boot boot;
    struct cluster_links links;
    struct cluster_pause pause;
    struct cluster_partition partition;
    struct cluster_partial partial;
    struct cluster_rejoin rejoin;
    struct cluster_fencing fencing;
    struct cluster_origins origins;
    struct cluster_barriers barriers;
    struct proofs proofs;
    struct outage outage;
    struct cluster_actions actions;
    struct cluster_totals totals;
};

static inline bool rule_off(const struct cluster *c, unsigned rule)
{
    return c->config.rules_off >> rule & 1;
}

/* Returns whether the peer is a C node whose hello has arrived. Only such peers claim and grant shards. */
static inline bool is_ready(const struct cluster *c, uint16_t slot)
{
    return slot != SELF && slot < c->member_count && c->members[slot].link == LINK_READY &&
           c->members[slot].kind == CLUSTER_C;
}

static inline bool linked(const struct cluster *c, uint16_t slot)
{
    return slot != SELF && slot < c->member_count && c->members[slot].link != LINK_DOWN;
}

static inline mesh_bytes member_name(const struct cluster *c, uint16_t slot)
{
    return (mesh_bytes){c->members[slot].name, c->members[slot].len};
}

static inline bool member_name_precedes(const struct cluster *c, uint16_t a, uint16_t b)
{
    return bytes_compare(member_name(c, a), member_name(c, b)) < 0;
}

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

/* Returns whether the node had served alone, and has had to stop because an existing cluster refuses it. */
static inline bool boot_is_revoked(const struct cluster *c)
{
    return c->boot.phase == BOOT_REVOKED;
}

/* Returns whether requests fail because peers have refused this node. */
static inline bool boot_is_barred(const struct cluster *c)
{
    return c->boot.phase == BOOT_BARRED || boot_is_revoked(c);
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

static inline void wake_by(struct cluster *c, uint64_t ms)
{
    if (ms < c->wake_ms)
        c->wake_ms = ms;
}

/* actions.c: each function enqueues an action, with a copy of its arguments */
void action_add(struct cluster *c, struct cluster_action a); /* any kind but CLUSTER_SEND */
/* Sends the writer's message to a peer, and frees it. NO_MEMBER means all linked C nodes, even before their hello. */
void action_send(struct cluster *c, uint16_t peer, struct writer *w);
void action_send_ack(struct cluster *c, uint16_t peer, struct writer *w); /* action_send with `acknowledges` set */
struct block *action_message(struct writer *w); /* moves the message into a new block, and frees the writer */
void action_send_block(struct cluster *c, uint16_t peer, struct block *block); /* takes over the reference */
/* Sends a set of shards to a peer, or to all (NO_MEMBER). An empty set is not sent, except in a `backs` message. */
void action_send_set(struct cluster *c, uint16_t peer, enum op op, const struct cluster_cap *cap,
                     const struct shards *set);
void action_shard(struct cluster *c, enum cluster_action_kind kind, const struct cluster_cap *cap, uint32_t shard,
                  uint64_t epoch);
void action_snapshot(struct cluster *c, enum cluster_action_kind kind, uint16_t peer, const struct cluster_key *key,
                     const struct cluster_state *state);
void action_note(struct cluster *c, enum cluster_note note, uint16_t peer, const struct cluster_cap *cap,
                 uint64_t number, const char *text);
void actions_fini(struct cluster *c);

/* boot.c: when a starting node may make its first claim (rule 8) */
void boot_run(struct cluster *c);
void boot_receive_doubt(struct cluster *c, uint16_t slot, bool is_in_doubt);
void boot_note_holder(struct cluster *c); /* call when a peer's hello lists a held shard */
void boot_note_claim(struct cluster *c);  /* call when a peer sends `claim` or `hold` */
/* Closes the link to a peer whose release cannot share a cluster with this one. `remedy` is a static text. */
void boot_refuse_peer(struct cluster *c, uint16_t slot, const char *remedy);
bool boot_is_done(const struct cluster *c);
bool boot_delays_service(const struct cluster *c);

/* members/table.c: the table of members, and the start and end of their links */
void members_init(struct cluster *c, mesh_bytes name, uint32_t creation);
void members_fini(struct cluster *c);
uint16_t member_find(const struct cluster *c, mesh_bytes name); /* returns the slot, or NO_MEMBER */
uint64_t members_hash_name(mesh_bytes name);
uint64_t members_identity_of(uint64_t name_hash, uint32_t creation); /* never 0 */
/* Returns whether the node with this hash of its name and this identity is this node or a linked peer. */
bool members_is_linked(const struct cluster *c, uint64_t hash, uint64_t identity);
bool members_is_voter(const struct cluster *c, uint16_t slot); /* whether the peer counts towards a majority */
uint32_t members_count_voters(const struct cluster *c);        /* the count includes this node */
void members_set_ready(struct cluster *c, uint16_t slot, uint32_t version, uint64_t digest, uint64_t downs);
/* Returns whether this node is synced, has booted, has its quorum, and is neither suspect nor draining. */
bool members_may_claim(const struct cluster *c);
void members_run(struct cluster *c);

/* members/links.c: whether this node is linked to all its peers' peers (rule 3) */
void members_init_links(struct cluster *c); /* call once this node has its identity */
void members_fini_links(struct cluster *c); /* call before the members are freed */
/* Updates this node's digest after a link to a C node has begun or ended. `by` is the peer's identity, or minus that.
 */
void members_links_changed(struct cluster *c, uint64_t by);
void members_announce(struct cluster *c); /* schedules a `links` message, even if no link has changed */
void members_set_first_digest(struct cluster *c, uint16_t slot, uint64_t digest); /* the one of the peer's hello */
void members_set_digest(struct cluster *c, uint16_t slot, uint64_t digest);
/* Drops the list of a peer whose link has ended. If it is a C node, the other peers' lists become incomplete. */
void members_forget_list(struct cluster *c, uint16_t peer);
const struct unlinked_node *members_find_unlinked(const struct cluster *c, uint64_t identity); /* NULL if none */
void members_extend_timeouts(struct cluster *c, uint64_t gap_ms); /* call after a pause of this node */
int members_receive_links(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int members_receive_list(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void members_run_links(struct cluster *c); /* announces the digest and recomputes `synced`, if they are due */

/* members/pause.c: the recovery from a pause of this node, and the delay of messages */
void members_suspect(struct cluster *c, uint64_t gap_ms); /* stops serving after a pause, and probes all links */
void members_end_probe(struct cluster *c, uint16_t slot); /* stops waiting for the peer's answer, if one is awaited */
int members_receive_probe(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void members_check_suspect(struct cluster *c);
void members_update_delay(struct cluster *c, uint16_t slot, uint64_t sent_ms, uint64_t clock);

/* capabilities/table.c: which node has which capability */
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

/* capabilities/encoding.c: the wire format of the table of capabilities */
void capabilities_put_entries(struct cluster *c, struct writer *w);
void capabilities_send_table(struct cluster *c); /* sends this node's capabilities to all C peers */
int capabilities_receive_table(struct cluster *c, uint16_t slot, const struct cluster_message *m);

/* capabilities/hello.c: the first message on a link, and shards with two holders */
void capabilities_send_hello(struct cluster *c, uint16_t slot);
int capabilities_receive_hello(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void capabilities_merge_holds(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot,
                              uint64_t clock);
void capabilities_receive_keep(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);

/* views.c: each capability's active nodes, options and ring */
void views_refresh(struct cluster *c, struct cluster_cap *cap);
struct cluster_cap *views_find(struct cluster *c, mesh_bytes name); /* capability_find, then views_refresh */
void views_free_departed(struct cluster *c); /* frees the unneeded records of capabilities that no node has */
struct ring *views_ring(struct cluster *c, struct cluster_cap *cap); /* builds it if needed; may return NULL */
/* Returns a member's table entry for the capability; NULL if it has none, or is a peer that is not ready. */
const struct cluster_entry *views_visible(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot);
/* Returns whether this node or a ready peer has the capability, even if it is leaving. */
bool views_listed(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot);
/* Emits CLUSTER_ELSEWHERE for the chosen store, which must exist. */
void views_report_elsewhere(struct cluster *c, const struct cluster_cap *cap);
/* Returns whether a peer with this node's store knows it to have a process. */
bool views_store_is_used(const struct cluster *c, const struct cluster_cap *cap);
/* Returns whether an excluded node has the chosen strategy and shard count, so that only its store differs. */
bool views_differs_only_in_store(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot);
uint16_t views_owner(struct cluster *c, struct cluster_cap *cap, uint32_t shard); /* NO_MEMBER if there is no ring */
void views_records(struct cluster_cap *cap); /* allocates the shard records if needed */
/* Returns whether the capability has durable processes, and all C nodes would exclude a BEAM node from it. */
bool views_is_durable(const struct cluster *c, const struct cluster_cap *cap);
void views_fini(struct cluster_cap *cap); /* frees the view, the shard records and everything that tracks shards */

/* Returns whether BEAM nodes use a custom strategy, which excludes all C nodes. */
static inline bool views_is_closed(const struct cluster_cap *cap)
{
    return cap->view.beam && cap->view.strategy == MESH_CUSTOM;
}

/* seniority.c: whose strategy and shard count apply if nodes disagree */
/* Returns the entry whose options apply. NULL if no C node has the capability. */
const struct cluster_entry *seniority_choose(const struct cluster *c, const struct cluster_cap *cap);
/* Updates since when this node has used the capability's options. Returns whether its table must be announced. */
bool seniority_update(struct cluster *c, struct cluster_cap *cap);

/* database/stamps.c: the proof that this node and one peer use the same database */
void stamps_request(struct cluster *c, uint16_t slot); /* starts a proof, unless one is running or just failed */
void stamps_write(struct cluster *c);                  /* writes a stamp, and repeats that until it succeeds */
void stamps_check_access(struct cluster *c);           /* stamps_write at a limited rate, if the node has peers */
/* Asks a peer for a `proof` that proves only its write. False: it owes one already, so nothing was sent. */
bool stamps_request_write(struct cluster *c, uint16_t slot);
enum stamps_result stamps_result_of(const struct cluster *c, uint16_t slot);
bool stamps_is_stalled(const struct cluster *c, uint16_t slot);     /* it cannot write, or its `proof` is late */
void stamps_put_session(const struct cluster *c, struct writer *w); /* adds our database session to a table message */
void stamps_receive_session(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int stamps_receive_prove(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int stamps_receive_proof(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void stamps_run(struct cluster *c); /* call after capabilities_run, so that peers know the session before a proof */

/* database/proof_state.c: whether this node uses the same database as a capability's other nodes */
bool proof_state_is_witness(const struct cluster *c, const struct cluster_cap *cap, uint16_t slot);
void proof_state_reconnected(struct cluster *c);
void proof_state_run(struct cluster *c); /* call before capabilities_run */

/* Schedules proof_state_run, after a change of a table or of a proof's result. */
static inline void proof_state_touch(struct cluster *c)
{
    c->proofs.review_ms = 0;
    c->dirty = true;
}

/* database/outage.c: ceding capabilities while only this node's database fails (rule 13) */
void outage_note_write(struct cluster *c);                /* call when this node has written a stamp */
void outage_note_proof(struct cluster *c, uint16_t slot); /* call for each `proof` of a peer */
void outage_run(struct cluster *c);                       /* call between proof_state_run and capabilities_run */

/* plan.c: which shards to claim, and when */
void plan_run(struct cluster *c, struct cluster_cap *cap);
void plan_review_all(struct cluster *c);                 /* makes the next run plan every capability again */
bool plan_has_next_batch(const struct cluster_cap *cap); /* whether enough moves have ended to start more */

/* pacing.c: the release of claimed shards in batches */
/* Queues the shards of a peer's claim for release in batches. Takes ownership of set's contents. */
void pacing_add(struct cluster *c, struct cluster_cap *cap, uint16_t peer, uint32_t seq, struct shards *set);
void pacing_drop(struct cluster_cap *cap, uint16_t peer);    /* drops the peer's queued claims; NO_MEMBER: all */
void pacing_note_barrier(struct cluster *c);                 /* call when a barrier passes */
void pacing_run(struct cluster *c, struct cluster_cap *cap); /* call after handoff_run, which may drain the queues */

/* yield.c: leaving shards to an Elixir Mesh node */
void yield_end(struct cluster_cap *cap); /* call when the view has changed */
void yield_end_all(struct cluster *c);   /* call when a BEAM node announces capabilities or is lost */
void yield_run(struct cluster *c, struct cluster_cap *cap); /* call before planning claims */
/* Wipes the states of the shards that BEAM nodes serve. Returns whether claims may be opened. */
bool yield_wipe(struct cluster *c, struct cluster_cap *cap);

/* claims.c: requesting shards from the peers */
/* Opens a claim for free shards. Takes ownership of set's contents. */
void claims_open(struct cluster *c, struct cluster_cap *cap, struct shards *set);
void claims_drop(struct cluster *c, struct cluster_cap *cap, bool may);
void claims_request_again(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot);
void claims_drop_one(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
/* Stops claiming the shards that a peer has refused or promised elsewhere, in the claims opened up to since_ms. */
void claims_drop_blocked(struct cluster *c, struct cluster_cap *cap, uint64_t since_ms);
/* Returns the peer that should get the requests for a shard that this node is still claiming: the peer that serves it,
 * or one that blocks the claim and can reach the holder. Returns NO_MEMBER if there is none. */
uint16_t claims_find_relay(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard);
void claims_run(struct cluster *c, struct cluster_cap *cap);
int claims_receive_grant(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int claims_receive_again(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void claims_link_up(struct cluster *c, uint16_t slot);
void claims_peer_ready(struct cluster *c);
void claims_link_down(struct cluster *c, uint16_t slot);
bool claims_is_stuck(const struct cluster_cap *cap, uint32_t shard);
void claims_extend_timeouts(struct cluster *c, uint64_t gap_ms); /* call after a pause of this node */
void claims_fini(struct cluster_cap *cap);

/* grants.c: answering the peers' requests for shards */
int grants_receive_claim(struct cluster *c, uint16_t slot, const struct cluster_message *m);
/* Handles a `grant` that matches no open claim: a late one, or one that follows snapshots sent without a claim. */
int grants_receive_unclaimed(struct cluster *c, struct cluster_cap *cap, uint16_t slot,
                             const struct cluster_message *m);
void grants_receive_yield(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
/* Releases up to `batch` shards of a queued claim, plus those in `urgent`, which may be NULL. Refuses the shards that
 * the claimer can no longer get. The released and the refused shards are removed from the claim. */
void grants_answer_queued(struct cluster *c, struct cluster_cap *cap, struct queued_claim *claim, uint32_t batch,
                          const struct shards *urgent);
void grants_receive_hurry(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
void grants_notify(struct cluster *c, struct cluster_cap *cap);
void grants_link_down(struct cluster *c, uint16_t slot);
/* Call when this node's claim for a shard has ended without getting it. If sending the shard's snapshots to its holder
 * was postponed (SHARD_DEFERRED) because that claim could still bring in more snapshots, sends them now. */
void grants_resume_deferred(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
void grants_release(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq);
/* Records the peer as the holder as of `clock`, unless a later promise is known. Returns whether it was recorded. */
bool grants_accept_hold(struct cluster *c, struct cluster_cap *cap, struct shard_record *record, uint16_t slot,
                        uint64_t clock);
/* Releases held shards that no node has claimed, and notifies all peers. */
void grants_wipe(struct cluster *c, struct cluster_cap *cap, uint32_t shard); /* releases it with `wipes` */
void grants_give_up(struct cluster *c, struct cluster_cap *cap, const struct shards *set);

/* backing.c: under the policy `majority`, a holder needs the promises of a majority */
/* Tells each peer which shards are promised to it, if that has changed. `grantee` (or NO_MEMBER) is always told. */
void backing_report(struct cluster *c, struct cluster_cap *cap, uint16_t grantee);
void backing_receive(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
void backing_link_changed(struct cluster *c, uint16_t slot);
/* Returns whether the peer currently promises the shard to this node. Always true without the policy `majority`. */
bool backing_from(const struct cluster *c, const struct cluster_cap *cap, uint32_t shard, uint16_t slot);
void backing_run(struct cluster *c, struct cluster_cap *cap);
void backing_fini(struct cluster_cap *cap); /* call before the records are freed */

/* fencing.c: the renewal of fencing tokens */
void fencing_link_up(struct cluster *c);
void fencing_peer_lost(struct cluster *c);     /* call when the link to a peer that served has ended */
void fencing_peer_returned(struct cluster *c); /* call when the hello of a lost peer has arrived */
void fencing_peer_serves(struct cluster *c);   /* call when a C peer announces its first capability */
void fencing_run(struct cluster *c);

/* partition.c: whether other nodes may have states of the processes that run here */
void partition_note_overdue(struct cluster *c, uint16_t slot);
void partition_assume(struct cluster *c);  /* begins or prolongs a partition that ends after a timeout */
void partition_prolong(struct cluster *c); /* restarts the timer that ends a partition, if it is running */
void partition_receive(struct cluster *c, uint16_t slot, const struct cluster_message *msg); /* call on each message */
void partition_link_down(struct cluster *c, uint16_t slot); /* call before the member is marked as down */
void partition_forget(struct cluster *c, uint16_t slot);    /* call before the slot is reused for another node */
void partition_peer_ready(struct cluster *c, uint16_t slot);

/* capabilities/takers.c: whether this node is the last one of a capability */
void takers_link_down(struct cluster *c, uint16_t slot); /* call before the peer's table is dropped */
void takers_forget(struct cluster *c, uint16_t slot);    /* ends the peer's absence from all capabilities */
/* Call for each entry of a C peer's new table, before that replaces the old one. */
void takers_note_entry(struct cluster *c, struct cluster_cap *cap, uint16_t slot);

/* partial.c: partial partitions, in which not all peers are linked to each other */
bool partial_differs(const struct cluster *c, uint16_t slot);   /* whether the peer has other links than ours */
bool partial_is_bridge(const struct cluster *c, uint16_t slot); /* whether the peer reaches a node that we cannot */
uint16_t partial_find_bridge(const struct cluster *c, uint16_t except); /* NO_MEMBER if there is none */
/* Returns whether a partial partition may be why a request waits, rather than a hand-off or a busy process. */
bool partial_may_block(const struct cluster *c, const struct cluster_request *r);
void partial_reroute_soon(struct cluster *c); /* schedules another attempt to route the parked requests */
void partial_run(struct cluster *c);

/* handoff.c: moving a shard's snapshots to its new holder */
void handoff_add(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                 const struct cluster_state *state, uint16_t to);

/* Enqueues a busy process's snapshot ahead of all unsent entries. A queued grant will no longer list the process, so
 * the snapshot must not arrive after that grant. */
void handoff_add_busy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                      const struct cluster_state *state, uint16_t to);
/* Marks a shard that is not held as having snapshots on this node, so that its next claimer gets them. */
void handoff_flag_orphans(struct cluster_cap *cap, uint32_t shard);
/* Stores a snapshot on this node, as an orphan unless the shard is held. */
void handoff_store(struct cluster *c, struct cluster_cap *cap, uint16_t from, const struct cluster_key *key,
                   const struct cluster_state *state);
/* Stores an incoming snapshot or merges it with the local state, unless it is a duplicate. `away` says that the process
 * was busy on another node and has no copy here, so that there is nothing to merge. */
void handoff_accept(struct cluster *c, struct cluster_cap *cap, uint16_t slot, const struct cluster_key *key,
                    const struct cluster_state *state, bool away);
void handoff_queue_grant(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to, uint32_t seq);
void handoff_run(struct cluster *c, uint16_t slot);
/* Returns a bitmap of the shards with snapshots in the hand-off queues. The caller frees it. */
uint64_t *handoff_queued_shards(const struct cluster *c, const struct cluster_cap *cap);
/* Copies the unacknowledged snapshots of these shards to another peer, except for shards that are held here again. */
void handoff_copy(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t to);
/* Marks all queued snapshots as older than any other state, because an older cluster was found (rule 10). */
void handoff_outdate(struct cluster *c);
void handoff_take_back(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
uint32_t handoff_announced_room(const struct cluster *c); /* the most snapshot bytes that we take per message */
int handoff_receive_piece(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int handoff_receive_ack(struct cluster *c, uint16_t slot, const struct cluster_message *m);
int handoff_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m);
void handoff_link_down(struct cluster *c, uint16_t slot);
void handoff_offer(struct cluster *c, struct cluster_cap *cap, uint16_t slot);
bool handoff_has_orphans(struct cluster *c, struct cluster_cap *cap);
void handoff_announce_orphans(struct cluster *c, struct cluster_cap *cap);
void handoff_fini(struct cluster *c);

/* duplicates.c: the filter for snapshots that arrive twice */
/* Records a received snapshot, so that a second copy is dropped. `from` is the peer that will send that copy. It is
 * NO_MEMBER if the snapshot stays on this node, and a copy from any peer is then dropped. */
void duplicates_add(const struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                    const struct cluster_state *state, uint16_t from);
/* Returns the epoch for an outgoing snapshot. A snapshot that has not changed since it arrived keeps its old epoch. */
uint64_t duplicates_epoch(const struct cluster_cap *cap, const struct cluster_key *key,
                          const struct cluster_state *state);
bool duplicates_has(const struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state);
/* Removes a snapshot from the duplicate filter, and returns whether it was there. `from` is the peer whose expected
 * copy has arrived, or NO_MEMBER if the snapshot leaves this node unchanged. */
bool duplicates_forget(struct cluster_cap *cap, const struct cluster_key *key, const struct cluster_state *state,
                       uint16_t from);
void duplicates_link_down(struct cluster_cap *cap, uint16_t slot);
void duplicates_fini(struct cluster_cap *cap);

/* origin.c: which of two clusters is older when they meet */
void origin_init(struct cluster *c);
/* Writes the founder and the age of a cluster to a message. f is one of c->origins. */
void origin_put(const struct cluster *c, struct writer *w, const struct origin *f);
void origin_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m);
/* Returns whether a parcel's snapshots must lose any merge, because we know a clearly older cluster than its sender. */
bool origin_is_outdated(const struct cluster *c, uint16_t slot, const struct cluster_message *parcel);
bool origin_is_joining(const struct cluster *c); /* whether an older cluster was found, and is not joined yet */
void origin_run(struct cluster *c);

/* heal.c: collecting a shard's snapshots from other nodes after a partition */
/* Pauses a held shard until the peer's snapshots of it have arrived. Returns false if they are already awaited. */
bool heal_await(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer);
/* Ends the wait for a peer, all of whose snapshots of these shards have arrived. */
void heal_granted(struct cluster *c, struct cluster_cap *cap, uint16_t peer, const struct shards *set);
/* Makes requests wait if the peer may reach other holders of this node's shards. Call it at the hello of a peer that
 * holds shards or was linked before. */
void heal_begin_rejoin(struct cluster *c, uint16_t peer);
void heal_check_rejoin(struct cluster *c); /* ends that wait when it is due; call after members_run */
void heal_extend_timeouts(struct cluster *c, uint64_t gap_ms);
void heal_link_down(struct cluster *c, uint16_t peer);
bool heal_is_pending(const struct cluster_cap *cap); /* whether the snapshots of any shard are awaited */
bool heal_awaits(const struct cluster_cap *cap, uint32_t shard);
/* Stops waiting for the peer's snapshots of a shard, because that peer itself waits for the shard's release. */
void heal_forget(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t peer);
void heal_run(struct cluster *c, struct cluster_cap *cap);

/* conflicts.c: snapshots that wait to be merged with another state of their process */
void conflicts_run(struct cluster *c, struct cluster_cap *cap); /* delivers the states whose process can now run */
/* Passes on a released shard's conflicting states, after its other snapshots. */
void conflicts_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
void conflicts_outdate(const struct cluster *c, struct cluster_cap *cap);
/* Emits all queued conflicting states as CLUSTER_ADOPT. Call it before the records are freed. */
void conflicts_flush(struct cluster *c, struct cluster_cap *cap);
void conflicts_fini(struct cluster_cap *cap);

/* progress.c: keeping waits from timing out while a hand-off advances */
void progress_note(struct cluster *c, uint16_t slot); /* records progress of a hand-off to or from the peer */
/* Returns when a wait for a peer's grants or snapshots times out, given when it began or last got an answer. */
uint64_t progress_deadline_ms(const struct cluster *c, uint16_t slot, uint64_t since_ms);
void progress_extend_timeouts(struct cluster *c, uint64_t gap_ms); /* call after a pause of this node */
void progress_run(struct cluster *c, struct cluster_cap *cap);

/* orphans.c: snapshots stored at a node that does not hold their shard */
/* Collects, for the hello, the shards not held here that have snapshots here, including unacknowledged ones. */
void orphans_collect(const struct cluster *c, const struct cluster_cap *cap, struct shards *set);
void orphans_await(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
/* Answers the peer's `keep` for a shard that is not held here: sends it the orphaned snapshots, and then a grant. */
void orphans_send(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t slot);
/* Copies a snapshot of a shard being released to the other peers that have requested the shard's snapshots. */
void orphans_copy(struct cluster *c, struct cluster_cap *cap, const struct cluster_key *key,
                  const struct cluster_state *state);
void orphans_released(struct cluster *c, struct cluster_cap *cap, uint32_t shard);

/* busy.c: processes that were inside a handler when their shard moved. busy.h has their table. */
int busy_receive(struct cluster *c, uint16_t slot, const struct cluster_message *m); /* `fetch`, `still`, `grant` */
/* Returns the peer that owes a busy process's snapshot, SELF if it is busy here, or NO_MEMBER if it is not busy. */
uint16_t busy_source(const struct cluster_cap *cap, const struct cluster_key *key);
/* Lists in a grant the busy processes of these shards whose snapshots the peer awaits. */
void busy_put(struct cluster *c, struct writer *w, const struct cluster_cap *cap, const struct shards *set,
              uint16_t to);
void busy_redirect(struct cluster *c, struct cluster_cap *cap, uint32_t shard, uint16_t to);
/* Sends `still` to the holder or claimer of these shards, listing the local busy processes that it does not know of. */
void busy_offer(struct cluster *c, struct cluster_cap *cap, const struct shards *set, uint16_t slot);
void busy_held(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
/* Stops (CLUSTER_SUPERSEDE) the local busy processes that `peer` (NO_MEMBER: any node) may now restart elsewhere. */
void busy_supersede(struct cluster *c, struct cluster_cap *cap, uint16_t peer);
void busy_clear(struct cluster_cap *cap);

#endif
