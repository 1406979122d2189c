/* Private state and functions shared by the files of src/net/remote, which connects local processes with pids on other
 * nodes. Unless noted, fields are guarded by remote->lock and functions require it. */
#ifndef NET_REMOTE_REMOTE_STATE_H
#define NET_REMOTE_REMOTE_STATE_H

#include "base/containers/handle_table.h"
#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "net/otp/service.h"
#include "net/remote/live/remote_joins.h"
#include "net/remote/remote.h"

enum { RELATION_STRIPES = 64 };

/* A message queued until its peer connects. Its terms point into `bytes`. */
struct queued_control {
    struct queued_control *next;
    struct control control;
    uint64_t sender;
    size_t len;
    uint8_t bytes[];
};

/* A node that has proxies or a connection attempt in progress. */
struct remote_peer {
    struct hash_node hashed; /* the entry in the table remote->peers; must be first */
    struct list proxies;
    bool connecting;                        /* a connection is requested, and messages queue until it is up */
    struct queued_control *waiting, **tail; /* the queued messages, oldest first; empty unless `connecting` */
    size_t name_len;
    char name[];
};

/* The local representative of a remote pid. Reference-counted. */
struct proxy {
    struct id_table_entry entry; /* the entry in the table remote->proxies, hashed by pid; must be first */
    uint64_t hash;
    uint64_t number;
    uint32_t refs;     /* one for each monitor or link, and one for each link signal not yet handled locally */
    struct block *pid; /* the remote pid, as mesh_put_pid encodes it */
    struct remote_peer *peer;
    struct list in; /* the entry in the list peer->proxies */
    struct list relations;
};

enum remote_relation_kind {
    RELATION_MONITOR_OUT, /* `local` monitors the remote process, under this node's reference `ref` */
    RELATION_MONITOR_IN,  /* the remote process monitors `local`; its reference is remote_ref there, `ref` here */
    RELATION_LINK,        /* a link between the two processes; kept until an unlink is acknowledged */
    RELATION_WATCH,       /* remote_watch awaits the exit of `local`; there is no remote process */
};

struct remote_relation {
    struct id_table_entry entry; /* the entry in the table remote->relations; must be first */
    uint64_t hash;
    enum remote_relation_kind kind;
    bool active;          /* for a link: false while this node's unlink awaits its acknowledgement */
    uint64_t local;       /* the local process, by the number in its pid */
    uint64_t ref;         /* the number of a monitor's reference; for an inactive link, the id of the unlink */
    mesh_term remote_ref; /* for RELATION_MONITOR_IN, the peer's reference; points into `bytes` */
    mesh_term name;       /* the registered name, if monitored by name; points into `bytes` */
    struct proxy *proxy;  /* the remote process; NULL for RELATION_WATCH */
    struct list in;       /* the entry in the list proxy->relations */
    uint8_t bytes[];
};

struct outgoing_calls {
    struct spin lock; /* guards this struct; no other lock is taken while it is held */
    struct handle_table numbers;
    bool closed;
};

struct remote {
    /* These fields do not change after remote_create, and need no lock. */
    struct runtime *runtime;
    struct remote_ops ops;
    void *context; /* passed to the callbacks in ops */
    struct remote_limits limits;
    struct service service; /* the node's identity and callbacks, which service_reply needs to send a reply */

    pthread_mutex_t lock;
    struct id_table proxies; /* all proxies, hashed by pid */
    struct id_table relations;
    struct handle_table proxy_handles;
    struct handle_table relation_handles; /* finds a RELATION_MONITOR_IN or RELATION_WATCH by its `ref` */
    struct hash_table peers;
    uint32_t relation_count;
    uint32_t relation_peak; /* the highest relation_count since trim_note_freed was last called */
    uint64_t unlink_id;
    size_t waiting_bytes;
    uint64_t leased_until_ns; /* until when this node has promised clients to accept their requests */
    bool refuses_leases;

    struct outgoing_calls outgoing;
    struct remote_joins joins;
    struct log_limit log_dropped, log_misplaced; /* the rate limits of two warnings; they need no lock */

    _Atomic uint32_t waiting; /* the messages that await connections; senders skip the lock while it is 0 */
    _Atomic uint32_t calls;
    _Atomic uint32_t durable; /* incoming calls to durable processes, limited to half of all (base/util/half_quota.h) */
};

/* ---- remote_relations.c ---- */

void remote_relations_init(struct remote *f);
void remote_relations_fini(struct remote *f);

/* Both look up a peer by name. remote_peer_get creates a missing one, and returns NULL if out of memory. */
struct remote_peer *remote_peer_find(struct remote *f, mesh_bytes name);
struct remote_peer *remote_peer_get(struct remote *f, mesh_bytes name);
/* Frees the peer if it has no proxies and is not connecting. */
void remote_peer_free_if_unused(struct remote *f, struct remote_peer *peer);

static inline mesh_bytes remote_peer_name(const struct remote_peer *peer)
{
    return (mesh_bytes){peer->name, peer->name_len};
}

struct proxy *remote_proxy_find(struct remote *f, const mesh_pid *pid);
/* Finds or creates a proxy and takes a reference. Errors: MESH_EINVAL (invalid pid), MESH_ENOMEM, MESH_ELIMIT. */
int remote_proxy_get(struct remote *f, const mesh_pid *pid, struct proxy **proxy);
struct proxy *remote_proxy_at(struct remote *f, uint64_t number);
void remote_proxy_release(struct remote *f, struct proxy *s);

/* Adds a copy of `key`, which takes a reference to its proxy. Assigns `ref` for RELATION_MONITOR_IN and RELATION_WATCH.
 * Errors: MESH_ELIMIT, MESH_ENOMEM. */
int remote_relation_add(struct remote *f, const struct remote_relation *key, struct remote_relation **rel);
/* Finds a relation by its kind and key fields (MONITOR_OUT: ref; MONITOR_IN: proxy and remote_ref; LINK: proxy and
 * local; WATCH: local). Returns NULL if there is none. */
struct remote_relation *remote_relation_find(struct remote *f, const struct remote_relation *key);
/* Finds a RELATION_MONITOR_IN or RELATION_WATCH, or returns NULL. */
struct remote_relation *remote_relation_by_ref(struct remote *f, uint64_t ref);
void remote_relation_remove(struct remote *f, struct remote_relation *rel);

static inline mesh_term block_term(const struct block *block)
{
    return (mesh_term){block->bytes, block->len, MESH_TERM_SOUND};
}

/* ---- remote_send.c ---- */

/* Sends a cast or an info as a typed frame, and returns true. Returns false if the message is not a frame, or the link
 * does not take it. Call without the lock. */
bool remote_send_typed(struct remote *f, const struct call_server *to, bool is_cast, uint64_t sender);

/* Counts a peer's message to a pid or a name as discarded. */
void remote_count_discard(struct runtime *rt, enum discard_kind kind, enum discard_cause cause);

void remote_send_init(struct remote *f);

/* Appends the local pid with this number. It needs no lock. */
int remote_put_local_pid(const struct remote *f, mesh_buf *out, uint64_t number);

/* Both send a control message behind any that are queued; call them without the lock. If there is no link,
 * remote_send_or_connect requests one and queues the message (errors: MESH_EBUSY, MESH_ENOMEM), whereas
 * remote_send_follow_up drops it. */
int remote_send_or_connect(struct remote *f, mesh_bytes peer, const struct control *c, uint64_t sender);
void remote_send_follow_up(struct remote *f, mesh_bytes peer, const struct control *c, uint64_t sender);

/* Whether a control message expects no answer, so that its sender would not notice its loss. That holds for an exit
 * signal, and for any message but a call. */
bool remote_is_one_way(const struct control *c);

/* The exit of a local process that a remote one monitors (CONTROL_DOWN) or is linked to (CONTROL_EXIT). */
struct exit_notice {
    enum control_kind kind;
    uint64_t local;
    mesh_term to;
    mesh_term ref; /* the monitor's reference; only for CONTROL_DOWN */
    mesh_term reason;
    mesh_term name; /* for CONTROL_DOWN, the registered name if the process was monitored by name */
};
void remote_send_exit(struct remote *f, mesh_bytes peer, const struct exit_notice *e);

/* Ends a connection attempt: sends or drops the queued messages. */
void remote_empty_queue(struct remote *f, struct remote_peer *peer, bool send);

/* ---- remote.c; call without the lock ---- */

/* Sets signal->from and signal->ref to the monitor that accompanies an incoming call, if there is one. */
void remote_attach_monitor(struct remote *f, const struct service_call *call, struct signal *signal);

/* Fails an incoming call by firing the caller's monitor, if it has one. */
void remote_reject_call(struct remote *f, struct worker *w, const struct service_call *call, mesh_term reason);

/* The runtime's hook that finds an incoming call's monitor from the call's {Pid, Tag}. */
bool remote_find_call_monitor(void *context, mesh_term call_id, uint64_t *from, uint64_t *ref);

/* ---- remote_server.c; call without the lock ---- */

void remote_server_init(struct remote *f);

/* Delivers a message to a local process. Returns false if the process does not exist. */
bool remote_serve_process(struct remote *f, struct worker *w, uint64_t number, mesh_term message,
                          const mesh_trace *trace);

/* Handles a message to the registered name `mesh`. */
void remote_serve_mesh(struct remote *f, struct worker *w, mesh_bytes peer, mesh_term message);

/* A call from another node that is in flight. */
struct incoming_call;

/* Returns the reply address of a call. The terms point into the call. */
struct service_call remote_service_call_of(const struct incoming_call *a);

/* Replies to a call to the name `mesh`, and frees it. `built` is the result of building the value. */
void remote_answer(struct incoming_call *a, int built, const mesh_buf *value);

/* Returns the error to report for a call or a push that has begun. MESH_ESTOPPING becomes MESH_ELOST, because the reply
 * `stopping` promises that a request has not begun and is safe to repeat. */
static inline int remote_late_error(int error)
{
    return error == MESH_ESTOPPING ? MESH_ELOST : error;
}

/* ---- remote_client.c; call without the lock ---- */

struct outgoing_call;

void remote_client_init(struct remote *f);

/* If the control message is the reply or the DOWN of an outgoing call, these complete that call and return true. */
bool remote_client_on_reply(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c);
bool remote_client_on_down(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *c);
/* remote_client_take removes and returns the calls to a peer, or to all peers if the name is empty. It may run under
 * the lock. remote_client_fail ends those calls with an error. */
struct outgoing_call *remote_client_take(struct remote *f, mesh_bytes peer);
void remote_client_fail(struct remote *f, struct worker *w, struct outgoing_call *taken, int error);

#endif
