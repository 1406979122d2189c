/* Coroutines: the stacks on which handlers and tasks run and suspend.
 *
 * A coroutine always resumes on its own worker, but that worker may have moved to another thread (thread_slot.h).
 *
 * Beyond the limit for user code, the node has a reserve of coroutines. A worker continues on one of them while a
 * service task waits, a supervisor starts a child, a process waits for the store or a task, or a handler overruns. */
#ifndef ACTOR_RUNTIME_SCHEDULER_COROUTINE_H
#define ACTOR_RUNTIME_SCHEDULER_COROUTINE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/running_step.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/context.h"
#include "base/util/hot_path.h"
#include "base/util/threads/shortage.h"

struct actor;
struct process_ending;
struct reload_speculation;
struct route;
struct runtime;
struct scratch;
struct span;
struct stack;
struct state_pin;

enum { COROUTINES_RESERVED = 1024 };

/* The access to the state that the handlers of one message have declared. */
enum state_access {
    ACCESS_NONE,       /* no handler has begun */
    ACCESS_UNDECLARED, /* all handlers but the latest have called mesh_read_only */
    ACCESS_READS,      /* all handlers have called mesh_read_only */
    ACCESS_WRITES,     /* the step needs a snapshot, whatever its handlers declare from now on */
};

/* The actions of the callbacks of one message, for diagnosis.h and the checks of hazards. */
enum process_note {
    NOTED_METHOD = 1,  /* the diagnosis names a method */
    NOTED_CAUSE = 2,   /* the diagnosis has the error of a library function */
    NOTED_FAILURE = 4, /* a callback has failed with that error */
    NOTED_REFUSAL = 8, /* a handler has refused its message */
    NOTED_CRASH = 16,  /* a handler has called mesh_crash */
    NOTED_FETCH = 32,  /* a handler has started a fetch */
    NOTED_TIMER = 64,  /* a handler has set a long timer, which no restore renews */
    NOTED_CAST = 128,  /* a handler has cast to a durable process */
};

enum { DIAGNOSIS_METHOD_BYTES = 51 };

struct diagnosis {
    const char *function;
    int error;
    uint8_t method_len;
    bool is_reported; /* the error has caused a hazard */
    char method[DIAGNOSIS_METHOD_BYTES], why[192];
};

/* What the callbacks of one message have requested. No request outlasts that message. */
struct process_requests {
    bool stop, checkpoint, forget;
    uint8_t access;  /* enum state_access */
    uint8_t notes;   /* enum process_note */
    bool roll_back;  /* mesh_roll_back was called; the reason is {:refused, Reason} */
    uint16_t status; /* the HTTP status of that refusal, or 0 */
};

/* The callback that a process is running: callback.h. */
enum callback {
    IN_RUNTIME,           /* no callback is running */
    IN_HANDLER,           /* a handler, or conflict */
    IN_START,             /* init, or restore at a start */
    IN_REPLACING_RESTORE, /* see process_replace_state */
    IN_SNAPSHOT,
    IN_TERMINATE,
    IN_UNSAVED_TERMINATE,  /* terminate of a durable state that may differ from the saved one */
    IN_REPLACED_TERMINATE, /* terminate in a reload or an undo; the process belongs to the next state */
    CALLBACK_COUNT,
};

/* The process handle that a handler receives. Each coroutine has one. */
struct mesh_process {
    struct actor *actor; /* NULL: the coroutine runs a task, or nothing */
    struct process_requests requests;
    uint8_t callback;   /* enum callback */
    bool is_reloading;  /* the result of mesh_is_reloading */
    bool is_terminated; /* a replacement has failed after terminate, and process_end follows */
    bool is_settled;    /* the state was saved, sent or discarded during this message. Only for an assertion */
    struct runtime *runtime;
    struct coroutine *coroutine;
    struct payload reason; /* given by mesh_stop or mesh_crash, for this message */
    uint8_t reason_space[MESSAGE_INLINE];
};

enum wait_kind {
    WAIT_NOT,
    WAIT_CALL,
    WAIT_TASK,     /* mesh_await */
    WAIT_BLOCKING, /* a function on another thread; cannot be interrupted */
};

/* A stack and the handler or task on it. The struct lives as long as the runtime. Except for atomics, only the worker's
 * thread writes it, or the thread that still runs an overrunning handler. The fields that a call touches are adjacent,
 * because hundreds of suspended coroutines share the cache. */
struct coroutine {
    _Alignas(64) struct context context;
    struct coroutine *next; /* in the worker's cache or ready list */
    struct worker *worker;
    struct message *current; /* the message being handled, or NULL */
    uint64_t deadline_ns;    /* the deadline of `current`, which its handler's calls inherit. 0: none */
    struct message *results; /* results that the handler has not released: result.h */
    struct scratch *scratch; /* the handler's scratch memory, or NULL: typed/scratch.h */
    struct step *step;       /* the running durable step, or NULL */
    uint32_t index;
    int outcome; /* how the wait ended: MESH_OK, MESH_ETIMEOUT, MESH_ESTOPPING, or why the call was refused */

    /* Valid while suspended. */
    struct message *call;         /* WAIT_CALL: the call's message */
    const struct route *on_route; /* WAIT_CALL: its route, on the coroutine's stack */
    struct route *route;          /* on_route until the call is sent, then NULL */
    uint64_t since_ns;            /* when the wait began. For a call, this and the next are valid only once armed */
    uint64_t wait_deadline_ns;    /* 0: none */
    uint8_t wait;                 /* enum wait_kind */
    bool ready;                   /* in the ready list */
    bool queued;                  /* appended to the ready list, not put first */
    bool noted;                   /* in worker->noted */
    bool armed;                   /* in worker->waiting: see coroutine_arm_waits */
    uint8_t probes_sent;          /* deadlock probes of this wait; valid once armed */
    bool must_not_suspend;        /* snapshot or a completion is running */
    bool interrupted;             /* mesh_await has returned MESH_ESTOPPING to this handler */
    bool has_replied;             /* the handler of a call has answered it with mesh_reply */
    bool traced;                  /* `trace` is valid; false while idle */

    uint8_t helper;         /* enum helper_kind of mesh_blocking in the running code; HELPER_USER while idle */
    bool load_failed;       /* the last start failed because the store could not be read */
    int refused;            /* the last return value of init or restore */
    struct mesh_task *task; /* the running task, if a handler may await it (deadlock.h), or NULL */
    uint64_t saved_message; /* identifies, on every node, the post or reminder being delivered; 0: none */
    struct mesh_process self;
    struct coroutine *noted_next;
    struct coroutine *wait_prev, *wait_next; /* in worker->waiting */
    struct mesh_task *on_task;               /* WAIT_TASK: the awaited task */
    struct stack *stack;
    const struct process_ending *ending;    /* while the process ends, else NULL */
    struct reload_speculation *speculation; /* set in a restore (reload.h) or an undoable durable step; or NULL */
    struct state_pin *pin;                  /* the pin of the running task or completion, or NULL */
    struct deadline deadline;
    struct deferred back;         /* returns an overrunning coroutine to its worker */
    _Atomic uint64_t call_number; /* numbers its wait for a call or task, or 0. Any thread reads it, to find cycles */

    /* See tracing.h. */
    struct span *span; /* the span being recorded, on the coroutine's stack; or NULL */
    mesh_trace trace;

    struct diagnosis diagnosis;
};

/* The operations on the durable step that c runs. c->step is not NULL. */
static inline const struct state_ops *coroutine_step_ops(const struct coroutine *c)
{
    return c->self.actor->class->state_ops;
}

/* Returns the error that has made the running durable step void, or MESH_OK. */
static inline int coroutine_void_error(const struct coroutine *c)
{
    return __builtin_expect(c->step != NULL, 0) ? c->step->void_error : MESH_OK;
}

/* Notes that the code on c (may be NULL) has an effect that is visible even if its durable step is never saved. */
static inline void coroutine_note_effect(const struct coroutine *c)
{
    if (c != NULL && c->step != NULL)
        coroutine_step_ops(c)->on_effect(c);
}

/* Returns the size of stacks for the option stack_bytes. Any node must load what another has saved, so every stack has
 * room to decode, copy and destroy a value of MESH_TERM_MAX_DEPTH levels. */
size_t coroutine_stack_bytes(size_t wanted_bytes);

/* Notes that the code on c (may be NULL) sends a message. Call it before looking for receivers, because the outcome of
 * a durable step must not depend on whether there are any. */
static inline void coroutine_note_send(const struct coroutine *c)
{
    if (c != NULL && c->step != NULL)
        coroutine_step_ops(c)->on_send(c);
}

/* Unless noted, the functions below run on the worker's thread. */

/* Returns an idle coroutine, cached or new. NULL: even the reserve is in use, or the system has no memory. */
MUST_CHECK struct coroutine *coroutine_get(struct worker *w);

/* Ensures that the next coroutine_get succeeds. False: too many are suspended. Only a service task may draw
 * on the reserve. w is NULL in an overrunning handler, for which it only checks the limit. */
MUST_CHECK bool coroutine_reserve(struct worker *w);

/* Frees the cached coroutines that came from the reserve, before user code can take them. On a running coroutine. */
void coroutine_refill_reserve(struct worker *w);

/* Returns an idle coroutine to the worker's cache. */
void coroutine_put(struct worker *w, struct coroutine *c);

/* Arms all waits, and destroys cached coroutines until `keep` remain. None of them may be running. */
void coroutine_cache_trim(struct worker *w, uint32_t keep);

/* Releases the pages that deep handlers have left in idle stacks: the worker's and the pool's. Only on the thread's own
 * stack. */
void coroutine_trim_stacks(struct worker *w);

/* Suspends the running coroutine c until coroutine_resume, and sets c->outcome. The worker continues on a coroutine
 * that the caller has reserved. Returns on the same worker, possibly on another thread. It returns c so that hot
 * callers need not keep c across the switch, which would force it into memory for their whole function. */
struct coroutine *coroutine_suspend(struct worker *w, struct coroutine *c, enum wait_kind wait);

/* Suspends c, without a reservation or a deadline, for a wait that ends even if its worker runs no other coroutine. */
void coroutine_suspend_unreserved(struct worker *w, struct coroutine *c);

/* Ensures that waits are armed before a deadline (0: none). */
static ON_PATH void coroutine_arm_by(struct worker *w, uint64_t deadline_ns)
{
    if (__builtin_expect(deadline_ns - 1 < w->arm_ns, 0))
        w->arm_ns = 0;
}

/* Starts a wait that ends with MESH_ETIMEOUT at deadline_ns (0: never). Calls keep these times in their message. */
void coroutine_set_deadline(struct worker *w, struct coroutine *c, uint64_t deadline_ns);

/* Dequeues the next ready coroutine, or returns NULL. */
struct coroutine *coroutine_take_ready(struct worker *w);

/* Appends a suspended coroutine to the ready list with an outcome. Does nothing if it is ready. */
void coroutine_resume(struct worker *w, struct coroutine *c, int outcome);

/* Resumes a caller whose callee ran without a queue. It goes first in the ready list, while its stack and message are
 * still in the cache, except for one in every STREAK_MAX. */
void coroutine_resume_next(struct worker *w, struct coroutine *c);

/* The fast path of coroutine_resume_next. Returns false, without effect, if it does not apply. */
bool coroutine_resume_at_once(struct worker *w, struct coroutine *c);

/* Puts all suspended coroutines into w->waiting, and their deadlines into the timer wheel. The worker does this every
 * ARM_NS, when a deadline is nearer, and before it sleeps. Most waits end earlier and never need a timer. */
void coroutine_arm_waits(struct worker *w);

/* The encoding of actor->waiting: the coroutine's index + 1 in the low WAITING_BITS, the worker's index above. Other
 * threads may read only the atomics of that coroutine, because it may have been reused by then. */
enum { WAITING_BITS = 24 };

static inline uint32_t waiting_at(const struct worker *w, const struct coroutine *c)
{
    return w->index << WAITING_BITS | (c->index + 1);
}

static inline uint32_t waiting_coroutine(uint32_t waiting)
{
    return (waiting & ((UINT32_C(1) << WAITING_BITS) - 1)) - 1;
}

/* Returns a wait number that is unique on this node. */
static inline uint64_t coroutine_next_number(struct worker *w)
{
    return ++w->call_counter << 8 | (w->index & 0xff);
}

/* Resumes the handler of process `number` with MESH_ESTOPPING, if it still waits there and the process must end.
 * Thread-safe, and may be called with locks held. */
void coroutine_interrupt(struct runtime *rt, uint32_t waiting, uint64_t number);

/* Whether c may still wait although its process or node must end. Only a store's callback may, since a state depends on
 * it: for half of drain_ms from the first time that this is asked. That becomes the deadline of its calls. */
bool coroutine_grant_grace(struct coroutine *c);

/* Interrupts a wait for a call or task, unless it gets grace. A wait for a blocking function cannot be interrupted. */
void coroutine_stop_waiting(struct worker *w, struct coroutine *c);

/* Interrupts all waits for calls and tasks on a worker with MESH_ESTOPPING. For runtime_defer_to_all. */
void coroutine_interrupt_all(struct worker *w, struct deferred *p);

/* Hands the coroutine of an overrunning handler back to its worker, and returns when the worker runs it again. */
struct worker *coroutine_return(struct coroutine *c);

/* Enters the runtime from user code in order to suspend. Like worker_enter, but an overrunning handler first returns to
 * its worker. NULL on a plain thread. user_begin goes back to user code. */
struct worker *coroutine_enter(void);

/* Returns the calling thread's coroutine, even in an overrunning handler, or NULL. Any thread. */
static inline struct coroutine *coroutine_here(void)
{
    const struct thread_slot *thread = thread_slot_current();
    return thread != NULL ? thread->running : NULL;
}

/* Leaves the runtime for user code on the running coroutine. */
static ON_PATH void user_begin(struct worker *w)
{
    struct thread_slot *thread = atomic_load_explicit(&w->thread, memory_order_relaxed);
    thread->has_run_user_code = true;
    thread_slot_leave_runtime(thread);
}

/* The slow path of user_end: the watchdog has requested a sample, or taken the worker. */
struct worker *user_end_slow(struct coroutine *c);

/* Re-enters the runtime after user code and returns the worker. An overrunning handler first returns to it. */
static ON_PATH struct worker *user_end_at(struct thread_slot *thread, struct coroutine *c)
{
    return thread_slot_enter_runtime(thread) ? thread->worker : user_end_slow(c);
}

static ON_PATH struct worker *user_end(struct coroutine *c)
{
    return user_end_at(thread_slot_current(), c);
}

#endif
