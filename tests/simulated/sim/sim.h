/* Deterministic simulator of a cluster: many nodes in one thread, on a logical clock, from a seed.
 *
 * Events of the same millisecond run in the order in which they were scheduled, and all randomness comes from one
 * generator. A seed therefore gives the same run on every machine.
 *
 * src/cluster/shards/ and src/cluster/elixir/ are the real code, with messages as bytes. Links, the runtime's
 * processes, clients and faults are models, one per file. check.c and history.c verify the guarantees. */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/term/block.h"
#include "cluster/shards/cluster.h"

enum {
    SIM_NODES_MAX = 1000,
    SIM_CAPS_MAX = 3,
    SIM_IDS_MAX = 24, /* the number of ids per capability */
    SIM_CLIENTS_MAX = 8,
    SIM_WAY_MAX = 8, /* the maximum number of nodes that forward one call */
    SIM_CALLS_KEPT = 1 << 14,
    SIM_SUSPECT_MS = 400, /* A node that is paused for longer than this notices the pause. */
    SIM_SLOW_MS = 120,    /* the maximum latency of the slow messages under SIM_RUSH */
    /* If two states changed within this time of each other, the higher epoch wins. See actor/state/snapshots.h. */
    SIM_CLOSE_MS = 100,
};

/* The faults that a run may inject, as bits of sim_options.faults. */
enum sim_fault {
    SIM_BLINK = 1,     /* a link breaks and comes back */
    SIM_PARTITION = 2, /* nodes are cut off from others, one way or both, for a while */
    SIM_CRASH = 4,     /* a node dies, and starts again under its name */
    SIM_PAUSE = 8,     /* a node is paused, and later resumes */
    SIM_JOIN = 16,     /* new nodes join */
    SIM_DRAIN = 32,    /* nodes drain, stop and start again */
    SIM_REGISTER = 64, /* nodes register and unregister capabilities */
    SIM_BUSY = 128,    /* some handlers take seconds */
    SIM_PEACEFUL = SIM_JOIN | SIM_DRAIN | SIM_REGISTER | SIM_BUSY,
    SIM_ALL = 255,
    SIM_RUSH = 256, /* This sets the pace, and is no fault: changes overlap, and some messages and releases are slow. */
    SIM_CUTS = 512, /* Partial partitions change without healing (cuts.c). Only SIM_CRASH can be combined with this. */
    SIM_STALL = 1024,  /* a node's links pass small messages, and stall on snapshots, as with a wrong MTU */
    SIM_RENAME = 2048, /* a node restarts under a new name, as a Kubernetes pod does */
};

struct sim_options {
    uint64_t seed;
    uint16_t nodes;
    uint32_t seconds;
    uint32_t faults;
    uint32_t rules_off; /* Bit n disables rule n of docs/internals/protocol.md. */
    uint32_t shards;
    uint32_t majority_of;
    /* If not 0, the run starts with a large, converged cluster, and makes this many changes, one a second. */
    uint32_t changes;
    bool elixir; /* Simulates a mixed cluster of C nodes and Elixir Mesh 0.1.4 nodes instead (mixed.c). */
    bool trace;
};

/* The statistics of a run, and its violations of the guarantees I2 to I6. */
struct sim_result {
    uint64_t events, messages, calls, replies, casts, activations, holds, faults, moved, parcels, conflicts, forced;
    uint64_t refused[64]; /* the number of refused calls, per error code */
    uint64_t timeouts;
    /* The outcomes of the calls that were made during a partial partition that all nodes had noticed. */
    uint64_t steady_replies, steady_refusals;
    uint64_t doubled_holds, doubled_processes; /* I2: a shard had two holders, or an id had two processes */
    uint64_t ran_twice;                        /* I3: a call was handled more than once */
    uint64_t late;                             /* I4: a call was not answered or refused by its deadline */
    uint64_t disordered;                       /* I5: a client's casts arrived out of order */
    uint64_t lost;                             /* I5 across hand-offs: an acknowledged update is missing */
    uint64_t forks;                            /* conflicts between two states that both changed during a partition */
    uint64_t replaced;  /* the forks in which a new node's state replaced that of an older cluster */
    uint64_t blind;     /* restarts without state, after which even a read would have erased the old state */
    uint64_t unrenewed; /* nodes that kept their fencing tokens after a join */
    uint64_t unbacked;  /* releases for lack of a majority, although nothing has failed */
    uint64_t echoes;    /* conflicts of a process with its own earlier state, which its module takes for another's */
    uint64_t unsettled; /* I6: the shards or the membership had not converged at the end */
    uint64_t unserved;  /* ids that a node got no answer from, two seconds after the last change */
    uint64_t failed_registrations; /* registrations of Elixir nodes that failed because another node was lost */
    uint64_t protocol_errors;
    uint64_t invariants; /* violations that cluster_check found */
    uint64_t rings_built;
    uint8_t most_hops;
    char first[256]; /* the description of the first violation, or "" */
};

/* ---- the event queue ---- */

enum event_kind {
    EVENT_TICK,
    EVENT_DELIVER,
    EVENT_LINK_UP,
    EVENT_LINK_DOWN,
    EVENT_DIAL,
    EVENT_HANDLED,
    EVENT_RELEASE,
    EVENT_RELEASED,
    EVENT_CLIENT,
    EVENT_DEADLINE,
    EVENT_FAULT,
    EVENT_HEAL,
    EVENT_RESUME,
    EVENT_RESTART,
    EVENT_MIXED, /* an event of a mixed cluster, whose field `a` is an enum mixed_event (mixed.h) */
};

struct packet;

struct event {
    struct event *next;
    enum event_kind kind;
    uint16_t node, other;
    /* The generation of the link, node or process that the event is for. An event of an older generation is ignored. */
    uint32_t generation;
    uint32_t a, b;
    struct packet *packet;
};

/* The scheduled events, in one queue for each millisecond of the near future. */
struct calendar {
    struct event **last; /* the last event of each queue, which is a circular list */
    size_t count;
    struct event *free;
};

/* ---- packets on a link ---- */

enum packet_kind {
    PACKET_MESSAGE,
    PACKET_REQUEST,
    PACKET_REPLY,
    PACKET_MOVED,
    PACKET_ASK, /* a remote function call in a mixed cluster (mixed.h) */
    PACKET_TOLD,
    PACKET_AGAIN, /* returns a request because the Elixir node has no owner process for its shard yet */
};

struct packet {
    struct packet *next; /* the next packet in the free list */
    enum packet_kind kind;
    uint32_t generation; /* the generation of the link on which it was sent */
    uint64_t clock;
    struct block *bytes; /* MESSAGE: the encoded message */
    uint32_t call;
    uint8_t hops;
    bool followed;
    uint64_t parked_ms; /* REQUEST: when it was first parked at this node, or 0 */
    uint16_t node;      /* MOVED: the node to ask instead */
    int error;
    uint32_t version; /* REPLY: the version of the process's state */
    uint64_t epoch;
};

/* ---- models ---- */

/* The link between two nodes. In its arrays, index 0 is the node with the lower number, and 1 the other. */
struct wire {
    bool up;
    bool cut[2];  /* per side, whether the messages that it sends are lost */
    bool seen[2]; /* per side, whether the node has been told that the link is up */
    bool dialling;
    bool breaking; /* The link has failed, and both sides will notice that after a delay. */
    uint32_t generation;
    uint64_t not_before_ms; /* A scenario keeps the link from coming up before this time. */
    uint64_t last_ms[2]; /* per side, the arrival time of the last scheduled event, which keeps the stream in order */
    uint64_t met_ms;     /* when both nodes had received each other's hello, or 0 */
    uint64_t broken_ms;  /* when `breaking` was set */
    uint64_t forced_ms;  /* when one of the nodes last completed a claim without the other's answer */
    uint64_t stalled_ms; /* the time until which a snapshot blocks the link */
    uint32_t breaks;
};

enum { MAILBOX = 64 };

/* The state of a process, which is either running or stored. */
struct snapshot {
    bool there;
    uint32_t version; /* an index into sim.versions (history.c) */
    uint64_t epoch, changed_ms;
};

/* One process, at one node. */
struct process {
    bool live, ending, handling;
    bool apart;    /* When the current handler began, the node could not reach all other nodes. */
    bool outdated; /* The node has met an older cluster since the current handler began. */
    uint32_t serial;
    uint32_t mail[MAILBOX];
    uint32_t count;
    uint32_t to_handle;           /* the number of messages that an ending process still handles */
    struct snapshot state, began; /* `began` is the state that the process started from, or has adopted since. */
    uint64_t cast_seen[SIM_CLIENTS_MAX];
};

struct waiting {
    struct waiting *next;
    struct packet request;
    uint16_t from;
};

enum node_state { NODE_ABSENT, NODE_UP, NODE_PAUSED, NODE_DOWN };

struct node {
    uint16_t number;
    char name[32];
    enum node_state state;
    bool draining, drained;
    uint32_t creation;
    struct cluster *cluster;
    bool unchecked;  /* The cluster's state may have changed since the last cluster_check. */
    uint64_t routes; /* a hash of the routes after a run without actions, or 0 if anything has happened since */
    uint16_t *peer_of, *node_of; /* These map a node's number to its peer number in this node's cluster, and back. */
    uint64_t tick_ms, started_ms, drain_ms;
    uint64_t founded_ms; /* when the cluster that this node belongs to was founded */
    uint64_t joined_ms;  /* when this node joined an older cluster */
    uint64_t told_ms; /* the arrival time of the last message that was in flight to this node when it last met a peer */
    uint64_t stood_ms, resumed_ms; /* the duration and the end of the node's last pause */
    uint64_t narrow_ms;            /* the time until which snapshots stall the node's links */
    /* The node's highest epoch when a link came up, or 0 if it has renewed its fencing tokens since. */
    uint64_t stale_epoch;
    struct process *processes; /* SIM_CAPS_MAX * SIM_IDS_MAX entries, indexed as in process_of */
    struct snapshot *store;
    uint32_t *known; /* the last version of each process that this node has had */
    /* The versions that another branch has replaced in `known`. They may still be in transit to other nodes. */
    uint32_t *given;
    uint32_t given_count, given_room;
    struct waiting *waiting, **waiting_end;
    uint32_t woken; /* the capabilities, as bits, whose parked requests are rerouted after the pending actions */
    struct event *backlog, **backlog_end; /* the events that are queued while the node is paused */
    uint64_t *held[SIM_CAPS_MAX];         /* per capability and shard, the epoch of this node's hold, or 0 */
    struct beam *beam;                    /* the model of an Elixir node (beam.c), whose `cluster` is NULL */
    struct speaker *speaker;              /* a C node's side of the exchange with Elixir nodes (exchange.c) */
};

struct call {
    uint8_t cap, id, client;
    bool cast, done, elsewhere;
    bool indirect; /* The call was forwarded or rerouted, so its order is not checked. */
    uint16_t origin;
    uint16_t way[SIM_WAY_MAX]; /* the nodes that have forwarded the call, in order */
    uint8_t way_count;
    uint64_t parked_ms; /* when the call was first parked at its origin, or 0 */
    uint32_t origin_creation;
    uint32_t ran;
    uint32_t serial; /* the call's number, which tells it from earlier calls in the same slot */
    uint64_t begun_ms, deadline_ms;
    uint64_t came_ms; /* when the call entered a mailbox */
    uint64_t least;   /* The highest count that was acknowledged when the call began. The reply must be greater. */
    uint64_t order;
    int error; /* the result with which the call was answered */
};

/* A version of a process's state, made by one update on top of the version `before`. Version 0 is the initial state. */
struct version {
    uint32_t before, updates;
    uint64_t ms;
    uint64_t epoch; /* the epoch of the hold under which the version was made */
    /* When the process started without state, and when that node's cluster was founded. */
    uint64_t began_ms, founded_ms;
    uint16_t began_at; /* the node that made this version's first ancestor */
    bool joining;      /* This version or an ancestor was made while its node was joining an older cluster. */
    uint8_t cap, id;
    bool apart;    /* Its node could not reach all other nodes. */
    bool blind;    /* Its node knew of no partition, and so would have counted a read as a change. */
    bool answered; /* A client has received this version in a reply. */
    bool forgiven; /* A fault excuses the loss of this version. */
    bool kept;     /* The final state is this version or descends from it. Set by history_end. */
};

struct client {
    uint32_t call; /* the call that the client waits for, or UINT32_MAX */
    uint64_t casts[SIM_CAPS_MAX][SIM_IDS_MAX];
};

struct sim {
    struct sim_options options;
    struct sim_result result;
    uint64_t steps;                    /* the number of steps of all cluster state machines */
    uint64_t now_ms, end_ms, quiet_ms; /* no fault begins from quiet_ms on */
    uint64_t random;
    struct calendar calendar;
    struct node *nodes; /* all nodes of the run, including those that join later */
    uint16_t node_count;
    uint32_t caps, ids;
    uint64_t actions;   /* the number of actions of all cluster state machines */
    struct wire *wires; /* a square matrix, of which only the entries [lower node][higher node] are used */
    struct call *calls;
    uint32_t next_call;
    uint64_t acknowledged[SIM_CAPS_MAX][SIM_IDS_MAX];
    struct version *versions;
    uint32_t version_count, version_room;
    bool forgetful; /* a fault that may lose state has happened */
    struct client clients[SIM_CLIENTS_MAX];
    struct rings rings;
    struct packet *spare;
    uint32_t partitioned; /* the number of partitions that have not healed */
    uint32_t creations;
    uint64_t last_fault_ms;
    uint64_t steady_ms; /* the time since which all nodes know of the current cuts, or 0 */
    uint32_t beams;     /* the Elixir nodes, as bits */
    bool calm;          /* The run has waited until repeatedly failing nodes may have shards again. */
    bool scripted;      /* No random faults are injected. */
    bool at_once;       /* Messages arrive without delay, which speeds up the set-up of a large cluster. */
};

/* sim.c */
struct sim *sim_create(const struct sim_options *options);
void sim_run(struct sim *sim);
void sim_run_until(struct sim *sim, uint64_t ms);
void sim_destroy(struct sim *sim);
/* Runs a whole simulation, and returns its result. */
struct sim_result sim_play(struct sim_options options);
struct sim_options sim_defaults(uint64_t seed);
/* Returns options whose nodes, shards and faults are derived from the seed. */
struct sim_options sim_varied(uint64_t seed);
/* Returns options for three nodes that only join, drain and switch capabilities, at the pace of SIM_RUSH. */
struct sim_options sim_rushed(uint64_t seed);
/* Returns options for a run at the pace of SIM_RUSH in which links and nodes also fail. */
struct sim_options sim_stormy(uint64_t seed);
/* Returns options for partial partitions among three to six nodes. Odd seeds have the policy `majority`. */
struct sim_options sim_with_cuts(uint64_t seed);
/* Returns options for a run in which shards move over links that stall. */
struct sim_options sim_with_stalls(uint64_t seed);
/* Returns options for a run in which killed nodes return under new names, and nodes join during partitions. */
struct sim_options sim_with_pods(uint64_t seed);
/* Returns options for a run of 30 s with four C nodes and four Elixir nodes. */
struct sim_options sim_with_elixir(uint64_t seed, bool trace);
bool sim_broken(const struct sim_result *r);
void sim_print(const struct sim_options *options, const struct sim_result *r, bool json);
void trace(const struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));
uint32_t sim_below(struct sim *sim, uint32_t below);
uint32_t sim_between(struct sim *sim, uint32_t low, uint32_t high);
static inline bool sim_chance(struct sim *sim, uint32_t percent)
{
    return sim_below(sim, 100) < percent;
}
mesh_bytes sim_capability(uint32_t cap);
mesh_bytes sim_id(uint32_t id, char text[16]);
uint32_t sim_shard(const struct sim *sim, uint32_t id);

/* event_queue.c */
void calendar_init(struct calendar *calendar);
struct event *plan(struct sim *sim, uint64_t ms, enum event_kind kind, uint16_t node);
struct event *calendar_next(struct sim *sim);
void sim_event_free(struct sim *sim, struct event *e);
void calendar_fini(struct sim *sim);

/* net.c */
struct wire *wire_of(struct sim *sim, uint16_t a, uint16_t b);
bool net_up(struct sim *sim, uint16_t a, uint16_t b);
void sim_net_send(struct sim *sim, uint16_t from, uint16_t to, struct packet *packet);
void sim_net_dial(struct sim *sim, uint16_t a, uint16_t b, uint32_t in_ms);
void net_dialled(struct sim *sim, const struct event *e);
void net_break(struct sim *sim, uint16_t a, uint16_t b, uint32_t low_ms, uint32_t high_ms);
void net_stall(struct sim *sim, uint16_t from, uint16_t to); /* Call it before a snapshot is sent. */
void net_cut(struct sim *sim, uint16_t from, uint16_t to);
void net_heal(struct sim *sim, uint16_t from, uint16_t to);
void net_connect_now(struct sim *sim, uint16_t a, uint16_t b);
void net_link_event(struct sim *sim, struct event *e);
uint64_t net_last_arrival_ms(struct sim *sim, uint16_t node);
bool net_met(struct sim *sim, uint16_t a, uint16_t b);
void packet_free(struct sim *sim, struct packet *packet);
struct packet *packet_new(struct sim *sim, enum packet_kind kind);
void packets_fini(struct sim *sim);

/* node.c */
void node_start(struct sim *sim, uint16_t number, uint32_t caps);
void node_crash(struct sim *sim, uint16_t number, bool slowly);
void node_free(struct sim *sim, uint16_t number);
void node_begin(struct sim *sim, struct node *n);
void node_settle(struct sim *sim, struct node *n); /* Runs the state machine, and performs its actions. */
void node_event(struct sim *sim, struct event *e);
void node_route(struct sim *sim, struct node *n, const struct packet *request, uint16_t from);
void node_wait(struct node *n, const struct packet *request);
/* Sends the answer to a call towards its origin: directly, or else by the nodes that forwarded the call. */
void node_send_back(struct sim *sim, struct node *n, struct packet *answer);
void node_register(struct sim *sim, uint16_t number, uint32_t cap, bool on);
void node_drain(struct sim *sim, uint16_t number);

/* process.c */
void process_deliver(struct sim *sim, struct node *n, const struct packet *request);
void process_handled(struct sim *sim, const struct event *e);
/* Merges two states into `mine`. The one that was changed later wins. */
void sim_process_meet(struct sim *sim, const struct node *n, struct snapshot *mine, const struct snapshot *theirs);
void sim_process_meet_alive(struct sim *sim, const struct node *n, struct process *p, const struct snapshot *theirs);
void sim_process_hold(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
void sim_process_outdate(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
/* These perform CLUSTER_RELEASE. process_release sometimes defers it to an EVENT_RELEASE, like a loaded runtime. */
void process_wipe(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
void process_release(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
void process_release_now(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
static inline struct process *process_of(struct node *n, uint32_t cap, uint32_t id)
{
    return &n->processes[cap * SIM_IDS_MAX + id];
}

/* load.c */
void load_client(struct sim *sim, const struct event *e);
void load_reply(struct sim *sim, uint32_t number, int error, uint32_t version);
void load_deadline(struct sim *sim, const struct event *e);

/* history.c */
/* Records an update on top of `version`, and returns the new version. `apart` means that a second activation may have
 * started, without knowing of this one, while the handler ran. */
uint32_t history_update(struct sim *sim, struct node *n, uint32_t cap, uint32_t id, uint32_t version, bool apart);
/* Records that the node now has this version in its memory. `place` is the process's index in node.processes. */
void history_had(struct sim *sim, struct node *n, uint32_t place, uint32_t version);
/* Whether the node has met an older cluster, and has not finished joining it. */
bool history_joins(const struct node *n);
/* Whether another node may be changing the same processes as this one, without either knowing of the other. */
bool history_is_apart(struct sim *sim, const struct node *n);
void history_meet(struct sim *sim, const struct node *at, uint32_t stays, uint32_t lost, bool outdated);
void history_forgive(struct sim *sim, uint32_t version);
void history_forgive_all(struct sim *sim, const struct node *n);
void history_end(struct sim *sim);

/* faults.c */
void faults_step(struct sim *sim);
void faults_heal(struct sim *sim, const struct event *e);
void faults_resume(struct sim *sim, uint16_t number);
void faults_pause(struct sim *sim, uint16_t number, uint32_t ms);

/* cuts.c */
void cuts_set(struct sim *sim, uint16_t a, uint16_t b, bool cut);
/* Runs for ms without changing the cuts, and checks the guarantees once all nodes have noticed them. */
void cuts_keep(struct sim *sim, uint32_t ms);
void cuts_run(struct sim *sim);

/* large.c */
void large_run(struct sim *sim);

/* mixed.c */
void mixed_run(struct sim *sim);
void mixed_end(struct sim *sim);
/* Handles the event if it concerns an Elixir node or a link to one. Returns whether it did. */
bool mixed_takes(struct sim *sim, const struct event *e);

/* check.c */
void check_broken(struct sim *sim, uint64_t *counter, const char *format, ...) __attribute__((format(printf, 3, 4)));
void check_hold(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
void check_start(struct sim *sim, struct node *n, uint32_t cap, uint32_t id);
void check_link_up(const struct sim *sim, struct node *n);
void check_unbacked(struct sim *sim, const struct node *n);
void check_end(struct sim *sim);
/* Whether one of the two nodes has recently completed a claim without the other's answer, and so may have taken its
 * shards, or their link has recently stalled. */
bool check_forced_lately(struct sim *sim, const struct node *a, const struct node *b);
/* Whether no node is being denied shards for failing repeatedly, so that the holders must match the ring. */
bool check_rested(const struct sim *sim);
void check_large(struct sim *sim);

#endif
