/* The actor (one running process), with its class, capability and shard.
 *
 * Only one thread at a time owns an actor and handles its messages. The inbox word encodes both the queue and the
 * ownership: INBOX_IDLE means no owner, and INBOX_RUNNING an owner and no new messages. Any other value is the newest
 * message of a list; the actor then has an owner or is in a run queue. The thread that changes the word from INBOX_IDLE
 * becomes the owner or enqueues the actor, and only the owner sets it back. So handlers of one actor never overlap, and
 * a call to an idle actor needs no queue.
 *
 * Messages are pushed under the lock of the actor's stripe in the id table. An actor is removed under the same lock, by
 * its owner, so no thread pushes to a freed actor. An idle actor can be acquired without the lock (route.c), because
 * the memory of a small actor is reused only for actors, and its inbox is 0 while the cell is free (slab.h). */
#ifndef ACTOR_RUNTIME_ACTOR_H
#define ACTOR_RUNTIME_ACTOR_H

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/module.h>

#include "actor/runtime/message/fanout.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/pack.h"
#include "actor/runtime/process/fate.h"
#include "actor/runtime/state_ops.h"
#include "base/containers/id_table.h"
#include "base/util/build_id.h"
#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"

struct module_versions;
struct shard_table;

/* A registered module: a copy of the user's definition. */
struct module {
    mesh_module ops;      /* owns its name */
    mesh_module given;    /* `ops` without the wrappers that check guard bytes (guard.h) */
    mesh_module declared; /* as registered: `given` without the wrappers for typed fields (typed_state.h) */
    struct build build;   /* identifies the binary that contains the module's handlers */
    uint32_t index;
    bool has_spare_state; /* it declares no state, and ops.state_size is LOSSES_SPARE_BYTES: hazards/losses.h */
    uint8_t pointers;     /* which kinds of pointers its state's fields contain: base/term/fields/fields.h */
    bool is_plain;        /* its state has no values to copy, and the node does not check its handlers */
    /* Set by crash_limit_repeats to skip a callback that keeps crashing. Relaxed: a late reader crashes once more. */
    atomic_bool skips_snapshot, skips_terminate;
    atomic_bool has_checked_members;  /* its state was checked for unlisted members (hazards/unlisted.h). Relaxed */
    _Atomic uint64_t held_results;    /* unreleased results of calls to it (result_hold). Relaxed: read after a stop */
    struct module_versions *versions; /* on a reloadable node, where ops forwards to one of them: versions.h */
    struct schema_build *schemas;     /* NULL: it saves no data whose types are checked */
    struct module *next;
};

/* This node's state for one shard of a capability: the hold, and the list of its actors. */
struct local_shard {
    struct spin lock;  /* guards all fields; nests inside a stripe lock */
    _Atomic bool held; /* this node holds the shard, so processes may start. Also read without the lock */
    bool guarded;      /* each start needs a permit from routing.take, since the old holder may still run the process */
    bool paused;       /* some processes have ACTOR_PAUSED */
    bool stalls;       /* some processes may have ACTOR_STALLED */
    uint32_t count;    /* live processes. Like `actors`, stored atomically for route_fetch */
    uint32_t capacity;
    struct actor **actors; /* unordered; actor->place is the index */
    uint64_t epoch;        /* the epoch at which this node's hold began */
    uint64_t token;        /* the fencing token, if it was raised above the epoch: epochs.h */
};

/* A capability that this node has or had. */
struct capability {
    struct hash_node hashed; /* in runtime->capabilities_by_name; must be first */
    char *name;
    uint32_t shards;
    bool supervised;                /* only supervisors start its processes: no passivation, snapshots or restarts */
    _Atomic bool closing;           /* gets no new work, but finishes what it has: closing.h */
    _Atomic bool needs_search;      /* a lookup in the store is pending: durable_capabilities.h */
    _Atomic uint32_t outdated_tick; /* when merge_outdate last ran. Relaxed: the shard's lock orders it */
    _Atomic(struct shard_table *) table; /* NULL while the capability is retired: classes.h */
    struct local_shard vacant;           /* stands in for every shard while `table` is NULL; never held */
    struct class *classes;               /* under runtime->lock */
    _Atomic(struct capability *) next;
};

/* A module in a capability: the settings that all its processes share. */
struct class
{
    struct capability *capability;
    const struct module *module;
    uint64_t salt;     /* mixed into the hash of an id */
    uint32_t state_at; /* offset of the state in an actor */
    uint32_t id_at;
    uint32_t guard_bytes;             /* between the state and the id: guard.h */
    _Atomic uint32_t index;           /* see class_index_of */
    _Atomic uint32_t max_mailbox;     /* a reload may change this and the next field */
    _Atomic uint32_t idle_timeout_ms; /* MESH_NEVER: its processes have no idle timeout */
    bool reloadable;                  /* its actors point to their states: versions.h */
    bool durable;                     /* its processes are durable, so calls to them wait for a store */
    bool is_checked;                  /* the node checks this class's handlers for hazards */
    bool absent;                      /* this node lacks the module or the capability: see absent.h */
    uint32_t known;                   /* runtime->known when it was found to be absent */
    const struct state_ops *state_ops;
    mesh_bytes module_name, capability_name; /* borrowed */
    _Atomic(struct class *) next;            /* in the same bucket of the runtime's table of classes */
    struct class *sibling;                   /* in capability->classes */
};

/* Returns the index of a class's statistics, back-off and cached routes. Relaxed: it changes only while the class has
 * no processes, to or from CLASS_UNLISTED (classes.h). */
static inline uint32_t class_index_of(const struct class *class)
{
    return atomic_load_explicit(&class->index, memory_order_relaxed);
}

/* How far an activation has got in starting. It begins as NEW or RESTARTING; only actor_set_phase changes that. */
enum actor_phase {
    PHASE_RUNNING,
    PHASE_TENTATIVE,  /* started by a live client that it has not accepted yet, without a saved state: live/serve.c */
    PHASE_DORMANT,    /* loaded for housekeeping; its module has not started: actor/durable/start.h */
    PHASE_NEW = 4,    /* neither loaded nor started */
    PHASE_RESTARTING, /* like NEW, but after an earlier activation: the conditions for a start are checked again */
};

enum actor_flags {
    ACTOR_PHASE = 7,         /* mask of the enum actor_phase, which is kept here so that the fast path tests one word */
    ACTOR_FRESH = PHASE_NEW, /* the bit that only NEW and RESTARTING have */
    ACTOR_ENDING = 8,        /* an untrapped exit signal is in the inbox: calls return MESH_ESTOPPING */
    ACTOR_ENDED = 16,        /* monitors and links have been notified of its end */
    ACTOR_PAUSED = 32,       /* requests go to routing.take first: shard_pause */
    ACTOR_SLOW = 64,         /* no fast path: it is durable, reloadable, overloaded, or in a strict test */
    ACTOR_SAVED = 128,       /* this activation has saved a snapshot */
    ACTOR_EVICTING = 256,    /* chosen for eviction, and not counted against the limit: lru.h */
    ACTOR_COMPARES = 512,    /* checks the store for a later state before its next message: state_ops.compare */
    ACTOR_MEMBER = 1024,     /* a member of a group or topic (registered.h), so it is not passivated */
    ACTOR_CLOSED = 2048,     /* a release is pending, so new requests wait outside: route_admit */
    ACTOR_AWAITED = 4096,    /* a request waits outside: routing.reopened must be called */
    ACTOR_STALLED = 8192,    /* waits for the lease, outside the run queues: lease.h */
    ACTOR_SUPERSEDED = 16384, /* outdated: runs no more handlers, and forwards its requests: lease.h, overdue.h */
    ACTOR_TRAPS = 32768,      /* exit signals become infos */
    ACTOR_OVERDUE = ACTOR_ENDING | ACTOR_SUPERSEDED, /* a drain has interrupted it: overdue.h */
};

enum actor_fact {
    ACTOR_HAS_CLIENTS = 1,    /* relations->audience exists */
    ACTOR_HAS_TRANSFERS = 2,  /* an attempt of a fetch is pending: fetch_hooks.h */
    ACTOR_FAILED_POST = 4,    /* an attempt to handle a post ended the last activation: posts_receive.c */
    ACTOR_MAY_RELATE = 8,     /* a link, a monitor or a call by pid was queued; set by its sender: route_to_pid */
    ACTOR_HAS_STOPPED = 16,   /* its last activation has ended by mesh_stop or mesh_forget */
    ACTOR_HAS_DEFERRED = 32,  /* it has deferred replies; written under their lock: deferred_reply.h */
    ACTOR_HAS_OPEN_PACK = 64, /* the last message that was pushed is a pack; written by its sender: pack.h */
    ACTOR_HAS_OFFERS = 128,   /* senders may be waiting for room; set by them: offer.h */
};

struct relations;

struct actor {
    struct id_table_entry entry; /* must be first */
    uint16_t shard;
    _Atomic uint16_t flags;
    struct class *class;
    /* Stale hints read `slot` and `inbox`, even in a free cell. */
    uint32_t slot;           /* index in the pid table; stored atomically */
    _Atomic uint32_t serial; /* numbers the activation; the pid's number is serial << 32 | slot */
    _Atomic(struct message *) inbox;
    struct message *pending;   /* taken from the inbox, oldest first; owner only */
    _Atomic uint32_t pushed;   /* counts the messages that enter the mailbox; written under the stripe lock */
    _Atomic uint32_t taken;    /* counts the messages that leave the mailbox; written by the owner: actor_queued */
    uint32_t place;            /* index in the shard list; under the shard's lock */
    _Atomic uint32_t last_use; /* in ticks (TICK_SHIFT) */
    _Atomic uint32_t waiting;  /* where its handler is suspended (waiting_at in coroutine.h), or 0 */
    uint16_t id_len;
    _Atomic uint8_t facts;       /* enum actor_fact. Relaxed */
    _Atomic uint8_t late_posts;  /* posts admitted to a long mailbox, minus posts dequeued: route.c. Relaxed */
    struct relations *relations; /* links, monitors and the like; usually NULL. Owner only */
};

_Static_assert(sizeof(struct actor) == 72, "what an idle process takes: docs/reference/performance.md");

#define INBOX_RUNNING ((struct message *)1)
#define INBOX_IDLE ((struct message *)2)

static inline bool inbox_is_empty(const struct message *inbox)
{
    return (uintptr_t)inbox <= (uintptr_t)INBOX_IDLE;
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

static ON_PATH bool actor_has_fact(const struct actor *a, enum actor_fact fact)
{
    return (atomic_load_explicit(&a->facts, memory_order_relaxed) & fact) != 0;
}

/* Sets or clears a fact. Owner only, unless the fact's comment names another writer. */
static ON_PATH void actor_set_fact(struct actor *a, enum actor_fact fact, bool holds)
{
    if (actor_has_fact(a, fact) == holds)
        return;
    if (holds)
        atomic_fetch_or_explicit(&a->facts, (uint8_t)fact, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&a->facts, (uint8_t) ~(unsigned)fact, memory_order_relaxed);
}

static inline bool actor_has_clients(const struct actor *a)
{
    return actor_has_fact(a, ACTOR_HAS_CLIENTS);
}

static inline bool actor_has_transfers(const struct actor *a)
{
    return actor_has_fact(a, ACTOR_HAS_TRANSFERS);
}

/* Whether the process owes deferred replies. Sequentially consistent: pairs with deferred_reply_unlink (see lru.h). */
static inline bool actor_has_deferred(const struct actor *a)
{
    return (atomic_load_explicit(&a->facts, memory_order_seq_cst) & ACTOR_HAS_DEFERRED) != 0;
}

/* Whether an idle process is exempt from passivation. */
static inline bool actor_has_listeners(const struct actor *a)
{
    return actor_is_member(a) || actor_has_clients(a) || actor_has_transfers(a);
}

static inline enum actor_phase actor_phase_of(const struct actor *a)
{
    return (enum actor_phase)(atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_PHASE);
}

/* RUNNING changes only to DORMANT or TENTATIVE, any other phase only to RUNNING. Owner only; other flags may race. */
static inline void actor_set_phase(struct actor *a, enum actor_phase to)
{
    const enum actor_phase from = actor_phase_of(a);
    assert(from == PHASE_RUNNING ? to == PHASE_DORMANT || to == PHASE_TENTATIVE : to == PHASE_RUNNING);
    atomic_fetch_xor_explicit(&a->flags, (uint16_t)(from ^ to), memory_order_relaxed);
}

static inline bool actor_is_fresh(const struct actor *a)
{
    return (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_FRESH) != 0;
}

/* Whether the module's state exists, or is being initialized. */
static inline bool actor_has_started(const struct actor *a)
{
    const enum actor_phase phase = actor_phase_of(a);
    return phase == PHASE_RUNNING || phase == PHASE_TENTATIVE;
}

static inline bool actor_is_tentative(const struct actor *a)
{
    return actor_phase_of(a) == PHASE_TENTATIVE;
}

static inline void actor_confirm(struct actor *a)
{
    if (actor_is_tentative(a))
        actor_set_phase(a, PHASE_RUNNING);
}

static inline bool actor_is_dormant(const struct actor *a)
{
    return actor_phase_of(a) == PHASE_DORMANT;
}

static inline bool actor_is_overdue(const struct actor *a)
{
    return (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_OVERDUE) == ACTOR_OVERDUE;
}

static ON_PATH uint64_t actor_number(const struct actor *a)
{
    return (uint64_t)atomic_load_explicit(&a->serial, memory_order_relaxed) << 32 | a->slot;
}

/* Returns the number of messages in the mailbox. Each counter has one writer at a time, which saves a message two
 * atomic additions. Acquire: pairs with actor_count_taken, so that the difference is never negative. */
static ON_PATH uint32_t actor_queued(const struct actor *a)
{
    const uint32_t taken = atomic_load_explicit(&a->taken, memory_order_acquire);
    return atomic_load_explicit(&a->pushed, memory_order_relaxed) - taken;
}

/* Counts a pushed message. Call it under the stripe lock, before the owner can see the message. */
static ON_PATH void actor_count_pushed(struct actor *a)
{
    atomic_store_explicit(&a->pushed, atomic_load_explicit(&a->pushed, memory_order_relaxed) + 1, memory_order_relaxed);
}

/* Counts a message that leaves the mailbox (change is 1), or that the owner puts back into it (-1). */
static ON_PATH void actor_count_taken(struct actor *a, int change)
{
    const uint32_t taken = atomic_load_explicit(&a->taken, memory_order_relaxed);
    atomic_store_explicit(&a->taken, taken + (uint32_t)change, memory_order_release);
}

/* Takes ownership of an idle actor. Acquire: pairs with actor_rest, to see the previous handler's writes. */
static inline bool actor_acquire(struct actor *a)
{
    struct message *idle = INBOX_IDLE;
    return atomic_compare_exchange_strong_explicit(&a->inbox, &idle, INBOX_RUNNING, memory_order_acquire,
                                                   memory_order_relaxed);
}

/* Like actor_acquire, but reads first, to avoid the cost of a failing compare-exchange on a busy actor. */
static ON_PATH bool actor_acquire_if_idle(struct actor *a)
{
    return atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_IDLE && actor_acquire(a);
}

/* Adds m to the inbox, which then owns it. The caller holds the stripe lock, and must enqueue the actor if and only if
 * this returns true (it was idle). Release: pairs with actor_take. Acquire: pairs with actor_rest. */
static ON_PATH bool actor_push(struct actor *a, struct message *m)
{
    struct message *head = atomic_load_explicit(&a->inbox, memory_order_relaxed);
    actor_count_pushed(a);
    actor_set_fact(a, ACTOR_HAS_OPEN_PACK, m->kind == MESSAGE_PACK);
    do {
        m->item.next = inbox_is_empty(head) ? NULL : (struct deferred *)head;
    } while (!atomic_compare_exchange_weak_explicit(&a->inbox, &head, m, memory_order_acq_rel, memory_order_relaxed));
    perturb();
    return head == INBOX_IDLE;
}

/* Empties the inbox into a list, oldest first, which the caller appends to `pending`. Owner only. */
static inline struct message *actor_take(struct actor *a)
{
    if (atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_RUNNING)
        return NULL;
    perturb();
    struct message *m = atomic_exchange_explicit(&a->inbox, INBOX_RUNNING, memory_order_acq_rel);
    struct message *list = NULL;
    while (m != NULL) {
        struct message *older = (struct message *)m->item.next;
        m->item.next = (struct deferred *)list;
        list = m;
        m = older;
    }
    return list;
}

/* Moves the inbox to the end of `pending`, in time linear in the length of both. Owner only. */
static inline void actor_take_all(struct actor *a)
{
    struct message **end = &a->pending;
    while (*end != NULL)
        end = (struct message **)&(*end)->item.next;
    *end = actor_take(a);
}

/* Dequeues the oldest message, or returns NULL. Owner only, with no lock held. w: the running worker or NULL. */
static ON_PATH struct message *actor_next_on(struct actor *a, struct worker *w)
{
    struct message *m = NULL;
    while (m == NULL && (a->pending != NULL || (a->pending = actor_take(a)) != NULL)) {
        m = a->pending;
        actor_count_taken(a, 1);
        if (m->kind == MESSAGE_PACK) {
            m = pack_take(w, a);
            continue;
        }
        a->pending = (struct message *)m->item.next;
        if (__builtin_expect(atomic_load_explicit(&a->late_posts, memory_order_relaxed) > 0, 0) && message_is_post(m))
            atomic_fetch_sub_explicit(&a->late_posts, 1, memory_order_relaxed);
        if (__builtin_expect(m->kind == MESSAGE_SHORT, 0))
            m = fanout_expand(w, m);
    }
    if (m != NULL)
        message_set_owed(m, true);
    return m;
}

static inline struct message *actor_next(struct actor *a)
{
    return actor_next_on(a, NULL);
}

/* Makes m the next message. Owner only. */
static ON_PATH void actor_put_first(struct actor *a, struct message *m)
{
    m->item.next = (struct deferred *)a->pending;
    a->pending = m;
    actor_count_taken(a, -1);
}

/* Gives up ownership; `pending` must be empty. Fails, keeping ownership, if a message has arrived. Sequentially
 * consistent for lru_note_rest, which must follow. */
static inline bool actor_rest(struct actor *a)
{
    struct message *running = INBOX_RUNNING;
    perturb();
    return atomic_compare_exchange_strong_explicit(&a->inbox, &running, INBOX_IDLE, memory_order_seq_cst,
                                                   memory_order_relaxed);
}

static inline void actor_trap_exits(struct actor *a, bool traps)
{
    if (traps)
        atomic_fetch_or_explicit(&a->flags, ACTOR_TRAPS, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_TRAPS, memory_order_relaxed);
}

#endif
