/* What the files behind beam.h share:
 *
 *   beam.c            processes of BEAM nodes, from the first request for one until it is forgotten
 *   beam_requests.c   the requests for them: which is sent now, by which way, and which waits
 *   beam_known.c      the numbers of their monitors, and which process is forgotten when there are too many
 *   beam_write.c      what is sent
 *   beam_answer.c     what comes back */
#ifndef NODE_BEAM_STATE_H
#define NODE_BEAM_STATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/list.h"
#include "base/lock.h"
#include "containers/table.h"
#include "node/beam.h"
#include "node/lane.h"
#include "remote/ref_tag.h"

struct block;

/* The part that a request has at its process. Written by whoever has the request. */
enum beam_part {
    BEAM_PART_NONE,
    BEAM_PART_WAITS,  /* it is not sent yet: in actor->waiting */
    BEAM_PART_ASKS,   /* it was sent to the owner of the shard: actor->asking */
    BEAM_PART_DIRECT, /* it was sent to the process: in actor->direct */
};

/* A monitor of a process, by this node. */
struct beam_monitor {
    uint64_t number;   /* 0: there is none */
    struct block *pid; /* of the process: a term, counted; NULL: there is none */
};

/* A process of a BEAM node, or an id for which that node may have one, found by link, capability, module and id. It
 * lives as long as refs > 0: each request has one, the table, the slot of its monitor, the list of those that pause,
 * and each thread that works on it. */
struct beam_actor {
    struct table_entry entry; /* first */
    struct beams *beams;      /* constant, like the next four */
    uint64_t hash;
    struct node_link *link; /* counted */
    uint64_t order;         /* of the messages to it: struct postage */
    size_t size;            /* of this allocation */

    _Atomic uint32_t refs;
    _Atomic bool used; /* since beam_known.c has looked at it last */

    /* Under the lock of its stripe. */
    bool listed;            /* in the table */
    bool known;             /* it lives and is monitored: requests go to it directly */
    bool checking;          /* it is monitored, and its node was asked whether it lives */
    bool sending;           /* a thread sends what has waited: beam_advance */
    bool pausing;           /* nothing is sent before resume_ns; in beams->pausing */
    struct request *asking; /* which the owner has; or NULL */
    struct list waiting;    /* requests that are not sent yet, by of_actor, the oldest first */
    struct list direct;     /* requests that the process has, by of_actor */
    struct beam_monitor monitor;
    uint64_t number; /* of its pid */

    /* Under beams->lock. */
    struct beam_actor *next_pausing;
    uint64_t resume_ns;

    size_t capability_len, module_len, id_len;
    char key[]; /* capability, module, id */
};

/* A monitor. Its number is made of the index of the slot and of the serial. */
struct beam_slot {
    struct beam_actor *actor; /* counted; NULL: the slot is free */
    uint32_t serial;          /* counts the monitors of this slot */
    uint32_t next_free;
};

struct beams {
    /* Constant. */
    struct membership *m;
    uint32_t known_max;
    mesh_buf self, leader; /* PIDS_REQUESTS and the group leader of the services, as terms */

    struct table actors;

    struct spin lock; /* a leaf: for the next five */
    struct beam_slot *slots;
    uint32_t slot_count, slot_free, used_slots; /* slot_free: the first free one; 0: there is none */
    uint32_t hand;                              /* the slot that was looked at last for a process to forget */
    struct beam_actor *pausing;                 /* a list, by next_pausing */

    _Atomic uint32_t actor_count;
    _Atomic size_t bytes;
    _Atomic uint64_t owner, stray; /* as in struct beam_counts */
};

/* ---- beam.c ---- */

static inline struct beam_actor *beam_hold(struct beam_actor *a)
{
    atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    return a;
}

void beam_drop(struct beam_actor *a);

/* What a process is found by. */
struct beam_key {
    const struct node_link *link;
    mesh_bytes capability, module, id;
    uint64_t hash;
};

struct beam_key beam_key_of(const struct beams *b, const struct request *q, const struct node_link *link);

/* The process of a key, held; made if it is not there. order: for a new one. With the lock of the stripe that the hash
 * leads to. NULL: no memory. */
struct beam_actor *beam_find(struct beams *b, const struct beam_key *key, uint64_t order);

/* Locks and unlocks the stripe of a process. */
static inline void beam_lock(const struct beam_actor *a)
{
    table_lock(table_stripe_of(&a->beams->actors, a->hash));
}

static inline void beam_unlock(const struct beam_actor *a)
{
    table_unlock(table_stripe_of(&a->beams->actors, a->hash));
}

/* To be called before the unlock by whoever has changed the state of a process. If nothing needs the process any more
 * it leaves the table; if nothing needs its monitor, that is taken from it and returned, for beam_end_monitor. The
 * caller has a ref. With the lock. */
struct beam_monitor beam_tidy(struct beam_actor *a);

/* Withdraws a monitor that beam_tidy has returned; nothing happens for one with the number 0. No lock. */
void beam_end_monitor(const struct beam_actor *a, struct beam_monitor monitor);

/* Forgets a process: it leaves the table, and the requests that wait for it are routed again. No lock. */
void beam_let_go(struct beam_actor *a);

/* Has a process that does not pause yet wait until resume_ns: nothing is sent to it before beam_resume is called then.
 * With the lock. */
void beam_pause(struct beam_actor *a, uint64_t resume_ns);

/* ---- beam_requests.c ---- */

/* Sends the requests that wait for a process, one after the other, as far as they may go. No lock. */
void beam_advance(struct beam_actor *a, struct worker *w);

/* Moves the requests that wait for a process, or those that it has, to `out`, by item.in. They are the caller's then:
 * to be ended, or routed again. With the lock. */
void beam_take_waiting(struct beam_actor *a, struct list *out);
void beam_take_direct(struct beam_actor *a, struct list *out);

/* Routes the requests of such a list again, in their order. No lock. */
void beam_route_again(struct membership *m, struct list *requests);

/* ---- beam_known.c ---- */

/* All four without a lock. Takes a slot for a monitor of a process, which the slot holds: the number of the monitor. If
 * too many processes are known, another one is forgotten. 0: no memory. */
uint64_t beam_slot_take(struct beams *b, struct beam_actor *a);
/* Frees the slot of a number. Returns its process, and the slot's ref with it; NULL: the number is not in use. */
struct beam_actor *beam_slot_free(struct beams *b, uint64_t number);
/* The process that has this number, held; or NULL. */
struct beam_actor *beam_slot_find(struct beams *b, uint64_t number);
/* The process of the first slot in use from *index on, held; *index goes behind that. NULL: there is none. */
struct beam_actor *beam_slot_next(struct beams *b, uint32_t *index);

/* ---- beam_write.c ---- */

/* The number by which a BEAM node knows a request: that in the lane without the slot of the peer, which is as good for
 * one peer and takes fewer bytes. */
static inline uint64_t beam_short_number(uint64_t number)
{
    return number % (UINT64_C(1) << LANE_SLOT_SHIFT);
}

/* Both put a term into an empty buffer. number: of the request in its lane. MESH_ENOMEM, MESH_ETOOBIG.
 * The message for the process: {'$gen_call', {Self, Number}, Payload}, or {'$gen_cast', Payload}. */
int beam_write_direct(const struct beams *b, const struct request *q, uint64_t number, mesh_buf *out);
/* The arguments of the function that asks the owner. MESH_EBADNAME: module or capability cannot be an atom. */
int beam_write_owner(const struct beams *b, const struct request *q, uint64_t number, mesh_buf *out);

/* All four without a lock; errors of struct transport_ops. Sends a message of beam_write_direct to the process. waits:
 * as in struct postage. */
int beam_send_direct(const struct beam_actor *a, struct worker *waits, mesh_term pid, mesh_term message);
/* Asks the owner, with the arguments of beam_write_owner. */
int beam_send_owner(const struct beam_actor *a, uint64_t number, mesh_term arguments);
/* Asks the node of a process whether the process lives. number: of its monitor. */
int beam_send_check(const struct beam_actor *a, mesh_term pid, uint64_t number);
/* Sets a monitor, or (end) withdraws it. If that cannot be sent the link is closed. */
void beam_send_monitor(const struct beam_actor *a, mesh_term pid, uint64_t number, bool end);

#endif
