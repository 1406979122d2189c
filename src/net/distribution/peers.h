/* Peer table: ensures that there is at most one connection to each peer node.
 *
 * Two nodes that discover each other at the same time both dial. A peer's entry can therefore have an outgoing attempt
 * (out), an incoming attempt (in) and an established connection (up). It never has both attempts: `in` replaces `out`,
 * and a node with an entry does not dial. The owner of the connections consults the table at each step:
 *
 *    out      in       up       this node dials   the peer sends its name
 *    -        -        -        go                ok
 *    yes      -        -        pending           own name is the greater: nok; else ok_simultaneous, and out ends
 *    -        yes      -        pending           ok, and the earlier attempt ends: the peer has abandoned it
 *    -        -        yes      up                alive
 *    -        yes      yes      up                alive, and the earlier attempt ends
 *
 * A resumable link (net.h) counts as up even while its connection is broken. The node may then dial anyway
 * (peers_redial), and peers_closed ends that attempt when the link has adopted the new connection.
 *
 * Both sides compare the same names, so exactly one of two simultaneous attempts survives. This happens before
 * authentication, so a client that claims a name can make attempts fail for as long as it persists. It cannot affect an
 * established connection, which is replaced only after the cookie is verified (peers_authenticated).
 *
 * An outgoing attempt that has yet to connect always loses. The peer cannot have seen it, and it may hang on an address
 * that the peer no longer has.
 *
 * An outgoing attempt that ends with REFUSAL_PEER_NOK has lost to the peer's. The caller waits for that attempt, and
 * redials after a delay in case it fails.
 *
 * The caller numbers the connections; 0 means none. Names must satisfy names_valid_node. No I/O; not thread-safe. */
#ifndef NET_DISTRIBUTION_PEERS_H
#define NET_DISTRIBUTION_PEERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "net/distribution/codec/handshake.h"

#define PEERS_HALF_OPEN_MAX 512 /* the default limit on concurrent handshakes */

/* A connection in its handshake, and the challenge issued on it. */
struct peers_attempt {
    uint64_t conn;
    uint32_t challenge;
};

struct net_peer {
    char name[NAME_MAX_BYTES + 1];
    struct peers_attempt out;
    struct peers_attempt in;
    uint64_t up;
};

struct peers {
    char self[NAME_MAX_BYTES + 1];
    struct net_peer *list;
    size_t count, cap;
    uint32_t half_open, half_open_max;
};

/* Initializes an empty table. self is this node's name. A half_open_max of 0 selects the default. */
void peers_init(struct peers *peers, mesh_bytes self, uint32_t half_open_max);
void peers_fini(struct peers *peers);

/* Returns the named peer's entry, or NULL. The entry is valid until the table changes. */
struct net_peer *peers_find(const struct peers *peers, mesh_bytes name);

/* Whether an unfinished handshake has issued this challenge; for handshake_config.outstanding. */
bool peers_outstanding(const struct peers *peers, uint32_t challenge);

enum peers_answer {
    PEERS_GO,
    PEERS_IS_SELF,
    PEERS_IS_UP,
    PEERS_IS_PENDING, /* an attempt is in progress, in either direction: wait for it */
    PEERS_FULL,       /* too many handshakes are in progress */
};

/* Decides whether this node may dial. After PEERS_GO, conn is the outgoing attempt until peers_closed. */
enum peers_answer peers_dial(struct peers *peers, mesh_bytes name, uint64_t conn, uint32_t challenge);

/* Decides whether this node may start a handshake to resume the link to a peer that is up. conn must be admitted
 * (peers_admit) and already connected, because a dial that hangs must not block the peer's own attempt. */
enum peers_answer peers_redial(struct peers *peers, mesh_bytes name, uint64_t conn, uint32_t challenge);

/* Counts a connection towards the limit on handshakes, until peers_closed. Returns false at the limit. */
bool peers_admit(struct peers *peers);

/* Returns the handshake status for an accepted connection whose peer has sent its name. Sets *abort to 0, or to a
 * losing attempt, which the caller must close and pass to peers_closed. out_unconnected says that this node's own dial
 * has yet to send anything. */
enum handshake_status peers_accept(struct peers *peers, mesh_bytes name, uint64_t conn, uint32_t challenge,
                                   bool out_unconnected, uint64_t *abort);

/* An incoming dial with the name of a linked C node, but with another incarnation number. Either that node has
 * restarted, or two nodes share the name. */
struct peers_claim {
    uint64_t waited_ms;               /* how long the dial has waited since its name arrived */
    enum serving_state serving_state; /* whether the dialling node says that it serves and has had peers */
    /* The next fields describe the existing link with that name. */
    enum serving_state holder; /* whether the link's peer was serving and had ever had peers, when it connected */
    uint32_t silence_limit_ms;
    uint64_t silent_ms;
    bool broken;        /* the link has no connection */
    uint64_t broken_ms; /* how long the link has been broken; 0 while a handshake that may resume it runs */
    bool behind_relay;  /* this node reaches the link's peer through a proxy */
};

enum peers_verdict {
    PEERS_WAIT,    /* ask again later; if the old link's peer is down, that link soon ends */
    PEERS_REPLACE, /* the dial may have the name: continue with peers_accept */
    PEERS_TWIN,    /* a running node has the name: answer HANDSHAKE_NAME_IN_USE */
};

/* Decides whether an incoming dial may replace an existing link with the same name. It may not while the link's peer
 * answers. Call before peers_accept: a waiting dial in the table would supersede the attempts to resume the link. */
enum peers_verdict peers_judge_claim(const struct peers_claim *claim);

/* Whether conn is still this node's outgoing attempt (HANDSHAKE_MUST_CONFIRM). */
bool peers_is_current(const struct peers *peers, mesh_bytes name, uint64_t conn);

/* Call on HANDSHAKE_AUTHENTICATED. Returns false if conn has been superseded, and must be closed. Otherwise the caller
 * ends the connection *old (0: none) and reports it to peers_closed, then calls peers_set_up and handshake_finish. */
bool peers_authenticated(const struct peers *peers, mesh_bytes name, uint64_t conn, uint64_t *old);
void peers_set_up(struct peers *peers, mesh_bytes name, uint64_t conn);

/* Removes a closed connection; name is empty if the peer was unknown. Call once for each PEERS_GO of peers_dial and
 * each successful peers_admit. Returns whether the connection was up, so that the peer is now down. */
bool peers_closed(struct peers *peers, mesh_bytes name, uint64_t conn);

#endif
