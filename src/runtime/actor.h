/* One running process, its class and its shard.
 *
 * Whoever handles the messages of an actor has its run right, of which there is one. The inbox is one word that also
 * says where that is. INBOX_IDLE: nobody has it. INBOX_RUNNING: somebody has it, and nothing waits. Anything else is
 * the newest of a chain of messages; then somebody has the run right, or the actor waits for it in a run queue. Whoever
 * turns INBOX_IDLE into something else gets the run right, or queues the actor; only the holder of the run right turns
 * the word back. So handlers of one actor never overlap, and a call to an idle actor takes the run right without
 * queueing anything.
 *
 * Messages are pushed under the lock of the actor's stripe in the id table, and an actor leaves the table under the
 * same lock, when its inbox is INBOX_RUNNING: nobody pushes to an actor that is gone. The run right of an idle actor
 * may be taken without the lock (route.c): the memory of a small actor stays an actor's, with an inbox that is 0 while
 * none lives there (slab.h), and whoever has the run right of an actor keeps it from leaving. */
#ifndef RUNTIME_ACTOR_H
#define RUNTIME_ACTOR_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "base/lock.h"
#include "containers/table.h"
#include "runtime/message.h"
#include "runtime/state_ops.h"

struct runtime;
/* A registered module: a copy of what the user gave. */
struct module {
    mesh_module ops; /* name is our copy */
    uint32_t index;
    struct module *next;
};

/* One shard of a capability on this node. */
struct local_shard {
    struct spin lock; /* everything below; taken inside a stripe's lock */
    bool held;        /* this node holds the shard: processes may start, … */
    bool guarded;     /* … but only after elsewhere.take was asked: some may still run where the shard was before */
    bool paused;      /* some processes are */
    bool stalls;      /* some processes may have ACTOR_STALLED */
    uint32_t count;   /* live processes. Written atomically, as is actors, for route_fetch */
    uint32_t capacity;
    struct actor **actors; /* in no order; actor->place says where */
    uint64_t epoch;        /* of the hold */
    uint64_t token;        /* the fencing token, if it was raised above that: epochs.h */
};

/* A capability that this node has or had. */
struct capability {
    char *name;
    uint32_t index;
    uint32_t shards;
    struct local_shard *local_shards; /* shards of them */
    bool supervised; /* only supervisors start its processes, which have no passivation, snapshots or next life */
    struct capability *next;
};

/* A module in a capability: what all its processes share. */
struct class
{
    struct capability *capability;
    const struct module *module;
    uint64_t salt;     /* enters the hash of an id */
    uint32_t state_at; /* where in an actor the state begins, and behind it the id */
    uint32_t id_at;
    uint32_t index;
    uint32_t max_mailbox;
    uint32_t idle_timeout_ms; /* MESH_NEVER: never */
    bool durable;             /* calls to its processes wait for a store */
    bool absent;              /* this node lacks the module or the capability: see classes.h */
    _Atomic uint32_t known;   /* runtime->known when it was seen to lack them */
    const struct state_ops *state_ops;
    mesh_bytes module_name, capability_name; /* views, with their lengths */
    struct class *next;
};

enum actor_flags {
    ACTOR_FRESH = 1,         /* init has not run in this life */
    ACTOR_ENDING = 2,        /* an exit signal that is not trapped is in the inbox: calls return MESH_ESTOPPING */
    ACTOR_TRAPS = 4,         /* exit signals become infos */
    ACTOR_RESTARTED = 8,     /* fresh, but not for the first time: it is asked again whether it may start */
    ACTOR_ENDED = 16,        /* others have been told of its end */
    ACTOR_PAUSED = 32,       /* requests for its id go to elsewhere.take first: shard_pause */
    ACTOR_DURABLE = 64,      /* each message is a step: state_ops.step */
    ACTOR_SAVED = 128,       /* this life has saved a snapshot */
    ACTOR_EVICTING = 256,    /* it was asked to leave for another, and counted out: idlest.h */
    ACTOR_COMPARES = 512,    /* before its next message, it looks for a later state in the store: state_ops.compare */
    ACTOR_MEMBER = 1024,     /* the layer above has it in lists (registered.h): it is not passivated */
    ACTOR_CLOSED = 2048,     /* a release is in its mailbox, so requests to its id wait outside: route_admit */
    ACTOR_AWAITED = 4096,    /* … and one does: elsewhere.reopened has to be called */
    ACTOR_STALLED = 8192,    /* it waits for the lease, outside the run queues: lease.h */
    ACTOR_SUPERSEDED = 16384 /* another node may run its id, so it runs no more handlers: lease.h */
};

struct relations;

struct actor {
    struct table_entry entry; /* first */
    uint16_t shard;
    _Atomic uint16_t flags;
    struct class *class;
    _Atomic(struct message *) inbox;
    struct message *pending;    /* taken from the inbox, the oldest first; run right */
    _Atomic uint32_t queued;    /* messages in inbox and pending */
    uint32_t slot;              /* where the pid table has it */
    _Atomic uint32_t serial;    /* of this life; the pid's number is serial << 32 | slot */
    uint32_t place;             /* in row->actors; row lock */
    _Atomic uint32_t last_use;  /* when it ran last, in ticks (TICK_SHIFT) */
    _Atomic uint32_t waiting;   /* where its handler is suspended, as waiting_at says (coroutine.h); 0: it is not */
    _Atomic uint32_t unreplied; /* how many calls it owes an answer: debts.h */
    uint16_t id_len;
    struct relations *relations; /* monitors, links, debts; NULL: none, as for most. run right */
};

_Static_assert(sizeof(struct actor) == 72, "what an idle process takes: docs/performance.md");

#define INBOX_RUNNING ((struct message *)1)
#define INBOX_IDLE ((struct message *)2)

static inline bool inbox_is_empty(const struct message *inbox)
{
    return (uintptr_t)inbox <= (uintptr_t)INBOX_IDLE;
}

/* The state follows the struct, and the id the state. Only a type whose size is a multiple of 16 can have to be aligned
 * to 16: padding comes before such states alone. */
static inline void class_lay_out(struct class *class)
{
    size_t size = class->module->ops.state_size;
    class->state_at =
        (uint32_t)(size % 16 != 0 || size == 0 ? sizeof(struct actor) : (sizeof(struct actor) + 15) / 16 * 16);
    class->id_at = class->state_at + (uint32_t)size + class->state_ops->extra_bytes;
}

static inline void *actor_state(struct actor *a)
{
    return (char *)a + a->class->state_at;
}

static inline size_t actor_bytes(const struct class *class, size_t id_len)
{
    return class->id_at + id_len;
}

static inline char *actor_id(struct actor *a)
{
    return (char *)a + a->class->id_at;
}

static inline bool actor_is_member(const struct actor *a)
{
    return (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_MEMBER) != 0;
}

static inline uint64_t actor_number(const struct actor *a)
{
    return (uint64_t)atomic_load_explicit(&a->serial, memory_order_relaxed) << 32 | a->slot;
}

static inline struct local_shard *actor_shard(const struct actor *a)
{
    return &a->class->capability->local_shards[a->shard];
}

/* Takes the run right of an idle actor. Acquire: pairs with the release in actor_rest, so that what the last handler
 * wrote is visible. */
static inline bool actor_acquire(struct actor *a)
{
    struct message *idle = INBOX_IDLE;
    return atomic_compare_exchange_strong_explicit(&a->inbox, &idle, INBOX_RUNNING, memory_order_acquire,
                                                   memory_order_relaxed);
}

/* Adds m to the inbox; the actor owns it from here on. Caller holds the stripe lock. Returns true when the actor was
 * idle: then, and only then, the caller queues it. Release: pairs with the exchange in actor_take. Acquire as above. */
static inline bool actor_push(struct actor *a, struct message *m)
{
    struct message *head = atomic_load_explicit(&a->inbox, memory_order_relaxed);
    do {
        m->item.next = inbox_is_empty(head) ? NULL : (struct deferred *)head;
    } while (!atomic_compare_exchange_weak_explicit(&a->inbox, &head, m, memory_order_acq_rel, memory_order_relaxed));
    perturb();
    atomic_fetch_add_explicit(&a->queued, 1, memory_order_relaxed);
    return head == INBOX_IDLE;
}

/* Moves the inbox to pending, oldest first; pending must be empty. Run right. */
static inline bool actor_take(struct actor *a)
{
    if (atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_RUNNING)
        return false;
    perturb();
    struct message *m = atomic_exchange_explicit(&a->inbox, INBOX_RUNNING, memory_order_acq_rel);
    struct message *list = NULL;
    while (m != NULL) {
        struct message *older = (struct message *)m->item.next;
        m->item.next = (struct deferred *)list;
        list = m;
        m = older;
    }
    a->pending = list;
    return list != NULL;
}

/* The oldest waiting message, or NULL. Run right. */
static inline struct message *actor_next(struct actor *a)
{
    if (a->pending == NULL && !actor_take(a))
        return NULL;
    struct message *m = a->pending;
    a->pending = (struct message *)m->item.next;
    atomic_fetch_sub_explicit(&a->queued, 1, memory_order_relaxed);
    return m;
}

/* Gives the run right up; false when a message came meanwhile: then it is kept. pending must be empty. */
static inline bool actor_rest(struct actor *a)
{
    struct message *running = INBOX_RUNNING;
    perturb();
    return atomic_compare_exchange_strong_explicit(&a->inbox, &running, INBOX_IDLE, memory_order_release,
                                                   memory_order_relaxed);
}

#endif
