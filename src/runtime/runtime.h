/* The actor runtime of one node: its workers, tables and limits, and the hooks of the layers above.
 *
 * docs/architecture.md has the lock order. No user code runs while a lock of the runtime is held. */
#ifndef RUNTIME_RUNTIME_H
#define RUNTIME_RUNTIME_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/module.h>
#include <mesh/node.h>
#include <mesh/term.h>

#include "base/lock.h"
#include "base/log.h"
#include "base/siphash.h"
#include "base/threads.h"
#include "containers/backoff.h"
#include "containers/pids.h"
#include "containers/slab.h"
#include "containers/stack.h"
#include "containers/table.h"
#include "runtime/classes.h"
#include "runtime/crash_drain.h"
#include "runtime/deferred_reply.h"
#include "runtime/lease.h"
#include "runtime/lru.h"
#include "runtime/message.h"
#include "runtime/registered.h"
#include "runtime/samples.h"
#include "runtime/state_ops.h"
#include "runtime/watchdog.h"

struct call_server;
struct coroutine;
struct deadlock_probe;
struct durable;
struct route;
struct thread_slot;
struct signal;
struct simulation;
struct spans;
struct state;
struct worker;

/* Where messages go whose shard this node does not hold. The layer above of a node that is part of a cluster sets it
 * before the first call. take NULL: such messages are refused with MESH_EMOVED.
 *
 * take is called without a lock. w: the running worker, entered, or NULL. After MESH_OK r->message is the taker's,
 * which gives it to route_to_id or ticket_end, or drops it by message_unref; after an error it is still the caller's.
 * So are r and what it points to in any case. */
struct routing_hooks {
    void *context;
    int (*take)(void *context, struct worker *w, const struct route *r);
    /* Sends a copy of a question about a ring of calls (deadlock.h) to the node that has the process of an id, or does
     * nothing. The question stays the caller's. NULL: there is no other node. */
    void (*send_probe)(void *context, struct worker *w, const struct class *class, mesh_bytes id,
                       const struct deadlock_probe *q);
    /* The same to the node of a server that was called by pid, by this route. */
    void (*send_server_probe)(void *context, const struct route *r, const struct deadlock_probe *q);
    /* Whether earlier requests for an id may wait with `take`, so that a new one has to follow them there. Asked only
     * while `waiting` is not 0. */
    bool (*has_waiting)(void *context, const struct class *class, mesh_bytes id);
    /* A closed mailbox in this shard that has refused a request is open again, or gone. */
    void (*reopened)(void *context, const struct class *class, uint32_t shard);
    uint64_t hash; /* stands for this node in such questions */
    /* Decremented with release after a request was delivered; pairs with the acquire in elsewhere_has_any. */
    _Atomic uint32_t waiting;
};

/* Whether has_waiting could be true for any id. Any thread. */
static inline bool routing_has_waiting(struct routing_hooks *e)
{
    return __builtin_expect(atomic_load_explicit(&e->waiting, memory_order_acquire) != 0, 0);
}

/* Processes of other nodes, as those of this node monitor, link and write to them. The layer above of a node that has
 * links to others sets it before the first call. All NULL: every such process is gone, with the reason :noconnection.
 *
 * Bonds know processes by numbers. So a process abroad that one of this node is tied to, in either direction, has a
 * number that stands for it, with PIDS_ABROAD set: for as long as a bond or a message has that number, and for no other
 * process afterwards. What comes from such a process is an ordinary signal.
 *
 * All functions are called without a lock, in any place, and do not suspend. */
struct remote_hooks {
    void *context;
    /* Sends an info, or an exit signal that is not from a link. signal->from: the sending process, or 0. MESH_EBUSY:
     * too much waits for the link to that node; MESH_EINVAL: pid cannot be a process's; MESH_ENOMEM. */
    int (*send)(void *context, const mesh_pid *pid, const struct signal *signal);
    /* The number that stands for a process, or 0 if none does. */
    uint64_t (*find)(void *context, const mesh_pid *pid);
    /* Monitors or links: signal is a MESSAGE_MONITOR or a MESSAGE_LINK, and *number stands for the process from here
     * on. Errors as above, and MESH_ELIMIT: too many are tied. Nothing has happened then. */
    int (*relate)(void *context, const mesh_pid *pid, const struct signal *signal, uint64_t *number);
    /* Any other signal to a process that a number stands for: DEMONITOR, UNLINK; DOWN and EXIT when a process of this
     * node has ended. MESH_OK, also if nothing is left to be told. */
    int (*signal)(void *context, uint64_t number, const struct signal *signal);
    /* A MESSAGE_UNLINK, or a MESSAGE_EXIT by a link, which came from there, has been handled or refused: until then the
     * receiver may look for its link. */
    void (*settled)(void *context, uint64_t number);
    /* Calls a server, in the name of a process (from; 0: of none). m is the call, and the taker's as with struct
     * elsewhere; NULL: it is a cast. w: likewise. *number: what `leave` takes. Errors of `send`, MESH_ESTOPPING, and
     * MESH_EBUSY: too many calls wait for answers. */
    int (*call)(void *context, struct worker *w, const struct call_server *to, uint64_t from, struct message *m,
                uint64_t *number);
    /* Writes what tells such a call from all others: a term for find_asked, on the node of the server. MESH_ENOPROCESS:
     * it has ended; MESH_ENOMEM. */
    int (*put_call_id)(void *context, uint64_t number, mesh_buf *out);
    /* Under which monitor a call has come from another node: `from` and `ref` of its message. False: there is none. */
    bool (*find_call_monitor)(void *context, mesh_term call_id, uint64_t *from, uint64_t *ref);
    /* The caller of such a server has given up. */
    void (*abandon)(void *context, struct worker *w, uint64_t number);
};

struct runtime {
    /* Constant after runtime_init. */
    mesh_node_options options; /* every default filled in */
    char name[MESH_NAME_SIZE];
    size_t name_size;       /* with its NUL */
    uint32_t creation;      /* of the pids */
    struct siphash_key key; /* of the id table */
    struct worker *workers;
    uint32_t worker_count;
    struct state_kinds kinds;
    struct state *state;     /* opaque here: state/state.h */
    struct durable *durable; /* opaque here: durable/durable.h */
    uint64_t started_ns;
    uint64_t wall_ns;              /* the time since 1970 when clock_now_ns was 0, as it was taken at the start */
    void *owner;                   /* the mesh_node */
    struct simulation *simulation; /* runs the workers, one turn after the other; NULL: threads do */
    struct routing_hooks routing;
    struct remote_hooks remote;

    struct logger log;
    struct log_limit log_unanswered; /* of calls that handlers have made */
    struct log_limit log_cycles;     /* of rings of calls */
    struct table table;              /* of processes, by class and id */
    struct pids pids;
    struct slab_pool cells;  /* of actors */
    struct slab_pool arrays; /* of the table and the rows */
    struct message_pool messages;
    struct stack_pool stacks;
    struct threads threads; /* run workers, and what blocks */
    struct backoff backoff;
    struct lru lru;
    struct registered registered;
    struct capability *_Atomic supervised; /* of processes that supervisors start; NULL before the first */
    pthread_mutex_t supervised_lock;       /* making that, and the next */
    struct pending_spec *pending_specs;    /* for supervisors that are starting: supervisor_start.c */
    struct watchdog watchdog;
    struct samples samples;
    struct crash_state crash;
    struct spin deferred_replies[DEFERRED_REPLY_LOCKS]; /* see debts.h */

    /* Modules, capabilities and classes: see classes.h. Written under the lock, and only added to, so that the buckets
     * are read without it. */
    pthread_mutex_t lock;
    struct module *modules;
    struct capability *capabilities;
    struct module *absent_modules; /* those that this node lacks: names alone */
    struct capability *absent_capabilities;
    uint32_t module_count, capability_count;
    _Atomic uint32_t class_count;
    struct class **class_by_index; /* CLASSES_MAX; a place is filled before class_count counts it */
    _Atomic(struct class *) buckets[CLASS_BUCKETS];
    _Atomic(struct class *) absent[CLASS_BUCKETS]; /* absent classes */
    _Atomic uint32_t known;                        /* how many modules and capabilities have been added */

    /* Read with each call and hardly ever written: far from what is written often, below. */
    _Atomic bool stopping; /* new calls are refused */
    struct lease lease;
    _Atomic bool ending;                         /* threads leave their workers */
    _Atomic uint32_t partition_tick;             /* since this tick others may change what is here; 0: nobody does */
    _Atomic bool passivates;                     /* some class has an idle timeout */
    _Atomic uint64_t round_ns;                   /* how often the passivation hand goes round */
    _Atomic(struct class_stats *) *shared_stats; /* CLASSES_MAX; see stats.h */
    _Atomic(struct spans *) spans;               /* of handlers: tracing.h. Set once; NULL: none are recorded */

    struct spin coroutines_lock;
    struct coroutine **coroutines; /* by index: coroutine_max places, of which coroutine_count are filled */
    uint32_t coroutine_count, coroutine_max;
    struct coroutine *coroutines_free;

    struct spin thread_slots_lock;
    struct thread_slot *thread_slots; /* all there are: seats are only added */

    _Atomic uint64_t started;    /* processes that ordinary threads have started; workers count their own */
    _Atomic uint64_t limited;    /* live processes, if there is a limit (max_processes) */
    _Atomic uint64_t tasks;      /* that have not ended */
    _Atomic uint64_t async;      /* asynchronous calls that are not complete */
    _Atomic uint64_t blocking;   /* functions that block a helper thread */
    _Atomic uint64_t callers;    /* ordinary threads that are in a call */
    _Atomic uint32_t on_durable; /* coroutines that wait for durable processes to answer, or to start */
    _Atomic uint32_t probes;     /* about rings of calls, that wait for a worker: deadlock.h */
    _Atomic uint32_t polling;    /* index + 1 of the worker that polls; 0: none */
    _Atomic uint32_t sleepers;   /* workers that sleep until they are woken, … */
    _Atomic uint32_t nappers;    /* … and those that sleep for REST_NS */
    _Atomic uint32_t next;       /* counts what comes from ordinary threads, to give it to each worker in turn */
    _Atomic uint64_t refs;       /* how many references and timers there were */
    _Atomic uint64_t epoch;      /* the latest that was returned or observed: epochs.h */
    _Atomic uint64_t ahead_us;   /* the sum of the epoch clock's jumps */
    _Atomic uint64_t min_token;  /* of all shards */
    _Atomic uint64_t stuck;      /* handlers that were reported as stuck */
};

/* Prepares a runtime in the caller's memory; options->name is its name. After an error runtime_fini frees what there
 * is. MESH_ENOMEM, MESH_ESYSTEM, MESH_EINVAL. */
int runtime_init(struct runtime *rt, const mesh_node_options *options);

/* Lets the workers run. MESH_ESYSTEM: no thread. */
int runtime_start(struct runtime *rt);

/* Refuses new calls, ends all processes and waits for them, and for tasks and calls, for drain_ms. MESH_ESTUCK: not all
 * have ended; it may be called again. An ordinary thread. */
int runtime_stop(struct runtime *rt);

/* The same without the handler that runs on c, which never returns, and for timeout_ms. */
void runtime_drain_except(struct runtime *rt, const struct coroutine *c, uint32_t timeout_ms);

/* Ends the threads of a runtime that has stopped. Once. */
void runtime_end_threads(struct runtime *rt);

/* Ends them if they still run, and frees its memory. */
void runtime_fini(struct runtime *rt);

/* How many processes live: a number from about now, and not 0 while any does. Any thread. */
uint64_t runtime_live(struct runtime *rt);

/* A number for a reference or a timer: never the same twice. Any thread. */
uint64_t runtime_ref(struct runtime *rt);

/* The pid of a process of this node, and its number again: 0 for a pid of another node, or that no process can have. */
void runtime_pid(const struct runtime *rt, uint64_t number, mesh_pid *pid);
uint64_t runtime_number(const struct runtime *rt, const mesh_pid *pid);

/* The same for references. */
void runtime_make_ref(const struct runtime *rt, uint64_t number, mesh_ref *ref);
uint64_t runtime_ref_number(const struct runtime *rt, const mesh_ref *ref);

#endif
