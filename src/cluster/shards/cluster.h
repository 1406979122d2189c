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
    bool discovery;         /* claim nothing until the cluster is found, or boot_ms after cluster_discovered */
    bool needs_discovered;  /* until it may claim, the node counts as starting even without a capability */
    uint32_t join_ms;       /* a node that peers reach and this node does not counts as down after this time */
    uint32_t claim_ms;      /* timeout of a claim, after which the policy decides */
    uint32_t boot_ms;       /* the time limit of the wait that `discovery` describes */
    uint32_t suspect_ms;    /* a longer gap between calls of cluster_begin is a pause: probe before serving */
    uint32_t quiet_ms;      /* shards are rebalanced once the view has been stable for this time */
    uint32_t majority_of;   /* 0: policy `available`; n: policy `majority`, in a cluster of n nodes */
    uint32_t window_bytes;  /* the most bytes of unacknowledged snapshots per peer */
    uint32_t message_bytes; /* the largest message that this node's links carry; at least 16 KiB */
    struct rings *rings;    /* a ring cache shared with other clusters, or NULL */
    uint32_t rules_off;     /* tests only: bit n disables rule n */
    struct limits *limits;  /* counts refusals; may be NULL */
};

struct cluster *cluster_create(const struct cluster_config *config, uint64_t now_ms, uint64_t wall_ms);
void cluster_destroy(struct cluster *c); /* NULL is allowed */

/* ---- events ----------------------------------------------------------------------------------------------------- */

/* Sets the time for the events that follow. now_ms is monotonic and includes suspend; wall_ms may step. */
void cluster_begin(struct cluster *c, uint64_t now_ms, uint64_t wall_ms);
void cluster_run(struct cluster *c);

/* Sets the age of the oldest message that has arrived but was not passed to cluster_receive yet; 0 if there is none. */
void cluster_set_backlog(struct cluster *c, uint64_t age_ms);

/* Returns the deadline for the next cluster_run. */
uint64_t cluster_wake_ms(const struct cluster *c);

/* Whether no event or deadline awaits a run. A run then changes no route, unless it has an action. */
bool cluster_is_steady(const struct cluster *c);

/* Reports that discovery has delivered its first result, and that each of those nodes has been dialled once. */
void cluster_discovered(struct cluster *c);

/* Reports a peer that is CLUSTER_ESTABLISHED by its handshake, so that not all nodes are just starting (rule 8). */
void cluster_met_established(struct cluster *c);

/* Sets whether an unreached node may well be running. If so, this node and its starting peers then make their first
 * claim only after a peer holds or claims a shard (rule 8). The caller must end a doubt in bounded time. */
void cluster_set_doubt(struct cluster *c, bool is_in_doubt);

/* Reports, after cluster_discovered, that this node is linked to all nodes that its peers know. If none is a C node,
 * claims may start at once (rule 8). */
void cluster_all_linked(struct cluster *c);

/* Whether unknown capabilities may be about to appear: the first discovery is under way, or a new peer has yet to send
 * its hello. Meanwhile cluster_route answers a local call for one with CLUSTER_WAIT, and sets *error to
 * MESH_ENOCAPABILITY. No CLUSTER_WAKE marks the end of this time. */
bool cluster_is_discovering(const struct cluster *c);

/* Whether peers that the settings name refuse this node. It matters only until the node may first claim (rule 8). */
enum cluster_refusal {
    CLUSTER_NOT_REFUSED,
    CLUSTER_REFUSED_BY_NODE,    /* claim nothing without a link */
    CLUSTER_REFUSED_BY_CLUSTER, /* claim nothing until a linked peer does */
};

enum cluster_admission {
    CLUSTER_BOOTING,
    CLUSTER_BARRED,      /* the node is booting, a refusal holds it up, and requests fail */
    CLUSTER_FOUNDER,     /* the node has booted, and has never been linked to a C node */
    CLUSTER_ESTABLISHED, /* the node has booted and has been linked; this is final */
};

void cluster_set_refusal(struct cluster *c, enum cluster_refusal refusal);
enum cluster_admission cluster_admission_of(const struct cluster *c);

/* Makes a founder without links release its shards and boot again, as CLUSTER_REFUSED_BY_CLUSTER. Has no effect on any
 * other node. */
void cluster_revoke_boot(struct cluster *c);

enum cluster_kind {
    CLUSTER_C,      /* speaks the protocol of docs/internals/protocol.md */
    CLUSTER_BEAM,   /* may run Elixir Mesh: see cluster_beam_capabilities */
    CLUSTER_HIDDEN, /* takes no part in the cluster */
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
    bool in_memory; /* its snapshots have no store, so this node leaves it to any node with one */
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

/* Reports the connection to the database, before the first registration with a store and whenever it changes. A session
 * is nonzero, and equal only on nodes that share the connection. Without this call, equal identities count as the
 * same store. */
void cluster_store_connected(struct cluster *c, uint64_t session, enum cluster_database database);

/* Reports that commits fail or are slow, so that the node finds out whether it can still write. */
void cluster_store_troubled(struct cluster *c);

/* The last stamp that a node has written to the database. */
struct cluster_stamp {
    mesh_bytes node;
    uint64_t stamp;
};

/* Answers CLUSTER_STAMP with the stamps that were read. Report a new session first. */
void cluster_stamps_read(struct cluster *c, const struct cluster_stamp *stamps, size_t count);
void cluster_stamps_failed(struct cluster *c);

/* Registers a capability, or reactivates a leaving one. Returns MESH_EINVAL, MESH_EBADNAME, MESH_ELIMIT, MESH_EEXISTS
 * if it is registered with other options, or MESH_ESTOPPING during a drain. */
int cluster_register(struct cluster *c, mesh_bytes name, const struct cluster_capability *capability);

/* Records that a capability has turned out to have durable processes. Returns whether that is news. */
bool cluster_mark_durable(struct cluster *c, mesh_bytes name);

/* Starts to remove a capability, which is `leaving` until its last process is gone. May return MESH_ENOCAPABILITY. */
int cluster_unregister(struct cluster *c, mesh_bytes name);

/* Replaces the capabilities of a BEAM node. It places `shards` shards (at most RING_SHARDS_MAX) by modulo; 0 means a
 * custom strategy, with which it shares nothing with C nodes. */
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

/* Whether a drain has ended, and no node has come since then that could take the snapshots that remain here. */
bool cluster_is_drained(struct cluster *c);

/* Ends the exchange of states for good. Unacknowledged, conflicting and later ones come as CLUSTER_ADOPT, and peers
 * keep theirs. All other messages are still answered. */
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
    uint64_t age_ms;     /* the time since the last change; CLUSTER_UNCHANGED: none since `init` */
    mesh_bytes snapshot; /* a validated term; empty if there is no state */
    bool awake;          /* the next holder must start the process; implies a snapshot */
    bool stateless;      /* the entry only carries `awake`; implies a snapshot, which is unused */
    bool exact;          /* a store must save it under exactly this epoch */
    bool deleted;        /* a store must delete the state; implies `exact` and an unused snapshot */
};

#define CLUSTER_UNCHANGED INT64_MAX
#define CLUSTER_ANCIENT (INT64_MAX / 2) /* an age that loses to every other change */

/* After CLUSTER_RELEASE: passes on the state of an ended or passivated process. Those of busy processes follow after
 * cluster_released; for them it returns true, because requests may be waiting for the next run. */
bool cluster_snapshot(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Completes a CLUSTER_RELEASE: every process of the shard has been reported by cluster_snapshot or cluster_busy. */
void cluster_released(struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Answers CLUSTER_BUSY_ELSEWHERE if a partition has left a process with this id here too. Requests still go to the
 * remote process until it ends; its state then arrives as CLUSTER_CONFLICT. */
void cluster_report_local(struct cluster *c, const struct cluster_key *key);

/* Queues the state of a CLUSTER_ADOPT whose process already has a state here. It is delivered as CLUSTER_CONFLICT at
 * the shard's holder, now or later. Returns false if it cannot be queued; the caller must then choose a state. */
bool cluster_queue_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Like cluster_queue_conflict, for a process that cannot start now. This node delivers the state a second later. */
bool cluster_delay_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* Returns whether any conflicting state is queued. */
bool cluster_has_conflicts(const struct cluster *c);

/* Queues a conflicting state again whose process ended before merging it. If that fails, it comes as CLUSTER_ADOPT. */
void cluster_requeue_conflict(struct cluster *c, const struct cluster_key *key, const struct cluster_state *state);

/* ---- actions ---------------------------------------------------------------------------------------------------- */

enum cluster_action_kind {
    CLUSTER_SEND,           /* send message to peer, in order */
    CLUSTER_HOLD,           /* processes may start in shard, under epoch */
    CLUSTER_RENEW,          /* raise the fencing tokens of capability's held shards to epoch */
    CLUSTER_RELEASE,        /* end shard's processes; answer with cluster_busy, _snapshot, then _released */
    CLUSTER_PAUSE,          /* serve nothing in shard while cluster_needs_routing is true */
    CLUSTER_SUPERSEDE,      /* shard's remaining processes may run elsewhere too: end them before their next handler */
    CLUSTER_ADOPT,          /* save state for key, unless a more recently changed one is here */
    CLUSTER_CONFLICT,       /* merge state with key's local state: the later change wins, `conflict` gets the other */
    CLUSTER_OUTDATE,        /* mark shard's local states as older than any other */
    CLUSTER_BUSY_ELSEWHERE, /* key is busy at another node; call cluster_report_local if it runs here too */
    CLUSTER_WAKE,           /* route the requests parked in shard (or CLUSTER_ALL) again */
    CLUSTER_STAMP,          /* read all nodes' stamps; unless number is 0, atomically make it this node's stamp */
    CLUSTER_TRUST,          /* a result of cluster_trust_of has changed */
    CLUSTER_CLOSE,          /* close the link to peer */
    CLUSTER_DIAL,           /* connect to the node named `text`, of the creation `number`, to which a peer is linked */
    CLUSTER_LOG,            /* log note, about peer, capability or both */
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
    CLUSTER_NOTE_SERVING,  /* the probes are answered */
    CLUSTER_NOTE_UNBACKED, /* `number` shards were released for lack of a backing majority */
    CLUSTER_NOTE_PARTIAL,  /* `number` peers, such as `peer`, have had other links than this node for some time */
    CLUSTER_NOTE_HEALED,   /* all peers have the same links again */
    CLUSTER_NOTE_UNPROVEN, /* peer is too old to prove that it shares the store */
    CLUSTER_NOTE_PROVING,  /* capability has waited `number` ms for the proof of its store */
    CLUSTER_NOTE_PROVEN,   /* that wait has ended, or a refuted store was proven */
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
    bool follows_loss;     /* HOLD: the first since a peer was lost with shards, or before this node served.
                            * RENEW: the first since a lost peer has returned or been replaced */
    bool acknowledges;     /* SEND: the message must wait until earlier states are saved; others may overtake it */
    bool stranded;         /* ADOPT: the state is too large for peer, which starts the process without it */
    struct cluster_key key;
    struct cluster_state state; /* set for ADOPT, CONFLICT */
    enum cluster_note note;
    uint64_t number; /* STAMP, DIAL, LOG; RELEASE: the shard count, which may not be this node's own */
    mesh_bytes text; /* DIAL; LOG: an explanation, or empty */
};

/* Takes the next action. Returns false if there is none. */
bool cluster_next(struct cluster *c, struct cluster_action *action);

/* ---- routing ---- */

struct cluster_request {
    struct cluster_key key;
    uint16_t from;      /* the sending peer; 0: this node; UINT16_MAX: a lost peer, or parked and free to go back */
    uint16_t hint;      /* for a local request, the peer that a MOVED answer named, or 0 */
    uint8_t hops;       /* transmissions; after parking, 0 at the origin and at most CLUSTER_HOPS_MAX - 1 elsewhere */
    bool moved;         /* the sender understands MOVED: a call from a C node */
    bool followed;      /* a peer has sent the request here by CLUSTER_FOLLOW */
    bool is_cast;       /* the request is a cast, whose sender would get no error after a wait */
    uint64_t waited_ms; /* the time since a call's first CLUSTER_WAIT at this node; 0 for a cast */
};

enum cluster_decision {
    CLUSTER_SERVE,   /* serve the request on this node */
    CLUSTER_TO,      /* forward to *peer, with one more hop */
    CLUSTER_FOLLOW,  /* forward as `followed`: *peer has released the shard but still runs the process */
    CLUSTER_MOVED,   /* redirect the origin to *peer */
    CLUSTER_WAIT,    /* park until CLUSTER_WAKE of the shard, or the deadline */
    CLUSTER_REFUSED, /* fail with *error */
};

enum {
    CLUSTER_HOPS_MAX = 2,
    CLUSTER_RELAY_HOPS_MAX = 4, /* the limit if the request's sender has other links than this node */
};

enum cluster_decision cluster_route(struct cluster *c, const struct cluster_request *request, uint16_t *peer,
                                    int *error);

/* Returns whether a shard's holder may be unreachable, so that a peer has to forward requests to it. */
bool cluster_needs_relay(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* ---- queries ---- */

/* Returns whether this node may run processes: it is not suspect after a pause, has its quorum, and its boot is not
 * revoked. */
bool cluster_is_serving(const struct cluster *c);

/* Returns when the latest partition began, or 0 if there is none. During a partition, other nodes may have states of
 * the processes that run here: partition.c. */
uint64_t cluster_partitioned_ms(const struct cluster *c);

/* Returns when the link to a peer with capabilities last ended, or 0. */
uint64_t cluster_lost_ms(const struct cluster *c);

/* Whether the outcomes of saves in the current session may be used for a capability. */
enum cluster_trust {
    CLUSTER_TRUSTED,
    CLUSTER_PENDING, /* not until the store is proven to be that of the other nodes */
    CLUSTER_REFUTED, /* never, because the other nodes use another store */
};

enum cluster_trust cluster_trust_of(struct cluster *c, mesh_bytes capability);

/* Returns whether all capabilities were trusted at the last run, and the session has not changed since. */
bool cluster_trusts_all(const struct cluster *c);

/* Optional protocol features, which a node announces in its hello. */
enum cluster_feature {
    CLUSTER_POSTS = 1,       /* actor/durable/posts/posts.h */
    CLUSTER_KEYS = 2,        /* actor/durable/keys/keys.h */
    CLUSTER_RECALLS = 4,     /* node/core/calls/recalls.h */
    CLUSTER_BACKING = 8,     /* has the policy `majority` and reports its promises */
    CLUSTER_KEY_LOOKUP = 16, /* looks idempotency keys up in the store, and so can serve a process with many */
    CLUSTER_DURABLE = 32,    /* excludes BEAM nodes from a capability with durable processes */
    CLUSTER_CLIENTS = 64,    /* actor/live/clients.h */
    CLUSTER_BEACONS = 128,   /* tells the beacon of a running process from a snapshot: actor/state/awake.h */
    CLUSTER_PACING = 256,    /* releases claimed shards in batches: pacing.c */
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

/* Returns whether a peer is linked and has the capability, even as leaving. */
bool cluster_peer_has(const struct cluster *c, mesh_bytes capability, uint16_t peer);

/* Returns the peer on which a process is still busy although its shard has moved, or an empty name. */
mesh_bytes cluster_busy_node(const struct cluster *c, const struct cluster_key *key);

/* Returns the epoch under which a process may start; 0 if its shard is not held or it is busy from an earlier hold. */
uint64_t cluster_start_epoch(const struct cluster *c, const struct cluster_key *key);

/* The hybrid clock. cluster_clock returns a value above all earlier ones, including those seen from peers. */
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

/* Convert between a linked peer's name and number, where 0 is this node. For other nodes: false, and empty. */
bool cluster_peer(const struct cluster *c, mesh_bytes name, uint16_t *peer);
mesh_bytes cluster_name(const struct cluster *c, uint16_t peer);

/* Returns whether each start in a held shard must go through cluster_route, because a process is busy from an earlier
 * hold or snapshots are awaited. */
bool cluster_needs_routing(const struct cluster *c, mesh_bytes capability, uint32_t shard);

/* Returns whether cluster_route decides alike for all ids of a shard: no process is busy from an earlier hold. */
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
    uint64_t digest; /* equal on nodes with the same active nodes and placement */
};

/* Returns false if no node has the capability, not even as leaving. */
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
    uint32_t vacancies; /* lost peers in whose place no node has begun to serve */
    uint32_t earlier;   /* linked C peers of an earlier release, which lack CLUSTER_CLIENTS */
    uint32_t capabilities;
    uint32_t held, claiming, releasing; /* numbers of shards in these states */
    bool synced;                        /* this node is linked to all of its peers' peers (rule 3) */
    bool boots;                         /* rule 8 delays this node's claims, or the node is barred */
    uint64_t claims, claims_forced;     /* shards claimed since the start, and those taken by timeout */
    uint64_t conflicts;                 /* shards that had two holders and were released here */
    uint64_t handoffs_queued;           /* entries of the hand-off queues */
    uint32_t awaited;                   /* processes that are still busy at an earlier holder */
};

void cluster_read_stats(const struct cluster *c, struct cluster_stats *stats);

/* The conditions that prevent this node from serving, as of the last run. */
struct cluster_health {
    bool boots; /* as in cluster_stats */
    bool quorum;
    uint32_t nodes, majority_of; /* the nodes that count towards a majority; the configured total */
    mesh_bytes excluded;         /* a capability that this node may not serve, valid until the next event; or empty */
    bool for_store;              /* the exclusion is due to the store, and not to the placement options */
};

void cluster_read_health(const struct cluster *c, struct cluster_health *health);

/* Verifies the internal invariants, between any two calls. Returns the text of a violated one, or NULL. For tests. */
const char *cluster_check(const struct cluster *c);

#endif
