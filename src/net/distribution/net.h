/* The net: a node's connections to other nodes. It listens, dials, performs handshakes, and sends and receives.
 *
 * Worker 0 accepts, dials, runs handshakes and talks to epmd. It alone uses the peer table (peers.h), which therefore
 * needs no lock. After its handshake a connection becomes a *link*, owned by the worker that the hash of the peer's
 * name selects. That worker reads, writes, sends ticks and ends the link, and can directly run a message's recipient.
 *
 * For each peer, the callbacks run on the link's worker, between handlers, in this order: `up`; `message`, `expected`
 * or `compact` for each message; `down` once. A new link to the peer comes up only after the old link's `down` has
 * returned. These callbacks and dial_failed must not block or run user code. They may call any function here except
 * net_create, net_stop, net_destroy, and net_send with a wait. No function invokes a callback synchronously, so a
 * caller that does not wait may hold locks that the callbacks take.
 *
 * Links between C nodes are resumable (DIST_RESUME). When a connection breaks, both ends redial immediately and then
 * every 250 ms, and resend unacknowledged data; no callback reports this. A stalled connection is replaced in the same
 * way. Such a link ends if the peer's port refuses a direct (unproxied) dial, if another node answers there, if the
 * peer is silent for probe_ms, or on request: docs/internals/protocol.md, "A link and its connections".
 *
 * Any thread may send. Each sender's messages arrive in order, but other senders can overtake a large message
 * (outbox.h). Messages still unwritten when a link ends are lost, and `down` is the only notification. */
#ifndef NET_DISTRIBUTION_NET_H
#define NET_DISTRIBUTION_NET_H

#include <mesh/error.h>
#include <mesh/term.h>

#include "base/util/phrases.h"
#include "net/distribution/codec/control.h"
#include "net/distribution/codec/handshake.h"
#include "net/distribution/fallback.h"
#include "net/distribution/outbox.h"
#include "net/distribution/sockets/expiry_io.h"
#include "net/distribution/sockets/socket_io.h"

struct net;
struct net_link;
struct runtime;
struct spin;
struct worker;

#define NET_PROBE_MS 3000u /* the default of net_options.probe_ms */

/* Why a link ended, or could not be made. */
#define NET_REASONS(X)                                                                                                 \
    X(STOPPING, "this node is stopping")                                                                               \
    /* The reasons for which an established link ends: */                                                              \
    X(DISCONNECTED, "disconnected on request")                                                                         \
    X(ABORTED, "this node ended the link after an error")                                                              \
    X(CLOSED, "the peer closed the connection")                                                                        \
    X(BROKEN, "the connection broke")                                                                                  \
    X(SILENT, "the peer was silent for too long")                                                                      \
    X(REPLACED, "the peer reconnected with a new link")                                                                \
    X(REFUSED, "the peer violated the protocol") /* not logged: the refusal's text replaces it */                      \
    /* The reasons for which a dial fails: */                                                                          \
    X(NAME, "invalid, local or disallowed node name")                                                                  \
    X(FULL, "too many handshakes in progress")                                                                         \
    X(DESCRIPTORS, "this node has reached its limit of open files (ulimit -n, LimitNOFILE)")                           \
    X(HOST, "the peer's host or " PHRASE_EPMD_UNREACHABLE)                                                             \
    X(UNKNOWN, PHRASE_NOT_REGISTERED " on its host")                                                                   \
    X(UNRESOLVED, PHRASE_HOST_UNRESOLVED)                                                                              \
    X(UNREACHED, PHRASE_PORT_UNREACHABLE)                                                                              \
    X(HANDSHAKE, "the peer closed the handshake; maybe " PHRASE_COOKIES_DIFFER)                                        \
    X(CREATION, "another incarnation of the node answered")                                                            \
    X(TIMEOUT, "timed out")

/* The text for NET_UNRESOLVED when the resolver has failed, so that the host may still exist. */
#define NET_RESOLVER_TEXT PHRASE_HOST_UNRESOLVED ", because the resolver fails or does not answer"

enum net_end_reason {
#define NET_REASON_ENUM(name, text) NET_##name,
    NET_REASONS(NET_REASON_ENUM)
#undef NET_REASON_ENUM
};

struct net_reason {
    enum net_end_reason why;
    enum refusal refusal; /* the details of NET_REFUSED or NET_HANDSHAKE; otherwise REFUSAL_NONE */

    /* The next fields describe the last attempt of a failed dial. */
    int error;         /* a negative errno, UV_EAI_* for NET_UNRESOLVED, or 0; -ETIMEDOUT for NET_TIMEOUT */
    bool registered;   /* epmd has answered with the node's port */
    bool connected;    /* the node's port has accepted a connection */
    bool other_host;   /* the name that answered differs from the dialled one only in its host */
    bool is_self;      /* this node itself answered, under another name; other_host may be set too */
    bool mismatch;     /* the peer is running, but has another cookie, disagrees on TLS, or rejects this name */
    bool wrong_cookie; /* the mismatch is that the cookies differ */
    bool is_joining;   /* with NET_CREATION: the node that answered has yet to find out whether it is alone */
    bool needs_plain;  /* the peer cannot use the cookie key, so the mismatch says nothing about its cookie */
    enum serving_state serving_state; /* whether the peer serves and has had peers; valid with `mismatch` */

    /* The next fields describe an ended link. `intended` means that either node has called net_disconnect or is
     * stopping. A BEAM peer never reports this. A hidden C node does not either, but is assumed to intend the end
     * unless a timeout is likely. */
    bool intended;
    uint64_t untaken; /* the bytes that the peer never got, as link_count_lost counts them */
};

/* Returns the text of the refusal, if any, or else of `why`: a static string without a full stop. */
const char *net_reason_text(const struct net_reason *reason);

/* Returns the reason for an error in reaching a host: NET_DESCRIPTORS, NET_UNRESOLVED, or else `otherwise`. */
struct net_reason net_reason_of_error(int error, enum net_end_reason otherwise);

/* Whether a dial has failed because DNS says that there is no such host, as opposed to a failure of the resolver. */
bool net_reason_lacks_host(const struct net_reason *reason);

struct net_ops {
    /* The first callback: runs once on worker 0, when the node is registered and before any peer connects. An error
     * aborts the start, and net_create returns it. May be NULL. */
    int (*created)(void *context, struct net *net);

    /* The link is up, and net_find returns it. Reading starts after this call. */
    void (*up)(void *context, struct net_link *link);

    /* A message has arrived. *control is valid during the call. If `hold` is not NULL it contains the terms, and
     * block_hold keeps them alive. */
    void (*message)(void *context, struct net_link *link, const struct control *control, struct block *hold);

    /* Called instead of `message` for a packet that starts with the control tuple given to net_link_expect. The
     * bytes are not validated. Return REFUSAL_TERM to end the link for a
     * protocol violation, or REFUSAL_TOO_BIG to skip the message. May be NULL if net_link_expect is not used. */
    enum refusal (*expected)(void *context, struct net_link *link, mesh_bytes message, struct block *hold);

    /* Like `expected`, but for a compact frame (flags.h). It gets the link's net_link_user and its worker. MESH_ETOOBIG
     * skips the message, and any other error ends the link. May be NULL if no peer sends such frames. */
    int (*compact)(void *user, struct worker *w, mesh_bytes frame, struct block *hold);

    /* A message exceeded a limit and was skipped. *control is its prefix, with the atom `toobig` for each missing part,
     * which is enough to notify a waiting caller. If is_oversized is false, the message was skipped only for lack of
     * room. May be NULL. */
    void (*skipped)(void *context, struct net_link *link, const struct control *control, bool is_oversized);

    /* Called instead of `skipped` for a compact frame, with its first bytes. May be NULL if `compact` is. */
    void (*skipped_compact)(void *context, struct net_link *link, mesh_bytes prefix);

    /* The link has ended. net_find no longer returns it, and sending on it gives MESH_ESTOPPED. */
    void (*down)(void *context, struct net_link *link, const struct net_reason *reason);

    /* A dial has failed after net_dial returned MESH_OK. name is valid during the call. Runs on worker 0. */
    void (*dial_failed)(void *context, const char *name, const struct net_reason *reason);
};

struct net_options {
    const char *name;      /* this node's alive@host; peers look it up on that host */
    mesh_bytes cookie;     /* the secret that the nodes share; base/util/defs/cookie.h says when it must be long */
    mesh_bytes old_cookie; /* a second cookie to accept, and to try if a peer refuses `cookie`; may be empty */
    bool hidden;           /* BEAM nodes do not list this node in nodes() */
    uint16_t port;         /* the port to listen on; 0: any */
    const char *listen;    /* the address to listen on; NULL: all IPv6 and IPv4 addresses */

    bool no_epmd;             /* the node does not use epmd, and dials its peers at dial_port */
    uint16_t dial_port;       /* the peers' port without epmd; 0: this node's port */
    bool unregistered;        /* the node does not register with epmd, but looks its peers up there */
    bool no_epmd_server;      /* fail to start if no epmd runs, instead of embedding one */
    uint16_t epmd_port;       /* epmd's port; 0: ERL_EPMD_PORT, or 4369 if that is unset */
    const char *epmd_address; /* where an embedded epmd listens; NULL: ERL_EPMD_ADDRESS, or else everywhere */

    uint32_t ticktime_ms;   /* how long a peer may be silent, the same on all nodes; at least 1000; 0: default */
    uint32_t probe_ms;      /* how long a C node may be silent, at most ticktime_ms; 0: NET_PROBE_MS */
    uint32_t half_open_max; /* the most handshakes that may run at once; 0: PEERS_HALF_OPEN_MAX */
    const char *tls_cert;   /* the paths of the PEM files: set all three to require certificates, or none of them */
    const char *tls_key;
    const char *tls_ca;
    uint32_t tls_reload_ms;      /* how often the TLS files are checked for changes; 0: NET_RELOAD_MS */
    uint32_t tls_wait_ms;        /* how long a handshake waits for a check of the TLS files; 0: NET_RELOAD_WAIT_MS */
    bool allow_plain;            /* the node also links to peers that have less protection (fallback.h) */
    struct frame_limits receive; /* limits on the input from each peer */
    struct outbox_limits send;   /* limits on the output to each peer */
};

/* Starts listening, and waits a few seconds at most for the registration with epmd (epmd_register_io.h). The runtime
 * must be running; it and ops must outlive the net. options is deep-copied. Peers may connect and callbacks may run
 * before this returns, but after *out is set.
 * Errors, with details in *detail: MESH_EBADNAME, MESH_EINVAL (an option), MESH_EEXISTS (the name is registered),
 * MESH_ESYSTEM (the port or epmd). Returns MESH_ECONTEXT unless called from a plain thread. */
int net_create(struct runtime *rt, const struct net_options *options, const struct net_ops *ops, void *context,
               struct net **out, mesh_reason *detail);

/* Stops the net. New dials and sends are rejected, pending dials fail (dial_failed), and waiting senders return. Links
 * close once their peers have taken the output, or at until_ns (clock_now_ns). On return, no callback is running or
 * will run, and all descriptors are closed. Only the resolver may still be at work (lookup_io.h). Call once, before
 * runtime_fini, from a plain thread (else MESH_ECONTEXT). */
int net_stop(struct net *net, uint64_t until_ns);

/* Frees a stopped net. Links that are still referenced remain valid, and net_send on them gives MESH_ESTOPPED. */
void net_destroy(struct net *net);

/* Whether net_stop has begun, after which a link going down does not mean that its peer failed. Thread-safe. */
bool net_is_stopping(const struct net *net);

/* Returns the port on which this node listens. Thread-safe. */
uint16_t net_listen_port(const struct net *net);

/* Whether this node's certificate is valid for the host `name`. Call on worker 0. */
bool net_certificate_matches(const struct net *net, mesh_bytes name);

/* Sets this node's *serving state*: whether it serves requests and has ever had peers. Handshakes report it to the
 * peer. It begins as HANDSHAKE_NEWCOMER. Call on worker 0. */
void net_set_serving_state(struct net *net, enum serving_state serving_state);

/* Sets whether this node may be about to join a cluster that it has found itself. While this is set, no peer's dial
 * takes this node for the successor of an earlier one with its name (net_dial_options). Initially it is not set. Call
 * on worker 0. */
void net_set_joining(struct net *net, bool is_joining);

/* Sets whether a dial that fails on a certificate connects again, to learn whether the peer serves and has had peers
 * (enum serving_state). Initially it does not. Call on worker 0. */
void net_ask_for_serving_state(struct net *net, bool ask);

/* Requests a link to a node. After MESH_OK, the link is already up, or `up` or `dial_failed` follows within 15 s
 * of the lookup of its host, which may take 30 s. Returns MESH_ESTOPPED after net_stop. Thread-safe. */
int net_dial(struct net *net, const char *name);

/* Where a node is known to listen, in addition to what its name says. */
struct net_endpoint {
    /* A numeric address, or ""; tried after the host name's addresses, or if it has none. */
    char address[SOCKET_TEXT_BYTES];
    uint16_t port; /* the port to dial, instead of asking epmd or using dial_port; 0: unknown */
};

/* Restrictions of a dial. Concurrent requests for one name share a dial, with only their common restrictions, and with
 * the latest endpoint. */
struct net_dial_options {
    struct net_endpoint endpoint;
    bool skips_lookup; /* the endpoint's address, if it has one, replaces those of a host name */
    bool untrusted;    /* the name comes from an untrusted source, so few such DNS lookups may run at once */
    /* Unless both are 0, the peer must match one of these two, or the dial fails with NET_CREATION. */
    uint32_t creation; /* the peer has this incarnation number */
    /* The peer has another incarnation number than this one, and is a lone C node: a HANDSHAKE_NEWCOMER that is not
     * joining a cluster. */
    uint32_t predecessor;
};

/* Requests a link to a node as net_dial does, but with restrictions. */
int net_dial_with(struct net *net, const char *name, struct net_dial_options options);

/* Returns a new reference to the node's link if it is up, or NULL. Thread-safe. The search is linear, so callers should
 * keep the result. */
struct net_link *net_find(struct net *net, mesh_bytes name);

/* Ends a link asynchronously; idempotent and thread-safe. Pending output is written only as far as the socket accepts
 * it immediately. Received messages may still be delivered before `down`. For both nodes, the end is intended
 * (struct net_reason). */
void net_disconnect(struct net_link *link);

/* Ends a link asynchronously after an error. Unlike with net_disconnect, both nodes count the end as a loss. */
void net_abort(struct net_link *link);

/* Return the peer's name, its creation (incarnation number), and the link's flags. None of them ever changes. */
const char *net_link_peer(const struct net_link *link);
uint32_t net_link_creation(const struct net_link *link);
uint64_t net_link_flags(const struct net_link *link); /* the negotiated flags, for control_put */

/* How a link was made, which never changes. */
struct net_link_origin {
    enum protection protection; /* the protection of the link's first connection */
    bool plain;                 /* the link is accepted only because of allow_plain */
    bool old_cookie;
    bool hidden;                      /* the peer is a hidden node; the link's flags do not say which side is */
    enum serving_state serving_state; /* whether the peer was serving and had ever had peers, when the link was made */
};

struct net_link_origin net_link_origin_of(const struct net_link *link);

/* Whether the certificate that the peer connected with is valid for the host `name`. Thread-safe. */
bool net_link_certificate_matches(const struct net_link *link, mesh_bytes name);

/* Set and return a pointer that the net's owner keeps with the link. Call only on the link's worker, from `up` on. */
void net_link_set_user(struct net_link *link, void *user);
void *net_link_user(const struct net_link *link);

/* Registers a frequent control tuple, which is then matched by bytes instead of parsed; its messages go to `expected`
 * instead of `message`. Call at most once, from `up`. Copies control, and may return MESH_ENOMEM. */
int net_link_expect(struct net_link *link, mesh_bytes control);

struct net_link *net_link_hold(struct net_link *link);
void net_link_release(struct net_link *link);

/* Enqueues a message, whose parts come from control_put; *m is not retained. Thread-safe. If the peer's queue is full,
 * waits up to wait_ms (a handler suspends, a thread blocks) and then returns MESH_EBUSY. Other errors: MESH_ETOOBIG
 * (over send.max_message), MESH_ENOMEM, MESH_ESTOPPED (the link has ended), and MESH_ECONTEXT, MESH_ESUSPENDED or
 * MESH_ESYSTEM if waiting is impossible. After an error nothing was sent. */
int net_send(struct net_link *link, const struct outbox_message *m, uint32_t wait_ms);

/* Enqueues a message without waiting. To reduce lock contention, the calling worker w collects such messages until its
 * next poll. The sender must send nothing else until it has the reply, or its messages could be reordered. */
int net_send_packed(struct net_link *link, struct worker *w, const struct outbox_message *m);

/* Adds a compact frame (a short encoding between C nodes) of len bytes to output whose flush is already scheduled, and
 * returns where the caller must write it. Sets *lock to a lock that the caller must then release, or to NULL. Unless w
 * is NULL, the rules of net_send_packed apply. If it returns NULL, use that or net_send. */
uint8_t *net_reserve(struct net_link *link, const struct worker *w, size_t len, struct spin **lock);

/* Returns whether the send queue has room for a message of this size and rank, or the link has ended. Thread-safe. It
 * reserves nothing, so each thread may add one message beyond the limit. */
bool net_admit(struct net_link *link, size_t bytes, enum send_rank rank);

/* Returns the bytes of marked messages that the peer's TCP has not acknowledged, except those flagged `housekeeping`.
 * With `mark`, it first marks all messages sent so far. The result may be out of date and too high, so each call asks
 * the link's worker to measure again. Thread-safe. */
uint64_t net_count_untaken(struct net_link *link, bool mark);

/* Returns when any link last carried a part of a large message, in either direction, or 0. Thread-safe. */
uint64_t net_last_fragment_ns(const struct net *net);

/* Records that a received reply took READ_DELAY_SLOW_NS or longer. If most do, the link is read less often
 * (read_delay.h). Thread-safe. */
void net_note_slow_reply(struct net_link *link);

/* Records a reply sent to a remote caller's monitor alias. If such callers consume their replies slowly, the link is
 * read less often (read_delay.h). Thread-safe. */
void net_note_reply_sent(struct net_link *link, mesh_term alias);

/* A node that this node has refused. Its name is not authenticated. */
struct net_outsider {
    char name[NAME_MAX_BYTES + 1];
    char address[SOCKET_TEXT_BYTES]; /* the address from which the node has connected */
    uint64_t refused_ms;             /* when it was refused (clock_now_ms); 0: there has been no such node */
};

struct net_stats {
    uint64_t accepted, dialled;
    uint64_t rejected; /* the connections that were rejected because too many handshakes were in progress */
    uint64_t ups;
    uint64_t resumptions; /* the connections that have replaced a broken one */
    uint64_t bytes_in, bytes_out, messages_in;
    uint64_t refusals[REFUSAL_KINDS];  /* the refusals of each kind, both in handshakes and on links */
    uint64_t expires_ms[EXPIRY_PARTS]; /* when the TLS certificates expire, since 1970; 0: there is none */
    bool tls_files_refused;
    struct net_outsider twin;       /* the last node refused for using the name of a node that is still connected */
    struct net_outsider plain_peer; /* the last node refused because it cannot use the cookie key */
};

/* Reads the counters one by one, so they are not a consistent snapshot. Thread-safe. */
void net_read_stats(struct net *net, struct net_stats *out);

#endif
