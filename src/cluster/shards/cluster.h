/* The cluster state machine of one node: its links, every node's capabilities, and the shards that this node holds.
 *
 * A node starts processes (actors) only in shards that it holds, and it holds a shard once every linked C node has
 * granted its claim; docs/internals/protocol.md has the numbered rules and the messages. The state machine does no I/O:
 * events and the time go in, and actions come out. src/node/core/ drives it in production, and the simulator in tests:
 *
 *      cluster_begin(c, now_ms, wall_ms);
 *      ... any number of events ...
 *      cluster_run(c);
 *      while (cluster_next(c, &action)) ... perform it ...
 *
 * If an action causes events, as CLUSTER_RELEASE does, call cluster_run again. Repeat the sequence by cluster_wake_ms
 * at the latest, even without events.
 *
 * Not thread-safe. Byte arguments are copied, and pointers must not be NULL unless stated. A failed allocation aborts;
 * sizes that peers choose are bounded. */
#ifndef CLUSTER_SHARDS_CLUSTER_H
#define CLUSTER_SHARDS_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <mesh/placement.h>

#include "base/term/block.h"
#include "base/term/items.h"
#include "cluster/shards/rings.h"

#define CLUSTER_MEMBERS_MAX RING_NODES_MAX /* this node and its peers */
#define CLUSTER_CAPABILITIES_MAX 16384u    /* the most capabilities known at a time */
#define CLUSTER_ENTRIES_MAX 256u           /* the most capabilities of one node */

/* Defaults for the fields of cluster_config that are 0. */
#define CLUSTER_JOIN_MS 3000
#define CLUSTER_CLAIM_MS 2000
#define CLUSTER_BOOT_MS 3000
#define CLUSTER_SUSPECT_MS 1000
#define CLUSTER_QUIET_MS 1000
#define CLUSTER_WINDOW_BYTES 262144

struct cluster;
struct limits;

struct cluster_config {
    mesh_bytes name; /* the full node name */
    uint32_t creation;
    bool discovery;         /* delay claims until the cluster is found, or boot_ms after cluster_discovered */
    bool needs_discovered;  /* report "starting" until claims are allowed, even without a capability */
    uint32_t join_ms;       /* how long to wait for a link to a peer's peer before it counts as down */
    uint32_t claim_ms;      /* the timeout for a peer's answer to a claim; only `available` then takes the shards */
    uint32_t boot_ms;       /* how long a starting node with `discovery` looks for its cluster */
    uint32_t suspect_ms;    /* a longer gap between calls of cluster_begin means that the node was paused */
    uint32_t quiet_ms;      /* shards are rebalanced once a capability's nodes have been unchanged this long */
    uint32_t majority_of;   /* 0: policy `available`; n: policy `majority`, in a cluster of n nodes */
    uint32_t window_bytes;  /* the most bytes of unacknowledged snapshots per peer */
    uint32_t message_bytes; /* the largest message that this node's links carry; at least 16 KiB */
    bool has_barriers;      /* snapshots and grants wait for cluster_pass_barrier */
    struct rings *rings;    /* a ring cache shared with other clusters, or NULL */
    uint32_t rules_off;     /* tests only: bit n disables rule n */
    struct limits *limits;  /* counts how often each limit is reached; may be NULL */
};

struct cluster *cluster_create(const struct cluster_config *config, uint64_t now_ms, uint64_t wall_ms);
void cluster_destroy(struct cluster *c); /* NULL is allowed */

/* ---- events ----------------------------------------------------------------------------------------------------- */

/* Sets the time for the events that follow. now_ms is monotonic and includes system suspend; wall_ms may jump. */
void cluster_begin(struct cluster *c, uint64_t now_ms, uint64_t wall_ms);
void cluster_run(struct cluster *c);

/* Sets the age of the oldest message that has arrived but was not passed to cluster_receive yet; 0 if there is none. */
void cluster_set_backlog(struct cluster *c, uint64_t age_ms);

/* Returns the deadline for the next cluster_run. */
uint64_t cluster_wake_ms(const struct cluster *c);

/* Returns whether no event or deadline is pending. A run in that state changes routes only if it emits an action. */
bool cluster_is_steady(const struct cluster *c);

/* Reports that discovery has delivered its first result, and that each of those nodes has been dialled once. */
void cluster_discovered(struct cluster *c);

/* Reports that a peer is CLUSTER_ESTABLISHED (booted, and has had links). This node may then claim sooner (rule 8). */
void cluster_met_established(struct cluster *c);

/* Sets whether a node that could not be reached may be running. If so, this node and its starting peers delay their
 * first claim until some peer holds or claims a shard (rule 8). The caller must clear the flag in bounded time. */
void cluster_set_doubt(struct cluster *c, bool is_in_doubt);

/* Reports, after cluster_discovered, that this node is linked to all nodes that its peers know. If none is a C node,
 * claims may start at once (rule 8). */
void cluster_all_linked(struct cluster *c);

/* Returns whether unknown capabilities may be about to appear: the first discovery is under way, or a new peer has yet
 * to send its hello. Meanwhile cluster_route answers a local call to an unknown capability with CLUSTER_WAIT, and sets
 * the error to MESH_ENOCAPABILITY. No CLUSTER_WAKE marks the end of this time. */
bool cluster_is_discovering(const struct cluster *c);

/* Whether configured peers refuse this node's connections. It matters only until the node may first claim (rule 8). */
enum cluster_refusal {
    CLUSTER_NOT_REFUSED,
    CLUSTER_REFUSED_BY_NODE, /* a peer refuses this node, which claims nothing until it has a link */
    /* A cluster refuses this node, which waits until a linked peer claims or holds a shard. */
    CLUSTER_REFUSED_BY_CLUSTER,
};

enum cluster_admission {
    CLUSTER_BOOTING,
    CLUSTER_BARRED,      /* the node cannot finish booting because peers refuse it, and requests fail */
    CLUSTER_FOUNDER,     /* the node has booted alone: it has never been linked to a C node */
    CLUSTER_ESTABLISHED, /* the node has booted and has had a link to a C node; this never changes again */
};

void cluster_set_refusal(struct cluster *c, enum cluster_refusal refusal);
enum cluster_admission cluster_admission_of(const struct cluster *c);

/* Returns a view of the name of a peer that was recently refused for its release, which also bars a starting node. Its
 * data is NULL if there is none. */
mesh_bytes cluster_incompatible_peer(const struct cluster *c);

/* Makes a node that booted alone (CLUSTER_FOUNDER) release its shards and boot again, because an existing cluster
 * refuses it (CLUSTER_REFUSED_BY_CLUSTER). Has no effect on a node that has links, or on any other node. */
void cluster_revoke_boot(struct cluster *c);

enum cluster_kind {
    CLUSTER_C,      /* a C node, which speaks the protocol of docs/internals/protocol.md */
    CLUSTER_BEAM,   /* an Erlang or Elixir node, which may run Elixir Mesh */
    CLUSTER_HIDDEN, /* a hidden node, which takes no part in the cluster */
};

/* Reports a new link. *peer receives its number, valid until cluster_link_down. Returns MESH_EEXISTS if this name is
 * still linked, MESH_EBADNAME, or MESH_ELIMIT beyond CLUSTER_MEMBERS_MAX. */
int cluster_link_up(struct cluster *c, mesh_bytes name, uint32_t creation, enum cluster_kind kind, uint16_t *peer);
void cluster_link_down(struct cluster *c, uint16_t peer);

/* Returns whether a C peer has a capability that this node has too. A node that leaves keeps a capability until its
 * last process of it has ended, which may be long after it has granted its last shard. A peer whose hello has not
 * arrived may have any. */
bool cluster_may_share_capability(const struct cluster *c, uint16_t peer);

/* Returns whether a C peer has any capability. A drained peer has none. */
bool cluster_peer_serves(const struct cluster *c, uint16_t peer);

/* Handles a message to the registered name `mesh`: a term without its version byte. Unknown operations are ignored.
 * After MESH_EBADTERM or MESH_ETOOBIG the caller should close the link. */
int cluster_receive(struct cluster *c, uint16_t peer, mesh_bytes bytes);

/* The options with which this node registers a capability. */
struct cluster_capability {
    enum mesh_strategy strategy;
    uint32_t shards; /* 1 to RING_SHARDS_MAX */
    uint32_t weight; /* 1 to RING_WEIGHT_MAX */
    mesh_place_fn place;
    void *context;
    uint64_t store; /* identifies the store of the capability's saved states; 0: none */
    bool in_memory; /* snapshots are kept only in memory, so any node with a store excludes this one */
    bool durable;   /* the capability is known to have durable processes, which BEAM nodes cannot serve */
    /* The capability has processes that are durable by default, not by a setting. The program may be meant to share the
     * capability with BEAM nodes, so this node does not serve it while a BEAM node does. */
    bool durable_by_default;
    bool is_store_unused; /* the store has no process yet, so any store that has one excludes this node */
    /* The text of an earlier run's CLUSTER_ELSEWHERE, or NULL. If set, this node is excluded from the start. It must
     * stay valid as long as the cluster. */
    const char *elsewhere;
};

/* Reports that the store has got its first process. */
void cluster_store_used(struct cluster *c);

/* Sets the store's path or server (without a password; "" for none), which peers with a different store show in their
 * error. Call it before the first registration with a store. */
void cluster_set_store_name(struct cluster *c, mesh_bytes name);

/* How the database behind a new connection relates to the one behind the previous connection. */
enum cluster_database {
    CLUSTER_CONTINUED, /* the database is the same one, or its standby */
    CLUSTER_REPLACED,  /* the database may be any copy of the previous one */
    CLUSTER_WENT_BACK, /* the database lacks an earlier commit of this node */
};

/* Reports the connection to the database, before the first registration with a store and whenever it changes. `session`
 * is nonzero, and equal only on nodes that share the connection. Without this call, nodes whose stores have the same
 * identity are assumed to share one, without a proof. */
void cluster_store_connected(struct cluster *c, uint64_t session, enum cluster_database database);

/* Reports whether the database fails or stalls. Call it before each run. If that lasts while a peer can write, the node
 * cedes the capabilities that they share (rule 13). */
void cluster_set_store_failing(struct cluster *c, bool fails);

/* A node's latest stamp: a number that it writes to the database, so that peers can verify that they share it. */
struct cluster_stamp {
    mesh_bytes node;
    uint64_t stamp;
};

/* These two report the outcome of a CLUSTER_STAMP action. If the database connection is new, report that first. */
void cluster_stamps_read(struct cluster *c, const struct cluster_stamp *stamps, size_t count);
void cluster_stamps_failed(struct cluster *c);

/* Registers a capability, or reactivates a leaving one. Returns MESH_EINVAL, MESH_EBADNAME, MESH_ELIMIT, MESH_EEXISTS
 * if it is registered with other options, or MESH_ESTOPPING during a drain. */
int cluster_register(struct cluster *c, mesh_bytes name, const struct cluster_capability *own);

/* Records that a capability has turned out to have durable processes. Returns true unless that was already known. */
bool cluster_mark_durable(struct cluster *c, mesh_bytes name, bool by_default);

/* Starts to remove a capability, which is `leaving` until its last process is gone. May return MESH_ENOCAPABILITY. */
int cluster_unregister(struct cluster *c, mesh_bytes name);

/* Replaces the capabilities of a BEAM node. That node places `shards` shards (at most RING_SHARDS_MAX) by modulo. 0
 * means that it has a custom strategy, and then it cannot share a capability with C nodes. */
void cluster_beam_capabilities(struct cluster *c, uint16_t peer, const mesh_bytes *names, size_t count,
                               uint32_t shards);

/* Releases shards to a BEAM node, which starts processes without claiming and announces its capabilities afterwards.
 * bits is a bitmap of `shards` bits; the call is ignored if the shard count differs or BEAM nodes are excluded. The
 * shards are not claimed again, and their requests wait, until until_ms, a change of the view, or the announcement or
 * loss of a BEAM node. */
void cluster_yield(struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards, uint64_t until_ms);

/* Changes the time until which the shards given up by cluster_yield stay unclaimed, unless that wait is over. */
void cluster_yield_until(struct cluster *c, mesh_bytes capability, uint64_t until_ms);

/* Returns whether the processes that cluster_yield found in these shards have ended, including the busy ones. The node
 * may hold a shard again by then, if the yield has ended early. */
bool cluster_has_yielded(const struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards);

/* Hands over all shards and claims no more. CLUSTER_DRAINED reports the end. */
void cluster_drain(struct cluster *c);

/* Sets whether a draining node keeps serving the shards that no other node can take. By default it releases them. */
void cluster_keep_unclaimed(struct cluster *c, bool keep);

/* Returns whether a drain has ended, and no node has joined since that could take the snapshots that remain here. */
bool cluster_is_drained(struct cluster *c);

/* Ends the exchange of process states for good. Unacknowledged and conflicting states, and any reported later, come
 * back as CLUSTER_ADOPT. Peers' states are ignored, so the peers keep them. All other messages are still answered. */
void cluster_close(struct cluster *c);

/* Cancels a drain and restores the capabilities from before it. */
void cluster_undrain(struct cluster *c);

/* The identity of a process. */
struct cluster_key {
    mesh_bytes capability, module, id;
    uint32_t shard;
};

/* Adds {Capability, Module, Id} for each state of this node that awaits an acknowledgement or a CLUSTER_ADOPT. */
void cluster_list_pending_states(const struct cluster *c, struct item_list *keys);

/* Reports, after CLUSTER_RELEASE, that a process is busy (inside a handler). It stays here until it ends. */
void cluster_busy(struct cluster *c, const struct cluster_key *key);

/* The saved state of a process. */
struct cluster_state {
    uint64_t epoch;      /* the epoch (the timestamp of the shard's hold) under which the process last ran */
    uint64_t age_ms;     /* the time since the last change, or CLUSTER_UNCHANGED if there was none since `init` */
    mesh_bytes snapshot; /* a validated term; empty if there is no state */
    mesh_bytes ties;     /* the process's timers and subscriptions, which are opaque here; may be empty */
    bool awake;          /* the shard's next holder must start the process at once; `snapshot` is not empty */
    bool stateless;      /* the entry only carries `awake`; `snapshot` is a placeholder, not a state */
    bool exact;          /* a store must save the state under exactly this epoch */
    bool deleted;        /* a store must delete the state; `exact` is then set, and `snapshot` is unused */
    bool has_checkpoint; /* the id has made a checkpoint, so a stop of its process does not delete the state */
};

#define CLUSTER_UNCHANGED INT64_MAX
#define CLUSTER_ANCIENT (INT64_MAX / 2) /* an age so great that any other change wins a merge */

/* Reports the state of a process that has ended or was passivated after CLUSTER_RELEASE. A busy process reports later,
 * after cluster_released. Returns true for such a process, because requests for it may await the next run. */
bool cluster_snapshot(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Completes a CLUSTER_RELEASE: every process of the shard has been reported by cluster_snapshot or cluster_busy. */
void cluster_released(struct cluster *c, mesh_bytes capability, uint32_t shard);

/* With has_barriers, a snapshot or grant is sent only after a barrier that has begun since it was queued.
 * cluster_begin_barrier returns false if none is needed. Otherwise cluster_pass_barrier must precede the next. */
bool cluster_begin_barrier(struct cluster *c);
void cluster_pass_barrier(struct cluster *c);

/* Reports, after CLUSTER_BUSY_ELSEWHERE, that a partition has left a process with the same id on this node too.
 * Requests still go to the remote process until it ends; its state then arrives as CLUSTER_CONFLICT. */
void cluster_report_local(struct cluster *c, const struct cluster_key *key);

/* Queues a state from CLUSTER_ADOPT for merging, because its process already has another state here. The shard's holder
 * gets it as CLUSTER_CONFLICT. Returns false if it cannot be queued; the caller must then keep one of the two. */
bool cluster_queue_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Like cluster_queue_conflict, for a process that cannot start now. This node delivers the state a second later. */
bool cluster_delay_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Returns whether any conflicting state is queued. */
bool cluster_has_conflicts(const struct cluster *c);

/* Requeues a conflicting state if its process ended before merging it. On failure, it comes back as CLUSTER_ADOPT. */
void cluster_requeue_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* ---- actions ---------------------------------------------------------------------------------------------------- */

enum cluster_action_kind {
    CLUSTER_SEND,           /* send message to peer, in order */
    CLUSTER_HOLD,           /* this node now holds `shard`: its processes may start, under `epoch` */
    CLUSTER_RENEW,          /* raise the fencing tokens of the held shards of `capability` to `epoch` */
    CLUSTER_RELEASE,        /* end shard's processes; call cluster_busy or cluster_snapshot, then cluster_released */
    CLUSTER_PAUSE,          /* serve no request in `shard` while cluster_needs_routing is true */
    CLUSTER_SUPERSEDE,      /* end shard's remaining processes before their next handler: they may run elsewhere */
    CLUSTER_ADOPT,          /* save `state` for the process `key`, unless it has a newer one here */
    CLUSTER_CONFLICT,       /* keep the newer of `state` and the local one; pass the other to `conflict` */
    CLUSTER_OUTDATE,        /* mark shard's local states as older than any other */
    CLUSTER_BUSY_ELSEWHERE, /* key's process is busy elsewhere; call cluster_report_local if it runs here too */
    CLUSTER_WAKE,           /* route the requests parked in shard (or CLUSTER_ALL) again */
    CLUSTER_STAMP,          /* read all stamps from the database, and atomically write `number` as ours unless 0 */
    CLUSTER_TRUST,          /* the result of cluster_trust_of has changed for some capability */
    CLUSTER_GIVE_UP,        /* fail the saves and loads that processes of `capability` wait for */
    CLUSTER_ELSEWHERE,      /* note in the store that the states of `capability` are in the one that `text` names */
    CLUSTER_CLOSE,          /* close the link to peer */
    CLUSTER_DIAL,           /* dial a peer's peer: `text` is its name and `number` its creation (incarnation) */
    CLUSTER_LOG,            /* log `note`, which is about `peer`, `capability` or both */
    CLUSTER_DRAINED,        /* the drain is complete; requests in flight may still be forwarded */
};

#define CLUSTER_ALL UINT32_MAX

enum cluster_note {
    CLUSTER_NOTE_FORCED,      /* `number` shards were taken after `peer` failed to answer a claim in time */
    CLUSTER_NOTE_UNREACHABLE, /* the node in `text` is linked to peers, but not to us after join_ms */
    CLUSTER_NOTE_DISAGREE,    /* peer or this node has other options; `number` is the right shard count */
    CLUSTER_NOTE_AGREE,       /* the nodes agree on the capability's options again */
    CLUSTER_NOTE_CONFLICT,    /* `number` shards were also held by peer, and this node released them */
    CLUSTER_NOTE_VERSION,     /* peer is refused for its release; `text` has the remedy */
    CLUSTER_NOTE_QUORUM_LOST,
    CLUSTER_NOTE_QUORUM,
    CLUSTER_NOTE_SUSPECT,  /* this node was paused for `number` ms, and probes its peers */
    CLUSTER_NOTE_SERVING,  /* the node serves again after a pause */
    CLUSTER_NOTE_UNBACKED, /* `number` shards were released because no majority promised them to this node */
    CLUSTER_NOTE_PARTIAL,  /* `number` peers, such as `peer`, have had other links than this node for some time */
    CLUSTER_NOTE_HEALED,   /* a partial partition has ended: all peers have the same links again */
    CLUSTER_NOTE_PROVING,  /* capability has waited `number` ms for the proof of its store */
    CLUSTER_NOTE_PROVEN,   /* the store is proven to be shared, after a logged wait or a failed proof */
    CLUSTER_NOTE_UNMERGED, /* the wait for peer's snapshots of `number` shards has timed out */
    CLUSTER_NOTE_CEDED,    /* this node gives up its `number` shards, because only peers such as `peer` can write */
    CLUSTER_NOTE_RETURNED, /* this node serves the ceded capability again, after `number` ms */
};

/* The bytes in an action are valid until the next call of cluster_next. */
struct cluster_action {
    enum cluster_action_kind kind;
    uint16_t peer;         /* set for SEND, CLOSE, LOG, ADOPT, CONFLICT (0: none) */
    mesh_bytes message;    /* SEND: a term without its version byte */
    struct block *block;   /* owns the action's bytes; take a reference to keep them */
    mesh_bytes capability; /* set for HOLD, RENEW, RELEASE, WAKE, GIVE_UP, LOG */
    uint32_t shard;        /* set for HOLD, PAUSE, RELEASE, WAKE */
    uint64_t epoch;        /* set for HOLD, RENEW */
    bool follows_loss;     /* HOLD: the first hold after the loss of a peer that had shards, or of any peer with
                            * the capability while this node did not serve it.
                            * RENEW: the first renewal since a lost peer has returned or been replaced */
    bool wipes;            /* RELEASE: end no process, but discard the snapshots that are older than `epoch` */
    bool acknowledges;     /* SEND: delay this `ack` until earlier states are saved; others may overtake it */
    struct cluster_key key;
    struct cluster_state state; /* set for ADOPT, CONFLICT */
    enum cluster_note note;
    uint64_t number; /* set for STAMP, DIAL, LOG; RELEASE: the cluster's shard count, which may not be ours */
    mesh_bytes text; /* DIAL: the node's name. LOG: an explanation, or empty */
};

/* Takes the next action. Returns false if there is none. */
bool cluster_next(struct cluster *c, struct cluster_action *action);

/* ---- routing ---- */

struct cluster_request {
    struct cluster_key key;
    /* The peer that sent the request, or 0 for this node. UINT16_MAX if that peer is lost, or if the request has waited
     * here, since it may then be sent back to that peer. */
    uint16_t from;
    uint16_t hint; /* for a local request, the peer that a MOVED answer named, or 0 */
    /* How often the request was sent. A wait resets the count to 0 at the request's origin, and to below the limit on
     * any other node. */
    uint8_t hops;
    bool moved;         /* the request is a call from a C node, so a MOVED answer can redirect its sender */
    bool followed;      /* a peer forwarded the request here (CLUSTER_FOLLOW) to reach a busy process */
    bool is_cast;       /* the request is a cast, whose sender would get no error after a wait */
    bool is_under_way;  /* the request is a cast that has waited or crossed a link, so its sender cannot be told */
    uint64_t waited_ms; /* the time since a call's first CLUSTER_WAIT at this node; 0 for a cast */
};

enum cluster_decision {
    CLUSTER_SERVE,   /* serve the request on this node */
    CLUSTER_TO,      /* forward to *peer, with one more hop */
    CLUSTER_FOLLOW,  /* forward with `followed` set: *peer has released the shard but still runs the process */
    CLUSTER_MOVED,   /* redirect the origin to *peer */
    CLUSTER_WAIT,    /* park until CLUSTER_WAKE of the shard, or the deadline */
    CLUSTER_REFUSED, /* fail with *error */
};

enum {
    CLUSTER_HOPS_MAX = 2,
    CLUSTER_RELAY_HOPS_MAX = 4, /* the hop limit in a partial partition, when the sender's links differ from ours */
};

enum cluster_decision cluster_route(struct cluster *c, const struct cluster_request *request, uint16_t *peer,
                                    int *error);

/* Returns whether a shard's holder may be unreachable, so that a peer has to forward requests to it. */
bool cluster_needs_relay(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* ---- queries ---- */

/* Returns whether this node may run processes. It may not while it probes its peers after a pause, while it lacks its
 * quorum, or after cluster_revoke_boot. */
bool cluster_is_serving(const struct cluster *c);

/* Returns when the latest partition began, or 0 if there is none. During a partition, other nodes may have states of
 * the processes that run here. partition.c lists the causes. */
uint64_t cluster_partitioned_ms(const struct cluster *c);

/* Returns when the link to a peer with capabilities last ended, or 0. */
uint64_t cluster_lost_ms(const struct cluster *c);

/* The C peers that should get a capability's states when this node leaves. takers.c has the rules. */
struct cluster_takers {
    enum {
        CLUSTER_NO_TAKER,     /* this node is the last one: every peer has left in order */
        CLUSTER_LINKED_TAKER, /* a linked peer has the capability, although it may be leaving too */
        CLUSTER_LOST_TAKER,   /* no linked peer can take the states, but a lost one may return */
    } kind;
    mesh_bytes lost;  /* LOST_TAKER: the name of one such peer, valid until the next event */
    bool has_orphans; /* LOST_TAKER: states of released shards are stored here */
};

struct cluster_takers cluster_takers_of(struct cluster *c, mesh_bytes capability);

/* Names a configured peer that was never linked and may be running, or "" if there is none. Call it regularly. */
void cluster_set_unreached(struct cluster *c, const char *name);

/* Whether a capability may rely on the results of saves in the current database session. */
enum cluster_trust {
    CLUSTER_TRUSTED,
    CLUSTER_PENDING, /* not trusted yet: the store must first be proven to be the one that the other nodes use */
    CLUSTER_REFUTED, /* the saves cannot be relied on, because the other nodes use another store */
};

enum cluster_trust cluster_trust_of(struct cluster *c, mesh_bytes capability);

/* Returns whether every capability's store was CLUSTER_TRUSTED at the last run, with no reconnect since. */
bool cluster_trusts_all(const struct cluster *c);

/* Returns whether this node leaves a capability to its peers, because its database has failed. */
bool cluster_has_ceded(const struct cluster *c, mesh_bytes capability);

/* Returns whether the peer is a C node whose hello has been accepted. */
bool cluster_is_ready(const struct cluster *c, uint16_t peer);

/* Returns the epoch of a held shard, otherwise 0. */
uint64_t cluster_epoch(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns whether the shard is being released, and its idle processes have not all ended. */
bool cluster_is_releasing(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns when a hand-off to or from this node last made or reported progress, or 0. */
uint64_t cluster_progress_ms(const struct cluster *c);

/* Returns when a peer last sent or acknowledged snapshots, or 0. */
uint64_t cluster_peer_progress_ms(const struct cluster *c, uint16_t slot);

/* Returns whether a peer is linked and has the capability, even if the peer has marked it as leaving. */
bool cluster_peer_has(const struct cluster *c, mesh_bytes capability, uint16_t peer);

/* Returns the number of a linked peer's capabilities. */
uint32_t cluster_count_peer_capabilities(const struct cluster *c, uint16_t peer);

/* Returns whether any node has a capability with another name. */
bool cluster_has_other_capability(const struct cluster *c, mesh_bytes capability);

/* Returns the peer on which a process is still busy although its shard has moved, or an empty name. */
mesh_bytes cluster_busy_node(const struct cluster *c, const struct cluster_key *key);

/* Returns the epoch under which a process may start. 0 if its shard is not held, or the process is still busy. */
uint64_t cluster_start_epoch(const struct cluster *c, const struct cluster_key *key);

/* cluster_clock_seen records a peer's hybrid clock. cluster_clock returns a value above all returned or seen so far. */
void cluster_clock_seen(struct cluster *c, uint64_t clock);
uint64_t cluster_clock(struct cluster *c);

/* Returns a capability's ring, valid until the next event. NULL if no node has the capability, or this node lacks its
 * custom strategy. */
const struct ring *cluster_ring(struct cluster *c, mesh_bytes capability);

/* Writes the sorted names of a capability's active nodes (at most CLUSTER_MEMBERS_MAX, valid until the next event), and
 * returns their number. */
uint32_t cluster_nodes(struct cluster *c, mesh_bytes capability, mesh_bytes *names);

/* Returns the name of a shard's presumed holder, valid until the next event; empty if unknown. */
mesh_bytes cluster_holder(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Convert between a node's name and its number, where 0 is this node. An unlinked node gives false, or no name. */
bool cluster_peer(const struct cluster *c, mesh_bytes name, uint16_t *peer);
mesh_bytes cluster_name(const struct cluster *c, uint16_t peer);

/* Returns whether cluster_route must be asked before a process of a held shard starts. That is so while a process is
 * still inside a handler from before the shard moved, or while snapshots are awaited. */
bool cluster_needs_routing(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns whether all ids of a shard have the same route. They do unless a process stayed busy when the shard moved. */
bool cluster_routes_uniformly(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Iterates over the known capabilities, from index 0 until *exists is false. The name is empty if no node has it. */
mesh_bytes cluster_capability_name(const struct cluster *c, uint32_t index, bool *exists);

/* This node's view of a capability. */
struct cluster_view {
    enum mesh_strategy strategy;
    mesh_place_fn place; /* the function of MESH_CUSTOM; NULL: this node lacks it */
    void *context;
    uint32_t shards;
    uint32_t nodes;  /* the number of active nodes, which are not leaving */
    uint32_t held;   /* shards that this node holds */
    bool disagree;   /* some nodes have other options, and are excluded */
    uint64_t digest; /* a hash of the active nodes and the placement, for comparing views */
};

/* Fills in *view. Returns false if no node has the capability, not even one that is leaving. */
bool cluster_get_view(struct cluster *c, mesh_bytes capability, struct cluster_view *view);

/* Shards in transit to or from this node. An unknown node has an empty name. Names are valid until the next event. */
struct cluster_move {
    mesh_bytes capability, from, to;
    uint32_t shards;
};

/* Writes up to max moves in a stable order, and returns their number. */
uint32_t cluster_moves(const struct cluster *c, struct cluster_move *moves, uint32_t max);

struct cluster_stats {
    bool joins;      /* this node has found an older cluster, and has not joined it yet */
    uint32_t linked; /* the number of C peers whose hello has arrived */
    uint32_t capabilities;
    uint32_t held, claiming, releasing; /* numbers of shards in these states */
    bool synced;                        /* this node is linked to all of its peers' peers (rule 3) */
    bool boots;                         /* this node may not claim yet: it seeks its cluster, or is refused (rule 8) */
    uint64_t claims, claims_forced;     /* shards claimed since the start, and those taken by timeout */
    uint64_t conflicts;                 /* shards that had two holders and were released here */
    uint64_t delivered;                 /* snapshots, and pieces of large ones, that peers have acknowledged */
    uint64_t handoffs_queued;           /* entries of the hand-off queues */
    uint32_t awaited;                   /* processes that are still busy at an earlier holder */
};

void cluster_read_stats(const struct cluster *c, struct cluster_stats *stats);

/* The conditions that prevent this node from serving, as of the last run. */
struct cluster_health {
    bool boots; /* this node may not claim yet: it seeks its cluster, or is refused (rule 8) */
    bool quorum;
    uint32_t nodes, majority_of; /* the linked nodes that count towards a majority, and the configured total */
    mesh_bytes excluded;         /* a capability that this node may not serve, valid until the next event; or empty */
    bool for_beam;               /* the exclusion is due to cluster_capability.durable_by_default */
    bool for_store;              /* the exclusion is due to the store, and not to the placement options */
    mesh_bytes ceded;            /* a capability for which cluster_has_ceded is true, valid like `excluded`; or empty */
    uint64_t hold_ms;            /* for how long the database must work before the node takes part again */
};

void cluster_read_health(const struct cluster *c, struct cluster_health *health);

/* Verifies the internal invariants, between any two calls. Returns the text of a violated one, or NULL. For tests. */
const char *cluster_check(const struct cluster *c);

#endif
