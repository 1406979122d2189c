/* Messages, monitors, links and gen_server calls between local processes (actors) and pids on other nodes, BEAM or C.
 * Incoming control messages (net/distribution/codec/control.h) become signals of the runtime, and the runtime's signals
 * to remote pids become control messages.
 *
 * Each monitor or link that crosses nodes is recorded as a *relation*. While a remote pid has a relation it has a
 * *proxy*, a local number by which the runtime addresses it. When either process or the node link ends, the surviving
 * side is notified exactly once.
 *
 * Incoming: {'$gen_call', {Pid, Tag}, Request} is a call, whose reply goes to Pid or to the alias in Tag. {'$gen_cast',
 * Request} is a cast, {system, {Pid, Tag}, Request} is a sys request (actor/runtime/process/sys.c), and anything else
 * is an info. A failed call gets no reply: the caller has a monitor or a timeout. The registered name `mesh` serves the
 * requests of docs/elixir.md. Outgoing calls (mesh_gen_call) are in remote_client.c.
 *
 * A message, monitor or link for an unconnected node requests a connection and waits in a bounded FIFO queue. If the
 * connection fails, messages are dropped and counted, and monitors and links fire with :noconnection. Replies, DOWN
 * and EXIT never request a connection, because the peer has already lost its side.
 *
 * All functions are thread-safe. One lock guards the relations; sending to a connected node takes none. `w` is the
 * current worker if the caller has entered the runtime, and otherwise NULL. */
#ifndef NET_REMOTE_REMOTE_H
#define NET_REMOTE_REMOTE_H

#include <mesh/call.h>

#include "actor/runtime/runtime.h"
#include "net/distribution/codec/control.h"
#include "net/otp/access.h"

/* A cast or an info that crosses a link between C nodes as a frame (base/term/frame/frame.h), and not as its term. */
struct typed_signal {
    bool is_cast;
    uint64_t number; /* the number in the receiver's pid, or 0 if the receiver is addressed by `name` */
    mesh_bytes name; /* at most 255 bytes: a registered name, or the topic of an info to PIDS_TOPICS; else empty */
    mesh_term values;
};

/* Transport callbacks. They run on any thread, possibly under remote->lock, so they must not block, call this module,
 * or take a lock that their owner holds while calling this module. */
struct remote_ops {
    /* Sends a message to a peer, after the earlier ones from the same sender (0 if it has none). The terms are valid
     * only during the call. It ignores the link's limits, and ends the link if out of memory. Returns MESH_ENOPROCESS
     * if there is no link, or if remote_peer_down for the previous link has not returned yet. */
    int (*send)(void *context, mesh_bytes peer, const struct control *message, uint64_t sender);
    /* Like `send`, but never called under the lock. Returns false, without effect, if the term must be sent instead, as
     * when the signal has a number, and `creation` is not that of the peer. May be NULL. */
    bool (*send_typed)(void *context, mesh_bytes peer, uint32_t creation, const struct typed_signal *signal,
                       uint64_t sender);
    /* Whether the link to a peer has room for a message of this size and rank. A NULL callback admits everything. */
    bool (*admit)(void *context, mesh_bytes peer, size_t bytes, enum send_rank rank);
    /* Requests a connection. remote_peer_up follows, or remote_peer_down on failure. */
    void (*connect)(void *context, mesh_bytes peer);
    /* Reports the exit of a process passed to remote_watch. Called without the lock. NULL if remote_watch is unused. */
    void (*on_exit)(void *context, uint64_t number);
    /* Whether a peer may call a capability that it names in a request. A NULL callback allows all. */
    bool (*may_call)(void *context, mesh_bytes peer, mesh_bytes capability);
    /* Returns the access of a connected peer, which decides on its signals to processes. A NULL callback allows all. */
    struct access *(*access_of)(void *context, mesh_bytes peer);
    /* Starts a query by tag (node/storage/find.h). If it returns MESH_OK, it calls `done` once with a page of results.
     * A node that cannot answer the query passes it on if `forwards` is set, and otherwise reports MESH_EMOVED. The
     * callback may be NULL. */
    int (*find)(struct runtime *rt, mesh_term query, bool forwards, mesh_done_fn done, void *context);
    /* enter_call is called before a call or a push to the name `mesh`, and leave_call after its reply, so that a stop
     * can wait for it. enter_call returns false if the node is stopping. Both may be NULL. */
    bool (*enter_call)(void *context);
    void (*leave_call)(void *context);
};

/* Limits on the state kept for other nodes. Zero selects the default, which each field's comment gives. */
struct remote_limits {
    uint32_t relations;   /* the most monitors, links and watches (1,048,576); twice as many proxies are allowed */
    uint32_t calls;       /* the most calls in flight in each direction (65,536) */
    uint32_t waiting;     /* the most messages that wait for connections (16,384) */
    size_t waiting_bytes; /* the most bytes that wait for connections (64 MiB) */
    uint32_t joins;       /* the most joins of live clients on other nodes (262,144) */
};

struct remote;

/* Installs the runtime's hooks for remote pids; call it before the first process starts. Copies ops and limits (NULL:
 * the defaults). Aborts if out of memory. */
struct remote *remote_create(struct runtime *rt, const struct remote_ops *ops, void *context,
                             const struct remote_limits *limits);

/* Frees the module, which may be NULL. Call it between a successful runtime_stop and runtime_fini, once no other thread
 * uses the module. */
void remote_destroy(struct remote *f);

/* Stops granting leases, which promise clients of the name `mesh` that this node will accept their requests. Returns
 * the time (clock_now_ns) at which the last lease expires, or 0 if none was granted. Any thread may call it. */
uint64_t remote_end_leases(struct remote *f);

/* Fails pending and future outgoing calls with MESH_ESTOPPING. Call from a plain thread. Idempotent; NULL is
 * allowed. */
void remote_close(struct remote *f);

/* Counts a message to a pid or a name as a discarded cast or info. message.data is NULL for an exit signal. */
void remote_discard(struct runtime *rt, mesh_term message, enum discard_cause cause);

/* Delivers a control message from a connected peer (`deliver` of struct system_config). Returns false if the target
 * does not exist. The caller acknowledges unlinks. A link or monitor over the limit fires with :system_limit. */
bool remote_deliver(struct remote *f, struct worker *w, mesh_bytes peer, const struct control *message);

/* Delivers or discards a typed signal, as remote_deliver would do with the equivalent term. Its values must be
 * valid. */
void remote_deliver_typed(struct remote *f, struct worker *w, mesh_bytes peer, const struct typed_signal *typed);

/* Passes a call or a cast by id to the server `mesh` of a peer, which routes it. On success it owns r->message. Errors:
 * MESH_EBUSY, MESH_ENOMEM, MESH_ESTOPPING, MESH_ENOCLIENTS (a live client's call), MESH_EMOVED (any other message). */
int remote_forward(struct remote *f, struct worker *w, mesh_bytes peer, const struct route *r);

/* Sends the messages queued for a peer. Call before delivering anything from its new link. */
void remote_peer_up(struct remote *f, struct worker *w, mesh_bytes peer);

/* Fires a peer's monitors and links with :noconnection. Call after its link's last message, or if connecting fails. */
void remote_peer_down(struct remote *f, struct worker *w, mesh_bytes peer);

/* Returns the bytes of the messages that wait for a connection to a peer, or to any if peer.data is NULL. Calls do not
 * count, because their callers get an error. */
size_t remote_count_queued(struct remote *f, mesh_bytes peer);

/* Looks up the remote pid that a local number (its proxy) stands for. Returns false if the proxy is gone. */
bool remote_pid_of(struct remote *f, uint64_t number, mesh_pid *pid);

/* Arranges for one call of ops.on_exit when a local process exits. Idempotent. Returns false if the process does not
 * exist or the limit is reached. */
bool remote_watch(struct remote *f, struct worker *w, uint64_t number);

#endif
