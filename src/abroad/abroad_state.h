/* The inside of abroad.h, shared by its files:
 *
 *   abroad.c          life, control messages that came, links that come and go
 *   abroad_ties.c     the tables of ties, stand-ins and peers
 *   abroad_send.c     what the runtime has for processes abroad; what waits for connections
 *   abroad_ask.c      calls of servers abroad
 *   abroad_call.c     requests of gen_servers, to processes and to the name `mesh`
 *
 * Everything here is under abroad->lock, but for what says otherwise. */
#ifndef ABROAD_ABROAD_STATE_H
#define ABROAD_ABROAD_STATE_H

#include "abroad/abroad.h"
#include "base/list.h"
#include "otp/service.h"

enum { PEER_BUCKETS = 256, TIE_STRIPES = 64 };

/* A message that waits for a connection; its terms are views of bytes. */
struct waiting {
    struct waiting *next;
    struct control control;
    uint64_t sender;
    size_t len;
    uint8_t bytes[];
};

/* A node that has stand-ins, or that is being connected to. */
struct abroad_peer {
    struct abroad_peer *next; /* of its bucket */
    struct list stand_ins;
    bool connecting;                 /* nothing is sent before abroad_peer_up */
    struct waiting *waiting, **tail; /* only while connecting */
    size_t name_len;
    char name[];
};

/* A process abroad. Lives as long as holds > 0. */
struct stand_in {
    struct table_entry entry; /* of abroad->stand_ins, by pid; first */
    uint64_t hash;
    uint64_t number;
    uint32_t holds;           /* ties, and signals by a link on their way to a process here */
    struct block *pid;        /* the term, as mesh_put_pid writes it */
    struct abroad_peer *peer; /* whose process it is */
    struct list in;           /* of peer->stand_ins */
    struct list ties;
};

enum tie_kind {
    TIE_WATCHED, /* `local` watches the process abroad, under the reference ref of this node */
    TIE_WATCHER, /* the process abroad watches `local`, under remote_ref; ref is what the runtime has instead */
    TIE_LINK,    /* as in the documentation of Erlang's link protocol: active, or an unlink is not acknowledged yet */
    TIE_WATCH,   /* abroad_watch: no process abroad */
};

struct tie {
    struct table_entry entry; /* of abroad->ties; first */
    uint64_t hash;
    enum tie_kind kind;
    bool active;               /* TIE_LINK */
    uint64_t local;            /* the process of this node */
    uint64_t ref;              /* TIE_LINK: the id of the unlink, unless active */
    mesh_term remote_ref;      /* TIE_WATCHER: as it came; in bytes */
    mesh_term name;            /* likewise: what is watched, where that is a name and no pid */
    struct stand_in *stand_in; /* NULL: TIE_WATCH */
    struct list in;            /* of stand_in->ties */
    uint8_t bytes[];
};

/* Things by numbers that are not given twice: index (low 31 bits, from 1 on) and serial (high 32). */
struct numbered {
    struct numbered_slot {
        void *thing;
        uint32_t serial;
        uint32_t next; /* of a free one */
    } * slots;
    uint32_t count, free;
};

/* Calls of servers abroad that wait for their answers. */
struct abroad_questions {
    struct spin lock; /* a leaf */
    struct numbered numbers;
    uint32_t count;
    bool closed;
};

struct abroad {
    /* Constant. */
    struct runtime *runtime;
    struct abroad_ops ops;
    void *context; /* of ops */
    struct abroad_limits limits;
    struct service service; /* for service_reply */

    pthread_mutex_t lock;
    struct table stand_ins; /* by pid */
    struct table ties;
    struct numbered stand_in_numbers;
    struct numbered tie_numbers; /* TIE_WATCHER and TIE_WATCH */
    struct abroad_peer *peers[PEER_BUCKETS];
    uint32_t tie_count, stand_in_count;
    uint64_t unlink_id;
    size_t waiting_bytes;

    struct abroad_questions asks;

    _Atomic uint32_t waiting; /* written under the lock; read without it, to send past the lock when it is 0 */
    _Atomic uint32_t calls;
    _Atomic uint32_t durable; /* … of them, to durable processes: base/half.h */
    _Atomic uint64_t dropped;
};

/* ---- abroad_ties.c ---- */

void abroad_ties_init(struct abroad *f);
/* Frees all of them. */
void abroad_ties_fini(struct abroad *f);

/* A number for thing; 0: no memory. How many things there may be is the caller's to limit, far below 2^31. */
uint64_t abroad_numbered_add(struct numbered *n, void *thing);
void *abroad_numbered_at(const struct numbered *n, uint64_t number);
void abroad_numbered_remove(struct numbered *n, uint64_t number);

/* The peer of that name, made if there is none; NULL: no memory. */
struct abroad_peer *abroad_peer_find(struct abroad *f, mesh_bytes name);
struct abroad_peer *abroad_peer_get(struct abroad *f, mesh_bytes name);
/* Frees it unless something needs it. */
void abroad_peer_let_go(struct abroad *f, struct abroad_peer *peer);

static inline mesh_bytes abroad_peer_name(const struct abroad_peer *peer)
{
    return (mesh_bytes){peer->name, peer->name_len};
}

/* The stand-in of a pid, or NULL. */
struct stand_in *stand_in_find(struct abroad *f, const mesh_pid *pid);
/* The same, made if there is none; one hold is the caller's. MESH_EINVAL: no pid; MESH_ENOMEM, MESH_ELIMIT. */
int stand_in_get(struct abroad *f, const mesh_pid *pid, struct stand_in **stand_in);
struct stand_in *stand_in_at(struct abroad *f, uint64_t number);
void stand_in_release(struct abroad *f, struct stand_in *s);

/* A new tie that is like `like`; it holds the stand-in, and copies the remote reference. A TIE_WATCHER or TIE_WATCH
 * gets its ref. MESH_ELIMIT, MESH_ENOMEM. */
int tie_add(struct abroad *f, const struct tie *like, struct tie **tie);
/* The tie that is like it in what tells such ties apart (TIE_WATCHED: ref; TIE_WATCHER: stand_in and remote_ref;
 * TIE_LINK: stand_in and local; TIE_WATCH: local), or NULL. */
struct tie *tie_find(struct abroad *f, const struct tie *like);
/* The TIE_WATCHER or TIE_WATCH with that ref, or NULL. */
struct tie *tie_by_ref(struct abroad *f, uint64_t ref);
void tie_remove(struct abroad *f, struct tie *tie);

/* A copy of a term. NULL: no memory. */
struct block *block_of_term(mesh_term term);

static inline mesh_term block_term(const struct block *block)
{
    return (mesh_term){block->bytes, block->len, MESH_TERM_SOUND};
}

/* ---- abroad_send.c ---- */

/* Takes its place in the runtime. */
void abroad_send_init(struct abroad *f);

/* Sends a reply; who cannot be reached has given up. With or without the lock. */
void abroad_send_answer(struct abroad *f, mesh_bytes peer, const struct control *message, uint64_t sender);

/* Sends what begins something, or follows on that; a link is asked for, if there is none, and `c` waits for it, unless
 * it is an end: that is nothing without a link. Errors as of struct abroad_hooks. Without the lock. */
int abroad_send_begin(struct abroad *f, mesh_bytes peer, const struct control *c, uint64_t sender);
void abroad_send_end(struct abroad *f, mesh_bytes peer, const struct control *c, uint64_t sender);

/* A process of this node has ended that one of the peer watches (CONTROL_DOWN) or is linked to (CONTROL_EXIT). */
struct ended {
    enum control_kind kind;
    uint64_t local;
    mesh_term to;
    mesh_term ref; /* of a DOWN */
    mesh_term reason;
    mesh_term name; /* of a DOWN: what is watched, where that is no pid */
};
void abroad_send_ended(struct abroad *f, mesh_bytes peer, const struct ended *e);

/* A connection is there, or has failed: what waits is sent, or dropped. */
void abroad_send_waiting(struct abroad *f, struct abroad_peer *peer);
void abroad_drop_waiting(struct abroad *f, struct abroad_peer *peer);

/* ---- abroad.c; without the lock ---- */

/* Notes from and ref of the monitor under which a call was made, if there is one. */
void abroad_find_watcher(struct abroad *f, const struct service_call *call, struct signal *signal);

/* There are too many calls: ends that monitor with the reason :system_limit, by which the caller learns it at once. */
void abroad_refuse_call(struct abroad *f, struct worker *w, const struct service_call *call);

/* The `find_asked` of struct abroad_hooks. */
bool abroad_find_asked(void *context, mesh_term asked, uint64_t *from, uint64_t *ref);

/* ---- abroad_call.c; without the lock ---- */

void abroad_call_init(struct abroad *f);

/* A message to a process of this node. False: there is no such process. */
bool abroad_call_process(struct abroad *f, struct worker *w, uint64_t number, mesh_term message,
                         const mesh_trace *trace);

/* A message to the name `mesh`. */
void abroad_call_mesh(struct abroad *f, struct worker *w, mesh_bytes peer, mesh_term message);

/* ---- abroad_ask.c; without the lock ---- */

struct abroad_question;

void abroad_ask_init(struct abroad *f);
void abroad_ask_fini(struct abroad *f);

/* Whether a message is an answer to a call of a server: it is dealt with then. */
bool abroad_ask_answered(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c);
/* The same of a DOWN. */
bool abroad_ask_down(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c);
/* Takes out all that wait for a peer (empty: for any); also with the lock. Then ends them with an error. */
struct abroad_question *abroad_ask_take(struct abroad *f, mesh_bytes peer);
void abroad_ask_fail(struct abroad *f, struct worker *w, struct abroad_question *taken, int error);

static inline void count_dropped(struct abroad *f)
{
    atomic_fetch_add_explicit(&f->dropped, 1, memory_order_relaxed);
}

#endif
