/* The actor (one running process), with its class, capability and shard.
 *
 * Only one thread at a time owns an actor and handles its messages. The inbox word encodes both the queue and the
 * ownership: INBOX_IDLE means no owner, and INBOX_RUNNING an owner and no new messages. Any other value is the newest
 * message of a list; the actor then has an owner or is in a run queue. The thread that changes the word from INBOX_IDLE
 * becomes the owner or enqueues the actor, and only the owner sets it back. So handlers of one actor never overlap, and
 * a call to an idle actor needs no queue.
 *
 * Messages are pushed under the lock of the actor's stripe in the id table. An actor is removed under the same lock, by
 * its owner, so no thread pushes to a freed actor. An idle actor can be acquired without the lock (hints.h), because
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

struct const_methods;
struct layout;
struct module_versions;
struct shard_table;
struct usage;

/* A registered module: a copy of the user's definition. */
struct module {
    mesh_module ops;      /* the callbacks that the runtime calls, including all wrappers; owns its name */
    mesh_module given;    /* `ops` without the wrappers that check guard bytes (guard.h) */
    mesh_module declared; /* the definition as registered, without the wrappers of guard.h and typed_state.h */
    /* The module's own handler for the infos that are not returned posts. */
    int (*handle_other_info)(mesh_process *, void *, mesh_term);
    struct build build; /* identifies the binary that contains the module's handlers */
    uint32_t index;
    uint8_t pointers; /* the kinds of pointers in the state, as flags like FIELDS_COPIED (base/term/fields/fields.h) */
    bool is_plain;    /* a typed method may take the fast path: no state values need copying, and guard_states is off */
    bool takes_frames_directly; /* the module has `methods`, and no wrapper of its handlers needs to see their frames */
    bool has_unsaved;           /* the state has members that its snapshots leave out */
    /* `durable` as registered. It may be MESH_DURABLE_UNSET_, whereas the three definitions above have true or
     * false. */
    int durable_setting;
    _Atomic(mesh_term *) defaults; /* owned: the snapshot of a new state, once it is needed (typed/defaults.h) */
    bool watches_pointers; /* callbacks need pointers_is_temporary: for unsaved strings or lists, or for guard_states */
    /* Owned: the layout of the state's pointers; NULL unless `pointers` has a flag of FIELDS_KEPT. */
    struct layout *layout;
    struct const_methods *const_methods; /* owned; NULL unless the state has lists */
    /* Set by crash_limit_repeats to skip a callback that keeps crashing. Relaxed: a stale read costs one more crash. */
    atomic_bool skips_snapshot, skips_terminate;
    const void *_Atomic complete_rows[16]; /* a cache of the types that module_check_row has accepted. Relaxed */
    _Atomic uint64_t held_results;    /* counts unreleased call results, to report leaks. Relaxed: read after a stop */
    struct method_table *methods;     /* owned; NULL unless it is a typed C actor */
    struct module_versions *versions; /* the versions that `ops` forwards to; NULL unless reloadable (versions.h) */
    struct schema_build *schemas;     /* the schemas of the types that the module saves; NULL if none are checked */
    struct module *next;
};

/* Whether a module is durable only because its node has a store. */
static inline bool module_is_durable_by_default(const struct module *m)
{
    return m->ops.durable && m->durable_setting == MESH_DURABLE_UNSET_;
}

/* This node's state for one shard of a capability: whether the node holds it, and the list of its actors. */
struct local_shard {
    struct spin lock;  /* guards all fields; nests inside a stripe lock */
    _Atomic bool held; /* this node holds the shard, so processes may start. Also read without the lock */
    bool guarded;      /* the previous holder may still run some processes, so each start needs route.start_epoch */
    bool paused;       /* some processes have ACTOR_PAUSED */
    bool stalls;       /* some processes may have ACTOR_STALLED */
    uint32_t count;    /* the number of live processes. Stored atomically, like `actors`, for route_fetch's prefetch */
    uint32_t capacity;
    struct actor **actors; /* the shard's processes, unordered; actor->place is each one's index */
    uint64_t epoch;        /* the epoch (a hybrid timestamp) at which this node began to hold the shard */
    uint64_t token;        /* the shard's fencing token, if it was raised above `epoch` (epochs.h) */
};

/* The built-in capability of supervisors and their children. */
#define SUPERVISED_CAPABILITY "mesh_supervised"

/* A capability (a named set of shards in which processes run) that this node has, or had until it was removed. */
struct capability {
    struct hash_node hashed; /* in runtime->capabilities_by_name; must be first */
    char *name;
    uint32_t shards;
    bool supervised;                /* only supervisors start its processes: no passivation, snapshots or restarts */
    _Atomic bool closing;           /* the capability accepts no new work, but finishes its current work (closing.h) */
    _Atomic bool needs_search;      /* the store must still be searched for durable processes of this capability */
    _Atomic uint32_t outdated_tick; /* when merge_outdate last ran, in ticks. Relaxed: ordered by the shard's lock */
    _Atomic(struct shard_table *) table; /* the shards; NULL while the capability is removed (classes.h) */
    struct local_shard vacant;           /* stands in for every shard while `table` is NULL; never held */
    struct class *classes;               /* the capability's classes, linked by `sibling`; guarded by runtime->lock */
    struct usage *usage;                 /* owned: the capability's use of the node's resources (usage.h) */
    _Atomic(struct capability *) next;
};

/* The reasons for which the node may passivate a class's idle processes. */
enum class_eviction {
    EVICTS_NEVER,         /* the processes have a state without snapshots, and their module does not accept its loss */
    EVICTS_FOR_PROCESSES, /* only for an idle timeout or max_processes (lru.h), which the program has set */
    EVICTS_FOR_MEMORY,    /* also when memory is short (pressure.h): a passivation frees memory, and loses no data */
};

/* A module in a capability: the settings that all its processes share. */
struct class
{
    struct capability *capability;
    const struct module *module;
    uint64_t salt;      /* mixed into the hash of an id */
    uintptr_t state_at; /* offset of the state in an actor, which may include ACTOR_NO_STATE */
    uint32_t id_at;
    uint32_t guard_bytes;   /* the number of guard bytes between the state and the id, to detect overruns (guard.h) */
    _Atomic uint32_t index; /* selects the class's statistics and cached routes; read it with class_index_of */
    _Atomic uint32_t max_mailbox;     /* a reload may change this and the next two fields */
    _Atomic uint32_t idle_timeout_ms; /* MESH_NEVER if the class's processes have no idle timeout */
    _Atomic uint8_t eviction;         /* an enum class_eviction */
    bool reloadable; /* the state is allocated apart from the actor, so a reload can replace it (versions.h) */
    bool durable;    /* the class's processes are durable, so calls to them wait for a store */
    bool is_checked; /* the node checks this class's handlers for hazards (the option guard_states) */
    bool absent;     /* this node lacks the module or the capability: see absent.h */
    uint32_t known; /* for an absent class: runtime->known at its creation. The class is outdated once the two differ */
    const struct state_ops *state_ops;
    mesh_bytes module_name, capability_name; /* borrowed from the module and the capability */
    _Atomic(struct class *) next;            /* the next class in the same bucket of runtime->buckets */
    /* Until this tick, the class counts as having senders that wait for room (lobby.c). Relaxed. */
    _Atomic uint32_t paced_until_tick;
    /* Until this tick, the class's full mailboxes still accept calls (route_note_crowd). Relaxed. */
    _Atomic uint32_t crowded_until_tick;
    struct class *sibling; /* the next class of the same capability */
};

/* Returns the index of a class's statistics, back-off and cached routes. Relaxed: it changes only while the class has
 * no processes, to or from CLASS_UNLISTED (classes.h). */
static ON_PATH uint32_t class_index_of(const struct class *class)
{
    return atomic_load_explicit(&class->index, memory_order_relaxed);
}

/* How far an activation has got in starting. The phase begins as NEW or RESTARTING; only actor_set_phase changes it. */
enum actor_phase {
    PHASE_RUNNING,
    /* A live client has started the process, which had no saved state. The process has not accepted the client yet. */
    PHASE_TENTATIVE,
    PHASE_DORMANT,    /* the durable process is loaded, but its module has not started (actor/durable/durable.h) */
    PHASE_NEW = 4,    /* the state is not loaded, and the module has not started */
    PHASE_RESTARTING, /* like NEW, but after an earlier activation: the conditions for a start are checked again */
    PHASE_DELAYED,    /* like NEW, but the process has begun to wait for memory (pressure.h) */
};

enum actor_flags {
    ACTOR_PHASE = 7,          /* the bits that hold the enum actor_phase, so that the fast path tests a single word */
    ACTOR_FRESH = PHASE_NEW,  /* the bit that only NEW, RESTARTING and DELAYED have */
    ACTOR_ENDING = 8,         /* an untrapped exit signal is in the inbox: calls return MESH_ESTOPPING */
    ACTOR_ENDED = 16,         /* the process's monitors and links have been told that it has ended */
    ACTOR_PAUSED = 32,        /* the shard is paused (shard_pause), so requests go to routing.take first */
    ACTOR_SLOW = 64,          /* the process skips the fast path: it is durable, overloaded, or in a strict test */
    ACTOR_SAVED = 128,        /* this activation has saved a snapshot */
    ACTOR_EVICTING = 256,     /* the process is being evicted, and no longer counts against max_processes (lru.h) */
    ACTOR_COMPARES = 512,     /* before its next message, the process must check the store for a later state */
    ACTOR_MEMBER = 1024,      /* the process stays in memory for a group or a topic (registered.h), or a tie (ties.h) */
    ACTOR_CLOSED = 2048,      /* the process is about to move, so the mailbox refuses new requests (route_admit) */
    ACTOR_AWAITED = 4096,     /* the closed mailbox has refused a request; call routing.reopened when it reopens */
    ACTOR_STALLED = 8192,     /* the process is in no run queue until the node's lease is renewed (lease.h) */
    ACTOR_SUPERSEDED = 16384, /* the process runs no more handlers, and forwards its requests (lease.h, overdue.c) */
    ACTOR_TRAPS = 32768,      /* exit signals become infos */
    ACTOR_OVERDUE = ACTOR_ENDING | ACTOR_SUPERSEDED, /* a drain has interrupted the process (overdue.c) */
};

enum actor_fact {
    ACTOR_HAS_CLIENTS = 1,    /* the process has live clients: relations->audience exists */
    ACTOR_HAS_TRANSFERS = 2,  /* an attempt of one of the process's fetches is pending (fetch_hooks.h) */
    ACTOR_FAILED_POST = 4,    /* if durable: the previous activation ended because it failed to handle a post */
    ACTOR_HAS_CHECKPOINT = 4, /* if not durable: this activation or an earlier one has made a checkpoint */
    ACTOR_MAY_RELATE = 8,     /* the mailbox may hold a link or monitor signal, or a call by pid; senders set this */
    ACTOR_HAS_STOPPED = 16,   /* the previous activation ended by mesh_stop or mesh_forget */
    ACTOR_HAS_DEFERRED = 32,  /* the process owes deferred replies; written under their lock (deferred_reply.h) */
    /* The newest message is a pack that senders may append to (pack.h); senders set this flag. */
    ACTOR_HAS_OPEN_PACK = 64,
    ACTOR_HAS_OFFERS = 128, /* senders may be waiting for room (lobby.h); written under the stripe lock */
    ACTOR_HAS_TIMERS = 256, /* the mailbox may hold timers that the process has set for itself (overtake.h) */
    ACTOR_LATE_CALL = 512,  /* the bits from this one on count the queued calls that have message.is_late */
};

struct relations;

struct actor {
    struct id_table_entry entry; /* must be first */
    uint16_t shard;
    _Atomic uint16_t flags;
    struct class *class;
    /* A thread with a stale hint (hints.h) may read `slot` and `inbox` even after the actor is freed. */
    uint32_t slot;           /* index in the pid table; stored atomically */
    _Atomic uint32_t serial; /* tells apart the users of `slot`; a pid as an integer is serial << 32 | slot */
    _Atomic(struct message *) inbox;
    struct message *pending;   /* the messages taken from the inbox but not yet handled, oldest first; owner only */
    _Atomic uint32_t pushed;   /* counts the messages that enter the mailbox; written under the stripe lock */
    _Atomic uint32_t taken;    /* counts the messages that leave the mailbox; only the owner writes it */
    uint32_t place;            /* index in the shard list; under the shard's lock */
    _Atomic uint32_t last_use; /* when the process last handled a message, in ticks of 2^TICK_SHIFT ns */
    _Atomic uint32_t waiting;  /* the worker and coroutine of the suspended handler (packed by waiting_at), or 0 */
    uint16_t id_len;
    _Atomic uint16_t facts;      /* a set of enum actor_fact flags. Relaxed */
    struct relations *relations; /* links, monitors and the like; usually NULL. Owner only */
};

_Static_assert(sizeof(struct actor) == 72, "what an idle process takes: docs/reference/performance.md");

#define INBOX_RUNNING ((struct message *)1)
#define INBOX_IDLE ((struct message *)2)

static ON_PATH bool inbox_is_empty(const struct message *inbox)
{
    return (uintptr_t)inbox <= (uintptr_t)INBOX_IDLE;
}

/* This bit makes an address invalid. It is set in the state pointer of a module that declares no state, so that an
 * access faults at once instead of damaging the process. Such an address still identifies its process, and costs
 * nothing. */
#define ACTOR_NO_STATE ((uintptr_t)1 << 55)

static ON_PATH void *actor_state(struct actor *a)
{
    return (void *)((uintptr_t)a + a->class->state_at);
}

static inline size_t actor_bytes(const struct class *class, size_t id_len)
{
    return class->id_at + id_len + 1;
}

/* Returns the id, which has id_len bytes and is followed by a NUL. */
static inline char *actor_id(struct actor *a)
{
    return (char *)a + a->class->id_at;
}

/* Whether any of these flags is set. Relaxed. */
static ON_PATH bool actor_has_flag(const struct actor *a, unsigned flags)
{
    return (atomic_load_explicit(&a->flags, memory_order_relaxed) & flags) != 0;
}

static inline bool actor_is_member(const struct actor *a)
{
    return actor_has_flag(a, ACTOR_MEMBER);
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
        atomic_fetch_or_explicit(&a->facts, (uint16_t)fact, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&a->facts, (uint16_t) ~(unsigned)fact, memory_order_relaxed);
}

static ON_PATH unsigned actor_late_calls(const struct actor *a)
{
    return atomic_load_explicit(&a->facts, memory_order_relaxed) / ACTOR_LATE_CALL;
}

/* Stops counting a message that leaves the mailbox, if it is a late call. Owner only. */
static ON_PATH void actor_uncount_late(struct actor *a, struct message *m)
{
    if (__builtin_expect(actor_late_calls(a) == 0, 1) || m->kind != MESSAGE_CALL || !m->is_late)
        return;
    m->is_late = false;
    atomic_fetch_sub_explicit(&a->facts, ACTOR_LATE_CALL, memory_order_relaxed);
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

/* Whether the process has a group, a topic, live clients or a pending fetch. Each exempts it from passivation. */
static inline bool actor_has_listeners(const struct actor *a)
{
    return actor_is_member(a) || actor_has_clients(a) || actor_has_transfers(a);
}

static inline enum actor_phase actor_phase_of(const struct actor *a)
{
    return (enum actor_phase)(atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_PHASE);
}

/* Changes the phase: from RUNNING to DORMANT or TENTATIVE, from NEW to DELAYED, or from any other to RUNNING. Owner
 * only. The XOR keeps the other flags, which other threads may change meanwhile. */
static inline void actor_set_phase(struct actor *a, enum actor_phase to)
{
    const enum actor_phase from = actor_phase_of(a);
    assert(from == PHASE_RUNNING ? to == PHASE_DORMANT || to == PHASE_TENTATIVE
                                 : to == PHASE_RUNNING || (from == PHASE_NEW && to == PHASE_DELAYED));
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

/* Returns the number of messages in the mailbox. Each of the two counters has one writer at a time, so neither needs an
 * atomic addition. Acquire: pairs with actor_count_taken, so that the difference is never negative. */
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
static ON_PATH bool actor_acquire(struct actor *a)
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
static ON_PATH struct message *actor_take(struct actor *a)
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

/* Whether the oldest message is in `pending`, and actor_pop alone suffices to dequeue it. Owner only. */
static ON_PATH bool actor_has_plain_next(const struct actor *a)
{
    const unsigned late_calls = (uint16_t) ~(ACTOR_LATE_CALL - 1U),
                   facts = ACTOR_HAS_TIMERS | ACTOR_HAS_OFFERS | late_calls;
    return a->pending != NULL && (atomic_load_explicit(&a->facts, memory_order_relaxed) & facts) == 0 &&
           a->pending->kind != MESSAGE_PACK && a->pending->kind != MESSAGE_SHORT;
}

static ON_PATH struct message *actor_pop(struct actor *a)
{
    struct message *m = a->pending;
    a->pending = (struct message *)m->item.next;
    actor_count_taken(a, 1);
    message_set_owed(m, true);
    PATH_ASSUME(m != NULL);
    return m;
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
        actor_uncount_late(a, m);
        if (__builtin_expect(m->kind == MESSAGE_SHORT, 0))
            m = fanout_expand(w, m);
    }
    if (m != NULL)
        message_set_owed(m, true);
    return m;
}

/* Like actor_next_on, for code that may change the message or send it on. */
static inline struct message *actor_next(struct actor *a)
{
    struct message *m = actor_next_on(a, NULL);
    if (m != NULL)
        message_end_bare(m);
    return m;
}

/* Makes m the next message. Owner only. */
static ON_PATH void actor_put_first(struct actor *a, struct message *m)
{
    m->item.next = (struct deferred *)a->pending;
    a->pending = m;
    actor_count_taken(a, -1);
}

/* Gives up ownership of the actor; `pending` must be empty. Fails, keeping ownership, if a message has arrived. The
 * caller must then call lru_note_rest, which relies on the sequentially consistent order here. */
static ON_PATH bool actor_rest(struct actor *a)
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
