/* Internal types and functions of the net, a node's connections to other nodes (overview in net.h).
 *
 * Worker 0 runs start and stop (net_io.c), dialling (net_dial_io.c), handshakes (net_attempt_io.c, net_twin_io.c) and
 * reconnection (net_resume_io.c, net_locate_io.c). Each worker runs its links (net_link_io.c, net_read_io.c,
 * net_write_io.c, net_close_io.c, net_worker_io.c). Any thread sends (net_send_io.c). The phases of a link are in
 * net_phase.h. */
#ifndef NET_DISTRIBUTION_NET_IO_H
#define NET_DISTRIBUTION_NET_IO_H

#include <pthread.h>
#include <uv.h>

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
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
    NET_BUFFER_BYTES = OUTBOX_SCRATCH_BYTES,
    NET_DEADLINE_CHECK_MS = 50,
    NET_RELOAD_MS = 5000,
    NET_DIAL_MS = 15000, /* a dial's timeout, from the end of its lookup */
    NET_RELOAD_WAIT_MS = 50,
    NET_REDIALS_MAX = 4,       /* the most redials after resets, for one dial request */
    NET_RESUME_STEP_MS = 1000, /* timeout per step of a resuming handshake; shorter than the link's */
    NET_PROBE_STEP_MS = 1000,  /* timeout for the answer to a plain probe (fallback.h) */
    NET_DIALS_MAX = 512,
    NET_PARTED_MAX = 128
};

/* A worker's part of the net. Only that worker accesses it. */
struct net_worker {
    struct net *net;
    struct worker *worker;
    struct net_link *links;
    uv_timer_t tick;
    uv_timer_t pause;    /* resumes reading on all paused links */
    uint64_t checked_ms; /* last run of the tick timer */
    uint64_t woken_ms;   /* last run that followed a pause of this process, or 0 */
    struct poll_callback open, close;
    struct buffer_pool pool;
    uint8_t *buffer; /* scratch space for input being handled and output being encoded */
};

/* A pending request for a link to a node. */
struct dial_request {
    struct dial_request *next;
    struct net *net;
    struct lookup *lookup;             /* the running lookup, or NULL; no attempt starts meanwhile */
    struct lookup_addresses addresses; /* the host's addresses, for all attempts; empty before the lookup */
    unsigned holds;                    /* references: one for the list, and one for each open lookup */
    uint64_t deadline_ms;
    uint64_t redial_ms; /* set after losing to the peer's dial, which may fail; 0: none */
    uint32_t redials;
    struct net_dial_options options;
    bool registered, connected;     /* how far the latest attempt has come (net_reason) */
    struct fallback plan;           /* the transport and the cookie of the next attempt */
    struct net_reason before_probe; /* why the attempt before a probe failed */
    bool offered;                   /* an attempt ended after its link request, so the peer may have link `number` */
    uint32_t number;
    char name[NAME_MAX_BYTES + 1];
};

enum attempt_stage {
    ATTEMPT_LOOKUP, /* querying the peer's epmd */
    ATTEMPT_CONNECTING,
    ATTEMPT_DETECTING, /* accepted by a node with TLS; the first byte tells whether the peer uses it */
    ATTEMPT_HANDSHAKE,
    ATTEMPT_AWAITS_NAME,    /* accepted; a link to another creation has the peer's name (net_twin_io.c) */
    ATTEMPT_AWAITS_REQUEST, /* accepted and authenticated; waiting for the link request */
    ATTEMPT_AWAITS_OLD,     /* waiting for an older link to the same peer to end */
    ATTEMPT_ENDED,
};

struct attempt {
    struct net *net;
    struct attempt *next;
    uint64_t conn;
    uint64_t deadline_ms;
    enum attempt_stage stage;
    bool dialling;
    char name[NAME_MAX_BYTES + 1]; /* the peer's; empty if not yet known */
    uint32_t challenge;
    struct fallback plan;             /* dialling: the transport and the cookie */
    struct handshake_config config;   /* a copy of net->config, with this connection's transport */
    uint64_t resumes;                 /* `conn` of the broken link to resume; 0 for a new link */
    uint64_t resumed_first;           /* `resumes` at the handshake's start, kept if a restarted peer clears that */
    uint32_t creation;                /* the creation of the peer of the link to resume */
    uint64_t checks;                  /* `conn` of the link whose peer's address this attempt checks, or 0 */
    bool probes;                      /* the check asks who answers at the known address, for a link that is in doubt */
    bool checks_source;               /* the check dials the address that the peer has connected from */
    char alias[NAME_MAX_BYTES + 1];   /* the name under which this node dials in a check */
    struct link_request link_request; /* sent by the dialler */
    bool request_sent;
    uint64_t claimed_ms;               /* when the attempt began to wait for the peer's name to be free, or 0 */
    bool probed;                       /* the attempt has started a probe of the link that has that name */
    struct lookup_addresses addresses; /* copied from the dial request, which may expire before the attempt ends */
    uint32_t only_creation;            /* also copied from it: the only creation to accept; 0: any */
    int error;                         /* the negative errno that ended the attempt, or 0 */
    bool heard;                        /* handshake bytes have arrived */
    union socket_address address;      /* the remote address */
    struct lookup *lookup;             /* the running lookup of a check; a dial request has its own */
    struct epmd_query *query;
    struct connector *connector;
    uv_poll_t poll;
    bool polls;
    struct channel channel;
    unsigned handles;
    struct handshake handshake;
    mesh_buf in; /* received, not yet consumed */
    mesh_buf out;
    size_t out_at;
};

enum { NET_REFUSALS_LOGGED = 256, NET_REFUSAL_LOG_MS = 60000 };

struct net {
    /* Constant after the start. */
    struct runtime *runtime;
    struct net_options options; /* with defaults filled in; owns its strings */
    const struct net_ops *ops;
    void *context;
    struct net_worker *parts; /* one per worker */
    uint32_t part_count;
    uint16_t port;
    struct handshake_config config; /* constant, except for `standing`, which belongs to worker 0 */
    bool needs_standing;            /* set by net_ask_for_standing; worker 0 only */
    mesh_limits terms;

    pthread_mutex_t lock; /* a leaf lock; guards the next ten fields */
    pthread_cond_t changed;
    bool started, stopped;
    int start_error;                 /* a negative errno; -ECANCELED: see `refused` */
    int refused;                     /* the result of ops->created */
    struct net_link *links;          /* from handshake to end of link; only worker 0 modifies the list */
    uint32_t parted[NET_PARTED_MAX]; /* a ring: the numbers of the last links given to net_disconnect */
    uint64_t parted_count;
    struct net_twin twin;
    _Atomic bool stopping; /* written under the lock; read without it by net_is_stopping */

    uint64_t stop_until_ns; /* constant once `stopping` is set */

    /* Worker 0 only. */
    bool closing; /* the links are closing: they may resume, but no new one starts */
    struct poll_callback start, stop;
    int listener; /* -1 once the acceptor owns it */
    struct acceptor acceptor;
    struct epmd_registration *registration;
    uv_timer_t deadline_timer;       /* checks the deadlines of attempts and dial requests */
    struct credentials *credentials; /* NULL: without TLS */
    struct wait_budget reload_budget;
    uv_timer_t reload_timer; /* checks the credential files for changes */
    struct peers peers;
    struct attempt *attempts;
    struct dial_request *dials;
    uint32_t dial_count;
    uint64_t last_conn;  /* the last connection number assigned */
    unsigned open_count; /* acceptor, registration, timers, attempts and lookups not yet closed */
    _Atomic uint32_t open_parts;

    struct net_logged_refusal {
        uint32_t key; /* a hash of the peer and the refusal */
        uint64_t until_ms;
    } logged_refusals[NET_REFUSALS_LOGGED]; /* worker 0: recently logged refusals, which are not logged again yet */
    struct log_limit log_refused, log_skipped, log_accept, log_epmd;

    /* Independent counters: any thread, relaxed. */
    _Atomic uint64_t accepted, dialled, rejected, ups, resumptions, bytes_in, bytes_out, messages_in;
    _Atomic uint64_t fragment_ns; /* see net_last_fragment_ns. Relaxed: it orders nothing */
    _Atomic uint64_t refusals[REFUSAL_KINDS];
};

/* Messages that one worker has sent on another worker's link, and not yet moved into the outbox. */
struct net_pack {
    _Alignas(64) struct outbox_pack pack;
    struct poll_callback deferred; /* moves the pack into the outbox */
    struct net_link *link;
    bool queued;
};

struct net_link {
    /* Constant after link_create. */
    _Atomic uint32_t refs;
    struct net *net;
    struct net_worker *part;
    uint64_t conn; /* identifies the link locally: the number of its first connection */
    uint64_t flags;
    uint32_t creation;
    uint32_t hash;   /* hash of the peer's name */
    uint32_t number; /* identifies a resumable link at both ends */
    bool resumable;
    struct net_link_origin origin;
    char peer[NAME_MAX_BYTES + 1];
    struct net_link *next;    /* in net->links, under its lock */
    struct net_pack *packs;   /* one per worker, used only by that worker */
    _Atomic bool takes_packs; /* a pack may be enqueued; written under the lock, read without it */

    /* Worker 0 only. Apart from the phase, only a link to a C node uses these fields. */
    enum link_resume_phase resume_phase;
    union socket_address peer_address; /* the peer's listening address */
    bool address_confirmed;            /* the peer has answered there; otherwise guessed from its connection */
    bool reached;                      /* the peer's port has accepted a dial from here */
    bool direct; /* the broken connection had no relay, so a refusal by a reached port means that the peer is down */
    enum net_end_reason break_reason;
    uint64_t noticed_ms; /* when worker 0 learned of the break */
    uint64_t broken_at;  /* bytes received before the break */
    uint64_t stalled_ms; /* heard_ms when the link stalled, or 0; it is probed while the two are equal */
    uint64_t twin_log_due_ms;
    uint64_t dialled_ms;
    uint64_t assigned_conn; /* the connection last handed to the link's worker */

    /* Any thread. */
    _Alignas(64) struct spin lock; /* a leaf lock; guards the next four fields */
    struct outbox outbox;
    bool outbox_closed; /* the link is closing or has ended; only the link's worker sets this */
    bool flush_queued;  /* the `flush` callback is queued */
    bool measure_due;   /* the `flush` callback must call link_measure_taken */

    pthread_mutex_t room_lock;     /* taken before `lock` */
    pthread_cond_t room;           /* signalled when the outbox may have room, or the link ends */
    _Atomic uint32_t room_waiters; /* waiters increment it before checking for room; notifiers read it afterwards */

    struct read_delay read_delay;

    _Atomic bool up;                /* between `up` and `down`; release by the link's worker, acquire in net_find */
    _Atomic bool end_requested;     /* the thread that sets it queues the `end` callback */
    enum net_end_reason end_reason; /* why the end was requested; read by the `end` callback */

    /* The link's worker only. */
    void *user;
    struct net_link *part_prev, *part_next;
    enum link_phase phase;
    enum link_traffic traffic;
    uv_poll_t *poll; /* NULL in TRAFFIC_NONE */
    struct reply_stream stream;
    struct channel channel;
    struct channel stalled;      /* a connection that is being replaced: open, but not read (link_retire) */
    X509 *certificate;           /* the peer's certificate, from the first connection; NULL without TLS */
    int polled;                  /* the events being polled */
    bool paused;                 /* the link is not read until part->pause fires */
    enum frame_cause peer_cause; /* from the peer's end packet */
    bool out_of_memory;          /* an allocation in link_create failed */
    uint64_t received_ms;        /* the start of the silence: heard_ms, plus the pauses of this process since then */
    _Atomic uint64_t heard_ms;   /* the last input. Worker 0 also reads it; relaxed, since it orders nothing */
    uint64_t resumed_ms;         /* when the connection replaced another, or 0 */
    uint64_t busy_ms;            /* when the connection last had owed bytes, or a backlog that moved */
    uint64_t ticked_ms;          /* last check of whether a tick is due */
    struct frame_reader reader;
    struct outbox_batch batch;
    struct atoms_out *atoms; /* NULL: the cache is not negotiated */
    uint64_t connection;     /* number of the current or last connection */
    uint64_t broken_ms;      /* when that connection broke */
    uint64_t acked;          /* bytes acknowledged to the peer */
    uint16_t dialler_port;   /* the port of the connection's dialling end, as seen here; 0: unknown */
    bool relayed;            /* the peer sees another dialler_port, so a relay joins the two ends */
    bool ack_due;
    uint8_t first_ack[FRAME_ACK_BYTES]; /* sent first on an accepted resuming connection */
    mesh_buf early;                     /* packets received with the end of the handshake */
    mesh_buf expected;                  /* see net_link_expect */
    bool is_reset;        /* during link_fail: a write has taken the error, so the reads end as after a close */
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

/* Whether the link has a connection on which its output has begun. Call on the link's worker. */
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

/* Creates a link after a handshake, and returns one reference. early is input received after the handshake; unsent is
 * its remaining output. Call on worker 0; deferring link->start then hands the link to its worker. */
struct net_link *link_create(struct net *net, struct channel channel, const struct handshake *h, uint64_t conn,
                             mesh_bytes early, mesh_bytes unsent);

/* Moves the link to a new connection, and takes ownership of channel. If this node accepted it (!dialled), the peer has
 * reported `received` bytes. early is as for link_create. Call on worker 0. */
void link_resume(struct net_link *link, struct channel channel, uint64_t conn, bool dialled, uint64_t received,
                 mesh_bytes early);

/* Ends the link asynchronously, on its worker. Thread-safe. */
void link_schedule_end(struct net_link *link, enum net_end_reason why);

/* Whether this node has recently ended the link with this number on request. Thread-safe. */
bool link_was_parted(struct net *net, uint32_t number);

/* On the link's worker. link_end is idempotent. link_break handles a lost connection, and link_fail an error of it. */
void link_end(struct net_link *link, enum net_end_reason why, enum refusal refusal);
void link_break(struct net_link *link, enum net_end_reason why);
void link_fail(struct net_link *link, int error);

/* On the link's worker. link_retire sets a stalled connection aside to resume the link, unless input has arrived since
 * heard_ms. link_close_stalled closes the connection that it has set aside, if there is one. */
void link_retire(struct net_link *link, uint64_t heard_ms);
void link_close_stalled(struct net_link *link);

/* Sets the libuv events that a connected link waits for. Call on the link's worker. */
void link_set_polled(struct net_link *link, int events);

/* ---- net_read_io.c and net_write_io.c, on the link's worker ---- */

/* link_flush writes until the socket is full. link_read_some returns whether it read anything. Without a connection,
 * they do nothing. */
void link_flush(struct net_link *link);
bool link_read_some(struct net_link *link);

/* Handles input, and returns the number of messages that were delivered. */
size_t link_feed(struct net_link *link, mesh_bytes in);

/* The callbacks of link->stream, link->flush and link->end. */
void link_read_stream(struct reply_stream *s);
void link_run_flush(struct worker *w, struct poll_callback *e);
void link_run_end(struct worker *w, struct poll_callback *e);

static inline bool link_is_congested(const struct net_link *link)
{
    return link_is_connected(link) && (link->polled & UV_WRITABLE) != 0;
}

/* ---- net_close_io.c, on the link's worker ---- */

/* Asks the kernel how much the peer has taken. Only this worker changes outbox.owed.written. */
void link_measure_taken(struct net_link *link);

/* Returns the bytes of all messages that the peer has not taken. */
uint64_t link_count_owed(struct net_link *link);

/* The callback of link->close. */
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

/* The deferred callback of a net_pack. */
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

/* Initializes a worker's part. Its deferred callbacks open and close its handles; the last to close wakes net_stop. */
void net_worker_init(struct net_worker *part, struct net *net, struct worker *w);

/* ---- net_attempt_io.c, on worker 0 ---- */

/* Creates an attempt numbered net->last_conn, which the caller has added or admitted to the peer table. */
struct attempt *attempt_create(struct net *net, uint32_t challenge);

/* Closes an attempt, removes it from the peer table, and continues any dial request for its peer. May free s. */
void attempt_end(struct attempt *s, enum net_end_reason why, enum refusal refusal);

/* Like attempt_end, after a system call failed with a negative errno. A dial that was reset is retried at once. */
void attempt_fail(struct attempt *s, int error, enum net_end_reason why, enum refusal refusal);

/* Callback for a closed handle that s->handles counts; context is the attempt. */
void attempt_release(void *context);

/* Starts the handshake on a dialled or accepted socket. */
void attempt_start_handshake(struct attempt *s, int fd);

void attempt_accept(void *context, int fd);

void attempt_check_deadlines(struct net *net, uint64_t now_ms);
void attempt_end_all(struct net *net);

/* Called when the link `conn` has ended and its `down` callback has returned. */
void attempt_on_link_ended(struct net *net, const char *name, uint64_t conn);

/* Finds a link by its `conn`. Returns NULL if there is no such link, or if it is ending. */
struct net_link *attempt_find_link(struct net *net, uint64_t conn);

/* Ends the attempts to resume a link. */
void attempt_end_resuming(struct net *net, uint64_t conn);

/* ---- net_twin_io.c, on worker 0 ---- */

/* Decides whether an accepted attempt may take the name that it has sent, and reports a twin. A free name also gives
 * PEERS_REPLACE. */
enum peers_verdict twin_judge(struct attempt *s);

/* Whether an attempt to resume a link has found another creation at an address that is only a guess. */
bool twin_is_at_guess(const struct attempt *s);

/* ---- net_locate_io.c, on worker 0 ---- */

/* Whether the host in the peer's name is link->peer_address in numeric form. */
bool locate_is_named(const struct net_link *link);

/* Starts the search for the listening address of a peer that has dialled this node. */
void locate_start(struct net_link *link);

/* Starts a *probe*: a check of link->peer_address, which calls resume_on_probe_answered if that name answers. */
void locate_probe(const struct net_link *link);

/* Ends a check that has received a challenge with the peer's name. */
void locate_on_challenge(struct attempt *s);

void locate_log_failure(const struct net_link *link);

/* Continues the search after a check has ended, unless the address is known. */
void locate_on_check_ended(const struct attempt *s);

/* ---- net_resume_io.c ---- */

/* Creates an attempt to dial the link's peer, for which the caller starts the connector. NULL: none may start now. */
struct attempt *resume_create_attempt(const struct net_link *link);

/* Report a broken or stalled connection to worker 0. Called on the link's worker; the following functions run on
 * worker 0. */
void resume_notify_broken(struct net_link *link, enum net_end_reason why);
void resume_notify_stalled(struct net_link *link);

void resume_on_probe_answered(const struct attempt *s);

/* Dials a resumable link's peer: to resume the link if it is broken, otherwise to probe reachability. */
void resume_dial(struct net_link *link);

/* Handles a dial answered by a different node. Ends the link if its peer is known to have listened at that address. */
void resume_on_other_node(struct attempt *s);

/* Called when an attempt to resume the link `conn` has ended. */
void resume_on_attempt_ended(struct net *net, uint64_t conn);

/* Dials for the broken and stalled links that are due. Returns whether there is any such link. */
bool resume_redial_due(struct net *net, uint64_t now_ms);

/* ---- net_dial_io.c, on worker 0 ---- */

void dial_add(struct net *net, const char *name, struct net_dial_options options);

/* Whether a dial's attempt, which has received the challenge, may prove the cookie to that creation. */
bool dial_accepts_creation(const struct attempt *s);

/* Removes the request for a name whose link is up. */
void dial_complete(struct net *net, const char *name);

/* Returns the dial request for a name, or NULL. */
struct dial_request *dial_find(struct net *net, const char *name);

/* Judges a dial's attempt that has connected and failed. Returns whether its request has another transport or cookie to
 * try; otherwise completes *reason. */
bool dial_fall_back(struct attempt *s, struct net_reason *reason);

/* Continues any request for name after an attempt or a link has ended. `retry` means that this end does not count as a
 * failure of this node's dial. */
void dial_continue(struct net *net, const char *name, bool retry, struct net_reason reason);

void dial_check_deadlines(struct net *net, uint64_t now_ms);
void dial_stop(struct net *net);

/* ---- net_io.c, on worker 0 ---- */

/* Reloads the credentials if their files have changed, and announces their expiry. */
void net_reload_credentials(struct net *net);

/* Starts the deadline timer unless it is running. The timer stops itself when nothing has a deadline. */
void net_start_deadline_timer(struct net *net);

/* Decrements open_count, and continues stopping when it reaches zero. */
void net_note_closed(void *context);
void net_unlist_link(struct worker *w, struct poll_callback *e);

#endif
