/* Workers: each runs processes on one core.
 *
 * A worker is a run queue, a libuv loop, timers and the coroutines suspended on it. A thread runs it from a seat
 * (seat.h), and one thread at a time: what is said here to be the worker's to write needs no lock.
 *
 * Scheduling. A coroutine that has ended its work picks the next itself (coroutine_main): a call that is to be sent,
 * then coroutines that may go on, then the run queue. The thread's own stack polls: posts from other threads, timers,
 * the loop. It has its turn when nothing is left, or when 64 to 256 handlers have run: POLL_TURNS.
 *
 * Stealing. A process and its messages are in the cache of the worker that has them, and to fetch them from there takes
 * longer than a short handler. So an idle worker takes work only from one that has not polled for STEAL_NS: its
 * handlers are long, or its thread does not run. */
#ifndef RUNTIME_WORKER_H
#define RUNTIME_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "base/clock.h"
#include "base/hot_path.h"
#include "base/lock.h"
#include "containers/pids.h"
#include "containers/runq.h"
#include "containers/slab.h"
#include "containers/wheel.h"
#include "runtime/call_batch.h"
#include "runtime/classes.h"
#include "runtime/message.h"
#include "runtime/thread_slot.h"

struct actor;
struct capability;
struct class_stats;
struct coroutine;
struct runtime;

enum {
    POLL_TURNS = 256,        /* between two polls. A handler takes one, … */
    TURNS_EACH_NS = 256,     /* … and one more for each such time that it runs, … */
    TURNS_MAX = 4,           /* … up to so many: a poll writes to sockets, which takes as long as 50 short handlers */
    POLL_NS = 1000000,       /* how long a poll may take before others take the worker's work, … */
    STEAL_NS = 100000,       /* … and how long after it they leave it alone */
    NAP_NS = 250000,         /* how long a worker sleeps that has found only work that it leaves to others */
    ARM_NS = 20000000,       /* see coroutine_arm_waits */
    STREAMS_TRIED = 2,       /* so many connections are read on the chance that something has come */
    STREAK_MAX = 32,         /* callers and callees that run next in a row, while others wait in the run queue */
    ACTOR_BATCH = 64,        /* messages of one process before others get a turn, … */
    ACTOR_BATCH_NS = 100000, /* … if those have taken so long */
    FOLLOW_MIN = 8,          /* messages that wait for a process before it goes to the worker of its callers */
    HINT_SETS = 1024,        /* a power of two; see route_hints.h */
    HINT_WAYS = 4,
    TICK_SHIFT = 27, /* when a process was last used is kept in ticks of 2^27 ns, 134 ms */
};

static inline uint32_t tick_now(void)
{
    return (uint32_t)(clock_now_ns() >> TICK_SHIFT);
}

/* Something that a worker is to do between two handlers, on the thread's own stack: there, and only there, handles of
 * its loop are opened, used and closed. The memory is the caller's, and must stay until run is called; only then may
 * the same errand be given again. */
struct poll_callback {
    struct deferred item; /* first */
    void (*run)(struct worker *w, struct poll_callback *e);
    struct poll_callback *next;
};

/* What worker 0 does to many processes, a little at a time: sweep.h. */
struct sweep {
    struct spin lock; /* the jobs that wait */
    struct sweep_job *first, **last;
    bool wake_pending; /* begin is on its way */
    struct poll_callback begin;
    /* Its thread alone: */
    uint64_t forced_ns;            /* when a job goes on although others wait */
    uint32_t queue_mark;           /* where in its run queue those end that were asked last: runq_mark */
    struct capability *capability; /* where the hand of passivation is, … */
    uint32_t shard, place;
    uint64_t cursor_ns; /* … and when to move it */
};

/* worker->sleeping. One whose loop has nothing to watch sleeps on that word itself: it wakes quicker than a loop. */
enum { WORKER_AWAKE, WORKER_ON_FUTEX, WORKER_IN_LOOP };

/* A connection that is read as soon as something comes: worker_read_on. */
struct reply_stream {
    struct reply_stream *next;
    void (*read)(struct reply_stream *s); /* reads what is there, without waiting; it may call worker_read_no_more */
};

struct worker {
    /* Written by its thread only. Aligned, so that two workers share no cache line. */
    _Alignas(64) struct runtime *runtime;
    _Atomic(struct thread_slot *) thread; /* … but this: a thread that takes the worker over writes it */
    uint32_t index;
    _Atomic uint32_t suspended; /* how many coroutines are; others read this and the next two */
    _Atomic uint64_t started;   /* processes that have started here, … */
    _Atomic uint64_t ended;     /* … and that have ended here */
    struct message_cache messages;
    struct slab_cache cells;
    struct pids_cache slots;
    struct coroutine *cache; /* those with nothing to do */
    uint32_t cached;
    struct coroutine *ready, **ready_tail;           /* that may go on */
    struct message *completions, **completions_tail; /* of asynchronous calls: see call_async.c */
    uint32_t streak;                                 /* see STREAK_MAX */
    uint32_t burst;                                  /* callers that went on before others: coroutine_resume_next */
    uint32_t turns;                                  /* since the last poll: POLL_TURNS */
    struct call_batch call_batch;
    const struct actor *fetched; /* whose memory was asked for last: route_prepare */
    bool starts;                 /* the table lacked the process that was looked up last: it may lack the next, too */
    struct cycles clock;
    uint64_t now_ns;           /* what the clock said last */
    struct wheel deadlines;    /* of suspended coroutines and asynchronous calls */
    struct coroutine *waiting; /* those that are suspended and armed: coroutine_arm_waits */
    struct coroutine *noted;   /* those that have suspended since then */
    uint64_t arm_ns;           /* when that is due again */
    uint64_t call_counter;     /* numbers the calls of handlers */
    struct class_cache_entry classes[CLASS_CACHE];
    _Alignas(
        32) uint64_t hints[HINT_SETS][HINT_WAYS]; /* where actors were found, the newest first: see route_hints.h */
    _Atomic(struct class_stats *) *stats;         /* CLASSES_MAX, by class index; entries appear and stay */
    struct sweep sweep;                           /* worker 0 */
    uint64_t sweep_ns;                            /* when sweep_turn is to be called */
    struct reply_stream *streams;                 /* see worker_read_on */
    _Atomic uint32_t stream_count;                /* read by others */
    bool polls;                                   /* it looks for work, and will run what it finds next */
    bool expects_more; /* something came after which more may come at once: see worker_stir */
    struct poll_callback *poll_callbacks, **poll_callbacks_tail;
    uint32_t batch; /* ACTOR_BATCH and ACTOR_BATCH_NS, but in a simulation one message */
    uint64_t batch_ns;
    bool ready_to_fini; /* worker_init has come that far */

    /* Written by others too: on lines of their own, since what is above is read with each call. */
    _Alignas(64) struct runq queue;
    _Atomic(struct deferred *) inbound; /* the newest first */
    _Atomic uint32_t sleeping;
    _Atomic bool naps;        /* it sleeps for REST_NS at most: nobody needs to wake it for work that can be stolen */
    _Atomic uint64_t busy_ns; /* when others may take its work */

    struct spin timers_lock;      /* timers; no other lock is taken with it */
    struct wheel timers;          /* of mesh_send_after: timers.h */
    _Atomic uint32_t timer_count; /* written under the lock */

    /* Layers above use handles on the loop only in errands and in its callbacks. The worker polls it, and sleeps in it,
     * while it has an active handle or request. Timers count from the loop's cached time: uv_update_time first. */
    uv_loop_t loop;
    uv_async_t async;     /* wakes it in its loop */
    uv_timer_t alarm;     /* likewise, at a time */
    uv_prepare_t prepare; /* sets the alarm just before the loop blocks */
};

/* Enters the runtime from user code. Returns the worker of the thread, or NULL in an ordinary thread, which a thread
 * also is whose worker was given to another one. After a worker, worker_leave or a switch of stacks must follow. */
static ON_PATH struct worker *worker_enter(void)
{
    struct thread_slot *thread = thread_slot_current();
    return thread != NULL && (thread_slot_enter_runtime(thread) || thread_slot_enter_slow(thread)) ? thread->worker
                                                                                                   : NULL;
}

/* Goes back to user code. */
static inline void worker_leave(struct worker *w)
{
    thread_slot_leave_runtime(atomic_load_explicit(&w->thread, memory_order_relaxed));
}

/* The coroutine that the calling thread of w is on; NULL: on its own stack. */
static inline struct coroutine *worker_running(struct worker *w)
{
    return atomic_load_explicit(&w->thread, memory_order_relaxed)->running;
}

/* Prepares a worker in the caller's memory, which must be zero. MESH_ESYSTEM; worker_fini is for a worker whose init
 * has failed, too. */
int worker_init(struct worker *w, struct runtime *rt, uint32_t index);
void worker_fini(struct worker *w);

/* Runs a worker on the calling thread until the runtime ends or the worker is taken. arg is a struct worker. */
void worker_run(void *arg);

/* What a worker has done in a turn. */
enum worker_turn_result {
    TURN_IDLE,  /* there was nothing to do */
    TURN_INNER, /* something for the worker itself */
    TURN_USER,  /* a handler, a task or a completion */
};

/* For a thread that simulates (base/simulation.h) and is not in a handler: polls, and runs one handler, or the next
 * stretch of one that was suspended. any: a number that chooses among the processes that have messages; 0: the one that
 * has waited longest. */
enum worker_turn_result worker_turn(struct worker *w, uint64_t any);

/* When a simulated worker that had nothing to do has to turn again; UINT64_MAX: not before something comes. */
uint64_t worker_next_ns(struct worker *w);

/* Hands something to a worker, which delivers it between two handlers. Any thread. */
void worker_defer(struct worker *w, struct deferred *p);

/* Has an errand run at the worker's next poll, after those given before: within POLL_TURNS, or at once when it has
 * nothing to do. What is given while the runtime ends is run by worker_fini at the latest. Any thread. */
void worker_defer_to_poll(struct worker *w, struct poll_callback *e);

/* Registers a connection on which replies arrive: before the worker sleeps it reads there for a while, even if another
 * worker polls. Only in errands and in callbacks of the loop. */
void worker_add_stream(struct worker *w, struct reply_stream *s);
void worker_remove_stream(struct worker *w, struct reply_stream *s);

/* A process that waits in a run queue, and how many messages wait for it. */
struct queued_process {
    uint64_t number;
    uint32_t messages;
};

/* Looks at up to max places of a run queue: at, at + step, at + 2 * step, … Writes the processes that it finds there,
 * and returns how many. *end: the queue is not that long. Any thread. */
uint32_t worker_inspect_queue(struct worker *w, uint32_t at, uint32_t step, struct queued_process *found, uint32_t max,
                              bool *end);

/* Queues work, and sees to it that a worker runs it. from: the calling worker or NULL. */
void worker_queue(struct runtime *rt, struct worker *from, struct work work);

/* The same for one worker; others may steal the work. Any thread. */
void worker_queue_at(struct worker *to, struct work work);

/* Wakes a worker if it sleeps. Any thread. */
void worker_wake(struct worker *w);

/* Takes the oldest work from the worker's own queue, or steals some from another. Its thread. */
bool worker_take(struct worker *w, struct work *work);

/* Delivers every post that has come, the oldest first. Its thread. */
void worker_deliver(struct worker *w);

/* Reads the clock into w->now_ns, which never goes back. Its thread. */
static ON_PATH uint64_t worker_clock(struct worker *w)
{
    uint64_t now = cycles_now(&w->clock);
    if (now > w->now_ns)
        w->now_ns = now;
    return w->now_ns;
}

/* Something has come that may be a part of more, such as an answer: the worker polls for a while before it sleeps. A
 * sign of life of another node is nothing like that. The worker itself. */
static inline void worker_expect_more(struct worker *w)
{
    w->expects_more = true;
}

/* The cache for message_get and message_put: of the running worker, or with w NULL none. */
static inline struct message_cache *worker_messages(struct worker *w)
{
    if (w == NULL)
        return NULL;
    struct message_cache *cache = &w->messages;
    PATH_ASSUME(cache != NULL);
    return cache;
}

/* The worker's own numbers of a class, made on first use. Its thread. */
struct class_stats *worker_stats_slow(struct worker *w, uint32_t class_index);

static ON_PATH struct class_stats *worker_stats(struct worker *w, uint32_t class_index)
{
    struct class_stats *s = atomic_load_explicit(&w->stats[class_index], memory_order_relaxed);
    return __builtin_expect(s != NULL, 1) ? s : worker_stats_slow(w, class_index);
}

#endif
