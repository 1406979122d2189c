/* Coroutines: the stacks that handlers and tasks run on, and are suspended on.
 *
 * A coroutine belongs to a worker, and never goes on anywhere else; but the worker may have another thread by then. */
#ifndef RUNTIME_COROUTINE_H
#define RUNTIME_COROUTINE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/hot_path.h"
#include "containers/context.h"
#include "runtime/actor.h"
#include "runtime/message.h"
#include "runtime/thread_slot.h"
#include "runtime/worker.h"

struct actor;
struct class;
struct gate;
struct route;
struct runtime;
struct span;
struct stack;

/* What a handler gets as its process: mesh_process in the API. One in each coroutine. */
struct mesh_process {
    struct actor *actor; /* NULL: the coroutine runs a task, or nothing */
    bool stop;           /* the handler has asked for the end of the process, … */
    bool checkpoint;     /* … or for a snapshot */
    bool forget;         /* … and for the end of its state */
    bool ending;         /* its last callbacks run, with the reason below */
    struct runtime *runtime;
    struct coroutine *coroutine;
    struct payload reason; /* given by mesh_stop or mesh_crash */
    uint8_t reason_space[MESSAGE_INLINE];
};

/* What a suspended coroutine waits for. */
enum wait_kind {
    WAIT_NOT,
    WAIT_CALL,
    WAIT_TASK,     /* the end of one: mesh_await */
    WAIT_BLOCKING, /* a function that blocks another thread: not cut short */
};

/* A stack with the handler or task that runs on it. Coroutines are numbered, and their memory lives as long as the
 * runtime. All but the atomics is written by the thread of the worker, or by the late one that still runs the handler.
 * What a call touches stands together: hundreds of suspended coroutines share the cache. */
struct coroutine {
    _Alignas(64) struct context context;
    struct coroutine *next; /* in the worker's cache or ready list */
    struct worker *worker;
    struct message *current; /* that is handled; NULL: none */
    uint64_t deadline_ns;    /* of current, and of the calls that its handler makes. 0: none */
    struct message *results; /* results that the handler has not released: result.h */
    struct gate *gate;       /* of the durable process whose handler runs; NULL: of none */
    uint32_t index;
    int outcome; /* why it goes on: MESH_OK, MESH_ETIMEOUT, MESH_ESTOPPING, or why its call was refused */

    /* While it is suspended. */
    struct message *call;         /* WAIT_CALL: the one that it has made, … */
    const struct route *on_route; /* … and whom that is for; on the coroutine's own stack */
    struct route *route;          /* the same, until the call is sent */
    uint64_t since_ns;            /* like the next: of a call only once it is armed */
    uint64_t wait_deadline_ns;    /* 0: none */
    uint8_t wait;                 /* enum wait_kind */
    bool ready;                   /* it may go on, and is in the ready list */
    bool queued;                  /* … behind the others */
    bool noted;                   /* it is in worker->noted */
    bool armed;                   /* coroutine_arm_waits has seen it; only then: */
    uint8_t probes_sent;          /* how often it has asked about a ring of calls: deadlock.h */
    bool callback;                /* it runs something that may not suspend */
    bool interrupted;             /* mesh_await has returned MESH_ESTOPPING to this handler */
    bool traced;                  /* what runs has a current `trace`; false while nothing runs */

    bool load_failed;       /* the last start failed because the store could not be read */
    int refused;            /* what init or restore has returned instead of MESH_OK, when it ran last */
    struct mesh_task *task; /* that runs, if a handler may await it: deadlock.h; else NULL */
    struct mesh_process self;
    struct coroutine *noted_next;
    struct coroutine *wait_prev, *wait_next; /* in worker->waiting, while it is armed */
    struct mesh_task *on_task;               /* WAIT_TASK: which */
    struct stack *stack;
    struct deadline deadline;
    struct deferred back;         /* carries a late coroutine back to its worker */
    _Atomic uint64_t call_number; /* of the call or task it waits for; 0: none. Any thread reads it, to find cycles */

    /* See tracing.h. */
    struct span *span; /* that is recorded of the message, on the coroutine's own stack; NULL: none is */
    mesh_trace trace;
};

/* The operations on the durable step that c runs. c->gate is not NULL. */
static inline const struct state_ops *coroutine_step_ops(const struct coroutine *c)
{
    return c->self.actor->class->state_ops;
}

/* The code on c (may be NULL) has an effect that is visible at once, even if its durable step is never saved. */
static inline void coroutine_note_effect(const struct coroutine *c)
{
    if (c != NULL && c->gate != NULL)
        coroutine_step_ops(c)->on_effect(c);
}

/* All of these are called by the thread of the worker, unless they say something else. "Base stack": on the thread's
 * own stack, and not on a coroutine. */

/* A coroutine that has nothing to do, from the worker's cache or new. NULL: too many are suspended. */
struct coroutine *coroutine_get(struct worker *w);

/* Sees to it that coroutine_get will give one. False: too many are suspended. */
bool coroutine_reserve(struct worker *w);

/* Keeps a coroutine that has nothing to do in the worker's cache. */
void coroutine_put(struct worker *w, struct coroutine *c);

/* Arms all waits, and ends cached coroutines until keep are left. Base stack. */
void coroutine_cache_trim(struct worker *w, uint32_t keep);

/* Suspends the running coroutine c until coroutine_resume, while the worker goes on with other work: on a coroutine
 * that must be reserved before. c->outcome then says why it goes on. Returns on the same worker, maybe on another
 * thread; and returns c, for callers on the path of a call: what a function keeps across a switch, the compiler keeps
 * in memory from its first line to its last. */
struct coroutine *coroutine_suspend(struct worker *w, struct coroutine *c, enum wait_kind wait);

/* Sees to it that waits are armed before a time; 0: there is none. */
static ON_PATH void coroutine_arm_by(struct worker *w, uint64_t deadline_ns)
{
    if (__builtin_expect(deadline_ns - 1 < w->arm_ns, 0))
        w->arm_ns = 0;
}

/* The wait of c begins now, and ends with MESH_ETIMEOUT at a time; 0: never. Those of a call are in its message. */
void coroutine_set_deadline(struct worker *w, struct coroutine *c, uint64_t deadline_ns);

/* The next coroutine that may go on, or NULL. */
struct coroutine *coroutine_take_ready(struct worker *w);

/* Lets a suspended coroutine go on with an outcome, behind those that are ready. Nothing happens if it is ready. */
void coroutine_resume(struct worker *w, struct coroutine *c, int outcome);

/* The same for a caller whose callee ran without a queue and has just answered: it goes on before the others, while its
 * stack and message are still in the nearest cache. After STREAK_MAX of these one waits for the others. */
void coroutine_resume_next(struct worker *w, struct coroutine *c);

/* The usual case of that. False: it is another, and nothing has happened. */
bool coroutine_resume_at_once(struct worker *w, struct coroutine *c);

/* Puts all suspended coroutines into w->waiting, and their deadlines into the wheel. The worker does so every ARM_NS,
 * when a deadline is nearer, and before it sleeps: most waits have ended by then, and need neither. */
void coroutine_arm_waits(struct worker *w);

/* Where the handler of a process is suspended, as actor->waiting has it: the index of the coroutine, + 1, in the lower
 * WAITING_BITS, that of the worker above. When another thread reads it, the handler may have gone on, and the coroutine
 * serve another worker: of that coroutine only atomics may be read. */
enum { WAITING_BITS = 24 };

static inline uint32_t waiting_at(const struct worker *w, const struct coroutine *c)
{
    return w->index << WAITING_BITS | (c->index + 1);
}

static inline uint32_t waiting_coroutine(uint32_t waiting)
{
    return (waiting & ((UINT32_C(1) << WAITING_BITS) - 1)) - 1;
}

/* A number for a wait of a handler or task on the running worker: no other on this node ever has it. */
static inline uint64_t coroutine_next_number(struct worker *w)
{
    return ++w->call_counter << 8 | (w->index & 0xff);
}

/* Makes the handler of the process `number` go on with MESH_ESTOPPING, if it still waits there and its process is to
 * end. Any thread, also with locks. */
void coroutine_interrupt(struct runtime *rt, uint32_t waiting, uint64_t number);

/* The same for everything that is suspended on a worker. */
void coroutine_interrupt_all(struct worker *w);

/* By a late handler, whose worker was given to another thread: hands c back to the worker, and returns when that runs
 * it again. */
struct worker *coroutine_return(struct coroutine *c);

/* Enters the runtime from user code, in order to suspend: as worker_enter, but a late handler is handed back to its
 * worker first. NULL in an ordinary thread. user_begin goes back to user code. */
struct worker *coroutine_enter(void);

/* The coroutine that the calling thread is on, also that of a late handler, which has no worker; or NULL. Any thread.
 */
static inline struct coroutine *coroutine_here(void)
{
    const struct thread_slot *thread = thread_slot_current();
    return thread != NULL ? thread->running : NULL;
}

/* Begins a stretch of user code on the running coroutine. */
static ON_PATH void user_begin(struct worker *w)
{
    struct thread_slot *thread = atomic_load_explicit(&w->thread, memory_order_relaxed);
    atomic_store_explicit(&thread->turn, atomic_load_explicit(&thread->turn, memory_order_relaxed) + 1,
                          memory_order_relaxed);
    thread_slot_leave_runtime(thread);
}

/* For user_end, when the thread was asked something, or has lost its worker. */
struct worker *user_end_slow(struct coroutine *c);

/* Ends it: returns the worker, to which a late handler is handed back first. seat: of the thread. */
static ON_PATH struct worker *user_end_at(struct thread_slot *thread, struct coroutine *c)
{
    return thread_slot_enter_runtime(thread) ? thread->worker : user_end_slow(c);
}

static ON_PATH struct worker *user_end(struct coroutine *c)
{
    return user_end_at(thread_slot_current(), c);
}

#endif
