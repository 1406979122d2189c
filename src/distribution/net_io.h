/* What the files of the driver share; see net.h for the whole idea. net_io.c starts, stops and answers questions;
 * net_dial_io.c and net_shake_io.c have dials and handshakes, net_again_io.c dials for links whose connection has
 * broken, all on worker 0; net_link_io.c has links, each on its worker, net_shard_io.c what a worker has of all of
 * them, and net_send_io.c what any thread sends. */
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
    NET_REDIALS_MAX = 4,       /* of a want whose attempts are reset */
    NET_RESUME_STEP_MS = 1000, /* for each answer in a handshake that resumes a link, which must not outwait the link */
    NET_LEAVE_MS = 2000,       /* for what a node that stops has still to say */
    NET_WANTS_MAX = 512
};

/* A worker's part: its links, in a list that only it touches. */
struct net_shard {
    struct net *net;
    struct worker *worker;
    struct net_link *links;
    uv_timer_t tick;
    uv_timer_t pause;   /* after which all links are read again */
    uint64_t looked_ms; /* when it was looked last who is silent */
    struct errand open, close;
    struct spares spares;
    uint8_t *buffer; /* NET_READ_BYTES: what is read stands here while it is handled; or what is made to be written */
};

/* A name that somebody wants a link to. */
struct net_want {
    struct net_want *next;
    uint64_t deadline_ms;
    uint64_t redial_ms; /* after losing to a dial of the peer, which may fail; 0: none is due */
    uint32_t redials;
    bool offered; /* an attempt ended after its opening: the peer may have the link with the next number */
    uint32_t number;
    char name[NAME_MAX_BYTES + 1];
};

enum shake_stage {
    SHAKE_ASKS,       /* the peer's epmd */
    SHAKE_CONNECTS,   /* to the peer */
    SHAKE_TALKS,      /* reads and writes the handshake */
    SHAKE_OPENS,      /* accepted, and the peer is proven: it says whether a link begins or goes on */
    SHAKE_AWAITS_OLD, /* done, but for the end of an older link to the same peer */
    SHAKE_OVER,
};

struct shake {
    struct net *net;
    struct shake *next;
    uint64_t conn;
    uint64_t deadline_ms;
    enum shake_stage stage;
    bool dialling;
    char name[NAME_MAX_BYTES + 1]; /* of the peer; empty: not told yet */
    uint32_t challenge;
    uint64_t goes_on;             /* dialled for this link, which has broken; 0: for a new one */
    uint32_t creation;            /* of that link's peer */
    struct opening opening;       /* what the side that has dialled says */
    bool opened;                  /* it has been said */
    union socket_address address; /* that was dialled, or that the connection came from */
    struct epmd_query *query;
    struct connecting *connecting;
    uv_poll_t poll;
    bool polls;
    struct line line;
    unsigned handles;
    struct handshake handshake;
    mesh_buf in; /* come, and not taken yet */
    mesh_buf out;
    size_t out_at;
};

struct net {
    /* Constant once it has started. */
    struct runtime *runtime;
    struct net_options options; /* defaults filled in; texts are copies */
    const struct net_ops *ops;
    void *context;
    struct net_shard *shards; /* one a worker */
    uint32_t shard_count;
    uint16_t port;
    struct handshake_config config;
    mesh_limits terms;

    pthread_mutex_t lock; /* a leaf: the next seven */
    pthread_cond_t changed;
    bool started, stopped;
    int start_error;        /* the negative errno of the registration; ECANCELED: refused says why */
    int refused;            /* what the op `created` returned */
    struct net_link *links; /* from the end of the handshake to that of the link; worker 0 adds and removes */
    _Atomic bool stopping;  /* written under the lock; read without it by net_is_stopping */

    /* Worker 0's. */
    struct errand start, stop;
    int listener; /* until the acceptor has it; -1 */
    struct acceptor acceptor;
    struct epmd_registration *registration;
    uv_timer_t look;                 /* deadlines of handshakes and wants */
    struct credentials *credentials; /* NULL: without TLS */
    uv_timer_t renewal;              /* looks whether they have changed */
    struct peers peers;
    struct shake *shakes;
    struct net_want *wants;
    uint32_t want_count;
    uint64_t last_conn; /* numbers of connections */
    unsigned parts;     /* acceptor, registration, look, handles of shakes: what has still to close */
    _Atomic uint32_t open_shards;

    struct log_limit log_refused, log_skipped, log_accept, log_epmd;

    /* Any thread adds: relaxed, each number stands for itself. */
    _Atomic uint64_t accepted, dialled, turned_away, ups, downs, agains, bytes_in, bytes_out, messages_in, skipped;
    _Atomic uint64_t refusals[REFUSAL_KINDS];
};

/* What a worker has sent on a link of another one's and not yet put into its outbox. */
struct net_pack {
    _Alignas(64) struct outbox_pack pack;
    struct errand errand; /* does it */
    struct net_link *link;
    bool given;
};

struct net_link {
    /* Constant after link_create. */
    _Atomic uint32_t refs;
    struct net *net;
    struct net_shard *shard;
    uint64_t conn; /* its number, that of its first connection */
    uint64_t flags;
    uint32_t creation;
    uint32_t hash;   /* of the name */
    uint32_t number; /* both ends know the link by it; if it lasts, as the next */
    bool lasts;      /* longer than a connection */
    char peer[NAME_MAX_BYTES + 1];
    struct net_link *next;    /* in net->links, under its lock */
    struct net_pack *packs;   /* one a worker, whose they are */
    _Atomic bool takes_packs; /* written under the lock, and read by whoever has something to send */

    /* Worker 0's, of a link that lasts. */
    union socket_address home; /* where the peer listens */
    bool home_is_certain;      /* the peer has answered there; else it is a guess from the address of its connection */
    bool reached;              /* by a dial from here, at least once: a peer that refuses there is gone */
    bool broken;               /* it has no connection, and is dialled again */
    enum net_why broken_why;
    uint64_t broken_at; /* how much had been taken then */
    uint64_t dialled_ms;
    bool retried;     /* since it broke, without waiting */
    uint64_t carrier; /* the connection that it was given last */

    /* Any thread. */
    _Alignas(64) struct spin lock; /* a leaf: the next three */
    struct outbox outbox;
    bool closed;
    bool flush_given; /* the errand has been given and will look at the outbox */

    pthread_mutex_t room_lock; /* before lock */
    pthread_cond_t room;       /* there may be, or it has ended */
    _Atomic uint32_t awaiting; /* who waits for room: counted before they look, read after something has changed */

    struct patience patience;

    _Atomic bool up;        /* between `up` and `down`: written by its worker, release; read by net_find, acquire */
    _Atomic bool end_asked; /* whoever sets it gives the errand */
    enum net_why end_why;   /* for that errand */

    /* Its worker's. */
    void *user;
    struct net_link *shard_prev, *shard_next;
    uv_poll_t *poll; /* NULL: there is no connection */
    struct stream stream;
    struct line line;
    X509 *certificate; /* of the peer, when it connected; NULL: without TLS */
    int polled;        /* events */
    bool pauses;       /* it is not read, until shard->pause is over */
    bool ended;
    bool short_of_memory; /* since link_create */
    bool wrote;           /* since the last tick */
    uint64_t heard_ms;
    uint64_t leaving_ms; /* since when it ends as soon as all is written; 0: it does not */
    uint64_t ticked_ms;  /* when it was last seen to that something is written */
    struct frame_reader reader;
    struct outbox_batch batch;
    struct atoms_out *atoms;          /* NULL: the cache is not negotiated */
    uint64_t connection;              /* the number of the one that it has, or had last */
    uint64_t broken_ms;               /* when that broke */
    uint64_t told;                    /* how much the peer knows to have been taken here */
    bool tells;                       /* it is to be told now */
    bool awaits;                      /* it goes on when the peer has said what it has taken */
    uint8_t first[FRAME_TAKEN_BYTES]; /* what an accepted connection goes on with */
    mesh_buf early;                   /* packets that came with the end of the handshake */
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

/* A link on a line whose handshake is done: early are bytes that have come behind it, late such as are still to be
 * written. Held once, by the caller. On worker 0; link_start then hands it over to its worker. */
struct net_link *link_create(struct net *net, struct line line, const struct handshake *h, uint64_t conn,
                             mesh_bytes early, mesh_bytes late);
void link_start(struct net_link *link);

/* A new connection takes the place of the one that the link has, or had. dialled: this node has; else the peer has
 * taken so many bytes. line becomes the link's; early: as above. On worker 0. */
void link_go_on(struct net_link *link, struct line line, uint64_t conn, bool dialled, uint64_t taken, mesh_bytes early);

/* Has the link's worker end it. Any thread. */
void link_ask_end(struct net_link *link, enum net_why why);

/* On the link's worker. Ends it, unless it has ended; writes what the socket takes; reads some, and says whether
 * anything had come. A link without a connection does neither of the last two. */
void link_end(struct net_link *link, enum net_why why, enum refusal refusal);
void link_flush(struct net_link *link);
bool link_read_some(struct net_link *link);

/* ---- net_send_io.c ---- */

/* After what those who wait look at has changed. */
void link_tell_of_room(struct net_link *link);

/* With the lock: whether packs may come has changed, maybe; from now on nothing is put in. */
void link_note_packs(struct net_link *link);
void link_close_outbox(struct net_link *link);

/* Has the link's worker write soon. Any thread. */
void link_ask_flush(struct net_link *link);

/* The errand of a net_pack. */
void link_take_pack(struct worker *w, struct errand *e);

/* ---- net_shard_io.c ---- */

/* How long the peer of a link may be silent. */
uint32_t net_shard_silence_ms(const struct net_link *link);

/* A link begins; it has ended. On its worker. */
void net_shard_enter(struct net_link *link);
void net_shard_leave(struct net_link *link);

/* Sets a worker's part up, in memory; its errands open and close its handles. The last one that has closed wakes
 * net_stop. */
void shard_init(struct net_shard *shard, struct net *net, struct worker *w);

/* ---- net_shake_io.c, on worker 0 ---- */

/* An attempt with the number net->last_conn and this challenge, which is in the table of peers, or admitted. */
struct shake *shake_create(struct net *net, uint32_t challenge);

/* Ends an attempt: closes it, takes it out of the table, and has a want for its name reconsidered. May free it. */
void shake_end(struct shake *s, enum net_why why, enum refusal refusal);

/* The same after a failed system call. error: its negative errno. A dial that was reset is repeated at once. */
void shake_fail(struct shake *s, int error, enum net_why why, enum refusal refusal);

/* Something that counted in s->handles has closed; the context is the shake. */
void shake_part_closed(void *context);

/* The connection to the peer stands: shakes hands on it. */
void shake_dialled(struct shake *s, int fd);

void shake_accept(struct net *net, int fd);

/* Ends what is late; ends everything. */
void shake_look(struct net *net, uint64_t now_ms);
void shake_stop(struct net *net);

/* The link conn to name has ended, its `down` has returned. */
void shake_link_over(struct net *net, const char *name, uint64_t conn);

/* The link with that number; NULL: there is none, or it is about to end. */
struct net_link *shake_find_link(struct net *net, uint64_t conn);

/* ---- net_again_io.c ---- */

/* The connection of a link has broken. On the link's worker; the next ones are on worker 0. */
void again_tell(struct net_link *link, enum net_why why);

/* Dials the peer of a link that lasts: to go on with it if it is broken, else to learn that it can be reached. */
void again_dial(struct net_link *link);

/* A node with another name has answered this dial. Ends the link, if its peer is known to have listened there. */
void again_meet_stranger(struct shake *s);

/* An attempt for the link with that number is over. */
void again_over(struct net *net, uint64_t conn);

/* Dials those again whose time has come; whether there are any broken links. */
bool again_look(struct net *net, uint64_t now_ms);

/* ---- net_dial_io.c, on worker 0 ---- */

/* A link to name is wanted. */
void dial_want(struct net *net, const char *name);

/* A link to name is up. */
void dial_up(struct net *net, const char *name);

/* The want for a name; NULL: there is none. */
struct net_want *dial_find(struct net *net, const char *name);

/* An attempt, or a link, to name is over: goes on with a want for it, if there is one. retry: what ended says nothing
 * about a dial of ours. */
void dial_reconsider(struct net *net, const char *name, bool retry, enum net_why why, enum refusal refusal);

/* Gives up what is late; gives up everything. */
void dial_look(struct net *net, uint64_t now_ms);
void dial_stop(struct net *net);

/* ---- net_io.c, on worker 0 ---- */

/* Reads the credentials anew if their files have changed. */
void net_look_at_credentials(struct net *net);

/* There is something that has a deadline: looks at it from now on. */
void net_look_on(struct net *net);

/* Something has closed: goes on with stopping when that was the last. */
void net_part_closed(struct net *net);
void net_link_over(struct worker *w, struct errand *e);

#endif
