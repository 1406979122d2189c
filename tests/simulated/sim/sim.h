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
    SIM_IDS_MAX = 24, /* of each capability */
    SIM_CLIENTS_MAX = 8,
    SIM_WAY_MAX = 8, /* nodes that forward one call */
    SIM_CALLS_KEPT = 1 << 14,
    SIM_SUSPECT_MS = 400, /* who stands still for longer knows it */
    SIM_SLOW_MS = 120,    /* the way of some messages in a rush */
    SIM_CLOSE_MS = 100,   /* of changes so close to each other the epochs tell the later one: actor/state/snapshots.h */
};

/* What may go wrong in a run: bits of sim_options.faults. */
enum sim_fault {
    SIM_BLINK = 1,     /* a link breaks and comes back */
    SIM_PARTITION = 2, /* nodes are cut off from others, one way or both, for a while */
    SIM_CRASH = 4,     /* a node dies, and starts again under its name */
    SIM_PAUSE = 8,     /* a node stands still, and goes on */
    SIM_JOIN = 16,     /* new nodes */
    SIM_DRAIN = 32,    /* nodes that leave in order, and come back */
    SIM_REGISTER = 64, /* capabilities on and off */
    SIM_BUSY = 128,    /* handlers that take seconds */
    SIM_PEACEFUL = SIM_JOIN | SIM_DRAIN | SIM_REGISTER | SIM_BUSY,
    SIM_ALL = 255,
    SIM_RUSH = 256,    /* no fault, but a pace: changes overtake each other, and some messages and releases are slow */
    SIM_CUTS = 512,    /* partial partitions that change without healing: cuts.c. Of the other faults, only SIM_CRASH */
    SIM_STALL = 1024,  /* a node's links pass small messages, and stall on snapshots, as with a wrong MTU */
    SIM_RENAME = 2048, /* no fault: a node starts again under a new name, as a pod does */
};

struct sim_options {
    uint64_t seed;
    uint16_t nodes;
    uint32_t seconds;
    uint32_t faults;
    uint32_t rules_off; /* bit n: rule n */
    uint32_t shards;
    uint32_t majority_of;
    uint32_t changes; /* not 0: a large cluster that starts converged and sees so many changes, one a second */
    bool elixir;      /* instead: C nodes and nodes with Mesh 0.1.4 that come and go: mixed.c */
    bool trace;
};

/* What a run has counted, and what it has found. */
struct sim_result {
    uint64_t events, messages, calls, replies, casts, activations, holds, faults, moved, parcels, conflicts, forced;
    uint64_t refused[64]; /* by error */
    uint64_t timeouts;
    uint64_t steady_replies, steady_refusals;  /* of calls made during a partial partition that all have noticed */
    uint64_t doubled_holds, doubled_processes; /* I2 */
    uint64_t ran_twice;                        /* I3 */
    uint64_t late;                             /* I4 */
    uint64_t disordered;                       /* I5 */
    uint64_t lost;                             /* I5 across hand-offs: an update that was acknowledged is not there */
    uint64_t forks;                            /* states that met, both changed while their nodes were apart */
    uint64_t replaced;                         /* of these: a newcomer's stays, and others had the process before it */
    uint64_t blind;                            /* a process began anew where a mere read would have erased its state */
    uint64_t unrenewed;                        /* nodes that kept their fencing tokens after a join */
    uint64_t unbacked;                         /* releases for lack of a majority, although nothing has failed */
    uint64_t echoes;                           /* a process met its own past: for its module that is another's state */
    uint64_t unsettled;                        /* I6: shards, members */
    uint64_t unserved;             /* ids that a node got no answer from, two seconds after the last change */
    uint64_t failed_registrations; /* of Elixir nodes, because another node was lost */
    uint64_t protocol_errors;
    uint64_t invariants; /* violations that cluster_check found */
    uint64_t rings_built;
    uint8_t most_hops;
    char first[256]; /* the first broken promise, in words */
};

/* ---- the calendar ---- */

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
    EVENT_MIXED, /* a: what; mixed.h */
};

struct packet;

struct event {
    struct event *next;
    enum event_kind kind;
    uint16_t node, other;
    uint32_t generation; /* of the link, the node or the process that it is for: an older one is void */
    uint32_t a, b;
    struct packet *packet;
};

/* One queue for each millisecond of the near future. */
struct calendar {
    struct event **last; /* each queue is a ring, in which the first event follows the last */
    size_t count;
    struct event *free;
};

/* ---- what travels on a link ---- */

enum packet_kind {
    PACKET_MESSAGE,
    PACKET_REQUEST,
    PACKET_REPLY,
    PACKET_MOVED,
    PACKET_ASK, /* a call of a function: mixed.h */
    PACKET_TOLD,
    PACKET_AGAIN, /* a request comes back: there was nobody yet to handle it */
};

struct packet {
    struct packet *next; /* among the spare ones */
    enum packet_kind kind;
    uint32_t generation; /* of the link */
    uint64_t clock;
    struct block *bytes; /* of a message */
    uint32_t call;
    uint8_t hops;
    bool followed;
    uint64_t parked_ms; /* REQUEST: when it first had to wait at this node; 0: it has not */
    uint16_t node;      /* MOVED: whom to ask */
    int error;
    uint32_t version; /* REPLY: of the process */
    uint64_t epoch;
};

/* ---- models ---- */

/* Both directions between two nodes. */
struct wire {
    bool up;
    bool cut[2];  /* what the lower, the higher node sends is lost */
    bool seen[2]; /* the lower, the higher node has been told that it is up */
    bool dialling;
    bool breaking; /* something was lost: it will break */
    uint32_t generation;
    uint64_t not_before_ms; /* a scenario: no link before */
    uint64_t last_ms[2];    /* nothing arrives at the lower, the higher before this */
    uint64_t met_ms;        /* since when both count each other as linked; 0: not yet */
    uint64_t broken_ms;     /* while it is breaking: since when */
    uint64_t forced_ms;     /* the last time that one went on without the answer of the other */
    uint64_t stalled_ms;    /* until when a snapshot holds up the link */
    uint32_t breaks;
};

enum { MAILBOX = 64 };

/* A state of a process, alive or asleep. */
struct snapshot {
    bool there;
    uint32_t version; /* history.c */
    uint64_t epoch, changed_ms;
};

/* One process, at one node. */
struct process {
    bool live, ending, handling;
    bool apart;    /* while the handler began, its node could not hear all others */
    bool outdated; /* and an older cluster was met since */
    uint32_t serial;
    uint32_t mail[MAILBOX];
    uint32_t count;
    uint32_t to_handle;           /* while it ends: mail that is still handled */
    struct snapshot state, began; /* began: what it has started from, or taken since */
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
    bool unchecked;              /* it may have changed since cluster_check */
    uint64_t routes;             /* their digest after an idle run, until anything else happens; or 0 */
    uint16_t *peer_of, *node_of; /* link numbers of this node's cluster; by node, and back */
    uint64_t tick_ms, started_ms, drain_ms;
    uint64_t founded_ms;           /* since when there is the cluster that it is in */
    uint64_t joined_ms;            /* when it came into an older one */
    uint64_t told_ms;              /* when all has arrived that was on its way to it when it last met a node */
    uint64_t stood_ms, resumed_ms; /* for how long it stood still last, and until when */
    uint64_t narrow_ms;            /* until when snapshots do not pass its links */
    uint64_t stale_epoch;          /* its highest when a link came up; 0: it has renewed its fencing tokens since */
    struct process *processes;     /* SIM_CAPS_MAX * SIM_IDS_MAX */
    struct snapshot *store;
    uint32_t *known; /* the last version of each process that this node has had */
    uint32_t *given; /* those that another branch took the place of: they may be on their way to others still */
    uint32_t given_count, given_room;
    struct waiting *waiting, **waiting_end;
    uint32_t woken; /* capabilities, as bits, whose requests go on when all actions have been carried out */
    struct event *backlog, **backlog_end; /* while it is paused */
    uint64_t *held[SIM_CAPS_MAX];         /* by shard: epochs */
    struct beam *beam;                    /* a node with Mesh 0.1.4, which has no cluster: beam.c */
    struct speaker *speaker;              /* of a C node to such nodes: exchange.c */
};

struct call {
    uint8_t cap, id, client;
    bool cast, done, elsewhere;
    bool indirect; /* it was forwarded on its way */
    uint16_t origin;
    uint16_t way[SIM_WAY_MAX]; /* the nodes that have forwarded it, in order */
    uint8_t way_count;
    uint64_t parked_ms; /* when it first had to wait at its origin; 0: it has not */
    uint32_t origin_creation;
    uint32_t ran;
    uint32_t serial; /* how many have used this place */
    uint64_t begun_ms, deadline_ms;
    uint64_t came_ms; /* into a mailbox */
    uint64_t least;   /* the reply must be greater: what had been acknowledged when it began */
    uint64_t order;
    int error; /* with which it was answered */
};

/* A state of a process: the update that made it, on top of another state. 0 is that of a process which has just begun.
 */
struct version {
    uint32_t before, updates;
    uint64_t ms;
    uint64_t epoch;                /* of the hold under which it was made */
    uint64_t began_ms, founded_ms; /* when the process began from nothing, and the cluster where it did */
    uint16_t at, began_at;         /* the nodes that made this, and the first */
    bool joining;                  /* or one of these came into an older cluster when it did */
    uint8_t cap, id;
    bool apart;    /* the node that made it could not hear all others */
    bool blind;    /* that node would have taken a read for a change */
    bool answered; /* a client knows of it */
    bool forgiven; /* it may be missing */
    bool kept;     /* history_end */
};

struct client {
    uint32_t call; /* that it waits for; UINT32_MAX: none */
    uint64_t casts[SIM_CAPS_MAX][SIM_IDS_MAX];
};

struct sim {
    struct sim_options options;
    struct sim_result result;
    uint64_t steps;                    /* of all cluster state machines */
    uint64_t now_ms, end_ms, quiet_ms; /* no fault begins from quiet_ms on */
    uint64_t random;
    struct calendar calendar;
    struct node *nodes; /* all that ever join */
    uint16_t node_count;
    uint32_t caps, ids;
    uint64_t actions;   /* of all clusters */
    struct wire *wires; /* node_count * node_count: the place (lower, higher) is used */
    struct call *calls;
    uint32_t next_call;
    uint64_t acknowledged[SIM_CAPS_MAX][SIM_IDS_MAX];
    struct version *versions;
    uint32_t version_count, version_room;
    bool forgetful; /* a fault that may lose state has happened */
    struct client clients[SIM_CLIENTS_MAX];
    struct rings rings;
    struct packet *spare;
    uint32_t partitioned; /* cuts that have not healed */
    uint32_t creations;
    uint64_t last_fault_ms;
    uint64_t steady_ms; /* since when all nodes have noticed the current cuts; 0: they have not */
    uint32_t beams;     /* nodes with Mesh 0.1.4, as bits */
    bool calm;          /* nodes that flapped have had the time to calm down */
    bool scripted;      /* no fault by chance */
    bool at_once;       /* what is sent arrives at the same moment: to set a large cluster up */
};

/* sim.c */
struct sim *sim_create(const struct sim_options *options);
void sim_run(struct sim *sim);
void sim_run_until(struct sim *sim, uint64_t ms);
void sim_destroy(struct sim *sim);
/* A whole run, of which only the result is kept. */
struct sim_result sim_play(struct sim_options options);
struct sim_options sim_defaults(uint64_t seed);
/* The options of a seed of the test runs: nodes and faults by chance. */
struct sim_options sim_varied(uint64_t seed);
/* Of a run in which three nodes only come, go and switch capabilities, but in a rush. */
struct sim_options sim_rushed(uint64_t seed);
/* Of one in which links and nodes fail at that pace, too. */
struct sim_options sim_stormy(uint64_t seed);
/* Of one with partial partitions among three to six nodes; odd seeds have the policy `majority`. */
struct sim_options sim_with_cuts(uint64_t seed);
/* Of one in which shards move over links that stall. */
struct sim_options sim_with_stalls(uint64_t seed);
/* Of one in which killed names never return, and nodes join during partitions. */
struct sim_options sim_with_pods(uint64_t seed);
/* Of a run of C and Elixir nodes: eight, four of each, for 30 s. */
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
void net_stall(struct sim *sim, uint16_t from, uint16_t to); /* before a snapshot is sent */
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
void node_settle(struct sim *sim, struct node *n); /* runs the cluster, carries out its actions */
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
/* Of two states the one that was changed later stays. */
void sim_process_meet(struct sim *sim, const struct node *n, struct snapshot *mine, const struct snapshot *theirs);
void sim_process_meet_alive(struct sim *sim, const struct node *n, struct process *p, const struct snapshot *theirs);
void sim_process_hold(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
void sim_process_outdate(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
/* Answers CLUSTER_RELEASE: at once, or by EVENT_RELEASE, as a runtime does that has much to do. */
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
void load_lost(struct sim *sim, uint32_t call);

/* history.c */
/* apart: another may have begun while this one was inside its handler, and does not know of it. */
uint32_t history_update(struct sim *sim, struct node *n, uint32_t cap, uint32_t id, uint32_t version, bool apart);
/* The node has this version in its memory now. place: of the process, as in node.processes. */
void history_had(struct sim *sim, struct node *n, uint32_t place, uint32_t version);
/* It has met an older cluster, and is not one of it yet. */
bool history_joins(const struct node *n);
/* Somebody may change what this node changes, and neither knows of the other. */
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
/* Runs for ms without changing the cuts, and checks the promises once all nodes have noticed them. */
void cuts_keep(struct sim *sim, uint32_t ms);
void cuts_run(struct sim *sim);

/* large.c */
void large_run(struct sim *sim);

/* mixed.c */
void mixed_run(struct sim *sim);
void mixed_end(struct sim *sim);
/* Whether the event is one of a node with Mesh 0.1.4, or of a link to one: then it has happened. */
bool mixed_takes(struct sim *sim, const struct event *e);

/* check.c */
void check_broken(struct sim *sim, uint64_t *counter, const char *format, ...) __attribute__((format(printf, 3, 4)));
void check_hold(struct sim *sim, struct node *n, uint32_t cap, uint32_t shard);
void check_start(struct sim *sim, struct node *n, uint32_t cap, uint32_t id);
void check_link_up(const struct sim *sim, struct node *n);
void check_unbacked(struct sim *sim, const struct node *n);
void check_end(struct sim *sim);
/* One of the two went on without the other's answer a moment ago, and may have taken what that one holds. Or
 * their link has stalled. */
bool check_forced_lately(struct sim *sim, const struct node *a, const struct node *b);
/* No shard waits any more for a node that flapped: what the ring says is so. */
bool check_rested(const struct sim *sim);
void check_large(struct sim *sim);

#endif
