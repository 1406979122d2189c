/* Workers: the schedulers that run processes, one per core.
 *
 * A worker is a run queue, a libuv loop, timers and its suspended coroutines. One thread at a time runs it
 * (thread_slot.h), so its private fields need no lock.
 *
 * Scheduling. A coroutine that finishes its work picks the next itself (coroutine_main): batched calls, then ready
 * coroutines, then the run queue. When nothing is left, after 64 to 256 handlers, or after TURNS_NS, the thread's own
 * stack polls deferred callbacks, timers and the loop.
 *
 * A process that a handler wakes joins the run queue of that handler's worker. worker_steal.c spreads the work. If the
 * node has several capabilities, all this applies to one of them at a time: worker_lanes.h. */
#ifndef ACTOR_RUNTIME_SCHEDULER_WORKER_H
#define ACTOR_RUNTIME_SCHEDULER_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "actor/runtime/call/call_batch.h"
#include "actor/runtime/call/lobby.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/handler_samples.h"
#include "actor/runtime/routing/hints.h"
#include "actor/runtime/scheduler/gathering.h"
#include "actor/runtime/scheduler/spin_backoff.h"
#include "actor/runtime/scheduler/steal_trial.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker_lanes.h"
#include "base/containers/pids.h"
#include "base/containers/runq.h"
#include "base/containers/slab.h"
#include "base/containers/wheel.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"

struct actor;
struct capability;
struct class_stats;
struct coroutine;
struct runtime;

enum {
    POLL_TURNS = 256,        /* the *turns* (units of work) allowed between two polls; a short handler costs one */
    TURNS_EACH_NS = 256,     /* a handler costs one extra turn for every this many ns that it runs */
    TURNS_MAX = 4,           /* the most turns per handler; polls must be rare, as one can cost 50 short handlers */
    TURNS_NS = 1000000,      /* a poll is due after this time, however few turns have been spent */
    POLL_NS = 1000000,       /* after a poll has taken this long, others may steal the worker's work */
    STEAL_NS = 100000,       /* after this time without a poll, any of a worker's work may be stolen */
    NAP_NS = 250000,         /* how long a worker sleeps if it has found only work that it may not steal yet */
    ARM_NS = 20000000,       /* how often suspended coroutines get their timeout timers (coroutine_arm_waits) */
    STREAMS_TRIED = 2,       /* a spinning worker reads its connections directly if it has at most this many */
    STREAK_MAX = 32,         /* the most direct switches between callers and callees while the run queue waits */
    ACTOR_BATCH = 64,        /* a process yields after this many messages, if ACTOR_BATCH_NS have passed too */
    ACTOR_BATCH_NS = 100000, /* the least time for which a process may keep handling messages */
    FOLLOW_MIN = 8,          /* a process with this many queued messages moves to its callers' worker */
    TICK_SHIFT = 27,         /* a process's last use is kept in ticks of 2^27 ns, 134 ms */
};

static inline uint32_t tick_now(void)
{
    return (uint32_t)(clock_now_ns() >> TICK_SHIFT);
}

/* Returns now - then in ticks, or 0 if `then` is later. Another thread may have set it later, or by a faster clock. */
static inline uint32_t ticks_between(uint32_t then, uint32_t now)
{
    return now > then ? now - then : 0;
}

/* A deferred callback that runs in the worker's poll, on the thread's own stack, where it may use the loop's handles.
 * The caller owns the memory, and must keep it valid and not resubmit it until `run` is called. */
struct poll_callback {
    struct deferred item; /* must be first */
    void (*run)(struct worker *w, struct poll_callback *e);
    struct poll_callback *next;
};

/* The state of the sweeps (sweep.h). Only worker 0's is used, except for queue_position, which every worker has. */
struct sweep {
    struct spin lock; /* guards the job list and wake_pending */
    struct sweep_job *first, **last;
    struct sweep_job **last_urgent; /* where the next urgent job is inserted; urgent jobs come first */
    bool wake_pending;              /* the poll callback `begin` is queued */
    struct poll_callback begin;
    /* Only the thread of worker 0 accesses the remaining fields. */
    uint64_t forced_ns;            /* when a job advances even if the queues are full */
    uint32_t queue_position;       /* the run queue's position after the sweep's last step, to tell when that has run */
    struct capability *capability; /* with `shard` and `place`, the position of the passivation scan */
    uint32_t shard, place;
    uint64_t cursor_ns; /* when the cursor moves next */
};

/* Values of worker->sleeping. If its libuv loop is empty, a worker sleeps on this word as a futex, which is faster. */
enum { WORKER_AWAKE, WORKER_ON_FUTEX, WORKER_IN_LOOP };

/* A connection that an idle worker reads while it spins: worker_add_stream. */
struct reply_stream {
    struct reply_stream *next;
    void (*read)(struct reply_stream *s); /* must not block; may call worker_remove_stream */
};

struct worker {
    /* Only the worker's thread writes these fields. They are aligned so that two workers share no cache line. */
    _Alignas(64) struct runtime *runtime;
    _Atomic(struct thread_slot *) thread; /* also written by a thread that takes over the worker */
    uint32_t index;
    _Atomic uint32_t suspended; /* counts suspended coroutines. Other threads read this and the next two fields */
    _Atomic uint64_t started;   /* the number of processes that this worker has started */
    _Atomic uint64_t ended;     /* the number of processes that this worker has ended */
    struct message_cache messages;
    struct slab_cache cells;
    struct pids_cache slots;
    struct coroutine *cache; /* idle coroutines */
    uint32_t cached;
    uint32_t checked_up_to; /* coroutine_reserve checks the limits while `cached` is at most this: 0 or UINT32_MAX */
    struct coroutine *ready, **ready_tail;           /* coroutines that can resume */
    struct message *completions, **completions_tail; /* asynchronous calls whose callback is due: call_async.c */
    uint32_t streak;                                 /* coroutine switches that have bypassed the run queue in a row */
    uint32_t min_streak; /* the initial value of `streak`: 0, or STREAK_MAX while the run queue has priority */
    uint64_t queue_first_ns;
    uint32_t burst;   /* how many resumed callers in a row were put first in the ready list */
    uint32_t turns;   /* the turns spent since the last poll; at POLL_TURNS, a poll is due */
    uint64_t poll_ns; /* when the next poll is due, TURNS_NS or WORKER_LANE_TURNS_NS after the last */
    uint64_t handled; /* counts the handlers that have run */
    struct worker_lanes lanes;
    struct call_batch call_batch;
    const struct actor *fetched; /* the actor that route_prepare prefetched last */
    bool starts;                 /* the last lookup started a process, so the next one probably will too */
    bool sends_away;             /* the last lookup was for another node's shard, so the next one probably is too */
    bool clock_is_stale;         /* an untimed handler (timing.h) has run since the last clock reading */
    struct cycles clock;
    uint64_t now_ns;         /* the last clock reading */
    struct wheel deadlines;  /* the timeouts of suspended coroutines and asynchronous calls */
    struct list waiting;     /* suspended coroutines whose timers are set: coroutine_arm_waits */
    struct coroutine *noted; /* coroutines that have suspended since coroutine_arm_waits last ran */
    uint64_t arm_ns;         /* when coroutine_arm_waits runs next */
    uint64_t call_counter;   /* numbers the calls of handlers */
    struct class_cache_set classes[CLASS_CACHE];
    struct hints hints;
    _Atomic(struct class_stats *) *stats; /* CLASS_INDEXES pointers to statistics, allocated lazily */
    struct sweep sweep;                   /* the sweeps' state, which only worker 0 uses */
    uint64_t sweep_ns;                    /* the time of the next sweep_turn */
    uint64_t trim_stacks_ns;              /* when to trim idle stacks; UINT64_MAX if not planned */
    struct reply_stream *streams;         /* the connections to read while spinning */
    _Atomic uint32_t stream_count;        /* the length of `streams`; other threads read it */
    bool polls;                           /* the worker is polling, and will run what it finds next */
    /* With lanes: the worker's last turns have ended because time ran out, and not because of their number. */
    bool is_late;
    bool expects_more; /* spin before the next sleep: worker_expect_more */
    bool naps;         /* the worker sleeps for at most NAP_NS, so it need not be woken to steal */
    struct spin_backoff spins;
    struct gathering gathering;
    struct steal_trial trial;
    uint32_t victim; /* the index of the worker at which the next search for work begins */
    struct poll_callback *poll_callbacks, **poll_callbacks_tail;
    uint32_t batch; /* messages before a process may yield: ACTOR_BATCH, or 1 in a simulation */
    uint64_t batch_ns;
    bool ready_to_fini; /* worker_init has opened the loop, so worker_fini must close it */
    struct handler_sampler sampler;
    struct lobby_callback admission;
    struct timers_signal *unscheduled; /* internal signals whose timers could not be allocated, to be retried */
    _Atomic uint64_t stackless_ns; /* since when work has waited for a free coroutine, or 0. Others read it; relaxed */

    /* Also written by other threads, so on separate cache lines from the hot fields above. */
    _Alignas(64) struct runq queue;
    _Alignas(64) _Atomic(struct deferred *) inbound; /* the queued deferred callbacks, newest first */
    _Atomic uint32_t sleeping;

    /* Spinning workers read these fields all the time, and this worker writes them only when it polls. Relaxed. */
    _Alignas(64) _Atomic uint64_t busy_ns; /* the time after which other workers may steal any of this one's work */
    _Atomic uint64_t handled_at_poll;

    _Alignas(64) struct spin timers_lock; /* guards the next two fields; a leaf lock */
    struct wheel timers;                  /* the timers of mesh_send_after: timers.c */
    struct wheel far_timers;              /* timers that are not due within a second */
    _Atomic uint32_t timer_count;         /* the number of timers in both wheels; written under timers_lock */

    /* The libuv loop. Upper layers use it only in poll callbacks and in its own callbacks. The worker polls it, and
     * sleeps in it, while it has an active handle or request. Its timers count from a cached time, so call
     * uv_update_time before starting one. */
    uv_loop_t loop;
    uv_async_t async;     /* wakes the worker from its loop */
    uv_timer_t alarm;     /* ends a sleep in the loop at the next deadline */
    uv_prepare_t prepare; /* sets the alarm just before the loop blocks */
};

/* Enters the runtime from user code, and returns the thread's worker. worker_leave or a stack switch must follow.
 * Returns NULL on a plain thread, including one that has lost its worker. */
static ON_PATH struct worker *worker_enter(void)
{
    struct thread_slot *thread = thread_slot_current();
    return thread != NULL && (thread_slot_enter_runtime(thread) || thread_slot_enter_slow(thread)) ? thread->worker
                                                                                                   : NULL;
}

/* Returns to user code. w is the result of worker_enter, which may be NULL. */
static inline void worker_leave(struct worker *w)
{
    if (w != NULL)
        thread_slot_leave_runtime(atomic_load_explicit(&w->thread, memory_order_relaxed));
}

/* Returns the coroutine that w's thread is on, or NULL on its own stack. */
static inline struct coroutine *worker_running(struct worker *w)
{
    return atomic_load_explicit(&w->thread, memory_order_relaxed)->running;
}

static ON_PATH bool worker_has_lanes(const struct worker *w)
{
    return __builtin_expect(w->lanes.current != NULL, 0);
}

/* Initializes a worker in zeroed memory. Call worker_fini even after MESH_ESYSTEM. */
int worker_init(struct worker *w, struct runtime *rt, uint32_t index);
void worker_fini(struct worker *w);

/* Returns a worker's cached messages, actors and spare coroutines to the pools. Only on the thread's own stack. */
void worker_trim(struct worker *w);

/* Runs a worker on the calling thread until the runtime ends or the worker is taken. arg is a struct worker. */
void worker_run(void *arg);

enum worker_turn_result {
    TURN_IDLE,  /* there was nothing to do */
    TURN_INNER, /* only the runtime's internal work has run */
    TURN_USER,  /* a handler, a task or a completion has run */
};

/* Polls, and runs one handler until it returns or suspends. Only a simulating thread (base/util/threads/simulation.h)
 * calls it, outside handlers. The number `any` selects among the runnable processes; 0 takes the oldest. */
enum worker_turn_result worker_turn(struct worker *w, uint64_t any);

/* Returns when an idle simulated worker needs its next turn, or UINT64_MAX if nothing is scheduled. */
uint64_t worker_next_ns(struct worker *w);

/* Queues a callback, which the worker runs between handlers, possibly on a coroutine. Thread-safe. */
void worker_defer(struct worker *w, struct deferred *p);

/* Queues a callback for the worker's next poll, in FIFO order: within POLL_TURNS, or at once if it is idle. While the
 * runtime ends, worker_fini runs it at the latest. Thread-safe. */
void worker_defer_to_poll(struct worker *w, struct poll_callback *e);

/* Registers a connection on which replies arrive. The worker polls it while spinning, and spins even if another worker
 * does. Call it only from a poll callback or a libuv callback. */
void worker_add_stream(struct worker *w, struct reply_stream *s);
void worker_remove_stream(struct worker *w, struct reply_stream *s);

/* A process in a run queue, and the length of its mailbox. */
struct queued_process {
    uint64_t number;
    uint32_t messages;
};

/* Samples up to max entries of a run queue, at the positions at, at + step, and so on. Stores the processes among them
 * in `found`, and returns their count. Sets *end to whether the queue's end was reached. Thread-safe. */
uint32_t worker_inspect_queue(struct worker *w, uint32_t at, uint32_t step, struct queued_process *found, uint32_t max,
                              bool *end);

/* Enqueues work on `from`, or picks a worker if that is NULL. Wakes a worker if necessary. The calling thread runs
 * `from`, and is not in user code. */
void worker_queue(struct runtime *rt, struct worker *from, struct work work);

/* Like worker_queue, for a process, and inlined on hot paths. */
void worker_queue_inline(struct runtime *rt, struct worker *from, struct actor *a);

/* Enqueues a *child*: a process that a cast from the calling worker has started. runq.h has the order. */
void worker_queue_child(struct worker *w, struct actor *child);

/* Picks a worker for a plain thread's message. It prefers the spinning worker, then the first sleeping one, so that a
 * single caller always finds a warm cache. Otherwise it goes round-robin. Thread-safe. */
struct worker *worker_choose_for_actor(struct runtime *rt);

/* Enqueues work on a given worker; others may steal it. Thread-safe. */
void worker_queue_at(struct worker *to, struct work work);

/* Wakes a worker if it sleeps. Any thread. */
void worker_wake(struct worker *w);

/* Wakes a worker that would not look for work to steal by itself, unless one is spinning. Any thread. */
void worker_wake_one(struct runtime *rt);

/* Ends the workers' pauses (gathering.h). Call it after enqueueing work that someone waits for. Any thread. */
void worker_end_pauses(struct runtime *rt);

/* Takes the next work from the worker's own queue, or from its current lane. Worker's thread only. */
bool worker_take(struct worker *w, struct work *work);

/* Runs all queued deferred callbacks, oldest first. Worker's thread only. */
void worker_deliver(struct worker *w);

/* Runs the poll callbacks that worker_deliver has collected. Worker's thread only, on its own stack. */
void worker_run_poll_callbacks(struct worker *w);

/* Returns whether w may steal from a worker, whose index is then w->victim. Worker's thread only, like worker_steal. */
bool worker_find_victim(struct worker *w);

/* Moves work from another worker's queue to that of w, if there is some that w may steal. */
void worker_steal(struct worker *w);

/* Returns the number of handlers that the node's workers have run, each counted up to its last poll. Thread-safe. */
uint64_t worker_count_handled(const struct runtime *rt);

/* Whether another worker has queued work, or may queue some without waking w. If so, w must not sleep beyond NAP_NS. */
bool worker_must_watch(const struct worker *w);

/* Reads the clock into w->now_ns, which is monotonic, and notices when a poll is due. Worker's thread only. */
static ON_PATH uint64_t worker_clock(struct worker *w)
{
    uint64_t now = cycles_now(&w->clock);
    w->clock_is_stale = false;
    if (now > w->now_ns)
        w->now_ns = now;
    if (__builtin_expect(now >= w->poll_ns, 0))
        w->turns = POLL_TURNS;
    return w->now_ns;
}

/* Like worker_clock, but reads the clock only if a handler has run since the last reading. */
static ON_PATH uint64_t worker_fresh_clock(struct worker *w)
{
    return w->clock_is_stale ? worker_clock(w) : w->now_ns;
}

/* Call it after callbacks that cost no turns, such as init and terminate, so that their time is charged to the current
 * lane. */
static inline void worker_note_callbacks(struct worker *w)
{
    if (worker_has_lanes(w))
        (void)worker_clock(w);
}

/* Makes the worker spin before it next sleeps, after an event that is often followed by another, such as a reply.
 * Timers and peers' heartbeats do not qualify. Worker's thread only. */
static inline void worker_expect_more(struct worker *w)
{
    w->expects_more = true;
}

/* Returns the cache for message_get and message_put, or NULL if w is NULL. */
static inline struct message_cache *worker_messages(struct worker *w)
{
    if (w == NULL)
        return NULL;
    struct message_cache *cache = &w->messages;
    PATH_ASSUME(cache != NULL);
    return cache;
}

/* These return the worker's statistics of a class, and allocate them on first use. Worker's thread only. */
struct class_stats *worker_stats_slow(struct worker *w, uint32_t class_index);

static ON_PATH struct class_stats *worker_stats(struct worker *w, uint32_t class_index)
{
    struct class_stats *s = atomic_load_explicit(&w->stats[class_index], memory_order_relaxed);
    return __builtin_expect(s != NULL, 1) ? s : worker_stats_slow(w, class_index);
}

#endif
