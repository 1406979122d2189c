/* Internal types and functions of the net, a node's connections to other nodes (overview in net.h).
 *
 * Worker 0 runs start and stop (net_io.c), dialling (net_dial_io.c), handshakes (net_attempt_io.c) and reconnection
 * (net_resume_io.c). Each worker runs its links (net_link_io.c, net_worker_io.c). Any thread sends (net_send_io.c). */
#ifndef DISTRIBUTION_NET_IO_H
#define DISTRIBUTION_NET_IO_H

#include <pthread.h>
#include <uv.h>

#include "base/clock.h"
#include "base/lock.h"
#include "distribution/acceptor_io.h"
#include "distribution/connect_io.h"
#include "distribution/epmd_query_io.h"
#include "distribution/epmd_register_io.h"
#include "distribution/line_io.h"
#include "distribution/net.h"
#include "distribution/opening.h"
#include "distribution/patience.h"
#include "distribution/peers.h"
#include "runtime/runtime.h"
#include "runtime/worker.h"

enum {
    NET_READ_BYTES = 65536,
    NET_BUFFER_BYTES = OUTBOX_SCRATCH_BYTES,
    NET_LOOK_MS = 50,
    NET_RENEWAL_MS = 5000,
    NET_DIAL_MS = 15000,
    NET_REDIALS_MAX = 4,       /* per dial request, after resets */
    NET_RESUME_STEP_MS = 1000, /* per step of a resuming handshake; shorter than the link's timeout */
    NET_LEAVE_MS = 2000,       /* for flushing output when the node stops */
    NET_WANTS_MAX = 512
};

/* A worker's part of the net. Only that worker accesses it. */
struct net_shard {
    struct net *net;
    struct worker *worker;
    struct net_link *links;
    uv_timer_t tick;
    uv_timer_t pause;   /* resumes reading on all paused links */
    uint64_t looked_ms; /* last run of the tick timer */
    struct errand open, close;
    struct spares spares;
    uint8_t *buffer; /* scratch space for input being handled and output being encoded */
};

/* A pending request for a link to a node. */
struct net_want {
    struct net_want *next;
    uint64_t deadline_ms;
    uint64_t redial_ms; /* set after losing to the peer's dial, which may fail; 0: none */
    uint32_t redials;
    bool offered; /* an attempt ended after its link request, so the peer may have link `number` */
    uint32_t number;
    char name[NAME_MAX_BYTES + 1];
};

enum shake_stage {
    SHAKE_ASKS, /* querying the peer's epmd */
    SHAKE_CONNECTS,
    SHAKE_TALKS,
    SHAKE_OPENS,      /* accepted and authenticated; waiting for the link request */
    SHAKE_AWAITS_OLD, /* waiting for an older link to the same peer to end */
    SHAKE_OVER,
};

struct shake {
    struct net *net;
    struct shake *next;
    uint64_t conn;
    uint64_t deadline_ms;
    enum shake_stage stage;
    bool dialling;
    char name[NAME_MAX_BYTES + 1]; /* the peer's; empty if not yet known */
    uint32_t challenge;
    uint64_t goes_on;       /* `conn` of the broken link to resume; 0 for a new link */
    uint32_t creation;      /* of that link's peer */
    struct opening opening; /* sent by the dialler */
    bool opened;
    union socket_address address; /* the remote address */
    struct epmd_query *query;
    struct connecting *connecting;
    uv_poll_t poll;
    bool polls;
    struct line line;
    unsigned handles;
    struct handshake handshake;
    mesh_buf in; /* received, not yet consumed */
    mesh_buf out;
    size_t out_at;
};

struct net {
    /* Constant after the start. */
    struct runtime *runtime;
    struct net_options options; /* with defaults filled in; owns its strings */
    const struct net_ops *ops;
    void *context;
    struct net_shard *shards; /* one per worker */
    uint32_t shard_count;
    uint16_t port;
    struct handshake_config config;
    mesh_limits terms;

    pthread_mutex_t lock; /* a leaf lock; guards the next seven fields */
    pthread_cond_t changed;
    bool started, stopped;
    int start_error;        /* a negative errno; -ECANCELED: see `refused` */
    int refused;            /* the result of ops->created */
    struct net_link *links; /* from handshake to end of link; only worker 0 modifies the list */
    _Atomic bool stopping;  /* written under the lock; read without it by net_is_stopping */

    /* Worker 0 only. */
    struct errand start, stop;
    int listener; /* -1 once the acceptor owns it */
    struct acceptor acceptor;
    struct epmd_registration *registration;
    uv_timer_t look;                 /* for attempts and dial requests */
    struct credentials *credentials; /* NULL: without TLS */
    uv_timer_t renewal;              /* checks the credential files for changes */
    struct peers peers;
    struct shake *shakes;
    struct net_want *wants;
    uint32_t want_count;
    uint64_t last_conn; /* the last connection number assigned */
    unsigned parts;     /* acceptor, registration, timers and attempts not yet closed */
    _Atomic uint32_t open_shards;

    struct log_limit log_refused, log_skipped, log_accept, log_epmd;

    /* Independent counters: any thread, relaxed. */
    _Atomic uint64_t accepted, dialled, turned_away, ups, downs, agains, bytes_in, bytes_out, messages_in, skipped;
    _Atomic uint64_t refusals[REFUSAL_KINDS];
};

/* Messages that one worker has sent on another worker's link, and not yet moved into the outbox. */
struct net_pack {
    _Alignas(64) struct outbox_pack pack;
    struct errand errand; /* moves them */
    struct net_link *link;
    bool given;
};

struct net_link {
    /* Constant after link_create. */
    _Atomic uint32_t refs;
    struct net *net;
    struct net_shard *shard;
    uint64_t conn; /* identifies the link locally: the number of its first connection */
    uint64_t flags;
    uint32_t creation;
    uint32_t hash;   /* of the peer's name */
    uint32_t number; /* identifies a resumable link at both ends */
    bool lasts;
    char peer[NAME_MAX_BYTES + 1];
    struct net_link *next;    /* in net->links, under its lock */
    struct net_pack *packs;   /* one per worker, used only by that worker */
    _Atomic bool takes_packs; /* written under the lock; senders read it without */

    /* Worker 0 only, for a resumable link. */
    union socket_address home; /* the peer's listening address */
    bool home_is_certain;      /* the peer has answered there; otherwise guessed from its connection */
    bool reached;              /* a dial from here has connected, so a refusal means that the peer is down */
    bool broken;               /* has no connection, and is being redialled */
    enum net_why broken_why;
    uint64_t broken_at; /* bytes received before the break */
    uint64_t dialled_ms;
    bool retried;     /* the one immediate retry after this break is used */
    uint64_t carrier; /* the connection last handed to the link's worker */

    /* Any thread. */
    _Alignas(64) struct spin lock; /* a leaf lock; guards the next three fields */
    struct outbox outbox;
    bool closed;
    bool flush_given; /* the `flush` callback is queued */

    pthread_mutex_t room_lock; /* taken before `lock` */
    pthread_cond_t room;       /* signalled when the outbox may have room, or the link ends */
    _Atomic uint32_t awaiting; /* waiters increment it before checking for room; notifiers read it afterwards */

    struct patience patience;

    _Atomic bool up;        /* between `up` and `down`; release by the link's worker, acquire in net_find */
    _Atomic bool end_asked; /* the thread that sets it queues the `end` callback */
    enum net_why end_why;   /* argument of that callback */

    /* The link's worker only. */
    void *user;
    struct net_link *shard_prev, *shard_next;
    uv_poll_t *poll; /* NULL while there is no connection */
    struct stream stream;
    struct line line;
    X509 *certificate; /* the peer's, from the first connection; NULL without TLS */
    int polled;        /* the events being polled */
    bool pauses;       /* not read until part->pause fires */
    bool ended;
    bool short_of_memory; /* an allocation in link_create failed */
    bool wrote;           /* since the last tick */
    uint64_t heard_ms;
    uint64_t leaving_ms; /* when the final flush began; 0 if the link is not closing */
    uint64_t ticked_ms;  /* last check of whether a tick is due */
    struct frame_reader reader;
    struct outbox_batch batch;
    struct atoms_out *atoms; /* NULL: the cache is not negotiated */
    uint64_t connection;     /* number of the current or last connection */
    uint64_t broken_ms;      /* when that connection broke */
    uint64_t told;           /* bytes acknowledged to the peer */
    bool tells;
    bool awaits;                      /* output waits for the peer's first ack on a new connection */
    uint8_t first[FRAME_TAKEN_BYTES]; /* sent first on an accepted resuming connection */
    mesh_buf early;                   /* packets received with the end of the handshake */
    mesh_buf expected;                /* see net_link_expect */

    struct errand start, flush, end, over;
};

static inline void net_count(_Atomic uint64_t *n, uint64_t by)
{
    atomic_fetch_add_explicit(n, by, memory_order_relaxed);
}

static inline uint64_t net_now_ms(void)
{
    return clock_now_ns() / 1000000;
}

uint32_t net_hash(mesh_bytes name);

/* Counts a refusal and logs it, at a limited rate. peer may be empty. */
void net_refused(struct net *net, mesh_bytes peer, enum refusal refusal);

/* ---- net_link_io.c ---- */

/* Creates a link after a handshake, and returns one reference. early is input received after the handshake; unsent is
 * its remaining output. Call on worker 0; link_start then hands the link to its worker. */
struct net_link *link_create(struct net *net, struct line line, const struct handshake *h, uint64_t conn,
                             mesh_bytes early, mesh_bytes late);
void link_start(struct net_link *link);

/* Moves the link to a new connection, and takes ownership of channel. If this node accepted it (!dialled), the peer has
 * reported `received` bytes. early is as for link_create. Call on worker 0. */
void link_go_on(struct net_link *link, struct line line, uint64_t conn, bool dialled, uint64_t taken, mesh_bytes early);

/* Ends the link asynchronously, on its worker. Thread-safe. */
void link_ask_end(struct net_link *link, enum net_why why);

/* On the link's worker. link_end is idempotent. link_flush writes until the socket is full. link_read_some returns
 * whether it read anything. Without a connection, the last two do nothing. */
void link_end(struct net_link *link, enum net_why why, enum refusal refusal);
void link_flush(struct net_link *link);
bool link_read_some(struct net_link *link);

/* ---- net_send_io.c ---- */

/* Wakes senders that wait for room. Call after changing the outbox and releasing the lock. */
void link_tell_of_room(struct net_link *link);

/* Call both with link->lock held. The first updates takes_packs; the second rejects all further messages. */
void link_note_packs(struct net_link *link);
void link_close_outbox(struct net_link *link);

/* Schedules a flush on the link's worker. Thread-safe. */
void link_ask_flush(struct net_link *link);

/* The deferred callback of a net_pack. */
void link_take_pack(struct worker *w, struct errand *e);

/* ---- net_shard_io.c ---- */

/* How long the link's peer may be silent before it counts as down. */
uint32_t net_shard_silence_ms(const struct net_link *link);

/* Call on the link's worker. */
void net_shard_enter(struct net_link *link);
void net_shard_leave(struct net_link *link);

/* Initializes a worker's part. Its deferred callbacks open and close its handles; the last to close wakes net_stop. */
void shard_init(struct net_shard *shard, struct net *net, struct worker *w);

/* ---- net_attempt_io.c, on worker 0 ---- */

/* Creates an attempt numbered net->last_conn, which the caller has added or admitted to the peer table. */
struct shake *shake_create(struct net *net, uint32_t challenge);

/* Closes an attempt, removes it from the peer table, and continues any dial request for its peer. May free s. */
void shake_end(struct shake *s, enum net_why why, enum refusal refusal);

/* Like attempt_end, after a system call failed with a negative errno. A dial that was reset is retried at once. */
void shake_fail(struct shake *s, int error, enum net_why why, enum refusal refusal);

/* Callback for a closed handle that s->handles counts; context is the attempt. */
void shake_part_closed(void *context);

/* Starts the handshake on a dialled or accepted socket. */
void shake_dialled(struct shake *s, int fd);

void shake_accept(struct net *net, int fd);

void shake_look(struct net *net, uint64_t now_ms);
void shake_stop(struct net *net);

/* Called when the link `conn` has ended and its `down` callback has returned. */
void shake_link_over(struct net *net, const char *name, uint64_t conn);

/* Returns NULL if there is no such link, or if it is ending. */
struct net_link *shake_find_link(struct net *net, uint64_t conn);

/* ---- net_resume_io.c ---- */

/* Reports a broken connection to worker 0. Called on the link's worker; the following functions run on worker 0. */
void again_tell(struct net_link *link, enum net_why why);

/* Dials a resumable link's peer: to resume the link if it is broken, otherwise to probe reachability. */
void again_dial(struct net_link *link);

/* Handles a dial answered by a different node. Ends the link if its peer is known to have listened at that address. */
void again_meet_stranger(struct shake *s);

/* Called when an attempt to resume the link `conn` has ended. */
void again_over(struct net *net, uint64_t conn);

/* Redials the broken links that are due. Returns whether any link is broken. */
bool again_look(struct net *net, uint64_t now_ms);

/* ---- net_dial_io.c, on worker 0 ---- */

void dial_want(struct net *net, const char *name);

/* Removes the request for a name whose link is up. */
void dial_up(struct net *net, const char *name);

/* Returns NULL if there is no request for the name. */
struct net_want *dial_find(struct net *net, const char *name);

/* Continues any request for name after an attempt or a link has ended. `retry` means that this end does not count as a
 * failure of this node's dial. */
void dial_reconsider(struct net *net, const char *name, bool retry, enum net_why why, enum refusal refusal);

void dial_look(struct net *net, uint64_t now_ms);
void dial_stop(struct net *net);

/* ---- net_io.c, on worker 0 ---- */

/* Reloads the credentials if their files have changed. */
void net_look_at_credentials(struct net *net);

/* Idempotent. The timer stops itself when nothing has a deadline. */
void net_look_on(struct net *net);

/* Decrements open_count, and continues stopping when it reaches zero. */
void net_part_closed(struct net *net);
void net_link_over(struct worker *w, struct errand *e);

#endif
