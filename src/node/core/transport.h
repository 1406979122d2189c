/* Interface between a node and the transport that connects it to its peers. The node sees links that go up and down,
 * each an ordered stream of terms to the peer's registered name `mesh`. The transport discovers, connects and
 * authenticates peers, keeps one link per name, and detects dead peers.
 *
 * `w` is the current worker if the call comes from inside the runtime (a loop callback or a deferred callback), and
 * otherwise NULL, even in user code on a worker. Neither side holds one of its own locks while it calls the other. */
#ifndef NODE_CORE_TRANSPORT_H
#define NODE_CORE_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/node.h>

#include "base/term/block.h"
#include "base/util/defs/send_rank.h"
#include "cluster/shards/cluster.h"
#include "net/distribution/codec/control.h"

struct mesh_node;
struct spin;
struct worker;

/* Opaque to the transport, and valid from node_link_up to node_link_down. */
struct node_link;

struct send_options {
    uint64_t order; /* messages with the same value arrive in order; 0 except in requests and replies */
    uint8_t rank;   /* an enum send_rank: the priority on a full link; SEND_FORCED is never refused */
    bool frame;     /* the message is a compact frame (compact.h), not a term */
    bool fence;     /* the message is short, and must arrive after all earlier ones, whatever their `order` */
    bool urgent;    /* the message belongs to the cluster protocol, and may overtake all that are not urgent */
    bool reply;     /* the message answers a call, which fails at the peer if the link ends first */
    bool is_signal; /* `order` is the transport's own for a sender of control messages (remote_ops.send) */
    /* If not 0, a fence waits only for messages whose `order` (low 32 bits) equals the fence's modulo this number. */
    uint32_t modulus;
    /* If set, the write may be delayed until this worker's next poll, to batch it. Set it only for a call that this
     * worker sends from inside the runtime, and whose caller sends nothing else before the reply. */
    struct worker *batch;
    mesh_bytes head; /* the head of a signal or a long frame, which precedes the message and must be copied */
};

struct frame_place {
    uint8_t *to;       /* where to write a frame, or NULL */
    struct spin *lock; /* a leaf lock to release after writing the frame, or NULL */
};

/* Kinds of link that are allowed only while a cluster changes over to TLS or to a new cookie. */
enum transport_trait { TRANSPORT_PLAIN, TRANSPORT_OLD_COOKIE };

/* The functions that a transport implements. Any threads may call them concurrently. Only `ask` and `stop` block. */
struct transport_ops {
    /* Sends a term, without its version byte, to the peer's name `mesh`. A large message may be overtaken by those with
     * another `order`. The transport keeps the message by taking a reference to `block`. If that is NULL, the message
     * must be copied. Errors: MESH_EBUSY (backlog full), MESH_ETOOBIG, MESH_ENOMEM, MESH_ENOPROCESS (the link is down,
     * and node_link_down was or will be called). */
    int (*send)(void *peer, mesh_bytes message, struct block *block, struct send_options opts);
    /* A faster `send` for a compact frame of len bytes; `batch` is as in send_options. Allocates nothing. Returns no
     * place, and holds no lock, if `send` must be used instead. May be NULL. */
    struct frame_place (*reserve)(void *peer, size_t len, const struct worker *batch);
    /* Sends a control message to a BEAM node, from the pid that this node uses for requests (PIDS_REQUESTS). Its terms
     * are valid only during the call. Errors as for `send`. NULL if the transport has no BEAM peers. */
    int (*send_control)(void *peer, const struct control *message, struct send_options opts);
    /* Whether `send` would accept this many bytes without MESH_EBUSY. Takes only a leaf lock, so it may be called under
     * membership->lock. NULL means always. */
    bool (*has_room)(void *peer, size_t bytes, enum send_rank rank);
    /* Whether the peer supports compact frames. NULL means never. */
    bool (*has_compact)(void *peer);
    /* Whether the peer's compact frames may also have any length, and carry typed values. It is called only after
     * has_compact. NULL means never. */
    bool (*has_full_compact)(void *peer);
    /* Reports that a BEAM node's reply took READ_DELAY_SLOW_NS or more, so another millisecond does not matter and the
     * link may be read less often (net/distribution/read_delay.h). Called inside the runtime. May be NULL. */
    void (*waited_long)(void *peer);
    /* Ends the link; node_link_down follows. Earlier messages are still flushed, if that is quick. Idempotent. */
    void (*close)(void *peer);
    /* Frees the handle. Called once, after node_link_down. */
    void (*release)(void *peer);
    /* Lists the peers, including hidden ones, whose links are of the given kind. The caller frees *names. Errors:
     * MESH_ENOMATCH (the node does not allow such links), MESH_ENOMEM. May be NULL. */
    int (*list_peers)(void *context, enum transport_trait trait, mesh_names **names);
    /* Whether an Elixir Mesh node sees a capability differently than this node does. NULL means never. */
    bool (*view_differs)(void *context, const char *capability);
    /* Whether an Elixir Mesh node may still send requests here, or awaits a reply. If so, names one in `peer`. Such
     * nodes take no part in a drain, and do not retry failed requests. NULL means never. */
    bool (*has_dependent)(void *context, char peer[MESH_NAME_SIZE]);
    /* Returns when any link last carried a part of a large message (clock_now_ns), or 0. Takes no lock. May be NULL. */
    uint64_t (*last_fragment_ns)(void *context);
    /* Marks the output so far. count_untaken ignores later output, as a drained node may keep sending. May be NULL. */
    void (*mark_output)(void *context);
    /* Returns how many bytes sent before the last mark_output have not yet reached the connected peers, including
     * hidden ones. If there are any, names one such peer. NULL means 0. */
    uint64_t (*count_untaken)(void *context, char peer[MESH_NAME_SIZE]);
    /* Asks the transport to dial a C node that a peer is linked to but this node is not. Called every second until they
     * are linked. `name` is not validated. May be NULL. */
    void (*introduce)(void *context, mesh_bytes name, uint32_t creation);
    /* Calls a function of a peer's mesh_admin, and blocks as mesh_rpc does. MESH_ENOPROCESS: the peer is not linked.
     * May be NULL. */
    int (*ask)(void *context, const char *peer, const char *function, mesh_term args, uint32_t timeout_ms,
               mesh_buf *reply);
    /* Closes each link once its peer has received all output, or at until_ns (clock_now_ns). Returns the number of
     * undelivered bytes, including those of links that failed during the stop, and names one peer that lacks some. On
     * return, no node_link_ function is running or will be called. Called on a plain thread, while the workers run. */
    uint64_t (*stop)(void *context, uint64_t until_ns, char peer[MESH_NAME_SIZE]);
    /* Frees the context, as the last call. If NULL, the transport's creator frees it after the node. */
    void (*destroy)(void *context);
};

struct transport {
    const struct transport_ops *ops; /* NULL if there is no transport */
    void *context;                   /* passed to the functions that have no peer */
};

/* Called by the transport when a link is up, after node_link_down for any earlier link to that name. peer is the
 * transport's handle. The node closes a duplicate or surplus link. Calls for one link must be serialized and in
 * order. */
void node_link_up(struct mesh_node *node, mesh_bytes name, uint32_t creation, enum cluster_kind kind, void *peer,
                  struct node_link **link);

/* Reports that the link is down, whichever side ended it. The transport must not use `link` afterwards. */
void node_link_down(struct node_link *link, struct worker *w);

/* Delivers a compact frame, or a term for the name `mesh` without its version byte. It need not be validated, and is
 * used only during the call. An error is a protocol violation, and the transport should close the link. */
int node_link_message(struct node_link *link, struct worker *w, mesh_bytes message);

/* Like node_link_message, for a message that lies in `block`, which may be NULL. The node may keep a reference to the
 * block instead of copying the message. */
int node_link_message_in(struct node_link *link, struct worker *w, mesh_bytes message, struct block *block);

/* Delivers a BEAM node's message to this node's request pid. control_read has validated it; it is not retained. */
void node_link_control(struct node_link *link, struct worker *w, const struct control *message);

/* Reports a BEAM node's complete list of capabilities. The names contain no NUL. `shards` is its shard count, or 0 for
 * a custom strategy. Errors: MESH_ENOMEM. */
int node_link_capabilities(struct node_link *link, const mesh_bytes *names, size_t count, uint32_t shards);

#endif
