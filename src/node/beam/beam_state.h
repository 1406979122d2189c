/* Private state of the client for actors on Elixir Mesh nodes (beam.h), shared by the beam*.c files. */
#ifndef NODE_BEAM_BEAM_STATE_H
#define NODE_BEAM_BEAM_STATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/containers/handle_table.h"
#include "base/containers/id_table.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "net/remote/ref_tag.h"
#include "node/beam/beam.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/transport.h"

struct block;

/* A request's state at its actor. Written by the thread that owns the request. */
enum beam_stage {
    BEAM_STAGE_NONE,
    BEAM_STAGE_QUEUED, /* the request is not sent yet, and is in actor->waiting */
    BEAM_STAGE_OWNER,  /* the request was sent to the shard's owner, and is actor->at_owner */
    BEAM_STAGE_DIRECT, /* the request is a call that was sent to the actor, and is in actor->direct */
};

struct beam_monitor {
    uint64_t number;   /* 0 if there is no monitor */
    struct block *pid; /* the actor's encoded pid, reference-counted; NULL without a monitor, or during the lookup */
};

/* The flow control of the unconfirmed casts at one peer's shard owners. Guarded by beams->lock. */
struct beam_window {
    uint32_t casts;
    bool admitting;        /* a thread is taking actors from `throttled` */
    struct list throttled; /* the actors that wait for room, linked by in_window; holds a reference to each */
};

/* Local entry for an actor on a BEAM node, keyed by link, capability, module and id. References are held by each
 * request, the table, the monitor's slot, the back-off list and each thread that works on it. */
struct beam_actor {
    struct id_table_entry entry; /* must be first */
    struct beams *beams;         /* immutable, like the next four fields */
    struct beam_window *window;
    uint64_t hash;
    struct node_link *link; /* holds a reference */
    uint64_t order;         /* the send_options.order of the messages to the actor */

    _Atomic uint32_t refs;
    _Atomic bool used; /* the reference bit of the CLOCK eviction */

    /* Guarded by the stripe's lock. */
    bool listed;              /* the entry is in the table */
    bool known;               /* the actor is alive and monitored, so requests go to it directly */
    bool checking;            /* a lookup of the pid or a liveness check is in flight */
    bool sending;             /* a thread is in beam_advance */
    bool pausing;             /* the actor backs off until resume_ns, and is in beams->pausing */
    bool throttled;           /* the actor waits for room in the window of casts */
    struct request *at_owner; /* the request in flight to the owner, or NULL */
    struct list waiting;      /* the unsent requests, oldest first; linked by of_actor */
    struct list direct;       /* the requests in flight to the actor; linked by of_actor */
    struct beam_monitor monitor;
    uint64_t number; /* the number in the actor's pid */

    /* Guarded by beams->lock. */
    struct beam_actor *next_pausing;
    uint64_t resume_ns;
    struct list in_window;

    mesh_bytes capability, module, id; /* immutable; they point into `names` */
    uint8_t names[];
};

struct beams {
    /* Immutable. */
    struct membership *m;
    uint32_t known_max;
    mesh_buf self, leader; /* the encoded pids of PIDS_REQUESTS and of the services' group leader */

    struct id_table actors;

    struct spin lock;                                /* leaf lock; guards the fields up to `pausing` */
    struct beam_window windows[CLUSTER_MEMBERS_MAX]; /* indexed by peer slot */
    struct handle_table slots;                       /* the monitored actors, by monitor; holds a reference to each */
    uint32_t cursor;                                 /* the slot that eviction examined last */
    struct beam_actor *pausing;                      /* the actors that are backing off; linked by next_pausing */

    _Atomic uint32_t casts; /* the number of casts whose stage is not BEAM_STAGE_NONE */
};

/* ---- beam.c ---- */

static inline struct beam_actor *beam_hold(struct beam_actor *a)
{
    atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    return a;
}

void beam_drop(struct beam_actor *a);

struct beam_key {
    const struct node_link *link;
    mesh_bytes capability, module, id;
    uint64_t hash;
};

struct beam_key beam_key_of(const struct beams *b, const struct request *q, const struct node_link *link);

/* Finds or creates an entry and takes a reference. Returns NULL if out of memory. Requires the stripe's lock. */
struct beam_actor *beam_find(struct beams *b, const struct beam_key *key, uint64_t order);

static inline void beam_lock(const struct beam_actor *a)
{
    id_table_lock(id_table_stripe_of(&a->beams->actors, a->hash));
}

static inline void beam_unlock(const struct beam_actor *a)
{
    id_table_unlock(id_table_stripe_of(&a->beams->actors, a->hash));
}

/* Unlocks an entry whose state has changed. The caller must hold a reference to it. Removes the entry from the table if
 * it is no longer used, and ends its monitor if that is no longer needed. */
void beam_unlock_changed(struct beam_actor *a);

/* Demonitors and frees a detached monitor, unless its number is 0. Call without a lock. */
void beam_end_monitor(const struct beam_actor *a, struct beam_monitor monitor);

/* Detaches the monitor of an actor that has exited or is unreachable, unlocks the entry like beam_unlock_changed, and
 * frees the monitor without a demonitor. */
void beam_unlock_gone(struct beam_actor *a);

/* Starts a back-off until resume_ns, which beam_resume ends. The entry must be locked and not in back-off. */
void beam_pause(struct beam_actor *a, uint64_t resume_ns);

/* ---- beam_requests.c ---- */

/* Sends an actor's queued requests in order, as far as allowed. Call without a lock. */
void beam_advance(struct beam_actor *a, struct worker *w);

/* Like beam_advance, but reroutes the requests if the actor's shard has left the peer. */
void beam_advance_or_reroute(struct beam_actor *a);

/* Reroutes an unsent request if rc is MESH_EMOVED, and ends it on any other error. Call without a lock. */
void beam_reroute_or_end(struct membership *m, struct worker *w, struct request *q, int rc);

/* Moves the requests in one of an actor's lists to `out`, by item.in, for the caller to end. Requires the lock. */
void beam_take_all(const struct beam_actor *a, const struct list *from, struct list *out);

/* Uncounts a cast that has left the owner, and admits throttled actors. Call without a lock. */
void beam_window_leave(struct beams *b, struct beam_window *window);

/* ---- monitor slots, in beam.c; call without a lock ---- */

/* Allocates a slot, which takes a reference to `a`, and evicts another actor if the cache is full. Returns the
 * monitor's number, or 0 if out of memory. */
uint64_t beam_slot_take(struct beams *b, struct beam_actor *a);
/* Returns a new reference to the actor with this monitor, or NULL. */
struct beam_actor *beam_slot_find(struct beams *b, uint64_t number);

/* ---- beam_write.c ---- */

/* Shortens a pending call's number for the wire by dropping the peer's slot, which the link implies. */
static inline uint64_t beam_short_number(uint64_t number)
{
    return number % (UINT64_C(1) << PENDING_SLOT_SHIFT);
}

/* Encodes {'$gen_call', {Self, Number}, Payload} or {'$gen_cast', Payload}. Errors: MESH_ENOMEM, MESH_ETOOBIG. */
int beam_write_direct(const struct beams *b, const struct request *q, uint64_t number, mesh_buf *out);
/* Encodes the erpc arguments for the owner. Also fails with MESH_EBADNAME if a name is not a valid atom. */
int beam_write_owner(const struct beams *b, const struct request *q, uint64_t number, mesh_buf *out);

/* The send functions return the transport's errors. Call them without a lock. */
int beam_send_direct(const struct beam_actor *a, mesh_term pid, mesh_term message, struct send_options opts);
int beam_send_owner(const struct beam_actor *a, uint64_t number, mesh_term arguments, uint8_t rank);
/* These send a lookup of the pid of q's actor, and a liveness check. `number` is the number of the actor's monitor. */
int beam_send_lookup(const struct request *q, uint64_t number);
int beam_send_check(const struct beam_actor *a, mesh_term pid, uint64_t number);
/* Sends a monitor or, with `end`, a demonitor. Closes the link if that fails. */
void beam_send_monitor(const struct beam_actor *a, mesh_term pid, uint64_t number, bool end);

#endif
