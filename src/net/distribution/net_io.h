/* Internal types and functions of the net, a node's connections to other nodes (overview in net.h).
 *
 * Worker 0 runs start and stop (net_io.c), dialling (net_dial_io.c, net_port_io.c), handshakes (net_attempt_io.c,
 * net_protection_io.c, net_turn_io.c, net_twin_io.c) and reconnection (net_resume_io.c). Each worker runs its links
 * (net_link_io.c, net_read_io.c, net_write_io.c, net_worker_io.c). Any thread sends (net_send_io.c). The phases of a
 * link are in net_phase.h. */
#ifndef NET_DISTRIBUTION_NET_IO_H
#define NET_DISTRIBUTION_NET_IO_H

#include <pthread.h>
#include <uv.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/list.h"
#include "base/util/os/acceptor.h"
#include "base/util/os/wait_budget.h"
#include "base/util/threads/lock.h"
#include "net/distribution/codec/link_request.h"
#include "net/distribution/epmd/epmd_query_io.h"
#include "net/distribution/epmd/epmd_register_io.h"
#include "net/distribution/fallback.h"
#include "net/distribution/net.h"
#include "net/distribution/net_phase.h"
#include "net/distribution/peers.h"
#include "net/distribution/read_delay.h"
#include "net/distribution/read_pace.h"
#include "net/distribution/sockets/channel_io.h"
#include "net/distribution/sockets/connect_io.h"

enum {
    NET_READ_BYTES = 65536,
    /* The size of a worker's buffer; only a read within a large message uses all of it. */
    NET_BUFFER_BYTES = 4 * OUTBOX_SCRATCH_BYTES,
    NET_DEADLINE_CHECK_MS = 50,
    NET_RELOAD_MS = 5000,
    NET_DIAL_MS = 15000, /* a dial's timeout, counted from the end of its DNS lookup */
    NET_RELOAD_WAIT_MS = 50,
    NET_REDIALS_MAX = 4,       /* how often one dial request dials again after a connection was reset */
    NET_RESUME_STEP_MS = 1000, /* the timeout of each step of a handshake that resumes a link */
    NET_PROBE_STEP_MS = 1000,  /* the timeout of a handshake without TLS that only asks why TLS failed */
    NET_DIALS_MAX = 512,
    NET_PARTED_MAX = 128
};

/* One worker's links, with their timers and buffers. Only that worker accesses this struct. */
struct net_worker {
    struct net *net;
    struct worker *worker;
    struct list links;
    uv_timer_t tick;
    uv_timer_t pause;    /* the timer that resumes reading on all paused links */
    uint64_t checked_ms; /* when the tick timer last ran */
    uint64_t woken_ms;   /* when the tick timer last found that this process had been paused, or 0 */
    struct poll_callback open, close;
    uint8_t *buffer; /* scratch space for input being handled and output being encoded */
};

/* A pending request for a link to a node. */
struct dial_request {
    struct list in;
    struct net *net;
    struct lookup *lookup;             /* the running DNS lookup, or NULL; no attempt starts while it runs */
    struct lookup_addresses addresses; /* the host's addresses, for all attempts; empty before the lookup */
    unsigned holds;                    /* the reference count: one for net->dials, and one for each open lookup */
    uint64_t deadline_ms;
    uint64_t redial_ms; /* when to dial again if the peer's simultaneous dial has won but then fails; 0: never */
    uint32_t redials;
    struct net_dial_options options;
    bool registered, connected;     /* whether the latest attempt has got a port from epmd, and has connected */
    struct fallback plan;           /* the protection and the cookie of the next attempt */
    struct net_reason before_probe; /* why the last real attempt failed, before a diagnostic probe (fallback.h) */
    bool offered; /* an attempt has sent `number` as the new link's number, so the peer may already use it */
    uint32_t number;
    char name[NAME_MAX_BYTES + 1];
};

enum attempt_stage {
    ATTEMPT_LOOKUP, /* the attempt asks the peer's epmd for the port */
    ATTEMPT_CONNECTING,
    ATTEMPT_DETECTING,   /* this node waits for the first byte, to see whether the dialler uses TLS */
    ATTEMPT_AWAITS_TURN, /* the attempt is in net->turns, and has not sent or read anything */
    ATTEMPT_HANDSHAKE,
    ATTEMPT_AWAITS_NAME,    /* the dialler waits, because an existing link has its name but another incarnation */
    ATTEMPT_AWAITS_REQUEST, /* the dialler has proved the cookie, and its link request has yet to arrive */
    ATTEMPT_AWAITS_OLD,     /* the attempt waits for an older link to the same peer to end */
    ATTEMPT_ENDED,
};

struct attempt {
    struct net *net;
    struct attempt *next;
    struct list in_turns;
    uint64_t conn;
    uint64_t deadline_ms;
    enum attempt_stage stage;
    bool dialling;
    bool is_local;                 /* the connection stays within this machine; valid once it is open */
    char name[NAME_MAX_BYTES + 1]; /* the peer's name; empty until it is known */
    uint32_t challenge;
    struct fallback plan;           /* the protection and the cookie that a dialling attempt uses */
    struct handshake_config config; /* a copy of net->config, with this connection's transport */
    uint64_t resumes;               /* the id (`conn`) of the broken link that the attempt resumes; 0 for a new link */
    uint64_t resumed_first; /* the initial value of `resumes`, kept when a restart of the peer clears `resumes` */
    uint32_t creation;      /* the peer's incarnation number, which must be unchanged for the link to resume */
    uint64_t checks;        /* the id (`conn`) of a link, if the attempt only verifies that peer's address; else 0 */
    bool probes;            /* the attempt only tests whether the peer of a stalled or broken link still answers */
    bool checks_source;     /* the address being verified is the one from which the peer has connected */
    char alias[NAME_MAX_BYTES + 1];   /* the name under which this node dials when it only checks an address */
    struct link_request link_request; /* the dialler's request to start or resume a link */
    bool request_sent;
    uint64_t claimed_ms; /* when the attempt began to wait for the end of a link with the same name, or 0 */
    bool probed;         /* while waiting, the attempt has started a test of whether that link's peer still runs */
    struct lookup_addresses addresses; /* the host's addresses, copied because the dial request may expire first */
    /* A copy of the dial request's options, since the attempt may outlive the request. */
    struct net_dial_options dial_options;
    int error;                    /* the negative errno that ended the attempt, or 0 */
    bool heard;                   /* handshake bytes have arrived */
    union socket_address address; /* the remote address */
    struct lookup *lookup;        /* the running DNS lookup of an address check; a dial request has its own */
    struct epmd_query *query;
    struct port_listing *listing; /* the shared query for which the attempt waits instead of its own, or NULL */
    struct connector *connector;
    uv_poll_t poll;
    bool polls;
    struct channel channel;
    unsigned handles;
    struct handshake handshake;
    mesh_buf in; /* the input that has not yet been consumed */
    mesh_buf out;
    size_t out_at;
};

enum { NET_REFUSALS_LOGGED = 256, NET_REFUSAL_LOG_MS = 60000 };

struct net {
    /* Constant after the start. */
    struct runtime *runtime;
    struct net_options options; /* the options with their defaults filled in; the net owns their strings */
    const struct net_ops *ops;
    void *context;
    struct net_worker *parts; /* the per-worker state, indexed by worker */
    uint32_t part_count;
    uint16_t port;
    struct handshake_config config; /* the handshakes' settings; only `serving_state` changes, on worker 0 */
    bool needs_serving_state;       /* the setting of net_ask_for_serving_state; only worker 0 uses it */
    mesh_limits terms;

    pthread_mutex_t lock; /* a leaf lock; guards the next ten fields */
    pthread_cond_t changed;
    bool started, stopped;
    int start_error;                 /* why the start failed: a negative errno, or -ECANCELED if ops->created failed */
    int refused;                     /* the result of ops->created */
    struct net_link *links;          /* all links, until they have ended; only worker 0 modifies the list */
    uint32_t parted[NET_PARTED_MAX]; /* a ring buffer with the numbers of the links that net_disconnect ended last */
    uint64_t parted_count;
    struct net_outsider twin, plain_peer;
    _Atomic bool stopping; /* net_stop has begun; written under the lock, and read without it */

    uint64_t stop_until_ns; /* the deadline for the links to close; constant once `stopping` is set */

    /* Worker 0 only. */
    bool closing; /* the links are closing: they may resume, but no new one starts */
    struct poll_callback start, stop;
    int listener; /* the listening socket; -1 once the acceptor owns it */
    struct acceptor acceptor;
    struct epmd_registration *registration;
    uv_timer_t deadline_timer;       /* checks the deadlines of attempts and dial requests */
    struct credentials *credentials; /* the TLS certificates and their key; NULL if the node has none */
    SSL_CTX *key_context;            /* the context for TLS with the cookie key; NULL until its first use */
    struct wait_budget reload_budget;
    uv_timer_t reload_timer; /* checks the credential files for changes */
    struct peers peers;
    struct attempt *attempts;
    struct list turns;   /* the attempts that wait to begin TLS, oldest first */
    uv_idle_t turn_idle; /* lets one waiting attempt begin in each iteration of the loop */
    struct list dials;
    uint32_t dial_count;
    uint64_t last_conn;  /* the last connection number assigned */
    unsigned open_count; /* how many handles, attempts, lookups, acceptors and registrations are still open */
    _Atomic uint32_t open_parts;

    struct net_logged_refusal {
        uint32_t key; /* a hash of the peer and the refusal */
        uint64_t until_ms;
    } logged_refusals[NET_REFUSALS_LOGGED]; /* recently logged refusals, whose repeats are only counted (worker 0) */
    struct log_limit log_refused, log_skipped, log_accept, log_epmd;

    /* Any thread updates these counters. They are independent of each other, so relaxed order is enough. */
    _Atomic uint64_t accepted, dialled, rejected, ups, resumptions, bytes_in, bytes_out, messages_in;
    _Atomic uint64_t fragment_ns; /* when any link last carried a part of a large message, or 0 */
    _Atomic uint64_t refusals[REFUSAL_KINDS];
};

/* Messages that one worker has sent on another worker's link, and not yet moved into the outbox. */
struct net_pack {
    _Alignas(64) struct outbox_pack pack;
    struct poll_callback deferred; /* the callback that moves the collected messages into the outbox */
    struct net_link *link;
    bool queued;
};

struct net_link {
    /* Constant after link_create. */
    _Atomic uint32_t refs;
    struct net *net;
    struct net_worker *part;
    uint64_t conn; /* the number of the link's first connection, which identifies the link in this node */
    uint64_t flags;
    uint32_t creation;
    uint32_t hash;   /* the hash of the peer's name, which selects the link's worker */
    uint32_t number; /* the number by which both ends know a resumable link */
    bool resumable;
    struct net_link_origin origin;
    char peer[NAME_MAX_BYTES + 1];
    struct net_link *next;    /* the next link in net->links; guarded by net->lock */
    struct net_pack *packs;   /* the messages that each worker has collected; only that worker uses its entry */
    _Atomic bool takes_packs; /* workers may collect messages in `packs`; written under the lock, read without it */

    /* Worker 0 only. Apart from the phase, only a link to a C node uses these fields. */
    enum link_resume_phase resume_phase;
    union socket_address peer_address; /* the peer's listening address */
    bool address_confirmed;            /* the peer has answered at peer_address, which is otherwise only a guess */
    bool reached;                      /* the peer's port has accepted a dial from here */
    /* The broken or stalled connection had no proxy, so a dial is accepted or refused by the peer itself. */
    bool direct;
    enum net_end_reason break_reason;
    uint64_t noticed_ms; /* when worker 0 learned of the break */
    uint64_t broken_at;  /* how many bytes had arrived when the connection broke */
    uint64_t stalled_ms; /* heard_ms at the time of a stall, or 0; the stall lasts until heard_ms changes */
    uint64_t twin_log_due_ms;
    uint64_t dialled_ms;
    uint64_t assigned_conn; /* the number of the connection that worker 0 last handed to the link's worker */

    /* Any thread. */
    _Alignas(64) struct spin lock; /* a leaf lock; guards the next four fields */
    struct outbox outbox;
    bool outbox_closed; /* the link is closing or has ended; only the link's worker sets this */
    bool flush_queued;  /* the `flush` callback is queued */
    bool measure_due;   /* the `flush` callback must call link_measure_taken */

    pthread_mutex_t room_lock;     /* the mutex of `room`; it is taken before `lock` */
    pthread_cond_t room;           /* signalled when the outbox may have room, or the link ends */
    _Atomic uint32_t room_waiters; /* the senders that wait for room; each counts itself before it checks for room */

    struct read_delay read_delay;

    _Atomic bool up; /* net_find may return the link; link_set_phase's release pairs with net_find's acquire */
    _Atomic bool end_requested;     /* the link is ending; the first requester queues the `end` callback */
    enum net_end_reason end_reason; /* why the end was requested; read by the `end` callback */

    /* The link's worker only. */
    void *user;
    struct list in_part;
    enum link_phase phase;
    enum link_traffic traffic;
    uv_poll_t *poll; /* the libuv handle that polls the connection; NULL in TRAFFIC_NONE */
    struct reply_stream stream;
    struct channel channel;
    struct channel stalled;      /* a stalled connection that is being replaced; it stays open but is not read */
    X509 *certificate;           /* the peer's certificate, from the first connection; NULL if it has none */
    int polled;                  /* the libuv events that `poll` waits for */
    bool paused;                 /* the link is not read until part->pause fires */
    enum frame_cause peer_cause; /* the cause that the peer has stated in its end packet */
    bool out_of_memory;          /* an allocation in link_create failed */
    uint64_t received_ms;        /* when input last arrived, plus the time for which this process was paused since */
    _Atomic uint64_t heard_ms;   /* when input last arrived; worker 0 reads it too, and needs no ordering */
    uint64_t resumed_ms;         /* when the current connection replaced an earlier one, or 0 */
    uint64_t busy_ms;            /* the last time that the link had unacknowledged messages or a backlog to write */
    uint64_t ticked_ms;          /* when the last keep-alive was sent */
    struct frame_reader reader;
    struct outbox_batch batch;
    struct atoms_out *atoms; /* the cache of sent atoms; NULL if it was not negotiated */
    uint64_t connection;     /* the number of the current connection, or of the last one */
    uint64_t broken_ms;      /* when the last connection broke */
    uint64_t acked;          /* how many received bytes this node has acknowledged */
    uint16_t dialler_port;   /* the TCP port of the connection's dialling end, as this node sees it; 0: unknown */
    bool relayed;            /* the peer sees another dialler_port, so a proxy or NAT is between the nodes */
    bool ack_due;
    uint8_t first_ack[FRAME_ACK_BYTES]; /* the acknowledgement that answers a peer's request to resume */
    mesh_buf early;                     /* the packets that arrived together with the end of the handshake */
    mesh_buf expected;                  /* the control tuple that is matched by its bytes (net_link_expect), or empty */
    bool is_reset;        /* a write has failed with ECONNRESET, so the EOF that follows is not a clean close */
    bool early_delivered; /* the input that came with this connection's handshake is delivered */
    struct read_pace pace;

    struct poll_callback start, flush, close, end, unlist;
};

static inline void net_count(_Atomic uint64_t *n, uint64_t by)
{
    atomic_fetch_add_explicit(n, by, memory_order_relaxed);
}

/* Whether the link has a connection. Call on the link's worker. */
static inline bool link_is_connected(const struct net_link *link)
{
    return link->traffic != TRAFFIC_NONE;
}

/* Whether the link has a connection and is past waiting for a resume's first acknowledgement. Call on its worker. */
static inline bool link_has_begun_output(const struct net_link *link)
{
    return link->traffic == TRAFFIC_FLOWING || link->traffic == TRAFFIC_OUTPUT_ENDED;
}

/* Whether the link's peer is being redialled. Call on worker 0. */
static inline bool link_is_broken(const struct net_link *link)
{
    return link->resume_phase == RESUME_BROKEN || link->resume_phase == RESUME_RETRIED;
}

static inline uint64_t link_heard_ms(const struct net_link *link)
{
    return atomic_load_explicit(&link->heard_ms, memory_order_relaxed);
}

static inline void link_note_heard(struct net_link *link, uint64_t now_ms)
{
    link->received_ms = now_ms;
    atomic_store_explicit(&link->heard_ms, now_ms, memory_order_relaxed);
}

uint32_t net_hash(mesh_bytes name);

/* Counts a refusal and logs it, at a limited rate. peer may be empty. */
void net_refused(struct net *net, mesh_bytes peer, enum refusal refusal);

/* ---- net_link_io.c ---- */

/* Creates a link after a handshake, and returns one reference. `early` is input that followed the handshake, and
 * `unsent` is the handshake's remaining output. Call on worker 0; deferring link->start then hands the link to its
 * worker. */
struct net_link *link_create(struct net *net, struct channel channel, const struct handshake *h, uint64_t conn,
                             mesh_bytes early, mesh_bytes unsent);

/* Moves the link to a new connection, and takes ownership of channel. If the peer has dialled, `received` is the number
 * of bytes that it reports having received. `early` is input that followed the handshake. Call on worker 0. */
void link_resume(struct net_link *link, struct channel channel, uint64_t conn, bool dialled, uint64_t received,
                 mesh_bytes early);

/* Ends the link asynchronously, on its worker. Thread-safe. */
void link_schedule_end(struct net_link *link, enum net_end_reason why);

/* Whether net_disconnect has recently ended the link with this number. Thread-safe. */
bool link_was_parted(struct net *net, uint32_t number);

/* link_end ends the link; it is idempotent. link_break handles a lost connection: a resumable link waits for a new one,
 * and any other ends. link_fail delivers the remaining input and then calls link_break. Call on the link's worker. */
void link_end(struct net_link *link, enum net_end_reason why, enum refusal refusal);
void link_break(struct net_link *link, enum net_end_reason why);
void link_fail(struct net_link *link, int error);

/* link_retire sets a stalled connection aside so that the link can resume, unless input has arrived since heard_ms.
 * link_close_stalled closes the connection that was set aside, if there is one. Call both on the link's worker. */
void link_retire(struct net_link *link, uint64_t heard_ms);
void link_close_stalled(struct net_link *link);

/* Sets the libuv events that a connected link waits for. Call on the link's worker. */
void link_set_polled(struct net_link *link, int events);

/* ---- net_read_io.c and net_write_io.c, on the link's worker ---- */

/* link_flush writes until the socket is full. link_read_some returns whether it read anything. Without a connection,
 * they do nothing. */
void link_flush(struct net_link *link);
bool link_read_some(struct net_link *link);

/* Decodes input and delivers its messages. Returns how many were delivered. */
size_t link_feed(struct net_link *link, mesh_bytes in);

/* The callbacks of link->stream, link->flush and link->end. */
void link_read_stream(struct reply_stream *s);
void link_run_flush(struct worker *w, struct poll_callback *e);
void link_run_end(struct worker *w, struct poll_callback *e);

static inline bool link_is_congested(const struct net_link *link)
{
    return link_is_connected(link) && (link->polled & UV_WRITABLE) != 0;
}

/* Asks the kernel how much output the peer's host has acknowledged, and records that in the outbox. It may read
 * outbox.owed.written without the lock, because only the link's worker changes that. */
void link_measure_taken(struct net_link *link);

/* Returns the bytes of all messages that the peer's TCP has not acknowledged, except those flagged `housekeeping`. If
 * the link has failed, and all of them are `awaited`, it returns 0. */
uint64_t link_count_lost(struct net_link *link, enum net_end_reason why);

/* Begins to close a link when the node stops. It is the callback of link->close. */
void link_run_close(struct worker *w, struct poll_callback *e);

/* Whether a closing link should wait no longer for its peer. */
bool link_may_close(struct net_link *link, uint64_t now_ms);

/* ---- net_send_io.c ---- */

/* Wakes senders that wait for room. Call after changing the outbox and releasing the lock. */
void link_notify_room(struct net_link *link);

/* Call both with link->lock held. The first updates takes_packs; the second rejects all further messages. */
void link_update_takes_packs(struct net_link *link);
void link_close_outbox(struct net_link *link);

/* Schedules a flush on the link's worker. Thread-safe. */
void link_schedule_flush(struct net_link *link);

/* The deferred callback that moves a worker's collected messages into the outbox. */
void link_run_pack(struct worker *w, struct poll_callback *e);

/* ---- net_worker_io.c ---- */

/* How long the link's peer may be silent before it counts as down. */
uint32_t net_worker_silence_ms(const struct net_link *link);

/* Whether this process has been paused within the link's silence limit. Call on the link's worker. */
bool net_worker_was_paused(const struct net_link *link);

/* These three manage a worker's tick timer and its list of links. Call them on that worker. */
void net_worker_arm_timer(struct net_worker *part);
void net_worker_add_link(struct net_link *link);
void net_worker_remove_link(struct net_link *link);

/* Initializes a worker's part of the net. The callbacks part->open and part->close then open and close its timers. The
 * last worker to close them wakes net_stop. */
void net_worker_init(struct net_worker *part, struct net *net, struct worker *w);

/* ---- net_attempt_io.c, on worker 0 ---- */

/* Creates an attempt with the connection number net->last_conn. The caller has called peers_dial or peers_admit. */
struct attempt *attempt_create(struct net *net, uint32_t challenge);

/* Closes an attempt, removes it from the peer table, and continues any dial request for its peer. May free s. */
void attempt_end(struct attempt *s, enum net_end_reason why, enum refusal refusal);

/* Ends an attempt after a system call has failed with a negative errno. A dial that was reset is retried at once. */
void attempt_fail(struct attempt *s, int error, enum net_end_reason why, enum refusal refusal);

/* Drops one count of s->handles when a handle has closed, and frees the attempt at zero. context is the attempt. */
void attempt_release(void *context);

/* Starts the handshake on a dialled or accepted socket. */
void attempt_start_handshake(struct attempt *s, int fd);

/* Sends or answers the TLS hello of an attempt that has waited for its turn. */
void attempt_take_turn(struct attempt *s);

void attempt_accept(void *context, int fd);

void attempt_check_deadlines(struct net *net, uint64_t now_ms);
void attempt_end_all(struct net *net);

/* Continues the attempt or the dial that waited for the link `conn`, once its `down` callback has returned. */
void attempt_on_link_ended(struct net *net, const char *name, uint64_t conn);

/* Finds a link by its `conn`. Returns NULL if there is no such link, or if it is ending. */
struct net_link *attempt_find_link(struct net *net, uint64_t conn);

/* Ends all attempts to resume the link `conn`. */
void attempt_end_resuming(struct net *net, uint64_t conn);

/* ---- net_protection_io.c, on worker 0 ---- */

struct fallback_options protection_options_of(const struct attempt *s);

/* Sets the transport of a dialled connection by s->plan, which it raises to the least that the node accepts. Returns
 * REFUSAL_NONE, or why the node may not or cannot use the connection. */
enum refusal protection_dial(struct attempt *s);

/* Sets the transport of an accepted connection by its first byte. Returns false if OpenSSL fails. */
bool protection_accept(struct attempt *s, uint8_t first_byte);

/* These describe a connection whose TLS handshake, if any, has ended. */
enum protection protection_of(const struct attempt *s);
struct net_link_origin protection_origin_of(const struct attempt *s);

/* Whether the connection may continue the link. The link keeps the rights of its first certificate, so a certificate
 * must not appear or vanish, and an encrypted link must stay encrypted. */
bool protection_suits_link(const struct attempt *s, const struct net_link *link);

/* Records the attempt's peer as net_stats.plain_peer. */
void protection_note_plain_peer(const struct attempt *s);

/* ---- net_turn_io.c, on worker 0 ---- */

/* Suspends an attempt that is about to begin TLS, until attempt_take_turn. Its deadline keeps running. */
void turn_await(struct attempt *s);

/* ---- net_twin_io.c, on worker 0 ---- */

/* Decides whether a dialling peer may have the name that it has sent, and reports it if a running node already has that
 * name. Returns PEERS_REPLACE for a free name too. */
enum peers_verdict twin_judge(struct attempt *s);

/* Forgets the twin (a second node with the same name) of a node whose link has ended. The name is now free, and the
 * twin may be that node's successor. */
void twin_on_link_ended(struct net *net, const char *name);

/* Whether an attempt to resume a link has found another incarnation of the peer at an address that was only guessed. */
bool twin_is_at_guess(const struct attempt *s);

/* ---- net_resume_io.c ---- */

/* Starts the search for the listening address of a peer that has dialled this node. */
void resume_locate_peer(struct net_link *link);

/* Starts a *probe*, a partial handshake with link->peer_address. If a node with the peer's name answers there,
 * resume_on_probe_answered is called. */
void resume_probe(const struct net_link *link);

/* Ends an attempt that checks an address, once a node with the peer's name has sent its challenge. */
void resume_on_challenge(struct attempt *s);

/* Continues the search for the peer's address after one check has ended, unless the address is confirmed. */
void resume_on_check_ended(const struct attempt *s);

/* Report a broken or stalled connection to worker 0. Call both on the link's worker. The other functions of this
 * section run on worker 0. */
void resume_notify_broken(struct net_link *link, enum net_end_reason why);
void resume_notify_stalled(struct net_link *link);

/* Handles a redial that a different node has answered. Ends the broken link if that address was the peer's for sure. */
void resume_on_other_node(struct attempt *s);

/* Handles the end of an attempt to resume the link `conn`. After the first failure it dials again at once. */
void resume_on_attempt_ended(struct net *net, uint64_t conn);

/* Redials the peers of broken and stalled links, where a dial is due. Returns whether any link is broken or stalled. */
bool resume_redial_due(struct net *net, uint64_t now_ms);

/* ---- net_dial_io.c, on worker 0 ---- */

void dial_add(struct net *net, const char *name, struct net_dial_options options);

/* Whether the dial request accepts the peer's creation (incarnation number), which came with the peer's challenge. */
bool dial_accepts_creation(const struct attempt *s);

/* Removes the request for a name whose link is up. */
void dial_complete(struct net *net, const char *name);

/* Returns the dial request for a name, or NULL. */
struct dial_request *dial_find(struct net *net, const char *name);

/* Handles an outgoing attempt that has connected and then failed. Returns whether the dial request has another
 * transport or cookie to try. If it has none, *reason explains the failure. */
bool dial_fall_back(struct attempt *s, struct net_reason *reason);

/* Continues any dial request for name, after an attempt or a link has ended. With `retry`, the request dials again
 * instead of failing for `reason`. */
void dial_continue(struct net *net, const char *name, bool retry, struct net_reason reason);

void dial_check_deadlines(struct net *net, uint64_t now_ms);
void dial_stop(struct net *net);

/* Connects a dialling attempt to the peer's port. */
void dial_connect(struct attempt *s, uint16_t port);

/* ---- net_port_io.c, on worker 0 ---- */

/* Asks epmd for the peer's port. Later calls dial_connect or ends the attempt, unless that has ended meanwhile. */
void port_find(struct attempt *s);

/* Ends the attempt's wait for s->listing. */
void port_leave_listing(struct attempt *s);

/* ---- net_io.c, on worker 0 ---- */

/* Reloads the TLS credentials if their files have changed, and logs a warning if they expire soon. */
void net_reload_credentials(struct net *net);

/* Starts the deadline timer unless it is running. The timer stops itself when nothing has a deadline. */
void net_start_deadline_timer(struct net *net);

/* Decrements open_count, and continues stopping when it reaches zero. */
void net_note_closed(void *context);
void net_unlist_link(struct worker *w, struct poll_callback *e);

#endif
