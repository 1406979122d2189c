/* A node in a cluster of other programs: the net's links, the services that other nodes expect, discovery, and the
 * node's membership, tied to each other.
 *
 *   net (distribution/net.h)         links that come up, say something, and go down, each on its worker
 *   membership (node/)       gets the links to members, and what they say to the name `mesh`
 *   processes (remote/remote.h) get what is for pids of processes, and the rest that is not for a service
 *   services (otp/system.h) get everything else, and who is up
 *   discovery                says whom to dial
 *
 * A link is a struct join_peer from `up` to `down`, and as long as the membership uses it. What comes for the
 * membership takes no lock here, nor do calls of free functions (asks.h); the services have one lock for all of theirs,
 * and call nothing under it that comes back.
 *
 * The parts: join.c begins and ends, links.c has the links, services.c the services, finding.c discovery, names.c names
 * of the whole cluster, rpc.c calls of functions of other nodes; functions.c has those that others may call, elixir.c
 * those of Mesh 0.1.4 and what it is told, owner.c its calls of processes, asks.c the calls that go past the services,
 * and skipped.c what becomes of messages that were too large. */
#ifndef JOIN_JOIN_H
#define JOIN_JOIN_H

#include <pthread.h>
#include <uv.h>

#include <mesh/cluster.h>

#include "base/log.h"
#include "discovery/strategy.h"
#include "distribution/flags.h"
#include "distribution/net.h"
#include "join/asks.h"
#include "node/node.h"
#include "otp/system.h"
#include "runtime/worker.h"

enum { JOIN_REF_SERVICES = 1 }; /* the third word of the services' references; those of processes have 0 */

enum { JOIN_TICK_MS = 100, JOIN_STRATEGIES_MAX = 16 };

struct join;
struct elixir;
struct elixir_counts;
struct join_beginning;
struct functions;
struct tools;

/* A link that is up, or was. */
struct join_peer {
    struct join_peer *next; /* join->peers, under its lock */
    struct join *join;
    struct net_link *link; /* held */
    _Atomic uint32_t refs; /* the link's until `down`, the membership's, and those of calls that are open */

    /* Constant. */
    bool visible;           /* to the BEAM's nodes(), and to ours */
    enum cluster_kind kind; /* CLUSTER_HIDDEN: the membership does not know of it */

    struct node_link *member; /* the link's worker's */
    struct asks asks;         /* calls of functions here */
};

/* Somebody who waits for a connection: see join_connect. In join->waiters, under its lock. */
struct waiter {
    struct waiter *next;
    const char *name;
    bool up, failed;
};

struct rpc_call;    /* of a function of another node: rpc.c */
struct join_naming; /* a change of names that somebody waits for: names.c */

/* A strategy that runs. */
struct join_strategy {
    const struct discovery_strategy *ops;
    struct discovery *running;
};

struct join {
    /* Constant after join_begin. */
    struct mesh_node *node;
    struct net *net;
    bool hidden;
    bool overlapping;                 /* partitions may: overlapping_partitions of the options */
    struct join_beginning *beginning; /* only meanwhile: join.c */
    mesh_buf to_mesh;                 /* the control message before all that the membership says */

    pthread_mutex_t lock; /* the next eight; a leaf, but for the net's */
    pthread_cond_t changed;
    struct join_peer *peers;
    struct waiter *waiters;
    struct rpc_call *calls;
    struct join_naming *namings;
    uint32_t last_call;
    uint64_t last_naming;
    bool stopping;

    pthread_mutex_t services_lock; /* before lock, and before the node's: functions.c reads its numbers */
    struct system system;
    uint64_t last_called;
    struct services_guard *guards; /* before some of these; NULL: no node is kept out of anything */
    struct functions *functions;   /* that others may call. Constant from services_begin on */
    struct tools *tools;           /* likewise */
    struct elixir *elixir;         /* NULL: hidden. Likewise */
    struct spawn_function *elixir_table;
    uint64_t elixir_seen; /* the view that it was told of last */

    /* Worker 0's, but for begin and end. */
    struct join_strategy strategies[JOIN_STRATEGIES_MAX];
    size_t heard; /* of these have been told once who is there */
    size_t strategy_count;
    struct finding_name *names; /* finding.c */
    uint64_t began_ns;
    bool found, noted;    /* nobody has to be waited for any more; the log has been told of the wait */
    uint32_t whole_ticks; /* in a row, in which it was linked to all that its peers know */
    uv_timer_t tick;
    struct errand close;
    uint32_t parts; /* the tick and strategies that have not closed */
    bool closed;    /* under lock */

    _Atomic bool limited; /* there may be calls of functions here that have a timeout (asks.c) */

    struct log_limit log_dial, log_elixir;
};

/* What mesh_cluster_join does, with checked options but for those of net_create and of strategies. */
int join_begin(struct mesh_node *node, const mesh_cluster_options *options, mesh_reason *reason);

/* The join of a node; NULL: it is one of its own. */
struct join *join_of(const struct mesh_node *node);

/* As the functions of mesh/cluster.h. */
int join_connect(struct join *j, const char *name, uint32_t timeout_ms);
int join_disconnect(struct join *j, const char *name);
int join_nodes(struct join *j, bool hidden, mesh_names **names);
int join_rpc(struct join *j, const char *target, const char *module, const char *function, mesh_term args,
             uint32_t timeout_ms, mesh_buf *value);

/* names.c: names of the whole cluster, as the functions of mesh/supervisor.h; the terms are checked. In a handler they
 * suspend that, but for the first, which waits for nobody. */
int join_whereis(struct join *j, mesh_term name, mesh_pid *pid);
int join_register(struct join *j, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms);
int join_unregister(struct join *j, mesh_term name, uint32_t timeout_ms);
void join_stats(struct join *j, mesh_cluster_stats *stats);

/* ---- between the parts ------------------------------------------------------------------------------------------- */

/* links.c: what the net is given, and what the membership is given. */
extern const struct net_ops join_net_ops;
extern const struct transport_ops join_transport_ops;
struct join_peer *peer_hold(struct join_peer *p);
void peer_release(struct join_peer *p);

/* Whose order is kept, beside the processes, which are senders by their numbers, and the orders of requests. */
enum { SENDER_MEMBERSHIP, SENDER_SERVICES };
#define SENDER_REQUESTS (UINT64_C(1) << 63)

/* A message to a process of a peer. MESH_ENOPROCESS: the link is down; MESH_ENOMEM, MESH_ETOOBIG; MESH_EBUSY after
 * wait_ms, unless must. Any thread. */
int link_tell(struct net_link *link, const struct control *message, uint64_t sender, bool must, uint32_t wait_ms);

/* The same of one that must be taken, whose message is in a block, so that it need not be copied. */
int link_tell_block(struct net_link *link, const struct control *message, struct block *block, uint64_t sender);

/* The same, of what somebody waits for without a timeout: a link that cannot take it ends. Nothing is refused for want
 * of room. MESH_ENOPROCESS: there is no link. */
int link_owe(struct join *j, mesh_bytes peer, const struct control *message, uint64_t sender);

/* The membership's link to a peer, counted; NULL: there is none. */
struct node_link *link_member(struct join *j, mesh_bytes peer);

/* Wants a connection. */
void link_want(struct join *j, mesh_bytes peer);

/* join.c. Of net_ops: the creation is known. Worker 0. */
int join_created(void *context, struct net *net, uint32_t creation);

/* Has a link to a member tell what that says to the membership without reading what stands before. In `up`;
 * MESH_ENOMEM. */
int join_expect(struct net_link *link);

/* Of transport_ops. */
void join_stop(void *context);
void join_destroy(void *context);

/* services.c */
void services_begin(struct join *j, uint32_t creation);
void services_end(struct join *j);
void services_shutdown(struct join *j); /* the links are about to go */
void services_up(struct join_peer *p);
void services_down(struct join *j, const char *name);
void services_message(struct join_peer *p, const struct control *message);
void services_own_message(struct join *j, const struct control *message); /* of this node to itself */
void services_tick(struct join *j);
void services_gone(struct join *j, uint64_t number); /* a process that has a name in the cluster has ended */

/* names.c. A change of names is made, or not. Under services_lock. */
void names_done(struct join *j, uint64_t token, bool yes);

/* processes.c */
void processes_begin(struct join *j);
/* The node is a member, and not hidden: its groups and topics are those of the cluster. */
void processes_become_visible(struct join *j, const char *pubsub);
/* A message for a process, or a registered name, of the user's. True: there is one. */
bool processes_deliver(struct join *j, mesh_bytes peer, const struct control *message);
/* The same for one that needs nobody else: it is then dealt with. False: the services are to be asked. */
bool processes_take(struct join *j, mesh_bytes peer, const struct control *message);

/* skipped.c: a message of the peer was too large, and is lost but for its beginning (net.h, `skipped`). */

/* Of a C node, to the name `mesh`: ends the call that it has begun, or answered. False: the link has to end, since the
 * peer goes on as if it had been heard. */
bool skipped_letter(struct join_peer *p, struct worker *w, mesh_term message);

/* Of any node: tells a caller there that its call was too large. True: *instead, whose terms may be in the empty
 * buffer, is to be taken for the message. */
bool skipped_stand_in(struct join_peer *p, const struct control *c, struct control *instead, mesh_buf *buf);

/* finding.c. Worker 0; strategies that exist. MESH_EINVAL, MESH_ESYSTEM: one of them cannot run; those before it do,
 * and are to be stopped. */
int finding_start(struct join *j, const mesh_discovery *discovery, size_t count, mesh_reason *reason);
const void *finding_options(const mesh_discovery *d);  /* a struct of zeros for none */
void finding_failed(struct join *j, const char *name); /* an attempt to reach it; worker 0 */
void finding_tick(struct join *j);                     /* now and then; worker 0 */
void finding_stop(struct join *j);                     /* join_part_closed follows for each */
void join_part_closed(void *context);

/* rpc.c. A message to a pid of PIDS_CALLERS; what waits for a peer (NULL: for any) is told an error. */
void rpc_answered(struct join *j, uint64_t number, mesh_term message);
void rpc_fail(struct join *j, const char *name, int error);

/* The request to rex, from a pid whose upper half is its tag; and its answer, if message is that. ok: value is the
 * result, else why there is none; a view. */
int rpc_write(struct join *j, uint64_t pid, const char *module, const char *function, mesh_term args, mesh_buf *out);
bool rpc_read(uint64_t pid, mesh_term message, bool *ok, mesh_term *value);

/* elixir.c: what nodes with Mesh 0.1.4 and this one say to each other. Under services_lock, but for the last two, which
 * take it. */
void elixir_begin(struct join *j);
void elixir_end(struct join *j);
const struct spawn_function *elixir_functions(struct join *j, size_t *count);
void elixir_up(struct join_peer *p);
void elixir_down(struct join *j, const char *name);
void elixir_message(struct join *j, uint64_t pid, mesh_term message); /* to a pid of PIDS_ELIXIR */
void elixir_look(struct join *j);                                     /* every JOIN_TICK_MS */
void elixir_log(struct join *j);                                      /* what went wrong; without a lock */
void elixir_read_counts(struct join *j, struct elixir_counts *counts);

/* With join->lock: waits for `changed`, or a little. MESH_OK: it is time to look again; MESH_ETIMEOUT: the time until
 * until_ns (clock_now_ns) is over; MESH_ESTOPPING: the node stops. */
int join_wait(struct join *j, uint64_t until_ns);

#endif
