/* Private state and functions shared by the files of src/remote, which connects local processes with pids on other
 * nodes. Unless noted, fields are guarded by remote->lock and functions require it. */
#ifndef ABROAD_ABROAD_STATE_H
#define ABROAD_ABROAD_STATE_H

#include "abroad/abroad.h"
#include "base/list.h"
#include "otp/service.h"

enum { PEER_BUCKETS = 256, TIE_STRIPES = 64 };

/* A message queued until its peer connects. Its terms point into `bytes`. */
struct waiting {
    struct waiting *next;
    struct control control;
    uint64_t sender;
    size_t len;
    uint8_t bytes[];
};

/* A node that has proxies or a connection attempt in progress. */
struct abroad_peer {
    struct abroad_peer *next; /* hash chain */
    struct list stand_ins;
    bool connecting;                 /* queue all messages until remote_peer_up */
    struct waiting *waiting, **tail; /* empty unless connecting */
    size_t name_len;
    char name[];
};

/* The local representative of a remote pid. Reference-counted. */
struct stand_in {
    struct table_entry entry; /* in remote->proxies, by pid; must be first */
    uint64_t hash;
    uint64_t number;
    uint32_t holds;    /* one per relation, and per link signal not yet handled by a local process */
    struct block *pid; /* encoded by mesh_put_pid */
    struct abroad_peer *peer;
    struct list in; /* in peer->proxies */
    struct list ties;
};

enum tie_kind {
    TIE_WATCHED, /* `local` monitors the remote process, under this node's reference `ref` */
    TIE_WATCHER, /* the remote process monitors `local` under remote_ref; the runtime sees `ref` */
    TIE_LINK,    /* as in Erlang's link protocol: active, or awaiting an unlink's acknowledgement */
    TIE_WATCH,   /* remote_watch; has no remote process */
};

struct tie {
    struct table_entry entry; /* in remote->relations; must be first */
    uint64_t hash;
    enum tie_kind kind;
    bool active;               /* links only */
    uint64_t local;            /* number of the local process */
    uint64_t ref;              /* for an inactive link, the id of the unlink */
    mesh_term remote_ref;      /* RELATION_MONITOR_IN: as received; points into `bytes` */
    mesh_term name;            /* the registered name, if monitored by name; points into `bytes` */
    struct stand_in *stand_in; /* NULL for RELATION_WATCH */
    struct list in;            /* in proxy->relations */
    uint8_t bytes[];
};

/* Maps handles to pointers. A handle is an index (low 31 bits, from 1) and a serial (high 32) that detects reuse. */
struct numbered {
    struct numbered_slot {
        void *thing;
        uint32_t serial;
        uint32_t next; /* free list */
    } * slots;
    uint32_t count, free;
};

/* Outgoing calls that await their replies. */
struct abroad_questions {
    struct spin lock; /* leaf lock; guards this struct */
    struct numbered numbers;
    uint32_t count;
    bool closed;
};

struct abroad {
    /* Immutable. */
    struct runtime *runtime;
    struct abroad_ops ops;
    void *context; /* for ops */
    struct abroad_limits limits;
    struct service service; /* for service_reply */

    pthread_mutex_t lock;
    struct table stand_ins; /* by pid */
    struct table ties;
    struct numbered stand_in_numbers;
    struct numbered tie_numbers; /* RELATION_MONITOR_IN and RELATION_WATCH */
    struct abroad_peer *peers[PEER_BUCKETS];
    uint32_t tie_count, stand_in_count;
    uint64_t unlink_id;
    size_t waiting_bytes;

    struct abroad_questions asks;

    _Atomic uint32_t waiting; /* written under the lock; senders read it without, and skip the lock if it is 0 */
    _Atomic uint32_t calls;
    _Atomic uint32_t durable; /* incoming calls to durable processes, limited to half of all (base/half.h) */
    _Atomic uint64_t dropped;
};

/* ---- remote_relations.c ---- */

void abroad_ties_init(struct abroad *f);
void abroad_ties_fini(struct abroad *f);

/* Returns a handle for item, or 0 if out of memory. The caller keeps the number of items far below 2^31. */
uint64_t abroad_numbered_add(struct numbered *n, void *thing);
void *abroad_numbered_at(const struct numbered *n, uint64_t number);
void abroad_numbered_remove(struct numbered *n, uint64_t number);

/* Look up a peer by name. _get creates a missing one, and returns NULL if out of memory. */
struct abroad_peer *abroad_peer_find(struct abroad *f, mesh_bytes name);
struct abroad_peer *abroad_peer_get(struct abroad *f, mesh_bytes name);
/* Frees the peer if it has no proxies and is not connecting. */
void abroad_peer_let_go(struct abroad *f, struct abroad_peer *peer);

static inline mesh_bytes abroad_peer_name(const struct abroad_peer *peer)
{
    return (mesh_bytes){peer->name, peer->name_len};
}

struct stand_in *stand_in_find(struct abroad *f, const mesh_pid *pid);
/* Finds or creates a proxy and takes a reference. Errors: MESH_EINVAL (invalid pid), MESH_ENOMEM, MESH_ELIMIT. */
int stand_in_get(struct abroad *f, const mesh_pid *pid, struct stand_in **stand_in);
struct stand_in *stand_in_at(struct abroad *f, uint64_t number);
void stand_in_release(struct abroad *f, struct stand_in *s);

/* Adds a copy of `key`, which takes a reference to its proxy. Assigns `ref` for RELATION_MONITOR_IN and RELATION_WATCH.
 * Errors: MESH_ELIMIT, MESH_ENOMEM. */
int tie_add(struct abroad *f, const struct tie *like, struct tie **tie);
/* Finds a relation by its kind and key fields (MONITOR_OUT: ref; MONITOR_IN: proxy and remote_ref; LINK: proxy and
 * local; WATCH: local). Returns NULL if there is none. */
struct tie *tie_find(struct abroad *f, const struct tie *like);
/* Finds a RELATION_MONITOR_IN or RELATION_WATCH, or returns NULL. */
struct tie *tie_by_ref(struct abroad *f, uint64_t ref);
void tie_remove(struct abroad *f, struct tie *tie);

/* Copies a term into a new block. Returns NULL if out of memory. */
struct block *block_of_term(mesh_term term);

static inline mesh_term block_term(const struct block *block)
{
    return (mesh_term){block->bytes, block->len, MESH_TERM_SOUND};
}

/* ---- remote_send.c ---- */

void abroad_send_init(struct abroad *f);

/* Sends a reply, or drops it if the peer is not connected. The lock is optional. */
void abroad_send_answer(struct abroad *f, mesh_bytes peer, const struct control *message, uint64_t sender);

/* Both send in order behind queued messages; call them without the lock. If there is no link, the first requests a
 * connection and queues c (errors: MESH_EBUSY, MESH_ENOMEM), and the second drops c. */
int abroad_send_begin(struct abroad *f, mesh_bytes peer, const struct control *c, uint64_t sender);
void abroad_send_end(struct abroad *f, mesh_bytes peer, const struct control *c, uint64_t sender);

/* The exit of a local process that a remote one monitors (CONTROL_DOWN) or is linked to (CONTROL_EXIT). */
struct ended {
    enum control_kind kind;
    uint64_t local;
    mesh_term to;
    mesh_term ref; /* DOWN only */
    mesh_term reason;
    mesh_term name; /* DOWN only: the registered name, if monitored by name */
};
void abroad_send_ended(struct abroad *f, mesh_bytes peer, const struct ended *e);

/* Empty a peer's queue after its connection attempt has succeeded or failed. */
void abroad_send_waiting(struct abroad *f, struct abroad_peer *peer);
void abroad_drop_waiting(struct abroad *f, struct abroad_peer *peer);

/* ---- remote.c; call without the lock ---- */

/* Sets signal->from and signal->ref to the monitor that accompanies an incoming call, if there is one. */
void abroad_find_watcher(struct abroad *f, const struct service_call *call, struct signal *signal);

/* Rejects an incoming call at once, by firing the caller's monitor with :system_limit. */
void abroad_refuse_call(struct abroad *f, struct worker *w, const struct service_call *call);

/* The runtime's hook that finds an incoming call's monitor from the call's {Pid, Tag}. */
bool abroad_find_asked(void *context, mesh_term asked, uint64_t *from, uint64_t *ref);

/* ---- remote_server.c; call without the lock ---- */

void abroad_call_init(struct abroad *f);

/* Delivers a message to a local process. Returns false if the process does not exist. */
bool abroad_call_process(struct abroad *f, struct worker *w, uint64_t number, mesh_term message,
                         const mesh_trace *trace);

/* Handles a message to the registered name `mesh`. */
void abroad_call_mesh(struct abroad *f, struct worker *w, mesh_bytes peer, mesh_term message);

/* ---- remote_client.c; call without the lock ---- */

struct abroad_question;

void abroad_ask_init(struct abroad *f);
void abroad_ask_fini(struct abroad *f);

/* Return whether c is a reply or a DOWN for an outgoing call, and if so complete that call. */
bool abroad_ask_answered(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c);
bool abroad_ask_down(struct abroad *f, struct worker *w, mesh_bytes peer, const struct control *c);
/* _take removes and returns the calls to a peer (empty: all peers), and may run under the lock. _fail ends them. */
struct abroad_question *abroad_ask_take(struct abroad *f, mesh_bytes peer);
void abroad_ask_fail(struct abroad *f, struct worker *w, struct abroad_question *taken, int error);

static inline void count_dropped(struct abroad *f)
{
    atomic_fetch_add_explicit(&f->dropped, 1, memory_order_relaxed);
}

#endif
