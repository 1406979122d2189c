/* Cluster support of a node: connects the network links to the membership, remote processes, the OTP services and
 * discovery.
 *
 *    net (net/distribution/net.h)      reports link events, each on the link's worker
 *    membership (node/core/)           receives the links to members and their messages to the name `mesh`
 *    processes (net/remote/remote.h)   receive messages for user processes
 *    services (net/otp/system.h)       receive all other messages, and peer up and down events
 *    discovery (discovery.h)           receives the links and the failed dials, and dials
 *
 * A struct junction_peer represents a link from `up` until it is down and the membership has released it. Membership
 * messages and calls to unlocked functions (incoming_calls.h) take no lock here. The services share one lock and make
 * no reentrant calls under it. */
#ifndef NODE_TRANSPORT_JUNCTION_H
#define NODE_TRANSPORT_JUNCTION_H

#include <pthread.h>
#include <uv.h>

#include <mesh/cluster.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/log/log.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/net.h"
#include "net/otp/system.h"
#include "node/core/node.h"
#include "node/transport/admission.h"
#include "node/transport/discovery.h"
#include "node/transport/incoming_calls.h"

enum { JUNCTION_REF_SERVICES = 1 }; /* marks the OTP services' references, in their third word; processes use 0 */
enum { JUNCTION_TICK_MS = 100 };

struct elixir;
struct junction_startup;
struct functions;
struct tools;

/* The transport's record of a link to a peer. It may outlive the connection. */
struct junction_peer {
    struct junction_peer *next; /* the next peer in junction->peers; guarded by junction->lock */
    struct junction *junction;
    struct net_link *link; /* the connection; holds a reference */
    _Atomic uint32_t refs; /* one reference until the link is down, one for the membership, one for each call */

    /* These do not change after the link is up. */
    bool visible;           /* the peer is listed by nodes() on both sides */
    enum cluster_kind kind; /* the kind of peer; the membership never learns of a CLUSTER_HIDDEN one */

    struct node_link *member;       /* the membership's link, or NULL; owned by the link's worker */
    struct incoming_calls incoming; /* the peer's calls to local functions */
};

enum separation_kind {
    SEPARATION_NO_RECORDS, /* a DNS strategy lists no node, not even this one */
    SEPARATION_TWIN,       /* another machine announces this node's name */
    SEPARATION_ALONE,      /* the node serves alone, although a listed node may be running */
    SEPARATION_KINDS
};

/* The times of the next report and log messages on why the node is cut off. A zeroed struct is valid. */
struct separation {
    uint64_t due_ms;                   /* when the next report is due */
    uint64_t log_ms[SEPARATION_KINDS]; /* when each kind may next be logged */
    bool has_logged_confinement;
};

struct junction {
    /* Constant after junction_begin. */
    struct mesh_node *node;
    struct net *net;
    bool hidden;
    bool is_local;    /* the node's name has a loopback host, and the node listens only on loopback */
    bool overlapping; /* the option overlapping_partitions */
    bool allow_plain, has_old_cookie;
    struct junction_startup *startup; /* the arguments of the join; set only during junction_begin */
    mesh_buf to_mesh;                 /* the encoded control tuple that precedes every membership message */

    pthread_mutex_t lock; /* protects the fields of this group; only the net's locks nest inside */
    pthread_cond_t changed;
    struct junction_peer *peers;
    struct list waiters;
    struct list calls;        /* the outgoing rpcs (rpc.c) */
    struct list name_waiters; /* the pending changes of global names (names.c) */
    uint32_t last_call;
    uint64_t last_name_token;
    bool stopping;
    uint64_t lost_bytes;            /* the bytes of messages that have not reached their peers since the stop began */
    char lost_peer[MESH_NAME_SIZE]; /* the name of one peer that lacks such messages */

    pthread_mutex_t services_lock; /* guards this group; taken before `lock` and before the node's lock */
    struct system system;
    uint64_t last_call_pid;
    struct services_guard *guards; /* access checks for some functions; NULL if access is unrestricted */
    struct functions *functions;   /* the remotely callable functions; constant after services_begin */
    struct tools *tools;           /* the functions for BEAM tools; constant after services_begin */
    struct elixir *elixir;         /* the state for Elixir Mesh peers, or NULL on a hidden node; set once */
    uint64_t elixir_seen;          /* the version of the cluster view that `elixir` was last given */

    /* Owned by worker 0, except during startup and shutdown. */
    struct junction_discovery discovery;
    struct start_wait start;
    struct admission admission;
    struct separation separation;
    uint64_t plain_warning_ms; /* when the warning about links without TLS is next logged */
    uv_timer_t tick;
    struct poll_callback close;
    uint32_t parts; /* the number of timers, handles and strategies that have yet to close */
    bool closed;    /* all parts have closed; guarded by `lock` */

    _Atomic bool has_deadlines; /* incoming calls with a deadline may exist */

    _Atomic uint64_t linked_ms;              /* when a link to a member last came up, or 0; relaxed */
    _Atomic uint64_t old_cookie_connections; /* the number of connections made with the old cookie; relaxed */

    struct log_limit log_dial, log_redial, log_elixir, log_old_cookie;
};

/* Implements mesh_cluster_join. The caller validates all options that net_create and the strategies do not. reason must
 * not be NULL. */
int junction_begin(struct mesh_node *node, const mesh_cluster_options *options, mesh_reason *reason);

/* Returns the node's transport, or NULL if the node is standalone or has another kind of transport. */
struct junction *junction_of(const struct mesh_node *node);

/* Implement the functions of mesh/cluster.h. */
int junction_connect(struct junction *j, const char *name, uint32_t timeout_ms);
int junction_disconnect(struct junction *j, const char *name);
int junction_nodes(struct junction *j, bool hidden, mesh_names **names);
void junction_stats(struct junction *j, mesh_cluster_stats *stats);

/* ---- internal to this folder ------------------------------------------------------------------------------------- */

/* links.c: callbacks for the net and for the membership. */
extern const struct net_ops junction_net_ops;
extern const struct transport_ops junction_transport_ops;
struct junction_peer *peer_hold(struct junction_peer *p);
void peer_release(struct junction_peer *p);

/* Sender ids: messages with the same id stay in order. A process's id is its number, and a request's is its `order`. */
enum { SENDER_MEMBERSHIP, SENDER_SERVICES, SENDER_HOUSEKEEPING };
#define SENDER_REQUESTS (UINT64_C(1) << 63)

/* Sends a control message from any thread. Errors: MESH_ENOPROCESS (the link is down), MESH_ENOMEM, MESH_ETOOBIG, and
 * MESH_EBUSY after wait_ms unless it is forced. `housekeeping`: do not count it as lost if the link ends first. */
int link_send_control(struct net_link *link, const struct control *message, uint64_t sender, enum send_rank rank,
                      bool housekeeping, uint32_t wait_ms);

/* Sends a message that the receiver awaits without a timeout. It therefore ignores the queue limit, and closes the link
 * on failure. MESH_ENOPROCESS: there is no link. */
int link_send_or_close(struct junction *j, mesh_bytes peer, const struct control *message, uint64_t sender,
                       bool housekeeping);

/* These count the linked peers that a filter selects, list their names in order (NULL: of all peers), and say whether
 * any peer is visible. They take junction->lock. */
typedef bool (*peer_filter)(const struct junction_peer *p);
size_t junction_count_peers(struct junction *j, peer_filter selects);
int junction_list_peers(struct junction *j, peer_filter selects, mesh_names **names);
bool junction_has_visible_peer(struct junction *j);

/* Returns a counted reference to the membership's link to a peer, or NULL. */
struct node_link *link_member(struct junction *j, mesh_bytes peer);

/* Callbacks that dial a peer, and that end the link to it if there is one. `context` is the struct junction. */
void link_dial(void *context, mesh_bytes peer);
void link_disconnect(void *context, mesh_bytes peer);

/* The net_ops callback that starts the node's cluster support, once the node is registered. Runs on worker 0. */
int junction_created(void *context, struct net *net);

/* Encodes the control tuple that precedes a node's membership messages. Errors: MESH_ENOMEM. */
int junction_put_to_mesh(mesh_buf *out, const char *name, uint32_t creation);

/* Counts one of junction->parts as closed, and wakes the stopping thread after the last. `context` is the junction. */
void junction_part_closed(void *context);
void junction_handle_closed(uv_handle_t *handle); /* does the same for a handle whose data is the junction */

/* The `stop` and `destroy` callbacks of struct transport_ops. */
uint64_t junction_stop(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE]);
void junction_destroy(void *context);

/* oversized.c: these handle a peer's message that was too large to receive. Only its beginning is available. */

/* Fails the call or reply in an oversized message from a C node, or drops its cast. Returns false for any other
 * message. The link must then close, because the peer assumes that the message was delivered. */
bool oversized_handle_envelope(struct junction_peer *p, struct worker *w, mesh_term message);

/* Like oversized_handle_envelope, for the first bytes of a compact frame. */
bool oversized_handle_compact(struct junction_peer *p, struct worker *w, mesh_bytes prefix);

/* Notifies a remote caller that its call was too large. Returns true if *instead is to be delivered in place of the
 * message. Its terms may point into `buf`, which must be empty on entry. */
bool oversized_replace(struct junction_peer *p, const struct control *c, bool is_oversized, struct control *instead,
                       mesh_buf *buf);

/* forwarding.c: passes the calls and casts of a hidden node to a member. */
void forwarding_begin(struct junction *j);
void forwarding_await_entry(struct junction *j); /* waits up to boot_ms for a link to a member; not on a worker */

/* rotation.c: counts and reports the links that use the old cookie or no TLS. */
void rotation_on_link_up(struct junction *j, const struct net_link *link);
void rotation_tick(struct junction *j, uint64_t now_ms); /* call every JUNCTION_TICK_MS */
void rotation_read_stats(struct junction *j, mesh_cluster_stats *stats);
int rotation_list_peers(void *context, enum transport_trait trait, mesh_names **names); /* a transport_ops member */

/* separation.c: reports why the node is cut off from others, at most once a second. Call every JUNCTION_TICK_MS. */
void separation_tick(struct junction *j);

/* Waits briefly on the condition variable j->changed; requires junction->lock. Returns MESH_OK if the caller should
 * check again, MESH_ETIMEOUT once until_ns (clock_now_ns) has passed, or MESH_ESTOPPING. */
int junction_wait(struct junction *j, uint64_t until_ns);

#endif
