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
    bool needs_discovered;  /* the node reports that it is starting until it may claim, even with no capability */
    uint32_t join_ms;       /* a node that peers reach and this node does not counts as down after this time */
    uint32_t claim_ms;      /* the timeout of a claim; `available` then takes the shards, and `majority` waits */
    uint32_t boot_ms;       /* how long a starting node with `discovery` looks for its cluster */
    uint32_t suspect_ms;    /* a longer gap between calls of cluster_begin means that the node was paused */
    uint32_t quiet_ms;      /* shards are rebalanced once the view has been stable for this time */
    uint32_t majority_of;   /* 0: policy `available`; n: policy `majority`, in a cluster of n nodes */
    uint32_t window_bytes;  /* the most bytes of unacknowledged snapshots per peer */
    uint32_t message_bytes; /* the largest message that this node's links carry; at least 16 KiB */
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

/* Reports that a peer's handshake says CLUSTER_ESTABLISHED. That shortens the wait before the first claim (rule 8). */
void cluster_met_established(struct cluster *c);

/* Sets whether an unreached node may be running. While that doubt lasts, this node and its starting peers make no first
 * claim until a peer holds or claims a shard (rule 8). The caller must end the doubt in bounded time. */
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
    CLUSTER_REFUSED_BY_NODE,    /* this node claims nothing while it has no link */
    CLUSTER_REFUSED_BY_CLUSTER, /* this node claims nothing until a linked peer claims or holds a shard */
};

enum cluster_admission {
    CLUSTER_BOOTING,
    CLUSTER_BARRED,      /* the node cannot finish booting because peers refuse it, and requests fail */
    CLUSTER_FOUNDER,     /* the node has booted, and has never been linked to a C node */
    CLUSTER_ESTABLISHED, /* the node has booted and has been linked; this is final */
};

void cluster_set_refusal(struct cluster *c, enum cluster_refusal refusal);
enum cluster_admission cluster_admission_of(const struct cluster *c);

/* Makes a CLUSTER_FOUNDER that has no links release its shards and boot again, with the refusal
 * CLUSTER_REFUSED_BY_CLUSTER. Has no effect on any other node. */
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
};

/* Sets the store's path or server (without a password; "" for none), which peers with a different store show in their
 * error. Call it before the first registration with a store. */
void cluster_set_store_name(struct cluster *c, mesh_bytes name);

/* The relation of a new session's database to that of the previous session. */
enum cluster_database {
    CLUSTER_CONTINUED, /* the database is the same one, or its standby */
    CLUSTER_REPLACED,  /* the database may be any copy of the previous one */
    CLUSTER_WENT_BACK, /* the database lacks an earlier commit of this node */
};

/* Reports the connection to the database, before the first registration with a store and whenever it changes. `session`
 * is nonzero, and equal only on nodes that share the connection. Without this call, nodes whose stores have the same
 * identity are assumed to share one, without a proof. */
void cluster_store_connected(struct cluster *c, uint64_t session, enum cluster_database database);

/* Reports that commits fail or are slow, so that the node finds out whether it can still write. */
void cluster_store_troubled(struct cluster *c);

/* The last stamp that a node has written to the database. */
struct cluster_stamp {
    mesh_bytes node;
    uint64_t stamp;
};

/* Answer CLUSTER_STAMP with the stamps that were read, or with a failure. A new session must be reported first. */
void cluster_stamps_read(struct cluster *c, const struct cluster_stamp *stamps, size_t count);
void cluster_stamps_failed(struct cluster *c);

/* Registers a capability, or reactivates a leaving one. Returns MESH_EINVAL, MESH_EBADNAME, MESH_ELIMIT, MESH_EEXISTS
 * if it is registered with other options, or MESH_ESTOPPING during a drain. */
int cluster_register(struct cluster *c, mesh_bytes name, const struct cluster_capability *capability);

/* Records that a capability has turned out to have durable processes. Returns true unless that was already known. */
bool cluster_mark_durable(struct cluster *c, mesh_bytes name);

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

/* Moves the deadline of cluster_yield, unless the yield has ended. */
void cluster_yield_until(struct cluster *c, mesh_bytes capability, uint64_t until_ms);

/* Returns whether the processes that cluster_yield found in these shards have ended, including the busy ones. The node
 * may hold a shard again by then, if the yield has ended early. */
bool cluster_has_yielded(const struct cluster *c, mesh_bytes capability, const uint64_t *bits, uint32_t shards);

/* Hands over all shards and claims no more. CLUSTER_DRAINED reports the end. */
void cluster_drain(struct cluster *c);

/* Sets whether a drain keeps serving the shards of a capability that has no other node. By default it releases them. */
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

/* Reports, after CLUSTER_RELEASE, that a process is busy (inside a handler). It stays here until it ends. */
void cluster_busy(struct cluster *c, const struct cluster_key *key);

/* The saved state of a process. */
struct cluster_state {
    uint64_t epoch;      /* the epoch under which the process last ran */
    uint64_t age_ms;     /* the time since the last change, or CLUSTER_UNCHANGED if there was none since `init` */
    mesh_bytes snapshot; /* a validated term; empty if there is no state */
    bool awake;          /* the next holder must start the process; implies a snapshot */
    bool stateless;      /* there is no state, only the request in `awake`; the snapshot is a placeholder */
    bool exact;          /* a store must save the state under exactly this epoch */
    bool deleted;        /* a store must delete the state; implies `exact` and an unused snapshot */
};

#define CLUSTER_UNCHANGED INT64_MAX
#define CLUSTER_ANCIENT (INT64_MAX / 2) /* an age so great that any other change wins a merge */

/* Reports the state of an ended or passivated process after CLUSTER_RELEASE. A busy process reports its state later,
 * after cluster_released; the result is then true, because requests for it may be waiting for the next run. */
bool cluster_snapshot(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Completes a CLUSTER_RELEASE: every process of the shard has been reported by cluster_snapshot or cluster_busy. */
void cluster_released(struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Answers CLUSTER_BUSY_ELSEWHERE if a partition has left a process with this id here too. Requests still go to the
 * remote process until it ends; its state then arrives as CLUSTER_CONFLICT. */
void cluster_report_local(struct cluster *c, const struct cluster_key *key);

/* Queues a state from CLUSTER_ADOPT if its process already has another state here. The shard's holder gets it as
 * CLUSTER_CONFLICT, now or later. Returns false if it cannot be queued; the caller must then choose one of the two. */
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
    CLUSTER_HOLD,           /* processes may start in shard, under epoch */
    CLUSTER_RENEW,          /* raise the fencing tokens of capability's held shards to epoch */
    CLUSTER_RELEASE,        /* end shard's processes; call cluster_busy or cluster_snapshot, then cluster_released */
    CLUSTER_PAUSE,          /* serve nothing in shard while cluster_needs_routing is true */
    CLUSTER_SUPERSEDE,      /* end shard's remaining processes before their next handler: they may run elsewhere */
    CLUSTER_ADOPT,          /* save state for key, unless a more recently changed one is here */
    CLUSTER_CONFLICT,       /* merge state with key's local one: the later wins, the other goes to `conflict` */
    CLUSTER_OUTDATE,        /* mark shard's local states as older than any other */
    CLUSTER_BUSY_ELSEWHERE, /* key's process is busy elsewhere; call cluster_report_local if it runs here too */
    CLUSTER_WAKE,           /* route the requests parked in shard (or CLUSTER_ALL) again */
    CLUSTER_STAMP,          /* read all nodes' stamps; a nonzero `number` atomically becomes this node's stamp */
    CLUSTER_TRUST,          /* a result of cluster_trust_of has changed */
    CLUSTER_CLOSE,          /* close the link to peer */
    CLUSTER_DIAL,           /* connect to the node named `text`, of the creation `number`, to which a peer is linked */
    CLUSTER_LOG,            /* log `note`, which is about `peer`, `capability` or both */
    CLUSTER_DRAINED,        /* the drain is complete; requests in flight may still be forwarded */
};

#define CLUSTER_ALL UINT32_MAX

enum cluster_note {
    CLUSTER_NOTE_FORCED,      /* `number` shards were taken without peer's answer */
    CLUSTER_NOTE_UNREACHABLE, /* peers have reached the node in `text` for join_ms, and this node has not */
    CLUSTER_NOTE_DISAGREE,    /* peer or this node has other options; `number` is the right shard count */
    CLUSTER_NOTE_AGREE,       /* the options are equal again */
    CLUSTER_NOTE_CONFLICT,    /* `number` shards were also held by peer, and this node released them */
    CLUSTER_NOTE_VERSION,     /* peer has no protocol version in common with this node */
    CLUSTER_NOTE_QUORUM_LOST,
    CLUSTER_NOTE_QUORUM,
    CLUSTER_NOTE_SUSPECT,  /* this node was paused for `number` ms, and probes its peers */
    CLUSTER_NOTE_SERVING,  /* the node serves again after a pause */
    CLUSTER_NOTE_UNBACKED, /* `number` shards were released because no majority of the nodes backed them */
    CLUSTER_NOTE_PARTIAL,  /* `number` peers, such as `peer`, have had other links than this node for some time */
    CLUSTER_NOTE_HEALED,   /* all peers have the same links again */
    CLUSTER_NOTE_UNPROVEN, /* peer is too old to prove that it shares the store */
    CLUSTER_NOTE_PROVING,  /* capability has waited `number` ms for the proof of its store */
    CLUSTER_NOTE_PROVEN,   /* capability's store was proven, after such a wait or after it had been refuted */
    CLUSTER_NOTE_UNMERGED, /* the wait for peer's snapshots of `number` shards has timed out */
};

/* The bytes in an action are valid until the next call of cluster_next. */
struct cluster_action {
    enum cluster_action_kind kind;
    uint16_t peer;         /* set for SEND, CLOSE, LOG, ADOPT, CONFLICT (0: none) */
    mesh_bytes message;    /* SEND: a term without its version byte */
    struct block *block;   /* SEND, ADOPT, CONFLICT: owns the bytes; take a reference to keep them */
    mesh_bytes capability; /* set for HOLD, RENEW, RELEASE, WAKE, LOG */
    uint32_t shard;        /* set for HOLD, PAUSE, RELEASE, WAKE */
    uint64_t epoch;        /* set for HOLD, RENEW */
    bool follows_loss;     /* HOLD: the first hold since a peer was lost with shards, or before this node served.
                            * RENEW: the first renewal since a lost peer has returned or been replaced */
    bool acknowledges;     /* SEND: the message must wait until earlier states are saved; others may overtake it */
    bool stranded;         /* ADOPT: the state is too large for peer, which starts the process without it */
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
    /* The peer that sent the request, or 0 for this node. UINT16_MAX if that peer is lost, or if the request was parked
     * and so may be sent back to it. */
    uint16_t from;
    uint16_t hint;      /* for a local request, the peer that a MOVED answer named, or 0 */
    uint8_t hops;       /* times sent; after parking, 0 at the origin and below CLUSTER_HOPS_MAX elsewhere */
    bool moved;         /* the sender can be redirected with MOVED: the request is a call from a C node */
    bool followed;      /* a peer has sent the request here by CLUSTER_FOLLOW */
    bool is_cast;       /* the request is a cast, whose sender would get no error after a wait */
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
    CLUSTER_RELAY_HOPS_MAX = 4, /* the hop limit if the request's sender has other links than this node */
};

enum cluster_decision cluster_route(struct cluster *c, const struct cluster_request *request, uint16_t *peer,
                                    int *error);

/* Returns whether a shard's holder may be unreachable, so that a peer has to forward requests to it. */
bool cluster_needs_relay(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* ---- queries ---- */

/* Returns whether this node may run processes: it is not probing its peers after a pause, has its quorum, and has not
 * been stopped by cluster_revoke_boot. */
bool cluster_is_serving(const struct cluster *c);

/* Returns when the latest partition began, or 0 if there is none. During a partition, other nodes may have states of
 * the processes that run here. partition.c lists the causes. */
uint64_t cluster_partitioned_ms(const struct cluster *c);

/* Returns when the link to a peer with capabilities last ended, or 0. */
uint64_t cluster_lost_ms(const struct cluster *c);

/* Whether a capability may rely on the results of saves in the current database session. */
enum cluster_trust {
    CLUSTER_TRUSTED,
    CLUSTER_PENDING, /* the capability must wait until its store is proven to be that of the other nodes */
    CLUSTER_REFUTED, /* the capability may not rely on them, because the other nodes use another store */
};

enum cluster_trust cluster_trust_of(struct cluster *c, mesh_bytes capability);

/* Returns whether all capabilities were trusted at the last run, and the session has not changed since. */
bool cluster_trusts_all(const struct cluster *c);

/* Optional protocol features, which a node announces in its hello. */
enum cluster_feature {
    CLUSTER_POSTS = 1,       /* receives exactly-once casts (actor/durable/posts/posts.h) */
    CLUSTER_KEYS = 2,        /* receives calls with idempotency keys (actor/durable/keys/keys.h) */
    CLUSTER_RECALLS = 4,     /* lets a sender take its parked requests back (node/core/calls/recalls.h) */
    CLUSTER_BACKING = 8,     /* has the policy `majority`, and reports its promises with `backs` */
    CLUSTER_KEY_LOOKUP = 16, /* looks idempotency keys up in the store, so a process may have many of them */
    CLUSTER_DURABLE = 32,    /* excludes BEAM nodes from a capability with durable processes */
    CLUSTER_CLIENTS = 64,    /* serves the live clients of gateways (actor/live/clients.h) */
    CLUSTER_BEACONS = 128,   /* distinguishes a request to start a process from a snapshot (actor/state/awake.h) */
    CLUSTER_PACING = 256,    /* releases claimed shards in batches (pacing.c) */
};

bool cluster_supports(const struct cluster *c, uint16_t peer, enum cluster_feature feature);
bool cluster_all_support(const struct cluster *c, enum cluster_feature feature);

bool cluster_supports_deadlock_probes(const struct cluster *c, uint16_t peer);

/* Returns the epoch of a held shard, otherwise 0. */
uint64_t cluster_epoch(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns whether the shard is being released, and its idle processes have not all ended. */
bool cluster_is_releasing(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns when a hand-off to or from this node last made or reported progress, or 0. */
uint64_t cluster_progress_ms(const struct cluster *c);

/* Returns whether a peer is linked and has the capability, even if the peer has marked it as leaving. */
bool cluster_peer_has(const struct cluster *c, mesh_bytes capability, uint16_t peer);

/* Returns the peer on which a process is still busy although its shard has moved, or an empty name. */
mesh_bytes cluster_busy_node(const struct cluster *c, const struct cluster_key *key);

/* Returns the epoch under which a process may start; 0 if its shard is not held or it is busy from an earlier hold. */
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

/* Returns whether a process of a held shard may start only after cluster_route has agreed. That is so while a process
 * is busy from an earlier hold, or while snapshots are awaited. */
bool cluster_needs_routing(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns whether all ids of a shard have the same route, which is so unless a process is busy from an earlier hold. */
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
    bool joins;         /* this node has found an older cluster, and has not joined it yet */
    uint32_t linked;    /* C peers whose hello has arrived */
    uint32_t vacancies; /* lost peers that no new node has replaced yet */
    uint32_t earlier;   /* linked C peers of an earlier release, which lack CLUSTER_CLIENTS */
    uint32_t capabilities;
    uint32_t held, claiming, releasing; /* numbers of shards in these states */
    bool synced;                        /* this node is linked to all of its peers' peers (rule 3) */
    bool boots;                         /* this node may not claim yet: it seeks its cluster, or is refused (rule 8) */
    uint64_t claims, claims_forced;     /* shards claimed since the start, and those taken by timeout */
    uint64_t conflicts;                 /* shards that had two holders and were released here */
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
    bool for_store;              /* the exclusion is due to the store, and not to the placement options */
};

void cluster_read_health(const struct cluster *c, struct cluster_health *health);

/* Verifies the internal invariants, between any two calls. Returns the text of a violated one, or NULL. For tests. */
const char *cluster_check(const struct cluster *c);

#endif
