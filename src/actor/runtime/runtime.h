/* The actor runtime of one node: its workers, tables and limits, and the hooks that upper layers install.
 *
 * docs/internals/threads.md has the lock order. No user code runs while a lock of the runtime is held. */
#ifndef ACTOR_RUNTIME_RUNTIME_H
#define ACTOR_RUNTIME_RUNTIME_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/node.h>
#include <mesh/term.h>

#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/offer.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/client_hooks.h"
#include "actor/runtime/crash/crash_drain.h"
#include "actor/runtime/fetch_hooks.h"
#include "actor/runtime/hazards/hazards.h"
#include "actor/runtime/message/backlog.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/samples.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/process/registered.h"
#include "actor/runtime/routing/lease.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/scheduler/background.h"
#include "actor/runtime/scheduler/helpers.h"
#include "actor/runtime/scheduler/pressure.h"
#include "actor/runtime/scheduler/sleepers.h"
#include "actor/runtime/scheduler/usage.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "actor/runtime/state_ops.h"
#include "actor/runtime/ties/tie_record.h"
#include "base/containers/backoff.h"
#include "base/containers/id_table.h"
#include "base/containers/pids.h"
#include "base/containers/slab.h"
#include "base/containers/stack.h"
#include "base/util/defs/send_rank.h"
#include "base/util/log/log.h"
#include "base/util/siphash.h"
#include "base/util/threads/lock.h"
#include "base/util/threads/shortage.h"
#include "base/util/threads/threads.h"

struct absent_table;
struct call_server;
struct coroutine;
struct crash_groups;
struct deadlock_probe;
struct durable;
struct limits;
struct quarantine;
struct reloads;
struct route;
struct thread_slot;
struct signal;
struct simulation;
struct state_pins;
struct spans;
struct state;
struct trim;
struct worker;

/* Hooks into the cluster, for messages whose shard this node does not hold. Set before the first call. If take is NULL,
 * such messages fail with MESH_EMOVED.
 *
 * `take` is called without a lock; w is the running worker, after worker_enter, or NULL. On success the hook owns
 * r->message, and later passes it to route_to_id, ticket_end or message_unref. It must not keep r, or anything else
 * that r points to. r->origin is ROUTE_FROM_SENDER or ROUTE_FROM_MAILBOX. */
struct routing_hooks {
    void *context;
    int (*take)(void *context, struct worker *w, const struct route *r);
    /* Set on a hidden node, in place of all other hooks: takes a message for an absent class, as `take` does. */
    int (*forward)(void *context, struct worker *w, const struct route *r);
    /* Gets the outcome of a peer's call (incoming.h), as a peer_done_fn does, but straight from its message. */
    void (*reply)(struct message *call, int error);
    /* Tells the peer to route its call again. It is called instead of `reply`. */
    void (*return_call)(struct message *call);
    /* Whether the link of a peer's call is down. May be called with a spin lock, and only before the outcome. */
    bool (*is_caller_down)(const struct message *call);
    /* Sends a copy of a deadlock probe to the node that has the process of an id, if there is one. May be NULL. */
    void (*send_probe)(void *context, const struct class *class, mesh_bytes id, const struct deadlock_probe *q);
    /* Sends a copy of a deadlock probe to the node of the server that r calls. */
    void (*send_server_probe)(void *context, const struct route *r, const struct deadlock_probe *q);
    /* Whether earlier requests for an id may still wait in the cluster layer, so that a new request must go through
     * `take` to stay behind them. Called only while `waiting` is not 0. */
    bool (*has_waiting)(void *context, const struct class *class, mesh_bytes id);
    /* Called when a closed mailbox that has refused a request is reopened or removed. */
    void (*reopened)(void *context, const struct class *class, uint32_t shard);
    /* Whether any node of the cluster has a capability. Called without a lock. */
    bool (*has_capability)(void *context, const char *name);
    /* Takes the credit for a new cast or info to a remote server. Returns MESH_EBUSY if the server is crowded and has
     * given no credit. Called without a lock, and only while `accounts` is not 0. */
    int (*take_credit)(void *context, const struct call_server *to);
    /* Admits a cast that a durable step will send later, and takes its credit. False: the link to its holder is full,
     * or its receiver is crowded. Called without a lock. */
    bool (*admit_cast)(void *context, struct class *class, mesh_bytes id, size_t bytes);
    /* Slows down a peer if the local process `number` is crowded (backlog.h). name is the registered name that the peer
     * has sent to, or has NULL data. Called without a lock. May be NULL. */
    void (*check_crowd)(void *context, mesh_bytes peer, uint64_t number, mesh_bytes name);
    uint64_t hash; /* identifies this node in deadlock probes */
    /* Counts the requests that wait in the cluster layer. The decrement after a delivery is a release, which pairs with
     * the acquire in routing_has_waiting. */
    _Atomic uint32_t waiting;
    _Atomic uint32_t accounts; /* counts the remote receivers for which senders need credit. Relaxed */
    _Atomic bool has_sent;     /* see routing_note_sent */
};

/* Notes, after it was sent, a message other than a cast by id that may still be on a link when its sender moves. The
 * next move then waits for all links (node/core/calls/barrier.h). Relaxed: a link's lock orders the messages. */
static inline void routing_note_sent(struct routing_hooks *e)
{
    if (!atomic_load_explicit(&e->has_sent, memory_order_relaxed))
        atomic_store_explicit(&e->has_sent, true, memory_order_relaxed);
}

/* Whether routing_note_sent was called since the last call of this function. */
static inline bool routing_take_sent(struct routing_hooks *e)
{
    return atomic_exchange_explicit(&e->has_sent, false, memory_order_relaxed);
}

static inline bool routing_has_accounts(struct routing_hooks *e)
{
    return __builtin_expect(atomic_load_explicit(&e->accounts, memory_order_relaxed) != 0, 0);
}

/* Admits a new cast or info to a remote server, or returns MESH_EBUSY if the server is crowded. */
static inline int routing_take_credit(struct routing_hooks *e, const struct call_server *to)
{
    return routing_has_accounts(e) ? e->take_credit(e->context, to) : MESH_OK;
}

/* Whether has_waiting could be true for any id. Any thread. */
static ON_PATH bool routing_has_waiting(struct routing_hooks *e)
{
    return __builtin_expect(atomic_load_explicit(&e->waiting, memory_order_acquire) != 0, 0);
}

/* Hooks for messages, monitors and links to remote processes. Set before the first call. If they are NULL, every remote
 * process counts as dead, with the reason :noconnection.
 *
 * Links and monitors identify processes by number, so a linked or monitored remote process gets a local *proxy pid*.
 * That is valid while a relation or a message uses it, and is never reused. Messages from it are ordinary signals.
 *
 * All hooks are called without a lock, on any thread, and do not suspend. */
struct remote_hooks {
    void *context;
    /* Whether the link to a node has room for a message with this many bytes of payload; true if there is no link. Call
     * it before sending an info or a cast, which the other hooks queue unchecked. Takes only leaf locks. */
    bool (*admit)(void *context, mesh_bytes node, size_t bytes, enum send_rank rank);
    /* Sends an info, or an exit signal that is not from a link. signal->from: the sender, or 0. MESH_EBUSY: too many
     * messages wait for a connection; MESH_EINVAL: the pid is invalid; MESH_ENOMEM. */
    int (*send)(void *context, const mesh_pid *pid, const struct signal *signal);
    /* Returns the proxy pid of a process, or 0. */
    uint64_t (*find)(void *context, const mesh_pid *pid);
    /* Sends a MESSAGE_MONITOR or MESSAGE_LINK, and sets *number to the proxy pid. Fails without effect like `send`, or
     * with MESH_ELIMIT if there are too many relations. */
    int (*relate)(void *context, const mesh_pid *pid, const struct signal *signal, uint64_t *number);
    /* Sends a DEMONITOR, UNLINK, DOWN or EXIT to a proxy pid. Succeeds even if the relation is gone. */
    int (*signal)(void *context, uint64_t number, const struct signal *signal);
    /* Called when an UNLINK or a link's EXIT from a proxy pid has been handled or refused. Until then the link must be
     * kept, because the receiver may look it up. */
    void (*settled)(void *context, uint64_t number);
    /* Calls a server on behalf of the process `from` (0: none), or casts if m is NULL. Takes m and w like
     * routing_hooks.take, and sets *number to identify the call. Fails like `send`, with MESH_ESTOPPING, or with
     * MESH_EBUSY if too many calls are pending or the link has no room for a call. */
    int (*call)(void *context, struct worker *w, const struct call_server *to, uint64_t from, struct message *m,
                uint64_t *number);
    /* Encodes a remote call's id, for find_call_monitor on the server's node. Fails with MESH_ENOPROCESS if the call
     * has ended, or with MESH_ENOMEM. */
    int (*put_call_id)(void *context, uint64_t number, mesh_buf *out);
    /* Finds the monitor (`from` and `ref` of the message) under which a remote call arrived. False: there is none. */
    bool (*find_call_monitor)(void *context, mesh_term call_id, uint64_t *from, uint64_t *ref);
    /* Cancels a call whose caller has given up. */
    void (*abandon)(void *context, struct worker *w, uint64_t number);
};

struct runtime {
    /* Constant after runtime_init. */
    mesh_node_options options; /* with all defaults filled in */
    char name[MESH_NAME_SIZE];
    size_t name_size;       /* the length of `name`, including its NUL */
    uint32_t creation;      /* a random number in each pid that tells this run of the node from others, as in Erlang */
    struct siphash_key key; /* the secret hash key of the id table */
    uint32_t max_relations; /* the most monitors, groups or topics per process: RELATIONS_MAX, except in tests */
    struct worker *workers;
    uint32_t worker_count;
    struct state_kinds kinds;
    struct tie_hooks ties;
    struct state *state; /* the data of the snapshot layer, which the runtime does not access (actor/state/state.h) */
    struct durable *durable; /* the data of the durable layer, likewise opaque (actor/durable/durable.h) */
    uint64_t started_ns;
    uint64_t wall_ns;              /* the Unix time at which clock_now_ns was 0, as measured at the start */
    void *owner;                   /* the mesh_node that contains this runtime */
    struct simulation *simulation; /* the test kit, which runs the workers on one thread; NULL outside it */
    struct routing_hooks routing;
    struct remote_hooks remote;
    struct client_hooks clients;
    struct fetch_hooks fetches;

    struct logger log;
    bool uses_log_queue;             /* runtime_start has opened the log queue, so runtime_fini must close it */
    struct limits *limits;           /* counts how often each limit was reached (base/util/log/limits.h) */
    struct log_limit log_bad_values; /* limits the warnings about invalid values, of a client or of the program */
    struct log_limit log_unanswered; /* limits the warnings about handlers' calls that time out */
    struct log_limit log_overdue;    /* limits the warnings about processes that delay a move or a reload (overdue.c) */
    struct log_limit log_cycles;     /* limits the reports of deadlocks */
    struct log_limit log_crashes, log_errors; /* limit the other warnings, and the errors, about single processes */
    struct log_limit log_refusals, log_tasks; /* limit the reports of refused messages, and of failed C++ tasks */
    struct log_limit log_conversions;         /* limits the warnings about values that would change when read back */
    struct id_table table;                    /* all processes, by class and id */
    struct pids pids;
    _Alignas(64) struct slab_pool cells;  /* the memory of actors */
    _Alignas(64) struct slab_pool arrays; /* the memory of the id table and the shard lists */
    _Alignas(64) struct message_pool messages;
    _Alignas(64) struct backlog backlog;
    struct usages usages;
    struct trim *trim;
    struct stack_pool stacks;
    struct threads worker_threads; /* run the workers; includes spares that take over from overrunning handlers */
    struct threads threads;        /* run the node's own jobs. Code that uses this pool directly must limit its jobs */
    struct helpers helpers;
    struct backgrounds backgrounds;
    _Alignas(64) struct backoff backoff;
    struct crash_groups *crash_groups;
    struct quarantine *quarantine; /* the ids whose handlers have crashed a node (crash/quarantine.h) */
    struct reloads *reloads;       /* the record of reloads (reload/versions.h); NULL unless the node is reloadable */
    struct state_pins *pins;
    struct lru lru;
    struct absent_table *absent;
    struct registered registered;
    struct capability *_Atomic supervised; /* the capability of supervised processes; created on first use */
    pthread_mutex_t supervised_lock;       /* guards the creation of `supervised`, and pending_specs */
    struct pending_spec *pending_specs; /* the specifications of supervisors that are starting (supervisor_start.c) */
    struct watchdog watchdog;
    struct samples samples;
    struct crash_state crash;
    struct hazards hazards;
    struct offer_queue offers;
    /* The lobbies (lobby.h), in one list for each stripe of `table`, guarded by that stripe's lock. */
    struct lobby **lobbies;
    struct spin deferred_replies[DEFERRED_REPLY_LOCKS];
    _Atomic uint32_t departures; /* changes whenever callers may have stopped waiting (deferred_reply_note_departure) */

    /* The registry of classes.h. Written under `lock`. Nothing is freed, so the atomic links are read without it. */
    pthread_mutex_t lock;
    struct module *modules;
    _Atomic(struct capability *) capabilities; /* the list of capabilities, without the retired ones */
    struct hash_table capabilities_by_name;    /* all capabilities, including the retired ones */
    struct shard_table_pool shard_tables;
    uint32_t module_count;
    uint32_t classes_listed;                 /* the number of classes that have an index */
    _Atomic uint32_t class_count;            /* the number of indexes that were ever used */
    _Atomic(struct class *) *class_by_index; /* all classes by index (CLASSES_MAX entries), for runtime_class_at */
    _Atomic(struct class *) buckets[CLASS_BUCKETS];
    _Atomic(struct class *) recent_classes[CLASS_CACHE]; /* the lock-free class cache for threads that run no worker */
    _Atomic uint32_t known; /* counts added modules and capabilities; a change outdates cached absent classes */

    /* Read by every call and rarely written, so kept apart from the counters below. */
    _Alignas(64) _Atomic bool stopping; /* new calls are refused */
    _Atomic uint32_t leaving;           /* the number of drains, stops and removals of capabilities in progress */
    struct lease lease;
    _Atomic bool ending;                 /* tells the worker threads to exit */
    _Atomic uint32_t partition_tick;     /* the tick at which a network partition began; 0: there is none */
    _Atomic uint32_t quarantine_records; /* the number of quarantine records; while it is 0, lookups are skipped */
    _Atomic bool passivates;             /* some class has an idle timeout */
    _Atomic uint64_t round_ns;           /* the period of the passivation scan */
    _Atomic(struct class_stats *) *shared_stats; /* by class index, the statistics that plain threads count (stats.h) */
    _Atomic(struct spans *) spans; /* collects handlers' trace spans (tracing.h). Set once; NULL: none are recorded */

    _Alignas(64) struct spin coroutines_lock;
    struct coroutine **coroutines; /* all coroutines by index; coroutine_count entries are filled */
    uint32_t coroutine_count;
    uint32_t coroutine_max;           /* the most coroutines that user code may occupy by waiting */
    uint32_t coroutine_capacity;      /* coroutine_max plus a reserve for the node's own waits (coroutine.h) */
    _Atomic uint32_t coroutines_live; /* the coroutines in use; written under coroutines_lock. Relaxed */
    struct coroutine *coroutines_free;

    struct spin thread_slots_lock;
    struct thread_slot *thread_slots; /* all thread slots, in a list that only grows */

    /* These fields are read whenever a process is enqueued, and written only by idle workers or to end a pause. */
    _Alignas(64) _Atomic uint32_t polling; /* index + 1 of the spinning worker; 0: none */
    _Atomic uint32_t sleepers;             /* the number of workers that sleep until they are woken */
    /* Workers may continue to pause while messages gather; worker_end_pauses clears it. Relaxed. */
    _Atomic bool gathers;
    /* The workers that `sleepers` counts, and those that sleep for at most NAP_NS. */
    _Alignas(64) struct sleepers asleep;

    /* Calls from plain threads, such as the gateway's, write these fields. They share a cache line to save misses. */
    _Alignas(64) _Atomic uint64_t async; /* asynchronous calls that are not complete */
    _Atomic uint64_t callers; /* counts the plain threads in a call, and other threads that a stop must wait for */
    _Atomic uint64_t started; /* processes that plain threads have started; workers count their own */
    _Atomic uint32_t next;    /* round-robin counter for work from plain threads */

    /* Each group below is written often, and by different threads, so each has its own cache line. */
    _Alignas(64) _Atomic uint32_t on_durable; /* coroutines that wait for a durable process to reply or start */
    _Alignas(64) _Atomic uint64_t limited;    /* counts live processes against max_processes, if that is set */
    _Alignas(64) _Atomic uint64_t refs;       /* the last number that was given to a reference or a timer */
    _Alignas(64) _Atomic uint64_t tasks;      /* tasks that have not ended */
    _Atomic uint32_t services;                /* the running tasks from mesh_spawn_service. Relaxed */
    _Alignas(64) _Atomic uint64_t blocking;   /* functions that block a helper thread */
    _Atomic uint32_t probes;                  /* deadlock probes queued at workers */
    _Atomic uint64_t stuck;                   /* handlers that were reported as stuck */
    _Alignas(64) _Atomic uint64_t epoch;      /* the latest epoch that was returned or observed: epochs.h */
    _Atomic uint64_t ahead_us;                /* how far the epoch clock has jumped ahead of the node's own, in total */
    _Atomic uint64_t min_token;               /* a lower bound for the fencing tokens of all shards */

    struct discards discards;
    _Alignas(64) struct pressure pressure;
};

/* Whether the node is draining, stopping, or removing a capability. Each increments `leaving` before it can cause an
 * error, and decrements it at its end. Relaxed: the lock or flag that causes the error also publishes the count. */
static inline bool runtime_is_leaving(const struct runtime *rt)
{
    return __builtin_expect(atomic_load_explicit(&rt->leaving, memory_order_relaxed) != 0, 0);
}

static inline void runtime_count_leaving(struct runtime *rt, int change)
{
    atomic_fetch_add_explicit(&rt->leaving, (uint32_t)change, memory_order_relaxed);
}

/* Initializes a runtime in place. Call runtime_fini even after MESH_ENOMEM, MESH_ESYSTEM or MESH_EINVAL. */
int runtime_init(struct runtime *rt, const mesh_node_options *options);

/* Starts the workers and the watchdog. MESH_ESYSTEM: a thread could not be created. */
MUST_CHECK int runtime_start(struct runtime *rt);

/* Refuses new calls, ends all processes, and waits for them and for tasks and calls. Call it from a plain thread.
 * Returns MESH_ESTUCK after drain_ms without progress, and may then be called again. */
int runtime_stop(struct runtime *rt);

/* Makes every worker run `deliver`, which must free the message that p is part of. Skips workers if out of memory. */
void runtime_defer_to_all(struct runtime *rt, void (*deliver)(struct worker *w, struct deferred *p));

/* The next three functions are parts of runtime_stop, for the emergency drain. */

/* Ends the hold on every shard, and asks all processes to end. That interrupts their suspended handlers. */
void runtime_close_shards(struct runtime *rt);

/* Refuses new calls, and waits until until_ns for those of plain threads and mesh_call_async. Interrupts no call. */
void runtime_finish_calls(struct runtime *rt, uint64_t until_ns);

/* Like runtime_stop, but gives up after timeout_ms, and does not wait for processes that have crashed. */
void runtime_end_processes(struct runtime *rt, uint32_t timeout_ms);

/* Ends the threads of a stopped runtime. Call it at most once. */
void runtime_end_threads(struct runtime *rt);

/* Ends the threads if they still run, and frees the runtime's memory. */
void runtime_fini(struct runtime *rt);

/* Returns the approximate number of live processes, which is never 0 while one lives. Thread-safe. */
uint64_t runtime_live(struct runtime *rt);

/* Returns a unique number for a reference or timer. Thread-safe. */
uint64_t runtime_ref(struct runtime *rt);

/* Convert between local pids and their numbers. The number of a remote or invalid pid is 0. */
void runtime_pid(const struct runtime *rt, uint64_t number, mesh_pid *pid);
uint64_t runtime_number(const struct runtime *rt, const mesh_pid *pid);

/* Convert between local references and their numbers. */
void runtime_make_ref(const struct runtime *rt, uint64_t number, mesh_ref *ref);
uint64_t runtime_ref_number(const struct runtime *rt, const mesh_ref *ref);

#endif
