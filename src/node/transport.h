/* The transport: what carries messages between the nodes of a cluster. To the node it is a set of links that come up
 * and go down, each with an ordered stream of terms to the registered name `mesh` of the peer.
 *
 * The transport finds peers, connects, authenticates, keeps one link at a time to each name, and notices dead peers.
 * The node decides what is said. First come the functions that the node calls, then those that the transport calls.
 *
 * w in all of them is the running worker, if the call comes from inside the runtime (a callback of its loop, an errand,
 * a post); else NULL, also from user code on a worker. Neither side holds a lock of its own when it calls the other. */
#ifndef NODE_TRANSPORT_H
#define NODE_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "cluster/cluster.h"
#include "distribution/control.h"
#include "term/block.h"

struct mesh_node;
struct worker;

/* A link as the node has it (links.h). The transport may use it from node_link_up to node_link_down. */
struct node_link;

/* How a message is sent. */
struct postage {
    uint64_t order; /* messages of one order arrive in their order; 0: those of the cluster */
    bool must;      /* never refused as MESH_EBUSY; the node bounds what it sends so */
    bool brief;     /* the message is one (brief.h), and no term */
    bool fence;     /* it is short, and arrives after all that were sent before it, in any order */
    /* The worker that sends a call, from inside the runtime, whose caller says nothing more before the answer comes.
     * The message may then wait for that worker's next poll, and leave with others. NULL: it leaves at once. */
    struct worker *waits;
};

/* Called by any thread, also by several at once, inside the runtime and outside of it. Only `stop` may block. */
struct transport_ops {
    /* Sends a term without its version byte to the name `mesh` at the peer. Messages of other orders may overtake a
     * large one. block: holds the message, and is to be held by a transport that keeps the message after the call.
     * NULL: the message is short (LETTER_FEW_BYTES), and has to be copied. MESH_EBUSY: too much waits to be sent;
     * MESH_ETOOBIG; MESH_ENOMEM; MESH_ENOPROCESS: the link is down, and node_link_down was called or will be. */
    int (*send)(void *peer, mesh_bytes message, struct block *block, struct postage postage);
    /* Sends a control message to a BEAM node, from the node's pid PIDS_REQUESTS. Its terms are valid during the call;
     * errors as above. NULL: the transport has no BEAM nodes. */
    int (*tell)(void *peer, const struct control *message, struct postage postage);
    /* Whether `send` would take a message of so many bytes, and not refuse it as MESH_EBUSY. Takes no lock but a leaf,
     * so it may be called with the membership's. NULL: it always would. */
    bool (*has_room)(void *peer, size_t bytes);
    /* Whether briefs may go to the peer, and come from it. NULL: never. */
    bool (*has_briefs)(void *peer);
    /* Says that the caller of an answer from a BEAM node had waited for PATIENCE_LONG_NS or more: a millisecond more
     * would not matter to such callers, so the link may be read less often (distribution/patience.h). Called inside the
     * runtime. NULL: the transport does not want to know. */
    void (*waited_long)(void *peer);
    /* Ends the link; node_link_down follows. What was sent before still leaves, if that does not take long. May be
     * called more than once. */
    void (*close)(void *peer);
    /* The node will not use peer any more. Called once, after node_link_down. */
    void (*release)(void *peer);
    /* Ends every link in the same way, and returns when none of the functions below runs or will be called any more.
     * Called on an ordinary thread, while the workers still run. */
    void (*stop)(void *context);
    /* Frees the context; the node calls nothing any more. NULL: whoever made the transport frees it, after the node. */
    void (*destroy)(void *context);
};

struct transport {
    const struct transport_ops *ops; /* NULL: there is none */
    void *context;                   /* given to stop and destroy */
};

/* A link is up; an earlier one to the same name is down by now, and the node was told. peer: the transport's own, given
 * to the functions above. *link: for the functions below, until node_link_down. The node closes a link that is of no
 * use to it: a second one of a name, or one too many. What follows is called for one link at a time, in order. */
void node_link_up(struct mesh_node *node, mesh_bytes name, uint32_t creation, enum cluster_kind kind, void *peer,
                  struct node_link **link);

/* The link is down, whoever ended it. The transport may not use *link any more. */
void node_link_down(struct node_link *link, struct worker *w);

/* The peer has sent a brief, or a term to the name `mesh`. That comes without its version byte, need not have been
 * checked, and is valid during the call. After an error the peer has broken the protocol, and its link ought to be
 * closed. */
int node_link_message(struct node_link *link, struct worker *w, mesh_bytes message);

/* The peer, a BEAM node, has sent something to the pid PIDS_REQUESTS. The message is valid during the call, and was
 * checked by control_read. */
void node_link_control(struct node_link *link, struct worker *w, const struct control *message);

/* A BEAM node has said which capabilities it has: these, and no others. The names have no NUL in them. shards: as for
 * cluster_beam_capabilities. MESH_ENOMEM. */
int node_link_capabilities(struct node_link *link, const mesh_bytes *names, size_t count, uint32_t shards);

#endif
