/* Coroutines: the stacks on which handlers and tasks run and suspend.
 *
 * A coroutine always resumes on its own worker, but that worker may have moved to another thread (thread_slot.h).
 *
 * When a coroutine suspends, its worker needs another one to continue on. User code may occupy only a limited number,
 * and the node keeps a *reserve* beyond that. The reserve is used while a service task waits, a supervisor starts a
 * child, a process waits for the store or a task, or a handler overruns. */
#ifndef ACTOR_RUNTIME_SCHEDULER_COROUTINE_H
#define ACTOR_RUNTIME_SCHEDULER_COROUTINE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/running_step.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/context.h"
#include "base/util/hot_path.h"
#include "base/util/threads/shortage.h"

struct process_ending;
struct reload_speculation;
struct route;
struct runtime;
struct scratch;
struct span;
struct stack;
struct state_pin;
struct usage;

enum { COROUTINES_RESERVED = 1024 };

/* Whether the handlers that ran for one message have declared that they only read the state. */
enum state_access {
    ACCESS_NONE,       /* no handler has begun */
    ACCESS_UNDECLARED, /* the latest handler has not called mesh_read_only, but all earlier ones have */
    ACCESS_READS,      /* all handlers have called mesh_read_only */
    ACCESS_WRITES,     /* the step needs a snapshot, whatever its handlers declare from now on */
};

/* Flags for what the callbacks of one message have done. diagnosis.h and the hazard checks read them. */
enum process_note {
    NOTED_METHOD = 1,  /* struct diagnosis holds the name of the running method */
    NOTED_CAUSE = 2,   /* struct diagnosis holds the error of a library function */
    NOTED_FAILURE = 4, /* a callback has failed, and struct diagnosis describes the failure */
    NOTED_REFUSAL = 8, /* a handler has refused its message */
    NOTED_CRASH = 16,  /* a handler has called mesh_crash */
    NOTED_FETCH = 32,  /* a handler has started a fetch */
    NOTED_TIMER = 64,  /* a handler has set a long timer, which a restore would not set again */
    NOTED_CAST = 128,  /* a handler has cast to a durable process */
};

enum { DIAGNOSIS_METHOD_BYTES = 51 };

struct diagnosis {
    const char *function;
    int error;
    uint8_t method_len;
    bool is_reported; /* this error has already been reported as a hazard (a likely mistake) */
    char method[DIAGNOSIS_METHOD_BYTES], why[192];
};

/* The requests that the callbacks have made while handling one message. They are reset before the next message. */
struct process_requests {
    bool stop, checkpoint, forget;
    uint8_t access;     /* enum state_access */
    uint8_t notes;      /* a mask of enum process_note */
    bool roll_back : 1; /* mesh_roll_back was called, with the reason {:refused, Reason}; or an ending was refused */
    /* The requests that init or restore has made. A failure of the first handler does not cancel them. */
    bool start_stops : 1, start_checkpoints : 1, start_forgets : 1;
    uint16_t status; /* the HTTP status of the refusal that caused roll_back, or 0 */
};

/* Whether the handler has asked for a roll-back or a crash, and so fails whatever it returns. */
static inline bool requests_fail_handler(const struct process_requests *requests)
{
    return requests->roll_back || (requests->notes & NOTED_CRASH) != 0;
}

/* Which callback a process is running. callback.h has the rules for each. */
enum callback {
    IN_RUNTIME,           /* no callback is running */
    IN_HANDLER,           /* a handler, or the conflict callback */
    IN_START,             /* init or restore, when the process starts */
    IN_REPLACING_RESTORE, /* restore in a reload, an undo or a merge: process_replace_state */
    IN_SNAPSHOT,
    IN_TERMINATE,
    IN_UNSAVED_TERMINATE,  /* terminate, for a durable state that may differ from the saved one */
    IN_REPLACED_TERMINATE, /* terminate in a reload or an undo; the process continues with the next state */
    CALLBACK_COUNT,
};

/* The process handle that a handler receives. Each coroutine has one. */
struct mesh_process {
    /* Set by the code of a const method (typed/const_methods.h). The offset of this field is part of the ABI. */
    bool has_only_read;
    uint8_t callback;   /* enum callback */
    bool is_reloading;  /* the result of mesh_is_reloading */
    bool is_terminated; /* terminate has run, but restoring the new state failed, so the process must end */
    bool is_settled;    /* the state was saved, sent or discarded during this message. Only for an assertion */
    struct process_requests requests;
    struct actor *actor; /* NULL: the coroutine runs a task, or nothing */
    struct runtime *runtime;
    struct coroutine *coroutine;
    struct payload reason; /* the exit reason that mesh_stop or mesh_crash gave during this message */
    uint8_t reason_space[MESSAGE_INLINE];
};

enum wait_kind {
    WAIT_NOT,
    WAIT_CALL,
    WAIT_TASK,     /* mesh_await waits for a task */
    WAIT_BLOCKING, /* an uninterruptible wait, such as for a function on another thread */
};

/* A stack and the handler or task on it. The struct lives as long as the runtime. Except for atomics, only the worker's
 * thread writes it, or the thread that still runs an overrunning handler. The fields that a call touches are adjacent,
 * because hundreds of suspended coroutines share the cache. */
struct coroutine {
    _Alignas(64) struct context context;
    struct coroutine *next; /* links the worker's cache or its ready list */
    struct worker *worker;
    struct message *current; /* the message being handled, or NULL */
    uint64_t deadline_ns;    /* the deadline of `current`, which its handler's calls inherit. 0: none */
    struct message *results; /* results that the handler has not released: result.h */
    struct scratch *scratch; /* the handler's scratch memory, or NULL: typed/scratch.h */
    struct step *step;       /* the running durable step, or NULL */
    uint32_t index;
    int outcome; /* how the wait ended: MESH_OK, MESH_ETIMEOUT, MESH_ESTOPPING, or why the call was refused */

    /* The next five fields are valid while the coroutine is suspended. */
    struct message *call;         /* for WAIT_CALL: the call's message */
    const struct route *on_route; /* for WAIT_CALL: the call's route, on this coroutine's stack */
    struct route *route;          /* equals on_route until the call is sent, and is then NULL */
    uint64_t since_ns;            /* when the wait began. For a call, valid only once `armed`, like the next field */
    uint64_t wait_deadline_ns;    /* when the wait times out; 0 for never */
    uint8_t wait;                 /* enum wait_kind */
    bool ready;                   /* the coroutine is in the worker's ready list */
    bool queued;                  /* the coroutine was appended to the ready list, rather than put first */
    bool noted;            /* the coroutine has suspended since coroutine_arm_waits last ran, and is in worker->noted */
    bool armed;            /* coroutine_arm_waits has put the coroutine into worker->waiting, and set its timer */
    uint8_t probes_sent;   /* the deadlock probes started during this wait; valid once `armed` */
    bool must_not_suspend; /* the snapshot callback or an asynchronous call's callback is running */
    bool follows_step;     /* the running task has a struct step_mark. call_admit tests both fields at once */
    bool salvages;         /* the running snapshot omits the fields that it cannot write: salvage.h */
    bool interrupted;      /* mesh_await has returned MESH_ESTOPPING to this handler */
    bool has_replied;      /* the handler of a call has answered it with mesh_reply */
    uint8_t spare_releases; /* if not 0, mesh_result_release may leave the memory valid: result_release_slow */
    bool traced;            /* `trace` is valid; false while idle */

    uint8_t helper;         /* the enum helper_kind that mesh_blocking uses here; HELPER_USER while idle */
    bool load_failed;       /* the last start failed because the store could not be read */
    int refused;            /* the error code of the last start's load, init or restore */
    struct mesh_task *task; /* the running task, if a handler may await it (deadlock.h), or NULL */
    uint64_t saved_message; /* identifies, on every node, the post or reminder being delivered; 0: none */
    struct mesh_process self;
    struct coroutine *noted_next;
    struct work turn;    /* the work that the coroutine last took from the run queue, which may have ended since */
    struct list waiting; /* the link in worker->waiting, while `armed` */
    struct usage *usage; /* the account (usage.h) against which the wait counts while `armed`, or NULL */
    struct mesh_task *on_task; /* for WAIT_TASK: the awaited task */
    struct stack *stack;
    const struct process_ending *ending;    /* how the process ends, while process_end runs; otherwise NULL */
    struct reload_speculation *speculation; /* set while effects may be undone, in a restore or a step: reload.h */
    struct state_pin *pin;                  /* keeps the state alive for the running task or completion, or NULL */
    const struct message *completed;        /* the asynchronous call whose callback is running, or NULL */
    struct deadline deadline;
    struct deferred back; /* the callback that returns the coroutine to its worker after a handler ran too long */
    _Atomic uint64_t call_number; /* identifies the current wait for a call or task, or 0. Any thread may read it */

    /* The state of distributed tracing (tracing.h). */
    struct span *span; /* the span being recorded, on the coroutine's stack; or NULL */
    mesh_trace trace;

    struct diagnosis diagnosis;
};

/* The operations on the durable step that c runs. c->step is not NULL. */
static inline const struct state_ops *coroutine_step_ops(const struct coroutine *c)
{
    return c->self.actor->class->state_ops;
}

/* Returns the error that dooms the running durable step whatever its handler returns, or MESH_OK. */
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

/* Returns the stack size for the option stack_bytes, raised if necessary. Any node must be able to load what another
 * has saved, so every stack has room to decode, copy and destroy a value of MESH_TERM_MAX_DEPTH levels. */
size_t coroutine_stack_bytes(size_t wanted_bytes);

/* Notes that the code on c (may be NULL) sends a message. Call it before looking for receivers, because the outcome of
 * a durable step must not depend on whether there are any. */
static inline void coroutine_note_send(const struct coroutine *c)
{
    if (c != NULL && c->step != NULL)
        coroutine_step_ops(c)->on_send(c);
}

/* Unless noted, the functions below run on the worker's thread. */

/* Returns an idle coroutine, cached or new. Returns NULL if even the reserve is used up, or there is no memory. */
MUST_CHECK struct coroutine *coroutine_get(struct worker *w);

/* Ensures that the next coroutine_get succeeds, or returns false if too many are suspended, on the node or for the
 * caller's capability (usage.h). Only service tasks and supervised starts may exceed that limit. If w is NULL (the
 * handler lost its worker), it only checks the limit. */
MUST_CHECK bool coroutine_reserve(struct worker *w);

/* Frees cached coroutines while the total exceeds user code's limit, to restore the reserve. Call it on a coroutine. */
void coroutine_refill_reserve(struct worker *w);

/* Returns an idle coroutine to the worker's cache. */
void coroutine_put(struct worker *w, struct coroutine *c);

/* Calls coroutine_arm_waits, and destroys cached coroutines until `keep` remain. None of them may be running. */
void coroutine_cache_trim(struct worker *w, uint32_t keep);

/* Returns how many coroutines a worker may cache. The node's limit leaves room for these on top of max_suspended. */
uint32_t coroutine_cache_share(const struct runtime *rt);

/* Returns the unused pages of idle stacks, in the worker's cache and in the pool, to the system. Call it only on the
 * thread's own stack. */
void coroutine_trim_stacks(struct worker *w);

/* Suspends the running coroutine c until coroutine_resume, and sets c->outcome. The worker continues on a coroutine
 * that the caller has reserved. Returns on the same worker, possibly on another thread. It returns c so that hot
 * callers need not keep c across the switch, which would force it into memory for their whole function. */
struct coroutine *coroutine_suspend(struct worker *w, struct coroutine *c, enum wait_kind wait);

/* Suspends c without a deadline or a prior coroutine_reserve. The wait must be able to end even if the worker has no
 * coroutine left to run anything else. */
void coroutine_suspend_unreserved(struct worker *w, struct coroutine *c);

/* Makes coroutine_arm_waits run at the next poll if its regular run would be too late for deadline_ns (0: none). */
static ON_PATH void coroutine_arm_by(struct worker *w, uint64_t deadline_ns)
{
    if (__builtin_expect(deadline_ns - 1 < w->arm_ns, 0))
        w->arm_ns = 0;
}

/* Makes c's next wait end with MESH_ETIMEOUT at deadline_ns (0: never). Calls use their message's deadline instead. */
void coroutine_set_deadline(struct worker *w, struct coroutine *c, uint64_t deadline_ns);

/* Dequeues the next ready coroutine, or returns NULL. */
struct coroutine *coroutine_take_ready(struct worker *w);

/* Appends a coroutine that can run to the ready list. */
void coroutine_append_ready(struct worker *w, struct coroutine *c);

/* Appends a suspended coroutine to the ready list with an outcome. Does nothing if it is ready. */
void coroutine_resume(struct worker *w, struct coroutine *c, int outcome);

/* Resumes a caller whose callee ran directly, without queuing. The caller goes first in the ready list, while its stack
 * and message are still in the CPU cache. For fairness, one in every STREAK_MAX goes last. */
void coroutine_resume_next(struct worker *w, struct coroutine *c);

/* The fast path of coroutine_resume_next. Returns false, without effect, if it does not apply. */
bool coroutine_resume_at_once(struct worker *w, struct coroutine *c);

/* *Arms* the waits: puts all suspended coroutines into w->waiting, and their deadlines into the timer wheel. The worker
 * does this every ARM_NS, before a nearer deadline, and before it sleeps with few waits. Most waits end earlier and
 * need no timer. */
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

/* Resumes the handler of process `number` with MESH_ESTOPPING, if the process must end and is still suspended where
 * `waiting` says (see waiting_at). Thread-safe, and may be called with locks held. */
void coroutine_interrupt(struct runtime *rt, uint32_t waiting, uint64_t number);

/* Whether c may keep waiting although its process or node must end. Only a store's callback may, because a state could
 * otherwise be lost. Its calls then get a deadline of half of drain_ms after the first call of this function. */
bool coroutine_grant_grace(struct coroutine *c);

/* Ends c's wait for a call or task with MESH_ESTOPPING, unless coroutine_grant_grace allows it. Other waits go on. */
void coroutine_stop_waiting(struct worker *w, struct coroutine *c);

/* Interrupts all waits for calls and tasks on w with MESH_ESTOPPING. This is a callback for runtime_defer_to_all. */
void coroutine_interrupt_all(struct worker *w, struct deferred *p);

/* Enters the runtime from user code in order to suspend, and returns the worker, or NULL on a plain thread. Unlike in
 * worker_enter, an overrunning handler first returns to its worker. user_begin goes back to user code. */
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

/* Re-enters the runtime after user code, and returns the worker. An overrunning handler first moves back to it. */
static ON_PATH struct worker *user_end_at(struct thread_slot *thread, struct coroutine *c)
{
    return thread_slot_enter_runtime(thread) ? thread->worker : user_end_slow(c);
}

static ON_PATH struct worker *user_end(struct coroutine *c)
{
    return user_end_at(thread_slot_current(), c);
}

#endif
