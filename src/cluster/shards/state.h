/* Internal data and functions of the cluster state machine (cluster.h), grouped by the file that implements them.
 * Each subfolder has a header for its own.
 *
 * Terms: a member is this node or a peer, and its slot is its index in `members`. A C peer is ready once its hello has
 * arrived. A process is busy if it was inside a handler when its shard was released. A snapshot is orphaned if it is
 * stored at a node that does not hold its shard. Rule numbers refer to docs/internals/protocol.md. */
#ifndef CLUSTER_SHARDS_STATE_H
#define CLUSTER_SHARDS_STATE_H

#include "base/term/block.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "cluster/shards/capabilities/capabilities.h"
#include "cluster/shards/cluster.h"
#include "cluster/shards/database/database.h"
#include "cluster/shards/members/members.h"
#include "cluster/shards/message.h"
#include "cluster/shards/phases.h"

enum {
    RULE_SYNCED = 3,
    RULE_PROMISE = 5,
    RULE_CONFLICT = 6,
    RULE_HEAL = 9,
    RULE_ORIGIN = 10,
    RULE_BACKING = 11,
    BEAM_SHARDS = 4096,
};

/* The last peer that was refused because it runs an incompatible release of Mesh. */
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
    bool in_effect;      /* a peer's links have differed from ours for long enough to count as a partial partition */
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
/* Returns whether a peer that shares this node's store reports that the store already has a process. */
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
/* Releases a shard that is not held, in order to discard its snapshots (CLUSTER_RELEASE with `wipes`). */
void grants_wipe(struct cluster *c, struct cluster_cap *cap, uint32_t shard);
/* Releases held shards that no node has claimed, and notifies all peers. */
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
